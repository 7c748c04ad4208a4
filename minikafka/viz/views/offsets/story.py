"""The steps of `Offsets`: who has written, read, moved and committed, each with its sentence."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import chain, groupby

from minikafka.simulator.history import ABSENT, NOT_YET, Partition
from minikafka.viz.labels import records_text
from minikafka.viz.views.offsets.logs import (
    Deed,
    Json,
    Logs,
    chosen_steps,
    drops_of,
    listed,
    losses_of,
    record_of,
)
from minikafka.viz.views.run import Missing, Run, left_out, text_of

MOST_READERS, MOST_GROUPS, MOST_LOSSES, MOST_WORDS = 3, 2, 2, 32
MOST_LINES, LOG_LINES = 23, 3.75
"""The picture's height, and that of one log. A reader, a group or a loss takes one line."""
LOSSES = ("lose", "drop")
NOTABLE = (
    *(*LOSSES, "repeat", "rekey", "delete", "compact"),
    *("reset", "seek", "grow", "commit", "begin"),
)
"""The kinds of deed that the last sentence may mention, the most surprising first."""


class Story:
    """Raises Missing."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.logs = Logs(run)
        self.partitions = [it for it in run.partitions if _birth(it) <= run.last]
        if not self.partitions:
            raise Missing(
                "This run has no log yet. Send a record, and call the producer’s flush()."
            )
        self.has_one_topic = len({each.topic for each in self.partitions}) == 1
        self.creations = run.trace.of("topic_created", "partitions_created")
        writes = [*self._writes()]
        deeds = [*writes, *self.logs.deeds, *self._moved_keys(writes)]
        deeds += [deed for each in self.partitions for deed in self._changes(each)]
        in_span = (each for each in deeds if run.before < each.moment <= run.last)
        self.deeds = sorted(
            (it for it in in_span if it.partition in self.partitions), key=lambda it: it.moment
        )
        self.writers: dict[Partition, dict[str, int]] = {}  # with the moment of their first write
        for deed in writes:
            if deed.records:
                self.writers.setdefault(deed.partition, {}).setdefault(deed.who, deed.moment)
        notable = (each for each in reversed(self.deeds) if each.kind in NOTABLE)
        self.notable = sorted(notable, key=lambda each: NOTABLE.index(each.kind))
        self.lanes = self._lanes()

    def traits(self) -> Json:
        groups = [[*each] for _, each in groupby(self.deeds, key=lambda it: (it.kind, it.who))]
        groups = [each for each in groups if any(it.partition in self.lanes for it in each)]
        chosen = chosen_steps([(each[0].kind, each[0].who) for each in groups])
        begins = [*(each[0].moment for each in groups), self.run.last + 1]
        steps = [self._step(begins[0] - 1, [], self._opening(groups[0][0]))] if groups else []
        if len(self.deeds) == 1:
            steps.append(self._step(self.run.last, self.deeds, self._explained(self.deeds[0])))
        else:
            for at in chosen:
                moment = max(groups[at][-1].moment, begins[at + 1] - 1)
                steps.append(self._step(moment, groups[at], self._sentence(groups[at])))
            steps.append(self._step(self.run.last, [], self._summary()))
        note = left_out(
            partition=len(self.partitions) - len(self.lanes),
            reader=len({name for it in self.lanes for name in self._readers(it)[MOST_READERS:]}),
            group=len({name for it in self.lanes for name in self._groups(it)[MOST_GROUPS:]}),
            steps=len(groups) - len(chosen),
        )
        readers = (name for each in self.lanes for name in self._readers(each))
        note = f"{note} {self.logs.note_on(readers)}".strip()
        return {"film": {"lanes": [*self.lanes.values()], "steps": steps}, "note": note}

    # --- deeds ---
    def _writes(self) -> Iterator[Deed]:
        events = self.run.trace.events
        for written, batch in self.run.history.appended.items():
            if batch.written != written:
                continue
            # What a replaced leader writes counts only if it leads again, and still has it.
            partition = self.run.history.partition_of(events[written].what)
            elections = (at for at, _ in partition.leader if at > written)
            for moment in chain([written], elections):
                log = partition.log_at(moment)
                if moment <= self.run.last and log.batch_with(batch.base, moment) is batch:
                    break
            else:
                continue
            place = partition, batch.base, batch.end
            if batch.marker:
                yield Deed(moment, "mark", batch.marker, *place)
            else:
                who = events[batch.sent if batch.data else written].node
                kind = "repeat" if self.logs.original_of(batch, log) else "write"
                yield Deed(moment, kind, who, *place, batch.end - batch.base)

    def _moved_keys(self, writes: list[Deed]) -> Iterator[Deed]:
        """Keys that go to another partition after their topic has grown. `end` is the old one."""
        grown = {
            it.what["topic"]: at for at, it in reversed([*self.run.events("partitions_created")])
        }
        homes: dict[tuple[str, bytes], int] = {}
        for deed in writes:
            topic, index = deed.partition.topic, deed.partition.index
            if topic not in grown:
                continue
            batch = deed.partition.log_at(deed.moment).batch_with(deed.first, deed.moment)
            for record in batch.records if batch else ():
                if record.key is None:
                    continue
                if deed.moment < grown[topic]:
                    homes[topic, bytes(record.key)] = index
                elif (home := homes.pop((topic, bytes(record.key)), index)) != index:
                    key = text_of(record.key) or ""
                    yield Deed(deed.moment, "rekey", key, deed.partition, record.offset, home)

    def _changes(self, partition: Partition) -> Iterator[Deed]:
        for group, commits in partition.commits.items():
            yield from (
                Deed(at, "commit", group, partition, to, to) for at, to in commits if to >= 0
            )
        yield from drops_of(partition)
        counts = (it for it in self.creations if it.what["topic"] == partition.topic)
        creation = next((it for it in counts if it.what["partitions"] > partition.index), None)
        if creation and creation.kind == "partitions_created":
            yield Deed(_birth(partition), "grow", "", partition, 0, creation.what["partitions"])
        yield from losses_of(partition, self.run.last)
        moments = {at for log in partition.logs.values() for at, _ in log.start}
        for at in sorted(moments | {at for at, _ in partition.leader}):
            old, new = partition.log_at(at - 1), partition.log_at(at)
            if ABSENT < old.start.at(at - 1) < new.start.at(at):
                reason = self.run.trace.events[at].what.get("reason", "")
                who = "Retention" if reason.startswith("retention") else "The broker"
                yield Deed(at, "delete", who, partition, old.start.at(at - 1), new.start.at(at))
        for offset, at in partition.log_at(self.run.last).compacted.items():
            yield Deed(at, "compact", "", partition, offset, offset + 1, 1)

    # --- rows ---
    def _readers(self, partition: Partition) -> list[str]:
        cursors = self.logs.cursors[partition]
        return sorted(
            cursors, key=lambda it: (bool(cursors[it].last.ended), self.logs.order.get(it, 0))
        )

    def _groups(self, partition: Partition) -> list[str]:
        commits = partition.commits.items()
        return [name for name, it in commits if any(at <= self.run.last for at, _ in it)]

    def _losses(self, partition: Partition) -> list[Deed]:
        losses = [it for it in self.notable if it.kind in LOSSES and it.partition is partition]
        return losses[:MOST_LOSSES][::-1]

    def _lanes(self) -> dict[Partition, Json]:
        """The most eventful partitions that fit."""
        homes = [(it.partition.topic, it.end) for it in self.notable[:1] if it.kind == "rekey"]
        wanted = [each for each in self.partitions if (each.topic, each.index) in homes]
        wanted += [each.partition for each in self.notable if each.kind != "commit"]
        wanted += sorted(self.partitions, key=lambda each: each not in self.writers)
        lanes, used = {}, 0.0
        for partition in sorted(
            dict.fromkeys(wanted), key=lambda it: not it.leader.at(self.run.last)
        ):
            readers = self._readers(partition)[:MOST_READERS]
            groups = self._groups(partition)[:MOST_GROUPS]
            used += LOG_LINES + len(readers) + len(groups) + len(self._losses(partition))
            if used > MOST_LINES:
                break
            anchors = [
                it.end if it.kind in ("delete", "seek", "reset", "begin") else it.first
                for it in self.notable
                if it.partition is partition
            ][:1]
            anchors += [self.logs.cursors[partition][name].last.next for name in readers]
            anchors += [partition.commits[name].at(self.run.last) for name in groups]
            lanes[partition] = self.logs.lane(partition, anchors)
            lanes[partition] |= {"readers": readers, "groups": groups}
        return {each: lanes[each] for each in self.partitions if each in lanes}

    def _step(self, moment: int, deeds: list[Deed], sentence: str) -> Json:
        rows = []
        keys = {it.who for it in self.notable if it.kind == "rekey" and it.moment <= moment}
        for partition, lane in self.lanes.items():
            row = self.logs.row(partition, moment, lane["offsets"])
            own = [each for each in deeds if each.partition is partition and each.records]
            for offset, cell in row["cells"].items():
                reads = self.logs.reads_of(partition, int(offset), moment)
                readers = {self.logs.group_of(it.who, it.moment) or it.who for it in reads}
                if len(readers) < len(reads):
                    cell.setdefault("mark", "again")
                if cell["record"][0] in keys:
                    cell.setdefault("mark", "moved")
                if any(each.first <= int(offset) < each.end for each in own):
                    cell["just"] = own[0].kind
            row["readers"] = [self._reader(it, partition, moment) for it in lane["readers"]]
            row["commits"] = [[it, partition.commits[it].at(moment)] for it in lane["groups"]]
            losses = (it for it in self._losses(partition) if it.moment <= moment)
            row["losses"] = [[it.kind, it.first, it.records] for it in losses]
            writers = self.writers.get(partition, {}).items()
            row["writers"] = [self.logs.name(it) for it, at in writers if at <= moment]
            rows.append(row)
        return {"sentence": sentence, "rows": rows, "who": deeds and self.logs.name(deeds[0].who)}

    def _reader(self, name: str, partition: Partition, moment: int) -> list[object]:
        """Its name, its position, why it has ended, its group, and its lag."""
        cursor = self.logs.cursors[partition][name].at(moment)
        log = partition.log_at(moment)
        end = log.stable_at(moment) if name in self.logs.strict else log.high_watermark.at(moment)
        lag = max(0, end - cursor.next)
        return [self.logs.name(name), *cursor, self.logs.group_of(name, moment), lag]

    # --- sentences ---
    def _place(self, word: str, deeds: list[Deed]) -> str:
        """Such as " in partition 1". A run's only log needs no name."""
        first, *others = dict.fromkeys(each.partition for each in deeds)
        if others:
            return f" {word} {len(others) + 1} partitions"
        name = f"partition {first.index}" if self.has_one_topic else first.name
        return f" {word} {name}" if len(self.partitions) > 1 else ""

    def _records(self, deeds: list[Deed]) -> str:
        count = sum(each.records for each in deeds)
        moment, _, _, partition, offset, *_ = deeds[0]
        batch = partition.log_at(moment).batch_with(offset, moment)
        if count != 1 or not batch or not batch.records:
            return records_text(count)
        key, value = record_of(batch, offset)
        if value is None and key is not None:
            return f"a tombstone for “{key}”"
        return f"“{value}”" if value else records_text(1)

    def _sentence(self, deeds: list[Deed]) -> str:
        """Deeds of one kind and one actor. If they cannot be added up, it tells the last."""
        _, kind, who, partition, first, end, _ = deeds[-1]
        name, records = self.logs.name(who), self._records(deeds)
        where, everywhere = self._place("in", deeds[-1:]), self._place("in", deeds)
        way = "back" if end < first else "on"
        is_spread = any(each.partition is not partition for each in deeds)
        offset = f"an offset{everywhere}" if is_spread else f"offset {end}{where}"
        old = f"old records{everywhere}" if is_spread else f"the records before {offset}"
        is_back = any(each.partition.leader.at(self.run.last) for each in deeds)
        lost = records_text(sum(each.records for each in deeds))
        return {
            "write": f"{name} wrote {records}{self._place('to', deeds)}.",
            "repeat": f"A retry of {name} wrote {records} again.",
            "mark": f"A transaction ended. Its {who} marker takes an offset.",
            "read": f"{name} read {records}{self._place('from', deeds)}.",
            "begin": f"{name} began{' again' * (first != ABSENT)} at offset {end}{where}.",
            "seek": f"{name} moved {way} from offset {first} to {end}{where}.",
            "reset": f"Offset {first} was not{where or ' in the log'}. "
            f"{name} reset its position to {end}.",
            "commit": f"Group {who} committed {offset}.",
            "delete": f"{who} deleted {old}.",
            "compact": f"Compaction removed {records}.",
            "lose": f"The log{'s' * is_spread} lost {lost}{everywhere}.",
            "drop": f"The {'old ' * is_back}topic {who} was deleted with {lost}.",
            "grow": f"{partition.topic} grew to {end} partitions.",
            "rekey": f"After {partition.topic} grew, key “{who}” went to "
            f"partition {partition.index} instead of {end}.",
        }[kind]

    def _opening(self, deed: Deed) -> str:
        """The moment before the first deed. It is short, so that a click is answered at once."""
        verbs = {"write": "sends", "read": "polls", "seek": "will move"}
        if deed.kind in verbs:
            return f"{self.logs.name(deed.who)} {verbs[deed.kind]}."
        return "Nothing has changed yet."

    def _explained(self, deed: Deed) -> str:
        """The only deed of a run, with what it teaches."""
        name, record = self.logs.name(deed.who), self._records([deed])
        if deed.kind == "write" and deed.records == 1:
            place = self._place("of", [deed]) or " of the log"
            lesson = f"It gets the next offset, {deed.first}."
            return f"{name} has added {record} at the end{place}. {lesson}"
        if deed.kind == "read" and deed.records == 1:
            lesson = f"The record stays in the log; only {name}’s position has moved."
            return f"{name} has read {record} at offset {deed.first}. {lesson}"
        if deed.kind == "seek" and deed.end < deed.first:
            return (
                f"{name} has moved its position back to offset {deed.end}. It reads on from there."
            )
        return self._sentence([deed])

    def _summary(self) -> str:
        said = []
        if writes := [each for each in self.deeds if each.kind == "write"]:
            names = listed((self.logs.name(each.who) for each in writes), "producers")
            said.append(f"{names} wrote {self._records(writes)}{self._place('to', writes)}.")
        reads: Counter[str] = Counter()
        for deed in self.deeds:
            if deed.kind == "read":
                reads[self.logs.name(deed.who)] += deed.records
        if len(reads) > MOST_READERS:
            said.append(f"{len(reads)} consumers read {records_text(reads.total())} in all.")
        elif reads:
            parts = []
            for name, count in reads.items():
                verb = "fetched" if name in self.logs.unrecorded else "read"
                parts.append(f"{name} {verb} {records_text(count)}")
            said.append(f"{listed(parts)}.")
        facts: dict[str, int] = {}  # with their moments
        for kind, same in groupby(self.notable, key=lambda each: each.kind):
            deeds = [*same][::-1]
            sentence = self._sentence([each for each in deeds if each.who == deeds[-1].who])
            is_told = kind == "grow" and any(each.kind == "rekey" for each in self.notable)
            if kind == "rekey" and len(deeds) > 1:
                sentence = f"After the topic grew, {len(deeds)} keys went to other partitions."
            if kind == "commit" and len(groups := {each.who for each in deeds}) > 1:
                sentence = f"{len(groups)} groups committed their offsets."
            fits = len(" ".join([*said, *facts, sentence]).split()) <= MOST_WORDS
            if kind in (*LOSSES, "reset") or (fits and not is_told):
                facts[sentence] = deeds[-1].moment
        said += sorted(facts, key=lambda each: facts[each])
        last = self.run.last
        logs = (each.log_at(last) for each in self.partitions)
        if any(log.stable_at(last) < log.high_watermark.at(last) for log in logs):
            said.append("A transaction is still open.")
        if self.run.has_span:
            return " ".join(said) or "Nothing was written or read in this time."
        return " ".join(said) or "No record has reached the log. Send one, and call flush()."


def _birth(partition: Partition) -> int:
    return next((moment for moment, _ in partition.leader), NOT_YET)
