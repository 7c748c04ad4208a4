"""Brokers with in-memory disks, a lossy network, and a controller that never fails.

      world.run(ms=500)                     everything happens in order of time, from one seed
      world.produce("a")                    with acks=all; see `world.acknowledged`
      world.kill(1)  world.cut_power(1)     kill the process; or the machine, losing unflushed data
      world.start(1)                        it reads its log, registers, and joins
      world.separate(1, 2)  world.heal()    CONTROLLER is a node like others

The brokers are real ones, with all their APIs. Only the network and the controller are made for the
test. The controller elects from the ISR, or from those that left it last (KIP-966). It is told
whether a machine has lost power; a real one has to assume so after every crash.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from random import Random
from typing import Any

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.replica.partition import Partition
from minikafka.engine.runtime.loop import Loop
from minikafka.node import MS, Channel, Request, Response
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.simulator.disk import MemoryFiles
from minikafka.support.loggers import Level
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_partition import (
    AlterPartitionResponse,
    PartitionResult,
    TopicResult,
)
from minikafka.wire.messages.metadata_records import (
    ConfigRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    TopicRecord,
)
from tests.engine.broker.talk import START, batch_of, fetch_request, produce_request

CONTROLLER = 0
TOPIC_ID = b"t" * 16
SESSION_MS = 300
CONFIGS = {
    "replica.lag.time.max.ms": 600,
    "replica.fetch.wait.max.ms": 100,
    "replica.fetch.backoff.ms": 50,
    "replica.socket.timeout.ms": 400,
    "replica.high.watermark.checkpoint.interval.ms": 200,
}
VERSIONS = {0: 9, 1: 18, 2: 11}  # of Produce, Fetch and ListOffsets between these nodes


class Machine:
    """A disk and, unless it is down, its broker. It acts as the broker's cluster and network."""

    def __init__(self, world: World, node_id: int) -> None:
        self.world = world
        self.node_id = node_id
        self.files = MemoryFiles()
        self.broker: Broker | None = None
        self.broker_epoch = -1
        self.is_replaced = False
        self.applied = 0  # changes of the metadata
        self.controller = CONTROLLER
        self.peers = self
        self.wake = 0

    @property
    def partition(self) -> Partition:
        assert self.broker is not None
        return self.broker.replicas.partition("t", 0)

    def turn(self, *arrived: Request) -> None:
        """Run one broker turn and send its responses."""
        world = self.world
        wake = self.loop.turn(world.now, [(each, -1) for each in arrived])
        for message, _ in self.loop.leaving:
            if isinstance(message, Response) and message.body is not None:
                world.answer(message)
        self.loop.leaving.clear()
        self.wake = max(wake, world.now + 1)
        world.at(self.wake, self.poll)

    def poll(self) -> None:
        if self.broker is not None and self.wake <= self.world.now:
            self.turn()

    def send(
        self, now: int, node_id: int, body: Any, then: Callable[..., None], lane: str, timeout: int
    ) -> None:
        """Implements Peers: send a request and deliver the outcome in a separate turn."""
        broker = self.broker

        def back(answer: Any) -> None:
            if self.broker is broker:  # else that process is dead
                then(self.world.now, answer)
                self.turn()

        self.world.send(self.node_id, node_id, body, back, timeout)


class World:
    """See the module docstring. `emit` receives the events of the brokers and the controller."""

    def __init__(
        self,
        seed: int = 7,
        nodes: int = 3,
        min_isr: int = 2,
        broker: type[Broker] = Broker,
        loss: float = 0.0,
        **configs: object,
    ) -> None:
        self.random = Random(seed)
        self.now = START
        self.loss = loss
        self.make = broker
        self.configs = {**CONFIGS, **configs}
        self.emit: Callable[..., None] = lambda name, kind, fields: None
        self._events: list[tuple[int, int, Callable[[], None]]] = []
        self._ids = count()
        self._asked: dict[tuple[Channel, int], Callable[[Any], None]] = {}
        self.apart: set[frozenset[int]] = set()
        self.acknowledged: dict[int, str] = {}  # by offset
        self.machines = {each: Machine(self, each) for each in range(1, nodes + 1)}
        # --- the controller's ---
        self.min_isr = min_isr
        self.metadata: list[Any] = []
        self.alive: dict[int, bool] = {}
        self.leader, self.leader_epoch, self.partition_epoch = 1, 0, 0
        self.replicas = self.isr = tuple(self.machines)
        self.elr: tuple[int, ...] = ()  # have all that is committed, and are not in the ISR
        self.metadata.append(TopicRecord(name="t", topic_id=TOPIC_ID))
        self.metadata.append(ConfigRecord(2, "t", "min.insync.replicas", str(min_isr)))
        self.publish()
        for node_id in self.machines:
            self.start(node_id)

    # --- time ---
    def at(self, time: int, call: Callable[[], None]) -> None:
        heappush(self._events, (time, next(self._ids), call))

    def run(self, ms: float) -> None:
        until = self.now + int(ms * MS)
        while self._events and self._events[0][0] <= until:
            time, _, call = heappop(self._events)
            self.now = max(self.now, time)
            call()
        self.now = until

    # --- the network ---
    def delay(self) -> int:
        return self.random.randint(100, 3000)

    def send(
        self, sender: int, receiver: int, body: Any, back: Callable[[Any], None], timeout_ms: int
    ) -> None:
        """Deliver a request after a delay, then its response or a KafkaError, exactly once."""
        open_ = [back]

        def end(answer: Any) -> None:
            if open_:
                open_.pop()(answer)

        def answered(answer: Any) -> None:
            if self.arrives(sender, receiver):
                self.at(self.now + self.delay(), lambda: end(answer))

        def arrive() -> None:
            if receiver == CONTROLLER:
                answered(self.alter(body))
                return
            broker = self.machines[receiver].broker
            if broker is None:
                answered(KafkaError(ErrorCode.NETWORK_EXCEPTION))
            else:
                self.ask(receiver, body, answered)

        if self.arrives(sender, receiver):
            self.at(self.now + self.delay(), arrive)
            if self.random.random() < self.loss:  # it comes twice
                self.at(self.now + 20 * self.delay(), arrive)
        lost = KafkaError(ErrorCode.REQUEST_TIMED_OUT)
        self.at(self.now + timeout_ms * MS, lambda: end(lost))

    def arrives(self, one: int, other: int) -> bool:
        return frozenset((one, other)) not in self.apart and self.random.random() >= self.loss

    def ask(
        self, node_id: int, body: Any, answered: Callable[[Any], None], version: int | None = None
    ) -> None:
        """Let a broker receive a request now."""
        machine = self.machines[node_id]
        if machine.broker is None:
            return
        request = Request(
            Channel("peer", str(node_id)),
            body,
            version or VERSIONS[body.API_KEY],
            next(self._ids),
            "test",
        )
        self._asked[request.channel, request.correlation_id] = answered
        machine.turn(request)

    def answer(self, response: Response) -> None:
        self._asked.pop((response.channel, response.correlation_id))(response.body)

    # --- clients ---
    def produce(self, value: str, node_id: int | None = None, acks: int = -1) -> None:
        """Send a record to the leader, or to a former leader."""

        def answered(answer: Any) -> None:
            told = answer.responses[0].partition_responses[0]
            self.emit("producer", value, {"answer": ErrorCode(told.error_code).name})
            if told.error_code == 0 and acks == -1:
                assert self.acknowledged.setdefault(told.base_offset, value) == value

        request = produce_request(batch_of(value.encode(), now=self.now), acks=acks)
        request.timeout_ms = 300
        self.ask(node_id or self.leader, request, answered)

    def read(self, node_id: int) -> None:
        """Read the records visible to consumers. Later reads of these offsets must match."""

        def answered(answer: Any) -> None:
            for topic in answer.responses:
                for told in topic.partitions:
                    for offset, value in records_of(told.records or b"").items():
                        assert self.acknowledged_or_seen(offset, value)

        machine = self.machines[node_id]
        if machine.broker is not None:
            start = machine.partition.log.log_start_offset
            request = fetch_request((0, start), topic_id=TOPIC_ID)
            self.ask(node_id, request, answered)

    def acknowledged_or_seen(self, offset: int, value: str) -> bool:
        return self.acknowledged.setdefault(offset, value) == value

    # --- faults ---
    def start(self, node_id: int) -> None:
        machine = self.machines[node_id]
        if machine.broker is not None:
            return
        broker = machine.broker = self.make(BrokerConfig.of({"node.id": node_id, **self.configs}))
        broker.files, broker.random = machine.files, Random(node_id)
        broker.loggers.set("broker", Level.DEBUG)
        broker.journal = lambda name, kind, fields: self.emit(name, kind, fields)
        machine.loop = Loop(broker, None)
        broker.start(self.now)
        self.register(node_id)

    def kill(self, node_id: int) -> None:
        machine = self.machines[node_id]
        if machine.broker is not None:
            machine.broker = None
            epoch = machine.broker_epoch
            self.at(self.now + SESSION_MS * MS, lambda: self.fence(node_id, epoch))

    def cut_power(self, node_id: int) -> None:
        """Kill a machine whose disk then has only what was flushed, and perhaps a bit more."""
        self.kill(node_id)
        self.machines[node_id].files.crash(self.random)
        self.remove(node_id, is_clean=False)

    def separate(self, one: int, other: int) -> None:
        self.apart.add(frozenset((one, other)))
        for node_id in {one, other} & self.machines.keys():
            epoch = self.machines[node_id].broker_epoch
            if CONTROLLER in (one, other):
                self.at(self.now + SESSION_MS * MS, lambda: self.fence(node_id, epoch))  # noqa: B023

    def heal(self) -> None:
        """Restore all links. Brokers catch up on missed metadata, as on their next Fetch."""
        self.apart.clear()
        self.spread()
        for node_id, machine in self.machines.items():
            if machine.broker is not None and not self.alive[node_id]:
                self.unfence(node_id)

    # --- the controller ---
    def register(self, node_id: int) -> None:
        machine = self.machines[node_id]
        machine.broker_epoch = len(self.metadata)
        self.apart = {pair for pair in self.apart if pair != frozenset((node_id, CONTROLLER))}
        if self.leader == node_id and machine.applied:
            self.remove(node_id)  # its leadership ends with the process
        self.unfence(node_id)
        self.apply(machine)  # it reads the metadata to the end before it joins
        machine.broker.replicas.join(machine, self.now)
        machine.turn()

    def unfence(self, node_id: int) -> None:
        self.alive[node_id] = True
        self.tell_broker(node_id)
        self.elect()

    def fence(self, node_id: int, epoch: int) -> None:
        """Expire the session, unless the broker has made contact since."""
        machine = self.machines[node_id]
        is_cut = frozenset((node_id, CONTROLLER)) in self.apart
        if machine.broker_epoch == epoch and (machine.broker is None or is_cut):
            self.alive[node_id] = False
            self.tell_broker(node_id)
            self.remove(node_id)

    def tell_broker(self, node_id: int) -> None:
        epoch = self.machines[node_id].broker_epoch
        record = RegisterBrokerRecord(
            broker_id=node_id,
            broker_epoch=epoch,
            rack=f"rack-{node_id}",
            fenced=not self.alive[node_id],
        )
        self.metadata.append(record)
        self.spread()

    def remove(self, node_id: int, is_clean: bool = True) -> None:
        """Take a replica out of the ISR, and elect another leader if it led."""
        if node_id in self.isr or (node_id in self.elr and not is_clean):
            isr = tuple(each for each in self.isr if each != node_id)
            self.change(isr, () if is_clean else (node_id,))
            if self.leader == node_id:
                self.leader = -1
            self.elect(has_changed=True)

    def elect(self, has_changed: bool = False) -> None:
        """Find a leader if there is none."""
        able = [each for each in (*self.isr, *self.elr) if self.alive.get(each)]
        if self.leader == -1 and (able or has_changed):
            self.leader = able[0] if able else -1
            self.leader_epoch += 1
            if able and self.leader not in self.isr:
                self.change((self.leader,))
            has_changed = True
        if has_changed:
            self.publish()

    def change(self, isr: tuple[int, ...], gone: tuple[int, ...] = ()) -> None:
        """Change the ISR. Below min.insync.replicas, departing replicas are remembered
        (KIP-966).
        """
        left = dict.fromkeys((*self.isr, *self.elr))
        self.isr = isr
        self.elr = ()
        if len(isr) < self.min_isr:
            self.elr = tuple(each for each in left if each not in (*isr, *gone))

    def alter(self, body: Any) -> Any:
        """AlterPartition."""
        answer = AlterPartitionResponse()
        machine = self.machines[body.broker_id]
        if machine.broker_epoch != body.broker_epoch:
            return AlterPartitionResponse(error_code=ErrorCode.STALE_BROKER_EPOCH)
        for topic in body.topics:
            for asked in topic.partitions:
                members = {each.broker_id: each.broker_epoch for each in asked.new_isr_with_epochs}
                code = ErrorCode.NONE
                if asked.leader_epoch < self.leader_epoch:
                    code = ErrorCode.FENCED_LEADER_EPOCH
                elif asked.partition_epoch < self.partition_epoch:
                    code = ErrorCode.INVALID_UPDATE_VERSION
                elif any(
                    not self.alive[each] or epoch not in (-1, self.machines[each].broker_epoch)
                    for each, epoch in members.items()
                ):
                    code = ErrorCode.INELIGIBLE_REPLICA
                else:
                    self.change(tuple(members))
                    self.publish()
                told = PartitionResult(
                    0, code, self.leader, self.leader_epoch, list(self.isr), 0, self.partition_epoch
                )
                answer.topics.append(TopicResult(topic.topic_id, [told]))
        return answer

    def publish(self) -> None:
        assert self.leader == -1 or self.leader in self.isr, "LeaderInIsr"
        self.partition_epoch += 1
        self.emit("controller", "partition", {"leader": self.leader, "isr": self.isr})
        record = PartitionRecord(
            partition_id=0,
            topic_id=TOPIC_ID,
            replicas=list(self.replicas),
            isr=list(self.isr),
            leader=self.leader,
            leader_epoch=self.leader_epoch,
            partition_epoch=self.partition_epoch,
            directories=[bytes(16)] * len(self.replicas),
        )
        self.metadata.append(record)
        self.spread()

    def spread(self) -> None:
        """Deliver the metadata to every broker eventually."""
        for machine in self.machines.values():
            self.at(self.now + self.delay(), lambda machine=machine: self.tell(machine))

    def tell(self, machine: Machine) -> None:
        if frozenset((machine.node_id, CONTROLLER)) not in self.apart and machine.broker:
            self.apply(machine)
            machine.turn()

    def apply(self, machine: Machine) -> None:
        news, machine.applied = self.metadata[machine.applied :], len(self.metadata)
        for each in news:
            machine.broker.decisions.propose([each], self.now, lambda now, error: None)


def records_of(data: bytes) -> dict[int, str]:
    return {
        record.offset: (record.value or b"").decode()
        for at, header in batches(data)
        for record in decode(data, at, header)
    }


def log_of(partition: Partition) -> dict[int, str]:
    """Everything in a partition's log, by offset."""
    log, found = partition.log, {}
    offset = log.log_start_offset
    while offset < log.log_end_offset:
        found.update(records_of(bytes(log.read(offset, 1 << 20).records)))
        offset = max(found) + 1
    return found
