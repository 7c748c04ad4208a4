"""Code that the producer, consumer and admin share to find the cluster and send it requests.

    facade.py       the public side of a client: blocking calls on its state machine
    waiting.py      how one method serves both blocking clients and programs
    node.py         the state machine, which finds the brokers and sends requests to them
    connections.py  connections, versions, requests and responses; servers use them too
    peers.py        requests from a server to other cluster nodes
    metadata.py     the cached brokers, topics and partition leaders
    coordinator.py  group coordinator lookup
    trouble.py      warnings about unreachable brokers and missing topics
    config.py       the configs that every client has
    arguments.py    argument checks

`producer/`, `consumer/` and `admin/` each subclass `ClientNode` and `Facade`.
"""
