"""The frames of the replays of `Offsets`."""

from itertools import groupby
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Offsets

from .frames import frames_of, seconds_of, texts_in
from .log_programs import kitchen
from .log_programs import shop as shop_with_meals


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


@pytest.mark.sample(every=5)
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
