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
# # 00 · The whole game
#
# A shop takes orders all day. The billing service needs each order immediately, and the audit
# service reads them when it has time. Kafka stands between the shop and these services, so that
# nobody has to wait for anybody else.
#
# Use the buttons below: send some orders, and let only billing read them. (In JupyterLab, first
# click the cell, and press `Shift`+`Enter`.)

# %%
from minikafka.viz import Offsets

Offsets()

# %% [markdown]
# **You need:** basic Python. **Time:** 45 minutes.
#
# This picture shows the main idea of Kafka. It keeps the orders in a [log](glossary.ipynb#log), a
# list that grows only at its end. Each entry is a [record](glossary.ipynb#record), which most
# people call a *message* or an *event*, and its number is its [offset](glossary.ipynb#offset). Each
# reader has a bookmark in the log, its [position](glossary.ipynb#position), which is the offset
# that it will read next. If the shop writes faster than a reader reads, the unread records pile up.
# Their number is the reader's [lag](glossary.ipynb#lag).
#
# ## Why not just call the billing service?
#
# The shop could do that, and many shops begin that way. But then the shop has to wait whenever
# billing is slow, and it needs a plan for when billing is down. Soon other services want the orders
# too, such as search and mail. A company with four systems that write data, and five that need it,
# needs 4 × 5 links. Each link is a small program that somebody has to write, and that can break.
#
# With a log in the middle, each system talks only to the log, and 4 + 5 links are enough. Press
# **break search**, and compare the numbers on the two sides.

# %%
from minikafka.viz import Pipelines

Pipelines(caption="A simplified model, not Kafka")

# %% [markdown]
# On the left, one broken reader becomes every writer's problem. On the right, the records simply
# wait in the log until the search service is back. That is why Kafka exists: LinkedIn built it to
# replace such *point-to-point* pipelines between its own systems.
#
# The pattern on the right is called [publish/subscribe](glossary.ipynb#publish/subscribe), or
# *pub/sub*: a writer publishes each record once, and any number of readers subscribe. A server in
# the middle is known as a [message broker](glossary.ipynb#message-broker). Kafka also keeps the
# records, and has tools to process them, so it calls itself an [event
# streaming](glossary.ipynb#event-streaming) platform.
#
# ## How do I write a record?
#
# You need a Kafka server, which is called a [broker](glossary.ipynb#broker). Ours runs in a
# simulator inside this notebook, so you can break it as often as you like, and the same `seed`
# always gives the same run. The shop uses a [producer](glossary.ipynb#producer) to write to a
# [topic](glossary.ipynb#topic), which is a name for records of one kind, such as `orders`. If the
# topic does not exist yet, the first `send` creates it.
#
# **Add an order to the last line**, and run the cell. The picture draws your own run.

# %%
import minikafka as mk


def shop(*orders):
    sim = mk.Simulator(seed=7)
    sim.broker()
    producer = sim.producer(client_id="shop")
    for order in orders:
        producer.send("orders", order).result()
    return sim


Offsets(shop(b"tea", b"cake", b"soup"), title="The log")

# %% [markdown]
# Kafka does not care what an order means, so a record's value is just bytes, such as `b"tea"`. The
# shop does care whether it has arrived, so `result()` waits for the broker's answer, the
# [acknowledgement](glossary.ipynb#acknowledgement).
#
# A picture shows its result quickly. **replay** explains it slowly from the beginning, and **step**
# and **back** go one sentence at a time. Drag the slider beside them to stop at any moment; each
# mark on it is a sentence. If a cell's last line is just a simulator, such as `sim`, you get an
# overview of its whole run.
#
# ## How do I read it?
#
# Kafka never calls anybody, so the billing service has to ask, and it does that with a
# [consumer](glossary.ipynb#consumer). `assign` tells the consumer which log to read, `"earliest"`
# starts it at the oldest record, and each `poll` returns the next records.


# %%
def read(sim, name, at_most):
    consumer = sim.consumer(client_id=name, auto_offset_reset="earliest", max_poll_records=at_most)
    consumer.assign([("orders", 0)])  # this topic has one log, with the number 0
    return [record.value.decode() for record in consumer.poll(timeout_ms=1_000)]


sim = shop(b"tea", b"cake", b"soup", b"pie")
read(sim, "billing", at_most=1)
Offsets(sim, title="Billing reads")

# %% [markdown]
# Billing has read the tea, and its position has moved on. You may know message queues, in which a
# message is deleted when a worker has handled it. Is Kafka such a queue? Let billing read
# everything, and then let audit try. Run the cell, and answer its question.

# %%
from minikafka.lab import ask

sim = shop(b"tea", b"cake", b"soup", b"pie")
read(sim, "billing", at_most=10)
audited = read(sim, "audit", at_most=10)

ask("00.audit", Offsets(sim), audited)

# %% [markdown]
# This is how a log differs from a queue. A queue hands out work and forgets it, but a log remembers
# what has happened. So you can add a new reader next month, or correct a bug in billing and let it
# read yesterday's orders again.
#
# ## What if one log is not enough?
#
# The shop grows, until one broker cannot store all its orders, and one program cannot bill them. So
# a topic can have several logs, its [partitions](glossary.ipynb#partition), which can live on
# different brokers and have different readers.
#
# But now two orders of one customer could go to different partitions, and the second could be read
# before the first. To prevent that, you give each record a [key](glossary.ipynb#key), because
# records with the same key go to the same partition. Our key is the customer. An *admin*, the
# client that manages topics, creates the two partitions.

# %%
sim = mk.Simulator(seed=7)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders", partitions=2)])
producer = sim.producer(client_id="shop")
for customer, order in (b"ann", b"tea"), (b"kim", b"cake"), (b"ann", b"soup"), (b"kim", b"pie"):
    producer.send("orders", order, key=customer).result()
Offsets(sim, title="One key, one partition")

# %% [markdown]
# Ann's orders stay in order, and so do Kim's. `orders-0` is short for partition 0 of `orders`, and
# each partition counts its own offsets.
#
# ## What if a broker dies?
#
# Now everything depends on Kafka, so Kafka must keep working when a machine breaks. Several brokers
# form a [cluster](glossary.ipynb#cluster), and can each keep a copy of a partition. One of them,
# the [leader](glossary.ipynb#leader), takes the writes, and the
# [followers](glossary.ipynb#follower) copy them.
#
# You have to ask for those copies. **By default, a partition has only one copy**, and that was true
# of all our topics so far. This time we ask for three, with `replication_factor`, and kill the
# broker that leads between two orders.

# %%
from minikafka.viz import Failover

sim = mk.Simulator(seed=7)
sim.cluster(brokers=3)
sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
producer = sim.producer(client_id="shop")
producer.send("orders", b"tea").result()

sim.leader_of("orders").kill()
producer.send("orders", b"cake")
sim.run(15_000)  # let this many milliseconds pass
Failover(sim, title="The leader dies")

# %% [markdown]
# Both orders are safe, and the shop's code did nothing to save them. The tea was already on all
# three brokers when it was acknowledged. The cake had to wait in the producer.
#
# Press **replay** to see why. One server, the [controller](glossary.ipynb#controller), watches the
# brokers. When it had heard nothing from the leader for about ten seconds, it made a follower the
# new leader. The producer found that one by itself, and sent the cake there.
#
# ## How does it all fit together?
#
# This picture has all the parts. Each column is a broker, and each row is a partition with its two
# copies, which Kafka calls [replicas](glossary.ipynb#replica). The consumers on the right form a
# [consumer group](glossary.ipynb#consumer-group), whose members share the partitions.
#
# Send some orders, and follow them. Then kill a broker, add a new one, and add some consumers.

# %%
from minikafka.viz import Cluster

Cluster()

# %% [markdown]
# Kafka replaces a dead leader by itself. But a new broker stays empty until you move partitions to
# it, and three partitions can keep only three consumers of a group busy.
#
# ## Exercises
#
# A new log has ten records, and a consumer has read the first four. Replace the dots with numbers,
# and run the cell. `log_end` is the offset that the next record will get.

# %%
from minikafka.lab import check

log_end, position, lag = ..., ..., ...
check("00.1", (log_end, position, lag))

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# log_end, position, lag = 10, 4, 6
# ```
#
# The records have offsets 0 to 9. The consumer has read 0 to 3, so it reads 4 next, and six are
# left.
# </details>
#
# ## At work
#
# At work, you use a real client, such as confluent-kafka. `sim.listen()` opens the simulated broker
# on a real port, so the picture can draw that client too. With Apache Kafka, only the address
# changes. (`subscribe` reads all partitions of a topic. It needs a `group.id`, which chapter 09
# explains.)

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from IPython.display import display

import minikafka as mk
from minikafka.lab import has_package
from minikafka.viz import Offsets

if has_package("confluent-kafka"):
    from confluent_kafka import Consumer, Producer

    sim = mk.Simulator()
    sim.broker()
    with sim.listen() as listener:
        kafka = {"bootstrap.servers": listener.bootstrap_servers}  # such as "127.0.0.1:9092"
        with Producer(kafka | {"client.id": "shop"}) as producer:
            producer.produce("orders", b"tea")  # the block ends when it is stored, or has failed

        billing = {"client.id": "billing", "group.id": "billing", "auto.offset.reset": "earliest"}
        with Consumer(kafka | billing) as consumer:
            consumer.subscribe(["orders"])
            print(consumer.poll(timeout=30).value())
    display(Offsets(sim, title="Real clients"))

# %% [markdown]
# The flag is where billing would continue after a restart.
#
# ### If a client cannot connect to a broker
#
# A client uses `bootstrap.servers` only to ask, "Which brokers are there?" From then on, it
# connects to the addresses in the answer, which come from each broker's setting
# `advertised.listeners`. So if only the first connection works, check that setting. In Docker, it
# often contains a host name that works only inside the container.
#
# ### Names and defaults
#
# Kafka's settings have dots, as in `auto.offset.reset`. minikafka's own clients write underscores
# instead. **The names and defaults in this course are those of Apache Kafka 4.3 and its Java
# client.** The Python clients differ in ways that can lose orders, so most chapters end with a look
# at confluent-kafka, kafka-python and aiokafka.
#
# <details><summary>Add an order from a terminal</summary>
#
# In JupyterLab, run `listener = sim.listen(port=19092)` in a new cell. In **File ▸ New ▸
# Terminal**, type:
#
# ```sh
# echo cake | minikafka produce orders -b 127.0.0.1:19092
# ```
#
# `Offsets(sim)` now shows your cake, and `listener.close()` closes the port. Apache Kafka's tool
# for this is `kafka-console-producer.sh`.
# </details>
#
# ## Summary
#
# Producers append records to partitions, and a key keeps related records in order. Reading removes
# nothing, so each consumer goes at its own pace. With copies, your records survive when a broker
# dies. The next chapters show when Kafka cannot keep these promises.
#
# **Next:** [01 · The log: topics, partitions, offsets, message ordering](01_the_log.ipynb)
