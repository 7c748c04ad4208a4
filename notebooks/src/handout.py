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
# # Kafka in 90 minutes: the hand-out
#
# A **producer** appends **records** to a **topic**, and a **consumer** reads them. Reading removes
# nothing. A topic's **partitions** are logs, and records with the same **key** go to the same one,
# so they keep their sequence. The **members** of a **consumer group** share the partitions. **After
# a crash, a record can come twice,** because the next member continues at the last committed
# offset. So recognise duplicates, for example by an order number.

# %% jupyter={"source_hidden": true}
# The run of task 4
import minikafka as mk
from minikafka.viz import Failover, Offsets

sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
with sim.producer(client_id="shop") as shop:
    for customer, order in [(b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup")]:
        shop.send("orders", order, key=customer)
reading = {"group_id": "billing", "auto_offset_reset": "earliest"}
members = [sim.consumer(client_id=name, **reading) for name in ["A", "B"]]
for member in members:
    member.subscribe("orders")
for member in members * 10:
    member.poll(timeout_ms=500)
Offsets(sim, title="Two partitions, and one reader for each")

# %% [markdown]
# A **broker** is a Kafka server. Several brokers can each keep a copy of a partition. The
# **leader** takes the records, and the **followers** copy them. When the leader dies, the
# **controller** chooses a follower that is **in sync**.

# %% jupyter={"source_hidden": true}
# The leader is cut off, gets the cake, and is killed
sim = mk.Simulator(seed=7)
sim.cluster(brokers=3, controllers=1)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
shop = sim.producer(client_id="shop", acks=1)
shop.send("orders", b"tea").result()
sim.run(1_000)
leader = sim.leader_of("orders")
sim.isolate(leader)
shop.send("orders", b"cake").result()
leader.kill()
sim.run(20_000)
Failover(sim, title="With acks=1, an acknowledged order can be lost")

# %% [markdown]
# | in the pictures | meaning |
# |---|---|
# | `orders-0` | partition 0 of the topic `orders` |
# | offset | a record's number in its partition, counted from 0 |
# | reads 2 next, lag | the offset that a consumer reads next, and how many records it is behind |
# | committed 2 | the offset that a group has stored. A new reader continues there. |
# | acknowledged | The producer has got the leader's answer that the record is stored. |
# | high watermark | Consumers see only the *committed* records before it. All in-sync copies have them, and at least `min.insync.replicas`. |
#
# ## The settings
#
# | setting | choose | default | why |
# |---|---|---|---|
# | `replication.factor` (topic) | 3 | 1 | Another broker can take over only if it has a copy. |
# | `min.insync.replicas` (topic) | 2 | 1 | A leader that is alone refuses `acks=all`, and commits nothing, even with `acks=1`. |
# | `acks` (producer) | all | all, but **1** in aiokafka and kafka-python 2 | With 1, an acknowledged record can be lost. |
# | `enable.idempotence` (producer) | true | true, but **false** in confluent-kafka, aiokafka and kafka-python 2 | A retry does not write a record twice. |
# | `group.id` (consumer) | the service's name | none | Each group gets all records. |
# | `auto.offset.reset` (consumer) | earliest | latest | With `latest`, a new group skips the old records. |
#
# The defaults are those of Apache Kafka and its Java client. kafka-python, aiokafka and minikafka
# write a client's settings with underscores, as in `group_id`.
#
# ## Go on at home
#
# You need Python 3.14 or newer, and minikafka's wheel, a file that your teacher gives you. Write
# its name in place of FILE, and start three brokers. Ctrl-C stops them, and typing `kill 2` kills
# one.
#
# ```sh
# pip install "./FILE.whl[lab]"
# minikafka cluster --data my-cluster
# ```
#
# In a second terminal, create the topic. Then save the program below as `orders.py`, and run it.
#
# ```sh
# minikafka topics create orders --partitions 2 --replication-factor 3 --set min.insync.replicas=2
# python orders.py
# ```
#
# ```python
# from confluent_kafka import Consumer, Producer
#
# def report(error, record):
#     print(error or "acknowledged", record.value())
#
# kafka = {"bootstrap.servers": "127.0.0.1:9092"}
# shop = Producer({**kafka, "acks": "all", "enable.idempotence": True})
# for customer, order in [(b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup")]:
#     shop.produce("orders", order, key=customer, on_delivery=report)
# shop.flush()
#
# billing = Consumer({**kafka, "group.id": "billing", "auto.offset.reset": "earliest"})
# billing.subscribe(["orders"])
# for record in billing.consume(3, timeout=30):
#     print(record.error() or record.value())
# billing.close()
# ```
#
# For Apache Kafka, change the address in the program, and add `-b ADDRESS` to the topic's command.
# `minikafka lab` opens the [course](index.ipynb). Read its [chapter 09](09_groups.ipynb) before you
# use this at work, because a member that crashes can repeat or skip records.
