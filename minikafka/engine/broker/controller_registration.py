"""Registers a controller in a quorum that includes Apache Kafka controllers (KIP-919).

      controller 2 ── ControllerRegistration(listeners, features) ─► the active controller
                   ◄── RegisterController(2), in the metadata log

Apache Kafka's controllers report the registered controllers to tools, and upgrade a feature only
when all of those support it. minikafka uses the voters instead (apis/k60_describe_cluster.py), so
a controller registers only if the log shows that others have registered. See Kafka's
ControllerRegistrationManager.
"""

from __future__ import annotations

from collections.abc import Iterable
from random import Random

from minikafka.engine.broker.registration import LANE, Metadata
from minikafka.engine.controller.features import supported_features
from minikafka.engine.peers import Peers
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.controller_registration import (
    ControllerRegistrationRequest,
    ControllerRegistrationResponse,
)
from minikafka.wire.messages.metadata_records import NodeListener
from minikafka.wire.types import random_uuid

RETRY_MS = 500
TIMEOUT_MS = 5_000


class ControllerRegistration:
    """The registration of one controller incarnation."""

    def __init__(
        self,
        node_id: int,
        listeners: Iterable[NodeListener],
        random: Random,
        peers: Peers,
        timers: Timers,
        metadata: Metadata,
    ) -> None:
        self.node_id = node_id
        self.listeners = list(listeners)
        self.random = random
        self.peers = peers
        self.timers = timers
        self.metadata = metadata
        self._request: ControllerRegistrationRequest | None = None
        self._is_busy = False  # waiting for the response, or for the record in the log

    def advance(self, now: int) -> None:
        """Register, if that is necessary and the active controller is known."""
        leader, known = self.metadata.controller_id, self.metadata.image.controllers
        if self._is_busy or leader is None or not known:
            return
        if self._request is None:
            self._request = ControllerRegistrationRequest(
                controller_id=self.node_id,
                incarnation_id=random_uuid(self.random),
                listeners=self.listeners,
                features=supported_features(),
            )
        registered = known.get(self.node_id)
        if registered is None or registered.incarnation_id != self._request.incarnation_id:
            self._is_busy = True
            self.peers.send(now, leader, self._request, self._on_response, LANE, TIMEOUT_MS)

    def _on_response(self, now: int, response: ControllerRegistrationResponse | KafkaError) -> None:
        """Check again later. Only the record in the log counts, not the response."""

        def check_again(now: int) -> None:
            self._is_busy = False
            self.advance(now)

        self.timers.at(now + RETRY_MS * MS, check_again)
