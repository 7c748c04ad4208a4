"""`make bench`: measure speed. Each row of `BENCHMARKS` is one command.

Most benchmarks are a module in this folder with a `Plan`, `run` and `report`. The module has the
command's name, and the command's options fill the plan's fields.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import IO, Any, NoReturn

import click

from minikafka.cli.common import Address, Group, Server, as_json, progress, show
from minikafka.cli.connection_check import reach
from minikafka.cli.main import run_and_exit
from minikafka.engine.runtime.system import IS_LINUX

Option = Callable[[click.Command], click.Command]

# --- options -----------------------------------------------------------------------
flag = partial(click.option, is_flag=True)
negated = partial(flag, callback=lambda ctx, option, is_given: not is_given)


def number(*names: str, least: int = 1, **settings: Any) -> Option:
    return click.option(*names, type=click.IntRange(min=least), show_default=True, **settings)


def rounds(default: int, least: int = 1) -> Option:
    return number(
        "--rounds", default=default, least=least, help="How many times to repeat each measurement."
    )


def size_mb(field: str) -> Option:
    return number(
        "--size-mb",
        field,
        default=200,
        callback=lambda ctx, option, megabytes: megabytes * 1_000_000,
        help="How much data each measurement sends.",
    )


alone = negated("--alone", "beside_apache", help="Do not measure Apache Kafka.")
results_file = click.option(
    "--json",
    "file",
    type=click.File("w", "utf-8", lazy=False),  # report a bad path before measuring
    help="Write all results to this file, as JSON.",
)
fault = click.option(
    "--fault",
    "faults",
    multiple=True,
    metavar="NAME",
    help="The fault to inject. leader, controller, coordinator, two and cluster kill those "
    "brokers; paused-leader and paused-controller pause one; disk fills a disk; clock and "
    "controller-clock set a clock forward. Can be repeated; the faults are then injected in "
    "turn.  [default: the first three]",
)
largest_gb = number(
    "--largest-gb",
    default=10,
    help="Size of the log at the end of a round; needs 1.5 times as much disk space.",
)
running_broker = click.option(
    "-b",
    "--bootstrap-server",
    "address",
    type=Address(),
    help="Measure this broker instead of starting one. Each round writes about 110 MB to a topic "
    "that is deleted at the end. The broker must not require authentication.",
)


# --- checks ------------------------------------------------------------------------
def require_linux(command: str) -> None:
    """Measuring another process needs /proc, epoll and POSIX signals."""
    if not IS_LINUX:
        raise click.ClickException(f"`{command}` needs Linux")


def check_broker(tiny: bool, tls: bool, beside_apache: bool, **_: object) -> None:
    if tiny and (tls or not beside_apache):
        raise click.UsageError("--tiny works with neither --tls nor --alone")


def check_clients(**_: object) -> None:
    if find_spec("lz4") is None:  # `make setup` leaves it out where it has no wheel
        raise click.ClickException("this benchmark needs lz4: pip install lz4")


# --- running -----------------------------------------------------------------------
def run_plan(name: str, file: IO[str] | None, **fields: object) -> None:
    """Run a benchmark that has a `Plan`, and print its report."""
    from bench.servers import Unavailable

    benchmark = import_module(f"bench.{name}")
    plan = benchmark.Plan(**fields)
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


def run_failover(name: str, faults: Sequence[str], apache: bool, **others: Any) -> None:
    from bench import failover

    if unknown := sorted({*faults} - {*failover.FAULTS}):
        raise click.UsageError(f"unknown fault {unknown[0]}; choices: {', '.join(failover.FAULTS)}")
    if apache and {*faults} & {*failover.CLOCKS}:
        raise click.UsageError("Apache Kafka's clock cannot be set forward")
    run_plan(name, faults=faults or failover.KILLS, apache=apache, **others)


def run_flat(name: str, largest_gb: int, **others: Any) -> None:
    from bench.flat import log_sizes_mb

    run_plan(name, log_mb=log_sizes_mb(largest_gb), **others)


def print_rows(name: str, json_: bool) -> None:
    for row in import_module(f"bench.{name}").measure():
        show([row], json_)


def run_widgets(name: str, json_: bool) -> None:
    from bench.widgets import measure

    try:
        for row in measure():
            show([row], json_)
    except FileNotFoundError as error:
        raise click.ClickException(str(error)) from error


def run_calibrate(
    name: str, address: str | None, apache: bool, rounds: int, file: IO[str] | None
) -> None:
    from contextlib import ExitStack
    from pathlib import Path
    from tempfile import TemporaryDirectory

    from bench.calibrate import fit, measure, medians, report, warm
    from bench.child_process import apart
    from bench.servers import ApacheKafka, Minikafka, Unavailable, topic
    from bench.stage import TOPIC, Sockets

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


# --- the commands ------------------------------------------------------------------
class Benchmark(click.Command):
    """`check` and then `run` get the options as keywords. The help is available on any system."""

    def __init__(
        self,
        name: str,
        help: str,
        options: Sequence[Option],
        *,
        check: Callable[..., None] | None = None,
        run: Callable[..., None] = run_plan,
        needs_linux: bool = True,
    ) -> None:
        def callback(**given: object) -> None:
            if needs_linux:
                require_linux(f"bench {name}")
            if check is not None:
                check(**given)
            run(name, **given)

        super().__init__(name, help=help, callback=callback)
        for add_to in options:
            add_to(self)


BENCHMARKS = [
    Benchmark(
        "broker",
        "Compare the broker's speed with Apache Kafka's.\n\n"
        "librdkafka generates the load. Disk speed is measured too.",
        [
            rounds(6, least=2),
            size_mb("size_bytes"),
            alone,
            results_file,
            flag("--tls", help="Encrypt the load's connections. This needs trustme."),
            flag("--tiny", help="Compare the tiny broker with the engine instead."),
        ],
        check=check_broker,
    ),
    Benchmark(
        "clients",
        "Benchmark minikafka's clients against other libraries.\n\n"
        "The others are kafka-python, aiokafka and confluent-kafka. A round takes 3 minutes.",
        [rounds(4, least=2), alone, results_file],
        check=check_clients,
    ),
    Benchmark(
        "groups",
        "Compare consumer group speed with Apache Kafka's.",
        [rounds(5), alone, results_file],
    ),
    Benchmark(
        "transactions",
        "Compare the speed of transactions with Apache Kafka's.\n\n"
        "librdkafka commits transactions of 1, 10 and 100 records.",
        [rounds(5), alone, results_file],
    ),
    Benchmark(
        "connect",
        "Compare the Connect worker with Apache Kafka's.\n\n"
        "It measures the start, the memory, and the speed of mirroring.",
        [rounds(3), alone, results_file],
    ),
    Benchmark(
        "streams",
        "Compare Streams with Quix Streams and Kafka Streams.\n\n"
        "The first run installs Quix Streams and orjson into a cache. Some runs read ten times "
        "the records.",
        [
            number("--records", default=100_000, least=10_000, help="The size of the input."),
            negated("--alone", "beside_others", help="Measure only minikafka.streams."),
            results_file,
        ],
    ),
    Benchmark(
        "cluster",
        "Compare the speed of replicated brokers with Apache Kafka's.",
        [
            rounds(4),
            size_mb("size_bytes"),
            number(
                "--rate", "rate_per_s", default=200, help="Records per second in the latency test."
            ),
            flag("--only-latency", help="Skip throughput. This takes two minutes."),
            alone,
            results_file,
        ],
    ),
    Benchmark(
        "failover",
        "Kill brokers in a cluster while clients write and read.\n\n"
        "Fails if an acknowledged record is lost, duplicated or out of order, or if a committed"
        " offset is lost. Reports how long the clients had to wait.",
        [
            rounds(12),
            fault,
            flag("--apache", help="Repeat the test with an Apache Kafka cluster."),
            results_file,
        ],
        run=run_failover,
    ),
    Benchmark(
        "flat",
        "Measure speed as data, partitions and connections grow.",
        [rounds(3), size_mb("slice_bytes"), largest_gb, results_file],
        run=run_flat,
    ),
    Benchmark("start", "Measure import time and broker startup time.", [as_json], run=print_rows),
    Benchmark(
        "sim",
        "Measure how many events per second the simulator handles.",
        [as_json],
        run=lambda _, json_: print_rows("simulator", json_),
        needs_linux=False,
    ),
    Benchmark(
        "growth",
        "Measure how a simulation's costs grow with its size.\n\n"
        "Times a run, its tables, its diagrams, sweep and search, at the usual size and with ten "
        "times the records, partitions, faults, consumers or simulated time.",
        [results_file],
        needs_linux=False,
    ),
    Benchmark(
        "calibrate",
        "Fit the simulator's timing to this machine and a broker.",
        [
            running_broker,
            flag("--apache", help="Start Apache Kafka instead of minikafka."),
            rounds(5),
            results_file,
        ],
        run=run_calibrate,
    ),
    Benchmark(
        "trade",
        "Measure the effect of batch.size and linger.ms.\n\n"
        "The simulator's predictions are shown next to the measurements.",
        [rounds(5), alone, results_file],
    ),
    Benchmark(
        "tuning",
        "Try the simulator's best settings on a real broker.",
        [rounds(5), alone, results_file],
    ),
    Benchmark(
        "widgets",
        "Measure how fast the notebook widgets draw.\n\n"
        "Reports frame times and the time to first render, in ms, in headless Chromium.",
        [as_json],
        run=run_widgets,
    ),
]

bench = Group(
    "bench", BENCHMARKS, help="Measure brokers, clients and the simulator on this machine."
)


def main(arguments: list[str] | None = None) -> NoReturn:
    run_and_exit(bench, "bench", arguments)
