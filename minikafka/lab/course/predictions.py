"""Questions that the reader answers before a run, and their outcomes.

    predict("01.a", "Which partition?", ["0", "1"])     a cell's last line: the reader chooses
    ...                                                  the cells that compute the result
    reveal("01.a", record.partition)                     compares the prediction with the result

Predictions are optional, and no cell waits for one. Answers are saved (progress.py), so they
survive a restart. On the site, the browser saves and compares them.
"""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from numbers import Real
from typing import TYPE_CHECKING

from minikafka.lab.course import progress

if TYPE_CHECKING:
    from minikafka.viz.course.widget import Outcome, Prediction

_asked: dict[str, str] = {}
"""This notebook's questions, so that an outcome can repeat its question."""


def predict(name: str, question: str, choices: Iterable[object] = ()) -> Prediction:
    """Ask a question. Without `choices`, the reader types a number or a few words.

        predict("01.mine", "Which partition gets the record?", [0, 1, 2])

    `name` begins with the chapter: "01.a".
    """
    from minikafka.viz.course.widget import Prediction  # `help(lab)` needs no extra

    _asked[name] = question
    offered = [_text(choice) for choice in choices]
    answer = _answer(name)
    if offered and answer not in offered:
        answer = ""
    asked = Prediction(name=name, title=question, choices=offered, answer=answer)
    asked.observe(lambda change: progress.note(name, answer=change["new"]), "answer")
    return asked


def reveal(name: str, actual: object, *, within: float = 0) -> Outcome:
    """Show the result next to the reader's prediction.

        reveal("01.mine", 2)

    The two are compared as text. A number is compared as a number: the prediction is
    right when it differs by no more than `within`.
    """
    from minikafka.viz.course.widget import Outcome

    if not isinstance(within, Real) or not 0 <= within < inf:
        raise ValueError(f"within must be a number that is 0 or more, not {within!r}")
    result, within = _text(actual), float(within)
    outcome = Outcome(
        name=name, title=_asked.get(name, ""), actual=result, within=within, answer=_answer(name)
    )
    progress.note(name, actual=result, within=within)
    return outcome


def _answer(name: str) -> str:
    return str(progress.done().predictions.get(name, {}).get("answer", ""))


def _text(value: object) -> str:
    """Format numbers as the chapters do: 24,000 and 0.35."""
    if isinstance(value, int) and not isinstance(value, bool):
        return f"{value:,}"
    if isinstance(value, float):
        return f"{value:,.3f}".rstrip("0").rstrip(".")
    return str(value)
