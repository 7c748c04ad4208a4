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
"""

from __future__ import annotations

import errno
import os
import signal
import socket
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Address
from pathlib import Path
from queue import SimpleQueue
from threading import Thread

import click

from minikafka.cli.common import settings, warn
from minikafka.engine.launch.classroom import NODE_LOGIN, SHARED, Classroom, write_private
from minikafka.engine.launch.node_config import DEFAULT_REPLICAS, HOST, properties
from minikafka.engine.launch.processes import AttachedNode, node_command, stop_together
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

    def create(node: int) -> Node:
        command = node_command(files[node])
        notes = []
        if node in ports and node in quorum:
            notes.append(f"controller {HOST}:{quorum[node]}")
        if node in metrics:
            command += ["--metrics", f"{HOST}:{metrics[node]}"]
            notes.append(f"metrics http://{HOST}:{metrics[node]}/metrics")
        role = "broker" if node in ports else "controller"
        address = f"{host}:{ports[node]}" if node in ports else f"{HOST}:{quorum[node]}"
        return Node(f"{role} {node}", [address, *notes], command, log_level, signals)

    servers = {node: create(node) for node in nodes}
    try:
        for each in servers.values():
            each.launch()
        for each in servers.values():
            if not signals:
                each.wait_until_ready(servers.values(), READY_WITHIN_S)
            if not signals:
                click.echo(each.line)
        if room and not signals:
            room.enrol()
        if room and not signals:  # Ctrl-C does not interrupt `enrol`
            introduce(room, host)
        if not signals:
            click.echo(f"cluster ready, data in {data}")
            sys.stdout.flush()
        watch(servers, signals)
    finally:
        stop([each for node, each in servers.items() if node in ports])
        stop([each for node, each in servers.items() if node not in ports])


def own_address(host: str, is_secured: bool) -> str:
    """The IPv4 address that --host names. `check_ports` finds out whether it is this machine's."""
    if ":" in host:
        raise click.UsageError(f"--host {host}: IPv6 and ports are not supported; {OWN_ADDRESS}")
    try:
        address = IPv4Address(socket.gethostbyname(host))
    except OSError, UnicodeError:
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


class Node(AttachedNode):
    """A node that logs to the terminal. It answers requests at the first of its `addresses`."""

    def __init__(
        self,
        name: str,
        addresses: list[str],
        command: list[str],
        log_level: str,
        signals: list[int],
    ) -> None:
        super().__init__([*command, "--log-level", log_level])
        self.name = name
        self.addresses = addresses
        self.restart_command = command_line(command)
        self._signals = signals

    @property
    def line(self) -> str:
        return "  ".join([self.name, f"pid {self.pid}", *self.addresses])

    def is_ready(self) -> bool:
        """A stop signal also ends the wait."""
        from minikafka.cli.connection_check import ask

        try:
            return bool(self._signals or ask(self.addresses[0], 1.0))
        except OSError:  # it is not listening yet, or is waiting for the other nodes
            return False

    def failure(self) -> Exception:
        if self.exit_code is None:
            text = f"no response from {self.addresses[0]} within {READY_WITHIN_S:.0f} s"
        else:
            text = f"{self.name} {ended(self.exit_code)}; see the lines above"
        return click.ClickException(text)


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


def watch(nodes: Mapping[int, Node], signals: list[int]) -> None:
    """Until a stop signal comes, report every process that exits, and obey typed commands."""
    typed = SimpleQueue[str]()
    # A pipe or a file may be meant for another program, such as the script that has started us.
    is_interactive = os.isatty(0) and os.isatty(1) and not signals
    if is_interactive:
        click.echo(f"type `kill {max(nodes)}` or `start {max(nodes)}` and Enter; Ctrl-C stops all")
        if hasattr(signal, "SIGTTIN"):  # it would suspend a background job that tries to read
            signal.signal(signal.SIGTTIN, signal.SIG_IGN)
        Thread(target=read_terminal, args=(typed,), daemon=True).start()
    while not signals:
        for number, node in nodes.items():
            if node.process is not None and node.exit_code is not None:
                start = f"start {number}" if is_interactive else node.restart_command
                warn(f"{node.name} {ended(node.exit_code)}; start it again with `{start}`")
                node.kill()  # closes its pipe
        if not (is_interactive or any(node.process for node in nodes.values())):
            raise click.ClickException("all nodes have exited")
        if not typed.empty():
            obey(typed.get(), nodes)
        time.sleep(PAUSE_S)


def read_terminal(typed: SimpleQueue[str]) -> None:
    """Pass on the typed lines. A background job cannot read, but may return to the foreground."""
    while True:
        with suppress(OSError):
            while data := os.read(0, 1024):  # `sys.stdin` would hold a lock when Python exits
                for line in data.decode(errors="replace").splitlines():
                    typed.put(line)
        time.sleep(4 * PAUSE_S)


def obey(line: str, nodes: Mapping[int, Node]) -> None:
    """Carry out `kill N` or `start N`."""
    match line.lower().split():
        case ["kill" | "start" as verb, word] if word in map(str, nodes):
            node = nodes[int(word)]
            if verb == "kill" and node.process is not None:
                node.process.kill()  # `watch` reports its end
                node.process.wait()
            elif verb == "start" and node.process is None:
                node.launch()
                click.echo(node.line)
            else:
                warn(f"node {word} is {'already' if node.process else 'not'} running")
        case [_, *_]:
            warn(f"type `kill N` or `start N`, with N from {min(nodes)} to {max(nodes)}, or Ctrl-C")


def ended(code: int) -> str:
    return f"was killed by {signal.Signals(-code).name}" if code < 0 else f"exited with code {code}"


def stop(nodes: Sequence[Node]) -> None:
    for node in stop_together(nodes, STOPPED_WITHIN_S):
        warn(f"{node.name} did not stop within {STOPPED_WITHIN_S:.0f} s; killing it")
