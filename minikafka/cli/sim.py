"""`minikafka sim`: run a scenario in the simulator."""

from __future__ import annotations

import json
import sys
from typing import IO

import click

from minikafka.cli.common import (
    as_json,
    in_words,
)


@click.command()
@click.argument("scenario", required=False)
@click.option("--list", "list_", is_flag=True, help="List the scenarios.")
@click.option("--seed", type=int, default=7, show_default=True, help="Seed for all random choices.")
@click.option(
    "--trace", type=click.File("w", "utf-8"), help="Write all events to this file, as JSON."
)
@as_json
def sim(
    scenario: str | None,
    list_: bool,
    seed: int,
    trace: IO[str] | None,
    json_: bool,
) -> None:
    """Run a scenario in the simulator.

    The same seed gives the same run, event for event.
    """
    from minikafka.lab.experiments import scenarios

    if list_:
        for name in scenarios.SCENARIOS:
            about = scenarios.describe(name)
            text = f"{name:12}  {about}" if sys.stdout.isatty() else name  # a script gets the names
            click.echo(json.dumps({"scenario": name, "description": about}) if json_ else text)
        return
    if scenario not in scenarios.SCENARIOS:
        names = ", ".join(scenarios.SCENARIOS)
        wrong = f"unknown scenario {scenario}" if scenario else "specify a scenario"
        raise click.UsageError(f"{wrong}; choose from: {names}")
    try:
        world = scenarios.run(scenario, seed)
    except AssertionError as error:
        replay = f"minikafka sim {scenario} --seed {seed}"
        why = f": {error}" if str(error) else ""
        raise click.ClickException(f"a check failed{why}; replay with: {replay}") from error
    if trace is not None and world.trace is not None:
        trace.writelines(f"{line}\n" for line in world.trace.lines())
    row = {"scenario": scenario, "seed": seed, "virtual_ms": world.now / 1000}
    row["events"] = len(world.trace or ())
    click.echo(
        json.dumps(row) if json_ else in_words(row),
        err=trace is not None and trace.name == "<stdout>",
    )
