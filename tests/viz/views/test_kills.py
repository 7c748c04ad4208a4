"""Offsets and Fetching say that a consumer was killed, also after it has restarted."""

import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.node import MS
from minikafka.viz import Fetching, LogStrip, Offsets

from .helpers import steps_of
from .log_programs import Cook, billing, kitchen, reader, shop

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
    assert "billing was killed" + " at 6, and restarted" * (draw is Offsets) in labels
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
    assert "Before this time, cook was killed. It restarted in this time." in later.text()
    assert "Before this time, cook was killed and restarted." in (
        draw(sim, since_ms=killed_ms + 1_000.5).text()
    )
    assert "restart" not in draw(sim, until_ms=killed_ms + 500).text()
    assert "killed" not in str(told(later)[0])
    assert "killed" not in draw(sim, since_ms=killed_ms + 2_000).svg()


@pytest.mark.usefixtures("expected_failures")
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


def cooks(partitions, *names):
    """Members that never commit, so each rebalance makes them read again."""
    sim, _ = shop(6, partitions)
    members = [Cook(sim, name) for name in names]
    for member in members:
        member.commits = False
    sim.run(8_000)
    return sim, [member.process for member in members]


@on_both
@pytest.mark.parametrize("names", [("Ann", "Bob"), ("Ann", "Bob", "Cy")])
def test_a_members_kill_is_told_with_every_partition_of_its_group(draw, names):
    sim, (*_, last) = cooks(len(names), *names)
    since_ms = sim.now / MS + 1
    last.kill()
    last.restart()
    sim.run(12_000)
    for partition in None, *range(len(names)):
        sentence = f"{names[-1]} was killed and restarted."
        assert sentence in draw(sim, partition=partition).text()
        later = draw(sim, partition=partition, since_ms=since_ms)
        assert f"Before this time, {sentence}" in later.text()
    assert told(draw(sim, partition=0))


@on_both
def test_a_member_that_has_never_read(draw):
    sim, (_, bob) = cooks(1, "Ann", "Bob")
    bob.kill()
    sim.run(12_000)
    text = draw(sim).text()
    assert "Bob was killed before it got a record. It had no partition" in text
    assert text.count("killed") == 1
    bob.restart()
    sim.run(12_000)
    assert "Bob was killed and restarted." in draw(sim).text()


@on_both
def test_the_only_consumer_is_killed_while_it_joins(draw):
    sim, _ = shop()
    process = Cook(sim, "Ann").process
    sim.run(1_000)
    process.kill()
    text = draw(sim).text()
    assert "Ann was killed before it got a record. It had not joined" in text
    assert text.count("killed") == 1
    process.restart()
    sim.run(500)
    assert "Ann was killed and restarted." in draw(sim).text()


@on_both
def test_a_producer_with_a_consumers_name_is_not_that_consumer(draw):
    sim, _ = shop()
    reader(sim, "cook", 6).host.kill()
    producer = sim.producer(client_id="cook")
    assert "cook was killed." in draw(sim).text()
    producer.host.kill()
    assert "cook was killed." in draw(sim).text()


@on_both
def test_a_program_is_killed_while_it_has_no_consumer(draw):
    async def program(app):
        await app.sleep(1_000)
        consumer = app.consumer(auto_offset_reset="earliest")
        consumer.assign([("meals", 0)])
        await consumer.poll(500)
        await consumer.close()
        await app.sleep(60_000)

    sim, _ = shop()
    process = sim.process(program, "cook")
    for pause_ms in 2_000, 500:  # after it has closed its consumer, and before it makes the next
        sim.run(pause_ms)
        process.kill()
        process.restart()
    sim.run(2_000)
    view = draw(sim)
    assert "cook was killed twice, and restarted each time." in view.text()
    assert "cook was killed." in told(view)[0]


@on_both
def test_many_kills_are_added_up_with_their_restarts(draw):
    sim, processes = cooks(3, "Ann", "Bob", "Cy")
    for process in processes:
        process.kill()
    assert "3 consumers were killed." in draw(sim).text()
    for process, some in zip(processes, ("1", "2", "all"), strict=True):
        process.restart()
        assert f"3 consumers were killed, and {some} of them restarted." in draw(sim).text()
    processes[0].kill()
    assert "3 consumers were killed 4 times in all, and restarted 3 times." in draw(sim).text()


@pytest.mark.parametrize("partitions", [3, 6])
def test_the_log_strip_has_the_views_names_and_tells_the_kill(partitions):
    sim, (*_, cy) = cooks(partitions, "Ann", "Bob", "Cy")
    cy.kill()
    sim.run(12_000)
    strip = LogStrip(sim)
    assert "consumer-1" not in str(strip.panels) and "Cy was killed" in strip.summary
    for width in 340, 720:
        svg = strip.svg(width)
        assert not re.search(r"Cy (at|reads) \d", svg)
        assert partitions > 3 or re.search(r"Cy (was )?killed at \d", svg), "if lanes have room"
