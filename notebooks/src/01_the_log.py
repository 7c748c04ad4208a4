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
# # 01 · The log: topics, partitions, offsets, ordering
#
# **You need:** chapter [00](00_the_whole_game.ipynb). **Time:** 40 minutes.
#
# Kafka keeps records in order, but not all of them. This chapter shows what goes wrong when a
# program expects more.
#
# ## One log, one order
#
# A topic consists of one or more logs, its [partitions](glossary.ipynb#partition). Several
# partitions let several brokers and consumers share the work.
#
# `create_topics` makes a topic, by default with one partition. `flush` waits for all records that
# were sent, and `assign` tells a consumer which partitions to read.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.viz import LogStrip

sim = mk.Simulator(seed=11)
sim.broker()
admin, producer = sim.admin(), sim.producer(client_id="shop")


def read(topic: str, partitions: int) -> list:
    """All records of a topic, in the order in which a consumer gets them."""
    found = []
    with sim.consumer(client_id="reader", auto_offset_reset="earliest") as consumer:
        consumer.assign([(topic, p) for p in range(partitions)])
        while records := consumer.poll(timeout_ms=100):
            found += records
    return found


admin.create_topics([mk.NewTopic("one")])
for letter in "abcdefgh":
    producer.send("one", letter.encode())
producer.flush()
"".join(record.value.decode() for record in read("one", 1))

# %% [markdown]
# Every reader gets this order, every time.
#
# ## Two logs, no order between them
#
# The next topic has two partitions. We write the same letters to them in turn: `a` to 0, `b` to 1,
# `c` to 0, and so on.

# %%
predict(
    "01.a",
    "A consumer reads both partitions from the beginning. In which order does it get the letters?",
    ["abcdefgh", "acegbdfh", "badcfehg"],
)

# %%
admin.create_topics([mk.NewTopic("two", partitions=2)])
for n, letter in enumerate("abcdefgh"):
    producer.send("two", letter.encode(), partition=n % 2)
    producer.flush()
letters = "".join(record.value.decode() for record in read("two", 2))
reveal("01.a", letters)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# `acegbdfh`. Each partition is in order: `aceg` and `bdfh`. This consumer returns one after the
# other. Another consumer could mix them differently.
# </details>
#
# **Kafka guarantees order only within a partition.**

# %%
LogStrip(sim.trace, topics=["two"], title="Each partition counts its own offsets")

# %% [markdown]
# Offset 2 is `e` in partition 0 (`two-0`), and `f` in partition 1. Nothing says which came first.
# Timestamps do not help, because the clocks of two machines rarely agree.
#
# ## The cost of reordering
#
# A record can have a [key](glossary.ipynb#key). Records with the same key go to the same partition.
#
# Six transfers change a bank account. Its balance is never negative: 100, 30, 80, 20, 50 and 10.
# The developer uses each transfer's number as the key.

# %%
moves = [100, -70, 50, -60, 30, -40]


def balances(topic: str, keys: list[bytes]) -> list[int]:
    """Write the transfers under these keys, read them back, and add them up in that order."""
    admin.create_topics([mk.NewTopic(topic, partitions=2)])
    for key, amount in zip(keys, moves, strict=True):
        producer.send(topic, b"%d" % amount, key=key)
        producer.flush()
    total, seen = 0, []
    for record in read(topic, 2):
        total += int(record.value)
        seen.append(total)
    return seen


balances("by-move", [b"move-%d" % number for number in range(1000, 1006)])

# %% [markdown]
# The final balance is correct. But along the way, the account seemed to be overdrawn by 130. A
# program that acts on each record would have blocked the card.
#
# **Give the same key to records that must stay in order.** Here, the right key is the account:

# %%
balances("by-account", [b"account-7"] * 6)

# %% [markdown]
# ## From a key to a partition
#
# The producer *hashes* the key: the function murmur2 computes a 32-bit number from its bytes. The
# broker is not involved.
#
# minikafka makes each of Kafka's decisions in a short function, called a
# [rule](glossary.ipynb#rule). This is the code that the producer runs:

# %%
show_rule("partition_of_key")

# %%
from minikafka.engine.producer.partitioner import murmur2, partition_of_key

customers = [b"bob", b"carol", b"alice", b"frank", b"erin", b"heidi"]
ours = [partition_of_key(name, 3) for name in customers]
print("hash of bob:", murmur2(b"bob"))
print("partitions: ", ours)

# %% [markdown]
# A partition holds many keys, but each key has only one partition. If one customer places half of
# all orders, one partition gets at least half of them. Records without a key can go anywhere: the
# producer stays with one partition for about 16 KiB, and then picks again.
#
# ## A client that disagrees
#
# Many clients in other languages use the C library librdkafka. We let it write to a topic with
# three partitions.

# %%
predict(
    "01.b",
    "Our producer and librdkafka, both with their defaults, write orders for the same six "
    "customers. For how many do they choose the same partition?",
    ["all six", "some, by chance", "none"],
)

# %%
from minikafka.lab.course.using import librdkafka_partitions

theirs = librdkafka_partitions(customers, 3) or [2, 2, 2, 2, 0, 2]  # if it is not installed
same = sum(a == b for a, b in zip(ours, theirs, strict=True))
reveal("01.b", {6: "all six", 0: "none"}.get(same, "some, by chance"))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Some, by chance: only carol. librdkafka hashes with CRC32, while Kafka's Java client and ours use
# murmur2. Together they split most customers' orders over two partitions, and report no error.
# Give librdkafka the config `partitioner=murmur2_random`, and they agree.
# </details>
#
# ## Adding partitions later
#
# You can add partitions to a topic while it is in use. You can never remove them.

# %%
predict(
    "01.c",
    "A topic with 1,000 keys grows from 2 to 3 partitions. How many keys map to a different "
    "partition from now on?",
    ["none, a key stays where it is", "about 333", "about 650"],
)

# %%
many = [b"customer-%d" % n for n in range(1_000)]
moved = sum(partition_of_key(key, 2) != partition_of_key(key, 3) for key in many)
reveal("01.c", f"about {moved // 10 * 10}")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# About 650. Two out of three keys move, because dividing by 3 gives them a different remainder.
# </details>
#
# **Existing records stay where they are.** A key that moves has its old records in one partition,
# and its new records in another. Here, carol orders a cake, the topic grows, and she cancels.

# %%
admin.create_topics([mk.NewTopic("orders", partitions=2)])
producer.send("orders", b"a cake", key=b"carol").result()
admin.create_partitions({"orders": 3})
sim.run(360_000)  # six minutes pass: a producer looks for new partitions every five
producer.send("orders", b"no cake", key=b"carol").result()
[(record.partition, record.value) for record in read("orders", 3)]

# %% [markdown]
# If the reader of partition 0 is behind, the kitchen gets the cancellation first, and then bakes
# the cake. There are three common remedies:
#
# - Create enough partitions from the start: at least one for each consumer that will share the work
#   at the busiest time. A few dozen cost little.
# - Add partitions only to topics whose records can be processed in any order.
# - Create a new, larger topic, and switch to it at a planned time.
#
# ## Try it: your own simulation
#
# Copy this cell and change it. `LiveChart` calls a function whenever a slider moves. Each line is a
# partition that gets orders. How many customers does it take to use eight partitions?

# %%
from ipywidgets import IntSlider
from plotly.graph_objects import Figure

from minikafka.lab import LiveChart


def offsets(partitions: int, customers: int) -> Figure:
    sim = mk.Simulator(seed=1)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", partitions)])
    shop = sim.producer()
    sent = [shop.send("orders", b"tea", key=b"customer-%d" % (n % customers)) for n in range(100)]
    written, lines = [each.result() for each in sent], []
    for p in range(partitions):
        here = {n: each.offset for n, each in enumerate(written) if each.partition == p}
        lines.append({"x": [*here], "y": [*here.values()], "name": f"orders-{p}",
                      "mode": "lines+markers", "marker": {"symbol": p}})  # fmt: skip
    title = f"Offsets of 100 orders (partitions: {partitions}, customers: {customers})"
    return Figure(lines, {"title": title, "xaxis_title": "order", "yaxis_title": "offset"})


LiveChart(offsets, partitions=IntSlider(3, min=1, max=8), customers=IntSlider(5, min=1, max=50))

# %% [markdown]
# <details><summary>Answer</summary>
#
# 18, with these names. A hash spreads many keys evenly, but a few keys often collide.
# </details>

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.engine.producer.partitioner import murmur2, partition_of_key
from minikafka.lab import check

# %% [markdown]
# ### 1 · By hand
#
# Write `partition_for` so that it chooses the same partition as Kafka's producer. Use `murmur2`.


# %%
def partition_for(key: bytes, partitions: int) -> int:
    """The partition of a key in a topic with this many partitions."""
    return 0


check("01.1", partition_for)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def partition_for(key: bytes, partitions: int) -> int:
#     return (murmur2(key) & 0x7FFFFFFF) % partitions
# ```
#
# Kafka clears the sign bit instead of taking the absolute value. A record without a key has no
# hash, so the producer never asks this function about it.
# </details>
#
# ### 2 · In order, but spread out
#
# Many taxis report their trips to the topic `trips`, which has four partitions. Each event is a
# dictionary with `taxi`, `trip` and `what` ("starts" or "ends"). All events for one taxi must stay
# in order, and the load should be spread over more than one partition. Write `send`.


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
    return partition_of_key(b"customer-%d" % number, 8)


check("01.3", place)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def place(number: int) -> int:
#     return partition_of_key(b"customer-%d" % number, 4 if number < 1_000 else 8)
# ```
#
# Every producer must now know which customers existed before. That is why most teams create a new
# topic instead.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **Partitions are spread over several brokers.** In this chapter, one broker has them all.
# - **A custom partitioner is a class in Java** (`partitioner.class`). Here it is a function.
#
# ## Summary
#
# Records stay in order within a partition, but not across partitions, so give related records the
# same key. The producer computes the partition from the key's hash. If you add partitions, keys
# move but old records stay. Check that all your clients use the same hash.
#
# **Next:** [09 · Groups: who reads what](09_groups.ipynb)
