"""The rules that a node follows: those of `minikafka/rules/`, or replacements for some of them.

A node gets its `RuleSet` when it is created, so two simulators in one process can follow different
rules. A replacement may be as wrong as it likes, and its answer is carried out. But it must be
*possible*: no broker can commit a record that it does not have. The table below says what is
possible. Only replacements are checked, so our own rules cost one function call.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from types import SimpleNamespace
from typing import Any

from minikafka.rules import (
    access,
    batching,
    broker,
    coordinator,
    failover,
    fetcher,
    partitions,
    raft,
    segments,
    transactions,
)
from minikafka.support.numeric import plain

IsPossible = Callable[[Any, Any], bool]
"""Called with a rule's result, and an object whose attributes are the rule's arguments."""

_POSSIBLE: dict[str, tuple[str, IsPossible]] = {}


class RuleError(Exception):
    """Raised when a replacement for a rule is invalid or fails.

    Rules are the functions in `minikafka.rules` that make Kafka's decisions, and you can replace
    them with the `rules` argument. Typical causes are an unknown rule name, or a function that has
    the wrong signature, raises an exception or returns an impossible result.
    """


def _rule[**P, R](
    function: Callable[P, R],
    expected: str = "True or False",
    is_possible: IsPossible = lambda result, given: type(result) is bool,
) -> staticmethod[P, R]:
    _POSSIBLE[function.__name__] = expected, is_possible
    return staticmethod(function)


def _is_between(low: int, result: object, high: int) -> bool:
    return type(result) is int and low <= result <= high


def _is_duration(result: Any, given: Any) -> bool:
    return type(result) in (int, float) and result >= 0


def _is_reason(result: Any, given: Any) -> bool:
    return result is None or type(result) is str


def _are_indexes(result: Any, count: int) -> bool:
    is_sequence = isinstance(result, list | tuple | range) and len({*result}) == len(result)
    return is_sequence and all(_is_between(0, each, count - 1) for each in result)


class RuleSet:
    """Every rule by name. `replaced` maps some of these names to other functions.

    Raises RuleError for an unknown name, or a function that cannot take the rule's arguments.
    """

    # --- rules/batching.py ---
    partition_of_key = _rule(
        batching.partition_of_key,
        "a number from 0 to partition_count - 1",
        lambda result, given: _is_between(0, result, given.partition_count - 1),
    )
    ready_after_ms = _rule(batching.ready_after_ms, "a number, at least 0", _is_duration)
    batches_in_request = _rule(
        batching.batches_in_request,
        "a list of one or more different indexes into sizes_bytes",
        lambda result, given: _are_indexes(result, len(given.sizes_bytes)) and len(result) > 0,
    )

    # --- rules/broker.py ---
    batch_verdict = _rule(
        broker.batch_verdict,
        '"new", "out of order", "fenced", or "duplicate" if the batch is in the log',
        lambda result, given: (
            given.is_in_log
            if result == "duplicate"
            else result in ("new", "out of order", "fenced")
        ),
    )
    acknowledges = _rule(broker.acknowledges)

    # --- rules/segments.py ---
    rolls = _rule(segments.rolls)
    retention_reason = _rule(segments.retention_reason, "a text, or None", _is_reason)
    compaction_reason = _rule(segments.compaction_reason, "a text, or None", _is_reason)

    # --- rules/partitions.py ---
    high_watermark = _rule(
        partitions.high_watermark,
        "an offset from high_watermark to log_end_offset",
        lambda result, given: _is_between(given.high_watermark, result, given.log_end_offset),
    )
    stays_in_sync = _rule(partitions.stays_in_sync)
    joins_isr = _rule(partitions.joins_isr)
    offset_to_follow_from = _rule(
        partitions.offset_to_follow_from,
        "an offset from 0 to log_end_offset",
        lambda result, given: _is_between(0, result, given.log_end_offset),
    )
    has_diverged = _rule(partitions.has_diverged)
    truncation_offset = _rule(
        partitions.truncation_offset,
        "an offset from 0 to the larger of the two end offsets",
        lambda result, given: _is_between(
            0, result, max(given.own_end_offset, given.leader_end_offset)
        ),
    )

    # --- rules/fetcher.py ---
    readable_end = _rule(
        fetcher.readable_end,
        "an offset from 0 to log_end_offset",
        lambda result, given: _is_between(0, result, given.log_end_offset),
    )
    answers_fetch = _rule(fetcher.answers_fetch)
    starting_point = _rule(
        fetcher.starting_point,
        "an offset, 'earliest', 'latest', 'none' or auto_offset_reset",
        lambda result, given: (
            _is_between(0, result, (1 << 63) - 1)
            or result in ("earliest", "latest", "none", given.auto_offset_reset)
        ),
    )

    # --- rules/coordinator.py ---
    completes_join = _rule(
        coordinator.completes_join,
        "True or False, and True for an overdue group without members",
        lambda result, given: (
            result is True or (result is False and (given.member_count or not given.is_overdue))
        ),
    )
    expels_in_ms = _rule(coordinator.expels_in_ms, "a number, at least 0", _is_duration)
    commit_error = _rule(
        coordinator.commit_error,
        "None, 'UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION' or 'REBALANCE_IN_PROGRESS'",
        lambda result, given: (
            result in (None, "UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS")
        ),
    )
    range_assignment = _rule(
        coordinator.range_assignment,
        "for each member, a list of different numbers from 0 to partition_count - 1",
        lambda result, given: (
            isinstance(result, list | tuple)
            and len(result) == given.member_count
            and all(_are_indexes(each, given.partition_count) for each in result)
        ),
    )

    # --- rules/raft.py ---
    election_timeout_ms = _rule(
        raft.election_timeout_ms,
        "a number, at least 1",  # with no wait at all, time could stand still
        lambda result, given: _is_duration(result, given) and result >= min(1, given.timeout_ms),
    )
    grants_vote = _rule(raft.grants_vote)
    grants_pre_vote = _rule(raft.grants_pre_vote)
    wins_election = _rule(
        raft.wins_election,
        "True, False or None",
        lambda result, given: result is None or type(result) is bool,
    )
    committed_offset = _rule(
        raft.committed_offset,
        "an offset from high_watermark to the end of the longest log",
        lambda result, given: _is_between(
            given.high_watermark, result, max(given.high_watermark, *given.voter_end_offsets)
        ),
    )
    resigns_in_ms = _rule(raft.resigns_in_ms, "a number, at least 0", _is_duration)

    # --- rules/failover.py ---
    max_silence_ms = _rule(failover.max_silence_ms, "a number, at least 0", _is_duration)
    eligible_replicas = _rule(
        failover.eligible_replicas,
        "a collection of broker ids that are not in the ISR",
        lambda result, given: (
            isinstance(result, Collection)
            and all(type(each) is int and each not in given.isr for each in result)
        ),
    )
    next_leader = _rule(
        failover.next_leader,
        "one of the preferences, or None",
        lambda result, given: (
            result is None or (type(result) is int and result in given.preferences)
        ),
    )

    # --- rules/transactions.py ---
    next_transaction_state = _rule(
        transactions.next_transaction_state,
        "one of the states in TRANSITIONS, 'Dead' for the event 'expire', or None",
        lambda result, given: (
            result in (None, *transactions.TRANSITIONS)
            or (result, given.event) == ("Dead", "expire")
        ),
    )
    raises_epoch = _rule(transactions.raises_epoch)
    transaction_timed_out = _rule(transactions.transaction_timed_out)
    marker_error = _rule(
        transactions.marker_error,
        "None, 'INVALID_PRODUCER_EPOCH' or 'TRANSACTION_COORDINATOR_FENCED'",
        lambda result, given: (
            result in (None, "INVALID_PRODUCER_EPOCH", "TRANSACTION_COORDINATOR_FENCED")
        ),
    )
    last_stable_offset = _rule(
        transactions.last_stable_offset,
        "an offset from 0 to high_watermark",
        lambda result, given: _is_between(0, result, given.high_watermark),
    )

    # --- rules/access.py ---
    is_allowed = _rule(access.is_allowed)

    def __init__(self, replaced: Mapping[str, Callable[..., Any]] | None = None) -> None:
        if not isinstance(replaced, Mapping | None):
            raise RuleError(f"rules must map names to functions, but it is {replaced!r}")
        self.replaced = dict(replaced or {})
        for name, function in self.replaced.items():
            setattr(self, name, _Replacement(name, function))

    @classmethod
    def of(cls, rules: Rules) -> RuleSet:
        """Convert a `rules` argument."""
        if rules is None:
            return OUR_RULES
        return rules if isinstance(rules, RuleSet) else cls(rules)

    def __repr__(self) -> str:
        return f"RuleSet({self.replaced or ''})"


Rules = Mapping[str, Callable[..., Any]] | RuleSet | None
"""The type of a `rules` argument."""

OUR_RULES = RuleSet()

NAMES = tuple(_POSSIBLE)
"""The names of all rules."""


class _Replacement:
    """Calls a replacement, and checks its result.

    It gets the arguments by name if it uses the rule's names or `**others`, and otherwise in order.
    """

    def __init__(self, name: str, function: Callable[..., Any]) -> None:
        import inspect  # these imports take longer than starting a broker
        from difflib import get_close_matches

        if name not in _POSSIBLE:
            nearest = get_close_matches(str(name), NAMES, 1)
            hint = f"did you mean {nearest[0]}?" if nearest else f"there are {', '.join(NAMES)}"
            raise RuleError(f"there is no rule {name!r}; {hint}")
        self.name, self.function = name, function
        self.names = tuple(inspect.signature(getattr(RuleSet, name)).parameters)
        try:
            signature = inspect.signature(function)
            kinds = {each.kind.name for each in signature.parameters.values()}
            takes_others = "VAR_KEYWORD" in kinds and "VAR_POSITIONAL" not in kinds
            self.by_name = takes_others or signature.parameters.keys() >= set(self.names)
            self._call(signature.bind, dict.fromkeys(self.names))
            for own, given in zip(signature.parameters, self.names, strict=False):
                if not self.by_name and own != given and own in self.names:
                    raise TypeError(f"its parameter {own} would get the argument {given}")
        except (TypeError, ValueError) as error:
            wanted = f"{name}({', '.join(self.names)})"
            raise RuleError(f"the replacement does not fit the rule {wanted}: {error}") from None

    def _call(self, function: Callable[..., Any], given: dict[str, Any]) -> Any:
        return function(**given) if self.by_name else function(*given.values())

    def __call__(self, *values: Any, **named: Any) -> Any:
        named.update(zip(self.names, values, strict=False))
        given = {name: named[name] for name in self.names}
        try:
            result = self._call(self.function, given)
        except Exception as error:
            raise RuleError(f"{self._describe(given)} raised {error!r}") from error
        if type(result) is not int:
            result = plain(result)
        expected, is_possible = _POSSIBLE[self.name]
        try:
            if is_possible(result, SimpleNamespace(**given)):
                return result
        except TypeError, ValueError, AttributeError:  # the result has the wrong type
            pass
        raise RuleError(f"{self._describe(given)} returned {result!r}, but must return {expected}")

    def _describe(self, given: dict[str, Any]) -> str:
        arguments = ", ".join(f"{name}={value!r}" for name, value in given.items())
        return f"the rule {self.name}({arguments})"
