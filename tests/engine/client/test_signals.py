"""Ctrl-C and SIGTERM lose no accepted record and skip no unread record. See also tests/release/."""

from __future__ import annotations

import signal
import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from types import FrameType
from typing import Any

import pytest

import minikafka as mk
from minikafka.record.batch import read_header
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import decode
from tests.engine.client import signals


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with mk.local_broker(group_initial_rebalance_delay_ms=0) as broker:
        yield broker.address or ""


@pytest.mark.parametrize("seed", range(len(signals.STYLES)), ids=signals.STYLES)
def test_a_signal_at_a_random_moment_loses_no_accepted_record(address: str, seed: int) -> None:
    signals.random_round(address, seed)


@pytest.mark.parametrize("handler", signals.PRODUCER_HANDLERS)
def test_a_signal_in_a_producer_call_loses_no_accepted_record(address: str, handler: str) -> None:
    assert signals.interrupt_producers(address, handler, stride=59) > 10


@pytest.mark.parametrize("handler", signals.CONSUMER_HANDLERS)
def test_a_signal_in_a_consumer_call_skips_no_record(address: str, handler: str) -> None:
    assert signals.interrupt_consumers(address, handler, iterates=False, stride=149) > 5


@pytest.mark.parametrize("sends", [False, True], ids=["flush", "send"])
def test_a_handler_may_use_the_batch_that_send_is_filling(address: str, sends: bool) -> None:
    topic, futures = signals.new_topic(address), []
    with mk.Producer(address, linger_ms=60_000) as producer:

        def send() -> None:
            number = next(numbers)
            futures.append((number, producer.send(topic, b"%d" % number, timestamp_ms=number)))

        numbers = count(1)
        for at in range(40):
            send()
            with signals.Steps(at).handled_by(send if sends else producer.flush):
                send()
    values = signals.stored(address, topic)
    assert len(values) == len(futures)
    for number, future in futures:
        assert (int(values[future.offset]), future.result().timestamp_ms) == (number, number)


def test_a_blocked_record_that_another_send_has_just_placed_is_written_once(monkeypatch):
    """A handler or a thread can serve the queue just before the blocked call takes the lock."""
    sim = mk.Simulator()
    sim.broker()
    producer = sim.producer(batch_size=500, buffer_memory=1_000, linger_ms=60_000)
    quietly = producer._quietly

    def served_by_another():
        with quietly() as now:
            for waiting in producer._node.accumulator.line.copy():
                producer._place(now, waiting)
        return quietly()

    monkeypatch.setattr(producer, "_quietly", served_by_another)
    futures = [producer.send("orders", b"%120d" % number) for number in range(12)]
    producer.flush()
    assert [future.result().offset for future in futures] == [*range(12)]


def test_under_a_debugger_a_handler_may_flush_at_any_bytecode_of_send(address: str) -> None:
    def step(frame: FrameType, event: str, argument: object) -> Any:
        frame.f_trace_opcodes = True
        if frame.f_code is not BatchBuilder.append.__code__:
            return None
        if next(steps) == at:
            signal.raise_signal(signal.SIGTERM)
        return step

    topic, before = signals.new_topic(address), sys.gettrace()
    with mk.Producer(address, linger_ms=60_000) as producer:
        for at in range(200):  # noqa: B007
            steps = count()
            producer.send(topic, b"first")
            with signals.Steps(-1).handled_by(producer.flush):
                sys.settrace(step)
                producer.send(topic, b"second")
                sys.settrace(before)
    assert signals.stored(address, topic) == [b"first", b"second"] * 200


def test_an_exception_at_any_step_leaves_a_valid_batch() -> None:
    for at in range(12):
        builder = BatchBuilder()
        builder.append(1, None, b"first")
        with suppress(SystemExit), signals.Steps(at).handled_by(sys.exit):
            builder.append(2, None, b"second")
        builder.append(1, None, b"third")
        data = builder.build()
        records = decode(data, 0, read_header(data))
        assert [each.value for each in records if each.value != b"second"] == [b"first", b"third"]
        for index, record in enumerate(records):
            assert (record.offset, record.timestamp) == (index, builder.timestamp_of(index)), at
    assert builder.count == 3


def test_close_goes_on_after_one_interrupt_and_gives_up_after_two(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted_wait(*arguments: Any) -> bool:
        waits.append(arguments[1])
        signal.raise_signal(signal.SIGINT)
        return False

    waits: list[float | None] = []
    with mk.local_broker() as broker:
        producer = mk.Producer(broker.address or "", linger_ms=60_000)
        future = producer.send("t", b"x")  # without its broker, the producer may forget the topic
    monkeypatch.setattr(producer, "_wait", interrupted_wait)
    with pytest.raises(KeyboardInterrupt):
        producer.close()
    assert waits == [None, 3_000]
    assert future.error() is not None
    assert "1 record may be lost" in caplog.text
