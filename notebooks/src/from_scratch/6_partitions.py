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
# # B6 · Partitions: three copies
#
# **You need:** [B1](1_segments.ipynb), and `await` from [B2](2_broker.ipynb). **Time:** 145
# minutes, in three sittings.
#
# A [partition](../glossary.ipynb#partition) is one log of a topic. It has copies, its
# [replicas](../glossary.ipynb#replica), on several brokers. One replica is the *leader*, and takes
# the writes. The others are *followers*, and copy the leader's log. You first write three functions
# of the leader, and then two of a follower.

# %%
from minikafka import Link
from minikafka.lab import ask, check, my_kafka, show_case, show_logs, show_map, show_tiny
from minikafka.lab.build_kafka import Run, batch, lone_replica
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.tiny.partitions import Follower, Replica
from minikafka.viz import Replication
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.fetch import EpochEndOffset, PartitionData

kafka = my_kafka()
show_map("B6")

# %% [markdown]
# ## Without this piece
#
# The only broker acknowledges three orders in one batch. Then its disk changes one byte. A batch
# has one checksum, and a restart keeps only intact batches.

# %%
run = Run(kafka)  # a simulator with a client
run.start()  # starts one broker
run.create()  # creates the topic "orders"
run.produce(batch(3))
run.hosts[1].crash()
run.hosts[1].files.rot("orders-0/00000000000000000000.log", 65)  # changes byte 65
run.hosts[1].restart()
run.sim.run(100)
ask("B6.rot", f"The log has {len(run.records())} records.")

# %% [markdown]
# ## Task 1 · `Replica.advance`: commit what is safe
#
# From now on, three brokers have the partition. Copying takes time, so their logs can differ in
# length. Below, broker 3 is paused after two orders, and three more orders come.
#
# Each box in the picture is a record. `e0` is its *leader epoch*: a number that rises each time a
# leader is appointed. The first leader writes in epoch 0.


# %%
def three_brokers(kafka, **configs):
    run = Run(kafka)
    run.start(3, [kafka.Replication], **configs)
    run.create(copies=3)  # broker 1 leads
    run.sim.run(200)
    return run


def draw(title, run):
    return show_logs(title, {f"broker {each}": run.partition(each) for each in (1, 2, 3)})


def stuck_follower(kafka, **configs):
    run = three_brokers(kafka, **configs)
    run.produce(batch(2))
    run.sim.run(100)
    run.hosts[3].pause()
    write = run.produce(batch(3))
    run.sim.run(1_000)
    print("after a second, the last write has:", write.outcome)
    return run


draw("Broker 3 is paused", stuck_follower(kafka))

# %% [markdown]
# The flag is the [high watermark](../glossary.ipynb#high-watermark). The records to its left are
# *committed*: Kafka promises that they survive a change of leader. Consumers read only committed
# records. Our producer uses `acks=all`, so it gets no response until its records are committed.
#
# Why does the leader wait for broker 3? A partition has a list of *in-sync replicas*, the
# [ISR](../glossary.ipynb#ISR), which here has all three brokers. One broker, the *controller*,
# stores that list. If the leader dies, the controller may choose any replica in the ISR as the next
# leader.
#
# Here is what goes wrong if `advance` waits for nobody. Each call of `my_kafka()` makes a new copy
# of the code, so we can replace a method in one copy without harm.


# %%
def commit_everything(self):
    self.commit(self.log.end_offset)


broken = my_kafka()
broken.partitions.Replica.advance = commit_everything
draw("The leader does not wait for broker 3", stuck_follower(broken))

# %% [markdown]
# The producer has heard "success". If broker 3 becomes the leader now, three acknowledged orders
# are lost.
#
# **The hard case** is a follower that returns to the ISR. The leader asks the controller to add it,
# and hears the answer only later. In between, that follower is *joining*. In the picture, the
# leader commits without waiting for the joining broker 3:

# %%
show_case("B6.joining")

# %% [markdown]
# The leader keeps notes on each follower. In your function, `self` is an object like this `leader`:

# %%
leader = stuck_follower(kafka, min_insync_replicas=2).partition(1)
print("replicas:", leader.state.replicas, " ISR:", leader.state.isr, " joining:", leader.joining)
print("the ISR needs at least", leader.min_isr, "members")
print("the leader's log ends at", leader.log.end_offset)
for broker_id, follower in leader.followers.items():
    print("the log of broker", broker_id, "ends at", follower.end_offset)

# %% [markdown]
# **Goal.** Raise the leader's high watermark as far as is safe.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: commit what the whole ISR has.** The leader itself is in the ISR. A follower outside
#   the ISR does not count.
# - **Stage 2: wait for joining followers too.** They must also have each record that you commit.
# - **Stage 3: commit nothing with too few copies.** If the leader were alone in the ISR, one disk
#   could lose a committed record. So commit only if the ISR has at least `self.min_isr` members.
#   Joining followers are not members yet. There is one exception. A topic may have fewer replicas
#   than `min_isr`. Then it is enough that all of them are in the ISR.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.log.end_offset` | the end of the leader's log |
# | `self.state.isr`, `self.state.replicas` | lists of broker ids; both include the leader |
# | `self.followers` | the notes on each follower, by broker id; the leader is not in this dict |
# | `follower.end_offset` | the end of its log, or -1 while the leader does not know it |
# | `self.joining`, `self.min_isr` | a set of broker ids; the setting `min.insync.replicas` |
# | `self.commit(offset)` | raises the high watermark, and ignores a lower offset such as -1 |


# %%
def advance(self: Replica) -> None:
    # your code
    ...


check("Replica.advance", advance)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Three logs end at 5, 5 and 2. How many records do all three have? Note that `self.followers` has
# no entry for the leader.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Return if the ISR is shorter than `self.min_isr`, and also shorter than the list of replicas.
# 2. Begin with the end of the leader's log.
# 3. For each follower that is in the ISR or joining, take its end if that is smaller.
# 4. Commit the result.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def advance(self):
#     if len(self.state.isr) < min(self.min_isr, len(self.state.replicas)):
#         return
#     offset = self.log.end_offset
#     for replica, follower in self.followers.items():
#         if replica in self.state.isr or replica in self.joining:
#             offset = min(offset, follower.end_offset)
#     self.commit(offset)
# ```
# </details>

# %% [markdown]
# ## Task 2 · `Replica.on_fetch`: note a follower's progress
#
# Where do the leader's notes come from? A follower asks for new records with a request, a *fetch*,
# which names the first offset that it lacks. So **a fetch is also an acknowledgement**: a follower
# that asks for offset 4 has the records 0 to 3.
#
# The leader also notes when a follower was last *caught up*, which means that it had the leader's
# whole log. If that was too long ago, the follower must leave the ISR.
#
# **The hard case** is a busy log. A new record arrives between any two fetches:

# %%
show_case("B6.busy")

# %% [markdown]
# Look at the fetch at 200 ms. The follower has 5 records, and the leader has 6. But 5 records were
# the leader's whole log at 100 ms, the time of the previous fetch. So the leader counts the
# follower as caught up at 100 ms.
#
# The next cell plays such fetches by hand. Times count microseconds, and `MS` is 1000. The first
# run uses a simple function, which looks only at the present end of the log.


# %%
def only_at_the_end(self, follower, offset):
    if offset == self.log.end_offset:
        follower.caught_up_at = self.broker.now


def busy_log(on_fetch):
    leader = lone_replica(Run(kafka), leader=1, count=5)  # 5 records, and no other broker runs
    follower = leader.followers[2] = Follower(fetched_at=0, caught_up_at=0)
    for time_ms, offset in (100, 4), (200, 5), (300, 6):
        leader.broker.now = time_ms * MS
        on_fetch(leader, follower, offset)
        print(f"fetch at {time_ms} ms: last caught up at {follower.caught_up_at // MS} ms")
        leader.log.append(batch(1, offset=leader.log.end_offset))
    return follower


follower = busy_log(only_at_the_end)

# %% [markdown]
# That time never moves, so this healthy follower would have to leave the ISR. The right function
# remembers two facts about each fetch, and uses them at the next fetch:

# %%
follower = busy_log(Replica.on_fetch)  # later, try your own: busy_log(on_fetch)
print("its last fetch came at", follower.fetched_at // MS, "ms")
print("at that time, the leader's log ended at", follower.end_at_last_fetch)

# %% [markdown]
# **Goal.** A follower fetches from `offset`. Update the leader's notes in `follower`.
#
# **Promise.**
#
# - **Stage 1: note how much the follower has.** Its `end_offset` becomes `offset`, even if that is
#   lower than before: a damaged disk can shorten a log. Then the leader commits what it can.
# - **Stage 2: note the time.** Each fetch sets `fetched_at`. If the follower has the whole log, it
#   is caught up now.
# - **Stage 3: be fair on a busy log.** A follower may be behind, but have reached
#   `end_at_last_fetch`. Then it was caught up at the time of its previous fetch. If it has not even
#   reached that offset, `caught_up_at` stays as it is. After this test, store the end of the
#   leader's log in `end_at_last_fetch`, for the next fetch.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.advance()` | the function of task 1 |
# | `self.broker.now` | the time |
# | `follower.fetched_at`, `follower.caught_up_at` | when it last fetched, and last caught up |
# | `follower.end_at_last_fetch` | the *leader's* end at the last fetch; at first, infinity |


# %%
def on_fetch(self: Replica, follower: Follower, offset: int) -> None:
    # your code
    ...


check("Replica.on_fetch", on_fetch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Stage 3 needs the notes on the previous fetch. Read them before you overwrite them.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `offset` is the end of the leader's log, set `caught_up_at` to now.
# 2. Otherwise, if `offset` is at least `end_at_last_fetch`, set `caught_up_at` to `fetched_at`.
# 3. Set `end_offset`, `fetched_at` and `end_at_last_fetch` for this fetch.
# 4. Call `self.advance()`.
# </details>

# %%
show_tiny("Replica.on_fetch", folded=True)

# %% [markdown]
# ## Break
#
# Your leader knows how far each follower is, and commits what they all have. When you return, run
# all cells above this one.

# %% [markdown]
# ## Task 3 · `Replica.belongs_in_isr`: who is in sync?
#
# In task 1, the paused broker 3 blocked a write. It must not do that for ever. So four times a
# second, the leader calls your function for each replica, and asks the controller for any change of
# the ISR.
#
# The setting `replica.lag.time.max.ms` says how long a follower may stay behind. Its default is 30
# seconds. Here it is 500 ms:

# %%
run = stuck_follower(kafka, replica_lag_time_max_ms=500)
leader = run.partition(1)
lag_ms = (leader.broker.now - leader.followers[3].caught_up_at) / MS
print("broker 3 was last caught up", lag_ms, "ms ago")
print("the limit is", leader.broker.config.replica_lag_time_max_ms, "ms")
print("broker", leader.broker.node_id, "leads, and has committed", leader.high_watermark, "records")
draw(f"The ISR is now {leader.state.isr}", run)

# %% [markdown]
# With a function that keeps every replica, the same write still waits:

# %%
broken = my_kafka()
broken.partitions.Replica.belongs_in_isr = lambda self, replica: True
stuck_follower(broken, replica_lag_time_max_ms=500).partition(1).state.isr

# %% [markdown]
# A follower may return to the ISR when it has all committed records.
#
# **The hard case** is a new leader, which may not know what is committed. A follower hears of a
# commit only in the next response to a fetch, so its high watermark rises late. Below, broker 3 is
# out of the ISR. Broker 1 writes and commits three records in epoch 1. Broker 2 has copied them,
# but becomes the leader before it hears that they are committed.

# %%
run = three_brokers(kafka)
run.produce(batch(2))
run.sim.run(100)
run.hosts[3].pause()
run.appoint(1, isr=[1, 2])  # the controller appoints broker 1 again, with this ISR
run.sim.run(100)
print("the write has:", run.produce(batch(3)).outcome)
run.appoint(2)  # the controller makes broker 2 the leader
run.sim.run_until(lambda: run.partition(2).is_leader, 100)
print("when broker 2 took over, its log ended at", run.partition(2).epoch_start)
draw("Broker 2 has just become the leader", run)

# %% [markdown]
# Broker 3 has reached the new leader's high watermark, 2. Yet it lacks three committed records, so
# it must not join. Broker 2 took over with 5 records, and cannot know how many of them the old
# leader has committed. To be safe, it demands all 5. It keeps that number in `epoch_start`.
#
# **Goal.** `replica` is a broker id. Return whether that broker should be in the ISR.
#
# **Promise.**
#
# - **Stage 1: decide who stays.** The leader always stays. A follower in the ISR stays if it was
#   caught up within the limit. It also stays if it has the whole log, because then it blocks
#   nothing. For now, return False in all other cases.
# - **Stage 2: decide who joins.** A follower outside the ISR joins if it has fetched within the
#   last second, and has reached the high watermark. `caught_up_at` does not matter here.
# - **Stage 3: be careful as a new leader.** To join, a follower must also have reached
#   `epoch_start`.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.broker.node_id` | the leader's id |
# | `self.followers[replica]` | has `end_offset`, `fetched_at` and `caught_up_at` |
# | `self.broker.now`, `MS` | the time in microseconds; 1000 |
# | `self.broker.config.replica_lag_time_max_ms` | the limit, in milliseconds |
# | `self.state.isr`, `self.log.end_offset` | as in task 1 |
# | `self.high_watermark`, `self.epoch_start` | the two offsets that a follower needs to join |


# %%
def belongs_in_isr(self: Replica, replica: int) -> bool:
    # your code
    ...


check("Replica.belongs_in_isr", belongs_in_isr)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# There are three cases: the leader, a follower in the ISR, and a follower outside it. Give each its
# own `return`.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Return True for the leader.
# 2. For a follower in the ISR, compute `lag_ms` as above. Return whether that is within the limit,
# or its `end_offset` is the end of the leader's log.
# 3. For any other follower, return False if `fetched_at` is older than `1_000 * MS`.
# 4. Return whether its `end_offset` is at least the high watermark, and at least `epoch_start`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def belongs_in_isr(self, replica):
#     if replica == self.broker.node_id:
#         return True
#     follower = self.followers[replica]
#     if replica in self.state.isr:
#         lag_ms = (self.broker.now - follower.caught_up_at) / MS
#         is_recent = lag_ms <= self.broker.config.replica_lag_time_max_ms
#         return is_recent or follower.end_offset == self.log.end_offset
#     is_alive = self.broker.now - follower.fetched_at < 1_000 * MS
#     return is_alive and follower.end_offset >= max(self.high_watermark, self.epoch_start)
# ```
# </details>

# %% [markdown]
# ## Task 4 · `Replica.copy`: copy, or truncate
#
# Now `self` is a follower. The response to its fetch has some batches, and the leader's high
# watermark. The batches come as one string of bytes, but a log appends one batch at a time:

# %%
data = PartitionData(records=batch(2) + batch(1, offset=2), high_watermark=7)
replica = lone_replica(Run(kafka), leader=2)  # broker 1's empty replica; broker 2 leads
for position, header in batches(data.records):
    replica.log.append(data.records[position : position + header.size_bytes])
    print("after the batch at byte", position, "the log ends at", replica.log.end_offset)
print("the leader has committed", data.high_watermark, "records")

# %% [markdown]
# A response has a limited size, so this follower has only 3 of the 7 committed records. Its own
# high watermark may rise only to 3.
#
# **The hard case** is two logs that differ from some offset on: they *diverge*. A leader appends
# records, and loses its role before anybody has copied them. The next leader puts other records at
# the same offsets:

# %%
show_logs("They diverge at offset 2", {"new leader": [0, 0, 1, 1, 1], "old leader": [0, 0, 0, 0]})

# %% [markdown]
# The old leader is now a follower. Suppose that it just appends the next record, at offset 4:


# %%
def follower_with(epochs):
    replica = lone_replica(Run(kafka), leader=2)
    for offset, epoch in enumerate(epochs):
        replica.log.append(batch(1, offset=offset, epoch=epoch))
    return replica


replica = follower_with([0, 0, 0, 0])
replica.log.append(batch(1, offset=4, epoch=1))
show_logs("The same length, but other records", {"leader": [0, 0, 1, 1, 1], "follower": replica})

# %% [markdown]
# The offsets 2 and 3 would differ for ever. The follower must first remove its own records there,
# or *truncate* its log. They were never committed, so that breaks no promise.
#
# The epochs show where to cut. An epoch has only one leader, so two records with the same offset
# and the same epoch are the same record. The follower's fetch says: "My log ends at 4, in epoch 0."
# The leader sends no records, and answers: "In my log, epoch 0 ends at 2."

# %%
data = PartitionData(diverging_epoch=EpochEndOffset(epoch=0, end_offset=2))  # that answer
replica = follower_with([0, 0, 0, 0])
replica.truncate(data.diverging_epoch.end_offset)
show_logs("The next fetch begins at 2", {"leader": [0, 0, 1, 1, 1], "follower": replica})

# %% [markdown]
# Sometimes the follower must cut before the offset in the answer. In the example below, the
# follower's log ends in epoch 1. The leader has no record of epoch 1, so it answers about epoch 0:
# "In my log, epoch 0 ends at 3."

# %%
data = PartitionData(diverging_epoch=EpochEndOffset(epoch=0, end_offset=3))
replica = follower_with([0, 1, 1, 1])
own = replica.log.end_of_epoch(data.diverging_epoch.epoch)
print("in the follower's log, that epoch ends at", own.end_offset)
show_logs("A cut at 3 would keep too much", {"leader": [0, 0, 0, 2], "follower": replica})

# %% [markdown]
# These logs share only one record of epoch 0. So the follower cuts at 1, where epoch 0 ends in its
# own log.
#
# **Goal.** Apply the leader's response, `data`, to this follower.
#
# **Promise.**
#
# - **Stage 1: append the batches.** The log gets all of them, in order.
# - **Stage 2: follow the high watermark.** The follower commits what the leader has committed, but
#   never beyond the end of its own log.
# - **Stage 3: truncate where the logs diverge.** They diverge if `data.diverging_epoch.end_offset`
#   is 0 or more. That is the end of an epoch in the leader's log. Find the end of the same epoch in
#   your log, truncate at the earlier of the two, and do nothing else.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `batches(data.records)` | yields `(position, header)` for each batch |
# | `self.log.append(one_batch)`, `self.log.end_offset` | adds a batch; the end of your log |
# | `data.high_watermark`, `self.commit(offset)` | the leader's high watermark; raises yours |
# | `data.diverging_epoch` | has `epoch` and `end_offset`; that end is -1 only if the logs agree |
# | `self.log.end_of_epoch(epoch).end_offset` | where that epoch ends in your log |
# | `self.truncate(offset)` | cuts the log there; use it, and not `self.log.truncate` |


# %%
def copy(self: Replica, data: PartitionData) -> None:
    # your code
    ...


check("Replica.copy", copy)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Stages 2 and 3 each need the smaller of two numbers. Two logs can also diverge at offset 0.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `data.diverging_epoch.end_offset` is 0 or more, look up where that epoch ends in your log.
# Truncate at the smaller of the two ends, and return.
# 2. Append each batch.
# 3. Commit the smaller of the leader's high watermark and the end of your log.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def copy(self, data):
#     theirs = data.diverging_epoch
#     if theirs.end_offset >= 0:
#         own = self.log.end_of_epoch(theirs.epoch)
#         self.truncate(min(own.end_offset, theirs.end_offset))
#         return
#     for position, header in batches(data.records):
#         self.log.append(data.records[position : position + header.size_bytes])
#     self.commit(min(data.high_watermark, self.log.end_offset))
# ```
# </details>

# %% [markdown]
# ## Break
#
# Your follower can apply one response. What is left is the loop that fetches them. When you return,
# run all cells above this one.

# %% [markdown]
# ## Task 5 · `Replica.follow`: keep fetching
#
# A follower fetches, copies the response, and fetches again. It needs no pause in between: if the
# leader has no new records, it holds the fetch for up to 500 ms.
#
# A replica's `state` says who leads. When the controller changes the leader or the ISR,
# `self.state` becomes a new object, and each follower starts a new call of `follow` with it. The
# old call must end by itself.
#
# **The hard case** is a change during an `await`. The response was on its way, and comes from a
# broker that no longer leads:

# %%
show_case("B6.late")

# %% [markdown]
# The next `follow` looks at the state before each fetch, but not after it. The cell plays the same
# case, except that broker 3 takes no write.


# %%
async def trusting(self, state):
    while self.state is state:
        try:
            self.copy(await self.fetch_from_leader())
        except KafkaError:  # for example, the leader is down
            await self.broker.sleep(100)


broken = my_kafka()
broken.partitions.Replica.follow = trusting
run = three_brokers(broken)
run.appoint(2)
run.sim.run(200)
run.sim.network.set_link("broker-2", "broker-3", Link(latency_us=300 * MS))  # a slow link
run.produce(batch(1), broker=2)
run.appoint(3)
for _ in range(4):
    run.sim.run(100)
    print("broker 3 leads:", run.partition(3).is_leader, " its records:", len(run.records(3)))

# %% [markdown]
# A leader has copied a record from another broker. If broker 3 had stored a write first, two
# records would have offset 0.
#
# There is one more rule. A broker that has lost contact with the controller may have an old
# `state`, so it must not *serve*: it takes no writes, and does not fetch. In B8, you will see how a
# broker notices the lost contact. A broker may serve until the time `serves_until`. Here, we set
# that time by hand, so that broker 3 must wait for 300 ms:

# %%
run = three_brokers(kafka)
replica = run.partition(3)
replica.broker.serves_until = 0
waiting = replica.broker.wait(lambda: replica.broker.may_serve(replica.state.topic))
job = run.begin(waiting, broker=3)  # awaits it inside broker 3
run.sim.run(300)
with run.hosts[3].entered():  # the broker notices a change in this block
    replica.broker.serves_until = run.sim.now + 9_000 * MS
print("the wait has ended after", run.wait(job).took_ms, "ms")

# %% [markdown]
# **Goal.** Copy the leader's log for as long as `state` is this replica's state.
#
# **Promise.**
#
# - **Stage 1: keep fetching.** Fetch and copy in a loop. After a `KafkaError`, sleep for 100 ms,
#   and try again.
# - **Stage 2: stop when the state changes.** This call then ends. It does not copy a response that
#   arrives after the change.
# - **Stage 3: wait until the broker may serve.** Do that before each fetch.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `await self.fetch_from_leader()` | returns the `data` of one fetch, or raises `KafkaError` |
# | `self.copy(data)` | the function of task 4 |
# | `self.state is state` | true until the state changes |
# | `await self.broker.sleep(ms)` | pauses this function |
# | `await self.broker.wait(condition)` | pauses it until `condition()` is true |
# | `self.broker.may_serve(state.topic)` | whether the broker may fetch now |


# %%
async def follow(self: Replica, state) -> None:
    # your code
    ...


check("Replica.follow", follow)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Begin with `trusting`. The state can change during each `await`, so look at it again after each
# one.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. In an endless loop, wait until the broker may serve.
# 2. Return if the state has changed.
# 3. Fetch. Copy the response only if the state is still the same.
# 4. Put step 3 into `try`, and sleep after a `KafkaError`.
# </details>

# %%
show_tiny("Replica.follow", folded=True)

# %% [markdown]
# ## Your three copies
#
# These brokers use the functions that `check` has accepted. Press **send an order**. The followers
# copy it, the high watermark rises, and only then does the leader acknowledge it.

# %%
kafka = my_kafka()
print(kafka)
Replication(kafka=kafka)

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **One fetch asks for many partitions**, so two brokers need only a few connections
#   ([engine/replica/fetcher.py](../../minikafka/engine/replica/fetcher.py)).
# - **Replicas can move** to other brokers
#   ([engine/controller/partitions.py](../../minikafka/engine/controller/partitions.py)).
#
# ## Two questions
#
# **1.** Why does a committed record survive its leader?
#
# <details><summary>Answer</summary>
#
# The next leader comes from the ISR. `advance` has waited until the whole ISR had the record, and
# `belongs_in_isr` lets no follower join without it.
# </details>
#
# **2.** Why is a follower's lag measured in time, and not in records?
#
# <details><summary>Answer</summary>
#
# If 10,000 records arrive at once, every follower is 10,000 records behind for a moment. A limit in
# records would remove all of them from the ISR, although they are healthy.
# </details>
#
# **Next:** [B7 · Raft: electing the controller](7_raft.ipynb)
