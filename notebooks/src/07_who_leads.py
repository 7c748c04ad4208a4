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
# # 07 · Who leads? Raft and KRaft
#
# The [controller](glossary.ipynb#controller) replaces a failed leader. But who replaces a failed
# controller?

# %%
from minikafka.viz import Election, Theatre

Election()

# %% [markdown]
# **You need:** chapter [06](06_replication.ipynb). **Time:** 50 minutes.
#
# A cluster has several controllers, and they elect their own leader. Here are three. Press **kill
# the leader**, and watch until there is a new one. Then go through it again at your own pace, with
# **back** and **next step**.
#
# 1. Each follower keeps asking the leader for news: it sends a *fetch*. The leader answers within
#    half a second, even if it has none. Each answer resets that follower's timer of 2 s.
# 2. When the leader is dead, no answers come. Node 2's timer runs out first, and it asks whether it
#    could win: a [pre-vote](glossary.ipynb#pre-vote). Node 1 says no, because it has heard from the
#    leader less than 2 s ago.
# 3. Then node 1's timer runs out, and node 2 says yes. Node 1 becomes a
#    [candidate](glossary.ipynb#candidate): it starts a new [term](glossary.ipynb#term), votes for
#    itself, and asks for votes.
# 4. Two of three votes are a **majority**, so node 1 leads. It is now the *active controller*.
#
# The controllers form the [quorum](glossary.ipynb#quorum), and this algorithm is Raft, or
# [KRaft](glossary.ipynb#KRaft) in Kafka's version. Terms are numbered, and **each node has one vote
# per term**. Any two majorities have a node in common, so a term never has two leaders.
#
# In the Raft paper, the leader sends heartbeats and records to its followers. **In KRaft, the
# followers fetch**, like the followers of a partition. A new leader only announces itself, so that
# they know where to fetch.
#
# ## A split vote
#
# A node that finds no leader tries again after a **random** time. What if the timers always ran out
# together? We *align* them, and kill the leader, node 1. Nodes 2 and 3 become candidates for term 2
# at the same moment.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.lab.course.inside import leaders_at, metadata_log, terms

predict("07.a", "Who leads term 2?", ["node 2", "node 3", "both", "nobody"])

# %%
acts = ["3 s: align the election timers", "4 s: kill node-1", "10 s: spread the election timers"]
split = Election(acts=acts, seed=7, at_ms=7_100, title="One vote each")
reveal("07.a", terms(split.sim)[2])

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Nobody. Each candidate has voted for itself, and must refuse the other. A leader still needs two
# of three votes, even though one node is down.
# </details>

# %% jupyter={"outputs_hidden": true}
split

# %% [markdown]
# Press **next step** until there is a leader. At 10 s, the timers are *spread* again, so node 2
# asks first, and wins term 3. Random timeouts have the same effect.
#
# **more** shows the same run with each node's copy of the [metadata log](glossary.ipynb#metadata),
# to which the leader writes its decisions. Each record shows the term in which it was written.
#
# ## An isolated follower
#
# Node 3, a follower, is isolated from 4 s to 9 s, so its timer runs out. A node that sees a higher
# term adopts it, and a leader then steps down.

# %%
predict("07.b", "The quorum is in term 1 at 4 s. Which term is it in at 11 s?", [1, 2, 4])

# %%
back = Theatre("election", acts=["4 s: isolate node-3", "9 s: reconnect node-3"])
reveal("07.b", max(terms(back.sim)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Still term 1. Nobody granted node 3 a pre-vote, so it never started a term. Without pre-votes, it
# would return with a higher term, and force a healthy leader to step down.
# </details>
#
# This rule answers a pre-vote. **The rules say "epoch" for a term**, as Kafka's code does. It is
# not a partition's [leader epoch](glossary.ipynb#leader-epoch). A [KIP](glossary.ipynb#KIP) is one
# of Kafka's design documents.

# %%
show_rule("grants_pre_vote")

# %% [markdown]
# A log is described by a pair: the term of its last record, and its end offset. Python compares the
# terms first, and then the offsets. So **a node refuses a candidate whose log is behind its own**,
# in a pre-vote and in a vote.
#
# ## An isolated leader
#
# Now the leader, node 1, is isolated at 3.5 s. The other two hear nothing from it for 2 s, and hold
# an election.

# %%
predict("07.c", "At 6 s, how many controllers consider themselves the leader?", [0, 1, 2])

# %%
acts = ["3.5 s: isolate node-1", "9 s: reconnect node-1"]
alone = Election(acts=acts, seed=7, at_ms=6_000, title="Who has a majority?")
reveal("07.c", len(leaders_at(alone.sim, 6_000)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Two: node 1 in term 1, and node 2 in term 2. That is safe, because node 1 cannot reach a majority.
# </details>

# %% jupyter={"outputs_hidden": true}
alone

# %% [markdown]
# A record in the metadata log is [committed](glossary.ipynb#committed-record) when a majority has
# it. Node 1 can still write records, but cannot commit them, so none takes effect. After 3 s
# without a majority, it resigns. When it returns as a follower, it deletes any records that the new
# leader lacks.
#
# That never deletes a committed record. A majority has the record, and refuses every candidate
# without it.
#
# Without a majority, partitions keep their leaders, because records do not pass through the
# controllers. But no failed leader can be replaced. **Three controllers tolerate one failure, and
# five tolerate two.** Four tolerate only one, because a majority of four is three.
#
# ## The metadata log
#
# We create a topic, kill its leader, and read the last decisions. Each node here is both a
# controller and a broker. In production, controllers usually have their own machines.

# %%
sim = mk.Simulator(seed=4)
brokers = sim.cluster(brokers=3, fast_failover_enable=False)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
brokers[2].kill()
sim.run(15_000)
list(metadata_log(brokers[0]))[-4:]

# %% [markdown]
# The partition gets a new ISR and a new leader: the first of its replicas that is alive and in
# sync. The dead broker is [fenced](glossary.ipynb#fencing), so it cannot lead. Every broker fetches
# these records, and learns its role from them.
#
# So Kafka has two kinds of leader:
#
# | the leader | active controller | partition leader |
# |---|---|---|
# | is chosen by | a majority of the controllers | the active controller |
# | is numbered by | the term | the leader epoch |
# | commits a record when | a majority has it | all in-sync replicas have it |
#
# Before Kafka 4.0, a separate system, ZooKeeper, could hold the metadata. A new controller first
# had to load all of it. With KRaft, it already has its own copy.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule
from minikafka.viz import Theatre

# %% [markdown]
# ### 1 · Write the rule: vote
#
# A node asks this rule when a `candidate` wants its vote. The logs are pairs, as above. `voted_for`
# is the node's choice in this term, or `None`. A candidate may ask twice. `knows_leader` says that
# this term already has a winner, so there is nothing left to vote on.


# %%
def grants_vote(candidate, candidate_log, own_log, voted_for, knows_leader):
    """Whether to vote for this candidate."""
    return True


check("07.1", rule=grants_vote)

# %%
show_rule("grants_vote", folded=True)

# %% [markdown]
# ### 2 · Goal: cause a split vote
#
# Make two nodes candidates in the same term, so that neither wins. Press **more** to find the
# **align** button. Then run the check.

# %%
voting = Theatre("election", at_ms=5_000, view="raft", title="Cause a split vote")
voting

# %%
check("07.2", voting.sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# voting = Theatre("election", acts=["5 s: align the election timers", "5 s: kill node-1"])
# ```
#
# Align the timers, and kill the leader.
# </details>
#
# ### 3 · Goal: change the leader twice
#
# Make the leader of `orders-0` change **twice** without losing an acknowledged order. Each broker
# here is also a controller.


# %%
def orders(sim: mk.Simulator) -> None:
    """A broker that is silent for 3 s counts as dead."""
    sim.cluster(brokers=3, broker_session_timeout_ms=3_000, fast_failover_enable=False)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    shop = sim.producer(client_id="shop", request_timeout_ms=3_000)
    sim.arrivals(0.002, lambda: shop.send("orders", b"tea"))
    sim.run(22_000)


theatre = Theatre(orders, at_ms=4_000, title="Change the leader of orders-0 twice")
theatre

# %%
check("07.3", theatre.sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# acts = ["4 s: kill broker-3", "8 s: restart broker-3", "11 s: kill broker-1"]
# theatre = Theatre(orders, acts=acts)
# ```
#
# Restart the first leader before you kill the second. With two nodes down, the last controller has
# no majority.
# </details>
#
# ## Summary
#
# The controllers elect a leader by majority, with one vote each per term. Random timeouts make
# split votes rare, and pre-votes keep an isolated node from disturbing the others. The leader
# writes its decisions to the metadata log, and a majority commits them.
#
# **Next:** [08 · Failover: brokers die, records don’t](08_failover.ipynb)
