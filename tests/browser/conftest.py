"""JupyterLab and Chromium for the tests that run a notebook as a reader would."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from minikafka.bench.chromium import executable
from minikafka.bench.lab import jupyterlab

ROOT = Path(__file__).parent.parent.parent


@pytest.fixture(scope="package", autouse=True)
def needs_a_browser() -> None:
    """Checked first, to avoid the slow startup of JupyterLab and the site if there is no
    browser.
    """
    pytest.importorskip("playwright", reason="needs playwright")
    if executable() is None:
        pytest.skip("needs Chromium (apt-get install chromium)")


@pytest.fixture(scope="package")
def progress_file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The file in which the notebooks of `lab` save progress."""
    return tmp_path_factory.mktemp("progress") / "progress.json"


@pytest.fixture(scope="package")
def lab_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of the notebooks."""
    return shutil.copytree(ROOT / "notebooks", tmp_path_factory.mktemp("lab") / "notebooks")


@pytest.fixture(scope="package")
def lab(lab_folder: Path, progress_file: Path) -> Iterator[str]:
    """JupyterLab in `lab_folder`. Its URL has a placeholder for a notebook's path."""
    own = {
        "JUPYTER_CONFIG_PATH": str(ROOT / "minikafka/lab/course/jupyter"),
        "MINIKAFKA_PROGRESS": str(progress_file),
    }
    with jupyterlab(lab_folder, lab_folder.parent, **own) as address:
        yield address
