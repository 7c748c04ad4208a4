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
# A broker says, "I have your order", and then its disk breaks. Kafka needs copies. Run the cell,
# and press **send an order**.

# %%
from minikafka.viz import Replication

Replication()

# %% [markdown]
# **You need:** chapters [04](04_the_producer.ipynb) and [05](05_the_fetcher.ipynb). **Time:** 75
# minutes, with a break.
#
# Press **replay** to follow the order slowly. Each copy of a partition is a
# [replica](glossary.ipynb#replica), and the number of replicas is the topic's *replication factor*.
# If all three accepted orders, they would soon disagree about which order came first. So the shop
# writes only to one of them, the [leader](glossary.ipynb#leader). The
# [followers](glossary.ipynb#follower) read its log as any consumer would, with a
# [fetch](glossary.ipynb#fetch). When both have the order, it is
# [committed](glossary.ipynb#committed-record), and the shop gets its
# [acknowledgement](glossary.ipynb#acknowledgement).
#
# So the shop waits for four messages, one after another. The order goes to the leader, and from
# there to a follower. Then the follower tells the leader that it has the order, and the leader
# tells the shop.
#
# ## How does the leader know who has an order?
#
# You might expect each follower to send a receipt, but it does not have to. Tea has offset 0, and
# cake has offset 1. So when a follower asks for offset 2, the leader knows that this follower has
# both records. That is why the picture labels a fetch with words such as "I have tea. More?"
#
# Let us build such a cluster. Besides three brokers, it has a
# [controller](glossary.ipynb#controller), which chooses the leaders. We list the replicas as `[2,
# 1, 3]`. The first in the list leads, so broker 2 is the leader.

# %%
import minikafka as mk


def open_shop(acks="all", **settings):
    sim = mk.Simulator(seed=6, network=mk.Link(latency_us=10_000))  # a message takes 10 ms
    brokers = sim.cluster(brokers=3, controllers=1, **settings)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[2, 1, 3]])])
    shop = sim.producer(client_id="shop", acks=acks, linger_ms=0)
    shop.send("orders", b"tea").result()
    sim.run(200)
    return sim, {broker.node_id: broker for broker in brokers}, shop


def move_broker_3(sim, delay_ms):
    sim.network.set_link("broker-2", "broker-3", mk.Link(latency_us=delay_ms * 1_000))
    sim.network.set_link("broker-3", "broker-2", mk.Link(latency_us=delay_ms * 1_000))


# %% [markdown]
# We put broker 3 far away, send a cake, and stop the clock. **Move the slider** slowly to the
# right, and find the moment when broker 3 has the cake, but the leader does not know it yet.

# %%
from ipywidgets import IntSlider

from minikafka.lab import LiveChart


def moment(after_ms):
    sim, _, shop = open_shop()
    move_broker_3(sim, delay_ms=40)
    shop.send("orders", b"cake")
    sim.run(after_ms)
    return Replication(sim, title=f"{after_ms} ms after the shop sent cake")


LiveChart(moment, after_ms=IntSlider(25, min=15, max=105, step=10, description="ms"))

# %% [markdown]
# Broker 3 has the cake after 50 ms, but its next fetch reaches the leader only after 90 ms. Then
# the leader moves a mark past the cake. That mark is the [high
# watermark](glossary.ipynb#high-watermark). It stands at the end of the shortest copy that the
# leader knows of, so everything before it is committed.
#
# **Consumers may read only up to the high watermark.** Otherwise, billing could charge for a cake
# that only the leader has, and if the leader died then, there would be a bill for an order that
# does not exist.
#
# ## Must the shop wait for the followers?
#
# The shop has to wait for the slowest follower. That took 100 ms here, although the leader alone
# could have answered in 20. If that is too slow for you, the producer's `acks` lets you trade
# *durability* for speed:
#
# | `acks` | the producer waits for | an order can be lost if |
# |---|---|---|
# | `all` | the high watermark | every replica that has it fails |
# | `1` | the leader | the leader is replaced before the followers have copied it |
# | `0` | nothing | anything goes wrong |
#
# Most clients use `all` by default, but `1` looks tempting. Does it also bring the order to the
# billing service sooner? To find out, we *pause* broker 3, so that it stands still like an
# overloaded machine.

# %%
from minikafka.lab import ask

sim, brokers, shop = open_shop(acks=1)
brokers[3].pause()
shop.send("orders", b"cake").result()
sim.run(1_000)
billing = sim.consumer(auto_offset_reset="earliest")
billing.assign([("orders", 0)])
orders = [record.value.decode() for record in billing.poll(1_000)]

ask("06.billing", f"billing gets {orders}", Replication(sim, title="Broker 3 is paused"))

# %% [markdown]
# ## What if a follower stays away?
#
# We made three copies to survive a failure, but now a single paused machine makes billing wait.
# That cannot be right. Let us go back to `acks=all`, leave broker 3 paused, and see whether the
# shop ever gets its answer.

# %%
sim, brokers, shop = open_shop()
brokers[3].pause()
shop.send("orders", b"cake").result()
Replication(sim, title="A silent follower")

# %% [markdown]
# The answer comes after 9.4 seconds, when Kafka stops waiting for broker 3. The leader waits only
# for itself and the followers that keep up, the *in-sync replicas*, or [ISR](glossary.ipynb#ISR)
# for short. So "all" really means **all replicas that are in sync**. Later orders are fast again,
# but they have only two copies.
#
# A follower leaves the ISR for one of two reasons:
#
# - **It is silent**, as here. Each broker sends the controller a regular sign of life, a
#   [heartbeat](glossary.ipynb#heartbeat). If none comes for 9 s (`broker.session.timeout.ms`), the
#   controller removes the broker from the ISR. It checks about once a second, so we waited a little
#   longer.
# - **It is too slow.** It has not caught up with the leader for `replica.lag.time.max.ms` (30 s).
#
# When it has caught up, it may join again. To see that, add `brokers[3].resume()` and
# `sim.run(5_000)` before the cell's last line.
#
# ## What does acks=1 risk?
#
# So far, only followers were in trouble. Now a network fault cuts the *leader* off from the other
# servers, while the shop can still reach it. The controller gets no more heartbeats from it, and
# makes one of the followers the new leader. Meanwhile, the shop sells cake and pie. **Try both
# values of `acks`.**

# %%
from ipywidgets import Dropdown


def cut_off(acks):
    sim, _, shop = open_shop(acks)
    sim.isolate(sim.leader_of("orders"))
    for order in (b"cake", b"pie"):
        shop.send("orders", order)
    sim.run(35_000)
    return Replication(sim, title="The leader is cut off")


LiveChart(cut_off, acks=Dropdown(options=[1, "all"]))

# %% [markdown]
# With `acks=1`, broker 2 acknowledges two orders that nobody can copy. The shop forgets them, the
# new leader has never heard of them, and no error appears anywhere. With `acks=all`, broker 2 can
# promise nothing, so the shop keeps both orders. When its request times out after 30 s, it sends
# them again to the new leader. They are late, but they are there.
#
# Why does broker 2 not drop its silent followers from the ISR, and commit alone? Because it cannot
# know whether the followers are cut off, or whether it is. So **only the controller changes the
# ISR**, and a leader can only ask for that.
#
# ## How small can the ISR become?
#
# `acks=all` still has a weakness. If both followers really die, the ISR shrinks to the leader, and
# "all" means one machine again. The topic's `min.insync.replicas` protects you then: with fewer
# in-sync replicas than this minimum, the leader refuses orders that ask for `acks=all`. **Move the
# slider to 1**, which is the default.


# %%
def alone(min_insync_replicas):
    sim, brokers, shop = open_shop(min_insync_replicas=min_insync_replicas)
    brokers[1].kill()
    brokers[3].kill()
    sim.run(12_000)  # more than 9 s, so that both have left the ISR
    shop.send("orders", b"cake")
    sim.run(100)
    return Replication(sim, title="Both followers are dead")


LiveChart(alone, min_insync_replicas=IntSlider(2, min=1, max=3))

# %% [markdown]
# With 1, the shop is told that its cake is safe, although one more failure would lose it. With 2,
# the leader answers `NOT_ENOUGH_REPLICAS`, so the producer keeps the cake, and tries again for up
# to two minutes (`delivery.timeout.ms`). An honest "not now" is better than a false "yes".
#
# `acks=1` is no way around that. The leader would acknowledge the cake, but below the minimum the
# high watermark stands still, so no consumer sees it until a follower is back in sync.
#
# This setting is often misunderstood, so test yourself. In the next run nothing fails, but broker 3
# is far away.

# %%
sim, brokers, shop = open_shop(min_insync_replicas=2)
move_broker_3(sim, delay_ms=100)
shop.send("orders", b"cake").result()

ask("06.minimum", Replication(sim, title="A near follower and a distant one"))

# %% [markdown]
# ## Playground
#
# How patient should the controller be? Broker 1 pauses for 3 s, and recovers. At the same time,
# broker 3 dies. **Goal: cake is acknowledged within 6 s, and two brokers have it by then.** Find a
# `broker.session.timeout.ms` that works. Then set it to 1,000, so that only one broker gets the
# cake, and fix that with the other slider. (These brokers send a heartbeat every 500 ms.)

# %% jupyter={"source_hidden": true}
# The code of the playground
from minikafka.lab import goal


def playground(**settings):
    sim, brokers, shop = open_shop(broker_heartbeat_interval_ms=500, **settings)
    brokers[1].pause()
    sim.call_later(3_000, brokers[1].resume)
    brokers[3].kill()
    if not sim.run_until(shop.send("orders", b"cake").done, 12_000):
        return goal(False, "cake is still not acknowledged.", Replication(sim))
    seconds = round(sim.records()[-1]["latency_ms"] / 1_000, 1)
    logs = [log for n in (1, 2) for log in brokers[n].statistics().partitions]
    copies = sum(log.topic == "orders" and log.log_end_offset > 1 for log in logs)
    result = f"cake was acknowledged after {seconds:.1f} s, on {copies} of 3 brokers."
    return goal(seconds <= 6 and copies >= 2, result, Replication(sim))


LiveChart(
    playground,
    broker_session_timeout_ms=IntSlider(9_000, 1_000, 9_000, step=1_000),
    min_insync_replicas=IntSlider(1, min=1, max=3),
)

# %% [markdown]
# <details><summary>One solution</summary>
#
# `broker_session_timeout_ms=5000`. The controller cannot tell a paused broker from a dead one. A
# long timeout keeps the shop waiting for broker 3. A short one drops broker 1 as well, and the
# leader commits alone. With `min_insync_replicas=2`, even a short timeout is safe, because the
# order waits until broker 1 is back.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will count a real topic's copies.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: commit
#
# The leader asks this rule for its new high watermark, which must never decrease. The check runs a
# cluster with your rule, and tests it with several short *stories*, each with a failure.
#
# - `log_end_offset` is the next free offset in the leader's log. `follower_end_offsets` has those
#   of the followers, such as `{2: 7, 3: 5}`, with -1 until a follower has fetched.
# - `isr` holds broker ids, including the leader's. `min_isr` is `min.insync.replicas`. With a
#   smaller ISR, the high watermark must not move.
# - `joining` holds the followers that the leader has asked the controller to add to the ISR. The
#   answer has not arrived yet, but the controller may have agreed already, so wait for them too.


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

# %% [markdown]
# ### 3 · Goal: lose an acknowledged order
#
# This shop uses `acks=1`. Its leader is killed right after the acknowledgement, and yet cake
# survives, because the copies were already on their way. Add a fault so that cake is lost. Can you
# do it with a single `cut`?


# %%
def hasty_shop():
    sim = mk.Simulator(seed=6)
    brokers = sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop", acks=1)
    shop.send("orders", b"tea").result()
    sim.run(200)
    return sim, {broker.node_id: broker for broker in brokers}, shop


sim, brokers, shop = hasty_shop()
shop.send("orders", b"cake").result()
brokers[1].kill()
sim.run(12_000)

check("06.3", sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# sim, brokers, shop = hasty_shop()
# sim.cut("broker-1", "broker-2")
# shop.send("orders", b"cake").result()
# brokers[1].kill()
# sim.run(12_000)
# ```
#
# Broker 2 is still in the ISR, so it may lead. The controller does not look for the longest log.
# Broker 3 did copy cake, but must delete it to match its new leader.
# </details>

# %% [markdown]
# ## At work
#
# You have three brokers and `acks=all`, so your orders should be safe. We create `orders` with
# three replicas and a minimum of two. But somebody forgets to create `refunds`, and just writes to
# it.

# %% tags=["needs-sockets"]
from minikafka.lab import real_brokers


def report(error, record):
    print(record.topic(), error or "has acknowledged the record")


with real_brokers(3) as address:
    from confluent_kafka import Producer
    from confluent_kafka.admin import AdminClient, NewTopic

    kafka = {"bootstrap.servers": address, "log_level": 3}
    with AdminClient(kafka) as admin:
        safe = {"replication_factor": 3, "config": {"min.insync.replicas": "2"}}
        admin.create_topics([NewTopic("orders", num_partitions=1, **safe)])["orders"].result()

    with Producer(kafka | {"acks": "all"}) as producer:
        for topic in "orders", "refunds":
            producer.produce(topic, b"tea", on_delivery=report)
            producer.flush(timeout=30)
            partition = producer.list_topics(topic, timeout=30).topics[topic].partitions[0]
            print(f"  copies: {len(partition.replicas)}, in sync: {len(partition.isrs)}")

# %% [markdown]
# Both writes succeed, but the refund lives on a single disk. **A topic that is created by its first
# record gets `default.replication.factor` copies, and that is 1.** Setting `min.insync.replicas` to
# 2 would not help, because Kafka lowers it to 1 for a topic with one replica. So create your topics
# yourself, and look at them: `minikafka topics describe` and Kafka's `kafka-topics.sh --describe`
# show the same numbers.
#
# Check your client too, because aiokafka and kafka-python 2 wait only for the leader unless you ask
# for more:
#
# | setting | Java | confluent-kafka | kafka-python 3 | aiokafka |
# |---|---|---|---|---|
# | `acks` | all | all | all | **1** |
#
# Clients also differ in how soon they give up on a leader that is cut off. Java's producer waits
# for 30 s (`request.timeout.ms`), and so does ours.
#
# ## Summary
#
# An order is committed when every in-sync replica has it. Consumers and `acks=all` both wait for
# that. A follower that falls behind leaves the ISR, so that it cannot stop the shop, and
# `min.insync.replicas` says how many must remain for an order to be committed. That is why the
# usual recipe is 3, 2 and `all`: the shop keeps working when one broker fails, and every
# acknowledged order is on at least two.
#
# You can build replication yourself in [lesson B6](from_scratch/6_partitions.ipynb).
#
# **Next:** [07 · Leader election: Raft and KRaft](07_who_leads.ipynb)
