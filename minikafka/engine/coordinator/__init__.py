"""What the group coordinator and the transaction coordinator have in common.

Each keeps its state in a compacted topic. The leader of a partition coordinates the keys in it.

coordinator.py   which broker coordinates a key, and how its requests reach a shard
context.py       what the shards of one coordinator share
shard.py         one partition: how it is loaded and written, and when a response may be sent
"""
