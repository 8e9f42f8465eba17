# The simulator: broker/sim/README.md. Included by the root Makefile.
#   make sim SEED=n [STEPS=n] [VERBOSE=1] [TWICE=1] [PLAIN=1|2|3]   one seed
#   make sim SEEDS=a..b [STEPS=n]                        a range, with totals
SIMSRC := $(wildcard broker/sim/*.c)
SIMOBJ := $(SIMSRC:%.c=$(B)/%.o)
SIM := $(B)/broker/sim/sim
SIMWRAP := -Wl,--wrap=pthread_mutex_lock,--wrap=clock_gettime,--wrap=getentropy,--wrap=brk_topic_config_resolve
$(B)/broker/sim/report.o: CFLAGS += -DSIM_COMMIT='"$(shell git rev-parse --short HEAD 2>/dev/null)"'
$(SIM): $(SIMOBJ) $(B)/libdisk.a $(B)/libkask.a
	$(CC) $(LDFLAGS) $(SIMWRAP) -o $@ $(SIMOBJ) $(B)/libdisk.a $(B)/libkask.a $(LDLIBS)
-include $(SIMOBJ:.o=.d)

# Several nodes: broker/sim/cluster/. Sockets are linked with --wrap instead of clients.c.
#   make sim-cluster SEED=n [STEPS=n] [NODES=n] [VERBOSE=1] [TWICE=1] | SEEDS=a..b
SIMCSRC := $(wildcard broker/sim/cluster/*.c) $(addprefix broker/sim/,fiber.c frames.c loop.c leads.c report.c share_group.c txn.c txn_producer.c txn_read.c txn_truth.c)
SIMCOBJ := $(SIMCSRC:%.c=$(B)/%.o)
SIMC := $(B)/broker/sim/sim-cluster
comma := ,
SIMCWRAP := socket connect listen accept4 getsockname setsockopt getsockopt recv send sendmsg sendfile close \
            shutdown signalfd malloc_trim log_file_fd raft_step raft_next
$(SIMC): $(SIMCOBJ) $(B)/libdisk.a $(B)/libkask.a
	$(CC) $(LDFLAGS) $(SIMWRAP) $(SIMCWRAP:%=-Wl$(comma)--wrap=%) -o $@ $(SIMCOBJ) $(B)/libdisk.a $(B)/libkask.a $(LDLIBS)
-include $(SIMCOBJ:.o=.d)

.PHONY: sim-cluster
sim-cluster: $(SIMC)
	@SEED='$(SEED)' SEEDS='$(SEEDS)' STEPS='$(STEPS)' NODES='$(NODES)' CLIENTS='$(CLIENTS)' VERBOSE='$(VERBOSE)' TWICE='$(TWICE)' SECONDS_MAX='$(SECONDS_MAX)' $(SIMC)

.PHONY: sim
sim: $(SIM)
	@SEED='$(SEED)' SEEDS='$(SEEDS)' STEPS='$(STEPS)' VERBOSE='$(VERBOSE)' TWICE='$(TWICE)' PLAIN='$(PLAIN)' SECONDS_MAX='$(SECONDS_MAX)' $(SIM)

# Tens of thousands of seeds (campaign.py): make sim-long SEEDS=a..b [JOBS=n], make sim-cluster-long SEEDS=a..b
# Clusters are compiled as one program, guided by a profile of their own: more seeds a second, with the same traces.
.PHONY: sim-long sim-cluster-long sim-cluster-guided
CAMPAIGN = python3 broker/sim/campaign.py $(if $(JOBS),--jobs $(JOBS))
GUIDED := build/guided/broker/sim/sim-cluster
sim-long: $(SIM)
	@$(CAMPAIGN) $(SIM) $(or $(SEEDS),1..20000) $(or $(STEPS),400)
sim-cluster-long: sim-cluster-guided
	@$(CAMPAIGN) $(GUIDED) $(or $(SEEDS),3000001..3050000) $(or $(STEPS),200)
sim-cluster-guided:
	@rm -rf build/guided
	@$(MAKE) -s -j2 VARIANT=guided WERROR=0 PROFILE='-fprofile-generate -fprofile-update=single' $(GUIDED)
	@SEED= SEEDS=3000001..3000020 STEPS=200 $(GUIDED) >/dev/null
	@$(MAKE) -s -j2 -B VARIANT=guided WERROR=0 PROFILE='-fprofile-use -fprofile-correction -flto=2 -w' $(GUIDED)
# --wrap works between objects: those that have what is wrapped, or wrap it, stay objects.
$(addprefix build/guided/,broker/config_topic.o log/segment.o raft/next.o raft/raft.o broker/sim/loop.o \
  $(addprefix broker/sim/cluster/,main.o net.o net_files.o watch_event.o)): CFLAGS += -fno-lto

# For `make test`: every seed that ever failed, the same seed twice, then others for a minute.
.PHONY: sim-share
sim-share: $(SIM)
	@python3 broker/sim/share.py $(SIM)

.PHONY: sim-cluster-share
sim-cluster-share: $(SIMC)
	@python3 broker/sim/share.py $(SIMC) --clusters

.PHONY: mutants-cluster
mutants-cluster:
	@$(MAKE) -s VARIANT=mutant build/mutant/broker/sim/sim-cluster
	@python3 broker/sim/mutants.py build/mutant/broker/sim/sim-cluster --clusters --steps 300 --only '$(MUTANTS)' --seeds $(or $(MUTANT_SEEDS),200)

# Every deliberate bug (mutants.txt), until it is found; writes the table of docs/simulator.md. MUTANTS=1,2: these alone.
.PHONY: mutants
mutants:
	@$(MAKE) -s VARIANT=mutant build/mutant/broker/sim/sim
	@python3 broker/sim/mutants.py build/mutant/broker/sim/sim --only '$(MUTANTS)' --seeds $(or $(MUTANT_SEEDS),300)
