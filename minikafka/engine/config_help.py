"""Shows configs where a notebook's user looks for them: in a docstring, and in a signature.

A function that takes `**configs` tells Tab nothing. IPython completes the names in a function's
`__signature__`, so the configs are added there. That does not change what the function accepts.

In the cell that creates a simulator, and in a function, IPython can only read the source. It then
follows `**configs` to the calls that receive them. So such a function also passes them to its class
of configs, under `if TYPE_CHECKING`, and IPython offers that class's fields.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from inspect import BoundArguments, Parameter, Signature, signature
from typing import Any

from minikafka.engine.config import CONFIGS_HEADING, Config, ConfigKey, listing

MOST_IN_SIGNATURE = 60
"""Of a longer table, Tab offers only the main configs, because all would bury the docstring."""


def lists_configs[T](
    *configs: type[Config], main: Sequence[str] = (), keywords: dict[str, Any] | None = None
) -> Callable[[T], T]:
    """A decorator for a class or a function with `**configs`, and a docstring of several lines.

    The docstring gets the `main` configs, by default the first class's `MAIN`. `keywords` are the
    names and defaults of further arguments that `**configs` passes on.
    """
    keys = {key.snake: key for config in configs for key in config.TABLE}
    listed = [keys[name] for name in main or configs[0].MAIN or keys]
    others = [key for key in keys.values() if key.has_effect and key.snake != "bootstrap_servers"]
    offered = listed if len(keys) > MOST_IN_SIGNATURE else listed + others
    defaults = {key.snake: key.default for key in offered} | (keywords or {})

    def extend(owner: Any) -> Any:
        _extend_signature(vars(owner).get("__init__", owner), defaults)
        if owner.__doc__:  # `python -OO` removes docstrings
            _extend_docstring(owner, listed, configs if len(listed) < len(keys) else ())
        return owner

    return extend


class _Call(BoundArguments):
    """Arguments that pass on a config only if the caller has given it.

    A config that is set to its default differs from one that is not set: `acks=1` turns idempotence
    off, but conflicts with `enable_idempotence=True`. So `apply_defaults` shows each config's
    default in `arguments`, but `kwargs` omits it unless it has been changed since.
    """

    _unset: tuple[Parameter, ...] = ()

    def apply_defaults(self) -> None:
        missing = [it for it in self.signature.parameters.values() if it.name not in self.arguments]
        self._unset += tuple(it for it in missing if it.annotation is it.empty)  # the added ones
        super().apply_defaults()

    @property
    def kwargs(self) -> dict[str, Any]:
        unset = {it.name for it in self._unset if self.arguments.get(it.name) is it.default}
        return {name: value for name, value in super().kwargs.items() if name not in unset}


class _Signature(Signature):
    _bound_arguments_cls = _Call


def _extend_signature(function: Any, defaults: dict[str, Any]) -> None:
    written = signature(function)
    *named, rest = written.parameters.values()
    added = [
        Parameter(name, Parameter.KEYWORD_ONLY, default=default)
        for name, default in defaults.items()
        if name not in written.parameters
    ]
    function.__signature__ = _Signature(
        [*named, *added, rest], return_annotation=written.return_annotation
    )


def _extend_docstring(owner: Any, keys: list[ConfigKey], more: Collection[type[Config]]) -> None:
    lines = ["", CONFIGS_HEADING, "", *listing(keys), ""]
    for config in more:
        path = f"{config.__module__}.{config.__name__}.TABLE"
        lines.append(f'All {config.TABLE.kind} configs: help("{path}")')
    text, _, margin = owner.__doc__.rpartition("\n")
    owner.__doc__ = f"\n{margin}".join([text, *lines, ""])
