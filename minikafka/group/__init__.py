"""The group coordinator: it divides partitions among consumers, and stores their offsets.

coordinator.py       which broker coordinates a group
shard.py             the groups of one partition of __consumer_offsets, and how they are loaded
offsets.py           the committed offsets
commits.py           batches the offset commits of one turn
records.py           the records of __consumer_offsets, in Kafka's formats
config.py            the configs of groups
classic.py           a group of the classic protocol, in which a member assigns the partitions
  classic_member.py    one of its members
consumer.py          a group of the consumer protocol (KIP-848), in which the coordinator does it:
  subscriptions.py     its topics
  regex.py             regular expressions that cannot stall the broker
  assignors.py         the target of each member
  reconciliation.py    the steps of a member towards its target
  consumer_records.py  its records
migration.py         how a running group changes from one protocol to the other
"""
