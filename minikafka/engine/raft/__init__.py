"""Agreement on one log: the controller quorum (KRaft). Its decisions are in rules/raft.py.

raft.py             roles and elections in a quorum of one or more nodes
state.py            ... what all roles share
leader.py           ... the leader, with followers.py: the progress of the other nodes
follower.py         ... followers and observers
reconfiguration.py  ... adding and removing voters
delivery.py         ... passing committed records to the controller and the broker
replicated_log.py   a node's log, with snapshots.py, voters.py and quorum_state.py
"""
