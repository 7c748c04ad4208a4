"""Readers keep their copies of the chapters, so those of every release must run on today's code."""

import os

import nbformat
import pytest
from nbclient import NotebookClient

from tests.compat.git_history import unpack
from tests.compat.releases import RELEASES


def errors_in(notebook):
    return {
        (number, output.ename): output.evalue
        for number, cell in enumerate(notebook.cells)
        for output in cell.get("outputs", ())
        if output.output_type == "error"
    }


@pytest.mark.parametrize("names", ["0*", "[1-9]*", "[!0-9]*", "from_scratch/*"])
@pytest.mark.parametrize("version", [*reversed(RELEASES)])
def test_no_cell_raises_unless_it_did_in_its_release(version, names, tmp_path):
    folder = unpack(RELEASES[version], tmp_path, "notebooks") / "notebooks"
    paths = sorted(folder.glob(f"{names}.ipynb"))
    assert paths
    environment = os.environ | {"MINIKAFKA_PROGRESS": str(tmp_path / "progress.json")}
    failures = []
    for path in paths:
        notebook = nbformat.read(path, as_version=4)
        expected = errors_in(notebook)
        client = NotebookClient(notebook, timeout=300, allow_errors=True)
        client.execute(cwd=path.parent, env=environment)
        for (number, name), text in errors_in(notebook).items():
            if (number, name) not in expected:
                failures.append(f"{path.name}, cell {number}: {name}: {text}")
    assert not failures, "\n".join(failures)
