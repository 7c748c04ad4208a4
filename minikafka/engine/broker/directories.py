"""Tells the controller which directory holds each of this broker's replicas (KIP-858).

The controller treats a replica as offline, and does not let it lead, unless the metadata assigns it
to the broker's directory. That has two uses:

- After a disk was replaced, the broker moves its replicas to the new directory.
- A replica with missing records (log/gaps.py) may lead because no other was known to be complete.
  As soon as another one is, the broker reports its own as LOST, and so hands the partition over.
  replica/manager.py then copies the records again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from minikafka.engine.metadata.image import LOST, MIGRATING, UNASSIGNED, PartitionImage
from minikafka.node import MS
from minikafka.wire.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse,
    DirectoryData,
    PartitionData,
    TopicData,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.broker.registration import Registration
    from minikafka.engine.peers import Answered

PAUSE_MS = 500


class Directories:
    """`ask` sends a request to the active controller, or returns False if none is known."""

    def __init__(
        self,
        member: Broker,
        registration: Callable[[], Registration | None],
        ask: Callable[
            [int, AssignReplicasToDirsRequest, Answered[AssignReplicasToDirsResponse]], bool
        ],
    ) -> None:
        self.member = member
        self.registration = registration
        self.ask = ask
        self.is_watching = False
        """Whether a replica has had missing records, so that each change of its ISR matters."""
        self._is_busy = False  # from a request until the pause after its response has ended

    def assign(self, now: int) -> None:
        """Report the replicas whose directory in the metadata is wrong, until none is left."""
        member, registration = self.member, self.registration()
        if self._is_busy or registration is None or member.is_replaced:
            return
        node_id, moved = member.static.node_id, dict[bytes, dict[bytes, list[PartitionData]]]()
        for topic, index, image in member.image.partitions_of(node_id):
            directory = member.identity.directory_uuid
            partition = member.replicas.find(topic.topic_id, index)
            has_gaps = partition is not None and bool(partition.log.missing)
            self.is_watching |= has_gaps or image.directory(node_id) == LOST
            if _is_lost(image, node_id, has_gaps):
                directory = LOST
            elif image.directory(node_id) in (MIGRATING, UNASSIGNED):
                continue
            if image.directory(node_id) != directory:
                topics = moved.setdefault(directory, {})
                topics.setdefault(topic.topic_id, []).append(PartitionData(index))
        if not moved:
            return
        directories = [
            DirectoryData(directory, [TopicData(*each) for each in topics.items()])
            for directory, topics in moved.items()
        ]
        body = AssignReplicasToDirsRequest(node_id, registration.epoch, directories)
        self._is_busy = True
        if not self.ask(now, body, lambda now, response: self._pause(now)):
            self._pause(now)

    def _pause(self, now: int) -> None:
        self.member.timers.at(now + PAUSE_MS * MS, self._check_again)

    def _check_again(self, now: int) -> None:
        self._is_busy = False
        self.assign(now)


def _is_lost(image: PartitionImage, node_id: int, has_gaps: bool) -> bool:
    """Whether the controller counts an incomplete replica as complete, and has a better one.

    A replica that is copying its records again stays LOST until it is back in the ISR.
    """
    if node_id not in image.complete_replicas or len(image.complete_replicas) == 1:
        return False
    return has_gaps or (image.directory(node_id) == LOST and node_id not in image.isr)
