"""The listener gets each committed record once and in order, and leads only when it has all."""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from minikafka.engine.raft import replicated_log
from minikafka.engine.raft.replicated_log import DIRECTORY
from minikafka.engine.raft.snapshots import SnapshotId
from minikafka.record.records import Record
from tests.engine.raft.by_hand import Node


@pytest.fixture(autouse=True)
def one_batch_per_turn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replicated_log, "SLICE_BYTES", 1)


def test_records_that_are_committed_during_a_delivery_come_after_it() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1 b1 c1", high_watermark=3)
    assert (node.applied, node.applied_end, node.raft.is_caught_up) == (["a1"], 1, False)
    node.answer_fetch("d1 e1", high_watermark=4)
    node.wait(1)
    assert node.applied == ["a1", "b1", "c1", "d1"]


def test_a_listener_leads_only_after_it_has_all_earlier_records() -> None:
    node = Node("a1 b1", kraft_version=0).lead()
    assert not node.raft.leads
    node.catch_up(2)
    assert not node.raft.leads
    node.wait(1)
    assert [each for each in node.leaders if each[0] == 1] == [(1, 2, 3)]


def test_a_listener_leads_only_after_the_first_commit_of_its_epoch() -> None:
    node = Node().follow(2, epoch=1)
    node.answer_fetch("a1 b1", high_watermark=2)
    node.lead().wait(1)
    assert (node.applied, node.raft.leads) == (["a1", "b1"], False)


def test_a_listener_is_told_once_that_it_leads() -> None:
    node = Node("a1 b1", voters=(1,), kraft_version=0)
    node.append("c1")
    assert node.leaders == [(1, 1, 2)]


def test_the_records_of_one_decision_arrive_together() -> None:
    node = Node().lead()
    node.catch_up(2)
    node.append("a1", "b1")
    node.catch_up(2)
    assert node.applied == ["a1", "b1"]


def test_what_a_listener_appends_does_not_overtake_what_it_is_reading() -> None:
    class Reacting(Node):
        def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
            if end_offset == 1:
                self.append("b1")
            super().on_committed(records, end_offset, now)

    node = Reacting(voters=(1,), kraft_version=0)
    node.append("a1")
    assert node.applied == ["a1", "b1"]


def test_a_node_stops_rather_than_skip_a_record_that_it_cannot_apply() -> None:
    class Failing(Node):
        def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
            if end_offset == 1:
                raise ValueError("unknown record")
            super().on_committed(records, end_offset, now)

    node = Failing(voters=(1,), kraft_version=0)
    with pytest.raises(ValueError, match="unknown record"):
        node.append("a1")
    node.append("b1")
    assert node.applied == []
    with pytest.raises(RuntimeError, match="cannot be applied"):
        node.wait(0)


def test_a_snapshot_covers_only_what_the_listener_has() -> None:
    node = Node().follow(2, epoch=2)
    node.answer_fetch("a1 b2 c2", high_watermark=2)
    assert node.take_snapshot()
    node.wait(5)
    assert node.files.exists(f"{DIRECTORY}/{SnapshotId(1, 1).name}.checkpoint")
    node.lose_power()
    node.answer_fetch(high_watermark=3)
    node.wait(1)
    assert node.applied == ["a1", "b2", "c2"]
