"""The SQL source and sink in the simulator, under faults."""

import pytest

from tests.connect.test_database_pipelines import copy_with_faults


@pytest.mark.search("seed", range(100, 108))
def test_the_tables_end_equal(seed, tmp_path):
    copy_with_faults(seed, tmp_path)
