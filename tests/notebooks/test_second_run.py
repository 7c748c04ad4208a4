"""A reader may run any cell again. It then shows the same, and so do the cells after it."""

from pathlib import Path

import nbformat
import pytest
from kernels import NbclientManager
from nbclient import NotebookClient

FOLDER = Path(__file__).parents[2] / "notebooks"
STORED = sorted([*FOLDER.glob("*.ipynb"), *FOLDER.glob("from_scratch/*.ipynb")])
NOTEBOOKS = [path for path in STORED if "." not in path.stem]  # a translation has the same code
SAMPLE = "1_segments", "workshop"
NOT_COMPARED = {"image/png", "application/vnd.jupyter.widget-view+json"}

MUST_DIFFER = {
    ("20_looking_after_a_broker", "RealCluster()"): "new processes listen on other free ports",
    ("20_looking_after_a_broker", "cluster.kill(2)"): "the ledger's setting has been mended",
    ("20_looking_after_a_broker", '"ledger"): {'): "broker 2 is back",
    ("20_looking_after_a_broker", "def rolling_restart"): "it measures real time",
    ("20_looking_after_a_broker", '"client-id": "reports"'): "it measures real time",
}
"""For a notebook and a piece of one of its cells, why that cell's second run shows other output."""


def shown(cell):
    bundles = [output.get("data", {"text": output.get("text")}) for output in cell.outputs]
    for bundle in bundles:
        bundle.get("application/vnd.plotly.v1+json", {}).pop("config", None)  # Plotly 5 adds it
    return [{kind: it[kind] for kind in it.keys() - NOT_COMPARED} for it in bundles if it]


def run_twice(cells, folder):
    """Run each cell twice, and then go back up through all of them. Raises if a cell does."""
    new_cell = nbformat.v4.new_code_cell
    twice = [new_cell(cell.source, metadata=cell.metadata) for cell in cells for _ in range(2)]
    twice += [new_cell(cell.source, metadata=cell.metadata) for cell in reversed(cells)]
    notebook = nbformat.v4.new_notebook(cells=twice)
    client = NotebookClient(notebook, kernel_manager_class=NbclientManager, coalesce_streams=True)
    return client.execute(cwd=folder).cells


@pytest.mark.sample(where=lambda path: path.stem in SAMPLE)
@pytest.mark.real_time
@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
def test_each_cell_shows_the_same_when_it_runs_twice(path):
    stored = [cell for cell in nbformat.read(path, as_version=4).cells if cell.cell_type == "code"]
    ran = run_twice(stored, path.parent)
    twice, back = ran[: 2 * len(stored)], ran[2 * len(stored) :]
    pieces = [piece for name, piece in MUST_DIFFER if name == path.stem]
    assert all(sum(piece in cell.source for cell in stored) == 1 for piece in pieces)
    for cell, first, second, late in zip(stored, twice[::2], twice[1::2], back[::-1], strict=True):
        tags = cell.metadata.get("tags", ())
        if "real-time" in tags:  # test_real_time.py checks what it shows
            continue
        if "nbval-ignore-output" not in tags:
            assert shown(first) == shown(cell), f"an earlier cell has changed:\n{cell.source}"
        if not any(piece in cell.source for piece in pieces):
            assert shown(second) == shown(first), f"its second run differs:\n{cell.source}"
            assert shown(late) == shown(first), f"a later cell has changed:\n{cell.source}"
