"""A story passes only if what it describes has happened, and a correct one is never refused."""

import time
from contextlib import suppress
from functools import partial
from math import inf
from random import Random

import pytest

import minikafka as mk
from minikafka import viz
from minikafka.lab import search, sweep, verify
from minikafka.simulator.replay.stories import play
from minikafka.viz.twins import twins

QUICK = {
    "broker_session_timeout_ms": 600,
    "broker_heartbeat_interval_ms": 150,
    "group_initial_rebalance_delay_ms": 0,
    "offsets_topic_num_partitions": 1,
    "default_replication_factor": 3,
    "min_insync_replicas": 2,
}
ORDERS = [b"%d" % number for number in range(8)]
PLACES = "program", "child", "listener", "callback", "own callback", "scheduled", "shutdown"
BUGS = {
    "typo": lambda: ORDERS.apend(b"tea"),
    "assert": lambda: exec("assert 1 + 1 == 3"),
    "pytest": lambda: pytest.fail("wrong"),
    "lookup": lambda: {}["id"],
}
IMPOSSIBLE = (
    "kill controller-{node}",
    "pause broker-4",
    "kill broker-{far}",
    "kill billing-1 at step {far}000",
    "kill greeter-1",
    "pause greeter-1",
    "kill program biling",
    "kill the leader of orders-{far}",
    "replace the disk of controller-4",
    "drop message {node}",
    "cut off the rack of broker-{node}",
)
POSSIBLE = "kill broker-{node}", "pause broker-{node}", "stop the leader of orders-0"


def cafe(sim, place="", bug="", has_hook=False, is_supervised=False):
    """A correct story that checks nothing, unless a bug is put into one of its places."""

    def at(here, *_):
        if here == place:
            BUGS[bug]()

    async def helper(app):
        at("child")

    async def billing(app):
        consumer = app.consumer(group_id="billing", auto_offset_reset="earliest")
        consumer.subscribe("orders", on_assign=partial(at, "listener"))
        producer = app.producer()
        app.spawn(helper)
        try:
            while True:
                for order in await consumer.poll(100):
                    at("program")
                    future = await producer.send("bills", order.value)
                    future.add_callback(partial(at, "own callback"))
        finally:
            if process.is_stopped:
                at("shutdown")

    async def greeter(app):
        await app.sleep(1)

    sim.cluster(brokers=3, controllers=1, **QUICK)
    sim.admin().create_topics([mk.NewTopic(name, 1, 3) for name in ("orders", "bills")])
    sim.process(greeter)
    process, till = sim.process(billing), sim.producer()
    if has_hook:
        process.on_exit(list)
    if is_supervised:
        mk.supervise(sim, process)
    sim.call_later(100, partial(at, "scheduled"))
    for order in ORDERS:
        till.send("orders", order).add_callback(partial(at, "callback"))
        sim.run(50)
    sim.run(2_500)
    process.stop()
    sim.run(200)


@pytest.mark.sample(where=lambda seed: seed < 14)
@pytest.mark.slow
@pytest.mark.search("seed", range(150))
def test_one_bug_or_one_impossible_fault_fails_a_correct_story(seed):
    random = Random(seed)
    settings = {"has_hook": random.random() < 0.5, "is_supervised": random.random() < 0.5}

    def act(phrases):
        phrase = random.choice(phrases).format(node=random.randint(1, 3), far=random.randint(5, 9))
        return f"{random.randint(900, 1_500)} ms: {phrase}"

    acts = [act(POSSIBLE)] * random.randint(0, 1)
    verify(cafe, settings, seed=seed, acts=acts)
    if seed % 2:
        with pytest.raises(ValueError, match=r"^cannot"):
            verify(cafe, settings, seed=seed, acts=[*acts, act(IMPOSSIBLE)])
        return
    settings |= {"place": PLACES[seed // 2 % len(PLACES)], "bug": random.choice([*BUGS])}
    failures = AssertionError, AttributeError, KeyError, pytest.fail.Exception
    with pytest.raises(failures):
        verify(cafe, settings, seed=seed, acts=acts)
    with pytest.raises(failures):
        cafe(mk.Simulator(seed), **settings | {"is_supervised": False})


def shop(sim, brokers=3, controllers=0, ms=3_000, **configs):
    sim.cluster(brokers, controllers, **QUICK)
    producer = sim.producer(**configs)
    sim.arrivals(0.02, lambda: producer.send("orders", b"tea"))
    sim.run(ms)


def row_of(story, *acts, **settings):
    return sweep(partial(story, **settings), {}, seeds=1, workers=1, acts=acts)[0]


@pytest.mark.parametrize("run", [verify, partial(sweep, settings={}, seeds=1, workers=1)])
def test_a_second_kill_of_a_dead_leader_is_refused(run):
    acts = [f"{ms} ms: kill the leader of orders-0" for ms in (1_000, 1_100)]
    with pytest.raises(ValueError, match="is already down at 1100 ms"):
        run(partial(shop, controllers=1), acts=acts)


def test_a_kill_that_the_story_schedules_after_its_end_is_refused():
    def story(sim):
        sim.call_later(50_000, sim.broker().kill)
        sim.run(5_000)

    with pytest.raises(ValueError, match="cannot kill broker-1 at 50000 ms"):
        verify(story)


def test_a_storys_own_fault_may_miss_only_because_of_a_search():
    def story(sim, late_ms=0):
        sim.broker(log_flush_interval_messages=1)
        process = sim.process(lambda app: app.sleep(2_000))
        sim.producer().send("orders", b"tea").result()
        sim.run(1_000 + late_ms)
        process.stop()

    with pytest.raises(ValueError, match="has already ended"):
        verify(story, {"late_ms": 2_000})
    assert not search(story, seeds=3, workers=1)


@pytest.mark.parametrize("is_by_act", [False, True])
def test_a_kill_does_not_hide_a_bug_in_a_child(is_by_act):
    async def child(app):
        raise KeyError

    async def parent(app):
        app.spawn(child)
        await app.sleep(60_000)

    def story(sim):
        sim.broker()
        process = sim.process(parent)
        sim.run(2_000)
        if not is_by_act:
            process.kill()

    with pytest.raises(AssertionError, match="a child of the program parent-1 fails"):
        verify(story, acts=["1 s: kill parent-1"] * is_by_act)


def test_a_story_can_expect_an_exception():
    def story(sim):
        errors = sim.expect(KeyError)
        cafe(sim, "child", "lookup")
        assert len(errors) == 1

    verify(story)


def test_twins_do_not_compare_a_crashed_program():
    with pytest.raises(AttributeError):
        twins(cafe, {}, {"place": "program", "bug": "typo"}, seeds=1)


def test_sleep_in_a_story_takes_virtual_time():
    def story(sim):
        sim.broker()
        began = sim.now
        time.sleep(100)
        return {"slept_s": (sim.now - began) / 1e6}

    assert row_of(story)["slept_s"] == 100


# --- lost records ---
SCRIPTS = {
    "kafka-python": """from kafka import KafkaProducer
import time
producer = KafkaProducer(bootstrap_servers="localhost:9092", acks="all")
for number in range(10):
    producer.send("orders", b"%d" % number)
    time.sleep(0.1)
if {flushes}:
    producer.flush()""",
    "aiokafka": """import asyncio
from aiokafka import AIOKafkaProducer
async def main():
    producer = AIOKafkaProducer(bootstrap_servers="localhost:9092", acks="all")
    await producer.start()
    for number in range(10):
        await producer.send("orders", b"%d" % number)
        await asyncio.sleep(0.1)
    if {flushes}:
        await producer.stop()
asyncio.run(main())""",
}


def exporter(sim, path, kills=False):
    broker = sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    process = sim.process(mk.script(path))
    sim.run(550)
    broker.close()
    sim.run(200)
    if kills:
        process.kill()
    sim.run(3_000)
    broker.restart()
    if kills:
        process.restart()
    sim.run(5_000)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("client", SCRIPTS)
def test_what_is_buffered_at_a_normal_exit_is_lost(tmp_path, client):
    path = tmp_path / "export.py"
    path.write_text(SCRIPTS[client].format(flushes=False))
    with pytest.raises(AssertionError, match="Flush it before the exit"):
        verify(exporter, {"path": path})
    verify(exporter, {"path": path, "kills": True})  # it sends them all again

    sim = play(partial(exporter, path=path), 7)
    fates = [row["fate"] for row in sim.records()]
    stored = fates.count("stored")
    assert 0 < stored < 10 and fates == ["stored"] * stored + ["lost"] * (10 - stored)
    assert f"{10 - stored} records were lost" in viz.Overview(sim).text()
    for view in viz.Offsets, viz.Batching, viz.Cluster, viz.Replication, viz.SpaceTime, viz.Theatre:
        assert "acknowledged record" not in view(sim).text()

    path.write_text(SCRIPTS[client].format(flushes=True))
    verify(exporter, {"path": path})


def test_what_has_left_with_acks_0_for_a_machine_without_power_is_lost():
    sim = mk.Simulator(seed=7)
    broker = sim.broker(log_flush_interval_messages=1)
    producer = sim.producer(acks=0)
    for _ in range(2):
        producer.send("orders", b"tea")
        sim.run(500)
        broker.crash()
    assert [row["fate"] for row in sim.records()] == ["stored", "lost"]


# --- numbers ---
@pytest.mark.slow
@pytest.mark.parametrize(
    ("acts", "is_unavailable"),
    [
        (["cut off the rack of broker-1"], True),
        (["cut off the rack of broker-2"], False),
        (["cut the link between broker-1 and broker-2"], False),
    ],
)
def test_a_leader_that_is_cut_off_with_others_is_unavailable(acts, is_unavailable):
    def story(sim):
        sim.cluster(6, 1, racks=list("abcabc"), **QUICK)
        sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
        sim.run(4_000)

    seconds = row_of(story, *(f"2 s: {each}" for each in acts))["unavailable_s"]
    assert 0.4 < seconds < 1 if is_unavailable else seconds == 0


@pytest.mark.parametrize(("cut_clients", "seconds"), [(1, 0), (2, 0.5)])
def test_a_leader_that_no_client_reaches_is_unavailable(cut_clients, seconds):
    def story(sim):
        sim.broker()
        sim.producer().send("other", b"tea").result()
        producers = [sim.producer() for _ in range(2)]
        for producer in producers:
            producer.send("orders", b"tea").result()
        for producer in producers[:cut_clients]:
            sim.isolate(producer)
        sim.run(500)
        sim.heal()

    assert row_of(story)["unavailable_s"] == seconds


def test_an_only_replica_that_the_controller_has_deposed_is_unavailable():
    def story(sim):
        sim.cluster(3, 1, **QUICK)
        sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1]])])
        sim.run(3_000)

    assert row_of(story, "1 s: isolate broker-1")["unavailable_s"] == inf


def test_a_consumer_that_closes_with_its_story_leaves_no_gap():
    def story(sim):
        sim.broker()
        producer = sim.producer()
        producer.send("orders", b"tea").result()
        sim.arrivals(0.5, lambda: producer.send("orders", b"tea"))
        with sim.consumer() as consumer:
            consumer.assign([("orders", 0)])
            consumer.poll(100)
            sim.run(100)

    row = row_of(story)
    assert row["unpolled"] and row["no_reader_s"] == 0


def test_an_outage_that_is_not_over_has_no_length():
    def story(sim, _=None):
        broker = sim.broker()
        sim.producer().send("orders", b"tea").result()
        broker.kill()
        sim.run(1_000)

    rows = sweep(story, {}, seeds=1, workers=1)
    assert rows[0]["unavailable_s"] == inf and "still open" in str(rows)
    assert "1 of 1 runs end without a leader" in str(twins(story, {"_": 1}, {"_": 2}, seeds=1))


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize(("is_static", "count"), [(False, 4), (True, 0)])
def test_a_sweep_counts_the_rebalances_of_a_deploy(protocol, is_static, count):
    async def member(app):
        identity = {"group_instance_id": app.name} if is_static else {}
        consumer = app.consumer(group_id="billing", group_protocol=protocol, **identity)
        consumer.subscribe("orders")
        while True:
            await consumer.poll(1_000)

    def deploy(sim):
        sim.broker(num_partitions=2, offsets_topic_num_partitions=1)
        sim.admin().create_topics([mk.NewTopic("orders", 2)])
        members = [sim.process(member) for _ in range(2)]
        sim.run(15_000)
        sim.producer().send("orders", b"tea")
        for each in members:
            sim.run(7_000)
            each.stop()
            sim.run(7_000)
            each.restart()
        sim.run(15_000)

    assert row_of(deploy)["rebalances"] == count


# --- the plainest correct story near each refusal ---
def new_topics(sim, producers):
    sim.cluster(brokers=3)
    clients = [sim.producer() for _ in range(producers)]
    for number in range(4):
        sim.arrivals(0.05, partial(clients[number % producers].send, f"t{number}", b"tea"))
    sim.run(1_000)


def new_topics_beside_a_poll(sim):
    sim.cluster(brokers=3, **QUICK)
    producer, consumer = sim.producer(), sim.consumer(group_id="g", auto_offset_reset="earliest")
    consumer.subscribe("t0")
    for number in range(4):
        sim.call_later(200 * number, partial(producer.send, f"t{number}", b"tea"))
    while sim.now < 2_000_000:
        consumer.poll(100)


def each_user_waits(sim):
    sim.broker()
    producer = sim.producer()
    sim.arrivals(0.05, lambda: producer.send("orders", b"tea").result())
    sim.run(3_000)


def ends_in_flight(sim):
    shop(sim, ms=1_000, acks=0, linger_ms=50)


def catches_its_error(sim):
    sim.broker()
    producer = sim.producer(max_request_size=1_000)
    with suppress(mk.KafkaError):
        producer.send("orders", bytes(2_000)).result()
    producer.send("orders", b"tea").result()
    sim.run(100)


def cuts_a_new_client(sim):
    sim.broker()
    sim.producer(client_id="till")
    sim.isolate("till")
    sim.heal("till")


def adds_a_broker(sim):
    shop(sim, ms=500)
    sim.add_broker()
    sim.run(3_000)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("story", "acts"),
    [
        (partial(new_topics, producers=1), []),
        (partial(new_topics, producers=4), []),
        (new_topics_beside_a_poll, []),
        (each_user_waits, []),
        (ends_in_flight, []),
        (catches_its_error, []),
        (cuts_a_new_client, []),
        (adds_a_broker, ["3 s: kill broker-4"]),
        (shop, ["0 s: pause broker-1", "1 s: resume broker-1"]),
        (shop, ["2.9 s: kill the leader of orders-0"]),  # acks=all has nothing at risk
        (shop, ["1 s: kill controller-2", "2 s: repair node-2"]),  # it has both roles
        (shop, ["1 s: kill broker-1", *(f"2 s: repair broker-{it}" for it in (1, 2, 3))]),
        (partial(shop, controllers=1), ["1 s: isolate controller-4"]),
    ],
)
def test_a_correct_story_is_never_refused(story, acts):
    verify(story, acts=acts)
    row = row_of(story, *acts)
    assert row["lost"] == 0 and "program_failure" not in row


@pytest.mark.slow
@pytest.mark.parametrize("story", [catches_its_error, partial(shop, ms=500)])
def test_a_short_correct_story_can_be_searched(story):
    def flushed(sim):
        sim.expect(mk.KafkaError)
        story(sim)

    found = search(flushed, seeds=[1], workers=1)
    assert not found, str(found)
