"""A learner's rule is judged by the harm that it does, not by its answers.

tests/notebooks/test_notebooks.py tries the untouched cells and the folded answers.
"""

import re
import sys
from contextlib import suppress
from inspect import signature
from math import inf
from types import SimpleNamespace

import pytest

from minikafka import Simulator
from minikafka.lab import check
from minikafka.lab.course import exercises, progress
from minikafka.lab.course.exercises import loop_limit
from minikafka.ruleset import RuleSet
from tests.lab.course.exercises.registry import RULES


def committed(waits_for, min_isr_counts=True, pick=min):
    def rule(old, end, ends, isr, joining, min_isr):
        if min_isr_counts and len(isr) < min_isr:
            return old
        awaited = [ends[each] for each in ends if waits_for(each, isr, joining)]
        return max(old, pick([end, *awaited]))

    return rule


def in_or_joining(follower, isr, joining):
    return follower in [*isr, *joining]


def leader(*groups):
    """Chooses the last living replica of the first group that has one."""

    def rule(preferences, alive, isr, eligible, last_leader, allows_unclean):
        named = {
            "isr": isr,
            "eligible": eligible,
            "last if none": [] if isr or eligible else [last_leader],
            "last": [last_leader],
            "unclean": alive if allows_unclean else [],
            "any": alive,
        }
        found = (each for group in groups for each in named[group][::-1] if each in alive)
        return next(found, None)

    return rule


def expired(size, age, total, max_bytes, max_ms):
    is_old, is_large = max_ms != -1 and age >= max_ms, max_bytes != -1 and total - size >= max_bytes
    return "too much" if is_old or is_large else None


def changed(name, **arguments):
    """Our rule, with some arguments replaced by functions of all arguments."""
    ours = getattr(RuleSet, name)

    def rule(*values):
        given = SimpleNamespace(**signature(ours).bind(*values).arguments)
        return ours(**vars(given) | {each: make(given) for each, make in arguments.items()})

    return rule


RIGHT = {
    "02.1": expired,
    "04.1": lambda linger_ms, *reasons: 0.0 if any(reasons) else float(linger_ms),
    "05.1": lambda size, least, most, can_grow: size >= least or size >= most or not can_grow,
    "06.1": committed(in_or_joining),
    "07.1": lambda candidate, its, own, voted, _: voted in (None, candidate) and not its < own,
    "08.3": leader("isr", "eligible", "last if none", "unclean"),
    "09.1": lambda silence, timeout, is_waiting: 250 if is_waiting or silence < timeout else 0,
    "10.2": lambda at, last, _, deletes, is_past: "x" if at < last or deletes & is_past else None,
    "12.1": lambda end, start, firsts: min(end, max(start, min(firsts, default=end))),
}
"""Right rules. Most of them give other answers than ours."""

WRONG = [
    ("02.1", changed("retention_reason", log_bytes=lambda g: g.log_bytes - 1), "exactly"),
    ("04.1", changed("ready_after_ms", linger_ms=lambda g: g.linger_ms + 1), "instead of 120"),
    ("05.1", changed("answers_fetch", min_bytes=lambda g: g.min_bytes + 1), "exactly"),
    ("02.1", lambda size, age, total, most, ms: "x" if age > ms else None, "gone after only"),
    ("02.1", lambda size, age, total, most, ms: "x" if 0 <= ms < age else None, "still there"),
    ("02.1", lambda size, age, total, most, ms: expired(0, age, total, most, ms), "gone after"),
    ("04.1", lambda linger, *_: linger, "does not fit into the open batch"),
    ("04.1", lambda linger, is_full, *_: 0 if is_full else linger, "calls flush"),
    ("04.1", lambda linger, full, _, flush: 0 if full or flush else linger, "all the memory"),
    ("04.1", lambda *_: 0, "two orders took two requests"),
    ("04.1", lambda *_: inf, "has waited 500 ms"),
    ("05.1", lambda *_: False, "an order that was there"),
    ("05.1", lambda *_: True, "nothing to read"),
    ("05.1", lambda size, *_: size > 0, "one small order"),
    ("05.1", lambda size, least, *_: size >= least, "an older file"),
    ("05.1", lambda size, least, _, can_grow: size >= least or not can_grow, "fetch.max.bytes"),
    ("06.1", committed(in_or_joining, pick=lambda ends: sorted(ends)[len(ends) // 2]), "is gone"),
    ("06.1", committed(lambda *_: True), "the shop is still waiting"),
    ("06.1", committed(in_or_joining, min_isr_counts=False), "read by billing"),
    ("06.1", committed(lambda each, isr, _: each in isr), "Broker 2 catches up"),
    ("07.1", lambda _, its, own, *__: its >= own, "two leaders"),
    ("07.1", lambda _, its, own, voted, __: voted is None and its > own, "still not started"),
    ("07.1", lambda _, its, own, voted, __: voted is None, "gone: node 3 leads"),
    ("07.1", lambda _, its, own, voted, __: voted is None and its[1] >= own[1], "node 1 leads"),
    ("08.3", leader("isr"), "the shop is still waiting"),
    ("08.3", lambda _, alive, *__: min(alive, default=None), "is gone"),
    ("08.3", leader("isr", "eligible", "unclean"), "loses power. Broker 2 restarts"),
    ("08.3", leader("isr", "any"), "Unclean elections are off"),
    ("08.3", leader("isr", "eligible", "last if none"), "only a follower restarts"),
    ("08.3", leader("isr", "eligible", "last", "unclean"), "is gone"),
    ("08.3", leader("isr", "last if none", "unclean"), "broker 2 is eligible"),
    ("08.3", lambda preferences, *_: preferences[0], "the shop is still waiting"),
    ("09.1", lambda *_: 0, "is alive"),
    ("09.1", lambda silence, timeout, _: max(0, timeout / 2 - silence), "after it fell silent"),
    ("09.1", lambda silence, timeout, _: max(0, timeout - silence), "C joins"),
    ("10.2", lambda at, last, *_: "x" if at <= last else None, "lose its price"),
    ("10.2", lambda at, last, _, dead, __: "x" if at < last or dead else None, "the deletion"),
    ("10.2", lambda at, last, *_: "x" if at < last else None, "jam at offset 1 is obsolete"),
    ("10.2", lambda at, last, _, __, past: "x" if at < last or past else None, "for tea"),
    ("02.1", changed("retention_reason", retention_ms=lambda g: g.retention_ms or -1), "is 0"),
    (
        "02.1",
        lambda s, a, t, b, ms: "x" if ms == b == -1 else expired(s, a, t, b, ms),
        "both -1",
    ),
    ("04.1", changed("ready_after_ms", linger_ms=lambda _: 100), "instead of 5"),
    ("04.1", lambda linger, *reasons: linger / 2 if any(reasons) else linger, "2 ms later"),
    ("05.1", changed("answers_fetch", min_bytes=lambda _: 1_000), "the default"),
    ("05.1", changed("answers_fetch", size_bytes=lambda g: 2 * g.size_bytes), "800 bytes"),
    ("06.1", changed("high_watermark", min_isr=lambda g: g.min_isr + 1), "exactly two"),
    ("06.1", changed("high_watermark", min_isr=lambda _: 2), "Both followers are killed"),
    (
        "08.3",
        changed("next_leader", eligible=lambda g: [] if g.allows_unclean else g.eligible),
        "but not needed",
    ),
    ("09.1", changed("expels_in_ms", silence_ms=lambda g: g.silence_ms - 2_000), "too late"),
    ("12.1", lambda end, *_: end, "may still be aborted"),
    ("12.1", lambda end, _, firsts: max(firsts, default=end), "may still be aborted"),
    ("12.1", lambda end, start, firsts: start if firsts else end, "cannot read offset 0"),
    ("12.1", lambda end, _, firsts: min(firsts, default=end), "not at the log start"),
]


@pytest.mark.slow
@pytest.mark.sample(where=lambda exercise: exercise == "06.1")
@pytest.mark.parametrize("exercise", RULES)
def test_right_rules_pass_however_they_are_written(exercise):
    for rule in getattr(RuleSet, RULES[exercise].name), RIGHT[exercise]:
        verdict = check(exercise, rule=rule)
        assert verdict.is_accepted, verdict
    assert exercise in progress.done().exercises


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize(("exercise", "rule", "words"), WRONG)
def test_a_typical_mistake_gets_its_story(exercise, rule, words):
    verdict = check(exercise, rule=rule)
    assert not verdict.is_accepted and verdict.draw and words in verdict.why, verdict
    assert f"The call that did it: {RULES[exercise].name}(" in verdict.why


VIEWS = {"06.1": "Replication", "07.1": "Election", "08.3": "Failover"}


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize(("exercise", "rule"), [it[:2] for it in WRONG if it[0] in VIEWS])
def test_a_harm_to_a_cluster_is_drawn_with_the_view_of_its_chapter(exercise, rule):
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture's sentence")
    verdict, view = check(exercise, rule=rule).outputs()
    assert type(view).__name__ == VIEWS[exercise] and not view.missing
    if re.match(r"order .* is gone", verdict.why):
        assert " lost: " in view.text()


@pytest.mark.slow
def test_a_verdict_names_the_wrong_call_and_not_a_harmless_one():
    why = check("07.1", rule=lambda _, its, own, *__: its >= own).why
    assert re.search(r"candidate=(\d), .*voted_for=(?!\1)\d.*\) returned True\.$", why), why

    def late(silence_ms, timeout_ms, is_waiting):  # each of its answers differs from ours
        return 1 if is_waiting else 0 if silence_ms > timeout_ms / 2 else 250

    assert check("09.1", rule=late).why.endswith("is_waiting=False) returned 0.")


def spins(*_):
    while True:
        with suppress(Exception):
            pass


@pytest.mark.slow
@pytest.mark.parametrize("loop", ["while True: pass", "while True:\n        given = 1"])
def test_an_endless_loop_gets_a_verdict(loop, monkeypatch):
    monkeypatch.setattr(loop_limit, "MAX_STEPS", 1_000)
    cell = {}
    exec(f"def mine(*given):\n    {loop}", cell)
    assert "called as answers_fetch(size_bytes=0" in check("05.1", rule=cell["mine"]).why
    assert "endless loop in mine, near line" in check("00.2", cell["mine"]).why
    assert "endless loop in spins" in check("00.2", spins).why


@pytest.mark.parametrize("steps", range(2_000, 2_012))
def test_a_bare_except_does_not_hide_an_endless_loop(steps, monkeypatch):
    monkeypatch.setattr(loop_limit, "MAX_STEPS", steps)
    cell = {}
    exec("def mine(_):\n  for n in range(9_999):\n    try: 1 / (n - n)\n    except: pass", cell)
    assert re.search(r"endless loop in mine, near line \d", check("00.2", cell["mine"]).why)
    assert sys.exception() is None, "every later traceback would show it"


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        (lambda *_: 1 / 0, "raised ZeroDivisionError"),
        (lambda *_: object(), "but must return"),
        (lambda one: one, "does not fit"),
        (7, "pass the function itself"),
    ],
)
@pytest.mark.parametrize("exercise", RULES)
def test_a_rule_that_cannot_be_carried_out_is_explained(exercise, rule, words):
    verdict = check(exercise, rule=rule)
    assert not verdict.is_accepted and words in verdict.why and RULES[exercise].name in verdict.why


@pytest.mark.release
@pytest.mark.slow
def test_a_rule_that_makes_the_cluster_spin_is_told_so():
    assert "makes the cluster spin" in check("09.1", rule=lambda *_: 0.001).why


@pytest.mark.slow
@pytest.mark.parametrize("timeout_ms", [0, 100])
def test_an_answer_that_never_returns_gets_a_verdict(timeout_ms, monkeypatch):
    def poll_forever(consumer):
        while True:
            with suppress(Exception):
                consumer.poll(timeout_ms=timeout_ms)

    monkeypatch.setattr(exercises, "MAX_EVENTS", 2_000)
    assert "still running after 2,000 events" in check("00.2", poll_forever).why
    assert "still running" in check("11.3", lambda sim: sim.cluster(3) and sim.run(1e9)).why
    sim = Simulator()  # the limit has ended with the check
    sim.arrivals(1, int)
    sim.run(3_000)


def test_other_exercises_take_no_rule():
    assert "takes no rule" in check("00.1", rule=print).why
