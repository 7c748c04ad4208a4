"""What a script is started with: the simulator's equivalent of a command line."""

from __future__ import annotations

import linecache
import os
from collections.abc import Mapping, Sequence
from importlib.util import decode_source
from pathlib import Path
from typing import Any, NamedTuple

from minikafka.simulator.programs.scripts.fake_modules import compile_with_steps
from minikafka.simulator.programs.scripts.packages import find_main


class Command(NamedTuple):
    """The file is read only once, so each restart runs the same code."""

    name: str  # of its processes
    file: Path
    source: bytes
    module: str  # its name with `-m`, and otherwise empty
    folder: Path  # the first entry of `sys.path`
    arguments: Sequence[str]
    env: Mapping[str, str]
    stand_ins: Mapping[str, Any]  # the fake modules

    @classmethod
    def of(
        cls,
        path: str | os.PathLike[str],
        arguments: Sequence[str],
        env: Mapping[str, str],
        stand_ins: Mapping[str, Any],
    ) -> Command:
        """Find and read the file that `python path arguments…` would run."""
        if path != "-m":
            file, module = Path(path).resolve(), ""
            folder, name = file.parent, file.stem
        elif arguments:
            folder, name = Path.cwd(), arguments[0].rpartition(".")[2]
            file, module = find_main(arguments[0], folder)
            arguments = arguments[1:]
        else:
            raise ValueError('-m needs the name of a module, as in mk.script("-m", "billing")')
        return cls(name, file, _read(file), module, folder, arguments, env, stand_ins)


def _read(file: Path) -> bytes:
    if file.is_dir():
        raise IsADirectoryError(f'{file} is a folder; try mk.script("-m", "{file.name}")')
    source = file.read_bytes()
    try:
        decode_source(source)  # it knows Python's encodings, and a byte-order mark
    except (UnicodeDecodeError, SyntaxError) as error:
        raise SyntaxError(f"Python cannot read {file}: {error}. Save it as UTF-8") from None
    compile_with_steps(source, str(file))  # a syntax error shows at once
    linecache.checkcache(str(file))  # the file may have been edited since an earlier run
    return source
