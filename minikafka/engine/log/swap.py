"""Replaces segments with their cleaned copy, so that a crash at any point leaves a valid log.

    step                    files                                        after a crash
    1 write, flush a copy   0.log          12.log          0.log.cleaned   the copy is removed
    2 rename the copy       0.log          12.log          0.log.swap      steps 3 and 4 are run
    3 rename the old files  0.log.deleted  12.log.deleted  0.log.swap      step 4 is run
    4 rename the copy       0.log.deleted  12.log.deleted  0.log

Step 2 is the commit point. Steps 2 to 4 happen within one turn, so no request sees an intermediate
state. A response that is still being sent holds the old file's descriptor, and finishes sending
from that file.

The copy does not record which segments it replaces. After a crash, those that begin before its last
offset are removed. Later segments, from which nothing was copied, may remain. That is safe: they
are unchanged, and the next cleaner run removes them.

More than 2 GiB of data needs several copies, and each begins where the previous one ends. Step 2
renames the first copy last, which commits them all.

The names are Kafka's (LocalLog.replaceSegments, LogLoader), so this also completes Kafka's swaps.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.disk.files import rename_together
from minikafka.engine.log.gaps import note_gap
from minikafka.engine.log.names import (
    CLEANED_SUFFIX,
    INDEX_SUFFIX,
    LOG_SUFFIX,
    SWAP_SUFFIX,
    TIME_INDEX_SUFFIX,
    TXN_INDEX_SUFFIX,
    file_name,
    offset_of,
)
from minikafka.engine.log.segment import Segment

if TYPE_CHECKING:
    from minikafka.engine.log.log import Log

SUFFIXES = (INDEX_SUFFIX, TIME_INDEX_SUFFIX, LOG_SUFFIX)
"""The log file comes last, because renaming it commits the swap."""


def swap(log: Log, old: list[Segment], copies: list[Segment], now: int) -> None:
    """Steps 2 to 4: replace adjacent segments with their flushed copies. `now` is in µs."""
    first = log.segments.index(old[0])
    note_gap(log, copies[-1].load_tail(), log.base_offsets[first + len(old)])
    for copy in reversed(copies):
        copy.close()
        rename_together(log.files, _paths(copy), SWAP_SUFFIX, CLEANED_SUFFIX)
    log.delete_files(old, now)
    for copy in copies:
        rename_together(log.files, _paths(copy), "", SWAP_SUFFIX)
    replaced = slice(first, first + len(old))
    log.segments[replaced] = [log.open_segment(c.base_offset, c.created_ms) for c in copies]
    log.base_offsets[replaced] = [copy.base_offset for copy in copies]


def _paths(segment: Segment) -> list[str]:
    return [segment.path + suffix for suffix in SUFFIXES]


def complete_swaps(log: Log, names: list[str]) -> None:
    """Finish swaps interrupted by a crash, before the log opens its segments.

    `names` are the files in its directory. Recovery rebuilds the copy's indexes.
    """
    unfinished = _offsets(names, CLEANED_SUFFIX, SUFFIXES)
    for base_offset in _offsets(names, SWAP_SUFFIX):
        path = f"{log.directory}/{file_name(base_offset)}{LOG_SUFFIX}"
        if unfinished and min(unfinished) <= base_offset:
            log.files.remove(path + SWAP_SUFFIX)  # step 2 had not reached the first copy
            continue
        copy = log.open_segment(base_offset, 0, SWAP_SUFFIX)
        scan = copy.reindex(copy.checked())
        copy.close()
        if scan.damage is not None:
            log.emit_event("file_damaged", file=path + SWAP_SUFFIX, reason=scan.damage)
            continue
        covered = [each for each in _offsets(names, "") if base_offset < each < scan.next_offset]
        for offset in (base_offset, *covered):
            for suffix in (TXN_INDEX_SUFFIX, *SUFFIXES):
                if log.files.exists(old := f"{log.directory}/{file_name(offset)}{suffix}"):
                    log.files.remove(old)
        log.files.rename(path + SWAP_SUFFIX, path)
        log.emit_event("swap_completed", base_offset=base_offset)


def _offsets(names: list[str], ending: str, suffixes: tuple[str, ...] = (LOG_SUFFIX,)) -> list[int]:
    """The offsets of the files that are named `<offset><suffix><ending>`."""
    stems = [name.removesuffix(ending) for name in names if name.endswith(ending)]
    found = (offset_of(stem, suffix) for stem in stems for suffix in suffixes)
    return [offset for offset in found if offset is not None]
