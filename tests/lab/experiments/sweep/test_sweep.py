"""A sweep measures what it says, and every result names the defaults that it depends on."""

from functools import partial
from math import inf

import pytest

import minikafka as mk
from minikafka.lab import count_work, search, sweep, verify
from minikafka.lab.experiments.sweep.columns import UNFINISHED_NOTE, WITH_START, WITHOUT_START
from minikafka.lab.experiments.sweep.rows import Rows
from minikafka.simulator.account.totals import ACKS_0_NOTE
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre
from minikafka.viz.twins import twins

ONCE = {"seeds": 1, "workers": 1}
REGION = {**ONCE, "network": "one region"}
KILL = ["2 s: kill the leader of orders-0"]


def shop(sim, acks="all", is_warm=False, is_fast=False, per_ms=0.02, replicas=(2, 3, 1)):
    timing = {"broker_session_timeout_ms": 1_000, "broker_heartbeat_interval_ms": 200}
    sim.cluster(brokers=3, controllers=1, fast_failover_enable=is_fast, **timing)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[list(replicas)])])
    till = sim.producer(acks=acks, linger_ms=1)
    if is_warm:
        till.send("orders", b"tea").result()
    sim.arrivals(per_ms, lambda: till.send("orders", b"tea"))
    sim.run(4_000 - sim.now / 1_000)


def returning(sim, result):
    sim.broker()
    sim.run(10)
    return result


@pytest.mark.slow
def test_the_start_of_a_producer_is_left_out():
    cold, warm = rows = sweep(shop, {"is_warm": [False, True], "per_ms": [0.1]}, **REGION)
    assert cold["p99_ms"] == pytest.approx(warm["p99_ms"], rel=0.2) and warm["p99_ms"] < 10
    assert rows.notes == (WITHOUT_START,) and WITHOUT_START in repr(rows)


def test_a_burst_and_a_start_during_an_outage_are_not_left_out():
    def late(sim, pause_ms):
        broker = sim.broker()
        sim.admin().create_topics([mk.NewTopic("orders")])
        till = sim.producer()
        till.partitions_for("orders")
        if pause_ms:
            broker.pause()
            sim.call_later(pause_ms, broker.resume)
            sim.arrivals(0.05, lambda: till.send("orders", b"tea"))
        for _ in range(20):
            till.send("orders", b"tea")
        sim.run(3_000)

    burst, outage = rows = sweep(late, {"pause_ms": [0, 500]}, **REGION)
    assert 0 < burst["p99_ms"] < 500 < outage["p99_ms"]
    assert rows.notes == (WITH_START,)


@pytest.mark.slow
def test_the_table_shows_the_records_that_still_wait():
    (row,) = rows = sweep(shop, {"acks": ["all"]}, acts=["3.5 s: pause broker-3"], **REGION)
    assert row["unacknowledged"] == row["sent"] - row["acknowledged"] > 5
    shown = dict(zip(*map(str.split, repr(rows).splitlines()[1:3]), strict=True))
    assert shown["unacknowledged"] == str(row["unacknowledged"])


@pytest.mark.parametrize("harm", ["lost", "duplicated", "failed", "work_lost", "unpolled"])
def test_the_table_and_a_curve_show_the_worst_run_for_harm(harm):
    rows = Rows(
        {"acks": acks, "seed": seed, "sent": 10 + seed, harm: count * (acks == 1)}
        for acks in (1, "all")
        for seed, count in enumerate([0, 4, 0])
    )
    table = [line.split() for line in repr(rows).splitlines()[1:4]]
    assert table == [["acks", harm], ["1", "4"], ["all", "0"]] and "sent=11" in repr(rows)
    figure = rows.figure(harm, against="acks")
    assert figure.data[0].y == (4, 0) and figure.data[0].error_y.arrayminus == (4, 0)
    assert figure.layout.yaxis.title.text.endswith("(worst run)")
    assert rows.figure("sent", against=harm).data[0].x == (4, 0)


def test_a_figure_of_the_latency_names_the_loss():
    rows = Rows({"acks": 1, "seed": it, "p99_ms": 5, "lost": 4 * (it == 1)} for it in range(3))
    (note,) = rows.figure().layout.annotations
    text = " ".join(note.text.replace("<br>", " ").split())
    assert text == "• lost is above 0 in 1 of 3 runs, and 4 with acks=1, seed=1."


def test_a_figure_draws_an_infinite_latency_above_all_others():
    latencies = {1: [10, 20, inf], 2: [inf, inf, inf]}
    rows = Rows(
        {"size": size, "seed": seed, "sent": 1, "p99_ms": ms}
        for size in latencies
        for seed, ms in enumerate(latencies[size])
    )
    assert repr(rows).splitlines()[3].split() == ["2", "inf"]
    figure = rows.figure(against="size")
    (curve,), (line,) = figure.data, figure.layout.shapes
    assert (curve.y, curve.error_y.array, line.y0) == ((20, 30), (10, 0), 30)
    assert "∞" in line.label.text and rows.figure().data[0].y == (10, 20, 30, 30, 30, 30)
    assert rows.figure("sent", against="p99_ms").layout.shapes[0].x0 == 30


def test_no_settings_make_one_run_for_each_seed():
    rows = sweep(partial(returning, result={"cups": 2}), {}, seeds=3, workers=1)
    assert [(row["seed"], row["cups"]) for row in rows] == [(0, 2), (1, 2), (2, 2)]
    assert repr(rows).startswith("3 runs") and rows.figure("cups").data[0].x == ("0", "1", "2")
    assert rows.figure("cups", against="seed").data[0].y == (2, 2, 2)


@pytest.mark.slow
@pytest.mark.parametrize("tool", ["sweep", "verify"])
def test_a_story_must_outlast_a_failover_that_can_lose_records(tool):
    def story(sim, acks, ms):
        sim.cluster(brokers=3, controllers=1)
        sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
        till = sim.producer(acks=acks)
        sim.arrivals(0.01, lambda: till.send("orders", b"tea"))
        sim.run(ms)

    def is_harmed(acks, ms):
        acts = ["2 s: isolate broker-1"]
        if tool == "sweep":
            return sweep(story, {"acks": [acks], "ms": [ms]}, acts=acts, **ONCE)[0]["lost"] > 0
        try:
            return bool(verify(story, {"acks": acks, "ms": ms}, acts=acts))
        except AssertionError:
            return True

    with pytest.raises(ValueError, match=r"during the failover of orders-0.* run 1[12] s longer"):
        is_harmed(1, 4_000)
    assert is_harmed(1, 16_000) and not is_harmed("all", 4_000)


def test_a_sweep_says_that_missing_work_may_be_only_late():
    def stopped(sim, is_killed):
        async def idle(app):
            await app.sleep(1_000)

        sim.broker()
        process = sim.process(idle)
        if is_killed:
            process.kill()
        count_work(sim, ["tea"], [])

    for is_killed in False, True:
        rows = sweep(stopped, {"is_killed": [is_killed]}, **REGION)
        assert rows[0]["work_lost"] == 1 and (UNFINISHED_NOTE in rows.notes) == is_killed


def test_a_storys_dict_becomes_columns():
    results = [{"lag": 1_234_567, "curve": [1, 2]}, {"gap_s": 0.003}, "no dict"]
    rows = sweep(returning, {"result": results}, **ONCE)
    assert [(row["lag"], row["curve"], row["gap_s"]) for row in rows] == [
        (1_234_567, [1, 2], None),
        (None, None, 0.003),
        (None, None, None),
    ]
    ends = [line.split()[-2:] for line in repr(rows).splitlines()[1:4]]
    assert ends == [["lag", "gap_s"], ["1234567", "-"], ["-", "0.003"]]
    assert rows.figure("lag").data[0].y == (1_234_567, None, None)


@pytest.mark.parametrize("name", ["seed", "result", "lost", "requests"])
def test_a_clash_of_names_is_refused(name):
    with pytest.raises(ValueError, match=f"{name} is a column already"):
        sweep(returning, {"result": [{name: 1}]}, **ONCE)


@pytest.mark.parametrize(
    "words",
    [
        *(f"{verb} the leader" for verb in ("kill", "power off", "pause", "isolate", "slow down")),
        "repair the former leader",
    ],
)
def test_an_act_on_a_leader_has_words_and_a_short_form(words):
    act = Act.parse(text := f"2 s: {words} of Shop.orders-eu-12")
    assert (act.leader_of, act.nodes, act.spelled) == ("Shop.orders-eu-12", (), text)
    assert Act.parse(str(act)) == act


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [(2, 3, 1), (3, 1, 2)])
def test_an_act_hits_whoever_leads_at_its_time(replicas):
    acts = [*KILL, "2.5 s: kill the leader of orders-0"]
    acts += ["3 s: restart the former leader of orders-0"]
    sim = play(partial(shop, replicas=replicas, is_fast=True), 7, acts)
    killed = [event.node for event in sim.trace.of("killed")]
    assert killed == [f"broker-{node}" for node in replicas[:2]]
    assert all(host.alive for host in sim.broker_hosts())


def test_an_act_can_hit_a_groups_coordinator():
    def group(sim):
        sim.cluster(brokers=3, offsets_topic_num_partitions=1)
        sim.admin().list_consumer_group_offsets("billing")
        sim.run(2_500 - sim.now / 1_000)

    sim = play(group, 7, ["2.4 s: kill the leader of __consumer_offsets-0"], network="one rack")
    leads = [it.node for it in sim.trace.of("leads") if it.what["topic"] == "__consumer_offsets"]
    assert [event.node for event in sim.trace.of("killed")] == leads[:1] != []


@pytest.mark.slow
def test_the_theatre_plays_an_act_on_a_leader():
    theatre = Theatre(shop, acts=[*KILL, "3 s: restart the former leader of orders-0"], at_ms=3_500)
    assert theatre.acts[0].endswith(": kill the leader of orders-0") and theatre.svg()
    assert [event.node for event in theatre.sim.trace.of("killed")] == ["broker-2"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("act", "message"),
    [
        ("2 s: kill the leader of orders-1", "it has no leader by 2000 ms"),
        ("0 s: kill the leader of orders-0", "it has no leader by 0 ms"),
        ("2 s: restart the former leader of orders-0", "no such act has hit its leader"),
        ("2 s: restart the leader of orders-0", "nearest is 'restart the former leader"),
    ],
)
def test_an_act_that_hits_no_leader_is_refused(act, message):
    with pytest.raises(ValueError, match=message):
        sweep(shop, {"acks": [1]}, acts=[act], **ONCE)


@pytest.mark.slow
def test_a_killed_leader_is_replaced_after_its_session_unless_failover_is_fast():
    fast, slow = (sweep(shop, {"is_fast": [it]}, acts=KILL, **REGION) for it in (True, False))
    assert fast[0]["unavailable_s"] < 0.1 < 0.8 < slow[0]["unavailable_s"]
    assert fast.notes == slow.notes
    paused = sweep(shop, {"acks": [0]}, acts=["2 s: pause broker-2"], **ONCE)
    assert ACKS_0_NOTE in paused.notes


@pytest.mark.slow
def test_the_other_tools_have_no_notes_by_default():
    assert search(shop, **ONCE).notes == ()
    assert twins(shop, {}, {"acks": 1}, seeds=1, acts=KILL).notes == ()
    with pytest.raises(AssertionError, match=r"(?s)lost.*isolate broker-2$"):
        verify(shop, {"acks": 1}, acts=["2 s: isolate broker-2"])


@pytest.mark.slow
def test_a_story_that_raises_in_a_worker_shows_only_its_own_error(caplog, capfd):
    def broken(sim, acks):
        raise KeyError("tea")

    with pytest.raises(KeyError, match="tea"):
        sweep(broken, {"acks": [1]}, seeds=50, workers=2)
    assert (caplog.text, capfd.readouterr().err) == ("", "")


def test_a_curve_against_a_column_shows_the_spread_along_both_axes():
    runs = enumerate([(10, 1.0), (20, 2.0), (50, 4.0)])
    rows = Rows({"acks": 1, "seed": seed, "requests": x, "p50_ms": y} for seed, (x, y) in runs)
    figure = rows.figure("p50_ms", against="requests")
    (curve,) = figure.data
    assert (curve.x, curve.error_x.arrayminus, curve.error_x.array) == ((20,), (10,), (30,))
    assert (curve.y, curve.error_y.arrayminus, curve.error_y.array) == ((2,), (1,), (2,))
    assert figure.layout.title.subtitle.text == "Each error bar spans 3 seeds."
    assert Rows(rows[:1]).figure("p50_ms").layout.title.subtitle.text.startswith("One seed")
