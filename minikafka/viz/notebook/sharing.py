"""Shows one widget through the browser's model of another.

A `LiveChart` shows each new view in this way. The browser keeps its model and its elements, so
nothing flickers, and the hidden widget needs no connection.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import traitlets
from anywidget import AnyWidget

from minikafka.viz.notebook.base import Widget

MACHINERY = {*AnyWidget.class_traits(sync=True)}


def share(hidden: Widget, shown: Widget) -> Callable[[], None]:
    """Give `shown` the traits of `hidden`, and keep both equal. The result ends that."""

    names = [name for name in hidden.keys if name[0] != "_" and name not in MACHINERY]

    def show(changed: list[str]) -> None:
        with shown.hold_sync(), shown.hold_trait_notifications():
            if new := [name for name in names if name not in shown.keys]:
                shown.add_traits(**{name: traitlets.Any().tag(sync=True) for name in new})
            for name in (*new, *changed):
                shown.set_trait(name, getattr(hidden, name))

    def on_hidden(change: Any) -> None:
        if change.name in names:
            show([change.name])

    def on_shown(change: Any) -> None:
        name = change.name
        if name in names and getattr(hidden, name) is not getattr(shown, name):
            with shown.hold_sync():
                try:
                    setattr(hidden, name, getattr(shown, name))
                finally:  # it may have refused the value
                    show([name])

    def stop() -> None:
        hidden.unobserve(on_hidden)
        shown.unobserve(on_shown)
        hidden.__dict__.pop("hold_sync", None)

    hidden.hold_sync = lambda: shown.hold_sync()  # what changes together is sent together
    hidden.observe(on_hidden)
    shown.observe(on_shown)
    show(names)
    return stop
