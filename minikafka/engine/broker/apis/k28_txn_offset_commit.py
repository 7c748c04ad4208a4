"""TxnOffsetCommit: commit a group's offsets as part of a transaction.

Versions: 0 to 5. KIPs: KIP-98, KIP-447 (the consumer's generation, from 3), KIP-890 (from 4).

The offsets are a transactional batch in `__consumer_offsets`, so they count only if its marker
commits them. Like any such batch, it is verified with the transaction coordinator first. From
version 5 on, that also adds the partition to the transaction.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k08_offset_commit import existing, java_length
from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue
from minikafka.engine.replica.partition import Partition
from minikafka.engine.transaction.coordinator import TEMPORARY, error_for, refusal_for
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

ABORTABLE_VERSION = 4
ADDING_VERSION = 5


def handle(broker: Broker, now: int, request: Request) -> TxnOffsetCommitResponse | None:
    body: TxnOffsetCommitRequest = request.body
    response, records, pending = TxnOffsetCommitResponse(), [], []
    for topic in body.topics:
        entries: list[TxnOffsetCommitResponsePartition] = []
        response.topics.append(TxnOffsetCommitResponseTopic(topic.name, entries))
        for each in topic.partitions:
            index, metadata = each.partition_index, each.committed_metadata or ""
            entries.append(entry := TxnOffsetCommitResponsePartition(index))
            try:
                topic_id = existing(broker.image, topic.name, index).topic_id
                if java_length(metadata) > broker.config.offset_metadata_max_bytes:
                    raise KafkaError(ErrorCode.OFFSET_METADATA_TOO_LARGE)
            except KafkaError as error:
                entry.error_code = error.code
                continue
            pending.append(entry)
            offset, epoch = each.committed_offset, each.committed_leader_epoch
            value = OffsetCommitValue(offset, epoch, metadata, now // MS, -1, topic_id)
            records.append(GroupRecord(OffsetCommitKey(body.group_id, topic.name, index), value))
    if not pending:
        return response

    def reply(now: int, result: ErrorCode | KafkaError) -> None:
        for entry in pending:
            entry.error_code = error_for(result, knows_fenced=False)
        broker.respond(now, request, response)

    def write(now: int, refused: dict[Partition, ErrorCode]) -> None:
        for code in refused.values():
            # NOT_COORDINATOR would make the producer look for the group's coordinator again.
            code = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if code in TEMPORARY else code
            reply(now, KafkaError(refusal_for(code, request.version >= ABORTABLE_VERSION)))
            return
        broker.groups.execute(
            now, body.group_id, lambda shard: shard.commit_in_transaction(body, records, now), reply
        )

    try:
        partition = broker.groups.shard(body.group_id).log.partition
    except KafkaError as error:
        reply(now, error)
    else:
        producer = body.transactional_id, body.producer_id, body.producer_epoch
        adds = request.version >= ADDING_VERSION
        broker.transactions.verify(producer, {partition: 0}, adds, write, now)
    return None
