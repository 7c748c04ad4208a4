"""Opens a log. After a crash, finds the end of the valid batches and truncates there.

    closed      look at names and sizes; read the batches after the last index entry
                of the last segment, which gives the log end offset

    not closed  recovery point ┐
                00…00.log  ████│██████   checked byte by byte from this segment on
                00…12.log  ███████▒▒      ← the first batch that is incomplete or whose
                00…24.log  ████              CRC is wrong: truncate the log here

A crash damages only unflushed data, so the check begins at the recovery point. All batches after a
damaged one are dropped, even valid ones, so that the replica fetches the missing records from its
leader. The check also rebuilds the indexes.

A gap between two valid batches has two possible causes: compaction, or a closed segment that lost
its last batches before it was flushed. The log is truncated at a gap only if the gap is above a
known recovery point, the topic is not compacted, and the log is not in the cleaner's checkpoint.
In a compacted or replicated log, an empty file `<offset>.unflushed` records where a closed segment
ends until its flush is complete, and the log is truncated if that segment is shorter. If the
power is known not to have failed, the later segments stay. gaps.py judges the gaps that remain.
Kafka accepts all gaps.

Other damage needs no truncation. Indexes, leader epochs and producer states are rebuilt from the
batch headers. swap.py completes an interrupted compaction. The events `recovered`, `index_rebuilt`,
`file_damaged` and `stray` report the repairs. See LogLoader.

Not done: checking several logs at the same time (num.recovery.threads.per.data.dir).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import zip_longest
from types import MappingProxyType

from minikafka.engine.disk.files import remove_later
from minikafka.engine.log.checkpoint import (
    LOG_START_OFFSETS,
    PARTITION_METADATA,
    Emit,
    read_topic_id,
)
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.epochs import LeaderEpochs
from minikafka.engine.log.gaps import find_missing, load_gaps, save_tail
from minikafka.engine.log.log import Log
from minikafka.engine.log.names import (
    DELETED_SUFFIX,
    INDEX_SUFFIX,
    LOG_SUFFIX,
    STRAY_SUFFIX,
    SWAP_SUFFIX,
    TIME_INDEX_SUFFIX,
    TXN_INDEX_SUFFIX,
    UNFLUSHED_SUFFIX,
    aside,
    file_name,
    is_leftover,
    offset_of,
)
from minikafka.engine.log.retries import reporting_damage
from minikafka.engine.log.segment import BadIndexEntry, Scan, Segment
from minikafka.engine.log.swap import complete_swaps
from minikafka.files import Files
from minikafka.node import MS
from minikafka.record.batch import BatchHeader
from minikafka.record.errors import BadDelta, CorruptBatch
from minikafka.ruleset import OUR_RULES, RuleSet


def open_log(
    files: Files,
    directory: str,
    config: LogConfig,
    now: int,
    emit: Emit,
    clean: bool = False,
    recovery_point: int | None = None,
    log_start_offset: int = 0,
    removals: dict[str, int] | None = None,
    cleaned_to: int | None = None,
    rules: RuleSet = OUR_RULES,
    checksums: Mapping[int, int] | None = MappingProxyType({}),
    was_killed: bool = False,
) -> Log:
    """Open or create the log in `directory`. `now` is in µs.

    `clean` means that the log was closed cleanly, so only file sizes are checked. Otherwise
    every byte from `recovery_point` on (None: unknown) is checked, and an invalid tail is
    truncated. `checksums` are those of the transaction indexes; with None, all are rebuilt.
    `was_killed` means that the power has not failed, so a gap is not the end of the log.
    """
    files.make_directory(directory)
    epochs, epochs_are_good = LeaderEpochs.load(files, directory, emit)
    log = Log(files, directory, config, emit, epochs, rules)
    log.topic_id = read_topic_id(files, f"{directory}/{PARTITION_METADATA}", emit)
    log.log_start_offset = log_start_offset
    log.recovery_point = recovery_point or 0
    log.cleaned_to = cleaned_to
    log.was_killed = was_killed
    if removals is not None:
        log.removals = removals
    _load(log, now, clean, epochs_are_good, recovery_point is not None)
    _load_producers(log, now, checksums)
    return log


def _load(log: Log, now: int, clean: bool, epochs_are_good: bool, point_is_known: bool) -> None:
    """Load a log from its directory. The caller has set its checkpointed offsets. `now` is in µs.

    `point_is_known` means that the recovery point comes from a checkpoint.
    """
    names = set(log.files.list(log.directory))
    if any(name.endswith(SWAP_SUFFIX) for name in names):
        complete_swaps(log, sorted(names))
        names = set(log.files.list(log.directory))
    _open_segments(log, names, now // MS)
    log.producers.transactions.load([name for name in names if not _is_orphan(name, names)])
    load_gaps(log)
    floor = None
    if point_is_known and not log.config.compact and log.cleaned_to is None and log.gaps is None:
        floor = max(log.recovery_point, log.log_start_offset)
    trusted = log.segments if clean else _check_unflushed(log, floor, now)
    for segment in trusted:
        _check_indexes(segment, names)
    if not log.segments:
        log.add_segment(log.log_start_offset, now // MS)
    log.log_end_offset = _load_tail(log)
    if log.log_end_offset < log.log_start_offset:
        _repair_start_offset(log, now, clean)
    find_missing(log, now // MS)
    log.log_start_offset = max(log.log_start_offset, log.base_offsets[0])
    log.recovery_point = (
        log.log_end_offset if clean else min(log.recovery_point, log.log_end_offset)
    )
    if log.first_dirty_offset > log.log_end_offset:  # the checkpoint does not describe this log
        log.cleaned_to = 0
    log.forget_unflushed_ends()
    _load_epochs(log, epochs_are_good)
    log.producers.forget_snapshots(log.base_offsets)


def _load_producers(log: Log, now: int, checksums: Mapping[int, int] | None) -> None:
    """Rebuild the producers' state, and with it the transaction indexes that may be wrong."""
    transactions, first = log.producers.transactions, log.base_offsets[0]
    changed = transactions.changed_since(checksums or {}) & {*log.base_offsets}
    trusted_to = first if checksums is None else min([log.recovery_point, *changed])
    found = transactions.checksums()
    log.rebuild_producers(now, before=max(first, trusted_to))
    # After a crash, it is normal that the indexes of unflushed segments are behind.
    for base_offset in sorted(transactions.changed_since(found)):
        if log.segment_end(log.base_offsets.index(base_offset)) <= log.recovery_point:
            reason = "the transaction index was missing or damaged"
            log.emit_event("index_rebuilt", base_offset=base_offset, reason=reason)


def _open_segments(log: Log, names: set[str], now_ms: int) -> None:
    """Open the segments in order. Remove leftovers, and indexes without a log file."""
    for name in sorted(names):
        base_offset = offset_of(name, LOG_SUFFIX)
        if base_offset is not None:
            log.add_segment(base_offset, now_ms)
        elif (end := offset_of(name, UNFLUSHED_SUFFIX)) is not None:
            log.unflushed_ends.append(end)
        elif is_leftover(name) and name.endswith(DELETED_SUFFIX):  # there may be gigabytes of them
            remove_later(log.files, f"{log.directory}/{name}")
        elif is_leftover(name) or _is_orphan(name, names):
            log.files.remove(f"{log.directory}/{name}")


def _is_orphan(name: str, names: set[str]) -> bool:
    suffixes = INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX
    offsets = (offset_of(name, suffix) for suffix in suffixes)
    return any(
        base_offset is not None and file_name(base_offset) + LOG_SUFFIX not in names
        for base_offset in offsets
    )


def _repair_start_offset(log: Log, now: int, clean: bool) -> None:
    """Handle a checkpointed start offset that is beyond the end of the log.

    This can happen after a crash, if DeleteRecords had deleted unflushed records. The log then
    continues at the start offset, empty, as in Kafka. But the checkpoint might be wrong, so the
    files are moved aside, whereas Kafka deletes them. They are moved one by one, so that the next
    start can continue after another crash. After a clean shutdown, the checkpoint must be wrong,
    and the log begins with its first segment.
    """
    reason = f"start offset {log.log_start_offset} is beyond end offset {log.log_end_offset}"
    if clean:
        log.emit_event("file_damaged", file=LOG_START_OFFSETS, reason=reason)
        log.log_start_offset = log.base_offsets[0]
        return
    stray = aside(log.files, log.directory, now, STRAY_SUFFIX)
    log.files.make_directory(stray)
    log.abandon()
    for segment in log.segments:
        for suffix in (LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX):
            name = file_name(segment.base_offset) + suffix
            log.files.rename(f"{log.directory}/{name}", f"{stray}/{name}")
    log.segments.clear()
    log.base_offsets.clear()
    log.emit_event("stray", directory=log.directory, renamed=stray, reason=reason)
    log.start_anew_at(log.log_start_offset, now)


def _check_indexes(segment: Segment, names: set[str]) -> None:
    """Rebuild missing or invalid indexes. `names` are the files that existed at startup."""
    stem = file_name(segment.base_offset)
    missing = [s for s in (INDEX_SUFFIX, TIME_INDEX_SUFFIX) if stem + s not in names]
    if missing:
        segment.rebuild(f"missing {' and '.join(missing)}")
    else:
        segment.check_indexes()


def _check_unflushed(log: Log, floor: int | None, now: int) -> list[Segment]:
    """Check every byte from the recovery point on, and truncate at the first damaged batch.

    A gap above the offset `floor` also counts as damage. Returns the segments before the recovery
    point.
    """
    size_bytes = log.size_bytes
    reason = None
    # A kill loses no write. gaps.py reports the loss, unless it would take it for compaction.
    may_have_gaps = log.config.compact or log.cleaned_to is not None
    keeps_later_segments = log.was_killed and (log.gaps is not None or not may_have_gaps)
    unflushed = log.segments_from(log.recovery_point)
    trusted = log.segments[: len(log.segments) - len(unflushed)]
    for segment, following in zip_longest(unflushed, unflushed[1:]):
        end = following.base_offset if following else None
        scan = _check_segment(log, segment, end, floor)
        damage = scan.damage
        is_short = floor is not None and end is not None and scan.next_offset < end > floor
        is_short |= any(
            scan.next_offset < unflushed_end <= (end or 0) for unflushed_end in log.unflushed_ends
        )
        if damage is None and is_short:
            damage = f"offset {scan.next_offset} is missing; the next segment begins at {end}"
        if damage is not None:
            log.was_damaged, reason = True, reason or damage
            if keeps_later_segments:
                continue
            while log.active is not segment:
                log.remove_segment(len(log.segments) - 1, "recovery", now)
            break
    if log.segments:
        log.emit_event(
            "recovered",
            truncated_bytes=size_bytes - log.size_bytes,
            log_start_offset=max(log.log_start_offset, log.base_offsets[0]),
            offset=_load_tail(log),
            reason=reason or "not closed cleanly; no damage found",
        )
    return trusted


def _check_segment(
    log: Log,
    segment: Segment,
    end: int | None = None,
    floor: int | None = None,
    was_closed: bool = False,
) -> Scan:
    """Check a segment, and truncate it after its last valid batch.

    The next segment begins at `end`. Compaction leaves gaps, but no overlaps. If the log
    `was_closed`, the truncated bytes were once valid, so they are saved in a separate file.
    """
    batches = _below(segment.checked(), end)
    if floor is not None:
        batches = _without_gaps(batches, segment.base_offset, floor)
    scan = segment.reindex(_recording_epochs(batches, log.epochs))
    if scan.damage is not None:
        if was_closed:
            save_tail(log, segment.log, scan.valid_bytes)
        segment.log.truncate(scan.valid_bytes)
        segment.flush()
    return scan


def _below(
    batches: Iterator[tuple[int, BatchHeader]], end: int | None
) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the batches. Raises CorruptBatch for the first one that reaches `end`."""
    for position, header in batches:
        if end is not None and header.next_offset > end:
            raise BadDelta(f"{header} overlaps the next segment, which begins at {end}")
        yield position, header


def _without_gaps(
    batches: Iterator[tuple[int, BatchHeader]], offset: int, floor: int
) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the batches. Raises CorruptBatch at the first gap that ends above `floor`."""
    for position, header in batches:
        if offset < header.base_offset > floor:
            raise BadDelta(f"expected offset {offset}, found {header}")
        offset = header.next_offset
        yield position, header


def _recording_epochs(
    batches: Iterator[tuple[int, BatchHeader]], epochs: LeaderEpochs
) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the batches and store their epochs, as the checkpoint may be older than the log."""
    has_changed = False
    try:
        for position, header in batches:
            if header.partition_leader_epoch > epochs.latest:
                has_changed |= epochs.note(header.partition_leader_epoch, header.base_offset)
            yield position, header
    finally:
        if has_changed:
            epochs.save()


def _load_tail(log: Log) -> int:
    """The log end offset, read from the end of the last segment.

    If that end is invalid, the whole segment is checked.
    """
    segment = log.active
    try:
        return segment.load_tail()
    except BadIndexEntry as error:
        segment.rebuild(str(error))
    except CorruptBatch:
        pass
    try:
        return segment.load_tail()
    except CorruptBatch:
        size_bytes = segment.size_bytes
        damage = _check_segment(log, segment, was_closed=True).damage
        log.was_damaged |= damage is not None
        offset = segment.load_tail()
        log.emit_event(
            "recovered",
            truncated_bytes=size_bytes - segment.size_bytes,
            log_start_offset=max(log.log_start_offset, log.base_offsets[0]),
            offset=offset,
            reason=damage or "the index did not match the end of the log",
        )
        return offset


def _load_epochs(log: Log, are_good: bool) -> None:
    """Make the leader epochs match the log's records.

    A checkpoint without an epoch below the log end offset does not describe this log.
    """
    entries = log.epochs.entries
    is_empty = log.log_start_offset == log.log_end_offset
    if not are_good or not (is_empty or (entries and entries[0][1] < log.log_end_offset)):
        log.epochs.entries.clear()
        log.epochs.latest = -1
        for segment in log.segments:
            with reporting_damage(segment, log.emit_event):
                for _ in _recording_epochs(segment.headers(), log.epochs):
                    pass
    log.epochs.truncate_from_end(log.log_end_offset)
    log.epochs.truncate_from_start(log.log_start_offset)
