"""A broker's life cycle: it registers, and then sends heartbeats until it stops.

      has read the metadata ─► BrokerRegistration ─► epoch 7 ─► BrokerHeartbeat ─► in service
                                     ▲                               │ every 2 s
                                     └──── an operator has unregistered it

Its partitions get their roles only after the controller has unfenced it (`is_fenced` is false). See
Kafka's BrokerLifecycleManager.

A broker that hangs may be replaced by another process with its id. If it wakes up, it keeps its old
epoch, so that leaders reject its fetches (KIP-903). It gives up all roles, and does not
register again. If two registrations cross, the later one in the metadata log wins: its broker
serves, even if it had already given up. A process that has never served keeps waiting for the id.

To shut down, a broker asks for permission in its heartbeats (`leave`), and stops once other brokers
lead its partitions.

A restarted broker reports its previous epoch if it cannot have lost any records. Then it stays
eligible as a leader (KIP-966; see controller/elections.py).

Differs: Kafka assumes that every unclean stop may have lost records, and so does the simulator. A
broker on real disks assumes so only after a reboot or a disk error, or if it cannot tell that there
was no reboot (it can on Linux). If just the process died, the page cache still holds everything
that was written, so the broker keeps records that Kafka can lose.
Differs: a running broker registers again after it was unregistered. Kafka's must be restarted.

As in Kafka, flushed segments are not read at startup. A replica with damaged bytes inside an older
segment can lead again, and its consumers then get CORRUPT_MESSAGE.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Protocol

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.log.checkpoint import clean_shutdown_epoch
from minikafka.engine.metadata.image import MetadataImage, is_active
from minikafka.engine.peers import Peers
from minikafka.engine.timers import Timer, Timers
from minikafka.files import Files
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from minikafka.wire.messages.broker_registration import (
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
)
from minikafka.wire.schema import RequestFor
from minikafka.wire.types import random_uuid

LANE = "registration"
RETRY_MS = 50
LEAVE_MS = 5_000
"""How long a broker waits for other brokers to take over its partitions before it stops anyway."""
ELECTION_MS = 1_000
"""How long a stopping node waits for a new controller after the active one has gone."""

BOOT_ID = "boot.id"
"""The file that stores the machine's boot id and the broker epoch of the last registration."""
STOPPED = "stopped"
"""Replaces the boot id after a clean stop, when even a reboot cannot lose records."""
INCARNATION_ID = "incarnation.id"
"""The file that stores the incarnation id while a registration is pending."""


class Metadata(Protocol):
    """The broker's current view of the metadata."""

    @property
    def image(self) -> MetadataImage: ...

    @property
    def metadata_offset(self) -> int: ...

    @property
    def controller_id(self) -> int | None: ...


def read_previous_epoch(files: Files) -> int:
    """The epoch of the last registration, or -1 if records may have been lost since then.

    The metadata log also holds the epoch, but a restarted broker may not have read that far.
    """
    if (kafkas_epoch := clean_shutdown_epoch(files)) >= 0:
        return kafkas_epoch
    found = files.read(BOOT_ID).decode(errors="replace") if files.exists(BOOT_ID) else ""
    run, _, epoch = found.rpartition(" ")
    is_intact = run == STOPPED or run == files.boot_id != ""
    return int(epoch) if is_intact and epoch.isdecimal() else -1


def write_epoch(files: Files, run: str, epoch: int) -> None:
    """Save the state that `read_previous_epoch` reads."""
    files.replace(BOOT_ID, f"{run} {epoch}".encode())


def choose_incarnation_id(files: Files, previous_epoch: int, random: Random) -> bytes:
    """Return a new id, or the pending one if the previous process exited while registering.

    The controller may have given that process an epoch that it never received. With a new id, this
    broker would report an outdated epoch, and lose its eligibility. With the same id, the request
    is a retry. That is safe, because the previous process never served clients or fetched records.
    A broker that may have lost records always gets a new id.
    """
    incarnation_id = random_uuid(random)
    pending = files.read(INCARNATION_ID) if files.exists(INCARNATION_ID) else b""
    if previous_epoch >= 0 and len(pending) == len(incarnation_id):
        return pending
    files.replace(INCARNATION_ID, incarnation_id, flush=False)
    return incarnation_id


class Registration:
    """The registration of one broker.

    `on_unfenced` is called when the broker is first unfenced. `on_result` is called with the error
    code of each response.
    """

    def __init__(
        self,
        request: BrokerRegistrationRequest,
        config: BrokerConfig,
        files: Files,
        previous_epoch: int,
        peers: Peers,
        timers: Timers,
        metadata: Metadata,
        on_unfenced: Callable[[int], None],
        on_result: Callable[[int, int], None] = lambda now, code: None,
    ) -> None:
        self.request = request
        self.heartbeat_ms = max(1, config.broker_heartbeat_interval_ms)
        self.timeout_ms = max(1, config.broker_session_timeout_ms // 2)  # leaves time for a retry
        self.files = files
        self.previous_epoch = previous_epoch
        self.peers = peers
        self.timers = timers
        self.metadata = metadata
        self.on_unfenced = on_unfenced
        self.on_result = on_result
        self.epoch = -1
        self.must_register = True
        self._is_replaced = False
        self.is_fenced = True
        self.is_leaving = False  # waiting for permission to stop
        self._has_left = False  # another heartbeat would unfence this broker again
        self._on_left: Callable[[int], None] = lambda now: None
        self._was_unfenced = False
        self._is_busy = False  # a request is in flight
        self._sent_offset = -1  # the metadata offset in that request
        self._gone_since = 0  # µs; when the controller began to refuse connections
        self._next: Timer | None = None

    @property
    def is_replaced(self) -> bool:
        """Whether this process has served, and the id's latest registration is another's."""
        found = self.metadata.image.brokers.get(self.request.broker_id)
        if found is not None and self._was_unfenced:
            self._is_replaced = found.incarnation_id != self.request.incarnation_id
        return self._is_replaced

    def advance(self, now: int) -> None:
        """Send the next registration or heartbeat now."""
        if self._next is not None:
            self.timers.cancel(self._next)
            self._next = None
        if self._is_busy or self._has_left:
            return
        controller = self.metadata.controller_id
        if self.is_leaving and (controller is None or self._is_last_to_leave):
            self._leave_now(now)
            return
        if controller is None:
            self._schedule(now, RETRY_MS)
            return
        body: RequestFor[BrokerRegistrationResponse | BrokerHeartbeatResponse] = self.request
        if self.must_register and not self.is_replaced:
            self.request.previous_broker_epoch = self.previous_epoch
        else:
            self.must_register = False
            body = BrokerHeartbeatRequest(
                broker_id=self.request.broker_id,
                broker_epoch=self.epoch,
                current_metadata_offset=self.metadata.metadata_offset,
                want_shut_down=self.is_leaving,
            )
        self._is_busy, self._sent_offset = True, self.metadata.metadata_offset
        self.peers.send(now, controller, body, self._on_response, LANE, self.timeout_ms)

    def on_metadata(self, now: int) -> None:
        """Send a heartbeat early if the controller is waiting for this broker's metadata offset.

        Either this broker has caught up and can be unfenced, or another broker cannot stop until
        all brokers know the new leaders.
        """
        brokers = self.metadata.image.brokers.values()
        if (
            any(each.in_controlled_shutdown and not each.fenced for each in brokers)
            if not self.is_fenced
            else 0 <= self.epoch <= self.metadata.metadata_offset and not self.is_replaced
        ):
            self.advance(now)

    def leave(self, now: int, then: Callable[[int], None]) -> None:
        """Begin a controlled shutdown, and call `then` when the broker may stop."""
        self.is_leaving = True
        self._on_left = then
        if self.is_fenced or self._has_left:
            self._leave_now(now)
        self.timers.at(now + LEAVE_MS * MS, self._leave_now)
        self.advance(now)

    @property
    def _is_last_to_leave(self) -> bool:
        """Whether all brokers are known to be stopping, so that the quorum may end at any time."""
        return not any(map(is_active, self.metadata.image.brokers.values()))

    @property
    def _is_unregistered(self) -> bool:
        """Whether the metadata has ended this epoch, and this process may register again."""
        found = self.metadata.image.brokers.get(self.request.broker_id)
        has_ended = found is None or found.broker_epoch != self.epoch
        return self.metadata.metadata_offset >= self.epoch and has_ended and not self.is_replaced

    def _leave_now(self, now: int) -> None:
        if self.is_leaving:
            self.is_leaving = False
            self._has_left = True
            self.timers.at(now, self._on_left)  # later, because the quorum may be changing its role

    def _schedule(self, now: int, ms: int) -> None:
        self._next = self.timers.at(now + ms * MS, self.advance)

    def _on_response(
        self, now: int, response: BrokerRegistrationResponse | BrokerHeartbeatResponse | KafkaError
    ) -> None:
        self._is_busy = False
        if not isinstance(response, KafkaError):
            self.on_result(now, response.error_code)
            self._gone_since = 0
        elif response.code == ErrorCode.BROKER_NOT_AVAILABLE:
            self._gone_since = self._gone_since or now
            if now >= self._gone_since + ELECTION_MS * MS:
                self._leave_now(now)
        if isinstance(response, KafkaError) or response.error_code != ErrorCode.NONE:
            if not isinstance(response, KafkaError) and response.error_code in (
                ErrorCode.STALE_BROKER_EPOCH,
                ErrorCode.BROKER_ID_NOT_REGISTERED,
            ):
                self.is_fenced = True
                self.must_register |= self._is_unregistered
            self._schedule(now, self.heartbeat_ms if self.is_replaced else RETRY_MS)
        elif isinstance(response, BrokerRegistrationResponse):
            self.must_register = False
            self.epoch = self.previous_epoch = response.broker_epoch
            write_epoch(self.files, self.files.boot_id, self.epoch)
            if self.files.exists(INCARNATION_ID):
                self.files.remove(INCARNATION_ID)
            self.advance(now)
        elif self.is_leaving:
            if response.should_shut_down:
                self._leave_now(now)
            else:
                self._schedule(now, RETRY_MS)
        else:
            self.is_fenced = response.is_fenced
            self._schedule(now, self.heartbeat_ms if not response.is_fenced else RETRY_MS)
            if not response.is_fenced and not self._was_unfenced:
                self._was_unfenced = True
                self.on_unfenced(now)
            elif not response.is_fenced and self._sent_offset < self.metadata.metadata_offset:
                self.on_metadata(now)  # it could not send while this request was in flight
