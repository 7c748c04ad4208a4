"""Translations of the chapters. The English script is the only source of code and of cell order.

    notebooks/src/index.py                     ─►  notebooks/index.ipynb
    notebooks/src/index.py + index.ko.toml     ─►  notebooks/index.ko.ipynb

A translation has up to four tables:

    [cells]      3f2a91c4 = "…"          each Markdown cell, by the checksum of its English text
    [phrases]    "How many?" = "…"       titles and comments within code cells
    [chapters]   01 = ["title", "…?"]    each chapter and its question, for the contents page
    [parts]      11 = "…"                the headings in that page's tables

When an English cell changes, its checksum changes, and the build fails until the translation is
updated. To translate another chapter, create an empty file: the build lists the missing cells.
A new language also needs a table in tools/pages/words.toml. Questions are translated in
minikafka/lab/course/questions/, and a phrase adds `language=` to their `ask`.
"""

from __future__ import annotations

import hashlib
import re
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import jupytext
from nbformat import NotebookNode

from minikafka.lab.course.chapters import HEADINGS, IN_READING_ORDER, table_of

ENGLISH = "en"


class TranslationError(Exception):
    """A translation does not match its English script."""


@dataclass(frozen=True, slots=True)
class Edition:
    """One script in one language."""

    script: Path
    language: str = ENGLISH

    @property
    def name(self) -> str:
        """The name of its notebook and its page, without a suffix: "index", "index.ko"."""
        return self.script.stem + ("" if self.language == ENGLISH else f".{self.language}")

    @property
    def sources(self) -> Path:
        """The folder of all scripts."""
        return self.script.parent.parent if self.is_lesson else self.script.parent

    @property
    def is_lesson(self) -> bool:
        return self.script.parent.name == "from_scratch"

    @property
    def file(self) -> str:
        """The path of its notebook, below notebooks/."""
        return f"{'from_scratch/' * self.is_lesson}{self.name}.ipynb"

    @property
    def translation(self) -> Path:
        return self.script.with_suffix(f".{self.language}.toml")

    def sibling(self, file: str) -> Edition:
        """Another chapter in this language, or in English if it has no translation."""
        other = Edition((self.sources / file).with_suffix(".py"), self.language)
        return other if other.translation.exists() else Edition(other.script)

    def read(self) -> Any:
        """The notebook, without outputs. Raises TranslationError."""
        notebook = jupytext.read(self.script)
        if self.language != ENGLISH:
            tables = tomllib.loads(self.translation.read_text(encoding="utf-8"))
            problems = _translate_text(notebook.cells, tables.get("cells", {}))
            problems += _translate_code(notebook.cells, tables.get("phrases", {}))
            if problems:
                heading = f"{self.translation.name} does not match {self.script.name}:"
                raise TranslationError("\n  ".join([heading, *problems]))
            for cell in notebook.cells:
                if cell.source.endswith("\ncontents()"):
                    del cell["outputs"], cell["execution_count"]
                    cell.cell_type = "markdown"
                    cell.source = self._contents(
                        tables.get("chapters", {}), tables.get("parts", {})
                    )
        return notebook

    def _contents(self, translated: dict[str, list[str]], parts: dict[str, str]) -> str:
        entries = []
        for chapter in IN_READING_ORDER:
            title, question = translated.get(chapter.number, (chapter.title, chapter.question))
            file = self.sibling(chapter.file).file
            entries.append(replace(chapter, title=title, question=question, file=file))
        return table_of(entries, HEADINGS | parts)


def editions(folder: Path) -> list[Edition]:
    """Every script in the folder, in English and in each language that it is translated into."""
    found = []
    for script in sorted(folder.rglob("*.py")):
        translations = script.parent.glob(f"{script.stem}.*.toml")
        languages = sorted(path.suffixes[0][1:] for path in translations)
        found += [Edition(script, language) for language in (ENGLISH, *languages)]
    return found


def checksum(text: str) -> str:
    """The key of a Markdown cell. Line breaks do not change it."""
    return hashlib.sha256(re.sub(r"\s+", " ", text).encode()).hexdigest()[:8]


def _translate_text(cells: list[NotebookNode], texts: dict[str, str]) -> list[str]:
    """Translate the Markdown cells in place. Returns the problems."""
    problems, used = [], set()
    for cell in cells:
        if cell.cell_type == "markdown":
            used.add(key := checksum(cell.source))
            if key in texts:
                cell.source = texts[key].strip()
            else:
                problems.append(f"cell {key} has no translation: {cell.source[:70]!r}")
    return problems + [f"cell {key} is not in the script" for key in texts if key not in used]


def _translate_code(cells: list[NotebookNode], phrases: dict[str, str]) -> list[str]:
    """Translate phrases of the code cells in place. Returns the problems."""
    problems = []
    for english, translated in phrases.items():
        matching = [cell for cell in cells if cell.cell_type == "code" and english in cell.source]
        for cell in matching:
            cell.source = cell.source.replace(english, translated)
        if not matching:
            problems.append(f"phrase {english!r} is not in the script")
    return problems
