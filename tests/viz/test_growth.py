"""The work for a picture grows no faster than its run. Each test counts it at two sizes."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from itertools import permutations
from typing import Any

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")
pytest.importorskip("quickjs", reason="needs the lab extra")

import minikafka as mk
from minikafka.viz import Election, SpaceTime, Theatre, picture
from minikafka.viz.instruments.space_time.messages import arranged
from tests.viz.javascript import evaluated


def lines_run(call: Callable[[], object]) -> int:
    """How many lines of the package `viz` a call runs. Each turn of a loop counts."""
    count = 0

    def note(frame: Any, *_: object) -> Any:
        nonlocal count
        count += 1
        return note if frame.f_globals["__name__"].startswith("minikafka.viz") else None

    before = sys.gettrace()
    sys.settrace(note)
    try:
        call()
    finally:
        sys.settrace(before)
    return count


def restarted(partitions: int) -> mk.Simulator:
    sim = mk.Simulator(seed=7)
    broker, *_ = sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", partitions, replication_factor=3)])
    sim.run(500)
    broker.close()
    sim.run(500)
    broker.restart()
    sim.run(3_000)
    return sim


def with_cuts(count: int, lasting_ms: int = 20) -> mk.Simulator:
    sim = mk.Simulator(seed=7)
    hosts = sim.cluster(brokers=3)
    leaders = [it.node for it in sim.trace.of("quorum_role") if it.what["role"] == "Leader"]
    follower = next(host for host in hosts if host.name != leaders[-1])
    for _ in range(count):
        sim.isolate(follower)
        sim.run(lasting_ms)
        sim.heal()
        sim.run(lasting_ms // 10)
    return sim


@pytest.mark.parametrize(
    ("draw", "run", "size"),
    [(picture, restarted, 15), (Theatre, restarted, 15), (Theatre, with_cuts, 60)],
)
def test_logs_and_links_are_not_scanned_for_each_event(draw: Any, run: Any, size: int) -> None:
    few, many = (lines_run(partial(draw, run(count))) for count in (size, 4 * size))
    assert many < 4.4 * few


def test_the_lanes_of_a_space_time_diagram_are_ordered_without_trying_each_order() -> None:
    def lines_per_pair(count: int) -> float:
        lanes = list(range(count))
        return (
            lines_run(lambda: arranged(lanes, dict.fromkeys(permutations(lanes, 2), 1))) / count**2
        )

    assert lines_per_pair(16) < 1.5 * lines_per_pair(4)


def test_a_message_adds_few_bytes_to_a_space_time_diagram() -> None:
    few, many = (SpaceTime(with_cuts(count, lasting_ms=3_000)) for count in (1, 8))
    messages = len(many._story.messages) - len(few._story.messages)
    assert len(many.story) - len(few.story) < 150 * messages


READS_OF_A_FILM = """state => {
  let reads = 0;
  const counted = rows => new Proxy(rows, { get: (all, key) => (reads++, all[key]) });
  const { quorum } = state;
  for (const name of ["cuts", "requests"]) quorum[name] = counted(quorum[name]);
  for (const columns of [quorum.heard, quorum.quorum, quorum.life])
    for (const name in columns) columns[name] = counted(columns[name]);
  filmOf(state);
  return reads;
}"""


def test_the_steps_of_an_election_do_not_scan_its_cuts_and_requests() -> None:
    states = [Election(with_cuts(count, lasting_ms=3_000))._shown for count in (5, 20)]
    few, many = (evaluated("election", READS_OF_A_FILM, **state) for state in states)
    assert many < 7 * few  # a binary search grows a little too


READS_OF_THE_DIRECTOR = """({ count }) => {
  let reads = 0;
  const step = time => ({ time, sentence: "One of many.", get moves() { reads++; return 1; } });
  direct(Array.from({ length: count }, (_, time) => step(time)));
  return reads;
}"""


def test_the_director_does_not_read_the_whole_film_for_each_sentence() -> None:
    few, many = (evaluated("election", READS_OF_THE_DIRECTOR, count=it) for it in (100, 400))
    assert many < 5 * few
