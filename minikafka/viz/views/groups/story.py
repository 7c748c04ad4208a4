"""The steps of `Groups`: a member comes or goes, and partitions change hands.

The last sentence is about the latest episode (members.py) that has changed a working group.
"""

from __future__ import annotations

from itertools import groupby, pairwise

from minikafka.node import MS
from minikafka.simulator.history import ABSENT, Partition
from minikafka.viz.labels import records_text
from minikafka.viz.tiny_runs import AT_THE_LATEST
from minikafka.viz.views.groups.members import CAUSES, Change, Members
from minikafka.viz.views.offsets.logs import (
    MOST_STEPS,
    Deed,
    Json,
    Logs,
    chosen_steps,
    left_out,
    listed,
)
from minikafka.viz.views.run import Missing, Run

MOST_PARTITIONS, MOST_MEMBERS, MOST_WORDS = 6, 5, 34
TIMEOUTS = {
    "slow": "max_poll_interval_ms",
    "killed": "session_timeout_ms",
    "silent": "session_timeout_ms",
}
TOLD = {
    "grow": "{} got more partitions.",
    "ask": "{} asked for a rebalance.",
    "join": "{} asked to join.",
    "killed": "{} was killed.",
    "left": "{} left, and told the group.",
    "silent": "{} stopped without leaving the group.",
    "slow": "{} did not poll within max.poll.interval.ms, and left.",
    "removed": "The group removed {}.",
    "session timeout": "No heartbeat came, so the group removed {}.",
    "rebalance timeout": "{} did not rejoin in time, and was removed.",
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
        groups = (Members(name, logs.events) for name in self.groups)
        self.members = max(groups, key=lambda it: sum(at > run.before for at, *_ in it.changes))
        self.owners = {
            it: self.members.owners[name]
            for name, it in named.items()
            if name in self.members.owners
        }
        self.has_one_topic = len({name.rpartition("-")[0] for name in self.members.owners}) == 1
        repeats = (
            reads[-1]._replace(first=offset)
            for (_, offset), every in logs.readers.items()
            if len(reads := self._own(every)) > 1 and reads[-1].moment > run.before
        )
        self.repeats = sorted(repeats, key=lambda each: each.moment)  # one for each record
        self.episodes = [it for it in self.members.episodes() if it[-1].moment > run.before]
        telling = [
            it
            for it in self.episodes
            if {each.kind for each in it} & {"assign", "killed", "slow", "removed"}
        ]
        self.focus = (telling or self.episodes or [[]])[-1]
        self.before = self.focus[0].moment - 1 if self.focus else run.last
        self.moves = {
            partition: (owner.at(self.before).name, owner.last.name)
            for partition, owner in self.owners.items()
            if owner.at(self.before).name not in ("", owner.last.name)
        }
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
        every = [
            [*it]
            for _, it in groupby(
                in_span, key=lambda it: (it.kind, it.kind in ("join", "revoke", "assign") or it.who)
            )
        ]
        groups = (
            every
            if len(every) <= MOST_STEPS
            else [it for it in every if it[-1].moment > self.before]
        )
        groups = [groups[at] for at in chosen_steps([each[0].kind for each in groups])]
        steps = [self._step(each[-1].moment, self._sentence(each)) for each in groups]
        if groups and (words := self._sharing(groups[0][0].moment - 1)):
            steps.insert(0, self._step(groups[0][0].moment - 1, words))
        steps.append({**self._step(self.run.last, self._summary()), "why": self._why()})
        note = left_out(
            partitions=len(self.owners) - len(self.lanes),
            members=len(self.members.states) - len(self.names),
            groups=len(self.groups) - 1,
            steps=len(every) - len(groups),
        )
        film = {"group": self.members.group, "lanes": [*self.lanes.values()], "steps": steps}
        return {"film": film, "note": note, "settings": self._settings()}

    def _settings(self) -> str:
        assignor = self.members.assignor
        eager = " (eager)" * (assignor in ("range", "roundrobin", "sticky"))
        said = [f"{assignor} assignor{eager}" if assignor else "group.protocol = consumer"]
        for change in self.focus:
            name = TIMEOUTS.get(change.kind, "")
            value = self.logs.settings.get(change.who, {}).get(name)
            if value and (assignor or change.kind == "slow"):  # KIP-848: the broker times a session
                said.append(f"{name.replace('_', '.')} = {value}")
        return ", ".join(dict.fromkeys(said))

    # --- rows ---
    def _own(self, reads: list[Deed]) -> list[Deed]:
        return [each for each in reads if each.who in self.members.states]

    def _lanes(self) -> dict[Partition, Json]:
        repeated = {it.partition.name: it.first for it in reversed(self.repeats)}
        ranked = sorted(
            self.owners,
            key=lambda it: (
                it.name not in repeated,
                it not in self.moves,
                self.owners[it].last.hold == "read",
            ),
        )
        lanes = {}
        for partition in (each for each in self.owners if each in ranked[:MOST_PARTITIONS]):
            commits = partition.commits[self.members.group]
            anchors = [
                repeated.get(partition.name, ABSENT),
                self._position(partition, self.run.last),
            ]
            anchors += [self._position(partition, self.before) - 1, commits.at(self.run.last)]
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

    def _pause(self, partition: Partition, moment: int) -> int:
        """For how many µs a partition has had no reader, from the episode's cause to a new one."""
        time_of = self.run.history.time_of
        pause = waited = 0
        for (since, old), (until, new) in pairwise(self.owners[partition]):
            if old.hold != "read" and self.before < until <= moment:
                waited += time_of(until) - time_of(since)
                pause = waited if new.hold == "read" else pause
        return pause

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
            rows.append({**row, "pause": self._pause(partition, moment)})
        members = [
            [
                self.logs.name(it),
                self.members.states[it].at(moment),
                len(self.members.owned_by(it, moment)),
            ]
            for it in self.names
        ]
        return {"sentence": sentence, "rows": rows, "members": members, "moment": moment}

    # --- sentences ---
    def _who(self, names: list[str]) -> str:
        return listed(sorted(map(self.logs.name, names)), "members")

    def _called(self, partitions: list[str]) -> str:
        if not self.has_one_topic or len({*partitions}) > 3:
            return listed(partitions, "partitions")
        numbers = sorted({int(each.rpartition("-")[2]) for each in partitions})
        return f"partition{'s' * (len(numbers) > 1)} {listed(numbers)}"

    def _sharing(self, moment: int) -> str:
        owners = {name: owner.at(moment) for name, owner in self.members.owners.items()}
        held = {partition: name for partition, (name, hold) in owners.items() if hold == "read"}
        verb = "shared" if len({*held.values()}) > 1 else "had"
        return f"{self._who([*held.values()])} {verb} {self._called([*held])}." if held else ""

    def _sentence(self, changes: list[Change]) -> str:
        moment, kind, name, _, why = changes[-1]
        who = self._who([each.who for each in changes])
        partitions = [it for each in changes for it in each.partitions]
        if kind == "assign":
            gifts = sorted(
                f"{self.logs.name(it.who)} got {self._called([*it.partitions])}." for it in changes
            )
            return (
                " ".join(gifts)
                if len(" ".join(gifts).split()) <= 14
                else f"{who} got {self._called(partitions)}."
            )
        if kind == "revoke":
            keeps = all(self.members.owned_by(each.who, moment) for each in changes)
            return f"For the rebalance, {who} gave up {'only ' * keeps}{self._called(partitions)}."
        if kind == "again":
            own = [each for each in self.repeats if each.who == name]
            is_new = all(
                it.partition.commits[self.members.group].at(it.moment) <= it.first for it in own
            )
            return f"{who} read {records_text(len(own), 'uncommitted ' * is_new)} again."
        return TOLD.get(why if kind == "removed" else kind, TOLD[kind]).format(who)

    def _why(self) -> str:
        """Why a member that has stayed in the group has lost a partition."""
        troubled = {each.who for each in self.focus if each.kind in CAUSES}
        reasons = []
        for partition, (old, new) in self.moves.items():
            had, other = (len(self.members.owned_by(it, self.before)) for it in (old, new))
            if old in troubled or not had:
                continue
            lost = (
                f"{self.logs.name(old)} was healthy, but gave up {self._called([partition.name])}"
            )
            if had > other + 1:
                reasons.append(f"{lost} to even out the shares.")
            elif self.members.assignor in ("range", "roundrobin"):
                return f"{lost}: the {self.members.assignor} assignor ignores who had it before."
            else:
                reasons.append(f"{lost}: the assignor has moved it.")
        return reasons[0] if reasons else ""

    def _cause(self, episode: list[Change]) -> list[str]:
        causes = sorted(
            (it for it in episode if it.kind in CAUSES), key=lambda it: CAUSES.index(it.kind)
        )
        assigned = {each.who for each in episode if each.kind == "assign"}
        joined = [each.who for each in causes if each.kind == "join" and each.who in assigned]
        if causes[0].kind == "join":
            return [f"{self._who(joined)} joined." if joined else self._sentence(causes[:1])]
        same = [each for each in causes if (each.kind, each.why) == (causes[0].kind, causes[0].why)]
        said = [self._sentence(same)]
        if len({each.who for each in same}) > 1:
            return [said[0].replace(" was ", " were ")]
        since, kind, name, *_ = same[-1]
        later = (each for each in self.members.changes if each.moment > since and each.who == name)
        removal = next((each for each in later if each.kind == "removed"), None)
        if kind in ("killed", "silent") and removal:
            waited = self.run.history.time_of(removal.moment) - self.run.history.time_of(since)
            after = "within" if removal.why == AT_THE_LATEST else "after"
            verb = "noticed that" if name in joined else "went on without it"
            said.append(f"The group {verb} {after} {waited / MS / 1_000:.1f} s.")
        elif any(owner.last == (name, "dead") for owner in self.owners.values()):
            said.append("No other member has taken over yet.")
        return [*said, f"{self._who(joined)} joined."] if joined else said

    def _summary(self) -> str:
        said = self._cause(self.focus) if self.focus else []
        for earlier, episode in pairwise(self.episodes):
            if episode is self.focus and self._sharing(earlier[0].moment - 1):
                said.insert(0, self._cause(earlier)[0])
        gifts = [
            f"{self._called([it.name])} to {self.logs.name(new)}"
            for it, (_, new) in self.moves.items()
        ]
        again = [f"The group read {records_text(len(self.repeats))} again."] * bool(self.repeats)
        moved = f"The rebalance gave {', and '.join(gifts)}."
        if len(gifts) > 2 or (gifts and len(" ".join([*said, moved, *again]).split()) > MOST_WORDS):
            takers = self._who([new for _, new in self.moves.values()])
            said.append(f"{takers} took {self._called([each.name for each in self.moves])}.")
        elif gifts:
            said.append(moved)
        elif not self.focus or not self._sharing(self.before):
            said.append(self._sharing(self.focus[-1].moment if self.focus else self.run.last))
        elif self.focus[-1].kind == "assign":
            said.append("No partition changed hands.")
        said += again
        if paused := sum(self._pause(each, self.run.last) > 0 for each in self.owners):
            words = f"{paused} of {len(self.owners)} partitions paused."
            if len(self.owners) > 1 and len(" ".join([*said, words]).split()) <= MOST_WORDS - 4:
                said.append(words)
        return " ".join(filter(None, said)) or "No member reads in this time."
