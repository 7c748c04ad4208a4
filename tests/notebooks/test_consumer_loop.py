"""Chapters 09 and 12 have loops that survive a deployment: their cells, in two real processes.

tests/interop/test_deployment.py does this for the service of chapter 15.
"""

import os
import signal
import time
from contextlib import ExitStack, closing

import pytest

import minikafka as mk
from minikafka.lab import real_brokers, real_process
from tests.notebooks.at_work import apache_kafka, cells_at_work, log_of
from tests.waiting import wait_until

client = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
pytestmark = [
    pytest.mark.real_time,
    pytest.mark.sample(where=lambda address, billing="09": address == SAMPLED[billing]),
]

SAMPLED = {"09": "minikafka", "12": "Apache Kafka"}
SHARED = {"A": 1, "B": 1}
IMPATIENT = {"session.timeout.ms": 6_000, "max.poll.interval.ms": 6_000}


@pytest.fixture(params=["minikafka", "Apache Kafka"])
def address(request, tmp_path):
    if request.param == "minikafka":
        with real_brokers() as address:
            yield address
    else:
        with apache_kafka(tmp_path) as cluster:
            yield cluster.address


class Billing:
    """Instances of chapter 09's loop. Each appends its name and the order to one file."""

    chapter = "09"

    def __init__(self, address, file, stack):
        self.address = address
        self.file = file
        self.stack = stack
        self.admin = stack.enter_context(mk.Admin(address))
        file.touch()

    def program(self):
        """What calls the cell. It is a local function, because a child cannot import this file."""

        def serve(cell, settings, write_bill):
            with client.Consumer(cell["SAFE"] | settings) as consumer:
                cell["serve"](consumer, write_bill)

        return serve

    def start(self, name, **settings):
        (code,) = (cell.code for cell in cells_at_work(self.chapter) if "def serve(" in cell.code)
        settings |= {"bootstrap.servers": self.address, "client.id": name}
        settings |= {"heartbeat.interval.ms": 200, "topic.metadata.refresh.interval.ms": 200}
        file, serve = self.file, self.program()

        def write_bill(order):
            if (name, order) == ("A", b"soup"):
                raise ConnectionError("the database is down")
            with file.open("a", encoding="utf-8") as bills:
                bills.write(f"{name} {order.decode().strip()}\n")
            time.sleep(8 if order == b"slow" else 0.02)
            while order.startswith(b"held") and not file.with_name(order.decode()).exists():
                time.sleep(0.02)

        def main():
            exec(code, cell := {})
            serve(cell, settings, write_bill)

        return self.stack.enter_context(real_process(main))

    def start_two(self, **settings):
        """A gets partition 0, and B partition 1. They start before their topic exists."""
        instances = [self.start(name, **settings) for name in "AB"]
        time.sleep(1)
        self.admin.create_topics([mk.NewTopic("orders", 2)])
        wait_until(lambda: self.shares() == SHARED, within_s=90)
        return instances

    def shares(self):
        if not self.admin.list_consumer_groups():
            return {}
        members = self.admin.describe_consumer_groups(["billing"])["billing"].members
        return {member.client_id: len(member.assignment) for member in members}

    def sell(self, orders, partition=0, **configs):
        with mk.Producer(self.address, **configs) as shop:
            for order in orders:
                shop.send("orders", order.encode(), partition=partition)

    def bills(self):
        return self.file.read_text(encoding="utf-8").splitlines()

    def results(self):
        """The order of each bill."""
        return [it.split()[1] for it in self.bills()]


class Invoicing(Billing):
    """Instances of chapter 12's loop. A line of the file is an attempt, which may be aborted."""

    chapter = "12"

    def program(self):
        def serve(cell, settings, write_bill):
            def write_invoice(producer, order):
                producer.produce("invoices", order)
                producer.flush()
                write_bill(order)

            kafka = {"bootstrap.servers": settings["bootstrap.servers"]}
            producer = client.Producer(kafka | {"transactional.id": settings["client.id"]})
            with client.Consumer(cell["reading"] | settings) as consumer, closing(producer):
                cell["serve"](consumer, producer, write_invoice)

        return serve

    def start_two(self, **settings):
        """The chapter says that the topics must exist first."""
        self.admin.create_topics([mk.NewTopic("orders", 2), mk.NewTopic("invoices")])
        wait_until(lambda: {"orders", "invoices"} <= set(self.admin.list_topics()), within_s=90)
        instances = [self.start(name, **settings) for name in "AB"]
        wait_until(lambda: self.shares() == SHARED, within_s=90)
        return instances

    def results(self):
        """The order of each committed invoice."""
        invoices = log_of(self.address, "invoices", isolation_level="read_committed")
        return [order.strip() for _, order in invoices]


@pytest.fixture
def billing(request, address, tmp_path):
    kind = {"09": Billing, "12": Invoicing}[getattr(request, "param", "09")]
    with ExitStack() as stack:
        yield kind(address, tmp_path / "bills", stack)


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("billing", ["09", "12"], indirect=True)
def test_both_busy_members_are_replaced_without_a_pause_or_a_duplicate(billing, tmp_path):
    """No timeout has to pass, because each member finishes its order, and leaves the group."""
    members = dict(zip("AB", billing.start_two(), strict=True))
    orders = []

    def sell(count=1, codec="gzip"):
        for partition in 0, 1:
            new = [f"{codec}-{len(orders) + it}" for it in range(count)]
            billing.sell([it.ljust(200) for it in new], partition, compression_type=codec)
            orders.extend(new)

    def sell_until(shares):
        wait_until(lambda: sell() or billing.shares() == shares, within_s=90, pause_s=0.2)

    for partition, name, other, codec in (0, "A", "B", "lz4"), (1, "B", "A", "zstd"):
        held = f"held-{name}"  # its work lasts until a file has this name
        orders.append(held)
        billing.sell([held], partition)
        sell(3, codec)
        wait_until(lambda bill=f"{name} {held}": bill in billing.bills(), within_s=90)
        os.kill(members[name].pid, signal.SIGTERM)
        (tmp_path / held).touch()
        assert members[name].wait(60) == 0
        assert name not in billing.shares(), "the group waits for its session timeout"
        sell_until({other: 2})
        members[name] = billing.start(name)
        sell_until(SHARED)

    sell(3, "snappy")
    wait_until(lambda: set(billing.results()) == set(orders), within_s=90, pause_s=0.2)
    for member in members.values():
        member.terminate()
    assert [member.wait(60) for member in members.values()] == [0, 0]
    assert sorted(billing.results()) == sorted(orders)
    assert len(billing.bills()) == len(orders), "some work was done twice"


def test_the_next_owner_begins_at_the_order_that_has_failed(billing):
    a, _ = billing.start_two()
    billing.sell(["tea", "cake", "soup", "pie"])
    wait_until(lambda: "B pie" in billing.bills(), within_s=90)
    assert billing.bills() == ["A tea", "A cake", "B soup", "B pie"] and a.wait(30) == 1


@pytest.mark.release
def test_work_that_is_too_slow_ends_the_loop_with_its_reason(billing, capsys):
    a, _ = billing.start_two(**IMPATIENT)
    billing.sell(["slow", "cake"])
    assert a.wait(60) == 1
    wait_until(lambda: billing.bills() == ["A slow", "B slow"], within_s=90)
    billing.stack.close()
    assert "RuntimeError: KafkaError{code=_MAX_POLL_EXCEEDED" in capsys.readouterr().out


@pytest.mark.release
def test_a_higher_limit_lets_the_slow_order_pass(billing):
    billing.start_two(**IMPATIENT | {"max.poll.interval.ms": 20_000})
    billing.sell(["slow", "cake"])
    wait_until(lambda: len(billing.bills()) == 2, within_s=90)
    assert billing.bills() == ["A slow", "A cake"]


@pytest.mark.release
def test_the_partition_of_a_killed_member_waits_for_the_session_timeout(billing):
    a, _ = billing.start_two(**IMPATIENT)
    a.kill()
    killed = time.monotonic()
    billing.sell(["tea"])
    wait_until(lambda: billing.bills() == ["B tea"], within_s=90)
    assert time.monotonic() - killed > 5


@pytest.mark.release
@pytest.mark.parametrize("newcomer", [None, "A", "C"], ids=["alone", "it moves", "it stays"])
def test_a_paused_member_can_work_for_longer_than_the_limit(billing, newcomer):
    """The steps of the folded paragraph, in member B."""
    billing.admin.create_topics([mk.NewTopic("orders", 2)])
    billing.sell(["tea", "cake"])
    settings = {"bootstrap.servers": billing.address, "client.id": "B", "group.id": "billing"}
    settings |= {"auto.offset.reset": "earliest", "enable.auto.offset.store": False}
    is_working = False

    def on_assign(member, partitions):
        member.assign(partitions)
        (member.pause if is_working else member.resume)(partitions)

    with client.Consumer(settings | IMPATIENT | {"heartbeat.interval.ms": 200}) as member:
        member.subscribe(["orders"], on_assign=on_assign)
        tea = member.poll(60)
        is_working = True
        member.pause(member.assignment())
        other = newcomer and billing.start(newcomer)
        assert [member.poll(1) for _ in range(9)] == [None] * 9
        is_working = False
        if newcomer == "A":
            with pytest.raises(client.KafkaException, match="_STATE"):
                member.store_offsets(tea)
            wait_until(lambda: billing.bills() == ["A tea", "A cake"], within_s=90)
            other.terminate()
            other.wait(30)
            billing.sell(["pie"])
        else:
            member.store_offsets(tea)
        member.resume(member.assignment())
        assert member.poll(60).value() == {None: b"cake", "A": b"pie", "C": b"tea"}[newcomer]


@pytest.mark.release
@pytest.mark.parametrize(
    "protocol",
    [{"partition.assignment.strategy": "cooperative-sticky"}, {"group.protocol": "consumer"}],
    ids=["cooperative", "consumer"],
)
def test_the_newer_protocols_pause_after_incremental_assign(billing, protocol):
    def on_assign(member, partitions):
        member.incremental_assign(partitions)
        member.pause(partitions)

    billing.sell(["tea"])
    settings = {"bootstrap.servers": billing.address, "auto.offset.reset": "earliest"}
    with client.Consumer(settings | protocol | {"group.id": "billing"}) as member:
        member.subscribe(["orders"], on_assign=on_assign)
        wait_until(lambda: member.poll(0.1) or member.assignment(), within_s=90)
        assert member.poll(2) is None
        member.resume(member.assignment())
        assert member.poll(60).value() == b"tea"
