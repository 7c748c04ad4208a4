"""The chapters about brokers: what their texts claim, and their answers."""

from __future__ import annotations

import re
import struct
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.viz.instruments.wire_explorer.corruption import kinds_of
from minikafka.wire.messages.metadata_records import PartitionChangeRecord, decode_record

SCRIPTS = Path(__file__).parents[4] / "notebooks/src"
MINUTE_MS = 60_000


def script(chapter: str) -> str:
    (path,) = SCRIPTS.glob(f"{chapter}_*.py")
    return path.read_text(encoding="utf-8")


@cache
def variables(chapter: str) -> dict[str, Any]:
    """Run a chapter up to its exercises."""
    names: dict[str, Any] = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("MINIKAFKA_PROGRESS", "")
        exec(script(chapter).partition("## Exercises")[0], names)
    return names


def answer(chapter: str, name: str) -> Any:
    """What a chapter's folded answer defines."""
    blocks = re.findall(r"```python\n(.*?)```", re.sub(r"(?m)^# ?", "", script(chapter)), re.S)
    (code,) = [each for each in blocks if each.removeprefix("def ").startswith(name)]
    names = {"mk": None, "struct": struct, "minute": MINUTE_MS, "hour": 60 * MINUTE_MS}
    exec(code, names)
    return names[name]


def test_an_index_may_be_empty_or_end_before_the_offset() -> None:
    begin_at = answer("02", "begin_at")
    assert [begin_at(5, []), begin_at(5, [(9, 700)]), begin_at(2**40, [(9, 700)])] == [0, 0, 700]


def test_an_hour_of_retention_holds_when_the_producer_stops() -> None:
    sim = Simulator(seed=1)
    broker = sim.broker()
    sim.admin().create_topics([NewTopic("t", configs=answer("02", "configs"))])
    sim.producer().send("t", None).result()
    sim.run(59 * MINUTE_MS)
    assert broker.statistics().partitions[0].log_start_offset == 0
    sim.run(20 * MINUTE_MS)
    assert broker.statistics().partitions[0].log_start_offset == 1


@pytest.mark.parametrize("data", [b"GET / HTTP/1.1", struct.pack(">i", -4)])
def test_frames_refuses_an_impossible_size(data: bytes) -> None:
    with pytest.raises(ValueError, match="cannot have"):
        answer("03", "frames")(data)


@pytest.mark.slow
def test_frames_splits_an_empty_read_and_a_long_one() -> None:
    frames = answer("03", "frames")
    assert frames(b"") == ([], b"")
    assert frames(b"\0\0\0\1a" * 100_000 + b"\0") == ([b"a"] * 100_000, b"\0")


def test_zigzag_covers_64_bits() -> None:
    assert [*map(answer("03", "zigzag"), (2**63 - 1, -(2**63)))] == [2**64 - 2, 2**64 - 1]


@pytest.mark.slow
def test_the_corrupt_bytes_of_chapter_03() -> None:
    order = variables("03")["order"]
    frame = bytes.fromhex(order.frames[-1]["hex"])
    kinds = kinds_of(order.corruptions[str(order.version)], order.mask)
    at = frame.index(b"two teas")
    assert frame[at - 1] == 0x10 and set(kinds[at : at + 8]) == {"checksum"}
    assert variables("03")["broker"].ask(frame[:4] + b"\1" + frame[5:]).closed


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("chapter", "function", "value", "words"),
    [
        ("06", "moment", 85, "broker 3 after 50 ms. The high watermark has not passed"),
        ("06", "moment", 95, "passed it after 90 ms"),
        ("06", "cut_off", 1, "“cake” and “pie” are lost: the new leader"),
        ("06", "cut_off", 1, "Broker 2 acknowledged"),
        ("06", "cut_off", "all", "Only then came the acknowledgement"),
        ("06", "alone", 1, "Only then came the acknowledgement"),
        ("06", "alone", 2, "refused “cake”"),
        ("07", "split", 2_500, "Nodes 2 and 3 are candidates in term 2"),
        ("07", "split", 3_500, "Nobody won term 2. Node 2 won term 3"),
        ("07", "cut_off", 2_400, "still thinks that it leads"),
        ("07", "cut_off", 3_200, "no longer leads"),
        ("07", "cut_off", 4_800, "is now a follower"),
        ("08", "retry", False, "written twice"),
        ("08", "retry", True, "written only once"),
        ("08", "old_leader", True, "came back, and deleted “cake”"),
        ("08", "last_one", False, "nobody has taken over"),
        ("08", "last_one", True, "unclean election. “cake” is lost"),
    ],
)
def test_a_control_does_what_the_text_says(
    chapter: str, function: str, value: object, words: str
) -> None:
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture's sentence")
    assert words in variables(chapter)[function](value).text()


@pytest.mark.sample(every=4)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("chapter", "title", "old", "new", "words"),
    [
        ("06", "A silent f", "\nRep", "\nbrokers[3].resume(); sim.run(5_000)\nRep", "rejoined"),
        ("07", "Who is left", "others[0].kill()", "", "won term 2"),
        ("07", "Who is left", "others[0].kill()", "", "3. node 3 would vote for node 2"),
        ("08", '"The leader dies', "run(5)", "run(50)", "broker 2 took over"),
        ("07", "Node 1 has missed", "", "", "node 1 was reconnected"),
        ("07", "Node 1 has missed", "", "", "your log is behind"),
        ("08", '"The leader dies', "", "", "over after 9."),
        ("08", '"The leader dies', "shop()", "shop(broker_session_timeout_ms=3_000)", "after 2."),
        ("02", "def power_failure", "({})", '({"flush.messages": 1})', "offsets 0–7 in"),
        ("05", "Billing waits", "wait_ms=500", "wait_ms=50", "with 26 fetches"),
        ("09", "B continues", "a.commit()", "pass", "again"),
    ],
)
def test_a_cell_and_its_suggested_edit_show_what_the_text_says(
    chapter: str, title: str, old: str, new: str, words: str
) -> None:
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture")
    (cell,) = [each for each in script(chapter).split("# %%") if title in each]
    work, _, last = cell.replace(old, new).strip().rpartition("\n")
    names = dict(variables(chapter))
    exec(work, names)
    view = eval(last, names)
    assert words in view.text() + view.svg(900)


def partition_changes(away: str, back: str) -> list[PartitionChangeRecord]:
    """Broker 2 dies, broker 3 goes away, the leader dies, and broker 3 comes back."""
    sim, brokers, shop = variables("08")["open_shop"](min_insync_replicas=2)
    brokers[2].kill()
    shop.send("orders", b"cake")
    sim.run(12_000)
    getattr(brokers[3], away)()
    sim.run(12_000)
    brokers[1].kill()
    getattr(brokers[3], back)()
    sim.run(15_000)
    quorum = brokers[4].node.quorum
    records, *_ = quorum.log.read_committed(0, quorum.high_watermark)
    entries = [decode_record(record.value) for record in records]
    return [entry for entry in entries if isinstance(entry, PartitionChangeRecord)]


@pytest.mark.slow
def test_a_paused_broker_stays_eligible_and_takes_over() -> None:
    changes = partition_changes("pause", "resume")
    assert (changes[1].isr, changes[1].eligible_leader_replicas) == ([1], [3])
    assert changes[-1].leader == 3


@pytest.mark.slow
def test_a_killed_broker_is_no_longer_eligible() -> None:
    *_, returned, last = partition_changes("kill", "restart")
    assert returned.eligible_leader_replicas == [] and last.leader == -1


def terms_without_a_winner(sim: Any) -> int:
    roles = [event.what for event in sim.trace.of("quorum_role")]
    terms = {role["epoch"] for role in roles if role["epoch"]}
    return len(terms - {role["epoch"] for role in roles if role["role"] == "Leader"})


@pytest.mark.slow
def test_a_first_split_vote_is_common_and_a_second_is_rare() -> None:
    (cell,) = [each for each in script("07").split("# %%") if "def election" in each]
    names = dict(variables("07"))
    exec(cell.partition("voting =")[0], names)
    splits = [terms_without_a_winner(names["election"](seed)) for seed in range(20)]
    assert splits.count(0) < 10 and sum(each > 1 for each in splits) <= 2


def test_a_table_skips_null_keys_and_keeps_empty_ones() -> None:
    table = answer("10", "table")
    assert table([]) == {}
    assert table([(0, None, b"1"), (1, b"", b""), (2, b"jam", None), (3, None, None)]) == {b"": b""}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ratio", "row"),
    [(0.1, (99, 152_278, 25)), (0.5, (18, 26_370, 45)), (0.9, (3, 3_452, 205))],
)
def test_the_dirty_ratios_in_the_manual(ratio: float, row: tuple[int, int, int]) -> None:
    names = variables("10")
    sim, shop = names["prices"](names["compacted"] | {"min.cleanable.dirty.ratio": ratio})
    names["write"](sim, shop, " ".join(f"product-{number % 20}=5" for number in range(400)))
    copied = sum(event.what["size_bytes"] for event in sim.trace.of("segments_swapped"))
    stored = most = 0
    for event in sim.trace.of("append", "cleaned"):
        if event.what["topic"] == "prices":
            stored += 1 if event.kind == "append" else -event.what["removed_records"]
            most = max(most, stored)
    assert (len(sim.trace.of("cleaned")), copied, most) == row
