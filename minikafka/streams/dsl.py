"""The methods with which a program describes its topology. They have Kafka Streams' names.

    StreamsBuilder ─► KStream ─► group_by ─► windowed_by ─► count, reduce, aggregate ─► KTable
                         ▲                                                                │
                         └─────────────────────────── to_stream ◄─────────────────────────┘

Each method only adds a node to the graph. If an operator may have changed the keys, the next join
or aggregate first sends the records through a repartition topic.

Stores and internal topics are numbered by their kind: count-1, count-2. Give them a `name` if the
topology may change, because a store with a new name starts empty.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from inspect import iscoroutinefunction
from typing import Any

from minikafka.engine.client.arguments import INT32_MAX, INT64_MAX, function, whole_number
from minikafka.engine.config_help import lists_configs
from minikafka.streams import joins, operators, windows
from minikafka.streams.config import StreamsConfig, checked_name
from minikafka.streams.instance import StreamsProgram
from minikafka.streams.joins import INNER, LEFT, OUTER, Alone, Joiner
from minikafka.streams.operators import Aggregator, Table, pair
from minikafka.streams.processor import Processor, processor
from minikafka.streams.serdes import Codec, Serde, serde_of
from minikafka.streams.topology import Forward, Node, StoreSpec, Topic, Topology
from minikafka.streams.windows import JoinWindows, SessionWindows, TimeWindows

OfRecord = Callable[[Any, Any], Any]
"""A function of a key and a value."""
OfValue = Callable[[Any], Any]


def _functions(**given: object) -> None:
    for name, value in given.items():
        function(name, value, "my_function")
        if iscoroutinefunction(value):
            raise TypeError(f"{name} cannot be `async def`, because operators do not await")


def _topic(name: str, key_serde: str | Serde, value_serde: str | Serde, **more: Any) -> Topic:
    serdes = serde_of("key_serde", key_serde), serde_of("value_serde", value_serde)
    return Topic(checked_name("a topic", name), *serdes, **more)


class StreamsBuilder:
    """Collects the steps of a Streams program into a topology.

        builder = StreamsBuilder()
        words = builder.stream("lines", value_serde="string").flat_map_values(str.split)
        counts = words.group_by(lambda key, word: word).count()
        counts.to_stream().to("counts", key_serde="string", value_serde="json")
        program = builder.program(application_id="words")

    `types` are the classes that its stores and internal topics may hold.
    """

    def __init__(self, *, types: Iterable[type] = ()) -> None:
        self._codec = Codec(types)
        self._nodes: list[Node] = []
        self._counts: Counter[str] = Counter()
        self._names: set[str] = set()

    def stream(
        self,
        topic: str,
        *,
        key_serde: str | Serde = "bytes",
        value_serde: str | Serde = "bytes",
        timestamp_extractor: OfRecord | None = None,
    ) -> KStream:
        """Read a topic as events. A serde is "bytes", "string", "json", "long" or a `Serde`.

        `timestamp_extractor(key, value)` returns an event's time in ms, instead of the record's.
        """
        reads = _topic(topic, key_serde, value_serde, timestamp=timestamp_extractor)
        return KStream(self, self._source(reads))

    def table(
        self,
        topic: str,
        *,
        key_serde: str | Serde = "bytes",
        value_serde: str | Serde = "bytes",
        timestamp_extractor: OfRecord | None = None,
        name: str | None = None,
    ) -> KTable:
        """Read a topic as the changes of a table. With a `name`, its store can be queried."""
        reads = _topic(topic, key_serde, value_serde, timestamp=timestamp_extractor, is_table=True)
        return KStream(self, self._source(reads)).to_table(name=name)

    def __repr__(self) -> str:
        return repr(self.build()) if self._nodes else "StreamsBuilder()"

    def _repr_svg_(self) -> str | None:
        return self.build()._repr_svg_() if self._nodes else None

    def build(self) -> Topology:
        """The `Topology` of all steps so far. Print it to see them."""
        return Topology(list(self._nodes), self._codec)

    @lists_configs(StreamsConfig)
    def program(self, application_id: str, **configs: object) -> StreamsProgram:
        """A program for `sim.process` and `mk.run`. Each process that runs it is one instance.

        `configs` may also have the configs of the consumer, the producer and the admin client.
        """
        config = StreamsConfig.with_clients({"application_id": application_id, **configs})
        return StreamsProgram(self.build(), config)

    def _source(self, topic: Topic) -> Node:
        if topic.timestamp is not None:
            _functions(timestamp_extractor=topic.timestamp)
        if any(node.reads and node.reads.name == topic.name for node in self._nodes):
            raise ValueError(f"{topic.name} is already read; use that stream or table again")
        return self._add("source", reads=topic)

    def _add(self, kind: str, *parents: Node, name: str | None = None, **more: Any) -> Node:
        if any(parent not in self._nodes for parent in parents):
            raise ValueError("both sides must come from the same StreamsBuilder")
        node = Node(self._name(kind, name), parents, **more)
        self._nodes.append(node)
        return node

    def _name(self, kind: str, given: str | None) -> str:
        if given is None:
            self._counts[kind] += 1
            given = f"{kind}-{self._counts[kind]}"
        if checked_name("a name", given) in self._names:
            raise ValueError(f"the name {given} is already used in this topology")
        self._names.add(given)
        return given

    def _repartition(self, node: Node, name: str, partitions: int | None = None) -> Node:
        topic = Topic(f"{name}-repartition", partitions=partitions)
        self._add("sink", node, writes=topic)
        return self._source(topic)


class KStream:
    """A stream of events. Its methods return new streams, and it can be used several times.

        lines = StreamsBuilder().stream("lines", value_serde="string")
        errors = lines.filter(lambda key, line: "error" in line)
        errors.map_values(str.upper).to("alerts", value_serde="string")

    `StreamsBuilder.stream` and `KTable.to_stream` create one.
    """

    def __init__(self, builder: StreamsBuilder, node: Node, is_rekeyed: bool = False) -> None:
        self._builder, self._node, self._is_rekeyed = builder, node, is_rekeyed

    def _then(self, kind: str, make: Callable[[Forward], Forward], rekeys: bool = False) -> KStream:
        node = self._builder._add(kind, self._node, make=lambda task, forward: make(forward))
        return KStream(self._builder, node, self._is_rekeyed or rekeys)

    def _keyed(self, name: str) -> Node:
        """A node from which all records of a key reach the same task."""
        return self._builder._repartition(self._node, name) if self._is_rekeyed else self._node

    # --- without state ---
    def filter(self, predicate: OfRecord) -> KStream:
        """Keep the records for which `predicate(key, value)` is true."""
        _functions(predicate=predicate)
        return self._then("filter", lambda to: lambda k, v, t: predicate(k, v) and to(k, v, t))

    def filter_not(self, predicate: OfRecord) -> KStream:
        """Drop the records for which `predicate(key, value)` is true."""
        _functions(predicate=predicate)
        return self.filter(lambda key, value: not predicate(key, value))

    def map(self, mapper: OfRecord) -> KStream:
        """`mapper(key, value)` returns the new key and value."""
        _functions(mapper=mapper)
        return self._then("map", lambda to: lambda k, v, t: to(*pair(mapper(k, v)), t), True)

    def map_values(self, mapper: OfValue) -> KStream:
        """`mapper(value)` returns the new value. The key stays, so nothing is repartitioned."""
        _functions(mapper=mapper)
        return self._then("map_values", lambda to: lambda k, v, t: to(k, mapper(v), t))

    def select_key(self, mapper: OfRecord) -> KStream:
        """`mapper(key, value)` returns the new key. Joins and aggregates repartition by it."""
        _functions(mapper=mapper)
        return self._then("select_key", lambda to: lambda k, v, t: to(mapper(k, v), v, t), True)

    def flat_map(self, mapper: OfRecord) -> KStream:
        """`mapper(key, value)` returns any number of pairs (key, value)."""
        _functions(mapper=mapper)
        return self._then(
            "flat_map", lambda to: lambda k, v, t: [to(*pair(it), t) for it in mapper(k, v)], True
        )

    def flat_map_values(self, mapper: OfValue) -> KStream:
        """`mapper(value)` returns any number of values. Each keeps the record's key."""
        _functions(mapper=mapper)
        return self._then(
            "flat_map_values", lambda to: lambda k, v, t: [to(k, it, t) for it in mapper(v)]
        )

    def peek(self, action: OfRecord) -> KStream:
        """Call `action(key, value)`. After a failure it may be called again, even exactly-once."""
        _functions(action=action)
        return self._then("peek", lambda to: lambda k, v, t: (action(k, v), to(k, v, t)))

    def foreach(self, action: OfRecord) -> None:
        """Like `peek`, but it ends the chain: call `action(key, value)`, and return no stream."""
        self.peek(action)

    def branch(self, *predicates: OfRecord) -> list[KStream]:
        """One stream for each predicate. A record goes to the first that is true, or to none."""
        for predicate in predicates:
            _functions(predicate=predicate)

        def choose(forward: Forward, key: Any, value: Any, timestamp_ms: int) -> None:
            first = next((i for i, holds in enumerate(predicates) if holds(key, value)), None)
            forward(key, (first, value), timestamp_ms)

        def only(number: int, to: Forward) -> Forward:
            return lambda k, v, t: v[0] == number and to(k, v[1], t)

        chosen = self._then("split", lambda forward: partial(choose, forward))
        return [chosen._then("branch", partial(only, i)) for i in range(len(predicates))]

    def merge(self, other: KStream) -> KStream:
        """One stream with the records of both. There is no order between the two sources."""
        _require(other, KStream, "merge takes a stream")
        node = self._builder._add("merge", self._node, other._node)
        return KStream(self._builder, node, self._is_rekeyed or other._is_rekeyed)

    def repartition(self, partitions: int | None = None, *, name: str | None = None) -> KStream:
        """Send the records through an internal topic, partitioned by their keys."""
        if partitions is not None:
            partitions = whole_number("partitions", partitions, INT32_MAX, least=1)
        name = self._builder._name("stream", name)
        return KStream(self._builder, self._builder._repartition(self._node, name, partitions))

    def to(
        self, topic: str, *, key_serde: str | Serde = "bytes", value_serde: str | Serde = "bytes"
    ) -> None:
        """Write the records to a topic, with their timestamps and headers."""
        self._builder._add("sink", self._node, writes=_topic(topic, key_serde, value_serde))

    # --- with state ---
    def process(self, supplier: Callable[[], Processor], *, store: str | None = None) -> KStream:
        """Pass the records to a `Processor`, usually given as its class, with its own store.

        A store sees all records of a key: if the keys may have changed, they are repartitioned.
        """
        if isinstance(supplier, Processor):
            raise TypeError("each task needs its own Processor: pass the class, not an instance")
        _functions(supplier=supplier, process=getattr(supplier, "process", supplier))
        name = self._builder._name("process", store)
        parent = self._node if store is None else self._keyed(name)
        node = Node(name, [parent], partial(processor, supplier, store), is_keyed=bool(store))
        node.stores += [StoreSpec(name)] if store else []
        self._builder._nodes.append(node)
        return KStream(self._builder, node, is_rekeyed=True)

    def to_table(self, *, name: str | None = None) -> KTable:
        """The latest value of each key. The value None deletes a key."""
        node = self._stateful("table", name)
        state = Table(node)
        node.make = partial(operators.source, state)

        def want_old(must: bool) -> None:
            if must and not node.stores:
                node.stores.append(StoreSpec(node.name))

        want_old(name is not None)
        return KTable(self._builder, state, want_old)

    def _stateful(self, kind: str, name: str | None, *others: Node) -> Node:
        name = self._builder._name(kind, name)
        node = Node(name, [self._keyed(name), *others], is_keyed=True)
        self._builder._nodes.append(node)
        return node

    def group_by_key(self) -> GroupedStream:
        """Group by the current key, for `count`, `reduce` or `aggregate`.

        Records with the key None are dropped.
        """
        return GroupedStream(self)

    def group_by(self, selector: OfRecord) -> GroupedStream:
        """Group by `selector(key, value)`. Records with the key None are dropped."""
        return GroupedStream(self.select_key(selector))

    def join(
        self,
        other: KStream | KTable,
        joiner: Joiner,
        windows: JoinWindows | None = None,
        *,
        name: str | None = None,
    ) -> KStream:
        """Join with a table, or with a stream within `windows`, by `joiner(left, right)`."""
        return self._join(other, joiner, windows, name, INNER)

    def left_join(
        self,
        other: KStream | KTable,
        joiner: Joiner,
        windows: JoinWindows | None = None,
        *,
        name: str | None = None,
    ) -> KStream:
        """Like `join`, but a record without a partner is joined with None."""
        return self._join(other, joiner, windows, name, LEFT)

    def outer_join(
        self, other: KStream, joiner: Joiner, windows: JoinWindows, *, name: str | None = None
    ) -> KStream:
        """Like `left_join`, for the records of both streams."""
        _require(other, KStream, "outer_join of a stream takes a stream")
        return self._join(other, joiner, windows, name, OUTER)

    def _join(
        self, other: Any, joiner: Joiner, within: Any, name: str | None, alone: Alone
    ) -> KStream:
        _require(other, (KStream, KTable), "join takes a stream or a table")
        if other._builder is not self._builder:
            raise ValueError("both sides must come from the same StreamsBuilder")
        _functions(joiner=joiner)
        if isinstance(other, KTable):
            _require(within, type(None), "a join with a table takes no windows")
            other._require_no_windows()
            other._want_old(True)
            node = self._stateful("join", name, other._state.node)
            node.make = partial(joins.stream_table, other._state, joiner, alone)
            return KStream(self._builder, node)
        _require(within, JoinWindows, "a join of two streams needs JoinWindows")
        name = self._builder._name("join", name)
        names = [f"{name}-{side}" for side in ("left", "right", "left-alone", "right-alone")]
        node = Node(name, [self._keyed(names[0]), other._keyed(names[1])], is_keyed=True)
        node.make = lambda *given: joins.StreamJoin(names, within, joiner, *given).functions()
        for store, is_needed in zip(names, (True, True, *alone), strict=True):
            node.stores += [
                StoreSpec(self._builder._name("", store), True, True, None, True)
            ] * is_needed
        self._builder._nodes.append(node)
        return KStream(self._builder, node)


def _require(given: object, kind: Any, rule: str) -> None:
    if not isinstance(given, kind):
        raise TypeError(f"{rule}, not {given!r}")


class GroupedStream:
    """A stream on its way to an aggregate. `name` names the aggregate's store."""

    def __init__(
        self,
        stream: KStream,
        windows: TimeWindows | SessionWindows | None = None,
        emit: str = "update",
    ) -> None:
        self._stream, self._windows, self._emit = stream, windows, emit

    def windowed_by(
        self, windows: TimeWindows | SessionWindows, *, emit: str = "update"
    ) -> GroupedStream:
        """Aggregate each window. With `emit="close"`, only a closed window's result is sent."""
        _require(windows, (TimeWindows, SessionWindows), "expected TimeWindows or SessionWindows")
        if emit not in ("update", "close"):
            raise ValueError(f'emit must be "update" or "close", not {emit!r}')
        return GroupedStream(self._stream, windows, emit)

    def count(self, *, name: str | None = None) -> KTable:
        """A table with the number of records for each key, or for each key and window."""
        how = Aggregator(int, lambda key, value, n: n + 1, merge=lambda key, a, b: a + b)
        return self._aggregate("count", how, name)

    def reduce(self, reducer: Callable[[Any, Any], Any], *, name: str | None = None) -> KTable:
        """`reducer(aggregate, value)` returns the new aggregate. The first value is the first."""
        _functions(reducer=reducer)
        add, merge = lambda key, value, old: reducer(old, value), lambda key, a, b: reducer(a, b)
        return self._aggregate("reduce", Aggregator(None, add, merge=merge), name)

    def aggregate(
        self,
        initializer: Callable[[], Any],
        aggregator: Callable[[Any, Any, Any], Any],
        merger: Callable[[Any, Any, Any], Any] | None = None,
        *,
        name: str | None = None,
    ) -> KTable:
        """`aggregator(key, value, aggregate)` returns the new aggregate, or None to delete it.

        Sessions also need `merger(key, aggregate, other)`.
        """
        _functions(initializer=initializer, aggregator=aggregator)
        if merger is not None or isinstance(self._windows, SessionWindows):
            _functions(merger=merger)
        return self._aggregate("aggregate", Aggregator(initializer, aggregator, merge=merger), name)

    def _aggregate(self, kind: str, how: Aggregator, name: str | None) -> KTable:
        node = self._stream._stateful(kind, name)
        state, within, on_close = Table(node), self._windows, self._emit == "close"
        if within is None:
            spec, open_ms = StoreSpec(node.name), None
            node.make = partial(operators.aggregate, state, how)
        elif isinstance(within, TimeWindows):
            spec = StoreSpec(node.name, True, False, lambda a, _: (a, a + within.size_ms))
            open_ms = within.grace_ms
            node.make = partial(windows.time_windows, state, within, how, on_close)
        else:
            spec = StoreSpec(node.name, True, True, lambda end, start: (start, end))
            open_ms = within.gap_ms + within.grace_ms
            node.make = partial(windows.sessions, state, within, how, on_close)
        node.stores.append(spec)
        return KTable(self._stream._builder, state, state.send_old, open_ms)


class KTable:
    """A table: the latest value of each key. Each change of a row is passed on.

        prices = StreamsBuilder().table("prices", value_serde="json")
        cheap = prices.filter(lambda product, price: price < 5)
        cheap.to_stream().to("offers", value_serde="json")

    `StreamsBuilder.table`, `KStream.to_table` and the aggregates create one.
    """

    def __init__(
        self,
        builder: StreamsBuilder,
        state: Table,
        want_old: Callable[[bool], None],
        open_ms: int | None = None,
    ) -> None:
        self._builder, self._state = builder, state
        self._want_old = want_old  # its argument says whether a store may be added for that
        self._open_ms = open_ms  # how long after its end a window stays open

    def to_stream(self) -> KStream:
        """The changes as events. A deleted row has the value None."""
        stream = KStream(self._builder, self._state.node, is_rekeyed=self._open_ms is not None)
        return stream._then("to_stream", lambda to: lambda k, v, t: to(k, v[0], t))

    def filter(self, predicate: OfRecord) -> KTable:
        """A row for which `predicate(key, value)` is false is deleted."""
        _functions(predicate=predicate)
        self._want_old(False)
        return self._mapped("filter", lambda key, value: value if predicate(key, value) else None)

    def filter_not(self, predicate: OfRecord) -> KTable:
        """A row for which `predicate(key, value)` is true is deleted."""
        _functions(predicate=predicate)
        return self.filter(lambda key, value: not predicate(key, value))

    def map_values(self, mapper: OfValue) -> KTable:
        """`mapper(value)` returns a row's new value. A deleted row stays deleted."""
        _functions(mapper=mapper)
        return self._mapped("map_values", lambda key, value: mapper(value))

    def _mapped(self, kind: str, change: OfRecord) -> KTable:
        node = self._builder._add(kind, self._state.node)
        node.make = lambda task, forward: operators.mapped(change, kind == "filter", forward)
        state = Table(node, lambda task: operators.mapped_getter(change, self._state.getter(task)))
        return KTable(self._builder, state, self._want_old, self._open_ms)

    def suppress(self, time_limit_ms: int | None = None, *, name: str | None = None) -> KTable:
        """Send only each window's final result or, with a limit, a key's last change in that time.

        Both use stream time, so nothing is sent until a later record arrives.
        """
        if time_limit_ms is not None:
            time_limit_ms = whole_number("time_limit_ms", time_limit_ms, INT64_MAX)
        elif self._open_ms is None:
            raise ValueError("this table has no windows, so suppress needs time_limit_ms")

        def due_ms(key: Any, timestamp_ms: int) -> int:
            if time_limit_ms is not None:
                return timestamp_ms + time_limit_ms
            return int(key.end_ms + self._open_ms)

        node = self._builder._add("suppress", self._state.node, name=name)
        node.stores.append(StoreSpec(node.name, is_private=True))
        node.make = partial(operators.suppress, node.name, due_ms, time_limit_ms is None)
        state = Table(node, partial(operators.suppressed_getter, node.name, self._state))
        return KTable(self._builder, state, self._want_old, self._open_ms)

    def group_by(self, selector: OfRecord) -> GroupedTable:
        """`selector(key, value)` returns a row's group and the value to aggregate."""
        _functions(selector=selector)
        self._want_old(True)
        stream = KStream(self._builder, self._state.node)
        return GroupedTable(stream._then("group_by", partial(operators.regrouped, selector), True))

    def join(self, other: KTable, joiner: Joiner) -> KTable:
        """The keys that both tables have, with the value `joiner(left, right)`."""
        return self._join(other, joiner, INNER)

    def left_join(self, other: KTable, joiner: Joiner) -> KTable:
        """Like `join`, but with all keys of this table. A missing right value is None."""
        return self._join(other, joiner, LEFT)

    def outer_join(self, other: KTable, joiner: Joiner) -> KTable:
        """Like `join`, but with the keys of either table. A missing value is None."""
        return self._join(other, joiner, OUTER)

    def _join(self, other: KTable, joiner: Joiner, alone: Alone) -> KTable:
        _require(other, KTable, "a table can be joined only with a table")
        _functions(joiner=joiner)
        for table in self, other:
            table._require_no_windows()
            table._want_old(True)
        sides = [self._state, other._state]
        node = self._builder._add("join", *(side.node for side in sides), is_keyed=True)
        node.make = partial(joins.table_table, sides, joiner, alone)
        state = Table(node, partial(joins.joined_getter, sides, joiner, alone))
        return KTable(self._builder, state, lambda must: None)

    def _require_no_windows(self) -> None:
        if self._open_ms is not None:
            raise ValueError("a windowed table cannot be joined; call to_stream().to_table() first")


class GroupedTable:
    """A table on its way to an aggregate. When a row changes, its old value is subtracted first."""

    def __init__(self, changes: KStream) -> None:
        self._grouped = GroupedStream(changes)

    def count(self, *, name: str | None = None) -> KTable:
        """A table with the number of rows in each group."""
        how = Aggregator(int, lambda key, value, n: n + 1, lambda key, value, n: n - 1)
        return self._grouped._aggregate("count", how, name)

    def reduce(self, adder: Joiner, subtractor: Joiner, *, name: str | None = None) -> KTable:
        """Both functions take the aggregate and a value."""
        _functions(adder=adder, subtractor=subtractor)
        how = Aggregator(
            None, lambda k, v, old: adder(old, v), lambda k, v, old: subtractor(old, v)
        )
        return self._grouped._aggregate("reduce", how, name)

    def aggregate(
        self,
        initializer: Callable[[], Any],
        adder: Callable[[Any, Any, Any], Any],
        subtractor: Callable[[Any, Any, Any], Any],
        *,
        name: str | None = None,
    ) -> KTable:
        """`adder` and `subtractor` take the group, a value and the aggregate."""
        _functions(initializer=initializer, adder=adder, subtractor=subtractor)
        return self._grouped._aggregate(
            "aggregate", Aggregator(initializer, adder, subtractor), name
        )
