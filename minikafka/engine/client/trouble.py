"""A client's warnings about brokers and topics, and the context that it adds to errors.

    cannot reach 127.0.0.1:9092 (Connection refused); trying again
    127.0.0.1:9092 is responding again after 4.2 s
    no response from 127.0.0.1:9092 yet; still waiting
    topic orders does not exist; waiting for it

Each warning appears once rather than on every retry, and only if it affects the program: a call is
waiting or has been made since the problem began, or records are awaiting delivery. An idle client
therefore logs nothing when its broker stops. A closed connection is not a problem if reconnecting
works, since brokers close idle connections.

Simulated clients issue no warnings, but their errors are the same. Every timeout ends with the
brokers that the client cannot reach, or whose response it is waiting for.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING

from minikafka.node import MS

if TYPE_CHECKING:
    from minikafka.engine.client.node import ClientNode
    from minikafka.wire.errors import AuthenticationError

PROPAGATION_US = 1_000 * MS
"""How long a new topic may take to reach all brokers. There is no warning before that."""

STALE_US = 5_000 * MS
"""A client does not retry a broker that it does not need, so older failures show their age."""


class _Issue:
    """One problem."""

    __slots__ = ("calls", "failed_at", "since", "was_issued", "why")

    def __init__(self, since: int, calls: int) -> None:
        self.since = since
        self.calls = calls  # `Trouble.calls` at that time
        self.was_issued = False
        self.why = ""  # why the last attempt has failed, if one has
        self.failed_at = since


class Trouble:
    """The current problems. Its `str()` is appended to errors that they may have caused."""

    __slots__ = (
        "_absent", "_node", "_reached_at", "calls", "mistakes", "no_coordinator", "refusal",
        "unreachable", "waiting", "warn",
    )  # fmt: skip

    def __init__(self, node: ClientNode) -> None:
        self.warn: Callable[[str], None] | None = None
        """Called with each warning after the node's turn. Set by the facade."""
        self.calls = 0
        """The number of calls that the program has made."""
        self.waiting: set[object] = set()
        """One object per blocked call."""
        self.refusal: AuthenticationError | None = None
        """Why the last login has failed, if no connection is open. Waiting calls raise it."""
        self._node = node
        self.unreachable: dict[str, _Issue] = {}
        """Unresponsive brokers, by address."""
        self._reached_at = 0  # the latest response from any broker while one is unreachable
        self.mistakes: dict[str, str] = {}
        """Which broker wrongly advertises an address, as a clause. Only the simulator sets this."""
        self.no_coordinator = ""
        """Why there is no coordinator, if a broker has said so."""
        self._absent: dict[str, _Issue] = {}  # missing topics and partitions, by description

    def __str__(self) -> str:
        silent = self._node.awaited_addresses()
        clauses = {address: f"no response from {address} yet" for address in silent}
        # `list` copies in one step, since the caller may not hold the lock.
        for address, issue in list(self.unreachable.items()):
            age_us = self._reached_at - issue.failed_at
            if not issue.why:
                clauses[address] = f"no response from {address} yet"
            elif age_us < STALE_US or address in silent:
                clauses[address] = f"cannot reach {address} ({issue.why})"
            else:
                clauses[address] = f"could not reach {address} {age_us / 1e6:.0f} s ago"
        clauses |= self.mistakes
        return "".join(f"; {each}" for each in (self.no_coordinator, *clauses.values()) if each)

    def cannot_reach(self, now: int, address: str, reason: str, is_quiet: bool = False) -> None:
        issue = self.unreachable.setdefault(address, _Issue(now, self.calls))
        issue.why = reason.removeprefix(f"cannot connect to {address}: ")
        issue.failed_at = now
        if not is_quiet and (self.refusal is None or self._node.has_work()):
            self._maybe_warn(issue, f"cannot reach {address} ({issue.why}); trying again")

    def waits(self, now: int, since: int, address: str) -> None:
        """Record that a response is overdue."""
        issue = self.unreachable.setdefault(address, _Issue(since, self.calls))
        self._maybe_warn(issue, f"no response from {address} yet; still waiting")

    def reached(self, now: int, address: str) -> None:
        self._reached_at = now
        issue = self.unreachable.pop(address, None)
        if issue is not None and issue.was_issued:
            self.report(f"{address} is responding again after {(now - issue.since) / 1e6:.1f} s")

    def waits_for(self, now: int, absent: Iterable[str]) -> None:
        """Update the list of missing topics and partitions that the client is waiting for."""
        before = self._absent
        self._absent = {what: before.get(what) or _Issue(now, self.calls) for what in absent}
        for what, issue in self._absent.items():
            if now - issue.since >= PROPAGATION_US:
                self._maybe_warn(issue, f"{what}; waiting for it")

    def lacks_coordinator(self, why: str) -> None:
        """Record a broker's explanation. An empty one clears it."""
        if why and not self.no_coordinator:
            self.report(f"{why}; waiting for a coordinator")
        self.no_coordinator = why

    def _maybe_warn(self, issue: _Issue, text: str) -> None:
        matters = self.waiting or self.calls != issue.calls or self._node.has_work()
        if matters and not issue.was_issued:
            issue.was_issued = True
            self.report(text)

    def report(self, text: str) -> None:
        """Issue this warning after the node's turn."""
        if self.warn is not None:
            self._node.calls.append(partial(self.warn, text))
