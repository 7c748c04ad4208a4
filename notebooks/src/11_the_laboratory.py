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
# # 11 · The laboratory: search, measure, and rerun old bugs
#
# Some bugs lose an order only if a fault comes at just the wrong moment. How do you find a bug that
# needs bad luck? Here we put one into the brokers, and let the computer search for it.

# %%
from itertools import count

import minikafka as mk
from minikafka.lab import search
from minikafka.viz import Failover


def shop(sim):
    sim.cluster(brokers=3, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    producer, numbers = sim.producer(client_id="shop"), count()
    sim.arrivals(0.01, lambda: producer.send("orders", b"tea %d" % next(numbers)))  # 0.01 per ms
    sim.run(4_000)


def almost(acks, end_offset, high_watermark):
    return acks == 1 or high_watermark >= end_offset - 1  # the right rule has no "- 1"


found = search(shop, rules={"acknowledges": almost})
Failover(found.theatre().sim, title="The run that the search has found")

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb), [07](07_who_leads.ipynb) and
# [08](08_failover.ipynb). **Time:** 40 minutes.
#
# ## Chaos testing: let the computer search for bad timing
#
# The function `shop` describes a normal day, on which a shop sends ten orders per second to three
# brokers. We call such a function a [story](glossary.ipynb#story).
#
# The function `almost` is the bug. With `acks=all`, the leader acknowledges a batch when the [high
# watermark](glossary.ipynb#high-watermark) has reached the batch's end. Waiting for the followers
# takes time, so our "improved" rule lets the leader be just one record ahead of them.
#
# `search` plays the story again and again, each time with another random
# [seed](glossary.ipynb#seed), and with other faults. It stops when an acknowledged record is lost,
# a record is written twice, or the story fails, for example at an `assert`. Causing faults on
# purpose is called *fault injection*, or *chaos testing*.
#
# The picture shows the run that failed, with a stripe for each order. Broker 3 was cut off from
# the other servers, but it still acknowledged "tea 16", which nobody else had. Then broker 1 was
# elected without that order. The later orders are not lost, because the shop is still waiting for
# its old leader. On a normal day you would never have seen this.
#
# An [act](glossary.ipynb#act) is a fault with its time, such as `1.835 s: isolate broker-3`. A run
# that fails often has many acts. So the search tries it again without each of them, and drops those
# that make no difference. These are left:

# %%
print(*found.acts, found.harm.brief, sep="\n")

# %% [markdown]
# The second act is a wait. Our story lasts only 4 s, and a failover takes about 9 s, so the search
# has made the day longer.
#
# The same seed and the same acts always give the same run, so this bad luck can be repeated
# whenever you like. That is why this method is called *deterministic simulation testing*.
# `print(found.pytest())` writes the run down as a test, which fails until the rule is fixed. With
# the right rule, `search(shop, seeds=10)` finds nothing.
#
# ## How much data loss can `acks=1` cause?
#
# A search tells you *that* something can go wrong. To decide whether that risk is acceptable, you
# have to measure. For example, many shops use `acks=1`, although it can lose orders. How many does
# it lose if the leader is cut off from the other servers, but the shop can still reach it? (Such a
# cut is called a *network partition*.)
#
# In the next story, `seconds` is the length of the outage. Afterwards, `sim.records()` has a row
# for each record that was sent, with a *fate* such as `stored` or `lost`.

# %%
from collections import Counter


def outage(sim, seconds):
    sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    producer, numbers = sim.producer(client_id="shop", acks=1), count()
    sim.arrivals(0.005, lambda: producer.send("orders", b"tea %d" % next(numbers)))
    sim.run(1_000)
    sim.isolate("broker-1")
    sim.run(seconds * 1_000)
    sim.heal("broker-1")
    sim.run(3_000)


sim = mk.Simulator(seed=11)
outage(sim, seconds=12)
for fate, number in Counter(row["fate"] for row in sim.records()).items():
    print(fate, number)
Failover(sim, title="Twelve seconds without the other servers")

# %% [markdown]
# The old leader continued to acknowledge orders that nobody could copy, and had to delete them when
# it came back. But that is one run, with one length. Before you measure more, make a guess, because
# a wrong guess shows you what you have not understood yet.

# %%
from minikafka.lab import ask

sim = mk.Simulator(seed=11)
outage(sim, seconds=6)
ask("11.half", Failover(sim, title="Six seconds without the other servers"))

# %% [markdown]
# `sweep` does the same counting for many runs. It plays the story for each value that you give it,
# and with several seeds, so that you also see how much the result varies.

# %%
from minikafka.lab import sweep

rows = sweep(outage, {"seconds": [2, 4, 6, 8, 10, 12, 14]}, seeds=3)
rows.figure("lost", against="seconds", title="How many orders does acks=1 lose?")

# %% [markdown]
# Each point is the worst of three runs, because a median would hide a loss that only some runs
# have. Its bar reaches down to the best run. A short outage loses nothing. But if the outage is
# long enough for the controller to replace the leader, every order since the cut is lost. A test
# with one short outage would have told you that `acks=1` is safe.
#
# Write `acks="all"` in `outage`, and then run that cell and the sweep again. To draw something
# else, such as the latency, see the manual's page *Experiments*.

# %% [markdown]
# ## A museum of old bugs
#
# We invented the bug in `almost`, but real ones can stay hidden for years in the same way. Six of
# the bugs in this table were once in Kafka, and the other one is from the Raft paper.
#
# | the bug | what goes wrong |
# |:--|:--|
# | retries without sequence numbers | A retry writes a duplicate. |
# | truncation to the high watermark | A follower restarts, and deletes committed records. |
# | one-step truncation | Two replicas keep different records at the same offset. |
# | the last replica standing | A broker that has lost records becomes the leader again. |
# | no pre-vote | A controller that was cut off returns, and forces a needless election. |
# | committing an older term by counting | A new Raft leader overwrites a committed record. |
# | the delayed EndTxn | A commit arrives late, and commits a part of the next transaction. |
#
# The next cell gives our brokers one of them, and plays the faults that trigger it. Run it, choose
# a bug, and press **replay** to see each step. Then turn on **fixed**.

# %% jupyter={"source_hidden": true}
# The code of the menu
from ipywidgets import Checkbox, Dropdown

from minikafka.lab import LiveChart, museum


def exhibit(bug, fixed):
    return museum.EXHIBITS[bug].draw(rules={} if fixed else None)


bugs = Dropdown(options=list(museum.EXHIBITS), value="the last replica standing")
LiveChart(exhibit, bug=bugs, fixed=Checkbox(False))

# %% [markdown]
# In *the last replica standing*, a shop's cash register (the *till*) sends orders. Broker 2
# freezes, and is removed from the [ISR](glossary.ipynb#ISR), although it has every acknowledged
# order. Then broker 1 has a power failure, so it loses the 31 orders that were not on its disk yet.
# It had acknowledged 30 of them.
#
# Broker 1 still becomes the leader again, because it was the last member of the ISR. So broker 2
# deletes its own, good copies, to match the leader. Today's Kafka would wait for the frozen broker
# instead. (It does not wait for a broker that was killed, because that one may have lost data too.
# So Kafka can still lose orders in this way.)

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check

# %% [markdown]
# ### 1 · Make the bakery safe
#
# A bakery writes its orders to two brokers. The check tests it with three sets of faults.
# Change the settings until no acknowledged order is lost, and none is written twice. `min_isr` is
# the topic's `min.insync.replicas`.

# %%
settings = {"acks": 1, "min_isr": 1, "idempotence": False}

check("11.1", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"acks": "all", "min_isr": 2, "idempotence": True}
# ```
#
# `acks=all` waits for the in-sync replicas, `min.insync.replicas=2` makes sure that there are two
# of them, and idempotence makes a retry harmless. Apache Kafka can still lose orders if one broker
# is killed and the other then loses power. A third copy makes that much rarer.
# </details>
#
# ### 2 · Choose the faults yourself
#
# These two brokers have the bug *retries without sequence numbers*, and broker 1 leads. The
# producer repeats a request after one second without a response. Make the brokers write a record
# twice, with at most two acts between 1 s and 5 s. An act can `kill`, `pause`, `isolate` or
# `restart` a node.

# %%
acts = ["2 s: pause controller-3"]

check("11.2", acts)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# acts = ["2 s: pause broker-2"]
# ```
#
# The leader appends a batch and waits for its follower. The shop gives up, and sends the batch
# again.
# </details>
#
# ### 3 · State your own promise
#
# Suppose that a wrong rule keeps a stuck follower in the ISR for ever. That loses no record, so the
# search sees no harm, but the shop would notice. Write an `assert` that fails with the wrong rule,
# and passes with the right one. `order` is the [future](glossary.ipynb#future) that `send` returns.


# %%
def stuck_follower(sim):
    sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=1_000)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    partition = sim.admin().describe_topics(["orders"])["orders"].partitions[0]
    sim.cut(f"broker-{partition.leader}", f"broker-{partition.replicas[1]}")
    order = sim.producer().send("orders", b"tea")
    sim.run(5_000)
    assert order is not None  # replace this line


check("11.3", stuck_follower)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def stuck_follower(sim):
#     sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=1_000)
#     sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
#     partition = sim.admin().describe_topics(["orders"])["orders"].partitions[0]
#     sim.cut(f"broker-{partition.leader}", f"broker-{partition.replicas[1]}")
#     order = sim.producer().send("orders", b"tea")
#     sim.run(5_000)
#     assert order.done(), "the order is still not acknowledged"
# ```
#
# A cluster that does nothing loses nothing. A story must also say what has to happen.
# </details>

# %% [markdown]
# ## Summary
#
# Some bugs need bad luck, so let a search try many faults, and keep what it finds as a test. It can
# show that a rule is wrong, but never that it is right. To learn how much harm a setting does,
# count it in one run, and then sweep over many.
#
# **Next:** [12 · Exactly once: programs and transactions](12_exactly_once.ipynb)
