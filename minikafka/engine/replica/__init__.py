"""Replication: the replicas of a partition, and which of its records are committed.

partition.py   one replica: its log and its high watermark
manager.py     all partitions on this broker, and the periodic maintenance of their logs
leadership.py  the leader's view of its followers; isr_changes.py sends its ISR proposals
fetcher.py     copies the leader's records to a follower; throttle.py limits the rate
decisions.py   state that changes only through the records in a log
"""
