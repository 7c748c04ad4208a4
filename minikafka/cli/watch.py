"""`minikafka watch`: a live picture of a cluster, as a web page (watch/, web/watch.py)."""

from __future__ import annotations

import click

from minikafka.cli.common import Server, bootstrap
from minikafka.cli.connection_check import reach
from minikafka.cli.serving import allow_host, listen_option, run_until_stopped
from minikafka.engine.launch.credentials import Credentials
from minikafka.support.extras import needs


@click.command()
@bootstrap
@listen_option(8090)
@allow_host
def watch(server: Server, listen: str, hosts: tuple[str, ...], credentials: Credentials) -> None:
    """Show a cluster live in a web page, until SIGTERM or Ctrl-C.

    The page shows alarms, the quorum, leaders, ISRs, offsets, groups and lag, and keeps the last
    five minutes. The command only reads, and works with Apache Kafka too.
    """
    with needs("this command", "rest"):
        from minikafka.cli.web.server import serve
        from minikafka.cli.web.watch import routes
    from minikafka.engine.watch.watcher import Watcher
    from minikafka.viz.render.javascript import module, style_sheet
    from minikafka.viz.render.page import page_of

    def on_ready(url: str) -> None:
        click.echo(f"minikafka watch ready at {url}")

    reach(server)
    state = {"title": "minikafka watch", "settings": f"`{server.address}`", "source": "view"}
    code, styles = module("cluster_watch"), style_sheet("cluster_watch")
    page = page_of(code, styles, {**state, "more": True}, "minikafka watch")
    with Watcher(server.configs()) as watcher:
        watcher.view()  # fails if the login does
        pages = routes(watcher, page)
        run_until_stopped(lambda app: serve(pages, listen, on_ready, hosts, credentials), server)
