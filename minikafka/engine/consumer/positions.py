"""Finds a partition's position, and validates it when the leader changes.

      a new partition   ─► OffsetFetch            the group's committed offset
      no position       ─► ListOffsets            as auto.offset.reset or a seek requires
      a new leader      ─► OffsetForLeaderEpoch   whether its log has the position (KIP-320)

With auto.offset.reset = by_duration, the log may hold no record that is recent enough. As in Kafka,
the consumer then retries after request.timeout.ms, until there is one.

Sources: `OffsetFetcher`, `SubscriptionState`.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.client.metadata import LEAST_PAUSE_US
from minikafka.engine.client.node import Pending
from minikafka.engine.consumer.config import BY_DURATION, duration_ms
from minikafka.engine.consumer.offsets import (
    EpochEnd,
    EpochEnds,
    LogTruncation,
    Lookup,
    NoOffsetForPartition,
    OffsetAndTimestamp,
    OffsetsByTime,
)
from minikafka.engine.consumer.partition import NO_EPOCH, PartitionState
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.list_offsets import EARLIEST, LATEST

if TYPE_CHECKING:
    from minikafka.engine.consumer.fetcher import FetcherNode

RESET_TIMESTAMPS = {"earliest": EARLIEST, "latest": LATEST}


class Positions:
    """One consumer's offset lookups."""

    def __init__(self, node: FetcherNode) -> None:
        self.node = node
        self.offsets = OffsetsByTime(node, node.isolation_level, node.config.request_timeout_ms)
        self.epoch_ends = EpochEnds(node)

    def start(self, state: PartitionState, committed: OffsetAndMetadata | None) -> None:
        """Give a partition without a position either an offset or a reset policy."""
        offset, _, epoch = committed or (None, "", NO_EPOCH)
        start = self.node.rules.starting_point(offset, self.node.config.auto_offset_reset)
        if isinstance(start, str):
            state.reset_policy = start
        else:
            state.move(start, epoch if start == offset else NO_EPOCH)
            self.node.emit_position(state.tp, start)

    def reset(self, now: int, state: PartitionState) -> None:
        """Find a position for a partition that has none."""
        if not state.reset_policy:
            self.start(state, None)
        if state.position is not None:
            return
        policy = state.reset_policy
        if policy == "none":
            why = f"{state.tp} has no position and auto.offset.reset is none: seek first"
            self.node.add_report("no_position", key=state.tp)
            self.node.fail(state, NoOffsetForPartition(ErrorCode.OFFSET_OUT_OF_RANGE, why))
        elif state.retry_at > now:
            self.node.wake_at(state.retry_at)
        elif policy.startswith(BY_DURATION):
            age_ms = duration_ms(policy.removeprefix(BY_DURATION)) or 0
            date_ms = now // MS + self.node._calendar.ahead_ms
            self.look_up_position(state, max(0, date_ms - age_ms))
        else:
            self.look_up_position(state, RESET_TIMESTAMPS[policy])

    def look_up_position(self, state: PartitionState, timestamp: int) -> None:
        then = partial(self._on_position, state)
        state.lookup = Lookup(state.tp, timestamp, then, is_obsolete=self.is_obsolete)
        self.offsets.open.append(state.lookup)

    def is_obsolete(self, lookup: Lookup) -> bool:
        """Whether the partition no longer needs this response."""
        state = self.node.partitions.get(lookup.tp)
        return state is None or state.lookup is not lookup

    def _on_position(
        self, state: PartitionState, now: int, result: OffsetAndTimestamp | KafkaError
    ) -> None:
        state.move(None)
        if isinstance(result, KafkaError):
            self.node.fail(state, result)
        elif result.offset < 0:  # no record is recent enough yet
            state.retry_at = now + max(self.node.config.request_timeout_ms * MS, LEAST_PAUSE_US)
        else:
            # Omit the epoch, as Kafka does, because the leader has just returned this offset.
            state.move(result.offset)
            self.node.emit_position(state.tp, result.offset)

    def check(self, state: PartitionState) -> None:
        """Ask a new leader whether its log has the record before the position (KIP-320)."""
        then = partial(self._on_epoch_end, state)
        state.lookup = Lookup(state.tp, state.epoch, then, is_obsolete=self.is_obsolete)
        self.epoch_ends.open.append(state.lookup)

    def _on_epoch_end(self, state: PartitionState, now: int, result: EpochEnd | KafkaError) -> None:
        state.lookup = None
        position, leader = state.position, state.leader
        assert position is not None
        if isinstance(result, KafkaError):
            if result.code is ErrorCode.UNSUPPORTED_VERSION:  # detected locally, in this turn
                self.node.wake_at(now + 1)
            else:
                state.leader = None
                self.node.fail(state, result)
            return
        unknown = result.end_offset < 0 or result.leader_epoch < 0
        if not unknown and result.end_offset >= position:
            self.node.emit(
                "position_checked", **state.tp._asdict(), offset=position, epoch=state.epoch
            )
            return
        end = None if unknown else result.end_offset
        self.node.emit(
            "truncation_found", **state.tp._asdict(), offset=position, epoch=state.epoch, end=end
        )
        if self.node.config.auto_offset_reset == "none":
            state.leader = None  # so that the position is checked again, unless a seek comes first
            why = (
                f"{state.tp}: leader epoch {state.epoch} ends at "
                f"{'an unknown offset' if unknown else end}, before the position {position}"
            )
            self.node.fail(state, LogTruncation(why, end))
        elif end is None:
            state.move(None)
        else:
            state.move(end, result.leader_epoch)
            state.leader = leader
            self.node.emit_position(state.tp, end)

    def look_up(
        self, times: Mapping[TopicPartition, int], deadline: int
    ) -> Pending[dict[TopicPartition, OffsetAndTimestamp | None]]:
        """Look up the offsets for these times (ms, EARLIEST, LATEST).

        The result is None for a partition without a record at or after that time. Fails after
        `deadline`.
        """
        lookup: Pending[dict[TopicPartition, OffsetAndTimestamp | None]] = Pending()
        found: dict[TopicPartition, OffsetAndTimestamp | None] = {}

        def on_result(
            tp: TopicPartition, now: int, result: OffsetAndTimestamp | KafkaError
        ) -> None:
            if isinstance(result, KafkaError):
                lookup.fail(result)
                return
            found[tp] = result if result.offset >= 0 else None
            if len(found) == len(times) and not lookup.done:
                lookup.succeed({tp: found[tp] for tp in times})

        for tp, timestamp in times.items():
            self.offsets.open.append(Lookup(tp, timestamp, partial(on_result, tp), deadline))
        if not times:
            lookup.succeed({})
        return lookup
