MISTAKES = {
    "Producer.send": [
        ("batch.index = index", "batch.index = self.partition_for(key)", "different partitions"),
        ("self.queues[index]", "self.queues[self.partition_for(key)]", "different partitions"),
        ("partition_for(key)", "partition_for(key or b'')", "all twelve go to the same"),
        ("partition_for(key)", "partition_for(key or None)", "An empty key is a key"),
        ("key, value)", "key, value or b'')", "become (b'bob', b''"),
        ("now // MS", "(batch.opened_at or now) // MS", "its own key, value and time"),
        ("if batch.estimated", "if has_open_batch and batch.estimated", "one record can fill it"),
        (" and not queue[-1].is_closed", "", "the batches have 3 records, not 3 and 1"),
        ("queue[-1].is_closed", "queue[0].is_closed", "only if the *last* one is closed"),
        (">= self.batch_size", "> self.batch_size", "the batches have"),
        ("now // MS", "now", "a timestamp must be in ms."),
        (
            'self.close_batch(batch, reason="full")',
            'self.close_batch(batch, reason="full"); queue.rotate()',
            "at offset 7, partition 0 has `#10` instead of `#07`",
        ),
    ],
    "Producer.linger": [
        ("min(times,", "min(times[:1],", "the full batch of partition 1 still waits"),
        ("next_batches(broker)", "next_batches(1)", "broker 2's batch still waits"),
        ("while first_ready_at", "if first_ready_at", "Do you look again after each wait?"),
        (" / MS", "", "the first record is not in the broker's log"),
        (" / MS", "", "The promise: `linger` returns when a batch is ready, and not before."),
        ("min(times", "max(times", "after 55 ms, the older batch is still"),
    ],
    "Producer.seal": [
        ("+= batch.count", "+= 1", "OUT_OF_ORDER_SEQUENCE_NUMBER"),
        ("if not batch.data:", "if True:", "at offset 2, partition 0 has `cake` instead of `soup`"),
        ('self.close_batch(batch, reason="linger")', "pass", "partition 0 has `"),
    ],
    "Partition.find_duplicate": [
        (
            "old.base_sequence == new.base_sequence and old.last_sequence ==",
            "old.base_sequence <= new.base_sequence and old.last_sequence >=",
            "the numbers 2 to 2",
        ),
        ("for old in known:", "for old in [*known][-1:]:", "NUMBER instead of offset 0"),
        ("new.producer_id < 0", "False", "Two equal batches have no producer id"),
        ("new.producer_id < 0", "new.producer_id <= 0", "It gets offset 8 instead of offset 4"),
        ("return old.base_offset", "return old.base_sequence", "offset 0 instead of offset 4"),
        (" and old.last_sequence == new.last_sequence", "", "the numbers 2 to 4. It gets offset 2"),
        ("base_sequence != expected", "base_sequence < expected", "2 to 3. It gets offset 0"),
        (" % 2**31", "", "After 2³¹ - 1, a producer's numbers go on with 0"),
        ("old.producer_epoch != new.producer_epoch", "False", "in epoch 1, sends the numbers 2"),
        ("known and new.producer_epoch <", "False and 0 <", "in epoch 0, sends the numbers 2"),
    ],
}

ANSWERS = {
    "Partition.find_duplicate": [
        """
def find_duplicate(self, new):
    if new.producer_id == -1:
        return None
    known = self.log.producers[new.producer_id]
    epoch = max(h.producer_epoch for h in [*known, new])
    same = [h for h in known if h.producer_epoch == epoch]
    offsets = {(h.base_sequence, h.record_count): h.base_offset for h in same}
    if new.producer_epoch == epoch:
        if new.base_sequence == (same[-1].last_sequence + 1 & 0x7FFFFFFF if same else 0):
            return None
        if (new.base_sequence, new.record_count) in offsets:
            return offsets[new.base_sequence, new.record_count]
    raise KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
"""
    ],
}
