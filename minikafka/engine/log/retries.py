"""Reads the producers' last batches back from the log, so that it recognises their retries.

After a restart or a truncation, the batches after the last snapshot are read. Earlier ones are
searched only when a retry needs them:

      in the log       sequences 6    7    8    9        the responses to 8 and 9 were lost
      in the snapshot                           9        then the broker restarted
      the retry                            8             the log is read backwards from 9

Differs: after a restart, Kafka knows only each producer's last batch, and rejects a retry of an
earlier one as out of order. The producer then writes it again under a new epoch. Here the broker
looks for it in the previous 100,000 batches, so it is not written twice.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import islice

from minikafka.engine.log.producers import BATCHES_KEPT, LAST_SEQUENCE, Producers, SentBatch
from minikafka.engine.log.segment import Place, Segment
from minikafka.record.batch import BatchHeader
from minikafka.record.errors import RecordError

MAX_BATCHES_READ = 100_000
"""The broker serves no other request while it searches."""
STEP_OFFSETS = 4096


def restore_batches(producers: Producers, segments: list[Segment], header: BatchHeader) -> None:
    """If `header` precedes its producer's known batches, add the earlier ones from the log."""
    state = producers.states.get(header.producer_id)
    if state is None or state.epoch != header.producer_epoch or not state.batches:
        producers.incomplete.remove(header.producer_id)
        return
    known = state.batches
    if len(known) < BATCHES_KEPT:
        behind = (known[0].first_sequence - header.base_sequence) & LAST_SEQUENCE
        if not 0 < behind <= LAST_SEQUENCE // 2:
            return
        with suppress(RecordError):  # damage ends the search
            for each in islice(_headers_before(segments, known[0].first_offset), MAX_BATCHES_READ):
                if each.producer_id != header.producer_id or each.is_control:
                    continue
                if each.producer_epoch != state.epoch or len(known) == BATCHES_KEPT:
                    break
                delta, timestamp = each.last_offset_delta, each.max_timestamp
                known.insert(0, SentBatch(each.last_sequence, each.last_offset, delta, timestamp))
                if each.base_sequence == header.base_sequence:
                    return
    producers.incomplete.remove(header.producer_id)  # another search would add nothing


def _headers_before(segments: list[Segment], end: int) -> Iterator[BatchHeader]:
    """The headers of the batches before offset `end`, newest first."""
    for segment in reversed(segments):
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


def rebuild_producers(
    producers: Producers, segments: list[Segment], offset: int, emit: Callable[..., None]
) -> None:
    """Apply the batches of these segments to a state that was loaded from a snapshot at `offset`.

    This writes a snapshot at the start of each segment, for the next truncation or recovery.
    """
    for segment in segments:
        if segment.base_offset > offset:
            producers.take_snapshot(segment.base_offset)
        with reporting_damage(segment, emit):
            _replay(producers, segment, max(offset, segment.base_offset))


def _replay(producers: Producers, segment: Segment, offset: int) -> None:
    """Apply the batches from `offset` on to the producer state."""
    first = segment.find(offset)
    if first is None:
        return
    for at, header in segment.headers(first.position):
        if header.producer_id < 0:
            continue
        if header.is_control:
            _, records = segment.records(Place(at, header.base_offset, header.size_bytes))
            for marker in records:
                producers.end_transaction(header, marker, marker.offset, segment.base_offset)
        else:
            producers.update(header, header.base_offset, header.max_timestamp)


@contextmanager
def reporting_damage(segment: Segment, emit: Callable[..., None]) -> Iterator[None]:
    """Read a segment up to the first batch that cannot be read.

    Flushed data can be damaged, too. Reading it fails, but the rest of the log stays available.
    """
    try:
        yield
    except RecordError as error:
        emit("damaged", base_offset=segment.base_offset, reason=str(error))
