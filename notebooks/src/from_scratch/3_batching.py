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
# **You need:** chapter [00](../00_the_whole_game.ipynb). **Time:** 55 minutes, without the optional
# task.
#
# A request costs far more than a record in it. So a [producer](../glossary.ipynb#producer) collects
# records in [batches](../glossary.ipynb#batch). `check` runs your function as a method of its
# class. `my_kafka()` has your accepted functions, and ours for the rest.

# %%
import minikafka as mk
from minikafka.lab import ask, check, my_kafka, show_map, show_tiny
from minikafka.lab.build_kafka import Run, batch
from minikafka.node import MS, NEVER
from minikafka.record.batch import BatchHeader, read_header
from minikafka.tiny.batching import Batch, Producer
from minikafka.tiny.broker import Partition
from minikafka.viz import Batching
from minikafka.wire.errors import ErrorCode, KafkaError

kafka = my_kafka()
kafka

# %%
show_map("B3")

# %% [markdown]
# ## Without this piece
#
# A shop gets 100 orders a second. It sends each in a request of its own, and waits for the
# response. A message takes 10 ms.


# %%
def seconds_for_100_orders(flushes):
    sim = mk.Simulator(seed=7, network=mk.Link(latency_us=10_000))
    kafka.cluster(sim, brokers=1, parts=[])
    shop = kafka.Producer(sim, "broker-1:9092", "orders")
    for _ in range(flushes):
        for _ in range(100 // flushes):
            shop.send(b"tea")
        shop.flush()  # waits for the broker's response
    return round(sim.now / 1_000_000, 1)


ask("B3.a", f"100 orders take {seconds_for_100_orders(flushes=100):.0f} s.")

# %% [markdown]
# ## Task 1 · `Producer.send`: fill a batch
#
# A topic's logs are its [partitions](../glossary.ipynb#partition), and each has a number, its
# *index*. A record may have a [key](../glossary.ipynb#key), such as a customer's name. The same key
# goes to the same partition.
#
# The producer has a queue of batches for each partition. `send` only fills them. In the background,
# a *task* sends the first batch of each queue, and removes it when the broker has answered. Here, a
# batch is full with three records. (`Run` is a workbench with a simulator, and `batch(3)` makes the
# bytes of such a batch.)

# %%
run = Run(kafka)
run.start()
run.create()
place = run.sim, "broker-1:9092", "orders"
shop = kafka.Producer(*place, "shop", linger_ms=50, batch_size=len(batch(3)))
for _ in range(4):
    shop.send(b"tea")  # later, try your own: send(shop, …)
    print([f"{each.count} {'closed' if each.is_closed else 'open'}" for each in shop.queues[0]])

# %% [markdown]
# **Goal.** Put the record into a batch of its partition, with the current time in milliseconds.
#
# **Promise.**
#
# - A partition gets its records in the order of the calls.
# - A closed batch gets no more records. A new batch begins only if no open one can take the record.
# - A batch is closed for the reason `"full"` as soon as it has `self.batch_size` bytes or more.
# - A new batch knows its `index` and its `opened_at` (in µs), and has a `"batch_opened"` event.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.block(lambda: self.leaders)` | waits until the partitions are known; call it first |
# | `with self.host.entered() as now:` | do the rest in here: tasks pause, and wake afterwards |
# | `now`, `MS` | the time in microseconds; 1000 |
# | `self.partition_for(key)` | the index of its partition; without a key, it may be random |
# | `self.queues[index]` | a `deque` of batches, the oldest first; it may be empty |
# | `Batch()` | an empty batch; it has `is_closed` and `estimated_size_bytes` |
# | `batch.append(timestamp_ms, key, value)` | adds a record; the timestamp is an int |
# | `self.close_batch(batch, reason)` | closes a batch |
# | `self.emit("batch_opened", index)` | records the event, for the pictures |


# %%
def send(self: Producer, value: bytes | None, key: bytes | None = None) -> None:
    # your code
    ...


check("Producer.send", send)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Several batches can wait in a queue. Which one may take a record without changing the order?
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
# ## Task 2 · `Producer.linger`: wait for the first ready batch
#
# A batch waits `linger.ms` for more records. It is *ready* earlier if it is full, or if the program
# flushes. The task for each broker is an `async def` function, which awaits `linger` before each
# request. This producer only prints when that wait ends:


# %%
class Watcher(kafka.Producer):
    async def talk_to(self, broker):
        await self.linger(broker)  # later, try your own: linger(self, broker)
        print("linger returns after", (self.node.now - self.queues[0][0].opened_at) / MS, "ms")
        await self.node.wait(lambda: False)


run = Run(kafka)
run.start()
run.create()
place = run.sim, "broker-1:9092", "orders"
for more in (1, 2):  # two more records fill the batch
    watcher = Watcher(*place, f"watcher-{more}", linger_ms=50, batch_size=len(batch(3)))
    watcher.send(b"tea")
    run.sim.run(20)
    for _ in range(more):
        watcher.send(b"tea")
    run.sim.run(100)

# %% [markdown]
# **Goal.** Return as soon as one of this broker's next batches is ready.
#
# **Promise.** It returns neither earlier nor later, whatever the program sends in the meantime.
# While there is no batch, it waits without waking up.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.next_batches(broker)` | a list of the batches that could leave next; it may be empty |
# | `self.ready_at(batch)` | the time in µs from which it is ready, as things are now |
# | `self.node.now`, `NEVER` | the time in µs; later than any time |
# | `await self.node.wait_for_change(look, timeout_ms)` | see below |
#
# `look` is a function of yours without arguments. It returns any value that you want to watch, such
# as a number. The wait ends when that value changes, or after the timeout. The timeout may be a
# fraction, such as 0.5.


# %%
async def linger(self: Producer, broker: int) -> None:
    # your code
    ...


check("Producer.linger", linger)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The earliest `ready_at` can change while you wait: a first batch opens, or one becomes full. So
# that is the value to watch.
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
# ## Task 3 · `Partition.find_duplicate`: recognize a retry
#
# If no response comes, the producer cannot know whether its batch was written. So it sends the
# batch again, and the leader must not write it twice. Comparing the values would be wrong, because
# two customers can both order tea.
#
# An [idempotent](../glossary.ipynb#idempotence) producer therefore has an id, and gives its records
# *sequence numbers*: 0, 1, 2, … in each partition. It may send up to five batches before the first
# response. If it must start over at 0, it raises its [producer
# epoch](../glossary.ipynb#producer-epoch). Now you are the leader:


# %%
def numbered(first, last):
    return batch(last - first + 1, producer_id=9, producer_epoch=0, base_sequence=first)


run = Run(kafka)
run.start()
run.create()
for sent in (batch(10), numbered(0, 2), numbered(3, 4)):  # the first is from another producer
    run.produce(sent)
orders_0 = run.partition()
print("the log remembers", *orders_0.log.producers[9])
for numbers in [(3, 4), (5, 6), (8, 9)]:
    try:
        print(numbers, orders_0.find_duplicate(read_header(numbered(*numbers))))
    except KafkaError as error:
        print(numbers, error.code.name)

# %% [markdown]
# **Goal.** Decide about the batch with the header `new`. Return None if it is to be written. For a
# retry, return the offset that it got the first time. Refuse any other with
# `KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)`.
#
# **Promise.**
#
# - A producer's records are in the log once, in order, and without a gap. Its numbers begin at 0,
#   and again at 0 in each higher epoch. After 2³¹ - 1, they go on with 0.
# - A retry has the same producer, epoch and numbers as a batch that the log remembers.
# - Once the log has a higher epoch, every batch of a lower one is refused.
# - A batch with the `producer_id` -1 has no numbers, and is always written. The broker's own
#   records, such as the one that creates a topic, are of that kind.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.log.producers.get(id, [])` | the headers of a producer's last five batches, oldest first |
# | `header.producer_id`, `header.producer_epoch` | who has sent the batch |
# | `header.base_sequence`, `header.last_sequence` | its first and last number |
# | `header.base_offset` | its first offset; `new` has none yet |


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
#
# It seems enough to compare with the latest batch. But when a connection breaks, five responses can
# be lost together, and the retries begin with the oldest. That is why the log remembers five.
#
# Apache Kafka usually lets an unknown producer begin with any number, because retention may have
# deleted its earlier batches. The tiny Kafka deletes nothing, so it can demand 0.
#
# ## Task 4 · Optional: `Producer.seal`: number the records
#
# This is the producer's half. Its task calls `seal` each time that it sends a batch.

# %%
run = Run(kafka)
shop = kafka.Producer(run.sim, "broker-1:9092", "orders")
shop.producer_id = 9  # usually, a broker gives it one
for size in (3, 2, 4):
    leaving = Batch()
    for _ in range(size):
        leaving.append(0, None, b"tea")
    tries = [read_header(shop.seal(leaving)).base_sequence for _ in range(2)]
    print(f"{size} records, sent twice, begin with the numbers {tries}")

# %% [markdown]
# **Goal.** Return the bytes of a batch that is about to leave.
#
# **Promise.** The batch is closed, for the reason `"linger"` if it was open, and its `is_in_flight`
# is true. Each record uses one number of its partition, unless `self.producer_id` is -1. A retry
# has the very same bytes.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.close_batch(batch, reason)` | closes a batch, unless it is closed |
# | `self.sequences[batch.index]` | the partition's next free number, for you to update |
# | `batch.producer_id`, `.producer_epoch`, `.base_sequence` | for you to set; our epoch is 0 |
# | `batch.count`, `batch.build()` | the number of its records; makes its bytes |
# | `batch.data` | a place to keep those bytes; empty at first |


# %%
def seal(self: Producer, batch: Batch) -> bytes:
    # your code
    ...


check("Producer.seal", seal)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What must happen each time, and what only the first time?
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
# ## Your producer
#
# Now the shop flushes only once. The 100 orders go through your Kafka. The picture takes only its
# producer, with your `send`, `linger` and `seal` if `check` has accepted them. The picture's broker
# is the engine's, so `find_duplicate` does not run there. Move the sliders, or drag a record.

# %%
kafka = my_kafka()
print(kafka)
print("100 orders take", seconds_for_100_orders(flushes=1), "s")
Batching(kafka=kafka)

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **Up to five requests in flight** for each broker, where our producer has one
#   ([engine/producer/sender.py](../../minikafka/engine/producer/sender.py)).
# - **A limit on memory.** When the batches fill `buffer.memory`, `send` blocks
#   ([engine/producer/accumulator.py](../../minikafka/engine/producer/accumulator.py)). Your queues
#   can grow without end.
# - **Compression** of a whole batch, which works well because its records are alike.
#
# ## Two questions
#
# **1.** `linger.ms` is 0. Can a batch still have many records?
#
# <details><summary>Answer</summary>
#
# Yes. While one request is in flight, the next batch fills. The busier the producer is, the larger
# its batches are.
# </details>
#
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
# Read all of [tiny/batching.py](../../minikafka/tiny/batching.py) when you have finished.
#
# **Next:** [B4 · The fetcher: a consumer that waits](4_fetcher.ipynb)
