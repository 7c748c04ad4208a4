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
# # B5 · The coordinator: sharing the work
#
# Two billing services, A and B, share the shop's orders, until B crashes. This coordinator does not
# watch its members. Run the two collapsed cells. Who bills B's customers now?

# %% jupyter={"source_hidden": true}
# The shop, and the names that your functions use
import minikafka as mk
from minikafka.lab import check, my_kafka, show_case, show_map
from minikafka.lab.build_kafka import whose_functions
from minikafka.node import MS
from minikafka.tiny.coordinator import COMPLETING, EMPTY, PREPARING, STABLE, Coordinator, Group
from minikafka.viz import Groups
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import sync_group


async def sell(app):
    shop = app.producer()
    for number, order in enumerate([b"tea", b"cake", b"soup", b"pie", b"bun", b"jam"] * 2):
        await shop.send("orders", order, partition=number % 2)
        await app.sleep(1_500)


async def bill(app):
    settings = {"auto_offset_reset": "earliest", "session_timeout_ms": 6_000}
    consumer = app.consumer(group_id="billing", heartbeat_interval_ms=1_000, **settings)
    consumer.subscribe("orders")
    while True:
        if await consumer.poll(timeout_ms=500):
            consumer.commit_async()


# %% jupyter={"source_hidden": true}
# The run, with a coordinator that does not watch its members
def b_crashes(kafka):
    sim = mk.Simulator(seed=7)
    kafka.cluster(sim, brokers=1, num_partitions=2)
    sim.process(sell, "shop")
    sim.run(500)
    sim.process(bill, "A")
    b = sim.process(bill, "B")
    sim.run(5_000)
    b.kill()
    sim.run(13_000)
    return sim


async def do_nothing(self, name):
    pass


careless = my_kafka(quiet=True)
careless.coordinator.Group.watch = do_nothing
Groups(b_crashes(careless), title="Nobody notices that B is dead")

# %% [markdown]
# **You need:** chapter [09](../09_groups.ipynb), and `await` from [B2](2_broker.ipynb). **Time:**
# 100 minutes, in two sittings.
#
# Four orders get no bill, because the dead B keeps its partition for ever. For A to take over, the
# coordinator has to know how far B had come, notice that B is dead, gather the remaining members,
# and give them their partitions. Those are your four tasks.
#
# You saw an eager rebalance in the chapter. Inside the coordinator, it takes the group through
# these states, which are constants in the code. The group also counts its rebalances, and that
# number is its *generation*.
#
# | state | what the members do |
# |---|---|
# | `PREPARING` | Each finishes its records, gives up its partitions, and sends JoinGroup. |
# | `COMPLETING` | A new generation has begun. Each asks for its new partitions with SyncGroup. |
# | `STABLE` | They read. |
# | `EMPTY` | There are none. |
#
# In a healthy rebalance, each member sends two requests. With *JoinGroup*, it says that it has
# stopped reading. The response names one member as the *leader*, which then runs the assignor. With
# *SyncGroup*, the leader sends its *plan*, and each member asks for its *share* of that plan.

# %%
show_case("B5.healthy")

# %% [markdown]
# ## Task 1 · `Coordinator.commit_offset`: save the progress
#
# A commit arrives, and `asked` has its offset for one partition. That partition's next owner must
# begin at the right order. So when your function ends, the offset is either safe in the log, or you
# have refused it with an error.
#
# The coordinator does not know which member has which partition. It can answer `UNKNOWN_MEMBER_ID`
# ("I do not know you"), `ILLEGAL_GENERATION` ("you have missed a rebalance") or
# `REBALANCE_IN_PROGRESS` ("not now"). If several fit, take the first in this list. An
# administrator's tool can commit too, to make the group read old orders again. It is no member, and
# sends the generation -1.
#
# Write the simplest version first, and let the check show you what it lacks.
#
# | you may use | what it is |
# |---|---|
# | `await self.store_offset(request.group_id, topic, index, asked)` | waits until it is safe |
# | `self.group(request.group_id)` | has `generation`, `state`, and `members`, a dict by name |
# | `request.member_id`, `request.generation_id_or_member_epoch` | the sender, and its generation |
# | `KafkaError(ErrorCode.ILLEGAL_GENERATION)` | an error to raise |


# %%
async def commit_offset(self: Coordinator, request, topic, index, asked):
    # your code
    ...


check("Coordinator.commit_offset", commit_offset)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Go through the four states. In each of them, who can still own a partition?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Look up the group. If it is `EMPTY` and the generation is -1, skip step 2.
# 2. Refuse a sender that is not a member, then one with another generation, and then anybody in the
#    state `COMPLETING`.
# 3. Store the offset. If that raises an error, do not catch it.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def commit_offset(self, request, topic, index, asked):
#     group = self.group(request.group_id)
#     generation = request.generation_id_or_member_epoch
#     is_allowed_tool = generation < 0 and group.state == EMPTY
#     if not is_allowed_tool:
#         if request.member_id not in group.members:
#             raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
#         if generation != group.generation:
#             raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
#         if group.state == COMPLETING:
#             raise KafkaError(ErrorCode.REBALANCE_IN_PROGRESS)
#     await self.store_offset(request.group_id, topic, index, asked)
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def commit_offset(self, request, topic, index, asked):
#     await self.store_offset(request.group_id, topic, index, asked)
# ```
#
# > Stage 1 holds. Still to do: in stage 2, the commit of a member that waits for its partitions
# > gets success instead of REBALANCE_IN_PROGRESS.
# </details>
#
# A commit can come from somebody who no longer has the partition. In the diagram, that makes the
# next owner bill five orders again. Nobody has a partition in `COMPLETING` either. But in
# `PREPARING`, the members still have theirs, and you need their last commits. A tool must wait
# until the group is empty, because a running member would overwrite its offset.

# %%
show_case("B5.late")

# %% [markdown]
# ## Task 2 · `Group.watch`: expel a silent member
#
# The coordinator starts `watch` once for each new member. From then on, a dead member must be
# expelled within 100 ms after its session has timed out, but a rebalance must not cost the group
# its healthy members. A member can also leave by itself.
#
# | you may use | what it is |
# |---|---|
# | `self.members[name]` | the `member`; each JoinGroup puts a new object here |
# | `member.heard_at`, `self.broker.now` | its last sign of life, and the time, in microseconds |
# | `member.request.session_timeout_ms`, `MS` | its timeout; 1000, the microseconds in a ms |
# | `member.has_joined` | true while it waits, in silence, for the response to JoinGroup |
# | `await self.broker.sleep(ms)` | pauses this function |
# | `await self.leave(name)` | removes it from `self.members`, and begins a rebalance |


# %%
async def watch(self: Group, name):
    # your code
    ...


check("Group.watch", watch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What can have changed while you slept? And when does a healthy member send no heartbeats?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. While `name` is in `self.members`, look the member up.
# 2. Compute its silence in ms. Count it as 0 if the member waits in JoinGroup.
# 3. If some of the timeout is left, sleep that long, but at least 1 ms. Otherwise expel the member.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def watch(self, name):
#     while name in self.members:
#         member = self.members[name]
#         silence_ms = 0 if member.has_joined else (self.broker.now - member.heard_at) / MS
#         left_ms = member.request.session_timeout_ms - silence_ms
#         if left_ms > 0:
#             await self.broker.sleep(max(left_ms, 1))
#         else:
#             await self.leave(name)
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def watch(self, name):
#     while name in self.members:
#         member = self.members[name]
#         if self.broker.now - member.heard_at >= member.request.session_timeout_ms * MS:
#             await self.leave(name)
#         await self.broker.sleep(50)
# ```
#
# > 2 stages hold. Still to do: in stage 3, B has sent JoinGroup, but is expelled.
# >
# > The story: B waits for 1.5 s until A has joined too. B sends no heartbeats, neither then nor
# > later.
# </details>
#
# Silence does not always mean death. A member that has sent JoinGroup waits quietly for the
# response, and that depends on the slowest member. So if you count that time, you expel the
# quickest ones.

# %%
show_case("B5.waiting")

# %% [markdown]
# ## Break
#
# Your coordinator stores offsets, and notices a dead member. Next comes the rebalance itself. When
# you return, run all cells above this one.

# %% [markdown]
# ## Task 3 · `Group.begin_generation`: end the old generation
#
# Your function starts whenever the group enters `PREPARING`. When it ends, the group must be in its
# next generation and state, and `self.members` must have only members that have given up their old
# partitions. Members can come and go meanwhile, and there may be none. You may change that dict
# yourself.
#
# | you may use | what it is |
# |---|---|
# | `self.generation` | when it changes, each waiting JoinGroup gets its response |
# | `self.state`, `self.members`, `member.heard_at`, `self.broker.now` | as before |
# | `member.has_joined` | JoinGroup sets it, and only your function clears it |
# | `member.request.rebalance_timeout_ms` | the consumer's `max.poll.interval.ms` |
# | `await self.broker.wait(condition, ms)` | waits until `condition()` is true; `ms` is optional |


# %%
async def begin_generation(self: Group):
    # your code
    ...


check("Group.begin_generation", begin_generation)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# How does a member tell you that it has stopped reading, and what if it never does? Then think of
# your `watch`: what does it see just after a long wait?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Wait until all members have joined, at most for the longest rebalance timeout. Read
#    `self.members` inside the condition, so that it sees each change.
# 2. Keep only the members that have joined.
# 3. For each of them, set `has_joined` to False, and `heard_at` to now.
# 4. Add 1 to the generation. The state becomes `COMPLETING`, or `EMPTY` if nobody is left.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def begin_generation(self):
#     timeouts = [each.request.rebalance_timeout_ms for each in self.members.values()]
#
#     def is_complete():
#         return all(each.has_joined for each in self.members.values())
#
#     await self.broker.wait(is_complete, max(timeouts, default=0))
#     self.members = {name: each for name, each in self.members.items() if each.has_joined}
#     for member in self.members.values():
#         member.has_joined = False
#         member.heard_at = self.broker.now
#     self.generation += 1
#     self.state = COMPLETING if self.members else EMPTY
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def begin_generation(self):
#     await self.broker.wait(lambda: all(each.has_joined for each in self.members.values()))
#     for member in self.members.values():
#         member.has_joined = False
#     self.generation += 1
#     self.state = COMPLETING if self.members else EMPTY
# ```
#
# > 3 stages hold. Still to do: in stage 4, generation 3 must begin now, but C's JoinGroup has no
# > response.
# >
# > The story: A and C have a rebalance timeout of 2 s, and join. B has 3 s, and only sends
# > heartbeats.
# </details>
#
# A consumer sends its heartbeats in the background, even while its program hangs. So `watch` keeps
# it, and the whole group waits. That is why there is a second timeout, after which the group goes
# on without that member. It takes the longest one, so that everybody gets the time that they have
# asked for. The others have been silent for all that time, so their sessions have to begin again.

# %%
show_case("B5.stuck")

# %% [markdown]
# ## Task 4 · `Group.sync`: hand out the partitions
#
# The leader's SyncGroup brings the plan, with a share for each member. The members' requests arrive
# in any order. Each must get its share of this generation, or an error, so that no partition has
# two owners. The plan may be empty, and a member that it leaves out gets `b""`.
#
# | you may use | what it is |
# |---|---|
# | `request.member_id`, `request.generation_id` | the sender's name and generation |
# | `request.assignments` | the plan: items with `member_id`, and the share as `assignment` |
# | `self.leader`, `self.assignments` | a name; a dict for the shares, which only you change |
# | `self.state` | only your function makes it `STABLE` |
# | `await self.broker.wait(condition)` | as before; the condition must not raise |
# | `self.hear(name, generation)` | raises the right error if the member must join again |
# | `sync_group.SyncGroupResponse(assignment=share)` | what you return |


# %%
async def sync(self: Group, request):
    # your code
    ...


check("Group.sync", sync)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What can you tell a member that asks before the leader? And in which two ways can `COMPLETING`
# end?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Call `hear`.
# 2. If the leader asks in the state `COMPLETING`, replace `self.assignments`, and set the state.
# 3. Wait until the state is not `COMPLETING`.
# 4. Call `hear` again, and respond.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def sync(self, request):
#     name = request.member_id
#     self.hear(name, request.generation_id)
#     if self.state == COMPLETING and name == self.leader:
#         self.assignments = {each.member_id: each.assignment for each in request.assignments}
#         self.state = STABLE
#     await self.broker.wait(lambda: self.state != COMPLETING)
#     self.hear(name, request.generation_id)  # a new rebalance may have begun
#     return sync_group.SyncGroupResponse(assignment=self.assignments.get(name, b""))
# ```
# </details>

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def sync(self, request):
#     name = request.member_id
#     if name == self.leader:
#         self.assignments = {each.member_id: each.assignment for each in request.assignments}
#         self.state = STABLE
#     await self.broker.wait(lambda: self.state == STABLE)
#     return sync_group.SyncGroupResponse(assignment=self.assignments.get(name, b""))
# ```
#
# > 2 stages hold. Still to do: in stage 3, A's SyncGroup gets the share "1" instead of the share
# > "0".
# >
# > The story: A, the leader, sends two different plans in one generation.
# </details>
#
# If the leader sends a second plan, some members may already be following the first, so a partition
# could get two owners. Stage 4 has the opposite trouble: no plan comes at all. The group can change
# during any `await`, so what you checked before the wait has to be checked again after it.

# %%
show_case("B5.overtaken")

# %% [markdown]
# ## Two questions
#
# **1.** Why must all members join before any gets its partitions?
#
# <details><summary>Answer</summary>
#
# A join says that the member has stopped reading. A member that has not joined may still read its
# old partition. If another member got that partition now, it would have two readers.
# </details>

# %% [markdown]
# **2.** A member pauses, is expelled, wakes up, and writes a bill. What can the coordinator
# prevent?
#
# <details><summary>Answer</summary>
#
# It refuses the member's commit, which would overwrite the next reader's progress. But it never
# sees the bill. The next reader gets the same order, so that bill is written twice.
# </details>
#
# ## Your coordinator
#
# Run this cell to repeat the first run with your functions. This time, B is expelled after six
# seconds, and A continues at B's last commit. To stop and kill consumers yourself, run
# `Groups(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = b_crashes(kafka)
whose_functions(kafka, "B5")
Groups(sim, title="A takes over")

# %%
show_map("B5")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **Many coordinators**, which also store the members
#   ([engine/group/shard.py](../../minikafka/engine/group/shard.py)).
# - **A member that waits in SyncGroup is not expelled** for its silence. The tiny Kafka expels it,
#   and it must join again.
# - **A newer protocol**, in which a rebalance does not stop the whole group
#   ([engine/group/consumer.py](../../minikafka/engine/group/consumer.py)).
# </details>

# %% [markdown]
# **Next:** [B6 · Partitions: three copies](6_partitions.ipynb)
