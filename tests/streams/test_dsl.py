"""Topologies in the test driver."""

import dataclasses
import enum
from collections import Counter
from datetime import UTC, datetime
from decimal import Decimal
from typing import NamedTuple
from xml.etree import ElementTree

import pytest

from minikafka.engine.config import ConfigError
from minikafka.streams import (
    JoinWindows,
    Processor,
    Serde,
    SessionWindows,
    StreamsBuilder,
    StreamsError,
    TimeWindows,
    TopologyTestDriver,
    Windowed,
)
from minikafka.streams.serdes import Codec
from tests.streams.story import topology

JSON = {"key_serde": "json", "value_serde": "json"}
STORES = pytest.mark.parametrize("store", ["in_memory", "sqlite"])


def results(build, records, **configs):
    """The keys and values that `build(stream)` writes for these (key, value, time)."""
    builder = StreamsBuilder()
    build(builder.stream("in", **JSON)).to("out", **JSON)
    driver = TopologyTestDriver(builder, **configs)
    for key, value, time_ms in records:
        driver.pipe("in", value, key, timestamp_ms=time_ms)
    return [result[:2] for result in driver.read("out")]


@pytest.mark.parametrize(
    ("build", "expected"),
    [
        (lambda s: s.filter(lambda k, v: v > 1), [("b", 2)]),
        (lambda s: s.filter_not(lambda k, v: v > 1), [("a", 1)]),
        (lambda s: s.map(lambda k, v: (v, k)), [(1, "a"), (2, "b")]),
        (lambda s: s.map_values(str), [("a", "1"), ("b", "2")]),
        (lambda s: s.select_key(lambda k, v: k * v), [("a", 1), ("bb", 2)]),
        (lambda s: s.flat_map_values(range), [("a", 0), ("b", 0), ("b", 1)]),
        (lambda s: s.flat_map(lambda k, v: [(v, k)] * v), [(1, "a"), (2, "b"), (2, "b")]),
        (lambda s: s.merge(s.map_values(str)), [("a", "1"), ("a", 1), ("b", "2"), ("b", 2)]),
        (lambda s: s.branch(lambda k, v: v > 1, lambda k, v: True)[1], [("a", 1)]),
        (lambda s: s.repartition(3), [("a", 1), ("b", 2)]),
        (lambda s: s.to_table().map_values(str).to_stream(), [("a", "1"), ("b", "2")]),
        (
            lambda s: s.group_by(lambda k, v: {"all": [1]}).count().to_stream(),
            [({"all": [1]}, 1), ({"all": [1]}, 2)],
        ),
    ],
)
def test_operators_without_windows(build, expected):
    assert results(build, [("a", 1, 0), ("b", 2, 0)]) == expected


@dataclasses.dataclass(frozen=True)
class Order:
    item: str
    price: Decimal


class Point(NamedTuple):
    x: int


class Colour(enum.Enum):
    RED = (1, 2)


@pytest.mark.parametrize(
    "value",
    [
        *(
            1,
            1.0,
            True,
            10**30,
            "",
            "$",
            "$b",
            "한글\ud800",
            b"\xff",
            b"",
            [],
            {},
            (1, (2,)),
            {1, 2},
        ),
        *({1: "a"}, {"$tuple": 1}, {"a": {"$x": 1}}, Counter("aab"), Windowed(b"k", 0, 1), ['{"$']),
        *(Order("tea", Decimal("1.10")), Point(1), Colour.RED, datetime(2026, 1, 1, tzinfo=UTC)),
    ],
    ids=ascii,
)
def test_a_stored_key_or_value_keeps_its_type(value):
    codec = Codec([Order, Point, Colour])
    assert repr(codec.loads(codec.dumps(value))) == repr(value)
    assert repr(codec.key_of(codec.key_text(value))) == repr(value)


def test_a_type_that_could_not_be_restored_is_refused_at_its_record():
    with pytest.raises(StreamsError, match=r"offset 0.*cannot hold a Point.*types=\[Point\]"):
        results(lambda s: s.map_values(Point).to_table(name="t").to_stream(), [("a", 1, 0)])


@STORES
def test_functions_may_change_their_arguments(store):
    def extend(old, new):
        old += new
        return old

    def hopping(stream):
        return stream.group_by_key().windowed_by(TimeWindows(10, 5)).reduce(extend).to_stream()

    found = results(hopping, [("k", [1], 7), ("k", [2], 8)], default_dsl_store=store)
    assert [value for _, value in found] == [[1], [1], [1, 2], [1, 2]]

    def by_length(stream):
        lists = stream.group_by_key().reduce(extend)
        return lists.group_by(lambda key, items: (len(items), key)).count().to_stream()

    found = results(by_length, [("k", [1], 0), ("k", [2], 0)], default_dsl_store=store)
    assert found == [(1, 1), (1, 0), (2, 1)]


@STORES
def test_many_records_of_one_key_and_time_all_join(store):
    def join(stream):
        left, right = stream.branch(lambda k, v: v >= 0, lambda k, v: True)
        return left.join(right, lambda a, b: a, JoinWindows(5))

    records = [("k", number, 3) for number in (*range(40), -1)]
    assert results(join, records, default_dsl_store=store) == [("k", n) for n in range(40)]


def test_a_join_sees_only_what_suppress_has_sent():
    builder = StreamsBuilder()
    table = builder.table("rows", **JSON).suppress(10)
    builder.stream("in", **JSON).left_join(table, lambda a, b: b).to("out", **JSON)
    driver = TopologyTestDriver(builder)
    for key, value, time_ms in ("k", 1, 0), ("other", 0, 10), ("k", 2, 11), ("other", 0, 30):
        driver.pipe("rows", value, key, timestamp_ms=time_ms)
        driver.pipe("in", 0, "k")
    assert [result.value for result in driver.read("out")] == [None, 1, 1, 2]


@STORES
@pytest.mark.parametrize("windows", [TimeWindows(10), SessionWindows(3)])
def test_closed_windows_leave_the_store_and_late_records_are_counted(store, windows):
    builder = StreamsBuilder()
    builder.stream("in", **JSON).group_by_key().windowed_by(windows).count(name="n")
    driver = TopologyTestDriver(builder, default_dsl_store=store)
    for time_ms in *range(0, 1_000, 10), 5:
        driver.pipe("in", 0, "k", timestamp_ms=time_ms)
    driver.pipe("in", 0, None)
    [(window, count)] = driver.store("n").fetch("k")
    assert (window.start_ms, count, driver.store("n").get(window)) == (990, 1, 1)
    assert (driver.statistics().late, driver.statistics().dropped) == (1, 1)


class Batcher(Processor):
    def init(self):
        self.context.schedule(10, self.flush)
        self.context.schedule(1_000, lambda now: self.context.forward("tick", now), wall_clock=True)

    def process(self, key, value):
        self.context.store.put(key, [*self.context.store.get(key, []), value])

    def flush(self, time_ms):
        for key, values in self.context.store.items():
            self.context.forward(key, values)
            self.context.store.delete(key)


@STORES
def test_a_processor_has_a_store_and_punctuations(store):
    builder = StreamsBuilder()
    builder.stream("in", **JSON).process(Batcher, store="batches").to("out", **JSON)
    driver = TopologyTestDriver(builder, default_dsl_store=store)
    for time_ms in 1, 2, 9, 35, 39:
        driver.pipe("in", time_ms, "k", timestamp_ms=time_ms)
    driver.advance_wall_clock(999)
    driver.advance_wall_clock(2)
    expected = [("k", [1], 1), ("k", [2, 9, 35], 35), ("tick", 1_001, 1_001)]
    assert [result[:3] for result in driver.read("out")] == expected
    assert dict(driver.store("batches").items()) == {"k": [39]}


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (b"{", "JSONDecodeError"),
        (b"{}", "KeyError"),
        (b'{"t": -1}', "timestamp"),
        (b'{"t": 0}', "Zero"),
    ],
)
def test_a_bad_record_stops_the_program_or_becomes_a_dead_letter(data, cause):
    builder = StreamsBuilder()
    stream = builder.stream("in", **JSON, timestamp_extractor=lambda key, value: value["t"])
    stream.map_values(lambda value: 1 / value["t"]).to("out", **JSON)
    with pytest.raises(StreamsError, match=f"topic in, partition 0, offset 0 .*{cause}"):
        TopologyTestDriver(builder).pipe("in", data)

    driver = TopologyTestDriver(builder, errors_dead_letter_queue_topic_name="bad")
    driver.pipe("in", data)
    driver.pipe("in", {"t": 2}, headers=[("trace", b"7")])
    [letter] = driver.read("bad")
    assert (letter.value, dict(letter.headers)["__streams.errors.offset"]) == (data, b"0")
    assert driver.read("out") == [(None, 0.5, 2, (("trace", b"7"),))]
    assert driver.statistics().dead_letters == 1


@pytest.mark.parametrize(
    ("serde", "value", "why"),
    [
        ("bytes", 1, '"bytes" cannot write a int'),
        (Serde(str, str), 1, "must return bytes"),
        ("json", "x" * 2_000_000, "max.request.size"),
    ],
    ids=["type", "result", "size"],
)
def test_a_record_that_cannot_be_written_is_named(serde, value, why):
    builder = StreamsBuilder()
    builder.stream("in").map_values(lambda _: value).to("out", value_serde=serde)
    with pytest.raises(StreamsError, match=f"offset 0.*{why}"):
        TopologyTestDriver(builder).pipe("in", b"")


@pytest.mark.parametrize(
    ("mistake", "why"),
    [
        (lambda b, s: b.stream("in"), "already read"),
        (lambda b, s: b.stream("x", value_serde="jsn"), "one of bytes, string, json"),
        (lambda b, s: s.to("a b"), "a topic must be"),
        (lambda b, s: s.filter(True), "must be a function"),
        (lambda b, s: s.join(s, max), "needs JoinWindows"),
        (lambda b, s: s.join(StreamsBuilder().table("t"), max), "same StreamsBuilder"),
        (lambda b, s: s.to_table().suppress(), "needs time_limit_ms"),
        (
            lambda b, s: s.group_by_key().windowed_by(SessionWindows(1)).aggregate(int, max),
            "merger",
        ),
        (lambda b, s: (s.to_table(name="t"), s.to_table(name="t")), "already used"),
        (lambda b, s: s.process(Batcher()), "pass the class"),
        (lambda b, s: TimeWindows(10, 11), "advance_ms must be between 1 and 10"),
        (lambda b, s: TimeWindows(0.5), "must be an int"),
        (lambda b, s: b.program("my app"), "application_id must be"),
        (lambda b, s: b.program("a", comit_interval_ms=1), "did you mean commit.interval.ms"),
        (lambda b, s: b.program("a", group_id="g"), "group.id cannot be set"),
        (lambda b, s: b.program("a", linger_ms=-1), "linger.ms = -1"),
        (lambda b, s: TopologyTestDriver(b).store("n"), "no store 'n'"),
    ],
)
def test_a_mistake_is_named_at_once(mistake, why):
    builder = StreamsBuilder()
    with pytest.raises((TypeError, ValueError, ConfigError), match=why):
        mistake(builder, builder.stream("in"))


def test_inputs_whose_keys_cannot_meet_are_refused():
    builder = StreamsBuilder()
    builder.stream("a").join(builder.table("b", key_serde="string"), max)
    with pytest.raises(StreamsError, match=r"not co-partitioned.*key serdes.*b has string"):
        builder.build()


def test_a_topology_draws_each_node_and_each_edge():
    builder = topology()
    nodes = [node for part in builder.build().parts for node in part]
    drawing = ElementTree.fromstring(builder._repr_svg_())
    assert {"lines", "words-repartition", "words", "with 4 stores"} <= {it.text for it in drawing}
    assert sum(it.tag.endswith("path") for it in drawing) == sum(len(it.parents) for it in nodes)
    assert "words <- source-2, stores words" in repr(builder)


def test_an_async_function_is_refused():
    class Waiting(Processor):
        async def process(self, key, value):
            pass

    stream = StreamsBuilder().stream("in")
    for method, given in (stream.filter, Waiting().process), (stream.process, Waiting):
        with pytest.raises(TypeError, match="cannot be `async def`"):
            method(given)
