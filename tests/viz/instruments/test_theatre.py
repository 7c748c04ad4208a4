"""The theatre: its display of a run, and fault injection by the reader."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.engine.admin import NewTopic
from minikafka.lab.experiments.scenarios import read_all
from minikafka.simulator.replay.fault_phrases import ACTS, Act
from minikafka.simulator.replay.stories import play
from minikafka.simulator.simulator import Simulator
from minikafka.viz import Failover, WireExplorer
from minikafka.viz.instruments.theatre.stage import MAX_FORKS
from minikafka.viz.instruments.theatre.widget import Theatre
from minikafka.viz.render.javascript import run
from minikafka.viz.replay import failover, replay
from minikafka.viz.scene.scene import scene
from tests.viz.opened import Opened


@pytest.fixture(scope="module")
def theatre() -> Theatre:
    """Broker 3 is killed and restarted; then broker 2, which leads the quorum, is cut off."""
    return Theatre(failover, acts=["5000k3", "16000m3", "19000i2"], at_ms=5_060)


@pytest.mark.slow
def test_it_says_what_is_about_to_be_decided(theatre: Theatre) -> None:
    def told(fork: int, at_ms: int) -> str:
        words: str = run("theatre", "inWords", story=theatre.stories[fork], time=at_ms * 1_000)
        return words

    assert "asks for votes" in told(0, 1_328)
    assert "No leader for orders-0." in told(1, 5_060)
    assert "Broker 3 is catching up." in told(2, 16_025)
    assert "Broker 2 leads without a majority." in told(3, 21_400)


@pytest.mark.slow
def test_runs_are_the_same_until_they_fork(theatre: Theatre) -> None:
    first, second = (theatre.stories[fork]["beats"] for fork in (0, 1))
    common = [beat for beat in first if beat[0] < 5_000_000]
    assert second[: len(common)] == common and second != first


@pytest.mark.slow
def test_an_act_forks_the_run_that_is_looked_at() -> None:
    theatre = Theatre(failover, at_ms=5_000)
    theatre.request = {"id": 1, "act": "5000k1"}
    assert (theatre.fork, theatre.response) == (1, {"id": 1, "error": ""})
    assert theatre.token == "failover.7.5000.5000k1" and theatre.scope == "anywhere"
    assert Theatre(theatre.token).stories[1] == theatre.stories[1]
    theatre.fork = 0
    theatre.act("6000z2")
    assert [fork["parent"] for fork in theatre.forks] == [-1, 0, 0]


@pytest.mark.slow
def test_lost_records_are_counted() -> None:
    """With acks=1, unreplicated records are acknowledged and then lost with the leader."""

    def hasty(sim: Any) -> None:
        sim.cluster(brokers=3)
        sim.admin().create_topics([NewTopic("t", 1, 3)])
        producer = sim.producer(acks=1, enable_idempotence=False)
        producer.send("t", b"kept").result()
        leader = next(e.node for e in sim.trace.of("leads") if e.what["topic"] == "t")
        for host in sim.broker_hosts():
            if host.name != leader:
                sim.cut(leader, host.name)
        for _ in range(3):
            producer.send("t", b"lost").result()
        sim.broker_hosts()[int(leader[-1]) - 1].kill()
        sim.heal()
        sim.run(12_000)

    sim = play(hasty, 7)
    assert sim.trace is not None
    told = scene(sim.trace)
    assert told.acknowledged[-1][1] == 4
    assert told.lost[-1][1] == 4 - len(read_all(sim, "t")) > 0


def a_produce_request(theatre: Theatre, after_ms: int) -> list[Any]:
    """The first Produce request sent after this time."""
    messages: list[list[Any]] = theatre.stories[theatre.fork]["messages"]
    return next(m for m in messages if m[0] > after_ms * 1_000 and m[8] == "Produce" and not m[5])


@pytest.mark.slow
def test_a_message_is_lost_or_late() -> None:
    theatre = Theatre(failover)
    sent, arrived, *_, number = a_produce_request(theatre, 5_000)
    at_ms = sent // 1_000
    theatre.act(Act(at_ms, "lose", number))
    assert theatre.forks[1]["words"] == "drop Produce from shop"
    assert a_produce_request(theatre, 5_000)[:2] == [sent, -1]
    assert "Produce from shop to broker-" in str(theatre.stories[1]["beats"])
    theatre.fork = 0
    theatre.act(Act(at_ms, "delay", number, 1_000))
    assert a_produce_request(theatre, 5_000)[:2] == [sent, arrived + 1_000_000]


@pytest.mark.slow
@pytest.mark.parametrize(("idempotent", "duplicates"), [(True, 0), (False, 1)])
def test_a_message_that_comes_twice_is_written_twice_without_idempotence(
    idempotent: bool, duplicates: int
) -> None:
    def sale(sim: Any) -> None:
        sim.cluster(brokers=3)
        sim.admin().create_topics([NewTopic("t", 1, 3)])
        shop = sim.producer(client_id="shop", enable_idempotence=idempotent, linger_ms=0)
        closed = sim.arrivals(0.005, lambda: shop.send("t", b"tea"))
        sim.run(3_000)
        closed()
        sim.run(1_000)

    theatre = Theatre(sale)
    sent, *_, number = a_produce_request(theatre, 3_000)
    theatre.act(Act(sent // 1_000, "repeat", number))
    assert theatre.forks[1]["words"] == "duplicate Produce from shop"
    assert theatre.price.duplicates == duplicates
    assert theatre.sim is not None and theatre.sim.trace is not None
    count = sum(event.what["records"] for event in theatre.sim.trace.of("batch_closed"))
    assert len(read_all(theatre.sim, "t")) == count + duplicates
    assert ("written again" in str(theatre.stories[1]["beats"])) == bool(duplicates)


def test_the_longest_time_that_a_record_is_unread_is_counted() -> None:
    """A consumer that stops reading for a second, and one that never reads the last record."""

    def slow(sim: Any) -> None:
        sim.cluster(brokers=1)
        sim.admin().create_topics([NewTopic("t")])
        shop, reader = sim.producer(), sim.consumer(auto_offset_reset="earliest")
        reader.assign([("t", 0)])
        for pause_ms in (0, 1_000):
            shop.send("t", b"tea").result()
            sim.run(pause_ms)
            assert len(reader.poll(timeout_ms=500)) == 1
        shop.send("t", b"tea").result()
        sim.run(300)

    sim = play(slow, 7)
    assert sim.trace is not None
    told = scene(sim.trace)
    written = [e.time for e in sim.trace.of("append") if e.what["topic"] == "t"]
    read = [e.time for e in sim.trace.of("position") if e.what["topic"] == "t"]
    assert told.price.unread_s == round((read[-1] - written[1]) / 1e6, 3) >= 1
    assert told.unread[-1] == [written[1], read[-1], "t-0"]


def split(sim: Simulator) -> None:
    """Two brokers and three dedicated controllers."""
    sim.cluster(brokers=2, controllers=3, racks=["east", "west"])
    sim.admin().create_topics([NewTopic("t", 4, 2)])
    sim.run(6_000)


@pytest.mark.slow
def test_controllers_that_are_no_brokers_are_rings_without_boxes() -> None:
    theatre = Theatre(split, acts=["3000k3", "3500s4-5"], at_ms=3_600)
    told = theatre.stories[2]
    assert (told["brokers"], list(told["quorum"])) == (
        ["broker-1", "broker-2"],
        ["controller-3", "controller-4", "controller-5"],
    )
    assert theatre.forks[1]["words"] == "kill controller 3"
    assert "controller 3 is down" in theatre.text()
    assert [3_000_000, "lost", "controller-3 is killed"] in told["beats"]
    assert [row[2:] for row in told["slow"]] == [
        ["controller-4", "controller-5"],
        ["controller-5", "controller-4"],
    ]


@pytest.mark.slow
def test_without_a_moment_four_of_them_tell_the_run() -> None:
    theatre = Theatre(failover, acts=["5000k3"])
    drawn = theatre.svg()
    for words in ("before", "broker 3 is killed", "broker 1 leads orders-0", "records lost"):
        assert words in drawn
    theatre.at_ms = 5_000
    assert "before" not in theatre.svg()


KERNEL = "minikafka.model.set('answered', minikafka.model.get('asked'))"
"""What a kernel says when a browser asks whether it is there."""


RESPOND = """() => {
  const { id, act } = minikafka.model.get("request");
  minikafka.model.set("response", { id, error: "" });
  return act;
}"""


def test_every_act_has_a_key_and_a_button(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre(split, acts=["2500k2", "3200b1"], at_ms=3_000), tmp_path)
    page = opened.page
    page.evaluate(KERNEL)
    found = set()
    for select, key, name, expected in [
        ("1", "k", "kill", "k1"), ("1", "o", "power off", "p1"), ("4", "p", "pause", "z4"),
        ("1", "i", "isolate", "i1"), ("2", "r", "restart", "m2"), ("l", "c", "cut", "c1-2"),
        ("l", "i", "cut 2 → 1", "o2-1"), ("ll", "w", "slow down", "s1-3"),
        ("", "a", "align", "a"), ("", "s", "spread", "t"), ("1", "w", "slow down", "s1"),
        ("5", "e", "expire timer", "e5"), ("1", "x", "cut off rack", "b1"),
        ("", "d", "send a record", "w0"), ("n", "2", "set to 2", "n2"),
    ]:  # fmt: skip
        page.locator(".mk-widget").press_sequentially(select + key)
        assert page.evaluate(RESPOND) == f"3000{expected}"
        page.locator(".mk-widget").press_sequentially(select)
        page.get_by_role("button", name=name, exact=True).dispatch_event("click")
        assert page.get_by_text("Simulating").is_visible()
        assert page.evaluate(RESPOND) == f"3000{expected}"
        found.add(expected[0])
    opened.widget.press_sequentially("1")
    slow_down = page.get_by_role("button", name="slow down", exact=True)
    assert "not those to its clients" in slow_down.get_attribute("title")
    opened.press("Escape")
    opened.press("End")
    opened.widget.press_sequentially("1x")
    found.add(ACTS[Act.parse(page.evaluate(RESPOND)).what])
    opened.press("Home")
    for key in "kpu":
        opened.widget.press_sequentially(f"m{key}")
        found.add(ACTS[Act.parse(page.evaluate(RESPOND)).what])
    assert found == set(ACTS.values())
    opened.close()


def test_a_click_opens_a_menu_in_the_picture(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre(split, at_ms=3_000), tmp_path)
    page, menu = opened.page, opened.page.locator(".mk-picture .mk-menu")
    page.evaluate(KERNEL)
    picture = page.locator(".mk-picture svg")
    picture.click(position={"x": picture.bounding_box()["width"] / 3, "y": 75})
    assert menu.get_attribute("aria-label") == "link 3 – 4"
    page.locator(".mk-picture text", has_text="broker 2").click()
    assert opened.barriers() == []
    menu.get_by_role("button", name="kill").click()
    assert page.evaluate(RESPOND) == "3000k2" and not menu.count()
    opened.close()


def alone(sim: Simulator) -> None:
    sim.cluster(brokers=1)
    sim.run(1_000)


@pytest.mark.slow
def test_old_side_branches_make_room_and_undo_always_works() -> None:
    theatre = Theatre(alone)
    for at_ms in range(900, 880, -1):  # each act is earlier, so each forks the original run
        theatre.act(f"{at_ms}z1")
    assert [fork["parent"] for fork in theatre.forks] == [-1] + [0] * (MAX_FORKS - 1)
    assert theatre.forks[1]["at_ms"] == 891 and len(theatre.scenes) == MAX_FORKS
    for at_ms in range(900, 915):
        theatre.act(f"{at_ms}m1")
    assert [fork["parent"] for fork in theatre.forks] == list(range(-1, 16))
    assert Theatre(theatre.token).forks == theatre.forks


@pytest.mark.parametrize(
    ("act", "error"),
    [
        ("5k9", "the nodes are [1]"),
        ("9000k1", "too late"),
        ("k", "is not an act"),
        ("5c1-1", "two different nodes"),
        ("5d3", "needs a delay"),
        ("5l99999", "had not been sent"),
    ],
)
def test_an_impossible_act_is_refused(act: str, error: str) -> None:
    theatre = Theatre(alone)
    theatre.request = {"id": 1, "act": act}
    assert error in theatre.response["error"] and len(theatre.forks) == 1


def test_a_token_without_a_moment_repeats_the_whole_run() -> None:
    theatre = Theatre(alone, seed=-1, acts=["900k1"])
    assert not replay(theatre.token, alone).broker_hosts()[0].alive
    with pytest.raises(ValueError, match="the nodes are"):
        replay("alone.7.900.5k9", alone)


def test_a_producer_shows_the_batch_that_it_cannot_send() -> None:
    sim = Simulator(seed=3)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("t")])
    timeouts = {"delivery_timeout_ms": 2_000, "request_timeout_ms": 1_000}
    producer = sim.producer(metadata_recovery_strategy="none", **timeouts)
    producer.send("t", b"tea").result()
    broker.kill()
    sim.run(100)
    producer.send("t", b"tea")
    sim.run(3_000)
    assert "no leader for 1 record<" in Theatre(sim, at_ms=1_000).svg()
    assert "no pending batches" in Theatre(sim, at_ms=3_000).svg()  # it has expired


def test_it_fits_on_a_projector(browser: Any, theatre: Theatre, tmp_path: Path) -> None:
    opened = Opened.of(browser, theatre, tmp_path)
    page = opened.page
    page.set_viewport_size({"width": 1280, "height": 720})
    page.evaluate("document.documentElement.dataset.size = 'projector'")
    page.get_by_role("button", name="partitions, show the next").wait_for()
    opened.drawn()
    heights = [page.locator(part).bounding_box()["height"] for part in (".mk-picture", ".mk-bar")]
    assert sum(heights) <= 600
    opened.close()


def test_a_finished_run_of_a_stand_alone_broker_is_shown() -> None:
    sim = Simulator(seed=3)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("t")])
    producer = sim.producer()
    producer.send("t", b"tea").result()
    broker.kill()
    sim.run(500)
    broker.restart()
    producer.send("t", b"tea").result()
    theatre = Theatre(sim, at_ms=sim.now // 1_000)
    assert theatre.price[:3] == (2, 0, 0.5) and theatre.caption == "seed 3"
    assert "Broker 1 leads t-0." in theatre.text()
    theatre.act("100m1")  # the program's own restart then fails, and the run continues
    assert theatre.price[:2] == (2, 0) and theatre.price.leaderless_s < 0.1
    with pytest.raises(ValueError, match="A trace cannot fork"):
        Theatre(sim.trace, acts=["1k1"])


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["z", "i"])
def test_a_paused_or_isolated_leader_counts_as_no_leader(fault: str) -> None:
    def idle(sim: Simulator) -> None:
        sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
        sim.admin().create_topics([NewTopic("t", replicas=[[3, 1, 2]])])
        sim.run(7_000)

    theatre = Theatre(idle, acts=[f"3000{fault}3"])
    old, new = theatre.sim.trace.of("leads")
    assert old.node == "broker-3" and theatre.stories[1]["leaderless"] == [[3_000_000, new.time]]
    theatre.act("3500m3")
    assert theatre.price.leaderless_s == 0.5
    theatre.play([f"3000{fault}2"])
    assert theatre.price.leaderless_s == 0


def test_a_preview_is_drawn_first_and_removed_if_the_story_fails(
    browser: Any, tmp_path: Path
) -> None:
    def strict(sim: Simulator) -> None:
        alone(sim)
        assert sim.broker_hosts()[0].alive, "it is down"

    theatre = Theatre(strict, at_ms=500)
    opened = Opened.of(browser, theatre, tmp_path)
    page = opened.page
    page.evaluate(KERNEL)
    opened.widget.press_sequentially("1k")
    for is_down in (True, False):
        theatre.request = page.evaluate("minikafka.model.get('request')")
        page.evaluate("response => minikafka.model.set('response', response)", theatre.response)
        opened.drawn()
        assert ("is down" in page.locator(".mk-picture svg").get_attribute("aria-label")) == is_down
    assert page.get_by_text("AssertionError: it is down").is_visible() and len(theatre.forks) == 1
    opened.close()


def test_a_consumer_shows_only_the_partitions_that_it_still_has() -> None:
    def group(sim: Simulator) -> None:
        sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
        sim.admin().create_topics([NewTopic("t", 2)])
        for _ in range(2):
            consumer = sim.consumer(group_id="g", heartbeat_interval_ms=200)
            consumer.subscribe("t")
            sim.arrivals(0.05, consumer.poll)
            sim.run(1_500)

    drawn = Theatre(group).svg()
    assert [drawn.count(f"t-{number}: position 0") for number in (0, 1)] == [1, 1]
    assert drawn.count("group g<") == 2


@pytest.mark.slow
def test_timers_use_the_timeout_of_the_cluster() -> None:
    def patient(sim: Simulator) -> None:
        sim.cluster(brokers=3, controller_quorum_fetch_timeout_ms=5_000)
        sim.run(7_000)

    theatre = Theatre(patient, acts=["3000z2"])
    expires = next(row[0] for row in theatre.stories[1]["quorum"]["broker-1"] if row[0] > 3e6)
    theatre.at_ms = expires // 1_000 - 1_500
    assert "election in 1.5 s" in theatre.svg()


@pytest.mark.release
def test_what_happens_at_the_same_instant_is_one_step(
    browser: Any, theatre: Theatre, tmp_path: Path
) -> None:
    """With a presenter's remote, backwards from the end. Shift skips the records."""
    opened = Opened.of(browser, theatre, tmp_path)
    last = opened.press("End")
    assert [opened.press("PageUp") for _ in range(15)] == list(range(last - 1, last - 16, -1))
    opened.press("End")
    beats = {time for time, *_ in theatre.stories[theatre.fork]["beats"]}
    moments = [opened.press("Shift+ArrowLeft") for _ in range(len(beats) + 1)]
    assert moments == sorted(set(moments), reverse=True) and moments[-1] == 0
    opened.close()


def test_the_next_partitions_are_looked_at(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre(split, at_ms=5_000), tmp_path)
    assert "t-0" in opened.text() and "t-2" not in opened.text()
    opened.page.get_by_role("button", name="partitions, show the next").click()
    opened.drawn()
    assert "t-2" in opened.text() and "t-0" not in opened.text()
    opened.close()


@pytest.mark.slow
def test_what_a_deposed_leader_acknowledges_is_lost() -> None:
    """This includes records that it acknowledges after another broker has become leader."""

    def hasty(sim: Any) -> None:
        sim.cluster(brokers=3, broker_session_timeout_ms=3_000)
        sim.admin().create_topics([NewTopic("t", 1, 3)])
        producer = sim.producer(acks=1)
        sim.arrivals(0.005, lambda: producer.send("t", b"tea"))
        sim.run(9_000)

    def leader(sim: Any) -> str:
        return next(e.node[-1] for e in sim.trace.of("leads") if e.what["topic"] == "t")

    cut_off = Act(4_000, "isolate", int(leader(play(hasty, 7))))
    sim = play(hasty, 7, [cut_off])
    assert sim.trace is not None
    told, (first, second) = scene(sim.trace), sim.trace.of("leads")
    acknowledged = [e for e in sim.trace.of("batch_acknowledged") if e.time > second.time]
    assert first.node != second.node and acknowledged
    assert told.lost[-1][1] == told.acknowledged[-1][1] - second.what["offset"]


def test_a_moment_of_a_story_in_a_notebook_says_how_it_is_opened(
    browser: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The command line cannot find it, but another theatre in the notebook can."""

    def here(sim: Any) -> None:
        sim.cluster(brokers=1)
        sim.run(200)

    here.__module__, here.__qualname__ = "__main__", "here"
    monkeypatch.setattr(sys.modules["__main__"], "here", here, raising=False)
    opened = Opened.of(browser, Theatre(here, at_ms=100), tmp_path)
    opened.page.get_by_role("button", name="Copy this moment").click()
    assert opened.page.get_by_text('Theatre("here.7.100") in this notebook').is_visible()
    assert Theatre("here.7.100").at_ms == 100
    opened.close()


def test_a_reader_breaks_it_and_walks_the_tree(
    browser: Any, theatre: Theatre, tmp_path: Path
) -> None:
    """Without a kernel only stored runs can be played."""
    opened = Opened.of(browser, theatre, tmp_path)
    page = opened.page
    assert page.get_by_text("No leader for orders-0.").is_visible()
    assert page.get_by_role("button", name="Choose broker 1").count() == 0
    page.get_by_role("button", name="The original run").click()
    opened.drawn()
    assert page.get_by_text("Broker 3 leads orders-0.").is_visible()
    page.get_by_role("button", name="Fork 3").click()
    page.get_by_role("button", name="Undo the last act").click()
    opened.drawn()
    assert page.locator(".mk-clock").inner_text() == "19.000 s"
    assert page.get_by_role("button", name="Fork 2").get_attribute("aria-pressed") == "true"
    opened.close()


def test_a_copied_token_says_which_rules_it_needs(browser: Any, tmp_path: Path) -> None:
    theatre = Theatre(alone, rules={"acknowledges": lambda *_: True})
    page = Opened.of(browser, theatre, tmp_path).page
    page.get_by_role("button", name="Copy this moment as a token").click()
    note = page.get_by_text("Open this moment with").inner_text()
    assert "rules=…" in note and note.endswith("It needs your rules: acknowledges")
    assert "minikafka sim" not in note


def words_in(svg: str) -> list[str]:
    return re.findall(r">([^<>]+)</text>", svg)


@pytest.mark.slow
def test_the_theatre_draws_the_last_records_of_a_log_that_is_far_behind() -> None:
    acts = ["5 s: kill broker-3"]
    words = words_in(Theatre("kafka_failover", acts=acts, at_ms=13_111, view="plain").svg())
    assert "stored on disk: 18 orders" in words and "a copy: 18 orders" in words
    assert words.count("17") == words.count("31 behind") == 2


@pytest.mark.slow
def test_the_theatre_crosses_out_only_the_acknowledged_records_that_are_lost() -> None:
    for acks, count in (1, 2), ("all", 0):
        sim = Failover(acks=acks, fault="cut off").sim
        theatre = Theatre(sim, view="replicas", at_ms=40_000)
        assert theatre.svg().count('stroke="#FFFFFF" stroke-width="2"') == count


def test_a_field_can_be_selected_and_shows_its_letters() -> None:
    frame_bytes = bytes.fromhex("0000001f 0024 0000 00000001 ffff 00000011")
    view = WireExplorer(frame_bytes + b"\0alice\0green-tea!", field="auth_bytes")
    assert view.selected == [2, 0] and "·alice·green-tea!" in words_in(view.svg())
    with pytest.raises(ValueError, match="has no field 'password'"):
        WireExplorer(frame_bytes, field="password")
