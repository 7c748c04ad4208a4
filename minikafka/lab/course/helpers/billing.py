"""The story of chapter 15: a shop sends 20 orders, and the reader's service bills them.

    async def service(db, servers): ...           ordinary asyncio code
    search(shop, {"service": service})            invents faults
    run_service(service, poison=True)             plays one run, and draws what became of each order
    run_service(service, acts).around_kill()      draws the bills and commits around the kill

The database is SQLite, in memory. It is outside of the service's process, so it survives a kill.
What the service has not committed by then is rolled back.
"""

from __future__ import annotations

import json
import sqlite3
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.program import asyncio_program
from minikafka.lab.course.helpers.billing_kill_picture import Step, Steps
from minikafka.lab.course.helpers.billing_picture import Order, Trouble, picture_of
from minikafka.lab.experiments.findings.count_work import count_work
from minikafka.lab.experiments.search.search import Harm, Trial
from minikafka.node import MS
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.programs.supervisor import supervise
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.viz.kit.run import Run
from minikafka.viz.render.static import svg, themed, with_small_print
from minikafka.viz.views.overview.faults import faults_of

Service = Callable[[sqlite3.Connection, str], Awaitable[None]]

NAMES = [f"{name}-{number}" for number in range(1, 6) for name in ("ann", "bob", "cho", "dev")]
START_MS = 1_900
"""The service starts at a fixed time, so that an act meets the same order with every seed."""
POISON = {5: b"{oops", 9: None}
"""The values that follow these orders, counted from 0. They have no key."""
OUTAGE = {4: "ON", 14: "OFF"}
"""The database is read-only from the first of these orders to the second."""
SHORTER = {"billing killed": "killed", "billing failed": "crash", "billing paused": "paused"}
"""The picture is about the service, so its own faults need no name."""


@dataclass(frozen=True, slots=True)
class Report:
    """The result of `run_service`: what happened to the orders.

    `errors` lists the class name of each exception that crashed the service.
    """

    bill_count: int
    dead_letter_count: int
    errors: list[str]
    longest_wait_s: float
    harm: Harm | None = None
    steps: tuple[Step, ...] = ()
    orders: tuple[Order, ...] = ()
    troubles: tuple[Trouble, ...] = ()
    warning: str = ""

    def __repr__(self) -> str:
        crashes = f"{len(self.errors)} ({self.errors[0]})" if self.errors else "0"
        text = (
            f"Bills: {self.bill_count} of {len(NAMES)}. Dead letters: {self.dead_letter_count}. "
            f"Crashes: {crashes}. Longest wait for a bill: {self.longest_wait_s:.1f} s."
        )
        verdict = f"Harm: {self.harm.words}." if self.harm else "No harm."
        return f"{text}\n{verdict}\n{self.warning}".rstrip()

    def _repr_svg_(self) -> str | None:
        if not self.orders:
            return None
        title = f"{len(NAMES)} orders, {self.bill_count} bills"
        if all(order.bills for order in self.orders if order.name in NAMES):
            title += f". The longest wait for a bill was {self.longest_wait_s:.1f} s."
        picture = picture_of(repr(self), title, self.orders, self.troubles)
        if self.harm and not any(order.trouble for order in self.orders):  # no row shows it
            picture = with_small_print(picture, f"Harm: {self.harm.words}.")
        return themed(svg(with_small_print(picture, self.warning)))

    def around_kill(self) -> Steps:
        """Return a diagram of the three steps before the first kill and the three after it.

        Raises ValueError if the service was not killed.
        """
        kinds = [step.kind for step in self.steps]
        if "killed" not in kinds:
            advice = self.warning or 'Give `run` an act such as "3.5 s: kill program billing".'
            raise ValueError(f"the service was not killed in this run. {advice}")
        kill = kinds.index("killed")
        return Steps(self.steps[max(kill - 3, 0) : kill + 4])


def shop(
    sim: Simulator,
    service: Service,
    unique: bool = True,
    poison: bool = False,
    outage: bool = False,
    receipts: bool = False,
    new_schema: bool = False,
) -> Report:
    """Count the bills, and the receipts if they are wanted.

    With `unique`, the table refuses a second bill with the same id. With `new_schema`, the second
    half of the orders has `price` in place of `cents`.
    """
    sim.cluster(
        3, min_insync_replicas=2, offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0
    )
    topics = ["orders", "dead-letters", *["receipts"] * receipts]
    sim.admin().create_topics([NewTopic(name, 1, 3) for name in topics])
    sim.run(max(0, START_MS - sim.now / MS))
    till, sent_at = sim.producer(client_id="shop"), dict[str, int]()
    inserts: dict[int, Step] = {}  # by rowid, because a rollback leaves no row

    def note(rowid: int, name: str) -> None:
        inserts[rowid] = Step(sim.now, "billed", name)

    def billed() -> list[str]:
        return [name for (name,) in db.execute("SELECT id FROM bills ORDER BY rowid")]

    def roll_back() -> None:
        with suppress(sqlite3.ProgrammingError):  # the story has ended, and closed the database
            db.rollback()

    with closing(sqlite3.connect(":memory:")) as db:
        db.create_function("note", 2, note)
        db.execute(f"CREATE TABLE bills (id TEXT{' UNIQUE' * unique}, cents INTEGER)")
        action = "SELECT note(new.rowid, new.id)"
        db.execute(f"CREATE TRIGGER noted AFTER INSERT ON bills BEGIN {action}; END")
        process = sim.process(asyncio_program(partial(service, db)), "billing")
        process.on_exit(roll_back)
        sim._failures.is_judged = True  # the report lists the errors
        errors = supervise(sim, process)
        sim.run(1_000)
        for number, name in enumerate(NAMES):
            if outage and number in OUTAGE:
                db.execute(f"PRAGMA query_only = {OUTAGE[number]}")
            is_new = new_schema and number >= len(NAMES) // 2
            price = {"price": {"cents": 300, "currency": "EUR"}} if is_new else {"cents": 300}
            till.send("orders", json.dumps({"id": name, **price}).encode(), key=name[:3].encode())
            sent_at[name] = sim.now
            if poison and number in POISON:
                till.send("orders", POISON[number])
            sim.run(200)
        count_work(sim, NAMES, billed, key=lambda name: name[:3])
        if receipts:
            count_work(sim, [name.encode() for name in NAMES], "receipts", may_repeat=True)
        bills = [
            inserts[rowid] for (rowid,) in db.execute("SELECT rowid FROM bills ORDER BY rowid")
        ]
    wait = max((it.time - sent_at.get(it.order, it.time) for it in bills), default=0)
    (letters,) = sim.consumer().end_offsets([("dead-letters", 0)]).values()
    names = [type(each).__name__ for each in errors]
    steps = sorted(bills + _traced_steps(sim), key=lambda step: step.time)
    return Report(len(bills), letters, names, wait / 1e6, steps=tuple(steps))


def _traced_steps(sim: Simulator) -> list[Step]:
    """The commits and the kills. A commit is named after the last record that it covers."""
    if sim.trace is None:
        return []
    values = {(row["topic"], row["offset"]): row["value"] for row in sim.records()}
    steps = []
    for event in sim.trace.of("committed", "process_killed"):
        if event.kind == "process_killed":
            steps.append(Step(event.time, "killed"))
            continue
        last = event.what["topic"], event.what["offset"] - 1
        if last in values:
            steps.append(Step(event.time, "committed", _name_in(values[last])))
    return steps


def _name_in(value: bytes | None) -> str:
    return next((name for name in NAMES if name.encode() in (value or b"")), "bad record")


def _events(sim: Simulator, *kinds: str) -> list[Event]:
    return sim.trace.of(*kinds) if sim.trace else []


def _orders_of(sim: Simulator, steps: Iterable[Step], wants_receipts: bool) -> Iterator[Order]:
    """A row for each record of the shop. A bad record is named after its value."""
    sent = sim.records()
    stored = defaultdict(list)
    for row in sent:
        if row["copies"]:
            stored[row["topic"], row["value"] or b""].append(row["left_ms"] / 1e3)
    billed = [step for step in steps if step.kind == "billed"]
    sequence = [step.order for step in billed]
    commits = [it for it in _events(sim, "committed") if it.what["topic"] == "orders"]
    for row in sent:
        if row["producer"] != "shop":
            continue
        value = row["value"] or b""
        name = json.loads(value)["id"] if row["key"] else value.decode() or "null"
        bills = [step.time / 1e6 for step in billed if step.order == name]
        receipts = stored["receipts", name.encode()]
        letters = stored["dead-letters", value]
        passed = [it.time / 1e6 for it in commits if it.what["offset"] > (row["offset"] or 0)]
        if bills:
            until, note = max(bills), ""
        elif letters:
            until, note = max(letters), "dead letter"
        elif passed:
            until, note = passed[0], "passed over"
        else:
            until, note = None, ""
        trouble = _trouble_of(name, sequence, bool(letters), wants_receipts and not receipts)
        yield Order(name, row["sent_ms"] / 1e3, until, bills, receipts, note, trouble)


def _trouble_of(name: str, sequence: list[str], is_dead_letter: bool, lacks_receipt: bool) -> str:
    """What is wrong with an order, if anything is. `sequence` has the id of each bill."""
    count = sequence.count(name)
    if count == 0:
        if name not in NAMES:  # a bad record needs no bill
            return ""
        return "dead letter, no bill" if is_dead_letter else "no bill"
    if count > 1:
        return f"{count} bills"
    for earlier in sequence[: sequence.index(name)]:
        if earlier[:3] == name[:3] and earlier > name:  # a later order of the same customer
            return f"after {earlier}"
    return "no receipt" if lacks_receipt else ""


def _troubles_of(sim: Simulator, orders: Iterable[Order], outage: bool) -> Iterator[Trouble]:
    for since, _, words in faults_of(Run(sim)):
        yield Trouble(since / 1e6, since / 1e6, SHORTER.get(words, words))
    if outage:
        first, last = (it.sent for it in orders if it.name in [NAMES[each] for each in OUTAGE])
        yield Trouble(first, last, "the database is down")


def _warning_about(sim: Simulator, acts: Iterable[Act]) -> str:
    missed = ", ".join(f'"{act.spelled}"' for act in acts if _is_missed(sim, act))
    return f"The run ended at {sim.now / 1e6:.1f} s without {missed}." if missed else ""


def _is_missed(sim: Simulator, act: Act) -> bool:
    """An act can come after the end, name something that does not exist, or wait for a step."""
    time = act.at_ms * MS
    if act.program and act.program not in sim.processes:
        return True
    if act.program and act.what == "kill":
        return all(kill.time < time for kill in _events(sim, "process_killed"))
    nodes = {host.node_id for host in sim.cluster_hosts()}
    return time > sim.now or not nodes.issuperset(act.nodes)


@closing_programs()
def run_service(
    service: Service, acts: Iterable[str] = (), seed: int = 15, **settings: Any
) -> Report:
    """Send 20 orders to your billing service, and report what happened to each (chapter 15).

    - `service`: an async function, called as `service(db, servers)` with a SQLite connection and
      the bootstrap servers.
    - `acts`: timed faults to inject, such as `["4 s: kill program billing"]`.
    - `seed`: the simulator's seed.

    These keyword arguments make the task harder:

    - `poison=True` mixes in records that are not valid orders.
    - `outage=True` makes the database read-only for part of the run.
    - `receipts=True` also requires a receipt for each order, in the topic "receipts".
    - `new_schema=True` changes the format of the orders halfway through.
    - `unique=False` lets the database accept a second bill for the same order.
    """
    reports: list[Report] = []
    trial = Trial.of(lambda sim: reports.append(shop(sim, service, **settings)), None, None, seed)
    trial = replace(trial, acts=parse_acts(acts))
    sim, harm, error = trial.play()
    if error is not None:
        raise error
    orders = (*_orders_of(sim, reports[0].steps, settings.get("receipts", False)),)
    troubles = (*_troubles_of(sim, orders, settings.get("outage", False)),)
    warning = _warning_about(sim, trial.acts)
    return replace(reports[0], harm=harm, orders=orders, troubles=troubles, warning=warning)
