"""One broker: a state machine that serves requests.

broker.py      the state machine: start, receive, poll, stop
member.py      a broker or controller in a cluster
api_table.py   one row per API: its versions, listeners and handler
apis/          the request handlers
purgatory.py   requests that wait for records or for replication
sessions.py    the state behind incremental fetches
settings/      the broker's configs, and how clients see them
storage/       the node and cluster that own the data directory
"""
