"""What a function may use that was stored with an earlier version of the tiny Kafka."""

import ast

IMPORTS = {
    "Any": "typing",
    "Handler": ".tasks",
    "check_topic_name": "minikafka.wire.topics",
    "suppress": "contextlib",
}
"""The names that some file no longer imports, and their modules."""

GONE_ATTRIBUTES = {"appliers", "beat", "history_of", "metadata_class", "partition_class"}
GONE_CALLS = {("apply", 1), ("describe", 2)}
"""The methods that now take other arguments, and how many they took."""


def lost_imports(code: str, module: object) -> list[str]:
    """The import statements that a function needs, because its module no longer has them."""
    names = {node.id for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Name)}
    lost = [name for name in IMPORTS if name in names and not hasattr(module, name)]
    return [f"from {IMPORTS[name]} import {name}\n" for name in lost]


def uses_what_is_gone(function: ast.AST, owner: type) -> bool:
    """Whether a method of the class `owner` needs something that the tiny Kafka no longer has."""
    for node in ast.walk(function):
        match node:
            case ast.Attribute(attr=name) if name in GONE_ATTRIBUTES:
                return True
            case ast.Attribute(attr="is_ready", ctx=ast.Store()):
                return True
            case ast.Attribute(ast.Name("self"), name, ast.Store()):
                if isinstance(getattr(owner, name, None), property):  # it can only be read
                    return True
            case ast.Call(ast.Attribute(attr=name), arguments, keywords):
                if (name, len(arguments) + len(keywords)) in GONE_CALLS:
                    return True
    return False
