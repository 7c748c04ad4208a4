"""`minikafka chaos`: inject faults into a simulated cluster, and check that nothing is lost.

$ minikafka chaos --seeds 0:10000
seed 17: StrongIsr: broker-2 is in the ISR (2,) of orders-0, and has 98 of 108 committed records
  replay with: minikafka chaos --seeds 17
"""

from __future__ import annotations

import json
import os
from signal import SIG_IGN, SIGINT, signal
from typing import IO, Any

import click

from minikafka.cli.common import as_json, in_words, progress


class Seeds(click.ParamType):  # type: ignore[type-arg, unused-ignore]  # click 8.4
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


def play(seed: int) -> tuple[int, str | None]:
    """Run one seed. Returns the seed, and the failure if there is one."""
    from minikafka.lab.chaos import Chaos

    return seed, Chaos(seed).outcome()


@click.command()
@click.option(
    "--seeds", type=Seeds(), default="0:100", show_default=True, help="A seed, or a range of seeds."
)
@click.option(
    "--processes",
    type=click.IntRange(min=1),
    default=os.cpu_count() or 1,
    show_default="all cores",
    help="How many seeds to run in parallel.",
)
@click.option(
    "--faults", type=click.File(), help="Read the faults from this file. Requires a single seed."
)
@click.option("--shrink", is_flag=True, help="Keep only the faults needed to reproduce a failure.")
@as_json
def chaos(seeds: range, processes: int, faults: IO[str] | None, shrink: bool, json_: bool) -> None:
    """Test a simulated cluster with random faults.

    Brokers crash, lose power or are isolated while clients use them. Each seed gives different
    faults. With a single seed, the faults are printed.
    """
    if len(seeds) == 1:
        play_and_print(seeds[0], faults, shrink)
        return
    if faults is not None or shrink:
        raise click.UsageError("--faults and --shrink need one seed, such as --seeds 17")
    from multiprocessing import get_context

    failed = 0
    with (
        get_context("spawn").Pool(
            min(processes, len(seeds)), signal, (SIGINT, SIG_IGN), maxtasksperchild=500
        ) as pool,  # only this process handles Ctrl-C; it stops the workers
        progress("playing", len(seeds)) as advance,
    ):
        for seed, failure in pool.imap_unordered(play, seeds):
            if failure is not None:
                failed += 1
                click.echo(f"seed {seed}: {failure}", err=True)
                click.echo(f"  replay with: minikafka chaos --seeds {seed}", err=True)
            advance()
    row = {"seeds": len(seeds), "failed": failed}
    click.echo(json.dumps(row) if json_ else in_words(row))
    if failed:
        raise click.ClickException(f"{failed} of {len(seeds)} seeds failed")


def play_and_print(seed: int, file: IO[str] | None, should_shrink: bool) -> None:
    """Run one seed, and print its faults."""
    from minikafka.lab.chaos import Chaos, Fault, invent, shrink

    if file is None:
        faults = invent(seed).faults
    else:
        faults = [Fault.parse(line) for line in file if line.strip()]
    failure = Chaos(seed, faults).outcome()
    if failure is not None and should_shrink:
        faults = shrink(faults, lambda fewer: Chaos(seed, fewer).outcome() is not None)
        failure = Chaos(seed, faults).outcome()
    for fault in faults:
        click.echo(str(fault))
    if failure is not None:
        raise click.ClickException(failure)
