"""The states of a classic group, their transitions, and what a member is told in each."""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from minikafka.wire.errors import ErrorCode


class State(Enum):
    """The states of a group, with Kafka's names.

    Empty ─► PreparingRebalance ─► CompletingRebalance ─► Stable
    Empty ◄─ PreparingRebalance ◄─ CompletingRebalance
             PreparingRebalance ◄──────────────────────── Stable
    Empty ─► Dead
    """

    EMPTY = "Empty"
    PREPARING = "PreparingRebalance"
    COMPLETING = "CompletingRebalance"
    STABLE = "Stable"
    DEAD = "Dead"

    __hash__ = object.__hash__  # faster than Enum's, and every request looks up a state


TRANSITIONS: dict[tuple[State, State], str] = {
    (State.EMPTY, State.PREPARING): "a member joins",
    (State.PREPARING, State.COMPLETING): "all members have joined, or time is up",
    (State.PREPARING, State.EMPTY): "no members remain",
    (State.COMPLETING, State.STABLE): "the leader's assignment is in the log",
    (State.COMPLETING, State.PREPARING): "a member joins, leaves or times out",
    (State.STABLE, State.PREPARING): "a member joins, leaves or times out",
    (State.EMPTY, State.DEAD): "the group is deleted or expires",
}
"""All transitions. The figure, the documentation and the property tests read this table."""


class ErrorCodes(NamedTuple):
    """The error codes for requests from members of the current generation."""

    heartbeat: ErrorCode
    sync: ErrorCode


ERROR_CODES = {
    State.PREPARING: ErrorCodes(
        heartbeat=ErrorCode.REBALANCE_IN_PROGRESS,
        sync=ErrorCode.REBALANCE_IN_PROGRESS,
    ),
    State.COMPLETING: ErrorCodes(
        heartbeat=ErrorCode.NONE,
        sync=ErrorCode.NONE,  # as soon as the leader has sent its assignment
    ),
    State.STABLE: ErrorCodes(ErrorCode.NONE, ErrorCode.NONE),
}
