"""Checks that a cluster loses nothing when its brokers fail in turn while clients keep running.

      round   what happens                        clients meanwhile (numbered_records.py)
      0       the leader of t-0 is killed         an idempotent producer writes with acks=all,
      1       the active controller is killed     two members of a group read and commit
      2       the group's coordinator is killed
      …       the broker is restarted, and the next round waits until all replicas are in sync

Three conditions must hold. Otherwise the program fails and reports the round:

- Every acknowledged record is in the log exactly once, and in order for its key. The group and a
  new consumer both check this, and the three replicas' files are compared.
- No committed offset is lost. A member leaves and another joins in each round, so the group has to
  resume from its committed offsets.
- The clients recover without help.

The program also measures recovery times: until each partition has a live leader, until each has
acknowledged a new record and had an offset committed, and until a topic can be created. Every node
is both broker and controller, so killing the active controller also kills partition leaders, and
the controller has to be replaced first.

`FAULTS` lists the faults. The same test can run against an Apache Kafka cluster.
"""

from __future__ import annotations

import os
import resource
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from bench import wall_clock
from bench.bare_connection import Line
from bench.broker import APACHE, OURS, short
from bench.cluster_servers import Cluster, Kind, MinikafkaNode, fast_apache_node
from bench.numbered_records import (
    GROUP,
    PARTITIONS,
    PATIENCE_S,
    TOPIC,
    Ledger,
    Member,
    Since,
    Writer,
    create_group,
    read_all,
)
from bench.servers import Server
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.group.coordinator import java_hash
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic

OFFSETS = "__consumer_offsets"
LARGEST_FILE_BYTES = 4096
POLL_S = 0.002
Figures = dict[str, float]

MEASURES = {
    "led_s": "all partitions have leaders",
    "written_s": "all partitions acknowledge writes",
    "committed_s": "offsets are committed",
    "decided_s": "a topic can be created",
}


class ClockedNode(MinikafkaNode):
    """One of our brokers on a machine whose clock can be set forward."""

    def command(self) -> list[str]:
        python, _, _, *rest = super().command()
        return [python, "-P", wall_clock.__file__, *rest]


# --- faults -----------------------------------------------------------------------------------
class Fault(NamedTuple):
    """`victims` chooses the brokers. `inject` applies the fault to each; `repair` undoes it."""

    text: str
    victims: Callable[[Trial], Sequence[int]]
    inject: Callable[[Server], None] = Server.kill
    repair: Callable[[Server], None] = Server.start
    lasts_s: float = 0.0  # the minimum duration
    has_successors: bool = True  # other brokers take over the victims' roles
    serves_all: bool = True  # clients are served before the fault is undone


def fill_disk(server: Server) -> None:
    """Simulate a full disk: writes that extend this process's files fail."""
    limit = LARGEST_FILE_BYTES, LARGEST_FILE_BYTES
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, limit)


def restart(server: Server) -> None:
    server.kill()
    server.start()


def advance_clock(server: Server) -> None:
    os.kill(server.pid, signal.SIGUSR1)


PAUSE = (Server.pause, Server.go_on, 12.0, True, False)
"""The pause outlasts the 9 s broker session timeout. Requests to the paused broker wait."""
JUMP = (advance_clock, restart, 2.0, False)
"""A broker checks the clock once a second."""

FAULTS = {
    "leader": Fault("the leader of a partition is killed", lambda trial: [trial.leader]),
    "controller": Fault("the active controller is killed", lambda trial: [trial.controller]),
    "coordinator": Fault("the group's coordinator is killed", lambda trial: [trial.coordinator]),
    "two": Fault(
        "two of three brokers are killed",
        lambda trial: [trial.leader, trial.controller],
        has_successors=False,
        serves_all=False,
    ),
    "cluster": Fault(
        "all brokers are killed",
        lambda trial: list(trial.cluster.nodes),
        has_successors=False,
        serves_all=False,
    ),
    "paused-leader": Fault("a leader pauses for 12 s", lambda trial: [trial.leader], *PAUSE),
    "paused-controller": Fault(
        "the active controller pauses for 12 s", lambda trial: [trial.controller], *PAUSE
    ),
    "disk": Fault("a leader's disk is full", lambda trial: [trial.leader], fill_disk, restart),
    "clock": Fault("a leader's clock jumps by an hour", lambda trial: [trial.leader], *JUMP),
    "controller-clock": Fault(
        "the active controller's clock jumps by an hour", lambda trial: [trial.controller], *JUMP
    ),
}
KILLS = ("leader", "controller", "coordinator")
CLOCKS = ("clock", "controller-clock")


# --- the program ------------------------------------------------------------------------------
@dataclass(frozen=True, slots=True)
class Plan:
    """The number of rounds and the faults to cycle through. `apache` also tests Apache Kafka."""

    rounds: int = 12
    faults: Sequence[str] = KILLS
    apache: bool = False

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return self.rounds * (2 if self.apache else 1)


class Violation(RuntimeError):
    """The cluster has violated a guarantee."""


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run all rounds. If a check fails, raises Violation and keeps the brokers' files."""
    ours = ClockedNode if set(plan.faults) & set(CLOCKS) else MinikafkaNode
    results: dict[str, Any] = {"plan": asdict(plan)}
    kinds: dict[str, Kind] = {OURS: ours, APACHE: fast_apache_node}
    for name, kind in kinds.items():
        if name == APACHE and not plan.apache:
            continue
        place = Path(tempfile.mkdtemp(prefix="minikafka-failover-"))
        try:
            with Cluster(place, [kind] * 3) as cluster:
                results[name] = Trial(cluster).play(plan, advance)
            check_replicas(cluster)
        except Violation as error:
            raise Violation(f"{error}\nThe brokers' files are in {place}") from error
        shutil.rmtree(place)
    return results


class Trial:
    """A cluster, its clients and their observations."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster: Cluster = cluster
        self.admin = Admin(cluster.address)
        self.ledger = Ledger()
        self.committed_again = Since()
        self.number = 0  # the current round

    def play(self, plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
        """Run all rounds, then the final checks."""
        self.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])
        create_group(self.cluster.address)
        self.writer = Writer(self.cluster.address, self.ledger.wrong)
        self.members = [self._join(), self._join()]
        self.writer.start()
        try:
            rounds = self._play_rounds(plan, advance)
        except Exception:  # the clients' threads would keep the caller's process busy
            self.writer.abandon()
            for member in self.members:
                member.end()
            raise
        return {"acknowledged": self.writer.acknowledged, "rounds": rounds}

    def _play_rounds(self, plan: Plan, advance: Callable[[], object]) -> list[tuple[str, Figures]]:
        rounds: list[tuple[str, Figures]] = []
        with self.admin, ThreadPoolExecutor() as pool:
            self._settle()
            for self.number in range(plan.rounds):
                fault = plan.faults[self.number % len(plan.faults)]
                try:
                    rounds.append((fault, self._play_one(FAULTS[fault], pool)))
                except Violation as error:
                    raise Violation(f"round {self.number} ({fault}): {error}") from error
                advance()
            self._finish()
        return rounds

    def _play_one(self, fault: Fault, pool: ThreadPoolExecutor) -> Figures:
        numbers = list(dict.fromkeys(fault.victims(self)))
        victims = [self.cluster.nodes[number] for number in numbers]
        witness = next(node for node in self.cluster.nodes.values() if node is not victims[0])
        figures: Figures = {}
        start_s = self._begin()
        for victim in victims:
            fault.inject(victim)
        if fault.has_successors:
            decided = pool.submit(until_decided, witness, f"round-{self.number}", start_s)
            figures["led_s"] = until_led(witness, numbers[0], start_s)
        time.sleep(max(0.0, start_s + fault.lasts_s - time.perf_counter()))
        if not fault.has_successors:  # the fault may not have taken effect until now
            self._begin()
        if fault.serves_all:
            self._await_clients()
        list(pool.map(fault.repair, victims))
        self._await_clients()
        if fault.has_successors:
            figures["decided_s"] = decided.result()
        figures["written_s"] = self.writer.again.longest_s
        figures["committed_s"] = self.committed_again.longest_s
        self._settle()
        return figures

    def _begin(self) -> float:
        """Start timing client recovery. Returns the start time."""
        self.committed_again.restart()
        self.writer.again.restart()
        return self.writer.again.start_s

    # --- clients ---
    def _join(self) -> Member:
        member = Member(self.cluster.address, self.ledger, self.committed_again)
        member.start()
        return member

    def _await_clients(self) -> None:
        """Wait until all partitions accept records and offset commits again."""
        self.until(lambda: self.writer.again.is_over, "some partitions accepted no records")
        self.until(lambda: self.committed_again.is_over, "the group did not commit")

    def _settle(self) -> None:
        """Wait until the cluster has fully recovered, then replace one member of the group."""
        self.until(self._is_in_sync, "some replicas stayed out of sync")
        self.until(lambda: self.admin.elect_leaders() == [], "leaders were not elected")
        # librdkafka sends LeaveGroup only once, so the members must know their new coordinator.
        # The first commits may still reach the old one.
        for _ in range(2):
            self._begin()
            self._await_clients()
        self.members.append(self._join())
        self.members.pop(0).end()
        self.until(self._is_settled, "the group was not stable")

    def _is_in_sync(self) -> bool:
        topics = self.admin.describe_topics([TOPIC, OFFSETS]).values()
        return all(len(each.in_sync_replicas) == 3 for topic in topics for each in topic.partitions)

    def _is_settled(self) -> bool:
        """Whether the group has its two members, and no third one that is about to leave.

        If the coordinator changed before that member left, the new coordinator would wait for the
        session to expire.
        """
        group = self.admin.describe_consumer_groups([GROUP])[GROUP]
        return group.state == "Stable" and len(group.members) == 2

    def _finish(self) -> None:
        """Read all written records, both with the group and with a new consumer."""
        self.writer.end()
        count = self.writer.count
        self.until(
            lambda: set(self.ledger.counts.values()) == {count},
            f"the group has read {self.ledger.counts} of {count} records",
        )
        for member in self.members:
            member.end()
        self.until(self._has_offsets, f"offsets were missing from: {self.ledger.committed}")
        self.ledger.wrong += read_all(self.cluster.address).wrong
        self._check()

    def _has_offsets(self) -> bool:
        """Whether all committed offsets are stored. A former coordinator may return stale ones."""
        kept = self.admin.list_consumer_group_offsets(GROUP)
        offsets = {partition.partition: each.offset for partition, each in kept.items()}
        return all(
            offsets.get(partition, -1) >= offset
            for partition, offset in self.ledger.committed.items()
        )

    def until(self, condition: Callable[[], object], message: str) -> None:
        """Wait until a condition holds."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            self._check()
            with suppress(KafkaError):  # no broker may be available
                if condition():
                    return
            if time.monotonic() > deadline:
                raise Violation(f"{message} for {PATIENCE_S:.0f} s")
            time.sleep(POLL_S)

    def _check(self) -> None:
        if self.ledger.wrong:
            raise Violation("; ".join(self.ledger.wrong[:5]))

    # --- roles ---
    @property
    def controller(self) -> int:
        """The active controller."""
        return self.admin.describe_quorum().leader

    @property
    def leader(self) -> int:
        """A partition leader that is not the controller. The choice rotates each round."""
        partitions = self.admin.describe_topics([TOPIC])[TOPIC].partitions
        leaders = sorted({each.leader for each in partitions} - {self.controller})
        return leaders[self.number % len(leaders)]

    @property
    def coordinator(self) -> int:
        """The broker that leads the partition with the group's offsets."""
        partitions = self.admin.describe_topics([OFFSETS])[OFFSETS].partitions
        return partitions[abs(java_hash(GROUP)) % len(partitions)].leader


def until_led(server: Server, lost: int, start_s: float) -> float:
    """Seconds until `server` reports a leader other than `lost` for every partition."""
    request = MetadataRequest([MetadataRequestTopic(name=TOPIC)], False)
    with Line(server.address) as line:
        while True:
            response, _ = line.ask(request, 9)
            partitions = response.body.topics[0].partitions
            leaders = {each.leader_id for each in partitions}
            if len(partitions) == PARTITIONS and not leaders & {lost, -1}:
                return time.perf_counter() - start_s
            if time.perf_counter() - start_s > PATIENCE_S:
                raise Violation(f"no new leaders: {leaders}, and broker {lost} is down")
            time.sleep(POLL_S)


def until_decided(server: Server, name: str, start_s: float) -> float:
    """Seconds until a topic can be created through a surviving broker."""
    request = CreateTopicsRequest([CreatableTopic(name, 1, 1, [], [])], timeout_ms=5_000)
    done = {ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS}  # a response can be lost
    while True:
        with suppress(OSError), Line(server.address) as line:
            response, _ = line.ask(request, 5)
            if response.body.topics[0].error_code in done:
                return time.perf_counter() - start_s
        if time.perf_counter() - start_s > PATIENCE_S:
            raise Violation(f"topic {name} could not be created")
        time.sleep(POLL_S)


def check_replicas(cluster: Cluster) -> None:
    """Each partition's log must be the same on all brokers, byte for byte."""
    for partition in range(PARTITIONS):
        logs = {
            node: b"".join(
                file.read_bytes()
                for file in sorted((server.data / f"{TOPIC}-{partition}").glob("*.log"))
            )
            for node, server in cluster.nodes.items()
        }
        if len(set(logs.values())) != 1:
            sizes = {node: len(log) for node, log in logs.items()}
            raise Violation(f"the replicas of {TOPIC}-{partition} differ; their sizes: {sizes}")


# --- the report -------------------------------------------------------------------------------
def report(results: dict[str, Any]) -> str:
    """The recovery times for each fault, and a summary of the checks."""
    names = [name for name in (OURS, APACHE) if name in results]
    heading = {OURS: "minikafka", APACHE: "Apache Kafka"}
    lines = [
        f"{'seconds until …: median (longest)':44}" + "".join(f"{heading[n]:>20}" for n in names)
    ]
    for fault in dict.fromkeys(results["plan"]["faults"]):
        columns = {name: results_for(results[name]["rounds"], fault) for name in names}
        if not any(columns.values()):
            continue
        lines.append(FAULTS[fault].text)
        for measure, title in MEASURES.items():
            cells = [columns[name].get(measure) for name in names]
            if any(cells):
                lines.append(f"  {title:42}" + "".join(f"{cell(each):>20}" for each in cells))
    for name in names:
        result = results[name]
        lines.append(
            f"{heading[name]}: {len(result['rounds'])} rounds, {result['acknowledged']:,} records "
            "acknowledged; each is in the log once and in order, and no committed offset was lost"
        )
    return "\n".join(lines)


def results_for(
    rounds: Sequence[tuple[str, Mapping[str, float]]], fault: str
) -> dict[str, list[float]]:
    """The results for one fault, by metric."""
    found: dict[str, list[float]] = {}
    for name, figures in rounds:
        if name == fault:
            for measure, value in figures.items():
                found.setdefault(measure, []).append(value)
    return found


def cell(values: list[float] | None) -> str:
    """`0.071 (0.12)`."""
    return f"{short(median(values))} ({short(max(values))})" if values else "-"
