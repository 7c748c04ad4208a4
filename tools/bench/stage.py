"""Runs the same program on either of two stages: a real broker, or the fitted simulator.

    perform(Sockets("127.0.0.1:9092"), settings, load)        the measurement
    perform(Simulated(machines), settings, load)              the model's prediction

      load.per_s None     send ‖ send ‖ send ‖ …  flush      as fast as `send` accepts records
      load.per_s 5,000    ·  send  · ·  send ·    flush      a Poisson process; the same instants
                                                             on both stages

Both stages run the same producer code, and only the timing differs. A record's latency is measured
from its scheduled send time, so it includes the delay of a late program or a blocking `send`
(no coordinated omission).

In the simulator, the program waits while its producer works. This models a Python program, which
shares the GIL with the sender thread.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from functools import partial
from itertools import cycle, islice
from math import ceil, inf
from typing import TYPE_CHECKING, Any, Protocol

from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.producer.producer import DeliveryFuture, Producer
from minikafka.simulator.hardware import Hardware, Link
from minikafka.simulator.machine import SimulatedHost
from minikafka.simulator.simulator import Simulator
from minikafka.viz.workload.arrivals import Arrivals

if TYPE_CHECKING:
    from minikafka.files import Files
    from minikafka.node import Node

TOPIC = "minikafka-trade"
PARTITION = 0
SEED = 7
SECOND_US = 1_000_000
Settings = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Load:
    """`count` records of `record_bytes` each. If `per_s` is None, they are sent at full speed."""

    count: int
    record_bytes: int = 100
    per_s: float | None = None

    def due_us(self) -> list[int]:
        """When each record is due, in µs from the start."""
        assert self.per_s is not None
        window_ms = 1_200 * self.count / self.per_s  # 20 % above the expected duration
        times = Arrivals(per_ms=self.per_s / 1_000, window_ms=window_ms).times(SEED)
        return times[: self.count]

    def values(self) -> list[bytes]:
        every = Arrivals(record_bytes=self.record_bytes).values(SEED)
        return list(islice(cycle(every), self.count))


@dataclass(frozen=True, slots=True)
class Outcome:
    """The results of a run. The latencies are None at full speed, where nothing has a due time."""

    records_per_s: float
    requests: float
    p50_ms: float | None = None
    p99_ms: float | None = None


@dataclass(frozen=True, slots=True)
class Machines:
    """The timing model of a client, a broker and the link between them.

    `send_us` is the time that the program spends in one `send` call. `late_us` is how late it
    wakes from a sleep. `switch_us` is how long a busy thread may hold the GIL while another one
    waits (`sys.getswitchinterval`).
    """

    send_us: float = 2.0
    late_us: float = 80.0
    switch_us: int = 5_000
    client: Hardware = field(default_factory=Hardware)
    broker: Hardware = field(default_factory=Hardware)
    link: Link = field(default_factory=lambda: Link(50, jitter_us=0, bytes_per_us=inf))

    def to_json(self) -> dict[str, Any]:
        """The model as JSON values. None stands for infinity, which JSON cannot represent."""
        data = asdict(self)
        for part in ("client", "broker", "link"):
            data[part] = {n: None if value == inf else value for n, value in data[part].items()}
        return data

    @classmethod
    def of(cls, fields: Mapping[str, Any]) -> Machines:
        """The inverse of `to_json`."""

        def part(kind: type[Any], name: str) -> Any:
            return kind(**{n: inf if value is None else value for n, value in fields[name].items()})

        parts = {"client": part(Hardware, "client"), "broker": part(Hardware, "broker")}
        return cls(**{**fields, **parts, "link": part(Link, "link")})


class Stage(Protocol):
    """An environment that runs the program."""

    def producer(self, settings: Settings) -> Producer:
        """A producer whose topic exists."""
        ...

    def now(self) -> float:
        """The current time, in µs."""
        ...

    def until(self, at: float) -> None:
        """Wait until the time `at`. Returns immediately if it has passed."""
        ...

    def on_sent(self) -> None:
        """Called after each `send` returns."""
        ...


def perform(stage: Stage, settings: Settings, load: Load) -> Outcome:
    """Run the program once. Raises RuntimeError if a record fails, which would skew the result."""
    values = load.values()
    with stage.producer(settings) as producer:
        producer.send(TOPIC, b"first", partition=PARTITION).result()
        began = stage.now()
        acknowledged = (_unpaced if load.per_s is None else _paced)(stage, producer, load, values)
        producer.flush()
        took = stage.now() - began
        metrics = producer.statistics().metrics
    if metrics.record_error_total:
        raise RuntimeError(f"{metrics.record_error_total} of {load.count} records failed")
    assert metrics.records_per_request_avg is not None
    requests = (load.count + 1) / metrics.records_per_request_avg - 1
    if not acknowledged:
        return Outcome(load.count * SECOND_US / took, requests)
    latencies = sorted(acknowledged)
    p50, p99 = (latencies[ceil(part * load.count) - 1] / 1_000 for part in (0.5, 0.99))
    return Outcome(load.count * SECOND_US / took, requests, p50, p99)


def _unpaced(stage: Stage, producer: Producer, load: Load, values: list[bytes]) -> list[float]:
    send, on_sent = producer.send, stage.on_sent
    for value in values:
        send(TOPIC, value, partition=PARTITION)
        on_sent()
    return []


def _paced(stage: Stage, producer: Producer, load: Load, values: list[bytes]) -> list[float]:
    latencies: list[float] = []
    now, began = stage.now, stage.now()

    def on_ack(due: float, _: DeliveryFuture) -> None:
        latencies.append(now() - due)

    for value, due_us in zip(values, load.due_us(), strict=True):
        due = began + due_us
        stage.until(due)
        producer.send(TOPIC, value, partition=PARTITION).add_callback(partial(on_ack, due))
        stage.on_sent()
    producer.flush()
    return latencies


# ---- the stages ----------------------------------------------------------------------------------
class Sockets:
    """A real broker at the given address."""

    def __init__(self, address: str) -> None:
        self._address = address

    @contextmanager
    def topic(self) -> Iterator[None]:
        """Create the program's topic, and delete it at the end. Raises KafkaError."""
        with Admin(self._address) as admin:
            admin.create_topics([NewTopic(TOPIC)])
            try:
                yield
            finally:
                admin.delete_topics([TOPIC])

    def producer(self, settings: Settings) -> Producer:
        return Producer(self._address, **settings)

    def now(self) -> float:
        return time.perf_counter() * SECOND_US

    def until(self, at: float) -> None:
        left_s = at / SECOND_US - time.perf_counter()
        if left_s > 0:
            time.sleep(left_s)

    def on_sent(self) -> None:
        pass


class Simulated:
    """A simulator with the timing model `machines`."""

    def __init__(self, machines: Machines) -> None:
        self._machines = machines

    def producer(self, settings: Settings) -> Producer:
        machines = self._machines
        self._sim = sim = _World(SEED, trace=False, network=machines.link, hardware=machines.broker)
        sim.broker()
        with sim.admin() as admin:
            admin.create_topics([NewTopic(TOPIC)])
        producer = sim.producer(**settings)
        self._client = sim.last_host
        self._client.hardware = machines.client
        self._client.switch_us = machines.switch_us
        self._spent_us = 0.0  # program time that does not yet add up to a whole µs
        return producer

    def now(self) -> float:
        return self._sim.now

    def until(self, at: float) -> None:
        self._client.release_gil()
        if at > self._sim.now:
            self._run(at + self._machines.late_us)

    def on_sent(self) -> None:
        """Advance the clock by the time spent in the producer and in the call to `send`."""
        client = self._client
        if client._busy_until > self._sim.now:  # it sent something
            client.release_gil()
        client.is_held = True
        self._spent_us += self._machines.send_us
        whole = int(self._spent_us)
        self._spent_us -= whole
        self._run(max(self._sim.now, client._busy_until) + whole)

    def _run(self, at: float) -> None:
        left_us = int(at) - self._sim.now
        if left_us > 0:
            self._sim.run_until(None, (left_us + 0.5) / 1_000)  # + 0.5: µs are rounded down


class _Process(SimulatedHost):
    """A client in a Python process.

    The program holds the GIL while it computes. Incoming messages wait until it makes a system call
    or `switch_us` has passed.
    """

    switch_us = 0
    is_held = False

    def __init__(self, *arguments: Any) -> None:
        self._pending: list[tuple[Any, int]] = []
        self._until = 0  # when the current wait for the GIL ends
        super().__init__(*arguments)

    def _deliver(self, message: Any, cause: int) -> None:
        if not self.is_held:
            super()._deliver(message, cause)
            return
        if not self._pending:
            self._until = self._sim.now + self.switch_us
            self._sim._push(self._until, self._on_switch_interval, None, cause)
        self._pending.append((message, cause))

    def _on_switch_interval(self) -> None:
        if self._sim.now >= self._until:  # otherwise a later wait has begun, with its own timer
            self.release_gil()

    def release_gil(self) -> None:
        self.is_held = False
        pending, self._pending = self._pending, []
        for message, cause in pending:
            super()._deliver(message, cause)

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        self.release_gil()
        return super().wait(done, timeout_ms)


class _World(Simulator):
    """A simulator that models clients as Python processes. `last_host` is the last host added."""

    last_host: _Process

    def host(
        self, node: Node, *, listen: str | None = None, files: Files | None = None
    ) -> SimulatedHost:
        self.last_host = _Process(self, lambda: node, listen, None)
        return self.last_host
