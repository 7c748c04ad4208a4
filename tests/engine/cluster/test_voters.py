"""Voter sets stored in the metadata log, and reasons why a node cannot join (KIP-853)."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.broker.member import Member
from minikafka.engine.broker.settings.cluster_file import membership_of
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import Endpoint
from minikafka.engine.broker.storage.format import claim, format_directory, initial_voters
from minikafka.engine.broker.storage.identity import Identity, WrongDirectory
from minikafka.engine.config import ConfigError
from minikafka.engine.raft.voters import VoterSet
from minikafka.files import Files
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.machine import SimulatedHost
from minikafka.wire.types import random_uuid, uuid_text

SERVERS = "controller-1:9093,controller-2:9093,controller-3:9093"
CLUSTER = "4L6g3nShT-eMCtKLX86sww"
FIRST = initial_voters(
    ",".join(f"{number}@controller-{number}:9093" for number in (1, 2, 3)), CLUSTER, "CONTROLLER"
)


def settings(role: str, servers: str, **more: str) -> dict[str, str]:
    listener = "CONTROLLER://:9093" if role == "controller" else "PLAINTEXT://:9092"
    dotted = {name.replace("_", "."): value for name, value in more.items()}
    return {
        "process.roles": role,
        "listeners": listener,
        "controller.quorum.bootstrap.servers": servers,
        **dotted,
    }


def formatted(node_id: int, voters: VoterSet = FIRST, cluster_id: str = CLUSTER) -> MemoryFiles:
    """The disk of a node after `minikafka storage format`."""
    files = MemoryFiles()
    own = voters.by_id.get(node_id)
    directory_id = own.directory_id if own is not None else random_uuid(Random(node_id))
    format_directory(files, Identity(cluster_id, node_id, uuid_text(directory_id)), voters, 0)
    return files


def start(sim: mk.Simulator, node_id: int, files: Files, written: dict[str, str]) -> SimulatedHost:
    """Start a node with these settings."""
    membership = membership_of(written, node_id)
    assert membership is not None
    role = written["process.roles"]
    member = Member(BrokerConfig.of(node_id=node_id), membership)
    address = f"{role}-{node_id}:{9093 if role == 'controller' else 9092}"
    name = "CONTROLLER" if role == "controller" else "PLAINTEXT"
    member.listen(name, address, Endpoint.parse(address))
    return sim.host(member, listen=address, files=files)


def voters_of(host: SimulatedHost) -> list[int]:
    node: Any = host.node
    return list(node.quorum.voters.by_id)


def is_admitted(host: SimulatedHost) -> bool:
    node: Any = host.node
    return node.registration is not None and not node.registration.is_fenced


def why(sim: mk.Simulator) -> list[str]:
    assert sim.trace is not None
    return [event.what["why"] for event in sim.trace if event.kind == "join_problem"]


def three(sim: mk.Simulator) -> list[SimulatedHost]:
    return [
        start(sim, number, formatted(number), settings("controller", SERVERS))
        for number in (1, 2, 3)
    ]


def test_a_broker_needs_the_address_of_one_controller() -> None:
    sim = mk.Simulator(seed=3)
    controllers = three(sim)
    written = settings("broker", "controller-2:9093")
    broker = start(sim, 4, formatted(4, VoterSet()), written)
    assert sim.run_until(lambda: is_admitted(broker), 10_000)
    assert voters_of(broker) == voters_of(controllers[0]) == [1, 2, 3]
    with mk.Admin("broker-4:9092", world=sim) as admin:
        admin.create_topics([mk.NewTopic("t")])
        found = admin.describe_quorum()
    assert [each.node_id for each in found.replicas if each.is_voter] == [1, 2, 3]
    controllers[1].kill()  # by now the broker knows the others
    node: Any = broker.node
    assert sim.run_until(lambda: node.quorum.leader_id in (1, 3), 10_000)


def test_a_controller_joins_by_itself_if_it_may() -> None:
    sim = mk.Simulator(seed=3)
    first, *_ = three(sim)
    join = settings("controller", SERVERS, controller_quorum_auto_join_enable="true")
    start(sim, 5, formatted(5, VoterSet()), settings("controller", SERVERS))
    start(sim, 4, formatted(4, VoterSet()), join)
    assert sim.run_until(lambda: voters_of(first) == [1, 2, 3, 4], 10_000)
    sim.run(5_000)
    assert voters_of(first) == [1, 2, 3, 4], "5 waits for an administrator"


def test_a_controller_with_an_empty_disk_takes_its_own_place() -> None:
    sim = mk.Simulator(seed=3)
    one, two, three_ = three(sim)
    sim.run(5_000)
    leader: Any = next(host for host in (one, two, three_) if host.node.is_controller)  # type: ignore[attr-defined]
    lost = next(host for host in (one, two, three_) if host is not leader)
    number = lost.node.static.node_id  # type: ignore[attr-defined]
    lost.kill()
    del sim._hosts[lost.address or ""]
    join = settings("controller", SERVERS, controller_quorum_auto_join_enable="true")
    back: Any = start(sim, number, formatted(number, VoterSet()), join)
    own = back.node.identity.directory_uuid
    assert sim.run_until(
        lambda: (
            leader.node.quorum.voters.by_id.get(number, back.node.quorum.me).directory_id == own
            and number in leader.node.quorum.voters.by_id
        ),
        20_000,
    )


# --- what goes wrong ---
def test_a_broker_of_another_cluster_is_told_so() -> None:
    sim = mk.Simulator(seed=3)
    three(sim)
    other = uuid_text(random_uuid(Random(1)))
    start(sim, 4, formatted(4, VoterSet(), other), settings("broker", "controller-1:9093"))
    sim.run(5_000)
    assert why(sim) == [
        "a controller at controller-1:9093 is in a different cluster from this node (cluster.id = "
        f"{other} in meta.properties)"
    ]


def test_two_brokers_with_one_id_are_told_so() -> None:
    sim = mk.Simulator(seed=3)
    three(sim)
    written = settings("broker", SERVERS)
    first = start(sim, 4, formatted(4, VoterSet()), written)
    assert sim.run_until(lambda: is_admitted(first), 10_000)
    files = MemoryFiles()
    directory_id = uuid_text(random_uuid(Random(99)))
    format_directory(files, Identity(CLUSTER, 4, directory_id), VoterSet(), 0)
    membership = membership_of(written, 4)
    assert membership is not None
    second = Member(BrokerConfig.of(node_id=4), membership)
    second.name = "second"
    second.listen("PLAINTEXT", "second:9092", Endpoint("second", 9092))
    sim.host(second, listen="second:9092", files=files)
    sim.run(5_000)
    (told,) = why(sim)
    assert told.startswith(
        "node.id = 4: another broker has this id, at broker-4:9092; give this node"
    )


def test_a_broker_with_the_id_of_the_active_controller_is_told_so() -> None:
    sim = mk.Simulator(seed=3)
    start(sim, 1, formatted(1, initial_voters("1@controller-1:9093", CLUSTER, "CONTROLLER")),
          settings("controller", "controller-1:9093"))  # fmt: skip
    start(sim, 1, formatted(1, VoterSet()), settings("broker", "controller-1:9093"))
    sim.run(5_000)
    (told,) = why(sim)
    assert told.startswith("node.id = 1: the active controller has this id, too; give this node")


def test_a_voter_that_cannot_be_reached_is_named() -> None:
    sim = mk.Simulator(seed=3)
    for number in (1, 2):
        start(sim, number, formatted(number), settings("controller", SERVERS))
    sim.run(1_000)
    assert why(sim) == []
    sim.run(10_000)
    setting = "(controller.quorum.bootstrap.servers)"
    assert set(why(sim)) == {f"cannot reach controller 3 at controller-3:9093 {setting}"}


# --- the first start ---
ALONE = "controller-1:9093"
LISTENS = {"listeners": "PLAINTEXT://:9092,CONTROLLER://controller-1:9093"}


def asked(servers: object) -> str:
    return CLUSTER


@pytest.mark.parametrize(
    ("role", "servers", "becomes"),
    [
        ("broker,controller", ALONE, "alone"),
        ("broker,controller", SERVERS, "refused"),
        ("broker", SERVERS, "member"),
        ("controller", "localhost:9093", "member"),
        ("controller", ALONE, "refused"),  # this one listens at :9093, on whichever machine
        ("controller", SERVERS, "refused"),
    ],
)
def test_an_empty_directory_is_formatted_where_there_is_no_choice(
    role: str, servers: str, becomes: str
) -> None:
    written = settings(role, servers)
    if "," in role:
        written |= LISTENS
    membership, files = membership_of(written, 1), MemoryFiles()
    assert membership is not None
    if becomes == "refused":
        with pytest.raises(ConfigError, match="run `minikafka storage format` with --standalone"):
            claim(files, 1, membership, Random(1), 0, asked)
        assert files.list() == []
        return
    found = claim(files, 1, membership, Random(1), 0, asked)
    assert (found is None) == (becomes == "alone")
    if role == "broker":
        assert found is not None and found.cluster_id == CLUSTER


def test_a_formatted_directory_is_not_formatted_again() -> None:
    files = formatted(1)
    with pytest.raises(WrongDirectory, match="already formatted"):
        format_directory(files, Identity(CLUSTER, 1, CLUSTER), FIRST, 0)


@pytest.mark.parametrize("text", ["1", "1@a", "x@a:1", "1@a:1:x", "1@a:99999"])
def test_initial_controllers_that_cannot_be(text: str) -> None:
    with pytest.raises(ConfigError, match=r"--initial-controllers .*: must be ID@HOST:PORT"):
        initial_voters(text, CLUSTER, "CONTROLLER")


def test_initial_controllers_may_have_directory_ids_as_in_kafka() -> None:
    (voter,) = initial_voters(f"1@a:9093:{CLUSTER}", CLUSTER, "CONTROLLER")
    assert uuid_text(voter.directory_id) == CLUSTER
