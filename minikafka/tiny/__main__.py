"""Starts tiny brokers as processes on this machine: `python -m minikafka.tiny`.

This is the only file of the folder that uses the engine, for its sockets and files.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from io import TextIOWrapper
from pathlib import Path
from subprocess import Popen
from tempfile import TemporaryDirectory
from threading import Thread

import click

from minikafka.engine.disk.files import RealFiles
from minikafka.engine.launch.child import start_child
from minikafka.engine.runtime.journal import as_text, show_on_stderr
from minikafka.engine.runtime.system import command_line, on_stop_signals, raise_descriptor_limit
from minikafka.engine.runtime.tcp import Driver
from minikafka.record.errors import CorruptBatch
from minikafka.tiny import PARTS, Broker, Config

HOST = "127.0.0.1"


@click.command()
@click.option("--brokers", type=click.IntRange(1, 9), default=3, show_default=True)
@click.option(
    "--port",
    type=click.IntRange(1, 65_526),
    default=9092,
    show_default=True,
    help="The port of broker 1. The others have the next ones.",
)
@click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    help="Keep the logs in this directory.  [default: a temporary one]",
)
@click.option(
    "--node",
    type=click.IntRange(min=1),
    help="Run only this broker, for example to restart it.",
)
@click.option("--attached", is_flag=True, hidden=True)
def main(brokers: int, port: int, data: Path | None, node: int | None, attached: bool) -> None:
    """Run a cluster of tiny brokers until Ctrl-C.

    By default, a topic has up to three replicas. acks=all waits for all that are in sync, and is
    refused unless a majority is.
    """
    if isinstance(sys.stdout, TextIOWrapper):
        # Show each line at once, and escape the characters that the output's encoding lacks.
        encoding = "utf-8" if attached else sys.stdout.encoding
        sys.stdout.reconfigure(encoding=encoding, errors="backslashreplace", line_buffering=True)
    addresses = [f"{HOST}:{port + number}" for number in range(brokers)]
    try:
        if data is not None:
            check_folder(data, brokers)
        if node is None:
            run_cluster(addresses, port, data)
        elif data is None or node > brokers:
            raise click.UsageError(f"--node needs --data, and must be from 1 to {brokers}")
        else:
            run_broker(node, addresses, data, is_attached=attached)
    except OSError as error:
        raise click.ClickException(str(error)) from error
    except CorruptBatch as error:
        raise click.ClickException(f"a log in {data} is damaged: {error}") from error


def check_folder(data: Path, broker_count: int) -> None:
    """Raise OSError if the folder holds the data of another cluster. This writes nothing."""
    broker_folders = sorted(data.glob("broker-*"))
    broker_folders += sorted(data.glob("[0-9]*/data"))  # `minikafka cluster` has 1/data, and so on
    for folder in [data, *broker_folders]:
        if (folder / "meta.properties").exists():  # a tiny broker never writes this file
            raise OSError(
                f"{folder} belongs to minikafka's engine or to Apache Kafka, and tiny brokers "
                "would damage it; use another folder for --data"
            )
    for file in sorted(data.glob("broker-*/brokers")):
        stored = file.read_bytes().strip()
        if not stored.isdigit():
            raise OSError(f"{file} is damaged; write the number of brokers into it")
        count = int(stored)
        if count != broker_count:  # another majority would forget decisions
            raise OSError(
                f"{file} says that this cluster has {count} brokers; use --brokers {count}, or "
                "correct that file if it is damaged"
            )


def run_cluster(addresses: list[str], port: int, data: Path | None) -> None:
    """Start a process for each broker, and wait until Ctrl-C, or until all of them have ended."""
    on_stop_signals(lambda *_: sys.exit())
    with ExitStack() as stack:
        if data is None:
            data = Path(stack.enter_context(TemporaryDirectory(prefix="minikafka-tiny-")))
        options = [f"--brokers={len(addresses)}", f"--port={port}", f"--data={data}"]
        children = []
        for node, address in enumerate(addresses, 1):
            child = stack.enter_context(broker_process(node, options))
            click.echo(f"broker {node} is process {child.pid}, at {address}")
            children.append(child)
        click.echo(f"To restart one: python -m {__package__} {command_line(options)} --node=N")
        click.echo(f"bootstrap.servers={','.join(addresses)}")
        # In this loop, a signal must not raise an exception, which could leave `poll` locked.
        signals: list[int] = []
        on_stop_signals(lambda number, _: signals.append(number))
        while not signals and any(child.poll() is None for child in children):
            time.sleep(0.1)  # on Windows, Ctrl-C does not interrupt `wait`
        on_stop_signals(lambda *_: sys.exit())  # a second signal interrupts the shutdown
        if not signals and any(child.returncode != 0 for child in children):
            sys.exit(1)


@contextmanager
def broker_process(node: int, options: list[str]) -> Iterator[Popen[str]]:
    """Run a broker in another process, and pass on what it prints.

    The broker ends when its standard input does, so it never outlives this process.
    """
    command = ["-m", f"{__package__}", *options, f"--node={node}", "--attached"]
    with start_child(*command, encoding="utf-8", errors="replace") as child:
        assert child.stdin is not None and child.stdout is not None
        for line in child.stdout:
            printed, announcement, _ = line.partition(f"broker {node} listens at ")
            click.echo(printed, nl=False)
            if announcement:
                break
        else:
            sys.exit(1)  # the broker has ended, and has said why
        printer = Thread(target=pass_on, args=[child.stdout])
        printer.start()
        try:
            yield child
        finally:
            child.stdin.close()
            printer.join()


def pass_on(lines: Iterable[str]) -> None:
    """Print a broker's output. If nobody read it, its pipe would fill, and it would freeze."""
    for line in lines:
        with suppress(OSError):  # this process's own reader has gone
            click.echo(line, nl=False)


def run_broker(node: int, addresses: list[str], data: Path, is_attached: bool) -> None:
    """Run one broker in this process."""
    broker_count = len(addresses)
    files = RealFiles(str(data / f"broker-{node}"))
    files.lock()
    if not files.exists("brokers"):
        files.replace("brokers", str(broker_count).encode())  # for `check_folder`
    copies = min(3, broker_count)
    majority = copies // 2 + 1
    config = Config(default_replication_factor=copies, min_insync_replicas=majority)
    broker = Broker(node, addresses, config, PARTS)
    driver = Driver(broker, files, trace=None)
    port = addresses[node - 1].removeprefix(f"{HOST}:")
    driver.listen(HOST, int(port))
    raise_descriptor_limit()
    show_on_stderr(as_text)
    on_stop_signals(lambda *_: driver.stop())
    driver.start()
    click.echo(f"broker {node} listens at {driver.address}")
    if is_attached:
        Thread(target=stop_at_end_of_input, args=[driver], daemon=True).start()
    driver.run()


def stop_at_end_of_input(driver: Driver) -> None:
    """Stop the broker when the process that has started it ends."""
    with suppress(OSError):
        while os.read(0, 4_096):
            pass
    driver.stop()


if __name__ == "__main__":
    main()
