"""One billing service in four versions, each with aiokafka, FastStream and our own clients.

The work takes no time, and has no `await`. `billed` stands for a database.
"""

import asyncio
from contextlib import suppress
from functools import partial

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError
from faststream import AckPolicy
from faststream.kafka import KafkaBroker, KafkaMessage

import minikafka as mk
from minikafka.lab import count_work

VERSIONS = "commit, then work", "work, then commit", "idempotent", "transactional"
GROUP = {"group_id": "billing", "auto_offset_reset": "earliest", "session_timeout_ms": 6_000}
GROUP |= {"heartbeat_interval_ms": 1_000}
FRESH = {"metadata_max_age_ms": 10_000}  # or aiokafka may ask a former leader for five minutes


def bill(version, billed, value):
    if version != "idempotent" or value not in billed:
        billed.append(value)


async def copy_once(producer, consumer, copied, record):
    """`copied` has each partition's next offset, because aiokafka can return to the beginning."""
    tp = TopicPartition(record.topic, record.partition)
    if tp not in copied:
        copied[tp] = await consumer.committed(tp) or 0
    if record.offset >= copied[tp]:
        async with producer.transaction():
            await producer.send("bills", record.value)
            await producer.send_offsets_to_transaction({tp: record.offset + 1}, "billing")
        copied[tp] = record.offset + 1


def transactional_producer(servers):
    return AIOKafkaProducer(bootstrap_servers=servers, transactional_id="billing")


async def with_aiokafka(version, billed, servers):
    async def serve(producer):
        configs = {"enable_auto_commit": False, "isolation_level": "read_committed", **GROUP}
        configs |= FRESH
        copied = {}
        async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **configs) as consumer:
            async for record in consumer:
                if version == "transactional":
                    await copy_once(producer, consumer, copied, record)
                elif version == "commit, then work":
                    await consumer.commit()
                    bill(version, billed, record.value)
                else:
                    bill(version, billed, record.value)
                    await consumer.commit()

    while True:
        with suppress(KafkaError):
            if version != "transactional":
                await serve(None)
            async with transactional_producer(servers) as producer:
                await serve(producer)
        await asyncio.sleep(0.5)


async def with_faststream(version, billed, servers):
    async def serve(producer):
        broker, failed = KafkaBroker(servers.split(","), logger=None, **FRESH), asyncio.Event()
        copied = {}

        @broker.subscriber(
            "orders", ack_policy=AckPolicy.MANUAL, isolation_level="read_committed", **GROUP
        )
        async def handle(message: KafkaMessage):
            try:
                if failed.is_set():
                    return
                if version == "transactional":
                    await copy_once(producer, message.consumer, copied, message.raw_message)
                elif version == "commit, then work":
                    await message.ack()
                    bill(version, billed, message.body)
                else:
                    bill(version, billed, message.body)
                    await message.ack()
            except KafkaError:
                failed.set()  # FastStream would go on with the next record

        try:
            await broker.start()
            await failed.wait()
        finally:
            await broker.stop()

    while True:
        with suppress(KafkaError):
            if version != "transactional":
                await serve(None)
                continue
            async with transactional_producer(servers) as producer:
                await serve(producer)
        await asyncio.sleep(0.5)


async def with_our_clients(version, billed, app):
    async def serve(app):
        configs = {"enable_auto_commit": False, "isolation_level": "read_committed", **GROUP}
        consumer = app.consumer(**configs, **FRESH)
        if version == "transactional":
            producer = app.producer(transactional_id="billing")
            await producer.init_transactions()
        consumer.subscribe("orders")
        while True:
            if not (records := await consumer.poll(500)):
                continue
            if version == "transactional":
                async with producer.transaction(consumer):
                    for record in records:
                        await producer.send("bills", record.value)
                continue
            if version == "commit, then work":
                await consumer.commit()
            for record in records:
                bill(version, billed, record.value)
            if version != "commit, then work":
                await consumer.commit()

    while True:
        child = app.spawn(serve)
        await app.until(lambda child=child: not child.alive)
        assert isinstance(child.error, mk.KafkaError), child.error


SERVICES = {"aiokafka": with_aiokafka, "FastStream": with_faststream, "ours": with_our_clients}


def billing(sim, library, version, flush_after=1):
    internal = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1}
    safe = {"min_insync_replicas": 2, "log_flush_interval_messages": flush_after}
    sim.cluster(3, group_initial_rebalance_delay_ms=0, **safe, **internal)
    sim.admin().create_topics([mk.NewTopic(name, 2, 3) for name in ("orders", "bills")])
    billed, shop, orders = [], sim.producer(), [b"%d" % number for number in range(20)]
    service = partial(SERVICES[library], version, billed)
    sim.process(service if library == "ours" else mk.asyncio_program(service), "billing")
    sim.run(1_000)
    for order in orders:
        shop.send("orders", order, key=order)
        sim.run(200)
    count_work(sim, orders, "bills" if version == "transactional" else billed)
