"""The billing service of chapter 15.

    pip install "aiokafka[lz4]"        # the extra reads lz4, snappy and zstd
    python order_service.py localhost:9092 bills.db

      orders ─► parse ─► bill (once per id) ─► receipts (at least once) ─► commit
                  └────► dead-letters (at least once) ─────────────────────► commit

Create the three topics first. An order looks like {"id": "ann-1", "cents": 300}. SQLite stands for
your database.

No heartbeat is sent while `bill` blocks, and after 10 s without one, the order goes to another
instance, which blocks too. So for slow work, use an asyncio driver, or write
`await asyncio.to_thread(bill, db, name, cents)` in `handle`. If an order can take five minutes,
also set a higher `max_poll_interval_ms` in GROUP.

Ctrl-C or SIGTERM (not on Windows) finishes the current order and leaves the group. While the
brokers are down, that may wait until they return. SIGKILL is safe at any time.
"""

import asyncio
import json
import logging
import signal
import sqlite3
import sys
from contextlib import closing

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import CommitFailedError, IllegalStateError, KafkaError

GROUP = {"group_id": "billing", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
TABLE = "CREATE TABLE IF NOT EXISTS bills (id TEXT UNIQUE, cents INTEGER)"
log = logging.getLogger("billing")


def parse(value):
    match json.loads(value or b"null"):
        case {"id": str(name), "price": {"cents": int(cents), "currency": "EUR"}}:
            pass
        case {"id": str(name), "cents": int(cents)} as order if "price" not in order:
            pass
        case _:
            raise ValueError("not an order")
    if not name or not name.isprintable() or isinstance(cents, bool) or not 0 < cents < 10**9:
        raise ValueError("impossible id or price")
    return name, cents


def bill(db, name, cents):
    with db:  # commits the row before the caller commits the offset
        db.execute("INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO NOTHING", (name, cents))


async def dead_letter(record, error, producer):
    origin = f"{record.topic}-{record.partition}@{record.offset}"
    headers = [("origin", origin.encode()), ("error", str(error).encode())]
    # Replace null and cut large values, so that this send succeeds. `origin` names the original.
    value, key = (record.value or b"")[:500_000], (record.key or b"")[:1_000]
    await producer.send_and_wait("dead-letters", value, key, headers=headers)


async def handle(record, db, producer):
    try:
        name, cents = parse(record.value)
    except (ValueError, RecursionError) as error:
        await dead_letter(record, error, producer)
    else:
        bill(db, name, cents)
        await producer.send_and_wait("receipts", name.encode(), record.key)


async def consume(handle, db, consumer, producer, stop):
    while not stop.is_set():
        batches = await consumer.getmany(timeout_ms=500, max_records=1)
        for partition, (record,) in batches.items():
            try:
                await handle(record, db, producer)
                await consumer.commit({partition: record.offset + 1})
            except sqlite3.OperationalError as error:
                log.warning("The database failed, trying again: %s", error)
                consumer.seek(partition, record.offset)
                await asyncio.sleep(1)
            except CommitFailedError, IllegalStateError:
                log.warning("A rebalance took %s; its next owner repeats a record", partition)


async def serve(handle, db, servers, stop=None):
    stop = stop or asyncio.Event()
    while not stop.is_set():
        configs = {"metadata_max_age_ms": 10_000, "isolation_level": "read_committed", **GROUP}
        consumer = AIOKafkaConsumer("orders", bootstrap_servers=servers, **configs)
        producer = AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True)
        try:
            await producer.start()
            await consumer.start()
            await consume(handle, db, consumer, producer, stop)
        except KafkaError as error:  # new clients continue at the committed offsets
            log.warning("Kafka failed, starting again: %r", error)
            await asyncio.sleep(1)
        finally:
            await consumer.stop()  # leaves the group
            await producer.stop()


async def main(servers, path):
    stop, loop = asyncio.Event(), asyncio.get_running_loop()
    for number in signal.SIGTERM, signal.SIGINT:  # Windows has no loop.add_signal_handler
        signal.signal(number, lambda *_: loop.call_soon_threadsafe(stop.set))
    with closing(sqlite3.connect(path, check_same_thread=False)) as db:  # allows to_thread
        db.execute(TABLE)
        await serve(handle, db, servers, stop)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: python order_service.py HOST:PORT DATABASE_FILE")
    logging.basicConfig(format="%(asctime)s %(name)s %(message)s")
    asyncio.run(main(*sys.argv[1:]))
