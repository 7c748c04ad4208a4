"""Fetch sessions let a fetch list only the partitions that have changed.

      request   session 0, epoch 0, all partitions         ─►  a full request, asks for a session
      response  session 9                              ◄─      the broker created one
      request   session 9, epoch 1, only the changes       ─►  partitions added, moved, dropped
      response  session 9, partitions with records     ◄─
      request   session 9, epoch 2, …                      ─►

Both sides keep the same list of partitions and offsets, and send only changes. A request lists the
partitions whose offset has moved, and a response lists those with records or an error. The epoch
counts the requests. If one was lost, the epochs differ, and a full request starts a new session.

This is the client side (KIP-227, `FetchSessionHandler`). A broker can refuse to create a session by
returning id 0. Every request is then a full fetch, which only costs bandwidth. On close, a consumer
ends its session by sending epoch -1 with no partitions.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import FetchPartition, FetchTopic, ForgottenTopic

NO_SESSION = 0
FULL = 0  # the epoch of a request with all partitions
FINAL = -1  # the epoch of the request that ends the session
LAST_EPOCH = (1 << 31) - 1


class Wanted(NamedTuple):
    """What a session stores about one partition."""

    topic_id: bytes
    offset: int
    leader_epoch: int
    max_bytes: int


class SessionRequest(NamedTuple):
    """The session fields of a fetch request, and the partitions that have changed."""

    session_id: int
    epoch: int
    added: dict[TopicPartition, Wanted]
    forgotten: dict[TopicPartition, Wanted]


class FetchSession:
    """A fetch session between one consumer and one broker."""

    __slots__ = ("epoch", "partitions", "session_id")

    def __init__(self) -> None:
        self.session_id = NO_SESSION
        self.epoch = FULL
        # Invariant: with an epoch above 0 the broker has the same partitions and offsets.
        self.partitions: dict[TopicPartition, Wanted] = {}

    def __repr__(self) -> str:
        count = len(self.partitions)
        return f"FetchSession({self.session_id}, epoch {self.epoch}, {count} partitions)"

    def request(self, wanted: Mapping[TopicPartition, Wanted]) -> SessionRequest:
        """The next request, for exactly these partitions."""
        before, self.partitions = self.partitions, dict(wanted)
        if self.epoch == FULL:
            return SessionRequest(self.session_id, FULL, dict(wanted), {})
        added = {tp: new for tp, new in wanted.items() if before.get(tp) != new}
        # A recreated topic has a new id, so the broker treats it as a different topic.
        forgotten = {
            tp: then
            for tp, then in before.items()
            if tp not in wanted or wanted[tp].topic_id != then.topic_id
        }
        return SessionRequest(self.session_id, self.epoch, added, forgotten)

    def on_response(self, error_code: int, session_id: int) -> bool:
        """Process a response header. Returns whether the rest of the response is valid."""
        if error_code != ErrorCode.NONE:
            if error_code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND:
                self.session_id = NO_SESSION
            self.epoch = FULL
            return False
        self.session_id = session_id
        if session_id == NO_SESSION:
            self.epoch = FULL
        else:
            self.epoch = 1 if self.epoch == LAST_EPOCH else self.epoch + 1
        return True

    @property
    def is_closing(self) -> bool:
        return self.epoch == FINAL

    def last_request(self) -> SessionRequest:
        """The request that ends the session."""
        self.epoch = FINAL
        self.partitions = {}
        return SessionRequest(self.session_id, FINAL, {}, {})

    def lost(self) -> None:
        """Start a new session after a lost response, since the broker's epoch is unknown.

        The next full request carries the old id, so that the broker can drop the old session.
        """
        self.epoch = FULL


def fetch_topics(partitions: Mapping[TopicPartition, Wanted]) -> list[FetchTopic]:
    """Group partitions by topic for a request."""
    topics: dict[tuple[str, bytes], FetchTopic] = {}
    for tp, wanted in partitions.items():
        key = tp.topic, wanted.topic_id
        if key not in topics:
            topics[key] = FetchTopic(topic=key[0], topic_id=key[1], partitions=[])
        topics[key].partitions.append(
            FetchPartition(
                partition=tp.partition,
                current_leader_epoch=wanted.leader_epoch,
                fetch_offset=wanted.offset,
                partition_max_bytes=wanted.max_bytes,
            )
        )
    return list(topics.values())


def forgotten_topics(partitions: Mapping[TopicPartition, Wanted]) -> list[ForgottenTopic]:
    """Group the partitions that the session drops by topic."""
    topics: dict[tuple[str, bytes], ForgottenTopic] = {}
    for tp, wanted in partitions.items():
        key = tp.topic, wanted.topic_id
        if key not in topics:
            topics[key] = ForgottenTopic(topic=key[0], topic_id=key[1], partitions=[])
        topics[key].partitions.append(tp.partition)
    return list(topics.values())
