"""Scripts with kafka-python, and their story."""

import time
from pathlib import Path
from types import SimpleNamespace

import minikafka as mk
from minikafka.lab import feed
from minikafka.lab.experiments.search.feed import BROKER

ORDERS = [b"%d" % number for number in range(20)]
HEAD = """
import sys
from kafka import KafkaConsumer, KafkaProducer
import ledger

servers = sys.argv[1] if sys.argv[1:] else "localhost:9092"
consumer = KafkaConsumer(
    "orders", bootstrap_servers=servers, group_id="billing", auto_offset_reset="earliest",
    enable_auto_commit=False, session_timeout_ms=10_000,
)
"""
SCRIPTS = {
    "commit_first": """
for record in consumer:
    consumer.commit()
    ledger.add(record.value)
""",
    "work_first": """
for record in consumer:
    ledger.add(record.value)
    consumer.commit()
""",
    "idempotent": """
for record in consumer:
    ledger.add_once(record.value)
    consumer.commit()
""",
    "commit_in_batch": """
while True:
    for records in consumer.poll(1_000).values():
        for record in records:
            ledger.add_once(record.value)
            consumer.commit()  # the whole batch
""",
    "no_flush_no_linger": """
producer = KafkaProducer(bootstrap_servers=servers)
for record in consumer:
    producer.send("receipts", record.value)
    consumer.commit()
""",
    "no_flush_auto": """
producer = KafkaProducer(bootstrap_servers=servers)
for record in consumer:
    producer.send("receipts", record.value)
""",
    "flush": """
producer = KafkaProducer(bootstrap_servers=servers)
for record in consumer:
    producer.send("receipts", record.value)
    producer.flush()
    consumer.commit()
""",
    "batch_auto": """
batch = []
for record in consumer:
    batch.append(record.value)
    if len(batch) == 10:
        while batch:
            ledger.add_once(batch.pop(0))
""",
    "timer_auto": """
import time
batch, stored_at = [], time.time()
while True:
    for records in consumer.poll(1_000).values():
        batch += [record.value for record in records]
    if time.time() - stored_at >= 0.5:
        while batch:
            ledger.add_once(batch.pop(0))
        stored_at = time.time()
""",
    "plain_auto": """
for record in consumer:
    ledger.add_once(record.value)
""",
    "stop_flag_auto": """
import signal, threading
stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
for record in consumer:
    if stop.is_set():
        break
    ledger.add_once(record.value)
consumer.close()
""",
    "stop_exit_auto": """
import signal
signal.signal(signal.SIGTERM, lambda *_: sys.exit())

try:
    for record in consumer:
        ledger.add_once(record.value)
finally:
    consumer.close()
""",
    "commit_each_partition": """
while True:
    for records in consumer.poll(1_000).values():
        for record in records:
            ledger.add_once(record.value)
        consumer.commit()  # all partitions
""",
    "two_transactions": """
import sqlite3
db = sqlite3.connect(ledger.path)
db.executescript("PRAGMA synchronous = OFF; CREATE TABLE IF NOT EXISTS seen (id PRIMARY KEY)")
for record in consumer:
    is_new = db.execute("INSERT OR IGNORE INTO seen VALUES (?)", [record.value]).rowcount
    db.commit()
    if is_new:
        db.execute("INSERT INTO bills VALUES (?)", [record.value])
        db.commit()
    consumer.commit()
""",
    "no_flush": """
producer = KafkaProducer(bootstrap_servers=servers, linger_ms=100)
for record in consumer:
    producer.send("receipts", record.value)
    consumer.commit()
""",
}


def written(folder, name):
    path = folder / f"{name}.py"
    head = HEAD.replace("commit=False", "commit=True") if name.endswith("auto") else HEAD
    path.write_text(head + SCRIPTS[name])
    return str(path)


def billing(sim, path, brokers=1):
    if brokers > 1:
        sim.cluster(brokers, default_replication_factor=3, min_insync_replicas=2, **BROKER)
    else:
        sim.broker(**BROKER)
    billed = []

    def add_once(value):
        time.sleep(0.005)
        if value not in billed:
            billed.append(value)

    ledger = SimpleNamespace(add=billed.append, add_once=add_once)
    program = mk.script(path, modules={"ledger": ledger})
    if "flush" in Path(path).name:
        sim.admin().create_topics([mk.NewTopic("receipts")])
        return feed(sim, program, "orders", ORDERS, done="receipts", may_repeat=True)
    return feed(sim, program, "orders", ORDERS, done=billed)
