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
# # 01 · The log: topics, partitions, offsets, message ordering
#
# Carol orders a cake, and cancels it a moment later. If the kitchen hears these two things in the
# wrong order, it bakes a cake that nobody wants. Can that happen with Kafka? To find out, run the
# cell. It sends eight records, a to h, to two partitions, and the picture compares what was sent
# with what was read.

# %%
import minikafka as mk
from minikafka.viz import Offsets

partitions = 2
sim = mk.Simulator(seed=11)
sim.broker(num_partitions=partitions)  # each new topic gets this many
shop = sim.producer(client_id="shop")
for number, letter in enumerate("abcdefgh"):
    shop.send("orders", letter.encode(), partition=number % partitions).result()

billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
billing.assign(billing.partitions_for("orders"))
billing.poll(timeout_ms=1_000)
Offsets(sim, title="In which order does billing read?")

# %% [markdown]
# **You need:** chapter [00](00_the_whole_game.ipynb). **Time:** 60 minutes, with a break.
#
# Billing got all eight, but in another sequence: a, c, e, g, and only then b, d, f, h. Nothing is
# broken. Each [partition](glossary.ipynb#partition) is a log of its own, with its own offset 0, so
# nothing tells billing how to merge the two. This consumer reads partition 0 first, and another
# might mix them differently. **Kafka guarantees message ordering within a partition, and nowhere
# else.**
#
# Each record also has a *timestamp*, and you might think of sorting by it. But it comes from the
# sender's clock, and the clocks of two machines rarely agree.
#
# Set `partitions = 1`, and the problem is gone. But then you lose the benefit of partitions,
# because one broker has to store all orders, and one program has to bill them.
#
# ## Which records must stay in order?
#
# Luckily, not all records need to stay in sequence. It does not matter whether Bob's payment comes
# before Carol's, as long as Bob's own payments are read in the sequence in which he made them. So
# you give each record a [key](glossary.ipynb#key), and the producer sends all records with the same
# key to the same partition.
#
# Bob has an account at the shop. He adds 100, spends 70, adds 50 and spends 60. His balance is 100,
# then 30, then 80, then 20, so it is never negative. Billing has to see the same, because it blocks
# an account that goes below zero.


# %%
def open_shop(partitions):
    sim = mk.Simulator(seed=11)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", partitions)])
    return sim, sim.producer(client_id="shop")


def pay(keys):
    sim, shop = open_shop(partitions=2)
    for key, amount in zip(keys, [b"+100", b"-70", b"+50", b"-60"], strict=True):
        shop.send("orders", amount, key=key).result()
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
    billing.assign(billing.partitions_for("orders"))
    return sim, [int(record.value) for record in billing.poll(timeout_ms=1_000)]


sim, amounts = pay(keys=[b"bob", b"bob", b"bob", b"bob"])
Offsets(sim, title="The key is the customer")

# %% [markdown]
# All four payments are in one partition, so billing sees what really happened. **Give the same key
# to records that must stay in order.** The other partition is empty for now, and other customers
# will fill it.
#
# A colleague dislikes that empty partition, and uses the kind of payment as the key instead. The
# load is now perfectly even. What could go wrong?

# %%
from itertools import accumulate

from minikafka.lab import ask

sim, amounts = pay(keys=[b"deposit", b"out", b"deposit", b"out"])
lowest = f"The lowest balance is {min(accumulate(amounts))}."
ask("01.balance", Offsets(sim, title="The key is the kind of payment"), lowest)

# %% [markdown]
# ## How does a key find its partition?
#
# A shop has many producers on many machines, and all of them must send Carol to the same partition.
# They could share a table of customers, but it would be huge, and they would have to ask it all the
# time. Instead, each producer calculates the answer, with its *partitioner*.
#
# A function called murmur2 turns the key's bytes into a large number, its *hash*, and the same
# bytes always give the same number. The producer divides the hash by the number of partitions, and
# keeps the remainder. Carol's hash is 271,431,602, and dividing that by 3 leaves 2. So look for her
# in partition 2.

# %%
sim, shop = open_shop(partitions=3)
for item in (b"tea", b"cake"):
    for name in (b"bob", b"carol", b"alice", b"frank", b"erin"):
        shop.send("orders", item, key=name)
shop.flush()  # waits for all records that were sent
Offsets(sim, title="Five customers, three partitions")

# %% [markdown]
# Several customers can share a partition, but all orders of one customer are in the same one. A
# record without a key has no hash, so it may go anywhere. Java's *sticky* partitioner and ours keep
# one partition for about 16,000 bytes. confluent-kafka keeps it for 10 ms, and kafka-python and
# aiokafka choose for each record.
#
# ## Do the partitions get equal work?
#
# Nobody has planned who shares a partition, so it is a matter of luck. With eight customers and
# eight partitions, you might hope for one each. `LiveChart` runs a function again whenever you move
# a slider. **Move the first slider** to add customers, until the work is about even. Bob owns a
# hotel, and orders a lot, so then move the second slider until half of the orders are his.

# %%
from ipywidgets import IntSlider, SelectionSlider

from minikafka.lab import LiveChart


def load(customers, from_bob):
    sim, shop = open_shop(partitions=8)
    for number in range(400):
        name = "bob" if number < from_bob else f"customer-{number % customers}"
        shop.send("orders", b"tea", key=name.encode())
    shop.flush()
    return Offsets(sim, title="400 orders")


customers = SelectionSlider(options=[8, 20, 100, 400])
LiveChart(load, customers=customers, from_bob=IntSlider(0, max=200, step=50, description="Bob's"))

# %% [markdown]
# With only eight customers, two partitions get nothing, and two get double. With hundreds, the work
# is about even. But no hash can help with Bob, who is a [hot key](glossary.ipynb#hot-key): all his
# orders have to go to one partition, so its reader works hardest, however many partitions you add.
#
# ## What if you add partitions?
#
# One day, two partitions are too few, so you add a third while the shop is open. Kafka allows that,
# although you can never remove it again. Carol orders her cake before the change, and cancels it a
# few minutes later.

# %%
sim, shop = open_shop(partitions=2)
shop.send("orders", b"cake", key=b"carol").result()
sim.admin().create_partitions({"orders": 3})
sim.run(360_000)  # in ms; a producer looks for new partitions every five minutes
shop.send("orders", b"no cake", key=b"carol").result()
Offsets(sim, title="Before and after the topic grows")

# %% [markdown]
# Her hash is the same, but the remainder is not: `271_431_602 % 2` is 0, and `271_431_602 % 3` is
# 2. **Her key has moved, and her old records have stayed.** If the reader of partition 0 is a
# little behind, the kitchen hears the cancellation first, and then bakes the cake after all.
#
# Was Carol just unlucky? Each of a thousand customers orders once before the change, and once after
# it. `sim.records()` is a table with a row for each record, so it tells us where their orders went.

# %%
sim, shop = open_shop(partitions=2)
keys = [f"customer-{number}".encode() for number in range(1_000)]
for key in keys:
    shop.send("orders", b"old", key=key)
sim.admin().create_partitions({"orders": 3})
sim.run(360_000)
for key in keys:
    shop.send("orders", b"new", key=key)
shop.flush()

went_to = [row["partition"] for row in sim.records()]
moved = sum(went_to[i] != went_to[1_000 + i] for i in range(1_000))
ask("01.growth", f"{moved} of 1,000 keys have moved.")

# %% [markdown]
# ## How many partitions, and which key?
#
# If order matters, create enough partitions from the start: at least one for each consumer that
# will share the work on your busiest day. That is five for 500 orders per second, if a consumer
# handles 100. Even 30 or 50 partitions cost little. If it is too late for that, create a larger
# topic, and switch to it at a planned time.
#
# As the key, choose the smallest thing whose records must stay in order. Split a hot key into finer
# ones, or give it its own topic.
#
# ## Playground
#
# Six customers from two cities each order tea and cake. The key can be the order's number, its city
# or its customer. **Goal: no customer's orders are split over partitions, and no partition gets
# more than four orders.** The next cell is collapsed, because its code only connects the controls.
# Run it like any other.

# %% jupyter={"source_hidden": true}
# The code of the playground
from ipywidgets import Dropdown

from minikafka.lab import goal

CITIES = {"ann": "Oslo", "bob": "Oslo", "eve": "Oslo", "joe": "Rome", "kim": "Rome", "tom": "Rome"}


def playground(key, partitions):
    sim, shop = open_shop(partitions)
    for place, (name, city) in enumerate(CITIES.items()):
        for number, item in enumerate(("tea", "cake"), 2 * place):
            order = {"city": city, "customer": name, "number": str(number)}
            shop.send("orders", f"{name} {item}".encode(), key=order[key].encode()).result()
    chosen = [row["partition"] for row in sim.records()]
    split = [name for i, name in enumerate(CITIES) if chosen[2 * i] != chosen[2 * i + 1]]
    most = max(chosen.count(partition) for partition in chosen)
    names = ", ".join(split) or "none"
    result = f"the busiest partition has {most} orders. Customers with split orders: {names}."
    return goal(most <= 4 and not split, result, Offsets(sim, title=f"The key is the {key}"))


choice = Dropdown(options=["number", "city", "customer"])
LiveChart(playground, key=choice, partitions=IntSlider(3, min=1, max=6))

# %% [markdown]
# <details><summary>One solution</summary>
#
# `key="customer"` and `partitions=5`. The order's number spreads the work, but splits customers.
# The city keeps them together, but two cities can use only two partitions. So choose the smallest
# unit whose records must stay in order.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will try keys with a real client.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after you restart Python (the notebook's *kernel*).

# %%
from minikafka.lab import check, murmur2

# %% [markdown]
# ### 1 · Warm-up: by hand
#
# Write `partition_for` so that it chooses the same partition as Kafka's producer. You need one more
# detail: before it divides, Kafka shortens the hash with `& 0x7FFFFFFF`.


# %%
def partition_for(key: bytes, partitions: int) -> int:
    """The partition of a key in a topic with this many partitions."""
    return murmur2(key)


check("01.1", partition_for)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def partition_for(key: bytes, partitions: int) -> int:
#     return (murmur2(key) & 0x7FFFFFFF) % partitions
# ```
#
# Kafka is written in Java, which reads the highest of the hash's 32 binary digits as a minus.
# `& 0x7FFFFFFF` removes that *sign bit*, so that no key gets a negative partition.
# </details>
#
# ### 2 · In order, but spread out
#
# Many taxis report their trips to the topic `trips`, which has four partitions. Each event is a
# dictionary with `taxi`, `trip` and `what` ("starts" or "ends"). All events for one taxi must stay
# in order, and the load should be spread over more than one partition. Write `send`.
#
# Without a key, this check's producer changes its partition after only 100 bytes.


# %%
def send(producer, event: dict[str, str]):
    """Send one event to "trips"; its `what` is the value."""
    return producer.send("trips", event["what"].encode())


check("01.2", send)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def send(producer, event: dict[str, str]):
#     return producer.send("trips", event["what"].encode(), key=event["taxi"].encode())
# ```
#
# With the trip as the key, the start and end of a trip stay in order, but a taxi's trips do not.
# Return what `send` returns: its `result()` raises an error if the event was not stored.
# </details>
#
# ### 3 · Grow without moving
#
# A topic has grown from 4 to 8 partitions. Customers with a number below 1,000 existed before, and
# they must keep their partitions. New customers should use all 8. Write `place`; a producer would
# use it as `partition=place(number)`.


# %%
def place(number: int) -> int:
    """The partition of customer `number`, whose key is b"customer-<number>"."""
    return (murmur2(b"customer-%d" % number) & 0x7FFFFFFF) % 8


check("01.3", place)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def place(number: int) -> int:
#     partitions = 4 if number < 1_000 else 8
#     return (murmur2(b"customer-%d" % number) & 0x7FFFFFFF) % partitions
# ```
#
# Every producer must now know which customers existed before. That is why most teams create a new
# topic instead.
# </details>

# %% [markdown]
# ## At work
#
# A real order is more than the word "tea", but Kafka still carries only bytes. So you need a
# *serializer*, which turns your object into bytes, and every reader needs a *deserializer*, which
# turns them back. JSON is the usual first choice. The broker never checks the format, so it helps
# to name it in a *header*: a small label that travels beside the key and the value. (`real_brokers`
# starts a minikafka broker without the simulator.)

# %% tags=["needs-sockets"]
import json

from minikafka.lab import real_brokers

with real_brokers() as address:
    from confluent_kafka import Consumer, Producer

    kafka = {"bootstrap.servers": address}
    with Producer(kafka) as shop:
        value = json.dumps({"item": "cake", "price": 4}).encode()
        shop.produce("orders", value, key=b"carol", headers={"format": b"json, version 1"})

    with Consumer(kafka | {"group.id": "billing", "auto.offset.reset": "earliest"}) as billing:
        billing.subscribe(["orders"])
        record = billing.poll(timeout=30)
        if record.error():
            raise RuntimeError(record.error())
        print(record.key(), json.loads(record.value()), record.headers())

# %% [markdown]
# The hash sees only bytes too, so `b"carol"` and `b"Carol"` are two different customers. The client
# matters as well. The shop sends Carol's order with kafka-python, and the support desk cancels it
# with confluent-kafka.

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

import minikafka as mk
from minikafka.lab import has_package
from minikafka.viz import Offsets

sim = mk.Simulator()
sim.broker(num_partitions=2)
if has_package("confluent-kafka"):
    from confluent_kafka import Producer
    from kafka import KafkaProducer

    with sim.listen() as listener:
        shop = KafkaProducer(bootstrap_servers=listener.bootstrap_servers, client_id="shop")
        shop.send("orders", b"cake", key=b"carol").get(timeout=30)
        shop.close()

        settings = {"bootstrap.servers": listener.bootstrap_servers, "client.id": "support"}
        with Producer(settings) as support:
            support.produce("orders", b"no cake", key=b"carol")
    display(Offsets(sim, title="One key, two clients"))

# %% [markdown]
# One key is in two partitions, and nobody got an error. Java's client, kafka-python and aiokafka
# all use murmur2, but **by default, confluent-kafka uses a different hash.** So do many other
# clients that use its C library, librdkafka. Add `"partitioner": "murmur2_random"` to `settings`,
# and they agree.
#
# ## Summary
#
# Records stay in order only within a partition, so give the same key to records that belong
# together. The producer calculates the partition from the key's bytes. That works as long as all
# producers use the same hash, and the number of partitions does not change.
#
# You can build the broker yourself in [lesson B2](from_scratch/2_broker.ipynb).
#
# **Next:** [02 · Segments and indexes: what is on the disk](02_segments_and_indexes.ipynb)
