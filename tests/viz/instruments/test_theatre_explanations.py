"""The theatre explains: logs under each other, a record's steps, details, and the rules' calls."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import minikafka as mk
from minikafka.lab.experiments.scenarios import read_all
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre
from minikafka.viz.instruments.theatre import forks
from minikafka.viz.instruments.theatre.forks import Forks
from minikafka.viz.render.theme import LIGHT
from minikafka.viz.replay import then_runs
from tests.networks import DISTANT
from tests.viz.javascript import evaluated
from tests.viz.opened import Opened


def open_shop(sim: mk.Simulator, acks: Any = "all") -> None:
    sim.cluster(brokers=3, racks=["east", "west", "east"], broker_session_timeout_ms=3_000)
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    till = sim.producer(client_id="till", acks=acks, request_timeout_ms=3_000)
    sim.arrivals(0.004, lambda: till.send("orders", b"tea"), "customers")


def shop(sim: mk.Simulator, acks: Any = "all") -> None:
    open_shop(sim, acks)
    sim.run(8_000)


def idle(sim: mk.Simulator) -> None:
    sim.cluster(brokers=3, racks=["east", "west", "east"])
    sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
    sim.run(8_000)


def texts(theatre: Theatre, at_ms: int) -> list[str]:
    theatre.at_ms = at_ms
    return re.findall(r">([^<>]+)</text>", theatre.svg())


def reasons(theatre: Theatre, rule: str) -> list[list[Any]]:
    return [row for row in theatre.stories[theatre.fork]["reasons"] if row[2] == rule]


def leader_of(theatre: Theatre) -> str:
    return str(theatre.sim.trace.of("leads")[0].node)


@pytest.fixture(scope="module")
def deposed() -> Theatre:
    """A leader acknowledges records that nobody copies, also after it has been replaced."""

    def hasty(sim: mk.Simulator) -> None:
        shop(sim, acks=1)

    leader = leader_of(Theatre(hasty, network=DISTANT))
    acts = [f"4 s: isolate {leader}", f"9 s: reconnect {leader}"]
    return Theatre(hasty, acts=acts, at_ms=8_500, network=DISTANT)


@pytest.mark.slow
def test_the_point_of_divergence_and_the_end_are_both_in_view(deposed: Theatre) -> None:
    first = deposed.sim.trace.of("leads")[1].what["offset"]
    (written,) = {e.node for e in deposed.sim.trace.of("truncate")}
    appends = [e for e in deposed.sim.trace.of("append") if e.what["topic"] == "orders"]
    last = max(e.what["last_offset"] for e in appends if e.node == written and e.time < 8.5e6)
    assert last > first + 20
    shown = {"× acknowledged, but lost", str(first), "…", str(last)}
    assert shown <= set(texts(deposed, 8_500))
    assert not any("differ" in text or "but lost" in text for text in texts(deposed, 9_900))
    deposed.at_ms = 8_500


def test_the_counter_and_the_caption_agree(browser: Any, deposed: Theatre, tmp_path: Path) -> None:
    story = deposed.stories[deposed.fork]
    told = {time: int(text.split()[0]) for time, _, text in story["beats"] if "lost" in text}
    assert told == dict(story["lost"]) and len(told) > 1
    opened = Opened.of(browser, deposed, tmp_path)
    count = max(lost for time, lost in story["lost"] if time <= 8.5e6)
    assert opened.page.locator(".mk-numbers strong").first.inner_text() == f"{count} lost so far"
    assert f"{count} acknowledged records are lost" in opened.page.locator(".mk-now").inner_text()
    (truncation,) = reasons(deposed, "truncation_offset")
    assert truncation[4] == str(deposed.sim.trace.of("truncate")[0].what["offset"])
    opened.close()


@pytest.mark.slow
def test_raft_logs_are_those_of_the_nodes() -> None:
    """The isolated leader writes a config change that it cannot commit, and truncates it."""
    acts = ["4 s: isolate node-1", "4 s: set min.insync.replicas to 2", "8 s: reconnect node-1"]
    theatre = Theatre(idle, acts=acts)
    assert {"metadata log", "node 1"} <= set(drawn := texts(theatre, 7_900))
    assert "broker 1" not in drawn
    for log, host in zip(theatre.stories[-1]["raft"], theatre.sim.cluster_hosts(), strict=True):
        raft = host.node.quorum
        ends = log["log_end"][-1][1], log["high_watermark"][-1][1], log["appends"][-1][3]
        assert ends == (raft.log_end_offset, raft.high_watermark, raft.log.last_epoch)


@pytest.mark.slow
def test_a_raft_log_that_differs_is_marked_until_it_is_truncated() -> None:
    sim = mk.Simulator(seed=7)
    hosts = sim.cluster(brokers=3)
    leader = hosts[sim.admin().describe_quorum().leader - 1]
    client = mk.Admin(leader.address, world=sim, client_id="client", default_api_timeout_ms=2_000)
    for host in hosts:
        if host is not leader:
            sim.cut(leader.name, host.name)
            sim.cut("client", host.name)
    with pytest.raises(mk.KafkaError):
        client.create_topics([mk.NewTopic("ghost")])
    sim.run(2_000)
    sim.heal()
    sim.run(2_000)
    (cut,), theatre = sim.trace.of("quorum_truncated"), Theatre(sim)
    warning = f"logs differ from offset {cut.what['offset']}"
    assert warning in texts(theatre, cut.time // 1_000 - 1)
    marked = theatre.svg().count(f'fill="{LIGHT["lost-soft"]}"')
    assert marked == cut.what["before"] - cut.what["offset"]
    assert warning not in texts(theatre, cut.time // 1_000 + 1)
    assert reasons(theatre, "grants_vote"), "a simulator's calls come from its replay"


def test_step_follows_a_record_and_says_why(browser: Any, tmp_path: Path) -> None:
    opened = Opened.of(browser, Theatre(shop, at_ms=5_000), tmp_path)
    page, steps = opened.page, []
    for _ in range(16):
        opened.press("ArrowRight")
        why = page.locator(".mk-why")
        steps.append(
            f"{page.locator('.mk-now').inner_text()} | {why.is_visible() and why.inner_text()}"
        )
    way = steps[next(i for i, step in enumerate(steps) if "Produce request" in step) :][:8]
    assert "appends offset" in way[1] and "asks batch_verdict" in way[1]
    assert sorted("has fetched" in step for step in way[2:6]) == [False, False, True, True]
    assert re.search(r"moves to (\d+).*asks high_watermark.*min_isr\s1\sresult\s\1$", way[6], re.S)
    assert "till gets the acknowledgement" in way[7] and "asks acknowledges" in way[7]
    assert opened.barriers() == []
    page.set_viewport_size({"width": 888, "height": 720})  # as wide as a cell of JupyterLab at 1280
    opened.drawn()
    top, caption = opened.widget.bounding_box()["y"], page.locator(".mk-now").bounding_box()
    assert caption["y"] + caption["height"] - top <= 599, "the height of its notebook at 720"
    opened.widget.press("3")
    assert re.search(r"log end offset \d+, high", page.locator(".mk-menu").inner_text())
    opened.widget.press("m")
    assert re.search(r"type\s\w+(Request|Response)\s", page.locator(".mk-menu").inner_text())
    opened.close()


def test_a_message_has_an_arrowhead_in_front() -> None:
    draw = "() => { const p = new Picture(9); inFlight(p, 0, 0, 'write', [1, 0]); return p.shapes }"
    (head,) = [
        each["attributes"]["d"] for each in evaluated("theatre", draw) if each["tag"] == "path"
    ]
    tip, *corners = map(float, re.findall(r"[ML] (\S+)", head))
    assert tip > max(corners) > 0


@pytest.mark.slow
def test_the_reasons_are_the_calls_of_a_replaced_rule() -> None:
    calls = []

    def eager(high_watermark: int, log_end_offset: int, *others: Any) -> int:
        calls.append([repr(each) for each in (high_watermark, log_end_offset, *others)])
        return log_end_offset

    theatre = Theatre(shop, rules={"high_watermark": eager}, at_ms=5_000)
    count, rows = len(calls), reasons(theatre, "high_watermark")
    assert rows and all(row[3:5] == ["eager", row[6]] and row[5:] in calls for row in rows)
    theatre.svg()
    assert len(calls) == count, "a picture calls no rule"


@pytest.mark.slow
def test_an_isr_change_is_explained_by_the_call_for_its_own_partition() -> None:
    theatre = Theatre("failover", acts=["5 s: kill broker-1", "7 s: restart broker-1"])
    rows = reasons(theatre, "joins_isr")
    assert len(rows) == 2 and all(int(row[6]) > 10 for row in rows), "not __consumer_offsets"


@pytest.mark.slow
def test_a_fork_has_the_decisions_of_a_run_from_the_start(monkeypatch: Any) -> None:
    monkeypatch.setattr(forks, "CHECKPOINT_EVENTS", 300)
    acts = tuple(map(Act.parse, ["5 s: send a record", "7 s: send a record", "8 s: kill node-3"]))
    story = then_runs(8_000)(open_shop)
    forked, fresh = Forks(story, 7), Forks(story, 7)
    for count in range(len(acts) + 1):
        sim = forked.play(acts[:count])
    fresh.play(acts)
    assert forked.checkpoints[acts[:1]] and forked.decisions[acts] == fresh.decisions[acts]
    assert list(sim.trace.lines()) == list(play(story, 7, acts).trace.lines())


@pytest.mark.release
def test_the_opening_has_kafkas_timing_and_no_technical_terms(browser: Any, tmp_path: Path) -> None:
    theatre = Theatre("kafka_failover", acts=["5 s: kill broker-3"], at_ms=9_000, view="plain")
    assert theatre.price.lost == 0 and 7 < theatre.price.leaderless_s < 9.2
    assert {row[4] for row in reasons(theatre, "max_silence_ms")} == {"9000"}
    opened = Opened.of(browser, theatre, tmp_path)
    assert re.search(r"3 is silent: \d\.\d of 9 s.*shop.*billing", opened.text())
    opened.press("Home")
    for key in ["Shift+ArrowRight"] * 3 + ["ArrowRight"] * 15:
        opened.press(key)
        assert not re.search(r"LEO|HW|ISR|term|epoch|watermark", opened.widget.inner_text())
    opened.press("v")
    assert "LEO" in opened.text()
    opened.close()
    with pytest.raises(ValueError, match="view must be one of auto, plain"):
        Theatre(idle, view="logs")


@pytest.mark.slow
def test_the_reader_sends_records_and_changes_min_insync_replicas() -> None:
    theatre = Theatre(idle, acts=["3 s: send a record", "4 s: send a record"])
    assert theatre.price.acknowledged == 2 and theatre.stories[-1]["producers"] == ["you"]
    follower = next(name for name in ("broker-2", "broker-3") if name != leader_of(theatre))
    for act in ("5 s: set min.insync.replicas to 3", f"6 s: kill {follower}", "7 s: send a record"):
        theatre.act(act)
    assert theatre.price.acknowledged == 2 and read_all(theatre.sim, "orders") == [b"hello"] * 2
    assert "min.insync.replicas of orders is 3" in str(theatre.stories[-1]["beats"])


def test_a_config_change_without_a_controller_does_not_extend_the_run() -> None:
    sim = play(
        idle, 7, ["3 s: kill node-1", "3 s: kill node-2", "4 s: set min.insync.replicas to 2"]
    )
    assert sim.now == play(idle, 7).now


@pytest.mark.slow
def test_the_reader_expires_a_timer_slows_a_replica_and_cuts_off_a_rack() -> None:
    theatre = Theatre(idle, acts=["3 s: expire the timer of node-1"], view="brokers")
    assert [3_000_000, "rule", "broker-1 asks for pre-votes"] in theatre.stories[-1]["beats"]
    theatre.act("4 s: slow down broker-2")
    assert len(theatre.stories[-1]["slow"]) == 4
    theatre.act("5 s: cut off the rack of broker-3")
    theatre.act("7 s: reconnect the rack of broker-1")
    cuts = theatre.stories[-1]["cuts"]
    assert len(cuts) == 4 and all(cut[:2] == [5e6, 7e6] and "broker-2" in cut for cut in cuts)
    drawn = texts(theatre, 6_000)
    assert drawn.count("rack east is cut off") == 1
    assert "rack east" in texts(theatre, 8_000)


@pytest.mark.parametrize(
    ("act", "error"),
    [
        ("0.5 s: cut off the rack of broker-1", "it has no rack"),
        ("0.5 s: send a record", "no such topic or partition"),
        ("0.5 s: set min.insync.replicas to 0", "counts from 1"),
    ],
)
def test_an_act_without_its_target_is_refused(act: str, error: str) -> None:
    def alone(sim: mk.Simulator) -> None:
        sim.broker()
        sim.run(1_000)

    with pytest.raises(ValueError, match=error):
        Theatre(alone, acts=[act])


@pytest.mark.slow
@pytest.mark.parametrize("names", [("constructor", "toString"), ("__proto__", "valueOf")])
def test_a_client_may_have_the_name_of_a_javascript_property(names: tuple[str, str]) -> None:
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3)
    sim.producer(client_id=names[0]).send("orders", b"tea").result()
    reader = sim.consumer(client_id=names[1], auto_offset_reset="earliest")
    reader.assign([("orders", 0)])
    assert reader.poll(2_000)
    theatre = Theatre(sim)
    for event in sim.trace.of("batch_closed", "fetched"):
        assert set(names) <= set(texts(theatre, event.time // 1_000))
        assert "NaN" not in theatre.svg() + theatre.text()


@pytest.mark.slow
def test_a_dead_leader_is_not_called_the_leader() -> None:
    story = Theatre("failover", acts=["5 s: kill broker-3"]).stories[-1]
    fields = "({ story, time }) => nodeFields(lookAt(story, time), 'broker-3', ['orders-0'])"
    for time, words in (4e6, "leader"), (16e6, "was leader"):
        assert dict(evaluated("theatre", fields, story=story, time=time))["orders-0"].startswith(
            words
        )
