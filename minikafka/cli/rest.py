"""`minikafka rest`: the REST proxy (web/rest.py)."""

from __future__ import annotations

import click

from minikafka.cli.common import Server, bootstrap_for
from minikafka.cli.connection_check import reach
from minikafka.cli.serving import allow_host, listen_option, run_until_stopped
from minikafka.engine.launch.credentials import Credentials
from minikafka.support.extras import needs


@click.command()
@bootstrap_for("producer", "consumer")
@listen_option(8082)
@allow_host
def rest(server: Server, listen: str, hosts: tuple[str, ...], credentials: Credentials) -> None:
    """Write and read records over HTTP, until SIGTERM or Ctrl-C.

    The API is version 2 of Confluent's REST Proxy. GET /openapi.json describes it.
    """
    with needs("this command", "rest"):
        from minikafka.cli.web.rest import OWN_CONFIGS, proxy

    for name, _ in click.get_current_context().params["command_property"]:
        if name.replace("_", ".") in OWN_CONFIGS:
            raise click.UsageError(f"{name} would have no effect, because the proxy sets it itself")

    def on_ready(url: str) -> None:
        click.echo(f"minikafka rest ready at {url}")

    reach(server)
    configs = server.properties
    run_until_stopped(lambda app: proxy(app, listen, on_ready, hosts, credentials, configs), server)
