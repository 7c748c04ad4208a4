"""JupyterLab and the website, for the tests that run a notebook as a reader would."""

from __future__ import annotations

import shutil
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from filelock import FileLock

from bench.chromium import executable
from bench.lab import jupyterlab

ROOT = Path(__file__).parent.parent.parent


@pytest.fixture(scope="session", autouse=True)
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


@pytest.fixture(scope="session")
def folder(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The website, with the `BUILT_PAGES` of the selected files, or whole for the release suite."""
    from .test_site import build

    tests = [test for test in request.session.items if isinstance(test, pytest.Function)]
    visits = [test for test in tests if hasattr(test.module, "BUILT_PAGES")]
    pages = {page for test in visits for page in test.module.BUILT_PAGES}
    is_whole = any(test.get_closest_marker("release") for test in visits)
    run = tmp_path_factory.getbasetemp()
    if hasattr(request.config, "workerinput"):
        run = run.parent  # the workers of a run share one build
    folder, built = run / "site/minikafka", run / "site/built"
    with FileLock(run / "site.lock"):
        if not built.exists():
            build(folder, None if is_whole else pages)
            built.touch()
    return folder


class Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(scope="package")
def server(folder: Path) -> Iterator[str]:
    """The folder, served below /minikafka/, as GitHub Pages serves the site of a repository."""
    handler = partial(Quiet, directory=folder.parent)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as running:
        threading.Thread(target=running.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{running.server_address[1]}/{folder.name}"
        running.shutdown()
