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
# # Kafka in 90 minutes
#
# ## The log
#
# ```
# offset     0      1      2      3      4      5
# log      [ tea ][ cake][ soup][ pie ][ bun ]  ◄── the producer writes here
#                           ▲
#                  a consumer's position: 2, so its lag is 3
# ```
#
# | term | meaning |
# |---|---|
# | broker | a Kafka server |
# | topic, partition | A topic has partitions, and each partition is a log. |
# | offset | a record's number in its partition, counted from 0 |
# | position, lag | the offset that a consumer reads next, and how many records it is behind |
# | key | Records with the same key go to the same partition, so they stay in order. |
# | group | consumers that share a topic. Each partition has one reader in the group. |
# | committed offset | a group's stored position. After a crash, reading continues there. |
# | batch | records that are sent together |
# | leader, follower | the copy of a partition that takes the writes, and the other copies |
# | committed record | a record that all in-sync copies have. Consumers see only these. |
# | controller | the server that chooses the leaders. A majority of the controllers elects it. |
#
# ## Five settings
#
# | setting | default | what you trade |
# |---|---|---|
# | `linger.ms` | 5 | A longer wait gives fewer, larger batches. |
# | `batch.size` | 16 KiB | A full batch leaves without waiting. |
# | `acks` | all | With 1, the answer comes sooner, but an acknowledged record can be lost. |
# | `min.insync.replicas` | 1 | With 2 of 3 copies, `acks=all` refuses to write to a single copy. |
# | `auto.offset.reset` | latest | A new group skips old records. With `earliest`, it reads them. |
#
# These are the defaults of Apache Kafka and its Java client. Python's clients batch differently,
# and aiokafka's `acks` is 1. A topic has a single copy by default, so ask for three.
#
# ## Try it at home
#
# ```python
# import minikafka as mk
#
# with mk.local_broker() as broker:
#     with mk.Producer(broker.address) as shop:
#         shop.send("orders", b"tea", key=b"bob")
#     with mk.Consumer(broker.address, group_id="billing", auto_offset_reset="earliest") as billing:
#         billing.subscribe("orders")
#         print(billing.poll(timeout_ms=10_000)[0].value)
# ```
#
# `minikafka lab` opens the [course](index.ipynb), and its [glossary](glossary.ipynb) has the Korean
# terms.
#
# ## In your own words
#
# A broker dies. Why is no acknowledged order lost?
