"""The checks of chapter 12 judge a program by what it loses or repeats when it is killed."""

from functools import partial

import pytest

import minikafka as mk
from minikafka.lab import check
from minikafka.lab.course.exercises.chapter_12 import ORDERS, Billing

GROUP = {"group_id": "any", "enable_auto_commit": False, "auto_offset_reset": "earliest"}


async def bill(app, steps, has_stable_id=True, **configs):
    """Runs the steps for each poll. All the timeouts have their defaults."""
    consumer = app.consumer(**GROUP | configs, isolation_level="read_committed")
    name = app.name if has_stable_id else str(app.random.random())
    producer = app.producer(transactional_id=name)
    await producer.init_transactions()
    consumer.subscribe("orders")
    while True:
        if records := await consumer.poll(2_000):
            producer.begin_transaction()
            for record in records:
                await producer.send("invoices", record.value)
            for step in steps.split():
                if step == "offsets":
                    member = consumer.group_metadata()
                    await producer.send_offsets_to_transaction(consumer.positions(), member)
                else:
                    await (producer.commit_transaction if step == "end" else consumer.commit)()


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"steps": "end commit"}, "restart, the orders [0, 1, 2, 3] were billed again"),
        ({"steps": "commit end"}, "restart, the orders [0, 1, 2, 3] were never billed"),
        ({"steps": "end"}, "were billed again"),
        ({"steps": "offsets end", "auto_offset_reset": "latest"}, "even without a kill"),
        ({"steps": "offsets"}, "raised ValueError: a transaction is open"),
        ({"steps": "offsets end", "max_poll_records": 3}, "each order was billed once"),
        ({"steps": "offsets end", "has_stable_id": False}, "each order was billed once"),
    ],
)
def test_a_billing_program(options, words):
    verdict = check("12.2", partial(bill, **options))
    assert words in verdict.why and verdict.is_accepted == words.endswith("once")


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "commits_first", "words"),
    [
        (lambda record: None, False, "the orders [0, 1, 2, 3] were charged again"),
        (lambda record: record.offset, True, "were never charged"),
        (lambda record: "one for all", False, "without a kill, the orders [1, 2, 3, 4] were never"),
        (lambda record: record.offset, False, "the shop has sent order 0 twice"),
        (lambda record: record.key, False, "each order was charged once"),
        (lambda record: record.value, False, "each order was charged once"),
    ],
)
def test_a_program_with_an_effect_outside_kafka(key, commits_first, words):
    async def collect(app, charge):
        consumer = app.consumer(**GROUP)
        consumer.subscribe("orders")
        while True:
            if records := await consumer.poll(2_000):
                if commits_first:
                    await consumer.commit()
                for record in records:
                    charge(record.value, key=key(record))
                await consumer.commit()

    verdict = check("12.3", collect)
    assert words in verdict.why and verdict.is_accepted == words.endswith("once")


@pytest.mark.slow
def test_the_last_stable_offset_must_not_pass_the_high_watermark():
    verdict = check("12.1", rule=lambda end, start, firsts: max(start, min(firsts)))
    assert not verdict.is_accepted and "One follower is cut off" in verdict.why


def test_an_answer_must_be_a_program():
    assert "`async def` function" in check("12.2", print).why


@pytest.mark.slow
def test_the_group_fences_a_paused_member_as_the_chapter_says():
    actions = []

    async def slow(app):
        consumer = app.consumer(**GROUP, session_timeout_ms=6_000)
        producer = app.producer(transactional_id=app.name)
        consumer.subscribe("orders")
        while True:
            if records := await consumer.poll(500):
                try:
                    async with producer.transaction(consumer):
                        for record in records:
                            await producer.send("invoices", record.value)
                        await app.sleep(1_000)
                except mk.TransactionError as error:
                    actions.append((app.name, error.action))

    billing = Billing()
    billing.shop.send("orders", ORDERS[0]).result()
    zombie = billing.sim.process(slow, "a")
    billing.sim.run(700)
    zombie.pause()
    billing.sim.process(slow, "b")
    billing.sim.run(10_000)
    zombie.resume()
    billing.sim.run(5_000)
    assert actions == [("a", "abort")] and billing.audit() == ORDERS[:1]
