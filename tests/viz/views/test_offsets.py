"""Offsets draws the logs, positions and commits of any run."""

import json
import re
from collections import Counter
from functools import partial
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from playwright.sync_api import expect

import minikafka as mk
from minikafka import tiny
from minikafka.record.records import records_in
from minikafka.simulator.account.totals import Tally, total
from minikafka.viz import Offsets, Segments
from minikafka.viz.kit.run import Run
from minikafka.viz.render.theme import LIGHT
from minikafka.viz.views.offsets.story import Story
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse

from ..opened import ADVANCE, STOP_CLOCK
from . import replicated
from .helpers import click, own_text, says, steps_of
from .helpers import show as show
from .log_programs import ODD, billing, colours_of, kitchen, large, marked, reader, shop, state_of

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


def labels_of(view):
    """The labels of the last picture. Every step must fit a narrow picture too."""
    steps_of(view, 300)
    steps_of(view, 370)
    return steps_of(view)[-1]["labels"]


def test_offsets_are_those_of_the_broker_and_the_consumers():
    view = Offsets()
    for act in ["send"] * 9 + ["billing"] * 9 + ["rewind", "audit"]:
        view.act(act)
    (log,) = view.sim.broker_hosts()[0].statistics().partitions
    assert log.log_end_offset == len(view.log["orders"]) == 15
    assert [row["value"].decode() for row in view.sim.records()] == view.log["orders"]
    assert view.log["positions"] == {"billing": 14, "audit": 1}
    assert view.text().startswith("audit has read “tea” at offset 0.")
    with pytest.raises(ValueError, match="choose send"):
        view.act("delete")


@pytest.mark.slow
def test_a_reader_sends_reads_and_rewinds(show):
    page = show(Offsets())
    click(page, "send an order")
    says(page, "It gets the next offset, 6.")
    page.get_by_role("button", name="rewind audit").press("Enter")
    says(page, "back to offset 0")
    page.keyboard.press("Shift+Tab")
    page.keyboard.press("Space")
    says(page, "audit has read “tea” at offset 0.")
    expect(page.get_by_text("audit reads 1 next · lag 6").last).to_be_visible(timeout=30_000)


def log_in(trace):
    """The orders that the shop has sent, and the position of each reader."""
    requests = [each.what.body for each in trace.of("sent") if each.node == "shop"]
    produced = [body for body in requests if isinstance(body, ProduceRequest)]
    data = b"".join(bytes(body.topic_data[0].partition_data[0].records) for body in produced)
    positions = {each.node: each.what["offset"] for each in trace.of("position")}
    return [record.value.decode() for record in records_in(data)], positions


@pytest.mark.sample(where=lambda seed: seed == 1, every=2)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_random_clicks(kafka, seed):
    view, random = Offsets(kafka=kafka), Random(seed)
    for act in random.choices(["send", "billing", "audit", "rewind"], [3, 3, 2, 2], k=35):
        old_orders, old = log_in(view.sim.trace)
        view.act(act)
        orders, positions = log_in(view.sim.trace)
        if orders != old_orders:
            said = (
                f"“{orders[-1]}” at the end of the log. It gets the next offset, {len(old_orders)}."
            )
        elif act == "rewind":
            assert positions["audit"] == 0
            said = "back to offset 0" if old["audit"] else "already at offset 0"
        elif positions == old:
            assert positions[act] == len(orders)
            said = f"{act} has read every record."
        else:
            assert positions == {**old, act: old[act] + 1}
            said = f"{act} has read “{orders[old[act]]}” at offset {old[act]}."
        assert said in view.text()
        labels = steps_of(view)[-1]["labels"]
        named = [each for each in labels if each in orders]
        assert named == orders[-len(named) :] and len(named) >= min(len(orders), 9)
        for name, offset in positions.items():
            assert f"{name} reads {offset} next · lag {len(orders) - offset}" in labels


@pytest.mark.slow
@pytest.mark.parametrize("sends", [1, 30])
def test_the_order_that_a_reader_gets_has_its_name_on_a_phone(sends):
    view = Offsets()
    for act in ["send"] * sends + ["rewind"]:
        view.act(act)
    for offset, order in enumerate(view.log["orders"][:7]):
        view.act("audit")
        for step in steps_of(view, 264):
            assert {order, str(offset)} <= {*step["labels"]}


@pytest.mark.slow
@on_both
def test_the_newest_orders_stay_readable_until_the_story_starts_again(kafka):
    view = Offsets(kafka=kafka)
    first = view.log
    for count in range(7, 41):
        view.act("send")
        orders = view.log["orders"]
        assert len(orders) == count
        for width in (264, 480, 810) if count % 8 == 0 else ():
            labels = steps_of(view, width)[-1]["labels"]
            assert [each for each in labels if each in orders][-3:] == orders[-3:]
            assert {"0", str(count - 1), str(count)} <= {*labels}
    assert view.text().endswith("The shop has no more orders, but you can start again.")
    view.act("billing")
    assert view.text().startswith("billing has read “bun” at offset 5.")
    view.act("send")
    assert view.text() == "The story has started again with 6 orders."
    assert [view.log[name] for name in ("orders", "positions")] == [
        first["orders"],
        first["positions"],
    ]
    assert [it.what["topic"] for it in view.sim.trace.of("append")].count("orders") == 6


def test_a_click_that_changes_nothing_still_plays_its_answer():
    view = Offsets()
    for act, opening, answer in (
        ("billing", "billing polls.", "billing has read every record."),
        ("rewind", "audit will move.", "audit is already at offset 0."),
    ):
        view.act(act)
        view.act(act)
        first, last = view.film["steps"]
        assert first["sentence"] == opening and last["sentence"].startswith(answer)


BOXES = """async widths => {
  const found = [];
  for (const width of widths) {
    document.querySelector("main").style.width = `${width}px`;
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
    const nodes = document.querySelectorAll(".mk-first, .mk-first button");
    found.push([...nodes].map(node => node.getBoundingClientRect().toJSON()));
  }
  return found;
}"""


@pytest.mark.slow
def test_no_button_moves_at_any_width(show):
    view = Offsets()
    page = show(view)
    page.emulate_media(reduced_motion="reduce")
    widths = [300, 320, 360, 383, 420, 540, 603, 840]
    first = page.evaluate(BOXES, widths)
    assert all(root["height"] <= 440 for root, *_ in first)
    for unseen, name, words in (
        ([], "billing reads", "billing has read “bun”"),
        ([], "billing reads", "every record"),
        (["send"] * 32 + ["billing"] * 20, "billing reads", "“soup” at offset 26"),
        (["send"], "send an order", "no more orders"),
        ([], "rewind audit", "back to offset 0"),
        ([], "rewind audit", "already"),
        ([], "audit reads", "audit has read “tea”"),
        ([], "start again", "has started again"),
    ):
        for act in unseen:
            view.act(act)
        click(page, name)
        says(page, words)
        assert page.evaluate(BOXES, widths) == first, words


@pytest.mark.slow
def test_a_cell_with_room_for_some_letters_shows_its_shortened_value():
    sim, till = shop(0)
    for number in range(7):
        till.send("meals", b"paid order %d" % number)
    till.flush()
    labels = steps_of(Offsets(sim), 560)[-1]["labels"]
    assert [each[-2:] for each in labels if each.startswith("paid")] == [f"…{n}" for n in range(7)]


def progress_of(page):
    return float(page.locator(".mk-first").get_attribute("data-progress"))


@pytest.mark.slow
def test_a_motion_plays_pauses_and_steps_and_ends_in_the_still_picture(show):
    page = show(Offsets())
    root, picture = page.locator(".mk-first"), page.locator(".mk-picture svg")
    page.evaluate(STOP_CLOCK)
    click(page, "send an order")
    says(page, "shop sends.")
    assert progress_of(page) < 0.001
    page.evaluate(ADVANCE, 200)
    page.keyboard.press("Space")
    paused = progress_of(page)
    page.evaluate(ADVANCE, 200)
    assert 0 < paused == progress_of(page) < 0.3
    stops = []
    for _ in range(4):
        page.keyboard.press(".")
        stops.append(progress_of(page))
        if stops[-1] == 1:
            still = picture.text_content()
    assert stops == [1, 0, 1, 0] and picture.text_content() != still
    click(page, "play")
    page.evaluate(ADVANCE, 1_400)
    expect(root).to_have_attribute("data-progress", "1")
    assert picture.text_content() == still
    says(page, "It gets the next offset, 6.")


@pytest.mark.slow
def test_with_reduced_motion_an_action_shows_its_result_at_once(show):
    page = show(Offsets())
    page.emulate_media(reduced_motion="reduce")
    page.evaluate(STOP_CLOCK)
    click(page, "billing reads")
    says(page, "billing has read")
    assert progress_of(page) == 1
    click(page, "replay")
    page.evaluate(ADVANCE, 600)
    assert progress_of(page) == 0
    page.evaluate(ADVANCE, 1_000)
    assert progress_of(page) == 1


@pytest.mark.slow
def test_a_second_reader_a_commit_and_a_seek():
    sim, _ = shop()
    cook = reader(sim, "cook", 4, group_id="kitchen")
    cook.commit()
    cook.seek(("meals", 0), 1)
    cook.poll(1_000)
    reader(sim, "audit", 6)
    view = Offsets(sim)
    assert view.text().endswith("committed offset 4. cook moved back from offset 4 to 1.")
    assert {
        "cook (group kitchen) reads 2 next · lag 4",
        "audit reads 6 next · lag 0",
        "1 record read twice",
        "group kitchen committed 4",
    } <= {*labels_of(view)}
    assert not {"cook", "audit", "tea"} & {*steps_of(view)[0]["labels"]}


@pytest.mark.slow
def test_a_partition_is_added_and_a_key_moves():
    sim, producer = shop(0, 2)
    old = producer.send("meals", b"tea", key=b"ann").result().partition
    sim.admin().create_partitions({"meals": 3})
    new = sim.producer().send("meals", b"pie", key=b"ann").result().partition
    view = Offsets(sim)
    assert f"key “ann” went to partition {new} instead of {old}." in view.text()
    assert labels_of(view).count("ann:") == 2 and "meals-2" not in steps_of(view)[1]["labels"]
    assert marked(view, "moved") == [(new, 0)]


def test_retention_leaves_the_offsets_as_they_are():
    view = Offsets(shop(6, pause_ms=600, segment_ms=1_000, retention_ms=2_000)[0])
    assert "Retention deleted the records before offset 2." in view.text()
    assert "2 records deleted" in labels_of(view)


def test_only_a_retry_makes_a_copy():
    sim, _ = shop(0)
    producer = sim.producer(client_id="p", enable_idempotence=False, request_timeout_ms=1_000)
    producer.send("meals", b"tea").result()
    sim.cut("broker-1", "p", both_ways=False)
    sim.call_later(1_050, sim.heal)
    producer.send("meals", b"tea").result()
    view = Offsets(sim)
    assert (
        total(Tally(sim.trace).duplicates) == labels_of(view).count("1 record written again") == 1
    )
    assert marked(view, "original", "copy") == [(0, 1), (0, 2)]
    assert own_text(view) == "p wrote 2 records. A retry of p wrote “tea” again."


@pytest.mark.slow
def test_a_loop_that_ends_early_has_read_only_its_records():
    sim, _ = shop(6, 2)
    consumer = sim.consumer(client_id="cook", auto_offset_reset="earliest")
    consumer.assign([("meals", 0), ("meals", 1)])
    next(iter(consumer))
    assert {"cook reads 1 next · lag 2", "cook reads 0 next · lag 3"} <= {*labels_of(Offsets(sim))}


@pytest.mark.slow
def test_markers_and_aborted_records_are_not_read():
    sim = mk.Simulator(seed=1)
    sim.cluster(3, controllers=1, default_replication_factor=3)
    producer = sim.producer(client_id="p", transactional_id="t")
    producer.init_transactions()
    for end in producer.abort_transaction, producer.commit_transaction:
        producer.begin_transaction()
        producer.send("meals", b"tea").result()
        end()
    reader(sim, "cook", 1, isolation_level="read_committed").poll(1_000)
    view = Offsets(sim)
    assert view.text() == "p wrote 2 records. “tea” was aborted. cook read 1 record."
    assert {"1 record aborted", "abort", "commit", "cook reads 4 next · lag 0"} <= {
        *labels_of(view)
    }
    assert "offsets 0–3 in 1 file" in Segments(sim).text()


def test_the_built_in_story_has_a_plain_log():
    assert [*Offsets().log] == ["orders", "positions", "last", "count"]


@pytest.mark.slow
def test_the_losses_of_all_partitions_are_counted_and_marked():
    sim, _ = shop(16, 2)
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    broker.restart()
    ends = [each.log_end_offset for each in broker.statistics().partitions][:2]
    view = Offsets(sim)
    assert f"The logs lost {16 - sum(ends)} records in 2 partitions." in view.text()
    marks = re.findall(r"(\d) records? lost from offset (\d)", str(labels_of(view)))
    assert marks == [(str(8 - end), str(end)) for end in ends]


@pytest.mark.slow
def test_a_deleted_topic_takes_its_records_positions_and_commits_with_it():
    sim, _ = shop(6, 2)
    reader(sim, "cook", 3, group_id="kitchen").commit()
    assert "cook reads 3 next · lag 0" in labels_of(Offsets(sim))
    sim.admin().delete_topics(["meals"])
    assert labels_of(Offsets(sim)).count("3 records deleted with their topic") == 2
    sim.producer().send("meals", b"new").result()
    view = Offsets(sim)
    assert "wrote 7 records" in view.text() and "topic meals was deleted with 6" in view.text()
    assert not re.search("committed 3|reads 3", str(labels_of(view)))
    assert "offset -1" not in str(view.film)


def test_a_position_outside_the_log_is_reset():
    sim, _ = shop()
    sim.admin().delete_records({("meals", 0): 4})
    cook = reader(sim, "cook", 0)
    cook.seek(("meals", 0), 1)
    cook.poll(1_000)
    assert "Offset 1 was not in the log. cook reset its position to 4." in Offsets(sim).text()


def test_it_says_what_is_missing():
    assert "no log yet" in Offsets(mk.Simulator()).text()
    assert "No record has reached" in Offsets(shop(0)[0]).text()


@pytest.mark.slow
def test_a_large_run_has_a_small_picture():
    view = Offsets(large())
    assert view.text() == "till wrote 10000 records to 12 partitions."
    assert steps_of(view)[1]["sentence"] == "till wrote 10000 records to 12 partitions."
    assert len(json.dumps(view.film)) < 30_000 and "meals-11" in labels_of(view)


@pytest.mark.sample(every=4)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", range(4))
def test_random_programs_are_counted_as_they_count_themselves(kafka, seed):
    random, sim = Random(seed), mk.Simulator(seed)
    count, topic = random.randint(1, 4), random.choice(["t", "a-topic-with-a-very-long-name"])
    names = ["요리사", "a-consumer-with-a-very-long-name"]
    configs = {"auto_offset_reset": "earliest", "max_poll_records": 3}
    if kafka:
        kafka.cluster(sim, brokers=1, num_partitions=count)
        producer = kafka.Producer(sim, sim.address(), topic)
        consumers = {it: kafka.Consumer(sim, sim.address(), topic, it, **configs) for it in names}
    else:
        sim.broker(num_partitions=count)
        producer = sim.producer()
        consumers = {it: sim.consumer(client_id=it, group_id=it, **configs) for it in names}
        for each in consumers.values():
            each.assign([(topic, index) for index in range(count)])
    sent, reads, positions = 0, Counter(), {}
    for act in ["send", "send", *random.choices(["send", "poll", "poll", "seek", "commit"], k=25)]:
        name = random.choice(names)
        if act == "send":
            for _ in range(random.choice([1, 1, 9])):
                producer.send(*[topic] * (not kafka), random.choice(ODD), key=random.choice(ODD))
                sent += 1
            producer.flush()
        elif act == "poll":
            got = consumers[name].poll(600)
            for index, record in (
                [(i, it) for i in got for it in got[i]]
                if kafka
                else [(it.partition, it) for it in got]
            ):
                reads[name] += 1
                positions[name, index] = record.offset + 1
        elif act == "seek" and not kafka:
            consumers[name].seek((topic, 0), 0)
            positions[name, 0] = 0
        elif not kafka:
            consumers[name].commit()
    before, view = state_of(sim), Offsets(sim)
    assert f"wrote {sent} records" in view.text() and "moved on" not in str(view.film)
    assert all(f"{name} read {n} record" in view.text() for name, n in reads.items())
    for lane, row in zip(view.film["lanes"], view.film["steps"][-1]["rows"], strict=True):
        assert all(at == positions.get((name, lane["index"]), 0) for name, at, *_ in row["readers"])
    assert labels_of(view) and state_of(sim) == before


@pytest.mark.slow
def test_a_leader_that_restarts_after_a_power_failure_loses_nothing_that_its_followers_have():
    sim, till, leader, *_ = replicated.started()
    till.send("orders", b"cake").result()
    leader.crash()
    leader.restart()
    for ms in 0, 1, 20_000:
        sim.run(ms)
        view = Offsets(sim)
        assert view.text().startswith("till wrote 2 records.") and "lost" not in view.text()
        assert {"tea", "cake"} <= {*labels_of(view)}


@pytest.mark.sample(where=lambda seed: seed < 12 or seed == 137)
@pytest.mark.search("seed", [*range(60), 137])
@pytest.mark.slow
def test_what_is_written_and_not_lost_is_on_the_leaders_disk(seed):
    sim, brokers, _ = replicated.random_run(seed)
    sim.heal()
    for host in brokers:
        host.resume() if host.alive else host.restart()
    sim.run(20_000)
    story = Story(Run(sim))
    (partition,) = story.partitions
    leader = next(host for host in brokers if host.name == partition.leader.last)
    counts = Counter()
    for deed in story.deeds:
        counts[deed.kind] += deed.records
    copies = Counter(replicated.stored(leader))
    assert counts["write"] - counts["lose"] - counts["miss"] == len(copies)
    assert counts["repeat"] == sum(count > 1 for count in copies.values())


@pytest.mark.slow
def test_an_open_transaction_stops_only_a_read_committed_consumer():
    sim, _ = shop(1)
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("meals", b"cake").result()
    reader(sim, "careful", 1, isolation_level="read_committed")
    reader(sim, "hasty", 1)
    view = Offsets(sim)
    waits = "careful waits for the transaction at offset 1 of meals-0 to end."
    assert view.text().endswith(f"A transaction is still open. {waits}")
    labels = labels_of(view)
    assert {"1 record in an open transaction", "hasty reads 1 next · lag 1"} <= {*labels}
    assert "careful reads 1 next · held up by the open transaction" in labels
    producer.commit_transaction()
    sim.run(100)
    assert "open" not in Offsets(sim).text() + str(labels_of(Offsets(sim)))


def test_a_reset_is_told_however_much_else_has_happened():
    sim, _ = shop(6)
    reader(sim, "audit", 6)
    reader(sim, "billing", 2, group_id="billing").commit()
    sim.admin().delete_records({("meals", 0): 4})
    reader(sim, "successor", 1, group_id="billing")
    assert "Offset 2 was not in the log. successor reset its position to 4." in Offsets(sim).text()


@pytest.mark.slow
def test_a_record_that_another_member_of_the_group_reads_is_read_again():
    assert "2 records read twice" in str(labels_of(Offsets(kitchen("kill", partitions=2))))
    assert "twice" not in str(labels_of(Offsets(kitchen("leave", partitions=2))))


@pytest.mark.slow
def test_a_transaction_ends_as_the_leaders_log_says():
    """An unclean election loses the abort marker, so the next commit marker decides."""
    sim = mk.Simulator(seed=8)
    configs = {"transaction_state_log_num_partitions": 1, "transaction_state_log_min_isr": 1}
    leader, follower, *_ = sim.cluster(3, controllers=1, **configs)
    unclean = {"unclean.leader.election.enable": True}
    sim.admin().create_topics([mk.NewTopic("meals", replicas=[[1, 2]], configs=unclean)])
    till = sim.producer(transactional_id="t")
    till.init_transactions()
    till.begin_transaction()
    till.send("meals", b"cake").result()
    follower.close()
    sim.run(3_000)
    till.abort_transaction()
    sim.run(3_000)
    assert "1 record aborted" in labels_of(Offsets(sim))
    leader.kill()
    follower.restart()
    sim.run(20_000)
    assert Offsets(sim).text().endswith("A transaction is still open.")
    till.begin_transaction()
    till.send("meals", b"pie").result()
    till.commit_transaction()
    reader(sim, "careful", 2, isolation_level="read_committed")
    assert not marked(Offsets(sim), "aborted", "open")


@pytest.mark.slow
@pytest.mark.parametrize("acks", [1, "all"])
def test_only_an_acknowledged_record_can_be_lost(acks):
    sim = mk.Simulator(seed=7)
    leader, *followers = sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("meals", replicas=[[1, 2, 3]])])
    till = sim.producer(client_id="till", acks=acks)
    till.send("meals", b"tea")
    sim.run(1_000)
    for follower in followers:
        sim.cut(leader.name, follower.name)
    till.send("meals", b"cake")
    sim.run(100)
    leader.kill()
    sim.run(15_000)
    loss = " The log lost 1 record." if acks == 1 else ""
    assert own_text(Offsets(sim)) == f"till wrote 2 records.{loss}"


def test_a_record_with_acks_0_is_lost_before_any_log_has_it():
    sim, _ = shop(0)
    till = sim.producer(client_id="p", acks=0)
    till.send("meals", b"tea")
    sim.run(100)
    (broker,) = sim.broker_hosts()
    broker.pause()
    till.send("meals", b"cake").result()
    broker.kill()
    sim.run(100)
    assert Offsets(sim).text() == "p wrote 2 records. p lost 1 record on the way to the log."


def test_the_picture_says_who_waits_at_the_end_of_the_chosen_part():
    sim, till = shop()
    till.send("drinks", b"tea").result()
    till.send("meals", b"cake")
    waits = "till still holds 1 record, and waits for linger.ms or flush()."
    assert steps_of(Offsets(sim))[-1]["sentence"].endswith(waits)
    assert "holds" not in Offsets(sim, until_ms=30).text() + Offsets(sim, topic="drinks").text()


def test_a_failed_send_takes_the_place_of_the_advice():
    sim, till = shop(0, max_message_bytes=100)
    till.send("meals", bytes(200))
    till.flush()
    assert Offsets(sim).text().endswith("log. A send to meals has failed with MESSAGE_TOO_LARGE.")


@pytest.mark.slow
def test_a_record_that_cannot_be_deserialized_is_neither_read_nor_skipped():
    sim, _ = shop()
    with pytest.raises(ValueError, match="invalid literal"):
        reader(sim, "cook", 1, value_deserializer=int)
    view = Offsets(sim)
    assert view.text() == "till wrote 6 records." and "cook reads 0 next · lag 6" in labels_of(view)


@pytest.mark.slow
def test_all_logs_share_one_scale():
    sim, till = shop(0, 2)
    for index, key, count in (0, b"hot", 820), (1, b"cold", 70):
        for _ in range(count):
            till.send("meals", b"tea", key=key, partition=index)
    till.flush()
    reader(sim, "cook", 20)
    view = Offsets(sim)
    bars = re.findall(r'<rect[^>]* width="([\d.]+)"[^>]*fill-opacity', view.svg())
    assert float(bars[0]) / float(bars[1]) == pytest.approx(820 / 70, rel=0.01)
    assert {"hot", "cold", "820 records"} <= {*labels_of(view)} and not marked(view, "copy")
    assert view.text().endswith("meals-0 got 92 % of its topic’s records. cook has a lag of 800.")


@pytest.mark.slow
def test_thin_stripes_keep_the_number_of_each_key():
    sim, till = shop(0)
    for n in range(3_001):
        till.send("meals", b"tea", key=b"rare" if n == 1_500 else b"%d" % (n % 2))
    till.flush()
    (row,) = Offsets(sim).film["steps"][-1]["rows"]
    assert Counter(colours_of(row)) == {1: 1_500, 2: 1_500, 3: 1} and len(row["stripes"]) < 50


@pytest.mark.slow
def test_a_bill_after_a_second_read_is_only_called_equal():
    view = Offsets(billing(False, lambda meal: b"bill for " + meal), topic="bills")
    assert marked(view, "equal") == [(0, 5), (0, 6)] and labels_of(view).count("=") == 4
    assert "2 records are equal to earlier ones." in view.text()
    assert "again" not in view.svg() and "×" not in view.svg()
    assert len(marked(Offsets(billing(False, lambda _: b"paid", records=9)), "equal")) == 2
    assert not marked(Offsets(kitchen("kill")), "equal")


@pytest.mark.slow
def test_a_committed_order_has_no_bill():
    view = Offsets(billing(True, lambda meal: b"bill for " + meal))
    assert marked(view, "missing") == [(0, 5)]
    assert "1 record committed, but not in bills" in labels_of(view)


@pytest.mark.slow
def test_records_that_a_reader_never_got():
    sim, _ = shop()
    cook = reader(sim, "cook", 1)
    sim.admin().delete_records({("meals", 0): 2})
    cook.seek(("meals", 0), 4)
    view = Offsets(sim)
    assert marked(view, "expired") == [(0, 1)] and "2 skipped by cook" in labels_of(view)
    assert "1 more deleted" in labels_of(view)
    cook.seek(("meals", 0), 2)
    assert not marked(Offsets(sim), "skipped")


@pytest.mark.slow
@pytest.mark.parametrize(("partitions", "order"), [(1, []), (2, [0, 2, 1, 3])])
def test_the_order_of_reading_is_drawn_if_it_differs(partitions, order):
    sim, _ = shop(4, partitions)
    cook = sim.consumer(client_id="cook", auto_offset_reset="earliest")
    cook.assign(cook.partitions_for("meals"))
    cook.poll(1_000)
    view = Offsets(sim)
    assert [each["sent"] for each in view.film["order"]] == order
    assert ("cook got" in labels_of(view)) == bool(order)


def test_colours_show_that_two_producers_split_a_key():
    sim, till = shop(0, 2)
    for index, producer in enumerate([till, sim.producer()]):
        producer.send("meals", b"tea", key=b"ann", partition=index).result()
        producer.send("meals", b"pie", key=b"bob", partition=0).result()
    view = Offsets(sim)
    assert [colours_of(row) for row in view.film["steps"][-1]["rows"]] == [[1, 2, 2], [1]]
    assert "elsewhere" not in view.svg()


@pytest.mark.slow
def test_a_retry_is_overtaken():
    """The leader refuses cake, and accepts pie while the refusal is on its way."""
    sim = mk.Simulator(seed=7)
    _, follower, _ = sim.cluster(brokers=3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("meals", replicas=[[1, 2]])])
    till = sim.producer(client_id="till", enable_idempotence=False)
    till.send("meals", b"tea").result()
    follower.close()
    sim.run(5_000)
    cake = till.send("meals", b"cake")

    def answers():
        sent = [(at, it.what.body) for at, it in enumerate(sim.trace) if it.kind == "sent"]
        return [at for at, body in sent if isinstance(body, ProduceResponse)]

    count = len(answers())
    sim.run_until(lambda: len(answers()) > count)
    assert sim.delay(answers()[-1], 10_000)
    follower.restart()
    sim.run(8_000)
    till.send("meals", b"pie")
    assert cake.result().offset == 2 and marked(Offsets(sim), "late") == [(0, 2)]


@pytest.mark.slow
def test_each_transactional_id_has_a_colour_and_a_name():
    sim, _ = shop(1)
    for name in "east", "west", "east":
        producer = sim.producer(transactional_id=name)
        with producer.transaction():
            producer.send("meals", b"tea")
        sim.run(100)
    view = Offsets(sim)
    assert colours_of(view.film["steps"][-1]["rows"][0]) == [0, 1, 1, 2, 2, 1, 1]
    assert labels_of(view)[:3] == ["transactions of", "east", "west"]


def test_a_reader_that_is_left_out_can_be_chosen():
    sim, _ = shop()
    for name in "abcd":
        reader(sim, name, 2, group_id=name.upper()).commit()
    assert 'Left out: client="d".' in Offsets(sim).note
    for choice in {"client": "d"}, {"group": "D"}:
        (row,) = Offsets(sim, **choice).film["steps"][-1]["rows"]
        assert [name for name, *_ in row["readers"] + row["commits"]] == ["d", "D"]
        with pytest.raises(TypeError, match="your own run"):
            Offsets(**choice)
        with pytest.raises(ValueError, match="this run has no"):
            Offsets(shop()[0], **choice)


def test_a_reader_does_not_skip_what_is_written_after_its_end():
    sim, _ = shop()
    reader(sim, "cook", 6).close()
    (broker,) = sim.broker_hosts()
    broker.crash()
    broker.restart()
    assert sim.producer().send("meals", b"new").result().offset < 6
    assert not marked(Offsets(sim), "skipped")


def relay(sim, producer, name, count=6):
    """A member polls all meals, and passes the first ones on."""
    consumer = sim.consumer(
        client_id=name, group_id="g", auto_offset_reset="earliest", enable_auto_commit=False
    )
    consumer.subscribe("meals")
    for meal in consumer.poll(9_000)[:count]:
        producer.send("bills", meal.value)
    return consumer


def test_a_filter_that_commits_last_misses_nothing():
    sim, till = shop()
    with relay(sim, till, "filter", count=2) as consumer:
        consumer.commit()
    till.flush()
    assert not marked(Offsets(sim), "missing")


def test_a_filter_that_commits_first_and_ends_misses_nothing():
    sim, till = shop()
    with relay(sim, till, "filter", count=0) as consumer:
        consumer.commit()
        for meal in b"tea", b"cake":
            till.send("alerts", meal).result()
    assert not marked(Offsets(sim), "missing")


@pytest.mark.parametrize("uncommitted", [0, 1])
def test_what_was_sent_before_a_commit_explains_no_equal_record(uncommitted):
    sim, till = shop()
    with relay(sim, till, "A", count=0) as consumer:
        for done in range(3 + uncommitted):
            consumer.commit({("meals", 0): done})
            till.send("bills", b"paid").result()
        if not uncommitted:
            consumer.commit({("meals", 0): 3})
    with relay(sim, till, "B", count=0):
        for _ in range(3):
            till.send("bills", b"paid").result()
    assert len(marked(Offsets(sim), "equal")) == uncommitted


def test_a_seek_in_two_partitions_is_told_for_both():
    sim, _ = shop(4, 2)
    cook = sim.consumer(client_id="cook", auto_offset_reset="earliest")
    cook.assign(cook.partitions_for("meals"))
    cook.poll(1_000)
    cook.seek_to_beginning()
    cook.poll(1_000)
    assert "cook moved back in 2 partitions." in Offsets(sim).text()


def test_another_programs_records_are_no_output():
    sim, _ = shop()

    async def kiosk(app):
        producer = app.producer()
        for meal in b"tea", b"cake":
            await producer.send("specials", meal)
        await producer.flush()

    with reader(sim, "cook", 3, group_id="g") as consumer:
        consumer.commit()
        sim.process(kiosk)
        sim.run(100)
    assert not marked(Offsets(sim), "missing")


def test_equal_inputs_do_not_hide_that_all_were_billed_again():
    sim, till = shop(3)
    till.send("meals", b"tea").result()
    for name in "AB":
        with relay(sim, till, name):
            till.flush()
    view = Offsets(sim, topic="bills")
    assert marked(view, "equal") == [(0, 4), (0, 5), (0, 6), (0, 7)]
    assert steps_of(view, 300)[-1]["labels"].count("=") == 8


@pytest.mark.parametrize(
    ("jobs", "is_killed", "equals"),
    [
        ("12345 456", True, [5, 6]),
        ("123 123", True, [3, 4, 5]),
        ("123 12", True, [3, 4]),
        ("1213 2131", True, [4, 5, 6]),
        ("1213 1231", True, []),
        ("111 111", True, [3]),
        ("123 123", False, []),
        ("123456789a3", True, []),
    ],
)
def test_equal_values_are_marked_only_where_a_dead_producer_has_stopped(jobs, is_killed, equals):
    sim, _ = shop(0)

    async def job(app, numbers):
        producer = app.producer()
        for number in numbers:
            await producer.send("meals", f"bill-{number}".encode())
        await producer.flush()
        await app.sleep(1_000)

    for numbers in jobs.split():
        process = sim.process(partial(job, numbers=numbers), f"job-{len(sim.processes)}")
        sim.run(500 if is_killed else 2_000)
        if is_killed:
            process.kill()
    assert [offset for _, offset in marked(Offsets(sim), "copy", "equal")] == equals


def test_a_program_repeats_a_send_that_has_timed_out():
    sim, _ = shop(0)
    till = sim.producer(client_id="p", enable_idempotence=False, retries=0)
    till.send("meals", b"pie").result()
    sim.cut("broker-1", "p", both_ways=False)
    with pytest.raises(mk.KafkaError):
        till.send("meals", b"tea").result()
    sim.heal()
    till.send("meals", b"tea").result()
    till.send("meals", b"tea").result()
    assert marked(Offsets(sim), "equal") == [(0, 2)]
    assert Offsets(sim).text().endswith("“tea” is equal to an earlier record.")


def test_keys_keep_their_colours():
    sim, till = shop(0)
    for topic, keys in ("meals", "aaaabbbbb"), ("other", "cdefghi" * 9), ("meals", "uvwxy"):
        for key in keys:
            till.send(topic, b"tea", key=key.encode())
        till.flush()
        assert Offsets(sim, topic="meals").film["legend"][:2] == [[1, "a"], [2, "b"]]


def test_the_reader_that_lags_is_drawn_in_its_colour():
    sim, _ = shop()
    for name, count in zip("abcd", [6, 6, 6, 1], strict=True):
        reader(sim, name, count, group_id=name.upper()).commit()
    view = Offsets(sim)
    assert view.note.startswith('Left out: client="c". Left out: group="C".')
    assert re.search(f"<rect[^>]*{LIGHT['who-4']}", view.svg())


@pytest.mark.slow
def test_marks_that_overlap_are_all_counted():
    sim, _ = shop()
    for name in "AB":
        reader(sim, name, 4, group_id="g")
    reader(sim, "late", 0).seek(("meals", 0), 6)
    sim.consumer(client_id="idle").assign([("meals", 0)])
    assert {"4 read twice", "6 skipped by late"} <= {*labels_of(Offsets(sim))}
    chosen = Offsets(sim, client="A")
    assert not marked(chosen, "again", "skipped")
    assert "idle" in Offsets(sim).text() and "idle" not in chosen.text()


@pytest.mark.slow
def test_narrow_cells_have_no_scraps_of_text():
    sim, _ = shop(0)
    producer = sim.producer(transactional_id="t")
    for number in range(9):
        with producer.transaction():
            producer.send("meals", b"a long value %d" % number, key=b"customer-%d" % number)
    sim.run(100)
    view = Offsets(sim)
    labels = labels_of(view)
    assert labels.count("C") == 9 and "markers: C = commit, A = abort" in labels
    assert "…" not in str(labels) and "9 records" in steps_of(view, 300)[-1]["labels"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("level", "caption"),
    [
        ("read_committed", "1 record aborted"),
        ("read_uncommitted", "1 record aborted, but read by audit"),
    ],
)
def test_it_shows_whether_an_aborted_record_was_read(level, caption):
    sim = mk.Simulator(seed=1)
    sim.broker()
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"tea").result()
    producer.abort_transaction()
    consumer = sim.consumer(client_id="audit", auto_offset_reset="earliest", isolation_level=level)
    consumer.assign([("orders", 0)])
    consumer.poll(1_000)
    sim.run(100)
    labels = steps_of(Offsets(sim))[-1]["labels"]
    assert [each for each in labels if each.startswith("1 record aborted")] == [caption]


def test_two_producers_with_one_name_do_not_overtake_each_other():
    sim, _ = shop(0)
    for linger_ms in 500, 0:
        sim.producer(client_id="app", linger_ms=linger_ms).send("meals", b"tea")
    sim.run(1_000)
    assert not marked(Offsets(sim), "late")


@pytest.mark.slow
def test_a_commit_leaves_the_offsets_and_the_values():
    sim, _ = shop(9, 3)
    cook = sim.consumer(group_id="g", auto_offset_reset="earliest")
    cook.subscribe("meals")
    cook.poll(5_000)
    before = Counter(labels_of(Offsets(sim)))
    cook.commit()
    after = Counter(labels_of(Offsets(sim)))
    assert (
        [after[text] for text in ("tea", "2")] == [before[text] for text in ("tea", "2")] == [6, 3]
    )


@pytest.mark.parametrize(
    ("partitions", "choice", "words"),
    [
        (2, {}, ", because the producer sticks to a partition for batch.size bytes."),
        (2, {"partition": 1}, "."),
        (2, {"key": b"ann"}, None),
        (1, {}, None),
    ],
)
def test_it_says_that_records_without_a_key_share_a_partition(partitions, choice, words):
    sim, till = shop(0, partitions)
    for _ in range(3):
        till.send("meals", b"tea", **choice)
    till.flush()
    found = re.search(r"All records without a key went to meals-\d(.*)", Offsets(sim).text())
    assert (found and found[1]) == words
