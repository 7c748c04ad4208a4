"""The state of a whole cluster at one moment, as cluster.js draws it.

    past.py: any moment of a run ──┐
                                   ├─► Snapshot ─► words.py, cluster.js
    live.py: the present moment ───┘

The picture derives all movement from the difference between two snapshots. A replay and a live
view therefore differ only in where their snapshots come from. Nodes have their names, such as
"broker-1".
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from minikafka.node import MS
from minikafka.simulator.account.history import Timeline
from minikafka.simulator.replay.stories import rack_of

RECENT_US = 10_000 * MS  # for so long, a replica says that it has deleted records
DEAD = ("killed", "crashed", "stopped")
FAULTS = (*DEAD, "paused")
"""The kinds of event after which a node does not run. "started" and "resumed" end that."""
SILENT = ("killed", "crashed", "paused")
"""The faults of a client. It is no fault for a client to stop."""


@dataclass
class Replica:
    """One partition's log on one broker."""

    start: int  # the log start offset
    end: int  # the log end offset
    shared: int  # the leader's log has the same records below this offset, and none of the later
    is_in_sync: bool
    is_deposed: bool = False  # its broker still acts as the leader, but another one is elected
    truncated: int = 0  # how many records it has deleted so far, because a leader lacked them
    deleted: int = 0  # those of them that it has deleted within RECENT_US


@dataclass
class Reader:
    """The consumer that reads a partition."""

    name: str  # "" while its group has given the partition to nobody
    group: str  # "" for a consumer without a group
    offset: int | None  # its position, or else its group's committed offset, if either is known
    is_active: bool = True  # otherwise it is dead or paused, and still owns the partition
    colour: int = 0  # see viz/kit/colour_assignment.py
    is_committed: bool = False  # `offset` is the committed one
    is_closed: bool = False  # it is not active, because it has ended normally
    source: str = ""  # the broker from which it fetches


@dataclass
class Row:
    """A partition, with its replicas and its clients."""

    topic: str
    name: str  # such as "orders-0"
    leader: str  # the controller's choice, or "" if it has none
    high_watermark: int
    replicas: dict[str, Replica]  # by broker, in the order of the assignment
    min_isr: int = 1  # min.insync.replicas
    moving_to: list[str] = field(default_factory=list)  # the target of a running reassignment
    adding: list[str] = field(default_factory=list)  # those in `moving_to` whose replica is new
    producers: list[str] = field(default_factory=list)  # those that have written to it so far
    targets: list[str] = field(default_factory=list)  # the brokers to which they write
    reader: Reader | None = None
    groups: list[str] = field(default_factory=list)  # all that read it now
    has_silent_producers: bool = False  # each of them is killed or paused
    is_busy: bool = False  # a live view has seen a write in the last seconds

    @property
    def lag(self) -> int:
        if self.reader is None or self.reader.offset is None:
            return 0
        return max(0, self.high_watermark - self.reader.offset)

    @property
    def is_under_min_isr(self) -> bool:
        in_sync = sum(it.is_in_sync for it in self.replicas.values())
        return bool(self.leader) and in_sync < min(self.min_isr, len(self.replicas))

    @property
    def has_diverged(self) -> bool:
        """Whether a replica has records that the leader lacks, or has just deleted some."""
        return any(it.deleted or it.shared < it.end for it in self.replicas.values())


@dataclass
class Broker:
    fault: str  # one of FAULTS, "cut off", "partly cut off", "starting", "stopping", or ""
    replicas: int  # how many it has, including those of the rows that are left out
    leaders: int  # how many of them lead
    rack: str = ""


@dataclass
class Snapshot:
    time: int  # in µs
    brokers: dict[str, Broker]
    rows: list[Row]
    idle: list[Reader]  # the members of the rows' groups that have no partition
    cuts: list[tuple[str, str]]  # the cut directions between brokers, controllers and clients
    lost: int  # how many acknowledged records are known to be lost
    controllers: dict[str, str]  # the fault of each dedicated controller that has one
    voters: int  # how many controllers there are, including the brokers that are controllers too
    together: int  # the most running controllers that one of them can reach, including itself

    @property
    def has_majority(self) -> bool:
        return not self.voters or self.together > self.voters // 2


class MinIsr:
    """The `min.insync.replicas` of each topic, from the events of one cluster's nodes."""

    def __init__(self) -> None:
        self._values: dict[str, Timeline[int]] = defaultdict(partial(Timeline, 0))
        """By topic. The topic "" stands for the cluster, and 0 for no value."""

    def on_event(self, moment: int, kind: str, what: Mapping[str, Any]) -> None:
        if kind == "topic_deleted":
            self._values[what["topic"]].set(moment, 0)
        elif kind == "config_changed" and what["config"] == "min.insync.replicas":
            self._values[what["resource"]].set(moment, int(what["value"] or 0))

    def at(self, moment: int, topic: str) -> int:
        return self._values[topic].at(moment) or self._values[""].at(moment) or 1


def nodes_of(
    hosts: Iterable[Any],
    faults: Mapping[str, str],
    rows: list[Row],
    cuts: Collection[tuple[str, str]],
) -> dict[str, Any]:
    """A snapshot's fields about its nodes. `faults` has each node's state, without cuts.

    A cut has two ends. If one end is cut off from all other nodes, the other end has no fault.
    A broker is "starting" from a restart until it is in service again, and "stopping" while it
    hands over its partitions before a clean shutdown.
    """
    unreachable = {
        node: {other for other in faults if (node, other) in cuts or (other, node) in cuts}
        for node in faults
    }
    isolated = {node for node in faults if 0 < len(unreachable[node]) == len(faults) - 1}
    replicas = Counter(broker for row in rows for broker in row.replicas)
    leaders = Counter(row.leader for row in rows)
    engines = [host for host in hosts if host._is_engine and host.name in faults]
    racks = {host.name: rack_of(host) or "" for host in engines}
    brokers = {}
    controllers = {}
    for node, fault in faults.items():
        if fault not in FAULTS and node in isolated:
            fault = "cut off"
        elif fault not in FAULTS and unreachable[node] - isolated:
            fault = "partly cut off"
        if "controller-" not in node:
            brokers[node] = Broker(fault, replicas[node], leaders[node], racks.get(node, ""))
        elif fault:
            controllers[node] = fault

    memberships = {host.name: getattr(host.node, "membership", None) for host in engines}
    voters = [node for node, it in memberships.items() if it and it.listeners]
    running = {node for node in voters if faults[node] not in FAULTS}
    together = max((len(running - unreachable[node]) for node in running), default=0)
    return {
        "brokers": brokers,
        "controllers": controllers,
        "voters": len(voters),
        "together": together,
    }
