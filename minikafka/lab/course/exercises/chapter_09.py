"""Exercises for chapter 09: groups."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

from minikafka import viz
from minikafka.lab.course.exercises.rule_check import (
    TITLE,
    BrokenPromise,
    Replaced,
    RuleJudge,
    seconds,
)
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Run
from minikafka.viz.views.groups.costs import cost_of
from minikafka.viz.views.groups.scenario import (
    GROUP,
    HEARTBEAT_MS,
    WARM_UP_MS,
    GroupAct,
    GroupRun,
)

ORDERS = 10
CONFIGS = {"session_timeout_ms", "max_poll_interval_ms", "max_poll_records"}
MAX_UNREAD_S = 10


def _picture(sim: Simulator, title: str, until_ms: int | None = None) -> Callable[[], object]:
    """All six partitions would be crowded. The last one begins as B's."""
    title += ", in one of six partitions"
    return lambda: viz.Groups(sim, topic="orders", partition=5, until_ms=until_ms, title=title)


class _Crash(BaseException):
    """Aborts the learner's function. It is not an Exception, so `except Exception` ignores it."""


def exercise_2(handle: Callable[..., object]) -> str:
    """09.2: a crash skips no order, and repeats at most one."""
    for order in (6, 7):
        for is_billed in (False, True):
            sim = Simulator(seed=29)
            billed = _bill_with_crash(sim, handle, order, is_billed)
            draw = partial(viz.Offsets, sim, title="The orders, and your bills")
            crash = f"A crashed just {'after' if is_billed else 'before'} billing {order}"
            skipped = sorted(set(range(ORDERS)) - set(billed))
            assert not skipped, (
                f"{crash}, and nobody billed {skipped}. What was committed by then?",
                draw,
            )
            twice = sorted({each for each in billed if billed.count(each) > 1})
            assert len(billed) <= ORDERS + 1, (f"{crash}, and {twice} were billed twice.", draw)
    return "none of the four crashes skipped an order, and each repeated at most one."


def _bill_with_crash(
    sim: Simulator, handle: Callable[..., object], order: int, is_billed: bool
) -> list[int]:
    """The offsets that two members bill, one after the other. The first crashes at `order`."""
    sim.broker(offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0)
    shop = sim.producer()
    for number in range(ORDERS):
        shop.send("orders", b"no. %d" % number).result()
    billed: list[int] = []

    def bill(record: Any) -> None:
        billed.append(record.offset)
        shop.send("bills", record.value)

    def bill_or_crash(record: Any) -> None:
        if record.offset != order or is_billed:
            bill(record)
        if record.offset == order:
            raise _Crash

    configs: dict[str, Any]
    configs = {"enable_auto_commit": False, "auto_offset_reset": "earliest", "max_poll_records": 5}
    for name, function in ("A", bill_or_crash), ("B", bill):
        consumer = sim.consumer(client_id=name, group_id="billing", **configs)
        with suppress(_Crash), consumer:
            consumer.subscribe("orders")
            for _ in range(ORDERS):  # limited, because `handle` may seek back
                if records := consumer.poll(timeout_ms=500):
                    handle(consumer, records, function)
    return billed


def exercise_3(configs: Mapping[str, Any]) -> str:
    """09.3: process each poll's records within max.poll.interval.ms."""
    assert configs.keys() == CONFIGS, f"the configs are {', '.join(sorted(CONFIGS))}."
    assert int(configs["max_poll_interval_ms"]) <= 5_000, (
        "a program that hangs would keep its partitions for more than 5 seconds."
    )
    sim = GroupRun([(0, "slow", "B")], seconds=20, configs=configs).play("cooperative")
    assert sim.trace is not None
    if left := sim.trace.of("member_left"):
        until_ms = min(sim.now, left[0].time + 2_000 * MS) // MS
        raise AssertionError(
            "B has left the group, although its heartbeats were on time. "
            "How long does it take to process one poll's records?",
            _picture(sim, "What your configs did", until_ms),
        )
    return "B polls in time and stays in the group."


def exercise_4(acts: Sequence[GroupAct]) -> str:
    """09.4: two new members replace A and B, and partitions are unread only briefly."""
    run = GroupRun(acts, seconds=20)
    ended = {member for _, what, member in run.acts if what in ("kill", "leave")}
    old = sorted({"A", "B"} - ended)
    assert not old, f"the old version is still running on {' and '.join(old)}."
    sim = run.play("cooperative")
    draw = _picture(sim, "What your steps did")
    played = Run(sim, since_ms=WARM_UP_MS)
    unread_s = cost_of(played, GROUP).unread_s
    unread = f"partitions were unread for {unread_s} s, added together"
    holders = (each.last for each in played.account.groups.by_name[GROUP].owners.values())
    owners = {who if hold else "" for who, hold in holders}
    assert len(owners) >= 2 and not owners & {"", *ended}, (
        "at the end of the run, two new members have to share all partitions.",
        draw,
    )
    assert unread_s < MAX_UNREAD_S, (
        f"{unread}. What does the group wait for in the longest gap?",
        draw,
    )
    return f"A and B were replaced, and {unread}."


# --- the stories for the learner's rule (rule_check.py) ---


def _expel(rules: Replaced, acts: list[GroupAct], length_s: int, **configs: int) -> None:
    """Play the acts. Only a killed member may be expelled, when its session has timed out."""
    sim = GroupRun(acts, seconds=length_s, configs=configs, rules=rules).play("eager")
    trace = sim.trace
    assert trace is not None

    def harm(sentence: str) -> BrokenPromise:
        return BrokenPromise(sentence, _picture(sim, TITLE))

    killed = {member: at_ms for at_ms, what, member in acts if what == "kill"}
    session_ms = configs["session_timeout_ms"]
    for event in trace.of("member_left"):
        member, at_ms = event.what["member"][0], event.time // MS - WARM_UP_MS
        if at_ms < killed.get(member, inf):
            raise harm(f"{member} is alive and has done nothing wrong, but is expelled")
        silence_ms = at_ms - killed.pop(member)
        if silence_ms < session_ms - HEARTBEAT_MS:
            after = f"only {seconds(silence_ms * MS)} after it fell silent"
            raise harm(f"{member} is expelled {after}, when it might still have come back")
        if silence_ms > session_ms + HEARTBEAT_MS:
            unread = f"nobody has read its partitions for {seconds(silence_ms * MS)}"
            raise harm(f"{member} is expelled too late: {unread}")
    for member, at_ms in killed.items():
        unread = f"nobody has read its partitions for {length_s - at_ms // 1_000} s"
        raise harm(f"{member} is dead but still a member, and {unread}")


def _dies(rules: Replaced) -> None:
    """session.timeout.ms is 6,000. B is killed after one second."""
    _expel(rules, [(1_000, "kill", "B")], 9, session_timeout_ms=6_000)


def _longer_session(rules: Replaced) -> None:
    """session.timeout.ms is 10,000. B is killed after one second."""
    _expel(rules, [(1_000, "kill", "B")], 13, session_timeout_ms=10_000)


def _waits(rules: Replaced) -> None:
    """session.timeout.ms is 6,000. C joins, and the rebalance waits longer than that for B, which
    is busy. A and C send no heartbeats while they wait."""
    acts = [(0, "slow", "B"), (5_000, "join", "C")]
    limits = {"max_poll_interval_ms": 30_000, "max_poll_records": 10}
    _expel(rules, acts, 20, session_timeout_ms=6_000, **limits)


exercise_1 = RuleJudge(
    "expels_in_ms",
    (_dies, _longer_session, _waits),
    "The dead member was expelled in time, and the living ones stayed.",
)
