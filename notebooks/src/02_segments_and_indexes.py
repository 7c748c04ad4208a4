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
# # 02 · Segments and indexes: what is on the disk
#
# A log grows for ever, but a disk does not. Run the cell, and press **append a record** twice to
# see what the broker does.

# %%
from minikafka.viz import Segments

Segments()

# %% [markdown]
# **You need:** chapter [01](01_the_log.ipynb). **Time:** 80 minutes, with a break.
#
# Each row is a file. When a record does not fit into the last one, the broker begins a new file.
# (The arrows show the search for an offset, which we will come to.) Sooner or later, the broker has
# to throw old orders away, without stopping the new ones. Cutting the beginning off one huge file
# would be hard, but deleting a small file is easy. So a partition is a folder of such files, which
# are called [segments](glossary.ipynb#segment), and each is named after its first offset.
#
# ## Why is a log fast?
#
# A busy broker takes hundreds of thousands of records a second, and it writes them all to files.
# Let us see what it does when the shop sends one order alone, and then two together.

# %%
import minikafka as mk


def open_shop(configs):  # a topic's settings are called configs
    sim = mk.Simulator(seed=3)
    broker = sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", configs=configs)])
    return sim, broker, sim.producer()


sim, broker, shop = open_shop({})
shop.send("orders", b"tea").result()
shop.send("orders", b"cake")
shop.send("orders", b"soup").result()
Segments(sim, title="The first file")

# %% [markdown]
# The broker does almost nothing, and that is why it is fast. Each box is a
# [batch](glossary.ipynb#batch): some records that the producer has packed together, behind a header
# that says how long the batch is and which offsets it holds. The broker checks the batch, and adds
# it to the end of the file. That is fast for four reasons:
#
# - **It only appends.** A database has to find the right place for each row. A log always writes at
#   the end, and such *sequential I/O* is what disks do best.
# - **It works on whole batches.** A consumer later gets the same bytes that are in the file, so a
#   batch of a thousand records needs one write and one read.
# - **It does not wait for the disk.** The operating system keeps the newest part of the file in
#   memory, in its *page cache*, and that is also the part that most readers want. This has a price,
#   as you will see.
# - **It does not copy the records to send them.** The operating system passes a consumer's bytes
#   from the page cache straight to the network, which is called [zero
#   copy](glossary.ipynb#zero-copy). That does not work with TLS, because the broker must then read
#   the bytes to encrypt them.
#
# ## When does a new file begin?
#
# The broker appends only to the last file, the *active* segment. When the next batch would make it
# larger than `segment.bytes`, the log *rolls*, which means that a new file begins. The default is 1
# GiB, about a billion bytes, and a quiet shop would need years for that. So a segment also has an
# age limit, `segment.ms`, which is seven days by default.
#
# We set it to 25 minutes, and sell a tea every ten minutes. Before you run the cell: how many teas
# will each file get?

# %%
MINUTE = 60_000  # in milliseconds


def sell(orders, configs, gap_ms=0):
    sim, broker, shop = open_shop(configs)
    for _ in range(orders):
        sim.run(gap_ms)
        shop.send("orders", b"tea").result()
    return sim, broker


sim, broker = sell(11, {"segment.ms": 25 * MINUTE}, gap_ms=10 * MINUTE)
Segments(sim, title="A tea every ten minutes")

# %% [markdown]
# Each file gets three teas, and the top row shows when it was written. The third tea comes when the
# file is 20 minutes old, and joins it. The fourth comes after 30 minutes, so it begins a new file.
# Notice that nothing happens at minute 25, because `segment.ms` has no timer. The broker looks at
# the age only when the next batch arrives.
#
# minikafka makes each such decision in a short function, which we call a
# [rule](glossary.ipynb#rule). This is the code that has just run, and in the exercises you will
# replace a rule with your own. The code's last line gives three reasons for a new file: its size,
# its age and, rarely, a full index. The next section explains indexes.

# %%
from minikafka.lab import show_rule

show_rule("rolls")

# %% [markdown]
# ## How does the broker find an offset?
#
# The billing service comes back from a break, and asks for offset 13. The files' names tell the
# broker which one to open. But batches can have any size, so it cannot calculate where in that file
# offset 13 is, and reading a whole gigabyte would take far too long.
#
# It could note the place of every record, but that list would be huge as well. So it notes only a
# few, as a phone book shows only one name at the top of each page. After about every 4,096 bytes
# (`index.interval.bytes`), it adds an entry to the segment's [index](glossary.ipynb#index): an
# offset, and the byte at which its batch begins. Our files are tiny, so we use an interval of only
# 200 bytes. **Choose an offset**, and then make the interval larger.

# %%
from ipywidgets import IntSlider

from minikafka.lab import LiveChart


def find(offset, index_interval_bytes):
    tiny_files = {"internal.segment.bytes": 600}  # Kafka has this config for its own tests
    sim, _ = sell(27, tiny_files | {"index.interval.bytes": index_interval_bytes})
    view = Segments(sim, title="The search for an offset")
    view.offset = offset
    return view


interval = IntSlider(200, min=50, max=550, step=50)
LiveChart(find, offset=IntSlider(13, max=26), index_interval_bytes=interval)

# %% [markdown]
# The broker picks the file, jumps to the last index entry that is not beyond your offset, and walks
# from batch to batch for the rest of the way. A larger interval makes the index smaller, and the
# walk longer. With the default, the walk stays short however large the log becomes. A second index
# does the same for times, so a consumer can also ask for "yesterday at noon".
#
# So far, each batch in the search had one record. What if the offset is in the middle of a batch?

# %%
from minikafka.lab import ask

sim, broker, shop = open_shop({"index.interval.bytes": 200})
for _ in range(6):
    for _ in range(5):
        shop.send("orders", b"tea")
    shop.flush()  # ends the batch

view = Segments(sim, title="Several records in each batch")
view.offset = 18
ask("02.response", view)

# %% [markdown]
# ## Retention: when is a record deleted?
#
# The broker cannot wait until everybody has read a record, because it does not know who may still
# come. So it deletes records by age, even if nobody has read them. That age, the topic's
# [retention](glossary.ipynb#retention), is `retention.ms`, and it is seven days by default. Every
# five minutes, the broker looks for something to delete.
#
# We set `retention.ms` to one hour. The picture begins after 130 minutes, and shows teas that are
# older than an hour, but still there. **Move the slider both ways** to find out when they go.


# %%
def after(minutes):
    configs = {"retention.ms": 60 * MINUTE, "segment.ms": 35 * MINUTE}
    sim, _ = sell(minutes // 10, configs, gap_ms=10 * MINUTE)
    return Segments(sim, title=f"After {minutes} minutes")


LiveChart(after, minutes=IntSlider(130, min=10, max=160, step=10))

# %% [markdown]
# After 130 minutes, offset 4 is 80 minutes old. It stays because it shares a file with offset 7,
# which is only 50 minutes old. The broker deletes **only whole files**, so the purple part of a
# file has to wait until its newest record has crossed the line too.
#
# Suppose that you have promised your customers to forget their orders after an hour, and you set
# only `retention.ms`.

# %%
sim, _ = sell(144, {"retention.ms": 60 * MINUTE}, gap_ms=10 * MINUTE)
ask("02.day", Segments(sim, title="At the end of the day"))

# %% [markdown]
# ## What survives a power failure?
#
# Now comes the price of not waiting for the disk. The broker
# [acknowledges](glossary.ipynb#acknowledgement) eight orders, so the shop believes that they are
# safe. Then the broker's machine loses power.


# %%
def power_failure(configs):
    sim, broker = sell(8, configs)
    broker.crash(torn=True)  # a random part of the latest bytes has reached the disk
    broker.restart()
    sim.run(100)
    return Segments(sim, title="Eight acknowledged orders")


power_failure({})

# %% [markdown]
# **Three acknowledged orders are gone.** The broker had handed them to the operating system, which
# keeps new bytes in memory, and copies them to the disk a little later. Press **replay** to see
# which orders were still waiting for that.
#
# One batch is *torn*, which means that only a part of it has reached the disk. That is dangerous,
# because a reader could think that it is a complete order. So each batch carries a
# [checksum](glossary.ipynb#checksum), a number that is calculated from its bytes. After a crash,
# the broker calculates these numbers again, and cuts the log off at the first batch that does not
# match.
#
# You can make the broker wait for the disk (*fsync*) before each answer: try
# `power_failure({"flush.messages": 1})`. With this config, nothing is lost, but every write is
# slow. So most teams instead keep copies on three machines, which are unlikely to lose power
# together ([chapter 06](06_replication.ipynb)). The producer's `flush()` does not help, because it
# has nothing to do with the disk.
#
# Programs die far more often than machines do. `kill` ends the broker's program at once, but leaves
# the power on.

# %%
sim, broker = sell(8, {})
broker.kill()
broker.restart()
sim.run(100)
ask("02.killed", Segments(sim, title="After the restart"))

# %% [markdown]
# ## Playground
#
# An age limit does not protect the disk from a very busy day, so you can also limit each
# partition's size, with `retention.bytes`. The broker deletes the oldest file only if the other
# files still hold that many bytes, so the log can be larger than this limit.
#
# Our disk is tiny, and an order takes 71 bytes. **Goal: always keep the last 10 orders, in at most
# 1,100 bytes and at most 4 files.** The picture shows the log at its largest, and its purple part
# is over the limit.


# %% jupyter={"source_hidden": true}
# The code that sells 40 orders, and notes the state of the log
def history(configs):
    sim, broker, shop = open_shop(configs)
    logs = {}  # by the time in ms
    for _ in range(40):
        shop.send("orders", b"tea").result()
        logs[sim.now / 1_000] = broker.statistics().partitions[0]
        sim.run(5 * MINUTE)  # the broker looks for files to delete
        logs[sim.now / 1_000] = broker.statistics().partitions[0]
    return sim, logs


# %% jupyter={"source_hidden": true}
# The code of the playground
from minikafka.lab import goal


def playground(retention_bytes, segment_bytes):
    configs = {"retention.bytes": retention_bytes, "internal.segment.bytes": segment_bytes}
    sim, logs = history(configs)
    peak_ms = max(logs, key=lambda ms: logs[ms].size_bytes)
    size, files = logs[peak_ms].size_bytes, len(logs[peak_ms].segments)
    filled = list(logs.values())[40:]  # the second half of the run
    kept = min(log.log_end_offset - log.log_start_offset for log in filled)
    limits = {"Too few orders": kept < 10, "Too large": size > 1_100, "Too many files": files > 4}
    failed = "".join(f" {words}." for words in limits if limits[words])
    result = f"the log kept at least {kept} orders, in up to {size:,} bytes and {files} files."
    view = Segments(sim, until_ms=peak_ms, title="The log at its largest")
    return goal(not failed, result + failed, view)


LiveChart(
    playground,
    retention_bytes=IntSlider(1_100, min=300, max=1_200, step=100),
    segment_bytes=IntSlider(600, min=100, max=800, step=100),
)

# %% [markdown]
# <details><summary>One solution</summary>
#
# `retention_bytes=700` and `segment_bytes=300`. The log grows beyond `retention.bytes` by about one
# file, so the disk needs room for both. Smaller files waste less room, but a broker must keep all
# of them open.
# </details>

# %% [markdown]
# ## Break
#
# This is a good place to stop. After the exercises, you will check a real topic's retention.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: retention
#
# The broker asks this rule about the oldest segment. Return a reason to delete it, or `None`.
# Delete it if it is older than `retention_ms`, or if the *other* segments have at least
# `retention_bytes`. -1 means no limit. The check runs a broker with your rule.


# %%
def retention_reason(size_bytes, age_ms, log_bytes, retention_bytes, retention_ms):
    """The segment has `size_bytes` of the `log_bytes`. Its newest record is `age_ms` old."""
    return "too old"


check("02.1", rule=retention_reason)

# %%
show_rule("retention_reason", folded=True)

# %% [markdown]
# ### 2 · Where to begin
#
# `entries` is an index: a sorted list of (offset, position) pairs. Here, a position is a byte in
# the file. Each pair describes one batch: the offset of its *last* record, and the byte at which
# the batch begins. Where must the broker start reading to find an offset? Write `begin_at`.


# %%
def begin_at(offset: int, entries: list[tuple[int, int]]) -> int:
    """The position in the file; 0 is its beginning."""
    return 0


check("02.2", begin_at)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def begin_at(offset: int, entries: list[tuple[int, int]]) -> int:
#     return max((position for last, position in entries if last <= offset), default=0)
# ```
#
# A broker uses a binary search instead of checking every entry. Starting at 0 also works, but may
# read the whole file. Starting one entry later may skip the batch.
# </details>
#
# ### 3 · An hour, and not much more
#
# A topic gets one record per minute. Choose its configs so that every record is kept for at least
# an hour, and is deleted before it is 80 minutes old.

# %%
minute, hour = 60_000, 3_600_000
configs = {"retention.ms": str(hour), "segment.ms": str(30 * minute)}

check("02.3", configs)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# configs = {"retention.ms": str(hour), "segment.ms": str(10 * minute)}
# ```
#
# A file's oldest record is ten minutes older than its newest, and the broker checks every five
# minutes (`log.retention.check.interval.ms`): 60 + 10 + 5 = 75 minutes.
# </details>

# %% [markdown]
# ### 4 · Three files
#
# The topic `logbook` exists, and its `segment.ms` is 10 minutes. Write at least three records, so
# that its log has exactly three segments.


# %%
def write(sim, producer):
    """Fill the topic "logbook" so that its log has three files."""
    producer.send("logbook", b"first").result()


check("00.3", write)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def write(sim, producer):
#     for entry in (b"first", b"second", b"third"):
#         producer.send("logbook", entry).result()
#         sim.run(11 * 60_000)
# ```
#
# The broker checks a segment's age when the next record arrives.
# </details>

# %% [markdown]
# ## At work
#
# Somebody has promised that orders are forgotten after an hour, and you want to know whether that
# is true. An admin client shows a topic's configs, including the defaults that nobody has set. Here
# are two topics with the same retention, and only `refunds` has its own `segment.ms`.

# %% tags=["needs-sockets"]
import time

from minikafka.lab import real_brokers

HOUR = 3_600_000

with real_brokers() as address:
    from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

    with AdminClient({"bootstrap.servers": address, "log_level": 3}) as admin:
        one_hour = {"retention.ms": str(HOUR)}
        topics = {"orders": one_hour, "refunds": one_hour | {"segment.ms": str(HOUR)}}
        for name, given in topics.items():
            admin.create_topics([NewTopic(name, num_partitions=1, config=given)])[name].result()
            while name not in admin.list_topics(timeout=30).topics:
                time.sleep(0.1)  # the broker hears of a new topic a moment later

            topic = ConfigResource("topic", name)
            found = admin.describe_configs([topic])[topic].result()
            hours = {key: int(found[key].value) // HOUR for key in ("retention.ms", "segment.ms")}
            print(name, "in hours:", hours)

# %% [markdown]
# An order can stay for 169 hours: 168 until its file is closed, and one more until the file is
# deleted. Even a refund can stay for about two hours. (If no more records come, retention closes
# the file by itself, and deletes it an hour after its last record.)
#
# Remember, too, that an order's age comes from its timestamp, which the producer sets. If you load
# last year's orders with their original times, they can be deleted within minutes. A timestamp in
# the future would keep a file too long, so the broker refuses one that is more than an hour ahead
# of its own clock.
#
# <details><summary>Look into a real segment</summary>
#
# `minikafka broker --data my-data` starts a broker with real files. After `echo tea | minikafka
# produce orders`, this command prints each batch, and Apache Kafka's `kafka-dump-log.sh --files`
# reads the same file:
#
# ```sh
# minikafka dump-log my-data/orders-0/00000000000000000000.log
# ```
# </details>
#
# ## Summary
#
# A partition is a folder of segments, and the broker only ever appends to the last one. A small
# index leads to any offset. Retention deletes whole files, so a record can live much longer than
# `retention.ms`. And because the broker does not wait for the disk, a topic with only one copy can
# lose acknowledged records in a power failure.
#
# The next chapter is optional. You can also go straight to [chapter 04](04_the_producer.ipynb).
#
# You can build this log yourself in [lesson B1](from_scratch/1_segments.ipynb).
#
# **Next:** [03 · The wire protocol: bytes become a conversation](03_the_wire.ipynb)
