"""How long each chapter takes. It prints the table for docs/teaching.md.

    python tools/timings.py

The pace is assumed, not measured: it is that of a reader in a second language. Lines of code
include the source code that a chapter shows, but no collapsed cell. A chapter states its minutes,
rounded up to five. A cell that begins with "## Break" ends a sitting, which fits into an hour.

It takes a minute for 120 words or 12 lines of code, 1 minute for a diagram, 2 for a view, 5 for an
exercise, 10 for writing a function, and 4 for each further stage of it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from math import ceil
from pathlib import Path
from typing import Any, NamedTuple

import jupytext

from minikafka import viz
from minikafka.lab.course.chapters import CHAPTERS, LESSONS, Chapter
from minikafka.lab.course.exercises import RULES
from minikafka.lab.course.predictions import question_of
from minikafka.lab.course.scratch import IDS, OPTIONAL, REQUIRED
from minikafka.lab.course.scratch.lessons import show_tiny
from minikafka.lab.course.source import show_rule

SOURCES = Path(__file__).parent.parent / "notebooks/src"
WIDGETS = {*viz.__all__, "LiveChart"} - {"picture"}


class Length(NamedTuple):
    words: int
    lines: int
    widgets: int
    diagrams: int
    predictions: int
    exercises: int
    rules: int
    """Exercises in which the reader writes a rule, or a function of the tiny Kafka."""
    stages: int
    """The stages of these functions, except the first of each."""

    @property
    def minutes(self) -> int:
        reading = self.words / 120 + self.lines / 12 + self.predictions / 2
        looking = 2 * self.widgets + self.diagrams
        writing = 5 * self.exercises + 10 * self.rules + 4 * self.stages
        return 5 * ceil((reading + looking + writing) / 5)


def length_of(chapter: Chapter) -> Length:
    return Length(*map(sum, zip(*sittings_of(chapter), strict=True)))


def sittings_of(chapter: Chapter) -> list[Length]:
    cells = jupytext.read((SOURCES / chapter.file).with_suffix(".py")).cells
    sittings: list[list[Any]] = [[]]
    for cell in _without_optional(cells) if chapter in LESSONS else cells:
        if cell.source.startswith("## Break\n"):
            sittings.append([])
        sittings[-1].append(cell)
    return [*map(_length_of_cells, sittings)]


def _length_of_cells(cells: list[Any]) -> Length:
    code = "\n".join(cell.source for cell in cells if cell.cell_type == "code")
    prose = " ".join(cell.source for cell in cells if cell.cell_type == "markdown")
    cards = [question_of(name) for name in re.findall(r'\bask\(\s*"([^"]+)"', code)]
    prose += "".join(f" {it['question']} {it.get('choices', '')} {it['why']}" for it in cards)
    exercises = {IDS.get(it, it) for it in re.findall(r'\bcheck\(\s*"([^"]+)"', code)} - {*OPTIONAL}
    expanded = [it for it in cells if it.cell_type == "code" and "jupyter" not in it.metadata]
    shown = [cell.source for cell in expanded]
    shown += [show_rule(name).code for name in re.findall(r'show_rule\("(\w+)"', code)]
    parts = re.findall(r'show_tiny\(((?:"[\w.]+"(?:, )?)+)\)', code)  # not the folded answers
    shown += [show_tiny(*re.findall(r"[\w.]+", names)).code for names in parts]
    rules = sum(name in RULES | REQUIRED for name in exercises)
    return Length(
        words=len(re.findall(r"\w\S*", re.sub(r"\]\([^)]*\)", "]", prose))),
        lines=sum(bool(line) for text in shown for line in text.splitlines()),
        widgets=sum(name in WIDGETS for name in re.findall(r"(\w+)\(", code)),
        diagrams=len(re.findall(r"(?m)(?:show_(?:case|logs|tables)|^run|^draw)\(", code)),
        predictions=len(cards),
        exercises=len(exercises) - rules,
        rules=rules,
        stages=len(re.findall(r"\*\*Stage [2-9]:", prose)),
    )


def _without_optional(cells: list[Any]) -> Iterator[Any]:
    """A notebook of *Build Kafka* states its time without its optional task."""
    is_optional = False
    for cell in cells:
        if headings := re.findall(r"^## .*", cell.source, re.MULTILINE):
            is_optional = "optional" in headings[-1].lower()
        if not is_optional:
            yield cell


def main() -> None:
    print("| chapter |", " | ".join(Length._fields), "| minutes | sittings |\n" + "|---" * 11 + "|")
    for chapter in CHAPTERS + LESSONS:
        length = length_of(chapter)
        numbers = (f"{each:,} |" for each in (*length, length.minutes))
        sittings = ", ".join(str(each.minutes) for each in sittings_of(chapter))
        print(f"| {chapter.number} |", *numbers, sittings, "|")


if __name__ == "__main__":
    main()
