"""`make chaos`: inject faults into a simulated cluster, and check that nothing is lost.

$ make chaos ARGS="--seeds 0:10000"
seed 17: StrongIsr: broker-2 is in the ISR (2,) of orders-0, and has 98 of 108 committed records
  replay with: make chaos ARGS="--seeds 17"
"""

from __future__ import annotations

import multiprocessing
import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from signal import SIG_IGN, SIGINT, signal
from typing import IO, Any

import click

from minikafka.cli.common import as_json, progress, show
from minikafka.cli.main import run_and_exit
from minikafka.lab.experiments.search.shrinking import shrink
from minikafka.support.text import decode
from tests.chaos.chaos import Chaos
from tests.chaos.schedules import (
    DEFAULT_SWARM_SEEDS,
    Fault,
    Setup,
    invent,
    invent_swarm,
    read_schedule,
    schedule_text,
)


class Seeds(click.ParamType[range]):
    """A number, or FIRST:END. The end is exclusive, as in Python."""

    name = "seeds"

    def convert(self, value: Any, param: Any, ctx: Any) -> range:
        if isinstance(value, range):
            return value
        first, colon, end = value.partition(":")
        if not first.isdecimal() or (colon and not end.isdecimal()):
            self.fail(f"{value!r} is neither a number nor a range such as 0:100")
        seeds = range(int(first), int(end) if colon else int(first) + 1)
        if not seeds:
            self.fail(f"{value!r} is an empty range")
        return seeds


def schedule_of(seed: int, is_swarm: bool) -> tuple[Setup, list[Fault]]:
    return invent_swarm(seed) if is_swarm else ({}, invent(seed).faults)


def play(seed: int, is_swarm: bool = False) -> tuple[int, str | None]:
    """Run one seed. Returns the seed, and the failure if there is one."""
    setup, faults = schedule_of(seed, is_swarm)
    return seed, Chaos(seed, faults, setup=setup).outcome()


@click.command()
@click.option(
    "--seeds",
    type=Seeds(),
    help="A seed, or a range of seeds.  [default: 0:100; with --swarm, 100 that use every feature]",
)
@click.option(
    "--swarm",
    is_flag=True,
    help="Give each seed its own features, limits, faults and operator actions.",
)
@click.option(
    "--processes",
    type=click.IntRange(min=1),
    default=os.cpu_count() or 1,
    show_default="all cores",
    help="How many seeds to run in parallel.",
)
@click.option(
    "--faults", type=click.File("rb"), help="Read the faults and settings from this file."
)
@click.option("--shrink", is_flag=True, help="Keep only what is needed to reproduce a failure.")
@as_json
def chaos(
    seeds: Sequence[int] | None,
    swarm: bool,
    processes: int,
    faults: IO[bytes] | None,
    shrink: bool,
    json_: bool,
) -> None:
    """Test a simulated cluster with random faults.

    Brokers crash, lose power or are isolated while clients use them. Each seed gives different
    faults. With a single seed, they are printed in the format that --faults reads.

    For a long search with --swarm, use a range such as 5900:9900, because lower seeds leave out
    some features.
    """
    if len(seeds) == 1 if seeds else faults is not None:
        play_and_print(seeds[0] if seeds else None, swarm, faults, shrink)
        return
    if faults is not None or shrink:
        raise click.UsageError("--faults and --shrink need one seed, such as --seeds 17")
    seeds = seeds or (DEFAULT_SWARM_SEEDS if swarm else range(100))
    failed = 0
    with (
        multiprocessing.get_context("spawn").Pool(
            min(processes, len(seeds)), signal, (SIGINT, SIG_IGN), maxtasksperchild=500
        ) as pool,  # only this process handles Ctrl-C; it stops the workers
        progress("playing", len(seeds)) as advance,
    ):
        for seed, failure in pool.imap_unordered(partial(play, is_swarm=swarm), seeds):
            if failure is not None:
                failed += 1
                click.echo(f"seed {seed}: {failure}", err=True)
                options = f"--swarm --seeds {seed}" if swarm else f"--seeds {seed}"
                click.echo(f'  replay with: make chaos ARGS="{options}"', err=True)
            advance()
    row = {"seeds": len(seeds), "failed": failed}
    show([row], json_)
    if failed:
        raise click.ClickException(f"{failed} of {len(seeds)} seeds failed")


def play_and_print(
    seed: int | None, is_swarm: bool, file: IO[bytes] | None, should_shrink: bool
) -> None:
    """Run one seed, and print its schedule as a fault file."""
    try:
        if file is not None:
            setup, faults = read_schedule(decode(file.read()))
            if seed is None and not setup.get("seed", "").isdecimal():
                raise ValueError("the file names no seed, so pass one, such as --seeds 17")
        else:
            setup, faults = schedule_of(seed or 0, is_swarm)
        number = int(setup["seed"]) if seed is None else seed
        if "seed" in setup:
            setup["seed"] = str(number)
        failure = Chaos(number, faults, setup=setup).outcome()
    except ValueError as error:
        raise click.ClickException(f"{file.name if file else seed}: {error}") from None
    if failure is not None and should_shrink:
        name = failure.partition(":")[0]

        def fails(faults: Sequence[Fault], settings: Iterable[tuple[str, str]]) -> bool:
            with suppress(ValueError):  # the remaining settings may not fit together
                outcome = Chaos(number, faults, setup=dict(settings)).outcome()
                return outcome is not None and outcome.partition(":")[0] == name
            return False

        faults = shrink(faults, lambda fewer: fails(fewer, setup.items()))
        needed = shrink([*setup.items()], lambda fewer: fails(faults, fewer))
        setup = {"seed": str(number), **dict(needed)} if setup else {}
        faults = shrink(faults, lambda fewer: fails(fewer, setup.items()))
        failure = Chaos(number, faults, setup=setup).outcome()
    click.echo(schedule_text(setup, faults), nl=False)
    if failure is not None:
        raise click.ClickException(failure)


if __name__ == "__main__":
    run_and_exit(chaos, "chaos", None)
