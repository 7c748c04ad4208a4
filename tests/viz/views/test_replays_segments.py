"""The frames between the steps of Segments are whole, and follow the trace."""

import re
from itertools import combinations, groupby, pairwise
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Segments

from .frames import frames_of, seconds_of, texts_in
from .helpers import steps_of
from .log_programs import shop

pytestmark = pytest.mark.slow
BATCH_HEIGHT = 28
TEA_BYTES = 71
RULER_RIGHT = 802


def boxes_in(frame):
    """The outlines of the batches, without the bars of the ruler, which have sharp corners."""
    rects = (it for it in frame["shapes"] if it["tag"] == "rect" and "rx" in it and "stroke" in it)
    return [it for it in rects if it["height"] == BATCH_HEIGHT]


def travellers_in(frame):
    return [it for it in boxes_in(frame) if (it["stroke"], it["stroke-width"]) == ("write", 2)]


def words_in(frame):
    return [shape["text"] for shape in frame["shapes"] if shape["text"]]


def label_of(frame, box):
    def is_inside(text):
        return 0 < text["x"] - box["x"] < box["width"] and 0 < text["y"] - box["y"] < BATCH_HEIGHT

    return next((it["text"] for it in texts_in(frame, r"\d+( · .*)?") if is_inside(it)), None)


def sentences_of(frames):
    return [sentence for sentence, _ in groupby(frame["sentence"] for frame in frames)]


def overlap(a, b):
    sides = ("x", "width"), ("y", "height")
    return min(min(a[at] + a[size], b[at] + b[size]) - max(a[at], b[at]) for at, size in sides)


def random_run(seed):
    """A log with rolls, retention, pauses, failures and changes by an admin client."""
    random = Random(seed)
    sim, producer = shop(
        0,
        internal_segment_bytes=random.choice([400, 1_500, 10**6]),
        segment_ms=random.choice([3_000, 10**7]),
        retention_ms=random.choice([5_000, 10**8]),
        retention_bytes=random.choice([-1, -1, 900]),
        flush_messages=random.choice([3, 10**9, 10**9]),
    )
    (broker,) = sim.broker_hosts()
    count = random.choice([3, 8, 20, 35, 150])
    for _ in range(count):
        for _ in range(random.choice([1, 1, 1, 3])):
            sent = producer.send("meals", b"x" * random.choice([3, 3, 60]))
        end = sent.result().offset + 1
        sim.run(random.choice([0, 300, 900]))
        if random.random() > 1.5 / count:
            continue
        match random.choice(["kill", "crash", "torn", "close", "trim", "limit"]):
            case "trim":
                sim.admin().delete_records({("meals", 0): end - 1})
            case "limit":
                sim.admin().alter_configs({("topic", "meals"): {"retention.ms": 8_000}})
            case fault:
                broker.crash(torn=True) if fault == "torn" else getattr(broker, fault)()
                sim.run(200)
                broker.restart()
                sim.run(1_000)
    sim.run(random.choice([0, 7_000]))
    return sim


@pytest.mark.sample(every=5)
@pytest.mark.parametrize("seed", range(12))
def test_the_frames_of_a_random_run_are_whole(seed):
    view = Segments(random_run(seed))
    width = 300 if seed % 2 else 810
    steps_of(view, width)
    frames = frames_of(view, width)
    assert len(frames) * 0.25 <= 30.5
    assert all(a["time"] <= b["time"] + 1 for a, b in pairwise(frames))
    for frame in frames:
        assert len(travellers_in(frame)) <= 1
        wide = [box for box in boxes_in(frame) if box["width"] > 8]
        for a, b in combinations(wide, 2):
            assert overlap(a, b) <= 1, frame["sentence"]


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("seed", range(12))
def test_events_are_told_in_the_order_of_the_trace(seed):
    sim = random_run(seed)
    kinds = {
        "broker-1 is killed": "killed",
        "broker-1 loses power": "crashed",
        "broker-1 shuts down": "stopped",
        r"broker-1 restarts, and checks": "started",
        r"(Retention|The broker) deletes the whole": "segment_deleted",
        r".*The broker begins …": "roll",
    }
    frames = frames_of(Segments(sim))
    events = iter(event for event in sim.trace.events if event.node == "broker-1")
    for sentence, told in groupby(frames, key=lambda frame: frame["sentence"]):
        time = pytest.approx(next(told)["time"], abs=1)
        for kind in (kinds[words] for words in kinds if re.match(words, sentence)):
            assert any(event.kind == kind and event.time == time for event in events), sentence


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("seed", range(4))
def test_batches_arrive_in_order_and_the_age_follows_the_clock(seed):
    random = Random(seed)
    sim, producer = shop(0, segment_ms=4_000, retention_ms=6_000)
    stamps = []
    for _ in range(10):
        sim.run(random.randint(600, 1_500))
        stamps.append(producer.send("meals", b"tea").result().timestamp_ms * 1_000)
    sim.run(2_000)
    frames = frames_of(Segments(sim), every_ms=50)
    labels = (label_of(frame, box) for frame in frames for box in travellers_in(frame))
    offsets = (int(label.split()[0]) for label in labels if label)
    assert [offset for offset, _ in groupby(offsets)] == list(range(10))

    starts = [(it.time, it.what["offset"]) for it in sim.trace.of("log_start_offset")]
    posts = set()
    for frame in frames:
        lines = [it for it in frame["shapes"] if it["tag"] == "line"]
        (post,) = (it["x1"] for it in lines if it["stroke"] == "rule")
        posts.add(post)
        for label in texts_in(frame, r".*\d s old.*"):
            age_s = float(re.search(r"([\d.]+) s old", label["text"])[1])
            (tick,) = (it["x1"] for it in lines if it["stroke"] == "ink")
            assert 6 * (RULER_RIGHT - tick) / (RULER_RIGHT - post) == pytest.approx(age_s, abs=0.06)
            assert ("still there" in label["text"]) == (tick < post) or abs(tick - post) < 0.2
            # While a file is being deleted, the clock stands still.
            firsts = [
                max([0] + [offset for time, offset in starts if time <= frame["time"] + margin])
                for margin in (-1, 1)
            ]
            assert any(abs((frame["time"] - stamps[it]) / 1e6 - age_s) < 0.06 for it in firsts)
    assert len(posts) == 1


@pytest.mark.parametrize("count", [22, 100])
def test_the_size_on_the_ruler_is_that_of_the_files(count):
    limit = count // 3 * TEA_BYTES + 100
    sim, _ = shop(count, value=b"tea", internal_segment_bytes=limit, retention_bytes=2 * limit)
    sizes = []
    for frame in frames_of(Segments(sim), every_ms=100):
        rows = [it["text"] for it in texts_in(frame, r"[\d.]+ k?B")]
        total = sum(float(it.split()[0]) * (1_000 if "k" in it else 1) for it in rows)
        for label in texts_in(frame, r"[\d.]+ k?B in \d files?"):
            number, unit, _, files, _ = label["text"].split()
            sizes.append(float(number) * (1_000 if unit == "kB" else 1))
            assert sizes[-1] == pytest.approx(total, abs=0 if total < 1_000 else 150)
            assert int(files) == len(rows)
    assert sizes == sorted(sizes) and len(set(sizes)) >= 18


@pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
@pytest.mark.parametrize("width", [300, 810])
def test_a_batch_that_does_not_fit_reaches_the_full_file_first(kafka, width):
    view = Segments(kafka=kafka)
    view.act("append")
    view.act("append")
    frames = frames_of(view, width)
    refusal = next(it for it in frames if "the next batch does not fit" in words_in(it))
    (batch,) = travellers_in(refusal)
    last = boxes_in(refusal)[-2]
    assert batch["y"] == last["y"] and 0 < batch["x"] - last["x"] - last["width"] < 4
    assert batch["width"] == pytest.approx(last["width"], abs=0.2)
    assert "…0024.log" not in words_in(refusal) and "does not fit" in refusal["sentence"]
    assert travellers_in(frames[-1])[0]["y"] > batch["y"]


def test_a_file_crosses_the_limit_before_it_is_deleted():
    sim, _ = shop(6, pause_ms=600, segment_ms=1_000, retention_ms=2_000)
    frames = frames_of(Segments(sim))

    def tinted(frame):
        return sum(it["width"] for it in frame["shapes"] if it.get("fill") == "rule")

    crossing = [tinted(it) for it in frames if "crosses retention.ms" in it["sentence"]]
    assert crossing == sorted(crossing) and len(set(crossing)) > 8
    sentences = sentences_of(frames)
    deletion = sentences.index("Retention deletes the whole file …0000.log.")
    assert "crosses" in sentences[deletion - 1]


def test_a_power_failure_shows_which_batches_had_not_reached_the_disk():
    sim, _ = shop(8, value=b"tea")
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    whole = len(broker.files.read(f"meals-0/{0:020}.log")) // TEA_BYTES
    broker.restart()
    frames = frames_of(Segments(sim))

    def offsets_in(frame, stroke):
        boxes = (box for box in boxes_in(frame) if box["stroke"] == stroke)
        return [int(label_of(frame, box).split()[0]) for box in boxes]

    copying = [offsets_in(it, "write") for it in frames if "copies" in it["sentence"]]
    assert [len(it) for it, _ in groupby(copying)] == list(range(8, 7 - whole, -1))
    for frame in (it for it in frames if "loses power" in it["sentence"]):
        assert offsets_in(frame, "lost") == list(range(whole, 8))
        assert {"meals-0 on broker-1: no power", "not on the disk"} <= {*words_in(frame)}
    assert seconds_of(frames, "loses power") >= 4


def test_a_kill_and_a_restart_have_steps():
    sim, _ = shop(4)
    (broker,) = sim.broker_hosts()
    broker.kill()
    broker.restart()
    frames = frames_of(Segments(sim))
    told = [key for key, _ in groupby((it["sentence"], words_in(it)[0]) for it in frames)]
    assert told[1:3] == [
        ("broker-1 is killed.", "meals-0 on broker-1: killed"),
        ("broker-1 restarts, and checks the log for damage.", "meals-0 on broker-1: restarting"),
    ]
    assert all(len(boxes_in(it)) == 4 for it in frames if "broker-1" in it["sentence"])


def test_many_restarts_fit_into_the_replay():
    sim, producer = shop(0)
    (broker,) = sim.broker_hosts()
    for _ in range(20):
        producer.send("meals", b"tea").result()
        broker.kill()
        broker.restart()
    frames = frames_of(Segments(sim))
    assert len(frames) * 0.25 <= 30.5 and "broker-1 is killed." in sentences_of(frames)


def test_a_truncated_batch_is_seen_to_go():
    sim = mk.Simulator(seed=8)
    first, second, *_ = sim.cluster(2, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    producer = sim.producer(acks=1)
    producer.send("orders", b"tea").result()
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    producer.send("orders", b"cake").result()
    first.kill()
    sim.heal()
    sim.run(15_000)
    producer.send("orders", b"soup").result()
    first.restart()
    sim.run(15_000)
    second.kill()
    sim.run(15_000)
    frames = [it for it in frames_of(Segments(sim))[:-1] if "A truncation" in it["sentence"]]
    going = [label_of(frames[1], it) for it in boxes_in(frames[1]) if it["stroke"] == "lost"]
    assert going == ["1 · cake"]


MANY_FILES = {
    "by size": {"records": 40, "internal_segment_bytes": 300, "retention_bytes": 700},
    "at the first roll": {"records": 30, "internal_segment_bytes": 300, "retention_bytes": 300},
    "by age": {"records": 24, "segment_ms": 3_500, "retention_ms": 6_000},
    "a file for each batch": {"records": 144, "segment_ms": 900, "retention_ms": 6_000},
    "no retention": {"records": 300, "internal_segment_bytes": 1_000},
}


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("name", MANY_FILES)
def test_the_file_that_receives_batches_always_has_a_row(name):
    sim, _ = shop(pause_ms=1_000, value=b"tea", **MANY_FILES[name])
    frames = frames_of(Segments(sim), every_ms=100)
    assert len(frames) * 0.1 <= 30.2
    for frame in frames:
        assert texts_in(frame, ".*active.*|the next batch does not fit|older than segment.ms")
    sentences = sentences_of(frames)
    if name != "no retention":
        deletion = sentences.index("Retention deletes the whole file …0000.log.")
        assert re.search(r"retention\.\w+, but nothing is deleted yet", sentences[deletion - 1])


def test_a_crossing_is_not_told_for_longer_than_it_lasts():
    sim, _ = shop(144, pause_ms=1_000, value=b"tea", retention_ms=6_000)
    frames = frames_of(Segments(sim))
    ages_s = [it["time"] / 1e6 for it in frames if "crosses" in it["sentence"]]
    assert 4 < min(ages_s) < 6.1 < max(ages_s) < 14
    assert sentences_of(frames)[-2] == "More batches arrive, and still nothing is deleted."


@pytest.mark.parametrize("count", [3, 7])
def test_each_of_several_kills_is_drawn(count):
    sim, producer = shop(5, internal_segment_bytes=300)
    (broker,) = sim.broker_hosts()
    for _ in range(count):
        broker.kill()
        sim.run(2_000)
        broker.restart()
        for _ in range(3):
            producer.send("meals", b"tea").result()
    frames = frames_of(Segments(sim), every_ms=100)
    headings = groupby(words_in(frame)[0] for frame in frames)
    kills = [len(list(same)) for heading, same in headings if heading.endswith(": killed")]
    assert len(kills) == count and min(kills) >= 3
    assert count > 3 or sentences_of(frames).count("broker-1 is killed.") == count


def test_a_power_failure_without_a_restart_has_a_step():
    sim, _ = shop(8)
    sim.broker_hosts()[0].crash()
    frames = [it for it in frames_of(Segments(sim)) if it["sentence"] == "broker-1 loses power."]
    assert {words_in(frame)[0] for frame in frames} == {"meals-0 on broker-1: no power"}


def test_a_long_wait_is_not_told_as_an_arrival():
    sim, producer = shop(5, pause_ms=100, retention_ms=6_000)
    sim.run(12_000)
    producer.send("meals", b"tea").result()
    frames = frames_of(Segments(sim))
    told = [sentence.split(" by ")[0] for sentence in sentences_of(frames)]
    assert told[-3:-1] == ["The clock advances", "A batch arrives."]
    arriving = [bool(travellers_in(it)) for it in frames if it["sentence"] == "A batch arrives."]
    assert sum(arriving) >= len(arriving) / 2


def test_the_deletions_of_one_check_are_one_step():
    minute = 60_000
    sim = mk.Simulator(seed=3)
    broker = sim.broker(log_roll_ms=25 * minute, log_retention_ms=30 * minute)
    producer = sim.producer()
    for _ in range(12):
        sim.run(10 * minute)
        producer.send("meals", b"tea").result()
    broker.kill()
    sim.run(60 * minute)
    broker.restart()
    sim.run(10 * minute)
    assert sentences_of(frames_of(Segments(sim)))[-4:-1] == [
        "broker-1 is killed.",
        "broker-1 restarts, and checks the log for damage.",
        "Retention deletes 2 whole files.",
    ]


def test_a_torn_batch_is_named_if_no_whole_one_was_copied_before_it():
    sim, _ = shop(4, value=b"tea", flush_messages=3)
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    broker.restart()
    sentence = "The operating system copies a part of the batch at offset 3 to the disk."
    assert sentence in sentences_of(frames_of(Segments(sim)))


@pytest.mark.parametrize("width", [270, 300, 340, 810])
def test_a_box_has_the_same_label_in_the_replay_as_in_the_still_picture(width):
    sim, _ = shop(16, pause_ms=1_000, value=b"tea", segment_ms=3_500, retention_ms=6_000)
    *frames, still = frames_of(Segments(sim), width)
    labels = {it["text"] for frame in frames for it in texts_in(frame, r"\d+( · tea)?")}
    assert labels == {it["text"] for it in texts_in(still, r"\d+( · tea)?")}


@pytest.mark.parametrize("config", ["retention.bytes", "retention.ms"])
def test_a_log_that_is_far_below_its_limit_has_a_replay(config):
    sim = mk.Simulator(seed=1)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("t", configs={config: 1_000_000})])
    sim.producer().send("t", b"tea").result()
    assert "retention" not in str([it["sentence"] for it in frames_of(Segments(sim))])


def test_nothing_is_said_to_be_undeleted_after_a_deletion():
    configs = {"internal_segment_bytes": 300, "retention_ms": 60_000}
    sim, producer = shop(10, pause_ms=1_000, value=b"tea", **configs)
    sim.admin().alter_configs({("topic", "meals"): {"retention.ms": 3_000}})
    for _ in range(8):
        sim.run(1_000)
        producer.send("meals", b"tea").result()
    _, deletion, later = " ".join(sentences_of(frames_of(Segments(sim)))).partition("deletes")
    assert deletion and "crosses" in later and "nothing is deleted" not in later
