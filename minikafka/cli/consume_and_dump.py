"""`minikafka consume | dump-log`: print the records in a topic or in a broker's files."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import (
    Server,
    as_json,
    bootstrap_for,
    require_partitions,
    separator,
    settings,
    warn,
)
from minikafka.cli.connection_check import administer, leaderless, no_leader, require_leaders
from minikafka.cli.offset_option import BEGINNING, Position, PositionType
from minikafka.engine.runtime.system import command_line, has_lost_reader
from minikafka.support.escaping import escaped

if TYPE_CHECKING:
    from minikafka.engine.client.arguments import TopicPartition
    from minikafka.engine.consumer.consumer import Consumer
    from minikafka.engine.consumer.records import ConsumerRecord


@click.command()
@click.argument("topic")
@click.option(
    "--partition",
    "partitions",
    type=click.IntRange(min=0),
    multiple=True,
    help="Read this partition only; can be repeated.  [default: all]",
)
@click.option(
    "--from",
    "start",
    type=PositionType(),
    metavar="POSITION",
    help="Where to start: beginning, end, an offset, or @ plus a time, such as @2026-12-31T23:59 "
    "(UTC) or @ and milliseconds since 1970.  [default: beginning]",
)
@click.option(
    "--group",
    help="Read as a member of this consumer group: start at its committed offsets, and share "
    "the partitions with its other members.",
)
@click.option("--count", type=click.IntRange(min=1), help="Stop after this many records.")
@click.option("--until-end", is_flag=True, help="Stop at the current end of the topic.")
@click.option(
    "--isolation",
    type=click.Choice(["read_uncommitted", "read_committed"]),
    help="With read_committed, skip aborted records; the topic then ends where its oldest open "
    "transaction begins.  [default: read_uncommitted]",
)
@click.option(
    "--key-separator",
    type=separator,
    help="Also print each key, followed by this separator; \\t is a tab.",
)
@click.option(
    "--null-marker",
    default="",
    metavar="TEXT",
    help="Print this text for a null key or value. A null value is a tombstone.",
)
@settings
@bootstrap_for("consumer")
@as_json
def consume(
    topic: str,
    partitions: tuple[int, ...],
    start: Position | None,
    group: str | None,
    count: int | None,
    until_end: bool,
    isolation: str | None,
    key_separator: bytes | None,
    null_marker: str,
    configs: tuple[tuple[str, str], ...],
    server: Server,
    json_: bool,
) -> None:
    """Print the records in a topic, one per line.

    Waits for more records until Ctrl-C, unless --count or --until-end is given. A terminal gets
    control characters as escapes; a pipe or a file gets the exact bytes.

    With --group, the offsets of the printed records are committed. A new group starts at the
    beginning.
    """
    import minikafka as mk
    from minikafka.engine.consumer.config import ConsumerConfig

    configured = server.properties.pop("group.id", None)
    if group is None and not partitions and start is None:
        group = configured
    check_group_options(group, partitions, start, dict(configs))
    server.override(configs)
    to_line = record_as_json if json_ else record_as_text(key_separator, null_marker.encode())
    if sys.stdout.isatty():
        to_line = for_terminal(to_line)
    with administer(server, [topic], [group] if group else []) as admin:
        known = [row.partition for row in admin.describe_topics([topic])[topic].partitions]
        require_partitions(topic, known, partitions)
        chosen = [mk.TopicPartition(topic, partition) for partition in partitions or known]
        if group is None or until_end:
            require_leaders(admin, chosen)
        elif offline := leaderless(admin, [topic]):  # a member can read the other partitions
            warn(no_leader(offline[0]))
    given = server.configs(ConsumerConfig, configs)
    if isolation is not None:
        given["isolation.level"] = isolation
    if group is not None:
        given = {"auto.offset.reset": "earliest", **given, "group.id": group}
    share = Share()
    # `with consumer` would not commit the last poll after an exception.
    with closing(mk.Consumer(given)) as consumer:
        if group is None:
            consumer.assign(chosen)
            for tp, offset in (start or BEGINNING).of(consumer, chosen).items():
                consumer.seek(tp, offset)
            share.is_known = True
        else:
            consumer.subscribe(topic, on_assign=share.assigned, on_revoke=share.revoked)
        ends = consumer.end_offsets(chosen) if until_end else None
        for records in polls(consumer, share, ends, count):
            print_records(consumer, records, to_line)


def check_group_options(
    group: str | None, partitions: tuple[int, ...], start: Position | None, configs: dict[str, str]
) -> None:
    """Reject options that conflict with --group."""
    if "group.id" in configs:
        raise click.UsageError(f"group.id = {configs['group.id']}: use --group instead")
    if group is None:
        return
    if partitions:
        raise click.UsageError(
            "--group and --partition cannot be combined: the group assigns the partitions"
        )
    if start is not None:
        reset = escaped(command_line(["minikafka", "groups", "reset", group, "--to", "POSITION"]))
        raise click.UsageError(
            "--group and --from cannot be combined: the group has its own offsets, and "
            f"`{reset}` changes them"
        )


class Share:
    """Tracks whether the group has assigned partitions to this consumer.

    `is_known` is false during a rebalance.
    """

    is_known = False

    def assigned(self, partitions: list[TopicPartition]) -> None:
        self.is_known = True
        if sys.stderr.isatty():
            numbers = ", ".join(str(tp.partition) for tp in partitions)
            warn(f"partitions assigned by the group: {numbers or 'none'}")

    def revoked(self, partitions: list[TopicPartition]) -> None:
        self.is_known = False


def polls(
    consumer: Consumer, share: Share, ends: dict[Any, int] | None, count: int | None
) -> Iterator[list[ConsumerRecord]]:
    """Yield the records from each poll, until `count` records are read or every end is reached."""
    while count != 0 and not (ends is not None and share.is_known and has_reached(consumer, ends)):
        wanted: list[ConsumerRecord] = []
        later: list[ConsumerRecord] = []
        for record in consumer.poll(timeout_ms=1_000):
            is_late = ends is not None and record.offset >= ends.get(record[:2], 0)
            (later if is_late or len(wanted) == count else wanted).append(record)
        rewind(consumer, later)
        if count is not None:
            count -= len(wanted)
        yield wanted


def has_reached(consumer: Consumer, ends: dict[Any, int]) -> bool:
    """Whether the consumer has read all its partitions up to these end offsets."""
    return all(consumer.position(tp) >= ends.get(tp, 0) for tp in consumer.assignment())


def print_records(
    consumer: Consumer, records: list[ConsumerRecord], to_line: Callable[[ConsumerRecord], bytes]
) -> None:
    """Print the polled records, and rewind the consumer to any that were not printed."""
    printed = 0
    try:
        for record in records:
            sys.stdout.buffer.write(to_line(record))
            printed += 1
        sys.stdout.flush()
        if has_lost_reader(1):  # a write would fail too, but the next record may never come
            raise BrokenPipeError
    except OSError:
        printed = 0  # we cannot know which records the reader has seen
        raise
    finally:
        rewind(consumer, records[printed:])


def rewind(consumer: Consumer, records: list[ConsumerRecord]) -> None:
    """Seek back to these records, and pause their partitions.

    The group commits these positions, so the next member resumes from them.
    """
    for record in reversed(records):
        tp = (record.topic, record.partition)
        consumer.seek(tp, record.offset)
        consumer.pause(tp)


def for_terminal(to_line: Callable[[Any], bytes]) -> Callable[[Any], bytes]:
    """Escape control characters as JSON does. Otherwise any producer could steer the terminal."""

    def line(record: Any) -> bytes:
        text = to_line(record).decode(errors="backslashreplace")
        return escaped(text, keep="\t\n").encode()

    return line


def record_as_json(record: Any) -> bytes:
    """Format a record as a line of JSON. Invalid UTF-8 appears as \\x escapes."""

    def text(data: bytes | None) -> str | None:
        return None if data is None else data.decode(errors="backslashreplace")

    row = {
        "topic": record.topic,
        "partition": record.partition,
        "offset": record.offset,
        "timestamp_ms": record.timestamp_ms,
        "key": text(record.key),
        "value": text(record.value),
        "headers": [[name, text(value)] for name, value in record.headers],
    }
    return json.dumps(row, ensure_ascii=False).encode() + b"\n"


def record_as_text(separator: bytes | None, null_marker: bytes) -> Any:
    """Return a function that formats a record as `key separator value`, or as the value alone."""

    def line(record: Any) -> bytes:
        key: bytes = null_marker if record.key is None else record.key
        value: bytes = null_marker if record.value is None else record.value
        return key + separator + value + b"\n" if separator else value + b"\n"

    return line


# --- files -------------------------------------------------------------------------
@click.command("dump-log")
@click.argument(
    "files",
    metavar="FILE...",
    type=click.Path(exists=True, dir_okay=False),
    nargs=-1,
    required=True,
)
@click.option("--records/--no-records", default=True, help="Print the records in each batch.")
@as_json
def dump_log(files: tuple[str, ...], records: bool, json_: bool) -> None:
    """Print the contents of a broker's files.

    FILE is a .log or .snapshot file, an index or a checkpoint. A line that begins with
    "!" reports a problem in the file; the exit code is then 1.
    """
    from minikafka.engine.log.dump import ProblemRow, to_json

    problem_count = 0
    for file in files:
        if len(files) > 1:
            click.echo(f"Dumping {file}")
        for row in rows_of(file, records):
            if json_:  # JSON is UTF-8, whatever the encoding of the output
                click.echo(escaped(json.dumps(to_json(row), ensure_ascii=False)).encode())
            else:
                click.echo(str(row))
            problem_count += isinstance(row, ProblemRow)
    if problem_count:
        raise click.ClickException(f"{problem_count} problems found")


def rows_of(file: str, records: bool) -> Iterator[Any]:
    """The rows for a file. An index is checked against the matching .log, if there is one."""
    from minikafka.engine.log.dump import UnknownFile, dump

    folder, name = os.path.split(file)
    log = os.path.join(folder, name.partition(".")[0] + ".log")
    log_bytes = mapped(log) if log != file and os.path.exists(log) else None
    try:
        yield from dump(name, mapped(file), records=records, log=log_bytes)
    except UnknownFile as error:
        raise click.UsageError(str(error)) from error


def mapped(file: str) -> memoryview:
    """Map a file into memory, so that only the parts in use are read."""
    from mmap import ACCESS_READ, mmap

    with open(file, "rb") as opened:
        if os.fstat(opened.fileno()).st_size == 0:  # an empty file cannot be mapped
            return memoryview(b"")
        return memoryview(mmap(opened.fileno(), 0, access=ACCESS_READ))
