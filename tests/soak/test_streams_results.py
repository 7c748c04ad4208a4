"""200 random inputs for each topology give the results of Kafka Streams."""

import pytest

from tests.streams.judge import TOPOLOGIES, case, comparable, name_of, ours, theirs

pytestmark = pytest.mark.simulated


@pytest.mark.parametrize("topology", TOPOLOGIES, ids=name_of)
def test_the_results_are_those_of_kafka_streams(topology, tmp_path):
    cases = [case(topology, seed) for seed in range(200)]
    for (options, records), wanted in zip(cases, theirs(cases, tmp_path), strict=True):
        for store in "in_memory", "sqlite":
            found = ours(options, records, default_dsl_store=store)
            assert comparable(options, found) == comparable(options, wanted), (options, records)
