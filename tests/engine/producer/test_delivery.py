"""A record that `send` accepts is written once and in order, or its future says otherwise."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.engine.producer.accumulator import ProducerBatch
from minikafka.node import WorldStopped


def connected(sim: mk.Simulator, **configs: object) -> mk.Producer:
    """A producer that has written offset 0 of topic t."""
    producer = sim.producer(**configs)
    producer.send("t", b"first").result()
    return producer


def as_on_sockets(sim: mk.Simulator, **configs: object) -> mk.Producer:
    """A producer that does not know that its world is simulated."""
    return mk.Producer(sim.address(), world=SimpleNamespace(host=sim.host), **configs)


def interrupt_append(monkeypatch: pytest.MonkeyPatch, handler: Callable[[], object]) -> None:
    """Run a signal's `handler` when the next `send` has chosen its batch."""

    def append(batch: ProducerBatch, *record: object) -> int:
        monkeypatch.undo()
        handler()
        return batch.append(*record)

    monkeypatch.setattr(ProducerBatch, "append", append)
    monkeypatch.setattr("minikafka.engine.producer.producer.gettrace", lambda: None)


def test_each_send_writes_one_record(sim: mk.Simulator) -> None:
    producer = sim.producer(batch_size=200)
    futures = [producer.send("t", b"x" * 30) for _ in range(9)]
    assert [each.result().offset for each in futures] == list(range(9))


@pytest.mark.parametrize("partitioner", [None, lambda *arguments: 2], ids=["default", "own"])
def test_a_key_has_one_partition_before_and_after_the_topic_is_known(
    sim: mk.Simulator, partitioner: object
) -> None:
    sim.admin().create_topics([mk.NewTopic("t", 4)])
    producer = sim.producer(partitioner=partitioner)
    producer.send("t", b"", key=b"a")
    producer.send("t", b"", partition=0)
    futures = [producer.send("t", b"", key=b"a") for _ in range(2)]
    expected = [(2, 1), (2, 2)] if partitioner else [(0, 2), (0, 3)]
    assert [each.result()[1:3] for each in futures] == expected


@pytest.mark.parametrize("call", ["flush", "close", "_end", "__exit__"])
def test_lingering_records_are_delivered_before_the_call_returns(
    sim: mk.Simulator, call: str
) -> None:
    producer = sim.producer(linger_ms=60_000)
    heard = []
    producer.send("t", b"a").add_callback(heard.append)
    getattr(producer, call)(1_000)
    assert [each.offset for each in heard] == [0]


def test_a_record_whose_batch_a_signal_handler_sends_joins_the_next_one(
    sim: mk.Simulator, monkeypatch: pytest.MonkeyPatch
) -> None:
    producer = connected(sim)
    producer.send("t", b"a")
    interrupt_append(monkeypatch, producer.flush)
    futures = [producer.send("t", value) for value in (b"b", b"c")]
    assert [each.result().offset for each in futures] == [2, 3]


def test_a_send_raises_if_a_signal_handler_closes_the_producer(
    sim: mk.Simulator, monkeypatch: pytest.MonkeyPatch
) -> None:
    producer = connected(sim)
    producer.send("t", b"a")
    interrupt_append(monkeypatch, producer.close)
    with pytest.raises(WorldStopped):
        producer.send("t", b"b")


def test_a_send_that_runs_an_overdue_turn_appends_its_record_once(sim: mk.Simulator) -> None:
    producer = connected(sim)
    producer.send("t", b"a")
    producer._node.turn_wanted = True
    assert producer.send("t", b"b").result().offset == 2


def test_a_blocked_send_keeps_its_partition_and_its_bytes(sim: mk.Simulator) -> None:
    sim.admin().create_topics([mk.NewTopic("t", 4)])
    data = bytearray(b"a")
    producer = sim.producer()
    sim.call_later(0.01, data.clear)
    producer.send("t", data, key=data, partition=3).result()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", 3)])
    assert [(each.key, each.value) for each in consumer.poll(1_000)] == [(b"a", b"a")]


def test_a_blocked_send_raises_its_own_error(sim: mk.Simulator) -> None:
    with pytest.raises(mk.KafkaError, match="MESSAGE_TOO_LARGE"):
        sim.producer(max_request_size=100).send("t", b"x" * 100)


def test_on_sockets_the_first_batch_travels_alone(sim: mk.Simulator) -> None:
    with as_on_sockets(sim, linger_ms=0) as producer:
        producer.send("other", b"").result()
        producer.send("t", b"a")
        producer.send("t", b"b")
        assert producer.statistics().queues[0].pending_batches == 1


def test_a_close_that_ctrl_c_interrupts_still_delivers(
    sim: mk.Simulator, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*arguments: object) -> None:
        monkeypatch.undo()
        raise KeyboardInterrupt

    producer = as_on_sockets(sim)
    future = producer.send("t", b"a")
    monkeypatch.setattr(producer.host, "wait", interrupt)
    with pytest.raises(KeyboardInterrupt):
        producer.close()
    assert future.offset == 0


def test_the_partitioner_is_asked_if_the_topic_becomes_known_during_a_send(
    sim: mk.Simulator, monkeypatch: pytest.MonkeyPatch
) -> None:
    def learn_topic(*arguments: object) -> None:
        monkeypatch.undo()
        producer.partitions_for("t")

    sim.admin().create_topics([mk.NewTopic("t", 4)])
    producer = sim.producer(partitioner=lambda *arguments: 2)
    monkeypatch.setattr(producer._node, "append", learn_topic)
    assert producer.send("t", b"", key=b"a").result().partition == 2


def test_a_wait_that_times_out_does_not_pass_for_a_delivery(sim: mk.Simulator) -> None:
    producer = connected(sim)
    sim.cut(producer.name, "broker-1")
    future = producer.send("t", b"a")
    for call in partial(producer.flush, 100), partial(future.result, 100), lambda: future.offset:
        with pytest.raises(mk.KafkaError, match="REQUEST_TIMED_OUT"):
            call()


def test_a_record_that_close_gives_up_is_reported_as_failed(sim: mk.Simulator) -> None:
    producer = connected(sim)
    sim.cut(producer.name, "broker-1")
    errors, successes, outcomes = [], [], []
    first = producer.send("t", b"a").add_callback(outcomes.append)
    second = producer.send("t", b"b").add_callback(successes.append).add_errback(errors.append)
    assert "2 records may be lost" in producer._end(100)
    assert (outcomes, successes, errors) == ([first], [], [second.error()])
    with pytest.raises(mk.KafkaError, match="was closed"):
        second.result()


def test_a_callback_is_called_once_however_late_it_is_added(sim: mk.Simulator) -> None:
    producer = sim.producer()
    heard = []
    future = producer.send("t", b"a").add_errback(heard.append)
    for call in producer.flush, producer.close, producer.close:
        future.add_callback(heard.append)
        call()
    assert heard == [future] * 3


def test_a_closing_producer_accepts_no_record(sim: mk.Simulator) -> None:
    producer = connected(sim)
    refusals = []

    def send_more(future: object) -> None:
        with pytest.raises(WorldStopped) as refusal:
            producer.send("t", b"b")
        refusals.append(refusal)

    producer.send("t", b"a").add_callback(send_more)
    producer.close()
    assert len(refusals) == 1


@pytest.mark.parametrize("sizes", [[500, 500, 1_000, 100], [1_000, 100, 100, 100]], ids=str)
def test_sends_that_wait_for_memory_are_written_once_and_in_order(
    sim: mk.Simulator, sizes: list[int]
) -> None:
    producer = connected(
        sim, buffer_memory=1_200, batch_size=0, max_in_flight_requests_per_connection=1
    )
    sim.cut(producer.name, "broker-1")
    futures = {}

    def send(number: int, size_bytes: int) -> None:
        futures[number] = producer.send("t", b"x" * size_bytes)

    for number, size_bytes in enumerate(sizes, 1):
        sim.call_later(number, partial(send, number, size_bytes))
    sim.call_later(10, sim.heal)
    sim.run(1_000)
    assert [futures[number].offset for number in sorted(futures)] == [1, 2, 3, 4]


def test_a_send_that_has_raised_is_not_written_later(sim: mk.Simulator) -> None:
    producer = connected(sim, buffer_memory=1_000, batch_size=0, max_block_ms=1_000)
    sim.cut(producer.name, "broker-1")
    producer.send("t", b"a" * 600)
    with pytest.raises(mk.KafkaError, match="is used up"):
        producer.send("t", b"b" * 600)
    sim.heal()
    assert producer.send("t", b"c" * 600).result().offset == 2


@pytest.mark.parametrize(
    ("in_flight", "idempotence", "offsets"),
    [(5, False, [3, 5, 1, 2, 4]), (1, False, [1, 2, 3, 4, 5]), (5, True, [1, 2, 3, 4, 5])],
)
def test_only_several_requests_in_flight_without_idempotence_change_the_order(
    in_flight: int, idempotence: bool, offsets: list[int]
) -> None:
    """The leader refuses the first records, because its follower is away, and accepts the next."""
    sim = mk.Simulator(seed=7)
    _, follower, _ = sim.cluster(brokers=2, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    producer = sim.producer(
        client_id="till",
        max_in_flight_requests_per_connection=in_flight,
        enable_idempotence=idempotence,
    )
    producer.send("orders", b"0").result()
    follower.close()
    sim.network.set_link("broker-1", "till", mk.Link(latency_us=5_000_000))
    sim.call_later(1_500, follower.restart)
    futures = []
    for number in range(1, 6):
        futures.append(producer.send("orders", b"%d" % number))
        sim.run(1_000)
    assert [future.result().offset for future in futures] == offsets
