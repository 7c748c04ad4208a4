"""A page shows a task's hard case and its names before it asks for the function."""

import re
import tomllib
from xml.etree import ElementTree

import pytest

from minikafka.lab import show_case, show_logs
from minikafka.lab.course.chapters import IN_READING_ORDER
from minikafka.lab.course.scratch import READING_ORDER, TASKS
from minikafka.lab.course.scratch.diagrams import CASES
from minikafka.lab.course.scratch.judging import stages_of
from minikafka.lab.course.scratch.lessons import STORIES

from .test_stories import NOTEBOOKS, cells_of, place_of

each_hard_task = pytest.mark.parametrize(
    "exercise", [each for each in TASKS if each == "B2.2" or each > "B4"]
)


def section_of(exercise):
    """The cells from a task's heading up to the learner's cell, and their text."""
    cells, texts = cells_of(exercise[:2])
    end = place_of(exercise)
    start = max(i for i in range(end) if "## Task " in texts[i])
    return cells[start:end], "\n".join(texts[start:end])


@pytest.mark.parametrize("lesson", READING_ORDER)
def test_tasks_are_counted_in_reading_order(lesson):
    order = READING_ORDER[lesson]
    assert order == sorted((each for each in TASKS if each[:2] == lesson), key=place_of)
    text = "\n".join(cells_of(lesson)[1])
    headings = re.findall(r"^## (?:Task |B1\.)(\d) · .*?`(.+?)`", text, re.MULTILINE)
    assert headings == [(str(number), TASKS[each]) for number, each in enumerate(order, 1)]
    assert not re.search(r"B[2-8]\.\d", text), "a stored id would be a second number"


@each_hard_task
def test_a_picture_comes_before_the_task(exercise):
    outputs = [each for cell in section_of(exercise)[0] for each in cell.get("outputs", [])]
    assert any("image/png" in each.get("data", {}) for each in outputs)


@each_hard_task
def test_the_page_has_the_stages_of_the_check(exercise):
    text = " ".join(section_of(exercise)[1].split())
    titles = enumerate(stages_of(TASKS[exercise]), 1)
    assert re.findall(r"\*\*Stage (.+?)\.\*\*", text) == [f"{n}: {title}" for n, title in titles]
    assert len({bool(each.stage) for each in STORIES[TASKS[exercise]]}) == 1


@each_hard_task
def test_each_name_in_the_table_has_been_at_work(exercise):
    cells = cells_of(exercise[:2])[0][: place_of(exercise)]
    code = "\n".join("".join(it["source"]) for it in cells if it["cell_type"] == "code")
    code = re.sub(r"(?m)^(from|import) .*|#.*", "", code)
    table = section_of(exercise)[1].partition("**You may use**")[2]
    first_column = " ".join(re.findall(r"^\| (.*?) \|", table, re.MULTILINE))
    names = {*re.findall(r"(?<=\.)\w+|\w+(?=\()|\b[A-Z_]{2,}\b", first_column)}
    assert names and names <= {*re.findall(r"\w+", code)}


@pytest.mark.parametrize("file", sorted(CASES.glob("*.toml")), ids=lambda file: file.stem)
def test_each_case_is_shown_with_all_of_its_words(file):
    (chapter,) = (each for each in IN_READING_ORDER if each.number == file.stem)
    for key, case in tomllib.loads(file.read_text(encoding="utf-8")).items():
        assert f'show_case("{file.stem}.{key}")' in (NOTEBOOKS / chapter.file).read_text(
            "utf-8"
        ).replace('\\"', '"')
        shapes = show_case(f"{file.stem}.{key}").picture.shapes
        drawn = "".join("".join(each.text for each in shapes).split())
        for step in case["steps"].splitlines():
            assert "".join(step.partition(": ")[2].lstrip("!").split()) in drawn


def test_a_diagram_of_logs_keeps_text_as_text():
    diagram = show_logs("<b>", {"a & b": [0, 2], "c": []})
    assert repr(diagram) == "<b>\na & b: e0 e2\nc: empty"
    assert {"<b>", "a & b", "e2"} <= {*ElementTree.fromstring(diagram._repr_svg_()).itertext()}


def test_an_unknown_case_is_named():
    with pytest.raises(ValueError, match=r"no case 'B6\.tea'"):
        show_case("B6.tea")
