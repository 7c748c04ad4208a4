"""Election: each sentence, arrow and number is in the trace."""

import random
import re
from functools import cache, partial, wraps
from inspect import signature
from itertools import cycle
from typing import NamedTuple

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")


import minikafka as mk
from minikafka import tiny
from minikafka.node import Request, Response
from minikafka.rules.raft import grants_pre_vote, grants_vote
from minikafka.simulator.replay.stories import play
from minikafka.viz import Election, Theatre
from minikafka.viz.kit.trace_index import exchange_of
from minikafka.viz.render.javascript import run, still
from minikafka.viz.views.election.widget import three_nodes
from minikafka.wire.messages.fetch import FetchResponse
from minikafka.wire.messages.vote import VoteResponse
from tests.networks import DISTANT

from ..opened import ADVANCE, STOP_CLOCK
from .frames import frames_of
from .helpers import click, says, steps_of
from .helpers import show as show

either_kafka = pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])


@pytest.mark.slow
def test_the_steps_of_an_election_label_every_arrow_and_never_invent_a_majority():
    for acts in (["3 s: kill node-3"], ["3 s: kill node-1", "4 s: kill node-2"]):
        view = Election(acts=acts)
        steps = run("election", "electionOf", **view._shown)["steps"]
        assert all(arrow["words"] for step in steps for arrow in step["arrows"])
        roles = [event.what["role"] for event in view.sim.trace.of("quorum_role")]
        assert sum(", a majority" in step["sentence"] for step in steps) == roles.count("Leader")


@pytest.mark.slow
def test_each_crash_and_restart_has_its_step_and_a_true_sentence():
    kills = ["4.2 s: kill node-1", "4.3 s: kill node-2", "4.4 s: kill node-3"]
    view = Election(acts=["3 s: kill node-1", "3.001 s: restart node-1", *kills])
    steps = run("election", "electionOf", **view._shown)["steps"]
    said = {step["ms"]: step["sentence"] for step in steps}
    assert said[4_201].endswith("The leader still has a majority.")  # also a quiet moment
    assert said[4_301].endswith("One node of three is not a majority.")
    assert said[4_401].endswith("No node is left.")


@pytest.fixture
def distant(monkeypatch):
    """The built-in story with nodes so far apart that their timers differ visibly."""
    monkeypatch.setattr("minikafka.viz.views.election.widget.play", partial(play, network=DISTANT))


@pytest.mark.slow
def test_a_refused_fetch_does_not_reset_a_timer(distant):
    """Node 1 last hears from the leader at 2.98 s. Node 2 refuses its fetches after that."""
    assert "timer: 0.4 s left" in Election(seed=1, at_ms=4_600).svg()


@pytest.mark.slow
def test_a_reader_kills_two_leaders_and_restarts_one(show):
    view = Election()
    page = show(view)
    page.evaluate(STOP_CLOCK)
    page.locator(".mk-picture").get_by_text("node 3").click()
    says(page, "Node 3 is killed")
    finish_motion(page)
    says(page, "Node 1 has won")
    click(page, "continue")
    finish_motion(page)
    says(page, "Node 1 is the leader")
    page.get_by_role("button", name="kill the leader").press("Enter")
    says(page, "Node 1 is killed")
    finish_motion(page)
    says(page, "No answer arrives")
    click(page, "restart node 1")
    says(page, "Node 1 has restarted")
    assert [act[-2:] for act in view.acts] == ["k3", "k1", "m1"]


def finish_motion(page):
    page.evaluate("clockMs += 10_000")
    page.evaluate(ADVANCE, 200)


@pytest.mark.slow
@pytest.mark.parametrize("kafka", [None, tiny], ids=["engine", "tiny"])
@pytest.mark.parametrize("motion", ["no-preference", "reduce"])
def test_a_kill_plays_on_until_there_is_a_leader_or_no_majority(show, kafka, motion):
    page = show(Election(kafka=kafka))
    page.emulate_media(reduced_motion=motion)
    page.evaluate(STOP_CLOCK)
    for outcome in ("has won term", "No answer arrives"):
        click(page, "kill the leader")
        says(page, outcome if motion == "reduce" else "is killed")
        for _ in range(10):
            finish_motion(page)
        says(page, outcome)
        assert page.locator(".mk-first").get_attribute("data-progress") == "1"
    click(page, "back")
    click(page, "back")
    finish_motion(page)
    says(page, "One node of three is not a majority")


@pytest.mark.slow
def test_a_refusal_has_the_reason_of_the_rules_call():
    """Node 2 is a follower with a running timer, but of a leader that died long ago."""
    view = Election(acts=["3 s: kill node-3", "6.3 s: kill node-1", "16 s: restart node-3"])
    steps = run("election", "electionOf", **view._shown)["steps"]
    said = next(step["sentence"] for step in steps if step["ms"] > 16_001 and step["arrows"])
    assert said == "Node 2 says no to node 3: its own log is ahead."


@pytest.mark.slow
def test_a_win_lists_the_rounds_that_led_to_it():
    roles = Election().sim.trace.of("quorum_role")
    won = [each for each in roles if each.what["role"] == "Leader"][1]
    picture = Election(at_ms=won.time // 1000 + 100).svg()
    assert re.findall(r">(\d\. .*?|node \d (?:said|would) .*?)<", picture) == [
        "1. the timer of node 2 ran out",
        "node 1 said no: “my timer still runs”",
        "2. the timer of node 1 ran out",
        "node 2 would vote for it",
        "3. node 1 got 2 of 3 votes, a majority",
    ]


@pytest.mark.slow
def test_a_tiny_leader_that_restarts_is_not_drawn_as_the_leader():
    roles = Election(kafka=tiny).sim.trace.of("quorum_role")
    leader = next(each.what["leader"] for each in roles if each.what["role"] == "Leader")
    acts = [f"3 s: kill node-{leader}", f"3.1 s: restart node-{leader}"]
    view = Election(kafka=tiny, acts=acts, at_ms=3_101)
    assert view.text() == f"Node {leader} has restarted. It remembers its term, 1."
    assert ">leader<" not in view.svg()


class Decision(NamedTuple):
    time: int
    node: str
    rule: str
    given: tuple
    result: bool


def decisions_in(view):
    """The calls of the rules for votes in the built-in story's run."""
    return _decisions(view._kafka, view._seed, view._acts)


@cache
def _decisions(kafka, seed, acts):
    decisions, traces = [], []

    def watched(rule):
        @wraps(rule)
        def call(*given, **named):
            (trace,) = traces
            given = signature(rule).bind(*given, **named).args
            node = trace.events[trace.cause].node
            decisions.append(Decision(trace.now, node, rule.__name__, given, rule(*given)))
            return decisions[-1].result

        return call

    def story(sim):
        traces.append(sim.trace)
        three_nodes(sim, kafka, acts)

    rules = {rule.__name__: watched(rule) for rule in (grants_vote, grants_pre_vote)}
    play(story, seed, acts, rules=rules)
    return decisions


class Facts:
    """What the trace and the rules' calls say at one step of an election."""

    def __init__(self, view, time):
        self.time = time
        # A round's step is 1 µs before the answer that ends it, while the node has its role.
        self.events = [each for each in view.sim.trace if each.time <= time + 1]
        self.calls = [each for each in decisions_in(view) if each.time <= time]
        self.alive, self.roles, self.earlier = set(), {}, {}
        for each in [each for each in self.events if each.time <= time]:
            node = each.node.removeprefix("broker-")
            if each.kind == "killed":
                self.alive.discard(node)
            elif each.kind == "started":
                self.alive.add(node)
                term = self.roles.get(node, ("", 0))[1]
                self.roles[node] = "", term, each.time
            elif each.kind == "quorum_role":
                role = each.what["role"], each.what["epoch"]
                if role != self.roles[node][:2]:
                    self.earlier[node] = self.roles[node][0]
                    self.roles[node] = *role, each.time

    def has(self, node, role, term=None):
        own_role, own_term, _ = self.roles[node]
        return node in self.alive and own_role == role and term in (None, str(own_term))

    def responses(self, kind, receiver, since):
        """The delivery of the last response from each node."""
        delivered = [each for each in self.events if each.kind == "delivered" and each.time > since]
        return {
            each.what.channel.server.partition(":")[0][-1]: each
            for each in delivered
            if each.node == f"broker-{receiver}"
            and isinstance(each.what, Response)
            and isinstance(each.what.body, kind)
        }

    def asked_at(self, answer):
        """A late answer to a pre-vote is no vote."""
        sent = (each for each in self.events if each.kind == "sent")
        return next(it.time for it in sent if exchange_of(it.what) == exchange_of(answer.what))

    def votes(self, asker, granted):
        answers = self.responses(VoteResponse, asker, self.roles[asker][2])
        parts = {
            node: each.what.body.topics[0].partitions[0]
            for node, each in answers.items()
            if each.what.body.topics and self.asked_at(each) >= self.roles[asker][2]
        }
        return {node for node, part in parts.items() if part.vote_granted == granted}

    def is_reason(self, asker, voter, why):
        answer = self.responses(VoteResponse, asker, self.roles[asker][2])[voter]
        place = self.events[answer.cause].time, f"broker-{voter}"
        calls = [each for each in self.calls if (each.time, each.node) == place]
        if not calls:
            return (
                why
                == f"it is already in term {answer.what.body.topics[0].partitions[0].leader_epoch}"
            )
        if calls[-1].rule == "grants_pre_vote":
            candidate_log, own_log, hears_leader = calls[-1].given
            if why in ("it is the leader", "its own timer still runs"):
                return hears_leader
        else:
            _, candidate_log, own_log, voted_for, knows_leader = calls[-1].given
            if voted_for is not None:
                chosen = "itself" if str(voted_for) == voter else f"node {voted_for}"
                return why == f"it has voted for {chosen}"
            if knows_leader:
                return why == "it knows the leader of this term"
        return candidate_log < own_log and why == "its own log is ahead"

    def has_announced(self, leader):
        sent = [
            each
            for each in self.events
            if each.kind == "sent" and each.time >= self.roles[leader][2]
        ]
        return any(
            isinstance(each.what, Request) and "BeginQuorum" in type(each.what.body).__name__
            for each in sent
        )

    def fetches(self, follower, leader):
        return leader in self.responses(FetchResponse, follower, self.time - 700_000)


def ids(words):
    return {*re.findall(r"\d", words)}


# Each sentence, and its test. `who` is the first node that the step names.
CLAIMS = {
    r"Node \d is the leader": lambda f, who: f.has(who, "Leader"),
    r"Each answer resets a follower’s timer": lambda f, who: any(
        f.has(each, "Follower") and f.fetches(each, who) for each in f.alive
    ),
    r"The timer of node \d has run out, so it asks .*": lambda f, who: (
        f.has(who, "Prospective") and f.earlier[who] == "Follower"
    ),
    r"Node \d has (?:no leader|not won), so it asks .*": lambda f, who: f.has(who, "Prospective"),
    r"(.*) would vote for node (\d)": lambda f, who, nodes, asker: (
        ids(nodes) == f.votes(asker, True)
    ),
    r"Node \d says no to node (\d): (.*)": lambda f, who, asker, why: (
        who in f.votes(asker, False) and f.is_reason(asker, who, why)
    ),
    r"No answer arrives at node \d": lambda f, who: not f.votes(who, True) | f.votes(who, False),
    r"Node \d starts term (\d+), and has (\d) of 3 votes, .*": lambda f, who, term, count: (
        f.has(who, "Candidate", term) and int(count) == 1 + len(f.votes(who, True))
    ),
    r"Node \d has won term (\d+)(, and says so)?": lambda f, who, term, says: (
        f.has(who, "Leader", term) and (not says or f.has_announced(who))
    ),
    r"Node (\d) still thinks that it leads": lambda f, who, node: f.has(node, "Leader"),
    r"Node \d has not heard from a majority, .*": lambda f, who: f.has(who, "Resigned"),
    r"Node \d has restarted": lambda f, who: who in f.alive,
    r"It remembers its term, (\d+)": lambda f, who, term: f.roles[who][1] == int(term),
    r"Node \d is killed": lambda f, who: who not in f.alive,
    r"Node (\d) is back, and follows it in term (\d+)": lambda f, who, node, term: (
        f.has(node, "Follower", term) and f.fetches(node, who)
    ),
    r"The story ends here": lambda f, who: f.time > 21_000_000,
    r"It answers no more fetches": lambda f, who: f.roles[who][0] == "Leader",
    r"The leader still has a majority": lambda f, who: (
        len(f.alive) == 2 and any(f.has(each, "Leader") for each in f.alive)
    ),
    r"No leader has a majority": lambda f, who: not any(f.has(each, "Leader") for each in f.alive),
    r"One node of three is not a majority": lambda f, who: len(f.alive) == 1,
    r"No node is left": lambda f, who: not f.alive,
}


@pytest.mark.sample(where=lambda seed: seed == 2, every=2)
@pytest.mark.slow
@either_kafka
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_random_clicks(kafka, seed):
    view, draw = Election(kafka=kafka), random.Random(seed)
    for _ in range(30):
        election = run("election", "electionOf", **view._shown)
        step, later = election["step"], election["steps"][election["at"] + 1 :]
        facts = Facts(view, step["time"])
        who = re.search(r"ode (\d)", step["sentence"])[1]
        for sentence in view.text().removesuffix(".").split(". "):
            ((found, is_true),) = [
                (found, test)
                for claim, test in CLAIMS.items()
                if (found := re.fullmatch(claim, sentence))
            ]
            assert is_true(facts, who, *found.groups()), (view, sentence)
        silent = [it["to"][-1] for it in step["arrows"] if it["words"] == ["no answer"]]
        assert facts.alive.isdisjoint(silent)
        labels = [shape.text for shape in still("election", width=810, **view._shown).shapes]
        terms = [f"term {facts.roles[node][1]}" for node in sorted(facts.alive)]
        assert [each for each in labels if re.fullmatch(r"term \d+", each)] == terms
        assert labels.count("killed") == 3 - len(facts.alive)
        assert labels.count("leader") == sum(facts.has(node, "Leader") for node in "123")
        if later and draw.random() < 0.75:
            view.at_ms = later[0]["ms"]
        else:
            node = draw.choice([*"123", *sorted({*"123"} - facts.alive) * 2])
            view.act(f"{step['ms'] + 1}{'k' if node in facts.alive else 'm'}{node}")
            view.at_ms = step["ms"] + 2


@pytest.mark.slow
def test_a_split_vote_and_a_leader_that_is_cut_off(distant):
    acts = [
        "3 s: align the election timers",
        "4 s: kill node-1",
        "10 s: spread the election timers",
    ]
    split = Election(acts=acts, seed=7, at_ms=7_100)
    assert repr(split) == "Election(seed=7, acts=['3000a', '4000k1', '10000t'], at_ms=7100)"
    assert {"1 of 3 votes", "no: I have voted"} <= {*steps_of(split)[-1]["labels"]}
    assert "Nobody won term 2. Node 2 won term 3" in Election(split.sim).text()
    alone = Election(acts=["3.5 s: isolate node-1"], seed=7, at_ms=6_000)
    for view in alone, Election(alone.sim, until_ms=6_000):
        assert "Node 1 still thinks that it leads." in view.text()
        assert "old leader" in steps_of(view)[-1]["labels"]
    assert "Node 1 no longer leads." in Election(alone.sim).text()


@pytest.mark.slow
def test_without_a_kernel_a_click_shows_the_first_crash_and_replay_tells_it(show):
    page = show(Election(), is_live=False)
    page.evaluate(STOP_CLOCK)
    click(page, "kill the leader")
    page.evaluate(ADVANCE, 4_000)
    says(page, "Node 3 is killed")
    page.evaluate(ADVANCE, 3_200)
    assert page.inner_text(".mk-now").startswith("Node 1 has won")
    click(page, "replay")
    page.evaluate(ADVANCE, 6_000)
    says(page, "Node 2’s timer runs out")
    for _ in range(3):
        finish_motion(page)
    says(page, "Node 1 has won")
    click(page, "kill the leader")
    says(page, "This is a recording")


@pytest.mark.release
@either_kafka
def test_each_restarted_node_follows_until_the_story_ends_and_starts_again(show, kafka):
    view = Election(kafka=kafka)
    page = show(view)
    page.emulate_media(reduced_motion="reduce")
    first_acts, opening = view.acts, page.inner_text(".mk-now")
    for name, outcome in cycle(
        [("kill the leader", "has won"), ("restart", "is back, and follows")]
    ):
        click(page, name)
        says(page, re.compile(f"{outcome}|The story ends here"))
        if "The story ends here" in page.inner_text(".mk-now"):
            break
    assert len(view.acts) >= 8
    click(page, "start again")
    says(page, opening)
    click(page, "kill the leader")
    says(page, "has won term 2")
    assert view.acts == first_acts


def timeouts_in(steps):
    """The time and the node of each timeout that these steps of a film tell."""
    told = [each for step in steps for each in step["goal"]["steps"]]
    return [(each["time"], each["name"]) for each in told if "cause" in each]


@pytest.mark.slow
def test_a_round_that_another_node_overtakes_has_no_false_silence(distant):
    """Node 3 times out first, but node 2 becomes a candidate before its answer arrives."""
    steps = steps_of(Election(acts=["3.5 s: isolate node-1"], seed=7, at_ms=6_000))
    assert [name for _, name in timeouts_in(steps)] == ["broker-3", "broker-2"]
    arrows = [arrow for step in steps for arrow in step["goal"]["arrows"]]
    assert {it["to"] for it in arrows if it["words"] == ["no answer"]} == {"broker-1"}


@pytest.mark.slow
def test_a_healthy_node_is_not_silent_after_all_have_restarted(distant):
    """Kill nodes 3, 1 and 2, restart all, and kill the leader."""
    acts = ["3000k3", "5147k1", "7160k2", "7162m1", "8185m2", "10343m3", "10345k2"]
    view = Election(acts=acts, seed=1, at_ms=12_600)
    steps = [it for it in steps_of(view) if it["time"] > 10_345_000]
    arrows = [arrow for step in steps for arrow in step["goal"]["arrows"]]
    assert {it["to"] for it in arrows if it["words"] == ["no answer"]} == {"broker-2"}
    asks = [it for it in view.sim.trace.of("quorum_role") if it.what["role"] == "Prospective"]
    assert timeouts_in(steps) == [(it.time, it.node) for it in asks[-2:]]
    assert [it.node for it in asks[-2:]] == ["broker-1", "broker-3"]


def wins(sim):
    return [each for each in sim.trace.of("quorum_role") if each.what["role"] == "Leader"]


@pytest.mark.parametrize("is_fast", [True, False])
def test_a_timer_runs_out_only_without_fast_failover(is_fast):
    sim = mk.Simulator(seed=3)
    hosts = sim.cluster(3, fast_failover_enable=is_fast)
    assert "won term 1" in Election(sim).text()
    next(each for each in hosts if each.name == wins(sim)[0].node).kill()
    sim.run(8_000)
    said = Election(sim).text()
    assert ("did not wait for its timer" in said) == is_fast
    assert any("timer runs out" in it["sentence"] for it in steps_of(Election(sim))) != is_fast
    assert "won term 1" in Election(sim, until_ms=wins(sim)[0].time / 1_000 + 1).text()
    assert "no election in this span" in Election(sim, since_ms=9_000).text()


@pytest.mark.slow
def test_a_long_election_keeps_its_split_vote_and_ends_as_the_run_does():
    sim = mk.Simulator(seed=3)
    hosts = sim.cluster(1, controllers=5)
    sim.admin().describe_quorum()
    for name in sorted({each.name for each in hosts} - {"controller-5"}):
        sim.cut("controller-5", name)
    sim.run(6_000)
    sim.heal()
    sim.run(3_000)
    *steps, last = steps_of(view := Election(sim))
    verbs = ["cut off", "Each starts term 2", "stops leading", "votes, a majority", "reconnected"]
    assert re.findall("|".join(verbs), " ".join(it["sentence"] for it in steps)) == verbs
    assert last["sentence"].endswith("6 s after the fault, node 5 was reconnected.")
    assert (last["labels"].count("leader"), last["labels"].count("term 3")) == (1, 5)
    assert "3. term 2: 4 candidates, no winner" in last["labels"] and "election" not in view.note


@pytest.mark.slow
def test_a_majority_is_missed_only_after_the_second_death():
    sim = mk.Simulator(seed=1)
    for host in sim.cluster(3)[:2]:
        host.kill()
    sim.run(9_000)
    deaths = [it["sentence"] for it in steps_of(Election(sim)) if "is killed" in it["sentence"]]
    (said,) = deaths
    assert re.fullmatch(r"(Node \d is killed. ){2}One node of three is not a majority.", said)


def test_it_says_what_is_missing_and_refuses_what_makes_no_sense():
    sim = mk.Simulator()
    sim.broker()
    assert "sim.cluster(brokers=3, controllers=3)" in Election(sim).text()
    with pytest.raises(TypeError, match="one leader for the whole cluster"):
        Election(sim, topic="orders")
    with pytest.raises(TypeError, match="seed= changes the built-in story"):
        Election(sim, seed=2)


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_a_random_run(seed):
    draw = random.Random(seed)
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=draw.choice([200, 20_000])))
    count = draw.choice([2, 3, 3, 4, 5, 5])
    if seed % 3 == 0:
        voters = tiny.cluster(sim, count)
    else:
        voters = sim.cluster(1, controllers=count, fast_failover_enable=seed % 3 == 1)[1:]
    for _ in range(draw.randint(0, 4)):
        leader = next(each for each in voters if each.name == wins(sim)[-1].node)
        host = draw.choice([leader, leader, draw.choice(voters)])
        fault = draw.choice(["kill", "crash", "close", "pause", "cut"]) if host.alive else "restart"
        for other in voters:
            if fault == "cut" and other is not host:
                sim.cut(host.name, other.name)
        if fault != "cut":
            getattr(host, fault)()
        sim.run(draw.choice([0, 300, 6_000, 6_000]))
    view = Election(sim)
    steps_of(view, 370)
    *steps, last = steps_of(view)
    assert len(frames_of(view, every_ms=1_000)) <= 31
    winner = wins(sim)[-1]
    if found := re.search(r"Node (\d) (?:won|still leads, in) term (\d+)", last["sentence"]):
        assert found.groups() == (winner.node[-1], str(winner.what["epoch"]))
    if found := re.search(r"with (\d) of (\d) votes", last["sentence"]):
        assert count / 2 < int(found[1]) <= int(found[2]) == count
    if found := re.search(r"Nobody won terms? (\d+)(?: to (\d+))?", last["sentence"]):
        *_, before, won = 0, *(each.what["epoch"] for each in wins(sim))
        assert (int(found[1]), int(found[2] or found[1])) == (before + 1, won - 1)
    roles = {each.node: each.what["role"] for each in sim.trace.of("quorum_role")}
    assert last["labels"].count("leader") <= [*roles.values()].count("Leader")
    asks = [
        (it.time, it.node) for it in sim.trace.of("quorum_role") if it.what["role"] == "Prospective"
    ]
    told = timeouts_in(steps)
    assert {*told} <= {*asks} and told == sorted(told)
    answers = [
        it
        for it in sim.trace.of("delivered")
        if isinstance(getattr(it.what, "body", None), VoteResponse)
    ]
    for arrow in [it for step in steps for it in step["goal"]["arrows"] if it["idea"] == "edge"]:
        for answer in answers:
            sent = sim.trace.events[answer.cause]
            is_soon = arrow["sent"] < sent.time and answer.time < arrow["arrived"] + 1_000_000
            assert not (is_soon and (answer.node, sent.node) == (arrow["from"], arrow["to"]))


def leader_and_others(sim, nodes):
    name = [it.node for it in sim.trace.of("quorum_role") if it.what["role"] == "Leader"][-1]
    return sorted(nodes, key=lambda host: host.name != name)


def test_a_later_short_fault_of_another_node_is_not_the_end_of_the_fault():
    sim = mk.Simulator(seed=4)
    nodes = sim.cluster(3)
    old, *others = leader_and_others(sim, nodes)
    old.kill()
    sim.run(5_000)
    old.restart()
    sim.run(5_000)
    before = Election(sim).text()
    _, follower = leader_and_others(sim, others)
    follower.pause()
    sim.run(100)
    follower.resume()
    sim.run(1_000)
    assert "5 s after the fault" in before and Election(sim).text() == before


def test_a_node_that_died_in_an_earlier_election_is_named():
    sim = mk.Simulator(seed=4)
    nodes = sim.cluster(3)
    first, *_ = leader_and_others(sim, nodes)
    for _ in range(2):
        leader_and_others(sim, nodes)[0].kill()
        sim.run(5_000)
    assert Election(sim).text().startswith(f"Node {first.name[-1]} was already dead.")


def test_the_timers_have_the_length_that_the_run_has_set():
    sim = mk.Simulator(seed=3)
    nodes = sim.cluster(3, controller_quorum_fetch_timeout_ms=1_200)
    nodes[sim.admin().describe_quorum().leader - 1].kill()
    sim.run(6_000)
    view = Election(sim)
    assert view.settings.endswith("= 1.2 s") and view.quorum["fetch_timeout_us"] == 1_200_000


@pytest.mark.slow
def test_several_elections_are_counted_and_each_leader_has_its_place_in_time():
    sim = mk.Simulator(seed=1)
    hosts = {host.name: host for host in sim.cluster(3)}

    def wins():
        return [each for each in sim.trace.of("quorum_role") if each.what["role"] == "Leader"]

    for _ in range(3):
        leader = hosts[wins()[-1].node]
        leader.kill()
        sim.run(6_000)
        leader.restart()
        sim.run(3_000)
    view = Election(sim)
    assert "3 elections were won after the first" in view.text()
    ends = [each.time for each in sim.trace.of("killed")] + [sim.now]
    reigns = [(win.time, end, win.node) for win, end in zip(wins(), ends, strict=True)]
    assert view.quorum["reigns"] == reigns
    assert "led by" in steps_of(view, 300)[-1]["labels"]


@pytest.mark.slow
def test_a_lost_majority_names_every_dead_node_and_counts_the_missing_votes():
    sim = mk.Simulator(seed=1)
    for host in sim.cluster(1, controllers=5)[-3:]:
        host.kill()
        sim.run(4_000)
    view = Election(sim)
    assert view.text().startswith("Nodes 4, 5 and 6 were killed.")
    for width in 300, 810:
        first, *_, last = steps_of(view, width)
        assert "1 vote missing" in last["labels"] and "no majority" not in first["labels"]


@pytest.mark.slow
def test_the_picture_names_a_fault_that_has_healed():
    sim = mk.Simulator(seed=24)
    nodes = sim.cluster(brokers=3)
    leader = nodes.pop(sim.admin().describe_quorum().leader - 1)
    for other in nodes:
        sim.cut(leader.name, other.name)
    sim.run(8_000)
    sim.heal()
    sim.run(5_000)
    labels = steps_of(Election(sim))[-1]["labels"]
    assert f"1. the leader, node {leader.node_id}, was cut off" in labels


def distant_quorum(seed):
    """Three nodes that are 10 ms apart. Returns the simulator, the leader and the followers."""
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=10_000))
    nodes = sim.cluster(3)
    leader, *followers = leader_and_others(sim, nodes)
    sim.run(2_000)
    return sim, leader, followers


@pytest.mark.slow
@pytest.mark.parametrize("width", [264, 480, 720, 810])
def test_a_log_that_is_behind_is_drawn_at_every_width(width):
    sim, leader, (behind, _) = distant_quorum(seed=1)
    sim.isolate(behind)
    sim.admin().create_topics([mk.NewTopic("menu")])
    leader.kill()
    sim.call_later(2_500, sim.heal)
    sim.run(6_000)
    steps = steps_of(Election(sim), width)
    (refusal,) = [step for step in steps if "says no" in step["sentence"]]
    assert "behind" not in steps[0]["labels"] and refusal["labels"].count("behind") == 1
    assert "Node 1 was refused, because its log was behind." in steps[-1]["sentence"]
    assert ("node 2 said no: “your log is behind”" in steps[-1]["labels"]) == (width >= 720)


@pytest.mark.slow
def test_logs_that_agree_are_not_drawn():
    sim, leader, _ = distant_quorum(seed=3)
    leader.kill()
    sim.run(6_000)
    assert "log" not in str([step["labels"] for step in steps_of(Election(sim))])


@pytest.mark.slow
def test_each_candidate_shows_what_is_left_of_its_random_wait():
    sim, leader, _ = distant_quorum(seed=0)
    leader.kill()
    sim.run(2_000)
    labels, now = steps_of(Election(sim))[-1]["labels"], sim.now
    waits = [float(each) for each in re.findall(r"random wait: ([\d.]+) s left", str(labels))]
    assert len({*waits}) == labels.count("candidate") == labels.count("no: I have voted") == 2
    sim.run(2_000)
    first = next(each for each in sim.trace.of("quorum_role") if each.time > now)
    assert first.time - now == pytest.approx(min(waits) * 1e6, abs=50_000)


@pytest.mark.slow
def test_a_round_that_keeps_failing_is_told_once():
    sim, leader, (other, _) = distant_quorum(seed=3)
    leader.kill()
    other.kill()
    killed = sim.now
    sim.run(60_000)
    roles = [each.what["role"] for each in sim.trace.of("quorum_role") if each.time > killed]
    *_, first, others, _ = [step["sentence"] for step in steps_of(Election(sim))]
    assert first.endswith("asks for pre-votes, but no answer arrives.")
    assert others.endswith(f"{roles.count('Prospective') - 1} more times, in vain.")


@pytest.mark.slow
def test_a_step_after_a_pause_does_not_turn_the_clock_back(show):
    page = show(Election(), is_live=False)
    page.evaluate(STOP_CLOCK)

    def clock():
        return float(re.search(r"time: ([\d.]+)", page.locator(".mk-picture").text_content())[1])

    click(page, "kill the leader")
    page.evaluate(ADVANCE, 2_500)
    click(page, "pause")
    paused = clock()
    click(page, "step")
    assert 3.2 < paused <= clock()
    says(page, "Node 2’s timer runs out")


@pytest.mark.slow
def test_the_play_bar_stops_on_the_deciding_vote_without_a_kernel(show):
    page = show(Election(), is_live=False)
    page.emulate_media(reduced_motion="reduce")
    click(page, "kill the leader")
    says(page, "Node 1 has won")
    click(page, "back")
    says(page, "2 of 3 votes, a majority")
    assert {"candidate", "2 of 3 votes", "yes"} <= {*page.locator("svg text").all_text_contents()}
    page.get_by_role("slider", name="Time").press("Home")
    says(page, "Node 3 is the leader")
    for _ in range(2):
        click(page, "step")
    says(page, "Node 3 is killed")


@pytest.mark.slow
def test_continue_plays_the_acts_of_a_story(show):
    page = show(Election(acts=["3 s: isolate node-3"]), is_live=False)
    page.emulate_media(reduced_motion="reduce")
    click(page, "continue")
    says(page, "Node 3 still thinks that it leads")


@pytest.mark.slow
def test_a_bad_act_is_refused_and_changes_nothing():
    view = Election()
    sim = view.sim
    view.request = {"id": 1, "act": "4 s: kill node-7"}
    assert "the nodes are [1, 2, 3]" in view.response["error"]
    assert view.sim is sim and view.acts == ["3000k3"]
    with pytest.raises(ValueError, match="never changes your run"):
        Election(sim).act("4 s: kill node-1")
    with pytest.raises(ValueError, match="at_ms must be a number"):
        Election(at_ms=-1)


@pytest.mark.slow
def test_a_bare_trace_is_drawn_without_the_timeouts_that_it_lacks():
    sim = mk.Simulator(seed=7)
    brokers = sim.cluster(brokers=3, controller_quorum_fetch_timeout_ms=5_000)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[2, 1, 3]])])
    sim.producer().send("orders", b"tea").result()
    brokers[1].kill()
    sim.run(20_000)
    for view in "raft", "replicas":
        assert "timeout.ms" in Theatre(sim, view=view).svg()
        assert not re.search("timeout.ms|s left|NaN", Theatre(sim.trace, view=view).svg())
    brokers[0].kill()
    sim.run(20_000)
    assert Theatre(sim.trace).text() == Theatre(sim).text()
    assert "not a majority" in Theatre(sim.trace, view="raft").text()
