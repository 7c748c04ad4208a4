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
# # 14 · Kafka Streams: tables, state and time
#
# How can a program remember something, even if it is killed? The answer begins with two ways to
# read a topic: as a *stream* of events, or as a *table*.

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
keys = ["tea", "cake", "soup"]
show_tables("One topic, read in two ways", both, arrows=["keep the latest"], keys=keys)

# %% [markdown]
# **You need:** chapters [10](10_compaction.ipynb) and [12](12_exactly_once.ipynb). **Time:** 40
# minutes.
#
# ## Kafka Streams: KStream and KTable
#
# Each key has a colour, so follow the tea. The stream says what has happened: tea cost 3, and then
# it cost 4. In the table, each record replaces the row of its key, so the table says what is true
# now. You can always rebuild the table from the stream, and *Kafka Streams* uses this idea for
# *stream processing*, such as counting records as they arrive. It is a Java library, which calls a
# stream a `KStream`, and a table a `KTable`. `minikafka.streams` has most of its operations in
# Python.
#
# In the code, the `builder` collects the steps of a program, and the `driver` feeds records to it
# without a broker. A *serde* (serializer and deserializer) says how a key or a value becomes bytes.
#
# <details><summary>How do you join a stream with a table?</summary>
#
# An order says how many cups of tea somebody wants, but its bill also needs the price. A *join*
# looks up the row that has the order's key:
#
# ```python
# builder = StreamsBuilder()
# orders, prices = builder.stream("orders", **JSON), builder.table("prices", **JSON)
# orders.join(prices, lambda cups, price: cups * price).to("bills", **JSON)
# ```
#
# A new price does not correct an earlier bill. An order that comes before the first price gets no
# bill at all, unless you use `left_join`, which passes `None` as the price.
#
# The order and the price must reach the same process. So both topics need the same keys, the same
# partitioner and the same number of partitions. Kafka calls such topics *co-partitioned*.
# </details>
#
# ## State stores: where does a count live?
#
# A program can also make a table of its own. This one splits lines of text into words, and counts
# each word. The code does not run anything yet. It only describes the steps, and that description
# is called a *topology*.

# %%
word_count = StreamsBuilder()
words = word_count.stream("lines", value_serde="string").flat_map_values(str.split)
counts = words.group_by(lambda key, word: word).count(name="words")
counts.to_stream().to("counts", **JSON)
word_count

# %% [markdown]
# The upper row ends in a topic that you never asked for, and the lower row reads it. Why? Usually,
# several processes share the partitions of `lines`. Two of them may see the same word, and each
# would count only a part. So `group_by` uses each word as the key (`select_key` in the picture),
# and writes it to this *repartition topic*. There, equal keys go to one partition, and therefore to
# one process.
#
# That process keeps its counts in a local *state store*, which is lost when its machine dies. So
# before it commits its offsets, it writes the changes of the store to a compacted topic, the
# *changelog*. We send one line, "to be or not to be", and kill the process after 40 seconds. Then
# we start a second process, which has never seen a word.

# %% jupyter={"source_hidden": true}
# count_and_kill() runs two processes of a program, and draws their stores and one topic
import minikafka as mk


def count_and_kill(program, after_s, topic, title, line="to be or not to be"):
    sim = mk.Simulator(seed=14)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("lines"), mk.NewTopic("counts")])
    sim.producer().send("lines", line.encode())
    first = sim.process(program, name="first")
    sim.run(after_s * 1_000)
    before = list(program["first"].store("words").items())
    first.kill()
    sim.process(program, name="second")
    sim.run(55_000)  # the group waits 45 seconds for the dead member
    after = list(program["second"].store("words").items())
    rows = [it for it in sim.records() if it["topic"].endswith(topic) and it["copies"]]
    log = []
    for it in rows:
        writer = "from the " + it["producer"].split("-")[0]
        words = it["value"].decode() if topic == "changelog" else writer
        log.append((it["key"].decode(), words + (", aborted" if it["fate"] == "aborted" else "")))
    tables = {"the first process": before, f"the {topic} topic": log, "the second process": after}
    wrong = [(word, count) for word, count in after if count != line.split().count(word)]
    return show_tables(title, tables, marked=wrong, keys=sorted(set(line.split())))


# %%
count_and_kill(word_count.program("count"), 40, "changelog", title="Killed after 40 seconds")

# %% [markdown]
# The second process has the same counts. It has read the changelog, and has rebuilt the table from
# that stream, as in the first picture.
#
# ## What if the kill comes earlier?
#
# A Streams program commits only every 30 seconds, so that kill came after a commit. Now we kill it
# after 8 seconds. It has counted the words, but it has not committed yet, and the changelog is
# still empty.

# %%
from minikafka.lab import ask

program = word_count.program("count")
ask("14.kill", count_and_kill(program, 8, "repartition", title="Killed after 8 seconds"))

# %% [markdown]
# **Exactly once is not the default.** Kafka Streams works *at least once* unless you tell it
# otherwise, so a crash can make a count wrong, and no error tells you.
#
# One setting turns on the transactions of chapter 12. Every 100 ms, the program then commits its
# output and its offsets in one transaction.

# %%
program = word_count.program("count", processing_guarantee="exactly_once_v2")
count_and_kill(program, 8, "repartition", title="The same kill, with exactly_once_v2")

# %% [markdown]
# This time, the line's offset was committed together with its words, so nobody reads the line
# again. Frequent commits alone would only make the mistake rarer, but the transaction makes it
# impossible. If a kill comes before the commit, the first six words are aborted, and only those of
# the second process are counted. (To see that, kill it after `3.337` seconds.)
#
# ## Windowing and event time: when is a record too late?
#
# A stream never ends, so a count is never final. Usually you want a count for each minute or hour
# instead, and such a period is called a *window*. A record belongs to the window of its *event
# time*, the time at which it happened. But a phone without a signal may send its record much later.
# How long should a window wait?
#
# Kafka Streams does not use the computer's clock to close a window, because the result should be
# the same if you process the topic again tomorrow. It uses *stream time*: the highest event time
# that it has seen so far. A window closes when stream time reaches the window's end plus some extra
# time, the *grace period*.
#
# In the picture, each circle is a record. The vertical axis shows when it happened, and the
# horizontal axis shows when it arrived. The purple steps are stream time. Each window is 10 seconds
# long, and the grace period is 3 seconds. Record `f` arrives after its window has closed, so it is
# dropped. **Drag `c` to the right**, just far enough to be too late as well. Then increase the
# grace period until it is counted again.

# %%
from minikafka.streams import TimeWindows
from minikafka.viz import EventTime

seconds = [(2, 3), (6, 7), (8, 10), (11, 13), (14, 17), (5, 20), (18, 23), (24, 27), (27, 33)]
records = [(event * 1_000, arrival * 1_000) for event, arrival in seconds]
windows = TimeWindows(size_ms=10_000, grace_ms=3_000)
EventTime(records, windows, selected=2)

# %% [markdown]
# <details><summary>What should you see?</summary>
#
# Record `c` is too late if it arrives after `e`. That is because `e` moves stream time to 14
# seconds, and the first window closes at a stream time of 13. With a grace period of 5 seconds, the
# window stays open until `g` arrives, but then everybody waits longer for its final count. Now drag
# `a` to the top: one phone with a wrong clock can make all the other records late.
# </details>
#
# Here are the same windows in a topology that counts clicks. `suppress` writes each count only
# once, when its window has closed.

# %%
builder = StreamsBuilder()
clicks = builder.stream("clicks", **JSON).group_by_key().windowed_by(windows).count()
clicks.suppress().to_stream().to("totals", key_serde="json", value_serde="json")
driver = TopologyTestDriver(builder)
for second in 1, 12, 22:
    driver.pipe("clicks", 1, key="page", timestamp_ms=second * 1_000)
results = [
    f"The window to {it.key[2] // 1_000} s: {it.value} click" for it in driver.read("totals")
]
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
# The initializer is a function that returns the first total, and the aggregator takes the key, the
# order and the total so far. Skip the values that are `None`, with `filter(lambda key, value: …)`.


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
# residents of each city, but its counts never fall. Fix it. A table's `group_by` takes a function
# that returns a pair, as in `lambda key, value: (new_key, new_value)`.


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
# A window is 10 s long. Records come in this order of event times: 3, 14, 2, 26 and 19 s. What
# is the smallest grace, in ms, for which none is late?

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
# and rebuilds them from changelog topics after a crash. Without `exactly_once_v2`, a crash can make
# its counts too high. Windows close by stream time, and only a new record moves that time forward.
#
# **Next:** [15 · A service that survives](15_a_service_that_survives.ipynb)
