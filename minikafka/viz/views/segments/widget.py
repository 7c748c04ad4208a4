"""The first view of the segment browser: files fill and roll, and the broker finds an offset."""

from __future__ import annotations

from functools import partial
from itertools import accumulate
from typing import Any

import traitlets

from minikafka.engine.admin import NewTopic
from minikafka.record.batch import batches
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.tasks import Tasks
from minikafka.viz.instruments.segment_browser.directory import read
from minikafka.viz.instruments.segment_browser.widget import SegmentBrowser
from minikafka.viz.views.first import ClickedView
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.topics import partitions_of, with_partitions

LOG, FOLDER = ("orders", 0), "orders-0"
VALUE = b"." * 930
"""Each record travels in a batch of its own, which then has 1,000 bytes."""
SEGMENT_BYTES = 12_000
FIRST_RECORDS, MOST_RECORDS = 23, 36


class Segments(ClickedView, SegmentBrowser, files="segments"):
    """A log in files of twelve records. Append a record, or ask for an offset.

        view = Segments()
        view.act("append")
        view.offset = 9

    `sim` is the run. `kafka` is a package such as `minikafka.tiny`, whose broker and producer then
    make it. Each search is a real fetch, and the picture shows where the broker has begun to read.
    """

    shown = ("log", "offset", "last")
    log: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The files, and the search for each offset that the slider can ask for."""
    offset = traitlets.Int(20, min=0, max=MOST_RECORDS - 1).tag(sync=True)
    last = traitlets.Enum(["find", "append", "no room"], "find").tag(sync=True)
    """What the reader has done last."""

    def __init__(self, *, kafka: Any = None, title: str = "Where is a record on the disk?") -> None:
        self.sim = sim = Simulator(seed=7)
        self._is_tiny = kafka is not None
        if kafka is None:
            self._broker: Any = sim.broker()
            configs = {"internal.segment.bytes": str(SEGMENT_BYTES)}
            sim.admin().create_topics([NewTopic(LOG[0], configs=configs)])
            self._shop: Any = sim.producer()
        else:
            (self._broker,) = kafka.cluster(sim, brokers=1, log_segment_bytes=SEGMENT_BYTES)
            self._shop = kafka.Producer(sim, sim.address(), LOG[0])
        assert isinstance(self._broker.files, MemoryFiles)
        self._disk = self._broker.files
        self._reader = Tasks("reader")
        self._host = sim.host(self._reader)
        self._count = 0
        self._sought = 0  # the offset of the current search
        for _ in range(FIRST_RECORDS):
            self._append()
        super().__init__(FOLDER, files=self._disk, offset=self.offset, title=title)
        self._show()

    def act(self, what: str) -> None:
        """Append a record, if the picture has room for it. Raises ValueError."""
        if what != "append":
            raise ValueError(f"cannot do {what!r}; choose append, or set `offset`")
        if self._count == MOST_RECORDS:
            self.last = "no room"
            return
        self._append()
        with self.hold_sync():
            self._show()
            self.last = "append"

    def __repr__(self) -> str:
        return f"Segments({self._count} records in {len(self.log['files'])} files)"

    @traitlets.observe("offset")
    def _on_offset(self, _: object = None) -> None:
        self.last = "find"
        self.by = "offset"
        self.value = self.offset

    def _append(self) -> None:
        if self._is_tiny:
            self._shop.send(VALUE)
        else:
            self._shop.send(LOG[0], VALUE)
        self._shop.flush()
        self._count += 1

    def _show(self) -> None:
        self._directory = read(FOLDER, self._disk)
        files = []
        for at, segment in enumerate(self._directory.segments):
            if self._is_tiny:  # it keeps its index in memory, with an extra entry for byte 0
                own = self._broker.node.partitions[LOG].log.segments[at]
                own.position_of = partial(self._position_of, own)
                index = own.index[1:]
                segment.entries = [(offset - segment.base_offset, to) for offset, to in index]
            places = [*accumulate((each.size_bytes for each in segment.batches), initial=0)]
            entries = [[segment.base_offset + relative, to] for relative, to in segment.entries]
            files.append({"base": segment.base_offset, "places": places, "index": entries})
        searches = [self._search(offset, files) for offset in range(MOST_RECORDS)]
        self.log = {"files": files, "searches": searches, "limit": SEGMENT_BYTES}
        self.story = self._directory.to_json()
        self._answered = None, {}
        self._asked(None)

    def _position_of(self, segment: Any, offset: int) -> Any:
        """A tiny broker also looks for the end of its response. Do not note those reads."""
        reads = self._disk.reads
        if offset != self._sought:
            self._disk.reads = None
        try:
            return type(segment).position_of(segment, offset)
        finally:
            self._disk.reads = reads

    def _search(self, offset: int, files: list[dict[str, Any]]) -> dict[str, Any]:
        """Fetch one batch, and note where the broker has read its disk."""
        wanted = {LOG: {"fetch_offset": offset, "partition_max_bytes": 1}}
        request = with_partitions(FetchRequest, wanted, max_wait_ms=0)
        results = []

        async def fetch() -> None:
            response = await self._reader.ask(self.sim.address(), request)
            results.append(partitions_of(response)[LOG])

        self._sought = offset
        self._disk.reads = []
        with self._host.entered():
            self._reader.spawn(fetch())
        self.sim.run_until(lambda: bool(results), timeout_ms=5_000)
        reads = [each for each in self._disk.reads if each[0].endswith(".log")]
        self._disk.reads = None
        found = [header.base_offset for _, header in batches(results[0].records or b"")]
        if not found:
            return {"error": ErrorCode(results[0].error_code).name}
        file = [each for each in files if each["base"] <= found[0]][-1]
        search = {"base": file["base"], "found": found[0]}
        if self._is_tiny and (why := _why_no_walk(reads, file, found[0])):
            return {**search, "whyNotDrawn": why}
        _, start = reads[0]
        return {**search, "start": start, "isKnown": len(reads) == 1 and not self._is_tiny}


def _why_no_walk(reads: list[tuple[str, int]], file: dict[str, Any], offset: int) -> str:
    """Why these reads are no walk to an offset in its file, or "". A learner may search anyhow."""
    if any(path != f"{FOLDER}/{file['base']:020}.log" for path, _ in reads):
        return "it reads other files too"
    positions = [*dict.fromkeys(position for _, position in reads)]
    places = file["places"][: offset - file["base"] + 1]
    if positions and positions[0] in places:
        walk = places[places.index(positions[0]) :]
        if positions[: len(walk)] == walk:
            return ""
    return "it does not walk from one record to the next"
