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
# The shop's partition has three copies, and the cluster has an elected controller. But this
# controller does nothing when a broker dies. Run the two collapsed cells. What happens to the soup,
# which is sent after the leader is killed?

# %% jupyter={"source_hidden": true}
# The names that your functions use
from dataclasses import asdict, replace

import minikafka as mk
from minikafka import viz
from minikafka.lab import check, export_kafka, my_kafka, search, show_case, show_logs, show_map
from minikafka.lab.build_kafka import follow_record, shop, whose_functions
from minikafka.node import MS
from minikafka.tiny.broker import State
from minikafka.tiny.failover import Failover
from minikafka.tiny.partitions import ask_controller, wait_until_settled, with_isr
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest


# %% jupyter={"source_hidden": true}
# The run, in a cluster without failover
def leader_dies(kafka, has_failover=True):
    sim = mk.Simulator(seed=7)
    parts = [part for part in kafka.PARTS if has_failover or part is not kafka.Failover]
    leader, *_ = kafka.cluster(sim, brokers=3, parts=parts, default_replication_factor=3)
    producer = kafka.Producer(sim, sim.address(), "orders", "shop")
    for order in b"tea", b"cake", b"soup":
        if order == b"soup":
            leader.kill()
        producer.send(order)
        sim.run(1_000)
    sim.run(20_000)
    return sim


sim = leader_dies(my_kafka(quiet=True), has_failover=False)
viz.Failover(sim, title="Nobody replaces the leader")

# %% [markdown]
# **You need:** chapter [08](../08_failover.ipynb), and [B6](6_partitions.ipynb). [B7](7_raft.ipynb)
# helps. **Time:** 65 minutes, in two sittings, without the optional tasks.
#
# Two complete copies are alive, but the shop can sell nothing. The controller has to choose the
# next leader (task 1), and before that, it has to notice that the old one is dead (task 3). Then
# your Kafka is ready for a real client.
#
# ## Task 1 · `Failover.without_dead`: choose the next leader
#
# `old` is the state of a partition that has a leader. Return its next state, now that only the
# brokers in `alive` are left. The shop should be able to write again, but no committed order may be
# lost. Change no more than you must, and keep the order of the ISR. Our code takes care of eligible
# replicas, and of brokers that return.
#
# | you may use | what it is |
# |---|---|
# | `alive` | a dict whose keys are the ids of the live brokers |
# | `old.leader`, `old.replicas`, `old.isr` | an id, and two lists of ids |
# | `old.leader_epoch` | counts every change of `leader` |
# | `with_isr(self.broker, old, isr)` | a copy with this ISR |
# | `replace(state, leader=…)` | a copy with other values; not for the ISR |
# | `NOBODY` | -1, which stands for no broker |


# %%
def without_dead(self: Failover, old: State, alive: dict[int, int]) -> State:
    # your code
    ...


check("Failover.without_dead", without_dead)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Which replicas are sure to have every committed order? If none of them is alive, what will the
# controller need to know when a broker returns?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. List the members of the ISR that are alive.
# 2. Make a state with that ISR. If the list is empty, keep `old` instead.
# 3. If the leader is alive, return that state.
# 4. Otherwise, return a copy in the next leader epoch. Its leader is the first broker of the list,
#    or `NOBODY`.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def without_dead(self, old, alive):
#     new = with_isr(self.broker, old, [each for each in old.isr if each in alive])
#     if old.leader in alive:
#         return new
#     leader = next(each for each in old.replicas if each in alive)
#     return replace(new, leader=leader, leader_epoch=old.leader_epoch + 1)
# ```
#
# > 2 stages hold. Still to do: in stage 3, the acknowledged record is lost.
# >
# > The story: A follower cannot reach its leader, which acknowledges a record without it, and dies.
# </details>
#
# A replica can be alive, but behind. If it leads, you have held an unclean election, and the others
# cut their logs to match it. So when the whole ISR is dead, nobody may lead. That last ISR must
# stay in the state, because it says whose disks have all the orders. Our code chooses a leader when
# those brokers return.

# %% jupyter={"source_hidden": true}
# The diagram of an unclean election
logs = {"broker 1, dead": [0] * 4, "broker 2, behind": [0], "broker 3, in sync": [0] * 4}
show_logs("If broker 2 leads, three acknowledged orders are lost", logs)

# %% [markdown]
# ## Task 2 · Optional: `Failover.decide`: store the decision
#
# A broker that is not in `alive` counts as dead, or *fenced*. A decision takes effect when it is
# committed in the metadata log. After your function, that log must be right about the brokers in
# `alive`, and about every partition, even one of a new topic. The function runs several times a
# second, so do not fill the log with what everybody knows.
#
# The tiny Kafka has two conventions here. Each stored state has the next `partition_epoch`, which
# counts a partition's states. And each value in `alive` is an *incarnation*, a number that a broker
# chooses when it starts. A broker takes no role from the log until it has read the entry with its
# new incarnation.
#
# | you may use | what it is |
# |---|---|
# | `self.alive` | the old `alive`; the commit updates it |
# | `returned` | the id of a broker that has just come back, or -1 |
# | `self.states()` | the state of each partition |
# | `self.elect(old, alive)` | its next state, with the old `partition_epoch` |
# | `("brokers", list(alive.items()))`, `("partition", asdict(new))` | the two kinds of entries |
# | `await self.broker.metadata.store(*entries)` | commits one or more, or raises `KafkaError` |


# %%
async def decide(self: Failover, alive: dict[int, int], returned: int = -1) -> None:
    # your code
    ...


check("Failover.decide", decide)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The controller can die at any `await`. What is in the log then? And from which entry does a broker
# that returns learn its role?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Begin with an empty list. If `alive` differs from `self.alive`, add the entry `"brokers"`.
# 2. For each state `old`, get the new state from `elect`.
# 3. If the two differ, or if `returned` is in `old.replicas`, add an entry with the next
#    `partition_epoch`.
# 4. If the list has entries, store them with one call. Do not catch its error.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def decide(self, alive, returned=-1):
#     if alive != self.alive:
#         await self.broker.metadata.store(("brokers", list(alive.items())))
#     for old in self.states():
#         new = self.elect(old, alive)
#         if new != old:
#             new = replace(new, partition_epoch=old.partition_epoch + 1)
#             await self.broker.metadata.store(("partition", asdict(new)))
# ```
#
# > 2 stages hold. Still to do: in stage 3, the decision has 4 entries, but the first `store` gets
# > 1.
# >
# > The promise: All of a decision takes effect, or its caller gets an error.
# </details>
#
# If the controller dies between two calls of `store`, a broker counts as dead, but still leads. So
# a decision is one write. Stage 4 shows that you can also store too little: a broker that returns
# needs its states again, although they have not changed.

# %%
show_case("B8.returns")

# %% [markdown]
# ## Break
#
# Your controller can replace a dead leader. Next, it must notice that a broker is dead. When you
# return, run all cells above this one.

# %% [markdown]
# ## Task 3 · `Failover.watch`: notice silence
#
# When the controller declares a broker dead, it *fences* that broker. A dead broker must be fenced
# within half a second after its session has timed out, and a healthy one never. In the tiny Kafka,
# any broker can become the controller, so each one starts `watch` once, for its whole life. Any
# wait for the metadata log can raise `KafkaError`.
#
# | you may use | what it is |
# |---|---|
# | `self.broker.metadata.is_leader` | whether this broker is the controller now |
# | `self.alive` | a dict by id of the brokers that are not fenced; only a commit changes it |
# | `await self.decide(alive)` | takes a copy of `self.alive` without the brokers to fence |
# | `self.heard_at` | for each id, when a heartbeat last came here; you may change it |
# | `self.broker.now`, `MS`, `await self.broker.sleep(ms)` | times are in microseconds, as in B5 |
# | `self.broker.config.broker_session_timeout_ms` | how long a broker may be silent |
# | `self.broker.addresses` | a dict whose keys are the ids of all brokers |
# | `await wait_until_settled(self.broker)` | waits until the whole metadata log is committed |


# %%
async def watch(self: Failover) -> None:
    # your code
    ...


check("Failover.watch", watch)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Heartbeats go only to the controller, so what is in `heard_at` just after an election? And what
# can fail, or change, during each `await`?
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def watch(self):
#     while True:
#         await self.broker.sleep(250)
#         if self.broker.metadata.is_leader:
#             oldest = self.broker.now - self.broker.config.broker_session_timeout_ms * MS
#             heard = [each for each in self.alive if self.heard_at[each] >= oldest]
#             await self.decide({each: self.alive[each] for each in heard})
# ```
#
# > Stage 1 holds. Still to do: in stage 2, your line `await self.decide({each: self.alive[each] for
# > each in heard})` raises KafkaError: REQUEST_TIMED_OUT
# >
# > The story: A broker is killed. The controller's next decision times out, but it stays the
# > controller.
# </details>
#
# A commit can time out, and your loop has to survive that, because nobody starts it again.
#
# Stage 3 is more dangerous. To a new controller, everybody seems to be dead, because the heartbeats
# went to the old one. So it can count silence only from about the time of its own election.

# %%
show_case("B8.old_notes")

# %% [markdown]
# In stage 4, `watch` is not the only one who decides. The handler of heartbeats lets brokers back
# in, and until that is committed, `self.alive` does not show it. So wait first, and read
# afterwards.

# %%
show_case("B8.overtaken")

# %% [markdown]
# ## Task 4 · Optional: `Failover.send_heartbeats`: stop in time
#
# A broker that is only cut off never hears that it is fenced. With `acks=1`, it would go on
# acknowledging orders that the new leader will never get. So a tiny broker serves clients only
# while it has a *lease*, which your function extends for the broker's whole life. A broker starts
# without one, so send the first heartbeat at once.
#
# The lease must be as long as possible, but end at least one *interval* before the controller could
# fence this broker. The interval is the pause after a heartbeat: a quarter of the session timeout,
# but at most 2000 ms. After a heartbeat that raises `KafkaError`, the pause is 100 ms.
#
# | you may use | what it is |
# |---|---|
# | `BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)` | a heartbeat |
# | `await ask_controller(self.broker, request, interval_ms)` | sends it, with this timeout |
# | `self.broker.serves_until`, `self.broker.now` | the lease's end, and the time, in microseconds |
# | `self.broker.config.broker_session_timeout_ms`, `await self.broker.sleep(ms)` | as in task 3 |


# %%
async def send_heartbeats(self: Failover) -> None:
    # your code
    ...


check("Failover.send_heartbeats", send_heartbeats)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# You do not know when the controller heard your heartbeat. What is the earliest possible time?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Compute `interval_ms` from the session timeout, `timeout_ms`.
# 2. In an endless loop, keep `self.broker.now` in `sent_at`, and ask the controller.
# 3. After an answer, set `serves_until` to `sent_at + (timeout_ms - interval_ms) * MS`, and sleep
#    for the interval.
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# async def send_heartbeats(self):
#     request = BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)
#     timeout_ms = self.broker.config.broker_session_timeout_ms
#     interval_ms = min(2_000, timeout_ms // 4)
#     while True:
#         try:
#             await ask_controller(self.broker, request, interval_ms)
#             self.broker.serves_until = self.broker.now + (timeout_ms - interval_ms) * MS
#             await self.broker.sleep(interval_ms)
#         except KafkaError:
#             await self.broker.sleep(100)
# ```
#
# > not yet: the lease of broker-3 ends 96 ms before the controller could fence it. The gap must be
# > one interval, which is 500 ms.
# </details>
#
# While an answer is on its way, the controller is already counting. All you know is that it cannot
# have begun before you sent the heartbeat, so the lease counts from then.

# %%
show_case("B8.late")

# %% [markdown]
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
# state.
# </details>

# %% [markdown]
# **2.** The ISR has shrunk to the leader alone. It acknowledges a record, and dies. Two other
# replicas are alive. What does your controller do, and why?
#
# <details><summary>Answer</summary>
#
# It leaves the partition without a leader until that broker returns, because only its disk has the
# record. With `min.insync.replicas=2`, the leader would not have acknowledged the record alone.
# </details>

# %% [markdown]
# ## Your Kafka
#
# Run this cell to repeat the first run with your functions. This time, the soup reaches a new
# leader. To cause the faults yourself, run `viz.Failover(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = leader_dies(kafka)
whose_functions(kafka, "B8")
viz.Failover(sim, title="A follower takes over")

# %%
show_map("B8")

# %% [markdown]
# Why did the cake survive? Follow one record through that map. A line appears when a function
# starts, or continues after an `await`. Look for the two lines of `write`.

# %%
follow_record(kafka)

# %% [markdown]
# `write` appends the record at once, but it answers only when the followers' next fetches have
# moved the high watermark (★). So the whole ISR has every acknowledged order, and `without_dead`
# chooses from that ISR. The ISR changes only through the metadata log, so even a new controller
# knows it.
#
# One run proves little, so this search kills, pauses and cuts off brokers at random times. In each
# run, a group of two consumers must read every order. Try `seeds=200` too. If it finds harm,
# `found.theatre()` shows it.

# %%
found = search(shop, {"kafka": kafka}, seeds=10, workers=1)
found

# %% [markdown]
# ## A real client
#
# confluent-kafka knows nothing of this course. Let it connect to your cluster through real sockets,
# and kill the leader after the cake. This needs JupyterLab. It runs in real time, so we shorten the
# session timeout to 3 seconds.


# %%
from contextlib import closing


def sell_for_real(kafka):
    from confluent_kafka import Producer

    sim = mk.Simulator(seed=7)
    leader, *_ = kafka.cluster(sim, default_replication_factor=3, broker_session_timeout_ms=3_000)
    settings = {"client.id": "shop", "enable.idempotence": True, "delivery.timeout.ms": 20_000}
    with sim.listen() as listener:
        settings |= {"bootstrap.servers": listener.bootstrap_servers, "log_level": 0}
        with closing(Producer(settings)) as producer:
            producer.produce("orders", b"tea")
            producer.produce("orders", b"cake")
            producer.flush()
            leader.kill()
            producer.produce("orders", b"soup")
            producer.flush()
    return sim


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

from minikafka.lab import has_package

if has_package("confluent-kafka"):
    own = my_kafka(quiet=True)
    display(viz.Failover(sell_for_real(own), title="confluent-kafka on your cluster"))
    whose_functions(own, "B8")

# %% [markdown]
# The client has found the new leader by itself, as it would with Apache Kafka.
#
# ## Take it with you
#
# In JupyterLab, this writes your Kafka to a folder beside the notebook. Its README lists the
# functions that you have written.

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
# In another terminal, write a record. Then kill a broker's process, and read the record back.
#
# ```sh
# echo tea | minikafka produce orders -b 127.0.0.1:9092,127.0.0.1:9093
# minikafka consume orders --until-end -b 127.0.0.1:9092,127.0.0.1:9093
# ```
#
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **A clean shutdown.** A broker first hands its partitions over
#   ([engine/controller/brokers.py](../../minikafka/engine/controller/brokers.py)).
# - **Unclean shutdowns.** A crashed replica may have lost records, so the controller prefers the
#   others ([engine/controller/elections.py](../../minikafka/engine/controller/elections.py)). The
#   tiny Kafka compares the replicas' logs instead, in code that we give you
#   ([tiny/failover.py](../../minikafka/tiny/failover.py)).
# - **No `serves_until`.** A replaced leader keeps answering, and clients compare leader epochs.
# </details>

# %% [markdown]
# **That was the last notebook.** [Contents and your progress](../index.ipynb)
