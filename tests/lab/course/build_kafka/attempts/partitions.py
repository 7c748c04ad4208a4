MISTAKES = {
    "Replica.copy": [
        ("self.truncate(", "self.log.truncate(", "before anybody has copied it"),
        (
            "min(data.high_watermark, self.log.end_offset)",
            "data.high_watermark",
            "broker 3 commits records that it lacks.",
        ),
        (".end_offset >= 0", ".end_offset > 0", "broker 1 differs from the leader"),
        ("batches(data.records)", "[*batches(data.records)][::-1]", "begins at 4, not 0"),
        ("batches(data.records)", "[*batches(data.records)][:-1]", "file are 0, 1, 2, 3."),
        (
            "min(own.end_offset, theirs.end_offset)",
            "own.end_offset",
            "at offset 2, broker 2 differs",
        ),
        ("min(own.end_offset, theirs.end_offset)", "theirs.end_offset", "be sure to share"),
    ],
    "Replica.follow": [
        ("if self.state is state:", "if self.state.leader == state.leader:", "can lead again"),
        ("if self.state is state:", "if True:", "broker 3 leads, but has copied a response"),
        ("await broker.sleep(100)", "pass", "fetches in that time. Sleep after each error"),
        ("self.copy(data)", "self.copy(data); await broker.sleep(500)", "acks=all has"),
    ],
    "Replica.on_fetch": [
        (
            "end_offset = offset",
            "end_offset = max(offset, follower.end_offset)",
            "even if it goes back",
        ),
        ("self.advance()", "pass", "after 30 ms, a write with acks=all has"),
        ("end_offset = offset", "end_offset = self.log.end_offset", "broker 2 does not have yet"),
        ("end_offset = offset", "end_offset = self.log.end_offset", "only when the whole ISR has"),
        ("offset >= follower.end_at_last_fetch", "False", "broker 3 keeps up, but has to leave"),
        ("up_at = follower.fetched_at", "up_at = now", "broker 3 stays in sync, although it is"),
    ],
    "Replica.advance": [
        ("offset = self", "self.state.isr.extend(self.joining); offset = self", "changes the list"),
        (" or replica in self.joining", "", "the next leader may lack"),
        ("replica in self.state.isr or", "True or", "broker 3 is out of the ISR"),
        ("min(self.min_isr, len(self.state.replicas))", "self.min_isr", "`min_isr` is 4"),
        ("self.commit(offset)", "self.high_watermark = offset", "6 records were committed before"),
        ("min(offset, follower.end_offset)", "follower.end_offset", "broker 2 has not fetched yet"),
    ],
    "Replica.belongs_in_isr": [
        (", self.epoch_start)", ", 0)", "might lose an order as leader"),
        ("follower.caught_up_at", "follower.fetched_at", "still fetches, but last caught up"),
        (" or follower.end_offset == self.log.end_offset", "", "but has the whole log"),
        ("is_alive and ", "", "has been silent for 1.1 s"),
    ],
}

STEPS_BACK = {
    "Replica.advance": [
        {"return": "pass"},
        {" or replica in self.joining": ""},
        {"if replica in self.state.isr:": "if True:"},
    ],
    "Replica.on_fetch": [
        {"follower.end_at_last_fetch = self.log.end_offset": "pass"},
        {"follower.caught_up_at = now": "pass", "follower.fetched_at = now": "pass"},
    ],
    "Replica.belongs_in_isr": [
        {"self.epoch_start": "0"},
        {"is_alive and": "False and"},
        {" or follower.end_offset == self.log.end_offset": ""},
    ],
    "Replica.copy": [{"theirs.end_offset >= 0": "False"}, {"self.commit(": "("}],
    "Replica.follow": [
        {"await broker.wait(": "("},
        {"self.state is not state": "False", "self.state is state": "True"},
        {"await broker.sleep(100)": "raise"},
    ],
}

ANSWERS = {
    "Replica.copy": [
        """
def copy(self, data):
    theirs = data.diverging_epoch
    if theirs.end_offset != -1:
        epoch, end = self.log.end_of_epoch(theirs.epoch)
        return self.truncate(min(end, theirs.end_offset) if epoch == theirs.epoch else end)
    self.commit(min(data.high_watermark, self.log.end_offset))
    for at, header in batches(data.records):
        self.log.append(bytearray(data.records[at:][: header.size_bytes]))
        self.commit(min(data.high_watermark, self.log.end_offset))
"""
    ],
    "Replica.advance": [
        """
def advance(self):
    isr = set(self.state.isr)
    if len(isr) >= self.min_isr or isr == set(self.state.replicas):
        others = (isr | self.joining) - {self.broker.node_id}
        ends = [self.followers[each].end_offset for each in others]
        self.commit(min(ends, default=self.log.end_offset))
"""
    ],
    "Replica.belongs_in_isr": [
        """
def belongs_in_isr(self, replica):
    if not (it := self.followers.get(replica)):
        return True
    if replica not in self.state.isr:
        has_enough = it.end_offset >= self.high_watermark and it.end_offset >= self.epoch_start
        return has_enough and (self.broker.now - it.fetched_at) // MS <= 1_000
    deadline = it.caught_up_at + self.broker.config.replica_lag_time_max_ms * MS
    return it.end_offset >= self.log.end_offset or self.broker.now < deadline
"""
    ],
}
