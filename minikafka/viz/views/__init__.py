"""The nine views. Each shows one idea in plain words; view.py says how they work.

overview/ leads a reader to them, and pipelines/ draws a model instead of a run.
In a large run, things get thinner, and then a view chooses a part.

- `Offsets`: up to 24 partitions, with the readers that are furthest behind. In a log
  of more than 120 records, neighbours of one colour are put together; the counts stay exact.
- `Segments`: the log that has lost the most, or else has the most files. All
  its files are on a ruler, and up to 4 have a row.
- `Batching`: a producer in trouble, or else the busiest. 12 batches are enlarged.
- `Fetching`: one consumer's fetches, from one broker at a time. Of many, a few are
  enlarged.
- `Groups`: the group with the most changes; 24 partitions and 12 members.
- `Replication`: the first refused or lost write, or the one at a change of the ISR, or
  else the last. If the run has gone on after it, the picture has the last state.
- `Election`: the last election, among at most 5 voters.
- `Failover`: the partition that has lost a record, or else one with a failed replica.
- `Cluster`: 6 brokers and 6 partitions of one cluster, those in trouble and the fullest first, and
  one group for each partition. It replays the last 8 faults and repairs, and at most 16 changes.

A long key or value is shortened. A JSON object may lose its field names, as in `{kim, 2}`. Binary
data looks like `0x00ff`.

- `Batching` and `Fetching` draw a long pause shorter, and mark it with `//`. Clients with different
  settings need different `client_id`s.
- `Replication` and `Failover` draw at most 5 replicas.
- `Segments` stops before a compaction; use `Compaction` for that.
"""
