"""The state machine of every client: it finds the cluster and sends requests to it.

A client knows a few addresses (`bootstrap.servers`) and has to discover the rest:

      connect ──► ApiVersions                     which versions does this broker support?
                  Metadata                        who leads which partition?
                  Produce, Fetch, ListOffsets, …  to the leader

`ClientNode` is the base class of all clients. A subclass does its work in `work(now)`, which runs
in every turn. For each request it calls `ready(now, broker)` to get a connection. The call returns
None during connection setup, during a backoff, or if the broker is not known yet. In that case
`work` tries again in a later turn (connections.py), so no requests need rerouting when the leader
changes. Kafka's `NetworkClient` works like this too.

To schedule work, `work` calls `wake_at(time)`. The next poll runs at the earliest such time.

**A leader that hangs or is cut off.** The client is not notified. As in Java, it waits for its
request to time out, although the cluster has chosen a new leader long before:

      0 s    Produce ──► broker 1     it has just stopped
      9 s    the controller fences it, and broker 2 becomes leader
      30 s   request.timeout.ms: close the connection, ask for metadata, retry ──► broker 2

**A broker with stale metadata.** A broker that is cut off from the controller still answers its
clients. A client whose retries do not help therefore asks the other brokers in turn (metadata.py).

Differs: a client asks the same idle broker for metadata until its retries do not help, and then the
others in turn. The Java client chooses among its idle connections at random. An empty fetch is
no retry, so a consumer can stay with a replaced leader until that leader reaches the controller.

Differs: a consumer or an admin client that can reach no broker keeps its topics' metadata when it
returns to bootstrap.servers. Java's forgets it, as both producers do.

Not done: the leader hints in Fetch responses (KIP-951). The client learns the new leader from the
next Metadata response, one round trip later.
"""

from __future__ import annotations

from minikafka.engine.client.config import REBOOTSTRAP, ClientConfig
from minikafka.engine.client.connections import Connection, Connections
from minikafka.engine.client.metadata import SAME_BROKER_RETRIES, Backoff, Metadata
from minikafka.engine.client.trouble import Trouble
from minikafka.engine.security.config import SecurityConfig
from minikafka.node import Node
from minikafka.ruleset import Rules
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic, MetadataResponse


class Pending[T]:
    """The future result of an operation. The facade waits until it is `done`."""

    __slots__ = ("_value", "done", "error")

    def __init__(self) -> None:
        self.done = False
        self.error: KafkaError | None = None

    def succeed(self, value: T) -> None:
        self._value = value
        self.done = True

    def fail(self, error: KafkaError) -> None:
        self.error = error
        self.done = True

    def result(self) -> T:
        """Return the result, or raise its KafkaError. Call this only when `done`."""
        if self.error is not None:
            raise self.error
        return self._value


class ClientNode(Node):
    """The state machine of every client. Subclasses override `work`."""

    def __init__(self, config: ClientConfig, rules: Rules = None) -> None:
        super().__init__(config.client_id, rules)
        self.backoff = Backoff(config.retry_backoff_ms, config.retry_backoff_max_ms)
        may_rebootstrap = config.metadata_recovery_strategy == REBOOTSTRAP
        self.metadata = Metadata(
            config.bootstrap_servers,
            config.metadata_max_age_ms,
            self.backoff,
            config.metadata_recovery_rebootstrap_trigger_ms if may_rebootstrap else None,
        )
        self.allow_auto_topic_creation = True
        self.trouble = Trouble(self)
        self.connections = connections = Connections(
            self,
            config.request_timeout_ms,
            Backoff(config.reconnect_backoff_ms, config.reconnect_backoff_max_ms),
            Backoff(
                config.socket_connection_setup_timeout_ms,
                config.socket_connection_setup_timeout_max_ms,
            ),
            self.metadata.request_update,
            self.trouble,
            config,
        )
        connections.client_id = config.client_id
        # Bind these directly: a forwarding method would cost 0.1 µs per call.
        self.send = connections.send
        self.receive = connections.receive  # type: ignore[method-assign]
        self.wake_at = connections.wake_at
        self.awaited_addresses = connections.awaited

    def work(self, now: int) -> None:
        """Send whatever can be sent, and call `wake_at` for work that has to wait."""
        raise NotImplementedError

    def has_work(self) -> bool:
        """Whether the client has unfinished work, even if no call is waiting."""
        return False

    def topics_to_ask(self, now: int) -> list[str] | None:
        """The topics for the next Metadata request, or None for all topics."""
        return list(self.metadata.wanted)

    def record_settings(self, config: ClientConfig) -> None:
        """Add the configs to the trace's calls, except for those about security."""
        if self.trace is not None:
            names = [key.snake for key in config.TABLE if key.snake not in SecurityConfig.DEFAULTS]
            settings = {name: getattr(config, name) for name in names}
            self.trace.add_call(self.name, "configure", settings)

    # --- the node interface --------------------------------------------------------
    def poll(self, now: int) -> int:
        connections = self.connections
        connections.poll(now)
        self.work(now)
        due = self.metadata.due_at()
        if due <= now:
            self._maybe_ask_metadata(now)
        elif due < connections.wake:
            connections.wake = due
        return connections.wake

    # --- sending ---------------------------------------------------------------------
    def ready(self, now: int, broker: int, lane: str = "") -> Connection | None:
        """Return the connection to a broker if it is ready. Otherwise start connecting."""
        address = self.metadata.brokers.get(broker)
        if address is None:
            self.metadata.request_update()
            return None
        return self.connections.ready(now, address, lane)

    def is_connecting(self, broker: int, lane: str = "") -> bool:
        """Whether a connection to this broker is open or being established."""
        address = self.metadata.brokers.get(broker)
        connection = self.connections.by_address.get((address or "", lane))
        return connection is not None and connection.channel is not None

    def any_ready(self, now: int, retries: int = 0) -> Connection | None:
        """A connection to the least busy broker, for requests that any broker can handle."""
        metadata, connections = self.metadata, self.connections
        if connections.cannot_reach(now, list(metadata.brokers.values())):
            self._maybe_rebootstrap()
        rotation = metadata.rotation + max(0, retries - SAME_BROKER_RETRIES)
        return connections.any_ready(now, list(metadata.brokers.values()), rotation)

    def _next_in_turn(self, now: int) -> Connection | None:
        """The connection to the next broker, even if it is busy. Connects if there is none."""
        addresses = sorted(self.metadata.brokers.values())
        return self.connections.ready(now, addresses[self.metadata.rotation % len(addresses)])

    # --- metadata ------------------------------------------------------------------------
    def _maybe_rebootstrap(self) -> None:
        self.metadata.maybe_rebootstrap()

    def _maybe_ask_metadata(self, now: int) -> None:
        if self.metadata.is_overdue(now):
            self._maybe_rebootstrap()
        connection = self.any_ready(now)
        if connection is None:
            return
        if self.metadata.is_stuck:
            connection = self._next_in_turn(now) or connection
        names = self.topics_to_ask(now)
        topics = None if names is None else [MetadataRequestTopic(name=name) for name in names]
        body = MetadataRequest(
            topics=topics,
            allow_auto_topic_creation=self.allow_auto_topic_creation,
        )
        self.metadata.asked(connection)
        self.send(now, connection, body, self._learn_metadata)

    def _learn_metadata(self, now: int, answer: MetadataResponse | KafkaError) -> None:
        if isinstance(answer, KafkaError):
            self.metadata.failed(now, self.random)
        elif answer.error_code == ErrorCode.REBOOTSTRAP_REQUIRED:
            self.metadata.failed(now, self.random)
            self._maybe_rebootstrap()
        else:
            self.metadata.update(now, answer, self.random)
            self.trouble.waits_for(now, self.metadata.absent())
