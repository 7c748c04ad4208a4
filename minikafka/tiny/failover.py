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

If the whole ISR is dead, the partition waits for one of them. Any other replica may lack records.

A broker that restarts applies the metadata log from its beginning, and must not act on old roles.
So it takes no role until it reads that the controller has heard of this very start: `is_ready`.

Differs: a broker whose heartbeats have had no answer for 7 s may soon be replaced, so it stops
serving: `serves_until`. Kafka's goes on, and its clients compare leader epochs instead (KIP-320).

Not done: replicas that have lost records in a crash (KIP-966, engine/controller/elections.py). Here
each record is flushed. Not done: a clean shutdown (engine/controller/brokers.py), and noticing that
a process is gone (engine/broker/active_controller.py). Both take the 9 s here.
"""

from contextlib import suppress
from dataclasses import asdict, replace
from typing import Any

from minikafka.node import MS
from minikafka.tiny.broker import Broker, State
from minikafka.tiny.partitions import ask_controller, wait_until_settled
from minikafka.tiny.raft import Raft
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse


class Failover:
    """The part of a broker that sends heartbeats, and that watches them while it is controller."""

    def __init__(self, broker: Broker) -> None:
        self.broker, self.incarnation = broker, broker.random.getrandbits(62)  # names this start
        self.alive: dict[int, int] = {}  # the incarnation of each broker that is not fenced
        self.heard_at = dict.fromkeys(broker.addresses, broker.now)
        broker.is_ready, broker.serves_until = False, 0
        broker.appliers["brokers"] = self.apply
        broker.route(BrokerHeartbeatRequest, self.handle_heartbeat)
        broker.spawn(self.send_heartbeats())
        broker.spawn(self.watch())

    def apply(self, alive: list[Any]) -> None:
        self.alive = dict(alive)
        self.broker.is_ready |= self.incarnation in self.alive.values()

    async def send_heartbeats(self) -> None:
        request = BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)
        timeout_ms = self.broker.config.broker_session_timeout_ms
        interval_ms = min(2_000, timeout_ms / 4)
        while True:
            with suppress(KafkaError):
                until = self.broker.now + round((timeout_ms - interval_ms) * MS)
                await ask_controller(self.broker, request, interval_ms)
                self.broker.serves_until = until
                await self.broker.sleep(interval_ms)
            await self.broker.sleep(100)

    # --- as the controller ---
    async def handle_heartbeat(self, request: BrokerHeartbeatRequest) -> object:
        name, incarnation, own = request.broker_id, request.broker_epoch, self.broker.metadata
        self.heard_at[name] = self.broker.now
        await wait_until_settled(self.broker)
        # The answer lets the sender serve for 7 s, and a new controller waits 9 s. So one that has
        # been replaced must stop answering within 2 s, which is before it resigns.
        if isinstance(own, Raft) and not own.hears_majority(own.timeout_ms // 3):
            raise KafkaError(ErrorCode.NOT_CONTROLLER)
        if self.alive.get(name) != incarnation:
            await self.decide(self.alive | {name: incarnation}, returned=name)
        return BrokerHeartbeatResponse()

    async def watch(self) -> None:
        """Fence silent brokers. A new controller gives each of them the whole time."""
        broker = self.broker
        limit_us = MS * broker.rules.max_silence_ms(broker.config.broker_session_timeout_ms, False)
        while True:
            await broker.sleep(250)
            if not broker.metadata.is_leader:
                self.heard_at = dict.fromkeys(broker.addresses, broker.now)
            with suppress(KafkaError):
                await wait_until_settled(broker)
                since = broker.now - limit_us
                heard = [name for name in self.alive if self.heard_at.get(name, 0) >= since]
                await self.decide({name: self.alive[name] for name in heard})

    async def decide(self, alive: dict[int, int], returned: int = NOBODY) -> None:
        """Store who is alive, together with what follows from it for the partitions.

        A broker that has `returned` becomes ready by the first entry. The entries after it repeat
        the states of all its partitions, so that it takes its roles.
        """
        entries: list[Any] = [("brokers", [*alive.items()])] if alive != self.alive else []
        for old in (state for topic in self.broker.topics.values() for state in topic.values()):
            new = self.elect(old, alive)
            if new != old or returned in old.replicas:
                new = replace(new, partition_epoch=old.partition_epoch + 1)
                entries.append(("partition", asdict(new)))
        if entries:
            await self.broker.metadata.store(*entries)

    def elect(self, old: State, alive: dict[int, int]) -> State:
        isr = [each for each in old.isr if each in alive] or old.isr
        preferences = [old.leader, *old.replicas]
        # There are no eligible replicas, no last leader to fall back on, and no unclean elections.
        leader = self.broker.rules.next_leader(preferences, alive, isr, [], None, False) or NOBODY
        leader_epoch = old.leader_epoch + (leader != old.leader)
        return replace(old, leader=leader, isr=isr, leader_epoch=leader_epoch)
