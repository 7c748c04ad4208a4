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
# # 10 · Compaction: a log that remembers keys
#
# A café writes every price change to a topic, with the product as the key. Deleting old records
# would lose every price that has not changed lately. A **compacted** topic keeps the last record
# for each key.
#
# The cells build on each other. On the website, **Run this chapter here** runs them all. To start
# further down in JupyterLab, select a cell and choose **Run ▸ Run All Above Selected Cell** first.

# %%
import minikafka as mk
from minikafka.lab import predict, reveal
from minikafka.viz import Compaction

compacted = {"cleanup.policy": "compact", "segment.ms": 35_000, "min.cleanable.dirty.ratio": 0}


def cafe(configs: dict) -> tuple[mk.Simulator, mk.Producer]:
    sim = mk.Simulator(seed=10)
    sim.broker(log_cleaner_backoff_ms=1_000)
    sim.admin().create_topics([mk.NewTopic("prices", configs=configs)])
    return sim, sim.producer(client_id="office", enable_idempotence=False)


def write(sim: mk.Simulator, office: mk.Producer, changes: str) -> None:
    """Send one change every 10 s, so that a segment holds four records."""
    for change in changes.split():
        product, _, price = change.encode().partition(b"=")
        office.send("prices", key=product, value=price or None).result()
        sim.run(10_000)


sim, office = cafe(compacted)
write(sim, office, "tea=3 jam=2 tea=4 bun=1 jam=3 tea=5 pie=6 tea=6 bun=2 tea=7 pie=5 tea=8 jam=4")
Compaction(sim.trace, "prices", at="record_discarded", settings="`cleanup.policy` = compact")

# %% [markdown]
# This is one partition, drawn with a row for each key. Drag the slider to the start and press
# **play**. Watch the *table* column: an append changes it, but a removal never does.
#
# The broker's **cleaner** removes records in three steps:
#
# 1. The cleaner reads the **dirty** records, which it has not seen before. It notes the last offset
#    of each key in its **offset map**.
# 2. It copies the closed segments. It skips a record if the map has a higher offset for its key.
# 3. It replaces the old segments with the copy.
#
# **After this chapter you can**
#
# - say which records a compacted topic keeps, and build a table from them,
# - delete a key, and say how a consumer can miss the deletion,
# - choose how often the cleaner runs.
#
# ## One record per key?
#
# The price of tea changes ten times. A segment holds four records. Then the cleaner has an hour to
# run.

# %%
predict("10.a", "How many records does a new consumer read?", [1, 2, 3, 10])

# %%
sim, office = cafe(compacted)
write(sim, office, "tea=0 tea=1 tea=2 tea=3 tea=4 tea=5 tea=6 tea=7 tea=8 tea=9")
sim.run(3_600_000)
only_tea = Compaction(sim.trace, "prices", title="Why is more than one record left?")


def read(consumer: mk.Consumer) -> list:
    """All records from the consumer's position to the end of the log."""
    records = []
    while more := consumer.poll(1_000):
        records += more
    return records


consumer = sim.consumer(auto_offset_reset="earliest")
consumer.assign([("prices", 0)])
reveal("10.a", len(read(consumer)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# **3.** The cleaner does not read the *active* segment, which has offsets 8 and 9, so it keeps
# offset 7. Waiting does not help: a segment closes only when another record arrives.
# </details>

# %% jupyter={"outputs_hidden": true}
only_tea

# %% [markdown]
# A consumer must therefore expect older records for a key, too. Now one asks for offset 2, which
# the cleaner has removed.

# %%
predict("10.b", "What does it get first?", ["an error", "offset 2", "offset 7", "offset 9"])

# %%
consumer.seek(("prices", 0), 2)
reveal("10.b", f"offset {read(consumer)[0].offset}")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# **Offset 7**, the next record that exists. Records keep their offsets, so every position that a
# consumer has stored stays valid. But the offsets now have gaps: the difference between two offsets
# no longer tells you the number of records.
# </details>
#
# ## Deleting a key
#
# The café stops selling jam. It writes a **tombstone**: a record with the key `jam` and the value
# `None`. The tombstone replaces the older prices, and tells consumers to delete the key.
#
# Tombstones must eventually be removed too, or the log would keep every key that ever existed. The
# cleaner keeps a tombstone for `delete.retention.ms` after it first sees it. The default is a day.
# Here it is 30 s.
#
# The price board is a consumer. It reads that jam costs 2, and is then switched off for 100 s.
# Meanwhile the café deletes jam. Then the board resumes from its old position and reads the rest.

# %%
predict("10.c", "What does the board show for jam?", ["nothing", "2", "an error"])

# %%
sim, office = cafe(compacted | {"delete.retention.ms": 30_000})
write(sim, office, "tea=3 jam=2 bun=1")
board = sim.consumer(client_id="board", auto_offset_reset="earliest")
board.assign([("prices", 0)])
seen = read(board)
board.pause([("prices", 0)])
sim.run(1_000)  # let its last fetch finish

write(sim, office, "tea=4 jam= tea=5 bun=2 tea=6 bun=3 tea=7 bun=4 tea=8 bun=5")
board.resume([("prices", 0)])
seen += read(board)
shown = {record.key: record.value for record in seen}
reveal("10.c", (shown[b"jam"] or b"nothing").decode())

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# **2**, forever. One cleaner pass removed the price, and the next one removed the tombstone. The
# board saw only a gap, and gaps are normal, so it got no error.
# </details>

# %% jupyter={"outputs_hidden": true}
Compaction(
    sim.trace, "prices", title="Is the board right?", settings="`delete.retention.ms` = 30 s"
)

# %% [markdown]
# Step back to see the tombstone disappear. Then set `delete.retention.ms` to `300_000`, and run the
# two cells again. A consumer that falls further behind than `delete.retention.ms` must discard its
# table, and read the topic from the beginning.
#
# ## How often should the cleaner run?
#
# Each pass copies the clean part again, so the cleaner waits until the dirty part makes up more
# than `min.cleanable.dirty.ratio` of the bytes in the closed segments. Until now, this ratio has
# been 0. Here are 400 changes to 20 products, with three ratios:

# %%
print("ratio   cleanings   bytes copied   most records stored")
for ratio in (0.1, 0.5, 0.9):
    sim, office = cafe(compacted | {"min.cleanable.dirty.ratio": ratio})
    write(sim, office, " ".join(f"product-{number % 20}=5" for number in range(400)))
    copied = sum(event.what["size_bytes"] for event in sim.trace.of("segments_swapped"))
    stored = most = 0
    for event in sim.trace.of("append", "cleaned"):
        if event.what["topic"] == "prices":
            stored += 1 if event.kind == "append" else -event.what["removed_records"]
            most = max(most, stored)
    print(f"{ratio:5} {len(sim.trace.of('cleaned')):11} {copied:14,} {most:21}")

# %% [markdown]
# A low ratio saves space but takes more work. With the default of 0.5, the log grows to about twice
# the size of its table. Two more configs set time limits:
#
# | config | effect | default |
# |---|---|---|
# | `min.compaction.lag.ms` | newer records are kept, so fast consumers see every change | 0 |
# | `max.compaction.lag.ms` | older records force a segment roll and a cleaner pass | no limit |
#
# With `cleanup.policy=compact,delete`, retention deletes old segments as well, with all their keys.
#
# ## A crash during compaction
#
# The cleaner never changes a file. Kill the broker while the cleaner makes its copy:

# %%
sim, office = cafe(compacted)
(broker,) = sim.broker_hosts()


def show(when: str) -> None:
    names = [name for name in broker.files.list("prices-0") if ".log" in name]
    sizes = [f"…{name[18:]} ({len(broker.files.read(f'prices-0/{name}'))} B)" for name in names]
    print(f"{when:10}", "  ".join(sizes))


write(sim, office, "tea=1 tea=2 tea=3 tea=4")
office.send("prices", key=b"tea", value=b"5")
sim.run_until(lambda: bool(sim.trace.of("record_discarded")), 60_000)
broker.kill()
show("killed")
broker.restart()
show("restarted")
sim.run(2_000)
show("2 s later")

# %% [markdown]
# The broker removes the `.cleaned` file when it starts, and the cleaner begins again. When a copy
# is safely on disk, the cleaner renames it to `.swap`, and only then deletes the old segments. A
# broker that finds a `.swap` file completes the replacement.
#
# In a cluster, each replica cleans its own log, and only below the high watermark. A record that
# may still be truncated must not replace a committed one.
#
# You have already used a compacted topic: `__consumer_offsets` stores the last committed offset for
# each group and partition.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · From a log to a table
#
# A log is a list of `(offset, key, value)`. Return the current price of each product that the café
# still sells. The cleaner may already have removed some records.


# %%
def table(log: list[tuple]) -> dict:
    return {key: value for offset, key, value in log}


check("10.1", table)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def table(log: list[tuple]) -> dict:
#     last = {key: value for offset, key, value in log}
#     return {key: value for key, value in last.items() if value is not None}
# ```
#
# A tombstone may be the only record for its key. Also note that a price of 0 is not a tombstone.
# </details>
#
# ### 2 · Write the rule: clean
#
# The cleaner asks this rule about each record. `latest_offset` is from the offset map.
# `is_past_horizon` says that the batch's `delete.retention.ms` has passed. No record here is
# aborted. The check runs the engine with your rule, and shows you any harm that it does.


# %%
def compaction_reason(offset, latest_offset, is_aborted, is_tombstone, is_past_horizon):
    """A reason to remove the record, or None to keep it."""
    return "tombstone" if is_tombstone else None


check("10.2", rule=compaction_reason)

# %%
show_rule("compaction_reason", folded=True)

# %% [markdown]
# ### 3 · Goal: forget a customer
#
# A large topic holds customer addresses and gets one small change per minute. Ada asks to be
# deleted, so the café writes a tombstone. Choose topic configs that meet these requirements:
#
# - After 10 minutes, no consumer can read her address.
# - After 30 minutes, a consumer still gets the tombstone.
# - After 60 minutes, the tombstone is gone, too.
# - All other customers keep their addresses.

# %%
configs = {"cleanup.policy": "compact"}

check("10.3", configs)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# configs = {
#     "cleanup.policy": "compact",
#     "max.compaction.lag.ms": 5 * 60_000,
#     "delete.retention.ms": 35 * 60_000,
# }
# ```
#
# A short `segment.ms` alone is not enough, because a few changes do not reach the dirty ratio of a
# large topic. It does work if you combine it with a ratio of 0. Both solutions rely on the steady
# trickle of changes: without new records, no segment is closed and the cleaner never starts.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **The configs and the files are the same.** Each broker can read a log that the other has
#   compacted.
# - **Kafka's cleaner has its own threads.** Here it works for about 2 ms at a time, between
#   requests.
# - **Segments are larger.** By default, both brokers close a segment after 1 GiB or a week, so a
#   small topic is not compacted in its first week.
# - **The offset map has a limit** in both: about five million keys. A log with more dirty keys
#   needs several passes.
#
# ## Summary
#
# A compacted topic keeps at least the last record for each key, so a consumer can build a table
# from it. Records keep their offsets and their order. The cleaner copies closed segments when
# enough of their data is dirty. A tombstone deletes a key, and consumers have `delete.retention.ms`
# to read it.
#
# **That was the last chapter of the course.** The others go further, and you can choose among them
# on the [contents page](index.ipynb).
#
# **Next:** [11 · The laboratory: search, measure, and rerun old bugs](11_the_laboratory.ipynb)
