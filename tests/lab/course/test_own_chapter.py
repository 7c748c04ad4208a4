"""A teacher's chapter and its grading: the code in docs/teaching.md, and mistakes in it."""

import csv
import json
import os
import re
import subprocess
import sys
import zipfile
from io import BytesIO
from pathlib import Path

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from nbformat.v4 import new_code_cell, new_notebook

from minikafka.lab import ask, check, grade
from minikafka.lab.course import progress, submissions
from minikafka.lab.course.exercises import loop_limit
from minikafka.lab.course.exercises.verdict import YOUR_TURN
from tests.compat.test_upgrade import build_wheel

from .workshop import CELLS, TASKS, solved

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/teaching.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(?:python|toml|js)\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)
FILES = {block.split()[1]: block for block in BLOCKS if block.startswith(("#", "//"))}
CARD, OFFSET, SEND = (block for block in BLOCKS if block not in FILES.values())
RIGHT_OFFSET, RIGHT_SEND = OFFSET.replace("...", "3"), SEND.replace("key=order", "key=customer")
WRONG_SEND = SEND.replace("key=order.encode()", 'key=order.encode("ascii")')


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
    assert repr(check("keys.offset", 2)).startswith("not yet: each record takes one offset")
    assert progress.done().exercises == []
    assert check("keys.offset", 3) and check("00.1", (10, 4, 6))
    assert progress.done().exercises == ["00.1", "keys.offset"]


def test_a_damaged_progress_file_keeps_the_ticks_of_all_chapters(tmp_path):
    ticks = ["00.1", "week-1.offset", "workshop.send", "수업.하나"]
    write(tmp_path / "progress.json", json.dumps({"exercises": ticks}, ensure_ascii=False)[:-1])
    with pytest.warns(UserWarning, match="damaged"):
        assert progress.done().exercises == ticks


RAISES = "import pytest\n    with pytest.raises(KeyError): answer({})"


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
        (RAISES, lambda record: record.get("price"), "not yet: DID NOT RAISE"),
        (RAISES, lambda record: record["price"], "accepted: well done."),
        (RAISES, lambda record: 1 / 0, "not yet: your code raised ZeroDivisionError"),
        ("import pytest; pytest.fail('a hint.')", 1, "not yet: a hint."),
        ("answer.plan", sys, "not yet: with this answer, line 2 of chapter_mine.py raised Attrib"),
        ("answer + 1", None, "not yet: with this answer, line 2 of chapter_mine.py raised TypeE"),
    ],
)
def test_the_verdict_says_who_has_failed(body, answer, verdict):
    exercise(body)
    assert repr(check("mine.a", answer)).startswith(verdict)


def test_an_exercise_says_your_turn_until_its_answer_changes():
    def given(producer, customer, order):
        """Neither this text nor a comment counts."""
        producer.send("orders", order.encode(), key=order.encode())  # TODO

    def empty(producer, customer, order): ...

    def begun(producer, customer, order):
        producer.send("orders", order.encode(), key=order.upper().encode())

    def headings(name, *answers):
        return [repr(check(name, answer))[:7] for answer in answers]

    assert headings("keys.send", given, empty, begun) == ["Your tu", "Your tu", "not yet"]
    assert headings("keys.offset", ..., 0, 3) == ["Your tu", "not yet", "accepte"]
    assert "offset" not in check("keys.offset", ...)._repr_html_()
    write("chapter_mine.py", "start_a = [1]\ndef exercise_a(answer): assert answer.pop() == 2")
    assert headings("mine.a", [1], [3], [2]) == ["Your tu", "not yet", "accepte"]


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
        text = FILES[name].replace("three", "세").replace("each record", "세 records")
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
    stored = {"answer": "3", "actual": "1", "within": 0, "choices": ["1", "2", "3"]}
    assert progress.done().predictions["keys.spread"] == stored
    write("chapter_keys.toml", FILES["chapter_keys.toml"] + 'evidence = "tea"\nde.why = "Darum."')
    edited = ask("keys.spread", "anything", language="de").question
    assert (edited.answer, edited.why) == ("3", "Darum.") and "differs" in edited.caption


@pytest.mark.parametrize("table", ["[2.1]", '["2.1"]'])
def test_a_cards_name_may_have_a_dot_and_its_numbers_keep_their_digits(table):
    words = 'question = "?"\nchoices = [0.00005, 0.03125, 1e6]\nanswer = 0.03125\nwhy = "."'
    write("chapter_week.toml", f"{table}\n{words}")
    question = ask("week.2.1").question
    assert (question.actual, question.choices) == ("0.03125", ["0.00005", "0.03125", "1,000,000"])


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
    cells = (
        CARD,
        OFFSET,
        SEND,
        WRONG_SEND,
        RIGHT_OFFSET,
        RIGHT_SEND,
        "Sizes(sim)",
        "print(mk.__file__)",
    )
    write("keys.ipynb", notebook(*cells))
    done = python("-c", "import nbclient.cli as c; c.main()", "--inplace", "keys.ipynb", cwd=lesson)
    assert done.returncode == 0, done.stderr
    ran = json.loads(Path("keys.ipynb").read_bytes())["cells"]
    card, *verdicts, view, where = (cell["outputs"][0] for cell in ran)
    assert "".join(where["text"]).startswith(str(installed))
    assert re.search(r"(?s)Ada's three.*The answer: 1.*<img", "".join(card["data"]["text/html"]))
    assert ["".join(each["data"]["text/plain"]) for each in verdicts] == [
        *[f"Your turn. {YOUR_TURN}"] * 2,
        "not yet: Ada's orders are in 2 partitions. What decides that?",
        "accepted: well done.",
        "accepted: one key means one partition, so Ada's orders keep their sequence.",
    ]
    assert "grows to offset 3." in "".join(view["data"]["image/svg+xml"])
    assert progress.done().exercises == ["keys.offset", "keys.send"]


def zipped(files):
    with zipfile.ZipFile(data := BytesIO(), "w") as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return data.getvalue()


def hand_in(files):
    Path("../submissions/.ipynb_checkpoints").mkdir(parents=True)
    for name, content in files.items():
        path = Path("../submissions", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content if isinstance(content, bytes) else content.encode())


def grades():
    """The rows of grades.csv by their first column."""
    heading, *rows = csv.reader(Path("../grades.csv").read_bytes().decode().splitlines())
    assert (heading[0], heading[-1]) == ("\ufefffile", "notes")
    return {name: others for name, *others in rows}


def graded(files, exercises=("keys.offset", "keys.send"), **options):
    hand_in(files)
    grade(exercises, lesson=".", submissions="../submissions", output="../grades.csv", **options)
    return grades()


@pytest.mark.real_time
def test_each_submission_gets_its_own_row(python, lesson, tmp_path):
    assert check("keys.offset", 3)
    write("chapter_keys.py", "from sizes import Sizes\n" + FILES["chapter_keys.py"])
    teachers = (tmp_path / "progress.json").read_bytes()
    raising = "def send(*_): raise ValueError('나쁜;=1+1\\n@A1')"
    later = "next_offset = send = None\nopen('sizes.py', 'w')"
    own = OFFSET.replace("...", "__import__('mine').OFFSET")
    bobs = {
        "lesson/keys.ipynb": notebook("%load_ext rich", CARD, own, WRONG_SEND),
        "lesson/mine.py": "OFFSET = 3",
        "lesson/chapter_keys.py": "def exercise_send(answer): pass",
        "__MACOSX/lesson/._keys.ipynb": b"\0\5",
    }
    hand_in(
        {
            "ada.ipynb": notebook(CARD, RIGHT_OFFSET, RIGHT_SEND, later),
            "bob.zip": zipped(bobs),
            "eve/keys.ipynb": notebook(OFFSET),
            "eve/keys-Copy1.ipynb": notebook(RIGHT_OFFSET),
            "=1+1 김.ipynb": "\ufeff" + notebook("next_offset = 3\n%cd ..", "exit()", raising),
        }
    )
    done = python("grade.py", cwd=lesson.parent)
    assert done.returncode == 0, done.stderr
    rows = grades()
    raised = "keys.send: your code raised ValueError: 나쁜;'=1+1 @A1"
    assert rows.pop("'=1+1 김.ipynb") == ["1", "0", raised]
    assert [*rows] == ["ada.ipynb", "bob.zip", "eve"]
    for name, row in rows.items():
        assert " ".join(f"| {' | '.join([name, *row])} |".split()) in PAGE
    assert (tmp_path / "progress.json").read_bytes() == teachers
    assert Path("sizes.py").read_text("utf-8") == FILES["sizes.py"]


@pytest.mark.parametrize(
    ("name", "content", "cause"),
    [
        ("a.ipynb", notebook(CARD)[:90], "a.ipynb is not a notebook"),
        ("a.ipynb", notebook(CARD).replace('"source"', '"other"'), "a.ipynb is not a notebook"),
        ("a.pdf", b"%PDF\xff", "a.pdf is not a notebook"),
        ("a.zip", zipped({"keys.ipynb": notebook()})[:60], "a.zip cannot be unpacked"),
        ("a.zip", zipped({"k.ipynb": "first"}).replace(b"first", b"other"), "Bad CRC"),
        ("a.zip", zipped({"__MACOSX/._keys.ipynb": ""}), "it has no notebook."),
        ("a.zip", zipped({"keys.ipynb": " " * 10_001}), "its files have more than"),
        ("a/keys.py", "", "it has no notebook, but only keys.py"),
        ("a/b.ZIP", zipped({"b.ipynb": notebook(), "c.ipynb": notebook()}), "b.ipynb, c.ipynb"),
        *[
            ("a.zip", zipped({"keys.ipynb": notebook(), name: ""}), "points outside the archive")
            for name in ["../x", "a\\..\\..\\x", "/x", "C:x", "a/C:/x"]
        ],
    ],
    ids=lambda value: value if isinstance(value, str) and len(value) < 50 else "",
)
def test_a_submission_that_cannot_be_graded_gets_no_scores_and_the_cause(
    name, content, cause, monkeypatch
):
    monkeypatch.setattr(submissions, "MAX_BYTES", 10_000)
    [(*scores, note)] = graded({name: content}).values()
    assert scores == ["", ""] and cause in note


@pytest.mark.real_time
def test_each_task_of_the_workshop_is_graded_where_it_stands():
    """The student hands in the whole course. Their task 2 raises, and task 3 is untouched."""
    edits = {code: solved(task) for task, (code, _) in TASKS.items() if task != "key"}
    edits[TASKS["read"][0]] = solved("read").replace(".value", ".value()")
    cells = [edits.get(text, text) for _, text in CELLS if text in edits or "\ndef " in f"\n{text}"]
    cells = [text for text in cells if "async def" not in text] + [TASKS["key"][0]]
    course = {
        "course\\workshop.ipynb": notebook(*cells),
        "course\\workshop.ko.ipynb": (ROOT / "notebooks/workshop.ko.ipynb").read_bytes(),
        "course\\Untitled.ipynb": notebook("1 + 1"),
        "course\\.ipynb_checkpoints\\workshop-checkpoint.ipynb": notebook(*cells),
    }
    exercises = [*(f"workshop.{task}" for task in TASKS), "Log.append"]
    *scores, note = graded({"Ada_7_file/work.zip": zipped(course)}, exercises)["Ada_7_file"]
    assert "".join(scores) == "1001110"
    assert note == (
        "workshop.read: its cell raised TypeError: `value` is not a method. Write `record.value`, "
        "without parentheses. workshop.key: not begun. "
        "Log.append: the notebook has no check for it."
    )


@pytest.mark.release
@pytest.mark.real_time
def test_a_cell_that_hangs_or_kills_the_kernel_costs_only_its_exercise():
    imports = "from minikafka.lab import check"
    hangs = f"import time\nwhile True:\n    try: time.sleep(1)\n    except: pass\n{RIGHT_OFFSET}"
    kills = "import os\ndef send(*_): os._exit(1)"
    files = {
        "a.ipynb": notebook(imports, hangs, RIGHT_SEND),
        "b.ipynb": notebook(imports, kills, RIGHT_OFFSET),
    }
    assert graded(
        files, {"keys.offset": "next_offset", "keys.send": "send"}, cell_timeout_s=20
    ) == {
        "a.ipynb": ["0", "1", "Code cell 2 did not finish. keys.offset: its cell did not finish."],
        "b.ipynb": ["1", "0", "keys.send: its cell did not finish."],
    }


def test_a_teachers_mistake_stops_the_grading():
    write("chapter_keys.py", "def exercise_offset(")
    with pytest.raises(SyntaxError, match=r"chapter_keys\.py, and not in your answer"):
        graded({"a.ipynb": notebook(RIGHT_OFFSET)})
    assert not Path("../grades.csv").exists()
