"""The frames between the steps of a replay of Fetching show what the trace says."""

import re
from collections import Counter
from itertools import groupby, pairwise
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import records_of
from minikafka.viz import Fetching
from minikafka.wire.topics import partitions_of

from .frames import frames_of, texts_in
from .helpers import steps_of
from .test_fetching import failover
from .timed_runs import RandomStory, billing, messages, shop

pytestmark = pytest.mark.slow
EVERY_MS = 100


def dots_in(frame, colour):
    """The records that are drawn as small dots of this colour."""
    circles = [shape for shape in frame["shapes"] if shape["tag"] == "circle"]
    return [dot for dot in circles if dot["r"] == 3.5 and dot["fill"] == colour]


def row_of(frame, name):
    return texts_in(frame, name)[0]["y"]


def bars_in(frame):
    rects = [shape for shape in frame["shapes"] if shape["tag"] == "rect"]
    low = [bar for bar in rects if bar.get("fill") == "write"]
    high = [bar for bar in rects if bar.get("fill") == "write-soft" and bar.get("rx") == 2]
    return [bar for bar in low + high if bar["y"] > row_of(frame, "records")]


def sentences_of(frames):
    return [sentence for sentence, _ in groupby(frame["sentence"] for frame in frames)]


def labels_in(frame, pattern):
    return [shape["text"] for shape in texts_in(frame, pattern)]


def random_shop(seed):
    random = Random(seed)
    return billing(
        old=random.choice([0, 2, 6]),
        new=random.choice([1, 3, 5]),
        work_ms=random.choice([0, 15, 80]),
        polls=random.choice([2, 5, 8]),
        fetch_min_bytes=random.choice([1, 1, 140]),
        fetch_max_wait_ms=random.choice([50, 200]),
        max_poll_records=random.choice([1, 2, 500]),
        max_partition_fetch_bytes=random.choice([50, 160, 10_000]),
    )


def drained(count, partitions=1, per_batch=1, work_ms=10, **configs):
    """A consumer reads a backlog. Returns the run, and how many records each poll has returned."""
    sim = mk.Simulator(seed=5)
    sim.broker(num_partitions=partitions)
    producer = sim.producer()
    for number in range(count):
        producer.send("orders", b"tea", partition=number % partitions)
        if (number + 1) % per_batch == 0:
            producer.flush()
    consumer = sim.consumer(auto_offset_reset="earliest", **configs)
    consumer.assign([("orders", index) for index in range(partitions)])
    taken = []
    while records := consumer.poll(300):
        taken.append(len(records))
        sim.run(work_ms)
    return sim, taken


def outlines_in(frame):
    return [shape for shape in frame["shapes"] if shape.get("stroke-dasharray") == "3 2"]


def responses_in(sim):
    """When the broker has sent each fetch response, with the number of its records."""
    for event in messages(sim.trace, "sent", "FetchResponse"):
        results = partitions_of(event.what.body).values()
        yield event.time, sum(len(records_of(result.records)) for result in results)


@pytest.mark.sample(every=9)
@pytest.mark.parametrize("seed", range(12))
def test_records_enter_and_return_in_the_order_of_the_trace(seed):
    sim = random_shop(seed)
    view = Fetching(sim)
    frames = frames_of(view, every_ms=EVERY_MS)
    appends = [event.time for event in sim.trace.of("append") if event.what["topic"] == "orders"]
    responses = list(responses_in(sim))
    assert (len(frames) - 1) * EVERY_MS <= 30_000
    for before, frame in pairwise(frames):
        time = frame["time"]
        assert before["time"] <= time and len(bars_in(before)) <= len(bars_in(frame))
        returned = sum(count for sent, count in responses if sent + 1 <= time)
        assert returned <= len(bars_in(frame)) <= sum(append < time for append in appends)
        on_the_way = [
            dot for dot in dots_in(frame, "write") if dot["cy"] > row_of(frame, "records")
        ]
        assert len(on_the_way) <= 1


@pytest.mark.sample(every=9)
@pytest.mark.parametrize("seed", range(12))
def test_the_dots_in_the_consumer_are_the_records_that_poll_has_not_returned(seed):
    sim = random_shop(seed)
    frames = frames_of(Fetching(sim), every_ms=EVERY_MS)
    if not texts_in(frames[0], "its memory"):
        return
    polls = [read.time_us for read in account_of(sim.trace).reads.all if read.is_polled]
    responses = list(responses_in(sim))
    for frame in frames[:-1]:
        time = frame["time"]
        if any(0 <= time - event <= 1 for event in [*polls, *dict(responses)]):
            continue
        fetched = sum(count for sent, count in responses if sent < time)
        held = fetched - sum(poll < time for poll in polls)
        assert len(dots_in(frame, "read")) == held or time > frames[-1]["time"] - 1


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("width", [300, 810])
@pytest.mark.parametrize("seed", range(12))
def test_each_sentence_about_a_wait_is_true_in_all_its_frames(seed, width):
    view = Fetching(RandomStory(seed, seed % 2).sim if width == 300 else random_shop(seed))
    if view.missing:
        return
    scene = view.scene
    steps_of(view, width)
    for frame in frames_of(view, width):
        time, sentence = frame["time"], frame["sentence"]
        begun = [fetch for fetch in scene["fetches"] if fetch["since"] < time]
        if not begun or "so it waits" not in sentence or time > (begun[-1]["until"] or time):
            continue
        size = sum(bar["size"] for bar in begun[-1]["bars"] if bar["time"] < time)
        assert size < (scene["least"] if "too few bytes" in sentence else 1), sentence
        for label in labels_in(frame, r"fetch\.max\.wait\.ms: [\d.]+ ms left"):
            left_ms = (begun[-1]["since"] + scene["wait"] - time) / 1_000
            assert float(label.split()[1]) == pytest.approx(left_ms, abs=0.51)


def test_no_sentence_of_the_story_quotes_the_bytes_of_a_fetch_that_still_fills():
    frames = frames_of(Fetching())
    waiting = [frame for frame in frames if "too few bytes" in frame["sentence"]]
    assert {len(bars_in(frame)) for frame in waiting} >= {0, 1, 2, 3}
    assert not any(re.search(r"\d+ bytes", sentence) for sentence in sentences_of(frames))
    assert any("fetch.max.wait.ms is over" in each for each in sentences_of(frames))


def test_records_go_from_the_log_through_the_fetch_and_the_memory_to_the_program():
    frames = frames_of(Fetching(billing(6, work_ms=10, max_poll_records=2)), every_ms=EVERY_MS)
    log, broker, memory = (row_of(frames[0], row) for row in ("records", "broker-1", "its memory"))

    def place_of(frame):
        read = [dot["cy"] for dot in dots_in(frame, "read")]
        if any(log < dot["cy"] < broker for dot in dots_in(frame, "write")):
            return "into the fetch"
        if any(y > memory for y in read):
            return "to the program"
        return "to the memory" if len(read) == 6 and broker < max(read) < memory - 30 else ""

    places = [place for place, _ in groupby(filter(None, map(place_of, frames)))]
    assert places == ["into the fetch", "to the memory", "to the program"]
    waiting = [frame for frame in frames if "until poll() takes 2" in frame["sentence"]]
    assert len(waiting) * EVERY_MS >= 4_000 and len(dots_in(waiting[5], "read")) == 4


@pytest.mark.parametrize("setting", ["max_partition_fetch_bytes", "fetch_max_bytes"])
def test_the_batch_that_stays_behind_would_cross_the_line_of_the_limit(setting):
    first, *_, last = frames_of(Fetching(billing(8, **{setting: 250})))
    (line,) = [shape for shape in last["shapes"] if shape.get("stroke") == "rule"]
    outlines = outlines_in(last)
    assert row_of(last, "limit: 250 B") == pytest.approx(line["y1"], abs=5)
    assert all(bar["y"] >= line["y1"] for bar in bars_in(last))
    lowest = [next(boxes) for _, boxes in groupby(outlines, lambda box: box["x"])]
    assert [box["y"] < line["y1"] < box["y"] + box["height"] for box in lowest] == [True, True]
    assert labels_in(last, r"\d+ stay.*") == ["5 stay in the log", "2 stay in the log"]
    assert len(dots_in(first, "write")) == len(dots_in(last, "edge")) == 8
    assert not labels_in(first, r"\d+ stay.*")


def test_a_batch_above_the_limit_comes_whole():
    frames = frames_of(Fetching(billing(2, max_partition_fetch_bytes=50)))
    assert frames[0]["sentence"].startswith("The first batch exceeds the byte limit, but comes")
    assert labels_in(frames[-1], r"limit.*|\d stay.*") == ["1 stays in the log", "limit: 50 B"]


def test_a_limit_for_each_of_several_partitions_has_no_line():
    sim = shop(40, 6, partitions=2)
    consumer = sim.consumer(auto_offset_reset="earliest", max_partition_fetch_bytes=200)
    consumer.assign([("orders", 0), ("orders", 1)])
    while consumer.poll(100):
        pass
    view = Fetching(sim)
    fetched = 0
    for fetch in view.scene["fetches"]:
        fetched += fetch["records"]
        if rest := fetch["left_behind"]:
            assert rest["count"] == 40 - fetched or rest["has_more"]
    last = frames_of(view)[-1]
    assert labels_in(last, r"\d+\+? stay.*") and labels_in(last, "per partition")
    assert not any(shape.get("stroke") == "rule" for shape in last["shapes"])


@pytest.mark.parametrize("width", [300, 810])
def test_each_partition_leaves_a_batch_behind_at_its_own_limit(width):
    sim, _ = drained(9, partitions=3, max_partition_fetch_bytes=150)
    frames = frames_of(Fetching(sim), width)
    told = [frame for frame in frames if "a partition's byte limit" in frame["sentence"]]
    assert all(labels_in(it, "limit.*|per .*") == ["limit: 150 B", "per partition"] for it in told)
    assert len(outlines_in(told[-1])) == 3
    assert labels_in(told[-1], r"\d+ stay.*") == ["3 stay in the log"]


@pytest.mark.parametrize("width", [300, 810])
def test_a_limit_that_keeps_out_whole_partitions_is_recognised(width):
    sim, _ = drained(9, partitions=3, fetch_max_bytes=250)
    view = Fetching(sim)
    first, *_, last = frames_of(view, width)
    assert "More batches would exceed the byte limit" in first["sentence"]
    assert "2 reached the byte limit" in last["sentence"]
    assert "fetch.max.bytes = 250" in view.settings
    assert labels_in(last, "limit: 250 B") and labels_in(last, "6 stay( in the log)?")


def test_both_limits_are_named():
    sim, _ = drained(12, partitions=3, max_partition_fetch_bytes=150, fetch_max_bytes=300)
    labels = labels_in(frames_of(Fetching(sim))[-1], "limit.*|per .*")
    assert labels == ["limit: 300 B", "limit: 150 B", "per partition"]


def test_the_records_of_a_fetch_are_not_called_those_of_the_log():
    sim = shop(3)
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("orders", 0)])
    consumer.poll(300)
    sentence = frames_of(Fetching(sim))[0]["sentence"]
    assert sentence == "The fetch finds enough bytes, and returns 3 records at once."


@pytest.mark.sample(every=9)
@pytest.mark.parametrize("seed", range(24))
def test_the_polls_and_the_limits_are_those_of_the_program(seed):
    random = Random(seed)
    count, partitions = random.choice([5, 9, 12]), random.choice([1, 2, 3])
    sim, taken = drained(
        count,
        partitions,
        work_ms=random.choice([0, 10]),
        max_poll_records=random.choice([1, 2, 4, 500]),
        fetch_max_bytes=random.choice([50, 250, 10_000]),
        max_partition_fetch_bytes=random.choice([50, 150, 10_000]),
    )
    view = Fetching(sim)
    fetches = view.scene["fetches"]
    polls = Counter()
    for poll in (poll for fetch in fetches for poll in fetch["polls"] or []):
        polls[poll["number"]] += poll["count"]
    assert [polls[number] for number in sorted(polls)] == taken
    rest = fetches[0]["left_behind"] or {"count": 0}
    assert fetches[0]["records"] + rest["count"] == count
    assert len(frames_of(view, random.choice([300, 810]))) * 250 <= 30_000


@pytest.mark.parametrize(
    ("count", "configs", "label"),
    [
        (6, {"max_poll_records": 2}, "takes 2 + 2 + 2"),
        (6, {"max_poll_records": 4, "partitions": 3}, "takes 4 + 2"),
        (5, {"max_poll_records": 2}, "takes 2 + 2 + 1"),
        (1_200, {"per_batch": 100}, "takes 500 + 500 + 200"),
    ],
)
def test_polls_without_a_pause_take_their_records_from_the_memory_in_turn(count, configs, label):
    sim, taken = drained(count, work_ms=0, **configs)
    frames = frames_of(Fetching(sim), every_ms=EVERY_MS)
    memory = row_of(frames[0], "its memory")
    labels = [text for text, _ in groupby(it for f in frames for it in labels_in(f, "takes.*"))]
    assert len(labels) == len(taken) and labels[-1] == label
    assert f"poll() takes {taken[0]} records, and leaves the rest in memory." in sentences_of(
        frames
    )
    assert count > 8 or any(dot["cy"] > memory for it in frames for dot in dots_in(it, "read"))


def test_the_records_of_two_fetches_make_one_pile_in_the_memory():
    """A consumer keeps one fetch for each broker, unless a partition is paused."""
    sim = mk.Simulator(seed=5)
    sim.broker(num_partitions=2)
    producer, consumer = sim.producer(), sim.consumer(auto_offset_reset="earliest")
    producer.send("orders", b"tea", partition=0).result()
    consumer.assign([("orders", 0), ("orders", 1)])
    consumer.poll(300)
    for partition, then in enumerate([consumer.pause, consumer.resume]):
        producer.send("orders", b"tea", partition=partition).result()
        sim.run(10)
        then(("orders", 0))
        assert len(consumer.poll(0)) == 2 * partition
    frames = frames_of(Fetching(sim))
    assert {"2 wait for poll()", "takes 2"} <= {*labels_in(frames[-1], ".*")}
    said = " ".join(sentences_of(frames))
    assert "records of several fetches wait" in said and "The record waits" not in said


@pytest.mark.parametrize("width", [300, 810])
def test_a_large_backlog_is_drawn_with_what_stays_behind(width):
    sim, _ = drained(2_000, per_batch=5, max_partition_fetch_bytes=4_000)
    frames = frames_of(Fetching(sim), width, every_ms=1_000)
    log = row_of(frames[0], "records")

    def width_in_log(frame, colour):
        cells = [it for it in frame["shapes"] if it["tag"] == "rect" and it["y"] < log]
        return sum(cell["width"] for cell in cells if cell["fill"] == colour)

    waiting = [width_in_log(frame, "write") for frame in frames]
    assert waiting == sorted(waiting, reverse=True) and waiting[0] > width / 6 and not waiting[-1]
    told = [frame for frame in frames if "stays behind" in frame["sentence"]][-1]
    assert sum(outline["height"] for outline in outlines_in(told)) >= 20
    assert labels_in(told, r"1,\d+ stay in the log")


def test_a_batch_that_is_fetched_twice_is_in_the_log_once():
    sim = billing(3, polls=0)
    consumer = sim.consumer(client_id="audit")
    consumer.assign([("orders", 0)])
    for _ in range(2):
        consumer.seek(("orders", 0), 0)
        consumer.poll(1_000)
    last = frames_of(Fetching(sim, client="audit"))[-1]
    assert len(bars_in(last)) == 6 and len(dots_in(last, "edge")) == 3


def test_repeated_fetches_are_told_once():
    *told, _ = sentences_of(frames_of(Fetching(billing(new=6, polls=6))))
    assert told == [
        "The fetch finds nothing to read, so it waits.",
        "A record arrives, so the fetch returns at once.",
        "5 more fetches wait and return, each with 1 record.",
    ]


def test_a_much_longer_wait_gets_the_most_time():
    sim = billing(polls=0)
    producer = sim.producer(linger_ms=0)
    consumer = sim.consumer(client_id="audit", fetch_min_bytes=100)
    consumer.assign([("orders", 0)])
    for ms in (*range(30, 65, 5), 300):
        sim.call_later(ms, lambda: producer.send("orders", b"tea"))
    for _ in range(4):
        consumer.poll(1_000)
    frames = frames_of(Fetching(sim, client="audit"))
    stretches = [[*same] for _, same in groupby(frame["sentence"] for frame in frames)]
    assert (
        max(stretches, key=len)[0] == "The next fetch has too few bytes, so it waits much longer."
    )


def test_a_second_outage_does_not_play_under_the_end_of_the_first():
    sim = shop(1)
    (broker,) = sim.broker_hosts()
    consumer = sim.consumer(fetch_max_wait_ms=100)
    consumer.assign([("orders", 0)])
    for act in (broker.pause, broker.resume) * 2:
        consumer.poll(400)
        act()
    consumer.poll(400)
    view = Fetching(sim)
    second = view.scene["outages"][1]
    during = [it for it in frames_of(view) if second["since"] < it["time"] < second["until"]]
    assert during and all("More trouble follows." in frame["sentence"] for frame in during)


@pytest.mark.parametrize("fault", ["kill", "pause", "cut", "reassign"])
def test_a_trouble_is_drawn_as_long_as_it_is_told_and_not_before(fault):
    frames = frames_of(Fetching(failover(fault)))
    assert len(frames) * 250 <= 30_000
    pairs = [("now fetches from broker-2", ".*→ broker-2"), ("is down", "(.* is )?down")]
    for words, label in pairs:
        told = [number for number, frame in enumerate(frames[:-1]) if words in frame["sentence"]]
        drawn = [number for number, frame in enumerate(frames) if texts_in(frame, label)]
        assert set(told[1:]) <= set(drawn) and (not told or drawn[0] >= told[0])
