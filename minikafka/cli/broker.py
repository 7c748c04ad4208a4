"""`minikafka broker`: run a broker."""

from __future__ import annotations

import gc
import os
from typing import IO, Any

import click

from minikafka.cli.common import DEFAULT_ADDRESS, Address, settings, warn

OPTIONS = {
    "node.id": "--node-id",
    "broker.id": "--node-id",
    "log.dirs": "--data",
    "log.dir": "--data",
}
"""The settings that have their own option."""

CLUSTER_SETTINGS = {"controller.quorum.voters", "process.roles"}
"""A cluster node's config file has at least one of these settings."""


@click.command()
@click.option(
    "--config",
    "file",
    type=click.File("rb"),
    help="A server.properties file, as in Apache Kafka. Other options override it.",
)
@click.option("--node-id", type=click.IntRange(min=0), help="The broker's id.  [default: 1]")
@click.option(
    "--listen",
    type=Address(),
    multiple=True,
    help="An address to listen on; can be repeated. Port 0 picks a free port; host 0.0.0.0 means "
    "all interfaces on this machine.  [default: 127.0.0.1:9092]",
)
@click.option(
    "--data",
    type=click.Path(file_okay=False),
    help="The directory for the broker's files, created if it does not exist. Required without "
    "--config.",
)
@click.option(
    "--log",
    "form",
    type=click.Choice(["text", "json"]),
    default="text",
    show_default=True,
    help="The log format. The log goes to standard error.",
)
@click.option(
    "--log-level",
    type=click.Choice(["DEBUG", "INFO", "WARN", "ERROR"]),
    default="INFO",
    show_default=True,
    help="The log level. `minikafka configs alter logger ID` changes it while the broker runs.",
)
@click.option(
    "--metrics",
    type=Address(),
    help="Serve Prometheus metrics at this address, under /metrics. Port 0 picks a free port.",
)
@click.option(
    "--attached",
    is_flag=True,
    help="Stop when standard input is closed, for example because the parent process has exited.",
)
@settings
def broker(
    file: IO[bytes] | None,
    node_id: int | None,
    listen: tuple[str, ...],
    data: str | None,
    form: str,
    log_level: str,
    metrics: str | None,
    attached: bool,
    configs: tuple[tuple[str, str], ...],
) -> None:
    """Run a broker until SIGTERM or Ctrl-C.

    If the --config file describes a controller, run a controller.
    """
    gc.disable()  # scanning modules frees nothing and takes a tenth of the startup time
    from minikafka.engine.broker.settings.config import BrokerConfig
    from minikafka.engine.broker.settings.file import likely_mistakes, open_listeners, read_file
    from minikafka.engine.broker.settings.listeners import PROTOCOL_MAP, check_unsecured
    from minikafka.engine.launch.serve import run_broker
    from minikafka.engine.properties import read_properties
    from minikafka.engine.runtime.accepting import CannotListen
    from minikafka.engine.runtime.journal import FORMS, log_event, show_on_stderr
    from minikafka.support.loggers import Level, Loggers

    gc.freeze()
    gc.enable()
    for name, value in configs:
        if name in OPTIONS:
            raise click.UsageError(f"{name} = {value}: use {OPTIONS[name]} instead")
    if listen and "listeners" in dict(configs):
        raise click.UsageError("use either --listen or --set listeners=…, not both")
    given: dict[str, Any] = {}
    without_effect: list[str] = []
    written: dict[str, str] = {}
    if file is not None or configs:
        source = file.read() if file is not None else b""
        found, without_effect = read_file(source, dict(configs))
        written = {**read_properties(source), **dict(configs)}
        given.update(found)
        for mistake in likely_mistakes(written | found):
            warn(mistake)
        if "listeners" in dict(configs) and "advertised.listeners" in written.keys() - dict(
            configs
        ):
            warn(f"--set listeners keeps advertised.listeners = {written['advertised.listeners']}")
    if node_id is not None:
        given["node.id"] = node_id
    if data is not None:
        given["log.dirs"] = [data]
    if listen and "listeners" in given:
        check_unsecured(given["listeners"], given.get(PROTOCOL_MAP, ""), "--listen")
    if listen and "advertised.listeners" not in dict(configs):
        given.pop("advertised.listeners", None)  # they belong to the replaced listeners
    if listen or "listeners" not in given:
        first, *others = dict.fromkeys(listen or [DEFAULT_ADDRESS])
        more = {f"PLAINTEXT_{number}": address for number, address in enumerate(others, 2)}
        named = {"PLAINTEXT": first, **more}
        given["listeners"] = ",".join(f"{name}://{address}" for name, address in named.items())
        if more:
            protocols = [given.get(PROTOCOL_MAP), *(f"{name}:PLAINTEXT" for name in more)]
            given[PROTOCOL_MAP] = ",".join(filter(None, protocols))
    membership, role = None, "broker"
    is_in_cluster = bool(written.keys() & CLUSTER_SETTINGS)
    if is_in_cluster:
        from minikafka.engine.broker.settings import cluster_file
        from minikafka.engine.broker.storage.identity import METADATA_DIRECTORY
        from minikafka.engine.raft.quorum_state import FILE as QUORUM_STATE

        if cluster_file.is_only_controller(written):
            role = "controller"
        if len(listen) > 1 and role == "controller":
            raise click.UsageError("a controller takes one --listen; for more, set listeners")
        if listen:
            written = cluster_file.with_listeners(written, given["listeners"])
            if role == "controller":
                given["listeners"] = written["listeners"]
    config = BrokerConfig.of(given).replace(
        without_effect={name: written[name] for name in without_effect if name in written}
    )
    if "log.dirs" not in given and file is None:  # with a file, Kafka's default applies
        raise click.UsageError("specify a directory for the broker's files: --data DIR")
    (data,), listeners = config.log_dirs, config.every_listener
    if is_in_cluster:
        is_member = os.path.exists(os.path.join(data, METADATA_DIRECTORY, QUORUM_STATE))
        membership = cluster_file.membership_of(written, config.node_id, is_member=is_member)
        if membership is not None and (
            is_member or not (membership.is_alone and membership.is_broker)
        ):
            without_effect = [name for name in without_effect if name not in cluster_file.USED]
            listeners += membership.listeners
    node_id = config.node_id
    opened = dict.fromkeys(f"{name}://{at.host}:{at.port}" for name, at, _ in listeners)
    for mistake in open_listeners(written | {"listeners": ",".join(opened)}):
        warn(mistake)

    metrics_at: list[str] = []

    def on_ready(address: str) -> None:
        more = "".join(f"\nmetrics at http://{each}/metrics" for each in metrics_at)
        click.echo(f"minikafka {role} {node_id} ready at {address}, data in {data}{more}")

    try:
        show_on_stderr(FORMS[form])
        event = "settings_without_effect"
        if without_effect and event not in Loggers(Level[log_level]).unwanted:
            log_event(f"broker-{node_id}", event, {"settings": ", ".join(without_effect)})
        level, on_metrics = Level[log_level], metrics_at.append
        run_broker(config, None, data, on_ready, level, metrics, membership, attached, on_metrics)
    except BlockingIOError as error:
        raise click.ClickException(
            f"another broker is using {data}; stop it or choose another directory with --data"
        ) from error
    except CannotListen as error:
        options = "--listen"
        if "listeners" in dict(configs):
            options = "--set listeners=…"
        elif file is not None and not listen:
            options = f"listeners in {file.name}"
        if metrics:
            options += " or --metrics"
        raise click.ClickException(
            f"{error}; choose another address with {options} (port 0 picks a free one)"
        ) from error
