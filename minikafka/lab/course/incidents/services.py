"""The system that every incident breaks: a shop, a topic on three brokers, and a consumer group.

      shop ── "placed", "paid" ──► topic ──► members A, B, C, … ──► a database
        └─ sent, acknowledged ──► ledger ◄── handled ─┘

Both services are programs on the public clients. They know nothing about incidents: a fault only
changes their load, their settings or their cluster. The ledger notes what happens to each record,
and the outcome of a remedy is counted from it.
"""

from __future__ import annotations

import itertools
import json
from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import partial
from math import inf
from string import ascii_uppercase
from typing import TYPE_CHECKING, Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.client.arguments import TopicPartition, whole_number
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.consumer.records import ConsumerRecord
    from minikafka.engine.program import App
    from minikafka.simulator.programs.process import Process

STEPS = ("placed", "paid")
"""The two records of an order, in the order in which they must be handled."""
MAX_INSTANCES = 12
FIXED = (
    *("bootstrap_servers", "client_id", "transactional_id"),
    *("key_serializer", "value_serializer", "key_deserializer", "value_deserializer"),
)
CHOICES = {"key": ("customer", "order", "random"), "bad_records": ("retry", "dead_letter")}

# Minutes are shortened to seconds, so that an incident is quick to simulate.
BROKER: dict[str, Any] = {
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "group_initial_rebalance_delay_ms": 500,
    "log_retention_check_interval_ms": 2_000,
    "replica_fetch_wait_max_ms": 1_000,
}
PRODUCER = {
    "key": "customer",
    "acks": "all",
    "request_timeout_ms": 5_000,
    "delivery_timeout_ms": 10_000,
    "metadata_max_age_ms": 3_000,
}
CONSUMER = {
    "bad_records": "retry",
    "auto_offset_reset": "latest",
    "enable_auto_commit": False,
    "isolation_level": "read_committed",
    "max_poll_records": 20,
    "max_poll_interval_ms": 6_000,
    "metadata_max_age_ms": 300_000,
    "fetch_max_wait_ms": 2_000,
}


@dataclass(slots=True)
class Entry:
    """The ledger's line for one record of the shop."""

    sent_ms: float
    place: tuple[TopicPartition, int] | None = None
    """The partition and the offset, once the record is acknowledged."""
    failed_ms: float = inf
    handled_ms: float = inf
    is_committed: bool = False
    repeats: int = 0
    """A deployment sets -1 if the record is not committed. No remedy can avoid its next repeat."""

    @property
    def has_failed(self) -> bool:
        return self.failed_ms < inf

    @property
    def is_handled(self) -> bool:
        return self.handled_ms < inf


class System:
    """The cluster, both services and the ledger. A fault adjusts the fields, and calls `start`."""

    def __init__(self, seed: int, name: str) -> None:
        self.sim = sim = Simulator(seed)
        self.random = random = sim.random_for(name)
        self.topic = random.choice(["orders", "web-orders", "app-orders", "store-orders"])
        group = random.choice(["billing", "shipping", "packing", "invoicing"])
        self.partition_count = random.randint(4, 5)
        self.topic_configs = {"min.insync.replicas": 2, "retention.ms": 604_800_000}
        self.handler_ms = random.randrange(150, 200, 10)
        self.load = 0.35 * self.partition_count
        """How many instances the shop keeps busy."""
        self.big_customer, self.big_share = self.any_customer(), 0.0
        self.database_returns_ms = 0.0
        self.settings: dict[str, dict[str, Any]] = {
            "producer": dict(PRODUCER),
            "consumer": {"instances": self.partition_count, "group_id": group, **CONSUMER},
        }
        self.ledger: dict[tuple[int, str], Entry] = {}
        self.harms: Counter[str] = Counter()
        self.mistakes: defaultdict[str, list[float]] = defaultdict(list)
        """The times of each kind of harm, for the graph. It keeps those from before a remedy."""
        self._groups = {0.0: group}
        """The name of the group, by the time from which it has had that name."""
        self.remedy_ms: tuple[float, float] | None = None
        """When a remedy began and ended."""
        self.logs: defaultdict[str, list[str]] = defaultdict(list)
        self._running: dict[str, list[Process]] = {"producer": [], "consumer": []}
        self._member_names = (
            f"{it}{lap or ''}" for lap in itertools.count() for it in ascii_uppercase
        )
        self._releases: Counter[str] = Counter()
        self._next_order = random.randrange(1_000, 9_000)
        self._orders_due = 0.0
        # The controller has its own machine, so that it survives the loss of two brokers.
        self.brokers = dict(enumerate(sim.cluster(3, controllers=1, **BROKER)[:3], 1))
        self.admin = sim.admin(client_id="on-call")

    @property
    def group(self) -> str:
        return str(self.settings["consumer"]["group_id"])

    @property
    def now_ms(self) -> float:
        return self.sim.now / MS

    def group_at(self, time_ms: float) -> str:
        return self._groups[max(since for since in self._groups if since <= time_ms)]

    def any_customer(self) -> str:
        return f"customer-{self.random.randrange(100, 1_000)}"

    def start(self) -> None:
        """Create the topic, and let both services work for a few seconds."""
        count = self.partition_count
        self.admin.create_topics([NewTopic(self.topic, count, 3, configs=self.topic_configs)])
        offsets = {(self.topic, partition): 0 for partition in range(count)}
        self.admin.alter_consumer_group_offsets(self.group, offsets)
        self.deploy("consumer", {})
        self.deploy("producer", {})
        self.sim.run(4_000)

    def deploy(self, service: str, changes: dict[str, Any]) -> None:
        """Stop all instances of a service, and start them with these settings changed."""
        if service not in ("producer", "consumer"):
            raise ValueError(f"the service must be 'producer' or 'consumer', not {service!r}")
        settings = self.settings[service] | {k.replace(".", "_"): v for k, v in changes.items()}
        configs, is_consumer = dict(settings), service == "consumer"
        if fixed := [name for name in FIXED if name in configs]:
            raise ValueError(f"{fixed[0]} is part of the service's code, and cannot be deployed")
        own = "bad_records" if is_consumer else "key"
        if (choice := configs.pop(own)) not in CHOICES[own]:
            raise ValueError(f"{own} must be one of {CHOICES[own]}, not {choice!r}")
        count = (
            whole_number("instances", configs.pop("instances"), MAX_INSTANCES) if is_consumer else 1
        )
        kind = ConsumerConfig if is_consumer else ProducerConfig
        kind.of(bootstrap_servers=self.sim.address(), **configs)  # fail here, not in the process

        self.settings[service] = settings
        self._releases[service] += 1  # the running instances notice this, and return
        if is_consumer:
            uncommitted = [entry for entry in self.ledger.values() if not entry.is_committed]
            self.sim.run_until(lambda: not any(it.alive for it in self._running[service]), 60_000)
            for entry in uncommitted:
                entry.repeats = -1 if entry.is_handled and not entry.is_committed else 0
        self._groups[self.now_ms] = self.group
        release = self._releases[service]
        program = partial(self._consume if is_consumer else self._sell, release, choice, configs)
        names = (
            [next(self._member_names) for _ in range(count)] if is_consumer else [f"shop-{release}"]
        )
        self._running[service] = [self.sim.process(program, name) for name in names]

    def harm(self, kind: str, time_ms: float) -> None:
        self.harms[kind] += 1
        self.mistakes[kind].append(time_ms)

    def log(self, app: App, text: str) -> None:
        self.logs[app.name].append(f"{app.now_ms / 1_000:5.1f} s  {app.name}  {text}")

    # --- the shop ---
    def add_orders(self, busy_ms: float) -> None:
        """Make the shop send as many orders as one instance handles in this time."""
        self._orders_due += busy_ms / self.handler_ms / len(STEPS)

    async def _sell(self, release: int, key: str, configs: dict[str, Any], app: App) -> None:
        producer = app.producer(client_id=app.name, **configs)
        while release == self._releases["producer"]:
            self.add_orders(self.load * 1_000)
            while self._orders_due >= 1:
                self._orders_due -= 1
                order = self._next_order = self._next_order + 1
                is_big = self.random.random() < self.big_share
                customer = self.big_customer if is_big else self.any_customer()
                for step in STEPS:
                    keys = {"customer": customer, "order": order, "random": app.random.random()}
                    value = json.dumps({"order": order, "step": step}).encode()
                    entry = self.ledger[order, step] = Entry(app.now_ms)
                    future = await producer.send(self.topic, value, key=str(keys[key]).encode())
                    future.add_callback(partial(self._on_delivery, app, entry))
            await app.sleep(1_000)
        await producer.close()

    def _on_delivery(self, app: App, entry: Entry, future: Any) -> None:
        if error := future.error():
            entry.failed_ms = app.now_ms
            self.mistakes["failed"].append(app.now_ms)
            self.log(app, f"ERROR send failed: {error}")
        else:
            entry.place = TopicPartition(future.topic, future.partition), future.offset
            if sum(broker.alive for broker in self.brokers.values()) < 2:
                self.harm("one_copy", app.now_ms)

    # --- the consumer group ---
    async def _consume(self, release: int, bad: str, configs: dict[str, Any], app: App) -> None:
        """Poll, handle, commit. After an error, commit what is done, and try the rest again."""
        consumer, letters = app.consumer(client_id=f"{app.name}-{self.group}", **configs), None
        consumer.subscribe(self.topic)
        while release == self._releases["consumer"]:
            done: dict[tuple[str, int], int] = {}
            entries: list[Entry] = []
            try:
                records, began_ms = await consumer.poll(2_000), app.now_ms
                for record in records:
                    if release != self._releases["consumer"]:
                        break
                    try:
                        entries += await self._handle(app, record)
                    except (ValueError, ConnectionError) as error:
                        where = f"partition {record.partition}, offset {record.offset}"
                        self.log(app, f"ERROR {where}: {type(error).__name__}: {error}")
                        if bad == "retry" or isinstance(error, ConnectionError):
                            await app.sleep(2_000)
                            break
                        letters = letters or app.producer()
                        await letters.send(f"{self.topic}-dead", record.value, key=record.key)
                        await letters.flush()
                    done[record.topic, record.partition] = record.offset + 1
                if done:
                    took_ms = app.now_ms - began_ms
                    self.log(app, f"INFO handled {len(entries)} records in {took_ms:.0f} ms")
                    await consumer.commit(done)
                    for entry in entries:
                        entry.is_committed = True
                if any(done.get((it.topic, it.partition), 0) <= it.offset for it in records):
                    consumer.seek_to_committed()
            except KafkaError as error:
                self.log(app, f"ERROR {type(error).__name__}: {error}")
                await app.sleep(100)

    async def _handle(self, app: App, record: ConsumerRecord) -> list[Entry]:
        """Write a record to the database. Returns its entry, if the shop has sent it."""
        if app.now_ms < self.database_returns_ms:
            until_s = self.database_returns_ms / 1_000
            raise ConnectionError(f"the database is closed for maintenance until {until_s:.0f} s")
        match json.loads(record.value or b""):
            case {"order": int(order), "step": str(step)}:
                await app.sleep(self.handler_ms)
            case other:
                raise ValueError(f"{other!r} is not an order")
        if (entry := self.ledger.get((order, step))) is None:
            self.harm("unreal", app.now_ms)
            return []
        if entry.is_handled:
            entry.repeats += 1
            if entry.repeats > 0:
                self.mistakes["repeated"].append(app.now_ms)
        elif step == STEPS[0] and self.ledger[order, STEPS[1]].is_handled:
            self.harm("reordered", app.now_ms)
        entry.handled_ms = min(entry.handled_ms, app.now_ms)
        return [entry]
