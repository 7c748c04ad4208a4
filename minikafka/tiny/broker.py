"""The broker: it appends what producers send, and hands it to those who fetch.

      request ─► a task ─► handler ─► Partition ─► Log
                              │           ▲
             CreateTopics     ▼           │ `become`: who leads, and in which epoch
                        the metadata log ─┘

The *metadata* says which partitions exist, and who leads each. It is a log too. A decision is
appended to it, and takes effect when it is *committed*: each broker then applies it. The leader of
the metadata log is called the *controller*.

This file alone is a working broker. Each partition has one copy, so whatever is appended is
committed at once. The later files are *parts* that plug in, at the places that `Part` names:

      Broker(1, addresses, config, parts=[Coordinator,    coordinator.py: consumer groups
                                          Replication,    partitions.py: copies on other brokers
                                          Quorum,         raft.py: the controller is elected
                                          Failover])      failover.py: dead leaders are replaced

Not done: transactions (engine/transaction/), security (engine/security/), and topic configs and
all other administration (engine/broker/apis/). CreateTopics refuses configs, assignments and
`validate_only`.
Not done: placing replicas only on live brokers (engine/controller/placement.py).
Differs: a fetch that has reached the end of a closed segment still waits for its `min_bytes`.
Differs: Metadata also lists dead brokers. A batch with an old `producer_epoch` gets the error
OUT_OF_ORDER_SEQUENCE_NUMBER, and not Kafka's INVALID_PRODUCER_EPOCH.
Differs: an unknown producer must begin with sequence number 0. Kafka usually takes any number from
it, because retention may have removed its earlier batches.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, TypedDict, cast

from minikafka.node import MS, NEVER
from minikafka.record.batch import BatchHeader, read_header, stamp
from minikafka.record.errors import RecordError
from minikafka.tiny.segments import Config, Entry, Log, batch_of, checked_batch
from minikafka.tiny.tasks import ALL, TIMEOUT_MS, HangUp, Server, why_unknown
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import create_topics, fetch, list_offsets, metadata, produce
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from minikafka.wire.topics import check_topic_name, partitions_of, with_partitions

METADATA = "__cluster_metadata"
OFFSETS = "__consumer_offsets"
INTERNAL = (METADATA, OFFSETS)
"""The brokers write these two logs themselves, and apply each entry when it is committed."""

DEFAULT = -1
"""In place of a number of partitions or copies: the broker's config decides."""
MAX_PARTITIONS = 100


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
    # Replicas that have left `isr`, but still have every committed record: see partitions.py.
    eligible: list[int] = field(default_factory=list)


class FetchResult(TypedDict, total=False):
    """The fields for one partition in the response to a fetch."""

    records: bytes
    high_watermark: int
    last_stable_offset: int  # without transactions, it is the high watermark
    diverging_epoch: fetch.EpochEndOffset  # only for a follower: see partitions.py
    error_code: ErrorCode


class ProduceResult(TypedDict):
    base_offset: int


class ListOffsetsResult(TypedDict, total=False):
    offset: int
    timestamp: int  # of that record, after a search by time


class Partition:
    """A log with a leader."""

    def __init__(self, broker: Broker, state: State) -> None:
        self.broker = broker
        self.rules = broker.rules
        self.state = state
        self.log = self.open_log(has_copies=len(state.replicas) > 1)
        self.high_watermark = 0  # the records below this offset are committed
        self.epoch_start = 0  # where the log ended when this leader took over

    def open_log(self, has_copies: bool) -> Log:
        return Log(self.broker, self.state.topic, self.state.index, self.broker.config, has_copies)

    @property
    def is_leader(self) -> bool:
        return self.state.leader == self.broker.node_id

    @property
    def knows_all_commits(self) -> bool:
        """False while a new leader's high watermark may be behind the old leader's (KIP-207)."""
        # This is always true until partitions.py. A follower hears of commits late, so when it
        # takes over, it may not know of all that lie below `epoch_start`.
        return self.high_watermark >= self.epoch_start

    def become(self, state: State) -> None:
        """Take the role that the metadata gives this broker."""
        self.state = state
        self.advance()

    def advance(self) -> None:
        """Commit what can be committed. Without other copies, that is everything."""
        self.commit(self.log.end_offset)

    def commit(self, offset: int) -> None:
        """Raise the high watermark to this offset. In an internal log, the entries take effect."""
        before = self.high_watermark
        if offset <= before:
            return
        self.high_watermark = offset
        self.log.emit("high_watermark", offset=offset)
        if self.state.topic in INTERNAL:
            for kind, value in self.log.entries(before, offset):
                self.broker.apply(kind, value)

    async def write(self, batch: bytearray, acks: int, timeout_ms: int) -> int:
        """Append a batch, unless it is a retry, and wait for `acks`. Returns its first offset."""
        header = read_header(batch)
        epoch = self.state.leader_epoch
        offset = self.find_duplicate(header)
        if offset is None:
            offset = self.log.end_offset
            stamp(batch, position=0, header=header, offset=offset, epoch=epoch)
            self.log.append(batch)
            self.advance()
        end_offset = offset + header.record_count

        def is_deposed() -> bool:  # the next leader may put other records at this offset
            return not self.is_leader or self.state.leader_epoch != epoch

        def is_acknowledged() -> bool:
            return self.rules.acknowledges(acks, end_offset, self.high_watermark)

        await self.broker.wait(lambda: is_deposed() or is_acknowledged(), timeout_ms)
        if is_deposed():
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if not is_acknowledged():
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
        return offset

    def find_duplicate(self, new: BatchHeader) -> int | None:
        """The offset that this batch got the first time. None means that it is to be written.

        A producer numbers its records with *sequence numbers*. Raises KafkaError for a gap in them.
        """
        if new.producer_id < 0:
            return None  # without a producer id, a retry cannot be recognized
        known_epoch = -1
        next_sequence = 0
        offset = None
        for old in self.log.producers.get(new.producer_id, []):  # the latest batch comes last
            known_epoch = old.producer_epoch
            next_sequence = (old.last_sequence + 1) % 2**31
            if (
                old.producer_epoch == new.producer_epoch
                and old.base_sequence == new.base_sequence
                and old.record_count == new.record_count
            ):
                offset = old.base_offset
        verdict = self.rules.batch_verdict(
            epoch=new.producer_epoch,
            sequence=new.base_sequence,
            known_epoch=known_epoch,
            next_sequence=next_sequence,
            is_in_log=offset is not None,
        )
        if verdict == "new":
            return None
        if verdict == "duplicate":
            return offset
        raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)

    async def store(self, *entries: Entry) -> None:
        """Write to an internal log. The entries share a batch, so all take effect, or none."""
        batch = batch_of(entries, timestamp=self.broker.now // MS)
        await self.write(batch, acks=ALL, timeout_ms=TIMEOUT_MS)

    def read(self, asked: fetch.FetchPartition, reader: int, max_bytes: int) -> FetchResult:
        """Answer one partition of a fetch. `reader` is a follower's id, or -1 for a consumer."""
        if not 0 <= asked.fetch_offset <= self.log.end_offset:
            raise KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE)
        end_offset = self.rules.readable_end(
            is_follower=reader >= 0,
            high_watermark=self.high_watermark,
            log_end_offset=self.log.end_offset,
        )
        if reader in self.state.replicas:  # a follower would store damage, and make it spread
            records = self.log.read_intact(asked.fetch_offset, end_offset, max_bytes)
        else:  # a consumer can check the batches itself
            records = self.log.read(asked.fetch_offset, end_offset, max_bytes)
        return FetchResult(
            records=records,
            high_watermark=self.high_watermark,
            last_stable_offset=self.high_watermark,
        )


class Part:
    """What a later file adds to a broker. It may `route` requests and `spawn` tasks.

    Failover also sets the broker's `serves_until`. Apart from that, a part changes the broker only
    by overriding these four methods:

          make_partition   Replication makes a `Replica`, and Quorum a `Raft` for the metadata log
          forward          Replication sends a proposal to the controller
          apply            Coordinator takes note of offsets, and Failover of who is alive
          is_ready         Failover says no until the controller has heard of this broker's start
    """

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        broker.parts.append(self)

    def make_partition(self, state: State) -> Partition | None:
        """This broker's copy of a partition. None leaves the choice to the parts before this."""
        return None

    async def forward(self, states: list[State]) -> bool:
        """Have the controller store these states. Returns False if this part does not do that."""
        return False

    def apply(self, kind: str, value: Any) -> None:
        """An entry of an internal log is committed."""

    def is_ready(self) -> bool:
        """Whether the broker may act on the roles that it reads in the metadata."""
        return True


class Broker(Server):
    """Broker `node_id` of those at `addresses`. `parts` are the classes of its parts."""

    def __init__(
        self,
        node_id: int,
        addresses: Sequence[str],
        config: Config,
        parts: Sequence[Callable[[Broker], Part]] = (),
    ) -> None:
        super().__init__(node_id, addresses)
        self.config = config
        self.part_classes = parts
        self.parts: list[Part] = []  # `start` makes them
        self.topics: dict[str, dict[int, State]] = {}  # all partitions of the cluster
        self.partitions: dict[tuple[str, int], Partition] = {}  # those with a copy here
        self.metadata: Partition  # its copy of the metadata log, which `start` opens
        self.serves_until = NEVER  # its *lease*: it may serve until then. failover.py sets this
        self.route(produce.ProduceRequest, self.handle_produce)
        self.route(fetch.FetchRequest, self.handle_fetch)
        self.route(list_offsets.ListOffsetsRequest, self.handle_list_offsets)
        self.route(InitProducerIdRequest, self.handle_init_producer_id)
        self.route(metadata.MetadataRequest, self.handle_metadata)
        self.route(create_topics.CreateTopicsRequest, self.handle_create_topics)

    def start(self, now: int) -> None:
        """Make the parts, and open the metadata log. Its entries then open the other logs."""
        self.now = now
        for part_class in self.part_classes:
            part_class(self)  # it adds itself to `self.parts`
        state = State(METADATA, index=0, leader=1, replicas=list(self.addresses), isr=[1])
        self.metadata = self.open_partition(state)
        # Begin to lead or to follow. Use the log's own state, because Raft replaces the one above.
        self.metadata.become(self.metadata.state)

    def open_partition(self, state: State) -> Partition:
        """Open this broker's copy of a partition. The last part that returns one wins."""
        for part in reversed(self.parts):
            partition = part.make_partition(state)
            if partition is not None:
                break
        else:
            partition = Partition(self, state)
        self.partitions[state.topic, state.index] = partition
        return partition

    @property
    def is_ready(self) -> bool:
        """Whether no part objects to this broker taking its roles."""
        return all(part.is_ready() for part in self.parts)

    def may_serve(self, topic: str = "") -> bool:
        """Whether this broker is ready and its lease has not run out."""
        if topic == METADATA:
            return True  # readiness and leases come from that log, so it cannot wait for them
        return self.is_ready and self.now < self.serves_until

    def led(self, topic: str, index: int) -> Partition:
        """The partition, if this broker leads it. Otherwise the client must look for its leader."""
        partition = self.partitions.get((topic, index))
        if partition is not None and partition.is_leader and self.may_serve(topic):
            return partition
        exists = topic == METADATA or index in self.topics.get(topic, {})
        if not exists and self.may_serve():  # only a broker with current metadata can be sure
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    # --- writing and reading ---
    async def handle_init_producer_id(
        self, request: InitProducerIdRequest
    ) -> InitProducerIdResponse:
        """Give a producer a random id, by which its retries are recognized."""
        return InitProducerIdResponse(producer_id=self.random.getrandbits(62))  # unique enough

    async def handle_produce(
        self, request: produce.ProduceRequest
    ) -> produce.ProduceResponse | None:
        """Write each partition's batch, and respond with the offsets."""
        wants_response = request.acks != 0
        acks = request.acks if wants_response else 1  # acks=0 is written like acks=1

        async def append(
            topic: str, index: int, data: produce.PartitionProduceData
        ) -> ProduceResult:
            if acks not in (1, ALL):
                raise KafkaError(ErrorCode.INVALID_REQUIRED_ACKS)
            if topic in INTERNAL:
                raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION)
            batch = checked_batch(cast(bytes, data.records))
            offset = await self.led(topic, index).write(batch, acks, request.timeout_ms)
            return ProduceResult(base_offset=offset)

        response = await self.for_each_partition(request, append)
        if wants_response:
            return cast(produce.ProduceResponse, response)
        if any(result.error_code for result in partitions_of(response).values()):
            raise HangUp("a write with acks=0 has failed")  # so the producer looks for the leader
        return None

    async def handle_fetch(self, request: fetch.FetchRequest) -> fetch.FetchResponse:
        """Read again whenever a partition changes, until there is enough, or the time is over."""
        deadline = self.now + request.max_wait_ms * MS
        max_bytes = max(request.max_bytes, 1)
        while True:
            results = self.read_partitions(request)
            size_bytes = 0
            may_wait = self.now < deadline
            for result in results.values():
                size_bytes += len(result["records"])
                if "error_code" in result or "diverging_epoch" in result:
                    may_wait = False  # the reader must hear of that at once
            if self.rules.answers_fetch(size_bytes, request.min_bytes, max_bytes, may_wait):
                return with_partitions(fetch.FetchResponse, results)
            await self.wait_for_partitions(request, timeout_ms=(deadline - self.now) / MS)

    def read_partitions(self, request: fetch.FetchRequest) -> dict[tuple[str, int], FetchResult]:
        """What each partition of a fetch has now, within the request's limits, or its error."""
        results = {}
        left_bytes = max(request.max_bytes, 1)  # even a limit of 0 gets the first batch
        for (topic, index), entry in partitions_of(request).items():
            room = min(left_bytes, max(entry.partition_max_bytes, 1))
            try:
                result = self.led(topic, index).read(entry, request.replica_id, room)
            except KafkaError as error:
                result = FetchResult(records=b"", error_code=error.code)
            left_bytes -= len(result["records"])
            results[topic, index] = result
        return results

    async def wait_for_partitions(self, request: fetch.FetchRequest, timeout_ms: float) -> None:
        """Wait until one of the partitions of a fetch changes, or until the timeout."""
        keys = [key for key in partitions_of(request) if key in self.partitions]

        def snapshot() -> list[tuple[State, int, int]]:
            partitions = [self.partitions[key] for key in keys]
            return [(each.state, each.log.end_offset, each.high_watermark) for each in partitions]

        await self.wait_for_change(snapshot, timeout_ms)

    async def handle_list_offsets(
        self, request: list_offsets.ListOffsetsRequest
    ) -> list_offsets.ListOffsetsResponse:
        """Tell a consumer where the committed records begin, end, or reach a given time."""

        async def find(
            topic: str, index: int, asked: list_offsets.ListOffsetsPartition
        ) -> ListOffsetsResult:
            partition = self.led(topic, index)
            if not partition.knows_all_commits:
                raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE)
            if asked.timestamp == list_offsets.EARLIEST:
                return ListOffsetsResult(offset=0)
            if asked.timestamp == list_offsets.LATEST:
                return ListOffsetsResult(offset=partition.high_watermark)
            if asked.timestamp < 0:  # later versions of the request have more special times
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
            try:
                record = partition.log.first_record_since(asked.timestamp)
            except RecordError as error:  # a compressed batch is stored without being decoded
                self.warn_once(f"a search by time cannot read {partition.log.path}: {error}")
                raise KafkaError(ErrorCode.CORRUPT_MESSAGE) from error
            if record is None or record.offset >= partition.high_watermark:
                return ListOffsetsResult(offset=-1)
            return ListOffsetsResult(offset=record.offset, timestamp=record.timestamp)

        response = await self.for_each_partition(request, find)
        return cast(list_offsets.ListOffsetsResponse, response)

    # --- the metadata ---
    async def handle_metadata(self, request: metadata.MetadataRequest) -> metadata.MetadataResponse:
        """Any broker tells a client who leads each partition."""
        # Until this broker may serve, its metadata may be old. An impatient client asks another.
        await self.wait(self.may_serve, timeout_ms=60_000)
        # Clients send CreateTopics to `controller_id`. Any broker accepts it, so each names itself.
        response = metadata.MetadataResponse(cluster_id="tiny", controller_id=self.node_id)
        for node_id in self.addresses:
            _, host, port = self.endpoint_of(node_id)
            response.brokers.append(metadata.MetadataResponseBroker(node_id, host, port))
        if request.topics is None:
            names = list(self.topics)
        else:
            names = [str(topic.name) for topic in request.topics]
        for name in names:
            if request.allow_auto_topic_creation and name not in INTERNAL:
                await self.create_topic(name)  # usually it exists, and nothing happens
            response.topics.append(self.describe(name))
        return response

    def describe(self, name: str) -> metadata.MetadataResponseTopic:
        """A topic's partitions and their leaders, or the reason why it has none."""
        topic = metadata.MetadataResponseTopic(name=name, is_internal=name in INTERNAL)
        if name not in self.topics:
            topic.error_code = why_unknown(name)
            return topic
        for state in self.topics[name].values():
            partition = metadata.MetadataResponsePartition(
                partition_index=state.index,
                leader_id=state.leader,
                replica_nodes=state.replicas,
                isr_nodes=state.isr,
            )
            topic.partitions.append(partition)
        return topic

    async def handle_create_topics(
        self, request: create_topics.CreateTopicsRequest
    ) -> create_topics.CreateTopicsResponse:
        """Create topics. Configs, assignments, dry runs and internal names are refused."""
        invalid = ErrorCode.INVALID_REQUEST
        response = create_topics.CreateTopicsResponse()
        for topic in request.topics:
            result = create_topics.CreatableTopicResult(topic.name)
            try:
                if topic.configs:
                    raise KafkaError(invalid, self.report_lack("topic configs"))
                if topic.assignments:
                    raise KafkaError(invalid, self.report_lack("replica assignments"))
                if request.validate_only:
                    raise KafkaError(invalid, self.report_lack("validate_only"))
                if topic.name in INTERNAL:
                    raise KafkaError(invalid, f"{topic.name} is an internal topic")
                await self.add_topic(topic.name, topic.num_partitions, topic.replication_factor)
            except KafkaError as error:
                result.error_code = error.code
                result.error_message = error.message
            response.topics.append(result)
        return response

    async def create_topic(
        self, name: str, count: int = DEFAULT, copies: int = DEFAULT
    ) -> ErrorCode:
        """Try to create a topic. Returns the error, which is NONE after a success."""
        try:
            await self.add_topic(name, count, copies)
        except KafkaError as error:
            return error.code
        return ErrorCode.NONE

    async def add_topic(self, name: str, count: int, copies: int) -> None:
        """Create a topic with `count` partitions. Raises KafkaError.

        With three brokers and two copies, the replicas are [1, 2], [2, 3], [3, 1], and so on.
        """
        if count == DEFAULT:
            count = self.config.num_partitions
        if copies == DEFAULT:
            copies = self.config.default_replication_factor
        if name in self.topics:
            raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS)
        if count < 1:
            raise KafkaError(ErrorCode.INVALID_PARTITIONS)
        if count > MAX_PARTITIONS:
            text = self.report_lack(f"more than {MAX_PARTITIONS} partitions")
            raise KafkaError(ErrorCode.INVALID_PARTITIONS, text)
        brokers = list(self.addresses)
        if not 1 <= copies <= len(brokers):
            raise KafkaError(ErrorCode.INVALID_REPLICATION_FACTOR)
        states = []
        for index in range(count):
            replicas = brokers[:copies]
            states.append(State(name, index, leader=replicas[0], replicas=replicas, isr=replicas))
            brokers.append(brokers.pop(0))  # the next partition begins at the next broker
        await self.propose(states)
        await self.wait(lambda: name in self.topics, TIMEOUT_MS)

    async def propose(self, states: list[State]) -> None:
        """Have the controller store new states. A broker that is alone is its own controller."""
        for part in self.parts:
            if await part.forward(states):
                return
        await self.decide(states)

    async def decide(self, states: list[State]) -> None:
        """As the controller, store new states."""
        for state in states:
            check_topic_name(state.topic)  # it becomes a path, so `../x` must not pass
        entries = [("partition", asdict(state)) for state in states]
        await self.metadata.store(*entries)

    def apply(self, kind: str, value: Any) -> None:
        """A committed entry takes effect. Every broker applies the metadata in the same order."""
        for part in self.parts:
            part.apply(kind, value)
        if kind != "partition":
            return
        state = State(**value)
        topic = self.topics.setdefault(state.topic, {})
        topic[state.index] = state
        if self.is_ready and self.node_id in state.replicas:
            partition = self.partitions.get((state.topic, state.index))
            if partition is None:
                partition = self.open_partition(state)
            partition.become(state)
