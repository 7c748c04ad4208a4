"""Groups draws how the members of any group hand over their partitions."""

import re
from collections import Counter
from functools import cache
from random import Random
from types import SimpleNamespace

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")


import minikafka as mk
from minikafka import tiny
from minikafka.viz import Groups, Offsets, Overview
from minikafka.viz.kit.run import duration
from minikafka.viz.views.groups.scenario import WARM_UP_MS
from minikafka.viz.views.groups.widget import SCENES
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.topics import partitions_of

from .controls import places_of, resize
from .helpers import click, own_text, says, steps_of
from .helpers import show as show
from .log_programs import ODD, PROTOCOLS, Cook, colours_of, kitchen, marked, shop, state_of

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])

AIOKAFKA = """import asyncio, ledger
from aiokafka import AIOKafkaConsumer
async def main():
    configs = {"auto_offset_reset": "earliest", "auto_commit_interval_ms": 60_000}
    consumer = AIOKafkaConsumer("meals", group_id="kitchen", **configs)
    await consumer.start()
    async for record in consumer:
        ledger.add(record.value)
asyncio.run(main())
"""


def labels_of(view):
    """The labels of the last picture. Every step must fit a narrow picture too."""
    steps_of(view, 300)
    steps_of(view, 370)
    return steps_of(view)[-1]["labels"]


groups_of = cache(lambda kafka: Groups(kafka=kafka))
each_protocol = pytest.mark.parametrize("name", PROTOCOLS)


def gaps_of(view, index, since=0):
    """The length of each time in which a partition was not read."""
    spans = view.film["times"]["lanes"][index]
    return [it["until"] - it["since"] for it in spans if it["lacks"] and it["since"] >= since]


def messages(trace, kind, name):
    return [event for event in trace.of(kind) if type(event.what.body).__name__ == name]


@pytest.mark.sample(every=2)
@pytest.mark.slow
@on_both
def test_groups_tells_what_the_members_have_sent_and_received(kafka):
    view = groups_of(kafka)
    for scene in Random(1).sample([*SCENES], len(SCENES)):
        view.scene = scene
        what, name = scene.split()
        trace, said = view.sim.trace, view.text()
        before, after = {}, {}
        for event in messages(trace, "delivered", "SyncGroupResponse"):
            data = protocol.unpack(protocol.ConsumerProtocolAssignment, event.what.body.assignment)
            owners = before if event.time < 5_000_000 else after
            owners |= {index: event.node for _, index in partitions_of(data)}
        moved = {str(index): after[index] for index in range(3) if after[index] != before[index]}
        assert {index: who for who, index in re.findall(r"(\w) got partition (\d)", said)} == moved
        has_told = bool(messages(trace, "sent", "LeaveGroupRequest"))
        assert ("told the group" in said) == has_told == (what == "leave" and kafka is None)
        assert ("group removed it" in said) == (what != "join" and not has_told)

        for step in view.film["steps"]:
            written, committed = 0, Counter()
            for event in trace.events[: step["moment"] + 1]:
                if event.kind == "high_watermark" and event.what["topic"] == "orders":
                    written += 1
                elif (
                    event.kind == "delivered"
                    and type(event.what.body).__name__ == "OffsetCommitRequest"
                ):
                    for (_, index), entry in partitions_of(event.what.body).items():
                        committed[index] = entry.committed_offset
            assert sum(row["readable"] for row in step["rows"]) == written
            assert [max(0, row["committed"]) for row in step["rows"]] == [
                committed[n] for n in range(3)
            ]
        labels = labels_of(view)
        assert sum(len(colours_of(row)) for row in step["rows"]) == written, "all records stay"
        assert ("killed" in labels) == (what == "kill")
        assert ("1 uncommitted record again" in said) == (
            what == "kill" and name in before.values()
        )
        assert ("was healthy" in said) == any(before[int(it)] != name for it in moved)
        if "group removed it" in said and name in before.values():
            (died,) = [e.time for e in trace.of("killed", "stopped") if e.node == name]
            taken = messages(trace, "delivered", "SyncGroupResponse")[-1].time
            pause_s = float(re.search(r"no reader for ([\d.]+) s", str(labels[::-1]))[1])
            expelled_s = float(re.search(r"after ([\d.]+) s", said)[1])
            assert pause_s == pytest.approx((taken - died) / 1e6, abs=0.15)
            assert 5 <= expelled_s <= pause_s
        assert view.film == view.films[scene]


@pytest.mark.slow
@on_both
def test_each_scene_begins_as_the_one_before_it_has_ended(kafka):
    owners = {}
    for scene, film in groups_of(kafka).films.items():
        first = [lane[0]["who"] for lane in film["times"]["lanes"]]
        last = [lane[-1]["who"] for lane in film["times"]["lanes"]]
        count = SCENES[scene]
        assert owners.setdefault(count, first) == first
        assert owners.setdefault(count + (1 if "join" in scene else -1), last) == last


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("is_live", [True, False])
def test_a_reader_adds_stops_and_kills_consumers(show, is_live):
    page = show(Groups(), is_live)
    page.emulate_media(reduced_motion="reduce")
    click(page, "kill a consumer")
    page.locator(".mk-picture").get_by_text("killed").first.wait_for()
    click(page, "add a consumer")
    says(page, "C joined")
    page.get_by_role("button", name="stop a consumer").press("Enter")
    says(page, "C left, and told the group")
    page.keyboard.press("Tab")
    page.keyboard.press("Space")
    says(page, "B was killed")


@pytest.mark.release
@pytest.mark.parametrize("width", [300, 370, 520, 840])
def test_each_button_starts_the_story_again_at_its_end_and_keeps_its_place(show, width):
    page = show(Groups(), is_live=False)
    page.emulate_media(reduced_motion="reduce")
    resize(page, width)
    buttons = page.locator(".mk-controls button")
    places = places_of(page)
    for at, limit, sentences in (
        (0, "room for four consumers", ["D joined"]),
        (1, "last consumer", ["C left", "B left"]),
        (2, "last consumer", ["C was killed", "B was killed"]),
    ):
        for sentence in sentences:
            buttons.nth(at).click()
            says(page, sentence)
            assert places_of(page) == places
        assert [words == "start again" for words in buttons.all_inner_texts()] == [
            each == at for each in range(3)
        ]
        assert limit in page.get_by_role("status").inner_text()
        assert width < 840 or page.locator(".mk-widget").bounding_box()["height"] <= 440
        buttons.nth(at).click()
        says(page, "C joined")


@pytest.mark.sample(every=2)
@pytest.mark.slow
@on_both
def test_the_clock_begins_when_the_group_has_formed(kafka):
    view = groups_of(kafka)
    for view.scene in SCENES:
        labels, times = labels_of(view), view.film["times"]
        assert times["since"] == WARM_UP_MS * 1_000 and {"0 s", "5 s"} <= {*labels}
        unread_us = sum(sum(gaps_of(view, index)) for index in range(3))
        assert times["rebalances"] and view.costs["eager"].unread_s <= unread_us / 1e6 + 0.1


@pytest.mark.sample(every=2)
@pytest.mark.slow
@on_both
def test_only_a_killed_owner_leaves_a_record_to_be_read_twice(kafka):
    view = groups_of(kafka)
    counts = {}
    for view.scene in SCENES:
        marks = re.findall(r"(\d+) records? read twice", str(labels_of(view)))
        counts[view.scene] = sum(map(int, marks))
    assert counts["kill C"] == 1 and all("kill" in scene for scene in counts if counts[scene])


def test_the_costs_of_your_own_run_count_the_records_that_were_read_twice():
    view = Groups(kitchen("kill", partitions=2))
    assert view.costs["kitchen"].repeated == 2 and "2 records read twice" in labels_of(view)


@each_protocol
@pytest.mark.slow
def test_only_the_eager_protocol_stops_everybody_for_a_join(name):
    view = Groups(kitchen("join", name, 6))
    paused = 6 if name == "eager" else 2
    assert own_text(view).startswith("Cy joined.") and f"{paused} of 6 partitions." in view.text()
    assert sum(bool(gaps_of(view, index, since=15e6)) for index in range(6)) == paused
    assert f" · {name}" in str(labels_of(view))


@pytest.mark.sample(every=4)
@each_protocol
@pytest.mark.parametrize(
    ("what", "words"),
    [("kill", "was killed"), ("slow", "did not poll"), ("leave", "left, and told")],
)
@pytest.mark.slow
def test_the_records_after_a_commit_are_read_again(name, what, words):
    view = Groups(kitchen(what, name, 2))
    assert own_text(view).startswith(f"Bob {words}")
    assert (
        ("2 uncommitted records again" in view.text())
        == ("2 records read twice" in labels_of(view))
        == (what != "leave")
    )


@pytest.mark.slow
def test_a_rebalance_without_a_new_member_has_its_own_cause():
    sim, _ = shop(4, 2)
    ann = Cook(sim, "Ann", metadata_max_age_ms=1_000)
    sim.run(5_000)
    sim.admin().create_partitions({"meals": 3})
    sim.run(5_000)
    assert Groups(sim).text().startswith("meals got more partitions.") and labels_of(Groups(sim))
    assert "Ann got partition 2." in Groups(sim).text()
    ann.consumer.enforce_rebalance()
    sim.run(5_000)
    assert "Ann asked for a rebalance. No partition changed hands." in Groups(sim).text()


def two_cooks(**configs):
    sim, _ = shop(8, 4)
    cooks = Cook(sim, "Ann"), Cook(sim, "Bob", **configs)
    sim.run(9_000)
    return sim, *cooks


def pause_until_ann_has_all(sim, ann):
    since = sim.now
    sim.run_until(lambda: len(ann.consumer.assignment()) == 4, timeout_ms=20_000)
    return sim.now - since


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["cut off from broker-1", "paused"])
def test_a_pause_counts_from_the_fault(fault):
    sim, ann, bob = two_cooks()
    bob.process.pause() if fault == "paused" else sim.cut("Bob", "broker-1")
    pause, view = pause_until_ann_has_all(sim, ann), Groups(sim)
    assert own_text(view).startswith(f"Bob was {fault}.") and "session.timeout.ms" in view.settings
    assert gaps_of(view, 3) == [pause]
    assert f"no reader for {duration(pause)}" in labels_of(view)


@pytest.mark.slow
@pytest.mark.parametrize("has_resumed", [True, False])
def test_a_pause_that_is_shorter_than_the_session_is_drawn(has_resumed):
    sim, _, bob = two_cooks()
    bob.process.pause()
    sim.run(2_000)
    if has_resumed:
        bob.process.resume()
        sim.run(3_000)
    view = Groups(sim)
    assert (gaps_of(view, 0), gaps_of(view, 3)) == ([], [2_000_000])
    assert {"Bob paused", f"no reader for {duration(2_000_000)}"} <= set(labels_of(view))
    assert "Bob was paused, but the group has not noticed it." in view.text()
    assert ("paused" in labels_of(view)) != has_resumed


def test_a_slow_members_return_does_not_hide_its_pause():
    sim, ann, bob = two_cooks(max_poll_interval_ms=4_000)
    bob.sleep_ms = 8_000
    pause = pause_until_ann_has_all(sim, ann)
    bob.sleep_ms = 0
    sim.run(8_000)
    view = Groups(sim)
    assert "Ann got partitions 2 and 3. Bob joined again." in view.text()
    assert sum(gaps_of(view, 3)[:2]) == pytest.approx(pause, abs=300_000)  # one poll
    assert "gave up partitions 2 and 3" in view.text()


@pytest.mark.slow
def test_a_restarted_member_is_told_from_its_old_self():
    sim, _, bob = two_cooks(client_id="Bob")
    bob.process.kill()
    sim.run(500)
    bob.process.restart()
    sim.run(9_000)
    view = Groups(sim)
    assert "It came back, and the group removed the old Bob after" in view.text()
    assert "so the group removed the old Bob." in str(view.film)
    assert "old Bob timed out" in labels_of(view)
    assert "10.2 s" in labels_of(Groups(sim, since_ms=10_000, until_ms=10_500))


@pytest.mark.slow
def test_a_deleted_topic_is_a_cause():
    sim, *_ = two_cooks()
    sim.admin().delete_topics(["meals"])
    for ms in 0, 5_000:
        sim.run(ms)
        view = Groups(sim)
        assert "The topic meals was deleted." in view.text() and labels_of(view)


def test_a_deleted_partition_lacks_no_reader():
    sim, _ = shop()
    Cook(sim, "Ann", allow_auto_create_topics=False, metadata_max_age_ms=1_000)
    sim.run(5_000)
    sim.admin().delete_topics(["meals"])
    sim.run(9_000)
    assert "no reader" not in Groups(sim).svg()


def test_it_says_what_is_missing():
    assert "Give a consumer a group_id" in Groups(shop()[0]).text()


@pytest.mark.sample(every=6)
@pytest.mark.slow
@pytest.mark.parametrize("name", [*PROTOCOLS, "tiny broker"])
@pytest.mark.parametrize("seed", range(2))
def test_random_groups_are_drawn_as_their_members_see_them(name, seed):
    random, sim = Random(seed), mk.Simulator(seed)
    count = random.choice([1, 2, 3, 6, 12])
    if name in PROTOCOLS:
        sim.broker(num_partitions=count)
    else:
        tiny.cluster(sim, brokers=1, num_partitions=count)
    producer, cooks, living = sim.producer(), {}, []
    for n, act in enumerate(
        ["join", *random.choices(["join", "join", "kill", "leave"], k=random.randint(0, 6))]
    ):
        for _ in range(random.randint(1, 20)):
            producer.send("meals", random.choice(ODD), partition=random.randrange(count))
        sim.run(500)
        if act == "join" or not living:
            who = random.choice(["c", "요리사", "a-cook-with-a-long-name-"]) + str(n)
            cooks[who] = Cook(sim, who, name if name in PROTOCOLS else "eager")
            cooks[who].commits = random.random() < 0.7
            living.append(who)
        else:
            cook = cooks[living.pop(random.randrange(len(living)))]
            cook.runs = False
            if act == "kill":
                cook.process.kill()
        sim.run(random.choice([700, 12_000]) if n else 8_000)
    before, view = state_of(sim), Groups(sim)
    reads = Counter(each for cook in cooks.values() for each in cook.read)
    again = re.search(r"read (\d+) (?:uncommitted )?records? again", view.text())
    assert int(again[1] if again else 0) == sum(each > 1 for each in reads.values())
    owners = {it.partition: who for who in living for it in cooks[who].consumer.assignment()}
    for lane, row in zip(view.film["lanes"], view.film["steps"][-1]["rows"], strict=True):
        assert owners.get(lane["index"]) == (row["owner"] if row["hold"] == "read" else None)
        for stripe in row["stripes"]:
            times = stripe.get("times", 1) * (stripe.get("mark") != "unread")
            offsets = range(stripe["first"], stripe["end"])
            assert {reads[lane["index"], offset] for offset in offsets} == {times}
    assert labels_of(view)
    assert state_of(sim) == before


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_slow_static_member_is_not_replaced_by_itself(protocol):
    sim, _ = shop(4, 2)
    Cook(sim, "Ann", protocol, group_instance_id="a")
    bob = Cook(sim, "Bob", protocol, group_instance_id="b", max_poll_interval_ms=7_000)
    sim.run(15_000)
    bob.sleep_ms = 13_000
    sim.run(1_000)
    bob.sleep_ms = 0
    sim.run(25_000)
    view = Groups(sim)
    assert "Bob did not poll within max.poll.interval.ms." in view.text()
    assert "replaced" not in str([step["sentence"] for step in steps_of(view)])


@pytest.mark.parametrize("closes", [True, False])
def test_another_group_with_the_same_client_id_repeats_nothing(closes):
    sim, _ = shop(2)
    for group in "billing", "audit":
        consumer = sim.consumer(client_id="app", group_id=group, auto_offset_reset="earliest")
        consumer.subscribe("meals")
        assert len(consumer.poll(8_000)) == 2
        if closes:
            consumer.close()
    text = Groups(sim).text()
    assert "again" not in text and ("app joined" if closes else "app#2 joined") in text


@pytest.mark.slow
def test_consumers_outside_the_group_may_share_a_name():
    sim = kitchen("join")
    for reset in "earliest", "latest":
        sim.consumer(client_id="peek", auto_offset_reset=reset)
    assert "Cy joined" in Groups(sim).text()


def test_a_handover_that_is_under_way_is_not_said_to_be_over():
    sim, _ = shop(0, 4)
    Cook(sim, "Ann", "KIP-848")
    sim.run(6_000)
    Cook(sim, "Bob", "KIP-848")
    sim.run(2_000)
    assert Groups(sim).text() == (
        "Bob joined. No partition has changed hands so far. Bob has no partition in group kitchen "
        "yet, because partitions move only with the members’ heartbeats."
    )


@pytest.mark.slow
def test_a_chosen_partition_does_not_speak_for_the_others():
    sim = kitchen("join")
    assert "The owner of partition 0 stayed the same." in Groups(sim, partition=0).text()


@pytest.mark.slow
def test_repeats_before_the_told_rebalances_are_counted_apart():
    sim = kitchen("kill")
    (count,) = re.findall(r"read (\d+) uncommitted records again\.", Groups(sim).text())
    for name in "Cy", "Di":
        Cook(sim, name)
        sim.run(10_000)
    assert f"read {count} uncommitted records again earlier in the run." in Groups(sim).text()


@pytest.mark.slow
def test_a_consumer_of_aiokafka_is_drawn_by_its_fetches(tmp_path):
    pytest.importorskip("aiokafka", reason="needs the lab extra")
    script = tmp_path / "cook.py"
    script.write_text(AIOKAFKA, encoding="utf-8")
    sim, producer = shop(0, 2)
    read = []
    modules = {"ledger": SimpleNamespace(add=read.append)}
    _, bob = (sim.process(mk.script(script, modules=modules), name) for name in ("Ann", "Bob"))
    sim.run(8_000)
    for n in range(6):
        producer.send("meals", b"%d" % n, partition=n % 2).result()
        sim.run(100)
    bob.kill()
    sim.run(20_000)
    assert (len(read), len({*read})) == (9, 6)
    assert "again" not in Groups(sim).text()
    view = Offsets(sim)
    assert sum(map(int, re.findall(r"fetched (\d+) records", view.text()))) == len(read)
    assert "moved" not in view.text() and "stopped" not in str(labels_of(view))


@pytest.mark.slow
@pytest.mark.parametrize("choice", ["subscribe(['meals'])", "assign([TopicPartition('meals', 0)])"])
def test_a_library_that_fetches_twice_has_only_fetched_and_committed(tmp_path, choice):
    pytest.importorskip("kafka", reason="needs the lab extra")
    script = tmp_path / "cook.py"
    script.write_text(f"""import time
from kafka import KafkaConsumer, TopicPartition
consumer = KafkaConsumer(group_id="g", auto_offset_reset="earliest", max_poll_records=3)
consumer.{choice}
consumer.poll(9_000)
consumer.seek_to_beginning()
while not consumer.poll(9_000):
    pass
consumer.commit()
time.sleep(60)
""")
    sim, _ = shop(20)
    sim.process(mk.script(script), "Ann")
    sim.run(8_000)
    assert len(sim.reads()) > 20
    offsets, overview = Offsets(sim), Overview(sim)
    views = [view for view in (offsets, Groups(sim), overview) if not view.missing]
    told = [step for view in views for step in steps_of(view)]
    said = " ".join(f"{step['sentence']} {step['labels']}" for step in told)
    assert not re.search(r"\b(un)?reads?\b|again|twice|moved|skipped|polls\.", said)
    assert "Ann-asyncio fetched 20 records." in offsets.text()
    assert "Ann-asyncio fetches 20 next · lag 17" in labels_of(offsets)
    assert overview.scene["curves"][0]["points"][-1][1] == 17
    assert "lag unknown" in Offsets(sim, until_ms=sim.reads()[0]["fetched_ms"]).svg()


@pytest.mark.slow
def test_the_members_in_one_script_share_a_box_and_leave_no_partition_without_a_reader(tmp_path):
    pytest.importorskip("aiokafka", reason="needs the lab extra")
    script = tmp_path / "cooks.py"
    script.write_text("""import asyncio
from aiokafka import AIOKafkaConsumer
async def cook(seconds):
    async with AIOKafkaConsumer("meals", group_id="kitchen"):
        await asyncio.sleep(seconds)
async def main():
    await asyncio.gather(cook(20), cook(100), cook(100))
asyncio.run(main())
""")
    sim, _ = shop(0, 3)
    sim.process(mk.script(script), "cooks")
    for _ in range(2):
        sim.run(15_000)
        view = Groups(sim)
        assert view.film["steps"][-1]["members"] == [["cooks-asyncio", "member", 3, 1]]
        assert all(gap < 4e6 for index in range(3) for gap in gaps_of(view, index))


LEAVERS = {
    "kafka": """import sys, time
from kafka import KafkaConsumer
consumer = KafkaConsumer("meals", group_id="kitchen", auto_offset_reset="earliest")
end = time.time() + float(sys.argv[1])
while time.time() < end:
    consumer.poll(500)
consumer.close()
""",
    "aiokafka": """import asyncio, sys
from aiokafka import AIOKafkaConsumer
async def main():
    async with AIOKafkaConsumer("meals", group_id="kitchen", auto_offset_reset="earliest") as own:
        for _ in range(int(sys.argv[1])):
            await own.getmany(timeout_ms=1_000)
asyncio.run(main())
""",
}


@pytest.mark.sample(every=4)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("library", LEAVERS)
def test_another_library_leaves_and_commits(tmp_path, library, kafka):
    pytest.importorskip(library, reason="needs the lab extra")
    script = tmp_path / "cook.py"
    script.write_text(LEAVERS[library], encoding="utf-8")
    sim = mk.Simulator(seed=1)
    tiny.cluster(sim, brokers=1, num_partitions=2) if kafka else sim.broker(num_partitions=2)
    for index in 0, 1, 1:
        sim.producer().send("meals", b"tea", partition=index).result()
    sim.process(mk.script(script, "100"), "Ann")
    sim.process(mk.script(script, "12"), "Bob")
    sim.run(25_000)
    view = Groups(sim)
    assert re.search(r"Bob\S* left, and told the group. Ann\S* got partition", view.text())
    assert [row["committed"] for row in view.film["steps"][-1]["rows"]] == [1, 2]


@pytest.mark.slow
def test_offsets_in_a_transaction_are_drawn():
    sim, _ = shop(2)
    consumer = sim.consumer(group_id="g", enable_auto_commit=False, auto_offset_reset="earliest")
    consumer.subscribe("meals")
    producer = sim.producer(transactional_id="once")
    producer.init_transactions()
    consumer.poll(10_000)
    with producer.transaction(consumer):
        producer.send("bills", b"tea")
    sim.run(100)
    assert "committed 2" in labels_of(Groups(sim))


@pytest.mark.slow
def test_a_coordinator_that_has_lost_power_has_no_members():
    sim, *_ = two_cooks()
    (broker,) = sim.broker_hosts()
    broker.crash()
    broker.restart()
    sim.run(12_000)
    assert own_text(Groups(sim)).startswith(
        "The group removed Ann and Bob. Ann and Bob joined again."
    )


@pytest.mark.slow
def test_a_coordinator_that_is_cut_off_removes_nobody():
    sim = mk.Simulator(seed=1)
    brokers = sim.cluster(brokers=3, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("meals", 1, 3)])
    Cook(sim, "Ann", session_timeout_ms=20_000, request_timeout_ms=5_000)
    sim.run(8_000)
    old = sim.trace.of("member_joined")[0].node
    for other in {"Ann", *(broker.name for broker in brokers)} - {old}:
        sim.cut(old, other)
    sim.run(40_000)
    assert [event.node for event in sim.trace.of("member_left")] == [old]
    assert own_text(Groups(sim)) == "Ann joined. Ann got partition 0."


@pytest.mark.slow
def test_it_says_what_a_consumer_waits_for():
    sim, _ = shop(1)
    first, second = (sim.consumer(client_id=name, group_id="g") for name in ("first", "second"))
    first.subscribe("meals")
    text = Groups(sim).text()
    assert "first has not called poll() yet." in text and "Give a consumer" not in text
    first.poll(5_000)
    second.subscribe("meals")
    second.poll(5_000)
    assert "second waits for a rebalance of group g, until first calls poll()" in Groups(sim).text()
    assert labels_of(Groups(sim))
    assert "waits" not in Groups(sim, until_ms=4_000).text()


@pytest.mark.slow
def test_a_cooperative_member_of_another_library_keeps_its_partitions(tmp_path):
    module = "kafka.coordinator.assignors.cooperative_sticky"
    pytest.importorskip(module, reason="needs the lab extra")
    text = f"from {module} import CooperativeStickyAssignor as Assignor\n{LEAVERS['kafka']}"
    text = text.replace("group_id", "partition_assignment_strategy=[Assignor], group_id")
    script = tmp_path / "cook.py"
    script.write_text(text, encoding="utf-8")
    sim, _ = shop(4, 4)
    for name in "Ann", "Bob":
        sim.process(mk.script(script, "100"), name)
        sim.run(12_000)
    assert "Reading paused in 2 of 4 partitions." in Groups(sim).text()


@pytest.mark.slow
def test_the_opening_has_few_labels():
    labels = labels_of(Groups())
    sentence = next(at for at, text in enumerate(labels) if text.startswith("C joined."))
    assert 10 < len(labels[:sentence]) <= 25


@pytest.mark.slow
def test_a_record_has_the_colour_of_its_latest_reader():
    last = Groups(kitchen("kill", partitions=2)).film["steps"][-1]
    assert last["members"] == [["Ann", "member", 2, 1], ["Bob", "killed", 0, 2]]
    assert [colours_of(row) for row in last["rows"]] == [[1] * 6, [2, 2, 1, 1, 1, 1]]


@pytest.mark.slow
def test_each_member_has_its_own_repeats_and_a_seek_is_told():
    sim, _ = shop(10)
    configs = {"group_id": "g", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    with sim.consumer(client_id="A", **configs) as first:
        first.subscribe("meals")
        first.poll(9_000)
        first.seek(("meals", 0), 4)
        first.poll(1_000)
        first.commit({("meals", 0): 8})
    second = sim.consumer(client_id="B", **configs)
    second.subscribe("meals")
    second.poll(9_000)
    view = Groups(sim)
    steps = [step["sentence"] for step in steps_of(view)]
    assert {"A moved back from offset 10 to 4.", "A read 6 uncommitted records again."} <= {*steps}
    assert "to 4. The group read 6 uncommitted records again: A read 6 and B read 2." in view.text()
    flag = re.search(r'<path d="M ([\d.]+) [^"]*Z" fill', view.svg())
    label = re.search(r'<text x="([\d.]+)"[^>]*>committed 8<', view.svg())
    assert float(label[1]) == pytest.approx(float(flag[1]), abs=1)


@pytest.mark.slow
def test_an_added_partition_has_no_reader_until_the_metadata_is_refreshed():
    sim, _ = shop()
    Cook(sim, "Ann", metadata_max_age_ms=30_000)
    sim.run(10_000)
    sim.admin().create_partitions({"meals": 2})
    added = sim.now
    sim.run(30_000)
    view = Groups(sim)
    (gap,) = gaps_of(view, 1)
    assert gap == pytest.approx(sim.trace.of("partitions_assigned")[-1].time - added, abs=5_000)
    assert f"no reader for {duration(gap)}" in labels_of(view)
    assert f"A new partition had no reader for {duration(gap)}." in view.text()


@pytest.mark.slow
def test_a_group_skips_records_and_another_can_be_chosen():
    sim, _ = shop(4)
    for reset in "earliest", "latest":
        consumer = sim.consumer(group_id=reset, auto_offset_reset=reset)
        consumer.subscribe("meals")
        consumer.poll(5_000)
    assert Groups(sim).note == 'Left out: group="latest".' and not marked(Groups(sim), "skipped")
    assert "4 records skipped by the group" in labels_of(Groups(sim, group="latest"))
    with pytest.raises(ValueError, match="it has earliest, latest"):
        Groups(sim, group="none")


@pytest.mark.slow
@pytest.mark.parametrize(("partitions", "idle"), [(24, 0), (5, 3)])
def test_a_large_group_is_drawn_whole(partitions, idle):
    sim, _ = shop(48, partitions)
    for number in range(8):
        Cook(sim, f"cook-{number}")
    sim.run(9_000)
    view = Groups(sim)
    assert "Left out" not in view.note and labels_of(view).count("idle") == idle
    assert ("cook-5, cook-6 and cook-7 have no partition" in view.text()) == bool(idle)


@pytest.mark.slow
def test_a_storm_is_told_by_its_numbers():
    sim, _, bob = two_cooks(max_poll_interval_ms=3_000)
    bob.sleep_ms = 6_000
    sim.run(30_000)
    view = Groups(sim)
    responses = messages(sim.trace, "sent", "JoinGroupResponse")
    count = max(event.what.body.generation_id for event in responses) - 1
    assert view.text().startswith(f"The group rebalanced {count} times. Bob did not poll")
    assert f"{count} rebalances · eager" in labels_of(view)


@pytest.mark.slow
def test_a_cause_that_repeats_is_told_once_and_each_hatching_is_named():
    sim, _ = shop()
    bob = sim.consumer(client_id="Bob", group_id="g", max_poll_interval_ms=4_000)
    bob.subscribe("meals")
    for _ in range(4):
        sim.run(6_000)
        bob.poll(9_000)
    view = Groups(sim)
    assert view.text().startswith("The group rebalanced 3 times.")
    assert re.search("no poll for up to 4 s.*no reader for up to 5 s", str(labels_of(view)))


@pytest.mark.slow
def test_the_group_lag_counts_only_from_a_commit():
    sim, _ = shop()
    consumer = sim.consumer(group_id="g", auto_offset_reset="earliest", max_poll_records=4)
    consumer.subscribe("meals")
    consumer.poll(9_000)
    assert "2 unread" in labels_of(Groups(sim))
    consumer.commit({("meals", 0): 1})
    consumer.seek(("meals", 0), 0)
    consumer.poll(1_000)
    assert {"group lag 5", "committed 1", "4 records read twice"} <= {*labels_of(Groups(sim))}


@pytest.mark.slow
def test_members_that_are_alive_together_differ_in_colour():
    sim, _ = shop(2, 2)
    Cook(sim, "Ann")
    for number in range(7):
        pod = Cook(sim, f"pod-{number}")
        sim.run(4_000)
        pod.process.kill()
    members = Groups(sim).film["steps"][-1]["members"]
    assert [name for name, *_, colour in members if colour == 1] == ["Ann"]


@pytest.mark.slow
def test_members_without_room_share_a_box_and_can_be_chosen():
    sim, _ = shop(14, 14)
    for name in "ABCDEFGHIJKLMN":
        Cook(sim, name)
    sim.run(9_000)
    view = Groups(sim)
    assert "2 more" in labels_of(view) and 'client="N"' in view.note
    assert len(re.findall(r'<path[^>]* d="[^"]*H[^"]*C', view.svg())) == 14
    assert {"N", "meals-13"} <= {*labels_of(Groups(sim, client="N"))}
    with pytest.raises(ValueError, match="no client 'Z'"):
        Groups(sim, client="Z")
    with pytest.raises(TypeError, match="your own run"):
        Groups(client="A")
