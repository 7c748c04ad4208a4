"""The alarms that Kafka's operators watch, under Kafka's names.

      replicas 1 2 3, min.insync.replicas=2

      leader 1, ISR 1 2 3    healthy
      leader 1, ISR 1 2      UnderReplicatedPartitions
      leader 1, ISR 1        UnderReplicatedPartitions and UnderMinIsrPartitionCount: no acks=all
      no leader              OfflinePartitionsCount

Leaders report the first two alarms, so an offline partition raises neither of them. The metrics
endpoint and `minikafka watch` both use these definitions.

The counters of changes can disagree:

- As in Kafka, the metric for shrinks counts only those that a leader has proposed. It stays at 0
  when the controller removes a dead broker from the ISRs. `watch` counts both kinds.
- Apache Kafka's counters can be lower than minikafka's: a leader there does not count a change if
  the new metadata reaches it before the controller's response.
- `watch` counts ISR changes and unclean elections by comparing its rounds. It starts at 0, and
  misses a change that is undone within half a second.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple


class Alarm(NamedTuple):
    """`metric` is the name that the usual rules of Prometheus's JMX exporter derive from `name`."""

    name: str
    metric: str
    meaning: str


_BROKER = "kafka_server_replicamanager"
_CONTROLLER = "kafka_controller_kafkacontroller"

UNDER_REPLICATED = Alarm(
    "UnderReplicatedPartitions",
    f"{_BROKER}_underreplicatedpartitions",
    "Partitions with a replica that is out of sync.",
)
UNDER_MIN_ISR = Alarm(
    "UnderMinIsrPartitionCount",
    f"{_BROKER}_underminisrpartitioncount",
    "Partitions that refuse acks=all, because too few replicas are in sync.",
)
OFFLINE = Alarm(
    "OfflinePartitionsCount",
    f"{_CONTROLLER}_offlinepartitionscount",
    "Partitions without a leader.",
)
ACTIVE_CONTROLLERS = Alarm(
    "ActiveControllerCount",
    f"{_CONTROLLER}_activecontrollercount",
    "Active controllers. A cluster needs exactly one.",
)
ISR_SHRINKS = Alarm("IsrShrinks", f"{_BROKER}_isrshrinks_total", "Times that an ISR has shrunk.")
ISR_EXPANDS = Alarm("IsrExpands", f"{_BROKER}_isrexpands_total", "Times that an ISR has grown.")
UNCLEAN_ELECTIONS = Alarm(
    "UncleanLeaderElections",
    "kafka_controller_controllerstats_uncleanleaderelections_total",
    "Elections of a leader that may lack committed records.",
)
LAG = Alarm(
    "ConsumerLag",
    "kafka_consumergroup_lag",  # Kafka's brokers do not report it; this is kafka_exporter's name
    "Offsets between a group's committed offset and the high watermark.",
)

OF_PARTITIONS = (OFFLINE, UNDER_MIN_ISR, UNDER_REPLICATED)
"""The alarms that count partitions, the worst first."""
COUNTERS = (ISR_SHRINKS, ISR_EXPANDS, UNCLEAN_ELECTIONS)
ALARMS = (*OF_PARTITIONS, ACTIVE_CONTROLLERS, *COUNTERS, LAG)


def raised_by(
    has_leader: bool, replica_count: int, isr_count: int, min_isr: int, adding_count: int = 0
) -> list[Alarm]:
    """The alarms that count this partition, the worst first.

    The replicas that a reassignment is adding do not make it under-replicated (KIP-352).
    """
    if not has_leader:
        return [OFFLINE]
    needed = {
        UNDER_MIN_ISR: min(min_isr, replica_count),
        UNDER_REPLICATED: replica_count - adding_count,
    }
    return [alarm for alarm, count in needed.items() if isr_count < count]


def isr_changes(old: Collection[int], new: Collection[int], leader: int) -> list[Alarm]:
    """The counters that a change of the ISR increases. A new leader is not an expansion."""
    is_changed = {ISR_SHRINKS: {*old} - {*new}, ISR_EXPANDS: {*new} - {*old} - {leader}}
    return [alarm for alarm, replicas in is_changed.items() if replicas]


def lag(high_watermark: int, committed_offset: int) -> int:
    """Never negative, although a commit may be newer than the high watermark that was read."""
    return max(0, high_watermark - committed_offset)
