"""The theatre from Python: its runs, their ends, and its arguments."""

import random

import pytest

import minikafka as mk
from minikafka.lab import search
from minikafka.simulator.replay.stories import play
from minikafka.viz import Theatre, TwoTheatres
from minikafka.viz.twins import twins
from tests.viz.javascript import evaluated
from tests.viz.theatre.stories import shop, with_a_program


def brief(sim):
    shop(sim, "all")


def test_a_run_with_an_act_is_the_same_up_to_that_act():
    theatre = Theatre("failover")
    before = [event[:3] for event in theatre.sim.trace if event.time < 5e6]
    theatre.act("5 s: kill broker-3")
    assert [event[:3] for event in theatre.sim.trace if event.time < 5e6] == before
    assert repr(theatre) == "Theatre('failover', seed=7, acts=['5 s: kill broker-3'])"


@pytest.mark.parametrize(
    ("fault", "isr"),
    [
        ("kill broker-3", {1, 2}),
        ("power off broker-3", {1, 2}),
        ("pause broker-3", {1, 2}),
        ("isolate broker-3", {1, 2}),
        ("cut the link between broker-3 and broker-1", {2, 3}),
    ],
)
def test_a_fault_and_its_repair_at_the_very_end_play_out(fault, isr):
    def in_sync():
        asked = theatre.sim.cluster_hosts()[1].node.image.topics["orders"]
        return set(asked.partitions[0].isr)

    theatre = Theatre(brief)
    theatre.act(f"{theatre.sim.now // 1_000 + 1} ms: {fault}")
    assert in_sync() == isr and "The story’s own code ends at 6.4 s." in theatre.text()
    assert " waited " in theatre.text()  # and no longer waits
    theatre.act(f"{theatre.sim.now // 1_000 + 1} ms: repair broker-3")
    assert in_sync() == {1, 2, 3}


def at_the_end(theatre, words):
    theatre.act(f"{max(sim.now for sim in theatre._sims) // 1_000 + 1} ms: {words}")


def test_a_repair_follows_a_scheduled_call_that_has_blocked_and_raised():
    def story(sim):
        sim.broker()
        producer = sim.producer()
        sim.arrivals(0.002, lambda: producer.send("orders", b"tea"))
        sim.run(3_000)

    theatre = Theatre(story)
    at_the_end(theatre, "kill broker-1")
    assert "the story raised" in theatre.text()
    at_the_end(theatre, "restart broker-1")
    assert theatre.sim.records()[-2]["fate"] == "stored"


def test_the_run_outlasts_a_long_session():
    async def member(app):
        consumer = app.consumer(group_id="billing", session_timeout_ms=70_000)
        consumer.subscribe("orders")
        while True:
            await consumer.poll(500)

    def story(sim):
        sim.broker()
        sim.admin().create_topics([mk.NewTopic("orders", 2)])
        for name in "ab":
            sim.process(member, name)
        sim.run(10_000)

    text = Theatre(story, acts=["9 s: kill program a"]).text()
    assert "Nobody reads" not in text and "had not expired yet" in text


def test_an_act_reaches_the_shorter_of_two_runs():
    def story(sim, ms):
        sim.cluster(brokers=3)
        sim.run(ms)

    both = TwoTheatres(story, {"ms": 1_000}, {"ms": 3_000})
    at_the_end(both, "kill broker-3")
    assert [sim.cluster_hosts()[2].alive for sim in both._sims] == [False, False]


def test_the_election_is_that_of_the_cluster_which_the_menu_breaks():
    def story(sim):
        sim.cluster(brokers=3)
        sim.cluster(brokers=1, name="west")

    assert "won term 1 with 2 of 3 votes" in Theatre(story, view="raft").text()


def test_a_finding_without_acts_shows_the_exception():
    def story(sim):
        brief(sim)
        return {0: 0, 1: 1}[sim.seed]

    assert "the story raised KeyError: 2" in search(story, seeds=4, workers=1).theatre().text()


def test_the_story_reacts_to_a_fault_and_a_note_names_its_exception():
    def impatient(sim):
        sim.broker()
        producer = sim.producer(delivery_timeout_ms=31_000)
        for _ in range(3):
            producer.send("orders", b"tea").result()
            sim.run(1_000)

    text = Theatre(impatient, acts=["1.5 s: pause broker-1"]).text()
    assert "the story raised " in text and "TIMED_OUT" in text


def test_a_story_that_an_act_makes_endless_is_stopped():
    def hopeful(sim):
        broker = sim.broker()
        sim.run(1_000)
        while not broker.alive:
            sim.run(1_000)

    theatre = Theatre(hopeful, acts=["500 ms: kill broker-1"])
    assert "The story was still running after" in theatre.text()
    at_the_end(theatre, "restart broker-1")
    assert "still running" not in theatre.text()


def test_a_story_raises_its_own_bug():
    with pytest.raises(ZeroDivisionError):
        Theatre(lambda sim: 1 / 0, acts=["0 s: kill broker-1"])


def test_a_note_names_a_program_that_has_failed():
    async def fragile(app):
        await app.sleep(500)
        raise KeyError("price")

    def story(sim):
        sim.broker()
        sim.process(fragile, "billing")
        sim.run(1_000)

    assert "billing failed with KeyError('price')." in Theatre(story).text()


@pytest.mark.parametrize(
    ("act", "why"),
    [
        ("5 s: kill broker-9", "the nodes are"),
        ("7 s: kill broker-3", "already down"),
        ("99 s: kill broker-1", "too late"),
        ("6 s: drop message 9999999", "not in flight"),
    ],
)
def test_an_impossible_act_changes_nothing(act, why):
    theatre = Theatre(brief, acts=["5 s: kill broker-3"])
    sim = theatre.sim
    with pytest.raises(ValueError, match=why):
        theatre.act(act)
    assert theatre.sim is sim and theatre.acts == ["5 s: kill broker-3"]
    theatre.request = {"id": 1, "acts": [*theatre.acts, act]}
    assert why in theatre.response["error"] and theatre.sim is sim


@pytest.mark.parametrize(
    ("arguments", "error", "words"),
    [
        ({"story": "failover.7.5060.5000k3"}, ValueError, "no story"),
        ({"story": 7}, TypeError, "needs a story"),
        ({"view": "logs"}, ValueError, "view must be one of"),
        ({"at_ms": -1}, ValueError, "at_ms must be"),
        ({"partitions": ["orders-9"]}, ValueError, "partitions must be"),
        ({"story": mk.Simulator(), "network": "one rack"}, TypeError, "keeps its network"),
        ({"story": mk.Simulator(), "acts": ["1 s: kill broker-1"]}, ValueError, "that story"),
    ],
)
def test_a_wrong_argument_is_named(arguments, error, words):
    with pytest.raises(error, match=words):
        Theatre(**{"story": "failover"} | arguments)


@pytest.mark.parametrize(
    ("view", "words"),
    [
        *[(view, "Broker 3 is down, but") for view in ("auto", "plain", "brokers")],
        ("replicas", "Broker 3 was killed, and broker 1 took over"),
        ("raft", "node 3 was killed"),
    ],
)
def test_each_name_of_a_view(view, words):
    theatre = Theatre("failover", acts=["5 s: kill broker-3"], view=view)
    assert words in theatre.text() and "<svg" in theatre.svg()
    assert theatre.svg().count("(Kafka: 30 s)") <= 1


def test_partitions_and_at_ms_choose_the_picture():
    theatre = Theatre("failover", acts=["5 s: kill broker-3"], partitions=["orders-1"], at_ms=5_000)
    assert theatre.text().startswith("Broker 3 is killed.")
    earlier = Theatre("failover", acts=theatre.acts, at_ms=4_990)
    assert "killed" not in earlier.svg()
    assert "partition 1" in theatre.svg() and "partition 0" not in theatre.svg()


@pytest.mark.parametrize("view", ["brokers", "raft", "replicas"])
def test_a_finished_run_and_its_trace_are_replayed(view):
    sim = play(lambda sim: (brief(sim), sim.run(15_000)), 7, ["5 s: kill broker-3"])
    for finished in sim, sim.trace:
        theatre = Theatre(finished, view=view)
        assert "3 was killed" in theatre.text() or "Broker 3 is down" in theatre.text()
        assert theatre.price.leaderless_s > 5
    assert Theatre(sim).sim is sim


def test_the_theatre_of_a_finding_is_the_run_that_was_found():
    def story(sim, acks):
        shop(sim, acks)
        sim.run(20_000)

    found = search(story, {"acks": 1}, seeds=20)
    theatre = found.theatre()
    assert theatre.sim.now == found.trial.play()[0].now and theatre.price.lost
    assert theatre.call.startswith("Theatre(lambda sim: story(sim, acks=1), seed=")


def test_two_theatres_have_the_prices_of_twins():
    def story(sim, acks):
        shop(sim, acks)
        sim.run(60_000)

    arguments = story, {"acks": 1}, {"acks": "all"}
    acts = ["4 s: isolate broker-3"]
    both, many = TwoTheatres(*arguments, acts=acts), twins(*arguments, acts=acts, seeds=[7])
    assert both.prices == (*many.a.runs, *many.b.runs)
    assert repr(both).startswith(f"TwoTheatres(A (acks = 1): {many.a.lost[0]} of ")
    assert [*TwoTheatres(*arguments, quorum=False).runs["sides"][0]["views"]] == [
        "brokers",
        "replicas",
    ]
    with pytest.raises(ValueError, match="only one of the runs"):
        both.act("3 s: drop message 500")


CLICK = """({ traits, view, at, choice }) => {
  const state = stateOf({ ...traits, view });
  const film = state.missing ? { steps: [{}] } : DRAWING.filmOf(state);
  const [{ end_us, targets }] = traits.runs.sides;
  const last = film.steps.length - 1;
  for (let position = 0; position < last; position += 0.5)
    for (const width of [340, 840]) {
      const drawn = JSON.stringify(DRAWING.pictureOf(state, width, momentOf(film, position), film));
      if (/NaN|undefined/.test(drawn)) throw new Error(`${view} at ${position}: ${drawn}`);
    }
  const time = timeAt(film, Math.min(last, at * last), end_us, changesOf(traits.runs));
  const menu = new Targets(targets, time, false);
  const offers = menu.listBeside().flatMap(([key]) => menu.offersFor(key));
  return `${Math.floor(time / 1000) + 1} ms: ${offers[Math.floor(choice * offers.length)].words}`;
}"""


@pytest.mark.slow
@pytest.mark.search("seed", range(3))
@pytest.mark.parametrize("story", ["failover", "election", with_a_program])
def test_each_offer_at_any_frame_can_happen_and_be_drawn(story, seed):
    dice, theatre = random.Random(seed), Theatre(story, seed=seed)
    for _ in range(4):
        click = {"at": dice.uniform(0, 1.4), "choice": dice.random()}
        view = dice.choice(["brokers", "raft", "replicas"])
        theatre.act(evaluated("theatre", CLICK, traits=theatre._shown, view=view, **click))
        for theatre.view in "brokers", "raft", "replicas":
            assert "undefined" not in theatre.text() and "NaN" not in theatre.svg()
