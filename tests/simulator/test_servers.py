"""Anybody's node as a broker: restarts, rules, its own messages, sockets and the theatre."""

from contextlib import closing

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.lab import verify
from minikafka.node import Request, Response
from minikafka.tiny.tasks import Tasks
from minikafka.wire import schema, types
from minikafka.wire.messages import REQUESTS


class CountRequest(schema.Message, api_key=2000, versions="0"):
    pass


class CountResponse(schema.Message, answers=CountRequest):
    in_memory: int = types.int32()
    on_disk: int = types.int32()


class Counter(mk.Node):
    count = 0

    def __init__(self):
        super().__init__("counter")
        self.serve(CountRequest, 0, 0)

    def receive(self, now, message):
        if isinstance(message, Request):
            self.count += 1
            (file := self.files.open("marks")).append(b"|")
            file.flush()
            body = CountResponse(self.count, file.size_bytes)
            self.outbox.append(Response(message.channel, body, 0, message.correlation_id))


def count(world, address):
    node, found = Tasks("client"), []

    async def task():
        found.append(await node.ask(address, CountRequest(), 60_000))

    node.spawn(task())
    with closing(world.host(node)) as host:
        host.wait(lambda: bool(found), 60_000)
    return found[0].in_memory, found[0].on_disk


@pytest.mark.parametrize("bytes_on_wire", [False, True])
def test_a_restart_keeps_only_the_disk(bytes_on_wire):
    sim = mk.Simulator(bytes_on_wire=bytes_on_wire)
    server = sim.server(Counter, 4)
    assert (server.name, sim.address()) == ("broker-4", "broker-4:9092")
    assert [count(sim, server.address) for _ in "12"] == [(1, 1), (2, 2)]
    server.crash()
    server.restart()
    assert count(sim, server.address) == (1, 3)
    assert CountRequest not in REQUESTS.values()


def test_the_same_node_runs_on_sockets(tmp_path):
    for number in 1, 2:
        with closing(mk.RealFiles(str(tmp_path))) as files:
            driver = mk.Sockets().host(Counter(), listen="127.0.0.1:0", files=files)
            with closing(driver):
                assert count(mk.Sockets(), driver.address) == (1, number)


def test_a_node_gets_the_simulators_rules_unless_it_has_its_own():
    sim = mk.Simulator(rules={"acknowledges": lambda *given: True})
    own = mk.Node("own", rules={"acknowledges": lambda *given: False})
    hosts = sim.server(Counter), sim.host(mk.Node("plain")), sim.host(own)
    assert [host.node.rules.acknowledges(1, 1, 0) for host in hosts] == [True, True, False]


def test_a_hosted_node_cannot_restart_with_its_memory():
    host = mk.Simulator().host(mk.Node("n"))
    host.kill()
    with pytest.raises(ValueError, match="would keep all its memory"):
        host.restart()
    assert not host.alive


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ((Counter(),), "must create a node"),
        ((list,), "must return a Node"),
        ((Counter, 0), "at least 1"),
    ],
)
def test_a_mistake_is_named(arguments, words):
    with pytest.raises((TypeError, ValueError), match=words):
        mk.Simulator().server(*arguments)


def shop(sim):
    tiny.cluster(sim, default_replication_factor=3, broker_session_timeout_ms=2_000)
    till = sim.producer()
    sim.arrivals(0.005, lambda: till.send("orders", b"tea"))
    sim.run(9_000)


@pytest.mark.slow
def test_the_theatre_draws_and_breaks_it():
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import Theatre

    theatre = Theatre(shop, acts=["3 s: kill broker-1"])
    drawn = theatre.svg()
    assert all(f"broker {number}" in drawn for number in (1, 2, 3))
    assert theatre.sim.trace.of("leads")[-1].node == "broker-2"
    assert 1.5 < theatre.price.leaderless_s < 6 and theatre.price.acknowledged > 30


@pytest.mark.slow
@pytest.mark.parametrize(
    "act", ["expire the timer of broker-1", "align the election timers", "send a record"]
)
def test_an_act_that_needs_the_engine_is_refused(act):
    with pytest.raises(ValueError, match="only with the engine's brokers"):
        verify(shop, acts=[f"3 s: {act}"])


def test_a_poll_without_a_result_is_named():
    class Forgetful(mk.Node):
        def poll(self, now):
            pass

    sim = mk.Simulator()
    with pytest.raises(TypeError, match=r"Forgetful\.poll must return the time of its next call"):
        sim.host(Forgetful("clock"))
        sim.run(10)
