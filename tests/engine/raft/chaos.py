"""A random quorum run: appends during power cuts and link failures, then recovery and progress.

python -m tests.engine.raft.chaos 0 5000        run seeds 0 to 4999 and list those that fail
"""

from __future__ import annotations

import sys
from random import Random
from typing import Any

from minikafka.engine.raft.raft import Raft, Role
from tests.engine.raft.raft_world import Violation, World


class Chaos:
    """One run: `trouble_ms` of faults, followed by checks that the quorum recovers."""

    def __init__(self, seed: int, raft_class: type[Raft] = Raft, trouble_ms: int = 20_000) -> None:
        self.random = random = Random(f"chaos {seed}")
        self.world = World(
            seed,
            voters=random.choice([1, 2, 3, 3, 3, 4, 5]),
            observers=random.choice([0, 1, 2]),
            raft_class=raft_class,
            kraft_version=random.choice([0, 1, 1]),
            has_slow_disks=random.random() < 0.7,
            is_encoded=seed % 10 == 0,
            controller_quorum_fetch_snapshot_max_bytes=random.choice([100, 1 << 20]),
        )
        self.trouble_ms = trouble_ms
        self.world.loss = random.choice([0.0, 0.02, 0.2])
        self.world.doubling = random.choice([0.0, 0.1])
        self.world.longest_delay_ms = random.choice([2, 50, 300])
        self.actions = [
            *[self.append] * 12,
            *[self.crash, self.restart, self.cut, self.heal] * 2,
            self.snapshot,
            *[self.change_voters] * random.choice([0, 2]),
            self.resign,
            self.stand,
        ]

    def play(self) -> World:
        world = self.world
        world.start()
        end = world.now + self.trouble_ms * 1000
        while world.now < end:
            world.run(self.random.choice([5, 50, 200, 1000]))
            self.random.choice(self.actions)()
        world.cuts.clear()
        world.loss, world.longest_delay_ms = 0.0, 5
        world.start()
        known = len(world.acknowledged)
        for _ in range(2):  # a leader of now, not one that is about to be replaced
            world.run_until(self.appends_are_committed)
            known, before = len(world.acknowledged), known
            assert known > before
        world.run_until(
            lambda: all(each.state == world.committed for each in world.members.values())
        )
        lost = set(world.acknowledged) - set(world.committed)
        if lost:
            raise Violation(f"ConsistentCommittedData: {sorted(lost)} were acknowledged")
        return world

    def appends_are_committed(self) -> bool:
        world, leader = self.world, self.world.leader()
        before = len(world.acknowledged)
        if leader is not None:
            world.append(leader.me.node_id)
            world.run(100)
        return len(world.acknowledged) > before

    # --- what happens ---
    def any_node(self) -> int:
        return self.random.choice(list(self.world.members))

    def append(self) -> None:
        for node_id in self.world.members:
            self.world.append(node_id, self.random.randrange(1, 4))

    def crash(self) -> None:
        member = self.world.members[self.any_node()]
        if member.raft is not None:
            member.stop(torn=self.random.random() < 0.5)

    def restart(self) -> None:
        self.world.start(self.any_node())

    def cut(self) -> None:
        nodes = list(self.world.members)
        some = self.random.sample(nodes, self.random.randrange(1, len(nodes) + 1))
        rest = [node_id for node_id in nodes if node_id not in some]
        self.world.cut(some, rest)
        if self.random.random() < 0.7:  # else they still hear the others
            self.world.cut(rest, some)

    def heal(self) -> None:
        self.world.cuts.clear()

    def snapshot(self) -> None:
        self.world.snapshot(self.any_node())

    def change_voters(self) -> None:
        leader = self.world.leader()
        if leader is not None:
            node_id = self.any_node()
            is_added = node_id not in leader.voters.by_id
            self.world.change_voter(node_id, is_added, lambda answer: None)

    def resign(self) -> None:
        leader = self.world.leader()
        if leader is not None:
            leader.resign(self.world.now)

    def stand(self) -> None:
        """Expire the timeouts of several nodes at the same moment."""
        for raft in self.world.rafts():
            if raft.role in (Role.FOLLOWER, Role.UNATTACHED) and self.random.random() < 0.7:
                raft.miss_leader(self.world.now)


def main(first: int, end: int) -> None:
    seen: dict[Any, int] = {}
    failed = 0
    for seed in range(first, end):
        try:
            world = Chaos(seed).play()
        except Exception as error:
            failed += 1
            print(f"seed {seed}: {type(error).__name__} {error}"[:300], flush=True)
            if failed >= 10:
                break
            continue
        if (seed + 1) % 500 == 0:
            print(f"seeds {first} to {seed}: {failed} failed", flush=True)
        for change in world.transitions:
            seen[change] = seen.get(change, 0) + 1
    print(f"seeds {first} to {seed}: {failed} failed")
    for (source, target), count in sorted(seen.items(), key=lambda item: -item[1]):
        print(f"{count:6}  {source.value} → {target.value}")


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
