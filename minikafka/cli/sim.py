"""`minikafka sim`: run a scenario, or replay a moment of a theatre run."""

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
@click.option("--at", metavar="TOKEN", help="Show this moment from a theatre run.")
@click.option(
    "--story",
    metavar="MODULE:FUNCTION",
    help="Import this story and run it for --at. Without it, a token opens only built-in stories.",
)
@click.option(
    "--trace", type=click.File("w", "utf-8"), help="Write all events to this file, as JSON."
)
@as_json
def sim(
    scenario: str | None,
    list_: bool,
    seed: int,
    at: str | None,
    story: str | None,
    trace: IO[str] | None,
    json_: bool,
) -> None:
    """Run a scenario in the simulator.

    The same seed gives the same run, event for event.
    """
    from minikafka.lab.experiments import scenarios

    if at is not None:
        if json_:
            raise click.UsageError("--at prints a diagram; for JSON, use --trace FILE")
        show_moment(at, trace, story)
        return
    if story is not None:
        raise click.UsageError("--story needs --at TOKEN")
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


def show_moment(token: str, trace: IO[str] | None, story: str | None = None) -> None:
    """Replay a theatre run up to the moment that a token encodes, and print the cluster state."""
    from minikafka.simulator.simulator import Deadlock
    from minikafka.viz import picture
    from minikafka.viz.replay import Take, replay
    from minikafka.viz.token_imports import load

    try:
        sides, trusted = Take.parse(token).sides, load(story) if story else None
        worlds = [(side.story, replay(str(side), trusted)) for side in sides]
    except (ValueError, Deadlock) as error:
        raise click.BadParameter(str(error), param_hint="--at") from None
    for name, world in worlds:
        if trace is not None and world.trace is not None:
            trace.writelines(f"{line}\n" for line in world.trace.lines())
        click.echo(f"{world.now / 1000:g} ms" + (f", {name}" if len(worlds) > 1 else ""))
        click.echo(picture(world))
