"""Aims a kill at a step of a program (simulator/process.py).

      records ─► poll ends ─► work ─► commit begins ··· commit ends ─► poll begins
                 step 1               step 2            step 3         step 4

A kill that is placed by time never falls between the work and the commit, because no time passes
there. So a strike counts the steps after records arrive, or it goes by a commit:

      just before   the last step before the request leaves: the most work that is repeated
      just after    the next step after it has left: the most work that is lost

A commit that has left is stored even if its sender dies. A timer's commit does harm only if it
overtakes some work, so the program is paused until that timer is about to fire. It then begins with
its waiting records, as after a long garbage collection. But a pause also makes the program's own
timers due, and one of them may store its work just in time. So `with_late_records` tries again
without the pause: it delays the records instead.

A write that has left is stored too. So a program that commits without waiting for its producer
seems right, until `without_last_write` drops that request.

The kill is recorded as an act that counts from the start of its millisecond, so the theatre can
repeat it.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import NamedTuple

from minikafka.lab.chaos.schedules import Fault
from minikafka.node import MS, Response
from minikafka.simulator.acts import Act
from minikafka.simulator.network import MESSAGE_OVERHEAD_BYTES, message_bytes
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.messages.end_txn import EndTxnRequest
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse

FIRST_STEPS, LATER_STEPS = 10, 40
TIMER_MS = 50
"""If a commit comes this long after its records, a timer may have sent it."""
AT_A_STEP = "kill at a step"
BEFORE_A_COMMIT = "kill just before a commit"
AFTER_A_COMMIT = "kill just after a commit"


def has_records(event: Event) -> bool:
    """Whether a client gets records."""
    is_response = event.kind == "delivered" and isinstance(event.what, Response)
    return is_response and message_bytes(event.what) > MESSAGE_OVERHEAD_BYTES


def is_arrival(event: Event) -> bool:
    """Whether a client gets records, or an acknowledgement."""
    body = getattr(event.what, "body", None)
    return has_records(event) or (event.kind == "delivered" and type(body) is ProduceResponse)


def is_commit(event: Event) -> bool:
    """Whether a client sends the commit of its offsets, or of its transaction."""
    body = getattr(event.what, "body", None) if event.kind == "sent" else None
    return type(body) is OffsetCommitRequest or (type(body) is EndTxnRequest and body.committed)


def is_write(event: Event) -> bool:
    """Whether an event is about a request to append records."""
    return type(getattr(event.what, "body", None)) is ProduceRequest


class Strike(NamedTuple):
    """A kill at a step. Its `fault` says from when it waits, and when the program is restarted."""

    kind: str
    fault: Fault
    step: int
    """It counts from the first event that `kind` waits for. Before a commit, it waits for none."""
    pauses: tuple[Fault, ...] = ()
    second_try: tuple[Act, ...] = ()
    """Other acts with the same aim, in case the kill does no harm."""

    def arm(self, sim: Simulator, acts: list[Act]) -> Callable[[], None]:
        """Wait for the event, and then add the kill to `acts`. Returns a function that stops it."""
        program, is_waiting = self.fault.target, True
        is_awaited = is_arrival if self.kind == AT_A_STEP else is_commit
        # A repair in this millisecond has let the program take these steps before any act counts.
        earlier = sim.processes[program].steps_in_this_ms if program in sim.processes else 0

        def stop() -> None:
            nonlocal is_waiting
            is_waiting = False

        def aim(step: int) -> None:
            stop()
            process, now_ms = sim.processes[program], sim.now // MS
            passed = process.steps_in_this_ms - (earlier if now_ms == self.fault.at_ms else 0)
            acts.append(Act(now_ms, "kill", passed + step, 0, program))
            process.kill_at_step(step)

        def on_event(_: int, event: Event) -> None:
            if is_waiting and is_awaited(event) and sim.network.place(event.node) == program:
                aim(self.step + (self.kind == AFTER_A_COMMIT and _can_be_withdrawn(sim)))

        assert sim.trace is not None
        if self.kind != BEFORE_A_COMMIT:
            sim.trace.listeners.append(on_event)
        elif program in sim.processes:
            aim(self.step)
        return stop


def _can_be_withdrawn(sim: Simulator) -> bool:
    """Our clients send while the program's code runs. A kill at its next step takes that back."""
    return sim.running is not None


def last_arrivals_ms(sim: Simulator) -> dict[str, int]:
    """When each program got its last records, or its last acknowledgement."""
    assert sim.trace is not None
    arrivals = filter(is_arrival, sim.trace.of("delivered"))
    return {sim.network.place(each.node): each.time // MS for each in arrivals}


def strike_after_records(
    seed: int, first_ms: int, last_ms: int, programs: tuple[str, ...]
) -> Strike:
    """The odd seeds up to 19 try steps 1 to 10."""
    random, number = Random(f"{seed}/strike"), seed // 2
    is_early = number // FIRST_STEPS % 2 == 0
    step = 1 + number % FIRST_STEPS if is_early else random.randint(1, LATER_STEPS)
    at_ms = random.randint(first_ms, (first_ms + last_ms) // 2)
    fault = Fault(at_ms, "strike", random.choice(programs), "program", last_ms - at_ms)
    return Strike(AT_A_STEP, fault, step)


class Commit(NamedTuple):
    """A program's commit in a run without faults."""

    program: str
    sent_us: int
    arrival_ms: int
    """When the program last got records before it."""
    last_step: tuple[int, int]
    """The millisecond of the program's last step before it leaves, and that step's number."""
    response: tuple[int, int]
    """The millisecond in which those records left the broker, and the number of their message."""


def watch_commits(sim: Simulator, commits: list[Commit]) -> None:
    """Add the programs' commits to the list. One that follows no new step is left out."""
    assert sim.trace is not None
    events = sim.trace.events
    arrivals: dict[str, Event] = {}
    latest: dict[str, tuple[int, int]] = {}

    def on_event(_: int, event: Event) -> None:
        if has_records(event):
            arrivals[sim.network.place(event.node)] = event
        elif is_commit(event) and (name := sim.network.place(event.node)) in sim.processes:
            process = sim.processes[name]
            step = process.last_step
            if _can_be_withdrawn(sim):
                step = sim.now // MS, process.steps_in_this_ms + 1
            if name in arrivals and latest.get(name) != step:
                latest[name] = step
                arrival = arrivals[name]
                response = events[arrival.cause].time // MS, arrival.cause
                commits.append(Commit(name, event.time, arrival.time // MS, step, response))

    sim.trace.listeners.append(on_event)


def strike_at_commit(seed: int, commits: list[Commit], last_ms: int) -> Strike:
    """Of the seeds 2, 6, 10 and so on, two strike after a commit, and then one before."""
    random = Random(f"{seed}/commit")
    commit = random.choice(commits)
    is_before = seed // 4 % 3 == 2
    at_ms, step = commit.last_step if is_before else ((commit.sent_us - 1) // MS, 1)
    for_ms = max(1_000, (last_ms - at_ms) // 2)
    fault = Fault(at_ms, "strike", commit.program, "program", for_ms)
    if is_before:
        return Strike(BEFORE_A_COMMIT, fault, step)
    # kafka-python's timer can be due 1 ms before it fires, so every other pause ends that early.
    end_ms = at_ms - seed // 4 % 3
    pause = Fault(commit.arrival_ms, "pause", commit.program, "program", end_ms - commit.arrival_ms)
    pauses = (pause,) if pause.for_ms > 0 else ()
    return Strike(AFTER_A_COMMIT, fault, step, pauses, with_late_records(commit))


def with_late_records(commit: Commit) -> tuple[Act, ...]:
    """Acts that bring the records just before a timer's commit, and kill the program just after."""
    commit_ms = commit.sent_us // MS
    if commit_ms - commit.arrival_ms < TIMER_MS:
        return ()
    sent_ms, number = commit.response
    return (
        Act(sent_ms, "delay", number, commit_ms - 2 - commit.arrival_ms),
        Act(commit_ms + 2, "kill", program=commit.program),
        Act(commit_ms + 1_000, "mend", program=commit.program),
    )


def without_last_write(sim: Simulator, acts: list[Act]) -> list[Act]:
    """Change the acts of a finished run with a kill after a commit. Empty if nothing has written.

    The program's last write before that commit is delayed. As soon as the commit has left, the
    write is dropped and the program is killed. A program that waits for it has not committed then.
    """
    assert sim.trace is not None
    kill = next(act for act in acts if act.step)
    end_ms = kill.at_ms + 1
    writes = [
        (event.time // MS, number)
        for number, event in enumerate(sim.trace)
        if event.kind == "sent" and is_write(event)
        if sim.network.place(event.node) == kill.program
    ]
    if not writes:
        return []
    changed = [act for act in acts[: acts.index(kill)] if act.program]  # its pause
    if earlier := [each for each in writes if each[0] < end_ms]:
        sent_ms, number = earlier[-1]
        changed += [Act(sent_ms, "delay", number, end_ms - sent_ms), Act(end_ms, "lose", number)]
    changed.append(Act(end_ms, "kill", program=kill.program))
    changed.append(Act(end_ms + 1_000, "mend", program=kill.program))
    return sorted(changed, key=lambda act: act.at_ms)
