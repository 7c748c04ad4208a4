"""Chapter 15: its files, its checks, and its cells in a browser. tests/interop has the rest."""

import asyncio
import importlib
import json
import os
import re
import runpy
import sqlite3
import subprocess
import sys
from contextlib import closing, suppress
from functools import partial
from itertools import batched, pairwise

import pytest

import minikafka as mk
from minikafka.lab import check, search
from minikafka.lab.course.helpers.billing import run_service as run
from minikafka.lab.course.notebook_copies import copy_chapters
from minikafka.simulator.programs.process import closing_programs
from tests.lab.course.exercises.chapter_15 import NOTEBOOKS, SCRIPT, SERVICE, definitions

pytestmark = pytest.mark.slow

INSERT = "INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO NOTHING"
UPDATE = "UPDATE total SET cents = cents + ?"


@pytest.fixture
def copied(tmp_path, monkeypatch):
    """The folder that `minikafka lab` gives to a reader."""
    for name in "JUPYTER_DATA_DIR", "JUPYTER_CONFIG_DIR":
        monkeypatch.setenv(name, str(tmp_path / name))
    copy_chapters(tmp_path / "course")
    return tmp_path / "course/order_service"


def run_pytest(folder, *arguments, seeds):
    command = [sys.executable, "-m", "pytest", "-q", "--show-capture=no", *arguments]
    environment = os.environ | {"SEEDS": str(seeds)}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


def test_the_file_has_the_code_of_the_chapter():
    ours, chapters = definitions(SERVICE), definitions(SCRIPT)
    assert ours.keys() - chapters.keys() == {"TABLE", "main"}
    assert all(ours[name] == chapters[name] for name in ours.keys() & chapters.keys())
    assert "minikafka" not in SERVICE.read_text(encoding="utf-8")


@pytest.mark.release
def test_a_readers_changes_to_the_service_stay_until_a_reset(copied):
    (copied / SERVICE.name).write_text("mine")
    assert copy_chapters(copied.parent) == []
    assert (copied / SERVICE.name).read_text() == "mine"
    (message,) = copy_chapters(copied.parent, reset=True)
    assert (copied / SERVICE.name).read_bytes() == SERVICE.read_bytes()
    assert (copied / "order_service-mine.py").read_text() == "mine" and "-mine.py" in message


@pytest.mark.release
@pytest.mark.search("seeds", [range(8)], weight=3)
def test_a_long_search_finds_no_harm_in_the_copied_story(copied, seeds, monkeypatch):
    monkeypatch.syspath_prepend(copied)
    shop = importlib.import_module("test_order_service").shop
    for batch in batched(seeds, 4, strict=False):
        found = search(shop, seeds=batch, workers=1)
        assert not found, found


@pytest.mark.release
@pytest.mark.parametrize(
    ("right", "wrong", "verdict"),
    [
        (" ON CONFLICT (id) DO NOTHING", "", "AssertionError: At "),
        ("consumer.seek(partition, record.offset)", "pass", "'ann-1' and 2 other items were never"),
        (
            "await dead_letter(record, error, producer)",
            "pass",
            "oops' and 2 other items were never",
        ),
        ('send_and_wait("receipts"', 'send("receipts"', "was dropped. Check that it flushes"),
    ],
)
def test_the_copied_test_fails_for_a_broken_service(copied, right, wrong, verdict):
    file = copied / SERVICE.name
    file.write_text(file.read_text("utf-8").replace(right, wrong), "utf-8")
    done = run_pytest(copied, "-x", seeds=10)
    assert "1 failed" in done.stdout and verdict in done.stdout, done.stdout


def test_a_value_is_an_order_or_a_dead_letter():
    world = {"json": json}
    exec(definitions(SERVICE)["parse"], world)
    euros = {"id": "a", "price": {"cents": 3, "currency": "EUR"}}
    for order in euros, {"id": "a", "cents": 3, "note": "an added field"}:
        assert world["parse"](json.dumps(order).encode()) == ("a", 3)
    orders = [{"id": "a", "cents": cents} for cents in ("3", 3.5, -3, 2**64, None, True)]
    orders += [{"id": "\ud800", "cents": 3}, {"id": 1, "cents": 3}, {"id": "", "cents": 3}, [], 3]
    orders += [{"id": "a", "cents": 3, "price": {"cents": 3, "currency": "KRW"}}]
    for value in None, b"", b"\xff", b"[" * 200_000, *(json.dumps(it).encode() for it in orders):
        with pytest.raises((ValueError, RecursionError)):
            world["parse"](value)


@pytest.fixture
def sim():
    sim = mk.Simulator(15)
    sim.broker(offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1)
    sim.admin().create_topics([*map(mk.NewTopic, ("orders", "receipts", "dead-letters"))])
    return sim


def billed(sim):
    """Runs the service, and returns the ids of its bills."""
    service = runpy.run_path(str(SERVICE))
    with closing(sqlite3.connect(":memory:")) as db, closing_programs():
        db.execute(service["TABLE"])
        sim.process(mk.asyncio_program(partial(service["serve"], service["handle"], db)), "billing")
        sim.run(10_000)
        return [name for (name,) in db.execute("SELECT id FROM bills")]


HUGE = b"." * 1_048_480


@pytest.mark.parametrize("parts", [{"value": HUGE}, {"key": HUGE}, {"headers": [("h", HUGE)]}])
def test_the_largest_bad_record_does_not_block_its_partition(sim, parts):
    till = sim.producer()
    till.send("orders", **{"value": b"{", **parts}).result()
    till.send("orders", b'{"id": "next", "cents": 3}').result()
    assert billed(sim) == ["next"]


def test_an_order_from_an_aborted_transaction_is_not_billed(sim):
    till = sim.producer(transactional_id="till")
    till.init_transactions()
    for name, end in ("aborted", till.abort_transaction), ("paid", till.commit_transaction):
        till.begin_transaction()
        till.send("orders", json.dumps({"id": name, "cents": 3}).encode()).result()
        end()
    assert billed(sim) == ["paid"]


WITHOUT_SIGNAL_HANDLERS = """
import asyncio, signal
import order_service

async def serve(handle, db, servers, stop):
    signal.raise_signal(signal.SIGINT)
    await stop.wait()

order_service.serve, asyncio.SelectorEventLoop.add_signal_handler = serve, None
asyncio.run(order_service.main("", ":memory:"))
"""


def test_ctrl_c_stops_the_service_on_a_loop_like_that_of_windows(copied):
    subprocess.run([sys.executable, "-c", WITHOUT_SIGNAL_HANDLERS], cwd=copied, check=True)


def two_transactions(db, name, cents):
    with db:
        is_new = db.execute(INSERT, (name, cents)).rowcount
    with db:
        db.execute(UPDATE, (cents * is_new,))


def no_commit(db, name, cents):
    db.execute(UPDATE, (cents * db.execute(INSERT, (name, cents)).rowcount,))


def hides_errors(db, name, cents):
    with suppress(Exception):
        sums_again(db, name, cents)


def sums_again(db, name, cents):
    with db:
        db.execute(INSERT, (name, cents))
        db.execute("UPDATE total SET cents = (SELECT sum(cents) FROM bills)")


async def one_by_one(records, producer):
    for record in records:
        await producer.send_and_wait("receipts", record.value)


async def ignores_errors(records, producer):
    with suppress(Exception):
        await gathers(records, producer)


async def gathers(records, producer):
    await asyncio.gather(*[await producer.send("receipts", each.value) for each in records])


async def checks_the_last(records, producer):
    await [await producer.send("receipts", each.value) for each in records][-1]


async def backwards(records, producer):
    await gathers(records[::-1], producer)


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(
    ("exercise", "answer", "words"),
    [
        ("15.1", two_transactions, "Are both writes in one transaction?"),
        ("15.1", no_commit, "Is each row committed?"),
        ("15.1", lambda db, *_: db.execute("nonsense"), "raised OperationalError"),
        ("15.1", hides_errors, "Does `add` raise the error?"),
        ("15.1", sums_again, "accepted"),
        ("15.2", one_by_one, "before you wait for the first result?"),
        ("15.2", ignores_errors, "4 records are lost"),
        ("15.2", checks_the_last, "4 records are lost"),
        ("15.2", backwards, "in the same order"),
        ("15.2", print, "pass the `async def` function"),
        ("15.2", gathers, "accepted"),
    ],
)
def test_an_answer(exercise, answer, words):
    verdict = check(exercise, answer)
    assert words in " ".join(repr(verdict).split())
    assert verdict.is_accepted == (words == "accepted")


WITHOUT_AIOKAFKA = """
import json, sys
import IPython.display
from kernel.cells import Kernel
from kernel.standins import _Finder

sys.meta_path.insert(0, _Finder({}, print))
messages = []
kernel = Kernel(lambda text: messages.append(json.loads(text)))
for code in json.load(sys.stdin):
    kernel.receive(json.dumps({"code": code}))
print(json.dumps([each["result"]["status"] for each in messages if "result" in each]))
"""


def test_the_sites_kernel_skips_what_needs_a_client_library():
    notebook = json.loads((NOTEBOOKS / f"{SCRIPT.stem}.ipynb").read_text(encoding="utf-8"))
    cells = ["".join(it["source"]) for it in notebook["cells"] if it["cell_type"] == "code"]
    command, tools = [sys.executable, "-c", WITHOUT_AIOKAFKA], NOTEBOOKS.parent / "tools"
    done = subprocess.run(
        command, input=json.dumps(cells), cwd=tools, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    for code, status in zip(cells, json.loads(done.stdout), strict=True):
        needs = ("from aiokafka", "run(", '"15.2"')
        is_skipped = any(text in code for text in needs)
        assert status == ("skipped" if is_skipped else "ok"), code


def test_the_picture_of_a_kill_shows_the_bills_and_commits_of_its_run():
    from aiokafka import AIOKafkaConsumer

    done = []

    async def service(db, servers):
        group = {"group_id": "g", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
        async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **group) as consumer:
            async for record in consumer:
                name = json.loads(record.value)["id"] if record.key else "bad record"
                if record.key:
                    with db:
                        db.execute(INSERT, (name, 1))
                    done.append(("billed", name))
                await consumer.commit()
                done.append(("committed", name))

    report = run(service, poison=True)
    assert [(step.kind, step.order) for step in report.steps] == done and len(done) == 42
    with pytest.raises(ValueError, match="was not killed"):
        report.around_kill()
    killed = run(service, ["4 s: kill program billing", "5 s: repair program billing"])
    steps = killed.around_kill()
    assert [step.kind for step in steps.steps].index("killed") == 3
    assert all(f">{step.order or 'killed'}<" in steps._repr_svg_() for step in steps.steps)


@pytest.mark.parametrize(
    ("sql", "commits", "troubles"),
    [
        (INSERT, False, dict.fromkeys(["ann-1", "bob-1", "cho-1"], "no bill")),
        ("INSERT OR REPLACE INTO bills VALUES (?, ?)", True, {}),
    ],
)
def test_the_picture_has_only_the_bills_that_stay_in_the_table(sql, commits, troubles):
    from aiokafka import AIOKafkaConsumer

    async def service(db, servers):
        group = {"group_id": "g", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
        async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **group) as consumer:
            async for record in consumer:
                if record.key:
                    db.execute(sql, (json.loads(record.value)["id"], 1))
                if commits:
                    db.commit()
                await consumer.commit()

    acts = ["3.5 s: kill program billing at step 2", "5 s: restart program billing"]
    report = run(service, acts, poison=True)
    assert {it.name: it.trouble for it in report.orders if it.trouble} == troubles
    assert sum(len(it.bills) for it in report.orders) == report.bill_count == 20 - len(troubles)
    assert [it.note for it in report.orders if it.name in ("{oops", "null")] == ["passed over"] * 2


async def sends_again(db, servers, topic="orders"):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

    group = {"group_id": "g", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    consumer = AIOKafkaConsumer("orders", topic, bootstrap_servers=servers, **group)
    async with consumer, AIOKafkaProducer(bootstrap_servers=servers) as producer:
        async for record in consumer:
            try:
                with db:
                    db.execute(INSERT, (json.loads(record.value)["id"], 1))
            except sqlite3.OperationalError:
                await producer.send_and_wait(topic, record.value, record.key)
            await consumer.commit({TopicPartition(record.topic, 0): record.offset + 1})


@pytest.mark.release
@pytest.mark.parametrize("topic", ["orders", "dead-letters"])
def test_a_commit_is_named_after_its_record_although_the_service_sends_orders_again(topic):
    steps = run(partial(sends_again, topic=topic), outage=True).steps
    pairs = [(bill, commit) for bill, commit in pairwise(steps) if bill.kind == "billed"]
    assert len(pairs) == 20
    assert all((commit.kind, commit.order) == ("committed", bill.order) for bill, commit in pairs)


def test_close_faults_each_keep_their_label():
    cut = ["2 s: cut the link between broker-1 and broker-2", "2.1 s: repair broker-1"]
    pause = ["2.2 s: pause program billing", "2.3 s: resume program billing"]
    kill = ["2.4 s: kill program billing", "3 s: restart program billing"]
    report = run(sends_again, cut + pause + kill)
    drawn = re.findall(r">(link cut: broker 1 and broker 2|paused|killed)<", report._repr_svg_())
    assert len(drawn) == len(set(drawn)) == 3
    assert report.warning == ""


@pytest.mark.parametrize(
    "act",
    [
        "900 s: kill program billing",
        "900 s: pause broker-1",
        "2 s: pause program biling",
        "2 s: kill program billing at step 9000",
        "2 s: kill broker-9",
    ],
)
def test_the_report_names_an_act_that_did_not_happen(act):
    report = run(sends_again, [act])
    assert repr(report).endswith(f'without "{act}".')
    assert ">The run ended at " in report._repr_svg_()
    with pytest.raises(ValueError, match="The run ended at"):
        report.around_kill()
