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
# # 22 · Scaling out: adding, replacing and retiring brokers
#
# The shop's three brokers are busy, so you buy a fourth. How much of the work does it get? Run both
# cells. The first one defines the shop, which sells four teas after each of your steps.

# %%
import minikafka as mk
from minikafka.viz import Cluster


def after(*steps):
    """Take these steps in a new cluster. Returns the run, and when its last step began."""
    sim = mk.Simulator(seed=22)
    sim.cluster(brokers=3, controllers=1)
    admin, shop = sim.admin(), sim.producer(client_id="shop")
    admin.create_topics([mk.NewTopic("orders", replicas=[[1, 2], [2, 3], [3, 1], [1, 2]])])
    billing = sim.consumer(client_id="billing", group_id="billing", auto_offset_reset="earliest")
    billing.subscribe("orders")
    billing.poll(5_000)  # joins the group
    for step in steps:
        began_ms = sim.now / 1_000
        step(sim, admin)
        for partition in range(4):
            shop.send("orders", b"tea", partition=partition).result()
            billing.poll(5_000)
        billing.commit()
    return sim, began_ms


# %%
def add(sim, admin):
    sim.add_broker()


sim, began_ms = after(add)
Cluster(sim, since_ms=began_ms, title="A new broker joins")

# %% [markdown]
# **You need:** chapters [06](06_replication.ipynb), [08](08_failover.ipynb) and
# [09](09_groups.ipynb). **Time:** 45 minutes.
#
# It gets none. Each column is a broker, each row is a partition, and a crown marks its leader.
# Broker 1 still leads two partitions, and the new broker is empty, because **Kafka never moves a
# replica by itself**. Only partitions that you create from now on can land there.
#
# The new broker has the id 5, because node 4 is a dedicated
# [controller](glossary.ipynb#controller), which holds no orders. So brokers can come and go without
# changing the controllers' majority. At work, you would run three controllers.
#
# ## Partition reassignment: how does the new broker get work?
#
# You write a *plan*, which gives some partitions a new list of brokers. That is a [partition
# reassignment](glossary.ipynb#reassignment). The new replica copies the leader's log like any
# follower, and the old one is deleted only when the new one is in sync. So the shop can stay open.
#
# Our plan leaves each broker with two replicas. We put broker 5 first in the list of partition 3,
# because we want it to lead.

# %%
from minikafka.lab import ask


def move(sim, admin, plan):
    admin.reassign_partitions(plan)  # only starts the move
    while admin.list_reassignments():
        sim.run(100)


def spread(sim, admin):
    move(sim, admin, {("orders", 2): [3, 5], ("orders", 3): [5, 1]})  # from [3, 1] and [1, 2]


sim, began_ms = after(add, spread)
leader = f"Partition 3 is led by {sim.leader_of('orders', 3).name}."
ask("22.leader", leader, Cluster(sim, since_ms=began_ms, title="Two replicas move"))

# %% [markdown]
# Our logs are tiny, but a real move can copy terabytes, over the same disks and network that the
# clients need. So move a few partitions at a time, and limit the speed with a *throttle*, as the
# commands at the end do.
#
# ## How do you increase the replication factor?
#
# With two replicas, you have a bad choice. If `min.insync.replicas` is 2, one dead broker stops the
# shop, and if it is 1, an acknowledged order may be on only one disk. Now there is room for three.
#
# No setting changes the [replication factor](glossary.ipynb#replication-factor) of an existing
# topic, because that is just the length of its lists. So you write a plan with longer lists, and
# raise the minimum afterwards. We also ask for an election, so that each broker leads a partition.


# %%
def three_copies(sim, admin):
    lists = [[1, 2, 3], [2, 3, 5], [3, 5, 1], [5, 1, 2]]
    move(sim, admin, {("orders", partition): lists[partition] for partition in range(4)})
    admin.alter_configs({("topic", "orders"): {"min.insync.replicas": 2}})
    admin.elect_leaders()


sim, began_ms = after(add, spread, three_copies)
Cluster(sim, since_ms=began_ms, title="Three replicas of each partition")

# %% [markdown]
# ## How do you replace a dead broker?
#
# That was just in time, because broker 2 dies, and its disk with it. Broker 3 takes over as a
# leader, so the shop goes on. You start broker 6 as a replacement, and look at the alarm for
# [under-replicated partitions](glossary.ipynb#under-replicated-partition).


# %%
def lose(sim, admin):
    sim.broker_hosts()[1].kill()  # broker 2
    sim.run(10_000)
    sim.add_broker()


def partitions_of(admin):
    topics = admin.describe_topics(admin.list_topics(internal=True))
    return {(name, each.partition): each for name in topics for each in topics[name].partitions}


sim, _ = after(add, spread, three_copies, lose)
sim.run(60_000)
found = partitions_of(sim.admin())
weak = [name for (name, _), each in found.items() if len(each.in_sync_replicas) < 3]
ask("22.alarm", ", ".join(f"{weak.count(name)} of {name}" for name in sorted(set(weak))))

# %% [markdown]
# So this plan has to cover every topic, including Kafka's internal ones, which the picture hides.
# `drain` replaces a broker in every list with the newest broker that is not in that list yet. The
# new replicas copy from the leaders, so they do not need the dead broker. Finally, we *unregister*
# broker 2, which tells the controller that it will never return.


# %%
def drain(sim, admin, old):
    running, plan = set(admin.describe_cluster().brokers), {}
    for partition, each in partitions_of(admin).items():
        if old in each.replicas:
            new = max(running - set(each.replicas))
            plan[partition] = [new if broker == old else broker for broker in each.replicas]
    move(sim, admin, plan)
    admin.elect_leaders()


def replace(sim, admin):
    drain(sim, admin, old=2)
    admin.unregister_broker(2)


sim, began_ms = after(add, spread, three_copies, lose, replace)
Cluster(sim, since_ms=began_ms, title="Broker 6 replaces broker 2")

# %% [markdown]
# There is a shorter way, too. If you give the new machine the dead broker's `node.id`, it is
# already in all those lists, so it fills its empty disk without a plan.
#
# ## How do you retire a healthy broker?
#
# The busy season is over, and three brokers are enough again. If you just switched broker 1 off,
# its partitions would have only two copies until you repaired them. So reverse the order: **move
# first, and stop afterwards**. Removing a broker in this way is called *decommissioning*.


# %%
def retire(sim, admin):
    drain(sim, admin, old=1)
    sim.broker_hosts()[0].close()  # broker 1
    admin.unregister_broker(1)


sim, began_ms = after(add, spread, three_copies, lose, replace, retire)
Cluster(sim, since_ms=began_ms, title="Broker 1 retires")

# %% [markdown]
# No partition had fewer than three replicas in sync, and the clients found the new leaders by
# themselves. But only one of the first three brokers is left, so update their `bootstrap.servers`.
#
# In a busy cluster, a new topic could get replicas on broker 1 while you empty it. Since Kafka 4.3,
# you can *cordon* the broker first, with `cordoned.log.dirs` (KIP-1066). It keeps serving its
# replicas, but gets no new ones. minikafka's brokers do not have this setting.
#
# ## Capacity planning: how many partitions and brokers?
#
# Next year, the shop expects 50,000 records of 1 kB per second at its peak, and 20,000 on average.
# It keeps them for three days, and two groups read them. You have measured that one consumer
# handles 2,000 records per second. A broker has a disk of 4 TB, and its network carries 125 MB/s
# (1 Gbit/s) in each direction.
#
# - **Partitions:** each has only one reader in a group, so you need one for each consumer.
# - **Disk:** every replica stores everything that arrives during the retention time.
# - **Network:** each byte arrives once at every replica. Its leader sends it to each follower, and
#   to each group.

# %%
from math import ceil

peak, average = 50, 20  # MB/s, after compression
replicas, groups, days = 3, 2, 3
usable = 0.6  # the rest is for growth, for catching up, and for moving partitions

partitions = ceil(50_000 / (2_000 * usable))
disk_tb = average * 86_400 * days * replicas / 1e6
incoming, outgoing = peak * replicas, peak * (replicas - 1 + groups)
for_disk = ceil(disk_tb / (4 * usable))
for_network = ceil(max(incoming, outgoing) / (125 * usable))

print(f"partitions: {partitions}")
print(f"disk: {disk_tb:.1f} TB, which needs {for_disk} brokers")
print(f"network: {incoming} MB/s in and {outgoing} MB/s out, which needs {for_network} brokers")
print(f"brokers: {max(for_disk, for_network, replicas) + 1}, so that one may fail")

# %% [markdown]
# Here the disk decides, but with `days = 1` and `groups = 6`, the network does. Round the
# partitions up to 48, which eight brokers can share evenly. Be generous now, because you can never
# remove a partition, and adding one sends keys to other partitions
# ([chapter 01](01_the_log.ipynb)). The estimate assumes an even load, and ignores the CPU and the
# disks' speed, so confirm it with a load test.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check

# %% [markdown]
# ### 1 · Partitions of different sizes
#
# Brokers 1 and 2 hold 15 records each, and broker 5 is new. Write a plan after which no broker
# holds more than 11. Keep two replicas of each partition, and copy at most 10 records.
#
# | partition of `orders` | 0 | 1 | 2 | 3 | 4 | 5 |
# |---|---|---|---|---|---|---|
# | records | 8 | 4 | 4 | 2 | 1 | 1 |
# | brokers | 1, 2 | 2, 3 | 3, 1 | 1, 2 | 2, 3 | 3, 1 |

# %%
plan = {("orders", 0): [5, 2]}

check("22.1", plan)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# plan = {("orders", 1): [5, 3], ("orders", 2): [3, 5]}
# ```
#
# Broker 5 now has half as many replicas as broker 3, but nearly as many records. Balance the bytes,
# and not the number of partitions.
# </details>
#
# ### 2 · Retire a broker in a rack
#
# Six brokers are in three [racks](glossary.ipynb#rack), and each partition has one replica in each
# rack. A colleague's function plans the retirement of the broker `old`, but it has two bugs. Fix
# them, so that the cluster is as safe afterwards as it was before.


# %%
def plan_without(admin: mk.Admin, old: int) -> dict:
    racks, moves = admin.describe_cluster().racks, {}  # racks is {1: "a", 2: "b", …}
    for name, topic in admin.describe_topics(admin.list_topics()).items():
        for each in topic.partitions:
            if old in each.replicas:
                new = max(set(racks) - set(each.replicas))
                moves[name, each.partition] = [new if it == old else it for it in each.replicas]
    return moves


check("22.2", plan_without)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def plan_without(admin: mk.Admin, old: int) -> dict:
#     racks, moves = admin.describe_cluster().racks, {}
#     new = max(it for it in racks if racks[it] == racks[old] and it != old)
#     for name, topic in admin.describe_topics(admin.list_topics(internal=True)).items():
#         for each in topic.partitions:
#             if old in each.replicas:
#                 moves[name, each.partition] = [new if it == old else it for it in each.replicas]
#     return moves
# ```
#
# Kafka does not check the racks in your plan. The one broker that is left in this rack now holds
# every partition, which is why racks should have equally many brokers.
# </details>

# %% [markdown]
# ## At work
#
# These are the same steps with the tools of Apache Kafka 4.3. `$KAFKA` is the address of a broker
# that stays, such as `broker-3:9092`.
#
# **Add a broker.** Copy another broker's properties file, and change its `node.id` and its
# addresses. The first command prints the `$CLUSTER_ID`.
#
# ```sh
# kafka-cluster.sh cluster-id --bootstrap-server $KAFKA
# kafka-storage.sh format --cluster-id=$CLUSTER_ID --config server.properties
# kafka-server-start.sh -daemon server.properties
# ```
#
# **Move partitions.** Save the plan as `plan.json`:
#
# ```json
# {"version": 1, "partitions": [
#   {"topic": "orders", "partition": 2, "replicas": [3, 5]},
#   {"topic": "orders", "partition": 3, "replicas": [5, 1]}
# ]}
# ```
#
# The throttle is in bytes per second, and must be above the rate at which producers write, or the
# move never ends. Repeat `--verify` until every move is completed, because only then does it remove
# the throttle.
#
# ```sh
# kafka-reassign-partitions.sh --bootstrap-server $KAFKA --reassignment-json-file plan.json \
#   --execute --throttle 50000000
# kafka-reassign-partitions.sh --bootstrap-server $KAFKA --reassignment-json-file plan.json \
#   --verify
# kafka-leader-election.sh --bootstrap-server $KAFKA --election-type preferred \
#   --all-topic-partitions
# ```
#
# **Increase the replication factor.** Move with longer lists, and then raise the minimum.
#
# ```sh
# kafka-configs.sh --bootstrap-server $KAFKA --entity-type topics --entity-name orders \
#   --alter --add-config min.insync.replicas=2
# ```
#
# **Replace or retire a broker.** If it is still running, cordon it. `*` stands for all its log
# directories.
#
# ```sh
# kafka-configs.sh --bootstrap-server $KAFKA --entity-type brokers --entity-name 1 \
#   --alter --add-config 'cordoned.log.dirs=*'
# ```
#
# List all topics in `topics.json`:
#
# ```json
# {"version": 1, "topics": [{"topic": "orders"}, {"topic": "__consumer_offsets"}]}
# ```
#
# `--generate` prints the current lists, and then proposes a plan for the brokers that stay. It
# respects racks, but ignores sizes, and may move far more than necessary.
#
# ```sh
# kafka-reassign-partitions.sh --bootstrap-server $KAFKA --topics-to-move-json-file topics.json \
#   --generate --broker-list 1,3,5,6
# ```
#
# Save the proposal as `plan.json`, and move as above. If the old broker is dead, leave out
# `--throttle`, because the tool would try to configure that broker too, and time out. When no list
# has the old broker any more, stop it if it is still running, and unregister it.
#
# ```sh
# kafka-topics.sh --bootstrap-server $KAFKA --describe
# kafka-cluster.sh unregister --bootstrap-server $KAFKA --id 2
# ```
#
# ## Summary
#
# Kafka never moves a replica by itself. To use a new broker, to change a replication factor, or to
# replace or retire a broker, you give partitions new lists of brokers, and wait until the new
# replicas are in sync. Remember the internal topics, the racks, and the election afterwards.
#
# You have now seen each piece of Kafka. In the next eight notebooks, you build your own Kafka.
#
# **Next:** [B1 · Segments: a log that survives](from_scratch/1_segments.ipynb)
