"""Chooses some of one consumer's fetches, and makes the `Scene` that fetching.js draws.

A consumer fetches from several brokers at once, but the picture has only one row. It therefore
shows a *route*: the fetches from the broker that serves one partition, whichever that is.
A route goes on when a real client starts again, unless that client then has other fetch settings.
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain, groupby, islice
from math import ceil
from operator import attrgetter
from typing import NotRequired, TypedDict

from minikafka.node import MS
from minikafka.simulator.account.entries import HANG_UPS
from minikafka.simulator.account.history import Batch, Key, Timeline
from minikafka.simulator.account.kills import Kill
from minikafka.simulator.account.reads import Read, ranges_of
from minikafka.support.escaping import escaped
from minikafka.viz.kit.kills import kills_text, kills_to_tell
from minikafka.viz.kit.run import Missing, Run, Texts, id_of, paragraph, settings_text
from minikafka.viz.kit.timing import (
    MOST_DOTS,
    Choice,
    Outage,
    Strip,
    outages,
    strip_of,
    unpadded_texts,
)
from minikafka.viz.kit.waiting import empty_text, untold_kills, waits_in, waits_text
from minikafka.viz.views.fetching.fetches import Fetch, Fetches, Jump, Piece
from minikafka.wire.messages.list_offsets import ListOffsetsRequest

MOST_FETCHES = 64
MOST_BUSY = 20
ENLARGED = 8
"""How many fetches are drawn if a route has over `MOST_FETCHES`, or over `MOST_BUSY` with data."""
MOST_PIECES = 20
MOST_POLLS = 20
MOST_COUNTED = 500  # of the batches that a byte limit leaves behind
MOST_REFUSED = 3  # of the partitions whose next batch is drawn


class Bar(TypedDict):
    """One batch in a fetch, or several batches if the fetch has too many to draw."""

    number: int  # the same in each fetch that begins a bar with this batch
    time: int  # from when consumers could read its last batch
    size: int  # in bytes
    count: int  # of records
    label: NotRequired[str]  # what it holds instead of records
    records: NotRequired[list[Texts]]  # each key and value, if there are at most three


class LeftBehind(TypedDict):
    """What a byte limit has kept out of a fetch."""

    bars: list[Bar]  # the first batch that did not fit, for up to MOST_REFUSED partitions
    count: int  # of records, in those batches and in all the others
    size: int  # of the same, in bytes
    has_more: bool  # there are too many to count, or the fetch omits a drawn partition


class Poll(TypedDict):
    time: int
    number: int  # the same in each fetch from which this poll returns records
    count: int  # of the fetch's records that this poll returns
    left: int  # how many of them stay in the consumer


class DrawnFetch(TypedDict):
    broker: str
    since: int  # when it reached the broker
    until: int | None  # when it was answered or given up; None while it waits
    back: int | None  # when the response reached the consumer; None if it has not
    reason: str  # why it has ended: a key of REASONS in fetching.words.js, or else "waiting"
    error: str  # the name of the response's error, or ""
    limit: str  # the byte limit that has kept records out, by its setting's name, or ""
    left_behind: LeftBehind | None
    refused: int | None  # the offset that was out of range, if any
    jump: Jump | None  # set if the next fetch does not continue at this one's end
    records: int  # how many it holds
    offset: int | None  # that it asks for; None with several partitions, or in a workload
    bars: list[Bar]
    polls: list[Poll] | None  # None if no response has come, or the consumer does not record polls
    done: int  # nothing happens to it after this time


class Total(TypedDict):
    """The figures for the summary sentence, which count undrawn fetches too.

    They cover one consumer's fetches from whichever broker serves the chosen partition.
    """

    records: int  # how many have reached the consumer
    fetches: int  # how many have come back
    reasons: dict[str, int]  # how many have come back for each reason
    empty: int  # how many have come back without a batch or an error
    lost: int  # how many have got no answer
    longest: int | None  # a record's longest wait at the broker, in µs; None if it is unknown
    held: int  # a record's longest wait in the consumer for a poll, in µs
    unpolled: int  # how many records no poll has returned from these fetches
    are_refetched: bool  # poll has returned all those records from other fetches


class DrawnKill(TypedDict):
    time: int
    how: str  # "was killed" or "lost power"
    restart: int | None  # when the consumer has started again, if it has


class Scene(TypedDict):
    """What fetching.js draws. Times in the scene and its parts are in µs since the run began."""

    since: int  # where the time axis begins
    until: int
    brokers: list[str]  # those that have served the chosen partition, in turn
    client: str  # the consumer's name
    has_other_brokers: bool  # the consumer also fetches other partitions from other brokers
    overall: int  # how many records it has got from all brokers; 0 without other brokers
    has_polls: bool  # it records its polls, or the story is built in
    least: int  # fetch.min.bytes, in bytes
    limit: int  # the byte limit that has kept records out, or 0; see `_limits_of`
    partition_limit: int  # the same for a limit that no line can show
    wait: int  # fetch.max.wait.ms, in µs
    start: int  # the offset at which reading began, or 0; see `Story._start`
    fetches: list[DrawnFetch]
    newest: DrawnFetch  # the last fetch from those brokers, even if it is not among `fetches`
    dots: list[int]  # when each batch becomes readable; a sample if there are many
    strip: Strip | None  # an overview of all fetches from those brokers; None if all are drawn
    outages: list[Outage]
    kills: list[DrawnKill]  # of this consumer
    killed: str  # the sentences about all kills that concern these partitions or their groups
    total: Total
    waits: str  # the sentences about who still waits when the run ends


class Story:
    """The fetches of one consumer that the picture draws. Raises `Missing` if the run has none."""

    def __init__(self, run: Run, client: str | None, *, is_workload: bool) -> None:
        self.run = run
        self.is_workload = is_workload
        self.all_fetches = Fetches(run).found
        self.bar_numbers: dict[object, int] = {}  # by each bar's first batch
        self._by_consumer: dict[str, list[Fetch]] = defaultdict(list)
        for fetch in sorted(self.all_fetches, key=attrgetter("sent")):
            self._by_consumer[fetch.consumer].append(fetch)
        self.choice = Choice(run, client, "max_poll_records", self._by_consumer)
        self.clients = None if client is None else self.choice.nodes

        keys = _chosen_keys(run, self.all_fetches)
        senders = _by_sender(run, self.all_fetches, keys)
        candidates = self._choose_consumers(senders, keys, client)
        route = _choose_route(candidates, keys)
        self.first = route[0]
        self.consumer_fetches = next(fetches for fetches in candidates if self.first in fetches)
        self.fetches = _without_next_fetch(run, route)
        self.keys = sorted({key for fetch in self.fetches for key in fetch.asked})

        self.outages = list(_outages_on(run, self.fetches))
        self.kills = self._kills_near(self._readers(), set(self.keys))
        self.own_kills = [self._draw_kill(kill) for kill in self.kills if self._has_ended(kill)]
        self.drawn = self.fetches
        if not is_workload:
            self.drawn = _worth_drawing(self.fetches, self.outages, self.own_kills)
        self.request = self.drawn[0].request

        self._note_left_out(senders, route, keys)

    def _choose_consumers(
        self, senders: list[list[Fetch]], keys: set[Key], client: str | None
    ) -> list[list[Fetch]]:
        """The fetches of each consumer that `client=` allows. Raises `Missing` if none is left."""
        chosen = [fetches for fetches in senders if fetches[0].consumer in self.choice.nodes]
        if chosen:
            return chosen
        who = "No consumer has" if client is None else f"{escaped(client)} has not"
        where = "this part of the run" if self.all_fetches or self.run.has_span else "this run"
        killed = self._kills_text(self._kills_near(set(), keys), None)
        fact = paragraph(f"{who} fetched in {where}.", killed)
        raise Missing(empty_text(self.run, "fetches", fact))

    def _readers(self) -> set[str]:
        """The consumers that `client=` allows, and that have fetched a drawn partition."""
        keys = set(self.keys)
        readers = {fetch.consumer for fetch in self.all_fetches if not keys.isdisjoint(fetch.asked)}
        return readers & self.choice.nodes

    def _note_left_out(
        self, senders: list[list[Fetch]], route: list[Fetch], keys: set[Key]
    ) -> None:
        """Find the partitions, restarts and consumers that the picture leaves out, for `notes`."""
        off_route = set(self.consumer_fetches).difference(route)
        self.other_keys = sorted({key for fetch in off_route for key in fetch.asked} & keys)
        self.other_starts = []  # the first fetch after each start with other settings
        self.consumers = [self.first.consumer]
        for fetches in senders:
            if fetches is self.consumer_fetches:
                continue
            first = fetches[0]
            if first.seen_settings and first.consumer == self.first.consumer:
                self.other_starts.append(first)
            else:
                self.consumers.append(first.consumer)

    def scene(self) -> Scene:
        fetches = [self._draw(fetch) for fetch in self.drawn]
        newest = self._draw(self.fetches[-1])
        marks = [(fetch.since, _kind_of(fetch)) for fetch in self.fetches]
        until = max(fetch["done"] for fetch in fetches)
        end = max(until, newest["done"], *(kill["time"] for kill in self.own_kills))
        if self.drawn[-1] is self.fetches[-1]:
            until = end
        strip = strip_of(marks, self.first.since, end)
        stride = sum(len(fetch.pieces) for fetch in self.drawn) // MOST_DOTS + 1
        limit, partition_limit = _limits_of(self.drawn)
        return Scene(
            since=self.drawn[0].since,
            until=until,
            brokers=_brokers_of(self.fetches),
            client=escaped(self.choice.names[self.first.consumer]),
            has_other_brokers=bool(self.other_keys),
            overall=_total(self.run, self.consumer_fetches)["records"] if self.other_keys else 0,
            has_polls=bool(self.first.settings) or self.is_workload,
            least=self.request.min_bytes,
            limit=limit,
            partition_limit=partition_limit,
            wait=self.request.max_wait_ms * MS,
            start=self._start(),
            fetches=fetches,
            newest=newest,
            dots=[piece.time for fetch in self.drawn for piece in fetch.pieces[::stride]],
            strip=strip if len(fetches) < len(marks) else None,
            outages=self.outages,
            kills=self.own_kills,
            killed=self._kills_text(self.kills, self.clients),
            total=_total(self.run, self.fetches),
            waits="" if self.is_workload else waits_text(self.run, "fetches", self.clients),
        )

    def settings(self) -> str:
        """The line that names the consumer, its partitions, and the settings that had an effect."""
        given = self.first.settings
        shown = {
            "fetch_min_bytes": self.request.min_bytes,
            "fetch_max_wait_ms": self.request.max_wait_ms,
        }
        for fetch in self.fetches:
            shown |= fetch.limits

        most_records = max(fetch.records for fetch in self.drawn)
        matters = {
            "auto_offset_reset": _has_reset(self.fetches) or self._has_looked_up(),
            "max_poll_records": most_records > given.get("max_poll_records", 0),
            "isolation_level": self.request.isolation_level,
        }
        for name, has_effect in matters.items():
            if has_effect and name in given:
                shown[name] = given[name]

        names = [f"{topic}-{index}" for topic, index in self.keys]
        if len(names) > 3:
            names = [f"{names[0]} and {len(names) - 1} more"]
        client = id_of(self.first.consumer, given)
        if not given:
            client = self.choice.names[client]
        verb = "reads" if given else "fetches"
        return escaped(f"{client} {verb} {', '.join(names)}: {settings_text(shown)}")

    def notes(self) -> Iterator[str]:
        drawn = self.drawn
        if len(drawn) < len(self.fetches):
            yield f"Enlarged: {len(drawn)} fetches. since_ms= chooses others."
        if drawn[0].since < self.run.since and not self.is_workload:
            yield "A fetch that began before that time is drawn whole."
        if any(len(fetch.pieces) > MOST_PIECES for fetch in drawn):
            yield "A bar may hold several batches."
        if any(len(fetch.polls) > MOST_POLLS for fetch in drawn):
            yield "Some polls are left out."
        is_outside = self.first.consumer in self.run.account.outside  # librdkafka's default level
        if self.request.isolation_level and (self.run.colours.transactional_ids or not is_outside):
            yield "Bytes count only after open transactions end."
        if not self.first.settings and not self.is_workload:
            yield "This consumer does not record its polls. Each fetched record counts once."
        if self.other_keys:
            yield self._other_route()
        if self.other_starts:
            since_ms = self.other_starts[0].since // MS
            yield f"Left out: its fetches with other settings, from {since_ms} ms on."
            yield "since_ms= and until_ms= choose them."
        yield self.choice.note("consumer", self.first.consumer, self.consumers)

    def _other_route(self) -> str:
        topic, index = self.other_keys[0]
        choice = f'topic="{topic}", partition={index}'
        if len(self.consumers) > 1:
            choice = f'client="{self.choice.names[self.first.consumer]}", {choice}'
        advice = f" {choice} draws those for {topic}-{index}." if self.run.partitions else ""
        return escaped(f"Some of its fetches are left out.{advice}")

    def _start(self) -> int:
        """The offset at which the consumer began to read, which its first fetch asks for.

        It is 0 if the fetches cover several partitions, if the span begins after the run does, or
        if that offset was out of range.
        """
        key, *others = self.keys
        if others or self.run.since or self.first.refused is not None:
            return 0
        return int(self.first.asked[key].fetch_offset)

    def _has_looked_up(self) -> bool:
        """Whether the consumer has begun after offset 0, and has asked a broker where to begin."""
        return self._start() > 0 and any(
            isinstance(event.what.body, ListOffsetsRequest)
            for _, event in self.run.events("ListOffsets")
            if event.node == self.first.consumer and event.time <= self.first.sent
        )

    def _kills_near(self, readers: set[str], keys: set[Key]) -> list[Kill]:
        topics = {topic for topic, _ in keys}
        return kills_to_tell(self.run.account, readers, topics, self.clients, self.run.before)

    def _kills_text(self, kills: list[Kill], clients: set[str] | None) -> str:
        """The sentences about killed consumers, unless those about waiting clients say the same."""
        kills = untold_kills(kills, waits_in(self.run, "fetches", clients)) if kills else []
        names = self.choice.names
        return escaped(kills_text(kills, lambda who: names.get(who, who), self.run.before))

    def _has_ended(self, kill: Kill) -> bool:
        """Whether a kill has ended the drawn consumer, and not another one with its name."""
        if not kill.has_struck and self.choice.names.get(kill.node) != kill.victim:
            return False
        time = self.run.history.time_of(kill.moment)
        fetches = self._by_consumer[kill.node]
        count = bisect(fetches, time, key=attrgetter("sent"))
        if time < self.first.since or not count:
            return False
        return fetches[count - 1].sender == self.first.sender

    def _draw_kill(self, kill: Kill) -> DrawnKill:
        time_of = self.run.history.time_of
        restart = kill.restart and time_of(kill.restart)
        return DrawnKill(time=time_of(kill.moment), how=kill.how, restart=restart)

    def _draw(self, fetch: Fetch) -> DrawnFetch:
        is_killed = fetch.reason == "closed" and any(
            kill["time"] == fetch.until for kill in self.own_kills
        )
        has_polls = fetch.settings and fetch.back is not None
        times = [fetch.back or fetch.until or self.run.until]
        times += [poll.time for poll in fetch.polls]
        if fetch.jump:
            times.append(fetch.jump["time"])
        if has_polls and fetch.polls.total() < fetch.records:
            times.append(fetch.replaced or self.run.until)
        entry, *others = fetch.asked.values()
        return DrawnFetch(
            broker=fetch.broker,
            since=fetch.since,
            until=fetch.until,
            back=fetch.back,
            reason="lost" if is_killed else fetch.reason,
            error=fetch.error,
            limit=min(fetch.limits, default="").replace("_", "."),
            left_behind=self._left_behind(fetch),
            refused=fetch.refused,
            jump=fetch.jump,
            records=fetch.records,
            offset=None if others or self.is_workload else entry.fetch_offset,
            bars=self._bars(fetch),
            polls=_polls(fetch) if has_polls else None,
            done=max(times),
        )

    def _left_behind(self, fetch: Fetch) -> LeftBehind | None:
        partitions = fetch.left_behind()
        firsts = [piece for pieces in partitions for piece in islice(pieces, 1)]
        if not firsts:
            return None
        pieces = list(islice(chain(firsts, *partitions), MOST_COUNTED + 1))
        return LeftBehind(
            bars=[self._bar([piece]) for piece in firsts[:MOST_REFUSED]],
            count=sum(len(piece.offsets) for piece in pieces[:MOST_COUNTED]),
            size=sum(piece.size_bytes for piece in pieces[:MOST_COUNTED]),
            has_more=len(pieces) > MOST_COUNTED or len(fetch.asked) < len(self.keys),
        )

    def _bars(self, fetch: Fetch) -> list[Bar]:
        pieces = sorted(fetch.pieces, key=lambda piece: piece.time)
        step = ceil(len(pieces) / MOST_PIECES) or 1
        starts = range(0, len(pieces), step)
        return [self._bar(pieces[start : start + step]) for start in starts]

    def _bar(self, pieces: list[Piece]) -> Bar:
        time, _, offsets, batch, label = pieces[-1]
        count = sum(len(piece.offsets) for piece in pieces)
        size_bytes = sum(piece.size_bytes for piece in pieces)
        number = self.bar_numbers.setdefault(pieces[0].batch or object(), len(self.bar_numbers))
        bar = Bar(number=number, time=time, size=size_bytes, count=count)
        if not count and all(piece.label == label for piece in pieces):
            bar["label"] = label
        if len(pieces) == 1 and batch and 0 < count <= 3 and not self.is_workload:
            records = [record for record in batch.records if record.offset in offsets]
            bar["records"] = list(map(unpadded_texts, records))
        return bar


def _chosen_keys(run: Run, fetches: list[Fetch]) -> set[Key]:
    if run.partitions:
        return {(partition.topic, partition.index) for partition in run.partitions}
    # The tiny Kafka's only copy of a log has no event until it gets a record.
    return {key for fetch in fetches for key in fetch.asked if not key[0].startswith("__")}


def _by_sender(run: Run, fetches: list[Fetch], keys: set[Key]) -> list[list[Fetch]]:
    """The fetches in the chosen time and partitions, in a list for each consumer."""
    senders = defaultdict(list)
    for fetch in fetches:
        last = max((poll.time for poll in fetch.polls), default=fetch.until or run.until)
        if last >= run.since and not keys.isdisjoint(fetch.asked):
            senders[fetch.sender].append(fetch)
    return list(senders.values())


def _choose_route(senders: list[list[Fetch]], keys: set[Key]) -> list[Fetch]:
    """The fetches to draw. An offset reset counts most, then a new broker, then the records."""

    def interest(route: list[Fetch]) -> tuple[bool, bool, int]:
        has_moved = len(_brokers_of(route)) > 1
        return _has_reset(route), has_moved, sum(fetch.records for fetch in route)

    routes = [route for fetches in senders for route in _routes(fetches, keys)]
    return max(routes, key=interest)


def _routes(fetches: list[Fetch], keys: set[Key]) -> Iterator[list[Fetch]]:
    """Yield each route: a consumer's fetches from whichever broker serves one partition.

    Partitions that always have the same broker give only one route.
    """
    brokers: dict[Key, Timeline[str]] = {}
    for number, fetch in enumerate(fetches):
        for key in fetch.asked:
            if key in keys:
                brokers.setdefault(key, Timeline(fetch.broker)).set(number, fetch.broker)
    different = {(broker.at(0), *broker): broker for broker in brokers.values()}
    for broker in different.values():
        yield [fetch for number, fetch in enumerate(fetches) if fetch.broker == broker.at(number)]


def _without_next_fetch(run: Run, route: list[Fetch]) -> list[Fetch]:
    """The fetches without the last one, if that is just the usual empty, unanswered fetch."""
    *earlier, newest = route
    is_idle = newest.reason in ("waiting", "closed", *HANG_UPS.values()) and not newest.pieces
    is_stuck = not newest.until and run.until - newest.since > newest.request.max_wait_ms * MS
    is_usual = earlier and earlier[-1].broker == newest.broker and is_idle and not is_stuck
    return earlier if is_usual else route


def _brokers_of(fetches: list[Fetch]) -> list[str]:
    return [broker for broker, _ in groupby(fetch.broker for fetch in fetches)]


def _outages_on(run: Run, route: list[Fetch]) -> Iterator[Outage]:
    """The outages of a broker that begin while the consumer fetches from that broker."""
    times = [fetch.since for fetch in route]
    for outage in outages(run, {fetch.broker for fetch in route}):
        latest = route[max(0, bisect(times, outage["since"]) - 1)]
        if latest.broker == outage["broker"]:
            yield outage


def _limits_of(fetches: list[Fetch]) -> tuple[int, int]:
    """The byte limits that have kept records out: one for a line, and one for a label.

    The limit for each partition gets the label if the line is taken, or if a fetch has the bytes
    of several partitions. A limit is 0 if it has had no effect, or has had several values.
    """

    def value_of(name: str) -> int:
        values = {fetch.limits[name] for fetch in fetches if name in fetch.limits}
        return values.pop() if len(values) == 1 else 0

    whole, each = value_of("fetch_max_bytes"), value_of("max_partition_fetch_bytes")
    needs_label = whole or any(len(fetch.ends) > 1 for fetch in fetches)
    return (whole, each) if needs_label else (each, 0)


def _has_reset(fetches: list[Fetch]) -> bool:
    return any(fetch.reason == "range" for fetch in fetches)


def _kind_of(fetch: Fetch) -> str:
    if fetch.error or fetch.reason == "lost":
        return "failed"
    return "busy" if fetch.pieces else "idle"


def _worth_drawing(fetches: list[Fetch], down: list[Outage], kills: list[DrawnKill]) -> list[Fetch]:
    """The fetches to draw: all if they fit, and otherwise ENLARGED consecutive ones.

    Those are around the first change of broker, failure, outage, restart or record.
    """
    busy = [number for number, fetch in enumerate(fetches) if fetch.pieces]
    if len(fetches) <= MOST_FETCHES and len(busy) <= MOST_BUSY:
        return fetches

    times = [fetch.since for fetch in fetches]
    moved = [number for number, fetch in enumerate(fetches) if fetch.broker != fetches[0].broker]
    failed = [number for number, fetch in enumerate(fetches) if _kind_of(fetch) == "failed"]
    stalled = [bisect(times, each["since"]) - 1 for each in down if each["since"] >= times[0]]
    restarts = [bisect(times, kill["time"]) for kill in kills if kill["time"] < times[-1]]

    if moved and not _has_reset(fetches):
        first = moved[0] - ENLARGED // 2
    elif restarts and not failed and not stalled:
        first = restarts[0] - ENLARGED // 2
    else:
        first = min(failed or stalled or busy, default=0) - 1
    first = max(0, min(first, len(fetches) - ENLARGED))
    return fetches[first : first + ENLARGED]


def _polls(fetch: Fetch) -> list[Poll]:
    """The polls that return a fetch's records, or an even sample with the first and the last."""
    polls = []
    left = fetch.records
    for (time, number), count in fetch.polls.items():
        left -= count
        polls.append(Poll(time=time, number=number, count=count, left=left))
    step = ceil(len(polls) / MOST_POLLS) or 1
    return polls[:1] + polls[:0:-step][::-1]


def _total(run: Run, fetches: list[Fetch]) -> Total:
    returned = []
    broker_waits = []
    consumer_waits = []
    for fetch in fetches:
        if fetch.until is not None and fetch.back is not None:
            returned.append(fetch)
            broker_waits += [fetch.until - piece.time for piece in fetch.pieces if piece.offsets]
            consumer_waits += [poll.time - fetch.back for poll in fetch.polls]

    first = fetches[0]
    pieces = [piece for fetch in returned for piece in fetch.pieces]
    has_backlog = any(piece.time < first.since for piece in pieces)
    records = sum(fetch.records for fetch in returned)
    fetched = _bits_of(pieces)
    if not first.settings:  # a library may drop records, and fetch them again
        records = sum(bits.bit_count() for bits in fetched.values())

    got = _bits_of(read for read in run.account.reads.all if read.consumer == first.consumer)
    polled = sum(fetch.polls.total() for fetch in returned)
    return Total(
        records=records,
        fetches=len(returned),
        reasons=dict(Counter(fetch.reason for fetch in returned)),
        empty=sum(not fetch.pieces and not fetch.error for fetch in returned),
        lost=sum(fetch.reason in ("lost", "closed") for fetch in fetches),
        longest=None if has_backlog else max(broker_waits, default=None),
        held=max(consumer_waits, default=0),
        unpolled=max(0, records - polled) if first.settings else 0,
        are_refetched=all(bits & got[batch] == bits for batch, bits in fetched.items()),
    )


def _bits_of(parts: Iterable[Piece | Read]) -> dict[Batch | None, int]:
    """The records that these parts have of each batch, as a number with a bit for each offset."""
    bits: dict[Batch | None, int] = defaultdict(int)
    for part in parts:
        base = part.batch.base if part.batch else 0
        for offsets in ranges_of(part.offsets):
            bits[part.batch] |= (1 << offsets.stop - base) - (1 << offsets.start - base)
    return bits
