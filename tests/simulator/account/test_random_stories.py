"""Both tables, and the numbers in the views, agree with a count that never reads the trace."""

import re
from collections import Counter

import pytest

from minikafka import viz
from minikafka.viz.kit.price import price_of
from tests.simulator.account.random_story import (
    KINDS,
    Aiokafka,
    KafkaPython,
    ReplacedDisks,
    Story,
    Tiny,
    Transactions,
)
from tests.viz.views.helpers import STALL, own_text
from tests.viz.views.log_programs import marked

VIEWS = "Offsets Segments Batching Fetching Groups Replication Election Failover Overview"
RECORDS = r"(\d[\d,]* (?:\w+ )?records?|“[^”]*”(?:(?:, | and )“[^”]*”)*)"


def count_in(pattern, text):
    """How many records a text names at the `#` in this pattern."""
    found = re.findall(pattern.replace("#", RECORDS), text)
    return sum(words.count("“") or int(words.split()[0]) for words in found)


def check_records(story, rows):
    values = [row["value"] for row in rows]
    if story.is_foreign:  # a record that has never left is unknown
        assert len(values) == len(set(values))
        assert all(story.fate_of(value) is None for value in story.sent.keys() - set(values))
    else:
        assert values == list(story.sent)
    for row in rows:
        value = row["value"]
        order = story.sent[value]
        expected = {
            "partition": order.partition,
            "fate": story.fate_of(value),
            "copies": len(story.log[value]),
            "error": order.error,
            "sent_ms": None if isinstance(story, KafkaPython) else order.sent_ms,
            "offset": min(story.log[value], default=None) if order.offset is None else order.offset,
            "acknowledged_ms": pytest.approx(order.acknowledged_ms, abs=story.is_foreign),
        }
        if isinstance(story, Tiny):
            del expected["offset"], expected["acknowledged_ms"]
        assert {name: row[name] for name in expected} == expected, row


def check_reads(story, rows, records):
    assert all(records[row["record"]]["value"] == row["value"] for row in rows)
    reads = [
        (row["consumer"].split("-")[0], row["partition"], row["offset"], row["value"])
        for row in rows
    ]
    times = [row["read_ms"] for row in rows]
    if story.is_foreign:
        # A row says only "fetched". A library may drop a response, and fetch its records again.
        got = Counter(read[:-1] for read in story.reads)
        assert Counter(reads) >= got and set(reads) == set(got)
        assert not any(times)
    else:
        assert [(*read, ms) for read, ms in zip(reads, times, strict=True)] == story.reads


def check_disk(story, values, rows, partition):
    for row in rows:
        if row["partition"] == partition:
            assert row["copies"] == values.count(row["value"]), row
            is_missing = story.is_acknowledged(row["value"]) and not row["copies"]
            is_on_its_way = story.acks == 0 and row["fate"] == "waiting"
            assert (row["fate"] == "lost") == (is_missing and not is_on_its_way), row


def check_writing_views(story, views, texts):
    fates = Counter(map(story.fate_of, story.sent))
    assert count_in("lost #", texts["Offsets"]) == fates["lost"]
    written = len(story.sent) - fates["failed"] - fates[None]
    assert count_in(r"^shop\S* wrote #", texts["Offsets"]) == written
    if not story.is_foreign:
        failed = sum(bool(order.error) for order in story.sent.values())
        assert count_in("gave up on #", texts["Batching"]) == failed
        assert sum(views["Batching"].scene["total"]["outcomes"].values()) == len(story.sent)
    for index, last in re.findall(r"^orders-(\d) has offsets? (?:\d+–)?(\d+) ", texts["Segments"]):
        assert int(last) + 1 == story.ends["orders", int(index)]
    for name in "Replication", "Failover":
        if views[name].missing:
            assert not fates["lost"]
            continue
        index = int(views[name].settings.removeprefix("orders-")[0])
        own = [value for value, order in story.sent.items() if order.partition == index]
        here = Counter(map(story.fate_of, own))
        assert count_in("# (?:is|are) lost", texts[name]) == here["lost"]
        assert count_in("partitions have lost #", texts[name]) == fates["lost"] - here["lost"]
        if "written twice" in texts[name]:
            assert count_in("# (?:is|are) written twice", texts[name]) == here["written twice"]
        for leader in re.findall(r"roker (\d) (?:took over|leads now|still leads)", texts[name]):
            assert int(leader) == story.leaders[index]


def check_reading_views(story, views, texts):
    for name, count in Counter(read[0] for read in story.reads).items():
        if re.search(rf"{name}\S* (read|fetched) \d", texts["Offsets"]):
            assert count_in(rf"{name}\S* (?:read|fetched) #", texts["Offsets"]) == count
    committed = r"Group g committed offset (\d+)(?: in partition (\d))?\."
    for offset, index in re.findall(committed, texts["Offsets"]):
        assert int(offset) == story.commits[int(index or 0)]
    if story.is_safe:  # after a loss, a retry can put the same value at the same offset
        again = sum(count > 1 for count in Counter(read[1:4] for read in story.reads).values())
        assert count_in("group read # again", texts["Groups"]) == again
    if len(story.brokers) == 1 and not views["Fetching"].missing:
        name = re.match(r"\w+", views["Fetching"].settings)[0]
        got = count_in("(?:got|fetched) # with", texts["Fetching"])
        unreturned = count_in("not returned #", texts["Fetching"])
        returned = sum(read[0] == name for read in story.reads)
        if story.is_foreign:  # the fetches also count what it has dropped in a rebalance
            assert got >= returned
        else:
            assert got - unreturned == returned


def check_marks(story, views):
    """No mark is false."""
    reads = Counter(read[1:3] for read in story.reads)
    copies = {
        (story.sent[value].partition, at) for value in story.log for at in story.log[value][1:]
    }
    assert set(marked(views["Offsets"], "copy")) == copies and not marked(views["Offsets"], "equal")
    for name in "Offsets", "Groups":
        if story.is_safe and not views[name].missing:
            assert all(reads[place] > 1 for place in marked(views[name], "again"))
            assert not any(reads[place] for place in marked(views[name], "skipped", "expired"))


def check_overview(story, overview):
    fates = Counter(map(story.fate_of, story.sent))
    text = overview.text()
    assert count_in("# (?:was|were) lost", text) == fates["lost"]
    assert count_in("# (?:was|were) written again", text) == fates["written twice"]
    (topic,) = overview.scene["topics"]
    assert len(topic["bars"]) == len(story.places)
    lag = 0
    for place, bar in zip(story.places, topic["bars"], strict=True):
        own = [value for value, order in story.sent.items() if order.partition == place[1]]
        assert (bar["start"], bar["end"]) == (story.starts[place], story.ends[place])
        assert bar["leader"] == f"broker {story.leaders[place[1]]}"
        assert bar["records"] == sum(len(story.log[value]) for value in own)
        assert bar["lost"] == list(map(story.fate_of, own)).count("lost")
        lag += sum(strip["lag"] for strip in bar["strips"])
        if story.is_safe and bar["strips"]:
            reads = Counter(read[2] for read in story.reads if read[1] == place[1])
            (strip,) = bar["strips"]
            assert strip["repeats"] == sum(count > 1 for count in reads.values())
            for offset in (offset for value in own for offset in story.log[value]):
                is_coloured = any(first <= offset < end for first, end, _ in strip["spans"])
                assert is_coloured == (offset in reads)
    if overview.scene["measure"] == "lag":
        assert sum(curve["points"][-1][1] for curve in overview.scene["curves"]) == lag
    if story.is_safe and any(member.state == "running" for member in story.members):
        assert lag == 0


@pytest.mark.sample(where=lambda seed: seed < 5, every=2)
@pytest.mark.slow
@pytest.mark.search("seed", range(16))
def test_a_random_story(seed):
    check_story(KINDS[seed % len(KINDS)](seed))


@pytest.mark.slow
@pytest.mark.search("seed", range(3))
def test_a_story_with_replaced_disks(seed):
    check_story(ReplacedDisks(seed))


def check_story(story):
    records = story.sim.records()
    reads = story.sim.reads()
    price = price_of(story.sim.trace)
    views = {name: getattr(viz, name)(story.sim) for name in VIEWS.split()}
    texts = {name: own_text(view) for name, view in views.items()}
    story.audit()
    check_records(story, records)
    check_reads(story, reads, records)
    assert price.acknowledged == sum(map(story.is_acknowledged, story.sent))
    assert price.lost == list(map(story.fate_of, story.sent)).count("lost")
    assert price.duplicates == sum(len(offsets[1:]) for offsets in story.log.values())
    assert not re.search("undefined|NaN|Infinity|None|null", " ".join(texts.values()))
    check_writing_views(story, views, texts)
    if story.is_foreign:  # the pictures count each fetched record once
        story.reads = {("reader", row["partition"], row["offset"], row["value"]) for row in reads}
    check_reading_views(story, views, texts)
    check_marks(story, views)
    check_overview(story, views["Overview"])
    for view in views.values():
        view.close()


@pytest.mark.slow
@pytest.mark.parametrize("seed", [175, 389], ids=["a lost commit", "a refusal and a loss"])
def test_a_rare_story(seed):
    test_a_random_story(seed)


@pytest.mark.sample(where=lambda seed: seed < 4, every=4)
@pytest.mark.slow
@pytest.mark.search("seed", range(16))
def test_a_story_that_ends_unhealthy(seed):
    """No client can audit such a cluster, so the truth is in the brokers and their files."""
    story = (Story, Transactions, Story, Aiokafka)[seed % 4](seed, ends_healthy=False)
    records = story.sim.records()
    views = {name: getattr(viz, name)(story.sim) for name in VIEWS.split()}
    texts = {name: view.text() for name, view in views.items()}
    assert not re.search("undefined|NaN|Infinity|None|null", " ".join(texts.values()))
    assert not marked(views["Offsets"], "equal", "missing")
    if not story.is_foreign:
        story.reads = story.polled
        check_reads(story, story.sim.reads(), records)
        acknowledged = [order.acknowledged_ms for order in story.sent.values()]
        assert [row["acknowledged_ms"] for row in records] == acknowledged
    leaders = [story.working_leader(place) for place in story.places]
    (topic,) = views["Overview"].scene["topics"]
    for place, leader, bar in zip(story.places, leaders, topic["bars"], strict=True):
        assert bar["leader"] == (f"broker {leader.node_id}" if leader else "")
        if leader:
            check_disk(story, story.values_on(leader, place), records, place[1])
    blocks = {"no working leader": None in leaders, "still open": isinstance(story, Transactions)}
    findings = views["Overview"].findings
    sentences = [each for each, _ in findings if not re.search(f"controllers|{STALL}", each)]
    for words in filter(blocks.get, blocks):
        assert words in sentences.pop(0)
    assert not re.search("has (had )?no working leader|still open", " ".join(sentences))
    for view in views.values():
        view.close()


@pytest.mark.slow
@pytest.mark.parametrize("seed", [120, 1198000224], ids=["none was elected", "it has restarted"])
def test_a_story_that_ends_with_a_deposed_leader_and_no_successor(seed):
    test_a_story_that_ends_unhealthy(seed)
