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
# # A playground for your own program
#
# This page opens three simulated brokers to any Kafka client on your machine, in any language.
# Connect your program, break the cluster with the buttons, and see what your program does. **Run
# All** starts the cluster, and takes you to its picture at the end of the page.
#
# [Contents](index.ipynb) · [Eight experiments](experiments.ipynb)
#
# ## Connect a program
#
# Give your program the address that stands beside the buttons, usually `127.0.0.1:19094`. The
# brokers create any new topic with three partitions and three replicas.
#
# If you have no program yet, press **start the demo**. Its producer writes two orders a second with
# `acks=1`, and its consumer reads them in the group `demo`. The picture has room for one producer,
# and for one reader in each row, so stop the demo to see your own program.
#
# You can also use **File ▸ New ▸ Terminal**. This line writes two orders a second, until you press
# Ctrl-C. On Windows, run only the part after `|`, and type lines such as `1:tea`.
#
# ```sh
# for n in $(seq 9999); do echo $n:tea-$n; sleep 0.5; done | minikafka produce orders --key-separator : -b 127.0.0.1:19094
# ```
#
# To read them, run `minikafka consume orders --group billing -b 127.0.0.1:19094` in a second
# terminal.
#
# ## What to try
#
# The buttons also work while a cell runs, so your program can be in this notebook. That needs kernel
# subshells, which came with JupyterLab 4.4 and ipykernel 7. Without them, the buttons are disabled
# until the cell ends, so start your program in a terminal.
#
# - **Kill a broker.** As in Apache Kafka, the others need about 10 s to notice it. Until then, a
#   write with `acks=all` waits, even if the dead broker was only a follower. Does your program
#   wait, give up, or crash?
# - **Isolate a leader.** Its clients still reach it, but the other brokers do not. With `acks=1`,
#   it goes on acknowledging orders, and those are lost when another broker takes over. Heal the
#   links, and watch the old leader delete them.
# - **Pause a broker.** It answers nothing, but its connections stay open, as in a long garbage
#   collection. Other brokers take over its partitions, but a client that has sent it a request
#   can wait until that request times out. Resume it, and watch it catch up.
# - **Kill two brokers.** Each broker is also a controller, and the controllers need a majority. So
#   no new leader is chosen, and writes with `acks=all` wait until you restart one.
# - **Cut off your program.** Run `sim.isolate("shop")` in a new cell, with your own `client.id`.
#   `kafka.clients` lists the names.
#
# ## Count your losses
#
# This confluent-kafka program writes ten orders a second, and then reads the topic back. An order
# is lost if it was acknowledged but never read. Run `count_losses()` in a new cell at the end of
# the page, and press **isolate broker 1** in the first 30 s. The program writes for 50 s, and then
# heals all links. Try it again with `count_losses(acks="all")`. Each call first lets broker 1 lead
# its partition again, so that only `acks` differs.


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
def count_losses(acks=1, seconds=50):
    from confluent_kafka import Producer

    shop = {"bootstrap.servers": kafka.bootstrap_servers, "client.id": "shop", "log_level": 0}
    name, acknowledged = random.randbytes(4).hex(), set()  # each call has its own orders

    def on_delivery(error, message):
        if error is None:
            acknowledged.add(message.value())

    restore_leaders()
    producer = Producer(shop | {"acks": acks})
    for n in range(10 * seconds):
        producer.produce("orders", f"{name}-{n}", partition=n % 3, on_delivery=on_delivery)
        producer.poll(0)
        time.sleep(0.1)
    sim.heal()
    print("All links are healed. Reading back, which needs two running brokers.")
    producer.flush()
    lost = acknowledged - read_back(shop, name)
    print(f"{len(acknowledged)} orders were acknowledged, and {len(lost)} of them are lost.")


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
import time


def read_back(shop, name):
    """Write a last record to each partition with acks=all, and read up to those records."""
    from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

    ends, read = [f"{name}-end-{partition}".encode() for partition in range(3)], set()
    producer = Producer(shop | {"acks": "all", "delivery.timeout.ms": 0})
    for partition, end in enumerate(ends):
        producer.produce("orders", end, partition=partition)
    producer.flush()
    with Consumer(shop | {"group.id": name, "enable.auto.commit": False}) as consumer:
        consumer.assign([TopicPartition("orders", each, OFFSET_BEGINNING) for each in range(3)])
        while not read.issuperset(ends):
            read.update(message.value() for message in consumer.consume(1000, timeout=0.2))
    return read


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
def restore_leaders():
    """Give each partition back to its first leader, as Kafka itself does every five minutes."""
    deadline = time.monotonic() + 20
    with sim.admin() as admin:
        while True:
            try:
                return admin.elect_leaders([("orders", partition) for partition in range(3)])
            except mk.KafkaError as error:  # a broker that has just returned must catch up first
                if time.monotonic() > deadline:
                    return print(f"Not every broker leads a partition in this run: {error}")
                time.sleep(0.5)


# %% [markdown]
# ## What has happened?
#
# **show the overview** draws the run so far, as `Overview(sim)` does in a cell. Each finding names
# a view that shows its details, and `sim.records(text=True)` lists the records. **The cluster
# stands still while such a view is drawn,** for some seconds after a long run, but your program's
# timeouts go on. The live picture stays fast, because it reads only what is new.
#
# Press **close the port** when you have finished. You can still draw the run afterwards, and
# `Cluster(sim)` then replays it. The port also closes with the kernel, or when the run is too large
# to keep: after about four idle hours, and much sooner under load. The manual's page *Real clients
# in a simulated cluster* has more faults, and all limits.
#
# ## The cluster
#
# **Run All** again starts over with an empty cluster.

# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The port
import warnings


def listen(sim, port):
    with warnings.catch_warnings():  # it is no surprise that the port of an earlier run is closed
        warnings.filterwarnings("ignore", "closed the earlier listener")
        try:
            return sim.listen(port)
        except OSError:
            print(f"Port {port} is taken, perhaps by another notebook. The address is below.")
            return sim.listen()


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The demo: two programs that run inside the simulator
import itertools
from contextlib import suppress


async def writer(app):
    producer = app.producer(acks=1)
    for number in itertools.count(1):
        await app.sleep(500)
        await app.until(demo_is_on.is_set)
        with suppress(mk.KafkaError):
            await producer.send("orders", b"tea-%d" % number, key=b"%d" % number)


async def reader(app):
    consumer = app.consumer(group_id="demo", auto_offset_reset="earliest")
    while await app.until(demo_is_on.is_set):
        consumer.subscribe("orders")
        with suppress(mk.KafkaError):
            while demo_is_on.is_set():
                await consumer.poll(500)
            await consumer.unsubscribe()


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The demo's switch
from threading import Event

demo_is_on = Event()


def switch_demo():
    demo_is_on.clear() if demo_is_on.is_set() else demo_is_on.set()
    for program in writer, reader:
        if program.__name__ not in sim.processes:
            sim.process(program, name=program.__name__)


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The buttons. To add one, give `more_buttons` its text and a function, and Run All
from ipywidgets import VBox

from minikafka.lab import fault_buttons
from minikafka.viz import Overview


def with_buttons(picture):
    def more_buttons(is_listening):
        demo = "stop the demo" if demo_is_on.is_set() else "start the demo"
        return {demo: switch_demo if is_listening else None, "show the overview": show_overview}

    def show_overview():
        for earlier in overview.children:
            earlier.close()
        overview.children = [Overview(sim)]

    demo_is_on.clear()
    overview = VBox()
    return VBox([picture, fault_buttons(sim, more_buttons), overview])


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
import random

import minikafka as mk
from minikafka.viz import Cluster

seed = random.randrange(10**9)  # new ids tell a running client that this is another cluster
sim = mk.Simulator(seed, network="one region")
topics = {"num_partitions": 3, "default_replication_factor": 3, "min_insync_replicas": 2}
brokers = sim.cluster(brokers=3, **topics)
sim.admin().create_topics([mk.NewTopic("orders", partitions=3, replication_factor=3)])
kafka = listen(sim, port=19094)
with_buttons(Cluster(sim, title="Your cluster"))

# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# Scroll to the buttons
from IPython.display import display

# Run All scrolls to this cell, which can leave the picture or the buttons off the screen.
# A slow browser does that late, so the script tries for 10 s, or until you take over.
SCROLL = """let tries = 20;
const trying = setInterval(() => {
  const button = element.closest(".jp-Notebook")?.querySelector(".mk-buttons button");
  if (!button) return;
  if (tries-- > 0) button.closest(".jp-OutputArea")?.scrollIntoView({ block: "nearest" });
  else clearInterval(trying);
}, 500);
for (const input of ["wheel", "pointerdown", "keydown"])
  addEventListener(input, () => clearInterval(trying), { once: true, capture: true });"""
display({"application/javascript": SCROLL, "text/plain": ""}, raw=True)
