"""The eight views. Each shows one idea in plain words; view.py says how they work.

Of a large run, each view chooses a part. **more** opens the instrument in parentheses.

- `Offsets` (`LogStrip`): up to 6 partitions, each with 3 readers.
- `Segments` (`SegmentBrowser`): 4 files of the log that has lost the most, or else has the most
  files.
- `Batching` (`SpaceTime`): 12 batches of a producer in trouble, or else of the busiest.
- `Fetching` (`SpaceTime`): 20 fetches of one consumer from one broker.
- `Groups` (`GroupView`): the last two rebalances of the group with the most changes; 6 partitions
  and 5 members.
- `Replication` (`Theatre`): the first refused or lost write, or the one at a change of the ISR, or
  else the last.
- `Election` (`Theatre`): the last election, among at most 5 voters.
- `Failover` (`Theatre`): the partition that has lost a record, or else one whose leader has failed.

A long key or value is shortened. A JSON object may lose its field names, as in `{kim, 2}`. Binary
data looks like `0x00ff`.

- `Batching` and `Fetching` draw a long pause shorter, and mark it with `//`. Clients with different
  settings need different `client_id`s.
- `Replication` and `Failover` draw at most 5 replicas and 5 offsets. For your own run, the theatre
  behind a view cannot fork; use `Theatre(sim)`.
- `Segments` stops before a compaction; use `Compaction` for that. For your own run, **more** needs
  the kernel, and reads the simulator as it is then.
"""
