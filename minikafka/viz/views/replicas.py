"""A few offsets of one partition on each of its replicas, as three_logs.js draws them.

Each time comes from `instant`, and a row begins with its time. The counts in sentences are those of
the whole partition, so they come from here too, as a *group*: a count, and the first few records.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from copy import copy as shallow_copy
from itertools import groupby, pairwise
from typing import Any

from minikafka.record.batch import read_header
from minikafka.simulator.history import Batch, Log, Partition, records_of
from minikafka.simulator.losses import partition_of, sending_of
from minikafka.viz.index import LIFE
from minikafka.viz.labels import records_text
from minikafka.viz.timeouts import KAFKA_MS, is_shortened, setting_text
from minikafka.viz.views.run import Run, left_out, text_of
from minikafka.viz.views.writes import Write, instant
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.types import uuid_text

MOST_OFFSETS, MOST_REPLICAS, MOST_NAMED = 5, 5, 3
FATES = ("lost", "regained", "twice", "recognised", "redirected", "abandoned")
HARMS = ("killed", "crashed", "stopped", "paused", "cut")
CUTTING = ("truncate", "recovered", "leads", "follows", "append")
"""The events at which the end of a log can go. A tiny broker does not report its recovery."""
FAST_FAILOVER = (
    "minikafka notices a dead process at once, unless it is cut off; Apache Kafka always waits."
)


class Replicas:
    """A partition, and what its producers have sent to it.

    A new topic can take the name of a deleted one. Only the last that has stored a record counts.
    """

    def __init__(self, run: Run, partition: Partition, writes: list[Write]) -> None:
        self.run = run = shallow_copy(run)
        self.partition = partition
        self.writes = writes
        self._ever_sent = sum(each.count for each in writes)
        self._notes = set()
        self._created = next((at for at, _ in partition.leader), 0)
        stored = max([run.before, *(it.written for write in writes for it in write.batches)])
        for (_, old), (moment, new) in pairwise(partition.leader):
            time = run.history.time_of(moment)
            if not old and moment <= stored:
                self._created = moment
                self.writes = [it for it in writes if _last_seen(it) >= time]
                run.before, run.since = max(run.before, moment), max(run.since, time)
                self._notes.add("An earlier topic of this name was deleted, and is not shown.")
            elif not new and stored < moment <= run.last:
                self.writes = [it for it in self.writes if it.tries[0]["left"] < time]
                run.last, run.until = moment - 1, time
                self._notes.add("The picture ends before the topic was deleted.")
        for write in self.writes:
            if "lost" in write.fate and self._is_kept(write):  # a later leader still had it
                write.fate["regained"] = write.fate.pop("lost")

    def having(self, fate: str) -> list[Write]:
        """The writes to which this has happened in the span."""
        return [each for each in self.writes if each.fate.get(fate, -1) >= self.run.since]

    def changes(self, timeline: Iterable[tuple[int, Any]]) -> list[int]:
        """The moments in the span at which a value has changed. Its first value does not count."""
        return [at for at, _ in [*timeline][1:] if self.run.before < at <= self.run.last]

    def unanswered_at(self, moment: int) -> Write:
        """The first write that is still to be acknowledged at this moment, or else the last."""
        time = instant(self.run, moment)
        later = (
            it
            for it in self.writes
            if it.fate.get("acknowledged", it.fate.get("abandoned", time)) >= time
        )
        return next(later, self.writes[-1])

    def offset_of(self, write: Write, which: int) -> int:
        """The offset of one of its appends, or else the end of the log when it first left."""
        if write.batches:
            return write.batches[which].base
        moment = self.run.history.moment_at(write.tries[0]["left"])
        return max(0, *(log.end.at(moment) for log in self.partition.logs.values()))

    def around(self, focus: Write, offset: int) -> dict[str, Any]:
        """What is drawn: the logs near this offset, and the writes near this one."""
        run, partition = self.run, self.partition
        life = range(self._created, run.last + 1)
        ends = [end for log in partition.logs.values() for at, end in log.end if at in life]
        reach = max([0, *ends])
        earlier = max(0, min(2, MOST_OFFSETS - focus.count))  # the write itself comes first
        first = max(0, min(offset - earlier, reach - MOST_OFFSETS))
        offsets = range(first, first + MOST_OFFSETS + 1)  # the last one is drawn as "…"
        own = [
            (it, n) for it in self.writes if it.producer == focus.producer for n in range(it.count)
        ]
        start = max(0, min(own.index((focus, 0)) - earlier, len(own) - MOST_OFFSETS))
        listed = own[start : start + MOST_OFFSETS]
        stored = [it for it in self.writes if any(_among(each, offsets) for each in it.batches)]
        writes = [*dict.fromkeys([*(write for write, _ in listed), *stored])]
        numbers = {batch: n for n, write in enumerate(writes) for batch in write.batches}
        leaders = self._rows(each for each in partition.leader if each[1] and each[0] in life)
        brokers = [*dict.fromkeys([*(name for _, name in leaders), *partition.logs])]
        logs = {name: partition.logs[name] for name in sorted(brokers[:MOST_REPLICAS])}
        fates = {fate: self.having(fate) for fate in FATES}
        fates["waiting"] = [
            it for it in self.writes if not {"acknowledged", "abandoned"} & {*it.fate}
        ]
        fates["kept"] = [*filter(self._is_kept, fates["abandoned"])]
        losses = {
            time: _group_of([it for it in self.writes if it.fate.get("lost") == time])
            for write in writes
            if (time := write.fate.get("lost"))
        }
        return {
            "name": partition.name,
            "producer": focus.producer,
            "since": run.since,
            "end": run.until + 0.9,
            "first": first,
            "columns": min(MOST_OFFSETS, reach - first),
            "reach": reach,
            "focus": writes.index(focus),
            "writes": [_to_json(each) for each in writes],
            "listed": [[writes.index(write), _texts(write.data, n, 1)[0]] for write, n in listed],
            "totals": {fate: _group_of(each) for fate, each in fates.items()},
            "losses": [*map(list, losses.items())],
            "states": {name: self._rows(self._states(name)) for name in logs},
            "logs": {name: self._cells(log, offsets, numbers) for name, log in logs.items()},
            "high": {name: self._high(log, offsets) for name, log in logs.items()},
            "deletions": [row for log in logs.values() for row in self._deletions(log)],
            "leaders": leaders,
            "vacant": self._vacant(leaders[-1][1]) if leaders and len(logs) > 1 else None,
            "unclean": [instant(run, at) for at, _ in partition.leader if self._is_unclean(at)],
            "isr": self._rows((self._decided(at), isr) for at, isr in partition.isr),
            **self._surroundings(offsets),
        }

    def small_print(self, drawn: dict[str, Any], focus: Write) -> dict[str, str]:
        """The settings that matter here, and what the picture leaves out."""
        run, partition = self.run, self.partition
        config = next(
            it.node.config
            for it in run.sim.cluster_hosts(self._cluster)
            if it.name in drawn["logs"]
        )
        settings = {"acks": "all" if focus.acks < 0 else focus.acks}
        if self.having("twice") or self.having("recognised"):
            settings["enable.idempotence"] = read_header(focus.data).producer_id >= 0
        for name, usual in ("min.insync.replicas", 1), ("unclean.leader.election.enable", False):
            given = {
                what["resource"]: what["value"]
                for time, _, _, _, what in run.trace.of("config_changed")
                if what["config"] == name and time <= run.until
            }
            static = getattr(config, name.replace(".", "_"), usual)
            value = given.get(partition.topic) or given.get("") or static
            if str(value).lower() != str(usual).lower():
                settings[name] = value
        has_died = any(kind in ("killed", "crashed") for _, kind, *_ in drawn["faults"])
        is_fast = has_died and getattr(config, "fast_failover_enable", False)
        if drawn["faults"] and self.changes(partition.isr) and not is_fast:
            if not self.changes(partition.leader):
                settings["replica.lag.time.max.ms"] = config.replica_lag_time_max_ms
            settings["broker.session.timeout.ms"] = config.broker_session_timeout_ms
        starts = {each.node: each.what for each in run.trace.calls if each.kind == "configure"}
        own = starts.get(focus.producer, {})
        for name in KAFKA_MS if drawn["faults"] else ():
            key = name.replace(".", "_")
            timeout_ms: Any = own.get(key) or getattr(config, key, None)
            if is_shortened(name, timeout_ms):
                settings[name] = timeout_ms
        sent = sum(each.count for each in self.writes if each.producer == focus.producer)
        unsent = -self._ever_sent + sum(
            (what["topic"], what["partition"]) == (partition.topic, partition.index)
            for time, _, kind, _, what in run.trace.calls
            if kind == "send" and time <= run.until
        )
        others = left_out(
            partition=len(run.partitions) - 1,
            replica=len(partition.logs) - len(drawn["logs"]),
            producer=len({each.producer for each in self.writes}) - 1,
            offset=drawn["reach"] - drawn["columns"],
        )
        notes = [*sorted(self._notes), others]
        if any(batch.transaction is not None for batch in focus.batches):
            notes.append("A read_committed consumer also waits for the end of the transaction.")
        if unsent > 0:
            notes.append(f"{records_text(unsent)} never left the producer.")
        if sent > len(drawn["listed"]):
            notes.append(f"The producer’s box has {len(drawn['listed'])} of its {sent:,} records.")
        if is_fast and len(partition.logs) > 1:
            notes.append(FAST_FAILOVER)
        words = [setting_text(name, value) for name, value in settings.items()]
        return {
            "settings": ", ".join([partition.name, *words]),
            "note": " ".join(filter(None, notes)),
        }

    @property
    def _cluster(self) -> str:
        return cluster_of(next(iter(self.partition.logs)))

    def _is_kept(self, write: Write) -> bool:
        """Whether the leader has it in the end."""
        log = self.partition.log_at(self.run.last)
        return any(log.batch_with(each.base, self.run.last) is each for each in write.batches)

    def _at(self, moment: int) -> float | None:
        return instant(self.run, moment) if moment <= self.run.last else None

    def _decided(self, moment: int) -> int:
        """A leader reports a smaller ISR after the high watermark that it has allowed."""
        time, _, kind, cause, _ = self.run.trace.events[moment]
        return (
            cause
            if kind == "isr_changed" and self.run.history.time_of(max(0, cause)) == time
            else moment
        )

    def _rows(self, changes: Iterable[tuple[int, Any]]) -> list[list[Any]]:
        return [[self._at(moment), value] for moment, value in changes if moment <= self.run.last]

    def _states(self, broker: str) -> Iterator[tuple[int, str]]:
        """A log is "there", "removed", or "unknown": after a power failure, until it is read."""
        state = ""
        for moment, event in enumerate(self.run.trace):
            if event.node != broker or event.kind not in (*CUTTING, "crashed", "replica_removed"):
                continue
            before = state
            if event.kind == "crashed":
                state = "unknown" if state == "there" else state
            elif partition_of(event.what) == self.partition.name:
                state = "removed" if event.kind == "replica_removed" else "there"
            if state != before:
                yield moment, state

    def _vacant(self, leader: str) -> float | None:
        """Since when the last leader has been running without leading, if the run ends so."""
        since = None
        for moment, (_, node, kind, _, what) in enumerate(self.run.trace):
            is_role = node == leader and kind in ("leads", "follows", "recovered")
            if is_role and moment <= self.run.last and partition_of(what) == self.partition.name:
                is_idle = kind != "leads" and what.get("leader", -1) < 0
                since = (since or self._at(moment)) if is_idle else None
        return since

    def _cells(self, log: Log, offsets: range, writes: dict[Batch, int]) -> list[dict[str, Any]]:
        """A follower's copy has the time at which it `left` the leader, and that `source`."""
        cells = []
        for copy in log.copies:
            batch = copy.batch
            for offset in _among(batch, offsets) if copy.appended <= self.run.last else ():
                (record,) = _texts(batch.data, offset - batch.base, 1) or [
                    [None, "(marker)" if batch.marker else "?"]
                ]
                gone = min(copy.removed, log.compacted.get(offset, copy.removed))
                cell: dict[str, Any] = {
                    "offset": offset,
                    "record": record,
                    "write": writes.get(batch),
                }
                if copy.appended != batch.written:
                    response = sending_of(self.run.trace, self.run.trace.events[copy.appended])
                    cell |= {"left": response.time + 0.5, "source": response.node}
                cells.append(cell | {"since": self._at(copy.appended), "until": self._at(gone)})
        return cells

    def _high(self, log: Log, offsets: range) -> list[list[Any]]:
        near = [
            (at, min(max(it, offsets.start - 1), offsets.stop)) for at, it in log.high_watermark
        ]
        return self._rows(next(equal) for _, equal in groupby(near, key=lambda row: row[1]))

    def _deletions(self, log: Log) -> list[dict[str, Any]]:
        """The groups that have gone from the end of a log. A retry has replaced an old copy."""
        replaced = {batch for write in self.writes for batch in write.batches[:-1]}
        removed = defaultdict(list)
        for copy in log.copies:
            if self._created < copy.removed <= self.run.last and copy.batch.data:
                removed[copy.removed].append(copy.batch)
        return [
            {
                **_group_of(batches),
                "time": self._at(moment),
                "broker": event.node,
                "offset": batches[0].base,
                "is_truncation": event.kind == "truncate",
                "is_old_copy": replaced.issuperset(batches),
            }
            for moment, batches in removed.items()
            if (event := self.run.trace.events[moment]).kind in CUTTING
            and event.what.get("offset", 0) <= batches[0].base
        ]

    def _is_unclean(self, moment: int) -> bool:
        """Whether this new leader was out of sync, and lacks committed records."""
        partition = self.partition
        old, new = partition.leader.at(moment - 1), partition.leader.at(moment)
        if not (old and new) or new in partition.isr.at(moment - 1):
            return False
        return partition.logs[new].end.at(moment) < partition.logs[old].high_watermark.at(moment)

    def _surroundings(self, offsets: range) -> dict[str, Any]:
        """The faults, the voters, and each follower's first fetch from each of these offsets."""
        run = self.run
        nodes = {host.name for host in run.sim.cluster_hosts(self._cluster)}
        states: dict[str, int] = {}
        faults = []
        voters = set()
        fetches: dict[tuple[str, str, int], list[Any]] = {}
        for moment, (_, node, kind, cause, what) in enumerate(run.trace.events[: run.last + 1]):
            if kind in ("cut", "healed"):
                faults.append([self._at(moment), kind, node, what["to"]])
            elif kind in LIFE and node in nodes:
                if states.setdefault(node, LIFE[kind]) != LIFE[kind]:
                    faults.append([self._at(moment), kind, node])
                states[node] = LIFE[kind]
            elif kind == "quorum_role" and node in nodes and what["role"] != "Observer":
                voters.add(node)
            elif kind == "delivered" and isinstance(getattr(what, "body", None), FetchRequest):
                key = what.channel.client, node, self._fetch_offset(what.body)
                if key[0] in nodes and key[2] in offsets and moment > self._created:
                    fetches.setdefault(key, [self._at(cause), self._at(moment), *key])
        return {"faults": faults, "voters": sorted(voters), "fetches": [*fetches.values()]}

    def _fetch_offset(self, request: FetchRequest) -> int:
        for topic in request.topics:
            name = topic.topic or self.run.history.topics.get(uuid_text(topic.topic_id))
            for each in topic.partitions:
                if (name, each.partition) == (self.partition.topic, self.partition.index):
                    return each.fetch_offset
        return -1


def cluster_of(node: str) -> str:
    """The name of a node's cluster: "west" for west-broker-1."""
    return "-".join(node.split("-")[:-2])


def _last_seen(write: Write) -> Any:
    return write.tries[-1].get("written", write.tries[-1]["left"])


def _among(batch: Batch, offsets: range) -> range:
    return range(max(batch.base, offsets.start), min(batch.end, offsets.stop))


def _texts(data: Any, start: int, count: int) -> list[list[str | None]]:
    return [[text_of(it.key), text_of(it.value)] for it in records_of(data)[start : start + count]]


def _group_of(batches: list[Any]) -> dict[str, Any]:
    records = [it for each in batches[:MOST_NAMED] for it in _texts(each.data, 0, MOST_NAMED)]
    count = sum(read_header(each.data).record_count for each in batches)
    return {"count": count, "records": records[:MOST_NAMED]}


def _to_json(write: Write) -> dict[str, Any]:
    """Of several tries in a row that the same broker refuses in the same way, one is enough."""
    alike = groupby(write.tries, key=lambda it: (it["to"], it.get("error") or it["left"]))
    tries = [next(each) for _, each in alike]
    return {**_group_of([write]), **write.fate, "acks": write.acks, "tries": tries}
