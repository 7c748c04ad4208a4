"""Grades submitted notebooks by the verdicts that `check` returns while they run.

    the teacher's process                        a new kernel for each student
    grade ── our first cell ───────────────────► record_verdicts
          ── the student's cells ──────────────► check(…) ──► verdicts.jsonl
          ◄─ one row ◄───────────────────────────────────────────┘

No output is read, because a notebook can change how verdicts and errors are displayed. No variable
is read after the run either, because a later cell may have assigned it again.
"""

from __future__ import annotations

import csv
import json
import os
import re
import shutil
import sys
from collections.abc import Iterable, Mapping
from contextlib import chdir
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING

from minikafka.lab.course.build_kafka import IDS
from minikafka.lab.course.exercises import check, observers
from minikafka.lab.course.exercises.verdict import Verdict
from minikafka.lab.course.notebook_copies import originals
from minikafka.lab.course.submissions import Code, Submission, code_of, is_hidden, read_submission

if TYPE_CHECKING:
    from nbformat import NotebookNode

FIRST_CELL = """
from sys import exit, exit as quit  # these end only their own cell
from minikafka.lab.course.grading import record_verdicts as _record
_record({log!r})
"""
ADDED_CHECK = """
from os import chdir as _chdir
from minikafka.lab import check as _check
_chdir({folder!r})
_check({exercise!r}, {answer});
"""
MAX_NOTE = 300
"""The characters of a reason that fit into the table."""


def grade(
    exercises: Iterable[str] | Mapping[str, str],
    *,
    lesson: str | Path = "lesson",
    submissions: str | Path = "submissions",
    output: str | Path = "grades.csv",
    cell_timeout_s: int = 60,
) -> None:
    """Run each student's notebook, and write a CSV file with a point for each accepted exercise.

    **Submitted code runs with your rights.** See docs/teaching.md#grade-submitted-notebooks for an
    example.

    - `exercises`: the ids to grade. A dict also gives each answer's variable, which is checked
      after the last cell if the notebook has no `check` for that exercise.
    - `lesson`: the folder that you handed out. It may be empty for the built-in chapters.
    - `submissions`: a folder with one notebook, folder or zip file for each student.
    - `cell_timeout_s`: a cell that takes longer is dropped, and the notebook runs again.

    A submission that cannot be graded gets empty scores and a note. An unknown exercise, or a
    mistake in your chapter's file, raises an error before any notebook runs.
    """
    from unittest.mock import patch

    if isinstance(exercises, str):
        raise TypeError(f"exercises must be a list of ids, such as [{exercises!r}]")
    answers = dict(exercises) if isinstance(exercises, Mapping) else dict.fromkeys(exercises, "")
    folder = Path(lesson).absolute()
    paths = sorted(path for path in Path(submissions).iterdir() if not is_hidden(path.name))

    @cache
    def handed_out() -> set[Code]:
        notebooks = [*folder.glob("*.ipynb"), *originals().rglob("*.ipynb")]
        return {code_of(each.name, each.read_bytes()) for each in notebooks if each.name[0] != "."}

    def is_attempt(code: Code) -> bool:
        return any(_cells_with(each, code) for each in answers) and code not in handed_out()

    with patch.dict(os.environ, MINIKAFKA_PROGRESS=""):  # nothing uses the teacher's progress file
        with chdir(folder), patch.object(sys, "path", [str(folder), *sys.path]):
            for exercise in answers:
                check(exercise)
        # With a byte-order mark, Excel shows non-ASCII names correctly.
        with open(output, "w", encoding="utf-8-sig", errors="replace", newline="") as file:
            table = csv.writer(file)
            table.writerow(["file", *answers, "notes"])
            for path in paths:
                try:
                    submission = read_submission(path, is_attempt)
                    points, notes = _marks(submission, answers, folder, cell_timeout_s)
                except (ValueError, OSError) as error:
                    points, notes = [""] * len(answers), [f"Not graded: {error}."]
                table.writerow([_as_text(path.name), *points, _as_text(" ".join(notes))])
                file.flush()


def record_verdicts(log: str) -> None:
    """In a student's kernel: append each verdict to a file, which survives the kernel."""

    def record(exercise: str, verdict: Verdict) -> None:
        why = "not begun." if verdict.is_untouched else verdict.why
        with open(log, "a", encoding="utf-8") as file:
            print(json.dumps([exercise, bool(verdict), why]), file=file)

    Path(log).touch()
    observers.append(record)


def _marks(
    submission: Submission, answers: dict[str, str], lesson: Path, timeout_s: int
) -> tuple[list[str], list[str]]:
    """The point for each exercise, and the notes."""
    cells = [*submission.code]
    places = {exercise: _cells_with(exercise, submission.code) for exercise in answers}
    notes = []
    with TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        folder, log = Path(temporary, "lesson"), Path(temporary, "verdicts.jsonl")
        for exercise, answer in answers.items():
            if answer and not places[exercise]:
                places[exercise] = [len(cells)]
                cells += [ADDED_CHECK.format(folder=str(folder), exercise=exercise, answer=answer)]
        while True:
            _lay_out(submission, lesson, folder)
            errors, stuck = _run(cells, folder, log, timeout_s)
            if stuck is None:
                break
            cells[stuck] = ""
            if stuck < len(submission.code):
                notes.append(f"Code cell {stuck + 1} did not finish.")
        verdicts = [json.loads(line) for line in log.read_text("utf-8").splitlines()]
    accepted = {exercise for exercise, is_accepted, _ in verdicts if is_accepted}
    reasons = {exercise: why for exercise, _, why in verdicts}
    points = []
    for exercise, numbers in places.items():
        own_id = IDS.get(exercise, exercise)
        points.append("1" if own_id in accepted else "0")
        if own_id in accepted:
            continue
        if own_id in reasons:
            why = reasons[own_id]
        elif not numbers:
            why = "the notebook has no check for it."
        elif not cells[numbers[-1]]:
            why = "its cell did not finish."
        else:
            why = errors.get(numbers[-1], "its check never ran.")
        notes.append(f"{exercise}: {why[:MAX_NOTE]}")
    return points, notes


def _cells_with(exercise: str, code: Code) -> list[int]:
    """The cells that have the exercise's id, or its task's name, outside a comment."""
    own_id = IDS.get(exercise, exercise)
    names = [own_id, *(name for name, each in IDS.items() if each == own_id)]
    pattern = rf"""(?m)^(?!\s*#).*["']({"|".join(map(re.escape, names))})["']"""
    return [number for number, cell in enumerate(code) if re.search(pattern, cell)]


def _lay_out(submission: Submission, lesson: Path, folder: Path) -> None:
    """Write the student's files, and then the teacher's, which replace those of the same name."""
    shutil.rmtree(folder, ignore_errors=True)
    for name, data in submission.files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    shutil.copytree(lesson, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".venv"))


def _run(
    cells: list[str], folder: Path, log: Path, timeout_s: int
) -> tuple[dict[int, str], int | None]:
    """Returns the errors by cell, and the cell that has hung or killed the kernel, if any."""
    from nbclient import NotebookClient
    from nbclient.exceptions import CellTimeoutError, DeadKernelError
    from nbformat.v4 import new_code_cell, new_notebook

    errors: dict[int, str] = {}
    started = [-1]

    def on_reply(cell: NotebookNode, cell_index: int, execute_reply: NotebookNode) -> None:
        if (reply := execute_reply["content"])["status"] == "error":
            errors[cell_index - 1] = f"its cell raised {reply['ename']}: {reply['evalue']}"

    log.unlink(missing_ok=True)
    sources = [FIRST_CELL.format(log=str(log)), *cells]
    client = NotebookClient(
        new_notebook(cells=[*map(new_code_cell, sources)]),  # type: ignore[no-untyped-call]
        timeout=timeout_s,
        allow_errors=True,
        shutdown_kernel="immediate",
        on_cell_execute=lambda cell, cell_index: started.append(cell_index - 1),
        on_cell_executed=on_reply,
    )
    client.create_kernel_manager().kernel_spec_manager.kernel_dirs = []  # so it runs this Python
    stuck = None
    try:
        client.execute(cwd=folder)
    except CellTimeoutError, DeadKernelError:
        stuck = started[-1]
    except RuntimeError as error:
        raise ValueError(f"its kernel did not start ({error})") from None
    if stuck == -1 or not log.exists():
        raise ValueError(f"its kernel did not load minikafka ({errors.get(-1, 'no answer')})")
    return errors, stuck


def _as_text(text: str) -> str:
    """Put an apostrophe before anything that a spreadsheet could take for a formula."""
    return re.sub(r'(^|;)(?=[ "]*[-=+@])', r"\1'", " ".join(text.split()))
