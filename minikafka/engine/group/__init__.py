"""The group coordinator divides partitions among consumers and stores their offsets.

coordinator.py       runs requests on a group's shard; ../coordinator/ has the mechanism
shard.py             the groups in one __consumer_offsets partition
offsets.py           the committed offsets
commits.py           batches each turn's offset commits
records.py           the __consumer_offsets records, in Kafka's formats
config.py            group configs
classic.py           a classic group, in which a member assigns the partitions
  classic_member.py    one of its members
consumer.py          a consumer group (KIP-848), in which the coordinator assigns them:
  subscriptions.py     its topics
  regex.py             regular expressions that cannot stall the broker
  assignors.py         each member's target assignment
  reconciliation.py    how a member moves towards its target
  consumer_records.py  its records
migration.py         how a running group switches protocols
"""
