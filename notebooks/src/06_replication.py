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
# # 06 · Replication: in-sync replicas, the high watermark, acks
#
# Machines fail, so Kafka keeps each partition on several brokers. Each copy is a
# [replica](glossary.ipynb#replica).

# %%
from minikafka.viz import Replication

Replication()

# %% [markdown]
# **You need:** chapters [01](01_the_log.ipynb) and [02](02_segments_and_indexes.ipynb). **Time:**
# 50 minutes.
#
# One replica is the [leader](glossary.ipynb#leader), and the [followers](glossary.ipynb#follower)
# copy its log. Here, a shop writes orders to three replicas.
#
# Press **send an order**. Then press **step** to see the same again, one event at a time.
#
# 1. The shop sends its order only to the leader.
# 2. The followers [fetch](glossary.ipynb#fetch) it, as a consumer would. The leader never pushes a
#    record. It only answers a follower's question, "I have tea. More?"
# 3. A follower's *next* fetch tells the leader that the copy has arrived. When both have said so,
#    the leader moves the [high watermark](glossary.ipynb#high-watermark) past the order.
# 4. Only then does the shop get its [acknowledgement](glossary.ipynb#acknowledgement).
#
# Now move the slider, so that one follower is slow. The other follower has the order as early as
# before, but the shop waits for the slow one.
#
# ## When is a record safe?
#
# - The leader and the followers that keep up with it are the in-sync replicas
#   ([ISR](glossary.ipynb#ISR)).
# - A record is [committed](glossary.ipynb#committed-record) when all of them have it. (A consumer's
#   [committed offset](glossary.ipynb#committed-offset) is something else.)
# - The high watermark (HW) is the end of the committed records. Consumers read only below it.
# - A replica's [log end offset](glossary.ipynb#log-end-offset) (LEO) is its next free offset.
#
# For example, the leader has offsets 0 to 2, and one follower has only 0 and 1. Their LEOs are 3
# and 2, so the HW is at most 2. No consumer sees offset 2 yet, because it would be gone if that
# follower became the leader.
#
# The producer's `acks` says when the leader acknowledges a record. The default is `all`:

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.lab.course.inside import offsets, reads
from minikafka.viz import Theatre, TwoTheatres

show_rule("acknowledges")

# %% [markdown]
# Suppose that every message takes 10 ms. With `acks=1`, the shop waits 20 ms: 10 for its order, and
# 10 for the response. In the code, `replication_factor` is the number of replicas.

# %%
predict("06.a", "How many ms does the shop wait for the response with acks=all?", [20, 30, 40, 60])

# %%
sim = mk.Simulator(seed=6, network=mk.Link(latency_us=10_000))
brokers = sim.cluster(brokers=3)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
shop = sim.producer(acks="all", linger_ms=0)
shop.send("orders", b"the first").result()  # this one also finds the leader
sim.run(600)
began = sim.now  # in microseconds
shop.send("orders", b"tea").result()
reveal("06.a", round((sim.now - began) / 1_000))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 40 ms, for four messages: the order to the leader, the order to the waiting followers, their next
# fetch requests, and the response to the shop.
# </details>
#
# Follow one more order. Broker 2 leads.

# %% jupyter={"outputs_hidden": true}
sim.run(600)
shop.send("orders", b"scone")
sim.run(5)
print("        broker 1      broker 2      broker 3")
for ms in (5, 15, 25, 35):
    logs = [offsets(broker, "orders") for broker in brokers]
    print(
        f"{ms:2} ms", *(f"LEO {log['end']}, HW {log['high watermark']}" for log in logs), sep="   "
    )
    sim.run(10)

# %% [markdown]
# After 25 ms, all replicas have the order, but *the leader does not know that yet*. A follower's
# next request, "fetch from offset 3", also means "I have everything before 3". After 35 ms, the
# leader has heard that from both, and moves the high watermark.
#
# ## What an acknowledgement guarantees
#
# | `acks` | the producer waits for | a record can be lost if |
# |---|---|---|
# | `0` | nothing | anything goes wrong |
# | `1` | the leader | the leader is replaced before the followers copy it |
# | `all` | all in-sync replicas | all in-sync replicas fail |
#
# To see an order get lost, we need a run that we can repeat and break. A
# [story](glossary.ipynb#story) is a function that takes a simulator, starts a
# [cluster](glossary.ipynb#cluster) and its clients, and lets time pass. In this one, a shop writes
# orders, and billing reads them. `sim.arrivals` calls a function at random times.
#
# Each broker sends regular [heartbeats](glossary.ipynb#heartbeat) to a
# [controller](glossary.ipynb#controller). If the leader's heartbeats stop, the controller chooses
# another leader. `fast_failover_enable=False` makes it wait for that, as Kafka does.


# %%
def orders(sim: mk.Simulator, acks: str = "all") -> None:
    """Four orders per second. A broker that is silent for 3 s counts as dead."""
    timing = {"broker_heartbeat_interval_ms": 500, "broker_session_timeout_ms": 3_000}
    sim.cluster(brokers=3, fast_failover_enable=False, **timing)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    shop = sim.producer(client_id="shop", acks=acks, request_timeout_ms=3_000)
    billing = sim.consumer(client_id="billing")
    billing.assign([("orders", 0)])
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"), "customers")
    sim.arrivals(0.02, billing.poll, "billing")
    sim.run(10_000)


# %% [markdown]
# An [act](glossary.ipynb#act) is something that we do to a story at a given time. The first act
# here is a fault: at 4 s, the leader is **isolated**. It cannot reach the other brokers, but the
# shop can still reach it. About 3 s later, the controller chooses another leader. The second act is
# a [repair](glossary.ipynb#repair), which undoes a fault: at 9 s, the old leader is reconnected.

# %%
question = "With acks=1, 39 orders are acknowledged before the repair. How many of them are lost?"
predict("06.b", question, [0, 1, 30, 39])

# %%
both = TwoTheatres(
    orders,
    {"acks": "1"},
    {"acks": "all"},
    acts=["4 s: isolate broker-3", "9 s: reconnect broker-3"],
    at_ms=8_995,
    quorum=False,
    title="Broker 3 does not know that it was replaced",
)
reveal("06.b", both.prices[0].lost)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# **30.** Broker 3 did not know that it had been replaced, and kept acknowledging orders that no
# follower could copy. They are the crossed cells in A.
# </details>

# %% jupyter={"outputs_hidden": true}
both

# %% [markdown]
# The picture shows the story twice, just before the repair. Look at the three logs at the bottom of
# each half: a cell is an order, and a post is a high watermark.
#
# With `acks=all` (B), the isolated leader cannot commit, so it acknowledges nothing. The shop's
# request times out, and it sends its orders to the new leader. They are late, but none is lost.
#
# The tags `e0` and `e1` are [leader epochs](glossary.ipynb#leader-epoch). The number increases with
# each new leader, and each [batch](glossary.ipynb#batch) stores it. In the new leader's log, epoch
# 0 ends at offset 9. Broker 3 has more records of epoch 0, so those never reached the new leader.
# Press **play**: broker 3 learns where the epoch ends, and deletes its own records from there on.
#
# ## A silent follower
#
# Broker 2, a follower, is **paused** at 4 s, as in a long garbage collection. The other two are
# healthy, and the shop sends four orders per second with `acks=all`.

# %%
predict("06.c", "How many orders does billing get in the next 2.5 seconds?", [0, 5, 10])

# %%
acts = ["4 s: pause broker-2", "8 s: resume broker-2"]
silent = Theatre(orders, acts=acts, at_ms=6_500, title="The high watermark waits for broker 2")
reveal("06.c", reads(silent.sim, from_ms=4_000, to_ms=6_500))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# None. A majority is not enough. Broker 2 is still in the ISR, so nothing new is committed.
# </details>

# %% jupyter={"outputs_hidden": true}
silent

# %% [markdown]
# The leader has an order beyond its post, but the post cannot pass the end of broker 2's log. Press
# **play**. At 7 s, broker 2 **leaves the ISR**, and the high watermark moves again. After 8 s, it
# catches up and rejoins.
#
# A follower leaves the ISR when its heartbeats stop for `broker.session.timeout.ms` (9 s by
# default), or when it has not caught up for `replica.lag.time.max.ms` (30 s).
#
# **Only the controller changes the ISR**, so an isolated leader cannot drop its followers and
# commit alone. A leader can only ask for a change. While it waits to hear whether a follower was
# added, that follower is *joining*. The controller may already count it as in sync, so the high
# watermark waits for it too.
#
# ## How small can the ISR become?
#
# With fewer in-sync replicas than `min.insync.replicas`, the leader rejects `acks=all` requests,
# and the high watermark stops. Kill both followers, and compare the default of 1 with 2:

# %%
for least in (1, 2):
    sim = mk.Simulator(seed=6)
    # The controller has its own machine, so it survives.
    brokers = sim.cluster(brokers=3, controllers=1, fast_failover_enable=False)
    configs = {"min.insync.replicas": least}
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3, configs=configs)])
    brokers[0].kill()
    brokers[1].kill()
    sim.run(10_000)
    try:
        print(least, "offset", sim.producer(retries=0).send("orders", b"tea").result().offset)
    except mk.KafkaError as error:
        print(least, error)

# %% [markdown]
# With 1, the order depends on one disk. With 2, it is rejected with `NOT_ENOUGH_REPLICAS`. Without
# `retries=0`, the producer would retry for two minutes, and then report a timeout.
#
# The setting is only a minimum: if three replicas are in sync, `acks=all` waits for all three.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule
from minikafka.viz import Theatre

# %% [markdown]
# ### 1 · Write the rule: commit
#
# The leader asks this rule for its new high watermark, which must never decrease.
# `follower_end_offsets` looks like `{2: 7, 3: 5}`, with -1 until a follower has fetched. `isr`
# (with the leader) and `joining` hold broker ids. `min_isr` is `min.insync.replicas`.


# %%
def high_watermark(high_watermark, log_end_offset, follower_end_offsets, isr, joining, min_isr):
    """The records before this offset are committed."""
    return log_end_offset


check("06.1", rule=high_watermark)

# %%
show_rule("high_watermark", folded=True)

# %% [markdown]
# ### 2 · Choose safe settings
#
# You have three brokers. The topic must accept orders while one broker is down, and every
# acknowledged order must be on at least two brokers.

# %%
settings = {"replication_factor": ..., "min_insync_replicas": ..., "acks": ...}

check("06.2", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"replication_factor": 3, "min_insync_replicas": 2, "acks": "all"}
# ```
#
# This is the usual choice. With a minimum of 3, one failed broker stops all writes.
# </details>
#
# ### 3 · Goal: lose an acknowledged order
#
# This shop uses `acks=1`. Break the cluster so that an order is lost: click a broker, and choose an
# act. Then run the check.


# %%
def hasty(sim: mk.Simulator) -> None:
    """A shop that does not wait for the followers."""
    sim.cluster(brokers=3, broker_session_timeout_ms=3_000, fast_failover_enable=False)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    shop = sim.producer(client_id="shop", acks=1)
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"))
    sim.run(10_000)


theatre = Theatre(hasty, at_ms=4_000, title="Lose an acknowledged order")
theatre

# %%
check("06.3", theatre.sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# theatre = Theatre(hasty, acts=["4 s: isolate broker-3"], at_ms=8_000)
# ```
#
# Isolate the leader. Killing it rarely works here, because its last records are usually already on
# their way to the followers.
# </details>
#
# ## Summary
#
# A record is committed when every in-sync replica has it. Then the leader answers `acks=all`, and
# consumers can read the record. A slow follower leaves the ISR until it has caught up.
#
# **Next:** [07 · Who leads? Raft and KRaft](07_who_leads.ipynb)
