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
# # Eight experiments to copy
#
# Each section answers a question with a cell that runs alone in several seconds. (Two sections draw
# their chart in a second cell.) **To ask your own question, copy the nearest cell, and change it.**
#
# A cell's function is a *story*: it starts a simulated cluster and its clients, and lets time pass.
# `sweep` plays it with every combination of the settings, and a dict that the story returns adds
# columns to the result. `print(rows)` shows all columns, and `help(sweep)` explains them. [Chapter
# 11](11_the_laboratory.ipynb) teaches this tool.
#
# **A setting must not look good because it has dropped orders.** So each story counts all of its
# orders. If one fails, its time is infinite or its throughput is 0. Keep that rule in your
# own copy.
#
# In the network `"one region"`, a message takes about 0.6 ms. We have measured the failover and
# the rebalance on Apache Kafka too. **The others come only from a model** of networks and
# processors. Brokers that share one machine cannot show what a network costs.

# %% [markdown]
# ## What do `linger.ms` and `batch.size` buy, and cost?
#
# A shop sends 1,000 orders a second, each of 1 kB, to one partition with three replicas.

# %%
import minikafka as mk
from minikafka.lab import sweep


def shop(sim, linger_ms, batch_size):
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    producer = sim.producer(linger_ms=linger_ms, batch_size=batch_size)
    sim.arrivals(1, lambda: producer.send("orders", bytes(1_000)))  # one order per ms
    sim.run(2_000)


settings = {"linger_ms": [0, 5, 10, 50], "batch_size": [16_384, 131_072]}
rows = sweep(shop, settings, seeds=2, network="one region")
chart = rows.figure("p99_ms", against="requests", title="What does batching buy, and cost?")
chart.update_traces(selector=1, line_dash="dot", textposition="bottom left")  # the curves overlap
chart.update_xaxes(title="produce requests in 2 s (each label is a linger.ms)")
chart.update_xaxes(type="log", dtick="D2", tickformat=",")

# %% [markdown]
# **They buy fewer requests, and cost waiting.** With `linger.ms=5`, the brokers get a quarter of
# the requests, and the orders are no slower than with 0. That is because a broker handles a
# connection's requests one at a time, so many small ones wait for each other. Beyond that, each
# millisecond of `linger.ms` makes the slowest orders wait one millisecond longer.
#
# `batch.size` matters only when a batch fills up. One of 16 kB is full after about 16 ms here, and
# then leaves early. So only the larger batch waits the whole 50 ms.
#
# **How far to believe it:** the times come from the model, which has no garbage collection and no
# busy disks, so a real 99th percentile is usually higher. The point at which waiting begins to cost
# depends on your load. With ten orders a second (`sim.arrivals(0.01, …)`), `linger.ms=5` saves
# almost no request.

# %% [markdown]
# ## What does `acks=all` cost, once the producer has started?
#
# A producer's first order also waits for metadata, and with `acks=all` for a producer id. So this
# story sends a warm-up order before it starts the clock.

# %%
from math import inf

from minikafka.lab import sweep


def burst(sim, orders, acks):
    sim.cluster(brokers=3, default_replication_factor=3)
    producer = sim.producer(acks=acks, batch_size=16_384)
    producer.send("orders", b"warm-up").result()
    sim.run(100)
    began_us = sim.now
    for _ in range(orders):
        producer.send("orders", bytes(100))
    producer.flush()  # it also returns if orders have failed
    while (fates := {row["fate"] for row in sim.records()}) == {"stored", "waiting"}:
        sim.run((sim.now - began_us) / 20_000 + 0.1)  # with acks=0, they are still on their way
    return {"burst_ms": (sim.now - began_us) / 1_000 if fates == {"stored"} else inf}


settings = {"orders": [1, 10, 100, 1_000, 10_000], "acks": [1, "all"]}
rows = sweep(burst, settings, seeds=3, network="one region")
chart = rows.figure("burst_ms", against="orders", title="What does acks=all cost?")
chart.update_xaxes(title="orders of 100 bytes, sent at once")
chart.update_yaxes(title="time until all are acknowledged, ms")
chart.update_yaxes(type="log", dtick="D2", tickformat=",")

# %% [markdown]
# **One order takes twice as long, and a large burst five times.** The leader answers only after the
# followers have fetched the records, which is a second round trip. A burst pays that for each batch
# of 16 kB, one after another. With `acks=1`, the leader answers at once, so five batches can share
# a round trip.
#
# So the cost depends on the batches and on the distance between the brokers. With
# `batch_size=1_000_000`, the large burst takes only twice as long. With `network="two regions"`,
# one order needs over 70 ms, because one follower is far away. [Chapter 06](06_replication.ipynb)
# shows what you get for it.
#
# **How far to believe it:** the times come from the model, so use only their ratios. The model's
# producer needs no time to create a record. A real one does, with either setting, and that makes
# the ratio smaller.

# %% [markdown]
# ## At which bandwidth does compression pay?
#
# The producer sends 2,000 orders of JSON over a link that we choose. It really compresses them, to
# about a sixth of their size.

# %%
import json

import minikafka as mk
from minikafka.lab import sweep


def upload(sim, mbit_per_s, codec):
    brokers = sim.cluster(brokers=3)
    producer = sim.producer(compression_type=codec, batch_size=131_072)
    for broker in brokers:
        sim.network.set_link(producer, broker, mk.Link(latency_us=500, bytes_per_us=mbit_per_s / 8))
    producer.send("orders", b"warm-up").result()
    random, began_us = sim.random_for("orders"), sim.now
    for _ in range(2_000):
        items = [{"item": random.randrange(10**6), "count": random.randrange(9)} for _ in range(30)]
        producer.send("orders", json.dumps(items).encode())
    producer.flush()
    while (fates := {row["fate"] for row in sim.records()}) == {"stored", "waiting"}:
        sim.run((sim.now - began_us) / 20_000 + 1)  # with acks=0, they are still on the link
    return {"per_s": 2_000 * 1e6 / (sim.now - began_us) if fates == {"stored"} else 0}


settings = {"mbit_per_s": [10, 100, 300, 1_000, 3_000, 10_000], "codec": ["none", "gzip", "zstd"]}
rows = sweep(upload, settings, seeds=1, network="one region")
chart = rows.figure("per_s", against="mbit_per_s", title="When does compression pay?")
chart.update_xaxes(title="the producer's bandwidth, Mbit/s")
chart.update_yaxes(title="orders per second", type="log", dtick=1)

# %% [markdown]
# **Compression pays while the link is slower than the codec.** On a slow link, both codecs deliver
# over five times as many orders. Then their curves become flat, because the producer's processor is
# the limit. So gzip loses at 1,000 Mbit/s, and the faster zstd at 3,000.
#
# **How far to believe it:** the sizes are real, but the speeds come from the model. It assumes 100
# MB/s for gzip and 250 MB/s for zstd, and these decide where the curves cross. `mk.Hardware` takes
# your own speeds. The model ignores the time to decompress, and the chart ignores the disk space
# that you save. Try your own records, because random bytes do not compress at all.

# %% [markdown]
# ## How many consumers help, and what does a hot key do?
#
# 600 orders wait in six partitions, and each needs 20 ms of work. `hot_share` is the part of them
# that has one and the same key.

# %%
from minikafka.lab import sweep


def bill(sim, consumers, hot_share, orders=600):
    async def member(app):
        consumer = app.consumer(group_id="billing", max_poll_records=10)
        consumer.subscribe("orders")
        while True:
            for order in await consumer.poll(1_000):
                await app.sleep(20)  # the work for one order, in ms
                done_us.setdefault((order.partition, order.offset), sim.now)  # not its repeats

    sim.cluster(brokers=3, num_partitions=6)
    shop, done_us = sim.producer(), {}
    for _ in range(consumers):
        sim.process(member)
    sim.run(20_000)  # the group starts
    for n in range(orders):
        shop.send("orders", b"tea", key=b"hot" if n < orders * hot_share else b"%d" % n)
    if not sim.run_until(lambda: len(done_us) == orders, timeout_ms=600_000):
        return {"orders per second": 0}
    return {"orders per second": orders * 1e6 / (sim.now - min(done_us.values()))}


rows = sweep(bill, {"consumers": range(1, 9), "hot_share": [0, 0.5]}, seeds=1, network="one region")
rows.figure("orders per second", against="consumers", title="How many consumers help?")

# %% [markdown]
# **Consumers help only until each partition has its own,** because a group gives each partition to
# only one member. The member with the most work decides when the group has finished. With three,
# four or five members, somebody has two partitions, so those groups are almost equally fast.
#
# **A hot key limits any group,** because all its orders are in one partition. If it has half of the
# orders, even a large group is less than twice as fast as one consumer. More partitions would not
# change that, so choose another key.
#
# **How far to believe it:** this comes from the model too, but the assignment and the 20 ms decide
# it, not the network. It assumes that a consumer works on one order at a time, and that consumers
# share no bottleneck, such as a database. The group's start is not counted.

# %% [markdown]
# ## How long does a failover take, by session timeout?
#
# We kill a partition's leader while a shop writes. The controller has a machine of its own
# (`controllers=1`). Otherwise, the kill would sometimes hit it too, and its election would blur the
# result.

# %%
from math import inf

from minikafka.lab import sweep


def failover(sim, session_s):
    configs = {"broker_session_timeout_ms": session_s * 1_000, "default_replication_factor": 3}
    sim.cluster(brokers=3, controllers=1, **configs)
    shop = sim.producer()
    stop = sim.arrivals(0.01, lambda: shop.send("orders", b"tea"))
    sim.run(sim.random_for("kill").uniform(2_000, 6_000))  # each seed kills at another time
    sim.leader_of("orders").kill()
    sim.run(session_s * 1_000 + 8_000)
    stop()
    shop.flush()  # until each order is acknowledged or has failed
    sim.run(1_000)
    arrived = "stored", "written twice"
    waits_ms = [row["latency_ms"] if row["fate"] in arrived else inf for row in sim.records()]
    return {"wait_s": max(waits_ms) / 1_000}


rows = sweep(failover, {"session_s": [4, 9, 18]}, seeds=11, network="one region")
chart = rows.figure("wait_s", against="session_s", title="How long does a failover take?")
chart.update_xaxes(title="the brokers' session timeout, s", rangemode="tozero")
chart.update_yaxes(title="longest wait for an acknowledgement, s")

# %% [markdown]
# **Writes wait for about one session timeout.** The controller chooses a new leader only when it
# has had no heartbeat for `broker.session.timeout.ms`, which is 9 s by default. Each point is the
# median of eleven runs, and its vertical line shows their range. The runs differ because the last
# heartbeat was up to 2 s before the kill, and because the producer pauses between its retries. A
# shorter session has a price: the controller then also replaces a broker that has only paused. And
# it must be well above the 2 s between two heartbeats.
#
# **A leader that hangs costs more than a dead one** (`.pause()` instead of `.kill()`). Its
# connections stay open, so the producer also waits for `request.timeout.ms`, which is 30 s.
#
# **With one replica, there is no failover** (`"default_replication_factor": 1`). No other broker
# has the partition, so the orders fail, and the chart draws their wait on a line marked ∞.
#
# **How far to believe it:** Apache Kafka takes about as long, or a little longer. These are the
# medians and the ranges, in seconds:
#
# | session timeout | simulator | Apache Kafka |
# |--:|--:|--:|
# | 4 | 4.1 (3.3 to 4.6) | 4.2 (2.9 to 5.3) |
# | 9 | 9.2 (8.6 to 10.0) | 9.6 (7.7 to 10.7) |
# | 18 | 17.9 (17.7 to 18.8) | 19.6 (18.1 to 20.7) |

# %% [markdown]
# ## How long does a rebalance stop the reading, by protocol?
#
# A group reads three partitions. Its quick member has two of them, and its slow member works for 10
# s after each poll. Then a new member joins. One of the quick member's partitions moves to it, and
# the other stays. [Chapter 09](09_groups.ipynb) introduces rebalances and their protocols.

# %%
from math import inf

from minikafka.lab import sweep

COOPERATIVE = {"partition_assignment_strategy": "cooperative-sticky"}
PROTOCOLS = {"eager": {}, "cooperative": COOPERATIVE, "KIP-848": {"group_protocol": "consumer"}}


def rebalance(sim, protocol, partition, slow_ms=10_000):
    async def member(app):
        consumer = app.consumer(group_id="billing", **PROTOCOLS[protocol])
        consumer.subscribe("orders")
        while True:
            await consumer.poll(1_000)
            await app.sleep(slow_ms if app.name == "slow" else 0)

    sim.cluster(brokers=1, num_partitions=3)
    for name in "quick", "slow", "new":
        sim.run(sim.random_for(name).uniform(2, 3) * (slow_ms + 5_000))  # the group settles
        sim.process(member, name)
    shop = sim.producer()
    for n, at_ms in enumerate(range(0, 3 * slow_ms + 10_000, 100)):
        sim.call_later(at_ms, lambda n=n: shop.send("orders", b"tea", partition=n % 3))
    sim.run(5 * slow_ms + 15_000)
    reader = {"stays": "quick", "moves": "new"}[partition]
    first_reads = {row["record"]: row for row in reversed(sim.reads())}.values()
    waits_ms = [row["latency_ms"] for row in first_reads if row["consumer"].startswith(reader)]
    has_read_all = len(first_reads) == len(sim.records())
    return {"longest wait, s": max(waits_ms) / 1_000 if has_read_all else inf}


settings = {"protocol": PROTOCOLS, "partition": ["stays", "moves"]}
waits = sweep(rebalance, settings, seeds=5, network="one region")

# %% [markdown]
# `waits.figure("longest wait, s")` would draw a box for each combination. But some results vary so
# little that their boxes would be thin lines, so a second cell draws bars.

# %%
chart = waits.figure("longest wait, s", against="protocol", title="How long does reading stop?")
for curve in chart.data:
    fill = {"color": curve.marker.color, "opacity": 0.5}
    spread = {"color": curve.marker.color, **curve.error_y.to_plotly_json()}
    chart.add_bar(x=curve.x, y=curve.y, name=curve.name, marker=fill, error_y=spread)
chart.data = [each for each in chart.data if each.type == "bar"]
chart

# %% [markdown]
# **Only an eager rebalance stops the partition that stays.** Every member gives up all its
# partitions, and gets new ones only when the slow member has polled again. That takes up to 10 s,
# so it differs between the five runs. Each bar is their median, and its line shows their range.
#
# **A cooperative rebalance stops only the partition that moves, but that pause is the longest.**
# That partition has no owner during a second round, which waits for the slow member too. With
# KIP-848, it waits only for the new member's next heartbeat, which comes every 5 s. That is because
# its former owner is quick. A partition that leaves the slow member waits for that member's polls
# in every protocol.
#
# **With quick members, eager pauses least** (`slow_ms=0`). Its one round takes milliseconds, while
# the other protocols wait for a heartbeat.
#
# **How far to believe it:** all three points hold on Apache Kafka too. The table has the longest
# wait until an order was read for the first time, as medians and ranges in seconds. A wait of 0.1
# s is no pause, because a new producer needs that long to start.
#
# | `slow_ms` | protocol | partition | simulator | Apache Kafka |
# |--:|---|---|--:|--:|
# | 10,000 | eager | stays | 8.7 (1.7 to 9.8) | 6.0 (0.1 to 9.6) |
# | 10,000 | eager | moves | 8.5 (1.8 to 9.9) | 6.0 (0.1 to 9.6) |
# | 10,000 | cooperative | stays | 0.1 (0.1 to 0.1) | 0.0 (0.0 to 0.1) |
# | 10,000 | cooperative | moves | 19.8 (19.7 to 20.0) | 19.9 (19.8 to 20.0) |
# | 10,000 | KIP-848 | stays | 0.1 (0.1 to 0.1) | 0.0 (0.0 to 0.5) |
# | 10,000 | KIP-848 | moves | 2.8 (1.6 to 4.6) | 4.0 (1.0 to 6.0) |
# | 0 | eager | moves | 0.0 (0.0 to 0.0) | 0.0 (0.0 to 0.1) |
# | 0 | cooperative | moves | 2.8 (2.7 to 2.9) | 2.9 (2.8 to 3.0) |
# | 0 | KIP-848 | moves | 1.3 (0.4 to 4.6) | 4.0 (0.7 to 5.2) |
#
# **A cooperative rebalance also repeats orders,** here and with Java's consumer. A member cannot
# commit while it waits for the slow member, but it keeps reading. It then gives up the partition
# without a commit, so the new member reads those orders again. On Apache Kafka, the oldest of them
# had been sent 26 s earlier (23 to 39 s).

# %% [markdown]
# ## What does static membership change in a rolling deploy?
#
# A group's three members are restarted one after another, and each stays down for `down_s`. A
# *static* member has a `group.instance.id` (KIP-345), by which the group recognizes it after the
# restart. The session timeout is 20 s here, instead of the default of 45 s. The chart shows the
# longest time in which a partition had no reader.

# %%
from minikafka.lab import sweep


def deploy(sim, down_s, membership, is_killed=False):
    async def member(app):
        identity = {"group_instance_id": app.name} if membership == "static" else {}
        consumer = app.consumer(group_id="billing", session_timeout_ms=20_000, **identity)
        consumer.subscribe("orders")
        while app.name not in leaving:
            await consumer.poll(1_000)
        await consumer.close()  # commits the offsets

    sim.cluster(brokers=1, num_partitions=3)
    members, leaving = [sim.process(member, name) for name in "abc"], set()
    sim.run(10_000)  # the group starts
    shop = sim.producer()
    sim.arrivals(0.005, lambda: shop.send("orders", b"tea", key=b"%d" % sim.now))
    for each in members:
        sim.run(sim.random_for(each.name).uniform(5_000, 8_000))
        leaving.add(each.name)
        if is_killed:
            each.kill()
        sim.run(down_s * 1_000)
        leaving.clear()
        each.restart()
    sim.run(100_000 if is_killed else 10_000)  # a gap that is still open would count as ∞


settings = {"down_s": [4, 15, 25], "membership": ["dynamic", "static"]}
rows = sweep(deploy, settings, seeds=3, network="one region")
chart = rows.figure("no_reader_s", against="down_s", title="What does a deploy cost?")
chart.update_xaxes(title="time that each member is down, s", rangemode="tozero")

# %% [markdown]
# **Static membership avoids the rebalances, but the orders wait for the restart.** A dynamic member
# leaves the group when it closes, and joins as a new one, so this deploy has six rebalances. The
# others take over its partitions after their next heartbeat, within 3 s. A static member does not
# leave. It gets its old partitions back without any rebalance, and nobody reads them meanwhile. If
# it stays away for longer than its session, the group pays twice: the orders wait for the timeout,
# and all six rebalances happen too. `print(rows)` shows the column `rebalances`.
#
# So static membership pays if a restart is quick, or if moving a partition is expensive, as when a
# member has to rebuild its state. The members here have no state.
#
# **If the deploy kills the members, static ones recover sooner from a quick restart**
# (`is_killed=True`). A killed dynamic member cannot leave, so the group waits for its session to
# end. A static member that returns before then replaces its former self at once. With either kind,
# the group repeats the orders since the last automatic commit, which the column `read_again` counts.
# After a clean shutdown, that column is 0.
#
# **KIP-848 has the same rebalances after a quick restart** (`group_protocol="consumer"` instead of
# `session_timeout_ms`, because the broker then sets the session timeout). But a killed static member
# cannot replace its former self: it fails with `UNRELEASED_INSTANCE_ID` until that session has ended.
#
# **How far to believe it:** this comes from the model, but the timeouts decide it, not the network.
# The group uses the classic protocol with eager rebalances, and its members poll without a pause.
# The previous experiment shows what a slow member adds to each rebalance.

# %% [markdown]
# ## How much randomness does an election need?
#
# Section 9.3 of the Raft paper (Diego Ongaro and John Ousterhout, *In Search of an Understandable
# Consensus Algorithm*, extended version, 2014) crashes the leader of five servers, and measures the
# time until they have a new one. Its Figure 16 compares ranges from which the election timeout is
# drawn, such as 150 to 155 ms. A broadcast took about 15 ms.
#
# We do the same with five controllers, and replace the rule `election_timeout_ms` with the paper's
# choice. The column `no_quorum_s` has the time without a leader. **All times are ten times as long
# as in the paper,** and the chart divides them by ten again. That is because an idle KRaft leader
# holds each fetch for 500 ms, so a follower that waits only 150 ms would miss a healthy leader.

# %%
from itertools import permutations

import minikafka as mk
from minikafka.lab import sweep


def as_in_the_paper(timeout_ms, chance, follows_leader):
    return 1_500 + chance * (timeout_ms - 1_500)  # the configs give the end of the range


def election(sim, longest_ms):
    def leaders():
        return [each for each in sim.trace.of("quorum_role") if each.what["role"] == "Leader"]

    names = "controller_quorum_fetch_timeout_ms", "controller_quorum_election_timeout_ms"
    _, *controllers = sim.cluster(brokers=1, controllers=5, **dict.fromkeys(names, 10 * longest_ms))
    for one, other in permutations(controllers, 2):  # a round trip takes about 150 ms
        sim.network.set_link(one, other, mk.Link(latency_us=70_000, jitter_us=10_000))
    sim.admin().create_topics([mk.NewTopic("orders")])  # all followers fetch its records
    sim.run(sim.random_for("kill").uniform(0, 650))  # up to their next response
    sim.active_controller().kill()
    before, end_us = leaders(), sim.now + 100_000_000
    while leaders() == before and sim.now < end_us:
        sim.run(1_000)


ranges = {"longest_ms": [150, 155, 200, 300]}
elections = sweep(election, ranges, seeds=11, rules={"election_timeout_ms": as_in_the_paper})

# %% [markdown]
# `elections.figure("no_quorum_s")` would draw a box for each range. The next cell draws cumulative
# curves instead, and marks the two numbers that the paper's text gives.

# %%
from minikafka.viz import Chart

chart = Chart(layout={"title": "How long does it take to replace a leader?", "height": 360})
for longest_ms in ranges["longest_ms"]:
    times = sorted(100 * it["no_quorum_s"] for it in elections if it["longest_ms"] == longest_ms)
    x = [100, *(ms for ms in times if ms < 10_000), 9_999]  # the story gives up after that
    y = [sum(each <= ms for each in times) / len(times) for ms in x]
    chart.add_scatter(x=x, y=y, name=f"150 to {longest_ms} ms", mode="lines", line_shape="hv")
paper = {"x": [287, 513], "y": [0.5, 1], "text": ["median with 155", "worst with 200"]}
chart.add_scatter(name="the paper", mode="markers+text", textposition="top right", **paper)
chart.update_xaxes(title="time without a leader, ms", type="log", dtick="D2", tickformat=",")
chart.update_yaxes(title="runs that have a new leader", tickformat=".0%", range=[-0.05, 1.1])

# %% [markdown]
# **Without randomness, the votes split again and again, and 50 ms of it are enough.** Each curve
# shows which share of eleven runs had a new leader after a given time. The table has our medians and
# ranges in ms, beside the figures that the paper's text gives. The paper has 1,000 runs for each
# range, and 100 for the first, so its worst case is rarer than ours.
#
# | election timeout | simulator | the paper |
# |---|--:|---|
# | 150 to 150 | none within 10,000 | consistently over 10,000 |
# | 150 to 155 | 988 (141 to 6,059) | a median of 287 |
# | 150 to 200 | 181 (157 to 349) | at most 513 |
# | 150 to 300 | 259 (192 to 306) | the recommended range |
#
# **Unlike in the paper, 5 ms are not enough here.** A vote splits if a second voter stands before
# the first one's request reaches it, and that request takes longer than 5 ms. With a tenth of the
# latency (`latency_us=7_000, jitter_us=1_000`), this range has a median below 200 ms. The two
# experiments also differ: the paper gave its servers logs of different lengths, so that some could
# not win, and our story does not.
#
# **KRaft is not the paper's Raft,** even with the paper's timeouts:
#
# | | the paper | KRaft in Apache Kafka 4.3 |
# |---|---|---|
# | replication | The leader pushes entries and heartbeats. | Followers fetch. A response is the heartbeat. |
# | a follower's timeout | It is random. | It is fixed: `controller.quorum.fetch.timeout.ms`, 2 s. |
# | after that timeout | The follower begins a term, and asks for votes. | It first asks for pre-votes (KIP-996), which costs a round trip. A follower refuses until its own fetch timeout has expired. |
# | after a split vote | The candidate waits for a new random timeout. | The same, with 1 to 2 times `controller.quorum.election.timeout.ms`, 1 s. It then asks for pre-votes again. |
# | a clean shutdown | The paper has no handover. | The leader resigns, and ranks its successors. The first stands at once, and the others back off for up to `controller.quorum.election.backoff.max.ms`. |
#
# Because of the pre-vote, the first timeout does not start an election: three of the four followers
# must have missed the leader. A wide range therefore delays the typical election, as the last two
# rows of the first table show.
#
# **KRaft's fixed timeout for followers costs a round here.** Followers that got their last response
# together also stand together, and only the second attempt is random. To see that, let the rule
# return `1_500` if `follows_leader`. The median for 150 to 200 ms then rises above 300 ms.
#
# **How far to believe it:** we have not run this on Apache Kafka, which has no config for the width
# of the range. The differences in the table are from its source code. Our round trip is all network
# delay, and eleven runs say little about the worst case, so raise `seeds` before you quote one.

# %% [markdown]
# ## How we measured Apache Kafka
#
# `pytest -s tests/release/test_experiments_beside_kafka.py`, in minikafka's repository, plays the
# failover and the rebalance on Apache Kafka 4.3.1 with its Java clients. Each of Apache Kafka's
# figures is from eleven runs on one machine with two cores. We have not tuned the simulator to fit
# them.
#
# [Contents](index.ipynb) · [A playground for your own program](playground.ipynb)
