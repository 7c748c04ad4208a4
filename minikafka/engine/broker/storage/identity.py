"""The identity of a broker: `meta.properties`, at the root of its data directory.

      cluster.id=UoW8tq0fT5qg6S5mVQd9xA
      directory.id=5k9iV7kQTf2JH4mA1rZ0dg
      node.id=1
      version=1

A data directory belongs to one node of one cluster permanently. With a different `node.id`, a
broker would serve logs that the cluster believes to be elsewhere, so it refuses to start. See
Kafka's MetaProperties (version 1 is KRaft's) and KIP-858.

Differs: Kafka requires a formatted directory. Here an empty one is formatted at the first start,
with a new cluster id (see also format.py).
"""

from __future__ import annotations

import errno
import json
from contextlib import suppress
from random import Random
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.log.checkpoint import (
    META_PROPERTIES,
    read_meta_properties,
    write_meta_properties,
)
from minikafka.engine.log.names import holds_log, parse_partition
from minikafka.engine.raft.quorum_state import FILE as QUORUM_STATE
from minikafka.wire.types import is_uuid, random_uuid, uuid_from_text, uuid_text

if TYPE_CHECKING:
    from minikafka.files import Files

VERSION = "1"
BOOTSTRAP = "bootstrap.checkpoint"
METADATA_DIRECTORY = f"{METADATA_TOPIC}-0"


class WrongDirectory(OSError):
    """The data directory belongs to another broker or has an unknown format."""

    def __init__(self, reason: str) -> None:
        super().__init__(errno.EINVAL, reason, META_PROPERTIES)

    def __str__(self) -> str:
        return f"{self.filename}: {self.strerror}"


class Identity(NamedTuple):
    """The data directory's owner. The ids are UUIDs, in Kafka's text form."""

    cluster_id: str
    node_id: int
    directory_id: str

    @property
    def directory_uuid(self) -> bytes:
        return uuid_from_text(self.directory_id)


def is_alone(files: Files) -> bool:
    """Whether this directory belongs to a stand-alone broker."""
    if not files.exists(METADATA_DIRECTORY) or files.exists(f"{METADATA_DIRECTORY}/{QUORUM_STATE}"):
        return False
    return any(name.endswith(".log") for name in files.list(METADATA_DIRECTORY))


def check_alone(files: Files, node_id: int) -> None:
    """Raise WrongDirectory if the directory belongs to a cluster.

    The decisions of a stand-alone broker would contradict those of the other nodes.
    """
    path = f"{METADATA_DIRECTORY}/{QUORUM_STATE}"
    if files.exists(path):
        with suppress(ValueError):
            state = json.loads(files.read(path))
            voters = [each["voterId"] for each in state.get("currentVoters") or ()]
            if voters not in ([], [node_id]):
                raise WrongDirectory(
                    f"this directory belongs to a cluster whose controllers are {voters}; list "
                    "them in controller.quorum.voters, or use another directory"
                )


def identify(files: Files, node_id: int, random: Random, cluster_id: str = "") -> Identity:
    """Read the directory's identity, or claim it for `node_id` if it has none.

    A new directory becomes part of the cluster `cluster_id`, or of a new one.

    Raises WrongDirectory with the actual and expected values.
    """
    found = read_meta_properties(files)
    if not files.exists(METADATA_DIRECTORY):
        logs = [name for name in files.list() if parse_partition(name) and holds_log(files, name)]
        if logs:
            raise WrongDirectory(
                f"{METADATA_DIRECTORY} is missing, but logs exist ({logs[0]}, …); without it "
                "they belong to no topic. Restore it, or use another directory"
            )
    if found is None:
        if files.exists(METADATA_DIRECTORY):
            raise WrongDirectory(
                f"the file is missing, but {METADATA_DIRECTORY} exists; a new file would assign "
                "these logs to another cluster. Restore it, or use another directory"
            )
        cluster_id = cluster_id or uuid_text(random_uuid(random))
        identity = Identity(cluster_id, node_id, uuid_text(random_uuid(random)))
        write_identity(files, identity)
        return identity
    if found.get("version") != VERSION:
        raise WrongDirectory(f"expected version {VERSION}, found {found.get('version')}")
    for name in ("cluster.id", "node.id", "directory.id"):
        if not found.get(name):
            raise WrongDirectory(f"{name} is missing")
    if not is_uuid(found["directory.id"]):
        raise WrongDirectory(f"directory.id {found['directory.id']} is not a UUID")
    if found["node.id"] != str(node_id):
        raise WrongDirectory(
            f"this directory belongs to node.id {found['node.id']}, "
            f"but the broker is configured with node.id {node_id}"
        )
    return Identity(found["cluster.id"], node_id, found["directory.id"])


def write_identity(files: Files, identity: Identity) -> None:
    """Claim a directory."""
    properties = {
        "cluster.id": identity.cluster_id,
        "directory.id": identity.directory_id,
        "node.id": str(identity.node_id),
        "version": VERSION,
    }
    write_meta_properties(files, properties)
