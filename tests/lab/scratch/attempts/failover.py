MISTAKES = {
    "Failover.decide": [
        ("alive != self.alive", "set(alive) != set(self.alive)", "its value in `alive` is new"),
        (" or must_repeat", "", "broker-3 returns, but takes no role."),
        ("store(*entries)", "store(entries)", "an argument of its own: `store(*entries)`"),
        (
            "old.partition_epoch + 1",
            "old.partition_epoch",
            "Each must add 1 to the latest",
        ),
        ("old.partition_epoch + 1", "old.partition_epoch", "The promise: Each decision builds on"),
        (
            "await self.broker.metadata.store(*entries)",
            "[await self.broker.metadata.store(each) for each in entries]",
            "one decision must be one batch: call `store`",
        ),
    ],
    "Failover.watch": [
        ("sleep(250)", "sleep(1)", "is a wait very short?"),
        (
            "self.heard_at = dict",
            "if broker.metadata.epoch < 2: self.heard_at = dict",
            "each time that it becomes the controller",
        ),
        (
            "await wait_until_settled(broker)",
            "heard = dict(self.heard_at); await wait_until_settled(broker); self.heard_at = heard",
            "just after its heartbeat",
        ),
        (
            "not broker.metadata.is_leader",
            "False",
            "the new controller fences broker-1 before it has",
        ),
        (" * MS", "", "nothing fails, but the controller stores"),
        (
            "await wait_until_settled(broker)",
            "pass",
            "Each must add 1 to the latest",
        ),
        (
            "await wait_until_settled(broker)\n            alive = {}\n"
            "            for node_id, start in self.alive.items():",
            "before = self.alive; await wait_until_settled(broker); alive = {}\n"
            "            for node_id, start in before.items():",
            "was fenced, but your next decision calls it alive",
        ),
    ],
    "Failover.send_heartbeats": [
        ("sent_at + lease_us", "broker.now + lease_us", "it may serve for 1500 ms after it"),
        ("(timeout_ms - interval_ms)", "timeout_ms", "it may serve for 1500 ms after it"),
        ("await broker.sleep(100)", "pass", "times in 1.5 s, not about every 100 ms"),
    ],
    "Failover.without_dead": [
        ("in old.isr if", "in old.replicas if replica in old.isr and", "The next ISR is [3, 2, 1]"),
        (
            "isr[0] if isr else NOBODY",
            "next(it for it in old.replicas if it in alive)",
            "the acknowledged record is lost",
        ),
        ("else NOBODY", "else min(alive)", "The next leader is 3, not -1"),
        (" if isr else old", "", "The next ISR is [], not [2, 1]"),
        ("old.leader in alive", "False", "The next leader is 3, not 1"),
        ("old.leader_epoch + 1", "old.leader_epoch", "It adds 1 if the leader changes"),
        ("with_isr(self.broker, old, isr)", "replace(old, isr=isr)", "`eligible` is not"),
    ],
}

ANSWERS = {
    "Failover.without_dead": """\
def without_dead(self, old, alive):
    isr = list(filter(alive.__contains__, old.isr))
    leader = old.leader if old.leader in isr else max(isr, default=NOBODY)
    epoch = old.leader_epoch + (leader != old.leader)
    new = with_isr(self.broker, old, isr or old.isr)
    return replace(new, leader=leader, leader_epoch=epoch)""",
}
