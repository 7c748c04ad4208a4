"""A lesson opens with its trouble, and explains a hard case only after the reader has tried."""

import re
import tomllib
from xml.etree import ElementTree

import pytest

from minikafka.lab import show_case, show_logs
from minikafka.lab.course.build_kafka import READING_ORDER, TASKS
from minikafka.lab.course.build_kafka.judging import stages_of
from minikafka.lab.course.build_kafka.kafka import OURS
from minikafka.lab.course.chapters import IN_READING_ORDER
from minikafka.lab.course.helpers.diagrams import CASES

from .test_stories import NOTEBOOKS, cells_of, place_of, run_cell

FILES = {each.number: each.file for each in IN_READING_ORDER}
PIECES = {
    "B1": ("02", "Segments"),
    "B2": ("01", "Offsets"),
    "B3": ("04", "Batching"),
    "B4": ("05", "Fetching"),
    "B5": ("09", "Groups"),
    "B6": ("06", "Replication"),
    "B7": ("07", "Election"),
    "B8": ("08", "Failover"),
}
each_lesson = pytest.mark.parametrize("lesson", READING_ORDER)
each_task = pytest.mark.parametrize("exercise", TASKS)


def around(exercise):
    """The text of a task above the learner's cell, and the text below it."""
    _, texts = cells_of(exercise[:2])
    at = place_of(exercise)
    above, below = "\n".join(texts[:at]), "\n".join(texts[at + 1 :])
    return above.rpartition("## Task ")[2], below.partition("\n## ")[0]


def is_drawn(cell):
    return any("image/png" in each.get("data", {}) for each in cell.get("outputs", []))


@each_lesson
def test_tasks_are_counted_in_reading_order(lesson):
    order = READING_ORDER[lesson]
    assert order == sorted((each for each in TASKS if each[:2] == lesson), key=place_of)
    text = "\n".join(cells_of(lesson)[1])
    headings = re.findall(r"^## Task (\d) · .*?`(.+?)`", text, re.MULTILINE)
    assert headings == [(str(number), TASKS[each]) for number, each in enumerate(order, 1)]
    assert not re.search(r"B\d\.\d", text), "a stored id would be a second number"


@each_lesson
def test_a_lesson_and_its_chapter_link_each_other(lesson):
    chapter = FILES[PIECES[lesson][0]]
    assert f"(../{chapter})" in "".join(cells_of(lesson)[1][:5])
    assert f"({FILES[lesson]})" in (NOTEBOOKS / chapter).read_text("utf-8")


@each_lesson
def test_a_lesson_opens_and_ends_with_the_view_of_its_chapter(lesson):
    cells, texts = cells_of(lesson)
    first = next(i for i, cell in enumerate(cells) if is_drawn(cell))
    assert first <= 3 and all("jupyter" in cell["metadata"] for cell in cells[1 : first + 1])
    last = next(i for i, text in enumerate(texts) if f'whose_functions(kafka, "{lesson}")' in text)
    assert last > place_of(READING_ORDER[lesson][-1]) and is_drawn(cells[last])
    assert all(f"{PIECES[lesson][1]}(" in texts[at] for at in (first, last))
    assert f'show_map("{lesson}")' in texts[last:] and "## Two questions" in "".join(texts)


@each_task
def test_a_task_offers_real_names_and_keeps_its_hard_case_for_later(exercise):
    above, _ = around(exercise)
    assert "show_case(" not in above and "Stage 2" not in above
    table = above.partition("| you may use |")[2]
    first_column = " ".join(re.findall(r"^\| (.*?) \|", table, re.MULTILINE))
    names = {*re.findall(r"(?<=\.)\w+|\w+(?=\()|\b[A-Z_]{2,}\b", first_column)}
    assert names and names <= {*re.findall(r"\w+", " ".join(OURS.values()))}


@pytest.mark.sample(every=8)
@pytest.mark.slow
@each_task
def test_the_obvious_version_fails_in_the_words_that_the_page_quotes(exercise):
    fold = around(exercise)[1].partition("<summary>The obvious version")[2]
    code, quoted = re.search(r"```python\n(.*?)```(.*?)</details>", fold, re.DOTALL).groups()
    _, texts = cells_of(exercise[:2])
    verdict = run_cell(code + texts[place_of(exercise)].splitlines()[-1])
    assert not verdict and verdict.failed_story
    assert verdict.stages_held or not stages_of(TASKS[exercise]), "it must pass stage 1"
    paragraphs = "\n".join(re.findall(r"(?m)^> ?(.*)", quoted)).split("\n\n")
    for paragraph in paragraphs:
        assert paragraph and "".join(paragraph.split()) in "".join(repr(verdict).split()), verdict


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
