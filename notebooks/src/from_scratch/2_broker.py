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
# The audit service has read all six orders, and its request for the next one waits at the broker.
# Billing is still reading, but this broker finishes each request before it begins another. Run the
# two collapsed cells. How far does billing get in five seconds?

# %% jupyter={"source_hidden": true}
# The names that your functions use, and a way to serve one request at a time
from bisect import bisect_right
from contextlib import suppress

import minikafka as mk
from minikafka.lab import check, my_kafka, show_case, show_map, show_tiny
from minikafka.lab.build_kafka import whose_functions
from minikafka.node import MS, NEVER
from minikafka.record.batch import read_header, stamp
from minikafka.tiny.broker import Partition
from minikafka.tiny.segments import Log
from minikafka.tiny.tasks import Server, Tasks
from minikafka.viz import Offsets
from minikafka.wire.errors import ErrorCode, KafkaError


async def one_at_a_time(self, request):
    await self.wait(lambda: next(iter(self.responding)) == request.channel)
    await Server.respond(self, request)


# %% jupyter={"source_hidden": true}
# The run, with a broker whose requests cannot pause
def two_readers(kafka):
    sim = mk.Simulator(seed=7)
    kafka.cluster(sim, brokers=1, parts=[])
    shop = sim.producer(client_id="shop")
    for order in b"tea", b"cake", b"soup", b"pie", b"bun", b"jam":
        shop.send("orders", order).result()
    settings = {"fetch_max_wait_ms": 20_000, "max_partition_fetch_bytes": 1}  # one order each time
    readers = [sim.consumer(client_id=name, **settings) for name in ("audit", "billing")]
    for reader in readers:
        reader.assign([("orders", 0)])
        reader.seek(("orders", 0), 0)
        reader.poll(timeout_ms=1_000)
    for reader in readers:
        while reader.poll(timeout_ms=5_000):
            pass
    return sim


blocking = my_kafka(quiet=True)
blocking.Broker.respond = one_at_a_time
Offsets(two_readers(blocking), title="Billing waits behind audit")

# %% [markdown]
# **You need:** chapter [01](../01_the_log.ipynb), and [B1](1_segments.ipynb). **Time:** 65 minutes,
# in two sittings.
#
# Billing stops after the cake, although four more orders are there, and the broker is idle. A
# request that waits must be able to pause, so that others can run.
#
# ## How a function pauses
#
# A function that you define with `async def` can pause at each `await`. Calling it runs none of its
# code, but gives you a *coroutine*, which we call a *task*. `task.send(None)` runs the task until
# it has to wait. There is no asyncio here, so it stays there until the next `send`.

# %%
node, orders = Tasks("broker-1"), []


async def audit():
    await node.wait(lambda: len(orders) > 0, timeout_ms=30)
    print("audit goes on with", orders)


task = audit()
wait = task.send(None)
print("audit waits, at most until", wait.end, "microseconds")
orders.append("tea")
print("is its wait over?", wait.is_over(now=0))
try:
    task.send(None)
except StopIteration:
    print("the task has returned")

# %% [markdown]
# `node.wait` takes a function, so that the condition can be tested again later. Write `await`
# before it, and before any `async def` function that your task calls, because otherwise that call
# does nothing. A request's task may raise a `KafkaError`, which becomes its response, but any other
# uncaught error stops the broker.
#
# ## Task 1 · `Tasks.poll`: run the tasks
#
# The broker has a task for each request. Your `poll` runs them, and returns a time. The broker
# sleeps until that time, or until a message arrives, and then calls `poll` again. When you return,
# every task must have run as far as it can. None may wake late, and the broker must not wake
# without a reason.
#
# | you may use | what it is |
# |---|---|
# | `self.now` | the tasks' clock, in microseconds, which only you set |
# | `self.waiting` | a dict from each unfinished task to its latest wait, for you to update |
# | `self.spawn(task)` | others call this to add a task, whose wait is already over |
# | `wait.is_over(now)` | whether its condition is true, or the time `wait.end` has come |
# | `task.send(None)` | returns the task's next wait, or raises `StopIteration` |
# | `NEVER` | later than any time |


# %%
def poll(self: Tasks, now: int) -> int:
    # your code
    ...


check("Tasks.poll", poll)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What can a running task change for the tasks that you have already looked at? And what can it do
# to the dict?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Set `self.now`.
# 2. List the tasks whose wait is over. Run each, and store its new wait, or remove it if it
#    returns.
# 3. Repeat step 2 until the list is empty.
# 4. Return the smallest `end`. `min` takes `default=NEVER`.
# </details>

# %%
show_tiny("Tasks.poll", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def poll(self, now):
#     self.now = now
#     for task, wait in list(self.waiting.items()):
#         if wait.is_over(now):
#             try:
#                 self.waiting[task] = task.send(None)
#             except StopIteration:
#                 del self.waiting[task]
#     return min((wait.end for wait in self.waiting.values()), default=NEVER)
# ```
#
# > not yet: task b is ready at 10 ms, but ends after 50 ms. Look again.
# >
# > The story: Task a waits for task b, which waits for task c, which sleeps for 10 ms.
# </details>
#
# One pass over the tasks is not enough, because a task can start another, or end the wait of an
# earlier one. The shop's write does that for audit's read. So `poll` has to look again until no
# task can go on.

# %% [markdown]
# ## Task 2 · `Partition.write`: append, and wait
#
# A producer's batch arrives at the leader. It must be in the log once, and you return its first
# offset. A stored batch carries that offset and the *leader epoch*, a number that rises with each
# change of leader. A leader can also give up before the next epoch begins. (The check draws epoch 1
# as `e1`.)
#
# Your answer is a promise. If `acks` is 1, it says that the leader has the batch. If it is -1, it
# says that the batch is *committed*, which means that enough copies have it. If you cannot promise
# that, raise `REQUEST_TIMED_OUT` after `timeout_ms`, or `NOT_LEADER_OR_FOLLOWER` as soon as the
# producer should look for the leader again.
#
# This check has *stages*, and says which of them hold. Begin with a write in which nothing goes
# wrong, and then extend the same function, one stage at a time.
#
# | you may use | what it is |
# |---|---|
# | `read_header(batch)` | a copy of the `header`, with `record_count` |
# | `stamp(batch, 0, header, offset, epoch)` | writes both into `batch`, but not into `header` |
# | `self.log.end_offset`, `self.log.append(batch)` | as in B1 |
# | `self.high_watermark` | the records below this offset are committed |
# | `self.advance()` | moves that mark if the copies allow it; `append` does not call it |
# | `self.find_duplicate(header)` | its first offset if this batch has come before, or None |
# | `await self.broker.wait(condition, ms)` | as above; returns False after a timeout |
# | `self.is_leader`, `self.state.leader_epoch` | their values at this moment |
# | `KafkaError(ErrorCode.REQUEST_TIMED_OUT)` | an error to raise |


# %%
async def write(self: Partition, batch: bytearray, acks: int, timeout_ms: int) -> int:
    # your code
    ...


check("Partition.write", write)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Which high watermark commits three records that begin at offset 2? And after your wait, how do you
# know that those offsets still have your records?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Read the header, keep the epoch in a variable, and call `find_duplicate`.
# 2. If its result `is None`, stamp the batch with the log's end offset and the epoch, append it,
#    and call `advance`.
# 3. Define `is_acknowledged()`: `acks` is 1, or the high watermark is at least the batch's offset
#    plus its `record_count`.
# 4. Define `is_deposed()`: this broker does not lead, or the epoch has changed.
# 5. Wait until either is true, at most for `timeout_ms`.
# 6. Raise an error if the broker is deposed. Only then test for the timeout. Return the offset.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def write(self, batch, acks, timeout_ms):
#     header = read_header(batch)
#     epoch = self.state.leader_epoch
#     offset = self.find_duplicate(header)
#     if offset is None:
#         offset = self.log.end_offset
#         stamp(batch, 0, header, offset, epoch)
#         self.log.append(batch)
#         self.advance()
#     end_offset = offset + header.record_count
#
#     def is_deposed():
#         return not self.is_leader or self.state.leader_epoch != epoch
#
#     def is_acknowledged():
#         return acks == 1 or self.high_watermark >= end_offset
#
#     await self.broker.wait(lambda: is_deposed() or is_acknowledged(), timeout_ms)
#     if is_deposed():
#         raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
#     if not is_acknowledged():
#         raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
#     return offset
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def write(self, batch, acks, timeout_ms):
#     header = read_header(batch)
#     offset = self.log.end_offset
#     stamp(batch, 0, header, offset, self.state.leader_epoch)
#     self.log.append(batch)
#     self.advance()
#     return offset
# ```
#
# > Stage 1 holds. Still to do: in stage 2, the batch at offset 0 is in the log twice.
# >
# > The story: A producer sends each of two batches twice. Then it sends the first again, with
# > acks=1.
# </details>
#
# A producer that gets no answer sends its batch again. Such a *retry* must not be appended, but it
# still has to wait, because the first attempt may not be committed yet.
#
# During that wait, the leader can be *deposed*: another broker takes over, and its records may
# replace yours. So in the diagram, the high watermark proves nothing about the tea. Your broker may
# even lead again when your task wakes, and then only the epoch shows the change.

# %%
show_case("B2.deposed")

# %% [markdown]
# ## Break
#
# Your broker takes writes, and next it learns to read. When you return, run all cells above this
# one.

# %% [markdown]
# ## Task 3 · `Log.read`: read without decoding
#
# Return the stored bytes, from the batch that has `offset` on, or `b""` if there are none. The
# reader must see nothing from `end_offset` on, which is never inside a batch. It wants as much as
# fits into `max_bytes`, and no bytes if that is 0 or less.
#
# You may stop at a segment's end, or inside a batch, because the reader keeps only whole batches,
# and asks again. In that way, it must be able to read the whole log.
#
# | you may use | what it is |
# |---|---|
# | `self.segments` | sorted by `base_offset` |
# | `segment.position_of(offset)`, `segment.file.read(position, count)` | as in B1 |
# | `next(segment.headers(position))` | `(position, header)`; the header has `size_bytes` |


# %%
def read(self: Log, offset: int, end_offset: int, max_bytes: int) -> bytes:
    # your code
    ...


check("Log.read", read)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# One read of one file is enough. Where does it begin and end? And what does a reader do next if it
# gets only half a batch?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Return `b""` if `offset` is not below `end_offset`, or if `max_bytes` is not positive.
# 2. Take the last segment whose `base_offset` is not after `offset`.
# 3. Find the positions of `offset` and `end_offset` in it.
# 4. The limit is `max_bytes`, or the first batch's size if that is larger. Read up to the end or
#    the limit, whichever comes first.
# </details>

# %%
show_tiny("Log.read", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def read(self, offset, end_offset, max_bytes):
#     if offset >= end_offset:
#         return b""
#     segment = [each for each in self.segments if each.base_offset <= offset][-1]
#     start = segment.position_of(offset)
#     return segment.file.read(start, min(segment.position_of(end_offset) - start, max_bytes))
# ```
#
# > not yet: read(0, 14, 1) has the length 1, and a batch has 81 bytes. It must return 81 bytes or
# > more.
# >
# > The story: A log has the offsets 0 to 13 in batches of two records. Segments begin at 0, 6 and
# > 12.
# </details>
#
# If you always obey `max_bytes`, a larger batch never arrives whole, so its reader asks for the
# same offset for ever. That is why Kafka sends the first batch whole, even if it is over the limit.

# %% [markdown]
# ## Two questions
#
# **1.** Two producers write at the same time. `write` has no lock. Why can they not get the same
# offset?
#
# <details><summary>Answer</summary>
#
# Another task runs only at an `await`. There is none between reading `end_offset` and appending.
# </details>

# %% [markdown]
# **2.** A producer gets `REQUEST_TIMED_OUT`. Is its record in the log?
#
# <details><summary>Answer</summary>
#
# It was appended, and it may still be committed. A new leader may also replace it. The producer
# cannot know, so it sends the batch again, and the broker must recognize that retry.
# </details>
#
# ## Your broker
#
# Run this cell to repeat the first run with your functions. To send and read orders yourself, run
# `Offsets(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = two_readers(kafka)
whose_functions(kafka, "B2")
Offsets(sim, title="Billing reads while audit waits")

# %% [markdown]
# Now your broker listens on a real socket, for confluent-kafka, which knows nothing of minikafka.
# The website has no sockets, so it shows a stored output.

# %% tags=["needs-sockets"]
from minikafka.lab import has_package

if has_package("confluent-kafka"):
    from confluent_kafka import Consumer

    sim = mk.Simulator(seed=7)
    kafka.cluster(sim, brokers=1)
    for order in b"tea", b"cake", b"soup":
        sim.producer().send("orders", order).result()
    settings = {"group.id": "billing", "auto.offset.reset": "earliest", "log_level": 0}
    with sim.listen() as listener:
        settings["bootstrap.servers"] = listener.bootstrap_servers
        with Consumer(settings) as reader:
            reader.subscribe(["orders"])
            print([(record.offset(), record.value()) for record in reader.consume(3, 30)])

# %%
show_map("B2")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **`sendfile`.** Your `read` copies bytes into Python. Without TLS, they let the operating system
#   send a part of a file directly ([engine/disk/files.py](../../minikafka/engine/disk/files.py)).
#   That works because a batch is the same on the disk and on the wire.
# - **A purgatory.** Your `poll` asks every task. They wake only the requests whose partitions have
#   changed ([engine/broker/purgatory.py](../../minikafka/engine/broker/purgatory.py)). Apache Kafka
#   also uses many threads.
#
# To compare, read [tiny/tasks.py](../../minikafka/tiny/tasks.py) and
# [tiny/broker.py](../../minikafka/tiny/broker.py).
# </details>

# %% [markdown]
# **Next:** [B3 · Batching: a producer](3_batching.ipynb)
