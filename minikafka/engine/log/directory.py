"""Manages all of a broker's logs, like Kafka's LogManager.

    data directory/
      meta.properties  .kafka_cleanshutdown  recovery-point-offset-checkpoint  …   checkpoint.py
      orders-0/  orders-1/  clicks-0/                                              log.py
      orders-1/00…00.log.deleted   a deleted segment     } removed after a delay,
      old-0.4f1a…-delete/          a deleted partition   } or at the next start

`open` reads the clean-shutdown file and removes it, so that a later crash is detected. `close`
closes each log, writes the checkpoints, and writes that file last. In between, `poll` runs the
periodic tasks: retention, compaction, flushes, checkpoints, producer expiry, and the removal of
deleted files.

A checkpoint may be behind its log, but never ahead. If a recovery point is too low, recovery checks
more data. If it were too high, recovery would trust unflushed bytes. That is why `truncate` also
writes the lower recovery point. For the same reason, a deleted log leaves the checkpoints before
its directory is renamed: a new log with the same name can never inherit its offsets.

The quorum opens `__cluster_metadata-0` itself.

Not done: recovering one log in slices. The broker does nothing else while it checks a large
segment.
Not done: several data directories, and continuing without one whose disk has failed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from typing import NamedTuple

from minikafka.engine.disk.files import METADATA_TOPIC, flush_together, remove_later, rename_all
from minikafka.engine.log import checkpoint, names
from minikafka.engine.log.checkpoint import Emit, TopicPartition
from minikafka.engine.log.cleaner import Cleaner
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.end_offsets import EndOffsets
from minikafka.engine.log.log import Log, LogStatistics
from minikafka.engine.log.recovery import open_log
from minikafka.engine.log.retention import apply_retention
from minikafka.files import Files
from minikafka.node import MS, NEVER
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.support.dates import SAME_AS_CLOCK
from minikafka.wire.errors import ErrorCode, KafkaError

LOGS_PER_TURN = 100
"""How many logs a broker opens, creates or renames before it handles requests again."""
EPOCHS_PER_TURN = 25
"""In how many logs a request or response begins or truncates a leader epoch in one turn."""
RETENTIONS_PER_TURN = 10
"""From how many logs retention deletes segments in one turn. Each needs several flushes."""
RECOVERY_BYTES_PER_LOG = 1 << 16
"""Checking this many bytes after a crash counts as opening one more log."""


class Intervals(NamedTuple):
    """The intervals of the periodic tasks in ms, with the names and defaults of broker configs."""

    log_retention_check_interval_ms: int = 300_000
    log_flush_offset_checkpoint_interval_ms: int = 60_000
    log_flush_start_offset_checkpoint_interval_ms: int = 60_000
    log_flush_scheduler_interval_ms: int = (1 << 63) - 1
    producer_id_expiration_check_interval_ms: int = 600_000


DEFAULT_INTERVALS = Intervals()


class LogDirectory:
    """The logs by topic and partition. Open one with `LogDirectory.open`.

    `high_watermark` returns how far a log is committed; by default, to its end. Retention and
    compaction remove nothing above it.
    """

    def __init__(
        self, files: Files, emit: Emit, intervals: Intervals, now: int, rules: RuleSet = OUR_RULES
    ) -> None:
        self.files = files
        self.rules = rules
        self.emit = emit
        self.intervals = intervals
        self.logs: dict[TopicPartition, Log] = {}
        self.ignores_case = names.ignores_case(files)
        self.had_clean_shutdown = False
        self.ends = EndOffsets(files)
        self._checksums: checkpoint.Checksums | None = None  # as in their file
        self.clock_lead_us: Callable[[], int] = lambda: 0  # see runtime/clock.py
        self.calendar = SAME_AS_CLOCK
        self.high_watermark: Callable[[Log], int] = lambda log: log.log_end_offset
        self.removals: dict[str, int] = {}
        """Deleted files and directories, and when to remove them (µs). The logs add to it."""
        self.discarded: dict[str, str] = {}
        """The directories of discarded logs, each with the name that it has yet to get."""
        # The periodic tasks, and when each is due, in µs.
        self._tasks: dict[Callable[[int], None], int] = {
            task: now + interval_ms * MS if interval_ms * MS < NEVER else NEVER
            for task, interval_ms in self._schedule().items()
        }
        self._next_task = now  # never later than the next task
        self.cleaner = Cleaner(self)
        self._awaiting_retention: list[Log] = []  # until their cleaning ends, or their slice

    @classmethod
    def open(
        cls,
        files: Files,
        config_of: Callable[[str], LogConfig],
        now: int,
        emit: Emit,
        intervals: Intervals = DEFAULT_INTERVALS,
    ) -> LogDirectory:
        """Open all existing partitions at once; see `load`."""
        directory = cls(files, emit, intervals, now)
        for _ in directory.load(config_of, now):
            pass
        return directory

    def load(
        self, config_of: Callable[[str], LogConfig], now: int, was_killed: bool = False
    ) -> Iterator[None]:
        """Open all existing partitions, a slice per step. `config_of` gives a topic's config.

        `now` is in µs. A directory without a log is left unchanged, whatever its name.
        """
        files, emit, work = self.files, self.emit, 0
        clean = self.had_clean_shutdown = checkpoint.take_clean_shutdown(files, emit)
        recovery_points = checkpoint.read_offsets(files, checkpoint.RECOVERY_POINTS, emit)
        start_offsets = checkpoint.read_offsets(files, checkpoint.LOG_START_OFFSETS, emit)
        checksums = self._checksums = checkpoint.read_checksums(files, emit)
        for name in files.list():
            if work >= LOGS_PER_TURN:
                work = 0
                yield
            if names.is_deleted(files, name):
                work += 1
                remove_later(files, name)
            key = names.parse_partition(name)
            if key is None or key[0] == METADATA_TOPIC or not names.holds_log(files, name):
                continue
            log = self.logs[key] = open_log(
                files,
                name,
                config_of(key[0]),
                now,
                emit,
                clean=clean,
                recovery_point=recovery_points.get(key),
                log_start_offset=start_offsets.get(key, 0),
                removals=self.removals,
                cleaned_to=self.cleaner.checkpointed.get(key),
                rules=self.rules,
                checksums=None if checksums is None else checksums.get(key, {}),
                was_killed=was_killed,
            )
            read = log.segments if checksums is None else [] if clean else [log.active]
            work += 1 + sum(each.size_bytes for each in read) // RECOVERY_BYTES_PER_LOG
            log.cleaner = self.cleaner
            log.calendar = self.calendar
        self.cleaner.checkpoint()
        self.cleaner.wake()

    def __getitem__(self, key: TopicPartition) -> Log:
        """A partition's log. Raises KafkaError UNKNOWN_TOPIC_OR_PARTITION if it is missing."""
        log = self.logs.get(key)
        if log is None:
            raise KafkaError(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"no log found for {key[0]}-{key[1]}"
            )
        return log

    def why_unusable(self, topic: str, partition: int) -> str | None:
        """The reason why the disk cannot hold this partition, or None if it can."""
        name = f"{topic}-{partition}"
        if (topic, partition) in self.logs:
            return None
        if names.is_reserved(self.files, name):
            return "Windows reserves this name for a device"
        if self.ignores_case and names.holds_log(self.files, name):
            return "this disk ignores case, and another topic has this directory"
        return None

    def in_the_way(self, directories: Iterable[str]) -> list[str]:
        """The discarded directories that must be renamed before these can be created."""
        if not self.ignores_case:
            return [each for each in directories if each in self.discarded]
        wanted = {each.lower() for each in directories}
        return [each for each in self.discarded if each.lower() in wanted]

    def create(self, topic: str, partition: int, topic_id: str, config: LogConfig, now: int) -> Log:
        """A partition's log, created if necessary. `now` is in µs.

        Raises KafkaError INCONSISTENT_TOPIC_ID if the log belongs to a deleted topic of the same
        name, and INVALID_REQUEST for the metadata log, which must have only one writer.
        """
        if topic == METADATA_TOPIC:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"{topic} is reserved for the metadata log")
        log = self.logs.get((topic, partition))
        if log is None:
            name = f"{topic}-{partition}"
            assert name not in self.discarded, f"{name} still holds a discarded log"
            log = open_log(
                self.files, name, config, now, self.emit, removals=self.removals, rules=self.rules
            )
            log.cleaner = self.cleaner
            log.calendar = self.calendar
            self.logs[topic, partition] = log
        log.set_topic_id(topic_id)
        return log

    def discard(self, log: Log, now: int, suffix: str = names.DELETED_DIRECTORY_SUFFIX) -> str:
        """Close a log for good. Returns the name that `rename_discarded` will give its directory.

        Call `checkpoint` in between, once for any number of logs.
        """
        del self.logs[log.topic, log.partition]
        self.ends.grown.pop(log, None)
        log.abandon()
        name = self.discarded[log.directory] = names.aside(self.files, log.directory, now, suffix)
        return name

    def rename_discarded(self, directories: Sequence[str], due: int) -> None:
        """Rename the directories of discarded logs. Deleted ones are removed at `due` (µs).

        A rename is atomic, so no crash can leave half a partition; the delay gives an operator a
        chance to rescue it.
        """
        renamed = {each: self.discarded.pop(each) for each in directories}
        rename_all(self.files, list(renamed.items()))
        for path in [path for path in self.removals if path.rpartition("/")[0] in renamed]:
            del self.removals[path]  # removed with the directory
        for name in renamed.values():
            if name.endswith(names.DELETED_DIRECTORY_SUFFIX):
                self.removals[name] = due
        self._next_task = min(self._next_task, due)

    def checkpoint(self, now: int) -> None:
        """Write all checkpoints except the high watermarks. Each of them lists all logs."""
        self.cleaner.checkpoint()
        self.checkpoint_recovery_points(now)
        self.checkpoint_log_start_offsets(now)

    def truncate(self, topic: str, partition: int, offset: int, now: int) -> bool:
        """Call `Log.truncate_to`, and write the lower recovery point before the next append."""
        was_truncated = self[topic, partition].truncate_to(offset, now)
        if was_truncated:
            self.checkpoint_recovery_points(now)
            self._next_task = now
        return was_truncated

    # --- housekeeping --------------------------------------------------------------

    def poll(self, now: int) -> int:
        """Run the tasks that are due at `now` (µs). Returns the time of the next one."""
        if now < self._next_task:
            return self._next_task
        for task, interval_ms in self._schedule().items():
            if now >= self._tasks[task]:
                task(now)
                # With an interval of 0, a task runs only once, as in Kafka.
                self._tasks[task] = now + interval_ms * MS if interval_ms else NEVER
        has_more = self._continue_retention(now)
        cleaner_due = self.cleaner.poll(now)
        for path in [path for path, due in self.removals.items() if now >= due]:
            del self.removals[path]
            remove_later(self.files, path)
        due = min([cleaner_due, *self._tasks.values(), *self.removals.values()])
        self._next_task = now + 1 if has_more else due
        return self._next_task

    def poll_soon(self) -> None:
        """Make the next `poll` check all tasks."""
        self._next_task = 0

    def _schedule(self) -> dict[Callable[[int], None], int]:
        """The periodic tasks with their intervals in ms."""
        intervals = self.intervals
        return {
            self.apply_retention: intervals.log_retention_check_interval_ms,
            self.checkpoint_recovery_points: intervals.log_flush_offset_checkpoint_interval_ms,
            self.checkpoint_log_start_offsets: (
                intervals.log_flush_start_offset_checkpoint_interval_ms
            ),
            self.flush_due: intervals.log_flush_scheduler_interval_ms,
            self.expire_producers: intervals.producer_id_expiration_check_interval_ms,
        }

    def apply_retention(self, now: int) -> None:
        """Begin a retention check of all logs. `poll` continues it."""
        self._awaiting_retention = list(self.logs.values())
        self._continue_retention(now)

    def _continue_retention(self, now: int) -> bool:
        """Apply retention to a slice of the logs. Returns whether the slice was full.

        Retention waits for the cleaner. Otherwise a long run might never finish.
        """
        logs, self._awaiting_retention, count = self._awaiting_retention, [], 0
        for log in logs:
            if log in self.cleaner.cleanings or count == RETENTIONS_PER_TURN:
                self._awaiting_retention.append(log)
            elif self.logs.get((log.topic, log.partition)) is log:
                deleted = apply_retention(log, now, self.high_watermark(log), self.clock_lead_us())
                count += deleted > 0
        return count == RETENTIONS_PER_TURN

    def flush_due(self, now: int) -> None:
        for log in self.logs.values():
            if log.flush_due(now):
                log.flush(now)

    def expire_producers(self, now: int) -> None:
        for log in self.logs.values():
            log.producers.expire((now - self.clock_lead_us()) // MS)

    def checkpoint_recovery_points(self, now: int) -> None:
        for log in self.logs.values():
            log.settle(now)
        checksums = {
            key: of_log
            for key, log in self.logs.items()
            if (of_log := log.producers.transactions.checksums())
        }
        if checksums != self._checksums:  # first, because they must cover the recovery points
            checkpoint.write_checksums(self.files, checksums)
            self._checksums = checksums
        offsets = {key: log.recovery_point for key, log in self.logs.items()}
        checkpoint.write_offsets(self.files, checkpoint.RECOVERY_POINTS, offsets)

    def checkpoint_log_start_offsets(self, now: int) -> None:
        """Write the log start offsets that differ from the first segment's base offset."""
        offsets = {
            key: log.log_start_offset
            for key, log in self.logs.items()
            if log.log_start_offset > log.base_offsets[0]
        }
        checkpoint.write_offsets(self.files, checkpoint.LOG_START_OFFSETS, offsets)

    def checkpoint_high_watermarks(self, high_watermarks: Mapping[TopicPartition, int]) -> None:
        """Write the high watermarks.

        This happens every 5 s and does not flush, because that could block a busy broker for a
        second. A broker that loses the file learns the high watermarks from the other replicas.
        """
        self.files.write_out()  # so that the checkpoint is not ahead of the logs
        path = checkpoint.HIGH_WATERMARKS
        checkpoint.write_offsets(self.files, path, high_watermarks, flush=False)
        self.ends.reset(
            log
            for key, log in self.logs.items()
            if log.log_end_offset > high_watermarks.get(key, 0)
        )

    def high_watermarks(self) -> dict[TopicPartition, int]:
        """The stored high watermarks. A partition without one uses its log start offset."""
        return checkpoint.read_offsets(self.files, checkpoint.HIGH_WATERMARKS, self.emit)

    def close(self, now: int, broker_epoch: int = -1) -> None:
        """Close all logs and write the clean-shutdown file. `now` is in µs."""
        for log in self.logs.values():
            if log.unflushed_ends:  # these marks must stay until the records are on disk
                log.flush(now)
        with flush_together(self.files) if len(self.logs) > LOGS_PER_TURN else nullcontext():
            for log in self.logs.values():
                log.close(now)
        self.checkpoint(now)
        checkpoint.write_clean_shutdown(self.files, broker_epoch)

    def statistics(self) -> tuple[LogStatistics, ...]:
        return tuple(log.statistics() for log in self.logs.values())
