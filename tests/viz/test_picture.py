"""Text drawings: the same order and the same words as in the drawn strip."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

import pytest

from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace
from minikafka.viz import picture

from .conftest import Teller, cluster, host, write_alone


def statistics(start: int, end: int, high: int | None, *bases: int) -> SimpleNamespace:
    more = {} if high is None else {"high_watermark": high, "leader_epoch": 4}
    return SimpleNamespace(
        topic="orders",
        partition=0,
        log_start_offset=start,
        log_end_offset=end,
        segments=tuple(SimpleNamespace(base_offset=base) for base in bases),
        **more,
    )


def test_a_partition() -> None:
    assert (
        picture(statistics(2, 12, 10, 0, 7))
        == """\
orders-0  [2 3 4 5 6/7 8 9|10 11   LEO 12    HW 10    log start 2  epoch 4
          [ log start   / next file   | high watermark"""
    )


def test_a_log_alone_knows_no_high_watermark() -> None:
    assert (
        picture(statistics(0, 3, None, 0))
        == """\
orders-0  [0 1 2   LEO 3     log start 0
          [ log start"""
    )


def test_an_empty_log_and_no_log() -> None:
    assert picture(statistics(0, 0, 0, 0)).startswith(
        "orders-0  [|  LEO 0     HW 0     log start 0"
    )
    assert picture(Trace()) == "no partition"


def test_a_long_log_keeps_its_ends() -> None:
    text = picture(statistics(0, 1_000, 1_000, 0, 500))
    assert "[0 1 2 … 993 994" in text
    assert "998 999|" in text


def test_anything_with_statistics() -> None:
    broker = SimpleNamespace(partitions=(statistics(0, 1, 1, 0),))
    assert picture(SimpleNamespace(statistics=lambda: broker)) == picture(statistics(0, 1, 1, 0))


def test_the_end_of_a_trace(trace: Trace) -> None:
    assert (
        picture(trace)
        == """\
orders-0   [3 4 5 6 7|  LEO 8     HW 8     log start 3  epoch 4
  billing   ^           next 3, lag 5
  audit    ^            next 2, lag 6
orders-1   [0|          LEO 1     HW 1     log start 0  epoch 4
  billing   ^           next 0, lag 1
           [ log start   | high watermark   ^ next to be read"""
    )


def test_a_crashed_broker_keeps_its_uncommitted_records(trace: Trace) -> None:
    until_crash = Trace()
    until_crash.events = trace.events[: trace.ids_of("crashed")[0] + 1]
    text = picture(until_crash)
    assert "9|" not in text and "|9 10" in text and "broker down" in text


def test_a_notebook_shows_lines_and_not_escapes(trace: Trace) -> None:
    assert "\\n" not in repr(picture(trace))
    assert repr(picture(trace)).count("\n") == 5


# --- a cluster ---------------------------------------------------------------------------------


def test_replicas_stand_under_their_leader() -> None:
    sim, _ = cluster()
    assert (
        picture(sim)
        == """\
orders-0  broker-3  [0 1 2 3 4|  LEO 5     HW 5     log start 0  epoch 0  leader, ISR 1 2 3
          broker-1  [0 1 2 3 4|  LEO 5     HW 5     log start 0  epoch 0
          broker-2  [0 1 2 3 4|  LEO 5     HW 5     log start 0  epoch 0
                    [ log start   | high watermark"""
    )
    assert picture(sim) == picture(sim.trace)


def test_a_follower_that_is_behind() -> None:
    sim, send = cluster()
    host(sim, 1).pause()
    send(2)
    assert (
        picture(sim)
        == """\
orders-0  broker-3  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 0  leader, ISR 2 3
          broker-1  [0 1 2 3 4|      LEO 5     HW 5     log start 0  epoch 0  out of sync, broker paused
          broker-2  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 0
                    [ log start   | high watermark"""  # noqa: E501
    )


def test_after_a_failover() -> None:
    sim, send = cluster()
    host(sim, 3).kill()
    assert "log start 0  epoch 0  ISR 1 2 3, broker down\n" in picture(sim)
    sim.run(15_000)
    send(2)
    assert (
        picture(sim)
        == """\
orders-0  broker-1  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 1  leader, ISR 1 2
          broker-2  [0 1 2 3 4 5 6|  LEO 7     HW 7     log start 0  epoch 1
          broker-3  [0 1 2 3 4|      LEO 5     HW 5     log start 0  epoch 0  out of sync, broker down
                    [ log start   | high watermark"""  # noqa: E501
    )


@pytest.mark.slow
def test_a_tail_that_is_truncated() -> None:
    """While cut off, the old leader wrote records that were never committed."""
    sim, send = cluster()
    write_alone(sim, send)
    assert (
        picture(sim)
        == """\
orders-0  broker-1  [0 1 2 3 4 5|      LEO 6     HW 6     log start 0  epoch 1  leader, ISR 1 2
          broker-2  [0 1 2 3 4 5|      LEO 6     HW 6     log start 0  epoch 1
          broker-3  [0 1 2 3 4 5|6 7   LEO 8     HW 6     log start 0  epoch 0  deposed, out of sync
                    [ log start   | high watermark"""
    )
    sim.heal()
    sim.run(5_000)
    assert (
        picture(sim)
        == """\
orders-0  broker-1  [0 1 2 3 4 5|  LEO 6     HW 6     log start 0  epoch 1  leader, ISR 1 2 3
          broker-2  [0 1 2 3 4 5|  LEO 6     HW 6     log start 0  epoch 1
          broker-3  [0 1 2 3 4 5|  LEO 6     HW 6     log start 0  epoch 1
                    [ log start   | high watermark"""
    )


@pytest.mark.slow
def test_readers_stand_under_the_replica_they_read_from() -> None:
    sim, send = cluster()
    consumer = sim.consumer(group_id="billing", auto_offset_reset="earliest")
    consumer.subscribe(["orders"])
    while not consumer.poll(100):
        pass
    host(sim, 3).kill()
    sim.run(15_000)
    send(1)
    while not consumer.poll(100):
        pass
    text = picture(sim)
    assert text.count("^ next 6, lag 0") == 1
    leader, reader = text.splitlines()[:2]
    assert "epoch 1  leader" in leader
    assert reader.index("^") == leader.index("|") + 1
    assert text.count("next 5") == 0, "it has left the old leader"


def test_a_long_log_and_a_follower_far_behind_or_with_a_later_start() -> None:
    run = Teller()
    run.log("leads", leader_epoch=0, isr=(1,), offset=0)
    for broker, start, end in ("broker-1", 0, 1_000), ("broker-2", 0, 500), ("broker-3", 996, 998):
        say = partial(run.event, node=broker, topic="orders", partition=0)
        if broker != "broker-1":
            say("follows", leader=1, leader_epoch=0)
        say("append", base_offset=start, last_offset=end - 1, size_bytes=70, leader_epoch=0)
        say("high_watermark", offset=end)
        say("log_start_offset", offset=start, reason="DeleteRecords")
    drawn = [line[20:].split("  LEO")[0].rstrip() for line in picture(run.trace).splitlines()]
    assert drawn[:3] == [
        "[0 1 2 … 996 997 998 999|",
        "[0 1 2 …|",
        "        [996 997|",
    ]


def test_a_simulator_without_a_trace_cannot_be_drawn() -> None:
    with pytest.raises(ValueError, match="keeps no trace"):
        picture(Simulator(seed=1, trace=False))
