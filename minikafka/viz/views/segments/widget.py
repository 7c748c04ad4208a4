"""The `Segments` view: a log's files fill and roll, and the broker finds an offset in them."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any, NotRequired, TypedDict

import traitlets

from minikafka.engine.admin import NewTopic
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.simulator.account.history import Partition
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import Tasks
from minikafka.viz.kit.run import Missing, Run, counted
from minikafka.viz.kit.waiting import empty_text
from minikafka.viz.views.segments.files import (
    MOST_BOXES,
    MOST_ENTRIES,
    File,
    Files,
    ListedFile,
    Step,
)
from minikafka.viz.views.segments.moments import moments_of
from minikafka.viz.views.segments.recovery import Outcome
from minikafka.viz.views.segments.ruler import Ruler, Rulers
from minikafka.viz.views.segments.search import Search, walk
from minikafka.viz.views.view import ClickedView, Part
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.topics import partitions_of, with_partitions

TOPIC = "orders"
LOG = (TOPIC, 0)
VALUE = b"." * 930
"""The value of each record in the built-in story, so that a batch of one has 1,000 bytes."""
SEGMENT_BYTES = 12_000
FIRST_RECORDS = 23
MOST_RECORDS = 36


class Scene(TypedDict):
    """What segments.js draws. files.py and ruler.py describe the parts."""

    name: str  # of the partition
    broker: str  # "" for a directory
    limit: int  # the size of a full file, in bytes
    files: list[File]  # in the last step
    steps: list[Step]
    rulers: dict[str, Ruler]  # by the index of each step, or empty
    searches: list[Search] | dict[str, Search]  # by offset
    compacted: NotRequired[int]  # how many records the cleaner has removed after the last step
    later: NotRequired[int]  # how many offsets the log has got since then
    timeSearch: NotRequired[Search]  # only in a directory, as is the next one
    recovery: NotRequired[Outcome]


class Segments(ClickedView, files="segments"):
    """Shows how a log's segment files fill, roll and are deleted, and how an offset is looked up.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        view = Segments(sim)
        view.offset = 0  # adds the search for this offset

    Pass a simulator to draw the leader's replica of one partition from your own run. The view picks
    the partition with the most removed batches, or else the one with the most segments. `topic`,
    `partition`, `since_ms` and `until_ms` select another part of the run.

    Without a simulator, the view runs a built-in scenario, to which `act("append")` adds a record.
    Pass a package such as `minikafka.tiny` as `kafka` to use its broker and producer in this
    scenario. Each lookup is then an actual fetch, and the diagram shows where that broker started
    reading.
    """

    shown = ("log", "offset", "last")
    goals = ("write", "read")
    log: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The `Scene`: the log's files at each step, and the searches for offsets."""
    offset = traitlets.Int(None, min=0, allow_none=True).tag(sync=True)
    last = traitlets.Enum(["find", "append", "no room"], "find").tag(sync=True)
    """The user's last action: a search, an append, or an append for which there was no room."""
    _kafka: Any = None  # the tiny Kafka that plays the built-in story

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        title: str = "Where is a record on the disk?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms)
        super().__init__(sim, part, title, kafka=kafka)

    def act(self, what: str) -> None:
        """Append a record in the built-in scenario, if the diagram has room for it.

        Raises ValueError if `what` is not "append", or if the view shows your own run.
        """
        if not self.is_built_in:
            raise ValueError("a view never changes your run; send a record, and draw it again")
        if what != "append":
            raise ValueError(f"cannot do {what!r}; choose append, or set `offset`")
        if self._count == MOST_RECORDS:
            self.last = "no room"
            return
        since_ms = self.sim.now / MS
        self._append()
        with self.hold_sync():
            self._draw(Run(self.sim, since_ms=since_ms))
            self.last = "append"

    def __repr__(self) -> str:
        if not self.log:
            return "Segments(no records)"
        last = self.log["steps"][-1]
        records = counted(self._files.record_count, "record")
        return f"Segments({records} in {counted(last['count'], 'file')})"

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        if self.request["act"] == "start again":
            with self.hold_sync():
                self._play_story(self._kafka)
        else:
            self.act(self.request["act"])

    @traitlets.validate("offset")
    def _check_offset(self, proposal: Any) -> Any:
        if self.is_built_in and proposal.value not in range(MOST_RECORDS):
            raise traitlets.TraitError(f"offset must be from 0 to {MOST_RECORDS - 1}")
        return proposal.value

    @traitlets.observe("offset")
    def _on_offset(self, _: object = None) -> None:
        self.last = "find"
        self._look_up()

    def _look_up(self) -> None:
        if not self.is_built_in:  # otherwise all searches are stored
            self._draw(self._drawn)

    def _read(self, run: Run) -> dict[str, Any]:
        files = Files(run, _most_eventful(run))
        self._files = files
        chosen = files.choose(self.offset)
        rulers = Rulers(files) if self.offset is None else None
        moments = moments_of(files, chosen, rulers)
        steps = [
            files.step(files.rows_at(chosen, moment) if rulers else chosen, moment, kind)
            for moment, kind in moments
        ]
        last = steps[-1]
        scene = Scene(
            name=files.partition.name,
            broker=files.broker,
            limit=files.config.roll_bytes,
            files=last["files"],
            steps=steps,
            rulers=_rulers(rulers, moments, steps) if rulers else {},
            searches=self._searches(),
        )
        if files.last < run.last:
            removals = files.log.compacted.values()
            scene["compacted"] = sum(moment <= run.last for moment in removals)
            scene["later"] = files.log.end.at(run.last) - last["end"]
        return {
            "log": scene,
            "settings": "" if self.is_built_in else files.settings,
            "note": " ".join(_notes(files, last["files"])),
        }

    def _searches(self) -> list[Search] | dict[str, Search]:
        """The search for `offset`. The built-in story has all, so its slider needs no kernel."""
        search = self._files.search if self._kafka is None else self._watch_search
        if self.is_built_in:
            return [search(offset) for offset in range(MOST_RECORDS)]
        if self.offset is None:
            return {}
        return {str(self.offset): search(self.offset)}

    # --- the built-in story ---
    def _play_story(self, kafka: Any) -> None:
        sim = Simulator(seed=7)
        self.sim = sim
        self._kafka = kafka
        if kafka is None:
            self._broker: Any = sim.broker()
            configs = {"internal.segment.bytes": str(SEGMENT_BYTES)}
            sim.admin().create_topics([NewTopic(TOPIC, configs=configs)])
            self._shop: Any = sim.producer()
        else:
            (self._broker,) = kafka.cluster(sim, brokers=1, log_segment_bytes=SEGMENT_BYTES)
            self._shop = kafka.Producer(sim, sim.address(), TOPIC)
        assert isinstance(self._broker.files, MemoryFiles)

        self._disk = self._broker.files
        self._reader = Tasks("reader")
        self._host = sim.host(self._reader)
        self._count = 0
        self._sought = 0  # the offset of the current search
        for _ in range(FIRST_RECORDS):
            self._append()
        self.offset = 20
        self.last = "find"
        self._draw(Run(sim))

    def _append(self) -> None:
        if self._kafka is None:
            self._shop.send(TOPIC, VALUE)
        else:
            self._shop.send(VALUE)
        self._shop.flush()
        self._count += 1

    def _position_of(self, segment: Any, offset: int) -> Any:
        """Call a tiny segment's `position_of`, and record its disk reads only for the search.

        The broker also calls it to find the end of its response.
        """
        reads = self._disk.reads
        if offset != self._sought:
            self._disk.reads = None
        try:
            return type(segment).position_of(segment, offset)
        finally:
            self._disk.reads = reads

    def _fetch(self, offset: int) -> Any:
        """Ask the broker for one batch."""
        wanted = {LOG: {"fetch_offset": offset, "partition_max_bytes": 1}}
        request = with_partitions(FetchRequest, wanted, max_wait_ms=0)
        results = []

        async def fetch() -> None:
            response = await self._reader.ask(self.sim.address(), request)
            results.append(partitions_of(response)[LOG])

        with self._host.entered():
            self._reader.spawn(fetch())
        self.sim.run_until(lambda: bool(results), timeout_ms=5_000)
        return results[0]

    def _watch_search(self, offset: int) -> Search:
        """Fetch an offset from a tiny broker, and derive its search from its disk reads."""
        for segment in self._broker.node.partitions[LOG].log.segments:
            segment.position_of = partial(self._position_of, segment)
        self._sought = offset
        self._disk.reads = []
        result = self._fetch(offset)
        reads = [(path, place) for path, place in self._disk.reads if path.endswith(".log")]
        self._disk.reads = None

        bases = [header.base_offset for _, header in batches(result.records or b"")]
        if not bases:
            return Search(error=ErrorCode(result.error_code).name)
        found = bases[0]
        file = self._files.file_with(found)
        if why := _why_no_walk(reads, file, found):
            return _walk_to(file, 0, found) | Search(whyNotDrawn=why)
        _, start = reads[0]
        return _walk_to(file, start, found)


def _rulers(rulers: Rulers, moments: list[tuple[int, str]], steps: list[Step]) -> dict[str, Ruler]:
    return {
        str(index): rulers.at(moment, steps[index]["time"])
        for index, (moment, _) in enumerate(moments)
        if rulers.unit
    }


def _notes(files: Files, drawn: list[File]) -> Iterator[str]:
    yield from notes_on(drawn, len(files.segments))
    if len(files.run.partitions) > 1:
        yield f"1 of {len(files.run.partitions)} partitions is drawn; partition= chooses it."
    if len(files.partition.logs) > 1:
        yield "The followers’ files are left out."


def notes_on(drawn: list[File], count: int) -> Iterator[str]:
    """What the rows leave out of a log that has this many files."""
    if len(drawn) < count:
        yield f"{len(drawn)} of {count} files have a row."
    if any(file["batches"] >= MOST_BOXES for file in drawn):
        yield "A box may hold several batches."
    if any(file["entries"] >= MOST_ENTRIES for file in drawn):
        yield "Some index entries are left out."


def _walk_to(file: File, start: int, offset: int) -> Search:
    """The walk of a learner's broker, which may begin at any batch."""
    entries = {place: indexed for indexed, place in file["index"]}
    search = walk(ListedFile(file), start, entries.get(start), lambda batch: batch.end > offset)
    assert search is not None
    return search


def _why_no_walk(reads: list[tuple[str, int]], file: File, offset: int) -> str:
    """Why a learner's disk reads cannot be drawn as a walk to an offset, or "" if they can."""
    if any(path != f"{TOPIC}-0/{file['base']:020}.log" for path, _ in reads):
        return "it reads other files too"
    positions = list(dict.fromkeys(position for _, position in reads))
    places = file["places"][: offset - file["base"] + 1]
    if positions and positions[0] in places:
        walk = places[places.index(positions[0]) :]
        if positions[: len(walk)] == walk:
            return ""
    return "it does not walk from one record to the next"


def _most_eventful(run: Run) -> Partition:
    """The partition with the most removed batches, or else the most files.

    Raises `Missing` if no leader has appended a record.
    """
    ranks = {}
    for partition in run.partitions:
        leader = partition.leader.at(run.last)
        log = partition.logs[leader]
        copies = [copy for copy in log.copies if copy.appended <= run.last]
        removed = sum(copy.removed in run.span for copy in copies)
        if copies:
            ranks[partition] = (removed, len(log.segments), len(copies))
    if ranks:
        return max(ranks, key=lambda partition: ranks[partition])
    for partition in run.partitions:
        if any(log.end.at(run.last) > 0 for log in partition.logs.values()):
            raise Missing("The current leader has no record. Failover(sim) shows the other logs.")
    raise Missing(empty_text(run, "sends", "No log has a record."))
