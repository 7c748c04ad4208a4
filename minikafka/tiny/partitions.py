"""Replication: each partition has copies on several brokers, and one of them leads.

      follower ── Fetch(offset 8, after a record of epoch 2) ──► leader    … 6 7 │ 8 9
               ◄─ the batches from 8 on, and the high watermark ─              └ high watermark

Followers fetch like consumers, and **a fetch is also the acknowledgement**: whoever asks for offset
8 has everything below it. The leader commits a record when all *in-sync replicas* (the ISR) have
it, and only then answers `acks=all`. So any of them can take over without losing such a record.

A follower that lags would stop all commits, so the leader has it removed from the ISR. The leader
cannot do that alone. The controller elects the next leader from the ISR in the metadata, so the
leader goes on waiting for the follower until the change is committed there. This also stops a
leader that was replaced without knowing it. The new leader is in the old one's ISR, and no longer
fetches from it, so the old one can commit nothing more. Nor can it drop the new one from the ISR,
because its `partition_epoch` is old.

An old leader may have records that the new one lacks. When it becomes a follower, the epoch in its
fetch shows where the two logs part, and it truncates its own log there (KIP-101, KIP-595).

Nothing is committed while the ISR is smaller than `min.insync.replicas` (or than the number of
replicas, if that is less). So a replica that drops out at such a time still has every committed
record. The metadata lists it as *eligible* (KIP-966).

Logs are compared by their leader epochs, which no checksum covers. So each replica stores them a
second time, in the folder `epochs`. After a restart, its log ends where the two differ.

The metadata log is replicated in the same way. Without raft.py, broker 1 always leads it.

Not done: one fetch for many partitions (engine/replica/fetcher.py), so each has its own connection.
Not done: saying in a fetch which start of the follower has sent it (KIP-903). A fetch that is
delayed past a restart counts for the restarted broker (engine/broker/registration.py).
Not done: moving replicas, and giving a partition back to its first leader (engine/controller/).
"""

import json
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from math import inf

from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.record.errors import CorruptBatch
from minikafka.record.records import records_in
from minikafka.tiny.broker import METADATA, Broker, FetchResult, Part, Partition, State
from minikafka.tiny.fetcher import FetchEntry, ListOffsetsEntry
from minikafka.tiny.segments import MEGABYTE, EpochStart, Log, batch_of
from minikafka.tiny.tasks import ALL, NOBODY, TIMEOUT_MS, checked
from minikafka.wire import schema, types
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import (
    EpochEndOffset,
    FetchPartition,
    FetchRequest,
    PartitionData,
)
from minikafka.wire.messages.list_offsets import LATEST, ListOffsetsRequest
from minikafka.wire.topics import partitions_of, with_partitions

KEY = (METADATA, 0)
"""The topic and the index of the metadata log, as requests name it."""


@dataclass
class Follower:
    """What a leader knows of a follower."""

    fetched_at: int  # the time of its last fetch
    caught_up_at: int  # when it last had the leader's whole log
    end_offset: int = -1  # unknown until it fetches
    end_at_last_fetch: float = inf  # where the leader's log ended then; inf before the first


class ReplicaLog(Log):
    """A log that tells its replica of each new batch."""

    def __init__(self, replica: Replica, has_copies: bool) -> None:
        broker = replica.broker
        state = replica.state
        super().__init__(broker, state.topic, state.index, broker.config, has_copies)
        self.replica = replica

    def append(self, batch: bytes | bytearray) -> None:
        super().append(batch)
        self.replica.on_append()


class Replica(Partition):
    """One of several copies of a partition."""

    def __init__(self, broker: Broker, state: State) -> None:
        super().__init__(broker, state)
        self.reign: tuple[int, int] | None = None  # the leader that it knows, and its epoch
        self.followers: dict[int, Follower] = {}  # the other replicas. Only a leader uses this
        self.joining: set[int] = set()  # followers that the leader has proposed for the ISR
        self.min_isr = 1 if state.topic == METADATA else broker.config.min_insync_replicas
        self.epochs_folder = f"epochs/{self.log.path}"
        self.epochs_file = f"{self.epochs_folder}/starts"
        self.stored_starts: list[EpochStart] = []  # what that file has
        if self.log.has_copies:
            self.check_epochs()
            self.store_epochs()

    def become(self, state: State) -> None:
        """Start a task that leads or follows. That task ends when the next `State` comes."""
        old_isr = self.state.isr
        self.state = state
        self.joining = set()
        reign = (state.leader, state.leader_epoch)
        if reign != self.reign:
            self.reign = reign
            self.on_new_leader()
        elif self.is_leader and state.isr != old_isr:
            self.log.emit("isr_changed", isr=state.isr, before=old_isr)
        for replica, follower in self.followers.items():
            if replica not in state.isr:  # it may have restarted with less, so wait for its fetch
                follower.end_offset = -1
        if self.is_leader:
            self.broker.spawn(self.lead(state))
        elif state.leader != NOBODY:
            self.broker.spawn(self.follow(state))

    def on_new_leader(self) -> None:
        """Forget what the followers had. Under a new leader, they may have to truncate."""
        now = self.broker.now
        self.epoch_start = self.log.end_offset
        for replica in self.state.replicas:
            if replica != self.broker.node_id:
                self.followers[replica] = Follower(fetched_at=now, caught_up_at=now)
        self.log.emit(
            "leads" if self.is_leader else "follows",
            leader=self.state.leader,
            leader_epoch=self.state.leader_epoch,
            isr=self.state.isr,
            offset=self.epoch_start,
        )
        if not self.is_leader and self.state.topic != METADATA:
            # This does nothing, because the rule returns the log's end. It is for an experiment:
            # let the rule return the high watermark, to see how Kafka lost records before KIP-101.
            keep = self.rules.offset_to_follow_from(self.high_watermark, self.log.end_offset)
            self.truncate(keep)

    # --- as the leader ---
    async def write(self, batch: bytearray, acks: int, timeout_ms: int) -> int:
        """Refuse a write with acks=all while the ISR is too small.

        Otherwise it would be appended, and time out. A producer without an id would then append it
        again with each retry.
        """
        needed = min(self.min_isr, len(self.state.replicas))
        if acks == ALL and len(self.state.isr) < needed:
            raise KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS)
        return await super().write(batch, acks, timeout_ms)

    def read(self, asked: FetchPartition, reader: int, max_bytes: int) -> FetchResult:
        """A follower's offset counts only if its records below it are the same as this log's."""
        if reader not in self.followers:
            return super().read(asked, reader, max_bytes)
        if asked.current_leader_epoch != self.state.leader_epoch:
            raise KafkaError(ErrorCode.FENCED_LEADER_EPOCH)
        own = self.log.end_of_epoch(asked.last_fetched_epoch)
        has_diverged = self.rules.has_diverged(
            fetch_offset=asked.fetch_offset,
            last_fetched_epoch=asked.last_fetched_epoch,
            epoch=own.epoch,
            end_offset=own.end_offset,
        )
        if has_diverged and asked.last_fetched_epoch == self.state.leader_epoch:
            # This leader has lost records that it wrote itself. failover.py prevents that: it
            # compares the logs before a restarted broker may lead.
            raise OSError(f"{self.broker.name} has lost records of {self.log.path}, so it stops")
        if has_diverged:
            diverging_epoch = EpochEndOffset(own.epoch, own.end_offset)
            return FetchResult(records=b"", diverging_epoch=diverging_epoch)
        self.on_fetch(self.followers[reader], asked.fetch_offset)
        return super().read(asked, reader, max_bytes)

    def on_fetch(self, follower: Follower, offset: int) -> None:
        """Note that a follower has everything below this offset."""
        now = self.broker.now
        if offset == self.log.end_offset:
            follower.caught_up_at = now
        elif offset >= follower.end_at_last_fetch:
            # A busy log keeps growing. The follower has what was there at its last fetch, so it
            # was caught up at that time.
            follower.caught_up_at = follower.fetched_at
        follower.end_offset = offset
        follower.fetched_at = now
        follower.end_at_last_fetch = self.log.end_offset
        self.advance()

    def advance(self) -> None:
        """Commit the records that all in-sync replicas have."""
        ends = {replica: follower.end_offset for replica, follower in self.followers.items()}
        offset = self.rules.high_watermark(
            high_watermark=self.high_watermark,
            log_end_offset=self.log.end_offset,
            follower_end_offsets=ends,
            isr=self.state.isr,
            joining=self.joining,
            min_isr=self.min_isr,
        )
        self.commit(offset)

    def belongs_in_isr(self, replica: int) -> bool:
        """Whether a replica may stay in the ISR, or may join it."""
        if replica == self.broker.node_id:
            return True
        follower = self.followers[replica]
        if replica in self.state.isr:
            return self.rules.stays_in_sync(
                follower_end_offset=follower.end_offset,
                log_end_offset=self.log.end_offset,
                lag_ms=(self.broker.now - follower.caught_up_at) / MS,
                replica_lag_time_max_ms=self.broker.config.replica_lag_time_max_ms,
            )
        silence_ms = (self.broker.now - follower.fetched_at) / MS
        if silence_ms >= 1_000:
            return False  # it may be dead, however much it has
        return self.rules.joins_isr(follower.end_offset, self.high_watermark, self.epoch_start)

    async def lead(self, state: State) -> None:
        """Propose changes of the ISR.

        Commits also wait for `joining` followers, because the controller may have added them
        already. Only a new `State` empties `joining`. So the leader proposes again, even the same
        ISR, to get a new `State`.
        """
        if self.state is not state:  # another state has come before this task began
            return
        self.advance()  # a smaller ISR may let it commit more
        if state.topic == METADATA:  # nobody is above the controller to change its ISR
            return
        while self.state is state:
            isr = [replica for replica in state.replicas if self.belongs_in_isr(replica)]
            if isr != state.isr or self.joining:
                self.joining |= set(isr) - set(state.isr)
                proposal = with_isr(self.broker, state, isr)
                proposal = replace(proposal, partition_epoch=state.partition_epoch + 1)
                with suppress(KafkaError):
                    await self.broker.propose([proposal])
            await self.broker.sleep(250)

    # --- as a follower ---
    async def follow(self, state: State) -> None:
        """Fetch from the leader, again and again, until the next state comes."""
        broker = self.broker
        while True:
            await broker.wait(lambda: broker.may_serve(state.topic))
            if self.state is not state:
                return
            try:
                data = await self.fetch_from_leader()
                if self.state is state:  # an old leader's response must not reach the log
                    self.copy(data)
            except KafkaError:
                await broker.sleep(100)

    async def fetch_from_leader(self) -> PartitionData:
        """Ask the leader once for what follows this log. Raises KafkaError."""
        broker = self.broker
        state = self.state
        if state.leader == NOBODY:
            raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE)
        key = (state.topic, state.index)
        entry = FetchEntry(
            fetch_offset=self.log.end_offset,
            last_fetched_epoch=self.log.last_epoch,
            current_leader_epoch=state.leader_epoch,
            partition_max_bytes=MEGABYTE,
        )
        # Only a response brings the high watermark. While this log is ahead of it, wait less.
        has_uncommitted = self.high_watermark < self.log.end_offset
        request = with_partitions(
            FetchRequest,
            {key: entry},
            replica_id=broker.node_id,
            min_bytes=1,
            max_wait_ms=50 if has_uncommitted else 500,
        )
        response = await broker.ask(broker.addresses[state.leader], request)
        data: PartitionData = checked(partitions_of(response)[key])
        return data

    def copy(self, data: PartitionData) -> None:
        """Append the leader's batches as they are, or remove what the leader does not have."""
        theirs = data.diverging_epoch
        has_diverged = theirs.end_offset >= 0  # it is -1 unless the leader has set it
        if has_diverged:
            own = self.log.end_of_epoch(theirs.epoch)
            offset = self.rules.truncation_offset(
                leader_epoch=theirs.epoch,
                leader_end_offset=theirs.end_offset,
                own_epoch=own.epoch,
                own_end_offset=own.end_offset,
            )
            self.truncate(offset)
            return
        records = data.records
        assert isinstance(records, bytes | memoryview)
        for position, header in batches(records):
            self.log.append(bytes(records[position : position + header.size_bytes]))
        self.commit(min(data.high_watermark, self.log.end_offset))

    def truncate(self, offset: int) -> None:
        """Remove the records from this offset on, if there are any."""
        if offset < self.log.end_offset:
            self.log.truncate(offset)
            self.high_watermark = min(self.high_watermark, self.log.end_offset)

    # --- a second copy of the leader epochs ---
    def open_log(self, has_copies: bool) -> Log:
        return ReplicaLog(self, has_copies)

    def on_append(self) -> None:
        """Store a new epoch before anybody hears of its batch. A restart would cut that off."""
        if self.log.has_copies and self.log.epoch_starts != self.stored_starts:
            self.store_epochs()

    def store_epochs(self) -> None:
        """Write them as a batch, so that they have a checksum."""
        self.stored_starts = list(self.log.epoch_starts)
        batch = batch_of([("epoch_starts", self.stored_starts)], timestamp=0)
        self.broker.files.make_directory(self.epochs_folder)
        self.broker.files.replace(self.epochs_file, bytes(batch))

    def check_epochs(self) -> None:
        """Cut the log before the first batch whose epoch is not the stored one."""
        try:
            (record,) = records_in(self.broker.files.read(self.epochs_file))
        except FileNotFoundError, CorruptBatch, ValueError:
            return  # this file is missing or damaged, so trust the log
        _, pairs = json.loads(record.value or b"")
        stored = {EpochStart(offset, epoch) for offset, epoch in pairs}
        found = set(self.log.epoch_starts)
        in_only_one = (stored - found) | (found - stored)
        if in_only_one:
            offset = min(start.offset for start in in_only_one)
            if offset < self.log.end_offset:  # otherwise the log is only shorter than it was
                self.log.truncate(offset)


class ProposeRequest(schema.Message, api_key=1000, versions="0"):
    """Asks the controller to store new states of partitions, given as JSON."""

    states: bytes = types.bytes_()


class ProposeResponse(schema.Message, answers=ProposeRequest):
    error_code: int = types.int16()


class Replication(Part):
    """The part of a broker that makes its partitions replicas, and talks to the controller."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker)
        broker.route(ProposeRequest, self.handle_propose)

    def make_partition(self, state: State) -> Replica:
        return Replica(self.broker, state)

    async def forward(self, states: list[State]) -> bool:
        text = json.dumps([asdict(state) for state in states])
        await ask_controller(self.broker, ProposeRequest(text.encode()))
        return True

    async def handle_propose(self, request: ProposeRequest) -> ProposeResponse:
        """Accept only states that follow the current ones. Otherwise the sender is behind."""
        await wait_until_settled(self.broker)
        states = [State(**fields) for fields in json.loads(request.states)]
        for new in states:
            topic = self.broker.topics.get(new.topic, {})
            old = topic.get(new.index)
            if old is None:
                continue  # a new topic
            if new.partition_epoch == 0:
                raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS)
            if new.partition_epoch != old.partition_epoch + 1:
                raise KafkaError(ErrorCode.INVALID_UPDATE_VERSION)
        await self.broker.decide(states)
        return ProposeResponse()


def with_isr(broker: Broker, state: State, isr: list[int]) -> State:
    """A partition's state with another ISR, and with the replicas that are eligible then."""
    eligible = broker.rules.eligible_replicas(
        state.eligible,
        old_isr=state.isr,
        isr=isr,
        min_isr=min(broker.config.min_insync_replicas, len(state.replicas)),
        lost_data=None,  # no replica is ruled out for having lost data
    )
    return replace(state, isr=isr, eligible=list(eligible))


async def ask_controller(
    broker: Broker, request: schema.Message, timeout_ms: float = 3_000
) -> None:
    """Send a request to the controller, and wait until this broker knows all of its decisions.

    The controller may have replaced this broker as a leader. The broker must learn that before it
    acts on the answer. Raises KafkaError.
    """
    metadata = broker.metadata
    if not await broker.wait(lambda: metadata.state.leader != NOBODY, timeout_ms):
        raise KafkaError(ErrorCode.NOT_CONTROLLER)
    address = broker.addresses[metadata.state.leader]
    await broker.ask(address, request, timeout_ms)
    question = with_partitions(ListOffsetsRequest, {KEY: ListOffsetsEntry(timestamp=LATEST)})
    response = await broker.ask(address, question, timeout_ms)
    committed = checked(partitions_of(response)[KEY]).offset
    if not await broker.wait(lambda: metadata.high_watermark >= committed, timeout_ms):
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)


async def wait_until_settled(broker: Broker) -> None:
    """Wait until the controller has applied all earlier decisions, so that it can make the next.

    The caller must plan and store that one without an `await` in between.
    Raises KafkaError if this broker is not the controller, or if it cannot commit.
    """
    metadata = broker.metadata

    def is_settled() -> bool:
        return metadata.high_watermark == metadata.log.end_offset

    await broker.wait(lambda: not metadata.is_leader or is_settled(), TIMEOUT_MS)
    if not metadata.is_leader or not is_settled():
        raise KafkaError(ErrorCode.NOT_CONTROLLER)
