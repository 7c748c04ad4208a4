"""The kernels that run the notebooks do not compete with other tests for TCP ports."""

import sys

import nbformat
import pytest
from nbclient import NotebookClient
from nbval.kernel import CURRENT_ENV_KERNEL_NAME, RunningKernel

pytestmark = [
    pytest.mark.real_time,
    pytest.mark.skipif(sys.platform == "win32", reason="Jupyter has only TCP on Windows"),
]


def test_nbval_starts_its_kernel_on_unix_sockets():
    kernel = RunningKernel(CURRENT_ENV_KERNEL_NAME)
    try:
        assert kernel.kc.transport == "ipc"
    finally:
        kernel.stop()


def test_nbclient_starts_its_kernel_on_unix_sockets():
    cell = nbformat.v4.new_code_cell("print(get_ipython().kernel.parent.transport)")
    NotebookClient(nbformat.v4.new_notebook(cells=[cell]), coalesce_streams=True).execute()
    assert [output.text for output in cell.outputs] == ["ipc\n"]
