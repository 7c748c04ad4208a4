"""The six tasks of the workshop, in which one program grows from a `send` to safe settings.

Each check gets the participant's simulator after their program has run, reads what has happened to
the orders, and draws that run. A task starts from a run that goes wrong, so that is drawn too.

A task that prints `billed` passes `(sim, billed)`, because the simulator knows what `poll` has
returned, but not what the program has kept. Task 4 adds `members`, because a consumer that is
missing from that list, or is left from an earlier attempt, leaves no trace in the run.

A slide has room for two lines of a verdict.
"""

from __future__ import annotations

import re
import reprlib
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Any

from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.lab.course.exercises.rule_check import draw, seconds
from minikafka.lab.course.exercises.verdict import Judge, Verdict, verdict_of
from minikafka.lab.course.helpers.mistakes import ONE_ORDER
from minikafka.node import MS
from minikafka.rules.batching import partition_of_key
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.viz.kit.run import counted

Row = dict[str, Any]

FAILOVER_MS = 15_000
"""By then, the controller has chosen a new leader, if there is one to choose."""
LAG_MS = 30_000
"""A leader waits at least this long (`replica.lag.time.max.ms`) before it drops a follower."""
CUT_MS = 50_000
"""By then, the leader has dropped its followers, but the producer has not given up."""


POLL_AS_GIVEN = "Poll for 10_000 ms, and keep the two settings in `reading`."
POLL_IN_A_LOOP = "Loop over each `poll`, and append each record's `value` inside that loop."
POLL_ONCE = "Poll only in the given line, because the next poll skips those orders."


def _send(sim: Simulator) -> str:
    orders = _orders(sim)
    if waiting := [order for order in orders if order["offset"] is None]:
        assert waiting[0]["acknowledged_ms"] is None, (
            f"{_name(waiting[0])} has left the producer, but is not in the log yet. "
            "With `acks=0`, `flush` waits for no answer, so remove that setting."
        )
        raise AssertionError(
            f"{_name(waiting[0])} has not reached the log. `send` only puts an order into the "
            "producer's buffer, and `flush` waits until the broker has answered."
        )
    # A second order in `send` becomes the key.
    is_joined = any(it["key"] or re.search(rb"[,\s]", it["value"]) for it in orders)
    hint = f" {ONE_ORDER}" if is_joined and len(orders) < 4 else ""
    assert len(orders) == 4, (
        f"The topic `orders` has {counted(len(orders), 'order')}. The goal is 4.{hint}"
    )
    return f"The log has {len(orders)} orders, and each has its own offset."


def _read(sim: Simulator) -> str:
    assert not sim.reads() or any(read["group"] == "billing" for read in sim.reads()), (
        "The consumer is not in the group `billing`. Keep `group_id` as it was."
    )
    orders = _orders(sim)
    read = len(orders) - len(_unread(sim))
    hint = "" if read else f" {POLL_AS_GIVEN}"
    assert read >= len(orders), f"Billing has read {read} of {len(orders)} orders.{hint}"
    return f"Billing has read {counted(read, 'order')}, and `billed` has each of them once."


def _key(sim: Simulator) -> str:
    orders = _orders(sim)
    assert len(orders) >= 3, "Send all three orders. Is the line with `send` inside the loop?"
    sent = [order["value"] for order in orders]
    assert {*sent} >= {b"tea", b"cake", b"cancel"}, (
        "Send the three given orders, with `order` as the second argument."
    )
    keyless = {order["record"]: order["value"] for order in orders if order["key"] is None}
    got = [keyless.get(read["record"]) for read in sim.reads()]
    assert [value for value in got if value in (b"tea", b"cancel")] != [b"cancel", b"tea"], (
        "“cancel” came before “tea”."
    )
    assert b"cancel" not in keyless.values(), (
        "Ann's cancellation has no key. Pass `key=` to `send`."
    )
    for order in orders:
        assert order["key"] is not None, (
            f"{_name(order)} has no key, so the producer may choose any partition. "
            "Without keys, it uses one partition for a while, and then changes."
        )
        assert order["key"] != order["value"], (
            f"The key of {_name(order)} is the order itself. Use the customer."
        )
    keys = {order["key"] for order in orders}
    assert len(keys) > 1, (
        "All orders have the same key. Use the variable `customer`, without quotes."
    )
    assert len({order["key"] for order in orders if order["value"] in (b"tea", b"cancel")}) <= 1, (
        "Two of the records are Ann's, so they need the same key."
    )
    assert len({(order["key"], order["partition"]) for order in orders}) <= len(keys), (
        "One key is in two partitions, because `partition=` overrules the key."
    )
    topics = {it.what["topic"]: it.what["partitions"] for it in _events(sim, "topic_created")}
    assert all(it["partition"] == partition_of_key(it["key"], topics["orders"]) for it in orders), (
        "`partition=` overrules the key. Remove it, so that the key decides."
    )
    assert [value for value in sent if value in (b"tea", b"cancel")] != [b"cancel", b"tea"], (
        "The shop has sent “cancel” before “tea”. Keep the sequence of `orders`."
    )
    read = len({read["record"] for read in sim.reads()})
    assert read >= len(orders), f"Billing has read {read} of {len(orders)} orders. {POLL_AS_GIVEN}"
    return "Each customer's orders are in one partition, so they keep their sequence."


def _require_members(sim: Simulator, members: object) -> None:
    """`members` must have this run's consumers, and no others."""
    hosts: Mapping[str, object] = sim._clients._consumers
    given = members if isinstance(members, list | tuple) else []
    listed: list[object] = [each.host for each in given if isinstance(each, Consumer)]
    assert all(host in hosts.values() for host in listed), (
        "`members` has a consumer from an earlier attempt. Create each member in this cell."
    )
    has_read = {read["consumer"] for read in sim.reads()}
    for name, host in hosts.items():
        assert host in listed or name in has_read, f"{name} never polls. Add it to `members`."


def _group(sim: Simulator, listed: object = None) -> str:
    if listed is not None and len({read["consumer"] for read in sim.reads()}) < 2:
        _require_members(sim, listed)
    reads = [read for read in sim.reads() if read["group"] == "billing"]
    members = sorted({read["consumer"] for read in reads})
    others = [read["consumer"] for read in sim.reads() if read["group"] != "billing"]
    assert len(members) >= 2 or not others, (
        f"{others[0]} is not in the group `billing`, so it shares no work with it."
    )
    assert len({order["partition"] for order in _orders(sim)}) > 1, (
        "All orders are in one partition. Keep the keys, and keep `partitions=2`."
    )
    if unread := _unread(sim):
        assert not len(members) == len(_events(sim, "member_joined")) == 1, (
            f"{_name(unread[0])} waits. The goal is two members that both poll."
        )
        raise AssertionError(
            f"Nobody in the group has read {_name(unread[0])}. "
            "Each member needs `**reading`, must subscribe, and must be in the list that polls."
        )
    assert len(members) >= 2 or len(_events(sim, "member_joined")) <= 1, (
        f"Only {members[0]} has read orders. "
        "Let the members poll in turns, and keep `partitions=2`."
    )
    assert len(members) >= 2, (
        f"{members[0]} does all the work. The goal is two members that both poll."
    )
    assert len(_events(sim, "member_joined")) >= 2, (
        "A consumer that calls `assign` is no member. Both must call `subscribe`."
    )
    assert len(reads) <= len(_orders(sim)), (
        "An order was read twice. Create both members before the first poll."
    )
    return f"{' and '.join(members)} have shared the work, and read each order once."


def _kill(sim: Simulator) -> str:
    death = _death_of_leader(sim)
    assert death is not None, "The leader of the orders' partition has not been killed."
    later = [order for order in _orders(sim) if order["sent_ms"] >= death.time / MS]
    assert later, "No order was sent after the leader's death. Kill it between the orders."
    _require_no_harm(sim, death)
    successor = _leaders(sim)[-1]
    assert successor.node != death.node, (
        "The same broker leads again. The goal is that another one takes over."
    )
    if later[0]["sent_ms"] >= successor.time / MS:
        return "Another broker has taken over, and billing got every order."
    waited = seconds(later[0]["latency_ms"] * MS)
    return f"{_name(later[0])} waited {waited} for a new leader. Billing got every order."


def _safe(sim: Simulator) -> str:
    death = _death_of_leader(sim)
    cuts = _events(sim, "cut")
    unchanged = (
        "Change only the settings. The leader must be alone for 50 s, get an order, and die."
    )
    assert death is not None and cuts and round((death.time - cuts[0].time) / MS, -3) == CUT_MS, (
        unchanged
    )
    since_ms, until_ms = cuts[0].time / MS, death.time / MS
    at_risk = [order for order in _orders(sim) if since_ms <= (order["left_ms"] or 0) < until_ms]
    assert at_risk, unchanged
    _require_no_harm(sim, death)
    for order in at_risk:
        assert (order["acknowledged_ms"] or until_ms) >= until_ms, (
            f"For a while, only the leader had the acknowledged {_name(order)}."
        )
    isrs = [it.what["isr"] for it in _events(sim, "isr_changed") if it.time < death.time]
    assert any(len(isr) <= 1 for isr in isrs), (
        "The leader never dropped its followers. Change only the two settings."
    )
    return "Billing got every order. The leader acknowledged nothing while it was alone."


def _require_bill(sim: Simulator, billed: Any, advice: str) -> None:
    """`billed` must agree with the orders, which have all been read."""
    assert isinstance(billed, list | tuple | set), (
        "`billed` is not a list any more. Add each value with `billed.append(…)`."
    )
    orders = _orders(sim)
    wanted = [order["value"] for order in orders]
    values = [item.encode() if isinstance(item, str) else item for item in billed]
    for item, value in zip(billed, values, strict=True):
        assert not isinstance(value, ConsumerRecord), (
            "`billed` has whole records. Add only each record's `value`."
        )
        assert not isinstance(value, list), (
            "`billed` has a list inside it. Add each record's `value` by itself."
        )
        assert value in wanted, (
            f"`billed` has {reprlib.repr(item)}, which is not an order. "
            "Append each record's `value`, unchanged."
        )
    assert values, f"`billed` is empty, but billing has read the orders. {advice}"
    for order in orders:
        times = values.count(order["value"])
        assert times, f"`billed` lacks {_name(order)}, but billing has read it. {advice}"
        assert times == 1, f"`billed` has {_name(order)} too often. Add each record's `value` once."
    in_logs = sorted(orders, key=lambda order: (order["partition"], order["offset"]))
    for first, second in () if isinstance(billed, set) else pairwise(in_logs):
        is_swapped = values.index(first["value"]) > values.index(second["value"])
        assert not is_swapped or first["partition"] != second["partition"], (
            f"`billed` has {_name(second)} before {_name(first)}. Keep the log's sequence."
        )


def _require_different(orders: list[Row]) -> None:
    """The records must be different orders."""
    words = [(order["value"] or b"").strip().lower() for order in orders]
    for order, word in zip(orders, words, strict=True):
        assert word, "A record has no value. Pass the order as the second argument of `send`."
        assert word not in (b"ann", b"kim"), (
            f"{_name(order)} is a customer. Keep the order as the second argument of `send`."
        )
        count = words.count(word)
        assert count == 1, f"The shop has sent {_name(order)} {count} times. Send each order once."


def _require_no_harm(sim: Simulator, death: Event) -> None:
    """Billing must have every order after the leader's death."""
    unread = _unread(sim)
    if not unread:
        return
    order = unread[-1]
    name = _name(order)
    first, *later = _leaders(sim)
    assert len(first.what["isr"]) > 1, (
        "The only copy was on the dead broker, so nobody can lead. Ask for more copies."
    )
    assert order["fate"] != "waiting" or not later, (
        f"The shop cannot write {name}, because too few copies are left."
    )
    is_stranded = not later and sim.now - death.time > FAILOVER_MS * MS
    if order["latency_ms"] is not None and (order["fate"] == "lost" or is_stranded):
        assert order["latency_ms"] >= LAG_MS, (
            f"The shop did not wait until a follower had {name}. Look at `acks`."
        )
        raise AssertionError(
            f"After {seconds(order['latency_ms'] * MS)}, the leader stopped waiting for its "
            f"followers, and acknowledged {name} alone. How many copies must be in sync?"
        )
    raise AssertionError(
        f"Billing has not read {name}. Call `bill(sim)` only once, 20 s after the kill."
    )


def _leaders(sim: Simulator) -> list[Event]:
    """Each new leader of a partition to which an order was sent."""
    used = {("orders", order["partition"]) for order in _orders(sim)}
    return [it for it in _events(sim, "leads") if (it.what["topic"], it.what["partition"]) in used]


def _death_of_leader(sim: Simulator) -> Event | None:
    """The first time that a broker was killed while it was the leader."""
    for death in _events(sim, "killed", "crashed"):
        earlier = [event.node for event in _leaders(sim) if event.time <= death.time]
        if earlier[-1:] == [death.node]:
            return death
    return None


def _events(sim: Simulator, *kinds: str) -> list[Event]:
    return [event for event in sim.trace or () if event.kind in kinds]


def _orders(sim: Simulator) -> list[Row]:
    return [record for record in sim.records() if record["topic"] == "orders"]


def _unread(sim: Simulator) -> list[Row]:
    read = {read["record"] for read in sim.reads() if read["group"] == "billing"}
    return [order for order in _orders(sim) if order["record"] not in read]


def _name(order: Row) -> str:
    return f"“{(order['value'] or b'').decode(errors='replace')}”"


def _check(judge: Judge, view: str, count: int, answer: Any, advice: str = "") -> Verdict:
    """Judge a task that has `count` orders. A task with `billed` has `advice` for a short bill."""
    match answer:
        case Simulator() as sim if not advice:
            billed = None
        case (Simulator() as sim, billed) if advice:
            pass
        case (Simulator() as sim, billed, members) if judge is _group:
            judge = partial(_group, listed=members)
        case _:
            wanted = "`(sim, billed)`" if advice else "the simulator, `sim`,"
            raise AssertionError(f"Pass {wanted} to the check.")
    for created in _events(sim, "topic_created"):
        topic = created.what["topic"]
        assert topic in ("orders", "__consumer_offsets"), (
            f"Your program uses the topic `{topic}`. Our topic is `orders`."
        )
    orders = _orders(sim)
    assert orders, "Nothing was sent to the topic `orders`."
    try:
        _require_different(orders)
        verdict = Verdict(True, judge(sim))
        if advice:
            _require_bill(sim, billed, advice)
        assert len(orders) >= count, (
            f"The shop has sent {len(orders)} of its {count} orders. Keep them all."
        )
    except AssertionError as failure:
        verdict = verdict_of(failure)
    return replace(verdict, draw=partial(draw, view, sim, "Your run"), shows_untouched=True)


exercise_send = partial(_check, _send, "Offsets", 4)
exercise_read = partial(_check, _read, "Offsets", 4, advice=POLL_IN_A_LOOP)
exercise_key = partial(_check, _key, "Offsets", 3, advice=POLL_ONCE)
exercise_group = partial(_check, _group, "Groups", 3, advice=POLL_ONCE)
exercise_kill = partial(_check, _kill, "Failover", 2, advice=POLL_ONCE)
exercise_safe = partial(_check, _safe, "Failover", 2, advice=POLL_ONCE)
