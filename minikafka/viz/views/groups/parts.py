"""The parts of a group's replay. Each has one sentence, and a rank for the director.

    A and B share ─► B commits ─► B is killed ─► silence ─► B is removed ─► A gets ─► A reads again

The causes come first: what has happened to members and brokers, the waits that follow, and the
takeovers. A warm-up, a read or a commit is told only if there is time left for it. Each part needs
its own pictures, so a long run offers the director only its most important ones.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from functools import cache
from itertools import chain, groupby

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.members import ENDS, Change
from minikafka.viz.kit.run import moment_of
from minikafka.viz.views.groups.plot import OUTAGES, RESETS, Handover, Plot
from minikafka.viz.views.groups.sentences import Sentences
from minikafka.viz.views.groups.timers import Timer
from minikafka.viz.views.groups.ways import Instant, Part, Ways
from minikafka.wire.messages.offset_commit import OffsetCommitRequest

USUAL_WORDS = 54  # in all parts, unless the causes need more
MOST_WORDS = 76
OPENING_RANK = 100  # after all causes
LAST_RANK = 1_000
LEAST_WAIT_US = 1_000_000  # a shorter silence has no sentence
LEAST_LULL_US = 15_000_000  # a shorter time between two parts has no sentence
AFTERMATH = 0.15  # the share of a wait that passes under the sentence before it
MOST_AFTERMATH_US = 10_000_000  # less than a lull, which would get a sentence of its own
MOST_TRIED = 24  # of a run's parts of one sort
MOVING = ("assign", "revoke", "left", "slow", "removed", "rejoin", "again", *RESETS)
EFFECTS = ("revoke", "again", "frozen", "rewind")  # these are not causes
FAULTS = (*ENDS, *OUTAGES, "freeze", "stall", "blocked", "seek", "reset", "forget")
"""The kinds that are told even if they come before the summary's rebalances."""
MERGED = ("join", "rejoin", "revoke", "assign", "unplugged", "again")  # across members


class Parts:
    """Finds the parts that a replay could have, and chooses among them."""

    def __init__(
        self, plot: Plot, say: Sentences, ways: Ways, lanes: list[Partition], timers: list[Timer]
    ) -> None:
        self.plot = plot
        self.say = say
        self.ways = ways
        self.lanes = lanes
        self.events = [self._event(series) for series in self._merge_changes()]
        self.waits = self._waits(timers)
        self.told: list[Part] = []
        self.ranks: dict[Part, int] = {}
        """Parts of one rank are told together or not at all. Others have the OPENING_RANK."""
        self._lull = cache(say.lull)

    def chosen(self) -> list[Part]:
        """The parts to tell, in the order of the run."""
        plot = self.plot
        since = self._tell_causes()
        effects = [part for part in self._parts_since(since)[::-1] if part.kind in EFFECTS]
        repeats = [part for part in effects if part.kind == "again"]
        revokes = [it for it in effects if it.kind == "revoke" and it.end.moment > plot.before]
        for part in [*repeats[:1], *revokes[-1:]]:
            self._add([part], is_vital=True)
        for part in effects[:MOST_TRIED]:
            self._add([part])

        handover = [part for part in self._handover() if part.begin >= self.ways.start]
        self._add(handover)
        self._add([part for part in handover if part.kind == "commit"])
        for episode in plot.episodes[::-1][:MOST_TRIED]:
            parts = self._parts_since(episode[0].moment)
            if episode is plot.episodes[0] and not plot.group.readers_at(self.ways.start.moment):
                parts = [part for part in parts if part.kind != "join"]
            if not self._add([part for part in parts if part.end.moment < since]):
                break
        parts = self._completed(self.told)
        if self._has_spare_opening(parts):
            self.ranks[parts[0]] = LAST_RANK
        return parts

    def _tell_causes(self) -> int:
        """Tell the summary's rebalances and the faults before them. Returns their first moment.

        It goes back as far as there is room, or to a fault that is already told in the same words.
        """
        plot = self.plot
        since = plot.since
        causes = self._causes_since(since)
        focus = [part for part in causes if part.end.moment > plot.before and part.acts]
        takeovers = [part for part in focus if part.kind == "assign"]
        waits = [part for part in self.waits if part in causes]
        latest = sorted(causes, key=lambda part: (part.kind in FAULTS, part), reverse=True)
        for part in [*focus[:1], *takeovers[-1:], *waits[:1], *latest[:MOST_TRIED]]:
            self._add([part], is_vital=True)

        for fault in self._parts_since(0)[::-1]:
            moment = fault.end.moment
            if fault.kind not in FAULTS or moment >= since or fault in self.told:
                continue
            starts = (each[0].moment for each in plot.episodes if each[-1].moment >= moment)
            start = min([moment, *starts])
            is_repeated = any(part.sentence == fault.sentence for part in self.told)
            if is_repeated or not self._add(self._causes_since(start), is_vital=True):
                break
            since = start
        return since

    def _parts_since(self, moment: int) -> list[Part]:
        """The events from this moment on, and the waits that last until it or longer."""
        waits = [wait for wait in self.waits if wait.end.moment >= moment - 1]
        return sorted([part for part in self.events if part.end.moment >= moment] + waits)

    def _causes_since(self, moment: int) -> list[Part]:
        return [part for part in self._parts_since(moment) if part.kind not in EFFECTS]

    def _add(self, parts: list[Part], is_vital: bool = False) -> bool:
        """Tell all these parts if there is room for them. Vital ones rank before the opening."""
        new = [part for part in parts if not any(map(part.overlaps, self.told))]
        trial = sorted(self.told + new)
        completed = self._completed(trial)
        needed = completed[1:] if self._has_spare_opening(completed) else completed
        words = sum(len(part.sentence.split()) for part in needed)
        if new and words > (MOST_WORDS if is_vital else USUAL_WORDS):
            return False
        rank = len(self.told) + (0 if is_vital else OPENING_RANK + 1)
        self.ranks |= dict.fromkeys(new, rank)
        self.told = trial
        return True

    def _completed(self, told: list[Part]) -> list[Part]:
        """These parts, with an opening, and one part for each long time between them."""
        ways = self.ways
        parts = list(told)
        for part, end in zip(told, [*(it.begin for it in told[1:]), ways.end], strict=False):
            if end.time - part.end.time >= LEAST_LULL_US:
                begin = ways.between(part.end, end, AFTERMATH)
                parts.append(Part(begin, end, "lull", self._lull(begin.moment, end.moment)))
        parts.sort()
        opening = self._opening(told[0].begin if told else ways.end)
        return [opening, *parts] if opening else parts

    @staticmethod
    def _has_spare_opening(parts: list[Part]) -> bool:
        """A replay can begin with a movement, but a sudden event needs a picture before it."""
        return len(parts) > 1 and parts[0].kind == "opening" and not parts[1].is_sudden

    def _opening(self, end: Instant) -> Part | None:
        """The part that passes quickly through the time before the first one that is told."""
        group = self.plot.group
        assigns = (part.end for part in self.events if part.kind == "assign")
        begin = self.ways.start
        if not group.readers_at(begin.moment):
            begin = next(assigns, self.ways.end)
        count = sum(begin.moment < moment <= end.moment for moment in group.rebalances())
        if count:
            return Part(begin, end, "earlier", self.say.earlier(count))
        begin = max([begin, *(part.end for part in self.events if part.end <= end)])
        sentence = self.say.sharing(end.moment)
        return Part(begin, end, "opening", sentence) if sentence and begin <= end else None

    # --- changes ---
    def _merge_changes(self) -> list[list[Change]]:
        """The group's changes, pauses, seeks, repeats and outages, in a list for each sentence."""
        plot = self.plot
        group = plot.group
        polls = {(read.moment, read.consumer) for read in plot.repeats}
        changes = [Change(moment, "again", who) for moment, who in polls] + plot.outages
        changes += plot.resets
        changes += [Change(seek.moment, "seek", seek.who) for seek in plot.seeks]
        changes += [each for each in group.changes if each.kind != "assign" or each.partitions]
        for moment, who in group.unnoticed_pauses():
            changes.append(Change(moment, "freeze", who))
            end = plot.next_change(who, moment)
            if group.states[who].at(end) == "member":
                changes.append(Change(end, "resumed", who))
        changes = [each for each in changes if plot.run.before < each.moment <= plot.closed]
        changes.sort(key=moment_of)
        return [list(alike) for _, alike in groupby(changes, _subject_of)]

    def _event(self, series: list[Change]) -> Part:
        kind = series[0].kind
        acts = sorted({change.moment for change in series})
        if kind == "join":
            acts = acts[-1:]
        is_sudden = kind not in MOVING and len(acts) == 1
        return self.ways.part(kind, self.say.step(series), acts, is_sudden)

    # --- waits ---
    def _waits(self, timers: list[Timer]) -> list[Part]:
        """The waits that do not overlap, the most important first. A member has only one stall."""
        moments = [part.end.moment for part in self.events]

        def weight(timer: Timer) -> tuple[bool, int]:
            return bisect_right(moments, timer.first) < bisect_left(moments, timer.end), timer.stall

        recent = [timer for timer in timers if timer.end > self.plot.run.before]
        stalls = {it.who: it for it in sorted(recent, key=weight) if it.stall}
        blocks = [timer for timer in recent if timer.kind == "blocked"][-MOST_TRIED:]
        timeouts = [it for it in recent if not it.stall and it.kind != "blocked"][-MOST_TRIED:]
        found = filter(None, map(self._wait, [*timeouts, *blocks, *stalls.values()]))
        waits: list[Part] = []
        for wait in sorted(found, key=lambda it: (it.kind == "stall", it.begin.time - it.end.time)):
            if not any(map(wait.overlaps, waits)):
                waits.append(wait)
        return waits

    def _wait(self, timer: Timer) -> Part | None:
        """The longest time in which a timer runs and nothing else is told."""
        ways = self.ways
        started = Instant(timer.first, timer.since)
        over = ways.before(timer.end) if timer.end <= ways.end.moment else ways.end
        begins = [max(it, started) for it in (ways.start, *(part.end for part in self.events))]
        ends = [min(it, over) for it in (*(part.begin for part in self.events), ways.end)]
        begin, end = max(zip(begins, ends, strict=True), key=lambda it: it[1].time - it[0].time)
        if end.time - begin.time < LEAST_WAIT_US:
            return None
        later = ways.between(
            begin, end, min(AFTERMATH, MOST_AFTERMATH_US / (end.time - begin.time))
        )
        return Part(later, end, timer.kind, self.say.wait(timer, later.moment, end.moment))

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
            commit = self.ways.part("commit", self.say.commit(old, partition, committed), [moment])
            yield commit._replace(begin=self.ways.before(sent))

        reads = sorted(chain(*plot.readings[partition].reads.values()), key=moment_of)
        before = [read for read in reads if read.consumer == old and got < read.moment < taken]
        after = [read for read in reads if read.consumer == new and read.moment > taken]
        has_lag = plot.lag(partition, taken) > 0
        if before and (before[-1].offsets[-1] >= committed or has_lag):
            yield self.ways.part("read", self.say.poll(before[-1]), [before[-1].moment])
        if (
            has_lag
            and after
            and after[0].offsets.start == committed
            and after[0] not in plot.repeats
        ):
            yield self.ways.part("read", self.say.continuation(after[0]), [after[0].moment])

    def _rank(self, partition: Partition, handover: Handover) -> tuple[bool, ...]:
        """Prefer a handover in the latest rebalance, with repeats, from a member that has ended."""
        plot = self.plot
        is_repeated = any(read.partition is partition for read in plot.repeats)
        has_ended = plot.group.states[handover.old].at(handover.taken) in ENDS
        return handover.taken > plot.before, is_repeated, has_ended

    def _request(self, who: str, partition: Partition, offset: int, moments: range) -> int | None:
        """The last of these moments at which a member has asked to commit this offset."""
        for moment in reversed(moments):
            _, node, kind, _, what = self.plot.run.trace.events[moment]
            body = getattr(what, "body", None)
            if (node, kind) == (who, "sent") and isinstance(body, OffsetCommitRequest):
                entries = self.plot.run.history.offsets_in(body)
                entry = entries.get((partition.topic, partition.index))
                if entry and entry.committed_offset == offset:
                    return moment
        return None


def _subject_of(change: Change) -> object:
    """The key by which consecutive changes merge into one step, such as several members' joins."""
    return change.kind if change.kind in MERGED else (change.kind, change.who)
