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
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cache
from pathlib import Path

VIZ = Path(__file__).parents[1]
WIDGETS = VIZ / "widgets"

_IMPORT = re.compile(
    r'^import (?:\{([\w\s,]+)\}|(\w+)) from "\.[\w./]*/([\w.]+)\.js";$', re.MULTILINE
)
_EXPORT = re.compile(r"^export (?=(?:const|class|(?:async )?function) (\w+))", re.MULTILINE)
_DEFAULT = re.compile(r"^export default (?!function|class|async)", re.MULTILINE)
_OTHER_FORM = re.compile(r"^ *(import|export)\b(?!:).*|\bimport(\(|\.meta).*", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Module:
    """One file. `imports` holds pairs of a module and a name; `script` is its linked form."""

    imports: list[tuple[str, str]]
    exports: list[str]
    script: str


def linked(name: str, folder: Path = VIZ) -> str:
    """A script that leaves the exports of each module in `$modules`. Raises ImportError."""
    scripts = [module.script for module in modules_of(name, folder).values()]
    return "\n".join(['"use strict";', "const $modules = {};", *scripts])


def modules_of(name: str, folder: Path = VIZ) -> dict[str, Module]:
    """The module and all that it needs, in the order in which JavaScript runs them."""
    found: dict[str, Module] = {}

    def visit(name: str, importers: tuple[str, ...]) -> None:
        if name in importers:
            raise ImportError(f"these modules import each other: {' → '.join([*importers, name])}")
        module = read_module(files_in(folder)[f"{name}.js"])
        for source, wanted in module.imports:
            if source not in found:
                visit(source, (*importers, name))
            if wanted not in found[source].exports:
                raise ImportError(f"{name}.js imports {wanted}, which {source}.js does not export")
        found[name] = module

    visit(name, ())
    return found


@cache
def files_in(folder: Path = VIZ) -> dict[str, Path]:
    """The modules and style sheets in a folder and below it, by name. Each name is used once."""
    return {path.name: path for kind in ("js", "css") for path in folder.rglob(f"*.{kind}")}


@cache
def read_module(path: Path) -> Module:
    imports: list[tuple[str, str]] = []

    def as_constants(statement: re.Match[str]) -> str:
        listed, default, source = statement.groups()
        names = ["default"] if default else [each.strip() for each in listed.split(",")]
        imports.extend((source, name) for name in names if name)
        return f'const {{{listed or f" default: {default} "}}} = $modules["{source}"];'

    body = _IMPORT.sub(as_constants, path.read_text(encoding="utf-8"))
    exports = {name: name for name in _EXPORT.findall(body)}
    if _DEFAULT.search(body):
        exports["default"] = "default: $default"
    body = _DEFAULT.sub("const $default = ", _EXPORT.sub("", body))
    if other := _OTHER_FORM.search(body):
        raise ImportError(f"{path.name} has a form that the linker does not know: {other[0]}")
    returned = ", ".join(exports.values())
    script = f'$modules["{path.stem}"] = (() => {{\n{body}\nreturn {{ {returned} }};\n}})();'
    return Module(imports, [*exports], script)
