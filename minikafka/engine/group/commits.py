"""Writes all offset commits that a group sends in one turn as one batch.

      OffsetCommit of member a ─┐
      OffsetCommit of member b ─┼─ end of the turn ─► check each ─► one batch ─► three responses
      OffsetCommit of member c ─┘

Appending a batch costs about as much as handling a commit. Kafka also shares batches, but waits up
to `group.coordinator.append.linger.ms` to fill them. Here, no commit waits for another to arrive.

A commit is checked when it is written, so a rebalance cannot occur between the check and the write.
Requests from other connections may overtake a queued commit, as they may on the network.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from minikafka.ruleset import RuleError
from minikafka.trace import NO_CAUSE
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.coordinator.context import CoordinatorContext, Reply
    from minikafka.engine.group.records import GroupRecord
    from minikafka.engine.group.shard import Shard
    from minikafka.trace import Trace
    from minikafka.wire.messages.offset_commit import OffsetCommitRequest


class Commit:
    """An OffsetCommit request and its records. `reply` is called with None or a KafkaError.

    `knows_epochs` is true if the request's version supports the consumer protocol. `fail` gets an
    unexpected exception instead of the broker's loop, so that it affects only this request.
    """

    __slots__ = ("cause", "fail", "knows_epochs", "records", "reply", "request")

    def __init__(
        self,
        request: OffsetCommitRequest,
        records: list[GroupRecord],
        reply: Reply[None],
        knows_epochs: bool = True,
        fail: Callable[[Exception], None] | None = None,
    ) -> None:
        self.request = request
        self.records = records
        self.reply = reply
        self.knows_epochs = knows_epochs
        self.fail = fail
        self.cause = NO_CAUSE  # the trace event that delivered the request


class CommitQueue:
    """The commits in the current turn, by group."""

    def __init__(
        self,
        context: CoordinatorContext[Any],
        shard_of: Callable[[str], Shard],
        trace: Trace | None,
    ) -> None:
        self._context = context
        self._shard_of = shard_of
        self._trace = trace
        self._queued: dict[str, list[Commit]] = {}

    def add(self, commit: Commit, now: int) -> None:
        if not self._queued:
            self._context.timers.at(now, self._drain)
        if self._trace is not None:
            commit.cause = self._trace.cause
        self._queued.setdefault(commit.request.group_id, []).append(commit)

    def _drain(self, now: int) -> None:
        queued, self._queued = self._queued, {}
        for group_id, commits in queued.items():
            try:
                shard = self._shard_of(group_id)
            except KafkaError as error:
                self._reply(commits, now, error)
            else:
                self._write(shard, commits, now)
        if self._trace is not None:
            self._trace.cause = NO_CAUSE

    def _write(self, shard: Shard, commits: list[Commit], now: int) -> None:
        """Write one batch. If that fails, write each commit separately to isolate the error."""
        trace, failure = self._trace, None
        if trace is not None:
            trace.cause = commits[0].cause
        try:
            records = []
            for commit in commits:
                shard.check_commit(commit.request, commit.records, commit.knows_epochs, now)
                records += commit.records
            shard.write(records, now)
            self._emit(commits)
        except OSError, RuleError:
            raise  # a failed disk or rule ends the broker
        except Exception as error:
            if len(commits) > 1:
                for commit in commits:
                    self._write(shard, [commit], now)
                return
            if not isinstance(error, KafkaError):
                if commits[0].fail is None:
                    raise
                commits[0].fail(error)
                return
            failure = error
        shard.respond(now, lambda now, result: self._reply(commits, now, result), failure)

    def _emit(self, commits: list[Commit]) -> None:
        if not self._context.is_observed("committed"):
            return
        for commit in commits:
            if self._trace is not None:
                self._trace.cause = commit.cause
            for key, value, _ in commit.records:
                self._context.emit(
                    "committed",
                    group=key.group,
                    topic=key.topic,
                    partition=key.partition,
                    offset=value.offset,
                )

    def _reply(self, commits: list[Commit], now: int, result: KafkaError | None) -> None:
        trace = self._trace
        before = NO_CAUSE if trace is None else trace.cause
        for commit in commits:
            if trace is not None:
                trace.cause = commit.cause
            commit.reply(now, result)
        if trace is not None:
            trace.cause = before
