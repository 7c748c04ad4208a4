"""Errors in the program's own functions are shown, and make no client skip a record."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any

import pytest

import minikafka as mk
from minikafka.node import WorldStopped

T0 = mk.TopicPartition("t", 0)


@pytest.fixture
def sim() -> mk.Simulator:
    sim = mk.Simulator(seed=1)
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics("t")
    return sim


def member(sim: mk.Simulator, *values: bytes, **configs: Any) -> mk.Consumer:
    """A member of group g, after these values were sent, each also as the key."""
    with sim.producer() as producer:
        for value in values:
            producer.send("t", value, key=value)
    consumer = sim.consumer(group_id="g", auto_offset_reset="earliest", **configs)
    consumer.subscribe("t")
    return consumer


def committed(sim: mk.Simulator) -> int:
    return sim.admin().list_consumer_group_offsets("g")[T0].offset


def fail(*arguments: object) -> None:
    raise LookupError("the program's mistake")


# --- consumers -----------------------------------------------------------------------------
@pytest.mark.parametrize("part", ["key_deserializer", "value_deserializer"])
@pytest.mark.parametrize("end", ["close", "with", "commit", "automatic", "rebalance"])
@pytest.mark.parametrize("breaks", [False, True], ids=["error", "break"])
def test_a_loop_commits_only_the_records_that_it_got(
    sim: mk.Simulator, part: str, end: str, breaks: bool
) -> None:
    consumer = member(sim, b"0", b"{oops", b"2", **{part: json.loads})

    def loop() -> None:
        for _ in consumer:
            if breaks:
                break

    with suppress(json.JSONDecodeError):
        if end == "with":
            with consumer:
                loop()
        else:
            loop()
    if end == "rebalance":
        consumer.enforce_rebalance()
    if end == "automatic":
        sim.run(6_000)
    if end in ("automatic", "rebalance"):
        with pytest.raises(json.JSONDecodeError):
            consumer.poll(10_000)
        sim.run(100)
    elif end != "with":
        getattr(consumer, end)()
    assert committed(sim) == 1


def test_an_error_in_a_deserializer_is_raised_even_if_a_retry_would_work(sim: mk.Simulator) -> None:
    outcomes = iter([bytes, fail, bytes])
    consumer = member(sim, b"0", b"1", value_deserializer=lambda data: next(outcomes)(data))
    assert [record.value for record in consumer.poll(10_000)] == [b"0"]
    with pytest.raises(LookupError):
        consumer.poll()
    assert [record.value for record in consumer.poll()] == [b"1"]


@pytest.mark.parametrize(("target", "expected"), [(0, 0), (2, 2), (4, 2)])
def test_an_exception_in_a_with_block_does_not_undo_a_rewind(
    sim: mk.Simulator, target: int, expected: int
) -> None:
    with suppress(LookupError), member(sim, b"0", b"1", b"2", b"3") as consumer:
        for record in consumer:
            if record.offset == 2:
                consumer.seek(T0, target)
                fail()
    assert committed(sim) == expected


def test_pausing_a_partition_with_a_bad_record_frees_the_others(sim: mk.Simulator) -> None:
    consumer = member(sim, b"{oops", b"1", value_deserializer=json.loads)
    sim.admin().create_topics("u")
    consumer.subscribe(["t", "u"])
    with pytest.raises(json.JSONDecodeError):
        consumer.poll(10_000)
    consumer.pause(T0)
    sim.producer().send("u", b"7").result()
    assert [record.value for record in consumer.poll(10_000)] == [7]
    consumer.resume(T0)
    with pytest.raises(json.JSONDecodeError):
        consumer.poll(10_000)
    assert consumer.position(T0) == 0


def test_a_loop_gets_no_records_of_a_paused_partition(sim: mk.Simulator) -> None:
    consumer, offsets = member(sim, b"0", b"1", b"2", b"3", consumer_timeout_ms=2_000), []
    for record in consumer:
        offsets.append(record.offset)
        consumer.pause(T0)
        if record.offset == 0:
            consumer.resume(T0)
    assert offsets == [0, 1]
    consumer.resume(T0)
    assert [record.offset for record in consumer] == [2, 3]


def test_commit_callbacks_that_raise_do_not_cut_close_short(
    sim: mk.Simulator, caplog: pytest.LogCaptureFixture
) -> None:
    consumer = member(sim, b"0", b"1", enable_auto_commit=False)
    consumer.subscribe("t", on_revoke=lambda _: consumer.commit())
    assert len(consumer.poll(10_000)) == 2
    for _ in range(2):
        consumer.commit_async({T0: 1}, fail)
    with pytest.raises(LookupError):
        consumer.close()
    assert committed(sim) == 2
    assert caplog.text.count("a commit callback raised LookupError") == 1


def test_close_runs_the_callback_of_a_commit_in_on_revoke(sim: mk.Simulator) -> None:
    consumer, errors = member(sim, b"0"), []
    consumer.subscribe(
        "t", on_revoke=lambda _: consumer.commit_async(None, lambda _, error: errors.append(error))
    )
    assert consumer.poll(10_000)
    consumer.close()
    assert errors == [None]


def test_close_raises_the_error_of_a_listener_that_uses_a_closed_client(sim: mk.Simulator) -> None:
    consumer, producer = member(sim, b"0"), sim.producer()
    consumer.subscribe("t", on_revoke=lambda _: producer.flush())
    assert consumer.poll(10_000)
    producer.close()
    with pytest.raises(WorldStopped, match=producer.name):
        consumer.close()


def test_commits_that_nobody_waits_for_are_logged_if_they_fail(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with mk.local_broker() as broker:
        mk.Admin(broker.address or "").create_topics("t")
        consumer = mk.Consumer(broker.address or "", group_id="g")
        consumer.commit_async({T0: mk.OffsetAndMetadata(0, "x" * 5_000)})
        consumer.unsubscribe()  # waits for the commit
    consumer.commit_async({T0: 0})
    consumer.close(50)
    assert "an asynchronous commit failed: OFFSET_METADATA_TOO_LARGE" in caplog.text
    assert "a commit was not confirmed in 50 ms" in caplog.text


# --- producers -----------------------------------------------------------------------------
def test_an_exception_in_a_callback_fails_the_run(sim: mk.Simulator) -> None:
    with sim.producer() as producer:
        future = producer.send("t", b"v").add_callback(fail)
        with pytest.raises(LookupError):
            producer.flush()
        with pytest.raises(LookupError):
            future.add_callback(fail)


@pytest.mark.real_time
def test_on_sockets_it_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with mk.local_broker() as broker, mk.Producer(broker.address) as producer:
        future = producer.send("t", b"v").add_callback(fail)
    future.add_callback(fail)
    assert caplog.text.count("a callback of DeliveryFuture(t-0: 0) raised LookupError") == 2
    assert "in fail" in caplog.text


@pytest.mark.parametrize("error", [KeyboardInterrupt, SystemExit, ValueError])
def test_no_exception_in_a_callback_stops_the_producers_thread(
    error: type[BaseException], caplog: pytest.LogCaptureFixture
) -> None:
    def stop(future: mk.DeliveryFuture) -> None:
        raise error

    with mk.local_broker() as broker, mk.Producer(broker.address or "") as producer:
        producer.send("t", b"v").add_callback(stop).result()
        assert producer.send("t", b"v").result().offset == 1
    assert f"raised {error.__name__}" in caplog.text


def test_callbacks_and_errbacks_work_as_in_kafka_python(
    sim: mk.Simulator, caplog: pytest.LogCaptureFixture
) -> None:
    heard: list[object] = []

    def succeeded(name: str, metadata: Any) -> None:
        heard.append((name, metadata.topic, metadata.partition, metadata.offset))

    def failed(error: mk.KafkaError, name: str) -> None:
        heard.append((name, error.code.name))

    with sim.producer(max_request_size=3_000_000) as producer:
        for name, value in ("small", b"v"), ("large", bytes(2_000_000)):
            future = producer.send("t", value)
            future.add_callback(succeeded, name).add_errback(failed, name=name)
    assert heard == [("small", "t", 0, 0), ("large", "MESSAGE_TOO_LARGE")]
    assert caplog.messages == []
    with pytest.raises(LookupError):
        future.add_errback(fail)


@pytest.mark.parametrize("kind", [bytes, bytearray, memoryview])
def test_a_serializer_gets_everything_but_none(sim, kind):
    def encrypt(data):
        return bytes(data)[::-1]

    with sim.producer(key_serializer=encrypt, value_serializer=encrypt) as producer:
        producer.send("t", kind(b"tea"), key=kind(b"ann"), headers={"plain": b"yes"})
        producer.send("t", None)
    assert [(it.key, it.value, [*it.headers]) for it in member(sim).poll(10_000)] == [
        (b"nna", b"aet", [("plain", b"yes")]),
        (None, None, []),
    ]
