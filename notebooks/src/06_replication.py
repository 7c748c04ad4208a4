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
# A broker has told the shop, "I have your order", and a second later its disk breaks. To keep that
# promise, Kafka needs copies on other machines. Run the cell, press **send an order**, and watch
# what has to happen before the shop gets its answer.

# %%
from minikafka.viz import Replication

Replication()

# %% [markdown]
# **You need:** chapters [04](04_the_producer.ipynb) and [05](05_the_fetcher.ipynb). **Time:** 75
# minutes, with a break.
#
# Each copy is a [replica](glossary.ipynb#replica). If all three took orders, they would soon
# disagree about which came first, so the shop talks only to one, the
# [leader](glossary.ipynb#leader). The [followers](glossary.ipynb#follower) read its log as any
# consumer would, with a [fetch](glossary.ipynb#fetch). When both have the order, it is
# [committed](glossary.ipynb#committed-record), and only then does the shop get its
# [acknowledgement](glossary.ipynb#acknowledgement).
#
# ## How does the leader know who has an order?
#
# You might expect each follower to send a receipt, but it does not have to. Tea has offset 0, and
# cake has offset 1. So when a follower asks for offset 2, the leader knows that it has both. The
# picture writes that fetch as "I have cake. More?"
#
# Let us build such a cluster. Besides three brokers, it has a
# [controller](glossary.ipynb#controller), which chooses the leaders. We list the replicas
# ourselves, so that we know who leads: the first one, broker 2.

# %%
import minikafka as mk


def open_shop(acks="all", **settings):
    sim = mk.Simulator(seed=6, network=mk.Link(latency_us=10_000))  # a message takes 10 ms
    # fast_failover_enable=False: wait for a dead broker as long as Apache Kafka does
    brokers = sim.cluster(brokers=3, controllers=1, fast_failover_enable=False, **settings)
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
# watermark](glossary.ipynb#high-watermark), and everything before it is committed.
#
# **Consumers may read only up to the high watermark.** Otherwise, billing could charge for a cake
# that only the leader has, and if the leader died then, there would be a bill for an order that
# does not exist.
#
# ## Must the shop wait for the followers?
#
# So the slowest follower sets the pace, and the shop waits five times as long as the leader alone
# would need. If that is too slow for you, the producer's `acks` lets you wait for less:
#
# | `acks` | the producer waits for | an order can be lost if |
# |---|---|---|
# | `all` | the high watermark | every replica that has it fails |
# | `1` | the leader | the leader is replaced before the followers have copied it |
# | `0` | nothing | anything goes wrong |
#
# The default is `all`, but `1` looks tempting. Does it also bring the order to the billing service
# sooner? To find out, we *pause* broker 3, so that it stands still like an overloaded machine.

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
# We made three copies so that one machine may fail, and now one paused machine holds up the whole
# shop. That cannot be right. Let us go back to `acks=all`, leave broker 3 paused, and see whether
# the shop ever gets its answer.

# %%
sim, brokers, shop = open_shop()
brokers[3].pause()
shop.send("orders", b"cake").result()
Replication(sim, title="A silent follower")

# %% [markdown]
# It does, after several seconds, because Kafka stops counting on broker 3. The leader waits only
# for itself and the followers that keep up, the *in-sync replicas*, or [ISR](glossary.ipynb#ISR)
# for short. So "all" really means **all replicas that are in sync**. Later orders are fast again,
# but they have only two copies.
#
# A follower can lose its place in two ways. Each broker sends the controller a sign of life, a
# [heartbeat](glossary.ipynb#heartbeat), and is dropped if none has come for
# `broker.session.timeout.ms` (9 s), as happened here. Or it is alive, but has not caught up with
# the leader for `replica.lag.time.max.ms` (30 s). Either way, it may come back: add
# `brokers[3].resume()` and `sim.run(5_000)` before the cell's last line.
#
# ## What does acks=1 risk?
#
# So far, only followers were in trouble. Now a network fault cuts the *leader* off from the other
# servers, while the shop can still reach it. The controller misses its heartbeats, and makes one of
# the followers the new leader. Meanwhile, the shop sells cake and pie. **Try both values of
# `acks`.**

# %%
from ipywidgets import Dropdown


def cut_off(acks):
    sim, _, shop = open_shop(acks)
    for other in ("broker-1", "broker-3", "controller-4"):
        sim.cut("broker-2", other)
    for order in (b"cake", b"pie"):
        shop.send("orders", order)
    sim.run(15_000)
    return Replication(sim, title="The leader is cut off")


LiveChart(cut_off, acks=Dropdown(options=[1, "all"]))

# %% [markdown]
# With `acks=1`, broker 2 cheerfully acknowledges two orders that nobody can copy. The shop forgets
# them, the new leader has never heard of them, and no error appears anywhere. With `acks=all`,
# broker 2 can promise nothing, so the shop keeps both orders, and sends them again to the new
# leader. They are late, but they are there.
#
# Why does broker 2 not drop its silent followers from the ISR, and commit alone? Because from where
# it stands, it cannot tell who is cut off, they or itself. So **only the controller changes the
# ISR**, and a leader can only ask for that.
#
# ## How small can the ISR become?
#
# There is still a hole in `acks=all`. If both followers really die, the ISR shrinks to the leader,
# and "all" means one machine again. The topic's `min.insync.replicas` closes that hole: with fewer
# in-sync replicas than this, the leader refuses the order. **Move the slider to 1**, which is the
# default.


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
# it gets the error `NOT_ENOUGH_REPLICAS`, and the producer keeps the cake and tries again. An
# honest "not now" is better than a false "yes".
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
# `broker.session.timeout.ms` that works. Then set it to 1,000, and make that safe with the other
# slider. (These brokers send a heartbeat every 500 ms.)

# %% jupyter={"source_hidden": true}
# The playground: one follower pauses, and the other dies.
from minikafka.lab import goal


def playground(**settings):
    sim, brokers, shop = open_shop(broker_heartbeat_interval_ms=500, **settings)
    brokers[1].pause()
    sim.call_later(3_000, brokers[1].resume)
    brokers[3].kill()
    if not sim.run_until(shop.send("orders", b"cake").done, 12_000):
        return goal(False, "cake is still not acknowledged.", Replication(sim))
    seconds = sim.records()[-1]["latency_ms"] / 1_000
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
# This is a good place to stop. The exercises come next, and then three real brokers.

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
# cluster with your rule, and breaks it in several short *stories*.
#
# - `log_end_offset` is the next free offset in the leader's log. `follower_end_offsets` has those
#   of the followers, such as `{2: 7, 3: 5}`, with -1 until a follower has fetched.
# - `isr` holds broker ids, including the leader's. `min_isr` is `min.insync.replicas`. With a
#   smaller ISR, the high watermark must not move.
# - `joining` holds the followers that the leader has asked the controller to add to the ISR. The
#   answer has not arrived, so the controller may already count them as in sync.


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
    brokers = sim.cluster(brokers=3, controllers=1, fast_failover_enable=False)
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
# You have three brokers and `acks=all`, so your orders are safe, are they not? Here are three real
# brokers. We create `orders` properly, with 3 and 2. Somebody forgets to create `refunds`, and just
# writes to it.

# %%
from minikafka.lab import real_brokers


def report(error, record):
    print(record.topic(), error or "has acknowledged the record")


with real_brokers(3) as address:
    from confluent_kafka import Producer
    from confluent_kafka.admin import AdminClient, NewTopic

    kafka = {"bootstrap.servers": address}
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
# record gets `default.replication.factor` copies, and that is 1.** Even a minimum of 2 would not
# have warned you, because Kafka never demands more in-sync replicas than a partition has replicas.
# So create your topics yourself, and look at them: `minikafka topics describe` and Kafka's
# `kafka-topics.sh --describe` show the same numbers.
#
# Check your client too, because one of them waits only for the leader unless you ask:
#
# | setting | Java | confluent-kafka | kafka-python | aiokafka |
# |---|---|---|---|---|
# | `acks` | all | all | all | **1** |
#
# And expect a longer pause than you saw when the leader was cut off. Our producer looks for a new
# leader when an answer is 4 s late, but Java's first waits for `request.timeout.ms`, which is 30 s.
#
# ## Summary
#
# An order is committed when every in-sync replica has it. Only then may consumers read it, and only
# then does `acks=all` get its answer. A follower that falls behind leaves the ISR, so that it
# cannot hold up the shop, and `min.insync.replicas` says how few are too few. That is why the usual
# recipe is 3, 2 and `all`: one broker may fail, and every acknowledged order is on two.
#
# **Next:** [07 · Who leads? Raft and KRaft](07_who_leads.ipynb)
