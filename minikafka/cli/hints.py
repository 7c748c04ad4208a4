"""The message for a command or an option that does not exist.

$ minikafka topic list             Did you mean 'topics'?      (click's own suggestion)
$ minikafka kafka-consumer-groups  Did you mean 'groups'?      (a Kafka tool)
$ minikafka consume t --offset 5   Did you mean '--from'?      (an option in Kafka's tools)
"""

from __future__ import annotations

import click

KAFKA_TOOLS = {
    "connect-distributed": "connect",
    "connect-mirror-maker": "mirror",
    "connect-standalone": "connect",
    "console-consumer": "consume",
    "console-producer": "produce",
    "consumer-groups": "groups",
    "delete-records": "topics trim",
    "format": "storage format",
    "get-offsets": "offsets",
    "leader-election": "elect",
    "metadata-quorum": "quorum",
    "reassign-partitions": "reassign",
    "server-start": "broker",
    **{action: f"topics {action}" for action in ("create", "delete", "describe", "list")},
    "alter": "configs alter",
}
"""Kafka's scripts without `kafka-` and `.sh`, and actions, that have other names in minikafka."""

KAFKA_OPTIONS = {
    "--add-config": "--set",
    "--allow-principal": "--principal",
    "--broker-list": "--bootstrap-server",
    "--config": "--set",
    "--consumer-property": "--set",
    "--consumer.config": "--command-config",
    "--delete-config": "--unset",
    "--formatter-property": "--key-separator",
    "--from-beginning": "--from beginning",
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


def unknown_command(name: str, ctx: click.Context) -> str:
    """Suggest a command, or else list those of the current group."""
    assert isinstance(ctx.command, click.Group)
    names = ctx.command.list_commands(ctx)
    tool = name.removeprefix("kafka-").removesuffix(".sh")
    ours = KAFKA_TOOLS.get(tool, tool)
    error = click.NoSuchCommand(name, possibilities=names)
    if name == "help" or (name == "version" and ctx.parent is None):
        return f"{error.message} Did you mean '--{name}'?"
    if ours.partition(" ")[0] in names:
        return f"{error.message} Did you mean {ours!r}?"
    if error.possibilities:
        return error.format_message()
    return f"{error.message} `{ctx.command_path}` has {', '.join(names)}"


def unknown_option(error: click.NoSuchOption, ctx: click.Context) -> str:
    """Suggest an option. The usage line shows what to pass as an argument instead."""
    if isinstance(ctx.command, click.Group):
        action = error.option_name.removeprefix("--")  # as in kafka-topics.sh --list
        if action in ctx.command.list_commands(ctx):
            return f"{error.message} Did you mean '{ctx.command_path} {action}'?"
        return f"{error.format_message()} Options follow the command. {usage(ctx)}"
    ours = KAFKA_OPTIONS.get(error.option_name, "")
    if any(ours.partition(" ")[0] in param.opts for param in ctx.command.params):
        return f"{error.message} Did you mean {ours!r}?"
    return f"{error.format_message()} {usage(ctx)}"


def usage(ctx: click.Context) -> str:
    """The usage line of a command."""
    pieces = " ".join(ctx.command.collect_usage_pieces(ctx))
    return f"Usage: {ctx.command_path} {pieces}"
