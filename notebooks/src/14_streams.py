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
# # 14 · Streams: tables, state and time
#
# The programs so far handled each record alone. To count words, a program must remember what it
# has seen, and must not forget it when it is killed. **Kafka Streams** is a library for such
# programs. `minikafka.streams` has most of its operators, and gives the same results.
#
# **After this chapter you can**
#
# - read one topic as a stream or as a table,
# - count, and explain how the counts survive a kill,
# - join a stream with a table,
# - say when a record is too late for its window.
#
# **You need:** chapters [10](10_compaction.ipynb) and [12](12_exactly_once.ipynb).
# **Time:** 40 minutes.
#
# ## A table is a stream
#
# The topic `prices` gets three records. As a **stream**, they are three events. As a **table**,
# each record replaces the row of its key, as in a [compacted topic](10_compaction.ipynb). A test
# driver runs the operators without a broker.

# %%
import minikafka as mk
from minikafka.lab import ask, show_rule
from minikafka.streams import StreamsBuilder, TimeWindows, TopologyTestDriver
from minikafka.viz import Offsets

JSON = {"key_serde": "string", "value_serde": "json"}

builder = StreamsBuilder()
builder.table("prices", **JSON, name="menu").to_stream().to("changes", **JSON)

driver = TopologyTestDriver(builder)
for item, price in ("tea", 3), ("cake", 5), ("tea", 4):
    driver.pipe("prices", price, key=item)
changes = driver.read("changes")

dict(driver.store("menu").items())

# %% [markdown]
# The table's changes are a stream again. Whoever reads them can build the same table. The rest of
# this chapter depends on that.

# %%
[(change.key, change.value) for change in changes]

# %% [markdown]
# ## Word count
#
# These lines process nothing yet. They describe a **topology**, which draws itself.

# %%
word_count = StreamsBuilder()
words = word_count.stream("lines", value_serde="string").flat_map_values(str.split)
counts = words.group_by(lambda key, word: word).count(name="words")
counts.to_stream().to("counts", **JSON)
word_count

# %% [markdown]
# Why is there a topic in the middle? The lines are spread over partitions, so two instances may
# both see the word "to". `group_by` makes the word the key, and the **repartition topic** brings
# equal keys together. It uses the default rule of Kafka's Java producer:

# %%
show_rule("partition_of_key")

# %% [markdown]
# A topology becomes a program like those of [chapter 12](12_exactly_once.ipynb). We start it twice.
# The two **instances** form a consumer group, and each counts the words of one partition.


# %%
def count_words():
    sim = mk.Simulator(seed=14)
    sim.broker(offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("lines", 2), mk.NewTopic("counts")])
    configs = {"processing_guarantee": "exactly_once_v2", "session_timeout_ms": 6_000}
    program = word_count.program("count", **configs)
    a, b = sim.process(program, name="a"), sim.process(program, name="b")
    poet = sim.producer(client_id="poet")
    poet.send("lines", b"to be or not to be")
    sim.run(10_000)
    return sim, program, poet, a, b


sim, program, poet, a, b = count_words()
{name: dict(program[name].store("words").items()) for name in "ab"}

# %% [markdown]
# ## Kill an instance
#
# These counts are in the memory of the processes. We kill the one that counts "be", and send that
# word once more.

# %%
sim, program, poet, a, b = count_words()
victim, survivor = (a, b) if program["a"].store("words").get("be") else (b, a)
victim.kill()
poet.send("lines", b"be")

history, began_us = [], sim.now
while sim.now < began_us + 12_000_000:
    tasks = program[survivor.name].statistics().tasks
    state = [task.id if task.is_running else f"{task.id} restoring" for task in tasks]
    if not history or history[-1][1] != state:
        history.append((f"{(sim.now - began_us) / 1e6:.3f} s", state))
    sim.run(1)

dict(program[survivor.name].store("words").items())

# %% [markdown]
# The survivor has all counts, and "be" has reached 3. Each store writes its changes to a compacted
# **changelog topic**. When the session of the dead instance has expired, the survivor gets its
# partitions. It reads the changelog, and only then continues. A table is a stream, so the stream
# can rebuild the table.
#
# A **task** is one sub-topology for one partition, such as 1_0. These were the survivor's tasks:

# %%
for moment, state in history:
    print(moment, *state, sep="   ")

# %% [markdown]
# The changelog is an ordinary topic. Here, one transaction writes the changelog, the output and the
# input's offsets, because we asked for `exactly_once_v2`. So no word is counted twice; by default,
# a crash can count one again. An instance reads the changelog only to restore a store, so its
# position then stays behind.

# %%
Offsets(sim, topic="count-words-changelog", title="The changelog of the counts")

# %% [markdown]
# ## A join
#
# Each order looks up its price in the table. Tea costs 3. Then somebody orders tea, the price rises
# to 4, and somebody orders again.

# %%
builder = StreamsBuilder()
orders, prices = builder.stream("orders", **JSON), builder.table("prices", **JSON)
orders.join(prices, lambda cups, price: cups * price).to("bills", **JSON)

driver = TopologyTestDriver(builder)
for topic, value in ("prices", 3), ("orders", 10), ("prices", 4), ("orders", 10):
    driver.pipe(topic, value, key="tea")
bills = [bill.value for bill in driver.read("bills")]
ask("14.b", f"The bills: {bills}")

# %% [markdown]
# A task sees only one partition of each topic. The two topics must therefore be **co-partitioned**,
# so that tea is in the same partition of both. Otherwise the program refuses to start:

# %%
import logging

uneven = mk.Simulator(seed=14)
uneven.broker(offsets_topic_num_partitions=1)
uneven.admin().create_topics([mk.NewTopic("orders", 2), mk.NewTopic("prices", 3)])
logging.disable()  # hide the traceback
billing = uneven.process(builder.program("billing"))
uneven.run(1_000)
logging.disable(logging.NOTSET)
print(billing.error)

# %% [markdown]
# ## Too late
#
# A stream never ends, so we count in **windows** of ten seconds. A record belongs to the window of
# its **event time**, the time when it happened. But a phone without signal sends it later. How long
# should a window wait?
#
# The program has no clock for that. It has **stream time**, the largest event time so far. A window
# closes when stream time reaches its end plus the **grace**.
#
# - Drag record c to the right until it is too late. Which record has closed its window?
# - Save c with more grace. Which result is now final later?
# - Move the first record up. How many others can one wrong clock make late?

# %%
from minikafka.viz import EventTime

seconds = [(2, 3), (6, 7), (8, 10), (11, 13), (14, 17), (5, 20), (18, 23), (24, 27), (27, 33)]
records = [(event * 1_000, arrival * 1_000) for event, arrival in seconds]
windows = TimeWindows(size_ms=10_000, grace_ms=3_000)
EventTime(records, windows, selected=2)

# %% [markdown]
# <details><summary>Answers</summary>
#
# - c is too late if it arrives after e, at 17 s. e moves stream time to 14 s, and the first window
#   closes at 10 s plus 3 s of grace.
# - If c arrives just after e, 5 s of grace save it, and f too. The first window's count is then
#   final only when g arrives, at 23 s instead of 17 s.
# - All eight. If a claims 33 s or more, it closes the first three windows at once.
# </details>
#
# This is the same input in a topology. `suppress` holds back each count until its window closes.


# %%
def totals(event_times_ms, windows):
    builder = StreamsBuilder()
    clicks = builder.stream("clicks", **JSON).group_by_key().windowed_by(windows).count()
    clicks.suppress().to_stream().to("totals", key_serde="json", value_serde="json")
    driver = TopologyTestDriver(builder)
    for event_ms in event_times_ms:
        driver.pipe("clicks", 1, key="page", timestamp_ms=event_ms)
    results = [(total.key, total.value) for total in driver.read("totals")]
    return f"results: {results}, late records: {driver.statistics().late}"


print(totals([event_ms for event_ms, _ in records], windows))

# %% [markdown]
# Each result has the key, the window's start and end, and the count. The third window has no
# result. Only records advance stream time, and it stands at 27 s. That window stays open until a
# record from 33 s or later arrives, however long you wait.

# %%
ask("14.quiet", totals([1_000, 12_000, 22_000], TimeWindows(size_ms=10_000, grace_ms=3_000)))

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check

# %% [markdown]
# ### 1 · Spending
#
# An order's key is its number, and its value looks like `{"customer": "kim", "won": 5}`. Return a
# table of each customer's total. You need `group_by`, and `aggregate(initializer, aggregator)`.
# The aggregator takes the key, the order and the total so far. A record's value can be `None`;
# `filter` takes a function of the key and the value, as `group_by` does.


# %%
def spending(orders):
    return orders.group_by_key().count()


check("14.1", spending)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def spending(orders):
#     orders = orders.filter(lambda number, order: order is not None)
#     by_customer = orders.group_by(lambda number, order: order["customer"])
#     return by_customer.aggregate(lambda: 0, lambda key, order, total: total + order["won"])
# ```
# </details>
#
# ### 2 · People move
#
# The topic `homes` has a person as the key, and a city as the value. This topology should count the
# residents of each city, but its counts never fall. Mend it. A table's `group_by` takes a function
# that returns a pair: the group, and a value.


# %%
def residents(builder):
    homes = builder.stream("homes", key_serde="string", value_serde="string")
    return homes.group_by(lambda person, city: city).count()


check("14.2", residents)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def residents(builder):
#     homes = builder.table("homes", key_serde="string", value_serde="string")
#     return homes.group_by(lambda person, city: (city, person)).count()
# ```
#
# As a stream, a move is one more event. As a table, it replaces a row.
# </details>
#
# ### 3 · Just enough grace
#
# Windows last 10 s. Records arrive in this order of event times: 3, 14, 2, 26 and 19 s. What is the
# smallest grace, in ms, for which none is late?

# %%
grace_ms = ...

check("14.3", grace_ms)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# grace_ms = 6_001
# ```
#
# The record from 2 s is 12 s behind stream time, but its window ended only 4 s ago. The record from
# 19 s needs more: its window ended 6 s before stream time.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **Kafka Streams is a Java library.** It keeps state in RocksDB by default, and needs serdes for
#   stores and internal topics too.
# - **It has a cache**, which merges the updates of a key between commits. Here, every update of a
#   table is an output.
# - **It can keep standby replicas** of stores, so that another instance takes over without a long
#   restore.
# - **It has more operators**: sliding windows, global tables and foreign-key joins.
#
# ## Summary
#
# A table is the latest value of each key in a stream, and its changes are a stream again. State is
# local, and a changelog topic rebuilds it on another instance. A repartition topic brings equal
# keys together, and joined topics must be co-partitioned. Stream time closes a window, and only
# records advance it.
#
# **Next:** [15 · A service that survives](15_a_service_that_survives.ipynb)
