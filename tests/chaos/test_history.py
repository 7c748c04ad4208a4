"""The checker names each anomaly, and accepts what Kafka does not promise."""

import pytest

from tests.chaos.history import ClientHistory

TP = "t", 0
A, B, C = ((b"k", b"%d" % number) for number in range(3))
LOG = {0: A, 1: B, 2: C}


def verdict(acknowledged=LOG, logs=(LOG, LOG), runs=([0, 1, 2],), read=LOG, commit=None, **end):
    """The names of the anomalies. Each run is one assignment; `commit` follows the first."""
    history = ClientHistory()
    for record in A, B, C:
        history.send("t", record)
    for offset, record in acknowledged.items():
        history.acknowledge(TP, offset, record)
    for offsets in runs:
        history.assign("consumer", [TP])
        for offset in offsets:
            history.poll("consumer", TP, offset, read[offset])
        if commit is not None:
            history.commit(TP, commit)
    history.replicas[TP] = {f"broker-{number}": log for number, log in enumerate(logs)}
    history.subscribed = {"t"}
    vars(history).update(end)
    return {each.partition(":")[0] for each in history.anomalies()}


TWICE = {**LOG, 3: C}
SWAPPED = {0: A, 1: C, 2: B}


@pytest.mark.parametrize(
    ("names", "case"),
    [
        ("lost-write", {"logs": (LOG, {0: A, 1: B})}),
        ("lost-write", {"acknowledged": {}, "logs": ({0: A}, {0: A})}),
        ("lost-write", {"logs": ()}),
        ("lost-write", {"logs": (LOG, {0: A, 1: B}), "compacted": {"t"}}),
        ("lost-write", {"logs": (LOG, {2: C}), "deleted": {TP: 1}}),
        ("lost-write", {"logs": (LOG, {0: A}), "unprotected": {TP}}),
        ("inconsistent-offsets", {"read": {**LOG, 1: C}}),
        ("inconsistent-offsets", {"logs": ({**LOG, 3: (b"k", b"?")},)}),
        ("duplicate", {"logs": (TWICE, TWICE)}),
        ("nonmonotonic-send", {"acknowledged": SWAPPED, "logs": (SWAPPED,), "read": SWAPPED}),
        ("nonmonotonic-poll", {"runs": ([0, 1, 1, 2],)}),
        ("poll-skip", {"runs": ([0, 2], [1])}),
        ("unseen", {"runs": ([0], [2])}),
        ("lost-commit", {"runs": ([0, 1], [1, 2]), "commit": 2}),
        ("lost-commit", {"commit": 3, "stored_commits": {TP: -1}}),
    ],
)
def test_an_anomaly_is_named(names, case):
    assert verdict(**case) == set(names.split())


@pytest.mark.parametrize(
    "case",
    [
        {},
        {"acknowledged": {0: A}},  # a failed send may have been written
        {"runs": ([0, 1], [1, 2]), "commit": 1},  # uncommitted records are read again
        {"logs": (LOG, {2: C}), "runs": ([0, 2],), "compacted": {"t"}},
        {"logs": (LOG, {2: C}), "runs": ([2],), "deleted": {TP: 2}},
        {"logs": ({0: C}, {0: C}), "unprotected": {TP}},
    ],
)
def test_what_kafka_allows_is_no_anomaly(case):
    assert verdict(**case) == set()
