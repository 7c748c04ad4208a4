"""Runs the quorum scenarios in tests/scenarios/quorum.txt."""

from __future__ import annotations

from typing import Any

from minikafka.node import MS
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.begin_quorum_epoch import BeginQuorumEpochRequest
from minikafka.wire.messages.end_quorum_epoch import EndQuorumEpochRequest
from minikafka.wire.messages.fetch_snapshot import FetchSnapshotRequest
from minikafka.wire.messages.vote import VoteRequest
from minikafka.wire.schema import Message
from tests.engine.broker.transcripts import play
from tests.engine.raft.raft_world import World

SHOWN = BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchSnapshotRequest, VoteRequest


class Story:
    """The commands of the transcripts, and how their results are printed.

    Each line has the time since the beginning of its block. `1 ► 2 Vote` is a request of node 1 to
    node 2. Fetches are not shown.
    """

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.roles: dict[int, str] = {}
        self.world = World()
        self.begun = self.world.now

    def run(self, commands: list[str]) -> list[str]:
        self.lines, self.begun = [], self.world.now
        for line in commands:
            command, *words = line.split()
            getattr(self, f"do_{command}")(*words)
        return self.lines

    def print(self, text: str) -> None:
        self.lines.append(f"{(self.world.now - self.begun) // MS:>5} ms  {text}")

    def on_event(self, node_id: int, kind: str, fields: dict[str, Any]) -> None:
        match kind:
            case "quorum_role":
                text = f"{fields['role']}, epoch {fields['epoch']}"
                if fields["role"] in ("Follower", "Observer") and fields["leader"] >= 0:
                    text += f", leader {fields['leader']}"
                if self.roles.get(node_id) != text:
                    self.roles[node_id] = text
                    self.print(f"{node_id}: {text}")
            case "quorum_truncated":
                self.print(
                    f"{node_id}: removes offsets {fields['offset']} to {fields['before'] - 1}"
                )

    def on_message(self, source: int, target: int, body: Message) -> None:
        if isinstance(body, SHOWN):
            is_pre_vote = isinstance(body, VoteRequest) and body.topics[0].partitions[0].pre_vote
            self.print(f"{source} ► {target} {body.NAME}{' (pre-vote)' if is_pre_vote else ''}")

    # --- commands ---
    def do_quorum(self, voters: str, observers: str = "0", seed: str = "7") -> None:
        """A new quorum; observers are started one by one."""
        self.world = World(int(seed), voters=int(voters), observers=int(observers))
        self.world.on_event, self.world.on_message = self.on_event, self.on_message
        self.begun, self.roles = self.world.now, {}
        self.world.start(*self.world.voter_ids)

    def do_wait(self, ms: str) -> None:
        self.world.run(int(ms))

    def do_append(self, node_id: str, count: str = "1") -> None:
        self.world.append(int(node_id), int(count))

    def do_cut(self, *node_ids: str) -> None:
        """Separate these nodes from the others."""
        some = {int(node_id) for node_id in node_ids}
        rest = self.world.members.keys() - some
        self.world.cut(some, rest)
        self.world.cut(rest, some)

    def do_heal(self) -> None:
        self.world.cuts.clear()

    def do_crash(self, node_id: str) -> None:
        self.world.members[int(node_id)].stop()

    def do_start(self, node_id: str) -> None:
        self.world.start(int(node_id))

    def do_stop(self, node_id: str) -> None:
        """Stop cleanly: resign first."""
        member = self.world.members[int(node_id)]
        assert member.raft is not None
        member.raft.resign(self.world.now)

    def do_timeout(self, *node_ids: str) -> None:
        """The election timeouts of these nodes end now, all at once."""
        for node_id in node_ids:
            raft = self.world.members[int(node_id)].raft
            assert raft is not None
            raft.miss_leader(self.world.now)

    def do_snapshot(self, node_id: str) -> None:
        self.world.snapshot(int(node_id))

    def do_add(self, node_id: str) -> None:
        self.world.change_voter(int(node_id), True, self.print_answer)

    def do_remove(self, node_id: str) -> None:
        self.world.change_voter(int(node_id), False, self.print_answer)

    def print_answer(self, answer: Any) -> None:
        self.print(f"admin ◄ {ErrorCode(answer.error_code).name}")

    def do_logs(self) -> None:
        """Show each node's log."""
        for node_id, member in self.world.members.items():
            raft = member.raft
            if raft is None:
                continue
            start, end, committed = raft.log.log.log_start_offset, raft.log_end_offset, "nothing"
            if raft.high_watermark:
                committed = f"below {raft.high_watermark}"
            voters = " ".join(map(str, raft.voters.by_id))
            self.print(
                f"{node_id} has {start} to {end - 1}, committed {committed}; voters {voters}"
            )


def test_quorum() -> None:
    play("quorum", Story().run)
