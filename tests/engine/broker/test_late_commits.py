"""Metadata stays invisible until committed, even if commits lag as in a multi-node quorum."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from minikafka.engine.replica.decisions import DecisionLog
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.engine.broker.talk import Client, Conversation


class LateLog:
    """The broker's metadata log, committed only as far as the test says."""

    def __init__(self, log: DecisionLog[Any]) -> None:
        self.log = log
        self.high_watermark = log.high_watermark

    @property
    def log_end_offset(self) -> int:
        return self.log.log_end_offset

    def append(self, records: Sequence[Any], now: int) -> int:
        return self.log.append(records, now)


class Late:
    def __init__(self, broker: Conversation) -> None:
        self.broker = broker
        self.log = LateLog(broker.broker.decisions.log)
        broker.broker.decisions.log = self.log

    def commit(self) -> None:
        self.log.high_watermark = self.log.log_end_offset
        self.broker.broker.decisions.advance(self.broker.now)
        self.broker.turn([])


@pytest.fixture
def late(broker: Conversation) -> Late:
    return Late(broker)


def creation(name: str, timeout_ms: int = 60_000) -> CreateTopicsRequest:
    wish = CreatableTopic(name=name, num_partitions=1, replication_factor=1)
    return CreateTopicsRequest(topics=[wish], timeout_ms=timeout_ms)


def topics(broker: Conversation) -> list[str]:
    return [topic.name for topic in broker.ask(MetadataRequest(topics=None), 12).topics]


def test_a_topic_is_there_for_others_when_it_is_committed(broker: Conversation, late: Late) -> None:
    before = topics(broker)
    first, second = Client("first"), Client("second")
    broker.send(creation("new"), 7, first)
    broker.send(creation("new"), 7, second)
    assert (first.answers, second.answers, topics(broker)) == ([], [], before)
    assert not (broker.root / "new-0").exists()
    late.commit()
    assert first.answers[0].topics[0].error_code == ErrorCode.NONE
    assert second.answers[0].topics[0].error_code == ErrorCode.TOPIC_ALREADY_EXISTS
    assert topics(broker) == [*before, "new"]


def test_an_unknown_topic_is_created_once_and_is_unknown_until_it_is_committed(
    broker: Conversation, late: Late
) -> None:
    request = MetadataRequest(topics=[MetadataRequestTopic(name="new")])
    for _ in range(2):
        assert broker.ask(request, 12).topics[0].error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    late.commit()
    assert broker.ask(request, 12).topics[0].error_code == ErrorCode.NONE
    assert len(broker.happened("topic_created")) == 1
    assert broker.happened("topic_not_created") == []


def test_who_has_waited_long_enough_is_told_and_the_topic_may_come_all_the_same(
    broker: Conversation, late: Late
) -> None:
    broker.send(creation("new", timeout_ms=100), 7)
    broker.pass_time(99)
    assert broker.me.answers == []
    broker.pass_time(1)
    assert broker.me.answers.pop().topics[0].error_code == ErrorCode.REQUEST_TIMED_OUT
    late.commit()
    assert "new" in topics(broker)


def test_no_producer_id_is_given_out_before_its_block_is_committed(
    broker: Conversation, late: Late
) -> None:
    asked = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)
    loading = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    assert [broker.ask(asked, 4).error_code for _ in range(2)] == [loading, loading]
    late.commit()
    assert [broker.ask(asked, 4).producer_id for _ in range(2)] == [0, 1]


def test_an_answer_to_somebody_who_has_left_harms_nobody(broker: Conversation, late: Late) -> None:
    gone = Client("gone")
    broker.send(creation("new"), 7, gone)
    broker.hang_up(gone)
    broker.now += MS
    late.commit()
    assert "new" in topics(broker)
