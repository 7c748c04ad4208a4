"""The overview, and what a cell that ends with `sim` shows."""

import re
from functools import cache

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from IPython.core.formatters import DisplayFormatter

import minikafka as mk
from minikafka import viz
from minikafka.viz.views.overview import output
from tests.viz.views.helpers import STALL, steps_of
from tests.viz.views.helpers import show as show

NONE_LOST = "No acknowledged record is lost."


def start(partitions=3, brokers=1, topic="clicks"):
    sim = mk.Simulator(seed=1)
    nodes = sim.cluster(brokers, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic(topic, partitions, brokers)])
    return sim, nodes


def write(sim, count, key_of=str, topic="clicks"):
    async def site(app):
        producer = app.producer()
        for number in range(count):
            await producer.send(topic, b"%d" % number, key=key_of(number).encode())
            await app.sleep(100)
        await producer.flush()

    sim.process(site, "site")


def join(sim, name, group="stats", work_ms=1, topic="clicks", reset="earliest"):
    async def member(app):
        settings = {"max_poll_records": 5, "session_timeout_ms": 10_000}
        consumer = app.consumer(group_id=group, auto_offset_reset=reset, **settings)
        consumer.subscribe(topic)
        while True:
            await app.sleep(work_ms * len(await consumer.poll(500)))

    return sim.process(member, name)


@cache
def plain():
    sim, _ = start(1)
    with sim.producer() as producer:
        for value in b"tea", b"cake", b"soup":
            producer.send("clicks", value)
    consumer = sim.consumer(client_id='<b>"', auto_offset_reset="earliest", max_poll_records=2)
    consumer.assign([("clicks", 0)])
    consumer.poll(1_000)
    return sim


@cache
def hot_key():
    sim, _ = start()
    write(sim, 200, lambda number: "bot" if number % 5 else str(number))
    for name in "ABC":
        join(sim, name, work_ms=300)
    sim.run(20_000)
    return sim


@cache
def killed_member():
    sim, _ = start()
    write(sim, 300)
    join(sim, "A")
    second = join(sim, "B")
    sim.run(12_000)
    second.kill()
    sim.run(19_000)
    join(sim, "late", "audit", reset="latest")
    sim.run(5_000)
    return sim


@cache
def loss():
    sim, brokers = start(1, 3)
    producer = sim.producer(acks=1)
    producer.send("clicks", b"tea").result()
    sim.run(1_000)
    leader_id = sim.admin().describe_topics(["clicks"])["clicks"].partitions[0].leader
    leader = brokers.pop(leader_id - 1)
    for other in brokers:
        sim.cut(leader.name, other.name)
    for _ in range(4):
        producer.send("clicks", b"cake").result()
    sim.run(15_000)
    return sim


@cache
def wide():
    topic = "shop.payments.authorized.v1"
    sim, brokers = start(24, 3, topic)
    write(sim, 200, topic=topic)
    for name in "read_committed", "read_uncommitted":
        join(sim, name, f"fraud-detection-{name}", len(name) * 5, topic)
    sim.run(6_000)
    brokers[0].kill()
    sim.run(11_000)
    brokers[0].restart()
    sim.run(3_000)
    return sim


def unsent():
    sim, _ = start()
    sim.producer(linger_ms=500).send("clicks", b"tea")
    return sim


RUNS = [plain, hot_key, killed_member, loss, wide, unsent]


def bars_of(sim):
    (topic,) = viz.Overview(sim).scene["topics"]
    return topic["bars"]


@pytest.mark.slow
@pytest.mark.parametrize("play", RUNS)
def test_it_fits_a_phone_and_each_call_draws_the_run(play):
    sim = play()
    overview = viz.Overview(sim)
    assert steps_of(overview) and steps_of(overview, 300)
    sentences = [sentence for sentence, _ in overview.findings if sentence != NONE_LOST]
    assert 1 <= len([each for each in sentences if not re.search(STALL, each)]) <= 3
    names = {"sim": sim}
    exec(overview.settings, names)
    for call in [call for sentence, call in overview.findings if sentence != NONE_LOST]:
        assert not eval(call, names).missing


def test_a_hot_key_and_its_lag():
    sim = hot_key()
    unread = len(sim.records()) - len(sim.reads())
    overview = viz.Overview(sim)
    assert [bar["records"] for bar in bars_of(sim)] == [15, 10, 175]
    assert overview.scene["curves"][0]["points"][-1] == (sim.now, unread)
    assert "160 have the key “bot”" in overview.text()
    assert f"Group stats has a lag of {unread}." in overview.text()


@pytest.mark.slow
def test_the_lag_grows_while_a_dead_member_owns_a_partition():
    overview = viz.Overview(killed_member())
    ((killed, _, words),) = overview.scene["faults"]
    (rebalance,) = overview.scene["rebalances"]
    points = overview.scene["curves"][0]["points"]
    lags = [lag for time, lag in points if killed < time < rebalance]
    assert lags[0] == 6, "B has read these without a commit"
    assert words == "B killed" and lags[-1] > 30 and points[-1][1] == 0
    wait, late, *_ = overview.text().splitlines()
    assert wait.startswith("Group stats got nothing from clicks-2 for 9.1 s, because the session")
    assert late.startswith("late got nothing, because it began at the end")
    assert 'read 6 records again. Groups(sim, group="stats")' in overview.text()


def test_a_loss_comes_first():
    assert viz.Overview(loss()).findings[0] == [
        "4 acknowledged records were lost.",
        "Failover(sim)",
    ]
    assert [(bar["records"], bar["lost"]) for bar in bars_of(loss())] == [(1, 4)]


@pytest.mark.slow
def test_markers_are_no_records_and_only_a_seek_skips():
    sim, _ = start(1)
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    for is_commit in True, False, True, True:
        producer.begin_transaction()
        producer.send("clicks", b"tea").result()
        producer.commit_transaction() if is_commit else producer.abort_transaction()
    settings = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    consumer = sim.consumer(max_poll_records=1, **settings)
    consumer.assign([("clicks", 0)])
    consumer.poll(1_000)
    consumer.seek(("clicks", 0), 6)
    consumer.poll(1_000)
    assert bars_of(sim)[0]["records"] == 4
    assert "skipped 1 record." in viz.Overview(sim).text()


def test_a_cell_shows_the_overview_and_keeps_the_line():
    forms, _ = DisplayFormatter().format(plain())
    assert forms["text/plain"] == repr(plain()) and "lag over time" in forms["image/svg+xml"]


def test_without_a_trace_or_the_extra_a_cell_shows_only_the_line(monkeypatch):
    for sim in mk.Simulator(trace=False), mk.Simulator():
        assert DisplayFormatter().format(sim)[0] == {"text/plain": repr(sim)}
    monkeypatch.setattr(output, "MOST_EVENTS", 10)
    assert "call minikafka.viz.Overview(sim)" in DisplayFormatter().format(plain())[0]["text/plain"]
    monkeypatch.setattr(output.viz, "_has_widgets", lambda: False)
    assert DisplayFormatter().format(plain())[0] == {"text/plain": repr(plain())}


def test_it_has_no_player_and_a_name_stays_text(show):
    page = show(viz.Overview(plain()))
    assert '<b>" has read 2 records.' in page.locator(".mk-findings").inner_text()
    assert not page.locator(".mk-widget :is(button, b)").count()


@pytest.mark.parametrize(
    ("group", "reset_to", "lag"), [(None, None, 0), ("g", None, 30), ("g", 0, 35), ("g", 35, 0)]
)
def test_after_its_last_consumer_only_a_group_has_a_lag(group, reset_to, lag):
    sim, _ = start(1)
    write(sim, 35)
    sim.run(5_000)
    with sim.consumer(group_id=group, auto_offset_reset="earliest", max_poll_records=5) as consumer:
        consumer.assign([("clicks", 0)])
        assert len(consumer.poll(5_000)) == 5
    if reset_to is not None:
        sim.admin().alter_consumer_group_offsets("g", {("clicks", 0): reset_to})
    assert viz.Overview(sim).scene["curves"][0]["points"][-1][1] == lag


def test_a_partition_that_is_no_longer_assigned_has_no_lag():
    sim, _ = start(2)
    consumer = sim.consumer()
    for index in 0, 1:
        consumer.assign([("clicks", index)])
        consumer.poll(1_000)
    sim.producer().send("clicks", b"tea", partition=0).result()
    assert bars_of(sim)[0]["strips"][0]["lag"] == 0
    assert "lag 1" not in viz.Offsets(sim).svg()


def test_with_acks_0_nobody_waits_for_an_acknowledgement():
    sim, _ = start(1)
    sim.producer(client_id="site", acks=0, linger_ms=2_000).send("clicks", b"tea")
    sim.run(3_000)
    assert viz.Overview(sim).text().startswith("site waited up to 2 s until a record was sent.")


def test_overlapping_outages_are_not_added_up():
    sim, brokers = start(1, 5, "other")
    sim.admin().create_topics([mk.NewTopic("clicks", replicas=[[1], [2]])])
    sim.run(1_000)
    for act in brokers[0].pause, brokers[1].pause, brokers[0].resume:
        act()
        sim.run(600)
    sim.run(300)
    brokers[1].resume()
    sim.run(1_000)
    assert "clicks-1 had no working leader for 1.5 s, and " in viz.Overview(sim).text()


def filled(partitions=1, count=20, topic="clicks"):
    sim, _ = start(partitions, topic=topic)
    with sim.producer() as producer:
        for number in range(count):
            producer.send(topic, b"%d" % number, partition=number % partitions)
    return sim


def subscribed(sim, name="A", group="g", **configs):
    configs = {"auto_offset_reset": "earliest", **configs}
    consumer = sim.consumer(client_id=name, group_id=group, **configs)
    consumer.subscribe("clicks")
    return consumer


def last_lag(sim):
    return viz.Overview(sim).scene["curves"][0]["points"][-1][1]


def test_a_partition_that_nobody_has_taken_counts_and_is_drawn():
    sim = filled(2)
    busy, idle = subscribed(sim), subscribed(sim, "B")
    for consumer in idle, busy:  # they send JoinGroup
        consumer.poll(1_000)
    sim.run(6_000)
    idle.poll(0)  # it sends SyncGroup
    for _ in range(10):
        busy.poll(1_000)
    assert last_lag(sim) == 10
    assert "B has joined group g, but takes partitions only in poll()" in viz.Overview(sim).text()
    labels = steps_of(viz.Groups(sim))[-1]["labels"]
    assert "clicks-1" in labels and any(each.startswith("no reader for") for each in labels)


@pytest.mark.parametrize(("reset", "lag"), [("earliest", 21), ("latest", 0)])
def test_without_a_commit_the_reset_policy_decides_the_lag(reset, lag):
    sim = filled()
    with subscribed(sim, auto_offset_reset=reset, enable_auto_commit=False) as consumer:
        consumer.poll(5_000)
        sim.producer().send("clicks", b"tea").result()
        assert consumer.poll(1_000)
    assert last_lag(sim) == lag


def test_a_deleted_group_has_no_lag():
    sim = filled()
    with subscribed(sim, max_poll_records=5) as consumer:
        consumer.poll(5_000)
    sim.admin().delete_consumer_groups(["g"])
    assert last_lag(sim) == 0


@pytest.mark.parametrize(("seeks", "skipped"), [([15], 10), ([15, 5], 0)])
def test_the_views_agree_on_what_was_skipped(seeks, skipped):
    sim = filled()
    consumer = subscribed(sim, max_poll_records=5)
    consumer.poll(5_000)
    for offset in seeks:
        consumer.seek(("clicks", 0), offset)
        consumer.poll(1_000)
    for view in viz.Overview, viz.Offsets, viz.Groups:
        counts = re.search(r"(\d+) (?:records )?skipped|skipped (\d+)", view(sim).svg())
        assert (int(counts[counts.lastindex]) if counts else 0) == skipped


@pytest.mark.parametrize(
    ("start", "has_ended", "skipped"),
    [(3, True, 0), (5, True, 0), (8, True, 3), (5, False, 5), ("latest", True, 20)],
)
def test_a_reader_that_continues_where_another_ended_skips_nothing(start, has_ended, skipped):
    sim = filled()
    first = sim.consumer(client_id="first", auto_offset_reset="earliest", max_poll_records=5)
    first.assign([("clicks", 0)])
    first.poll(1_000)
    if has_ended:
        first.close()
    second = sim.consumer(client_id="second")
    second.assign([("clicks", 0)])
    if start != "latest":
        second.seek(("clicks", 0), start)
    second.poll(1_000)
    for view in viz.Overview, viz.Offsets:
        counts = re.search(r"(\d+) (?:records )?skipped|skipped (\d+)", view(sim).svg())
        assert (int(counts[counts.lastindex]) if counts else 0) == skipped
    assert "first and second read without joining a group" in viz.Groups(sim).text()


def test_a_member_that_seeks_to_its_checkpoint_in_a_new_group_skips_nothing():
    sim = filled()
    with subscribed(sim, group="g", max_poll_records=5) as consumer:
        consumer.poll(5_000)
    consumer = sim.consumer(client_id="B", group_id="h")
    consumer.subscribe("clicks", on_assign=lambda _: consumer.seek(("clicks", 0), 5))
    assert consumer.poll(5_000)[0].offset == 5
    for view in viz.Overview(sim), viz.Offsets(sim), viz.Groups(sim, group="h"):
        assert not re.search("skipped|missed", view.svg() + view.text())


def test_a_seek_far_beyond_the_log_can_be_drawn():
    sim = filled()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("clicks", 0)])
    consumer.seek(("clicks", 0), 10**15)
    assert len(consumer.poll(1_000)) == 20
    assert "skipped" not in viz.Overview(sim).text()


def test_a_name_that_returns_in_another_group_is_another_reader():
    sim = filled()
    for group, count in ("g", 5), ("h", 20):
        with subscribed(sim, group=group, max_poll_records=count) as consumer:
            consumer.poll(5_000)
    assert "A read 5 records." in viz.Offsets(sim, group="g").text()
    assert "skipped" not in viz.Overview(sim).text() + viz.Groups(sim, group="g").svg()


@pytest.mark.slow
def test_a_member_that_was_removed_during_a_pause_has_no_lag():
    sim, _ = start(2)
    write(sim, 200)
    join(sim, "A")
    second = join(sim, "B")
    sim.run(9_000)
    second.pause()
    sim.run(20_000)
    offsets = viz.Offsets(sim)
    assert "B was paused at" in offsets.svg() and "lag of" not in offsets.text()
    assert last_lag(sim) == 0


def test_the_chart_shows_the_run_before_a_late_reader():
    sim = filled()
    sim.run(60_000)
    subscribed(sim).poll(5_000)
    scene = viz.Overview(sim).scene
    assert scene["since"] < 5e6 and scene["prelude"][0]["points"][-1][1] == 20
    assert not viz.Overview(hot_key()).scene["prelude"]


@pytest.mark.slow
def test_members_that_share_a_colour_keep_it():
    sim, _ = start(7)
    write(sim, 50)
    for name in "ABCDEFG":
        join(sim, name)
    sim.run(10_000)
    colours = {name: colour for name, *_, colour in viz.Groups(sim).film["steps"][-1]["members"]}
    legend = viz.Overview(sim).scene["topics"][0]["readers"]
    assert {name: colour for names, colour in legend for name in names.split(" and ")} == colours


def test_a_partition_that_is_added_after_the_group_has_gone_has_no_lag():
    sim = filled()
    with subscribed(sim) as consumer:
        consumer.poll(5_000)
    sim.admin().create_partitions({"clicks": 2})
    sim.producer().send("clicks", b"tea", partition=1).result()
    assert last_lag(sim) == 0


def test_deleted_records_are_missed_and_not_skipped():
    sim = filled()
    with subscribed(sim, max_poll_records=5) as consumer:
        consumer.poll(5_000)
    sim.admin().delete_records({("clicks", 0): 15})
    assert viz.Overview(sim).text().startswith("Group g missed 10 records that the broker has")


def test_reads_without_a_group_do_not_count_for_a_namesakes_group():
    sim = filled()
    with subscribed(sim) as consumer:
        consumer.poll(5_000)
    alone = sim.consumer(client_id="A", auto_offset_reset="earliest")
    alone.assign([("clicks", 0)])
    assert alone.poll(1_000)
    assert "again" not in viz.Groups(sim).text()


def test_a_deleted_topic_leaves_no_skew_behind():
    sim, _ = start(2)
    for partitions in [0] * 200, [0, 1] * 30:
        sim.admin().delete_topics(["clicks"])
        sim.admin().create_topics([mk.NewTopic("clicks", 2)])
        with sim.producer() as producer:
            for partition in partitions:
                producer.send("clicks", b"tea", partition=partition)
    assert "clicks-0 got" not in viz.Overview(sim).text() + viz.Offsets(sim).text()


def test_deleting_a_topic_is_no_failover():
    sim = filled()
    sim.admin().delete_topics(["clicks"])
    assert viz.Overview(sim).findings == [["20 records were deleted.", "Offsets(sim)"]]


@pytest.mark.slow
def test_markers_make_no_skew():
    sim, _ = start(2)
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    for partition, count in [(0, 1)] * 30 + [(1, 18)]:
        with producer.transaction():
            for _ in range(count):
                producer.send("clicks", b"tea", partition=partition)
    assert "clicks-0 got" not in viz.Overview(sim).text() + viz.Offsets(sim).text()


def test_only_connects_own_topics_are_left_out():
    assert bars_of(filled(topic="connect-status-updates"))[0]["records"] == 20


def test_a_lost_quorum_is_a_finding():
    sim, brokers = start(1, 3)
    for broker in brokers[:2]:
        broker.kill()
    sim.run(10_000)
    assert viz.Overview(sim).findings[0] == ["The controllers have no leader.", "Election(sim)"]


def test_with_acks_0_no_lost_record_is_called_acknowledged():
    sim, (broker,) = start(1)
    producer = sim.producer(client_id="site", acks=0)
    producer.send("clicks", b"tea").result()
    sim.run(100)
    sim.cut("site", broker.name)
    producer.send("clicks", b"cake").result()
    broker.kill()
    sim.heal()
    sim.run(1_000)
    assert viz.Overview(sim).findings[1][0] == "1 record was lost."


def test_what_still_blocks_comes_first():
    sim, (broker,) = start(2)
    till = sim.producer(client_id="till", transactional_id="t")
    till.init_transactions()
    till.begin_transaction()
    till.send("clicks", b"tea", partition=1).result()
    with pytest.raises(mk.KafkaError):
        sim.producer().send("clicks", bytes(2_000_000)).result()
    broker.kill()
    sim.run(2_000)
    assert [sentence for sentence, _ in viz.Overview(sim).findings[:2]] == [
        "clicks-0 has had no working leader for 2 s, and 1 other partition has none either.",
        "A transaction of till is still open, so read_committed cannot pass offset 0 of clicks-1.",
    ]


@pytest.mark.slow
def test_exactly_once_shows_its_abort_and_neither_a_loss_nor_an_equal_record():
    sim = filled(count=7)

    async def once(app):
        configs = {"enable_auto_commit": False, "max_poll_records": 3, "session_timeout_ms": 6_000}
        consumer = app.consumer(group_id="g", auto_offset_reset="earliest", **configs)
        producer = app.producer(transactional_id="once")
        await producer.init_transactions()
        consumer.subscribe("clicks")
        while True:
            if records := await consumer.poll(500):
                async with producer.transaction(consumer):
                    for _ in records:
                        await app.sleep(200)
                        await producer.send("out", b"paid")

    process = sim.process(once)
    sim.run_until(lambda: len(sim.records()) == 13)
    process.kill()
    process.restart()
    sim.run(15_000)
    overview = viz.Overview(sim)
    assert [sentence for sentence, _ in overview.findings[:3]] == [
        "once-1 waited 6 s to join group g, "
        "because the session of the earlier once-1 had not expired yet.",
        "2 records were aborted, so read_committed skips them.",
        "Group g read 3 records again after an abort.",
    ]
    assert "2 aborted" in overview.svg() and "equal" not in viz.Offsets(sim).svg()


def test_an_abort_before_any_write_is_no_failure():
    sim, _ = start(1)
    till = sim.producer(client_id="till", transactional_id="t")
    till.init_transactions()
    till.begin_transaction()
    till.send("clicks", b"tea")
    till.abort_transaction()
    ((sentence, _),) = viz.Overview(sim).findings
    assert sentence == "till aborted a transaction before 1 record was written."


@pytest.mark.slow
@pytest.mark.parametrize("linger_ms", range(4))
def test_a_write_during_its_deletion_does_not_revive_a_topic(linger_ms):
    sim = mk.Simulator(seed=1)
    leader, *_ = sim.cluster(brokers=3, controllers=1, auto_create_topics_enable=False)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("old", replicas=[[1, 2, 3]])])
    producer = sim.producer(linger_ms=linger_ms, acks=1)
    producer.send("old", b"tea").result()
    sim.run(1_000)
    producer.send("old", b"cake")
    admin.delete_topics(["old"])
    sim.run(2_000)
    leader.kill()
    sim.run(20_000)
    overview = viz.Overview(sim)
    assert not overview.scene["topics"] and not re.search("leader|sync", overview.text())
    assert [sentence for sentence, _ in overview.findings if "lost" in sentence] == [NONE_LOST]
    assert viz.Segments(sim).missing


def test_idle_faults_are_not_drawn_and_a_cut_names_all_its_brokers():
    sim, brokers = start(brokers=3)
    write(sim, 10)
    member = join(sim, "A")
    sim.run(5_000)
    for _ in range(2):
        brokers[2].kill()
        sim.run(1_000)
    assert [words for *_, words in viz.Overview(sim).scene["faults"]] == ["broker 3 killed"]
    assert [event["who"] for event in viz.Groups(sim).film["times"]["events"]] == ["broker-3"]
    for broker in brokers:
        sim.cut(member.name, broker.name)
    sim.run(40_000)
    assert "A was cut off from broker-1, broker-2 and broker-3." in viz.Groups(sim).text()
