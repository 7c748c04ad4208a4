"""`minikafka sim | fuzz | bench`: run scenarios, send malformed requests, and measure speed."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from itertools import chain
from typing import IO, Any, TypeVar

import click

from minikafka.cli.common import Address, Group, Server, as_json, in_words, progress
from minikafka.cli.reach import reach
from minikafka.engine.runtime.system import IS_LINUX
from minikafka.support.extras import needs

Command = TypeVar("Command", bound=Callable[..., Any])


@click.command()
@click.argument("scenario", required=False)
@click.option("--list", "list_", is_flag=True, help="List the scenarios.")
@click.option("--seed", type=int, default=7, show_default=True, help="Seed for all random choices.")
@click.option("--at", metavar="TOKEN", help="Show this moment from a theatre run.")
@click.option(
    "--story",
    metavar="MODULE:FUNCTION",
    help="Import this story and run it for --at. Without it, a token opens only built-in stories "
    "and your own modules under the working directory.",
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
        show_moment(at, trace, story)
        return
    if story is not None:
        raise click.UsageError("--story needs --at TOKEN")
    if list_:
        for name in scenarios.SCENARIOS:
            # A script gets only the names; a terminal also gets the descriptions.
            about = f"  {scenarios.describe(name)}" if sys.stdout.isatty() else ""
            click.echo(f"{name:12}{about}" if about else name)
        return
    if scenario not in scenarios.SCENARIOS:
        names = ", ".join(scenarios.SCENARIOS)
        wrong = f"unknown scenario {scenario}" if scenario else "specify a scenario"
        raise click.UsageError(f"{wrong}; choose from: {names}")
    try:
        world = scenarios.run(scenario, seed)
    except AssertionError as error:
        replay = f"minikafka sim {scenario} --seed {seed}"
        raise click.ClickException(f"{error or 'a check failed'}; replay with: {replay}") from error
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


# --- hostile input -----------------------------------------------------------------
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
    from pathlib import Path

    from minikafka.lab.chaos import fuzz

    row: dict[str, Any] = {"seed": seed, "frames": frames}
    if live:
        require_linux("fuzz --live")
        from tempfile import TemporaryDirectory

        from minikafka.bench.servers import Minikafka
        from minikafka.bench.siege import besiege

        with TemporaryDirectory() as root, Minikafka(Path(root)) as server:
            before = server.rss_bytes()
            with progress("sending", frames) as advance:
                siege = besiege(server.address, seed, frames, advance)
            megabytes = [round(rss / 1e6) for rss in (before, server.rss_bytes())]
        row |= siege._asdict() | {"rss_mb_before": megabytes[0], "rss_mb_after": megabytes[1]}
        click.echo(json.dumps(row) if json_ else in_words(row))
        return
    with progress("fuzzing", frames) as advance:
        found = fuzz.find(seed, frames, advance)
    for case, error in found:
        name = f"{case.api}-v{case.version}-{case.how}-{case.number}.hex"
        click.echo(f"{name}: {error!r}", err=True)
        if corpus is not None:
            Path(corpus, name).write_text(case.frame.hex() + "\n", encoding="utf-8")
    row["unexpected"] = len(found)
    click.echo(json.dumps(row) if json_ else in_words(row))
    if found:
        raise click.ClickException(f"{len(found)} frames caused an unexpected exception")


# --- measuring ---------------------------------------------------------------------
def rounds(default: int, least: int = 1) -> Callable[[Command], Command]:
    return click.option(
        "--rounds",
        type=click.IntRange(min=least),
        default=default,
        show_default=True,
        help="How many times to repeat each measurement.",
    )


size_mb = click.option(
    "--size-mb",
    type=click.IntRange(min=1),
    default=200,
    show_default=True,
    help="How much data each measurement sends.",
)
alone = click.option("--alone", is_flag=True, help="Do not measure Apache Kafka.")
results_file = click.option(
    "--json",
    "file",
    type=click.File("w", "utf-8", lazy=False),  # report a bad path before measuring
    help="Write all results to this file, as JSON.",
)


def require_linux(command: str) -> None:
    """Measuring another process needs /proc, epoll and POSIX signals."""
    if not IS_LINUX:
        raise click.ClickException(f"`minikafka {command}` needs Linux")


class LinuxCommand(click.Command):
    """A benchmark that needs Linux. Its help is available everywhere."""

    def invoke(self, ctx: click.Context) -> Any:
        require_linux(f"bench {self.name}")
        return super().invoke(ctx)


@click.group(cls=Group)
def bench() -> None:
    """Measure brokers, clients and the simulator on this machine."""


bench.command_class = LinuxCommand


@bench.command("broker")
@rounds(6, least=2)
@size_mb
@alone
@results_file
@click.option("--tls", is_flag=True, help="Encrypt the load's connections. This needs trustme.")
@click.option("--tiny", is_flag=True, help="Compare the tiny broker with the engine instead.")
def bench_broker(
    rounds: int, size_mb: int, alone: bool, file: IO[str] | None, tls: bool, tiny: bool
) -> None:
    """Compare the broker's speed with Apache Kafka's.

    librdkafka generates the load. Disk speed is measured too.
    """
    require_librdkafka()
    from minikafka.bench import broker

    if tiny and (tls or alone):
        raise click.UsageError("--tiny works with neither --tls nor --alone")
    plan = broker.Plan(rounds, size_mb * 1_000_000, not alone, tls=tls, tiny=tiny)
    run_benchmark(broker, plan, file)


@bench.command("clients")
@rounds(4, least=2)
@alone
@results_file
def bench_clients(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Benchmark minikafka's clients against other libraries.

    The others are kafka-python, aiokafka and confluent-kafka. A round takes 3 minutes.
    """
    from importlib.util import find_spec

    from minikafka.bench import clients
    from minikafka.bench.drivers import NEEDS

    missing = [name for name, module in NEEDS.items() if find_spec(module) is None]
    if missing == ["lz4"]:  # the extra leaves it out where it has no wheel
        raise click.ClickException("this benchmark needs lz4: pip install lz4")
    if missing:
        raise click.ClickException(
            f'this benchmark needs {", ".join(missing)}: pip install ".[test]" in the clone'
        )
    run_benchmark(clients, clients.Plan(rounds, beside_apache=not alone), file)


@bench.command("groups")
@rounds(5)
@alone
@results_file
def bench_groups(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Compare consumer group speed with Apache Kafka's."""
    from minikafka.bench import groups

    run_benchmark(groups, groups.Plan(rounds, not alone), file)


@bench.command("transactions")
@rounds(5)
@alone
@results_file
def bench_transactions(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Compare the speed of transactions with Apache Kafka's.

    librdkafka commits transactions of 1, 10 and 100 records.
    """
    require_librdkafka()
    from minikafka.bench import transactions

    run_benchmark(transactions, transactions.Plan(rounds, not alone), file)


@bench.command("connect")
@rounds(3)
@alone
@results_file
def bench_connect(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Compare the Connect worker with Apache Kafka's.

    It measures the start, the memory, and the speed of mirroring.
    """
    with needs("this benchmark", "connect"):  # the worker's process would fail later
        import sqlalchemy  # noqa: F401

        import minikafka.cli.web.connect  # noqa: F401
    from minikafka.bench import connect

    run_benchmark(connect, connect.Plan(rounds, not alone), file)


@bench.command("streams")
@click.option(
    "--records",
    type=click.IntRange(min=10_000),
    default=100_000,
    show_default=True,
    help="The size of the input.",
)
@click.option("--alone", is_flag=True, help="Measure only minikafka.streams.")
@results_file
def bench_streams(records: int, alone: bool, file: IO[str] | None) -> None:
    """Compare Streams with Quix Streams and Kafka Streams.

    The first run installs Quix Streams and orjson into a cache. Some runs read ten times the
    records.
    """
    from minikafka.bench import streams

    run_benchmark(streams, streams.Plan(records, not alone), file)


@bench.command("cluster")
@rounds(4)
@size_mb
@click.option(
    "--rate",
    type=click.IntRange(min=1),
    default=200,
    show_default=True,
    help="Records per second in the latency test.",
)
@click.option("--only-latency", is_flag=True, help="Skip throughput. This takes two minutes.")
@alone
@results_file
def bench_cluster(
    rounds: int, size_mb: int, rate: int, only_latency: bool, alone: bool, file: IO[str] | None
) -> None:
    """Compare the speed of replicated brokers with Apache Kafka's."""
    require_librdkafka()
    from minikafka.bench import cluster

    plan = cluster.Plan(rounds, size_mb * 1_000_000, not alone, rate, only_latency=only_latency)
    run_benchmark(cluster, plan, file)


@bench.command("failover")
@rounds(12)
@click.option(
    "--fault",
    "faults",
    multiple=True,
    metavar="NAME",
    help="The fault to inject. leader, controller, coordinator, two and cluster kill those "
    "brokers; paused-leader and paused-controller pause one; disk fills a disk; clock and "
    "controller-clock set a clock forward. Can be repeated; the faults are then injected in "
    "turn.  [default: the first three]",
)
@click.option("--apache", is_flag=True, help="Repeat the test with an Apache Kafka cluster.")
@results_file
def bench_failover(
    rounds: int, faults: tuple[str, ...], apache: bool, file: IO[str] | None
) -> None:
    """Kill brokers in a cluster while clients write and read.

    Fails if an acknowledged record is lost, duplicated or out of order, or if a committed offset is
    lost. Reports how long the clients had to wait.
    """
    require_librdkafka()
    from minikafka.bench import failover

    if unknown := sorted({*faults} - {*failover.FAULTS}):
        raise click.UsageError(f"unknown fault {unknown[0]}; choices: {', '.join(failover.FAULTS)}")
    if apache and {*faults} & {*failover.CLOCKS}:
        raise click.UsageError("Apache Kafka's clock cannot be set forward")
    run_benchmark(failover, failover.Plan(rounds, faults or failover.KILLS, apache), file)


def require_librdkafka() -> None:
    """Fail if librdkafka, which generates the load for some benchmarks, is not installed."""
    from importlib.util import find_spec

    if find_spec("confluent_kafka") is None:
        hint = 'pip install ".[test]" in the clone'
        raise click.ClickException(f"this benchmark needs confluent-kafka: {hint}")


@bench.command("flat")
@rounds(3)
@size_mb
@click.option(
    "--largest-gb",
    type=click.IntRange(min=1),
    default=10,
    show_default=True,
    help="Size of the log at the end of a round; needs 1.5 times as much disk space.",
)
@results_file
def bench_flat(rounds: int, size_mb: int, largest_gb: int, file: IO[str] | None) -> None:
    """Measure speed as data, partitions and connections grow."""
    require_librdkafka()
    from minikafka.bench.flat import Plan, log_sizes_mb, report, run

    plan = Plan(rounds, slice_bytes=size_mb * 1_000_000, log_mb=log_sizes_mb(largest_gb))
    with progress("measuring", plan.step_count) as advance:
        results = run(plan, advance)
    click.echo(report(results))
    if file is not None:
        json.dump(results, file, indent=2)


@bench.command("start")
@as_json
def bench_start(json_: bool) -> None:
    """Measure import time and broker startup time."""
    from minikafka.bench.start import measure

    for row in measure():
        click.echo(json.dumps(row) if json_ else in_words(row))


@bench.command("sim", cls=click.Command)
@as_json
def bench_simulator(json_: bool) -> None:
    """Measure how many events per second the simulator handles."""
    from minikafka.bench.simulator import measure

    for row in measure():
        click.echo(json.dumps(row) if json_ else in_words(row))


@bench.command("calibrate")
@click.option(
    "-b",
    "--bootstrap-server",
    "address",
    type=Address(),
    help="Measure this broker instead of starting one. Each round writes about 110 MB to a topic "
    "that is deleted at the end.",
)
@click.option("--apache", is_flag=True, help="Start Apache Kafka instead of minikafka.")
@rounds(5)
@results_file
def bench_calibrate(address: str | None, apache: bool, rounds: int, file: IO[str] | None) -> None:
    """Fit the simulator's timing to this machine and a broker."""
    from contextlib import ExitStack
    from pathlib import Path
    from tempfile import TemporaryDirectory

    from minikafka.bench.apart import apart
    from minikafka.bench.calibrate import fit, measure, medians, report, warm
    from minikafka.bench.servers import ApacheKafka, Minikafka, Unavailable, topic
    from minikafka.bench.stage import TOPIC, Sockets

    if address is not None and apache:
        raise click.UsageError("--apache starts a broker, and -b names a running one: choose one")
    try:
        with ExitStack() as stack:
            if address is None:
                place = Path(stack.enter_context(TemporaryDirectory()), "broker")
                server = stack.enter_context((ApacheKafka if apache else Minikafka)(place))
                address = server.address
                stack.enter_context(topic(server, TOPIC))
            else:
                reach(Server(address))
                stack.enter_context(Sockets(address).topic())
            with progress("measuring", rounds + 1) as advance:
                apart(warm, address)
                advance()
                found = []
                for _ in range(rounds):
                    found.append(apart(measure, address))
                    advance()
    except (Unavailable, RuntimeError) as error:
        raise click.ClickException(str(error)) from error
    measured = medians(found)
    machines, fitted = fit(measured)
    click.echo(report(measured, machines, fitted))
    if file is not None:
        figures = {"measured": measured, "fitted": fitted, "machines": machines.to_json()}
        json.dump(figures | {"rounds": found}, file, indent=2)


@bench.command("trade")
@rounds(5)
@alone
@results_file
def bench_trade(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Measure the effect of batch.size and linger.ms.

    The simulator's predictions are shown next to the measurements.
    """
    from minikafka.bench import trade

    run_benchmark(trade, trade.Plan(rounds, not alone), file)


@bench.command("tuning")
@rounds(5)
@alone
@results_file
def bench_tuning(rounds: int, alone: bool, file: IO[str] | None) -> None:
    """Try the simulator's best settings on a real broker."""
    from minikafka.bench import tuning

    run_benchmark(tuning, tuning.Plan(rounds, not alone), file)


def run_benchmark(benchmark: Any, plan: Any, file: IO[str] | None) -> None:
    """Run a benchmark that may include Apache Kafka, and print its report."""
    from minikafka.bench.servers import Unavailable

    try:
        with progress("measuring", plan.step_count) as advance:
            results = benchmark.run(plan, advance)
    except Unavailable as error:
        raise click.ClickException(f"{error}; use --alone to run without it") from error
    except RuntimeError as error:  # a server or load generator failed
        raise click.ClickException(str(error)) from error
    click.echo(benchmark.report(results))
    if file is not None:
        json.dump(results, file, indent=2)


@bench.command("widgets")
@as_json
def bench_widgets(json_: bool) -> None:
    """Measure how fast the notebook widgets draw.

    Reports frame times, the time to first render and the delay after a slider is released, in
    ms, in headless Chromium.
    """
    from importlib.util import find_spec

    needed = ("anywidget", "quickjs", "playwright", "jupyterlab")
    missing = [name for name in needed if find_spec(name) is None]
    if missing:
        raise click.ClickException(
            f'this benchmark needs {", ".join(missing)}: pip install ".[lab,test]" in the clone'
        )
    from minikafka.bench.widgets import measure, releases

    try:
        for row in chain(measure(), releases()):
            click.echo(json.dumps(row) if json_ else in_words(row))
    except FileNotFoundError as error:
        raise click.ClickException(str(error)) from error
