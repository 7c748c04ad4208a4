"""A verdict about a script names its cause or its gaps, and does not blame it for our limits."""

import gc
import logging
import sys
import weakref
from importlib import import_module
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

import minikafka as mk
from minikafka.lab import feed, search, sweep, verify
from minikafka.lab.experiments.search.search import judge

from .services import HEAD, ORDERS, SCRIPTS, written

pytestmark = pytest.mark.slow
RIGHT = HEAD + SCRIPTS["idempotent"]
WIDE = ["0 s: let feed create 3 partitions"]
RESTART = ["2 s: kill shop-1", "3 s: repair shop-1"]


def billing(sim, command, check=len, more=(), **options):
    billed = []
    ledger = SimpleNamespace(add_once=lambda it: it in billed or billed.append(it))
    ledger.add = billed.append
    modules = {"ledger": ledger} | {name: MagicMock() for name in more}
    feed(sim, mk.script(*command, modules=modules), "orders", ORDERS, billed, **options)
    check(billed)


@pytest.fixture
def shop(tmp_path):
    def settings(text, **others):
        (tmp_path / "shop.py").write_text(text)
        return {"command": [str(tmp_path / "shop.py")], **others}

    return settings


@pytest.fixture
def install(tmp_path, monkeypatch):
    folder = tmp_path / "site-packages"

    def write(name, text=""):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        monkeypatch.syspath_prepend(folder)

    yield write
    for name in [name for name in sys.modules if name.startswith("acme")]:
        del sys.modules[name]


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("stop_flag_auto", "send SIGTERM"),
        ("stop_exit_auto", "got SIGTERM at line 17: `ledger.add_once(record.value)` in stop_exit"),
        ("commit_each_partition", "let feed create 3 partitions"),
    ],
)
def test_the_default_test_finds_the_losses_of_production(tmp_path, name, words):
    settings = {"command": [written(tmp_path, name)]}
    found = search(billing, settings, seeds=20, workers=1)
    assert found and found.harm.kind == "lost work" and words in str(found) and not found.doubt, (
        found
    )
    assert judge(billing, settings, seed=found.seed, acts=found.acts).harm == found.harm
    assert found.theatre().acts == found.acts


def test_a_commit_after_sigterm_is_not_blamed_for_a_repeat(shop):
    handler = "import signal\nsignal.signal(15, lambda *_: ledger.add(b'0'))"
    acts = ["1.5 s: send SIGTERM to shop-1", "3 s: repair shop-1"]
    harm = judge(billing, shop(handler + RIGHT), acts=acts).harm
    assert harm.kind == "repeated work" and "got SIGTERM" in harm.details
    assert "sent a commit" not in harm.details


def test_a_program_whose_name_begins_with_feed_is_not_taken_for_it():
    async def feedback(app):
        await app.producer().send("stars", b"5")
        await app.sleep(5_000)

    def story(sim):
        sim.broker(log_flush_interval_messages=1)
        sim.process(feedback)
        sim.run(2_000)

    found = search(story, seeds=[2], workers=1)
    assert not found and "one partition" not in found.tried, found


def test_a_right_script_passes_and_the_verdict_lists_what_was_tried(shop):
    handler = "import signal, kafka.errors\ndef end(*_): raise kafka.errors.KafkaError\n"
    handler += "signal.signal(signal.SIGTERM, end)"
    settings = shop(handler + RIGHT, key=lambda _: "one order")
    found = search(billing, settings, seeds=[4, 7], workers=1)
    assert not found, found
    assert "1 SIGTERM at a step" in found.tried and "2 kill with three partitions" in found.tried
    assert "nothing else" in found.tried and "lines of shop.py: " in found.tried
    assert "After SIGTERM, shop-1 ended with KafkaError" in found.tried


@pytest.mark.release
def test_a_script_that_assigns_its_partition_gets_only_that(shop):
    assign = "from kafka import TopicPartition\nconsumer.assign([TopicPartition('orders', 0)])"
    text = HEAD.replace('"orders", ', "") + assign + SCRIPTS["idempotent"]
    found = search(billing, shop(text), seeds=[4], workers=1)
    assert not found and "one partition, because no group assigns" in found.tried, found


@pytest.mark.release
@pytest.mark.parametrize("add", ["add", "add_once"])
@pytest.mark.parametrize("first", [0, 1])
def test_a_story_that_counts_offsets_fails_with_three_partitions(shop, add, first):
    text = RIGHT.replace("add_once(record.value)", f"{add}(record.offset + {first})")
    settings = shop(text, wanted=range(first, first + 20), may_repeat=True)
    found = search(billing, settings, seeds=[4], workers=1)
    assert str(found).startswith(f"{first + 7} and 12 other items were never done")
    assert found.acts == WIDE and "relies on unique offsets" in str(found)


@pytest.mark.release
def test_the_checks_after_feed_also_count_with_three_partitions(shop):
    def in_order(billed):
        assert billed == ORDERS, "another order"

    found = search(billing, shop(RIGHT, check=in_order), seeds=1, workers=1)
    assert found.harm.kind == "assertion" and found.acts == WIDE, found


@pytest.mark.parametrize(("group", "why"), [("None", "no group_id"), ("'g'", "had no commit")])
def test_a_start_at_the_latest_offset_is_named(shop, group, why):
    text = f"import kafka, ledger\nconsumer = kafka.KafkaConsumer('orders', group_id={group})"
    harm = judge(billing, shop(text + SCRIPTS["plain_auto"]), acts=RESTART).harm
    assert harm.kind == "lost work" and why in harm.details and '"latest"' in harm.details, harm


@pytest.mark.release
def test_latest_is_not_named_if_the_group_has_a_commit(shop):
    text = HEAD.replace("earliest", "latest") + SCRIPTS["commit_first"]
    found = search(billing, shop(text), seeds=[2], workers=1)
    assert found.harm.kind == "lost work" and "latest" not in str(found)


def test_a_failed_login_is_named(shop):
    login = "security_protocol='SASL_PLAINTEXT', sasl_mechanism='PLAIN', "
    login += "sasl_plain_username='a', sasl_plain_password='b', group_id"
    harm = judge(billing, shop(RIGHT.replace("group_id", login))).harm
    assert harm.kind != "lost work" and "SASL login of shop-1 failed" in harm.details


@pytest.mark.parametrize(
    ("kind", "start"),
    [
        ("thread", "threading.Thread(target=lambda: {}['id']).start()"),
        ("task", "asyncio.run(main())"),
        ("job", "concurrent.futures.ThreadPoolExecutor().submit(lambda: {}['id'])"),
    ],
)
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_a_death_in_the_background_is_named(shop, kind, start):
    text = f"""import asyncio, concurrent.futures, threading, time
async def work(): {{}}['id']
async def main(): task = asyncio.create_task(work()); await asyncio.sleep(9999)
{start}; time.sleep(9999)"""
    details = judge(billing, shop(text)).harm.details
    assert f"A {kind} of shop-1 died" in details and "KeyError: 'id', at line" in details


def test_an_error_that_the_script_has_handled_is_no_cause(shop):
    text = """import concurrent.futures, time
try: concurrent.futures.ThreadPoolExecutor().submit(lambda: 1 / 0).result()
except ZeroDivisionError: time.sleep(9999)"""
    assert judge(billing, shop(text)).harm.details == ""
    early = "from kafka.errors import KafkaError\ntry: raise KafkaError\nexcept KafkaError: pass"
    found = judge(billing, shop(early + RIGHT + "    if record.offset == 9: sys.exit(1)"))
    assert found.harm.words.endswith("fails with SystemExit: 1")


@pytest.mark.release
def test_three_partitions_are_not_claimed_if_they_were_not_tried(shop):
    [path] = shop(RIGHT)["command"]

    def story(sim):
        billed = {}

        def add_once(order):
            if int(order) > len(billed):
                pytest.fail("another order")
            billed[order] = True

        program = mk.script(path, modules={"ledger": SimpleNamespace(add_once=add_once)})
        feed(sim, program, "orders", [(b"ann", each) for each in ORDERS], lambda: [*billed])

    found = search(story, seeds=[4], workers=1)
    assert not found and "their keys lead" in found.tried, found
    assert "kill with three" not in found.tried, found


@pytest.mark.sample(where=lambda ending: ending in ("sys.exit(1)", "os._exit(1)"), every=4)
@pytest.mark.parametrize(
    "ending",
    [
        "sys.exit(1)",
        "os._exit(1)",
        "pass\n        sys.exit(1)",
        "pass\n        try: 1 / 0\n        except Exception: pass\n        sys.exit(1)",
        "raise OSError from sys.exception()",
        "raise ExceptionGroup('', [sys.exception()])",
    ],
)
@pytest.mark.parametrize(("error", "is_harm"), [("KafkaError", False), ("KeyError", True)])
def test_an_exit_is_judged_like_the_error_before_it(shop, ending, error, is_harm):
    text = f"""import os\nfrom kafka.errors import KafkaError{RIGHT}
    if record.offset == 3:
        try: raise {error}
        except Exception: {ending}"""
    fault = ["100 ms: pause broker-1", "110 ms: resume broker-1"]
    assert bool(judge(billing, shop(text), acts=fault)) == is_harm


def test_the_clients_log_appears_only_on_request(shop, caplog):
    outage = ["2 s: kill broker-1", "4 s: repair broker-1"]
    verify(billing, shop(RIGHT), acts=outage)
    assert not caplog.records
    caplog.set_level(logging.WARNING, "kafka")
    verify(billing, shop(RIGHT), acts=outage)
    assert caplog.records


@pytest.mark.parametrize("head", ["", "\n\n\n"])
def test_an_error_in_the_encoding_names_the_file(tmp_path, head):
    (tmp_path / "shop.py").write_text(head + "# 주문", encoding="cp949")
    with pytest.raises(SyntaxError, match=r"shop\.py.*UTF-8"):
        mk.script(tmp_path / "shop.py")


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("how", ["-m", "launcher", "pip install ."])
def test_the_users_installed_package_begins_afresh(shop, install, how):
    install("acme/__init__.py", "starts = []")
    count = "from acme import starts\nassert not starts\nstarts.append(1)"
    import_module("acme").starts.append("the test")
    if how == "pip install .":
        origin = '{"url": "file:///acme", "dir_info": {}}'
        files = {"RECORD": "acme/__init__.py,,", "INSTALLER": "pip", "direct_url.json": origin}
        for name, text in files.items():
            install(f"acme-1.dist-info/{name}", text)
        settings = shop(count + RIGHT)
    else:
        install("acme/shop/__main__.py", "from ..worker import run\nrun()")
        install("acme/worker.py", "def run():" + f"\n{count}{RIGHT}".replace("\n", "\n "))
        launcher = shop("from acme.worker import run\nrun()")
        settings = {"command": ["-m", "acme.shop"]} if how == "-m" else launcher
    verify(billing, settings, acts=RESTART)
    assert sys.modules["acme"].starts == ["the test"]


@pytest.mark.release
def test_a_stand_in_can_raise_an_error_of_the_installed_package_in_a_worker(shop, install):
    install("acme.py", "import kafka\nclass Repeat(Exception): pass")
    [path] = shop("import acme, ledger\ntry: ledger.add()\nexcept acme.Repeat: pass")["command"]

    def story(sim):
        ledger = SimpleNamespace(add=MagicMock(side_effect=import_module("acme").Repeat))
        sim.broker()
        sim.process(mk.script(path, modules={"ledger": ledger}))
        sim.run(1_000)

    found = search(story, seeds=1, workers=1)
    assert not found and not found.doubt, found


def test_a_missing_module_is_named():
    with pytest.raises(ModuleNotFoundError, match="no module 'acme'"):
        mk.script("-m", "acme")


@pytest.mark.sample(every=2)
@pytest.mark.parametrize(
    "start",
    [
        "from prometheus_client import Counter\nCounter('bills', 'Bills')",
        "import django\nfrom django.conf import settings\nsettings.configure()\ndjango.setup()",
    ],
)
def test_django_and_prometheus_begin_afresh(shop, start):
    verify(billing, shop(start + RIGHT), acts=RESTART)


def test_the_django_of_an_earlier_run_is_freed(shop):
    kept = weakref.WeakSet()
    [path] = shop("import django.db, ledger\nledger.add(django.db.reset_queries)")["command"]

    def story(sim):
        sim.broker()
        sim.process(mk.script(path, modules={"ledger": kept}))
        sim.run(100)
        assert kept

    verify(story)
    gc.collect()
    assert not kept


@pytest.mark.release
def test_another_library_with_state_is_named_in_each_test(shop, install):
    install("acme.py", "names = {'bills'}\ndef register(name): names.remove(name)")
    text = "import acme, click\nacme.register('bills')" + RIGHT
    with pytest.raises(ValueError, match="The library acme is"):
        search(billing, shop(text), seeds=2, workers=1)
    with pytest.raises(ValueError, match="The library acme is"):
        verify(billing, shop(text))
    verify(billing, shop(text, more=["acme"]), acts=RESTART)
    assert judge(billing, shop("import click\n1 / 0")).harm.details == (
        "It fails at line 2: `1 / 0` in shop.py."
    )


def with_line(line):
    return f"""{HEAD}
seen = set()
for record in consumer:
    {line}
    ledger.add_once(record.value)
    consumer.commit()
"""


@pytest.mark.release
@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("{0: 0}[record.partition]", "failed"),
        ("assert record.partition == 0", "failed"),
        ("if record.partition: sys.exit(2)", "failed"),
        ("if record.partition: consumer.commit(); continue", "lost work"),
        ("if record.partition: ledger.add_once(None); continue", "lost work"),
        ("if record.offset in seen or seen.add(record.offset): continue", "lost work"),
    ],
)
def test_harm_from_three_partitions_alone_is_found_with_any_seed(shop, line, kind):
    settings = shop(with_line(line))
    found = search(billing, settings, seeds=1, workers=1)
    assert found.harm.kind == kind and found.acts == WIDE, found
    assert judge(billing, settings, seed=found.seed, acts=found.acts).harm == found.harm


@pytest.mark.release
@pytest.mark.parametrize("field", ["value", "offset"])
def test_a_stand_in_that_raises_with_three_partitions_is_a_finding(shop, field):
    [path] = shop(with_line(f"ledger.check(int(record.{field}), record.value)"))["command"]

    def story(sim):
        billed = {}

        def check(number, order):
            if number != len(billed) and order not in billed:
                raise ValueError("not the next number")

        ledger = SimpleNamespace(check=check, add_once=billed.setdefault)
        feed(sim, mk.script(path, modules={"ledger": ledger}), "orders", ORDERS, lambda: [*billed])

    found = search(story, seeds=1, workers=1)
    assert found.harm.kind == "failed" and found.acts == WIDE, found


@pytest.mark.release
def test_copying_the_partition_to_a_topic_that_has_only_one_is_a_finding(shop):
    send = "producer.send('copies', b'', partition=record.partition)"
    text = with_line(send).replace("seen = set()", "producer = KafkaProducer()")
    found = search(billing, shop(text), seeds=[1], workers=1)
    assert "Unrecognized partition" in found.harm.words and found.acts == WIDE, found


@pytest.mark.release
@pytest.mark.parametrize("handler", ["lambda *_: None", "signal.SIG_IGN", "lambda *_: sys.exit()"])
def test_a_short_verdict_names_a_script_that_outlasts_its_grace_period(shop, handler):
    settings = shop(f"import signal\nsignal.signal(signal.SIGTERM, {handler}){RIGHT}")
    found = search(billing, settings, seeds=[1], workers=1)
    first, *warnings, last = str(found).splitlines()
    assert first.startswith("No harm found. Tried 1 seed on 1 node and 1 program, in 2 runs")
    assert last.startswith("Not everything was tried.")
    words = "shop-1 was still running at the end of its grace period of 30 s, so it was killed."
    assert warnings == ([] if "exit" in handler else [f"Seed 1: After SIGTERM, {words}"])


def alone(sim, command):
    sim.broker()
    sim.process(mk.script(*command, modules={"ledger": MagicMock(**{"add.side_effect": OSError})}))
    sim.run(10_000)


def test_a_shutdown_that_outlasts_the_story_is_named(shop):
    text = "import signal, time\nsignal.signal(15, signal.SIG_IGN)\ntime.sleep(999)"
    found = judge(alone, shop(text), acts=["1 s: send SIGTERM to shop-1"])
    assert not found and "still running when the story ended" in str(found)


BACKGROUND = """import asyncio, contextlib, ledger, time
from concurrent.futures import ThreadPoolExecutor
from threading import Thread
def fail(): {}["id"]
def parse(text): time.sleep(len(text)); return int(text)
def cancel(): raise asyncio.CancelledError
pool, handled = ThreadPoolExecutor(3), contextlib.suppress(ValueError)
async def main(awaits):
    job = asyncio.get_running_loop().run_in_executor(None, fail)
    with contextlib.suppress(KeyError): await (job if awaits else asyncio.sleep(99))
"""


@pytest.mark.sample(every=2)
@pytest.mark.parametrize(
    ("line", "subject"),
    [
        ("Thread(target=fail).start()", "a thread"),
        ("Thread(target=time.sleep, args=[99]).start(); fail()", "the main thread"),
        ("ThreadPoolExecutor().submit(fail)", "a job"),
        ("asyncio.run(main(awaits=False))", "a job"),
        ("asyncio.run(main(awaits=True))", None),
        ("ThreadPoolExecutor().submit(fail).exception()", None),
        ("with handled: [*pool.map(parse, ['a', [], [1, 2]])]", None),
        ("with handled: [it.result() for it in [pool.submit(parse, x) for x in 'ab']]", None),
        ("pool.map(lambda _: fail(), 'ab')", "a job"),
        ("pool.submit(fail); pool.submit(parse, 'a').exception()", "a job"),
    ],
)
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_an_unhandled_error_in_the_background_is_a_finding(shop, line, subject):
    settings = shop(f"{BACKGROUND}{line}\ntime.sleep(99)")
    rows = sweep(alone, {"command": [settings["command"]]}, seeds=1, workers=1)
    found = judge(alone, settings)
    assert bool(found) == ("program_failure" in rows[0]) == bool(subject), found
    if subject:
        assert found.harm.words == f"{subject} of the program shop-1 fails with KeyError: 'id'"
        assert found.harm.words in str(rows)


def test_a_job_that_the_story_makes_fail_is_a_finding_if_nobody_asks_for_it(shop):
    found = judge(alone, shop(BACKGROUND + "ThreadPoolExecutor().submit(lambda: ledger.add())"))
    assert found and "a job of the program shop-1 fails with OSError" in found.harm.words


@pytest.mark.parametrize("wait_ms", [0, 3_600_000])
def test_the_offsets_of_an_hour_ago_name_our_clock_and_the_advice_helps(shop, wait_ms):
    def story(sim, command):
        sim.run(wait_ms)
        billing(sim, command)

    times = "{it: (time.time() - 3600) * 1000 for it in consumer.assignment()}"
    found = judge(story, shop("import time" + with_line(f"consumer.offsets_for_times({times})")))
    assert not found if wait_ms else "1 January 1970" in found.harm.words, found


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("cancel()", "the program shop-1 fails with CancelledError"),
        ("raise BaseException", "the program shop-1 fails with BaseException"),
        ("Thread(target=cancel).start()", "a thread of the program shop-1 fails with Cancelled"),
    ],
)
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_an_error_that_is_no_exception_is_a_failure_too(shop, line, words):
    assert judge(alone, shop(BACKGROUND + line)).harm.words.startswith(words)


def test_a_cancelled_cleanup_does_not_hide_our_clock(shop):
    text = """import aiokafka, asyncio
async def main():
    consumer = aiokafka.AIOKafkaConsumer()
    await consumer.start()
    try: await consumer.offsets_for_times({aiokafka.TopicPartition("orders", 0): -3_600_000})
    finally: await consumer.stop()
asyncio.run(main())"""
    assert "1 January 1970" in judge(alone, shop(text)).harm.words


def test_a_script_may_be_fenced_by_its_second_copy(shop):
    text = """import kafka, time
producer = kafka.KafkaProducer(transactional_id="shop")
producer.init_transactions()
while True:
    producer.begin_transaction()
    producer.send("bills", b"tea")
    time.sleep(0.5)
    producer.commit_transaction()"""

    def story(sim, command):
        sim.broker(transaction_state_log_num_partitions=1)
        errors = mk.supervise(sim, sim.process(mk.script(*command)))
        sim.run(3_000)
        sim.process(mk.script(*command))
        sim.run(1_500)
        assert errors

    assert not judge(story, shop(text))


@pytest.mark.release
@pytest.mark.parametrize("asserts", [False, True])
def test_a_stand_in_that_needs_unique_offsets_gets_advice_that_helps(shop, asserts):
    [path] = shop(RIGHT.replace("record.value", "record"))["command"]
    advice = [
        "sim.broker(log_flush_interval_messages=1)",
        'sim.admin().create_topics([mk.NewTopic("orders", 1)])',
    ]

    def story(sim, setup=""):
        exec(setup)
        billed = {}

        def add_once(record):
            assert billed.setdefault(record.offset, record.value) == record.value or not asserts

        program = mk.script(path, modules={"ledger": SimpleNamespace(add_once=add_once)})
        feed(sim, program, "orders", ORDERS, lambda: [*billed.values()])

    found = search(story, seeds=[1], workers=1)
    assert ("shop-1 fails with AssertionError" in found.harm.words) == asserts
    assert all(line in str(found) for line in advice)
    found = search(story, {"setup": "\n".join(advice)}, seeds=[1], workers=1)
    assert str(found).startswith("No harm found. Tried")
