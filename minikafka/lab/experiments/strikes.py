"""Kills a program at one of the first steps after its records arrive (simulator/process.py).

      records ─► poll ends ─► work ─► commit begins ··· commit ends ─► poll begins
                 step 1               step 2            step 3         step 4

A kill that is placed by time never falls between the work and the commit, because no time passes
there. The kill is recorded as an act that counts from the start of its millisecond, so the theatre
can repeat it.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from minikafka.lab.chaos.schedules import Fault
from minikafka.node import MS, Response
from minikafka.simulator.acts import Act
from minikafka.simulator.network import MESSAGE_OVERHEAD_BYTES, message_bytes
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.messages.produce import ProduceResponse

FIRST_STEPS, LATER_STEPS = 10, 40


def invent_strike(
    seed: int, first_ms: int, last_ms: int, programs: tuple[str, ...]
) -> tuple[Fault, int]:
    """When a strike waits for records, and its step. The first 20 seeds try steps 1 to 10."""
    random, number = Random(f"{seed}/strike"), seed // 2
    is_early = number // FIRST_STEPS % 2 == 0
    step = 1 + number % FIRST_STEPS if is_early else random.randint(1, LATER_STEPS)
    at_ms = random.randint(first_ms, (first_ms + last_ms) // 2)
    return Fault(at_ms, "strike", random.choice(programs), "program", last_ms - at_ms), step


def last_arrivals_ms(sim: Simulator) -> dict[str, int]:
    """When each program got its last records, or its last acknowledgement."""
    assert sim.trace is not None
    arrivals = filter(_is_arrival, sim.trace.of("delivered"))
    return {sim.network.place(each.node): each.time // MS for each in arrivals}


def _is_arrival(event: Event) -> bool:
    if event.kind != "delivered" or not isinstance(message := event.what, Response):
        return False
    return message_bytes(message) > MESSAGE_OVERHEAD_BYTES or type(message.body) is ProduceResponse


def strike(sim: Simulator, program: str, step: int, acts: list[Act]) -> Callable[[], None]:
    """Wait for records, arm the kill, and add its act. Returns a function that stops waiting."""
    is_waiting = True

    def stop() -> None:
        nonlocal is_waiting
        is_waiting = False

    def on_event(_: int, event: Event) -> None:
        if is_waiting and _is_arrival(event) and sim.network.place(event.node) == program:
            stop()
            process = sim.processes[program]
            acts.append(Act(sim.now // MS, "kill", process.steps_in_this_ms + step, 0, program))
            process.kill_at_step(step)

    assert sim.trace is not None
    sim.trace.listeners.append(on_event)
    return stop
