MISTAKES = {
    "Log.append": [
        ("active.file.flush()", "pass", "the power failure has left 0 of the 7 batches"),
        (" and active.size_bytes > 0", "", "the log has rolled although its segment was"),
        ("+ len(batch) >", ">=", "has 162 bytes, but its limit is 161"),
        ("active = self.open_segment()", "self.open_segment()", "have 4, 3 and 0 batches"),
    ],
    "Segment.position_of": [
        ("header.last_offset >=", "header.base_offset >=", "position_of(25) returns 1079 instead"),
        ("max(after - 1, 0)", "0", "finding 190 takes 96 reads. Start at the"),
        ("return self.size_bytes", "return None", "position_of(48) returns None instead of 12948."),
    ],
    "Log.recover_segment": [
        ("check_crc(batch, position=0, header=header)", "pass", "has only 80 of its 81 bytes, so"),
        ("suppress(CorruptBatch)", "suppress()", "raises BadLength"),
        ("self.remember(header)", "self.end_offset += 2", "intact batches are cut off"),
    ],
}

ANSWERS = {}
