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
# The shop sells a cake with `acks=all`, just as a network fault cuts the leader off from its
# followers. This leader does not wait for copies. Run the two collapsed cells. Where is the cake?

# %% jupyter={"source_hidden": true}
# The shop, and the names that your functions use
import minikafka as mk
from minikafka.lab import check, my_kafka, show_case, show_logs, show_map, show_tiny
from minikafka.lab.build_kafka import whose_functions
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.tiny.partitions import Follower, Replica
from minikafka.viz import Replication
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.fetch import PartitionData


def open_shop(kafka):
    sim = mk.Simulator(seed=7, network=mk.Link(latency_us=10_000))
    kafka.cluster(sim, brokers=3, default_replication_factor=3)
    shop = sim.producer(client_id="shop", acks="all", linger_ms=0)
    shop.send("orders", b"tea").result()
    sim.run(1_000)
    return sim, shop


# %% jupyter={"source_hidden": true}
# The run, with a leader that does not wait for copies
def cut_off(kafka):
    sim, shop = open_shop(kafka)
    sim.isolate("broker-1")
    shop.send("orders", b"cake").result()
    sim.run(20_000)
    return sim


def commit_everything(self):
    self.commit(self.log.end_offset)


hasty = my_kafka(quiet=True)
hasty.partitions.Replica.advance = commit_everything
Replication(cut_off(hasty), title="The leader does not wait for copies")

# %% [markdown]
# **You need:** chapter [06](../06_replication.ipynb), and `await` and the [leader
# epoch](../glossary.ipynb#leader-epoch) from [B2](2_broker.ipynb). **Time:** 125 minutes, in three
# sittings.
#
# The shop was told that its cake is safe, but the new leader has never seen it. The controller may
# choose any replica in the ISR as the next leader, so each of them must have every committed order.
# You will keep that promise with three functions of the leader, and two of a follower.
#
# ## Task 1 · `Replica.advance`: commit what is safe
#
# The leader calls your function after each write and each fetch of a follower. Afterwards, the high
# watermark must be as high as is safe: a committed order survives whoever leads next, and has as
# many in-sync copies as the topic demands. A topic cannot demand more copies than it has replicas.
#
# Write the simplest version first, and let the check show you what it lacks.
#
# | you may use | what it is |
# |---|---|
# | `self.log.end_offset` | the end of the leader's log |
# | `self.state.isr`, `self.state.replicas` | lists of broker ids; both include the leader |
# | `self.followers` | the notes on each `follower`, by broker id; the leader is not in this dict |
# | `follower.end_offset` | the end of its log, or -1 while the leader does not know it |
# | `self.joining` | the set of ids that the leader has asked the controller to add to the ISR |
# | `self.min_isr` | the setting `min.insync.replicas` |
# | `self.commit(offset)` | raises the high watermark, and ignores a lower offset such as -1 |


# %%
def advance(self: Replica) -> None:
    # your code
    ...


check("Replica.advance", advance)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Three logs end at 5, 5 and 2. How many records do all three have? And who knows first that the ISR
# has grown, the leader or the controller?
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def advance(self):
#     ends = [each.end_offset for key, each in self.followers.items() if key in self.state.isr]
#     self.commit(min([self.log.end_offset, *ends]))
# ```
#
# > 2 stages hold. Still to do: in stage 3, the next leader may lack a record that you have
# > committed. The high watermark must be 5, but is 8.
# >
# > The story: The leader has 10 records, broker 2 has 8, and broker 3 has 5. The ISR is [1, 2],
# > broker 3 is joining, and `min_isr` is 2. The high watermark was 2, and must now be 5.
# </details>
#
# It is not enough to wait for the ISR that the leader knows, because the controller may already
# have added a joining follower, and can then elect it. In the diagram, that loses the cake. But the
# controller may also refuse, so in stage 4, a joining follower does not count towards
# `min.insync.replicas`. Below that minimum, nothing is committed, because too few disks would have
# it.

# %%
show_case("B6.joining")

# %% [markdown]
# ## Task 2 · `Replica.on_fetch`: note a follower's progress
#
# A follower fetches from `offset`. Afterwards, the leader's notes in `follower` must be up to date,
# and whatever has become safe must be committed. Keeping all four notes is your job. A follower
# whose `caught_up_at` is too old will have to leave the ISR, so that time must be the latest one
# that you can prove.
#
# | you may use | what it is |
# |---|---|
# | `self.advance()`, `self.log.end_offset`, `follower.end_offset` | as in task 1 |
# | `self.broker.now`, `follower.fetched_at` | the time, and that of its last fetch |
# | `follower.caught_up_at` | the follower has every record that was written before this time |
# | `follower.end_at_last_fetch` | the *leader's* end at that last fetch; at first, infinity |


# %%
def on_fetch(self: Replica, follower: Follower, offset: int) -> None:
    # your code
    ...


check("Replica.on_fetch", on_fetch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# If a new order arrives between any two fetches, the follower never asks for the end of the log.
# What can you still prove with the notes on its previous fetch?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `offset` is the end of the leader's log, set `caught_up_at` to now.
# 2. Otherwise, if `offset` is at least `end_at_last_fetch`, set `caught_up_at` to `fetched_at`.
# 3. Set `fetched_at` and `end_at_last_fetch` for this fetch. Set `end_offset` to `offset`, even if
#    that is lower than before, because a damaged disk can shorten a log.
# 4. Call `self.advance()`.
# </details>

# %%
show_tiny("Replica.on_fetch", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def on_fetch(self, follower, offset):
#     follower.end_offset = offset
#     follower.fetched_at = self.broker.now
#     if offset == self.log.end_offset:
#         follower.caught_up_at = self.broker.now
#     self.advance()
# ```
#
# > 2 stages hold. Still to do: in stage 3, broker 3 keeps up, but has to leave the ISR.
# >
# > The story: A record comes every 100 ms. Each time, broker 3 has what the leader had at its fetch
# > before. A follower may lag for 500 ms.
# </details>
#
# In a busy shop, even a healthy follower is always a little behind. So if you compare it only with
# the present end of the log, it has to leave the ISR. Look at the fetch at 200 ms in the diagram.
# The follower has five of six records, but those five were the whole log at its previous fetch. So
# it counts as caught up at 100 ms.

# %%
show_case("B6.busy")

# %% [markdown]
# ## Break
#
# Your leader knows how far each follower is, and commits what they all have. When you return, run
# all cells above this one.

# %% [markdown]
# ## Task 3 · `Replica.belongs_in_isr`: who is in sync?
#
# Four times a second, the leader calls your function with each replica's broker id, including its
# own, and asks the controller for any change. Return whether that broker should be in the ISR.
#
# The ISR should be as large as possible. But the controller may elect any member, and a member must
# leave if it keeps an order waiting for longer than the limit. The tiny Kafka adds only a follower
# that has fetched within the last second.
#
# | you may use | what it is |
# |---|---|
# | `self.broker.node_id` | the leader's id |
# | `self.followers[replica]` | has `end_offset`, `fetched_at` and `caught_up_at` |
# | `self.broker.now`, `MS` | the time; all times are in microseconds, and `MS` is 1000 |
# | `self.broker.config.replica_lag_time_max_ms` | the limit, in ms |
# | `self.state.isr`, `self.log.end_offset`, `self.high_watermark` | as the leader knows them |
# | `self.epoch_start` | where its log ended when it became the leader |


# %%
def belongs_in_isr(self: Replica, replica: int) -> bool:
    # your code
    ...


check("Replica.belongs_in_isr", belongs_in_isr)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Which records must a broker have before it may lead? And does a leader that was a follower a
# moment ago know which records those are?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Return True for the leader.
# 2. For a follower in the ISR, compute the ms since `caught_up_at`. Return whether that is within
#    the limit, or its `end_offset` is the end of the leader's log.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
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
#     return is_alive and follower.end_offset >= self.high_watermark
# ```
#
# > 3 stages hold. Still to do: in stage 4, broker 3 is out of the ISR. It has 7 records, and
# > might lose an order as leader, so it must not join.
# >
# > The story: The leader took over with 8 records, but its high watermark is still 6.
# </details>
#
# To join, a follower needs every committed record, but a new leader's high watermark can be too
# low, because followers hear of a commit late. In the diagram, each box is a record with its leader
# epoch. Broker 1 has committed five records, and broker 2 takes over before it hears of that.
# Broker 3, which is outside the ISR, has reached the new leader's high watermark, and yet it lacks
# three committed records. So broker 2 demands all that it began with.

# %% jupyter={"source_hidden": true}
# Three logs, just after a change of leader
from minikafka import tiny
from minikafka.lab.build_kafka import Run, batch

run = Run(tiny)
run.start(3, [tiny.Replication])
run.create(copies=3)
run.sim.run(200)
run.produce(batch(2))
run.sim.run(100)
run.hosts[3].pause()
run.appoint(1, isr=[1, 2])
run.sim.run(100)
run.produce(batch(3))
run.appoint(2)
run.sim.run_until(lambda: run.partition(2).is_leader, 100)
logs = {f"broker {each}": run.partition(each) for each in (1, 2, 3)}
show_logs("Broker 2 has just become the leader", logs)

# %% [markdown]
# ## Task 4 · `Replica.copy`: copy, or truncate
#
# Now `self` is a follower, and `data` is the response to its fetch. Afterwards, its log and its
# high watermark must agree with the leader's, as far as this response allows.
#
# A fetch also names the leader epoch of the follower's last record. If the leader sees from this
# that the logs differ, or *diverge*, it sends only `diverging_epoch`. That names the follower's
# epoch, or the nearest earlier one that the leader has, and says where it ends in the leader's log.
# Two records with the same offset and epoch are always the same record.
#
# | you may use | what it is |
# |---|---|
# | `batches(data.records)` | yields `(position, header)` for each batch in these bytes |
# | `self.log.append(one_batch)`, `header.size_bytes` | adds the bytes of one batch; its size |
# | `data.high_watermark`, `self.commit(offset)` | the leader's high watermark; raises yours |
# | `data.diverging_epoch` | has `epoch` and `end_offset`; that end is -1 if the logs agree |
# | `self.log.end_offset` | where your log ends |
# | `self.log.end_of_epoch(epoch).end_offset` | where that epoch ends in your log |
# | `self.truncate(offset)` | the only safe way to remove your records from this offset on |


# %%
def copy(self: Replica, data: PartitionData) -> None:
    # your code
    ...


check("Replica.copy", copy)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Does one response always bring all that is committed? And if an epoch ends at different offsets in
# two logs, how many of its records do they share?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. If `data.diverging_epoch.end_offset` is 0 or more, look up where that epoch ends in your log.
#    Truncate at the smaller of the two ends, and return.
# 2. Append each batch: the `header.size_bytes` bytes of `data.records` from `position` on.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def copy(self, data):
#     if data.diverging_epoch.end_offset >= 0:
#         self.truncate(data.diverging_epoch.end_offset)
#         return
#     for position, header in batches(data.records):
#         self.log.append(data.records[position : position + header.size_bytes])
#     self.commit(data.high_watermark)
# ```
#
# > Stage 1 holds. Still to do: in stage 2, broker 3 commits records that it lacks.
# >
# > The story: Broker 3 is out of the ISR and paused while three segments of two batches are
# > written.
# </details>
#
# A response has a limited size, so the leader's high watermark can lie beyond the end of your log,
# and you cannot simply take it as yours.
#
# Logs diverge, as in stage 3, when a leader is replaced before its last records are copied, and the
# next leader puts others at the same offsets. The old ones were never committed, so removing them
# breaks no promise. Here, the new leader answers, "In my log, epoch 0 ends at 2."

# %%
show_logs("They diverge at offset 2", {"new leader": [0, 0, 1, 1, 1], "old leader": [0, 0, 0, 0]})

# %% [markdown]
# But the leader's offset is not always the place to cut. Below, the leader has no record of epoch
# 1, so it answers, "Epoch 0 ends at 3." The logs share only one record of that epoch, so the
# follower must cut at 1, the earlier of the two ends.

# %%
show_logs("A cut at 3 would keep too much", {"leader": [0, 0, 0, 2], "follower": [0, 1, 1, 1]})

# %% [markdown]
# ## Break
#
# Your follower can apply one response. What is left is the loop that fetches them. When you return,
# run all cells above this one.

# %% [markdown]
# ## Task 5 · `Replica.follow`: keep fetching
#
# Whenever the controller changes the leader or the ISR, `self.state` becomes a new object, and each
# follower starts a new call of `follow` with it. Nobody stops the old call. Each record of the
# current leader must reach this log without delay, also after that leader has been down, and
# nothing else may reach it.
#
# | you may use | what it is |
# |---|---|
# | `await self.fetch_from_leader()` | one long poll; returns its `data`, or raises `KafkaError` |
# | `self.copy(data)` | the function of task 4 |
# | `self.state`, `state` | the state now, and the one that this call began with |
# | `await self.broker.sleep(ms)` | pauses this function; the tiny Kafka retries after 100 ms |
# | `await self.broker.wait(condition)` | pauses it until `condition()` is true |
# | `self.broker.may_serve(state.topic)` | whether this broker is allowed to fetch at the moment |


# %%
async def follow(self: Replica, state) -> None:
    # your code
    ...


check("Replica.follow", follow)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# What can have changed during each `await`? Who has then sent the response that you hold?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. In an endless loop, wait until the broker may serve.
# 2. Return if `self.state is not state`.
# 3. Fetch. Copy the response only if the state is still the same.
# 4. Put step 3 into `try`, and sleep for 100 ms after a `KafkaError`.
# </details>

# %%
show_tiny("Replica.follow", folded=True)

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def follow(self, state):
#     while self.state is state:
#         try:
#             self.copy(await self.fetch_from_leader())
#         except KafkaError:
#             await self.broker.sleep(100)
# ```
#
# > 2 stages hold. Still to do: in stage 3, broker 3 leads, but has copied a response to its last
# > fetch.
# >
# > The story: Broker 2 leads, and its messages to broker 3 take 300 ms. It appends a record, but
# > broker 3 becomes the leader before that record arrives.
# </details>
#
# It is not enough to look at the state before a fetch, because the leader can change while the
# response is on its way. In the diagram, broker 3 would get two records for offset 0. A new ISR
# must end the old call too, or two calls would copy the same record.
#
# Stage 4 has a similar reason: a broker that has lost contact with the controller may have missed a
# change. So in the tiny Kafka, it may not serve until the contact is back, as you will see in B8.

# %%
show_case("B6.late")

# %% [markdown]
# ## Two questions
#
# **1.** Why does a committed record survive its leader?
#
# <details><summary>Answer</summary>
#
# The next leader comes from the ISR. `advance` has waited until the whole ISR had the record, and
# `belongs_in_isr` lets no follower join without it.
# </details>

# %% [markdown]
# **2.** Why is a follower's lag measured in time, and not in records?
#
# <details><summary>Answer</summary>
#
# If 10,000 records arrive at once, every follower is 10,000 records behind for a moment. A limit in
# records would remove all of them from the ISR, although they are healthy.
# </details>
#
# ## Your three copies
#
# Run this cell to repeat the first run with your functions. This time, broker 1 does not
# acknowledge a cake that nobody can copy, so the shop keeps it, and sends it to the new leader when
# its request has timed out. That takes all 30 s of `request.timeout.ms`, because our producer stops
# waiting earlier only for a broker that has left the metadata, and the tiny Kafka always lists all
# of its brokers there.
#
# Then the cell repairs the network, so your `copy` replaces broker 1's uncommitted cake with the
# committed one. To send orders yourself, run `Replication(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = cut_off(kafka)
sim.heal()
sim.run(5_000)
whose_functions(kafka, "B6")
Replication(sim, title="The cake is late, but it is safe")

# %%
show_map("B6")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **One fetch asks for many partitions**, so two brokers need only a few connections
#   ([engine/replica/fetcher.py](../../minikafka/engine/replica/fetcher.py)).
# - **Replicas can move** to other brokers
#   ([engine/controller/partitions.py](../../minikafka/engine/controller/partitions.py)).
# </details>

# %% [markdown]
# **Next:** [B7 · Raft: electing the controller](7_raft.ipynb)
