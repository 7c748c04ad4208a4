"""The names of topics, and the messages that list partitions by topic.

      FetchRequest(topics=[FetchTopic("orders", partitions=[FetchPartition(0, …), …]), …])

               partitions_of(message) ─►  {("orders", 0): FetchPartition(0, …), …}
      with_partitions(FetchRequest, …) ◄─  {("orders", 0): {"fetch_offset": 5}, …}

Produce, Fetch, ListOffsets, OffsetCommit, OffsetFetch, Vote and their responses all have this
shape, but each has its own classes and field names. These two functions work for any of them.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.schema import Struct
from minikafka.wire.types import ArrayKind, StructKind

MAX_NAME_LENGTH = 249
"""The directory is called `<name>-<partition>`, and file names are limited to 255 characters."""
LEGAL_CHARACTERS = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")


def check_topic_name(name: str) -> None:
    """Raises KafkaError INVALID_TOPIC_EXCEPTION for an invalid name (Kafka's Topic.validate)."""
    if not name:
        reason = "a topic name must not be empty"
    elif name in (".", ".."):
        reason = f"{name!r} is not a valid topic name"
    elif len(name) > MAX_NAME_LENGTH:
        reason = f"the topic name has {len(name)} characters; the limit is {MAX_NAME_LENGTH}"
    elif not LEGAL_CHARACTERS.issuperset(name):
        reason = f"{name!r}: topic names may contain only ASCII letters, digits, '.', '_' and '-'"
    else:
        return
    raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)


def partitions_of(message: Struct) -> dict[tuple[str, int], Any]:
    """A message's entry for each partition, by topic name and index."""
    topics, topic_class = _list_in(type(message))
    entries, entry_class = _list_in(topic_class)
    name = topic_class.FIELDS[0].name
    return {
        (getattr(topic, name), getattr(it, entry_class.FIELDS[0].name) if entry_class else it): it
        for topic in getattr(message, topics) or ()
        for it in getattr(topic, entries)
    }


def with_partitions[S: Struct](
    cls: type[S], partitions: Mapping[tuple[str, int], Any], **others: Any
) -> S:
    """A message with an entry for each partition, from a dict of its fields.

    If the message lists only the indexes, the values of `partitions` do not matter.
    """
    topics, topic_class = _list_in(cls)
    entries, entry_class = _list_in(topic_class)
    by_name: dict[str, list[Any]] = {}
    for (name, index), fields in partitions.items():
        by_name.setdefault(name, []).append(entry_class(index, **fields) if entry_class else index)
    found = [topic_class(name, **{entries: each}) for name, each in by_name.items()]
    return cls(**{topics: found}, **others)


@cache
def _list_in(cls: Any) -> tuple[str, Any]:
    """The name of a struct's first list, and the class of its elements; None for numbers."""
    for field in cls.FIELDS if cls else ():
        if isinstance(field.kind, ArrayKind):
            element = field.kind.element
            return field.name, element.cls if isinstance(element, StructKind) else None
    raise TypeError("this message does not list partitions by topic")
