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
# # 04 · The producer: how a request is made
#
# After `send`, records for the same partition wait in a [batch](glossary.ipynb#batch), and leave
# together.

# %%
from minikafka.viz import Batching

Batching()

# %% [markdown]
# **You need:** chapters [00](00_the_whole_game.ipynb) and [01](01_the_log.ipynb). **Time:** 45
# minutes.
#
# `send` returns before the record has left the producer.
#
# A batch leaves when its first record has waited for `linger.ms`, or when it is full: the next
# record would make it larger than `batch.size`. `flush` and `close` end the wait too.
#
# Press **replay** to watch the batches fill. Then move the sliders, or drag a record.
#
# ## One record
#
# The producer sends batches to the broker in a [request](glossary.ipynb#request), and the broker
# responds with an [acknowledgement](glossary.ipynb#acknowledgement). `send` returns a
# [future](glossary.ipynb#future), whose `result()` waits for that. Our shop has Kafka's defaults:
# `linger.ms` is 5, and `batch.size` is 16 KiB.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule

sim = mk.Simulator(seed=4)
broker = sim.broker()
shop = sim.producer()
shop.send("orders", b"one tea").result()  # the first send also has to find the topic

# %%
predict("04.a", "A round trip takes about 0.5 ms. How many ms until the record is acknowledged?")

# %%
began = sim.now  # in microseconds
shop.send("orders", b"two teas").result()
reveal("04.a", (sim.now - began) / 1_000, within=0.5)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 5.5 ms. The record spent 5 ms waiting for more records, and none came. A program that calls
# `result()` after each `send` pays this every time. Send all records first, and then wait.
# </details>
#
# ## Many records
#
# `measure` sends records of 100 bytes at random times, for a tenth of a second. Two producers get
# the same records, about two per millisecond. A does not wait, and B waits up to 20 ms.

# %%
predict("04.b", "213 records arrived. A sent 213 requests for them. How many did B send?",
        [5, 20, 107, 213])  # fmt: skip

# %%
from minikafka.lab.course.using import measure

a, b = (measure(per_ms=2, linger_ms=ms)["producer"] for ms in (0, 20))
reveal("04.b", b["requests"])

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Five. About 40 records arrive in 20 ms, and B sends them in one request.
# </details>

# %% jupyter={"outputs_hidden": true}
print("A:", a)
print("B:", b)

# %% [markdown]
# B also sends less than half as many bytes, because every request and every batch has a header. The
# cost is [latency](glossary.ipynb#latency), the time until a record is acknowledged. Half of the
# records stay within *p50*, and 99 % within *p99*.
#
# With several partitions, one request takes a batch from each:

# %%
show_rule("batches_in_request")

# %% [markdown]
# ## Can waiting be faster?
#
# Now a message takes 2 ms to reach the broker, and ten records arrive per millisecond.

# %%
predict(
    "04.c",
    "p50 is the median acknowledgement latency. Which linger.ms gives the smaller p50?",
    ["0 ms, without waiting", "1 ms, with a little waiting"],
)

# %%
runs = {ms: measure(per_ms=10, latency_ms=2, linger_ms=ms)["producer"] for ms in (0, 1, 5, 20, 50)}
is_faster = runs[1]["p50 ms"] < runs[0]["p50 ms"]
reveal("04.c", "1 ms, with a little waiting" if is_faster else "0 ms, without waiting")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 1 ms. At most five requests may await their responses
# (`max.in.flight.requests.per.connection`). Without linger, five tiny requests leave at once, and
# later records wait up to 4 ms for a response.
# </details>

# %% jupyter={"outputs_hidden": true}
for ms, run in runs.items():
    print(f"linger.ms = {ms:2}:", run)

# %% [markdown]
# 20 and 50 ms give the same median, because the batches are full before then. The busier a producer
# is, the less `linger.ms` matters.
#
# ## Compression
#
# `compression.type` compresses each batch as a whole. The records here are lines of JSON.

# %%
predict("04.f", "With linger.ms = 0 and two records per ms, how small does gzip make the data?",
        ["hardly smaller", "half the size", "a tenth of the size"])  # fmt: skip

# %%
part = measure(per_ms=2, linger_ms=0, compression_type="gzip")["producer"]["bytes"] / a["bytes"]
outcome = "half the size" if part > 0.25 else "a tenth of the size"
reveal("04.f", "hardly smaller" if part > 0.75 else outcome)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Hardly smaller. Each batch has only one record, so almost nothing repeats. With `linger.ms` = 20,
# gzip shrinks the data to a quarter. The broker stores a batch compressed, so its disk and all
# consumers benefit too.
# </details>
#
# ## When `send` fails
#
# A record that is larger than `max.request.size` (1 MiB) is refused at once. Trying again cannot
# help.

# %%
try:
    shop.send("orders", b"." * 2_000_000)
except mk.KafkaError as error:
    print(error)

# %% [markdown]
# All batches that are not yet acknowledged share `buffer.memory` (32 MiB). When it is used up,
# `send` blocks for up to `max.block.ms` (one minute), and then raises an error. This *back
# pressure* slows a program down when the broker cannot keep up.

# %%
predict(
    "04.d",
    "buffer.memory is 20,000, batch.size 4,000. The broker is down. How many records of 1,000 "
    "bytes does send accept before it blocks?",
)

# %%
small = sim.producer(buffer_memory=20_000, batch_size=4_000, max_block_ms=500, linger_ms=100)
small.send("orders", b"the first").result()
broker.crash()
futures = []
try:
    while True:
        futures.append(small.send("orders", b"." * 1_000))
except mk.KafkaError:
    pass  # this record was not accepted
reveal("04.d", len(futures), within=1)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 15: five batches of 4,000 bytes, with three records each. A batch reserves `batch.size` bytes when
# it is opened. Four records of 1,000 bytes do not fit, because of their overhead.
# </details>
#
# **An accepted record is not yet stored.** The producer retries it by itself, and
# [idempotence](glossary.ipynb#idempotence), which is on by default, keeps these retries from
# repeating or reordering records. But after `delivery.timeout.ms` (two minutes), it gives up:

# %%
small.flush()  # waits, but raises no error
try:
    futures[0].result()
except mk.KafkaError as error:
    print(error)

# %% [markdown]
# Only the future tells you. Check each one with `result()`, or give it a function to call with
# `add_callback`. A record that timed out may still have been stored, if only its acknowledgement
# was lost. Sending it again yourself can therefore repeat it.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule
from minikafka.lab.course.using import measure

# %% [markdown]
# ### 1 · Write the rule: linger
#
# Let a batch wait for more records, but never in vain. The producer asks this rule when it opens a
# batch. It asks again when the batch `is_full`, when another record `needs_memory`, or when the
# program `is_flushing`. The check runs a producer with your rule.


# %%
def ready_after_ms(linger_ms, is_full, needs_memory, is_flushing):
    """How long after its first record a batch is ready to be sent."""
    return linger_ms


check("04.1", rule=ready_after_ms)

# %%
show_rule("ready_after_ms", folded=True)

# %% [markdown]
# ### 2 · Goal: few requests, low latency
#
# Ten records arrive per millisecond, and the broker is 2 ms away. Replace the dots with settings
# that need **at most 10 requests** and keep **p99 under 20 ms**. You can try them with
# `measure(per_ms=10, latency_ms=2, **settings)`.

# %%
settings = {"linger_ms": ..., "batch_size": ...}

check("04.2", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"linger_ms": 15, "batch_size": 16_384}
# ```
#
# Ten records per millisecond fill 16 KiB in about 13 ms, so a longer linger changes nothing. A
# larger batch would take longer to fill than the p99 limit allows.
# </details>
#
# ### 3 · Back pressure
#
# Write `send_all` so that it sends every value to the topic `log`, in order. The producer has
# little memory, and the broker is down for a few seconds, so `send` sometimes raises
# `mk.KafkaError`. Do not lose a value, and do not send one twice. If a value cannot be stored,
# because it is too large or the broker stays down, raise the error.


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
# A loop that retries until `send` succeeds never ends for a record that is too large. And `flush`
# instead of `wait` would hide the records that have timed out. After an error, some of the values
# may be stored, so the caller must expect duplicates if it starts again.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **Java's `send` returns a failed future** if a record is too large or memory runs out. Ours
#   raises the error.
# - **These times come from a simulator.** They show how settings compare. Measure your own brokers
#   before you rely on a number.
#
# ## Summary
#
# A batch collects records until `linger.ms` expires or it reaches `batch.size`. Large batches save
# requests and bytes, but delay their first records. When `buffer.memory` is used up, `send` blocks.
# A record is stored only when its future says so.
#
# **Next:** [05 · The fetcher: how a record is read](05_the_fetcher.ipynb)
