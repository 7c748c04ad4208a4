"""The controller, which writes the metadata log. Its decisions are in rules/failover.py.

controller.py  a method for each request, which returns its decision as records
topics.py      ... creating topics, with placement.py: assigning replicas to brokers
partitions.py  ... changing the ISR, the leader or the replicas, with elections.py
brokers.py     ... broker registration, fencing and shutdown
features.py    ... feature levels
configs.py     ... changing configs, and quotas.py: changing quotas
"""
