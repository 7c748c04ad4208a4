"""Run the cells of a page, and keep its widgets in sync with their Python objects.

    {"code": "print(1); 2"}  ─►  {"result": {"status": "ok", "accepted": ["00.1"],
                                             "outputs": [{"text": "1\\n"}, {"text": "2"}]}}

The status is "ok", "error" or "skipped". A cell is skipped when it needs sockets, or a name that a
skipped cell would have defined. That works for edited cells too. In a chapter, such a cell also has
the tag "needs-sockets", so that its page can say so before Python runs.

A warning is also sent at once, as {"warning": "…"}, because it may be about a loop that never ends.
"""

from __future__ import annotations

import ast
import io
import json
import linecache
import pprint
import symtable
import sys
import traceback
import warnings
from collections.abc import Callable
from contextlib import ExitStack, redirect_stderr, redirect_stdout
from types import ModuleType
from typing import Any

import comm
from comm.base_comm import BaseComm

from kernel.standins import NeedsSockets
from minikafka import Simulator, viz
from minikafka.lab.course import progress
from minikafka.lab.course.exercises.verdict import Verdict
from minikafka.lab.course.helpers.mistakes import explain
from minikafka.lab.course.helpers.show_rule import link_to_pages
from minikafka.viz.render.page import own_state
from minikafka.viz.views.overview.output import is_drawn

MAX_CHARACTERS = 100_000
"""Longer text is truncated, because it would freeze the page."""
PLOTLY = "application/vnd.plotly.v1+json"
FORMATS = {"text/html": "html", "text/markdown": "markdown", "image/svg+xml": "svg"}

Output = dict[str, Any]


class Kernel:
    """The variables of one page. `send` passes JSON to the page."""

    def __init__(self, send: Callable[[str], None]) -> None:
        self._send = send
        sys.modules["__main__"] = ModuleType("__main__")  # tokens look up their stories here
        self._variables = vars(sys.modules["__main__"])
        self._variables["display"] = self._display
        self._skipped_names: set[str] = set()
        self._outputs: list[Output] = []
        self._printed = _Printed()
        self._widgets: dict[str, Any] = {}  # displayed widgets, by model id
        self._run_count = 0
        vars(sys.modules["IPython.display"]).update(display=self._display, clear_output=self._clear)
        widgets = self._widgets
        capture_outputs = self._capture_outputs

        class Comm(BaseComm):
            def publish_msg(self, msg_type: str, data: Any = None, *_: Any, **__: Any) -> None:
                if msg_type == "comm_open":  # so ipywidgets has been loaded
                    capture_outputs()
                elif msg_type == "comm_close":
                    if widgets.pop(self.comm_id, None) is not None:
                        send(json.dumps({"closed": self.comm_id}))
                elif hasattr(widgets.get(self.comm_id), "_esm") and data.get("method") == "update":
                    send(json.dumps({"model": self.comm_id, "changes": data["state"]}))

        comm.create_comm = Comm
        warnings.showwarning = self._warn

    def _warn(
        self,
        message: Warning | str,
        category: type[Warning],
        filename: str,
        lineno: int,
        file: object = None,
        line: str | None = None,
    ) -> None:
        sys.stderr.write(warnings.formatwarning(message, category, filename, lineno, line))
        if sys.stderr is self._printed:  # a cell is running
            self._send(json.dumps({"warning": _cut(str(message))}))

    def receive(self, text: str) -> None:
        """Handle a message from the page."""
        message = json.loads(text)
        if "code" in message:
            functions = progress.done().functions  # the page stores them, for all its chapters
            if isinstance(stored := message.get("functions"), dict):
                functions |= {name: str(code) for name, code in stored.items()}
            result = self._run(message["code"]) | {"functions": progress.done().functions}
            self._send(json.dumps({"result": result}))
            return
        try:
            if "control" in message:
                from kernel.controls import choose

                choose(self._widgets[message["control"]], message["value"])
            else:
                self._widgets[message["model"]].set_state(message["changes"])
        except Exception, NeedsSockets:  # a reader's observer must not crash the kernel
            traceback.print_exc()
        if "control" in message:
            box = self._format(self._widgets.get(message["box"]))
            self._send(json.dumps({"box": {"children": [], **self._with_state(box)}}))

    def _capture_outputs(self) -> None:
        """Let `with output:` collect what is displayed, as `ipywidgets.interact` expects."""
        from ipywidgets import Output

        def enter(output: Any) -> None:
            self._display()
            output.stack = ExitStack()
            output.stack.enter_context(redirect_stdout(self._printed))
            output.stack.callback(setattr, self, "_outputs", self._outputs)
            self._outputs = getattr(output, "drawn", [])
            output.msg_id = "running"

        def leave(output: Any, _: object, error: BaseException | None, __: object) -> bool:
            self._display()
            output.drawn = self._outputs + ([{"error": _traceback(error)}] if error else [])
            output.stack.close()
            output.msg_id = ""
            return isinstance(error, Exception)

        Output.__enter__, Output.__exit__ = enter, leave

    def _with_state(self, output: Output) -> Output:
        """Add each widget's state. This comes last, because a cell may change what it has shown."""
        if "children" in output:
            return output | {"children": [*map(self._with_state, output["children"])]}
        if "model" not in output:
            return output
        if output["model"] not in self._widgets:  # it has been closed
            return {"text": ""}
        return output | {"state": own_state(self._widgets[output["model"]].get_state())}

    def _run(self, code: str) -> dict[str, Any]:
        self._clear()
        self._variables.pop("__warningregistry__", None)  # a second run warns again
        status = "ok"
        try:
            with redirect_stdout(self._printed), redirect_stderr(self._printed):
                value = self._evaluate(code)
                self._display(*([] if value is None else [value]))
        except BaseException as error:
            self._display()
            is_dependent = isinstance(error, NameError) and error.name in self._skipped_names
            if is_dependent or isinstance(error, NeedsSockets):
                status = "skipped"
                symbols = symtable.symtable(code, "cell", "exec").get_symbols()
                self._skipped_names |= {each.get_name() for each in symbols if each.is_local()}
            else:
                status = "error"
                explain(error, self._variables)
                self._outputs.append({"error": _cut(_traceback(error))})
        outputs = [*map(self._with_state, self._outputs)]
        return {"status": status, "outputs": outputs, "accepted": progress.done().exercises}

    def _evaluate(self, code: str) -> object:
        """Run the code. Returns the value of its last statement, if that is an expression."""
        self._run_count += 1
        name = f"<cell {self._run_count}>"
        linecache.cache[name] = (len(code), None, code.splitlines(keepends=True), name)
        tree = ast.parse(code, name)
        last = ast.parse("None", mode="eval")
        if tree.body and isinstance(tree.body[-1], ast.Expr) and not code.rstrip().endswith(";"):
            last.body = tree.body[-1].value
            tree.body.pop()
        exec(compile(tree, name, "exec", dont_inherit=True), self._variables)
        return eval(compile(last, name, "eval", dont_inherit=True), self._variables)

    def _clear(self, wait: bool = False) -> None:
        self._printed.take()
        self._outputs = []

    def _display(self, *values: object) -> None:
        """Add the text that was printed so far to the outputs, and then the values."""
        if text := self._printed.take():
            self._outputs.append({"text": _cut(text)})
        for value in values:
            parts = value.outputs() if isinstance(value, Verdict) else [value]
            for part in parts:
                output = self._format(part)
                if "control" in output:  # the page draws a control as a part of a box
                    output = self._format(sys.modules["ipywidgets"].VBox([part]))
                self._outputs.append(output)

    def _format(self, value: Any) -> Output:
        """The richest form of a value that the page can show."""
        if isinstance(value, type):
            return {"text": repr(value)}
        if isinstance(value, Simulator) and is_drawn(value):
            value = viz.Overview(value)
        if hasattr(value, "_esm"):
            self._widgets[value.model_id] = value
            return {
                "model": value.model_id,
                "module": value._esm,
                "css": getattr(value, "_css", ""),
            }
        if hasattr(value, "add_trace"):
            return {"plot": value.to_json()}
        if type(value).__name__ == "LiveChart":
            from kernel.controls import PageStage

            value = PageStage(value)
        if hasattr(value, "_model_module"):
            return self._format_ipywidget(value)
        bundle: Any = getattr(value, "_repr_mimebundle_", dict)() or {}
        bundle = bundle[0] if isinstance(bundle, tuple) else bundle
        if PLOTLY in bundle:
            return {"plot": json.dumps(bundle[PLOTLY])}
        for mime_type, kind in FORMATS.items():
            if text := bundle.get(mime_type) or getattr(value, f"_repr_{kind}_", str)():
                return {kind: _markdown(text) if kind == "markdown" else text}
        is_container = type(value) in (dict, list, set, tuple)
        return {
            "text": _cut(pprint.pformat(value, sort_dicts=False) if is_container else repr(value))
        }

    def _format_ipywidget(self, widget: Any) -> Output:
        import ipywidgets

        from kernel.controls import control_of

        self._widgets[widget.model_id] = widget
        if isinstance(widget, ipywidgets.Box | ipywidgets.Output):
            children = [*map(self._format, getattr(widget, "children", ()))]
            children += getattr(widget, "drawn", [])
            classes = ["row"] * isinstance(widget, ipywidgets.HBox) + [*widget._dom_classes]
            return {"id": widget.model_id, "classes": classes, "children": children}
        if control := control_of(widget.get_state()):
            return {"id": widget.model_id, "control": control}
        if isinstance(widget, ipywidgets.HTML):
            return {"html": widget.value}
        return {"text": widget.value if isinstance(widget, ipywidgets.Label) else repr(widget)}


class _Printed(io.StringIO):
    """Stops growing at the limit, so a loop that prints forever does not exhaust memory."""

    def write(self, text: str) -> int:
        return super().write(text) if self.tell() <= MAX_CHARACTERS else len(text)

    def take(self) -> str:
        text = self.getvalue()
        self.seek(0)
        self.truncate()
        return text


def _cut(text: str) -> str:
    if len(text) <= MAX_CHARACTERS:
        return text
    return f"{text[:MAX_CHARACTERS]}\n… (cut after {MAX_CHARACTERS:,} characters)"


def _markdown(text: str) -> str:
    from kernel.markup import markdown

    return markdown(text, lambda target: link_to_pages(target).replace(".ipynb", ".html"))


def _traceback(error: BaseException) -> str:
    """The traceback without the kernel's own frames."""
    frames = error.__traceback__
    while frames and not frames.tb_frame.f_code.co_filename.startswith("<cell"):
        frames = frames.tb_next
    return "".join(traceback.format_exception(type(error), error, frames))
