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
# All** starts the cluster, and leaves it open.

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
import random

import minikafka as mk

if "kafka" in globals():  # this cell has run before, so start again with an empty cluster
    globals().pop("kafka").close()
seed = random.randrange(10**9)  # new ids tell a running client that this is another cluster
sim = mk.Simulator(seed, network="one region")
topics = {"num_partitions": 3, "default_replication_factor": 3, "min_insync_replicas": 2}
brokers = sim.cluster(brokers=3, fast_failover_enable=False, **topics)  # as Apache Kafka
sim.admin().create_topics([mk.NewTopic("orders", partitions=3, replication_factor=3)])
try:
    kafka = sim.listen(port=19094)
except OSError:
    kafka = sim.listen()
    print("Port 19094 is taken, perhaps by another notebook. Replace it in the commands below.")
print("bootstrap.servers =", kafka.bootstrap_servers)

# %% [markdown]
# Give that address to your program. If you have none yet, open **File ▸ New ▸ Terminal**, and run
# this line. It writes two orders a second, until you press Ctrl-C. On Windows, run only the part
# after `|`, and type lines such as `1:tea`.
#
# ```sh
# for n in $(seq 9999); do echo $n:tea; sleep 0.5; done | minikafka produce orders --key-separator : -b 127.0.0.1:19094
# ```

# %% jupyter={"source_hidden": true} tags=["needs-sockets", "real-time", "nbval-ignore-output"]
# The buttons. To add one, give `button` its text and a function
from ipywidgets import Button, HBox, Label, VBox


def button(text, act):
    def on_click(_):
        try:
            act()
            status.value = f"{sim.now / 1e6:.0f} s: {text}"
        except Exception as error:  # JupyterLab would show it only in its log console
            status.value = str(error)

    new = Button(description=text)
    new.on_click(on_click)
    return new


status = globals().get("status", Label())  # a second run changes the widgets that are on the page
buttons = globals().get("buttons", VBox())
kill = [button(f"kill broker {i + 1}", lambda i=i: brokers[i].kill()) for i in range(3)]
restart = [button(f"restart broker {i + 1}", lambda i=i: brokers[i].restart()) for i in range(3)]
isolate = [button(f"isolate broker {i + 1}", lambda i=i: sim.isolate(brokers[i])) for i in range(3)]
heal = [button("heal all links", lambda: sim.heal()), status]
buttons.children = [HBox(row) for row in (kill, restart, isolate, heal)]

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from minikafka.viz import ClusterWatch

if "watch" in globals():
    globals()["watch"].close()
watch = ClusterWatch(kafka.bootstrap_servers, filter="orders")
watch.title = "Your cluster"
VBox([buttons, watch])

# %% [markdown]
# The picture shows the topics and groups whose names contain `filter`, and the groups that read
# those topics. If your topic has another name, change `filter`. The brokers create a new topic with
# three partitions and three replicas. Once a consumer group exists, the counts also include the 50
# partitions of the topic that stores its offsets.
#
# ## What to try
#
# - **Kill a broker.** As in Apache Kafka, the others need about 10 s to notice it. Until then, a
#   write with `acks=all` waits, even if the dead broker was only a follower. Does your program
#   wait, give up, or crash?
# - **Isolate a leader.** Its clients still reach it, but the other brokers do not. With `acks=1`,
#   it goes on acknowledging orders, and those are lost when another broker takes over.
# - **Kill two brokers.** Each broker is also a controller, and the controllers need a majority. So
#   no new leader is chosen, and writes with `acks=all` wait until you restart one.
# - **Cut off your program.** Run `sim.isolate("shop")` in a new cell, with your own `client.id`.
#   `kafka.clients` lists the names.
#
# To see a consumer group and its lag, run
# `minikafka consume orders --group billing -b 127.0.0.1:19094` in a second terminal.
#
# ## What has happened?
#
# Run the next cell whenever you want to see the run so far. Each finding names a view that shows
# its details. `sim.records(text=True)` lists the records. **The cluster stands still while a view
# is drawn,** for some seconds after a long run, but your program's timeouts go on. That is why only
# the picture above updates itself.

# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
from minikafka.viz import Overview

Overview(sim)

# %% [markdown]
# ## Close the port
#
# Press this button when you have finished. You can still draw the run afterwards. The port also
# closes with the kernel, or when the run is too large to keep: after about four idle hours, and
# much sooner under load. The manual's page *Real clients in a simulated cluster* has more faults,
# and all limits.


# %% tags=["needs-sockets", "real-time", "nbval-ignore-output"]
def close():
    watch.close()
    kafka.close()


HBox([button("close the port", close), status])

# %% [markdown]
# [Contents](index.ipynb) · [Six experiments](experiments.ipynb)
