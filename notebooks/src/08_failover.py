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
# # 08 · Failover: brokers die, records don’t
#
# In a **failover**, another replica takes over from a failed leader. In this chapter you kill
# leaders, isolate them, and lose a whole region. You will see which records survive, and which
# settings make the difference.
#
# **After this chapter you can**
#
# - say which replicas can become the leader after a crash,
# - explain the benefits and costs of an unclean election,
# - say what `min.insync.replicas` protects and what it costs,
# - place replicas and controllers so that a whole rack can fail.
#
# The cells build on each other. On the website, **Run this chapter here** runs them all. To start
# further down in JupyterLab, select a cell and choose **Run ▸ Run All Above Selected Cell** first.

# %% [markdown]
# ## A leader is killed
#
# A shop writes orders to three brokers with `acks=all`. Broker 3 leads the partition `orders-0`.
# After five seconds, its process is killed.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal
from minikafka.viz import Theatre, TwoTheatres

predict(
    "08.a",
    "How many of the acknowledged records are lost?",
    ["none", "the last one", "all of orders-0"],
)

# %%
crash = Theatre("failover", acts=["5000k3"], title="Broker 3 dies. Who leads orders-0?")
reveal("08.a", "none" if crash.price.lost == 0 else f"{crash.price.lost}")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None. With `acks=all`, a record is acknowledged when all in-sync replicas (the ISR) have it. The
# new leader is one of them, so it has every acknowledged record.
# </details>

# %%
crash

# %% [markdown]
# Press play, or step with the arrow keys. Each of your actions *forks* the run, and the tree at the
# bottom takes you back to any earlier run. Select **the original run** there before each of these
# experiments:
#
# 1. Kill the leader of `orders-1`. How long is the partition without a leader?
# 2. Kill brokers 1 and 3 at the same moment. Why does broker 2 not take over? Restart one of them.
# 3. Press **message** until a `Produce` request is selected, and **drop** it. What does the shop
#    do?
# 4. **Duplicate** a `Produce` request. Why is no record written twice? (See chapter 04.)
#
# To save a moment, press **token**. `Theatre("failover.7.5060.5000k3")` reopens it: the token names
# the story, the seed, the time in ms, and the faults.
#
# ## A leader is isolated
#
# Now broker 3 keeps running, but after 3 s it cannot reach the other two. The controllers cannot
# tell whether it has crashed. This is the cluster eight seconds later.

# %%
Theatre(
    "failover", acts=["3000i3"], at_ms=11_000, title="Two brokers believe that they lead orders-0"
)

# %% [markdown]
# Each broker sends a heartbeat to the active controller every 2 s. After 9 s without one
# (`broker.session.timeout.ms`), the controller *fences* the broker and gives its partitions new
# leaders.
#
# Broker 3 has a grey crown: it has been replaced, but does not know it. With `acks=all`, that is
# safe. No follower fetches from it, and it cannot shrink the ISR without the controller, so it
# cannot commit or acknowledge a record. **Reconnect** it: it follows the new leader and deletes its
# uncommitted records.
#
# ## A replica lags
#
# One slow follower delays every `acks=all` request until it is removed from the ISR. Here a
# follower is paused, and the shop sends two orders. The controller runs on its own machine, so the
# fault does not affect the quorum.

# %%
sim = mk.Simulator(seed=8)
brokers = sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=2_000)
sim.admin().create_topics([mk.NewTopic("orders", partitions=1, replication_factor=3)])
shop = sim.producer(client_id="shop")


def orders(world: mk.Simulator):
    """The current metadata of the partition orders-0."""
    return world.admin().describe_topics(["orders"])["orders"].partitions[0]


print(f"broker {orders(sim).leader} leads, in sync: {orders(sim).in_sync_replicas}")
follower = orders(sim).replicas[1]
brokers[follower - 1].pause()
for order in (b"one tea", b"two teas"):
    began = sim.now
    shop.send("orders", order).result()
    took_ms = (sim.now - began) / 1_000
    print(f"{took_ms:7.1f} ms, in sync: {orders(sim).in_sync_replicas}")

# %% [markdown]
# The first order waits until the follower has lagged for `replica.lag.time.max.ms` (2 s here, 30 s
# by default). The leader checks this periodically, so it can take up to 50 % longer. Then it asks
# the controller to remove the follower from the ISR. The second order waits only for the two
# remaining replicas.
#
# You can watch and break any simulation of your own. Add `Theatre(sim)` as the last line of that
# cell, and resume the follower after one second. Does it still leave the ISR?
#
# ## The last in-sync replica fails
#
# The ISR can shrink until it contains only the leader. What if that broker fails too?
#
# | time | event |
# |---|---|
# | 2 s | Both followers are killed. The leader, broker 1, now acknowledges orders alone. |
# | 4 s | Broker 1 is killed. |
# | 4.5 s | Broker 2 restarts. It is not in sync. |
# | 7.5 s | Broker 1 restarts, with all its records. |
#
# At 4.5 s, the controller can wait for broker 1, or make broker 2 the leader. Choosing a replica
# that is not in sync is an **unclean election**. The `unclean.leader.election.enable` setting
# allows it.

# %%
predict(
    "08.b",
    "With an unclean election, does the log have all acknowledged orders after broker 1 is back?",
    ["yes", "no"],
)


# %%
def cafe(sim: mk.Simulator, unclean: bool, min_isr: int = 1) -> None:
    """Four orders per second, with acks=all."""
    sim.cluster(brokers=3, controllers=1)
    configs = {"unclean.leader.election.enable": unclean, "min.insync.replicas": min_isr}
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3, configs=configs)])
    till = sim.producer(client_id="till", acks="all")
    sim.arrivals(0.004, lambda: till.send("orders", b"tea"))
    sim.run(9_000)


faults = ["2000k2", "2000k3", "4000k1", "4500m2", "7500m1"]  # k kills a broker, m restarts it
election = TwoTheatres(
    cafe,
    {"unclean": False},
    {"unclean": True},
    acts=faults,
    at_ms=5_600,
    quorum=False,
    title="Wait for broker 1, or continue without its records?",
)
reveal("08.b", "no" if election.prices[1].lost else "yes")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# No. Broker 2 becomes the leader without the orders from 2 s to 4 s. Broker 1 returns as a
# follower, so it deletes them too. They are lost despite being acknowledged with `acks=all`.
# </details>

# %% jupyter={"outputs_hidden": true}
election

# %% [markdown]
# Play to the end and compare the counters. A loses nothing, but has no leader until broker 1
# returns. B is available about 3 s earlier, and loses 15 orders. **By default, Kafka waits**, like
# A.
#
# Those orders were at risk because only one broker had them. `min.insync.replicas=2` prevents that.
# Here are the same faults again, with unclean elections on both sides:

# %%
TwoTheatres(
    cafe,
    {"unclean": True, "min_isr": 1},
    {"unclean": True, "min_isr": 2},
    acts=faults,
    at_ms=3_900,
    quorum=False,
    title="The leader is alone. Should it accept orders?",
)

# %% [markdown]
# In B, the leader rejects orders while it is alone (`NOT_ENOUGH_REPLICAS`). They wait in the
# producer, which retries until a second replica is in sync. Nothing is lost in this run. The cost
# is availability: the till cannot write from 2 s until almost 8 s.
#
# ## How often are records lost?
#
# One run shows what can happen. Many runs show how often it happens. The next cell kills a busy
# leader, with twelve different seeds. For each seed, `acks=1` and `acks=all` get the same orders
# and the same crash.

# %%
from minikafka.viz.twins import twins


def rush(world: mk.Simulator, acks: int | str) -> None:
    """200 orders per second, and the leader dies after 200 ms."""
    machines = world.cluster(brokers=3)
    world.admin().create_topics([mk.NewTopic("orders", partitions=1, replication_factor=3)])
    till = world.producer(acks=acks, enable_idempotence=False, linger_ms=0)
    leader = machines[orders(world).leader - 1]
    world.arrivals(0.2, lambda: till.send("orders", b"tea"))
    world.call_later(200, leader.kill)
    world.run(500)


both = twins(rush, {"acks": 1}, {"acks": "all"}, seeds=12)
print(both)
both.figure()

# %% [markdown]
# With `acks=1`, the leader responds before a follower has the record. If it fails in the few
# milliseconds in between, the record is lost. The bands are 95 % confidence intervals. Try
# `seeds=60` to make them narrower.
#
# ## Racks
#
# Three replicas in one room can fail together. `broker.rack` names a broker's location, such as a
# rack or a data centre, and Kafka spreads the replicas of each partition over the racks. A consumer
# that sets `client.rack` can then read from the nearest replica, even if it is a follower.
# Producers always write to the leader.

# %%
NEAREST = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
racks = ["a", "a", "b", "b", "c", "c"]
wide = mk.Simulator(seed=8)
wide.cluster(brokers=6, racks=racks, replica_selector_class=NEAREST)
wide.admin().create_topics([mk.NewTopic("orders", partitions=1, replication_factor=3)])
wide.producer().send("orders", b"tea").result()
placed = orders(wide)
print(f"broker {placed.leader} leads; replicas: {[(n, racks[n - 1]) for n in placed.replicas]}")
for rack in "abc":
    reader = wide.consumer(client_id=rack, client_rack=rack, auto_offset_reset="earliest")
    reader.assign([("orders", 0)])
    reader.poll(timeout_ms=2_000)
    senders = [event.node for event in wide.trace.of("sent")
               if event.what.channel.client == rack
               and type(event.what.body).__name__ == "FetchResponse"]  # fmt: skip
    print(f"the consumer in rack {rack} reads from {senders[-1]}")

# %% [markdown]
# ## A region fails
#
# Two regions, `a` and `b`, have two brokers each. Every partition has a replica on all four
# brokers. The first three brokers are also the controllers: two are in `a`, and one is in `b`.

# %%
predict(
    "08.c",
    "Region a fails. How many of the four partitions accept acks=all writes 20 s later?",
    [0, 2, 4],
)


# %%
def writable_without(region: str) -> int:
    """How many of the four partitions accept a record after a region is lost."""
    world = mk.Simulator(seed=8)
    machines = world.cluster(brokers=4, racks=["a", "a", "b", "b"])
    world.admin().create_topics([mk.NewTopic("orders", partitions=4, replication_factor=4)])
    for machine, rack in zip(machines, "aabb", strict=True):
        if rack == region:
            machine.kill()
    world.run(20_000)
    till = world.producer(delivery_timeout_ms=3_000, request_timeout_ms=1_000, linger_ms=0)
    sent = [till.send("orders", b"tea", partition=number) for number in range(4)]
    world.run(5_000)
    return sum(each.done() and each.error() is None for each in sent)


without = {region: writable_without(region) for region in "ab"}
reveal("08.c", without["a"])

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None. One controller out of three is not a majority, so it can neither choose new leaders nor
# remove the failed brokers from the ISR, and `acks=all` keeps waiting for them. If region `b` fails
# instead, all four partitions accept writes.
# </details>
#
# Two regions are not enough, because one of them holds the majority of the controllers. With one
# controller in each of three regions, any one region can fail.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check
from minikafka.viz import Theatre

# %% [markdown]
# ### 1 · Name the leader
#
# A partition has replicas on brokers 1, 2 and 3. Broker 2 is the leader, and the ISR is {2, 3}.
# Broker 1 is running, but never catches up. Unclean elections are off, `min.insync.replicas` is 1,
# and the controllers are healthy. Name the leader (or `None`) after each of these events:
#
# - Broker 2 fails.
# - A minute later, broker 3 fails too.
# - Broker 2 restarts.

# %%
leaders = (..., ..., ...)

check("08.1", leaders)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# leaders = (3, None, None)
# ```
#
# Broker 3 was the last in-sync replica. During that minute, it may have committed records that
# broker 2 does not have, so the partition waits for broker 3.
# </details>
#
# ### 2 · Goal: lose a record despite acks=all
#
# This topic allows unclean elections. Lose an acknowledged order **without killing a follower**.
# Then run the check below the theatre.


# %%
def risky(sim: mk.Simulator) -> None:
    """A follower that lags for one second leaves the ISR."""
    sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=1_000)
    configs = {"unclean.leader.election.enable": True}
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3, configs=configs)])
    till = sim.producer(client_id="till", acks="all")
    sim.arrivals(0.004, lambda: till.send("orders", b"tea"))
    sim.run(9_000)


theatre = Theatre(risky, at_ms=2_000, title="Lose an acknowledged order", settings="`acks` = all")
theatre

# %%
check("08.2", theatre.sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# theatre = Theatre(risky, acts=["2000c1-2", "2000c1-3", "6000k1"])
# ```
#
# Cut the links from the leader to both followers. The leader can still reach the controller, so the
# ISR shrinks. Wait until the leader acknowledges orders on its own, and then kill it.
# </details>
#
# ### 3 · Goal: two elections
#
# Make the *quorum* leader (the circle with the crown) change **twice** without losing an
# acknowledged record.

# %%
theatre = Theatre("failover", at_ms=3_000, title="Change the quorum leader twice")
theatre

# %%
check("08.3", theatre)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# theatre = Theatre("failover", acts=["3000k1", "6000m1", "8000k2"])
# ```
#
# Kill node 1, which leads the quorum. Restart it before you kill the next leader, because an
# election needs two of the three controllers.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# The rules for leaders, commits and epochs are the same.
#
# - **Kafka notices a killed broker later**, after `broker.session.timeout.ms` (9 s). minikafka's
#   controller acts as soon as the broker's address refuses connections. In both, a broker that
#   shuts down cleanly hands over its partitions first.
# - **Real networks are usually faster.** Messages in the theatre take 15 to 23 ms, so that you can
#   see them.
#
# ## Summary
#
# A record is committed when all in-sync replicas have it, and the next leader is one of them. With
# `acks=all`, acknowledged records therefore survive as long as one in-sync replica does.
# `min.insync.replicas` sets the minimum number of copies. An unclean election makes a partition
# available sooner, but can lose committed records. Every failover needs a majority of the
# controllers.
#
# **Next:** [09 · Groups: who reads what](09_groups.ipynb)
