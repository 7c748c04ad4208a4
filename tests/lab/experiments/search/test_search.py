"""`search` and `sweep` with stories and rules as a reader writes them, in a cell."""

import linecache
import sys
import threading
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from contextlib import suppress
from multiprocessing import get_context

import pytest

import minikafka as mk
from minikafka.lab import search, sweep, verify
from minikafka.lab.experiments import parallel
from minikafka.simulator.account.totals import Tally
from minikafka.tiny import Producer as TinyProducer

CELL = '''
import minikafka as mk
from minikafka import Link

RATE, SLOW = 0.05, Link(latency_us=20_000)

def open_till(sim, **configs):
    till = sim.producer(client_id="till", **configs)
    sim.network.set_link("till", "broker-1", SLOW)
    return till

def shop(sim: mk.Simulator, acks="all", linger_ms=0, rate=RATE):
    sim.cluster(brokers=3, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    till = open_till(sim, acks=acks, linger_ms=linger_ms)
    sim.arrivals(rate, lambda: till.send("orders", b"tea"))
    sim.run(1_000)

def hasty(acks, end_offset, high_watermark):
    return True

RULES = {"acknowledges": lambda *given: hasty(*given), "joins_isr": lambda a, b, c: a >= max(b, c)}
'''  # fmt: skip
GRID = {"linger_ms": [0, 50], "acks": [1, "all"]}


@pytest.fixture(scope="module")
def cell():
    """The cell's variables. As in a notebook, no other process can import them."""
    linecache.cache["<cell>"] = len(CELL), None, CELL.splitlines(keepends=True), "<cell>"
    variables = {"__name__": "__main__"}
    exec(compile(CELL, "<cell>", "exec"), variables)
    return type("Cell", (), variables)


@pytest.fixture(scope="module")
def found(cell):
    return search(cell.shop, rules=cell.RULES, workers=1)


@pytest.fixture(scope="module")
def rows(cell):
    return sweep(cell.shop, GRID, seeds=2, workers=1)


def tiny(sim, after=None):
    sim.broker(log_flush_interval_messages=1)
    sim.admin().create_topics([mk.NewTopic("t")])
    producer = sim.producer(
        delivery_timeout_ms=200, request_timeout_ms=100, linger_ms=0, max_block_ms=100
    )
    for _ in range(20):
        producer.send("t", b"tea").result()
        sim.run(200)
    if after:
        after(sim)


def with_tiny_producer(sim, acks):
    producer = TinyProducer(sim, sim.broker().address, "t", acks=acks)
    producer.send(b"tea")
    producer.flush()


def test_a_sweep_times_the_tiny_producer():
    (row,) = sweep(with_tiny_producer, {"acks": [1]}, seeds=1, workers=1)
    assert row["acknowledged"] == 1 and row["p50_ms"] > 0


@pytest.mark.slow
def test_a_wrong_rule_gets_one_fault_and_a_sentence(found):
    _, wait = found.acts
    assert found.harm.kind == "lost" and wait.endswith(" ms pass")
    assert repr(found).startswith("At ") and "acknowledged record" in repr(found)


@pytest.mark.slow
def test_a_consumer_confirms_the_loss():
    sent = []

    def numbered(sim):
        sent.clear()
        sim.cluster(brokers=3, controllers=1)
        sim.admin().create_topics([mk.NewTopic("t", replication_factor=3)])
        till = sim.producer(acks=1, linger_ms=0)
        sim.arrivals(0.05, lambda: sent.append(till.send("t", b"%d" % len(sent))))
        sim.run(1_000)

    sim = search(numbered, workers=1).trial.play()[0]
    acknowledged = {b"%d" % n for n, each in enumerate(sent) if each.done() and not each.error()}
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", 0)])
    read = {record.value for _ in range(20) for record in consumer.poll(200)}
    assert acknowledged & read and acknowledged - read


def test_a_story_that_does_not_repeat_is_refused():
    runs = []

    def moody(sim):
        runs.append(sim)
        assert len(runs) != 2
        tiny(sim)

    with pytest.raises(ValueError, match="must keep no state"):
        search(moody, workers=1)


@pytest.mark.slow
def test_the_theatre_opens_at_the_harm(found):
    theatre = found.theatre()
    assert 0 <= theatre.at_ms - found.harm.at_ms < 1
    assert Tally(theatre.sim.trace).lost[0][0] == round(found.harm.at_ms * 1_000)


def test_the_theatre_opens_a_story_whose_assertion_fails():
    def fails(sim):
        raise AssertionError("no tea is left")

    found = search(tiny, {"after": fails})
    assert str(found.harm).endswith("s, no tea is left.") and found.acts == []
    assert found.theatre().at_ms >= found.harm.at_ms


@pytest.mark.slow
def test_the_pasted_test_fails_and_passes_with_our_rule(found, pytester, monkeypatch):
    text = found.pytest()
    mended = text.replace("return True", "return high_watermark >= end_offset")
    pytester.makepyfile(test_wrong=text, test_mended=mended)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(failed=1, passed=1)
    assert f"AssertionError: {found.harm}" in result.stdout.str()


def test_the_pasted_test_has_lists_of_objects_and_the_values_of_defaults():
    topics = [mk.NewTopic("t"), mk.NewTopic("u")]

    def story_for(count):
        def story(sim, least=count, *, names=topics):
            assert len(names) >= least, "too few topics"

        return story

    variables = {}
    exec(search(story_for(3)).pytest(), variables)
    with pytest.raises(AssertionError, match="too few topics"):
        variables["test_no_harm"]()


@pytest.mark.slow
def test_a_deleted_topic_loses_nothing_but_its_successor_can():
    def twice(sim):
        sim.cluster(brokers=2, controllers=1)
        admin, till = sim.admin(), sim.producer(acks=1)
        admin.create_topics([mk.NewTopic("t", replication_factor=2)])
        till.send("t", b"tea").result()
        admin.delete_topics(["t"])
        sim.run(500)
        admin.create_topics([mk.NewTopic("t", replication_factor=2)])
        sim.arrivals(0.01, lambda: till.send("t", b"jam"))
        sim.run(2_000)

    verify(twice)
    assert search(twice, workers=1).harm.kind == "lost"


@pytest.mark.slow
def test_acks_0_is_not_reported_as_safe(cell):
    rows = sweep(cell.shop, {"acks": [0, 1]}, seeds=1, workers=1)
    assert [row["lost"] for row in rows] == [0, 0]
    assert search(cell.shop, {"acks": 0}, seeds=1).harm.kind == "lost"


@pytest.mark.slow
def test_settings_and_seeds_may_come_from_numpy(cell):
    class Array(list):
        def tolist(self):
            return [int(each) for each in self]

    rows = sweep(cell.shop, {"linger_ms": Array([5.0])}, seeds=Array([3.0]))
    assert [(repr(row["linger_ms"]), row["seed"]) for row in rows] == [("5", 3)]


@pytest.mark.slow
def test_a_value_without_source_code_is_named(cell, caplog):
    lock = threading.Lock()

    def locked(sim):
        assert not lock

    with pytest.raises(ValueError, match=r"cannot recreate <unlocked _thread\.lock"):
        search(locked).pytest()
    grid = {"after": [lambda sim: lock.locked()]}
    assert sweep(tiny, grid, seeds=2, workers=2) == sweep(tiny, grid, seeds=2, workers=1)
    assert "stay in this process" in caplog.text and "_thread.lock" in caplog.text


@pytest.mark.slow
def test_a_search_that_finds_nothing_says_what_it_tried(cell):
    found = search(cell.shop, seeds=6, workers=1)
    assert not found and found.harm is None
    assert "Tried 6 seeds on 4 nodes" in repr(found) and " kill" in found.tried
    with pytest.raises(ValueError, match="no harm was found"):
        found.pytest()


@pytest.mark.slow
def test_a_kafka_error_that_ends_the_story_is_a_finding_unless_it_is_caught():
    def careful(sim):
        with suppress(mk.KafkaError):
            tiny(sim)

    found = search(tiny, seeds=2, workers=1)
    assert found.harm.kind == "KafkaError" and "The rest of the story did not run" in repr(found)
    with pytest.raises(AssertionError, match="the run ends with KafkaError"):
        verify(tiny, seed=found.seed, acts=found.acts)
    verify(careful, seed=found.seed, acts=found.acts)


def test_a_story_whose_records_all_fail_is_refused():
    def oversized(sim):
        sim.broker(message_max_bytes=100)
        sim.producer().send("t", bytes(200))
        sim.run(1_000)

    with pytest.raises(ValueError, match="no record of this story is acknowledged"):
        search(oversized, seeds=1, workers=1)


def test_a_story_that_waits_for_ever_is_stuck():
    def patient(sim):
        broker = sim.broker()
        sim.run(100)
        while not broker.alive:
            sim.run(10_000)

    with pytest.raises(AssertionError, match="still waiting"):
        verify(patient, acts=["50 ms: kill broker-1"])


@pytest.mark.slow
def test_a_restart_while_the_cluster_starts_is_no_harm():
    def idle(sim):
        sim.cluster(brokers=3)

    verify(idle, acts=["100 ms: kill broker-3", "200 ms: restart broker-3"])


def test_faults_wait_for_a_seed_that_starts_more_slowly():
    def slow_start(sim):
        broker = sim.broker()
        assert not sim.run_until(lambda: not broker.alive, 1_000 * sim.seed)
        sim.admin().create_topics([mk.NewTopic("t")])
        sim.run(500)

    assert not search(slow_start, seeds=4, workers=1)


def test_a_broken_invariant_is_harm_too(cell):
    with pytest.raises(AssertionError, match=r"an in-sync replica lacks committed records.\nWeak"):
        verify(cell.shop, rules={"high_watermark": lambda old, end, *others: end})


@pytest.mark.parametrize(
    ("call", "error", "words"),
    [
        (lambda: search(3), TypeError, "a story is a plain function"),
        (lambda: search(tiny, {"akcs": 1}), ValueError, "do not match the story"),
        (lambda: search(tiny, seeds=0), ValueError, "seeds must be"),
        (lambda: search(tiny, workers=0), ValueError, "workers must be"),
        (lambda: search(tiny, rules={"rols": print}), mk.RuleError, "did you mean rolls"),
        (lambda: search(tiny, rules={"rolls": lambda *given: 3}), mk.RuleError, "returned 3"),
        (lambda: search(lambda sim: None), ValueError, "must start a cluster"),
        (lambda: search(tiny, {"after": lambda sim: 1 / 0}), ZeroDivisionError, "division"),
        (lambda: verify(tiny, acts=["1 ms: kill broker-9"]), ValueError, "the nodes are"),
        (lambda: sweep(tiny, {"after": "all"}), ValueError, "needs a list"),
        (lambda: sweep(tiny, {"seed": [1]}), ValueError, "is a column"),
        (lambda: sweep(lambda sim, a: None, {"a": [1]}, workers=1), ValueError, "its brokers"),
        (lambda: sweep(tiny, [1]), ValueError, "settings must look like"),
    ],
)
def test_a_mistake_is_named(call, error, words):
    with pytest.raises(error, match=words):
        call()


@pytest.mark.slow
def test_a_sweep_has_one_row_for_each_run(rows):
    runs = [(row["linger_ms"], row["acks"], row["seed"]) for row in rows]
    assert runs == [(ms, acks, seed) for ms in (0, 50) for acks in (1, "all") for seed in (0, 1)]
    by_run = dict(zip(runs, rows, strict=True))
    quickest = by_run[0, 1, 0]["p50_ms"]
    assert quickest < min(by_run[50, acks, 0]["p50_ms"] for acks in (1, "all"))
    assert quickest < by_run[0, "all", 0]["p50_ms"]
    table, same = repr(rows).split("The same in every row:")
    assert "p50_ms" in table and "lost" not in table and "lost=0" in same
    assert all(name in repr(rows) for name in rows[0])
    boxes = rows.figure("p50_ms").data
    assert [(box.name, len(box.y)) for box in boxes] == [("acks = 1", 4), ("acks = all", 4)]


@pytest.mark.slow
def test_a_sweep_times_each_record_and_counts_the_harm(cell, found):
    def one_batch(sim, linger_ms):
        tiny(sim)
        producer = sim.producer(linger_ms=linger_ms)
        for _ in range(40):
            producer.send("t", b"tea")
            sim.run(25)
        sim.run(1_000)

    (row,) = sweep(one_batch, {"linger_ms": [1_100]}, seeds=1)
    assert row["sent"] == row["acknowledged"] == 60 and row["p50_ms"] < 500 < 1_100 < row["p99_ms"]
    options = {"seeds": [found.seed], "acts": found.acts, "rules": cell.RULES}
    (row,) = sweep(cell.shop, {"acks": ["all"]}, **options)
    assert row["lost"] > 0 and row["unavailable_s"] > 0


@pytest.mark.release
def test_our_workers_give_the_same_results_and_end(cell, rows, found, caplog):
    import psutil

    assert sweep(cell.shop, GRID, seeds=2, workers=2) == rows
    assert repr(search(cell.shop, rules=cell.RULES, workers=2)) == repr(found)
    assert "stay in this process" not in caplog.text
    children = [" ".join(child.cmdline()) for child in psutil.Process().children()]
    assert not [each for each in children if "LokyProcess" in each]


@pytest.mark.slow
def test_spawned_workers_give_the_same_rows(cell, rows, caplog):
    with ProcessPoolExecutor(2, get_context("spawn")) as pool:
        assert sweep(cell.shop, GRID, seeds=2, workers=pool) == rows
    assert "stay in this process" not in caplog.text


@pytest.mark.slow
def test_an_interrupt_cancels_the_runs_on_an_executor(cell):
    futures = []

    class Idle(Executor):
        def submit(self, *arguments):
            futures.append(Future())
            if len(futures) == 1:  # the sweep waits for this result first
                futures[0].set_exception(KeyboardInterrupt())
            return futures[-1]

    with pytest.raises(KeyboardInterrupt):
        sweep(cell.shop, GRID, seeds=1_000, workers=Idle())
    assert len(futures) == parallel.MAX_PENDING and all(it.cancelled() for it in futures[1:])


def test_a_browser_runs_serially_and_a_terminal_shows_progress(monkeypatch, capsys):
    seen = []
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(sys, "platform", "emscripten")
    sweep(tiny, {"after": [seen.append]}, seeds=2, workers=2)
    assert len(seen) == 2 and "[##########..........] 1 of 2 runs" in capsys.readouterr().err


@pytest.mark.slow
def test_a_loss_that_kafka_also_has_is_named_with_its_remedy():
    def story(sim, **configs):
        sim.cluster(3, controllers=1, min_insync_replicas=2, **configs)
        sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2, 3]])])
        sim.producer().send("t", b"tea").result()
        sim.run(45_000)

    acts = ["2 s: kill broker-2", "3 s: kill broker-3", "15 s: power off broker-1"]
    acts += ["16 s: repair broker-1", "26 s: repair broker-2", "27 s: repair broker-3"]
    with pytest.raises(AssertionError, match="Apache Kafka can lose records in that case"):
        verify(story, acts=acts)
    verify(story, {"log_flush_interval_messages": 1}, acts=acts)
