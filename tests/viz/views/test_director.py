"""The director's timing rule, and its limit of 30 s."""

from random import Random

import pytest

pytest.importorskip("quickjs", reason="needs the lab extra")

from tests.viz.javascript import evaluated

TURNS = """({ steps }) => {
  const film = { steps: direct(steps) };
  const turnOf = ([from, to, ms]) => [momentOf(film, (from + to) / 2).sentence, from < to, ms];
  return scheduleOf(film).map(turnOf);
}"""
SIX, FOUR = "one two three four five six", "seven eight nine ten"
END = {"sentence": "end", "moves": 0}


def turns_of(*steps):
    """For each part of a replay: its sentence, whether the picture moves, and its milliseconds."""
    turns = evaluated("offsets", TURNS, steps=steps)
    return [(sentence, moves, round(ms, 3)) for sentence, moves, ms in turns if ms]


def early(**step):
    return {"isEarly": True, **step}


def test_a_movement_lasts_as_long_as_its_sentence_takes_to_read():
    steps = {}, early(moves=0.2), early(moves=0.8, sentence=SIX), END
    assert turns_of(*steps) == [(SIX, True, 500), (SIX, True, 2_000), (SIX, False, 500)]


def test_the_picture_moves_on_while_a_sudden_event_is_read():
    steps = {"sentence": SIX}, {"sentence": FOUR}, END
    assert turns_of(*steps) == [(SIX, True, 3_000), (FOUR, False, 2_000)]


def test_a_replay_does_not_wait_for_the_description_of_its_first_picture():
    steps = {"sentence": SIX}, early(sentence=FOUR), END
    assert turns_of(*steps) == [(FOUR, True, 1_500), (FOUR, False, 500)]


def test_the_picture_before_a_sudden_event_stays_until_it_is_read():
    steps = {"sentence": SIX}, {"sentence": FOUR, "moves": 0}, END
    assert turns_of(*steps) == [(SIX, False, 3_000), (FOUR, False, 2_000)]


def test_quiet_time_is_skipped_however_long_it_is():
    hour = {"time": 3_600e6, "moves": 0}
    steps = {"time": 0}, early(sentence=FOUR), hour, early(sentence=SIX), END
    assert sum(ms for *_, ms in turns_of(*steps)) == 2_000 + 3_000


def test_a_long_film_gives_up_the_sentences_of_the_highest_rank():
    ranks = [5, 0, 9, 1, 8, 2, 7, 3, 6, 4]
    steps = [early(sentence=f"{rank} {SIX} {FOUR}"[:-4], rank=rank) for rank in ranks]
    told = dict.fromkeys(int(sentence[0]) for sentence, *_ in turns_of({}, *steps, END))
    assert [*told] == [5, 0, 1, 2, 3]  # the first sentence always stays


@pytest.mark.parametrize("seed", range(20))
def test_any_film_fits_into_30_s_and_each_word_gets_half_a_second(seed):
    random, steps = Random(seed), [{"sentence": "opening"}]
    for number in range(random.choice([1, 5, 40])):
        way = {"isEarly": random.random() < 0.7, "moves": random.choice([0, 0.1, 1, 50])}
        steps += [way] * random.randint(0, 4)
        words = " word" * random.randint(0, 20)
        steps.append(way | {"sentence": f"{number}{words}", "rank": random.randint(0, 3)})
    shown = {}
    for sentence, _, ms in turns_of(*steps, END):
        shown[sentence] = shown.get(sentence, 0) + ms
    assert sum(shown.values()) <= 30_000
    assert all(round(ms) >= 500 * len(sentence.split()) for sentence, ms in shown.items())
