"""Transcripts of the consumer protocol (KIP-848): tests/scenarios/group_consumer.txt has its
phases, and tests/scenarios/group_migration.txt the upgrade of a classic group and its downgrade.
"""

from __future__ import annotations

from collections.abc import Iterable
from random import Random
from typing import Any

import pytest

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.assignors import (
    ASSIGNORS,
    assignment_bytes,
    assignment_of,
    subscription,
)
from minikafka.engine.group.reconciliation import flat
from minikafka.engine.metadata.image import GROUP_RESOURCE
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import TopicPartitions
from minikafka.wire.messages.sync_group import SyncGroupResponse
from tests.engine.broker.transcripts import play
from tests.engine.group.test_scenarios import Story
from tests.engine.group.world import GROUP, SEEDS, consumer_times


def parse(text: str) -> list[TopicPartition]:
    """`t0,t1` as partitions."""
    return [TopicPartition(each[:-1], int(each[-1])) for each in text.split(",") if each]


def words(partitions: Iterable[tuple[str, int]]) -> str:
    return " ".join(f"{topic}{index}" for topic, index in sorted(partitions)) or "nothing"


class ConsumerStory(Story):
    """`enter` and `beat` send ConsumerGroupHeartbeat. The other commands are classic requests."""

    def __init__(self) -> None:
        super().__init__(group_initial_rebalance_delay_ms=0, **consumer_times(1_000, 10_000))
        self.topic_ids: dict[str, bytes] = {}

    def run(self, commands: list[str]) -> list[str]:
        lines = super().run(commands)
        self.world.check_replay()
        return lines

    def label(self, member_id: str) -> str:
        return member_id if len(member_id) == 1 else super().label(member_id)

    def on_event(self, kind: str, **fields: Any) -> None:
        if kind == "group_converted":
            self.print(f"  becomes a {fields['type']} group")
        elif kind == "group_state" and self.is_consumer_group():
            self.print(f"  {fields['state']}, epoch {fields['generation']}")
        elif kind == "member_reconciled" and fields["state"] != "Stable":
            self.print(f"  {self.label(fields['member'])} has {fields['state']}")
        else:
            super().on_event(kind, **fields)

    def is_consumer_group(self) -> bool:
        group = self.world.shard.groups.get(GROUP)
        return group is None or group.TYPE == "consumer"

    def print_response(self, name: str, result: Any) -> None:
        if isinstance(result, SyncGroupResponse) and result.assignment != b"?":
            result = f"assigned {words(assignment_of(result.assignment))}"
        super().print_response(name, result)

    def do_topic(self, name: str, count: str) -> None:
        self.world.set_topic(name, int(count))
        self.topic_ids |= {name: each.topic_id for name, each in self.world.image.topics.items()}

    def do_group_config(self, **configs: str) -> None:
        self.world.image.configs[GROUP_RESOURCE, GROUP] = configs

    def do_enter(self, name: str, **options: str) -> None:
        self.do_beat(name, **{"epoch": "0", "topics": "t", "owns": "", **options})

    def do_beat(self, name: str, **options: str) -> None:
        self.ids[name] = name
        epoch = int(options.get("epoch", self.generations.get(name, 1)))
        fields: dict[str, Any] = {
            "instance_id": options.get("static"),
            "subscribed_topic_regex": options.get("regex"),
            "server_assignor": options.get("assignor"),
            "rebalance_timeout_ms": -1 if epoch else 3_000,
        }
        if "topics" in options:
            fields["subscribed_topic_names"] = options["topics"].replace(",", " ").split()
        if "owns" in options:
            fields["topic_partitions"] = [
                TopicPartitions(self.topic_ids[topic], [index])
                for topic, index in parse(options["owns"])
            ]

        def reply(result: Any) -> None:
            if isinstance(result, KafkaError):
                self.print_response(name, result)
                return
            self.generations[name] = result.member_epoch
            text = f"epoch {result.member_epoch}"
            if result.assignment is not None:
                names = {id: name for name, id in self.topic_ids.items()}
                partitions = flat(result.assignment.topic_partitions)
                text += f", assigned {words((names[id], index) for id, index in partitions)}"
            if result.heartbeat_interval_ms not in (0, 1_000):
                text += f", next heartbeat in {result.heartbeat_interval_ms} ms"
            self.print_response(name, text)

        self.world.consumer_heartbeat(name, epoch, reply, **fields)

    def do_join(self, name: str, static: str | None = None, **options: Any) -> None:
        owned = parse(options.pop("owns", ""))
        metadata = subscription(ASSIGNORS["range"], ["t"], owned, (-1, []))
        super().do_join(name, static, metadata=metadata, **options)

    def assignment(self, text: str) -> bytes:
        return b"?" if text == "unreadable" else assignment_bytes(parse(text))


@pytest.mark.parametrize("name", ["group_consumer", "group_migration"])
def test_transcript(name: str) -> None:
    play(name, ConsumerStory().run)


COMMANDS = """enter {n}|enter {n} static={s}|enter {n} topics= regex=t+|beat {n}|beat {n} owns={p}
beat {n} epoch=-1|beat {n} epoch=-2 static={s}|beat {n} epoch=2 owns=|join {c}|join {c} owns={p}
join {c} static={s}|join {c} protocols=x,range|join {c} protocols=x|sync {c}|sync {c} {c}={p}
heartbeat {c}|heartbeat {n}|leave {c}|leave {n}|remove {s}|commit {c} 0@1|wait 1|wait 4000|delete
fail-over|disk refuses|disk works|disk works|disk works|topic t 0|topic t 3"""


@pytest.mark.sample(where=lambda seed: seed < 3)
@pytest.mark.parametrize("seed", SEEDS[: len(SEEDS) // 4])
def test_requests_of_both_protocols_in_any_order_leave_nothing_behind(seed: int) -> None:
    random, story = Random(seed), ConsumerStory()
    story.world.emit = lambda kind, **fields: None
    story.run(["restart", "topic t 3"])
    choices = {"n": "NO", "c": "AB", "s": "xy", "p": ["", "t0", "t1,t2", "t9"]}
    for _ in range(8):
        story.ids = dict.fromkeys("ABNO", "")  # the classic clients restart
        commands = random.choices(COMMANDS.replace("\n", "|").split("|"), k=30)
        lines = [c.format(**{k: random.choice(v) for k, v in choices.items()}) for c in commands]
        story.run([*lines, "wait 1"])
    story.run(["disk works", "wait 400000", "delete"])
    assert not story.world.shard.groups and len(story.world.timers) == 1


def test_a_member_can_leave_although_the_classic_record_would_be_too_large() -> None:
    story = ConsumerStory()
    story.run(["topic t 4", "enter N"])
    large = subscription(ASSIGNORS["range"], ["t"], [], (-1, [])) + bytes(600_000)
    for name in "AB":
        story.world.join(name, name, lambda result: None, metadata=large)
    assert story.run(["beat N epoch=-1"])[-1].endswith("N ◄ epoch -1")
    assert list(story.world.shard.consumer_group(GROUP).members) == ["A", "B"]


def test_an_unsubscribed_topic_is_revoked_before_the_assignor_runs_again() -> None:
    story = ConsumerStory()
    story.do_group_config(**{"consumer.assignment.interval.ms": "1000"})
    story.run(["wait 1", "topic t 2", "topic u 1", "enter N topics=t,u"])
    assert story.run(["beat N topics=u"])[-1].endswith("N ◄ epoch 2, assigned u0")
    story.run(["beat N owns=u0", "beat N topics=t,u", "wait 1000"])
    assert story.run(["beat N"])[-1].endswith("N ◄ epoch 4, assigned t0 t1 u0")
