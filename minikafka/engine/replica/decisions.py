"""Stores decisions in a log, so that they outlive the broker that made them.

      request ─► plan ─► propose(records, then) ─► append to the log
                  ▲                                     │
                  │                                     ▼
              the leader's state ◄────── apply ─────────┤
                                                        ▼
                          the records are committed: follow(records), then(now, None)
                          or they may be lost:       then(now, error)

Three kinds of state must survive a broker failure: the cluster's metadata, groups with their
offsets, and transactions. Each has a log of decisions, and a state that is derived only from that
log. The state therefore changes only through `apply`, whether a broker has just made a decision, is
restarting, or is taking over.

The leader's state includes all appended records, so each decision sees the previous ones. All
other readers wait until the records are committed, and so does every response, even one to a
request that changes nothing (`propose` without records): a leader change must not invalidate a
response.

With one replica, an appended record is committed immediately, and `then` is called before `propose`
returns. See Kafka's CoordinatorRuntime and QuorumController.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from typing import Protocol

from minikafka.engine.timers import Timer, Timers
from minikafka.wire.errors import ErrorCode, KafkaError

Then = Callable[[int, KafkaError | None], None]
"""Called once, with `now` and None when all records are committed, or with an error."""


class DecisionLog[R](Protocol):
    """A log that stores decisions. Invariant: high_watermark <= log_end_offset."""

    @property
    def log_end_offset(self) -> int: ...

    @property
    def high_watermark(self) -> int: ...

    def append(self, records: Sequence[R], now: int) -> int:
        """Write the records as one batch; returns the offset of the first.

        Raises KafkaError, and writes nothing, when they cannot be written.
        """
        ...


class _Proposal[R]:
    """Records waiting to be committed. `then` is None once it has been called."""

    __slots__ = ("base_offset", "end_offset", "records", "then", "timer")

    def __init__(self, base_offset: int, records: Sequence[R], then: Then) -> None:
        self.base_offset = base_offset
        self.end_offset = base_offset + len(records)
        self.records = records
        self.then: Then | None = then
        self.timer: Timer | None = None


class Decisions[R]:
    """Tracks one log's decisions, from `propose` to the response.

    `apply` applies a record, with its offset, to the leader's state as soon as it is appended.
    `follow` receives a decision's records and their base offset once they are committed.
    Use it for actions that must not happen if the decision is lost.
    """

    def __init__(
        self,
        log: DecisionLog[R],
        timers: Timers,
        apply: Callable[[R, int], None],
        follow: Callable[[Sequence[R], int, int], None] | None = None,
    ) -> None:
        self.log = log
        self.timers = timers
        self.apply = apply
        self.follow = follow
        self._waiting: deque[_Proposal[R]] = deque()  # in offset order

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def is_settled(self) -> bool:
        """Whether all decisions are committed, so that a response need not wait."""
        return not self._waiting and self.log.log_end_offset <= self.log.high_watermark

    def propose(
        self, records: Sequence[R], now: int, then: Then, deadline: int | None = None
    ) -> None:
        """Append `records` atomically, and call `then` once the log is committed up to them.

        After `deadline`, `then` is called with REQUEST_TIMED_OUT instead. The records stay in the
        log and may be committed later.
        """
        log = self.log
        base_offset = log.log_end_offset
        if records:
            try:
                base_offset = log.append(records, now)
            except KafkaError as error:
                then(now, error)
                return
            for offset, record in enumerate(records, base_offset):
                self.apply(record, offset)
        if not self._waiting and base_offset + len(records) <= log.high_watermark:
            if self.follow is not None and records:
                self.follow(records, base_offset, now)
            then(now, None)
            return
        proposal = _Proposal(base_offset, records, then)
        self._waiting.append(proposal)
        self.advance(now)
        if proposal.then is not None and deadline is not None:
            proposal.timer = self.timers.at(deadline, lambda now: self._time_out(proposal, now))

    def advance(self, now: int) -> None:
        """Finish the proposals that the high watermark now covers."""
        waiting = self._waiting
        while waiting and waiting[0].end_offset <= self.log.high_watermark:
            proposal = waiting.popleft()
            if self.follow is not None and proposal.records:
                self.follow(proposal.records, proposal.base_offset, now)
            self._finish(proposal, now, None)

    def resign(self, now: int, error: KafkaError) -> None:
        """Fail all pending proposals with `error` after another broker takes over."""
        waiting, self._waiting = self._waiting, deque()
        for proposal in waiting:
            self._finish(proposal, now, error)

    def _time_out(self, proposal: _Proposal[R], now: int) -> None:
        why = "the decision was written, but not committed in time"
        self._finish(proposal, now, KafkaError(ErrorCode.REQUEST_TIMED_OUT, why))

    def _finish(self, proposal: _Proposal[R], now: int, error: KafkaError | None) -> None:
        then, proposal.then = proposal.then, None
        if proposal.timer is not None:
            self.timers.cancel(proposal.timer)
        if then is not None:
            then(now, error)
