"""Replication: each partition has copies on several brokers, and one of them leads.

      follower ── Fetch(offset 8, after a record of epoch 2) ──► leader    … 6 7 │ 8 9
               ◄─ the batches from 8 on, and the high watermark ─              └ high watermark

Followers fetch like consumers, and **a fetch is also the acknowledgement**: whoever asks for offset
8 has everything below it. The leader commits a record when all *in-sync replicas* (the ISR) have
it, and only then answers `acks=all`. So any of them can take over without losing such a record.

A follower that lags would stop all commits, so the leader has it removed from the ISR. The leader
cannot do that alone. The controller elects the next leader from the ISR in the metadata, so the
leader goes on waiting for the follower until the change is committed there. This also stops a
leader that was replaced without knowing it. It commits only what its successor has fetched, and it
cannot have the successor removed, because its `partition_epoch` is out of date.

Such a leader has appended records that its successor lacks. When it becomes a follower, the epoch
in its fetch shows where the two logs part, and it truncates its own (KIP-101).

The metadata log is replicated in the same way. Without raft.py, broker 1 always leads it.

Not done: one fetch for many partitions (engine/replica/fetcher.py), so each has its own connection.
Not done: moving replicas, and giving a partition back to its first leader (engine/controller/).
"""

import json
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from math import inf
from typing import Any

from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.tiny.broker import METADATA, Broker, Partition, State
from minikafka.tiny.tasks import ALL, NOBODY, TIMEOUT_MS, checked
from minikafka.wire import schema, types
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import EpochEndOffset, FetchPartition, FetchRequest
from minikafka.wire.topics import partitions_of, with_partitions


@dataclass
class Follower:
    """What a leader knows of a follower."""

    fetched_at: int
    caught_up_at: int  # when it last had the leader's whole log
    end_offset: int = -1  # unknown until it fetches
    end_at_last_fetch: float = inf  # of the leader's log, at `fetched_at`


class Replica(Partition):
    """One of several copies of a partition."""

    reign = NOBODY, -1  # the leader and its epoch

    def become(self, state: State) -> None:
        """Each state has its own task, which ends when the next state comes."""
        broker, before, self.state = self.broker, self.state, state
        self.joining: set[int] = set()  # followers that are proposed for the ISR
        self.min_isr = 1 if state.topic == METADATA else broker.config.min_insync_replicas
        if self.reign != (state.leader, state.leader_epoch):
            self.reign, self.epoch_start = (state.leader, state.leader_epoch), self.log.end_offset
            others = [each for each in state.replicas if each != broker.node_id]
            self.followers = {each: Follower(broker.now, broker.now) for each in others}
            role = {"leader": state.leader, "leader_epoch": state.leader_epoch, "isr": state.isr}
            self.log.emit("leads" if self.is_leader else "follows", **role, offset=self.epoch_start)
            if not self.is_leader and state.topic != METADATA:
                # This removes nothing. Replace the rule to see the bug that KIP-101 has mended.
                keep = self.rules.offset_to_follow_from(self.high_watermark, self.log.end_offset)
                self.truncate(keep)
        elif self.is_leader and state.isr != before.isr:
            self.log.emit("isr_changed", isr=state.isr, before=before.isr)
        if state.leader != NOBODY:
            broker.spawn(self.lead(state) if self.is_leader else self.follow(state))

    # --- as the leader ---
    async def write(self, batch: bytearray, acks: int, timeout_ms: int) -> int:
        """Refuse what cannot be committed. Otherwise each retry would leave a copy in the log."""
        if acks == ALL and len(self.state.isr) < min(self.min_isr, len(self.state.replicas)):
            raise KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS)
        return await super().write(batch, acks, timeout_ms)

    def read(self, asked: FetchPartition, reader: int, max_bytes: int) -> dict[str, Any]:
        """A follower's offset counts only if its records below it are the same as this log's."""
        if follower := self.followers.get(reader):
            if asked.current_leader_epoch != self.state.leader_epoch:
                raise KafkaError(ErrorCode.FENCED_LEADER_EPOCH)
            own = self.log.end_of_epoch(asked.last_fetched_epoch)
            if self.rules.has_diverged(asked.fetch_offset, asked.last_fetched_epoch, *own):
                return {"records": b"", "diverging_epoch": EpochEndOffset(*own)}
            self.on_fetch(follower, asked.fetch_offset)
        return super().read(asked, reader, max_bytes)

    def on_fetch(self, follower: Follower, offset: int) -> None:
        now, end = self.broker.now, self.log.end_offset
        # A busy log keeps growing. If the follower has what was there at its last fetch, it was
        # caught up at that time.
        if offset >= min(end, follower.end_at_last_fetch):
            follower.caught_up_at = now if offset == end else follower.fetched_at
        follower.end_offset, follower.fetched_at, follower.end_at_last_fetch = offset, now, end
        self.advance()

    def advance(self) -> None:
        ends = {name: each.end_offset for name, each in self.followers.items()}
        old, end, isr = self.high_watermark, self.log.end_offset, self.state.isr
        self.commit(self.rules.high_watermark(old, end, ends, isr, self.joining, self.min_isr))

    def belongs_in_isr(self, replica: int) -> bool:
        if (follower := self.followers.get(replica)) is None:
            return True  # the leader itself
        end, lag_ms = follower.end_offset, (self.broker.now - follower.caught_up_at) / MS
        if replica in self.state.isr:
            limit_ms = self.broker.config.replica_lag_time_max_ms
            return self.rules.stays_in_sync(end, self.log.end_offset, lag_ms, limit_ms)
        is_there = self.broker.now - follower.fetched_at < 1_000 * MS
        return is_there and self.rules.joins_isr(end, self.high_watermark, self.epoch_start)

    async def lead(self, state: State) -> None:
        """Propose changes of the ISR.

        A proposal without an answer may still be accepted. So the leader waits for the followers
        that are `joining` too, and repeats a proposal until the state changes.
        """
        if self.state is state:
            self.advance()
        while self.state is state and state.topic != METADATA:
            isr = [each for each in state.replicas if self.belongs_in_isr(each)]
            if isr != state.isr or self.joining:
                self.joining |= {*isr} - {*state.isr}
                new = replace(state, isr=isr, partition_epoch=state.partition_epoch + 1)
                with suppress(KafkaError):
                    await self.broker.propose([new])
            await self.broker.sleep(250)

    # --- as a follower ---
    async def follow(self, state: State) -> None:
        broker, log, key = self.broker, self.log, (state.topic, state.index)
        while await broker.wait(lambda: broker.may_serve(state.topic)) and self.state is state:
            asked = {"fetch_offset": log.end_offset, "last_fetched_epoch": log.last_epoch}
            asked |= {"current_leader_epoch": state.leader_epoch, "partition_max_bytes": 1 << 20}
            request = with_partitions(FetchRequest, {key: asked}, replica_id=broker.node_id)
            is_curious = self.high_watermark < log.end_offset  # to learn that this is committed
            request.min_bytes, request.max_wait_ms = 1, 50 if is_curious else 500
            try:
                response = await broker.ask(broker.addresses[state.leader], request)
                if self.state is state:
                    self.copy(checked(partitions_of(response)[key]))
            except KafkaError:
                await broker.sleep(100)

    def copy(self, data: Any) -> None:
        """Append the leader's batches as they are, or remove what the leader does not have."""
        if (theirs := data.diverging_epoch).end_offset >= 0:
            own = self.log.end_of_epoch(theirs.epoch)
            self.truncate(self.rules.truncation_offset(theirs.epoch, theirs.end_offset, *own))
            return
        for position, header in batches(data.records):
            self.log.append(data.records[position : position + header.size_bytes])
        self.commit(min(data.high_watermark, self.log.end_offset))

    def truncate(self, offset: int) -> None:
        if offset < self.log.end_offset:
            self.log.truncate(offset)
            self.high_watermark = min(self.high_watermark, self.log.end_offset)


class ProposeRequest(schema.Message, api_key=1000, versions="0"):
    """Asks the controller to store new states of partitions, given as JSON."""

    states: bytes = types.bytes_()


class ProposeResponse(schema.Message, answers=ProposeRequest):
    error_code: int = types.int16()


class Replication:
    """The part of a broker that makes its partitions replicas, and talks to the controller."""

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        broker.partition_class = broker.metadata_class = Replica
        broker.propose = self.propose
        broker.route(ProposeRequest, self.handle_propose)

    async def propose(self, states: list[State]) -> None:
        text = json.dumps([asdict(state) for state in states])
        await ask_controller(self.broker, ProposeRequest(text.encode()))

    async def handle_propose(self, request: ProposeRequest) -> ProposeResponse:
        """Accept only states that follow the current ones. Otherwise the sender is behind."""
        await wait_until_settled(self.broker)
        states = [State(**fields) for fields in json.loads(request.states)]
        for new in states:
            old = self.broker.topics.get(new.topic, {}).get(new.index)
            if new.partition_epoch != (old.partition_epoch + 1 if old else 0):
                raise KafkaError(ErrorCode.TOPIC_ALREADY_EXISTS)  # only CreateTopics reads it
        await self.broker.decide(states)
        return ProposeResponse()


async def ask_controller(broker: Broker, request: object, timeout_ms: float = 3_000) -> None:
    if not await broker.wait(lambda: broker.metadata.state.leader != NOBODY, timeout_ms):
        raise KafkaError(ErrorCode.NOT_CONTROLLER)
    await broker.ask(broker.addresses[broker.metadata.state.leader], request, timeout_ms)


async def wait_until_settled(broker: Broker) -> None:
    """Wait until the controller has applied all earlier decisions, so that it can make the next.

    The caller must plan and store that one without an `await` in between.
    Raises KafkaError if this broker is not the controller, or if it cannot commit.
    """
    own, log = broker.metadata, broker.metadata.log
    await broker.wait(lambda: not own.is_leader or own.high_watermark == log.end_offset, TIMEOUT_MS)
    if not own.is_leader or own.high_watermark < log.end_offset:
        raise KafkaError(ErrorCode.NOT_CONTROLLER)
