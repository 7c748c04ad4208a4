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
# # 09 · Groups: who reads what
#
# A shop gets more orders than one consumer can bill. So several consumers form a
# [group](glossary.ipynb#group).

# %%
from minikafka.viz import Groups

Groups()

# %% [markdown]
# **You need:** chapters [00](00_the_whole_game.ipynb) and [01](01_the_log.ipynb). **Time:** 60
# minutes.
#
# The group's [members](glossary.ipynb#member) share the topic's partitions.
#
# **A partition has at most one owner in a group**, so its records are processed in order. C has
# just joined. Kill it. Then add a consumer, and stop it. Why is the pause so much shorter now?
#
# A member that stops calls `close()`, which tells the group. A killed process cannot do that. The
# group notices only that its [heartbeats](glossary.ipynb#heartbeat) are missing: the small requests
# with which a member says that it is alive. The member might be back soon, so the group waits for
# `session.timeout.ms`: 6 seconds here, and 45 by default.
#
# ## Share a topic
#
# Consumers with the same `group_id` are one group. They call `subscribe` instead of `assign`, and
# the group chooses their partitions.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.viz import GroupView

sim = mk.Simulator(seed=9)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=6)])
groups = ["billing", "billing", "audit"]
consumers = [sim.consumer(group_id=group) for group in groups]
for consumer in consumers:
    consumer.subscribe("orders")

while not all(consumer.assignment() for consumer in consumers):
    for consumer in consumers:
        consumer.poll(timeout_ms=100)  # a consumer gets its partitions inside poll

for group, consumer in zip(groups, consumers, strict=True):
    print(f"a member of {group:7} reads", [each.partition for each in consumer.assignment()])

# %% [markdown]
# `audit` is another group, so it reads everything too. One broker, the
# [coordinator](glossary.ipynb#coordinator), keeps a group's list of members.
#
# ## A member joins
#
# When a member joins or leaves, the group shares out the partitions again. This is a
# [rebalance](glossary.ipynb#rebalance). Kafka's default protocol for it is called *eager*.
#
# `GroupView` runs a group with a list of [acts](glossary.ipynb#act). An act is something that we do
# to a run at a chosen time: `(2_500, "join", "C")` starts member C after 2,500 ms.

# %%
predict(
    "09.a",
    "A and B own three partitions each. C joins and needs two. How many do A and B give up?",
    [2, 3, 6],
)

# %%
join = GroupView([(2_500, "join", "C")], protocols=["eager"], seconds=6, title="C joins")
reveal("09.a", join.costs["eager"].revoked)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# All six. No partition may have two owners, so they give up (*revoke*) everything first, even the
# partitions that they will get back.
# </details>

# %%
join

# %% [markdown]
# Time runs to the right, and a bar shows a partition's owner. A and B learn of the rebalance from
# their next heartbeat (a diamond). Each division of the partitions is a
# [generation](glossary.ipynb#generation), and this rule makes it:

# %%
show_rule("range_assignment")

# %% [markdown]
# ## Three protocols
#
# Say that B is killed, and restarts at once. The new process joins as a new member, D. With the
# eager protocol, everybody now gives up all partitions, and then waits for the dead B until its
# session ends. Two newer protocols revoke only the partitions that move.
# (A [KIP](glossary.ipynb#KIP) is a numbered proposal to change Kafka.)
#
# | protocol | consumer config | a rebalance waits for |
# |---|---|---|
# | cooperative | the `CooperativeStickyAssignor` | all members, twice: to revoke, then to assign |
# | KIP-848 | `group.protocol=consumer` | only a partition's old owner |

# %%
restart = [(2_000, "kill", "B"), (2_500, "join", "D")]
GroupView(restart, members=3, seconds=12, title="B is killed, and D replaces it")

# %% [markdown]
# With both, only B's partitions wait for its session to end.
#
# Eager and cooperative are two forms of the *classic* protocol, which Kafka is retiring (KIP-1274).
# The plan is that the Java consumer uses KIP-848 by default in Kafka 5.0, and loses the classic
# protocol in 6.0.
#
# ## A member polls too slowly
#
# Heartbeats continue even if your program hangs. So it must also call `poll` at least every
# `max.poll.interval.ms` (5 seconds here). Now B needs 1.5 seconds per record, and a poll returns 5.

# %%
GroupView([(2_000, "slow", "B")], protocols=["eager"], at_ms=9_000, title="B is slow")

# %% [markdown]
# After 5 seconds, B's consumer leaves the group. B's program finishes its records, which A
# processes too. Then B rejoins, and the cycle repeats.
#
# ## Commits: at most once, or at least once
#
# Where does the next owner continue? A member *commits* the offset of the next record to read, and
# the coordinator stores this [committed offset](glossary.ipynb#committed-offset) for the group.
#
# There are orders 0 to 9, and a poll returns five. The first member crashes after billing order 7.

# %%
predict(
    "09.c",
    "The program commits after it has billed all five orders. How many orders are billed twice?",
    [0, 1, 3, 8],
)


# %%
def billed_orders(commit: str) -> list[int]:
    """Which orders two members bill, one after the other. The first crashes after order 7."""
    world, billed = mk.Simulator(seed=9), []
    world.broker()
    shop = world.producer()
    for _ in range(10):
        shop.send("orders", b"tea").result()

    def work(member: mk.Consumer, crash_after: int | None) -> None:
        member.subscribe("orders")
        while records := member.poll(timeout_ms=10_000):
            if commit == "before":
                member.commit()
            for record in records:
                billed.append(record.offset)
                if record.offset == crash_after:
                    return
            if commit == "after":
                member.commit()

    for crash_after in (7, None):
        with world.consumer(group_id="billing", enable_auto_commit=False, max_poll_records=5,
                            auto_offset_reset="earliest") as member:  # fmt: skip
            work(member, crash_after)
    return billed


# %%
before, after = billed_orders(commit="before"), billed_orders(commit="after")
reveal("09.c", len(after) - len(set(after)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Three. The last committed offset is 5, so the second member bills orders 5, 6 and 7 again.
# </details>

# %%
print("commit before:", before)
print("commit after: ", after)

# %% [markdown]
# If the program commits first, a crash skips orders: each is billed **at most once**. If it commits
# last, a crash repeats orders: each is billed **at least once**.
#
# Most programs commit last, and make duplicates harmless with a unique order number. The default,
# `enable.auto.commit=true`, does so too if the program finishes all records before it polls again.
#
# ## More members, up to a limit
#
# One member bills about 20 orders per second. The shop gets 80 per second, across three partitions.

# %%
predict("09.d", "How many members does the group need to keep up?", [4, 5, "no number is enough"])

# %%
rush = {"protocols": ["eager"], "partitions": 3, "records_per_s": 80, "seconds": 5}
views = {count: GroupView([], members=count, **rush) for count in range(1, 6)}
lags = {count: view.costs["eager"].lag for count, view in views.items()}
reveal("09.d", next((count for count in lags if lags[count] < 40), "no number is enough"))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# No number is enough. Three partitions can have three owners, which together bill 60 orders per
# second. More members are idle, so leave room to grow when you create a topic.
# </details>
#
# Since Kafka 4.2, a *share group* (KIP-932) lifts the limit of one reader per partition. Its
# members take records from the same partition, and acknowledge each one. The price is that records
# are no longer processed in order. minikafka has no share groups.

# %% [markdown]
# ## Playground
#
# Press **more**, and click a bar to choose a member and a time. Can you
#
# 1. stop all partitions at once, for 3 seconds or more?
# 2. get a record processed twice without killing a member?
# 3. leave a member without a partition?

# %%
GroupView([], members=3, protocols=["eager"], title="Change the group")

# %% [markdown]
# <details><summary>Answers</summary>
#
# 1. Kill B, and add a member right afterwards. Everybody waits until the coordinator expels B.
# 2. Make B slow. It loses its partitions before it commits.
# 3. Add four members: seven cannot share six partitions.
# </details>

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule
from minikafka.viz import GroupView

# %% [markdown]
# ### 1 · Write the rule: expel a member
#
# The coordinator asks this rule after each heartbeat, and again when the returned time has passed.
# `silence_ms` is the time since the last heartbeat. A member that `is_waiting` for a rebalance
# sends none. The check runs a group with your rule.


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
# `handle` gets the records from each poll. Change it so that a crash never skips an order and
# repeats at most one. `consumer.commit({(topic, partition): offset})` commits a given offset. It
# raises `mk.CommitFailed` if the group has expelled this member.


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
# Replace A and B with two new members. The partitions must go unread for less than 10 seconds,
# added together: three partitions that wait for 2 seconds count as 6. Press **more**, change the
# group, and run the check.

# %%
deploy = GroupView([], protocols=["cooperative"], seconds=20, title="Replace A and B")
deploy

# %%
check("09.4", deploy)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# acts = [(2_000, "join", "C"), (2_000, "leave", "A"), (8_000, "join", "D"), (8_000, "leave", "B")]
# deploy = GroupView(acts, protocols=["cooperative"], seconds=20)
# ```
#
# Let the old members leave, with `close()`, instead of killing them.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# By default, a member sends a heartbeat every 3 seconds, and has 5 minutes for a poll of up to 500
# records.
#
# ## Summary
#
# Each partition has one owner. If its heartbeats or polls stop, another member continues at the
# committed offset. Commit after the work, and expect duplicates.
#
# **Next:** [04 · The producer: how a request is made](04_the_producer.ipynb)
