"""Suggestions for a command or an option that does not exist.

$ minikafka topic list             did you mean `minikafka topics`?
$ minikafka list topics            did you mean `minikafka topics list`?
$ minikafka kafka-consumer-groups  did you mean `minikafka groups`?     (a Kafka tool)
$ minikafka help                   did you mean `minikafka --help`?
$ minikafka consume t --offset 5   did you mean --from?       (an option in Kafka's tools)
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

import click

KAFKA_OPTIONS = {
    "--add-config": "--set",
    "--allow-principal": "--principal",
    "--broker-list": "--bootstrap-server",
    "--config": "--set",
    "--consumer-property": "--set",
    "--consumer.config": "--command-config",
    "--delete-config": "--unset",
    "--formatter-property": "--key-separator",
    "--from-beginning": "--from beginning (the default)",
    "--isolation-level": "--isolation",
    "--max-messages": "--count",
    "--offset": "--from",
    "--producer-property": "--set",
    "--producer.config": "--command-config",
    "--property": "--key-separator",
    "--reader-property": "--key-separator",
    "--resource-pattern-type": "--pattern",
    "--shift-by": "--to -N",
    "--to-datetime": "--to @TIME",
    "--to-earliest": "--to beginning",
    "--to-latest": "--to end",
    "--to-offset": "--to",
}
"""Options from Kafka's command-line tools, and their equivalents in minikafka."""


def unknown_command(ctx: click.Context, word: str) -> click.UsageError:
    """The error for a word that is not a command in the current group."""
    root = ctx.find_root()
    group = ctx.command
    assert isinstance(group, click.Group)
    names = group.list_commands(ctx)
    matches = get_close_matches(word, names, n=1, cutoff=0.8)
    paths = [f"{ctx.command_path} {name}" for name in matches]
    if not paths:
        paths = [path for path in _every_command(root) if path.rpartition(" ")[2] == word]
    if not paths:
        matches = get_close_matches(word, names, n=1) or [it for it in names if word.endswith(it)]
        paths = [f"{ctx.command_path} {name}" for name in matches]
    if not paths and any(f"--{word}" in param.opts for param in group.get_params(ctx)):
        paths = [f"{ctx.command_path} --{word}"]
    if paths:
        return click.UsageError(f"no command {word!r}; did you mean `{'` or `'.join(paths)}`?")
    available = f"`{ctx.command_path}` has {', '.join(names)}"
    return click.UsageError(f"no command {word!r}; {available}")


def _every_command(root: click.Context) -> Iterator[str]:
    """The full path of every command, such as "minikafka topics list"."""
    top = root.command
    assert isinstance(top, click.Group)
    for name in top.list_commands(root):
        yield f"{root.command_path} {name}"
        command = top.get_command(root, name)
        if isinstance(command, click.Group):
            for inner in command.list_commands(root):
                yield f"{root.command_path} {name} {inner}"


def unknown_option(error: click.NoSuchOption) -> str:
    """The error message for an unknown option."""
    name, ctx = error.option_name, error.ctx
    text = f"unknown option {name}"
    if ctx is None:
        return text
    command = ctx.command
    known = [option for param in command.params for option in param.opts if option[0] == "-"]
    kafka = KAFKA_OPTIONS.get(name, "")
    if kafka.partition(" ")[0] in known:
        return f"{text}; did you mean {kafka}?"
    if close := get_close_matches(name, known, n=1, cutoff=0.7):
        return f"{text}; did you mean {close[0]}?"
    word = name.lstrip("-")
    if isinstance(command, click.Group):
        if word in command.list_commands(ctx):
            return f"{text}; did you mean `{ctx.command_path} {word}`?"
        return f"{text} here; options follow the command: {usage(ctx)}"
    if word.upper() in re.findall(r"\w+", usage(ctx)):
        return f"{text}: pass the {word} as an argument; {usage(ctx)}"
    return f"{text}; {usage(ctx)}"


def usage(ctx: click.Context) -> str:
    """The usage line of a command."""
    pieces = " ".join(ctx.command.collect_usage_pieces(ctx))
    return f"usage: {ctx.command_path} {pieces}"
