"""Formats a node's directory: writes its identity and the initial controllers.

      minikafka storage format --standalone …                   the first controller of a cluster
      minikafka storage format --initial-controllers 1@a:9093,2@b:9093,…     run on each of them
      minikafka storage format --no-initial-controllers …       one that joins later, or a broker

      meta.properties                                           cluster.id, node.id, directory.id
      bootstrap.checkpoint                                      feature levels and the first users
      __cluster_metadata-0/…0000-0000000000.checkpoint          a snapshot that has only the voters

A voter is identified by its node id and its directory id, so each initial controller must know the
directory ids of all the others (KIP-853). Here they are optional: by default, they are derived from
the cluster id.

Kafka requires formatting before the first start. Here, a node formats an empty directory itself if
its settings leave no choice (`claim`): a single controller starts a new cluster, and a broker asks
the controllers for their cluster id. See Kafka's Formatter.

Not done: the options `--release-version` and `--feature` of `kafka-storage format`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import sha256
from random import Random

from minikafka.engine.broker.settings.cluster_file import SERVERS, Membership
from minikafka.engine.broker.settings.listeners import Endpoint, elements
from minikafka.engine.broker.storage.credentials import write_credentials
from minikafka.engine.broker.storage.identity import (
    METADATA_DIRECTORY,
    Identity,
    WrongDirectory,
    is_alone,
    write_identity,
)
from minikafka.engine.config import ConfigError
from minikafka.engine.log.checkpoint import META_PROPERTIES
from minikafka.engine.raft.quorum_state import FILE as QUORUM_STATE
from minikafka.engine.raft.quorum_state import Election, write_election
from minikafka.engine.raft.replicated_log import control_batch
from minikafka.engine.raft.snapshots import SnapshotId, Snapshots
from minikafka.engine.raft.voters import IN_CONFIG, Listener, Quorum, Voter, VoterSet
from minikafka.files import Files
from minikafka.node import MS
from minikafka.wire.messages.control_records import (
    KRaftVersionRecord,
    SnapshotFooterRecord,
    SnapshotHeaderRecord,
)
from minikafka.wire.schema import Message
from minikafka.wire.types import random_uuid, uuid_from_text, uuid_text

FIRST_VOTERS = SnapshotId(0, 0)
KRAFT_VERSION = 1
"""The first `kraft.version` level that stores the voters in the log."""

INITIAL = "--initial-controllers"


def format_directory(
    files: Files,
    identity: Identity,
    voters: VoterSet,
    now: int,
    credentials: Sequence[Message] = (),
) -> None:
    """Write a node's initial files. Without `voters`, it discovers them later. `now` is in µs.

    Raises WrongDirectory if the directory is formatted, or if this node's id is among the voters
    with a different directory.
    """
    if files.exists(META_PROPERTIES):
        raise WrongDirectory("this directory is already formatted; remove it to start over")
    if voters:
        snapshots = Snapshots(files, METADATA_DIRECTORY)
        snapshot = snapshots.create(FIRST_VOTERS)
        header = SnapshotHeaderRecord(last_contained_log_timestamp=now // MS)
        version = KRaftVersionRecord(k_raft_version=KRAFT_VERSION)
        first = control_batch([header, version, voters.record()], now)
        snapshot.append(first.build(0, 0))
        snapshot.append(control_batch([SnapshotFooterRecord()], now).build(first.count, 0))
        snapshot.file.flush()
        snapshot.publish()
    write_credentials(files, credentials, now)
    write_identity(files, identity)  # last, because it marks the directory as complete


def mark_as_member(files: Files, voters: VoterSet) -> None:
    """Write the first `quorum-state`, which a stand-alone broker's directory lacks."""
    if not files.exists(f"{METADATA_DIRECTORY}/{QUORUM_STATE}"):
        files.make_directory(METADATA_DIRECTORY)
        write_election(files, METADATA_DIRECTORY, Election(), Quorum(IN_CONFIG, 0, voters))


def initial_voters(text: str, cluster_id: str, listener: str) -> VoterSet:
    """The voters in `id@host:port:directory-id, …`; the directory ids may be left out.

    `listener` is the name of the listener at these addresses. Raises ConfigError.
    """
    voters = []
    for each in elements(text):
        try:
            number, _, address = each.partition("@")
            parts = address.rsplit(":", 1)
            directory_id = sha256(f"{cluster_id}/{int(number)}".encode()).digest()[:16]
            if not parts[1].isdecimal():
                address, directory_id = parts[0], uuid_from_text(parts[1])
            endpoint = Listener(listener, *Endpoint.parse(address))
        except ValueError, IndexError:
            raise ConfigError(f"{INITIAL} {each}: must be ID@HOST:PORT, …") from None
        voters.append(Voter(int(number), directory_id, (endpoint,)))
    return VoterSet(voters)


def lone_voter(node_id: int, membership: Membership, random: Random) -> VoterSet:
    """A voter set that contains only this node. Other voters can be added later."""
    endpoint = membership.listeners[0]
    host, port = endpoint.advertised
    listener = Listener(endpoint.name, host or "localhost", port)
    return VoterSet([Voter(node_id, random_uuid(random), (listener,))])


def claim(
    files: Files,
    node_id: int,
    membership: Membership,
    random: Random,
    now: int,
    ask: Callable[[Sequence[str]], str],
) -> Membership | None:
    """The membership of a node that starts with this directory, or None if it is stand-alone.

    Formats an empty directory if the settings determine how, and raises ConfigError if they do not.
    `ask` gets the cluster id from the controllers.
    """
    if is_alone(files):
        if not membership.is_broker:
            raise WrongDirectory("this directory belongs to a stand-alone broker")
        return None
    if membership.voters:
        return membership
    if membership.is_alone and membership.is_broker and not files.exists(METADATA_DIRECTORY):
        return None
    if files.exists(META_PROPERTIES):
        return membership
    if membership.is_alone:
        voters = lone_voter(node_id, membership, random)
        identity = Identity(
            uuid_text(random_uuid(random)),
            node_id,
            uuid_text(voters.by_id[node_id].directory_id),
        )
        format_directory(files, identity, voters, now)
        return membership
    if not membership.listeners:
        return membership._replace(cluster_id=ask(membership.servers))
    raise ConfigError(
        f"{SERVERS} = {','.join(membership.servers)}: this does not name the initial voters; "
        "before this node starts, run `minikafka storage format` with --standalone, "
        "--initial-controllers or --no-initial-controllers"
    )
