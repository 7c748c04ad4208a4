"""Failover: the controller notices a dead broker, and gives its partitions to others.

      broker 1 ── heartbeat ── heartbeat ── ✕
      controller                  ├─────── 9 s ───────┤ *fences* it: takes it for dead, and stores
                                                        orders-0  leader 1 → 2, ISR [2, 3]
                                                        orders-2  leader 3,     ISR [3, 2]

**Why an acknowledged record survives its leader.** With `acks=all`, the leader answered only when
the whole ISR had the record (partitions.py). The new leader comes from that ISR, so it has the
record too. The decision is in the metadata log, which any new controller has (raft.py). The old
leader may be alive and unaware, but it can commit only what the new one has fetched from it.
All this needs a topic with several replicas. Kafka's default is one.

A broker that restarts applies the metadata log from its beginning, and must not act on old roles.
So it takes no role until it reads that the controller has heard of this very start: `is_ready`.

**Its disk may have less than it had.** If it led with that, the others would truncate their intact
copies. So when an in-sync replica returns, or all are dead, the partition has no leader until the
controller has compared the logs of the ISR and the eligible replicas. Each of them had every
committed record. With `min.insync.replicas=2`, there are at least two such replicas, and the
controller waits until two are alive. If at most one disk is damaged, the longest log then has every
committed record.

Differs: a broker whose heartbeats have had no answer for 7 s may soon be replaced, so it stops
serving. Those 7 s are its *lease*. Kafka's broker keeps serving, and Kafka's clients compare leader
epochs instead (KIP-320).
Differs: the controller compares a restarted broker's logs. Kafka only asks if it stopped cleanly.

Not done: a clean shutdown (engine/controller/brokers.py), and noticing that a process is gone
(engine/broker/active_controller.py). In both cases, the controller waits for 9 s.
"""

from contextlib import suppress
from dataclasses import asdict, replace
from typing import Any

from minikafka.node import MS
from minikafka.tiny.broker import Broker, Part, State
from minikafka.tiny.partitions import ask_controller, wait_until_settled, with_isr
from minikafka.tiny.raft import Raft
from minikafka.tiny.segments import Entry
from minikafka.tiny.tasks import NOBODY
from minikafka.wire import schema, types
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse


class LogEndRequest(schema.Message, api_key=1002, versions="0"):
    """Asks a replica where its log ends, while the partition has no leader."""

    topic: str = types.string()
    index: int = types.int32()
    leader_epoch: int = types.int32()  # the one that has no leader


class LogEndResponse(schema.Message, answers=LogEndRequest):
    error_code: int = types.int16()
    end_offset: int = types.int64()


class Failover(Part):
    """The part of a broker that sends heartbeats, and that watches them while it is controller."""

    def __init__(self, broker: Broker) -> None:
        super().__init__(broker)
        self.incarnation = broker.random.getrandbits(62)  # tells this start from the others
        self.is_registered = False  # whether the metadata has named this incarnation
        self.alive: dict[int, int] = {}  # the incarnation of each broker that is not fenced
        self.heard_at = dict.fromkeys(broker.addresses, broker.now)  # each one's last heartbeat
        broker.serves_until = 0  # it has no lease yet
        broker.route(BrokerHeartbeatRequest, self.handle_heartbeat)
        broker.route(LogEndRequest, self.handle_log_end)
        broker.spawn(self.send_heartbeats())
        broker.spawn(self.watch())
        broker.spawn(self.watch_leaderless())

    def apply(self, kind: str, value: Any) -> None:
        if kind == "brokers":
            self.alive = dict(value)
            if self.incarnation in self.alive.values():
                self.is_registered = True
        if kind == "partition":  # the pictures take the leaders from this report
            self.broker.add_report("elected", partition=value["index"], **value)

    def is_ready(self) -> bool:
        return self.is_registered

    async def send_heartbeats(self) -> None:
        """Tell the controller that this broker is alive. Each answer extends its lease."""
        broker = self.broker
        request = BrokerHeartbeatRequest(broker_id=broker.node_id, broker_epoch=self.incarnation)
        timeout_ms = broker.config.broker_session_timeout_ms
        interval_ms = min(2_000, timeout_ms / 4)
        lease_us = round((timeout_ms - interval_ms) * MS)
        while True:
            sent_at = broker.now  # a lease from now ends before the controller's 9 s do
            with suppress(KafkaError):
                await ask_controller(broker, request, interval_ms)
                broker.serves_until = sent_at + lease_us
                await broker.sleep(interval_ms)
            await broker.sleep(100)

    async def handle_log_end(self, request: LogEndRequest) -> LogEndResponse:
        """Answer only after hearing that there is no leader. Until then, the log may still grow."""
        replica = self.broker.partitions.get((request.topic, request.index))
        if replica is None or replica.state.leader_epoch != request.leader_epoch:
            raise KafkaError(ErrorCode.UNKNOWN_LEADER_EPOCH)
        log = replica.log
        if log.has_copies and log.last_epoch >= request.leader_epoch:
            # No leader has written in such an epoch, so the last batch's header is damaged.
            # Drop that whole batch, so that it cannot win the comparison.
            log.truncate(log.end_offset - 1)
        return LogEndResponse(end_offset=log.end_offset)

    # --- as the controller ---
    async def handle_heartbeat(self, request: BrokerHeartbeatRequest) -> BrokerHeartbeatResponse:
        """Note that a broker is alive. If it was fenced or has restarted, store that it is back."""
        sender = request.broker_id
        incarnation = request.broker_epoch
        metadata = self.broker.metadata
        self.heard_at[sender] = self.broker.now
        # The answer is a lease. A controller that has been replaced must give none, because its
        # successor may already be counting the 9 s.
        if isinstance(metadata, Raft) and not await metadata.is_still_leader():
            raise KafkaError(ErrorCode.NOT_CONTROLLER)
        await wait_until_settled(self.broker)
        if sender not in self.broker.addresses:  # no later controller would watch it
            self.broker.warn_once("a heartbeat has come from a broker outside this cluster")
        elif self.alive.get(sender) != incarnation:
            await self.decide(self.alive | {sender: incarnation}, returned=sender)
        else:  # nobody has come or gone, but a new topic may have a fenced broker as its leader
            await self.decide(self.alive)
        return BrokerHeartbeatResponse()

    async def watch(self) -> None:
        """Fence silent brokers. A new controller gives each of them the whole time."""
        broker = self.broker
        timeout_ms = broker.config.broker_session_timeout_ms
        limit_us = broker.rules.max_silence_ms(timeout_ms, is_gone=False) * MS
        while True:
            await broker.sleep(250)
            if not broker.metadata.is_leader:
                self.heard_at = dict.fromkeys(broker.addresses, broker.now)
                continue
            with suppress(KafkaError):  # it is no longer the controller
                await wait_until_settled(broker)
                alive = {}
                for node_id, incarnation in self.alive.items():
                    silence_us = broker.now - self.heard_at.get(node_id, 0)
                    if silence_us <= limit_us:
                        alive[node_id] = incarnation
                await self.decide(alive)

    async def decide(self, alive: dict[int, int], returned: int = NOBODY) -> None:
        """Store who is alive, together with what follows from it for the partitions.

        `returned` is the id of a broker that is back. It becomes ready when it applies the entry
        "brokers". The next entries repeat the states of its partitions, so that it takes its roles.
        It has ignored those states while it was not ready.
        """
        entries: list[Entry] = []
        if alive != self.alive:
            entries.append(("brokers", list(alive.items())))
        for old in self.states():
            new = self.elect(old, alive)
            must_repeat = returned in old.replicas
            if new != old or must_repeat:
                new = replace(new, partition_epoch=old.partition_epoch + 1)
                entries.append(("partition", asdict(new)))
        if entries:
            await self.broker.metadata.store(*entries)

    def states(self) -> list[State]:
        """The state of each partition in the cluster."""
        states: list[State] = []
        for topic in self.broker.topics.values():
            states.extend(topic.values())
        return states

    def elect(self, old: State, alive: dict[int, int]) -> State:
        """A partition's state, if these brokers are alive from now on."""
        if old.leader == NOBODY:
            return old  # it waits for `compare_logs`
        for replica in old.isr:
            # Its incarnation differs from the stored one: it has restarted, or was fenced.
            has_returned = replica in alive and alive[replica] != self.alive.get(replica)
            if has_returned:
                return replace(old, leader=NOBODY, leader_epoch=old.leader_epoch + 1)
        return self.without_dead(old, alive)

    def without_dead(self, old: State, alive: dict[int, int]) -> State:
        """Take the dead brokers out of the ISR. If the leader is one of them, choose the next."""
        isr = [replica for replica in old.isr if replica in alive]
        preferences = [old.leader, *old.replicas]  # a leader that is alive stays
        leader = self.choose_leader(preferences, alive, isr)
        # If all are dead, keep the old ISR. It says whose logs to compare.
        new = with_isr(self.broker, old, isr) if isr else old
        if leader == old.leader:
            return new
        return replace(new, leader=leader, leader_epoch=old.leader_epoch + 1)

    def choose_leader(self, preferences: list[int], alive: dict[int, int], isr: list[int]) -> int:
        """The first of these replicas that is alive and in sync, or NOBODY."""
        leader = self.broker.rules.next_leader(
            preferences,
            alive,
            isr,
            eligible=[],  # they lead only after `compare_logs`
            last_leader=None,
            allows_unclean=False,
        )
        return NOBODY if leader is None else leader

    async def watch_leaderless(self) -> None:
        """Try again and again to find a leader for each partition that has none."""
        while True:
            await self.broker.sleep(250)
            for state in self.states():
                if state.leader == NOBODY and self.broker.metadata.is_leader:
                    with suppress(KafkaError):
                        await self.compare_logs(state)

    async def compare_logs(self, old: State) -> None:
        """Make the replicas with the longest log the ISR, and the first of them the leader."""
        candidates = old.isr + old.eligible
        alive = [replica for replica in candidates if replica in self.alive]
        dead = [replica for replica in candidates if replica not in self.alive]
        if len(alive) < min(2, len(candidates)):
            partition = f"{old.topic}-{old.index}"
            self.broker.warn_once(f"{partition} has no leader, and waits for one of {dead}")
            return  # one alone may be the damaged one
        request = LogEndRequest(old.topic, old.index, old.leader_epoch)
        ends = {}
        for replica in alive:
            response = await self.broker.ask(self.broker.addresses[replica], request)
            ends[replica] = response.end_offset
        longest = max(ends.values())
        isr = [replica for replica in old.replicas if ends.get(replica) == longest]
        new = replace(
            with_isr(self.broker, old, isr),
            leader=self.choose_leader(old.replicas, self.alive, isr),
            leader_epoch=old.leader_epoch + 1,
            partition_epoch=old.partition_epoch + 1,
        )
        await self.broker.propose([new])  # it is refused if a replica has returned meanwhile
