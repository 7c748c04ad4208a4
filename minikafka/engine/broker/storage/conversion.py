"""Converts a stand-alone broker's directory for use as the first node of a cluster.

      the metadata log    … Topic, Partition, Config │ KRaftVersion 1, KRaftVoters 1@kafka-1:9093
      quorum-state                                     └─► {"leaderId":1,"leaderEpoch":1,…}

The log keeps its records, and gains one that names the first voter. The cluster thus inherits all
topics, and other nodes can read the log and join. `quorum-state` is written last, and atomically. A
directory without it is still stand-alone, even after a crash between the two steps.
"""

from __future__ import annotations

from random import Random

from minikafka.engine.broker.storage.identity import WrongDirectory, identify, is_alone
from minikafka.engine.log.checkpoint import take_clean_shutdown, write_clean_shutdown
from minikafka.engine.raft.quorum_state import Election, write_election
from minikafka.engine.raft.replicated_log import DIRECTORY, ReplicatedLog, control_batch
from minikafka.engine.raft.voters import IN_CONFIG, Quorum, Voter, VoterSet
from minikafka.files import Files
from minikafka.wire.messages.control_records import KRaftVersionRecord


def convert(files: Files, me: Voter, now: int) -> None:
    """Make this node the only controller of a cluster. Others reach it at `me`'s listener.

    Raises WrongDirectory unless the directory belongs to a stand-alone broker with this id.
    """
    if not is_alone(files):
        raise WrongDirectory("this directory does not belong to a stand-alone broker")
    identity = identify(files, me.node_id, Random(0))  # the ids exist, so Random is unused
    me = me._replace(directory_id=identity.directory_uuid)
    was_clean = take_clean_shutdown(files)
    log = ReplicatedLog(files, Quorum(IN_CONFIG, 0, VoterSet()), now, clean=was_clean)
    version = KRaftVersionRecord(k_raft_version=1)
    voters = control_batch([version, VoterSet([me]).record()], now)
    log.append(voters.build(), log.last_epoch, now)
    log.close(now)
    if was_clean:
        write_clean_shutdown(files)
    election = Election(log.last_epoch, me.node_id, me.node_id, me.directory_id)
    write_election(files, DIRECTORY, election, log.history.latest)
