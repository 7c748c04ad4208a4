"""Group scenarios: tests/scenarios/group.txt for the phases of the classic protocol, and
tests/scenarios/group_offsets.txt for committed offsets.
"""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_groups import DescribedGroup
from minikafka.wire.messages.join_group import JoinGroupResponse
from minikafka.wire.messages.sync_group import SyncGroupResponse
from tests.engine.broker.transcripts import play
from tests.engine.group.world import GROUP, World

PARAMETERS = {"session": "session_ms", "rebalance": "rebalance_ms"}


class Story:
    """The commands of the transcripts, and how their results are printed.

    Each line has the time since the beginning of its block. `A ◄ …` is the response to client A.
    An indented line says what the coordinator did.
    """

    def __init__(self, **configs: object) -> None:
        self.lines: list[str] = []
        self.ids: dict[str, str] = {}  # the last member id of each client
        self.generations: dict[str, int] = {}
        self.instances: dict[str, str] = {}
        self.labels: dict[str, str] = {}
        self.configs = {"group_min_session_timeout_ms": 1000, **configs}
        self.world = World(self.on_event, **self.configs)
        self.begun = self.world.now

    def run(self, commands: list[str]) -> list[str]:
        self.lines, self.begun = [], self.world.now
        for line in commands:
            command, *words = line.split()
            options = dict(word.split("=", 1) for word in words if "=" in word)
            names = [word for word in words if "=" not in word]
            getattr(self, f"do_{command.replace('-', '_')}")(*names, **options)
        return self.lines

    def print(self, text: str) -> None:
        self.lines.append(f"{(self.world.now - self.begun) // 1000:>5} ms  {text}")

    def label(self, member_id: str) -> str:
        """`A` for the first member id of client A, `A'` for the next."""
        if member_id not in self.labels:
            label = member_id[:-37]
            while label in self.labels.values():
                label += "'"
            self.labels[member_id] = label
        return self.labels[member_id]

    def on_event(self, kind: str, **fields: Any) -> None:
        match kind:
            case "group_state":
                self.print(f"  {fields['state']}, generation {fields['generation']}")
            case "member_joined":
                self.print(f"  {self.label(fields['member'])} joins")
            case "member_left":
                self.print(f"  {self.label(fields['member'])} is removed: {fields['why']}")
            case "group_records_not_written":
                self.print(f"  not written: {fields['reason'].partition(':')[0]}")

    def print_response(self, name: str, result: Any) -> None:
        match result:
            case KafkaError():
                text = result.code.name
            case ErrorCode():
                text = result.name
            case JoinGroupResponse(error_code=ErrorCode.NONE):
                self.ids[name] = result.member_id
                self.generations[name] = result.generation_id
                text = f"generation {result.generation_id}, {result.protocol_name}"
                if result.members:
                    members = " ".join(self.label(each.member_id) for each in result.members)
                    text += f", leader of {members}"
                if result.skip_assignment:
                    text += ", skips the assignment"
            case JoinGroupResponse():
                text = ErrorCode(result.error_code).name
            case SyncGroupResponse():
                text = f"assigned {result.assignment.decode() or 'nothing'}"
            case DescribedGroup():
                members = " ".join(self.label(each.member_id) for each in result.members)
                text = f"{result.group_state}: {members or 'no members'}"
            case list():
                text = " ".join(code.name for code in result)
            case _:
                text = str(result)
        self.print(f"{name} ◄ {text}")

    # --- members ---
    def do_join(self, name: str, static: str | None = None, **options: Any) -> None:
        """Join as a client does: twice, if it needs a member id first."""
        if static is not None:
            self.instances[name] = static
        parameters: dict[str, Any] = {
            PARAMETERS.get(key, key): int(value) if str(value).isdecimal() else value
            for key, value in options.items()
        }

        def reply(result: Any) -> None:
            if getattr(result, "error_code", 0) == ErrorCode.MEMBER_ID_REQUIRED:
                self.ids[name] = result.member_id
                self.world.join(name, result.member_id, reply, **parameters)
            else:
                self.print_response(name, result)

        member_id = "" if static is not None else self.ids.get(name, "")
        self.world.join(name, member_id, reply, instance=static, **parameters)

    def do_get_id(self, name: str) -> None:
        """Only the first half of `join`."""

        def reply(result: JoinGroupResponse) -> None:
            self.ids[name] = result.member_id
            self.print_response(name, result)

        self.world.join(name, "", reply)

    def assignment(self, text: str) -> bytes:
        return text.encode()

    def do_sync(self, name: str, **assignments: str) -> None:
        self.world.sync(
            self.ids.get(name, ""),
            self.generations.get(name, -1),
            {self.ids[member]: self.assignment(text) for member, text in assignments.items()},
            lambda result: self.print_response(name, result),
            self.instances.get(name),
        )

    def do_heartbeat(self, name: str) -> None:
        self.world.heartbeat(
            self.ids.get(name, ""),
            self.generations.get(name, -1),
            lambda result: self.print_response(name, result),
            self.instances.get(name),
        )

    def do_leave(self, name: str) -> None:
        self.world.leave(self.ids[name], lambda result: self.print_response(name, result))

    def do_remove(self, instance: str) -> None:
        """Remove a static member without its member id, as an operator would."""
        self.world.leave("", lambda result: self.print_response("operator", result), instance)

    def do_set_generation(self, name: str, generation: str) -> None:
        """Set a client's generation, as if it had missed the later ones."""
        self.generations[name] = int(generation)

    # --- groups and offsets ---
    def do_commit(self, name: str, place: str) -> None:
        """Commit `partition@offset`."""
        partition, offset = place.split("@")
        self.world.commit_offset(
            self.ids.get(name, ""),
            self.generations.get(name, -1),
            int(partition),
            int(offset),
            lambda result: self.print_response(name, result),
            self.instances.get(name),
        )

    def do_offsets(self, stable: str = "") -> None:
        """Print the committed offset of each partition; an error, if a stable one must wait."""
        self.world.fetch_offsets(
            lambda result: self.print_response("offsets", result), stable == "required"
        )

    def do_transaction(self, producer: str, place: str) -> None:
        """A record of TxnOffsetCommit, as Apache Kafka writes it."""
        partition, offset = place.split("@")
        self.world.write_transactional(int(producer), int(partition), int(offset))

    def do_end(self, producer: str, how: str) -> None:
        self.world.write_marker(int(producer), how == "commit")

    def do_describe(self) -> None:
        self.world.ask(
            lambda shard: shard.describe(GROUP), lambda result: self.print_response("group", result)
        )

    def do_delete(self) -> None:
        self.world.ask(
            lambda shard: shard.delete(GROUP, self.world.now),
            lambda result: self.print_response("delete", result),
        )

    def do_delete_offsets(self, *partitions: str) -> None:
        wanted = [("t", int(partition)) for partition in partitions]
        self.world.ask(
            lambda shard: shard.delete_offsets(GROUP, wanted, self.world.now),
            lambda result: self.print_response("delete", result),
        )

    # --- time and trouble ---
    def do_wait(self, ms: str, heartbeats: str = "") -> None:
        """Let time pass. These members send a heartbeat each second, which is not printed."""
        for _ in range(int(ms) // 1000):
            self.world.pass_time(1000)
            for name in heartbeats.split(",") if heartbeats else ():
                self.world.heartbeat(self.ids[name], self.generations[name], lambda result: None)
        self.world.pass_time(int(ms) % 1000)

    def do_followers(self, how: str) -> None:
        """`lag`: new records are not committed. `catch-up`: all are."""
        self.world.partition.is_late = how == "lag"
        if how == "catch-up":
            self.world.commit()

    def do_disk(self, how: str) -> None:
        """`refuses` every record, or `works`."""
        self.world.partition.refuses = how == "refuses"

    def do_config(self, **configs: str) -> None:
        self.world.groups.config = BrokerConfig.of({**self.configs, **configs})

    def do_restart(self) -> None:
        self.world.start()

    def do_fail_over(self) -> None:
        self.world.fail_over()


def test_the_phases_of_the_classic_protocol() -> None:
    play("group", Story().run)


def test_the_life_of_committed_offsets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "minikafka.engine.coordinator.shard.SLICE_BYTES", 1
    )  # loading takes several turns
    story = Story(
        offsets_retention_minutes=1,
        offsets_retention_check_interval_ms=10_000,
        group_initial_rebalance_delay_ms=0,
    )
    play("group_offsets", story.run)
