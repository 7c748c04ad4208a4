"""Microscope draws a producer and a consumer for two settings, on one time axis."""

import re
from collections import defaultdict

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.viz import Microscope
from minikafka.viz.workload.arrivals import Arrivals
from tests.viz.views.frames import frames_of, texts_in
from tests.viz.views.helpers import click, says
from tests.viz.views.helpers import show as show

pytestmark = pytest.mark.slow
SHORT = Arrivals(per_ms=0.4, window_ms=40)
PAIRS = [
    ({"linger_ms": 0}, {"linger_ms": 20}),
    ({"fetch_min_bytes": 1}, {"fetch_min_bytes": 5_000}),
    ({"acks": "0"}, {"latency_ms": 5, "handle_us": 3_000}),
]


def labels_of(view):
    return [shape["text"] for shape in frames_of(view, every_ms=30_000)[-1]["shapes"]]


def test_waiting_trades_latency_for_requests():
    view = Microscope(a={"linger_ms": 0}, b={"linger_ms": 20})
    a, b = view.result.a, view.result.b
    assert (a.records, a.requests, b.records, b.requests) == (50, 50, 50, 5)
    assert b.acknowledged.p99 > 3 * a.acknowledged.p99 and b.sent_bytes < a.sent_bytes
    assert repr(view) == "Microscope(50 records: A 50 requests, B 5 requests)"
    assert view.text().startswith("A needs 50 produce requests and 47 fetches, and B needs 5 ")
    labels = {"50 batches", "5 batches", "47 fetches", "5 fetches", "Producer B (linger.ms=20)"}
    assert labels <= {*labels_of(view)}


@pytest.mark.parametrize("width", [300, 810])
@pytest.mark.parametrize(("a", "b"), PAIRS)
def test_all_panels_have_one_axis_and_the_replay_is_short(a, b, width):
    view = Microscope(a, b, arrivals=SHORT)
    frames = frames_of(view, width, every_ms=2_000)
    assert len(frames) <= 16
    rows = defaultdict(list)
    for shape in texts_in(frames[-1], r"time, ms|[\d,]+"):
        rows[shape["transform"], shape["y"]].append((shape["text"], shape["x"]))
    axes = [row for row in rows.values() if ("time, ms", 0) in row]
    assert len(axes[0]) > 3 and axes == axes[:1] * len(view.panels)


@pytest.mark.parametrize(
    ("a", "b", "told"),
    [
        (*PAIRS[0], ["A (linger.ms=0): The producer puts", "B (linger.ms=20): 12 records"]),
        (*PAIRS[1], ["Producer: 6 records", "(fetch.min.bytes=1): 6", "gets enough bytes"]),
    ],
)
def test_the_replay_tells_how_the_sides_differ(a, b, told):
    sentences = " ".join(frame["sentence"] for frame in frames_of(Microscope(a, b), every_ms=2_000))
    assert [words for words in told if words not in sentences] == []


def test_a_configuration_may_stand_alone():
    alone = Microscope({"linger_ms": 5}, arrivals=SHORT, latency_ms=2)
    assert alone.result.b is None and alone.text().startswith("The run needs")
    assert [panel["name"] for panel in alone.panels] == ["Producer", "Consumer"]
    assert alone.settings == "latency_ms=2"


def test_a_large_run_is_drawn_in_part_and_counted_whole():
    view = Microscope({}, {"linger_ms": 0}, arrivals=Arrivals(per_ms=5))
    assert view.result.a.records > 400 and "first 80 records" in view.text()
    assert labels_of(view).count("80 records") == 2


def test_a_run_without_records_says_so():
    view = Microscope({}, {}, arrivals=Arrivals(window_ms=0))
    assert view.text() == "No record arrives." and not re.search("NaN|undefined", view.svg())


def test_the_seed_decides_the_diagram():
    first, again, other = (Microscope({}, arrivals=SHORT, seed=seed).svg() for seed in (7, 7, 8))
    assert first == again != other


def test_an_unknown_setting_is_refused():
    with pytest.raises(ValueError, match="unknown setting: lingerr_ms"):
        Microscope(a={"lingerr_ms": 1})


def test_it_replays_without_a_kernel(show):
    page = show(Microscope(*PAIRS[0]), is_live=False)
    says(page, "The median record reaches poll()")
    click(page, "step")
    says(page, "A (linger.ms=0): ")
