"""What a consumer does only in poll, as in Java, and what that costs a busy group."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.join_group import JoinGroupRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest

COOPERATIVE = {"partition_assignment_strategy": "cooperative-sticky"}
KIP_848 = {"group_protocol": "consumer"}
BOTH = [("t", 0), ("t", 1)]


class World:
    """`busy` owns two full partitions, so each of its polls returns a record without waiting."""

    def __init__(self, **configs: Any) -> None:
        self.sim = mk.Simulator(seed=1)
        self.sim.cluster(brokers=1, group_initial_rebalance_delay_ms=0)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 2)])
        with self.sim.producer() as producer:
            for number in range(200):
                producer.send("t", b"x", partition=number % 2)
        self.configs = {"group_id": "g", "auto_offset_reset": "earliest", **configs}
        self.calls: list[str] = []
        self.busy = self.sim.consumer(client_id="busy", max_poll_records=1, **self.configs)
        names = "on_assign", "on_revoke", "on_lost"
        self.busy.subscribe("t", **{name: self.listener(name) for name in names})
        assert self.busy.poll(10_000)
        self.sim.run(1_000)

    def listener(self, name: str) -> Any:
        return lambda partitions: self.calls.append(name)

    def add_member(self) -> None:
        """Start an idle member, and wait until a heartbeat has told `busy` about it."""

        async def idle(app: mk.App) -> None:
            self.idle = app.consumer(**self.configs)
            self.idle.subscribe("t")
            while True:
                await self.idle.poll(100)

        self.sim.process(idle)
        self.sim.run(6_000)

    def step(self) -> list[str]:
        """Poll once, and work for 6 s. Returns the listeners and rebalance requests of `busy`."""
        self.calls.clear()
        start = len(self.sim.trace)
        assert self.busy.poll(100)
        self.sim.run(6_000)
        return self.calls + self.sent(start, JoinGroupRequest, SyncGroupRequest)

    def sent(self, start: int, *kinds: type) -> list[str]:
        events = [
            it for it in list(self.sim.trace)[start:] if (it.node, it.kind) == ("busy", "sent")
        ]
        return [it.what.body.NAME for it in events if isinstance(it.what.body, kinds)]


@pytest.mark.parametrize("commits_itself", [False, True])
def test_each_step_of_a_cooperative_rebalance_takes_a_poll(commits_itself: bool) -> None:
    world = World(**COOPERATIVE, enable_auto_commit=not commits_itself)
    world.add_member()
    release = ["on_revoke", "on_assign"]
    if commits_itself:
        steps = [["JoinGroup"], ["SyncGroup"], [*release, "JoinGroup"], ["SyncGroup"]]
    else:
        steps = [[], ["JoinGroup"], ["SyncGroup"], release, ["JoinGroup"], ["SyncGroup"]]
    for step in steps:
        assert world.step() == step
    assert world.step() == ["on_assign"]
    assert len(world.idle.assignment()) == 1


def test_a_joining_member_cannot_commit_but_keeps_its_positions() -> None:
    world = World(**COOPERATIVE, enable_auto_commit=False)
    world.add_member()
    assert world.step() == ["JoinGroup"]
    positions = world.busy.positions()
    with pytest.raises(mk.RebalanceInProgress, match="call poll") as refused:
        world.busy.commit()
    assert refused.value.code is mk.ErrorCode.REBALANCE_IN_PROGRESS
    assert not isinstance(refused.value, mk.CommitFailed)
    assert world.admin.list_consumer_group_offsets("g") == {}
    assert world.busy.positions() == positions
    assert world.step() == ["SyncGroup"]
    world.busy.commit()
    assert world.busy.committed(BOTH) == world.busy.positions()


def test_a_member_that_closes_while_it_joins_loses_its_partitions() -> None:
    world = World(**COOPERATIVE, enable_auto_commit=False)
    world.add_member()
    world.step()
    world.busy.close()
    assert world.calls == ["on_lost"]
    world.sim.run(4_000)
    assert world.idle.assignment() == BOTH


def test_a_busy_kip_848_member_releases_a_partition_in_its_third_poll() -> None:
    world = World(**KIP_848)
    world.add_member()
    positions = world.busy.positions()
    assert [world.step(), world.step()] == [[], ["on_revoke"]]
    assert world.idle.assignment() == []
    assert world.step() == ["on_assign"]
    (moved,) = world.idle.assignment()
    first = min(
        row["offset"] for row in world.sim.reads() if not row["consumer"].startswith("busy")
    )
    assert first == positions[moved].offset


@pytest.mark.parametrize("protocol, left_after_s", [("classic", [1, 2, 3, 4]), ("consumer", [4])])
def test_only_a_classic_member_notices_max_poll_interval_at_once(
    protocol: str, left_after_s: list[int]
) -> None:
    world = World(group_protocol=protocol, max_poll_interval_ms=1_500)  # heartbeats are 5 s apart
    members = []
    for _ in range(4):
        world.sim.run(1_050)
        members.append(world.admin.describe_consumer_groups("g")["g"].members)
    assert [second for second, left in enumerate(members, 1) if not left] == left_after_s


def test_only_poll_fetches() -> None:
    world = World()
    world.busy.seek_to_end()
    assert world.busy.poll(1_000) == []
    start = len(world.sim.trace)
    world.sim.run(2_000)
    world.sim.producer().send("t", b"late").result()
    world.sim.run(2_000)
    assert world.sent(start, FetchRequest) == []
    assert world.busy.poll(0) == []
    world.sim.run(100)
    assert [record.value for record in world.busy.poll(0)] == [b"late"]


def test_a_lookup_waits_behind_a_fetch_but_a_commit_does_not() -> None:
    world = World(fetch_max_wait_ms=2_000)
    world.busy.seek_to_end()
    assert world.busy.poll(500) == []
    began_us = world.sim.now
    world.busy.commit()
    assert world.sim.now - began_us < 50_000
    world.busy.end_offsets(BOTH)
    assert 1_400_000 < world.sim.now - began_us < 1_600_000
