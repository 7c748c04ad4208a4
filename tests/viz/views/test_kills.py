"""Offsets and Fetching say that a consumer was killed, also after it has restarted."""

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.node import MS
from minikafka.viz import Fetching, Offsets

from .helpers import steps_of
from .log_programs import billing, kitchen, reader, shop

pytestmark = pytest.mark.slow
on_both = pytest.mark.parametrize("draw", [Offsets, Fetching])


def told(view):
    """The sentences before the last one, and the labels of the still picture."""
    steps_of(view, 300)
    *steps, last = steps_of(view)
    return [step["sentence"] for step in steps], last["labels"]


def cook(sim, ending=None):
    """A program that reads from the start. `ending` is what it does after its first records."""

    async def program(app):
        consumer = app.consumer(auto_offset_reset="earliest")
        consumer.assign([("meals", 0)])
        while not (await consumer.poll(500) and ending):
            pass
        ending()

    process = sim.process(program, "cook")
    sim.run(1_200)
    return process


@on_both
def test_a_process_that_is_killed_and_restarted(draw):
    view = draw(billing(False))
    sentences, labels = told(view)
    assert "billing was killed and restarted." in view.text()
    assert "billing was killed." in sentences
    assert {Offsets: "billing was killed at 6", Fetching: "billing was killed"}[draw] in labels
    assert "killed" not in str(steps_of(view)[0]["labels"]) and "stops" not in str(labels)


@on_both
@pytest.mark.parametrize(("fault", "words"), [("kill", "was killed"), ("crash", "lost power")])
def test_a_consumer_that_stays_dead(draw, fault, words):
    sim, _ = shop()
    consumer = reader(sim, "cook", 6)
    sim.run(2_200)
    getattr(consumer.host, fault)()
    consumer.host.kill()  # it is already dead
    view = draw(sim)
    sentences, labels = told(view)
    assert f"cook {words}." in view.text() and f"cook {words}." in sentences
    assert sum(each.startswith(f"cook {words}") for each in labels) == 1


@on_both
@pytest.mark.parametrize("pause_ms", [1_200, 30_000])
def test_several_kills_are_counted(draw, pause_ms):
    sim, _ = shop()
    process = cook(sim)
    for _ in range(3):
        process.kill()
        process.restart()
        sim.run(pause_ms)
    view = draw(sim)
    sentences, labels = told(view)
    assert "cook was killed 3 times, and restarted each time." in view.text()
    assert "cook was killed." in sentences and "killed" in str(labels)
    process.kill()
    assert "cook was killed 4 times, and restarted 3 times." in draw(sim).text()
    assert told(draw(sim))


@on_both
def test_a_span_tells_its_own_kills_and_the_one_before_its_repeats(draw):
    sim, _ = shop()
    process = cook(sim)
    killed_ms = sim.now / MS
    process.kill()
    sim.run(1_000)
    process.restart()
    sim.run(3_000)
    assert "killed" not in draw(sim, until_ms=killed_ms - 1).svg()
    assert "cook was killed." in draw(sim, until_ms=killed_ms + 500).text()
    later = draw(sim, since_ms=killed_ms + 500)
    assert "Before this time, cook was killed and restarted." in later.text()
    assert "killed" not in str(told(later)[0])
    assert "killed" not in draw(sim, since_ms=killed_ms + 2_000).svg()


@on_both
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("ending", [lambda: None, lambda: 1 / 0], ids=["ends", "fails"])
def test_a_program_that_ends_or_fails_was_not_killed(draw, ending):
    sim, _ = shop()
    cook(sim, ending).restart()
    sim.run(1_000)
    assert "killed" not in draw(sim).svg()


@on_both
def test_a_closed_consumer_or_a_producer_is_no_killed_consumer(draw):
    sim, till = shop()
    consumer = reader(sim, "cook", 6)
    consumer.close()
    consumer.host.crash()
    till.host.kill()
    assert "killed" not in draw(sim).svg() and "power" not in draw(sim).svg()


@on_both
def test_the_kill_of_another_member_is_told_unless_a_client_is_chosen(draw):
    sim = kitchen("kill", partitions=2)
    assert "Bob was killed." in draw(sim).text()
    assert "killed" not in draw(sim, client="Ann").text()


def test_a_picture_of_a_programs_output_tells_its_kill():
    view = Offsets(billing(False, lambda meal: b"bill for " + meal), topic="bills")
    assert "billing was killed and restarted. 2 records are equal to earlier ones." in view.text()
    assert "billing was killed." in told(view)[0]
