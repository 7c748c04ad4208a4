"""The frames between the steps of a replay of Groups show what the trace says, in its order."""

import re
from functools import cache
from itertools import combinations, groupby, pairwise
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Groups
from tests.viz.javascript import evaluated

from .frames import frames_of, seconds_of, texts_in
from .log_programs import PROTOCOLS, Cook, kitchen, shop

pytestmark = pytest.mark.slow
EVERY_MS = 100
LONGEST_S = 30.25  # with the last frame


def replay_of(view, width=810):
    return frames_of(view, width, EVERY_MS)


def under(frames, words):
    return [frame for frame in frames if words in frame["sentence"] and frame is not frames[-1]]


def told_in(view):
    """The steps whose sentences the director has kept."""
    told = """state => filmOf(state).steps.filter(it => it.sentence).map(
      ({ sentence, kind, time }) => ({ sentence, kind, time }))"""
    return evaluated("groups", told, **view._shown)


def sentences_of(view):
    return [step["sentence"] for step in told_in(view)[:-1]]


def changes_of(values):
    return [value for value, _ in groupby(values)]


def dots_in(frame):
    """The heads of the lines and trails that move."""
    return [it for it in frame["shapes"] if it["tag"] == "circle" and "stroke" not in it]


def arcs_in(frame):
    return [it["d"] for it in frame["shapes"] if " A " in it.get("d", "")]


def cells_in(frame, lane):
    """The cells of a log in a wide picture. Half of a cell that was read twice is not one."""
    y = texts_in(frame, f"meals-{lane}")[0]["y"] - 4
    right = texts_in(frame, "group [a-z]+")[0]["x"]
    boxes = [it for it in frame["shapes"] if it["tag"] == "rect" and it["x"] < right]
    on_lane = [it for it in boxes if abs(it["y"] + it["height"] / 2 - y) < 0.3]
    return [it for it in on_lane if it["fill"] != "none"]


def flags_in(frame):
    posts = [it for it in frame["shapes"] if it["tag"] == "line" and it.get("stroke-width") == 2]
    return {round((it["y1"] + it["y2"]) / 2 + 4): it["x1"] for it in posts}


def selling(partitions, gap_ms, seed=3, most=1_000, **configs):
    async def sell(app):
        producer = app.producer()
        for number in range(most):
            await producer.send("meals", b"r%d" % number, partition=number % partitions)
            await app.sleep(gap_ms)

    sim = mk.Simulator(seed)
    sim.broker(**configs)
    sim.admin().create_topics([mk.NewTopic("meals", partitions)])
    sim.process(sell, "till")
    return sim


@cache
def random_group(seed):
    random = Random(seed)
    sim = selling(random.randint(1, 4), random.choice([1_500, 3_000]), seed, most=18)
    protocol = random.choice([*PROTOCOLS])
    acts = ["join", "kill", "leave", "slow", "pause", "restart"]
    living = []
    for number, act in enumerate(["join", "join", *random.choices(acts, k=random.randint(1, 5))]):
        cook = random.choice(living) if living else None
        if act == "join" or not cook:
            living.append(Cook(sim, f"c{number}", protocol, max_poll_interval_ms=7_000))
            living[-1].commits = random.random() < 0.7
        elif act == "pause":
            cook.process.pause()
            sim.run(random.choice([2_000, 9_000]))
            cook.process.resume()
        elif act == "restart":
            cook.process.kill()
            cook.process.restart()
        else:
            living.remove(cook)
            cook.runs = act != "leave"
            cook.sleep_ms = 100_000 * (act == "slow")
            if act == "kill":
                cook.process.kill()
        sim.run(random.choice([500, 4_000, 12_000]) if number else 8_000)
    return sim, Groups(sim)


SEEDS = [*range(4), *(pytest.param(seed, marks=pytest.mark.release) for seed in range(4, 12))]


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("seed", SEEDS)
def test_the_logs_follow_the_clock_and_each_label_agrees_with_its_flag(seed):
    sim, view = random_group(seed)
    frames = replay_of(view)
    times = [frame["time"] for frame in frames]
    assert times == sorted(times) and len(frames) * EVERY_MS <= LONGEST_S * 1_000
    points = [point["time"] for step in view.film["steps"] for point in step["way"]]
    appends = [it for it in sim.trace.of("append") if it.what["topic"] == "meals"]
    for frame in frames:
        # A record is shown on the way to the first point at which it exists.
        last = max(time for time in [0, *points] if time < frame["time"] or not time)
        coming = min(time for time in [*points, sim.now + 1] if time > frame["time"])
        for lane in range(len(view.film["lanes"])):
            if not texts_in(frame, f"meals-{lane}")[1:]:
                continue
            cells = cells_in(frame, lane)
            own = [it.time for it in appends if it.what["partition"] == lane]
            assert sum(it < last for it in own) <= len(cells) <= sum(it <= coming for it in own)
            check_flag(frame, lane, cells)


def check_flag(frame, lane, cells):
    y = round(texts_in(frame, f"meals-{lane}")[0]["y"])
    flag = next((x for at, x in flags_in(frame).items() if abs(at - y) <= 1), None)
    if flag is None or len(cells) < 2:
        return
    offset = (flag - cells[0]["x"]) / (cells[1]["x"] - cells[0]["x"])
    assert all(cell["fill"] != "surface" for cell in cells[: int(offset + 0.8)])
    pitch = cells[1]["x"] - cells[0]["x"]
    written = len(cells) - 1 + min(1, (cells[-1]["width"] + 4) / pitch)
    for label in texts_in(frame, r"group lag \d+"):
        if abs(label["y"] - y) <= 1:  # a growing record counts when half of it is there
            counts = {round(written + error) for error in (-4 / pitch, 0.05)}
            flags = {round(offset + error) for error in (-0.1, 0.1)}
            assert int(label["text"][10:]) in {count - at for count in counts for at in flags}
    for label in texts_in(frame, r"committed \d+") if lane == 0 else ():
        assert int(label["text"].split()[-1]) == pytest.approx(offset, abs=0.6)


LABELS = """({ frames }) => frames.map(labels => labels.map(({ text, x, y, ...look }) => {
  const size = look["font-size"], wide = textWidth(text, size, look["font-weight"]);
  const left = x - wide * ({ middle: 0.5, end: 1 }[look["text-anchor"]] ?? 0);
  return [text, left, y - 0.75 * size, left + wide, y + 0.15 * size];
}))"""


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("width", [300, 810])
@pytest.mark.parametrize("seed", SEEDS)
def test_no_labels_overlap_between_the_steps(seed, width):
    _, view = random_group(seed)
    texts = [texts_in(frame, ".+") for frame in frames_of(view, width)]
    for labels in evaluated("groups", LABELS, frames=texts):
        assert all(left >= -2 and right <= width + 2 for _, left, _, right, _ in labels)
        for a, b in combinations(labels, 2):
            overlap = min(a[3], b[3]) - max(a[1], b[1]), min(a[4], b[4]) - max(a[2], b[2])
            assert min(overlap) <= 1, f"{a[0]!r} overlaps {b[0]!r}"


@pytest.mark.parametrize("seed", SEEDS)
def test_nothing_happens_that_the_sentence_of_a_wait_denies(seed):
    sim, view = random_group(seed)
    for before, step in pairwise(view.film["steps"]):
        if step["kind"] != "wait":
            continue
        since = max(point["time"] for point in [before, *step["way"]] if not point.get("isEarly"))
        reads = [it for it in sim.reads() if since < it["read_ms"] * 1_000 < step["time"]]
        who = re.search(r"c\d", step["sentence"])[0]
        unread = step["sentence"].partition("nobody read")[2]
        assert not any("any" in unread or str(it["partition"]) in unread for it in reads)
        if "the old" not in step["sentence"]:
            assert not any(it["consumer"] == who for it in reads)


def test_the_lag_grows_and_a_timer_runs_while_a_rebalance_waits_for_a_dead_member():
    sim = selling(2, 2_000)
    _, bob = (Cook(sim, name, session_timeout_ms=30_000) for name in ("Ann", "Bob"))
    sim.run(11_000)
    bob.process.kill()
    Cook(sim, "Cy")
    sim.run(20_000)
    view = Groups(sim)
    frames = replay_of(view)
    sentence = "The rebalance waited for Bob, and nobody read any partition."
    waiting = under(frames, sentence)
    lags = [
        sum(int(it["text"][10:]) for it in texts_in(each, r"group lag \d+")) for each in waiting
    ]
    assert changes_of(lags) == [*range(1, 11)]
    assert len(changes_of(map(arcs_in, waiting))) > 0.8 * len(waiting)
    assert max(sentences_of(view), key=lambda words: len(under(frames, words))) == sentence


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_partition_comes_back_from_a_killed_member_and_goes_to_the_next(protocol):
    frames = replay_of(Groups(kitchen("kill", protocol, partitions=2)))
    assert seconds_of(frames, "No heartbeat came from Bob", EVERY_MS) >= 4.5
    back = [dot for frame in under(frames, "removed Bob") for dot in dots_in(frame)]
    assert {dot["fill"] for dot in back} == {"who-2"} and back[0]["cx"] > back[-1]["cx"] + 50
    (ann,) = texts_in(frames[-1], "Ann")[:1]
    *_, last = (dot for frame in under(frames, "Ann got") for dot in dots_in(frame))
    assert last["fill"] == "who-1"
    assert (last["cx"], last["cy"]) == pytest.approx((ann["x"] - 12, ann["y"] - 4), abs=6)


def test_repeated_records_travel_to_their_second_reader_one_at_a_time():
    frames = under(replay_of(Groups(kitchen("kill", partitions=2))), "2 uncommitted records again")
    captions = [it["text"] for frame in frames for it in texts_in(frame, ".* read twice")]
    assert changes_of(captions) == ["1 record read twice", "2 records read twice"]
    places = [dot["cx"] for frame in frames for dot in dots_in(frame)]
    assert len(places) > 20 and sum(later < x for x, later in pairwise(places)) == 1


def test_a_slow_member_has_a_timer_before_it_leaves():
    frames = replay_of(Groups(kitchen("slow", partitions=2)))
    stalled = under(frames, "Bob was still a member, but did not call poll.")
    assert len(stalled) > 40 and all(texts_in(it, "no poll") and arcs_in(it) for it in stalled)
    assert not any(map(arcs_in, under(frames, "did not poll within")))


def test_a_pause_that_the_group_does_not_notice_has_steps():
    sim = selling(2, 2_000)
    _, bob = Cook(sim, "Ann"), Cook(sim, "Bob")
    sim.run(9_000)
    bob.process.pause()
    sim.run(4_000)
    bob.process.resume()
    sim.run(3_000)
    view = Groups(sim)
    assert sentences_of(view)[-3:] == [
        "Bob was paused, and sent no heartbeats.",
        "No heartbeat came from Bob, and nobody read partition 1.",
        "Bob resumed.",
    ]
    frames = replay_of(view)
    assert all(map(arcs_in, under(frames, "No heartbeat"))) and not arcs_in(frames[-1])


def kinds_of(view):
    return [step["kind"] for step in told_in(view)]


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("scene", ["kill B", "kill C", "kill D"])
def test_each_built_in_kill_is_told_up_to_the_takeover(scene):
    view = Groups()
    view.scene = scene
    assert "killed wait removed revoke assign" in " ".join(kinds_of(view))
    (first,) = evaluated("groups", FIRST_LABELS, state=view._shown)
    assert "unread" not in first


FIRST_LABELS = """({ state }) => {
  const film = filmOf(state), { shapes } = pictureOf(state, 810, momentOf(film, 1e-6), film);
  return [flat(shapes).map(it => it.text).join()];
}"""


@pytest.mark.parametrize("seed", SEEDS)
def test_no_cause_loses_its_sentence_to_a_read_or_a_commit(seed):
    _, view = random_group(seed)
    steps = told_in(view)[:-1]
    if {"read", "commit"}.isdisjoint(kinds_of(view)):
        return
    assert len(frames_of(view)) / 4 <= 30.25 or steps[0]["kind"] in ("read", "commit")
    told = {step["time"] for step in steps}
    for event in view.film["times"]["events"]:
        if event["kind"] in ("killed", "paused", "slow", "session timeout"):
            assert event["time"] in told or event["time"] < steps[0]["time"]


def test_a_removal_is_told_with_all_its_effects():
    sim = selling(3, 500)
    _, bob, _ = (Cook(sim, name, session_timeout_ms=45_000) for name in ("Ann", "Bob", "Cy"))
    sim.run(11_000)
    bob.commits = False
    sim.run(3_000)
    bob.process.kill()
    sim.run(55_000)
    assert "killed wait removed revoke assign again" in " ".join(kinds_of(Groups(sim)))


def test_an_expulsion_is_told_although_two_rebalances_follow():
    sim = selling(1, 1_500)
    ann, _ = Cook(sim, "Ann"), Cook(sim, "Bob")
    sim.run(10_000)
    ann.process.pause()
    sim.run(14_000)
    ann.process.resume()
    sim.run(2_000)
    Cook(sim, "Cy")
    sim.run(9_000)
    assert re.search("paused wait removed .*assign join .*join", " ".join(kinds_of(Groups(sim))))


@pytest.mark.parametrize("rounds", [1, 4])
def test_a_stall_is_told_although_the_member_has_joined_again(rounds):
    sim = selling(2, 1_500)
    _, bob = Cook(sim, "Ann"), Cook(sim, "Bob", max_poll_interval_ms=5_000)
    sim.run(8_000)
    for _ in range(rounds):
        bob.sleep_ms = 12_000
        sim.run(1_000)
        bob.sleep_ms = 0
        sim.run(16_000)
    assert re.search("wait slow .*assign .*join", " ".join(kinds_of(Groups(sim))))


def busy(sleep_ms):
    """Bob has just polled a record, and works on it for this long."""
    sim, producer = shop(2, 2)
    _, bob = Cook(sim, "Ann"), Cook(sim, "Bob")
    sim.run(9_100)
    sent = producer.send("meals", b"tea", partition=1)
    bob.sleep_ms = sleep_ms
    sent.result()
    sim.run(100)
    bob.sleep_ms = 0
    return sim


def test_a_stall_within_the_limit_has_a_step_and_a_timer():
    sim = busy(20_000)
    sim.run(24_000)
    frames = replay_of(Groups(sim))
    stalled = under(frames, "Bob did not call poll for 20 s.")
    assert sum(bool(texts_in(it, "no poll") and arcs_in(it)) for it in stalled) >= 60
    assert not arcs_in(frames[-1]) and not texts_in(frames[-1], "no poll")


def test_a_rebalance_waits_for_a_busy_member():
    sim = busy(60_000)
    Cook(sim, "Cy")
    sim.run(25_000)
    stalled = under(replay_of(Groups(sim)), "The rebalance waited for Bob, which did not call poll")
    assert len(stalled) >= 60 and all(texts_in(it, "no poll") and arcs_in(it) for it in stalled)


def test_a_member_whose_polls_are_empty_does_not_stall():
    sim = busy(0)
    sim.run(24_000)
    view = Groups(sim)
    assert "stall" not in kinds_of(view) and not any(map(arcs_in, frames_of(view)))


@pytest.mark.parametrize(("own_ms", "timeout_ms"), [(None, 50_000), (55_000, 55_000)])
def test_the_timer_of_the_consumer_protocol_ends_when_the_group_removes(own_ms, timeout_ms):
    sim = selling(2, 3_000, group_consumer_session_timeout_ms=50_000)
    if own_ms:
        sim.admin().alter_configs({("group", "kitchen"): {"consumer.session.timeout.ms": own_ms}})
    _, bob = (Cook(sim, name, "KIP-848") for name in ("Ann", "Bob"))
    sim.run(17_000)
    bob.process.kill()
    sim.run(30_000)
    view = Groups(sim)
    assert all(map(arcs_in, under(frames_of(view), "No heartbeat"))) and " A " in view.svg()
    points = [point for step in view.film["steps"] for point in step["way"]]
    (ring,) = next(point["rings"] for point in points if point.get("rings"))
    sim.run(timeout_ms)
    assert ring["deadline"] == pytest.approx(sim.trace.of("member_left")[0].time, abs=5_000)


def test_a_brokers_outage_and_a_long_calm_have_their_own_sentences():
    sim = selling(2, 1_500)
    Cook(sim, "Ann", session_timeout_ms=45_000)
    sim.run(10_000)
    (broker,) = sim.broker_hosts()
    broker.kill()
    sim.run(20_000)
    broker.restart()
    sim.run(20_000)
    view = Groups(sim)
    *_, step, _ = view.film["steps"]
    since = max(point["time"] for point in step["way"] if not point.get("isEarly"))
    count = sum(read["read_ms"] * 1_000 > since for read in sim.reads())
    assert sentences_of(view)[-4:] == [
        "broker-1 was killed.",
        "Ann got nothing from meals-0 and meals-1 for 20.4 s, because broker 1 was down.",
        "broker-1 started again.",
        f"Time passed, and Ann read {count} records.",
    ]


def handover(commits):
    sim, _ = shop()
    configs = {"group_id": "g", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    for name in "AB":
        with sim.consumer(client_id=name, max_poll_records=2, **configs) as member:
            member.subscribe("meals")
            member.poll(10_000)
            if commits:
                member.commit()
    return Groups(sim)


def test_the_commit_before_a_handover_travels_to_its_offset():
    view = handover(commits=True)
    told = [it for it in sentences_of(view) if re.search("read|commit", it)]
    assert told == [
        "A read 2 records.",
        "A committed offset 2.",
        "B began at the committed offset 2.",
    ]
    frames = under(replay_of(view), "A committed")
    places = [dot["cx"] for frame in frames for dot in dots_in(frame)]
    assert places == sorted(places, reverse=True) and places[0] > 600
    assert not flags_in(frames[0]) and [*flags_in(frames[-1]).values()] == [places[-1]]
    assert "committed offset" not in str(sentences_of(handover(commits=False)))


@pytest.mark.parametrize("seed", SEEDS)
def test_any_span_of_a_run_plays_forwards(seed):
    sim, _ = random_group(seed)
    random = Random(seed)
    for _ in range(20):
        since_ms, until_ms = sorted(random.choice(sim.trace.events).time / 1_000 for _ in "ab")
        view = Groups(sim, since_ms=since_ms, until_ms=until_ms)
        points = [point for step in view.film.get("steps", ()) for point in step["way"]]
        times = [point["time"] for point in points]
        assert times == sorted(times) and all(point["moves"] >= 0 for point in points)
    assert view.missing or len(frames_of(view)) / 4 <= LONGEST_S


def test_a_storm_is_told_once():
    sim = selling(4, 1_000)
    Cook(sim, "Ann")
    Cook(sim, "Bob", max_poll_interval_ms=3_000).sleep_ms = 6_000
    sim.run(90_000)
    view = Groups(sim)
    assert re.fullmatch(r"First, the group rebalanced \d+ times.", sentences_of(view)[0])
    assert len(frames_of(view)) / 4 <= 30.25


@pytest.mark.release
def test_the_bars_of_a_large_run_grow():
    sim = selling(3, 5, most=3_000)
    _, bob = Cook(sim, "Ann"), Cook(sim, "Bob")
    sim.run(9_000)
    bob.process.kill()
    sim.run(12_000)
    frames = replay_of(Groups(sim))
    for frame in frames:
        ends = [it["x"] - 7 for it in texts_in(frame, ".* in log.*")]
        assert max(flags_in(frame).values(), default=0) <= max(ends, default=0) + 0.2
    for frame in frames:
        for label in texts_in(frame, r"committed \d+"):
            size, *lag = re.findall(r"[\d,]+", texts_in(frame, ".* in log.*")[0]["text"])
            assert int(size.replace(",", "")) - int(label["text"][10:]) == int(*lag)
    silence = under(frames, "No heartbeat came from Bob")
    lags = [texts_in(frame, ".* in log.*")[-1]["text"] for frame in silence]
    assert len(set(lags)) > 0.8 * len(lags)


CLICKS = """({ state, scenes }) => scenes.map(scene => {
  const film = filmOf({ ...state, scene });
  return momentOf(film, film.from + 1e-6).sentence;
})"""


def test_a_click_begins_with_the_sentence_about_what_it_has_done():
    view = Groups()
    said = evaluated("groups", CLICKS, state={"films": view.films}, scenes=[*view.films])
    words = {"join": "asked to join.", "leave": "left, and told the group.", "kill": "was killed."}
    assert said == [f"{name} {words[what]}" for what, name in map(str.split, view.films)]


def test_a_long_stall_is_told_from_its_beginning():
    sim, _ = shop()
    member = sim.consumer(client_id="A", group_id="g", auto_offset_reset="earliest")
    member.subscribe(["meals"])
    assert member.poll(8_000)
    sim.run(400_000)
    before, stall, _ = " ".join(sentences_of(Groups(sim))).partition("did not call poll")
    assert stall and "Time passed" not in before


def test_a_brokers_return_is_not_told_without_its_failure():
    sim = mk.Simulator(seed=1)
    *_, broker = sim.cluster(3, default_replication_factor=3)
    sim.producer().send("meals", b"tea").result()
    broker.kill()
    Cook(sim, "Ann")
    sim.run(20_000)
    broker.restart()
    sim.run(2_000)
    said = " ".join(sentences_of(Groups(sim)))
    assert "Ann got" in said and "broker-3" not in said
