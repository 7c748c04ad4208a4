"""What an engineer on call can see, as text.

Everything about Kafka comes from `Admin` and a consumer, as it does for Kafka's own tools. The
settings and the logs come from the services. No view reads the ledger.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from minikafka.engine import alarms
from minikafka.engine.client.arguments import TopicPartition
from minikafka.lab.course.incidents.services import System

LOG_LINES = 2
RECORD_LINES = 6


class Progress(NamedTuple):
    """The group's place in a partition. Without a committed offset, there is no lag."""

    start: int
    committed: int | None
    end: int
    lag: int | None


def progress(system: System) -> dict[TopicPartition, Progress]:
    described = system.admin.describe_topics([system.topic])[system.topic].partitions
    online = [TopicPartition(system.topic, it.partition) for it in described if it.leader >= 0]
    commits = system.admin.list_consumer_group_offsets(system.group)
    with system.sim.consumer() as reader:
        starts, ends = reader.beginning_offsets(online), reader.end_offsets(online)
    rows = {}
    for tp in online:
        offset = commits[tp].offset if tp in commits else None
        lag = None if offset is None else alarms.lag(ends[tp], offset)
        rows[tp] = Progress(starts[tp], offset, ends[tp], lag)
    return rows


def _table(head: str, rows: Iterable[Sequence[object]]) -> str:
    def text(cell: object) -> str:
        cell = ",".join(map(str, cell)) or None if isinstance(cell, tuple) else cell
        return "-" if cell is None else str(cell)

    lines = [head.split(), *([*map(text, row)] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    return "\n".join(
        "  ".join(map(str.ljust, line, widths, strict=False)).rstrip() for line in lines
    )


def _lag(system: System) -> str:
    rows = [(tp.partition, *row) for tp, row in progress(system).items()]
    return _table("partition start committed end lag", rows)


def _group(system: System) -> str:
    group = system.admin.describe_consumer_groups([system.group])[system.group]
    rows = [(it.client_id, tuple(tp.partition for tp in it.assignment)) for it in group.members]
    return f"{group.group_id} is {group.state}\n{_table('member partitions', sorted(rows))}"


def _topic(system: System) -> str:
    partitions = system.admin.describe_topics([system.topic])[system.topic].partitions
    rows = [(it.partition, it.leader, it.replicas, it.in_sync_replicas) for it in partitions]
    return _table("partition leader replicas ISR", rows)


def _configs(system: System) -> str:
    """The topic's configs that somebody has set, and the settings of both services."""
    (entries,) = system.admin.describe_configs([("topic", system.topic)]).values()
    own = {k: it.value for k, it in entries.items() if it.source.name == "DYNAMIC_TOPIC_CONFIG"}
    every = {"topic": own, **system.settings}
    return _table("of name value", [(of, *pair) for of in every for pair in every[of].items()])


def _logs(system: System) -> str:
    """The last different lines of each process."""
    logs = (lines for _, lines in sorted(system.logs.items()))
    return "\n".join(line for lines in logs for line in [*dict.fromkeys(lines)][-LOG_LINES:])


def _records(system: System) -> str:
    """The first records that the group has not committed, where it has the most of them."""
    places = {tp: max(it.start, it.committed or 0) for tp, it in progress(system).items()}
    with system.sim.consumer(auto_offset_reset="earliest") as reader:
        ends = reader.end_offsets(places)
        tp = max(places, key=lambda tp: ends[tp] - places[tp])
        reader.assign([tp])
        reader.seek(tp, places[tp])
        records = reader.poll(1_000)
        while len(records) < RECORD_LINES and (more := reader.poll(100)):  # the next segment
            records += more
    rows = [
        (
            it.partition,
            it.offset,
            f"{(system.now_ms - it.timestamp_ms) / 1_000:.0f} s",
            it.key,
            it.value,
        )
        for it in records[:RECORD_LINES]
    ]
    return _table("partition offset age key value", rows)


def _transactions(system: System) -> str:
    found = system.admin.describe_transactions(system.admin.list_transactions()).values()
    rows = [(it.transactional_id, it.state, it.timeout_ms, it.partitions) for it in found]
    return _table("transactional_id state timeout_ms partitions", rows)


VIEWS: dict[str, Callable[[System], str]] = {
    "lag": _lag,
    "group": _group,
    "topic": _topic,
    "configs": _configs,
    "logs": _logs,
    "records": _records,
    "transactions": _transactions,
}
