"""Runs a workload with one set of settings. Times are in µs.

The consumer's program takes `handle_us` per record, and then polls again. A run raises ValueError
if a batch fails, is split or is retried, or if the run takes a minute.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, is_dataclass
from functools import partial
from typing import Any

from minikafka.calls import record_calls
from minikafka.engine.admin import NewTopic
from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.simulator.account import account_of
from minikafka.simulator.account.sends import Write
from minikafka.simulator.hardware import Hardware, Link
from minikafka.simulator.simulator import Simulator
from minikafka.support.numeric import plain
from minikafka.trace import Event, Trace
from minikafka.viz.workload.arrivals import Arrivals
from minikafka.wire.messages.fetch import FetchResponse

TOPIC = "records"
Settings = dict[str, Any]

DEFAULTS: Settings = {
    "linger_ms": 5,
    "batch_size": 16_384,
    "acks": "all",
    "max_in_flight_requests_per_connection": 5,
    "compression_type": "none",
    "buffer_memory": 33_554_432,
    "fetch_min_bytes": 1,
    "fetch_max_wait_ms": 500,
    "max_poll_records": 500,
    "handle_us": 20,
    "latency_ms": 0.2,
    "mb_per_s": 125,
    "fsync_ms": 0,
}
"""Kafka's defaults and the simulator's machines. `handle_us` is the consumer's work per record.
`fsync_ms` 0 leaves flushing to the operating system, as Kafka does by default. Any other value
flushes each append (`flush.messages` = 1), and is the duration of a flush."""

LONGEST_MS = 60_000
"""A run that takes longer than this is stopped."""

FETCHING = ("fetch_min_bytes", "fetch_max_wait_ms", "max_poll_records")
MACHINES = ("handle_us", "latency_ms", "mb_per_s", "fsync_ms")


def settings_of(given: Mapping[str, Any]) -> Settings:
    """All settings, with defaults for those that are not given. Raises ValueError."""
    unknown = sorted(set(given) - set(DEFAULTS))
    if unknown:
        raise ValueError(f"unknown setting: {', '.join(unknown)}")
    return DEFAULTS | {name: plain(value) for name, value in given.items()}


@dataclass(frozen=True, slots=True)
class Trial:
    """A finished run of a workload."""

    sim: Simulator
    trace: Trace
    settings: Settings
    record_bytes: int
    begun: int  # when the warm-up was over
    arrived: list[int]  # for each record, when it was due
    taken: list[int]  # for each record, when `send` accepted it
    polls: list[tuple[int, int]]  # the time and the number of records of each poll that had some
    writes: list[Write]  # the batches after the warm-up


class _Program:
    """The consumer's program: it polls, processes the records, and polls again."""

    def __init__(self, sim: Simulator, count_polled: Callable[[], int], handle_us: float) -> None:
        self._sim, self._count_polled, self._handle_us = sim, count_polled, handle_us
        self._is_idle = True
        self.polls: list[tuple[int, int]] = []
        self.count = 0  # of the records so far

    def on_event(self, _: int, event: Event) -> None:
        """A waiting poll hands fetched records to the program, or else sends the next fetch."""
        is_fetched = isinstance(getattr(event.what, "body", None), FetchResponse)
        if event.kind == "delivered" and is_fetched and self._is_idle:
            self._is_idle = False
            self._sim.call_later(0, self.poll)

    def poll(self) -> None:
        count = self._count_polled()
        self._is_idle = not count
        if count:
            self.polls.append((self._sim.now, count))
            self.count += count
            self._sim.call_later(count * self._handle_us / MS, self.poll)


def _tiny_sender(kind: Any, sim: Simulator, sending: Settings) -> tuple[Any, Any]:
    """A tiny producer, and its `send`. Raises ValueError for a setting that it lacks."""
    own = {name: sending[name] for name in ("linger_ms", "batch_size")}
    if lacked := [name for name in sending if name not in own and sending[name] != DEFAULTS[name]]:
        raise ValueError(f"this producer cannot change {lacked[0]}")
    producer = kind(sim, sim.address(), TOPIC, **own)
    if is_dataclass(kind) and "send" not in vars(producer):  # exported by an earlier version
        record_calls(producer)
    return producer, producer.send


def _start_reading(consumer: Any) -> Callable[[], int]:
    """Send the first fetch of the engine's consumer. The result polls, and counts the records."""
    consumer.assign([(TOPIC, 0)])
    consumer.position((TOPIC, 0))
    consumer.poll()
    return lambda: len(consumer.poll())


def _start_reading_tiny(sim: Simulator, consumer: Any) -> Callable[[], int]:
    """The same for a tiny consumer, which fetches by itself."""
    sim.run_until(lambda: isinstance(consumer.positions.get(0), int), LONGEST_MS)
    return lambda: sum(map(len, consumer.poll().values()))


def run_trial(
    settings: Mapping[str, Any],
    arrivals: Arrivals,
    seed: int = 7,
    rules: Rules = None,
    *,
    tiny_producer: Any = None,
    kafka: Any = None,
) -> Trial:
    """Run a workload, from the first arrival until everything has been polled.

    `kafka` is a package such as `minikafka.tiny`, whose broker and clients then make the run.
    """
    chosen = settings_of(settings)
    network = Link(int(chosen["latency_ms"] * MS), 50, float(chosen["mb_per_s"]))
    hardware = Hardware(flush_us=chosen["fsync_ms"] * MS)
    sim = Simulator(seed, network=network, hardware=hardware, rules=rules)
    assert sim.trace is not None
    if kafka is None:
        sim.broker(**({"log_flush_interval_messages": 1} if chosen["fsync_ms"] else {}))
        sim.admin().create_topics([NewTopic(TOPIC)])
    else:
        kafka.cluster(sim, brokers=1)
        tiny_producer = kafka.Producer
    fetching = {name: chosen[name] for name in FETCHING}
    sending = {n: v for n, v in chosen.items() if n not in (*FETCHING, *MACHINES)}
    if tiny_producer is None:
        send = partial((producer := sim.producer(**sending)).send, TOPIC)
    else:
        producer, send = _tiny_sender(tiny_producer, sim, sending)
    consumer: Any = sim.consumer(**fetching) if kafka is None else None
    # Warm up the producer, so that the picture does not show its setup. Use a typical record:
    # compression makes a tiny one larger, which would spoil the producer's size estimate for
    # hundreds of batches.
    values = arrivals.values(seed)
    send(values[0])
    producer.flush()
    if kafka is None:
        count_polled = _start_reading(consumer)
    else:
        consumer = kafka.Consumer(sim, sim.address(), TOPIC, **fetching)
        count_polled = _start_reading_tiny(sim, consumer)
    program = _Program(sim, count_polled, chosen["handle_us"])
    sim.trace.listeners.append(program.on_event)
    sim.run(3 * chosen["latency_ms"] + 1)

    begun, flushes, taken = sim.now, sorted(arrivals.flush_ms), []
    arrived = [begun + us for us in arrivals.times(seed)]
    for number, time in enumerate(arrived):
        while flushes and begun + flushes[0] * MS <= time:
            _run_until(sim, begun + int(flushes.pop(0) * MS))
            producer.flush()
        _run_until(sim, time)
        send(values[number % len(values)])
        taken.append(sim.now)
    _run_until(sim, begun + int(arrivals.window_ms * MS))
    producer.close()
    if not sim.run_until(lambda: program.count >= len(arrived), LONGEST_MS):
        raise ValueError(f"the records were not read in {LONGEST_MS / 1_000:.0f} s: {chosen}")

    writes = account_of(sim.trace).writes.all[1:]
    if any(len(write.attempts) > 1 for write in writes):
        raise ValueError("a batch was split or sent again, so its latency cannot be measured")
    if any(write.outcome != "acknowledged" for write in writes):
        raise ValueError("not all batches were delivered")
    size = arrivals.record_bytes
    return Trial(sim, sim.trace, chosen, size, begun, arrived, taken, program.polls, writes)


def _run_until(sim: Simulator, time: int) -> None:
    if time > sim.now:
        sim.run_until(None, (time - sim.now + 0.5) / MS)  # + 0.5, as times round down to whole µs
