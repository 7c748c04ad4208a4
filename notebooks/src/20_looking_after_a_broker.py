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
# # 20 · Operations: looking after a broker
#
# This cell starts three real brokers on your computer, with three topics. It is your job to keep
# them healthy.

# %% tags=["needs-sockets", "nbval-ignore-output"]
import minikafka as mk
from minikafka.lab import RealCluster
from minikafka.viz import ClusterWatch

cluster = RealCluster()
admin = mk.Admin(cluster.address)
orders = mk.NewTopic("orders", replicas=[[1, 2, 3], [2, 3, 1]], configs={"min.insync.replicas": 2})
ledger = mk.NewTopic("ledger", replicas=[[1, 2, 3]], configs={"min.insync.replicas": 3})
admin.create_topics([orders, ledger, mk.NewTopic("clicks", replicas=[[2]])])
watch = ClusterWatch(cluster.address)
watch

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb) and [08](08_failover.ipynb). **Time:** 50
# minutes.
#
# The chapters in the twenties are for people who run the brokers, and there are no
# chapters 17 to 19.
#
# `replicas` lists the brokers of each partition. So `orders` has two partitions with three copies
# each, `ledger` has one with three copies, and `clicks` has only one copy, on broker 2.
#
# At the top of the picture are the [controllers](glossary.ipynb#controller), which run inside the
# same three processes. Their [term](glossary.ipynb#term) is the number of their latest election.
# Below them, each broker is a column, and each partition is a row. The leader has the crown, and a
# copy that drops out of the [ISR](glossary.ipynb#ISR) turns red. The
# [leader epoch](glossary.ipynb#leader-epoch) starts at 0, and grows when the leader changes. The
# number in a copy's corner is the [high watermark](glossary.ipynb#high-watermark), up to which
# consumers may read.
#
# The picture is live, so it follows whatever you do below, and its slider goes back in time. To get
# this picture for your own cluster, even an Apache Kafka one, run `minikafka watch -b ADDRESS`.
#
# (The website cannot start brokers, so it shows stored results, and this picture has no slider and
# is from the end of the chapter. To run the cells, use `minikafka lab`.)
#
# ## Monitoring: under-replicated and offline partitions
#
# Nobody can look at a picture all day, so operators set alarms (*alerts*) on a few *metrics*, which
# are numbers that the brokers report. Let us kill broker 2, and wait until the controller has
# [fenced](glossary.ipynb#fencing) it, which means that it counts as dead, and may not lead. The
# cell draws that moment as a still picture.

# %% jupyter={"source_hidden": true}
# Two helpers: wait_until() and picture()
import time

from minikafka.lab import still_of


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "the cluster did not get there within a minute"
        time.sleep(0.05)


def is_up_to_date(view):
    silent = {node for node, is_heard in view["quorum"]["voters"] if not is_heard}
    fenced = {broker["id"] for broker in view["brokers"] if broker["is_fenced"]}
    return silent == fenced and None not in view["alarms"].values()


def picture():
    wait_until(lambda: is_up_to_date(watch.view))
    for name in "UnderReplicatedPartitions", "UnderMinIsrPartitionCount", "OfflinePartitionsCount":
        print(f"{name}: {watch.alarms[name]}")
    return still_of(watch)


# %% tags=["needs-sockets", "nbval-ignore-output"]
cluster.kill(2)
wait_until(lambda: watch.alarms["OfflinePartitionsCount"])
picture()

# %% [markdown]
# Three alarms ring. From the least urgent to the most urgent, they are:
#
# - Three partitions are **under-replicated**: they have a leader, but one of their copies is
#   missing. `orders` still works, but a second failure would stop it.
# - One of the three, `ledger`, is also **under its minimum ISR**. It demands three copies, so it
#   refuses every write with `acks=all`, and consumers do not see those with `acks=1`.
# - `clicks` is **offline**. Its only copy was on broker 2, so nobody can read it or write to it.
#
# Set two more alarms: one on the lag of your groups ([chapter 16](16_on_call.ipynb)), and one on
# `ActiveControllerCount`, which must be exactly 1 in the whole cluster.
#
# Somebody chose `min.insync.replicas=3` to make the ledger extra safe, but now one dead broker
# stops it. You can change that setting while the cluster runs (it is a *dynamic config*), and the
# second alarm stops although broker 2 is still dead.

# %% tags=["needs-sockets", "nbval-ignore-output"]
admin.alter_configs({("topic", "ledger"): {"min.insync.replicas": 2}})
wait_until(lambda: watch.alarms["UnderMinIsrPartitionCount"] == 0)
picture()

# %% [markdown]
# ## Rolling restart: how do you upgrade without downtime?
#
# Sooner or later, every broker needs a new version. The shop cannot close for that, so you restart
# one broker after the other, which is called a *rolling restart*. Is it enough that two of the
# three are always running?
#
# A busy broker can need minutes to copy what it has missed, but ours have little to copy. So we try
# this in the simulator, where a slow link delays the copying to broker 1. We stop broker 2 one
# second after broker 1 has started again.

# %%
from minikafka.viz import Replication

sim = mk.Simulator(seed=20)
first, second, *_ = sim.cluster(brokers=3, controllers=1, min_insync_replicas=2)
sim.admin().create_topics([mk.NewTopic("orders", replicas=[[3, 1, 2]])])
shop = sim.producer(client_id="shop")
shop.send("orders", b"tea").result()

first.close()
shop.send("orders", b"cake").result()
sim.network.set_link("broker-3", "broker-1", mk.Link(latency_us=2_000_000))
first.restart()
sim.run(1_000)  # then try 20_000
second.close()
shop.send("orders", b"soup")
sim.run(500)
Replication(sim, title="The next broker stops after a fixed time")

# %% [markdown]
# Two brokers are running, but the leader refuses the soup with `NOT_ENOUGH_REPLICAS`. Broker 1 has
# not copied the cake yet, so it is not back in the ISR, and the leader is the only member. The
# producer tries again, but the shop has to wait until a second broker is in sync.
#
# So a rolling restart has two rules. First, before you stop a broker, wait until no partition is
# under-replicated. Second, do not kill it, but ask it to stop (with SIGTERM), so that other brokers
# become the leaders before it leaves. That is a *graceful shutdown*, or *controlled shutdown*. Here
# are both rules on our real cluster, while the shop sends one order after the other.

# %% jupyter={"source_hidden": true}
# sell_during() sends orders while a function runs, and draws the alarm after each order
import logging
from concurrent.futures import ThreadPoolExecutor

from minikafka.viz import Chart

logging.getLogger("minikafka").setLevel(logging.ERROR)  # clients warn of each stopped broker
alarms = []


def sell_during(work):
    alarms.clear()
    began, seconds = time.monotonic(), []
    with ThreadPoolExecutor() as thread, mk.Producer(cluster.address) as shop:
        working = thread.submit(work)
        while not working.done():
            shop.send("orders", b"tea").result()  # raises an error if the order fails
            seconds.append(time.monotonic() - began)
            alarms.append(watch.alarms["UnderReplicatedPartitions"])
            time.sleep(0.1)
        working.result()
    chart = Chart(layout={"title": "The restarts of brokers 1, 2 and 3"})
    chart.add_scatter(x=seconds, y=alarms, mode="lines+markers")
    return chart.update_layout(xaxis_title="seconds", yaxis_title="under-replicated partitions")


# %% tags=["needs-sockets", "nbval-ignore-output"]
def wait_for(under_replicated):
    """Wait until the alarm has had this value for ten orders."""
    wait_until(lambda: alarms[-10:] == [under_replicated] * 10)


def rolling_restart():
    for broker in 1, 2, 3:
        wait_for(under_replicated=0)  # the first rule
        cluster.stop(broker)  # the second rule
        wait_for(under_replicated=3)  # here you would install the new version
        cluster.start(broker)
    wait_for(under_replicated=0)


cluster.start()  # brings broker 2 back
wait_until(lambda: watch.alarms["UnderReplicatedPartitions"] == 0)
sell_during(rolling_restart)

# %% [markdown]
# The alarm rises for each of the three brokers, and falls to 0 in between. Each dot is an
# acknowledged order, and no order has failed. (A topic with one copy, such as `clicks`, is always
# offline while its broker restarts.)
#
# ## Quotas: how do you throttle one client?
#
# Somebody starts a job called `reports`, which writes as fast as it can, and could slow down the
# shop. You cannot change that program, but you can give it a *quota*: here, 100,000 bytes per
# second on each broker. The job writes 2 MB, in 40 records. How long do you expect that to take?


# %% jupyter={"source_hidden": true}
# run_job() writes the 40 records to a topic of their own, and draws when each was acknowledged
def run_job(producer):
    # A broker learns of changes in order, so when it knows this topic, it knows the quota too.
    if "reports" not in admin.list_topics():
        admin.create_topics([mk.NewTopic("reports", replicas=[[1]])])
    began, seconds = time.monotonic(), []
    for _ in range(40):
        producer.send("reports", b"." * 50_000).result()
        seconds.append(time.monotonic() - began)
    chart = Chart(layout={"title": "Each dot is an acknowledged record"})
    chart.add_scatter(x=seconds, y=[0.05 * n for n in range(1, 41)], mode="markers", name="reports")
    chart.add_scatter(x=[0, 20], y=[0, 2], mode="lines", line_dash="dash", name="the quota")
    return chart.update_layout(xaxis_title="seconds", yaxis_title="MB written")


# %% tags=["needs-sockets", "nbval-ignore-output"]
admin.alter_quotas({"client-id": "reports"}, {"producer_byte_rate": 100_000})
with mk.Producer(cluster.address, client_id="reports") as reports:
    chart = run_job(reports)
chart

# %% [markdown]
# The dashed line needs 20 seconds, but the job's first run usually needs only about 13. That is
# because the broker limits the *average* rate over about the last ten seconds, so a client that has
# been quiet may send 1 MB at once. After this burst, it has to wait longer and longer, because the
# burst still counts in the average. When the broker has forgotten the first burst, the next one can
# begin. So the client moves in steps of about a megabyte, and only over a long time does its rate
# come close to the quota.
#
# No record was refused. The broker accepts the request, and then ignores that connection for a
# while, the *throttle time*. (Its response says for how long, so that the client can pause by
# itself.) A client that has sent more must wait longer. For example, 1,050,000 bytes in ten seconds
# are 5 % too much, so the client waits for 5 % of ten seconds, which is 0.5 seconds.
#
# A client could avoid this quota by changing its id. To prevent that, set the quota for a user name
# instead, and let the clients log in, as in the next chapter.
#
# The brokers run until you shut down this notebook's kernel, or call `watch.close()` and
# `cluster.close()`.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check

# %% [markdown]
# ### 1 · How long?
#
# A client may produce 500 bytes per second. After an idle hour, it sends 8,000 bytes at once. What
# is its throttle time, in milliseconds?

# %%
throttle_time_ms = ...

check("20.1", throttle_time_ms)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# throttle_time_ms = 6_000
# ```
#
# 8,000 bytes in ten seconds are 800 per second. That is 60 % too much, so the client waits for 60 %
# of ten seconds.
# </details>
#
# ### 2 · A quota with one exception
#
# Write `limit` so that the client `vip` may produce a million bytes per second, and every other
# client 1,000. The client id `None` stands for each client that has no quota of its own.


# %%
def limit(admin: mk.Admin) -> None:
    """Set the quotas."""


check("20.2", limit)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def limit(admin: mk.Admin) -> None:
#     admin.alter_quotas({"client-id": None}, {"producer_byte_rate": 1_000})
#     admin.alter_quotas({"client-id": "vip"}, {"producer_byte_rate": 1_000_000})
# ```
#
# Each of the other clients gets 1,000 bytes per second for itself. They do not share them.
# </details>
#
# ### 3 · Two retention times
#
# The disks are filling up. Write `keep` so that all topics, including future ones, keep their
# records for an hour, but `audit` keeps them for ever (-1). A topic's setting is `retention.ms`. If
# a topic has none, the brokers' `log.retention.ms` applies. In `alter_configs`, the key
# `("broker", "")` stands for all brokers.


# %%
def keep(admin: mk.Admin) -> None:
    """Set the configs."""


check("20.3", keep)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def keep(admin: mk.Admin) -> None:
#     admin.alter_configs(
#         {
#             ("broker", ""): {"log.retention.ms": 3_600_000},
#             ("topic", "audit"): {"retention.ms": -1},
#         }
#     )
# ```
#
# The most specific value wins, as with quotas. No broker has to restart for this.
# </details>
#
# ### 4 · The weak topic
#
# It is better to find a topic like `ledger` before a broker dies. `SHOP` describes six brokers in
# three [racks](glossary.ipynb#rack), and `rehearse(SHOP)` lets each broker and each rack fail in a
# simulated copy. A ✓ means that a topic works again after a pause. That pause can be 30 s, because
# clients wait for `request.timeout.ms` before they give up on a machine that has lost power. Find
# the weak topic, and look at `SHOP.nodes` and `SHOP.topics` to see why it is weak. Then fix it
# with `SHOP.with_topic(name, replicas=[[…], …])`, which lists the brokers of each partition.

# %%
from minikafka.lab import rehearse, shop_layout

SHOP = shop_layout()
rehearse(SHOP)["rack a"]  # without ["rack a"], you get all the failures

# %%
mended = SHOP

check("20.4", mended)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# mended = SHOP.with_topic("payments", replicas=[[3, 1, 2], [5, 4, 6], [1, 6, 5]])
# ```
#
# Partition 1 of payments was on brokers 5 and 2, which are both in rack b. Without that rack, only
# one replica was left, and `min.insync.replicas` is 2. On a real cluster, `minikafka reassign`
# moves the replica, which is called *partition reassignment* ([chapter 22](22_scaling_out.ipynb)).
# </details>

# %% [markdown]
# ## Summary
#
# Set alarms on partitions that are under-replicated, under their minimum ISR, or offline. Restart
# one broker at a time, and wait for the alarms to stop before you go on. You can change a topic's
# settings and a client's quota while the cluster runs.
#
# **Next:** [21 · Security: who may do what](21_who_may_do_what.ipynb)
