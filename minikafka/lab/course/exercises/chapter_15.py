"""Exercises for chapter 15: a service that survives.

Both checks let a write fail, and then give the learner's code the same work again, as a restart
does. aiokafka is imported late, because it cannot load in a browser.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from contextlib import closing, redirect_stderr
from functools import partial
from inspect import iscoroutinefunction
from io import StringIO
from itertools import count
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.program import asyncio_program
from minikafka.simulator.hardware import Link
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.programs.supervisor import supervise
from minikafka.simulator.simulator import Simulator
from minikafka.support.extras import needs

ORDERS = [("ann-1", 300), ("ann-2", 300), ("ann-3", 50)]
TABLES = """
CREATE TABLE bills (id TEXT UNIQUE, cents INTEGER);
CREATE TABLE total (cents INTEGER);
INSERT INTO total VALUES (0);
CREATE TRIGGER billing BEFORE INSERT ON bills BEGIN SELECT write(); END;
CREATE TRIGGER adding BEFORE UPDATE ON total BEGIN SELECT write(); END;
"""
VALUES = [(b"order %d" % n).ljust(20_000 if n % 50 == 25 else 0) for n in range(200)]
"""Each large value fills a batch, so the broker can refuse it and accept its neighbours."""
LIMIT_MS = 2_000


def _books(add: Callable[..., object], failing_write: int) -> tuple[list[Any], int]:
    """The bills and the total after each order has come twice, or until it succeeded.

    Writes count from 1. With a failing one, an order only comes again if `add` has raised.
    """
    writes = count(1)
    with closing(sqlite3.connect(":memory:")) as db:
        # A division by zero makes the trigger, and so the write, fail.
        db.create_function("write", 0, lambda: 1 // (next(writes) != failing_write))
        db.executescript(TABLES)
        for order in ORDERS if failing_write else ORDERS * 2:
            try:
                add(db, *order)
            except sqlite3.OperationalError:
                db.rollback()
                add(db, *order)
            db.rollback()  # a restart forgets what is not committed
        (total,) = db.execute("SELECT cents FROM total").fetchone()
        return sorted(db.execute("SELECT * FROM bills")), total


def exercise_1(add: Callable[..., object]) -> str:
    """15.1: each order counts once in the total, whichever write of its first delivery fails."""
    wanted = sum(cents for _, cents in ORDERS)
    for failing_write in range(len(ORDERS) + 1):
        bills, total = _books(add, failing_write)
        when = "a write fails" if failing_write else "orders come twice"
        hint = "Does `add` raise the error?" if failing_write else "Is each row committed?"
        assert bills == ORDERS, f"when {when}, the bills are {bills}.\n{hint}"
        hint = "Are both writes in one transaction?" if failing_write else "Was the row new?"
        assert total == wanted, f"when {when}, the total is {total}, not {wanted}.\n{hint}"
    return "each order counts once, even if a write fails."


async def _forwarding(forward: Any, aiokafka: Any, servers: str) -> None:
    group = {"group_id": "copy", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    async with (
        aiokafka.AIOKafkaConsumer("orders", bootstrap_servers=servers, **group) as consumer,
        aiokafka.AIOKafkaProducer(bootstrap_servers=servers, acks="all") as producer,
    ):
        while True:
            for records in (await consumer.getmany(timeout_ms=500, max_records=50)).values():
                await forward(records, producer)
                await consumer.commit()


@closing_programs()
def _forwarded(program: Any, is_refused: bool) -> list[Any]:
    """What the receipts hold after `LIMIT_MS`, or some seconds after they have refused writes."""
    sim = Simulator(15, network=Link(latency_us=10_000))
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    admin, till = sim.admin(), sim.producer()
    configs = {"max.message.bytes": "10000"} if is_refused else {}
    admin.create_topics([NewTopic("orders"), NewTopic("receipts", configs=configs)])
    for value in VALUES:
        till.send("orders", value)
    till.flush()
    sim.expect(BaseException)
    errors = supervise(sim, sim.process(program, "copy"))
    sim.run(LIMIT_MS)
    if errors and not is_refused:
        raise errors[0]
    if is_refused:
        admin.alter_configs({("topic", "receipts"): {"max.message.bytes": None}})
        sim.run(5 * LIMIT_MS)
    reader = sim.consumer(auto_offset_reset="earliest", max_poll_records=10_000)
    reader.assign([("receipts", 0)])
    return [*dict.fromkeys(record.value for record in reader.poll(1_000))]


def exercise_2(forward: Any) -> str:
    """15.2: a batch is forwarded quickly and in order, and a refused record is not committed."""
    with needs("this exercise", "lab"):
        import aiokafka

    assert iscoroutinefunction(forward), f"pass the `async def` function itself, not {forward!r}."
    program = asyncio_program(partial(_forwarding, forward, aiokafka))
    values = _forwarded(program, is_refused=False)
    assert len(values) >= len(VALUES), (
        f"after {LIMIT_MS} ms, only {len(values)} of {len(VALUES)} records have arrived.\n"
        "Do you send all records before you wait for the first result?"
    )
    assert values == VALUES, "the receipts must have the values of the orders, in the same order."
    with redirect_stderr(StringIO()):  # asyncio logs each error that nobody has awaited
        lost = len({*VALUES} - {*_forwarded(program, is_refused=True)})
    assert not lost, (
        f"the broker refused some writes for a while, and {lost} records are lost.\n"
        "What does `await producer.send(…)` return? Does each refusal make your function raise?"
    )
    return "it sends whole batches, and no refused record is committed."
