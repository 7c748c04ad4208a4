"""Streams programs on a cluster."""

import asyncio
import json
import tracemalloc

import pytest

import minikafka as mk
from minikafka.engine.program import App
from minikafka.streams import StreamsBuilder, StreamsError, TimeWindows
from minikafka.streams.stores import Checkpoint, MemoryRows
from minikafka.streams.topology import StoreSpec
from tests.streams.story import DEAD_LETTERS, FAST, JSON, check, check_at_least_once

ONCE = {"processing_guarantee": "exactly_once_v2"}


def world(configs=(), **partitions):
    sim = mk.Simulator(1, trace=False)
    sim.broker(**dict(configs))
    with sim.admin() as admin:
        admin.create_topics([mk.NewTopic(name, count) for name, count in partitions.items()])
    return sim


def send(sim, topic, records):
    with sim.producer() as producer:
        for key, value, *time_ms in records:
            data = json.dumps(value).encode(), json.dumps(key).encode()
            producer.send(topic, *data, timestamp_ms=time_ms[0] if time_ms else None)


def read(sim, topic):
    options = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    with sim.consumer(**options, consumer_timeout_ms=1_000) as consumer:
        consumer.assign(consumer.partitions_for(topic))
        return [(json.loads(record.key), json.loads(record.value)) for record in consumer]


def counter(**configs):
    builder = StreamsBuilder()
    words = builder.stream("in", **JSON).group_by(lambda key, word: word)
    words.count(name="words").to_stream().to("out", **JSON)
    return builder.program("app", **FAST, **configs)


def tasks(program, name):
    return [task.id for task in program[name].statistics().tasks if task.is_running]


@pytest.mark.slow
@pytest.mark.sample(where=lambda seed: seed == 0)
@pytest.mark.parametrize("seed", range(3))
def test_exactly_once_gives_the_serial_results_under_faults(seed, tmp_path):
    """tests/release/test_streams_seeds.py has more seeds."""
    assert check(seed, tmp_path).struck_while_restoring


@pytest.mark.slow
def test_instances_share_the_tasks_and_take_over_the_state_of_a_dead_one():
    sim, program = world(**{"in": 4, "out": 1}), counter(**ONCE)
    a = sim.process(program, name="a")
    send(sim, "in", [(n, f"w{n % 10}") for n in range(100)])
    sim.run(5_000)
    assert len(tasks(program, "a")) == 8
    sim.process(program, name="b")
    sim.run(5_000)
    assert len(tasks(program, "a")) == len(tasks(program, "b")) == 4
    expected = {f"w{n}": 10 for n in range(10)}
    assert dict(program.store("words").items()) == expected
    assert 0 < len(list(program["b"].store("words").items())) < 10
    a.kill()
    sim.run(10_000)
    assert dict(program["b"].store("words").items()) == expected
    assert list(program["a"].store("words").items()) == []
    assert program["b"].statistics().recoveries == 0


@pytest.mark.slow
def test_restoring_shows_progress_and_blocks_neither_the_group_nor_other_tasks():
    sim = world(**{"in": 1, "out": 1})
    a = sim.process(counter(**ONCE, batch_size=100), name="a")
    send(sim, "in", [(n, f"w{n}") for n in range(300)])
    sim.run(5_000)
    a.kill()
    sim.run(7_000)
    b = sim.process(
        counter(**ONCE, max_partition_fetch_bytes=1, max_poll_interval_ms=1_000), name="b"
    )
    program = b.program
    sim.network.set_link("b", "broker-1", mk.Link(latency_us=100_000))
    sim.run(1)
    assert sim.run_until(lambda: any(t.restored for t in program["b"].statistics().tasks), 20_000)
    sim.run(3_000)
    running, restoring = program["b"].statistics().tasks
    assert running.is_running
    assert 0 < restoring.restored < restoring.to_restore
    with pytest.raises(StreamsError, match="b is restoring words"):
        program.store("words").get("w1")
    sim.run(30_000)
    assert program.store("words").get("w299") == 1
    assert program["b"].statistics().recoveries == 0


@pytest.mark.slow
@pytest.mark.parametrize("is_recreated", [False, True])
def test_sqlite_continues_from_its_checkpoint_only_for_the_same_changelog(tmp_path, is_recreated):
    sim = world(**{"in": 1, "out": 1})
    program = counter(**ONCE, default_dsl_store="sqlite", state_dir=str(tmp_path))
    a = sim.process(program, name="a")
    send(sim, "in", [(n, f"w{n}") for n in range(50)])
    sim.run(5_000)
    a.kill()
    with sim.admin() as admin:
        if is_recreated:
            admin.delete_topics(["app-words-changelog"])
    a.restart()
    most = []
    sim.run_until(
        lambda: most.extend(t.to_restore for t in program["a"].statistics().tasks), 15_000
    )
    assert max(most) <= 1  # the marker of the last transaction
    assert len(list(program.store("words").items())) == (0 if is_recreated else 50)


def test_state_dir_may_be_in_the_home_folder(tmp_path, monkeypatch):
    for name in "HOME", "USERPROFILE":
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.chdir(tmp_path)
    sim = world(**{"in": 1, "out": 1})
    sim.process(counter(default_dsl_store="sqlite", state_dir="~/state"))
    sim.run(5_000)
    assert (tmp_path / "state/app/words-0.sqlite").exists()


def test_two_instances_cannot_share_a_database(tmp_path):
    sim = world(**{"in": 1, "out": 1})
    sim.expect(StreamsError)
    program = counter(default_dsl_store="sqlite", state_dir=tmp_path)
    a = sim.process(program, name="a")
    sim.run(5_000)
    a.pause()
    b = sim.process(program, name="b")
    sim.run(15_000)
    assert "its own state_dir" in str(b.error)


def test_a_rekeyed_stream_meets_the_rows_of_a_table_that_were_written_before():
    sim, builder = world(orders=2, users=5, out=1), StreamsBuilder()
    orders = builder.stream("orders", **JSON).select_key(lambda key, user: user)
    orders.left_join(builder.table("users", **JSON), lambda a, b: b).to("out", **JSON)
    send(sim, "users", [(f"u{n}", n, 1) for n in range(40)])
    send(sim, "orders", [(n, f"u{n}", 1) for n in range(40)])
    sim.process(builder.program("app", max_poll_records=3, buffered_records_per_partition=2))
    sim.run(5_000)
    assert sorted(read(sim, "out")) == sorted((f"u{n}", n) for n in range(40))


def test_inputs_are_processed_in_the_order_of_their_timestamps():
    sim, builder = world(a=1, b=1, out=1), StreamsBuilder()
    builder.stream("a", **JSON).merge(builder.stream("b", **JSON)).to("out", **JSON)
    send(sim, "a", [(0, n, n) for n in range(0, 300, 2)])
    send(sim, "b", [(0, n, n) for n in range(1, 100, 2)])
    sim.process(builder.program("app", max_poll_records=7, buffered_records_per_partition=10))
    sim.run(5_000)
    assert [value for _, value in read(sim, "out")] == [*range(100), *range(100, 300, 2)]


@pytest.mark.parametrize(
    ("partitions", "why"),
    [
        ({"a": 2, "b": 3}, "not co-partitioned.*a has 2"),
        ({"a": 2}, "create the input topics first.*b"),
    ],
)
def test_unsuitable_inputs_are_refused_with_the_reason(partitions, why):
    sim, builder = world(**partitions), StreamsBuilder()
    sim.expect(StreamsError)
    builder.stream("a").join(builder.table("b"), max)
    process = sim.process(builder.program("app"))
    sim.run(5_000)
    with pytest.raises(StreamsError, match=why):
        raise process.error


@pytest.mark.slow
@pytest.mark.parametrize("has_state", [False, True])
def test_an_input_may_grow_unless_its_keys_have_state(has_state):
    sim, builder = world(**{"in": 1, "out": 1}), StreamsBuilder()
    if has_state:
        sim.expect(StreamsError)
    stream = builder.stream("in", **JSON)
    (stream.to_table(name="t").to_stream() if has_state else stream).to("out", **JSON)
    process = sim.process(builder.program("app", metadata_max_age_ms=1_000))
    sim.run(5_000)
    with sim.admin() as admin:
        admin.create_partitions({"in": 3})
    send(sim, "in", [(n, n) for n in range(20)])
    sim.run(10_000)
    if has_state:
        assert "app-t-changelog has 1 partitions, but the inputs now need 3" in str(process.error)
    else:
        assert len(read(sim, "out")) == 20


@pytest.mark.slow
def test_closing_ends_cleanly_although_the_transaction_has_expired():
    sim, program = world(**{"in": 1, "out": 1}), counter(**ONCE, commit_interval_ms=4_000)
    a = sim.process(program, name="a")
    sim.run(4_500)
    send(sim, "in", [(0, "w")])
    sim.run(500)
    sim.admin().force_terminate_transaction("app-a")
    program.close()
    sim.run(5_000)
    assert (a.state, a.error) == ("ended", None)
    assert a.result.recoveries == 1
    a.restart()
    sim.run(20_000)
    assert read(sim, "out") == [("w", 1)]


@pytest.mark.slow
def test_a_closed_window_stays_closed_after_a_restart():
    sim, builder = world(**{"in": 1, "out": 1}), StreamsBuilder()
    windows = builder.stream("in", **JSON).group_by_key().windowed_by(TimeWindows(10), emit="close")
    windows.count().to_stream().to("out", **JSON)
    program = builder.program("app", **FAST, **ONCE)
    a = sim.process(program, name="a")
    for time_ms in 1, 15, 2, 25:
        send(sim, "in", [("k", 0, time_ms)])
        sim.run(10_000)
        a.kill()
        a.restart()
    assert read(sim, "out") == [(["k", 0, 10], 1), (["k", 10, 20], 1)]


@pytest.mark.slow
def test_a_window_that_a_dead_letter_has_closed_is_emitted_after_a_restart():
    sim, builder = world(**{"in": 1, "out": 1}), StreamsBuilder()
    windows = builder.stream("in", **JSON).group_by_key().windowed_by(TimeWindows(10), emit="close")
    windows.aggregate(int, lambda key, n, total: total + n).to_stream().to("out", **JSON)
    a = sim.process(builder.program("app", **FAST, **ONCE, **DEAD_LETTERS), name="a")
    send(sim, "in", [("k", 7, 1), ("k", "bad", 15)])
    sim.run(5_000)
    a.kill()
    a.restart()
    send(sim, "in", [("k", 1, 16)])
    sim.run(15_000)
    assert read(sim, "out") == [(["k", 0, 10], 7)]


@pytest.mark.slow
def test_a_repartition_topic_is_read_from_its_start_even_with_latest():
    sim, program = world(**{"in": 1, "out": 1}), counter(auto_offset_reset="latest")
    a = sim.process(program, name="a")
    sim.run(5_000)
    send(sim, "in", [(n, "w") for n in range(3)])
    sim.run(1_000)
    a.kill()  # before its first commit
    a.restart()
    sim.run(15_000)
    assert program.store("words").get("w") == 3


@pytest.mark.slow
def test_a_slow_function_does_not_delay_commits_for_a_whole_poll(monkeypatch):
    sim, builder, calls = world(a=2, b=2, c=1, out=1), StreamsBuilder(), []
    clock = App.now_ms.fget  # each call takes a second
    monkeypatch.setattr(App, "now_ms", property(lambda app: clock(app) + 1_000 * len(calls)))
    for stream in builder.stream("a").merge(builder.stream("b")), builder.stream("c"):
        stream.peek(lambda key, value: calls.append(sim.now)).to("out")
    for topic in "abc":
        send(sim, topic, [(n, n) for n in range(20)])
    sim.process(builder.program("app", **ONCE))
    sim.run(8_000)
    assert len(read(sim, "out")) == len(calls) == 60
    assert max(map(calls.count, calls)) <= 3  # one for each task, and then a commit


@pytest.mark.parametrize("has_same_inputs", [False, True])
def test_an_instance_with_another_topology_is_refused(has_same_inputs):
    sim, builder = world(**{"in": 2, "out": 1}), StreamsBuilder()
    sim.expect(StreamsError)
    stream = builder.stream("in")
    if has_same_inputs:
        stream.repartition(name="words")
    a = sim.process(counter(), name="a")
    sim.run(5_000)
    b = sim.process(builder.program("app"), name="b")
    sim.run(5_000)
    assert a.alive
    assert "has other inputs or stores" in str(b.error)


def test_a_missing_output_topic_stops_the_program():
    sim = world({"auto_create_topics_enable": False}, **{"in": 1})
    sim.expect(StreamsError)
    send(sim, "in", [(0, "w")])
    process = sim.process(counter(max_block_ms=1_000))
    sim.run(8_000)
    assert "create the output topic out" in str(process.error)


def test_a_row_that_is_too_large_for_its_changelog_is_named():
    sim, builder = world(**{"in": 1}), StreamsBuilder()
    sim.expect(StreamsError)
    builder.stream("in", **JSON).group_by_key().reduce(str.__add__, name="text")
    send(sim, "in", [("kim", "w" * 600)] * 2)
    process = sim.process(builder.program("app", **ONCE, max_request_size=1_000))
    sim.run(5_000)
    assert "key b'kim' of app-text-changelog: MESSAGE_TOO_LARGE" in str(process.error)


@pytest.mark.slow
@pytest.mark.parametrize("keeps_group", [False, True])
def test_restoring_ends_if_a_power_cut_has_shortened_the_changelog(keeps_group):
    sim = world(**{"in": 1, "out": 1})
    program = counter(commit_interval_ms=100, batch_size=100, max_partition_fetch_bytes=300)
    a = sim.process(program, name="a")
    send(sim, "in", [(n, f"w{n}") for n in range(100)])
    sim.run(5_000)
    if keeps_group:
        with sim.admin() as admin:
            admin.alter_configs({("topic", "__consumer_offsets"): {"flush.messages": 1}})
    a.kill()
    a.restart()
    sim.run(1)
    assert sim.run_until(lambda: any(t.restored for t in program["a"].statistics().tasks), 20_000)
    [broker] = sim.broker_hosts()
    broker.crash()
    broker.restart()
    sim.run(30_000)
    assert len(tasks(program, "a")) == 2


def test_restoring_needs_no_memory_for_windows_that_have_expired():
    rows = MemoryRows(StoreSpec("windows"))
    tracemalloc.start()
    for start in range(10_000):
        rows.put(("k", start, 0), (1, start, start + 10))
        rows.delete(("k", start, 0))
        rows.save(Checkpoint())
    size_bytes, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert size_bytes < 300_000


@pytest.mark.slow
@pytest.mark.sample(where=lambda seed: seed == 0)
@pytest.mark.parametrize("seed", range(2))
def test_at_least_once_loses_nothing(seed, tmp_path):
    check_at_least_once(seed, tmp_path)


@pytest.mark.slow
def test_committed_records_leave_the_repartition_topic():
    sim = world(**{"in": 1, "out": 1})
    sim.process(counter(commit_interval_ms=1_000))
    send(sim, "in", [(n, "w") for n in range(10)])
    sim.run(35_000)
    with sim.consumer() as consumer:
        assert [*consumer.beginning_offsets([("app-words-repartition", 0)]).values()] == [10]


@pytest.mark.release
@pytest.mark.real_time
def test_on_sockets_a_cancelled_program_commits_so_nothing_is_repeated():
    async def run_until(count):
        program = counter()
        task = asyncio.create_task(mk.run_async(program, broker.address, name="a"))
        await asyncio.sleep(0)
        async with asyncio.timeout(120):
            while program["a"].statistics().processed < 2 * count and not task.done():
                await asyncio.sleep(0.05)
        await asyncio.sleep(0.3)
        counted = program.store("words").get("w")
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        return counted

    with mk.local_broker() as broker, mk.Producer(broker.address) as producer:
        for total in 5, 10:
            for _ in range(5):
                producer.send("in", b'"w"')
            producer.flush()
            assert asyncio.run(run_until(5)) == total
        with mk.Consumer(broker.address) as consumer:
            assert [*consumer.end_offsets([("out", 0)]).values()] == [10]
