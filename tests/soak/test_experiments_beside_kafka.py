"""The failover and the rebalance of experiments.ipynb, on Apache Kafka with its Java clients.

Each test asserts the point of a chart. With `-s`, it prints the figures for the notebook's tables.
The failover of a leader that hangs is also compared with the simulator's.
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
from minikafka.bench.servers import LIGHT, java
from tests.notebooks.at_work import apache_kafka
from tests.simulator.test_patient_clients import longest_waits_s
from tests.waiting import wait_until

PROGRAM = str(Path(__file__).with_name("Experiments.java"))
PROTOCOLS = "eager", "cooperative", "KIP-848"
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


def failover_s(cluster, hangs=False, request_timeout_ms=30_000):
    """The longest wait for an acknowledgement, and the longest for a read."""
    leader = cluster.nodes[wait_until(lambda: healthy_leader(cluster.address), within_s=120)]
    command = java(PROGRAM, cluster.address, str(request_timeout_ms), options=LIGHT)
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True) as shop:
        try:
            assert "ready\n" in shop.stdout
            time.sleep(random.uniform(2, 6))  # the kill can come at any time between two heartbeats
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


@pytest.mark.parametrize("session_s", [9, 4, 18])
def test_a_failover_takes_about_one_session(session_s, tmp_path):
    with cluster_with_orders(tmp_path, broker_session_timeout_ms=session_s * 1_000) as cluster:
        waits_s = [failover_s(cluster)[0] for _ in range(RUNS)]
    print(f"\na session of {session_s} s: {summary(waits_s)}")
    assert session_s - 2 < median(waits_s) < 1.125 * session_s + 2


@pytest.mark.parametrize("timeout_ms", [30_000, 15_000])
def test_a_hung_leader_costs_one_request_timeout_as_in_the_simulator(timeout_ms, tmp_path):
    with cluster_with_orders(tmp_path) as cluster:
        theirs = [failover_s(cluster, True, timeout_ms) for _ in range(3)]
    ours = [longest_waits_s(seed, request_timeout_ms=timeout_ms) for seed in range(3)]
    for index, name in enumerate(["writes", "reads"]):
        there, here = [run[index] for run in theirs], [run[index] for run in ours]
        print(f"\n{timeout_ms} ms, {name}: Apache Kafka {summary(there)}, here {summary(here)}")
        assert median(here) == pytest.approx(median(there), abs=2.5)


def rebalances(folder, slow_ms):
    """By protocol, the longest waits in the partition that stays, in the one that moves, and of
    the records that were read again. Only first reads count in the first two."""
    groups = [f"{protocol}_{number}" for protocol in PROTOCOLS for number in range(RUNS)]
    with apache_kafka(folder) as cluster:
        with mk.Admin(cluster.address) as admin:
            admin.create_topics([mk.NewTopic(name, partitions=3) for name in groups])
        command = java(PROGRAM, cluster.address, str(slow_ms), *groups, options=LIGHT)
        output = subprocess.check_output(command, text=True, timeout=400)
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
