"""The metadata quorum's voters and their change history.

      offset   record in the log            voters from here on
      -1       (the node's config)          1 2 3
      4        KRaftVoters                  1 2 3 4       ← applies as soon as it is appended
      9        KRaftVoters                  1 2 4         ← truncated: the line above applies again

One voter is added or removed at a time (Ongaro's thesis, §4.1). A majority of the old set and a
majority of the new one then have a voter in common, so they cannot elect two leaders. That is why a
set takes effect as soon as its record is appended, and why the next change has to wait until this
one is committed (KIP-853).

A voter is a node *and* its directory. A node that comes back with an empty disk has a new directory
id, and counts as a different voter, because it has forgotten its votes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from minikafka.wire.messages.common import ControllerListener, KRaftVersionFeature
from minikafka.wire.messages.control_records import RecordedVoter, VotersRecord
from minikafka.wire.types import ZERO_UUID

IN_CONFIG = -1
"""The offset of a voter set that comes from the config, not from the log."""


class Listener(NamedTuple):
    """Where a controller can be reached."""

    name: str
    host: str
    port: int


class Voter(NamedTuple):
    """A voter. The directory id is zero if unknown (`controller.quorum.voters`)."""

    node_id: int
    directory_id: bytes = ZERO_UUID
    listeners: tuple[Listener, ...] = ()
    kraft_versions: tuple[int, int] = (0, 1)

    @property
    def endpoints(self) -> list[ControllerListener]:
        """The listeners in the format that messages use."""
        return [ControllerListener(*each) for each in self.listeners]

    def matches(self, node_id: int, directory_id: bytes) -> bool:
        same = ZERO_UUID in (self.directory_id, directory_id) or self.directory_id == directory_id
        return self.node_id == node_id and same


class VoterSet:
    """The voters, by node id. Immutable: each change makes a new set."""

    __slots__ = ("by_id",)

    def __init__(self, voters: Iterable[Voter] = ()) -> None:
        self.by_id = {voter.node_id: voter for voter in sorted(voters)}

    def __len__(self) -> int:
        return len(self.by_id)

    def __iter__(self) -> Iterator[Voter]:
        return iter(self.by_id.values())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, VoterSet) and self.by_id == other.by_id

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"VoterSet({', '.join(map(str, self.by_id))})"

    @property
    def majority(self) -> int:
        return len(self.by_id) // 2 + 1

    def includes(self, voter: Voter) -> bool:
        known = self.by_id.get(voter.node_id)
        return known is not None and known.matches(voter.node_id, voter.directory_id)

    def others(self, node_id: int) -> list[Voter]:
        return [voter for voter in self if voter.node_id != node_id]

    def with_voter(self, voter: Voter) -> VoterSet:
        """A new set with this voter, which replaces any voter with the same node id."""
        return VoterSet([*self.others(voter.node_id), voter])

    def without(self, node_id: int) -> VoterSet:
        return VoterSet(self.others(node_id))

    def record(self) -> VotersRecord:
        return VotersRecord(
            voters=[
                RecordedVoter(
                    voter_id=voter.node_id,
                    voter_directory_id=voter.directory_id,
                    endpoints=voter.endpoints,
                    k_raft_version_feature=KRaftVersionFeature(*voter.kraft_versions),
                )
                for voter in self
            ]
        )

    @classmethod
    def of(cls, record: VotersRecord) -> VoterSet:
        return cls(
            Voter(
                each.voter_id,
                each.voter_directory_id,
                listeners_of(each.endpoints),
                (
                    each.k_raft_version_feature.min_supported_version,
                    each.k_raft_version_feature.max_supported_version,
                ),
            )
            for each in record.voters
        )


def listeners_of(endpoints: Iterable[Any]) -> tuple[Listener, ...]:
    """Convert a message's listeners."""
    return tuple(Listener(each.name, each.host, each.port) for each in endpoints)


class Quorum(NamedTuple):
    """The voters as of the record at `offset`, and the level of `kraft.version`.

    At level 0 the voters are fixed by every node's config. From level 1, they are in the log.
    """

    offset: int
    kraft_version: int
    voters: VoterSet


class VoterHistory:
    """All voter sets that a truncation or a snapshot may still need, oldest first."""

    __slots__ = ("_entries",)

    def __init__(self, first: Quorum) -> None:
        self._entries = [first]

    @property
    def latest(self) -> Quorum:
        return self._entries[-1]

    def add(self, quorum: Quorum) -> None:
        self._entries.append(quorum)

    def before(self, end_offset: int) -> Quorum:
        """The set that was in effect just before `end_offset`."""
        return next(
            (each for each in reversed(self._entries) if each.offset < end_offset), self._entries[0]
        )

    def may_vote(self, voter: Voter, high_watermark: int) -> bool:
        """Whether this node is a voter, or its removal is not committed yet.

        Such a node keeps acting as a voter (Raft thesis, §4.2.2). It may be the only one that has
        the record of its removal. The others then need its vote, but cannot get it, because their
        logs are shorter.
        """
        committed = self.before(high_watermark)
        return any(
            each.voters.includes(voter) for each in self._entries if each.offset >= committed.offset
        )

    def truncate(self, end_offset: int) -> None:
        """Forget the sets whose records were at `end_offset` or later."""
        self._entries = [each for each in self._entries if each.offset < end_offset]

    def forget_before(self, offset: int) -> None:
        """Forget the sets that were replaced before `offset`, which no truncation can restore."""
        kept = self.before(offset)
        self._entries = [each for each in self._entries if each.offset >= kept.offset]
