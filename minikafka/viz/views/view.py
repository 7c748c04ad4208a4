"""The base classes of the nine views. A view draws any run, with one sentence for each step.

    Simulator ─► Run (run.py) ─► a view's `_read` ─► its traits ─► its drawing (view.js)

Without a simulator, a view plays a built-in story, and reads that run in the same way. A user's
view has only one trait, `data`, and minikafka.js makes a drawing of its two functions.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from typing import Any, ClassVar, NamedTuple

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.support.garbage import without_collections
from minikafka.viz.kit.run import Missing, Run, paragraph
from minikafka.viz.kit.waiting import stalled_of, stalls_in
from minikafka.viz.notebook.base import Widget, unopened
from minikafka.viz.render import javascript, theme
from minikafka.viz.render.static import still_svg

FRAME = ("settings", "note", "missing", "is_built_in", "stalled")
"""The traits that every view passes to its JavaScript, besides those in its `shown`."""
ONLY_BUILT_IN = "changes the built-in story, so it cannot be used with a simulator"
ONLY_OWN_RUN = "chooses a part of your own run, so pass its simulator first"


class View(Widget):
    """The base class of all views: a diagram with a caption and a time slider.

    To write your own view, subclass it with `files="sizes"`, which names the file sizes.js beside
    your Python file or notebook. That file draws the `data` that you pass to this constructor.
    `title` is shown above the diagram, and `note` below it. The JavaScript is read and tried
    whenever a view is created, and an error in it is raised with its file and line.

    "The smallest view" in LANGUAGE.md, which is installed in the folder of `minikafka.viz`, has a
    complete example, and lists the drawing calls and the colours.
    """

    shown: ClassVar[tuple[str, ...]] = ("data", "file_name")
    """The traits that the JavaScript draws. A built-in view sets its own in `_read`."""
    data = traitlets.Any().tag(sync=True)
    """What your own view draws: any value that JSON can hold. Assign to it to draw again."""
    file_name = traitlets.Unicode().tag(sync=True)
    goals: ClassVar[tuple[str, ...]] = ()
    """The goals of the stalls that lead its caption, such as "write". See account/stall.py."""
    stalled: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The line about the clients that have waited longest: a `Stalled` of waiting.py."""
    is_built_in = traitlets.Bool().tag(sync=True)
    """Whether the view shows its built-in scenario. Only then can its buttons change the run."""
    note = traitlets.Unicode().tag(sync=True)
    """The note below the diagram, which says what was omitted."""
    missing = traitlets.Unicode().tag(sync=True)
    """The message shown instead of the diagram if there is nothing to draw, or else ""."""
    greeting = traitlets.Unicode().tag(sync=True)
    greeted = traitlets.Unicode().tag(sync=True)
    """The kernel's copy of the browser's random `greeting`, which shows that a kernel runs."""

    def __init__(self, *, is_built_in: bool = False, **traits: Any) -> None:
        for name in traits:
            if not self.has_trait(name):
                raise TypeError(self._lacks("argument", name))
        with unopened():
            super().__init__(**traits)  # marimo calls `get_state` here, before there is a story
        self.is_built_in = is_built_in
        if self.shown is View.shown:
            self.file_name = self.files.name
            with suppress(javascript.NoQuickJS):  # the browser then shows any error
                javascript.run(self.files, "rehearse", state=self._shown, colours=[*theme.LIGHT])

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.title!r})"

    @traitlets.validate("data")
    def _as_json(self, proposal: Any) -> Any:
        """The browser and the still picture then get the same value."""
        try:
            return json.loads(json.dumps(proposal.value, default=_plain, allow_nan=False))
        except (TypeError, ValueError) as error:
            raise TypeError(f"the data of {type(self).__name__} must be JSON: {error}") from None

    def svg(self, width: int = 720) -> str:
        return still_svg(self.files, width=width, **self._shown)

    def text(self) -> str:
        lead = self.stalled.get("last", "")
        if self.missing:
            return paragraph(lead, self.missing)
        sentence = javascript.run(self.files, "sentenceOf", **self._shown)
        return paragraph(lead, sentence, self.note)

    def get_state(self, key: Any = None, drop_defaults: bool = False) -> Any:
        """Return the widget's state, with the runs that its controls need without a kernel."""
        if key is None and self.is_built_in:
            self._store()
        return super().get_state(key, drop_defaults)

    def _saved_parts(self, width: int) -> tuple[str, list[str]]:
        drawing = still_svg(self.files, width=width, hasNoWords=True, **self._shown)
        return drawing, [*self.text().splitlines(), *filter(None, [self.settings])]

    @property
    def _shown(self) -> dict[str, Any]:
        if self.shown is View.shown and not self.file_name:
            raise TypeError(f"{type(self).__name__}.__init__ must call super().__init__(data=…)")
        return {name: getattr(self, name) for name in (*self.shown, *FRAME)}

    @without_collections()
    def _draw(self, run: Run) -> None:
        """Set the view's traits from a run, or show why there is nothing to draw."""
        self._drawn = run
        try:
            traits = {"missing": "", **self._read(run)}
        except Missing as why:
            traits = {"missing": str(why)}
        if not self.is_built_in:
            traits["note"] = paragraph(*run.notes(), traits.get("note", ""))
            stalls = stalls_in(run, (*self.goals, "connect"), *self._clients) if self.goals else []
            traits["stalled"] = stalled_of(stalls, run.until)
        with self.hold_sync():
            for name, value in traits.items():
                setattr(self, name, value)

    def _read(self, run: Run) -> dict[str, Any]:
        """The values of the traits that show a run. Raises Missing if there is nothing to draw."""
        raise NotImplementedError

    @property
    def _clients(self) -> tuple[str | None, str | None]:
        """The group and the client that the user has chosen."""
        return None, None

    def _store(self) -> None:
        """Prepare the runs that the controls of a built-in story show without a kernel."""

    @traitlets.observe("greeting")
    def _confirm_kernel(self, _: object = None) -> None:
        self.greeted = self.greeting


def _plain(value: Any) -> object:
    """A number or an array of numpy as one of Python."""
    if not hasattr(value, "tolist"):
        raise TypeError(f"convert the {type(value).__name__} to text, a number, a list or a dict")
    return value.tolist()


class Part(NamedTuple):
    """The arguments with which a user chooses the part of a run that a view draws."""

    topic: str | None
    partition: int | None
    since_ms: float | None
    until_ms: float | None
    group: str | None = None
    client: str | None = None


class StoryView(View):
    """A view that draws a part of the user's run, or else plays a built-in story with `options`.

    Each subclass lists its arguments in its own constructor, so that `help` shows them.
    """

    _play_story: Callable[..., None]  # a subclass's method, which takes the options

    def __init__(self, sim: Simulator | None, part: Part, title: str, **options: Any) -> None:
        super().__init__(title=title, is_built_in=sim is None)
        self._part = part
        if sim is None:
            refuse(ONLY_OWN_RUN, **part._asdict())
            self._play_story(**options)
        else:
            refuse(ONLY_BUILT_IN, **options)
            self._draw_part(sim)

    @classmethod
    def _state_of(cls, run: Run) -> dict[str, Any]:
        """What the JavaScript needs to draw a run, for a widget that is made of views."""
        view = cls.__new__(cls)
        View.__init__(view)
        view._part = Part(None, None, None, None)
        view._draw(run)
        return view._shown

    def _draw_part(self, sim: Simulator) -> None:
        part = self._part
        self._draw(Run(sim, part.topic, part.partition, part.since_ms, part.until_ms))

    @property
    def _clients(self) -> tuple[str | None, str | None]:
        return self._part.group, self._part.client

    @cached_property
    def sim(self) -> Simulator:
        """The simulator of the displayed run, whether your own or the built-in scenario's."""
        return self._drawn.sim


class ClickedView(StoryView):
    """A view whose buttons need the kernel: `ask` in view.js calls its `act`."""

    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The last click: its "act", and a random "id" so that a repeated click is a change too."""
    act: Callable[..., object]

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        self.act(self.request["act"])


def refuse(why: str, **given: object) -> None:
    """Raise a TypeError that says `why`, for the first keyword argument that is not None."""
    for name, value in given.items():
        if value is not None:
            raise TypeError(f"{name}= {why}")
