"""Produces and consumes one topic with four client libraries, each used as its docs recommend.

    apart(measure, "minikafka", ADDRESS, TOPIC, 100, 50_000, "none")
        {"produce": 171_000.0, "consume": 420_000.0}            records per second

      produce    first send ────────────► last acknowledgement      (after one warm-up record)
      consume    assign ────────────────► last record returned to the program

All libraries get the same settings (SENDING, READING) and keep their own defaults for the rest. A
test checks the resulting logs: all four producers are idempotent, no batch exceeds batch.size, and
the requested codec is used. Each program accesses every value that it reads, so lazy decoding is
measured too. A lost record fails the measurement.

Some differences cannot be configured away:

- aiokafka always has just one request in flight per partition, and uses lz4's high-compression
  mode.
- confluent-kafka accepts and returns lists of records, which is faster than single records. The
  other producers have no such call. aiokafka's `send_batch` takes a batch that the program has
  built, so it would bypass the work that is being measured.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from itertools import chain, cycle, islice
from typing import Any, Protocol

from minikafka.viz.workload.arrivals import Arrivals

PARTITION = 0
TIMEOUT_S = 120
RECORDS_PER_CALL = 500
"""The number of records per call: Kafka's default for max.poll.records."""
SENDING = {
    "acks": "all",
    "enable.idempotence": True,
    "batch.size": 16_384,
    "linger.ms": 5,
    "max.in.flight.requests.per.connection": 5,
}
READING = {"auto.offset.reset": "earliest", "check.crcs": True}
FIRST = b"first"
"""A warm-up record. Sending it finds the leader, connects and gets a producer id."""
SEED = 7

clock = time.perf_counter


def values(length: int, count: int) -> Iterator[bytes]:
    """Repeating JSON lines of this length, which are only partly compressible."""
    return islice(cycle(Arrivals(record_bytes=length).values(SEED)), count)


def snake(configs: dict[str, Any]) -> dict[str, Any]:
    return {key.replace(".", "_"): value for key, value in configs.items()}


class Inbox:
    """Counts the records that the program receives, until `left` is 0."""

    def __init__(self, count: int) -> None:
        self.left, self.size_bytes, self.deadline = count, 0, clock() + TIMEOUT_S

    def take(self, values: list[bytes]) -> None:
        self.left -= len(values)
        self.size_bytes += sum(map(len, values))
        if clock() > self.deadline:
            raise RuntimeError(f"{self.left} records did not arrive within {TIMEOUT_S} s")


# ---- the libraries -------------------------------------------------------------------------------
class Driver(Protocol):
    """A program that uses one library. Both methods return the elapsed seconds."""

    def produce(self, address: str, topic: str, records: Iterator[bytes], codec: str) -> float: ...

    def consume(self, address: str, topic: str, inbox: Inbox) -> float: ...


class Minikafka:
    """minikafka: `send` returns a future, and `poll` returns a list."""

    def produce(self, address: str, topic: str, records: Iterator[bytes], codec: str) -> float:
        from minikafka import Producer

        with Producer(address, compression_type=codec, **snake(SENDING)) as producer:
            producer.send(topic, FIRST, partition=PARTITION).result()
            send, started = producer.send, clock()
            for value in records:
                send(topic, value, partition=PARTITION)
            producer.flush()
            return clock() - started

    def consume(self, address: str, topic: str, inbox: Inbox) -> float:
        from minikafka import Consumer

        configs: dict[str, Any] = {**snake(READING), "max_poll_records": RECORDS_PER_CALL}
        with Consumer(address, **configs) as consumer:
            consumer.end_offsets([(topic, PARTITION)])
            started = clock()
            consumer.assign([(topic, PARTITION)])
            while inbox.left > 0:
                inbox.take([record.value or b"" for record in consumer.poll(1_000)])
            return clock() - started


class KafkaPython:
    """kafka-python: a background thread talks to the broker, for both reading and writing."""

    def produce(self, address: str, topic: str, records: Iterator[bytes], codec: str) -> float:
        from kafka import KafkaProducer

        configs = snake(SENDING) | {"compression_type": None if codec == "none" else codec}
        producer = KafkaProducer(bootstrap_servers=address, **configs)
        producer.send(topic, FIRST, partition=PARTITION).get(TIMEOUT_S)
        send, started = producer.send, clock()
        for value in records:
            send(topic, value, partition=PARTITION)
        producer.flush(TIMEOUT_S)
        taken = clock() - started
        producer.close()
        return taken

    def consume(self, address: str, topic: str, inbox: Inbox) -> float:
        from kafka import KafkaConsumer, TopicPartition

        place = TopicPartition(topic, PARTITION)
        configs = snake(READING) | {"max_poll_records": RECORDS_PER_CALL}
        consumer = KafkaConsumer(bootstrap_servers=address, **configs)
        consumer.end_offsets([place])
        started = clock()
        consumer.assign([place])
        while inbox.left > 0:
            inbox.take(values_of(consumer.poll(timeout_ms=1_000)))
        taken = clock() - started
        consumer.close()
        return taken


class AioKafka:
    """aiokafka: one thread, asyncio; `send` is awaited until the record is in a batch."""

    def produce(self, address: str, topic: str, records: Iterator[bytes], codec: str) -> float:
        import asyncio

        from aiokafka import AIOKafkaProducer

        configs = {
            "acks": SENDING["acks"],
            "enable_idempotence": SENDING["enable.idempotence"],
            "max_batch_size": SENDING["batch.size"],
            "linger_ms": SENDING["linger.ms"],
            "compression_type": None if codec == "none" else codec,
        }

        async def run() -> float:
            producer = AIOKafkaProducer(bootstrap_servers=address, **configs)
            await producer.start()
            await producer.send_and_wait(topic, FIRST, partition=PARTITION)
            send, started = producer.send, clock()
            for value in records:
                await send(topic, value, partition=PARTITION)
            await producer.flush()
            taken = clock() - started
            await producer.stop()
            return taken

        return asyncio.run(run())

    def consume(self, address: str, topic: str, inbox: Inbox) -> float:
        import asyncio

        from aiokafka import AIOKafkaConsumer, TopicPartition

        place = TopicPartition(topic, PARTITION)
        configs = snake(READING) | {"max_poll_records": RECORDS_PER_CALL}

        async def run() -> float:
            consumer = AIOKafkaConsumer(bootstrap_servers=address, **configs)
            await consumer.start()
            await consumer.end_offsets([place])
            started = clock()
            consumer.assign([place])
            while inbox.left > 0:
                inbox.take(values_of(await consumer.getmany(timeout_ms=1_000)))
            taken = clock() - started
            await consumer.stop()
            return taken

        return asyncio.run(run())


class Confluent:
    """confluent-kafka: the upper bound, because librdkafka batches, sends and parses in C.

    Its queues are configured not to limit throughput. With the defaults, a program must wait and
    retry when the producer's queue is full, and a full consumer queue pauses fetching for a second.
    """

    def produce(self, address: str, topic: str, records: Iterator[bytes], codec: str) -> float:
        from confluent_kafka import Producer

        configs = SENDING | {"compression.type": codec, "queue.buffering.max.messages": 10_000_000}
        producer = Producer({"bootstrap.servers": address, "log_level": 0, **configs})
        producer.produce(topic, FIRST, partition=PARTITION)
        producer.flush(TIMEOUT_S)
        started = clock()
        while messages := [{"value": value} for value in islice(records, RECORDS_PER_CALL)]:
            producer.produce_batch(topic, messages, PARTITION)
        producer.flush(TIMEOUT_S)
        return clock() - started

    def consume(self, address: str, topic: str, inbox: Inbox) -> float:
        from confluent_kafka import Consumer, TopicPartition

        no_group = {"group.id": "bench", "enable.auto.commit": False}  # the id is required
        configs = READING | no_group | {"fetch.queue.backoff.ms": 1}
        consumer = Consumer({"bootstrap.servers": address, "log_level": 0, **configs})
        consumer.get_watermark_offsets(TopicPartition(topic, PARTITION))
        started = clock()
        consumer.assign([TopicPartition(topic, PARTITION, 0)])
        while inbox.left > 0:  # it would wait if asked for more records than remain
            found = consumer.consume(min(RECORDS_PER_CALL, inbox.left), 1.0)
            inbox.take([message.value() or b"" for message in found])
        taken = clock() - started
        consumer.close()
        return taken


LIBRARIES: dict[str, Driver] = {
    "minikafka": Minikafka(),
    "kafka-python": KafkaPython(),
    "aiokafka": AioKafka(),
    "confluent-kafka": Confluent(),
}


def values_of(found: dict[Any, Iterable[Any]]) -> list[bytes]:
    """The values of records grouped by partition, as kafka-python and aiokafka return them."""
    return [record.value or b"" for record in chain.from_iterable(found.values())]


# ---- one measurement -----------------------------------------------------------------------------
def measure(
    library: str, address: str, topic: str, length: int, count: int, codec: str
) -> dict[str, float]:
    """Measure records per second for producing and consuming. The topic must exist and be empty.

    Raises RuntimeError unless the log and the consumer get exactly what was sent.
    """
    driver, inbox = LIBRARIES[library], Inbox(1 + count)
    produced_s = driver.produce(address, topic, values(length, count), codec)
    consumed_s = driver.consume(address, topic, inbox)
    size_bytes, end = len(FIRST) + length * count, end_offset(address, topic)
    if (end, inbox.left, inbox.size_bytes) != (1 + count, 0, size_bytes):
        raise RuntimeError(
            f"{library} sent {1 + count} records with {size_bytes} bytes; the log has {end}, "
            f"and the consumer read {inbox.size_bytes} bytes, with {-inbox.left} extra records"
        )
    return {"produce": count / produced_s, "consume": (1 + count) / consumed_s}


def end_offset(address: str, topic: str) -> int:
    """The offset after the last record. Without transactions, this is the number of records."""
    from minikafka import Consumer

    with Consumer(address) as consumer:
        (end,) = consumer.end_offsets([(topic, PARTITION)]).values()
        return end
