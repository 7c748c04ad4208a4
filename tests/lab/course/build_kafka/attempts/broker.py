MISTAKES = {
    "Tasks.poll": [
        (
            "its next `Wait`\n",
            "its next `Wait`\n        if all(task in self.waiting for task in ready): break\n",
            "even if it has not returned",
        ),
        ("its next `Wait`\n", "its next `Wait`\n        break\n", "task b is ready at 10 ms, but"),
        ("wait.is_over(now)", "wait.end < now or wait.done()", "a task whose `end` is now must"),
        ("min(", "max(", "a sleep of 10 ms ends after"),
    ],
    "Partition.write": [
        (
            "header = read_header(batch)",
            "raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)",
            "the producer gets NOT_LEADER_OR_FOLLOWER",
        ),
        (">= end_offset", "== end_offset", "the high watermark jumps to 6"),
        (
            "self.advance()",
            "if acks != 1: self.advance()",
            "with acks=1, the batch is not committed",
        ),
        (
            "self.find_duplicate(header)",
            "None if acks == 1 else self.find_duplicate(header)",
            "offset 0 is in the log twice",
        ),
        (
            "return offset",
            "return end_offset if acks == 1 else offset",
            "gets 5 instead of the offset 2",
        ),
        (
            "return offset",
            "return header.base_offset if acks == 1 else offset",
            "gets 0 instead of the offset 2",
        ),
        ("offset, epoch)", "offset, 0 if acks == 1 else epoch)", "the leader epoch 0 instead of 2"),
        (
            "acks == 1 or",
            "acks == 1 and self.high_watermark >= offset or",
            "no response instead of the offset 2",
        ),
        (
            "acks == 1 or",
            "acks == 1 and end_offset == self.log.end_offset or",
            "no response instead of the offset 0",
        ),
        ("acks == 1 or ", "", "no response instead of the offset 0"),
        ("offset = self.log.end_offset", "offset = self.high_watermark", "raises CorruptBatch"),
        (
            "offset + header.record_count",
            "header.last_offset + 1",
            "while offset 3 is not committed",
        ),
        (
            "offset, epoch)",
            "offset, self.state.partition_epoch)",
            "the leader epoch 0 instead of 2",
        ),
        (
            "is_deposed():\n        return ",
            "is_deposed(old=self.state):\n        return self.state is not old or ",
            "not deposed, but the write has NOT_LEADER_OR_FOLLOWER",
        ),
        (
            "is_deposed():\n        return ",
            "is_deposed(old=self.state):\n        return self.state.isr != old.isr or ",
            "not deposed, but the write has NOT_LEADER_OR_FOLLOWER",
        ),
        (
            "self.state.leader_epoch != epoch",
            "self.state.partition_epoch != epoch",
            "the producer gets NOT_LEADER_OR_FOLLOWER",
        ),
        ("(), timeout_ms)", "(), 2_000)", "timeout of 700 ms takes 2000 ms"),
        (
            "lambda: is_deposed()",
            "lambda old=self.state: self.state != old",
            "not deposed, but the write has REQUEST_TIMED_OUT",
        ),
        (
            "if not is_acknowledged():",
            "if not is_acknowledged():\n        self.log.truncate(offset)",
            "timeout, but other copies may have it",
        ),
        ("offset + header.record_count", "self.log.end_offset", "the end of its own batch"),
        ("if is_deposed():", "if is_deposed() and not is_acknowledged():", "its record is gone"),
        ("if offset is None", "if not offset", "the batch at offset 0 is in the"),
        ("offset + header.record_count", "offset + 1", "gets success while offset 3 is not"),
        (">= end_offset", ">= self.log.end_offset", "Does it wait for the log's end"),
        ("await self.broker.wait", "self.broker.wait", "Without `await`"),
    ],
    "Log.read": [
        ("max(max_bytes, first_batch.size_bytes)", "max_bytes", "read(0, 14, 1) has the length 1,"),
        ("max(max_bytes, first_batch.size_bytes)", "max_bytes", "but its first batch is whole."),
        ("max_bytes <= 0", "max_bytes == 0", "has no room"),
        ("after - 1", "-1", "read(0, 14, 9999) begins with the batch at"),
        ("min(end - start, limit", "min(1 << 20, limit", "read(6, 8, 9999) has the length 243,"),
    ],
}

STEPS_BACK = {
    "Partition.write": [
        {"not self.is_leader or self.state.leader_epoch != epoch": "False"},
        {"acks == 1": "True"},
        {"self.find_duplicate(header)": "None"},
    ]
}

ANSWERS = {}
