"""Checks on every notebook beyond its outputs, which `pytest --nbval` compares.

tests/test_project.py compares stored notebooks with their scripts. This module covers the rules
that keep nbval meaningful, the exercises, and reproducible builds.
"""

from __future__ import annotations

import ast
import json
import posixpath
import re
import subprocess
import sys
import tomllib
from itertools import product
from pathlib import Path
from typing import Any
from zlib import crc32

import pytest

from minikafka import viz
from minikafka.lab.course.chapters import CHAPTERS, IN_READING_ORDER, LESSONS, Chapter
from minikafka.lab.course.copies import CONTENTS
from minikafka.lab.course.exercises import EXERCISES, RULES
from minikafka.lab.course.predictions import DIFFERS, QUESTIONS, question_of
from minikafka.viz import Failover
from minikafka.viz.course.widget import ProgressView

ROOT = Path(__file__).parent.parent.parent
NOTEBOOKS = sorted(path for path in ROOT.glob("notebooks/*.ipynb") if "." not in path.stem)
"""The English ones. test_editions.py compares the translations with them."""
WITH_LESSONS = NOTEBOOKS + sorted(ROOT.glob("notebooks/from_scratch/*.ipynb"))
each_notebook = pytest.mark.parametrize("path", WITH_LESSONS, ids=lambda path: path.stem)
each_chapter = pytest.mark.parametrize("chapter", CHAPTERS, ids=lambda chapter: chapter.number)
each_of_both = pytest.mark.parametrize("chapter", CHAPTERS + LESSONS, ids=lambda it: it.number)

# What would make a cell's output differ from run to run, or reach nbval as noise.
UNSTABLE = re.compile(r"clear_output|display_id|\binteract\(|\bOutput\(|\.show\(|time\.time\(")
ANSWER = re.compile(r"<details>.*?```python\n(.*?)```.*?</details>", re.DOTALL)
ASK = re.compile(r'\bask\(\s*"([^"]+)"')
VIEWS = {"Offsets", "Segments", "Batching", "Fetching"}
VIEWS |= {"Replication", "Election", "Failover", "Groups"}
COURSE = CHAPTERS[:10]
TRUSTED_TAGS = {"raises-exception", "nbval-ignore-output", "opening"}


def cells(path: Path) -> list[dict[str, Any]]:
    return json.loads(path.read_text(encoding="utf-8"))["cells"]


def source(cell: dict[str, Any]) -> str:
    return "".join(cell["source"])


def test_every_script_has_its_notebook() -> None:
    scripts = {path.stem for path in (ROOT / "notebooks/src").rglob("*.py")}
    assert scripts == {path.stem for path in WITH_LESSONS}


@each_notebook
def test_cells_are_short_and_their_outputs_stable(path: Path) -> None:
    for cell in cells(path):
        if cell["cell_type"] == "code":
            assert 0 < len(source(cell).splitlines()) <= 25
            assert not UNSTABLE.search(source(cell))
            assert set(cell["metadata"].get("tags", [])) <= TRUSTED_TAGS


@each_notebook
def test_a_reader_without_a_kernel_sees_every_drawing(path: Path) -> None:
    for cell in cells(path):
        for output in cell.get("outputs", []):
            data = output.get("data", {})
            assert "application/vnd.jupyter.widget-view+json" not in data
            is_drawn = {"image/svg+xml", "application/vnd.plotly.v1+json"} & data.keys()
            assert bool(is_drawn) == ("image/png" in data), "PNG for code hosts"


def test_the_list_of_chapters_is_that_of_the_notebooks() -> None:
    files = [f"{path.stem}.ipynb" for path in NOTEBOOKS]
    others = ["glossary.ipynb", "handout.ipynb", CONTENTS, "workshop.ipynb"]
    assert [*(chapter.file for chapter in CHAPTERS), *others] == files
    owners = {"workshop", *(it.number for it in IN_READING_ORDER)}
    assert {name.partition(".")[0] for name in EXERCISES} <= owners


@each_of_both
def test_a_chapter_is_called_what_the_list_calls_it(chapter: Chapter) -> None:
    (first, *_), titles = cells(NOTEBOOKS[0].parent / chapter.file), set()
    titles = {line for line in source(first).splitlines() if line.startswith("# ")}
    assert titles == {f"# {chapter.number} · {chapter.title}"}
    assert Path(chapter.file).name.startswith(f"{chapter.number.removeprefix('B')}_")


def code_of(path: Path) -> list[str]:
    return [source(cell) for cell in cells(path) if cell["cell_type"] == "code"]


@each_notebook
def test_a_notebook_has_at_most_three_cards_and_they_are_its_own(path: Path) -> None:
    code = "\n".join(code_of(path))
    asked = ASK.findall(code)
    assert len(set(asked)) == len(asked) <= 3
    assert not re.search(r"\b(predict|reveal)\(", code)
    chapter = "B" * (path.parent.name == "from_scratch") + path.stem.partition("_")[0]
    assert all(name.startswith(f"{chapter}.") for name in asked)


@each_notebook
def test_a_stored_card_is_text_with_a_folded_answer_that_its_run_proves(path: Path) -> None:
    for cell in cells(path):
        collapsed = cell["metadata"].get("jupyter", {}).keys()
        assert collapsed <= {"source_hidden"}, "Run All would unfold a hidden output"
        for name in ASK.findall(source(cell)):
            (card,) = cell["outputs"]
            assert card["data"].keys() == {"text/html", "text/plain"}
            assert not cell["metadata"] or path.stem == "workshop", "only a slide hides its code"
            seen, _, folded = "".join(card["data"]["text/html"]).partition("<details>")
            assert "Predict" in seen and "<img" not in seen and "The answer: " in folded
            assert DIFFERS not in folded, f"{name} does not show its evidence"
            words = question_of(name)
            assert words["answer"] in words.get("choices", [words["answer"]])


def test_an_id_never_gets_another_question() -> None:
    """Readers' answers are stored by id. Add a line to the list for a new id, and change none."""
    lines = Path(__file__).with_name("question_ids.txt").read_text(encoding="utf-8").splitlines()
    known = dict(line.split() for line in lines)
    assert len(known) == len(lines), "an id is used again"
    found = {}
    for file in QUESTIONS.glob("*.toml"):
        for key, words in tomllib.loads(file.read_text(encoding="utf-8")).items():
            meaning = words["question"].split(), words.get("choices"), words["answer"]
            found[f"{file.stem}.{key}"] = f"{crc32(repr(meaning).encode()):08x}"
    assert found == {name: each for name, each in known.items() if each != "retired"}


@each_notebook
def test_a_stored_exercise_says_your_turn(path: Path) -> None:
    for cell in cells(path):
        if cell["cell_type"] == "code" and 'check("' in source(cell):
            verdict, *_ = (output["data"] for output in cell["outputs"] if "data" in output)
            assert "".join(verdict["text/plain"]).startswith("Your turn.")


@pytest.mark.parametrize("chapter", COURSE, ids=lambda it: it.number)
def test_the_course_keeps_its_instruments_behind_more(chapter: Chapter) -> None:
    allowed = VIEWS | {"Chart", {"00": "Pipelines", "03": "WireExplorer"}.get(chapter.number)}
    text = (ROOT / "notebooks" / chapter.file).read_text(encoding="utf-8")
    assert {*re.findall(r"\b([A-Z]\w+)\(", text)} & {*viz.__all__} <= allowed


@pytest.mark.parametrize("chapter", COURSE, ids=lambda it: it.number)
def test_the_course_shows_public_code_and_collapses_only_its_playgrounds(chapter: Chapter) -> None:
    section = ""
    for cell in cells(ROOT / "notebooks" / chapter.file):
        code = source(cell)
        if cell["cell_type"] == "markdown":
            section = [section, *re.findall(r"(?m)^## (.*)", code)][-1]
            continue
        imported = re.findall(r"(?:from|import) (minikafka[\w.]*)", code)
        assert set(imported) <= {"minikafka", "minikafka.viz", "minikafka.lab"}
        assert not re.search("# (noqa|fmt|type):?", code)
        assert ("jupyter" in cell["metadata"]) == (section == "Playground")


@pytest.mark.parametrize("chapter", CHAPTERS[10:], ids=lambda it: it.number)
def test_a_further_chapter_opens_with_a_picture_and_prints_no_tuples(chapter: Chapter) -> None:
    first, *others = [
        output
        for cell in cells(ROOT / "notebooks" / chapter.file)
        for output in cell.get("outputs", [])
    ]
    assert "image/png" in first["data"]
    for output in others:
        if (data := output.get("data", {})).keys() <= {"text/plain"}:
            assert not re.search(r"(?m)^[\[({]", "".join(data.get("text/plain") or output["text"]))


@pytest.mark.slow
@pytest.mark.parametrize("chapter", COURSE[1:3] + COURSE[4:], ids=lambda it: it.number)
def test_a_playground_has_a_goal_that_its_folded_solution_meets(chapter: Chapter) -> None:
    """It also draws a picture for each combination of its controls' first and last values."""
    all_cells = cells(ROOT / "notebooks" / chapter.file)
    (at,) = (i for i, cell in enumerate(all_cells) if "return goal(" in source(cell))
    code = "\n".join(source(cell) for cell in all_cells[: at + 1] if cell["cell_type"] == "code")
    before, _, arguments = code.rpartition("\nLiveChart(")
    world: dict[str, Any] = {}
    exec(f"{before}\nchart = LiveChart({arguments}", world)
    draw, controls = world["chart"].draw, world["chart"].controls
    start = {name: each.value for name, each in controls.items()}
    assert "Goal not met" in draw(**start).children[0].value
    folded = source(all_cells[at + 1]).partition("One solution")[2].partition("</details>")[0]
    given = reversed(re.findall(r"`(\w+)=(.+?)`", folded))  # the first value of each counts
    solution = {name: ast.literal_eval(value) for name, value in given if name in controls}
    assert all(value in values_of(controls[name]) for name, value in solution.items())
    assert "Goal met" in draw(**start | solution).children[0].value
    for corner in product(*((it[0], it[-1]) for it in map(values_of, controls.values()))):
        assert not draw(**dict(zip(controls, corner, strict=True))).children[1].missing, corner


def values_of(control: Any) -> Any:
    if hasattr(control, "min"):
        return range(control.min, control.max + 1, control.step)
    return getattr(control, "_options_values", (False, True))


@each_of_both
def test_a_chapter_leads_to_the_next(chapter: Chapter) -> None:
    *_, last = cells(NOTEBOOKS[0].parent / chapter.file)
    after = [*IN_READING_ORDER, None][IN_READING_ORDER.index(chapter) + 1]
    file = posixpath.relpath(
        after.file if after else CONTENTS, Path(chapter.file).parent.name or "."
    )
    link = f"[{after.number} · {after.title}]({file})" if after else f"({file})"
    assert link in source(last).splitlines()[-1]


@each_of_both
def test_a_chapter_says_what_it_needs_and_how_long_it_takes(chapter: Chapter) -> None:
    """It needs only chapters that come before it on its path."""
    timings = pytest.importorskip("timings", reason="needs jupytext to read the scripts")
    top = " ".join(" ".join(map(source, cells(NOTEBOOKS[0].parent / chapter.file)[:5])).split())
    found = re.search(r"\*\*You need:\*\*(.*?)\*\*Time:\*\* (\d+) minutes", top)
    assert found and int(found[2]) == chapter.minutes == timings.length_of(chapter).minutes
    longest = max(each.minutes for each in timings.sittings_of(chapter))
    assert longest <= 60, "a sitting fits into an hour"
    earlier = [each.file for each in IN_READING_ORDER[: IN_READING_ORDER.index(chapter)]]
    assert set(re.findall(r"\((\w+\.ipynb)\)", found[1])) <= {Path(it).name for it in earlier}


def test_the_lesson_plans_add_up_their_chapters() -> None:
    timings = pytest.importorskip("timings", reason="needs jupytext to read the scripts")
    page = (NOTEBOOKS[0].parents[1] / "docs/teaching.md").read_text(encoding="utf-8")
    plans = re.findall(r"\| (\d+) \| \[?\*([\w ]+)\*.*? \| (.*?)\.", page)
    assert [name for _, name, _ in plans] == ["the course", "for programmers", "Build Kafka"]
    for minutes, name, covers in plans:
        numbers = re.findall(r"\d\d", covers) or [f"B{each}" for each in range(1, 9)]
        chapters = [each for each in IN_READING_ORDER if each.number in numbers]
        assert int(minutes) == sum(timings.length_of(each).minutes for each in chapters), name


def test_each_link_to_the_glossary_finds_its_term() -> None:
    (glossary,) = map(source, cells(ROOT / "notebooks/glossary.ipynb"))
    terms = {term.replace(" ", "-") for term in re.findall(r"^### (.+)", glossary, re.MULTILINE)}
    text = "\n".join(
        source(cell) for path in ROOT.glob("notebooks/**/*.ipynb") for cell in cells(path)
    )
    linked = re.findall(r"glossary\.ipynb#([^)]+)", text) + re.findall(r"\(#([^)]+)", glossary)
    assert linked and set(linked) <= terms


@pytest.mark.slow
def test_each_cell_of_the_contents_page_runs_alone() -> None:
    shown = []
    for cell in cells(NOTEBOOKS[0].parent / CONTENTS):
        if cell["cell_type"] == "code":
            statements, _, expression = source(cell).rpartition("\n\n")
            exec(statements, names := {})
            shown.append(eval(expression, names))
    opening, table, progress = shown
    assert isinstance(opening, Failover) and isinstance(progress, ProgressView)
    row = f"(09_groups.ipynb) | {CHAPTERS[9].question} | {CHAPTERS[9].minutes} |"
    assert row in table._repr_markdown_()


def text_of(cell: dict[str, Any]) -> str:
    """The Markdown of a cell, or of its output."""
    outputs = (output.get("data", {}) for output in cell.get("outputs", []))
    return "".join(line for data in outputs for line in data.get("text/markdown", "")) or source(
        cell
    )


@pytest.mark.slow
@each_chapter
def test_exercises_refuse_the_untouched_cell_and_accept_the_folded_answer(
    chapter: Chapter, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The reader has run all exercises first, and then goes back to each of them."""
    path = NOTEBOOKS[0].parent / chapter.file
    monkeypatch.chdir(path.parent)
    all_cells = cells(path)
    heading = next(i for i, cell in enumerate(all_cells) if "## Exercises" in source(cell))
    world: dict[str, Any] = {}
    exercises = []
    for i, cell in enumerate(all_cells[heading:], heading):  # "The exercises need only this cell"
        if source(cell).startswith("## At work"):
            break
        if cell["cell_type"] == "code":
            work, is_exercise, call = source(cell).rpartition("check(")
            exec(work if is_exercise else call, world)
            if is_exercise:
                names = {n.id for n in ast.walk(ast.parse(f"({call}".replace("rule=", "")))
                         if isinstance(n, ast.Name)}  # fmt: skip
                exercises.append((i, f"check({call}", {name: world[name] for name in names}))
    assert [call.split('"')[1] for _, call, _ in exercises] == chapter.exercises != []
    for i, call, given in exercises:
        assert all(world[name] is given[name] for name in given), "a later cell reuses a name"
        refused = eval(call, world)
        assert not refused.is_accepted
        assert repr(refused).startswith("not yet: ")
        is_rule = call.split('"')[1] in RULES
        assert ("rule=" in call) == is_rule
        assert len(refused.outputs()) == 1 + bool(is_rule or refused.draw)
        answer = ANSWER.search(text_of(all_cells[i + 1]))
        assert answer, "the next cell begins with the folded answer"
        exec(answer[1], world)
        accepted = eval(call, world)
        assert accepted.is_accepted, accepted


@each_chapter
def test_a_chapter_spells_out_its_faults(chapter: Chapter) -> None:
    text = "\n".join(map(source, cells(NOTEBOOKS[0].parent / chapter.file)))
    assert not re.search(r'"\d+[a-z][\d-]*"', text)


@each_notebook
def test_a_notebook_has_the_cells_of_its_script(path: Path) -> None:
    jupytext = pytest.importorskip("jupytext", reason="needs jupytext to read the scripts")
    script = jupytext.read(next(ROOT.glob(f"notebooks/src/**/{path.stem}.py")))
    written = [(cell["cell_type"], cell["source"]) for cell in script["cells"]]
    assert written == [(cell["cell_type"], source(cell)) for cell in cells(path)]


@pytest.mark.soak
def test_a_second_build_gives_the_same_file() -> None:
    """One notebook is enough, because nbval compares the outputs of all of them."""
    pytest.importorskip("nbclient", reason="needs nbclient to build notebooks")
    command = [sys.executable, "tools/notebooks.py", "--check", "01"]
    build = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert build.returncode == 0, build.stdout + build.stderr
