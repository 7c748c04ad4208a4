"""The part of a run that a view draws, and helpers that put counts, times and lists into words."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from numbers import Real
from operator import attrgetter
from typing import Any

from minikafka.engine.client.arguments import whole_number
from minikafka.node import MS
from minikafka.record.records import Record
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import NOT_YET, Partition, cluster_of
from minikafka.simulator.account.sends import Send
from minikafka.simulator.account.texts import text_of
from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import without_collections
from minikafka.trace import Event, Trace, trace_of
from minikafka.viz.kit.colour_assignment import Colours
from minikafka.viz.kit.shortened_timeouts import KAFKA_MS, is_shortened
from minikafka.viz.render.shapes import number

Texts = list[str | None]  # a record's key and value, as short texts
moment_of = attrgetter("moment")  # sorts deeds, changes and reads
_SERVER = re.compile(r"(\w+-)?(broker|controller)-\d+")


class Missing(Exception):
    """Raised when a run has nothing for a view to draw. The view shows the message instead."""


class Run:
    """A simulator's history, with the partitions and the span of time that the user has chosen.

    `since` and `until` are the span's times in µs. A *moment* is the id of an event in the trace.
    Raises TypeError or ValueError for a choice that the run does not have.
    """

    @without_collections()
    def __init__(
        self,
        sim: Simulator,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        *,
        is_whole: bool = False,
    ) -> None:
        if not isinstance(sim, Simulator):
            raise TypeError(f"a view draws a Simulator, but got an object of {type(sim)}")
        if sim.trace is None:
            raise ValueError("a view draws a trace, so create the Simulator without trace=False")

        self.sim = sim
        self.trace = sim.trace
        self.history = account_of(sim.trace).history
        self.colours = Colours(sim.trace)
        self.partitions = self._choose(topic, partition)
        """The partitions that the view may draw, sorted. Internal topics need `topic=`."""

        self.is_whole = is_whole
        """Whether the replay must reach each moment, as in a theatre."""
        self.has_span = since_ms is not None or until_ms is not None
        self.is_part = self.has_span or topic is not None or partition is not None
        self.since = 0 if since_ms is None else _time("since_ms", since_ms, sim.now + 1)
        self.until = sim.now if until_ms is None else _time("until_ms", until_ms, sim.now)
        if self.since > self.until:
            end = "the end of the run" if self.until == sim.now else "until_ms"
            raise ValueError(f"since_ms={since_ms} is after {end}, which is {self.until / MS} ms")

        self.before = self.history.moment_at(self.since - 1)  # the last moment before the span
        self.last = self.history.moment_at(self.until)  # the last moment in the span
        self.account = account_of(sim.trace, self.until if self.until < sim.now else None)

    @property
    def span(self) -> range:
        """The moments, or ids of events, in the chosen span of time."""
        return range(self.before + 1, self.last + 1)

    def events(self, *kinds: str) -> Iterator[tuple[int, Event]]:
        """The trace's events of these kinds in the chosen span of time, each with its moment."""
        for moment, event in self.events_so_far(*kinds):
            if moment > self.before:
                yield moment, event

    def events_so_far(self, *kinds: str) -> Iterator[tuple[int, Event]]:
        """The events of these kinds from the run's start to the span's end, with their moments."""
        return self.history.index.events(*kinds, last=self.last)

    def servers(self, cluster: str | None = None) -> list[str]:
        """The names of the brokers and controllers of one cluster or of all, oldest first.

        Unlike `sim.cluster_hosts`, it also works for a bare trace, which has no machines.
        """
        names = [host.name for host in self.sim._hosts.values()]
        if not names:
            started = (event.node for _, event in self.history.index.events("started"))
            names = [*filter(_SERVER.fullmatch, started)]
        return [name for name in dict.fromkeys(names) if cluster in (None, cluster_of(name))]

    def reach(self, partition: Partition, since: int = 0) -> int:
        """The largest end offset that any replica of a partition has reached since a moment."""
        reach = 0
        for log in partition.logs.values():
            for moment, end in log.end:
                if since <= moment <= self.last:
                    reach = max(reach, end)
        return reach

    def notes(self) -> Iterator[str]:
        """The sentences for every view of this run that say what is left out."""
        if self.has_span:
            span = f"from {self.since / MS:,.0f} to {self.until / MS:,.0f} ms"
            if self.until - self.since > max(60e6, self.until / 2):  # rounding then hides nothing
                span = f"from {duration(self.since) if self.since else 0} to {duration(self.until)}"
            yield f"Only the time {span} is shown."
        shared = {each.topic for each in self.history.namesakes.values()}
        if any(each.topic in shared for each in self.partitions):
            yield "Two clusters share a topic’s name. Only the first cluster’s logs are counted."

    def _choose(self, topic: str | None, index: int | None) -> list[Partition]:
        known = [each for _, each in sorted(self.history.partitions.items()) if each.logs]
        chosen = [each for each in known if not each.topic.startswith("__")]
        if topic is not None:
            topics = ", ".join(sorted({each.topic for each in chosen})) or "none"
            chosen = [each for each in known if each.topic == topic]
            if not chosen:
                raise ValueError(f"this run has no topic {topic!r}; it has {topics}")
        if index is not None and chosen:
            index = whole_number("partition", index, max(each.index for each in chosen))
            chosen = [each for each in chosen if each.index == index]
        return chosen


def simulator_of(run: Simulator | Trace) -> Simulator:
    """The simulator itself, or for a trace, a simulator that has this trace and no machines."""
    if isinstance(run, Simulator):
        return run
    trace = trace_of(run)
    sim = Simulator()
    sim.trace = trace
    sim.now = trace.now
    return sim


def _time(name: str, ms: object, latest: int) -> int:
    if not isinstance(ms, Real) or not float(ms) >= 0:
        raise ValueError(f"{name} must be a number of milliseconds from 0 on, not {ms!r}")
    return round(min(float(ms) * MS, latest))


def check_choice(kind: str, name: object, known: Iterable[str]) -> None:
    """Raise a ValueError if `group=` or `client=` has a name that is not `known`. None passes."""
    names = sorted(set(known))
    if name is not None and name not in names:
        raise ValueError(f"this run has no {kind} {name!r}; it has {', '.join(names) or 'none'}")


def id_of(node: str, settings: dict[str, Any]) -> str:
    """A client's id, with a suffix such as `#2` if an earlier consumer has the same id."""
    client_id: str = settings.get("client_id") or node
    return node if node.startswith(f"{client_id}#") else client_id


def first_moment(changes: Iterable[tuple[int, object]], default: int = NOT_YET) -> int:
    """The moment of a timeline's first change, or `default` if it has none."""
    for moment, _ in changes:
        return moment
    return default


def first_few[T](wanted: Iterable[T], most: int) -> list[T]:
    """The first `most` different items of `wanted`, in their order."""
    different = list(dict.fromkeys(wanted))
    return different[:most]


def paragraph(*sentences: str) -> str:
    """Join the sentences that are not empty."""
    return " ".join(filter(None, sentences))


def sentence_of(words: str) -> str:
    """Words that begin with one of ours, with a capital letter and a full stop."""
    return f"{words[0].upper()}{words[1:]}."


def left_out(**counts: int) -> str:
    """The note on what a view omits: `left_out(producer=2)` is "Left out: 2 other producers." """
    parts = [counted(count, f"other {noun}") for noun, count in counts.items() if count > 0]
    return f"Left out: {', '.join(parts)}." if parts else ""


def counted(count: int, noun: str) -> str:
    """A number with its noun, such as `1 batch` or `1,200 batches`."""
    if count != 1:
        noun += "es" if noun.endswith("ch") else "s"
    return f"{count:,} {noun}"


def duration(us: float) -> str:
    """A duration as text, such as `0.4 ms`, `2.5 s` or `7 days`. view.shapes.js does the same."""
    unit, size = _unit_of(us)
    if unit == "ms" and us >= 10 * MS:
        return f"{int(us / MS + 0.5)} ms"
    return f"{number(us / size)} {unit}"


def _unit_of(us: float) -> tuple[str, float]:
    for unit, size in ("days", 864e8), ("hours", 36e8), ("minutes", 6e7):
        if us >= 1.99 * size:
            return unit, size
    return ("ms", 1e3) if us < 999_500 else ("s", 1e6)


def settings_text(settings: Mapping[str, Any]) -> str:
    """Settings as text, such as "linger.ms = 20, request.timeout.ms = 3 s (Kafka: 30 s)".

    Kafka's default follows only a timeout that is in KAFKA_MS and is shorter than that default. No
    value is rounded.
    """
    parts = []
    for key, value in settings.items():
        name = key.replace("_", ".")
        text = str(value).lower()
        if name.endswith(".ms") and value and _is_round(value):
            text = duration(value * MS)
        elif is_shortened(name, value):
            text += " ms"
        if is_shortened(name, value):
            text += f" (Kafka: {duration(KAFKA_MS[name] * MS)})"
        parts.append(f"{name} = {text}")
    return ", ".join(parts)


def _is_round(ms: int) -> bool:
    """Whether a duration is exact with one decimal in seconds or a larger unit."""
    unit, size = _unit_of(ms * MS)
    return unit != "ms" and ms * MS * 10 % size == 0


def listed(names: Iterable[str], noun: str = "") -> str:
    """Different names as text, such as `A, B and C`, or `4 members` if there is a `noun`.

    The noun is used only for more than three names.
    """
    *others, last = dict.fromkeys(names)
    if not others:
        return last
    if noun and len(others) > 2:
        return f"{len(others) + 1} {noun}"
    return f"{', '.join(others)} and {last}"


def texts_of(record: Send | Record) -> Texts:
    return [text_of(record.key), text_of(record.value)]
