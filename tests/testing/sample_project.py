"""Tests of an imaginary project that uses the pytest plug-in, with three clients in turn.

Each test produces ten records. One member of a consumer group reads at least one of them, commits
and leaves; another one reads the rest.

    SAMPLE_TESTS=100 pytest -n 2 tests/testing/sample_project.py

`test_plugin.py` runs one for each client.
"""

import asyncio
import os

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from confluent_kafka import Consumer, Producer
from kafka import KafkaConsumer, KafkaProducer

VALUES = [b"%d" % number for number in range(10)]


def with_confluent_kafka(address, topic, group):
    producer = Producer({"bootstrap.servers": address})
    for value in VALUES:
        producer.produce(topic, value)
    producer.flush()
    configs = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    read = []
    for enough in (1, len(VALUES)):
        consumer = Consumer({"bootstrap.servers": address, **configs})
        consumer.subscribe([topic])
        while len(read) < enough:
            read += [record.value() for record in consumer.consume(enough - len(read), 1)]
        consumer.commit(asynchronous=False)
        consumer.close()
    return read


def with_kafka_python(address, topic, group):
    producer = KafkaProducer(bootstrap_servers=address)
    for value in VALUES:
        producer.send(topic, value)
    producer.close()
    configs = {"group_id": group, "auto_offset_reset": "earliest", "enable_auto_commit": False}
    read = []
    for enough in (1, len(VALUES)):
        consumer = KafkaConsumer(topic, bootstrap_servers=address, **configs)
        consumer.partitions_for_topic(topic)
        while len(read) < enough:
            found = consumer.poll(1_000, max_records=enough - len(read))
            read += [record.value for records in found.values() for record in records]
        consumer.commit()
        consumer.close()
    return read


def with_aiokafka(address, topic, group):
    async def run():
        async with AIOKafkaProducer(bootstrap_servers=address) as producer:
            for value in VALUES:
                await producer.send(topic, value)
        configs = {"group_id": group, "auto_offset_reset": "earliest", "enable_auto_commit": False}
        read = []
        for enough in (1, len(VALUES)):
            async with AIOKafkaConsumer(topic, bootstrap_servers=address, **configs) as consumer:
                while len(read) < enough:
                    read.append((await consumer.getone()).value)
                await consumer.commit()
        return read

    return asyncio.run(run())


CLIENTS = [with_confluent_kafka, with_kafka_python, with_aiokafka]


@pytest.mark.parametrize("number", range(int(os.environ.get("SAMPLE_TESTS", "3"))))
def test_a_group_reads_each_record_once(minikafka, number):
    client = CLIENTS[number % len(CLIENTS)]
    read = client(minikafka.bootstrap_servers, minikafka.topic(), minikafka.group())
    assert sorted(read) == VALUES
