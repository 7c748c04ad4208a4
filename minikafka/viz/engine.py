"""The widgets' own drawing code, run without a browser by QuickJS.

    still("log_strip", story=…, moment=12, width=720)  ─►  a Picture

Live and static pictures share their layout code. It is JavaScript, because the live picture has to
be fast. It returns shapes (widgets/drawing.js), and static.py writes them as SVG.

QuickJS is optional, because it has no wheel for some laptops. Live widgets do not need it.
"""

from __future__ import annotations

import json
import re
import threading
from pathlib import Path
from typing import Any

from minikafka.escaping import escaped
from minikafka.viz import theme
from minikafka.viz.shapes import Picture, Shape

WIDGETS = Path(__file__).parent / "widgets"

_engines = threading.local()
"""Each thread's engines, by widget. QuickJS crashes if two threads use the same context."""


class NoQuickJS(ImportError):
    """A still picture, or its description, cannot be made on this machine."""


SHARED = ("drawing", "glyphs", "transactions", "alarms", "frame", "player", "bytes")
BORROWED = {
    "two_theatres": [path.stem for path in sorted(WIDGETS.glob("theatre.*.js"))],
    "cluster_watch": ["theatre.layout", "theatre.picture", "theatre.state"],
}
"""The parts that each widget borrows from other widgets."""
DETAILED = {"offsets": "log_strip", "batching": "microscope", "election": "theatre"}
"""The widget behind each first view (widgets/first.js)."""


def module(widget: str) -> str:
    """The source of a widget: one ES module without imports.

    The shared files come first, then the widget's own parts (`widget.*.js`), then `widget.js`.
    """
    if widget in DETAILED:
        behind = module(DETAILED[widget]).replace("export default", "const detailed =")
        own = [WIDGETS / "first.js", WIDGETS / f"{widget}.js"]
        texts = [path.read_text(encoding="utf-8") for path in own]
        return "\n".join([behind.replace("export function still(", "function unused("), *texts])
    shared = [WIDGETS / f"{name}.js" for name in (*SHARED, *BORROWED.get(widget, ()))]
    own = [*sorted(WIDGETS.glob(f"{widget}.*.js")), WIDGETS / f"{widget}.js"]
    return "\n".join(path.read_text(encoding="utf-8") for path in [*shared, *own])


def style_sheet(widget: str) -> str:
    """The colours, the shared styles, and the widget's own if it has any."""
    own = (DETAILED[widget], "first") if widget in DETAILED else (widget,)
    paths = [WIDGETS / f"{name}.css" for name in ("chrome", "bytes", *own)]
    return theme.css() + "".join(
        each.read_text(encoding="utf-8") for each in paths if each.exists()
    )


def still(widget: str, **arguments: Any) -> Picture:
    """Call the widget's `still` function and return its picture. Raises quickjs.JSException."""
    drawn = run(widget, "still", **arguments)
    shapes = [Shape(shape["tag"], shape["attributes"], shape["text"]) for shape in drawn["shapes"]]
    anchors = {name: (x, y) for name, (x, y) in drawn["anchors"].items()}
    return Picture(drawn["width"], drawn["height"], drawn["label"], shapes, anchors)


def run(widget: str, function: str, **arguments: Any) -> Any:
    """Call a function in the widget's module and return its result. Raises NoQuickJS."""
    if not hasattr(_engines, widget):
        setattr(_engines, widget, _new_engine(widget))
    return json.loads(getattr(_engines, widget)(function, json.dumps(_escape_all(arguments))))


def _escape_all(value: Any) -> Any:
    """Escape the control characters in keys and ids first, so that the layout has room for them."""
    if isinstance(value, dict):
        return {_escape_all(name): _escape_all(each) for name, each in value.items()}
    if isinstance(value, list | tuple):
        return [_escape_all(each) for each in value]
    return escaped(value) if isinstance(value, str) else value


def _new_engine(widget: str) -> Any:
    try:
        import quickjs
    except ImportError as error:
        hint = 'pip install ".[lab]" brings it on most platforms'
        raise NoQuickJS(f"still pictures need the package quickjs-ng; {hint}") from error
    # QuickJS runs this as a script, which cannot have exports.
    source = re.sub(r"^export (default .*)?", "", module(widget), flags=re.MULTILINE)
    context = quickjs.Context()
    source += "\nconst called = (name, text) => JSON.stringify(eval(name)(JSON.parse(text)));"
    context.eval(source)
    return context.eval("called")
