"""The line of Python that opens a theatre again. theatre.js adds the acts and the moment."""

from collections.abc import Callable, Mapping
from functools import partial

from minikafka.viz.theatre.stories import STORIES


def call_of(widget: str, *arguments: object, **keywords: object) -> str:
    """The start of a call, without the keywords that are None."""
    given = {name: value for name, value in keywords.items() if value is not None}
    return f"{widget}({', '.join([*map(_source_of, arguments), *_keywords(given)])}"


def _keywords(keywords: Mapping[str, object]) -> list[str]:
    return [f"{name}={_source_of(value)}" for name, value in keywords.items()]


def _source_of(value: object) -> str:
    """Python for an argument. A function goes by its name, and one without a name is `story`."""
    if isinstance(value, Mapping):
        return f"{{{', '.join(f'{key!r}: {_source_of(each)}' for key, each in value.items())}}}"
    if isinstance(value, tuple) and len(value) > 1:
        return f"({', '.join(map(_source_of, value))})"
    if isinstance(value, partial) and not value.args:
        function = _source_of(value.func)
        arguments = ", ".join(["sim", *_keywords(value.keywords)])
        return f"lambda sim: {function}({arguments})" if value.keywords else function
    return _name_of(value) if callable(value) else repr(value)


def _name_of(function: Callable[..., object]) -> str:
    name = getattr(function, "__name__", "")
    if STORIES.get(name) is function:
        return repr(name)
    return name if name.isidentifier() else "story"
