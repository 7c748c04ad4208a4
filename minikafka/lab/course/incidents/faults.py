"""The eight incidents. This file gives their causes away; solve chapter 16 first.

Each function starts the system and breaks it. It does not know any remedy. The alarm comes
`ALARM_MS` after the function returns. The chapter's answers name the public report behind each one.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from minikafka.lab.course.incidents.services import STEPS, System

if TYPE_CHECKING:
    from minikafka.engine.program import App

ALARM_MS = 30_000


def _poison_record(system: System) -> None:
    """Another program writes one record that is not JSON."""
    system.start()
    key = system.any_customer().encode()
    with system.sim.producer(client_id="old-till") as till:
        till.send(system.topic, b"order=%d;placed" % system.random.randrange(999), key=key)


def _slow_handler(system: System) -> None:
    """A sale fills each poll, and a full poll takes longer than max.poll.interval.ms."""
    system.handler_ms += 250
    system.load *= 0.6
    system.start()
    system.add_orders(system.partition_count * 15_000)


def _min_insync_replicas(system: System) -> None:
    """An upgrade stops one broker after another. For 3 s, two of them are down."""
    system.topic_configs["min.insync.replicas"] = 3
    system.start()
    first, second = system.random.sample([*system.brokers.values()], 2)
    # A pause lets the followers learn the high watermark. Otherwise a new leader could not tell
    # its end offset until the ISR is complete (KIP-207), and every look at the lag would wait.
    load, system.load = system.load, 0
    system.sim.run(2_500)
    first.kill()
    system.load = load
    later = system.sim.call_later
    # A killed broker would stay in the ISR for those 3 s, so no write would have just one copy.
    later(ALARM_MS + 10_500, lambda: second.alive and second.close())
    later(ALARM_MS + 13_500, lambda: first.alive or first.restart())
    later(ALARM_MS + 35_000, lambda: second.alive or second.restart())


def _hot_key(system: System) -> None:
    """One customer alone sends more than one instance can handle."""
    system.start()
    system.load, system.big_share = 2.0, 0.75


def _open_transaction(system: System) -> None:
    """A job hangs in a transaction that may last for 15 minutes."""

    async def hang(app: App) -> None:
        producer = app.producer(transactional_id=app.name, transaction_timeout_ms=900_000)
        await producer.init_transactions()
        producer.begin_transaction()
        key, order = system.any_customer().encode(), system.random.randrange(999)
        for step in STEPS:
            value = json.dumps({"order": order, "step": step}).encode()
            await producer.send(system.topic, value, key=key)
        await app.sleep(3_600_000)

    system.start()
    system.sim.process(hang, f"import-{system.random.randrange(10, 100)}")


def _retention(system: System) -> None:
    """The group waits for its database longer than the topic keeps records."""
    retention_ms = ALARM_MS + system.random.randrange(6_000, 11_000, 1_000)
    system.topic_configs |= {"retention.ms": retention_ms, "segment.ms": 3_000}
    system.load *= 0.6
    system.start()
    system.database_returns_ms = system.now_ms + ALARM_MS + 22_000


def _added_partitions(system: System) -> None:
    """The shop notices the new partitions within seconds, and the group after five minutes."""
    system.load *= 0.7
    system.start()
    system.admin.create_partitions({system.topic: system.partition_count + 2})


def _idle_consumers(system: System) -> None:
    """The load has outgrown the partitions, and somebody has added instances."""
    system.partition_count = system.random.randint(2, 3)
    system.settings["consumer"]["instances"] = 3 * system.partition_count
    system.start()
    system.load = 1.4 * system.partition_count


class Breakdown(NamedTuple):
    """`begin` starts the system, and breaks it."""

    cause: str
    complaint: str
    begin: Callable[[System], None]


_SOME_WAIT = "Some customers get no confirmation. Others get theirs at once."
FAULTS = (
    Breakdown("", "none. This is a quiet day.", System.start),
    Breakdown("poison record", _SOME_WAIT, _poison_record),
    Breakdown(
        "slow handler", "Customers get old confirmations again, and never a new one.", _slow_handler
    ),
    Breakdown(
        "min.insync.replicas", "Nobody can order since the upgrade began.", _min_insync_replicas
    ),
    Breakdown("hot key", "Some confirmations are late, and it is getting worse.", _hot_key),
    Breakdown("open transaction", _SOME_WAIT, _open_transaction),
    Breakdown("retention", "Our group is behind on purpose, so turn this alarm off.", _retention),
    Breakdown("added partitions", "Orders are missing, but Kafka looks fine.", _added_partitions),
    Breakdown(
        "idle consumers", "All confirmations are late, and it is getting worse.", _idle_consumers
    ),
)
CAUSES = sorted([fault.cause for fault in FAULTS[1:]] + ["no leader", "quota"])
"""No incident has the last two, so that the eighth cause does not follow from the other seven."""
