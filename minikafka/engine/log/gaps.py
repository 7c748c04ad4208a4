"""Tells the gaps that compaction leaves between segments from segments that are lost.

      00…00.log  ██ █ ·    00…12.log  ██████    (00…24.log is gone)    00…36.log  ████
                      └ gap 10..11: listed            └ gap 24..35: not listed, so it is missing

Each segment ends where the next one begins, unless compaction has removed its last records. Such a
gap is written to `segment-gap-checkpoint` before it exists. Every other gap means that a segment
was removed or cut. A lost first segment leaves no gap, but `leader-epoch-checkpoint` still begins
at its offset, because retention moves that start before it deletes a file.

A compacted log without the file may have any gaps, and they are listed when it opens. But
compaction never leaves a part of a batch, so a segment that ends with one was cut.
replica/manager.py decides what happens to a log with missing records.

If such a log leads, consumers wait at the gap until a complete replica takes over. With
`read_committed`, they get nothing, because the gap may hold abort markers. If that replica will not
return, reassign the partition to the leader alone, or delete the records up to the gap's end. If
the other replica has an earlier gap, it can never take over, so consumers skip the leader's gap.
Keep that replica's directory that ends in `-stray`, because it may have the only copy.

Differs: a gap between two segments counts as missing records, unless `segment-gap-checkpoint` lists
it. Kafka has no such file, and accepts every gap. If Kafka compacts a log that minikafka opens
again later, its new gaps are reported as missing records, once.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.log.checkpoint import SEGMENT_GAPS, read_gaps, write_lines
from minikafka.engine.log.names import LOG_SUFFIX, STRAY_SUFFIX, aside, file_name
from minikafka.record.errors import CorruptBatch

if TYPE_CHECKING:
    from minikafka.engine.log.log import Log
    from minikafka.engine.log.segment import Segment
    from minikafka.files import File

READ_BYTES = 1 << 20


def load_gaps(log: Log) -> None:
    log.gaps = read_gaps(log.files, f"{log.directory}/{SEGMENT_GAPS}", log.emit)


def note_gap(log: Log, start: int, end: int) -> None:
    """Call this before a segment that ends at `start` may be followed by one at `end`."""
    known = log.gaps or {}
    if end > known.get(start, start):
        _save(log, known | {start: end})
    elif log.gaps is None:
        _save(log, {})


def find_missing(log: Log, now_ms: int) -> None:
    """Set `log.missing` for a log that has just been loaded, and report it.

    An empty segment stands in for lost first segments. So the log keeps its start offset, and no
    follower concludes that those records have expired. A cut segment is truncated to its last whole
    batch. Both repairs hide the damage, so the list of gaps is flushed before them.
    """
    is_unknown = log.gaps is None and (log.config.compact or log.cleaned_to is not None)
    first_offsets = [offset for _, offset in log.epochs.entries[:1]]
    start = max(log.log_start_offset, min([*first_offsets, log.base_offsets[0]]))
    gaps, cut = _gaps(log)
    known = gaps if is_unknown else log.gaps or {}
    known = {first: end for first, end in known.items() if first not in cut}
    if start < log.base_offsets[0]:
        gaps = {start: log.base_offsets[0]} | gaps
    log.missing = [
        range(start, end)
        for start, end in gaps.items()
        if end > max(known.get(start, 0), log.log_start_offset)
    ]
    listed = {start: end for start, end in gaps.items() if end <= known.get(start, 0)}
    if log.missing or is_unknown or listed != (log.gaps or {}):
        _save(log, listed)
    if start < log.base_offsets[0]:
        log.segments.insert(0, log.open_segment(start, now_ms))
        log.base_offsets.insert(0, start)
    for segment, size_bytes in cut.values():
        save_tail(log, segment.log, size_bytes)
        segment.log.truncate(size_bytes)
        segment.flush()
    for missing in log.missing:
        reason = "a segment file was removed or cut"
        log.emit_event("records_missing", first=missing[0], last=missing[-1], reason=reason)


def give_up_missing(log: Log) -> None:
    """Go on without the missing records, because no other replica can have them."""
    first = log.missing[0]
    accept_gaps(log, log.missing)
    if first.start <= log.log_start_offset:
        log.advance_log_start_offset(first.stop, "records are missing")


def accept_gaps(log: Log, gaps: list[range]) -> None:
    """Let readers skip these missing records."""
    _save(log, (log.gaps or {}) | {gap.start: gap.stop for gap in gaps})
    log.missing = [known for known in log.missing if known not in gaps]


def last_good_offset(log: Log) -> int:
    """Where to truncate a log with missing records. A damaged segment goes too."""
    segment = log.segments_from(log.complete_to)[0]
    try:
        return segment.load_tail()
    except CorruptBatch:
        return segment.base_offset


def set_aside(log: Log, segments: list[Segment], now: int) -> None:
    """Save the records of segments that the caller removes next. Empty files take their place."""
    stray = aside(log.files, log.directory, now, STRAY_SUFFIX)
    log.files.make_directory(stray)
    for segment in reversed(segments):
        segment.close()
        name = file_name(segment.base_offset) + LOG_SUFFIX
        log.files.rename(f"{log.directory}/{name}", f"{stray}/{name}")
        log.files.open(f"{log.directory}/{name}").close()
    reason = "the leader may lack some of these records; remove them if it has reported no loss"
    log.emit_event("stray", directory=log.directory, renamed=stray, reason=reason)


def save_tail(log: Log, file: File, position: int) -> None:
    """Copy the bytes from `position` on to a file that the broker never removes."""
    copy = log.files.open(f"{file.path}.cut-from-{position}")
    copy.truncate(0)
    for start in range(position, file.size_bytes, READ_BYTES):
        copy.append(file.read(start, READ_BYTES))
        copy.flush()
    copy.close()
    log.emit_event("file_damaged", file=file.path, reason=f"truncated bytes saved in {copy.path}")


def _gaps(log: Log) -> tuple[dict[int, int], dict[int, tuple[Segment, int]]]:
    """The gaps, from the end of each segment to the start of the next, and the cut segments.

    A cut segment is found by its end offset, and comes with the size of its whole batches.
    """
    gaps, cut = {}, {}
    for segment, following in zip(log.segments[:-1], log.base_offsets[1:], strict=True):
        try:
            end = segment.load_tail()
        except CorruptBatch as error:
            size_bytes, end, _ = segment.rebuild(str(error))
            if size_bytes < segment.size_bytes and _valid_bytes(segment) == size_bytes:
                cut[end] = segment, size_bytes
        if end < following:
            gaps[end] = following
    return gaps, cut


def _valid_bytes(segment: Segment) -> int | None:
    """The size of the whole batches. None if one is damaged, which truncating would not repair."""
    try:
        return sum(header.size_bytes for _, header in segment.checked())
    except CorruptBatch:
        return None


def _save(log: Log, gaps: dict[int, int]) -> None:
    """An empty list needs a flush only if records are missing, or they would pass for compacted."""
    lines = (f"{start} {end}" for start, end in gaps.items())
    path = f"{log.directory}/{SEGMENT_GAPS}"
    write_lines(log.files, path, lines, flush=bool(gaps or log.missing))
    log.gaps = gaps
