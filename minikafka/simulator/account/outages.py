"""Finds the times in which a partition, or the controllers' quorum, has had no working leader.

A leader does not work while it is down, paused or cut off. One that is cut off still gets requests
from clients, but cannot replicate their records. After a restart, it has to be elected again,
unless it is a stand-alone broker. A leader also stops counting once the controller has replaced
it with nobody, or with a broker that does not run. Internal topics do not count.

The quorum's leader works while it can commit, for which it needs a majority of the voters.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from itertools import batched
from math import inf
from typing import Any

from minikafka.node import Channel, Request
from minikafka.simulator.account import conditions
from minikafka.simulator.account.entries import EXITS
from minikafka.simulator.account.history import History, Partition, cluster_of

CHANGES = {"started", "paused", "resumed", *EXITS, "cut", "healed", "topic_deleted"}
"""The kinds of event that can begin or end an outage, apart from changes of the leader."""


class Outages:
    """The intervals in which partitions have had no working leader, as [start, end] in µs.

    `by_partition` has them for each partition, and `intervals` joins those that overlap. An outage
    that is not over ends at the current time, and `is_open` tells whether there is one.

    `clients` may have the users of each topic. A leader then also does not work while none of them
    can reach it.
    """

    def __init__(self, history: History, clients: Mapping[str, set[str]] | None = None) -> None:
        self._clients = clients or {}
        self.is_open = False
        server_events = history.index.events("quorum_role", "append", "topic_created", "follows")
        self.servers = {event.node for _, event in server_events}  # the brokers and the controllers
        self._in_clusters = {event.node for _, event in history.index.events("quorum_role")}
        partitions = [each for each in history.all_partitions() if not each.name.startswith("__")]
        self.by_partition: dict[Partition, list[list[int]]] = {each: [] for each in partitions}
        self.intervals: list[list[int]] = []
        self._state = conditions.Conditions()
        self._has_quorum: dict[str, bool] = {}  # the answers since the latest fault
        self._read(history, partitions)

    def _read(self, history: History, partitions: list[Partition]) -> None:
        changed: dict[int, list[Partition]] = defaultdict(list)  # whose leader changes, by moment
        by_topic: dict[str, list[Partition]] = defaultdict(list)
        for each in partitions:
            by_topic[each.topic].append(each)
            for moment in *each.takeovers, *dict(each.elected), *dict(each.decided_isr):
                changed[moment].append(each)
        brokers = {name for each in partitions for _, name in (*each.leader, *each.elected)}
        nodes = self.servers.union(brokers, *self._clients.values())
        for moment, event in history.index.events(*CHANGES, "quorum_role"):
            if event.kind == "topic_deleted":
                changed[moment] += by_topic[event.what["topic"]]
            elif event.kind == "quorum_role":
                changed.setdefault(moment, [])
            elif {event.node, event.what.get("to")} & nodes:
                changed[moment] = partitions

        now = history.trace.now
        are_out: set[Partition] = set()
        for moment in sorted(changed):
            event = history.trace.events[moment]
            if event.kind in conditions.CHANGES or event.kind == "quorum_role":
                self._state.on_entry(event.node, event.kind, event.what)
                self._has_quorum.clear()
            was_any = bool(are_out)
            for partition in changed[moment]:
                if not self.lacks_leader(partition, moment):
                    if partition in are_out:
                        are_out.remove(partition)
                        self.by_partition[partition][-1][1] = event.time
                elif partition not in are_out:
                    are_out.add(partition)
                    self.by_partition[partition].append([event.time, now])
            if are_out and not was_any:
                self.intervals.append([event.time, now])
            elif was_any and not are_out:
                self.intervals[-1][1] = event.time
        self.is_open = bool(are_out)

    def lacks_leader(self, partition: Partition, moment: int) -> bool:
        """Whether a partition has no working leader at this moment.

        One that does not exist, or has not had a leader yet, does not count. Only the latest faults
        are kept, so other files may ask only about the run's last moment.
        """
        leader = partition.leader.at(moment)
        if self._state.is_halted(leader) or self._is_out_of_reach(leader, partition.topic):
            return True
        if not leader or (len(partition.logs) == 1 and leader not in self._in_clusters):
            return False
        elected = partition.elected.at(moment)
        is_deposed = partition.elected.since(moment) >= 0 and not elected
        if is_deposed or self._state.is_halted(elected):
            return True
        return partition.has_restarted.at(moment) or self._is_cut_off(partition, leader, moment)

    def _is_out_of_reach(self, leader: str, topic: str) -> bool:
        state = self._state
        if not state.cuts:
            return False
        started = (each for each in self._clients.get(topic, ()) if each in state.programs)
        running = [each for each in started if state.faults.get(each) != "down"]
        return bool(running) and all(state.is_cut(leader, each) for each in running)

    def _is_cut_off(self, partition: Partition, leader: str, moment: int) -> bool:
        """Whether cuts keep a leader from its in-sync followers.

        One follower is enough if the leader cannot ask the controllers to remove it. If only the
        followers have lost the controllers, the fault is theirs, like the death of a follower.
        """
        if not self._state.cuts:
            return False
        in_sync = partition.decided_isr.at(moment) or partition.logs
        followers = [each for each in in_sync if each != leader]
        cut = [each for each in followers if self._state.is_cut(leader, each)]
        if not self._reaches_quorum(leader):
            return bool(cut)
        return cut == followers and any(map(self._reaches_quorum, cut))

    def _reaches_quorum(self, server: str) -> bool:
        """Whether its links to most voters are whole. Without voters, each other server counts."""
        if server not in self._has_quorum:
            cluster, state = cluster_of(server), self._state
            voters = [name for name, is_voter in state.servers[cluster].items() if is_voter]
            voters = voters or [each for each in self.servers if cluster_of(each) == cluster]
            reached = sum(not state.is_cut(server, each) for each in voters)
            self._has_quorum[server] = 2 * reached > len(voters)
        return self._has_quorum[server]


def seconds_without_quorum(history: History) -> float:
    """The time without a working leader since the first election, or inf if that still lasts."""
    state = conditions.Conditions()
    roles: dict[str, dict[str, Any]] = {}  # the latest `quorum_role` of each node that is not down
    removals: dict[Channel, int] = {}  # the voter that an administrator has asked to remove

    def can_commit(cluster: str, epoch: int, leader: str) -> bool:
        voters = [name for name, is_voter in state.servers[cluster].items() if is_voter]
        running = [name for name in voters if name in roles and not state.is_halted(name)]
        reached = [it for it in running if not state.is_cut(leader, it)]
        followers = [it for it in reached if roles[it]["epoch"] <= epoch]
        is_leading = leader in followers and roles[leader]["role"] == "Leader"
        return is_leading and 2 * len(followers) > len(voters)

    changes: list[int] = []  # the times at which an outage begins and ends, in turn
    for _, event in history.index.events(*conditions.CHANGES, "quorum_role", "RemoveRaftVoter"):
        time, node, kind, _, what = event
        if isinstance(what, dict):
            state.on_entry(node, kind, what)
        elif isinstance(what, Request):
            removals[what.channel] = what.body.voter_id
        elif not what.body.error_code:
            servers = state.servers[cluster_of(what.channel.server)]
            servers |= {it: False for it in servers if it.endswith(f"-{removals[what.channel]}")}
        if kind == "quorum_role" and "epoch" in what:
            roles[node] = what
        elif state.faults.get(node) == "down":
            roles.pop(node, None)
        is_out = not all(can_commit(cluster, *it) for cluster, it in state.controllers.items())
        if is_out != len(changes) % 2:
            changes.append(time)
    if len(changes) % 2:
        return inf
    return seconds_in([[*pair] for pair in batched(changes, 2, strict=True)])


def seconds_in(intervals: list[list[int]]) -> float:
    """The total length in seconds of intervals that are given in µs."""
    total_us = sum(until - since for since, until in intervals)
    return round(total_us / 1e6, 3)
