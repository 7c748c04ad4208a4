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
# # 16 · On call
#
# This week you are *on call*: when an alarm rings, you have to find the cause and fix it. First,
# look at a day on which nothing is wrong.

# %%
from minikafka.lab import Incident

quiet = Incident(0)
quiet

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb), [09](09_groups.ipynb) and
# [12](12_exactly_once.ipynb). **Time:** 65 minutes, with a break.
#
# A shop sends two records for each order, "placed" and then "paid". A [consumer
# group](glossary.ipynb#consumer-group) handles them, and sends the customer a confirmation for each
# record.
#
# The upper graph is the one that operators look at first. It has a line for each partition's
# [lag](glossary.ipynb#lag): the number of records after the group's committed offset. Monitoring
# tools call it *consumer lag*. A few records are always being handled, so the lines move a little,
# but they stay low. The lower graph comes from the shop. It counts the records that still wait for
# a confirmation. (A record whose `send` has failed no longer waits.)
#
# ## Monitoring and troubleshooting: how do you look closer?
#
# A graph tells you *that* something is wrong, but rarely why. For that, `look` prints short forms
# of the reports that Kafka's tools and your own logs would give you. They are listed below this
# cell. Try each of them now, so that you know what a healthy system looks like.

# %%
Incident(0).look("lag")

# %% [markdown]
# The table gives each report's real command, for a group `billing` and a topic `orders`. The
# scripts are in Apache Kafka's folder `bin`. Give each one a broker's address directly after its
# name, as in `--bootstrap-server localhost:9092`.
#
# | `look` | at work |
# |---|---|
# | `"lag"` | `kafka-consumer-groups.sh --describe --group billing` |
# | `"group"` | `kafka-consumer-groups.sh --describe --group billing --members --verbose` |
# | `"topic"` | `kafka-topics.sh --describe --topic orders` |
# | `"configs"` | `kafka-configs.sh --describe --topic orders`, and your services' own settings |
# | `"logs"` | your services' own logs |
# | `"records"` | `kafka-console-consumer.sh --topic orders --partition 0 --offset 2` |
# | `"transactions"` | `kafka-transactions.sh list` |
#
# ## How do you change something?
#
# An `Incident` is such a shop, with a hidden fault. When you know the cause, you try a *remedy*: a
# change that should help. If your incident is in a variable called `it`, you have these calls:
#
# - `it.deploy("consumer", instances=3)` restarts the group, here with three members. You can also
#   pass consumer settings. With `bad_records="dead_letter"`, the group moves records that it cannot
#   read to another topic.
# - `it.deploy("producer", key="order")` restarts the shop, and also takes producer settings. The
#   key can be `"customer"`, `"order"` or `"random"`.
# - `it.topic` and `it.group` are the names of the topic and the group.
# - `it.admin` is an admin client.
#   `it.admin.alter_configs({("topic", it.topic): {"segment.ms": 60_000}})` changes a setting of the
#   topic, and `it.admin.create_partitions({it.topic: 12})` raises its number of partitions to 12.
# - `it.admin.list_transactions(states=["Ongoing"])` gives you the ids of the open transactions, and
#   `it.admin.force_terminate_transaction(name)` aborts the one with that id.
# - `it.brokers[2].restart()` starts a stopped broker, and `it.sim.run(5_000)` waits for 5 seconds.
#
# Let us cause some trouble ourselves. At 35 seconds, we stop all members, and ten seconds later we
# start five new ones.

# %%
it = Incident(0)
it.deploy("consumer", instances=0)
it.sim.run(10_000)
it.deploy("consumer", instances=5)
it.sim.run(20_000)
it

# %% [markdown]
# Both graphs rise while nobody reads, and fall when the new members have done the waiting work. The
# lag falls a little later, because it moves only when a member commits. So these orders were late,
# but none was lost.
#
# There is a second way to make a lag disappear: move the group's [committed
# offsets](glossary.ipynb#committed-offset) forward, so that the group skips the waiting records.
# `skip_to_the_end` does that.

# %%
from minikafka import KafkaError
from minikafka.lab import ask


def skip_to_the_end(it):
    with it.sim.consumer() as helper:
        ends = helper.end_offsets(helper.partitions_for(it.topic))
    it.admin.alter_consumer_group_offsets(it.group, ends)


try:
    skip_to_the_end(Incident(0))
    outcome = "The offsets are set."
except KafkaError as error:
    outcome = f"The broker refuses: {error.code.name}"
ask("16.a", outcome)

# %% [markdown]
# Now we repeat the outage from above, and skip to the end just before the new members start.

# %%
it = Incident(0)
it.deploy("consumer", instances=0)
it.sim.run(10_000)
skip_to_the_end(it)
it.deploy("consumer", instances=5)
it.sim.run(20_000)
it

# %% [markdown]
# The lag disappears at once, so Kafka's alarm would stop. But the shop's count stays high, because
# those customers will never get a confirmation. **Always look at both graphs.**

# %% [markdown]
# ## Exercises
#
# Each incident begins with a complaint and its graph. (The alarm `ConsumerLag` is the sum of all
# the lines.) Is one partition behind, or all, or none?
#
# To look closer, add a line such as `incident_1.look("logs")` below `display(incident_1)`.
# Then write a remedy, and name one of these causes: `added partitions`, `hot key`, `idle
# consumers`, `min.insync.replicas`, `no leader`, `open transaction`, `poison record`, `quota`,
# `retention` or `slow handler`. (A *hot key* is a very frequent key, a *poison record* or *poison
# pill* is one that a consumer cannot read, and a *quota* is a broker's limit on a client's speed.)
#
# The check plays the incident again, calls your remedy, and draws the same graph for another
# minute. No record may be lost, repeated or out of order, or still be late when that minute ends.
# Every send must succeed, and each acknowledged record must be on two brokers. A red mark under a
# graph shows a record that breaks one of these rules. Nothing real can break here, so try a wrong
# remedy too.
#
# The exercises need only this cell. Another seed gives other names and numbers.

# %%
from IPython.display import display

from minikafka.lab import Incident, check

seed = 0

# %% [markdown]
# ### 1 · Monday

# %%
incident_1 = Incident(1, seed)
display(incident_1)

# %%
cause_1 = ...


def remedy_1(it):
    pass


check("16.1", (incident_1, cause_1, remedy_1))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Which partition has stopped? Read its member's log.
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_1 = "poison record"
#
# def remedy_1(it):
#     it.deploy("consumer", bad_records="dead_letter")
# ```
#
# Only one partition is stuck, because its member tries to read one bad record again and again. A
# restart would find the same record, and a jump to the end would lose the good ones behind it. In
# [Wikimedia's
# post-mortem](https://wikitech.wikimedia.org/wiki/Incident_documentation/20170829-EventStreams),
# records that were too large stopped MirrorMaker.
# </details>
#
# ### 2 · Tuesday

# %%
incident_2 = Incident(2, seed)
display(incident_2)

# %%
cause_2 = ...


def remedy_2(it):
    pass


check("16.2", (incident_2, cause_2, remedy_2))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Compare the times in the logs with the configs.
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_2 = "slow handler"
#
# def remedy_2(it):
#     it.deploy("consumer", max_poll_records=5)
# ```
#
# The twenty records of one poll take longer than `max.poll.interval.ms`. So each member is out of
# the group before it can commit, and then gets the same records again. Rebalances that repeat like
# this are called a *rebalance storm*. Smaller polls help, and so does a longer interval. See [a
# first-hand report](https://github.com/AronChung/blog/issues/97) in Chinese, and [Knative's
# fix](https://github.com/knative-extensions/eventing-kafka-broker/pull/2432).
# </details>
#
# ### 3 · Wednesday

# %%
incident_3 = Incident(3, seed)
display(incident_3)

# %%
cause_3 = ...


def remedy_3(it):
    pass


check("16.3", (incident_3, cause_3, remedy_3))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Compare the ISR with the configs. The upgrade is not over.
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_3 = "min.insync.replicas"
#
# def remedy_3(it):
#     it.admin.alter_configs({("topic", it.topic): {"min.insync.replicas": 2}})
# ```
#
# There is no lag, because nothing is written. The topic demands all three replicas, so one stopped
# broker is enough to block it. A minimum of 1 would go too far: the upgrade soon stops a second
# broker, and some orders would have only one copy. `acks=1` only hides the errors, because
# consumers get no new orders below the minimum.
# [A pull request of PostHog](https://github.com/PostHog/posthog/pull/17744) reports this problem
# with two replicas.
# </details>
#
# ### 4 · Thursday

# %%
incident_4 = Incident(4, seed)
display(incident_4)

# %%
cause_4 = ...


def remedy_4(it):
    pass


check("16.4", (incident_4, cause_4, remedy_4))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Read the waiting records.
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_4 = "hot key"
#
# def remedy_4(it):
#     it.deploy("producer", key="order")
# ```
#
# One customer sends more than one member can handle, and all records with one key go to one
# partition, however many there are. That one is then a *hot partition*. But only the two records of
# an order have to stay together, so the order is a better key. (With random keys, "paid" could
# overtake "placed".) You can change the key at any moment here, because the shop sends both records
# at once. [A pull request of PostHog](https://github.com/PostHog/posthog/pull/14204) reports such
# peaks.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. If you restart Python, run the first cell of the exercises again.

# %% [markdown]
# ## Four more incidents
#
# ### 5 · Friday

# %%
incident_5 = Incident(5, seed)
display(incident_5)

# %%
cause_5 = ...


def remedy_5(it):
    pass


check("16.5", (incident_5, cause_5, remedy_5))

# %% [markdown]
# <details><summary>Hint</summary>
#
# The logs have no error. Who else writes to this partition?
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_5 = "open transaction"
#
# def remedy_5(it):
#     for name in it.admin.list_transactions(states=["Ongoing"]):
#         it.admin.force_terminate_transaction(name)
# ```
#
# The graph looks like Monday's, but this member is healthy. It uses `read_committed`, so it waits
# at a transaction that another program has left open. With `read_uncommitted`, it would handle
# orders that were never committed. At work, end only the transaction that blocks you.
# [KIP-664](https://cwiki.apache.org/confluence/display/KAFKA/KIP-664%3A+Provide+tooling+to+detect+and+abort+hanging+transactions)
# describes a worse case: a *hanging transaction*, which no timeout ends.
# </details>
#
# ### 6 · Saturday

# %%
incident_6 = Incident(6, seed)
display(incident_6)

# %%
cause_6 = ...


def remedy_6(it):
    pass


check("16.6", (incident_6, cause_6, remedy_6))

# %% [markdown]
# <details><summary>Hint</summary>
#
# How old will the waiting records be when the work continues?
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_6 = "retention"
#
# def remedy_6(it):
#     it.admin.alter_configs({("topic", it.topic): {"retention.ms": 3_600_000}})
# ```
#
# The delay is planned, but it is longer than the topic keeps its records, and retention does not
# wait for readers. After the deletion, `auto.offset.reset=latest` would skip the remaining records
# too. See
# [a first-hand report](https://github.com/confluentinc/confluent-kafka-dotnet/issues/2009), and
# [Pinot's fix](https://github.com/apache/pinot/pull/19359).
# </details>
#
# ### 7 · Sunday

# %%
incident_7 = Incident(7, seed)
display(incident_7)

# %%
cause_7 = ...


def remedy_7(it):
    pass


check("16.7", (incident_7, cause_7, remedy_7))

# %% [markdown]
# <details><summary>Hint</summary>
#
# Does each partition have a member, and a committed offset?
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_7 = "added partitions"
#
# def remedy_7(it):
#     it.deploy("consumer", auto_offset_reset="earliest")
# ```
#
# Somebody has added partitions, and this group will notice them only after `metadata.max.age.ms`.
# They have no committed offset, so they show no lag. For the same reason, a plain restart would
# begin at their end, and lose the waiting orders.
# [This pull request](https://github.com/apache/kafka/pull/10167) has added a warning to Kafka's
# documentation.
# </details>
#
# ### 8 · Monday again

# %%
incident_8 = Incident(8, seed)
display(incident_8)

# %%
cause_8 = ...


def remedy_8(it):
    pass


check("16.8", (incident_8, cause_8, remedy_8))

# %% [markdown]
# <details><summary>Hint</summary>
#
# How many members have work? And remember what you learned on Sunday.
# </details>
#
# <details><summary>Answer</summary>
#
# ```python
# cause_8 = "idle consumers"
#
# def remedy_8(it):
#     it.admin.create_partitions({it.topic: 9})
#     it.deploy("consumer", auto_offset_reset="earliest")
# ```
#
# In a consumer group, a partition has only one owner, so most of these members do nothing until the
# topic has more partitions. Adding some moves keys to other partitions, so a customer's new order
# can overtake an older one. This shop allows that.
# [Sentry's troubleshooting guide](https://develop.sentry.dev/self-hosted/troubleshooting/kafka)
# warns of idle consumers.
#
# Apache Kafka has another way, which is ready for production since version 4.2: in a [share
# group](glossary.ipynb#share-group), several members read the same partition. But they do not keep
# its order, so "paid" could be handled before "placed". minikafka has no share groups.
# </details>

# %% [markdown]
# ## At work: consumer lag, and how to reset offsets
#
# Suppose that a bug has written wrong bills, and you want to *replay* the orders: to read them
# again. Changing `auto.offset.reset` does not help, because the group has valid committed offsets.
# You have to *reset* those. **Stop all members first,** because a running group cannot be reset.
# The first command below shows each partition's lag and owner, the second shows what a reset would
# change, and the third rewinds the group.
#
# ```sh
# minikafka groups describe billing -b localhost:9092
# minikafka groups reset billing orders --to beginning --dry-run -b localhost:9092
# minikafka groups reset billing orders --to beginning -b localhost:9092
# ```
#
# Kafka's own tool does the same, but it changes nothing without `--execute`. Both tools work with
# minikafka and with Apache Kafka.
#
# ```sh
# kafka-consumer-groups.sh --bootstrap-server localhost:9092 --group billing --describe
# kafka-consumer-groups.sh --bootstrap-server localhost:9092 --group billing \
#     --reset-offsets --topic orders --to-earliest --execute
# ```
#
# When the members start again, they get every order that is still in the log, so they must be ready
# for duplicates ([chapter 15](15_a_service_that_survives.ipynb)). To go back only to a time (in
# UTC), use `--to @2026-03-01T09:00` with our tool, or `--to-datetime 2026-03-01T09:00:00.000` with
# Kafka's.
#
# ### Expired offsets: a long pause that loses orders
#
# Do not leave a group stopped for too long. If it has no members for seven days (the broker's
# `offsets.retention.minutes`), its committed offsets are deleted, and `auto.offset.reset` decides
# where it continues. With the default, `latest`, it skips the waiting orders without an error,
# although they are still in the log. Its next commit then marks them as done. With `earliest`, it
# repeats the old orders that the log still has, which is usually the smaller harm.

# %% [markdown]
# ## Summary
#
# The shape of the lag tells you where to look. If one line rises, look at that partition, and if
# all rise, look at the group. If customers complain although no line rises, look at the producer
# and the topic. But one shape can have several causes, so look closer before you restart anything.
# And a lag that disappears does not prove that the work was done.
#
# We have shortened Kafka's time limits for these incidents. In a real cluster,
# `max.poll.interval.ms` is five minutes by default, and a topic keeps its records for seven days.
#
# **Next:** [20 · Operations: looking after a broker](20_looking_after_a_broker.ipynb)
