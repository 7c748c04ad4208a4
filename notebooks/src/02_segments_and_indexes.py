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
# A log keeps growing, but a disk does not, so a broker splits each log into files. In this chapter,
# you open a partition's folder, find a record, watch old files disappear, and pull the plug.
#
# **After this chapter you can**
#
# - name the files of a partition and say what each one holds,
# - find an offset or a time with a few binary searches and one short read,
# - say why a record outlives its `retention.ms`, and by how much,
# - say which acknowledged records a crash can lose, and how the broker finds the damage.
#
# The cells build on each other. To begin further down, or after a kernel restart, select a cell and
# choose **Run ▸ Run All Above Selected Cell** first.

# %% [markdown]
# ## A partition is a folder
#
# We write three orders, one after the other, and list the folder of `orders-0`. The simulator keeps
# this disk in memory. A real disk would hold the same files, byte for byte.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.viz import SegmentBrowser

minute, hour = 60_000, 3_600_000  # in milliseconds, like Kafka's configs

sim = mk.Simulator(seed=4)
broker, admin = sim.broker(), sim.admin()
admin.create_topics([mk.NewTopic("orders")])
producer = sim.producer(client_id="till")
for n, drink in enumerate([b"tea", b"coffee", b"water"]):
    producer.send("orders", drink, timestamp_ms=1_000 * n).result()


def folder(name: str) -> dict[str, int]:
    """The files of a partition, with their sizes in bytes."""
    return {file: len(broker.files.read(f"{name}/{file}")) for file in broker.files.list(name)}


folder("orders-0")

# %% [markdown]
# The records are in the `.log` file. Its name is the offset of its first record, padded with zeros
# so that the names sort by offset. The two indexes are still empty. `leader-epoch-checkpoint`
# records the offset at which each leader began to write. `partition.metadata` holds the topic's id.

# %%
from minikafka.engine.log.dump import dump

name = "00000000000000000000.log"
for row in dump(name, broker.files.read(f"orders-0/{name}"), records=True):
    print(str(row)[:96])

# %% [markdown]
# There are three batches, because the program waited for each record. The broker stores a batch as
# it arrived, and only fills in the offset and the leader epoch, so it can send it to a consumer
# without decoding it.
#
# ## The next file
#
# Each `.log` file is a *segment* of the log. Before each batch, the broker asks this rule:

# %%
show_rule("rolls")

# %% [markdown]
# `segment.ms` is seven days by default. `segment.bytes` is 1 GiB, and at least 1 MiB. To get a
# small picture, we set it to 32 KiB with a config that Kafka has for its own tests. Then
# electricity meters send 2,000 records, 110 kB in total.

# %%
predict("02.a", "How many 32 KiB files do 110 kB of records need?",
        [3, 4, 5])  # fmt: skip

# %%
small = {"internal.segment.bytes": "32768", "index.interval.bytes": "2048", "retention.ms": "-1"}
admin.create_topics([mk.NewTopic("meter", configs=small)])
meters = sim.producer(client_id="meters", linger_ms=100, batch_size=700)
for n in range(2_000):
    meters.send("meter", b"%06d watt, all is well in street %d" % (n * 37 % 1000, n % 9))
    if n % 5 == 0:
        sim.run(7_000)
meters.flush()


def partition(topic: str):
    """The broker's statistics for partition 0 of a topic."""
    return next(each for each in broker.statistics().partitions if each.topic == topic)


segments = partition("meter").segments
reveal("02.a", len(segments))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Four: three files are nearly full, and the fourth holds the rest. No file is larger than 32,768
# bytes, and a batch is never split between files.
# </details>
#
# These are the first offset, the size and the number of index entries of each segment:

# %% jupyter={"outputs_hidden": true}
[(each.base_offset, each.size_bytes, each.index_entries) for each in segments]

# %% [markdown]
# The broker appends only to the last, *active* segment. Each new segment gets a `.snapshot` file,
# which says how far each producer has written, so that the broker recognises a retry.
#
# ## Finding a record
#
# A consumer requests offset 1234. The broker should not have to read 110 kB to find it.

# %%
predict(
    "02.b",
    "About how many bytes of log and index must the broker read to find offset 1234?",
    [68_000, 2_000, 200],
)

# %%
search = SegmentBrowser(
    "meter-0", files=broker.files, offset=1234,
    title="Where is offset 1234?",
    settings="Topic meter, `index.interval.bytes` = 2048",
    caption="seed 4",
)  # fmt: skip
reveal("02.b", 200)  # the search below counts the bytes

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# About 200. The broker read 215 of 110,461 bytes: four index entries and three 61-byte headers.
# </details>
#
# Watch the search:

# %% jupyter={"outputs_hidden": true}
search

# %% [markdown]
# Press **play**, or step with the arrow keys. The broker performs two binary searches and a short
# scan:
#
# 1. **Find the file**: the last one whose name is at most 1234. The names are in memory.
# 2. **Find the index entry**: the last one whose offset is at most 1234. An entry holds the last
#    offset of a batch and the byte where that batch begins. The index is *sparse*: it has one
#    8-byte entry per 2,048 bytes of log (4,096 by default), so it stays small.
# 3. **Scan the headers** from there. A header says how many records follow and where the next batch
#    begins, so the broker does not decompress or read any record.
#
# The broker sends only whole batches. Its response starts at offset 1231, with the batch that
# *contains* 1234. The consumer drops the records that it did not request.
#
# | term | meaning | in Python, or on disk |
# |---|---|---|
# | base offset | the first offset of a segment, and its name | `segment.base_offset` |
# | offset index | maps some offsets to positions in the segment | `….index` |
# | time index | maps some timestamps to offsets | `….timeindex` |
#
# A search by time finds *the first record at or after that time*. It needs one more binary search:
# the time index leads to an offset, and the rest works as above. A time index entry means "up to
# this offset, no record is newer than this".

# %%
at_ms = 1_500_000
SegmentBrowser(
    "meter-0", files=broker.files, timestamp_ms=at_ms,
    title="What has been written since minute 25?",
    settings="Topic meter; this run's clock started at 0",
    caption="seed 4",
)  # fmt: skip

# %%
with sim.consumer() as consumer:
    found = consumer.offsets_for_times({("meter", 0): at_ms})
found

# %% [markdown]
# ## Deleting old files
#
# `retention.ms` says how long a topic keeps a record. The default is seven days. We set it to one
# hour, and write one record per minute for a day.

# %%
predict("02.c", "retention.ms is one hour, and all other configs are defaults. How many of the "
        "1,440 records are still there at the end of the day?",
        [60, 66, 1440])  # fmt: skip

# %%
an_hour = {"retention.ms": str(hour)}
admin.create_topics([
    mk.NewTopic("quiet", configs=an_hour),
    mk.NewTopic("cut", configs={**an_hour, "segment.ms": str(10 * minute)}),
])  # fmt: skip
midnight = sim.now
sensor = sim.producer(client_id="sensor", linger_ms=0)
for _ in range(24 * 60):
    for topic in ("quiet", "cut"):
        sensor.send(topic, b"still here")
    sim.run(minute)

kept = {t: partition(t).log_end_offset - partition(t).log_start_offset for t in ("quiet", "cut")}
reveal("02.c", kept["quiet"])

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# All 1,440! The broker deletes only whole files, and only when a file's *newest* record is old
# enough. The active segment of `quiet` got a record a minute ago. It stays open for seven days
# (`segment.ms`), or until it holds 1 GiB.
# </details>
#
# The topic `cut` got the same records, but it closes a segment every ten minutes. The broker checks
# for old segments every five minutes, so this topic never held more than 75 records.

# %%
import plotly.graph_objects as go

from minikafka.viz.plots import Chart
from minikafka.viz.theme import LIGHT


def records_over_time(topic: str) -> tuple[list[float], list[int]]:
    """Hours since midnight, and how many records the log held then."""
    hours, counts, start, end = [], [], 0, 0
    for event in sim.trace.of("append", "log_start_offset"):
        if event.what["topic"] == topic:
            start = event.what.get("offset", start)
            end = event.what.get("last_offset", end - 1) + 1
            hours.append(round((event.time - midnight) / 1_000 / hour, 3))
            counts.append(end - start)
    return hours[::5], counts[::5]


# %% jupyter={"outputs_hidden": true}
lines = [("quiet: segment.ms = 7 days", "quiet", "dash", "lost"),
         ("cut: segment.ms = 10 minutes", "cut", "solid", "commit")]  # fmt: skip
Chart(
    [go.Scatter(x=(xy := records_over_time(topic))[0], y=xy[1], name=name, mode="lines",
                line={"dash": dash, "color": LIGHT[idea], "shape": "hv"})
     for name, topic, dash, idea in lines],
    layout={"title": "How many records does a retention of one hour keep?", "height": 320,
            "xaxis": {"title": "hours"}, "yaxis": {"title": "records kept"},
            "legend": {"orientation": "h", "y": 1.12}},
)  # fmt: skip

# %% [markdown]
# If a law requires you to delete data after an hour, `segment.ms` matters as much as
# `retention.ms`. There are three more rules:
#
# - If *no* record arrives for an hour, the active segment expires too. The broker starts an empty
#   segment and deletes the old one.
# - A record's age comes from its timestamp, which the producer sets. If the producer's clock is
#   wrong, a file is deleted too late or too early.
# - `retention.bytes` limits the size of a partition. The broker deletes the oldest file when the
#   other files hold that many bytes. By default, there is no such limit.
#
# ## Pull the plug
#
# | term | meaning | in Python |
# |---|---|---|
# | acks | which brokers must have a record before it is acknowledged | `acks="all"` |
# | flush | force written bytes from memory to the disk | `flush.messages` |
# | recovery point | the offset up to which the log has been flushed | `recovery_point` |
#
# A producer with `acks=all` sends eight orders, one at a time. The broker acknowledges each of
# them. Then its machine loses power.

# %%
predict("02.d", "How many of the eight acknowledged orders are still there after the restart?",
        [8, 5, 0])  # fmt: skip

# %%
night = mk.Simulator(seed=3)
broker = night.broker()
night.admin().create_topics([mk.NewTopic("orders")])
till = night.producer(linger_ms=0, acks="all")
began = night.now
acknowledged = [till.send("orders", b"order number %d" % n).result().offset for n in range(8)]
took_ms = (night.now - began) / 1_000
broker.crash(torn=True)

# %%
left = SegmentBrowser(
    "orders-0", files=broker.files,
    title="What survives a power cut?",
    settings="Eight orders of 82 bytes were acknowledged; none was flushed",
    caption="seed 3",
)  # fmt: skip
broker.restart()
night.run(100)
reveal("02.d", partition("orders").log_end_offset)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Five. Three acknowledged orders are lost. With **one** broker, `acks=all` only means that this
# broker has the record, and the record may still be only in memory.
# </details>
#
# This is the disk after the power came back, before the broker started:

# %% jupyter={"outputs_hidden": true}
left

# %% [markdown]
# The broker wrote eight batches of 82 bytes, but only 476 bytes are on disk. The operating system
# reports a write as done when the bytes are in its memory, and copies them to the disk later. The
# last batch is *torn*: only 66 of its 82 bytes arrived.
#
# A broker that stops cleanly leaves a file named `.kafka_cleanshutdown`. If that file is missing at
# the next start, the broker checks the length and checksum of every batch after the recovery point.
# Here nothing was flushed, so it checks the whole log. It truncates the log at the first invalid
# batch.

# %%
(recovered,) = [e.what for e in night.trace.of("recovered") if e.what["topic"] == "orders"]
recovered["reason"], recovered["offset"]

# %% [markdown]
# You can make the broker wait for the disk:

# %%
careful = mk.Simulator(seed=7)
broker = careful.broker()
careful.admin().create_topics([mk.NewTopic("orders", configs={"flush.messages": "1"})])
till = careful.producer(linger_ms=0, acks="all")
began = careful.now
for n in range(8):
    till.send("orders", b"order number %d" % n).result()
careful_ms = (careful.now - began) / 1_000
broker.crash(torn=True)
broker.restart()
careful.run(100)
partition("orders").log_end_offset, round(took_ms), round(careful_ms)

# %% [markdown]
# All eight orders survive, but writing them took 34 ms instead of 8. For each order, the broker
# flushes the log and its two indexes, and this disk takes a millisecond per flush. Most operators
# avoid that cost. They keep copies on three machines, which are unlikely to lose power in the same
# second. This is replication, the subject of [chapter 06](06_replication.ipynb).

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: retention
#
# The broker asks this rule about the oldest segment. Return a reason to delete it, or `None`.
# Delete it if it is older than `retention_ms`, or if the *other* segments have `retention_bytes`.
# -1 means no limit. The check runs the engine with your rule, and shows you any harm that it does.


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
# `entries` is an offset index: a sorted list of (offset, position) pairs. The offset belongs to the
# *last* record of the batch that begins at the position. Where must the broker start reading to
# find an offset? Write `begin_at`.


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
configs = {"retention.ms": str(hour)}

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
# ## What real Kafka does differently
#
# - **The files are the same.** Kafka's tools can read this folder, and Kafka can take it over.
# - **Kafka preallocates 10 MiB for each index of the active segment**, because it maps the files
#   into memory. Here, an index file is only as long as its entries.
# - **Compaction** (`cleanup.policy=compact`) keeps the last record for each key instead of the last
#   hour. minikafka does that too: see [chapter 10](10_compaction.ipynb).
# - **Tiered storage** moves closed segments to an object store. minikafka does not have it.
#
# ## Summary
#
# A partition is a folder. A segment is a file named after its first offset, and only the last
# segment grows. Two binary searches and a short scan find any offset; one more search finds a time.
# The broker deletes a segment when its newest record is old enough, so a record may live much
# longer than `retention.ms`. A crash can lose or tear unflushed batches, even acknowledged ones.
# The broker then truncates the log at the first invalid batch.
#
# **Next:** [03 · The wire: bytes become a conversation](03_the_wire.ipynb)
