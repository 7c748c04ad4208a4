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
# # B2 · The broker: many requests, one thread
#
# **You need:** chapter [00](../00_the_whole_game.ipynb). **Time:** 45 minutes.
#
# A [broker](../glossary.ipynb#broker) puts a log on the network. It serves many clients with one
# thread. `check` runs your function as a method of its class, so it needs no imports. `my_kafka()`
# has your accepted functions, and ours for the rest.

# %%
import minikafka as mk
from minikafka.lab import check, my_kafka, show_tiny

kafka = my_kafka()
kafka

# %% [markdown]
# ## Without this piece
#
# This server speaks Kafka's protocol, but has no handlers for writing and reading.

# %%
sim = mk.Simulator(seed=7)
sim.server(lambda: kafka.tasks.Server(1, ["broker-1:9092"]))
try:
    sim.producer(enable_idempotence=False).send("orders", b"tea").result()
except mk.KafkaError as error:
    print(error)

# %% [markdown]
# ## Tasks
#
# Almost every request waits for something, so each runs as a *task*: an `async def` function. There
# is no asyncio here. `task.send(None)` runs a task up to its next `yield`, and returns what it
# yields. When the task returns, `send` raises `StopIteration`. The only `yield` is in `wait`.
#
# Times are in microseconds. `MS` is 1000, and `NEVER` is later than any time.

# %%
show_tiny("Tasks.spawn", "Tasks.wait")

# %% [markdown]
# ## 1 · Write `Tasks.poll`: run the tasks
#
# The simulator, or the loop on real sockets, calls `poll` after each message. `self.waiting` maps
# each task to its pair `(done, end)`. A task is *ready* if `done()` is true, or if `end` is not
# later than `now`.
#
# 1. Set `self.now`.
# 2. Run each ready task, and store its new pair. Remove a task that returns.
# 3. A task can spawn others, or make them ready. So repeat until none is ready.
# 4. Return the earliest `end`, or `NEVER` if there are no tasks. `poll` is called again at that
#    time.
#
# Example: two tasks wait until 10,000 and 30,000. `poll(10_000)` runs the first, which returns. The
# result is 30,000.


# %%
def poll(self, now):
    # your code
    ...


check("B2.1", poll)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Collect the ready tasks in a list before you run them, because they may change the dict.
# </details>
#
# <details><summary>Hint 2</summary>
#
# In a `while` loop, make that list, and stop if it is empty. For each task, try `self.waiting[task]
# = task.send(None)`.
# </details>

# %%
show_tiny("Tasks.poll", folded=True)

# %% [markdown]
# ## Writing
#
# A `Partition` has a `log` and a leader. Its records below `self.high_watermark` are
# [committed](../glossary.ipynb#committed-record): enough copies have them. `self.advance()` commits
# what it can. Here, that is everything at once. From notebook 6 on, it takes time, and the leader
# can change. Each new leader has a higher `self.state.leader_epoch`.
#
# This handler calls your next function for each partition. A `KafkaError` becomes the error code of
# the response.

# %%
show_tiny("Broker.handle_produce")

# %% [markdown]
# ## 2 · Write `Partition.write`: append, and wait
#
# `header = read_header(batch)` has the batch's `record_count`.
#
# 1. A producer that gets no response sends its batch again. `self.find_duplicate(header)` returns
#    the offset that the batch got the first time, or None for a new batch.
# 2. A new batch gets the offset `self.log.end_offset`. `stamp(batch, 0, header, offset, epoch)`
#    writes that and the current leader epoch into the batch, which is a `bytearray`; 0 is its
#    position there. Then call `self.log.append(batch)` and `self.advance()`.
# 3. For both kinds, `await self.broker.wait(condition, timeout_ms)` until the batch is
#    acknowledged: at once if `acks` is 1, and otherwise when all its records are committed. Return
#    its first offset.
# 4. If the time is over first, raise `KafkaError(ErrorCode.REQUEST_TIMED_OUT)`.
# 5. If `self.is_leader` becomes false, or the leader epoch changes, stop waiting, and raise
#    `KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)`. Another leader may have put other records at
#    those offsets.
#
# Example: the log ends at 5, and three records arrive with `acks=-1`, which means *all*. When the
# high watermark reaches 8, the result is 5.


# %%
async def write(self, batch, acks, timeout_ms):
    # your code
    ...


check("B2.2", write)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# A duplicate can have the offset 0, so compare with `is None`. Keep the epoch in a variable before
# you wait.
# </details>
#
# <details><summary>Hint 2</summary>
#
# Define two small functions, `is_deposed` and `is_acknowledged`. Wait until either is true, and
# then test `is_deposed` first.
# </details>

# %%
show_tiny("Partition.write", folded=True)

# %% [markdown]
# ## 3 · Write `Log.read`: read without decoding
#
# A broker sends batches as they are stored. Return the bytes from the batch that has `offset`, up
# to the batch that begins at `end_offset`.
#
# - Return `b""` if `offset` is not below `end_offset`, or if `max_bytes` is not positive.
# - Read from one segment only: the last of `self.segments` whose `base_offset` is not after
#   `offset`. The reader asks again for the rest.
# - Return at most `max_bytes`; the last batch may be cut off. But **the first batch is always
#   whole**, or a large batch would block its readers for ever.
#
# `segment.position_of(offset)` is where that offset's batch begins in `segment.file`, or the file's
# size for a later offset. `segment.file.read(position, count)` returns bytes.
# `next(segment.headers(position))` returns that position and the header there, which has
# `size_bytes`.
#
# Example: a segment has the batches 0–1, 2–3 and 4–5, of 80 bytes each. `read(3, 6, 999)` returns
# 160 bytes, `read(0, 2, 999)` returns 80, and so does `read(0, 6, 10)`.


# %%
def read(self, offset, end_offset, max_bytes):
    # your code
    ...


check("B2.3", read)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# `position_of` gives both the start and the end.
# </details>
#
# <details><summary>Hint 2</summary>
#
# The count is `min(end - start, max(max_bytes, size_of_the_first_batch))`.
# </details>

# %%
show_tiny("Log.read", folded=True)

# %% [markdown]
# ## A real client
#
# Now your broker runs on a socket and on real files. The client is confluent-kafka, which knows
# nothing of minikafka. The website has no sockets, so it shows a stored output.

# %%
from contextlib import closing
from tempfile import TemporaryDirectory

from minikafka.lab.course.librdkafka import has_librdkafka

kafka = my_kafka()
broker = kafka.Broker(1, [""], kafka.Config(), parts=[kafka.Coordinator])
if has_librdkafka():
    from confluent_kafka import Consumer, Producer

    files = mk.RealFiles((folder := TemporaryDirectory(ignore_cleanup_errors=True)).name)
    with closing(mk.Sockets().host(broker, listen="127.0.0.1:0", files=files)) as host:
        broker.addresses[1] = host.address
        at = {"bootstrap.servers": host.address, "log_level": 0}
        producer = Producer(at)
        for order in ("tea", "cake", "soup"):
            producer.produce("orders", order)
        producer.flush(30)
        with closing(Consumer(at | {"group.id": "g", "auto.offset.reset": "earliest"})) as reader:
            reader.subscribe(["orders"])
            print([(record.offset(), record.value()) for record in reader.consume(3, 30)])

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **The page cache.** The operating system keeps recently written files in memory. Most readers
#   are near the end of the log, so they rarely cause a disk read. Kafka therefore needs no cache of
#   records, and the page cache survives a restart of the broker.
# - **`sendfile`.** Your `read` copies bytes into Python, and a socket copies them out again. Kafka
#   and the engine ask the operating system to send a part of a file directly
#   ([engine/disk/files.py](../../minikafka/engine/disk/files.py)). That works because a batch is
#   the same on the disk and on the wire. With TLS, the broker must encrypt the bytes, so it cannot
#   do this.
# - **A purgatory.** Your `poll` asks every task. They wake only the requests whose partitions have
#   changed ([engine/broker/purgatory.py](../../minikafka/engine/broker/purgatory.py)). Apache Kafka
#   also uses many threads.
#
# Read all of [tiny/tasks.py](../../minikafka/tiny/tasks.py) and
# [tiny/broker.py](../../minikafka/tiny/broker.py) when you have finished.
#
# **Next:** [B3 · Batching: a producer](3_batching.ipynb)
