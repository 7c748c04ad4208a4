"""Times each record of a run from `send` to its acknowledgement. The trace knows only batches.

      sends      │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │
      producer   metadata, connection, id ─► the first acknowledgement
                 └─────── its start ────────┘└──── these records count

A producer's start can take 100 ms, which would be the 99th percentile of a short run, whatever the
settings are. So its records are left out, with two exceptions. After a fault, a slow start is part
of the fault's cost. And if a producer sends most of its records at once, there is no other time.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from minikafka.engine.producer.producer import DeliveryFuture, Producer
from minikafka.engine.program import App, Program
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator

FAULTS = "killed", "crashed", "paused", "cut", "slowed", "dropped", "process_killed"

WITHOUT_START = (
    "The percentiles cover the acknowledged records, except for a producer's start: those that it "
    "sent before its first acknowledgement."
)
WITH_START = (
    "The percentiles include the start of a producer that began after a fault, or that sent most "
    "of its records before its first acknowledgement."
)


class Timing(NamedTuple):
    """What a stopwatch has measured."""

    sent: int
    seconds: float  # from the first send to the end of the run
    latencies_ms: list[float]  # sorted
    notes: set[str]


@dataclass
class _Times:
    """The records of one producer, in µs."""

    sends: list[int] = field(default_factory=list)
    acknowledged: list[tuple[int, int]] = field(default_factory=list)  # from when to when

    def start(self, now: Callable[[], int]) -> Callable[[DeliveryFuture], None]:
        """Note a send. Returns the callback for its future."""

        def stop(future: DeliveryFuture) -> None:
            if future.error() is None:
                self.acknowledged.append((began, now()))

        self.sends.append(began := now())
        return stop


class Stopwatch:
    """Call `watch` before a story, and `read` after it."""

    def __init__(self) -> None:
        self._producers: list[_Times] = []

    def watch(self, sim: Simulator) -> None:
        """Time the producers that this simulator and its programs create from now on."""
        create, start = sim.producer, sim.process

        def producer(**configs: Any) -> Producer:
            created = create(**configs)
            self._producers.append(times := _Times())
            created.send = partial(_send, sim, times, created.send)  # type: ignore[method-assign]
            return created

        def process(
            program: Program[Any], name: str | None = None, cluster: str | None = None
        ) -> Any:
            started = start(program, name, cluster)
            started.program = partial(self._run, program)  # it is called when time advances
            return started

        sim.producer, sim.process = producer, process  # type: ignore[method-assign]

    def read(self, sim: Simulator) -> Timing:
        """The times of all producers together."""
        assert sim.trace is not None
        producers = [*self._producers, *_asyncio_producers(sim)]
        first_fault = min((each.time for each in sim.trace.of(*FAULTS)), default=sim.now)
        counted, notes = list[tuple[int, int]](), set[str]()
        for records in (each.acknowledged for each in producers if each.acknowledged):
            started = min(ended for _, ended in records)
            later = [(began, ended) for began, ended in records if began >= started]
            if started <= first_fault and 2 * len(later) >= len(records):
                counted += later
                notes.add(WITHOUT_START)
            else:
                counted += records
                notes.add(WITH_START)
        sends = [time for each in producers for time in each.sends]
        seconds = (sim.now - min(sends, default=sim.now)) / 1e6
        latencies_ms = sorted((ended - began) / MS for began, ended in counted)
        return Timing(len(sends), seconds, latencies_ms, notes)

    def _run(self, program: Program[Any], app: App) -> Any:
        create = app.producer

        def producer(**configs: Any) -> Any:
            created: Any = create(**configs)
            untimed = created.send
            self._producers.append(times := _Times())

            async def send(*values: Any, **named: Any) -> Any:
                stop = times.start(lambda: round(app.now_ms * MS))
                return (await untimed(*values, **named)).add_callback(stop)

            created.send = lambda *given, **named: app.call(partial(send, *given, **named))
            return created

        app.producer = producer  # type: ignore[method-assign]
        return program(app)


def _send(
    sim: Simulator, times: _Times, send: Callable[..., DeliveryFuture], *values: Any, **named: Any
) -> DeliveryFuture:
    stop = times.start(lambda: sim.now)
    return send(*values, **named).add_callback(stop)


def _asyncio_producers(sim: Simulator) -> list[_Times]:
    """The records of each asyncio program."""
    assert sim.trace is not None
    programs: dict[str, _Times] = {}
    for time, node, kind, _, what in sim.trace.of("batch_closed", "batch_acknowledged"):
        sends = what.get("sent_us", ())
        times = programs.setdefault(node, _Times())
        if kind == "batch_closed":
            times.sends += sends
        else:
            times.acknowledged += [(began, time) for began in sends]
    return [*programs.values()]
