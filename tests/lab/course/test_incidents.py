"""The incidents of chapter 16: right remedies pass, and wrong ones fail with their consequence."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import minikafka as mk
from minikafka.lab import Incident, check
from minikafka.lab.course import progress
from minikafka.lab.course.incidents.faults import CAUSES
from minikafka.lab.course.incidents.graph import WORDS, graph_of, lags_of
from minikafka.lab.course.incidents.outcome import HARMS, harms_after
from minikafka.lab.course.incidents.reports import VIEWS
from minikafka.lab.course.incidents.reports import progress as places

pytestmark = [
    pytest.mark.slow,
    pytest.mark.sample(where=lambda seed=0: seed == 0),
]
each_seed = pytest.mark.search("seed", range(2))
Remedy = Callable[[Incident], object]


def nothing(it: Incident) -> None:
    pass


def consumer(**settings: Any) -> Remedy:
    return lambda it: it.deploy("consumer", **settings)


def producer(**settings: Any) -> Remedy:
    return lambda it: it.deploy("producer", **settings)


def topic(name: str, value: int) -> Remedy:
    return lambda it: it.admin.alter_configs({("topic", it.topic): {name: value}})


def reset(choose: Callable[[Any], int]) -> Remedy:
    """Stop the group, set the offset that `choose` gives for each partition, and start it."""

    def remedy(it: Incident) -> None:
        it.deploy("consumer", instances=0)
        offsets = {tp: choose(row) for tp, row in places(it._system).items()}
        it.admin.alter_consumer_group_offsets(it.group, offsets)
        it.deploy("consumer", instances=len(offsets))

    return remedy


def grow(it: Incident) -> None:
    it.admin.create_partitions({it.topic: 9})


def grow_and_restart(it: Incident) -> None:
    grow(it)
    it.deploy("consumer", instances=9, auto_offset_reset="earliest")


def restart_brokers(it: Incident) -> None:
    for broker in it.brokers.values():
        if not broker.alive:
            broker.restart()


def terminate(it: Incident) -> None:
    for name in it.admin.list_transactions(states=["Ongoing"]):
        it.admin.force_terminate_transaction(name)


def fence(it: Incident) -> None:
    for name in it.admin.list_transactions(states=["Ongoing"]):
        it.sim.producer(transactional_id=name).init_transactions()


def grow_and_commit(it: Incident) -> None:
    grow(it)
    it.sim.run(100)
    reset(lambda row: row.committed or 0)(it)


RIGHT: dict[int, list[Remedy]] = {
    1: [consumer(bad_records="dead_letter"), reset(lambda row: row.committed + (row.lag > 20))],
    2: [consumer(max_poll_records=5), consumer(max_poll_interval_ms=30_000)],
    3: [topic("min.insync.replicas", 2)],
    4: [producer(key="order")],
    5: [terminate, fence],
    6: [topic("retention.ms", 3_600_000), topic("retention.ms", -1)],
    7: [consumer(auto_offset_reset="earliest"), reset(lambda row: row.committed or 0)],
    8: [grow_and_restart, grow_and_commit],
}
skip, rewind, scale = reset(lambda row: row.end), reset(lambda row: 0), consumer(instances=12)
WRONG: dict[int, list[tuple[Remedy, str]]] = {
    1: [(nothing, "late"), (consumer(), "late"), (skip, "lost")],
    2: [(nothing, "repeated"), (scale, "repeated"), (skip, "lost")],
    3: [
        (nothing, "failed"),
        (topic("min.insync.replicas", 1), "one_copy"),
        (producer(acks=1), "one_copy"),
        (restart_brokers, "failed"),
    ],
    4: [(nothing, "late"), (grow_and_restart, "late"), (producer(key="random"), "reordered")],
    5: [
        (nothing, "late"),
        (consumer(isolation_level="read_uncommitted"), "unreal"),
        (skip, "lost"),
        (RIGHT[1][0], "late"),  # the same symptom as in incident 1, but another cause
    ],
    6: [(nothing, "lost"), (scale, "lost"), (consumer(auto_offset_reset="earliest"), "lost")],
    7: [(nothing, "late"), (consumer(), "lost"), (rewind, "repeated")],
    8: [(nothing, "late"), (scale, "late"), (skip, "lost")],
}


@pytest.mark.sample(where=lambda n: n == 0, every=8)
@each_seed
@pytest.mark.parametrize(("number", "n"), [(k, n) for k in RIGHT for n in range(len(RIGHT[k]))])
def test_a_right_remedy_passes(number: int, n: int, seed: int) -> None:
    incident = Incident(number, seed)
    alarm = {3: "UnderMinIsrPartitionCount", 7: "the shop reports"}.get(number, "ConsumerLag")
    assert alarm in repr(incident)
    assert incident._system.now_ms < 40_000, "measuring the alarm must not wait for the recovery"
    assert harms_after(incident._system, lambda: RIGHT[number][n](incident)) == {}
    assert red_words_in(incident) == set()


@pytest.mark.sample(every=24)
@each_seed
@pytest.mark.parametrize(("number", "n"), [(k, n) for k in WRONG for n in range(len(WRONG[k]))])
def test_a_wrong_remedy_fails_with_its_consequence(number: int, n: int, seed: int) -> None:
    remedy, harm = WRONG[number][n]
    incident = Incident(number, seed)
    harms = harms_after(incident._system, lambda: remedy(incident))
    assert harm in harms, harms
    assert red_words_in(incident) == {WORDS.get(kind, kind) for kind in harms}


def red_words_in(incident: Incident) -> set[str]:
    shapes = graph_of(incident._system, "").picture.shapes
    return {each.text for each in shapes if each.attributes.get("fill") == "lost-text"}


@pytest.mark.sample(every=5)
@each_seed
@pytest.mark.parametrize("number", range(9))
def test_the_graph_ends_at_the_lag_that_kafkas_tools_report(number: int, seed: int) -> None:
    system = Incident(number, seed)._system
    for process in system.sim.processes.values():  # so that no offset moves while we ask
        if process.alive:
            process.pause()
    system.sim.run(1_000)
    drawn = {index: curve[-1][1] for index, curve in lags_of(system, [system.now_ms]).items()}
    assert drawn == {
        tp.partition: it.lag for tp, it in places(system).items() if it.lag is not None
    }


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("instances", [0, 5])
def test_the_unread_records_of_a_deleted_topic_are_lost_and_its_lag_has_a_gap(instances):
    incident = Incident(1)
    system = incident._system
    unread = []

    def start_afresh():
        incident.deploy("consumer", instances=0)
        incident.admin.delete_topics([incident.topic])
        unread.extend(it for it in system.ledger.values() if it.place and not it.is_handled)
        incident.admin.create_topics([mk.NewTopic(incident.topic, 5, 3)])
        incident.sim.run(3_000)
        incident.deploy("consumer", instances=instances, auto_offset_reset="earliest")

    assert harms_after(system, start_afresh)["lost"] == len(unread) > 20
    shapes = graph_of(system, "").picture.shapes
    lines = [it for it in shapes if it.attributes.get("stroke") == "read"]
    assert len(lines) == system.partition_count + instances


@pytest.mark.parametrize("number", [4, 8])
def test_a_record_that_is_acknowledged_while_its_topic_is_deleted_is_lost(number):
    incident = Incident(number)
    system = incident._system
    before = [*system.ledger.values()]
    harms_after(system, lambda: incident.admin.delete_topics([incident.topic]))
    unread = {it.sent_ms for it in before if it.place and not it.is_handled}
    assert unread and unread <= {*system.mistakes["lost"]} - {*system.mistakes["late"]}


def test_a_new_group_does_not_erase_the_old_groups_lag_from_the_graph() -> None:
    incident = Incident(1)
    times = [incident._system.now_ms - 1]
    before = lags_of(incident._system, times)
    incident.deploy("consumer", group_id="new")
    assert lags_of(incident._system, times) == before != {}


@each_seed
def test_a_quiet_day_has_no_alarm_and_no_harm(seed: int) -> None:
    incident = Incident(0, seed)
    assert repr(incident).endswith("none")
    assert harms_after(incident._system, lambda: None) == {}


def test_a_verdict_needs_both_the_cause_and_the_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    accepted: list[str] = []
    monkeypatch.setattr(progress, "accept", accepted.append)
    incident = Incident(1, seed=3)
    guessed = check("16.1", (incident, "open transaction", RIGHT[1][0]))
    assert not guessed.is_accepted and "the cause is not 'open transaction'" in guessed.why
    skipped = check("16.1", (incident, "poison record", skip))
    assert not skipped.is_accepted and HARMS["lost"] in skipped.why
    assert repr(skipped.outputs()[1]) == "The run with your remedy\nlost"
    assert accepted == []
    assert check("16.1", (incident, "poison record", RIGHT[1][0])).is_accepted
    assert accepted == ["16.1"]


def test_a_remedy_that_acts_on_the_notebooks_incident_is_told_to_use_its_argument() -> None:
    given, minimum = Incident(3), {"min.insync.replicas": 2}
    before = given.sim.now

    def verdict(remedy: Remedy) -> str:
        return check("16.3", (given, "min.insync.replicas", remedy)).why

    for remedy in [
        lambda it: given.admin.alter_configs({("topic", it.topic): minimum}),
        lambda it: given.deploy("producer", acks=1),
    ]:
        assert "must act on its argument `it`, and not on `incident_3`" in verdict(remedy)
    assert given.sim.now == before
    only_reads = verdict(lambda it: it.admin.alter_configs({("topic", given.topic): minimum}))
    assert only_reads.startswith("you found the cause")
    useless = verdict(nothing)
    assert "does not solve it" in useless and "harm" not in useless


@pytest.mark.sample(every=8)
@pytest.mark.parametrize(
    ("number", "name"),
    [
        (1, "poison pill"),
        (1, "Poison-Records"),
        (1, "포이즌 필"),
        (2, "rebalance storm"),
        (3, "min_insync_replicas"),
        (4, "hot partition"),
        (5, "hanging transaction"),
    ],
)
def test_another_name_of_the_cause_is_accepted(
    number: int, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(progress, "accept", lambda exercise: None)
    verdict = check(f"16.{number}", (Incident(number), name, RIGHT[number][0]))
    assert verdict.is_accepted and "The list’s name for it is" in verdict.why


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(
    ("name", "words"),
    [
        (..., "name the cause."),
        ("gremlins", "'gremlins' is not in the list."),
        ("hot partition", "the cause is not 'hot partition'."),
    ],
)
def test_a_missing_an_unknown_and_a_wrong_cause_are_told_apart(name: object, words: str) -> None:
    verdict = check("16.1", (Incident(1), name, RIGHT[1][0]))
    assert not verdict.is_accepted and verdict.why.startswith(words)


@pytest.mark.release
def test_the_chapter_keeps_the_graph_when_its_reader_adds_a_look(
    capsys: pytest.CaptureFixture[str],
) -> None:
    chapter = (Path(__file__).parents[3] / "notebooks/src/16_on_call.py").read_text("utf-8")
    cells = [cell for cell in chapter.split("# %%") if cell.startswith("\nincident_")]
    assert len(cells) == 8
    for number, cell in enumerate(cells, 1):
        drawn: list[Incident] = []
        names = {"Incident": Incident, "seed": 0, "display": drawn.append}
        exec(f"{cell}\nincident_{number}.look('lag')", names)
        assert drawn == [names[f"incident_{number}"]] and capsys.readouterr().out


def seen(incident: Incident, capsys: pytest.CaptureFixture[str], *views: str) -> str:
    for view in views or VIEWS:
        incident.look(view)
    return capsys.readouterr().out


def test_the_seed_decides_the_run(capsys: pytest.CaptureFixture[str]) -> None:
    first, again, other = (seen(Incident(4, seed), capsys) for seed in (1, 1, 2))
    assert first == again != other


@pytest.mark.sample(every=3)
@pytest.mark.parametrize(
    ("number", "view", "clue"),
    [
        (1, "records", ";placed"),
        (2, "logs", "max.poll.interval.ms"),
        (3, "configs", "min.insync.replicas   3"),
        (4, "records", "customer-"),
        (5, "transactions", "Ongoing"),
        (6, "logs", "maintenance"),
        (7, "lag", " - "),
        (8, "group", " -\n"),
    ],
)
def test_a_view_has_the_clue_and_the_alarm_does_not(
    number: int, view: str, clue: str, capsys: pytest.CaptureFixture[str]
) -> None:
    incident = Incident(number)
    assert not any(cause in repr(incident) for cause in CAUSES)
    assert clue in seen(incident, capsys, view)
    seen(incident, capsys)


def test_two_incidents_share_a_symptom() -> None:
    one, five = (repr(Incident(number)).splitlines() for number in (1, 5))
    assert one[1] == five[1] and "ConsumerLag" in one[2] and "ConsumerLag" in five[2]


def test_bad_input_gets_a_clear_error(capsys: pytest.CaptureFixture[str]) -> None:
    it: Any = Incident(1)
    before = seen(it, capsys, "configs", "group")
    for call, kind, text in [
        (lambda: Incident(9), ValueError, "from 0 to 8"),
        (lambda: Incident(1, "x"), TypeError, "seed must be an integer"),  # type: ignore[arg-type]
        (lambda: it.look("lags"), ValueError, "one of lag, group"),
        (lambda: it.deploy("shop"), ValueError, "'producer' or 'consumer'"),
        (lambda: it.deploy("consumer", instances=99), ValueError, "instances"),
        (lambda: it.deploy("consumer", bad_records="skip"), ValueError, "dead_letter"),
        (lambda: it.deploy("consumer", max_pol_records=1), mk.ConfigError, "max.poll.records"),
        (lambda: it.deploy("consumer", client_id="mine"), ValueError, "client_id"),
        (lambda: it.deploy("producer", key=None), ValueError, "customer"),
        (lambda: it.deploy("producer", instances=0), mk.ConfigError, "instances"),
    ]:
        with pytest.raises(kind, match=text):
            call()
    assert seen(it, capsys, "configs", "group") == before


def test_a_bad_answer_gets_a_clear_verdict() -> None:
    def endless(it: Incident) -> None:
        while True:
            pass

    def too_early(it: Incident) -> None:
        it.admin.alter_consumer_group_offsets(it.group, {(it.topic, 0): 0})

    it = Incident(1)
    for exercise, answer, text in [
        ("16.1", "poison record", "pass (incident, cause, remedy)"),
        ("16.1", (it, "poison record", None), "The remedy is a function"),
        ("16.2", (it, "poison record", nothing), "about incident 2, not 1"),
        ("16.1", (it, "gremlins", nothing), "Choose one of: added partitions"),
        ("16.1", (it, "poison record", endless), "endless loop"),
        ("16.1", (it, "poison record", too_early), "member"),
    ]:
        verdict = check(exercise, answer)
        assert not verdict.is_accepted and text in verdict.why, verdict
