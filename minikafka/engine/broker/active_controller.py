"""The active controller: the work that a node does while it leads the quorum.

      broker 2 ── BrokerHeartbeat, AlterPartition, … ─► on_request ─► the controller ─► records

A new instance is created for each epoch in which this node is the active controller.

With `fast.failover.enable`, which Kafka lacks, it also finds out when a broker's process is gone:

      its connection closes ─► its address refuses connections ─► fenced at once
"""

from __future__ import annotations

from collections.abc import Sequence

from minikafka.engine.client.peers import ALIVE_LANE
from minikafka.engine.controller.controller import Controller
from minikafka.engine.peers import Peers
from minikafka.engine.replica.decisions import Decisions
from minikafka.node import Channel, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
from minikafka.wire.schema import Message

NOT_ACTIVE = "another controller is active"
ALIVE_MS = 5_000
GONE = (ErrorCode.BROKER_NOT_AVAILABLE,)


class ActiveController:
    """Watches the brokers' connections, and reports brokers whose process is gone."""

    def __init__(
        self, controller: Controller, decisions: Decisions[Message], brokers: Peers
    ) -> None:
        self.controller = controller
        self.decisions = decisions
        self.brokers = brokers
        self._has_resigned = False
        self._heartbeat_channels: dict[int, Channel] = {}  # by broker id

    def resign(self, now: int) -> None:
        self._has_resigned = True
        self.controller.resign()
        self.decisions.resign(now, KafkaError(ErrorCode.NOT_CONTROLLER, NOT_ACTIVE))

    def decide(self, records: Sequence[Message], now: int) -> None:
        """Propose records that are not tied to a request."""
        self.decisions.propose(records, now, lambda now, error: None)

    def on_request(self, now: int, request: Request) -> None:
        """See a request before the controller decides it."""
        if not self.controller.config.fast_failover_enable:
            return
        body = request.body
        if type(body) is BrokerHeartbeatRequest:
            self._heartbeat_channels[body.broker_id] = request.channel
        elif type(body) is BrokerRegistrationRequest:
            self._fence_previous(body, now)

    # --- brokers that are gone ---
    def on_closed(self, channel: Channel, now: int) -> None:
        """Probe a broker if the closed connection carried its heartbeats."""
        for broker_id, known_channel in list(self._heartbeat_channels.items()):
            if known_channel is channel:
                del self._heartbeat_channels[broker_id]
                self.probe(broker_id, now)

    def probe(self, broker_id: int, now: int, *, is_retry: bool = False) -> None:
        """Tell the controller if a broker's address refuses connections: its process is gone."""

        def then(now: int, response: ApiVersionsResponse | KafkaError) -> None:
            is_suspect = not self._has_resigned and broker_id not in self._heartbeat_channels
            if not is_suspect or not isinstance(response, KafkaError):
                return
            if response.code in GONE:
                self.controller.on_gone(broker_id, now)
            elif response.code == ErrorCode.NETWORK_EXCEPTION and not is_retry:
                # An earlier probe's connection has closed. Only a new one can be refused.
                self.probe(broker_id, now, is_retry=True)

        self.brokers.send(now, broker_id, ApiVersionsRequest(), then, ALIVE_LANE, ALIVE_MS)

    def _fence_previous(self, body: BrokerRegistrationRequest, now: int) -> None:
        """Report the previous process with this broker id if the new one uses its directory.

        Only one process can hold a directory, so the old one is gone even if its session has not
        expired.
        """
        old = self.controller.image.brokers.get(body.broker_id)
        if (
            old is not None
            and old.incarnation_id != body.incarnation_id
            and body.broker_id not in self._heartbeat_channels
            and old.log_dirs == body.log_dirs
        ):
            self.controller.on_gone(body.broker_id, now)
