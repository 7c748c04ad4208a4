"""The result of checking an exercise, and the time units and limits that exercises use."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from textwrap import fill
from typing import Any

from minikafka.viz.render import banners

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS

MAX_EVENTS = 100_000
"""A check gives up after this many simulated events and calls of the learner's rule."""

YOUR_TURN = "Edit this cell, and run it again. The check then tells you how far you have come."


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of `check`. It is truthy if the answer was accepted.

    A notebook displays it when it is the last value in a cell. `draw`, if set, creates a widget
    that explains the verdict.
    """

    is_accepted: bool
    why: str
    draw: Callable[[], object] | None = field(default=None, compare=False)
    fingerprint: str = field(default="", compare=False)
    is_untouched: bool = field(default=False, compare=False)
    """Whether the reader has yet to begin the exercise (untouched.py)."""
    failed_story: object = field(default=None, compare=False)
    stages_held: int = field(default=0, compare=False)  # before the stage of that story
    shows_untouched: bool = field(default=False, compare=False)
    """Whether to show `why` and the widget even if the reader has not edited the cell yet."""
    printed: str = field(default="", compare=False)
    """The output of the learner's code, if it is too long to show. A notebook collapses it."""

    def __bool__(self) -> bool:
        return bool(self.is_accepted)

    def _parts(self) -> tuple[tuple[str, str], str, str]:
        if self.is_accepted:
            return banners.PASSED, "accepted:", self.why
        if self.is_untouched:
            return banners.OPEN, "Your turn.", self.why if self.shows_untouched else YOUR_TURN
        if count := self.stages_held:
            held = "Stage 1 holds" if count == 1 else f"{count} stages hold"
            return banners.PROGRESS, f"{held}. Still to do:", self.why
        return banners.FAILED, "not yet:", self.why

    def _repr_html_(self) -> str:
        fold = banners.fold("Show the earlier lines too", self.printed) if self.printed else ""
        return fold + banners.banner(*self._parts())

    def _repr_mimebundle_(self, **_: Any) -> tuple[dict[str, str], dict[str, str]]:
        return {}, {} if self.is_accepted else {"fingerprint": self.fingerprint}

    def __repr__(self) -> str:
        _, heading, why = self._parts()
        text = f"{heading} {why}"
        return "\n".join(fill(line, 92) for line in text.split("\n")) if "\n" in text else text

    def outputs(self) -> list[object]:
        """What a notebook shows: the text, and the widget if there is one."""
        shown: list[object] = [replace(self, draw=None)]
        if self.draw and (self.shows_untouched or not self.is_untouched):
            with suppress(ValueError):  # a widget refuses a run in which there is nothing to show
                shown.append(self.draw())
        return shown

    def _ipython_display_(self) -> None:
        from IPython.display import display

        if self.draw is None:
            raise NotImplementedError  # IPython then prints the text
        display(*self.outputs())


Judge = Callable[[Any], Any]
"""An exercise. It asserts that an answer is right, and may raise whatever the answer raises."""

Explained = tuple[str, object]
"""A sentence, and a view that explains it. A function in the view's place is called if needed."""


def not_yet(why: str, draw: Callable[[], object] | None = None) -> Verdict:
    return Verdict(False, why, draw)


def verdict_of(result: object) -> Verdict:
    """The verdict for what an exercise has returned, or for its failed assertion."""
    is_accepted = True
    if isinstance(result, AssertionError):
        is_accepted, result = False, result.args[0] if len(result.args) == 1 else result.args
    match result:
        case Verdict():
            return result
        case (str(why), view) if view is None or callable(view):
            return Verdict(is_accepted, why, view)
        case (str(why), view):
            return Verdict(is_accepted, why, lambda: view)
    return Verdict(is_accepted, str(result))


def first_mistake(answer: Sequence[Any], hints: Mapping[str, tuple[Any, str]]) -> str:
    """The hint for an answer's first wrong value. `hints` has each one's name, value and hint."""
    for given, (name, (wanted, hint)) in zip(answer, hints.items(), strict=True):
        if given is ...:
            return f"the {name} is missing. {hint}"
        if given != wanted:
            return f"the {name} is not {given!r}. {hint}"
    return ""
