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
# [Contents](index.ipynb) · [Six experiments](experiments.ipynb)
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
# - **Kill a broker.** As in Apache Kafka, the others need about 10 s to notice it. Until then, a
#   write with `acks=all` waits, even if the dead broker was only a follower. Does your program
#   wait, give up, or crash?
# - **Isolate a leader.** Its clients still reach it, but the other brokers do not. With `acks=1`,
#   it goes on acknowledging orders, and those are lost when another broker takes over. Heal the
#   links, and watch the old leader delete them.
# - **Kill two brokers.** Each broker is also a controller, and the controllers need a majority. So
#   no new leader is chosen, and writes with `acks=all` wait until you restart one.
# - **Cut off your program.** Run `sim.isolate("shop")` in a new cell, with your own `client.id`.
#   `kafka.clients` lists the names.
#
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
        await app.until(demo_is_on)
        with suppress(mk.KafkaError):
            await producer.send("orders", b"tea-%d" % number, key=b"%d" % number)


async def reader(app):
    consumer = app.consumer(group_id="demo", auto_offset_reset="earliest")
    while await app.until(demo_is_on):
        consumer.subscribe("orders")
        with suppress(mk.KafkaError):
            while demo_is_on():
                await consumer.poll(500)
            await consumer.unsubscribe()


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# A button, and the line that says what it has done
from ipywidgets import Button, HBox, Label, VBox

address, status, overview = Label(), Label(), VBox()


def button(text, act, **looks):
    def on_click(_):
        done = f"· {sim.now / 1e6:.0f} s: {new.description}"
        try:
            act()
            status.value = done
        except Exception as error:  # JupyterLab would show it only in its log console
            status.value = f"· {error}"

    new = Button(description=text, **looks)
    new.on_click(on_click)
    return new


def disable_faults(is_disabled):
    for each in demo, heal, *kill, *restart, *isolate:
        each.disabled = is_disabled


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# What the buttons do
from minikafka.viz import Overview


def demo_is_on():
    return demo.description == "stop the demo"


def switch_demo():
    demo.description = "start the demo" if demo_is_on() else "stop the demo"
    for program in writer, reader:
        if program.__name__ not in sim.processes:
            sim.process(program, name=program.__name__)


def show_overview():
    for earlier in overview.children:
        earlier.close()
    overview.children = [Overview(sim)]


def close_port():
    kafka.close()
    disable_faults(True)
    address.value = "The port is closed"


# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The buttons. To add one, give `button` its text and a function, and Run All
demo = button("start the demo", switch_demo, button_style="primary")
kill = [button(f"kill broker {i + 1}", lambda i=i: brokers[i].kill()) for i in range(3)]
restart = [button(f"restart broker {i + 1}", lambda i=i: brokers[i].restart()) for i in range(3)]
isolate = [button(f"isolate broker {i + 1}", lambda i=i: sim.isolate(brokers[i])) for i in range(3)]
heal = button("heal all links", lambda: sim.heal())
rows = [
    [demo, *kill],
    [button("show the overview", show_overview), *restart],
    [heal, *isolate],
    [button("close the port", close_port), address, status],
]


def with_buttons(picture):
    address.value = f"bootstrap.servers = {kafka.bootstrap_servers}"
    status.value = ""
    demo.description = "start the demo"
    overview.children = []
    disable_faults(False)
    return VBox([picture, *map(HBox, rows), overview])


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
SCROLL = """const waiting = setInterval(() => {
  const button = element.closest(".jp-Notebook")?.querySelector(".jupyter-button");
  if (!button) return;
  clearInterval(waiting);
  setTimeout(() => button.closest(".jp-OutputArea").scrollIntoView({ block: "nearest" }), 1000);
}, 500)"""
display({"application/javascript": SCROLL, "text/plain": ""}, raw=True)
