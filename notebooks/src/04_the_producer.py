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
# # 04 · The producer: batching and retries
#
# Your program calls `send`, and goes on without waiting. Has Kafka stored your order now? No, it
# has not even left your machine. Run the cell and press **replay**. Each dot is an order, so watch
# what it waits for.

# %%
from minikafka.viz import Batching

Batching()

# %% [markdown]
# **You need:** chapter [01](01_the_log.ipynb). **Time:** 80 minutes, with a break.
#
# The producer works like a bus, and not like a taxi. It collects records in a
# [batch](glossary.ipynb#batch), which leaves when it is full, or when its first passenger has
# waited long enough.
#
# ## Why does one order take so long?
#
# Because `send` returns before the work is done, it cannot give you the result. It gives you a
# [future](glossary.ipynb#future), an object that will hold the result later, and the future's
# `result()` waits for the broker's [acknowledgement](glossary.ipynb#acknowledgement). Let us time a
# single tea.

# %%
import minikafka as mk

sim = mk.Simulator(seed=4)
sim.broker()
producer = sim.producer(linger_ms=5)  # Kafka's default
producer.send("orders", b"tea").result()
Batching(sim, title="One order")

# %% [markdown]
# The trip to the broker and back takes half a millisecond, but the tea spends ten times as long at
# the bus stop. The producer waits there because more orders may come. This is called *lingering*,
# and `linger.ms` sets how long it lasts. (The picture's last line shows a longer wait.
# That happens only once, because the first `send` has to wait until the topic has been created.)
#
# This time, no other order came, so the wait was wasted. Why not set it to 0?
#
# ## Why wait at all?
#
# Each message to the broker is a [request](glossary.ipynb#request), and a request costs about the
# same work whether it carries one tea or a hundred. With one order, that does not matter. But now
# the shop takes an order every three milliseconds. Each arrow in the pictures is a request, so
# count them on each side.

# %%
from ipywidgets import HBox


def shop(gap_ms=3, **settings):
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer = sim.producer(**settings)
    for _ in range(12):
        producer.send("orders", b"tea")
        sim.run(gap_ms)  # let this much time pass
    sim.run(1_000)
    return sim


HBox([Batching(shop(linger_ms=ms), title=f"linger.ms = {ms}") for ms in (0, 20)])

# %% [markdown]
# Without a wait, twelve orders need twelve requests. With a wait of 20 ms, they need only two, so
# *batching* raises the *throughput*: the records that a broker can take in a second. No order waits
# longer than 20 ms, because the time counts from a batch's **first** record.
#
# Large batches also save bytes. If you set `compression.type`, for example to `gzip`, each batch is
# compressed as a whole. Compression removes what repeats, so it can shrink a batch of similar
# orders to a fraction of its size, but it makes a single small order larger.
#
# A careful colleague wants to be sure that each order is stored, and adds `result()` to the loop.
# It seems harmless.

# %%
from minikafka.lab import ask

sim = mk.Simulator(seed=4)
sim.broker()
producer = sim.producer(linger_ms=20)
for _ in range(6):
    producer.send("orders", b"tea").result()

ask("04.careful", Batching(sim, title="result() after each send"))

# %% [markdown]
# ## What if orders come faster?
#
# A full bus has no reason to wait. A batch is full when the next record would make it larger than
# `batch.size`, which is 16 KiB by default, or about 16,000 bytes. Here, a few teas fill it. **Move
# the slider both ways**, and watch why the batches leave.

# %%
from ipywidgets import IntSlider

from minikafka.lab import LiveChart


def faster(gap_ms):
    return Batching(shop(gap_ms, linger_ms=20, batch_size=115), title="Full, or out of time?")


LiveChart(faster, gap_ms=IntSlider(3, min=1, max=12, description="ms between orders"))

# %% [markdown]
# In a busy shop the size decides, and in a quiet one the time does. So the busier you are, the less
# `linger.ms` costs you. A call of `flush()` or `close()` ends the wait too.
#
# With several partitions, each has its own batches. If they are on the same broker, their batches
# travel in one request.
#
# ## Where does a batch go next?
#
# The broker appends a batch to its log in one piece, and passes it on to a consumer in one piece
# too. `SpaceTime` draws that journey. Each machine has a row, time runs to the right, and each
# arrow is a message. Follow the three teas from `shop` to `billing`.

# %%
from minikafka.viz import SpaceTime

sim = mk.Simulator(seed=4, network=mk.Link(latency_us=2_000))  # 2 ms each way
sim.broker()
producer = sim.producer(client_id="shop", linger_ms=10)
producer.partitions_for("orders")  # connect before the first order
billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
billing.assign([("orders", 0)])
billing.position(("orders", 0))  # connect too
start_ms = sim.now / 1_000
for _ in range(3):
    producer.send("orders", b"tea")
billing.poll(timeout_ms=100)
SpaceTime(sim, since_ms=start_ms, title="One batch, from the shop to billing")

# %% [markdown]
# Billing asks before the batch has left, so the broker lets its fetch wait. Then one request brings
# all three teas, the broker acknowledges them, and the same 91 bytes go on to billing. So billing
# waits for the shop's `linger.ms` too. [Chapter 05](05_the_fetcher.ipynb) is about that fetch, and
# [chapter 06](06_replication.ipynb) explains the marks `LEO` and `HW`.
#
# ## Can waiting be faster?
#
# You would think that `linger.ms` = 0 at least gives each order the lowest
# [latency](glossary.ipynb#latency), the time from `send` to its acknowledgement. Let us move the
# broker to another city, 10 ms away, and send an order every millisecond.


# %%
def rush(orders=60, distance_ms=10, **settings):
    sim = mk.Simulator(seed=4, network=mk.Link(latency_us=distance_ms * 1_000))
    sim.broker()
    producer = sim.producer(**settings)
    producer.partitions_for("orders")  # connect before the rush
    sim.run(500)
    for _ in range(orders):
        producer.send("orders", b"tea")
        sim.run(1)
    sim.run(2_000)
    return sim


Batching(rush(orders=12, linger_ms=0), title="A distant broker")

# %% [markdown]
# The sixth order waits, although `linger.ms` is 0. A producer lets only five requests wait for an
# answer from one broker (`max.in.flight.requests.per.connection`). Such a request is *in flight*,
# and each grey bar is one. Each of the first five teas left in its own request, so the others must
# wait until the first answer is back.
#
# Could a short `linger.ms` help, by putting more teas into each of the five requests?
# `sim.records()` has a row for each record, with its latency, so we can try several waits and plot
# the slowest order of each run. Find the lowest point, and then **move the broker closer**.

# %%
from minikafka.viz import Chart


def curve(distance_ms):
    waits = [0, 1, 2, 3, 4, 6, 8, 10, 15, 20]
    runs = [rush(distance_ms=distance_ms, linger_ms=ms) for ms in waits]
    slowest = [max(row["latency_ms"] for row in sim.records()) for sim in runs]
    chart = Chart(layout={"xaxis_title": "linger.ms", "yaxis_title": "the slowest order (ms)"})
    chart.update_layout(title=f"The broker is {distance_ms} ms away")
    return chart.add_scatter(x=waits, y=slowest)


LiveChart(curve, distance_ms=IntSlider(10, max=20, continuous_update=False))

# %% [markdown]
# **At a distance of 10 ms, a wait of 4 ms is faster than none.** An answer needs 20 ms, 10 each
# way. If a request leaves every 4 ms, the first answer is back just when the sixth request is
# ready, but with 1 ms, the five are still used up too soon. Above 4 ms, a longer wait saves
# requests, but makes the orders slower. The closer the broker is, the shorter the best wait
# becomes. These times are simulated, so measure your own brokers.
#
# ## What if the broker is down?
#
# The shop keeps selling, and `send` keeps accepting orders, because the producer holds each batch
# until it is acknowledged, and tries again by itself. But that cannot go on for ever. All those
# batches share `buffer.memory`, which is 32 MiB by default. We give them room for three batches,
# and kill the broker that has the topic, in a cluster of two. (The mark `//` means that the picture
# leaves out some time.)


# %%
def outage(down_ms, orders):
    sim = mk.Simulator(seed=4)
    sim.cluster(brokers=2, controllers=1)
    producer = sim.producer(batch_size=1_000, buffer_memory=3_000)
    producer.send("orders", b"tea").result()
    broker = sim.leader_of("orders")
    broker.kill()
    sim.call_later(down_ms, broker.restart)
    for _ in range(orders):
        sim.run(20)
        producer.send("orders", b"a large order".ljust(400))
    producer.flush()  # waits until no record is left in the producer
    return sim


Batching(outage(down_ms=300, orders=8), title="The broker is down for a moment")

# %% [markdown]
# The broker is back after 300 ms, but the cluster accepts it only after 9 s ([chapter
# 08](08_failover.ipynb)).
#
# When the memory is used up, `send` *blocks*: it does not return until there is room again. That
# slows your program down to the broker's pace, and is called *back pressure*. If there is still no
# room after `max.block.ms`, which is one minute, `send` raises `mk.KafkaError`. If the producer can
# reach no broker at all, it forgets where the topic is, so `send` blocks even while there is room.
#
# Trying again has a risk: if only the acknowledgement was lost, the broker gets the same batch
# twice. So the producer numbers its batches, and the broker ignores a repeat. Such an [idempotent
# producer](glossary.ipynb#idempotence) writes no *duplicates*.
#
# That outage was short, and every order arrived. But the producer tries for only two minutes
# (`delivery.timeout.ms`), and the next outage lasts three. Our program calls `flush()`, and sees no
# error.

# %%
ask("04.outage", Batching(outage(down_ms=180_000, orders=2), title="A long outage"))

# %% [markdown]
# ## Playground
#
# We are back in the rush, with 60 orders and a broker that is 10 ms away. **Goal: every order is
# acknowledged within 30 ms, with at most 8 requests.** Try each slider alone first. Why is neither
# enough?

# %% jupyter={"source_hidden": true}
# The code of the playground
from minikafka.lab import goal


def playground(linger_ms, batch_size):
    sim = rush(linger_ms=linger_ms, batch_size=batch_size)
    slow_ms = max(row["latency_ms"] for row in sim.records())
    sent = [type(event.what.body).__name__ for event in sim.trace.of("sent")]
    requests = sent.count("ProduceRequest")
    result = f"the slowest order took {slow_ms:.1f} ms, with {requests} requests."
    return goal(slow_ms < 30 and requests <= 8, result, Batching(sim))


LiveChart(
    playground,
    linger_ms=IntSlider(0, min=0, max=30),
    batch_size=IntSlider(120, min=100, max=300, step=20),
)

# %% [markdown]
# <details><summary>One solution</summary>
#
# `linger_ms=8` and `batch_size=200`. The round trip takes 20 ms, so an order may wait less than 10.
# Eight requests for 60 orders need batches of eight orders, and small batches are full before that.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will see a real producer write a duplicate.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: linger
#
# Let a batch wait for more records, but only while waiting can help. The producer asks this rule
# when it opens a batch. It asks again when the batch `is_full`, when another record `needs_memory`,
# or when the program `is_flushing`. The check runs a producer with your rule.


# %%
def ready_after_ms(linger_ms, is_full, needs_memory, is_flushing):
    """How long after its first record a batch is ready to be sent. 0 means at once."""
    return linger_ms


check("04.1", rule=ready_after_ms)

# %%
show_rule("ready_after_ms", folded=True)

# %% [markdown]
# ### 2 · Goal: few requests, low latency
#
# A larger shop sends about 1,060 records in 100 ms. Each takes about 110 bytes in a batch. Its
# broker is 2 ms away. Find settings that need **at most 10 requests** and keep **p99 under 20 ms**,
# which means that 99 of 100 records are acknowledged within that time. This time, calculate first:
# how many records and bytes must one batch hold? Leave some room, because they arrive at random
# times.

# %%
settings = {"linger_ms": 5, "batch_size": 4_000}

check("04.2", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"linger_ms": 15, "batch_size": 16_384}
# ```
#
# These records fill 16 KiB in about 14 ms. One of the two settings must close a batch after about
# that time, and the other may be larger.
# </details>
#
# ### 3 · Back pressure
#
# Write `send_all` so that it sends every value to the topic `log`, in order. The producer has
# little memory and a short `max.block.ms`. The broker is down for a while, so `send` can raise
# `mk.KafkaError`. A future's `result()` raises it too, if the producer has given up. Do not lose a
# value, and do not send one twice. If a value cannot be stored, because it is too large or the
# broker stays down, raise the error.


# %%
def send_all(producer, values: list[bytes]) -> None:
    """Return only when all are stored."""
    for value in values:
        producer.send("log", value)


check("04.3", send_all)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def send_all(producer, values: list[bytes]) -> None:
#     futures = []
#
#     def wait() -> None:
#         for future in futures:
#             future.result()  # raises if the producer gave up, or the broker refused
#         futures.clear()
#
#     for value in values:
#         try:
#             futures.append(producer.send("log", value))
#         except mk.KafkaError:  # not accepted, so it is safe to send again
#             wait()  # frees the memory
#             futures.append(producer.send("log", value))  # a second error is final
#     wait()
# ```
#
# Calling `result()` after each `send` is correct too, but slow. A loop that retries until `send`
# succeeds never ends for a record that is too large. And `flush` instead of `wait` would hide the
# records that have timed out. After an error, some of the values may be stored, so the caller must
# expect duplicates if it starts again.
# </details>

# %% [markdown]
# ## At work
#
# confluent-kafka's `Producer` returns no future. You give `produce` a *delivery callback* instead,
# and the client calls it with the *delivery report*, but only while you are inside `poll` or
# `flush`. **Without it, you get no error when an order is lost.**
#
# We sell five teas and a cake. The connection breaks while the cake's acknowledgement is on its
# way.

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

import minikafka as mk
from minikafka.lab import has_package
from minikafka.viz import Batching

sim = mk.Simulator()
sim.broker()
settings = {"client.id": "shop", "log_level": 0}
if has_package("confluent-kafka"):
    from confluent_kafka import Producer

    with sim.listen() as listener:
        kafka = {"bootstrap.servers": listener.bootstrap_servers}
        with Producer(kafka | settings) as producer:
            for _ in range(5):
                producer.produce("orders", b"tea")
            producer.flush()
            sim.network.set_link("broker-1", "shop", mk.Link(loss=1))  # loses every answer
            try:
                producer.produce("orders", b"cake", on_delivery=lambda error, _: print(error))
                sim.run_until(lambda: sim.trace.of("dropped"), 30_000)  # until one is lost
            finally:
                sim.network.set_link("broker-1", "shop", mk.Link())
    display(Batching(sim, title="A real producer retries"))

# %% [markdown]
# ### Duplicate messages
#
# The teas share a batch. The callback gets no error (`None`), but the cake is **written twice**,
# because this client's idempotence is off by default. Its retry can even arrive after a later order
# with the same key, because `max.in.flight.requests.per.connection` is above 1. Add
# `"enable.idempotence": True` to `settings`, and there is one cake.
#
# To survive a broker's death, use **3, 2 and `all`** ([chapter 06](06_replication.ipynb)). Create
# the topic with three copies (`replication.factor`), of which two must be up to date
# (`min.insync.replicas`). `acks=all` waits for every up-to-date copy, but `acks=1` only for the
# leader.
#
# | setting | Java | confluent-kafka | kafka-python 3 | aiokafka |
# |---|---|---|---|---|
# | `acks` | all | all | all | **1** |
# | `enable.idempotence` | on | **off** | on | **off** |
#
# kafka-python 2 still has `acks=1`, and idempotence off.
#
# ### Callbacks, large messages and forks
#
# - Call `producer.poll(0)` after each `produce`, and while the shop is idle, so that the callbacks
#   run. At the end, call `flush` until it returns 0.
# - Keep each order on your own disk until its callback has run, because a killed producer loses
#   what it holds.
# - Catch `KafkaException`, which `produce` raises for a message that is too large. To send more
#   than 1 MB, increase the producer's `message.max.bytes` and the topic's `max.message.bytes`.
# - Create the producer *after* a fork, in each worker of gunicorn or Celery. A fork does not copy
#   the threads that send, so an inherited producer sends nothing, and `flush` hangs.
#
# <details><summary>The other settings of this chapter differ too</summary>
#
# | setting | Java | confluent-kafka | kafka-python 3 | aiokafka |
# |---|---|---|---|---|
# | `linger.ms` | 5 ms | 5 ms | 0 ms | 0 ms |
# | `batch.size` | 16 KiB | 1 MB | 16 KiB | `max_batch_size`: 16 KiB |
# | `max.in.flight.requests.per.connection` | 5 | 1,000,000 | 5 | – |
# | `delivery.timeout.ms` | 2 min | 5 min | 2 min | – |
# | `buffer.memory` | 32 MiB | – | – | – |
# | `max.block.ms` | 1 min | – | 1 min | – |
# | `max.request.size` | 1 MiB | `message.max.bytes`: 1 MB | 1 MiB | 1 MiB |
#
# A dash means that there is no such setting. confluent-kafka's `produce` never blocks. When 100,000
# records are waiting, it raises `BufferError`, and you call `poll` and try again. When Java's
# `send` gives up, it returns a failed future instead of raising the error.
# </details>
#
# ## Summary
#
# `send` only puts a record into a batch, which leaves when it is full or when `linger.ms` is over.
# The producer retries by itself, but not for ever, so an order is safe only when its future or its
# callback says so. For a topic that matters, remember 3, 2 and `all`, and turn idempotence on.
#
# You can build this producer yourself in [lesson B3](from_scratch/3_batching.ipynb).
#
# **Next:** [05 · The fetcher: how a consumer reads](05_the_fetcher.ipynb)
