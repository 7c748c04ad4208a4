"""The producer: it collects records in batches, and sends each until it is acknowledged.

      send ─► orders-0   ▐ open ▌ ▐ full ▌ ▐ in flight ▌ ─► the task of its leader ─► Produce
              orders-1            ▐ open, lingering    ▌ ─┘

`send` only appends to a batch. A task for each broker waits until one of that broker's batches is
ready, and then takes the oldest batch of all its partitions along. While that request is in flight,
the next batches fill. A busy producer therefore sends large batches without ever waiting for them.

A batch leaves its queue only when it is acknowledged. If no response comes, the producer cannot
know whether the batch was written, and sends it again. With `acks=all`, each batch carries the
producer's id and a sequence number, so the leader recognizes such a retry.

Differs: a batch takes the record that crosses `batch.size`. Kafka's producer opens a new batch.
Not done: `buffer.memory` and compression (engine/producer/accumulator.py).
Not done: several topics, several requests in flight, `acks=0`, and a result for each record
(engine/producer/sender.py). An error that no retry can mend ends the client.
"""

from collections import defaultdict, deque
from dataclasses import dataclass
from functools import partial

from minikafka.node import MS, NEVER, World, duration_us
from minikafka.record.builder import BatchBuilder
from minikafka.tiny.tasks import ALL, NOBODY, Condition, Handler, Tasks, checked
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages import init_producer_id, metadata
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

RETRY_BACKOFF_MS, MAX_BLOCK_MS = 100, 120_000


@dataclass
class Client:
    """What a producer and a consumer share: they find the leaders of a topic, and try again.

    `world` is a `Simulator` or `Sockets()`. It runs the tasks of `node`, while the program calls
    the plain methods. These change the state only inside `with host.entered()`.
    """

    world: World
    bootstrap_servers: str
    topic: str
    client_id: str
    request_timeout_ms: int = 30_000

    def __post_init__(self) -> None:
        self.node = Tasks(self.client_id)
        self.brokers: dict[int, str] = {}  # the address of each
        self.leaders: dict[int, int] = {}  # the broker that leads each partition
        self.is_stale = True
        self.error: KafkaError | None = None
        self.node.spawn(self.repeat(self.find_leaders))
        self.host = self.world.host(self.node)

    async def repeat(self, step: Handler) -> None:
        """Run a step again and again. If it fails, the likely cause is that a leader has moved."""
        while self.error is None:
            try:
                await step()
            except KafkaError as error:
                self.is_stale, self.error = True, self.error if error.retriable else error
                await self.node.sleep(RETRY_BACKOFF_MS)

    def any_broker(self) -> str:
        """The address of a random broker, among the known ones and the bootstrap servers."""
        return self.node.random.choice([*self.brokers.values(), *self.bootstrap_servers.split(",")])

    async def find_leaders(self) -> None:
        """Wait until a leader is unknown or in doubt, and then ask a broker for the metadata."""
        await self.node.wait(lambda: self.is_stale or NOBODY in self.leaders.values())
        request = metadata.MetadataRequest([metadata.MetadataRequestTopic(name=self.topic)])
        response = await self.node.ask(self.any_broker(), request)
        for each in response.brokers:
            if each.node_id not in self.brokers:
                self.node.spawn(self.repeat(partial(self.talk_to, each.node_id)))
            self.brokers[each.node_id] = f"{each.host}:{each.port}"
        partitions = checked(response.topics[0]).partitions
        self.leaders, self.is_stale = {it.partition_index: it.leader_id for it in partitions}, False
        await self.node.sleep(RETRY_BACKOFF_MS)

    async def talk_to(self, broker: int) -> None:
        """Wait until there is something to ask of this broker, and send one request."""

    def block(self, done: Condition, timeout_ms: float | None = None) -> None:
        """Make the program wait, which lets time pass in the simulator. Raises a task's error."""
        limit_ms = MAX_BLOCK_MS if timeout_ms is None else timeout_ms
        if not self.host.wait(lambda: bool(self.error or done()), limit_ms) and timeout_ms is None:
            raise TimeoutError(f"{self.client_id} has waited {limit_ms} ms for the brokers")
        if self.error:
            raise self.error

    def close(self) -> None:
        """Stop this client's tasks, and close its connections."""
        self.host.close()

    def emit(self, kind: str, index: int, **fields: object) -> None:
        """Record an event about one partition in the trace."""
        self.node.emit(kind, topic=self.topic, partition=index, **fields)


class Batch(BatchBuilder):
    """The records for one partition that travel together."""

    index = opened_at = 0
    data = b""  # built once, so that a retry is the same batch
    is_in_flight = False


@dataclass
class Producer(Client):
    """Writes to one topic. The configs have Kafka's names and defaults; `acks=-1` means all.

        sim = mk.Simulator(seed=7)
        cluster(sim, brokers=1)
        Producer(sim, sim.address(), "orders", linger_ms=20).send(b"tea")

    `send` only adds the record to a batch. `flush` waits until all batches are acknowledged.
    """

    client_id: str = "producer"
    acks: int = ALL
    linger_ms: int = 5
    batch_size: int = 16_384
    max_request_size: int = 1 << 20

    def __post_init__(self) -> None:
        if self.acks not in (1, ALL):
            raise ValueError(f"acks must be 1, or -1 for all, not {self.acks!r}")
        self.queues: dict[int, deque[Batch]] = defaultdict(deque)
        self.sequences: dict[int, int] = defaultdict(int)  # the next one of each partition
        self.producer_id, self.is_flushing = -1, False
        super().__post_init__()

    def send(self, value: bytes | None, key: bytes | None = None) -> None:
        """Add a record to a batch. Only the first call waits, to learn the partitions."""
        self.block(lambda: self.leaders)
        with self.host.entered() as now:
            queue = self.queues[index := self.partition_for(key)]
            batch = queue[-1] if queue and not queue[-1].is_closed else Batch()
            batch.append(now // MS, key, value)  # if this raises, no empty batch is queued
            if batch.count == 1:
                batch.index, batch.opened_at = index, now
                queue.append(batch)
                self.emit("batch_opened", index)
            if batch.estimated_size_bytes >= self.batch_size:
                self.close_batch(batch, "full")

    def flush(self) -> None:
        """Wait until every record is acknowledged."""
        with self.host.entered():
            self.is_flushing = True
        self.block(lambda: not any(self.queues.values()))
        self.is_flushing = False

    def close(self) -> None:
        """Send the waiting records, and then close the connections."""
        self.flush()
        super().close()

    def partition_for(self, key: bytes | None) -> int:
        """Records without a key stick to an open batch, so that it fills (KIP-480)."""
        if key is not None:
            return self.node.rules.partition_of_key(key, len(self.leaders))
        filling = [it[-1].index for it in self.queues.values() if it and not it[-1].is_closed]
        return self.node.random.choice(filling or [*self.leaders])

    def close_batch(self, batch: Batch, reason: str) -> None:
        """Let a batch take no more records. The trace gets the reason."""
        if not batch.is_closed:
            batch.is_closed, index, size = True, batch.index, batch.estimated_size_bytes
            self.emit("batch_closed", index, records=batch.count, size_bytes=size, reason=reason)

    def next_batches(self, broker: int) -> list[Batch]:
        """The first batch of each partition that this broker leads, the oldest first."""
        firsts = [queue[0] for queue in self.queues.values() if queue and not queue[0].is_in_flight]
        led = [batch for batch in firsts if self.leaders.get(batch.index) == broker]
        return sorted(led, key=lambda batch: batch.opened_at)

    def ready_at(self, batch: Batch) -> int:
        """The time in µs from which this batch may be sent."""
        reasons = batch.is_closed, False, self.is_flushing  # it never lacks memory
        wait_ms = self.node.rules.ready_after_ms(self.linger_ms, *reasons)
        return batch.opened_at + duration_us(wait_ms)

    async def linger(self, broker: int) -> None:
        """Wait until a batch for this broker is ready. Each new record may change that time."""

        def first_ready_at() -> int:
            return min(map(self.ready_at, self.next_batches(broker)), default=NEVER)

        while (left_us := first_ready_at() - self.node.now) > 0:
            await self.node.wait_for_change(first_ready_at, left_us / MS)

    async def talk_to(self, broker: int) -> None:
        await self.linger(broker)
        node, address, timeout_ms = self.node, self.brokers[broker], self.request_timeout_ms
        if self.acks == ALL and self.producer_id < 0:
            given = await node.ask(address, init_producer_id.InitProducerIdRequest(None))
            self.producer_id = given.producer_id if self.producer_id < 0 else self.producer_id
            return
        batches = self.next_batches(broker)
        sizes = [batch.estimated_size_bytes for batch in batches]
        batches = [batches[i] for i in node.rules.batches_in_request(sizes, self.max_request_size)]
        data = {(self.topic, batch.index): {"records": self.seal(batch)} for batch in batches}
        request = with_partitions(ProduceRequest, data, acks=self.acks, timeout_ms=timeout_ms)
        try:
            results = partitions_of(await node.ask(address, request, timeout_ms))
        finally:
            for batch in batches:
                batch.is_in_flight = False
        # An error ends this step, so the acknowledged batches come first.
        for (_, index), result in sorted(results.items(), key=lambda it: it[1].error_code != 0):
            offset, batch = checked(result).base_offset, self.queues[index].popleft()
            self.emit("batch_acknowledged", index, base_offset=offset, records=batch.count)

    def seal(self, batch: Batch) -> bytes:
        """The bytes of a batch that is about to leave. The first time, it gets its numbers."""
        self.close_batch(batch, "linger")
        if not batch.data and self.producer_id >= 0:
            batch.producer_id, batch.producer_epoch = self.producer_id, 0
            batch.base_sequence = self.sequences[batch.index] % 2**31
            self.sequences[batch.index] += batch.count
        batch.data, batch.is_in_flight = batch.data or batch.build(), True
        return batch.data
