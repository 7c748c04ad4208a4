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
# # B3 · Batching: a producer
#
# The shop takes an order every 3 ms, but this producer sends each one alone, and waits for the
# answer. Run the two collapsed cells. How long does the jam wait?

# %% jupyter={"source_hidden": true}
# The names that your functions use
import minikafka as mk
from minikafka.lab import check, my_kafka, show_map, show_tiny
from minikafka.lab.build_kafka import whose_functions
from minikafka.node import MS, NEVER
from minikafka.record.batch import BatchHeader
from minikafka.tiny.batching import Batch, Producer
from minikafka.tiny.broker import Partition
from minikafka.viz import Batching
from minikafka.wire.errors import ErrorCode, KafkaError


# %% jupyter={"source_hidden": true}
# The run, with a producer whose batches are full with one order
def rush(kafka, batch_size):
    sim = mk.Simulator(seed=7, network=mk.Link(latency_us=10_000))
    kafka.cluster(sim, brokers=1, parts=[])
    shop = kafka.Producer(sim, sim.address(), "orders", "shop", linger_ms=15, batch_size=batch_size)
    shop.send(b"tea")  # an earlier order, so that the producer is connected
    sim.run(1_000 - sim.now / MS)
    for order in b"tea", b"cake", b"soup", b"pie", b"jam":
        shop.send(order)
        sim.run(3)
    sim.run(185)
    return sim


Batching(rush(my_kafka(quiet=True), batch_size=1), since_ms=900, title="Each order waits longer")

# %% [markdown]
# **You need:** chapter [04](../04_the_producer.ipynb), and `await` from [B2](2_broker.ipynb).
# **Time:** 50 minutes, without the optional task.
#
# An answer takes about 20 ms, so the shop falls further behind with every order. Your producer has
# a queue of batches for each partition. A task for each broker sends a queue's first batch, and
# removes it when it is acknowledged.
#
# ## Task 1 · `Producer.send`: fill a batch
#
# The record must go into a batch, with the current time. Each partition must get its records in the
# order of the calls, and in as few batches as possible. In the tiny Kafka, a batch is full once it
# has `self.batch_size` bytes or more.
#
# | you may use | what it is |
# |---|---|
# | `self.block(lambda: self.leaders)` | waits until the partitions are known; call it first |
# | `with self.host.entered() as now:` | do the rest in here: tasks pause, and wake afterwards |
# | `now`, `MS` | the time in microseconds (µs); 1000, the µs in a ms |
# | `self.partition_for(key)` | a partition's number, its `index`; without a key, it may be random |
# | `self.queues[index]` | a `deque` of batches, the oldest first |
# | `Batch()` | has `is_closed` and `estimated_size_bytes`; you set `index` and `opened_at` (µs) |
# | `batch.append(timestamp_ms, key, value)` | adds a record; the timestamp is an int |
# | `self.close_batch(batch, "full")` | lets it leave at once; a batch that leaves is closed too |
# | `self.emit("batch_opened", index)` | the event for a new batch |


# %%
def send(self: Producer, value: bytes | None, key: bytes | None = None) -> None:
    # your code
    ...


check("Producer.send", send)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Several batches can be in a queue. Which one may take a record without changing the order? And can
# it always take one?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Block until the partitions are known, and enter the host.
# 2. Take the last batch of the partition's queue, if there is one and it is open.
# 3. Otherwise add a new batch at the end. Set its `index` and `opened_at`, and emit the event.
# 4. Add the record with the time `now // MS`. Then close the batch if it is full.
# </details>

# %%
show_tiny("Producer.send", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def send(self, value, key=None):
#     self.block(lambda: self.leaders)
#     with self.host.entered() as now:
#         index = self.partition_for(key)
#         queue = self.queues[index]
#         if not queue:
#             queue.append(Batch())
#             queue[-1].index = index
#             queue[-1].opened_at = now
#             self.emit("batch_opened", index)
#         queue[-1].append(now // MS, key, value)
#         if queue[-1].estimated_size_bytes >= self.batch_size:
#             self.close_batch(queue[-1], "full")
# ```
#
# > not yet: the batches have 3 records, not 3 and 1.
# >
# > The story: linger.ms is 50. Records are sent after 0, 20, 40 and 51.5 ms.
# </details>
#
# A batch stays in its queue while it is in flight. If you add to it then, the acknowledgement
# removes an order that was never sent. So only the last batch may take a record, and only while it
# is open.

# %% [markdown]
# ## Task 2 · `Producer.linger`: wait for the first ready batch
#
# The task for a broker awaits `linger` before each request. It must return exactly when one of that
# broker's batches is ready to leave. An idle producer must not wake up at all.
#
# | you may use | what it is |
# |---|---|
# | `self.next_batches(broker)` | a list of the batches that could leave next; it may be empty |
# | `self.ready_at(batch)` | the time in µs from which it is ready, as things are now |
# | `self.node.now`, `NEVER` | the time in µs; later than any time |
# | `await self.node.sleep(ms)` | pauses this task; `ms` may be a fraction |
# | `await self.node.wait_for_change(look, ms)` | also ends when the result of `look()` changes |
# | `await self.node.wait_for_change(look, NEVER)` | waits without a timeout; `None` does not work |


# %%
async def linger(self: Producer, broker: int) -> None:
    # your code
    ...


check("Producer.linger", linger)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What can the shop do while you sleep? Which one value tells you that your plan is out of date?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Write an inner function that returns the earliest `ready_at`. `min` takes `default=NEVER`.
# 2. While that time is in the future, wait for it to change, but only until that time.
# 3. Divide with `/ MS` for the timeout. With `//`, the last 0.5 ms would become 0, and the loop
#    would spin.
# </details>

# %%
show_tiny("Producer.linger", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def linger(self, broker):
#     if not self.next_batches(broker):
#         await self.node.wait_for_change(lambda: self.next_batches(broker), NEVER)
#     first = min(self.ready_at(batch) for batch in self.next_batches(broker))
#     await self.node.sleep((first - self.node.now) / MS)
# ```
#
# > not yet: the batches arrive after 51 and 81 ms, but should leave after 20 and 80 ms.
# >
# > The story: linger.ms is 50, and batch.size is exactly three records. One is sent every 10 ms.
# </details>
#
# While you sleep, any batch can become full, or the shop can flush. So you have to watch the
# earliest time itself, and calculate again whenever it changes.

# %% [markdown]
# ## Task 3 · `Partition.find_duplicate`: recognize a retry
#
# Now you are the leader, and a batch with the header `new` arrives. Each producer's records must be
# in the log once, in order, and without a gap. Return None to have the batch written, return its
# offset if the log already has this very batch, or refuse it.
#
# An idempotent producer has an id, and gives its records *sequence numbers* in each partition: 0,
# 1, 2, …, modulo `2**31`. To start over at 0, it raises its *producer epoch*, which makes every
# batch of an older epoch invalid, even a retry. Without idempotence, a batch has the id -1, and no
# numbers.
#
# | you may use | what it is |
# |---|---|
# | `self.log.producers.get(id, [])` | the headers of a producer's last five batches, oldest first |
# | `header.producer_id`, `header.producer_epoch` | who has sent the batch |
# | `header.base_sequence`, `header.last_sequence` | its first and last number |
# | `header.base_offset` | its first offset; `new` has none yet |
# | `KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)` | raise this for any refusal |


# %%
def find_duplicate(self: Partition, new: BatchHeader) -> int | None:
    # your code
    ...


check("Partition.find_duplicate", find_duplicate)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The latest batch tells you which epoch and which number come next. Is it also the only one that
# can be sent again?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Without a producer id, return None.
# 2. If the epoch is lower than that of the producer's latest batch, refuse.
# 3. If a remembered batch has the same epoch, first number and last number, return its offset.
# 4. The expected number follows the latest batch, modulo `2**31`. It is 0 for a new producer or a
#    higher epoch.
# 5. Return None if the batch begins with that number. Otherwise refuse.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def find_duplicate(self, new):
#     if new.producer_id < 0:
#         return None
#     known = self.log.producers.get(new.producer_id, [])
#     if known and new.producer_epoch < known[-1].producer_epoch:
#         raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
#     expected = 0
#     for old in known:
#         if old.producer_epoch != new.producer_epoch:
#             continue
#         if old.base_sequence == new.base_sequence and old.last_sequence == new.last_sequence:
#             return old.base_offset
#         expected = (old.last_sequence + 1) % 2**31
#     if new.base_sequence != expected:
#         raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
#     return None
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def find_duplicate(self, new):
#     if new.producer_id < 0:
#         return None
#     for old in self.log.producers.get(new.producer_id, []):
#         if old.base_sequence == new.base_sequence:
#             return old.base_offset
#     return None
# ```
#
# > not yet: producer 0, in epoch 0, sends the numbers 2 to 3. It gets offset 0 instead of
# > OUT_OF_ORDER_SEQUENCE_NUMBER.
# >
# > The story: One batch overtakes another, twice. Then batches repeat only some numbers of an old
# > one.
# </details>
#
# A batch that you have never seen is not always the next one. Kafka's producer can have five
# requests in flight, so if the first fails, the second would overtake it. All five answers can also
# be lost together, which is why the log remembers five batches. And a batch of an older epoch must
# be refused, because it could land behind newer orders.

# %% [markdown]
# ## Task 4 · Optional: `Producer.seal`: number the records
#
# Each time that a batch leaves, `seal` returns its bytes. Your `find_duplicate` must then let each
# record into the log exactly once.
#
# | you may use | what it is |
# |---|---|
# | `self.close_batch(batch, "linger")` | closes it, unless it is closed |
# | `batch.is_in_flight` | you set it; an answer or a timeout clears it |
# | `self.producer_id` | it may be -1; our epoch is always 0 |
# | `self.sequences[batch.index]` | the partition's next free number, for you to update |
# | `batch.producer_id`, `.producer_epoch`, `.base_sequence` | -1 until you set them |
# | `batch.count`, `batch.build()` | the number of its records; makes its bytes |
# | `batch.data` | `b""` until you keep something there |


# %%
def seal(self: Producer, batch: Batch) -> bytes:
    # your code
    ...


check("Producer.seal", seal)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What must happen each time that a batch leaves, and what only the first time?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Close the batch, and mark it as in flight.
# 2. If `batch.data` is empty, and the producer has an id, set the three fields. Add `batch.count`
#    to the partition's next number.
# 3. If `batch.data` is empty, build it. Return it.
# </details>

# %%
show_tiny("Producer.seal", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def seal(self, batch):
#     self.close_batch(batch, "linger")
#     batch.is_in_flight = True
#     if self.producer_id >= 0:
#         batch.producer_id = self.producer_id
#         batch.producer_epoch = 0
#         batch.base_sequence = self.sequences[batch.index]
#         self.sequences[batch.index] += batch.count
#     return batch.build()
# ```
#
# > not yet: at offset 2, partition 0 has `cake` instead of `soup`.
# >
# > The story: The response for a batch is lost, so the shop sends it again. Then it sends another.
# </details>
#
# A retry goes through `seal` too. If it gets new numbers, the leader sees a new batch, and the
# customer gets two cakes. So a batch is numbered only the first time.

# %% [markdown]
# ## Two questions
#
# **1.** `linger.ms` is 0. Can a batch still have many records?
#
# <details><summary>Answer</summary>
#
# Yes. While one request is in flight, the next batch fills. The busier the producer is, the larger
# its batches are.
# </details>

# %% [markdown]
# **2.** The shop crashes before a response arrives. After its restart, it sends the same order
# again. Does `find_duplicate` notice that?
#
# <details><summary>Answer</summary>
#
# No. The new producer has a new id, so its batch is new, and the order may be in the log twice.
# Sequence numbers protect only against a producer's own retries. The reader can recognize the order
# if it has a number of its own.
# </details>
#
# ## Your producer
#
# Run this cell to repeat the first run with your functions, and with room in the batches. To try
# other settings, run `Batching(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = rush(kafka, batch_size=16_384)
whose_functions(kafka, "B3")
Batching(sim, since_ms=900, title="Five orders share one request")

# %%
show_map("B3")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **Up to five requests in flight** for each broker, where our producer has one
#   ([engine/producer/sender.py](../../minikafka/engine/producer/sender.py)).
# - **A limit on memory.** When the batches fill `buffer.memory`, `send` blocks
#   ([engine/producer/accumulator.py](../../minikafka/engine/producer/accumulator.py)). Your queues
#   can grow without end.
# - **Compression** of a whole batch, which works well because its records are alike.
# - **An unknown producer may usually begin with any number**, because retention may have deleted
#   its earlier batches. The tiny Kafka deletes nothing, so it can demand 0.
#
# To compare, read [tiny/batching.py](../../minikafka/tiny/batching.py).
# </details>

# %% [markdown]
# **Next:** [B4 · The fetcher: a consumer that waits](4_fetcher.ipynb)
