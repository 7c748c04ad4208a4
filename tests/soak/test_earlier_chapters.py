"""Readers keep their copies of the chapters, so those of every release must run on today's code.

The answers that they print must still be accepted.
"""

import os
from itertools import pairwise

import nbformat
import pytest
from kernels import NbclientManager
from nbclient import NotebookClient

from tests.compat.git_history import unpack
from tests.compat.releases import RELEASES
from tests.notebooks.test_notebooks import ANSWER, text_of

CORRECTED = [*RELEASES].index("0.5.0")
"""The release whose upgrade steps withdraw the earlier answer to exercise 12.3."""


def errors_in(notebook):
    return {
        (number, output.ename): output.evalue
        for number, cell in enumerate(notebook.cells)
        for output in cell.get("outputs", ())
        if output.output_type == "error"
    }


def add_answers(notebook, version):
    """After each exercise, add a cell that checks its folded answer. Returns their number."""
    pairs = [*enumerate(pairwise(notebook.cells), 1)]
    for position, (cell, following) in reversed(pairs):
        _, is_exercise, call = f"\n{cell.source}".rpartition("\ncheck(")
        answer = ANSWER.search(text_of(following))
        was_wrong = call.startswith('"12.3"') and [*RELEASES].index(version) < CORRECTED
        if cell.cell_type == "code" and is_exercise and answer and not was_wrong:
            code = f"{answer[1]}\n_verdict = check({call}\nassert _verdict.is_accepted, _verdict"
            notebook.cells.insert(position, nbformat.v4.new_code_cell(code))
    return len(notebook.cells) - len(pairs) - 1


@pytest.mark.parametrize("names", ["0*", "[1-9]*", "[!0-9]*", "from_scratch/*"])
@pytest.mark.parametrize("version", [*reversed(RELEASES)])
def test_no_cell_raises_unless_it_did_in_its_release(version, names, tmp_path):
    folder = unpack(RELEASES[version], tmp_path, "notebooks") / "notebooks"
    paths = sorted(folder.glob(f"{names}.ipynb"))
    assert paths
    environment = os.environ | {"MINIKAFKA_PROGRESS": str(tmp_path / "progress.json")}
    failures, answers = [], 0
    for path in paths:
        notebook = nbformat.read(path, as_version=4)
        if path.name[0].isdigit():  # the workshop's answers are only parts of a cell
            answers += add_answers(notebook, version)
        expected = errors_in(notebook)
        client = NotebookClient(
            notebook, kernel_manager_class=NbclientManager, timeout=300, allow_errors=True
        )
        client.execute(cwd=path.parent, env=environment)
        for (number, name), text in errors_in(notebook).items():
            if (number, name) not in expected:
                failures.append(f"{path.name}, cell {number}: {name}: {text}")
    assert not failures, "\n".join(failures)
    assert answers or names not in ("0*", "[1-9]*")
