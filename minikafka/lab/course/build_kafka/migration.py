"""Adapts the functions in a progress file of format 1 to today's tiny Kafka.

Format 1 is every file without a "format" key. Its exercises and predictions need no change. Its
functions may be written for a `tiny/` that had other imports, attributes and parameters.
progress.py runs this once for each file.
"""

from __future__ import annotations

import ast

from minikafka import tiny
from minikafka.lab.course.build_kafka import IDS
from minikafka.lab.course.build_kafka.kafka import find, parsed_if_it_fits
from minikafka.lab.course.build_kafka.lessons import judge_quietly
from minikafka.lab.course.build_kafka.storable import beginning_with

IMPORTS = {"check_topic_name": "minikafka.wire.topics", "suppress": "contextlib"}
"""The names that some file of `tiny/` no longer imports, and their modules."""

GONE_ATTRIBUTES = {"appliers", "beat", "history_of", "metadata_class", "partition_class"}
GONE_CALLS = {("apply", 1), ("describe", 2)}
"""The methods that now take other arguments, and how many they took."""

DRAWN = ("Log.append", "Producer.seal", "Raft.enter")
"""The pictures rely on the events of these functions, which the first stories did not check."""


def migrated(name: str, code: str) -> str | None:
    """A function such as "Log.append", with the imports that it now needs. None if it is unfit."""
    if name not in IDS or not (function := parsed_if_it_fits(name, code)):
        return code  # `my_kafka` reports such an entry in any format
    module = getattr(tiny, find(name)[0])
    owner = getattr(module, name.partition(".")[0])
    nodes = list(ast.walk(function))
    if any(_is_gone(node, owner) for node in nodes):
        return None
    used = {node.id for node in nodes if isinstance(node, ast.Name)}
    imported = {node.name for node in nodes if isinstance(node, ast.alias)}
    lost = sorted((used & IMPORTS.keys()) - imported - vars(module).keys())
    code = beginning_with([f"from {IMPORTS[each]} import {each}" for each in lost], code)
    if __debug__ and name in DRAWN and not judge_quietly({name: code}, name):
        return None
    return code


def _is_gone(node: ast.AST, owner: type) -> bool:
    """Whether this part of a method of `owner` needs something that minikafka no longer has."""
    match node:
        case ast.Attribute(attr=name) if name in GONE_ATTRIBUTES:
            return True
        case ast.Attribute(attr="is_ready", ctx=ast.Store()):
            return True
        case ast.Attribute(ast.Name("self"), name, ast.Store()):
            return isinstance(getattr(owner, name, None), property)  # it can only be read
        case ast.Call(ast.Attribute(attr=name), arguments, keywords):
            return (name, len(arguments) + len(keywords)) in GONE_CALLS
        case ast.Import([ast.alias(module)]) | ast.ImportFrom(str(module)):
            return module.partition(".")[0] == "minikafka" and _fails(node)
    return False


def _fails(statement: ast.AST) -> bool:
    try:
        exec(ast.unparse(statement), {})
    except ImportError:
        return True
    return False
