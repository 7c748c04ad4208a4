MISTAKES = {
    "Broker.handle_fetch": [
        ("(deadline - self.now) / MS", "request.max_wait_ms", "is answered after 702 ms instead"),
        (", each.high_watermark)", ")", "misses a change of the high watermark"),
        ("max_bytes - size_bytes", "max_bytes", "has 182 bytes for partition 1, not 91"),
    ],
    "Consumer.talk_to": [
        (" if record.offset >= position", "", "returns the offsets 0, 1, 2, 3, 4, 5 instead"),
        ("self.positions.get(index) != position", "False", "returns the offsets 3, 4, 5 instead"),
        ("!= position:", "!= position and not result.error_code:", "error for the old position 99"),
        ("checked(result)", "pass", "billing does not look for the new leader."),
        (
            "records_in(data)",
            "sorted(records_in(data), key=lambda record: -(record.offset // 3))",
            "returns the offsets 6, 7, 8, 3",
        ),
        ("if not self.fetched[index]:", "if True:", "only `poll` hands out records"),
    ],
    "Consumer.poll": [
        (".offset + 1", ".offset", "the position must be 3, but it is 2"),
        ("room -= len(taken)", "pass", "`poll` returns 6 records in all"),
        ("self.is_polling = True", "pass", "it does not join. Is `is_polling` set inside"),
        ("polled[index] = taken", "polled[index] = taken[::-1]", "the offsets 2, 1 instead"),
        ("records[room:]", "records[room:][-3:] + records[room:][:-3]", "3, 6, 7, 8, 4"),
    ],
}

ANSWERS = {
    "Broker.handle_fetch": [
        """
async def handle_fetch(self, request):
    began, entries = self.now, partitions_of(request)
    while True:
        found, failed, room = {}, {}, request.max_bytes
        for key, entry in entries.items():
            try:
                limit = min(room, entry.partition_max_bytes)
                found[key] = self.led(*key).read(entry, request.replica_id, limit)
                room -= len(found[key]["records"])
            except KafkaError as error:
                failed[key] = {"records": b"", "error_code": error.code}
        left_ms = request.max_wait_ms - (self.now - began) / MS
        if failed or left_ms <= 0 or request.max_bytes - room >= request.min_bytes:
            return with_partitions(fetch.FetchResponse, found | failed)  # the errors come last
        watched = [self.partitions[key] for key in entries]
        await self.wait_for_change(
            lambda: [(it.state, it.log.end_offset, it.high_watermark) for it in watched], left_ms
        )
"""
    ],
    "Consumer.talk_to": [
        """
async def talk_to(self, broker):
    while not (wanted := self.wanted_from(broker)):
        await self.node.wait(lambda: self.wanted_from(broker))
    response = await self.node.ask(self.brokers[broker], self.request_for(wanted))
    for (_, index), result in partitions_of(response).items():
        if self.wanted_from(broker).get(index) != wanted[index]:
            pass
        elif result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            self.start_at(index, None)
        elif wanted[index] in ("earliest", "latest"):
            self.move(index, checked(result).offset)
        else:
            for record in records_in(checked(result).records):
                if record.offset >= wanted[index]:
                    self.fetched.setdefault(index, []).append(record)
"""
    ],
    "Consumer.poll": [
        """
def poll(self, timeout_ms=0):
    with self.host.entered():
        self.is_polling = True
    self.block(lambda: any(self.fetched.values()), timeout_ms)
    polled = {}
    with self.host.entered():
        self.is_polling = False
        for _ in range(self.max_poll_records):  # one record at a time, from the longest list
            if not any(self.fetched.values()):
                break
            index = max(self.fetched, key=lambda index: len(self.fetched[index]))
            record = self.fetched[index].pop(0)
            polled.setdefault(index, []).append(record)
            self.move(index, record.offset + 1)
    return polled
"""
    ],
}
