"""Questions that the reader answers before a run, and their outcomes.

    ask("04.busy", Batching(sim))                        a card

    predict("01.a", "Which partition?", ["0", "1"])     a question in a cell: the reader chooses
    ...                                                  the cells that compute the result
    reveal("01.a", record.partition)                     compares the prediction with the result

A card's words are in its chapter's file (chapter_files.py), because a cell would show them.
docs/teaching.md#cards describes the format.

Readers' answers are stored by id, so a changed question needs an id that no card has had.

Predictions are optional, and no cell waits for one. Answers are saved (progress.py), so they
survive a restart. On the site, the browser saves and compares them.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable
from contextlib import suppress
from decimal import Decimal
from math import inf, isfinite
from numbers import Real
from typing import TYPE_CHECKING, Any

from minikafka.lab.course import progress
from minikafka.lab.course.chapter_files import file_of
from minikafka.support.numeric import plain
from minikafka.support.text import decode

if TYPE_CHECKING:
    from minikafka.viz.course.card import Card
    from minikafka.viz.course.widget import Outcome, Prediction

FIELDS: dict[str, tuple[Any, str]] = {
    "question": (str, "a string"),
    "choices": (list, "a list"),
    "answer": (str | Real, "a string or a number"),
    "within": (Real, "a number"),
    "evidence": (str, "a string"),
    "why": (str, "a string"),
    "english": (str, "a string"),  # in a translation, the checksum of the original
}
"""The keys of a card. Any other key is a language, whose table translates some of them."""
DIFFERS = "Your run, below, differs. This answer and its reason assume the original code."

_asked: dict[str, tuple[str, list[str]]] = {}
"""This notebook's questions and their choices, which an outcome needs."""


def ask(name: str, *shown: object, language: str = "en") -> Card:
    """Ask a card's question, and reveal the `shown` diagrams and values once it is answered.

        ask("00.audit", ["tea", "cake", "soup", "pie"])

    Teachers can write their own cards. "lag.guess" is the table `[guess]` in the file
    `chapter_lag.toml` beside the notebook. See docs/teaching.md#cards.

    Raises ValueError for an unknown or malformed card.
    """
    from minikafka.viz.course.card import Card
    from minikafka.viz.course.widget import Question

    words = question_of(name, language)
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
        evidence = rf"(?<!\w){re.escape(words.get('evidence', ''))}(?!\w)"
        if "evidence" in words and not re.search(evidence, "\n".join(map(_described, shown))):
            question.caption = DIFFERS
    _save_answers(question)
    progress.note(name, actual=question.actual, within=question.within, choices=question.choices)
    return Card(question, shown)


def question_of(name: str, language: str = "en") -> dict[str, Any]:
    """The words of a card, in the language if it is translated. Raises ValueError."""
    chapter, _, key = str(name).partition(".")
    path = file_of(chapter, ".toml")
    try:
        words = tomllib.loads(decode(path.read_bytes()))
        for part in [key] if key in words else key.split("."):  # TOML nests the table [2.1]
            if not isinstance(words.get(part), dict):
                raise ValueError(f"the file has no table [{key}]")
            words = words[part]
        translation = words.get(language, {})
        return _validated(_validated(words) | translation)
    except (OSError, ValueError) as error:
        cause = error.strerror if isinstance(error, OSError) else error
        raise ValueError(f"cannot read the card {name!r} from {path}: {cause}") from None


def _validated(words: dict[str, Any]) -> dict[str, Any]:
    if missing := [key for key in ("question", "answer", "why") if key not in words]:
        raise ValueError(f"it lacks the key {missing[0]!r}")
    for key, value in words.items():
        if key in FIELDS and not isinstance(value, FIELDS[key][0]):
            raise ValueError(f"{key} must be {FIELDS[key][1]}, not {value!r}")
        if key not in FIELDS and not isinstance(value, dict):
            raise ValueError(f"it has the unknown key {key!r}")
    if "choices" in words and _text(words["answer"]) not in map(_text, words["choices"]):
        raise ValueError(f"its answer, {words['answer']!r}, is not one of its choices")
    _tolerance(words.get("within", 0))
    return words


def _tolerance(within: float) -> float:
    if not isinstance(within, Real) or not 0 <= within < inf:
        raise ValueError(f"within must be a number that is 0 or more, not {within!r}")
    return float(within)


def _described(shown: object) -> str:
    from minikafka.viz.notebook import boxes

    return boxes.text_of(shown) or str(shown)


def predict(name: str, question: str, choices: Iterable[object] = ()) -> Prediction:
    """Ask the reader to predict a result, which you can show later with `reveal`.

        predict("mine.a", "Which partition gets the record?", [0, 1, 2])

    `name` identifies the question and starts with your chapter's name, as in "mine.a". Without
    `choices`, the reader types a number or a few words.
    """
    from minikafka.viz.course.widget import Prediction  # `help(lab)` needs no extra

    offered = [_text(choice) for choice in choices]
    _asked[name] = question, offered
    answer = _answer(name)
    if offered and answer not in offered:
        answer = ""
    asked = Prediction(name=name, title=question, choices=offered, answer=answer)
    _save_answers(asked)
    return asked


def reveal(name: str, actual: object, *, within: float = 0) -> Outcome:
    """Show the actual result next to the reader's answer to `predict`.

        reveal("mine.a", 2)

    If `actual` is one of the question's choices, only that choice is correct. Otherwise, a number
    is correct if it differs from `actual` by no more than `within`, and other values are compared
    as text. `actual` is not rounded, so round a measured value yourself, or pass `within`.
    """
    from minikafka.viz.course.widget import Outcome

    result, within = _text(actual), _tolerance(within)
    title, choices = _asked.get(name, ("", []))
    progress.note(name, actual=result, within=within, choices=choices)
    return Outcome(
        name=name, title=title, actual=result, within=within, choices=choices, answer=_answer(name)
    )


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
    """Format numbers as the chapters do: 24,000 and 0.00005. No digit is lost."""
    value = plain(value)
    if isinstance(value, int) and not isinstance(value, bool):
        return f"{value:,}"
    if isinstance(value, float) and isfinite(value):
        return f"{Decimal(repr(value)):,f}".removesuffix(".0")
    return str(value)
