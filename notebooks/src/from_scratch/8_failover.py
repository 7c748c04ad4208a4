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
# # B8 · Failover: no order is lost
#
# **You need:** `await` from [B2](2_broker.ipynb), and the ISR from [B6](6_partitions.ipynb).
# [B7](7_raft.ipynb) helps. **Time:** 85 minutes, in two sittings, without the optional task.
#
# A partition has copies on several brokers, its *replicas*. One replica leads, and the *followers*
# copy from it. One broker is also the [controller](../glossary.ipynb#controller). When a leader
# dies, the controller must notice that, choose the next leader, and tell all brokers. This is
# called *failover*.

# %%
from dataclasses import asdict, replace

import minikafka as mk
from minikafka import viz
from minikafka.lab import ask, check, export_kafka, my_kafka, search, show_case, show_logs, show_map
from minikafka.lab.build_kafka import Run, batch
from minikafka.node import MS, NEVER
from minikafka.tiny.broker import State
from minikafka.tiny.failover import Failover
from minikafka.tiny.partitions import ask_controller, wait_until_settled, with_isr
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest

kafka = my_kafka()
show_map("B8")

# %% [markdown]
# ## Without this piece
#
# A shop sends 25 orders in 10 s to a partition with three replicas. After 2 s, its leader is
# killed. An order is *acknowledged* when the leader answers that it is stored. A broker has four
# parts, `kafka.PARTS`. This run leaves out the last part, which is failover.


# %%
def orders(parts):
    sim = mk.Simulator(seed=7)
    configs = {"default_replication_factor": 3, "broker_session_timeout_ms": 2_000}
    kafka.cluster(sim, brokers=3, parts=parts, **configs)
    shop = kafka.Producer(sim, sim.address(), "orders", "shop", request_timeout_ms=1_000)
    for number in range(25):
        if number == 5:
            sim.cluster_hosts()[0].kill()  # broker 1, the leader
        shop.send(b"tea %d" % number)
        sim.run(400)
    return sim


sim = orders(kafka.PARTS[:3])
count = sum(each.what["records"] for each in sim.trace.of("batch_acknowledged"))
ask("B8.count", f"{count} orders are acknowledged.", viz.Failover(sim, title="Without failover"))

# %% [markdown]
# ## Task 1 · `Failover.without_dead`: choose the next leader
#
# The controller keeps a `State` for each partition. It names the leader, and the *in-sync
# replicas*, the [ISR](../glossary.ipynb#ISR). With `acks=all`, the leader acknowledges a record
# only when the whole ISR has it.
#
# **The hard case** is a replica that is alive, but behind. Below, broker 2 is paused after one
# order, and must leave the ISR. Broker 1 acknowledges three more orders, and dies. Then broker 2
# continues.
#
# Each box is a record, and `e0` is its leader epoch. The records to the left of a flag are
# committed, as far as that broker knows.


# %%
def three_brokers(kafka):
    run = Run(kafka)  # a simulator with a client
    run.start(3, kafka.PARTS, replica_lag_time_max_ms=1_000)
    run.create(copies=3)  # creates the topic "orders", which broker 1 leads
    return run


def lose_the_leader(kafka):
    run = three_brokers(kafka)
    run.produce(batch(1))  # a batch with one order
    run.sim.run(1_000)
    run.hosts[2].pause()
    run.sim.run(6_000)
    print("the write of three orders has:", run.wait(run.produce(batch(3))).outcome)
    run.sim.run(1_000)
    run.hosts[1].kill()
    run.hosts[2].resume()
    run.sim.run(15_000)
    logs = {"broker 2": run.partition(2), "broker 3": run.partition(3)}
    return show_logs(f"15 s later, the state says: leader {run.partition(3).state.leader}", logs)


# %%
broken = my_kafka()  # a new copy of the code, in which we may replace a method
broken.failover.Failover.without_dead = lambda self, old, alive: old  # changes nothing
lose_the_leader(broken)

# %% [markdown]
# This controller does nothing, so the dead broker 1 stays the leader. Our second attempt simply
# takes the first live broker. A `State` cannot be changed, so `replace` makes a copy with other
# values. Each change of leader adds 1 to `leader_epoch`.


# %%
def first_alive(self, old, alive):
    if old.leader in alive:
        return old
    return replace(old, leader=min(alive), isr=sorted(alive), leader_epoch=old.leader_epoch + 1)


broken = my_kafka()
broken.failover.Failover.without_dead = first_alive
lose_the_leader(broken)

# %% [markdown]
# Broker 3 has cut its log to match the new leader, and three acknowledged orders are lost. Kafka
# calls this an *unclean election*, and by default it waits instead. Only if all replicas that were
# in sync have crashed does it take the last leader, whatever that has lost.
#
# In your function, `self` is the controller's `Failover` object. `alive` is a dict whose keys are
# the ids of the live brokers. Always change an ISR with `with_isr`, and not with `replace`. It also
# updates the field `eligible`, which other code needs.


# %%
def controller_of(run):
    for host in run.hosts.values():
        if host.alive and host.node.metadata.is_leader:
            return host.node.parts[-1]  # a broker's last part is its Failover
    return None


failover = controller_of(three_brokers(kafka))
old = failover.broker.topics["orders"][0]
print("leader:", old.leader, " replicas:", old.replicas, " ISR:", old.isr)
print("the ISR of a copy:", with_isr(failover.broker, old, [1, 3]).isr)
print("the leader of a copy that has none:", replace(old, leader=NOBODY).leader)

# %% [markdown]
# **Goal.** `old` is the state of a partition that has a leader. Return its next state, if only the
# brokers in `alive` are alive.
#
# **Promise.** Write one stage, and run the cell. The check says which stages hold. Then add the
# next stage to the same function.
#
# - **Stage 1: remove dead followers.** Writes must not wait for dead brokers, so these leave the
#   ISR. The other members keep their order. A live leader stays, in the same leader epoch.
# - **Stage 2: replace a dead leader.** It leaves the ISR too. Any live member of the ISR may lead,
#   in the next leader epoch.
# - **Stage 3: wait if the whole ISR is dead.** The leader becomes `NOBODY`, in the next leader
#   epoch. The ISR stays as it was, because it says whose disks have all acknowledged records. Our
#   code chooses a leader when those brokers return.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `old.leader`, `old.isr`, `old.leader_epoch` | a broker id; a list of ids; a number |
# | `with_isr(self.broker, old, isr)` | a copy of `old` with this ISR |
# | `replace(state, leader=…, leader_epoch=…)` | a copy of `state` with these values |
# | `NOBODY` | -1, which means that there is no leader |


# %%
def without_dead(self: Failover, old: State, alive: dict[int, int]) -> State:
    # your code
    ...


check("Failover.without_dead", without_dead)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# All three stages need the same list: the members of the ISR that are alive.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. List the members of the ISR that are alive.
# 2. Make a state with that ISR. If the list is empty, keep `old` instead.
# 3. If the leader is alive, return that state.
# 4. Otherwise, return a copy in the next leader epoch. Its leader is the first broker of the list,
# or `NOBODY`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def without_dead(self, old, alive):
#     isr = [replica for replica in old.isr if replica in alive]
#     new = with_isr(self.broker, old, isr) if isr else old
#     if old.leader in alive:
#         return new
#     leader = isr[0] if isr else NOBODY
#     return replace(new, leader=leader, leader_epoch=old.leader_epoch + 1)
# ```
# </details>

# %% [markdown]
# ## Task 2 · `Failover.decide`: store the decision
#
# All brokers must learn the new state. So the controller writes it into the *metadata log*. An
# entry there is *committed* when a majority of the voters has it. In the tiny Kafka, each broker is
# a voter. A committed entry takes effect: each broker applies it, and takes its *role* as leader or
# follower.
#
# A decision has two kinds of entries. `"partition"` has one state, and `"brokers"` has the dict
# `alive`. Each value in that dict is an *incarnation*: a random number that a broker chooses each
# time it starts. A broker that is not in the dict counts as dead, or *fenced*.
#
# This cell fences broker 3 by hand. `elect` computes a partition's next state. It uses your
# `without_dead` to remove dead brokers. `asdict` turns a state into a dict, which the log can
# store.

# %%
run = three_brokers(kafka)
failover = controller_of(run)
alive = {1: failover.alive[1], 2: failover.alive[2]}
old = failover.states()[0]
new = replace(failover.elect(old, alive), partition_epoch=old.partition_epoch + 1)
entries = [("brokers", list(alive.items())), ("partition", asdict(new))]
storing = failover.broker.metadata.store(*entries)  # with *, each entry is one argument
job = run.begin(storing, failover.broker.node_id)  # awaits it inside the controller
print("before the commit, alive:", sorted(failover.alive), " ISR:", failover.states()[0].isr)
run.wait(job)
print("after the commit, alive:", sorted(failover.alive), " ISR:", failover.states()[0].isr)

# %% [markdown]
# `partition_epoch` counts the stored states of a partition. A leader that asks for another ISR
# sends this number along. The controller refuses if the number is out of date.
#
# **The hard case** is a broker that restarts. It reads the metadata log from the beginning, where
# the roles may be out of date. So a broker of the tiny Kafka first waits for a `"brokers"` entry
# that has its new incarnation. It takes no role from the entries before that one.

# %%
show_case("B8.returns")

# %% [markdown]
# The argument `returned` is the id of a broker that has just come back, or else -1. This `decide`
# ignores it:


# %%
async def forgetful(self, alive, returned=-1):
    await Failover.decide(self, alive, returned=-1)


broken = my_kafka()
broken.failover.Failover.decide = forgetful
for name, version in ("forgetful", broken), ("right", kafka):
    run = three_brokers(version)
    run.hosts[3].kill()
    run.sim.run(15_000)
    run.produce(batch(2))
    run.hosts[3].restart()
    run.sim.run(5_000)
    print(f"{name}: broker 3 has copied {len(run.records(3))} of 2 records")

# %% [markdown]
# **Goal.** `alive` is the new dict of live brokers, and `self.alive` is the old one. Store the new
# dict, and the new states of the partitions.
#
# **Promise.**
#
# - **Stage 1: store what has changed.** Store `alive` if it differs from `self.alive`. Store each
#   state that `elect` changes in any way, with the next `partition_epoch`. Look at the states even
#   if `alive` is unchanged, because the tiny Kafka may have given a new topic a dead leader. Call
#   `store` only if you have an entry.
# - **Stage 2: store all or nothing.** The controller can die between two calls of `store`, so make
#   only one call. If it raises an error, let that error reach your caller. Do not set `self.alive`:
#   the commit does that.
# - **Stage 3: repeat states.** If `returned` is among a partition's replicas, store its state even
#   without a change. That state also gets the next `partition_epoch`. The entry `"brokers"` must
#   come first.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.alive` | the dict of the last committed decision |
# | `self.states()` | a list with the state of each partition, of all topics |
# | `self.elect(old, alive)` | the next state, still with the old `partition_epoch` |
# | `("brokers", list(alive.items()))`, `("partition", asdict(new))` | the two kinds of entries |
# | `await self.broker.metadata.store(*entries)` | stores them together, and waits for the commit |


# %%
async def decide(self: Failover, alive: dict[int, int], returned: int = -1) -> None:
    # your code
    ...


check("Failover.decide", decide)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# `!=` compares all fields of two states. Compare them before you add 1 to `partition_epoch`.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Begin with an empty list. If `alive` differs from `self.alive`, add the entry `"brokers"`.
# 2. For each state `old`, get the new state from `elect`.
# 3. If the two differ, or if `returned` is in `old.replicas`, add an entry with the next
# `partition_epoch`.
# 4. If the list has entries, store them with one call.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def decide(self, alive, returned=-1):
#     entries = []
#     if alive != self.alive:
#         entries.append(("brokers", list(alive.items())))
#     for old in self.states():
#         new = self.elect(old, alive)
#         must_repeat = returned in old.replicas
#         if new != old or must_repeat:
#             new = replace(new, partition_epoch=old.partition_epoch + 1)
#             entries.append(("partition", asdict(new)))
#     if entries:
#         await self.broker.metadata.store(*entries)
# ```
# </details>

# %% [markdown]
# ## Break
#
# Your controller can replace a dead leader. Next, it must notice that a broker is dead. When you
# return, run all cells above this one.

# %% [markdown]
# ## Task 3 · `Failover.watch`: notice silence
#
# About every 2 s, each broker tells the controller that it is alive. That request is a *heartbeat*,
# and the controller notes its time in `heard_at`. If a broker is silent for 9 s, the *session
# timeout*, `watch` fences it. Every broker runs `watch`, because in the tiny Kafka any broker can
# become the controller.
#
# **The hard case** is a new controller. All heartbeats so far went to the old controller:

# %%
show_case("B8.old_notes")

# %% [markdown]
# Below, `watch` does nothing, and the controller dies. We look at the notes of the next controller.
# Times count microseconds, and `MS` is 1000.


# %%
async def idle(self):
    while True:
        await self.broker.sleep(250)


broken = my_kafka()
broken.failover.Failover.watch = idle
run = three_brokers(broken)
run.sim.run(20_000)
run.hosts[controller_of(run).broker.node_id].kill()
run.sim.run_until(lambda: controller_of(run), 20_000)  # until there is a new controller
failover = controller_of(run)
print("the session timeout is", failover.broker.config.broker_session_timeout_ms, "ms")
for node_id in failover.broker.addresses:
    silence_ms = (failover.broker.now - failover.heard_at[node_id]) // MS
    print("broker", node_id, "seems silent for", silence_ms, "ms")
run.sim.run(20_000)
print("20 s later, these count as alive:", sorted(failover.alive))

# %% [markdown]
# Without `watch`, the dead broker is never fenced. But a `watch` that trusted these notes would
# fence all three brokers.
#
# There is a second danger. The function that answers heartbeats is the *heartbeat handler*. It
# makes decisions too. Until a decision is committed, `self.alive` does not show it:

# %%
show_case("B8.overtaken")

# %% [markdown]
# `wait_until_settled` waits until all earlier decisions have taken effect. Here, we call it while a
# decision fences broker 3:


# %%
async def look_twice(self):
    print("before the wait, alive:", sorted(self.alive))
    try:
        await wait_until_settled(self.broker)
        print("after the wait, alive:", sorted(self.alive))
    except KafkaError:  # this broker is not the controller, or a commit takes too long
        print("no decision is possible now")


run = three_brokers(kafka)
failover = controller_of(run)
alive = {1: failover.alive[1], 2: failover.alive[2]}
run.begin(failover.decide(alive), failover.broker.node_id)
job = run.wait(run.begin(look_twice(failover), failover.broker.node_id))

# %% [markdown]
# **Goal.** Fence silent brokers, in a loop that never ends. Sleep for 250 ms in each round. A
# shorter sleep, down to 1 ms, is right too, but makes the check slower.
#
# **Promise.**
#
# - **Stage 1: fence silent brokers.** Only the controller does that. It calls `decide` with a copy
#   of `self.alive`. Leave out each broker that has been silent for longer than the session timeout.
# - **Stage 2: go on after an error.** `decide` raises `KafkaError` if it cannot commit. The loop
#   must go on, or this controller would never fence a broker again.
# - **Stage 3: be patient as a new controller.** Count silence only from the moment when this broker
#   became the controller. You may change `heard_at` for that. A broker can become the controller
#   more than once.
# - **Stage 4: wait for earlier decisions.** Read `self.alive` and `self.heard_at` only after
#   `wait_until_settled`, because both can change during that wait. If the wait raises `KafkaError`,
#   decide nothing in this round.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `await self.broker.sleep(ms)` | pauses this function |
# | `self.broker.metadata.is_leader` | whether this broker is the controller |
# | `self.heard_at[node_id]`, `self.broker.now` | times in microseconds |
# | `self.broker.config.broker_session_timeout_ms`, `MS` | the timeout in milliseconds; 1000 |
# | `self.alive`, `await self.decide(alive)` | as in task 2 |
# | `self.broker.addresses` | a dict whose keys are the ids of all brokers |
# | `await wait_until_settled(self.broker)` | waits for earlier decisions |


# %%
async def watch(self: Failover) -> None:
    # your code
    ...


check("Failover.watch", watch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# For stage 3: the loop also runs while this broker is not the controller. What can it write into
# `heard_at` in those rounds?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. In an endless loop, sleep for 250 ms.
# 2. If this broker is not the controller, set `heard_at` to now for each broker, and `continue`.
# 3. Wait until the earlier decisions are settled.
# 4. Make a dict with the items of `self.alive` that were heard within the timeout. Call `decide`.
# 5. Put steps 3 and 4 into `try`, and ignore a `KafkaError`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def watch(self):
#     broker = self.broker
#     limit_us = broker.config.broker_session_timeout_ms * MS
#     while True:
#         await broker.sleep(250)
#         if not broker.metadata.is_leader:
#             self.heard_at = dict.fromkeys(broker.addresses, broker.now)
#             continue
#         try:
#             await wait_until_settled(broker)
#             alive = {}
#             for node_id, incarnation in self.alive.items():
#                 if broker.now - self.heard_at[node_id] <= limit_us:
#                     alive[node_id] = incarnation
#             await self.decide(alive)
#         except KafkaError:
#             pass  # the next round tries again
# ```
# </details>

# %% [markdown]
# ## Task 4 · Optional: `Failover.send_heartbeats`: stop in time
#
# A silent broker may be alive, and only cut off from the other brokers. Then it does not hear that
# it is fenced, and still believes that it leads.
#
# So a broker of the tiny Kafka serves clients only until the time `serves_until`. This permission
# is its *lease*, and each answered heartbeat extends it. Below, broker 1 is cut off, and its lease
# ends. Then we give it an endless lease. With `acks=1`, it answers a write without waiting for its
# followers.

# %%
run = three_brokers(kafka)
run.sim.cut("broker-1", "broker-2")
run.sim.cut("broker-1", "broker-3")
run.sim.run(15_000)
print("the leader is now broker", run.partition(2).state.leader)
print("after its lease, broker 1 answers:", run.produce(batch(1), acks=1).outcome)
run.hosts[1].node.serves_until = NEVER  # later than any time
print("with an endless lease, it answers:", run.produce(batch(1), acks=1).outcome)

# %% [markdown]
# The new leader will never get that acknowledged record. So the lease must end before the
# controller's 9 s are over. It lasts 7 s, which leaves 2 s to spare.
#
# **The hard case** is a slow answer. `ask_controller` sends the heartbeat, and then waits until
# this broker has copied the controller's latest decisions. Together, that can take several seconds.
# When do the 7 s begin?

# %%
show_case("B8.late")

# %% [markdown]
# Here is one heartbeat, by hand. The cell prints when it is sent, heard and answered. The sender
# does not know when it is heard.


# %%
async def one_heartbeat(self, controller):
    request = BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)
    print("sent at", self.broker.now // MS, "ms")
    await ask_controller(self.broker, request, 2_000)  # each of its waits may take 2000 ms
    print("heard at", controller.heard_at[self.broker.node_id] // MS, "ms")
    print("answered at", self.broker.now // MS, "ms")


run = three_brokers(kafka)
failover = run.hosts[1].node.parts[-1]
job = run.wait(run.begin(one_heartbeat(failover, controller_of(run)), broker=1))

# %% [markdown]
# **Goal.** Send heartbeats and extend the lease, in a loop that never ends.
#
# **Promise.**
#
# - Send the first heartbeat at once. After each answer, sleep for one *interval*. That is a quarter
#   of the session timeout, but at most 2000 ms.
# - Each answer gives a new lease. Its length is the session timeout minus one interval. It begins
#   when you *send* the heartbeat, because the controller cannot begin to count before that.
# - After a `KafkaError`, the lease stays as it is. Sleep for 100 ms, so that you do not flood the
#   controller, and try again.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)` | the request |
# | `await ask_controller(self.broker, request, interval_ms)` | sends it; may raise `KafkaError` |
# | `self.broker.serves_until`, `self.broker.now` | times in microseconds |
# | `self.broker.config.broker_session_timeout_ms`, `await self.broker.sleep(ms)` | as in task 3 |


# %%
async def send_heartbeats(self: Failover) -> None:
    # your code
    ...


check("Failover.send_heartbeats", send_heartbeats)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The controller cannot hear a heartbeat before it is sent. Note that `self.broker.now` changes
# during an `await`.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Compute `interval_ms` from the session timeout, `timeout_ms`.
# 2. In an endless loop, keep `self.broker.now` in `sent_at`, and ask the controller.
# 3. After an answer, set `serves_until` to `sent_at + (timeout_ms - interval_ms) * MS`, and sleep
# for the interval.
# 4. After a `KafkaError`, sleep for 100 ms.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# async def send_heartbeats(self):
#     broker = self.broker
#     request = BrokerHeartbeatRequest(broker.node_id, self.incarnation)
#     timeout_ms = broker.config.broker_session_timeout_ms
#     interval_ms = min(2_000, timeout_ms // 4)
#     lease_us = (timeout_ms - interval_ms) * MS
#     while True:
#         sent_at = broker.now
#         try:
#             await ask_controller(broker, request, interval_ms)
#             broker.serves_until = sent_at + lease_us
#             await broker.sleep(interval_ms)
#         except KafkaError:
#             await broker.sleep(100)
# ```
# </details>

# %% [markdown]
# ## One record, call by call
#
# A shop sends `b"cake"`, and billing reads it. A line appears when a function of this course
# starts, or continues after an `await`. A message takes 1 ms.

# %%
from minikafka.lab.build_kafka import follow_record

kafka = my_kafka()
print(kafka)
follow_record(kafka)

# %% [markdown]
# - **0 to 5 ms.** `send` puts the record into a *batch*, which waits for more records (`linger`).
#   It exists only in the shop's memory.
# - **6 ms.** The leader checks that the batch is no retry, and appends it. **`write` does not
#   answer yet**, because only one disk has the record. The followers' waiting requests, their
#   *fetches*, get it (`Log.read`).
# - **8 ms.** Both followers append it (`copy`), and fetch again.
# - **10 ms.** These fetches tell the leader how much each follower has (`on_fetch`). The first
#   `advance` changes nothing. At the second, the whole ISR has the record, so the *high watermark*
#   passes it (★). Only now does `write` continue and answer, and only now may billing read it.
# - **11 ms and later.** The shop has its acknowledgement (★). Billing gets the record, and stores
#   how far it has read (`commit_offset`).
#
# Now let broker 1 die just after the acknowledgement. **The record survives, for three reasons:**
#
# 1. `write` has answered only when every member of the ISR had the record.
# 2. `without_dead` chooses the next leader from the ISR.
# 3. The ISR changes only through the metadata log, and each new controller has all of its committed
#    decisions (B7). So no controller chooses from an outdated ISR.
#
# If broker 1 dies before it answers, the record may be lost. But the shop still has it, and sends
# it again.
#
# ## No order is lost
#
# A producer's `acks` says when the leader answers. Above, it was `"all"`. With `1`, the leader
# answers after its own append, so the first reason is gone. Try both with your Kafka.

# %%
viz.Failover(kafka=kafka)

# %% [markdown]
# This is the first run again, with your failover. Each stripe in a log is one order.

# %%
viz.Failover(orders(kafka.PARTS), title="With failover")

# %% [markdown]
# This search plays ten runs. Each run has its own random *seed*, so it kills, pauses and cuts off
# brokers at other times. The search itself checks only that no acknowledged order is lost. The
# story `shop` adds its own asserts: a group of two consumers must read every order, in the order of
# each partition. Try `seeds=200` too. If it finds harm, `found.theatre()` shows it.

# %%
from minikafka.lab.build_kafka import shop

found = search(shop, {"kafka": kafka}, seeds=10, workers=1)
found

# %% [markdown]
# ## Take it with you
#
# This writes your Kafka to a folder beside this notebook. Its README lists the functions that you
# have written. (The website cannot save a folder.)

# %%
export_kafka("my_kafka")

# %% [markdown]
# In a terminal, go to this notebook's folder. The first command tests your functions, and ends with
# a score. The second starts three brokers, and prints their process ids.
#
# ```sh
# python -m pytest my_kafka
# python -m my_kafka
# ```
#
# In another terminal, write a record. Then kill a broker's process, and read the record back. Other
# clients work too, such as kcat.
#
# ```sh
# echo tea | minikafka produce orders -b 127.0.0.1:9092,127.0.0.1:9093
# minikafka consume orders --until-end -b 127.0.0.1:9092,127.0.0.1:9093
# ```
#
# ## What the engine and Apache Kafka add
#
# - **A clean shutdown.** A broker first hands its partitions over
#   ([engine/controller/brokers.py](../../minikafka/engine/controller/brokers.py)).
# - **Unclean shutdowns.** A crashed replica may have lost records, so the controller prefers the
#   others ([engine/controller/elections.py](../../minikafka/engine/controller/elections.py)). The
#   tiny Kafka compares the replicas' logs instead, in code that we give you
#   ([tiny/failover.py](../../minikafka/tiny/failover.py)).
# - **No `serves_until`.** A replaced leader keeps answering, and clients compare leader epochs.
#
# ## Two questions
#
# **1.** The old leader was only cut off from the other brokers, and believes that it still leads.
# Why can it not acknowledge a record that the new leader lacks, with `acks="all"`?
#
# <details><summary>Answer</summary>
#
# The old leader must wait until its whole ISR has the record. The new leader is in that ISR, and no
# longer fetches from the old leader. So the write is never committed. The old leader cannot make
# its ISR smaller either. It must ask the controller, which refuses a request that builds on an old
# `partition_epoch`.
# </details>
#
# **2.** The ISR has shrunk to the leader alone. It acknowledges a record, and dies. Two other
# replicas are alive. What does your controller do, and why?
#
# <details><summary>Answer</summary>
#
# It leaves the partition without a leader until that broker returns, because only its disk has the
# record. With `min.insync.replicas=2`, the leader would not have acknowledged the record alone.
# </details>
#
# **That was the last notebook.** [Contents and your progress](../index.ipynb)
