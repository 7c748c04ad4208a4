"""One broker: a state machine that serves requests.

broker.py      the state machine: start, receive, poll, stop
member.py      a broker or controller in a cluster
apis/          the request handlers, one file per API
purgatory.py   requests that wait for records or for replication
sessions.py    the state behind incremental fetches
config.py      the broker's configs; described.py shows configs to clients
identity.py    the node and cluster that own the data directory
"""
