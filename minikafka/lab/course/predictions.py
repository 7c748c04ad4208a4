"""Questions that the reader answers before a run, and their outcomes.

    ask("04.busy", Batching(sim))                        one of the course's cards

    predict("01.a", "Which partition?", ["0", "1"])     a question of your own: the reader chooses
    ...                                                  the cells that compute the result
    reveal("01.a", record.partition)                     compares the prediction with the result

A card's words are in questions/, one file for each notebook, because a cell would show them:

    [busy]                               the id, after the chapter's number
    question = "How many requests …?"
    choices = [1, 2, 12]                 without them, the reader types a number; see `within`
    answer = 2
    evidence = "in 2 requests"           words in the card's picture or value that prove the answer
    why = "…"
    ko.question = "…"                    a translation

Readers' answers are stored by id, so a changed question needs an id that no card has had.

Predictions are optional, and no cell waits for one. Answers are saved (progress.py), so they
survive a restart. On the site, the browser saves and compares them.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable
from contextlib import suppress
from math import inf
from numbers import Real
from pathlib import Path
from typing import TYPE_CHECKING, Any

from minikafka.lab.course import progress
from minikafka.support.numeric import plain

if TYPE_CHECKING:
    from minikafka.viz.course.card import Card
    from minikafka.viz.course.widget import Outcome, Prediction

QUESTIONS = Path(__file__).with_name("questions")
DIFFERS = "Your run, below, differs. This answer and its reason assume the original code."

_asked: dict[str, str] = {}
"""This notebook's questions, so that an outcome can repeat its question."""


def ask(name: str, *shown: object, language: str = "en") -> Card:
    """Ask one of the course's questions, and reveal the `shown` diagrams and values once answered.

        ask("00.audit", ["tea", "cake", "soup", "pie"])

    Raises ValueError for an unknown name. To ask your own question, use `predict`.
    """
    from minikafka.viz.course.card import Card
    from minikafka.viz.course.widget import Question

    words = question_of(name)
    words |= words.get(language, {})
    question = Question(
        name=name,
        title=" ".join(words["question"].split()),
        choices=[_text(each) for each in words.get("choices", ())],
        actual=_text(words["answer"]),
        within=words.get("within", 0),
        why=words["why"].strip(),
        answer=_answer(name),
    )
    with suppress(ImportError):  # a picture's sentence needs QuickJS
        evidence = rf"(?<!\w){re.escape(words['evidence'])}(?!\w)"
        if not re.search(evidence, "\n".join(map(_described, shown))):
            question.caption = DIFFERS
    _save_answers(question)
    progress.note(name, actual=question.actual, within=question.within)
    return Card(question, shown)


def question_of(name: str) -> dict[str, Any]:
    """The words of a card. Raises ValueError."""
    chapter, _, key = str(name).partition(".")
    try:
        return dict(tomllib.loads((QUESTIONS / f"{chapter}.toml").read_text("utf-8"))[key])
    except OSError, KeyError:
        raise ValueError(f"the course has no question {name!r}; use predict for your own") from None


def _described(shown: object) -> str:
    from minikafka.viz.widgets import boxes

    return boxes.text_of(shown) or str(shown)


def predict(name: str, question: str, choices: Iterable[object] = ()) -> Prediction:
    """Ask the reader to predict a result, which you can show later with `reveal`.

        predict("01.mine", "Which partition gets the record?", [0, 1, 2])

    `name` identifies the question and starts with the chapter number, as in "01.a". Without
    `choices`, the reader types a number or a few words.
    """
    from minikafka.viz.course.widget import Prediction  # `help(lab)` needs no extra

    _asked[name] = question
    offered = [_text(choice) for choice in choices]
    answer = _answer(name)
    if offered and answer not in offered:
        answer = ""
    asked = Prediction(name=name, title=question, choices=offered, answer=answer)
    _save_answers(asked)
    return asked


def reveal(name: str, actual: object, *, within: float = 0) -> Outcome:
    """Show the actual result next to the reader's answer to `predict`.

        reveal("01.mine", 2)

    A numeric prediction is correct if it differs from `actual` by no more than `within`. Other
    values are compared as text.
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


def _save_answers(asked: Prediction) -> None:
    """Save each new answer, and then confirm it to the page."""

    def save(_: object) -> None:
        progress.note(asked.name, answer=asked.answer)
        asked.saved = asked.answer

    asked.saved = asked.answer
    asked.observe(save, "answer")


def _answer(name: str) -> str:
    return str(progress.done().predictions.get(name, {}).get("answer", ""))


def _text(value: object) -> str:
    """Format numbers as the chapters do: 24,000 and 0.35."""
    value = plain(value)
    if isinstance(value, int) and not isinstance(value, bool):
        return f"{value:,}"
    if isinstance(value, float):
        return f"{value:,.3f}".rstrip("0").rstrip(".")
    return str(value)
