"""The work that a search avoids must not change its results, or the program's own settings."""

import gc
import weakref

import pytest

import minikafka as mk
from minikafka.lab import museum, search, sweep
from minikafka.simulator.account.totals import Tally, total
from minikafka.simulator.replay.stories import play
from minikafka.support.garbage import YOUNG_OBJECTS


def alone(sim, after=id):
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("t")])
    till = sim.producer()
    sim.arrivals(0.02, lambda: till.send("t", b"tea"))
    sim.run(500)
    after(sim)


@pytest.fixture
def thresholds():
    before = gc.get_threshold()
    yield
    gc.set_threshold(*before)


@pytest.mark.slow
@pytest.mark.parametrize("name", [[*museum.EXHIBITS][index] for index in (0, 1, 3)])
def test_the_tally_agrees_with_the_table_of_records(name):
    exhibit = museum.EXHIBITS[name]
    sim = play(exhibit.story, 7, exhibit.acts, rules=exhibit.rules)
    tally, fates = Tally(sim.trace), [row["fate"] for row in sim.records()]
    assert total(tally.lost) == fates.count("lost")
    assert total(tally.duplicates) == fates.count("written twice")
    assert tally.lost or tally.duplicates


def test_the_losses_of_an_only_replica_are_counted():
    sim = play(alone, 7, ["400 ms: power off broker-1", "410 ms: restart broker-1"])
    assert total(Tally(sim.trace).lost) == [row["fate"] for row in sim.records()].count("lost") > 0


@pytest.mark.slow
def test_shrinking_plays_only_its_result_twice(monkeypatch):
    played = []

    def noted(story, seed, acts, **options):
        played.extend([acts] if acts else [])
        return play(story, seed, acts, **options)

    monkeypatch.setattr("minikafka.lab.experiments.search.search.play", noted)
    found = museum.EXHIBITS["retries without sequence numbers"].search(workers=1)
    assert played.pop() == found.trial.acts and len(played) == len({*played})


def test_a_harm_that_ends_after_shrinking_is_no_finding():
    runs = iter([False, True, True])  # without faults, with a seed's faults, with none of them

    def fickle(sim):
        alone(sim)
        assert not next(runs, False)

    with pytest.raises(ValueError, match="must keep no state"):
        search(fickle, seeds=1, workers=1)


@pytest.mark.parametrize(("own", "during"), [(500, YOUNG_OBJECTS), (0, 0), (10**7, 10**7)])
def test_the_collector_gets_its_settings_back_even_after_an_error(thresholds, own, during):
    def fails(sim):
        assert gc.get_threshold() == (during, 7, 8)
        raise KeyError

    gc.set_threshold(own, 7, 8)
    with pytest.raises(KeyError):
        sweep(alone, {"after": [fails]}, seeds=1, workers=1)
    assert gc.get_threshold() == (own, 7, 8) and gc.isenabled()


@pytest.mark.slow
def test_a_search_frees_each_run_before_the_next_but_one(thresholds):
    alive, counts = weakref.WeakSet(), []

    def counted(sim):
        alive.add(sim)
        counts.append(len(alive))
        sim.cluster(brokers=3)
        sim.run(500)

    gc.set_threshold(700)
    assert not search(counted, seeds=8, workers=1)
    assert len(counts) == 9 and max(counts) <= 3  # the run without faults stays
