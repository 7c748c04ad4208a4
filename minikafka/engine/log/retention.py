"""Retention deletes whole segments from the start of a log.

A segment is deleted if it is below the log start offset, or if rules/segments.py gives a reason.
Only segments whose records are all committed are considered. See UnifiedLog.deleteOldSegments.

Not done: `local.*` and `remote.*` retention (tiered storage).
Differs: the age of a segment without timestamps is measured from when it was opened; Kafka uses the
file's modification time.
"""

from __future__ import annotations

from minikafka.engine.log.log import Log
from minikafka.node import MS


def apply_retention(log: Log, now: int, high_watermark: int, clock_lead_us: int = 0) -> int:
    """Delete the oldest segments as the config requires. Returns the count. `now` is in µs."""
    date_ms, log_bytes, deleted = (now - clock_lead_us) // MS, log.size_bytes, 0
    while log.segment_end(0) <= high_watermark and (log_bytes or len(log.segments) > 1):
        reason = _reason(log, log_bytes, date_ms)
        if reason is None:
            break
        log.abort_cleaning(reason)
        if len(log.segments) == 1:
            log.roll(now // MS)
        log_bytes -= log.segments[0].size_bytes
        log.advance_log_start_offset(log.base_offsets[1], reason)
        log.remove_segment(0, reason, now)
        deleted += 1
    if deleted:
        log.producers.forget_snapshots(log.base_offsets)
    return deleted


def _reason(log: Log, log_bytes: int, date_ms: int) -> str | None:
    """Why the oldest segment is deleted, or None if it stays."""
    segment, config = log.segments[0], log.config
    if len(log.segments) > 1 and log.base_offsets[1] <= log.log_start_offset:
        return "log start offset"
    if "delete" not in config.cleanup_policy:
        return None
    newest_ms = segment.largest[0] if segment.largest[0] >= 0 else segment.created_ms
    newest_ms = log.calendar.on_clock(newest_ms, date_ms)
    age_ms = date_ms - newest_ms if segment.size_bytes else float("inf")
    return log.rules.retention_reason(
        segment.size_bytes, age_ms, log_bytes, config.retention_bytes, config.retention_ms
    )
