"""The logs at the end of a trace: their offsets, files, roles and readers."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from bench.widgets import a_world
from minikafka import tiny
from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace, trace_of
from minikafka.viz.final_logs import Lane, final_logs
from tests.viz.conftest import Teller


def offsets_of(lane: Lane) -> tuple[int, int, int]:
    return lane.log.start.last, lane.log.high_watermark.last, lane.log.end.last


def appended(*topics: str) -> Trace:
    trace = Trace()
    for topic in topics:
        trace.add("n", "append", {"topic": topic, "partition": 0, "base_offset": 7,
                                  "last_offset": 7, "size_bytes": 70})  # fmt: skip
    return trace


def test_the_offsets_the_readers_and_the_epoch_of_a_log(trace: Trace) -> None:
    lane = final_logs(trace)[0]
    assert offsets_of(lane) == (3, 8, 8) and lane.leads == 4
    assert lane.readers == {"billing": 3, "audit": 2}


def test_nothing_is_said_of_a_leader_that_the_trace_does_not_name() -> None:
    assert final_logs(appended("t"))[0].leads is None


def test_partitions_that_come_later_have_lanes() -> None:
    trace = Trace()
    trace.add("n", "topic_created", {"topic": "t", "partitions": 1, "leader_epoch": 0})
    trace.add("n", "partitions_created", {"topic": "t", "partitions": 2, "leader_epoch": 0})
    assert [(lane.log.end.last, lane.leads) for lane in final_logs(trace)] == [(0, 0)] * 2


def test_clients_stand_at_the_broker_that_they_asked() -> None:
    """Three brokers that know nothing of each other each have a topic of the same name."""
    lanes = final_logs(a_world(500, brokers=3, producers=3, consumers=3))
    readers = {lane.broker: list(lane.readers) for lane in lanes}
    assert readers == {f"broker-{n}": [f"billing-{n}"] for n in (1, 2, 3)}
    assert all(at <= lane.log.end.last for lane in lanes for at in lane.readers.values())


@pytest.mark.slow
def test_the_logs_are_those_that_the_brokers_have() -> None:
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
    write(4)
    admin.delete_topics(["orders"])
    assert final_logs(trace_of(sim)) == []
    admin.create_topics([NewTopic("orders")])
    write(2)
    assert agree(sim, broker).log_end_offset == 2


def agree(sim: Simulator, broker: Any) -> Any:
    """Compare the end of the trace with the broker; returns the broker's state."""
    (lane,) = final_logs(trace_of(sim))
    (own,) = [each for each in broker.statistics().partitions if each.topic == "orders"]
    assert offsets_of(lane) == (own.log_start_offset, own.high_watermark, own.log_end_offset)
    assert lane.bases == [segment.base_offset for segment in own.segments]
    return own


def test_a_chosen_topic_and_internal_topics() -> None:
    trace = appended("a", "b", "__cluster_metadata")
    assert [lane.partition.name for lane in final_logs(trace)] == ["a-0", "b-0"]
    (chosen,) = final_logs(trace, ["__cluster_metadata"])
    assert (chosen.partition.name, chosen.log.end.last) == ("__cluster_metadata-0", 8)


def test_an_empty_trace_has_no_logs() -> None:
    assert final_logs(Trace()) == []


def test_a_cluster_has_a_lane_only_where_there_is_a_log() -> None:
    sim = Simulator(seed=3)
    sim.cluster(brokers=3)
    sim.admin().create_topics([NewTopic("lonely", 3, 1)])
    sim.run(100)
    lanes = final_logs(trace_of(sim))
    assert [lane.partition.index for lane in lanes] == [0, 1, 2]
    assert len({lane.broker for lane in lanes}) == 3


def test_a_follower_begins_anew_where_its_leaders_log_begins() -> None:
    run = Teller()
    run.log("leads", leader_epoch=0, isr=(1, 2), offset=0)
    run.event("follows", "broker-2", topic="orders", partition=0, leader=1, leader_epoch=0)
    run.event("truncate", "broker-2", topic="orders", partition=0, offset=12)
    lane = final_logs(run.trace)[1]
    assert offsets_of(lane) == (12, 12, 12) and lane.bases == [12]


def test_a_tiny_broker_that_restarts_with_an_empty_log_has_lost_its_records():
    sim = mk.Simulator(seed=7)
    (broker,) = tiny.cluster(sim, 1, ())
    sim.producer().send("orders", b"tea").result()
    files = broker.node.files
    broker.kill()
    files.rot(f"orders-0/{0:020}.log", 65)
    broker.restart()
    sim.run(1_000)
    assert [row["fate"] for row in sim.records()] == ["lost"]
    assert final_logs(sim.trace)[0].log.end.last == 0
