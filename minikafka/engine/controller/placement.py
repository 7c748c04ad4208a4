"""Chooses the brokers for the replicas of new partitions.

      racks    a: 1 4   b: 2 5   c: 3            in a ring, alternating racks: 1 2 3 4 5

      t-0      1 2 3        the leader (first) advances by one for each partition,
      t-1      2 3 4        so leadership is spread evenly;
      t-2      3 4 5        the others follow it in the ring, each in a rack
      t-3      4 5 3        that has no replica yet, if there is such a rack
      t-4      5 1 3
      t-5      1 3 5        next round: a new shift, so other brokers share the load

A rack is a group of machines that fail together, because they share power, a switch or a data
centre. With replicas in as many racks as possible, a partition survives the loss of one. Placement
starts at a random position in the ring, so that single-partition topics do not all end up on the
first broker.

Fenced brokers get replicas only if there are too few other brokers, and never lead. Brokers that
are shutting down, and those whose directories are all cordoned (KIP-1066), get none. See Kafka's
StripedReplicaPlacer.

Differs: replicas are placed in a ring of brokers, which spreads a topic's leaders evenly. Kafka
cycles through the racks and shuffles them after a while, which does so only on average.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from random import Random

from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import RegisterBrokerRecord


def place(
    brokers: Iterable[RegisterBrokerRecord], partitions: int, replicas: int, random: Random
) -> list[list[int]]:
    """The replicas of each partition, its preferred leader first.

    Raises KafkaError INVALID_REPLICATION_FACTOR if there are not enough brokers.
    """
    usable = {each.broker_id: each for each in brokers if _is_usable(each)}
    if replicas > len(usable):
        raise _refused(
            replicas,
            f"The target replication factor of {replicas} cannot be reached because only "
            f"{len(usable)} broker(s) are registered.",
        )
    ring = _ring(each for each in usable.values() if not each.fenced)
    fenced = _ring(each for each in usable.values() if each.fenced)
    if not ring:
        raise _refused(replicas, "All brokers are currently fenced.")
    start = random.randrange(len(ring)) if len(ring) > 1 else 0
    racks = {broker_id: each.rack for broker_id, each in usable.items()}
    placed = []
    for index in range(partitions):
        at = (start + index) % len(ring)
        others = ring[at + 1 :] + ring[:at]
        shift = index // len(ring) % max(1, len(others))
        chosen = _spread(ring[at], others[shift:] + others[:shift] + fenced, replicas, racks)
        placed.append(chosen)
    return placed


def _is_usable(broker: RegisterBrokerRecord) -> bool:
    cordoned = broker.cordoned_log_dirs or ()
    is_cordoned = bool(cordoned) and set(broker.log_dirs) <= set(cordoned)
    return not (broker.in_controlled_shutdown or is_cordoned)


def _ring(brokers: Iterable[RegisterBrokerRecord]) -> list[int]:
    """Order broker ids: the first of each rack, then the second of each rack, and so on."""
    by_rack: dict[str, list[int]] = {}
    for broker in sorted(brokers, key=lambda each: (each.rack or "", each.broker_id)):
        by_rack.setdefault(broker.rack or "", []).append(broker.broker_id)
    rounds = max(map(len, by_rack.values()), default=0)
    return [rack[turn] for turn in range(rounds) for rack in by_rack.values() if turn < len(rack)]


def _spread(
    leader: int, others: list[int], replicas: int, racks: dict[int, str | None]
) -> list[int]:
    """Start with the leader, and keep adding the first of `others` from the least used racks."""
    chosen, used = [leader], Counter([racks[leader]])
    while len(chosen) < replicas:
        best = min(others, key=lambda each: used[racks[each]])
        others.remove(best)
        chosen.append(best)
        used[racks[best]] += 1
    return chosen


def _refused(replicas: int, why: str) -> KafkaError:
    return KafkaError(
        ErrorCode.INVALID_REPLICATION_FACTOR,
        f"Unable to replicate the partition {replicas} time(s): {why}",
    )
