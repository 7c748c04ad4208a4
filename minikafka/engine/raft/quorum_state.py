"""`quorum-state`: the epoch, leader and vote that a voter must remember after any crash.

      {"leaderId":102,"leaderEpoch":1,"votedId":102,"votedDirectoryId":"LB9N…","data_version":1}

A voter has one vote in each epoch. If it forgot that it had voted and voted again, two candidates
could win the same epoch. The new file is therefore flushed before a response is sent (currentTerm
and votedFor in the Raft paper, §5.1). See Kafka's FileQuorumStateStore and ElectionState.

Version 0 is written while `kraft.version` is 0. It has a list of voters instead of directory ids.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from minikafka.engine.log.checkpoint import Emit, read_checked
from minikafka.engine.raft.voters import Quorum
from minikafka.files import Files
from minikafka.wire.types import ZERO_UUID, uuid_from_text, uuid_text

FILE = "quorum-state"
NOBODY = -1


class Election(NamedTuple):
    """An epoch, its leader if it is known, and the candidate that got this node's vote."""

    epoch: int = 0
    leader_id: int = NOBODY
    voted_id: int = NOBODY
    voted_directory_id: bytes = ZERO_UUID


def write_election(files: Files, directory: str, election: Election, quorum: Quorum) -> None:
    state: dict[str, Any] = {
        "leaderId": election.leader_id,
        "leaderEpoch": election.epoch,
        "votedId": election.voted_id,
    }
    if quorum.kraft_version > 0:
        state["votedDirectoryId"] = uuid_text(election.voted_directory_id)
    else:
        voters = [{"voterId": voter.node_id} for voter in quorum.voters]
        state = {"clusterId": "", **state, "appliedOffset": 0, "currentVoters": voters}
    state["data_version"] = min(quorum.kraft_version, 1)
    text = json.dumps(state, separators=(",", ":"))
    files.replace(f"{directory}/{FILE}", text.encode())


def read_election(files: Files, directory: str, emit: Emit = None) -> Election | None:
    """Read the file. Returns None if it does not exist.

    Raises ValueError when it cannot be read: without it this node might vote twice.
    """
    path = f"{directory}/{FILE}"
    election = read_checked(files, path, _election, emit)
    if election is None and files.exists(path):
        raise ValueError(f"{path} is damaged. Remove this node from the voters, then its directory")
    return election


def _election(data: bytes) -> Election:
    state = json.loads(data)
    try:
        voted_directory_id = uuid_from_text(state.get("votedDirectoryId", uuid_text(ZERO_UUID)))
        epoch, leader_id, voted_id = (
            int(state[key]) for key in ("leaderEpoch", "leaderId", "votedId")
        )
    except (AttributeError, KeyError, TypeError) as error:
        raise ValueError(f"invalid election state: {error!r}") from error
    return Election(epoch, leader_id, voted_id, voted_directory_id)
