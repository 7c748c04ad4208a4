"""Work on many partitions runs in slices, and costs no more than their number.

These tests count operations. tests/release/test_many_partitions.py measures real processes.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.delayed_fetch import DelayedFetch
from minikafka.engine.client.waiting import finish
from minikafka.engine.controller.topics import NewTopic
from minikafka.engine.log import checkpoint
from minikafka.engine.log.directory import RETENTIONS_PER_TURN
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState

SLICE = 4


@pytest.fixture
def small_slices(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in "log.directory", "replica.manager":
        monkeypatch.setattr(f"minikafka.engine.{module}.LOGS_PER_TURN", SLICE)
    for module in "replica.fetcher", "broker.apis.k00_produce":
        monkeypatch.setattr(f"minikafka.engine.{module}.EPOCHS_PER_TURN", SLICE)


def watch(sim: mk.Simulator, files: Any, method: str) -> list[tuple[int, str]]:
    """Record the time and the path of each call."""
    calls, original = [], getattr(files, method)

    def watched(path: str, *more: Any, **named: Any) -> Any:
        calls.append((sim.now, path))
        return original(path, *more, **named)

    setattr(files, method, watched)
    return calls


def most_per_turn(calls: list[tuple[int, str]], ending: str = "") -> int:
    return max(Counter(time for time, path in calls if path.endswith(ending)).values())


def directories(files: MemoryFiles) -> list[str]:
    return [name for name in files.list() if name[0] == "t" and name.split("-")[-1].isdecimal()]


def test_deleting_many_topics_writes_the_checkpoints_once(small_slices: None) -> None:
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.cluster(3)[0]
    admin, names = sim.admin(), [f"t{number}" for number in range(20)]
    created = watch(sim, host.files, "make_directory")
    admin.create_topics([mk.NewTopic(name, 2, 3) for name in names])
    sim.run(100)
    assert (len(directories(host.files)), most_per_turn(created)) == (40, SLICE)
    renamed, replaced = watch(sim, host.files, "rename"), watch(sim, host.files, "replace")
    admin.delete_topics(names)
    sim.run(100)
    assert (directories(host.files), most_per_turn(renamed)) == ([], SLICE)
    assert [path for _, path in replaced].count(checkpoint.RECOVERY_POINTS) == 1


def test_draining_a_broker_writes_the_checkpoints_once(small_slices: None) -> None:
    sim = mk.Simulator(1, trace=False)
    host, admin = sim.cluster(2)[1], sim.admin()
    admin.create_topics([mk.NewTopic("t", 30, 2)])
    sim.run(2_000)
    replaced = watch(sim, host.files, "replace")
    admin.reassign_partitions({("t", index): [1] for index in range(30)})
    sim.run(100)
    assert directories(host.files) == []
    assert [path for _, path in replaced].count(checkpoint.RECOVERY_POINTS) == 1


def test_a_partition_without_a_log_answers_with_a_retriable_error(small_slices: None) -> None:
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.broker()
    errors = []
    make_directory = host.files.make_directory

    def probe(path: str) -> None:
        try:
            host.node.replicas.partition("t", 9)
        except KafkaError as error:
            errors.append(error.code.name)
        make_directory(path)

    host.files.make_directory = probe
    sim.admin().create_topics([mk.NewTopic("t", 10)])
    assert errors == ["NOT_LEADER_OR_FOLLOWER"] * 10
    assert len(host.statistics().partitions) == 10, "a stand-alone broker responds afterwards"


def test_a_new_leader_epoch_begins_in_slices(small_slices: None) -> None:
    sim = mk.Simulator(1, trace=False)
    hosts = sim.cluster(2)
    sim.admin().create_topics([mk.NewTopic("t", 40, 2)])
    sim.run(2_000)
    replaced = watch(sim, hosts[0].files, "replace")
    with sim.producer(linger_ms=100) as producer:
        sent = [producer.send("t", b"x", partition=index) for index in range(40)]
    assert [each.result().offset for each in sent] == [0] * 40
    assert most_per_turn(replaced, checkpoint.LEADER_EPOCHS) <= 2 * SLICE  # leading and following


def test_a_request_without_a_response_is_not_put_off(small_slices: None) -> None:
    """Its producer may disconnect at once, and the requests behind it would be dropped."""
    sim = mk.Simulator(1, trace=False)
    host = sim.broker()
    sim.admin().create_topics([mk.NewTopic("t", 40)])
    replaced = watch(sim, host.files, "replace")
    with sim.producer(acks=0, enable_idempotence=False, linger_ms=100) as producer:
        for index in range(40):
            producer.send("t", b"x", partition=index)
    sim.run(100)
    assert most_per_turn(replaced, checkpoint.LEADER_EPOCHS) == 40


def test_a_restart_opens_the_logs_in_slices_while_the_metadata_changes(small_slices: None) -> None:
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.cluster(3)[0]
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t", 100, 3), mk.NewTopic("t.gone", 10, 3)])
    sim.run(100)
    host.close()
    sim.run(1_000)
    admin = mk.Admin("broker-2:9092", world=sim)
    admin.list_topics()
    opened = watch(sim, host.files, "make_directory")
    host.restart()
    assert sim.run_until(lambda: any(path == "t-0" for _, path in opened), 5_000)
    finish(admin._call(2, deletion("t.gone"), lambda response: response))
    assert not host.node.is_open
    sim.run(500)
    assert most_per_turn(opened) == SLICE
    assert len(directories(host.files)) == len(host.statistics().partitions) == 100


def deletion(name: str) -> Any:
    return DeleteTopicsRequest([DeleteTopicState(name)], [], 10_000)


@pytest.mark.slow
def test_a_topic_is_recreated_at_once_whenever_the_broker_is_killed(small_slices: None) -> None:
    """Every state of the disk between two file operations opens, and holds no old record."""
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.broker()
    admin, count = sim.admin(), 3 * SLICE
    admin.create_topics([mk.NewTopic("t", count)])
    with sim.producer() as producer:
        for index in [*range(count)] * 2:
            producer.send("t", b"old", partition=index)
    admin.delete_records({("t", index): 1 for index in range(count)})
    host.node.replicas.logs.checkpoint(sim.now)
    old_id = host.node.image.topics["t"].topic_id
    states = []

    def copying(operation: Any) -> Any:
        def call(*arguments: Any, **named: Any) -> Any:
            states.append(host.files.copy())
            return operation(*arguments, **named)

        return call

    for method in "rename", "replace", "make_directory", "open":
        setattr(host.files, method, copying(getattr(host.files, method)))
    node = host.node
    with host.entered() as now:  # both decisions come before the first slice
        node.decisions.propose(node.controller.plan_removal([old_id]), now, lambda *_: None)
        node.decisions.propose(node.plan_topic(NewTopic("t", count)), now, lambda *_: None)
    sim.run(100)
    assert len(states) > 5 * count
    for files in [*states, host.files.copy()]:
        again = mk.Simulator(1, trace=False)
        broker = Broker(node.static)
        again.host(broker, files=files)
        again.run(100)
        found = broker.statistics().partitions
        assert [(each.log_start_offset, each.log_end_offset) for each in found] == [(0, 0)] * count
        assert checkpoint.read_offsets(files, checkpoint.LOG_START_OFFSETS) == {}


def test_a_write_does_not_touch_the_idle_partitions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Neither the followers' fetches nor a consumer's look at them."""
    sim = mk.Simulator(1, trace=False)
    sim.cluster(3)
    sim.admin().create_topics([mk.NewTopic("t", 60, 3)])
    producer, consumer = sim.producer(linger_ms=0), sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", index) for index in range(60)])
    producer.send("t", b"first", partition=0).result()
    for _ in range(3):
        consumer.poll(1_000)
    looks = []

    def counted(look: Any) -> Any:
        def call(fetch: Any, wanted: Any, *more: Any) -> Any:
            looks.append(wanted.index)
            return look(fetch, wanted, *more)

        return call

    for method in "_read_one", "_is_caught_up":
        monkeypatch.setattr(DelayedFetch, method, counted(getattr(DelayedFetch, method)))
    began = sim.now
    for index in [0] * 30 + [17, 59]:
        producer.send("t", b"x", partition=index).result()
        assert [record.partition for record in consumer.poll(100)] == [index]
    assert sim.now - began < 200_000, "no fetch has waited for its timeout"
    assert looks.count(3) <= 3  # each session may be due to read all partitions once


def test_a_follower_stays_in_sync_when_an_idle_partition_gets_records() -> None:
    sim = mk.Simulator(1)
    sim.cluster(2, replica_lag_time_max_ms=1_000)
    sim.admin().create_topics([mk.NewTopic("t", 4, 2)])
    producer = sim.producer(linger_ms=0)
    for index in [0, 1] * 30 + [2, 3]:
        producer.send("t", b"x", partition=index).result()
        sim.run(50)
    assert sim.trace is not None
    assert not [event for event in sim.trace if event.kind == "isr_changed"]


def test_retention_deletes_from_many_logs_in_slices() -> None:
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.broker(log_retention_check_interval_ms=1_000)
    sim.admin().create_topics([mk.NewTopic("t", 50, configs={"retention.ms": 1})])
    with sim.producer() as producer:
        for index in range(50):
            producer.send("t", b"x", partition=index)
    renamed = watch(sim, host.files, "rename")
    sim.run(1_900)
    assert [each.log_start_offset for each in host.statistics().partitions] == [1] * 50
    assert most_per_turn(renamed, ".log") <= 2 * RETENTIONS_PER_TURN


def test_deleting_many_topics_reads_the_committed_offsets_once() -> None:
    sim = mk.Simulator(1, trace=False)
    host: Any = sim.broker(offsets_topic_num_partitions=1)
    admin, names = sim.admin(), [f"t{number}" for number in range(10)]
    admin.create_topics(names)
    admin.alter_consumer_group_offsets("g", {(name, 0): 0 for name in names})
    scans = watch(sim, host.node.groups.shards[0].offsets, "plan_removal")
    admin.delete_topics(names[1:])
    assert len(scans) == 1
    assert list(admin.list_consumer_group_offsets("g")) == [("t0", 0)]
