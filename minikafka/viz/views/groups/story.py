"""The steps of `Groups`: a member comes or goes, and partitions change hands.

The last sentence is about the latest two episodes (members.py) that have changed a working group.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import groupby

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.history import ABSENT, Partition
from minikafka.viz.labels import records_text
from minikafka.viz.timeouts import setting_text
from minikafka.viz.tiny_runs import AT_THE_LATEST
from minikafka.viz.views.groups.members import CAUSES, ENDS, SILENCES, Change, Members
from minikafka.viz.views.offsets.logs import (
    MOST_STEPS,
    Deed,
    Json,
    Logs,
    chosen_steps,
    listed,
)
from minikafka.viz.views.run import Missing, Run, left_out
from minikafka.viz.views.timing import starts_of

MOST_PARTITIONS, MOST_MEMBERS, MOST_WORDS = 6, 5, 23
TOLD = {
    "drop": "The topic {} was deleted.",
    "grow": "{} got more partitions.",
    "ask": "{} asked for a rebalance.",
    "join": "{} asked to join.",
    "killed": "{} was killed.",
    "cut": "{} was cut off from {}.",
    "paused": "{} was paused.",
    "left": "{} left, and told the group.",
    "silent": "{} stopped without leaving the group.",
    "slow": "{} did not poll within max.poll.interval.ms, and left.",
    "static": "{} did not poll within max.poll.interval.ms.",
    "removed": "The group removed {}.",
    "session timeout": "No heartbeat came, so the group removed {}.",
    "rebalance timeout": "The group removed {}, which did not rejoin in time.",
    "replaced": "A member with the same group.instance.id replaced {}.",
}


class Story:
    """The story of the group with the most changes. Raises Missing."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.logs = logs = Logs(run)
        named = {each.name: each for each in run.partitions}
        assigned = (it.what for _, it in logs.events if it.kind == "partitions_assigned")
        self.groups = sorted({it["group"] for it in assigned if named.keys() & it["partitions"]})
        if not self.groups:
            raise Missing(
                "No group member has a partition yet. Give a consumer a group_id, subscribe, "
                "and poll for a few seconds."
            )
        groups = (Members(run, name, logs.events) for name in self.groups)
        self.members = max(groups, key=lambda it: sum(at > run.before for at, *_ in it.changes))
        starts_of(run, "group_id", self.members.states)  # it refuses members that share a name
        owners = self.members.owners
        self.owners = {it: owners[name] for name, it in named.items() if name in owners}
        topics = {name.rpartition("-")[0] for name in owners}
        self.topic = topics.pop() if len(topics) == 1 else ""
        repeats = (
            reads[-1]._replace(first=offset)
            for (_, offset), every in logs.readers.items()
            if len(reads := self._own(every)) > 1 and reads[-1].moment > run.before
        )
        self.repeats = sorted(repeats, key=lambda each: each.moment)  # one for each record
        self.episodes = [it for it in self.members.episodes() if it[-1].moment > run.before]
        self.told = self._told()
        self.focus = self.told[-1] if self.told else []
        self.before = self.focus[0].moment - 1 if self.focus else run.last
        self.since = self.told[0][0].moment if self.told else run.last
        self.moves = self._moves(self.before, run.last)
        self.lanes = self._lanes()
        names = [*(it.who for it in self.focus if it.who in self.members.states)][:1]
        names += [*(self.owners[each].last.name for each in self.lanes), *self.members.states]
        self.names = sorted(
            [*dict.fromkeys(names)][:MOST_MEMBERS], key=lambda it: logs.order.get(it, 0)
        )

    def traits(self) -> Json:
        changes = [
            it for each in self.episodes for it in each if it.kind != "assign" or it.partitions
        ]
        latest = {each.who: each.moment for each in self.repeats}
        changes += [Change(moment, "again", who) for who, moment in latest.items()]
        in_span = sorted(each for each in changes if each.moment > self.run.before)
        shared = ("join", "revoke", "assign")  # several members do these in one step
        runs = groupby(in_span, key=lambda it: (it.kind, it.kind in shared or it.who))
        groups = every = [[*each] for _, each in runs]
        if len(every) > MOST_STEPS:
            groups = [each for each in every if each[-1].moment >= self.since]
        groups = [groups[at] for at in chosen_steps([each[0].kind for each in groups])]
        steps = [self._step(each[-1].moment, self._sentence(each)) for each in groups]
        if groups and (words := self._sharing(groups[0][0].moment - 1)):
            steps.insert(0, self._step(groups[0][0].moment - 1, words))
        steps.append({**self._step(self.run.last, self._summary()), "why": self._why()})
        note = left_out(
            partition=len(self.owners) - len(self.lanes),
            member=len(self.members.states) - len(self.names),
            group=len(self.groups) - 1,
            steps=len(every) - len(groups),
        )
        note = f"{note} {self.logs.note_on(self.members.states)}".strip()
        film = {"group": self.members.group, "lanes": [*self.lanes.values()], "steps": steps}
        return {"film": {**film, "topic": self.topic}, "note": note, "settings": self._settings()}

    def _told(self) -> list[list[Change]]:
        """Members that only leave at the end of a program are not worth the last sentence."""
        kinds = ("assign", "killed", "slow", "removed", "drop")
        ends = (at for at, each in enumerate(self.episodes, 1) for it in each if it.kind in kinds)
        told = self.episodes[: max(ends, default=None)][-2:]
        return told if told and self._sharing(told[0][0].moment - 1) else told[-1:]

    def _moves(self, before: int, after: int) -> dict[Partition, tuple[str, str]]:
        """The old and the new owner of each partition that has changed hands, or is new."""
        names = {it: (by.at(before).name, by.at(after).name) for it, by in self.owners.items()}
        return {it: (old, new) for it, (old, new) in names.items() if old != new}

    def _settings(self) -> str:
        assignor = self.members.assignor
        eager = " (eager)" * (assignor in ("range", "roundrobin", "sticky"))
        said = [f"{assignor} assignor{eager}" if assignor else "group.protocol = consumer"]
        for _, kind, who, _, why in (it for each in self.told for it in each):
            name = "max_poll_interval_ms" if kind == "slow" else "session_timeout_ms"
            is_missed = assignor and (kind in SILENCES or why == "session timeout")  # not KIP-848
            if (is_missed or kind == "slow") and (value := self.logs.setting(who, name)):
                said.append(setting_text(name.replace("_", "."), value))
        return ", ".join(dict.fromkeys(said))

    # --- rows ---
    def _own(self, reads: list[Deed]) -> list[Deed]:
        own = (each for each in reads if each.who in self.members.states)
        return [it for it in own if self.logs.group_of(it.who, it.moment) == self.members.group]

    def _lanes(self) -> dict[Partition, Json]:
        repeated = {it.partition.name: it.first for it in reversed(self.repeats)}
        ranks = {
            it: (it.name not in repeated, it not in self.moves, owner.last.hold == "read")
            for it, owner in self.owners.items()
        }
        chosen = sorted(ranks, key=lambda each: ranks[each])[:MOST_PARTITIONS]
        lanes = {}
        for partition in (each for each in self.owners if each in chosen):
            old, new = (self._position(partition, at) for at in (self.before, self.run.last))
            committed = partition.commits[self.members.group].at(self.run.last)
            anchors = repeated.get(partition.name, ABSENT), new, old - 1, committed
            lanes[partition] = self.logs.lane(partition, (it for it in anchors if it >= 0))
            lanes[partition]["name"] = self._called([partition.name])
        return lanes

    def _position(self, partition: Partition, moment: int) -> int:
        """A new owner stands at the committed offset, until it has a position of its own."""
        name, hold = self.owners[partition].at(moment)
        offset, ended = self.logs.cursors[partition][name].at(moment)
        if hold == "read" and (ended or offset == ABSENT):
            return partition.commits[self.members.group].at(moment)
        return offset

    def _pause(self, partition: Partition, moment: int) -> tuple[int, str]:
        """The µs of its longest pause that has ended, and whether it lacked a reader or an owner.

        A member that the group has removed may have stopped reading earlier, or not at all.
        """
        time_of = self.run.history.time_of
        pauses, began, lacks = [(0, "")], None, ""
        for at, (name, hold) in self.owners[partition]:
            if hold == "read":
                if began is not None and self.since <= at <= moment:
                    pauses.append((time_of(at) - began, lacks))
                began = None
            elif began is None:
                state, began = self.members.states[name].at(at), time_of(at)
                lacks = "owner" if state in ("removed", "cut") and not hold else "reader"
                if state == "slow":  # its last poll was that long ago
                    limit = "max_poll_interval_ms"
                    began -= (self.logs.setting(name, limit) or ConsumerConfig.DEFAULTS[limit]) * MS
        return max(pauses)

    def _step(self, moment: int, sentence: str) -> Json:
        rows = []
        for partition, lane in self.lanes.items():
            row = self.logs.row(partition, moment, lane["offsets"])
            for offset, cell in row["cells"].items():
                reads = self._own(self.logs.reads_of(partition, int(offset), moment))
                cell["by"] = [self.logs.name(each.who) for each in reads[:3]]
                if len(reads) > 1:
                    cell.setdefault("mark", "again")
            name, hold = self.owners[partition].at(moment)
            former = self.owners[partition].at(self.before).name if moment > self.before else ""
            row |= {"owner": self.logs.name(name), "hold": hold, "former": self.logs.name(former)}
            row["next"] = self._position(partition, moment)
            row["committed"] = partition.commits[self.members.group].at(moment)
            row["pause"], row["lacks"] = self._pause(partition, moment)
            rows.append(row)
        states, owned_by = self.members.states, self.members.owned_by
        members = [
            [self.logs.name(it), states[it].at(moment), len(owned_by(it, moment))]
            for it in self.names
        ]
        return {"sentence": sentence, "rows": rows, "members": members, "moment": moment}

    # --- sentences ---
    def _who(self, names: list[str]) -> str:
        return listed(sorted(map(self.logs.name, names)), "members")

    def _called(self, partitions: list[str]) -> str:
        if not self.topic or len({*partitions}) > 3:
            return listed(partitions, "partitions")
        numbers = sorted({int(each.rpartition("-")[2]) for each in partitions})
        return f"partition{'s' * (len(numbers) > 1)} {listed(numbers)}"

    def _sharing(self, moment: int) -> str:
        owners = {name: owner.at(moment) for name, owner in self.members.owners.items()}
        held = {partition: name for partition, (name, hold) in owners.items() if hold == "read"}
        verb = "shared" if len({*held.values()}) > 1 else "had"
        return f"{self._who([*held.values()])} {verb} {self._called([*held])}." if held else ""

    def _gifts(self, owners: dict[str, str], most_words: int) -> str:
        shares = defaultdict(list)
        for partition, name in owners.items():
            shares[self.logs.name(name)].append(partition)
        said = " ".join(f"{name} got {self._called(shares[name])}." for name in sorted(shares))
        if len(said.split()) <= most_words:
            return said
        return f"{self._who([*owners.values()])} got {self._called([*owners])}."

    def _sentence(self, changes: list[Change]) -> str:
        moment, kind, name, _, why = changes[-1]
        who = self._who([each.who for each in changes])
        partitions = [it for each in changes for it in each.partitions]
        if kind == "assign":
            return self._gifts({it: each.who for each in changes for it in each.partitions}, 14)
        if kind == "revoke":
            keeps = all(self.members.owned_by(each.who, moment) for each in changes)
            return f"For the rebalance, {who} gave up {'only ' * keeps}{self._called(partitions)}."
        if kind == "again":
            own = [each for each in self.repeats if each.who == name]
            return f"{who} read {self._repeated(own)} again."
        if kind == "removed" and self.members.states[name].at(moment) not in ENDS:
            who = f"the old {who}"
        return TOLD.get(why, TOLD[kind]).format(who, why)

    def _seconds(self, since: Change, until: Change) -> str:
        waited = self.run.history.time_of(until.moment) - self.run.history.time_of(since.moment)
        return f"{waited / MS / 1_000:.1f} s" if waited >= 100 * MS else f"{waited / MS:.0f} ms"

    def _why(self) -> str:
        """Why a healthy member has lost partitions, or else what a takeover has waited for."""
        troubled = {each.who for each in self.focus if each.kind in CAUSES}
        had = Counter(
            {it: len(self.members.owned_by(it, self.before)) for it in self.members.states}
        )
        moves = [(old, new) for old, new in self.moves.values() if had[old] and old not in troubled]
        if moves:
            old, new = min(moves, key=lambda it: had[it[0]] - had[it[1]])
            lost = self._called([it.name for it, move in self.moves.items() if move[0] == old])
            said = f"{self.logs.name(old)} was healthy, but gave up {lost}"
            if had[old] > had[new] + 1:
                return f"{said} to even out the shares."
            if self.members.assignor in ("range", "roundrobin"):
                return f"{said}: the {self.members.assignor} assignor ignores earlier owners."
            return f"{said}."
        timeouts = [each for each in self.focus if each.why == "session timeout"]
        if not (timeouts and self.moves and self.focus[-1].kind == "assign"):
            return ""
        rest = self._seconds(timeouts[-1], self.focus[-1])
        return f"The timeout began at the last heartbeat. The rebalance took another {rest}."

    def _repeated(self, reads: list[Deed]) -> str:
        """These records in words. After a seek, a member may also repeat committed ones."""
        group = self.members.group
        is_uncommitted = all(it.partition.commits[group].at(it.moment) <= it.first for it in reads)
        return records_text(len(reads), "uncommitted " * is_uncommitted)

    def _cause(self, episode: list[Change]) -> list[str]:
        causes = [each for each in episode if each.kind in CAUSES]
        main = min(causes, key=lambda each: CAUSES.index(each.kind))
        assigned = {each.who for each in episode if each.kind == "assign"}
        joined = [each.who for each in causes if each.kind == "join" and each.who in assigned]
        again = all(self.members.states[it].at(episode[0].moment - 1) for it in joined)
        joins = [f"{self._who(joined)} joined{' again' * again}."] if joined else []
        if main.kind == "join":
            return joins or [self._sentence([main])]
        same = [each for each in causes if (each.kind, each.why) == (main.kind, main.why)]
        said = self._sentence(same)
        if len({each.who for each in same}) > 1:
            return [said.replace(" was ", " were "), *joins]
        later = (
            it for it in self.members.changes if it.moment > main.moment and it.who == main.who
        )
        removal = next((each for each in later if each.kind == "removed"), None)
        if main.kind in SILENCES and removal:
            after = "within" if removal.why == AT_THE_LATEST else "after"
            waited = f"{after} {self._seconds(main, removal)}"
            if self.members.states[main.who].at(removal.moment) not in ENDS:
                old = f"the old {self.logs.name(main.who)}"
                return [said, f"It came back, and the group removed {old} {waited}."]
            return [said, f"The group removed it {waited}.", *joins]
        if any(owner.last == (main.who, "dead") for owner in self.owners.values()):
            return [said, "No other member has taken over yet.", *joins]
        return [said, *joins]

    def _result(self, episode: list[Change]) -> str:
        before, after = episode[0].moment - 1, episode[-1].moment
        moves = {it.name: new for it, (_, new) in self._moves(before, after).items()}
        if not moves and episode[-1].kind == "assign":
            if len(self.owners) < len(self.members.owners):  # the reader has chosen some
                names = [each.name for each in self.owners]
                return f"The owner of {self._called(names)} stayed the same."
            if not self.members.assignor and episode is self.episodes[-1]:
                return "No partition has changed hands so far."  # KIP-848 takes a few heartbeats
            return "No partition changed hands."
        return self._gifts(moves, 12 // len(self.told))

    def _summary(self) -> str:
        said = []
        for episode in self.told:
            cause = self._cause(episode)
            said += [*(cause if episode is self.focus else cause[:1]), self._result(episode)]
        said = said or [self._sharing(self.run.last)]
        if self.repeats:
            earlier = sum(each.moment < self.since for each in self.repeats) if self.told else 0
            some = f", {earlier} of them" if earlier < len(self.repeats) else ""
            when = f"{some} earlier in the run" if earlier else ""
            said.append(f"The group read {self._repeated(self.repeats)} again{when}.")
        paused = sum(self._pause(each, self.run.last)[0] > 0 for each in self.owners)
        if paused and len(self.owners) > 1 and len(" ".join(said).split()) <= MOST_WORDS:
            said.append(f"Reading paused in {paused} of {len(self.owners)} partitions.")
        return " ".join(filter(None, said)) or "No member reads in this time."
