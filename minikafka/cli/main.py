"""The command line: `minikafka broker | topics | produce | consume | dump-log | lab | sim | …`.

    $ minikafka broker --listen 127.0.0.1:0 --data /tmp/kafka
    minikafka broker 1 ready at 127.0.0.1:40123, data in /tmp/kafka

Each command reads its arguments, calls the library, and prints. Output for scripts (`--json`,
records, names) goes to standard output; progress and errors go to standard error. An error is one
line that says what to do; the exit code is 2 when the command line was invalid and 1 when the
command failed.

A command and its dependencies are imported only when it runs. A broker should be ready in 200 ms,
so it must not wait for the imports of other commands.
"""

from __future__ import annotations

import io
import os
import signal
import sys
from importlib import import_module
from typing import TYPE_CHECKING, NoReturn, cast

import click

from minikafka.cli.common import Group
from minikafka.cli.hints import unknown_command, unknown_option, usage
from minikafka.engine.runtime.system import STOP_SIGNALS, is_broken_pipe

if TYPE_CHECKING:
    from types import FrameType

SIGNALLED = 128
"""As in a shell, a command killed by a signal exits with this value plus the signal number."""

COMPLETION = "_MINIKAFKA_COMPLETE"
"""The variable that a shell sets to request completions (click's shell completion)."""


def main(arguments: list[str] | None = None) -> NoReturn:
    """Run the command line and exit."""
    run_and_exit(commands, "minikafka", arguments)


def run_and_exit(command: click.Command, name: str, arguments: list[str] | None) -> NoReturn:
    """Run a command as the program `name`, and report an expected error in one line."""
    prepare_streams()
    ended_by = end_on_signals()
    try:
        run(command, name, sys.argv[1:] if arguments is None else arguments)
        sys.stdout.flush()
        code = 0
    except click.exceptions.Exit as over:
        code = over.exit_code
    except KeyboardInterrupt:
        code = SIGNALLED + ended_by[-1]
    except Exception as error:
        failed = exit_code(error)
        if failed is None:
            raise
        if failed:
            click.echo(f"{name}: {in_one_line(error)}", err=True)
        code = failed
    finish_output()
    sys.exit(code)


def end_on_signals() -> list[int]:
    """Handle SIGTERM (`kill`), SIGHUP (the terminal was closed) and Ctrl-Break like Ctrl-C.

    This lets a consumer leave its group, so the other members need not wait for it. Returns a list
    whose last item is the signal that ended the command.
    """
    ended_by = [int(signal.SIGINT)]

    def end(number: int, frame: FrameType | None) -> None:
        ended_by.append(number)
        handler = signal.getsignal(signal.SIGINT)
        if not callable(handler):  # scripts start background jobs with SIGINT ignored
            handler = signal.default_int_handler
        handler(signal.SIGINT, frame)

    for number in STOP_SIGNALS:
        # `nohup` ignores SIGHUP.
        if number != signal.SIGINT and signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, end)
    return ended_by


def prepare_streams() -> None:
    """Give a command that was started with `<&-` or `>&-` an empty stream instead of None.

    A character that the output's encoding lacks is printed as an escape, as on standard error.
    """
    if sys.stdin is None:
        sys.stdin = open(os.devnull, encoding="utf-8")  # noqa: SIM115
    if sys.stdout is None:
        sys.stdout = open(os.devnull, "w", encoding="utf-8")  # noqa: SIM115
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.encoding.lower() != "utf-8":
        sys.stdout.reconfigure(errors="backslashreplace")


def run(command: click.Command, name: str, arguments: list[str]) -> None:
    """Like `click.Command.main`, but leaves error handling to the caller.

    For example, click would exit with code 1 on a broken pipe.
    """
    for argument in arguments:
        check_is_text(argument)
    if COMPLETION in os.environ:
        command.main(arguments, prog_name=name, complete_var=COMPLETION)
    with command.make_context(name, list(arguments)) as ctx:
        command.invoke(ctx)


def finish_output() -> None:
    """Flush standard output. If that fails, discard it to avoid a traceback at exit."""
    try:
        sys.stdout.flush()
    except OSError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def check_is_text(argument: str) -> None:
    """Reject an argument that is not valid text in this locale, unless it names a file.

    Python decodes such bytes to surrogates, which cannot be encoded in a request.
    """
    try:
        argument.encode()
    except UnicodeEncodeError:
        if not os.path.lexists(argument):
            raise click.UsageError(f"{argument!r} is not valid text") from None


def exit_code(error: Exception) -> int | None:
    """2 for a usage error, 1 for a failed command, None for a bug in minikafka."""
    if is_broken_pipe(error):  # the reader (`| head`) has all that it wants
        return 0
    from minikafka.record.errors import RecordError
    from minikafka.support.extras import MissingExtra
    from minikafka.wire.errors import KafkaError

    # The library raises ValueError for an invalid config or argument, such as a negative partition.
    if isinstance(error, (click.UsageError, ValueError)):
        return 2
    if isinstance(error, (click.ClickException, KafkaError, MissingExtra, RecordError, OSError)):
        return 1
    return None


def in_one_line(error: Exception) -> str:
    """The error message for the user."""
    match error:
        case click.NoSuchCommand(ctx=click.Context() as ctx):
            text = unknown_command(error.command_name, ctx)
        case click.NoSuchOption(ctx=click.Context() as ctx):
            text = unknown_option(error, ctx)
        case click.MissingParameter(ctx=click.Context() as ctx):
            text = f"{error.format_message().rstrip('.')}. {usage(ctx)}"
        case click.ClickException():
            text = error.format_message()
        case OSError(filename=str(path), strerror=str(reason)):
            text = f"{path}: {reason}"
        case OSError(strerror=str(reason)):
            text = reason
        case _:
            text = str(error)
    return " ".join(text.split())


_SECTIONS = {
    "Commands": {  # a learner's. Programs that read the help look for this heading
        "lab": ["lab"],
        "broker": ["broker"],
        "local_cluster": ["cluster"],
        "topics_and_configs": ["topics", "offsets"],
        "produce": ["produce"],
        "consume_and_dump": ["consume", "dump-log"],
        "groups": ["groups"],
        "watch": ["watch"],
        "sim": ["sim"],
    },
    "To manage a cluster": {
        "storage": ["storage"],
        "topics_and_configs": ["configs", "quotas", "log-dirs"],
        "elect_and_reassign": ["quorum", "elect", "reassign"],
        "security": ["acls", "users"],
        "transactions": ["transactions"],
        "rehearse": ["rehearse"],
    },
    "To move data": {"connect": ["connect"], "mirror": ["mirror"], "rest": ["rest"]},
}
"""The headings of `--help`. Under each are files, with the commands that they define."""
_FILE_OF = {name: file for files in _SECTIONS.values() for file in files for name in files[file]}


class Commands(Group):
    """The commands in `_SECTIONS`; a file is imported when one of its commands is called."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(_FILE_OF)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return _load(cmd_name) if cmd_name in _FILE_OF else None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for heading, files in _SECTIONS.items():
            names = [name for file in files for name in files[file]]
            with formatter.section(heading):
                formatter.write_dl([(name, _load(name).get_short_help_str(80)) for name in names])


def _load(name: str) -> click.Command:
    module = import_module(f"minikafka.cli.{_FILE_OF[name]}")
    return cast(click.Command, getattr(module, name.replace("-", "_")))


@click.group(cls=Commands, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="minikafka")
def commands() -> None:
    """Apache Kafka in Python.

    `minikafka COMMAND --help` explains a command.
    """
