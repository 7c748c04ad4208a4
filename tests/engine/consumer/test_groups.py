"""Consumers in groups, via the public API: simulated, simulated with encoding, and on sockets.

One thread polls all members in turn, so a rebalance takes some rounds of `Group.poll`.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from random import Random
from threading import Timer
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.consumer.consumer import Consumer, Wakeup
from minikafka.engine.consumer.member import CommitFailed, FencedInstanceId
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.producer.producer import Producer
from minikafka.engine.runtime import clock
from minikafka.node import WorldStopped
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import ErrorCode, KafkaError

PROMPT: dict[str, Any] = {
    "group_initial_rebalance_delay_ms": 0,
    "group_min_session_timeout_ms": 100,
}
PATIENCE_S = 60.0
"""Far more than any rebalance takes here, on a busy machine too."""


class Group:
    """A broker with the topic `t` of four partitions, and the members of group `g`."""

    def __init__(self, address: str, world: Simulator | None) -> None:
        self.address = address
        self.world = world
        self.admin = Admin(address, world=world)
        self.producer = Producer(address, world=world)
        self.admin.create_topics([NewTopic("t", partitions=4)])
        self.members: list[Consumer] = []
        self.read: list[ConsumerRecord] = []

    def consumer(self, **configs: Any) -> Consumer:
        prompt = {"heartbeat_interval_ms": 50, "session_timeout_ms": 5_000}
        given = {"group_id": "g", "auto_offset_reset": "earliest", **prompt, **configs}
        self.members.append(Consumer(self.address, world=self.world, **given))
        return self.members[-1]

    def member(self, *topics: str, **configs: Any) -> Consumer:
        consumer = self.consumer(**configs)
        consumer.subscribe(topics or "t")
        return consumer

    def send(self, count: int, topic: str = "t") -> None:
        for number in range(count):
            self.producer.send(topic, b"%d" % number, partition=number % 4 if topic == "t" else 0)
        self.producer.flush()

    def poll(self, until: Callable[[], bool]) -> None:
        """Poll all members in turn until a condition holds."""
        deadline = self.now_s() + PATIENCE_S
        while not until():
            assert self.now_s() < deadline, f"still not so, with {self.assignments()}"
            for member in self.members:
                self.read += member.poll(10)

    def now_s(self) -> float:
        return time.monotonic() if self.world is None else self.world.now / 1_000_000

    def assignments(self) -> list[list[int]]:
        return [[tp.partition for tp in member.assignment()] for member in self.members]

    def shares(self) -> list[int]:
        """How many partitions each member has."""
        return [len(partitions) for partitions in self.assignments()]

    def pause(self, ms: float) -> None:
        """The program does something else for a while."""
        if self.world is None:
            time.sleep(ms / 1_000)
        else:
            self.world.run(ms)

    def close(self) -> None:
        for client in (*self.members, self.producer, self.admin):
            client.close()


@pytest.fixture(params=["simulator", "simulator through bytes", "sockets"])
def group(request: pytest.FixtureRequest) -> Iterator[Group]:
    if request.param == "sockets":
        with local_broker(**PROMPT) as broker:
            group = Group(broker.address or "", None)
            yield group
            group.close()
    else:
        group = simulated(seed=7, bytes_on_wire=request.param != "simulator")
        yield group
        group.close()


def simulated(**configs: Any) -> Group:
    sim = Simulator(**configs)
    return Group(sim.broker(**PROMPT).address or "", sim)


class Calls:
    """Listeners that record their arguments."""

    def __init__(self) -> None:
        self.seen: list[tuple[str, list[int]]] = []
        self.listeners: dict[str, Any] = {
            name: self._listener(name) for name in ("on_assign", "on_revoke", "on_lost")
        }

    def _listener(self, name: str) -> Callable[[list[TopicPartition]], None]:
        return lambda partitions: self.seen.append((name, [tp.partition for tp in partitions]))


def _has_shares(group: Group, shares: list[int]) -> bool:
    return sorted(group.shares()) == shares


def _has_read(group: Group, count: int) -> bool:
    return len(group.read) >= count


# --- sharing partitions --------------------------------------------------------------------


@pytest.mark.real_time
@pytest.mark.parametrize("assignor", ["range", "roundrobin", "sticky", "cooperative-sticky"])
def test_members_share_the_partitions_and_read_every_record_once(
    group: Group, assignor: str
) -> None:
    sent = 0
    for shares in ([4], [2, 2], [0, 1, 1, 1, 1]):
        while len(group.members) < len(shares):
            group.member(partition_assignment_strategy=assignor)
        group.poll(until=partial(_has_shares, group, shares))
        group.send(40)
        sent += 40
        group.poll(until=partial(_has_read, group, sent))
    assert {*Counter((r.partition, r.offset) for r in group.read).values()} == {1}


def test_the_listeners_are_called_in_poll_with_the_partitions_that_move(group: Group) -> None:
    first, second = Calls(), Calls()
    group.consumer().subscribe("t", **first.listeners)
    group.poll(until=lambda: group.shares() == [4])
    group.consumer().subscribe("t", **second.listeners)
    group.poll(until=lambda: group.shares() == [2, 2])
    assert first.seen == [
        ("on_assign", [0, 1, 2, 3]),
        ("on_revoke", [0, 1, 2, 3]),
        ("on_assign", group.assignments()[0]),
    ]
    assert second.seen == [("on_assign", group.assignments()[1])]
    group.members.pop().close()
    assert second.seen[1:] == [("on_revoke", second.seen[0][1])]


def test_cooperative_members_go_on_reading_what_they_keep(group: Group) -> None:
    first = Calls()
    cooperative = {"partition_assignment_strategy": "cooperative-sticky"}
    group.consumer(**cooperative).subscribe("t", **first.listeners)
    group.poll(until=lambda: group.shares() == [4])
    group.member(**cooperative)
    group.poll(until=lambda: group.shares() == [2, 2])
    moved = [partitions for name, partitions in first.seen if name == "on_revoke"]
    assert moved == [group.assignments()[1]]


def test_a_member_that_closes_leaves_the_group_at_once(group: Group) -> None:
    group.member(session_timeout_ms=60_000)
    group.member(session_timeout_ms=60_000)
    group.poll(until=lambda: group.shares() == [2, 2])
    group.members.pop().close()
    began = time.monotonic()
    group.poll(until=lambda: group.shares() == [4])
    assert time.monotonic() - began < 30


def test_a_static_member_gets_its_partitions_back_without_a_rebalance(group: Group) -> None:
    calls = Calls()
    group.consumer(group_instance_id="one").subscribe("t", **calls.listeners)
    group.member(group_instance_id="two")
    group.poll(until=lambda: group.shares() == [2, 2])
    before = group.assignments()
    seen = list(calls.seen)
    group.members.pop().close()
    group.member(group_instance_id="two")
    group.poll(until=lambda: group.shares() == [2, 2])
    assert group.assignments() == before
    assert calls.seen == seen


def test_a_replaced_static_member_does_no_harm_when_it_closes(group: Group) -> None:
    old = group.member(group_instance_id="one")
    group.poll(until=lambda: group.shares() == [4])
    group.members.clear()
    group.member(group_instance_id="one")
    group.poll(until=lambda: group.shares() == [4])
    group.pause(100)
    with pytest.raises(FencedInstanceId, match=r"same group\.instance\.id \(one\)"):
        old.poll(1_000)
    old.close()
    group.send(4)
    group.poll(until=lambda: len(group.read) == 4)
    group.members[0].commit()


# --- topics that change --------------------------------------------------------------------


def test_a_pattern_follows_topics_that_come_grow_and_go(group: Group) -> None:
    consumer = group.consumer(metadata_max_age_ms=100)
    consumer.subscribe(pattern="orders-.*")
    assert consumer.poll(200) == []
    assert consumer.subscription() == []
    group.admin.create_topics([NewTopic("orders-eu")])
    group.send(3, "orders-eu")
    group.poll(until=lambda: len(group.read) == 3)
    assert consumer.subscription() == ["orders-eu"]
    group.admin.create_partitions({"orders-eu": 3})
    group.poll(until=lambda: group.assignments() == [[0, 1, 2]])
    group.admin.delete_topics("orders-eu")
    group.poll(until=lambda: group.assignments() == [[]])
    assert consumer.subscription() == []


def test_a_subscribed_topic_may_be_created_later(group: Group) -> None:
    group.member("later", allow_auto_create_topics=False)
    assert group.members[0].poll(50) == []
    group.admin.create_topics([NewTopic("later", partitions=2)])
    group.send(3, "later")
    group.poll(until=lambda: len(group.read) == 3)


def test_a_topic_that_the_leader_discovers_during_its_sync_is_assigned_at_once() -> None:
    """While a replica is cut off, the coordinator cannot store the assignment and respond."""
    sim = Simulator(seed=7)
    sim.cluster(3, controllers=1, offsets_topic_num_partitions=1, **PROMPT)
    admin = sim.admin()
    member = sim.consumer(group_id="g", allow_auto_create_topics=False)
    member.subscribe("later")
    member.poll(2_000)
    for other in "broker-2", "broker-3":
        sim.cut("broker-1", other)
    member.enforce_rebalance()
    member.poll(500)
    admin.create_topics([NewTopic("later", replicas=[[1]])])
    member.poll(2_000)
    assert sim.trace.of("member_state")[-1].what["state"] == "SYNCING"
    sim.heal()
    member.poll(2_000)
    assert member.assignment() == [("later", 0)]


# --- time ----------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.sample(where=lambda seed: seed < 2)
@pytest.mark.parametrize("seed", range(12))
def test_an_empty_poll_takes_exactly_its_timeout(seed: int) -> None:
    """Exact to the microsecond in virtual time, regardless of group activity."""
    random = Random(seed)
    group = simulated(seed=seed)
    sim = group.world
    assert sim is not None
    for _ in range(40):
        if len(group.members) < 4 and random.random() < 0.2:
            group.member(
                partition_assignment_strategy=("range", "cooperative-sticky")[seed % 2],
                auto_commit_interval_ms=random.choice([0, 100, 5_000]),
            )
        if random.random() < 0.2:
            group.send(1)
        for member in group.members:
            timeout_ms, began = random.choice([0, 10, 100, 1_000]), sim.now
            if not member.poll(timeout_ms):
                assert sim.now - began == timeout_ms * 1_000
    group.close()


@pytest.mark.real_time
def test_poll_waits_its_time_when_the_wall_clock_jumps(monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens when a virtual machine resumes or a time server corrects the clock."""
    now_ns = time.time_ns
    with local_broker(**PROMPT) as broker:
        group = Group(broker.address or "", None)
        group.member(auto_commit_interval_ms=50)  # the jump ends its session, so it rejoins
        group.poll(until=lambda: group.shares() == [4])
        monkeypatch.setattr(clock, "time_ns", lambda: now_ns() + 20_000_000_000)
        began = time.monotonic()
        assert group.members[0].poll(1_500) == []
        assert time.monotonic() - began >= 1.5
        group.close()


def test_a_slow_program_loses_its_partitions_and_gets_them_back(group: Group) -> None:
    calls = Calls()
    consumer = group.consumer(max_poll_interval_ms=300, max_poll_records=1)
    consumer.subscribe("t", **calls.listeners)
    group.send(4)
    group.poll(until=lambda: len(group.read) == 1)
    group.pause(500)
    with pytest.raises(CommitFailed, match=r"within max\.poll\.interval\.ms \(300\)"):
        consumer.commit()
    group.poll(until=lambda: len(group.read) == 5)
    assert [name for name, _ in calls.seen] == ["on_assign", "on_lost", "on_assign"]
    assert group.read[0] == group.read[1]  # it was not committed, so it is read again


def test_waiting_in_poll_is_not_slow(group: Group) -> None:
    consumer = group.member(max_poll_interval_ms=200)
    group.poll(until=lambda: group.shares() == [4])
    generation = consumer.group_metadata().generation_id
    assert consumer.poll(700) == []
    assert consumer.group_metadata().generation_id == generation


# --- commits -------------------------------------------------------------------------------


def test_the_group_goes_on_where_it_has_committed(group: Group) -> None:
    group.send(8)
    consumer = group.member(enable_auto_commit=False)
    group.poll(until=lambda: len(group.read) == 8)
    consumer.commit({("t", 0): 1, ("t", 1): OffsetAndMetadata(2, "note")})
    found = consumer.committed([("t", 0), ("t", 1), ("t", 2)])
    assert list(found.values()) == [OffsetAndMetadata(1), OffsetAndMetadata(2, "note"), None]
    group.members.pop().close()
    group.read.clear()
    group.member()
    group.poll(until=lambda: len(group.read) == 5)
    assert sorted((r.partition, r.offset) for r in group.read) == [
        (0, 1),
        *((partition, offset) for partition in (2, 3) for offset in (0, 1)),
    ]


def test_records_of_the_last_poll_are_committed_by_the_next_call_only(group: Group) -> None:
    group.send(8)
    consumer = group.member(max_poll_records=4, auto_commit_interval_ms=0)
    group.poll(until=lambda: len(group.read) == 4)
    group.pause(100)
    partitions = consumer.assignment()
    assert not any(found and found.offset for found in consumer.committed(partitions).values())
    group.poll(until=lambda: len(group.read) == 8)
    group.pause(100)
    committed = consumer.committed(partitions).values()
    assert sum(found.offset for found in committed if found is not None) == 4


def test_on_revoke_can_commit_and_on_assign_can_seek(group: Group) -> None:
    group.send(40)
    consumer = group.consumer(enable_auto_commit=False)

    def seek(partitions: list[TopicPartition]) -> None:
        for tp in partitions:
            consumer.seek(tp, consumer.position(tp) + 8)

    consumer.subscribe("t", on_assign=seek, on_revoke=lambda _: consumer.commit())
    group.poll(until=lambda: len(group.read) == 8)
    assert {record.offset for record in group.read} == {8, 9}
    group.members.pop().close()
    found = group.consumer().committed([("t", partition) for partition in range(4)])
    assert [each and each.offset for each in found.values()] == [10] * 4


def test_seeking_in_an_empty_list_of_partitions_does_nothing(group: Group) -> None:
    """`on_assign` gets an empty list when a cooperative member's assignment is unchanged."""
    consumer = group.member()
    group.send(4)
    group.poll(until=lambda: len(group.read) == 4)
    consumer.seek_to_beginning([])  # type: ignore[arg-type]
    assert consumer.position(("t", 0)) == 1
    consumer.seek_to_beginning()
    assert consumer.position(("t", 0)) == 0


def test_a_commit_during_a_rebalance_succeeds(group: Group) -> None:
    first = group.member(enable_auto_commit=False)
    group.send(4)
    group.poll(until=lambda: len(group.read) == 4)
    second = group.member()
    second.poll(200)  # starts the rebalance, for which the first has to join again
    first.commit()
    group.poll(until=lambda: group.shares() == [2, 2])
    assert all(first.committed([("t", partition) for partition in range(4)]).values())


def test_callbacks_of_commits_run_in_the_thread_of_the_program(group: Group) -> None:
    consumer = group.member(enable_auto_commit=False)
    group.send(4)
    group.poll(until=lambda: len(group.read) == 4)
    seen: list[tuple[int, ErrorCode | None]] = []

    def callback(
        offsets: dict[TopicPartition, OffsetAndMetadata], error: KafkaError | None
    ) -> None:
        seen.append((len(offsets), error.code if error is not None else None))
        consumer.commit({("t", 0): 1})  # which may wait

    consumer.commit_async(callback=callback)
    consumer.commit_async({("t", 99): 1}, callback)
    group.pause(100)
    assert seen == []
    consumer.poll(100)
    assert seen == [(4, None), (1, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)]
    consumer.commit_async({("t", 1): 1}, callback)
    consumer.close()
    assert seen[2:] == [(1, None)]


def test_who_is_not_a_member_gets_a_clear_error(group: Group) -> None:
    consumer = group.member()
    with pytest.raises(KafkaError, match="has not joined group g yet; call poll first"):
        consumer.commit({("t", 0): 1})
    with pytest.raises(ValueError, match="group assigns partitions during poll"):
        consumer.seek(("t", 0), 1)
    group.poll(until=lambda: group.shares() == [4])
    stranger = group.consumer()
    stranger.assign([("t", 0)])
    with pytest.raises(
        CommitFailed, match="only they can commit; this consumer has not subscribed"
    ):
        stranger.commit({("t", 0): 1})


# --- ends and interruptions ----------------------------------------------------------------


@pytest.mark.real_time
def test_wakeup_of_another_thread_ends_the_call_that_waits() -> None:
    with local_broker(**PROMPT) as broker:
        group = Group(broker.address or "", None)
        consumer = group.member()
        group.poll(until=lambda: group.shares() == [4])
        broker.close()  # so that all calls wait
        calls: list[Callable[[], object]] = [
            lambda: consumer.poll(60_000),
            lambda: consumer.commit({("t", 0): 1}),
            lambda: consumer.committed([("t", 0)]),
            lambda: consumer.end_offsets([("t", 0)]),
        ]
        for call in calls:
            began = time.monotonic()
            timer = Timer(0.05, consumer.wakeup)
            timer.start()
            with pytest.raises(Wakeup):
                call()
            assert 0.05 <= time.monotonic() - began < 30
        consumer.wakeup()
        consumer.close(timeout_ms=100)


def test_wakeup_before_a_poll_ends_it_at_once(group: Group) -> None:
    consumer = group.member()
    consumer.wakeup()
    with pytest.raises(Wakeup):
        consumer.poll(60_000)
    group.poll(until=lambda: group.shares() == [4])


def test_a_forgotten_consumer_leaves_its_group() -> None:
    """A function that does not close its consumer can be called again."""

    def read(address: str) -> int:
        consumer = Consumer(address, group_id="g", auto_offset_reset="earliest")
        consumer.subscribe("t")
        return len(consumer.poll(30_000))

    with local_broker(**PROMPT) as broker:
        address = broker.address or ""
        with Producer(address) as producer:
            producer.send("t", b"1")
        assert [read(address) for _ in range(3)] == [1, 1, 1]


@pytest.mark.real_time
def test_a_notebook_cell_that_was_interrupted_can_run_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The traceback references the first run's consumer, so it is not garbage-collected."""
    monkeypatch.setattr("sys.ps1", "In : ", raising=False)
    with local_broker(**PROMPT) as broker:
        group = Group(broker.address or "", None)
        group.send(4)
        for count in (4, 0, 0):
            consumer = group.member(auto_commit_interval_ms=60_000)
            read = consumer.poll(100)
            while len(consumer.assignment()) < 4 or len(read) < count:
                read += consumer.poll(100)
            with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
                patch.setattr(consumer, "_wait", interrupt)
                read += consumer.poll(100)
            assert len(read) == count
        group.close()


def interrupt(*arguments: object) -> bool:
    raise KeyboardInterrupt


@pytest.mark.real_time
def test_a_long_wait_for_other_members_is_explained(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("minikafka.engine.consumer.classic_protocol.LONG_JOIN_MS", 200)
    with local_broker(**PROMPT) as broker:
        group = Group(broker.address or "", None)
        group.member()
        group.poll(until=lambda: group.shares() == [4])
        assert group.member().poll(500) == []
        group.close()
    assert "still waiting to join group g: its other members have to call poll first" in caplog.text


def test_a_listener_must_not_poll_but_may_close(group: Group) -> None:
    consumer = group.consumer()
    consumer.subscribe("t", on_assign=lambda _: consumer.poll(1_000))
    with pytest.raises(RuntimeError, match="on_assign must not call poll"):
        group.poll(until=lambda: False)
    consumer.subscribe("t", on_revoke=lambda _: consumer.close())
    with pytest.raises(WorldStopped, match="is closed"):
        group.poll(until=lambda: False)


def test_an_error_in_a_listener_does_not_stop_the_rebalance(group: Group) -> None:
    def fail(partitions: list[TopicPartition]) -> None:
        raise LookupError("no such table")

    consumer = group.consumer()
    consumer.subscribe("t", on_assign=fail)
    group.send(4)
    with pytest.raises(LookupError, match="no such table"):
        group.poll(until=lambda: False)
    group.poll(until=lambda: len(group.read) == 4)


def test_a_record_that_cannot_be_deserialized_is_not_skipped(group: Group) -> None:
    group.producer.send("t", b"1", partition=0)
    group.producer.send("t", b"one", partition=0)
    group.producer.send("t", b"2", partition=0)
    group.producer.flush()
    consumer = group.consumer(value_deserializer=int)
    consumer.assign([("t", 0)])
    group.poll(until=lambda: len(group.read) == 1)
    for _ in range(2):
        with pytest.raises(ValueError, match="invalid literal") as failed:
            consumer.poll(5_000)
        assert failed.value.__notes__ == [
            "while deserializing t-0 at offset 1; seek to the next offset to skip it"
        ]
    assert consumer.position(("t", 0)) == 1
    consumer.seek(("t", 0), 2)
    group.poll(until=lambda: len(group.read) == 2)
    assert [str(record.value) for record in group.read] == ["1", "2"]


# --- the trace -----------------------------------------------------------------------------


def a_short_story(seed: int) -> Simulator:
    """As in a notebook: two readers share a topic, then one leaves."""
    sim = Simulator(seed=seed)
    sim.broker(**PROMPT)
    sim.admin().create_topics([NewTopic("t", partitions=4)])
    readers = [sim.consumer(group_id="g", heartbeat_interval_ms=50) for _ in "ab"]
    for reader in readers:
        reader.subscribe("t")
    for _ in range(20):
        for reader in readers:
            reader.poll(10)
    readers.pop().close()
    for _ in range(10):
        readers[0].poll(10)
    return sim


def test_the_same_seed_gives_the_same_trace_of_a_group() -> None:
    first, second, other = (
        [str(event) for event in a_short_story(seed).trace or ()] for seed in (1, 1, 2)
    )
    assert first == second != other


def test_the_trace_shows_who_reads_what() -> None:
    """Replay the events of the group: no partition has two readers, and the last one has all."""
    trace = a_short_story(seed=1).trace
    assert trace is not None
    readers: dict[str, str] = {}
    shares = set()
    for event in trace:
        if event.kind == "partitions_assigned":
            assert not readers.keys() & set(event.what["partitions"])
            readers |= dict.fromkeys(event.what["partitions"], event.node)
        elif event.kind == "partitions_revoked":
            assert {readers.pop(tp) for tp in event.what["partitions"]} == {event.node}
        shares.add(tuple(sorted(Counter(readers.values()).items())))
    assert (("consumer-1", 2), ("consumer-2", 2)) in shares
    assert readers == {f"t-{partition}": "consumer-1" for partition in range(4)}


def test_offsets_of_one_group_can_be_given_to_another(group: Group) -> None:
    """The offsets that a consumer commits and those that an admin lists have the same type."""
    consumer = group.consumer()
    consumer.commit({("t", 0): mk.OffsetAndMetadata(3, "note")})
    listed = group.admin.list_consumer_group_offsets("g")
    assert listed == consumer.committed([("t", 0)])
    group.admin.alter_consumer_group_offsets("copy", listed)
    assert group.admin.list_consumer_group_offsets("copy") == listed
    consumer.commit(listed)
