"""`make fuzz`: send malformed requests to a broker."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click

from bench.commands import require_linux
from bench.servers import Minikafka
from minikafka.cli.common import as_json, progress, show
from minikafka.cli.main import run_and_exit
from tests.chaos.fuzz import find
from tests.chaos.malformed_frames import besiege


@click.command()
@click.option(
    "--seed", type=int, default=0, show_default=True, help="Seed for the random requests."
)
@click.option(
    "--frames",
    type=click.IntRange(min=1),
    default=100_000,
    show_default=True,
    help="How many requests to send.",
)
@click.option("--live", is_flag=True, help="Start a broker process and test it over a socket.")
@click.option(
    "--corpus",
    type=click.Path(file_okay=False, exists=True),
    help="Save requests that cause an unexpected exception in this directory.",
)
@as_json
def fuzz(seed: int, frames: int, live: bool, corpus: str | None, json_: bool) -> None:
    """Test a broker with malformed requests.

    The same seed gives the same requests.
    """
    row: dict[str, Any] = {"seed": seed, "frames": frames}
    if live:
        require_linux("fuzz --live")
        with TemporaryDirectory() as root, Minikafka(Path(root)) as server:
            before = server.rss_bytes()
            with progress("sending", frames) as advance:
                siege = besiege(server.address, seed, frames, advance)
            megabytes = [round(rss / 1e6) for rss in (before, server.rss_bytes())]
        row |= siege._asdict() | {"rss_mb_before": megabytes[0], "rss_mb_after": megabytes[1]}
        show([row], json_)
        return
    with progress("fuzzing", frames) as advance:
        found = find(seed, frames, advance)
    for case, error in found:
        name = f"{case.api}-v{case.version}-{case.how}-{case.number}.hex"
        click.echo(f"{name}: {error!r}", err=True)
        if corpus is not None:
            Path(corpus, name).write_text(case.frame.hex() + "\n", encoding="utf-8")
    row["unexpected"] = len(found)
    show([row], json_)
    if found:
        raise click.ClickException(f"{len(found)} frames caused an unexpected exception")


if __name__ == "__main__":
    run_and_exit(fuzz, "fuzz", None)
