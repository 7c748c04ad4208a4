"""What would happen to a real cluster? Each broker and each rack loses power in a simulated copy.

    write a record ─► power fails ─► write and read, until it works ─► power returns ─► read
                                      └ how long did that take?                  └ is it there?

Each partition with a replica on the failed nodes gets these probes, with `acks=all`. Partitions
with the same replicas and configs behave alike, so one of them stands for all.

Not done: two failures at once, and replicas that lag when the failure comes. Unclean elections lose
records only then, so they are reported from the config.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.admin import Admin
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from minikafka.lab.experiments.tracebacks import with_short_traceback
from minikafka.simulator.simulator import Simulator
from minikafka.simulator.snapshot import FAILURE_CONFIGS, Snapshot, TopicLayout

if TYPE_CHECKING:
    from minikafka.viz import Theatre

STEP_MS = 100
PATIENT: dict[str, Any] = {"delivery_timeout_ms": 1 << 30, "max_block_ms": 1 << 30, "linger_ms": 0}
OLD, LAST, NEW = b"old", b"last", b"new"
"""The records: one long before the failure, one just before it, and one after it."""


class Outcome(NamedTuple):
    """How long writes and reads were unavailable. `inf` means until the failed nodes returned."""

    no_writes_ms: float = 0
    no_reads_ms: float = 0
    loses_records: bool = False

    @property
    def is_weak(self) -> bool:
        return self.loses_records or inf in self

    def __str__(self) -> str:
        if not self.is_weak:
            return f"writes pause for {self[0] / 1_000:.1f} s, reads for {self[1] / 1_000:.1f} s"
        facts = ["refuses writes"] * (self[0] == inf) + ["is unreadable"] * (self[1] == inf)
        harm = [f"{' and '.join(facts)} until the power returns"] * bool(facts)
        return ", and ".join(harm + ["can lose acknowledged records"] * self.loses_records)


class Weakness(NamedTuple):
    """A weakness and the setting that causes it. `topic` is None if it is cluster-wide."""

    topic: str | None
    harm: str
    setting: str
    reason: str


def _lines(findings: Iterable[Weakness]) -> list[str]:
    """Topics with the same weakness share an entry."""
    topics: dict[tuple[str, ...], list[str]] = {}
    for finding in findings:
        topics.setdefault(finding[1:], []).append(finding.topic or "the cluster")
    return [
        f"  ✗ {', '.join(names)}: {harm}\n      {setting}: {reason}"
        for (harm, setting, reason), names in topics.items()
    ]


@dataclass(frozen=True)
class Case:
    """The result of one simulated failure, such as the loss of a broker or a rack.

    `outcomes` maps each topic to the worst results among its partitions, which are zero if no
    partition was affected.
    """

    name: str
    nodes: tuple[int, ...]
    outcomes: Mapping[str, Outcome]
    findings: tuple[Weakness, ...]
    snapshot: Snapshot
    shown: TopicPartition | None

    def __repr__(self) -> str:
        lines = [f"{self.name} fails", *_lines(self.findings)]
        if paused := {t: it for t, it in self.outcomes.items() if any(it) and not it.is_weak}:
            which = ", ".join(paused) if len(paused) <= 3 else f"{len(paused)} topics"
            lines.append(f"  ✓ {which}: {_worst(paused.values())}")
        return "\n".join(lines if len(lines) > 1 else [*lines, "  ✓ no topic is affected"])

    def theatre(self, **options: Any) -> Theatre:
        """Open this failure in the `Theatre` widget, showing the worst-affected partition.

        `options` are passed to `Theatre`.
        """
        from minikafka.viz import Theatre

        if self.shown is None:
            raise ValueError(f"{self.name} has no replica, so there is nothing to show")
        name, number = self.shown
        topic = self.snapshot.topics[name]
        name = name.lstrip("_.") or "topic"  # a client cannot write to an internal topic
        layout = TopicLayout(topic.replicas[: number + 1], _failure_configs(topic))
        story = partial(
            _drill, replace(self.snapshot, topics={name: layout}), self.nodes, first=number
        )
        options.setdefault("title", f"{self.name} loses power")
        theatre = Theatre(story, partitions=[f"{name}-{number}"], **options)
        theatre.call = f"rehearse(snapshot)[{self.name!r}].theatre(seed={theatre.sim.seed}"
        return theatre


@dataclass(frozen=True)
class Rehearsal:
    """The result of `rehearse`, with one case for each simulated failure.

    Look up a case by name, as in `rehearsal["broker 1"]` or `rehearsal["rack a"]`.
    """

    snapshot: Snapshot
    cases: tuple[Case, ...]
    risks: tuple[Weakness, ...]
    """Weaknesses that only matter after a second fault, which is not simulated."""

    @property
    def findings(self) -> list[Weakness]:
        return [*(finding for case in self.cases for finding in case.findings), *self.risks]

    @property
    def weak_topics(self) -> list[str]:
        return sorted({finding.topic for finding in self.findings if finding.topic})

    def __getitem__(self, name: str) -> Case:
        name = _case_name(self.snapshot, name)
        return next(case for case in self.cases if case.name == name)

    def __repr__(self) -> str:
        lines = [*map(repr, self.cases)]
        lines += ["after a second fault"] * bool(self.risks) + _lines(self.risks)
        lines += ["", "The times are those of Java clients with the default request.timeout.ms."]
        lines += [f"Not copied: {note}." for note in self.snapshot.not_copied]
        weak = ", ".join(self.weak_topics) or "none"
        lines.append(f"Weak topics: {weak}." if self.findings else "No weakness was found.")
        return "\n".join(lines)


def failures(snapshot: Snapshot) -> dict[str, tuple[int, ...]]:
    """The nodes that fail in each case: each node alone, and each rack."""
    cases: dict[str, tuple[int, ...]]
    cases = {node.name.replace("-", " "): (node.id,) for node in snapshot.nodes}
    racks = sorted({node.rack for node in snapshot.nodes if node.rack})
    for rack in racks:
        name = rack if rack.isprintable() else repr(rack)  # a terminal obeys control characters
        cases[f"rack {name}"] = tuple(node.id for node in snapshot.nodes if node.rack == rack)
    return cases


def _case_name(snapshot: Snapshot, given: str) -> str:
    names = list(failures(snapshot))
    for name in names:
        if given in (name, name.replace(" ", "-", 1)):
            return name
    raise ValueError(f"there is no case {given!r}; choose from {', '.join(names)}")


@with_short_traceback
def rehearse(
    source: Snapshot | Admin | Path | str,
    topics: Iterable[str] = (),
    on_case: Callable[[], object] = lambda: None,
) -> Rehearsal:
    """Simulate a power failure of each node and each rack in a copy of a real cluster.

        print(rehearse("127.0.0.1:9092", topics=["orders"]))

    The result reports how long writes and reads are unavailable in each case, and which topics are
    at risk. The failures happen only in the simulator; the real cluster is never modified.

    - `source`: the cluster's address, an `Admin` client, a `Snapshot`, or the path of a saved
      snapshot (see `Snapshot.of`).
    - `topics`: the topics to copy, if you do not want all of them.
    - `on_case`: a function that is called without arguments after each case.

    The copy can differ from the real cluster:

    - A partition that is being reassigned is copied with its target replicas.
    - A broker that is down is running in the copy, and is reported as a weakness. Apache Kafka
      reports the rack of such a broker only in version 4.0 and later.
    - The copy always uses eligible leader replicas (KIP-966).
    - The times assume a fast network, and clients with Java's defaults. A machine without power is
      silent, so a client that is waiting for it turns to the new leader only after
      `request.timeout.ms` (30 s).
    - The copy may elect a different active controller. A new leader is elected about 4 s later if
      the failed node is the active controller.
    """
    snapshot, cases = Snapshot.of(source, topics), []
    played: dict[tuple[int, ...], Case] = {}  # a rack may have only one node
    for name, nodes in failures(snapshot).items():
        if nodes not in played:
            played[nodes] = rehearse_case(snapshot, name)
        cases.append(replace(played[nodes], name=name))
        on_case()
    unclean = "unclean.leader.election.enable"
    reason = "if the in-sync replicas fail, one that lacks their records becomes the leader"
    risks = [
        Weakness(name, "can lose acknowledged records", unclean, reason)
        for name, topic in snapshot.topics.items()
        if snapshot.setting(name, unclean, "") == "true" and max(map(len, topic.replicas)) > 1
    ]
    if snapshot.down:
        reason = "the cases assume that they run, so a failure today does more harm; restart them"
        risks.append(
            Weakness(None, "is already degraded", f"brokers {[*snapshot.down]} are down", reason)
        )
    return Rehearsal(snapshot, tuple(cases), tuple(risks))


def _failure_configs(topic: TopicLayout) -> dict[str, str]:
    return {name: topic.configs[name] for name in FAILURE_CONFIGS if name in topic.configs}


def rehearse_case(snapshot: Snapshot, name: str) -> Case:
    """Rehearse one failure, such as "broker 1" or "rack a"."""
    name = _case_name(snapshot, name)
    nodes = failures(snapshot)[name]
    kinds: dict[Any, dict[tuple[int, ...], list[TopicPartition]]] = {}
    for topic, layout in snapshot.topics.items():
        for number, replicas in enumerate(layout.replicas):
            if set(replicas) & set(nodes):
                kind = kinds.setdefault((*_failure_configs(layout).items(), len(replicas)), {})
                kind.setdefault(tuple(replicas), []).append(TopicPartition(topic, number))
    stand_ins = {f"t{i}": TopicLayout([*kinds[key]], dict(key[:-1])) for i, key in enumerate(kinds)}
    found = _drill(replace(snapshot, topics=stand_ins), nodes, Simulator(trace=False))
    by_topic: dict[str, dict[TopicPartition, Outcome]] = {topic: {} for topic in snapshot.topics}
    for stand_in, kind in zip(stand_ins, kinds.values(), strict=True):
        for number, partitions in enumerate(kind.values()):
            for tp in partitions:
                by_topic[tp.topic][tp] = found[TopicPartition(stand_in, number)]
    findings, worst = [], {}
    if _quorum_loss(snapshot, nodes):
        harm = "has no controller, so it elects no leaders and changes no topics"
        findings.append(Weakness(None, harm, *_quorum_loss(snapshot, nodes)))
    outcomes = {topic: _worst(results.values()) for topic, results in by_topic.items()}
    for topic, results in by_topic.items():
        if results:
            tp = max(sorted(results), key=lambda tp: results[tp][::-1])
            worst[tp] = results[tp][::-1]
            if outcomes[topic].is_weak:
                findings.append(Weakness(topic, str(outcomes[topic]), *_blame(snapshot, nodes, tp)))
    shown = max(worst, key=lambda tp: worst[tp], default=None)
    return Case(name, nodes, outcomes, tuple(findings), snapshot, shown)


def _worst(outcomes: Iterable[Outcome]) -> Outcome:
    return Outcome(*map(max, zip(Outcome(), *outcomes, strict=True)))


def _quorum_loss(snapshot: Snapshot, nodes: Sequence[int]) -> tuple[str, ...]:
    voters = snapshot.controllers
    lost = len(set(voters) & set(nodes))
    reason = f"{lost} of {len(voters)} controllers fail together, and a majority must remain"
    return ("controller.quorum.voters", reason) if 2 * lost >= len(voters) else ()


def _blame(snapshot: Snapshot, nodes: Sequence[int], tp: TopicPartition) -> tuple[str, ...]:
    """The setting that made a partition weak, and the reason."""
    replicas = snapshot.topics[tp.topic].replicas[tp.partition]
    count, left = len(replicas), len(set(replicas) - set(nodes))
    min_isr = int(snapshot.setting(tp.topic, "min.insync.replicas", "1"))
    if count == 1:
        return "replication.factor", f"{tp} has only one replica"
    if left and min_isr >= count:
        return "min.insync.replicas", f"it is {min_isr}, so {tp} needs all its {count} replicas"
    if left < min_isr:
        lost = f"{count - left} of its {count}" if left else "all its"
        return "broker.rack", f"{tp} has {lost} replicas in this rack; reassign it"
    return _quorum_loss(snapshot, nodes) or ("no single setting", f"open {tp} in the theatre")


def _drill(
    snapshot: Snapshot, nodes: Sequence[int], sim: Simulator, first: int = 0
) -> dict[TopicPartition, Outcome]:
    """Let the nodes lose power, and measure each topic's partitions from `first` on."""
    topics = snapshot.topics
    partitions = [
        TopicPartition(t, n) for t in topics for n in range(first, len(topics[t].replicas))
    ]
    if not partitions:
        return {}
    hosts = sim.cluster_like(snapshot).hosts
    writers = _writers(sim, snapshot, nodes, partitions)
    reader = sim.consumer(client_id="reader", auto_offset_reset="earliest")
    reader.beginning_offsets(partitions)  # so that it knows the leaders, as a running client does
    for value, pause_ms in (OLD, 1_000), (LAST, 0):
        for tp in partitions:
            writers[tp].send(tp.topic, value, partition=tp.partition)
        for writer in writers.values():
            writer.flush()
        sim.run(pause_ms)
    node = hosts[0].node
    quorum = node.quorum.config
    patience_ms = 2 * node.static.broker_session_timeout_ms
    patience_ms += 3 * quorum.controller_quorum_fetch_timeout_ms
    patience_ms += 6 * quorum.controller_quorum_election_timeout_ms  # votes can split
    patience_ms += 2 * reader.config.request_timeout_ms  # it may try another silent node next
    failed = [host for host in hosts if host.node.static.node_id in nodes]
    for host in failed:
        host.crash()

    writes = {tp: writers[tp].send(tp.topic, NEW, partition=tp.partition) for tp in partitions}
    reader.assign(partitions)
    seen: dict[TopicPartition, set[bytes | None]] = {tp: set() for tp in partitions}
    write_ms, read_ms = dict.fromkeys(partitions, inf), dict.fromkeys(partitions, inf)
    for ms in range(STEP_MS, patience_ms, STEP_MS):
        _read(sim, reader, seen)
        for tp, write in writes.items():
            if write.done() and not write.error():
                write_ms[tp] = min(write_ms[tp], ms)
            if seen[tp]:
                read_ms[tp] = min(read_ms[tp], ms)
        if inf not in (*write_ms.values(), *read_ms.values()):
            break

    for host in failed:
        host.restart()
    for _ in range(0, 2 * patience_ms, STEP_MS):
        if all(values & {LAST, NEW} for values in seen.values()):
            break
        _read(sim, reader, seen)
    if sim.trace is not None:
        sim.run(3_000)  # for the theatre
    return {tp: Outcome(write_ms[tp], read_ms[tp], LAST not in seen[tp]) for tp in partitions}


def _writers(
    sim: Simulator, snapshot: Snapshot, nodes: Sequence[int], partitions: Sequence[TopicPartition]
) -> dict[TopicPartition, Producer]:
    """A write that waits blocks its connection, so only similar partitions share a producer."""
    producers: dict[tuple[str, int], Producer] = {}
    writers = {}
    for tp in partitions:
        fate = tp.topic, len(set(snapshot.topics[tp.topic].replicas[tp.partition]) - set(nodes))
        if fate not in producers:
            producers[fate] = sim.producer(client_id=f"writer-{len(producers) + 1}", **PATIENT)
        writers[tp] = producers[fate]
    return writers


def _read(sim: Simulator, reader: Consumer, seen: Mapping[Any, set[bytes | None]]) -> None:
    sim.run(STEP_MS)
    while records := reader.poll():
        for record in records:
            seen[record.topic, record.partition].add(record.value)
