"""The consumer's state machine: a fetcher, and a membership that tells it what to read.

      Consumer ─► ConsumerNode ─► membership.py   which partitions?   ─► commits.py
                       │               │ assign, drop
                       └───────► fetcher.py       which records?      ─► positions.py

The fetcher knows nothing about groups. This file holds every place where a group restricts it.
Without a group.id, the consumer is a plain fetcher.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.consumer.classic_protocol import ClassicMembership
from minikafka.engine.consumer.commits import Found
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.consumer_protocol import ConsumerMembership
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.engine.consumer.membership import Membership
from minikafka.engine.consumer.offsets import Lookup
from minikafka.engine.consumer.partition import PartitionState
from minikafka.node import NEVER
from minikafka.ruleset import Rules
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.wire.messages.metadata import MetadataResponse


class ConsumerNode(FetcherNode):
    """One consumer's fetches and its group."""

    def __init__(self, config: ConsumerConfig, rules: Rules = None) -> None:
        super().__init__(config, rules)
        self.group: Membership | None = None
        if config.group_id is not None:
            kind = ClassicMembership if config.group_protocol == "classic" else ConsumerMembership
            self.group = kind(self, config.group_id)

    # --- application calls -----------------------------------------------------------------
    def state(self, tp: TopicPartition) -> PartitionState:
        if tp not in self.partitions and self.group is not None and self.group.is_subscribed:
            why = "its group assigns partitions during poll, which then calls on_assign"
            raise ValueError(f"{tp} is not assigned to this consumer; {why}")
        return super().state(tp)

    def seek_to_committed(self) -> None:
        """Treat all partitions as new, so that their committed offsets are looked up."""
        self.unread.clear()
        for state in self.partitions.values():
            state.move(None)
            state.is_new = True

    def has_news(self) -> bool:
        """Whether poll can return records, raise an error, or call a listener."""
        return (self.group is not None and self.group.needs_program()) or super().has_news()

    def withheld(self) -> Collection[TopicPartition]:
        """The partitions that are being revoked, so that their last commit covers all records."""
        return () if self.group is None else self.group.revoking()

    def is_over(self) -> bool:
        return super().is_over() and (self.group is None or not self.group.is_leaving)

    # --- the machine's turn ----------------------------------------------------------------
    def work(self, now: int) -> None:
        group = self.group
        if group is None or self._closing:
            if group is not None:
                group.maybe_send_leave(now)
            super().work(now)
            return
        if self.recreated and self.in_poll:
            self._restart_recreated()
        self._look_up_committed(group)
        group.work(now)
        self._read(now, may_fetch=not group.in_listener)  # the listener may seek

    def _look_up_committed(self, group: Membership) -> None:
        """Look up committed offsets for new partitions, unless a seek has set their position."""
        lookups = {}
        for tp, state in self.partitions.items():
            if state.is_new and state.lookup is None and state.error is None:
                # This lookup only marks the partition as waiting for the response.
                state.lookup = lookups[tp] = Lookup(tp, 0, lambda now, result: None)
        if lookups:
            group.committed.look_up(lookups, NEVER, partial(self._on_committed, lookups))

    def _on_committed(
        self, lookups: Mapping[TopicPartition, Lookup], now: int, result: Found | KafkaError
    ) -> None:
        for tp, lookup in lookups.items():
            if self.positions.is_obsolete(lookup):
                continue
            state = self.partitions[tp]
            if isinstance(result, KafkaError):
                state.lookup = None
                self.fail(state, result)
            else:
                state.move(None)
                origin = None if state.origin is None else OffsetAndMetadata(state.origin)
                self.positions.start(state, result[tp] or origin)

    # --- topics ----------------------------------------------------------------------------
    def topics_to_know(self) -> list[str]:
        subscribed = [] if self.group is None else sorted(self.group.topics_to_know())
        return super().topics_to_know() + subscribed

    def topics_to_ask(self, now: int) -> list[str] | None:
        if self.group is not None:
            if self.group.needs_all_topics():
                return None
            # A pattern must not recreate a deleted topic.
            has_pattern = self.group.pattern is not None
            self.allow_auto_topic_creation = (
                self.config.allow_auto_create_topics and not has_pattern
            )
        return super().topics_to_ask(now)

    def _learn_metadata(self, now: int, response: MetadataResponse | KafkaError) -> None:
        if self.group is not None and not isinstance(response, KafkaError):
            self.group.match_topics(response.topics)
        super()._learn_metadata(now, response)
        if self.group is not None:
            self.group.watch_topics()

    def topic_ids(self) -> dict[str, bytes]:
        ids = super().topic_ids()
        return ids if self.group is None else ids | self.group.topic_ids()

    def _topics_to_restart(self) -> set[str]:
        """Unfinished commits go first, because they need the old id."""
        topics = super()._topics_to_restart()
        if self.group is not None:
            topics -= {*self.group.topic_ids(), *self.group.commits.topics()}
        return topics
