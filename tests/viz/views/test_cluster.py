"""`Cluster` draws a whole run truthfully, and its built-in story can be played in any order."""

import re
from contextlib import suppress
from itertools import groupby, pairwise
from random import Random

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka import tiny
from minikafka.viz import Cluster, Overview, Theatre
from minikafka.viz.views.cluster.live import Live
from minikafka.viz.views.cluster.words import summary as summary_of
from tests.simulator.account.test_assignments import disturb, names, repair
from tests.viz.javascript import evaluated
from tests.viz.views.frames import frames_of, seconds_of, texts_in
from tests.viz.views.helpers import click, says, steps_of
from tests.viz.views.helpers import show as show
from tests.viz.views.test_cluster_live import QUICK, member, write

STILLS = """({ state }) => filmOf(state).steps.slice(1)
  .flatMap((_, i) => [i + 0.5, i + 1]).map(at => [
    momentOf(filmOf(state), at).time,
    flat(still({ ...state, width: 810, position: at }).shapes).map(it => it.text).join(" "),
  ])"""
ACTS = ("send", "kill", "broker", "consumer")


def last_of(view):
    """The snapshot of the still picture."""
    return [view.film["opening"], *view.film["scenes"]][-1]["snapshots"][-1]


def sentences_of(view):
    return [step["sentence"] for step in steps_of(view)]


def labels_of(view, width=810):
    return steps_of(view, width)[-1]["labels"]


def arrows_in(frame):
    """The columns at which the write arrows end and the read arrows begin, row by row."""
    heads = sorted((it["x"] - 10, it["text"]) for it in texts_in(frame, r"broker \d+"))
    arrows = {"write": [], "read": []}
    for shape in frame["shapes"]:
        kind = re.sub(r"who-\d", "read", shape.get("stroke") or "")
        if shape["tag"] == "path" and kind in arrows and shape.get("stroke-width") == 1.6:
            numbers = re.findall(r"[\d.]+", shape["d"])
            x = float(numbers[-2 if kind == "write" else 0])
            arrows[kind].append(max(head for head in heads if head[0] <= x)[1])
    return arrows


def shop(*replicas, brokers=3, **configs):
    sim = mk.Simulator(seed=7)
    hosts = sim.cluster(brokers, **QUICK | configs)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=list(replicas))])
    return sim, hosts


def isolated_leader(records):
    sim, (leader, _, _) = shop([1, 2, 3])
    producer = sim.producer(client_id="shop", acks=1, linger_ms=0)
    write(producer, records)
    sim.run(100)
    sim.isolate(leader)
    write(producer, 3)
    sim.run(15_000)
    return sim


# --- your own run ---
def test_a_failover_is_told_from_the_fault_to_the_new_leader():
    sim, (leader, *_) = shop([1, 2], [2, 3], controllers=1)
    write(sim.producer(client_id="shop"), 2)
    leader.kill()
    sim.run(15_000)
    view = Cluster(sim)
    opening, written, copied, *_, fault, wait, decision, summary = sentences_of(view)
    assert opening == "The topic orders has 2 partitions, each on 2 brokers."
    assert written == "shop writes 1 record to the leader."
    assert copied == "Broker 2 copies from the leader."
    assert (fault, wait[:18]) == ("Broker 1 is killed.", "The cluster takes ")
    assert decision == "Broker 2 now leads orders-0. Broker 1 falls out of sync."
    assert summary == "Broker 1 is down, but every partition has a leader."
    assert {"killed", "offline replica", "2 replicas, 2 leading"} <= set(labels_of(view))


@pytest.mark.parametrize(
    ("fault", "word"),
    [("kill", "killed"), ("crash", "power failed"), ("close", "stopped"), ("pause", "paused")],
)
def test_each_fault_has_its_word(fault, word):
    sim, (_, _, broker) = shop([1, 2])
    getattr(broker, fault)()
    sim.run(100)
    assert word in labels_of(Cluster(sim))


def test_a_broker_that_has_restarted_within_its_session_does_not_look_healthy():
    sim, (*_, broker) = shop([3, 1])
    write(sim.producer(), 1)
    broker.kill()
    sim.run(1_000)
    broker.restart()
    sim.run(1_000)
    assert Cluster(sim).text() == "Broker 3 is starting, and nobody has taken over orders-0."
    sim.run(15_000)
    assert Cluster(sim).text().endswith("All replicas are in sync.")


def test_only_the_isolated_end_of_a_cut_has_the_fault():
    sim, brokers = shop([1, 2, 3])
    sim.isolate(brokers[2])
    faults = [it["fault"] for it in last_of(Cluster(sim))["brokers"].values()]
    assert faults == ["", "", "cut off"]


def test_a_leader_that_has_lost_a_link_is_not_said_to_need_a_successor():
    sim, brokers = shop([1, 3], controllers=1)
    sim.cut(brokers[0], brokers[1])
    assert Cluster(sim).text() == "Broker 1 is partly cut off."
    sim.cut(brokers[0], brokers[2])
    write(sim.producer(acks=1), 1)
    sim.run(90_000)
    assert Cluster(sim).text().endswith("Out of sync: orders-0 on broker 3.")


def test_the_repair_of_one_link_is_not_told_as_a_fault():
    sim, brokers = shop([1, 2, 3])
    sim.isolate(brokers[0])
    sim.run(15_000)
    sim.heal(brokers[0], brokers[1])
    sentences = sentences_of(Cluster(sim))
    assert "Broker 1 regains a link." in sentences and "lose" not in str(sentences)


@pytest.mark.parametrize("reset", ["earliest", "latest"])
def test_only_a_poll_that_returns_records_is_told_as_a_read(reset):
    sim, _ = shop([1, 2])
    write(sim.producer(), 5)
    consumer = sim.consumer(client_id="bill", group_id="billing", auto_offset_reset=reset)
    consumer.subscribe("orders")
    has_read = bool(consumer.poll(5_000))
    assert ("bill reads" in str(sentences_of(Cluster(sim)))) == has_read == (reset == "earliest")


def test_a_wait_goes_on_after_another_change():
    sim, brokers = shop([1, 2, 3], controllers=1)
    brokers[0].kill()
    sim.run(2_000)
    sim.add_broker()
    sim.run(15_000)
    view = Cluster(sim)
    assert "The cluster takes another " in str(sentences_of(view))
    timers = [it["text"] for frame in frames_of(view) for it in texts_in(frame, "killed, .*")]
    assert timers and all(re.fullmatch(r"killed, ([2-9]|10)(\.\d)? s", it) for it in timers)


def test_the_writes_to_an_isolated_leader_are_told():
    sentences = str(sentences_of(Cluster(isolated_leader(2))))
    assert "to react. Meanwhile, shop writes 3 records to the old leader." in sentences
    assert "another" not in sentences


def test_the_summary_names_a_silent_leader_before_a_dead_follower():
    sim, brokers = shop([2, 1], controllers=1)
    brokers[0].kill()
    brokers[1].pause()
    expected = "Broker 2 is paused, and nobody has taken over orders-0. Broker 1 is down."
    assert Cluster(sim).text() == expected


@pytest.mark.parametrize("controllers", [0, 1])
def test_the_summary_says_when_acks_all_is_refused(controllers):
    sim, brokers = shop([1, 2], controllers=controllers, min_insync_replicas=2)
    brokers[1].close()
    sim.run(1_000)
    expected = "Broker 2 is down. orders-0 has too few in-sync replicas for acks=all."
    assert Cluster(sim).text() == expected
    assert summary_of(Live(sim, None, None).snapshot()) == expected
    sim.admin().alter_configs({("topic", "orders"): {"min.insync.replicas": 1}})
    assert Cluster(sim).text() == "Broker 2 is down, but every partition has a leader."


def test_a_new_broker_that_is_dead_is_not_said_to_have_joined():
    sim, _ = shop([1, 2])
    sim.add_broker().kill()
    assert Cluster(sim).text().endswith("Broker 4 is out of service, and without a replica here.")


def test_a_client_that_is_cut_off_is_named_until_the_heal():
    sim, _ = shop([1, 2], [2, 3])
    producer = sim.producer(client_id="shop")
    write(producer, 1)
    sim.isolate(producer)
    producer.send("orders", b"cake", partition=0)
    sim.run(2_000)
    text = Cluster(sim).text()
    assert text.startswith("shop has waited 2 s to write to orders-0, because shop is cut off")
    assert "in sync" not in text
    sim.heal()
    producer.flush()
    assert Cluster(sim).text().endswith("All replicas are in sync.")


@pytest.mark.parametrize(("end", "is_dashed"), [("kill", True), ("pause", True), ("close", False)])
def test_the_arrow_of_a_silent_producer_is_dashed(end, is_dashed):
    sim, _ = shop([1, 2])
    producer = sim.producer()
    write(producer, 1)
    getattr(producer if end == "close" else producer.host, end)()
    sim.run(100)
    shapes = frames_of(Cluster(sim))[-1]["shapes"]
    arrows = [it for it in shapes if it["tag"] == "path" and it.get("stroke") == "write"]
    assert any("stroke-dasharray" in it for it in arrows) is is_dashed


@pytest.mark.parametrize("brokers", [3, 6])
@pytest.mark.parametrize("width", [264, 700, 810])
def test_the_crown_is_explained_at_any_size(brokers, width):
    sim, _ = shop([1, 2], brokers=brokers)
    write(sim.producer(), 1)
    member(sim, "billing")
    sim.run(5_000)
    assert any(label.endswith("leader") for label in labels_of(Cluster(sim), width))


@pytest.mark.parametrize("records", [2, 2_000])
def test_an_isolated_leader_shows_its_own_records_until_it_deletes_them(records):
    sim = isolated_leader(records)
    view = Cluster(sim)
    assert view.text() == (
        "3 acknowledged records are lost. Broker 1 still acts as the leader of orders-0, "
        "with 3 records that broker 2 lacks."
    )
    tail = [it for it in frames_of(view)[-1]["shapes"] if it.get("fill") == "lost-soft"]
    assert sum(it["width"] for it in tail) > 25

    sim.heal()
    sim.run(8_000)
    view = Cluster(sim)
    assert "Broker 1 deletes 3 records of orders-0 that the leader lacks." in sentences_of(view)
    assert "3 deleted" in labels_of(view)
    assert not [it for it in frames_of(view)[-1]["shapes"] if it.get("fill") == "lost-soft"]

    sim.run(15_000)
    assert "lost" not in str(frames_of(Cluster(sim))[-1]["shapes"])


def test_a_new_broker_stays_empty_and_a_reassignment_is_no_failure():
    sim, _ = shop([1, 2])
    write(sim.producer(), 3)
    sim.add_broker()
    assert "Kafka moves none by itself" in Cluster(sim).text()
    since_ms = sim.now / 1_000
    sim.admin().reassign_partitions({("orders", 0): [4, 2]})
    sim.run(1_000)
    view = Cluster(sim, since_ms=since_ms)
    assert sentences_of(view)[1:4] == [
        "A reassignment adds orders-0 to broker 4.",
        "Broker 4 copies from the leader.",
        "The reassignment removes orders-0 from broker 1. Broker 4 now leads orders-0.",
    ]
    frames = frames_of(view)
    assert "lost" not in str([frame["shapes"] for frame in frames])
    assert any(texts_in(frame, "copying") for frame in frames)

    sim.broker_hosts()[0].close()
    sim.run(1_000)
    view = Cluster(sim, since_ms=since_ms)
    assert view.text().startswith(
        "After the reassignment, all replicas are in sync. "
        "Broker 1 is out of service, and without a replica here."
    )
    assert "lost" not in str([frame["shapes"] for frame in frames_of(view)])


@pytest.mark.parametrize("count", [1, 40])
def test_a_record_reaches_the_leader_before_the_follower_and_the_reader(count):
    sim, _ = shop([1, 2])
    member(sim, "billing")
    sim.run(2_000)
    since_ms = sim.now / 1_000
    write(sim.producer(client_id="shop"), count)
    sim.run(100)
    frames = frames_of(Cluster(sim, since_ms=since_ms), every_ms=40)
    kinds = {"write-soft": "write", "read-soft": "read", "surface": "copy"}
    travelling = [
        {
            kinds.get(it["fill"])
            for it in frame["shapes"]
            if it.get("width") == it.get("height") == 12
        }
        for frame in frames
    ]
    stages = [stage for stage, _ in groupby(filter(None, travelling))]
    assert stages[:3] == [{"write"}, {"copy"}, {"read"}] and all(len(it) == 1 for it in stages)
    for frame in frames:
        leader, follower = (int(it["text"]) for it in texts_in(frame, r"\d+"))
        assert follower <= leader
    assert (leader, texts_in(frame, "lag .*")[0]["text"]) == (count, "lag 0")


def test_six_brokers_and_six_partitions_are_drawn_in_full_and_more_are_named():
    sim, _ = shop(*([1 + i % 6, 1 + (i + 1) % 6] for i in range(6)), brokers=6)
    view = Cluster(sim)
    labels = labels_of(view)
    assert (labels.count("leader"), labels.count("follower")) == (6, 6)
    assert all({f"partition {i}", f"broker {i + 1}"} <= set(labels) for i in range(6))
    assert not view.note and steps_of(view, 264)

    for _ in range(2):
        last = sim.add_broker()
    sim.admin().create_topics([mk.NewTopic("zebras", replicas=[[1], [last.node_id]])])
    last.kill()
    sim.run(15_000)
    view = Cluster(sim)
    assert view.note == "Left out: 2 other partitions, 2 other brokers. Choose a topic with topic=."
    assert {"broker 8", "killed"} <= set(labels_of(view))
    assert view.text().startswith("zebras-1 has no leader. Broker 8 is down.")


def test_the_note_names_other_groups_and_hidden_topics():
    sim, _ = shop([1])
    member(sim, "a")
    member(sim, "b", group="audit")
    sim.run(5_000)
    assert Cluster(sim, group="audit").note == (
        "Some partitions are also read by billing. Kafka’s internal topics are hidden."
    )
    assert "b" in labels_of(Cluster(sim, group="audit"))
    with pytest.raises(ValueError, match="no group 'shop'; it has audit, billing"):
        Cluster(sim, group="shop")


def test_the_sentences_count_the_partitions_that_are_left_out():
    sim, _ = shop(*[[1]] * 12)
    producer = sim.producer(client_id="shop")
    for index in [*range(12)] * 4:
        producer.send("orders", b"tea", partition=index).result()
    opening, *flows, _ = sentences_of(Cluster(sim))
    assert opening == "The topic orders has 12 partitions, each on 1 broker."
    assert sum(int(flow.split()[2]) for flow in flows) == 48


def test_a_clean_shutdown_is_told_before_its_handover():
    sim, (leader, *_) = shop([1, 2, 3])
    sim.run(1_000)
    leader.close()
    assert sentences_of(Cluster(sim))[1:-1] == [
        "Broker 1 begins to shut down.",
        "Broker 2 now leads orders-0.",
        "Broker 1 shuts down.",
    ]


def test_a_replica_that_stays_and_falls_behind_is_not_said_to_be_new():
    sim, (_, staying, _, new, _) = shop([1, 2], brokers=4, controllers=1)
    for follower in staying, new:
        sim.cut(follower, "broker-1")
    sim.admin().reassign_partitions({("orders", 0): [1, 2, 4]})
    write(sim.producer(acks=1), 1)
    sim.run(60_000)
    labels = labels_of(Cluster(sim))
    assert (labels.count("out of sync"), labels.count("copying")) == (1, 1)
    assert Live(sim, None, None).snapshot().rows[0].adding == ["broker-4"]


def test_brokers_go_on_leading_while_the_only_controller_is_cut_off():
    sim, (*_, controller) = shop([1, 2], [2, 3], controllers=1)
    sim.isolate(controller)
    sim.run(20_000)
    assert Cluster(sim).text() == (
        "The controller has left orders-0 and orders-1 without a leader, "
        "but brokers 1 and 2 still act as leaders. Controller 4 is cut off."
    )


def test_a_cut_link_neither_puts_a_broker_out_of_service_nor_explains_a_move():
    sim, brokers = shop([1, 2], controllers=1)
    admin = sim.admin()
    sim.cut(brokers[0], brokers[2])
    for target in [3, 2], [2]:
        admin.reassign_partitions({("orders", 0): target})
        sim.run(1_500)
    assert not re.search("out of service|to react", str(sentences_of(Cluster(sim))))


def test_a_cancelled_move_calls_off_a_replica_that_has_caught_up():
    sim, brokers = shop([1, 2], brokers=4, controllers=1)
    admin = sim.admin()
    sim.cut(brokers[0], brokers[3])
    for target in [3, 4], None:
        admin.reassign_partitions({("orders", 0): target})
        sim.run(1_500)
    assert "The move of orders-0 to brokers 3 and 4 is called off." in sentences_of(Cluster(sim))


@pytest.mark.parametrize("rounds", [1, 3])
def test_a_rolling_restart_is_never_told_as_an_outage(rounds):
    sim, brokers = shop([1, 2, 3])
    for broker in brokers * rounds:
        broker.kill()
        sim.run(12_000)
        broker.restart()
        sim.run(5_000)
    sentences = sentences_of(Cluster(sim))
    told = [it.split(maxsplit=2)[2] for it in sentences if it.endswith(("killed.", "again."))]
    assert told == ["is killed.", "starts again."] * min(4, 3 * rounds)
    assert ("The replay skips 10 faults and repairs." in sentences) == (rounds == 3)


def test_a_consumer_that_reads_and_closes_at_once_is_told():
    sim, _ = shop([1])
    write(sim.producer(), 1)
    with sim.consumer(client_id="a", group_id="billing", auto_offset_reset="earliest") as consumer:
        consumer.subscribe("orders")
        consumer.poll(5_000)
    assert sentences_of(Cluster(sim))[2:5] == [
        "a now reads orders-0.",
        "a reads from the leader.",
        "a stops reading orders-0.",
    ]


def test_a_consumer_without_a_group_is_shown_while_it_has_the_partition():
    sim, _ = shop([1])
    write(sim.producer(), 2)
    consumer = sim.consumer(client_id="audit", auto_offset_reset="earliest")
    consumer.assign([("orders", 0)])
    consumer.poll(1_000)
    assert "audit" in labels_of(Cluster(sim))
    consumer.assign([])
    assert "audit" not in labels_of(Cluster(sim))


def test_a_second_cluster_is_not_mixed_with_the_first():
    sim, _ = shop([1, 2])
    [alone] = sim.cluster(1, name="west")
    for address in "broker-1:9092", alone.address:
        write(sim.producer(bootstrap_servers=address), 4)
    view = Cluster(sim)
    assert list(last_of(view)["brokers"]) == names([1, 2, 3])
    assert "Only the cluster of broker-1 is shown." in view.note
    for text in *sentences_of(view), Overview(sim).text():
        assert not re.search("lost|reassignment", text)
    assert Theatre(sim.trace).price.lost == 0


def test_a_dead_controller_and_a_deleted_topic_are_told():
    sim, (*_, controller) = shop([1], controllers=1)
    write(sim.producer(), 1)
    sim.admin().delete_topics(["orders"])
    controller.kill()
    assert sentences_of(Cluster(sim))[-3:] == [
        "orders-0 is deleted.",
        "Controller 4 is killed.",
        "Controller 4 is down.",
    ]


def test_a_move_that_is_cancelled_is_not_told_as_done():
    sim, (_, _, target) = shop([1, 2])
    target.kill()
    admin = sim.admin()
    for brokers in [1, 3], None:
        admin.reassign_partitions({("orders", 0): brokers})
        sim.run(1_000)
    assert "The move of orders-0 to broker 3 is called off." in sentences_of(Cluster(sim))


def test_the_read_arrow_begins_at_the_follower_in_the_consumers_rack():
    selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    sim, _ = shop([1, 2], racks=["a", "b", "c"], replica_selector_class=selector)
    member(sim, "a", client_rack="b")
    sim.run(3_000)
    write(sim.producer(), 1)
    sim.run(3_000)
    view = Cluster(sim)
    assert arrows_in(frames_of(view)[-1]) == {"write": ["broker 1"], "read": ["broker 2"]}
    assert "from the leader" not in str(sentences_of(view))
    assert Live(sim, None, None).snapshot().rows[0].reader.source == "broker-2"


@pytest.mark.parametrize("fault", ["isolate", "pause", "crash"])
def test_the_arrows_stay_with_an_old_leader_until_the_clients_turn_away(fault):
    sim, (leader, *_) = shop([1, 2, 3], controllers=1)
    producer = sim.producer()
    member(sim, "a")
    write(producer, 1)
    sim.run(3_000)
    sim.isolate(leader) if fault == "isolate" else getattr(leader, fault)()
    late = producer.send("orders", b"cake")
    sim.run(15_000)
    assert sim.leader_of("orders").name == "broker-2" and not late.done()
    assert arrows_in(frames_of(Cluster(sim))[-1]) == {"write": ["broker 1"], "read": ["broker 1"]}
    sim.heal()
    sim.run(45_000)
    assert arrows_in(frames_of(Cluster(sim))[-1]) == {"write": ["broker 2"], "read": ["broker 2"]}


@pytest.mark.parametrize("group", [{}, {"group_id": "billing", "group_instance_id": "one"}])
@pytest.mark.parametrize(("end", "word"), [("close", "closed"), ("kill", "silent")])
def test_only_a_reader_that_has_not_closed_is_silent(group, end, word):
    sim, _ = shop([1])
    write(sim.producer(), 2)
    consumer = sim.consumer(client_id="audit", auto_offset_reset="earliest", **group)
    consumer.subscribe("orders") if group else consumer.assign([("orders", 0)])
    consumer.poll(5_000)
    getattr(consumer if end == "close" else consumer.host, end)()
    view = Cluster(sim)
    assert f"{word}, lag 0" in labels_of(view)
    assert ("lost" in str(frames_of(view)[-1]["shapes"])) == (end == "kill")
    assert "audit stops reading orders-0." in sentences_of(view)


def test_a_lag_that_counts_from_a_commit_says_so():
    sim, _ = shop([1])
    write(sim.producer(), 1)
    with sim.consumer(group_id="billing", auto_offset_reset="earliest") as consumer:
        consumer.subscribe("orders")
        consumer.poll(5_000)
        assert "lag 0" in labels_of(Cluster(sim)) and "commit" not in Cluster(sim).note
    write(sim.producer(), 2)
    view = Cluster(sim)
    assert "commit lag 2" in labels_of(view) and "group’s committed offset" in view.note
    assert "no reader, commit lag 2" in labels_of(view, 264)


@pytest.mark.parametrize("width", [264, 810])
def test_the_brokers_of_a_rack_stand_together_under_its_name(width):
    sim, _ = shop([1, 3], [1, 2], racks=["oslo", "lima", "oslo"])
    view = Cluster(sim)
    heads = texts_in(frames_of(view, width)[-1], "(rack|broker) .*")
    order = [it["text"] for it in sorted(heads, key=lambda it: (round(it["x"], -1), it["y"]))]
    assert [it for it in order if "broker" in it] == ["broker 1", "broker 3", "broker 2"]
    assert [it for it in order if "rack" in it] == ["rack oslo", "rack lima"]
    assert view.text().endswith("orders-0 has all its replicas in one rack.")
    assert steps_of(view, width)


def test_uneven_leaders_are_told_until_the_preferred_ones_are_elected():
    sim, (first, *_) = shop(*[[1, 2], [2, 1]] * 4, brokers=2, controllers=1)
    first.close()
    first.restart()
    sim.run(10_000)
    assert "uneven: broker 2 leads 8 partitions, and broker 1 leads none." in Cluster(sim).text()
    sim.admin().elect_leaders()
    assert "uneven" not in Cluster(sim).text()


def test_a_large_cluster_keeps_its_hot_spot_its_fault_and_its_largest_partition():
    sim, brokers = shop(*([n, 10] for n in range(1, 9)), [1, 9], brokers=10, controllers=1)
    sim.producer().send("orders", b"tea", partition=7).result()
    brokers[8].kill()
    last = last_of(Cluster(sim))
    assert {"broker-8", "broker-9", "broker-10"} < last["brokers"].keys()
    assert "orders-7" in [row["name"] for row in last["rows"]]
    assert all(row["leader"] in last["brokers"] for row in last["rows"])


def test_long_names_keep_the_words_that_tell_them_apart():
    sim = mk.Simulator(seed=7)
    first, _ = sim.cluster(2, name="EU", controllers=1)[:2]
    for word in "invoices", "refunds":
        producer = sim.producer(client_id=f"payment-service-{word}")
        producer.send(f"com.example.payments.{word}", b"tea").result()
    first.pause()
    view = Cluster(sim)
    labels = labels_of(view)
    assert [sum(it.endswith(word) for it in labels) for word in ("invoices", "refunds")] == [2, 2]
    assert "EU-broker 2" in labels
    assert view.text().startswith("EU-broker 1 is paused")


def test_a_wait_for_a_paused_leader_leads_each_frame_and_nothing_reassures():
    sim, (leader, *_) = shop([1, 2, 3], controllers=1)
    producer = sim.producer(client_id="shop")
    write(producer, 1)
    leader.pause()
    paused = sim.now
    producer.send("orders", b"cake")
    sim.run(20_000)
    view = Cluster(sim)
    assert view.text().startswith("shop has waited 20 s to write to orders-0, because broker 1 is")
    assert not re.search("but every|in sync", view.text())
    stills = evaluated(view.files, STILLS, state=view._shown)
    late = [words for time, words in stills if time > paused + 1_000_000]
    assert len(late) > 3 and all("shop has waited" in words for words in late)


def test_controllers_are_not_counted_as_brokers():
    sim, (_, _, hub, *others) = shop([1, 2], brokers=2, controllers=5)
    for other in others:
        sim.cut(hub, other)
    assert Cluster(sim).text() == "5 controllers are partly cut off."


@pytest.mark.parametrize("fault", ["kill", "isolate"])
def test_a_lost_majority_is_told_although_no_client_waits(fault):
    sim, (*others, _) = shop([3, 1])
    for broker in others:
        broker.kill() if fault == "kill" else sim.isolate(broker)
    lost = "The 3 controllers have no majority, so no leader can be elected."
    for text in Cluster(sim).text(), summary_of(Live(sim, None, None).snapshot()):
        assert text.startswith(lost) and "but" not in text


@pytest.mark.parametrize("kind", ["one broker", "one tiny broker", "tiny cluster"])
def test_other_brokers(kind):
    sim = mk.Simulator(seed=7)
    count = 3 if kind == "tiny cluster" else 1
    sim.broker() if kind == "one broker" else tiny.cluster(sim, count)
    write(sim.producer(client_id="shop"), 2)
    reader = sim.consumer(client_id="audit", auto_offset_reset="earliest", max_poll_records=1)
    reader.assign([("orders", 0)])
    reader.poll(1_000)
    view = Cluster(sim)
    assert view.text() == "The topic orders has 1 partition on 1 broker."
    assert {"shop", "orders-0 leader", "2", "audit", "lag 1"} <= set(labels_of(view))


@pytest.mark.sample(every=6)
@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [*range(6), *(pytest.param(n, marks=pytest.mark.release) for n in range(6, 24))]
)
def test_the_last_frame_of_a_random_run_agrees_with_the_admin(seed):
    random = Random(seed)
    sim, _ = shop([1, 2], [2, 3], [3, 1], controllers=random.choice([0, 1]))
    admin = sim.admin(default_api_timeout_ms=5_000, request_timeout_ms=2_000)
    producer = sim.producer(acks=random.choice([1, "all"]), max_block_ms=2_000)

    def order():
        with suppress(mk.KafkaError):
            producer.send("orders", b"tea", partition=random.randrange(3))

    sim.arrivals(0.001, order)
    protocol = random.choice(["classic", "consumer"])
    members = [
        member(sim, name, group_protocol=protocol) for name in "abcd"[: random.randint(1, 4)]
    ]
    for _ in range(random.randint(1, 10)):
        disturb(sim, admin, random)
    if members[1:] and random.random() < 0.5:
        members[0].kill()
    repair(sim, sim.cluster_hosts())
    sim.run(20_000)
    random.choice(sim.broker_hosts()).kill()
    sim.run(90_000)

    with sim.admin() as witness:
        described = witness.describe_topics(["orders"])["orders"].partitions
        group = witness.describe_consumer_groups(["billing"])["billing"]
    view = Cluster(sim)
    last = last_of(view)
    owners = {
        f"orders-{tp.partition}": it.client_id for it in group.members for tp in it.assignment
    }
    for row, state in zip(last["rows"], described, strict=True):
        in_sync = {name for name, replica in row["replicas"].items() if replica["is_in_sync"]}
        assert row["leader"] == (f"broker-{state.leader}" if state.leader >= 0 else "")
        assert list(row["replicas"]) == names(state.replicas)
        assert in_sync == set(names(state.in_sync_replicas))
        assert row["reader"]["name"] == owners[row["name"]][0]
    idle = {it.client_id[0] for it in group.members if not it.assignment}
    assert {it["name"] for it in last["idle"]} == idle

    assert seconds_of(frames_of(view), "") <= 30.5
    assert steps_of(view) and steps_of(view, 264)


# --- the built-in story ---
def test_the_story_kills_grows_and_shares():
    view = Cluster()
    view.act("kill")
    assert view.text() == "Broker 2 is dead. A follower now leads orders-1, with all the orders."
    assert view.buttons["kill"] == "restart broker 2"
    view.act("kill")
    view.act("broker")
    assert last_of(view)["brokers"]["broker-4"]["replicas"] == 0
    assert view.buttons["broker"] == "move partitions"
    view.act("broker")
    assert sorted(it["replicas"] for it in last_of(view)["brokers"].values()) == [1, 1, 2, 2]
    for _ in range(3):
        view.act("consumer")
    assert "consumer-4: idle" in labels_of(view)
    assert view.buttons["consumer"] == "start again"
    view.act("consumer")
    assert view.text() == Cluster().text() and len(last_of(view)["brokers"]) == 3


@pytest.mark.parametrize("width", [264, 564, 700, 810])
def test_the_story_keeps_its_height_while_it_grows(width):
    view = Cluster()
    heights = set()
    for _ in range(6):
        heights.add(frames_of(view, width, every_ms=10_000)[0]["height"])
        view.act("broker")
    assert len(heights) == 1 and len(last_of(view)["brokers"]) == 6


def test_an_act_needs_the_built_in_story_and_a_known_name():
    with pytest.raises(ValueError, match="choose send, kill, broker or consumer"):
        Cluster().act("dance")
    with pytest.raises(ValueError, match="never changes your run"):
        Cluster(shop([1])[0]).act("send")


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_any_order_of_clicks_ends_at_rest_and_never_makes_the_picture_jump(seed):
    random = Random(seed)
    view = Cluster()
    heights = set()
    for _ in range(45):
        before = last_of(view)
        act = random.choice([it for it in ACTS if view.buttons[it] != "start again"] or ACTS)
        is_new = view.buttons[act] == "start again"
        view.act(act)
        opening, last = view.film["opening"]["snapshots"][0], last_of(view)
        assert is_new or opening["rows"] == before["rows"]
        assert {it["fault"] for it in last["brokers"].values()} <= {"", "killed"}
        for row in last["rows"]:
            assert len(row["replicas"]) == 2 and not last["brokers"][row["leader"]]["fault"]
            assert row["reader"]["offset"] == row["high_watermark"]
        if random.random() < 0.2:
            heights.add(frames_of(view, every_ms=1_000)[0]["height"])
            assert steps_of(view) and steps_of(view, 264)
    assert len(heights) == 1


def test_the_buttons_change_their_words_but_not_their_places(show):
    page = show(Cluster())
    page.emulate_media(reduced_motion="reduce")
    buttons = page.locator(".mk-controls button").all()
    places = [[each.bounding_box() for each in buttons]]
    for words, outcome in (
        ("kill a broker", "is dead"),
        ("add a broker", "stays empty"),
        ("move partitions", "now has"),
        ("restart broker 2", "is back"),
        ("add a consumer", "shared out"),
    ):
        click(page, words)
        says(page, outcome)
        places.append([each.bounding_box() for each in buttons])
    assert all(one == other for one, other in pairwise(places))


def test_a_double_click_acts_once(show):
    view = Cluster()
    page = show(view)
    page.emulate_media(reduced_motion="reduce")
    page.get_by_role("button", name="add a broker").dblclick()
    says(page, "stays empty")
    click(page, "move partitions")
    says(page, "now has")
    assert len(view.sim.broker_hosts()) == 4
