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
# **You need:** [B1](1_segments.ipynb), and `await` from [B2](2_broker.ipynb). **Time:** 105
# minutes, in two sittings.
#
# A topic has one or more logs, its [partitions](../glossary.ipynb#partition). The consumers of a
# [group](../glossary.ipynb#group) share them, so that each partition has one reader. One broker,
# the [coordinator](../glossary.ipynb#coordinator), keeps the list of the group's *members*. You
# write four of its functions, for Kafka's *classic* group protocol.

# %%
from minikafka.lab import ask, check, my_kafka, show_case, show_map
from minikafka.lab.build_kafka import Run, batch, start_pair
from minikafka.node import MS
from minikafka.tiny.coordinator import COMPLETING, EMPTY, PREPARING, STABLE, Coordinator, Group
from minikafka.viz import Groups, Offsets
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import offset_commit, sync_group

kafka = my_kafka()
show_map("B5")

# %% [markdown]
# ## Without this piece
#
# Two consumers without a group write a bill for each order that they read. There are 8 orders.

# %%
run = Run(kafka)  # a simulator with a client
run.start()  # starts one broker
run.create()  # creates the topic "orders"
run.produce(batch(8))
for name in "a", "b":
    reader = kafka.Consumer(run.sim, "broker-1:9092", "orders", name, auto_offset_reset="earliest")
    reader.poll(1_000)
ask("B5.bills", Offsets(run.sim, title="Without a group"))

# %% [markdown]
# ## How a group changes
#
# A consumer that crashes cannot say goodbye. So each member regularly sends a *heartbeat*, a
# request that means "I am alive". If a member is silent for its whole *session timeout*, the
# coordinator *expels* it: it removes the member from the group.
#
# When a member comes or goes, the group divides the partitions again. This is a *rebalance*, in
# which all members must join the group again. The group counts its rebalances, and that number is
# its *generation*. A rebalance goes through the first three of these states:
#
# | state | what happens |
# |---|---|
# | `PREPARING` | Each member finishes its records, and then sends the request JoinGroup. |
# | `COMPLETING` | A new generation has begun. Each member asks for its partitions with SyncGroup. |
# | `STABLE` | The members read their partitions. |
# | `EMPTY` | The group has no members. |
#
# The helper `pair` makes a group with two members, `a` and `b`, whose requests we send by hand.
# This cell plays one rebalance. `a` decides who reads what (task 4), so its SyncGroup ends the
# rebalance:


# %%
def pair(kafka):
    run = Run(kafka)
    a, b = start_pair(run)  # the group "g" is now COMPLETING, in generation 2
    coordinator = run.hosts[1].node.parts[0]  # the part of broker 1 that handles groups
    return coordinator, coordinator.group("g"), a, b


coordinator, group, a, b = pair(kafka)
names = {PREPARING: "PREPARING", COMPLETING: "COMPLETING", STABLE: "STABLE"}
a.join()
print("a has sent JoinGroup:", names[group.state], "in generation", group.generation)
b.join()
print("b has sent JoinGroup:", names[group.state], "in generation", group.generation)
a.generation = group.generation  # the response tells a member its new generation
a.sync()
print("a has sent SyncGroup:", names[group.state], "in generation", group.generation)

# %% [markdown]
# ## Task 1 · `Coordinator.commit_offset`: save the progress
#
# A member saves its progress: it sends the offset of the next record that it will read. The
# coordinator stores that offset in a log, and the partition's next reader starts there. Kafka calls
# this a *commit*. It is a second meaning of the word, besides B2's committed record.
#
# **The hard case** is a commit from a member that has lost its partition, and does not know that
# yet:

# %%
show_case("B5.late")

# %% [markdown]
# The next cell plays that case. Each commit carries its sender's generation, and the function below
# wrongly accepts an earlier one. A request can commit several partitions, and `asked` is its entry
# for one of them.


# %%
async def trusting(self, request, topic, index, asked):
    group = self.group(request.group_id)
    generation = request.generation_id_or_member_epoch
    if generation > group.generation:
        raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
    await self.store_offset(request.group_id, topic, index, asked)
    is_member = request.member_id in group.members
    print("stored", asked.committed_offset, "from generation", generation, "- member:", is_member)


coordinator, group, a, b = pair(kafka)
a.beat(for_ms=1_200)  # only a sends heartbeats, so b is expelled
a.join()
a.generation = group.generation
a.sync()
for sender, offset in (a, 8), (b, 3):
    request = offset_commit.OffsetCommitRequest("g", sender.generation, sender.id)
    asked = offset_commit.OffsetCommitRequestPartition(committed_offset=offset)
    work = trusting(coordinator, request, "orders", 0, asked)
    sender.run.begin(work, broker=1)  # awaits it inside the broker

# %% [markdown]
# The next reader would start at 3, and write the bills 3 to 7 again.
#
# But do not refuse too much. In `PREPARING`, a member still has its partitions, and commits for the
# last time before it joins. In `COMPLETING`, no member has its new partitions yet, so refuse
# commits then.
#
# **Goal.** Store the offset in `asked`, or raise a `KafkaError`.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: store the offset.** Return only when it is safe in the log. If storing raises an
#   error, do not catch it.
# - **Stage 2: refuse a sender without partitions.** Store nothing, and raise the first error that
#   applies. A sender that is not a member gets `UNKNOWN_MEMBER_ID`. A member with a wrong
#   generation gets `ILLEGAL_GENERATION`. In `COMPLETING`, the error is `REBALANCE_IN_PROGRESS`.
# - **Stage 3: let a tool commit.** An administrator's tool can set the offset, so that the group
#   reads old orders again. A tool is not a member, and sends the generation -1. Accept its commit,
#   but only while the group is `EMPTY`.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.group(request.group_id)` | the group, with `members`, `generation` and `state` |
# | `request.member_id`, `request.generation_id_or_member_epoch` | the sender, and its generation |
# | `await self.store_offset(request.group_id, topic, index, asked)` | returns when it is safe |
# | `KafkaError(ErrorCode.ILLEGAL_GENERATION)` | an error to raise |


# %%
async def commit_offset(self: Coordinator, request, topic, index, asked):
    # your code
    ...


check("Coordinator.commit_offset", commit_offset)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# You need three `if` statements that raise, and one more around them for the tool.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Look up the group.
# 2. If the generation is -1 and the group is `EMPTY`, skip step 3.
# 3. Test the member, the generation and the state, in that order.
# 4. Store the offset.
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
# ## Task 2 · `Group.watch`: expel a silent member
#
# The coordinator expels a member that has been silent for its whole session timeout. But silence
# does not always mean death. In a rebalance, each member sends JoinGroup, and gets the response
# only when all members have joined.
#
# **The hard case** is a member that waits for that response. Below, the session timeout is 1000 ms,
# and the coordinator makes a mistake:

# %%
show_case("B5.waiting")

# %% [markdown]
# The next cell plays that case with the right `watch`, so `b` stays. The coordinator gives each
# member a name, and keeps notes under that name. The clock counts microseconds, and `MS` is 1000.


# %%
coordinator, group, a, b = pair(kafka)  # in your function, `group` is `self`
b.join()  # b sends JoinGroup
a.beat(for_ms=1_500)  # a sends a heartbeat every 100 ms
member = group.members[b.id]
print("b is called", b.id, "and may be silent for", member.request.session_timeout_ms, "ms")
print("b has been silent for", (group.broker.now - member.heard_at) / MS, "ms")
print("b waits in JoinGroup:", member.has_joined)

# %% [markdown]
# The coordinator calls `watch` once for each new member. The version below is only a timer, so it
# expels even a member that sends heartbeats. Each call of `my_kafka()` makes a new copy of the
# code, so we can replace a method in one copy without harm.


# %%
async def only_a_timer(self, name):
    await self.broker.sleep(self.members[name].request.session_timeout_ms)
    await self.leave(name)


broken = my_kafka()
broken.coordinator.Group.watch = only_a_timer
coordinator, group, a, b = pair(broken)
print("a's last heartbeat gets", a.beat(for_ms=1_500))

# %% [markdown]
# **Goal.** Watch one member for as long as `name` is in `self.members`.
#
# **Promise.**
#
# - **Stage 1: expel a silent member.** Do that when its silence reaches its session timeout, or at
#   most 100 ms later. Use a loop that sleeps, and read `self.members` again after each sleep. The
#   member may have left. Also, each join replaces `self.members[name]` with a new object.
# - **Stage 2: keep a member that waits.** A member is never expelled while it waits in JoinGroup.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.members` | a dict from a name to the notes on that member |
# | `member.heard_at`, `self.broker.now` | its last sign of life, and the time, in microseconds |
# | `member.request.session_timeout_ms` | how long it may be silent |
# | `member.has_joined` | true only while it waits in JoinGroup |
# | `await self.broker.sleep(ms)` | pauses this function |
# | `await self.leave(name)` | expels the member, and begins a rebalance |


# %%
async def watch(self: Group, name):
    # your code
    ...


check("Group.watch", watch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# A member may be silent for 1000 ms, and has been silent for 300 ms. How long can you sleep before
# you must look again?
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
# ## Break
#
# Your coordinator stores offsets, and notices a dead member. Next comes the rebalance itself. When
# you return, run all cells above this one.

# %% [markdown]
# ## Task 3 · `Group.begin_generation`: wait for all members
#
# The coordinator calls your function when the state `PREPARING` begins. The function waits until
# all members have sent JoinGroup, and then adds 1 to the generation. At that moment, the
# coordinator responds to the waiting requests.
#
# **The hard case** is a member that never joins. A consumer sends its heartbeats in the background,
# even while its program hangs. So `watch` does not expel it.

# %%
show_case("B5.stuck")

# %% [markdown]
# Each member therefore has a second limit, its *rebalance timeout*: how long it may take to join.
# But the group must not give up too early. This function goes on after 100 ms, and keeps all
# members:


# %%
async def impatient(self):
    await self.broker.wait(lambda: False, 100)  # never true, so the wait ends after 100 ms
    self.generation += 1
    self.state = COMPLETING if self.members else EMPTY


broken = my_kafka()
coordinator, group, a, b = pair(broken)
broken.coordinator.Group.begin_generation = impatient
joining = a.join()
b.beat(for_ms=200)
member = group.members[b.id]
print("b may take", member.request.rebalance_timeout_ms, "ms. It has joined:", member.has_joined)
print("after 200 ms, a already has", joining.outcome)

# %% [markdown]
# `b` has not joined, so it may still be reading. If `a` now gets the same partition, both would
# write the same bills.
#
# **Goal.** End the state `PREPARING`, and begin the next generation.
#
# **Promise.**
#
# - **Stage 1: wait for all members.** Members can come and go during the wait. When all have
#   joined, add 1 to the generation. Set the state to `COMPLETING`, or to `EMPTY` if no member is
#   left. Set each `has_joined` back to False, for the next rebalance.
# - **Stage 2: limit the wait.** Wait at most for the longest rebalance timeout among the members.
#   Then keep only the members that have joined. Members are silent while they wait, so always set
#   their `heard_at` to now after the wait. Otherwise `watch` could expel them.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.members` | as in task 2; it may be empty from the start |
# | `member.has_joined`, `member.heard_at`, `self.broker.now` | as in task 2 |
# | `self.generation`, `self.state` | a number; one of the four states |
# | `await self.broker.wait(condition)` | waits until `condition()` is true |
# | `await self.broker.wait(condition, ms)` | the same, but at most for `ms` |
# | `member.request.rebalance_timeout_ms` | how long the member may take to join |


# %%
async def begin_generation(self: Group):
    # your code
    ...


check("Group.begin_generation", begin_generation)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Read `self.members` inside your condition, so that it sees each change. For an empty group,
# `all([])` is True, and `max([], default=0)` is 0.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Wait until all members have joined, at most for the longest timeout.
# 2. Keep only the members that have joined.
# 3. For each of them, set `has_joined` to False, and `heard_at` to now.
# 4. Set the generation and the state.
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
# ## Task 4 · `Group.sync`: hand out the partitions
#
# One member, the group's *leader*, decides who reads which partition. (It is a consumer, and not a
# partition's leader.) Its *plan* has a *share* for each member. The code calls a share an
# `assignment`. For the coordinator, a share is just bytes.
#
# In the state `COMPLETING`, each member asks for its share with a SyncGroup request. The leader's
# request also brings the plan. Below, `b` asks before the leader, and the function does not wait:


# %%
async def hasty(self, request):
    sender = "the leader" if request.member_id == self.leader else "another member"
    print(sender, "asks in generation", request.generation_id)
    for each in request.assignments:
        self.assignments[each.member_id] = each.assignment
    self.state = STABLE
    return sync_group.SyncGroupResponse(assignment=self.assignments.get(request.member_id, b""))


broken = my_kafka()
broken.coordinator.Group.sync = hasty
coordinator, group, a, b = pair(broken)
print("b gets", b.sync().value.assignment)  # `value` is the response
plan = {a.id: b"partition 0", b.id: b"partition 1"}
print("a gets", a.sync(**plan).value.assignment)  # its request has the plan

# %% [markdown]
# `b` gets an empty share, so nobody reads partition 1. `b` must wait for the plan.
#
# **The hard case** is a rebalance that begins during that wait:

# %%
show_case("B5.overtaken")

# %% [markdown]
# Now `b` needs an error, which tells it to join again. The method `hear` raises such an error for
# an unknown member, for a wrong generation, and in the state `PREPARING`:

# %%
coordinator, group, a, b = pair(kafka)
group.hear(b.id, 2)  # b is a member of generation 2, so this raises nothing
a.join()  # a new rebalance begins
try:
    group.hear(b.id, 2)
except KafkaError as error:
    print("now b gets", error.code.name)

# %% [markdown]
# **Goal.** Respond with the sender's share, or with `b""` if the plan has none for it.
#
# **Promise.**
#
# - **Stage 1: pass on the leader's plan.** The leader's request stores the plan, and makes the
#   group `STABLE`. The other members wait for that.
# - **Stage 2: keep one plan for each generation.** In `COMPLETING`, `self.assignments` still has
#   the plan of the previous generation. The leader's first plan replaces all of it. Ignore a second
#   plan, because members may already use the first.
# - **Stage 3: refuse a member that must join again.** Call `hear` before you store anything, and
#   again after the wait. The wait must also end when a new rebalance begins. Do not call `hear`
#   inside the wait's condition, because a condition must not raise.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `request.member_id`, `request.generation_id` | the sender's name and generation |
# | `request.assignments` | the plan: a list whose items have `member_id` and `assignment` |
# | `self.leader`, `self.assignments` | the leader's name; a dict from a name to a share |
# | `self.state`, `await self.broker.wait(condition)` | as in task 3 |
# | `self.hear(name, generation)` | raises an error if the member must join again |
# | `sync_group.SyncGroupResponse(assignment=share)` | the response |


# %%
async def sync(self: Group, request):
    # your code
    ...


check("Group.sync", sync)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# `COMPLETING` can end in two ways: with `STABLE`, or with `PREPARING`. Your wait must end in both
# cases.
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
# ## Your group
#
# Press **kill a consumer**. Nobody reads its partition until `watch` expels that consumer.

# %%
kafka = my_kafka()
print(kafka)
Groups(kafka=kafka)

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **Many coordinators**, which also store the members
#   ([engine/group/shard.py](../../minikafka/engine/group/shard.py)).
# - **A member that waits in SyncGroup is not expelled** for its silence. The tiny Kafka expels it,
#   and it must join again.
# - **A newer protocol**, in which a rebalance does not stop the whole group
#   ([engine/group/consumer.py](../../minikafka/engine/group/consumer.py)).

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
#
# **2.** A member pauses, is expelled, wakes up, and writes a bill. What can the coordinator
# prevent?
#
# <details><summary>Answer</summary>
#
# It refuses the member's commit, which would overwrite the next reader's progress. But it never
# sees the bill. The next reader gets the same order, so that bill is written twice.
# </details>

# %% [markdown]
# **Next:** [B6 · Partitions: three copies](6_partitions.ipynb)
