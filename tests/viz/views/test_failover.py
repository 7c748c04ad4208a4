"""Failover says what its run did. The tests count in the trace and on the disks."""

import random
import re

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")


import minikafka as mk
from minikafka import tiny
from minikafka.lab.course.build_kafka.kafka import Kafka, texts_with
from minikafka.simulator.account.texts import text_of
from minikafka.simulator.account.totals import Tally, total
from minikafka.viz import Election, Failover, Offsets, Replication, Segments, Theatre
from minikafka.viz.views.replica_logs.three_logs import ORDERS

from . import replicated
from .helpers import FRAMES, click, evaluated, own_text, says, steps_of
from .helpers import show as show
from .replicated import events, sell, stored

UNKNOWN = "its disk may have lost records"
either_kafka = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


@pytest.mark.sample(every=2)
@pytest.mark.slow
@either_kafka
def test_the_survivors_of_a_failover_are_those_on_the_new_leaders_disk(kafka):
    view = Failover(kafka=kafka)
    choices = [(acks, fault) for acks in (1, "all") for fault in ("kill", "cut off")]
    random.Random(8).shuffle(choices)
    for acks, fault in choices:
        view.acks, view.fault = acks, fault
        old, new = events(view.sim, "leads")
        acknowledged = sum(it.what["records"] for it in events(view.sim, "batch_acknowledged"))
        assert acknowledged == 4
        (host,) = [each for each in view.sim.broker_hosts() if each.name == new.node]
        lost = [order for order in ORDERS[:4] if order not in stored(host)]
        assert len(lost) == view.price.lost and bool(lost) == (acks == 1)

        who, losses, *_ = re.split(r"\. ", view.text())
        failed = view.sim.trace.of("killed", "cut")[0]
        assert re.findall(r"roker (\d)", who) == [old.node[-1], new.node[-1]]
        assert who.endswith(f"after {round((new.time - failed.time) / 1e6, 1):g} s")
        assert ("killed" in who) == (fault == "kill")
        assert re.findall(r"“(\w+)”", losses) == lost
        assert steps_of(view)[-1]["labels"].count("but lost") == len(lost)
        assert "but lost" not in steps_of(view)[1]["labels"]

        view.fault = ""
        early = [it for it in events(view.sim, "batch_acknowledged") if it.time <= failed.time]
        count = sum(it.what["records"] for it in early)
        assert re.findall(r"“(\w+)”", view.text().split(".")[0]) == list(ORDERS[:count])


@pytest.mark.slow
def test_a_learners_hasty_leader_is_not_said_to_wait():
    texts = texts_with({})
    waits = "self.rules.acknowledges(acks, end_offset, self.high_watermark)"
    assert waits in texts["broker"]
    kafka = Kafka(texts | {"broker": texts["broker"].replace(waits, "True")})
    assert "The leader did not wait" in Replication(kafka=kafka).text()
    assert "“pie” is lost" in Failover(kafka=kafka, acks="all", fault="kill").text()


@pytest.mark.slow
@pytest.mark.parametrize("is_live", [True, False])
def test_a_reader_breaks_the_leader_with_and_without_a_kernel(show, is_live):
    page = show(view := Failover(acks="all"), is_live=is_live)
    page.emulate_media(reduced_motion="reduce")
    click(page, "kill the leader")
    says(page, "No acknowledged record is lost")
    page.get_by_role("radio", name="all").press("ArrowLeft")
    says(page, "“pie” is lost")
    page.get_by_role("button", name="cut off the leader").press("Enter")
    says(page, "“pie” and “soup” are lost")
    assert view.price.lost == (2 if is_live else 0)


@pytest.mark.slow
def test_the_buttons_of_a_failover_keep_their_places(show):
    page = show(Failover())
    kill = page.get_by_role("button", name="kill the leader")
    before = kill.bounding_box()
    click(page, "cut off the leader")
    says(page, "is cut off")
    assert kill.bounding_box() == before


@pytest.mark.sample(every=5)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "argument", "words", "label"),
    [
        (replicated.lost, False, "“cake” is lost: acknowledged", "but lost"),
        (replicated.lost, True, "back, and deleted “cake”", "truncated “cake”"),
        (replicated.isolated, "all", "“pie” are acknowledged after a retry", "after a retry"),
        (replicated.retried, False, "“cake” is written twice", "written twice"),
        (replicated.retried, True, "“cake” is written only once", "after a retry"),
        (replicated.last_replica_fails, True, "unclean election. “cake” is lost", "but lost"),
        (replicated.last_replica_fails, False, "nobody has taken over", "out of sync"),
    ],
)
def test_it_draws_what_its_chapter_teaches(program, argument, words, label):
    view = Failover(program(argument))
    assert words in view.text()
    for width in 370, 810:
        first, *_, last = steps_of(view, width)
        assert label in last["labels"] and label not in first["labels"]


def test_equal_values_are_different_records():
    labels = steps_of(Failover(replicated.lost(False, [b"tea", b"tea"])))[-1]["labels"]
    assert (labels.count("but lost"), labels.count("acknowledged")) == (1, 2)


def test_a_lone_broker_loses_a_record_in_a_power_failure():
    sim = mk.Simulator(seed=1)
    broker = sim.broker()
    producer = sim.producer(acks=1)
    producer.send("orders", None, key=b"\xff").result()
    broker.crash()
    broker.restart()
    producer.send("orders", b"\0").result()
    view = Failover(sim)
    assert "lost power, and it is back. A tombstone for “0xff” is lost" in view.text()
    assert steps_of(view)[-1]["labels"].count("but lost") == 1


def test_nothing_is_claimed_of_a_disk_that_has_lost_power():
    sim = mk.Simulator(seed=1)
    broker = sim.broker()
    sim.producer().send("orders", b"tea").result()
    broker.crash()
    last = steps_of(Failover(sim), 370)[-1]
    assert "Broker 1 may have lost records" in last["sentence"]
    assert UNKNOWN in last["labels"] and last["labels"].count("tea") == 1  # in the producer's list


@pytest.mark.slow
def test_a_cut_names_the_controller_and_one_step_counts_all_losses():
    steps = steps_of(Failover(replicated.isolated(1, [b"cake"] * 12)))
    assert steps[1]["sentence"].endswith("from the other brokers and the controller.")
    assert "misses the heartbeats of broker 2" in steps[1]["labels"]
    losses = [it["sentence"] for it in steps[:-1] if " lost" in it["sentence"]]
    assert losses == ["12 records are lost: the leader does not have them."]


@pytest.mark.slow
@pytest.mark.parametrize("brokers", [0, 3], ids=["stand-alone", "cluster"])
def test_a_deleted_topic_is_no_failover_and_lends_nothing_to_its_successor(brokers):
    sim = mk.Simulator(seed=1)
    hosts = sim.cluster(brokers, default_replication_factor=3) if brokers else [sim.broker()]
    sim.producer().send("orders", b"old").result()
    sim.admin().delete_topics(["orders"])
    sim.run(1_000)
    view = Replication(sim)
    assert "ends before the topic was deleted" in view.note
    assert steps_of(view)[-1]["labels"].count("old") == len(hosts) + 1
    sim.producer().send("orders", b"new").result()
    assert "No replica has failed" in Failover(sim).text()
    for host in hosts:
        host.kill()
    for view in Failover(sim), Replication(sim):
        assert "An earlier topic" in view.note and "Left out" not in view.note
        for step in steps_of(view):
            assert not {"old", "new leader"} & {*step["labels"]}


def test_it_says_what_is_missing_and_refuses_what_makes_no_sense():
    assert "No record has left" in Failover(mk.Simulator()).text()
    sim = replicated.lost(False)
    assert (
        "No replica has failed"
        in Failover(sim, until_ms=sim.trace.of("cut")[0].time / 1_000 - 1).text()
    )
    with pytest.raises(TypeError, match="acks= changes the built-in story"):
        Failover(sim, acks=1)
    with pytest.raises(TypeError, match="topic= chooses a part"):
        Failover(topic="orders")


@pytest.mark.slow
@pytest.mark.parametrize("view", [Failover, Replication, Election])
@pytest.mark.parametrize("seed", [3, 4], ids=["tiny", "engine"])
def test_a_view_shows_a_readers_run_and_never_plays_it(monkeypatch, view, seed):
    sim, *_ = replicated.random_run(seed)
    before = sim.now, len(sim.trace)
    monkeypatch.delattr(mk.Simulator, "run_until")
    shown = view(sim)
    assert shown.svg() and (view is Election or shown.price == Theatre(sim.trace).price)
    assert shown.sim is sim and (sim.now, len(sim.trace)) == before


@pytest.mark.sample(every=6)
@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(9), 289])
def test_a_random_run(seed):
    sim, brokers, futures = replicated.random_run(seed)
    view = Failover(sim)
    if view.missing:
        assert len({each.node for each in events(sim, "leads")}) == 1
        return
    steps_of(view, 300)
    *steps, last = steps_of(view)
    assert len(steps) <= 10

    def count(what):
        found = re.search(rf"(?:^|\. )([^.]*) (?:is|are) {what}", last["sentence"])
        return found[1].count("“") or int(found[1].split()[0]) if found else 0

    tally = Tally(sim.trace)
    assert count("lost:") == total(tally.lost)
    assert bool(count("written twice")) == bool(tally.duplicates)
    drawn = view.runs[""]
    values = {text_of(value.encode()): value for value in futures}
    for number, (_, value) in drawn["listed"]:
        future, write = futures[values[value]], drawn["writes"][number]
        assert ("acknowledged" in write) == (future.done() and not future.error())
        assert ("abandoned" in write) == bool(future.done() and future.error())
    unknown = {name for name, rows in drawn["states"].items() if rows and rows[-1][1] == "unknown"}
    assert last["labels"].count(UNKNOWN) == len(unknown)
    assert unknown <= {each.node for each in sim.trace.of("crashed")}
    for host in [each for each in brokers if each.name not in unknown]:
        on_disk = stored(host)
        cells = [each for each in drawn["logs"][host.name] if not each["until"]]
        assert all(values[each["record"][1]] == on_disk[each["offset"]] for each in cells)
        assert drawn["is_long"] or len(cells) == len(on_disk)
        stretches = [each for each in drawn["stretches"][host.name] if not each["until"]]
        assert sum(each["end"] - each["base"] for each in stretches) == len(on_disk)
    counts = {status: rows[-1][1] for status, rows in drawn["counts"].items() if rows}
    assert counts.get("lost", 0) == total(tally.lost)
    assert counts.get("lost", 0) <= counts.get("acknowledged", 0) + counts.get("sent", 0)


def test_a_cut_before_the_kill_is_told():
    text = own_text(Failover(replicated.lost(returns=True)))
    assert re.match(r"Broker \d was cut off. Then it was killed, and broker \d took over", text)


def test_records_that_a_paused_leader_writes_after_their_producer_gave_up():
    timeouts = {"delivery_timeout_ms": 3_000, "request_timeout_ms": 1_000}
    sim, till, leader = replicated.started(1, **timeouts)
    leader.pause()
    future = till.send("orders", b"cake")
    sim.run(5_000)
    leader.resume()
    sim.run(2_000)
    assert future.error() and stored(leader) == ["tea", "cake"]
    said = " ".join(step["sentence"] for step in steps_of(Failover(sim)))
    assert re.search("sends “cake”.*gives up.*resumes.*now writes “cake”", said)
    assert said.endswith("gave up on “cake”, but the log has it.")


@pytest.mark.slow
def test_of_two_failovers_both_are_drawn_and_the_last_is_told():
    sim, till, *brokers = replicated.started()
    for turn in "ab":
        leader = next(it for it in brokers if it.name == events(sim, "leads")[-1].node)
        leader.kill()
        for n in range(6):
            till.send("orders", f"{turn}{n}".encode()).result()
        leader.restart()
        sim.run(5_000)
    view = Failover(sim)
    assert f"The last time, {leader.name.replace('-', ' ')} was killed" in view.text()
    assert steps_of(view)[-1]["labels"].count("written as leader") == 2
    assert "in this span" in Failover(sim, since_ms=sim.now / 1_000 - 1).text()


@pytest.mark.slow
def test_a_record_that_a_later_election_brings_back_is_not_lost():
    sim = replicated.last_replica_fails(is_unclean=True)
    assert "“cake” is lost" in Failover(sim).text()
    first, second = (event.node for event in events(sim, "leads")[:2])
    hosts = {host.name: host for host in sim.broker_hosts()}
    hosts[second].kill()
    sim.run(1_000)
    hosts[first].restart()
    sim.run(12_000)
    assert stored(hosts[first]) == ["tea", "cake"] and events(sim, "leads")[-1].node == first
    said = "One leader lacked “cake”, but the last one has it. No acknowledged record is lost."
    assert said in Failover(sim).text()
    assert "lost" not in Offsets(sim).text()
    for host in hosts.values():
        if not host.alive:
            host.restart()
    sim.admin().delete_topics(["orders"])
    sim.run(2_000)
    assert "deleted with 2 records" in Offsets(sim).text() and "lost" not in Offsets(sim).text()


def test_a_value_that_the_program_sends_again_is_not_said_to_be_written_once():
    sim = mk.Simulator(seed=8)
    leader, *_ = sim.cluster(brokers=3, controllers=1)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop")
    shop.send("orders", b"tea").result()
    sim.cut("broker-1", "shop", both_ways=False)
    shop.send("orders", b"cake")
    sim.run(100)
    leader.kill()
    assert shop.send("orders", b"cake").result().offset == 2
    assert "Each “cake” comes from its own call of send" in Failover(sim).text()


@pytest.mark.slow
def test_a_cut_off_leader_that_is_elected_again_leads_and_has_its_records():
    sim = mk.Simulator(seed=1)
    _, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2]])])
    producer = sim.producer(acks=1)
    producer.send("orders", b"tea").result()
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "controller-3")
    producer.send("orders", b"cake").result()
    sim.run(12_000)
    second.kill()
    sim.run(50)
    sim.heal()
    sim.run(15_000)
    said = "broker 1 took over. One leader lacked “cake”, but the last one has it."
    assert said in steps_of(Failover(sim))[-1]["sentence"]


def test_a_leader_that_has_not_heard_of_its_fencing_no_longer_leads():
    sim, _, leader, follower = replicated.started(replicas=2)
    follower.kill()
    sim.run(1_000)
    sim.cut(leader.name, "controller-3")
    sim.run(1_000)
    assert "still leads" in Failover(sim).text()
    sim.run(12_000)
    assert "is running, but nobody leads" in Failover(sim).text()


@pytest.mark.slow
def test_a_leader_that_restarts_does_not_lead_before_an_election():
    sim, _, leader, *_ = replicated.started()
    leader.kill()
    leader.restart()
    assert "is running, but nobody leads" in Failover(sim).text()


@pytest.mark.parametrize("view", [Failover, Replication, Segments])
def test_who_waits_is_told_in_place_of_advice(view):
    async def till(app):
        pass

    sim = mk.Simulator(seed=1)
    sim.broker()
    assert "Send one" in view(sim).text()
    sim.producer(client_id="shop", linger_ms=100).send("orders", b"tea")
    assert view(sim).text().endswith("holds 1 record, and waits for linger.ms or flush().")
    sim.process(till)
    assert "It waits for sim.run()." in view(sim).text()


def last_labels(sim):
    view = Failover(sim)
    steps_of(view, 300)
    return steps_of(view)[-1]["labels"]


@pytest.mark.slow
def test_epochs_are_drawn_only_while_two_logs_differ():
    labels = last_labels(replicated.lost(returns=False))
    assert "logs differ from offset 1" in labels
    assert [each for each in labels if "epoch" in each] == ["epoch 1", "epoch 0", "epoch 1"]
    assert not re.search("epoch|offset", " ".join(last_labels(replicated.lost(returns=True))))


@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 99])
def test_logs_do_not_differ_if_a_retry_has_written_the_same_records(count):
    sim, till, leader, *followers = replicated.started()
    sell(sim, till, count)
    for each in followers:
        sim.cut(leader.name, each.name)
    till.send("orders", b"cake")
    sim.run(100)
    leader.kill()
    till.flush()
    assert not re.search("differ|epoch", " ".join(last_labels(sim)))


@pytest.mark.slow
def test_a_retry_has_its_sequence_number_or_is_marked_as_a_repeat():
    once = last_labels(replicated.retried(is_idempotent=True))
    twice = last_labels(replicated.retried(is_idempotent=False))
    assert (once.count("sequence 1:"), once.count("×2")) == (3, 0)
    assert (twice.count("sequence 1:"), twice.count("×2")) == (0, 2)


@pytest.mark.slow
def test_brokers_stand_in_their_racks_and_a_shared_key_is_left_out():
    sim = mk.Simulator(seed=1)
    first, *_ = sim.cluster(3, racks=["a", "b", "a"], default_replication_factor=3)
    sim.producer().send("orders", b"tea", key=b"till").result()
    first.kill()
    names = [each for each in last_labels(sim) if re.fullmatch("(rack|broker) .|till:", each)]
    assert names == ["rack a", "rack b", "broker 1", "broker 3", "broker 2"]


@pytest.mark.slow
def test_a_follower_that_has_failed_falls_behind_and_catches_up():
    sim, till, _, follower, _ = replicated.started()
    follower.kill()
    sell(sim, till, 300)
    assert own_text(Failover(sim)).startswith("Broker 1 was killed, and broker 2 still leads.")
    assert {"300 offsets behind", "301 acknowledged"} <= {*last_labels(sim)}
    follower.restart()
    sim.run(5_000)
    assert {"caught up 300 offsets", "restarted, in sync"} <= {*last_labels(sim)}


@pytest.mark.slow
def test_many_lost_records_are_counted_in_the_log_and_in_the_producer():
    sim, till, leader, *followers = replicated.started(acks=1)
    sell(sim, till, 99)
    for each in followers:
        sim.cut(leader.name, each.name)
    sell(sim, till, 40)
    leader.kill()
    sell(sim, till, 60)
    expected = {"40 lost", "200 acknowledged", "40 of 200 lost", "logs differ from offset 100"}
    assert expected <= {*last_labels(sim)}


@pytest.mark.slow
def test_a_long_log_parts_from_a_leader_that_has_written_nothing():
    sim, till, leader, *followers = replicated.started(acks=1)
    sell(sim, till, 99)
    for each in followers:
        sim.cut(leader.name, each.name)
    sell(sim, till, 40)
    leader.kill()
    sim.run(15_000)
    assert {"logs differ from offset 100", "epoch 0"} <= {*last_labels(sim)}


@pytest.mark.slow
def test_a_rolling_restart_counts_every_acknowledgement_and_names_its_thin_parts():
    sim, till, *brokers = replicated.started()
    for broker in brokers:
        sell(sim, till, 50)
        broker.close()
        sell(sim, till, 10)
        broker.restart()
        sim.run(4_000)
    labels = last_labels(sim)
    assert {"181 acknowledged", "10 of 181 after a retry", "caught up"} <= {*labels}
    assert not re.search(r"\d as leader|late", "|".join(labels))
    assert Failover(sim).text().count(".") == 2


@pytest.mark.slow
def test_the_deleted_start_of_a_log_is_named():
    sim, till, _, follower, _ = replicated.started()
    sell(sim, till, 50)
    sim.admin().delete_records({mk.TopicPartition("orders", 0): 40})
    follower.kill()
    assert last_labels(sim).count("old records deleted") == 3


@pytest.mark.slow
def test_a_truncation_has_its_offset_and_its_name_on_a_phone():
    sim, till, leader, *followers = replicated.started(acks=1)
    sell(sim, till, 49)
    for each in followers:
        sim.cut(leader.name, each.name)
    sell(sim, till, 100)
    leader.kill()
    sell(sim, till, 30)
    sim.heal()
    leader.restart()
    sim.run(6_000)
    assert {"truncated", "offset 50"} <= {*steps_of(Failover(sim), 300)[-1]["labels"]}


@pytest.mark.slow
def test_the_labels_of_a_late_parting_keep_clear_of_the_frame_and_the_rows():
    sim, till, leader, *followers = replicated.started(acks=1)
    sell(sim, till, 99)
    for each in followers:
        sim.cut(leader.name, each.name)
    sell(sim, till, 3)
    leader.kill()
    sell(sim, till, 3)
    *_, last = evaluated("failover", FRAMES, state=Failover(sim)._shown, width=300)
    rights = {text: right for text, _, _, right, _ in last["labels"]}
    tops = {text: top for text, _, top, _, _ in last["labels"]}
    assert rights["logs differ from offset 100"] < 296
    assert tops["broker 2"] - tops["epoch 0"] > 18


def test_a_duplicate_is_not_explained_by_the_link_of_another_producer():
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(client_id="shop", enable_idempotence=False, request_timeout_ms=500)
    till = sim.producer(client_id="till")
    for producer in shop, till:
        producer.send("orders", b"tea").result()
    sim.cut("broker-1", "shop", both_ways=False)
    sent = shop.send("orders", b"cake")
    sim.run(700)
    sim.heal()
    sent.result()
    sim.cut("till", "broker-1")
    sim.run(100)
    said = own_text(Failover(sim))
    assert said.startswith("The link from broker 1 to shop was cut")
    assert "“cake” is written twice" in said
