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
kill a node, watch the others, and restart it. In a terminal, type `kill 2` and `start 2` for that.
launch/serve.py describes how a broker shuts down.

With `--class 20`, every listener needs a password, and `--host` may then name an address that other
machines can reach (launch/classroom.py).

Each node's standard input is a pipe from this process, and the node stops cleanly when the pipe
closes (`--attached`). That needs no signal, so it also works on Windows, and if this process is
killed.
"""

from __future__ import annotations

import errno
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Address
from pathlib import Path
from queue import SimpleQueue
from threading import Thread
from typing import NamedTuple

import click

from minikafka.cli.common import settings, warn
from minikafka.engine.launch.child import start_child
from minikafka.engine.launch.classroom import NODE_LOGIN, SHARED, Classroom, write_private
from minikafka.engine.launch.node_config import DEFAULT_REPLICAS, HOST, properties
from minikafka.engine.runtime.system import command_line, error_text, on_stop_signals
from minikafka.support.extras import needs

PAUSE_S = 0.05
READY_WITHIN_S = 60.0
STOPPED_WITHIN_S = 30.0
LARGEST_PORT = (1 << 16) - 1
LARGEST_CLASS = 200
OWN_ADDRESS = "give the IPv4 address by which the participants reach this machine"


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
    "subsequent ports. With --class, each broker needs one more.",
)
@click.option(
    "--host",
    metavar="ADDRESS",
    default=HOST,
    show_default=True,
    help="The address of this machine at which clients connect. An address that other machines "
    "can reach needs --class.",
)
@click.option(
    "--class",
    "class_size",
    type=click.IntRange(min=1, max=LARGEST_CLASS),
    metavar="SIZE",
    help="Require passwords, and create users for a teacher and this many participants. Their "
    "logins are written to the folder `class` in the data directory.",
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
    host: str,
    class_size: int | None,
    data: Path,
    log_level: str,
    metrics_port: int | None,
    configs: tuple[tuple[str, str], ...],
) -> None:
    """Run a local cluster until SIGTERM or Ctrl-C.

    Each node is a process. Topics get 3 replicas by default, and acks=all needs 2 of them.
    While it runs in a terminal, type `kill 2` to kill node 2, and `start 2` to restart it.
    """
    if metrics_port is not None:
        with needs("--metrics-port", "metrics"):  # otherwise each node would fail on its own
            import prometheus_client  # noqa: F401
    host = own_address(host, is_secured=class_size is not None)
    ports, quorum = lay_out(count, controllers, dedicated, base_port)
    inside = {node: port + count + len(quorum) for node, port in ports.items() if class_size}
    hosts = dict.fromkeys(ports.values(), host)
    hosts |= dict.fromkeys([*quorum.values(), *inside.values()], HOST)
    check_ports(hosts)
    nodes = sorted(ports.keys() | quorum.keys())
    metrics = metrics_ports(nodes, metrics_port, list(hosts))
    room = Classroom(data, class_size, host, ports, inside) if class_size else None
    files = {node: data / str(node) / "server.properties" for node in nodes}
    texts = {}
    for node, file in files.items():
        logs, security = file.parent / "data", room.node_configs(node) if room else {}
        texts[file] = properties(node, ports, quorum, logs, dict(configs), host, inside, security)
    check_directory(data, texts)
    if room:
        room.write_files()
    for file, text in texts.items():
        if room:
            write_private(file, text)
        else:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
    if list(quorum) == [1]:
        format_only_controller(files[1])
    signals: list[int] = []
    on_stop_signals(lambda number, _: signals.append(number))
    running: dict[int, Node] = {}

    def launch(node: int) -> Node:
        return start(node, ports, quorum, files[node], log_level, metrics.get(node), host)

    try:
        for node in nodes:
            running[node] = launch(node)
        for each in list(running.values()):
            if wait_until_ready(running, each.address, signals):
                click.echo(each.line)
        if room and not signals:
            room.enrol()
        if room and not signals:  # Ctrl-C does not interrupt `enrol`
            introduce(room, host)
        if not signals:
            click.echo(f"cluster ready, data in {data}")
            sys.stdout.flush()
        watch(running, signals, launch)
    finally:
        stop([each for node, each in running.items() if node in ports])
        stop([each for node, each in running.items() if node not in ports])


def own_address(host: str, is_secured: bool) -> str:
    """The IPv4 address that --host names. `check_ports` finds out whether it is this machine's."""
    if ":" in host:
        raise click.UsageError(f"--host {host}: IPv6 and ports are not supported; {OWN_ADDRESS}")
    try:
        address = IPv4Address(socket.gethostbyname(host))
    except (OSError, UnicodeError):
        raise click.UsageError(f"--host {host}: this name is unknown; {OWN_ADDRESS}") from None
    if address.is_unspecified or address.is_multicast or address.is_reserved:
        raise click.UsageError(f"--host {host}: clients cannot connect to {address}; {OWN_ADDRESS}")
    if not (address.is_loopback or is_secured):
        raise click.UsageError(
            f"--host {host} would let everybody on the network read and delete everything; "
            "add --class SIZE, which requires passwords"
        )
    return str(address)


def introduce(room: Classroom, host: str) -> None:
    """Tell the teacher what to do next. The class may see this, so it has no password."""
    projector = command_line(["minikafka", "watch", "--command-config", str(room.teacher_file)])
    click.echo(
        f"{len(room.participants)} participants share the topic and the group `{SHARED}`\n"
        f"  give each one their lines from  {room.handout}\n"
        f"  for the projector, run          {projector}\n"
        "  passwords do not cross the network, but records do, and they are not encrypted"
    )
    if IPv4Address(host).is_loopback:
        click.echo(f"  only this machine can reach {host}; choose another address with --host")


def format_only_controller(file: Path) -> None:
    """Format node 1's directory so that the node does not start as a stand-alone broker."""
    from random import Random

    from minikafka.engine.broker.settings.cluster_file import membership_of
    from minikafka.engine.broker.storage.format import mark_as_member
    from minikafka.engine.broker.storage.identity import identify, is_alone
    from minikafka.engine.disk.files import RealFiles
    from minikafka.engine.properties import read_properties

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
    check_ports(dict.fromkeys(ports.values(), HOST), "--metrics-port")
    return ports


class Node(NamedTuple):
    """A node and its process. `also` shows its other addresses, and `command` restarts it."""

    name: str
    address: str
    also: str
    command: list[str]
    process: subprocess.Popen[bytes]

    @property
    def line(self) -> str:
        return f"{self.name}  pid {self.process.pid}  {self.address}{self.also}"


def start(
    node: int,
    ports: Mapping[int, int],
    quorum: Mapping[int, int],
    file: Path,
    log_level: str,
    metrics_port: int | None = None,
    host: str = HOST,
) -> Node:
    """Start a node's process."""
    words, also = command(file), ""
    if metrics_port is not None:
        words += ["--metrics", f"{HOST}:{metrics_port}"]
        also = f"  metrics http://{HOST}:{metrics_port}/metrics"
    options = "--log-level", log_level, "--attached"
    process = start_child("-m", *words, *options, stdout=subprocess.DEVNULL)
    if node not in ports:
        return Node(f"controller {node}", f"{HOST}:{quorum[node]}", also, words, process)
    if node in quorum:
        also = f"  controller {HOST}:{quorum[node]}{also}"
    return Node(f"broker {node}", f"{host}:{ports[node]}", also, words, process)


def command(file: Path) -> list[str]:
    """The command that runs the node with this config file."""
    data = str(file.parent.absolute() / "data")
    # In `log.dirs`, a comma separates directories, and cannot be escaped.
    return ["minikafka", "broker", "--config", str(file), *(["--data", data] * ("," in data))]


def voters(text: str) -> str:
    """The line that lists the voters."""
    return next((line for line in text.splitlines() if "quorum.voters" in line), "")


def check_ports(hosts: Mapping[int, str], option: str = "--base-port") -> None:
    """Fail if one of these ports is in use at its host. This runs before any process starts."""
    span = f"the cluster needs ports {min(hosts)} to {max(hosts)}"
    if max(hosts) > LARGEST_PORT:
        raise click.UsageError(f"{span}; choose a lower {option}")
    for port, host in hosts.items():
        try:
            socket.create_server((host, port)).close()
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL:
                raise click.UsageError(
                    f"--host {host}: this machine does not have that address; {OWN_ADDRESS}"
                ) from error
            raise click.ClickException(
                f"cannot listen on {host}:{port}: {error_text(error.errno or 0)}; {span}: "
                f"choose another {option}"
            ) from error


def check_directory(data: Path, texts: Mapping[Path, str]) -> None:
    """Reject config files that would open a secured cluster, or change its nodes or ports."""
    old = {file: file.read_text("latin-1") for file in data.glob("*/server.properties")}
    was_secured, is_secured = (NODE_LOGIN in "".join(each.values()) for each in (old, texts))
    if was_secured and not is_secured:
        raise click.ClickException(
            f"{data} holds a class's cluster, which needs passwords; start it with --class, or "
            "choose another directory with --data"
        )
    found, wanted = ({file: voters(text) for file, text in each.items()} for each in (old, texts))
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


def watch(running: dict[int, Node], signals: list[int], launch: Callable[[int], Node]) -> None:
    """Until a stop signal comes, report every process that exits, and obey typed commands."""
    nodes, typed = list(running), SimpleQueue[str]()
    # A pipe or a file may be meant for another program, such as the script that has started us.
    is_interactive = os.isatty(0) and os.isatty(1) and not signals
    if is_interactive:
        click.echo(f"type `kill {nodes[-1]}` or `start {nodes[-1]}` and Enter; Ctrl-C stops all")
        if hasattr(signal, "SIGTTIN"):  # it would suspend a background job that tries to read
            signal.signal(signal.SIGTTIN, signal.SIG_IGN)
        Thread(target=read_terminal, args=(typed,), daemon=True).start()
    while not signals:
        for number, node in list(running.items()):
            if node.process.poll() is not None:
                stop([running.pop(number)])  # closes its pipe
                start = f"start {number}" if is_interactive else command_line(node.command)
                warn(f"{node.name} {ended(node.process)}; start it again with `{start}`")
        if not (running or is_interactive):
            raise click.ClickException("all nodes have exited")
        if not typed.empty():
            obey(typed.get(), nodes, running, launch)
        time.sleep(PAUSE_S)


def read_terminal(typed: SimpleQueue[str]) -> None:
    """Pass on the typed lines. A background job cannot read, but may return to the foreground."""
    while True:
        with suppress(OSError):
            while data := os.read(0, 1024):  # `sys.stdin` would hold a lock when Python exits
                for line in data.decode(errors="replace").splitlines():
                    typed.put(line)
        time.sleep(4 * PAUSE_S)


def obey(
    line: str, nodes: Sequence[int], running: dict[int, Node], launch: Callable[[int], Node]
) -> None:
    """Carry out `kill N` or `start N`."""
    match line.lower().split():
        case ["kill" | "start" as verb, word] if word in map(str, nodes):
            number = int(word)
            if (verb == "kill") != (number in running):
                warn(f"node {number} is {'already' if number in running else 'not'} running")
            elif verb == "kill":
                running[number].process.kill()
                running[number].process.wait()
            else:
                running[number] = launch(number)
                click.echo(running[number].line)
        case [_, *_]:
            warn(f"type `kill N` or `start N`, with N from {nodes[0]} to {nodes[-1]}, or Ctrl-C")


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
