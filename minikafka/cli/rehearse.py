"""`minikafka rehearse`: fail each broker and each rack in a simulated copy of a cluster."""

from __future__ import annotations

import json
from math import inf
from pathlib import Path

import click

from minikafka.cli.common import Server, as_json, bootstrap, progress, settings, warn
from minikafka.cli.connection_check import reach

File = click.Path(dir_okay=False, path_type=Path)


@click.command()
@click.argument("snapshot", required=False, type=File)
@bootstrap
@click.option("--topics", metavar="NAME,…", default="", help="Rehearse only these topics.")
@click.option("--save", type=File, help="Write the cluster's snapshot to this file, and stop.")
@click.option("--open", "case", metavar="CASE", help="Show a case, such as rack-a, in the theatre.")
@as_json
@settings
@click.pass_context
def rehearse(
    ctx: click.Context,
    snapshot: Path | None,
    server: Server,
    topics: str,
    save: Path | None,
    case: str | None,
    json_: bool,
    configs: tuple[tuple[str, str], ...],
) -> None:
    """Find out what each broker's or rack's failure would do.

    The failures happen in a simulated copy of the cluster, or of a saved SNAPSHOT. The real cluster
    is only read. The exit code is 1 if a weakness is found.
    """
    from minikafka.engine.admin import Admin
    from minikafka.engine.client.config import TOOL_TIMEOUTS
    from minikafka.lab.experiments import rehearsal
    from minikafka.simulator.snapshot import Snapshot

    names = [name.strip() for name in topics.split(",") if name.strip()]
    if case is not None:
        import minikafka.viz.notebook  # noqa: F401 (it says what to install, before the long work)
    if snapshot is None:
        server.override(configs)
        reach(server)
        with Admin(TOOL_TIMEOUTS | server.configs(overrides=configs)) as admin:
            layout = Snapshot.of(admin, names)
    elif ctx.get_parameter_source("address") is click.core.ParameterSource.COMMANDLINE:
        raise click.UsageError("give a snapshot or -b, not both")
    else:
        layout = Snapshot.of(snapshot, names)
    if save is not None:
        layout.save(save)
        return
    if case is not None:
        _open(rehearsal.rehearse_case(layout, case).theatre())
        return
    with progress("rehearsing", len(rehearsal.failures(layout))) as advance:
        result = rehearsal.rehearse(layout, on_case=advance)
    if not json_:
        click.echo(repr(result))
    for each in result.cases if json_ else ():
        outcomes = {
            topic: {key: None if value == inf else value for key, value in it._asdict().items()}
            for topic, it in each.outcomes.items()
        }
        findings = [finding._asdict() for finding in each.findings]
        click.echo(json.dumps({"case": each.name, "topics": outcomes, "findings": findings}))
    if json_ and result.risks:
        findings = [finding._asdict() for finding in result.risks]
        click.echo(json.dumps({"case": "a second fault", "topics": {}, "findings": findings}))
    if result.findings:
        if not json_:
            warn("add --open CASE to watch a case in the theatre")
        ctx.exit(1)


def _open(theatre: object) -> None:
    from tempfile import NamedTemporaryFile

    from minikafka.viz.render.page import page

    with NamedTemporaryFile(
        "w", encoding="utf-8", prefix="rehearsal-", suffix=".html", delete=False
    ) as file:
        file.write(page(theatre))  # type: ignore[arg-type]
    click.echo(file.name)
    click.launch(Path(file.name).as_uri())
