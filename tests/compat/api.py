"""The public API as text: one line per command, config, class and method.

    $ minikafka offsets TOPICS --bootstrap-server --json -b
    producer config linger.ms
    minikafka.Producer.flush(timeout_ms=...)

    PYTHONPATH=RELEASE python RELEASE/tests/compat/api.py > tests/compat/api-VERSION.txt

This records the API of the release that is unpacked in the folder RELEASE (CONTRIBUTING.md).

`broken` reports the lines of a release that no longer hold. New names and new optional arguments
are allowed.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Iterator
from enum import EnumType
from importlib import import_module
from typing import Any

import click

from minikafka.cli.main import commands
from minikafka.connect.settings import ConnectorConfig, WorkerConfig
from minikafka.engine.admin.machine import AdminConfig
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.group.config import GroupConfig
from minikafka.engine.log.config import LogConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.node import Node
from minikafka.streams.config import StreamsConfig

RULES = "access batching broker coordinator failover fetcher partitions raft segments transactions"
MODULES = [
    "minikafka",
    "minikafka.connect",
    "minikafka.lab",
    "minikafka.lab.build_kafka",
    "minikafka.lab.scenarios",
    "minikafka.node",
    *(f"minikafka.rules.{name}" for name in RULES.split()),
    "minikafka.runtime.hardware",
    "minikafka.simulator.snapshot",
    "minikafka.streams",
    "minikafka.testing",
    "minikafka.tiny",
    "minikafka.tiny.tasks",
    "minikafka.trace",
    "minikafka.viz",
    "minikafka.viz.microscope",
    "minikafka.viz.page",
]
CONFIGS = {
    "admin": AdminConfig,
    "broker": BrokerConfig,
    "connector": ConnectorConfig,
    "consumer": ConsumerConfig,
    "group": GroupConfig,
    "producer": ProducerConfig,
    "streams": StreamsConfig,
    "topic": LogConfig,
    "worker": WorkerConfig,
}


def api() -> list[str]:
    """The installed API, line by line."""
    names = [line for module in MODULES for line in in_module(module)]
    configs = [f"{kind} config {key.name}" for kind in CONFIGS for key in CONFIGS[kind].TABLE]
    return sorted({*in_command("$ minikafka", commands), *configs, *names})


def in_command(name: str, command: click.Command) -> Iterator[str]:
    """`name`, the arguments in capital letters, the options."""
    if isinstance(command, click.Group):
        context = click.Context(command)
        for each in command.list_commands(context):
            found = command.get_command(context, each)
            assert found is not None
            yield from in_command(f"{name} {each}", found)
    else:
        needed = [str(each.name).upper() for each in command.params if each.required]
        options = [word for each in command.params for word in each.opts if word[0] == "-"]
        yield " ".join([name, *needed, *sorted(options)])


def in_module(name: str) -> Iterator[str]:
    """The names that a module exports, and the methods and properties of its classes."""
    module = import_module(name)
    variables = vars(module).copy()  # reading a value can import a submodule, which adds a name
    ours = [each for each, value in variables.items() if of_ours(value, module.__name__)]
    for each in getattr(module, "__all__", ours):
        value = getattr(module, each)
        yield f"{name}.{each}{arguments(value)}"
        if not inspect.isclass(value):
            continue
        # A broker is a node, to a program. What its handlers need is nobody else's business.
        for member in dir(Node if each == "Broker" else value):
            found = inspect.getattr_static(value, member)
            found = getattr(found, "__func__", found)  # of a class method
            if not member.startswith("_") and of_ours(found, "minikafka"):
                yield f"{name}.{each}.{member}{arguments(found)}"


def of_ours(value: Any, module: str) -> bool:
    """Whether a function, class or property was written in this module or below it."""
    value = getattr(value, "fget", value)
    is_public = not getattr(value, "__name__", "_").startswith("_")
    home = sys.modules[module].__name__ if module in sys.modules else module  # it may have moved
    return is_public and str(getattr(value, "__module__", "")).startswith(home)


def arguments(value: Any) -> str:
    """`(topic, *, key=...)`, or nothing if the callable is not ours."""
    if isinstance(value, EnumType):
        return ""
    try:
        signature = inspect.signature(value)
    except (TypeError, ValueError):
        return ""
    shown = [
        each.replace(
            annotation=each.empty, default=each.empty if each.default is each.empty else ...
        )
        for each in signature.parameters.values()
        if each.name not in ("self", "cls")
    ]
    return str(inspect.Signature(shown)).replace("Ellipsis", "...")


def broken(promises: list[str], today: list[str]) -> list[str]:
    """The lines that no longer hold, each with the reason."""
    now = {name_of(line): line for line in today}
    reasons = {line: difference(line, now.get(name_of(line))) for line in promises}
    return [f"{line}: {reason}" for line, reason in reasons.items() if reason]


def name_of(line: str) -> str:
    words = line.partition("(")[0].split()
    return " ".join(word for word in words if not (word.isupper() or word.startswith("-")))


def difference(old: str, new: str | None) -> str:
    if new is None:
        return "it is gone"
    if old.startswith("$"):
        lost = {word for word in old.split() if word[0] == "-"} - set(new.split())
        needed = {word for word in new.split() if word.isupper()} - set(old.split())
        return ", ".join([*(f"{word} is gone" for word in lost), *(f"needs {w}" for w in needed)])
    if "(" in old:
        return next(filter(None, (refusal(new, *call) for call in calls(old))), "")
    return ""


def calls(line: str) -> Iterator[tuple[list[str], list[str]]]:
    """The positional and keyword arguments of the minimal and the complete call."""
    every = [each for each in signature_of(line).parameters.values() if "VAR" not in each.kind.name]
    for given in ([each for each in every if each.default is each.empty], every):
        by_place = [each.name for each in given if each.kind is not each.KEYWORD_ONLY]
        only_by_place = [each.name for each in given if each.kind is each.POSITIONAL_ONLY]
        names = [each.name for each in given]
        yield by_place, names[len(by_place) :]
        yield only_by_place, names[len(only_by_place) :]


def refusal(line: str, by_place: list[str], by_name: list[str]) -> str:
    """The reason a call fails. Each argument is passed its own name and should bind to it."""
    try:
        bound = signature_of(line).bind(*by_place, **{name: name for name in by_name})
    except TypeError as error:
        return str(error)
    for name, value in bound.arguments.items():
        if value != name and value in by_place:
            return f"the place of {value} is now that of {name}"
    return ""


def signature_of(line: str) -> inspect.Signature:
    scope: dict[str, Any] = {}
    exec(f"def call({line.partition('(')[2] or ')'}: ...", scope)
    return inspect.signature(scope["call"])


if __name__ == "__main__":
    print(*api(), sep="\n")
