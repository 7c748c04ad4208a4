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
# # 05 · The fetcher: how a record is read
#
# A broker never pushes records. The consumer asks for them with a [fetch](glossary.ipynb#fetch),
# which can wait at the broker.

# %%
from minikafka.viz import Fetching

Fetching()

# %% [markdown]
# **You need:** chapters [09](09_groups.ipynb) and [04](04_the_producer.ipynb). **Time:** 45
# minutes.
#
# Press **play**. Each blue box is one fetch, and each record adds 200 bytes to it. A fetch returns
# when it has `fetch.min.bytes`, or when it has waited for `fetch.max.wait.ms`. Then the consumer
# sends the next.
#
# Move `fetch.min.bytes` to 1, which is Kafka's default. No record waits now, but each needs a fetch
# of its own. Then move `fetch.max.wait.ms` to 5, and look for the fetches that return empty.
#
# ## Where to start
#
# The shop has written three orders. Then billing starts for the first time, with Kafka's defaults.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule

sim = mk.Simulator(seed=5)
sim.broker()
shop = sim.producer(linger_ms=0)
for order in (b"tea", b"cake", b"soup"):
    shop.send("orders", order).result()

predict("05.reset", "How many of the three orders does billing get?", [0, 1, 3])

# %%
billing = sim.consumer(group_id="billing")
billing.subscribe("orders")
reveal("05.reset", len(billing.poll(timeout_ms=10_000)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None, and there is no error. The group has no committed offset, so `auto.offset.reset` decides.
# Its default is `latest`: only records that are written from now on.
# </details>

# %%
show_rule("starting_point")

# %% [markdown]
# | `auto.offset.reset` | the consumer starts |
# |---|---|
# | `latest` | at the end of the log |
# | `earliest` | at the oldest record |
# | `by_duration:PT1H` | one hour ago |
# | `none` | nowhere: `poll` raises an error |
#
# The config also applies to a partition that was just added, and to a consumer so far behind that
# its next record has been deleted ([retention](glossary.ipynb#retention)). Say that billing wants
# offset 100, but the log now holds only 400 to 900. With `latest`, it silently jumps to the end,
# and skips the records that are still there. If every record counts, choose `earliest` or `none`.
#
# Changing it does not move a group that has committed offsets. To read again, call
# `consumer.seek_to_beginning()`, which moves the position in all of the consumer's partitions.
#
# ## A request that waits
#
# Billing has read everything, so its next fetch finds no record. That fetch waits at the broker.

# %%
predict(
    "05.a",
    "fetch.max.wait.ms is 500. The order is written after 300 ms. How many ms does billing take to "
    "get it?",
    [300, 500, 800],
)

# %%
began = sim.now  # in microseconds
sim.call_later(300, lambda: shop.send("orders", b"pie"))
billing.poll(timeout_ms=1_000)
reveal("05.a", round((sim.now - began) / 1_000, -2))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# After 300 ms. The new record ends the wait at once. If no record arrives in time, the broker sends
# an empty response, and the consumer fetches again.
# </details>
#
# ## How much is enough?
#
# The broker responds as soon as it has `fetch.min.bytes`, by default 1. Two consumers get the same
# records of 400 bytes, one about every 2 ms. A waits for one byte, and B for 5,000.

# %%
predict("05.b", "A needs 48 fetches for 50 records. How many does B need?", [6, 24, 48])

# %%
from minikafka.lab.course.using import measure

load = {"per_ms": 0.5, "record_bytes": 400, "linger_ms": 0, "fetch_max_wait_ms": 50}
a, b = (measure(**load, fetch_min_bytes=size)["consumer"] for size in (1, 5_000))
reveal("05.b", b["fetches"])

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Six. With its batch's header, a record has 470 bytes. So the broker waits for eleven of them.
# </details>

# %% jupyter={"outputs_hidden": true}
print("A:", a)
print("B:", b)

# %% [markdown]
# This is the producer's trade-off again: B needs fewer requests, but the first record of a response
# waits for the last. `fetch.max.wait.ms` is the consumer's `linger.ms`.
#
# ## A poll is not a fetch
#
# A fetch brings records from the broker into the consumer's memory. `poll` hands them from there to
# your program, at most `max.poll.records` at a time. That is 500 by default, and the log below
# holds 2,000 records.

# %%
predict(
    "05.c",
    "Four polls return 500 records each. How many fetches has the consumer sent by then?",
    [1, 2, 4],
)

# %%
from minikafka.lab.course.using import count_fetches

world = mk.Simulator(seed=5)
world.broker()
with world.producer() as producer:
    for n in range(2_000):
        producer.send("orders", b"order %d" % n)
reader = world.consumer(client_id="reader", auto_offset_reset="earliest")
reader.assign([("orders", 0)])
for _ in range(4):
    reader.poll(timeout_ms=1_000)
reveal("05.c", count_fetches(world))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Two. The first fetch got all 2,000 records, because they are far below the limit of 1 MiB per
# partition (`max.partition.fetch.bytes`). `poll` returns them from memory, 500 at a time. With the
# last ones, it sends the second fetch, which then travels while your program works.
# </details>
#
# ## Larger than every limit
#
# A record is 50,000 bytes long, but the consumer accepts at most 1,000 bytes per fetch.

# %%
predict(
    "05.d",
    "max.partition.fetch.bytes and fetch.max.bytes are 1,000. What happens to the large record?",
    ["it is read", "it is skipped", "poll raises an error", "nothing more is ever read"],
)

# %%
with world.producer() as producer:
    producer.send("large", b"." * 50_000)
    producer.flush()
    producer.send("large", b"small")
tight = world.consumer(
    auto_offset_reset="earliest", max_partition_fetch_bytes=1_000, fetch_max_bytes=1_000
)
tight.assign([("large", 0)])
sizes = [len(record.value) for _ in range(2) for record in tight.poll(timeout_ms=1_000)]
reveal("05.d", "it is read" if 50_000 in sizes else "it is skipped")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# It is read. The broker always sends the first batch of a response whole, however large it is.
# Otherwise, the consumer would be stuck there for ever.
# </details>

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
# Waiting cannot help if the response has reached its limit, `max_bytes`. Nor can it help unless the
# response `can_grow`: a log is stored in several files, a fetch reads only one, and only the newest
# grows. The check runs a broker with your rule.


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
# then stops. The consumer starts at their beginning. `consumer.assignment()` lists them,
# `consumer.position(partition)` is the next offset to read, and `consumer.end_offsets(partitions)`
# returns a dictionary of their ends.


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
# writing; the result may include some of their newer records. Give this consumer its partitions
# with `assign`, so that no rebalance takes one away.
# </details>
#
# ### 3 · Goal: few fetches, low latency
#
# Take the records of consumers A and B above: 400 bytes every 2 ms. Find settings that need **at
# most 10 fetches**, with a **p99 of at most 30 ms**: 99 of 100 records are polled within that time.

# %%
settings = {"fetch_min_bytes": ..., "fetch_max_wait_ms": ...}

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
# The oldest record that is left need not have offset 0. A member of a group moves only in the
# partitions that it has now, so poll until it has them.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **A consumer fetches from several brokers at once**, because its partitions have different
#   leaders. Ours does that too in a cluster.
# - **Kafka's default consumer sends fetches only inside `poll`.** Ours also does so between polls.
#
# ## Summary
#
# Without a valid committed offset, `auto.offset.reset` decides where a consumer starts, and its
# default skips all old records. A fetch waits at the broker for `fetch.min.bytes`, but no longer
# than `fetch.max.wait.ms`. `poll` returns fetched records, at most `max.poll.records` at a time.
#
# **Next:** [15 · A service that survives](15_a_service_that_survives.ipynb)
