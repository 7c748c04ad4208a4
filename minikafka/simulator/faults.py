"""The faults of machines, links and election timers.

Acts (replay/fault_phrases.py) use these faults by name, such as "power". `disturb` and `harm`
start a fault, and return the function that ends it.

`set_timeouts` replaces random election timeouts with fixed ones, to force or prevent a split vote:

      together             1 ├──────────●    ├──●      each votes for itself, and nobody wins;
                           2 ├──────────●    ├──●      the next round is the same

      one after the other  1 ├──────────●              the first candidate wins
                           2 ├─────────────◌           before the next one times out

Raft's timeouts are random (§5.2), so that the first case is rare.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from minikafka.engine.raft.raft import Raft, Role
from minikafka.simulator.hardware import Link
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator

End = Callable[[], None]

LINKS = {
    "loss": Link(loss=0.1),
    "duplicate": Link(duplicates=True),
    "reorder": Link(jitter_us=800_000),  # messages overtake those of other connections
}
TURN_US = 1_000_000


def disturb(sim: Simulator, what: str, source: str, target: str) -> End:
    """Start "cut", "cut-one-way" or one of LINKS. Only "cut" affects both directions."""
    if what in LINKS:
        sim.network.set_link(source, target, LINKS[what])
        return partial(sim.network.set_link, source, target, Link())
    sim.cut(source, target, both_ways=what == "cut")
    return partial(sim.heal, source, target)


def harm(sim: Simulator, what: str, host: SimulatedBroker, amount: str = "") -> End | None:
    """Start a fault of one machine. Returns None if it needs a process, and none is running."""
    match what:
        case "pause":
            host.pause()
            return host.resume
        case "slow-flush":
            host.files.slow_down(int(amount), lambda: sim.now)
            return partial(host.files.slow_down, sim.hardware.flush_us / 1000, None)
        case "kill-writing":
            host.files.kill_after(int(amount))
            return partial(repair, host)
        case _ if not host.alive:
            return None
        case "fail-flush":
            host.files.fail_flush()
            return partial(repair, host)
        case "power":
            host.crash(torn=True)
        case "kill":
            host.kill()
        case "stop":
            host.close()
    return partial(restart, host)


def restart(host: SimulatedBroker) -> None:
    if not host.alive:
        host.restart()


def repair(host: SimulatedBroker) -> None:
    """Cancel the disk faults that are still due, and restart the process if it has ended."""
    host.files.kill_after(None)
    host.files.fail_flush(False)
    restart(host)


def expire_timer(host: SimulatedBroker) -> None:
    """End a controller's election timeout now. A leader has none."""
    raft = host.node.quorum
    is_waiting = raft.role not in (Role.LEADER, Role.RESIGNED, Role.OBSERVER)
    if is_waiting and host.alive and not host.is_paused:
        with host.entered() as now:
            raft.miss_leader(now)


def set_timeouts(sim: Simulator, *, is_spread: bool) -> None:
    """From now on, make leaderless controllers stand for election together, or in turn."""
    hosts = sim.cluster_hosts()
    voters = [host for host in hosts if host.node_id in host.node.quorum.voters.by_id]
    for place, host in enumerate(voters):
        fields = {"how": "together", "every_us": TURN_US, "offset_us": 0}
        if is_spread:
            fields |= {"how": "one after the other", "offset_us": place * TURN_US // len(voters)}
        sim._record(host.name, "timeouts_moved", fields)
        keep_timeouts(sim, host)


def keep_timeouts(sim: Simulator, host: SimulatedBroker) -> None:
    """Apply the latest `set_timeouts` to a controller, for example after a restart."""
    moved = [event.what for event in sim.trace or () if event.kind == "timeouts_moved"
             and event.node == host.name]  # fmt: skip
    if not moved or not host.alive:
        return
    raft, every_us, offset_us = host.node.quorum, moved[-1]["every_us"], moved[-1]["offset_us"]
    is_together = moved[-1]["how"] == "together"

    def move(at: int) -> int:
        at += int((offset_us - at) % every_us)
        if is_together and raft.role is Role.FOLLOWER:
            _align_followers(sim, raft, at)
        return at

    with host.entered() as now:
        raft.move_timeouts(move, now)


def _align_followers(sim: Simulator, raft: Raft, until: int) -> None:
    """Give this timeout to the followers that last heard from the leader at about the same time."""
    for host in sim.cluster_hosts():
        other = host.node.quorum
        if other is raft or other.follower is None or raft.follower is None:
            continue
        if raft.follower.trusts_until - other.follower.trusts_until < TURN_US:
            other.postpone_timeout(until)
