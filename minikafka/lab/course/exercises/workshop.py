"""The six tasks of the workshop, in which one program grows from a `send` to safe settings.

Each check gets the participant's simulator after their program has run, reads what has happened to
the orders, and draws that run. A task starts from a run that goes wrong, so that is drawn too.

A task that prints `billed` passes `(sim, billed)`, because the simulator knows what `poll` has
returned, but not what the program has kept.

A slide has room for two lines of a verdict.
"""

from __future__ import annotations

import reprlib
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Any

from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.lab.course.exercises.rule_check import draw, seconds
from minikafka.lab.course.exercises.verdict import Judge, Verdict, accepted, not_yet
from minikafka.node import MS
from minikafka.rules.batching import partition_of_key
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.viz.views.run import counted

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


def _send(sim: Simulator) -> Verdict:
    orders = _orders(sim)
    if waiting := [order for order in orders if order["offset"] is None]:
        if waiting[0]["acknowledged_ms"] is not None:
            return not_yet(
                f"{_name(waiting[0])} has left the producer, but is not in the log yet. "
                "With `acks=0`, `flush` waits for no answer, so remove that setting."
            )
        return not_yet(
            f"{_name(waiting[0])} has not reached the log. `send` only puts an order into the "
            "producer's buffer, and `flush` waits until the broker has answered."
        )
    if len(orders) != 4:
        return not_yet(f"The topic `orders` has {counted(len(orders), 'order')}. The goal is 4.")
    return accepted(f"The log has {len(orders)} orders, and each has its own offset.")


def _read(sim: Simulator) -> Verdict:
    if sim.reads() and all(read["group"] != "billing" for read in sim.reads()):
        return not_yet("The consumer is not in the group `billing`. Keep `group_id` as it was.")
    orders = _orders(sim)
    read = len(orders) - len(_unread(sim))
    if read < len(orders):
        hint = "" if read else f" {POLL_AS_GIVEN}"
        return not_yet(f"Billing has read {read} of {len(orders)} orders.{hint}")
    return accepted(
        f"Billing has read {counted(read, 'order')}, and `billed` has each of them once."
    )


def _key(sim: Simulator) -> Verdict:
    orders = _orders(sim)
    if len(orders) < 3:
        return not_yet("Send all three orders. Is the line with `send` inside the loop?")
    sent = [order["value"] for order in orders]
    if not {*sent} >= {b"tea", b"cake", b"cancel"}:
        return not_yet("Send the three given orders, with `order` as the second argument.")
    keyless = {order["record"]: order["value"] for order in orders if order["key"] is None}
    got = [keyless.get(read["record"]) for read in sim.reads()]
    if [value for value in got if value in (b"tea", b"cancel")] == [b"cancel", b"tea"]:
        return not_yet("“cancel” came before “tea”.")
    if b"cancel" in keyless.values():
        return not_yet("Ann's cancellation has no key. Pass `key=` to `send`.")
    for order in orders:
        if order["key"] is None:
            return not_yet(
                f"{_name(order)} has no key, so the producer may choose any partition. "
                "Without keys, it uses one partition for a while, and then changes."
            )
        if order["key"] == order["value"]:
            return not_yet(f"The key of {_name(order)} is the order itself. Use the customer.")
    keys = {order["key"] for order in orders}
    if len(keys) == 1:
        return not_yet("All orders have the same key. Use the variable `customer`, without quotes.")
    if len({order["key"] for order in orders if order["value"] in (b"tea", b"cancel")}) > 1:
        return not_yet("Two of the records are Ann's, so they need the same key.")
    if len({(order["key"], order["partition"]) for order in orders}) > len(keys):
        return not_yet("One key is in two partitions, because `partition=` overrules the key.")
    topics = {it.what["topic"]: it.what["partitions"] for it in _events(sim, "topic_created")}
    if any(it["partition"] != partition_of_key(it["key"], topics["orders"]) for it in orders):
        return not_yet("`partition=` overrules the key. Remove it, so that the key decides.")
    if [value for value in sent if value in (b"tea", b"cancel")] == [b"cancel", b"tea"]:
        return not_yet("The shop has sent “cancel” before “tea”. Keep the sequence of `orders`.")
    if (read := len({read["record"] for read in sim.reads()})) < len(orders):
        return not_yet(f"Billing has read {read} of {len(orders)} orders. {POLL_AS_GIVEN}")
    return accepted("Each customer's orders are in one partition, so they keep their sequence.")


def _group(sim: Simulator) -> Verdict:
    reads = [read for read in sim.reads() if read["group"] == "billing"]
    members = sorted({read["consumer"] for read in reads})
    others = [read["consumer"] for read in sim.reads() if read["group"] != "billing"]
    if len(members) < 2 and others:
        return not_yet(f"{others[0]} is not in the group `billing`, so it shares no work with it.")
    if len({order["partition"] for order in _orders(sim)}) == 1:
        return not_yet("All orders are in one partition. Keep the keys, and keep `partitions=2`.")
    if unread := _unread(sim):
        if len(members) == len(_events(sim, "member_joined")) == 1:
            return not_yet(f"{_name(unread[0])} waits. The goal is two members that both poll.")
        return not_yet(
            f"Nobody in the group has read {_name(unread[0])}. "
            "Each member needs `**reading`, must subscribe, and must be in the list that polls."
        )
    if len(members) < 2 and len(_events(sim, "member_joined")) > 1:
        return not_yet(
            f"Only {members[0]} has read orders. "
            "Let the members poll in turns, and keep `partitions=2`."
        )
    if len(members) < 2:
        return not_yet(f"{members[0]} does all the work. The goal is two members that both poll.")
    if len(_events(sim, "member_joined")) < 2:
        return not_yet("A consumer that calls `assign` is no member. Both must call `subscribe`.")
    if len(reads) > len(_orders(sim)):
        return not_yet("An order was read twice. Create both members before the first poll.")
    return accepted(f"{' and '.join(members)} have shared the work, and read each order once.")


def _kill(sim: Simulator) -> Verdict:
    death = _death_of_leader(sim)
    if death is None:
        return not_yet("The leader of the orders' partition has not been killed.")
    later = [order for order in _orders(sim) if order["sent_ms"] >= death.time / MS]
    if not later:
        return not_yet("No order was sent after the leader's death. Kill it between the orders.")
    if harm := _harm(sim, death):
        return not_yet(harm)
    successor = _leaders(sim)[-1]
    if successor.node == death.node:
        return not_yet("The same broker leads again. The goal is that another one takes over.")
    if later[0]["sent_ms"] >= successor.time / MS:
        return accepted("Another broker has taken over, and billing got every order.")
    waited = seconds(later[0]["latency_ms"] * MS)
    return accepted(f"{_name(later[0])} waited {waited} for a new leader. Billing got every order.")


def _safe(sim: Simulator) -> Verdict:
    death = _death_of_leader(sim)
    cuts = _events(sim, "cut")
    unchanged = (
        "Change only the settings. The leader must be alone for 50 s, get an order, and die."
    )
    if death is None or not cuts or round((death.time - cuts[0].time) / MS, -3) != CUT_MS:
        return not_yet(unchanged)
    since_ms, until_ms = cuts[0].time / MS, death.time / MS
    at_risk = [order for order in _orders(sim) if since_ms <= (order["left_ms"] or 0) < until_ms]
    if not at_risk:
        return not_yet(unchanged)
    if harm := _harm(sim, death):
        return not_yet(harm)
    for order in at_risk:
        if (order["acknowledged_ms"] or until_ms) < until_ms:
            return not_yet(f"For a while, only the leader had the acknowledged {_name(order)}.")
    isrs = [it.what["isr"] for it in _events(sim, "isr_changed") if it.time < death.time]
    if all(len(isr) > 1 for isr in isrs):
        return not_yet("The leader never dropped its followers. Change only the two settings.")
    return accepted("Billing got every order. The leader acknowledged nothing while it was alone.")


def _fault_in_bill(sim: Simulator, billed: Any, advice: str) -> str:
    """How `billed` differs from the orders, which have all been read. It is empty if they agree."""
    if not isinstance(billed, list | tuple | set):
        return "`billed` is not a list any more. Add each value with `billed.append(…)`."
    orders = _orders(sim)
    wanted = [order["value"] for order in orders]
    values = [item.encode() if isinstance(item, str) else item for item in billed]
    for item, value in zip(billed, values, strict=True):
        if isinstance(value, ConsumerRecord):
            return "`billed` has whole records. Add only each record's `value`."
        if isinstance(value, list):
            return "`billed` has a list inside it. Add each record's `value` by itself."
        if value not in wanted:
            return (
                f"`billed` has {reprlib.repr(item)}, which is not an order. "
                "Append each record's `value`, unchanged."
            )
    if not values:
        return f"`billed` is empty, but billing has read the orders. {advice}"
    for order in orders:
        if order["value"] not in values:
            return f"`billed` lacks {_name(order)}, but billing has read it. {advice}"
        if values.count(order["value"]) > 1:
            return f"`billed` has {_name(order)} too often. Add each record's `value` once."
    in_logs = sorted(orders, key=lambda order: (order["partition"], order["offset"]))
    for first, second in () if isinstance(billed, set) else pairwise(in_logs):
        is_swapped = values.index(first["value"]) > values.index(second["value"])
        if is_swapped and first["partition"] == second["partition"]:
            return f"`billed` has {_name(second)} before {_name(first)}. Keep the log's sequence."
    return ""


def _fault_in_orders(orders: list[Row]) -> str:
    """Why the records are not different orders. It is empty if they are."""
    words = [(order["value"] or b"").strip().lower() for order in orders]
    for order, word in zip(orders, words, strict=True):
        if not word:
            return "A record has no value. Pass the order as the second argument of `send`."
        if word in (b"ann", b"kim"):
            return f"{_name(order)} is a customer. Keep the order as the second argument of `send`."
        if (count := words.count(word)) > 1:
            return f"The shop has sent {_name(order)} {count} times. Send each order once."
    return ""


def _harm(sim: Simulator, death: Event) -> str:
    """Why billing lacks an order after the leader's death. It is empty if billing has them all."""
    unread = _unread(sim)
    if not unread:
        return ""
    order = unread[-1]
    name = _name(order)
    first, *later = _leaders(sim)
    if len(first.what["isr"]) == 1:
        return "The only copy was on the dead broker, so nobody can lead. Ask for more copies."
    if order["fate"] == "waiting" and later:
        return f"The shop cannot write {name}, because too few copies are left."
    is_stranded = not later and sim.now - death.time > FAILOVER_MS * MS
    if order["latency_ms"] is not None and (order["fate"] == "lost" or is_stranded):
        if order["latency_ms"] < LAG_MS:
            return f"The shop did not wait until a follower had {name}. Look at `acks`."
        return (
            f"After {seconds(order['latency_ms'] * MS)}, the leader stopped waiting for its "
            f"followers, and acknowledged {name} alone. How many copies must be in sync?"
        )
    return f"Billing has not read {name}. Call `bill(sim)` only once, 20 s after the kill."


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
        case _:
            wanted = "`(sim, billed)`" if advice else "the simulator, `sim`,"
            return not_yet(f"Pass {wanted} to the check.")
    for created in _events(sim, "topic_created"):
        if (topic := created.what["topic"]) not in ("orders", "__consumer_offsets"):
            return not_yet(f"Your program uses the topic `{topic}`. Our topic is `orders`.")
    if not (orders := _orders(sim)):
        return not_yet("Nothing was sent to the topic `orders`.")
    fault = _fault_in_orders(orders)
    verdict = not_yet(fault) if fault else judge(sim)
    if verdict and advice and (fault := _fault_in_bill(sim, billed, advice)):
        verdict = not_yet(fault)
    if verdict and len(orders) < count:
        verdict = not_yet(f"The shop has sent {len(orders)} of its {count} orders. Keep them all.")
    picture = partial(draw, view, sim, "Your run")
    return replace(verdict, draw=picture, shows_untouched=True)


EXERCISES: dict[str, Judge] = {
    "workshop.send": partial(_check, _send, "Offsets", 4),
    "workshop.read": partial(_check, _read, "Offsets", 4, advice=POLL_IN_A_LOOP),
    "workshop.key": partial(_check, _key, "Offsets", 3, advice=POLL_ONCE),
    "workshop.group": partial(_check, _group, "Groups", 3, advice=POLL_ONCE),
    "workshop.kill": partial(_check, _kill, "Failover", 2, advice=POLL_ONCE),
    "workshop.safe": partial(_check, _safe, "Failover", 2, advice=POLL_ONCE),
}
