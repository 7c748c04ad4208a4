"""Segments draws the files of any run, and Apache Kafka's search in them."""

import json
from random import Random
from struct import pack

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.lab.course.build_kafka.kafka import Kafka, our_code, texts_with
from minikafka.viz import Segments
from minikafka.viz.views.segments.directory import Directory
from minikafka.viz.views.segments.stored_log import StoredLog

from .controls import places_of, resize
from .helpers import click, says, steps_of
from .helpers import show as show
from .log_programs import large, shop, state_of

on_both = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


def labels_of(view):
    """The labels of the last picture. Every step must fit a narrow picture too."""
    steps_of(view, 300)
    return steps_of(view)[-1]["labels"]


@pytest.mark.sample(every=2)
@pytest.mark.slow
@on_both
def test_segments_tells_the_appends_and_rolls_of_the_trace(kafka):
    view, random = Segments(kafka=kafka), Random(1)
    for _ in range(60):
        if is_append := random.random() < 0.45:
            view.act("append")
        else:
            view.offset = random.choice([each for each in range(36) if each != view.offset])
        events = [e for e in view.sim.trace.of("append", "roll") if e.what["topic"] == "orders"]
        sizes = [e.what["size_bytes"] for e in events if e.kind == "append"]
        bases = sorted({0, *(e.what["base_offset"] for e in events if e.kind == "roll")})
        offset, last, said = view.offset, len(sizes) - 1, view.text()
        assert [file["base"] for file in view.log["files"]] == bases
        if is_append and "no room" in said:
            assert last == 35
        elif is_append and last in bases:
            assert said.startswith(f"Record {last} did not fit") and f"{last:04}.log" in said
        elif is_append:
            assert f"{bases[-1]:04}.log, which now has {sum(sizes[bases[-1] :]):,} of" in said
        elif offset > last:
            assert f"offset {last}." in said and ("OUT_OF_RANGE" in said) == (offset > last + 1)
        else:
            base = max(each for each in bases if each <= offset)
            walked = (offset - base) % 5  # an entry follows every 4,096 bytes
            assert f"{base:04}.log" in said and f"record {offset}" in said
            assert (f"index to record {offset - walked}," in said) == (offset - base >= 5)
            assert (f"past {walked} record" in said) == (walked > 0)
        labels_of(view)
    assert last == 35


def test_segments_draws_no_jump_for_a_broker_that_ignores_its_index():
    walking = """def position_of(self, offset):
    found = (at for at, header in self.headers(0) if header.last_offset >= offset)
    return next(found, self.size_bytes)"""
    view = Segments(kafka=Kafka(texts_with({"Segment.position_of": walking})))
    assert "starts at byte 0, and walks past 8 records" in view.text()
    with pytest.raises(ValueError, match="choose append"):
        view.act("delete")


@pytest.mark.slow
def test_a_reader_appends_and_asks_for_offsets(show):
    page = show(Segments())
    page.emulate_media(reduced_motion="reduce")
    click(page, "append a record")
    says(page, "Record 23 went to the end")
    page.get_by_role("button", name="append a record").press("Enter")
    says(page, "Record 24 did not fit")
    page.locator(".mk-picture").get_by_text("7", exact=True).click()
    says(page, "to record 5, and walks past 2 records to record 7")
    page.get_by_role("slider", name="find offset").press("ArrowRight")
    says(page, "For offset 8")


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(("kafka", "width"), [(None, 300), (None, 840), (tiny, 520)])
def test_the_button_starts_the_story_again_at_its_end_and_keeps_its_place(show, kafka, width):
    view = Segments(kafka=kafka)
    first = view.log
    page = show(view)
    page.emulate_media(reduced_motion="reduce")
    resize(page, width)
    places = places_of(page)
    for offset in range(23, 36):
        click(page, "append a record")
        says(page, f"Record {offset} ")
        assert places_of(page) == places
    assert "no room for more records" in page.get_by_role("status").inner_text()
    assert width < 840 or page.locator(".mk-widget").bounding_box()["height"] <= 440
    click(page, "start again")
    says(page, "For offset 20")
    assert view.log == first and places_of(page) == places
    click(page, "append a record")
    says(page, "Record 23 went")


@pytest.mark.slow
def test_a_reader_goes_from_a_search_that_cannot_be_drawn_to_one_that_can(show):
    pick = "self.segments[after - 1]"
    tries = "next(it for it in self.segments if it.position_of(offset) < it.size_bytes)"
    kafka = Kafka(texts_with({"Log.read": our_code("Log.read").replace(pick, tries)}))
    page = show(Segments(kafka=kafka))
    page.emulate_media(reduced_motion="reduce")
    says(page, "cannot draw this search, because it reads other files too")
    page.locator(".mk-picture").get_by_text("7", exact=True).click()
    says(page, "walks past 2 records to record 7")
    page.locator(".mk-picture").get_by_text("14", exact=True).click()
    says(page, "finds record 14 in")


@pytest.mark.slow
def test_a_roll_has_its_reason():
    full = Segments(shop(8, value=b"x" * 200, internal_segment_bytes=1_500)[0])
    assert "closed: the next batch did not fit" in labels_of(full)
    old = Segments(shop(5, pause_ms=400, segment_ms=1_000)[0])
    assert "closed: older than segment.ms" in labels_of(old)
    assert old.settings == "segment.ms = 1 s"


@pytest.mark.slow
def test_retention_deletes_a_whole_file():
    sim, _ = shop(6, pause_ms=600, segment_ms=1_000, retention_ms=2_000)
    view = Segments(sim)
    assert "offsets 2–5 in 2 files. Retention has deleted 1 whole file." in view.text()
    assert "deleted" in labels_of(view) and "deleted" not in labels_of(
        Segments(sim, until_ms=2_000)
    )
    view.offset = 0
    assert "starts at offset 2" in view.text() and "OFFSET_OUT_OF_RANGE" in view.text()


def test_a_power_failure_cuts_the_end():
    sim, _ = shop(8)
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    assert "has lost power. Restart it" in Segments(sim).text()
    broker.restart()
    end = broker.statistics().partitions[0].log_end_offset
    assert f"A power failure cut off offsets {end}–7" in labels_of(Segments(sim))


def test_deleted_records_stay_in_their_file():
    sim, _ = shop()
    sim.admin().delete_records({("meals", 0): 4})
    view = Segments(sim)
    assert "The records before offset 4 were deleted." in view.text()
    assert {"active: new records go here", "4 · bun"} <= {*labels_of(view)}


def test_compacted_files_are_told_as_the_past_and_are_not_searched():
    sim, producer = shop(0, cleanup_policy="compact", segment_ms=1_000)
    for _ in range(8):
        producer.send("meals", b"tea", key=b"ann")
        sim.run(600)
    sim.run(40_000)
    view = Segments(sim)
    assert view.text().startswith("Before compaction") and "removed 5 records" in view.text()
    view.offset = 1
    assert view.text().startswith("Compaction has rewritten") and "found 1" not in labels_of(view)


def test_it_says_what_is_missing_or_refused():
    assert "No log has a record" in Segments(mk.Simulator()).text()
    with pytest.raises(ValueError, match="never changes your run"):
        Segments(shop()[0]).act("append")
    with pytest.raises(TypeError, match="topic="):
        Segments(topic="meals")


@pytest.mark.slow
def test_a_large_run_has_a_small_picture():
    view = Segments(large())
    assert "1 of 12 partitions" in view.note and len(json.dumps(view.log)) < 30_000
    assert labels_of(view)


@pytest.mark.sample(every=5)
@pytest.mark.slow
@on_both
@pytest.mark.parametrize("seed", range(4))
def test_random_files_and_searches_are_those_on_the_disk(kafka, seed):
    random, sim = Random(seed), mk.Simulator(seed)
    limit = random.choice([7_000, 20_000, 10**6])
    if kafka:
        (broker,) = kafka.cluster(sim, brokers=1, log_segment_bytes=limit)
        producer, topic = kafka.Producer(sim, sim.address(), "meals"), []
    else:
        sim, producer = shop(
            0,
            internal_segment_bytes=limit,
            segment_ms=random.choice([2_000, 10**6]),
            retention_bytes=random.choice([-1, 9_000]),
        )
        (broker,), topic = sim.broker_hosts(), ["meals"]
    for _ in range(random.randint(1, 60)):
        for _ in range(random.choice([1, 1, 6])):
            producer.send(*topic, b"x" * random.choice([3, 200, 900]))
        producer.flush()
        sim.run(random.choice([0, 500]))
        if random.random() < 0.06:
            broker.crash(torn=True) if random.random() < 0.6 else broker.close()
            broker.restart()
            sim.run(3_000)
    files = broker.files.copy()
    for segment in broker.node.partitions["meals", 0].log.segments if kafka else ():
        base = segment.base_offset  # a tiny broker's index is in memory, and has byte 0 too
        entries = (pack(">ii", offset - base, place) for offset, place in segment.index[1:])
        files.replace(f"meals-0/{base:020}.index", b"".join(entries))
    before, disk = state_of(sim), StoredLog(Directory("meals-0", files))
    view = Segments(sim)
    assert f" in {len(disk.files)} file" in view.text() and labels_of(view)
    active = view.log["files"][-1]
    if "flushed" in active:
        content = broker.files._files[f"meals-0/{active['base']:020}.log"]
        assert active["flushed"][1] == content.flushed_bytes
    offsets = range(disk.recovery.start, disk.recovery.end)
    for view.offset in random.sample(offsets, min(4, len(offsets))):
        assert view.log["searches"][str(view.offset)] == disk.find_offset(view.offset)
        assert labels_of(view)
    assert state_of(sim) == before


def test_a_compacted_log_that_has_grown_does_not_lose_more_than_it_had():
    sim = mk.Simulator(seed=4)
    sim.broker(log_cleaner_backoff_ms=1_000)
    configs = {"cleanup.policy": "compact", "segment.ms": 3_000, "min.cleanable.dirty.ratio": 0.01}
    sim.admin().create_topics([mk.NewTopic("prices", configs=configs)])
    producer = sim.producer()
    for n in range(12):
        producer.send("prices", None if n == 1 else b"%d" % n, key=b"k%d" % (n % 3)).result()
        sim.run(1_000)
    view = Segments(sim)
    assert "had offsets 0–3 in 2 files. Since then, it has grown to offset 11, and" in view.text()
    assert "1 · k1: tombstone" in labels_of(view)


def test_a_new_leader_without_records_does_not_mean_that_none_was_sent():
    sim = mk.Simulator(seed=8)
    leader, *_ = sim.cluster(2, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    sim.cut("broker-1", "broker-2")
    sim.producer(acks=1).send("orders", b"tea").result()
    leader.kill()
    sim.run(11_000)
    assert Segments(sim).text().startswith("The current leader has no record.")


@pytest.mark.slow
def test_a_file_whose_limit_is_beyond_the_picture_is_not_full():
    assert "not full →" in labels_of(Segments(shop()[0]))
    assert "not full →" in labels_of(Segments(shop(1, value=b"tea", internal_segment_bytes=700)[0]))
    assert "→" not in "".join(labels_of(Segments(shop(internal_segment_bytes=700)[0])))


@pytest.mark.slow
@pytest.mark.parametrize(("is_acknowledged", "label"), [(True, "0–1 lost"), (False, "0–1 gone")])
def test_only_acknowledged_records_are_called_lost(is_acknowledged, label):
    sim = mk.Simulator(seed=1)
    broker = sim.broker()
    producer = sim.producer(client_id="shop", acks=1)
    producer.send("orders", b"tea").result()
    if not is_acknowledged:
        sim.cut("broker-1", "shop", both_ways=False)
    producer.send("orders", b"cake")
    sim.run(100)
    broker.crash()
    broker.restart()
    assert label in labels_of(Segments(sim))


def test_a_marker_is_not_counted_as_a_record():
    sim = mk.Simulator(seed=1)
    sim.broker()
    producer = sim.producer(transactional_id="shop")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("orders", b"tea")
    producer.commit_transaction()
    sim.run(100)
    assert repr(Segments(sim)) == "Segments(1 record in 1 file)"


def test_a_plain_run_has_no_ruler_and_says_nothing_about_memory():
    view = Segments(shop(retention_ms=3_600_000)[0])
    assert not view.log["rulers"] and "only in memory" not in labels_of(view)


@pytest.mark.slow
def test_the_age_of_a_file_is_drawn_against_its_retention():
    sim, producer = shop(0, retention_ms=4_000)
    for _ in range(4):
        sim.run(2_000)
        producer.send("meals", b"tea").result()
    assert {"retention.ms: 4 s", "6 s old, but still there"} <= {*labels_of(Segments(sim))}
    producer.send("meals", b"tea", timestamp_ms=sim.now // 1_000 + 600_000).result()
    assert "timestamps up to 10 minutes ahead" in labels_of(Segments(sim))


def test_a_compacted_topic_has_no_limit_of_retention():
    sim, producer = shop(0, retention_ms=1_000, cleanup_policy="compact")
    producer.send("meals", b"tea", b"ann").result()
    sim.run(3_000)
    assert not Segments(sim).log["rulers"]


@pytest.mark.slow
def test_many_files_are_all_on_the_ruler():
    sim, _ = shop(200, value=b"tea", internal_segment_bytes=150, retention_bytes=700)
    sim.run(2_000)
    labels = labels_of(Segments(sim))
    assert {"95 files deleted", "710 B in 5 files", "retention.bytes: 700 B"} <= {*labels}


@pytest.mark.slow
def test_records_stay_in_memory_after_a_kill_but_not_after_a_power_failure():
    sim, _ = shop(6, flush_messages=4)
    (broker,) = sim.broker_hosts()
    broker.kill()
    assert "has not flushed offsets 4–5" in Segments(sim).text()
    broker.restart()
    assert {"on the disk", "only in memory"} <= {*labels_of(Segments(sim))}
    broker.crash()
    broker.restart()
    assert {"on the disk", "4–5 lost", "was only in memory"} <= {*labels_of(Segments(sim))}


@pytest.mark.slow
def test_a_torn_batch_has_the_bytes_that_were_on_the_disk():
    sim, _ = shop(8, value=b"tea")
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    rest = len(broker.files.read(f"meals-0/{0:020}.log")) % 71
    broker.restart()
    view = Segments(sim)
    assert "torn" in labels_of(view) and f"only {rest} of its 71 bytes" in view.text()


@pytest.mark.slow
def test_a_damaged_batch_is_neither_torn_nor_only_in_memory():
    sim, _ = shop(4, value=b"tea", flush_messages=1)
    (broker,) = sim.broker_hosts()
    broker.crash()
    broker.files.rot(f"meals-0/{0:020}.log", 2 * 71 - 2)
    broker.restart()
    labels = " ".join(labels_of(Segments(sim)))
    assert "1–3 lost" in labels and "torn" not in labels and "memory" not in labels


@pytest.mark.parametrize("whole", [0, 2])
@pytest.mark.parametrize("rest", [0, 30])
def test_it_draws_what_the_recovery_of_a_tiny_broker_has_cut_off(whole, rest):
    sim = mk.Simulator(seed=7)
    (broker,) = tiny.cluster(sim, brokers=1, parts=[])
    producer = sim.producer()
    for _ in range(4):
        producer.send("orders", b"tea").result()
    broker.crash()
    broker.files.open(f"orders-0/{0:020}.log").truncate(whole * 71 + rest)  # as if never flushed
    broker.restart()
    sim.run(100)
    cut = Segments(sim).log["steps"][-1]["cut"]
    assert (cut["cause"], cut["offsets"]) == ("power", [whole, 4])
    assert cut["torn"] == ([rest, 71] if rest else [])


def test_a_long_heading_fits_a_phone():
    sim, producer = shop(0)
    producer.send("a-topic-with-a-very-long-name", b"tea").result()
    assert "a-topic-with-a-very-long-name-0 on broker-1" in labels_of(Segments(sim))


@pytest.mark.slow
def test_a_purged_file_is_not_measured_against_a_later_limit():
    sim, _ = shop(retention_ms=1_000)
    sim.run(5_000)
    sim.admin().alter_configs({("topic", "meals"): {"retention.ms": 20_000}})
    labels = " ".join(labels_of(Segments(sim)))
    assert "had another limit then" in labels and "retention.ms:" not in labels


def aged_shop():
    """A log with files that were closed and deleted by age."""
    return shop(4, pause_ms=2_500, segment_ms=2_000, retention_ms=5_000)[0]


@pytest.mark.parametrize(
    ("resource", "configs"),
    [
        (("topic", "meals"), {"delete.retention.ms": 1_234}),
        (("topic", "meals"), {"retention.bytes": 10**9}),
        (("topic", "meals"), {"segment.index.bytes": 10**6}),
        (("topic", "meals"), {"segment.bytes": 10**7}),
        (
            ("broker", ""),
            {"log.retention.ms": 10**6, "log.roll.ms": 10**6},
        ),  # the topic has its own
        (("broker", "1"), {"log.segment.delete.delay.ms": 5}),
    ],
)
def test_another_config_changes_no_reason_and_no_limit(resource, configs):
    sim = aged_shop()
    sim.admin().alter_configs({resource: configs})
    assert {
        "deleted: its newest record was older than retention.ms",
        "closed: older than segment.ms",
        "retention.ms: 5 s",
    } <= {*steps_of(Segments(sim))[-1]["labels"]}


def test_a_limit_that_has_its_old_value_again_is_not_another_limit():
    sim = aged_shop()
    for retention_ms in 60_000, 5_000:
        sim.admin().alter_configs({("topic", "meals"): {"retention.ms": retention_ms}})
    assert "another limit" not in Segments(sim).svg()


def test_a_span_has_the_limits_of_its_own_time():
    sim = aged_shop()
    until_ms = sim.now / 1_000
    sim.admin().alter_configs({("topic", "meals"): {"retention.ms": 60_000}})
    view = Segments(sim, until_ms=until_ms)
    assert "retention.ms = 5 s" in view.settings and "retention.ms: 5 s" in view.svg()
    assert "another limit" not in view.svg() and "another limit" in Segments(sim).svg()


def test_a_changed_broker_default_is_another_limit_in_any_unit():
    sim = mk.Simulator(seed=1)
    sim.broker(log_retention_minutes=1, log_retention_check_interval_ms=10_000)
    sim.producer().send("orders", b"tea").result()
    sim.run(80_000)
    sim.admin().alter_configs({("broker", ""): {"log.retention.ms": 60_000}})
    assert "another limit" not in Segments(sim).svg()
    sim.admin().alter_configs({("broker", ""): {"log.retention.ms": 600_000}})
    assert "another limit" in Segments(sim).svg()


def test_a_roll_for_the_compaction_lag_is_not_blamed_on_segment_ms():
    sim, producer = shop(0, cleanup_policy="compact", max_compaction_lag_ms=1_000)
    for _ in range(2):
        producer.send("meals", b"tea", key=b"ann").result()
        sim.run(1_500)
    view = Segments(sim)
    assert "in 2 files" in view.text() and "segment.ms" not in view.svg()


@pytest.mark.slow
def test_the_ruler_has_the_limit_that_is_exceeded():
    sim, _ = shop(40, value=b"tea", retention_ms=10_000, retention_bytes=300)
    sim.run(5_000)
    assert "retention.bytes: 300 B" in labels_of(Segments(sim))


def test_deleted_records_have_no_age():
    sim, producer = shop(0, retention_ms=5_000)
    for _ in range(4):
        producer.send("meals", b"tea").result()
        sim.run(2_000)
    sim.admin().delete_records({("meals", 0): 2})
    labels = labels_of(Segments(sim))
    assert "1 file, up to 4 s old" in labels and labels.count("…0000.log") == 2


@pytest.mark.slow
def test_files_of_one_age_are_counted():
    sim, _ = shop(40, value=b"tea", internal_segment_bytes=300, retention_ms=240_000)
    sim.run(180_000)
    assert "10 files, up to 3 minutes old" in labels_of(Segments(sim))


@pytest.mark.slow
def test_a_loss_includes_its_torn_batch_and_keeps_its_cause_after_a_kill():
    sim, _ = shop(400, value=b"tea")
    (broker,) = sim.broker_hosts()
    broker.crash(torn=True)
    whole = len(broker.files.read(f"meals-0/{0:020}.log")) // 71
    broker.restart()
    broker.kill()
    view = Segments(sim)
    assert f"{whole}–399 lost" in labels_of(view)
    narrow = steps_of(view, 300)[-1]["labels"]
    assert {"broker-1, after a power failure", "torn"} <= {*narrow}


def test_it_shows_that_a_timestamp_was_old_on_arrival():
    sim = mk.Simulator(seed=1)
    sim.broker(log_retention_ms=60_000)
    sim.run(180_000)
    sim.producer().send("orders", b"tea", timestamp_ms=0).result()
    labels = steps_of(Segments(sim))[-1]["labels"]
    assert "timestamps were up to 3 minutes old when they arrived" in labels
