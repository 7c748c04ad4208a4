"""A cluster node: a broker, a controller, or both (`process.roles`).

      ┌ quorum       raft.py: the metadata log, the same on all nodes
      ├ controller   active_controller.py, while this node leads the quorum: changes the metadata
      └ broker       registration.py: registers as a broker, and sends heartbeats

A stand-alone broker (broker.py) is the only voter of its quorum, so it knows all metadata as soon
as it starts. A member learns from other nodes what is committed, and opens its partitions once it
has caught up. Its clients wait until the controller unfences it. After that, it serves them like a
stand-alone broker.

A member that opened its logs before it had caught up would set aside those of new topics. If a log
is damaged, too short or missing, the broker registers as it would after a power failure, so the
controller prefers the other replicas.

A dedicated controller does not register as a broker, so it hosts no partitions and serves no
clients. It has only controller listeners; api_table.py lists their APIs.

Differs: an active controller that shuts down waits up to 5 s for a successor, as in Kafka, but
stops sooner if it expects none: when the voters that accept connections are no majority, or 1 s
after the last of them has answered its EndQuorumEpoch. A whole cluster therefore stops quickly.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from minikafka.engine.broker.active_controller import NOT_ACTIVE, ActiveController
from minikafka.engine.broker.api_table import APIS, SAME, served_versions
from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.controller_registration import ControllerRegistration
from minikafka.engine.broker.directories import Directories
from minikafka.engine.broker.forwarding import Forwarded, is_from_deposed, unwrap, wrap
from minikafka.engine.broker.join_problems import JoinProblems
from minikafka.engine.broker.levels import is_for_loggers
from minikafka.engine.broker.producer_ids import Reserved
from minikafka.engine.broker.registration import (
    BOOT_ID,
    ELECTION_MS,
    STOPPED,
    Registration,
    choose_incarnation_id,
    read_previous_epoch,
    write_epoch,
)
from minikafka.engine.broker.settings.cluster_file import Membership
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import Endpoint
from minikafka.engine.broker.storage.format import mark_as_member
from minikafka.engine.broker.storage.identity import identify
from minikafka.engine.client.connections import NO_SECURITY
from minikafka.engine.client.peers import ConnectedPeers
from minikafka.engine.controller.controller import Controller, NewTopic
from minikafka.engine.controller.features import (
    TRANSACTION_VERSION,
    bootstrap_records,
    supported_features,
)
from minikafka.engine.peers import Answered, Peers
from minikafka.engine.raft.voters import Voter, listeners_of
from minikafka.engine.replica.isr_changes import LANE as ISR_LANE
from minikafka.node import MS, Channel, Closed, Message, Request, Response
from minikafka.record.records import Record
from minikafka.ruleset import Rules
from minikafka.wire import schema
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.allocate_producer_ids import (
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
)
from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
from minikafka.wire.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from minikafka.wire.messages.envelope import EnvelopeResponse
from minikafka.wire.messages.metadata import MetadataResponseBroker
from minikafka.wire.messages.metadata_records import (
    METADATA_VERSION,
    NodeListener,
    RegisterBrokerRecord,
)
from minikafka.wire.schema import Message as Body
from minikafka.wire.schema import RequestFor

if TYPE_CHECKING:
    from minikafka.wire.messages import end_quorum_epoch

FORWARD_LANE = "forward"
FORWARD_TIMEOUT_MS = 30_000
PAUSE_MS = 20
RESIGN_MS = 5_000
"""The longest wait of a stopping controller for its successor, as in KafkaRaftClientDriver."""
FIRST_SERVER = -2
"""The placeholder node id of the first of `controller.quorum.bootstrap.servers`, whose real id is
unknown. The next server gets -3, and so on."""


class Member(Broker):
    """A broker that shares its metadata with other nodes, and may be their controller."""

    # These keep `__dict__` small enough for fast method calls: see Node.
    __slots__ = (
        "_deciding", "_deferred", "_envelopes", "_refusing", "_was_replaced", "active",
        "broker_peers", "directories", "is_leaving", "is_serving", "listeners", "membership",
        "quorum_peers", "registration", "trusts_killed_logs",
    )  # fmt: skip

    def __init__(
        self,
        config: BrokerConfig,
        membership: Membership,
        rules: Rules = None,
        trusts_killed_logs: bool = True,  # only the simulator does not: see registration.py
    ) -> None:
        super().__init__(config, rules)
        self.trusts_killed_logs = trusts_killed_logs
        self.membership = membership
        if not membership.is_broker:
            self.name = f"controller-{config.node_id}"
        self.served = served_versions(membership.is_broker, bool(membership.listeners))
        self.listeners: dict[str, NodeListener] = {}
        """The advertised form of each listener, by its local address (a channel's `server`)."""
        servers = range(FIRST_SERVER, FIRST_SERVER - len(membership.servers), -1)
        self.bootstrap_ids: Sequence[int] = [*membership.voters.by_id, *servers]
        to_controllers = config.of_listener(membership.controller_listener).for_connecting(True)
        self.quorum_peers = ConnectedPeers(self, self.controller_address, to_controllers)
        self.peers = self.join_problems = JoinProblems(self)
        # A dedicated controller only checks that brokers are alive, which needs no login.
        between = config.of_listener(membership.inter_broker_listener)
        to_brokers = between.for_connecting(False) if membership.is_broker else NO_SECURITY
        self.broker_peers = ConnectedPeers(self, self.broker_address, to_brokers)
        self.own_requests.others = self.broker_peers
        self.active: ActiveController | None = None  # while this node leads the quorum
        self.registration: Registration | None = None  # as a broker
        self.controller_registration: ControllerRegistration | None = None
        self._deferred: dict[Channel, Request] = {}
        """Requests that arrived before the node was ready. A channel delivers one at a time."""
        self._has_caught_up = False
        self.is_serving = False
        self.is_leaving = False
        self._refusing: set[str] = set()  # addresses that refused to connect since it resigned
        self._was_replaced = False  # as of the previous metadata
        self.directories = Directories(self, lambda: self.registration, self._ask_active)
        self._envelopes: dict[Channel, Request] = {}  # by the channel of the request inside
        self._deciding: dict[Channel, Request] = {}
        """This controller's own clients' requests. It forwards them if it is deposed meanwhile."""
        self.metadata_offset = -1  # of the last metadata record that this node has applied

    def listen(self, name: str, address: str, advertised: Endpoint) -> None:
        """Record that the driver listens on `address`, which is advertised as `advertised`."""
        self.listeners[address] = self.node_listener(name, advertised)
        if name in [listener.name for listener in self.membership.listeners]:
            self.controller_addresses.add(address)

    @property
    def advertised_addresses(self) -> list[str]:
        return [f"{listener.host}:{listener.port}" for listener in self.listeners.values()]

    # --- lifecycle ---
    def start(self, now: int) -> None:
        node_id, files, membership = self.static.node_id, self.files, self.membership
        self.identity = identify(files, node_id, self.random, membership.cluster_id)
        self.cluster_id = self.identity.cluster_id
        self.previous_epoch = read_previous_epoch(files)
        own = [
            listener for at, listener in self.listeners.items() if at in self.controller_addresses
        ]
        me = membership.voters.by_id.get(node_id) or Voter(node_id, listeners=listeners_of(own))
        me = me._replace(directory_id=self.identity.directory_uuid)
        if own:
            self.controller_registration = ControllerRegistration(
                node_id, own, self.random, self.quorum_peers, self.timers, self
            )
        mark_as_member(files, membership.voters)
        self._join_quorum(me, membership.voters, membership.quorum, now)

    def prepare_stop(self, now: int) -> None:
        """Hand over the partitions first, because that needs a controller, and then the quorum."""
        self.is_leaving = True
        if self.registration is None:
            self._resign(now)
        else:
            self.add_report("stopping")
            self.registration.leave(now, self._resign)

    def _resign(self, now: int) -> None:
        """The quorum's leader stays until it has a successor, which may need its vote."""
        if self.quorum.leader is None or self.quorum.is_alone:
            self.is_leaving = False
            return
        voters = {voter.node_id for voter in self.quorum.voters.others(self.static.node_id)}

        answered: set[int] = set()

        def give_up(now: int) -> None:
            self.is_leaving = False

        def on_response(
            now: int, node_id: int, response: end_quorum_epoch.PartitionResult | KafkaError
        ) -> None:
            if not isinstance(response, KafkaError):
                answered.add(node_id)
            running = {it for it in voters if self.controller_address(it) not in self._refusing}
            if len(running) < self.quorum.voters.majority:  # nobody can succeed it
                give_up(now)
            elif running <= answered:
                self.timers.at(now + ELECTION_MS * MS, give_up)

        self.quorum.is_stopping = True
        self.quorum.resign(now, on_response)
        self.timers.at(now + RESIGN_MS * MS, give_up)

    @property
    def has_resigned(self) -> bool:
        """Whether this node has given up the quorum in order to stop."""
        return self.quorum.is_stopping

    def stop(self, now: int) -> None:
        self.quorum.resign(now)
        self.quorum.close(now)
        if self.is_open:
            self.replicas.close(now)
            if self.registration is not None and self.registration.previous_epoch >= 0:
                write_epoch(self.files, STOPPED, self.registration.previous_epoch)

    def on_disk_error(self) -> None:
        """After a failed flush, the page cache may drop records although the machine stays up."""
        with suppress(OSError):
            self.files.remove(BOOT_ID)

    def poll(self, now: int) -> int:
        while True:
            due = super().poll(now) if self.is_open else self.timers.fire(now)
            timer_count = self.timers.created_count
            due = min(due, self.quorum_peers.poll(now), self.broker_peers.poll(now))
            # The callback of a failed request may have set a timer, which `due` does not include.
            if not self._changed and self.timers.created_count == timer_count:
                return due

    # --- the quorum (raft.Context) ---
    def on_leader(self, leader_id: int, epoch: int, now: int) -> None:
        leads = leader_id == self.static.node_id
        if self.active is not None and not leads:
            former, self.active = self.active, None
            former.resign(now)
        elif leads and self.active is None:
            self._become_active(now)
        if leader_id >= 0:
            if self.has_resigned and not leads:
                self.is_leaving = False
            self.timers.at(now, self._abandon_former_controllers)
            self._maybe_open(now)
            if self.registration is not None:
                self.registration.advance(now)  # contact the new controller at once

    def _abandon_former_controllers(self, now: int) -> None:
        """Fail the requests waiting for a former controller, so that they go to the new one.

        A controller that hangs or is cut off would otherwise delay them until they time out.
        """
        if self.controller_id is None:
            return
        active = self.controller_address(self.controller_id)
        connections = self.quorum_peers.connections
        for (address, lane), connection in list(connections.by_address.items()):
            if lane in (FORWARD_LANE, ISR_LANE) and address != active and connection.in_flight:
                connections.give_up(now, connection, NOT_ACTIVE)

    def _become_active(self, now: int) -> None:
        """Become the active controller, starting from all earlier decisions."""
        self._take_control(self.cluster_id)
        self.controller.quorum = self.quorum
        self.active = active = ActiveController(self.controller, self.decisions, self.broker_peers)
        if self.image.features.keys() <= {METADATA_VERSION, TRANSACTION_VERSION}:  # a new cluster
            # A stand-alone broker has stored a default, which must not weaken the file's value.
            min_isr = max(self.controller.min_isr(""), vars(self.static)["min_insync_replicas"])
            active.decide([*bootstrap_records(min_isr), *self._first_credentials()], now)
        self.controller.lead(now, self.timers, active.decide)
        if self.static.fast_failover_enable:
            for broker in self.image.live_brokers():
                active.probe(broker.broker_id, now)

    def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
        super().on_committed(records, end_offset, now)
        self._on_metadata(end_offset, now)

    def _on_metadata(self, end_offset: int, now: int) -> None:
        self.metadata_offset = end_offset - 1
        self._maybe_open(now)
        if self.registration is not None:
            was_replaced, self._was_replaced = self._was_replaced, self.is_replaced
            if self.is_replaced or was_replaced:
                self.is_serving = False
                self.replicas.assign_all(now)
                self.follower.follow_coordinators(now)
            if was_replaced or (self.is_serving and self.directories.is_watching):
                self.directories.assign(now)
            self.registration.on_metadata(now)
            if self.quorum.is_alone and not self.registration.is_fenced:
                self.timers.at(now, self.registration.on_metadata)  # it commits before it applies
            self._maybe_serve(now)
        if self.controller_registration is not None:
            self.controller_registration.advance(now)

    def end_snapshot(self, end_offset: int, now: int) -> None:
        super().end_snapshot(end_offset, now)
        self._on_metadata(end_offset, now)

    # --- the broker ---
    def _maybe_open(self, now: int) -> None:
        """Open the partitions once this node has caught up with the committed metadata."""
        if not self._has_caught_up and self.quorum.is_caught_up:
            self._has_caught_up = True
            steps = self._open_partitions(now, lost_power=self.previous_epoch < 0)
            self.quorum.work(steps, self._on_opened, now)

    def _note_loss(self) -> None:
        self.previous_epoch = -1  # so the controller prefers the other replicas as leaders
        write_epoch(self.files, STOPPED, -1)

    def _on_opened(self, now: int) -> None:
        if self.membership.is_broker and not self.is_leaving:
            self._register(now)
        self._retry_deferred(now)

    def _register(self, now: int) -> None:
        """Register with the controller as a broker."""
        config = self.static
        is_trusted = self.trusts_killed_logs or self.replicas.logs.had_clean_shutdown
        if self.previous_epoch >= 0 and not is_trusted:
            self._note_loss()  # on disk, so a clean stop before it has registered cannot undo this
        request = BrokerRegistrationRequest(
            broker_id=config.node_id,
            cluster_id=self.cluster_id,
            incarnation_id=choose_incarnation_id(self.files, self.previous_epoch, self.random),
            listeners=[
                listener
                for at, listener in self.listeners.items()
                if at not in self.controller_addresses
            ],
            features=supported_features(),
            rack=config.broker_rack,
            log_dirs=[self.identity.directory_uuid],
        )
        self.registration = Registration(
            request,
            config,
            self.files,
            self.previous_epoch,
            self.quorum_peers,
            self.timers,
            self,
            self._on_unfenced,
            self.join_problems.on_registration,
        )
        self.registration.advance(now)

    def _on_unfenced(self, now: int) -> None:
        """Start replicating and serving clients, now that this broker is unfenced."""
        self.add_report("in_service")
        self.replicas.join(_ClusterView(self), now)
        self.follower.follow_coordinators(now)
        self.directories.assign(now)
        self._maybe_serve(now)

    def _maybe_serve(self, now: int) -> None:
        """Serve clients once this broker can list itself in a Metadata response."""
        me = self.image.brokers.get(self.static.node_id)
        if not self.is_serving and self.replicas.cluster is not None and me and not me.fenced:
            self.is_serving = not self.is_replaced
            self._retry_deferred(now)

    def _retry_deferred(self, now: int) -> None:
        """Handle the requests that arrived too early. They may be deferred again."""
        deferred, self._deferred = self._deferred, {}
        for request in deferred.values():
            self.receive(now, request)

    @property
    def controller_id(self) -> int | None:
        leader_id = self.quorum.leader_id
        return leader_id if leader_id >= 0 else None

    @property
    def broker_count(self) -> int:
        return len(self.image.brokers)

    @property
    def is_replaced(self) -> bool:
        return self.registration is not None and self.registration.is_replaced

    def endpoints(
        self, channel: Channel, include_fenced: bool = False
    ) -> dict[int, MetadataResponseBroker]:
        """The brokers' endpoints for the listener that this channel uses."""
        listener = self.listeners.get(channel.server)
        name = listener.name if listener else self.membership.inter_broker_listener
        found = {}
        for broker_id, broker in self.image.brokers.items():
            at = self.image.endpoint(broker_id, name, include_fenced)
            if at is not None:
                found[broker_id] = MetadataResponseBroker(broker_id, at.host, at.port, broker.rack)
        return found

    def broker_address(self, node_id: int) -> str | None:
        """The address of a broker's inter-broker listener, if it is known."""
        broker = self.image.brokers.get(node_id)
        if broker is None or not broker.end_points:
            return None
        name = self.membership.inter_broker_listener
        for at in broker.end_points:
            if at.name == name:
                break
        else:
            at = broker.end_points[0]
        return f"{at.host}:{at.port}"

    def controller_address(self, node_id: int) -> str | None:
        if node_id <= FIRST_SERVER:
            return self.membership.servers[FIRST_SERVER - node_id]
        address = self.quorum.address_of(node_id)
        if address is None and node_id in self.membership.voters.by_id:  # it has been removed
            address = self.membership.voters.by_id[node_id].listeners[0][1:]
        return f"{address[0]}:{address[1]}" if address else None

    # --- messages ---
    def receive(self, now: int, message: Message) -> None:
        if type(message) is Request:
            if self.is_serving or not self._maybe_defer(message):
                super().receive(now, message)
        elif type(message) is Response:
            self.quorum_peers.receive(now, message)
            self.broker_peers.receive(now, message)
        elif type(message) is Closed:
            if self.has_resigned and "refused" in message.reason:
                self._refusing.add(message.channel.server)
            self.quorum_peers.receive(now, message)
            self.broker_peers.receive(now, message)
            self._deferred.pop(message.channel, None)
            self._deciding.pop(message.channel, None)
            if self.active is not None:
                self.active.on_closed(message.channel, now)
            if self.is_open:
                super().receive(now, message)
            elif self.authenticator is not None:
                self.authenticator.forget(message.channel)

    def _maybe_defer(self, request: Request) -> bool:
        """Keep a request back if this node cannot serve it yet."""
        channel = request.channel
        if channel.server in self.controller_addresses:
            api = APIS.get(request.body.API_KEY)
            if self.is_open or api is None or api.on_controller != SAME:
                return False
        elif self.is_replaced:  # the client then tries another broker
            self.outbox.append(Closed(channel, "another process has replaced this broker"))
            return True
        self._deferred[channel] = request
        return True

    def _maybe_forward(self, now: int, request: Request) -> bool:
        """Forward a request to the active controller, unless this node must answer it."""
        channel, body = request.channel, request.body
        if channel in self._envelopes or is_for_loggers(body):
            return False
        if channel.server in self.controller_addresses and APIS[body.API_KEY].on_controller != SAME:
            return False
        if self.active is not None:
            self._deciding[channel] = request
            return False
        self._forward(now, Forwarded(request))
        return True

    def controller_for(self, now: int, request: Request) -> Controller:
        if self.active is None:
            raise KafkaError(ErrorCode.NOT_CONTROLLER, NOT_ACTIVE)
        self.active.on_request(now, request)
        return self.controller

    def open_envelope(self, now: int, outer: Request) -> EnvelopeResponse | None:
        """Receive the request in an envelope. `respond` wraps its response."""
        if self.active is None or not self.is_open:
            return EnvelopeResponse(error_code=ErrorCode.NOT_CONTROLLER)
        try:
            inner = unwrap(outer)
        except KafkaError as error:
            return EnvelopeResponse(error_code=error.code)
        except MalformedFrame:
            return EnvelopeResponse(error_code=ErrorCode.INVALID_REQUEST)
        self._envelopes[inner.channel] = outer
        super().receive(now, inner)
        return None

    def respond(
        self, now: int, request: Request, response: Body | None, mute_ms: int | None = None
    ) -> None:
        if self.has_authorizer:
            request = self.access.complete(request, response)
        channel = request.channel
        if channel in self._envelopes:
            request, response = self._envelopes.pop(channel), wrap(request, response)
        elif self._deciding.pop(channel, None) is request and is_from_deposed(response):
            self._forward(now, Forwarded(request))
            return
        super().respond(now, request, response, mute_ms)

    # --- requests to the active controller ---
    def _ask_active[R: schema.Message](
        self, now: int, body: RequestFor[R], then: Answered[R]
    ) -> bool:
        """Send a request to the active controller, or return False if none is known."""
        if self.controller_id is not None:
            self.quorum_peers.send(
                now, self.controller_id, body, then, FORWARD_LANE, FORWARD_TIMEOUT_MS
            )
        return self.controller_id is not None

    def _forward(self, now: int, forwarded: Forwarded) -> None:
        deadline = now + FORWARD_TIMEOUT_MS * MS

        def send(now: int) -> None:
            if not self._ask_active(now, forwarded.envelope(), on_response):
                on_response(now, None)

        def on_response(now: int, envelope: EnvelopeResponse | KafkaError | None) -> None:
            response = None
            if isinstance(envelope, EnvelopeResponse):
                response = forwarded.response(envelope)
            if response is not None:
                self.respond(now, forwarded.request, response, mute_ms=0)
            elif now < deadline:
                self.timers.at(now + PAUSE_MS * MS, send)
            else:
                channel = forwarded.request.channel
                self.outbox.append(Closed(channel, "no controller responded in time"))

        send(now)

    def _create_topic(self, now: int, topic: NewTopic, client: Channel | None) -> None:
        configs = [CreatableTopicConfig(key, value) for key, value in topic.configs.items()]
        wanted = CreatableTopic(topic.name, topic.partitions, topic.replication_factor, [], configs)
        body = CreateTopicsRequest([wanted], timeout_ms=FORWARD_TIMEOUT_MS)
        version = CreateTopicsRequest.VERSIONS.max
        own = Channel("127.0.0.1:0", "itself")  # Kafka needs an IP address in an envelope
        request = Request(client or own, body, version, 0, self.name)
        # Without an envelope, the controller checks the permissions of this broker.
        is_own = client is None and self.has_authorizer
        sent = body if is_own else Forwarded(request).envelope()
        self._ask_active(now, sent, lambda now, response: None)

    def _reserve_producer_ids(self, now: int, reserved: Reserved) -> None:
        def then(now: int, response: AllocateProducerIdsResponse | KafkaError) -> None:
            if isinstance(response, KafkaError) or response.error_code != ErrorCode.NONE:
                reserved(range(0))
            else:
                first = response.producer_id_start
                reserved(range(first, first + response.producer_id_len))

        if self.registration is None or self.controller_id is None:
            reserved(range(0))
        else:
            body = AllocateProducerIdsRequest(self.static.node_id, self.registration.epoch)
            self._ask_active(now, body, then)


class _ClusterView:
    """The cluster as this broker's replicas see it."""

    def __init__(self, member: Member) -> None:
        self.member = member
        self.peers: Peers = _Routes(member)

    @property
    def broker_epoch(self) -> int:
        assert self.member.registration is not None
        return self.member.registration.epoch

    @property
    def is_replaced(self) -> bool:
        return self.member.is_replaced

    @property
    def controller(self) -> int | None:
        return self.member.controller_id

    def registration(self, node_id: int) -> RegisterBrokerRecord | None:
        return self.member.image.brokers.get(node_id)


class _Routes:
    """Routes ISR changes to controller listeners, and fetches to broker listeners."""

    def __init__(self, member: Member) -> None:
        self.member = member

    def send[R: schema.Message](
        self,
        now: int,
        node_id: int,
        body: RequestFor[R],
        then: Answered[R],
        lane: str,
        timeout_ms: int,
    ) -> None:
        member = self.member
        peers = member.quorum_peers if lane == ISR_LANE else member.broker_peers
        peers.send(now, node_id, body, then, lane, timeout_ms)
