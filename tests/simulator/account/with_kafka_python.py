"""A script for random_story.py. It sends or reads, and tells the story what it has seen."""

import sys
import time

import story
from kafka import KafkaConsumer, KafkaProducer

if sys.argv[1] == "read":
    for record in KafkaConsumer("orders", group_id="g", auto_offset_reset="earliest"):
        story.note_read("reader", record.partition, record)

producer = KafkaProducer(
    acks=story.acks, enable_idempotence=story.is_idempotent, request_timeout_ms=3_000
)
while True:
    time.sleep(0.1)
    while story.orders:
        value, partition = story.take_order()
        future = producer.send("orders", value, partition=partition)
        future.add_callback(lambda value, result: story.note_offset(value, result.offset), value)
        future.add_errback(lambda value, _: story.note_error(value, None), value)
