"""The story of a trace: each notable event, as text and as columns."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from bench.widgets import a_world
from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace
from minikafka.viz.kit.labels import span
from minikafka.viz.kit.log_columns import NEVER_ENDED, LogColumns, Steps
from minikafka.viz.kit.log_events import tell
from tests.viz.conftest import Teller, cluster, write_alone


def test_the_moments_that_the_theatre_marks_have_words(story: LogColumns) -> None:
    assert [*filter(None, story.moments.text)] == [
        "topic orders is created with 2 partitions",
        "orders-0 is recovered up to 9; 9..10 lost",
        "orders-0 is truncated to 8; 8 lost",
    ]


def test_offsets_are_steps_over_moments(story: LogColumns) -> None:
    lane = story.lanes[0]
    assert lane.log_end.value == [0, 3, 5, 9, 11, 9, 8]
    kinds = [story.moments.kind[moment] for moment in lane.log_end.moment]
    assert kinds == ["topic_created", *["append"] * 4, "recovered", "truncate"]
    assert lane.high_watermark.value == [0, 3, 5, 9, 8]
    assert lane.log_start.value == [0, 1, 3]
    assert lane.readers["billing"].value == [0, 3]
    assert lane.log_end.at(0) is None
    assert lane.log_end.at(story.moments.kind.index("roll")) == 3


def test_the_leaders_epoch_comes_from_the_appends(story: LogColumns) -> None:
    lane = story.lanes[0]
    assert (lane.epoch.moment, lane.epoch.value) == ([1], [4])


def test_nothing_is_said_of_a_leader_that_the_trace_does_not_name() -> None:
    trace = Trace()
    trace.add("n", "append", {"topic": "t", "partition": 0, "base_offset": 0,
                              "last_offset": 0, "size_bytes": 70})  # fmt: skip
    lane = tell(trace).lanes[0]
    assert lane.epoch.value == []


def test_partitions_that_come_later_have_lanes_and_a_moment() -> None:
    trace = Trace()
    trace.add("n", "topic_created", {"topic": "t", "partitions": 1, "leader_epoch": 0})
    trace.add("n", "partitions_created", {"topic": "t", "partitions": 2, "leader_epoch": 0})
    story = tell(trace)
    assert story.moments.text[1] == "topic t now has 2 partitions"
    assert [lane.log_end.at(0) for lane in story.lanes] == [0, None]
    assert [lane.epoch.at(1) for lane in story.lanes] == [0, 0]


def test_clients_stand_at_the_broker_that_they_asked() -> None:
    """Three brokers that know nothing of each other each have a topic of the same name."""
    story = tell(a_world(500, brokers=3, producers=3, consumers=3))
    readers = {lane.broker: list(lane.readers) for lane in story.lanes}
    assert readers == {f"broker-{n}": [f"billing-{n}"] for n in (1, 2, 3)}
    for lane in story.lanes:
        (read,) = lane.readers.values()
        assert read.last <= lane.log_end.last
        assert lane.log_end.moment[0] == lane.epoch.moment[0], "it begins with its own topic"


@pytest.mark.slow
def test_what_the_story_says_is_what_the_brokers_have() -> None:
    """Covers segment rolls and deletion, a crash that loses a DeleteRecords, and topic deletion."""
    sim = Simulator(seed=3)
    broker, admin = sim.broker(), sim.admin()
    small = {"internal.segment.bytes": "4096", "flush.messages": "1"}
    admin.create_topics([NewTopic("orders", configs={**small, "retention.bytes": "12000"})])
    producer = sim.producer()

    def write(count: int) -> None:
        for _ in range(count):
            producer.send("orders", b"x" * 500).result()

    write(60)
    sim.run(400_000)
    agree(sim, broker)
    admin.delete_records({("orders", 0): 55})
    agree(sim, broker)
    broker.crash()
    broker.restart()
    assert agree(sim, broker).log_start_offset < 55
    assert "it starts at" in tell(sim.trace or Trace()).moments.text[-1]
    write(4)
    admin.delete_topics(["orders"])
    assert tell(sim.trace or Trace()).lanes[0].log_end.at(10_000) is None
    admin.create_topics([NewTopic("orders")])
    write(2)
    assert agree(sim, broker).log_end_offset == 2


def agree(sim: Simulator, broker: Any) -> Any:
    """Compare the end of the story with the broker; returns the broker's state."""
    assert sim.trace is not None
    lane, now = tell(sim.trace).lanes[0], sim.trace.events[-1].time
    (partition,) = [p for p in broker.statistics().partitions if p.topic == "orders"]
    segments = lane.segments
    alive = [base for base, gone in zip(segments.base, segments.gone, strict=True) if gone < 0]
    bases = [segment.base_offset for segment in partition.segments]
    told = (lane.log_start.last, lane.high_watermark.last, lane.log_end.last,
            sorted(alive))  # fmt: skip
    assert told == (partition.log_start_offset, partition.high_watermark,
                    partition.log_end_offset, bases), now  # fmt: skip
    return partition


def test_a_chosen_topic_and_internal_topics() -> None:
    trace = Trace()
    for topic in ("a", "b", "__cluster_metadata"):
        trace.add("n", "append", {"topic": topic, "partition": 0, "base_offset": 7,
                                  "last_offset": 7, "size_bytes": 70})  # fmt: skip
    assert [lane.name for lane in tell(trace).lanes] == ["a-0", "b-0"]
    chosen = tell(trace, topics=["__cluster_metadata"])
    assert [lane.name for lane in chosen.lanes] == ["__cluster_metadata-0"]
    assert chosen.lanes[0].log_end.last == 8


def test_an_empty_trace_has_an_empty_story() -> None:
    story = tell(Trace())
    assert (story.lanes, story.last) == ([], -1)


@pytest.mark.slow
def test_a_long_story_is_told_quickly_enough_to_redraw() -> None:
    trace = Trace()
    for offset in range(5_000):
        trace.now += 100
        trace.add("n", "append", {"topic": "t", "partition": 0, "base_offset": offset,
                                  "last_offset": offset, "size_bytes": 70})  # fmt: skip
        trace.add("n", "high_watermark", {"topic": "t", "partition": 0, "offset": offset + 1})
    story = tell(trace)
    assert story.lanes[0].log_end.last == 5_000
    assert story.last == 9_999


def test_words_for_numbers() -> None:
    assert (span(4, 5), span(4, 7)) == ("4", "4..6")


def test_steps_keep_only_changes() -> None:
    steps = Steps()
    for moment, value in ((1, 5), (2, 5), (3, 6)):
        steps.set(moment, value)
    assert (steps.moment, steps.value, steps.last) == ([1, 3], [5, 6], 6)


def test_viz_reads_no_files_of_its_own_for_a_story() -> None:
    """The columns are a pure function of the trace: nothing in log_events.py does I/O."""
    source = Path(tell.__code__.co_filename).read_text(encoding="utf-8")
    assert "open(" not in source.replace("_open(", "")


@pytest.mark.slow
def test_what_a_deposed_leader_wrote_alone() -> None:
    sim, send = cluster()
    before = tell(sim.trace or Trace()).last
    write_alone(sim, send)
    sim.heal()
    sim.run(5_000)
    story = tell(sim.trace or Trace())
    assert [*filter(None, story.moments.text[before + 1 :])] == [
        "broker-1 leads orders-0 in epoch 1",
        "orders-0 on broker-3 is truncated to 6; 6..7 had not been committed",
        "orders-0: broker-3 is in sync again",
    ]


def test_a_cluster_has_a_lane_only_where_there_is_a_log() -> None:
    sim = Simulator(seed=3)
    sim.cluster(brokers=3)
    sim.admin().create_topics([NewTopic("lonely", 3, 1)])
    sim.run(100)
    lanes = tell(sim.trace or Trace()).lanes
    assert [lane.partition for lane in lanes] == [0, 1, 2]
    assert len({lane.broker for lane in lanes}) == 3


def test_a_follower_begins_anew_where_its_leaders_log_begins() -> None:
    run = Teller()
    run.log("leads", leader_epoch=0, isr=(1, 2), offset=0)
    run.event("follows", "broker-2", topic="orders", partition=0, leader=1, leader_epoch=0)
    run.event("truncate", "broker-2", topic="orders", partition=0, offset=12)
    story = tell(run.trace)
    assert story.moments.text[-1] == "orders-0 on broker-2 restarts at 12"
    lane = story.lanes[1]
    ends = [steps.last for steps in (lane.log_start, lane.high_watermark, lane.log_end)]
    assert ends == [12, 12, 12]
    assert lane.segments.base == [0, 12]
    assert lane.segments.gone == [story.last, NEVER_ENDED]
