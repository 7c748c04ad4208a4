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
# # 20 · Looking after a broker
#
# A running broker needs an operator. A topic keeps too much data, one client hogs the bandwidth,
# the power fails, or a client sends garbage.
#
# **After this chapter you can**
#
# - change a config while the broker runs, and say where a value comes from,
# - set a quota for a client, and predict how long the client has to wait,
# - say what is lost in a power cut, and weigh the costs and benefits of `flush.messages`,
# - read the broker's log, and make it more detailed,
# - say how a hostile connection affects other clients,
# - watch a real cluster, read its alarms, and find its weak topics before they fail.
#
# **You need:** chapters [02](02_segments_and_indexes.ipynb), [04](04_the_producer.ipynb) and
# [06](06_replication.ipynb). **Time:** 55 minutes.

# %% [markdown]
# ## Where a config comes from
#
# If a topic does not set a config, the broker's value applies. If the broker does not set it
# either, Kafka's default applies. `describe_configs` returns the effective value and its *source*.

# %%
import minikafka as mk
from minikafka.lab import ask, show_rule
from minikafka.viz import Segments


def start():
    sim = mk.Simulator(seed=20)
    sim.broker()
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("clicks")])
    return sim, admin


def retention(admin) -> str:
    """How long clicks are kept, and the source of that value."""
    entry = admin.describe_configs([("topic", "clicks")])["topic", "clicks"]["retention.ms"]
    return f"{int(entry.value):,} ms, from {entry.source.name}"


sim, admin = start()
print(retention(admin))

# %% [markdown]
# That is a week. We set one hour for all brokers, then one minute for the topic, and then delete
# the topic's value.

# %%
changed, admin = start()
admin.alter_configs({("broker", ""): {"log.retention.ms": 3_600_000}})
admin.alter_configs({("topic", "clicks"): {"retention.ms": 60_000}})
before = retention(admin)
admin.alter_configs({("topic", "clicks"): {"retention.ms": None}})
ask("20.taken-back", f"before the deletion: {before}\nin the end: {retention(admin)}")

# %% [markdown]
# No restart was needed. The broker passes the effective values to this rule at each check:

# %%
show_rule("retention_reason")

# %% [markdown]
# Each change is a record in the metadata log, and is on disk before you get the response:

# %%
[(event.what["resource"], event.what["value"]) for event in changed.trace.of("config_changed")]

# %% [markdown]
# ## A client that is too fast
#
# We give the client `reports` a *quota* of 100,000 bytes per second. It writes 40 records of 50,000
# bytes, 2 MB in total, one after the other and as fast as it can.

# %%
sim, admin = start()
admin.alter_quotas({"client-id": "reports"}, {"producer_byte_rate": 100_000})
reports = sim.producer(client_id="reports")
began = sim.now
seconds = []
for _ in range(40):
    reports.send("clicks", b"." * 50_000).result()
    seconds.append(round((sim.now - began) / 1_000_000, 1))
print(f"That took {seconds[-1]:.0f} seconds.")

# %% [markdown]
# You might expect 20 seconds. But **a quota limits the average rate, and allows short bursts.**
# Each dot is an acknowledged record. The dashed line is a client that keeps exactly to the quota.

# %%
from minikafka.viz.plots import Chart

megabytes = [0.05 * count for count in range(1, len(seconds) + 1)]
chart = Chart(layout={"title": "A quota allows a burst, and then slows the client down"})
chart.add_scatter(x=seconds, y=megabytes, mode="markers", name="reports")
chart.add_scatter(
    x=[0, 20], y=[0, 2], mode="lines", line_dash="dash", name="100,000 bytes per second"
)
chart.update_layout(xaxis_title="seconds", yaxis_title="MB written")

# %% [markdown]
# The first megabyte goes through at once. The broker measures a rate over eleven one-second
# windows, and never over less than ten seconds, so a client that has been idle may send ten
# seconds' worth in one burst. Then the broker slows it down. After about eleven seconds, the window
# with the first megabyte expires, and there is room for another burst.
#
# While the client is over its quota, each response carries a `throttle_time_ms`. The broker reads
# nothing from that connection during that time:

# %%
throttled = [e.what for e in sim.trace.of("throttled") if e.node == "broker-1"]
[(each["client_id"], each["api"], each["throttle_time_ms"]) for each in throttled][:3]

# %% [markdown]
# How does the broker compute the first wait? With the 21st record, it had received 1,051,000 bytes
# in 10.1 seconds, or 104,000 per second. That is 4 % over the quota, and 4 % of 10.1 seconds is 0.4
# seconds. No record was rejected or lost: **a quota slows a client down, but does not make it
# fail.** The response comes before the wait, so a well-behaved client pauses by itself. Any other
# client has to wait too, because the broker does not read its requests.
#
# This quota applies per broker and per client id, and a client can choose any id. To enforce a
# limit, you need authenticated users (chapter 21).

# %% [markdown]
# ## The power fails
#
# A broker acknowledges records when the operating system has them. They are safe on disk only after
# a *flush*. Here, the power fails after 20 acknowledged records. With `torn=True`, a random part of
# the unflushed bytes has reached the disk. Without it, none has.


# %%
def power_cut(configs, torn=False):
    sim = mk.Simulator(seed=4)
    broker = sim.broker()
    sim.admin().create_topics([mk.NewTopic("ledger", configs=configs)])
    with sim.producer() as producer:
        for number in range(20):
            producer.send("ledger", b"%d" % number).result()
    broker.crash(torn=torn)
    broker.restart()
    return sim


unflushed = power_cut({}, torn=True)
Segments(unflushed, title="After the power failure")

# %% [markdown]
# By default, any number of records may survive. Here, part of the file had reached the disk, and
# the last batch was torn: only its solid red part had arrived.
#
# The remaining log **never has a gap**. During *recovery*, the broker checks each unflushed batch
# and truncates the log at the first invalid one. It reports this in an event:

# %%
[event.what for event in unflushed.trace.of("recovered") if event.what["topic"] == "ledger"]

# %% [markdown]
# A log is flushed as soon as it has `flush.messages` unflushed records. With 1, each record is on
# disk before its response is sent, at the cost of an `fsync` per request. We try a cheaper value:

# %%
ask("20.flush", Segments(power_cut({"flush.messages": 8}), title="With flush.messages"))

# %% [markdown]
# Production clusters rely on *replicas* instead of flushes.

# %% [markdown]
# ## The broker's log
#
# On the command line, a broker writes such events to standard error, one per line. It uses Python's
# `logging`, so a program can collect them too. Each *logger* has a name and a level, which
# determines what it logs. The next cell uses a real broker on a socket.

# %%
import logging


class Listener(logging.Handler):
    """Collects the log lines."""

    def emit(self, record: logging.LogRecord) -> None:
        heard.append(f"{record.levelname} {record.name} {getattr(record, 'event', '?')}")


heard: list[str] = []
logger = logging.getLogger("minikafka")
logger.handlers = [Listener()]
logger.setLevel(logging.DEBUG)
with mk.local_broker() as real, mk.Admin(real.address) as real_admin:
    real_admin.create_topics([mk.NewTopic("quiet")])
    real_admin.alter_configs({("logger", "1"): {"request": "DEBUG"}})
    real_admin.delete_topics(["quiet"])
heard

# %% [markdown]
# After the change, the broker logs every request. Kafka's own `kafka-configs` tool can change log
# levels too.

# %% [markdown]
# ## A client that sends garbage
#
# Each request travels as a *frame*: four bytes that give its size, and then its content. But a
# client can send any bytes. Here, one connection announces a two-gigabyte frame, and another sends
# a frame with just four letters.

# %%
import socket

with mk.local_broker() as real, mk.Admin(real.address) as real_admin:
    host, port = real.address.split(":")
    said = {}
    for nonsense in (b"\x7f\xff\xff\xff", b"\0\0\0\4oops"):
        with socket.create_connection((host, int(port))) as stranger:
            stranger.sendall(nonsense)
            said[nonsense] = stranger.recv(100)
    real_admin.create_topics([mk.NewTopic("still-here")])
    found = list(real_admin.list_topics())
print("A normal client has created", found)

# %% [markdown]
# The normal client notices nothing. The broker has closed only the two connections with the
# malformed frames, without a response. The broker logged these lines:

# %%
said, heard[-4:]

# %% [markdown]
# The broker did not allocate two gigabytes, because it refuses any frame above
# `socket.request.max.bytes`.
#
# The second warning is missing from the list: the broker logs each kind at most once per minute, so
# that a client cannot fill the disk with warnings. `minikafka fuzz --live` repeats this experiment
# a hundred thousand times.

# %% [markdown]
# ## Watch a real cluster
#
# The next cell starts three real processes, as `minikafka cluster` does. The picture is live. It
# only sends requests that read, so it works with Apache Kafka too. In a terminal,
# `minikafka watch -b ADDRESS` shows it as a web page.

# %% tags=["nbval-ignore-output"]
from minikafka.lab.course.processes import RealCluster
from minikafka.viz import ClusterWatch

cluster = RealCluster()
with mk.Admin(cluster.address) as operator:
    operator.create_topics([
        mk.NewTopic("orders", replicas=[[1, 2, 3], [2, 3, 1]]),
        mk.NewTopic("ledger", replicas=[[1, 2, 3]], configs={"min.insync.replicas": 3}),
        mk.NewTopic("clicks", replicas=[[2]]),
    ])  # fmt: skip
watch = ClusterWatch(cluster.address)
watch

# %% [markdown]
# Press **more** for the **alarms** that operators set on Kafka. Now we kill broker 2.
# Before you run the cell, work out how many of the four partitions each alarm will count. Then look
# at the picture above.

# %%
from time import sleep

cluster.kill(2)
for _ in range(600):  # until the controller has reacted, and the picture has followed
    if watch.alarms["OfflinePartitionsCount"] and watch.alarms["ActiveControllerCount"]:
        break
    sleep(0.1)
sleep(1)  # each broker has now reported the change
names = ["UnderReplicatedPartitions", "UnderMinIsrPartitionCount", "OfflinePartitionsCount"]
{name: watch.alarms[name] for name in [*names, "ActiveControllerCount"]}

# %% [markdown]
# - Three partitions are **under-replicated**. They lack a replica, so repair the broker soon.
# - ledger is also **under its minimum ISR**, so it refuses `acks=all` now.
# - clicks is **offline**. Its only replica was on broker 2.
# - One controller is active, as it must be.
#
# `cluster.start(2)` brings the broker back. Drag the slider to see the failure again. When you have
# seen enough, stop the processes:

# %%
watch.close()
cluster.close()

# %% [markdown]
# ## What would happen to my cluster?
#
# You can rehearse a failure without touching the cluster. `rehearse` reads its brokers, racks,
# replicas and configs, and builds a copy in the simulator. There each broker and each rack loses
# power in turn. This *snapshot* describes three brokers, each in its own rack, and two topics.

# %%
from minikafka.lab import rehearse
from minikafka.simulator.snapshot import NodeLayout, Snapshot, TopicLayout

snapshot = Snapshot(
    [NodeLayout(id, rack, is_controller=True) for id, rack in enumerate("abc", 1)],
    {
        "ledger": TopicLayout([[2, 3, 1]], {"min.insync.replicas": "3"}),
        "orders": TopicLayout([[2, 1, 3]], {"min.insync.replicas": "2"}),
    },
)
rehearsal = rehearse(snapshot)
rehearsal["broker 2"]

# %% [markdown]
# ledger needs all three replicas for each write, so it has none to spare. orders only pauses until
# the controller has fenced the dead broker. The pause follows Apache Kafka's rules.
# `rehearsal["broker 2"].theatre()` shows the case. For a running cluster, pass its address instead
# of a snapshot, or run `minikafka rehearse -b ADDRESS`.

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
# 8,000 bytes in ten seconds is 800 per second, which is 300 too many. The client waits for 300 /
# 500 of ten seconds.
# </details>
#
# ### 2 · A quota with one exception
#
# Write `limit` so that the client `vip` may produce a million bytes per second, and every other
# client 1,000.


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
# `None` sets the default for each client without its own quota. The more specific quota applies.
# </details>
#
# ### 3 · Two retention times
#
# Write `keep` so that the topic `audit` keeps its records forever (-1). All other topics, including
# future ones, should keep them for an hour.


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
# The broker's config is the default for all topics. Here, the topic's config has the same name
# without `log.`, but several others have different names.
# </details>
#
# ### 4 · The weak topic
#
# `SHOP` is a snapshot of six brokers in three racks. All its topics have three replicas, but one is
# weak. Find it with `rehearse(SHOP)`, and look at `SHOP.nodes` and `SHOP.topics`. Then mend it with
# `SHOP.with_topic(name, replicas=[[…], …])`, which lists the brokers of each partition.

# %%
from minikafka.lab import rehearse
from minikafka.lab.course.exercises.chapter_20 import SHOP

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
# moves the replica.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **Requests and responses for configs, quotas and loggers are the same.** Tests compare them
#   field by field.
# - **More quotas.** Kafka also limits the processing time of a client's requests, and how often an
#   address may connect. You can set and list these quotas here, but they have no effect.
# - **More loggers.** Kafka has one for each class; minikafka has only a few.
# - **Separate controllers.** In Kafka, a change goes through a quorum of controllers, so it reaches
#   a broker a few milliseconds later.
#
# ## Summary
#
# Every config value has a source, and the most specific source wins. A quota slows a client down:
# the response carries a throttle time, and the broker ignores the connection for that time. A power
# cut loses unflushed records from the end of the log. Each log line is a trace event. A malformed
# frame closes only its own connection. Alarms show a failure that has happened, and a rehearsal
# shows what the next one would do.
#
# **Next:** [21 · Who may do what](21_who_may_do_what.ipynb)
