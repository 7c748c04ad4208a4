"""The course's own widgets: a question before a run, its outcome, and the reader's progress.

    ask("04.busy", Batching(sim))                        lab/course/predictions.py makes these,
    predict("01.a", "Where does it go?", ["0", "1"])     and saves the answers
    reveal("01.a", record.partition)
    Progress()                                           lab/course/chapters.py makes this one

The browser passes answers between the widgets of a page, and decides whether they are right
(course.js), so predictions also work without a kernel.
"""

from __future__ import annotations

from typing import Any

import traitlets

from minikafka.viz.notebook.base import Instrument
from minikafka.viz.render.javascript import still
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import MARGIN, svg


class CourseWidget(Instrument, files="course"):
    """The base class for these widgets. `shown` names the traits that the picture needs."""

    kind = traitlets.Unicode().tag(sync=True)
    shown: tuple[str, ...] = ()

    def _picture(self, width: int) -> Picture:
        what = {name: getattr(self, name) for name in self.shown}
        return still("course", kind=self.kind, title=self.title, width=width, **what)

    def svg(self, width: int = 720) -> str:
        """The widget as a static SVG."""
        return svg(self._picture(width - 2 * MARGIN))

    def text(self) -> str:
        """The picture in one sentence."""
        return self._picture(720).label


class Prediction(CourseWidget):
    """A question with choices, or with a text field. `answer` is the reader's input."""

    kind = traitlets.Unicode("prediction").tag(sync=True)
    name = traitlets.Unicode().tag(sync=True)
    choices: traitlets.List[str] = traitlets.List().tag(sync=True)
    answer = traitlets.Unicode().tag(sync=True)
    saved = traitlets.Unicode().tag(sync=True)
    """The answer that the kernel has saved. The page says so if the reader's answer differs."""
    shown = ("choices", "answer")
    invitation = "Run this cell and the cells above it to predict"

    def __repr__(self) -> str:
        return f"Prediction({self.name}: {self.answer or 'nothing yet'})"

    def text(self) -> str:
        """The question and its choices."""
        choices = (f"  ({'x' if c == self.answer else ' '}) {c}" for c in self.choices)
        return "\n".join([self.title, *choices])


class Question(Prediction):
    """The top of a card (card.py). Answering or skipping shows `actual` and `why`."""

    kind = traitlets.Unicode("question").tag(sync=True)
    actual = traitlets.Unicode().tag(sync=True)
    within = traitlets.Float(0.0).tag(sync=True)
    why = traitlets.Unicode().tag(sync=True)


class Outcome(CourseWidget):
    """The result next to the prediction. Numbers may differ by `within`.

    The result is hidden until the reader predicts or asks for it. A stored notebook has it only in
    the metadata of the output, where tests can read it.
    """

    kind = traitlets.Unicode("outcome").tag(sync=True)
    name = traitlets.Unicode().tag(sync=True)
    actual = traitlets.Unicode().tag(sync=True)
    within = traitlets.Float(0.0).tag(sync=True)
    choices: traitlets.List[str] = traitlets.List().tag(sync=True)
    answer = traitlets.Unicode().tag(sync=True)
    shown = ("answer", "actual", "within", "choices")
    invitation = "Run this cell and the cells above it to see the answer"

    def __repr__(self) -> str:
        return f"Outcome({self.name}: {self.actual if self.answer else 'hidden'})"

    def _repr_mimebundle_(self, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        data, metadata = super()._repr_mimebundle_(**options)
        return data, {**metadata, "minikafka": {"actual": self.actual}}


class ProgressView(CourseWidget):
    """Chapters, a tick for each exercise, predictions made, and the next step.

    The page increments `asked` to request the current progress.
    """

    kind = traitlets.Unicode("progress").tag(sync=True)
    chapters: traitlets.List[dict[str, Any]] = traitlets.List().tag(sync=True)
    accepted: traitlets.List[str] = traitlets.List().tag(sync=True)
    predictions: traitlets.Dict[str, dict[str, Any]] = traitlets.Dict().tag(sync=True)
    asked = traitlets.Int(0).tag(sync=True)
    more = traitlets.Bool(True).tag(sync=True)
    shown = ("chapters", "accepted", "predictions", "more")
    invitation = "Run this cell and the cells above it to see your progress"

    def __repr__(self) -> str:
        return f"Progress({len(self.accepted)} accepted)"
