"""A script for random_story.py. It sends or reads, and tells the story what it has seen."""

import asyncio
import sys
from functools import partial

import story
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError


def on_done(value, future):
    if future.exception():
        story.note_error(value, None)
    else:
        story.note_offset(value, future.result().offset)


async def write():
    async with AIOKafkaProducer(acks=story.acks, request_timeout_ms=3_000) as producer:
        while True:
            await asyncio.sleep(0.1)
            while story.orders:
                value, partition = story.take_order()
                try:
                    future = await producer.send("orders", value, partition=partition)
                    future.add_done_callback(partial(on_done, value))
                except KafkaError:
                    story.note_error(value, None)


async def read():
    async with AIOKafkaConsumer("orders", group_id="g", auto_offset_reset="earliest") as consumer:
        async for record in consumer:
            story.note_read("reader", record.partition, record)


asyncio.run(write() if sys.argv[1] == "write" else read())
