"""The version of this package. The build reads it from here, and no other file states it."""

__version__ = "0.9.0"
