"""`check` judges the code that the learner sees, stores it whole, and names slips."""

import json
import re
import subprocess
import sys

import pytest

from minikafka.lab import export_kafka, my_kafka, show_map
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka import OPTIONAL, REQUIRED, TASKS
from minikafka.lab.course.build_kafka.export import read
from minikafka.lab.course.build_kafka.judging import judge
from minikafka.lab.course.build_kafka.kafka import our_code
from minikafka.lab.course.build_kafka.record_path import follow_record

from .test_stories import answer_of, run_cell

pytestmark = pytest.mark.slow

IDS = {name: exercise for exercise, name in TASKS.items()}


def cell(name, first="pass", before="", code=None):
    """Our function as a learner's cell, with one more line at its beginning."""
    head, _, body = (code or our_code(name)).partition(":\n")
    last = f"check({IDS[name]!r}, {name.partition('.')[2]})"
    return f"from __future__ import annotations\n{before}\n{head}:\n    {first}\n{body}\n{last}"


def test_the_numbers_of_the_exercises():
    assert (len(REQUIRED), len(OPTIONAL)) == (27, 4)


def test_a_pass_lists_its_runs_and_counts():
    verdict = run_cell(cell("Log.append"))
    assert verdict.why.count("✓") >= 3 and verdict.why.endswith("1 of 27.")
    assert len(verdict.outputs()) == 2
    assert run_cell(cell("Producer.seal")).why.endswith("1 of 27. An optional task does not count.")
    assert run_cell(cell("Log.read")).why.endswith("2 of 27.")


def test_a_constant_of_the_cell_hides_that_of_the_file():
    line = "assert MEGABYTE == 7"
    assert run_cell(cell("Log.read", line, "MEGABYTE = 7")).is_accepted
    assert not run_cell(cell("Log.read", line)).is_accepted


def test_a_default_may_be_a_constant():
    code = our_code("Consumer.poll").replace("float = 0", "float = SOON")
    assert run_cell(cell("Consumer.poll", before="SOON = 0", code=code)).is_accepted
    assert my_kafka().Consumer.poll.__defaults__ == (0,)


def test_the_learners_list_fills_and_is_stored_empty():
    text = cell("Log.append", "seen.append(batch)", "seen = [object()]")
    assert run_cell(text + ".is_accepted and len(seen)") > 5
    assert "seen = []" in progress.done().functions["Log.append"]


def test_state_in_a_list_of_the_notebook_is_refused():
    line = "seen.append(1); assert len(seen) > 1"
    assert (
        "each call gets its own empty `seen`"
        in run_cell(cell("Log.append", line, "seen = [1]")).why
    )
    assert not progress.done().functions


@pytest.mark.parametrize(
    ("before", "first", "words"),
    [
        ("count = 0", "global count", "`global count` cannot be stored"),
        ("log = object()", "log.x", "`log` (object), which cannot be stored. Use `self`, or"),
        ("segments = [object()]", "segments[0]", "cannot be stored. Is `self.` missing?"),
        ("class Place:\n def x(self): pass", "Place()", "`Place` cannot be stored, because it has"),
        ("stats = {'calls': 0}", "stats['calls'] += 1", "raises KeyError: 'calls'.\nKeep on `se"),
        ("stats = {'calls': 0}", "stats['calls'] += 1", "`collections.Counter`"),
        ("", "display(1)", "`display` exists only in a notebook"),
        ("import my_helpers", "my_helpers.one()", "could not import `my_helpers`"),
        ("", "from my_helpers import one", "could not import `my_helpers`"),
    ],
)
def test_what_cannot_be_stored_is_refused_with_its_cause(before, first, words, helpers):
    assert words in run_cell(cell("Log.read", first, before)).why


@pytest.fixture
def helpers(tmp_path, monkeypatch):
    (tmp_path / "my_helpers.py").write_text("ONE = 1\ndef one():\n    return ONE\n")
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop("my_helpers", None)


def run_python(code, folder):
    done = subprocess.run([sys.executable, "-c", code], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_an_accepted_function_works_in_a_new_process(helpers, tmp_path_factory):
    before = "import xml.sax.saxutils\nfrom my_helpers import one"
    assert run_cell(cell("Log.read", "xml.sax.saxutils.escape(str(one()))", before)).is_accepted
    code = (
        "from minikafka.lab import my_kafka; from minikafka.lab.course.build_kafka import judging\n"
    )
    code += "k = my_kafka(); print(k.own, judging.judge(k, 'Log.read').is_accepted)"
    assert run_python(code, tmp_path_factory.mktemp("elsewhere")) == "('Log.read',) True\n"


@pytest.mark.parametrize(
    ("before", "first"),
    [
        ("Key = collections.namedtuple('Key', 'a b', defaults=[2])", "assert Key(1).b == 2"),
        ("class Key(typing.NamedTuple):\n a: int\nONE = Key(1)", "assert ONE == Key(a=1)"),
        ("class Late(KeyError):\n ms = 3", "assert isinstance(Late(), KeyError) and Late.ms == 3"),
        ("class Role(str, enum.Enum):\n A = 'a'\nA = Role.A", "assert A is Role.A and A == 'a'"),
        ("from minikafka.wire.errors import ErrorCode as E\nOK = E.NONE", "assert OK.value == 0"),
        ("log = logging.getLogger('mine')", "assert log.name == 'mine'"),
        ("seen = collections.defaultdict(list)", "seen[offset].append(1)"),
        ("seen = collections.Counter()", "seen['calls'] += 1"),
        ("SIZES = collections.defaultdict(int, a=1)", "assert SIZES['a'] + SIZES['b'] == 1"),
        ("KEYS = {0: 'a'}", "vars(self)[KEYS[0]] = 1"),
    ],
)
def test_a_class_or_value_of_the_notebook_is_stored(before, first):
    verdict = run_cell(
        cell("Log.read", first, f"import collections, enum, logging, typing\n{before}")
    )
    assert verdict.is_accepted, verdict.why
    assert not re.search("NOTEBOOK|__main__", progress.done().functions["Log.read"])
    assert judge(my_kafka(), "Log.read").is_accepted


def test_a_member_that_must_outlive_the_call_is_refused():
    first = "assert vars(self).setdefault('role', Role.A) is Role.A"
    verdict = run_cell(cell("Log.read", first, "import enum\nRole = enum.Enum('Role', 'A')"))
    assert not verdict.is_accepted and "its own class `Role`" in verdict.why


@pytest.mark.parametrize(
    "decorator",
    [
        "import functools\n@functools.cache",
        "def same(f): return f\n@same",
        "def other(f): return lambda *all: b''\n@other",
        "def twice(f):\n def g(self, a, b, c): return f(self, a, b, c)\n return g\n@twice",
    ],
)
def test_a_decorator_is_named(decorator):
    verdict = run_cell(cell("Log.read", before=decorator))
    assert not verdict.is_accepted and "decorator" in verdict.why


@pytest.mark.parametrize(
    ("name", "first", "words", "is_said"),
    [
        ("Replica.copy", "log.end_offset", "Is `self.` missing?", True),
        ("Log.read", "ofset", "Is `self.` missing?", False),
        ("Log.read", "self.calls = 1; return self.calls", "nothing reads it", False),
    ],
)
def test_a_slip_is_named_only_where_it_is_one(name, first, words, is_said):
    verdict = run_cell(cell(name, first))
    assert not verdict.is_accepted and (words in verdict.why) == is_said


def test_autoreload_judges_the_function_as_it_is_now(tmp_path):
    right = f"from __future__ import annotations\n{our_code('Log.read')}\n"
    wrong = "def other(self, offset, end_offset, max_bytes):\n    return b''\n"
    (tmp_path / "mine.py").write_text(wrong + "def read(self, a, b, c):\n    return b''\n")
    code = f"""
import os, IPython
run = IPython.InteractiveShell.instance().run_cell
run("%load_ext autoreload\\n%autoreload 2\\nimport mine\\nfrom minikafka.lab import check")
for number, text in enumerate([{right + wrong!r}, {right.replace("b''", "0")!r} + "#"], 1):
    run("print(check('B2.3', mine.read).is_accepted)")
    open("mine.py", "w").write(text)
    os.utime("mine.py", (2e9 + number, 2e9 + number))
run("print(check('B2.3', mine.read).is_accepted)")
"""
    assert run_python(code, tmp_path).split() == ["False", "True", "True"]


def test_only_the_checked_function_prints_and_not_without_end(capsys):
    verdict = run_cell(cell("Log.append", "for _ in range(9): print('old')"))
    assert verdict and "still prints" in verdict.why
    printed = capsys.readouterr().out
    assert printed.count("| old") == 20 and "… 7 earlier lines" in printed
    assert run_cell(cell("Segment.position_of", "print('new')")).is_accepted
    assert "old" not in capsys.readouterr().out
    assert "still prints" not in run_cell(cell("Log.append")).why


def test_a_refusal_shows_what_the_failing_call_has_printed(capsys):
    first = "print('<offset>', offset, end=' '); print('a\\nb'); assert offset != 23"
    verdict = run_cell(cell("Segment.position_of", first))
    lines = capsys.readouterr().out.splitlines()
    assert lines[:2] == [
        "Your function was called 28 times in the story that fails. It printed:",
        "… 36 earlier lines",
    ]
    assert lines[-2].startswith("call 28 at 240 ms") and lines[-2].endswith("| <offset> 23 a")
    assert lines[-1].strip() == "| b"
    html = verdict._repr_html_()
    assert "&lt;offset&gt; 24 a" in html and "<offset>" not in html, "a fold has all, as text"


def test_a_line_of_an_earlier_call_is_not_taken_for_the_failing_one(capsys):
    run_cell(cell("Segment.position_of", "offset == 30 and print('x'); assert offset != 23"))
    head, line = capsys.readouterr().out.splitlines()
    assert "called 28 times" in head and line.startswith("call 7 at")


def test_a_print_that_is_not_reached_is_named(capsys):
    run_cell(cell("Log.read", "return b''; print('tea')"))
    assert "called once in the story that fails, and reached no" in capsys.readouterr().out
    run_cell(cell("Log.read", "return b''"))
    assert not capsys.readouterr().out


def test_each_call_begins_a_line_of_its_own(capsys):
    run_cell(cell("Segment.position_of", "print(offset, end=' '); assert offset != 23"))
    assert capsys.readouterr().out.splitlines()[-1] == "call 28 at 240 ms | 23 "


def test_calls_that_take_turns_keep_their_numbers_and_places(capsys):
    code = our_code("Replica.follow").replace("self.copy(data)", "self.copy(data); print('tea')")
    run_cell(cell("Replica.follow", code=code))
    origins = re.findall(r"call (\d+) at .*? ms, (.*?) *\| tea", capsys.readouterr().out)
    assert {"broker-2, orders-0", "broker-3, metadata log"} <= {place for _, place in origins}
    assert len(set(origins)) == len(dict(origins)) < len(origins)


@pytest.mark.release
def test_endless_printing_is_cut(capsys):
    verdict = run_cell(cell("Log.read", "while True: print('tea' * 400)"))
    assert len(capsys.readouterr().out) < 12_000 and len(verdict.printed) < 600_000


def test_a_verdict_does_not_depend_on_the_other_functions():
    lazy = our_code("Log.append").replace("active.file.flush()", "pass")
    alone = run_cell(cell("Log.append", code=lazy))
    progress.keep("Log.recover_segment", "def recover_segment(self, segment): pass")
    assert not alone.is_accepted and run_cell(cell("Log.append", code=lazy)) == alone


def test_a_forgotten_return_is_named():
    code = our_code("Producer.seal").replace("return batch.data", "")
    assert "ends without a `return`" in run_cell(cell("Producer.seal", code=code)).why


@pytest.mark.sample(every=4)
@pytest.mark.parametrize(
    ("name", "right", "wrong", "named"),
    [
        ("Producer.send", "now // MS", "now", "`now`"),
        ("Producer.linger", "self.node.now) / MS", "self.node.now) // MS", "// MS`"),
        ("Group.watch", "heard_at) / MS", "heard_at)", "heard_at`"),
        ("Broker.handle_fetch", "max_wait_ms * MS", "max_wait_ms", "max_wait_ms`"),
    ],
)
def test_a_wrong_unit_is_named(name, right, wrong, named):
    why = run_cell(cell(name, code=our_code(name).replace(right, wrong))).why
    assert named in re.search(r"Check the unit and the rounding of `.*?`", why)[0]


def test_a_right_unit_is_not_blamed():
    """A limit that is 1,000 times too large would switch off the wrong condition."""
    too_strict = "is_alive and self.broker.now - follower.caught_up_at <= 500 * MS and"
    code = answer_of("Replica.belongs_in_isr").replace("is_alive and", too_strict)
    why = run_cell(cell("Replica.belongs_in_isr", code=code)).why
    assert "it must join" in why and "unit" not in why


@pytest.mark.sample(every=2)
@pytest.mark.parametrize(
    ("name", "right", "wrong"),
    [
        ("Group.watch", "max(left_ms, 1)", "member.request.session_timeout_ms"),
        ("Failover.watch", "250", "broker.config.broker_session_timeout_ms"),
    ],
)
def test_a_sleep_that_is_too_long_has_no_wrong_unit(name, right, wrong):
    verdict = run_cell(cell(name, code=answer_of(name).replace(right, wrong)))
    assert not verdict and "unit" not in verdict.why


def test_a_wrong_unit_is_named_before_the_later_stages_are_written():
    code = answer_of("Replica.belongs_in_isr").replace("is_alive and", "False and")
    assert (
        "Check the unit"
        in run_cell(cell("Replica.belongs_in_isr", code=code.replace(" / MS", ""))).why
    )


def test_a_pass_names_the_story_of_its_picture_only_if_it_draws_that_story():
    right = cell("Replica.on_fetch")
    assert "The picture shows" in run_cell(right).why
    progress.keep("Replica.advance", "def advance(self):\n    self.commit(self.log.end_offset)")
    why = run_cell(right).why
    assert "But with your Replica.advance" in why and "The picture shows" not in why


def test_a_verdict_is_true_only_if_it_accepts():
    assert run_cell(cell("Log.read"))
    assert not run_cell(cell("Log.read", "return b''"))
    assert not run_cell("check('00.1', (0, 0, 0))")


def test_a_functions_name_gives_the_tick_of_its_id():
    assert run_cell(f"{answer_of('Replica.advance')}\ncheck('Replica.advance', advance)")
    assert progress.done().exercises == ["B6.4"]


@pytest.mark.parametrize("line", ["%time self.index", "x = %time 1", "!echo tea"])
def test_a_magic_is_named_as_the_learner_wrote_it(line, tmp_path):
    code = f"def f(self, offset):\n    {line}\nprint(check('B1.2', f))"
    code = f"from minikafka.lab import check\n{code}"
    shell = "import IPython; IPython.InteractiveShell.instance()"
    said = run_python(f"{shell}.run_cell({code!r})", tmp_path)
    assert "begins with `%` or `!`" in said and "get_ipython" not in said


def test_a_decision_may_not_be_left_to_its_rule():
    assert "yours to write" in run_cell(cell("Replica.advance")).why


def test_a_stored_function_that_fails_a_new_story_is_kept_and_named():
    lazy = our_code("Log.append").replace("active.file.flush()", "pass")
    progress.keep("Log.append", lazy)
    progress.keep("Log.read", our_code("Log.read"))
    progress.accept("B1.1")
    about = " ".join(repr(my_kafka()).split())
    assert "Your Log.append keeps its tick and its text, but fails a newer story" in about
    done = progress.done()
    assert done.functions["Log.append"] == lazy and done.exercises == ["B1.1"]
    assert done.checked["Log.read"] and not done.checked["Log.append"]


def test_the_map_and_the_way_show_whose_functions_run(capsys):
    progress.keep("Log.append", our_code("Log.append"))
    drawing = show_map("B6")._repr_svg_()
    assert all(f">{name.partition('.')[2]}<" in drawing for name in REQUIRED.values())
    assert re.findall(r'font-weight="640">(\w+)<', drawing) == ["append"]
    follow_record(my_kafka())
    lines = [" ".join(line.split()[2:]) for line in capsys.readouterr().out.splitlines()]
    way = ["shop Producer.send ours", "broker-1 Log.append yours", "broker-2 Log.append yours"]
    way += ["broker-1 ★ its high watermark is now 2", "shop ★ the record is acknowledged"]
    assert [line for line in lines if line in way] == way


def test_an_export_has_a_readme_marks_and_a_score(tmp_path):
    endless = our_code("Log.read").replace("if offset >=", "while True: pass\n    if offset >=")
    progress.keep("Log.append", our_code("Log.append"))
    progress.keep("Log.read", endless)
    export_kafka(folder := tmp_path / "ada")
    assert "| B1, task 1 | `Log.append` | segments.py | me |" in (folder / "README.md").read_text()
    assert (folder / "segments.py").read_text(encoding="utf-8").count("# Written by me") == 2
    command = [sys.executable, "-m", "pytest", "-q", "ada"]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    assert "score: 1 of 27 required functions pass" in output
    assert "2 failed, 1 passed" in output and "may have an endless loop." in output
    assert json.loads((folder / ".exported.json").read_text()).keys() > {"README.md"}


@pytest.mark.parametrize("encoding", ["cp949", "utf-16", "utf-16-le"])
def test_an_exported_file_in_another_encoding_is_named(tmp_path, encoding):
    progress.keep("Log.append", our_code("Log.append"))
    export_kafka(tmp_path / "ada")
    (tmp_path / "ada/raft.py").write_bytes("# 투표\n".encode(encoding))
    with pytest.raises(ValueError, match=r"raft\.py .* UTF-"):
        read(tmp_path / "ada")
