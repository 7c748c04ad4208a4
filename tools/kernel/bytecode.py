"""Compile the modules that every page loads, so that a reader's browser does not have to.

Bytecode belongs to one version of Python, so the build runs this file in the site's own Pyodide
(bytecode.mjs). It starts the kernel, runs a typical first cell, and compiles the imported modules.

    python_stdlib.zip    json/decoder.py      json/decoder.pyc
    minikafka.zip        minikafka/node.py    minikafka/__pycache__/node.cpython-314.pyc

The sources stay, because tracebacks and `inspect.getsource` read them. Other modules get no
bytecode, because every reader would have to download it, and few would use it.
"""

from __future__ import annotations

import json
import marshal
import site
import sys
from collections.abc import Callable
from importlib.util import MAGIC_NUMBER, cache_from_source, source_hash
from pathlib import Path
from typing import Any
from zipfile import ZipFile

from kernel.standins import install

FIRST_CELL = """
from minikafka.lab import LiveChart, check
from minikafka.viz import Offsets
Offsets()
"""
CHECKED_HASH = (0b11).to_bytes(4, "little")
"""Python uses such bytecode only if the source still has the same hash (PEP 552)."""


def compiled(kernel_folder: str, run_js: Callable[[str], Any]) -> str:
    """JSON with the files to add to each archive, in hex. minikafka.zip is already unpacked."""
    folder = Path(kernel_folder)
    packages = site.getsitepackages()[0]
    (library,) = (each for each in sys.path if each.endswith(".zip"))
    locations = {"python_stdlib.zip": library, "minikafka.zip": packages}

    def unpack(name: str) -> None:
        with ZipFile(folder / name) as archive:
            archive.extractall(packages)
        locations[name] = packages

    install(json.loads((folder / "modules.json").read_bytes()), unpack, run_js)
    _run_first_cell()
    specs = [getattr(module, "__spec__", None) for module in [*sys.modules.values()]]
    imported = {spec.origin for spec in specs if spec} - {__file__}
    added: dict[str, dict[str, str]] = {name: {} for name in locations}
    for name, location in locations.items():
        with ZipFile(folder / name) as archive:
            for file in archive.namelist():
                path = f"{location}/{file}"
                if path in imported and file.endswith(".py"):
                    # The standard library stays in its archive, where Python ignores __pycache__.
                    target = f"{file}c" if location == library else cache_from_source(file)
                    added[name][target] = _bytecode(archive.read(file), path).hex()
    return json.dumps(added)


def _run_first_cell() -> None:
    from kernel.cells import Kernel

    answers: list[str] = []
    Kernel(answers.append).receive(json.dumps({"code": FIRST_CELL}))
    result = json.loads(answers[-1])["result"]
    if result["status"] != "ok":
        raise RuntimeError(f"the first cell has failed: {result}")


def _bytecode(source: bytes, path: str) -> bytes:
    """The content of a .pyc file. Tracebacks look for the source at `path`."""
    code = compile(source, path, "exec", dont_inherit=True)
    return MAGIC_NUMBER + CHECKED_HASH + source_hash(source) + marshal.dumps(code)
