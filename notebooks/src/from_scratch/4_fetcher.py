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
# The billing service wants each order as soon as it arrives, so it keeps asking. This broker
# answers every fetch at once, even if it has nothing. Run the two collapsed cells. How many fetches
# do a tea, a cake and a soup cost?

# %% jupyter={"source_hidden": true}
# The shop, and the names that your functions use
import minikafka as mk
from minikafka.lab import check, my_kafka, show_case, show_map
from minikafka.lab.build_kafka import whose_functions
from minikafka.node import MS
from minikafka.record.records import records_in
from minikafka.tiny.broker import Broker
from minikafka.tiny.fetcher import Consumer
from minikafka.tiny.tasks import checked
from minikafka.viz import Fetching
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch
from minikafka.wire.topics import with_partitions


async def sell(app):
    shop = app.producer(linger_ms=0)
    for order in b"tea", b"cake", b"soup":
        await app.sleep(50)
        await shop.send("orders", order)


# %% jupyter={"source_hidden": true}
# The run, with a broker that never lets a fetch wait
def three_orders(kafka):
    sim = mk.Simulator(seed=7, network=mk.Link(latency_us=5_000, jitter_us=0))
    kafka.cluster(sim, brokers=1, parts=[])
    billing = kafka.Consumer(sim, sim.address(), "orders", "billing", auto_offset_reset="earliest")
    sim.process(sell, "shop")
    for _ in range(3):
        billing.poll(1_000)
    return sim


async def answer_at_once(self, request):
    return with_partitions(fetch.FetchResponse, self.read_partitions(request))


hasty = my_kafka(quiet=True)
hasty.broker.Broker.handle_fetch = answer_at_once
Fetching(three_orders(hasty), title="Billing asks again and again")

# %% [markdown]
# **You need:** chapter [05](../05_the_fetcher.ipynb), and `await` from [B2](2_broker.ipynb).
# **Time:** 75 minutes, in two sittings.
#
# Most answers are empty, because this broker has no long polling. You will build the whole path of
# an order to the billing program, beginning with the last step. `poll` hands out records from the
# consumer's memory, a background task fetches them into that memory, and the broker decides when to
# answer.
#
# ## Task 1 · `Consumer.poll`: hand out records
#
# Over all its calls of `poll`, the program must get each record once, in order, and as early as its
# settings allow. It waits for at most `timeout_ms`. Return a dict from a partition's index to a
# list of records, without empty lists.
#
# Whenever a partition has nothing left in `self.fetched`, the background task fetches more, from
# that partition's position. You share the consumer with this task, so change it only inside
# `entered()`, and wait only outside.
#
# Write the simplest version first, and let the check show you what it lacks.
#
# | you may use | what it is |
# |---|---|
# | `self.fetched` | a dict from an index to a list of records, which may be empty |
# | `self.block(condition, timeout_ms)` | waits until `condition()` is true, or the time is over |
# | `with self.host.entered():` | pauses the background tasks, which see your changes afterwards |
# | `record.offset`, `self.move(index, offset)` | a record's offset; sets a position |
# | `self.max_poll_records` | the setting `max.poll.records` |
# | `self.is_polling` | you set it, to tell those tasks whether the program is in `poll` |


# %%
def poll(self: Consumer, timeout_ms=0):
    # your code
    ...


check("Consumer.poll", poll)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What would the next fetch bring if you only took the records? And what if there are more than the
# program wants?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Inside `entered()`, set `is_polling` to True.
# 2. Outside it, block until any list has a record.
# 3. Enter again, and set `is_polling` to False. Let `room` be `self.max_poll_records`.
# 4. From each list, take `records[:room]`, and leave `records[room:]`.
# 5. If you took any, add them to the result, move to the last taken offset plus 1, and reduce
#    `room`. At the end, return the result.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def poll(self, timeout_ms=0):
#     self.block(lambda: any(self.fetched.values()), timeout_ms)
#     with self.host.entered():
#         polled = {index: records for index, records in self.fetched.items() if records}
#         self.fetched = {}
#         for index, records in polled.items():
#             self.move(index, records[-1].offset + 1)
#         return polled
# ```
#
# > Stage 1 holds. Still to do: in stage 2, `poll` returns 6 records in all, but `max_poll_records`
# > is 4.
# >
# > The story: Two partitions have three records each, and max.poll.records is 4.
# </details>
#
# A fetch can bring more than the program wants at once. `max.poll.records` counts all partitions
# together, so some records have to stay behind, and the position may pass only those that you
# return. If you do not move it at all, the same orders are fetched and billed again.
#
# Stage 3 prepares for B5, where several consumers share the partitions. A consumer may give a
# partition away only when its program has finished the earlier records, and the next call of `poll`
# is the sign of that.
#
# ## Task 2 · `Consumer.talk_to`: fetch once
#
# This is the background task, so it needs no `entered()`. The consumer calls it again and again for
# each broker. One call sends one request as soon as there is something to ask, and gets a *result*
# for each partition. Whatever you put into `self.fetched` must be exactly what the program should
# get next.
#
# A response always begins at the start of a batch. And a new consumer knows no offsets, so its
# position is the word `"earliest"` or `"latest"`. The result for such a word has no records, but
# says which offset the word stands for.
#
# | you may use | what it is |
# |---|---|
# | `self.wanted_from(broker)` | the positions that need records, by index; it may be empty |
# | `await self.node.wait(condition)` | waits until `condition()` is true |
# | `await self.ask_for(broker, wanted)` | results by index, perhaps for only a part of `wanted` |
# | `result.offset` | the offset for `"earliest"` or `"latest"` |
# | `records_in(result.records)` | a list with all records of the fetched batches |
# | `result.error_code` | 0, or an error such as `ErrorCode.OFFSET_OUT_OF_RANGE` |
# | `checked(result)` | raises any error, so that the consumer looks for the leader again |
# | `self.positions` | a dict by index, for the partitions that the consumer has now |
# | `self.move(index, offset)` | sets a position |
# | `self.start_at(index, None)` | sets a position to the word in `auto.offset.reset` |


# %%
async def talk_to(self: Consumer, broker):
    # your code
    ...


check("Consumer.talk_to", talk_to)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Does a batch always begin at your position? Which error would another leader not cure? And what
# can have changed while you waited for the results?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Wait until something is wanted, keep it as `wanted`, and ask. Do the next steps for each
#    result.
# 2. Skip the result if `self.positions.get(index)` is no longer `wanted[index]`.
# 3. After `OFFSET_OUT_OF_RANGE`, call `start_at`, and skip the result. Otherwise call `checked`.
# 4. If the position is a string, move to `result.offset`. Otherwise store the records from the
#    position on in `self.fetched[index]`, and do not move.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def talk_to(self, broker):
#     await self.node.wait(lambda: self.wanted_from(broker))
#     wanted = self.wanted_from(broker)
#     results = await self.ask_for(broker, wanted)
#     for index, result in results.items():
#         checked(result)
#         if isinstance(wanted[index], str):
#             self.move(index, result.offset)
#         else:
#             records = records_in(result.records)
#             self.fetched[index] = [each for each in records if each.offset >= wanted[index]]
# ```
#
# > 2 stages hold. Still to do: in stage 3, your line `checked(result)` raises KafkaError:
# > OFFSET_OUT_OF_RANGE: The offset is outside the range of the partition's log.
# >
# > The story: The log has the offsets 0 to 2. Billing's position is 99, and its setting is
# > "earliest".
# </details>
#
# If you raise every error, a consumer whose position is out of range finds the same leader, and
# asks it the same question again. It needs a new position instead.
#
# Stage 4 is about the `await`. While a fetch waits, the consumer can lose the partition to another
# consumer, or get it back at another position. The result then answers an old question, so neither
# its records nor its error may count. In the diagram, billing trusts such a result, and two orders
# get no bill.

# %%
show_case("B4.moved")

# %% [markdown]
# ## Break
#
# Your consumer fetches records, and hands them out. Next comes the broker's side. When you return,
# run all cells above this one.

# %% [markdown]
# ## Task 3 · `Broker.handle_fetch`: wait and wake
#
# Now give the broker its long polling. Return the response to a fetch, with the current result of
# each of its partitions. The response must leave as soon as waiting no longer helps the consumer,
# whose two settings come with the request. While nothing happens, a waiting fetch must cost the
# broker no work.
#
# | you may use | what it is |
# |---|---|
# | `self.read_partitions(request)` | reads from the request's offsets; returns a dict of results |
# | `result["records"]`, `"error_code" in result` | a result's bytes; whether it has an error |
# | `with_partitions(fetch.FetchResponse, results)` | makes the response from that dict |
# | `await self.wait_for_partitions(request, ms)` | waits at most `ms` for any change in them |
# | `request.min_bytes`, `request.max_wait_ms` | `fetch.min.bytes` and `fetch.max.wait.ms` |
# | `self.now`, `MS` | the time in microseconds; 1000, the microseconds in a ms |


# %%
async def handle_fetch(self: Broker, request):
    # your code
    ...


check("Broker.handle_fetch", handle_fetch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# A new batch wakes you, but it is too small. How long may you still wait? And for which result is
# waiting useless?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Compute the deadline once: `self.now + request.max_wait_ms * MS`.
# 2. In a loop, read the partitions, and add up the bytes of the results, each time from 0.
# 3. Respond if there are enough bytes, or a result has an error, or the deadline has come.
# 4. Otherwise wait for `(deadline - self.now) / MS`. Do not use `//`, because it rounds 0.5 ms down
#    to 0, and the loop would never end.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def handle_fetch(self, request):
#     results = self.read_partitions(request)
#     if sum(len(each["records"]) for each in results.values()) < request.min_bytes:
#         await self.wait_for_partitions(request, request.max_wait_ms)
#     return with_partitions(fetch.FetchResponse, self.read_partitions(request))
# ```
#
# > Stage 1 holds. Still to do: in stage 2, the fetch is answered after 203 ms instead of about 500.
# >
# > The story: Three fetches each want 91 bytes within 500 ms. Nothing arrives for the first. After
# > 200 ms, 91 bytes arrive for the second, but only 71 bytes for the third.
# </details>
#
# One wait is not enough, because a fetch can wake up and still have too little. It then waits
# again, but only for the *rest* of its time. Otherwise, each small batch would delay the orders
# that are already there. Here, billing wants 400 bytes within 500 ms, and three orders are too few.

# %% jupyter={"source_hidden": true}
# A fetch that wakes up three times
from minikafka import tiny

sim = mk.Simulator(seed=7)
tiny.cluster(sim, brokers=1, parts=[])
billing = tiny.Consumer(sim, sim.address(), "orders", "billing", fetch_min_bytes=400)
sim.process(sell, "shop")
billing.poll(1_000)
Fetching(sim, title="The fetch waits for 500 ms in all")

# %% [markdown]
# An error, as in stage 3, ends the wait at once. If a partition has got another leader, for
# example, its new orders go there, and the consumer should hear of that now.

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

# %% [markdown]
# **2.** `min_bytes` is 1, and you raise `max_wait_ms` from 500 to 5,000. Do records arrive later?
#
# <details><summary>Answer</summary>
#
# No. Any record has more than 1 byte, so the first record ends the wait. `max_wait_ms` only decides
# how often an idle consumer asks.
# </details>
#
# ## Your fetcher
#
# Run this cell to repeat the first run with your functions. This time, each fetch waits at the
# broker until an order comes, so no answer is empty. To try other settings with sliders, run
# `Fetching(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = three_orders(kafka)
whose_functions(kafka, "B4")
Fetching(sim, title="One fetch for each order")

# %%
show_map("B4")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **Fetch sessions.** A request names only the partitions that have changed
#   ([engine/broker/sessions.py](../../minikafka/engine/broker/sessions.py)).
# - **Transactions.** A consumer can skip aborted records
#   ([engine/consumer/fetcher.py](../../minikafka/engine/consumer/fetcher.py)).
#
# [tiny/fetcher.py](../../minikafka/tiny/fetcher.py) has the whole consumer. Its `talk_to` also
# steps over the marker that ends a transaction. The tiny broker never writes such markers.
# </details>

# %% [markdown]
# **Next:** [B5 · The coordinator: sharing the work](5_coordinator.ipynb)
