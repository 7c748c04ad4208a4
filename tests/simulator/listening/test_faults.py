"""What a real client experiences when its links are cut, or when a broker dies."""

import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest

import minikafka as mk
from minikafka.simulator.account import account_of
from minikafka.simulator.account.errors import refused_sends
from minikafka.wire.messages.metadata import MetadataRequest

from .test_listener import PATIENCE_MS, Wire, read


def addresses(kafka):
    with Wire(kafka.bootstrap_servers) as wire:
        wire.send(MetadataRequest(topics=[]), 1)
        return {each.node_id: (each.host, each.port) for each in wire.receive().brokers}


def connect(address):
    return Wire(f"{address[0]}:{address[1]}")


def refuses(address):
    try:
        socket.create_connection(address).close()
    except ConnectionError as error:
        return isinstance(error, ConnectionRefusedError)
    return False


@pytest.mark.slow
@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize("name", ["billing", "billing#2"])
def test_a_service_is_cut_as_a_whole_under_any_of_its_names(name):
    sim = mk.Simulator()
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    with sim.listen() as kafka, ExitStack() as stack:
        configs = {"bootstrap.servers": kafka.bootstrap_servers, "client.id": "billing"}
        producer = stack.enter_context(mk.Producer(configs))
        producer.send("orders", b"tea").result()
        configs["auto.offset.reset"] = "earliest"
        consumers = [stack.enter_context(mk.Consumer(configs, group_id=it)) for it in "ab"]
        for consumer in consumers:
            consumer.subscribe("orders")
            read(consumer, 1)
        sim.cut(name, "broker-1")
        sim.producer().send("orders", b"cake").result()
        soup = producer.send("orders", b"soup")
        assert not any(consumer.poll(300) for consumer in consumers) and not soup.done()
        sim.heal(name)
        for consumer in consumers:
            assert [record.value for record in read(consumer, 2)] == [b"cake", b"soup"]
    assert kafka.clients == ["billing", "billing#2"]


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["kill", "close"])
def test_a_broker_refuses_connections_until_it_serves_again(fault):
    sim = mk.Simulator()
    broker, _, controller = sim.cluster(brokers=2, controllers=1, fast_failover_enable=True)
    with sim.listen() as kafka:
        address = addresses(kafka)[1]
        with connect(address) as wire:
            assert wire.works()
            sim.call_later(0, getattr(broker, fault))
            assert wire.receive() is None
        assert refuses(address)
        sim.run(100)
        controller.pause()
        broker.restart()
        sim.run(100)
        assert refuses(address)
        assert 2 in addresses(kafka), "the bootstrap port leads to the other broker"
        controller.resume()
        assert sim.run_until(lambda: not refuses(address), PATIENCE_MS)
        with connect(address) as wire:
            assert wire.works()


@pytest.mark.slow
def test_no_refusal_passes_a_cut_and_a_taken_port_is_replaced():
    sim = mk.Simulator()
    broker = sim.broker()
    with sim.listen() as kafka:
        address = addresses(kafka)[1]
        sim.cut("till", "broker-1")
        broker.kill()
        sim.run(100)
        assert not refuses(address)
        sim.heal()
        assert sim.run_until(lambda: refuses(address), PATIENCE_MS)
        with socket.create_server(address):
            broker.restart()
            with connect(addresses(kafka)[1]) as wire:
                assert wire.works()


def test_a_new_client_finds_the_broker_that_it_can_reach():
    sim = mk.Simulator()
    paused, dead, cut, lossy, *_ = sim.cluster(5, 1)
    with sim.listen() as kafka:
        addresses(kafka)
        paused.pause()
        dead.kill()
        sim.cut("till", cut.name)
        sim.network.set_link(lossy.name, "till", mk.Link(loss=1))
        assert 5 in addresses(kafka)


@pytest.mark.slow
def test_a_cut_reaches_a_later_process_with_the_same_id():
    sim = mk.Simulator()
    sim.broker()
    with sim.listen() as kafka:
        with Wire(kafka.bootstrap_servers, "app:till") as wire:
            assert wire.works()
        sim.cut("app_till", "broker-1")
        admin = f"minikafka.Admin({kafka.bootstrap_servers!r}, client_id='app:till')"
        code = f"import minikafka; {admin}.describe_cluster()"
        with subprocess.Popen([sys.executable, "-c", code]) as child:
            assert sim.run_until(lambda: "app_till#2" in kafka.clients, PATIENCE_MS)
            sim.run(500)
            assert child.poll() is None
            sim.heal("app_till")
            assert child.wait(30) == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "refused"), [({}, 2), ({"partition": 1}, 3), ({"headers": [("a", b"b")]}, 3)]
)
def test_an_acknowledgement_settles_only_one_equal_record_of_a_request(change, refused):
    sim = mk.Simulator()
    sim.broker()
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t", partitions=2, configs={"cleanup.policy": "compact"})])
    configs = {"enable_idempotence": False, "linger_ms": 10_000}
    with sim.listen() as kafka, mk.Producer(kafka.bootstrap_servers, **configs) as shop:
        futures = [shop.send("t", b"no key", partition=0, timestamp_ms=1) for _ in range(3)]
        shop.flush()
        assert all(future.error() for future in futures)
        admin.alter_configs({("topic", "t"): {"cleanup.policy": "delete"}})
        shop.send("t", b"no key", **{"partition": 0} | change)
    assert len(refused_sends(account_of(sim.trace).writes)) == refused


@pytest.mark.slow
def test_a_refused_member_gets_no_other_explanation():
    sim = mk.Simulator()
    sim.broker(group_min_session_timeout_ms=60_000, offsets_topic_num_partitions=1)
    sim.producer().send("t", b"tea").result()
    with sim.consumer(group_id="first") as first:  # this starts the coordinator
        first.committed([("t", 0)])
    with sim.listen() as kafka, mk.Consumer(kafka.bootstrap_servers, group_id="g") as billing:
        billing.subscribe("t")
        with pytest.raises(mk.KafkaError, match="INVALID_SESSION_TIMEOUT"):
            billing.poll(PATIENCE_MS)
    (wait,) = (it for it in account_of(sim.trace).waits.at_end(sim) if it.group == "g")
    assert "INVALID_SESSION_TIMEOUT" in wait.sentence


@pytest.mark.slow
def test_a_broker_without_power_is_silent_until_it_restarts():
    sim = mk.Simulator()
    broker = sim.broker()
    with sim.listen() as kafka, connect(addresses(kafka)[1]) as wire:
        broker.crash()
        wire.socket.settimeout(0.5)
        with pytest.raises(TimeoutError):
            wire.works()
        wire.socket.settimeout(PATIENCE_MS / 1_000)
        broker.restart()
        assert wire.receive() is None


@pytest.mark.parametrize("client_id", ["shop", "shpo"])
def test_a_fault_may_wait_for_a_real_client_but_not_for_ever(client_id):
    sim = mk.Simulator()
    sim.broker()
    with sim.listen() as kafka:
        with pytest.raises(ValueError, match="no node 'shop'"):  # clients talk only to servers
            sim.cut("shop", "brokr-1")
        with pytest.warns(UserWarning, match="waits for a real client"):
            sim.network.set_link("shop", "broker-1", mk.Link(latency_us=1_000))
        with mk.Producer(kafka.bootstrap_servers, client_id=client_id) as producer:
            producer.send("orders", b"tea").result()
        if client_id != "shop":
            with pytest.raises(ValueError, match=r"had no effect.*no node 'shop'.*shpo"):
                kafka.close()


@pytest.mark.slow
def test_the_bootstrap_port_refuses_connections_while_all_brokers_are_down():
    """kafkajs never recovers from a first connection that ends at once."""
    sim = mk.Simulator()
    brokers = sim.cluster(brokers=2, controllers=1, fast_failover_enable=True)[:2]
    with sim.listen() as kafka:
        host, _, port = kafka.bootstrap_servers.partition(":")
        for _ in range(2):
            for broker in brokers:
                assert not refuses((host, int(port)))
                broker.kill()
                sim.run(100)
            assert refuses((host, int(port)))
            for broker in brokers:
                broker.restart()
            assert sim.run_until(lambda: not refuses((host, int(port))), PATIENCE_MS)
            sim.run(1_000)
            assert len(addresses(kafka)) == 2
