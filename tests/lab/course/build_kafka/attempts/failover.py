MISTAKES = {
    "Failover.decide": [
        ("entries = []", "if alive == self.alive: return\n    entries = []", "no state is stored"),
        ("new != old", "new.leader != old.leader", "its state is not stored"),
        ("new != old", "new.isr != old.isr", "its state is not stored"),
        ("new != old", "new.leader_epoch != old.leader_epoch", "its state is not stored"),
        ("new != old", "new != old and new.leader != NOBODY", "its state is not stored"),
        ("new != old", "alive != self.alive", "its state is stored"),
        (
            "self.states()",
            'self.broker.topics.get("orders", {}).values()',
            "its state is not stored",
        ),
        (
            "self.states()",
            "[each for each in self.states() if self.broker.node_id in each.replicas]",
            "its state is not stored",
        ),
        (
            "self.states()",
            '[each for each in self.states() if each.topic[0] != "_"]',
            "its state is not stored",
        ),
        (
            "partition_epoch + 1",
            "partition_epoch + 1, leader_epoch=old.leader_epoch + 1",
            "stored with leader_epoch=8, not 7",
        ),
        (
            "old.partition_epoch + 1",
            "old.partition_epoch + (new != old)",
            "stored with partition_epoch=9, not 10",
        ),
        ("returned in old.replicas", "returned in old.isr", "its state is not stored"),
        ("returned in old.replicas", "returned != -1", "its state is stored"),
        (
            "returned in old.replicas",
            "returned in old.replicas and old.leader != NOBODY",
            "its state is not stored",
        ),
        ("self.elect(", "self.without_dead(", "stored with leader=4, not -1"),
        (
            "await self.broker.metadata.store(*entries)",
            "with suppress(KafkaError): await self.broker.metadata.store(*entries)",
            "the caller of `decide` gets no error",
        ),
        (
            "if entries:",
            "self.alive = alive\n    if entries:",
            "nothing is stored, but `self.alive` has changed",
        ),
        ("*entries", "*reversed(entries)", 'the entry "brokers" is not the first'),
        (
            "await self.broker.metadata.store(*entries)",
            "self.broker.spawn(self.broker.metadata.store(*entries))",
            "but the metadata log gets new entries",
        ),
        ("alive != self.alive", "set(alive) != set(self.alive)", "exactly one entry"),
        (" or must_repeat", "", "broker 4 does not know, but"),
        ("store(*entries)", "store(entries)", "an argument of its own: `store(*entries)`"),
        (
            "old.partition_epoch + 1",
            "old.partition_epoch",
            "partition_epoch=9, not 10",
        ),
        ("old.partition_epoch + 1", "old.partition_epoch", "The promise: Each changed state"),
        (
            "await self.broker.metadata.store(*entries)",
            "[await self.broker.metadata.store(each) for each in entries]",
            "the first `store` gets 1",
        ),
    ],
    "Failover.watch": [
        ("sleep(250)", "sleep(0.5)", "`sleep` counts milliseconds"),
        ("pass", "return", "is not fenced"),
        ("pass", "raise", "raises KafkaError"),
        ("pass", "await broker.sleep(100 * MS)", "is not fenced"),
        ("pass", "await broker.wait(lambda: not broker.metadata.is_leader)", "is not fenced"),
        ("pass", "if not broker.metadata.is_leader: return", "The loop never ends"),
        (
            "KafkaError:",
            "KafkaError as error:\n            if error.code == ErrorCode.REQUEST_TIMED_OUT: raise",
            "raises KafkaError",
        ),
        (
            "try:\n            await wait_until_settled(broker)",
            "await wait_until_settled(broker)\n        try:",
            "raises KafkaError",
        ),
        (
            "await wait_until_settled(broker)",
            "with suppress(KafkaError): await wait_until_settled(broker)",
            "controller decides before the earlier decision ends",
        ),
        (
            "await self.decide(alive)",
            "if alive != self.alive: return await self.decide(alive)",
            "is not fenced",
        ),
        (
            "await self.decide(alive)",
            "self.alive = alive; await self.decide(alive)",
            "is not fenced",
        ),
        (
            "await self.decide(alive)",
            'if alive not in (self.alive, getattr(self, "last", None)):\n'
            "                self.last = alive; await self.decide(alive)",
            "is not fenced",
        ),
        (
            "await self.decide(alive)",
            "if any(each.leader not in alive for each in self.states()): await self.decide(alive)",
            "is not fenced",
        ),
        (
            "await self.decide(alive)",
            "if alive != self.alive: self.heard_at = dict.fromkeys(self.heard_at, broker.now)\n"
            "            await self.decide(alive)",
            "is not fenced",
        ),
        ("broker.config.broker_session_timeout_ms", "2_000", "is not fenced"),
        ("sleep(250)", "sleep(1_000)", "controller has waited 2 s for it"),
        ("= incarnation", "= broker.now", "but the metadata log gets new entries"),
        ("sleep(250)", "sleep(0)", "Is a loop endless"),
        ("sleep(250)", "sleep(0.001)", "is a wait very short?"),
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
            "is fenced before the new controller has",
        ),
        (" * MS", "", "all are healthy, but a decision"),
        (
            "await wait_until_settled(broker)",
            "pass",
            "decides before the earlier decision ends",
        ),
        (
            "await wait_until_settled(broker)\n            alive = {}\n"
            "            for node_id, incarnation in self.alive.items():",
            "before = self.alive; await wait_until_settled(broker); alive = {}\n"
            "            for node_id, incarnation in before.items():",
            "was fenced, but your next decision calls it alive",
        ),
    ],
    "Failover.send_heartbeats": [
        ("while True:", "await broker.sleep(interval_ms)\n    while True:", "serves no client"),
        ("sent_at + lease_us", "broker.now + lease_us", "96 ms before the controller"),
        ("(timeout_ms - interval_ms)", "timeout_ms", "ends 0 ms before"),
        ("await broker.sleep(100)", "pass", "times in 1.5 s, not about every 100 ms"),
    ],
    "Failover.without_dead": [
        ("return new", "return replace(old, isr=isr)", "Use `with_isr`"),
        ("in old.isr if", "in old.replicas if replica in old.isr and", "The next ISR is [3, 2, 1]"),
        (
            "isr[0] if isr else NOBODY",
            "next(it for it in old.replicas if it in alive)",
            "the acknowledged record is lost",
        ),
        ("else NOBODY", "else min(alive)", "The next leader is 3, but must be -1"),
        (" if isr else old", "", "Your next ISR is empty"),
        ("old.leader in alive", "False", "The next leader is 3, but must be 1"),
        ("old.leader_epoch + 1", "old.leader_epoch", "It adds 1 if the leader changes"),
        ("with_isr(self.broker, old, isr)", "replace(old, isr=isr)", "Use `with_isr`"),
    ],
}

STEPS_BACK = {
    "Failover.without_dead": [
        {" if isr else old": "", " if isr else NOBODY": ""},
        {"isr[0]": "next(it for it in old.replicas if it in alive)"},
        {"old.leader in alive": "False"},
    ],
    "Failover.decide": [
        {" or must_repeat": ""},
        {"if entries:": "for entry in entries:", "*entries": "entry"},
        {"new != old": "True"},
    ],
    "Failover.watch": [
        {"await wait_until_settled(broker)": ""},
        {"self.heard_at = ": ""},
        {"pass": "raise"},
    ],
}

ANSWERS = {
    "Failover.watch": """\
async def watch(self):
    broker = self.broker
    while True:
        await broker.sleep(1)
        try:
            await wait_until_settled(broker)
            since = broker.now - broker.config.broker_session_timeout_ms * MS
            await self.decide({k: v for k, v in self.alive.items() if self.heard_at[k] > since})
        except KafkaError:
            self.heard_at = dict.fromkeys(broker.addresses, broker.now)""",
    "Failover.send_heartbeats": """\
async def send_heartbeats(self):
    broker = self.broker
    request = BrokerHeartbeatRequest(broker.node_id, self.incarnation)
    timeout_ms = broker.config.broker_session_timeout_ms
    interval_ms = min(2_000, timeout_ms / 4)
    while True:
        sent_at = broker.now
        pause_ms = 100
        with suppress(KafkaError):
            await ask_controller(broker, request, interval_ms)
            broker.serves_until = sent_at + (timeout_ms - interval_ms) * MS
            pause_ms = interval_ms
        while broker.now < sent_at + pause_ms * MS:
            await broker.sleep(1)""",
    "Failover.without_dead": """\
def without_dead(self, old, alive):
    isr = list(filter(alive.__contains__, old.isr))
    leader = old.leader if old.leader in isr else max(isr, default=NOBODY)
    epoch = old.leader_epoch + (leader != old.leader)
    new = with_isr(self.broker, old, isr or old.isr)
    return replace(new, leader=leader, leader_epoch=epoch)""",
}
