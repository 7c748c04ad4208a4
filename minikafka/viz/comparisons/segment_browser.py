"""`SegmentBrowser`: the view `Segments` for a partition's directory, instead of a run."""

from __future__ import annotations

import os
from typing import Any

from minikafka.engine.client.arguments import whole_number
from minikafka.support.escaping import escaped
from minikafka.viz.kit.run import Missing, counted, paragraph
from minikafka.viz.render import javascript
from minikafka.viz.views.segments.directory import Directory, ReadableFiles
from minikafka.viz.views.segments.search import Search
from minikafka.viz.views.segments.stored_log import StoredLog
from minikafka.viz.views.segments.widget import Scene, Segments, notes_on
from minikafka.viz.views.view import View

TRIES = 10
"""A running broker may remove or rename files while they are read."""
LARGEST_FILE_BYTES = 2**31 - 1
"""Stands for `segment.bytes`, which a directory does not record."""
LARGEST_VALUE = 2**63 - 1


class SegmentBrowser(Segments):
    """Shows the segment files in a partition's directory, and replays a lookup or a recovery.

        sim = mk.Simulator(seed=7)
        broker = sim.broker()
        sim.producer().send("orders", b"tea").result()
        SegmentBrowser("orders-0", files=broker.files)  # a real directory needs only its path

    The directory may belong to minikafka or to Apache Kafka, and its broker may be running. The
    files are never written.

    Pass `offset` or `timestamp_ms` for a lookup, or `recovery=True` to see what crash recovery
    would do. By default, the view shows the recovery if that would cut the log, and otherwise looks
    up the middle offset. Set `offset` to read the directory again for another lookup.

    Raises FileNotFoundError if the directory does not exist.
    """

    _is_reading = False

    def __init__(
        self,
        directory: str | os.PathLike[str],
        *,
        files: ReadableFiles | None = None,
        offset: int | None = None,
        timestamp_ms: int | None = None,
        recovery: bool = False,
        title: str = "How does a broker find a record on its disk?",
        settings: str = "",
    ) -> None:
        if (offset is not None) + (timestamp_ms is not None) + bool(recovery) > 1:
            raise TypeError("pass only one of offset=, timestamp_ms= and recovery=")
        if offset is not None:
            offset = whole_number("offset", offset, LARGEST_VALUE)
        if timestamp_ms is not None:
            timestamp_ms = whole_number("timestamp_ms", timestamp_ms, LARGEST_VALUE)
        View.__init__(self, title=title, settings=settings)
        is_real = files is None  # its path must survive a change of the working directory
        self._path = os.path.abspath(os.path.expanduser(directory)) if is_real else directory
        self._source = files
        self._show(offset, timestamp_ms, recovery)

    def __repr__(self) -> str:
        if self.missing:
            return f"SegmentBrowser({self._name}, 0 segments)"
        return f"SegmentBrowser({self._name}, {counted(self.log['steps'][0]['count'], 'segment')})"

    @property
    def steps(self) -> list[str]:
        """The sentence of each step of the lookup or the recovery."""
        return (
            [self.missing]
            if self.missing
            else javascript.run(self.files, "sentencesOf", **self._shown)
        )

    @property
    def answer(self) -> dict[str, Any]:
        """The result, as a dict with the keys `found`, `outcome` (the last sentence) and `steps`.

        `found` is None unless a lookup has found a batch. It then has the number of the `segment`,
        the batch's byte `position` and `base_offset`, and the `offset`. A lookup by timestamp adds
        the record's `timestamp`.
        """
        steps = self.steps
        return {"found": self._found, "outcome": steps[-1], "steps": steps}

    def _look_up(self) -> None:
        if not self._is_reading:
            self._show(self.offset)

    def _show(
        self, offset: int | None, timestamp_ms: int | None = None, recovery: bool = False
    ) -> None:
        self._found: dict[str, int] | None = None
        for tries_left in reversed(range(TRIES)):
            try:
                traits = self._read_directory(offset, timestamp_ms, recovery)
                break
            except Missing as why:
                traits = {"missing": escaped(str(why)), "note": ""}
                break
            except FileNotFoundError:
                if not tries_left:
                    raise
        self._is_reading = True
        try:
            with self.hold_sync():
                for name, value in traits.items():
                    setattr(self, name, value)
        finally:
            self._is_reading = False

    def _read_directory(
        self, offset: int | None, timestamp_ms: int | None, recovery: bool
    ) -> dict[str, Any]:
        directory = Directory(self._path, self._source)
        self._name = escaped(directory.name)
        log = StoredLog(directory)
        outcome = log.recovery.outcome
        if offset is None and timestamp_ms is None and not (recovery or outcome["cut"]):
            offset = (log.recovery.start + log.recovery.end) // 2

        search = Search()
        if offset is not None:
            search = log.find_offset(offset)
        elif timestamp_ms is not None:
            search = log.find_timestamp(timestamp_ms)
        step = log.step(search)
        scene = Scene(
            name=self._name,
            broker="",
            limit=LARGEST_FILE_BYTES,
            files=step["files"],
            steps=[step],
            rulers={},
            searches={} if offset is None else {str(offset): search},
        )
        notes = [*notes_on(step["files"], step["count"]), log.note()]
        if timestamp_ms is not None:
            scene["timeSearch"] = search
        if not search:
            scene["recovery"] = outcome
            notes.append("The files are not changed.")
        elif outcome["cut"]:
            notes.append("The lookup ignores what recovery would cut off.")
        if "found" in search:
            self._found = _found_by(search, offset, log.recovery.number_of(search["base"]))
        return {"missing": "", "log": scene, "offset": offset, "note": paragraph(*notes)}


def _found_by(search: Search, offset: int | None, segment: int) -> dict[str, int]:
    found = {"segment": segment, "position": search["bytes"][0], "base_offset": search["found"]}
    if offset is not None:
        return found | {"offset": offset}
    return found | dict(zip(("offset", "timestamp"), search["record"], strict=True))
