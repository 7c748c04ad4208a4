"""Transactions: writes to several partitions that all count, or none of them.

      producer ── records ──► partitions                  readers do not see them yet
      producer ── EndTxn ───► coordinator: writes PrepareCommit, which decides the transaction
                              ── a marker ──► each partition        now readers see the records
                              writes CompleteCommit

This is two-phase commit. It does not block when the coordinator dies, because the decision is in a
replicated log, and the next coordinator writes the markers. A producer is known by its
`transactional.id`, and only its latest *epoch* may write.

Differs: `marker_error` lacks Kafka's special case for a transaction marker with the epoch 32767.
"""

from __future__ import annotations

from collections.abc import Sequence

IDLE = {"init": "Empty", "add": "Ongoing", "expire": "Dead"}

TRANSITIONS = {
    "Empty": IDLE,
    "Ongoing": {"add": "Ongoing", "commit": "PrepareCommit", "abort": "PrepareAbort"},
    "PrepareCommit": {"marked": "CompleteCommit"},
    "PrepareAbort": {"marked": "CompleteAbort"},
    "CompleteCommit": IDLE,
    "CompleteAbort": IDLE,
}


def next_transaction_state(state: str, event: str, transaction_version: int) -> str | None:
    """The state of a transactional id after an event, or None if the event is not allowed now.

    >>> next_transaction_state("Ongoing", "commit", transaction_version=2)
    'PrepareCommit'
    >>> next_transaction_state("PrepareCommit", "abort", transaction_version=2)

    Since KIP-890, a producer may abort without knowing whether its first write has arrived.

    >>> next_transaction_state("Empty", "abort", transaction_version=2)
    'PrepareAbort'

    Without it: if a decision can change, some partitions commit a transaction that others abort.
    In Kafka: `TransactionState.VALID_PREVIOUS_STATES`, and `TransactionCoordinator.endTransaction`.
    """
    if event == "abort" and transaction_version >= 2 and TRANSITIONS[state] is IDLE:
        return "PrepareAbort"
    return TRANSITIONS[state].get(event)


def raises_epoch(event: str, transaction_version: int) -> bool:
    """Whether an event gives the producer a new epoch, so that its earlier requests are refused.

    A new instance ("init") fences the old one, which may still be running. So does a "fence": the
    coordinator's own abort, after a timeout or for a new instance.

    >>> raises_epoch("init", transaction_version=1), raises_epoch("commit", transaction_version=1)
    (True, False)

    Since KIP-890, every transaction has its own epoch.

    >>> raises_epoch("commit", transaction_version=2)
    True

    Without it: two instances write under one id. And an EndTxn that the network has delayed ends
    the *next* transaction halfway.
    In Kafka: `TransactionMetadata.prepareIncrementProducerEpoch` and `prepareAbortOrCommit`.
    """
    return event in ("init", "fence") or transaction_version >= 2


def transaction_timed_out(age_ms: int, transaction_timeout_ms: int) -> bool:
    """Whether the coordinator aborts a transaction that has been open for `age_ms`.

    >>> transaction_timed_out(61_000, transaction_timeout_ms=60_000)
    True

    Without it: a producer that has died blocks all `read_committed` consumers of its partitions.
    In Kafka: `TransactionStateManager.timedOutTransactions`.
    """
    return age_ms > transaction_timeout_ms


def marker_error(
    epoch: int,
    known_epoch: int,
    coordinator_epoch: int,
    known_coordinator_epoch: int,
    is_open: bool,
    transaction_version: int,
) -> str | None:
    """Why a partition refuses a marker, as the name of an error; None writes it.

    The partition knows the producer's latest epoch, whether it has a transaction open here, and the
    coordinator epoch of its last marker. Since KIP-890, a marker has the epoch *after* that of its
    transaction. If a transaction with the marker's own epoch is open, it is the next one.

    >>> marker_error(5, 5, 0, 0, is_open=True, transaction_version=2)
    'INVALID_PRODUCER_EPOCH'

    Without it: a marker that was sent twice, or by a deposed coordinator, ends a later transaction.
    In Kafka: `ProducerAppendInfo.checkProducerEpoch` (KIP-1228) and `checkCoordinatorEpoch`.
    """
    if epoch < known_epoch or (epoch == known_epoch and is_open and transaction_version >= 2):
        return "INVALID_PRODUCER_EPOCH"
    if coordinator_epoch < known_coordinator_epoch:
        return "TRANSACTION_COORDINATOR_FENCED"
    return None


def last_stable_offset(
    high_watermark: int, log_start_offset: int, undecided_offsets: Sequence[int]
) -> int:
    """The offset before which a `read_committed` consumer must stop.

    `undecided_offsets` are the first offsets of the transactions without a committed marker.
    Records are read in order, so the oldest of them also holds back those of other producers.

    >>> last_stable_offset(high_watermark=8, log_start_offset=0, undecided_offsets=[5, 7])
    5

    Without it: a consumer reads records whose transaction is aborted afterwards.
    In Kafka: `UnifiedLog.lastStableOffset`.
    """
    return max(log_start_offset, min([high_watermark, *undecided_offsets]))
