"""Behind Batching and Fetching, "more" continues the same picture."""

import re
from functools import cache

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Batching, Fetching, Microscope
from tests.viz.javascript import evaluated

from .helpers import click, says, steps_of
from .helpers import show as show

pytestmark = pytest.mark.slow
each_view = pytest.mark.parametrize("kind", [Batching, Fetching])

LABELS = """({ story, runs }) => runs.map(a => {
  const { shapes, label } = still({ story: { ...story, a }, width: 800 });
  return [label, shapes.map(it => it.text).filter(Boolean).join("|")];
})"""
WORDS = """({ story, run, times }) => {
  const own = { ...story, a: run };
  return times.map(us => momentWords(own, sidesOf(own), openingOf(own, us), Infinity));
}"""


@cache
def shop(idle_ms):
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.run(idle_ms)
    producer = sim.producer(linger_ms=20)
    consumer = sim.consumer(auto_offset_reset="earliest")
    producer.send("orders", b"tea").result()
    consumer.assign([("orders", 0)])
    for _ in range(3):
        producer.send("orders", b"pie").result()
        consumer.poll(100)
    return sim


def clock_us(page):
    number, unit = page.locator(".mk-clock", has_text="s").inner_text().split()
    return float(number) * {"µs": 1, "ms": 1e3, "s": 1e6}[unit]


@each_view
@pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
def test_more_counts_what_the_view_counts_and_has_no_rate(kind, kafka):
    view = kind(kafka=kafka)
    stored = view.get_state()["stored"]["runs"]
    key, noun = ("requests", "batch") if kind is Batching else ("fetches", "fetch")
    pictures = evaluated("microscope", LABELS, story=view.story, runs=stored)
    for run, (label, texts) in zip(stored, pictures, strict=True):
        count = run["drawn"]["scene"]["total"][key]
        assert re.search(rf"12 records \w+ {count} {noun}", label) and f"|{count}|{noun}" in texts
        assert not re.search(r"\|(k?/s\||requests|A\|)", texts)


@each_view
@pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
def test_more_has_counted_each_return_batch_and_acknowledgement_when_the_view_shows_it(kind, kafka):
    view = kind(kafka=kafka)
    for run in view.get_state()["stored"]["runs"]:
        scene = run["drawn"]["scene"]
        if kind is Fetching:
            series = {r"(\d+) fetch": [(it["until"], 1) for it in scene["fetches"] if it["back"]]}
        else:
            batches = scene["batches"]
            series = {
                r"(\d+) batch": [(it["tries"][0]["left"], 1) for it in batches],
                r"(\d+) records? ack": [(it["ended"], it["count"]) for it in batches],
            }
        for pattern, events in series.items():
            times = [time - scene["origin"] for time, _ in events]
            said = evaluated("microscope", WORDS, story=view.story, run=run, times=times)
            for (now, _), words in zip(events, said, strict=True):
                count = sum(count for time, count in events if time <= now)
                assert int(re.search(pattern, words)[1]) == count, words


def test_more_shows_the_fetch_that_has_just_returned(show):
    page = show(Fetching(), is_live=False)
    for _ in range(2):
        click(page, "step")
    says(page, "gets enough bytes, and returns 4 records")
    click(page, "more")
    says(page, "1 fetch returned")
    assert "enough bytes" in page.locator(".mk-picture").text_content()


@pytest.mark.parametrize("idle_ms", [0, 5_000])
def test_more_has_no_fetch_after_the_last_one_of_a_readers_run(idle_ms):
    view = Fetching(shop(idle_ms))
    messages = view._open_instrument().story["messages"]
    fetches = [it for it in messages if it["api"] == "Fetch"]
    assert sum(not it["is_answer"] for it in fetches) == len(view.scene["fetches"])
    assert all(it["arrived"] >= 0 for it in fetches)


def test_a_microscope_without_a_view_keeps_its_rate():
    assert "records acked" in Microscope(a={"linger_ms": 0}).svg()


@each_view
def test_more_opens_at_the_step_that_the_reader_has_seen(show, kind):
    view = kind()
    page = show(view, is_live=False)
    for step in steps_of(view)[:-1]:
        click(page, "step")
        click(page, "more")
        assert clock_us(page) == pytest.approx(step["time"] - view.scene["origin"], abs=51)
        assert not page.get_by_text("More settings").is_visible()
        click(page, "less")
    click(page, "step")
    click(page, "more")
    page.locator(".mk-now", has_text=re.compile("12 (records )?polled")).wait_for()


@each_view
@pytest.mark.parametrize("idle_ms", [0, 5_000])
def test_more_opens_a_readers_run_at_the_step_that_the_reader_has_seen(show, kind, idle_ms):
    view = kind(shop(idle_ms))
    page = show(view)
    for step in steps_of(view)[:-1]:
        click(page, "step")
        click(page, "more")
        assert step["time"] == pytest.approx(clock_us(page), abs=100), step["sentence"]
        click(page, "less")
