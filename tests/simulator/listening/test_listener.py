"""A listener's life, its time and its limits. The real clients here are our own, on sockets."""

import select
import signal
import socket
import sqlite3
import sys
import threading
import time
from functools import partial
from unittest.mock import Mock

import psutil
import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.node import Channel, Request
from minikafka.simulator.listening import connections, listener, lock
from minikafka.support.garbage import without_collections
from minikafka.wire.connection import ClientConnection
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from minikafka.wire.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from minikafka.wire.messages.metadata import MetadataRequest

PATIENCE_MS = 60_000
HOUR_NS = 3_600 * 10**9


@pytest.fixture
def sim():
    threads = set(threading.enumerate())
    sim = mk.Simulator(seed=7)
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    yield sim
    left_open = list(lock.listeners)
    for each in left_open:
        each.close()
    assert not left_open
    assert "minikafka listener" not in {each.name for each in set(threading.enumerate()) - threads}


@pytest.fixture
def skip(monkeypatch):
    """A function that moves the listener's clocks forward, as a stall does."""
    skipped = []
    for name in "monotonic_ns", "time_ns":
        real = getattr(listener, name)
        monkeypatch.setattr(listener, name, lambda real=real: real() + sum(skipped))
    return skipped.append


class Wire:
    """One connection of a real client."""

    def __init__(self, address, client_id="till"):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=PATIENCE_MS / 1_000)
        self.frames, self.client_id = ClientConnection(Channel("", "")), client_id

    def send(self, body, version):
        request = Request(self.frames.channel, body, version, 0, self.client_id)
        self.socket.sendall(b"".join(self.frames.send(request)))

    def receive(self):
        while (response := self.frames.next_response()) is None:
            data = self.socket.recv(1 << 20)
            if not data:
                return None
            self.frames.feed(data)
        return response.body

    def works(self):
        self.send(ApiVersionsRequest(), 0)
        return self.receive() is not None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()


def is_free(address):
    host, port = address.split(":")
    try:
        socket.create_server((host, int(port))).close()
    except OSError:
        return False
    return True


def read(consumer, count):
    records = []
    while len(records) < count:
        polled = consumer.poll(PATIENCE_MS)
        assert polled
        records += polled
    return records


# --- clients ---
@pytest.mark.parametrize("start", [mk.Simulator.cluster, tiny.cluster])
def test_a_real_client_and_a_simulated_one_share_a_log(start):
    sim = mk.Simulator(seed=7)
    start(sim, brokers=3, default_replication_factor=3)
    own = sim.producer(client_id="shop")
    own.send("orders", b"before").result()
    with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers, client_id="shop") as real:
        assert real.send("orders", b"real").result().offset == 1
        assert own.send("orders", b"own").result().offset == 2
        assert sim.producer(client_id="shop#2").host.name == "shop#2#2"
    rows = [(row["producer"], row["value"]) for row in sim.records(text=True)]
    assert rows == [("shop", "before"), ("shop#2", "real"), ("shop", "own")]
    assert kafka.clients == ["shop#2"]


def test_a_cut_holds_back_all_clients_with_its_id_and_no_other(sim):
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers) as one:
        assert one.works()
        sim.cut("till", "broker-1")
        with Wire(kafka.bootstrap_servers) as two, Wire(kafka.bootstrap_servers, "shop") as shop:
            for wire in one, two:
                wire.send(ApiVersionsRequest(), 0)
            assert all(shop.works() for _ in range(5))
            assert not select.select([one.socket, two.socket], [], [], 0)[0]
            sim.heal()
            assert one.receive().api_keys and two.receive().api_keys
    assert kafka.clients == ["till", "shop"]


def test_the_overview_draws_a_loop_of_cuts_as_one_fault():
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import Overview

    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3)
    with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers, client_id="shop") as shop:
        shop.send("orders", b"tea").result()
    for broker in brokers:
        sim.cut("shop", broker.name)
        sim.run(1)
    sim.run(1_000)
    assert "3 links of shop cut" in Overview(sim).svg()


def ask_for_broker(kafka, client_id):
    """Bootstrap as aiokafka does, which then has no connection until it sends a record."""
    with Wire(kafka.bootstrap_servers, client_id) as wire:
        wire.send(MetadataRequest(topics=[]), 1)
        (broker,) = wire.receive().brokers
    return f"{broker.host}:{broker.port}"


def test_an_idle_client_keeps_its_ports_while_others_come_and_go(sim, monkeypatch):
    monkeypatch.setattr(connections, "MOST_PORTS", 2)
    with sim.listen() as kafka:
        idle, others = ask_for_broker(kafka, "idle"), []
        for _ in range(6):
            others.append(ask_for_broker(kafka, "busy"))
            with Wire(others[-1], "busy") as wire:
                assert wire.works()
            assert sim.run_until(lambda: not kafka._ports.connections, PATIENCE_MS)
        with Wire(idle, "idle") as wire:
            assert wire.works()
        assert sum(not is_free(address) for address in set(others)) <= 4
    assert kafka.clients == ["idle", "busy"]


@pytest.mark.parametrize("is_visible", [True, False])
def test_an_idle_client_shares_its_name_with_a_later_one(sim, monkeypatch, is_visible):
    if not is_visible:
        for owner in psutil, psutil.Process:
            monkeypatch.setattr(owner, "net_connections", Mock(side_effect=psutil.AccessDenied))
    with sim.listen() as kafka:
        for address in [ask_for_broker(kafka, "shop") for _ in range(2)]:
            with Wire(address, "shop") as wire:
                assert wire.works()
    assert kafka.clients == ["shop"]


def test_a_cell_that_replaces_its_client_keeps_the_name(sim):
    with sim.listen() as kafka, Wire(ask_for_broker(kafka, "till")) as old:
        assert old.works()
        with Wire(kafka.bootstrap_servers) as new:
            assert new.works()
    assert kafka.clients == ["till"]


def test_programs_and_loops_go_on_without_a_call_that_waits(sim, recwarn):
    async def echo(app):
        await (await app.producer().send("orders", b"tea")).result()

    with sim.listen():
        process, future = sim.process(echo), sim.producer().send("orders", b"jam")
        consumer = sim.consumer(auto_offset_reset="earliest")
        while process.alive or not future.done():
            time.sleep(0.001)
        consumer.assign([("orders", 0)])
        while not consumer.poll():
            pass
    assert process.state == "ended"
    assert not recwarn.list


@pytest.mark.usefixtures("expected_failures")
def test_a_program_is_told_how_to_open_sqlite(sim):
    database = sqlite3.connect(":memory:")

    async def bill(app):
        database.execute("SELECT 1")

    with sim.listen():
        process = sim.process(bill)
        assert sim.run_until(lambda: not process.alive, PATIENCE_MS)
    assert "check_same_thread=False" in process.error.__notes__[0]
    database.close()


@pytest.mark.release
@pytest.mark.slow
def test_calls_and_views_are_safe_under_load():
    viz = pytest.importorskip("minikafka.viz")
    pytest.importorskip("anywidget", reason="needs the lab extra")
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3, default_replication_factor=3, min_insync_replicas=2)
    own, users = sim.producer(), sim.producer()
    own.send("orders", b"first").result()
    consumer = sim.consumer(group_id="billing", auto_offset_reset="earliest")
    consumer.subscribe("orders")
    views = "Overview Offsets Batching Segments Replication Fetching Groups Election Failover"
    interval, got = sys.getswitchinterval(), []
    sys.setswitchinterval(1e-5)
    try:
        with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers) as real:
            stop = sim.arrivals(0.1, lambda: users.send("orders", b"user"))
            for number, view in enumerate(views.split()):
                for _ in range(20):
                    real.send("orders", b"real")
                    own.send("orders", b"own")
                    got += consumer.poll()
                brokers[number % 3].kill()
                getattr(viz, view)(sim).note = "changed under load"
                brokers[number % 3].restart()
                own.flush()
                assert sim.records() and str(viz.picture(sim))
            stop()
            for producer in real, own, users:
                producer.flush()
            got += read(consumer, len(sim.records()) - len(got))
    finally:
        sys.setswitchinterval(interval)
    assert {row["fate"] for row in sim.records()} == {"stored"}
    assert [record.value for record in got].count(b"real") >= 180
    times = [event.time for event in sim.trace]
    assert times == sorted(times)


def test_only_the_simulator_that_listens_takes_the_lock(sim):
    async def idle(app):
        await app.sleep(PATIENCE_MS)

    other, held_here, held_there = mk.Simulator(), set(), set()
    other.call_later(1, lambda: held_there.add(lock.LOCK._is_owned()))
    with sim.listen():
        sim.trace.listeners.append(lambda *_: held_here.add(lock.LOCK._is_owned()))
        for each in sim.broker_hosts()[0], sim.process(idle):
            for fault in each.pause, each.resume, each.kill, each.restart:
                fault()
        other.run(10)
    assert (held_here, held_there) == ({True}, {False})


# --- time ---
def test_time_is_real_only_while_it_listens(sim):
    with sim.listen():
        began, virtual = time.perf_counter(), sim.now
        sim.run(100)
        assert time.perf_counter() - began >= 0.099
        assert sim.now >= virtual + 100_000
        assert not sim.run_until(lambda: False, 1)
    virtual = sim.now
    time.sleep(0.05)
    sim.run(3_600_000)
    assert sim.now == virtual + 3_600_000_000


def test_a_scheduled_function_may_block_and_close(sim):
    producer, offsets = sim.producer(), []
    kafka = sim.listen()

    def write():
        offsets.append(producer.send("orders", b"tea").result().offset)
        kafka.close()

    sim.call_later(1, write)
    sim.run(3_600_000)  # nearly all of it in virtual time
    kafka.close()
    assert offsets == [0]


def test_the_user_can_heal_the_link_that_a_scheduled_function_waits_for(sim):
    producer, offsets = sim.producer(client_id="shop"), []
    producer.send("orders", b"tea").result()
    sim.cut("shop", "broker-1")
    with sim.listen():
        sim.call_later(0, lambda: offsets.append(producer.send("orders", b"jam").result().offset))
        assert sim.run_until(lambda: len(sim.records()) == 2, PATIENCE_MS)
        sim.heal()
        assert sim.run_until(lambda: offsets == [1], PATIENCE_MS)


def test_two_hours_of_sleep_expel_nobody_and_move_the_date(sim, skip):
    sim.producer().send("orders", b"tea").result()
    with sim.listen() as kafka:
        configs = {"group_id": "billing", "auto_offset_reset": "earliest"}
        with mk.Consumer(kafka.bootstrap_servers, **configs) as consumer:
            consumer.subscribe("orders")
            read(consumer, 1)
            states, before = sim.trace.of("group_state"), sim.now
            skip(2 * HOUR_NS)
            later_ms = (time.time_ns() + 2 * HOUR_NS) // 10**6
            with mk.Producer(kafka.bootstrap_servers) as producer:
                producer.send("orders", b"jam", timestamp_ms=later_ms).result()
            assert read(consumer, 1)[0].timestamp_ms == later_ms
            assert sim.trace.of("group_state") == states
            assert sim.now - before < 600 * 10**6


def test_a_log_with_both_clocks_is_searched_and_aged_by_each():
    sim = mk.Simulator(seed=7)
    sim.broker(log_retention_check_interval_ms=10)
    topics = [mk.NewTopic(name, configs={"retention.ms": 600_000}) for name in ("orders", "old")]
    stamped = mk.NewTopic("stamped", configs={"message.timestamp.type": "LogAppendTime"})
    sim.admin().create_topics([*topics, stamped])
    own = sim.producer()
    own.send("orders", b"before").result()
    now_ms = time.time_ns() // 10**6
    with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers) as real:
        sim.run(30)  # retention looks at the earlier record
        real.send("orders", b"real").result()
        assert own.send("orders", b"own").result().timestamp_ms >= now_ms
        assert real.send("stamped", b"tea", timestamp_ms=1).result().timestamp_ms >= now_ms
        real.send("old", b"stale", timestamp_ms=now_ms - 3_600_000).result()
        real.send("old", b"in seconds", timestamp_ms=now_ms // 1_000).result()
        with pytest.raises(mk.KafkaError, match="INVALID_TIMESTAMP"):
            real.send("orders", b"future", timestamp_ms=now_ms + 2 * 3_600_000).result()
        sim.run(30)
    consumer = sim.consumer()
    orders, old = mk.TopicPartition("orders", 0), mk.TopicPartition("old", 0)
    found = [consumer.offsets_for_times({orders: ms})[orders].offset for ms in (0, now_ms - 1_000)]
    assert found == [0, 1]
    assert consumer.beginning_offsets([orders, old]) == {orders: 0, old: 2}
    assert len(sim.broker_hosts()[0].node.replicas.logs["orders", 0].segments) == 1
    sim.admin().alter_configs({("topic", "orders"): {"retention.ms": 1_000}})
    sim.run(2_000)
    assert consumer.beginning_offsets([orders]) == {orders: 3}


@pytest.mark.parametrize("call", ["run", "send"])
@without_collections()  # Python ignores an interrupt inside a finalizer
def test_the_stop_button_leaves_the_cluster_running(sim, call):
    producer = sim.producer()
    producer.send("orders", b"tea").result()
    step = partial(sim.run, 60_000) if call == "run" else partial(producer.send, "orders", b"tea")
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers) as wire:
        for _ in range(10):
            timer = threading.Timer(0.005, signal.raise_signal, [signal.SIGINT])
            with pytest.raises(KeyboardInterrupt):
                timer.start()
                end = time.monotonic() + 10
                while time.monotonic() < end:
                    step()
            timer.join()
            assert wire.works()
    assert not sim._is_interrupted
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


# --- its end ---
def test_closing_frees_all_ports(sim):
    with sim.listen() as kafka, mk.Admin(kafka.bootstrap_servers) as admin:
        addresses = [kafka.bootstrap_servers, admin.describe_cluster().brokers[1]]
        assert not any(map(is_free, addresses))
    assert all(map(is_free, addresses))
    kafka.close()
    assert repr(kafka) == f"Listener({addresses[0]}, closed)"


def test_a_cell_can_run_again_with_the_same_port(sim):
    first, other = sim.listen(), mk.Simulator()
    other.broker()
    port = int(first.bootstrap_servers.partition(":")[2])
    with pytest.warns(UserWarning, match=f"closed the earlier listener at 127.0.0.1:{port}"):
        second = other.listen(port)
    with second, sim.listen() as third:
        for each in second, third:
            with Wire(each.bootstrap_servers) as wire:
                assert wire.works()
        with pytest.raises(RuntimeError, match="already listens"):
            sim.listen()
        third.close()
        with pytest.raises(OSError, match=f"Port {port} cannot be used"):
            sim.listen(port)


@pytest.mark.parametrize("next_call", ["run", "close"])
def test_an_error_in_the_background_is_logged_and_raised_once(sim, caplog, next_call):
    kafka = sim.listen()
    sim.call_later(0, lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError, match="has stopped listening"):
        sim.run(PATIENCE_MS) if next_call == "run" else kafka.close()
    assert "ZeroDivisionError" in caplog.text
    assert is_free(kafka.bootstrap_servers)
    kafka.close()
    sim.run(3_600_000)


@pytest.mark.parametrize(("limit", "words"), [("MOST_EVENTS", "events"), ("MOST_BYTES", "MiB")])
def test_a_full_run_ends_with_a_message_and_can_be_read(sim, monkeypatch, limit, words):
    kafka = sim.listen()
    with mk.Producer(kafka.bootstrap_servers) as producer:
        producer.send("orders", b"tea").result()
    monkeypatch.setattr(listener, limit, 10)
    with pytest.raises(RuntimeError, match=f"limit of .* {words}.*can still be drawn"):
        sim.run(PATIENCE_MS)
    assert [row["fate"] for row in sim.records()] == ["stored"]


# --- bad clients ---
@pytest.mark.parametrize("data", [b"GET / HTTP/1.1\r\n", b"\xff\xff\xff\xff", b"\0\0\0\3abc"])
def test_a_bad_frame_closes_only_its_connection(sim, caplog, data):
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers) as good:
        for has_begun in False, True:
            with Wire(kafka.bootstrap_servers, "bad") as bad:
                assert not has_begun or bad.works()
                bad.socket.sendall(data)
                assert bad.socket.recv(1) == b""
            assert good.works()
    assert caplog.text.count("closed a connection") == 1


def test_both_ends_may_close_a_connection_at_once(sim):
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers) as wire:
            assert wire.works()
            sim._clients.outside["till"].host._busy_until = sim.now + 600 * 10**6
            sim.broker_hosts()[0].kill()
            sim.run(5)  # the node has the news, but has not had a turn yet
        assert sim.run_until(lambda: not kafka._ports.connections, PATIENCE_MS)


def test_the_tiny_kafka_survives_a_negative_version():
    sim = mk.Simulator()
    tiny.cluster(sim, brokers=1)
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers) as wire:
        wire.socket.sendall(bytes.fromhex("0000000a 0012 ffff 00000000 ffff"))
        assert wire.socket.recv(100)[8:10] == b"\0\x23"  # UNSUPPORTED_VERSION


def test_a_client_that_does_not_read_holds_up_nobody(sim):
    sim.producer().send("orders", bytes(1_000_000)).result()
    wanted = [FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=1 << 20)]
    fetch = FetchRequest(topics=[FetchTopic(topic="orders", partitions=wanted)], max_bytes=1 << 20)
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "slow") as slow:
        for _ in range(60):
            slow.send(fetch, 11)
        with Wire(kafka.bootstrap_servers) as good:
            assert all(good.works() for _ in range(50))
        assert sum(event.node == "slow" for event in sim.trace.of("sent")) < 40
        for _ in range(60):
            assert len(slow.receive().responses[0].partitions[0].records) > 1_000_000


# --- refusals ---
async def sleeper(bootstrap_servers):
    import asyncio

    await asyncio.sleep(1)


def test_scripts_are_refused_beside_any_listener(sim, tmp_path):
    pytest.importorskip("time_machine", reason="needs the lab extra")
    (tmp_path / "service.py").write_text("print('tea')", encoding="utf-8")
    other = mk.Simulator()
    other.broker()
    running = other.process(mk.asyncio_program(sleeper))
    other.run(10)
    with pytest.raises(RuntimeError, match=r"sleeper-1 is from mk\.script .* real process"):
        other.listen()
    with sim.listen():
        for program in mk.asyncio_program(sleeper), mk.script(tmp_path / "service.py"):
            for each in sim, other:
                with pytest.raises(RuntimeError, match=r"real process that connects to 127\."):
                    each.process(program)
        with pytest.raises(RuntimeError, match="real process"):
            other.run(2_000)
    other.run(2_000)
    assert running.state == "ended"


def listening_story(sim, acks=1):
    sim.broker()
    sim.listen()


@pytest.mark.parametrize(
    "tool", ["search", "Theatre", pytest.param("sweep", marks=pytest.mark.slow)]
)
def test_a_story_cannot_listen(tool):
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka import lab, viz

    with pytest.raises(Exception, match="no seed repeats what a real client does"):
        settings = [{"acks": [1]}] if tool == "sweep" else []
        getattr(viz if tool == "Theatre" else lab, tool)(listening_story, *settings)


def test_what_cannot_listen_says_why(sim, monkeypatch):
    with pytest.raises(ValueError, match="port"):
        sim.listen(70_000)
    secured = mk.Simulator()
    with pytest.raises(ValueError, match="no broker yet"):
        secured.listen()
    secured.broker(listeners="SASL_PLAINTEXT://:9092", sasl_enabled_mechanisms="SCRAM-SHA-256")
    with pytest.raises(ValueError, match="broker-1 uses SASL_PLAINTEXT"):
        secured.listen()
    monkeypatch.setattr(sys, "platform", "emscripten")
    with pytest.raises(RuntimeError, match="needs sockets"):
        sim.listen()
    assert sim._listener is None


@pytest.mark.skipif(not hasattr(signal, "setitimer"), reason="needs a timer that sends a signal")
@without_collections()
def test_an_interrupt_at_any_moment_leaves_no_lock_taken():
    before = signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    try:
        for _ in range(50):
            with pytest.raises(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_VIRTUAL, 0.001)
                while True:
                    lock.wait_for_turn()
            assert not lock.LOCK._is_owned() and not lock._QUEUE._is_owned()
    finally:
        signal.signal(signal.SIGVTALRM, before)
