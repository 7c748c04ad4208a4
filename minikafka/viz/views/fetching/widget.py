"""A consumer's fetches: how long each waits at the broker, and why it returns."""

from __future__ import annotations

from collections import Counter, defaultdict
from math import ceil
from typing import Any

from minikafka.escaping import escaped
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.viz.timeouts import SHORTENED
from minikafka.viz.views.fetching.fetches import Fetch, Fetches, Piece
from minikafka.viz.views.run import Missing, Run, counted, left_out
from minikafka.viz.views.timing import (
    ChosenArrivals,
    TimedView,
    outages,
    record_text,
    settings_text,
)
from minikafka.viz.views.view import ONLY_BUILT_IN, ONLY_OWN, refuse
from minikafka.wire.messages.list_offsets import ListOffsetsRequest

VALUE_BYTES = 130
"""Each record travels in a batch of its own, which then has 200 bytes."""
STOPS = {"fetch_min_bytes": [1, 400, 600, 800, 1_200], "fetch_max_wait_ms": [5, 10, 15, 20, 30]}
MOST_FETCHES, MOST_PIECES, MOST_POLLS = 20, 20, 20


class Fetching(TimedView, files="fetching"):
    """How long a consumer's fetches wait, why each returns, and when `poll` gets its records.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        consumer = sim.consumer(auto_offset_reset="earliest", fetch_min_bytes=200)
        consumer.assign([("orders", 0)])
        consumer.poll(1_000)
        Fetching(sim)

    It draws one consumer's fetches from one broker: those with a reset, or else with the most
    records. `topic`, `partition`, `since_ms` and `until_ms` choose a part of the run. A fetch is
    always drawn with all its partitions, because their bytes count together.

    `Fetching()` plays twelve records of 200 bytes, and `knobs["a"]` follows its sliders. `kafka` is
    a package such as `minikafka.tiny`, whose broker and clients then make the run.
    """

    _axis_ms = 90

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        title: str = "When does a fetch return?",
    ) -> None:
        super().__init__(title=title, is_built_in=sim is None)
        if sim is not None:
            refuse(ONLY_BUILT_IN, kafka=kafka)
            self.sim = sim
            self._draw(Run(sim, topic, partition, since_ms, until_ms))
            return
        refuse(ONLY_OWN, topic=topic, partition=partition, since_ms=since_ms, until_ms=until_ms)
        arrivals = ChosenArrivals(per_ms=0.2, record_bytes=VALUE_BYTES, window_ms=60)
        knobs = {"fetch_min_bytes": 800, "fetch_max_wait_ms": 20, "linger_ms": 0}
        self.settings = f"{SHORTENED} fetch.max.wait.ms (Kafka: 500 ms)."
        self._play(None, kafka, a=knobs, arrivals=arrivals, sliders=[*STOPS])
        self.stops = STOPS

    def __repr__(self) -> str:
        total = self.scene.get("total", Counter())
        records = counted(total["records"], "record")
        return f"Fetching({records} in {counted(total['fetches'], 'fetch')})"

    def _read(self, run: Run) -> dict[str, Any]:
        links = _links(run)
        consumer, broker = max(links, key=lambda link: _interest(links[link]))
        fetches = links[consumer, broker]
        drawn = _worth_drawing(fetches)
        given = fetches[0].settings
        client = given.get("client_id") or fetches[0].consumer
        plain = [self._plain(fetch, run.until) for fetch in drawn]
        request = drawn[0].request
        keys = sorted({key for fetch in fetches for key in fetch.asked})
        names = [f"{topic}-{index}" for topic, index in keys]
        own = (it for (name, _), each in links.items() if name == consumer for it in each)
        is_first = not any(it.sent < fetches[0].sent and keys[0] in it.asked for it in own)
        is_start = is_first and len(keys) == 1 and not run.since and fetches[0].refused is None
        other_brokers = sum(name == consumer for name, _ in links) - 1
        scene = {
            "since": drawn[0].since,
            "until": max(fetch["done"] for fetch in plain),
            "broker": broker,
            "client": escaped(client),
            "has_other_brokers": other_brokers > 0,
            "least": request.min_bytes,
            "wait": request.max_wait_ms * MS,
            "start": fetches[0].asked[keys[0]].fetch_offset if is_start else 0,
            "fetches": plain,
            "outages": outages(run, {broker}),
            "total": _total(fetches),
        }
        settings = {"fetch_min_bytes": request.min_bytes, "fetch_max_wait_ms": request.max_wait_ms}
        for fetch in fetches:
            settings |= fetch.limits
        is_reset = any(fetch.reason == "range" for fetch in fetches)
        is_reset |= bool(scene["start"]) and _has_looked_up(run, fetches[0])
        relevant = {
            "auto_offset_reset": is_reset,
            "max_poll_records": any(it.records > given.get("max_poll_records", 0) for it in drawn),
            "isolation_level": request.isolation_level,
        }
        settings |= {name: given[name] for name in relevant if relevant[name] and name in given}
        read = ", ".join(names) if len(names) <= 3 else f"{names[0]} and {len(names) - 1} more"
        began_earlier = drawn[0].since < run.since and not self.is_built_in
        notes = [
            f"Drawn: {len(drawn)} of {len(fetches):,} fetches." * (len(drawn) < len(fetches)),
            "A fetch that began before that time is drawn whole." * began_earlier,
            "A bar may hold several batches." * any(len(it.pieces) > MOST_PIECES for it in drawn),
            "Some polls are left out." * any(len(it.polls) > MOST_POLLS for it in drawn),
            "Bytes count only after open transactions end." * request.isolation_level,
            "This consumer does not record its polls." * (not given and not self.is_built_in),
            left_out(consumer=len({name for name, _ in links}) - 1, broker=other_brokers),
        ]
        return {
            "scene": scene,
            "settings": settings_text(f"{client} reads {read}", settings),
            "note": " ".join(filter(None, notes)),
        }

    def _plain(self, fetch: Fetch, end: int) -> dict[str, Any]:
        pieces = sorted(fetch.pieces, key=lambda piece: piece.time)
        step = ceil(len(pieces) / MOST_PIECES) or 1
        polls, left = [], fetch.records
        for time, count in fetch.polls:
            left -= count
            polls.append({"time": time, "count": count, "left": left})
        times = [fetch.back or fetch.until or end, fetch.jump["time"] if fetch.jump else 0]
        times += [time for time, _ in fetch.polls[-1:]]
        is_held = fetch.settings and fetch.back is not None
        if is_held and left > 0:
            times.append(fetch.replaced or end)
        offsets = [entry.fetch_offset for entry in fetch.asked.values()]
        names = "since", "until", "back", "reason", "error", "refused", "jump", "records"
        return {
            **{name: getattr(fetch, name) for name in names},
            "offset": offsets[0] if len(offsets) == 1 and not self.is_built_in else None,
            "bars": [self._bar(pieces[at : at + step]) for at in range(0, len(pieces), step)],
            "polls": polls[:: -(ceil(len(polls) / MOST_POLLS) or 1)][::-1] if is_held else None,
            "done": max(times),
        }

    def _bar(self, pieces: list[Piece]) -> dict[str, Any]:
        count = sum(piece.records for piece in pieces)
        size_bytes = sum(piece.size_bytes for piece in pieces)
        bar: dict[str, Any] = {"time": pieces[-1].time, "size": size_bytes, "count": count}
        if len(pieces) == 1 and pieces[0].batch and 0 < count <= 3 and not self.is_built_in:
            records = pieces[0].batch.records[-count:]
            bar["records"] = [record_text(each.key, each.value) for each in records]
        return bar


def _links(run: Run) -> dict[tuple[str, str], list[Fetch]]:
    """The fetches in the chosen part, by consumer and broker. Raises Missing."""
    keys = {(each.topic, each.index) for each in run.partitions}
    links = defaultdict(list)
    every = Fetches(run).found
    if not keys:  # the tiny Kafka's only copy of a log has no event until it gets a record
        keys = {key for fetch in every for key in fetch.asked if not key[0].startswith("__")}
    for fetch in every:
        last = fetch.polls[-1][0] if fetch.polls else fetch.until or run.until
        if last >= run.since and not keys.isdisjoint(fetch.asked):
            consumer = f"{fetch.consumer} {fetch.settings}"  # another one may take its name later
            links[consumer, fetch.broker].append(fetch)
    for fetches in links.values():  # a consumer has nearly always just sent its next fetch
        if fetches[:-1] and fetches[-1].reason in ("waiting", "closed") and not fetches[-1].pieces:
            fetches.pop()
    if links:
        return links
    if every or run.has_span:
        raise Missing("No consumer has fetched in this part of the run. Choose another part.")
    raise Missing("No consumer has fetched in this run. Give one a topic, and call poll(5_000).")


def _interest(fetches: list[Fetch]) -> tuple[bool, int]:
    return any(fetch.reason == "range" for fetch in fetches), sum(
        fetch.records for fetch in fetches
    )


def _worth_drawing(fetches: list[Fetch]) -> list[Fetch]:
    """The fetches around the first failure or the first record, with few idle ones at the ends."""
    failed = [at for at, fetch in enumerate(fetches) if fetch.error or fetch.reason == "lost"]
    busy = sorted([at for at, fetch in enumerate(fetches) if fetch.pieces] + failed) or [2]
    end = min(len(fetches), busy[-1] + 2)
    first = max(0, busy[0] - 2, min((failed or busy)[0] - 2, end - MOST_FETCHES))
    return fetches[first:end][:MOST_FETCHES]


def _has_looked_up(run: Run, first: Fetch) -> bool:
    """Whether the consumer has asked a broker where to start."""
    return any(
        isinstance(event.what.body, ListOffsetsRequest)
        for _, event in run.events("sent")
        if event.node == first.consumer and event.time <= first.sent
    )


def _total(fetches: list[Fetch]) -> dict[str, Any]:
    back = [fetch for fetch in fetches if fetch.back is not None]
    records = sum(fetch.records for fetch in back)
    waits = [(it.until or 0) - piece.time for it in back for piece in it.pieces if piece.records]
    has_backlog = any(piece.time < fetches[0].since for it in back for piece in it.pieces)
    polled = sum(count for fetch in back for _, count in fetch.polls)
    return {
        "records": records,
        "fetches": len(back),
        "reasons": dict(Counter(fetch.reason for fetch in back)),
        "empty": sum(not fetch.pieces and not fetch.error for fetch in back),
        "lost": sum(fetch.reason in ("lost", "closed") for fetch in fetches),
        "longest": None if has_backlog else max(waits, default=None),
        "held": max((it.polls[-1][0] - (it.back or 0) for it in back if it.polls), default=0),
        "unpolled": max(0, records - polled) if fetches[0].settings else 0,
    }
