"""The records that a consumer has committed, although its program has not passed them on.

A trace does not show a program's work, unless that is to send each value to another topic. If it
has sent some after their commit, and has then ended, the missing ones will never follow. A filter
can look the same, so the program must have died, or have passed on all of an earlier poll.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator
from itertools import accumulate
from typing import NamedTuple

from minikafka.simulator.account import Account
from minikafka.simulator.account.entries import EXITS
from minikafka.simulator.account.reads import Read
from minikafka.viz.kit.run import moment_of

MOST_COMPARED = 500


class Unfinished(NamedTuple):
    """A record that a consumer has read and committed, but that its output topic lacks."""

    moment: int  # the consumer's end
    read: Read  # of only this record
    output: str  # the topic that lacks its value


def unfinished_in(account: Account) -> Iterator[Unfinished]:
    for moment, reads, count in _last_polls(account):
        has_died = moment in account.deaths[reads[0].consumer]
        latest = [single for read in _tail(reads) for single in read.singles()][-MOST_COMPARED:]
        has_earlier_poll = count < sum(len(read.offsets) for read in reads)
        if (has_died or has_earlier_poll) and _is_committed(latest[-1], moment):
            output, missing = _output_of(account, latest, count, moment)
            for read in missing:
                if _is_committed(read, moment):
                    yield Unfinished(moment, read, output)


def _tail(reads: list[Read]) -> list[Read]:
    """The fewest last reads that have MOST_COMPARED records, or all."""
    counts = accumulate(len(read.offsets) for read in reversed(reads))
    return reads[-1 - sum(count < MOST_COMPARED for count in counts) :]


def _is_committed(read: Read, moment: int) -> bool:
    return read.offsets.start < read.partition.commits[read.group or ""].at(moment)


def _last_polls(account: Account) -> Iterator[tuple[int, list[Read], int]]:
    """Each consumer that has ended between two polls, with what it had read.

    Yields the moment of its end, its reads, and how many records its last poll had.
    """
    by_consumer = defaultdict(list)
    for read in account.reads.all:
        by_consumer[read.consumer].append(read)
    began = {}
    polled = {}
    for moment, (_, who, kind, *_) in account.of("first_poll", "next_poll", *EXITS):
        if kind == "first_poll":
            began[who] = moment
        if kind in ("first_poll", "next_poll"):
            polled[who] = moment
        elif who in began:
            own = by_consumer[who]
            first = bisect_left(own, began.pop(who), key=moment_of)
            reads = own[first : bisect_right(own, moment, key=moment_of)]
            latest = [read for read in reads if read.moment > polled[who]]
            if latest:  # a loop over a consumer takes its records one by one
                last = (read for read in latest if read.time_us == latest[-1].time_us)
                yield moment, reads, sum(len(read.offsets) for read in last)


def _output_of(
    account: Account, reads: list[Read], last_count: int, end: int
) -> tuple[str, list[Read]]:
    """The topic to which a program copies its values, and the last reads that the topic lacks."""
    inputs = {read.partition.topic for read in reads}
    outputs: dict[str, dict[bytes, int]] = defaultdict(dict)  # when each value was first sent
    program = account.programs.get(reads[0].consumer)
    for write in account.writes.all:
        is_own = account.programs.get(write.producer) == program
        is_output = write.partition.topic not in inputs and write.kept
        if is_own and is_output and reads[0].moment <= write.opened <= end:
            for send in write.sends:
                outputs[send.topic].setdefault(bytes(send.value or b""), write.opened)

    sends = [account.writes.send_at(read.batch, read.offsets.start) for read in reads]
    values = [send.value if send and send.value else b"" for send in sends]
    for topic, moments in outputs.items():
        text = b"\n".join(moments)
        found = [bool(value) and value in text for value in values]
        count = sum(found)
        if count >= max(2, len(reads) - last_count) and all(found[:count]):
            sent = next((at for value, at in moments.items() if values[count - 1] in value), 0)
            commits_before_sending = _is_committed(reads[count - 1], sent)
            return topic, reads[count:] if commits_before_sending else []
    return "", []
