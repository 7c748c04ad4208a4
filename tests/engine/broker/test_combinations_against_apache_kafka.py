"""Unusual combinations of ordinary requests, sent to this broker and to Apache Kafka.

The cases include deleting a topic during a fetch, looking up a timestamp after deleting records,
and using a topic that was never created. The responses must match.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from minikafka.record.builder import BatchBuilder
from minikafka.record.compression import Compression
from minikafka.wire.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from minikafka.wire.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic
from minikafka.wire.messages.produce import ProduceRequest, TopicProduceData
from minikafka.wire.types import ZERO_UUID
from tests.waiting import wait_until

from .judge import TIMEOUT_MS, Judge, Peer, both, comparable, make_topic
from .talk import fetch_request, produce_request
from .test_admin_against_apache_kafka import deletion

MS_2023 = 1_700_000_000_000


def records(*after_ms: int, value: bytes = b"x", **options: Any) -> bytes:
    """A batch with one record per timestamp, in ms from a fixed time in 2023 (None: no
    timestamp).
    """
    batch = BatchBuilder(**options)
    for ms in after_ms:
        batch.append(MS_2023 + ms, None, value, ())
    return batch.build()


def offsets_for(judge: Judge, name: str, *timestamps: int, versions: range = range(11, 12)) -> None:
    for timestamp in timestamps:
        asked = [ListOffsetsPartition(timestamp=timestamp)]
        both(judge, ListOffsetsRequest(topics=[ListOffsetsTopic(name, asked)]), versions)


@pytest.mark.parametrize("codec", [Compression.NONE, Compression.GZIP])
def test_offsets_by_time_after_records_were_deleted(judge: Judge, codec: Compression) -> None:
    name = make_topic(judge, f"times-{codec}", retention_ms=-1)
    for batch in ([1, 9, 5], [9], [3, 3]):
        both(judge, produce_request(records(*batch, compression=codec), name), range(9, 10))
    for start in range(7):
        both(judge, deletion(name, (0, start)), range(2, 3))
        offsets_for(judge, name, -1, -2, -3, -4, *(MS_2023 + ms for ms in (0, 3, 4, 9, 10)))
    offsets_for(judge, name, -1, -2, -3, -4, -5, -6, -7, versions=range(1, 12))


def test_the_largest_timestamp_of_several_segments(judge: Judge) -> None:
    name = make_topic(judge, "segments", retention_ms=-1, segment_bytes=1 << 20)
    for ms in (5, 9, 9, 3):
        both(judge, produce_request(records(ms, value=bytes(700_000)), name), range(9, 10))
    for start in (0, 1, 2, 4):
        both(judge, deletion(name, (0, start)), range(2, 3))
        offsets_for(judge, name, -2, -3)


def test_the_largest_timestamp_of_records_without_any(judge: Judge) -> None:
    name = make_topic(judge, "timeless", retention_ms=-1)
    both(judge, produce_request(records(-1 - MS_2023, -1 - MS_2023), name), range(9, 10))
    offsets_for(judge, name, -3, 0)


def remove(peer: Peer, name: str) -> None:
    asked = DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=TIMEOUT_MS)
    (gone,) = peer.ask(asked, 6).responses
    assert gone.error_code == 0
    wait_until(lambda: described(peer, name).error_code != 0)


def described(peer: Peer, name: str, creates: bool = False) -> Any:
    asked = MetadataRequest([MetadataRequestTopic(name=name)], allow_auto_topic_creation=creates)
    return peer.ask(asked, 12).topics[0]


def while_waiting(peer: Peer, request: FetchRequest, version: int, act: Callable[[], None]) -> Any:
    """The response to a fetch when an event occurs while it is waiting."""
    with ThreadPoolExecutor(1) as threads:
        answer = threads.submit(peer.again_as("reader").ask, request, version)
        time.sleep(0.5)
        assert not answer.done()
        act()
        return comparable(answer.result())


@pytest.mark.parametrize("version", [12, 13, 18])
def test_a_topic_is_deleted_while_a_fetch_waits_for_it(judge: Judge, version: int) -> None:
    name = make_topic(judge, f"read-{version}")
    answers = []
    for peer in judge.peers.values():
        topic_id = peer.id_for(name, version)
        request = fetch_request((0, 0), topic=name, topic_id=topic_id, max_wait_ms=TIMEOUT_MS)
        begun = time.monotonic()
        answers.append(while_waiting(peer, request, version, lambda: remove(peer, name)))  # noqa: B023
        assert time.monotonic() - begun < TIMEOUT_MS / 1000
    assert answers[1] == answers[0]


@pytest.mark.parametrize("version", [12, 13, 18])
def test_a_topic_of_a_fetch_session_is_deleted_and_created_again(
    judge: Judge, version: int
) -> None:
    name = make_topic(judge, f"session-{version}")
    ids = {peer: peer.id_for(name, version) for peer in judge.peers.values()}

    def say(epoch: int, *wanted: tuple[int, int]) -> None:
        def make(peer: Peer) -> FetchRequest:
            return fetch_request(
                *wanted,
                topic=name,
                topic_id=ids[peer],
                session_id=peer.session,
                session_epoch=epoch,
            )

        judge.agree(make, version)

    say(0, (0, 0))
    for peer in judge.peers.values():
        remove(peer, name)
    say(1)
    say(2)
    make_topic(judge, name)
    say(3)


def test_a_topic_that_was_deleted_and_created_again_has_another_id(judge: Judge) -> None:
    name = make_topic(judge, "again")
    old = {peer: peer.ids[name] for peer in judge.peers.values()}
    for _ in range(2):
        for peer in judge.peers.values():
            if described(peer, name).error_code == 0:
                remove(peer, name)
        for version in (13, 18):
            judge.agree(lambda peer: fetch_request((0, 0), topic_id=old[peer]), version)
        judge.agree(lambda peer: produce_request(records(1), topic_id=old[peer]), 13)
        judge.agree(lambda peer: MetadataRequest([MetadataRequestTopic(old[peer], None)]), 12)
        make_topic(judge, name)


def test_metadata_by_ids_and_names_together(judge: Judge) -> None:
    for one, other in (("t", "t"), ("t", "u")):
        for named in (True, False):
            judge.agree(
                lambda peer, one=one, other=other, named=named: MetadataRequest(  # type: ignore[misc]
                    topics=[
                        MetadataRequestTopic(peer.ids[one], other if named else None),
                        MetadataRequestTopic(name=other),
                    ]
                ),
                12,
            )
    unknown = [MetadataRequestTopic(b"x" * 16, "t"), MetadataRequestTopic(name="u")]
    both(judge, MetadataRequest(topics=unknown), range(12, 14))


def test_a_partition_that_is_fetched_twice_in_one_request(judge: Judge) -> None:
    both(judge, fetch_request((0, 9999), (1, 0), (0, 0)), range(4, 13))


def test_topics_without_partitions(judge: Judge) -> None:
    both(judge, ListOffsetsRequest(topics=[ListOffsetsTopic("t", [])]), range(1, 12))
    both(judge, ProduceRequest(acks=-1, topic_data=[TopicProduceData("t")]), range(3, 13))


def test_how_large_a_change_may_be(judge: Judge) -> None:
    for count in (9_999, 10_000):
        topic = CreatableTopic(name="large", num_partitions=count, replication_factor=1)
        both(judge, CreateTopicsRequest(topics=[topic], validate_only=True), range(4, 5))
    grown = CreatePartitionsTopic("t", 10_002, None)  # it has two
    both(judge, CreatePartitionsRequest([grown], TIMEOUT_MS, validate_only=True), range(3, 4))


# --- topics that nobody has created ---


def test_a_topic_whose_name_would_collide_is_not_created_by_asking(judge: Judge) -> None:
    asked = MetadataRequest(topics=[MetadataRequestTopic(name="old_name")])  # beside old.name
    for _ in range(2):
        both(judge, asked, range(4, 14))


@pytest.mark.parametrize(
    "name", ["__consumer_offsets", "__transaction_state", "__share_group_state"]
)
def test_internal_topics(judge: Judge, name: str) -> None:
    for peer in judge.peers.values():
        wait_until(lambda peer=peer: described(peer, name, creates=True).error_code == 0)  # type: ignore[misc]
    kafka, ours = (described(peer, name) for peer in judge.peers.values())
    assert (ours.is_internal, len(ours.partitions)) == (kafka.is_internal, len(kafka.partitions))
    # The judge's have other values for one replica, min.insync.replicas among them.
    keys = [
        *("cleanup.policy", "compression.type", "retention.ms", "segment.bytes"),
        "unclean.leader.election.enable",
    ]
    resource = DescribeConfigsResource(2, name, keys)
    both(judge, DescribeConfigsRequest(resources=[resource], include_synonyms=True), range(1, 5))
    both(judge, produce_request(records(1), name), range(3, 13))
    both(judge, deletion(name, (0, 0)), range(3))
    assert kafka.topic_id != ZERO_UUID
