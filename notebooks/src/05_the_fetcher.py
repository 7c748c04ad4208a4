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
# # 05 · The fetcher: how a consumer reads
#
# The billing service wants new orders, but Kafka never calls anybody, so the service has to *pull*
# them. Where does it begin, and how often should it ask? Run the cell and press **replay**. Each
# dot is an order, and each blue box is one question.

# %%
from minikafka.viz import Fetching

Fetching()

# %% [markdown]
# **You need:** chapter [04](04_the_producer.ipynb). **Time:** 75 minutes, with a break.
#
# Such a question is called a [fetch](glossary.ipynb#fetch), and the part of the consumer that asks
# is the *fetcher*. The boxes are wide because the broker waits on purpose before it answers, and we
# will soon see why. First, the consumer must choose where to start, because every fetch says, "Give
# me the records, starting at this offset."
#
# ## Does a new consumer read from the beginning?
#
# You have just written the billing service. The topic is full of orders, you start your program,
# and your consumer gets no messages, and no error. Nearly everybody meets this on their first day.
#
# Here are three orders that were written before billing started, and a cake that comes afterwards.
# We try two values of the setting `auto.offset.reset`.

# %%
import minikafka as mk

ORDERS = ("orders", 0)  # a topic, and one of its partitions


def open_shop(*orders):
    sim = mk.Simulator(seed=5)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    shop = sim.producer(client_id="shop", linger_ms=0)
    shop.partitions_for("orders")  # connect before the first order
    for order in orders:
        shop.send("orders", order).result()
    return sim, shop


def start_billing(sim, auto_offset_reset="earliest", **settings):
    billing = sim.consumer(client_id="billing", auto_offset_reset=auto_offset_reset, **settings)
    billing.assign([ORDERS])
    return billing


# %%
from ipywidgets import HBox

from minikafka.viz import Offsets


def first_start(reset):
    sim, shop = open_shop(b"tea", b"pie", b"jam")
    billing = start_billing(sim, auto_offset_reset=reset)
    billing.position(ORDERS)  # billing asks the broker where to start
    shop.send("orders", b"cake").result()
    return Offsets(sim, title=reset)


HBox([first_start("earliest"), first_start("latest")])

# %% [markdown]
# With `latest`, billing starts at the end of the log, so it will get the cake, but never the three
# older orders. **That is the default.** It suits a screen that shows what is happening right now. A
# program that must see every order needs `earliest`. That is why the earlier chapters always set
# it. A third value, `none`, makes `poll` raise an error, so that you can decide yourself.
#
# The name says "reset" because the setting applies whenever a consumer has no valid position, and
# not only on its first day. Suppose that billing was down for a week, and wants to continue at
# offset 1, so it sets its position with `seek`. (There is also `seek_to_beginning`.) But during
# that week, [retention](glossary.ipynb#retention) has deleted the oldest records. Billing's
# position is now *out of range*.

# %%
from minikafka.lab import ask

SIX = b"tea", b"pie", b"jam", b"bun", b"egg", b"fig"

sim, shop = open_shop(*SIX)
sim.admin().delete_records({ORDERS: 3})  # all records before this offset
billing = start_billing(sim, auto_offset_reset="latest")
billing.seek(ORDERS, 1)
billing.poll(timeout_ms=800)
ask("05.pause", Offsets(sim, title="Billing comes back"))

# %% [markdown]
# ## What if there is nothing to read?
#
# Billing has caught up, and wants the next order. How often should it ask? If it asks a thousand
# times a second, nearly every answer is "nothing yet". If it asks once a second, a customer may
# wait for that whole second.
#
# Kafka's way out is *long polling*: when there is nothing to send, the broker does not answer yet.
# It keeps the fetch until an order comes, but for at most `fetch.max.wait.ms`, which is half a
# second. Here, the order comes after 1.3 seconds.

# %%
sim, shop = open_shop()
billing = start_billing(sim, fetch_max_wait_ms=500)  # Kafka's default
sim.call_later(1_300, lambda: shop.send("orders", b"tea"))
billing.poll(timeout_ms=5_000)
Fetching(sim, title="Billing waits for an order")

# %% [markdown]
# Twice, the time runs out and the broker answers with nothing, so billing asks again. But look at
# the last box: **the tea ends the wait at once**. People often make `fetch.max.wait.ms` smaller,
# because they hope to get their orders sooner. Try 50: the tea comes no sooner, and it now takes 26
# fetches instead of three.
#
# ## Is one order worth a trip?
#
# In a busy shop, that quick answer has a price. Each order ends a wait, so each costs a fetch of
# its own, and the broker may have hundreds of such readers. So a consumer can say, "Do not answer
# until you have `fetch.min.bytes` for me." The default is 1 byte. A batch with one tea has 71
# bytes, so if we ask for 200, the broker waits for three teas.


# %%
def serve(times_ms, **settings):
    sim, shop = open_shop()
    billing = start_billing(sim, **settings)
    for ms in times_ms:
        sim.call_later(ms, lambda: shop.send("orders", b"tea"))
    orders = []
    while len(orders) < len(times_ms):
        orders += billing.poll(timeout_ms=1_000)
    return sim


times_ms = [10, 20, 30, 40, 50, 60]
runs = {size: serve(times_ms, fetch_min_bytes=size) for size in (1, 200)}
HBox([Fetching(run, title=f"fetch.min.bytes = {size}") for size, run in runs.items()])

# %% [markdown]
# Now three orders share a fetch, but the first of them has to wait for the third. As with
# `linger.ms`, you send fewer requests, but the orders wait longer. By day, that wait is short. But
# at night, the third order may never come.

# %%
sim = serve([300], fetch_min_bytes=200, fetch_max_wait_ms=500)
ask("05.night", Fetching(sim, title="One order at night"))

# %% [markdown]
# ## Does each poll send a fetch?
#
# Billing works slowly, so it wants only two orders at a time, and sets `max.poll.records` to 2. It
# is natural to think that the consumer now asks the broker for two. Six orders are waiting, so
# count the fetches.


# %%
def work(sim, **settings):
    billing = start_billing(sim, **settings)
    while billing.poll(timeout_ms=200):
        sim.run(10)  # the program works on the records
    return sim


sim, shop = open_shop(*SIX)
Fetching(work(sim, max_poll_records=2), title="Six orders, two at a time")

# %% [markdown]
# One fetch has brought all six. They wait in the consumer's memory, which is the lower row of
# boxes, and `poll` hands them out from there. So **`max.poll.records` limits what your program gets
# at once, and not what is fetched**.
#
# ## How much can one fetch bring?
#
# If billing is a million orders behind, it cannot take them all into its memory. So a fetch has a
# limit too, in bytes: a response has at most `max.partition.fetch.bytes` from each partition, which
# is 1 MiB by default. We make it tiny, and the picture draws it as a line. An order that would
# cross the line stays in the log for the next fetch. **Move the slider** down to 50, which is less
# than one order, and see whether billing still gets anything. (The mark `//` means that the picture
# leaves out some time.)

# %%
from ipywidgets import IntSlider

from minikafka.lab import LiveChart


def limited(max_partition_fetch_bytes):
    sim, _ = open_shop(*SIX)
    work(sim, max_partition_fetch_bytes=max_partition_fetch_bytes)
    return Fetching(sim, title="A small limit")


LiveChart(limited, max_partition_fetch_bytes=IntSlider(150, min=50, max=450, step=50))

# %% [markdown]
# Even at 50 bytes, billing gets its orders, because the broker always sends the first batch whole,
# however large it is. Otherwise, one large order would block its partition for ever. You can also
# see that the consumer thinks ahead: it sends the next fetch while your program still works on the
# last one.
#
# Now put both limits together.

# %%
sim, _ = open_shop()
with sim.producer(client_id="shop") as shop:
    for batch in SIX[:3], SIX[3:]:
        for order in batch:
            shop.send("orders", order)
        shop.flush()  # ends the batch

work(sim, max_partition_fetch_bytes=1, max_poll_records=1)
ask("05.tiny", Fetching(sim, title="The smallest limits"))

# %% [markdown]
# ## Playground
#
# The shop has a rush of 13 orders, and one more comes later. **Goal: deliver every order within 40
# ms, with at most 7 fetches.** Empty fetches count too.

# %% jupyter={"source_hidden": true}
# The code of the playground
from minikafka.lab import goal


def playground(**settings):
    sim = serve([*range(5, 70, 5), 190], **settings)
    sent = [type(event.what.body).__name__ for event in sim.trace.of("sent")]
    fetches = sent.count("FetchRequest") - 1  # the last one still waits
    slow_ms = max(row["latency_ms"] for row in sim.reads())
    result = f"billing needed {fetches} fetches, and the slowest order took {slow_ms:.1f} ms."
    return goal(fetches <= 7 and slow_ms <= 40, result, Fetching(sim))


LiveChart(
    playground,
    fetch_min_bytes=IntSlider(100, min=50, max=600, step=50),
    fetch_max_wait_ms=IntSlider(150, min=10, max=150, step=5),
)

# %% [markdown]
# <details><summary>One solution</summary>
#
# `fetch_min_bytes=400` and `fetch_max_wait_ms=35`. The bytes save fetches during the rush. The last
# orders never reach that many bytes, so only the time limit delivers them. A much shorter limit
# only wastes fetches while the shop is quiet.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will start a real consumer.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: end the wait
#
# A fetch has found `size_bytes`, and wants at least `min_bytes`. Should the broker respond now?
# Waiting cannot help if the response has reached its limit, `max_bytes`. Waiting is also useless if
# `can_grow` is false: the fetch reads an older file of the log, and new records go only to the
# newest file. The check runs a broker with your rule.


# %%
def answers_fetch(size_bytes, min_bytes, max_bytes, can_grow):
    """True responds now. False waits for more records, or for the timeout."""
    return True


check("05.1", rule=answers_fetch)

# %%
show_rule("answers_fetch", folded=True)

# %% [markdown]
# ### 2 · Read everything
#
# Write `read_all` so that it returns every record that is in the consumer's partitions *now*, and
# then stops. A producer keeps writing meanwhile. The consumer starts at the oldest records.
# `consumer.assignment()` lists its partitions, `consumer.position(partition)` is the next offset to
# read, and `consumer.end_offsets(partitions)` returns a dictionary of their ends.


# %%
def read_all(consumer) -> list:
    """All records that exist when this function is called."""
    return consumer.poll(timeout_ms=1_000)


check("05.2", read_all)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def read_all(consumer) -> list:
#     ends, found, empty_polls = consumer.end_offsets(consumer.assignment()), [], 0
#     while any(consumer.position(partition) < end for partition, end in ends.items()):
#         if empty_polls == 60:
#             raise TimeoutError("no record has arrived for a minute")
#         records = consumer.poll(timeout_ms=1_000)
#         empty_polls = 0 if records else empty_polls + 1
#         found += records
#     return found
# ```
#
# An empty poll only means that nothing arrived in time. Get the ends once, because producers keep
# writing; the result may include some of their newer records.
# </details>
#
# ### 3 · Goal: few fetches, low latency
#
# A larger shop sends a record of 400 bytes about every 2 ms, for 100 ms. Find settings that need
# **at most 10 fetches**, with a **p99 of at most 30 ms**: 99 of 100 records are polled within that
# time.

# %%
settings = {"fetch_min_bytes": 8_000, "fetch_max_wait_ms": 50}

check("05.3", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"fetch_min_bytes": 10_000, "fetch_max_wait_ms": 20}
# ```
#
# With these settings, the timeout ends every wait, so there is one fetch every 20 ms. Fewer bytes
# and a long timeout work while records keep arriving, but delay the last records too much.
# </details>
#
# ### 4 · Read again
#
# A new auditor wants to read everything from the beginning. Write `reread` so that the consumer
# reads all its partitions again from their first record.


# %%
def reread(consumer) -> None:
    """Make the next poll return the first records again."""


check("00.2", reread)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def reread(consumer) -> None:
#     consumer.seek_to_beginning()
# ```
#
# The oldest record that is left need not have offset 0.
# </details>

# %% [markdown]
# ## At work
#
# Here is that first day with confluent-kafka. Its `poll` counts in seconds, and returns one of
# three things: a record, `None` if nothing has come in time, or an error that looks like a record.
# So always ask for `error()` before you read the value. The next cell shows all three results. Its
# topic holds one old tea.

# %% tags=["needs-sockets"]
from minikafka.lab import real_brokers

with real_brokers() as address:
    from confluent_kafka import Consumer, Producer

    kafka = {"bootstrap.servers": address}
    with Producer(kafka) as shop:
        shop.produce("orders", b"tea")

    for reset, seconds in ("earliest", 30), ("latest", 2), ("error", 30):
        with Consumer(kafka | {"group.id": f"try-{reset}", "auto.offset.reset": reset}) as billing:
            billing.subscribe(["orders"])
            record = billing.poll(timeout=seconds)
            if record is None:
                print(reset, "gets nothing")
            elif record.error():
                print(reset, "gets the error", record.error().name())
            else:
                print(reset, "gets", record.value())

# %% [markdown]
# In this client, the value `none` of `auto.offset.reset` is called `error`. Each try has its own
# `group.id`, because once a group has stored, or *committed*, a position, that wins over
# `auto.offset.reset`. To read from the beginning again, use a new group, or reset its offsets
# ([chapter 16](16_on_call.ipynb)).
#
# The clients mostly agree on this chapter's defaults. But confluent-kafka's `poll` always returns
# one record, so for more, you call `consume` with a number. Older versions, such as 2.13, refuse
# `max.poll.records`.
#
# | setting | Java | confluent-kafka | kafka-python 3 | aiokafka |
# |---|---|---|---|---|
# | `auto.offset.reset` | latest | latest | latest | latest |
# | `fetch.max.wait.ms` | 500 ms | `fetch.wait.max.ms`: 500 ms | 500 ms | 500 ms |
# | `max.poll.records` | 500 | ignored | 500 | no limit |
#
# ## Summary
#
# Without a valid position, `auto.offset.reset` decides where a consumer starts, and its default
# skips all that is already there. A fetch waits at the broker until it has `fetch.min.bytes`, but
# no longer than `fetch.max.wait.ms`. So if you ask for more bytes, set that time to the longest
# delay that you can accept. `poll` then hands out the fetched records from memory.
#
# You can build this fetcher yourself in [lesson B4](from_scratch/4_fetcher.ipynb).
#
# **Next:** [06 · Replication: in-sync replicas, the high watermark, acks](06_replication.ipynb)
