"""Finds offsets by time, for ListOffsets. Each segment has a time index (index.py)."""

from __future__ import annotations

from minikafka.engine.log.index import NO_TIMESTAMP
from minikafka.engine.log.log import Log
from minikafka.engine.log.segment import FoundTime
from minikafka.engine.log.validate import (
    code_of,
)
from minikafka.record.errors import RecordError
from minikafka.wire.errors import ErrorCode, KafkaError


def offset_for_timestamp(log: Log, timestamp: int) -> FoundTime | None:
    """The first record at or after this timestamp (ms), or None if all are older."""
    try:
        for segment in log.segments:
            if segment.largest[0] >= timestamp:
                found = segment.find_timestamp(timestamp, log.log_start_offset)
                if found is not None and found.offset >= log.complete_to:
                    why = f"{log} has lost records before offset {found.offset}"
                    raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, why)
                if found is not None:
                    return found
    except RecordError as error:
        raise KafkaError(code_of(error), str(error)) from error
    return None


def max_timestamp_offset(log: Log) -> FoundTime | None:
    """The first record with the largest timestamp; None for an empty log.

    Like Kafka, this looks at all records on disk, so the result may lie below the log start
    offset until its segment is deleted.
    """
    found: list[FoundTime] = []
    try:
        for segment in sorted(log.segments, key=lambda segment: -segment.largest[0]):
            if any(each.timestamp > segment.largest[0] for each in found):
                break
            if (newest := segment.find_max_timestamp()) is not None:
                found.append(newest)
    except RecordError as error:
        raise KafkaError(code_of(error), str(error)) from error
    return max(found, key=lambda each: (each.timestamp, -each.offset), default=None)


def earliest(log: Log) -> FoundTime:
    """The log start offset with its epoch, and without a timestamp."""
    epoch = log.epochs.epoch_at(log.log_start_offset)
    return FoundTime(NO_TIMESTAMP, log.log_start_offset, epoch)
