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
# # B1 · Segments: a log that survives
#
# **You need:** chapter [00](../00_the_whole_game.ipynb). **Time:** 55 minutes.
#
# In eight notebooks, you write the 28 functions that make a small Kafka work. At the end, it runs
# as three processes, and real clients use it.
#
# `check` puts your function into the [tiny Kafka](../../minikafka/tiny/segments.py), as a method of
# its class, and plays short stories with it. An accepted function is stored with your progress, and
# becomes part of `my_kafka()`. Until then, ours stands in.

# %%
from bisect import bisect_right
from contextlib import suppress

import minikafka as mk
from minikafka.lab import ask, check, my_kafka, show_map, show_tiny
from minikafka.lab.build_kafka import batch
from minikafka.record.batch import check_crc, read_header
from minikafka.record.errors import CorruptBatch
from minikafka.tiny.segments import Log, Segment
from minikafka.viz import SegmentBrowser, Segments

kafka = my_kafka()
kafka

# %%
show_map("B1")

# %% [markdown]
# ## Without this piece
#
# A shop writes three orders to a plain file. Each write succeeds. Then the power fails.

# %%
machine = mk.Simulator(seed=7).server(lambda: mk.Node("broker-1"))
for order in b"10 teas;", b"25 cakes;", b"100 soups;":
    machine.files.open("orders.txt").append(order)
machine.crash(torn=True)
machine.files.read("orders.txt")

# %% [markdown]
# An order is cut off. The operating system keeps written bytes in memory, and puts them on the disk
# when it likes. Only `file.flush()` (`fsync`) waits until they are there. So a log needs two
# things: a flush, and a way to recognize a write that is incomplete, or *torn*.

# %%
machine = mk.Simulator(seed=7).server(lambda: mk.Node("broker-1"))
file = machine.files.open("orders.txt")
file.append(b"10 teas;")
file.append(b"25 cakes;")
file.flush()
file.append(b"100 soups;")
machine.crash()  # loses all that a power failure may lose
ask("B1.flush", machine.files.read("orders.txt"))

# %% [markdown]
# ## B1.1 · `Log.append`: store a batch
#
# Kafka stores records in [batches](../glossary.ipynb#batch). Each begins with a *header*, which has
# its offsets, its size and a checksum. A log is cut into files, its
# [segments](../glossary.ipynb#segment), so that old records can be deleted file by file. Only the
# last one, the *active* segment, grows. To begin a new one is to *roll*.
#
# Here is a live log. Its folder is `orders-0`: a topic can have several logs, its *partitions*, and
# this is number 0. `batch(2, offset=4)` makes the bytes of a batch with the records 4 and 5. Type
# `log.` and press `Tab` to look around.


# %%
def new_log(segment_bytes):
    machine = mk.Simulator(seed=7).server(lambda: mk.Node("broker-1"))
    config = kafka.Config(log_segment_bytes=segment_bytes)
    return kafka.segments.Log(machine.node, "orders", 0, config)


log = new_log(segment_bytes=200)
for first in (0, 2, 4):
    log.append(batch(2, offset=first))  # later, try your own: append(log, …)
    sizes = [each.size_bytes for each in log.segments]
    print(f"the log ends at {log.end_offset}, and its files have {sizes} bytes")

# %% [markdown]
# You can watch your function while `check` runs it. `print` works there, and so does a list of your
# own. This function only watches, so the first story refuses it:

# %%
seen = []


def watch(self: Log, batch: bytes) -> None:
    print("the log ends at", self.end_offset, "and gets", read_header(batch))
    seen.append(read_header(batch))


exercise = "B1.1"
check(exercise, watch)

# %%
seen[0].base_offset, seen[0].last_offset, seen[0].size_bytes

# %% [markdown]
# **Goal.** Add `batch` to the log. It already has the right offsets.
#
# **Promise.**
#
# - When `append` has returned, a power failure cannot lose the batch.
# - No segment is larger than its limit, and none is closed while the batch still fits. But an empty
#   segment takes a batch of any size.
# - The log's notes in memory include the batch.
# - Pictures are drawn from *events*. Each batch has an `"append"` event with `base_offset`,
#   `last_offset`, `size_bytes` and `leader_epoch`. Each roll has a `"roll"` event with the new
#   segment's `base_offset`.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `read_header(batch)` | has `base_offset`, `last_offset` and `size_bytes` |
# | `header.partition_leader_epoch` | the event's `leader_epoch`: it counts the changes of leader |
# | `self.segments` | a list; each has `file`, `base_offset` and `size_bytes` |
# | `self.config.log_segment_bytes` | the limit for a segment |
# | `self.open_segment()` | adds an empty segment at the log's end, and returns it |
# | `file.append(data)`, `file.flush()` | write bytes; wait until they are on the disk |
# | `self.remember(header)` | updates the notes: `end_offset`, the last segment's size and index |
# | `self.emit("roll", base_offset=6)` | records an event |


# %%
def append(self: Log, batch: bytes) -> None:
    # your code
    ...


check("B1.1", append)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Decide which file gets the batch before you write it. `self.segments[-1]` is the active segment,
# also after a roll.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Read the header.
# 2. If the active segment is not empty, and the batch would make it larger than the limit, open a
#    new segment, and emit `"roll"`.
# 3. Append the batch to the active segment's file, and flush that file.
# 4. Remember the header, and emit `"append"`.
# </details>

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def append(self, batch):
#     header = read_header(batch)
#     active = self.segments[-1]
#     is_full = active.size_bytes + len(batch) > self.config.log_segment_bytes
#     if is_full and active.size_bytes > 0:
#         active = self.open_segment()
#         self.emit("roll", base_offset=self.end_offset)
#     active.file.append(batch)
#     active.file.flush()
#     self.remember(header)
#     self.emit(
#         "append",
#         base_offset=header.base_offset,
#         last_offset=header.last_offset,
#         size_bytes=header.size_bytes,
#         leader_epoch=header.partition_leader_epoch,
#     )
# ```
# </details>
#
# ## B1.2 · `Segment.position_of`: find an offset
#
# A reader asks for an offset, but a file needs a *position*: a count of bytes from its start.
# Batches differ in size, so no formula gives it. A segment therefore has an
# [index](../glossary.ipynb#index), with an entry about every 4 kB.

# %%
log = new_log(segment_bytes=1_000_000)
for first in range(0, 20, 2):
    log.append(batch(2, offset=first, size=500))  # 1,079 bytes
active = log.segments[-1]
print(*active.index, sep="\n")
{wanted: active.position_of(wanted) for wanted in (0, 1, 2, 11, 20)}

# %% [markdown]
# **Goal.** Return the position of the first batch that has this offset or a later one. If there is
# none, return the segment's size.
#
# **Promise.** That holds for any offset, also for one before this segment. A segment can have a
# gigabyte, but a search reads only a few headers.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `self.index` | a sorted list of pairs `(offset, position)`; the first is for position 0 |
# | `self.headers(position)` | reads the file from that batch on, and yields `(position, header)` |
# | `self.size_bytes` | the size of the segment |
# | `bisect_right(items, x, key=…)` | how many of the sorted items are not greater than `x` |


# %%
def position_of(self: Segment, offset: int) -> int:
    # your code
    ...


check("B1.2", position_of)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The index rarely has your offset, but it has a place shortly before it. And an offset can be in
# the middle of a batch.
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Take the last entry of the index that is not after `offset`. If there is none, take the first.
# 2. Walk through the headers from its position.
# 3. Return the position of the first one whose `last_offset` is at least `offset`.
# 4. After the loop, return `self.size_bytes`.
# </details>

# %%
show_tiny("Segment.position_of", folded=True)

# %% [markdown]
# ## B1.3 · `Log.recover_segment`: keep what is intact
#
# A crash erases the notes in memory. **The files are the only truth.** So at each start,
# `Log.recover` calls your function for each segment. It then cuts off the bytes that you have not
# remembered.
#
# Here, the power has failed while the third batch was written. The picture shows that torn batch
# with a red cross, at byte 162.


# %%
def torn_log():
    log = new_log(segment_bytes=1_000)
    log.append(batch(2, offset=0))
    log.append(batch(2, offset=2))
    log.segments[-1].file.append(batch(2, offset=4)[:70])  # only 70 of its 81 bytes
    return log


SegmentBrowser("orders-0", files=torn_log().node.files, recovery=True, title="A torn batch")

# %%
log = torn_log()
print(*log.segments[-1].headers(0), sep="\n")
log.recover()  # it calls recover_segment
log.end_offset, log.segments[-1].file.size_bytes

# %% [markdown]
# **Goal.** Take the notes of a segment's batches again.
#
# **Promise.** The log keeps every batch before the first one that is torn or damaged, and none from
# there on. Damage does not stop the broker: your function raises nothing.
#
# **You may use**
#
# | name | what it is |
# |---|---|
# | `segment.headers(0)` | as above; raises `CorruptBatch` if a header itself is cut off |
# | `segment.file.read(position, count)` | `count` bytes, or fewer at the end of the file |
# | `check_crc(data, 0, header)` | raises `CorruptBatch` unless `data` is that whole, intact batch |
# | `self.remember(header)` | as above; raises `CorruptBatch` unless the batch is the next one |


# %%
def recover_segment(self: Log, segment: Segment) -> None:
    # your code
    ...


check("B1.3", recover_segment)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# `headers` has listed three batches above, although only two were whole. What does a header prove?
# </details>
#
# <details><summary>Hint 2: the steps</summary>
#
# 1. Walk through the headers from position 0.
# 2. Read each batch's `size_bytes` bytes, and check them. Only then remember the header.
# 3. Put the whole loop into `try`, so that the first `CorruptBatch` ends it.
# </details>

# %%
show_tiny("Log.recover_segment", folded=True)

# %% [markdown]
# It is tempting to remember every header that can be read. But a header comes first in its batch,
# so it often survives when the records do not. Only the checksum shows that the rest is there, and
# unchanged.
#
# ## Your log
#
# This broker uses your `append` and `position_of`, if `check` has accepted them. It never restarts,
# so it does not call `recover_segment`. Append records until the log rolls, and ask for an offset.

# %%
kafka = my_kafka()
print(kafka)
Segments(kafka=kafka)

# %% [markdown]
# ## What the engine and Apache Kafka add
#
# - **They do not flush each batch.** A flush is slow, so by default they rely on copies on other
#   machines.
# - **The index is a file**, and a checkpoint says how far the log is flushed. After a crash, they
#   check only the rest ([engine/log/recovery.py](../../minikafka/engine/log/recovery.py)).
# - **Logs shrink.** Retention deletes old segments
#   ([engine/log/retention.py](../../minikafka/engine/log/retention.py)).
#
# ## Two questions
#
# **1.** Your index is never written to the disk. Why does a crash not matter for it?
#
# <details><summary>Answer</summary>
#
# It has nothing that the log lacks. `remember` builds it again during the recovery. The price is
# time: each start reads the whole log.
# </details>
#
# **2.** The second of three batches is damaged. Why do you drop the third, which is intact?
#
# <details><summary>Answer</summary>
#
# One number, the end offset, must say which records a copy has. With a gap, this copy would claim
# records that it has lost. A log that is only shorter can get the rest from another copy.
# </details>
#
# Read all of [tiny/segments.py](../../minikafka/tiny/segments.py) when you have finished.
#
# **Next:** [B2 · The broker: many requests, one thread](2_broker.ipynb)
