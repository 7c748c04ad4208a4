"""Each story runs with our rules, and with wrong ones."""

import pytest

from .shop import harm_of
from .test_partitions import leader_dies_alone


@pytest.mark.slow
def test_batch_verdict_without_sequence_numbers_duplicates_a_retry():
    assert harm_of("retries without sequence numbers") == "duplicated"


def test_acknowledges_at_once_loses_a_record():
    assert leader_dies_alone({"acknowledges": lambda *given: True}).lost() == [b"jam"]
