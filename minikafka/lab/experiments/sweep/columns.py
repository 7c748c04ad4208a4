"""Turns one run into a row of a sweep, and into the notes that say how to read it.

Every record is counted once: sent = acknowledged + failed + waiting. The numbers summarize the
run's account (simulator/account/), and consumer_columns.py adds the lag and the pauses of the
consumers.

      sends      │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │ │
      producer   metadata, connection, id ─► the first acknowledgement
                 └─────── its start ────────┘└──── these records count

A producer's start can take 100 ms, which would be the 99th percentile of a short run, whatever the
settings are. So its records are left out, with two exceptions. After a fault, a slow start is part
of the fault's cost. And if a producer sends most of its records at once, there is no other time.

A record that is never acknowledged always counts, or a setting would look faster for giving up. If
it has failed, or is lost with `acks=0`, its latency is infinite. If it still waits, it counts with
its wait so far, because every busy run ends with some records on their way. But once it has waited
much longer than the latest records, the run shows nothing about its end, so it is infinite too.

`records_per_s` begins when the producer has its metadata and its id. It leaves out the records from
before that, unless they are the majority, as in a burst. It never leaves out time after a fault.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from copy import copy
from heapq import nlargest
from math import ceil, inf
from operator import itemgetter
from statistics import mean
from typing import Any

from minikafka.engine.consumer.node import ConsumerNode
from minikafka.lab.experiments.findings import exceptions
from minikafka.lab.experiments.findings.late_work import AUDIT
from minikafka.lab.experiments.findings.verdicts import failed_stops, harms_of_work
from minikafka.lab.experiments.sweep.consumer_columns import Readers
from minikafka.node import MS, NEVER, Request
from minikafka.simulator.account import Account, account_of
from minikafka.simulator.account.fates import fate_of
from minikafka.simulator.account.history import cluster_of
from minikafka.simulator.account.outages import Outages, seconds_in, seconds_without_quorum
from minikafka.simulator.account.sends import Attempt, Send, Write
from minikafka.simulator.account.totals import ACKS_0_NOTE, Tally, total
from minikafka.simulator.machine import SimulatedHost
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event, Trace

Row = dict[str, Any]
Finished = tuple[int, float]
"""When a record has reached its goal, and how long that took."""

MEASURES = {
    "sent": "records sent",
    "acknowledged": "records acknowledged",
    "records_per_s": "records acknowledged per second",
    "p50_ms": "median latency, ms",
    "p95_ms": "95th percentile of the latency, ms",
    "p99_ms": "99th percentile of the latency, ms",
    "lost": "records lost",
    "duplicated": "records written twice",
    "unavailable_s": "seconds without a partition's leader",
}
"""The columns after the settings and the seed, with the titles of their axes."""
MORE = {
    "unacknowledged": "records that have failed, or still wait at the end",
    "requests": "produce requests",
    "batch_records": "records in a batch, on average",
    "batch_bytes": "bytes in a batch as it is sent, on average",
    "work_lost": "work that was not done",
    "work_repeated": "work that was done again",
    "work_reordered": "work that was done out of order",
}
"""Further columns. A setting may take one's name. The last three need `count_work`."""
TITLES = {
    **MEASURES,
    **MORE,
    "no_quorum_s": "seconds without a controller quorum",
    "failed": "records that have failed",
    "waiting": "records without an outcome at the end",
    "late_arrivals": "arrivals that waited for earlier ones",
    "missed_arrivals": "arrivals whose call never began",
    "poll_p50_ms": "median time from send to poll, ms",
    "poll_p99_ms": "99th percentile from send to poll, ms",
    "fetches": "fetch requests of the consumers",
    "peak_lag": "highest lag of a group, in offsets",
    "no_reader_s": "longest time without a reader, s",
    "unpolled": "acknowledged records not polled",
    "read_again": "records read again",
    "rebalances": "rebalances of the groups",
}
"""All columns. A setting or a story's own column may take one of the names that are added here."""
FAILURE = "program_failure"
"""The first column of all rows if a program has failed in any run. It holds a sentence, or ""."""

FAULTS = "killed", "crashed", "paused", "cut", "slowed", "slowdown", "dropped", "process_killed"

WITHOUT_START = (
    "The percentiles leave out a producer's start: the acknowledged records that it sent before "
    "its first acknowledgement."
)
WITH_START = (
    "In a run whose producer began after a fault, or sent most of its records before its first "
    "acknowledgement, the percentiles include the producer's start."
)
GAPS = "unavailable_s", "no_quorum_s", "no_reader_s"
OPEN_NOTE = (
    "A gap that was still open at the end of its run counts as inf. If it would end, let the story "
    "run until then."
)
RESTART_NOTE = "In some runs, a program failed with a KafkaError, and was restarted."
UNFINISHED_NOTE = (
    "In some runs, work_lost counts work that was still not done, and may be only late."
)
LATE_NOTE = (
    "Arrivals are served one at a time, so a call that blocked has made others wait "
    "(late_arrivals). The latencies include that wait."
)
LOOP_NOTE = (
    "A record that is not sent inside a call of sim.arrivals is timed from its send. The latencies "
    "leave out any earlier wait, such as in your own queue or behind a blocked send."
)
NESTED = (
    "blocking calls have held each other up, because a story has one thread, so the measured times "
    "would be wrong; write such clients as programs (sim.process)"
)
NESTED_MS = 200
LOOKUP_MS = 1_000
"""The first send to a new topic waits about 100 ms for its metadata, as a part of its start."""
UNKNOWN_FACTOR, LATEST = 2, 50
"""A wait so far counts up to twice the longest time of the last 50 records that have finished."""
MANY = 0.05
"""A note names a share of late arrivals above this. Most runs have a few."""
OTHER_PRODUCERS_NOTE = (
    "A record of aiokafka or kafka-python counts only once its request has left. The latency "
    "of kafka-python begins only then."
)
OTHER_CONSUMERS_NOTE = (
    "Except for fetches and rebalances, the consumers' columns cover only mk.Producer and "
    "mk.Consumer, and two groups must not share a client_id."
)
WITHOUT_JOIN = (
    "Where a group has joined early and before any fault, the poll times leave out the records "
    "that were sent until then, but peak_lag counts them."
)
WITH_JOIN = (
    "Where a group began with a backlog, or has joined after a fault or after most sends, the poll "
    "times include the records that were sent until then."
)
POLLS = "poll_p50_ms", "poll_p99_ms"
DEFINITIONS = {
    **dict.fromkeys([WITHOUT_START, WITH_START], ("p50_ms", "p95_ms", "p99_ms", *POLLS)),
    **dict.fromkeys([WITHOUT_JOIN, WITH_JOIN], (*POLLS, "peak_lag")),
    OPEN_NOTE: GAPS,
}
"""These notes only say how some columns are counted, so a figure of others leaves them out."""


class Meter:
    """Create it before a story, and call `read` after it. It does not change the run."""

    def __init__(self, sim: Simulator) -> None:
        assert sim.trace is not None
        self.notes: set[str] = set()
        self._sim, self._trace = sim, sim.trace
        self._readers = Readers(sim)
        self._records: list[Send] = []
        self._starts: set[Send] = set()  # the records that all percentiles leave out
        self._auditors: set[str] = set()
        sim._clients.on_start = self._watch

    def _watch(self, host: SimulatedHost) -> None:
        node = host.node
        if isinstance(node, ConsumerNode):
            if all(getattr(node.config, name) == value for name, value in AUDIT.items()):
                self._auditors.add(node.name)
            else:
                self._readers.add(host)

    def read(self, acts: Sequence[Act] = ()) -> Row:
        """Raises ValueError if the run cannot be measured."""
        account = account_of(self._trace)
        self._records = account.writes.sends
        if self._held_up_us() > NESTED_MS * MS:
            raise ValueError(NESTED)
        first_fault = min((each.time for each in self._trace.of(*FAULTS)), default=NEVER)
        row = self._producing(account, first_fault) | self._arriving()
        row |= self._consuming(account, first_fault) | self._working()
        self._note(OPEN_NOTE, inf in map(row.get, GAPS))
        self.notes.update(failed_stops(self._sim))
        if failure := self._failure(acts):
            return row | {FAILURE: failure}
        self._note(RESTART_NOTE, self._trace.of("process_failed"))
        return row

    def _held_up_us(self) -> int:
        """How long blocking calls have kept others from returning, apart from finding a topic."""
        lookups = {
            (it.producer, it.blocked_us) for it in self._records if it.blocked_by == "metadata"
        }
        total_us = covered = 0
        for client, began, ended in sorted(self._sim._nested, key=itemgetter(1)):
            if (client, began) not in lookups or ended - began > LOOKUP_MS * MS:
                total_us += max(0, ended - max(began, covered))
                covered = max(covered, ended)
        return total_us

    def _failure(self, acts: Sequence[Act]) -> str:
        """How a program has failed, or has missed work without any fault. Empty if none has."""
        if harm := exceptions.first_failure(self._sim, acts):
            return f"{harm.brief} {harm.details}".rstrip()
        for harm in harms_of_work(self._sim):
            is_missing = harm.kind in ("lost work", "unfinished work")
            if is_missing and harm.at_ms * MS < exceptions.first_fault(self._sim, acts):
                return f"Without any fault, {harm.brief}"
        return ""

    def _producing(self, account: Account, first_fault: int) -> Row:
        tally = Tally(self._trace)
        writes = account.writes.all
        acknowledged = total(tally.acknowledged)
        unacknowledged = tally.sent - acknowledged
        row: Row = {"sent": tally.sent, "acknowledged": acknowledged}
        row["unacknowledged"] = unacknowledged
        row["records_per_s"] = self._rate(account, first_fault)
        times = self._latencies(account, first_fault)
        row |= {f"p{percent}_ms": _percentile_ms(times, percent) for percent in (50, 95, 99)}
        row["lost"] = total(tally.lost) + total(tally.left_behind)
        row["duplicated"] = total(tally.duplicates)
        outages = Outages(account.history, self._users(account))
        row["unavailable_s"] = inf if outages.is_open else seconds_in(outages.intervals)
        row["no_quorum_s"] = seconds_without_quorum(account.history)
        row |= _batching(writes)
        failed = sum(write.count for write in writes if write.outcome == "failed")
        failed += sum(bool(send.error) for send in self._records)
        has_others = any(write.is_foreign for write in writes)
        row["failed"] = None if has_others else failed
        row["waiting"] = None if has_others else unacknowledged - failed
        self._note(ACKS_0_NOTE, tally.has_acks_0)
        self._note(OTHER_PRODUCERS_NOTE, has_others)
        return row

    def _began(self, send: Send) -> int:
        if send.sent_us is None and send.write:
            return self._trace.events[send.write.opened].time
        return send.began_us

    def _start_of(self, sends: Collection[Send], started: int, fault: int) -> set[Send] | None:
        """The records that were sent before a client had started. None if they have to stay in."""
        early = {send for send in sends if self._began(send) < started}
        if early and (fault < started or 2 * len(early) > len(sends)):
            return None
        return early

    def _latencies(self, account: Account, first_fault: int) -> list[float]:
        times: list[Finished] = []
        for ends in _acknowledgements(account):
            start = self._start_of(ends, min(ends.values()), first_fault)
            self.notes.add(WITH_START if start is None else WITHOUT_START)
            self._starts.update(start or ())
            times += [
                (ends[it], ends[it] - self._began(it)) for it in ends if it not in self._starts
            ]
        waits = [*self._missed_waits()]
        for send in self._records:
            outcome = _outcome_of(send.write) if send.write else fate_of(send, account.last)
            if outcome != "acknowledged":
                waits.append(self._wait_of(send, outcome))
        return _with_unfinished(times, waits)

    def _wait_of(self, send: Send, fate: str | None) -> float:
        """The latency of a record that has not reached its goal by the end of the run."""
        return inf if fate in ("failed", "dropped", "lost") else self._sim.now - self._began(send)

    def _missed_waits(self) -> Iterator[float]:
        """How long each user of `sim.arrivals` has waited for a call that has not begun."""
        if all(send.queued_us is None for send in self._records):
            return  # those calls send nothing
        for arrivals in self._sim._all_arrivals:
            due, random = arrivals._due, copy(arrivals._random)
            for _ in range(arrivals.count_missed()):
                yield self._sim.now - int(due)
                due += arrivals._interval_us(random)

    def _rate(self, account: Account, first_fault: int) -> float | None:
        writes = [it for it in account.writes.all if _outcome_of(it) == "acknowledged"]
        if not writes:
            return 0.0
        first = min(writes, key=lambda write: write.ended or 0)
        sends = [send for write in writes for send in write.sends]
        started = min(map(self._began, self._records))
        ready = self._ready_us(first, account)
        if started < ready <= first_fault:
            started = ready
            later = [send for send in sends if self._began(send) >= ready]
            sends = later if 2 * len(later) > len(sends) else sends
        time_us = self._sim.now - started
        return round(len(sends) * 1e6 / time_us, 1) if time_us else None

    def _ready_us(self, first: Write, account: Account) -> int:
        """When a producer could have sent its first batch, however long that batch has lingered."""
        left = account.history.time_of(first.attempts[-1].left)
        if len(first.attempts) > 1:
            return left
        asked = _requests(account, "Metadata", "InitProducerId")
        times = [each.time for each in asked if each.node == first.producer and each.time <= left]
        return max(times, default=0)

    def _arriving(self) -> Row:
        arrivals = self._sim._all_arrivals
        without_user = [send for send in self._records if send.queued_us is None]
        has_own_queue = arrivals and without_user and without_user == self._records
        has_blocked = any(send.write and send.blocked_by == "memory" for send in without_user)
        self._note(LOOP_NOTE, has_own_queue or has_blocked)
        late = sum(each.late_calls for each in arrivals)
        missed = sum(each.count_missed() for each in arrivals)
        self._note(LATE_NOTE, any(each.late_calls > MANY * each.calls for each in arrivals))
        return {"late_arrivals": late, "missed_arrivals": missed} if arrivals else {}

    def _users(self, account: Account) -> dict[str, set[str]]:
        """The clients that write or read each topic."""
        users = defaultdict(set)
        for send in account.writes.made:
            users[send.topic].add(send.producer)
        for fetch in _requests(account, "Fetch"):
            for topic in fetch.what.body.topics if fetch.node not in self._auditors else ():
                users[account.history.name_of(topic)].add(fetch.node)
        return users

    def _fetchers(self, account: Account) -> list[str]:
        """The sender of each consumer's fetch."""
        ignored = {host.name for host in self._sim._servers_by_address.values()} | self._auditors
        return [each.node for each in _requests(account, "Fetch") if each.node not in ignored]

    def _consuming(self, account: Account, first_fault: int) -> Row:
        fetchers = self._fetchers(account)
        groups = self._readers.read(account)
        if not (groups or fetchers):
            return {}
        members = {host.name for group in groups for host in group.hosts}
        has_others = OTHER_PRODUCERS_NOTE in self.notes
        self._note(OTHER_CONSUMERS_NOTE, has_others or {*fetchers} - members)
        first_send = min(map(self._began, self._records), default=0)
        times: list[Finished] = []
        waits: list[float] = []
        gaps, peaks = [], []
        for group in groups:
            lags = group.lags(account.history)
            peaks.append(max(lags))
            waits += [self._wait_of(*each) for each in group.awaited(account)]
            if group.started is not None:
                start = self._start_of(group.polled, group.started, first_fault)
                if group.had_backlog:
                    start = None
                self._note(WITH_JOIN, start is None)
                self._note(WITHOUT_JOIN, start)
                counted = group.polled.keys() - self._starts - (start or set())
                times += [(group.polled[it], group.polled[it] - self._began(it)) for it in counted]
                gaps.append(group.longest_gap(first_send, self._sim.now, lags[-1]) / 1e6)
        waits += self._missed_waits() if times or waits else ()
        polls = _with_unfinished(times, waits)
        row: Row = {f"poll_p{percent}_ms": _percentile_ms(polls, percent) for percent in (50, 99)}
        row["fetches"] = len(fetchers)
        row["peak_lag"] = max(peaks, default=None)
        row["no_reader_s"] = max(gaps, default=None)
        unpolled = [group.count_unpolled(self._records) for group in groups]
        row["unpolled"] = None if has_others else max(unpolled, default=None)
        row["read_again"] = sum(group.count_repeats() for group in groups) if groups else None
        row["rebalances"] = _count_rebalances(self._trace, first_send)
        return row

    def _working(self) -> Row:
        for harm in harms_of_work(self._sim):
            if harm.kind == "unfinished work":
                self.notes.add(UNFINISHED_NOTE)
                self._note(harm.details, harm.details)
        counts = [each.what for each in self._trace.of("work_counted")]
        self._note(UNFINISHED_NOTE, any(each.get("unread") for each in counts))
        row: Row = {}
        for name in ("lost", "repeated", "reordered") if counts else ():
            is_counted = name != "reordered" or all(name in each["checked"] for each in counts)
            row[f"work_{name}"] = sum(each[name] for each in counts) if is_counted else None
        return row

    def _note(self, note: str, applies: object) -> None:
        if applies:
            self.notes.add(note)


def _with_unfinished(finished: list[Finished], waits: list[float]) -> list[float]:
    """All times. A wait so far counts only if the latest records have had a similar one."""
    limit = UNKNOWN_FACTOR * max((time for _, time in nlargest(LATEST, finished)), default=0)
    return [time for _, time in finished] + [wait if wait <= limit else inf for wait in waits]


def _count_rebalances(trace: Trace, since: int) -> int:
    """The new assignments of all groups after a time, apart from the first one of each group.

    With the classic protocol, each is a generation. With KIP-848, it is an assignment epoch.
    """
    groups = set()
    count = 0
    for time, node, _, _, what in trace.of("assigned"):
        group = cluster_of(node), what["group"]
        count += group in groups and time > since and what["members"] > 0
        groups.add(group)
    return count


def _requests(account: Account, *apis: str) -> list[Event]:
    sent = (event for _, event in account.events_of(*apis) if event.kind == "sent")
    return [event for event in sent if isinstance(event.what, Request)]


def _outcome_of(write: Write) -> str | None:
    """With `acks=0`, a producer calls a batch acknowledged although no broker may ever store it."""
    return "lost" if write.acks == 0 and write.lost is not None else write.outcome


def _acknowledgements(account: Account) -> list[dict[Send, int]]:
    """For each start of a producer, the times at which its records were acknowledged."""
    by_producer: dict[object, dict[Send, int]] = defaultdict(dict)
    for write in account.writes.all:
        if write.ended and _outcome_of(write) == "acknowledged":
            ends = by_producer[write.producer, id(write.sends[0].settings)]
            ends |= dict.fromkeys(write.sends, account.history.time_of(write.ended))
    return [*by_producer.values()]


def _batching(writes: list[Write]) -> Row:
    """Each retry counts. The halves of a split batch share their first attempt."""
    counts = Counter[Attempt]()
    for write in writes:
        counts.update(dict.fromkeys(write.attempts, write.count))
    sizes = [attempt.size_bytes for attempt in counts]
    return {
        "requests": len({attempt.left for attempt in counts}),
        "batch_records": round(mean(counts.values()), 1) if counts else None,
        "batch_bytes": round(mean(sizes), 1) if counts else None,
    }


def _percentile_ms(times_us: list[float], percent: int) -> float | None:
    return sorted(times_us)[ceil(percent * len(times_us) / 100) - 1] / MS if times_us else None
