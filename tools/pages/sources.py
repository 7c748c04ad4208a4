"""The source of `tiny/` and `rules/` as pages, and the files that each chapter explains."""

from __future__ import annotations

import ast
from pathlib import Path

from kernel.markup import markdown
from size import code_line_count

from minikafka.lab.course.helpers.show_rule import COPIES, FILES, PACKAGE, SOURCES
from pages.frame import Link, Place
from pages.page import Site

CHAPTERS_OF = {
    "tasks": ["B2"],
    "segments": ["02", "10", "B1"],
    "broker": ["00", "01", "03", "B2"],
    "batching": ["04", "B3"],
    "fetcher": ["05", "15", "B4"],
    "coordinator": ["09", "B5"],
    "partitions": ["06", "B6"],
    "raft": ["07", "B7"],
    "failover": ["08", "20", "B8"],
    "transactions": ["12"],
    "access": ["21"],
}
"""The chapters that explain the files with each name. The names are in reading order."""
OTHER_FILES = {
    "11": PACKAGE / "lab/experiments/search/search.py",
    "13": PACKAGE / "connect/worker.py",
    "14": PACKAGE / "streams/dsl.py",
    "22": PACKAGE / "engine/controller/partitions.py",
}
"""The main file of each chapter whose subject the tiny Kafka does not have."""

INTRODUCTION = """# The source

`tiny/` is a small, replicated Kafka that you can read from top to bottom. Its decisions are the
short functions in `rules/`, which minikafka's full engine calls too. The sizes do not count
comments, docstrings and blank lines.
"""


def sources_of(chapter: str) -> tuple[Link, ...]:
    """The pages of the files that the chapter with this number explains."""
    names = [name for name, chapters in CHAPTERS_OF.items() if chapter in chapters]
    files = [PACKAGE / folder / f"{name}.py" for folder in ("tiny", "rules") for name in names]
    if chapter in OTHER_FILES:
        files.append(OTHER_FILES[chapter])
    return tuple(_link(file) for file in files if file.exists())


def add_sources(site: Site) -> None:
    """Write a page for each file, and source.html, which lists them."""
    for file in OTHER_FILES.values():
        site.add_source(file, _link(file).file)
    order = {name: place for place, name in enumerate(["__init__", *CHAPTERS_OF])}
    lines = [INTRODUCTION]
    for folder, files in ("tiny", (PACKAGE / "tiny").glob("*.py")), ("rules", FILES):
        lines += [f"## {folder}/", "| file | contents | lines of code |", "|---|---|--:|"]
        for file in sorted(files, key=lambda file: (order.get(file.stem, len(order)), file)):
            text, page = file.read_text(encoding="utf-8"), _link(file).file
            site.add_source(file, page)
            summary = (ast.get_docstring(ast.parse(text)) or "").partition("\n")[0]
            lines.append(f"| [`{file.name}`]({page}) | {summary} | {code_line_count(text)} |")
    site.add_prose(Place("source.html", "The source"), markdown("\n".join(lines), link=str))


def _link(file: Path) -> Link:
    path = file.relative_to(PACKAGE)
    folder = COPIES if file in FILES else f"{SOURCES}/{path.parent.as_posix()}"
    return Link(f"{folder}/{file.stem}.html", path.as_posix())
