"""Event time against arrival time, with tumbling windows. The reader moves records.

    EventTime([(2_000, 3_000), (8_000, 12_000)], TimeWindows(10_000, grace_ms=2_000))

The browser works out which records are late, so the widget needs no kernel. A test compares its
answers with those of `minikafka.streams`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import traitlets

from minikafka.engine.client.arguments import whole_number
from minikafka.streams import TimeWindows
from minikafka.viz.notebook.base import Instrument
from minikafka.viz.render.javascript import run
from minikafka.viz.render.static import still_svg

MAX_RECORDS, MAX_WINDOWS = 26, 8


class EventTime(Instrument, files="event_time"):
    """Shows which tumbling window each record falls into, and which records arrive too late.

        from minikafka.streams import TimeWindows

        EventTime([(2_000, 3_000), (8_000, 12_000)], TimeWindows(10_000, grace_ms=2_000))

    Each item in `records` is a pair of an event time and an arrival time, in milliseconds from 0.
    The `records` and `grace_ms` attributes reflect the changes that you make in the widget.
    """

    records: traitlets.List[list[int]] = traitlets.List().tag(sync=True)
    size_ms = traitlets.Int().tag(sync=True)
    grace_ms = traitlets.Int().tag(sync=True)
    end_ms = traitlets.Int().tag(sync=True)
    selected = traitlets.Int().tag(sync=True)

    def __init__(
        self,
        records: Iterable[tuple[int, int]],
        windows: TimeWindows,
        *,
        selected: int = 0,
        title: str = "When is a record too late?",
        caption: str = "",
    ) -> None:
        if not isinstance(windows, TimeWindows) or windows.advance_ms not in (
            None,
            windows.size_ms,
        ):
            raise TypeError(
                f"expected tumbling windows, such as TimeWindows(10_000), not {windows}"
            )
        size_ms = windows.size_ms
        pairs = [
            [
                whole_number("a time", time_ms, MAX_WINDOWS * size_ms - 1)
                for time_ms in (event, arrival)
            ]
            for event, arrival in records
        ]
        whole_number("the number of records", len(pairs), MAX_RECORDS, least=1)
        super().__init__(
            records=pairs,
            size_ms=size_ms,
            grace_ms=whole_number("grace_ms", windows.grace_ms, size_ms),
            end_ms=(max(map(max, pairs)) // size_ms + 1) * size_ms,
            selected=whole_number("selected", selected, len(pairs) - 1),
            title=title,
            settings=f"tumbling windows of {size_ms / 1_000:g} s",
            caption=caption,
        )

    def __repr__(self) -> str:
        return f"EventTime({len(self.records)} records, grace {self.grace_ms} ms)"

    def svg(self, width: int = 720) -> str:
        return still_svg("event_time", width=width, **self._state)

    def text(self) -> str:
        return str(run("event_time", "describe", **self._state))

    @property
    def _state(self) -> dict[str, Any]:
        names = ("records", "size_ms", "grace_ms", "end_ms", "selected")
        return {name: getattr(self, name) for name in names}
