"""Join a widget's ES modules into one text. Each module keeps its own scope.

    import { b } from "./y.js";             $modules["x"] = (() => {
    export const a = b + 1;          ─►     const { b } = $modules["y"];
                                            const a = b + 1;
                                            return { a };
                                            })();

anywidget takes one module as text, and that text cannot import files. The usual answer is a
bundler, but a bundler does not run in the browser's Python, where the site's cells run. Committed
bundles would repeat the shared code once for each widget, and conflict in every merge.

This linker knows only the forms below, at the start of a line. It refuses every other form, and
modules that import each other. tests/viz/render/test_linker.py compares it with Node.js.

    import { a, b } from "./x.js";          export function f…      export const a = …
    import a from "../y/x.js";              export class C…         export default …
    import { viewOf } from "minikafka";

The last import is for a user's view, which does not know where the package is installed. Its files
are read each time that they are linked, so an edit needs no new kernel.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from zlib import crc32

VIZ = Path(__file__).parents[1]
KIT, NOTEBOOK = VIZ / "kit", VIZ / "notebook"
PUBLIC = KIT / "minikafka.js"

_IMPORT = re.compile(
    r"""^import (?:\{([\w\s,]+)\}|(\w+)) from ["'](\.[^"'\n]*\.js|minikafka)["'];?""", re.MULTILINE
)
_EXPORT = re.compile(r"^export (?=(?:const|class|(?:async )?function) (\w+))", re.MULTILINE)
_DEFAULT = re.compile(r"^export default (?!function|class|async)", re.MULTILINE)
_OTHER_FORM = re.compile(r"^ *(import|export)\b(?!:).*|\bimport(\(|\.meta).*", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Module:
    """One file. `imports` holds pairs of a file and a name; `script` is its linked form.

    The script has one more line before the file's first line, and two more after its last.
    """

    imports: list[tuple[Path, str]]
    exports: list[str]
    script: str


def linked(file: Path | str) -> str:
    """A script that leaves the exports of each module in `$modules`. Raises ImportError."""
    scripts = [module.script for module in modules_of(file).values()]
    return "\n".join(['"use strict"; const $modules = {};', *scripts])


def place_of(line: int, file: Path | str) -> tuple[Path, int]:
    """The file and the line from which a line of `linked(file)` comes, or else line 0."""
    line -= 2
    for path, module in modules_of(file).items():
        length = module.script.count("\n") + 1
        if line < length:
            return path, min(line, length - 3)
        line -= length
    return path_of(file), 0


def modules_of(file: Path | str) -> dict[Path, Module]:
    """The module and all that it needs, in the order in which JavaScript runs them."""
    path = path_of(file)
    return _our_modules(path) if path.is_relative_to(VIZ) else _modules(path)


def _modules(first: Path) -> dict[Path, Module]:
    found: dict[Path, Module] = {}

    def visit(path: Path, importers: tuple[Path, ...]) -> None:
        if path in importers:
            circle = " → ".join(each.name for each in (*importers, path))
            raise ImportError(f"these modules import each other: {circle}")
        module = _parsed(path, read(path))
        for source, wanted in module.imports:
            if source not in found:
                visit(source, (*importers, path))
            if wanted not in found[source].exports:
                raise ImportError(f"{path} imports {wanted}, which {source.name} does not export")
        found[path] = module

    visit(first, ())
    return found


_our_modules = cache(_modules)


def path_of(file: Path | str) -> Path:
    """A module's path. Instead of its path, one of ours may be given by its name: "theatre"."""
    return file if isinstance(file, Path) else files_in()[f"{file}.js"]


@cache
def files_in() -> dict[str, Path]:
    """Our modules and style sheets, by name. Each name is used once."""
    return {path.name: path for kind in ("js", "css") for path in VIZ.rglob(f"*.{kind}")}


def exports_of(path: Path) -> str:
    """The expression for a module's exports. A user's file may have the same name as another."""
    suffix = "" if path.is_relative_to(VIZ) else f" {crc32(bytes(path))}"
    return f"$modules[{path.stem + suffix!r}]"


def read(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8-sig")
    except FileNotFoundError:
        raise ImportError(f"there is no file {path.name} in the folder {path.parent}") from None
    except UnicodeDecodeError:
        raise ImportError(f"{path} must be saved as UTF-8") from None


@lru_cache(maxsize=512)
def _parsed(path: Path, text: str) -> Module:
    imports: list[tuple[Path, str]] = []

    def as_constants(statement: re.Match[str]) -> str:
        listed, default, target = statement.groups()
        source = PUBLIC if target == "minikafka" else Path(os.path.normpath(path.parent / target))
        names = ["default"] if default else [each.strip() for each in listed.split(",")]
        imports.extend((source, name) for name in names if name)
        return f"const {{{listed or f' default: {default} '}}} = {exports_of(source)};"

    body = _IMPORT.sub(as_constants, text)
    exports = {name: name for name in _EXPORT.findall(body)}
    if _DEFAULT.search(body):
        exports["default"] = "default: $default"
    body = _DEFAULT.sub("const $default = ", _EXPORT.sub("", body))
    if other := _OTHER_FORM.search(body):
        raise ImportError(f"{path} has a form that the linker does not know: {other[0]}")
    returned = ", ".join(exports.values())
    script = f"{exports_of(path)} = (() => {{\n{body}\nreturn {{ {returned} }};\n}})();"
    return Module(imports, [*exports], script)
