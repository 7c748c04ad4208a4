"""Each label in a frame of a replay is true of the run at that frame's time.

A random story keeps a diary of what it does to its consumers and brokers. The test judges the
labels from that diary alone, and never from the account.
"""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from contextlib import suppress
from functools import partial
from itertools import pairwise
from random import Random
from types import SimpleNamespace

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Failover, Groups, Offsets, Replication

from .frames import frames_of, texts_in
from .helpers import steps_of
from .log_programs import PROTOCOLS, Cook, kitchen, shop

SLACK_US = 20_000  # a closing consumer's last messages take this long at most
SCRIPT = """import asyncio, story
from aiokafka import AIOKafkaConsumer
async def main():
    configs = {"auto_offset_reset": "earliest", "session_timeout_ms": 6_000}
    async with AIOKafkaConsumer("meals", group_id="kitchen", **configs) as consumer:
        while story.goes_on():
            await consumer.getmany(timeout_ms=300)
    story.note("closed")
asyncio.run(main())
"""


class Diary:
    """The states of named things over time."""

    def __init__(self, sim):
        self.sim = sim
        self.times = defaultdict(lambda: [-1])
        self.states = defaultdict(lambda: ["absent"])

    def note(self, name, state):
        self.times[name].append(self.sim.now)
        self.states[name].append(state)

    def now(self, name):
        return self.states[name][-1]

    def around(self, name, time):
        """The states at this time, and just before and after it."""
        first = bisect_left(self.times[name], time - SLACK_US) - 1
        end = bisect_right(self.times[name], time + SLACK_US)
        return set(self.states[name][max(0, first) : end])

    def so_far(self, name, time):
        return self.states[name][: bisect_right(self.times[name], time + SLACK_US)]


class Kitchen:
    """A group's members are killed, paused, closed and restarted, and its offsets are reset."""

    def __init__(self, seed, script):
        self.random = Random(seed)
        self.sim = sim = mk.Simulator(seed=seed)
        self.diary = Diary(sim)
        self.script = script
        self.protocol = PROTOCOLS[self.random.choice([*PROTOCOLS])]
        self.processes = {}
        self.resets = []  # their times
        sim.broker()
        self.admin = sim.admin()
        self.admin.create_topics([mk.NewTopic("meals", 2)])
        self.till = sim.producer(client_id="till")
        self.start("Ann")
        self.serve(8_000)
        for _ in range(8):
            if self.random.random() < 0.15:
                self.reset()
            self.act(self.random.choice(["Ann", "Ann", "Bob", "Cy"]))
            self.serve(self.random.choice([300, 2_000, 5_000, 9_000]))

    def serve(self, ms):
        for _ in range(2):
            self.till.send("meals", b"tea", partition=self.random.randrange(2))
            self.sim.run(ms / 2)

    async def cook(self, name, app):
        await app.sleep(self.random.choice([0, 1_500]))
        consumer = app.consumer(group_id="kitchen", auto_offset_reset="earliest", **self.protocol)
        consumer.subscribe("meals")
        while self.goes_on(name):
            await consumer.poll(300)
        await consumer.close()
        self.diary.note(name, "closed")

    def goes_on(self, name):
        return self.diary.now(name) != "closing"

    def start(self, name):
        self.diary.note(name, "running")
        program = partial(self.cook, name)
        if self.script:
            story = SimpleNamespace(
                goes_on=partial(self.goes_on, name), note=partial(self.diary.note, name)
            )
            program = mk.script(self.script, modules={"story": story})
        self.processes[name] = self.sim.process(program, name)

    def act(self, name):
        state = self.diary.now(name)
        if state == "absent":
            self.start(name)
            return
        ways = {
            "running": [("kill", "killed"), ("pause", "paused"), ("", "closing")],
            "paused": [("resume", "running"), ("resume", "running"), ("kill", "killed")],
            "closing": [("kill", "killed")],
        }
        method, state = self.random.choice(ways.get(state, [("restart", "running")]))
        self.diary.note(name, state)
        if method:
            getattr(self.processes[name], method)()

    def reset(self):
        """Close the consumers, and move the commits back. That fails unless the group is empty."""
        for name in self.processes:
            if self.diary.now(name) == "running":
                self.diary.note(name, "closing")
        self.serve(7_000)
        offsets = self.admin.list_consumer_group_offsets("kitchen")
        earlier = {key: each.offset - 1 for key, each in offsets.items() if each.offset}
        with suppress(mk.KafkaError):
            self.admin.alter_consumer_group_offsets("kitchen", earlier)
            self.resets += [self.sim.now] * bool(earlier)


# The states in the diary of which each label is true.
OF_CONSUMERS = {
    "killed": {"killed"},
    "stopped": {"closed", "closing"},
    "paused": {"paused"},
    "reads": {"running", "closing", "paused"},
    "reading": {"running", "closing"},  # Groups tells of a pause before the group notices it
    "joining": {"running", "closing", "paused"},
    "restarted": {"running", "closing", "paused"},
}
OF_BROKERS = {
    "killed": {"killed"},
    "lost power": {"crashed"},
    "stopped": {"closing", "closed"},
    "paused": {"paused"},
    "cut off": {"isolated"},
}


def check(diary, name, states, frame, label):
    truth = diary.around(name, frame["time"])
    assert truth & states, f"At {frame['time']:,.0f} µs, {name} is {truth}, but labelled {label!r}"


def check_offsets(story):
    count = 0
    for frame in frames_of(Offsets(story.sim), 900, every_ms=400):
        for shape in texts_in(frame, r"(Ann|Bob|Cy)\S* .*"):
            label = shape["text"]
            name = re.match("[A-Za-z]+", label)[0]
            count += 1
            if label.endswith(", and restarted"):  # the cross at an earlier kill
                past = story.diary.so_far(name, frame["time"])
                assert "running" in past[past.index("killed") :]
            elif word := re.search("killed|stopped|paused|reads|fetches|restarted", label):
                check(
                    story.diary,
                    name,
                    OF_CONSUMERS[word[0].replace("fetches", "reads")],
                    frame,
                    label,
                )
    assert count


def check_groups(story):
    frames = frames_of(Groups(story.sim), 900, every_ms=400)
    committed = 0
    for frame in frames:
        texts = texts_in(frame, ".+")
        for box in texts_in(frame, r"(Ann|Bob|Cy)(-\w+)?"):
            if box["font-size"] == 12:
                beside = [it["text"] for it in texts if it["y"] == box["y"] and it["x"] > box["x"]]
                (label,) = beside or ["reading"]
                word = re.sub("^(idle|waiting|no poll)$", "reading", label)
                name = box["text"].partition("-")[0]
                if word in OF_CONSUMERS:
                    check(story.diary, name, OF_CONSUMERS[word], frame, label)
        resets = [time for time in story.resets if time - SLACK_US <= frame["time"]]
        said = texts_in(frame, "administrator.*") or "administrator" in frame["sentence"]
        assert not texts_in(frame, "administrator.*") or resets
        for flag in texts_in(frame, r"committed \d+"):
            offset = int(flag["text"].split()[1])
            has_cause = said or texts_in(frame, ".* commits back")
            assert offset >= committed or has_cause, f"the commit goes back at {frame['time']} µs"
            committed = offset
    assert ("An administrator reset" in frames[-1]["sentence"]) == bool(story.resets)


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.search("seed", range(6))
def test_the_labels_of_consumers_are_true(seed, tmp_path):
    script = None
    if seed % 3 == 2:
        pytest.importorskip("aiokafka", reason="needs the lab extra")
        script = tmp_path / "cook.py"
        script.write_text(SCRIPT, encoding="utf-8")
    story = Kitchen(seed, script)
    check_offsets(story)
    check_groups(story)


def broken_cluster(seed):
    """A run in which brokers fail and return while a producer writes, and its diary."""
    random = Random(seed)
    sim = mk.Simulator(seed=seed)
    diary = Diary(sim)
    brokers = sim.cluster(brokers=3, controllers=1)[:3]
    sim.admin().create_topics([mk.NewTopic("meals", replicas=[[1, 2, 3]])])
    till = sim.producer(client_id="till", acks=random.choice([1, "all"]))
    till.send("meals", b"tea").result()
    for broker in brokers:
        diary.note(broker.name, "running")
    records = random.choice([1, 5])
    for _ in range(6):
        broker = random.choice(brokers)
        faults = {
            "killed": broker.kill,
            "crashed": broker.crash,
            "closing": broker.close,
            "paused": broker.pause,
            "isolated": partial(sim.isolate, broker),
        }
        repairs = {"paused": broker.resume, "isolated": partial(sim.heal, broker)}
        old = diary.now(broker.name)
        new = random.choice([*faults]) if old == "running" else "running"
        diary.note(broker.name, new)
        (faults.get(new) or repairs.get(old, broker.restart))()
        if new == "closing":
            diary.note(broker.name, "closed")
        for _ in range(records):
            till.send("meals", b"tea")
        sim.run(random.choice([500, 4_000, 15_000]))
    return sim, diary


@pytest.mark.slow
@pytest.mark.search("seed", range(4))
def test_the_labels_of_brokers_are_true(seed):
    sim, diary = broken_cluster(seed)
    for view in Replication(sim), Failover(sim):
        count = 0
        for frame in frames_of(view, 900, every_ms=400):
            shapes = texts_in(frame, ".+")
            for title, role in pairwise(shapes):
                if re.fullmatch(r"broker \d", title["text"]) and title["font-size"] == 14:
                    count += 1
                    harm = role["text"].split(",")[0]
                    states = OF_BROKERS.get(harm, {"running", "closing", "isolated"})
                    name = title["text"].replace(" ", "-")
                    check(diary, name, states, frame, role["text"])
        assert count


def labels_of(view, width=810):
    return [shape["text"] for shape in texts_in(frames_of(view, width, 10_000)[-1], ".+")]


@pytest.mark.parametrize("fault", ["close", "kill"])
def test_a_consumer_outlives_a_producer_of_the_same_name(fault):
    sim, _ = shop(2)
    consumer = sim.consumer(client_id="Ann", group_id="kitchen", auto_offset_reset="earliest")
    producer = sim.producer(client_id="Ann")
    consumer.subscribe("meals")
    assert consumer.poll(10_000)
    producer.close() if fault == "close" else producer.host.kill()
    consumer.poll(4_000)
    assert "Ann reads 2 next · lag 0" in labels_of(Offsets(sim))
    assert not re.search("stopped|killed", Groups(sim).svg() + Offsets(sim).svg())


def test_a_member_that_gives_up_a_partition_is_not_called_stopped():
    labels = str(labels_of(Offsets(kitchen("join"))))
    assert "gave up the partition" in labels and "stopped" not in labels


def rewound(is_by_administrator):
    """A group commits offset 6, and then somebody sets that back to 4."""
    sim, _ = shop(6)
    consumer = sim.consumer(
        client_id="Ann", group_id="kitchen", auto_offset_reset="earliest", enable_auto_commit=False
    )
    consumer.subscribe("meals")
    assert len(consumer.poll(10_000)) == 6
    consumer.commit()
    sim.run(1_000)
    if is_by_administrator:
        consumer.close()
        sim.admin().alter_consumer_group_offsets("kitchen", {("meals", 0): 4})
    else:
        consumer.commit({("meals", 0): 4})
    sim.run(1_000)
    return sim


@pytest.mark.parametrize(
    ("is_by_administrator", "sentence"),
    [
        (True, "An administrator reset the committed offset from 6 to 4."),
        (False, "Ann moved the committed offset back from 6 to 4."),
    ],
)
def test_a_commit_goes_back_under_the_sentence_that_says_why(is_by_administrator, sentence):
    sim = rewound(is_by_administrator)
    frames = frames_of(Groups(sim))
    back = frames[[bool(texts_in(it, "committed 6")) for it in frames].index(True) :]
    assert next(it for it in back if texts_in(it, "committed [45]"))["sentence"] == sentence
    said = "An administrator reset group kitchen to offset 4."
    assert (said in Offsets(sim).text()) == is_by_administrator


def outage():
    """Two members read three partitions, whose only broker is down from 12 s to 20 s."""
    sim, till = shop(3, 3)
    Cook(sim, "Ann", "KIP-848")
    Cook(sim, "Bob", "KIP-848")
    (broker,) = sim.broker_hosts()
    sim.call_later(12_000 - sim.now / 1_000, broker.kill)
    sim.call_later(20_000 - sim.now / 1_000, broker.restart)
    for n in range(20):
        till.send("meals", b"tea", partition=n % 3)
        sim.run(1_500)
    return sim


def test_the_lanes_of_a_group_are_broken_while_its_broker_is_down():
    view = Groups(outage())
    for lane in view.film["times"]["lanes"]:
        (gap,) = [span for span in lane if span["lacks"] == "progress"]
        assert 11.5e6 <= gap["since"] <= 12.6e6 and 20e6 <= gap["until"] <= 22e6
        assert lane[-1]["who"] == gap["who"] and not lane[-1]["lacks"]
    for width in 300, 810:
        steps = steps_of(view, width)
        assert any(label.startswith("no progress for up to") for label in steps[-1]["labels"])
    assert any("because broker 1 was down" in step["sentence"] for step in steps)


def test_offsets_shows_an_outage_and_moves_no_record_during_it():
    frames = frames_of(Offsets(outage()), every_ms=100)
    during = [frame["shapes"] for frame in frames if 13e6 < frame["time"] < 20e6]
    assert len(during) > 1 and all(shapes == during[0] for shapes in during)


def traffic(sim, producer, seconds):
    for _ in range(seconds):
        producer.send("meals", b"tea")
        sim.run(1_000)


def replicated(replicas, **cluster):
    sim = mk.Simulator(seed=31)
    brokers = sim.cluster(**cluster)
    sim.admin().create_topics([mk.NewTopic("meals", replicas=[replicas])])
    return sim, brokers, sim.producer()


def test_no_words_beside_a_bar_of_lost_records_point_at_its_end():
    sim, (broker, _), producer = replicated([1], brokers=1, controllers=1)
    traffic(sim, producer, 30)
    broker.crash()
    broker.restart()
    sim.run(15_000)
    traffic(sim, producer, 50)
    view = Failover(sim)
    pictures = "".join(map(view.svg, range(400, 820, 40)))
    assert "30 lost" in pictures and "lost from here" not in pictures


def test_replication_names_each_follower_that_has_stopped():
    sim, (_, second, third), producer = replicated([1, 3, 2], brokers=3)
    for broker in third, second:
        traffic(sim, producer, 3)
        broker.close()
    traffic(sim, producer, 12)
    said = "Broker 3 is 15 offsets behind and broker 2 is 12 offsets behind."
    assert said in Replication(sim).text()


def test_failover_draws_a_dead_broker_that_is_assigned_a_replica():
    sim, brokers, producer = replicated([2], brokers=3, controllers=1)
    traffic(sim, producer, 3)
    brokers[2].crash()
    sim.admin().reassign_partitions({("meals", 0): [3]})
    traffic(sim, producer, 12)
    assert "Broker 3 lost power, and broker 2 still leads." in Failover(sim).text()
