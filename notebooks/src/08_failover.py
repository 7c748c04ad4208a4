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
# # 08 · Failover: a broker failure without data loss
#
# One day, a leader dies in the middle of a sale. Which orders survive? Run the cell, and press
# **kill the leader**.

# %%
from minikafka.viz import Failover

Failover()

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb) and [07](07_who_leads.ipynb). **Time:** 75
# minutes, with a break.
#
# Another replica has taken over, which is called a [failover](glossary.ipynb#failover), and the pie
# is lost. It was orange because only the leader had it. With `acks=1`, as you know from chapter 06,
# the leader acknowledged it anyway, so the shop forgot it. That is *data loss*, and **replay**
# explains it slowly. Now press **cut off the leader**. This is even worse, because the leader is
# still running, and acknowledges more orders. Then choose `all`, and try both again.
#
# One rule explains all that you saw, and all that follows: **the new leader's log is the truth**.
# An order that is not in it is gone, unless the shop still has it and sends it again.
#
# ## What does the shop notice?
#
# Our own shop uses `acks=all`. Broker 1 leads, and we kill it while a cake is on its way there.

# %%
import minikafka as mk


def open_shop(acks="all", idempotence=True, **settings):
    sim = mk.Simulator(seed=8, network=mk.Link(latency_us=10_000))
    brokers = sim.cluster(brokers=3, controllers=1, **settings)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    idempotence = idempotence and acks == "all"  # it works only with acks=all
    shop = sim.producer(client_id="shop", acks=acks, enable_idempotence=idempotence, linger_ms=0)
    shop.send("orders", b"tea").result()
    sim.run(200)
    return sim, {broker.node_id: broker for broker in brokers}, shop


sim, brokers, shop = open_shop()
shop.send("orders", b"cake")
sim.run(5)  # cake needs 10 ms to reach the leader
brokers[1].kill()
sim.run(12_000)
Failover(sim, title="The leader dies")

# %% [markdown]
# The shop notices a delay, and nothing else. The tea is safe because every in-sync replica has it,
# and the controller picks the new leader from those. The cake is safe because the producer still
# has it. It asks the other brokers who leads now, and sends the cake again, which is called a
# *retry*.
#
# Nearly all of the delay comes from the controller, which waits for 9 s after a broker's last
# [heartbeat](glossary.ipynb#heartbeat). For a shorter wait,
# try `open_shop(broker_session_timeout_ms=3_000)`.
#
# You can ask who leads, too. A real cluster has no `sim.leader_of`, so you use an admin client, or
# `kafka-topics.sh --describe`. Before the fault, the answer is broker 1.

# %%
sim, _, _ = open_shop()
admin = sim.admin()  # for a real cluster: mk.Admin("127.0.0.1:9092")
partition = admin.describe_topics(["orders"])["orders"].partitions[0]
print("leader:", partition.leader, "in sync:", partition.in_sync_replicas)

# %% [markdown]
# ## Can a retry cause duplicate messages?
#
# That retry was easy, because the cake had never arrived. But suppose that it did arrive, and was
# copied, and only the answer got lost. For the shop, the two cases look exactly the same, so it
# sends the cake again. Count the cakes, and then **tick the checkbox**.

# %%
from ipywidgets import Checkbox

from minikafka.lab import LiveChart


def retry(enable_idempotence):
    sim, brokers, shop = open_shop(idempotence=enable_idempotence)
    sim.cut("broker-1", "shop", both_ways=False)  # the leader's answers do not arrive
    future = shop.send("orders", b"cake")
    sim.run(100)  # long enough for the followers to copy cake
    brokers[1].kill()
    future.result()
    return Failover(sim, title="The acknowledgement never arrives")


LiveChart(retry, enable_idempotence=Checkbox(False))

# %% [markdown]
# Without help, the customer pays for two cakes. The broker cannot simply drop a record that looks
# like the last one, because somebody may really want two. So with
# [idempotence](glossary.ipynb#idempotence), the producer numbers its records, and a retry carries
# the same producer id and *sequence number* as the first try. The numbers are stored in the log, so
# even a new leader can say, "I have that one already", and acknowledge it without writing it again.
#
# An impatient colleague adds a second kind of retry: after one second without an answer, the
# program calls `send` again.

# %%
from minikafka.lab import ask

sim, brokers, shop = open_shop(idempotence=True)
sim.cut("broker-1", "shop", both_ways=False)
future = shop.send("orders", b"cake")
sim.run(1_000)
brokers[1].kill()
if not future.done():
    future = shop.send("orders", b"cake")

last = f"The last cake has offset {future.result().offset}."
ask("08.impatient", last, Failover(sim, title="The program sends cake again"))

# %% [markdown]
# ## What if the old leader returns?
#
# For this run, we go back to `acks=1`, so that the shop does not send the cake again. Just before
# broker 1 dies, it writes a cake at offset 1, which nobody copies. The new leader knows nothing of
# it, and gives offset 1 to a pie. Both logs have the same length, and they tell different stories.
# **Tick the checkbox** to bring broker 1 back.


# %%
def old_leader(returns):
    sim, brokers, shop = open_shop(acks=1)
    sim.isolate(brokers[1])
    shop.send("orders", b"cake").result()
    brokers[1].kill()
    shop.send("orders", b"pie").result()
    if returns:
        sim.heal()
        brokers[1].restart()
    sim.run(5_000)
    return Failover(sim, title="Two orders for one offset")


LiveChart(old_leader, returns=Checkbox(False, description="broker 1 returns"))

# %% [markdown]
# Broker 1 deletes its cake, because the new leader's log is the truth. Cutting the end off a log is
# called [truncation](glossary.ipynb#truncation). But how did broker 1 know that something was
# wrong, without comparing every record?
#
# Each new leader gets a higher number, the [leader epoch](glossary.ipynb#leader-epoch), and writes
# it into its batches. The cake has epoch 0, and the pie has epoch 1. So broker 1 says, "I have two
# records, and the last is from epoch 0." The leader answers, "In my log, epoch 0 has only one
# record." Now broker 1 knows exactly where to cut.
#
# ## What if the last in-sync replica dies?
#
# This is the night that every operator fears. Both followers die, so broker 1 is the only replica
# in sync, and it acknowledges a cake alone. Then it dies too. Broker 2 comes back first, but it has
# never seen the cake.
#
# The controller has two bad choices. It can wait for broker 1, while the shop stays closed. Or it
# can let broker 2 lead, which is called an [unclean leader
# election](glossary.ipynb#unclean-election). **Try both.**


# %%
def last_one(unclean_leader_election_enable):
    sim, brokers, shop = open_shop(unclean_leader_election_enable=unclean_leader_election_enable)
    brokers[2].kill()
    brokers[3].kill()
    shop.send("orders", b"cake").result()
    brokers[1].kill()
    brokers[2].restart()
    shop.send("orders", b"pie")
    sim.run(15_000)
    return Failover(sim, title="Wait for broker 1, or go on without it?")


LiveChart(last_one, unclean_leader_election_enable=Checkbox(False))

# %% [markdown]
# After an unclean election, the shop can sell its pie, but the cake is lost in spite of `acks=all`.
# So **by default, Kafka waits**. When broker 1 returns, it leads again, and the cake is saved if it
# is still on its disk. But a power failure may have destroyed it there. Broker 1 still becomes the
# leader, even with unclean elections off. The followers copy its log, so what it has lost is lost
# for everybody.
#
# It is much better never to depend on one disk. With `min.insync.replicas` = 2, broker 1 would not
# have acknowledged the cake alone. That minimum has a second benefit. Nothing is committed while
# the leader is alone, so the last follower to leave the ISR has missed nothing. If it was only
# paused or cut off, it may lead, and Kafka calls it *eligible*. One that was killed, as here, may
# not.
#
# <details><summary>More about eligible replicas</summary>
#
# The controller remembers which replicas are [eligible](glossary.ipynb#eligible-replica), and lets
# one lead if no in-sync replica is left. New clusters do this since Kafka 4.1.
#
# Why does a killed follower not count? Kafka cannot tell a killed broker from one that has lost
# power, and with it some records. So after any stop that was not clean, a broker is no longer
# eligible. (The simulator does the same. A minikafka broker on a real disk trusts its log if its
# machine has stayed up.)
# </details>
#
# ## What if a whole region fails?
#
# Three copies help little if they are all in the same region, and its network fails. So you tell
# each broker where it is, and Kafka spreads the replicas over those places (*rack awareness*).
# Kafka calls such a place a [rack](glossary.ipynb#rack), even if it is a whole region, and the
# setting is `broker.rack`. Here, regions `a` and `b` have two brokers each, and all four have every
# order. Brokers 1, 2 and 3 are also the controllers. That looks well prepared for the loss of a
# region.

# %%
sim = mk.Simulator(seed=8)
brokers = sim.cluster(brokers=4, racks=["a", "a", "b", "b"])
sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3, 4]])])
sim.producer(client_id="shop").send("orders", b"tea").result()
for broker in brokers[:2]:  # region a
    broker.kill()
sim.run(20_000)

ask("08.region", Failover(sim, title="A region fails"))

# %% [markdown]
# ## Playground
#
# The shop has a bad day. Broker 3 dies. Just as the shop sends a cake, broker 2 loses its link to
# the leader, and soon leaves the ISR too. Then the leader dies and never returns, broker 3
# restarts, and the shop sends a pie. **Goal: billing reads tea, cake and pie, once each.** Which
# settings bring the partition back, and which also keep the cake?


# %% jupyter={"source_hidden": true}
# The code of the bad day, with a short replica.lag.time.max.ms
def bad_day(**settings):
    sim, brokers, shop = open_shop(replica_lag_time_max_ms=2_000, **settings)
    brokers[3].kill()
    sim.run(10_000)
    sim.cut("broker-1", "broker-2")
    shop.send("orders", b"cake")
    sim.run(5_000)
    brokers[1].kill()
    brokers[3].restart()
    shop.send("orders", b"pie")
    sim.run(15_000)
    billing = sim.consumer(auto_offset_reset="earliest")
    billing.assign([("orders", 0)])
    return sim, [record.value.decode() for record in billing.poll(2_000)]


# %% jupyter={"source_hidden": true}
# The code of the playground
from ipywidgets import Dropdown, IntSlider

from minikafka.lab import goal


def playground(**settings):
    sim, orders = bad_day(**settings)
    result = f"billing reads {', '.join(orders) or 'nothing'}."
    return goal(orders == ["tea", "cake", "pie"], result, Failover(sim))


LiveChart(
    playground,
    acks=Dropdown(options=[1, "all"]),
    min_insync_replicas=IntSlider(1, min=1, max=3, continuous_update=False),
    unclean_leader_election_enable=Checkbox(False),
)

# %% [markdown]
# <details><summary>One solution</summary>
#
# `acks="all"` and `min_insync_replicas=2`. The lone leader cannot acknowledge the cake, so the shop
# keeps it. Broker 2 has missed nothing that was committed, so it is *eligible*, and takes over. An
# unclean election brings the partition back too, but cannot save the cake. A minimum of 3 commits
# nothing while one broker is down.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, a real producer will lose an order.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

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

# %% [markdown]
# ### 2 · Goal: lose a record despite acks=all
#
# This topic allows unclean elections. Add faults so that an acknowledged order is lost, **without
# killing a follower**.


# %%
def risky_shop():
    sim = mk.Simulator(seed=8)
    brokers = sim.cluster(brokers=3, controllers=1)
    configs = {"unclean.leader.election.enable": True}
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]], configs=configs)])
    shop = sim.producer(client_id="shop", acks="all", request_timeout_ms=60_000)
    shop.send("orders", b"tea").result()
    return sim, {broker.node_id: broker for broker in brokers}, shop


sim, brokers, shop = risky_shop()
shop.send("orders", b"cake").result()
brokers[1].kill()
sim.run(12_000)

check("08.2", sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# sim, brokers, shop = risky_shop()
# sim.cut("broker-1", "broker-2")
# sim.cut("broker-1", "broker-3")
# shop.send("orders", b"cake").result()
# brokers[1].kill()
# sim.run(12_000)
# ```
#
# Cut the leader's links to both followers, but not to the controller, so that the ISR can shrink.
# The leader then acknowledges cake alone.
# </details>

# %% [markdown]
# ### 3 · Write the rule: choose the leader
#
# `preferences` lists the replicas, the most wanted first. Return one that is `alive`, or `None` to
# wait. The `eligible` replicas have left the `isr`, but have every committed record. If `isr` and
# `eligible` are both empty, wait for `last_leader`, the broker that led most recently. Choose any
# other replica only if `allows_unclean` is true, and no safe one is alive.


# %%
def next_leader(preferences, alive, isr, eligible, last_leader, allows_unclean):
    """The replica that leads from now on."""
    return alive[0] if alive else None


check("08.3", rule=next_leader)

# %%
show_rule("next_leader", folded=True)

# %% [markdown]
# ## At work
#
# ### Data loss with a real producer
#
# The leader is cut off from its followers, gets a cake from confluent-kafka, and dies. This runs in
# real time, so we shorten the controller's wait from 9 seconds to 3, and the time between
# heartbeats from 2 seconds to 0.5.

# %%
import minikafka as mk

QUICK = {"broker_session_timeout_ms": 3_000, "broker_heartbeat_interval_ms": 500}


def sell_cake(acks):
    from confluent_kafka import Producer

    sim = mk.Simulator()
    leader, *_ = sim.cluster(brokers=3, controllers=1, **QUICK)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "broker-3")
    with sim.listen() as listener:
        kafka = {"bootstrap.servers": listener.bootstrap_servers, "log_level": 0}
        with Producer(kafka | {"client.id": "shop", "acks": acks}) as shop:
            shop.produce("orders", b"cake")
            step = "acknowledged_ms" if acks == 1 else "copies"  # as far as the cake can get
            sim.run_until(lambda: any(row[step] for row in sim.records()), 30_000)
            leader.kill()
            shop.flush()
    sim.run(5_000)  # in simulated time again
    return sim


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

from minikafka.lab import has_package
from minikafka.viz import Failover

if has_package("confluent-kafka"):
    for acks in 1, "all":
        display(Failover(sell_cake(acks), title=f"acks = {acks}"))

# %% [markdown]
# With `acks=1`, the cake is lost without an error. With `all`, the client sends it again to the new
# leader. Remember from [chapter 04](04_the_producer.ipynb) that aiokafka and kafka-python 2 use
# `acks=1` by default. They and confluent-kafka also leave idempotence off.
#
# `log_level` hides lines such as `Connection refused`, which only mean that the client is trying
# again.
#
# ### A rolling restart
#
# Most failovers are no accident. To install a new version, you restart the brokers one at a time.
# In a *graceful shutdown*, a broker gives its partitions to other leaders before it exits, so an
# order waits for a fraction of a second, and not for nine. In the simulator, `close()` stops a
# broker in this way.
#
# When you start it again, it is only a follower. To keep the work even, each partition has a
# *preferred leader*, the first replica in its list. It leads again within five minutes, or at once
# if you run `minikafka elect` or Kafka's `kafka-leader-election.sh`.
#
# Do not stop the next broker before the last one has caught up, or only one replica is in sync.
# `kafka-topics.sh --describe --under-replicated-partitions` lists the partitions that still have to
# catch up. But it misses a topic with a single copy, which would go offline. To find every
# partition without a copy to spare, try both `--at-min-isr-partitions` and
# `--under-min-isr-partitions`.
#
# ## Summary
#
# After a failover, the new leader's log is the truth. The producer sends again what was not
# acknowledged, idempotence keeps those retries from being written twice, and the old leader deletes
# what the new one lacks. No committed record is lost as long as an in-sync or eligible replica is
# left. Without one, you have to wait, or accept a loss.
#
# You can build failover yourself in [lesson B8](from_scratch/8_failover.ipynb).
#
# **Next:** [09 · Consumer groups: who reads what](09_groups.ipynb)
