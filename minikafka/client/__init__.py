"""Code that the producer, consumer and admin share to find the cluster and send it requests.

    facade.py       the public side of a client: blocking calls on its state machine
    node.py         the state machine, which finds the brokers and sends requests to them
    connections.py  connections, versions, requests and responses; servers use them too
    peers.py        requests of a server to other nodes of its cluster
    metadata.py     what it knows about the cluster: brokers, topics, and who leads each partition
    coordinator.py  how it finds the coordinator of a group
    trouble.py      its warnings about brokers and topics that it cannot reach
    config.py       the configs that every client has
    arguments.py    checks for the arguments of a program

`producer/`, `consumer/` and `admin/` each subclass `ClientNode` and `Facade`.
"""
