"""Every column of a sweep agrees with what a random story has noted itself, without the trace."""

from collections import Counter
from contextlib import suppress
from functools import partial
from math import ceil, inf
from statistics import mean

import pytest

import minikafka as mk
from minikafka.lab import sweep
from minikafka.simulator.account.history import records_of
from minikafka.simulator.replay.stories import play

PARTITIONS = 0, 1
LINK = mk.Link(latency_us=1_500, jitter_us=500)
TIMEOUTS = {"broker_session_timeout_ms": 600, "broker_heartbeat_interval_ms": 150}
TIMEOUTS |= {"group_min_session_timeout_ms": 100, "group_initial_rebalance_delay_ms": 50}
TIMEOUTS |= {"offsets_topic_num_partitions": 1}


class Shop:
    """A story. Each record's value is its number, and the notes are by that number."""

    def __init__(self, sim):
        self.sim, self.dice = sim, sim.random_for("shop")
        self.arrived, self.called, self.requests, self.setups = [], [], [], []
        self.acknowledged, self.polled, self.failed = {}, {}, set()
        self.owned, self.consumers, self.positions = {}, {}, {}
        self.unread_ms, self.peaks, self.leaders = Counter(), Counter(), {}
        self.isolated, self.unavailable_ms = None, 0
        self.received, self.generations = Counter(), {}
        self.start()
        self.plan_faults()
        # Two streams with one name have the same times, and the first never blocks.
        sim.arrivals(0.05, lambda: self.arrived.append(sim.now), "users")
        sim.arrivals(0.05, self.buy, "users")
        sim.run(4_000)

    def start(self):
        sim, choose = self.sim, self.dice.choice
        sim._send = partial(self.tap, sim._send)
        is_fast = choose([True, False])
        self.brokers = sim.cluster(3, 1, fast_failover_enable=is_fast, **TIMEOUTS)[:3]
        sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3], [2, 3, 1]])])
        reading = {"fetch_min_bytes": choose([1, 3_000]), "max_poll_records": choose([2, 500])}
        reading["partition_assignment_strategy"] = choose(["range", "cooperative-sticky"])
        for name in "ab":
            sim.process(partial(self.bill, reading, choose([0, 30])), name)
        sim.run_until(lambda: any(each.assignment() for each in self.consumers.values()))
        self.tick()
        sim.trace.listeners.append(self.on_event)
        for broker in self.brokers:
            broker._take_turn = partial(self.look_after, broker._take_turn)
        sim.run(1_000)
        self.acks = choose([0, 1, "all"])
        self.waits = choose([False, False, True])
        self.till = sim.producer(
            acks=self.acks,
            enable_idempotence=self.acks == "all" and choose([True, False]),
            linger_ms=choose([0, 30]),
            compression_type=choose(["none", "gzip"]),
            batch_size=1_000,
            buffer_memory=choose([3_000, 1_000_000]),
            max_block_ms=choose([100, 60_000]),
            request_timeout_ms=400,
            delivery_timeout_ms=choose([500, 120_000]),
        )

    def plan_faults(self):
        broker = self.dice.choice(self.brokers)
        program = self.sim.processes[self.dice.choice("ab")]
        of_broker = [(broker.kill, broker.restart), (broker.pause, broker.resume)]
        of_broker += [(partial(self.isolate, broker), partial(self.isolate, None))]
        of_program = [(program.kill, program.restart), (program.kill, int), (int, int)]
        for fault, repair in map(self.dice.choice, (of_broker, of_program)):
            at_ms = self.dice.uniform(500, 1_500)
            self.sim.call_later(at_ms, fault)
            self.sim.call_later(at_ms + self.dice.uniform(100, 1_200), repair)

    def isolate(self, broker):
        self.isolated = broker
        self.sim.heal()
        for other in self.sim.cluster_hosts():
            if broker not in (None, other):
                self.sim.cut(broker.name, other.name)

    def tap(self, send, host, message, *rest):
        if type(message).__name__ == "Request" and not host.name.startswith(("broker", "contr")):
            self.requests.append(message.body)
            if host.name == "producer-1" and message.body.NAME in ("Metadata", "InitProducerId"):
                self.setups.append(self.sim.now)
        body = getattr(message, "body", None)
        if getattr(body, "NAME", "") == "SyncGroup" and getattr(body, "assignments", None):
            if not self.called:
                self.generations.clear()
            self.generations[body.generation_id] = None
        send(host, message, *rest)
        if self.leaders:
            self.look(0)  # a peak of the lag can be shorter than a millisecond

    def buy(self):
        number = len(self.called)
        self.called.append(self.sim.now)
        try:
            future = self.till.send("orders", b"%200d" % number, key=b"%d" % number)
        except mk.KafkaError:
            self.failed.add(number)
            return
        future.add_callback(lambda _: self.acknowledged.setdefault(number, self.sim.now))
        future.add_errback(lambda _: self.failed.add(number))
        if self.waits:
            with suppress(mk.KafkaError):
                future.result()

    async def bill(self, configs, work_ms, app):
        timeouts = {"session_timeout_ms": 1_500, "heartbeat_interval_ms": 100}
        consumer = app.consumer(
            group_id="billing", auto_offset_reset="earliest", **timeouts, **configs
        )
        self.consumers[app.name] = consumer
        consumer.subscribe("orders")
        while True:
            for record in await consumer.poll(100):
                self.received[record.partition, record.offset, record.value] += 1
                self.polled.setdefault(int(record.value), self.sim.now)
            await app.sleep(work_ms)

    def look_after(self, turn):
        turn()
        self.look(0)

    def on_event(self, _, event):
        if event.kind == "position":  # a new owner's rewind need not send anything
            self.sim.call_later(0, partial(self.look, 0))

    def tick(self):
        self.sim.call_later(1, self.tick)
        self.look(1)

    def look(self, passed_ms):
        """Read the state of the brokers and the consumers."""
        alive = [it for name, it in self.consumers.items() if self.sim.processes[name].alive]
        states = [each for consumer in alive for each in consumer.host.node.partitions.values()]
        self.positions |= {it.tp.partition: it.position for it in states if it.position is not None}
        lag, is_unavailable = 0, False
        for index in PARTITIONS:
            is_read = any(each.tp.partition == index for each in states)
            self.unread_ms[index] = (
                0 if is_read or not self.arrived else self.unread_ms[index] + passed_ms
            )
            for broker in self.brokers:
                replicas = getattr(broker.node, "replicas", None)  # none while it starts
                replica = replicas and replicas.find("orders", index)
                epoch = self.leaders.get(index, [-1])[0]
                if replica and replica.leadership and replica.leader_epoch >= epoch:
                    self.leaders[index] = replica.leader_epoch, broker, broker.node, replica
            _, broker, node, replica = self.leaders[index]
            lag += max(0, replica.high_watermark - self.positions.get(index, 0))
            is_down = not broker.alive or broker.node is not node
            is_unavailable |= is_down or broker.is_paused or broker is self.isolated
        self.unavailable_ms += is_unavailable * passed_ms
        self.is_unavailable = is_unavailable
        self.peaks |= Counter(lag=lag, unread_ms=max(self.unread_ms.values()))

    def percentile(self, ends, never, percent):
        """`ends` has the records that have reached their goal, and `never` those that cannot."""
        started = min(self.acknowledged.values())
        counted = {number: time for number, time in enumerate(self.arrived) if time >= started}
        times = [ends[number] - time for number, time in counted.items() if number in ends]
        latest = sorted((ends[it], ends[it] - counted[it]) for it in counted.keys() & ends.keys())
        limit = 2 * max(time for _, time in latest[-50:])
        for number in counted.keys() - ends.keys():
            wait = self.sim.now - counted[number]
            times.append(inf if number in never or wait > limit else wait)
        return sorted(times)[ceil(len(times) * percent / 100) - 1] / 1_000

    def rate(self):
        started = max(time for time in self.setups if time <= min(self.acknowledged.values()))
        count = sum(self.arrived[it] >= started for it in self.kept())
        return round(count * 1e6 / (self.sim.now - started), 1)

    def lost(self):
        """With acks=0, the last records may still be on their way."""
        absent = self.acknowledged.keys() - self.stored().keys()
        return {each for each in absent if self.acknowledged[each] < self.sim.now - 2_500}

    def kept(self):
        """The acknowledgements that count. With acks=0, those of lost records do not."""
        void = self.lost() if self.acks == 0 else ()
        return {it: end for it, end in self.acknowledged.items() if it not in void}

    def stored(self):
        """How often each record is in the files of its leader."""
        files = [it[1].files.read(f"orders-{at}/{0:020}.log") for at, it in self.leaders.items()]
        return Counter(int(record.value) for file in files for record in records_of(file))

    def columns(self):
        sent, acknowledged, stored = len(self.called), len(self.acknowledged), self.stored()
        writes = [each for each in self.requests if each.NAME == "Produce"]
        batches = [part.records for each in writes for part in each.topic_data[0].partition_data]
        lost = self.lost()
        gone = lost | (self.failed - stored.keys())
        return {
            "sent": sent,
            "acknowledged": acknowledged,
            "unacknowledged": sent - acknowledged,
            "failed": len(self.failed),
            "waiting": len({*range(sent)} - self.failed - self.acknowledged.keys()),
            "late_arrivals": sum(map(int.__gt__, self.called, self.arrived, strict=False)),
            "missed_arrivals": len(self.arrived) - sent,
            "records_per_s": self.rate(),
            **{
                f"p{it}_ms": self.percentile(self.kept(), self.failed | lost, it)
                for it in (50, 95, 99)
            },
            **{f"poll_p{it}_ms": self.percentile(self.polled, gone, it) for it in (50, 99)},
            "lost": len(lost),
            "duplicated": stored.total() - len(stored),
            "unavailable_s": seconds(self.unavailable_ms, self.is_unavailable),
            "requests": len(writes),
            "batch_records": round(mean(len(records_of(each)) for each in batches), 1),
            "batch_bytes": round(mean(map(len, batches)), 1),
            "fetches": sum(each.NAME == "Fetch" for each in self.requests),
            "peak_lag": self.peaks["lag"],
            "no_reader_s": seconds(self.peaks["unread_ms"], any(self.unread_ms.values())),
            "rebalances": len(self.generations) - 1,
            "read_again": self.received.total() - len(self.received),
            "no_quorum_s": 0,  # the controller has a machine of its own
            "unpolled": len(self.acknowledged.keys() - self.polled.keys()),
        }


def seconds(ms, is_open):
    return inf if is_open else pytest.approx(ms / 1_000, abs=0.003)


def compare(seed):
    shops = []

    def story(sim, _=None):
        shops.append(Shop(sim))

    (row,) = sweep(story, {"_": [0]}, seeds=[seed], workers=1, network=LINK)
    assert row == {"_": 0, "seed": seed, **shops[0].columns()}
    outcomes = "acknowledged", "failed", "waiting", "missed_arrivals"
    assert len(shops[0].arrived) == sum(row[name] for name in outcomes)
    return shops[0].sim


@pytest.mark.slow
def test_measuring_does_not_change_the_run():
    assert [*compare(0).trace.lines()] == [*play(Shop, 0, network=LINK).trace.lines()]


@pytest.mark.sample(where=lambda seed: seed < 4)
@pytest.mark.slow
@pytest.mark.search("seed", range(1, 25))
def test_the_table_agrees_with_the_storys_own_count(seed):
    compare(seed)
