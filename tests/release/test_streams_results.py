"""Random inputs for each topology give the results of Kafka Streams."""

from itertools import batched

import pytest

from tests.streams.judge import TOPOLOGIES, case, comparable, ours, theirs


@pytest.mark.search("seeds", [range(8)], weight=4)
def test_the_results_are_those_of_kafka_streams(seeds, tmp_path_factory):
    for batch in batched(seeds, 4, strict=False):
        cases = [case(topology, seed) for topology in TOPOLOGIES for seed in batch]
        check(cases, tmp_path_factory.mktemp("cases"))


def check(cases, tmp_path):
    for (options, records), wanted in zip(cases, theirs(cases, tmp_path), strict=True):
        for store in "in_memory", "sqlite":
            found = ours(options, records, default_dsl_store=store)
            assert comparable(options, found) == comparable(options, wanted), (options, records)
