"""The labels and arrows that `Cluster` draws agree with the nodes' own state at that time.

The state is noted while a random story runs, from the machines and their events, without the
account.
"""

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from contextlib import suppress
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.simulator.leaders import newest_metadata
from minikafka.viz import Cluster
from tests.viz.javascript import evaluated
from tests.viz.views.test_cluster import arrows_in, shop

TICK_MS = 50
WORDS = {"kill": "killed", "crash": "power failed", "pause": "paused", "isolate": "cut off"}
FRAMES = """({ state }) => filmOf(state).steps.map((_, position, steps) => {
  const film = filmOf(state), moment = momentOf(film, position);
  const shapes = flat(pictureOf(state, 1000, moment, film).shapes);
  const plain = shapes.map(({ tag, text, attributes }) => ({ tag, text, ...attributes }));
  return { time: moment.time, shapes: plain };
})"""


class Story:
    """One partition on three brokers, with a producer, a consumer and a few faults."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        self.sim, hosts = shop([1, 2, 3], controllers=1)
        self.brokers = {f"broker {host.node_id}": host for host in hosts[:3]}
        self.faults = dict.fromkeys(self.brokers, "")
        self.shrunk = defaultdict(list)  # the times at which each log has become shorter
        self.ends = dict.fromkeys(self.brokers, 0)
        self.used = {}  # the broker of each client's latest request
        self.times, self.states = [], []
        self.reader = "lag"
        self.producer = self.sim.producer(client_id="shop", acks=random.choice([1, "all"]))
        self.consumer = self.sim.consumer(client_id="audit", auto_offset_reset="earliest")
        self.consumer.assign([("orders", 0)])
        self.sim.trace.listeners.append(self.on_event)
        self.run(1)
        for _ in range(3):
            self.disturb()
        end = random.choice(["closed", "silent"])
        self.consumer.close() if end == "closed" else self.consumer.host.kill()
        self.reader = end
        self.run(random.choice([1, 12]))

    def on_event(self, _, event):
        if event.kind not in ("sent", "delivered", "timer", "parked", "completed"):
            self.note()
        if event.kind == "truncate" and event.what["topic"] == "orders":
            self.shrunk[event.node.replace("-", " ")].append(event.time)
        if event.kind == "sent" and event.what.body.NAME in ("Fetch", "Produce"):
            self.used[event.node] = event.what.channel.server.partition(":")[0].replace("-", " ")

    def disturb(self):
        leader = f"broker {self.sim.leader_of('orders').node_id}"
        name = self.random.choice([leader, leader, *self.brokers])
        host, fault = self.brokers[name], self.random.choice([*WORDS, "isolate"])
        self.sim.isolate(host) if fault == "isolate" else getattr(host, fault)()
        self.faults[name] = WORDS[fault]
        self.run(self.random.choice([2, 14]))
        {"isolate": self.sim.heal, "pause": host.resume}.get(fault, host.restart)()
        self.faults[name] = ""
        self.run(self.random.choice([11, 16]))

    def run(self, seconds):
        self.note()
        for tick in range(seconds * 1_000 // TICK_MS):
            with suppress(mk.KafkaError):
                if tick % 20 == 0:
                    self.producer.send("orders", b"tea")
                    self.note()
                if self.reader == "lag":
                    self.consumer.poll(0)
            self.sim.run(TICK_MS)
            self.note()

    def note(self):
        decided = newest_metadata(self.sim.cluster_hosts()).topics["orders"][0]
        leader = f"broker {decided.leader}"
        state = {"leader": leader, "reader": self.reader}
        state |= {"read": self.used.get("audit", leader), "write": self.used.get("shop", leader)}
        for name, host in self.brokers.items():
            replicas = getattr(host.node, "replicas", None)  # a broker has none while it starts
            if replica := replicas and replicas.find("orders", 0):
                self.ends[name] = replica.log.log_end_offset
            state[name] = self.faults[name]
            state[name, "is in sync"] = host.node_id in decided.isr
            state[name, "end"] = self.ends[name]
        self.times.append(self.sim.now)
        self.states.append(state)

    def around(self, time):
        """The values that each part of the state has had just before and just after a time."""
        values = defaultdict(set)
        first, last = bisect_left(self.times, time) - 1, bisect_right(self.times, time)
        for state in self.states[max(0, first) : last + 1]:
            for key, value in state.items():
                values[key].add(value)
        return values


def columns_in(frame):
    """The texts of each broker's column: its state, its replica's label and its end offset."""
    texts = [it for it in frame["shapes"] if it["text"] and not it.get("stroke")]
    heads = [it for it in texts if re.fullmatch(r"broker \d", it["text"])]
    left, pitch = heads[0]["x"] - 10, heads[1]["x"] - heads[0]["x"]
    columns = defaultdict(list)
    for text in sorted(texts, key=lambda it: it["y"]):
        if text["y"] < 110:  # above the legend
            columns[(text["x"] - left) // pitch].append(text["text"])
    return {columns[i][0]: columns[i][1:] for i in range(3)}, " ".join(columns[3])


@pytest.mark.sample(every=7)
@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [*range(7), *(pytest.param(n, marks=pytest.mark.release) for n in range(7, 16))]
)
def test_each_label_is_true_at_the_time_of_its_frame(seed):
    story = Story(seed)
    view = Cluster(story.sim)
    frames = evaluated(view.files, FRAMES, state=view._shown)
    frames = [frame for frame in frames if frame["time"] >= story.times[0]]
    assert len(frames) > 15
    for frame in frames:
        true = story.around(frame["time"])
        columns, reader = columns_in(frame)
        for name, (state, label, end) in columns.items():
            fault = next((word for word in WORDS.values() if state.startswith(word)), "")
            assert fault in true[name]
            assert min(true[name, "end"]) <= int(end) <= max(true[name, "end"])
            if label.endswith("leader"):
                assert name in true["leader"]
            elif label.endswith("follower"):
                assert True in true[name, "is in sync"] and true["leader"] != {name}
            elif label.endswith("deleted"):
                assert any(0 <= frame["time"] - time <= 10e6 for time in story.shrunk[name])
            elif label.endswith("only here"):
                assert true["leader"] != {name}
            else:
                assert label in ("out of sync", "offline replica")
                assert False in true[name, "is in sync"]
        if word := re.search("closed|silent|lag", reader):
            assert word[0] in true["reader"]
        arrows = arrows_in(frame)
        assert set(arrows["read"]) <= true["read"]
        assert set(arrows["write"]) <= true["write"] | true["leader"]
