"""A program that fails without any fault is a finding of a search, and leads a sweep."""

import asyncio
import linecache
from contextlib import suppress

import pytest

import minikafka as mk
from minikafka.lab import count_work, feed, search, sweep
from minikafka.lab.experiments.search.search import judge
from minikafka.lab.experiments.sweep.columns import RESTART_NOTE

ONCE = {"seeds": 1, "workers": 1}
GROUP = {"group_id": "billing", "auto_offset_reset": "earliest", "enable_auto_commit": False}
BROKER = {"group_initial_rebalance_delay_ms": 0, "offsets_topic_num_partitions": 1}
ORDERS = [b'{"id": "order-%d", "n": %d, "qty": 1}' % (number, number) for number in range(6)]


def shop(sim, mistake, copies=1):
    mistakes = [mistake]

    async def bill(app):
        orders = app.consumer(**GROUP, **{"fetch_min_byte": 1} if mistake == "config" else {})
        orders.subscribe("orders")
        while True:
            await orders.poll(100)
            match mistakes and sim.now > 1_000_000 and mistakes.pop():
                case "own":
                    raise KeyError("<b>")
                case "Kafka":
                    await app.admin().create_topics([mk.NewTopic("orders")])

    sim.broker(**BROKER)
    sim.admin().create_topics([mk.NewTopic("orders")])
    for _ in range(copies):
        mk.supervise(sim, sim.process(bill))
    till = sim.producer()
    sim.arrivals(0.005, lambda: till.send("orders", b"tea"))
    sim.run(6_000)


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 2])
def test_the_table_the_figure_and_the_rows_lead_with_a_failure(workers):
    good, bad = rows = sweep(shop, {"mistake": ["none", "own"]}, seeds=1, workers=workers)
    assert [*good] == [*bad] and next(iter(good.items())) == ("program_failure", "")
    assert "bill-1 fails with KeyError: '<b>'. It fails at line" in bad["program_failure"]
    alarm, cause, _, _, head, *_ = str(rows).splitlines()
    assert alarm.startswith("A program has failed in 1 of 2 runs")
    assert cause == f"  mistake=own, seed=0: {bad['program_failure']}"
    assert head.split()[:2] == ["mistake", "program_failure"]
    for against in "", "mistake", "sent":
        figure = rows.figure(against=against, title="Mine")
        title = figure.layout.title.text
        assert title.startswith("<b>A program has failed") and title.endswith("Mine")
        assert "KeyError: '&lt;b&gt;'" in title and figure.data[-1].y == (bad["p99_ms"],)


@pytest.mark.slow
def test_the_errors_that_follow_from_a_failure_name_it():
    def story(sim, mistake):
        shop(sim, mistake)
        return {"slowest": max([])}

    with pytest.raises(ValueError, match="ConfigError"):
        sweep(shop, {"mistake": ["config"]}, **ONCE).figure("poll_p99_ms")
    with pytest.raises(ValueError, match="ConfigError"):
        sweep(story, {"mistake": ["config"]}, **ONCE)
    with pytest.raises(ValueError, match="ConfigError"):
        search(story, {"mistake": "config"}, **ONCE)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mistake", "copies", "acts", "is_finding"),
    [
        ("Kafka", 1, [], True),
        ("Kafka", 1, ["5 s: pause broker-1"], True),
        ("Kafka", 1, ["0.8 s: pause broker-1", "0.9 s: resume broker-1"], False),
        ("Kafka", 2, [], True),
        ("own", 2, ["0.8 s: pause broker-1", "0.9 s: resume broker-1"], True),
        ("none", 1, ["1 s: kill bill-1"], False),
    ],
)
def test_a_search_and_a_sweep_have_one_rule(mistake, copies, acts, is_finding):
    found = judge(shop, {"mistake": mistake, "copies": copies}, acts=acts)
    rows = sweep(shop, {"mistake": [mistake], "copies": [copies]}, acts=acts, **ONCE)
    assert bool(found) == ("program_failure" in rows[0]) == is_finding
    assert (RESTART_NOTE in rows.notes) == (mistake == "Kafka" and not is_finding)


async def fail(_=None):
    raise KeyError("id")


@pytest.mark.parametrize("kind", ["child", "task", "job"])
@pytest.mark.parametrize("fate", ["checked", "kept", "dropped"])
def test_an_error_in_the_background_is_a_finding_unless_it_is_checked(kind, fate):
    async def parent(app):
        child = app.spawn(fail)
        await app.sleep(100)
        return fate == "checked" and child.error

    async def main(_):
        loop = asyncio.get_running_loop()
        future = (
            loop.create_task(fail())
            if kind == "task"
            else loop.run_in_executor(None, lambda: {}["id"])
        )
        if fate == "dropped":
            del future
        await asyncio.sleep(0.1)
        with suppress(KeyError):
            await (future if fate == "checked" else asyncio.sleep(99))

    def story(sim):
        sim.broker()
        sim.process(parent if kind == "child" else mk.asyncio_program(main), "shop")
        sim.run(1_000)

    found = judge(story)
    assert bool(found) == (fate != "checked")
    assert (
        not found or found.harm.words == f"a {kind} of the program shop fails with KeyError: 'id'"
    )


@pytest.mark.slow
def test_a_function_gets_three_partitions_too():
    def story(sim):
        async def bill(app):
            orders = app.consumer(**GROUP)
            orders.subscribe("orders")
            while True:
                for order in await orders.poll(5_000):
                    billed[order.partition].append(order.value)

        billed = {0: []}
        feed(sim, bill, "orders", ORDERS, billed[0], may_repeat=True)

    found = search(story, **ONCE)
    assert "KeyError" in found.harm.words and "3 partitions" in found.harm.details


@pytest.mark.slow
@pytest.mark.parametrize(
    ("habit", "words"),
    [
        ("none", "No harm found. Tried"),
        ("asserts", "At "),
        ("skips", repr(ORDERS[1])),
        ("copies the partition", "At "),
        ("joins", repr(ORDERS[1])),
    ],
)
def test_a_function_with_other_topics_gets_three_partitions(habit, words):
    async def bill(app):
        orders, bills = app.consumer(**GROUP), app.producer()
        orders.subscribe(["orders", "prices"] if habit == "joins" else "orders")
        while True:
            for order in await orders.poll(5_000):
                assert habit != "asserts" or order.partition == 0
                partition = order.partition if habit == "copies the partition" else None
                if habit not in ("skips", "joins") or order.partition == 0:
                    await bills.send("bills", order.value, partition=partition)

    def story(sim):
        sim.broker(**BROKER, log_flush_interval_messages=1)
        sim.admin().create_topics([mk.NewTopic("bills"), mk.NewTopic("prices")])
        feed(sim, bill, "orders", ORDERS, "bills", may_repeat=True)

    assert str(search(story, seeds=[1], workers=1)).startswith(words)


@pytest.mark.slow
@pytest.mark.parametrize("copies", [1, 2])
def test_a_second_member_excuses_an_error_of_a_rebalance(copies):
    async def bill(app):
        orders = app.consumer(**GROUP, max_poll_interval_ms=4_000)
        orders.subscribe("orders")
        while not await orders.poll(100) or any(errors):
            pass
        await app.sleep(5_000)
        await orders.commit()

    def story(sim):
        sim.broker(**BROKER)
        sim.producer().send("orders", b"tea").result()
        errors[:] = [mk.supervise(sim, sim.process(bill)) for _ in range(copies)]
        sim.run(15_000)

    errors = []
    assert bool(judge(story)) == (copies == 1) and any(errors)


@pytest.mark.slow
@pytest.mark.parametrize("is_setup", [True, False])
def test_a_topics_change_is_a_fault_only_after_a_program_has_started(is_setup):
    async def bill(app):
        await app.sleep(1_000)
        await app.admin().create_topics([mk.NewTopic("orders")])

    def story(sim):
        sim.cluster(brokers=3)
        admin = sim.admin()
        admin.create_topics([mk.NewTopic("orders"), mk.NewTopic("old")])
        if not is_setup:
            mk.supervise(sim, sim.process(bill))
        admin.delete_topics(["old"])
        admin.create_partitions({"orders": 2})
        mk.supervise(sim, sim.process(bill))
        sim.run(2_000)

    assert bool(judge(story)) == is_setup


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_fault_excuses_a_childs_error_only_if_it_kills_the_parent(is_killed):
    def story(sim):
        async def parent(app):
            await app.sleep(500)
            if broker.is_paused:
                app.spawn(fail)
            await app.sleep(9_000)

        broker = sim.broker()
        sim.process(parent, "shop")
        sim.run(1_000)

    acts = ["100 ms: pause broker-1", *["700 ms: kill program shop"] * is_killed]
    assert bool(judge(story, acts=acts)) != is_killed


def skipping(sim, items, skips=1):
    """The program commits four of six records, and then hangs."""

    async def bill(app):
        orders = app.consumer(**GROUP, max_poll_records=1)
        orders.assign([("orders", 0)])
        for number in range(4):
            await orders.poll(5_000)
            billed.extend([items[number]] * (number != skips))
            await orders.commit()
        await app.sleep(10**9)

    sim.broker(**BROKER)
    billed = []
    with sim.producer() as till:
        for order in ORDERS:
            till.send("orders", order)
    sim.process(bill)
    count_work(sim, items, billed)


@pytest.mark.slow
@pytest.mark.parametrize(
    "items", [ORDERS, [f"order-{it}" for it in range(6)], range(6), range(100, 106)]
)
@pytest.mark.parametrize("acts", [[], ["9 s: kill bill-1"]])
def test_an_item_is_lost_once_the_commit_has_passed_it(items, acts):
    harm = judge(skipping, {"items": items}, acts=acts).harm
    unread = f"{items[4]!r} and 1 other item were still not done"
    assert harm.kind == "lost work"
    assert harm.words.startswith(f"{items[1]!r} was never done; {unread}")
    harm = judge(skipping, {"items": items, "skips": None}, acts=acts).harm
    assert harm.kind == "unfinished work" and harm.words.startswith(unread)


@pytest.mark.slow
def test_a_sweep_leads_with_lost_work_unless_a_fault_came_before():
    (row,) = sweep(skipping, {"items": [range(6)]}, **ONCE)
    assert row["program_failure"].startswith("Without any fault, 1 was never done")
    (row,) = sweep(skipping, {"items": [range(6)]}, acts=["9 s: kill bill-1"], **ONCE)
    assert "program_failure" not in row and row["work_lost"] == 3


CELL = """
async def fail(app): 1 / 0
async def parent(app): app.spawn(fail); await app.sleep(9)
def story(sim, size): sim.broker(); sim.process(parent); sim.run(99)
"""


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("has_source", [True, False])
def test_workers_report_a_failure_in_a_cell_as_this_process_does(monkeypatch, has_source):
    cell = {"__name__": "__main__"}
    exec(compile(CELL, "<cell 7>", "exec"), cell)
    if has_source:
        monkeypatch.setitem(linecache.cache, "<cell 7>", (0, None, CELL.splitlines(), "<cell 7>"))
    here, there = (sweep(cell["story"], {"size": [1]}, seeds=2, workers=it) for it in (1, 2))
    assert here == there and ("1 / 0" in there[0]["program_failure"]) == has_source
