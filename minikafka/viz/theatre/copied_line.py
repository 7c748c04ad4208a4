"""The line of Python that opens a theatre again. theatre.js adds the acts and the moment."""

from collections.abc import Mapping
from functools import partial

from minikafka.viz.theatre.stories import STORIES


def call_of(widget: str, story: object, *arguments: object, **keywords: object) -> str:
    """The start of a call, without the keywords that are None."""
    given = {name: value for name, value in keywords.items() if value is not None}
    parts = [_story_source(story), *map(_source_of, arguments), *_keywords(given)]
    return f"{widget}({', '.join(parts)}"


def _keywords(keywords: Mapping[str, object]) -> list[str]:
    return [f"{name}={_source_of(value)}" for name, value in keywords.items()]


def _story_source(story: object) -> str:
    """A built-in story goes by its name in quotes, and a function without a name is `story`."""
    if isinstance(story, partial) and not story.args:
        function = _story_source(story.func)
        arguments = ", ".join(["sim", *_keywords(story.keywords)])
        return f"lambda sim: {function}({arguments})" if story.keywords else function
    name = _name_of(story)
    return repr(name) if STORIES.get(name) is story else name or "story"


def _source_of(value: object) -> str:
    """Python for an argument. The reader has to fill in a function without a name."""
    if isinstance(value, Mapping):
        return f"{{{', '.join(f'{key!r}: {_source_of(each)}' for key, each in value.items())}}}"
    if isinstance(value, tuple) and len(value) > 1:
        return f"({', '.join(map(_source_of, value))})"
    return (_name_of(value) or "...") if callable(value) else repr(value)


def _name_of(function: object) -> str:
    name = getattr(function, "__name__", "")
    return name if name.isidentifier() else ""
