"""A few random inputs for each topology. tests/release/test_streams_results.py has more."""

import pytest

from tests.streams.judge import TOPOLOGIES, case, comparable, name_of, ours, theirs

SEEDS = range(8)


@pytest.fixture(scope="module")
def expected(tmp_path_factory):
    keys = [(name_of(topology), seed) for topology in TOPOLOGIES for seed in SEEDS]
    cases = [case(topology, seed) for topology in TOPOLOGIES for seed in SEEDS]
    return dict(zip(keys, theirs(cases, tmp_path_factory.mktemp("judge")), strict=True))


@pytest.mark.parametrize("store", ["in_memory", "sqlite"])
@pytest.mark.parametrize("topology", TOPOLOGIES, ids=name_of)
def test_the_results_are_those_of_kafka_streams(topology, store, expected):
    for seed in SEEDS:
        options, records = case(topology, seed)
        found = ours(options, records, default_dsl_store=store)
        wanted = expected[name_of(topology), seed]
        assert comparable(options, found) == comparable(options, wanted), (options, records)
