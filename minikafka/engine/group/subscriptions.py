"""The topics that a consumer group subscribes to, by name or by regular expression (KIP-848).

      member A    names: orders                                      ┐ orders, log-1, log-2
      member B    regex: log-.*  ─► search ─► record: log-1, log-2   ┘ ─► hash

The log holds a hash of these topics' ids and sizes. When a topic is created, grows or is deleted,
the hash changes, and the group gets a new epoch. A new coordinator detects the change too.

Differs: Kafka hashes a group's subscribed topics with another function, so a group's epoch
increases when it moves between Kafka and minikafka; its members keep their partitions.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Generator, Iterable
from typing import TYPE_CHECKING
from zlib import crc32

from minikafka.engine.group.consumer_records import MemberValue
from minikafka.engine.group.regex import compile_regex
from minikafka.node import MS
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.metadata.image import MetadataImage, TopicImage

SEARCH_INTERVAL_MS = 10_000
"""As in Kafka, a search is repeated no more often than this."""


class Search:
    """Finds the topics that match an expression, in slices. `found` is None until it is done.

    It finds only the topics that the member whose heartbeat began it may describe.
    """

    def __init__(
        self, regex: str, image: MetadataImage, may_describe: Callable[[str], bool], now: int
    ) -> None:
        self.began_at = now
        self.acl_changes = image.acl_changes
        self.names = list(image.topics)
        self.offset = image.offset  # the metadata offset at which the names were read
        self.found: list[str] | None = None
        self.slices = self._run(regex, list(filter(may_describe, self.names)))

    def _run(self, regex: str, names: list[str]) -> Generator[None]:
        try:
            self.found = sorted((yield from compile_regex(regex).select(names)))
        except KafkaError:
            return  # Kafka stored an expression that exceeds our limits; keep its last matches

    def is_outdated(self, image: MetadataImage, now: int) -> bool:
        """Whether the search is done, and the topics or the ACLs have changed since it began."""
        if self.found is None or self.offset == image.offset:
            return False
        if now <= self.began_at + SEARCH_INTERVAL_MS * MS:
            return False
        self.offset = image.offset
        return self.names != list(image.topics) or self.acl_changes != image.acl_changes


class Subscriptions:
    """The subscriptions of all group members."""

    def __init__(self) -> None:
        self.names: Counter[str] = Counter()  # subscriber count by topic name
        self.regexes: Counter[str] = Counter()
        self.matches: dict[str, list[str]] = {}  # by expression, as stored in the log
        self.searches: dict[str, Search] = {}  # the last one for each expression
        self._hash: tuple[int, int] | None = None  # (metadata offset, hash)

    def replace(self, old: MemberValue, new: MemberValue) -> None:
        """Replace a member's subscription."""
        self.names.update(new.subscribed_topic_names)
        self.names -= Counter(old.subscribed_topic_names)
        if new.subscribed_topic_regex:
            self.regexes[new.subscribed_topic_regex] += 1
        if regex := old.subscribed_topic_regex:
            self.regexes -= Counter([regex])
            if regex not in self.regexes and regex in self.searches:
                self.searches.pop(regex).slices.close()
        self._hash = None

    def set_matches(self, regex: str, topics: list[str] | None) -> None:
        if topics is None:
            self.matches.pop(regex, None)
        else:
            self.matches[regex] = sorted(topics)
        self._hash = None

    def of(self, member: MemberValue) -> set[str]:
        """One member's subscribed topics."""
        matches = self.matches.get(member.subscribed_topic_regex or "", ())
        return {*member.subscribed_topic_names, *matches}

    def of_all(self) -> set[str]:
        return set(self.names).union(*(self.matches.get(each, ()) for each in self.regexes))

    def hash(self, image: MetadataImage) -> int:
        """The hash of all subscribed topics. Every heartbeat needs it, so it is cached."""
        if self._hash is None or self._hash[0] != image.offset:
            self._hash = image.offset, hash_topics(self.of_all(), image)
        return self._hash[1]

    def after(self, old: MemberValue, new: MemberValue) -> set[str]:
        """The subscribed topics after `replace(old, new)`."""
        names = self.names - Counter(old.subscribed_topic_names)
        regexes = self.regexes - Counter([old.subscribed_topic_regex or ""])
        return self.of(new).union(names, *(self.matches.get(each, ()) for each in regexes))


def existing(names: Iterable[str], image: MetadataImage) -> list[TopicImage]:
    """The topics with these names, sorted by name. Members can subscribe to missing topics."""
    return [image.topics[name] for name in sorted(names) if name in image.topics]


def hash_topics(names: Iterable[str], image: MetadataImage) -> int:
    topics = existing(names, image)
    return crc32(b"".join(each.topic_id + len(each.partitions).to_bytes(4) for each in topics))
