"""Faults under load. Each is a function of the cluster and of the topic that the load works on; when it returns, all is whole again.

What must hold is the same for each: clients complain of nothing, and their histories show no anomaly (history.py).
"""
import collections
import os
import random
import time

import machines
from nodes import wait_until

TURN = 3.0  # seconds that a fault lasts, so that leaders change and work goes on without the victim


def others(cluster, i):
    return [n for n in cluster.nodes if n != i]


def kill(cluster, victim):
    cluster.kill(victim)
    time.sleep(TURN)
    cluster.start(victim)


def kill_leader(cluster, topic):
    kill(cluster, cluster.leader(topic))


def kill_follower(cluster, topic):
    kill(cluster, others(cluster, cluster.leader(topic))[0])


def kill_controller(cluster, _):
    kill(cluster, cluster.controller())


def kill_all(cluster, _):
    for i in cluster.nodes:
        cluster.kill(i)
    cluster.start()


def pause_leader(cluster, topic):
    """Shorter than anybody's patience, then long enough for another to lead: the old leader wakes up and must not answer as one."""
    for seconds in (1, 12):
        victim = cluster.leader(topic)
        cluster.pause(victim)
        time.sleep(seconds)
        cluster.resume(victim)
        cluster.wait_registered()


def pause_controller(cluster, _):
    victim = cluster.controller()
    cluster.pause(victim)
    time.sleep(2 * TURN)
    cluster.resume(victim)
    cluster.wait_registered()


def rolling_restart(cluster, topic):
    for i in cluster.nodes:
        cluster.stop(i)
        cluster.start(i)
        cluster.wait_in_sync(topic)


def wipe_disk(cluster, topic):
    """The leader's disk is replaced; then another node dies, so that what the new disk got must be right."""
    victim = cluster.leader(topic)
    cluster.kill(victim)
    cluster.wipe(victim)
    cluster.start(victim)
    cluster.wait_in_sync(topic)
    kill(cluster, others(cluster, victim)[0])


# ---- cuts ----

def healed(cluster):
    cluster.network.heal()
    cluster.wait_registered()


def isolate_leader(cluster, topic):
    """Clients still reach it."""
    leader = cluster.leader(topic)
    for i in others(cluster, leader):
        cluster.network.part(leader, i)
    time.sleep(3 * TURN)
    healed(cluster)


def mute_leader(cluster, topic):
    """It hears the others, and none of them hears it."""
    leader = cluster.leader(topic)
    for i in others(cluster, leader):
        cluster.network.cut(leader, i)
    time.sleep(3 * TURN)
    healed(cluster)


def deafen_leader(cluster, topic):
    """The others hear it, and it hears none of them."""
    leader = cluster.leader(topic)
    for i in others(cluster, leader):
        cluster.network.cut(i, leader)
    time.sleep(3 * TURN)
    healed(cluster)


def two_leaders(cluster, topic):
    """The others have elected a successor before the leader, or the controller, misses them: for a second both answer."""
    for victim in (lambda: cluster.leader(topic), cluster.controller):
        leader = victim()
        for i in others(cluster, leader):
            cluster.network.refuse(i, leader)
        time.sleep(TURN)
        healed(cluster)
        cluster.wait_in_sync(topic)


def bridge(cluster, topic):
    """Two halves that only one node connects; the leader is in a half."""
    leader = cluster.leader(topic)
    rest = others(cluster, leader)
    middle, half = rest[0], rest[1:]
    for i in half[:(len(rest)) // 2]:
        cluster.network.part(leader, i)
    assert middle not in half
    time.sleep(3 * TURN)
    healed(cluster)


def ring(cluster, _):
    """Everybody reaches a majority, and no two the same: five nodes, each with its two neighbours."""
    ids = list(cluster.nodes)
    for at, i in enumerate(ids):
        for step in range(2, len(ids) - 1):
            other = ids[(at + step) % len(ids)]
            if i < other:
                cluster.network.part(i, other)
    time.sleep(3 * TURN)
    healed(cluster)


def latency_and_loss(cluster, topic):
    """Of all that the leader sends and gets."""
    leader = cluster.leader(topic)
    with cluster.network.far_away(leader):
        began = time.monotonic()
        cluster.partitions(topic, leader)
        assert time.monotonic() - began > 0.08, "two round trips over the bad line take no time"
        time.sleep(2 * TURN)
    cluster.wait_registered()


# ---- disks and clocks ----

def clock_jumps(cluster, topic):
    """The leader's and the controller's, forth and back. Less than an hour: records from further in the future are refused."""
    victims = {cluster.leader(topic), cluster.controller()}
    for ahead in (3000, -3000, 0):
        for i in victims:
            cluster.machines[i].set_clock(ahead)
        wait_until("the clocks have jumped", lambda a=ahead: abs(cluster.controller_time() - time.time() - a) < 60 or
                   cluster.controller() not in victims)


def full_disk(cluster, topic):
    """The leader's. The others have room: records are taken meanwhile."""
    victim = cluster.leader(topic)
    with cluster.machines[victim].full():
        time.sleep(TURN)
        end = cluster.end(topic, 0)
        wait_until("the partition takes records though one disk is full", lambda: cluster.end(topic, 0) > end + 100, 20)


def failing_fsync(cluster, topic):
    """The leader's: it must stop by itself. Its disk is mounted again on the same boot, without what lay in the page cache."""
    victim = cluster.leader(topic)
    cluster.machines[victim].fail()
    wait_until("node %d stops" % victim, lambda: cluster.nodes[victim].process.poll() is not None)
    cluster.down.add(victim)
    assert cluster.nodes[victim].process.returncode == 1, cluster.nodes[victim].tail()
    cluster.machines[victim].mend()
    cluster.start(victim)


def cut_power(cluster, *victims):
    for i in victims:
        cluster.pause(i)
    for i in victims:
        cluster.machines[i].cut_power()
    for i in victims:
        cluster.kill(i)
        cluster.machines[i].mend()


def power_cut(cluster, _):
    """Of all nodes in one moment: what was acknowledged and not synced is gone."""
    cut_power(cluster, *cluster.nodes)
    cluster.start()


def flipped_bit(cluster, topic):
    """In the leader's first batch: it gets it back from the others."""
    wait_until("there are records", lambda: cluster.end(topic, 0) > 100)
    segment = os.path.join(cluster.nodes[cluster.leader(topic)].data, topic + "-0", "%020d.log" % 0)
    wait_until("its first page is full", lambda: os.path.getsize(segment) > 2 * os.sysconf("SC_PAGESIZE"))
    wait_until("the bit is put right", machines.flip(segment, 65))


def all_at_once(cluster, topic):
    """Process, network and disk: the leader loses its power while one follower is far away and the other one's disk is full."""
    leader = cluster.leader(topic)
    far, full = [i for i in cluster.partitions(topic)[0].replicas if i != leader]
    cluster.machines[far].set_clock(3000)
    with cluster.network.far_away(far):
        with cluster.machines[full].full():
            time.sleep(1)
            cut_power(cluster, leader)
            time.sleep(TURN)
        cluster.start(leader)
    cluster.machines[far].set_clock(0)


# ---- made of others ----

def rolling_upgrade(cluster, topic):
    """Nodes come back with the program that is their `upgrade`, one after the other. In between old and new ones lead, follow and vote
    together, a leader dies, and topics are made by whoever is the controller."""
    for i, node in cluster.nodes.items():
        cluster.stop(i)
        node.binary = node.upgrade
        cluster.start(i)
        cluster.wait_in_sync(topic)
        cluster.create("%s-%d" % (topic, i))
        kill_leader(cluster, topic)
        cluster.wait_in_sync(topic)


PROCESS = [kill_leader, kill_follower, kill_controller, kill_all, pause_leader, pause_controller, rolling_restart, wipe_disk]
NETWORK = [isolate_leader, mute_leader, deafen_leader, two_leaders, bridge, latency_and_loss]
# Not for Kafka: it ends with a full disk, syncs nothing before it acknowledges, and repairs no bits.
MACHINE = [clock_jumps, full_disk, failing_fsync, power_cut, flipped_bit, all_at_once]


def drawn(seconds, seed):
    """A fault made of faults: one after the other for that long, drawn by the seed. It says which they were."""
    def storm(cluster, topic):
        dice, deadline, had = random.Random(seed), time.monotonic() + seconds, collections.Counter()
        kinds = PROCESS + NETWORK + (MACHINE if cluster.machines else []) + ([ring] if len(cluster.nodes) == 5 else [])
        while time.monotonic() < deadline:
            fault = dice.choice(kinds)
            had[fault.__name__] += 1
            print(time.strftime("  %H:%M:%S"), fault.__name__, flush=True)
            fault(cluster, topic)
            cluster.wait_whole()
            time.sleep(dice.uniform(0, TURN))
        return "%d faults of %d kinds" % (had.total(), len(had))
    return storm
