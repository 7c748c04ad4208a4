"""Unmodified clients with group.protocol=consumer (KIP-848), on a cluster of three processes.

Each client has its own group. All groups go through the same phases, as in test_groups.py.
"""

from __future__ import annotations

import re
import signal
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from bench.cluster_servers import Cluster
from bench.servers import java
from minikafka import Admin
from tests.engine.group.world import consumer_times
from tests.waiting import wait_until

from .calls import HERE
from .test_groups import Group, Stage

CLIENTS = "confluent_kafka", "java", "minikafka"
HEARTBEAT_MS, SESSION_MS = 500, 3_000
TOOLS = "org.apache.kafka.tools"
OFFSETS = "__consumer_offsets"


class PacedStage(Stage):
    """Writes only as fast as the cluster acknowledges, so a slow machine is not overloaded."""

    def write(self) -> None:
        super().write()
        self.producer.flush(1)
        self.is_over.wait(0.05)


def command(client: str, address: str, protocol: str, will_stall: bool) -> list[str]:
    """A member. Its topic and its group have the name of the client."""
    settings = [
        f"bootstrap.servers={address}",
        f"group.id={client}",
        f"group.protocol={protocol}",
        "auto.offset.reset=earliest",
        "auto.commit.interval.ms=1000",
        "reconnect.backoff.max.ms=500",
    ]
    if protocol == "classic":
        settings += [f"session.timeout.ms={SESSION_MS}", f"heartbeat.interval.ms={HEARTBEAT_MS}"]
    if client != "java":
        return [sys.executable, str(HERE / "protocol_members.py"), client, client, *settings]
    options = "-Xmx128m", "-XX:TieredStopAtLevel=1"
    if will_stall:  # the console consumer may crash when it resumes; Member.java says why
        return java(str(HERE / "Member.java"), client, *settings, options=options)
    printed = "partition=true", "offset=true", "value=false"
    return java(
        f"{TOOLS}.consumer.ConsoleConsumer",
        *("--bootstrap-server", address, "--topic", client),
        *(f"--command-property={each}" for each in settings),
        *(f"--formatter-property=print.{each}" for each in printed),
        options=options,
    )


@pytest.fixture
def cluster(cluster_class: type[Cluster], tmp_path: Path) -> Iterator[Cluster]:
    configs = {"offsets_topic_num_partitions": "1", "group_min_session_timeout_ms": "1000"}
    with cluster_class(tmp_path, **configs, **consumer_times(HEARTBEAT_MS, SESSION_MS)) as cluster:
        yield cluster


@pytest.fixture
def admin(cluster: Cluster) -> Iterator[Admin]:
    with Admin(cluster.address) as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) == 3)
        yield admin


@pytest.fixture
def stage(cluster: Cluster, admin: Admin) -> Iterator[Stage]:
    groups = {client: Group(lambda *place: [], cluster.address, client) for client in CLIENTS}
    stage = PacedStage(cluster.nodes[1], groups, replicas=3)
    yield stage
    stage.is_over.set()
    for group in groups.values():
        for member in group.members:
            member.end(signal.SIGKILL)


@pytest.mark.release
def test_upgrade_join_leave_stall_failover_and_crash(
    kafka_tool: Callable[..., str], cluster: Cluster, admin: Admin, stage: Stage
) -> None:
    def join(group: Group, protocol: str = "consumer", will_stall: bool = False) -> None:
        group.command = command(group.topic, cluster.address, protocol, will_stall)
        group.join()

    def phase(do: Callable[[Group], None], shares: str, kind: str = "consumer") -> None:
        """Wait until the members of each group read this many partitions, and it has this type."""
        for group in stage.groups.values():
            do(group)
        since = {client: len(group.prints) for client, group in stage.groups.items()}
        expected = dict.fromkeys(CLIENTS, (shares, kind, "Stable"))
        seen: dict[str, object] = {}

        def is_settled() -> bool:
            for client, listed in admin.list_consumer_groups().items():
                seen[client] = stage.groups[client].shares(since[client]), listed.type, listed.state
            return seen == expected

        stage.until(is_settled)
        assert seen == expected

    def tool_prints(pattern: str, *arguments: str) -> None:
        name, at = f"{TOOLS}.consumer.group.ConsumerGroupCommand", cluster.address
        wait_until(
            lambda: bool(re.search(pattern, kafka_tool(name, "--bootstrap-server", at, *arguments)))
        )

    phase(lambda group: join(group, "classic"), "4", "classic")
    phase(lambda group: join(group, will_stall=True), "2 2")  # the upgrade
    phase(lambda group: group.members[-1].send(signal.SIGSTOP), "4", "classic")  # and back
    phase(lambda group: group.members[-1].send(signal.SIGCONT), "2 2")
    describe = "--describe", "--group", "java"
    tool_prints(r"(?s)UPGRADED(?=.*true)(?=.*false)", *describe, "--members", "--verbose")
    tool_prints(r"uniform +Stable +2", *describe, "--state")
    host = "127.0.0.1" if isinstance(cluster, Cluster) else ""  # a simulated member has no address
    tool_prints(rf"java +java +3 +\d+ +\d+ +-?\d+ +\S+ +/{host}", *describe)
    tool_prints(r"java +Consumer", "--list", "--type")
    phase(lambda group: group.members.pop(0).end(), "4")  # the classic member leaves
    phase(join, "2 2")

    coordinator = admin.describe_topics([OFFSETS])[OFFSETS].partitions[0].leader
    cluster.nodes[coordinator].kill()
    wait_until(lambda: coordinator not in admin.describe_cluster().brokers)
    phase(lambda group: None, "2 2")
    phase(lambda group: group.members.pop().end(signal.SIGKILL), "4")

    def committed() -> dict[tuple[str, int], int]:
        found = [admin.list_consumer_group_offsets(client) for client in CLIENTS]
        return {tp: each.offset for offsets in found for tp, each in offsets.items()}

    stage.end()
    wait_until(lambda: not any(map(stage.missed, stage.groups.values())))
    wait_until(lambda: committed() == dict(stage.ends))
    for group in stage.groups.values():
        group.members.pop().end()
    wait_until(lambda: {each.state for each in admin.list_consumer_groups().values()} == {"Empty"})
