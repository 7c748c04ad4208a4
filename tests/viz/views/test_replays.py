"""The frames between the steps of a replay show what the trace says, under the right sentence."""

import re
from itertools import groupby
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.node import Request
from minikafka.viz import Batching, Election, Offsets
from minikafka.viz.shared.trace_index import api_of
from tests.viz.javascript import evaluated

from .frames import frames_of, seconds_of, texts_in
from .log_programs import kitchen
from .log_programs import shop as shop_with_meals
from .timed_runs import RandomStory, broker_down, shop

# --- the timing rule ---
TURNS = """({ steps, start }) => scheduleOf({ steps }, start, false).map(
  ([from, to, ms]) => [momentOf({ steps }, (from + to) / 2).sentence, from < to, Math.round(ms)],
)"""
SIX, FOUR = "one two three four five six", "seven eight nine ten"


def turns_of(*steps, start=0):
    """For each part of a replay: its sentence, whether the picture moves, and its milliseconds."""
    return [tuple(it) for it in evaluated("offsets", TURNS, steps=steps, start=start) if it[2]]


def test_a_movement_lasts_as_long_as_its_sentence_takes_to_read():
    early = {"isEarly": True}
    steps = {}, {"ms": 100, **early}, {"ms": 400, "sentence": SIX, **early}, {"sentence": "end"}
    moves = [(SIX, True, 500), (SIX, True, 2_000), (SIX, False, 500), (SIX, True, 900)]
    assert turns_of(*steps) == moves
    assert turns_of(*steps, start=1.5) == [(SIX, True, 1_000), *moves[2:]]


def test_a_view_without_early_steps_waits_and_then_moves_at_its_own_pace():
    steps = {"sentence": SIX}, {"sentence": FOUR, "ms": 400}, {"sentence": "end"}
    turns = [(SIX, False, 2_600), (SIX, True, 400), (FOUR, False, 1_100), (FOUR, True, 900)]
    assert turns_of(*steps) == turns


# --- Offsets ---
def random_orders(seed):
    """A run, its values in the order of writing, and the partition and offset of each read."""
    random, sim = Random(seed), mk.Simulator(seed)
    count = random.randint(1, 3)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders", count)])
    till = sim.producer(client_id="till")
    cook = sim.consumer(
        client_id="cook",
        group_id="g",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        max_poll_records=3,
    )
    cook.assign([("orders", index) for index in range(count)])
    sent, reads = [], []
    for act in ["send", "send", *random.choices(["send", "send", "poll", "commit"], k=12)]:
        if act == "send" and len(sent) < 12:
            for _ in range(random.randint(1, 3)):
                key = random.choice([b"ann", b"bob", b"kim", b"eve"])
                sent.append(till.send("orders", b"r%d" % len(sent), key=key))
            till.flush()
        elif act == "poll":
            reads += [(each.partition, each.offset) for each in cook.poll(700)]
        elif act == "commit":
            cook.commit()
    values = {(it.result().partition, it.result().offset): f"r{n}" for n, it in enumerate(sent)}
    appends = [each.what for each in sim.trace.of("append") if each.what["topic"] == "orders"]
    written = [
        values[each["partition"], offset]
        for each in appends
        for offset in range(each["base_offset"], each["last_offset"] + 1)
    ]
    return sim, written, reads


def pointers_in(frame):
    """For each label of a reader: its lane's name, its offset, and the offsets above its pointer.

    There are two of those only at the border between two cells.
    """
    lanes = texts_in(frame, r"orders(-\d)?")
    for label in texts_in(frame, r"cook reads \d+ next.*"):
        lane = max((it for it in lanes if it["y"] < label["y"]), key=lambda it: it["y"])
        lines = [it for it in frame["shapes"] if it["tag"] == "line" and it["y1"] == label["y"]]
        (x,) = {it["x1"] for it in lines}
        numbers = [it for it in texts_in(frame, r"\d+") if 0 < lane["y"] - it["y"] < 40]
        least = min(abs(it["x"] - x) for it in numbers)
        nearest = [int(it["text"]) for it in numbers if abs(it["x"] - x) < least + 0.25]
        yield lane["text"], int(label["text"].split()[2]), nearest


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 8))]
)
def test_records_move_one_at_a_time_in_the_order_of_the_trace(seed):
    sim, written, reads = random_orders(seed)
    view = Offsets(sim)
    frames = frames_of(view, every_ms=70 if seed else 200)

    def places(frame):
        """The records in the logs and on their way there. The rows of the order come last."""
        bottom = min((it["y"] - 12 for it in texts_in(frame, "sent")), default=frame["height"])
        return {
            (it["text"], it["x"], it["y"]) for it in texts_in(frame, r"r\d+") if it["y"] < bottom
        }

    cells, arrived, got, positions = places(frames[-1]), [], [], {}
    for frame in frames:
        assert len(places(frame) - cells) <= 1, frame["sentence"]
        new = {value for value, *_ in places(frame) & cells} - {*arrived}
        assert len(new) <= 1
        arrived += new
        for lane, offset, pointed in pointers_in(frame):
            assert offset in pointed, frame["sentence"]
            index = int(lane.partition("-")[2] or 0)
            got += [(index, each) for each in range(positions.get(index, 0), offset)]
            positions[index] = offset
    assert arrived == written and got == reads


@pytest.mark.slow
def test_each_record_starts_at_the_producer_and_the_rows_of_the_order_fill():
    sim, till = shop_with_meals(0, 2)
    for number in range(4):
        till.send("meals", b"r%d" % number, partition=number % 2).result()
    cook = sim.consumer(client_id="cook", auto_offset_reset="earliest")
    cook.assign(cook.partitions_for("meals"))
    cook.poll(1_000)
    starts, rows = {}, []
    for frame in frames_of(Offsets(sim), every_ms=50):
        records = texts_in(frame, r"r\d")
        heights = [label["y"] + 1 for label in texts_in(frame, "sent|cook got")]
        rows.append(
            ["".join(sorted(it["text"][1] for it in records if it["y"] == y)) for y in heights]
        )
        for each in [it for it in records if it["y"] not in heights]:
            starts.setdefault(each["text"], (each["x"], each["y"], texts_in(frame, "till")))
    ((x, _, (producer,)), *others) = starts.values()
    assert others == [starts["r0"]] * 3 and producer["x"] == x
    assert [" ".join(row) for row, _ in groupby(rows)] == [
        *[" ", "0 ", "01 ", "012 ", "0123 "],
        *["0123 0", "0123 02", "0123 012", "0123 0123"],
    ]


@pytest.mark.slow
@pytest.mark.parametrize("per_flush", [400, 4])
def test_the_bars_of_a_large_run_grow(per_flush):
    sim, till = shop_with_meals(0, 3)
    for number in range(400):
        till.send("meals", b"tea", partition=number % 3)
        if number % per_flush == 0:
            till.flush()
    till.flush()
    frames = frames_of(Offsets(sim))
    sizes = [
        sum(int(it["text"].split()[0]) for it in texts_in(each, r"\d+ records?")) for each in frames
    ]
    assert sizes == sorted(sizes) and len({*sizes}) > 8 and (sizes[0], sizes[-1]) == (0, 400)


@pytest.mark.slow
def test_a_start_between_two_writes_and_a_handover_have_their_steps():
    sim, till = shop_with_meals(2)
    for name in "AB":
        with sim.consumer(client_id=name, group_id="g", auto_offset_reset="earliest") as member:
            member.assign([("meals", 0)])
            member.position(("meals", 0))
            if name == "A":
                till.send("meals", b"jam").result()
                member.poll(1_000)
    said = [step["sentence"] for step in Offsets(sim).film["steps"]]
    assert said[1:4] == ["till wrote 2 records.", "A began at offset 0.", "till wrote “jam”."]
    assert said.index("A stopped reading.") + 1 == said.index("B began at offset 3.")


@pytest.mark.slow
def test_a_member_that_gives_up_one_of_its_partitions_has_not_stopped():
    said = [step["sentence"] for step in Offsets(kitchen("join")).film["steps"]]
    assert "Cy" in str(said) and "stopped" not in str(said)


@pytest.mark.slow
def test_a_repeated_round_shows_each_transaction_open_until_its_marker_arrives():
    sim, _ = shop_with_meals(0)
    till = sim.producer(client_id="till", transactional_id="t")
    till.init_transactions()
    for number in range(6):
        with till.transaction():
            till.send("meals", b"r%d" % number).result()
        sim.run(100)
    frames = frames_of(Offsets(sim), every_ms=100)
    dashes = [[it.get("stroke-dasharray") for it in frame["shapes"]] for frame in frames]
    states = ["4 3" in each for each in dashes]  # the outline of an open transaction's record
    assert seconds_of(frames, "steps") and sum(is_open for is_open, _ in groupby(states)) == 6


# --- Batching ---
@pytest.mark.slow
def test_batches_that_only_share_a_request_are_not_counted_with_its_reason():
    frames = frames_of(Batching(shop(18, 4, partitions=3, linger_ms=20)))
    counted = {frame["sentence"] for frame in frames if "more batches" in frame["sentence"]}
    assert counted and all(sentence.endswith("more batches leave.") for sentence in counted)


@pytest.mark.slow
def test_records_that_are_sent_in_one_go_gather_one_at_a_time():
    frames = frames_of(Batching(shop(5, 0)))
    counts = [sum(it.get("r") == 3.5 for it in frame["shapes"]) for frame in frames]
    assert [count for count, _ in groupby(counts)] == [1, 2, 3, 4, 5]


@pytest.mark.slow
@pytest.mark.parametrize("gap_ms", [1, 3, 7, 30])
def test_a_batch_leaves_for_the_reason_that_the_sentence_gives(gap_ms):
    sim = shop(12, gap_ms, linger_ms=20, batch_size=130)
    frames = frames_of(Batching(sim), every_ms=100)
    said = {"full": "full", "linger": "linger.ms", "flush": "flush"}
    for closed in sim.trace.of("batch_closed"):
        sentence = next(it["sentence"] for it in frames if it["time"] > closed.time)
        assert said[closed.what["reason"]] in sentence or sentence.endswith("batches leave.")
    opened = [each.time for each in sim.trace.of("batch_opened")]
    timers = [(it, *texts_in(it, r"linger.ms: .* left")) for it in frames]
    running = [timer for timer in timers if len(timer) == 2]
    for frame, label in running:
        since = max(time for time in opened if time <= frame["time"])
        left_ms = 20 - (frame["time"] - since) / 1_000
        assert float(label["text"].split()[1]) == pytest.approx(left_ms, abs=0.51)
    assert len(running) > len(frames) / 3


@pytest.mark.slow
def test_an_outage_gets_more_time_than_the_batch_before_it():
    frames = frames_of(Batching(broker_down(restarts=True)))
    assert seconds_of(frames, frames[0]["sentence"]) <= 3
    for sentence, timer in (
        ("no leader is reachable", "waits for a leader"),
        ("blocks", "send() waits"),
    ):
        own = [frame for frame in frames[:-1] if sentence in frame["sentence"]]
        labels = {it["text"] for frame in own for it in texts_in(frame, f"{re.escape(timer)}: .*")}
        assert seconds_of(frames, sentence) >= 6 and len(labels) > 10


@pytest.mark.slow
def test_the_wait_for_a_leader_does_not_count_the_time_of_lingering():
    sim = mk.Simulator(seed=4)
    broker, producer = sim.broker(), sim.producer(linger_ms=100)
    producer.send("orders", b"tea").result()
    broker.kill()
    ready = sim.now + 100_000
    producer.send("orders", b"pie")
    sim.run(600)
    errors_ms = [
        float(label["text"].split()[-2]) - (frame["time"] - ready) / 1_000
        for frame in frames_of(Batching(sim))
        for label in texts_in(frame, "waits for a leader: .*")
    ]
    assert len(errors_ms) > 5 and max(map(abs, errors_ms)) < 1


@pytest.mark.slow
def test_a_long_wait_for_an_acknowledgement_plays_under_its_own_sentence():
    sim = mk.Simulator(seed=4)
    broker, producer = sim.broker(), sim.producer()
    producer.send("orders", b"tea").result()
    broker.pause()
    sim.call_later(2_000, broker.resume)
    producer.send("orders", b"pie").result()
    times = [
        it["time"] for it in frames_of(Batching(sim)) if "A request waits 2 s" in it["sentence"]
    ]
    assert max(times) - min(times) > 1_900_000 and len(times) >= 24


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_batches_leave_in_the_order_of_the_trace(seed):
    view = Batching(RandomStory(seed, is_tiny=seed % 2).sim)
    lefts = [attempt["left"] for batch in view.scene["batches"] for attempt in batch["tries"]]
    frames = frames_of(view, width=(264, 810)[seed < 4], every_ms=400)
    assert [it["time"] for it in frames] == sorted(it["time"] for it in frames)
    for frame in frames:
        arrows = [
            it for it in frame["shapes"] if it.get("stroke-width") == 1.3 and it["y1"] != it["y2"]
        ]
        assert len(arrows) == sum(left + 0.25 < frame["time"] for left in lefts)


# --- Election ---
def messages_in(sim):
    """Each request for a vote and each answer that has arrived: its times, its way, its word."""
    for delivered in sim.trace.of("delivered"):
        if api_of(delivered.what) == "Vote":
            sent = sim.trace.events[delivered.cause]
            (entry,) = sent.what.body.topics[0].partitions
            if isinstance(sent.what, Request):
                colour = "rule"
            else:
                colour = "commit" if entry.vote_granted else "ink"
            yield sent.time, delivered.time, (sent.node, delivered.node), colour


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_messages_that_are_in_flight_together_are_drawn_together(seed):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    sim.cluster(1, controllers=(3, 5)[seed % 2])
    leader = sim.active_controller()
    sim.run(2_000)
    leader.kill()
    sim.run(8_000)
    messages, most = list(messages_in(sim)), 0
    *frames, last = frames_of(Election(sim), every_ms=300)
    for frame in (each for each in frames if each["sentence"] != last["sentence"]):
        flying = {
            way: colour for sent, end, way, colour in sorted(messages) if sent < frame["time"] < end
        }
        lines = [
            it for it in frame["shapes"] if it["tag"] == "line" and it.get("stroke-width") == 2
        ]
        for colour in flying.values():
            assert sum(it["stroke"] == colour for it in lines) >= [*flying.values()].count(colour)
        if "says no" in frame["sentence"] and "commit" in flying.values():
            assert re.search("yes|would vote|votes", frame["sentence"])
        most = max(most, len(flying))
    assert most >= 1 + seed % 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "latency_us", "cluster"),
    [(0, 10_000, {"brokers": 3}), (5, 5_000, {"brokers": 1, "controllers": 5})],
)
def test_the_wait_and_the_vote_that_end_a_split_vote_get_their_time(seed, latency_us, cluster):
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=latency_us))
    sim.cluster(**cluster)
    leader = sim.active_controller()
    sim.run(2_000)
    leader.kill()
    sim.run(8_000)
    frames = frames_of(Election(sim))
    assert "Nobody won term 2" in frames[-1]["sentence"]
    assert seconds_of(frames, "Each candidate waits for a random time") >= 5
    assert seconds_of(frames, "term 3") >= 6
