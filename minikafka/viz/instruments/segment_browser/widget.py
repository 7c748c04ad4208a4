"""The segment browser as a widget: a partition's directory, and how an offset is found in it.

    SegmentBrowser("/tmp/kafka/orders-0")                      # from any broker, running or not
    SegmentBrowser("orders-0", files=broker.files)             # from a simulated broker's disk
    SegmentBrowser(path, offset=1234)                          # opens with this search
    SegmentBrowser(path, timestamp_ms=1_700_000_000_000)       # or with this one
    SegmentBrowser(path, recovery=True)                        # what crash recovery would do

The widget reads the files once and never writes them. The search runs in the browser, so the reader
can search again without a kernel. Viewers without JavaScript show SVG, and terminals show text.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import traitlets

from minikafka.support.escaping import escaped
from minikafka.viz.instruments.segment_browser.directory import Directory, ReadableFiles, read
from minikafka.viz.render.javascript import NoQuickJS, run
from minikafka.viz.render.static import still_svg
from minikafka.viz.widgets.base import LookFor, Played

MAX_LINES = 12


class SegmentBrowser(Played, files="segment_browser"):
    """Shows a partition's segment files, index entries and batches, with a lookup or a recovery.

        sim = mk.Simulator(seed=7)
        broker = sim.broker()
        sim.producer().send("orders", b"tea").result()
        SegmentBrowser("orders-0", files=broker.files)  # a real directory needs only its path

    The widget steps through the lookup of an offset or a timestamp, or through crash recovery. By
    default, it looks up the middle offset, or shows the recovery if the log has a torn write.

    To start another lookup, set these attributes:

    - `by`: "offset", "timestamp" or "recovery".
    - `value`: the offset, or the timestamp in milliseconds.

    `moment` is the current step, where 0 is before the first step.
    """

    by = traitlets.Unicode("offset").tag(sync=True)
    value = traitlets.Int(0).tag(sync=True)
    has_own_look_for = traitlets.Bool(False).tag(sync=True)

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
        look_for: Sequence[LookFor] | None = None,
        caption: str = "",
    ) -> None:
        """Raises FileNotFoundError if the directory does not exist."""
        self._directory = read(directory, files, offset=offset, timestamp_ms=timestamp_ms)
        self._answered: tuple[tuple[str, int] | None, dict[str, Any]] = (None, {})
        by, value = _question(self._directory, offset, timestamp_ms, recovery)
        super().__init__(
            story=self._directory.to_json(),
            by=by,
            value=value,
            title=title,
            settings=settings,
            look_for=[list(item) for item in look_for or ()],
            has_own_look_for=look_for is not None,
            caption=caption,
        )
        self._asked(None)

    def __repr__(self) -> str:
        count = len(self._directory.segments)
        segments = f"{count} segment{'' if count == 1 else 's'}"
        with suppress(NoQuickJS):
            segments += f", {self.answer['outcome']}"
        return f"SegmentBrowser({self._directory.name}, {segments})"

    @property
    def answer(self) -> dict[str, Any]:
        """The result of the lookup, as a dict.

        Its keys are `found` (None if nothing was found), `outcome` (a description), `read` (the
        number of bytes read), `steps`, and `looks` (the "Look for" hints).
        """
        asked = self.by, self.value
        if self._answered[0] != asked:
            result = run(
                "segment_browser", "searchResult", story=self.story, by=self.by, value=self.value
            )
            self._answered = asked, result
        return self._answered[1]

    @property
    def steps(self) -> list[str]:
        """A description of each step of the lookup."""
        return [step["words"] for step in self.answer["steps"]]

    def _use_indexes(self, indexes: dict[int, list[tuple[int, int]]]) -> None:
        """Show indexes that a broker keeps only in memory: offsets and positions, by file."""
        for segment in self._directory.segments:
            base = segment.base_offset
            segment.entries = [(offset - base, byte) for offset, byte in indexes.get(base, ())]
        self.story = self._directory.to_json()
        self._answered = None, {}
        self._asked(None)

    @traitlets.observe("by", "value")
    def _asked(self, _: object) -> None:
        if not self.story:  # empty while the widget is being created
            return
        with suppress(NoQuickJS):  # the browser does its own search
            self.moment = len(self.steps)
            if not self.has_own_look_for:
                self.look_for = self.answer["looks"]

    def svg(self, width: int = 720) -> str:
        """Return the lookup up to the current step as a static SVG.

        The letters in the diagram match the "Look for" hints.
        """
        lettered = [anchor for anchor, _, _ in self.look_for]
        return still_svg(
            "segment_browser",
            story=self.story,
            width=width,
            by=self.by,
            value=self.value,
            moment=self.moment,
            numbered=lettered,
        )

    def text(self) -> str:
        """Return a text listing of the files, and of the steps up to the current one."""
        answer = self.answer
        lines = [*_listed(self._directory), "", _describe_query(self.by, self.value)]
        lines += [
            f"{at:4}  {step['words']}"
            for at, step in enumerate(answer["steps"][: self.moment], start=1)
        ]
        total = self._directory.size_bytes
        lines.append(f"      {answer['read']:,} bytes read, of {total:,}")
        return "\n".join(map(escaped, lines))


def _question(
    directory: Directory, offset: int | None, timestamp_ms: int | None, recovery: bool
) -> tuple[str, int]:
    if offset is not None:
        return "offset", offset
    if timestamp_ms is not None:
        return "timestamp", timestamp_ms
    middle = (directory.log_start_offset + directory.log_end_offset) // 2
    return "recovery" if recovery or directory.cut else "offset", middle


def _describe_query(by: str, value: int) -> str:
    return "recovery" if by == "recovery" else f"find {by} {value}"


def _listed(directory: Directory) -> list[str]:
    lines = [f"log start {directory.log_start_offset}  LEO {directory.log_end_offset}"]
    segments = directory.segments
    for segment in segments[:MAX_LINES]:
        damage = segment.damage
        ends = f"  damaged at byte {damage.position:,}: {damage.reason}" if damage else ""
        lines.append(
            f"{segment.base_offset:020d}  .log {max(0, segment.log_bytes):>11,} B"
            f"  .index {len(segment.entries):>5}  .timeindex {len(segment.time_entries):>5}{ends}"
        )
    if len(segments) > MAX_LINES:
        lines.append(f"… {len(segments) - MAX_LINES} more")
    return lines
