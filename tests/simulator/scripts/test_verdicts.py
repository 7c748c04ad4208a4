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
from minikafka.lab import feed, search, verify
from minikafka.lab.experiments.searching import judge

from .services import HEAD, ORDERS, SCRIPTS, written

pytestmark = pytest.mark.slow
RIGHT = HEAD + SCRIPTS["idempotent"]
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
    assert all(str(act) in found.theatre().token for act in found.trial.acts[:1])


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


def in_order(billed):
    if billed != ORDERS:
        pytest.fail("another order")


def test_a_right_script_passes_and_the_verdict_lists_what_was_tried(shop):
    handler = "import signal\nsignal.signal(signal.SIGTERM, lambda *_: ledger.close())"
    settings = shop(handler + RIGHT, check=in_order, key=lambda _: "one order")
    found = search(billing, settings, seeds=[4, 7], workers=1)
    assert not found, found
    assert "1 SIGTERM at a step" in found.tried and "2 kill with three partitions" in found.tried
    assert "nothing else" in found.tried and "lines of shop.py: " in found.tried
    assert "After SIGTERM, shop-1 ended with AttributeError" in found.tried


def test_a_script_that_assigns_its_partition_gets_only_that(shop):
    assign = "from kafka import TopicPartition\nconsumer.assign([TopicPartition('orders', 0)])"
    text = HEAD.replace('"orders", ', "") + assign + SCRIPTS["idempotent"]
    found = search(billing, shop(text), seeds=[4], workers=1)
    assert not found and "one partition, because no group assigns" in found.tried, found


@pytest.mark.parametrize("add", ["add", "add_once"])
def test_a_story_that_counts_offsets_gets_one_partition(shop, add):
    text = RIGHT.replace("add_once(record.value)", f"{add}(record.offset)")
    found = search(billing, shop(text, wanted=range(20), may_repeat=True), seeds=[4], workers=1)
    assert not found and "one partition, because the test relies on that" in found.tried, found


@pytest.mark.parametrize(("group", "why"), [("None", "no group_id"), ("'g'", "had no commit")])
def test_a_start_at_the_latest_offset_is_named(shop, group, why):
    text = f"import kafka, ledger\nconsumer = kafka.KafkaConsumer('orders', group_id={group})"
    harm = judge(billing, shop(text + SCRIPTS["plain_auto"]), acts=RESTART).harm
    assert harm.kind == "lost work" and why in harm.details and '"latest"' in harm.details, harm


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


@pytest.mark.parametrize(("key", "why"), [(None, "the test relies"), (b"ann", "their keys lead")])
def test_three_partitions_are_not_claimed_if_they_were_not_tried(shop, key, why):
    [path] = shop(RIGHT)["command"]

    def story(sim):
        billed = {}

        def add_once(order):
            if int(order) > len(billed):
                pytest.fail("another order")
            billed[order] = True

        program = mk.script(path, modules={"ledger": SimpleNamespace(add_once=add_once)})
        feed(sim, program, "orders", [(key, each) for each in ORDERS], lambda: [*billed])

    found = search(story, seeds=[4], workers=1)
    assert not found and why in found.tried and "kill with three" not in found.tried, found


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
    assert bool(judge(billing, shop(text))) == is_harm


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


@pytest.mark.parametrize("how", ["-m", "launcher", "pip install ."])
def test_the_users_installed_package_begins_afresh(shop, install, how):
    install("acme/__init__.py", "starts = []")
    count = "from acme import starts\nassert not starts\nstarts.append(1)"
    import_module("acme").starts.append("the test")
    if how == "pip install .":
        files = {"RECORD": "acme/__init__.py,,", "INSTALLER": "pip", "direct_url.json": "dir_info"}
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
