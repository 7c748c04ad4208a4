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
# # 07 · Leader election: Raft and KRaft
#
# When a partition's leader dies, the [controller](glossary.ipynb#controller) chooses a new one. But
# what if the controller dies? A cluster has several controllers for that, and they elect a leader
# of their own. Run the cell, and press **kill the leader**.

# %%
from minikafka.viz import Election

Election()

# %% [markdown]
# **You need:** chapter [06](06_replication.ipynb). **Time:** 70 minutes, with a break.
#
# These three machines, or *nodes*, are the controllers. They are also called *voters*, and together
# they are the [quorum](glossary.ipynb#quorum). Press **replay** to see the election slowly, or go
# through it with **back** and **step**:
#
# 1. Nobody tells the followers that their leader is dead. But they keep asking it for news, and
#    each answer resets a timer of two seconds, so they notice the silence.
# 2. Node 2's timer runs out first. The leader may be fine, and only node 2's network broken. So
#    before it starts an election, it asks, "Would you vote for me?" This is a
#    [pre-vote](glossary.ipynb#pre-vote), and node 1 says no, because its own timer still runs.
# 3. Then node 1's timer runs out too. It asks the same question, and node 2 says yes. So node 1
#    becomes a [candidate](glossary.ipynb#candidate), and starts a new [term](glossary.ipynb#term),
#    which is a numbered round of voting.
# 4. Node 1 votes for itself, and gets node 2's vote. Two of three are a majority, so it is now the
#    leader, or *active controller*.
#
# This *leader election* follows the *consensus* algorithm Raft, and Kafka's version of it is
# [KRaft](glossary.ipynb#KRaft).
#
# ## Why does a leader need a majority?
#
# Why can the last living node not simply become the leader? Let us kill two of the three, and see
# what the last one does. Each square in the picture is a vote that it needs. In this cluster, the
# three brokers are also the controllers.

# %%
import minikafka as mk


def quorum(brokers=3, seed=3, **settings):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    nodes = sim.cluster(brokers, **settings)
    leader = sim.active_controller()
    nodes.remove(leader)
    sim.run(2_000)
    return sim, leader, nodes


sim, leader, others = quorum()
leader.kill()
others[0].kill()
sim.run(10_000)
Election(sim, title="Who is left to vote?")

# %% [markdown]
# The last node keeps asking, and never leads. It cannot know that the others are dead. Perhaps only
# its own cable is broken, and the other two have a leader already. Two active controllers could
# give one partition two leaders, and then two different orders would get the same offset. That is
# called *split brain*.
#
# So a winner needs more than half of **all** controllers, dead or alive, and each node has only one
# vote in a term. Any two majorities have a node in common, so a term can never have two winners.
# Remove the second `kill`, and the election succeeds.
#
# Orders do not pass through the controllers, so even without a majority, the shop can sell as long
# as its partition's brokers are alive. But the next broker that fails will not be replaced. Would a
# fourth controller have helped?

# %%
from minikafka.lab import ask

sim, leader, others = quorum(brokers=1, controllers=4)  # nodes 2 to 5 are the controllers
leader.kill()
others[-1].kill()
sim.run(6_000)

ask("07.four", Election(sim, title="Four controllers"))

# %% [markdown]
# ## What if two nodes ask at once?
#
# Both followers heard from the leader at about the same time, so their timers can also run out
# together. Then each says yes to the other's pre-vote, and both become candidates. That happens in
# the next run. **Move the slider** to see how it ends.

# %%
from ipywidgets import IntSlider

from minikafka.lab import LiveChart


def split(after_ms):
    sim, leader, _ = quorum(seed=0)
    leader.kill()
    sim.run(after_ms)
    return Election(sim, title="Two candidates")


LiveChart(split, after_ms=IntSlider(2_300, 1_700, 2_900, step=600, description="ms later"))

# %% [markdown]
# Each has given its one vote to itself, so nobody wins that term. This is a *split vote*. If both
# now waited equally long, they would ask at the same moment again, and perhaps for ever. So each
# waits for a **random** time, which its ring shows. One is first, and gets the other's vote.
#
# ## Can any node win?
#
# The active controller writes each decision, such as a new topic or a new leader, to the [metadata
# log](glossary.ipynb#metadata), and the others copy it. A decision is
# [committed](glossary.ipynb#committed-record) as soon as a majority has it, so one follower may not
# have it yet. If that one won the next election, the cluster would forget something that it has
# already done.
#
# Here, node 1 is cut off for a while, and misses the new topic `menu`. Then the leader dies. Press
# **replay**, and compare the ends of the three logs. What happens when node 1 is back?

# %%
sim, leader, (behind, _) = quorum(seed=1)
sim.isolate(behind)
sim.admin().create_topics([mk.NewTopic("menu")])
leader.kill()
sim.call_later(2_500, sim.heal)  # repairs all links
sim.run(6_000)
Election(sim, title="Node 1 has missed a record")

# %% [markdown]
# Node 2 says no, because node 1's log is behind. **A node never supports another that knows less
# than it does**, in a pre-vote or in a vote. That one check is enough. Every committed record is on
# at least two of the three nodes, and a winner needs two votes. So at least one of those votes has
# to come from a node with the record.
#
# <details><summary>When exactly is a log behind?</summary>
#
# A node describes its log by a pair: the term in which its last record was written, and the offset
# at which the log ends. The later term wins, and only for equal terms does the longer log win. That
# is how Python compares pairs too. To read the code, run `from minikafka.lab import show_rule`, and
# then `show_rule("grants_pre_vote")`.
# </details>
#
# ## What if the leader is only cut off?
#
# A dead leader causes no more trouble, but one that is cut off still believes that it leads. The
# others cannot tell the difference, so they elect a new one. Our *network partition* cuts the
# leader's links for four seconds. **Move the slider** one step at a time, and count the crowns.


# %%
def cut_off(after_ms):
    sim, leader, _ = quorum()
    sim.isolate(leader)
    sim.call_later(4_000, sim.heal)
    sim.run(after_ms)
    return Election(sim, title="The leader is cut off")


LiveChart(cut_off, after_ms=IntSlider(2_400, 2_400, 4_800, step=800, description="ms later"))

# %% [markdown]
# For a moment, there are two leaders, but the old one is harmless. It can still write decisions
# into its own log, but without a majority it cannot commit them, so none takes effect. After three
# seconds of that, it gives up by itself. When the links are repaired, it hears of the new term, and
# **a node that sees a higher term always accepts it**, so it becomes a follower, and deletes what
# it could not commit.
#
# But could a *follower* with a bad cable come back with a higher term, and push a healthy leader
# aside?

# %%
sim, leader, others = quorum()
sim.isolate(others[1])
sim.run(6_000)
sim.heal()
sim.run(3_000)

latest = f"The latest term is {sim.admin().describe_quorum().leader_epoch}."
ask("07.returns", latest, Election(sim, title="A follower returns"))

# %% [markdown]
# ## Can you make them disagree?
#
# A `Theatre` lets you break a run at any moment. Press **replay** to see the first election again.
# Then click a node or a link, and choose a fault. Kill a second node, and bring one back.

# %%
from minikafka.viz import Theatre

Theatre("election", seed=82, acts=["3 s: kill node-3"], view="raft", title="Break the quorum")

# %% [markdown]
# Whatever you break, no term has two leaders, and no committed record disappears. At worst, the
# nodes have no majority, and wait.
#
# ## Why not vote for every partition?
#
# You have now met two kinds of leader, and they are easy to confuse:
#
# | the leader | the active controller | a partition's leader |
# |---|---|---|
# | is chosen by | a majority of the controllers | the active controller |
# | commits a record when | a majority has it | all in-sync replicas have it |
# | is numbered by | the term | the [leader epoch](glossary.ipynb#leader-epoch) |
# | keeps every record through two failures with | five copies | three copies |
#
# The last row shows why partitions do not vote: voting needs more copies. A majority of five is
# three, so one copy remains when two fail. The metadata is small, so five copies cost little. Your
# orders may fill many disks, so partitions use the ISR, which needs fewer copies. That works only
# because the controller decides who is in sync. Every broker reads the metadata log, and learns
# from it which partitions it leads.
#
# ## Playground
#
# The followers' timer is `controller.quorum.fetch.timeout.ms`. In one run, the leader pauses for a
# second, which is harmless. In another, it dies. **Goal: the pause causes no election, and the dead
# leader is replaced within 3 s.**

# %% jupyter={"source_hidden": true}
# The code of the playground
from minikafka.lab import goal


def playground(**settings):
    sim, leader, _ = quorum(**settings)
    before = len(sim.trace.of("quorum_role"))
    leader.pause()
    sim.call_later(1_000, leader.resume)
    sim.run(3_000)
    if any(it.what["role"] == "Candidate" for it in sim.trace.of("quorum_role")[before:]):
        return goal(False, "the pause caused an election.", Election(sim))
    sim, leader, _ = quorum(**settings)
    leader.kill()
    sim.run(3_000)
    is_replaced = any(it.what["role"] == "Leader" for it in sim.trace.of("quorum_role")[before:])
    sim.run(5_000)
    result = f"the pause did no harm. The new leader came {'in time' if is_replaced else 'late'}."
    return goal(is_replaced, result, Election(sim))


LiveChart(playground, controller_quorum_fetch_timeout_ms=IntSlider(5_000, 800, 5_000, step=200))

# %% [markdown]
# <details><summary>One solution</summary>
#
# `controller_quorum_fetch_timeout_ms=2000`, which is Kafka's default. The timer must outlast the
# pause, plus the half second for which a follower may already have waited for news. Any more only
# delays the election after a real failure.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. The exercises take about 30 minutes.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: vote
#
# A node asks this rule when a `candidate` wants its vote. Each log is described by a tuple: the
# term of its last record, and its end offset. So `<` tells you which log is behind. `voted_for` is
# the node's choice in this term, or `None`. If the same candidate asks again, give the same
# answer. `knows_leader` says that this term already has a winner, so nothing is left to vote on.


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
# How common is a split vote? Each seed gives other random times, so try the seeds 0 to 19 in a
# loop, and pass a run with a split vote to the check. A normal election ends in term 2, so a higher
# term means a split vote.


# %%
def election(seed):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    sim.cluster(brokers=3)
    sim.run(2_000)
    sim.active_controller().kill()
    sim.run(8_000)
    return sim


voting = election(seed=3)
term = voting.admin().describe_quorum().leader_epoch

check("07.2", voting)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# runs = [election(seed) for seed in range(20)]
# splits = [sim for sim in runs if sim.admin().describe_quorum().leader_epoch > 2]
# voting = splits[-1]
# ```
#
# More than half of these runs split, because all our links are equally fast. Both followers get the
# leader's last answer at almost the same time, so their timers of 2 s run out together. The next
# waits are random, so a second split is rare.
# </details>
#
# ### 3 · Goal: change the leader twice
#
# Make the leader of the partition `orders-0` change **twice**, without losing an acknowledged
# order. The last leader must acknowledge an order too. This attempt kills two leaders, but the
# second is never replaced. Fix the code. Hint: `restart()` brings a killed broker back.


# %%
def small_shop():
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop")
    shop.send("orders", b"tea").result()
    return sim, {broker.node_id: broker for broker in brokers}, shop


sim, brokers, shop = small_shop()
brokers[1].kill()
shop.send("orders", b"cake").result()
brokers[2].kill()
shop.send("orders", b"pie")
sim.run(20_000)

check("07.3", sim)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# sim, brokers, shop = small_shop()
# brokers[1].kill()
# shop.send("orders", b"cake").result()
# brokers[1].restart()
# brokers[2].kill()
# shop.send("orders", b"pie")
# sim.run(20_000)
# ```
#
# Each broker here is also a controller. With two nodes down, the last one has every order, but no
# majority can appoint it. So restart the first leader. In production, controllers usually have
# their own machines.
# </details>

# %% [markdown]
# ## Summary
#
# The controllers elect their leader by majority, with one vote each in a term, and random waits end
# a split vote. The winner writes its decisions to the metadata log, where they count only when a
# majority has them. So a leader that is cut off can do no harm, and a node that has missed a
# decision cannot win.
#
# Before KRaft, a separate system, ZooKeeper, held the metadata. Kafka 4.0 has removed it.
#
# You can build this election yourself in [lesson B7](from_scratch/7_raft.ipynb).
#
# **Next:** [08 · Failover: a broker failure without data loss](08_failover.ipynb)
