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
# The topic `prices` gets four records. You can read them as a *stream* of four events, or as a
# *table* in which each record replaces the row of its key.

# %%
from minikafka.lab import show_tables
from minikafka.streams import StreamsBuilder, TopologyTestDriver

JSON = {"key_serde": "string", "value_serde": "json"}
stream = [("tea", 3), ("cake", 5), ("tea", 4), ("soup", 6)]

builder = StreamsBuilder()
builder.table("prices", **JSON, name="menu")
driver = TopologyTestDriver(builder)
for item, price in stream:
    driver.pipe("prices", price, key=item)
both = {"the stream": stream, "the table": driver.store("menu").items()}
show_tables("One topic, read in two ways", both, arrows=["keep the latest"])

# %% [markdown]
# **You need:** chapters [10](10_compaction.ipynb) and [12](12_exactly_once.ipynb). **Time:** 40
# minutes.
#
# The stream says what has happened, and the table says what is true now. You can always rebuild the
# table from the stream. *Kafka Streams* uses this idea for programs that have to remember
# something, such as a count, and must not forget it when they are killed. It is a Java library, and
# `minikafka.streams` has most of its operations in Python.
#
# In the code, a *serde* (serializer and deserializer) says how a key or a value becomes bytes. The
# *test driver* feeds records to your program without a broker.
#
# ## A join: look it up in the table
#
# An order says how many cups of tea somebody wants. To write the bill, the program needs the price,
# so it *joins* the stream of orders with the table of prices: for each order, it looks up the row
# with the same key. Time runs downwards in the picture.

# %%
builder = StreamsBuilder()
orders, prices = builder.stream("orders", **JSON), builder.table("prices", **JSON)
orders.join(prices, lambda cups, price: cups * price).to("bills", **JSON)

driver = TopologyTestDriver(builder)
rows = {"prices": [], "orders": [], "bills": []}
for topic, value in ("orders", 1), ("prices", 3), ("orders", 10), ("prices", 4), ("orders", 10):
    driver.pipe(topic, value, key="tea")
    rows["prices"].append(("tea costs", value) if topic == "prices" else ())
    rows["orders"].append(("cups of tea:", value) if topic == "orders" else ())
    rows["bills"].append([f"pay {bill.value}" for bill in driver.read("bills")])
show_tables("Each order meets the price of its moment", rows)

# %% [markdown]
# The same order of ten cups costs 30 at first, and 40 later. The new price changes only the table,
# and does not correct the earlier bill. And the very first order gets no bill at all, because tea
# had no price yet. To keep such orders, use `left_join`, which passes `None` as the price.
#
# A join works only if the order and the price of tea reach the same process. So both topics need
# the same keys, the same partitioner and the same number of partitions.
#
# ## A count: where does the table live?
#
# A program can also make a table of its own. This one splits lines of text into words, and counts
# each word. These lines process nothing yet. They only describe the steps, and that description is
# called a *topology*.

# %%
word_count = StreamsBuilder()
words = word_count.stream("lines", value_serde="string").flat_map_values(str.split)
counts = words.group_by(lambda key, word: word).count(name="words")
counts.to_stream().to("counts", **JSON)
word_count

# %% [markdown]
# Why is there a topic in the middle, which you never asked for? At work, several processes share
# the partitions of `lines`, so two of them may see the word "to", and each would have only a part
# of its count. `group_by` therefore makes the word the key, and sends it through this *repartition
# topic*, which brings equal keys to one process.
#
# That process keeps its counts in a local *store*, which is lost when its machine dies. So at each
# commit, it also writes the changes of the store to a compacted topic, the *changelog*. Let us run
# the program on a broker, kill it, and start a second process that has never seen a word.

# %%
import minikafka as mk


def count_and_kill(after_ms, **configs):
    sim = mk.Simulator(seed=14)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("lines"), mk.NewTopic("counts")])
    sim.producer().send("lines", b"to be or not to be")
    program = word_count.program("count", session_timeout_ms=6_000, **configs)
    first = sim.process(program, name="first")
    sim.run(after_ms)
    tables = {"the first process": list(program["first"].store("words").items())}
    first.kill()
    changes = [row for row in sim.records() if row["topic"].endswith("changelog")]
    tables["the changelog"] = [(row["key"].decode(), row["value"].decode()) for row in changes]
    sim.process(program, name="second")
    sim.run(20_000)
    tables["the second process"] = program["second"].store("words").items()
    return show_tables(f"Killed after {after_ms // 1_000} s", tables, arrows=["writes", "reads"])


count_and_kill(after_ms=40_000)

# %% [markdown]
# The second process has the same counts. It has read the changelog, and has rebuilt the table from
# that stream, as in the first picture.
#
# ## Exactly once is not the default
#
# That kill came after 40 quiet seconds. A Streams program commits its offsets only every 30
# seconds, so what happens if we kill it earlier?

# %%
count_and_kill(after_ms=8_000)

# %% [markdown]
# Now each count is double what it should be. The first process had committed nothing, but it had
# already written the six words to the repartition topic. The second one read the line again, wrote
# the words there a second time, and counted all twelve. **By default, Kafka Streams works *at least
# once*, so a crash can make a count wrong**, and no error tells you.
#
# The remedy is the transaction of chapter 12. With one setting, the program commits its output, its
# changelog and its offsets together, ten times per second.

# %%
count_and_kill(after_ms=8_000, processing_guarantee="exactly_once_v2")

# %% [markdown]
# ## When is a record too late?
#
# A stream never ends, so a count is never final. Usually you want a count for each minute or hour
# instead, and such a period is called a *window*. A record belongs to the window of its *event
# time*, the time at which it happened. But a phone without a signal may send its record much later.
# How long should a window wait?
#
# Streams does not use the clock for that, because the result should be the same if you process the
# topic again tomorrow. It uses *stream time*: the highest event time that it has seen so far. A
# window closes when stream time reaches the window's end plus some extra time, the *grace*.
#
# In the picture, each circle is a record, and the purple steps are stream time. The windows last 10
# seconds, and the grace is 3 seconds. Record f arrives after its window has closed, so it is
# dropped. **Drag c to the right** until it is too late as well, and then save it with more grace.

# %%
from minikafka.streams import TimeWindows
from minikafka.viz import EventTime

seconds = [(2, 3), (6, 7), (8, 10), (11, 13), (14, 17), (5, 20), (18, 23), (24, 27), (27, 33)]
records = [(event * 1_000, arrival * 1_000) for event, arrival in seconds]
windows = TimeWindows(size_ms=10_000, grace_ms=3_000)
EventTime(records, windows, selected=2)

# %% [markdown]
# Record c is too late as soon as it arrives after e, because e moves stream time to 14 seconds, and
# the first window closes at 13. A grace of 5 seconds saves c, but then everybody waits longer for
# that window's final count. Now drag record a to the very top: one phone with a wrong clock can
# make all the other records late.
#
# Here are the same windows in a topology that counts clicks. `suppress` holds each count back until
# its window has closed.

# %%
from minikafka.lab import ask

builder = StreamsBuilder()
clicks = builder.stream("clicks", **JSON).group_by_key().windowed_by(windows).count()
clicks.suppress().to_stream().to("totals", key_serde="json", value_serde="json")
driver = TopologyTestDriver(builder)
for second in 1, 12, 22:
    driver.pipe("clicks", 1, key="page", timestamp_ms=second * 1_000)
results = [f"Clicks from {it.key[1]} to {it.key[2]} ms: {it.value}" for it in driver.read("totals")]
ask("14.quiet", f"Results: {len(results)}", *results)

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
# In a stream, a move is just one more event, so the new city gains a resident, and the old one
# loses none. In a table, the move replaces the person's row, so the old city's count falls.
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
# ## Summary
#
# A table is the latest value of each key in a stream. A Streams program keeps its tables locally,
# and rebuilds them from changelog topics after a crash. It counts exactly only if you ask for
# `exactly_once_v2`. Windows close by stream time, and only a new record moves that time forward.
#
# **Next:** [15 · A service that survives](15_a_service_that_survives.ipynb)
