"""One partition and its writes, from which `Replication` and `Failover` choose what they draw.

A *write* is a producer's batch. Its *milestones* are the moments at which it was refused,
acknowledged, lost and so on.
"""

from __future__ import annotations

from copy import copy
from itertools import pairwise
from typing import Any

from minikafka.simulator.account.history import NOT_YET, Partition, Timeline, cluster_of
from minikafka.simulator.account.sends import Write
from minikafka.viz.kit.reassignments import reassignments_of
from minikafka.viz.kit.run import Run, first_moment
from minikafka.viz.views.replica_logs.moves import move_of
from minikafka.viz.views.replica_logs.scene import Milestone, Milestones

DEATHS = ("killed", "crashed")
HARMS = (*DEATHS, "stopped", "paused", "cut")


class Replicas:
    """A partition, and the writes that have left a producer for it."""

    def __init__(self, run: Run, partition: Partition) -> None:
        self.run = copy(run)
        self.partition = partition
        self.notes: set[str] = set()
        self.created = first_moment(partition.leader, default=0)
        writes = run.account.writes.by_partition.get(partition, [])
        self.unsent = [write for write in writes if not write.attempts]
        self.writes = [write for write in writes if write.attempts]
        self.writes.sort(key=departure_of)
        self._keep_one_topic()
        self.life = range(self.created, self.run.last + 1)  # of the topic
        self.moves = [
            move_of(partition, each)
            for each in reassignments_of(partition, self.run.last)
            if each.began in self.life
        ]
        self.milestones = {write: self.milestones_of(write) for write in self.writes}

    def _keep_one_topic(self) -> None:
        """Narrow the span and the writes to one topic, if a topic of this name was deleted.

        It keeps the last topic of this name that has stored a record.
        """
        run = self.run
        appends = [write.appends[-1].written for write in self.writes if write.appends]
        stored = max([run.before, *appends])
        for (_, old), (moment, new) in pairwise(self.partition.leader):
            time = run.history.time_of(moment)
            if not old and moment <= stored:
                self.created = moment
                self.writes = [write for write in self.writes if _last_seen(write) >= moment]
                run.before = max(run.before, moment)
                run.since = max(run.since, time)
                self.notes.add("An earlier topic of this name was deleted, and is not shown.")
            elif not new and stored < moment <= run.last:
                self.writes = [write for write in self.writes if departure_of(write) < moment]
                run.last = moment - 1
                run.until = time
                self.notes.add("The picture ends before the topic was deleted.")

    @property
    def servers(self) -> list[str]:
        """The brokers and controllers of the partition's cluster."""
        return self.run.servers(cluster_of(min(self.partition.logs)))

    @property
    def configs(self) -> dict[str, object]:
        """The config of each broker that has a replica. A bare trace has none."""
        hosts = self.run.sim.cluster_hosts()
        return {host.name: host.node.config for host in hosts if host.name in self.partition.logs}

    @staticmethod
    def milestones_of(write: Write) -> Milestones:
        milestones = Milestones()
        for attempt in write.attempts:
            if attempt.known and attempt.error == "NOT_ENOUGH_REPLICAS":
                milestones.setdefault("refused", attempt.known)
        if write.is_written_twice:
            milestones["twice"] = write.kept[1].written
        if write.lost:
            milestones["lost"] = write.lost
        elif write.first_lost:
            milestones["regained"] = write.first_lost
        if write.ended and write.outcome == "failed":
            milestones["abandoned"] = write.ended
        if write.ended and write.outcome == "acknowledged":
            milestones["acknowledged"] = write.ended
            *earlier, last = write.attempts
            if earlier and last.broker != earlier[0].broker:
                milestones["redirected"] = write.ended
            was_stored = any(attempt.written for attempt in earlier)
            if was_stored and not last.written and not write.is_written_twice:
                milestones["recognised"] = write.ended
        return milestones

    def having(self, milestone: Milestone) -> list[Write]:
        """The writes that have reached a milestone, such as "lost", in the span."""
        return [
            write
            for write, milestones in self.milestones.items()
            if milestones.get(milestone, -1) > self.run.before
        ]

    def changes(self, timeline: Timeline[Any]) -> list[int]:
        """The moments in the span at which a value has changed. Its first value does not count."""
        moments = [moment for moment, _ in timeline]
        return [moment for moment in moments[1:] if moment in self.run.span]

    def settled(self, moment: int) -> int:
        """The last moment that has the same time as `moment`.

        The picture shows a loss only then, after all other events of that microsecond.
        """
        history = self.run.history
        return history.moment_at(history.time_of(moment))

    def has_moved_on(self, write: Write) -> bool:
        """Whether a fault, a reassignment, another write or leader has come after this write."""
        moments = [*map(departure_of, self.writes), *self.changes(self.partition.leader)]
        moments += [move["ended"] or self.run.last for move in self.moves]
        for moment, fault in self.run.events(*HARMS):
            if moment > _last_seen(write) and fault.node in self.partition.logs:
                return True
        return max(moments) > (write.ended or NOT_YET)

    def unanswered_at(self, moment: int) -> Write:
        """The first write that has no outcome yet at this moment, or else the last."""
        for write in self.writes:
            if moment <= (write.ended or NOT_YET):
                return write
        return self.writes[-1]

    def offset_of(self, write: Write, which: int) -> int:
        """The first offset of a write's append number `which`.

        A write that was never appended gets the end that the longest log had when it was first
        sent.
        """
        if write.appends:
            return write.offsets_in(write.appends[which]).start
        left = departure_of(write)
        ends = [log.end.at(left) for log in self.partition.logs.values()]
        return max(0, *ends)


def departure_of(write: Write) -> int:
    return write.attempts[0].left


def _last_seen(write: Write) -> int:
    attempt = write.attempts[-1]
    return attempt.written or attempt.left
