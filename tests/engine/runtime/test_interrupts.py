"""Ctrl-C while the program's thread changes a client's state machine."""

from __future__ import annotations

import signal
from collections.abc import Iterator

import pytest

from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime.interrupts import Interrupts


@pytest.fixture(autouse=True)
def ctrl_c() -> Iterator[None]:
    """Python's own handler, whatever the test runner uses."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


def test_an_interrupt_waits_for_the_outermost_release() -> None:
    outer, inner, steps = Interrupts(), Interrupts(), []
    with pytest.raises(KeyboardInterrupt):
        outer.hold()
        inner.hold()
        signal.raise_signal(signal.SIGINT)
        steps.append("inner")
        inner.release()
        steps.append("outer")
        outer.release()
        steps.append("too late")
    assert steps == ["inner", "outer"]
    outer.hold()
    outer.release()  # the interrupt was raised once, and is forgotten
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_every_handler_runs_even_if_another_raises() -> None:
    heard: list[int] = []
    before = signal.signal(signal.SIGTERM, lambda number, frame: heard.append(number))
    try:
        interrupts = Interrupts()
        interrupts.hold()
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGTERM)
        assert heard == []
        with pytest.raises(KeyboardInterrupt):
            interrupts.release()
        assert heard == [signal.SIGTERM]
    finally:
        signal.signal(signal.SIGTERM, before)


def test_an_ignored_interrupt_stays_ignored() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    interrupts = Interrupts()
    interrupts.hold()
    signal.raise_signal(signal.SIGINT)
    interrupts.release()
    assert signal.getsignal(signal.SIGINT) is signal.SIG_IGN


def test_an_interrupt_in_the_middle_of_a_call_leaves_the_client_usable() -> None:
    with local_broker() as broker, Consumer(broker.address or "") as consumer:
        reached = False
        with pytest.raises(KeyboardInterrupt), consumer._host.entered():
            signal.raise_signal(signal.SIGINT)
            reached = True
        assert reached
        consumer.assign([("t", 0)])
        assert consumer.end_offsets([("t", 0)]) == {("t", 0): 0}
