"""`minikafka cluster`: run a cluster on this machine, with one process per node.

      $ minikafka cluster --data DIR
      broker 1  pid 4711  127.0.0.1:9092  controller 127.0.0.1:9095
      broker 2  pid 4712  127.0.0.1:9093  controller 127.0.0.1:9096
      broker 3  pid 4713  127.0.0.1:9094  controller 127.0.0.1:9097

      $ minikafka cluster --data DIR --brokers 2 --controllers 1 --dedicated
      broker 1  pid 4711  127.0.0.1:9092
      broker 2  pid 4712  127.0.0.1:9093
      controller 3  pid 4713  127.0.0.1:9094

Each process runs a command such as `minikafka broker --config DIR/1/server.properties`. You can
kill a node, watch the others, and restart it by hand. launch/serve.py describes how a broker shuts
down.

Each node's standard input is a pipe from this process, and the node stops cleanly when the pipe
closes (`--attached`). That needs no signal, so it also works on Windows, and if this process is
killed.
"""

from __future__ import annotations

import signal
import socket
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import click

from minikafka.cli.common import settings, warn
from minikafka.launch.node_config import DEFAULT_REPLICAS, HOST, properties
from minikafka.runtime.system import OWN_GROUP, command_line, error_text, on_stop_signals

PAUSE_S = 0.05
READY_WITHIN_S = 60.0
STOPPED_WITHIN_S = 30.0
LARGEST_PORT = (1 << 16) - 1


@click.command()
@click.option(
    "--brokers",
    "count",
    type=click.IntRange(min=1),
    default=3,
    show_default=True,
    help="Number of brokers.",
)
@click.option(
    "--controllers",
    type=click.IntRange(min=1),
    help="Number of controllers: the first brokers are also controllers.  [default: 3, or all if "
    "there are fewer]",
)
@click.option("--dedicated", is_flag=True, help="Run the controllers as separate processes.")
@click.option(
    "--base-port",
    type=click.IntRange(min=1, max=LARGEST_PORT),
    default=9092,
    show_default=True,
    help="The port of the first broker. The other brokers and then the controllers use the "
    "subsequent ports.",
)
@click.option(
    "--data",
    type=click.Path(file_okay=False, path_type=Path),
    required=True,
    help="The data directory for all brokers, created if it does not exist.",
)
@click.option(
    "--log-level",
    type=click.Choice(["DEBUG", "INFO", "WARN", "ERROR"]),
    default="WARN",
    show_default=True,
    help="The brokers' log level. The log goes to standard error.",
)
@click.option(
    "--metrics-port",
    type=click.IntRange(min=1, max=LARGEST_PORT),
    help="Serve node 1's Prometheus metrics at this port, under /metrics. The other nodes use the "
    "subsequent ports.",
)
@settings
def cluster(
    count: int,
    controllers: int | None,
    dedicated: bool,
    base_port: int,
    data: Path,
    log_level: str,
    metrics_port: int | None,
    configs: tuple[tuple[str, str], ...],
) -> None:
    """Run a local cluster until SIGTERM or Ctrl-C.

    Each node is a process. Topics get 3 replicas by default, and acks=all needs 2 of them.
    """
    ports, quorum = lay_out(count, controllers, dedicated, base_port)
    check_ports([*ports.values(), *quorum.values()])
    nodes = sorted(ports.keys() | quorum.keys())
    metrics = metrics_ports(nodes, metrics_port, [*ports.values(), *quorum.values()])
    files = {node: data / str(node) / "server.properties" for node in nodes}
    try:
        texts = {
            node: properties(node, ports, quorum, files[node].parent / "data", dict(configs))
            for node in nodes
        }
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    check_directory(data, {files[node]: voters(texts[node]) for node in nodes})
    for node in nodes:
        files[node].parent.mkdir(parents=True, exist_ok=True)
        files[node].write_text(texts[node], encoding="utf-8")
    if list(quorum) == [1]:
        format_only_controller(files[1])
    signals: list[int] = []
    on_stop_signals(lambda number, _: signals.append(number))
    running: dict[int, Node] = {}
    try:
        for node in nodes:
            running[node] = start(node, ports, quorum, files[node], log_level, metrics.get(node))
        for each in list(running.values()):
            if wait_until_ready(running, each.address, signals):
                click.echo(f"{each.name}  pid {each.process.pid}  {each.address}{each.also}")
        if not signals:
            click.echo(f"cluster ready, data in {data}")
            sys.stdout.flush()
        watch(running, signals)
    finally:
        stop([each for node, each in running.items() if node in ports])
        stop([each for node, each in running.items() if node not in ports])


def format_only_controller(file: Path) -> None:
    """Format node 1's directory so that the node does not start as a stand-alone broker."""
    from random import Random

    from minikafka.broker.settings.cluster_file import membership_of
    from minikafka.broker.storage.format import mark_as_member
    from minikafka.broker.storage.identity import identify, is_alone
    from minikafka.disk.files import RealFiles
    from minikafka.properties import read_properties

    membership = membership_of(read_properties(file.read_bytes()), 1, is_member=True)
    files = RealFiles(str(file.parent / "data"))
    if membership is not None and not is_alone(files):
        identify(files, 1, Random(), membership.cluster_id)
        mark_as_member(files, membership.voters)
    files.close()


def lay_out(
    brokers: int, controllers: int | None, dedicated: bool, base_port: int
) -> tuple[dict[int, int], dict[int, int]]:
    """The broker ports and the controller ports, by node id."""
    if controllers is None:
        controllers = DEFAULT_REPLICAS if dedicated else min(brokers, DEFAULT_REPLICAS)
    if not dedicated and controllers > brokers:
        raise click.UsageError(
            f"{brokers} brokers allow at most {brokers} controllers, unless you use --dedicated"
        )
    first = brokers + 1 if dedicated else 1
    ports = {1 + index: base_port + index for index in range(brokers)}
    quorum = {first + index: base_port + brokers + index for index in range(controllers)}
    return ports, quorum


def metrics_ports(nodes: Sequence[int], first: int | None, taken: Sequence[int]) -> dict[int, int]:
    """The metrics ports by node id. Fails if one of them is not available."""
    if first is None:
        return {}
    ports = dict(enumerate(range(first, first + len(nodes)), nodes[0]))
    if shared := sorted({*ports.values()} & {*taken}):
        raise click.UsageError(f"a node uses port {shared[0]}; choose another --metrics-port")
    check_ports(list(ports.values()), "--metrics-port")
    return ports


class Node(NamedTuple):
    """A node and its process. `also` shows its other addresses, and `command` restarts it."""

    name: str
    address: str
    also: str
    command: list[str]
    process: subprocess.Popen[bytes]


def start(
    node: int,
    ports: Mapping[int, int],
    quorum: Mapping[int, int],
    file: Path,
    log_level: str,
    metrics_port: int | None = None,
) -> Node:
    """Start a node's process."""
    words, also = command(file), ""
    if metrics_port is not None:
        words += ["--metrics", f"{HOST}:{metrics_port}"]
        also = f"  metrics http://{HOST}:{metrics_port}/metrics"
    process = subprocess.Popen(
        [sys.executable, "-m", *words, "--log-level", log_level, "--attached"],
        stdin=subprocess.PIPE,  # nothing is ever written to it
        stdout=subprocess.DEVNULL,
        **OWN_GROUP,  # only `minikafka cluster` gets Ctrl-C; it stops nodes in order
    )
    if node not in ports:
        return Node(f"controller {node}", f"{HOST}:{quorum[node]}", also, words, process)
    if node in quorum:
        also = f"  controller {HOST}:{quorum[node]}{also}"
    return Node(f"broker {node}", f"{HOST}:{ports[node]}", also, words, process)


def command(file: Path) -> list[str]:
    """The command that runs the node with this config file."""
    data = str(file.parent.absolute() / "data")
    # In `log.dirs`, a comma separates directories, and cannot be escaped.
    return ["minikafka", "broker", "--config", str(file), *(["--data", data] * ("," in data))]


def voters(text: str) -> str:
    """The line that lists the voters."""
    return next((line for line in text.splitlines() if "quorum.voters" in line), "")


def check_ports(ports: list[int], option: str = "--base-port") -> None:
    """Fail if a port is in use. This runs before any process starts."""
    span = f"the cluster needs ports {ports[0]} to {ports[-1]}"
    if ports[-1] > LARGEST_PORT:
        raise click.UsageError(f"{span}; choose a lower {option}")
    for port in ports:
        try:
            socket.create_server((HOST, port)).close()
        except OSError as error:
            raise click.ClickException(
                f"cannot listen on {HOST}:{port}: {error_text(error.errno or 0)}; {span}: "
                f"choose another {option}"
            ) from error


def check_directory(data: Path, wanted: Mapping[Path, str]) -> None:
    """Reject a directory whose cluster has different nodes or ports, as these identify it."""
    found = {file: voters(file.read_text("latin-1")) for file in data.glob("*/server.properties")}
    if found and found != wanted:
        named = next(iter(found.values())) or "no controllers"
        raise click.ClickException(
            f"{data} holds a cluster of {len(found)} nodes with {named}; start it with the same "
            "--brokers, --controllers, --dedicated and --base-port, or choose another directory "
            "with --data"
        )


def wait_until_ready(running: Mapping[int, Node], address: str, signals: list[int]) -> bool:
    """Wait until the node at this address responds. Returns False if a stop signal comes first."""
    from minikafka.cli.reach import ask

    deadline = time.monotonic() + READY_WITHIN_S
    while not signals:
        for node in running.values():
            if node.process.poll() is not None:
                raise click.ClickException(
                    f"{node.name} {ended(node.process)}; see the lines above"
                )
        try:
            if ask(address, 1.0):
                return True
        except OSError:  # it is not listening yet, or is waiting for the other nodes
            pass
        if time.monotonic() > deadline:
            raise click.ClickException(f"no response from {address} within {READY_WITHIN_S:.0f} s")
        time.sleep(PAUSE_S)
    return False


def watch(running: dict[int, Node], signals: list[int]) -> None:
    """Wait for a stop signal, and report every process that exits in the meantime."""
    while not signals:
        for number, node in list(running.items()):
            if node.process.poll() is not None:
                del running[number]
                start = command_line(node.command)
                warn(f"{node.name} {ended(node.process)}; start it again with `{start}`")
        if not running:
            raise click.ClickException("all nodes have exited")
        time.sleep(PAUSE_S)


def ended(process: subprocess.Popen[bytes]) -> str:
    code = process.returncode
    return f"was killed by {signal.Signals(-code).name}" if code < 0 else f"exited with code {code}"


def stop(nodes: Sequence[Node]) -> None:
    """Stop these processes, and kill those that do not stop in time."""
    for node in nodes:
        assert node.process.stdin is not None
        node.process.stdin.close()
    deadline = time.monotonic() + STOPPED_WITHIN_S
    for node in nodes:
        try:
            node.process.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            warn(f"{node.name} did not stop within {STOPPED_WITHIN_S:.0f} s; killing it")
            node.process.kill()
            node.process.wait()
