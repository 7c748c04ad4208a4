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
# In a [failover](glossary.ipynb#failover), another replica takes over from a failed leader.

# %%
from minikafka.viz import Failover

Failover()

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb) and [07](07_who_leads.ipynb). **Time:** 50
# minutes.
#
# The new leader's log is the truth from then on. An order that is not in it is gone, unless the
# shop still has it and sends it again.
#
# Leave `acks` at 1, and **kill the leader**. It has acknowledged "pie", so the shop has forgotten
# that order. But no follower had fetched it yet, so it is lost.
#
# Now **cut off the leader** instead. It still runs, and the shop can still reach it, so it
# acknowledges "soup" too. A leader that is cut off can lose more than a dead one.
#
# Before you try `acks=all`, make a prediction. In the next run, a busy shop writes with `acks=all`
# to two partitions. Broker 3, the leader of `orders-0`, is killed.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.lab.course.inside import offsets
from minikafka.viz import Theatre, TwoTheatres

predict(
    "08.a",
    "How many of the acknowledged records are lost?",
    ["none", "the last one", "all of orders-0"],
)

# %%
crash = Theatre(
    "failover",
    acts=["5 s: kill broker-3"],
    at_ms=5_200,
    partitions=["orders-0"],
    view="brokers",
    title="Who chooses the next leader?",
)
reveal("08.a", crash.price.lost or "none")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None. Every in-sync replica ([ISR](glossary.ipynb#ISR)) has them, and the new leader is one of
# those. Choose `acks=all` in the first picture to see it: the shop keeps each order until it is
# acknowledged, and sends it to the new leader.
# </details>
#
# ## Who chooses the leader?
#
# The first picture had one [controller](glossary.ipynb#controller). Really there are three, which
# decide by majority, as in chapter 07. They are the circles below. Each runs on the same machine as
# the broker with its number, so controller 3 has died together with broker 3.
#
# `"failover"` names a built-in [story](glossary.ipynb#story): a function that starts a cluster and
# its clients. "5 s: kill broker-3" is an [act](glossary.ipynb#act), something that we do to it.

# %% jupyter={"outputs_hidden": true}
crash

# %% [markdown]
# Now click broker 1, kill it too, and press **play**. Why does broker 2 not take over?
#
# <details><summary>Answer</summary>
#
# Broker 2 has every committed record, but it cannot appoint itself. Only controller 2 is left, and
# one of three is not a majority. Restart either dead broker, and broker 2 takes over.
# </details>
#
# ## How long it takes
#
# **This is not Kafka's timing.** Kafka's controller waits for 9 s after a broker's last
# [heartbeat](glossary.ipynb#heartbeat). By default, minikafka does not wait for a broker or
# controller that `is_gone`: its address refuses connections.

# %%
show_rule("max_silence_ms")

# %% [markdown]
# So this failover took 0.1 s. The shortcut keeps this chapter's experiments short, and
# `fast_failover_enable=False` turns it off. The first picture had it off, with a limit of 3 s.
#
# ## Written twice?
#
# The leader commits an order, but dies before its acknowledgement arrives. The shop cannot know
# that, so it sends the order again.

# %%
for is_on in (False, True):
    sim = mk.Simulator(seed=8)
    follower, leader, *_ = sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    shop = sim.producer(client_id="shop", enable_idempotence=is_on)
    shop.send("orders", b"tea").result()
    sim.cut("broker-2", "shop", both_ways=False)  # the leader's responses are lost
    shop.send("orders", b"cake")
    sim.run(100)
    leader.kill()
    shop.flush()
    print(f"idempotence {is_on}: 2 orders,", offsets(follower, "orders")["end"], "records")

# %% [markdown]
# With [idempotence](glossary.ipynb#idempotence), the default, each [batch](glossary.ipynb#batch)
# carries its producer's id and a sequence number. These are in the log, so the new leader
# recognises the repeat. It acknowledges the batch without writing it again.
#
# ## The last in-sync replica fails
#
# Both followers are killed at 2 s. Broker 1 acknowledges orders alone, and is killed at 4 s. Then
# broker 2 restarts, with only the orders from before 2 s. (Such an act, which undoes a fault, is a
# [repair](glossary.ipynb#repair).) The controller can wait for broker 1, which has all the orders.
# Or it can choose broker 2, although that is not in sync: an
# [unclean election](glossary.ipynb#unclean-election).

# %%
predict(
    "08.b",
    "With an unclean election, does the log have all acknowledged orders after broker 1 is back?",
    ["yes", "no"],
)


# %%
def orders(sim: mk.Simulator, unclean: bool, min_isr: int = 1) -> None:
    """Four orders per second, with acks=all."""
    sim.cluster(brokers=3, controllers=1)
    configs = {"unclean.leader.election.enable": unclean, "min.insync.replicas": min_isr}
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3, configs=configs)])
    shop = sim.producer(client_id="shop", acks="all")
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"))
    sim.run(9_000)


faults = ["2 s: kill broker-2", "2 s: kill broker-3", "4 s: kill broker-1"]
faults += ["4.5 s: restart broker-2", "7.5 s: restart broker-1"]
election = TwoTheatres(
    orders,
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
# No. Broker 1 returns as a follower, and deletes the 15 orders that broker 2 lacks.
# </details>

# %% jupyter={"outputs_hidden": true}
election

# %% [markdown]
# A loses nothing, but has no leader until broker 1 returns. B takes orders again, but the crossed
# ones are lost. **By default, Kafka waits**, like A.
#
# Change the default of `min_isr` (`min.insync.replicas`) to 2, and run both cells again. The lone
# leader now rejects orders, so nothing is lost.
#
# Nothing is [committed](glossary.ipynb#committed-record) while the ISR is below that minimum, so a
# replica that leaves it then has every committed record. It is
# [eligible](glossary.ipynb#eligible-replica): it can take over in a clean election. For example,
# the minimum is 2, and the ISR is {1, 2}. Broker 2 is cut off, and leaves the ISR. Broker 1 can now
# commit nothing, so broker 2 misses nothing that was committed, however long it is away.
#
# A broker that returns from a crash may have lost records, so it is no longer eligible. If no
# in-sync or eligible replica is left, the controller waits for the *last leader* (`last_leader` in
# exercise 3), which probably has the most records.
#
# ## A region fails
#
# `broker.rack` names a broker's location, and Kafka spreads a partition's replicas over these
# [racks](glossary.ipynb#rack). Here, regions `a` and `b` have two brokers each, and each broker has
# every partition. Two controllers are in `a`, and one is in `b`.

# %%
predict(
    "08.c",
    "Region a fails. How many of the four partitions accept acks=all writes 20 s later?",
    [0, 2, 4],
)

# %%
sim = mk.Simulator(seed=8)
brokers = sim.cluster(brokers=4, racks=["a", "a", "b", "b"])
sim.admin().create_topics([mk.NewTopic("orders", partitions=4, replication_factor=4)])
for broker in brokers[:2]:
    broker.kill()
sim.run(20_000)
shop = sim.producer(delivery_timeout_ms=3_000, request_timeout_ms=1_000)
accepted = 0
for number in range(4):
    try:
        shop.send("orders", b"tea", partition=number).result()
        accepted += 1
    except mk.KafkaError:
        pass
reveal("08.c", accepted)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None. One controller of three can neither choose leaders nor shrink an ISR. To survive the loss of
# any region, put controllers in three.
# </details>

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule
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
# Links can be clicked too. Then run the check.


# %%
def risky(sim: mk.Simulator) -> None:
    """A follower that lags for one second leaves the ISR."""
    sim.cluster(brokers=3, controllers=1, replica_lag_time_max_ms=1_000)
    configs = {"unclean.leader.election.enable": True}
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3, configs=configs)])
    shop = sim.producer(client_id="shop", acks="all")
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"))
    sim.run(9_000)


theatre = Theatre(risky, at_ms=2_000, title="Lose an acknowledged order")
theatre

# %%
check("08.2", theatre.sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# cuts = [f"2 s: cut the link between broker-1 and broker-{n}" for n in (2, 3)]
# theatre = Theatre(risky, acts=[*cuts, "6 s: kill broker-1"])
# ```
#
# Cut the leader's links to both followers, so that the ISR shrinks. Let it acknowledge orders
# alone, and then kill it.
# </details>
#
# ### 3 · Write the rule: choose the leader
#
# `preferences` lists the replicas, the most wanted first. Return one that is `alive`, or `None` to
# wait. `last_leader` counts only when `isr` and `eligible` are both empty. Lose no committed
# record, unless the topic `allows_unclean` elections and nothing else helps.


# %%
def next_leader(preferences, alive, isr, eligible, last_leader, allows_unclean):
    """The replica that leads from now on."""
    return alive[0] if alive else None


check("08.3", rule=next_leader)

# %%
show_rule("next_leader", folded=True)

# %% [markdown]
# ## Summary
#
# The next leader is an in-sync or eligible replica, so it has every committed record. An unclean
# election ends an outage sooner, but can lose records. Every failover needs a majority of the
# controllers.
#
# **Next:** [10 · Compaction: a log that remembers keys](10_compaction.ipynb)
