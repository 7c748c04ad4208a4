"""The exactly-once loop under many sequences of faults."""

import pytest

from tests.engine.programs.test_exactly_once import run_with_faults


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.search("seed", range(1, 4))
def test_two_instances_write_each_record_once(seed, version, protocol):
    run_with_faults(seed, protocol, version)
