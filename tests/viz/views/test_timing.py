"""Behind Batching and Fetching, "more" continues the same picture."""

import re
from functools import cache

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Batching, Fetching, Microscope
from tests.viz.javascript import evaluated

from .helpers import click, steps_of
from .helpers import show as show

pytestmark = pytest.mark.slow
each_view = pytest.mark.parametrize("kind", [Batching, Fetching])

LABELS = """({ story, runs }) => runs.map(a => {
  const { shapes, label } = still({ story: { ...story, a }, width: 800 });
  return [label, shapes.map(it => it.text).filter(Boolean).join("|")];
})"""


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
