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
# A log keeps growing, but a disk does not. So a broker cuts each log into files, and deletes the
# old ones.

# %%
from minikafka.viz import Segments

Segments()

# %% [markdown]
# **You need:** chapters [00](00_the_whole_game.ipynb) and [01](01_the_log.ipynb). **Time:** 50
# minutes.
#
# Press **append a record** twice. The first record fills the file. The second does not fit, so the
# broker starts a new file: the log *rolls*. Then move the slider. The broker never reads the whole
# log to find an offset. A small index takes it close, and it walks the rest.
#
# ## A partition is a folder
#
# The shop writes three orders. The simulator keeps the broker's disk in memory.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule
from minikafka.lab.course.inside import bytes_to_find, folder, offsets
from minikafka.viz import SegmentBrowser

sim = mk.Simulator(seed=4)
broker, admin = sim.broker(), sim.admin()
admin.create_topics([mk.NewTopic("orders")])
shop = sim.producer()
for drink in (b"tea", b"coffee", b"water"):
    shop.send("orders", drink).result()

folder(broker, "orders-0")  # each file, with its size in bytes

# %% [markdown]
# The records are in the `.log` file, which is called a [segment](glossary.ipynb#segment). Its name
# is the offset of its first record. Two [indexes](glossary.ipynb#index) will help to find records
# in it, but are still empty.
#
# A producer sends records in [batches](glossary.ipynb#batch): one or more records after a header of
# 61 bytes. The broker stores whole batches. Before it appends one, it asks this
# [rule](glossary.ipynb#rule) whether to start a new segment:

# %%
show_rule("rolls")

# %% [markdown]
# `segment.ms` is seven days by default, and `segment.bytes` is 1 GiB. To get a small picture, we
# use 32 KiB, through a config that Kafka has for its own tests. Then electricity meters send 2,000
# records, 110 kB in total.

# %%
predict("02.a", "How many 32 KiB files do 110 kB of records need?", [3, 4, 5])

# %%
small = {"internal.segment.bytes": "32768", "index.interval.bytes": "2048"}
admin.create_topics([mk.NewTopic("meter", configs=small)])
meters = sim.producer()
for n in range(2_000):
    meters.send("meter", b"%06d watt, all is well in street %d" % (n * 37 % 1000, n % 9))
    if n % 5 == 0:
        sim.run(7_000)  # seven seconds pass
meters.flush()
reveal("02.a", sum(name.endswith(".log") for name in folder(broker, "meter-0")))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Four: three are nearly full, and the fourth holds the rest. The broker appends only to the last
# one, the *active* segment.
# </details>
#
# ## Finding a record
#
# The log has offsets 0 to 1999, so its [log end offset](glossary.ipynb#log-end-offset) (LEO) is
# 2000. A consumer asks for offset 1234.

# %%
predict(
    "02.b",
    "About how many bytes of log and index must the broker read to find offset 1234?",
    [68_000, 2_000, 200],
)

# %%
reveal("02.b", round(bytes_to_find(broker, "meter-0", 1234), -2))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# About 200: four index entries and three batch headers are 215 bytes.
# </details>
#
# These are the three steps of the first picture. There, the broker looked for offset 20:
#
# 1. **Find the file**: the last one whose name is at most 20. The names are 0 and 12, so it is 12.
# 2. **Find the index entry**: the last one whose offset is at most 20. The entries are 17 and 22,
#    so it is 17. That entry says "byte 5,000", and the broker jumps there.
# 3. **Walk from header to header.** Each says which offsets its batch holds, and where the next
#    batch begins. The broker passes 17, 18 and 19, and stops at 20.
#
# The first two steps are binary searches. The index stays small, because it has only about one
# entry per 4,096 bytes of log (`index.interval.bytes`; our meters use 2,048).
#
# In the picture, each batch has one record. The meters' batches have several, and an index entry
# holds the *last* offset of its batch. The broker sends whole batches, so its response for offset
# 1234 starts at 1231. The consumer drops the records before 1234.
#
# Each record also has a timestamp. To find a time, the broker first looks up an offset in the
# `.timeindex` file, and then continues as above.
#
# ## Deleting old files
#
# The [retention](glossary.ipynb#retention) says how long a topic keeps a record. `retention.ms` is
# seven days by default. We set it to one hour, and write one record per minute for a day.

# %%
predict("02.c", "retention.ms is one hour, and all other configs are defaults. How many of the "
        "1,440 records are still there at the end of the day?",
        [60, 66, 1440])  # fmt: skip

# %%
minute, hour = 60_000, 3_600_000


def kept_after_a_day(topic: str, configs: dict) -> int:
    admin.create_topics([mk.NewTopic(topic, configs=configs)])
    for _ in range(24 * 60):
        shop.send(topic, b"still here")
        sim.run(minute)
    log = offsets(broker, topic)
    return log["end"] - log["start"]


reveal("02.c", kept_after_a_day("quiet", {"retention.ms": hour}))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# All 1,440. The broker deletes only whole segments, and only when a segment's *newest* record is
# old enough. This topic has one segment, which got a record a minute ago.
# </details>
#
# Now start a new segment every ten minutes. The broker looks for old ones every five minutes.

# %% jupyter={"outputs_hidden": true}
kept_after_a_day("cut", {"retention.ms": hour, "segment.ms": 10 * minute})

# %% [markdown]
# Now little more than an hour is left, because each old segment can go as a whole. If a law
# requires you to delete data, `segment.ms` matters as much as `retention.ms`.
#
# - The broker deletes a segment even if nobody has read it.
# - By default, the producer sets a record's timestamp. If its clock is wrong, a segment is deleted
#   too late or too early.
# - `retention.bytes` also limits a partition's size. By default, there is no such limit.
#
# ## Cut the power
#
# The shop sends eight orders. The broker [acknowledges](glossary.ipynb#acknowledgement) each one:
# it answers that it has the record. Then its machine loses power.

# %%
predict("02.d", "How many of the eight acknowledged orders are still there after the restart?",
        [8, 5, 0])  # fmt: skip


# %%
def power_cut(configs: dict):
    night = mk.Simulator(seed=3)
    broker = night.broker()
    night.admin().create_topics([mk.NewTopic("orders", configs=configs)])
    shop = night.producer(linger_ms=0)  # sends each order at once
    for n in range(8):
        shop.send("orders", b"order number %d" % n).result()
    broker.crash(torn=True)  # in the middle of a write
    disk = SegmentBrowser("orders-0", files=broker.files, title="What survives a power cut?")
    broker.restart()
    night.run(100)
    return offsets(broker, "orders")["end"], disk


left, disk = power_cut({})
reveal("02.d", left)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Five in this run. The operating system reports a write as done when the bytes are in its memory,
# and copies them to the disk later.
# </details>

# %% jupyter={"outputs_hidden": true}
disk

# %% [markdown]
# This is the disk before the restart. The sixth batch is *torn*: only 66 of its 82 bytes arrived.
# After a crash, the broker checks the length and [checksum](glossary.ipynb#checksum) (CRC) of each
# batch that may not have reached the disk. It [truncates](glossary.ipynb#truncation) the log: it
# removes the first invalid batch, and everything after it.
#
# With `flush.messages=1`, the broker waits for the disk before each acknowledgement:

# %%
left, _ = power_cut({"flush.messages": 1})
left

# %% [markdown]
# All eight survive, but waiting is slow. Most operators instead keep copies on three machines,
# which are unlikely to lose power together ([chapter 06](06_replication.ipynb)).

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell.

# %%
import minikafka as mk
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
# ### 4 · Three files
#
# The topic `logbook` exists, and its `segment.ms` is 10 minutes. Write at least three records, so
# that its log has exactly three segments.


# %%
def write(sim, producer):
    """Fill the topic "logbook" so that its log has three files."""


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
#
# ## Summary
#
# A partition is a folder of segments, and only the last one grows. Small indexes lead to any offset
# or time. Retention deletes whole segments, so a record may live much longer than `retention.ms`. A
# single broker can lose acknowledged records in a power cut.
#
# **Next:** chapter 03 is optional, so continue with either
# [03 · The wire: bytes become a conversation](03_the_wire.ipynb) or [06](06_replication.ipynb)
