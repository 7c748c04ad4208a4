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
# **You need:** chapter [00](../00_the_whole_game.ipynb). **Time:** 75 minutes, in two sittings.
#
# A [broker](../glossary.ipynb#broker) puts a log on the network, and ours serves many clients with
# one thread. `check` runs your function as a method of its class. `my_kafka()` has your accepted
# functions, and ours for the rest.

# %%
from bisect import bisect_right
from contextlib import suppress

import minikafka as mk
from minikafka.lab import ask, check, my_kafka, show_case, show_logs, show_map, show_tiny
from minikafka.lab.build_kafka import Run, batch
from minikafka.node import MS, NEVER
from minikafka.record.batch import read_header, stamp
from minikafka.record.records import records_in
from minikafka.tiny.broker import Partition
from minikafka.tiny.segments import Log
from minikafka.tiny.tasks import Tasks
from minikafka.viz import Offsets
from minikafka.wire.errors import ErrorCode, KafkaError

kafka = my_kafka()
kafka

# %%
show_map("B2")

# %% [markdown]
# ## Without this piece
#
# A server finishes each request before it begins the next. Billing asks for a new record, and will
# wait up to 500 ms for one. At the same moment, just behind it, the shop's write arrives. (`Run` is
# a workbench with a simulator.)

# %%
run, orders = Run(kafka), []


async def one_after_another():
    found = await run.client.node.wait(lambda: orders, timeout_ms=500)  # billing's request
    orders.append("tea")  # the shop's request
    return "the record" if found else "nothing"


job = run.wait(run.begin(one_after_another()))
ask("B2.a", f"Billing gets {job.value}, after {job.took_ms} ms.")

# %% [markdown]
# ## Step a task by hand
#
# A *task* is a call of an `async def` function, also known as a coroutine. The call runs none of
# its code. `task.send(None)` runs it until it must wait, and returns what it waits for: a condition
# `done`, and a time `end`. Times are in microseconds, and `MS` is 1000.

# %%
node, orders = kafka.tasks.Tasks("broker-1"), []


async def billing():
    print("billing begins to wait")
    await node.wait(lambda: len(orders) > 0, timeout_ms=30)
    print("billing goes on with", orders)


task = billing()
print("nothing has run yet")
pause = task.send(None)
pause.done(), pause.end

# %% [markdown]
# The task now stands at its `await`. Nothing wakes it: there is no asyncio here. We bring a new
# task to the same place, make its condition true, and step it again. When a task returns, `send`
# raises `StopIteration`.

# %%
orders = []
task = billing()
pause = task.send(None)
orders.append("tea")
print("done:", pause.done())
try:
    task.send(None)
except StopIteration:
    print("the task has returned")

# %% [markdown]
# ## Task 1 · `Tasks.poll`: run the tasks
#
# `poll` does that for all tasks. The simulator, or the loop on real sockets, calls it after each
# message, and at the time that it has returned. One call is a *turn*.

# %%
node = kafka.tasks.Tasks("broker-1")
node.spawn(node.sleep(10))
node.spawn(node.sleep(30))
for ms in (0, 10, 30):
    wake = node.poll(ms * MS)  # later, try your own: poll(node, …)
    print(f"at {ms} ms, {len(node.waiting)} wait; next turn:", "NEVER" if wake == NEVER else wake)

# %% [markdown]
# **Goal.** Run the tasks that can go on at the time `now`. Return the time of the next turn.
#
# **Promise.**
#
# - The tasks see the time in `self.now`.
# - When `poll` returns, no task is ready. A task that runs may spawn others, or make them ready.
# - `self.waiting` has each task that has not returned, with its latest wait.
# - The result is the earliest `end`, or `NEVER` if there is no task.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.waiting` | a dict from each task to its wait; `spawn` adds a task that is ready |
# | `wait.is_over(now)` | whether the task is *ready*: `done()` is true, or `end` has come |
# | `wait.end` | a time in µs |
# | `task.send(None)` | runs a task, and returns its next wait, or raises `StopIteration` |
# | `NEVER` | later than any time |
#
# B1 gave `check` an id, but `check` also takes the name of the function, as it does below.


# %%
def poll(self: Tasks, now: int) -> int:
    # your code
    ...


check("Tasks.poll", poll)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Collect the ready tasks in a list before you run them, because they may change the dict. Is one
# such list enough?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Set `self.now`.
# 2. List the ready tasks. Run each, and store its new wait. Remove a task that returns.
# 3. Repeat step 2 until the list is empty.
# 4. Return the smallest `end`. `min` takes `default=NEVER`.
# </details>

# %%
show_tiny("Tasks.poll", folded=True)

# %% [markdown]
# One pass over the tasks looks enough. But a later task can make an earlier one ready, and then no
# message and no timer would wake it. That is why `poll` looks again.

# %% [markdown]
# ## Task 2 · `Partition.write`: append, and wait
#
# A topic's logs are its [partitions](../glossary.ipynb#partition). A partition can have copies on
# several brokers. One of them, the *leader*, takes the writes. The [leader
# epoch](../glossary.ipynb#leader-epoch) is a number that rises with each change of leader. A
# partition's `state` has its leader and that epoch.
#
# Records travel in *batches*. A producer cannot know which offsets its batch will get. So the
# leader *stamps* the batch: it writes the first offset and the leader epoch into the batch's bytes.
# A `header` that you have read before that keeps its old offsets.
#
# A producer that gets no answer sends its batch again. This is a *retry*. A producer writes its id
# and a counter into each header, and `find_duplicate` recognizes a retry by these numbers. It
# returns the offset that the batch got the first time.
#
# A record is [committed](../glossary.ipynb#committed-record) when enough copies have it. All
# records below the *high watermark* are committed, and `advance` raises that mark as far as the
# copies allow. With only one copy, it commits everything at once. With more copies, a write may
# have to wait.
#
# This cell writes one batch by hand:


# %%
def one_broker(kafka):
    run = Run(kafka)
    run.start()  # starts broker 1
    run.create()  # creates the topic "orders"
    return run, run.partition()


run, partition = one_broker(kafka)
run.produce(batch(2))  # a client writes a batch of two records
data = bytearray(batch(3, producer_id=9, producer_epoch=0, base_sequence=0))
header = read_header(data)
print("before the append, find_duplicate returns", partition.find_duplicate(header))
stamp(data, 0, header, partition.log.end_offset, partition.state.leader_epoch)
partition.log.append(data)
print("with", header.record_count, "more records, the log ends at", partition.log.end_offset)
print("after the append, find_duplicate returns", partition.find_duplicate(header))
print("before advance, the high watermark is", partition.high_watermark)
partition.advance()
print("after advance, the high watermark is", partition.high_watermark)

# %% [markdown]
# The producer chooses with `acks`. With 1, it wants its answer when the leader has the batch. With
# -1, which is also called *all*, it wants its answer when the batch is committed.
#
# **The hard case** is a change of leader during that wait. The old leader is then *deposed*. It
# copies the new leader's log, which may have other records:

# %%
show_case("B2.deposed")

# %% [markdown]
# The next cell plays this case, with a wait that looks only at the high watermark. Only broker 1
# really runs, so we replace its record by hand. In the picture, a box is a record, and `e1` means
# leader epoch 1. The flag is the high watermark.


# %%
async def trusting(self):
    self.log.append(batch(1, epoch=0))  # our record
    if not await self.broker.wait(lambda: self.high_watermark >= 1, 2_000):
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)


run, partition = one_broker(kafka)
partition.advance = lambda: None  # as if the other copies were slow
job = run.begin(trusting(partition), broker=1)  # starts it as a task of broker 1
run.appoint(2)  # broker 2 becomes the leader
run.sim.run(10)
print("broker 1 leads:", partition.is_leader, " leader epoch:", partition.state.leader_epoch)
with run.hosts[1].entered():  # the broker gets a turn after this block
    partition.log.truncate(0)  # removes our record
    partition.log.append(batch(1, epoch=1))  # the new leader's record
    partition.commit(1)  # the high watermark becomes 1
print("our write ends with:", run.wait(job).outcome)
show_logs("Our record is gone", {"broker 1, before": [0], "broker 1, after": partition})

# %% [markdown]
# After "success", the producer would never send the lost record again. It needs an error, so that
# it looks for the new leader.
#
# **Goal.** Put `batch` into the log, wait as `acks` demands, and return the batch's first offset.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: append the batch.** It gets the next offsets and the current leader epoch. Call
#   `advance`, and return the first offset.
# - **Stage 2: do not append a retry.** Return the offset that it got the first time.
# - **Stage 3: wait as `acks` demands.** With 1, do not wait. With -1, wait until all records of
#   *this* batch are committed, also for a retry. After `timeout_ms`, raise
#   `KafkaError(ErrorCode.REQUEST_TIMED_OUT)`, and leave the batch in the log.
# - **Stage 4: give up when deposed.** This broker is deposed if it no longer leads. It can also
#   lose the lead and get it back while the write waits. The record may have been replaced in
#   between, so also give up if the leader epoch has changed since `write` began. In both cases,
#   raise `KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)` at once, whatever the high watermark is. Do
#   not compare the whole `self.state`, because that can change while the leader stays.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `read_header(batch)`, `header.record_count` | the batch's header; its number of records |
# | `stamp(batch, 0, header, offset, epoch)` | stamps the batch, which begins at byte 0 |
# | `self.log.end_offset`, `self.log.append(batch)` | the next offset; stores a stamped batch |
# | `self.advance()` | raises `self.high_watermark` as far as the copies allow |
# | `self.find_duplicate(header)` | the first offset of a retry, or None for a new batch |
# | `await self.broker.wait(done, timeout_ms)` | waits until `done()` is true; False on a timeout |
# | `self.is_leader`, `self.state.leader_epoch` | their values at this moment |


# %%
async def write(self: Partition, batch: bytearray, acks: int, timeout_ms: int) -> int:
    # your code
    ...


check("Partition.write", write)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# A retry can have the offset 0, so compare with `is None`. Three records from offset 2 are
# committed when the high watermark is at least 5. For stage 4, keep the epoch in a variable before
# you wait.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Read the header, keep the epoch, and call `find_duplicate`.
# 2. If the batch is new, stamp it with the log's end offset, append it, and call `advance`.
# 3. Define two small functions, `is_deposed()` and `is_acknowledged()`. Wait until either is true.
# 4. Raise an error if the broker is deposed. Only then test for the timeout. Return the offset.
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
# ## Break
#
# Your broker runs many tasks, and takes writes. What is left is reading. When you return, run all
# cells above this one.

# %% [markdown]
# ## Task 3 · `Log.read`: read without decoding
#
# A broker sends batches as they are stored. A log keeps them in several files, its *segments*. This
# one has the batches 0–1, 2–3 and 4–5, of 81 bytes each.

# %%
run = Run(kafka)
run.start()
run.create()
for _ in range(3):
    run.produce(batch(2))
log = run.partition().log
for asked in [(3, 6, 999), (0, 2, 999), (0, 6, 10)]:
    got = log.read(*asked)
    print(f"read{asked}: {len(got)} bytes, offsets", [each.offset for each in records_in(got)])

# %% [markdown]
# **Goal.** Return the stored bytes, from the batch that has `offset` on.
#
# **Promise.**
#
# - Nothing from `end_offset` on is returned. A batch begins there, or the log ends there.
# - The result is `b""` if `offset` is not below `end_offset`, or if `max_bytes` is not positive.
# - Otherwise the first batch is whole, even if it is larger than `max_bytes`.
# - More follows, up to `max_bytes` in all. The last batch may be cut off, and you may stop at the
#   segment's end. The reader asks again for the rest.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.segments` | a list, sorted by `base_offset`, which is a segment's first offset |
# | `segment.position_of(offset)` | the byte where that offset's batch begins, or the file's size |
# | `next(segment.headers(position))` | `(position, header)`; the header has `size_bytes` |
# | `segment.file.read(position, count)` | bytes |


# %%
def read(self: Log, offset: int, end_offset: int, max_bytes: int) -> bytes:
    # your code
    ...


check("Log.read", read)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# One read of one file is enough. `position_of` gives both its start and its latest end.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Return `b""` in the two empty cases.
# 2. Take the last segment whose `base_offset` is not after `offset`.
# 3. Find the positions of `offset` and `end_offset` in it.
# 4. The limit is `max_bytes`, or the first batch's size if that is larger. Read up to the end or
#    the limit, whichever comes first.
# </details>

# %%
show_tiny("Log.read", folded=True)

# %% [markdown]
# ## Your broker
#
# Each button sends requests to a broker with your accepted functions.

# %%
kafka = my_kafka()
print(kafka)
Offsets(kafka=kafka)

# %% [markdown]
# Now the same broker runs on a socket and on real files. The client is confluent-kafka, which knows
# nothing of minikafka. The website has no sockets, so it shows a stored output.

# %%
from contextlib import closing
from tempfile import TemporaryDirectory

from minikafka.lab import has_package

broker = kafka.Broker(1, [""], kafka.Config(), parts=[kafka.Coordinator])
if has_package("confluent-kafka"):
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
# - **`sendfile`.** Your `read` copies bytes into Python. Without TLS, they let the operating system
#   send a part of a file directly ([engine/disk/files.py](../../minikafka/engine/disk/files.py)).
#   That works because a batch is the same on the disk and on the wire.
# - **A purgatory.** Your `poll` asks every task. They wake only the requests whose partitions have
#   changed ([engine/broker/purgatory.py](../../minikafka/engine/broker/purgatory.py)). Apache Kafka
#   also uses many threads.
#
# ## Two questions
#
# **1.** Two producers write at the same time. `write` has no lock. Why can they not get the same
# offset?
#
# <details><summary>Answer</summary>
#
# Another task runs only at an `await`. There is none between reading `end_offset` and appending.
# </details>
#
# **2.** A producer gets `REQUEST_TIMED_OUT`. Is its record in the log?
#
# <details><summary>Answer</summary>
#
# It was appended, and it may still be committed. A new leader may also replace it. The producer
# cannot know, so it sends the batch again, and the broker must recognize that retry.
# </details>
#
# Read all of [tiny/tasks.py](../../minikafka/tiny/tasks.py) and
# [tiny/broker.py](../../minikafka/tiny/broker.py) when you have finished.
#
# **Next:** [B3 · Batching: a producer](3_batching.ipynb)
