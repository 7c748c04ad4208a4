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
        ("offset + header.record_count", "self.log.end_offset", "the end of its own batch"),
        ("if is_deposed():", "if is_deposed() and not is_acknowledged():", "its record is gone"),
        ("if offset is None", "if not offset", "the batch at offset 0 is in the"),
        ("offset + header.record_count", "offset + 1", "answered while offset 3 is not"),
        (">= end_offset", ">= self.log.end_offset", "Does it wait for the log's end"),
        ("await self.broker.wait", "self.broker.wait", "Without `await`"),
    ],
    "Log.read": [
        ("max(max_bytes, first_batch.size_bytes)", "max_bytes", "read(0, 14, 1) has the length 1,"),
        ("max(max_bytes, first_batch.size_bytes)", "max_bytes", "but its first batch is whole."),
        ("after - 1", "-1", "read(0, 14, 9999) begins with the batch at"),
        ("min(end - start, limit", "min(1 << 20, limit", "read(6, 8, 9999) has the length 243,"),
    ],
}

ANSWERS = {}
