"""Mirroring between two simulated clusters, and `minikafka mirror` between two real brokers."""

import subprocess
import sys
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

import minikafka as mk
from minikafka.connect import Worker
from minikafka.connect.connectors.mirror import MAX_RUNS, MirrorConfig, Progress
from minikafka.engine.config import ConfigError
from minikafka.lab.experiments.search.invariants import Invariants

pytestmark = pytest.mark.slow

PACKAGE = "org.apache.kafka.connect.mirror"
SMALL = {
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "group_initial_rebalance_delay_ms": 0,
}


def regions(seed=0, brokers=1):
    sim = mk.Simulator(seed, trace=False)
    return sim, *(sim.cluster(brokers, name=name, **SMALL) for name in "AB")


def worker(sim, source="A", target="B", **more):
    common = {
        "source.cluster.alias": source,
        "target.cluster.alias": target,
        "source.cluster.bootstrap.servers": sim.address(source),
        "target.cluster.bootstrap.servers": sim.address(target),
        "sync.group.offsets.interval.seconds": 1,
        "refresh.topics.interval.seconds": 2,
        "topics": "(.*\\.)?orders",
        **more,
    }
    kinds = "MirrorSourceConnector", "MirrorCheckpointConnector"
    connectors = {kind: {"connector.class": f"{PACKAGE}.{kind}", **common} for kind in kinds}
    return Worker(connectors, offset_storage_partitions=2, status_storage_partitions=1)


def read(consumer, topic):
    """All records of a topic, by partition."""
    with consumer:
        ends = consumer.end_offsets(consumer.partitions_for(topic))
        consumer.assign(ends)
        consumer.seek_to_beginning()
        found = [[] for _ in ends]
        while any(consumer.position(each) < end for each, end in ends.items()):
            for record in consumer.poll(100):
                found[record.partition].append(record)
    return found


def log(sim, cluster, topic):
    return read(sim.consumer(cluster=cluster, isolation_level="read_committed"), topic)


def content(record):
    return record.key, record.value, record.headers, record.timestamp_ms


def require_same(originals, copies):
    """Apart from repetitions, each partition has the same records in the same order."""
    for original, copy in zip(originals, copies, strict=True):
        assert list(dict.fromkeys(map(content, copy))) == list(map(content, original))


def require_no_skip(original, copy, offset, translated):
    unread = {content(each) for each in original if each.offset >= offset}
    assert unread <= {content(each) for each in copy if each.offset >= translated}


def offsets(admin, group):
    return {tp: each.offset for tp, each in admin.list_consumer_group_offsets(group).items()}


def send(producer, count, topic="orders", partition=0):
    for n in range(count):
        producer.send(topic, b"%d" % n, partition=partition)
    producer.flush()


def test_topics_partitions_and_configs_are_found_and_nothing_loops():
    sim, _, _ = regions()
    a, b = sim.admin(cluster="A"), sim.admin(cluster="B")
    sim.process(worker(sim, **{"tasks.max": 2}), cluster="B")
    sim.process(worker(sim, "B", "A"), cluster="A")
    sim.run(3_000)
    configs = {"cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime"}
    a.create_topics(mk.NewTopic("orders", 2, configs=configs))
    producer = sim.producer(cluster="A")
    producer.send("orders", None, b"", headers=[("h", None), ("h", b"1")], partition=1)
    send(sim.producer(cluster="B"), 1)
    sim.run(5_000)
    a.create_partitions({"orders": 3})
    producer.send("orders", b"", b"k", partition=2)
    sim.run(10_000)
    require_same(log(sim, "A", "orders"), log(sim, "B", "A.orders"))
    require_same(log(sim, "B", "orders"), log(sim, "A", "B.orders"))
    names = [[name for name in each.list_topics() if "orders" in name] for each in (a, b)]
    assert list(map(sorted, names)) == [["B.orders", "orders"], ["A.orders", "orders"]]
    (copied,) = b.describe_configs([("topic", "A.orders")]).values()
    assert [copied[name].value for name in configs] == ["compact", "CreateTime"]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_groups_arrive_exactly_but_never_backwards_or_under_a_member(protocol):
    sim, _, _ = regions()
    a, b = sim.admin(cluster="A"), sim.admin(cluster="B")
    a.create_topics(mk.NewTopic("orders", 2))
    send(sim.producer(cluster="A"), 1_000)
    a.delete_records({("orders", 0): 10})
    places = [0, 50, 250, 500, 990, 1_000]
    for offset in places:
        a.alter_consumer_group_offsets(f"at-{offset}", {("orders", 0): offset, ("orders", 1): 0})
    sim.process(worker(sim), cluster="B")
    sim.run(6_000)
    for offset in places:
        expected = {("A.orders", 0): max(0, offset - 10), ("A.orders", 1): 0}
        assert offsets(b, f"at-{offset}") == expected
    member = sim.consumer(
        cluster="B", group_id="at-50", enable_auto_commit=False, group_protocol=protocol
    )
    member.subscribe("A.orders")
    assert member.poll(10_000)[0].value == b"50"
    a.alter_consumer_group_offsets("at-50", {("orders", 0): 60})
    a.alter_consumer_group_offsets("at-500", {("orders", 0): 60})
    a.alter_consumer_group_offsets("at-990", {("orders", 0): 995})
    sim.run(3_000)
    assert [offsets(b, f"at-{n}")["A.orders", 0] for n in (50, 500, 990)] == [40, 490, 985]
    member.close()
    sim.run(3_000)
    assert offsets(b, "at-50")["A.orders", 0] == 50


@pytest.mark.parametrize(("cluster", "topic", "count"), [("A", "orders", 13), ("B", "A.orders", 5)])
def test_a_topic_that_is_created_again_is_copied_from_its_beginning(cluster, topic, count):
    sim, _, _ = regions()
    send(sim.producer(cluster="A"), 5)
    process = sim.process(worker(sim), cluster="B")
    sim.run(5_000)
    process.kill()
    sim.admin(cluster=cluster).delete_topics([topic])
    if cluster == "A":
        send(sim.producer(cluster="A"), 8)
    process.restart()
    sim.run(8_000)
    assert len(log(sim, "B", "A.orders")[0]) == count


def test_a_worker_that_was_replaced_cannot_make_a_group_skip():
    """Its records arrive after those of its successor, so their offsets must not be used."""
    sim, _, _ = regions()
    producer = sim.producer(cluster="A")
    send(producer, 1)
    old = sim.process(worker(sim, **{"producer.override.linger.ms": 5_000}), "old", "B")
    sim.run(5_000)
    sim.cut("old", "B-broker-1")
    send(producer, 2)
    sim.run(50)
    old.pause()
    send(producer, 5)
    sim.process(worker(sim), "new", "B")
    sim.run(30_000)
    sim.heal()
    old.resume()
    sim.admin(cluster="A").alter_consumer_group_offsets("g", {("orders", 0): 3})
    sim.run(20_000)
    translated = offsets(sim.admin(cluster="B"), "g")["A.orders", 0]
    require_no_skip(log(sim, "A", "orders")[0], log(sim, "B", "A.orders")[0], 3, translated)


@given(st.lists(st.tuples(st.integers(1, 3), st.integers(1, 3)), max_size=200), st.integers(1, 5))
def test_translation_never_skips_and_is_exact_near_the_end(steps, repeats):
    progress, pairs, source, target = Progress({"runs": "0:0:0"}), [], -1, -1
    for gap, repeated in steps * repeats:
        source, target = source + gap, target + repeated
        pairs.append((source, target))
        progress.add(source, target)
    progress = Progress(dict(progress))
    assert len(progress.runs) <= MAX_RUNS
    assert all(progress.translate(source) <= target for source, target in pairs)
    assert all(progress.translate(source) == target for source, target in pairs[-3:])
    assert progress.translate(source + 9) == target + 1


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"source.cluster.bootstrap.servers": ""}, "is required"),
        ({"source.cluster.alias": "B"}, "two different aliases"),
        ({"source.cluster.alias": "a.b"}, "two different aliases"),
        ({"topics": "("}, "regular expression"),
        ({"topics.exlude": "a"}, "did you mean topics.exclude"),
    ],
)
def test_wrong_settings_are_refused(wrong, message):
    with pytest.raises(ConfigError, match=message):
        worker(regions()[0], **wrong)


def test_an_exclusion_with_a_wildcard_lets_no_topic_through():
    config = MirrorConfig.of(source_cluster_bootstrap_servers="a:1", topics_exclude="secret*,x-.*")
    names = [config.name_of_copy(each) for each in ("orders", "secret", "x-1")]
    assert names == ["source.orders", None, None]
    with pytest.raises(ConfigError, match=r"topics\.exclude does not exclude secret-keys"):
        config.name_of_copy("secret-keys")


def play(seed):
    """Transactions and a group in A, two workers behind a slow link, and faults everywhere."""
    sim, a, b = regions(seed, brokers=3 if seed % 3 == 0 else 1)
    Invariants(a), Invariants(b)
    random, commits, history = Random(seed), [0], []
    sim.admin(cluster="A").create_topics(mk.NewTopic("orders", 2, len(a)))
    end_ms = sim.now / 1_000 + 40_000

    async def shop(app):
        producer = app.producer(transactional_id="shop", max_block_ms=600_000)
        await producer.init_transactions()
        while app.now_ms < end_ms:
            try:
                async with producer.transaction():
                    for _ in range(app.random.randint(1, 5)):
                        value = app.random.randbytes(8)
                        await producer.send("orders", value, value[:1], headers={"h": value})
                    await producer.flush()
                    if app.random.random() < 0.2:
                        raise KeyError
            except KeyError, mk.TransactionError:
                pass
            await app.sleep(app.random.uniform(0, 1_000))

    async def watch(app):
        """Moves a group in A, and notes every offset that it gets in B."""
        reader, source = app.consumer(), app.admin(default_api_timeout_ms=600_000)
        target = app.admin(bootstrap_servers=sim_b, default_api_timeout_ms=600_000)
        while app.now_ms < end_ms:
            (end,) = (await reader.end_offsets(("orders", 0), 600_000)).values()
            commits.append(app.random.randint(commits[-1], max(end, commits[-1])))
            await source.alter_consumer_group_offsets("g", {("orders", 0): commits[-1]})
            await app.sleep(2_000)
            for each in (await target.list_consumer_group_offsets("g")).values():
                history.append((commits[-1], each.offset))

    sim_b = sim.address("B")
    programs = [sim.process(each, cluster="A") for each in (shop, watch)]
    workers = [sim.process(worker(sim, **{"tasks.max": 2}), name, "B") for name in ("w1", "w2")]
    for ends in [(each.name, host.name) for each in workers for host in a]:
        for source, target in ends, ends[::-1]:
            sim.network.set_link(source, target, mk.Link(latency_us=40_000, loss=0.005))
    while sim.now / 1_000 < end_ms:
        sim.run(random.uniform(500, 5_000))
        victim, broker = random.choice(workers), random.choice(a + b)
        begin, end = random.choice([
            (victim.kill, victim.restart),
            (victim.pause, victim.resume),
            (broker.kill, broker.restart),
            (lambda: sim.cut(victim.name, broker.name), sim.heal),  # noqa: B023
        ])  # fmt: skip
        begin()
        sim.run(random.choice([100, 3_000, 15_000]))
        end()
    assert sim.run_until(lambda: not any(each.alive for each in programs), 600_000)
    sim.run(45_000)
    assert [each.error for each in programs + workers] == [None] * 4
    originals, copies = log(sim, "A", "orders"), log(sim, "B", "A.orders")
    require_same(originals, copies)
    history.append((commits[-1], offsets(sim.admin(cluster="B"), "g")["A.orders", 0]))
    assert [each[1] for each in history] == sorted(each[1] for each in history)
    for offset, translated in history:
        require_no_skip(originals[0], copies[0], offset, translated)


@pytest.mark.sample(where=lambda seed: seed == 2)
@pytest.mark.parametrize("seed", [2, 72])  # in 72, a broker leaves while groups are listed
def test_faults_lose_nothing_and_no_group_skips(seed):
    play(seed)


@pytest.mark.real_time
def test_the_command_keeps_names_continues_and_refuses_to_mix():
    def mirror(source, target):
        script = (
            "import sys; sys.modules['starlette'] = None; from minikafka.cli import main; main()"
        )
        command = [sys.executable, "-c", script, "mirror", source, target, "--until-end"]
        return subprocess.run(command, capture_output=True, text=True, timeout=120)

    with mk.local_broker(**SMALL) as a, mk.local_broker(**SMALL) as b, mk.Admin(a.address) as admin:
        producer = mk.Producer(a.address, transactional_id="t")
        producer.init_transactions()
        for round in 1, 2:
            with producer.transaction():
                send(producer, 3)
            admin.alter_consumer_group_offsets("g", {("orders", 0): 4 * round - 2})
            done = mirror(a.address, b.address)
            assert (done.returncode, done.stderr) == (0, "")
            assert done.stdout.endswith("caught up: topics 1, partitions 1, groups 1\n")
        producer.close()
        assert len(read(mk.Consumer(b.address), "orders")[0]) == 6
        with mk.Admin(b.address) as theirs:
            assert offsets(theirs, "g") == {("orders", 0): 5}
        assert "the same cluster" in mirror(a.address, a.address).stderr
        assert "use --aliases" in mirror(b.address, a.address).stderr
