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
# # 12 · Exactly once: programs and transactions
#
# A producer cannot delete a record that it has written. So how can it cancel an invoice?

# %%
import minikafka as mk
from minikafka.viz import Offsets

sim = mk.Simulator(seed=12)
sim.broker()
producer = sim.producer(client_id="billing", transactional_id="billing")
with producer.transaction():  # commits at the end of the block
    producer.send("invoices", b"tea")
    producer.send("invoices", b"cake")
producer.begin_transaction()
producer.send("invoices", b"soup").result()
producer.abort_transaction()
sim.run(100)
Offsets(sim, title="Two transactions")

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb) and [09](09_groups.ipynb). **Time:** 70 minutes,
# with a break.
#
# The producer uses a [transaction](glossary.ipynb#transaction): a group of writes that are all
# valid, or all cancelled. It *commits* the first transaction, so tea and cake are valid. It
# *aborts* the second one, so the soup is cancelled, although it stays in the log. The round boxes
# are *markers*: special records that say how a transaction has ended. A marker takes an offset, but
# `poll` never returns it.
#
# ## Why would you need that?
#
# Chapter 09 ended with a compromise: commit your offsets after the work, and expect some orders to
# come twice. Here is such a program. It reads orders, and writes an invoice for each into another
# topic. As in that chapter, it is an `async` function that gets its clients from `app`. We kill it
# after the fifth invoice, and start it again.

# %% jupyter={"source_hidden": true}
# kill_and_restart() sends six orders, and kills the program once
ORDERS = [b"tea", b"cake", b"soup", b"pie", b"bun", b"jam"]


def kill_and_restart(program):
    sim = mk.Simulator(seed=12)
    sim.broker()
    with sim.producer(client_id="shop") as shop:
        for order in ORDERS:
            shop.send("orders", order)
    billing = sim.process(program, name="billing")
    sim.run(4_330)
    billing.kill()
    billing.restart()
    sim.run(50_000)  # the group waits 45 seconds for the dead member
    return sim


# %%
GROUP = {"group_id": "billing", "auto_offset_reset": "earliest", "enable_auto_commit": False}


async def at_least_once(app):
    consumer, producer = app.consumer(**GROUP, max_poll_records=3), app.producer()
    consumer.subscribe("orders")
    while True:
        if records := await consumer.poll(timeout_ms=500):
            for record in records:
                await app.sleep(200)  # the work
                await producer.send("invoices", record.value)
            await producer.flush()  # raises if an invoice has failed
            await consumer.commit()


Offsets(kill_and_restart(at_least_once), title="The orders and their invoices")

# %% [markdown]
# Pie and bun have duplicate invoices. The program had written them, but it had not committed its
# offset yet, so after the restart, it began at the pie again. (The first process had also read the
# jam, but died before it wrote that invoice.) [Idempotence](glossary.ipynb#idempotence) does not
# help here, because it recognises only a batch that the *same* producer sends again, and the
# restarted program has a new producer id.
#
# Do not copy this loop to another client as it is. Only the `flush` of `app.producer()` raises the
# error of a failed record. Elsewhere, check each future or delivery callback before you commit, or
# you can lose an invoice.
#
# ## Commit the offset inside the transaction
#
# The trouble is that the invoices and the offset are separate writes, and a program can die between
# them. But Kafka stores a committed offset as a record too, in a topic called `__consumer_offsets`.
# And one transaction can write to several topics. So we can put the invoices and the offset into
# one transaction. When that transaction commits, both writes become valid, and if it aborts, both
# are cancelled. Kafka calls this *exactly-once semantics* (EOS).
#
# The producer needs a `transactional.id` for that. It is a name that stays the same after a
# restart, so that Kafka can find what the dead process has left unfinished.


# %%
async def exactly_once(app):
    consumer = app.consumer(**GROUP, max_poll_records=3, isolation_level="read_committed")
    producer = app.producer(transactional_id=app.name)
    await producer.init_transactions()  # aborts what the previous process has left open
    consumer.subscribe("orders")
    while True:
        if records := await consumer.poll(timeout_ms=500):
            try:
                async with producer.transaction(consumer):  # commits the consumer's offsets too
                    for record in records:
                        await app.sleep(200)
                        await producer.send("invoices", record.value)
            except mk.TransactionError as error:
                if error.action != "abort":  # an abort is harmless: poll returns the orders again
                    raise


once = kill_and_restart(exactly_once)
Offsets(once, title="The same kill, with transactions")

# %% [markdown]
# Pie and bun are still in the log twice. But the first two belong to a transaction that the new
# process has aborted, so each order has exactly one valid invoice. The offset of that transaction
# never became valid either, so the new process read those orders again.
#
# It is the *reader* who has to skip the aborted records, and it does that only with
# `isolation.level=read_committed`. Here, an auditor reads the invoices in both ways:


# %%
def audit(sim, isolation_level="read_committed"):
    with sim.consumer(client_id="auditor", isolation_level=isolation_level) as auditor:
        auditor.assign([("invoices", 0)])
        auditor.seek_to_beginning()
        return " ".join(record.value.decode() for record in auditor.poll(timeout_ms=1_000))


for level in "read_committed", "read_uncommitted":
    print(f"{level}: {audit(once, level)}")

# %% [markdown]
# Be careful, because **`read_uncommitted` is the default** in Java's consumer, kafka-python and
# aiokafka. Only confluent-kafka has `read_committed` as its default.
#
# ## Who makes sure that it is all or nothing?
#
# The invoices and the offset may be on different brokers, and each needs its own marker. If the
# producer wrote the markers, it could die after the first one. So one broker, the *transaction
# coordinator*, writes the markers. It knows which partitions the transaction has used, and it
# stores its decision before it tells anybody.

# %%
from minikafka.lab import show_case

show_case("12.commit")

# %% [markdown]
# The decision is a record in a replicated topic, `__transaction_state`. So if the coordinator dies
# just after the red note, another broker reads the decision, and writes the missing markers.
#
# These steps happen for each transaction. Suppose that a careful programmer gives each invoice a
# transaction of its own:

# %%
from minikafka.lab import ask

sim = mk.Simulator(seed=12)
sim.broker()
producer = sim.producer(client_id="billing", transactional_id="billing")
for order in ORDERS[:4]:
    with producer.transaction():
        sent = producer.send("invoices", order)
sim.run(100)
view = Offsets(sim, title="A transaction for each invoice")
ask("12.each", f"The last invoice has offset {sent.result().offset}.", view)

# %% [markdown]
# ## What blocks a consumer?
#
# The auditor reads committed records, and skips aborted ones. But what can it do with a transaction
# that has not ended yet? Here, two producers write to one partition, and each has its own colour.
# `quick` commits tea, `slow` writes cake without a commit, and then `quick` commits soup.


# %%
def undecided():
    sim = mk.Simulator(seed=12)
    sim.broker()
    quick = sim.producer(client_id="quick", transactional_id="quick")
    slow = sim.producer(client_id="slow", transactional_id="slow")
    with quick.transaction():
        quick.send("invoices", b"tea")
    slow.init_transactions()
    slow.begin_transaction()
    slow.send("invoices", b"cake").result()
    with quick.transaction():
        quick.send("invoices", b"soup")
    return sim, slow


sim, slow = undecided()
audit(sim)
Offsets(sim, title="An open transaction")

# %% [markdown]
# The soup is committed, but the auditor does not get it. It has to read the records in sequence,
# and nobody knows yet whether the cake will be valid. So it stops at the cake, at offset 2. That
# place is called the *last stable offset*.
#
# If `slow` has died, the auditor waits until the coordinator aborts the transaction by itself,
# after `transaction.timeout.ms`. That is one minute by default. Meanwhile, a third producer writes
# an invoice for a pie, without any transaction:

# %%
sim, slow = undecided()
sim.producer(client_id="plain").send("invoices", b"pie").result()
ask("12.plain", f"The auditor reads: {audit(sim)}.", Offsets(sim, title="A third producer"))

# %% [markdown]
# ## What if the old process was not dead?
#
# An operator thinks that `slow` has died, and starts a replacement with the same
# `transactional.id`. The replacement writes the cake's invoice again. But `slow` was only frozen,
# and now it wakes up, and tries to commit its own cake. A process that continues after it has been
# replaced is called a *zombie*.

# %%
sim, slow = undecided()
replacement = sim.producer(client_id="replacement", transactional_id="slow")
replacement.init_transactions()
with replacement.transaction():
    replacement.send("invoices", b"cake")

try:
    slow.commit_transaction()
except mk.TransactionError as error:
    print("The zombie gets the error", error.code.name)
print("The auditor reads:", audit(sim))
Offsets(sim, title="The replacement has taken over")

# %% [markdown]
# The zombie's cake, at offset 2, is aborted. The cake at offset 6 is valid. (Both have one colour,
# because both producers use the id `slow`.) The coordinator keeps a number for each
# `transactional.id`, the [producer epoch](glossary.ipynb#producer-epoch). `init_transactions`
# raises that number, and aborts the open transaction. The zombie's commit still carries the old
# number, so it is refused. Kafka says that the zombie is *fenced*.
#
# This is also why two copies of a program that run at the same time need different ids: otherwise,
# each would fence the other. Now suppose that one of them freezes, and the group gives its
# partition to the other. The epoch cannot stop this zombie, but the group can. It no longer accepts
# offsets from the frozen member, and without them, the zombie has to abort.
#
# ## What "exactly once" does not promise
#
# Our program did the *work* for pie and bun twice, and the abort has cancelled only its *output in
# Kafka*. If it had sent an email or charged a credit card, that would have happened twice. For such
# work, you have to make the repeat harmless, as in exercise 3.
#
# And a broker that loses power can lose a commit, like any other record. So use three replicas and
# `min.insync.replicas=2`, also for `__consumer_offsets` and `__transaction_state`.

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will commit and abort with a real client.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check, show_rule

BILLING = {"group_id": "billing", "group_instance_id": "billing", "enable_auto_commit": False,
           "auto_offset_reset": "earliest", "isolation_level": "read_committed"}  # fmt: skip

# %% [markdown]
# ### 1 · Write the rule: the last stable offset
#
# `undecided_offsets` has the first offset of each open transaction, and may be empty. Your result
# must not be below the start of the log, or above the high watermark. The check runs a broker with
# your rule.


# %%
def last_stable_offset(high_watermark, log_start_offset, undecided_offsets):
    """The offset before which a read_committed consumer must stop."""
    return high_watermark


check("12.1", rule=last_stable_offset)

# %%
show_rule("last_stable_offset", folded=True)

# %% [markdown]
# ### 2 · Fix the program
#
# This program uses transactions, and still bills orders twice. The check kills the program after
# each of its writes, and restarts it. An invoice must have the same value as its order.


# %%
async def bill(app):
    consumer, producer = app.consumer(**BILLING), app.producer(transactional_id=app.name)
    await producer.init_transactions()
    consumer.subscribe("orders")
    while True:
        if records := await consumer.poll(500):
            producer.begin_transaction()
            for record in records:
                await producer.send("invoices", record.value)
            await producer.commit_transaction()
            await consumer.commit()


check("12.2", bill)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def bill(app):
#     consumer, producer = app.consumer(**BILLING), app.producer(transactional_id=app.name)
#     await producer.init_transactions()
#     consumer.subscribe("orders")
#     while True:
#         if records := await consumer.poll(500):
#             async with producer.transaction(consumer):
#                 for record in records:
#                     await producer.send("invoices", record.value)
# ```
#
# `consumer.commit()` is not part of the transaction. Before it commits, the block calls
# `producer.send_offsets_to_transaction(consumer.positions(), consumer.group_metadata())`.
# </details>
#
# ### 3 · Charge each order once
#
# The bank is outside Kafka, so no transaction helps. But `charge(order, key=…)` does nothing if the
# bank has seen that key before. Each record's key is the number of its order. Charge each order
# once, even if the program is killed at any line, or the shop sends an order twice.


# %%
async def collect(app, charge):
    consumer = app.consumer(**BILLING)
    consumer.subscribe("orders")
    while True:
        if records := await consumer.poll(500):
            for record in records:
                charge(record.value, key=app.random.random())
            await consumer.commit()


check("12.3", collect)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def collect(app, charge):
#     consumer = app.consumer(**BILLING)
#     consumer.subscribe("orders")
#     while True:
#         if records := await consumer.poll(500):
#             for record in records:
#                 charge(record.value, key=record.key)
#             await consumer.commit()
# ```
#
# Such an *idempotency key* must name the order itself. The offset would survive a restart too, but
# an order that is sent twice has two offsets. The program may still call the bank twice for an
# order, but the second call does nothing.
# </details>

# %% [markdown]
# ## At work
#
# Only minikafka's `transaction` block takes a consumer. With confluent-kafka, you write the steps
# of this *consume-transform-produce* loop yourself. After SIGTERM, it finishes its transaction and
# returns. Then close the consumer, as in chapter 09, so that it leaves the group.

# %%
import signal
from threading import Event

reading = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}


def serve(consumer, producer, write_invoice):
    producer.init_transactions()
    stop = Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())  # works only in the main thread
    consumer.subscribe(["orders"])
    while not stop.is_set():
        if (order := consumer.poll(timeout=1)) is None:
            continue
        if order.error():
            raise RuntimeError(order.error())
        producer.begin_transaction()
        try:
            write_invoice(producer, order.value())
            positions = consumer.position(consumer.assignment())
            producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
            producer.commit_transaction()
        except Exception:
            producer.abort_transaction()
            raise  # the next start continues at the committed offset


# %% [markdown]
# Automatic commits must be off, because they are not part of the transaction. Our `write_invoice`
# fails on the soup, after it has written that invoice.


# %%
def write_invoice(producer, order):
    producer.produce("invoices", order)
    if order == b"soup":
        producer.flush()  # so that you see it in the log
        raise ConnectionError("the price list is down")


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from contextlib import closing, suppress

from IPython.display import display

import minikafka as mk
from minikafka.lab import has_package
from minikafka.viz import Offsets

sim = mk.Simulator()
sim.broker()
with sim.producer(client_id="shop") as shop:
    for order in b"tea", b"cake", b"soup":
        shop.send("orders", order)

if has_package("confluent-kafka"):
    from confluent_kafka import Consumer, Producer

    with sim.listen() as listener:
        kafka = {"bootstrap.servers": listener.bootstrap_servers, "log_level": 3}
        consumer = Consumer(kafka | reading | {"client.id": "reader"})
        producer = Producer(kafka | {"transactional.id": "billing", "client.id": "writer"})
        with suppress(ConnectionError), consumer, closing(producer):
            serve(consumer, producer, write_invoice)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)  # SIGTERM may end this notebook's kernel again
    display(Offsets(sim, title="A real client commits twice, and aborts"))

# %% [markdown]
# The soup's invoice is aborted, and the group's flag stands before the soup, so the next start
# bills it again. An abort does not move the consumer back. If you want to go on without a restart,
# `seek` to the committed offsets first. With the assignor `cooperative-sticky`, even an ordinary
# rebalance can end this loop, with the error `ILLEGAL_GENERATION`. So let a supervisor, such as
# Kubernetes or systemd, restart the program.
#
# That supervisor should also notice a loop that makes no progress, because confluent-kafka can hang
# in `send_offsets_to_transaction` after a clean shutdown of the group's coordinator. This is a bug
# in librdkafka, the library inside it, which [keeps waiting for the old
# coordinator](https://github.com/confluentinc/librdkafka/issues/5511) and [ignores the call's
# timeout](https://github.com/confluentinc/librdkafka/issues/5456). The loop then ignores SIGTERM
# too, so it must be killed. librdkafka 2.16.0 has this bug. In one test, it hit 3 of 16 producers
# on Apache Kafka, and 13 of 16 with `sim.listen()`.
#
# At work, create the topics first. Give each instance its own `transactional.id`, and keep it
# across restarts. With a new id, the transaction of a killed instance stays open until
# `transaction.timeout.ms` is over. A busy service puts many orders into each transaction.
#
# aiokafka has a `transaction` block too, which does *not* send the offsets. And it can send only
# the group's name with them, so the group cannot stop a zombie. There, you need one
# `transactional.id` for each input partition. Kafka Streams can do all this for you ([chapter
# 14](14_streams.ipynb)).
#
# ## Summary
#
# A transaction commits a program's output together with its offsets, so even after a crash, each
# record has exactly one valid output. Aborted records stay in the log. A `read_committed` consumer
# skips them, and waits at the first open transaction. A new process fences the old one with the
# same id.
#
# **Next:** [13 · Kafka Connect: any system to any system](13_connect.ipynb)
