"""Finds the notebook in what a student has handed in: a notebook, a folder or a zip file.

    submissions/ada.ipynb
    submissions/bob/lesson/keys.ipynb           a folder, at any depth
    submissions/eve.zip                         likewise
    submissions/Kim_42_file_/lesson.zip         a platform's folder around the student's zip file

A submission is read into memory, and each name is checked before anything is written.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from io import BytesIO
from pathlib import Path, PurePosixPath, PureWindowsPath
from zipfile import ZipFile

MAX_BYTES = 200_000_000
"""The limit for a submission's unpacked files."""

Code = tuple[str, ...]
"""The code cells of a notebook."""
Files = dict[PurePosixPath, bytes]
Entry = tuple[PurePosixPath, int, Callable[[], bytes]]
"""A file's name, its size, and a function that reads it."""


@dataclass(frozen=True, slots=True)
class Submission:
    """A student's notebook, and the files in its folder."""

    code: Code
    files: Files


def read_submission(path: Path, is_attempt: Callable[[Code], bool]) -> Submission:
    """Among several notebooks, `is_attempt` must choose one. Raises ValueError or OSError."""
    if path.is_dir():
        files = _read(_in_folder(path))
    elif path.suffix.lower() == ".zip":
        files = _unzipped(path.name, path)
    else:
        return Submission(code_of(path.name, path.read_bytes()), {})
    archives = _named(files, ".zip")
    if len(archives) == 1 and not _named(files, ".ipynb"):
        files = _unzipped(archives[0].name, BytesIO(files[archives[0]]))
    notebooks = {name: code_of(name.name, files[name]) for name in _named(files, ".ipynb")}
    if not notebooks:
        found = f", but only {_listed(files)}" if files else ""
        raise ValueError(f"it has no notebook{found}")
    names = [name for name, code in notebooks.items() if is_attempt(code)] or [*notebooks]
    if len(names) > 1:
        raise ValueError(f"it has {len(names)} notebooks: {_listed(names)}. Keep only one")
    folder = names[0].parent
    inside = {it.relative_to(folder): data for it, data in files.items() if folder in it.parents}
    return Submission(notebooks[names[0]], inside)


def code_of(name: str, notebook: bytes) -> Code:
    try:
        cells = json.loads(notebook)["cells"]
        return tuple("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")
    except (ValueError, KeyError, TypeError, RecursionError) as error:
        raise ValueError(f"{name} is not a notebook ({type(error).__name__}: {error})") from None


def is_hidden(name: str) -> bool:
    """Whether a tool has added this file or folder, as Jupyter adds .ipynb_checkpoints."""
    return re.fullmatch(r"\..+|__MACOSX|__pycache__|Thumbs\.db|desktop\.ini", name) is not None


def _in_folder(top: Path) -> Iterator[Entry]:
    for folder, folders, names in top.walk():
        folders[:] = [name for name in folders if not is_hidden(name)]
        for path in (folder / name for name in names):
            if path.is_file(follow_symlinks=False):
                yield (
                    PurePosixPath(*path.relative_to(top).parts),
                    path.stat().st_size,
                    path.read_bytes,
                )


def _unzipped(name: str, source: Path | BytesIO) -> Files:
    try:
        with ZipFile(source) as archive:
            return _read(_in_archive(archive))
    except Exception as error:  # each compression has its own errors, and so has a password
        raise ValueError(f"{name} cannot be unpacked ({error})") from None


def _in_archive(archive: ZipFile) -> Iterator[Entry]:
    for entry in archive.infolist():
        name = PureWindowsPath(entry.filename)  # some tools separate folders with backslashes
        if ".." in name.parts or any(PureWindowsPath(part).anchor for part in name.parts):
            raise ValueError(f"its entry {entry.filename} points outside the archive")
        if not entry.filename.endswith(("/", "\\")):
            yield PurePosixPath(*name.parts), entry.file_size, partial(archive.read, entry)


def _read(entries: Iterable[Entry]) -> Files:
    wanted = [entry for entry in entries if not any(map(is_hidden, entry[0].parts))]
    if sum(size for _, size, _ in wanted) > MAX_BYTES:
        raise ValueError(f"its files have more than {MAX_BYTES // 1_000_000} MB")
    return {name: read() for name, _, read in wanted}


def _named(files: Files, suffix: str) -> list[PurePosixPath]:
    return sorted(name for name in files if name.suffix.lower() == suffix)


def _listed(names: Iterable[PurePosixPath]) -> str:
    ordered = sorted(map(str, names))
    return ", ".join(ordered[:5]) + ", …" * (len(ordered) > 5)
