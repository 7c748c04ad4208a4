"""Stories on a network with a name, and the curve of a sweep."""

import pytest

import minikafka as mk
from minikafka.lab import search, sweep
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre

pytestmark = pytest.mark.slow


def shop(sim, linger_ms=0, requests=None, acks="all"):
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    producer = sim.producer(linger_ms=linger_ms, acks=acks)
    sim.arrivals(0.1, lambda: producer.send("orders", bytes(100)))
    sim.run(2_000)


def test_a_wider_network_is_slower():
    rack, region, two = (
        sweep(shop, {"linger_ms": [0]}, seeds=1, network=name)[0]["p50_ms"]
        for name in ("one rack", "one region", "two regions")
    )
    assert rack < 1 < region < 5 and two > 70  # a replica is in the other region


def test_a_repair_restores_the_link_between_the_regions():
    acts = ["100 ms: slow down broker-1", "200 ms: repair broker-1"]
    latency_us = play(shop, 7, acts, network="two regions").network._latency_us
    assert [latency_us("broker-1", f"broker-{other}") for other in (2, 3)] == [35_000, 500]


@pytest.mark.release
def test_a_copied_line_and_a_test_name_their_network():
    theatre = Theatre(shop, network="one rack", acts=["2 s: kill broker-1"])
    assert "network='one rack'" in repr(theatre) and "network" not in repr(Theatre(shop))
    again = eval(repr(theatre))
    assert [*again.sim.trace.lines()] == [*theatre.sim.trace.lines()]
    found = search(shop, {"acks": 1}, network="one rack", workers=1)
    assert 'network="one rack"' in found.pytest()


def test_an_unknown_network_is_refused():
    for attempt in (search, Theatre, lambda story, **named: sweep(story, {"acks": [1]}, **named)):
        with pytest.raises(ValueError, match="'one rack', 'one region', 'two regions', not 'lan'"):
            attempt(shop, network="lan")


def test_a_sweep_draws_a_curve():
    rows = sweep(shop, {"linger_ms": [0, 50]}, seeds=2, network="one rack", workers=1)
    (curve,) = rows.figure("p50_ms", against="requests").data
    assert curve.text == ("0", "50") and curve.x[0] > 3 * curve.x[1] and curve.y[0] < curve.y[1]
    assert rows[2]["batch_records"] > 3 and rows[2]["batch_bytes"] > 300


def test_a_batch_is_measured_after_compression():
    def story(sim, compression):
        sim.broker()
        producer = sim.producer(compression_type=compression)
        for _ in range(20):
            producer.send("orders", b"a" * 250)
        producer.flush()
        return {"stored": sim.trace.of("append")[-1].what["size_bytes"]}

    plain, packed = sweep(story, {"compression": ["none", "gzip"]}, seeds=1, workers=1)
    assert plain["batch_bytes"] == plain["stored"] > 5_000
    assert packed["batch_bytes"] == packed["stored"] < 300


def test_a_setting_keeps_the_name_of_a_newer_column():
    assert sweep(shop, {"requests": ["mine"]}, seeds=1)[0]["requests"] == "mine"


def test_any_link_is_a_network_and_stays_in_copied_lines_and_tests():
    link = mk.Link(latency_us=5_000, jitter_us=0, bytes_per_us=float("inf"), loss=1e-9)
    (row,) = sweep(shop, {"acks": [1], "linger_ms": [0]}, seeds=1, workers=1, network=link)
    assert row["p50_ms"] == pytest.approx(10, abs=0.2)
    assert f"network={link!r}" in repr(Theatre(shop, network=link))
    found = search(failing, seeds=1, workers=1, network=mk.Link(latency_us=5_000))
    assert "network=Link(latency_us=5000" in found.pytest() and "import Link" in found.pytest()


def failing(sim):
    shop(sim)
    raise AssertionError


@pytest.mark.parametrize("bytes_on_wire", [False, True])
def test_the_messages_behind_a_lost_one_are_lost_too(bytes_on_wire):
    sim = mk.Simulator(network=mk.Link(latency_us=50_000), bytes_on_wire=bytes_on_wire)
    sim.broker()
    till = sim.producer(linger_ms=0, enable_idempotence=False, retries=0)
    till.send("orders").result()
    for _ in range(3):
        till.send("orders")
        sim.run(5)
    sent = [number for number, event in enumerate(sim.trace) if event.kind == "sent"]
    assert sim.lose(sent[-2])
    sim.run(500)
    arrived = {event.cause for event in sim.trace.of("delivered")}
    assert [number in arrived for number in sent[-3:]] == [True, False, False]
