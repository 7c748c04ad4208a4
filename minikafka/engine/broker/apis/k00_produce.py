"""Produce: append each batch to its partition, and return its offset.

Versions: 3 to 13 (0 to 2 are advertised and refused, see k18_api_versions).
KIPs: KIP-98 (idempotence), KIP-467 (error messages), KIP-516 (topic ids, from 13).

Batches stay opaque: records are decoded only if a topic's config requires it (validate.py). With
acks=all, the response waits until every in-sync replica has the records (delayed_produce.py). With
one replica, a written record is already committed, so the broker responds immediately, as with
acks=1. With acks=0 there is no response, so the only way to report an error is to close the
connection.

Before a transaction's first batch in a partition, the leader asks the coordinator whether the
partition belongs to that transaction. From version 12 on, this also adds it (KIP-890).
"""

from __future__ import annotations

from functools import partial
from struct import Struct
from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.delayed_produce import DelayedProduce, Waiting
from minikafka.engine.controller.quotas import PRODUCER_BYTE_RATE
from minikafka.engine.log.directory import EPOCHS_PER_TURN
from minikafka.engine.log.validate import NotOneBatch, RecordsRefused
from minikafka.engine.replica.partition import Partition
from minikafka.engine.transaction.coordinator import TEMPORARY, refusal_for
from minikafka.node import Closed, Request
from minikafka.record.batch import CODEC_MASK, HEADER_BYTES, MAGIC, TRANSACTIONAL
from minikafka.record.compression import Compression
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.produce import (
    BatchIndexAndErrorMessage,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from minikafka.wire.types import Buffer

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.disk.files import Bytes

NONE = int(ErrorCode.NONE)
ZSTD = int(Compression.ZSTD)
TOPIC_ID_VERSION = 13
ADDING_VERSION = 12
ABORTABLE_VERSION = 11
ZSTD_VERSION = 7
ADMIN_CLIENT_ID = "__admin_client"
"""The client id that may write to internal topics (Kafka's AdminUtils)."""

ERRORS_WITH_LOG_START = {
    ErrorCode.INVALID_RECORD,
    ErrorCode.INVALID_TIMESTAMP,
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.NOT_ENOUGH_REPLICAS,
}
"""With these errors, Kafka also returns the log start offset. It does so for every log error except
size and checksum errors (ReplicaManager.appendRecordsToLeader)."""

Verified = dict[Partition, ErrorCode]
"""For each partition with a transactional batch, the coordinator's answer."""

MAGIC_AT = 16
MAGIC_ATTRIBUTES = Struct(">b4xh")
PRODUCER = Struct(">21xh20xqhi")  # attributes, producer id, epoch, base sequence


def handle(
    broker: Broker, now: int, request: Request, verified: Verified | None = None
) -> ProduceResponse | None:
    body: ProduceRequest = request.body
    version, acks = request.version, body.acks
    is_narrow = len(body.topic_data) == 1 and len(body.topic_data[0].partition_data) == 1
    if verified is None:
        if acks != 0 and not is_narrow and maybe_prepare_logs(broker, now, request):
            return None
        if body.transactional_id is not None:
            verify(broker, now, request, body.transactional_id)
            return None
    errors = size_bytes = 0
    topics = []
    waiting: list[Waiting] = []
    for topic in body.topic_data:
        key = topic.topic_id if version >= TOPIC_ID_VERSION else topic.name
        results = []
        for data in topic.partition_data:
            records: Any = data.records  # bytes; only outgoing records can be file slices
            try:
                if not -1 <= acks <= 1:
                    raise KafkaError(ErrorCode.INVALID_REQUIRED_ACKS, f"acks = {acks}")
                partition = broker.replicas.partition(key, data.index)
                if partition.is_internal and request.client_id != ADMIN_CLIENT_ID:
                    raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"{partition} is internal")
                check_records(records, version, body.transactional_id)
                if verified is not None:
                    check_verified(records, verified.get(partition), version)
                if broker.refusals.codes:
                    broker.refusals.check(key, partition, records, now)
                appended = partition.append(records, now, acks)
            except KafkaError as error:
                errors += 1
                reason = broker.refusals.error_for(key, data.index, records, error, now)
                results.append(refusal(broker, key, data.index, reason))
                continue
            broker.changed(partition)
            size_bytes += len(records)
            first, last, time_ms, log_start, _, _, _ = appended
            # Keyword arguments would double the cost of each of the three objects per request.
            result = PartitionProduceResponse(data.index, NONE, first, time_ms, log_start)
            results.append(result)
            if acks and not broker.rules.acknowledges(acks, last + 1, partition.high_watermark):
                waiting.append(Waiting(result, partition, last + 1, acks))
        if results:
            topics.append(TopicProduceResponse(topic.name, topic.topic_id, results))
    throttle_ms = 0
    if broker.image.quotas:
        throttle_ms = broker.quotas.charge(PRODUCER_BYTE_RATE, request, size_bytes, now)
    if acks == 0:
        if errors:  # there is no response that could report them
            why = f"{errors} partitions failed in a produce with acks=0"
            broker.outbox.append(Closed(request.channel, why))
            broker.access.forget(request.channel)
        else:
            broker.respond(now, request, None, throttle_ms)
        return None
    response = ProduceResponse(topics, throttle_ms)
    if errors and version >= TOPIC_ID_VERSION:
        add_current_leaders(broker, request, response)
    if waiting:
        DelayedProduce(broker, request, response, waiting, now).park()
        return None
    return response


def maybe_prepare_logs(broker: Broker, now: int, request: Request) -> bool:
    """Put off a request that begins a leader epoch in many logs, and prepare a slice of them.

    Each of those logs has to write a checkpoint first. After a failover, there may be thousands.
    With acks=0 a request cannot wait: its sender may reset the connection, which drops the rest.
    """
    body: ProduceRequest = request.body
    by_id = request.version >= TOPIC_ID_VERSION
    unprepared = [
        partition
        for topic in body.topic_data
        for data in topic.partition_data
        if (partition := broker.replicas.find(topic.topic_id if by_id else topic.name, data.index))
        and partition.leadership is not None
        and partition.log.epochs.saved != partition.leader_epoch
    ]
    if len(unprepared) <= EPOCHS_PER_TURN:
        return False
    for partition in unprepared[:EPOCHS_PER_TURN]:
        partition.log.begin_epoch(partition.leader_epoch, partition.log.log_end_offset)

    broker.timers.at(now + 1, partial(resume, broker, request))
    return True


def resume(broker: Broker, request: Request, now: int, verified: Verified | None = None) -> None:
    """Handle a request that had to wait before its append."""
    try:
        # A topic id that was unknown when the request arrived has not been checked yet.
        admitted = broker.access.admit(now, request) if broker.has_authorizer else request
        if admitted and (response := handle(broker, now, admitted, verified)) is not None:
            broker.respond(now, request, response)
    except Exception as error:
        broker.report_bug(request, error)


def verify(broker: Broker, now: int, request: Request, transactional_id: str) -> None:
    """Ask the coordinator about the request's transactional batches, and then resume."""
    body: ProduceRequest = request.body
    sequences: dict[Partition, int] = {}
    producers: dict[tuple[int, int], None] = {}
    for topic in body.topic_data:
        key = topic.topic_id if request.version >= TOPIC_ID_VERSION else topic.name
        for data in topic.partition_data:
            partition = broker.replicas.find(key, data.index)
            records = data.records if isinstance(data.records, Buffer) else b""
            if partition and partition.leadership and len(records) >= HEADER_BYTES:
                attributes, producer_id, epoch, sequence = PRODUCER.unpack_from(records)
                if attributes & TRANSACTIONAL:
                    sequences.setdefault(partition, sequence)
                    producers[producer_id, epoch] = None

    def then(now: int, refused: dict[Partition, ErrorCode]) -> None:
        resume(broker, request, now, dict.fromkeys(sequences, ErrorCode.NONE) | refused)

    if len(producers) == 1:
        producer = transactional_id, *next(iter(producers))
        adds = request.version >= ADDING_VERSION
        broker.transactions.verify(producer, sequences, adds, then, now)
    else:
        then(now, dict.fromkeys(sequences, ErrorCode.INVALID_PRODUCER_ID_MAPPING))


def check_verified(records: Bytes, code: ErrorCode | None, version: int) -> None:
    """Raise KafkaError for a transactional batch that its coordinator has not confirmed."""
    _, attributes = MAGIC_ATTRIBUTES.unpack_from(records, MAGIC_AT)
    if code == ErrorCode.NONE or not attributes & TRANSACTIONAL:
        return
    if code is None:  # this broker did not lead the partition when the request arrived
        raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if code in TEMPORARY:  # every client retries this error
        why = f"the transaction could not be verified: {code.name}"
        raise KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS, why)
    why = "Partition was not added to the transaction"
    is_missing = code == ErrorCode.TRANSACTION_ABORTABLE
    raise KafkaError(refusal_for(code, version >= ABORTABLE_VERSION), why if is_missing else None)


def add_current_leaders(broker: Broker, request: Request, response: ProduceResponse) -> None:
    """Add the current leader to the response if the producer used the wrong broker (KIP-951).

    Version 10 has this field too, but uses topic names, which may now refer to a recreated topic.
    """
    leaders = []
    for topic in response.responses:
        for result in topic.partition_responses:
            if result.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER:
                result.current_leader = broker.leader_of(topic.topic_id, result.index)
                leaders.append(result.current_leader.leader_id)
    response.node_endpoints = broker.addresses_of(leaders, request.channel)


def check_records(records: Bytes | None, version: int, transactional_id: str | None) -> None:
    """Check that this API version allows this kind of batch. The log does not check that.

    Raises KafkaError. See Kafka's ProduceRequest.validateRecords.
    """
    if records is None or len(records) < HEADER_BYTES:
        raise NotOneBatch(ErrorCode.INVALID_RECORD, "expected one batch per partition")
    magic, attributes = MAGIC_ATTRIBUTES.unpack_from(records, MAGIC_AT)
    if magic != MAGIC:
        is_old_format = 0 <= magic < MAGIC  # any other value was never a valid format
        code = ErrorCode.INVALID_RECORD if is_old_format else ErrorCode.CORRUPT_MESSAGE
        raise NotOneBatch(code, f"batches must have magic {MAGIC}, not {magic}")
    if version < ZSTD_VERSION and attributes & CODEC_MASK == ZSTD:
        raise KafkaError(
            ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, f"zstd requires version {ZSTD_VERSION}"
        )
    if attributes & TRANSACTIONAL and transactional_id is None:
        raise KafkaError(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            "a transactional batch requires a transactional id",
        )


def refusal(
    broker: Broker, key: str | bytes, index: int, error: KafkaError
) -> PartitionProduceResponse:
    """The response for a partition to which nothing was written."""
    result = PartitionProduceResponse(
        index=index, error_code=error.code, base_offset=-1, error_message=error.message
    )
    if isinstance(error, RecordsRefused):
        result.record_errors = [
            BatchIndexAndErrorMessage(*record_error) for record_error in error.record_errors
        ]
    if error.code in ERRORS_WITH_LOG_START and not isinstance(error, NotOneBatch):
        result.log_start_offset = broker.replicas.partition(key, index).log.log_start_offset
    return result
