"""What the faults of a run have cost, read from its account."""

from typing import NamedTuple

from minikafka.simulator.account import Account, account_of
from minikafka.simulator.account.fates import offsets_of
from minikafka.simulator.account.history import NOT_YET
from minikafka.simulator.account.outages import Outages, seconds_in
from minikafka.simulator.account.reads import aligned
from minikafka.simulator.account.totals import Tally, total
from minikafka.trace import Trace


class Price(NamedTuple):
    """The cost of a run's faults, in records and seconds."""

    acknowledged: int
    """The number of acknowledged records. With acks=0, a record counts as soon as it is sent."""
    lost: int
    """The acknowledged records missing at the end. A record that a later leader has is not lost."""
    leaderless_s: float
    """The time during which the leader of at least one partition was down, paused or isolated."""
    duplicates: int = 0
    """The number of records that were duplicated in a log because their batch arrived twice."""
    unread_s: float = 0.0
    """The longest time that a record was in the log before a consumer polled it.

    Polls by other client libraries are not recorded, so for them the time ends at the fetch.
    """


def price_of(trace: Trace) -> Price:
    account, tally = account_of(trace), Tally(trace)
    return Price(
        acknowledged=total(tally.acknowledged),
        lost=total(tally.lost),
        leaderless_s=seconds_in(Outages(account.history).intervals),
        duplicates=total(tally.duplicates),
        unread_s=round(_longest_unread_us(account) / 1e6, 3) if trace.of("position") else 0.0,
    )


def _longest_unread_us(account: Account) -> int:
    """The longest wait of a record for its first read, or else for the end of the run."""
    history = account.history
    waits: dict[object, int] = {}
    for read in aligned(account.reads.all):
        if read.batch and read.batch in account.writes.by_batch:
            wait_us = read.time_us - history.time_of(read.batch.written)
            waits.setdefault((read.batch, read.offsets[-1]), wait_us)
    for partition, writes in account.writes.by_partition.items():
        position = max((each.last for each in partition.positions.values()), default=NOT_YET)
        for write in writes:
            for batch in write.kept:
                is_ahead = batch.end > position and write.transaction != "aborted"
                if is_ahead and offsets_of(write.sends[-1], account.last):
                    wait_us = history.trace.now - history.time_of(batch.written)
                    waits.setdefault((batch, batch.end - 1), wait_us)
    return max(waits.values(), default=0)
