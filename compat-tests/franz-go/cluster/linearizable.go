// What must be linearizable, judged by Porcupine. Every node is asked all the time, whether it leads or not, and nothing
// is asked twice: a node that was deposed and doesn't know it yet gets its chance to answer with the past.
// The questions are in registers.go.
package main

import (
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// outcome is what one operation did or saw.
type outcome struct {
	wrote bool
	doubt bool // of a write: it was not answered, or by an error, and may come true at any later time
	value int64
}

func model(step func(state int64, o outcome) bool) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return int64(-1) },
		Step: func(state, _, output any) (bool, any) {
			return step(state.(int64), output.(outcome)), output.(outcome).value
		},
		DescribeOperation: func(_, output any) string { return fmt.Sprintf("%+v", output) },
	}
}

// A register holds what was written last; no value is written twice.
var register = model(func(state int64, o outcome) bool { return o.wrote || o.value == state })

// A counter never falls, and each write raises it. So do others, and writes in doubt, by any amount.
var counter = model(func(state int64, o outcome) bool { return o.value > state || (!o.wrote && o.value == state) })

// subject is one register or counter of the cluster.
type subject struct {
	name       string
	model      porcupine.Model
	operate    func(*node) (outcome, bool) // false: nothing was learnt
	mutex      sync.Mutex
	operations []porcupine.Operation
}

var began = time.Now()

func (s *subject) probe(n *node, ending <-chan struct{}) {
	for {
		select {
		case <-ending:
			return
		case <-time.After(150 * time.Millisecond):
		}
		call := time.Since(began)
		if o, known := s.operate(n); known {
			back := time.Since(began)
			s.mutex.Lock()
			s.operations = append(s.operations, porcupine.Operation{ClientId: n.index, Call: int64(call), Output: o, Return: int64(back)})
			s.mutex.Unlock()
		}
	}
}

// decided leaves out the writes in doubt that nobody has read: they may as well come after everything else.
func decided(all []porcupine.Operation) (kept []porcupine.Operation) {
	read := map[int64]bool{}
	for _, op := range all {
		if o := op.Output.(outcome); !o.wrote {
			read[o.value] = true
		}
	}
	for _, op := range all {
		o := op.Output.(outcome)
		if o.doubt {
			op.Return = math.MaxInt64
		}
		if !o.doubt || read[o.value] {
			kept = append(kept, op)
		}
	}
	return kept
}

// judge complains on stdout, with Porcupine's picture in PATH-<name>.html. Returns how many operations it has judged.
func (s *subject) judge(path string) int {
	operations := decided(s.operations)
	if len(operations) == 0 {
		fmt.Println("nobody has ever answered for", s.name)
	} else if result, info := porcupine.CheckOperationsVerbose(s.model, operations, catchUp); result != porcupine.Ok {
		fmt.Printf("not linearizable: %s (%s)\n", s.name, result)
		_ = porcupine.VisualizePath(s.model, info, path+"-"+s.name+".html")
	}
	return len(operations)
}

// linearizable asks until `ending`, and judges.
func linearizable(subjects []*subject, addresses []string, path string, ending <-chan struct{}) {
	var probes sync.WaitGroup
	for _, s := range subjects {
		for i, address := range addresses {
			probes.Go(func() { s.probe(&node{index: i, address: address}, ending) })
		}
	}
	probes.Wait()
	judged := 0
	for _, s := range subjects {
		judged += s.judge(path)
	}
	fmt.Println("judged", judged)
}
