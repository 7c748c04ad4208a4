"""Checks on every notebook beyond its outputs, which `pytest --nbval` compares.

tests/project/test_conventions.py compares stored notebooks with their scripts. This module covers
the rules that keep nbval meaningful, the exercises, and reproducible builds.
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

import pytest

from minikafka import viz
from minikafka.lab.course.chapter_files import COURSE as CHAPTER_FILES
from minikafka.lab.course.chapters import CHAPTERS, IN_READING_ORDER, LESSONS, Chapter
from minikafka.lab.course.notebook_copies import CONTENTS
from minikafka.lab.course.predictions import DIFFERS, question_of
from minikafka.viz import Failover
from minikafka.viz.course.widget import ProgressView
from tests.lab.course.exercises.registry import EXERCISES, RULES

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
VIEWS |= {"Replication", "Election", "Failover", "Groups", "Cluster"}
COURSE = CHAPTERS[:10]
SCRIPTS = sorted(ROOT.glob("notebooks/src/**/*.py"))
PUBLIC = re.compile(r"minikafka(\.(lab|lab\.build_kafka|viz|streams|connect|tiny(\.\w+)?))?")
TAUGHT = re.compile(r"minikafka\.(node|record|wire)\b.*")
"""A lesson may be about these modules, if the manual describes them."""
TRUSTED_TAGS = {"raises-exception", "nbval-ignore-output", "opening", "real-time", "needs-sockets"}
REBUILD = "run `make notebooks`"
RECIPE = 'See "Add a chapter" in CONTRIBUTING.md.'


def cells(path: Path) -> list[dict[str, Any]]:
    assert path.exists(), f"{REBUILD}, which makes {path.name} from its script"
    return json.loads(path.read_text(encoding="utf-8"))["cells"]


def source(cell: dict[str, Any]) -> str:
    return "".join(cell["source"])


def test_every_script_has_its_notebook() -> None:
    scripts = {path.stem for path in (ROOT / "notebooks/src").rglob("*.py")}
    assert scripts == {path.stem for path in WITH_LESSONS}, f"{REBUILD}, or delete the notebook"


@each_notebook
def test_cells_are_short_and_their_outputs_stable(path: Path) -> None:
    for cell in cells(path):
        if cell["cell_type"] == "code":
            most = 35 if path.stem == "experiments" else 25  # each of those has to run alone
            assert 0 < len(source(cell).splitlines()) <= most, f"give a cell 1 to {most} lines"
            assert not UNSTABLE.search(source(cell)), "remove this call, whose output varies"
            tags = set(cell["metadata"].get("tags", []))
            assert tags <= TRUSTED_TAGS, f"use only the tags {sorted(TRUSTED_TAGS)}"
            if "real-time" in tags:
                assert "nbval-ignore-output" in tags, "a run in real time is never the same"


@each_notebook
def test_a_reader_without_a_kernel_sees_every_drawing(path: Path) -> None:
    for cell in cells(path):
        for output in cell.get("outputs", []):
            data = output.get("data", {})
            assert "application/vnd.jupyter.widget-view+json" not in data, "use a view or LiveChart"
            is_drawn = {"image/svg+xml", "application/vnd.plotly.v1+json"} & data.keys()
            assert bool(is_drawn) == ("image/png" in data), f"install Chromium, and {REBUILD}"


def test_the_list_of_chapters_is_that_of_the_notebooks() -> None:
    files = [f"{path.stem}.ipynb" for path in NOTEBOOKS]
    pages = "experiments", "glossary", "handout", "index", "playground", "questions", "workshop"
    others = [f"{name}.ipynb" for name in pages]
    assert [*(chapter.file for chapter in CHAPTERS), *others] == files, (
        f"CHAPTERS must list the notebooks in the order of their names. {RECIPE}"
    )
    owners = {"workshop", *(it.number for it in IN_READING_ORDER)}
    assert {name.partition(".")[0] for name in EXERCISES} <= owners, (
        'begin an exercise\'s id with the number of its chapter, as in "10.4"'
    )


@each_of_both
def test_a_chapter_is_called_what_the_list_calls_it(chapter: Chapter) -> None:
    (first, *_), titles = cells(NOTEBOOKS[0].parent / chapter.file), set()
    titles = {line for line in source(first).splitlines() if line.startswith("# ")}
    title = f"# {chapter.number} · {chapter.title}"
    assert titles == {title}, f"begin the script with {title!r}, and {REBUILD}"
    prefix = f"{chapter.number.removeprefix('B')}_"
    assert Path(chapter.file).name.startswith(prefix), f"begin the file's name with {prefix}"


def code_of(path: Path) -> list[str]:
    return [source(cell) for cell in cells(path) if cell["cell_type"] == "code"]


@each_notebook
def test_the_cards_of_a_notebook_are_its_own(path: Path) -> None:
    code = "\n".join(code_of(path))
    asked = ASK.findall(code)
    assert len(set(asked)) == len(asked), "ask each question only once"
    assert not re.search(r"\b(predict|reveal)\(", code), "use `ask` in a chapter"
    chapter = "B" * (path.parent.name == "from_scratch") + path.stem.partition("_")[0]
    assert all(name.startswith(f"{chapter}.") for name in asked), f"begin each id with {chapter}."


@each_notebook
def test_a_stored_card_is_text_with_a_folded_answer_that_its_run_proves(path: Path) -> None:
    for cell in cells(path):
        collapsed = cell["metadata"].get("jupyter", {}).keys()
        assert collapsed <= {"source_hidden"}, "Run All would unfold a hidden output"
        for name in ASK.findall(source(cell)):
            (card,) = cell["outputs"]
            assert card["data"].keys() == {"text/html", "text/plain"}
            assert not collapsed or path.stem == "workshop", "only a slide hides its code"
            seen, _, folded = "".join(card["data"]["text/html"]).partition("<details>")
            assert "Predict" in seen and "<img" not in seen and "The answer: " in folded
            assert DIFFERS not in folded, (
                f"the `evidence` of {name} must be words that its run shows"
            )
            assert "evidence" in question_of(name), f"give {name} its `evidence`"


def test_every_card_is_asked() -> None:
    asked = {name for path in WITH_LESSONS for name in ASK.findall("\n".join(code_of(path)))}
    cards = {
        f"{file.stem.removeprefix('chapter_')}.{key}"
        for file in CHAPTER_FILES.glob("*.toml")
        for key in tomllib.loads(file.read_text(encoding="utf-8"))
    }
    assert cards == asked


@each_notebook
def test_a_stored_exercise_says_your_turn(path: Path) -> None:
    for cell in cells(path):
        if cell["cell_type"] == "code" and 'check("' in source(cell):
            verdict, *_ = (output["data"] for output in cell["outputs"] if "data" in output)
            assert "".join(verdict["text/plain"]).startswith("Your turn."), (
                f"end the cell with `check(…)`, and {REBUILD}:\n{source(cell)}"
            )


@pytest.mark.parametrize("chapter", COURSE, ids=lambda it: it.number)
def test_the_course_draws_with_views(chapter: Chapter) -> None:
    others = {"00": "Pipelines", "03": "WireExplorer", "04": "SpaceTime"}
    allowed = VIEWS | {"Chart", "Theatre", others.get(chapter.number)}
    text = (ROOT / "notebooks" / chapter.file).read_text(encoding="utf-8")
    assert {*re.findall(r"\b([A-Z]\w+)\(", text)} & {*viz.__all__} <= allowed, (
        "use a view here, because it is simpler than an instrument. Add a new view to VIEWS"
    )


@pytest.mark.parametrize("chapter", COURSE, ids=lambda it: it.number)
def test_the_course_shows_public_code_and_collapses_only_its_playgrounds(chapter: Chapter) -> None:
    section = ""
    for cell in cells(ROOT / "notebooks" / chapter.file):
        code = source(cell)
        if cell["cell_type"] == "markdown":
            section = [section, *re.findall(r"(?m)^## (.*)", code)][-1]
            continue
        imported = re.findall(r"(?:from|import) (minikafka[\w.]*)", code)
        assert set(imported) <= {"minikafka", "minikafka.viz", "minikafka.lab"}, (
            "in chapters 00 to 09, import only from these three modules"
        )
        assert not re.search("# (noqa|fmt|type):?", code), "remove the comment for the linter"
        assert ("jupyter" in cell["metadata"]) == (section == "Playground"), (
            f"collapse the cells of the playground, and no others:\n{code}"
        )


def imports_of(script: Path) -> set[str]:
    """The package's modules that a script imports from, also in its folded answers."""
    text = script.read_text(encoding="utf-8")
    return {*re.findall(r"(?m)^[# ]*(?:from|import) (minikafka[\w.]*)", text)}


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_a_notebook_imports_only_public_modules(script: Path) -> None:
    """Readers keep their copies, so a notebook's imports must also work in the next release."""
    manual = "".join(path.read_text(encoding="utf-8") for path in ROOT.glob("docs/*.md"))
    for module in sorted(imports_of(script)):
        if PUBLIC.fullmatch(module):
            continue
        assert TAUGHT.fullmatch(module), (
            f"{module} is internal. Import from minikafka, minikafka.lab or minikafka.viz, or from "
            "minikafka.lab.build_kafka in Build Kafka. If the name is not there, export it there."
        )
        name = re.sub(r"(?<=\.messages)\..*|(?<=\.wire)\.types", "", module)
        assert f"`{name}`" in manual, f"describe `{name}` in docs/nodes.md, or do not import it"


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
    assert link in source(last).splitlines()[-1], (
        f"put the link {link} into the last line of chapter {chapter.number}, and {REBUILD}"
    )


@each_of_both
def test_a_chapter_says_what_it_needs_and_how_long_it_takes(chapter: Chapter) -> None:
    """It needs only chapters that come before it on its path."""
    timings = pytest.importorskip("timings", reason="needs jupytext to read the scripts")
    top = " ".join(" ".join(map(source, cells(NOTEBOOKS[0].parent / chapter.file)[:5])).split())
    found = re.search(r"\*\*You need:\*\*(.*?)\*\*Time:\*\* (\d+) minutes", top)
    assert found, 'write "**You need:** … **Time:** 0 minutes." into one of the first five cells'
    assert int(found[2]) == chapter.minutes == timings.length_of(chapter).minutes, REBUILD
    sittings = [each.minutes for each in timings.sittings_of(chapter)]
    assert max(sittings) <= 60, (
        f"the sittings take {sittings} minutes, but each must fit into an hour. "
        'Add or move a Markdown cell that begins with "## Break"'
    )
    earlier = [each.file for each in IN_READING_ORDER[: IN_READING_ORDER.index(chapter)]]
    assert set(re.findall(r"\((\w+\.ipynb)\)", found[1])) <= {Path(it).name for it in earlier}, (
        'after "You need", link only to earlier chapters'
    )


def test_the_stated_minutes_are_those_of_the_chapters() -> None:
    timings = pytest.importorskip("timings", reason="needs jupytext to read the scripts")
    files = [path.name for path in timings.outdated()]
    assert not files, f"{REBUILD}, which corrects the minutes in these files"


def test_the_build_finds_the_minutes_of_each_lesson_plan() -> None:
    timings = pytest.importorskip("timings", reason="needs jupytext to read the scripts")
    minutes = {each.number: 1_000 for each in IN_READING_ORDER}
    page = timings.with_sums(timings.PLANS.read_text("utf-8"), minutes, minutes)
    rows = re.findall(r"(?m)^\| (\d+) \| (\[?\*.+?\*|\[chapter \d+|\[half a day)", page)
    assert rows
    missed = [name for stated, name in rows if int(stated) < 1_000]
    assert not missed, "these rows of docs/teaching.md lack the form that timings.py looks for"


def test_each_link_to_the_glossary_finds_its_term() -> None:
    (glossary,) = map(source, cells(ROOT / "notebooks/glossary.ipynb"))
    terms = {term.replace(" ", "-") for term in re.findall(r"^### (.+)", glossary, re.MULTILINE)}
    text = "\n".join(
        source(cell) for path in ROOT.glob("notebooks/**/*.ipynb") for cell in cells(path)
    )
    linked = re.findall(r"glossary\.ipynb#([^)]+)", text) + re.findall(r"\(#([^)]+)", glossary)
    assert linked and set(linked) <= terms, "add the term to notebooks/src/glossary.py"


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


@pytest.mark.real_time
@each_chapter
def test_exercises_refuse_the_untouched_cell_and_accept_the_folded_answer(
    chapter: Chapter, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The reader has run all exercises first, and then goes back to each of them."""
    path = NOTEBOOKS[0].parent / chapter.file
    monkeypatch.chdir(path.parent)
    all_cells = cells(path)
    heading = next((i for i, cell in enumerate(all_cells) if "## Exercises" in source(cell)), None)
    assert heading is not None, f'add a section "## Exercises". {RECIPE}'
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
    assert [call.split('"')[1] for _, call, _ in exercises] == chapter.exercises != [], (
        f"run `make notebooks ARGS={chapter.number}`. If this still fails, the cells before "
        f'"## At work" must check {chapter.exercises}, in that order. The ids come from '
        f"the functions in exercises/chapter_{chapter.number}.py. "
        'See "Add an exercise" in CONTRIBUTING.md.'
    )
    for i, call, given in exercises:
        assert all(world[name] is given[name] for name in given), (
            f"rename the answer in {call}, because a later cell uses that name"
        )
        refused = eval(call, world)
        assert not refused.is_accepted, f"{call} accepts the untouched cell: correct one of them"
        assert re.match(r"not yet: \s*\S", repr(refused)), f"{call} needs a hint in its `assert`"
        is_rule = call.split('"')[1] in RULES
        assert ("rule=" in call) == is_rule, "pass rule= if, and only if, RULES has the exercise"
        assert len(refused.outputs()) == 1 + bool(is_rule or refused.draw)
        answer = ANSWER.search(text_of(all_cells[i + 1]))
        assert answer, f"after {call}, add a cell with the answer: ```python within <details>"
        exec(answer[1], world)
        accepted = eval(call, world)
        assert accepted.is_accepted, f"correct the folded answer of {call}, which gets: {accepted}"


@each_chapter
def test_a_chapter_spells_out_its_faults(chapter: Chapter) -> None:
    text = "\n".join(map(source, cells(NOTEBOOKS[0].parent / chapter.file)))
    assert not re.search(r'"\d+[a-z][\d-]*"', text), 'write a fault as "5 s: kill broker-3"'


@each_notebook
def test_a_notebook_has_the_cells_of_its_script(path: Path) -> None:
    jupytext = pytest.importorskip("jupytext", reason="needs jupytext to read the scripts")
    script = jupytext.read(next(ROOT.glob(f"notebooks/src/**/{path.stem}.py")))
    written = [(cell["cell_type"], cell["source"]) for cell in script["cells"]]
    assert written == [(cell["cell_type"], source(cell)) for cell in cells(path)], REBUILD


@pytest.mark.slow
@pytest.mark.parametrize("added", ["  # a comment", "; more()"])
@pytest.mark.parametrize("changed", range(4))
def test_a_real_time_cell_keeps_its_output_until_code_with_sockets_changes(changed, added):
    from nbformat import v4

    from notebooks import keep_recordings

    def built(port):
        output = v4.new_output("stream", text=port)
        cells = [v4.new_markdown_cell("The broker"), v4.new_code_cell("1 + 1")]
        cells.append(v4.new_code_cell("start()", metadata={"tags": ["needs-sockets"]}))
        tags = {"tags": ["nbval-ignore-output"]}
        cells.append(v4.new_code_cell("port()", metadata=tags, outputs=[output]))
        return v4.new_notebook(cells=cells)

    notebook = built("20002")
    notebook.cells[changed].source += added
    keep_recordings(notebook, built("20001"))
    is_kept = changed < 2 or "#" in added
    assert notebook.cells[3].outputs[0].text == ("20001" if is_kept else "20002")


@pytest.mark.real_time
@pytest.mark.release
def test_a_second_build_gives_the_same_file() -> None:
    """One notebook is enough, because nbval compares the outputs of all of them."""
    pytest.importorskip("nbclient", reason="needs nbclient to build notebooks")
    command = [sys.executable, "tools/notebooks.py", "--check", "01"]
    build = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert build.returncode == 0, build.stdout + build.stderr
