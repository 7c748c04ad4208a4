"""The parts of a group's replay. Each has one sentence, and pace.py says how long it takes.

    A and B share ─► B commits ─► B is killed ─► silence ─► B is removed ─► A gets ─► A reads again

A replay has the latest rebalance, and as many other parts as fit. The rest plays without words.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, groupby

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.members import ENDS, Change
from minikafka.simulator.account.reads import Read
from minikafka.viz.views.groups.pace import Instant, Pace, Part
from minikafka.viz.views.groups.plot import Handover, Plot
from minikafka.viz.views.groups.sentences import Sentences
from minikafka.viz.views.groups.timers import Timer
from minikafka.viz.views.run import moment_of
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.topics import partitions_of

LONGEST_MS = 29_900
LEAST_WAIT_US = 1_000_000  # a shorter silence has no sentence
AFTERMATH = 0.15  # the share of a wait that passes under the sentence before it
MOST_TRIED = 24  # of a run's less important parts
MOVING = ("assign", "revoke", "left", "slow", "removed", "rejoin")  # these move partitions' lines
OPTIONAL = ("again", "freeze", "resume", "seek")  # the group does not change with these
MERGED = ("join", "rejoin", "revoke", "assign", "unplugged", "again")  # across members

Series = list[Change]  # the changes that one sentence tells


class Parts:
    """Finds the parts that a replay could have, and chooses among them."""

    def __init__(self, plot: Plot, say: Sentences, pace: Pace, lanes: list[Partition]) -> None:
        self.plot = plot
        self.say = say
        self.pace = pace
        self.lanes = lanes
        self.series = self._merge_changes()
        self.events = [self._event(series) for series in self.series]

    def chosen(self, timers: list[Timer]) -> list[Part]:
        """The parts to tell, in the order of the run."""
        chosen: list[Part] = []
        for bundle in self._bundles(timers):
            new = [part for part in bundle if not any(map(part.overlaps, chosen))]
            trial = sorted(chosen + new)
            if not new or self._has_hole(trial):
                continue
            if self.pace.length_ms(self._with_opening(trial)) <= LONGEST_MS:
                chosen = trial
        return self._with_opening(chosen)

    def _has_hole(self, parts: list[Part]) -> bool:
        """Whether a change between the first of these parts and the latest rebalance is untold."""
        first = parts[0].end.moment
        between = (part for part in self.events if first < part.end.moment <= self.plot.before)
        return any(part.kind not in OPTIONAL and part not in parts for part in between)

    def _bundles(self, timers: list[Timer]) -> Iterator[list[Part]]:
        """Lists of parts that are told together or not at all, the most important first."""
        focus = self._events_of(self.plot.focus)
        waits = sorted(self._waits(timers), key=lambda wait: wait.begin.time - wait.end.time)
        recent = [wait for wait in waits if wait.end.moment >= self.plot.before]
        latest = self.events[::-1]
        repeats = [part for part in latest if part.kind == "again"]
        pauses = [part for part in latest if part.kind in ("freeze", "resume", "seek")]
        firsts = {part.kind: part for part in reversed(focus)}
        lasts = {part.kind: part for part in focus}
        ends = [*focus[:1], *recent[:1], *focus[-1:], *repeats[:1]]
        main = [*ends, *pauses[:4], *firsts.values(), *lasts.values(), *focus[:MOST_TRIED]]
        yield from ([part] for part in [*main, *repeats[:4], *recent[:4]])
        yield from map(self._events_of, self.plot.told[:-1])
        handover = [part for part in self._handover() if part.begin >= self.pace.start]
        yield handover
        yield [part for part in handover if part.kind == "commit"]
        for episode in self.plot.episodes[::-1][:MOST_TRIED]:
            events = self._events_of(episode)
            if episode is self.plot.episodes[0] and not self.plot.group.readers_at(
                self.pace.start.moment
            ):
                events = [part for part in events if part.kind != "join"]
            yield events
        yield from ([part] for part in sorted([*waits, *repeats, *pauses])[::-1][:MOST_TRIED])

    def _with_opening(self, parts: list[Part]) -> list[Part]:
        """The parts, after one that passes quickly through the time before them."""
        plot = self.plot
        pace = self.pace
        assigns = (part.end for part in self.events if part.kind == "assign")
        begin = pace.start
        if not plot.group.readers_at(begin.moment):
            begin = next(assigns, pace.end)
        end = parts[0].begin if parts else pace.end
        if begin > end:
            return parts
        count = sum(begin.moment < moment <= end.moment for moment in plot.group.rebalances())
        if not count:
            changes = (it.end for it in self.events if it.kind in MOVING and it.end <= end)
            begin = max([begin, *changes])
        sentence = self.say.earlier(count) if count else self.say.sharing(end.moment)
        return [Part(begin, end, "opening", sentence), *parts] if sentence else parts

    # --- changes ---
    def _merge_changes(self) -> list[Series]:
        """The group's changes, pauses, seeks and repeated reads, in a list for each sentence."""
        plot = self.plot
        group = plot.group
        polls = {(read.moment, read.consumer) for read in plot.repeats}
        changes = [Change(moment, "again", who) for moment, who in polls]
        changes += [Change(seek.moment, "seek", seek.who) for seek in plot.seeks]
        changes += [each for each in group.changes if each.kind != "assign" or each.partitions]
        for moment, who in group.unnoticed_pauses():
            changes.append(Change(moment, "freeze", who))
            end = plot.end_of_pause(who, moment)
            if group.states[who].at(end) == "member":
                changes.append(Change(end, "resume", who))
        changes = [each for each in changes if plot.run.before < each.moment <= plot.closed]
        changes.sort(key=moment_of)
        return [list(alike) for _, alike in groupby(changes, _subject_of)]

    def _event(self, series: Series) -> Part:
        kind = series[0].kind
        acts = sorted({change.moment for change in series})
        if kind == "join":
            acts = acts[-1:]
        is_sudden = kind not in (*MOVING, "again") and len(acts) == 1
        return self.pace.part(kind, self.say.step(series), acts, is_sudden)

    def _events_of(self, episode: list[Change]) -> list[Part]:
        changes = {(change.moment, change.kind) for change in episode}
        pairs = zip(self.series, self.events, strict=True)
        return [part for series, part in pairs if (series[-1].moment, part.kind) in changes]

    # --- waits ---
    def _waits(self, timers: list[Timer]) -> Iterator[Part]:
        """For each timer, the longest time in which it runs and the group does not change."""
        pace = self.pace
        begins = [pace.start, *(part.end for part in self.events)]
        ends = [*(part.begin for part in self.events), pace.end]
        for timer in timers[-MOST_TRIED:]:
            started = Instant(timer.first, timer.since)
            calms = [
                (max(begin, started), end)
                for begin, end in zip(begins, ends, strict=True)
                if timer.first <= end.moment < timer.end
            ]
            for begin, end in sorted(calms, key=lambda calm: calm[0].time - calm[1].time)[:1]:
                if end.time - begin.time >= LEAST_WAIT_US:
                    later = pace.between(begin, end, AFTERMATH)
                    yield Part(later, end, "wait", self.say.wait(timer, later.moment, end.moment))

    # --- a handover ---
    def _handover(self) -> Iterator[Part]:
        """The last commit and poll of a moved partition's old owner, and the new one's first poll.

        The polls count only if records were left over, which the new owner then begins with.
        """
        plot = self.plot
        handovers = [(each, move) for each in self.lanes for move in plot.handovers(each.name)]
        if not handovers:
            return
        partition, (old, got, new, taken) = max(handovers, key=lambda pair: self._rank(*pair))
        committed = plot.committed(partition, taken)
        moment = partition.commits[plot.group.name].since(taken)
        if sent := self._request(old, partition, committed, range(got, moment + 1)):
            commit = self.pace.part("commit", self.say.commit(old, partition, committed), [moment])
            yield commit._replace(begin=self.pace.before(sent))

        reads = sorted(chain(*plot.readings[partition].reads.values()), key=moment_of)
        before = [read for read in reads if read.consumer == old and got < read.moment < taken]
        after = [read for read in reads if read.consumer == new and read.moment > taken]
        has_lag = plot.lag(partition, taken) > 0
        if before and (before[-1].offset >= committed or has_lag):
            yield self._poll(before[-1], self.say.poll(before[-1]))
        if has_lag and after and after[0].offset == committed and after[0] not in plot.repeats:
            yield self._poll(after[0], self.say.continuation(after[0]))

    def _rank(self, partition: Partition, handover: Handover) -> tuple[bool, ...]:
        """Prefer a handover in the latest rebalance, with repeats, from a member that has ended."""
        plot = self.plot
        is_repeated = any(read.partition is partition for read in plot.repeats)
        has_ended = plot.group.states[handover.old].at(handover.taken) in ENDS
        return handover.taken > plot.before, is_repeated, has_ended

    def _poll(self, read: Read, sentence: str) -> Part:
        return self.pace.part("read", sentence, [read.moment])

    def _request(self, who: str, partition: Partition, offset: int, moments: range) -> int | None:
        """The last of these moments at which a member has asked to commit this offset."""
        for moment in reversed(moments):
            _, node, kind, _, what = self.plot.run.trace.events[moment]
            body = getattr(what, "body", None)
            if (node, kind) == (who, "sent") and isinstance(body, OffsetCommitRequest):
                for (_, index), entry in partitions_of(body).items():
                    if (index, entry.committed_offset) == (partition.index, offset):
                        return moment
        return None


def _subject_of(change: Change) -> object:
    """The key by which consecutive changes merge into one step, such as several members' joins."""
    return change.kind if change.kind in MERGED else (change.kind, change.who)
