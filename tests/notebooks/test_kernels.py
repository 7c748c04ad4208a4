"""The kernels that run the notebooks do not compete with other tests for TCP ports."""

import sys
from pathlib import Path

import nbformat
import pytest
from kernels import NbclientManager
from nbclient import NotebookClient

ROOT = Path(__file__).parents[2]
TRANSPORT = "tcp" if sys.platform == "win32" else "ipc"
CHECK = f"assert get_ipython().kernel.parent.transport == {TRANSPORT!r}"

pytestmark = pytest.mark.real_time


@pytest.fixture
def notebook():
    return nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(CHECK)])


def test_nbval_uses_unix_sockets_and_is_patched_only_for_that(notebook, pytester, monkeypatch):
    pytester.makeconftest((ROOT / "conftest.py").read_text(encoding="utf-8"))
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tools"))
    pytester.makepyfile(
        test_later="""
            import jupyter_client, nbval.kernel
            def test_it(): assert nbval.kernel.KernelManager is jupyter_client.KernelManager
        """,
    )
    nbformat.write(notebook, pytester.path / "first.ipynb")
    options = "--nbval-lax", "--nbval-current-env", "-p", "no:asyncio"
    pytester.runpytest_subprocess(*options).assert_outcomes(passed=2)


def test_nbclient_uses_unix_sockets(notebook):
    NotebookClient(notebook, kernel_manager_class=NbclientManager).execute()
    assert notebook.cells[0].execution_count == 1
