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
# Kafka keeps records in order, but only within a partition. This chapter shows what goes wrong when
# a program expects more, and how a key finds its partition.
#
# **After this chapter you can**
#
# - say which records stay in order, and show a run that proves it,
# - choose a key that keeps related records in order,
# - compute a key's partition by hand, and name a client that computes it differently,
# - predict what happens to keys when a topic grows.
#
# The cells build on each other. To begin further down, or after a kernel restart, select a cell and
# choose **Run ▸ Run All Above Selected Cell** first.

# %% [markdown]
# ## One log, one order
#
# A *log* is a list that grows at one end. A *topic* consists of one or more logs, called its
# *partitions*. We write eight letters to a topic with one partition, and read them back.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.viz import LogStrip

sim = mk.Simulator(seed=11)
broker = sim.broker()
admin, producer = sim.admin(), sim.producer(client_id="writer")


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
# Every reader gets this order, every time. Each record has a fixed position, its *offset*: `a` is
# at offset 0 and `h` at offset 7. Nothing can be inserted between them.
#
# ## Two logs, no order between them
#
# The next topic has two partitions. We still write the letters in alphabetical order, but we
# alternate between the partitions: `a` goes to 0, `b` to 1, `c` to 0, and so on.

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
# `acegbdfh`. Each partition is in order: `aceg` and `bdfh`. This consumer fetches both partitions.
# It returns the first one's records, then the second's. A consumer with other limits or a
# slower network would mix them differently.
# </details>
#
# **Kafka guarantees order only within a partition.**

# %%
LogStrip(
    sim.trace,
    topics=["two"],
    title="Which of these came first?",
    settings="Topic two; writer sends a to h, to 0 and 1 in turn",
    look_for=[
        ("two-0 open", "two-0 holds a, c, e and g", "at offsets 0 to 3."),
        ("two-1 open", "two-1 holds b, d, f and h", "at the same offsets."),
    ],
    caption="seed 11",
)

# %% [markdown]
# Step through the run. Offset 2 is `e` in `two-0` and `f` in `two-1`, because each partition counts
# its own offsets. Timestamps do not help: the clocks of two machines rarely agree.
#
# | term | meaning | in Python |
# |---|---|---|
# | topic | a name for one or more logs | `mk.NewTopic("orders", partitions=2)` |
# | partition | one of these logs, numbered from 0 | `record.partition` |
# | offset | a record's position in its partition, counted from 0 | `record.offset` |
# | batch | records that are sent, stored and read together | |
# | key | optional bytes that say which records belong together | `record.key` |
#
# ## The cost of reordering
#
# Money moves into and out of a bank account. The balance is never negative: after each transfer in
# turn, it is 100, 30, 80, 20, 50 and 10. Every transfer has a number, and the developer uses it as
# the key.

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


by_move = balances("by-move", [b"move-%d" % number for number in range(1000, 1006)])
by_move

# %% [markdown]
# The final balance of 10 is correct. But along the way, the account seemed to be overdrawn by 130.
# A program that acts on each record would have blocked the card and sent a warning letter. Later
# records cannot undo that.
#
# **Give the same key to records that must stay in order.** Here, the right key is the account:

# %%
by_account = balances("by-account", [b"account-7"] * 6)
by_account

# %% [markdown]
# ## From a key to a partition
#
# How does a key always reach the same partition? The producer *hashes* it: murmur2 computes a
# 32-bit number from the key's bytes. The broker is not involved.
#
# minikafka makes each decision in a short function, called a *rule*. This is the code that the
# producer runs:

# %%
show_rule("partition_of_key")

# %%
from minikafka.engine.producer.partitioner import murmur2, partition_of_key

names = [b"bob", b"carol", b"alice", b"frank"]
for name in names:
    hashed = murmur2(name)
    positive = hashed & 0x7FFF_FFFF
    print(f"{name.decode():6} {hashed:08x} -> {positive:10} % 2 = {positive % 2}")

# %% [markdown]
# Customers share partitions: a partition holds many keys, but each key has only one partition, so
# one key's load cannot be spread. If one customer places half of all orders, one partition gets at
# least half of them, however many partitions there are.

# %%
import plotly.graph_objects as go

from minikafka.viz.plots import Chart
from minikafka.viz.theme import LIGHT

many = [b"customer-%d" % n for n in range(1_000)]
uniform = [partition_of_key(name, 6) for name in many]
skewed = uniform + [partition_of_key(b"star", 6)] * len(many)
Chart(
    [
        go.Bar(name=name, x=list(range(6)), y=[where.count(p) for p in range(6)],
               marker={"color": LIGHT["write"], "pattern": {"shape": shape}})
        for name, where, shape in (("1,000 customers, one order each", uniform, ""),
                                   ("plus one customer with 1,000 orders", skewed, "/"))
    ],
    layout={"title": "How evenly does a hash spread keys?", "barmode": "group",
            "xaxis": {"title": "partition", "dtick": 1}, "yaxis": {"title": "records"},
            "height": 320, "legend": {"orientation": "h", "y": 1.12}},
)  # fmt: skip

# %% [markdown]
# A record without a key can go to any partition. But the producer does not switch partitions for
# each record. It stays with one for `batch.size` bytes (16 KiB by default, 1,000 bytes here), and
# then picks one at random. This is called *sticky* partitioning. A full batch is a little smaller
# than `batch.size`, so a partition usually gets two batches in a row. Over time, the records are
# still spread evenly, and they need fewer requests. Here are 40 clicks of 100 bytes each:

# %%
admin.create_topics([mk.NewTopic("clicks", partitions=3)])
clicker = sim.producer(client_id="clicker", batch_size=1_000, linger_ms=50)
for n in range(40):
    clicker.send("clicks", b"%0100d" % n)
    sim.run(1)
clicker.flush()
batches = [(e.what["partition"], e.what["last_offset"] - e.what["base_offset"] + 1)
           for e in sim.trace.of("append") if e.what["topic"] == "clicks"]  # fmt: skip
batches  # (partition, records)

# %% [markdown]
# Eight records fill a batch. The batches with one record had just been opened when a full batch was
# sent to the same broker, so they went with it. `flush` sent the last five records.
#
# ## A client that disagrees
#
# The producer alone chooses the partition. What happens when a program in another language writes
# to the same topic? We try librdkafka, the C library behind many non-Java clients, with three
# partitions and six customers.

# %%
predict(
    "01.b",
    "Our producer and librdkafka, both with their defaults, write orders for the same six "
    "customers. For how many do they choose the same partition?",
    ["all six", "some, by chance", "none"],
)

# %%
from minikafka.lab.librdkafka import has_librdkafka

guests = [b"bob", b"carol", b"alice", b"frank", b"erin", b"heidi"]


def places(address: str, **configs: str) -> list[int]:
    """Which partitions librdkafka chooses for the customers."""
    import confluent_kafka

    found = {}
    client = confluent_kafka.Producer({"bootstrap.servers": address, "log_level": 0, **configs})
    for guest in guests:
        client.produce(
            "orders",
            b"tea",
            key=guest,
            on_delivery=lambda _, m: found.update({m.key(): m.partition()}),
        )
    client.flush(10)
    return [found[guest] for guest in guests]


# %%
ours = [partition_of_key(guest, 3) for guest in guests]
if has_librdkafka(otherwise="It uses the result of an earlier run."):
    with mk.local_broker() as real:
        with mk.Admin(real.address) as real_admin:
            real_admin.create_topics([mk.NewTopic("orders", partitions=3)])
        theirs = places(real.address)
        agreed = places(real.address, partitioner="murmur2_random")
else:
    theirs, agreed = [2, 2, 2, 2, 0, 2], ours
same = sum(a == b for a, b in zip(ours, theirs, strict=True))
reveal("01.b", {6: "all six", 0: "none"}.get(same, "some, by chance"))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Some, by chance: only carol goes to the same partition. librdkafka hashes with CRC32
# (`consistent_random`), while Kafka's Java client and ours use murmur2. If a Java program and a C
# program write to one topic, they split most customers' orders over two partitions. Neither reports
# an error.
# </details>
#
# The `partitioner=murmur2_random` config makes them agree. These are the partitions chosen by our
# producer, by librdkafka with its defaults, and by librdkafka with this config:

# %% jupyter={"outputs_hidden": true}
ours, theirs, agreed

# %% [markdown]
# ## Adding partitions later
#
# Business is good, and two partitions are no longer enough. You can add partitions to a topic while
# it is in use. You can never remove them.

# %%
predict(
    "01.c",
    "A topic with 1,000 keys grows from 2 to 3 partitions. How many keys map to a different "
    "partition from now on?",
    ["none, a key stays where it is", "about 333", "about 650"],
)

# %%
moved = sum(partition_of_key(key, 2) != partition_of_key(key, 3) for key in many)
reveal("01.c", f"about {moved // 10 * 10}")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# About 650. Two out of three keys move, because dividing by 3 gives them a different remainder.
# </details>
#
# **Existing records stay where they are.** A key that moves therefore has its old
# records in one partition and its new records in another, and Kafka guarantees no order between
# them. In the next cell, carol orders a cake, the topic grows, and she cancels the order.

# %%
admin.create_topics([mk.NewTopic("orders", partitions=2)])
first = producer.send("orders", b"a cake", key=b"carol").result()
for _ in range(5):
    producer.send("orders", b"tea", key=b"bob")
producer.flush()
admin.create_partitions({"orders": 3})
while len(producer.partitions_for("orders")) < 3:  # metadata is refreshed every five minutes
    sim.run(60_000)
second = producer.send("orders", b"no cake", key=b"carol").result()
(first.partition, first.offset), (second.partition, second.offset)

# %% [markdown]
# Two consumers share the work. One reads partitions 0 and 1, but it is busy and polls late. The
# other reads only partition 2.

# %%
busy = sim.consumer(client_id="busy", auto_offset_reset="earliest", max_poll_records=1)
idle = sim.consumer(client_id="idle", auto_offset_reset="earliest")
busy.assign([("orders", 0), ("orders", 1)])
idle.assign([("orders", 2)])
received = [(r.key.decode(), r.value.decode()) for r in idle.poll(timeout_ms=1_000)]
while records := busy.poll(timeout_ms=1_000):
    received += [(r.key.decode(), r.value.decode()) for r in records if r.key == b"carol"]
received

# %%
LogStrip(
    sim.trace,
    topics=["orders"],
    title="What happens to a key when its topic grows?",
    settings="Topic orders, two partitions, then three; carol’s key moves from 0 to 2",
    look_for=[
        ("orders-0 open", "carol’s order stays in orders-0,", "at offset 0."),
        ("orders-2 open", "Her cancellation goes to orders-2.", "It is read first."),
    ],
    caption="seed 11",
)

# %% [markdown]
# The kitchen gets the cancellation first, and then bakes the cake. There are three common remedies:
#
# - Create enough partitions from the start. A few dozen cost little.
# - Add partitions only to topics whose records can be processed in any order.
# - Create a new, larger topic, and switch to it at a planned time.
#
# [Chapter 02](02_segments_and_indexes.ipynb) looks at the files in which a log is stored.
#
# ## Try it: sliders for your own simulation
#
# `LiveChart` calls a function whenever an ipywidgets control changes, and shows the plotly figure
# that it returns. An unused partition has no line. How many customers does it take to use eight?
# Copy the cell and change it. The sliders need Jupyter; on the website, edit their first numbers
# and run the cell.

# %%
import plotly.graph_objects as go
from ipywidgets import IntSlider

from minikafka.lab.live import LiveChart


def offsets(partitions: int, customers: int) -> go.Figure:
    sim = mk.Simulator(seed=1)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", partitions)])
    till, pick, sent = sim.producer(), sim.random_for("customers").randrange, []
    for _ in range(100):
        sent.append(till.send("orders", b"tea", key=b"customer-%d" % pick(customers)))
    written, lines = [future.result() for future in sent], []
    for p in range(partitions):
        here = {n: each.offset for n, each in enumerate(written) if each.partition == p}
        lines.append(go.Scatter(x=[*here], y=[*here.values()], name=f"orders-{p}", marker_symbol=p,
                                mode="lines+markers"))  # fmt: skip
    title = f"Offsets of 100 orders (partitions: {partitions}, customers: {customers})"
    return go.Figure(lines, {"title": title, "xaxis_title": "order", "yaxis_title": "offset"})


LiveChart(offsets, partitions=IntSlider(3, min=1, max=8), customers=IntSlider(5, min=1, max=50))

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.engine.producer.partitioner import murmur2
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
# Kafka clears the sign bit instead of taking the absolute value. The absolute value of the smallest
# 32-bit number does not fit into 32 bits, so Java would return a negative partition.
# </details>
#
# ### 2 · In order, but spread out
#
# Many taxis report their trips to the topic `trips`, which has four partitions. Each event is a
# dictionary with `taxi`, `trip` and `what` ("starts" or "ends"). All events for one taxi must stay
# in order, and the load should be spread over more than one partition. Write `send`.


# %%
def send(producer: mk.Producer, event: dict[str, str]) -> None:
    """Send one event to "trips"; its `what` is the value."""
    producer.send("trips", event["what"].encode())


check("01.2", send)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def send(producer: mk.Producer, event: dict[str, str]) -> None:
#     producer.send("trips", event["what"].encode(), key=event["taxi"].encode())
# ```
#
# With the trip as the key, the start and end of a trip stay in order, but a taxi's trips do not.
# </details>
#
# ### 3 · Grow without moving
#
# A topic has grown from 4 to 8 partitions. Customers with a number below 1,000 existed before, and
# they must keep their partitions. New customers should use all 8. Write `place`; a producer would
# use it as `partition=place(number)`.


# %%
from minikafka.engine.producer.partitioner import partition_of_key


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
# - **The hash is the same.** A test checks that keys go where Kafka's Java client sends them.
# - **Partitions are spread over several brokers**, so that clients can read and write in parallel.
#   In this chapter, one broker hosts them all.
# - **A slow broker gets fewer keyless records.** Both Kafka's producer and ours prefer partitions
#   with few waiting batches. You cannot see that with one broker.
# - **Consumers are slow to see new partitions**: it can take five minutes (`metadata.max.age.ms`).
#   With the default `auto.offset.reset=latest`, a consumer starts at the end of the new partition
#   and misses its first records.
# - **Retries can break the order within a partition**, if a batch fails and the next one succeeds.
#   An idempotent producer, the default in Kafka and here, prevents that: it numbers its batches,
#   and the broker accepts them only in order.
# - **A custom partitioner is a class in Java** (`partitioner.class`). Here it is a function:
#   `Producer(partitioner=…)` calls it with the topic, key, value and partitions.
#
# ## Summary
#
# Records stay in order within a partition, but not across partitions, so give related records the
# same key. The producer computes the partition from the key's hash. If you add partitions, keys
# move but old records stay. Check that all your clients use the same hash.
#
# **Next:** [02 · Segments and indexes: what is on the disk](02_segments_and_indexes.ipynb)
