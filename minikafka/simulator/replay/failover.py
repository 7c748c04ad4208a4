"""Refuses a run that ends while a failover is still deciding which records are lost.

      leader     0 1 2 3 4     isolated, but it has acknowledged 3 and 4
      follower   0 1 2         the next leader

Until the election, the leader's log has every record, so a count would find no loss.
"""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil

from minikafka.node import MS
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.outages import Outages
from minikafka.simulator.account.sends import Write
from minikafka.simulator.simulator import Simulator
from minikafka.trace import trace_of

ELECTION_MS = 3_000
"""A failover takes this much longer if the node was also the active controller."""


def longest_ms(sim: Simulator, name: str, default: int) -> int:
    """The highest value of a config among the nodes. A reader's own node may lack the config."""
    configs = [getattr(host.node, "config", None) for host in sim.cluster_hosts()]
    return max(getattr(config, name, default) for config in configs)


def failover_ms(sim: Simulator) -> int:
    """How long a failover can take. The controller checks the sessions eight times per timeout."""
    if len(sim.cluster_hosts()) < 2:
        return 0
    return ELECTION_MS + longest_ms(sim, "broker_session_timeout_ms", 9_000) * 9 // 8


def open_failovers(sim: Simulator) -> Iterator[tuple[Partition, int]]:
    """Each partition that has no leader but may still get one, with the seconds that may take."""
    account = account_of(trace_of(sim))
    outages = Outages(account.history)
    for partition, intervals in outages.by_partition.items():
        if intervals and outages.lacks_leader(partition, account.last):
            left_ms = failover_ms(sim) - (sim.now - intervals[-1][0]) / MS
            if left_ms > 0:
                yield partition, ceil(left_ms / 1_000)


def require_outcome(sim: Simulator) -> None:
    """Raise ValueError if a failover that has begun may still lose acknowledged records."""
    account = account_of(trace_of(sim))
    for partition, left_s in open_failovers(sim):
        writes = account.writes.by_partition.get(partition, [])
        if count := sum(each.count for each in writes if _is_at_risk(each, account.last)):
            raise ValueError(
                f"the story ends during the failover of {partition.name}, which may still lose "
                f"{count} of its acknowledged records; let it run {left_s} s longer"
            )


def _is_at_risk(write: Write, last: int) -> bool:
    """Whether a replica that may be elected lacks an acknowledged batch."""
    if write.outcome != "acknowledged" or not write.is_binding or write.lost is not None:
        return False
    if not write.kept:
        return write.acks == 0 and not write.appends  # it is still on its way
    logs = (write.partition.logs[name] for name in write.partition.decided_isr.at(last))
    return any(all(log.batch_with(it.base, last) is not it for it in write.kept) for log in logs)
