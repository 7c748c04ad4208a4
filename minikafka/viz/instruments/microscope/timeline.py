"""Simulates a run for the microscope and follows every record. Times are in µs.

    arrivals   ı  ı ıı   ı ı                          drawn once; A and B get the same
    batch      ▕▁▂▂▃▄▄▅█▌▷ closed because full        opened · closed · sent · left · arrived ·
    wire                 └──►┐                        appended · answered · acknowledged
    broker      ▕‖ fetch parked▏──► answered          parked · why it was answered
    consumer                   ▕██▆▄▁                 fetched · handed out by poll

A run has one producer, one broker, one partition and one consumer, whose program takes `handle_us`
per record. All data comes from the trace, except the time at which a message leaves its machine.
That depends on the cost of the turn, so the simulator reports it.

Between `sent` and `left`, the producer's machine compresses and sends the batch. With one
partition, no batch closes for the reasons "request" or "memory": when memory runs out, the previous
batch is already full, and the program blocks. A second partition would show both reasons, but the
lanes would no longer share the same record order.

The picture assumes that each batch is sent once. A run raises ValueError if a batch fails, is split
or is retried, or if it takes a minute. The sliders cannot produce such a run.

A record's latency is measured from its arrival, not from the call to `send`: a `send` that blocks
delays the following records, and a measurement that begins with the call would not show it
(coordinated omission). Records keep their order, so a batch is a range of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields, is_dataclass
from functools import lru_cache, partial
from math import ceil, log
from random import Random
from typing import TYPE_CHECKING, Any

from minikafka.calls import record_calls
from minikafka.engine.admin import NewTopic
from minikafka.node import MS, Message
from minikafka.record.batch import batches as batches_in
from minikafka.ruleset import Rules
from minikafka.simulator.account import account_of
from minikafka.simulator.hardware import Hardware, Link
from minikafka.simulator.network import message_bytes
from minikafka.simulator.simulator import Simulator
from minikafka.support.numeric import convert_fields, plain
from minikafka.trace import Event
from minikafka.viz.instruments.tiny_adapters import TinyConsumer
from minikafka.wire.messages.fetch import FetchResponse
from minikafka.wire.topics import partitions_of

if TYPE_CHECKING:
    from minikafka.node import Unmuted
    from minikafka.simulator.machine import SimulatedHost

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
        raise ValueError(f"unknown microscope setting: {', '.join(unknown)}")
    return DEFAULTS | {name: plain(value) for name, value in given.items()}


@dataclass(frozen=True, slots=True)
class Arrivals:
    """Records that a program will send: a Poisson process, the same for every configuration.

    From `burst_ms[0]` to `burst_ms[1]`, they arrive `burst` times as often. The program calls
    flush() at each time in `flush_ms`, and close() at the end of `window_ms`.
    """

    per_ms: float = 0.5
    record_bytes: int = 400
    window_ms: float = 100
    burst: float = 1
    burst_ms: tuple[float, float] = (0, 0)
    flush_ms: tuple[float, ...] = ()

    def __post_init__(self) -> None:
        convert_fields(self)

    @property
    def expected_count(self) -> float:
        """The average number of records."""
        first, last = (min(ms, self.window_ms) for ms in self.burst_ms)
        return self.per_ms * (self.window_ms + (self.burst - 1) * (last - first))

    def times(self, seed: int) -> list[int]:
        """The arrival times in µs. Every rate uses the same random numbers."""
        draw, now = Random(f"{seed}/microscope").random, 0.0
        found: list[int] = []
        first, last = self.burst_ms
        while True:
            per_us = self.per_ms / MS * (self.burst if first <= now / MS < last else 1)
            now -= log(1.0 - draw()) / per_us
            if now >= self.window_ms * MS:
                return found
            found.append(int(now))

    def values(self, seed: int) -> list[bytes]:
        """The record values: JSON lines, so that compression has an effect."""
        return list(_values(self.record_bytes, seed))


@lru_cache(maxsize=64)
def _values(size_bytes: int, seed: int) -> tuple[bytes, ...]:
    random = Random(f"{seed}/values")
    found = []
    for number in range(61):
        line = ""
        while len(line) < size_bytes:
            who, what = random.choice(CUSTOMERS), random.choice(PRODUCTS)
            line += f'{{"n":{random.randrange(10**6)},"who":"{who}","what":"{what}","at":{number}}}'
        found.append(line[:size_bytes].encode())
    return tuple(found)


CUSTOMERS = ("alice", "bob", "carol", "dave", "erin", "frank", "grace", "heidi")
PRODUCTS = ("tea", "coffee", "scone", "soup", "juice", "milk", "bread", "an apple")


@dataclass(slots=True)
class Batch:
    """The stages of a batch, in order. Times are in µs."""

    opened: int
    first: int  # its records: first <= i < first + count
    closed: int | None = None
    why: str = ""  # why it closed: the trace's reason, or "slot" if it waited for a response
    count: int = 0
    size_bytes: int = 0
    wire_bytes: int = 0
    sent: int | None = None  # when its machine starts to compress and send it
    left: int | None = None
    arrived: int | None = None
    appended: int | None = None
    answered: int | None = None  # when the response left the broker
    acknowledged: int | None = None


@dataclass(slots=True)
class Fetch:
    """A fetch and its response, which holds the records first <= i < end."""

    left: int
    arrived: int | None = None
    parked: int | None = None
    has: str = ""  # the bytes available when it was parked
    why: str = ""  # why it returned: "at once", or "bytes" or "timeout" if it was parked
    answered: int | None = None
    fetched: int | None = None
    first: int = 0
    end: int = 0
    size_bytes: int = 0


BATCH = tuple(each.name for each in fields(Batch))
FETCH = tuple(each.name for each in fields(Fetch))


@dataclass(frozen=True, slots=True)
class Spread:
    """Latencies in ms. Percentiles use the nearest rank, without interpolation."""

    p50: float
    p99: float
    most: float

    @classmethod
    def of(cls, latencies_us: Sequence[int]) -> Spread:
        ordered = sorted(latencies_us)

        def at(part: float) -> float:
            return ordered[max(0, ceil(part * len(ordered)) - 1)] / MS if ordered else 0.0

        return cls(at(0.5), at(0.99), at(1.0))


@dataclass(frozen=True, slots=True)
class Measured:
    """The results of one configuration. `records_per_second` covers the time from the first arrival
    to the last acknowledgement."""

    records: int
    records_per_second: float
    acknowledged: Spread
    polled: Spread
    requests: int
    sent_bytes: int
    record_bytes: int
    batches: dict[str, int]
    fetches: int
    fetches_because: dict[str, int]
    polls: int
    blocked_ms: float


@dataclass(slots=True)
class Run:
    """One configuration's run. `arrivals`, `taken` (when `send` accepted the record),
    `acknowledged` and `polled` hold one time per record."""

    settings: Settings
    arrivals: list[int]
    taken: list[int]
    batches: list[Batch]
    fetches: list[Fetch]
    polls: list[tuple[int, int, int]]  # time, first record, end (exclusive)
    record_bytes: int
    # Only for the built-in story of a view:
    sim: Simulator | None = field(default=None, compare=False, repr=False)
    drawn: dict[str, Any] | None = field(default=None, compare=False, repr=False)

    @property
    def acknowledged(self) -> list[int]:
        return [
            at
            for batch in self.batches
            if (at := batch.acknowledged) is not None
            for _ in range(batch.count)
        ]

    @property
    def polled(self) -> list[int]:
        return [at for at, first, end in self.polls for _ in range(first, end)]

    def measured(self) -> Measured:
        acknowledged, arrivals = self.acknowledged, self.arrivals
        took = acknowledged[-1] - arrivals[0] if arrivals else 0
        blocked = sum(late for late in _lateness(arrivals, self.taken))
        return Measured(
            records=len(arrivals),
            records_per_second=len(arrivals) * 1_000 * MS / took if took else 0.0,
            acknowledged=Spread.of([b - a for a, b in zip(arrivals, acknowledged, strict=True)]),
            polled=Spread.of([b - a for a, b in zip(arrivals, self.polled, strict=True)]),
            requests=len(self.batches),
            sent_bytes=sum(batch.wire_bytes for batch in self.batches),
            record_bytes=self.record_bytes * len(arrivals),
            batches=dict(sorted(Counter(batch.why for batch in self.batches).items())),
            fetches=len(self.fetches),
            fetches_because=dict(sorted(Counter(f.why for f in self.fetches if f.why).items())),
            polls=len(self.polls),
            blocked_ms=blocked / MS,
        )

    def to_json(self) -> dict[str, Any]:
        """The data for the browser. Each batch and fetch is a list of its field values."""
        return {
            "batches": [[getattr(batch, name) for name in BATCH] for batch in self.batches],
            "fetches": [[getattr(fetch, name) for name in FETCH] for fetch in self.fetches],
            "polls": [list(poll) for poll in self.polls],
            "late": [[i, at] for i, at in enumerate(self.taken) if at > self.arrivals[i]],
            "measured": asdict(self.measured()),
            **({"drawn": self.drawn} if self.drawn else {}),
        }


def _lateness(arrivals: Sequence[int], taken: Sequence[int]) -> list[int]:
    """How long `send` was blocked: overlapping waits count once."""
    found, until = [], 0
    for arrived, at in zip(arrivals, taken, strict=True):
        found.append(max(0, at - max(arrived, until)))
        until = max(until, at)
    return found


# ---- the run ---------------------------------------------------------------------------------


class _ObservedSimulator(Simulator):
    """A simulator that also records when each message left its machine."""

    def __init__(self, seed: int, settings: Settings, rules: Rules) -> None:
        network = Link(int(settings["latency_ms"] * MS), 50, float(settings["mb_per_s"]))
        hardware = Hardware(flush_us=settings["fsync_ms"] * MS)
        super().__init__(seed, network=network, hardware=hardware, rules=rules)
        self.left: dict[int, int] = {}

    def _send(self, source: SimulatedHost, message: Message | Unmuted, sent: int) -> None:
        self.left[sent] = source._busy_until
        super()._send(source, message, sent)


class _Program:
    """The consumer's program: it polls, processes the records, and polls again."""

    def __init__(self, sim: Simulator, consumer: Any, handle_us: float) -> None:
        self._sim, self._consumer, self._handle_us = sim, consumer, handle_us
        self._is_idle = True
        self.polls: list[tuple[int, int, int]] = []  # time, first offset, end (exclusive)

    def on_event(self, _: int, event: Event) -> None:
        """A waiting poll hands fetched records to the program, or else sends the next fetch."""
        is_fetched = isinstance(getattr(event.what, "body", None), FetchResponse)
        if event.kind == "delivered" and is_fetched and self._is_idle:
            self._is_idle = False
            self._sim.call_later(0, self.poll)

    def poll(self) -> None:
        records = self._consumer.poll()
        self._is_idle = not records
        if records:
            self.polls.append((self._sim.now, records[0].offset, records[-1].offset + 1))
            self._sim.call_later(len(records) * self._handle_us / MS, self.poll)


def _records_in(message: Any) -> bytes:
    """The batches in the response to a fetch. Any other message has none."""
    if not isinstance(body := getattr(message, "body", None), FetchResponse):
        return b""
    return b"".join(each.records or b"" for each in partitions_of(body).values())


def _tiny_sender(kind: Any, sim: Simulator, sending: Settings) -> tuple[Any, Any]:
    """A tiny producer, and its `send`. Raises ValueError for a setting that it lacks."""
    own = {name: sending[name] for name in ("linger_ms", "batch_size")}
    if lacked := [name for name in sending if name not in own and sending[name] != DEFAULTS[name]]:
        raise ValueError(f"this producer cannot change {lacked[0]}")
    producer = kind(sim, sim.address(), TOPIC, **own)
    if is_dataclass(kind) and "send" not in vars(producer):  # exported by an earlier version
        record_calls(producer)
    return producer, producer.send


def look(
    settings: Mapping[str, Any],
    arrivals: Arrivals,
    seed: int = 7,
    rules: Rules = None,
    tiny_producer: Any = None,
    kafka: Any = None,
    read: Callable[[Simulator, int], dict[str, Any]] | None = None,
) -> Run:
    """Run one configuration, from the first arrival until everything has been polled.

    `kafka` is a package such as `minikafka.tiny`, whose broker and clients then make the run.
    `read` gets the simulator and the time at which the arrivals begin, and returns `Run.drawn`.
    """
    chosen = settings_of(settings)
    sim = _ObservedSimulator(seed, chosen, rules)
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
        consumer.assign([(TOPIC, 0)])
        base = consumer.position((TOPIC, 0))
        consumer.poll()  # sends the first fetch
    else:
        consumer = TinyConsumer(kafka, sim, TOPIC, **fetching)
        sim.run_until(lambda: isinstance(consumer.own.positions.get(0), int), LONGEST_MS)
        base = 1  # after the record of the warm-up
    program = _Program(sim, consumer, chosen["handle_us"])
    assert sim.trace is not None
    sim.trace.listeners.append(program.on_event)
    sim.run(3 * chosen["latency_ms"] + 1)

    begun, first_event = sim.now, len(sim.trace)
    times, flushes, taken = arrivals.times(seed), sorted(arrivals.flush_ms), []
    for i, at in enumerate(times):
        while flushes and flushes[0] * MS <= at:
            _until(sim, begun + int(flushes.pop(0) * MS))
            producer.flush()
        _until(sim, begun + at)
        send(values[i % len(values)])
        taken.append(sim.now - begun)
    _until(sim, begun + int(arrivals.window_ms * MS))
    producer.close()
    end = base + len(times)
    if not sim.run_until(
        lambda: program.polls[-1][2] == end if program.polls else not times, LONGEST_MS
    ):
        raise ValueError(f"the records were not read in {LONGEST_MS / 1_000:.0f} s: {chosen}")

    run = Run(chosen, times, taken, [], [], [], arrivals.record_bytes)
    run.polls = [(at - begun, first - base, end - base) for at, first, end in program.polls]
    run.batches = _batches(sim, begun, first_event)
    _FetchReader(run, sim, begun, base).read()
    if read is not None:
        run.sim = sim
        run.drawn = read(sim, begun)
    return run


def _until(sim: Simulator, at: int) -> None:
    if at > sim.now:
        sim.run_until(None, (at - sim.now + 0.5) / MS)  # + 0.5, as times round down to whole µs


def _batches(sim: _ObservedSimulator, begun: int, first_event: int) -> list[Batch]:
    """The account's writes. Any producer emits the first two stages, even if it records no call."""
    assert sim.trace is not None
    events = sim.trace.events
    writes = account_of(sim.trace).writes.all[1:]  # the first is the warm-up
    if any(len(write.attempts) > 1 for write in writes):
        raise ValueError("a batch was split or sent again, which the microscope cannot show")
    opened = [event for event in events[first_event:] if event.kind == "batch_opened"]
    closed = [event for event in events[first_event:] if event.kind == "batch_closed"]

    def time_of(moment: int | None) -> int | None:
        return None if moment is None else sim.left.get(moment, events[moment].time) - begun

    batches, first = [], 0
    for write, opening, closing in zip(writes, opened, closed, strict=True):
        if write.outcome != "acknowledged":
            raise ValueError("not all batches were delivered")
        (attempt,) = write.attempts
        request = events[attempt.left]
        why = closing.what["reason"]
        if why in ("linger", "request") and write.waited_for == "requests in flight":
            why = "slot"
        sizes = write.count, closing.what["size_bytes"], message_bytes(request.what)
        stages = attempt.left, attempt.arrived, attempt.written, attempt.answered, write.ended
        times = request.time - begun, *map(time_of, stages)
        batches.append(
            Batch(opening.time - begun, first, closing.time - begun, why, *sizes, *times)
        )
        first += write.count
    return batches


class _FetchReader:
    """Adds the fetches to a run, including one that was parked before the first arrival."""

    def __init__(self, run: Run, sim: _ObservedSimulator, begun: int, base: int) -> None:
        self.run, self.sim, self.begun, self.base = run, sim, begun, base
        self.asked: dict[int, Fetch] = {}  # fetches without a response, by correlation id

    def read(self) -> None:
        for ident, event in enumerate(self.sim.trace or ()):
            now = event.time - self.begun
            if event.kind in ("sent", "delivered"):
                self._message(event, now, self.sim.left.get(ident, event.time) - self.begun)
            elif event.kind in ("parked", "completed") and event.what["api"] == "Fetch":
                self._parked(event, now)
        self.run.fetches = [f for f in self.run.fetches if f.fetched is None or f.fetched > 0]

    def _message(self, event: Event, now: int, left: int) -> None:
        number = event.what.correlation_id
        match event.kind, type(event.what.body).__name__:
            case "sent", "FetchRequest":
                self.asked[number] = Fetch(left)
                self.run.fetches.append(self.asked[number])
            case "delivered", "FetchRequest":
                self.asked[number].arrived = now
            case "sent", "FetchResponse":
                self.asked[number].answered = left
                self._answered(self.asked[number], _records_in(event.what), now)
            case "delivered", "FetchResponse":
                self.asked.pop(number).fetched = now

    def _parked(self, event: Event, now: int) -> None:
        fetch = next(reversed(self.asked.values()))
        if event.kind == "parked":
            fetch.parked, fetch.has = now, event.what["reason"]
        else:
            fetch.why = event.what["reason"]

    def _answered(self, fetch: Fetch, data: bytes, now: int) -> None:
        if headers := [header for _, header in batches_in(data)]:
            fetch.first = headers[0].base_offset - self.base
            fetch.end = headers[-1].next_offset - self.base
            fetch.size_bytes = len(data)
        if fetch.why:
            return
        # Only the engine records that a fetch waits, and why it ends. For others, the times say it.
        waited_us = now - (fetch.arrived or 0)
        if waited_us < 100 or self.sim.broker_hosts()[0]._is_engine:
            fetch.why = "at once"
            return
        fetch.parked, fetch.has = fetch.arrived, "too little"
        if waited_us >= self.run.settings["fetch_max_wait_ms"] * MS:
            fetch.why = "timeout"
        else:
            fetch.why = "bytes" if len(data) >= self.run.settings["fetch_min_bytes"] else "early"
