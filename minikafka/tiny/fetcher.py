"""The consumer: it fetches records, and shares the partitions with the others of its group.

      a task for each broker ── Fetch(position) ──► waits there until records come
                 │
                 ▼
      `fetched`, by partition ─► poll ─► the program ── commit ──► the coordinator
                                                                        ▲
      the member's task ── JoinGroup, SyncGroup, Heartbeat, … ──────────┘

A broker keeps nothing about a reader. The consumer's *position* is the offset of the next record
that `poll` returns. `commit` stores the positions for the group, and the next owner of a partition
starts there. So **whatever was returned but not committed is returned again** after a failure.
Until the first commit, `auto_offset_reset` says where to start, and `latest` skips such records.

Without a `group_id`, the consumer reads all partitions, and needs no coordinator.

Not done: several topics, automatic commits and `read_committed` (engine/consumer/consumer.py), and
`fetch.max.bytes` (engine/consumer/fetcher.py).
Not done: leaving a group, and `max.poll.interval.ms` (engine/consumer/membership.py). All members
of the group must read the same topic.
"""

from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from minikafka.record.batch import batches
from minikafka.record.records import Record, records_in
from minikafka.tiny.batching import MAX_BLOCK_MS, Client
from minikafka.tiny.tasks import checked
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.messages import fetch, join_group, list_offsets, offset_commit, sync_group
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.topics import partitions_of, with_partitions

RESETS = {"earliest": list_offsets.EARLIEST, "latest": list_offsets.LATEST}
REJOIN = ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION, ErrorCode.UNKNOWN_MEMBER_ID


@dataclass
class Consumer(Client):
    """Reads one topic. The configs have Kafka's names and defaults.

        sim = mk.Simulator(seed=7)
        cluster(sim, brokers=1)
        sim.producer().send("orders", b"tea").result()
        consumer = Consumer(sim, sim.address(), "orders", auto_offset_reset="earliest")
        consumer.poll(5_000)[0][0].value  # b'tea'

    With a `group_id`, it shares the partitions with the other members of that group.
    """

    client_id: str = "consumer"
    group_id: str = ""
    auto_offset_reset: str = "latest"
    fetch_min_bytes: int = 1
    fetch_max_wait_ms: int = 500
    max_partition_fetch_bytes: int = 1 << 20
    max_poll_records: int = 500
    session_timeout_ms: int = 45_000
    heartbeat_interval_ms: int = 3_000

    def __post_init__(self) -> None:
        if self.auto_offset_reset not in RESETS:
            raise ValueError(f"auto_offset_reset must be one of {list(RESETS)}")
        self.positions: dict[int, Any] = {}  # an offset, or a key of RESETS until it is known
        self.fetched: dict[int, list[Record]] = {}  # from the position on
        self.is_polling, self.is_committed = False, False
        self.coordinator, self.member_id, self.generation = "", "", -1
        super().__post_init__()
        with self.host.entered():
            self.node.spawn(self.repeat(self.be_member) if self.group_id else self.read_all())

    def poll(self, timeout_ms: float = 0) -> dict[int, list[Record]]:
        """The next records, by partition. Waits up to `timeout_ms` for the first."""
        with self.host.entered():
            self.is_polling = True
        self.block(lambda: any(self.fetched.values()), timeout_ms)
        with self.host.entered():
            self.is_polling, room, polled = False, self.max_poll_records, {}
            for index, records in self.fetched.items():
                if taken := records[:room]:
                    polled[index], self.fetched[index] = taken, records[room:]
                    self.move(index, taken[-1].offset + 1)
                    room -= len(taken)
            return polled

    def commit(self) -> bool:
        """Store the positions. Returns False if that has failed, as it does after a rebalance."""
        with self.host.entered():
            self.node.spawn(task := self.send_commit())
        self.block(lambda: task not in self.node.waiting)
        return self.is_committed

    # --- fetching ---
    def move(self, index: int, offset: int) -> None:
        """Set the next offset to read in a partition."""
        self.positions[index] = offset
        self.emit("position", index, offset=offset)

    def start_at(self, index: int, committed: int | None) -> None:
        """Begin a partition at its committed offset, or else where `auto_offset_reset` says."""
        self.positions[index] = self.node.rules.starting_point(committed, self.auto_offset_reset)

    async def read_all(self) -> None:
        """Take every partition of the topic. A consumer without a group does this."""
        await self.node.wait(lambda: self.leaders)
        for index in self.leaders:
            self.start_at(index, None)

    def wanted_from(self, broker: int) -> dict[int, Any]:
        """The positions in this broker's partitions, except where records wait for `poll`."""
        led = [index for index in self.positions if self.leaders.get(index) == broker]
        return {index: self.positions[index] for index in led if not self.fetched.get(index)}

    async def talk_to(self, broker: int) -> None:
        await self.node.wait(lambda: self.wanted_from(broker))
        wanted = self.wanted_from(broker)
        request = self.request_for(wanted)
        response = await self.node.ask(self.brokers[broker], request, self.request_timeout_ms)
        for (_, index), result in partitions_of(response).items():
            if self.positions.get(index) != wanted[index]:
                continue  # a rebalance, or another broker's response, has come between
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                self.start_at(index, None)
            elif wanted[index] in RESETS:
                self.move(index, checked(result).offset)
            else:  # the first batch may begin before the position
                records = records_in(checked(result).records or b"")
                self.fetched[index] = [each for each in records if each.offset >= wanted[index]]
                if not self.fetched[index]:  # other brokers also send the markers of transactions
                    for _, header in batches(result.records or b""):
                        self.move(index, header.next_offset)

    def request_for(self, wanted: dict[int, Any]) -> object:
        """A fetch, or first a request for the positions that are not known yet."""
        topic, limit = self.topic, {"partition_max_bytes": self.max_partition_fetch_bytes}
        ends = {(topic, i): {"timestamp": RESETS[at]} for i, at in wanted.items() if at in RESETS}
        if ends:
            return with_partitions(list_offsets.ListOffsetsRequest, ends, replica_id=-1)
        asked = {(topic, index): {"fetch_offset": at, **limit} for index, at in wanted.items()}
        patience = {"min_bytes": self.fetch_min_bytes, "max_wait_ms": self.fetch_max_wait_ms}
        return with_partitions(fetch.FetchRequest, asked, **patience)

    # --- the group ---
    async def be_member(self) -> None:
        """One generation: give up all partitions, join, and send heartbeats until one fails."""
        node = self.node
        await node.wait(lambda: self.is_polling and self.leaders)  # its last records are processed
        self.positions, self.fetched = {}, {}
        found = await node.ask(self.any_broker(), FindCoordinatorRequest(self.group_id))
        self.coordinator = f"{found.host}:{found.port}"
        try:
            mine = partitions_of(await self.join())
            request = with_partitions(OffsetFetchRequest, mine, group_id=self.group_id)
            for (_, index), it in partitions_of(await node.ask(self.coordinator, request)).items():
                offset = checked(it).committed_offset
                self.start_at(index, None if offset < 0 else offset)
            while True:
                await node.sleep(self.heartbeat_interval_ms)
                heartbeat = HeartbeatRequest(self.group_id, self.generation, self.member_id)
                await node.ask(self.coordinator, heartbeat)
        except KafkaError as error:
            if error.code not in REJOIN:
                raise
            self.member_id = "" if error.code == ErrorCode.UNKNOWN_MEMBER_ID else self.member_id

    async def join(self) -> protocol.ConsumerProtocolAssignment:
        """Wait for the next generation. If this member is its leader, it assigns for everybody."""
        node, group, timeouts = self.node, self.group_id, (self.session_timeout_ms, MAX_BLOCK_MS)
        subscription = protocol.pack(protocol.ConsumerProtocolSubscription([self.topic]))
        offers = [join_group.JoinGroupRequestProtocol("range", subscription)]
        request = join_group.JoinGroupRequest(group, *timeouts, self.member_id, protocols=offers)
        request.protocol_type = "consumer"
        joined = await node.ask(self.coordinator, request, sum(timeouts))
        self.member_id, self.generation = joined.member_id, joined.generation_id
        sync = sync_group.SyncGroupRequest(group, self.generation, self.member_id)
        for place, member in enumerate(joined.members):
            share = node.rules.range_assignment(len(self.leaders), len(joined.members))[place]
            own = protocol.TopicPartitions(self.topic, [*share])
            data = protocol.pack(protocol.ConsumerProtocolAssignment([own]))
            sync.assignments.append(sync_group.SyncGroupRequestAssignment(member.member_id, data))
        synced = await node.ask(self.coordinator, sync, sum(timeouts))
        return protocol.unpack(protocol.ConsumerProtocolAssignment, synced.assignment)

    async def send_commit(self) -> None:
        """Send the positions to the coordinator. `is_committed` says whether it stored them all."""
        known = {index: at for index, at in self.positions.items() if at not in RESETS}
        asked = {(self.topic, index): {"committed_offset": at} for index, at in known.items()}
        request = with_partitions(offset_commit.OffsetCommitRequest, asked, group_id=self.group_id)
        request.member_id, request.generation_id_or_member_epoch = self.member_id, self.generation
        self.is_committed = False
        with suppress(KafkaError):
            results = partitions_of(await self.node.ask(self.coordinator, request)) if known else {}
            self.is_committed = bool(results) and not any(it.error_code for it in results.values())
