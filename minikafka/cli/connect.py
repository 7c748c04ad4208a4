"""`minikafka connect`: a Connect worker (connect/worker.py) with its REST API (web/connect.py)."""

from __future__ import annotations

import logging
import re
import socket
import sys
from pathlib import Path
from typing import Any
from zlib import crc32

import click

from minikafka.cli.common import (
    FILE,
    Addresses,
    Server,
    bootstrap,
    overridden,
    read_settings,
    settings,
)
from minikafka.cli.connection_check import reach
from minikafka.cli.serving import allow_host, listen_option, run_until_stopped
from minikafka.engine.config import ConfigError
from minikafka.engine.launch.credentials import Credentials, is_loopback
from minikafka.support.extras import needs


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
@click.argument("files", nargs=-1, type=FILE, metavar="[WORKER_FILE] [CONNECTOR_FILE]...")
def connect(
    server: Server,
    listen: str,
    hosts: tuple[str, ...],
    credentials: Credentials,
    file: Path | None,
    configs: tuple[tuple[str, str], ...],
    plugins: tuple[str, ...],
    files: tuple[Path, ...],
) -> None:
    """Run a Kafka Connect worker, until SIGTERM or Ctrl-C.

    It creates or updates the connectors in the files, which are .properties or JSON. As with
    Kafka's connect-standalone, the first file may hold the worker's settings instead. The worker
    then runs only the connectors that follow.

    Such a standalone worker forgets the connectors from its REST API when it stops. It keeps
    offsets in the usual topic, so two hosts need different names for their connectors.

    The worker is not standalone if its file has a group.id and no offset.storage.file.filename.
    With --config, it is standalone only if that file has the second setting and not the first.
    """
    with needs("this command", "connect"):
        from minikafka.cli.web.connect import worker_with_api
        from minikafka.connect import Worker

    has_worker_file = bool(files) and file is None and _is_for_worker(read_settings(files[0]))
    if has_worker_file:
        file, files = files[0], files[1:]
    given = overridden(read_settings(file) if file else {}, configs)
    connectors = _read_connectors(files)
    has_offset_file, has_group = "offset.storage.file.filename" in given, "group.id" in given
    if has_worker_file:
        is_standalone = has_offset_file or not has_group
    else:
        is_standalone = has_offset_file and not has_group and bool(connectors)
    if is_standalone:
        given = _alone(given, connectors)
    configured = given.pop("bootstrap.servers", server.address)
    if click.get_current_context().params["address"] is None:
        server.address = Addresses().convert(str(configured), None, None)
    # No other worker can have this address, so it identifies the worker after a restart.
    instance_id = re.sub(r"[^\w.]", "-", f"{socket.gethostname()}-{listen}", flags=re.ASCII)
    given.setdefault("group.instance.id", "" if listen.endswith(":0") else instance_id)
    if not is_loopback(listen.rpartition(":")[0]):
        given.setdefault("allowed.paths", "")
    if plugins:
        sys.path.append(str(Path.cwd()))
    worker = Worker(connectors, plugins=plugins, **given)
    worker.is_standalone = is_standalone

    def on_ready(url: str) -> None:
        paths = ", ".join(worker.settings.config.allowed_paths) or "no directory"
        click.echo(f"minikafka connect ready at {url} with files in {paths}")

    server.override(worker.settings.security)
    reach(server)
    logging.basicConfig(format="%(asctime)s %(message)s")
    logging.getLogger("minikafka.connect").setLevel(logging.INFO)
    run_until_stopped(
        lambda app: worker_with_api(app, worker, listen, on_ready, hosts, credentials), server
    )


def _is_for_worker(found: dict[str, Any]) -> bool:
    signs = {"bootstrap.servers", "group.id", "offset.storage.file.filename"}
    return bool(found.keys() & signs) and not found.keys() & {"connector.class", "clusters"}


def _read_connectors(files: tuple[Path, ...]) -> dict[str, Any]:
    connectors: dict[str, Any] = {}
    for path in files:
        found = read_settings(path)
        if "clusters" in found and "connector.class" not in found:
            raise ConfigError(f"{path} is for connect-mirror-maker; use `minikafka mirror FROM TO`")
        if _is_for_worker(found):
            raise ConfigError(f"{path} has a worker's settings; name one such file, and first")
        config = found["config"] if isinstance(found.get("config"), dict) else found
        name = str(found.get("name") or config.get("name") or path.stem)
        if connectors.setdefault(name, config) is not config:
            raise ConfigError(f"{path}: an earlier file also has the name {name}")
    return connectors


def _alone(given: dict[str, Any], connectors: dict[str, Any]) -> dict[str, Any]:
    """The settings of a standalone worker. It has its own group, so it cannot affect another one.

    Only the offset topic is the usual one, so a connector continues whichever way it is started.
    """
    from minikafka.connect.settings import WorkerConfig

    usual = WorkerConfig.of({k: v for k, v in given.items() if k in WorkerConfig.TABLE})
    parts = socket.gethostname(), usual.offset_storage_topic, *sorted(connectors)
    group = f"connect-standalone-{crc32('/'.join(parts).encode(errors='replace')):08x}"
    return given | {
        "group.id": group,
        "group.instance.id": "standalone",
        "config.storage.topic": f"{group}-configs",
        "status.storage.topic": f"{group}-status",
        "status.storage.partitions": 1,
        "offset.storage.topic": usual.offset_storage_topic,
    }
