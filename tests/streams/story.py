"""Three instances on three brokers, under faults that a seed chooses.

Their topology counts words through a repartition topic, closes windows and sessions, and joins two
streams. Some lines are bad, and go to a dead letter topic after they have advanced stream time.
The expected results come from the test driver, one partition after another.
"""

import ast
import json
from collections import Counter
from random import Random

import minikafka as mk
from minikafka.streams import (
    JoinWindows,
    SessionWindows,
    StreamsBuilder,
    TimeWindows,
    TopologyTestDriver,
)

PARTITIONS, ROUNDS = 3, 12
JSON = {"key_serde": "json", "value_serde": "json"}
OUTPUTS = ["counts", "windows", "sessions", "pairs", "checked"]
FAST = {
    "session_timeout_ms": 6_000,
    "heartbeat_interval_ms": 1_000,
    "transaction_timeout_ms": 5_000,
}
DEAD_LETTERS = {"errors_dead_letter_queue_topic_name": "dead"}


def count_good(key, line, count):
    if line.startswith("w1"):
        raise ValueError("a bad line")
    return count + 1


def topology():
    builder = StreamsBuilder()
    lines = builder.stream("lines", **JSON)
    words = lines.flat_map_values(str.split).group_by(lambda key, word: word)
    words.count(name="words").to_stream().to("counts", **JSON)
    users = lines.group_by_key()
    windows = users.windowed_by(TimeWindows(100, grace_ms=20)).count().suppress()
    windows.to_stream().to("windows", **JSON)
    sessions = users.windowed_by(SessionWindows(30, 10), emit="close").count()
    sessions.to_stream().to("sessions", **JSON)
    long, short = lines.branch(lambda key, line: len(line) > 8, lambda key, line: True)
    long.outer_join(short, lambda *both: both, JoinWindows(20, grace_ms=10)).to("pairs", **JSON)
    checked = users.windowed_by(TimeWindows(40), emit="close").aggregate(int, count_good)
    checked.to_stream().to("checked", **JSON)
    return builder


class Story:
    def __init__(self, seed, folder, guarantee="exactly_once_v2"):
        self.random, self.sim = random, sim = Random(seed), mk.Simulator(seed, trace=False)
        self.brokers = sim.cluster(
            3,
            default_replication_factor=3,
            min_insync_replicas=2,
            offsets_topic_num_partitions=2,
            transaction_state_log_num_partitions=2,
        )
        with sim.admin() as admin:
            admin.create_topics([mk.NewTopic("lines", PARTITIONS), *map(mk.NewTopic, OUTPUTS)])
        store = [{}, {"default_dsl_store": "sqlite"}][seed % 3 > 0]
        store |= {"state_dir": f"{folder}/{seed}/{{name}}"} if seed % 3 == 2 else {}
        interval_ms = random.choice([100, 100, 1_000, 3_000])
        # Small fetches make restoring slow, so that faults strike meanwhile.
        slow = {"max_partition_fetch_bytes": 300, "max_poll_records": random.choice([3, 50])}
        self.program = topology().program(
            "story",
            processing_guarantee=guarantee,
            commit_interval_ms=interval_ms,
            **FAST,
            **DEAD_LETTERS,
            **store,
            **slow,
        )
        self.processes = [sim.process(self.program, name=name) for name in "abc"]
        self.producer = sim.producer(delivery_timeout_ms=3_600_000, max_block_ms=3_600_000)
        self.lines = [[] for _ in range(PARTITIONS)]
        self.time_ms = self.struck_while_restoring = 0

    def feed(self, count):
        random = self.random
        for _ in range(count):
            self.time_ms += random.randrange(8)
            user = random.randrange(9)
            line = " ".join(f"w{random.randrange(25)}" for _ in range(random.randint(1, 4)))
            time_ms = max(0, self.time_ms - random.choice([0, 0, 0, 9, 150]))
            self.lines[user % PARTITIONS].append((line, user, time_ms))
            data = json.dumps(line).encode(), b"%d" % user
            self.producer.send("lines", *data, partition=user % PARTITIONS, timestamp_ms=time_ms)

    def restoring(self):
        names = [process.name for process in self.processes if process.state == "running"]
        tasks = [task for name in names for task in self.program[name].statistics().tasks]
        return any(task.restored < task.to_restore for task in tasks)

    def is_in_sync(self):
        """Otherwise, all replicas could stop uncleanly in turn, and Kafka may then lose records."""
        return all(
            broker.alive
            and broker.node.is_serving
            and all(len(it.isr) == len(it.replicas) for _, _, it in broker.node.image.partitions())
            for broker in self.brokers
        )

    def strike(self):
        random, sim = self.random, self.sim
        self.struck_while_restoring += self.restoring()
        process, broker = random.choice(self.processes), random.choice(self.brokers)
        length_ms = random.choice([50, 2_000, 7_000, 12_000])
        match random.choice(["kill", "kill", "pause", "close", "cut", "broker", "power"]):
            case "kill" if process.alive:
                process.kill()
                sim.call_later(length_ms, lambda: process.alive or process.restart())
            case "close" if process.alive:
                self.program[process.name].close()
                sim.call_later(length_ms, lambda: process.alive or process.restart())
            case "pause" if process.alive:
                process.pause()
                sim.call_later(length_ms, process.resume)
            case "cut":
                sim.cut(process.name, broker.name)
                sim.call_later(length_ms, lambda: sim.heal(process.name))
            case "broker" if self.is_in_sync():
                broker.kill()
                sim.call_later(length_ms, broker.restart)
            case "power" if self.is_in_sync():
                broker.crash(torn=True)
                sim.call_later(length_ms, broker.restart)

    def play(self):
        """Returns the committed results, and the expected ones."""
        sim = self.sim
        sim.run(1)
        for _ in range(ROUNDS):
            self.feed(20)
            sim.run(self.random.choice([5, 60, 130]))
            if self.random.random() < 0.5:
                sim.run_until(self.restoring, 8_000)
            self.strike()
            sim.run(self.random.choice([0, 20, 500, 3_000]))
        self.producer.flush()
        reader = sim.consumer(isolation_level="read_committed", auto_offset_reset="earliest")
        reader.assign([(topic, 0) for topic in OUTPUTS])
        found, wanted = {topic: [] for topic in OUTPUTS}, self.expected()
        for _ in range(300):
            for process in self.processes:
                assert process.error is None, process.error
                if not process.alive:
                    process.restart()
            sim.run(1_000)
            while records := reader.poll(50):
                for record in records:
                    value = record.value and json.loads(record.value)
                    found[record.topic].append(repr((json.loads(record.key), value)))
            if self.is_done() and self.has_read(reader):
                return {topic: Counter(found[topic]) for topic in OUTPUTS}, wanted
        raise AssertionError(f"it hangs: {[self.program[name].statistics() for name in 'abc']}")

    def has_read(self, reader):
        tps = reader.assignment()
        with self.sim.consumer() as other:
            return all(reader.position(tp) == end for tp, end in other.end_offsets(tps).items())

    def is_done(self):
        """Whether the group has committed all records of its inputs."""
        tps = [(t, n) for t in ("lines", "story-words-repartition") for n in range(PARTITIONS)]
        with self.sim.consumer(group_id="story", enable_auto_commit=False) as consumer:
            committed, ends = consumer.committed(tps), consumer.end_offsets(tps)
        return all(committed[tp] and committed[tp].offset == ends[tp] for tp in tps)

    def expected(self):
        results, words = {topic: Counter() for topic in OUTPUTS}, Counter()
        for lines in self.lines:
            driver = TopologyTestDriver(topology(), **DEAD_LETTERS)
            for line, user, time_ms in lines:
                driver.pipe("lines", line, user, timestamp_ms=time_ms)
                words.update(line.split())
            for topic in OUTPUTS[1:]:
                results[topic].update(repr(result[:2]) for result in driver.read(topic))
        # Each count of a word is written once: 1, 2, 3, …
        results["counts"].update(repr((w, n + 1)) for w in words for n in range(words[w]))
        return results


def check(seed, folder):
    story = Story(seed, folder)
    found, wanted = story.play()
    for topic in OUTPUTS:
        assert wanted[topic]
        assert found[topic] == wanted[topic], f"seed {seed}, {topic}"
    return story


def check_at_least_once(seed, folder):
    """Counts may be too high, but not too low."""
    found, wanted = Story(seed, folder, "at_least_once").play()
    for topic in "counts", "windows":
        assert not highest(wanted[topic]) - highest(found[topic]), f"seed {seed}, {topic}"


def highest(results):
    counts = Counter()
    for key, count in map(ast.literal_eval, results):
        counts[repr(key)] = max(counts[repr(key)], count)
    return counts
