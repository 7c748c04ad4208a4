"""`bench failover` detects a faulty cluster. interop/test_cluster.py runs it against ours."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest

from bench.commands import main
from bench.failover import FAULTS, KILLS, Violation, check_replicas, report
from bench.numbered_records import Ledger


class Read(NamedTuple):
    """A record of t-0, as a consumer returns it."""

    at: int
    named: bytes
    number: int

    def partition(self) -> int:
        return 0

    def offset(self) -> int:
        return self.at

    def key(self) -> bytes:
        return self.named

    def value(self) -> bytes:
        return b"%d" % self.number


def wrong_with(*read: tuple[int, bytes, int]) -> list[str]:
    ledger = Ledger()
    for each in read:
        ledger.take(Read(*each))
    return ledger.wrong


def test_records_in_order_are_right_also_if_some_are_read_again() -> None:
    first = (0, b"a", 0), (1, b"b", 0), (2, b"a", 1)
    assert wrong_with(*first, *first[1:], (3, b"b", 1)) == []


@pytest.mark.parametrize(
    ("second", "complaint"),
    [
        ((1, b"a", 2), "t-0 at offset 1: key a has record 2 instead of 1"),  # one is lost
        ((1, b"a", 0), "t-0 at offset 1: key a has record 0 instead of 1"),  # it is there twice
        ((2, b"a", 1), "t-0 at offset 2: nothing was read from 1 on"),
    ],
)
def test_a_lost_and_a_doubled_record_are_noticed(
    second: tuple[int, bytes, int], complaint: str
) -> None:
    assert wrong_with((0, b"a", 0), second) == [complaint]


def test_a_lost_offset_is_noticed() -> None:
    ledger = Ledger()
    ledger.confirm(0, 20)
    ledger.confirm(0, 10)  # the answer to an older commit can come later
    ledger.check_begin(0, 20, ledger.committed[0])
    assert ledger.wrong == []
    ledger.check_begin(0, 19, ledger.committed[0])
    assert ledger.wrong == ["t-0: the group had committed 20, but resumed at 19"]


def test_replicas_are_compared_byte_for_byte(tmp_path: Path) -> None:
    nodes = {}
    for node, last in ((1, b"y"), (2, b"y"), (3, b"z")):
        for partition in range(3):
            directory = tmp_path / str(node) / f"t-{partition}"
            directory.mkdir(parents=True)
            (directory / "00.log").write_bytes(b"x")
            (directory / "07.log").write_bytes(last if partition == 2 else b"y")
        nodes[node] = SimpleNamespace(data=tmp_path / str(node))
    cluster: Any = SimpleNamespace(nodes=nodes)
    with pytest.raises(
        Violation, match=r"the replicas of t-2 differ; their sizes: \{1: 2, 2: 2, 3: 2"
    ):
        check_replicas(cluster)
    (tmp_path / "3" / "t-2" / "07.log").write_bytes(b"y")
    check_replicas(cluster)


def test_the_report_has_the_median_and_the_longest_time() -> None:
    rounds = [("leader", {"led_s": 0.1}), ("leader", {"led_s": 0.5}), ("leader", {"led_s": 0.2})]
    told = {"rounds": rounds, "acknowledged": 1234}
    lines = report({"plan": {"faults": KILLS}, "minikafka": told}).splitlines()
    assert lines[1] == FAULTS["leader"].text
    assert lines[2].split() == ["all", "partitions", "have", "leaders", "0.2", "(0.5)"]
    assert lines[3].startswith("minikafka: 3 rounds, 1,234 records acknowledged")


def test_the_help_names_every_fault(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="0"):
        main(["failover", "--help"])
    told = capsys.readouterr().out.replace("-\n", "-")
    assert not [name for name in FAULTS if name not in told]
    with pytest.raises(SystemExit, match="2"):
        main(["failover", "--fault", "flood"])
    assert "unknown fault flood; choices: leader, controller" in capsys.readouterr().err
