"""LogStrip replays the views Offsets and Segments of a simulator, or of a trace alone."""

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.trace import Trace
from minikafka.viz import LogStrip, Offsets, Segments, picture
from tests.viz.conftest import cluster, long, told
from tests.viz.views.frames import frames_of
from tests.viz.views.helpers import click, says
from tests.viz.views.helpers import show as show
from tests.viz.views.log_programs import shop, state_of


def names_of(strip):
    return [panel["name"] for panel in strip.panels]


def topics(**partitions):
    """Each partition has one more record than its number."""
    sim = mk.Simulator(seed=7)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic(name, count) for name, count in partitions.items()])
    producer = sim.producer()
    for name, count in partitions.items():
        for index in range(count):
            for _ in range(index + 1):
                producer.send(name, b"tea", partition=index).result()
    return sim


def test_its_panels_are_the_ordinary_views():
    sim = topics(orders=2)
    before, strip = state_of(sim), LogStrip(sim, title="Where?")
    assert names_of(strip) == ["Records of orders", "Files of orders-0", "Files of orders-1"]
    assert strip.panels[0]["state"]["film"] == Offsets(sim).film
    assert strip.panels[2]["state"]["log"] == Segments(sim, partition=1).log
    assert repr(strip) == "LogStrip(orders-0 to 1, orders-1 to 2)"
    assert strip.text() == picture(sim) and strip.title == "Where?" and not strip.note
    assert state_of(sim) == before


def test_a_trace_alone_gives_the_same_picture():
    sim, _ = shop(6, pause_ms=600, segment_ms=1_000, retention_ms=2_000)
    sim.producer().send("meals", b"tea").result()
    assert LogStrip(sim.trace).svg() == LogStrip(sim).svg()
    assert "retention.ms: 2 s" in LogStrip(sim.trace).svg()


def test_a_trace_alone_names_no_limit_that_it_does_not_have():
    day_ms = 86_400_000
    sim = mk.Simulator(seed=7)
    sim.broker(log_retention_ms=10_000 * day_ms)
    sim.producer().send("orders", b"tea", timestamp_ms=0).result()
    sim.run(day_ms)
    assert "retention.ms" not in LogStrip(sim.trace).svg()


def test_the_trace_of_a_tiny_broker():
    sim = mk.Simulator(seed=7)
    tiny.cluster(sim, brokers=1, log_segment_bytes=200)
    producer = tiny.Producer(sim, sim.address(), "orders")
    for _ in range(5):
        producer.send(b"tea")
        producer.flush()
    assert "…0004.log" in LogStrip(sim.trace).svg()


def test_it_says_what_is_left_out():
    sim = topics(a=6, b=1, c=1, d=1)
    strip = LogStrip(sim)
    assert names_of(strip)[2:] == ["Records of c", *(f"Files of a-{n}" for n in range(2, 6))]
    assert strip.note == "Left out: 1 other topic. The files of 4 other logs are left out."
    assert names_of(LogStrip(sim, topics=["d"])) == ["Records of d", "Files of d-0"]
    assert "followers’ files are left out" in LogStrip(cluster()[0].trace).note


def test_nothing_to_draw_and_wrong_topics():
    assert "This run has no log yet." in LogStrip(Trace()).svg()
    assert repr(LogStrip(Trace())) == "LogStrip(no partition)"
    sim = topics(orders=1)
    sim.admin().create_topics([mk.NewTopic("empty")])
    assert names_of(LogStrip(sim, topics=["empty"])) == ["Records of empty"]
    with pytest.raises(ValueError, match="no topic 'order'; it has empty, orders"):
        LogStrip(sim, topics=["order"])
    with pytest.raises(TypeError, match="must be a list"):
        LogStrip(sim, topics="orders")


@pytest.mark.slow
@pytest.mark.parametrize("make", [told, lambda: long(2_000, 5)], ids=["told", "long"])
def test_a_replay_is_whole_and_fits_into_30_s(make):
    strip = LogStrip(make())
    assert len(frames_of(strip, 340, every_ms=1_000)) <= 31


@pytest.mark.slow
def test_a_replay_of_several_logs_keeps_the_sentence_of_a_loss():
    sentences = [frame["sentence"] for frame in frames_of(LogStrip(told()), every_ms=1_000)]
    assert any("loses power" in sentence for sentence in sentences)


@pytest.mark.slow
def test_it_steps_without_a_kernel(show):
    page = show(LogStrip(topics(orders=2).trace), is_live=False)
    says(page, "wrote 3 records")
    click(page, "step")
    says(page, "Records of orders: ")
