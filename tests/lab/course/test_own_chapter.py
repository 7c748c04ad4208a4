"""A teacher's chapter and its grading: the code in docs/teaching.md, and mistakes in it."""

import csv
import json
import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from nbformat.v4 import new_code_cell, new_notebook

from minikafka.lab import ask, check
from minikafka.lab.course import progress
from minikafka.lab.course.exercises import loop_limit
from tests.compat.test_upgrade import build_wheel

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/teaching.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(?:python|toml|js)\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)
FILES = {block.split()[1]: block for block in BLOCKS if block.startswith(("#", "//"))}
CARD, OFFSET, SEND = (block for block in BLOCKS if block not in FILES.values())
RIGHT_OFFSET, RIGHT_SEND = OFFSET.replace("...", "3"), SEND.replace("key=order", "key=customer")


@pytest.fixture(autouse=True)
def lesson(tmp_path, monkeypatch):
    folder = tmp_path / "my café’s 수업" / "lesson"
    folder.mkdir(parents=True)
    for name, text in FILES.items():
        (folder.parent if name == "grade.py" else folder).joinpath(name).write_text(text, "utf-8")
    monkeypatch.chdir(folder)
    monkeypatch.setenv("MINIKAFKA_PROGRESS", str(tmp_path / "progress.json"))
    return folder


def write(name, text):
    Path(name).write_text(text, encoding="utf-8")


def exercise(body):
    write("chapter_mine.py", f"def exercise_a(answer):\n    {body}\n")


# --- exercises ---


def test_an_accepted_answer_is_stored_beside_those_of_the_course():
    assert repr(check("keys.offset", 2)).startswith("not yet: her partition has three records")
    assert progress.done().exercises == []
    assert check("keys.offset", 3) and check("00.1", (10, 4, 6))
    assert progress.done().exercises == ["00.1", "keys.offset"]


def test_a_damaged_progress_file_keeps_the_ticks_of_all_chapters(tmp_path):
    ticks = ["00.1", "week-1.offset", "workshop.send", "수업.하나"]
    write(tmp_path / "progress.json", json.dumps({"exercises": ticks}, ensure_ascii=False)[:-1])
    with pytest.warns(UserWarning, match="damaged"):
        assert progress.done().exercises == ticks


def fails(_=None):
    raise AssertionError("my own")


@pytest.mark.parametrize(
    ("body", "answer", "verdict"),
    [
        ("assert answer", 1, "accepted: well done."),
        ("return 'good.'", 1, "accepted: good."),
        ("assert answer > 1, f'{answer} is small.'", 1, "not yet: 1 is small."),
        ("assert (\n  answer\n  > 1\n)", 1, "not yet: the check expects `answer > 1`."),
        ("assert answer == 2, (answer, 2)", 1, "not yet: (1, 2)"),
        ("assert answer(), 'no.'", fails, "not yet: your code raised AssertionError: my own"),
        ("answer()", lambda: sys.exit(), "not yet: your code raised SystemExit"),
        ("answer()", lambda: typo, "not yet: your code raised NameError"),  # noqa: F821
        ("def f(n): assert n, 'zero.'\n    answer(f)", lambda f: f(0), "not yet: zero."),
        ("answer.plan", sys, "not yet: with this answer, line 2 of chapter_mine.py raised Attrib"),
        ("answer + 1", None, "not yet: with this answer, line 2 of chapter_mine.py raised TypeE"),
    ],
)
def test_the_verdict_says_who_has_failed(body, answer, verdict):
    exercise(body)
    assert repr(check("mine.a", answer)).startswith(verdict)


@pytest.mark.parametrize("view", ["['a view']", "lambda: ['a view']"])
def test_a_verdict_may_have_a_view(view):
    exercise(f"assert answer, ('no.', {view})\n    return 'yes.', {view}")
    for answer, why in (False, "no."), (True, "yes."):
        verdict, shown = check("mine.a", answer).outputs()
        assert (bool(verdict), verdict.why, shown) == (answer, why, ["a view"])


def test_an_endless_loop_gets_a_verdict(monkeypatch):
    def send(*_):
        while True:
            pass

    monkeypatch.setattr(loop_limit, "MAX_STEPS", 2_000)
    assert "endless loop in send" in check("keys.send", send).why


def test_an_edit_counts_at_once_even_if_it_keeps_the_size_and_is_undone():
    for wanted in 1, 2, 1:
        exercise(f"assert answer == {wanted}")
        assert check("mine.a", wanted) and not check("mine.a", 3 - wanted)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_are_read_as_windows_saves_them(encoding):
    for name in "chapter_keys.py", "chapter_keys.toml":
        text = FILES[name].replace("three", "세")
        Path(name).write_text(text, encoding=encoding, newline="\r\n")
    assert "세 records" in check("keys.offset", 1).why
    assert "세 partitions" in ask("keys.spread").question.title


def test_a_chapter_may_define_a_dataclass():
    text = "import dataclasses\n@dataclasses.dataclass\nclass A:\n    n: 'int'\n"
    write("chapter_mine.py", text + "def exercise_a(answer): assert A(answer) == A(1)")
    assert check("mine.a", 1)


@pytest.mark.slow
def test_an_optimised_python_accepts_no_wrong_answer():
    code = "from minikafka.lab import check; print(check('keys.offset', 1), check('20.1', 1))"
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    printed = subprocess.check_output([sys.executable, "-O", "-c", code], env=environment)
    assert printed.count(b"not yet") == 2


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        (b"def exercise_a(answer:", SyntaxError),
        (b"# caf\xe9", ValueError),
        (b"1 / 0", ZeroDivisionError),
        (b"def exercise_b(answer): pass", KeyError),
        (b"def exercise_a(): pass", TypeError),
        (b"def exercise_a(answer): assert anwser", NameError),
        (b"import minikafka as mk\ndef exercise_a(answer): mk.Simulater()", AttributeError),
        (b"def exercise_a(answer): import nothing_of_this_name", ImportError),
        (b"def exercise_a(answer): return answer == 3", TypeError),
        (None, KeyError),
    ],
)
def test_a_teachers_mistake_is_an_error_that_names_the_file(text, kind):
    if text:
        Path("chapter_mine.py").write_bytes(text)
    with pytest.raises(kind, match=r"lesson.+chapter_mine\.py"):
        check("mine.a", 1)
    assert progress.done().exercises == []


@pytest.mark.parametrize("chapter", ["00", "99", "B9", "Log", "workshop"])
def test_a_teachers_file_cannot_take_a_name_of_the_course(chapter):
    write(f"chapter_{chapter}.py", "def exercise_1(answer): pass")
    with pytest.warns(UserWarning, match="is ignored, because names that begin"):
        try:
            assert not check(f"{chapter}.1", (0, 0, 0))
        except KeyError as error:
            assert "there is no exercise" in str(error)
    assert progress.done().exercises == []


# --- cards ---


def test_a_card_is_stored_under_its_id_and_follows_edits():
    question = ask("keys.spread", "anything").question
    question.answer = "3"
    assert (question.choices, question.caption) == (["1", "2", "3"], "")
    assert progress.done().predictions["keys.spread"] == {"answer": "3", "actual": "1", "within": 0}
    write("chapter_keys.toml", FILES["chapter_keys.toml"] + 'evidence = "tea"\nde.why = "Darum."')
    edited = ask("keys.spread", "anything", language="de").question
    assert (edited.answer, edited.why) == ("3", "Darum.") and "differs" in edited.caption


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        ("[spread]", "[spread", "at line 2"),
        ("[spread]", "[other]", "no table [spread]"),
        ("why =", "# why =", "lacks the key 'why'"),
        ("choices", "choice", "unknown key 'choice'"),
        ("[1, 2, 3]", '"123"', "choices must be a list"),
        ("answer = 1", "answer = 4", "not one of its choices"),
        ("answer = 1", "answer = 1\nwithin = -1", "0 or more"),
        ("answer = 1", "answer = 1\nen.why = 1", "why must be a string"),
    ],
)
def test_a_malformed_card_is_an_error_that_names_the_file(old, new, cause):
    write("chapter_keys.toml", FILES["chapter_keys.toml"].replace(old, new))
    with pytest.raises(ValueError, match=rf"lesson.chapter_keys\.toml: .*{re.escape(cause)}"):
        ask("keys.spread")
    assert progress.done().predictions == {}


# --- the manual's example and its grading, with the wheel ---


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("installed")
    with zipfile.ZipFile(build_wheel(ROOT, folder)) as wheel:
        wheel.extractall(folder)
    subprocess.run([sys.executable, "-m", "compileall", "-q", folder], check=True)
    return folder


@pytest.fixture
def python(installed, tmp_path):
    """Runs a Python that imports the wheel's files."""
    own = {"JUPYTER_DATA_DIR": str(tmp_path), "IPYTHONDIR": str(tmp_path)}

    def run(*words, cwd):
        environment = os.environ | own | {"PYTHONPATH": str(installed)}
        command = [sys.executable, *words]
        return subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True)

    return run


def notebook(*cells):
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python"}}
    return json.dumps(new_notebook(cells=[*map(new_code_cell, cells)], metadata=kernel))


@pytest.mark.real_time
def test_the_example_runs_in_a_notebook(python, installed, lesson):
    cells = CARD, OFFSET, SEND, RIGHT_OFFSET, RIGHT_SEND, "Sizes(sim)", "print(mk.__file__)"
    write("keys.ipynb", notebook(*cells))
    done = python("-c", "import nbclient.cli as c; c.main()", "--inplace", "keys.ipynb", cwd=lesson)
    assert done.returncode == 0, done.stderr
    ran = json.loads(Path("keys.ipynb").read_bytes())["cells"]
    card, *verdicts, view, where = (cell["outputs"][0] for cell in ran)
    assert "".join(where["text"]).startswith(str(installed))
    assert re.search(r"(?s)Ada's three.*The answer: 1.*<img", "".join(card["data"]["text/html"]))
    assert ["".join(each["data"]["text/plain"]) for each in verdicts] == [
        "not yet: her partition has three records, and offsets start at 0.",
        "not yet: Ada's orders are in 2 partitions. What decides that?",
        "accepted: well done.",
        "accepted: one key means one partition, so Ada's orders keep their sequence.",
    ]
    assert "grows to offset 3." in "".join(view["data"]["image/svg+xml"])
    assert progress.done().exercises == ["keys.offset", "keys.send"]


def graded(python, lesson, submissions):
    """The rows of grades.csv by their first column."""
    (lesson.parent / "submissions/.ipynb_checkpoints").mkdir(parents=True)
    for name, text in submissions.items():
        write(lesson.parent / "submissions" / name, text)
    done = python("grade.py", cwd=lesson.parent)
    assert done.returncode == 0, done.stderr
    text = (lesson.parent / "grades.csv").read_bytes().decode()
    heading, *rows = csv.reader(text.splitlines())
    assert heading == ["\ufefffile", "keys.offset", "keys.send", "notes"]
    assert len(rows) == len(submissions)
    return {name: others for name, *others in rows}


@pytest.mark.real_time
def test_each_submission_gets_its_own_row(python, lesson, tmp_path):
    assert check("keys.offset", 3)
    write("chapter_keys.py", "from sizes import Sizes\n" + FILES["chapter_keys.py"])
    teachers = (tmp_path / "progress.json").read_bytes()
    raising = "def send(*_): raise ValueError('나쁜;=1+1\\n@A1')"
    rows = graded(
        python,
        lesson,
        {
            "ada.ipynb": notebook(CARD, RIGHT_OFFSET, RIGHT_SEND, "open('sizes.py', 'w')"),
            "bob.ipynb": notebook(CARD, RIGHT_OFFSET, SEND),
            "=1+1 김.ipynb": "\ufeff" + notebook("next_offset = 3\n%cd ..", "exit()", raising),
            "cut.ipynb": notebook(CARD)[:90],
            "odd.ipynb": notebook(CARD).replace('"source"', '"other"'),
        },
    )
    for name in "ada.ipynb", "bob.ipynb":
        assert " ".join(f"| {' | '.join([name, *rows[name]])} |".split()) in PAGE
    raised = "keys.send: your code raised ValueError: 나쁜;'=1+1 @A1"
    assert rows["'=1+1 김.ipynb"] == ["1", "0", raised]
    for name in "cut.ipynb", "odd.ipynb":
        assert rows[name][:2] == ["", ""] and "cannot be read" in rows[name][2]
    assert (tmp_path / "progress.json").read_bytes() == teachers
    assert Path("sizes.py").read_text("utf-8") == FILES["sizes.py"]


@pytest.mark.release
@pytest.mark.real_time
def test_a_cell_that_hangs_or_kills_the_kernel_costs_only_its_exercise(python, lesson):
    write("../grade.py", FILES["grade.py"].replace("SECONDS = 60", "SECONDS = 20"))
    hangs = "import time\nnext_offset = 3\nwhile True:\n    try: time.sleep(1)\n    except: pass"
    kills = "import os\ndef send(*_): os._exit(1)"
    submissions = {"a.ipynb": notebook(hangs, RIGHT_SEND), "b.ipynb": notebook(kills, RIGHT_OFFSET)}
    undefined = "keys.offset: name 'next_offset' is not defined"
    assert graded(python, lesson, submissions) == {
        "a.ipynb": ["0", "1", f"Code cell 1 did not finish. {undefined}"],
        "b.ipynb": ["1", "0", "keys.send: the check did not finish."],
    }


@pytest.mark.real_time
def test_a_teachers_mistake_stops_the_grading(python, lesson):
    write("chapter_keys.py", "def exercise_offset(")
    done = python("grade.py", cwd=lesson.parent)
    assert done.returncode and "chapter_keys.py, and not in your answer" in done.stderr
    assert not (lesson.parent / "grades.csv").exists()
