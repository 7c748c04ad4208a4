"""Finds a retried batch in the log when the producer state does not list it.

      in the log       sequences 6    7    8    9        the responses to 8 and 9 were lost
      in the snapshot                           9        then the broker restarted
      the retry                            8             the log is read backwards from 9

Differs: after a restart, Kafka knows only each producer's last batch, and rejects a retry of an
earlier one as out of order. The producer then writes it again under a new epoch. Here the broker
looks for it in the previous 100,000 batches, so it is not written twice.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING

from minikafka.log.producers import BATCHES_KEPT, LAST_SEQUENCE, SentBatch
from minikafka.record.batch import BatchHeader
from minikafka.record.errors import RecordError

if TYPE_CHECKING:
    from minikafka.log.log import Log

MAX_BATCHES_READ = 100_000
"""The broker serves no other request while it searches."""
STEP_OFFSETS = 4096


def restore_batches(log: Log, header: BatchHeader) -> None:
    """If `header` precedes its producer's known batches, add the earlier ones from the log."""
    state = log.producers.states.get(header.producer_id)
    if state is None or state.epoch != header.producer_epoch or not state.batches:
        log.producers.incomplete.remove(header.producer_id)
        return
    known = state.batches
    if len(known) < BATCHES_KEPT:
        behind = (known[0].first_sequence - header.base_sequence) & LAST_SEQUENCE
        if not 0 < behind <= LAST_SEQUENCE // 2:
            return
        with suppress(RecordError):  # damage ends the search
            for each in islice(_headers_before(log, known[0].first_offset), MAX_BATCHES_READ):
                if each.producer_id != header.producer_id or each.is_control:
                    continue
                if each.producer_epoch != state.epoch or len(known) == BATCHES_KEPT:
                    break
                delta, timestamp = each.last_offset_delta, each.max_timestamp
                known.insert(0, SentBatch(each.last_sequence, each.last_offset, delta, timestamp))
                if each.base_sequence == header.base_sequence:
                    return
    log.producers.incomplete.remove(header.producer_id)  # another search would add nothing


def _headers_before(log: Log, end: int) -> Iterator[BatchHeader]:
    """The headers of the batches before offset `end`, newest first."""
    for segment in reversed(log.segments):
        while end > segment.base_offset:
            start = max(segment.base_offset, end - STEP_OFFSETS)
            found = []
            if (first := segment.find(start)) is not None:
                for _, header in segment.headers(first.position):
                    if header.last_offset >= end:
                        break
                    found.append(header)
            yield from reversed(found)
            end = start
