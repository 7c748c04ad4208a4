"""The messages that group members exchange: subscriptions and assignments.

The coordinator passes both on without reading them. The subscriptions come with JoinGroup and go to
the group leader. The leader's assignments come with SyncGroup and go to the members.

      int16 version | message            no version is flexible

      data = pack(ConsumerProtocolSubscription(topics=["t"]))
      unpack(ConsumerProtocolSubscription, data).topics            # ['t']

Versions 0-3. v1 adds the partitions that a member owns (KIP-429), v2 the generation in which it got
them (KIP-792), v3 its rack (KIP-881).
"""

from __future__ import annotations

from minikafka.wire.errors import MalformedFrame
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import array, bytes_, int32, joined, string


class TopicPartitions(Struct):
    """Some partitions of a topic."""

    topic: str = string()
    partitions: list[int] = array(int32)


class ConsumerProtocolSubscription(Message, versions="0-3"):
    """The topics that a member reads. Only the assignor reads `user_data`."""

    topics: list[str] = array(string)
    user_data: bytes | None = bytes_(nullable="0+", default=None)
    owned_partitions: list[TopicPartitions] = array(TopicPartitions, "1+", ignorable=True)
    generation_id: int = int32("2+", default=-1, ignorable=True)
    rack_id: str | None = string("3+", nullable="3+", default=None, ignorable=True)


class ConsumerProtocolAssignment(Message, versions="0-3"):
    """A member's assigned partitions."""

    assigned_partitions: list[TopicPartitions] = array(TopicPartitions)
    user_data: bytes | None = bytes_(nullable="0+", default=None)


def pack(message: Message) -> bytes:
    """Encode the message in its newest version, with a two-byte version prefix."""
    newest = message.VERSIONS[1]
    return newest.to_bytes(2, "big") + joined(encode(message, newest))


def unpack[M: Message](cls: type[M], data: bytes) -> M:
    """Read a message of any version. Unknown fields from newer versions are skipped.

    Raises MalformedFrame if it cannot be read.
    """
    version = int.from_bytes(data[:2], "big", signed=True)
    if len(data) < 2 or version < 0:
        raise MalformedFrame(f"{cls.__name__} has no version prefix")
    return decode(cls, min(version, cls.VERSIONS[1]), data, 2)
