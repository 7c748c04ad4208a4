"""Add the browser kernel to a site, so that its pages load nothing from other servers.

    kernel-3f2a91c4/
        worker.js, pyodide.*, python_stdlib.zip     Pyodide, downloaded with npm
        minikafka.zip                               this checkout
        anywidget.zip, plotly.zip, …                downloaded with pip, loaded on first import

The Python packages use the versions and hashes in requirements.lock. Downloads are cached in
~/.cache/minikafka. The archives also get bytecode for the modules that every page loads.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from bench.servers import CACHE

HERE = Path(__file__).parent
ROOT = HERE.parent.parent

PYODIDE = "pyodide@314.0.8"
PYODIDE_SHA512 = (
    "74Wq1kXOC+CCEzAfxuRAO701nAcCMLjf8NrwvWpu8S41dVMXwXmLQ05dYB+F4e46AdnGo0oq7YHSVUpHsoarLQ=="
)
PYODIDE_PLATFORM = ("--python-version=3.14", "--platform=pyemscripten_2026_0_wasm32")
PYODIDE_FILES = (
    *("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm"),
    *("pyodide-lock.json", "python_stdlib.zip", "package.json"),
)
PACKAGES = (
    *("anywidget", "comm", "ipywidgets", "psygnal", "traitlets", "typing-extensions"),
    *("plotly", "narwhals", "packaging"),
    *("click", "cramjam", "lazy-loader", "markdown-it-py", "mdurl", "pygments", "rich"),
    *("sqlalchemy", "webencodings"),
)
UNUSED = re.compile(r"\.js(\.map)?$|labextension|/tests/|/datasets/")
"""Wheel files that the kernel does not need. The page has its own copy of plotly.js."""


class DownloadError(Exception):
    """npm, pip or Node.js has failed, or a package does not have the pinned hash."""


def add_kernel(site: Path) -> str:
    """Returns the path of the worker's script within the site. Raises DownloadError."""
    folder = shutil.copytree(_cached_downloads(), site / "kernel")
    shutil.copy(HERE / "worker.js", folder)
    own_files = {
        path.relative_to(package.parent).as_posix(): path.read_bytes()
        for package in (ROOT / "minikafka", HERE)
        for path in package.rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }
    _add_files(folder / "minikafka.zip", own_files)
    try:
        _add_bytecode(folder)
    except DownloadError as error:
        print(f"Building without bytecode, so Python will start slowly: {error}", file=sys.stderr)
    # The folder name contains a content hash, so a browser never mixes files from two builds.
    checksum = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(folder.iterdir())))
    name = f"kernel-{checksum.hexdigest()[:8]}"
    folder.rename(site / name)
    return f"{name}/worker.js"


def _add_files(path: Path, files: dict[str, bytes]) -> None:
    """Add files to an archive. They get a fixed date, so that two builds have the same bytes."""
    with ZipFile(path, "a") as archive:
        for name, content in sorted(files.items()):
            archive.writestr(ZipInfo(name), content, ZIP_DEFLATED)


def _add_bytecode(folder: Path) -> None:
    """Compile from the archives themselves, and cache nothing, so the result cannot be stale."""
    pyodide = npm_files(PYODIDE, PYODIDE_SHA512, PYODIDE_FILES)
    with TemporaryDirectory() as scratch:
        result = Path(scratch, "bytecode.json")
        paths = HERE / "bytecode.mjs", pyodide, folder, result
        _run("node", ["node", *(str(path.resolve()) for path in paths)], Path(scratch))
        added = json.loads(result.read_bytes())
    for archive, files in added.items():
        _add_files(folder / archive, {name: bytes.fromhex(text) for name, text in files.items()})


def _requirements() -> str:
    lock = (ROOT / "requirements.lock").read_text(encoding="utf-8").replace("\\\n", "")
    return "\n".join(line for line in lock.splitlines() if line.partition("==")[0] in PACKAGES)


def _cached_downloads() -> Path:
    def download(scratch: Path, folder: Path) -> None:
        for file in npm_files(PYODIDE, PYODIDE_SHA512, PYODIDE_FILES).iterdir():
            # Some file servers do not know that .mjs is JavaScript.
            shutil.copy(file, folder / file.name.replace(".mjs", ".js"))
        _download_packages(scratch, folder)

    return _cached("kernel", _requirements() + Path(__file__).read_text("utf-8"), download)


def npm_files(package: str, sha512: str, names: Sequence[str]) -> Path:
    """A folder with these files of an npm package. Raises DownloadError."""

    def download(scratch: Path, folder: Path) -> None:
        npm = shutil.which("npm") or "npm"  # on Windows, `subprocess` does not find npm.cmd
        _run("npm", [npm, "pack", "--loglevel=error", "--fetch-retries=1", package], scratch)
        (packed,) = scratch.glob("*.tgz")
        if hashlib.sha512(packed.read_bytes()).digest() != base64.b64decode(sha512):
            raise DownloadError(f"{package} does not have the pinned hash")
        with tarfile.open(packed) as archive:
            for name in names:
                file = archive.extractfile(f"package/{name}")
                assert file is not None
                (folder / Path(name).name).write_bytes(file.read())

    return _cached(package, f"{sha512} {names}", download)


def _cached(name: str, recipe: str, download: Callable[[Path, Path], None]) -> Path:
    """A folder in the cache. `download` fills it, unless the same recipe has done so before."""
    cached = CACHE / f"{name}-{hashlib.sha256(recipe.encode()).hexdigest()[:8]}"
    if not cached.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=CACHE) as scratch:
            folder = Path(scratch, name)
            folder.mkdir()
            download(Path(scratch), folder)
            if not cached.exists():  # a concurrent build may have finished first
                folder.rename(cached)
    return cached


def _download_packages(scratch: Path, folder: Path) -> None:
    """Write one archive per package, and modules.json, which maps each module to its archive."""
    (scratch / "requirements.txt").write_text(_requirements(), encoding="utf-8")
    pip = [sys.executable, "-m", "pip", "download", "--quiet", "--disable-pip-version-check"]
    pinned = ["--no-deps", "--only-binary=:all:", "--require-hashes", "-r", "requirements.txt"]
    _run("pip", [*pip, *pinned, *PYODIDE_PLATFORM], scratch)
    modules = {}
    for path in sorted(scratch.glob("*.whl")):
        name = path.name.partition("-")[0] + ".zip"
        with ZipFile(path) as wheel, ZipFile(folder / name, "w") as archive:
            for file in wheel.infolist():
                if not UNUSED.search(file.filename):
                    archive.writestr(file, wheel.read(file))
                if module := re.fullmatch(r"(\w+)(/__init__)?\.py", file.filename):
                    modules[module[1]] = name
    (folder / "modules.json").write_text(json.dumps(modules), encoding="utf-8")


def _run(name: str, command: list[str], folder: Path) -> None:
    try:
        subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)
    except FileNotFoundError as error:
        raise DownloadError(f"{name} is not installed") from error
    except subprocess.CalledProcessError as error:
        raise DownloadError(f"{name} failed:\n{error.stderr.strip()}") from error
