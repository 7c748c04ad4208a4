"""The sentences of `Groups`: one for each step, and a summary."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from statistics import mode

from minikafka.simulator.account.groups import AT_THE_LATEST
from minikafka.simulator.account.history import ABSENT, Partition
from minikafka.simulator.account.members import CAUSES, ENDS, SILENCES, Change
from minikafka.simulator.account.reads import Read, count_records
from minikafka.simulator.account.texts import clipped
from minikafka.simulator.account.waits import Wait
from minikafka.viz.kit.labels import records_text
from minikafka.viz.kit.run import counted, duration, listed, moment_of, paragraph, settings_text
from minikafka.viz.kit.stall_words import stall_sentences
from minikafka.viz.views.groups.plot import POLL_LIMIT, Plot, between
from minikafka.viz.views.groups.timers import Timer
from minikafka.viz.views.offsets.sentences import LARGE, skew_text, unfinished_text
from minikafka.viz.views.offsets.sentences import Sentences as LogSentences
from minikafka.viz.views.offsets.track import MOST_READERS

MOST_WORDS = 23
"""The most words of a summary that still gets the sentence "Reading paused in … partitions"."""
MANY_REBALANCES = 4
MOST_QUOTES = 2
BY_KIND = {
    "drop": "The topic {} was deleted.",
    "grow": "{} got more partitions.",
    "ask": "{} asked for a rebalance.",
    "join": "{} asked to join.",
    "rejoin": "{} asked to join again as a new member.",
    "killed": "{} was killed.",
    "disconnected": "{} disconnected without leaving the group.",
    "unplugged": "The listener closed the connections of {}.",
    "cut": "{} was cut off from {}.",
    "paused": "{} was paused.",
    "freeze": "{} was paused, and sent no heartbeats.",
    "resumed": "{} resumed.",
    "crashed": "{} lost power.",
    "stopped": "{} was stopped.",
    "started": "{} started again.",
    "left": "{} left, and told the group.",
    "silent": "{} stopped without leaving the group.",
    "slow": "{} did not poll within max.poll.interval.ms, and left.",
    "removed": "The group removed {}.",
}
BY_REASON = {
    "static": "{} did not poll within max.poll.interval.ms.",
    "session timeout": "No heartbeat came, so the group removed {}.",
    "rebalance timeout": "The group removed {}, which did not rejoin in time.",
    "replaced": "A member with the same group.instance.id replaced {}.",
}


class Sentences:
    """Writes the sentences about a group. With only one topic, they omit the topic's name."""

    def __init__(self, plot: Plot) -> None:
        self.plot = plot
        self.group = plot.group
        self.name = plot.logs.name
        self._outside = plot.run.account.outside.intersection(self.group.states)
        topics = {name.rpartition("-")[0] for name in self.group.owners}
        self.topic = topics.pop() if len(topics) == 1 else ""
        causes = {self._causes(episode)[0] for episode in plot.told}
        count = min(len(plot.rebalances), len(plot.episodes))
        self._is_storm = count >= MANY_REBALANCES or len(causes) < len(plot.told)
        """Whether the summary describes all rebalances together, instead of the latest one or two.

        It does so if there are many, or if those two have the same cause.
        """

    # --- names and numbers ---
    def members(self, clients: Iterable[str]) -> str:
        return listed(sorted(map(self.name, clients)), "members")

    def partitions(self, names: Collection[str]) -> str:
        if not self.topic or len(names) > 3:
            return listed(names, "partitions")
        numbers = [name.rpartition("-")[2] for name in names]
        numbers.sort(key=int)
        noun = "partitions" if len(numbers) > 1 else "partition"
        return f"{noun} {listed(numbers)}"

    def _records(self, repeats: list[Read]) -> str:
        """Words for records that were read again, such as "3 uncommitted records".

        They omit "uncommitted" if the group's committed offset was already past one of them.
        """
        count = count_records(repeats)
        for read in repeats:
            if read.offsets.start < self.plot.committed(read.partition, read.moment):
                return records_text(count)
        return records_text(count, "uncommitted ")

    # --- steps ---
    def sharing(self, moment: int) -> str:
        """A sentence such as "A and B shared partitions 0 and 1", or "" if nobody reads."""
        readers = self.group.readers_at(moment)
        if not readers:
            return ""
        clients = set(readers.values())
        verb = "shared" if len(clients) > 1 else "had"
        return f"{self.members(clients)} {verb} {self.partitions(readers)}."

    def step(self, changes: list[Change]) -> str:
        """The sentence for one step, which consists of the group's changes of one kind."""
        last = changes[-1]
        clients = {change.who for change in changes}
        who = self.members(clients)
        owners = {name: change.who for change in changes for name in change.partitions}
        match last.kind:
            case "assign":
                return self._assignments(owners, most_words=14)
            case "revoke" if clients.issubset(self.group.readers_at(last.moment).values()):
                return f"For the rebalance, {who} gave up only {self.partitions(owners)}."
            case "revoke":
                return f"For the rebalance, {who} gave up {self.partitions(owners)}."
            case "again":
                repeats = between(self.plot.repeats, changes[0].moment - 1, last.moment)
                return f"{who} read {self._records(repeats)} again."
            case "seek":
                return self._seek(last.moment)
            case "reset" | "rewind" | "forget":
                return self._reset(changes)
            case "removed" if self._is_back(last):
                who = f"the old {who}"
        sentence = BY_REASON.get(last.why, BY_KIND[last.kind])
        if len(clients) > 1:
            sentence = sentence.replace("was", "were").replace("topic", "topics")
            sentence = sentence.replace("a new member", "new members")
        sentence = sentence.format(who, listed(last.why.split(", "), "brokers"))
        return paragraph(sentence, *self._quotes(changes, "gave the reason"))

    def earlier(self, rebalances: int) -> str:
        return f"First, the group rebalanced {f'{rebalances} times' if rebalances > 1 else 'once'}."

    def wait(self, timer: Timer, first: int, last: int) -> str:
        """The sentence for the moments from `first` to `last`, in which a timer runs."""
        plot = self.plot
        group = self.group
        who = self.name(timer.who)
        if timer.lacks == "progress":
            during = max(timer.since, plot.run.history.time_of(first))
            stalls = [stall for stall in plot.stalls if stall.since <= during <= stall.until]
            now = min(plot.until, max(stall.until for stall in stalls))
            return stall_sentences(stalls, now)[0]
        is_rebalancing = any(state.at(first) == "joining" for state in group.states.values())
        is_awaited = is_rebalancing and group.assignor and group.awaited.at(first) == timer.who
        if timer.lacks == "poll":
            if is_awaited:
                return f"The rebalance waited for {who}, which did not call poll."
            if timer.stall:
                return f"{who} did not call poll for {duration(timer.stall)}."
            is_member = group.states[timer.who].at(first) == "member"
            return f"{who} {'was still a member, but ' * is_member}did not call poll."
        if group.states[timer.who].since(last) > timer.first:
            who = f"the old {who}"
        said = f"The rebalance waited for {who}" if is_awaited else f"No heartbeat came from {who}"
        unread = [name for name in plot.partitions if plot.is_unread(name, first, last)]
        if len(unread) == len(group.owners) > 1:
            return f"{said}, and nobody read any partition."
        return f"{said}, and nobody read {self.partitions(unread)}." if unread else f"{said}."

    def lull(self, first: int, last: int) -> str:
        """The sentence for a long time between two moments that has no other sentence."""
        plot = self.plot
        reads = plot.reads_between(first, last)
        verb = plot.logs.verb_of(*self.group.states)
        if not reads:
            return f"Time passed, and the group {verb} no new records."
        who = self.members({read.consumer for read in reads})
        return f"Time passed, and {who} {verb} {records_text(count_records(reads))}."

    def commit(self, who: str, partition: Partition, offset: int) -> str:
        return f"{self.name(who)} committed offset {offset}{self._in(partition)}."

    def poll(self, first: Read) -> str:
        """The sentence for the poll that has returned these records."""
        reads = self.plot.reads_between(first.moment - 1, first.moment)
        count = sum(len(read.offsets) for read in reads)
        verb = self.plot.logs.verb_of(first.consumer)
        return f"{self.name(first.consumer)} {verb} {records_text(count)}."

    def continuation(self, read: Read) -> str:
        who = self.name(read.consumer)
        return (
            f"{who} began at the committed offset {read.offsets.start}{self._in(read.partition)}."
        )

    def _in(self, partition: Partition) -> str:
        return f" in {self.partitions([partition.name])}" if len(self.group.owners) > 1 else ""

    def _quotes(self, changes: Iterable[Change], verb: str, said: str = "") -> list[str]:
        """Sentences that quote the members' reasons for leaving, unless `said` has them already."""
        givers = defaultdict(set)
        for change in changes:
            if reason := self.group.reasons.get(change.moment):
                givers[clipped(reason.removesuffix("."))].add(change.who)
        new = [why for why in givers if f"“{why}”" not in said]
        return [f"{self.members(givers[why])} {verb} “{why}”." for why in new[:MOST_QUOTES]]

    def _seek(self, moment: int) -> str:
        """The sentence about the seeks of the last member that has made one by this moment."""
        plot = self.plot
        seeks = [seek for seek in plot.seeks if seek.moment <= moment]
        if not seeks:
            return ""
        of_last_member = [seek for seek in seeks if seek.who == seeks[-1].who]
        return LogSentences(plot.logs, [*plot.partitions.values()]).step(of_last_member)

    def _reset(self, changes: list[Change]) -> str:
        """The sentence for changes of one kind in RESETS, or "" for none."""
        if not changes:
            return ""
        moment, kind, who, (name,), _ = changes[-1]
        partition = self.plot.partitions[name]
        old, new = (self.plot.committed(partition, at) for at in (moment - 1, moment))
        names = {name for change in changes for name in change.partitions}
        offsets, way = f"committed offset{self._in(partition)}", f" from {old} to {new}"
        if len(names) > 1:
            offsets, way = f"committed offsets in {self.partitions(sorted(names))}", ""
        elif ABSENT in (old, new):
            way = f" to {new}" * (new != ABSENT)
        if kind == "reset":
            return f"An administrator reset the {offsets}{way}."
        if kind == "rewind":
            return f"{self.name(who)} moved the {offsets} back{way}."
        if new == ABSENT:
            return f"The group lost its {offsets}."
        return f"After a change of the coordinator, the {offsets} went back{way}."

    def _is_back(self, removal: Change) -> bool:
        """Whether a client has already joined again when the group removes its old member id."""
        state = self.group.states[removal.who]
        return state.at(removal.moment) not in ENDS

    def _assignments(self, owners: dict[str, str], most_words: int) -> str:
        shares = defaultdict(list)
        for partition, client in owners.items():
            shares[self.name(client)].append(partition)
        text = " ".join(f"{who} got {self.partitions(shares[who])}." for who in sorted(shares))
        if len(text.split()) <= most_words:
            return text
        return f"{self.members(owners.values())} got {self.partitions(owners)}."

    # --- the summary ---
    def summary(self) -> str:
        """The last step's text: why the group has rebalanced, and how that has affected reading."""
        plot = self.plot
        if self._is_storm:
            said = self._storm()
        else:
            said = self._episodes() or [self.sharing(plot.run.last)]
        said += [self._last_leaves(said), self._longest_gap(said)]
        changes = (change for change in self.group.changes if change.moment in plot.run.span)
        said += self._quotes(changes, "once left with the reason", paragraph(*said))

        said += [self._late_start(), self._pauses(), self._seek(plot.run.last)]
        said.append(self._reset([each for each in plot.resets if each.kind == "reset"]))
        if plot.repeats:
            said.append(self._repeats())
        said.append(self._refetches())
        said.append(unfinished_text(plot.logs, plot.partitions.values(), self.group.states))
        text = paragraph(*said, self._unread(), *self._state())
        if self._is_storm:
            return text

        count = plot.count_paused()
        total = len(plot.partitions)
        has_gap = any(map(self._gap, plot.told))
        if count and total > 1 and not has_gap and len(text.split()) <= MOST_WORDS:
            text += f" Reading paused in {count} of {total} partitions."
        return paragraph(text, self._reason()) or "No member reads in this time."

    def _storm(self) -> list[str]:
        """The sentences about all rebalances together: their number and their most common cause.

        The last one says how long partitions had no reader after a real client had gone.
        """
        plot = self.plot
        changes = [change for episode in plot.episodes for change in episode]
        ends = [change for change in changes if change.kind in ENDS]
        causes = ends or [change for change in changes if change.kind in CAUSES]
        commonest = mode((change.kind, change.why) for change in causes)
        alike = [change for change in causes if (change.kind, change.why) == commonest]
        clients = {change.who for change in alike}
        often = f"That happened {len(alike)} times." if len(alike) > len(clients) else ""
        count = counted(len(plot.rebalances), "time")
        return [
            f"The group rebalanced {count}." if plot.rebalances else "",
            self.step(alike),
            often,
            self._gap(changes),
        ]

    def _episodes(self) -> list[str]:
        said: list[str] = []
        for episode in self.plot.told:
            cause, *reactions = self._causes(episode)
            said.append(later(cause) if said and self._outside else cause)
            if episode is self.plot.focus:
                said += reactions
            said += [self._gap(episode), self._result(episode)]
        return said

    def _last_leaves(self, said: list[str]) -> str:
        """The sentence about real clients that have left in the end, unless `said` has it."""
        plot = self.plot
        leaves = []
        for episode in plot.episodes:
            left = [each for each in episode if each.kind == "left" and each.who in self._outside]
            if left and episode[0].moment > plot.before:
                is_told = any(sentence.endswith(self.step(left)) for sentence in said)
                if not is_told:
                    leaves += left
        states = self.group.states
        final = [each for each in leaves if states[each.who].since(plot.run.last) == each.moment]
        return f"In the end, {self.step(final)}" if final else ""

    def _refetches(self) -> str:
        count = count_records(self.plot.refetches)
        if not count:
            return ""
        them = "them" if count > 1 else "it"
        return (
            f"A later member fetched {records_text(count, 'uncommitted ')} again."
            f" The program may not have read {them} the first time."
        )

    def _gap(self, changes: list[Change]) -> str:
        """The sentence on how long partitions had no reader after a real client had gone."""
        plot = self.plot
        time_of = plot.run.history.time_of
        gaps: dict[str, list[int]] = defaultdict(list)
        for moment, kind, who, partitions, _ in changes:
            if kind in ("disconnected", "left", "rejoin") and who in self._outside:
                for name in plot.partitions.keys() & partitions:
                    owners = self.group.owners[name]
                    taken = [at for at, owner in owners if at > moment and owner.hold == "read"]
                    if taken:
                        gaps[name].append(time_of(taken[0]) - time_of(moment))
        if not gaps:
            return ""
        lengths = sorted(length for each in gaps.values() for length in each)
        longest = duration(lengths[-1])
        length = longest if duration(lengths[0]) == longest else f"up to {longest}"
        subject = self.partitions(sorted(gaps))
        if self.topic:
            subject = subject.capitalize()
        return f"{subject} had no reader for {length}."

    def _longest_gap(self, said: list[str]) -> str:
        """The sentence on the longest time without a reader, if `said` names only shorter times.

        The legend shows the longest time, so the summary would otherwise seem to contradict it.
        """
        plot = self.plot
        gaps = [sentence for sentence in said if " had no reader for " in sentence]
        if not gaps:
            return ""
        spans = (span for name in plot.partitions for span in plot.spans(name))
        drawn = (span for span in spans if span["lacks"] and span["until"] >= plot.run.since)
        longest = duration(max((span["until"] - span["since"] for span in drawn), default=0))
        if any(sentence.endswith(f" {longest}.") for sentence in gaps):
            return ""
        return f"The longest time without a reader was {longest}."

    def _late_start(self) -> str:
        """The sentence on the longest wait of an added partition for its first reader."""
        plot = self.plot
        if not any(change.kind == "grow" for episode in plot.told for change in episode):
            return ""
        firsts = (plot.spans(name)[0] for name in plot.partitions if plot.unowned_since(name))
        waits = [span["until"] - span["since"] for span in firsts]
        return f"A new partition had no reader for {duration(max(waits))}." if waits else ""

    def _pauses(self) -> str:
        """The sentence about members that were paused, unnoticed, since the group's last change."""
        since = max(self.plot.run.before, *map(moment_of, self.group.changes))
        clients = {who for moment, who in self.plot.group.unnoticed_pauses() if moment > since}
        if not clients:
            return ""
        verb = "were" if len(clients) > 1 else "was"
        return f"{self.members(clients)} {verb} paused, but the group has not noticed it."

    def _unread(self) -> str:
        last = self.plot.run.last
        count = sum(each.count_missed(last).total() for each in self.plot.readings.values())
        return f"The group missed {records_text(count)}." if count else ""

    def _state(self) -> list[str]:
        """The sentences about the partitions' skew and the group's lag. A small run has none."""
        run = self.plot.run
        partitions = self.plot.partitions.values()
        if sum(self.plot.logs.ends[each] for each in partitions) < LARGE:
            return []
        lag = sum(self.plot.lag(partition, run.last) for partition in partitions)
        return [skew_text(run, partitions), f"The group lag is {lag}." if lag else ""]

    def _causes(self, episode: list[Change]) -> list[str]:
        """Sentences on a rebalance's main cause, the group's reaction, and who has joined."""
        causes = [change for change in episode if change.kind in CAUSES]
        main = min(causes, key=lambda change: CAUSES.index(change.kind))
        joins = self._joins(episode)
        if main.kind == "join":
            return [joins or self.step([main])]
        alike = [each for each in causes if each.kind == main.kind and each.why == main.why]
        said = self.step(alike)
        if main.kind not in SILENCES or any(each.who != main.who for each in alike):
            return [said, joins]

        removal = self._removal_after(main)
        if removal is None:
            held = self.group.owned_by(main.who, self.plot.run.last, "dead")
            if self.plot.partitions.keys() & held:
                return [said, "No other member has taken over yet.", joins]
            return [said, joins]

        time_of = self.plot.run.history.time_of
        after = "within" if removal.why == AT_THE_LATEST else "after"
        delay = f"{after} {duration(time_of(removal.moment) - time_of(main.moment))}"
        if self._is_back(removal):
            who = self.name(main.who)
            return [said, f"It came back, and the group removed the old {who} {delay}."]
        return [said, f"The group removed it {delay}.", joins]

    def _removal_after(self, end: Change) -> Change | None:
        for change in self.group.changes:
            if change.kind == "removed" and change.who == end.who and change.moment > end.moment:
                return change
        return None

    def _joins(self, episode: list[Change]) -> str:
        joined = clients_of(episode, ["join"]) & clients_of(episode, ["assign"])
        if not joined:
            return ""
        before = episode[0].moment - 1
        if all(self.group.states[who].at(before) for who in joined):
            return f"{self.members(joined)} joined again."
        return f"{self.members(joined)} joined."

    def _result(self, episode: list[Change]) -> str:
        plot = self.plot
        last = episode[-1]
        moves = plot.moves_between(episode[0].moment - 1, last.moment)
        if moves or last.kind != "assign":
            owners = {name: move.new for name, move in moves.items()}
            return self._assignments(owners, most_words=12 // len(plot.told))
        if self._outside and episode is not plot.focus:
            return ""  # it would seem to deny what the next episode has moved
        if len(plot.partitions) < len(self.group.owners):  # the user has chosen some
            return f"The owner of {self.partitions(plot.partitions)} stayed the same."
        if not self.group.assignor and episode is plot.episodes[-1]:
            return "No partition has changed hands so far."  # KIP-848 takes a few heartbeats
        return "No partition changed hands."

    def _repeats(self) -> str:
        plot = self.plot
        records = self._records(plot.repeats)
        by_member = defaultdict(list)
        for read in plot.repeats:
            by_member[self.name(read.consumer)].append(read)
        said = f"The group read {records} again"
        if 1 < len(by_member) <= MOST_READERS:
            shares = (f"{who} read {count_records(reads)}" for who, reads in by_member.items())
            return f"{said}: {listed(shares)}."
        lately = count_records(read for read in plot.repeats if read.moment >= plot.since)
        earlier = count_records(plot.repeats) - lately
        if self._is_storm or not (plot.told and earlier):
            return f"{said}."
        if lately:
            return f"{said}, {earlier} of them earlier in the run."
        return f"{said} earlier in the run."

    def error(self, waits: list[Wait]) -> str:
        for wait in waits:
            if wait.group == self.group.name and wait.kind == "error":
                return wait.sentence
        return ""

    def waiting(self, waits: list[Wait]) -> str:
        """The sentence about a member that still waits at the end of the run, if one does."""
        ignored = ["slow", "error", "empty"]  # other sentences tell of the first two
        if self.plot.reads:  # then it is normal that a member finds nothing new
            ignored += ["commit", "latest"]
        waits = [
            wait for wait in waits if wait.group == self.group.name and wait.kind not in ignored
        ]
        if not waits:
            return ""
        first = min(waits, key=lambda wait: (wait.has_ended, wait.kind != "rebalance"))
        predicate = first.sentence.removeprefix(self.name(first.client))
        alike = [wait.client for wait in waits if wait.sentence.endswith(predicate)]
        if len(alike) > 1 and "no partition" in predicate:
            return self.members(alike) + predicate.replace("has no", "have no")
        return first.sentence

    def _reason(self) -> str:
        """The sentence that says why a healthy member has lost partitions, if one has."""
        plot = self.plot
        counts = Counter(self.group.readers_at(plot.before).values())
        healthy = counts.keys() - clients_of(plot.focus, CAUSES)
        moves = [move for move in plot.moves.values() if move.old in healthy]
        if not moves:
            return ""
        old, new = min(moves, key=lambda move: counts[move.old] - counts[move.new])
        lost = [name for name, move in plot.moves.items() if move.old == old]
        fact = f"{self.name(old)} was healthy, but gave up {self.partitions(lost)}"
        if counts[old] > counts[new] + 1:
            return f"{fact} to even out the shares."
        if self.group.assignor in ("range", "roundrobin"):
            return f"{fact}: the {self.group.assignor} assignor ignores earlier owners."
        return f"{fact}."

    # --- the small print ---
    def settings(self) -> str:
        """The line that names the group's assignor or protocol, and the timeouts that mattered."""
        assignor = self.group.assignor
        if self.plot.protocol == "eager":
            said = [f"{assignor} assignor (eager)"]
        elif assignor:
            said = [f"{assignor} assignor"]
        else:
            said = ["group.protocol = consumer"]
        for episode in self.plot.told:
            for change in episode:
                if change.kind == "slow":
                    name = POLL_LIMIT
                elif assignor and (change.kind in SILENCES or change.why == "session timeout"):
                    name = "session_timeout_ms"  # with KIP-848, the broker sets it
                else:
                    continue
                value = self.plot.logs.setting(change.who, name)
                if name != POLL_LIMIT and change.kind != "unplugged":
                    value = value or self.group.sessions_ms.get(change.who)
                if value:
                    said.append(settings_text({name: value}))
        return ", ".join(dict.fromkeys(said))


def later(sentence: str) -> str:
    """Put "Later, " before a sentence. A name at its beginning keeps its capital letter."""
    if sentence.startswith(("The ", "No ", "A member ")):
        sentence = sentence[0].lower() + sentence[1:]
    return f"Later, {sentence}"


def clients_of(changes: list[Change], kinds: Collection[str]) -> set[str]:
    return {change.who for change in changes if change.kind in kinds}
