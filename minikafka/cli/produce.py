"""`minikafka produce`: send the lines in a file as records.

The command stops at the first line that cannot be sent. The error names that line and says how many
records were sent. A file with keys is checked first, so a wrong line in it stops the command before
anything is sent. A pipe can be read only once, so its lines are checked as they arrive.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import partial
from typing import IO, TYPE_CHECKING

import click

from minikafka.cli.common import (
    Server,
    Setting,
    bootstrap_for,
    progress,
    require_partitions,
    separator,
    settings,
    size_of,
    warn,
)
from minikafka.cli.connection_check import administer, leaderless, no_leader
from minikafka.cli.text_files import (
    binary_lines,
    has_quoted_field,
    is_text,
    split_quoted_key,
    text_lines,
)
from minikafka.engine.runtime.system import IS_WINDOWS
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.client.arguments import TopicPartition
    from minikafka.engine.producer.producer import DeliveryFuture, Producer

CLOSE_TIMEOUT_MS = 1_000
"""How long to wait for acknowledgements after Ctrl-C."""


@click.command()
@click.argument("topic")
@click.argument("file", type=click.File("rb"), default="-")
@click.option(
    "--partition",
    type=click.IntRange(min=0),
    help="Send every record to this partition.  [default: based on the key]",
)
@click.option(
    "--key-separator",
    type=separator,
    help="Split each line into key and value at the first such separator; \\t is a tab. A key "
    "in double quotes may contain the separator. Blank lines are skipped.",
)
@click.option(
    "--null-marker",
    metavar="TEXT",
    help="Send a key, value or header value that equals this text as null. A null value is a "
    "tombstone.",
)
@click.option(
    "--header",
    "headers",
    type=Setting(),
    multiple=True,
    help="Add a header to every record; can be repeated.",
)
@click.option("--binary", is_flag=True, help="Send the bytes between newlines unchanged.")
@settings
@bootstrap_for("producer")
def produce(
    topic: str,
    file: IO[bytes],
    partition: int | None,
    key_separator: bytes | None,
    null_marker: str | None,
    headers: tuple[tuple[str, str], ...],
    binary: bool,
    configs: tuple[tuple[str, str], ...],
    server: Server,
) -> None:
    """Send each line of a file as a record.

    FILE (default: standard input) is UTF-8 text, or UTF-16 text with a byte-order mark. Any line
    ending is accepted.
    """
    import minikafka as mk
    from minikafka.engine.producer.config import ProducerConfig
    from minikafka.engine.producer.partitioner import partition_of_key

    server.override(configs)
    offline = {tp.partition: no_leader(tp) for tp in check_topic(server, topic)}
    null = None if null_marker is None else null_marker.encode()
    common = [(name, None if text == null_marker else text.encode()) for name, text in headers]
    source = "standard input" if file.name == "<stdin>" else file.name
    read = binary_lines if binary else text_lines
    with (
        progress("sending", size_of(file)) as advance,
        mk.Producer(server.configs(ProducerConfig, configs)) as producer,
    ):
        known = producer.partitions_for(topic) if offline or partition is not None else []
        usable = known if partition is None else [partition]
        require_partitions(topic, known, usable)
        if offline and offline.keys() >= set(usable):
            raise click.ClickException(offline[min(usable)])
        if file.isatty():
            keys = "Ctrl-Z and Enter" if IS_WINDOWS else "Ctrl-D"
            warn(f"type one record per line; end the input with {keys}")
        longest = producer.config.max_request_size

        def parse(line: bytes) -> list[bytes | None]:
            """The key and the value, or nothing for a blank line in a file with keys."""
            if len(line) > longest:
                raise click.ClickException(f"longer than max.request.size = {longest}")
            if key_separator and key_separator not in line and not line.strip():
                return []
            parts = split(line, key_separator, binary)
            key, value = (None if part == null else part for part in parts)
            is_at_risk = offline and partition is None and key is not None
            if is_at_risk and (problem := offline.get(partition_of_key(key or b"", len(known)))):
                raise click.ClickException(problem)
            return [key, value]

        def check(line: bytes) -> None:
            parse(line)

        def send(line: bytes) -> DeliveryFuture | None:
            advance(len(line) + 1)
            if not (record := parse(line)):
                return None
            key, value = record
            return producer.send(topic, value, key=key, headers=common, partition=partition)

        if key_separator and size_of(file) and file.seekable():
            start = file.tell()
            send_lines(producer, read(file, longest), source, check)
            file.seek(start)
        lines = read(file, longest)
        send_lines(
            producer, lines if binary else checked(lines, source, key_separator), source, send
        )


def send_lines(
    producer: Producer,
    lines: Iterator[bytes],
    source: str,
    send: Callable[[bytes], DeliveryFuture | None],
) -> None:
    """Send lines until one fails, then wait for all outstanding results."""
    sent, number = 0, 0
    problems: list[str] = []

    def on_done(number: int, future: DeliveryFuture) -> None:
        nonlocal sent
        if (error := future.error()) is None:
            sent += 1
        else:
            problems.append(f"line {number}: {error}")

    try:
        try:
            for number, line in enumerate(lines, 1):
                if (future := send(line)) is not None:
                    future.add_callback(partial(on_done, number))
                if problems:
                    break
        except (click.ClickException, KafkaError) as error:
            problems.append(f"line {number}: {error}")
        except OSError as error:
            problems.append(f"after line {number}: {error.strerror}")
        except UnicodeDecodeError as error:  # the decoder reads ahead, so the line is unknown
            problems.append(
                f"not valid {error.encoding}, despite its byte-order mark ({error.reason})"
            )
        producer.flush()
    except KeyboardInterrupt:
        producer.close(CLOSE_TIMEOUT_MS)
        warn(f"interrupted; records sent: {sent}")
        raise
    if problems:
        raise click.ClickException(f"{source}: {problems[0]}; records sent: {sent}")


NOT_TEXT = (
    "not UTF-8 text, sent unchanged; if it should be text, convert it first "
    "(iconv -f ENCODING -t UTF-8); if not, use --binary"
)
QUOTED = (
    "quotation marks are sent as part of the key and the value; if a spreadsheet has added them, "
    "save the file without them"
)
NOT_DATA = "this looks like a spreadsheet's empty row or sep= line, but is sent as a record"


def checked(lines: Iterator[bytes], source: str, separator: bytes | None) -> Iterator[bytes]:
    """Yield the lines unchanged, and warn once about each kind of suspicious line."""
    checks: dict[str, Callable[[bytes], bool]] = {NOT_TEXT: lambda line: not is_text(line)}
    if separator:
        checks[QUOTED] = lambda line: has_quoted_field(line, separator)
        checks[NOT_DATA] = lambda line: line != b"" and line.rstrip(separator) in (b"", b"sep=")
    for number, line in enumerate(lines, 1):
        for warning, applies in checks.items():
            if applies(line):
                checks = {text: check for text, check in checks.items() if text != warning}
                warn(f"{source}: line {number}: {warning}")
        yield line


def split(line: bytes, separator: bytes | None, binary: bool) -> tuple[bytes | None, bytes]:
    """Split a line into key and value. Without a separator, the whole line is the value."""
    if not separator:
        return None, line
    if not binary and (parts := split_quoted_key(line, separator)):
        return parts
    key, found, value = line.partition(separator)
    if not found:
        raise click.ClickException(f"no key separator {quoted(separator)} in {quoted(line)}")
    return key, value


def quoted(data: bytes) -> str:
    """Quote bytes for an error message: escape invisible characters, and shorten long data."""
    text = data[:40].decode(errors="backslashreplace")
    return json.dumps(text + "…" * (len(data) > 40), ensure_ascii=False)


def check_topic(server: Server, topic: str) -> list[TopicPartition]:
    """Return the topic's partitions that have no leader.

    Fails if the topic does not exist and the brokers do not create topics automatically.
    """
    with administer(server, [topic]) as admin:
        try:
            return leaderless(admin, [topic])
        except KafkaError as error:
            if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise
            try:
                broker = ("broker", str(min(admin.describe_cluster().brokers)))
                (configs,) = admin.describe_configs([broker]).values()
            except KafkaError as refusal:
                if refusal.code in (
                    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
                    ErrorCode.UNSUPPORTED_VERSION,  # the tiny Kafka describes no configs
                ):
                    return []  # the producer will find out
                raise
            if configs["auto.create.topics.enable"].value == "false":
                raise
            return []
