"""A partition event wakes the requests waiting on that partition in the same turn, without
scanning other partitions. The trace records the event as the cause.
"""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.broker.delayed_fetch import DelayedFetch
from minikafka.node import MS, Channel, Request, Response

from .talk import Client, Conversation, batch_of, fetch_request, produce_request

WAITS = {"max_wait_ms": 60_000}


def test_an_answer_is_caused_by_what_it_waited_for(broker: Conversation) -> None:
    readers = {}
    for topic in "ab":
        broker.create(topic)
        readers[topic] = Client(f"reads {topic}")
        broker.send(fetch_request((0, 0), topic=topic, **WAITS), 12, readers[topic])
    arrived, causes = [], {}
    for topic in "ab":  # both in one turn
        body = produce_request(batch_of(b"x"), topic)
        request = Request(Channel(f"writes {topic}", "broker"), body, 9, 1, "test")
        causes[topic] = broker.trace.add("broker-1", "delivered", request)
        arrived.append((request, causes[topic]))
    broker.loop.turn(broker.now, arrived)
    sent = {event.what.channel: event.cause for event in broker.trace.of("sent")}
    assert {topic: sent[reader.channel] for topic, reader in readers.items()} == causes


@pytest.mark.slow
@pytest.mark.parametrize(("min_bytes", "appends", "is_answered"), [(1, 1, True), (5_000, 9, False)])
def test_a_thousand_quiet_partitions_are_not_read_again(
    broker: Conversation,
    monkeypatch: pytest.MonkeyPatch,
    min_bytes: int,
    appends: int,
    is_answered: bool,
) -> None:
    broker.create(partitions=1000)
    reader = Client("reader")
    all_of_them = [(index, 0) for index in range(1000)]
    broker.send(fetch_request(*all_of_them, min_bytes=min_bytes, **WAITS), 12, reader)
    looks: list[int] = []
    read_one = DelayedFetch._read_one

    def counted(self: DelayedFetch, wanted: Any, left: int, at_least_one: bool) -> Any:
        looks.append(wanted.index)
        return read_one(self, wanted, left, at_least_one)

    monkeypatch.setattr(DelayedFetch, "_read_one", counted)
    for _ in range(appends):
        broker.produce(b"x", partition=7)
    assert looks == [7] * appends
    assert bool(reader.answers) is is_answered


def test_bytes_of_several_partitions_add_up_while_a_fetch_waits(broker: Conversation) -> None:
    broker.create(partitions=3)
    reader = Client("reader")
    broker.send(fetch_request((0, 0), (1, 0), (2, 0), min_bytes=1_000, **WAITS), 12, reader)
    for partition in (2, 0):
        broker.produce(bytes(400), partition=partition)
        assert not reader.answers
    broker.produce(bytes(400), partition=0)
    (answer,) = reader.answers
    told = {each.partition_index: len(each.records) for each in answer.responses[0].partitions}
    assert told[1] == 0 and told[0] == 2 * told[2] > 800


def test_an_answer_has_what_came_to_all_partitions_in_one_turn(broker: Conversation) -> None:
    broker.create(partitions=2)
    reader = Client("reader")
    broker.send(fetch_request((0, 0), (1, 0), **WAITS), 12, reader)
    writers = [Client("writes 0"), Client("writes 1")]
    arrived: list[Any] = [
        Request(writer.channel, produce_request(batch_of(b"x"), "t", partition), 9, 1, "test")
        for partition, writer in enumerate(writers)
    ]
    broker.turn(arrived, reader, *writers, raw=True)
    (answer,) = reader.answers
    assert [len(each.records) > 0 for each in answer.body.responses[0].partitions] == [True, True]


class Appends:
    """A request that appends to a partition when it times out, as a rebalance will."""

    def __init__(self, broker: Conversation, deadline: int) -> None:
        self.broker = broker.broker
        self.channel = Channel("appends", "broker")
        self.deadline = deadline

    def try_complete(self, now: int, keys: object) -> bool:
        return False

    def expire(self, now: int) -> None:
        partition = self.broker.replicas.partition("t", 0)
        partition.append(batch_of(b"late", now=now), now, -1)
        self.broker.changed(partition)

    def leave(self, now: int) -> None: ...


def test_what_a_timeout_appends_wakes_the_fetch_that_waits_for_it(broker: Conversation) -> None:
    broker.create()
    reader = Client("reader")
    broker.send(fetch_request((0, 0), **WAITS), 12, reader)
    broker.broker.purgatory.park(Appends(broker, broker.now + 5 * MS), [])
    broker.turn([])
    broker.pass_time(5)
    assert len(reader.answers) == 1


def test_an_answer_that_did_not_wait_keeps_its_own_cause(broker: Conversation) -> None:
    """This holds even if it follows a delayed response in the same outbox."""
    broker.create()
    channel, other = Channel("a", "broker"), Channel("b", "broker")
    first, second = (broker.trace.add("broker-1", "delivered", {}) for _ in range(2))
    broker.broker.outbox += [
        Response(channel, None, 0, 1, cause=first),
        Response(other, None, 0, 1),
    ]
    broker.trace.cause = second
    broker.loop._collect(broker.now)
    assert [event.cause for event in broker.trace.of("sent")][-2:] == [first, second]
