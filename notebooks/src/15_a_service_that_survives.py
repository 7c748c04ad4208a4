# ---
# jupyter:
#   jupytext:
#     text_representation:
#       extension: .py
#       format_name: percent
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# # 15 · A service that survives
#
# This service reads orders, writes a bill for each into a database, and then commits. It looks
# correct, but what happens if we kill it?

# %% tags=["needs-sockets"]
import json

from aiokafka import AIOKafkaConsumer

from minikafka.lab import run_service as run

GROUP = {"group_id": "billing", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
KILL = ["3.5 s: kill program billing at step 2", "5 s: restart program billing"]


async def version_1(db, servers):
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as consumer:
        async for record in consumer:
            order = json.loads(record.value)
            with db:
                db.execute("INSERT INTO bills VALUES (?, ?)", (order["id"], order["cents"]))
            await consumer.commit()


run(version_1, KILL, unique=False).around_kill()

# %% [markdown]
# **You need:** chapters [04](04_the_producer.ipynb) and [09](09_groups.ipynb). **Time:** 60
# minutes.
#
# The order `dev-1` has two bills. The service wrote the first one, and died before it could commit,
# so after its restart it got that order again. You know this from chapter 09: if a service commits
# after its work, it loses nothing, but it may do the work twice. In this chapter you fix that, and
# five other common problems. At the end you have a file that you can take with you.
#
# The service imports nothing from minikafka. It uses aiokafka, an ordinary Kafka client that can
# run inside the simulator, so a kill comes at the same moment in every run. Its loop is the one
# that you know: `async for` polls, and `await` marks a call that may wait.
#
# `run` starts the service in the simulator, with three brokers and a SQLite database, and restarts
# it if it crashes. Four customers (ann, bob, cho and dev) send five orders each, such as
# `{"id": "ann-1", "cents": 300}`, with their name as the key. `KILL` lists the faults of the run.
# Its "step 2" chooses a moment between a bill and its commit.
#
# (aiokafka cannot load on the website, so there you see the stored pictures. To change the code,
# use `minikafka lab`.)
#
# ## Duplicates: an order comes twice
#
# Here is that whole run. Each row is an order, its line shows how long it waited, and each dot is a
# bill. (We will come back to the long wait after the kill.)

# %% tags=["needs-sockets"]
run(version_1, KILL, unique=False)

# %% [markdown]
# The bill and the commit are two writes to two systems, and the service can always die between
# them. So you cannot prevent the repeat, but you can make it harmless. So far, `unique=False` has
# allowed two bills with the same id. From now on, the column `id` is `UNIQUE`. The new function
# `bill` ignores an id that the table already has.
#
# We also split the service in two. `loop` talks to Kafka, and the *handler* does the work for one
# record. A handler that may safely get a record twice is called
# [idempotent](glossary.ipynb#idempotent-handler), and a service that ignores duplicate messages in
# this way is an *idempotent consumer*. The handler also gets a producer, for later.

# %% tags=["needs-sockets"]
from functools import partial

from aiokafka import AIOKafkaProducer


def bill(db, name, cents):
    with db:  # commits the row before the caller commits the offset
        db.execute("INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO NOTHING", (name, cents))


async def loop(handle, db, servers):
    settings = {"enable_idempotence": True, "linger_ms": 5}  # the defaults of Java's producer
    async with (
        AIOKafkaProducer(bootstrap_servers=servers, **settings) as producer,
        AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP) as consumer,
    ):
        async for record in consumer:
            await handle(record, db, producer)
            await consumer.commit()


# %% tags=["needs-sockets"]
async def handle(record, db, producer):
    order = json.loads(record.value)
    bill(db, order["id"], order["cents"])


version_2 = partial(loop, handle)  # the loop, with this handler
run(version_2, KILL)

# %% [markdown]
# The kill was the same, but now `dev-1` has only one dot. This works because the id comes from the
# order itself. Do not use the record's offset as the id: if an order is sent twice, it gets two
# offsets.
#
# ## A poison pill, and the dead letter queue
#
# Kafka stores any bytes, so one day somebody will send nonsense. Here, one record is not JSON, and
# another one is null.

# %% tags=["needs-sockets"]
run(version_2, poison=True)

# %% [markdown]
# The service crashes on the first bad record, so it never commits it. After each restart it gets
# the same record, and crashes again. (`run` tries only four times.) One such [poison
# record](glossary.ipynb#poison-record), or *poison pill*, stops all the orders behind it.
#
# You could catch the error and go on, but then nobody would learn that something was thrown away.
# So copy the record to a second topic first, where a person can look at it later. Such a copy is
# called a [dead letter](glossary.ipynb#dead-letter), and its topic is a *dead letter queue* (DLQ).


# %% tags=["needs-sockets"]
async def dead_letter(record, error, producer):
    origin = f"{record.topic}-{record.partition}@{record.offset}"
    headers = [("origin", origin.encode()), ("error", str(error).encode())]
    # Replace null and cut large values, so that this send succeeds. `origin` names the original.
    value, key = (record.value or b"")[:500_000], (record.key or b"")[:1_000]
    await producer.send_and_wait("dead-letters", value, key, headers=headers)


async def handle(record, db, producer):
    try:
        order = json.loads(record.value)
        name, cents = order["id"], order["cents"]
    except (ValueError, TypeError, KeyError) as error:
        await dead_letter(record, error, producer)
    else:
        bill(db, name, cents)


version_3 = partial(loop, handle)
run(version_3, poison=True)

# %% [markdown]
# ## Schema evolution: the format changes
#
# Now the two bad records harm nobody. But a month later, the shop's programmers prepare for other
# currencies. After the tenth order, they replace `cents` with
# `"price": {"cents": 300, "currency": "EUR"}`. The format of a topic's records is called its
# [schema](glossary.ipynb#schema), and changing it over time is *schema evolution*.

# %% tags=["needs-sockets"]
from minikafka.lab import ask

ask("15.b", run(version_3, new_schema=True))

# %% [markdown]
# The service has to understand both formats, because old records stay in the log. So a new
# function, `parse`, accepts both, and refuses impossible ids and prices. A field that is only
# *added* needs no change, because `parse` ignores it. But whenever a field changes, update the
# consumers first, and the producers afterwards.
#
# <details><summary>What is a schema registry, and why does an Avro value begin with five extra
# bytes?</summary>
#
# Many teams use a binary format such as Avro, which you can read only if you have the writer's
# schema. A *schema registry* is a separate server that stores each schema under a number, and can
# refuse a new version that is not compatible with the old one. By default, Confluent's serializers
# put five bytes in front of each Avro value: a zero (the *magic byte*), and then that number in
# four bytes. So `00 00 00 00 07` tells a consumer to ask the registry for schema 7. A plain Avro
# decoder does not expect these bytes, so use confluent-kafka's `AvroDeserializer`. Neither the
# registry nor this format is part of Apache Kafka, or of minikafka.
# </details>


# %% tags=["needs-sockets"]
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


async def handle(record, db, producer):
    try:
        name, cents = parse(record.value)
    except (ValueError, RecursionError) as error:  # deeply nested JSON raises the second one
        await dead_letter(record, error, producer)
    else:
        bill(db, name, cents)


version_4 = partial(loop, handle)
run(version_4, new_schema=True)

# %% [markdown]
# ## A receipt is lost
#
# All twenty orders have their bills again. The shop now wants a receipt for each bill, in the topic
# `receipts`. That seems to need only one more line. We try it in a short handler, and kill the
# service just after a commit.


# %% tags=["needs-sockets"]
async def hasty(record, db, producer):
    name, cents = parse(record.value)
    bill(db, name, cents)
    await producer.send("receipts", name.encode(), record.key)


EARLY_KILL = ["3.109 s: kill program billing", "5 s: restart program billing"]
run(partial(loop, hasty), EARLY_KILL, receipts=True)

# %% [markdown]
# The order `bob-1` has a bill, but it will never get a receipt. As you saw in chapter 04, `send`
# only puts the record into a batch, and returns a [future](glossary.ipynb#future), even when you
# `await` it. So the loop committed the order while its receipt was still in memory.
#
# `send_and_wait` waits for the broker's acknowledgement, or raises an error. This is the finished
# handler:


# %% tags=["needs-sockets"]
async def handle(record, db, producer):
    try:
        name, cents = parse(record.value)
    except (ValueError, RecursionError) as error:
        await dead_letter(record, error, producer)
    else:
        bill(db, name, cents)
        await producer.send_and_wait("receipts", name.encode(), record.key)


version_5 = partial(loop, handle)
run(version_5, EARLY_KILL, receipts=True)

# %% [markdown]
# Now the commit always comes after the receipt, so every order has one (the squares). But a kill
# between the two repeats the receipt, so whoever reads `receipts` must be idempotent too.
#
# ## Retries: the database is down
#
# For two seconds, the database refuses to write. Version 5 would crash again and again, and dead
# letters would be wrong, because these orders are good. A popular idea is to send a failed order to
# the topic again, so that the service can go on with the next one.

# %% tags=["needs-sockets"]
import sqlite3


async def send_again(record, db, producer):
    try:
        bill(db, *parse(record.value))
    except sqlite3.OperationalError:
        await producer.send_and_wait("orders", record.value, record.key)


run(partial(loop, send_again), outage=True)

# %% [markdown]
# Every order has a bill, but look at the red notes: some were billed after a *later* order of the
# same customer. If one record says "buy" and the next one says "cancel", that is a real mistake. A
# separate *retry topic* has the same problem.
#
# To keep the sequence, the service has to wait, and try the same record again. A real outage can be
# long, and a member that does not poll for five minutes leaves its group. So we replace `loop` with
# `consume`, which polls between the tries. After a failure, `seek` moves the consumer back, and the
# next `getmany` (aiokafka's `poll`) returns the same record.

# %% tags=["needs-sockets"]
import asyncio
import logging

from aiokafka.errors import CommitFailedError, IllegalStateError, KafkaError

log = logging.getLogger("billing")
log.addHandler(logging.NullHandler())  # remove this line to see the warnings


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


# %% [markdown]
# The last two lines are for a commit that fails because of a rebalance. The partition's next owner
# then repeats one record, which does no harm unless it happens every time (see the end of this
# chapter). Version 6 gives `consume` the same two clients as before. We will use `stop` and
# `settings` in the next sections.


# %% tags=["needs-sockets"]
async def version_6(db, servers, stop=None, **settings):
    async with (
        AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True) as producer,
        AIOKafkaConsumer("orders", bootstrap_servers=servers, **GROUP, **settings) as consumer,
    ):
        await consume(handle, db, consumer, producer, stop or asyncio.Event())


run(version_6, outage=True, receipts=True)

# %% [markdown]
# Now the orders simply wait for the database, and are billed in the right sequence.
#
# ## Graceful shutdown: you deploy a new version
#
# Most services are stopped much more often by their own programmers than by a failure. Here we kill
# the old process, and start the new one a tenth of a second later.

# %% tags=["needs-sockets"]
run(version_6, ["4 s: kill program billing", "4.1 s: restart program billing"], receipts=True)

# %% [markdown]
# The new process was ready at once, so why do
# the customers wait for ten seconds? The old one never said that it was leaving, so the group
# waited for its session to time out. That takes 10 seconds with aiokafka, and 45 with most other
# clients.
#
# So do not kill the service, but ask it to stop. When `stop` is set, `consume` finishes its record,
# and the end of the `async with` block closes the consumer, which leaves the group. This is called
# a *graceful shutdown*.


# %% tags=["needs-sockets"]
async def deploy(db, servers):
    stop = asyncio.Event()
    asyncio.get_running_loop().call_later(2, stop.set)  # on a real machine, SIGTERM sets it
    await version_6(db, servers, stop)  # the old process
    await version_6(db, servers)  # the new process


run(deploy, receipts=True)

# %% [markdown]
# Again we have replaced the process at about 4 seconds, but the orders hardly waited at
# all. On Apache Kafka, expect about three seconds more, because an empty group waits
# that long for further members (`group.initial.rebalance.delay.ms`, which `run` sets to 0).
#
# ## Static membership: a restart without a rebalance
#
# A restarted process still counts as a new member, so it causes a rebalance, which interrupts the
# other members too. To avoid that, give each member a name that outlives its process,
# `group.instance.id`. It is then a *static* member. Here is the kill from above again.

# %% tags=["needs-sockets"]
static = partial(version_6, group_instance_id="billing-1")
run(static, ["4 s: kill program billing", "4.1 s: restart program billing"], receipts=True)

# %% [markdown]
# Even after a kill, the orders now hardly wait. A static member that comes back
# within the session timeout gets its old partitions without a rebalance, so the other members never
# notice. But each process needs its own name, because a second one with the same name replaces the
# first. And a static member does not leave the group when it closes, so if it never returns, its
# partitions wait for the whole timeout.
#
# <details><summary>Is it the same with confluent-kafka?</summary>
#
# Yes, if you add `"group.instance.id": "billing-1"` to its settings, and keep the classic protocol.
# With the consumer protocol, a name becomes free only after `close` or the timeout, so the restart
# of a *killed* member fails with an error until then.
# </details>
#
# ## The finished service
#
# Any other Kafka error, such as a receipt that the broker refuses, would still end version 6. So
# the last function, `serve`, closes both clients after such an error, and starts new ones. We give
# it all the problems in one run: bad records, a new format, receipts, a failing database, and a
# kill.


# %% tags=["needs-sockets"]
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


version_7 = partial(serve, handle)
late_kill = ["6.5 s: kill program billing", "7 s: restart program billing"]
run(version_7, late_kill, poison=True, new_schema=True, receipts=True, outage=True)

# %% [markdown]
# <details><summary>What are the settings in this cell for?</summary>
#
# - `enable_idempotence` stops the producer's own retries from writing twice. It also sets
#   `acks=all`, and aiokafka's default is `acks=1`.
# - `read_committed` skips the orders of aborted transactions ([chapter 12](12_exactly_once.ipynb)).
# - `metadata_max_age_ms` makes the consumer ask every 10 seconds which broker leads the partition.
#   The default is five minutes, and aiokafka 0.14 can keep asking an old leader for that long.
# </details>
#
# This member is not static, so the kill costs ten seconds, but each order has one bill and a
# receipt. You can take this service to work: it is in the folder `order_service`, beside this
# notebook:
#
# - [order_service.py](order_service/order_service.py) has the last version of each function, and a
#   `main` in which SIGTERM or Ctrl-C sets `stop`. (On Windows, use Ctrl-C.) It runs unchanged on
#   Apache Kafka: `python order_service.py localhost:9092 bills.db`.
# - [test_order_service.py](order_service/test_order_service.py) is its test. The faults in this
#   chapter were chosen by hand, but the test lets the simulator invent its own, as in [chapter
#   11](11_the_laboratory.ipynb). It needs no Kafka server, so just run `pytest` in that folder.
#
# Copy both files, and put your own work into `parse` and `bill`. If you already have a service, the
# manual's page *Test your own service* shows how to run it under the same faults.
#
# ### Two limits: compression and slow work
#
# Install the client with `pip install "aiokafka[lz4]"`. Without that extra, it cannot read batches
# that are compressed with lz4 or snappy. The service would then log
# `UnsupportedCodecError` and start again, for ever.
#
# **`bill` must not block for long,** because aiokafka sends its heartbeats only while your code
# waits at an `await`. After ten seconds without one, the member is expelled, and its commit fails.
# A second instance then gets the same order, and is expelled too, so that order is repeated again
# and again. A test with only one instance can hide this. If your work can take several seconds, let
# `handle` run it in a thread: `await asyncio.to_thread(bill, db, name, cents)`. If it can take five
# minutes, also set a higher `max_poll_interval_ms` in `GROUP`.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check

# %% [markdown]
# ### 1 · Keep a total
#
# The table `total` has one row, with the sum of all bills. Make `add` idempotent, even if one of
# its writes fails and raises. `db.execute(…).rowcount` is the number of rows that were written.


# %%
def add(db, name, cents):
    with db:  # one transaction
        db.execute("INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO NOTHING", (name, cents))
    with db:
        db.execute("UPDATE total SET cents = cents + ?", (cents,))


check("15.1", add)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def add(db, name, cents):
#     with db:
#         sql = "INSERT INTO bills VALUES (?, ?) ON CONFLICT (id) DO NOTHING"
#         if db.execute(sql, (name, cents)).rowcount:
#             db.execute("UPDATE total SET cents = cents + ?", (cents,))
# ```
#
# The id and the effect must be in one transaction.
# </details>
#
# ### 2 · Send a batch safely
#
# `send_and_wait` takes a round trip for each record. A loop gives your function up to 50 records
# at a time, and commits after each call. Make the function send 200 records in 2 seconds, and
# raise an error if the broker refuses one. This exercise needs aiokafka.


# %% tags=["needs-sockets"]
async def forward(records, producer):
    for record in records:
        await producer.send("receipts", record.value)
    await producer.flush()


check("15.2", forward)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def forward(records, producer):
#     futures = [await producer.send("receipts", record.value) for record in records]
#     for future in futures:
#         await future
# ```
#
# aiokafka's `flush` waits, but does not raise a record's error. Only the future does.
# </details>

# %% [markdown]
# ## Summary
#
# Do the work, wait for your writes, and then commit. Make the work idempotent, because some records
# will come twice. Move a bad record to the dead letter queue, and retry a good record until it
# succeeds. And when you stop the service, let it leave its group.
#
# **Next:** [16 · On call](16_on_call.ipynb)
