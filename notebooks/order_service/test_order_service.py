"""Tests order_service.py under faults, in minikafka's simulator. Run `pytest` in this folder.

It needs pytest, and minikafka with the `lab` extra. For your own service, change the topics, the
records, and what counts as done. `SEEDS=100 pytest` searches longer.
"""

import json
import os
import sqlite3
from contextlib import closing
from functools import partial

from order_service import TABLE, handle, serve

import minikafka as mk
from minikafka.lab import count_work, search, verify

NAMES = [f"{customer}-{number}" for number in range(4) for customer in ("ann", "bob", "cho")]
POISON = [b"{oops", b'{"id": "eve-0", "cents": "many"}', None]


def shop(sim, outage_ms=1_500, refuse_receipts=False):
    """Two instances bill orders of both schemas. Three records are bad, and the database fails."""
    sim.cluster(3, min_insync_replicas=2, offsets_topic_num_partitions=1)
    topics = "orders", "receipts", "dead-letters"
    admin = sim.admin()
    admin.create_topics([mk.NewTopic(name, 2, replication_factor=3) for name in topics])
    if refuse_receipts:
        admin.alter_configs({("topic", "receipts"): {"max.message.bytes": "1"}})
    with closing(sqlite3.connect(":memory:")) as db:  # it is outside of the killed processes
        db.execute(TABLE)
        for name in "billing-1", "billing-2":
            process = sim.process(mk.asyncio_program(partial(serve, handle, db)), name)
            process.on_exit(db.rollback)  # a kill ends an open transaction
        sim.run(7_000)  # the group forms

        sender = sim.producer()
        sim.call_later(1_000, lambda: db.execute("PRAGMA query_only = ON"))
        sim.call_later(1_000 + outage_ms, lambda: db.execute("PRAGMA query_only = OFF"))
        for number, name in enumerate(NAMES):
            price = {"price": {"cents": 300, "currency": "EUR"}} if number % 2 else {"cents": 300}
            sender.send("orders", json.dumps({"id": name, **price}).encode(), key=name[:3].encode())
            if number < len(POISON):
                sender.send("orders", POISON[number])
            sim.run(400)
        sim.run(outage_ms)
        if refuse_receipts:
            admin.alter_configs({("topic", "receipts"): {"max.message.bytes": None}})

        def bills():
            return [name for (name,) in db.execute("SELECT id FROM bills ORDER BY rowid")]

        count_work(sim, NAMES, bills, key=lambda name: name[:3])
        count_work(sim, [name.encode() for name in NAMES], "receipts", may_repeat=True)
        count_work(sim, [value or b"" for value in POISON], "dead-letters", may_repeat=True)


def test_no_fault_loses_repeats_or_reorders_a_bill():
    found = search(shop, seeds=int(os.environ.get("SEEDS", "4")), workers=1)
    assert not found, found


def test_an_instance_returns_after_the_group_has_expelled_it():
    verify(shop, acts=["10 s: pause billing-1", "30 s: repair billing-1"])


def test_an_order_is_not_committed_without_its_receipt():
    verify(shop, {"refuse_receipts": True})


def test_the_database_is_down_for_longer_than_the_poll_interval():
    verify(shop, {"outage_ms": 330_000})
