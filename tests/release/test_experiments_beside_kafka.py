"""The failover and the rebalance of experiments.ipynb, on Apache Kafka with its Java clients.

Each test asserts the point of a chart. With `-s`, it prints the figures for the notebook's tables.
A leader that is killed, hangs or loses power, a rolling deploy, and a member that stops polling are
compared with the simulator.
"""

import random
import re
import subprocess
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from statistics import median
from subprocess import PIPE

import pytest

import minikafka as mk
from bench.servers import LIGHT, java
from tests.notebooks.at_work import apache_kafka
from tests.simulator.test_patient_clients import hang, kill, longest_waits_s, power_off
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

PROGRAM = str(Path(__file__).with_name("Experiments.java"))
PROTOCOLS = {
    "eager": {},
    "cooperative": {"partition_assignment_strategy": "cooperative-sticky"},
    "KIP-848": {"group_protocol": "consumer"},
}
RUNS = 11


def summary(waits_s):
    return f"{median(waits_s):.1f} ({min(waits_s):.1f} to {max(waits_s):.1f})"


def healthy_leader(address):
    """The leader of the orders, or None unless all replicas are in sync."""
    with suppress(mk.KafkaError), mk.Admin(address) as admin:
        (partition,) = admin.describe_topics(["orders"])["orders"].partitions
        if len(partition.in_sync_replicas) == 3:
            return partition.leader
    return None


def failover_s(cluster, seed, hangs=False, request_timeout_ms=30_000):
    """The longest wait for an acknowledgement, and the longest for a read."""
    leader = cluster.nodes[wait_until(lambda: healthy_leader(cluster.address), within_s=120)]
    command = java(PROGRAM, cluster.address, str(request_timeout_ms), options=LIGHT)
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True) as shop:
        try:
            assert "ready\n" in shop.stdout
            time.sleep(random.Random(seed).uniform(2, 6))  # any time between two heartbeats
            (leader.pause if hangs else leader.kill)()
            time.sleep(1)
            output, _ = shop.communicate("stop\n", timeout=120)
        finally:
            shop.kill()
    leader.kill()
    leader.start()
    return [int(ms) / 1_000 for ms in re.search(r"waited (\d+) (\d+)", output).groups()]


@contextmanager
def cluster_with_orders(folder, **configs):
    """Node 1 is the only controller. It has no replica, so it is never killed."""
    with apache_kafka(folder, brokers=4, controllers=1, **configs) as cluster:
        with mk.Admin(cluster.address) as admin:
            admin.create_topics([mk.NewTopic("orders", replicas=[[2, 3, 4]])])
        yield cluster


def kill_at_any_time(sim, broker):
    """As in `failover_s`, because the wait depends on the time since the last heartbeat."""
    sim.run(sim.random_for("kill").uniform(0, 4_000))
    kill(sim, broker)


@pytest.mark.parametrize("session_s", [9, 4, 18])
def test_a_failover_takes_about_one_session(session_s, tmp_path):
    with cluster_with_orders(tmp_path, broker_session_timeout_ms=session_s * 1_000) as cluster:
        waits_s = [failover_s(cluster, seed)[0] for seed in range(RUNS)]
    print(f"\na session of {session_s} s: {summary(waits_s)}")
    assert session_s - 2 < median(waits_s) < 1.125 * session_s + 2
    if session_s == 9:
        ours = [longest_waits_s(seed, kill_at_any_time)[0] for seed in range(RUNS)]
        # Apache Kafka's median is about 1.3 s longer, and varies by half a second between runs.
        assert -1 < median(waits_s) - median(ours) < 2.5


@pytest.mark.parametrize(
    ("fault", "timeout_ms"), [(hang, 30_000), (hang, 15_000), (power_off, 30_000)]
)
def test_a_silent_leader_costs_the_same_as_in_the_simulator(fault, timeout_ms, tmp_path):
    """On Apache Kafka, a paused process stands in for a machine without power."""
    with cluster_with_orders(tmp_path) as cluster:
        theirs = [failover_s(cluster, seed, True, timeout_ms) for seed in range(3)]
    ours = [longest_waits_s(seed, fault, request_timeout_ms=timeout_ms) for seed in range(3)]
    for index, name in enumerate(["writes", "reads"]):
        there, here = [run[index] for run in theirs], [run[index] for run in ours]
        print(f"\n{timeout_ms} ms, {name}: Apache Kafka {summary(there)}, here {summary(here)}")
        assert median(here) == pytest.approx(median(there), abs=2.5)


def run_groups(folder, story, partitions):
    """Run a story of the Java program in all groups at once, and return its output."""
    groups = [f"{protocol}_{number}" for protocol in PROTOCOLS for number in range(RUNS)]
    with apache_kafka(folder) as cluster:
        with mk.Admin(cluster.address) as admin:
            admin.create_topics([mk.NewTopic(name, partitions) for name in groups])
        command = java(PROGRAM, cluster.address, story, *groups, options=LIGHT)
        return subprocess.check_output(command, text=True, timeout=400)


def rebalances(folder, slow_ms):
    """By protocol, the longest waits in the partition that stays, in the one that moves, and of
    the records that were read again. Only first reads count in the first two."""
    output = run_groups(folder, str(slow_ms), partitions=3)
    stays, moves, again = {}, {}, {}
    for protocol in PROTOCOLS:
        runs = re.findall(rf"waited {protocol}_\d+ (\d+) (\d+) (\d+)", output)
        assert len(runs) == RUNS, output
        for index, waits in enumerate([stays, moves, again]):
            waits[protocol] = [int(run[index]) / 1_000 for run in runs]
        print(f"\n{protocol}: stays {summary(stays[protocol])}, moves {summary(moves[protocol])}")
        print(f"read again: {summary(again[protocol])}")
    return stays, moves, again


def test_a_slow_member_stops_all_partitions_only_in_an_eager_rebalance(tmp_path):
    stays, moves, again = rebalances(tmp_path, slow_ms=10_000)
    assert max(stays["eager"]) > 4
    assert median(stays["cooperative"]) < 1 and median(stays["KIP-848"]) < 1
    assert 25 > median(moves["cooperative"]) > 15 > max(moves["eager"])
    assert median(moves["KIP-848"]) < 6
    assert median(again["cooperative"]) > median(moves["cooperative"])


def test_with_quick_members_eager_pauses_least(tmp_path):
    _, moves, _ = rebalances(tmp_path, slow_ms=0)
    assert min(PROTOCOLS, key=lambda protocol: median(moves[protocol])) == "eager"


def simulated_deploy(seed, protocol):
    """`deploy` of the Java program. Returns the longest wait in ms, the repeats and the records."""
    waits_ms, reads, stopping = {}, [], set()

    async def member(app):
        async with app.consumer(group_id="billing", **PROTOCOLS[protocol]) as consumer:
            consumer.subscribe("orders")
            while app.name not in stopping:
                records = await consumer.poll(1_000)
                for record in records:
                    reads.append((record.partition, record.offset))
                    waits_ms.setdefault(reads[-1], app.now_ms - record.timestamp_ms)
                if records:
                    await app.sleep(2_000)

    async def shop(app):
        async with app.producer() as producer:
            for number in range(1_500):
                await producer.send("orders", b"tea", partition=number % 6)
                await app.sleep(100)

    sim, dice, old = mk.Simulator(seed, trace=False), random.Random(seed), []
    sim.cluster(brokers=1)
    sim.admin().create_topics([mk.NewTopic("orders", 6)])
    for number in range(3):
        old.append(sim.process(member, f"old-{number}"))
        sim.run(dice.uniform(2_000, 7_000))
    sim.run(20_000)
    orders = sim.process(shop)
    for number, process in enumerate(old):
        sim.run(dice.uniform(25_000, 35_000))
        stopping.add(process.name)
        sim.run_until(lambda process=process: not process.alive)
        sim.run(5_000)
        sim.process(member, f"new-{number}")
    sim.run_until(lambda: not orders.alive)
    sim.run(10_000)
    return max(waits_ms.values()), len(reads) - len(waits_ms), len(waits_ms)


def test_a_rolling_deploy_of_a_busy_group_costs_the_same_as_in_the_simulator(tmp_path):
    output = run_groups(tmp_path, "deploy", partitions=6)
    medians = []
    for protocol in PROTOCOLS:
        found = re.findall(rf"deployed {protocol}_\d+ (\d+) (\d+) (\d+)", output)
        theirs = [tuple(map(int, run)) for run in found]
        ours = [simulated_deploy(seed, protocol) for seed in range(RUNS)]
        for name, runs in ("Apache Kafka", theirs), ("simulator", ours):
            waits_ms, repeats, counts = zip(*runs, strict=True)
            waits_s = [ms / 1_000 for ms in waits_ms]
            print(f"\n{protocol}, {name}: waits {summary(waits_s)}, repeats {summary(repeats)}")
            assert counts == (1_500,) * RUNS
            medians.append((median(waits_s), median(repeats)))
    for there, here in zip(medians[::2], medians[1::2], strict=True):
        assert here[0] == pytest.approx(there[0], rel=0.25, abs=2)
        assert here[1] == pytest.approx(there[1], rel=0.5, abs=10)


def simulated_takeover_s(seed, protocol):
    """`stuck` of the Java program."""
    consumers, stuck = {}, set()

    async def member(app):
        configs = {"max_poll_interval_ms": 6_000, **PROTOCOLS[protocol]}
        consumer = consumers[app.name] = app.consumer(group_id="billing", **configs)
        consumer.subscribe("orders")
        while app.name not in stuck:
            await consumer.poll(200)
        await app.sleep(60_000)

    sim, dice = mk.Simulator(seed, trace=False), random.Random(seed)
    sim.cluster(brokers=1)
    sim.admin().create_topics([mk.NewTopic("orders", 2)])
    sim.process(member, "stuck")
    sim.run(dice.uniform(0, 5_000))
    sim.process(member, "other")
    sim.run(dice.uniform(15_000, 20_000))
    stuck.add("stuck")
    began_us = sim.now
    assert sim.run_until(lambda: len(consumers["other"].assignment()) == 2, 30_000)
    return (sim.now - began_us) / 1e6


def test_a_stuck_member_loses_its_partition_as_late_as_in_the_simulator(tmp_path):
    """Single runs differ by up to two heartbeats, so only the medians are compared."""
    output = run_groups(tmp_path, "stuck", partitions=2)
    for protocol in PROTOCOLS:
        theirs = [int(ms) / 1_000 for ms in re.findall(rf"took over {protocol}_\d+ (\d+)", output)]
        ours = [simulated_takeover_s(seed, protocol) for seed in range(RUNS)]
        print(f"\n{protocol}: Apache Kafka {summary(theirs)}, here {summary(ours)}")
        assert len(theirs) == RUNS
        assert median(ours) == pytest.approx(median(theirs), abs=3)
