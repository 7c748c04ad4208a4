"""`make bench ARGS="connect --alone"` measures everything. It starts five processes."""

import pytest

from bench import connect

pytestmark = pytest.mark.real_time


def test_a_worker_is_measured() -> None:
    plan = connect.Plan(rounds=1, beside_apache=False, records=5_000, rows=10, warm_rounds=0)
    printed = connect.report(connect.run(plan, lambda: None))
    assert all(title in printed for title in connect.MEASURES.values())
