"""The cleaner decides which compacted log is cleaned, when, and how fast.

      clean             dirty                        not cleanable
    │ █ █  █ │ █  ██ │ ████████ │ ████████ │ ████████ │ █████░░░
                     ↑ first dirty offset  ↑ the first segment that is active, is not committed, has
                                             an open transaction, or has a record younger than
                                             min.compaction.lag.ms

Cleaning (cleaning.py) also copies the clean part, so it starts only when the dirty part exceeds
`min.cleanable.dirty.ratio` of their combined size or is older than `max.compaction.lag.ms`. The
dirtiest log is cleaned first. Every replica cleans its own log.

`cleaner-offset-checkpoint` stores the first dirty offsets. It is written after each run, so an
interrupted run starts over on the partly compacted segments.

The cleaner works for about 2 ms in every 4 ms, and the broker handles requests in between. It sets
a timer only while a compacted log has a closed, dirty segment. The metadata log is not in the
`LogDirectory`, so it is never cleaned. See Kafka's LogCleaner and LogCleanerManager.

Not done: cleaner threads. The broker's only thread cleans `log.cleaner.threads` logs in turn.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.log import checkpoint
from minikafka.engine.log.config import BrokerLogConfig
from minikafka.engine.log.log import Log
from minikafka.node import MS, NEVER
from minikafka.record.errors import RecordError
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.log.cleaning import Cleaning
    from minikafka.engine.log.directory import LogDirectory

SLICE_INTERVAL_US = 4 * MS
RETRY_US = 600_000 * MS
"""The delay after a failed run. Kafka does not retry until it restarts."""


class Cleanable(NamedTuple):
    """A log that needs cleaning below `end_offset`."""

    log: Log
    end_offset: int
    dirty_ratio: float


def cleanable(log: Log, high_watermark: int, now_ms: int) -> Cleanable | None:
    """The pending cleaning work for a compacted log, if any."""
    config, segments = log.config, log.segments
    stable_offset = min([high_watermark, *log.producers.transactions.open.values()])
    first = end = bisect_right(log.base_offsets, log.first_dirty_offset) - 1
    lag_ms, on_clock = config.min_compaction_lag_ms, log.calendar.on_clock
    while end + 1 < len(segments) and log.base_offsets[end + 1] <= stable_offset:
        if lag_ms and on_clock(segments[end].largest[0], now_ms) > now_ms - lag_ms:
            break
        end += 1
    dirty = segments[first:end]
    dirty_bytes = sum(segment.size_bytes for segment in dirty)
    if dirty_bytes == 0:
        return None
    ratio = dirty_bytes / sum(segment.size_bytes for segment in segments[:end])
    overdue_ms = now_ms - config.max_compaction_lag_ms
    if ratio > config.min_cleanable_dirty_ratio or any(
        segment.first_timestamp >= 0 and on_clock(segment.first_timestamp, now_ms) < overdue_ms
        for segment in dirty
    ):
        return Cleanable(log, log.base_offsets[end], ratio)
    return None


class Cleaner:
    """Cleans a directory's compacted logs. The directory calls `poll`. Times are in µs."""

    def __init__(self, directory: LogDirectory) -> None:
        self.directory = directory
        self.config = BrokerLogConfig()
        self.cleanings: dict[Log, Cleaning] = {}  # the first one gets the next slice
        self.checkpointed = checkpoint.read_offsets(
            directory.files, checkpoint.CLEANER_OFFSETS, directory.emit
        )
        self._paused_until: dict[Log, int] = {}
        self._is_woken = False
        self._next_search = NEVER
        self._next_slice = 0

    def configure(self, config: BrokerLogConfig) -> None:
        """Use these `log.cleaner.*` configs. Runs in progress keep their offset maps."""
        if config is not self.config:
            self.config = config
            self._next_slice = 0
            self.wake()

    def wake(self) -> None:
        """A log may have become dirty: search within `log.cleaner.backoff.ms`."""
        self._is_woken = True
        self.directory.poll_soon()

    def abort(self, log: Log, reason: str) -> None:
        """Abort cleaning this log, if a run is in progress."""
        if log in self.cleanings:
            self.cleanings.pop(log).close()
            log.emit_event("cleaning_aborted", reason=reason)

    def checkpoint(self) -> None:
        """Write the first dirty offsets, if they have changed."""
        logs = self.directory.logs.items()
        offsets = {key: log.cleaned_to for key, log in logs if log.cleaned_to is not None}
        if offsets != self.checkpointed:
            checkpoint.write_offsets(self.directory.files, checkpoint.CLEANER_OFFSETS, offsets)
            self.checkpointed = offsets

    def poll(self, now: int) -> int:
        """Do the work that is due. Returns the time of the next call."""
        if now >= self._next_search:
            self._search(now)
        if self.cleanings and now >= self._next_slice:
            self._step(now)
        if self._is_woken:
            self._is_woken = False
            if now + self._backoff_us < self._next_search and self._dirty_logs():
                self._next_search = now + self._backoff_us
        return min(self._next_search, self._next_slice if self.cleanings else NEVER)

    @property
    def _backoff_us(self) -> int:
        return max(self.config.log_cleaner_backoff_ms * MS, SLICE_INTERVAL_US)

    def _dirty_logs(self) -> list[Log]:
        if not self.config.log_cleaner_enable:
            return []
        compacted = (log for log in self.directory.logs.values() if log.config.compact)
        return [log for log in compacted if log.first_dirty_offset < log.active.base_offset]

    def _search(self, now: int) -> None:
        """Start cleaning the dirtiest logs."""
        logs = self._dirty_logs()
        self._next_search = min(now + self._backoff_us, NEVER) if logs else NEVER
        date_ms = (now - self.directory.clock_lead_us()) // MS
        self._paused_until = {log: end for log, end in self._paused_until.items() if end > now}
        candidates = [
            found
            for log in logs
            if log not in self.cleanings and log not in self._paused_until
            if (found := cleanable(log, self.directory.high_watermark(log), date_ms))
        ]
        for candidate in sorted(candidates, key=lambda candidate: -candidate.dirty_ratio):
            if len(self.cleanings) < self.config.log_cleaner_threads:
                self._start(*candidate)

    def _start(self, log: Log, end_offset: int, dirty_ratio: float) -> None:
        from minikafka.engine.log.cleaning import Cleaning  # hashlib would slow down every start

        config = self.config
        buffer_bytes = config.log_cleaner_dedupe_buffer_size // config.log_cleaner_threads
        map_bytes = int(buffer_bytes * config.log_cleaner_io_buffer_load_factor)
        high_watermark = self.directory.high_watermark(log)
        self.cleanings[log] = Cleaning(log, end_offset, high_watermark, map_bytes)
        log.emit_event(
            "cleaning_started",
            dirty_offset=log.first_dirty_offset,
            end_offset=end_offset,
            dirty_ratio=round(dirty_ratio, 3),
        )

    def _step(self, now: int) -> None:
        """Give one slice to the run that has waited longest."""
        log = next(iter(self.cleanings))
        cleaning = self.cleanings[log] = self.cleanings.pop(log)
        try:
            io_bytes = cleaning.step(now, self.config.log_cleaner_io_buffer_size)
        except (RecordError, KafkaError) as error:
            log.emit_event("cleaning_failed", reason=str(error))
            self._paused_until[log] = now + RETRY_US
        else:
            throttle_us = int(io_bytes * 1e6 / self.config.log_cleaner_io_max_bytes_per_second)
            self._next_slice = now + max(SLICE_INTERVAL_US, throttle_us)
            if not cleaning.is_done:
                return
            self._finish(log, cleaning, now)
        self.cleanings.pop(log).close()
        self._next_search = now + SLICE_INTERVAL_US

    def _finish(self, log: Log, cleaning: Cleaning, now: int) -> None:
        if cleaning.end_offset <= cleaning.dirty_offset:
            log.emit_event("cleaning_aborted", reason="a transaction marker is not committed")
            self._paused_until[log] = now + self._backoff_us
            return
        log.cleaned_to = cleaning.end_offset
        self.checkpoint()
        log.emit_event(
            "cleaned",
            end_offset=cleaning.end_offset,
            removed_records=cleaning.removed_count,
            size_bytes=log.size_bytes,
        )
