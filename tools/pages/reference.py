"""The API reference and the list of trace events, as Markdown. Both come from the code."""

from __future__ import annotations

import ast
import inspect
import json
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from itertools import groupby, pairwise
from pathlib import Path
from types import ModuleType
from typing import Any

import minikafka
from minikafka import trace
from minikafka.connect.api import Connectors
from minikafka.connect.connector import Context
from minikafka.engine.config import CONFIGS_HEADING
from minikafka.lab.experiments import scenarios
from minikafka.lab.experiments.search.search import Finding
from minikafka.lab.experiments.sweep.sweep import Rows
from minikafka.lab.museum import Exhibit
from minikafka.ruleset import NAMES, RuleSet
from minikafka.simulator.listening.listener import Listener
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.network import Network
from minikafka.simulator.programs.process import Process
from minikafka.simulator.replay.stories import play
from minikafka.streams.dsl import GroupedStream, GroupedTable
from minikafka.streams.processor import KeyValueStore, ReadOnlyStore
from minikafka.support.loggers import EVENTS
from minikafka.viz.theatre.stories import failover

PACKAGE = Path(minikafka.__file__).parent
MODULES = [
    f"minikafka{name}" for name in ("", ".lab", ".viz", ".streams", ".connect", ".testing", ".tiny")
]
RETURNED: dict[str, list[type]] = {
    "minikafka": [Listener],
    "minikafka.lab": [Finding, Rows, Exhibit],
    "minikafka.streams": [GroupedStream, GroupedTable, ReadOnlyStore, KeyValueStore],
    "minikafka.connect": [Context, Connectors],
}
"""Classes that users get from calls, and so never import."""
SIMULATED = SimulatedBroker, Process, Network
"""The parts of a simulator that a story handles. Only some of their methods are for users."""
HANDED_OUT = {each.__name__ for group in (SIMULATED, *RETURNED.values()) for each in group} | {
    *("App", "Broker", "Fault", "RunningBroker"),
    *("KStream", "KTable", "ProcessorContext", "StreamsProgram", "Topology"),
}
"""The classes that only the package creates. Their constructors are internal, and are not shown."""
INTERNAL_PARAMETERS = {"self", "cls", "is_built_in"}
CONFIGS = {
    "producer": ["Producer", "Simulator.producer"],
    "consumer": ["Consumer", "Simulator.consumer"],
    "admin": ["Admin", "Simulator.admin"],
    "broker": ["Simulator.broker", "Simulator.cluster", "Simulator.add_broker", "local_broker"],
    "quorum": ["Simulator.cluster", "Simulator.add_broker"],
    "streams": ["StreamsBuilder.program"],
    "worker": ["Worker"],
}
"""Headings of CONFIGS.md, and the names that link to each."""
RECORDS = re.compile(r"_?emit.*|_log.*|log_event|record|add|_die|_write|_give_up")
"""The names of the methods that record an event."""
INTERNAL = (
    r".*\._.*|Broker\.(?!statistics).*"
    r"|tiny\.Broker\..*|tiny\.(Producer|Consumer)\.(?!(send|flush|poll|commit|close)$).*"
    r"|.*\.(open|model_id|get_state)"
)
"""The methods that only other parts of the package call."""
MESSAGES = ("sent", "delivered", "left", "closed", "dropped")
EXAMPLE_CHARACTERS = 240


def exported_by(module: ModuleType) -> list[str]:
    """`__all__`, or else the public classes and functions that the module itself defines."""
    homes = {name: getattr(value, "__module__", "") for name, value in vars(module).items()}
    own = [name for name, home in homes.items() if home == module.__name__ and name[0] != "_"]
    return getattr(module, "__all__", own)


def public_names() -> dict[str, dict[str, Any]]:
    """What each module offers, by name."""
    found = {}
    for module in map(import_module, MODULES):
        exported = {name: getattr(module, name) for name in exported_by(module)}
        returned = {each.__name__: each for each in RETURNED.get(module.__name__, ())}
        found[module.__name__] = exported | returned
    return found | {"minikafka.rules": {name: getattr(RuleSet, name) for name in NAMES}}


def api() -> str:
    """The public names of each module, and the rules."""
    sections = public_names()
    sections["minikafka"] |= {each.__name__: each for each in SIMULATED}
    # The tiny Kafka has a Producer too, and each heading needs its own anchor.
    tiny = sections["minikafka.tiny"]
    sections["minikafka.tiny"] = {f"tiny.{name}": value for name, value in tiny.items()}
    parts = [f"**{name}**: {_links(members)}" for name, members in sections.items()]
    parts.append("[The configs and their defaults](manual-configs.html) have their own page.")
    for module, members in sections.items():
        parts.append(f"## {module}")
        if module != "minikafka.rules":
            parts.append(f"The examples assume {_imports(module)}.")
        for name, value in members.items():
            parts.append(f"### {name}")
            if not callable(value):
                parts += _paragraphs(constant_doc(module, name.rpartition(".")[2]))
                continue
            parts += _described(name, value)
            if inspect.isclass(value):
                parts += _members(name, value)
    return "\n\n".join(parts)


def _imports(module: str) -> str:
    others = "" if module == "minikafka" else f" and `from {module} import *`"
    return f"`import minikafka as mk`{others}"


def constant_doc(module: str, name: str) -> str:
    """The string below an assignment, which Python does not keep. "" if there is none.

    For a module, this is the first paragraph of its docstring.
    """
    if inspect.ismodule(value := getattr(import_module(module), name)):
        return (value.__doc__ or "").partition("\n\n")[0]
    for before, node in pairwise(ast.parse(inspect.getsource(import_module(module))).body):
        match before, node:
            case ast.Assign([ast.Name(assigned)]), ast.Expr(ast.Constant(str(text))):
                if assigned == name:
                    return text
    return ""


def _links(names: Any) -> str:
    return ", ".join(f"[{name}](#{name.replace(' ', '-')})" for name in names)


def _members(name: str, owner: type) -> Iterator[str]:
    """A line of links to a class's members, and then each member below its own heading."""
    members = dict(_public_members(name, owner))
    if len(members) > 1:
        links = " ".join(f'<a href="#{name}.{each}">{each}</a>' for each in sorted(members))
        yield f'<p class="members">{links}</p>'
    for each, value in members.items():
        title = f"{name}.{each}"
        yield f'<h4 class="member" id="{title}"><a href="#{title}">{title}</a></h4>'
        yield from _described(title, value)


def _public_members(name: str, owner: type) -> Iterator[tuple[str, Any]]:
    """The public methods and properties that the package defines for a class."""
    members = {each: value for base in owner.__mro__[::-1] for each, value in vars(base).items()}
    for each in dict.fromkeys([*vars(owner), *members]):  # in the order of the source
        if re.fullmatch(INTERNAL, f"{name}.{each}"):
            continue
        value = getattr(members[each], "__func__", members[each])
        function = value.fget if isinstance(value, property) else value
        if inspect.isfunction(function) and function.__module__.startswith("minikafka"):
            yield each, value


def _described(name: str, value: Any) -> Iterator[str]:
    if not isinstance(value, property) and name not in HANDED_OUT:
        prefix = "async " * inspect.iscoroutinefunction(value)
        called = name.rpartition(".")[2]
        yield f"```python\n{prefix}{_signature(called, value)}\n```"
    text = inspect.getdoc(value) or ""  # a method may inherit its docstring
    yield from _paragraphs(text.partition(CONFIGS_HEADING)[0])
    for heading, users in CONFIGS.items():
        if name in users:
            yield f"See the [{heading} configs](manual-configs.html#{heading})."


def _paragraphs(text: str) -> Iterator[str]:
    """Prose as Markdown, and code as blocks. An indented block may have empty lines."""
    for is_code, group in groupby(text.strip().split("\n\n"), _is_code):
        joined = "\n\n".join(group)
        if is_code:
            yield f"```\n{textwrap.dedent(joined)}\n```"
        else:
            yield escaped(joined)


def escaped(prose: str) -> str:
    """Plain text as Markdown. Only its backticks keep their meaning."""
    return re.sub(r"(`[^`]*`)|[<*_]", lambda m: m[1] or f"\\{m[0]}", prose)


def _is_code(paragraph: str) -> bool:
    return paragraph.startswith((">>>", " "))


def _signature(name: str, value: Any) -> str:
    """A call with its defaults, but without types."""
    if inspect.isclass(value) and issubclass(value, Enum):
        return f"{name}(value)"
    try:
        parameters = inspect.signature(value).parameters.values()
    except TypeError, ValueError:  # an exception without a constructor of its own
        return name
    bare = [
        each.replace(annotation=each.empty)
        for each in parameters
        if each.name not in INTERNAL_PARAMETERS and not _is_added_config(each, value)
    ]
    text = re.sub(r"<function (\w+) at \w+>", r"\1", f"{name}{inspect.Signature(bare)}")
    text = re.sub(r"<function <lambda> at \w+>|<factory>", "...", text)
    text = text.replace("=Ellipsis", "=...")
    return textwrap.fill(text, 80, subsequent_indent="    ", break_on_hyphens=False)


def _is_added_config(parameter: inspect.Parameter, value: Any) -> bool:
    """Whether a keyword is not in the source, because `__signature__` adds it for Tab."""
    function = inspect.unwrap(value.__init__ if inspect.isclass(value) else value)
    if parameter.kind != parameter.KEYWORD_ONLY or not inspect.isfunction(function):
        return False
    return parameter.name not in inspect.getargs(function.__code__).args


def events() -> str:
    """Each kind of event, with its fields, the code that records it, and an example if possible."""
    places, fields = recorders()
    examples: dict[str, dict[str, Any]] = {}
    runs = [scenarios.run(name, 7).trace for name in scenarios.SCENARIOS]
    for run in [play(failover, 5, ["5 s: kill broker-3"], at_ms=12_000).trace, *runs]:
        for ident, event in enumerate(run or ()):
            if event.kind not in examples:
                examples[event.kind] = trace.to_json(ident, event)
            if isinstance(event.what, dict):
                fields[event.kind] |= dict.fromkeys(event.what)
    parts = [*_paragraphs(inspect.cleandoc(trace.__doc__ or "").rpartition("\n\n")[0])]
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
