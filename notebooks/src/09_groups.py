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
# # 09 · Consumer groups: who reads what
#
# One billing service is too slow, so you start three. Who reads what? Run the cell, stop a
# consumer, and then kill one.

# %%
from minikafka.viz import Groups

Groups()

# %% [markdown]
# **You need:** chapters [01](01_the_log.ipynb) and [05](05_the_fetcher.ipynb). **Time:** 90
# minutes, with a break.
#
# If all three read everything, each customer would pay three times. So they form a [consumer
# group](glossary.ipynb#consumer-group), and Kafka gives each partition to one of its
# [members](glossary.ipynb#member), the partition's *owner*. Because a partition has only one owner,
# its records are also handled in order.
#
# **replay** explains your last click slowly. In the picture, a line joins each partition to its
# owner, and a record takes the colour of the member that has read it. The lower rows show the
# owners over time, and grey stripes mean that nobody reads. After a kill, the stripes last much
# longer than after a stop, because a timer beside the dead member has to run out first. You will
# soon see why. Drag the slider below the picture to go back to any moment, and watch the lag.
#
# ## Where does the next owner continue?
#
# Member A bills two orders and stops, and B takes over. B has to begin with the third order, but
# only A knew that, because a position lives in a consumer's memory.
#
# So member A leaves a note before it goes. It *commits*: it tells a broker which offset comes next.
# That broker is the [group coordinator](glossary.ipynb#coordinator), and the note is the [committed
# offset](glossary.ipynb#committed-offset). (A committed *offset* is not the same as chapter 06's
# committed *record*.)
#
# To join a group, a consumer names it in `group_id`, and calls `subscribe` instead of `assign`. For
# now, we turn automatic commits off, so that you see each commit in the code.

# %%
import minikafka as mk

ORDERS = [b"tea", b"cake", b"soup", b"pie", b"bun", b"jam"]
BILLING = {"group_id": "billing", "auto_offset_reset": "earliest", "enable_auto_commit": False}


def six_orders(**settings):
    sim = mk.Simulator(seed=9)
    sim.broker(**settings)
    with sim.producer(client_id="shop") as shop:
        for order in ORDERS:
            shop.send("orders", order)
    return sim


sim = six_orders()
with sim.consumer(client_id="A", max_poll_records=2, **BILLING) as a:
    a.subscribe("orders")
    a.poll(timeout_ms=10_000)
    a.commit()

b = sim.consumer(client_id="B", max_poll_records=3, **BILLING)
b.subscribe("orders")
b.poll(timeout_ms=10_000)
Groups(sim, title="B continues after A")

# %% [markdown]
# B begins at the flag, which is A's committed offset. The *group lag* counts from that flag, so it
# includes what B has read, but not yet committed.
#
# Remove `a.commit()`, and B gets the tea and the cake again, because without a committed offset it
# falls back on `auto.offset.reset`. Each group has its own flags, so a group called `audit` would
# still get all six orders. (B's wait of three seconds is normal. An empty group waits that long, in
# case more members are about to start.)
#
# ## Delivery semantics: commit first, or work first?
#
# Member A finished its work before it left. But a program can crash at any line, and that leaves
# you with a choice: do you commit before you write the bills, or after?
#
# Let us commit first. Each bill is a record in the topic `bills`, and A crashes just after it has
# billed the bun. (We imitate the crash with a `return`, which also skips the rest of the work.)

# %%
from minikafka.viz import Offsets


def bill(sim, name, commit_first, crash_after=None):
    with sim.consumer(client_id=name, max_poll_records=3, **BILLING) as member:
        producer = sim.producer(client_id="billing")
        member.subscribe("orders")
        while records := member.poll(timeout_ms=10_000):
            if commit_first:
                member.commit()
            for record in records:
                producer.send("bills", record.value).result()
                if record.value == crash_after:
                    return  # the crash
            member.commit()


sim = six_orders()
bill(sim, "A", commit_first=True, crash_after=b"bun")
bill(sim, "B", commit_first=True)
Offsets(sim, title="Does each order have a bill?")

# %% [markdown]
# Count them: there are six orders, but only five bills. Somebody got their jam for free. Member A
# got pie, bun and jam from one poll, and told Kafka at once that all three were done. Then it
# crashed after the bun. B has no reason to doubt that commit, so it starts after the jam, and no
# error ever appears. This is called *at most once*: nobody pays twice, but now and then somebody
# does not pay at all.
#
# So let us do the work first, and commit afterwards.

# %%
from minikafka.lab import ask

sim = six_orders()
bill(sim, "A", commit_first=False, crash_after=b"bun")
bill(sim, "B", commit_first=False)
ask("09.last", Offsets(sim, topic="bills", title="The bills"))

# %% [markdown]
# ## Rebalancing: what happens when a member joins?
#
# So far, B began when A had ended. In real life they run side by side, and B wants a partition that
# A is reading right now. If B simply took it, both would bill the same orders for a while.
#
# To see how Kafka prevents that, we need programs that run at the same time. `sim.process` runs an
# `async` function as a program of its own. Your function receives `app`, and uses it to create its
# clients. You write `await` before each call that may wait. One such program is the shop, and the
# others run the usual loop: poll, work, commit.


# %%
def open_shop(partitions=3, gap_ms=1_500):
    async def sell(app):
        producer = app.producer()
        for number in range(1_000):
            await producer.send("orders", ORDERS[number % 5], partition=number % partitions)
            await app.sleep(gap_ms)

    sim = mk.Simulator(seed=9)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", partitions)])
    sim.process(sell, "shop")
    return sim


# %%
def join(sim, name, work_ms=100, **settings):
    async def serve(app):
        consumer = app.consumer(**BILLING, **settings)
        consumer.subscribe("orders")
        while True:
            if records := await consumer.poll(timeout_ms=500):
                await app.sleep(work_ms * len(records))  # the work
                consumer.commit_async()  # commits without waiting for the answer

    return sim.process(serve, name)


sim = open_shop()
join(sim, "A")
sim.run(7_000)
join(sim, "B")
sim.run(8_000)
Groups(sim, title="B joins")

# %% [markdown]
# The coordinator takes no risk. When it next hears from A, about two seconds later, it tells A to
# give up *all* its partitions, even those that A will get back. Kafka says that they are *revoked*.
# When all partitions are free, a function called the *assignor* gives them out again. (The default
# one, *range*, gives each member some neighbouring partitions.) This is a
# [rebalance](glossary.ipynb#rebalance), and you can follow it with **step**.
#
# That worked well, and the shop expects a busy day. So why not start more consumers than there are
# partitions?

# %%
sim = open_shop(partitions=3)
for name in "ABCDE":
    join(sim, name)
sim.run(9_000)

ask("09.crowd", Groups(sim, title="A larger group"))

# %% [markdown]
# ## What if a member dies?
#
# A member that calls `close()` tells the coordinator that it leaves. A killed one just stops
# talking, and silence is hard to judge: the member may be dead, or its network may be back in a
# second. So each member says "I am alive" every three seconds, in a small request called a
# [heartbeat](glossary.ipynb#heartbeat). If no heartbeat comes for `session.timeout.ms`, the
# coordinator removes, or *expels*, the member.
#
# That is why the stripes in the first picture were so long after a kill. The timeout was only 6
# seconds there, and the default is 45.
#
# Suppose that B is killed. At work, it is started again within seconds, so you might hope that this
# shortens the pause. But the coordinator thinks that the new process is a new member, C, and begins
# a rebalance. A rebalance waits for all members, and the dead B still counts as one.
#
# Kafka has three ways to rebalance, called *protocols*, and the next picture begins with the
# default. Look at the partitions of A, which has done nothing wrong. Then **choose each of the
# other two**, and see who reads.

# %%
from ipywidgets import Dropdown

from minikafka.lab import LiveChart

PROTOCOLS = {
    "eager": {},
    "cooperative": {"partition_assignment_strategy": "cooperative-sticky"},
    "consumer": {"group_protocol": "consumer"},
}


def replaced(protocol):
    sim = open_shop(gap_ms=3_000)
    join(sim, "A", **PROTOCOLS[protocol])
    sim.run(1_000)
    b = join(sim, "B", **PROTOCOLS[protocol])
    sim.run(16_000)
    b.kill()
    join(sim, "C", **PROTOCOLS[protocol])
    sim.run(30_000)  # B's session has not timed out yet
    return Groups(sim, title=f"The {protocol} protocol")


LiveChart(replaced, protocol=Dropdown(options=list(PROTOCOLS)))

# %% [markdown]
# The default protocol is called *eager*, because A gives up everything at once. It then waits for a
# member that will never come, so **during a rebalance, one dead member stops the whole group**.
#
# The two newer protocols revoke only the partitions that have to move, so A keeps billing. With the
# *cooperative* one, C still has to wait until B is expelled. The *consumer* protocol does not wait
# for all members, so C can take a partition from A at once, and only B's stays unread. The picture
# calls this protocol by the number of its design document, [KIP](glossary.ipynb#KIP)-848.
#
# <details><summary>Before you switch to one of them</summary>
#
# With the cooperative protocol, Kafka's Java consumer keeps reading during such a rebalance, but
# refuses to commit until it ends. The consumer protocol needs Kafka 4.0 or newer. With it, the
# broker sets the heartbeat and the session timeout, so the client must not. Kafka plans to retire
# the other two, which together are called the *classic* protocol.
# </details>
#
# ## What if a member is alive, but slow?
#
# A consumer sends its heartbeats in the background, so in most clients, they go on even while your
# program hangs on a slow database. Such a member could keep its partitions for ever. That is why
# there is a second limit: your program must call `poll` at least every `max.poll.interval.ms`. By
# default, one poll returns up to 500 records (`max.poll.records`), and you have five minutes to
# finish them. We allow five seconds, and B needs six seconds for each order.

# %%
sim = open_shop(partitions=2)
join(sim, "A")
join(sim, "B", work_ms=6_000, max_poll_interval_ms=5_000)
sim.run(14_000)
Groups(sim, title="B is slow")

# %% [markdown]
# B's consumer has left the group, but B's program does not know that, because it is still busy. It
# goes on billing orders that A now bills too, so they have both colours. Its commit will fail, its
# next `poll` will join again, and the same thing can happen all day. If a group rebalances again
# and again, first ask how long the work for one `poll` takes.
#
# ## Playground
#
# A's machine freezes for 8 seconds, and recovers. Later, B is killed. **Goal: the group never
# expels A, and expels B within 10 seconds of its death.** Both send a heartbeat every second.

# %% jupyter={"source_hidden": true}
# The code of the playground
from ipywidgets import IntSlider

from minikafka.lab import goal


def playground(session_timeout_ms):
    sim = open_shop(partitions=2, gap_ms=4_000)
    times = {"session_timeout_ms": session_timeout_ms, "heartbeat_interval_ms": 1_000}
    a, b = join(sim, "A", **times), join(sim, "B", **times)
    sim.call_later(8_500, a.pause)
    sim.call_later(16_500, a.resume)
    sim.run(28_500)
    if sim.trace.of("member_left"):
        expelled_ms = sim.trace.of("member_left")[0].time / 1_000
        return goal(False, "the group expelled A.", Groups(sim, until_ms=expelled_ms + 1))
    b.kill()
    died = sim.now  # in microseconds
    sim.run(session_timeout_ms + 3_000)
    waited_s = (sim.trace.of("member_left")[0].time - died) / 1e6
    return goal(waited_s <= 10, f"A stayed. B was expelled after {waited_s:.1f} s.", Groups(sim))


LiveChart(playground, session_timeout_ms=IntSlider(20_000, min=6_000, max=20_000, step=1_000))

# %% [markdown]
# <details><summary>One solution</summary>
#
# `session_timeout_ms=10000`. The timeout has to cover A's freeze, plus the time since its last
# heartbeat. The coordinator cannot tell a frozen member from a dead one, so every second of
# patience with A is also a second of waiting for B.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will write a real consumer that loses
# nothing.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: expel a member
#
# The coordinator asks this rule after each heartbeat, and again when the returned time has passed.
# `silence_ms` is the time since the last heartbeat. A member that `is_waiting` for a rebalance
# sends no heartbeats, so its silence does not count. The check runs a group with your rule.


# %%
def expels_in_ms(silence_ms, session_timeout_ms, is_waiting):
    """How much longer the member may be silent. At 0, it is expelled."""
    return session_timeout_ms


check("09.1", rule=expels_in_ms)

# %%
show_rule("expels_in_ms", folded=True)

# %% [markdown]
# ### 2 · Repeat at most one order
#
# `handle` gets the records from each poll. Change it so that after a crash, no order is skipped,
# and at most one is billed twice. A plain `commit()` covers all that the last poll returned, but
# `consumer.commit({(topic, partition): offset})` commits a given offset. It raises
# `mk.CommitFailed` if the group has expelled this member, and `mk.RebalanceInProgress`
# while a cooperative member is joining again.


# %%
def handle(consumer, records, bill):
    consumer.commit()
    for record in records:
        bill(record)


check("09.2", handle)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def handle(consumer, records, bill):
#     for record in records:
#         bill(record)
#         try:
#             consumer.commit({(record.topic, record.partition): record.offset + 1})
#         except mk.RebalanceInProgress:
#             continue  # the partition is still ours, so a later commit covers this order
#         except mk.CommitFailed:
#             return  # the next owner bills the rest, and the next poll joins again
# ```
#
# This costs one request per record. Any other error ends the program, and skips nothing.
# </details>
#
# ### 3 · Keep the slow member in the group
#
# B needs 1.5 seconds per record. Change the configs so that B stays in the group. A program that
# hangs must still be detected within 5 seconds.

# %%
configs = {"session_timeout_ms": 6_000, "max_poll_interval_ms": 5_000, "max_poll_records": 5}

check("09.3", configs)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# configs = {"session_timeout_ms": 6_000, "max_poll_interval_ms": 5_000, "max_poll_records": 3}
# ```
#
# Three records take 4.5 seconds. At work, leave a wider margin: one slower record expels B again.
# </details>
#
# ### 4 · Deploy a new version
#
# A and B share six partitions, with the cooperative protocol. Replace them with two new members
# within 20 seconds. Add up the time that each partition has no reader: three partitions
# that wait for 2 seconds count as 6. The total must be under 10 seconds.
#
# Each step has a time in ms, a verb and a member. The verbs are `"join"`, `"leave"` and `"kill"`.

# %%
steps = [(2_000, "kill", "A"), (2_000, "join", "C"), (10_000, "kill", "B"), (10_000, "join", "D")]

check("09.4", steps)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# steps = [(2_000, "join", "C"), (2_000, "leave", "A"), (8_000, "join", "D"), (8_000, "leave", "B")]
# ```
#
# Let the old members leave, with `close()`, instead of killing them.
# </details>

# %% [markdown]
# ## At work
#
# A real consumer does not wait for you to call `commit`: by default, it commits by itself every
# five seconds (*auto commit*). That sounds safe, but it depends on *when* the client does it. Here,
# confluent-kafka gives us a tea, and we need two seconds to write its bill. (We shorten the timer.)

# %% tags=["needs-sockets"]
import time

from minikafka.lab import real_brokers

with real_brokers() as address:
    from confluent_kafka import Consumer, Producer

    kafka = {"bootstrap.servers": address}
    with Producer(kafka) as shop:
        shop.produce("orders", b"tea")

    group = kafka | {"group.id": "billing", "auto.offset.reset": "earliest"}
    with Consumer(group | {"auto.commit.interval.ms": 100}) as billing:
        billing.subscribe(["orders"])
        print("working on offset", billing.poll(timeout=30).offset())
        time.sleep(2)  # the bill is not written yet
        print("committed offset:", billing.committed(billing.assignment())[0].offset)

# %% [markdown]
# The tea has no bill, and Kafka already believes that it is done. If the program died now, this
# would be the free jam again. **confluent-kafka and aiokafka commit on a timer, even while you work
# on a record.** Java's consumer, kafka-python and ours commit only inside `poll` and `close`. That
# is safe only if you have finished every record by then. If an exception ends your loop, and you
# call `close` in a `finally` block, it also commits the records that you have not billed.
#
# With aiokafka, turn `enable_auto_commit` off, and commit after the work, as chapter 15 does.
# confluent-kafka has a neater way. Its timer commits only records that are marked as done, and
# normally `poll` marks each one at once. You can turn that off, and call `store_offsets` yourself
# after the work.
#
# ### A consumer loop with a graceful shutdown
#
# Docker and Kubernetes stop a program with the signal SIGTERM. By default, Python then ends without
# closing the consumer (or, as a container's first process, runs until it is killed), so each
# deployment would be a kill. This loop finishes its order, and returns:

# %%
import signal
from threading import Event

SAFE = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False}


def serve(billing, write_bill):
    stop = Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())  # works only in the main thread
    billing.subscribe(["orders"])
    while not stop.is_set():
        record = billing.poll(timeout=1)
        if record is None:  # nothing has arrived
            continue
        if error := record.error():
            if error.name() != "UNKNOWN_TOPIC_OR_PART":  # the topic may still be created
                raise RuntimeError(error)
            print("polling again after", error)
            continue
        write_bill(record.value())
        billing.store_offsets(record)  # only now may this order be committed


# %% [markdown]
# Let us run it in real processes. A shares the work first with B, which gets SIGTERM, and then with
# C, which is killed. We shorten the session timeout from 45 seconds to 6, and send a heartbeat
# every 0.5 seconds instead of every 3.


# %%
def main(address, name):
    from confluent_kafka import Consumer

    quick = {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500, "log_level": 0}
    with Consumer({"bootstrap.servers": address, "client.id": name} | SAFE | quick) as billing:
        serve(billing, write_bill=lambda order: None)  # then `with` commits, and leaves the group


def sell_until(readers):  # one name for each of the two partitions
    for number in range(60):
        shop.send("orders", b"tea", partition=number % 2)
        sim.run(700)
        latest = {row["partition"]: row["consumer"] for row in sim.reads()}
        if sorted(latest.values()) == readers:
            return
    raise TimeoutError(f"the readers are {latest}")


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

import minikafka as mk
from minikafka.lab import has_package, real_process
from minikafka.viz import Groups

sim = mk.Simulator()
sim.broker(num_partitions=2, group_initial_rebalance_delay_ms=0)  # instead of 3 seconds
shop = sim.producer(client_id="shop")
shop.send("orders", b"tea").result()
if has_package("confluent-kafka"):
    with sim.listen() as kafka, real_process(main, kafka.bootstrap_servers, "A"):
        with real_process(main, kafka.bootstrap_servers, "B") as b:
            sell_until(readers=["A", "B"])
            b.terminate()
            sell_until(readers=["A", "A"])
        with real_process(main, kafka.bootstrap_servers, "C") as c:
            sell_until(readers=["A", "C"])
            c.kill()
            sell_until(readers=["A", "A"])
        kafka.close()  # the picture ends while A still runs
    display(Groups(sim, title="B is stopped, and C is killed"))

# %% [markdown]
# After B, the partition waits only for A's next heartbeat. After C, it waits for the session
# timeout. A tea with two colours was fetched twice. But clients fetch ahead, so only a tea of C can
# also have two bills.
#
# A rebalance needs no callback (`on_revoke`), because the client commits the stored offsets when it
# gives up a partition. And if `write_bill` raises an exception, the next owner begins at that
# order.
#
# ### Duplicates, bad records and slow processing
#
# Three jobs are left for `write_bill`:
#
# - **Ignore duplicate messages.** A killed member cannot commit, so its last seconds of work come
#   again, and that can be hundreds of orders. Make the order's number the primary key of your table
#   of bills, and use SQL such as `INSERT OR IGNORE`.
# - **Set a bad order aside.** Stopping is right when the database is down. But an order that can
#   never be billed would stop every next owner too, so save it somewhere else, and go on.
# - **Finish within `max.poll.interval.ms`.** A slower order is never committed, and would be billed
#   again and again, so the loop ends with `_MAX_POLL_EXCEEDED`. Set that limit above your slowest
#   order. Also allow that time after SIGTERM, before your platform kills the program.
#
# <details><summary>Long processing: pause, and keep polling</summary>
#
# If the work takes many minutes, give it to another thread, call
# `billing.pause(billing.assignment())`, and keep calling `poll`. It then returns no records, but
# the member stays in its group. When the work is done, call `store_offsets` and `resume`. A
# rebalance can still come, so give `subscribe` an `on_assign` that calls `assign`
# (`incremental_assign` with the two newer protocols), and then `pause` if you are working, or else
# `resume`. After a rebalance, the order can come again, and `store_offsets` can raise the error
# `_STATE`, which you may ignore.
# </details>
#
# ### The clients' defaults
#
# *Classic* means eager or cooperative. A dash means that the client has no such setting, so it
# cannot use the consumer protocol. aiokafka has no cooperative assignor either. kafka-python 2 has
# a session timeout of 10 s.
#
# | setting | Java | confluent-kafka | kafka-python 3 | aiokafka |
# |---|---|---|---|---|
# | `session.timeout.ms` | 45 s | 45 s | 45 s | 10 s |
# | `partition.assignment.strategy` | range | range | range | roundrobin |
# | `group.protocol` | classic | classic | – | – |
#
# <details><summary>What if you need more workers than partitions?</summary>
#
# Since version 4.2, Kafka also has *share groups*, which behave like a queue. Their members take
# records from the same partition, and acknowledge each one, so the order of the records is lost.
# minikafka does not have them.
# </details>
#
# ## Summary
#
# A group gives each partition one owner. When that member leaves, dies or stops polling, another
# one continues at the committed offset. So commit after the work (*at least once*), find out when
# your client commits by itself, and expect some orders to come twice.
#
# This is the end of the course. [Chapter 15](15_a_service_that_survives.ipynb) builds a whole
# service, and in [Build Kafka](from_scratch/1_segments.ipynb), you write a Kafka of your own. Its
# [lesson B5](from_scratch/5_coordinator.ipynb) builds the coordinator.
#
# **Next:** [10 · Log compaction: a log that remembers keys](10_compaction.ipynb)
