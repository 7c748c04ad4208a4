"""Storage: when a log begins a new file, and what it forgets.

      00…00.log  ████████    closed: retention deletes it whole, or compaction copies part of it
      00…08.log  ████████    closed
      00…16.log  █████       active: all appends go here

No record is ever changed in its file. A log is cut into *segments* so that it can still shrink.
"""

from __future__ import annotations

from typing import Literal


def rolls(
    size_bytes: int,
    batch_bytes: int,
    age_ms: int,
    is_index_full: bool,
    segment_bytes: int,
    segment_ms: int,
) -> bool:
    """Whether a batch goes into a new segment. The active one has `size_bytes`, and is not empty.

    `age_ms` is how much later this batch is than the segment's first, by their timestamps. A
    follower decides once for each fetched chunk, so its files can differ from the leader's.

    >>> rolls(900, 200, age_ms=5, is_index_full=False, segment_bytes=1_000, segment_ms=60_000)
    True

    Without it: the log is one growing file. Its old records share that file with the newest one, so
    retention never deletes them, and the cleaner never sees them.
    In Kafka: `LogSegment.shouldRoll`.
    """
    return size_bytes + batch_bytes > segment_bytes or age_ms > segment_ms or is_index_full


def retention_reason(
    size_bytes: int, age_ms: float, log_bytes: int, retention_bytes: int, retention_ms: int
) -> Literal["retention.bytes", "retention.ms"] | None:
    """Why the oldest segment is deleted, or None if it stays. A limit of -1 means none.

    Either limit is enough: the log has `retention.bytes` even without the segment, or the segment's
    *newest* record is older than `retention.ms`. Its records may never have been read.

    >>> retention_reason(400, age_ms=50, log_bytes=1_300, retention_bytes=1_000, retention_ms=-1)
    >>> retention_reason(400, age_ms=50, log_bytes=1_400, retention_bytes=1_000, retention_ms=-1)
    'retention.bytes'

    Without it: the disk fills up. A rule that deletes too early takes records from slow consumers.
    In Kafka: `UnifiedLog.deleteRetentionSizeBreachedSegments` and
    `deleteRetentionMsBreachedSegments`.
    """
    if 0 <= retention_bytes <= log_bytes - size_bytes:
        return "retention.bytes"
    if 0 <= retention_ms < age_ms:
        return "retention.ms"
    return None


def compaction_reason(
    offset: int,
    latest_offset: int | None,
    is_aborted: bool,
    is_tombstone: bool,
    is_past_horizon: bool,
) -> Literal["aborted", "no key", "replaced", "expired"] | None:
    """Why the cleaner removes a record, or None if it stays.

    `latest_offset` is that of the last record with the same key; None for a record without a key.

    >>> compaction_reason(2, 5, is_aborted=False, is_tombstone=False, is_past_horizon=False)
    'replaced'

    A tombstone, which is a null value, deletes its key. It stays for `delete.retention.ms` after
    its first cleaning, so that a reader who has seen the old value also sees the deletion.

    >>> compaction_reason(5, 5, is_aborted=False, is_tombstone=True, is_past_horizon=False)

    Without it: the log grows with each update. If tombstones go at once, a reader that is behind
    keeps deleted keys for ever.
    In Kafka: `Cleaner.shouldRetainRecord`.
    """
    if is_aborted:
        return "aborted"
    if latest_offset is None:
        return "no key"  # it was written before the topic became compacted
    if latest_offset > offset:
        return "replaced"
    return "expired" if is_tombstone and is_past_horizon else None
