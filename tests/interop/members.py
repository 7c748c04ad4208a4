"""Group members that each run in a separate process and print the records they read.

    python members.py CLIENT ADDRESS TOPIC GROUP
    0 17        partition 0, offset 17
    0 18

SIGTERM stops a member cleanly: it commits what it has read, and leaves the group. The clients in
Go and JavaScript do the same (`go/`, `node/member.js`), and Java's is the console consumer.
"""

from __future__ import annotations

import asyncio
import signal
import sys
from collections.abc import Iterable
from typing import Any

SESSION_MS = 3_000
HEARTBEAT_MS = 300


class Ended(Exception):
    """This process was told to stop."""


def end(*signal_and_frame: object) -> None:
    raise Ended


def tell(messages: Iterable[Any]) -> None:
    for message in messages:
        print(message.partition, message.offset)
    sys.stdout.flush()


def confluent_kafka(address: str, topic: str, group: str) -> None:
    from confluent_kafka import Consumer

    consumer = Consumer(
        {
            "bootstrap.servers": address,
            "group.id": group,
            "auto.offset.reset": "earliest",
            "session.timeout.ms": SESSION_MS,
            "heartbeat.interval.ms": HEARTBEAT_MS,
            "auto.commit.interval.ms": 100,
            "enable.auto.offset.store": False,  # or it may commit what was not printed yet
            "fetch.wait.max.ms": 50,
            "reconnect.backoff.max.ms": 500,
            "log_level": 0,
        }
    )
    consumer.subscribe([topic])
    try:
        while True:
            message = consumer.poll(0.1)
            if message is not None and message.error() is None:
                print(message.partition(), message.offset(), flush=True)
                consumer.store_offsets(message)
    except Ended:
        consumer.close()


def kafka_python(address: str, topic: str, group: str) -> None:
    from kafka import KafkaConsumer
    from kafka.errors import KafkaConnectionError, NodeNotReadyError

    consumer = KafkaConsumer(
        topic,
        bootstrap_servers=address,
        group_id=group,
        auto_offset_reset="earliest",
        session_timeout_ms=SESSION_MS,
        heartbeat_interval_ms=HEARTBEAT_MS,
        auto_commit_interval_ms=100,
        fetch_max_wait_ms=50,
        reconnect_backoff_max_ms=500,
    )
    consumer.partitions_for_topic(topic)  # or it can hang, with Apache Kafka too: docs/testing.md
    try:
        while True:
            try:
                polled = consumer.poll(100)
            except KafkaConnectionError, NodeNotReadyError:  # possible while the broker is down
                continue
            for messages in polled.values():
                tell(messages)
    except Ended:
        consumer.close()


def aiokafka(address: str, topic: str, group: str) -> None:
    from aiokafka import AIOKafkaConsumer

    async def read() -> None:
        consumer = AIOKafkaConsumer(
            topic,
            bootstrap_servers=address,
            group_id=group,
            auto_offset_reset="earliest",
            session_timeout_ms=SESSION_MS,
            heartbeat_interval_ms=HEARTBEAT_MS,
            auto_commit_interval_ms=100,
            fetch_max_wait_ms=50,
        )
        await consumer.start()
        ended = asyncio.Event()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
        while not ended.is_set():
            for messages in (await consumer.getmany(timeout_ms=100)).values():
                tell(messages)
        await consumer.stop()

    asyncio.run(read())


def minikafka(address: str, topic: str, group: str) -> None:
    from minikafka import Consumer

    consumer = Consumer(
        address,
        group_id=group,
        auto_offset_reset="earliest",
        session_timeout_ms=SESSION_MS,
        heartbeat_interval_ms=HEARTBEAT_MS,
        auto_commit_interval_ms=100,
        fetch_max_wait_ms=50,
    )
    consumer.subscribe([topic])
    try:
        while True:
            tell(consumer.poll(100))
    except Ended:
        consumer.close()


if __name__ == "__main__":
    client, *arguments = sys.argv[1:]
    signal.signal(signal.SIGTERM, end)
    globals()[client](*arguments)
