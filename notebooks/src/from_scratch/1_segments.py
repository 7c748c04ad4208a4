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
# The shop sells tea, cake, soup, pie, bun and jam, and the broker acknowledges all six. But this
# log never waits for the disk, and then the power fails. Run the two collapsed cells. What is left?

# %% jupyter={"source_hidden": true}
# The shop, and the names that your functions use
from bisect import bisect_right
from contextlib import suppress

import minikafka as mk
from minikafka.lab import ask, check, my_kafka, show_map, show_tiny
from minikafka.lab.build_kafka import batch, whose_functions
from minikafka.record.batch import check_crc, read_header
from minikafka.record.errors import CorruptBatch
from minikafka.tiny.segments import Log, Segment
from minikafka.viz import SegmentBrowser, Segments


def power_fails(kafka):
    sim = mk.Simulator(seed=2)
    (broker,) = kafka.cluster(sim, brokers=1, parts=[])
    shop = sim.producer(client_id="shop")
    for order in b"tea", b"cake", b"soup", b"pie", b"bun", b"jam":
        shop.send("orders", order).result()
    broker.crash(torn=True)
    broker.restart()
    sim.run(100)
    return sim


# %% jupyter={"source_hidden": true}
# The run, with a log that never waits for the disk
class NeverFlushed:
    def __init__(self, file):
        self.file = file

    def __getattr__(self, name):
        return getattr(self.file, name)

    def flush(self):
        if "orders" not in self.file.path:  # the broker must still know its topics
            self.file.flush()


careless = my_kafka(quiet=True)
careless.segments.Segment = lambda file, offset: Segment(NeverFlushed(file), offset)
Segments(power_fails(careless), title="Acknowledged orders are gone")

# %% [markdown]
# **You need:** chapter [02](../02_segments_and_indexes.ipynb), and Python 3.14 or newer. You should
# know classes, exceptions, comprehensions and `lambda`, but B2 teaches `async` and `await`.
# **Time:** 50 minutes.
#
# In eight lessons, you write 27 functions of a tiny Kafka. At the end of B8, you can export it, but
# that needs JupyterLab, because the website cannot save a folder. So if you want that, work in
# JupyterLab from the start: what you write on the website stays in your browser.
#
# **In each task, write the simplest version, read what the check says, and only then read on.**
# `check` runs your function as a method of its class, in short stories. If you add a `print`, it
# shows what each call has printed in the story that fails. An accepted function is stored, and
# replaces ours in `my_kafka()`.
#
# Kafka relies on other copies to save the pie, the bun and the jam. The tiny Kafka also waits for
# its disk, with `file.flush()`, which is the chapter's *fsync*.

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
# ## Task 1 · `Log.append`: store a batch
#
# You get the bytes of a batch, which already has the right offsets. When you return, it must be in
# the log, and safe from a power failure. Segments must become as full as their limit allows.
#
# The pictures are drawn from *events*. Each new segment needs a `"roll"` event, and each batch an
# `"append"` event with `base_offset`, `last_offset`, `size_bytes` and `leader_epoch`.
#
# | you may use | what it is |
# |---|---|
# | `read_header(batch)` | its `header`, with those four; the last is `partition_leader_epoch` |
# | `self.segments` | a list, never empty; each has `file`, `base_offset` and `size_bytes` |
# | `self.config.log_segment_bytes` | a segment's limit |
# | `self.open_segment()` | adds and returns a segment that begins at `self.end_offset` |
# | `file.append(data)`, `file.flush()` | as above |
# | `self.remember(header)` | updates `end_offset`, and the last segment's size and index |
# | `self.emit("roll", base_offset=6)` | records an event |


# %%
def append(self: Log, batch: bytes) -> None:
    # your code
    ...


check("Log.append", append)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# Which file gets the batch? And what if the batch does not even fit into an empty one?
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

# %% [markdown]
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def append(self, batch):
#     header = read_header(batch)
#     if self.segments[-1].size_bytes + len(batch) > self.config.log_segment_bytes:
#         self.emit("roll", base_offset=self.open_segment().base_offset)
#     self.segments[-1].file.append(batch)
#     self.segments[-1].file.flush()
#     self.remember(header)
#     self.emit(
#         "append",
#         base_offset=header.base_offset,
#         last_offset=header.last_offset,
#         size_bytes=header.size_bytes,
#         leader_epoch=header.partition_leader_epoch,
#     )
# ```
#
# > not yet: the log has rolled although its segment was still empty.
# >
# > The story: The first batch is larger than a whole segment.
# </details>
#
# A batch can be larger than the limit. If the active segment is empty, a roll does not help,
# because the new file would have the same name, and no more room. So in the tiny Kafka, an empty
# segment takes any batch.

# %% [markdown]
# ## Task 2 · `Segment.position_of`: find an offset
#
# Return the *position*, in bytes, of the first batch that has this offset or a later one. If there
# is none, return `self.size_bytes`. The search must be quick in any segment.
#
# | you may use | what it is |
# |---|---|
# | `self.headers(position)` | reads from that batch on, and yields `(position, header)` |
# | `self.index` | sorted pairs `(base_offset, position)`, beginning with position 0 |
# | `bisect_right(items, x, key=…)` | how many of the sorted items are at most `x` |


# %%
def position_of(self: Segment, offset: int) -> int:
    # your code
    ...


check("Segment.position_of", position_of)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# The index rarely has your offset, so which entry is a safe place to begin? And what if the offset
# is in the middle of a batch?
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def position_of(self, offset):
#     for position, header in self.headers(0):
#         if header.last_offset >= offset:
#             return position
#     return self.size_bytes
# ```
#
# > not yet: finding 190 takes 96 reads. Start at the index.
# >
# > The story: A segment has 100 batches of about 1 kB, and an entry in its index for every fourth.
# </details>
#
# A walk from byte 0 finds the right batch, but most readers want the newest orders, so they would
# wait longest. From the nearest earlier entry of the index, the walk covers only about 4 kB.

# %% [markdown]
# ## Task 3 · `Log.recover_segment`: keep what is intact
#
# A crash erases all that `remember` has noted. So at each start, the log calls your function for
# each segment, and then cuts off whatever you have not remembered. It must keep as much as a reader
# can trust, and damage must not stop the broker.
#
# | you may use | what it is |
# |---|---|
# | `segment.headers(0)` | raises `CorruptBatch` at an incomplete header |
# | `self.remember(header)` | raises it unless the batch begins at `end_offset` |
# | `check_crc(data, 0, header)` | raises it unless the batch `data` matches its checksum |
# | `segment.file.read(position, count)` | up to `count` bytes |


# %%
def recover_segment(self: Log, segment: Segment) -> None:
    # your code
    ...


check("Log.recover_segment", recover_segment)

# %% [markdown]
# <details><summary>Hint 1</summary>
#
# If you can read a header, what does that prove about the records behind it?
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
# ### After your attempt
#
# <details><summary>The obvious version, and its failure</summary>
#
# ```python
# def recover_segment(self, segment):
#     try:
#         for _, header in segment.headers(0):
#             self.remember(header)
#     except CorruptBatch:
#         pass
# ```
#
# > not yet: the last batch has only 80 of its 81 bytes, so the log must end at 6, but it ends at 8.
# >
# > The story: A log has six records. The power fails while the next batch is written.
# </details>
#
# The power can fail before your flush has ended. A header comes first, so it often survives when
# its records do not, as at the red cross below. Only the checksum shows that they are all there,
# and unchanged.

# %% jupyter={"source_hidden": true}
# A file whose third batch has only 70 of its 81 bytes
disk = mk.Simulator(seed=7).server(lambda: mk.Node("broker-1")).files
disk.make_directory("orders-0")
for written in batch(2, offset=0), batch(2, offset=2), batch(2, offset=4)[:70]:
    disk.open(f"orders-0/{0:020}.log").append(written)
SegmentBrowser("orders-0", files=disk, recovery=True, title="A torn batch")

# %% [markdown]
# ## Two questions
#
# **1.** Your index is never written to the disk. Why does a crash not matter for it?
#
# <details><summary>Answer</summary>
#
# It has nothing that the log lacks. `remember` builds it again during the recovery. The price is
# time: each start reads the whole log.
# </details>

# %% [markdown]
# **2.** The second of three batches is damaged. Why do you drop the third, which is intact?
#
# <details><summary>Answer</summary>
#
# One number, the end offset, must say which records a copy has. With a gap, this copy would claim
# records that it has lost. A log that is only shorter can get the rest from another copy.
# </details>
#
# ## Your log
#
# Run this cell to repeat the first run with your functions. To watch your log roll and find an
# offset, run `Segments(kafka=kafka)`.

# %%
kafka = my_kafka(quiet=True)
sim = power_fails(kafka)
whose_functions(kafka, "B1")
Segments(sim, title="All six orders survive")

# %%
show_map("B1")

# %% [markdown]
# <details><summary>What the engine and Apache Kafka add</summary>
#
# - **They do not flush each batch.** A flush is slow, so by default they rely on copies on other
#   machines.
# - **The index is a file**, and a checkpoint says how far the log is flushed. After a crash, they
#   check only the rest ([engine/log/recovery.py](../../minikafka/engine/log/recovery.py)).
# - **Logs shrink.** Retention deletes old segments
#   ([engine/log/retention.py](../../minikafka/engine/log/retention.py)).
#
# To compare, read [tiny/segments.py](../../minikafka/tiny/segments.py).
# </details>

# %% [markdown]
# **Next:** [B2 · The broker: many requests, one thread](2_broker.ipynb)
