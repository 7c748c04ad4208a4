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
# # Kafka in 90 minutes
#
# A shop writes orders to three servers, the **brokers**. One of them dies.

# %%
import minikafka as mk
from minikafka.lab import check, predict, reveal
from minikafka.viz import Batching, Election, GroupView, LogStrip, Offsets, Theatre, TwoTheatres

crash = {"acts": ["5 s: kill broker-3"], "at_ms": 4_000, "view": "plain"}
Theatre("kafka_failover", title="A broker dies. Are orders lost?", **crash)

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# On the website, press **Run this chapter here** now, and ask everybody to do the same. In
# JupyterLab, choose **Run ▸ Run All Cells**. Give out the [hand-out](handout.ipynb).
#
# Ask for a show of hands: are orders lost? Then play. Do not explain it yet: at the end, the class
# will.
# </details>

# %% [markdown]
# ## A log grows only at its end
#
# Each **record** has a number, its **offset**. Each reader has its own **position**.

# %%
Offsets()

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# Let everybody click. Send two orders, and ask what happens to the lag. Then rewind audit. A
# typical queue deletes what has been read, so it cannot do that.
# </details>

# %% [markdown]
# ## Does reading use up a record?
#
# The shop has written four orders, and billing has read them all.

# %%
predict("workshop.audit", "Now audit starts at the beginning. How many does it get?", [0, 1, 4])

# %%
sim = mk.Simulator(seed=7)
sim.broker()
with sim.producer() as shop:
    for order in (b"tea", b"cake", b"soup", b"pie"):
        shop.send("orders", order)


def read(topic, name):
    consumer = sim.consumer(group_id=name, client_id=name, auto_offset_reset="earliest")
    consumer.subscribe(topic)
    return [record.value.decode() for record in consumer.poll(timeout_ms=10_000)]


read("orders", "billing")
reveal("workshop.audit", len(read("orders", "audit")))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# All four. Billing has moved only its own position.
# </details>
#
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Have everybody answer before you show the result. Records are deleted by age or size, after seven
# days by default, whether or not anybody has read them.
# </details>

# %% [markdown]
# ## Task: three numbers
#
# A new log has ten records, and a consumer has read the first four. Replace the dots. `log_end` is
# the offset that the next record will get.

# %%
log_end, position, lag = ..., ..., ...
check("00.1", (log_end, position, lag))

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# The answer is 10, 4, 6. The usual mistake is 9 and 3: both numbers name the *next* offset.
# </details>

# %% [markdown]
# ## Task: read again
#
# A **producer** writes records, and a **consumer** reads them. Make this consumer start over. Look
# for `seek` in `help(mk.Consumer)`.


# %%
def reread(consumer):
    """Make the next poll return the first records again."""


check("00.2", reread)

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# The answer is `consumer.seek_to_beginning()`. Ask when this is useful: after a bug in the reader,
# or to fill a new database.
# </details>

# %% [markdown]
# ## Two logs for one topic
#
# A **topic** can have several logs, its **partitions**. We write `a` to `f`, to two partitions in
# turn.

# %%
predict("workshop.order", "In which order does a consumer get them?", ["abcdef", "acebdf"])

# %%
sim.admin().create_topics([mk.NewTopic("letters", partitions=2)])
with sim.producer() as writer:
    for number, letter in enumerate("abcdef"):
        writer.send("letters", letter.encode(), partition=number % 2).result()
reveal("workshop.order", "".join(read("letters", "reader")))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Here it gets `acebdf`. Each partition is in order, but Kafka keeps no order between them.
# </details>
#
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Partitions let several brokers and readers share the work. The price is the order between them.
# </details>

# %% [markdown]
# ## Each partition counts its own offsets
#
# Records with the same **key** go to the same partition, so they stay in order.

# %%
LogStrip(sim.trace, topics=["letters"], title="Which letter came first?")

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Ask which key a shop should use. If one customer's orders must stay in order, it is the customer.
# </details>

# %% [markdown]
# ## A group shares the partitions
#
# Each partition is read by one **member** of the **group**.

# %%
group = {"partitions": 4, "protocols": ["cooperative"]}
changes = [(4_500, "join", "B"), (12_500, "leave", "A")]
GroupView(changes, members=1, seconds=20, title="B joins, and later A leaves", **group)

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# Play it. When a member joins or leaves, the partitions are shared out again: a *rebalance*.
# Another group would get all records too.
# </details>

# %% [markdown]
# ## Do more members always help?
#
# A topic has two partitions, and its group has five members.

# %%
predict("workshop.idle", "How many members have nothing to read?", [0, 2, 3])

# %%
members = [sim.consumer(group_id="crowd") for _ in range(5)]
for member in members:
    member.subscribe("letters")
for member in members * 20:
    member.poll(timeout_ms=100)
reveal("workshop.idle", sum(not member.assignment() for member in members))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Three. A partition has only one reader in a group.
# </details>
#
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# So the number of partitions limits how many members can work at the same time.
# </details>

# %% [markdown]
# ## A member dies
#
# Its successor continues at the last position that the group has stored: the **committed offset**.

# %%
GroupView([(3_000, "kill", "B")], seconds=16, title="B is killed", **group)

# %% [markdown]
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Nobody reads B's partitions until the broker misses its heartbeats. The picture uses a short
# timeout; Kafka's default is 45 s. Ask what happens to records that B had handled after its last
# commit: they are handled again.
# </details>

# %% [markdown]
# ## Records travel in batches
#
# A **batch** leaves when it is full, or when its first record has waited for `linger.ms`.

# %%
Batching()

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# Ask everybody to get the twelve records into as few batches as they can, and to read the longest
# wait. Fewer batches are less work for the broker, and waiting is their price. Kafka's defaults are
# 5 ms and 16 KiB.
# </details>

# %% [markdown]
# ## What does not waiting cost?
#
# The same twelve records are sent with `linger.ms` = 0.

# %%
predict("workshop.linger", "How many batches leave?", [1, 4, 12])

# %%
eager = Batching()
eager.knobs = {**eager.knobs, "a": {**eager.knobs["a"], "linger_ms": 0}}
reveal("workshop.linger", eager.result.a.requests)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Twelve. No record waits for the next one.
# </details>
#
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Go back one screen, and show it. A busy producer still fills batches while it waits for the
# broker's answers.
# </details>

# %% [markdown]
# ## Three copies of each record
#
# The **leader** takes the order, and the **followers** copy it. Then the shop gets its
# **acknowledgement**.


# %%
def cafe(sim, acks="all"):
    timeouts = {"broker_session_timeout_ms": 3_000, "replica_lag_time_max_ms": 3_000}
    sim.cluster(brokers=3, broker_heartbeat_interval_ms=500, **timeouts)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    shop = sim.producer(client_id="shop", acks=acks, request_timeout_ms=3_000)
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"), "customers")
    sim.run(10_000)


Theatre(cafe, at_ms=3_200, view="plain", title="Follow an order to all three copies")

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# Step through one order. The followers that keep up are *in sync*. A record is *committed* when all
# of them have it, and the high watermark marks that point. This is not the commit of a group's
# offset.
# </details>

# %% [markdown]
# ## Can an acknowledged order be lost?
#
# With `acks=1`, the leader answers without waiting for the followers. Now it is cut off from the
# other brokers, but the shop still reaches it.

# %%
predict("workshop.acks", "Are acknowledged orders lost?", ["yes", "no"])

# %%
cut = ["4 s: isolate broker-3", "9 s: reconnect broker-3"]
shown = {"at_ms": 8_995, "view": "plain", "title": "Broker 3 is cut off"}
both = TwoTheatres(cafe, {"acks": "1"}, {"acks": "all"}, acts=cut, **shown)
reveal("workshop.acks", "yes" if both.prices[0].lost else "no")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Yes. Another broker becomes the leader, and never gets those orders.
# </details>
#
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Let neighbours discuss it for a minute. Does the leader know that it has been replaced?
# </details>

# %% [markdown]
# ## acks=1 and acks=all
#
# The same fault, with two settings.

# %%
both

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# Play to the end. With `acks=1`, broker 3 deletes what it had acknowledged. With `acks=all`, the
# default, it acknowledges nothing while it is alone, and the shop sends the orders again.
# </details>

# %% [markdown]
# ## What if only a follower dies?
#
# The leader is healthy, and the shop uses `acks=all`.

# %%
predict("workshop.follower", "Do orders wait for more than a second?", ["yes", "no"])

# %%
crash["acts"] = ["5 s: kill broker-2"]
follower = Theatre("kafka_failover", title="A follower dies", **crash)
waits_us = [event.what["latency_us"] for event in follower.sim.trace.of("batch_acknowledged")]
reveal("workshop.follower", "yes" if max(waits_us) > 1_000_000 else "no")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Yes. The leader waits for the dead follower until the cluster stops counting it as in sync.
# </details>
#
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Most people say no. Remind them whom the leader waits for.
# </details>

# %% [markdown]
# ## A dead broker looks like a slow one
#
# So Kafka waits until it has been silent for 9 seconds.

# %%
follower

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Ask why the timeout is not shorter. Then a short pause would remove a healthy broker.
# </details>

# %% [markdown]
# ## Who decides who leads?
#
# A **controller** chooses the leaders. Three nodes can do this job, and they elect one of them.

# %%
Election()

# %% [markdown]
# <details class="notes"><summary>Notes: 7 minutes</summary>
#
# Kill the leader, and go step by step. Each node has one vote in an election, so two candidates
# cannot both get a majority. This algorithm is Raft.
# </details>

# %% [markdown]
# ## How many may die?
#
# The leader dies. Then a second of the three nodes dies.

# %%
predict("workshop.alone", "Does the last node become the leader?", ["yes", "no"])

# %%
alone = Theatre("election", seed=1, acts=["3 s: kill node-3", "3.1 s: kill node-2"])
roles = [event.what["role"] for event in alone.sim.trace.of("quorum_role") if event.time > 3e6]
reveal("workshop.alone", "yes" if "Leader" in roles else "no")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# No. One vote of three is not a majority.
# </details>
#
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Try it on the previous screen, and restart one node. Three nodes survive one failure, and five
# survive two.
# </details>

# %% [markdown]
# ## Task: why was no order lost?
#
# Explain the first picture to your neighbour. Use these words:
#
# **leader · follower · acknowledgement · controller · offset**
#
# To go on, choose a path in the [course](index.ipynb).

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# The leader sends its acknowledgement only when the in-sync followers have the order. The
# controller chooses the new leader among them. The shop sends again what was not acknowledged, and
# billing continues at its offset.
# </details>
