"""The public names, for type checkers and for `lazy_loader`."""

from .chaos import Chaos as Chaos
