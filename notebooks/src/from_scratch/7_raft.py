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
# # B7 · Raft: electing the controller
#
# Node 1 is the active controller, and also leads the shop's partition, but it dies after the first
# order. These nodes vote for nobody but node 1. Run the two collapsed cells. Who takes the orders
# for a cake and a soup?

# %% jupyter={"source_hidden": true}
# The names that your functions and the diagrams use
import json
from contextlib import suppress
from dataclasses import replace

import minikafka as mk
from minikafka.lab import check, my_kafka, show_case, show_logs, show_map, show_tiny
from minikafka.lab.build_kafka import whose_functions
from minikafka.tiny.partitions import KEY
from minikafka.tiny.raft import ELECTION_TIMEOUT_MS, VOTE_FILE, Raft
from minikafka.tiny.tasks import NOBODY
from minikafka.viz import Election
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.vote import VoteRequest
from minikafka.wire.topics import partitions_of


def five(*logs):
    return {f"broker {number}": log for number, log in enumerate(logs, start=1)}


# %% jupyter={"source_hidden": true}
# The run, with nodes that vote only for node 1
def controller_dies(kafka):
    sim = mk.Simulator(seed=2)
    kafka.cluster(sim, brokers=3, default_replication_factor=3)
    shop = sim.producer()
    shop.send("orders", b"tea").result()
    sim.run(2_000)
    sim.active_controller().kill()
    orders = [shop.send("orders", order) for order in (b"cake", b"soup")]
    sim.run(20_000)
    is_sold = all(order.done() and order.result() for order in orders)
    return sim, f"The cake and the soup are {'sold in the end' if is_sold else 'still waiting'}"


async def only_node_1(self, request):
    if partitions_of(request)[KEY].replica_id == 1:
        return await Raft.handle_vote(self, request)
    return self.vote_response(False)


fixed = my_kafka(quiet=True)
fixed.raft.Raft.handle_vote = only_node_1
sim, outcome = controller_dies(fixed)
Election(sim, title=outcome)

# %% [markdown]
# **You need:** chapter [07](../07_who_leads.ipynb), [B6](6_partitions.ipynb), and `await` from
# [B2](2_broker.ipynb). **Time:** 120 minutes, in three sittings, without the optional task.
#
# Two healthy nodes have a copy of the partition, but no controller is there to appoint one of them.
# To replace the controller, the nodes have to count votes, become candidates, and choose whom to
# vote for. Then the winner has to commit its decisions. Those are your four tasks.
#
# In the tiny Kafka, each broker is also a voter, and `self` is one of these voters. Kafka's code
# says *epoch* where the chapter says *term*, so this lesson does too.
#
# ## Task 1 · `Raft.ask_for_votes`: count the votes
#
# A voter wants to lead, and needs the others' votes or pre-votes. Return True as soon as it is safe
# for it to act as the winner of this round. If that does not happen within `ELECTION_TIMEOUT_MS`,
# return False. A cluster can have any number of voters.
#
# Write the simplest version first, and let the check show you what it lacks.
#
# | you may use | what it is |
# |---|---|
# | `votes = self.send_vote_requests(is_pre_vote)` | asks all others, and returns at once |
# | `votes` | a dict such as `{1: True, 3: False}`; has your own yes, and grows as answers arrive |
# | `self.broker.addresses` | has an entry for each voter, including you |
# | `await self.broker.wait(condition, ms)` | waits until `condition()` is true, or `ms` are over |
# | `self.epoch` | the latest epoch that you have heard of |
# | `self.state` | a new object each time you take a *role*, such as candidate or follower |


# %%
async def ask_for_votes(self: Raft, is_pre_vote: bool):
    # your code
    ...


check("Raft.ask_for_votes", ask_for_votes)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# How many votes do you need if there are four voters, and one is dead? And what can the other
# voters do while you wait?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Keep `self.state` in a variable, and send the requests.
# 2. Define an inner function that returns whether more than half of all voters have said yes.
#    `sum(votes.values())` counts them.
# 3. Wait with that function as the condition, at most for `ELECTION_TIMEOUT_MS`.
# 4. Return whether you have the majority, and `self.state` still `is` the same object.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def ask_for_votes(self, is_pre_vote):
#     state = self.state
#     votes = self.send_vote_requests(is_pre_vote)
#
#     def has_majority():
#         return sum(votes.values()) > len(self.broker.addresses) / 2
#
#     await self.broker.wait(has_majority, ELECTION_TIMEOUT_MS)
#     return has_majority() and self.state is state
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def ask_for_votes(self, is_pre_vote):
#     votes = self.send_vote_requests(is_pre_vote)
#
#     def has_majority():
#         return sum(votes.values()) > len(self.broker.addresses) / 2
#
#     await self.broker.wait(has_majority, ELECTION_TIMEOUT_MS)
#     return has_majority()
# ```
#
# > 2 stages hold. Still to do: in stage 3, while it waits, broker 1 votes for 3 in epoch 2. Then it
# > stops following 3, and enters "Leader" in epoch 2.
# >
# > The story: Broker 1 stands in epoch 1. While 2's vote is on its way, it votes for 3 in epoch 2.
# </details>
#
# Counting is not enough, because the broker goes on answering requests while you wait. When the
# last vote arrives, it may already follow somebody else, and then its own attempt must be over. The
# epoch does not always tell you that, because a rival can also win the epoch that you are in. A
# change of role does.

# %%
show_case("B7.late")

# %% [markdown]
# ## Task 2 · `Raft.campaign`: stand for election
#
# While a voter hears no leader, it calls `campaign` again and again, with random pauses, so each
# call is one attempt. (To *stand* is to be a candidate.) If a majority wants this voter, it must
# end as the leader, and the metadata log must say so. No epoch may ever have two leaders. An error
# that leaves your function stops the broker. Begin with the fewest steps that can win.
#
# The tiny Kafka has two conventions here. A voter enters the role `"Prospective"` before it asks
# for pre-votes, `"Candidate"` before it asks for real votes, and `"Leader"` when it has won. But a
# role is only a name for the pictures and the check, so a voter leads only if it also passes its
# own id as `leader=`.
#
# | you may use | what it is |
# |---|---|
# | `self.epoch`, `self.broker.node_id` | your epoch; your `node_id` |
# | `self.enter(role, epoch)` | takes a role, sets `self.epoch`, and restarts your timer |
# | `self.enter(role, epoch, leader=…)` | also sets the leader's id, which is otherwise cleared |
# | `self.enter(role, epoch, vote=…)` | also saves on disk which id has your vote in that epoch |
# | `await self.ask_for_votes(is_pre_vote)` | task 1; asks in `self.epoch`, and saves nothing |
# | `await self.store(("leader", node_id))` | writes that record, and waits for its commit |
# | `KafkaError` | what `store` raises after 2 s without a commit |


# %%
async def campaign(self: Raft):
    # your code
    ...


check("Raft.campaign", campaign)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Suppose that your cable is broken, and you try ten times. Which epoch are you in when it is
# repaired, and what does that do to the leader? And once you are a candidate, what keeps you from
# voting for a rival too?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Enter `"Prospective"` in `self.epoch`, with neither a leader nor a vote. Ask for pre-votes, and
#    return if you lose.
# 2. Enter `"Candidate"` in the next epoch, with a vote for yourself. Ask for real votes, and return
#    if you lose.
# 3. Enter `"Leader"` in that same epoch, with yourself as the leader.
# 4. Store the record inside `with suppress(KafkaError):`, which ignores that error.
# </details>

# %%
show_tiny("Raft.campaign", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def campaign(self):
#     own_id = self.broker.node_id
#     self.enter("Candidate", self.epoch + 1, vote=own_id)
#     if await self.ask_for_votes(is_pre_vote=False):
#         self.enter("Leader", self.epoch, leader=own_id)
#         await self.store(("leader", own_id))
# ```
#
# > 2 stages hold. Still to do: in stage 3, nobody hears the follower, but its epoch goes from 1 to
# > 3.
# >
# > The story: A follower is cut off for 4 s.
# </details>
#
# If each attempt begins a new epoch, then even a voter that cannot win does harm, as the diagram
# shows. A pre-vote prevents that, because it changes neither your epoch nor your vote. After a lost
# round, leave your role as it is, because you may already follow the winner.
#
# In stage 4, a winner loses its followers before its record is committed. That is no reason to stop
# the broker, because the next election may need its vote. Task 4 shows what the record is for.

# %%
show_case("B7.cut_off")

# %% [markdown]
# ## Break
#
# Your candidate can win an election. Next comes the voter that answers it. When you return, run all
# cells above this one.

# %% [markdown]
# ## Task 3 · `Raft.handle_vote`: grant or refuse a vote
#
# Now you are the voter that is asked. An epoch is over as soon as any request tells you of a later
# one. Your answers must keep the chapter's promises: no epoch has two leaders, no committed record
# is lost, a healthy leader stays, and a dead one is replaced.
#
# In the tiny Kafka, a winner does not announce itself. So when you grant a real vote, enter
# `"Follower"`, with the candidate's id as both `leader=` and `vote=`. Begin with real votes, and
# add to your function each time the check finds a problem. In its pictures, `client` sends the
# requests of all candidates. In the last stage, a node with a wrong configuration asks too,
# although it is not a voter.
#
# | you may use | what it is |
# |---|---|
# | `asked = partitions_of(request)[KEY]` | what the sender says about itself |
# | `asked.replica_id`, `asked.pre_vote` | its id; whether it wants only a pre-vote |
# | `asked.replica_epoch` | the epoch that it is in now, also in a pre-vote |
# | `asked.last_offset_epoch`, `asked.last_offset` | its last record's epoch; its log's end offset |
# | `self.log.last_epoch`, `self.log.end_offset` | the same for your log |
# | `self.followers` | the other voters, as a dict by id, whatever your role is |
# | `self.voted_for` | your vote in `self.epoch`, or None |
# | `self.state.leader` | the leader of `self.epoch`, or `NOBODY` if you know none |
# | `self.hears_leader()` | true if you lead, or have a leader and your timer of 2 s still runs |
# | `self.learn(epoch, NOBODY)` | if that epoch is later, moves to it, with no vote and no leader |
# | `self.enter(role, epoch, leader=…, vote=…)` | as before |
# | `self.vote_response(grants)` | what you return, for True or False; it includes your epoch |


# %%
async def handle_vote(self: Raft, request: VoteRequest):
    # your code
    ...


check("Raft.handle_vote", handle_vote)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Take the four promises one at a time: which yes, or which no, would break it? A pre-vote asks
# about an election that has not begun. Which of your reasons to refuse still count there, and does
# a yes promise anything?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Learn the request's epoch first, because that can clear your vote and your leader.
# 2. Describe each log by the pair of its last epoch and its end. The smaller pair is behind.
# 3. If the request's epoch is earlier than yours, or the sender is not in `self.followers`, refuse.
# 4. Otherwise, grant a pre-vote if the sender's log is not behind, and you hear no leader.
# 5. For a real vote: if you have voted, grant it only to the same candidate. If you have not, grant
#    it if the log is not behind, and you know no leader.
# 6. Only if you grant a real vote, enter `"Follower"`, with the candidate as your leader and as
#    your vote. In all cases, return the response.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def handle_vote(self, request):
#     asked = partitions_of(request)[KEY]
#     candidate = asked.replica_id
#     self.learn(asked.replica_epoch, leader=NOBODY)
#     candidate_log = (asked.last_offset_epoch, asked.last_offset)
#     own_log = (self.log.last_epoch, self.log.end_offset)
#     if asked.replica_epoch < self.epoch or candidate not in self.followers:
#         grants = False
#     elif asked.pre_vote:
#         grants = candidate_log >= own_log and not self.hears_leader()
#     elif self.voted_for is not None:
#         grants = self.voted_for == candidate
#     else:
#         grants = candidate_log >= own_log and self.state.leader == NOBODY
#     if grants and not asked.pre_vote:
#         self.enter("Follower", self.epoch, leader=candidate, vote=candidate)
#     return self.vote_response(grants)
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def handle_vote(self, request):
#     asked = partitions_of(request)[KEY]
#     candidate = asked.replica_id
#     self.learn(asked.replica_epoch, NOBODY)
#     if asked.replica_epoch < self.epoch or candidate not in self.followers:
#         return self.vote_response(False)
#     if self.voted_for is not None or asked.last_offset < self.log.end_offset:
#         return self.vote_response(False)
#     self.enter("Follower", self.epoch, leader=candidate, vote=candidate)
#     return self.vote_response(True)
# ```
#
# > Stage 1 holds. Still to do: in stage 2, broker 2 missed the first answer, and gets a no.
# >
# > The story: In epoch 5, broker 2 asks twice, 1 loses power, and 3 and 2 ask. Then 3 asks in epoch
# > 6.
# </details>
#
# A response can get lost, so a candidate that asks again must get the same yes, which is still only
# one vote. But a yes to another candidate could give the epoch two leaders. That must not happen
# after a crash either, so your vote must be on disk before you respond.

# %%
show_case("B7.twice")

# %% [markdown]
# In stage 4, the longer log is not always the better one. Below, `e2` is a record that the leader
# of epoch 2 wrote. A and B are both behind the voter, because they lack an `e2` that may be
# committed. C lacks those too, but is not behind. The leader of epoch 3 won without them, and if
# the leader of epoch 2 had committed them, a majority would have prevented that. So the last epoch
# counts first, and then the length.

# %%
logs = {"voter": [1, 2, 2], "A": [1, 2], "B": [1, 1, 1, 1], "C": [1, 3]}
show_logs("A voter, and three possible candidates", logs)

# %% [markdown]
# Stages 5 and 6 ask different questions. A real vote asks who leads this epoch, and once you *know*
# its leader, that is decided, even if the leader has died. A pre-vote asks whether a new epoch is
# needed, so your old vote does not matter, but it matters whether you still *hear* the leader.
# Neither a pre-vote nor a refusal may restart your timer, or a voter that cannot win could keep you
# from ever starting your own election.

# %% [markdown]
# ## Break
#
# Your voters elect at most one leader in an epoch. Next, that leader commits records. When you
# return, run all cells above this one.

# %% [markdown]
# ## Task 4 · `Raft.advance`: commit with a majority
#
# The leader calls `advance` after each write and each fetch. Afterwards, the high watermark of the
# metadata log must be as high as is safe: whoever wins a later election must have every record
# below it. Again, there can be any number of voters. The chapter's rule is a good start, but it has
# an exception.
#
# | you may use | what it is |
# |---|---|
# | `self.log.end_offset` | the offset after your last record |
# | `self.followers.values()` | a `follower` for each other voter |
# | `follower.end_offset` | how much of your log it has, or -1 until it has fetched |
# | `self.epoch_start` | where your log ended when you became the leader |
# | `self.commit(offset)` | raises the high watermark, and ignores a lower offset such as -1 |


# %%
def advance(self: Raft):
    # your code
    ...


check("Raft.advance", advance)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# If five logs end at 5, 4, 3, 1 and 1, how many records does a majority have? Then think of your
# `handle_vote`: can a voter that has a record vote for a candidate that lacks it?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Sort the end offsets of all voters, including yours, from the highest down.
# 2. With `n` voters, a majority has reached the offset at index `n // 2`.
# 3. Commit that offset only if it is above `self.epoch_start`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def advance(self):
#     ends = [self.log.end_offset]
#     ends += [follower.end_offset for follower in self.followers.values()]
#     ends.sort(reverse=True)
#     offset = ends[len(ends) // 2]  # a majority has the records below it
#     if offset > self.epoch_start:
#         self.commit(offset)
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def advance(self):
#     ends = [self.log.end_offset] + [each.end_offset for each in self.followers.values()]
#     ends.sort(reverse=True)
#     self.commit(ends[len(ends) // 2])
# ```
#
# > 2 stages hold. Still to do: in stage 3, the leader's log ends at 3, and those of its followers
# > at 2, 2, 0, 0. The high watermark must be 0, but is 2. The older records have the epochs 1
# > and 2. If broker 5 has one of epoch 3 instead, it can still win an election, and replace them.
# >
# > The story: Five voters. The leader of epoch 4 has two older records, and then one of its own.
# </details>
#
# The chapter said that a record is committed as soon as a majority has it. That is true of a
# leader's own records, but one from an earlier epoch can still be lost. The paper that introduced
# Raft shows how, in its Figure 8.
#
# Broker 1 leads epoch 2 and writes `e2`, but crashes when only broker 2 has copied it. Broker 5
# wins epoch 3 with the votes of brokers 3 and 4, writes `e3`, and crashes too.

# %%
show_logs("Two leaders have written at offset 1", five([1, 2], [1, 2], [1], [1], [1, 3]))

# %% [markdown]
# Broker 1 returns, wins epoch 4, and writes `e4`. Broker 3 copies the old `e2`, so three of the
# five voters have it. But if broker 1 crashes again now, who would vote for broker 5?

# %%
show_logs("A majority has e2", five([1, 2, 4], [1, 2], [1, 2], [1], [1, 3]))

# %% [markdown]
# Brokers 2, 3 and 4 all would, because their logs end in an epoch before 3. Then they make their
# logs equal to their new leader's, and so does broker 1 when it returns.

# %%
show_logs("Broker 5 wins, and e2 is gone", five([1, 3], [1, 3], [1, 3], [1, 3], [1, 3]))

# %% [markdown]
# If brokers 2 and 3 had copied `e4` first, they would have refused broker 5. So **a new leader
# commits nothing until a majority has a record of its own epoch**. That is why `campaign` writes
# one at once: otherwise, the old records would have to wait for the controller's next decision.

# %%
show_logs("A majority has e4, so e2 is safe", five([1, 2, 4], [1, 2, 4], [1, 2, 4], [1], [1, 3]))

# %% [markdown]
# ## Task 5 · Optional: `Raft.enter`: change the role
#
# This task takes about 25 more minutes. After `enter`, the voter must be working in the given epoch
# under the given leader, with its whole timer left. Your `handle_vote` also relies on it, so that
# it never votes for two candidates in one epoch.
#
# `epoch` is your current epoch or a later one, and `vote` is None unless the voter votes with this
# call. Each call counts as a new role, even if nothing changes, and you can treat all roles alike.
#
# | you may use | what it is |
# |---|---|
# | `self.epoch`, `self.voted_for` | only your function changes them; `learn` calls it too |
# | `self.heard_at`, `self.broker.now` | when your timer was restarted; the time |
# | `self.broker.emit("quorum_role", role=…, epoch=…, leader=…)` | the pictures need each role |
# | `self.become(state)` | sets `self.state`, and begins to lead or to fetch |
# | `replace(self.state, leader=…, leader_epoch=…)` | returns a changed copy |
# | `self.broker.files.replace(VOTE_FILE, data)` | puts these bytes on disk, in one step |
# | `json.dumps([5, 2]).encode()` | a restart reads this as `epoch` 5 and `voted_for` 2 |


# %%
def enter(self: Raft, role: str, epoch: int, leader: int = -1, vote: int | None = None):
    # your code
    ...


check("Raft.enter", enter)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# When may a voter forget its vote? And what does it still know if it loses power just after your
# function?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `epoch` is later than `self.epoch`, or if there is a `vote`, set `self.epoch` and
#    `self.voted_for`, and write both to the file.
# 2. In every call, set `self.heard_at` to now, and emit the event.
# 3. Call `self.become` with a copy of the state that has the new leader and epoch.
# </details>

# %%
show_tiny("Raft.enter", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def enter(self, role, epoch, leader=-1, vote=None):
#     self.epoch = epoch
#     self.voted_for = vote
#     self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())
#     self.heard_at = self.broker.now
#     self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
#     self.become(replace(self.state, leader=leader, leader_epoch=epoch))
# ```
#
# > Stage 1 holds. Still to do: in stage 2, after `enter('Follower', 3, 2, 2)` and
# > `enter('Follower', 3, 2, None)`, `voted_for` is None, not 2.
# >
# > The story: A voter enters several roles, with a new vote and without.
# </details>
#
# A voter can take several roles in one epoch, and most of those calls bring no vote. If you simply
# store the arguments, they erase the vote that it has already given. Only a later epoch may do
# that. The same is true of the file, because a voter relies on it after a crash.

# %%
show_case("B7.forgotten")

# %% [markdown]
# ## Two questions
#
# **1.** A leader is cut off, and does not know it yet. The others elect a new leader. Why can the
# old leader commit no new record?
#
# <details><summary>Answer</summary>
#
# A majority would have to copy that record. But a majority has voted in a later epoch, and these
# voters no longer fetch from the old leader. The remaining voters are fewer than half.
# </details>

# %% [markdown]
# **2.** Why does a new leader have every committed record?
#
# <details><summary>Answer</summary>
#
# Suppose that the leader of epoch 4 has committed a record. Then a majority has that record, in
# logs that end in epoch 4. The next leader needs a vote from one of these voters, so its log is not
# behind that voter's log. Its log therefore also ends in epoch 4, and is at least as long. Both
# logs are copies from the same leader, so both have the record.
#
# A still later winner may have a log that ends in epoch 5. That log comes from the leader of epoch
# 5, which had the record, as we have just seen.
# </details>
#
# ## Your election
#
# Run this cell to repeat the first run with your functions. This time, the two living nodes elect a
# controller, which later takes the partition away from the dead node, so the shop can sell again.
# To kill and restart nodes yourself, run `Election(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim, outcome = controller_dies(kafka)
whose_functions(kafka, "B7")
Election(sim, title=outcome)

# %%
show_map("B7")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **Snapshots** keep the metadata log short
#   ([engine/raft/snapshots.py](../../minikafka/engine/raft/snapshots.py)).
# - **Only a few nodes vote**, usually three or five, and voters can be replaced
#   ([engine/raft/reconfiguration.py](../../minikafka/engine/raft/reconfiguration.py)).
# - **A winner announces itself**, and the voters wait for that. Your voters follow their candidate
#   at once ([tiny/raft.py](../../minikafka/tiny/raft.py)).
# </details>

# %% [markdown]
# **Next:** [B8 · Failover: no order is lost](8_failover.ipynb)
