"""The sentences below the picture of `Offsets`: one for each step, and a summary of the run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from itertools import groupby

from minikafka.simulator.account.history import ABSENT, Partition
from minikafka.simulator.account.kills import Kill
from minikafka.viz.kit.kills import STOPPED, kills_text
from minikafka.viz.kit.labels import records_text
from minikafka.viz.kit.run import Run, listed, paragraph
from minikafka.viz.views.offsets.cursors import ALL_ENDINGS, Deed
from minikafka.viz.views.offsets.logs import Logs, record_of
from minikafka.viz.views.offsets.series import Series
from minikafka.viz.views.offsets.skew import is_skewed, record_counts
from minikafka.viz.views.offsets.split_keys import split_keys
from minikafka.viz.views.offsets.track import MOST_READERS

MOST_WORDS = 32  # in a summary, apart from kills and what is ALWAYS_TOLD
ALWAYS_TOLD = ("lose", "miss", "drop", "reset", "alter", "equal")
LARGE = 50  # from this many records on, a summary tells skew and lag, and nothing ROUTINE
ROUTINE = ("commit", "begin")


class Sentences:
    """Puts writes, reads, commits and other `Deed`s into words."""

    def __init__(self, logs: Logs, partitions: list[Partition]) -> None:
        self.run = logs.run
        self.logs = logs
        self.partitions = partitions

    def opening(self, deed: Deed) -> str:
        """The replay's first sentence, such as "shop sends.", which announces the first `Deed`.

        It is short, so that a click is answered at once.
        """
        verbs = {"write": "sends", "read": "polls", "seek": "will move"}
        if deed.who in self.logs.unrecorded:
            verbs["read"] = "fetches"
        if deed.kind in verbs:
            return f"{self.logs.name(deed.who)} {verbs[deed.kind]}."
        return "Nothing has changed yet."

    def series(self, series: list[Series]) -> str:
        """The text for one step of the replay. If it has several series, it adds them up."""
        deeds, remarks = series[-1]
        if len(series) > 1:
            return self._several(series)
        if not remarks:
            return self.step(deeds)
        if remarks[0].kind == "rekey" and sum(deed.records for deed in deeds) == 1:
            return self.step(remarks)
        return paragraph(self.step(deeds), self._fact(remarks))

    def _several(self, series: list[Series]) -> str:
        deeds = [deed for each in series for deed in each.deeds]
        totals = [self._writes(deeds), self._reads(deeds)]
        groups = [deed.who for deed in deeds if deed.kind == "commit" and deed.end != ABSENT]
        if groups:
            totals.append(f"{listed((f'group {name}' for name in groups), 'groups')} committed")
        if told := [total for total in totals if total]:
            return f"In {len(series)} steps, {listed(told)}."
        return f"{len(series)} steps follow. {self.step(series[-1].deeds)}"

    def step(self, deeds: list[Deed]) -> str:
        """The sentence for `Deed`s that have one kind and one actor.

        If they cannot be added up, it tells the last.
        """
        _, kind, who, partition, first, end, *_ = deeds[-1]
        name = self.logs.name(who)
        records = _records(deeds)
        where = self._place("in", deeds[-1:])
        everywhere = self._place("in", deeds)
        is_spread = any(deed.partition is not partition for deed in deeds)
        match kind:
            case "write":
                return f"{name} wrote {records}{self._place('to', deeds)}."
            case "repeat":
                return f"A retry of {name} wrote {records} again."
            case "equal" if len(deeds) == 1:
                return f"{records} is equal to an earlier record."
            case "equal":
                return f"{records} are equal to earlier ones."
            case "mark":
                return f"A transaction ended. Its {who} marker takes an offset."
            case "read":
                return f"{name} {self.logs.verb_of(who)} {records}{self._place('from', deeds)}."
            case "begin" if is_spread:
                return f"{name} began to read{everywhere}."
            case "begin" if first == ABSENT:
                return f"{name} began at offset {end}{where}."
            case "begin":
                return f"{name} began again at offset {end}{where}."
            case "seek" if is_spread:
                way = "back" if all(deed.end < deed.first for deed in deeds) else "its position"
                return f"{name} moved {way}{everywhere}."
            case "seek":
                way = "back" if end < first else "on"
                return f"{name} moved {way} from offset {first} to {end}{where}."
            case _ if kind == STOPPED:
                return f"{name} stopped reading."
            case _ if kind in ALL_ENDINGS:
                return f"{name} {kind}."
            case "reset":
                place = where or " in the log"
                return f"Offset {first} was not{place}. {name} reset its position to {end}."
            case "commit" if end == ABSENT:
                return f"The committed offset of group {who}{where} is gone."
            case "commit" if is_spread:
                return f"Group {who} committed an offset{everywhere}."
            case "commit":
                return f"Group {who} committed offset {end}{where}."
            case "alter" if is_spread:
                return f"An administrator reset the offsets of group {who}{everywhere}."
            case "alter":
                return f"An administrator reset group {who} to offset {end}{where}."
            case "delete" if is_spread:
                return f"{who} deleted old records{everywhere}."
            case "delete":
                return f"{who} deleted the records before offset {end}{where}."
            case "compact":
                return f"Compaction removed {records}."
            case "lose" if is_spread:
                return f"The logs lost {records}{everywhere}."
            case "lose":
                return f"The log lost {records}{where}."
            case "miss":
                return f"{self._producers(deeds)} lost {records} on the way to the log."
            case "drop" if any(deed.partition.leader.at(self.run.last) for deed in deeds):
                return f"The old topic {who} was deleted with {records}."
            case "drop":
                return f"The topic {who} was deleted with {records}."
            case "grow":
                return f"{partition.topic} grew to {end} partitions."
        move = f"went to partition {partition.index} instead of {end}"  # the kind is "rekey"
        return f"After {partition.topic} grew, key “{who}” {move}."

    def lesson(self, deed: Deed) -> str:
        """The text for a run in which only one thing has happened, with what that teaches."""
        name = self.logs.name(deed.who)
        record = _records([deed])
        if deed.kind == "write" and deed.records == 1 and deed.batch:
            place = self._place("of", [deed]) or " of the log"
            lesson = f"It gets the next offset, {deed.first}."
            return f"{name} has added {record} at the end{place}. {lesson}"
        if deed.kind == "read" and deed.records == 1 and deed.who not in self.logs.unrecorded:
            lesson = f"The record stays in the log; only {name}’s position has moved."
            return f"{name} has read {record} at offset {deed.first}. {lesson}"
        if deed.kind == "seek" and deed.end < deed.first:
            lesson = "It reads on from there."
            return f"{name} has moved its position back to offset {deed.end}. {lesson}"
        return self.step([deed])

    def summary(
        self, deeds: list[Deed], notable: list[Deed], readers: set[str], kills: list[Kill]
    ) -> str:
        """The text that sums up a run: the totals, then kills and `notable` events by time."""
        said = self._totals(deeds)
        if sum(self.logs.ends[each] for each in self.partitions) >= LARGE:
            said += [skew_text(self.run, self.partitions), self._lag(readers)]
            notable = [deed for deed in notable if deed.kind not in ROUTINE]
        said.append(unfinished_text(self.logs, self.partitions, readers))
        for topic in dict.fromkeys(partition.topic for partition in self.partitions):
            said.append(split_keys(self.logs, topic))

        facts = self._facts_that_fit(notable, said)
        if kills:
            facts[kills_text(kills, self.logs.name, self.run.before)] = kills[0].moment
        said += sorted(facts, key=lambda fact: facts[fact])

        last = self.run.last
        logs = (partition.log_at(last) for partition in self.partitions)
        if any(log.stable_at(last) < log.high_watermark.at(last) for log in logs):
            said.append("A transaction is still open.")
        return paragraph(*said)

    def _facts_that_fit(self, notable: list[Deed], said: list[str]) -> dict[str, int]:
        """A sentence and its moment for each kind of `Deed`, as far as the summary has room."""
        has_moved_keys = any(deed.kind == "rekey" for deed in notable)
        facts: dict[str, int] = {}
        for kind, latest_first in groupby(notable, key=lambda deed: deed.kind):
            if kind == "grow" and has_moved_keys:
                continue
            deeds = list(latest_first)[::-1]
            sentence = self._fact(deeds)
            words = " ".join([*said, *facts, sentence]).split()
            if kind in ALWAYS_TOLD or len(words) <= MOST_WORDS:
                facts[sentence] = deeds[-1].moment
        return facts

    def _lag(self, readers: set[str]) -> str:
        """The sentence about the consumer with the largest lag, or "" if none is behind."""
        last = self.run.last
        lags: Counter[str] = Counter()
        for partition in self.partitions:
            for who, cursor in self.logs.cursors[partition].items():
                if who in readers and cursor.last.is_reading:
                    lags[who] += self.logs.lag_of(who, partition, last) or 0
        for who, lag in (+lags).most_common(1):
            return f"{self.logs.name(who)} has a lag of {lag}."
        return ""

    def _totals(self, deeds: list[Deed]) -> list[str]:
        undone = (write for write in self.run.account.writes.all if write.transaction == "aborted")
        aborted_batches = {batch for write in undone for batch in write.kept}
        aborted = [deed for deed in deeds if deed.kind == "write" and deed.batch in aborted_batches]
        verb = "was" if sum(deed.records for deed in aborted) == 1 else "were"
        aborts = f"{_records(aborted)} {verb} aborted" if aborted else ""
        return [f"{total}." for total in (self._writes(deeds), aborts, self._reads(deeds)) if total]

    def _writes(self, deeds: list[Deed]) -> str:
        """Words such as "shop wrote 4 records", or "" if nobody has written."""
        writes = [deed for deed in deeds if deed.kind == "write"]
        if not writes:
            return ""
        return f"{self._producers(writes)} wrote {_records(writes)}{self._place('to', writes)}"

    def _reads(self, deeds: list[Deed]) -> str:
        """Words such as "billing read 4 records", or "" if nobody has read."""
        reads: Counter[str] = Counter()
        for deed in deeds:
            if deed.kind == "read":
                reads[deed.who] += deed.records
        if len(reads) > MOST_READERS:
            verb = self.logs.verb_of(*reads)
            return f"{len(reads)} consumers {verb} {records_text(reads.total())} in all"
        parts = [
            f"{self.logs.name(who)} {self.logs.verb_of(who)} {records_text(count)}"
            for who, count in reads.items()
        ]
        return listed(parts) if parts else ""

    def _fact(self, deeds: list[Deed]) -> str:
        """The sentence that sums up `Deed`s of one kind. It may tell only the last actor's."""
        last = deeds[-1]
        actors = {deed.who for deed in deeds}
        if last.kind == "rekey" and len(deeds) > 1:
            return f"After the topic grew, {len(deeds)} keys went to other partitions."
        if last.kind == "commit" and len(actors) > 1:
            return f"{len(actors)} groups committed their offsets."
        return self.step([deed for deed in deeds if deed.who == last.who or deed.kind == "miss"])

    def _producers(self, deeds: list[Deed]) -> str:
        return listed((self.logs.name(deed.who) for deed in deeds), "producers")

    def _place(self, word: str, deeds: list[Deed]) -> str:
        """Words for where something has happened, such as " in partition 1"; "" for an only log."""
        first, *others = {deed.partition for deed in deeds}
        if others:
            return f" {word} {len(others) + 1} partitions"
        if len(self.partitions) == 1:
            return ""
        if all(partition.topic == first.topic for partition in self.partitions):
            return f" {word} partition {first.index}"
        return f" {word} {first.name}"


def skew_text(run: Run, partitions: Collection[Partition]) -> str:
    """The sentence that gives the fullest partition's share of its topic, or "" without skew."""
    counts = record_counts(run)
    hot = max(partitions, key=lambda each: counts[each])
    topic = [counts[each] for each in partitions if each.topic == hot.topic]
    if not is_skewed(topic):
        return ""
    return f"{hot.name} got {100 * counts[hot] // sum(topic)} % of its topic’s records."


def unfinished_text(logs: Logs, partitions: Collection[Partition], readers: Collection[str]) -> str:
    """The sentence about consumed records that never reached the program's output topic, or ""."""
    counts: Counter[tuple[str, str]] = Counter()
    for moment, read, output in logs.unfinished:
        if read.partition in partitions and read.consumer in readers and moment > logs.run.before:
            counts[logs.name(read.consumer), output] += 1
    for (who, output), count in counts.most_common(1):
        return f"{who} committed {records_text(count)} that did not reach {output}."
    return ""


def _records(deeds: list[Deed]) -> str:
    """Words for some records: their number, as in "3 records", or the value of a single one."""
    count = sum(deed.records for deed in deeds)
    batch = deeds[0].batch
    if count != 1 or not batch or not batch.records:
        return records_text(count)
    key, value = record_of(batch, deeds[0].first)
    if value is None and key is not None:
        return f"a tombstone for “{key}”"
    return f"“{value}”" if value else records_text(1)
