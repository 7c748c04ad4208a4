"""The metadata log, the quorum that replicates it, and the controller that writes it.

image.py            the state that results from all records so far

controller.py       a method for each request, which returns its decision as records
cluster.py          ... the state and configs that decisions are based on
topics.py           ... creating topics, with placement.py: assigning replicas to brokers
partitions.py       ... changing the ISR, the leader or the replicas, with elections.py
brokers.py          ... broker registration, fencing and shutdown
features.py         ... feature levels
configs.py          ... changing configs, and quotas.py: changing quotas

raft.py             roles and elections in a quorum of one or more nodes
leader.py           ... the leader, with followers.py: the progress of the other nodes
follower.py         ... followers and observers
reconfiguration.py  ... adding and removing voters
delivery.py         ... passing committed records to the controller and the broker
replicated_log.py   a node's log, with snapshots.py, voters.py and quorum_state.py
"""
