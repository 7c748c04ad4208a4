"""Batching: which partition a record goes to, and when it leaves the producer.

      send ─► hash of the key ─┬─► orders-0  ▐··  ▌▐full▌ ─┐
                               └─► orders-1        ▐·   ▌ ─┴─► one request to their leader

A request costs far more than a record in it. So the producer collects each partition's records in a
*batch*, and sends the batches for one broker together. It trades a little latency for throughput.
"""

from __future__ import annotations

from collections.abc import Sequence


def partition_of_key(key: bytes, partition_count: int) -> int:
    """The partition for a record with a key.

    Kafka keeps records in order only within a partition, so a key must always get the same one,
    from every producer. That holds until the topic gets more partitions.

    >>> partition_of_key(b"eve", partition_count=3), partition_of_key(b"eve", partition_count=4)
    (2, 0)

    Without it: the records of one key are spread out, and a consumer reads them in the wrong order.
    In Kafka: `BuiltInPartitioner.partitionForKey`.
    """
    return (murmur2(key) & 0x7FFF_FFFF) % partition_count  # Kafka clears the sign bit


def ready_after_ms(linger_ms: int, is_full: bool, needs_memory: bool, is_flushing: bool) -> float:
    """How long after its first record a batch is ready to be sent.

    A batch waits `linger.ms` for more records. The producer asks when it opens a batch, and again
    when the batch is full, when another record `needs_memory` because `buffer.memory` is used up,
    and when the program calls `flush` or `close`.

    >>> ready_after_ms(linger_ms=5, is_full=False, needs_memory=False, is_flushing=False)
    5
    >>> ready_after_ms(linger_ms=5, is_full=True, needs_memory=False, is_flushing=False)
    0

    Under load, batches fill up before their time is over, so a busy producer loses nothing.

    Without it: if no batch waits, most requests carry few records. If every batch waits, `flush`
    takes `linger.ms`, and full batches occupy the memory.
    In Kafka: `RecordAccumulator.batchReady`.
    """
    return 0 if is_full or needs_memory or is_flushing else linger_ms


def batches_in_request(sizes_bytes: Sequence[int], max_request_size: int) -> Sequence[int]:
    """Which batches go into a request, as indexes into `sizes_bytes`.

    One ready batch causes the request. The candidates are the oldest batch of *every* partition
    that the broker leads, ready or not, because the request is sent anyway. The partition that has
    waited longest for its turn comes first.

    >>> batches_in_request([400, 30, 700, 30], max_request_size=1_000)
    [0, 1]

    The first batch goes even if it is too large. Otherwise it would block its partition.

    >>> batches_in_request([1_200, 30], max_request_size=1_000)
    [0]

    Without it: a producer that writes to a hundred partitions sends a hundred requests.
    In Kafka: `RecordAccumulator.drainBatchesForOneNode`.
    """
    chosen: list[int] = []
    total_bytes = 0
    for index, size_bytes in enumerate(sizes_bytes):
        total_bytes += size_bytes
        if chosen and total_bytes > max_request_size:
            break
        chosen.append(index)
    return chosen


def murmur2(data: bytes) -> int:
    """The hash of a key, as an unsigned number. This is not a rule, only its arithmetic.

    It is the 32-bit MurmurHash2 with Kafka's seed. Java's `Utils.murmur2` returns the same bits.
    """
    seed, multiplier, mask = 0x9747_B28C, 0x5BD1_E995, 0xFFFF_FFFF
    length = len(data)
    state = seed ^ length
    words_end = length & ~3
    for at in range(0, words_end, 4):
        word = int.from_bytes(data[at : at + 4], "little") * multiplier & mask
        word = (word ^ word >> 24) * multiplier & mask
        state = state * multiplier & mask ^ word
    if words_end != length:
        state = (state ^ int.from_bytes(data[words_end:], "little")) * multiplier & mask
    state = (state ^ state >> 13) * multiplier & mask
    return state ^ state >> 15
