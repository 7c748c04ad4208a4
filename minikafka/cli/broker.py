"""`minikafka broker`: run a broker."""

from __future__ import annotations

import gc
from typing import IO

import click

from minikafka.cli.common import Address, settings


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
    from minikafka.cli.broker_settings import node_setup
    from minikafka.engine.launch.serve import run_broker
    from minikafka.engine.runtime.accepting import CannotListen
    from minikafka.engine.runtime.journal import FORMS, log_event, show_on_stderr
    from minikafka.support.loggers import Level, Loggers

    gc.freeze()
    gc.enable()
    overrides, level = dict(configs), Level[log_level]
    config, without_effect, role, membership = node_setup(file, overrides, node_id, data, listen)
    (data,), node_id = config.log_dirs, config.node_id
    metrics_at: list[str] = []

    def on_ready(address: str) -> None:
        more = "".join(f"\nmetrics at http://{each}/metrics" for each in metrics_at)
        click.echo(f"minikafka {role} {node_id} ready at {address}, data in {data}{more}")

    show_on_stderr(FORMS[form])
    event = "settings_without_effect"
    if without_effect and event not in Loggers(level).unwanted:
        log_event(f"broker-{node_id}", event, {"settings": ", ".join(without_effect)})
    on_metrics = metrics_at.append
    try:
        run_broker(config, None, data, on_ready, level, metrics, membership, attached, on_metrics)
    except BlockingIOError as error:
        raise click.ClickException(
            f"another broker is using {data}; stop it or choose another directory with --data"
        ) from error
    except CannotListen as error:
        options = listener_source(file, overrides, listen) + (" or --metrics" if metrics else "")
        raise click.ClickException(
            f"{error}; choose another address with {options} (port 0 picks a free one)"
        ) from error


def listener_source(
    file: IO[bytes] | None, overrides: dict[str, str], listen: tuple[str, ...]
) -> str:
    """The option or the file in which the user can change the listeners."""
    if "listeners" in overrides:
        return "--set listeners=…"
    return f"listeners in {file.name}" if file is not None and not listen else "--listen"
