"""Damaged disks, and leaders that have been replaced."""

from contextlib import suppress
from functools import partial
from itertools import permutations

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.record.batch import batches
from minikafka.record.builder import BatchBuilder
from minikafka.tiny.tasks import Tasks
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.list_offsets import ListOffsetsRequest
from minikafka.wire.topics import partitions_of, with_partitions

from .stories import flip
from .test_broker import ask, read, started, write

LOG = f"t-0/{0:020}.log"
METADATA_LOG = f"__cluster_metadata-0/{0:020}.log"
ORDERS = [b"a", b"b", b"c"]


def empty(files):
    for name in files.list():
        files.remove(name)


DAMAGES = {
    "byte": lambda files: files.rot(LOG, 65),
    "offset": lambda files: files.rot(LOG, 7),
    "epoch": lambda files: files.rot(LOG, 15),
    "plausible epoch": lambda files: flip(files, LOG, 15, 1),
    "stored epochs": lambda files: files.replace("epochs/t-0/starts", b"0"),
    "stray file": lambda files: files.replace(f"t-0/{0:020} copy.log", b""),
    "vote of another shape": lambda files: files.replace("__cluster_metadata-0/vote.json", b"0"),
    "folder": lambda files: files.remove("t-0"),
    "metadata": lambda files: files.rot(METADATA_LOG, 65),
    "vote": lambda files: files.rot("__cluster_metadata-0/vote.json", 0),
    "disk": empty,
}


def with_orders(brokers=3, parts=tiny.PARTS, **configs):
    sim, hosts = started(brokers, parts, **configs)
    for order in ORDERS:
        write(sim, order)
    sim.run(200)
    return sim, hosts


def expect_orders(sim, hosts):
    sim.run(6_000)
    write(sim, b"d")
    assert read(sim) == [*ORDERS, b"d"]
    assert len({host.files.read(LOG) for host in hosts}) == 1


@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.parametrize("brokers", [2, 3])
def test_a_leader_that_returns_with_less_erases_nothing(brokers, damage):
    sim, hosts = with_orders(brokers)
    hosts[0].kill()
    DAMAGES[damage](hosts[0].files)
    hosts[0].restart()
    expect_orders(sim, hosts)


@pytest.mark.parametrize("order", list(permutations(range(3))), ids=str)
def test_the_whole_cluster_restarts_with_one_empty_disk(order):
    sim, hosts = with_orders()
    for host in hosts:
        host.crash()
    empty(hosts[0].files)
    for number in order:
        hosts[number].restart()
        sim.run(2_000)
    expect_orders(sim, hosts)


def test_the_last_in_sync_replica_loses_its_disk():
    sim, hosts = started(3, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("t", 1, 2)])
    write(sim, *ORDERS)
    hosts[1].kill()
    sim.run(15_000)
    assert hosts[0].node.topics["t"][0].isr == [1]
    hosts[0].kill()
    hosts[0].files.remove("t-0")
    hosts[0].restart()
    sim.run(10_000)
    assert hosts[0].node.topics["t"][0].leader == -1
    assert sim.trace.of("waiting")[-1].what["reason"].endswith("waits for one of [2]")
    hosts[1].restart()
    expect_orders(sim, hosts[:2])


def test_a_voter_with_an_empty_disk_elects_no_log_that_is_behind():
    sim, hosts = started(3)
    controller = next(host for host in hosts if host.node.metadata.is_leader)
    behind, emptied = (host for host in hosts if host is not controller)
    behind.kill()
    write(sim, *ORDERS)
    controller.kill()
    emptied.kill()
    empty(emptied.files)
    behind.restart()
    emptied.restart()
    assert not sim.run_until(lambda: behind.node.metadata.is_leader, 10_000)
    controller.restart()
    sim.run(5_000)
    assert read(sim) == ORDERS


def test_two_empty_disks_found_no_new_cluster_beside_an_old_broker():
    sim, hosts = with_orders()
    before = hosts[2].files.read(METADATA_LOG), hosts[2].files.read(LOG)
    for host in hosts[:2]:
        host.kill()
        empty(host.files)
    hosts[2].kill()
    for host in hosts:
        host.restart()
        sim.run(1_500)
    sim.run(25_000)
    assert [event.node for event in sim.trace.of("waiting")] == ["broker-1", "broker-2"]
    assert (hosts[2].files.read(METADATA_LOG), hosts[2].files.read(LOG)) == before


@pytest.mark.parametrize("damage", ["metadata", "vote"])
def test_a_single_broker_without_its_metadata_stops_each_time(damage):
    _, (host,) = with_orders(1)
    host.kill()
    DAMAGES[damage](host.files)
    before = host.files.read(LOG)
    for _ in range(2):
        with pytest.raises(OSError, match="has lost something, and no other broker has a copy"):
            host.restart()
        host.kill()
    assert host.files.read(LOG) == before


def test_without_failover_a_leader_with_less_stops():
    sim, hosts = with_orders(3, [tiny.Replication])
    before = hosts[1].files.read(LOG)
    hosts[0].kill()
    hosts[0].files.rot(LOG, 65)
    hosts[0].restart()
    with pytest.raises(OSError, match="broker-1 has lost records of t-0"):
        sim.run(1_000)
    assert [host.files.read(LOG) for host in hosts[1:]] == [before, before]


def test_what_is_cut_off_is_kept():
    sim, hosts = with_orders(log_segment_bytes=150)
    hosts[0].kill()
    files = hosts[0].files
    files.rot(LOG, 65)
    before = [files.read(f"t-0/{name}") for name in files.list("t-0")]
    hosts[0].restart()
    sim.run(6_000)
    assert len(before) == 2
    assert sorted(files.read(f"cut_off/{name}") for name in files.list("cut_off")) == sorted(before)
    assert files.read(LOG) == hosts[1].files.read(LOG)


def test_a_truncation_keeps_what_the_only_in_sync_replica_has_lost():
    sim, hosts = started(3)
    sim.admin().create_topics([mk.NewTopic("t", 1, 2)])
    write(sim, *ORDERS)
    before = hosts[1].files.read(LOG)
    hosts[1].kill()
    sim.run(15_000)
    hosts[0].kill()
    hosts[0].files.remove("t-0")
    for host in hosts[:2]:
        host.restart()
    sim.run(10_000)
    assert hosts[1].files.read("cut_off/1-t-0") == before


def test_no_damage_to_the_stored_epochs_cuts_the_log():
    _, hosts = with_orders()
    replica = hosts[0].node.partitions["t", 0]
    for position in range(len(hosts[0].files.read(replica.epochs_file))):
        flip(hosts[0].files, replica.epochs_file, position, 1)
        replica.check_epochs()
        assert replica.log.end_offset == 3
        replica.store_epochs()


@pytest.mark.parametrize(("is_stored", "byte"), [(True, 15), (False, 15), (False, 12)])
@pytest.mark.parametrize("brokers", [2, 3])
@pytest.mark.parametrize("path", [LOG, METADATA_LOG])
def test_the_epoch_of_the_last_batch_is_damaged(brokers, path, is_stored, byte):
    sim, hosts = with_orders(brokers)
    for host in hosts:
        host.kill()
        if not is_stored:  # as in the data of an older version
            host.files.remove("epochs")
    *_, (last, _) = batches(hosts[0].files.read(path))
    hosts[0].files.rot(path, last + byte)
    for host in hosts:
        host.restart()
    expect_orders(sim, hosts)


def last_batch(host):
    *_, (position, _) = batches(host.files.read(LOG))
    return position


def test_a_dead_leaders_batch_gets_the_epoch_of_its_successor():
    """With that epoch, the batch would pass for the successor's at the same offset."""
    sim, hosts = with_orders(min_insync_replicas=2)
    for other in hosts[1:]:
        sim.cut("broker-1", other.name)
    producer = tiny.Producer(sim, "broker-1:9092", "t", acks=1)
    producer.send(b"only here")
    producer.close()
    hosts[0].kill()
    sim.run(15_000)
    sim.heal()
    write(sim, b"d")
    flip(hosts[0].files, LOG, last_batch(hosts[0]) + 15, 1)
    hosts[0].restart()
    sim.run(6_000)
    assert read(sim) == [*ORDERS, b"d"]
    assert len({host.files.read(LOG) for host in hosts}) == 1


@pytest.mark.parametrize(
    ("position", "bits"),
    [(7, 1), (7, 2), (8, 1), (11, 1), (11, 64), (15, 1), (16, 1), (65, 255)],
    ids=str,
)
def test_a_running_leader_stops_rather_than_pass_on_damage(position, bits):
    sim, hosts = started(3, min_insync_replicas=2)
    write(sim, *ORDERS[:2])
    hosts[1].kill()
    sim.run(15_000)
    write(sim, ORDERS[2])
    before = hosts[1].files.read(LOG)
    flip(hosts[0].files, LOG, last_batch(hosts[0]) + position, bits)
    hosts[1].restart()
    with pytest.raises(OSError, match="t-0 is damaged at or after offset 2; restart this broker"):
        sim.run(6_000)
    assert hosts[1].files.read(LOG) == before
    hosts[0].kill()
    hosts[0].restart()
    expect_orders(sim, hosts)


def test_a_truncation_that_finds_damage_stops_the_broker():
    _, hosts = with_orders()
    hosts[1].files.rot(LOG, 65)
    with hosts[1].entered(), pytest.raises(OSError, match="t-0 is damaged at or after offset 0"):
        hosts[1].node.partitions["t", 0].truncate(2)


@pytest.mark.parametrize("pause_ms", [0, 300, 5_000])
@pytest.mark.parametrize("number", range(3))
def test_an_old_broker_does_not_join_a_new_cluster(number, pause_ms):
    sim, hosts = with_orders()
    old = hosts[number]
    before = old.files.read(METADATA_LOG), old.files.read(LOG)
    for host in hosts:
        host.kill()
    for host in hosts:
        if host is not old:
            empty(host.files)
            host.restart()
    sim.run(25_000)
    write(sim, b"new")
    for host in hosts:
        host.kill()
    with pytest.raises(OSError, match="belongs to another cluster"):
        for host in hosts:
            host.restart()
            sim.run(pause_ms)
        sim.run(6_000)
    assert (old.files.read(METADATA_LOG), old.files.read(LOG)) == before
    old.kill()
    empty(old.files)
    old.restart()
    sim.run(10_000)
    assert read(sim) == [b"new"]
    assert len({host.files.read(LOG) for host in hosts}) == 1


def test_brokers_wait_while_neither_cluster_has_a_majority():
    """Of five brokers, only three have a topic, and so know their cluster when they start."""
    sim = mk.Simulator(seed=7)
    hosts = tiny.cluster(sim, 5, default_replication_factor=3)
    write(sim, b"old")
    for host in hosts:
        host.kill()
    for host in hosts[1:]:
        empty(host.files)
        host.restart()
    sim.run(30_000)
    write(sim, b"new")
    for host in hosts[1:]:
        host.kill()
    for host in hosts:
        host.restart()
    assert not sim.run_until(lambda: any(host.node.may_serve() for host in hosts), 10_000)
    reasons = {event.what["reason"] for event in sim.trace.of("waiting")}
    assert "broker 1 has the data of another cluster" in reasons
    hosts[0].kill()
    sim.run(15_000)
    assert read(sim) == [b"new"]


def test_two_of_three_voters_begin_a_cluster_after_a_while():
    sim, addresses = mk.Simulator(seed=7), [f"broker-{each}:9092" for each in (1, 2, 3)]
    for each in (1, 2):
        sim.server(partial(tiny.Broker, each, addresses, tiny.Config(), tiny.PARTS), each)
    write(sim, b"a")
    assert read(sim) == [b"a"]


def test_a_follower_that_returns_joins_only_by_a_new_fetch_and_deposes_nobody():
    sim, hosts = with_orders()
    follower = next(host for host in hosts[1:] if not host.node.metadata.is_leader)
    follower.kill()
    sim.run(15_000)
    replica = hosts[0].node.partitions["t", 0]
    note = replica.followers[follower.node_id]
    assert note.end_offset == -1
    note.end_offset = 3  # as if it had fetched just before it died
    before = replica.state
    follower.restart()
    sim.run_until(lambda: replica.state is not before, 5_000)
    assert (note.end_offset, replica.state.leader_epoch) == (-1, before.leader_epoch)


def returns_over_slow_links(sim, old, others):
    for other in others:
        sim.network.set_link(old.name, other.name, mk.Link(latency_us=35_000))
        sim.network.set_link(other.name, old.name, mk.Link(latency_us=35_000))
    return 20_000


def returns_alone(sim, old, others):
    for other in others:
        sim.cut(old.name, other.name)
    return 6_800


@pytest.mark.slow
@pytest.mark.parametrize("fault", [returns_over_slow_links, returns_alone])
@pytest.mark.parametrize("delay_ms", [1_000, 1_300, 1_600])
def test_a_paused_leader_never_serves_beside_its_successor(fault, delay_ms):
    sim, hosts = started(3, num_partitions=3)
    write(sim, b"a")
    old = next(host for host in hosts if host.node.metadata.is_leader)
    others = [host for host in hosts if host is not old]
    key = "t", old.node_id - 1
    sim.run(delay_ms)
    pause_ms = fault(sim, old, others)
    old.pause()
    sim.run(pause_ms)
    old.resume()

    def leads(host):
        with suppress(mk.KafkaError):
            return host.node.led(*key) and host.node.serves_until > sim.now

    assert not sim.run_until(lambda: bool(leads(old) and any(map(leads, others))), 9_000)
    assert any(map(leads, others))


def test_a_waiting_fetch_ends_with_its_connection():
    sim, (host,) = with_orders(1)
    client, before = Tasks("client"), len(host.node.waiting)
    asked = {("t", 0): {"fetch_offset": 3}}
    request = with_partitions(FetchRequest, asked, min_bytes=1, max_wait_ms=600_000)

    async def fetch():
        with suppress(mk.KafkaError):
            await client.ask("broker-1:9092", request, 300)

    for _ in range(50):
        client.spawn(fetch())
    sim.host(client)
    sim.run(200)
    assert len(host.node.waiting) == before + 50
    sim.run(200)
    assert len(host.node.waiting) == before and not host.node.responding


@pytest.mark.parametrize("topic", ["t", "__cluster_metadata"])
def test_a_restart_keeps_a_batch_of_a_new_epoch_that_was_only_appended(topic):
    """A learner's `advance` need not call `commit`."""
    _, (host, *_) = with_orders()
    replica = host.node.partitions[topic, 0]
    end = replica.log.end_offset
    batch = BatchBuilder()
    batch.append(0, None, b"tea")
    host.node.metadata.learn(9, -1)
    replica.log.append(batch.build(end, 9))
    assert host.node.metadata.noted_end == host.node.metadata.log.end_offset
    replica.check_epochs()  # as a restart does
    assert replica.log.end_offset == end + 1


def test_a_restart_keeps_what_a_leader_has_taken_while_it_could_not_commit():
    sim = mk.Simulator(seed=1)
    one, two, _ = tiny.cluster(sim, default_replication_factor=2, min_insync_replicas=2)
    write(sim, b"a")
    one.kill()
    sim.run(15_000)
    producer = tiny.Producer(sim, sim.address(), "t", acks=1)
    producer.send(b"b")
    producer.close()
    two.kill()
    one.restart()
    two.restart()
    sim.run(20_000)
    assert read(sim) == [b"a", b"b"]


def offset_since(sim, timestamp):
    request = with_partitions(ListOffsetsRequest, {("t", 0): {"timestamp": timestamp}})
    return partitions_of(ask(sim, request))["t", 0]


@pytest.mark.parametrize("position", [7, 10, 65], ids=["offset", "length", "record"])
def test_a_search_by_time_names_a_damaged_batch(position):
    sim, (host,) = with_orders(1)
    flip(host.files, LOG, position, 1)
    assert offset_since(sim, 0).error_code == mk.ErrorCode.CORRUPT_MESSAGE


def test_a_search_by_time_finds_only_committed_records():
    sim, hosts = with_orders(log_segment_bytes=100)
    since = sim.now // 1_000
    follower = next(host for host in hosts[1:] if not host.node.metadata.is_leader)
    follower.pause()
    tiny.Producer(sim, "broker-1:9092", "t").send(b"d")
    sim.run(100)
    assert hosts[0].node.partitions["t", 0].log.end_offset == 4
    assert offset_since(sim, since).offset == -1
    follower.resume()
    sim.run(100)
    assert offset_since(sim, since).offset == 3
