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
# Kafka carries data from the systems that produce it to the systems that need it.

# %%
import minikafka as mk
from minikafka.lab import ask, check
from minikafka.viz import Batching, Election, Failover, Groups, Offsets, Pipelines, Replication

Pipelines(caption="A simplified model, not Kafka")

# %% [markdown]
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# On the website, press **Run this chapter here** now, and ask everybody to do the same. In
# JupyterLab, choose **Run ▸ Run All Cells**.
#
# Four sources and five targets need 20 programs to connect each pair. With Kafka in the middle,
# they need nine, and a broken target holds up nobody else.
# </details>

# %% [markdown]
# ## A server dies
#
# A shop writes orders to three Kafka servers, the **brokers**.

# %%
Failover(acks="all")

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Press **kill the leader**. No order is lost. Do not explain why: at the end, the class will.
# </details>

# %% [markdown]
# ## A log grows only at its end
#
# Each **record** has a number, its **offset**. Each reader has its own **position**.

# %%
Offsets()

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# Let everybody click. Send two orders, and ask what happens to the lag. Then rewind audit. A
# typical queue deletes what has been read, so it cannot do that.
# </details>

# %% [markdown]
# ## A second reader
#
# The shop has written four orders, and billing has read them all.

# %%
sim = mk.Simulator(seed=7)
sim.broker()
with sim.producer(client_id="shop") as shop:
    for order in (b"tea", b"cake", b"soup", b"pie"):
        shop.send("orders", order)
for name in ("billing", "audit"):
    consumer = sim.consumer(client_id=name, auto_offset_reset="earliest")
    consumer.assign([("orders", 0)])
    consumer.poll(timeout_ms=1_000)

ask("workshop.audit", Offsets(sim))

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# Have everybody answer before you show the result. Records are deleted by age or size, after seven
# days by default, whether or not anybody has read them.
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
# <details class="notes"><summary>Notes: 7 minutes</summary>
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
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("letters", partitions=2)])
with sim.producer(client_id="writer") as writer:
    for number, letter in enumerate("abcdef"):
        writer.send("letters", letter.encode(), partition=number % 2).result()
reader = sim.consumer(client_id="reader", auto_offset_reset="earliest")
reader.assign([("letters", 0), ("letters", 1)])
letters = [record.value.decode() for record in reader.poll(timeout_ms=1_000)]
Offsets(sim, title=f"The reader gets {', '.join(letters)}")

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# Partitions let several brokers and readers share the work. The price is the order between them.
# Records with the same *key*, such as a customer, go to one partition, and so stay in order.
# </details>

# %% [markdown]
# ## A group shares the partitions
#
# Each partition is read by one **member** of the **group**.

# %%
Groups()

# %% [markdown]
# <details class="notes"><summary>Notes: 7 minutes</summary>
#
# A record has the colour of the member that has read it, and the lanes show the owners over time.
# Let everybody kill a member, and then add one. The partitions are shared out again: a *rebalance*.
# After a kill, that waits until the broker misses the member's heartbeats, and the group lag grows
# meanwhile. The next reader continues at the position that the group has stored, the flag.
# </details>

# %% [markdown]
# ## A large group
#
# A topic has two partitions, and its group has five members.

# %%
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
members = [sim.consumer(client_id=name, group_id="billing") for name in "ABCDE"]
for member in members:
    member.subscribe("orders")
for member in members * 20:
    member.poll(timeout_ms=100)

shares = [len(member.assignment()) for member in members]
ask("workshop.idle", Groups(sim, title="Who reads?"), f"Partitions per member: {shares}")

# %% [markdown]
# <details class="notes"><summary>Notes: 3 minutes</summary>
#
# So the number of partitions limits how many members can work at the same time.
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
# wait. Fewer batches are less work for the broker, and waiting is their price. The defaults of
# Java's producer are 5 ms and 16 KiB.
# </details>

# %% [markdown]
# ## Break
#
# Five minutes.

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# If you are late, leave out the election, and keep the break.
# </details>

# %% [markdown]
# ## Three copies of each record
#
# With `replication_factor=3`, one **leader** takes the order, and two **followers** copy it.

# %%
Replication()

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# The answer that the shop gets is its *acknowledgement*.
#
# Send an order, and step through it. Then slow a follower, and send another. The followers that
# keep up are *in sync*. A record is *committed* when all of them have it, and the high watermark
# marks that point.
# </details>

# %% [markdown]
# ## A leader is cut off
#
# With `acks=1`, the leader answers the shop (**acknowledges**) without waiting for the followers.
# Now it is cut off from the other brokers, but the shop still reaches it.

# %%
ask("workshop.acks", Failover(acks=1, fault="cut off"))

# %% [markdown]
# <details class="notes"><summary>Notes: 4 minutes</summary>
#
# Let neighbours discuss it for a minute. Does the leader know that it has been replaced?
# </details>

# %% [markdown]
# ## Which orders survive?
#
# Choose `acks`, and then cut off or kill the leader.

# %%
Failover()

# %% [markdown]
# <details class="notes"><summary>Notes: 7 minutes</summary>
#
# Cut off the leader with `acks=1`, and read the names of the lost orders. Repeat it with
# `acks=all`, which is the default in most clients, but not in aiokafka. The leader now acknowledges
# nothing while it is alone, so the shop sends those orders again.
# </details>

# %% [markdown]
# ## Task: choose safe settings
#
# You have three brokers. The topic must accept orders while one broker is down, and every
# acknowledged order must be on at least two brokers. With `acks="all"`, the leader refuses an order
# if fewer than `min_insync_replicas` copies are in sync.

# %%
settings = {"replication_factor": ..., "min_insync_replicas": ..., "acks": ...}
check("06.2", settings)

# %% [markdown]
# <details class="notes"><summary>Notes: 7 minutes</summary>
#
# The answer is 3, 2 and `"all"`. The usual mistake is `min_insync_replicas=3`: one dead broker then
# stops the shop.
# </details>

# %% [markdown]
# ## Who decides who leads?
#
# A **controller** chooses the leaders. Three nodes can do this job, and they elect one of them.

# %%
Election()

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# Kill the leader, and go step by step. Each node has one vote in an election, so two candidates
# cannot both get a majority. This algorithm is Raft.
# </details>

# %% [markdown]
# ## Task: why was no order lost?
#
# Tell your neighbour, with the words **leader, follower, acknowledgement** and **controller**.

# %%
Failover(acks="all", fault="kill")

# %% [markdown]
# <details class="notes"><summary>Notes: 5 minutes</summary>
#
# The leader sends its acknowledgement only when the in-sync followers have the order. The
# controller chooses the new leader among them. The shop sends again what was not acknowledged.
# </details>

# %% [markdown]
# ## Questions
#
# To go on, read the [course](index.ipynb).

# %% [markdown]
# <details class="notes"><summary>Notes: 6 minutes</summary>
#
# Give out the [hand-out](handout.ipynb) now. Earlier, it would answer the predictions.
# </details>
