"""The widgets' own drawing code, run without a browser by QuickJS.

    still("space_time", story=…, time=12, width=720)  ─►  a Picture

Live and static pictures share their layout code. It is JavaScript, because the live picture has to
be fast. It returns shapes (kit/drawing.js), and static.py writes them as SVG.

QuickJS is optional, because it has no wheel for some laptops. Live widgets do not need it.
"""

from __future__ import annotations

import json
import re
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from minikafka.support.escaping import escaped
from minikafka.support.extras import install_hint
from minikafka.viz.render import theme
from minikafka.viz.render.linker import (
    KIT,
    NOTEBOOK,
    VIZ,
    exports_of,
    linked,
    modules_of,
    path_of,
    place_of,
    read,
)
from minikafka.viz.render.shapes import Picture, Shape

_CALLER = """
const $exports = Object.assign({}, ...Object.values($modules));
Object.assign($exports, $exports.default);
(name, text) => {
  if (!$exports[name]) throw new Error(`it lacks ${name}, which viewOf(stepsOf, draw) provides`);
  return JSON.stringify($exports[name](JSON.parse(text))) ?? "null";
};
"""
"""Calls an export, or a function of the default export, by its name. The widget's own module is the
last, so its names win."""

_CONSOLE = "globalThis.console ??= { log() {} };"  # QuickJS has none, and users debug with it

USERS_SECONDS = 20.0
USERS_BYTES = 1 << 30
"""The CPU time and the memory after which a user's code is stopped."""

_BACKSLASHED = re.compile(r"(?:\\u....|\\.)+")

_engines = threading.local()
"""Each thread's engines, by widget. QuickJS crashes if threads share a context."""


class NoQuickJS(ImportError):
    """A still picture, or its description, cannot be made on this machine."""


def module(widget: Path | str) -> str:
    """The source of a widget as anywidget needs it: one ES module without imports."""
    path = path_of(widget)
    if "default" not in modules_of(path)[path].exports:
        raise ImportError(f"{path} needs a default export, such as `export default viewOf(…)`")
    [loading] = modules_of(NOTEBOOK / "loading.js").values()
    default = f"$modules.loading.whenConnected({exports_of(path)}.default)"
    return f"{linked(path)}\n{loading.script}\nexport default {default};\n"


def style_sheet(widget: Path | str) -> str:
    """The colours, the shared styles, and the style sheet beside each of the widget's modules."""
    modules = dict.fromkeys([KIT / "chrome.js", *modules_of(widget)])
    sheets = [path.with_suffix(".css") for path in modules]
    return theme.css() + "".join(read(path) for path in sheets if path.exists())


def still(widget: Path | str, **arguments: Any) -> Picture:
    """Call the widget's `still` function and return its picture."""
    return picture_of(run(widget, "still", **arguments))


def picture_of(drawn: dict[str, Any]) -> Picture:
    shapes = [Shape(shape["tag"], shape["attributes"], shape["text"]) for shape in drawn["shapes"]]
    anchors = {name: (x, y) for name, (x, y) in drawn["anchors"].items()}
    return Picture(drawn["width"], drawn["height"], drawn["label"], shapes, anchors)


def run(widget: Path | str, function: str, **arguments: Any) -> Any:
    """Call a function that one of the widget's modules exports.

    Raises NoQuickJS, or a RuntimeError with the file and the line of an error in the JavaScript.
    """
    try:
        import quickjs
    except ImportError as error:
        hint = f"except on Intel Macs and Windows on Arm, {install_hint('lab')}"
        raise NoQuickJS(f"still pictures need the package quickjs-ng; {hint}") from error

    path = path_of(widget)
    script, text = linked(path), _escape_all(json.dumps(arguments))

    def call_ours() -> str:
        engines = vars(_engines).setdefault("by_path", {})
        if path not in engines:
            engines[path] = quickjs.Context().eval(script + _CALLER)
        return str(engines[path](function, text))

    def call_users() -> str:
        context = quickjs.Context()
        context.set_time_limit(USERS_SECONDS)
        context.set_memory_limit(USERS_BYTES)
        context.eval(_CONSOLE)
        return str(context.eval(script + _CALLER)(function, text))

    try:
        return json.loads(call_ours() if path.is_relative_to(VIZ) else _interruptibly(call_users))
    except quickjs.JSException as error:
        raise RuntimeError(_located(str(error), path)) from None


def _interruptibly(call: Callable[[], str]) -> str:
    """Call QuickJS on another thread, because an interrupt does not reach it.

    After an interrupt, that thread runs on until its limit.
    """
    if sys.platform == "emscripten":  # it has no threads, and its page stops the whole worker
        return call()
    result: Future[str] = Future()

    def work() -> None:
        try:
            result.set_result(call())
        except Exception as error:
            traceback.clear_frames(error.__traceback__)  # the context must end on its own thread
            result.set_exception(error)

    thread = threading.Thread(target=work, name="minikafka-view", daemon=True)
    thread.start()
    while thread.is_alive():
        thread.join(0.1)  # on Windows, Ctrl-C does not end a wait
    return result.result()


def _located(error: str, widget: Path) -> str:
    """An error's message, after the innermost line of its stack that the widget's author wrote."""
    message = error.partition("\n")[0].replace("InternalError: interrupted", "it does not finish")
    for number in re.findall(r"<input>:(\d+)", error):
        path, line = place_of(int(number), widget)
        if path.is_relative_to(VIZ) == widget.is_relative_to(VIZ) and line:
            return f"{path}, line {line}: {message}"
    return f"{widget}: {message}"


def _escape_all(text: str) -> str:
    """Escape the control characters in keys and ids first, so that the layout has room for them.

    In JSON, they can only be among the characters that are written with a backslash.
    """
    return _BACKSLASHED.sub(lambda it: json.dumps(escaped(json.loads(f'"{it[0]}"')))[1:-1], text)
