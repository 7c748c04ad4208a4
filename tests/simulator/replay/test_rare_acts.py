"""The acts for single messages, timers, racks, records and `min.insync.replicas`."""

import pytest

import minikafka as mk
from minikafka.lab.experiments.scenarios import read_all
from minikafka.simulator.account.totals import Tally, total
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.wire.messages.produce import ProduceRequest

pytestmark = pytest.mark.slow


def played(story, *acts):
    sim = play(story, 7, acts)
    check_acts(parse_acts(acts), sim)
    return sim


def idle(sim):
    sim.cluster(brokers=3, racks=["east", "west", "east"])
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    sim.run(8_000)


def sale(idempotent=True):
    def story(sim):
        sim.cluster(brokers=3)
        sim.admin().create_topics([mk.NewTopic("t", 1, 3)])
        shop = sim.producer(client_id="shop", enable_idempotence=idempotent, linger_ms=0)
        stop = sim.arrivals(0.005, lambda: shop.send("t", b"tea"))
        sim.run(3_000)
        stop()
        sim.run(2_000)

    return story


def a_produce_request(sim):
    """The time in ms and the number of the first Produce request after 3 s."""
    for number in sim.trace.ids_of("sent"):
        event = sim.trace.events[number]
        if event.time > 3e6 and isinstance(event.what.body, ProduceRequest):
            return event.time // 1_000, number
    raise AssertionError("the shop has sent nothing")


def arrival_of(sim, number):
    return next(each for each in sim.trace.of("delivered", "dropped") if each.cause == number)


def test_a_message_is_lost_or_late():
    plain = played(sale())
    at_ms, number = a_produce_request(plain)
    assert arrival_of(played(sale(), Act(at_ms, "lose", number)), number).kind == "dropped"
    late = arrival_of(played(sale(), Act(at_ms, "delay", number, 1_000)), number)
    assert late.time == arrival_of(plain, number).time + 1_000_000


@pytest.mark.parametrize(("idempotent", "duplicates"), [(True, 0), (False, 1)])
def test_a_message_that_comes_twice_is_written_twice_without_idempotence(idempotent, duplicates):
    at_ms, number = a_produce_request(played(sale(idempotent)))
    sim = played(sale(idempotent), Act(at_ms, "repeat", number))
    assert total(Tally(sim.trace).duplicates) == duplicates
    count = sum(event.what["records"] for event in sim.trace.of("batch_closed"))
    assert len(read_all(sim, "t")) == count + duplicates


def test_records_are_sent_until_too_few_replicas_are_in_sync():
    sends = [f"{second} s: send a record" for second in (3, 4, 7)]
    sim = played(idle, *sends, "5 s: set min.insync.replicas to 3", "6 s: kill broker-2")
    assert {event.node for event in sim.trace.of("batch_closed")} == {"you"}
    changes = [event.what for event in sim.trace.of("config_changed")]
    assert ("orders", "3") in [(each["resource"], each["value"]) for each in changes]
    assert total(Tally(sim.trace).acknowledged) == 2 and read_all(sim, "orders") == [b"hello"] * 2


def test_a_config_change_without_a_controller_does_not_extend_the_run():
    sim = play(
        idle, 7, ["3 s: kill node-1", "3 s: kill node-2", "4 s: set min.insync.replicas to 2"]
    )
    assert sim.now == play(idle, 7).now


def test_a_timer_expires_a_broker_slows_down_and_a_rack_is_cut_off():
    sim = played(
        idle,
        "3 s: expire the timer of node-1",
        "4 s: slow down broker-2",
        "5 s: cut off the rack of broker-3",
        "7 s: reconnect the rack of broker-1",
    )
    roles = [(it.time, it.node, it.what["role"]) for it in sim.trace.of("quorum_role")]
    assert (3_000_000, "broker-1", "Prospective") in roles
    assert len(sim.trace.of("slowed")) == 4
    for kind, time in ("cut", 5e6), ("healed", 7e6):
        links = sim.trace.of(kind)
        assert [each.time for each in links] == [time] * 4
        assert all("broker-2" in (each.node, each.what["to"]) for each in links)


@pytest.mark.parametrize(
    ("act", "error"),
    [
        ("5c1-1", "two different nodes"),
        ("5d3", "needs a delay"),
        ("5l99999", "not in flight"),
        ("0.5 s: cut off the rack of broker-1", "it has no rack"),
        ("0.5 s: send a record", "no such topic or partition"),
        ("0.5 s: set min.insync.replicas to 0", "counts from 1"),
    ],
)
def test_an_act_without_its_target_is_refused(act, error):
    def alone(sim):
        sim.broker()
        sim.run(1_000)

    with pytest.raises(ValueError, match=error):
        played(alone, act)
