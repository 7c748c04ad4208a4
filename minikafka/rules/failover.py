"""Failover: when a node counts as dead, and which replica takes over its partitions.

      broker 1 is silent ─► the controller fences it ─► it leaves every ISR ─► another one leads

A leader must have every committed record, or those records are lost. The controller sees no logs,
so it keeps two lists of replicas that are known to be complete: the ISR, and the *eligible leader
replicas* (KIP-966).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence


def max_silence_ms(timeout_ms: int, is_gone: bool) -> float:
    """How long a node may be silent before it counts as dead.

    The controller asks this about brokers (`broker.session.timeout.ms`), and the voters ask it
    about their leader (`controller.quorum.fetch.timeout.ms`). A silent node may only be slow or cut
    off, so it gets time. Kafka treats a killed node in the same way, and so does minikafka.

    Only with `fast.failover.enable` do the nodes find out that a process `is_gone`, because its
    address refuses connections. Such a node is silent too, so the shorter limit applies.

    >>> max_silence_ms(9_000, is_gone=False), max_silence_ms(9_000, is_gone=True)
    (9000, 0)

    Without it: with too short a limit, every pause causes an election. With too long a limit,
    partitions have no leader for that long.
    In Kafka: `BrokerHeartbeatTracker` and `FollowerState`. Both always wait for the timeout.
    """
    return 0 if is_gone else timeout_ms


def eligible_replicas(
    eligible: Collection[int],
    old_isr: Collection[int],
    isr: Collection[int],
    min_isr: int,
    lost_data: int | None,
) -> Collection[int]:
    """The replicas outside of the ISR that still have every committed record (KIP-966).

    Nothing is committed while the ISR is smaller than `min.insync.replicas`. A replica that leaves
    then misses nothing, and stays eligible until the ISR is large enough again.

    >>> eligible_replicas([], old_isr=[1, 2], isr=[1], min_isr=2, lost_data=None)
    [2]

    `lost_data` is a broker that has returned from an unclean shutdown. Its log may be too short.
    Every kill is unclean, for Kafka and in the simulator. On real disks, minikafka trusts a killed
    broker whose machine has stayed up.

    >>> eligible_replicas([1, 2], old_isr=[], isr=[], min_isr=2, lost_data=1)
    [2]

    Without it: only the last replica standing may lead. If it has lost records in a power failure,
    the other replicas truncate their complete logs to match.
    In Kafka: `PartitionChangeBuilder.maybePopulateTargetElr`.
    """
    if len(isr) >= min_isr:
        return []
    return sorted({*eligible, *old_isr} - {*isr, lost_data})


def next_leader(
    preferences: Sequence[int],
    alive: Collection[int],
    isr: Collection[int],
    eligible: Collection[int],
    last_leader: int | None,
    allows_unclean: bool,
) -> int | None:
    """The replica that leads a partition from now on; None leaves it offline.

    `preferences` are its replicas, the most wanted first. Normally that is the current leader,
    followed by the others in the order of their assignment.

    >>> next_leader([1, 2, 3], [2, 3], isr=[3], eligible=[], last_leader=None, allows_unclean=False)
    3

    If no complete replica is alive, Kafka waits for one. With `unclean.leader.election.enable`, it
    takes any replica instead: the partition is available, but records can be lost.

    >>> next_leader([1, 2, 3], [2], isr=[], eligible=[1], last_leader=1, allows_unclean=True)
    2

    Without it: a leader that is behind makes the others delete committed records.
    In Kafka: `PartitionChangeBuilder.electLeader`.
    """
    candidates = [replica for replica in preferences if replica in alive]
    complete = isr or eligible
    for replica in candidates:
        if replica in complete:
            return replica
    if not complete and last_leader in candidates:
        return last_leader  # all may have lost records, and this one probably the fewest
    return candidates[0] if allows_unclean and candidates else None
