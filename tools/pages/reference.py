"""The API reference and the list of trace events, as Markdown. Both come from the code."""

from __future__ import annotations

import ast
import inspect
import json
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from html import escape
from importlib import import_module
from pathlib import Path
from typing import Any

import minikafka
from minikafka import trace
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.lab import scenarios
from minikafka.lab.museum import Exhibit
from minikafka.lab.searching import Finding
from minikafka.lab.sweeping import Rows
from minikafka.loggers import EVENTS
from minikafka.ruleset import NAMES, RuleSet
from minikafka.viz.replay import replay

PACKAGE = Path(minikafka.__file__).parent
MODULES = ("minikafka", "minikafka.lab", "minikafka.viz")
CONFIGS = {"Producer": ProducerConfig, "Consumer": ConsumerConfig}
RECORDS = re.compile(r"_?emit.*|_log.*|log_event|record|add|_die|_write|_give_up")
"""The names of the methods that record an event."""
INTERNAL = (
    r".*\._.*|Broker\.(?!statistics).*|Simulator\.(push|withdraw|record|send|close)"
    r"|Simulator\.(host_in_process|start_member)|App\.(call|run|abandon)"
    r"|(Producer|Consumer|Admin)\.(add_callback|begin_end|end|leave_to_parent|wait_for|tell)"
    r"|.*\.(open|model_id|get_state)"
)
"""The methods that only other parts of the package call."""
MESSAGES = ("sent", "delivered", "left", "closed", "dropped")
EXAMPLE_CHARACTERS = 240


def api() -> str:
    """The public names of each module, the clients' configs, and the rules."""
    sections = {
        name: {each: getattr(module, each) for each in module.__all__}
        for name, module in zip(MODULES, map(import_module, MODULES), strict=True)
    }
    sections["minikafka.lab"] |= {each.__name__: each for each in (Finding, Rows, Exhibit)}
    sections["minikafka.rules"] = {name: getattr(RuleSet, name) for name in NAMES}
    parts = [f"**{name}**: {_links(members)}" for name, members in sections.items()]
    for module, members in sections.items():
        parts.append(f"## {module}")
        for name, value in members.items():
            parts += [f"### {name}", *_described(name, value)]
            if inspect.isclass(value):
                parts += _members(name, value)
            if name in CONFIGS:
                parts.append(_configs(CONFIGS[name]))
    return "\n\n".join(parts)


def _links(names: Any) -> str:
    return ", ".join(f"[{name}](#{name})" for name in names)


def _members(name: str, owner: type) -> Iterator[str]:
    """The public methods and properties that the package defines for a class."""
    members = {each: value for base in owner.__mro__[::-1] for each, value in vars(base).items()}
    for each in dict.fromkeys([*vars(owner), *members]):  # in the order of the source
        value = members[each]
        function = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
        is_ours = inspect.isfunction(function) and function.__module__.startswith("minikafka")
        if is_ours and not re.fullmatch(INTERNAL, f"{name}.{each}"):
            yield from _described(f"{name}.{each}", function, not isinstance(value, property))


def _described(name: str, value: Any, is_called: bool = True) -> Iterator[str]:
    yield f"```python\n{_signature(name, value) if is_called else name}\n```"
    for paragraph in inspect.cleandoc(value.__doc__ or "").split("\n\n"):
        if paragraph.startswith((">>>", " ")):
            yield f"```\n{textwrap.dedent(paragraph)}\n```"
        else:
            yield re.sub(r"(`[^`]*`)|[<*_]", lambda m: m[1] or f"\\{m[0]}", paragraph)


def _signature(name: str, value: Any) -> str:
    """A call with its defaults, but without types."""
    try:
        parameters = inspect.signature(value).parameters.values()
    except (TypeError, ValueError):  # an exception without a constructor of its own
        return name
    bare = [
        each.replace(annotation=each.empty)
        for each in parameters
        if each.name not in ("self", "cls")
    ]
    text = re.sub(r"<function (\w+) at \w+>", r"\1", f"{name}{inspect.Signature(bare)}")
    text = text.replace("=Ellipsis", "=...")
    return textwrap.fill(text, 80, subsequent_indent="    ", break_on_hyphens=False)


def _configs(config: Any) -> str:
    rows = [
        f"| `{key.name.replace('.', '_')}` | `{key.default!r}` | {escape(key.documentation)} |"
        for key in config.TABLE
    ]
    return "\n".join(["| config | default | meaning |", "|---|---|---|", *rows])


def events() -> str:
    """Each kind of event, with its fields, the code that records it, and an example if possible."""
    places, fields = recorders()
    examples: dict[str, dict[str, Any]] = {}
    runs = [scenarios.run(name, 7).trace for name in scenarios.SCENARIOS]
    for run in [replay("failover.5.12000.5000k3").trace, *runs]:
        for ident, event in enumerate(run or ()):
            if event.kind not in examples:
                examples[event.kind] = trace.to_json(ident, event)
            if isinstance(event.what, dict):
                fields[event.kind] |= dict.fromkeys(event.what)
    _, *parts, _ = _described("", trace)
    parts += [
        '`sim.trace.of("append")` returns the events of one kind:',
        _links(sorted(trace.KINDS)),
    ]
    for kind in sorted(trace.KINDS):
        lines = [f"Recorded in {_codes(places[kind])}."] if places[kind] else []
        if kind in MESSAGES:  # the simulator records them in a way that `recorders` does not see
            lines = ["`what` is the message."]
        elif fields[kind]:
            lines.append(f"Its fields include {_codes(fields[kind])}.")
        if kind in EVENTS:
            logger, level = EVENTS[kind]
            lines.append(f"Logger `{logger}`, level {level.name}.")
        parts += [f"## {kind}", " ".join(lines)]
        if kind in examples:
            text = textwrap.shorten(json.dumps(examples[kind]), EXAMPLE_CHARACTERS, placeholder="…")
            parts.append(f"```\n{textwrap.fill(text, 80)}\n```")
    return "\n\n".join(parts)


def _codes(names: Any) -> str:
    return ", ".join(f"`{name}`" for name in names)


def recorders() -> tuple[dict[str, dict[str, None]], dict[str, dict[str, None]]]:
    """For each kind of event: the files that record it, and the fields that their calls name."""
    places: dict[str, dict[str, None]] = defaultdict(dict)
    fields: dict[str, dict[str, None]] = defaultdict(dict)
    for path in sorted(PACKAGE.rglob("*.py")):
        for call in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if not isinstance(call, ast.Call):
                continue
            if not RECORDS.fullmatch(getattr(call.func, "attr", getattr(call.func, "id", ""))):
                continue
            names = [each.arg for each in call.keywords if each.arg]
            for each in call.args:
                if isinstance(each, ast.Dict):
                    names += [str(key.value) for key in each.keys if isinstance(key, ast.Constant)]
            for kind in next(filter(None, map(_texts, call.args)), []):
                places[kind][path.relative_to(PACKAGE).as_posix()] = None
                fields[kind] |= dict.fromkeys(names)
    return places, fields


def _texts(node: ast.expr) -> list[str]:
    """The strings that `"a"` or `"a" if … else "b"` can be."""
    if isinstance(node, ast.IfExp):
        return _texts(node.body) + _texts(node.orelse)
    return [node.value] if isinstance(node, ast.Constant) and isinstance(node.value, str) else []


PAGES = (("api.html", "API reference", api), ("events.html", "Trace events", events))
"""The file, the title and the writer of each page."""
