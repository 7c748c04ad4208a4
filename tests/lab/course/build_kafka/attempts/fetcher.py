# A learner may also write out these two steps of `handle_fetch`.
READ = """results = {}
        left = request.max_bytes
        for key, entry in partitions_of(request).items():
            room = min(left, entry.partition_max_bytes)
            try:
                results[key] = self.led(*key).read(entry, request.replica_id, room)
            except KafkaError as error:
                results[key] = {"records": b"", "error_code": error.code}
            left -= len(results[key]["records"])"""
WAIT = """self.wait_for_change(lambda: [
            (each.state, each.log.end_offset, each.high_watermark)
            for each in map(self.partitions.get, results)], """
LAST_LINE = "await self.wait_for_partitions(request, (deadline - self.now) / MS)"


def reading(right, wrong, words):
    return "results = self.read_partitions(request)", READ.replace(right, wrong), words


def waiting(right, wrong, words):
    return "self.wait_for_partitions(request, ", WAIT.replace(right, wrong), words


def after_the_wait(line, words):
    before = "old = {key: self.partitions[key].state for key in results}"
    return LAST_LINE, "\n        ".join([before, LAST_LINE, line]), words


MISTAKES = {
    "Broker.handle_fetch": [
        ("(deadline - self.now) / MS", "request.max_wait_ms", "is answered after 702 ms instead"),
        waiting(", each.high_watermark)", ")", "the batch is committed, but"),
        reading("min(left", "min(request.max_bytes", "has 182 bytes for partition 1, not 91"),
        # Counted bytes
        ("while True:\n        size_bytes = 0", "size_bytes = 0\n    while True:", "of about 200"),
        ("size_bytes +=", "size_bytes =", "instead of about 0"),
        ('+= len(result["records"])', '= max(size_bytes, len(result["records"]))', "about 200"),
        (">= request.min_bytes", "> request.min_bytes", "instead of about 0"),
        ('len(result["records"])', 'bool(result["records"])', "instead of about 0"),
        reading("left -=", "left = request.max_bytes -", "182 bytes for partition 2, not 0"),
        # A second batch
        waiting("results)]", "[*results][-1:])]", "instead of about 200"),
        waiting(
            "each.log.end_offset, each.high_watermark",
            "each.log.end_offset > 0, each.high_watermark > 0",
            "instead of about 200",
        ),
        after_the_wait("if size_bytes: deadline = self.now", "instead of about 200"),
        after_the_wait("if size_bytes > 100: deadline += 100 * MS", "one is due after 500 ms"),
        # A change of state that keeps the leader
        waiting("each.state", "each.state.leader", "instead of about 10"),
        waiting("each.state", "each.is_leader", "instead of about 10"),
        after_the_wait(
            "if any(self.partitions[key].state != old[key] for key in old): deadline = 0",
            "instead of about 500",
        ),
        # Errors
        after_the_wait("for key in results: self.led(*key)", "instead of a FetchResponse"),
        after_the_wait(
            "if not all(self.partitions[key].is_leader for key in old):\n"
            "            return with_partitions(fetch.FetchResponse, results)",
            "91 bytes for partition 0, not 0",
        ),
        ("or has_error", "or has_error and size_bytes", "instead of about 10"),
        ('"error_code" in result', 'result.get("error_code") in (1, 3, 6)', "instead of about 10"),
        ("True\n", "True\n            else:\n                has_error = False\n", "of about 0"),
        (
            "has_error = True",
            "has_error = True\n"
            "                for each in results.values(): each.update(error_code=1)",
            "OFFSET_OUT_OF_RANGE, not NONE",
        ),
    ],
    "Consumer.talk_to": [
        ("!= position:", "!= position and position != 'earliest':", "It moves to 2"),
        ("positions.get(index)", "positions[index]", "billing has no position"),
        ("results.items()", "[(each, results[each]) for each in wanted]", "has no result for"),
        ("start_at(index, None)", "move(index, 0)", "the position must be 3, but is 0"),
        (" if record.offset >= position", "", "returns the offsets 0, 1, 2 instead"),
        ("self.positions.get(index) != position", "False", "returns the offsets 3, 4, 5 instead"),
        ("!= position:", "!= position and not result.error_code:", "error for the old position 99"),
        ("checked(result)", "pass", "billing does not look for the new leader."),
        (
            "records_in(result.records)",
            "sorted(records_in(result.records), key=lambda record: -(record.offset // 3))",
            "returns the offsets 6, 7, 8, 3",
        ),
        (
            ">= position]",
            ">= position]; self.move(index, position + len(records))",
            "before `poll`, the position is 6, not 3",
        ),
    ],
    "Consumer.poll": [
        ("= False", "= not any(self.fetched.values())", "after a `poll` without records"),
        (".offset + 1", ".offset", "both positions must be 3, but they are {0: 2, 1: 2}"),
        ("room -= len(taken)", "pass", "`poll` returns 6 records in all"),
        ("self.is_polling = True", "pass", "billing gets no records. Is `is_polling` set inside"),
        ("polled[index] = taken", "polled[index] = taken[::-1]", "the offsets 2, 1, 0 instead"),
        ("records[room:]", "records[room:][-3:] + records[room:][:-3]", "3, 6, 7, 8, 4"),
    ],
}

STEPS_BACK = {
    "Consumer.poll": [{"self.is_polling = True": "pass"}, {"self.max_poll_records": "10**9"}],
    "Consumer.talk_to": [
        {"self.positions.get(index) != position": "False"},
        {"checked(result)": "pass", "result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE": "False"},
        {"record.offset >= position": "True"},
    ],
    "Broker.handle_fetch": [{" or has_error": ""}, {"self.now >= deadline": "True"}],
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
