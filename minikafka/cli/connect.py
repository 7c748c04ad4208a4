"""`minikafka connect`: a Connect worker (connect/worker.py) with its REST API (web/connect.py)."""

from __future__ import annotations

import json
import logging
import re
import socket
import sys
from functools import partial
from pathlib import Path
from typing import Any

import click

from minikafka.cli.common import bootstrap, settings
from minikafka.cli.reach import reach
from minikafka.cli.serving import allow_host, listen_option, needs, run_until_stopped
from minikafka.config import ConfigError
from minikafka.properties import read_properties

FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command()
@bootstrap
@listen_option(8083)
@allow_host
@click.option("--config", "file", type=FILE, help="A .properties file with worker settings.")
@settings
@click.option(
    "--plugin",
    "plugins",
    multiple=True,
    metavar="MODULE:CLASS",
    help="Your own connector class; can be repeated.",
)
@click.argument("files", nargs=-1, type=FILE, metavar="[CONNECTOR_FILE]...")
def connect(
    server: str,
    listen: str,
    hosts: tuple[str, ...],
    file: Path | None,
    configs: tuple[tuple[str, str], ...],
    plugins: tuple[str, ...],
    files: tuple[Path, ...],
) -> None:
    """Run a Kafka Connect worker, until SIGTERM or Ctrl-C.

    It creates or updates the connectors in the files, which are .properties or JSON.
    """
    with needs('pip install ".[connect]"'):
        from minikafka.connect import Worker
        from minikafka.web.connect import worker_with_api

    given = {**(read_settings(file) if file else {}), **dict(configs)}
    configured = given.pop("bootstrap.servers", server)
    source = click.get_current_context().get_parameter_source("server")
    server = configured if source is click.core.ParameterSource.DEFAULT else server
    # No other worker can have this address, so it identifies the worker after a restart.
    instance_id = re.sub(r"[^\w.]", "-", f"{socket.gethostname()}-{listen}", flags=re.ASCII)
    given.setdefault("group.instance.id", "" if listen.endswith(":0") else instance_id)
    if not re.fullmatch(r"(localhost|127\.[0-9.]+|\[?::1\]?):\d+", listen):
        given.setdefault("allowed.paths", "")
    connectors: dict[str, Any] = {}
    for path in files:
        found = read_settings(path)
        if "clusters" in found:
            raise ConfigError(f"{path} is for connect-mirror-maker; use `minikafka mirror FROM TO`")
        config = found["config"] if isinstance(found.get("config"), dict) else found
        name = str(found.get("name") or config.get("name") or path.stem)
        if connectors.setdefault(name, config) is not config:
            raise ConfigError(f"{path}: an earlier file also has the name {name}")
    if plugins:
        sys.path.append(str(Path.cwd()))
    worker = Worker(connectors, plugins=plugins, **given)

    def on_ready(url: str) -> None:
        paths = ", ".join(worker.settings.config.allowed_paths) or "no directory"
        click.echo(f"minikafka connect ready at {url} with files in {paths}")

    reach(server)
    logging.basicConfig(format="%(asctime)s %(message)s")
    logging.getLogger("minikafka.connect").setLevel(logging.INFO)
    program = partial(worker_with_api, worker=worker, listen=listen, on_ready=on_ready, hosts=hosts)
    run_until_stopped(program, server)


def read_settings(path: Path) -> dict[str, Any]:
    """Read a JSON object or a .properties file."""
    data = path.read_bytes()
    try:
        is_json = path.suffix == ".json" or data.lstrip(b"\xef\xbb\xbf \t\r\n").startswith(b"{")
        found = json.loads(data) if is_json else read_properties(data)
    except (ValueError, RecursionError) as error:
        text = re.sub("(?<=has no key): .*", "", str(error))  # the line may hold a password
        raise ConfigError(f"{path}: {text}") from None
    if not isinstance(found, dict):
        raise ConfigError(f"{path}: the JSON must be an object")
    return found
