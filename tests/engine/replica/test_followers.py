"""Other follower cases: consumer reads, out-of-range offsets, many partitions, and restarts."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.broker.settings.config import RACK_SELECTOR
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.list_offsets import (
    LATEST,
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from minikafka.wire.messages.metadata_records import PartitionRecord, TopicRecord
from tests.engine.broker.talk import batch_of, fetch_request, produce_request

from .world import TOPIC_ID, World, log_of, records_of


def ready(**configs: Any) -> World:
    world = World(**configs)
    world.run(300)
    for value in "abc":
        world.produce(value)
        world.run(20)
    world.run(200)
    assert world.acknowledged == {0: "a", 1: "b", 2: "c"}
    return world


def asked(world: World, node_id: int, body: Any, version: int | None = None) -> Any:
    """A broker's response, as soon as it arrives."""
    answers: list[Any] = []
    world.ask(node_id, body, answers.append, version)
    world.run(150)
    return answers.pop()


def fetched(world: World, node_id: int, offset: int = 0, **fields: Any) -> Any:
    request = fetch_request((0, offset), topic_id=TOPIC_ID, **fields)
    return asked(world, node_id, request).responses[0].partitions[0]


def test_a_consumer_reads_from_a_replica_in_its_rack() -> None:
    world = ready(**{"replica.selector.class": RACK_SELECTOR, "broker.rack": "rack-1"})
    told = fetched(world, 1, rack_id="rack-3", max_wait_ms=100)
    assert (told.preferred_read_replica, bytes(told.records)) == (3, b"")
    assert records_of(bytes(fetched(world, 3, rack_id="rack-3").records)) == world.acknowledged
    for rack in ("", "rack-1", "rack-9"):
        told = fetched(world, 1, rack_id=rack)
        assert (told.preferred_read_replica, len(records_of(bytes(told.records)))) == (-1, 3)


def test_a_follower_out_of_sync_is_no_replica_to_read_from() -> None:
    world = ready(**{"replica.selector.class": RACK_SELECTOR, "broker.rack": "rack-1"})
    world.kill(3)
    world.run(400)
    assert fetched(world, 1, rack_id="rack-3").preferred_read_replica == -1


def test_only_the_leader_takes_records_and_knows_the_ends() -> None:
    world = ready()
    request = produce_request(batch_of(b"x"))
    answer = asked(world, 2, request).responses[0].partition_responses[0]
    assert answer.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    request.topic_data[0].topic_id = TOPIC_ID
    answer = asked(world, 2, request, version=13).responses[0].partition_responses[0]
    assert (answer.current_leader.leader_id, answer.current_leader.leader_epoch) == (1, 0)
    assert latest(world, 2).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert latest(world, 1).offset == 3


def latest(world: World, node_id: int) -> Any:
    topic = ListOffsetsTopic("t", [ListOffsetsPartition(0, -1, LATEST)])
    return (
        asked(world, node_id, ListOffsetsRequest(replica_id=-1, topics=[topic]))
        .topics[0]
        .partitions[0]
    )


def test_a_new_leader_says_when_it_does_not_know_the_end_yet() -> None:
    """KIP-207: otherwise a consumer that requests the latest offset could move backwards."""
    world = ready()
    world.produce("d")
    world.run(6)  # acknowledged; the followers have not heard that it is committed
    assert 3 in world.acknowledged
    world.separate(2, 3)
    world.kill(1)
    world.run(310)
    assert world.leader == 2
    assert latest(world, 2).error_code == ErrorCode.OFFSET_NOT_AVAILABLE
    world.heal()
    world.run(500)
    assert latest(world, 2).offset == 4


def test_a_follower_begins_where_the_leaders_log_does() -> None:
    """The follower was offline while the records it needed next were deleted."""
    world = ready()
    world.kill(3)
    world.run(400)
    world.produce("d")
    world.run(20)
    world.machines[1].partition.log.advance_log_start_offset(4)
    world.produce("e")
    world.run(20)
    world.start(3)
    world.run(300)
    log = world.machines[3].partition.log
    assert (log.log_start_offset, log_of(world.machines[3].partition)) == (4, {4: "e"})
    assert world.isr == (1, 2, 3)


def test_a_log_that_begins_within_a_batch_is_copied() -> None:
    world = ready()
    world.kill(3)
    world.run(400)
    world.ask(1, produce_request(batch_of(b"d", b"e", b"f")), lambda answer: None)
    world.run(20)
    world.machines[1].partition.log.advance_log_start_offset(4)
    world.start(3)
    world.run(300)
    log = world.machines[3].partition.log
    assert (log.log_start_offset, log.log_end_offset) == (4, 6)
    assert world.isr == (1, 2, 3)


def test_after_a_crash_the_high_watermark_is_what_was_written_down() -> None:
    world = ready()
    world.run(200)  # the checkpoint's interval
    world.produce("d")
    world.run(6)
    for node_id in (1, 2, 3):
        world.kill(node_id)
    machine = world.machines[2]
    world.separate(2, 0)
    world.elect = lambda has_changed=False: None  # type: ignore[method-assign]  # nobody leads
    world.start(2)
    assert machine.partition.high_watermark == 3
    assert machine.partition.log.log_end_offset == 4, "and nothing is cut"


@pytest.mark.slow
def test_many_partitions_share_one_request_at_a_time() -> None:
    world = World(nodes=2, min_isr=1)
    topic_id = b"m" * 16
    world.metadata.append(TopicRecord(name="many", topic_id=topic_id))
    for index in range(200):
        world.metadata.append(
            PartitionRecord(index, topic_id, [1, 2], [1, 2], [], [], 1, 0, 0, 0, [bytes(16)] * 2)
        )
    world.spread()
    world.run(1000)
    sizes = []
    send = world.send

    def counted(sender: int, receiver: int, body: Any, *rest: Any) -> None:
        if sender == 2 and receiver == 1:
            sizes.append(sum(len(topic.partitions) for topic in body.topics))
        send(sender, receiver, body, *rest)

    world.send = counted  # type: ignore[method-assign]
    for index in range(0, 200, 10):
        request = produce_request(batch_of(b"x" * 100), topic="many", partition=index)
        world.ask(1, request, lambda answer: None)
    world.run(300)
    copies = world.machines[2].broker.replicas
    ends = [copies.partition("many", index).log.log_end_offset for index in range(200)]
    assert ends == [index % 10 == 0 for index in range(200)]
    assert sum(sizes) <= 40, "only what has changed is named"
    assert len(sizes) < 10


def test_a_replica_that_moves_away_is_deleted_and_comes_back_empty() -> None:
    world = ready()
    world.replicas, world.isr, world.leader, world.leader_epoch = (2, 3), (2, 3), 2, 1
    world.publish()
    world.run(100)
    broker = world.machines[1].broker
    assert broker is not None
    assert broker.replicas.find("t", 0) is None
    assert not broker.files.exists("t-0")
    answer = asked(world, 1, produce_request(batch_of(b"x"))).responses[0].partition_responses[0]
    assert answer.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    world.replicas = (2, 3, 1)
    world.publish()
    world.run(500)
    assert world.isr == (2, 3, 1)
    assert log_of(world.machines[1].partition) == world.acknowledged
