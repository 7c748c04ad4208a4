"""The names of topics."""

from __future__ import annotations

from minikafka.wire.errors import ErrorCode, KafkaError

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
