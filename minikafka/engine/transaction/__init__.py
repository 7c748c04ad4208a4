"""The transaction coordinator decides whether a producer's writes count (rules/transactions.py).

coordinator.py   its shards and its timers; ../coordinator/ has the mechanism
shard.py         the transactional ids in one __transaction_state partition, and their transitions
records.py       the records of __transaction_state, in Kafka's format
requests.py      the requests between coordinators and partition leaders
config.py        the broker's configs for transactions

A partition's side is in ../log/transactions.py, and a producer's in ../producer/transactions.py.
"""
