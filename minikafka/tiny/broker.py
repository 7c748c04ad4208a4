"""The broker: it appends what producers send, and hands it to those who fetch.

      request ─► a task ─► handler ─► Partition ─► Log
                              │           ▲
             CreateTopics     ▼           │ `become`: who leads, and in which epoch
                        the metadata log ─┘

The *metadata* says which partitions exist, and who leads each. It is a log too. A decision is
appended to it, and takes effect when it is *committed*: each broker then applies it. The leader of
the metadata log is called the *controller*.

This file alone is a working broker. Each partition has one copy, so whatever is appended is
committed at once. The later files are *parts* that plug in:

      Broker(1, addresses, config, parts=[Coordinator,    coordinator.py: consumer groups
                                          Replication,    partitions.py: copies on other brokers
                                          Quorum,         raft.py: the controller is elected
                                          Failover])      failover.py: dead leaders are replaced

Not done: transactions (engine/transaction/), security (engine/security/), and topic configs and
all other administration (engine/broker/apis/). CreateTopics refuses configs, assignments and
`validate_only`.
Not done: the offset for a time (engine/broker/apis/k02_list_offsets.py), and placing replicas only
on live brokers (engine/controller/placement.py).
Differs: a fetch that has reached the end of a closed segment still waits for its `min_bytes`.
Differs: Metadata also lists dead brokers. A batch with an old `producer_epoch` is called out of
order. A failed write with `acks=0` does not close its connection, so its producer notices nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from minikafka.node import MS, NEVER
from minikafka.record.batch import BatchHeader, read_header, stamp
from minikafka.tiny.segments import Config, Log, batch_of, checked_batch
from minikafka.tiny.tasks import ALL, TIMEOUT_MS, Handler, Server, why_unknown
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import create_topics, fetch, list_offsets, metadata, produce
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from minikafka.wire.topics import check_topic_name, partitions_of, with_partitions

INTERNAL = METADATA, OFFSETS = "__cluster_metadata", "__consumer_offsets"
"""The brokers write these two logs themselves, and apply each entry when it is committed."""


@dataclass(frozen=True)
class State:
    """What the metadata says about a partition."""

    topic: str
    index: int
    leader: int
    replicas: list[int]  # the brokers that have a copy
    isr: list[int]  # those of them that are in sync: see partitions.py
    leader_epoch: int = 0  # rises when the leader changes
    partition_epoch: int = 0  # rises with every change


class Partition:
    """A log with a leader. The records below `high_watermark` are committed."""

    def __init__(self, broker: Broker, state: State) -> None:
        self.broker, self.rules, self.state = broker, broker.rules, state
        self.log = Log(broker, state.topic, state.index, broker.config)
        self.high_watermark = 0
        self.epoch_start = 0  # where the log ended when this leader took over

    @property
    def is_leader(self) -> bool:
        return self.state.leader == self.broker.node_id

    def become(self, state: State) -> None:
        """Take the role that the metadata gives this broker."""
        self.state = state
        self.advance()

    def advance(self) -> None:
        """Commit what can be committed. Without other copies, that is everything."""
        self.commit(self.log.end_offset)

    def commit(self, offset: int) -> None:
        if offset > (before := self.high_watermark):
            self.high_watermark = offset
            self.log.emit("high_watermark", offset=offset)
            if self.state.topic in INTERNAL:
                for kind, value in self.log.entries(before, offset):
                    self.broker.appliers.get(kind, lambda _: None)(value)

    async def write(self, batch: bytearray, acks: int, timeout_ms: int) -> int:
        """Append a batch, unless it is a retry, and wait for `acks`. Returns its first offset."""
        header, epoch = read_header(batch), self.state.leader_epoch
        if (offset := self.find_duplicate(header)) is None:
            offset = self.log.end_offset
            stamp(batch, 0, header, offset, epoch)
            self.log.append(batch)
            self.advance()

        def is_deposed() -> bool:  # the next leader may put other records at this offset
            return not self.is_leader or self.state.leader_epoch != epoch

        def is_acknowledged() -> bool:
            return self.rules.acknowledges(acks, offset + header.record_count, self.high_watermark)

        if not await self.broker.wait(lambda: is_deposed() or is_acknowledged(), timeout_ms):
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
        if is_deposed():
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return offset

    def find_duplicate(self, new: BatchHeader) -> int | None:
        """The offset that this batch got the first time. None means that it is to be written."""
        if new.producer_id < 0:
            return None  # its producer is not idempotent, so a retry is written again
        known_epoch, next_sequence, offset = self.log.history_of(new)
        given = new.producer_epoch, new.base_sequence
        verdict = self.rules.batch_verdict(*given, known_epoch, next_sequence, offset is not None)
        if verdict not in ("new", "duplicate"):
            raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
        return offset if verdict == "duplicate" else None

    async def store(self, *entries: tuple[str, object]) -> None:
        """Write to an internal log. The entries share a batch, so all take effect, or none."""
        await self.write(batch_of(entries, self.broker.now // MS), ALL, TIMEOUT_MS)

    def read(self, asked: fetch.FetchPartition, reader: int, max_bytes: int) -> dict[str, Any]:
        """Answer one partition of a fetch. `reader` is a follower's id, or -1 for a consumer."""
        if not 0 <= asked.fetch_offset <= self.log.end_offset:
            raise KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE)
        committed = self.high_watermark
        end = self.rules.readable_end(reader >= 0, committed, self.log.end_offset)
        records = self.log.read(asked.fetch_offset, end, max_bytes)
        return {"records": records, "high_watermark": committed, "last_stable_offset": committed}


class Broker(Server):
    """Broker `node_id` of those at `addresses`. `start` calls each part with the broker."""

    partition_class = metadata_class = Partition

    def __init__(
        self, node_id: int, addresses: Sequence[str], config: Config, parts: Sequence[Any] = ()
    ) -> None:
        super().__init__(node_id, addresses)
        self.config, self.parts = config, parts
        self.topics: dict[str, dict[int, State]] = {}  # all partitions of the cluster
        self.partitions: dict[tuple[str, int], Partition] = {}  # those with a copy here
        self.appliers: dict[str, Callable[[Any], None]] = {"partition": self.apply}
        self.propose: Handler = self.decide  # partitions.py sends proposals to the controller
        self.is_ready, self.serves_until = True, NEVER  # failover.py explains and sets these two
        self.route(produce.ProduceRequest, self.handle_produce)
        self.route(fetch.FetchRequest, self.handle_fetch)
        self.route(list_offsets.ListOffsetsRequest, self.handle_list_offsets)
        self.route(InitProducerIdRequest, self.handle_init_producer_id)
        self.route(metadata.MetadataRequest, self.handle_metadata)
        self.route(create_topics.CreateTopicsRequest, self.handle_create_topics)

    def start(self, now: int) -> None:
        self.now = now
        for part in self.parts:
            part(self)
        first = State(METADATA, 0, leader=1, replicas=[*self.addresses], isr=[1])
        self.metadata = self.partitions[METADATA, 0] = self.metadata_class(self, first)
        self.metadata.become(self.metadata.state)

    def may_serve(self, topic: str = "") -> bool:
        """Whether this broker is ready and its session has not run out. The metadata is exempt."""
        return topic == METADATA or (self.is_ready and self.now < self.serves_until)

    def led(self, topic: str, index: int) -> Partition:
        """The partition, if this broker leads it. Otherwise the client must look for its leader."""
        if topic != METADATA and self.may_serve() and index not in self.topics.get(topic, {}):
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        partition = self.partitions.get((topic, index))
        if partition is None or not partition.is_leader or not self.may_serve(topic):
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return partition

    # --- writing and reading ---
    async def handle_init_producer_id(self, request: InitProducerIdRequest) -> object:
        """Give an idempotent producer a random id."""
        return InitProducerIdResponse(producer_id=self.random.getrandbits(62))  # unique enough

    async def handle_produce(self, request: produce.ProduceRequest) -> object:
        """Write each partition's batch, and respond with the offsets."""

        async def append(topic: str, index: int, data: Any) -> dict[str, int]:
            if topic in INTERNAL:
                raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION)
            batch, acks = checked_batch(data.records), request.acks or 1  # 0 waits as 1 does
            offset = await self.led(topic, index).write(batch, acks, request.timeout_ms)
            return {"base_offset": offset}

        response = await self.for_each_partition(request, append)
        return response if request.acks else None  # acks=0 wants no response

    async def handle_fetch(self, request: fetch.FetchRequest) -> object:
        """Read again whenever a partition changes, until there is enough, or the time is over."""
        end, asked = self.now + request.max_wait_ms * MS, partitions_of(request)

        def look() -> object:
            partitions = map(self.partitions.__getitem__, asked)
            return [(each.state, each.log.end_offset, each.high_watermark) for each in partitions]

        while True:
            results, size_bytes, max_bytes = {}, 0, request.max_bytes or 1
            for key, entry in asked.items():
                try:
                    room = min(max_bytes - size_bytes, entry.partition_max_bytes or 1)
                    results[key] = self.led(*key).read(entry, request.replica_id, room)
                    size_bytes += len(results[key]["records"])
                except KafkaError as error:
                    results[key] = {"records": b"", "error_code": error.code}
            can_grow = self.now < end and all("high_watermark" in it for it in results.values())
            if self.rules.answers_fetch(size_bytes, request.min_bytes, max_bytes, can_grow):
                return with_partitions(fetch.FetchResponse, results)
            await self.wait_for_change(look, (end - self.now) / MS)

    async def handle_list_offsets(self, request: list_offsets.ListOffsetsRequest) -> object:
        """Tell a consumer where each partition begins, or where its committed records end."""

        async def find(topic: str, index: int, asked: Any) -> dict[str, int]:
            it = self.led(topic, index)
            if it.high_watermark < it.epoch_start:  # a new leader may not know it yet (KIP-207)
                raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE)
            if asked.timestamp not in (list_offsets.EARLIEST, list_offsets.LATEST):
                raise KafkaError(ErrorCode.INVALID_REQUEST)
            return {"offset": it.high_watermark if asked.timestamp == list_offsets.LATEST else 0}

        return await self.for_each_partition(request, find)

    # --- the metadata ---
    async def handle_metadata(self, request: metadata.MetadataRequest) -> object:
        """Any broker tells a client who leads each partition."""
        await self.wait(self.may_serve, 60_000)  # meanwhile, the client asks another broker
        names = list(self.topics) if request.topics is None else [it.name for it in request.topics]
        topics = [await self.describe(str(it), request.allow_auto_topic_creation) for it in names]
        brokers = [metadata.MetadataResponseBroker(*self.endpoint_of(it)) for it in self.addresses]
        # Clients send CreateTopics to `controller_id`. Every broker takes it, so this one does.
        return metadata.MetadataResponse(brokers=brokers, controller_id=self.node_id, topics=topics)

    async def describe(self, name: str, may_create: bool) -> metadata.MetadataResponseTopic:
        """A topic's partitions and their leaders. With `may_create`, a new topic is created."""
        if name not in (*self.topics, *INTERNAL) and may_create:
            await self.create_topic(name)
        error = ErrorCode.NONE if name in self.topics else why_unknown(name)
        topic = metadata.MetadataResponseTopic(error, name, is_internal=name in INTERNAL)
        topic.partitions = [  # each without an error code (0), and without its leader epoch (-1)
            metadata.MetadataResponsePartition(0, it.index, it.leader, -1, it.replicas, it.isr)
            for it in self.topics.get(name, {}).values()
        ]
        return topic

    async def handle_create_topics(self, request: create_topics.CreateTopicsRequest) -> object:
        """Create topics. Configs, assignments, dry runs and internal names are refused."""
        results = []
        for it in request.topics:
            error = ErrorCode.INVALID_REQUEST
            if not (it.configs or it.assignments or request.validate_only or it.name in INTERNAL):
                error = await self.create_topic(it.name, it.num_partitions, it.replication_factor)
            results.append(create_topics.CreatableTopicResult(it.name, error_code=error))
        return create_topics.CreateTopicsResponse(topics=results)

    async def create_topic(self, name: str, count: int = -1, copies: int = -1) -> ErrorCode:
        """Put the copies of a partition on neighbouring brokers. The first of them leads."""
        count = self.config.num_partitions if count == -1 else count
        copies = self.config.default_replication_factor if copies == -1 else copies
        if name in self.topics:
            return ErrorCode.TOPIC_ALREADY_EXISTS
        if not 1 <= count <= 100:
            return ErrorCode.INVALID_PARTITIONS
        if not 1 <= copies <= len(self.addresses):
            return ErrorCode.INVALID_REPLICATION_FACTOR
        places = [[1 + (i + n) % len(self.addresses) for n in range(copies)] for i in range(count)]
        try:
            await self.propose([State(name, i, ids[0], ids, ids) for i, ids in enumerate(places)])
        except KafkaError as error:
            return error.code
        await self.wait(lambda: name in self.topics, TIMEOUT_MS)
        return ErrorCode.NONE

    async def decide(self, states: list[State]) -> None:
        """As the controller, store new states."""
        for state in states:
            check_topic_name(state.topic)  # it becomes a path, so `../x` must not pass
        await self.metadata.store(*(("partition", asdict(state)) for state in states))

    def apply(self, fields: dict[str, Any]) -> None:
        """A committed state takes effect."""
        state = State(**fields)
        self.topics.setdefault(state.topic, {})[state.index] = state
        if self.is_ready and self.node_id in state.replicas:
            if (key := (state.topic, state.index)) not in self.partitions:
                self.partitions[key] = self.partition_class(self, state)
            self.partitions[key].become(state)
