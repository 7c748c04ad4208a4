"""Retention deletes whole segments from the start of a log.

A segment is deleted if it is below the log start offset, if the log still has `retention.bytes`
without it, or if its newest record is older than `retention.ms`. Uncommitted records are never
deleted. See Kafka's UnifiedLog.deleteOldSegments.

Not done: `local.*` and `remote.*` retention (tiered storage).
Not done: the age of a segment without timestamps is measured from when it was opened; Kafka uses
the file's modification time.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING

from minikafka.node import MS

if TYPE_CHECKING:
    from minikafka.log.log import Log


def apply_retention(log: Log, now: int, high_watermark: int, date_ms: int) -> int:
    """Returns the number of deleted segments. Timestamps are compared with `date_ms`."""

    def delete_oldest(count: int, reason: str) -> int:
        for deleted in range(count):
            is_last = len(log.segments) == 1
            if log.segment_end(0) > high_watermark or (is_last and log.size_bytes == 0):
                return deleted
            log.abort_cleaning(reason)
            if is_last:
                log.roll(now // MS)
            log.advance_log_start_offset(log.base_offsets[1], reason)
            log.remove_segment(0, reason, now)
        return count

    below_start = bisect_right(log.base_offsets, log.log_start_offset) - 1
    deleted = delete_oldest(below_start, "log start offset")
    if "delete" in log.config.cleanup_policy:
        deleted += delete_oldest(_count_too_large(log), "retention.bytes")
        deleted += delete_oldest(_count_too_old(log, date_ms), "retention.ms")
    if deleted:
        log.producers.forget_snapshots(log.base_offsets)
    return deleted


def _count_too_large(log: Log) -> int:
    """How many of the oldest segments can be deleted while keeping `retention.bytes`."""
    if log.config.retention_bytes < 0:
        return 0
    excess = log.size_bytes - log.config.retention_bytes
    for index, segment in enumerate(log.segments):
        excess -= segment.size_bytes
        if excess < 0:
            return index
    return len(log.segments)


def _count_too_old(log: Log, date_ms: int) -> int:
    """How many of the oldest segments have only records older than `retention.ms`."""
    if log.config.retention_ms < 0:
        return 0
    oldest_kept = date_ms - log.config.retention_ms
    for index, segment in enumerate(log.segments):
        newest = segment.largest[0]
        if segment.size_bytes and (newest if newest >= 0 else segment.created_ms) >= oldest_kept:
            return index
    return len(log.segments)
