"""The build of the website's kernel. tests/browser/test_first_click.py runs the result."""

from __future__ import annotations

import shutil
from pathlib import Path
from zipfile import ZipFile

import pytest
from kernel import build

pytestmark = pytest.mark.skipif(not shutil.which("npm"), reason="needs npm to download Pyodide")


def has_bytecode(worker: Path) -> bool:
    with ZipFile(worker.with_name("minikafka.zip")) as archive:
        return any(name.endswith(".pyc") for name in archive.namelist())


@pytest.mark.release
@pytest.mark.slow
def test_two_builds_have_the_same_bytes(tmp_path: Path) -> None:
    first, second = (tmp_path / name / build.add_kernel(tmp_path / name) for name in "ab")
    assert has_bytecode(first)
    assert first.parent.name == second.parent.name  # it is the hash of all files


@pytest.mark.real_time
def test_without_node_the_kernel_has_no_bytecode_and_the_build_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    build._cached_downloads()
    build.npm_files(build.PYODIDE, build.PYODIDE_SHA512, build.PYODIDE_FILES)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert not has_bytecode(tmp_path / build.add_kernel(tmp_path))
    assert "Python will start slowly: node is not installed" in capsys.readouterr().err
