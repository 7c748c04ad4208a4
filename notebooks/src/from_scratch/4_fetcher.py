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
# # B4 · The fetcher: a consumer that waits
#
# **You need:** [B1](1_segments.ipynb), and `await` from [B2](2_broker.ipynb). **Time:** 90 minutes,
# in two sittings.
#
# A broker never sends records by itself. A consumer asks for them with a request, a
# [fetch](../glossary.ipynb#fetch). You first write two functions of the consumer, and then the
# broker's side. Our consumer is called *billing*, because its program writes a bill for each order.

# %%
import minikafka as mk
from minikafka.lab import ask, check, my_kafka, show_case, show_map
from minikafka.lab.build_kafka import Run, batch
from minikafka.node import MS
from minikafka.record.records import records_in
from minikafka.tiny.broker import Broker
from minikafka.tiny.fetcher import Consumer
from minikafka.tiny.tasks import checked
from minikafka.viz import Fetching, Offsets
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch
from minikafka.wire.topics import with_partitions

kafka = my_kafka()
show_map("B4")

# %% [markdown]
# ## Without this piece
#
# Nobody orders anything for a second. The broker answers each of billing's fetches at once, and a
# message takes 2 ms each way.

# %%
sim = mk.Simulator(seed=7, network=mk.Link(latency_us=2_000, jitter_us=0))
kafka.cluster(sim, brokers=1, parts=[])
idle = kafka.Consumer(sim, "broker-1:9092", "orders", fetch_max_wait_ms=0)
idle.poll(1_000)
ask("B4.idle", f"Billing has sent about {round(idle.node.request_count, -1)} requests.")

# %% [markdown]
# ## Task 1 · `Consumer.poll`: hand out records
#
# A topic has one or more logs, its [partitions](../glossary.ipynb#partition). A partition's number
# is its *index*. The consumer fetches in the background, and keeps the records in the dict
# `fetched`. The program takes them from there by calling `poll`.
#
# For each partition, the consumer also keeps a [position](../glossary.ipynb#position): the offset
# of the next record for the program. When `fetched` has no more records of that partition, the next
# fetch begins there.
#
# **The hard case** is a `poll` that must leave some records behind. Below, two partitions have
# three records each, but each `poll` may return only four records.


# %%
def shop(kafka, partitions=1, **settings):
    run = Run(kafka)  # a simulator with a client
    run.start()  # starts one broker
    run.create(partitions)  # creates the topic "orders"
    for index in range(partitions):
        run.produce(batch(3), index)  # writes a batch of three records
    settings["auto_offset_reset"] = "earliest"  # billing starts at the first record
    billing = kafka.Consumer(run.sim, "broker-1:9092", "orders", "billing", **settings)
    run.sim.run(50)  # 50 ms pass, and billing fetches
    return run, billing


def offsets(lists):
    return {index: [record.offset for record in lists[index]] for index in lists}


run, billing = shop(kafka, partitions=2, max_poll_records=4)
print("fetched before:", offsets(billing.fetched), " limit:", billing.max_poll_records)
print("poll returns:  ", offsets(billing.poll()))
print("fetched after: ", offsets(billing.fetched), " positions:", billing.positions)
Offsets(run.sim, title="After one poll")

# %% [markdown]
# Each position is now just after the last record that `poll` has returned. The *lag* counts the
# records from there to the end of the log.
#
# Here is a `poll` that forgets the positions. Each call of `my_kafka()` makes a new copy of the
# code, so we can replace a method in one copy without harm.


# %%
def forgetful(self, timeout_ms=0):
    self.block(lambda: self.fetched.get(0), timeout_ms)  # waits until partition 0 has records
    with self.host.entered():  # pauses the background work
        return {0: self.fetched.pop(0)}


broken = my_kafka()
broken.fetcher.Consumer.poll = forgetful
run, billing = shop(broken)
print("first poll:", offsets(billing.poll(100)), " second poll:", offsets(billing.poll(100)))

# %% [markdown]
# Each customer gets a second bill. To prevent that, `poll` must set the new position with `move`.
#
# `with self.host.entered():` is a *lock*. Inside `with`, the background work pauses. After `with`,
# that work goes on, and sees your changes. So change the consumer only inside the lock, and wait
# only outside it. Here we take three records by hand:

# %%
run, billing = shop(kafka)
with billing.host.entered():
    billing.fetched[0] = []
    billing.move(0, 3)
print("positions:", billing.positions, " the program waits in poll:", billing.is_polling)

# %% [markdown]
# **Goal.** Return a dict from an index to a list of records. Leave out partitions that give no
# records.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: hand out the records.** Wait until any partition has a fetched record, but at most
#   for `timeout_ms`. Take the records out of `fetched`, in order, and move each position past them.
# - **Stage 2: keep to the limit.** Return as many records as you can, up to `self.max_poll_records`
#   for all partitions together. The rest stays in `fetched`.
# - **Stage 3: say when the program waits.** Set `self.is_polling` to True before the wait, and to
#   False after it. Take the lock for each of the two changes. A program that waits in `poll` has
#   finished its earlier records. Only then may a consumer of B5 give a partition away.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.fetched` | a dict from an index to a list of records; a list may be empty |
# | `self.block(condition, timeout_ms)` | waits until `condition()` is true, or the time is over |
# | `with self.host.entered():` | the lock |
# | `record.offset`, `self.move(index, offset)` | a record's offset; sets a position |
# | `self.max_poll_records`, `self.is_polling` | the limit of stage 2; the flag of stage 3 |


# %%
def poll(self: Consumer, timeout_ms=0):
    # your code
    ...


check("Consumer.poll", poll)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# `any(self.fetched.values())` is true if any list has a record. For stage 2, count in a variable
# `room` how many more records you may take.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Inside the lock, set `is_polling` to True.
# 2. Outside the lock, block until any list has a record.
# 3. Take the lock again, and set `is_polling` to False.
# 4. From each list, take `records[:room]`, and leave `records[room:]`.
# 5. If you took any, move to the last taken offset plus 1, and reduce `room`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def poll(self, timeout_ms=0):
#     with self.host.entered():
#         self.is_polling = True
#     self.block(lambda: any(self.fetched.values()), timeout_ms)
#     with self.host.entered():
#         self.is_polling = False
#         polled = {}
#         room = self.max_poll_records
#         for index, records in self.fetched.items():
#             taken = records[:room]
#             if taken:
#                 polled[index] = taken
#                 self.fetched[index] = records[room:]
#                 self.move(index, taken[-1].offset + 1)
#                 room -= len(taken)
#         return polled
# ```
# </details>

# %% [markdown]
# ## Task 2 · `Consumer.talk_to`: fetch once
#
# Now you write the background work itself. The lock exists to pause this work, so only `poll` takes
# it. The consumer calls `talk_to` again and again for each broker. One call sends one request, and
# gets a *result* for each partition in it.
#
# A new consumer knows no offsets. Its position is the word `"earliest"` or `"latest"`, and the
# broker's result says which offset that is. This `talk_to` only prints the results for three
# positions:


# %%
async def explore(self, broker):
    results = await self.ask_for(broker, {0: "latest"})  # partition 0, at this position
    print("latest is offset", results[0].offset)
    results = await self.ask_for(broker, {0: 1})
    print("position 1 gets", [record.offset for record in records_in(results[0].records)])
    results = await self.ask_for(broker, {0: 99})
    print("position 99 is out of range:", results[0].error_code == ErrorCode.OFFSET_OUT_OF_RANGE)
    self.start_at(0, None)  # None: there is no saved offset to start from
    print("after start_at, the position is", self.positions.get(0))
    await self.node.wait(lambda: False)  # waits for ever, so that this prints only once


broken = my_kafka()
broken.fetcher.Consumer.talk_to = explore
run, billing = shop(broken)

# %% [markdown]
# Position 1 also gets record 0, because a response always begins at the start of a
# [batch](../glossary.ipynb#batch). The consumer must drop that record.
#
# **The hard case** is a position that changes during the `await`. For example, the consumers of B5
# share the partitions. Such a consumer can lose a partition, or get it back at an earlier position.

# %%
show_case("B4.moved")

# %% [markdown]
# The next cell plays that case with a `talk_to` that keeps whatever comes. A partition is *wanted*
# when it has no records in `fetched`.


# %%
async def trusting(self, broker):
    await self.node.wait(lambda: self.wanted_from(broker))
    wanted = self.wanted_from(broker)
    print("wanted positions:", wanted)
    results = await self.ask_for(broker, wanted)
    checked(results[0])  # raises the result's error, if it has one
    if isinstance(wanted[0], str):
        self.move(0, results[0].offset)
    else:
        self.fetched[0] = records_in(results[0].records)


broken = my_kafka()
broken.fetcher.Consumer.talk_to = trusting
run, billing = shop(broken)
billing.poll()  # takes the records 0 to 2, so the next fetch asks for 3
with billing.host.entered():
    billing.move(0, 1)
run.produce(batch(3))
run.sim.run(50)
print("the position is", billing.positions[0], "but fetched has", offsets(billing.fetched))

# %% [markdown]
# **Goal.** Wait until something is wanted from `broker`. Ask for it once, and use each result.
#
# **Promise.**
#
# - **Stage 1: fetch from the position.** If the wanted position is `"earliest"` or `"latest"`, move
#   to `result.offset`. Otherwise, store the records with `offset >= position` in
#   `self.fetched[index]`, and do not call `move`.
# - **Stage 2: handle errors.** After `OFFSET_OUT_OF_RANGE`, call `start_at`. It sets the position
#   back to `"earliest"` or `"latest"`. Raise any other error. The consumer then looks for the
#   partition's *leader*: the broker that serves it now.
# - **Stage 3: ignore old results.** If a position has changed since you asked, skip its result.
#   Skip it even if it has an error.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.wanted_from(broker)` | a dict from an index to a position; it may be empty |
# | `await self.node.wait(condition)` | waits until `condition()` is true |
# | `await self.ask_for(broker, wanted)` | results by index, perhaps for only a part of `wanted` |
# | `result.offset` | the offset that `"earliest"` or `"latest"` stands for |
# | `records_in(result.records)` | the list of fetched records |
# | `result.error_code`, `checked(result)` | the result's error; raises it, if there is one |
# | `self.move(index, offset)`, `self.start_at(index, None)` | sets a position; starts again |
# | `self.positions.get(index)` | the position now, or None if the consumer has lost the partition |


# %%
async def talk_to(self: Consumer, broker):
    # your code
    ...


check("Consumer.talk_to", talk_to)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Begin with `trusting`, and loop over `results.items()`. After the `await`, `wanted` still has the
# positions that you asked for.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Wait, keep `wanted`, and ask. Do the next steps for each result.
# 2. Skip the result if the position is no longer `wanted[index]`.
# 3. After `OFFSET_OUT_OF_RANGE`, start again, and skip the result. Otherwise call `checked`.
# 4. If the position is a string, move. Otherwise keep the records from the position on.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def talk_to(self, broker):
#     await self.node.wait(lambda: self.wanted_from(broker))
#     wanted = self.wanted_from(broker)
#     results = await self.ask_for(broker, wanted)
#     for index, result in results.items():
#         position = wanted[index]
#         if self.positions.get(index) != position:
#             continue
#         if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
#             self.start_at(index, None)
#             continue
#         checked(result)
#         if isinstance(position, str):
#             self.move(index, result.offset)
#         else:
#             records = records_in(result.records)
#             self.fetched[index] = [record for record in records if record.offset >= position]
# ```
# </details>

# %% [markdown]
# ## Break
#
# Your consumer fetches records, and hands them out. When you return, run all cells above this one.

# %% [markdown]
# ## Task 3 · `Broker.handle_fetch`: wait and wake
#
# At the top of this page, an idle consumer sent 250 requests in a second. It could sleep between
# its fetches, but then new records would be late. Kafka lets the *fetch* wait at the broker
# instead. This is called *long polling*.
#
# A fetch says: "Respond when you have `min_bytes` of records for me, but wait at most
# `max_wait_ms`." These two come from the consumer's settings `fetch.min.bytes` and
# `fetch.max.wait.ms`.
#
# **The hard case** is a fetch that wakes up, and still has too little. Below, billing wants 400
# bytes within 500 ms. The log has 91 bytes. A small batch of 71 bytes arrives after about 200 ms,
# and another after about 400 ms.


# %%
def slow_day(kafka):
    run, billing = shop(kafka, fetch_min_bytes=400, fetch_max_wait_ms=500)
    for pause_ms in 150, 200:  # 50 ms have passed in `shop`
        run.sim.run(pause_ms)
        run.produce(batch(1))
    billing.poll(2_000)
    return run.sim


Fetching(slow_day(kafka), title="The fetch waits for 500 ms in all")

# %% [markdown]
# The broker looks at the log after each batch, finds too little, and waits for the *rest* of the
# 500 ms. The next function makes a mistake: it waits for the whole 500 ms again after each batch.
# The broker's clock, `self.now`, counts microseconds, and `MS` is 1000.


# %%
async def too_patient(self, request):
    while True:
        began = self.now
        await self.wait_for_partitions(request, request.max_wait_ms)  # a new batch ends this wait
        waited_ms = (self.now - began) / MS
        print("the fetch wakes after", waited_ms, "ms")
        if waited_ms >= request.max_wait_ms:
            results = self.read_partitions(request)  # what the logs have now
            return with_partitions(fetch.FetchResponse, results)  # makes the response


broken = my_kafka()
broken.broker.Broker.handle_fetch = too_patient
sim = slow_day(broken)

# %% [markdown]
# The three waits add up to about 900 ms instead of 500 ms. Each further batch would delay the
# response again.
#
# `read_partitions` does the reading. Each call reads again from the offsets in the request, and
# keeps to the request's size limits. In the broker, a result is a dict. It has the key
# `"error_code"` only if its partition has an error. `with_partitions` makes a request or a response
# from a dict. This request asks partition 1 for an offset that does not exist:

# %%
run, billing = shop(kafka, partitions=2)
broker = run.hosts[1].node  # in your function, this is `self`
entries = {
    ("orders", 0): {"fetch_offset": 0, "partition_max_bytes": 1_000},
    ("orders", 1): {"fetch_offset": 99, "partition_max_bytes": 1_000},
}
request = with_partitions(fetch.FetchRequest, entries, min_bytes=400, max_wait_ms=500)
print("the fetch wants", request.min_bytes, "bytes")
for key, result in broker.read_partitions(request).items():
    print(key, "has", len(result["records"]), "bytes. An error:", "error_code" in result)

# %% [markdown]
# **Goal.** Return the response to a fetch, neither too early nor too late.
#
# **Promise.**
#
# - **Stage 1: respond with what is there.** The response has the current result of each partition.
# - **Stage 2: wait for enough bytes.** Respond as soon as all results together have at least
#   `request.min_bytes`. If `request.max_wait_ms` have passed since the request came, respond with
#   less. Wait with `wait_for_partitions`. It returns after any change of a partition, such as a new
#   batch or a new leader.
# - **Stage 3: report an error at once.** If any result has an error, respond with all results now,
#   so that the consumer can act. An error can also appear after a wait, for example when a
#   partition gets another leader.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.read_partitions(request)` | a dict from `(topic, index)` to a result |
# | `result["records"]`, `"error_code" in result` | its bytes; whether it has an error |
# | `with_partitions(fetch.FetchResponse, results)` | makes the response |
# | `await self.wait_for_partitions(request, ms)` | waits for a change, at most for `ms` |
# | `request.min_bytes`, `request.max_wait_ms` | how much the fetch wants; how long it may wait |
# | `self.now`, `MS` | the time in microseconds; 1000 |


# %%
async def handle_fetch(self: Broker, request):
    # your code
    ...


check("Broker.handle_fetch", handle_fetch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# First read, and then decide. After each wait, read again, and count the bytes from 0. How much of
# the time is left by then?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Compute the deadline once: `self.now + request.max_wait_ms * MS`.
# 2. In a loop, read the partitions, and add up the bytes of the results.
# 3. Respond if there are enough bytes, or a result has an error, or the deadline has come.
# 4. Otherwise wait for `(deadline - self.now) / MS`. Do not use `//`: it rounds 0.5 ms down to 0,
# and the loop would never end.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def handle_fetch(self, request):
#     deadline = self.now + request.max_wait_ms * MS
#     while True:
#         size_bytes = 0
#         has_error = False
#         results = self.read_partitions(request)
#         for result in results.values():
#             size_bytes += len(result["records"])
#             if "error_code" in result:
#                 has_error = True
#         if size_bytes >= request.min_bytes or has_error or self.now >= deadline:
#             return with_partitions(fetch.FetchResponse, results)
#         await self.wait_for_partitions(request, (deadline - self.now) / MS)
# ```
# </details>

# %% [markdown]
# ## Your consumer waits
#
# Each blue box is one fetch. This run uses the functions that `check` has accepted. Move
# `fetch.min.bytes` to 1. Then no record waits, but each record needs a fetch of its own.

# %%
kafka = my_kafka()
print(kafka)
Fetching(kafka=kafka)

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **Fetch sessions.** A request names only the partitions that have changed
#   ([engine/broker/sessions.py](../../minikafka/engine/broker/sessions.py)).
# - **Transactions.** A consumer can skip aborted records
#   ([engine/consumer/fetcher.py](../../minikafka/engine/consumer/fetcher.py)).
#
# [tiny/fetcher.py](../../minikafka/tiny/fetcher.py) has the whole consumer. Its `talk_to` also
# steps over the marker that ends a transaction. The tiny broker never writes such markers.

# %% [markdown]
# ## Two questions
#
# **1.** Why does the position move in `poll`, and not when the records arrive?
#
# <details><summary>Answer</summary>
#
# A consumer saves its positions, and continues there after a crash. The crash erases `fetched`. If
# the saved position were already past those records, the program would never see them.
# </details>
#
# **2.** `min_bytes` is 1, and you raise `max_wait_ms` from 500 to 5,000. Do records arrive later?
#
# <details><summary>Answer</summary>
#
# No. Any record has more than 1 byte, so the first record ends the wait. `max_wait_ms` only decides
# how often an idle consumer asks.
# </details>

# %% [markdown]
# **Next:** [B5 · The coordinator: sharing the work](5_coordinator.ipynb)
