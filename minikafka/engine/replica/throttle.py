"""Limits the replication rate, so that moving partitions does not slow down clients (KIP-73).

      topic t     leader.replication.throttled.replicas = 0:1       partition 0 on leader 1
                  follower.replication.throttled.replicas = 0:4     partition 0 on follower 4
      broker 1    leader.replication.throttled.rate = 10000000      sends at up to 10 MB/s
      broker 4    follower.replication.throttled.rate = 10000000    copies at up to 10 MB/s

Only out-of-sync replicas are throttled. Throttling an in-sync replica would delay producers and
push it out of the ISR. Its bytes still count towards the rate, so the limit must exceed the rate at
which producers write, or a new replica never catches up.

A leader sends no records for a throttled partition while its rate is too high: the follower's fetch
waits as if there were nothing new. A follower does not fetch such a partition. See Kafka's
ReplicationQuotaManager.

Differs: a follower is exempt from the replication throttle while it is in the ISR. Kafka's follower
is exempt while it has all committed records.
Not done: `replica.alter.log.dirs.io.max.bytes.per.second`, because a broker has one directory.
"""

from __future__ import annotations

from minikafka.engine.log.config import UNLIMITED
from minikafka.engine.rates import SimpleRate

EVERY = ("*",)


MAX_DIGITS = 11
"""Every valid partition number has fewer digits than this."""


class Throttle:
    """The leader's or the follower's rate limit on broker `node_id`, and its measured rate."""

    def __init__(self, node_id: int, window_us: int, count: int) -> None:
        self.bound = UNLIMITED
        """Bytes per second."""
        self._node_id = node_id
        self._rate = SimpleRate(window_us, count)
        self.topics: dict[str, frozenset[int] | None] = {}
        """The throttled partitions by topic; None stands for all."""

    def throttle(self, topic: str, replicas: tuple[str, ...]) -> None:
        """Set the throttled replicas of a topic: `partition:broker` entries, or `*`."""
        if not replicas:
            self.topics.pop(topic, None)
        elif replicas == EVERY:
            self.topics[topic] = None
        else:
            pairs = (replica.split(":") for replica in replicas)  # the numbers may be very long
            mine = [partition for partition, broker in pairs if broker == str(self._node_id)]
            self.topics[topic] = frozenset(int(each) for each in mine if len(each) < MAX_DIGITS)

    def covers(self, topic: str, partition: int) -> bool:
        """Whether this partition is throttled."""
        if topic not in self.topics:
            return False
        partitions = self.topics[topic]
        return partitions is None or partition in partitions

    def count(self, topic: str, partition: int, size_bytes: int, now: int) -> None:
        """Count bytes that were sent or copied for a partition."""
        if self.covers(topic, partition):
            self._rate.add(size_bytes, now)

    def excess_us(self, now: int) -> int:
        """How long throttled partitions must wait, or 0 if the rate is within the limit."""
        if not self.topics or self.bound == UNLIMITED:
            return 0
        return self._rate.excess_us(self.bound, now)
