"""The overview's findings: sentences on what stands out in a run, and the views that draw it.

What still blocks the run comes first, and then the worst of what has happened. Long stalls are
apart from these, because the overview has a line for each of their causes.
"""

from __future__ import annotations

import json
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import chain, pairwise
from operator import itemgetter
from typing import NamedTuple

from minikafka.node import MS
from minikafka.simulator.account.causes import USUAL
from minikafka.simulator.account.errors import refused_sends
from minikafka.simulator.account.fates import offsets_of
from minikafka.simulator.account.history import NOT_YET, Partition
from minikafka.simulator.account.outages import Outages
from minikafka.simulator.account.reads import count_records, repeats_in
from minikafka.simulator.account.sends import Send
from minikafka.simulator.account.stall import GROUP, LONG_US, cost_of
from minikafka.simulator.account.texts import text_of
from minikafka.simulator.account.writes import Lot
from minikafka.viz.kit.reassignments import (
    NEW,
    Reassignment,
    brokers_text,
    reassignments_of,
    standing_of,
)
from minikafka.viz.kit.run import counted, duration, moment_of, sentence_of
from minikafka.viz.kit.stall_words import Told, spoken, told_of
from minikafka.viz.kit.waiting import waits_in
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.offsets.skew import is_skewed, kept_writes, record_counts
from minikafka.viz.views.offsets.split_keys import split_keys
from minikafka.viz.views.overview.readers import Reader

MANY = 20
"""How many records a skewed partition, a lag or the part above a high watermark needs to count."""
SLOW_US = 1_000_000
OF_REPLICAS = {
    **dict.fromkeys(["in sync", "under min ISR", "slow", "stale", "throttle"], "Replication"),
    **dict.fromkeys(["down", "paused", "isolated", "starting", "no leader"], "Failover"),
}
"""The view that shows each kind of fact about a replicated partition."""
SEVERAL_REASSIGNMENTS = {
    "running": "Reassignments of {:,} partitions are still running.",
    "complete": "Reassignments changed the replicas of {:,} partitions.",
    "cancelled": "The reassignments of {:,} partitions were cancelled.",
}


class Finding(NamedTuple):
    sentence: str
    call: str


def call_of(view: str, **arguments: str | int | None) -> str:
    """The source text of a view's call, such as `Offsets(sim, topic="orders")`."""
    parts = ["sim"]
    for name, value in arguments.items():
        if value is not None:
            parts.append(f"{name}={json.dumps(value, ensure_ascii=False)}")
    return f"{view}({', '.join(parts)})"


def records_were(count: int, kind: str = "record") -> str:
    return f"{counted(count, kind)} {'was' if count == 1 else 'were'}"


class Findings:
    """Finds what stands out in a run. Iterating gives up to three `Finding`s of each kind."""

    def __init__(self, logs: Logs, readers: list[Reader], lots: list[Lot]) -> None:
        self.run = run = logs.run
        self.logs = logs
        self.name = logs.name
        self.readers = readers
        self.outages = Outages(run.history)
        self.lots = lots
        self.sends = [lot.send for lot in lots]  # each stands for its lot
        self.stalls = run.account.stalls.between(0, run.until)
        self._told = told_of(self.stalls, run.until)
        self.fates: dict[str | None, list[Lot]] = defaultdict(list)
        for lot in lots:
            self.fates[lot.fate].append(lot)
        self.topics: dict[str, list[Partition]] = defaultdict(list)
        for partition in run.partitions:
            self.topics[partition.topic].append(partition)

    def __iter__(self) -> Iterator[Finding]:
        """The findings in three rounds, each with one of every kind, the most important first."""
        kinds = [
            (Finding(wait.sentence, "") for wait in self.run.account.waits.wrong_addresses),
            self._quorum(),
            self._vacancies(),
            self._open_transactions(),
            self._losses(),
            self._crashes(),
            self._refused_records(),
            self._refused_requests(),
            self._failures(),
            self._duplicates(),
            self._split_keys(),
            self._aborts(),
            self._waits(is_usual=False),
            self._skips(),
            self._repeats(),
            self._skews(),
            self._lags(),
            self._reassignments(),
            self._failovers(),
            self._added_brokers(),
            self._rebalances(),
            (self._about_stall(told) for told in self._told if not is_long(told)),
            self._slow_sends(),
            self._replicas(),
            self._removals(),
            self._waits(is_usual=True),
        ]
        for kind in kinds * 3:
            if finding := next(kind, None):
                has_nothing = finding.call.startswith("Offsets") and not self.topics
                yield finding._replace(call="") if has_nothing else finding

    def long_stalls(self, *, is_usual: bool) -> Iterator[Finding]:
        """A finding for each cause that still holds a client up, or has done so for long.

        A usual cause, such as the delay of a new group, has passed and was no fault.
        """
        for told in filter(is_long, self._told):
            has_no_fault = bool(told.cause) and all(fact.kind in USUAL for fact in told.cause)
            if is_usual == (has_no_fault and not told.is_present):
                yield self._about_stall(told)

    def plain(self) -> Iterator[Finding]:
        """The findings for a run in which nothing stands out: how much was written and read."""
        writes = {send.write for send in self.sends if send.write and send.write.kept}
        if writes:
            records = records_were(sum(write.count for write in writes))
            batches = counted(len({write.kept[0] for write in writes}), "batch")
            yield Finding(f"{records} written in {batches}.", self._batching())
        for reader in self.readers:
            count = count_records(chain(*reader.reads.values()))
            yield self._about_reader(reader, f"has {reader.verb} {counted(count, 'record')}")
        if not writes:
            voters = {event.node for _, event in self.run.events("quorum_role")}
            call = call_of("Election") if len(voters) > 1 else ""
            yield Finding("No record has been written yet.", call)

    def verdict(self) -> Iterator[Finding]:
        """Whether records were lost, if a broker has died. A reader asks that even if none was."""
        brokers = {host.name for host in self.run.sim._servers_by_address.values() if host.address}
        if not any(event.node in brokers for _, event in self.run.events("killed", "crashed")):
            return
        yield from self._losses()
        writes = [send.write for send in self.sends if send.write]
        has_promised = any(each.outcome == "acknowledged" and each.acks != 0 for each in writes)
        if not has_promised or any(each.lost for each in writes):
            return
        if any(map(self._is_vacant, self.run.partitions)):  # the next leader's log decides
            yield Finding("No acknowledged record is known to be lost so far.", "")
        else:
            yield Finding("No acknowledged record is lost.", "")

    # --- records ---
    def _losses(self) -> Iterator[Finding]:
        if lots := self.fates["lost"]:
            writes = [lot.send.write for lot in lots]
            has_acks = all(it and it.acks != 0 and not it.is_left_behind for it in writes)
            kind = "acknowledged record" if has_acks else "record"
            sentence = f"{records_were(records_in(lots), kind)} lost."
            partition = partitions_of(lots).most_common(1)[0][0]
            has_failed_over = len(partition.logs) > 1 and len(partition.takeovers) > 1
            yield Finding(sentence, self._at("Failover" if has_failed_over else "Offsets", lots))

    def _refused_records(self) -> Iterator[Finding]:
        refused = refused_sends(self.run.account.writes)
        writes = (send.write for send in self.sends if send.write and send in refused)
        errors = Counter((write.producer, write.error) for write in writes)
        for (node, error), count in errors.most_common():
            words = f"got the error {error} for {counted(count, 'record')}"
            yield self._about_producer(node, words)

    def _refused_requests(self) -> Iterator[Finding]:
        for wait in self.run.account.waits.errors:
            group = self.run.account.groups.by_name.get(wait.group or "")
            yield Finding(wait.sentence, self._groups(group.name) if group and group.owners else "")

    def _failures(self) -> Iterator[Finding]:
        errors: Counter[tuple[str, str]] = Counter()
        for send, count, _ in self.lots:
            error = send.write.error if send.write else send.error
            if error and not is_undone(send) and send.producer not in self.run.account.outside:
                errors[send.producer, error] += count
        for (node, error), count in errors.most_common():
            yield self._about_producer(node, f"gave up on {counted(count, 'record')}: {error}")
        dropped: Counter[str] = Counter()
        for send, count, _ in self.fates["dropped"]:
            if not is_undone(send):
                dropped[send.producer] += count
        for node, count in dropped.items():
            yield self._about_producer(node, f"ended before {records_were(count)} written")

    def _duplicates(self) -> Iterator[Finding]:
        if lots := self.fates["written twice"]:
            sentence = f"{records_were(records_in(lots))} written again by a retry."
            yield Finding(sentence, self._at("Offsets", lots))

    def _split_keys(self) -> Iterator[Finding]:
        for topic in self.topics:
            if sentence := split_keys(self.logs, topic):
                yield Finding(sentence, call_of("Offsets", topic=self._if_needed(topic)))

    def _slow_sends(self) -> Iterator[Finding]:
        """The finding about the slowest acknowledgement, unless stalls explain most of its wait."""
        writes = self.run.account.writes
        waits = [(0, "", True)]  # a duration in µs, a producer, and whether it asks for acks
        for send, _, _ in self.fates["stored"]:
            write = send.write
            is_timed = send.sent_us is not None or send.producer in writes.outside
            if write and write.outcome == "acknowledged" and is_timed:
                answered = self.run.history.time_of(write.ended or 0)
                waits.append((answered - writes.seen_us(send), send.producer, write.acks != 0))
        wait, node, has_acks = max(waits)
        stalls = [it for it in self.stalls if (it.client, it.goal) == (node, "write")]
        if wait >= max(SLOW_US, 2 * cost_of(stalls, self.run.until)):
            goal = "for an acknowledgement" if has_acks else "until a record was sent"
            if node in writes.outside:
                goal += ", counted from the first request"
            goal += ", which is unexplained" * (wait >= LONG_US)
            yield self._about_producer(node, f"waited up to {duration(wait)} {goal}")

    def _removals(self) -> Iterator[Finding]:
        if lots := self.fates["deleted"]:
            yield Finding(f"{records_were(records_in(lots))} deleted.", self._at("Offsets", lots))

    def _aborts(self) -> Iterator[Finding]:
        if lots := self.fates["aborted"]:
            count = records_in(lots)
            fact = f"{records_were(count)} aborted"
            sentence = f"{fact}, so read_committed skips {'them' if count > 1 else 'it'}."
            yield Finding(sentence, self._at("Offsets", lots))
        elif lots := [lot for lot in self.lots if is_undone(lot.send)]:
            verb = "died in" if lots[0].fate == "dropped" else "aborted"
            words = f"{verb} a transaction before {records_were(records_in(lots))} written"
            yield self._about_producer(lots[0].send.producer, words)

    def _open_transactions(self) -> Iterator[Finding]:
        told = set()
        for send in self.sends:
            write = send.write
            if not write or write.transaction != "open" or send.producer in told:
                continue
            for offset in offsets_of(send, self.run.last)[:1]:
                told.add(send.producer)
                fact = f"A transaction of {self.name(send.producer)} is still open"
                effect = f"read_committed cannot pass offset {offset} of {write.partition.name}"
                yield Finding(f"{fact}, so {effect}.", self._in("Offsets", write.partition))

    def _skews(self) -> Iterator[Finding]:
        counts = record_counts(self.run)
        for topic, partitions in self.topics.items():
            hot = max(partitions, key=lambda partition: counts[partition])
            total = sum(counts[partition] for partition in partitions)
            if counts[hot] < MANY or not is_skewed([counts[each] for each in partitions]):
                continue
            sentence = f"{hot.name} got {counts[hot]:,} of the topic’s {total:,} records"
            writes = (write for write in kept_writes(self.run) if write.partition is hot)
            keys = Counter(chain.from_iterable(write.keys for write in writes))
            ((key, count),) = keys.most_common(1)
            if key is not None and 2 * count > counts[hot]:
                sentence += f", and {count:,} have the key “{text_of(key)}”"
            yield Finding(f"{sentence}.", call_of("Offsets", topic=self._if_needed(topic)))

    # --- readers ---
    def _crashes(self) -> Iterator[Finding]:
        errors = {it.node: it.what["error"] for _, it in self.run.events("process_failed")}
        for name, error in errors.items():
            sentence = f"The program {name} failed with {error.partition('(')[0]}."
            yield Finding(sentence, call_of("Offsets"))

    def _waits(self, *, is_usual: bool) -> Iterator[Finding]:
        """The findings about clients that still wait at the end, for usual or unusual reasons.

        It is usual that a consumer finds nothing new, or that a busy producer has records in
        flight.
        """
        began = (self.run.account.writes.seen_us(lot.send) for lot in self.fates["waiting"])
        is_stuck = any(time < self.run.until - SLOW_US for time in began)
        for wait in waits_in(self.run, "logs"):
            is_on_its_way = wait.kind == "record" and not is_stuck
            is_told = wait.kind in ("error", "address")  # by a finding of its own
            if is_told or is_usual != (is_on_its_way or wait.kind == "empty"):
                continue
            group = self.run.account.groups.by_name.get(wait.group or "")
            if wait.kind == "record":
                call = self._batching(wait.client)
            elif group and group.owners and not wait.topic:
                call = self._groups(group.name)
            else:
                call = call_of("Offsets", topic=self._if_needed(wait.topic))
            yield Finding(wait.sentence, call)

    def _skips(self) -> Iterator[Finding]:
        for reader in self.readers:
            missed: Counter[str] = Counter()
            for partition in reader.cursors:
                missed += reader.missed_in(partition)
            if count := missed["skipped"]:
                yield self._about_reader(reader, f"skipped {counted(count, 'record')}")
            if count := missed["expired"]:
                words = f"missed {counted(count, 'record')} that the broker has deleted"
                yield self._about_reader(reader, words)

    def _repeats(self) -> Iterator[Finding]:
        """A finding for each group or consumer that has read records again.

        It says so if aborts explain them all, because exactly-once processing must then read again.
        """
        aborts = sorted(send.write.opened for send in self.sends if send.write and is_undone(send))
        for reader in self.readers:
            repeats = [reads for each in reader.cursors for reads in repeats_in(reader.reads[each])]
            if not repeats:
                continue
            words = f"read {counted(count_records(chain(*repeats)), 'record')} again"
            pairs = (pair for reads in repeats for pair in pairwise(map(moment_of, reads)))
            if all(bisect_left(aborts, old) < bisect_left(aborts, new) for old, new in pairs):
                words += " after an abort"
            finding = self._about_reader(reader, words)
            if reader.group in self.run.account.groups.by_name:
                finding = finding._replace(call=self._groups(reader.name))
            yield finding

    def _lags(self) -> Iterator[Finding]:
        for reader in self.readers:
            moment, peak = reader.peak
            had_read = any(reads[0].moment < moment for reads in reader.reads.values() if reads)
            if peak < MANY or not (had_read or reader.lag.last >= MANY):  # it has only begun late
                continue
            words = f"has a lag of {reader.lag.last:,}" if reader.lag.last else "has no lag"
            if reader.lag.last < 0.8 * peak:
                words += f" now, but had a lag of {peak:,}"
            yield self._about_reader(reader, words)

    def _rebalances(self) -> Iterator[Finding]:
        for name, group in self.run.account.groups.by_name.items():
            if count := len(group.rebalances()):
                sentence = f"Group {name} had {counted(count, 'rebalance')}."
                yield Finding(sentence, self._groups(name))

    # --- brokers ---
    def _quorum(self) -> Iterator[Finding]:
        roles = {}
        has_led = False
        for _, event in self.run.events("quorum_role", "killed", "crashed", "stopped"):
            if event.kind == "quorum_role" or event.node in roles:
                roles[event.node] = event.what.get("role")
                has_led = has_led or roles[event.node] == "Leader"
        if has_led and len(roles) > 1 and "Leader" not in roles.values():
            yield Finding("The controllers have no leader.", call_of("Election"))

    def _vacancies(self) -> Iterator[Finding]:
        """The finding about the partition that still has no leader, and has lacked one longest."""
        outages = self.outages.by_partition
        partitions = [each for each in self.run.partitions if self._is_vacant(each)]
        if partitions:
            first = min(partitions, key=lambda each: outages[each][-1][0])
            length = self.run.until - outages[first][-1][0]
            sentence = f"{first.name} has no working leader"
            if length >= MS:
                sentence = f"{first.name} has had no working leader for {duration(length)}"
            if others := len(partitions) - 1:
                verb = "have" if others > 1 else "has"
                sentence += f", and {counted(others, 'other partition')} {verb} none either"
            yield self._about_leader(first, sentence)

    def _is_vacant(self, partition: Partition) -> bool:
        return self.outages.lacks_leader(partition, self.run.last)

    def _failovers(self) -> Iterator[Finding]:
        """The finding about the longest past time in which a partition had no working leader.

        Without such a time, it counts the partitions that have got a new leader.
        """
        outages = [
            (until - since, partition)
            for partition in self.run.partitions
            for since, until in self.outages.by_partition[partition]
            if until - since >= MS and (until < self.run.until or not self._is_vacant(partition))
        ]
        if not outages:
            if moved := sum(map(has_moved, self.run.partitions)):
                sentence = f"{counted(moved, 'partition')} got a new leader."
                yield Finding(sentence, call_of("Failover"))
            return
        length, partition = max(outages, key=itemgetter(0))
        sentence = f"{partition.name} had no working leader for {duration(length)}"
        if others := {each for _, each in outages} - {partition}:
            sentence += f", and {counted(len(others), 'other partition')} had an outage too"
        elif len(outages) > 1:
            sentence += f", in one of {len(outages)} outages"
        yield self._about_leader(partition, sentence)

    def _reassignments(self) -> Iterator[Finding]:
        """A finding for each state, such as "running", that a partition's last reassignment has."""
        by_state: dict[str, dict[Partition, Reassignment]] = defaultdict(dict)
        for partition in self.run.partitions:
            for last in reassignments_of(partition, self.run.last)[-1:]:
                by_state[last.state][partition] = last
        for state, words in SEVERAL_REASSIGNMENTS.items():
            if len(alike := by_state[state]) > 1:
                yield Finding(words.format(len(alike)), call_of("Cluster"))
            elif alike:
                ((partition, last),) = alike.items()
                is_written = partition in self.run.account.writes.by_partition
                call = self._in("Replication", partition) if is_written else call_of("Cluster")
                yield Finding(sentence_of(last.words(partition.name)), call)

    def _added_brokers(self) -> Iterator[Finding]:
        if added := list(self.run.history.added):
            was, has = ("was", "has") if len(added) == 1 else ("were", "have")
            count = sum(
                name in each.assigned.last for each in self.run.partitions for name in added
            )
            words = f"{brokers_text(added)} {was} added"
            if count:
                words += f", and {has} {counted(count, 'replica')} of these partitions"
            elif self.topics:
                words += f", but {has} no replica of these partitions"
            yield Finding(sentence_of(words), call_of("Cluster"))

    def _replicas(self) -> Iterator[Finding]:
        for partition in self.run.partitions:
            log = partition.log_at(self.run.last)
            waiting = log.end.last - log.high_watermark.last
            if waiting >= MANY:
                sentence = f"In {partition.name}, {waiting:,} offsets are above the high watermark."
                yield Finding(sentence, self._in("Replication", partition))
        behind: dict[str, list[Partition]] = defaultdict(list)
        for partition in self.run.partitions:
            for broker in out_of_sync(partition):
                behind[broker].append(partition)
        for broker, partitions in behind.items():
            where = counted(len(partitions), "partition")
            sentence = f"In {where}, {spoken(broker)} is out of sync."
            yield Finding(sentence, self._in("Replication", partitions[0]))

    # --- calls ---
    def _if_needed(self, topic: str | None) -> str | None:
        """The topic for a view's call, or None if the call needs no `topic=`."""
        return topic if topic in self.topics and len(self.topics) > 1 else None

    def _in(self, view: str, partition: Partition) -> str:
        """The call that shows one partition in a view."""
        has_others = len(self.topics.get(partition.topic, ())) > 1
        index = partition.index if has_others else None
        return call_of(view, topic=self._if_needed(partition.topic), partition=index)

    def _at(self, view: str, lots: list[Lot]) -> str:
        """The call that shows these records in a view, with their partition if they share one."""
        first, *others = partitions_of(lots)
        return call_of(view) if others else self._in(view, first)

    def _groups(self, name: str) -> str:
        return call_of("Groups", group=name if len(self.run.account.groups.by_name) > 1 else None)

    def _batching(self, node: str = "") -> str:
        """The call of `Batching` for a producer, or of `Offsets` if its send times are unknown."""
        producers = {send.producer for send in self.sends if send.settings is not None}
        producers |= self.run.account.writes.outside & {send.producer for send in self.sends}
        if not producers or (node and node not in producers):
            return call_of("Offsets")
        return call_of("Batching", client=self.name(node) if node and len(producers) > 1 else None)

    def _about_stall(self, told: Told) -> Finding:
        """A stall's sentence, with the view that shows its cause or its client."""
        stall = told.stall
        kinds = {fact.kind for fact in told.cause}
        partition = self.run.history.partitions.get(stall.key or ("", 0))
        is_drawn = (
            partition in self.run.partitions and partition in self.run.account.writes.by_partition
        )
        name = stall.client.removeprefix(GROUP) if partition else stall.place
        group = self.run.account.groups.by_name.get(name)
        if "no majority" in kinds:
            call = call_of("Election")
        elif partition and is_drawn and len(partition.logs) > 1 and kinds & OF_REPLICAS.keys():
            views = [view for kind, view in OF_REPLICAS.items() if kind in kinds]
            call = self._in(views[0], partition)
        elif stall.goal == "write":
            call = self._batching(stall.client)
        elif group and group.owners:
            call = self._groups(group.name)
        else:
            call = call_of("Cluster")
        return Finding(told.sentence, call)

    def _about_leader(self, partition: Partition, sentence: str) -> Finding:
        call = self._in("Failover", partition) if len(partition.logs) > 1 else ""
        return Finding(f"{sentence}.", call)

    def _about_producer(self, node: str, words: str) -> Finding:
        return Finding(f"{self.name(node)} {words}.", self._batching(node))

    def _about_reader(self, reader: Reader, words: str) -> Finding:
        name = reader.name if len(self.readers) > 1 else None
        if reader.group:
            return Finding(f"Group {reader.name} {words}.", call_of("Offsets", group=name))
        return Finding(f"{reader.name} {words}.", call_of("Offsets", client=name))


def is_long(told: Told) -> bool:
    return told.is_present or told.longest >= LONG_US // 2


def is_undone(send: Send) -> bool:
    """Whether a record is in a transaction that was aborted, or whose producer has died."""
    write = send.write
    if write is None or not (write.transaction or (send.settings or {}).get("transactional_id")):
        return False
    is_given_up = write.outcome == "dropped" or write.error == "INVALID_TXN_STATE"
    return write.transaction == "aborted" or is_given_up


def records_in(lots: list[Lot]) -> int:
    return sum(lot.records for lot in lots)


def partitions_of(lots: list[Lot]) -> Counter[Partition]:
    """How many of these records each partition has got."""
    counts: Counter[Partition] = Counter()
    for send, count, _ in lots:
        if send.write:
            counts[send.write.partition] += count
    return counts


def has_moved(partition: Partition) -> bool:
    """Whether a partition has got another leader, but not by a deletion or a reassignment."""
    changes = pairwise(partition.leader)
    return any(new and old in partition.assigned.at(moment) for (_, old), (moment, new) in changes)


def out_of_sync(partition: Partition) -> list[str]:
    """The brokers that have a replica in the end, but are not in the ISR. New ones do not count."""
    isr = partition.isr.last if partition.leader.last else []  # it may have been deleted
    new = (name for name in partition.assigned.last if standing_of(partition, name).last == NEW)
    fine = {*isr, *new}
    for last in reassignments_of(partition, NOT_YET)[-1:]:
        if last.state == "complete" and last.ended > partition.isr.since(NOT_YET):
            fine.update(partition.decided_isr.last)  # the leader has yet to hear of it
    holders = [
        name for name in sorted(partition.assigned.last) if partition.logs[name].end.last >= 0
    ]
    return [broker for broker in holders if isr and broker not in fine]
