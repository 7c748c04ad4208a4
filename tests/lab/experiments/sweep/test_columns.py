"""A sweep counts everybody who waits, at both ends, and `count_work` waits for discoveries."""

from contextlib import suppress
from math import inf

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.lab import count_work, sweep
from minikafka.lab.experiments.sweep import columns
from minikafka.lab.experiments.sweep.rows import WIDTH, Rows

RACK = {"seeds": 1, "workers": 1, "network": "one rack"}
STALL = ["200 ms: pause broker-1", "1200 ms: resume broker-1"]
QUICK = {"offsets_topic_num_partitions": 1, "group_initial_rebalance_delay_ms": 0}


def measure(story, **options):
    rows = sweep(lambda sim, _: story(sim), {"_": [0]}, **RACK | options)
    return rows[0] | {"notes": rows.notes}


def start(sim, **configs):
    sim.broker(**QUICK | configs)
    sim.admin().create_topics([mk.NewTopic("orders")])


def sell(sim, ms=2_000, **configs):
    till = sim.producer(**configs)

    def buy():
        with suppress(mk.KafkaError):
            till.send("orders", bytes(1_000))

    stop = sim.arrivals(0.1, buy)
    sim.run(ms)
    stop()


def reader(done=None, pattern=None, **configs):
    async def billing(app):
        consumer = app.consumer(**{"group_id": "g", "auto_offset_reset": "earliest"} | configs)
        consumer.subscribe(() if pattern else "orders", pattern=pattern)
        while True:
            values = [record.value for record in await consumer.poll(1_000)]
            if done is not None:
                done.extend(values)

    return billing


def shop(sim, **configs):
    start(sim)
    sell(sim, **configs)


@pytest.mark.slow
def test_a_small_buffer_hides_no_wait():
    small, large = sweep(shop, {"buffer_memory": [32_768, 1 << 25]}, acts=STALL, **RACK)
    assert small["p95_ms"] == pytest.approx(large["p95_ms"], abs=5) and small["p95_ms"] > 800
    assert small["late_arrivals"] > 70 > 3 > large["late_arrivals"]


@pytest.mark.slow
def test_max_block_ms_counts_from_the_arrival():
    settings = {"buffer_memory": [16_384], "max_block_ms": [200]}
    (row,) = sweep(shop, settings, acts=STALL, **RACK)
    sim, times = mk.Simulator(seed=0), []
    start(sim)
    sim.arrivals(0.1, lambda: times.append(sim.now))
    sim.run(2_000)
    assert row["failed"] == pytest.approx(sum(2e5 < time < 1e6 for time in times), abs=2)


def test_other_code_that_runs_during_a_late_call_is_not_late():
    sim, seen = mk.Simulator(), set()

    def slow():
        sim.call_later(1, lambda: seen.add(sim._arriving))
        sim.run(50)

    sim.arrivals(1, slow)
    sim.run(200)
    assert seen == {sim._arriving} == {None}


def test_a_users_later_records_include_the_wait_for_the_earlier_ones():
    def burst(sim, by_arrival):
        start(sim)
        till = sim.producer(buffer_memory=16_384)
        till.send("orders").result()
        sim.run(300)

        def buy():
            stop()
            for _ in range(100):
                till.send("orders", bytes(1_000))

        stop = sim.arrivals(1, buy)
        if not by_arrival:
            buy()
        sim.run(2_000)

    user, loop = (sweep(burst, {"by_arrival": [it]}, acts=STALL, **RACK) for it in (True, False))
    assert user[0]["p50_ms"] > 800 and columns.LOOP_NOTE not in user.notes
    assert loop[0]["p50_ms"] < 10 and columns.LOOP_NOTE in loop.notes


def test_users_who_wait_for_their_results_are_late_or_missed():
    def patient(sim):
        start(sim)
        till = sim.producer(linger_ms=20)
        sim.arrivals(0.1, lambda: till.send("orders").result())
        sim.run(2_000)

    row = measure(patient)
    assert row["late_arrivals"] > 90 and row["missed_arrivals"] > 70
    assert columns.LATE_NOTE in row["notes"]


def test_the_users_behind_one_stalled_call_count_with_their_wait():
    def patient(sim):
        start(sim)
        till = sim.producer(linger_ms=0)
        sim.arrivals(0.1, lambda: till.send("orders").result())
        sim.run(2_000)

    row = measure(patient, acts=["1900 ms: pause broker-1", "2900 ms: resume broker-1"])
    assert row["missed_arrivals"] > 70 and 700 < row["p95_ms"] < row["p99_ms"] < 1_001


@pytest.mark.parametrize("timeout_ms", [400, 120_000])
def test_a_record_that_has_failed_or_is_stuck_at_the_end_is_infinitely_slow(timeout_ms):
    def story(sim):
        start(sim)
        sim.process(reader())
        timeouts = {"delivery_timeout_ms": timeout_ms, "request_timeout_ms": 300}
        sell(sim, 4_000, metadata_recovery_strategy="none", **timeouts)

    row = measure(story, acts=["3 s: pause broker-1"])
    assert row["p50_ms"] < 10 and row["p99_ms"] == row["poll_p99_ms"] == inf


def test_a_record_that_a_paused_consumer_has_not_polled_is_infinitely_slow():
    def story(sim):
        start(sim)
        sim.process(reader())
        sell(sim, 4_000)

    row = measure(story, acts=["3 s: pause billing-1"])
    assert row["p99_ms"] < 10 and row["poll_p99_ms"] == inf


@pytest.mark.slow
def test_the_halves_of_a_split_batch_are_timed_to_their_poll():
    def splitting(sim):
        start(sim, message_max_bytes=2_500)
        sim.process(reader())
        sell(sim, linger_ms=100)
        sim.run(200)
        assert sim.trace.of("batch_split")

    row = measure(splitting)
    assert row["unpolled"] == row["unacknowledged"] == 0 and 100 < row["poll_p99_ms"] < 110


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("fault", ["pause", "isolate"])
def test_a_member_that_cannot_read_is_no_reader(protocol, fault):
    def story(sim):
        start(sim)
        sim.process(reader(group_protocol=protocol))
        sell(sim)

    row = measure(story, acts=[f"500 ms: {fault} billing-1", "1500 ms: repair billing-1"])
    assert row["no_reader_s"] == 1 and 950 < row["poll_p99_ms"] < 1_020
    assert row["peak_lag"] == pytest.approx(100, rel=0.25)


@pytest.mark.slow
@pytest.mark.parametrize("has_backlog", [False, True])
def test_a_groups_start_is_left_out_unless_records_were_waiting(has_backlog):
    def story(sim):
        start(sim, group_initial_rebalance_delay_ms=300)
        sim.call_later(200 * has_backlog, lambda: sim.process(reader()))
        sell(sim)

    row = measure(story)
    assert (row["poll_p99_ms"] > 400) if has_backlog else (row["poll_p99_ms"] < 10)
    assert (columns.WITH_JOIN if has_backlog else columns.WITHOUT_JOIN) in row["notes"]


def test_skipped_records_are_unpolled_but_no_lag():
    def story(sim):
        shop(sim, ms=500)
        sim.run(100)
        sim.process(reader(auto_offset_reset="latest"))
        sim.run(1_000)

    row = measure(story)
    assert (row["unpolled"], row["peak_lag"], row["poll_p50_ms"]) == (row["sent"], 0, None)


def test_two_groups_with_one_client_id_get_no_wrong_numbers():
    def measured(ids, closes=False):
        def story(sim):
            start(sim)
            for group, client_id in zip("ab", ids, strict=True):
                consumer = sim.consumer(group_id=group, client_id=client_id)
                consumer.assign([("orders", 0)])
                consumer.poll(500)
                if closes:  # the next consumer then has the same name
                    consumer.close()
            sell(sim, 500)

        return measure(story)

    assert measured("xx")["peak_lag"] == measured("xy")["peak_lag"] > 0
    row = measured("xx", closes=True)
    assert row["peak_lag"] is None and columns.OTHER_CONSUMERS_NOTE in row["notes"]


def test_the_users_own_names_replace_newer_columns():
    def story(sim, waiting):
        shop(sim, ms=50)
        return {"failed": 7} if waiting == "yes" else None

    rows = sweep(story, {"waiting": ["yes", "no"]}, **RACK)
    assert [(row["waiting"], row["failed"]) for row in rows] == [("yes", 7), ("no", None)]
    assert rows.figure("failed").layout.yaxis.title.text == "failed"


def test_the_table_shows_what_differs_and_lists_the_rest():
    rows = Rows({"codec": it, "seed": 0, "lost": 3, "batch_bytes": len(it)} for it in ("a", "bb"))
    assert repr(rows).splitlines()[1:] == [
        "codec  batch_bytes",
        "    a            1",
        "   bb            2",
        "The same in every row: lost=3.",
        "The columns that count harm: lost.",
    ]
    wide = repr(Rows([{"codec": "a", "seed": 0} | {f"column_{it}": it for it in range(20)}]))
    assert wide.count("column_") == 20 and max(map(len, wide.splitlines())) <= WIDTH


def test_a_curve_over_a_setting_has_the_spread_over_the_seeds():
    rows = Rows(
        {"acks": acks, "size": size, "seed": seed, "sent": size + more}
        for acks in (1, "all")
        for size in (1_000, 1)
        for seed, more in enumerate([0, 1, 5])
    )
    figure = rows.figure("sent", against="size")
    curve, _ = figure.data
    assert (curve.name, curve.x, curve.y) == ("acks = 1", (1, 1_000), (2, 1_001))
    assert (curve.error_y.arrayminus, curve.error_y.array) == ((1, 1), (4, 4))
    assert figure.layout.xaxis.type == "log"
    assert rows.figure("sent", against="acks").data[0].x == ("1", "all")


def test_count_work_reads_the_new_partitions_of_its_topic_and_is_not_measured():
    def story(sim):
        start(sim)
        sim.call_later(1_000, lambda: sim.admin().create_partitions({"orders": 2}))
        sim.call_later(2_000, lambda: sim.producer().send("orders", b"tea", partition=1))
        count_work(sim, [b"tea"], "orders")

    row = measure(story)
    assert row["work_lost"] == 0 and "fetches" not in row


@pytest.mark.sample(where=lambda age_s: age_s == 300)
@pytest.mark.slow
@pytest.mark.parametrize("pattern", [None, "orders.*"])
@pytest.mark.parametrize(
    ("reset", "age_s", "lost", "is_awaited"),
    [
        ("earliest", 300, 0, False),
        ("earliest", 500, 0, False),
        ("latest", 300, 1, False),
        ("earliest", 3_600, 1, True),
    ],
)
def test_count_work_waits_for_a_new_partition_or_topic(pattern, reset, age_s, lost, is_awaited):
    def story(sim):
        start(sim)
        done = []
        configs = {"auto_offset_reset": reset, "metadata_max_age_ms": age_s * 1_000}
        sim.process(reader(done, pattern, **configs))
        sim.run(10_000)
        if pattern:
            sim.producer().send("orders-eu", b"tea")
        else:
            sim.admin().create_partitions({"orders": 2})
            sim.producer().send("orders", b"tea", partition=1)
        count_work(sim, [b"tea"], done)

    row = measure(story)
    assert row["work_lost"] == lost and (columns.UNFINISHED_NOTE in row["notes"]) == is_awaited
    assert any("billing-1 had not yet discovered" in note for note in row["notes"]) == is_awaited


def test_a_user_who_retries_gets_a_new_max_block_ms():
    def story(sim):
        start(sim)
        till = sim.producer(buffer_memory=16_384, max_block_ms=200)

        def buy():
            for _ in range(6):
                with suppress(mk.KafkaError):
                    return till.send("orders", bytes(1_000))
            raise AssertionError("a user has given up after less than 1.2 s")

        sim.arrivals(0.1, buy)
        sim.run(2_000)

    assert measure(story, acts=STALL)["p95_ms"] > 800


@pytest.mark.slow
def test_a_late_user_with_a_new_producer_has_time_for_its_metadata():
    def story(sim):
        start(sim)
        sim.arrivals(1, lambda: sim.producer(max_block_ms=20).send("orders").result())
        sim.run(200)

    row = measure(story)
    assert row["failed"] == 0 and row["late_arrivals"] > 20


@pytest.mark.slow
def test_blocking_calls_that_hold_each_other_up_are_refused():
    def story(sim, tills):
        start(sim)
        for _ in range(tills):
            till = sim.producer()
            sim.arrivals(0.05, lambda till=till: till.send("orders").result())
        sim.run(1_000)

    assert sweep(story, {"tills": [1]}, **RACK)[0]["acknowledged"]
    with pytest.raises(ValueError, match="held each other up"):
        sweep(story, {"tills": [5]}, **RACK)


@pytest.mark.slow
@pytest.mark.parametrize(("end", "is_missed"), [("close", True), ("unsubscribe", False)])
@pytest.mark.parametrize("group_id", ["g", None])
def test_a_closed_consumer_is_missed_but_not_one_that_has_moved_on(end, is_missed, group_id):
    def story(sim):
        start(sim)
        consumer = sim.consumer(group_id=group_id)
        consumer.assign([("orders", 0)])
        consumer.poll(200)
        getattr(consumer, end)()
        sell(sim, 1_000)

    row = measure(story)
    assert row["no_reader_s"] == (inf if is_missed else 0)
    assert row["unpolled"] == row["peak_lag"] == is_missed * row["acknowledged"]
    assert row["poll_p99_ms"] == (inf if is_missed else None)


def test_a_gap_counts_from_the_first_send_and_covers_an_undiscovered_topic():
    def story(sim):
        start(sim)
        first = sim.process(reader(pattern="orders.*"))
        sim.run(1_000)
        sim.admin().create_topics([mk.NewTopic("orders-eu")])
        sim.run(1_000)
        sim.producer().send("orders-eu")
        sim.run(500)
        first.stop()
        sim.process(reader(pattern="orders.*"))  # it discovers the topic
        sim.run(1_000)

    assert measure(story)["no_reader_s"] == pytest.approx(0.5, abs=0.1)


def test_a_tiny_consumer_gets_only_its_fetches_and_a_note():
    def story(sim):
        shop(sim, ms=100)
        tiny.Consumer(sim, sim.address(), "orders").poll(200)

    row = measure(story)
    assert row["fetches"] and row["peak_lag"] is None
    assert columns.OTHER_CONSUMERS_NOTE in row["notes"]
