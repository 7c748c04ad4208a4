"""Programs that send each line of their input as a record, or print the values that a group reads.

    python lines.py CLIENT produce|consume ADDRESS TOPIC [TIMEOUT_MS]

Unlike those of members.py, they keep their client's defaults, unless they get a request timeout.
The group has the name of the topic. `go/lines.go` and `node/lines.js` do the same.
"""

from __future__ import annotations

import asyncio
import sys


def confluent_kafka(role: str, address: str, topic: str, timeout_ms: int = 0) -> None:
    from confluent_kafka import Consumer, Producer

    configs = {"bootstrap.servers": address, **librdkafka_timeouts(timeout_ms)}
    if role == "produce":
        producer = Producer(configs)
        for line in sys.stdin:
            producer.produce(topic, line.strip())
        producer.flush()
        return
    consumer = Consumer(configs | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        if (message := consumer.poll(1)) is not None and not message.error():
            print(message.value().decode(), flush=True)


def librdkafka_timeouts(timeout_ms: int) -> dict[str, int]:
    names = "socket.timeout.ms", "socket.connection.setup.timeout.ms"
    return dict.fromkeys(names, timeout_ms) if timeout_ms else {}


def kafka_python(role: str, address: str, topic: str, timeout_ms: int = 0) -> None:
    from kafka import KafkaConsumer, KafkaProducer

    configs = {"bootstrap_servers": address}
    configs |= {"request_timeout_ms": timeout_ms} if timeout_ms else {}
    if role == "produce":
        producer = KafkaProducer(**configs)
        for line in sys.stdin:
            producer.send(topic, line.strip().encode())
        producer.close()
        return
    consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **configs)
    consumer.partitions_for_topic(topic)  # or it can hang, with Apache Kafka too: docs/testing.md
    for message in consumer:
        print(message.value.decode(), flush=True)


def aiokafka(role: str, address: str, topic: str, timeout_ms: int = 0) -> None:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    configs = {"bootstrap_servers": address}
    configs |= {"request_timeout_ms": timeout_ms} if timeout_ms else {}

    async def produce() -> None:
        # Its default is acks=1, with which any failover can lose a record.
        async with AIOKafkaProducer(enable_idempotence=True, **configs) as producer:
            while line := await asyncio.to_thread(sys.stdin.readline):
                await producer.send(topic, line.strip().encode())

    async def consume() -> None:
        member = {"group_id": topic, "auto_offset_reset": "earliest"}
        async with AIOKafkaConsumer(topic, **member, **configs) as consumer:
            async for message in consumer:
                print(message.value.decode(), flush=True)

    asyncio.run(produce() if role == "produce" else consume())


if __name__ == "__main__":
    client, role, address, topic, *timeout_ms = sys.argv[1:]
    globals()[client](role, address, topic, *map(int, timeout_ms))
