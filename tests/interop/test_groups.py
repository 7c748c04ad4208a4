"""Groups of unmodified clients give the same transcript on our broker and on Apache Kafka.

    topic, 4 partitions   0 ─────────┬───────┬──────┬──────┬─────►  time; records keep arriving
                          1 ── A ────┤   A   │      │  A   │
                          2 ─────────┼───────┤  A   ├──────┤
                          3 ─────────┤   B   │      │  C   │
                                   B joins B leaves   C joins and stalls; the broker is killed;
                                                      C is killed

All clients run in parallel, each in its own group. Partition ownership is inferred from the
members' output, so Java's console consumer can take part.
"""

from __future__ import annotations

import re
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from threading import Event, Thread

import pytest

from bench.servers import ApacheKafka, Server, Unavailable, java

from .calls import HERE, built_in_go, installed_for_node, needs
from .conftest import QUICK_RETURN, ours_first, started
from .members import HEARTBEAT_MS, SESSION_MS

pytestmark = ours_first

PARTITIONS = 4
SETTLED_WITHIN_S = 180
SETTLED_FOR_S = 0.5
"""A member that has stalled prints first what it had read before."""

PRINTED = re.compile(r"(?:Partition:)?(\d+)\s(?:Offset:)?(\d+)\n")
"""What a member prints for a record; with the words, it is the console consumer."""

TRANSCRIPT = """\
one member: 4
a second joins: 2 2
it leaves: 4
a third joins: 2 2
it stalls: 4
it goes on: 2 2
the broker is killed and comes back: 2 2
the third is killed: 4
missed: nothing
a new member goes on where they stopped
"""


def python_member(client: str) -> Callable[[str, str, str], list[str]]:
    def command(*place: str) -> list[str]:
        return [sys.executable, str(HERE / "members.py"), client, *place]

    return command


def console_consumer(address: str, topic: str, group: str) -> list[str]:
    settings = {
        "auto.offset.reset": "earliest",
        "session.timeout.ms": SESSION_MS,
        "heartbeat.interval.ms": HEARTBEAT_MS,
        "auto.commit.interval.ms": 100,
        "fetch.max.wait.ms": 50,
    }
    printed = {"print.partition": "true", "print.offset": "true", "print.value": "false"}
    return java(
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        *("--bootstrap-server", address, "--topic", topic, "--group", group),
        *(f"--command-property={key}={value}" for key, value in settings.items()),
        *(f"--formatter-property={key}={value}" for key, value in printed.items()),
        options=["-Xmx128m", "-XX:TieredStopAtLevel=1"],
    )


def franz_go(*place: str) -> list[str]:
    needs("go")
    return [str(built_in_go()), *place]


def kafkajs(*place: str) -> list[str]:
    needs("node", "npm")
    modules = installed_for_node()
    return ["env", f"NODE_PATH={modules}", "node", str(HERE / "node/member.js"), *place]


CLIENTS: dict[str, Callable[[str, str, str], list[str]]] = {
    "minikafka": python_member("minikafka"),
    "confluent_kafka": python_member("confluent_kafka"),
    "kafka_python": python_member("kafka_python"),
    "aiokafka": python_member("aiokafka"),
    "java": console_consumer,
    "franz_go": franz_go,
    "kafkajs": kafkajs,
}


AT = {ApacheKafka: ("confluent_kafka", "minikafka")}
"""Two clients are enough to judge the story. All of them play at the other servers."""


class Member:
    """A consumer process. Its output goes to `prints`, tagged with the member."""

    def __init__(self, command: list[str], prints: list[tuple[Member, int, int]]) -> None:
        self.prints = prints
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.listener = Thread(target=self._listen)
        self.listener.start()

    def _listen(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            if found := PRINTED.fullmatch(line):
                self.prints.append((self, int(found[1]), int(found[2])))
            else:
                sys.stderr.write(line)  # pytest shows it when the test fails

    def send(self, which: signal.Signals) -> None:
        self.process.send_signal(which)

    def end(self, how: signal.Signals = signal.SIGTERM) -> None:
        self.send(how)
        try:
            self.process.wait(120)
        finally:
            self.process.kill()
            self.listener.join()


class Group:
    """The group of one client, and its observed behaviour."""

    def __init__(self, command: Callable[[str, str, str], list[str]], address: str, topic: str):
        self.command = command(address, topic, f"{topic}-readers")
        self.topic = topic
        self.prints: list[tuple[Member, int, int]] = []
        self.members: list[Member] = []
        self.lines: list[str] = []

    def join(self) -> None:
        self.members.append(Member(self.command, self.prints))

    def shares(self, since: int) -> str:
        """How many partitions each member reads, by the last records of each partition."""
        latest: dict[int, list[Member]] = {partition: [] for partition in range(PARTITIONS)}
        for member, partition, _ in self.prints[since:]:
            latest[partition].append(member)
        readers = [set(members[-3:]) for members in latest.values() if len(members) >= 3]
        if len(readers) < PARTITIONS or any(len(each) > 1 for each in readers):
            return "unsettled"
        return " ".join(map(str, sorted(Counter(min(each, key=id) for each in readers).values())))

    def offsets(self, partition: int, since: int = 0) -> list[int]:
        return [offset for _, index, offset in self.prints[since:] if index == partition]


class Stage:
    """All groups on one broker, which always have something to read."""

    def __init__(self, server: Server, groups: dict[str, Group], replicas: int = 1) -> None:
        from confluent_kafka import Producer
        from confluent_kafka.admin import AdminClient, NewTopic

        self.server = server
        self.groups = groups
        topics = [NewTopic(group.topic, PARTITIONS, replicas) for group in groups.values()]
        admin = AdminClient({"bootstrap.servers": server.address})
        for created in admin.create_topics(topics).values():
            created.result(120)
        # Idempotent: a record that is sent again when the broker is back must not be there twice.
        settings = {"enable.idempotence": True, "linger.ms": 0, "log_level": 0}
        self.producer = Producer({"bootstrap.servers": server.address, **settings})
        self.ends: Counter[tuple[str, int]] = Counter()
        self.is_over = Event()
        self.writer = Thread(target=self._write)
        self.writer.start()

    def _write(self) -> None:
        while not self.is_over.wait(0.05):
            self.write()

    def write(self) -> None:
        for group in self.groups.values():
            for partition in range(PARTITIONS):
                self.producer.produce(group.topic, b"x", partition=partition)
                self.ends[group.topic, partition] += 1
        self.producer.poll(0)

    def phase(self, name: str, expected: str, do: Callable[[Group], None]) -> None:
        """Apply an action to every group, and wait until each has settled."""
        for group in self.groups.values():
            do(group)
        self.wait(name, expected)

    def wait(self, name: str, expected: str) -> None:
        since = {client: len(group.prints) for client, group in self.groups.items()}
        settled_at = time.monotonic()

        def are_settled() -> bool:
            nonlocal settled_at
            if any(group.shares(since[c]) != expected for c, group in self.groups.items()):
                settled_at = time.monotonic()
            return time.monotonic() - settled_at > SETTLED_FOR_S

        self.until(are_settled)
        shares = {client: group.shares(since[client]) for client, group in self.groups.items()}
        assert shares == dict.fromkeys(shares, expected), name
        for client, group in self.groups.items():
            group.lines.append(f"{name}: {shares[client]}")

    def until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + SETTLED_WITHIN_S
        while not condition() and time.monotonic() < deadline:
            time.sleep(0.05)

    def end(self) -> None:
        self.is_over.set()
        self.writer.join()
        self.producer.flush(120)

    def play(self) -> None:
        self.phase("one member", "4", Group.join)
        self.phase("a second joins", "2 2", Group.join)
        self.phase("it leaves", "4", lambda group: group.members.pop().end())
        self.phase("a third joins", "2 2", Group.join)
        self.phase("it stalls", "4", lambda group: group.members[-1].send(signal.SIGSTOP))
        self.phase("it goes on", "2 2", lambda group: group.members[-1].send(signal.SIGCONT))
        self.server.kill()
        self.server.start()
        self.wait("the broker is killed and comes back", "2 2")
        self.phase(
            "the third is killed", "4", lambda group: group.members.pop().end(signal.SIGKILL)
        )
        self.end()
        self.until(lambda: all(not self.missed(group) for group in self.groups.values()))
        for group in self.groups.values():
            group.lines.append(f"missed: {self.missed(group) or 'nothing'}")
            while group.members:
                group.members.pop().end()
        since = {client: len(group.prints) for client, group in self.groups.items()}
        before = dict(self.ends)
        self.write()
        self.producer.flush(120)
        for group in self.groups.values():
            group.join()
        self.until(lambda: all(not self.missed(group) for group in self.groups.values()))
        for client, group in self.groups.items():
            group.members.pop().end()
            read = {p: group.offsets(p, since[client]) for p in range(PARTITIONS)}
            expected = {p: [before[group.topic, p]] for p in range(PARTITIONS)}
            stopped = "goes on where they stopped"
            group.lines.append(f"a new member {stopped if read == expected else f'reads {read}'}")

    def missed(self, group: Group) -> dict[int, int]:
        """How many records nobody has read, by partition."""
        read = {partition: len(set(group.offsets(partition))) for partition in range(PARTITIONS)}
        ends = {partition: self.ends[group.topic, partition] for partition in range(PARTITIONS)}
        return {index: end - read[index] for index, end in ends.items() if end > read[index]}


@pytest.mark.release
@pytest.mark.timeout(900)  # the first time, Go builds its client
def test_groups_of_many_clients(server_class: type[Server], tmp_path: Path) -> None:
    configs = {"group_min_session_timeout_ms": "1000", **QUICK_RETURN.get(server_class, {})}
    server = server_class(tmp_path, **configs)
    groups: dict[str, Group] = {}
    missing: list[str] = []
    for client in AT.get(server_class, CLIENTS):
        try:
            groups[client] = Group(CLIENTS[client], server.address, f"topic-{client}")
        except (pytest.skip.Exception, Unavailable) as error:
            missing.append(f"{client}: {error}")
    with started(server):
        stage = Stage(server, groups)
        try:
            stage.play()
        finally:
            stage.is_over.set()
            for group in groups.values():
                for member in group.members:
                    member.end(signal.SIGKILL)
    seen = {client: group.lines for client, group in groups.items()}
    assert seen == dict.fromkeys(groups, TRANSCRIPT.splitlines())
    if missing:
        pytest.skip("; ".join(missing))
