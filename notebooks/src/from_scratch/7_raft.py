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
# **You need:** [B6](6_partitions.ipynb), and `await` from [B2](2_broker.ipynb). **Time:** 130
# minutes, in three sittings, without the optional task.
#
# The [controller](../glossary.ipynb#controller) is the broker that appoints the leaders of all
# partitions. It writes its decisions to a *metadata log*, which all brokers copy. But who appoints
# the controller?

# %%
import json
from contextlib import suppress
from dataclasses import replace

from minikafka.lab import ask, check, my_kafka, show_case, show_logs, show_map, show_tiny
from minikafka.lab.build_kafka import Run, Voter, batch, elect, lead, stand, start, vote
from minikafka.tiny.partitions import KEY
from minikafka.tiny.raft import ELECTION_TIMEOUT_MS, VOTE_FILE, Raft
from minikafka.tiny.tasks import NOBODY
from minikafka.viz import Election
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.vote import VoteRequest
from minikafka.wire.topics import partitions_of

kafka = my_kafka()
show_map("B7")

# %% [markdown]
# ## Without this piece
#
# Here, broker 1 is always the controller. Only the controller creates topics, so the other brokers
# pass such a request on.

# %%
outcomes = []
for dead in 1, 3:
    run = Run(kafka)  # a simulator with a client
    run.start(3, [kafka.Replication])  # starts three brokers
    run.hosts[dead].kill()
    run.sim.run(60_000)
    broker_2 = run.hosts[2].node
    run.begin(broker_2.create_topic("orders"), broker=2)  # awaits it inside broker 2
    run.sim.run(5_000)
    outcomes.append(f"without broker {dead}: topics {list(broker_2.topics)}")
ask("B7.fixed", ", ".join(outcomes))

# %% [markdown]
# With the algorithm *Raft*, the brokers elect the leader of the metadata log. That leader is the
# controller.
#
# - In the tiny Kafka, each broker is a *voter*. Its *role* is usually follower.
# - If a voter hears no leader for 2 seconds, it *stands for election*: it becomes a *candidate*,
#   votes for itself, and asks the others for their votes.
# - Each election has a number, its *epoch* (some pictures use Raft's word, *term*). A voter has one
#   vote in each epoch. When a voter hears of a later epoch, it moves to that epoch.
# - A candidate wins with a *majority*: more than half of all voters, dead or alive. That is 2 of 3,
#   3 of 4, or 3 of 5.
#
# Raft rests on one fact: **any two majorities share a voter**. That voter votes only once, so an
# epoch cannot have two leaders.
#
# ## Task 1 · `Raft.ask_for_votes`: count the votes
#
# A candidate asks all other voters at once. Their answers come one by one, or never.
#
# The helper `stand` starts broker 1, and plays the other voters. Below, broker 2 always says no,
# broker 3 says yes after 20 ms, and broker 4 is dead. The candidate waits for at most
# `ELECTION_TIMEOUT_MS`, which is one second. `is_pre_vote=False` asks for *real votes*, and not for
# a trial round.


# %%
async def watch_votes(self):
    print("all voters:", list(self.broker.addresses))
    votes = self.send_vote_requests(is_pre_vote=False)
    print("at once:", votes)
    await self.broker.wait(lambda: len(votes) == 3, ELECTION_TIMEOUT_MS)
    print("later:  ", votes)


run = Run(kafka)
stand(run, Voter(epochs=[]), Voter(after_ms=20), None)
raft = run.hosts[1].node.metadata  # its metadata log; `self` is an object like this
run.begin(watch_votes(raft), broker=1)
run.sim.run(30)

# %% [markdown]
# The dict fills by itself while the function waits. Broker 1 has 2 of 4 votes, which is no
# majority.
#
# **The hard case** is a late vote. During an `await`, the broker also answers requests, so its role
# can change:

# %%
show_case("B7.late")

# %% [markdown]
# The next cell plays that case, with a function that waits only for broker 2. The cell does not
# call that function. Broker 1 calls it when it stands for election. `vote` sends broker 3's request
# to broker 1. Watch `self.state`: it becomes a new object at each change of role.


# %%
async def trust_broker_2(self, is_pre_vote):
    votes = self.send_vote_requests(is_pre_vote)
    await self.broker.wait(lambda: 2 in votes, ELECTION_TIMEOUT_MS)
    return votes.get(2, False)


broken = my_kafka()  # a new copy of the code, which we may change
broken.raft.Raft.ask_for_votes = trust_broker_2
run = Run(broken)
stand(run, Voter(after_ms=100), None)
raft = run.hosts[1].node.metadata
run.sim.run_until(lambda: raft.epoch == 1, 1_000)  # broker 1 is now a candidate
before = raft.state
print("broker 1 votes for 3 in epoch 2:", vote(run, candidate=3, epoch=2).vote_granted)
print("its state is the same object:", raft.state is before)
run.sim.run(200)
print("broker 1 leads:", raft.is_leader, " in epoch:", raft.epoch)

# %% [markdown]
# **Goal.** Ask the other voters, and return whether you have won. A *pre-vote* is a trial round,
# which task 2 explains. It is counted in the same way, so just pass `is_pre_vote` on.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: wait for a majority.** Return True as soon as a majority has said yes. Return False
#   if that does not happen within `ELECTION_TIMEOUT_MS`. There may be any number of voters.
# - **Stage 2: give up if the role has changed.** If `self.state` has changed during the wait,
#   return False. Keep `self.state` in a variable before the wait, and compare the two with `is`.
#   The epoch is not enough, because another candidate can win in the same epoch.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.send_vote_requests(is_pre_vote)` | returns the dict of answers, with your own yes |
# | `self.broker.addresses` | has an entry for each voter, including you |
# | `await self.broker.wait(condition, ms)` | pauses until `condition()` is true, or `ms` are over |
# | `ELECTION_TIMEOUT_MS` | 1000 |
# | `self.state` | a new object after each change of role |


# %%
async def ask_for_votes(self: Raft, is_pre_vote: bool):
    # your code
    ...


check("Raft.ask_for_votes", ask_for_votes)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# True counts as 1, so `sum(votes.values())` counts the yes votes. The condition must count again at
# each call.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Keep `self.state` in a variable, and send the requests.
# 2. Define an inner function that returns whether more than half of all voters have said yes.
# 3. Wait, with that function as the condition.
# 4. Return True if you have the majority, and `self.state` still `is` the same object.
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
# ## Task 2 · `Raft.campaign`: stand for election
#
# A voter that hears no leader calls `campaign` after a short, random time. So two voters rarely
# stand at once. If the attempt fails, the voter soon calls `campaign` again.
#
# **The hard case** is a voter whose network is down. It cannot win, but each attempt raises its
# epoch:

# %%
show_case("B7.cut_off")

# %% [markdown]
# The cluster now has no controller until an election ends. To prevent this, a voter first asks for
# *pre-votes*: "Would you vote for me?" Its role is then `"Prospective"`, and its epoch stays the
# same. Voters that still hear their leader say no.
#
# The next cell cuts off a follower for 8 seconds, with and without pre-votes. The leader has won
# epoch 1. If the leader's epoch has risen at the end, the follower has forced an election.


# %%
async def skip_pre_vote(self, is_pre_vote):
    if is_pre_vote:
        return True
    return await Raft.ask_for_votes(self, is_pre_vote=False)


broken = my_kafka()
broken.raft.Raft.ask_for_votes = skip_pre_vote
for name, code in ("with pre-votes", kafka), ("without pre-votes", broken):
    run = Run(code)
    start(run, brokers=3)  # starts three voters
    leader, follower = elect(run)  # waits until one of them leads
    for host in run.hosts.values():
        if host is not follower:
            run.sim.cut(follower.name, host.name)
    run.sim.run(8_000)
    run.sim.heal()  # the network works again
    run.sim.run(4_000)
    print(f"{name}, the first leader is now in epoch", leader.node.metadata.epoch)

# %% [markdown]
# A voter changes its role with `self.enter`. Its argument `vote=` stores a vote on disk, and
# `leader=` says who leads. The voter below cheats, and asks nobody. Then it writes a record, which
# nobody copies:


# %%
async def cheat(self):
    own_id = self.broker.node_id
    self.enter("Candidate", 3, vote=own_id)
    self.enter("Leader", 3, leader=own_id)
    print("epoch:", self.epoch, " leader:", self.state.leader, " voted for:", self.voted_for)
    with suppress(KafkaError):  # this error ends the block, and is then ignored
        await self.store(("leader", own_id))
    print("records written:", self.log.end_offset, " committed:", self.high_watermark)


run = Run(kafka)
raft = start(run, brokers=1)  # starts only broker 1 of the three voters
run.begin(cheat(raft), broker=1)
run.sim.run(2_500)

# %% [markdown]
# **Goal.** Try once to become the leader.
#
# **Promise.**
#
# - **Stage 1: win an epoch.** Enter `"Candidate"` in the next epoch, with a vote for yourself. Do
#   not pass `leader=` yet. Then ask for real votes. If you win, enter `"Leader"` in that epoch,
#   with yourself as the leader. If you lose, just return: you may already follow another leader.
# - **Stage 2: ask for pre-votes first.** Before all that, enter `"Prospective"` in your current
#   epoch. Pass neither `vote=` nor `leader=`. Then ask for pre-votes. If you lose, just return.
# - **Stage 3: write a first record.** A winner stores `("leader", own_id)` at once, and ignores a
#   `KafkaError`. Task 4 shows why this record is needed.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.epoch`, `self.broker.node_id` | your epoch; your id |
# | `self.enter(role, epoch, leader=…, vote=…)` | changes the role; the last two are optional |
# | `await self.ask_for_votes(is_pre_vote=…)` | the function of task 1 |
# | `await self.store(record)` | writes; raises `KafkaError` if there is no commit within 2 s |


# %%
async def campaign(self: Raft):
    # your code
    ...


check("Raft.campaign", campaign)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# You call `self.enter` three times. It sets `self.epoch`, so add 1 in only one of these calls.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Enter `"Prospective"` in `self.epoch`, and ask for pre-votes. Return if you lose.
# 2. Enter `"Candidate"` in `self.epoch + 1`, with `vote=own_id`. Ask again. Return if you lose.
# 3. Enter `"Leader"` in `self.epoch`, with `leader=own_id`.
# 4. Store the record inside `with suppress(KafkaError):`.
# </details>

# %%
show_tiny("Raft.campaign", folded=True)

# %% [markdown]
# ## Break
#
# Your candidate can win an election. Next comes the voter that answers it. When you return, run all
# cells above this one.

# %% [markdown]
# ## Task 3 · `Raft.handle_vote`: grant or refuse a vote
#
# Now `self` is the voter that gets a request. It says yes, or *grants* the vote, unless it has a
# reason to refuse. We look at these reasons one at a time.
#
# ### The request and its epoch
#
# This first voter prints what it is asked, and always says yes. `self.learn` moves it to the
# request's epoch, if that epoch is later than its own. `NOBODY` is -1, and means "no known leader".


# %%
async def always_yes(self, request):
    asked = partitions_of(request)[KEY]  # the part of the request about the metadata log
    self.learn(asked.replica_epoch, NOBODY)
    print(f"broker {asked.replica_id} asks in epoch {asked.replica_epoch}")
    print("  only a pre-vote:", asked.pre_vote, " my epoch now:", self.epoch)
    return self.vote_response(grants=True)


def voter_with(handle_vote):
    code = my_kafka()
    code.raft.Raft.handle_vote = handle_vote
    run = Run(code)
    return run, start(run, brokers=1)


run, raft = voter_with(always_yes)
print("my epoch:", raft.epoch, " the other voters:", list(raft.followers))
for epoch in 5, 4:
    print("  granted:", vote(run, candidate=2, epoch=epoch).vote_granted)

# %% [markdown]
# The second yes is wrong. A voter remembers only its vote in the latest epoch. In epoch 5, it
# cannot know whether it has already voted in epoch 4.
#
# ### A vote that is asked twice
#
# **The first hard case** is two candidates in one epoch. Each has its own vote, and needs just one
# more:

# %%
show_case("B7.twice")

# %% [markdown]
# `always_yes` would elect both. The right function notes its vote with `self.enter`, which sets
# `self.voted_for`. In the tiny Kafka, the voter also follows its candidate at once:

# %%
run, raft = voter_with(Raft.handle_vote)  # later, try your own: voter_with(handle_vote)
print("at first: voted for", raft.voted_for, " leader:", raft.state.leader)
for candidate, epoch in (2, 5), (3, 5), (2, 5), (3, 6):
    granted = vote(run, candidate, epoch).vote_granted
    print(f"broker {candidate} asks in epoch {epoch}: {granted}", end="  ")
    print("voted for:", raft.voted_for, " leader:", raft.state.leader)

# %% [markdown]
# When broker 2 asks again, it gets the same yes. That is still only one vote. In epoch 6, the voter
# is free again: when `learn` moves to a later epoch, it clears the vote and the leader.
#
# ### How logs are compared
#
# Followers make their logs equal to the leader's log, as in B6. So a leader that lacks a committed
# record would erase that record everywhere.
#
# The voters prevent this. Raft commits a record only when a majority has it. A winner needs a
# majority too, so at least one of its voters has that record. Therefore **a voter refuses a
# candidate whose log is behind its own**.
#
# **The second hard case** is to say what *behind* means. Each box below is a record, and `e2` means
# that the leader of epoch 2 wrote it. A, B, C and D are four separate examples.

# %%
logs = {"voter": [1, 2, 2], "A": [1, 2], "B": [1, 2, 2], "C": [1, 1, 1, 1], "D": [1, 3]}
show_logs("A voter, and four possible candidates", logs)

# %% [markdown]
# Look first at the epoch of each log's last record. The log with the earlier epoch is behind. If
# these epochs are equal, the shorter log is behind.
#
# - **A is behind.** It also ends in epoch 2, but it is shorter.
# - **B is not behind.** It is equal to the voter's log.
# - **C is behind**, although it is longer. It has missed the `e2` records, which may be committed.
# - **D is not behind**, although it is shorter. The leader of epoch 3 won without the `e2` records.
#   If the leader of epoch 2 had committed them, a majority would have voted against that candidate.
#   So they were not committed.
#
# A request describes the candidate's log with two numbers. `last_offset_epoch` is the epoch of the
# last record. `last_offset` is, despite its name, the end offset of the log. The next voter
# compares only the lengths, so it is wrong about C and D:


# %%
async def longest_wins(self, request):
    asked = partitions_of(request)[KEY]
    self.learn(asked.replica_epoch, NOBODY)
    print(f"last epoch {asked.last_offset_epoch}, end {asked.last_offset}:", end=" ")
    return self.vote_response(grants=asked.last_offset >= self.log.end_offset)


run, raft = voter_with(longest_wins)
for offset, epoch in enumerate(logs["voter"]):
    raft.log.append(batch(1, offset=offset, epoch=epoch))
print(f"last epoch {raft.log.last_epoch}, end {raft.log.end_offset}: the voter's own log")
for name in "A", "B", "C", "D":
    log = logs[name]
    result = vote(run, candidate=2, epoch=5, last_offset_epoch=log[-1], last_offset=len(log))
    print(name, "gets the vote" if result.vote_granted else "is refused")

# %% [markdown]
# ### A leader that is known, or heard
#
# A voter can miss an election, and learn later who has won. It then *knows* the leader of that
# epoch, so that election is over. While it follows that leader, it refuses real votes in that
# epoch.
#
# A pre-vote asks something else: "Do we need a new election?" So the voter refuses a pre-vote while
# it *hears* its leader. A timer of 2 seconds decides that. Each successful fetch restarts the
# timer, and so does `enter`. Below, leader 2 stays silent:

# %%
run, raft = voter_with(Raft.handle_vote)
with run.hosts[1].entered():  # this block runs inside broker 1
    raft.enter("Follower", 5, leader=2)
for when in "at once", "after 2 s":
    print(when)
    print("  real vote:", vote(run, candidate=3, epoch=5).vote_granted)
    print("  pre-vote: ", vote(run, candidate=3, epoch=5, pre_vote=True).vote_granted)
    print("  knows leader:", raft.state.leader, " hears it:", raft.hears_leader())
    run.sim.run(2_000)

# %% [markdown]
# **Goal.** Return a response that grants or refuses the request. Begin with the code of
# `always_yes`, without the `print` lines.
#
# **Promise.** The stages 1 to 4 get only requests for real votes. In the check's pictures, `client`
# sends the requests of all candidates.
#
# - **Stage 1: keep the latest epoch.** First, learn the epoch of every request. Refuse if the
#   request's epoch is earlier than yours, or if the candidate is not one of the other voters.
# - **Stage 2: vote for one candidate in an epoch.** When you grant a vote, enter `"Follower"`, with
#   the candidate as your leader and as your vote. If you have already voted, say yes to that
#   candidate, and no to all others.
# - **Stage 3: refuse a log that is behind.** Compare the last epochs first, and then the ends.
# - **Stage 4: respect a known leader.** If you have not voted in this epoch, but know its leader,
#   refuse.
# - **Stage 5: answer pre-votes.** There are only four reasons to refuse a pre-vote: its epoch is
#   old, the candidate is no voter, its log is behind, or you hear a leader. Do not call `enter` for
#   a pre-vote, or when you refuse. Each call restarts your timer, which delays your own election.
#
# **You may use** `asked = partitions_of(request)[KEY]`, and these names:
#
# | name | what it is | stage |
# |---|---|---|
# | `self.vote_response(grants)` | the response, for True or False | 1 |
# | `asked.replica_id`, `self.followers` | the candidate; a dict with the other voters' ids | 1 |
# | `asked.replica_epoch`, `self.epoch` | the candidate's epoch; your epoch | 1 |
# | `self.learn(epoch, NOBODY)` | moves to that epoch if it is later | 1 |
# | `self.voted_for` | your vote in this epoch, or None | 2 |
# | `self.enter(role, epoch, leader=…, vote=…)` | changes the role, and stores the vote | 2 |
# | `asked.last_offset_epoch`, `asked.last_offset` | the last epoch and the end of its log | 3 |
# | `self.log.last_epoch`, `self.log.end_offset` | the same for your log | 3 |
# | `self.state.leader` | the leader that you know, or `NOBODY` | 4 |
# | `asked.pre_vote`, `self.hears_leader()` | each is True or False | 5 |


# %%
async def handle_vote(self: Raft, request: VoteRequest):
    # your code
    ...


check("Raft.handle_vote", handle_vote)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Python compares tuples as Raft compares logs: `(1, 4) < (2, 3)`, and `(2, 2) < (2, 3)`. `learn`
# can change your epoch, your vote and your leader, so call it before you read them.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Learn the request's epoch. Then set a variable `grants` in one of four branches.
# 2. If the epoch is earlier, or the candidate is not in `self.followers`, refuse.
# 3. Otherwise, for a pre-vote: grant it if the log is not behind, and you hear no leader.
# 4. Otherwise, if you have voted: grant the vote only to that candidate.
# 5. Otherwise: grant the vote if the log is not behind, and you know no leader.
# 6. If you grant a real vote, enter `"Follower"`. In all cases, return the response.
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
# ## Break
#
# Your voters elect at most one leader in an epoch. Next, that leader commits records. When you
# return, run all cells above this one.

# %% [markdown]
# ## Task 4 · `Raft.advance`: commit with a majority
#
# A *committed* record must survive every change of leader. The *high watermark* is the offset below
# which all records are committed. The leader calls `advance` to raise it, after each write and each
# fetch.
#
# In B6, the leader waited for all in-sync replicas. The metadata log has no such list, so its
# leader waits for a majority. If five logs end at 5, 4, 3, 1 and 1, then three of the five voters
# have the first 3 records.
#
# **The hard case** is a record that is lost although a majority has it. It is Figure 8 of the paper
# that introduced Raft, *In Search of an Understandable Consensus Algorithm*. Watch the record `e2`
# at offset 1.
#
# **Step a.** Broker 1 leads epoch 2, and writes `e2`. Only broker 2 copies it.


# %%
def five(*logs):
    return {f"broker {number}": log for number, log in enumerate(logs, start=1)}


show_logs("a. Broker 1 leads epoch 2", five([1, 2], [1, 2], [1], [1], [1]))

# %% [markdown]
# **Step b.** Broker 1 crashes. Broker 5 wins epoch 3 with its own vote, and the votes of brokers 3
# and 4. It writes `e3` at offset 1, and crashes before anybody copies that record.

# %%
show_logs("b. Broker 5 leads epoch 3", five([1, 2], [1, 2], [1], [1], [1, 3]))

# %% [markdown]
# **Step c.** Broker 1 restarts, wins epoch 4, and writes `e4`. Broker 3 copies the old record `e2`.
# Now three of the five voters have `e2`.

# %%
show_logs("c. A majority has e2", five([1, 2, 4], [1, 2], [1, 2], [1], [1, 3]))

# %% [markdown]
# May broker 1 commit `e2`? Before you read on, compare the logs as in task 3. Who would vote for
# broker 5?
#
# **Step d.** Broker 1 crashes again, and broker 5 restarts and stands in epoch 5. Its log ends in
# epoch 3. The logs of brokers 2, 3 and 4 end in earlier epochs, so they all vote for broker 5. Each
# follower then truncates its log, and copies `e3`. So does broker 1 when it returns.

# %%
show_logs("d. Broker 5 wins, and e2 is gone", five([1, 3], [1, 3], [1, 3], [1, 3], [1, 3]))

# %% [markdown]
# So `e2` was not safe in step c.
#
# **Step e, instead of step d.** Go back to step c. This time, broker 1 stays alive until brokers 2
# and 3 have copied `e4` too.

# %%
show_logs("e. A majority has e4", five([1, 2, 4], [1, 2, 4], [1, 2, 4], [1], [1, 3]))

# %% [markdown]
# Now three logs end in epoch 4. These three voters refuse broker 5, so it cannot win. The record
# `e4` is safe, and so are all records before it.
#
# So **a new leader commits nothing until a majority has the first record of its own epoch**. This
# is why `campaign` writes a record at once. Otherwise, old records would have to wait for the next
# write.
#
# The next cell builds the leader of step c. `follower.end_offset` says how much of the leader's log
# a follower has. The function only counts the copies of `e2`:


# %%
def count_copies_of_e2(self):
    copies = 1  # the leader's own
    for follower in self.followers.values():
        if follower.end_offset >= 2:
            copies += 1
    if copies >= 3:
        self.commit(2)


raft = lead(Run(kafka), voters=5, epochs=[1, 2, 4])  # a leader with these three records
for broker_id, end in (2, 2), (3, 2), (4, 1):
    raft.followers[broker_id].end_offset = end
print("the followers' ends:", [follower.end_offset for follower in raft.followers.values()])
print("the leader's end:", raft.log.end_offset, " its epoch starts at offset", raft.epoch_start)
count_copies_of_e2(raft)
show_logs("The leader commits e2, which step d erases", {"broker 1": raft})

# %% [markdown]
# **Goal.** As the leader, raise the high watermark as far as is safe.
#
# **Promise.**
#
# - **Stage 1: commit what a majority has.** Find the highest end offset that more than half of all
#   voters have reached. The leader is a voter too. There may be any number of voters, even one.
# - **Stage 2: wait for a record of your own epoch.** Commit nothing until a majority has the record
#   at the offset `self.epoch_start`.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.log.end_offset` | the offset after your last record |
# | `self.followers.values()` | your notes on each other voter |
# | `follower.end_offset` | how much of your log it has, or -1 until it has fetched |
# | `self.epoch_start` | the offset of the first record of your own epoch |
# | `self.commit(offset)` | raises the high watermark, and ignores a lower offset such as -1 |


# %%
def advance(self: Raft):
    # your code
    ...


check("Raft.advance", advance)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Sort the ends: 5, 4, 3, 1, 1. Which index has the answer? Which index has it with four voters? For
# stage 2, note that a log that ends at 2 does not have the record at offset 2.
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
# ## Task 5 · Optional: `Raft.enter`: change the role
#
# This task takes about 25 more minutes. You have called `enter` for each change of role. It tells
# the rest of the broker about the new role. It also writes the epoch and the vote to a file, which
# a restart reads. Here are its tools:

# %%
run = Run(kafka)
raft = start(run, brokers=1)
with run.hosts[1].entered():
    raft.heard_at = raft.broker.now  # restarts the timer of 2 seconds
    raft.broker.emit("quorum_role", role="Follower", epoch=9, leader=2)  # for the pictures
    state = replace(raft.state, leader=2, leader_epoch=9)  # a copy, with two fields changed
    raft.become(state)  # sets raft.state, and begins to fetch from that leader
    raft.broker.files.replace(VOTE_FILE, json.dumps([9, 2]).encode())  # the epoch and the vote
print("leader:", raft.state.leader, " hears it:", raft.hears_leader())
print("the file has:", raft.broker.files.read(VOTE_FILE))
print("still unchanged: epoch", raft.epoch, "and voted_for", raft.voted_for)

# %% [markdown]
# **The hard case** is a new role in the same epoch. Most calls of `enter` have `vote=None`. That
# means "no new vote". It does not mean "forget your vote":

# %%
show_case("B7.forgotten")

# %% [markdown]
# The next function makes that mistake. It calls the right `enter`, but then writes its arguments to
# the file.


# %%
def store_the_arguments(self, role, epoch, leader=NOBODY, vote=None):
    Raft.enter(self, role, epoch, leader, vote)
    self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())
    print(f"  as {role}, it stores {[epoch, vote]}")


broken = my_kafka()
broken.raft.Raft.enter = store_the_arguments
run = Run(broken)
start(run, brokers=1)
print("it votes for 2 in epoch 5:", vote(run, candidate=2, epoch=5).vote_granted)
run.sim.run(2_500)
run.hosts[1].crash()
run.hosts[1].restart()
run.sim.run(10)
print("it votes for 3 in epoch 5:", vote(run, candidate=3, epoch=5).vote_granted)

# %% [markdown]
# `"Unattached"` is the role of a voter that has learned of a new epoch, but knows no leader. Your
# function can treat all roles alike.
#
# **Goal.** Take a role in `epoch`, which is your current epoch or a later one.
#
# **Promise.**
#
# - **Stage 1: take the role.** Set `self.epoch`, restart the timer, and emit the event. Call
#   `become` with a state that has this leader and this epoch. Do all that in each call, even if the
#   leader is the same as before, or is `NOBODY`.
# - **Stage 2: remember the vote.** A later epoch clears `self.voted_for` to None. If the call has a
#   `vote`, that becomes your vote. Nothing else changes your vote.
# - **Stage 3: survive a crash.** When `enter` returns, the file has your epoch and your vote. A
#   crash can come at any moment, so write both in one step.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.epoch`, `self.voted_for` | your epoch; your vote in it, or None |
# | `self.heard_at`, `self.broker.now` | when the timer was restarted; the time |
# | `self.broker.emit("quorum_role", role=…, epoch=…, leader=…)` | emits the event |
# | `replace(self.state, leader=…, leader_epoch=…)` | returns a changed copy |
# | `self.become(state)` | sets `self.state`, and begins to lead or follow |
# | `self.broker.files.replace(VOTE_FILE, data)` | puts these bytes on disk, in one step |


# %%
def enter(self: Raft, role: str, epoch: int, leader: int = -1, vote: int | None = None):
    # your code
    ...


check("Raft.enter", enter)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Compare `epoch` with `self.epoch` before you overwrite `self.epoch`. In which two cases must the
# file change?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `epoch` is later, or if there is a `vote`, set `self.epoch` and `self.voted_for`, and write
# both to the file.
# 2. In every call, set `self.heard_at` to now, and emit the event.
# 3. Call `self.become` with a copy of the state that has the new leader and epoch.
# </details>

# %%
show_tiny("Raft.enter", folded=True)

# %% [markdown]
# ## Your election
#
# These voters use the functions that `check` has accepted. Kill the leader, and follow the election
# step by step.

# %%
kafka = my_kafka()
print(kafka)
Election(kafka=kafka)

# %% [markdown]
# In the next run, the leader is alive, but cut off for five seconds. Press **replay**. The other
# voters elect a new leader. The old leader gives up its role, or *resigns*, because no majority
# fetches from it.

# %%
run = Run(kafka)
start(run, brokers=3)
leader, follower = elect(run)
run.sim.run(2_000)
for host in run.hosts.values():
    if host is not leader:
        run.sim.cut(leader.name, host.name)
run.sim.run(5_000)
run.sim.heal()
run.sim.run(2_000)
Election(run.sim, title="The leader is cut off")

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **Snapshots** keep the metadata log short
#   ([engine/raft/snapshots.py](../../minikafka/engine/raft/snapshots.py)).
# - **Only a few nodes vote**, usually three or five, and voters can be replaced
#   ([engine/raft/reconfiguration.py](../../minikafka/engine/raft/reconfiguration.py)).
# - **A winner announces itself**, and the voters wait for that. Your voters follow their candidate
#   at once ([tiny/raft.py](../../minikafka/tiny/raft.py)).
#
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
#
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
# **Next:** [B8 · Failover: no order is lost](8_failover.ipynb)
