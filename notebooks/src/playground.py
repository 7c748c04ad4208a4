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
# The port, the demo and the buttons. To add a button, call `self.button`, and Run All
import itertools
import random
import warnings
from contextlib import suppress
from functools import partial

from IPython.display import Javascript
from ipywidgets import Button, HBox, Label, Output, VBox

import minikafka as mk
from minikafka.viz import Cluster, Overview

SCROLL_HERE = 'setTimeout(() => element.scrollIntoView({block: "nearest"}), 1000)'


def listen(sim, port):
    with warnings.catch_warnings():  # it is no surprise that the port of an earlier run is closed
        warnings.filterwarnings("ignore", "closed the earlier listener")
        try:
            return sim.listen(port)
        except OSError:
            print(f"Port {port} is taken, perhaps by another notebook. The address is below.")
            return sim.listen()


class Demo:
    """A producer and a consumer that run inside the simulator, while `is_on` is true."""

    def __init__(self, sim):
        self.sim = sim
        self.is_on = False

    def switch(self):
        self.is_on = not self.is_on
        for name, program in ("writer", self.write), ("reader", self.read):
            if name not in self.sim.processes:
                self.sim.process(program, name=name)

    async def write(self, app):
        producer = app.producer(acks=1)
        numbers = itertools.count(1)
        while True:
            if self.is_on:
                number = next(numbers)
                with suppress(mk.KafkaError):
                    await producer.send("orders", b"tea-%d" % number, key=b"%d" % number)
            await app.sleep(500)

    async def read(self, app):
        consumer = app.consumer(group_id="demo", auto_offset_reset="earliest")
        while True:
            if self.is_on:
                consumer.subscribe("orders")
                while self.is_on:
                    with suppress(mk.KafkaError):
                        await consumer.poll(500)
                with suppress(mk.KafkaError):
                    await consumer.unsubscribe()
            await app.sleep(500)


class Buttons(VBox):
    def __init__(self):
        self.address = Label()
        self.status = Label()
        self.overview = VBox()
        self.demo_button = self.button("start the demo", self.switch_demo)
        self.demo_button.button_style = "primary"
        rows = [
            [self.demo_button],
            [self.button("show the overview", self.show_overview)],
            [self.button("heal all links", lambda: sim.heal())],
        ]
        for number in 1, 2, 3:
            for row, fault in zip(rows, ["kill", "restart", "isolate"], strict=True):
                act = partial(self.cause, fault, number)
                row.append(self.button(f"{fault} broker {number}", act))
        rows.append([self.button("close the port", self.close_port), self.address, self.status])
        end = Output()  # Run All scrolls before the picture is there, which then pushes this down
        end.append_display_data(Javascript(SCROLL_HERE))
        super().__init__([*map(HBox, rows), end, self.overview])

    def __repr__(self):
        return "Run this notebook to get the buttons."

    def reset(self):
        """Forget what has happened to an earlier cluster."""
        self.address.value = f"bootstrap.servers = {kafka.bootstrap_servers}"
        self.status.value = ""
        self.demo_button.description = "start the demo"
        self.overview.children = []

    def button(self, text, act):
        def on_click(button):
            done = f"{sim.now / 1e6:.0f} s: {button.description}"
            try:
                act()
                self.status.value = f"· {done}"
            except Exception as error:  # JupyterLab would show it only in its log console
                self.status.value = f"· {error}"

        new = Button(description=text)
        new.on_click(on_click)
        return new

    def cause(self, fault, number):
        broker = brokers[number - 1]
        if fault == "isolate":
            sim.isolate(broker)
        else:
            getattr(broker, fault)()

    def switch_demo(self):
        demo.switch()
        self.demo_button.description = "stop the demo" if demo.is_on else "start the demo"

    def show_overview(self):
        for earlier in self.overview.children:
            earlier.close()
        self.overview.children = [Overview(sim)]

    def close_port(self):
        kafka.close()
        self.address.value = "The port is closed"


buttons = Buttons()

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
seed = random.randrange(10**9)  # new ids tell a running client that this is another cluster
sim = mk.Simulator(seed, network="one region")
topics = {"num_partitions": 3, "default_replication_factor": 3, "min_insync_replicas": 2}
brokers = sim.cluster(brokers=3, fast_failover_enable=False, **topics)  # as Apache Kafka
sim.admin().create_topics([mk.NewTopic("orders", partitions=3, replication_factor=3)])
kafka = listen(sim, port=19094)
demo = Demo(sim)
buttons.reset()
Cluster(sim, title="Your cluster")

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
buttons
