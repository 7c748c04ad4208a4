"""Acts, `search` and `sweep` for stories that start programs."""

import linecache

import pytest

import minikafka as mk
from minikafka.lab import search, sweep
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre
from minikafka.viz.kit.price import price_of

CELL = """
import minikafka as mk

STEP = 100

async def count(app, step=STEP):
    producer = app.producer()
    for _ in range(10):
        await producer.send("out", b"tea")
        began = app.now_ms
        await app.sleep(step)
        if app.now_ms - began > 200:
            raise OverflowError("late")

def story(sim, name=None):
    sim.broker(log_flush_interval_messages=1)
    sim.admin().create_topics([mk.NewTopic("out")])
    sim.process(count, name)
    sim.run(3_000)
"""


@pytest.fixture
def story():
    linecache.cache["<programs>"] = (len(CELL), None, CELL.splitlines(True), "<programs>")
    names = {"__name__": "__main__"}
    exec(compile(CELL, "<programs>", "exec"), names)
    return names["story"]


@pytest.mark.parametrize("name", ["shout-1", "A", "my.app ~2", "program x", "broker-9", "7", "é"])
def test_an_act_keeps_the_name_of_its_program(name):
    act = Act.parse(f"3 s: kill program {name}")
    assert act == Act(3_000, "kill", program=name) == Act.parse(act.spelled)
    assert Act.parse(str(act)) == act


def test_acts_on_a_program(story):
    words = ["pause", "resume", "cut off", "reconnect", "kill", "restart"]
    acts = [f"{400 + 50 * n} ms: {each} count-1" for n, each in enumerate(words)]
    sim = play(story, 7, [*acts, "2.9 s: restart count-1"])  # by then it has finished
    kinds = [each.kind.removeprefix("process_") for each in sim.trace if each.node == "count-1"]
    assert " ".join(kinds) == "started paused resumed cut healed killed started ended"
    with pytest.raises(ValueError, match=r"the programs are \['count-1'\]"):
        Theatre(story, acts=["500 ms: kill count-2"])


@pytest.mark.slow
def test_search_reports_an_exception_and_writes_its_test(story, caplog):
    found = search(story, seeds=20, workers=1)
    assert found.harm.words == "the program count-1 fails with OverflowError: late"
    assert "OverflowError" not in caplog.text
    exec(found.pytest(), names := {})
    with pytest.raises(AssertionError, match="OverflowError"):
        names["test_no_harm"]()


def test_sweep_times_the_records_of_programs(story):
    (row,) = sweep(story, {"name": ["a"]}, seeds=1, workers=1)
    assert row["sent"] == row["acknowledged"] == 10
    assert 5 < row["p50_ms"] < 15  # linger.ms, and a round trip


def test_sweep_starts_a_program_in_its_cluster():
    async def write(app):
        await (await app.producer().send("out", b"tea")).result()

    def two_regions(sim, name):
        sim.broker()
        sim.cluster(1, name="west")
        sim.process(write, name, "west")
        sim.run(5_000)
        with sim.admin(cluster="west") as admin:
            assert "out" in admin.list_topics()

    (row,) = sweep(two_regions, {"name": ["a"]}, seeds=1, workers=1)
    assert row["acknowledged"] == 1


@pytest.mark.parametrize(("ending", "lost"), [("commit", 1), ("abort", 0), (None, 0)])
def test_only_committed_records_can_be_lost(ending, lost):
    sim = mk.Simulator(seed=1)
    broker = sim.broker(transaction_state_log_num_partitions=1)
    producer = sim.producer(transactional_id="a")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("out", b"tea").result()
    if ending:
        getattr(producer, f"{ending}_transaction")()
    sim.run(100)
    broker.crash()
    broker.restart()
    sim.run(100)
    assert price_of(sim.trace)[1::2] == (lost, 0)
