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
# # Kafka in 90 minutes
#
# Kafka carries data, such as a shop's orders, from the programs that write it to the programs that
# read it. Today you write both.
#
# 1. Send and read records, and keep them in sequence.
# 2. Share the work among several readers.
# 3. Lose no record when a server dies.
#
# **Press Start Python now**, at the bottom right. (In JupyterLab, choose **Run ▸ Run All
# Cells**.)

# %% jupyter={"source_hidden": true}
# Imports, and a helper for task 4
import minikafka as mk
from minikafka.lab import ask, check, explain_mistakes
from minikafka.viz import Failover, Groups, Offsets, Replication

explain_mistakes()


def work(members):
    """Let the members poll in turns. Each has time for only two orders."""
    billed = {member: [] for member in members}
    for member in members * 10:
        if len(billed[member]) < 2:
            billed[member] += member.poll(timeout_ms=500)
    return [record.value for records in billed.values() for record in records]


# %% jupyter={"source_hidden": true}
# A helper for task 6
def cut_off(sim, leader):
    """Wait for a second, and then cut the network between the leader and the other brokers."""
    sim.run(1_000)
    for broker in sim.broker_hosts():
        if broker is not leader:
            sim.cut(leader, broker)


# %% jupyter={"source_hidden": true}
# A shop sends six orders, and two readers share them
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
with sim.producer(client_id="shop") as shop:
    for number, order in enumerate(b"tea cake soup pie bun jam".split()):
        shop.send("orders", order, partition=number % 2)
reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
members = [sim.consumer(client_id=name, **reading) for name in "AB"]
for member in members:
    member.subscribe("orders")
for member in members * 10:
    member.poll(timeout_ms=500)
Groups(sim, title="What you will build")

# %% [markdown]
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Press **Projector** at the bottom, on your own computer only. A task's code and its picture then
# take turns, so both are large enough for the room. Participants see them side by side.
#
# Share this page's address. Everybody opens it, and presses **Start Python**, and so do you. When
# Python has started, the bottom line says "Ready". Somebody whose laptop does not get there before
# task 1 joins a neighbour.
#
# Say that everybody has their own Kafka in a simulator, so they cannot break anything. There are
# six tasks. Each begins with its own program, which runs but does not reach the goal yet, so
# whoever has not finished one can still do the next. Go on early when most have finished. The last
# slide has an open task for those who are fast.
#
# Page Down or → turns the slide. Participants turn their own slides.
# </details>

# %% [markdown]
# ## Kafka keeps a log
#
# - A **producer** appends **records** to a log. A **consumer** reads them at its own pace.
# - The log has a name, its **topic**. It is stored on a server, the **broker**.
# - A record's number is its **offset**. The **lag** counts the records that are not read yet.

# %% jupyter={"source_hidden": true}
# The shop sends three orders, and billing reads one
sim = mk.Simulator(seed=7)
sim.broker()
shop = sim.producer(client_id="shop (producer)")
for order in [b"tea", b"cake", b"soup"]:
    shop.send("orders", order).result()
reading = {"auto_offset_reset": "earliest", "max_poll_records": 1}
billing = sim.consumer(client_id="billing (consumer)", **reading)
billing.assign([("orders", 0)])
billing.poll(timeout_ms=1_000)
Offsets(sim, title="One broker stores the topic “orders”")

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Ask why the shop does not simply call the billing service. It would have to wait whenever billing
# is slow or down. With a log between them, the orders wait instead.
#
# Press **replay**, which shows the run from its beginning. Each record gets the next offset. The
# blue arrow points at the offset that billing reads next. Billing reads only the tea, so the
# picture ends with "lag 2".
# </details>

# %% [markdown]
# ## Task 1: send
#
# `mk` is minikafka, a Kafka that runs in a simulator. At first, only the tea is in the log. **Send
# three other orders, such as cake, soup and pie, and press Run.**

# %%
sim = mk.Simulator(seed=7)
sim.broker()  # starts a Kafka server in the simulator

shop = sim.producer(client_id="shop")
shop.send("orders", b"tea")  # the topic, and the record's value
# TODO: Send three more orders here.
shop.flush()  # waits until each is stored, or has failed

check("workshop.send", sim)

# %% [markdown]
# <details><summary>Hint</summary>
#
# Copy the line with `send`, and change the word. Keep the `b`, because Kafka stores bytes. For
# letters outside ASCII, write `"café".encode()`.
# </details>
# <details><summary>Answer</summary>
#
# Write this in place of the comment:
#
# ```python
# for order in [b"cake", b"soup", b"pie"]:
#     shop.send("orders", order)
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# Remove `shop.flush()`, and run the program again. The check fails, but why? Where are your orders?
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 8 minutes</summary>
#
# Show the controls once. Press **Run**: on the projector, the picture of your run replaces the
# code, and the line below it says "The goal is 4". Press **Code** to go back. Shift+Enter runs too,
# and Escape goes back. If a loop never ends, they press Stop at the bottom, and run again. Give
# them 7 minutes.
#
# With the answer, the check says "The log has 4 orders".
#
# *The extra:* without `flush`, it says "has not reached the log". `send` returns at once, and the
# producer waits for a few milliseconds (`linger.ms`), so that it can send several records together,
# as a *batch*.
# </details>

# %% [markdown]
# ## Task 2: read
#
# At first, billing gets nothing, because a consumer must ask for its list of records. **Call
# `billing.poll(timeout_ms=10_000)`, and add each record's `value` to `billed`.**

# %%
sim = mk.Simulator(seed=7)
sim.broker()
shop = sim.producer(client_id="shop")
for order in [b"tea", b"cake", b"soup", b"pie"]:
    shop.send("orders", order)
shop.flush()

reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
# ** passes the dict's items
billing = sim.consumer(client_id="billing", **reading)
billing.subscribe("orders")
billed = []
# TODO: Poll here, and add each value to billed.
print("billing got:", billed)
check("workshop.read", (sim, billed))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Write `for record in …:` with the call of `poll`. Each record has `.offset` and `.value`.
# </details>
# <details><summary>Answer</summary>
#
# Write this in place of the comment:
#
# ```python
# for record in billing.poll(timeout_ms=10_000):
#     billed.append(record.value)
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# Add `"max_poll_records": 3` to `reading`. What is the lag now? Make the check pass again.
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 8 minutes</summary>
#
# `group_id` names the service, and task 4 says more about it. If somebody asks about `earliest`,
# ask them to wait for the next slide. Give them 7 minutes.
#
# With the answer, the program prints a list that ends with "b'pie'", and the check says "Billing
# has read 4 orders". A real consumer polls in an endless loop, but here that only gives a warning,
# because nothing else would ever run. The stop button ends it.
#
# *The extra:* with `max_poll_records`, the picture says "lag 1". A second poll gets the pie.
# </details>

# %% [markdown]
# ## A second reader
#
# Billing has read the four orders. Now a new service, audit, subscribes to the topic, and polls. It
# sets only `group_id="audit"`, and keeps all other defaults.

# %% jupyter={"source_hidden": true}
# Billing reads, and then audit polls
sim = mk.Simulator(seed=7)
sim.broker()
with sim.producer(client_id="shop") as shop:
    for order in [b"tea", b"cake", b"soup", b"pie"]:
        shop.send("orders", order)
billing = sim.consumer(client_id="billing", group_id="billing", auto_offset_reset="earliest")
audit = sim.consumer(client_id="audit", group_id="audit")
for consumer in billing, audit:
    consumer.subscribe("orders")
    consumer.poll(timeout_ms=4_000)
ask("workshop.late", Offsets(sim))

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Count hands for each choice, and ask for a reason. Then press the most popular one. The card says
# "The answer: 0", but many are right for the wrong reason: they think that billing has taken the
# orders away.
#
# Point out that all four are still in the log. Kafka deletes records by age, after seven days by
# default, whether or not anybody has read them. Audit has skipped them, because the default of
# `auto_offset_reset` is `latest`.
# </details>

# %% [markdown]
# ## One topic, two logs
#
# - A busy topic has several logs, its **partitions**. Each can have its own reader, so Kafka keeps
# the sequence only within a partition.
# - Ann orders tea, and cancels it. The two records go to different partitions, and the consumer B
#   reads the cancellation first.

# %% jupyter={"source_hidden": true}
# The two records go to different partitions, and B is faster than A
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
shop = sim.producer(client_id="shop")
shop.send("orders", b"tea", partition=1).result()
shop.send("orders", b"cancel", partition=0).result()
reader = sim.consumer(client_id="B", auto_offset_reset="earliest")
reader.assign([("orders", 0)])
reader.poll(timeout_ms=1_000)
Offsets(sim, title="Two partitions")

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# `orders-0` means partition 0 of the topic `orders`, and each partition counts its own offsets.
#
# The picture says "B read 1 record", and that is the cancellation. B finds nothing to cancel, so
# Ann will pay for the tea. Ask how the shop could prevent that: all records of one customer must go
# to the same partition.
# </details>

# %% [markdown]
# ## Task 3: add a key
#
# At first, Ann's cancellation overtakes her tea. Records with the same *key* share a partition.
# **Pass `key=` to `send`, so that each customer's orders stay in sequence.**

# %%
sim = mk.Simulator(seed=1)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
shop = sim.producer(client_id="shop", batch_size=1)
orders = [(b"ann", b"tea"), (b"ann", b"cancel"), (b"kim", b"cake")]
for customer, order in orders:
    shop.send("orders", order)  # TODO
shop.flush()
reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
billing = sim.consumer(client_id="billing", **reading)
billing.subscribe("orders")
records = billing.poll(timeout_ms=10_000)
billed = [record.value for record in records]
print("billing got:", billed)
check("workshop.key", (sim, billed))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Which variable of the loop has the same value for Ann's tea and for her cancellation?
# </details>
# <details><summary>Answer</summary>
#
# Change the line with `send`:
#
# ```python
#     shop.send("orders", order, key=customer)
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# Try `partitions=3`. Do Ann and Kim stay in the same partitions as before?
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 7 minutes</summary>
#
# At first, the lines in the picture cross, and the check says that the cancellation "came before"
# the tea. Without keys, this producer and Java's may change the partition after `batch_size` bytes.
# The default is 16 kB, so a small test usually hides this mistake. Give them 6 minutes.
#
# With the answer, the check says "Each customer's orders are in one partition". The crossed lines
# are gone, and billing gets the tea before its cancellation. Kim's cake is in another partition, so
# Kafka does not promise whether it comes before or after them.
#
# *The extra:* the partition is a hash of the key, modulo the number of partitions. With three, both
# customers move to "orders-2". So adding partitions to a running topic can break the sequence.
#
# **If you are late,** type the answer yourself. That saves 5 minutes.
# </details>

# %% [markdown]
# ## Task 4: share
#
# Consumers with the same `group_id` are *members* of a *consumer group*, and share the work. **A
# has time for only two orders, so add a second member, B.**

# %%
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
shop = sim.producer(client_id="shop")
orders = [(b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup")]
for customer, order in orders:
    shop.send("orders", order, key=customer)
shop.flush()
reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
reading["max_poll_records"] = 1  # one order at a time
a = sim.consumer(client_id="A", **reading)
a.subscribe("orders")
members = [a]  # TODO
billed = work(members)  # they poll in turns
print("billing got:", billed)
check("workshop.group", (sim, billed, members))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Copy the two lines that create `a` and subscribe it, and call the copy `b` and `"B"`. Then add `b`
# to `members`.
# </details>
# <details><summary>Answer</summary>
#
# Write this in place of `members = [a]`:
#
# ```python
# b = sim.consumer(client_id="B", **reading)
# b.subscribe("orders")
# members = [a, b]
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# Write `reading["group_id"] = "audit"` above the line that creates B. The check fails, but
# which orders does B get? Then try the [open task](#Open-task).
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 8 minutes</summary>
#
# At work, each member is the same program, started once more. Here our helper `work` lets them poll
# in turns, and stops each after two orders. So at first, the cake's partition has "1 unread". Give
# them 7 minutes. A common mistake is to leave `b` out of `members`.
#
# With the answer, the check says "A and B have shared the work". Nobody has told them who reads
# what, because the group decides that by itself.
#
# *The extra:* with B in its own group, the check says "B is not in the group". B gets the tea and
# the soup too, and the cake still waits, because each group reads the whole topic for itself.
# </details>

# %% [markdown]
# ## A large group
#
# The shop expects a busy day, so it starts five members. The topic has two partitions.

# %% jupyter={"source_hidden": true}
# Five members subscribe and poll
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
with sim.producer(client_id="shop") as shop:
    for customer, order in [(b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup")]:
        shop.send("orders", order, key=customer)
reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
members = [sim.consumer(client_id=name, **reading) for name in "ABCDE"]
for member in members:
    member.subscribe("orders")
for member in members * 20:
    member.poll(timeout_ms=100)
ask("workshop.idle", Groups(sim, title="Who reads?"))

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Count hands, and press the most popular choice. The picture says "C, D and E have no partition".
# Two readers of one partition could handle Ann's orders in the wrong sequence, so the number of
# partitions limits how many members can work.
#
# **If you are late,** skip this slide. That saves 2 minutes.
# </details>

# %% [markdown]
# ## A member dies
#
# B reads the cake, and is killed before it stores its position with a *commit*. A takes over, and
# reads the cake again. **So after a crash, a record can come twice.**


# %% jupyter={"source_hidden": true}
# The shop and two members run at the same time, and B is killed after 10 s
async def sell(app):
    shop = app.producer()
    for number, order in enumerate(b"tea cake soup pie bun jam egg fig".split()):
        await shop.send("orders", order, partition=number % 2)
        await app.sleep(7_000)


async def serve(app):
    billing = app.consumer(group_id="billing", auto_offset_reset="earliest")
    billing.subscribe("orders")
    while True:
        await billing.poll(timeout_ms=1_000)


sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
sim.process(sell, "shop")
sim.process(serve, "A")
sim.call_later(10_000, sim.process(serve, "B").kill)
sim.run(65_000)
Groups(sim, title="B is killed")

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Press **replay**. The two lower rows show who owns each partition over time, and grey stripes mean
# that nobody reads. There is "no reader for 47 s". Ask why Kafka waits so long: B might only be
# slow. Members send a *heartbeat* every 3 s, and the broker removes B 45 s after its last one. A
# hears of that with its own next heartbeat.
#
# Then the group shares out its partitions again, which is called a *rebalance*. Members regularly
# store their next offset in Kafka, which is called a *commit*, and A continues at B's last commit.
# B had read the cake after that, so the picture says "1 record read twice". Billing must recognise
# such a *duplicate*, for example by an order number, or the customer pays twice.
#
# **If you are late,** only read the slide aloud, and say that Kafka notices after 45 s. That saves
# 2 minutes.
# </details>

# %% [markdown]
# ## Break
#
# Five minutes. Leave this page open, so that Python keeps running.

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# Keep the break even if you are late. Help those who have not finished task 4.
# </details>

# %% [markdown]
# ## Billing becomes a function
#
# Your group from task 4 is now a function, so the next tasks can call `bill(sim)`. But all orders
# are on one broker. **What happens when that broker dies?**


# %%
def bill(sim):
    reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
    a = sim.consumer(client_id="A", **reading)
    a.subscribe("orders")
    b = sim.consumer(client_id="B", **reading)
    b.subscribe("orders")
    billed = []
    for member in [a, b] * 10:
        for record in member.poll(timeout_ms=500):
            billed.append(record.value)
    return billed


# %% [markdown]
# <details class="notes"><summary>Notes: 1 minute</summary>
#
# There is nothing to type here. Collect ideas for the question. The one that you need is to keep
# copies on other brokers. From now on, the topic has one partition, so that the pictures stay
# small.
# </details>

# %% [markdown]
# ## Three copies
#
# The **leader** takes each order, and two **followers** copy it. All three are **replicas**.

# %% jupyter={"source_hidden": true}
# One order is written to a topic with three copies
sim = mk.Simulator(seed=7)
sim.cluster(brokers=3, controllers=1)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
sim.producer(client_id="shop").send("orders", b"tea").result()
Replication(sim, title="Three copies")

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# A topic's `replication_factor` is its number of copies, or replicas. A follower is *in sync* while
# it keeps up.
#
# Press **step** several times, and read each sentence aloud. The leader's answer to the shop is the
# *acknowledgement*. The line "high watermark" marks how far all in-sync copies have come, and
# consumers read only up to there. The picture calls those records *committed*, which is not the
# same as a group's commit. The line stands still while fewer copies are in sync than
# `min.insync.replicas`, which comes before task 6.
#
# One more server, the *controller*, is not in this picture. It watches the brokers, and chooses a
# new leader when one is needed.
# </details>

# %% [markdown]
# ## Task 5: survive a crash
#
# The leader dies before the cake is sent, and at first billing gets nothing. **Change one number to
# get both orders. Then find out who chooses the new leader.**

# %%
sim = mk.Simulator(seed=7)
sim.cluster(brokers=3, controllers=1)
topic = mk.NewTopic("orders", replication_factor=1)
sim.admin().create_topics([topic])
shop = sim.producer(client_id="shop")

# result() waits for the acknowledgement
shop.send("orders", b"tea", key=b"ann").result()
leader = sim.leader_of("orders")
leader.kill()
shop.send("orders", b"cake", key=b"ann")
sim.run(20_000)  # 20 seconds pass
billed = bill(sim)
print("billing got:", billed)
check("workshop.kill", (sim, billed))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Another broker can take over only if it has a copy. A copy is also called a replica. How many does
# the topic have?
# </details>
# <details><summary>Answer</summary>
#
# Change the line with `NewTopic`:
#
# ```python
# topic = mk.NewTopic("orders", replication_factor=3)
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# After the 20 seconds, add `leader.restart()` and `sim.run(20_000)`. Does it get the cake? Does it
# lead again? Then try the [open task](#Open-task).
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 9 minutes</summary>
#
# Give them 8 minutes.
#
# At first, the program prints "billing got: []", and the check says "The only copy was on the dead
# broker". One copy is Kafka's default, even in a cluster of three brokers. The picture leaves out
# the other two, because they have no copy. The cake still waits in the producer.
#
# With the answer, billing gets both orders, and the check says "waited 10.2 s for a new leader".
# Press **replay**. Brokers send heartbeats too, and the controller waits for them before it chooses
# a follower. The producer finds that broker by itself, so the shop's code has not changed.
#
# *The extra:* after a restart, broker 1 copies the cake, and is a "follower" for now.
# </details>

# %% [markdown]
# ## A faster shop
#
# With `acks=1`, the leader acknowledges an order without waiting for its followers. The shop sends
# the tea. A second later, the leader is cut off from the other brokers. It acknowledges the cake,
# and dies.

# %% jupyter={"source_hidden": true}
# The leader is cut off, gets the cake, and is killed
sim = mk.Simulator(seed=7)
sim.cluster(brokers=3, controllers=1)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
shop = sim.producer(client_id="shop", acks=1)
shop.send("orders", b"tea").result()
leader = sim.leader_of("orders")
cut_off(sim, leader)
shop.send("orders", b"cake").result()
leader.kill()
sim.run(20_000)
ask("workshop.billed", Failover(sim))

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Let neighbours discuss it for a minute, and then press the most popular choice. The picture shows
# the cake as acknowledged, "but lost". Point out that no program has seen an error.
#
# **If you are late,** answer it yourself. That saves 1 minute.
# </details>

# %% [markdown]
# ## When does the leader acknowledge?
#
# - **The producer sets `acks`.** With `1`, the leader answers as soon as it has the record. With
#   `"all"`, it waits for all copies that are *in sync*.
# - **A follower can fall out of sync.** When it has been behind for 30 to 45 seconds, the leader
#   stops waiting for it.
# - **The topic sets `min.insync.replicas`.** If fewer copies are in sync, the leader acknowledges
#   nothing with `acks="all"`, and consumers get no new records. The leader counts as one copy.

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Read the three points, but do not give the values away, because they are the next task. The limit
# for a follower is 30 s, and the leader checks it every 15 s. An order without an acknowledgement
# is not lost yet, because the producer keeps it, and tries again for two minutes. Below the
# minimum, an order with `acks=1` is acknowledged, but stays invisible until enough copies have it.
# </details>

# %% [markdown]
# ## Task 6: lose nothing
#
# The leader is cut off for 50 s, and dies. At first, billing gets none of the acknowledged orders.
# **Change the two settings until billing gets both orders.**

# %%
sim = mk.Simulator(seed=7)
sim.cluster(brokers=3, controllers=1)
configs = {"min.insync.replicas": 1}  # TODO
topic = mk.NewTopic("orders", replication_factor=3, configs=configs)
sim.admin().create_topics([topic])
shop = sim.producer(client_id="shop", acks=1)  # TODO
shop.send("orders", b"tea", key=b"ann").result()
leader = sim.leader_of("orders")
cut_off(sim, leader)  # the followers cannot reach it any more
shop.send("orders", b"cake", key=b"ann")
sim.run(50_000)
leader.kill()
sim.run(20_000)
billed = bill(sim)
print("billing got:", billed)
check("workshop.safe", (sim, billed))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Change `acks` first. The leader must not acknowledge alone, but after its death, only two copies
# are left.
# </details>
# <details><summary>Answer</summary>
#
# Change the two lines with the settings:
#
# ```python
# configs = {"min.insync.replicas": 2}
# shop = sim.producer(client_id="shop", acks="all")
# ```
# </details>
# <details><summary>Finished early?</summary>
#
# Is `"min.insync.replicas": 3` even safer? Try it. The check fails, but why? Then try the [open
# task](#Open-task).
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 12 minutes</summary>
#
# At first, the shop has two acknowledgements, but the program prints "billing got: []". The picture
# says "no other replica is in sync". So nobody can read the orders until the dead broker returns,
# and the cake is lost if its disk is broken. Give them 10 minutes.
#
# One setting is not enough. With only `acks="all"`, the check says "the leader stopped waiting for
# its followers". (The small numbers on the orders let a broker recognise a retry.) With only the
# minimum of 2, the cake is acknowledged "but lost", because `acks=1` does not wait for that
# minimum.
#
# With the answer, the check says "Billing got every order". The dead broker has the cake too, and
# the producer's retry has written it to the new leader.
#
# *The extra:* with a minimum of 3, the check says "too few copies are left", so one dead broker
# stops the shop.
#
# Before you turn the slide, ask everybody to tell their neighbour why the cake survived.
# </details>

# %% [markdown]
# ## Key points
#
# - **A partition is a log.** Reading removes nothing, so each group can get all records.
# - **A key keeps the sequence.** Records with the same key go to the same partition.
# - **A consumer group shares the work.** Each partition has one reader in the group.
# - **After a crash, a record can come twice.** Your program must recognise the duplicate.
# - **A takeover needs time.** By default, it takes about 9 seconds for a dead leader, and 45 for a
#   dead member.
# - **With three copies, one broker can die.** Use `acks="all"` and `min.insync.replicas=2`, and no
#   acknowledged record is lost.

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Read the points aloud, and ask which task or slide has shown each of them. The duplicate was the
# cake on slide 10. This guarantee is called *at least once*, and the open task shows how to handle
# it.
# </details>

# %% [markdown]
# ## The same program, with a real client
#
# ```python
# from confluent_kafka import Consumer, Producer
#
# def report(error, record):
#     print(error or "acknowledged", record.value())
#
# kafka = {"bootstrap.servers": "127.0.0.1:9092"}
# shop = Producer({**kafka, "acks": "all", "enable.idempotence": True})
# for customer, order in [(b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup")]:
#     shop.produce("orders", order, key=customer, on_delivery=report)
# shop.flush()
#
# billing = Consumer({**kafka, "group.id": "billing", "auto.offset.reset": "earliest"})
# billing.subscribe(["orders"])
# for record in billing.consume(3, timeout=30):
#     print(record.error() or record.value())
# billing.close()
# ```
#
# It works with minikafka and with Apache Kafka. The [hand-out](handout.ipynb) shows how to run it.

# %% [markdown]
# <details class="notes"><summary>Notes: 2 minutes</summary>
#
# Give out the hand-out now, because earlier it would answer the predictions.
#
# This client is confluent-kafka. Ask what differs: `send` is called `produce`, the settings have
# dots, and `consume` is a poll for several records. The topic's settings are not in the
# program, because the hand-out creates the topic with a command. `report` shows an order that
# fails, and `enable.idempotence` keeps a retry from writing an order twice.
# </details>

# %% [markdown]
# ## Questions
#
# To go on, read the [course](index.ipynb). Its first chapter repeats today's ideas, and the next
# ones show how Kafka works inside.

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# This time is also your reserve. **If you are late,** take one question. That saves 4 minutes.
#
# If you have 20 more minutes, and everybody has installed minikafka, end with one real cluster for
# the whole class. Everybody joins one group, and you kill a broker. Prepare it before the lesson,
# as the manual's page *One cluster for the whole class* describes.
# </details>

# %% [markdown]
# ## Open task
#
# Each value has an order's number and its price, and the shop has sent one order twice. **Compute
# each customer's total in your own way. Ann owes 7, and Kim owes 5.**

# %%
sim = mk.Simulator(seed=7)
sim.broker()
with sim.producer(client_id="shop") as shop:
    shop.send("orders", b"#1 $3", key=b"ann")
    shop.send("orders", b"#2 $5", key=b"kim")
    shop.send("orders", b"#3 $4", key=b"ann")
    shop.send("orders", b"#2 $5", key=b"kim")
totals = {}
# TODO: Read the orders, and fill in the totals.
print("totals:", totals)
Offsets(sim)

# %% [markdown]
# <details><summary>Hint</summary>
#
# Read as in task 2. `record.value.split(b" $")` gives the number and the price. Remember the
# numbers that you have seen.
# </details>
# <details><summary>Answer</summary>
#
# Write this in place of the comment:
#
# ```python
# reading = {"group_id": "totals", "auto_offset_reset": "earliest"}
# reader = sim.consumer(client_id="reader", **reading)
# reader.subscribe("orders")
# seen = set()
# for record in reader.poll(timeout_ms=10_000):
#     number, price = record.value.split(b" $")
#     if number not in seen:
#         seen.add(number)
#         totals[record.key] = totals.get(record.key, 0) + int(price)
# ```
# </details>

# %% [markdown]
# <details class="notes"><summary>Notes: 0 minutes</summary>
#
# This slide is not part of the plan. Fast participants can work on it at any time after task 3. It
# has no check, so they compare their totals with the slide.
#
# With the answer, the program prints "{b'ann': 7, b'kim': 5}". A total of 10 for Kim includes the
# duplicate. Ask what happens to `seen` in a crash. A real service stores the order's number and the
# total in one database transaction.
# </details>
