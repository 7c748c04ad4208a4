"""The faults in a chaos schedule: those of simulator/faults.py, and those that take several steps.

Any number of processes may die at any time. But the number of nodes that have lost data and not yet
caught up stays below min.insync.replicas, because Kafka promises nothing beyond that. A fault that
would break this rule is skipped.

A schedule can name these faults:

- `kill NODE`, `stop NODE`, `pause NODE`: SIGKILL, a clean shutdown, SIGSTOP.
- `kill-writing NODE N`: SIGKILL after N more file operations, also during a start.
- `power NODE`, `blackout NODE`: a power failure. A random part of the unflushed data is lost, and
  the machine is silent until it is back.
- `slow-flush NODE MS`: each flush takes this long.
- `fail-flush NODE`: the next flush fails, and the file's unflushed data is lost.
- `lose-segment NODE PARTITION`, `lose-log NODE PARTITION`, `lose-disk NODE`: the node is killed,
  and loses its newest segment, a directory, or everything.
- `lose-old-segment NODE PARTITION`: the node ends, and a closed segment is removed or cut.
- `lose-indexes NODE`: the node ends, and some indexes, snapshots and checkpoints are removed or
  damaged.
- `compete NODE`: a second machine has the same broker id, and waits. If a step `unregister NODE`
  follows, both try to register at once, over slow links. Only one of them may win.
- `stop-all controllers`, `stop-all brokers`: all nodes stop cleanly, these first, and return in any
  order within the duration.
- `replace NODE`: a broker hangs, a new machine takes its id, and then the old one wakes up.
- `roll NODE`: a rolling restart that begins with this node, and waits for each at most the step's
  duration.
- `cut A B`, `cut-one-way A B`: a network partition between nodes or clients, such as `producer-1`
  and `consumer-2`.
- `loss A B`, `duplicate A B`, `reorder A B`: connections break, requests arrive twice, or delays
  vary by 800 ms.
- `replay NODE`: each ISR proposal, and each request within a transaction, reaches the node a second
  time, up to 10 s later.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import product
from typing import Any

from minikafka.engine.group.coordinator import TOPIC as GROUP_TOPIC
from minikafka.engine.group.coordinator import java_hash
from minikafka.engine.log.names import parse_partition
from minikafka.engine.transaction.coordinator import TOPIC as TRANSACTION_TOPIC
from minikafka.lab.experiments.search.invariants import is_in_service
from minikafka.node import Request
from minikafka.simulator.faults import End, disturb, harm, repair, restart
from minikafka.simulator.hardware import Link
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.network import ENDED
from minikafka.simulator.simulator import Simulator
from tests.chaos.promises import Promises
from tests.chaos.schedules import ALL_ROLES, LINK_FAULTS, TOPIC, Fault
from tests.chaos.workload import GROUP

MIN_ISR = 2
CHECK_MS = 100
"""How often a step that waits for something looks again."""
COORDINATED = {
    "@coordinator": (GROUP_TOPIC, GROUP),
    "@transactions": (TRANSACTION_TOPIC, "clerk-1"),
}
DERIVED = ("index", ".snapshot", "-checkpoint")
"""The endings of the files that a broker can do without."""
REPLAYED = (
    "AlterPartitionRequest", "AddPartitionsToTxnRequest", "TxnOffsetCommitRequest", "EndTxnRequest",
    "WriteTxnMarkersRequest",
)  # fmt: skip
"""An epoch must make a late copy of these harmless, and of a transaction's batch too."""


class Machines:
    """Begins and ends faults. `hosts` has the machines by the names that the schedule uses."""

    def __init__(
        self, sim: Simulator, hosts: Sequence[SimulatedBroker], invariants: Promises
    ) -> None:
        self.sim = sim
        self.hosts = {host.name: host for host in hosts}
        self.invariants = invariants
        self.voters_may_change = False  # whether a request to remove a voter may still arrive
        self.unregistered: set[int] = set()
        self._lasting: list[SimulatedBroker] = []  # the targets of the faults that have not ended
        self._links: dict[tuple[str, str], None] = {}  # the links that have had a fault
        self._is_healing = self._is_rolling = self._has_rivals = False
        self._random = sim.random_for("mishaps")

    def find(self, name: str) -> SimulatedBroker | None:
        """The machine with this name or role, if there is one."""
        if name not in ALL_ROLES:
            return self.hosts.get(name)
        node_id, topics = self.invariants.quorum.leader_id, self.invariants.image.topics
        if name in ("@leader", "@follower") and TOPIC in topics:
            image = topics[TOPIC].partitions[0]
            followers = (each for each in image.complete_replicas if each != image.leader)
            node_id = image.leader if name == "@leader" else next(followers, -1)
        elif name in COORDINATED:
            topic, key = COORDINATED[name]
            shards = topics[topic].partitions if topic in topics else {}
            node_id = shards[abs(java_hash(key)) % len(shards)].leader if shards else -1
        return self.invariants.hosts.get(node_id)

    def begin(self, fault: Fault) -> None:
        """Start a fault and schedule its end. Skip it if it is not possible now."""
        host, other = self.find(fault.target), self.find(fault.other)
        if fault.what == "stop-all":
            self._stop_all(fault.target, fault.for_ms)
        if fault.what in LINK_FAULTS:
            names = host.name if host else fault.target, other.name if other else fault.other
            end, host = self._disturb(fault.what, *names), host or other
        else:
            end = None if host is None else self._harm(host, fault)
        if end is None or host is None:
            return

        def finish() -> None:
            self._lasting.remove(host)
            if not self._is_healing and (fault.what in LINK_FAULTS or self._is_current(host)):
                end()

        self._lasting.append(host)
        self.sim.call_later(fault.for_ms, finish)

    def _disturb(self, what: str, source: str, target: str) -> End | None:
        if (
            source == target or source in ALL_ROLES or target in ALL_ROLES
        ):  # nobody has that role now
            return None
        self._links[source, target] = None
        for name in source, target:
            self.sim._starts.setdefault(name, 0)  # a client that joins later is no misspelling
        return disturb(self.sim, what, source, target)

    def _harm(self, host: SimulatedBroker, fault: Fault) -> End | None:
        """Start a fault of one machine. Returns the function that ends it."""
        what, path, files = fault.what, fault.other, host.files
        match what:
            case "pause" | "slow-flush" | "kill-writing" | "kill" | "stop":
                return harm(self.sim, what, host, fault.other)
            case "fail-flush" | "power" | "blackout" if host.alive and self._may_lose(host):
                return harm(self.sim, "power" if what == "blackout" else what, host)
            case "lose-log" if files.exists(path) and self._may_lose(host):
                return self._lose(host, [path])
            case "lose-segment" if files.exists(path) and self._may_lose(host):
                segments = [name for name in files.list(path) if name.endswith(".log")]
                return self._lose(host, [f"{path}/{name}" for name in segments[-1:]])
            case "lose-old-segment" if _old_segments(host, path) and self._may_lose(host):
                return self._lose_old_segment(host, path)
            case "lose-indexes" if host.alive:
                return self._lose_indexes(host)
            case "compete" if host.alive and self._is_replaceable(host) and self._may_lose(host):
                self._compete(host, fault.for_ms)
            case "lose-disk" if self._may_lose_vote(host) and self._may_lose(host):
                return self._lose(host, files.list())
            case "roll" if host.alive and not self._is_rolling:
                self._roll(host, fault.for_ms)
            case "replace" if host.alive and self._is_replaceable(host) and self._may_lose(host):
                self._replace(host, fault.for_ms)
            case "replay":
                self._replay(host, fault.for_ms)
        return None

    def _may_lose(self, host: SimulatedBroker) -> bool:
        """Whether this node may lose data now. If so, it is noted as one that has."""
        invariants, node_id = self.invariants, host.node.static.node_id
        if self._has_rivals:  # the winner may have an empty disk
            return False
        weak = invariants.unflushed
        weak -= {each for each in weak if invariants.recovered(each)}
        if len(weak | {node_id}) >= MIN_ISR:
            return False
        invariants.distrust(node_id)
        return True

    def _may_lose_vote(self, host: SimulatedBroker) -> bool:
        """Whether the quorum survives if this node forgets its votes and its metadata (KIP-853)."""
        if not self.invariants.members[host.node.static.node_id].membership.listeners:
            return True
        quorums = [each.quorum for each in self.invariants.members.values()]
        return not self.voters_may_change and all(
            each.kraft_version == 1 and len(self.invariants.intact(each.voters)) >= 3
            for each in quorums
        )

    def _is_replaceable(self, host: SimulatedBroker) -> bool:
        """A controller's address is fixed. And two processes would race for an unregistered id.

        One broker keeps its address, or a client that returns to bootstrap.servers finds none.
        """
        node_id = host.node.static.node_id
        originals = [
            each for name, each in self.hosts.items() if each.address and each.name == name
        ]
        if originals == [host]:
            return False
        is_registered = is_in_service(host.node) and node_id not in self.unregistered
        return is_registered and not self.invariants.members[node_id].membership.listeners

    def _lose(self, host: SimulatedBroker, paths: list[str]) -> End:
        harm(self.sim, "kill", host)
        host.files.kill_after(None)
        for path in paths:
            host.files.remove(path)
        return partial(restart, host)

    def _lose_old_segment(self, host: SimulatedBroker, directory: str) -> End:
        """Remove a closed segment's log file, or all its files, or the end of its log file."""
        harm(self.sim, self._random.choice(("kill", "stop")), host)
        paths, how = list[str](), self._random.choice((".log", ".", "cut"))
        self.invariants.distrust(host.node.static.node_id)  # a clean stop takes time
        if stems := _old_segments(host, directory):
            stem, names = self._random.choice(stems), host.files.list(directory)
            paths = [f"{directory}/{name}" for name in names if name.startswith(stem + how)]
            if how == "cut":
                self._lose(host, [])
                self._damage(host, f"{directory}/{stem}.log", "cut")
        return self._lose(host, paths)

    def _lose_indexes(self, host: SimulatedBroker) -> End:
        """Remove or damage some of the files that a node derives from its logs."""
        harm(self.sim, self._random.choice(("kill", "stop")), host)
        end, share = self._lose(host, []), self._random.choice((0.2, 0.6, 1))
        paths = host.files.list()
        logs = [*filter(parse_partition, paths)]
        paths += [f"{log}/{name}" for log in logs for name in host.files.list(log)]
        for path in paths:
            if path.endswith(DERIVED) and self._random.random() < share:
                self._damage(host, path, self._random.choice(("remove", "remove", "cut", "rot")))
        return end

    def _damage(self, host: SimulatedBroker, path: str, how: str) -> None:
        data = host.files.read(path)
        if how == "remove" or not data:
            host.files.remove(path)
        elif how == "rot":
            host.files.rot(path, self._random.randrange(len(data)))
        else:
            size_bytes = self._random.choice((0, self._random.randrange(len(data))))
            host.files.replace(path, data[:size_bytes])

    def _stop_all(self, first: str, within_ms: int) -> None:
        """Stop the "controllers" or the "brokers", then the rest. They return in any order."""
        hosts = self._random.sample([*self.hosts.values()], len(self.hosts))
        for host in sorted(hosts, key=lambda each: bool(each.address) != (first == "brokers")):
            host.close()
        for host in hosts:
            after_ms = self._random.choice((1, self._random.random())) * within_ms
            self.sim.call_later(after_ms, partial(self._restart, host))

    def _restart(self, host: SimulatedBroker) -> None:
        if self._is_current(host):
            restart(host)

    def _compete(self, old: SimulatedBroker, for_ms: int) -> None:
        """Start a second machine with a running broker's id, and slow down the links of both.

        The new one sleeps until the old one registers again, so that their requests cross.
        """
        name = next(name for name, host in self.hosts.items() if host is old)
        member = self.invariants.members[old.node.static.node_id]
        new = self.sim._servers.start_member(f"{old.name}c", member.static, member.membership)
        self.invariants.watch(new, is_rival=True)
        self._has_rivals, end = True, self.sim.now + for_ms * 1000
        controllers = [each.name for each in self.hosts.values() if not each.address]
        for source, target in product((old.name, new.name), controllers):
            if heal := self._disturb("reorder", source, target):
                self.sim.call_later(for_ms, heal)

        def check() -> None:
            holder = self.invariants.hosts[member.static.node_id]
            if holder is not self.hosts[name]:
                self.hosts[name] = holder
                restart(holder)
            if holder is new or _is_registering(old):
                new.resume()
            elif _is_registering(new):
                new.pause()
            loser = old if holder is new else new
            if loser.alive and (self.sim.now >= end or self._is_healing):
                loser.kill()  # its last request may still win the id
            self.sim.call_later(CHECK_MS, check)

        check()

    def _roll(self, first: SimulatedBroker, wait_ms: int) -> None:
        """Restart every node in turn, and wait up to `wait_ms` for each one to come back."""
        self._is_rolling, names = True, list(self.hosts)
        start = [*self.hosts.values()].index(first)
        for name in names[start:] + names[:start]:
            host = self.hosts[name]
            if host.alive:
                host.close()
                if self._is_current(host):
                    restart(host)
                is_back = partial(self.invariants.is_current, host.node.static.node_id)
                self.sim.run_until(is_back, wait_ms)
        self._is_rolling = False

    def _replace(self, old: SimulatedBroker, asleep_ms: int) -> None:
        """Hang a broker and start a new machine with its id. Once that has registered, the old
        one sleeps for `asleep_ms` more."""
        name = next(name for name, host in self.hosts.items() if host is old)
        old.pause()
        member = self.invariants.members[old.node.static.node_id]
        new = self.sim._servers.start_member(f"{old.name}b", member.static, member.membership)
        self.hosts[name] = new
        self.invariants.watch(new)

        def wait() -> None:
            if is_in_service(new.node):
                self.sim.call_later(asleep_ms, old.resume)
            elif self._is_current(new):
                self.sim.call_later(CHECK_MS, wait)

        wait()

    def _replay(self, host: SimulatedBroker, for_ms: int) -> None:
        """Send late copies of the requests that this machine gets in the next `for_ms`."""
        sim, deliver, end = self.sim, host._deliver, self.sim.now + for_ms * 1000

        def copy_and_deliver(message: Any, cause: int) -> None:
            if sim.now < end and not self._is_healing and _is_replayed(message):
                sim._send_copy(
                    message, host, sim.now + int(10 ** self._random.uniform(4, 7)), cause
                )
            deliver(message, cause)

        host._deliver = copy_and_deliver  # type: ignore[method-assign]

    def _is_current(self, host: SimulatedBroker) -> bool:
        """False for a machine that has been replaced."""
        return host in self.hosts.values()

    @property
    def last_victim(self) -> SimulatedBroker | None:
        """The target of the latest fault that has not ended."""
        return next(filter(self._is_current, reversed(self._lasting)), None)

    def heal(self, but: SimulatedBroker | None = None) -> None:
        """End all faults. Those of the machine `but` stay until the next call."""
        self._is_healing = True
        for ends in self._links:
            if but is None or but.name not in ends:
                self.sim.heal(*ends)
                self.sim.network.set_link(*ends, Link())
        for host in self.hosts.values():
            if host is not but:
                host.files.slow_down(self.sim.hardware.flush_us / 1000, None)
                host.resume()
                repair(host)


def _old_segments(host: SimulatedBroker, directory: str) -> list[str]:
    """The names of a log's closed segments, without a suffix."""
    names = host.files.list(directory) if host.files.exists(directory) else []
    return [name.removesuffix(".log") for name in names if name.endswith(".log")][:-1]


def _is_replayed(message: Any) -> bool:
    if type(message) is not Request or message.channel.link is ENDED:  # a copy is not copied again
        return False
    name = type(message.body).__name__
    return name in REPLAYED or (name == "ProduceRequest" and bool(message.body.transactional_id))


def _is_registering(host: Any) -> bool:
    return host.node.registration is not None and host.node.registration.must_register
