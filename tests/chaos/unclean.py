"""What Kafka does after a stop that was not clean. The simulator does the same.

      broker 2 is killed        ISR 1   eligible 2      both have the offsets 0 to 7
      broker 1 loses power              eligible 1 2    broker 1 keeps only 0 to 2
      both return               ISR 1                   neither is eligible, so the last leader
                                                        leads, and broker 2 deletes 3 to 7

Kafka allows this loss, although only one disk has lost data (KIP-966). The search accepts it if:

- no replica but the last leader is in sync or eligible,
- another one was, until it returned from an unclean stop, and
- a fault has shortened the last leader's log.

Only the offsets that this log lacks are given up. All checks still apply to the others, and the
invariants also apply to the new records at those offsets. A last leader with a new disk lacks every
record, and may not be elected at all. Its partition is then unprotected, so the operator holds an
unclean election.

Brokers on real disks trust a killed replica's log, and so must keep these records. The setting
`trusts.killed.logs = true` tests that. Without it, there is one more invariant:

      UncleanIsNotEligible     a broker that registers after an unclean stop is neither in sync nor
                               eligible
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple, cast

from minikafka.engine.broker.member import Member
from minikafka.engine.log.checkpoint import CLEAN_SHUTDOWN
from minikafka.engine.metadata.cluster import ELR_VERSION
from minikafka.engine.metadata.image import PartitionImage, has_online
from minikafka.engine.replica.partition import Partition
from minikafka.lab.experiments.search.invariants import Key, View, Violation, read_batches
from minikafka.simulator.machine import SimulatedBroker
from tests.chaos.promises import Promises


class Loss(NamedTuple):
    """Committed offsets that Kafka gives up. Later records there have a higher leader epoch."""

    offsets: range
    epoch: int


class UncleanStops(Promises):
    """Checks all invariants, except for the `losses` that Kafka allows."""

    def __init__(self, hosts: Sequence[SimulatedBroker]) -> None:
        super().__init__(hosts)
        self.losses: dict[Key, list[Loss]] = {}
        self._unreported: set[str] = set()  # machines that have not registered since such a stop
        self._incarnations: dict[bytes, bool] = {}  # their processes: is it in the metadata yet?
        self._had_elr = False  # in the previous metadata
        self._complete: dict[Key, Sequence[int]] = {}  # when there were last two or more
        self._distrusted: defaultdict[Key, set[int]] = defaultdict(set)  # of these, since then
        self._with_gaps: set[Partition] = set()
        self._last_leaders: dict[Key, int] = {}
        self._commit_epochs: dict[Key, int] = {}

    def watch(self, host: SimulatedBroker, is_rival: bool = False) -> None:
        super().watch(host, is_rival)
        boot = host._boot

        def watched_boot() -> None:
            is_trusted = cast(Member, host.node).trusts_killed_logs
            if not is_trusted and not host.files.exists(CLEAN_SHUTDOWN):
                self._unreported.add(host.name)
            boot()

        host._boot = watched_boot  # type: ignore[method-assign]

    def has_given_up(self, topic: str) -> bool:
        return super().has_given_up(topic) or any(key[0] == topic for key in self.losses)

    def check(self, host: SimulatedBroker) -> None:
        registration = cast(Member, host.node).registration
        if registration is not None and host.name in self._unreported:
            self._incarnations.setdefault(registration.request.incarnation_id, False)
            if registration.epoch >= 0:
                self._unreported.remove(host.name)
        super().check(host)

    def _check_image(self) -> None:
        has_elr = bool(self.image.features.get(ELR_VERSION))
        for node_id, broker in self.image.brokers.items():
            if self._incarnations.get(broker.incarnation_id) is False:
                self._incarnations[broker.incarnation_id] = True
                if has_elr and self._had_elr:
                    self._check_distrusted(node_id)
        self._had_elr = has_elr
        super()._check_image()

    def _check_distrusted(self, node_id: int) -> None:
        for topic, index, image in self.image.partitions_of(node_id):
            if node_id in image.complete_replicas:
                raise Violation(
                    f"UncleanIsNotEligible: broker {node_id} did not stop cleanly, but may still "
                    f"lead {topic.name}-{index} in a clean election"
                )
            key = topic.name, index, topic.topic_id
            if node_id in self._complete.get(key, ()):
                self._distrusted[key].add(node_id)

    def _check_isr(self, key: Key, image: PartitionImage) -> None:
        if len(image.complete_replicas) > 1:
            self._complete[key] = image.complete_replicas
            self._distrusted.pop(key, None)
        last = next(iter(image.last_known_elr), self._last_leaders.get(key, image.leader))
        self._last_leaders[key] = image.leader if image.leader >= 0 else last
        is_alone = {*image.complete_replicas} <= {last}
        if is_alone and last in self.unflushed and self._distrusted[key] - {last}:
            self._give_up_end(key, self.members[last])
            broker = self.image.brokers.get(last)
            if broker is not None and not has_online(broker, image.directory(last)):
                self.unprotected.add(key)
        super()._check_isr(key, image)

    def _give_up_end(self, key: Key, leader: Member) -> None:
        """Forget that the records which the last leader lacks were committed."""
        if not leader.is_open:
            return
        own = leader.replicas.find(key[2], key[1])
        end = 0 if own is None else own.log.log_end_offset
        offsets = range(end, self.committed.get(key, 0))
        if not offsets:
            return
        self.losses.setdefault(key, []).append(Loss(offsets, self._commit_epochs[key]))
        self.committed[key] = end
        for offset in offsets:
            self._batches.pop((key, offset), None)
        for partition, view in self._views.items():
            if (partition.topic, partition.index) == key[:2] and view.high_watermark > end:
                self._views[partition] = _before_truncation(partition, view, end)

    def _check_partition(
        self, member: Member, partition: Partition, view: View, before: View | None
    ) -> None:
        key = partition.topic, partition.index, member.replicas.topic_id(partition)
        for loss in self.losses.get(key, ()):
            if _still_counts(partition, loss):
                view = _before_truncation(partition, view, loss.offsets.start)
                self._views[partition] = view
                before = before and _before_truncation(partition, before, loss.offsets.start)
        if partition.log.missing:  # a last leader hands over, and copies its log (directories.py)
            self._with_gaps.add(partition)
        elif partition in self._with_gaps:
            self._with_gaps.remove(partition)
            before = before and before._replace(high_watermark=0)
        if view.high_watermark > self.committed.get(key, 0):
            self._commit_epochs[key] = view.epoch
        super()._check_partition(member, partition, view, before)


def _still_counts(partition: Partition, loss: Loss) -> bool:
    """Whether a replica's high watermark still includes the lost records."""
    for _, _, header in read_batches(partition.log, loss.offsets.start, partition.high_watermark):
        return header.partition_leader_epoch <= loss.epoch
    return partition.high_watermark - 1 in loss.offsets  # retention has deleted them


def _before_truncation(partition: Partition, view: View, end: int) -> View:
    """The view of a replica that will have to delete its records from `end` on.

    These may have replaced older records of a compacted log, so it may fetch the whole log again.
    """
    kept = 0 if partition.log.config.compact else end
    return view._replace(high_watermark=min(view.high_watermark, kept))
