"""The cases for judge.py: every setting that we accept, on each kind of record."""

from itertools import product

from tests.connect.judge import BYTES, EXACT, JSON, STRING, case, latin

KAFKA = "org.apache.kafka.connect.transforms."
DATA = "org.apache.kafka.connect.data."
UNWRAP = "io.debezium.transforms.ExtractNewRecordState"
REPLACE = "replace.null.with.default"
TYPES = "int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"
TARGETS = "string", "unix", "Date", "Time", "Timestamp"
PRECISIONS = "seconds", "milliseconds", "microseconds", "nanoseconds"


def typed(kind, **more):
    return {"type": kind, "optional": True, **more}


def struct(name=None, optional=False, /, **fields):
    listed = [each | {"field": field} for field, each in fields.items()]
    return {"type": "struct", "optional": optional, "name": name, "fields": listed}


def pair(schema, payload):
    return {"schema": schema, "payload": payload}


def step(kind, **settings):
    named = {name.replace("_", "."): text for name, text in settings.items() if text is not None}
    return {"type": kind if "." in kind else KAFKA + kind, **named}


TEXT, INT, LONG = typed("string"), typed("int32"), typed("int64")
DECIMAL = typed("bytes", name=DATA + "Decimal", version=1, parameters={"scale": "2"})
TIMESTAMP = typed("int64", name=DATA + "Timestamp", version=1)
MICROS = typed("int64", name="io.debezium.time.MicroTimestamp", version=1)
NUMBERS = 0, 1, -1, 300, -129, 70_000, 2**31, 2**53 + 1, -(2**63), 1_700_000_000_123
FLOATS = 0.0, 0.5, -1.9, 0.1, 300.7, 1e7, 1.5e-5, 3e10, -1e30, 1e300, 0.123456789, 16777217.0
TEXTS = "", "12", "+7", "-129", " 1", "1.5", "1e3", "2f", "TRUE", "yes", "1_0", "NaN", '둘 "\n'
PLAIN = [*NUMBERS, *FLOATS, *TEXTS, True, False, None, [1, "a"], {"a": {"b": None}}]
TIMES = [
    *((TIMESTAMP, n) for n in (0, -1, 86_400_000, 1_700_000_000_123, None)),
    *((typed("int32", name=DATA + "Date", version=1), n) for n in (0, -1, 19_724)),
    (typed("int32", name=DATA + "Time", version=1), 3_723_456),
    (MICROS, 1_700_000_000_123_456),
    (typed("int64", name="io.debezium.time.MicroTime", version=1), 3_723_456_789),
    (typed("int64", name="io.debezium.time.Timestamp", version=1), 1_700_000_000_123),
    (typed("int32", name="io.debezium.time.Date", version=1), 19_724),
    (typed("string", name="io.debezium.time.ZonedTimestamp", version=1), "2024-01-02T03:04:05Z"),
]
TYPED = [
    *((LONG, n) for n in NUMBERS),
    *((typed(kind), n) for kind in ("float", "double") for n in FLOATS),
    *((TEXT, text) for text in TEXTS),
    *((typed(kind), -7) for kind in ("int8", "int16", "int32", "double")),
    *((typed("boolean"), each) for each in (True, False)),
    *((DECIMAL, each) for each in ("BNI=", "gA==", "AA==", "f////////////w==", 12.34)),
    (typed("bytes"), "AP8="),
    (typed("array", items=INT), [1, None]),
    (typed("map", keys=TEXT, values=INT), {"a": 1}),
    (typed("map", keys=INT, values=TEXT), [[1, "a"]]),
    (struct("Inner", a=INT), {"a": 1}),
    (INT, None),
    (INT | {"default": 5}, None),
    (INT | {"default": 5}, 6),
    (INT | {"default": 5, "optional": False}, None),
    (INT | {"optional": False}, None),
    *TIMES,
]
ROW = struct("Row", True, id=INT, name=TEXT, n=INT | {"default": 5}) | {"version": 3}
ROWS = [
    *(
        pair(schema, row)
        for schema in (ROW, None)
        for row in ({"id": 7, "name": "x", "n": 1}, {"id": None, "name": None, "n": None}, {}, None)
    ),
    pair(struct(name=TEXT), {"name": "x"}),
    pair(typed("map", keys=TEXT, values=INT), {"id": 1}),
    pair(TEXT, "text"),
    pair(None, [1]),
    None,
]


def in_a_row(schema, value):
    return pair(schema and struct("Row", f=schema, other=INT), {"f": value, "other": 1})


def values():
    return [*TYPED, *((None, each) for each in PLAIN)]


def converters():
    writers = [
        {"type": JSON, "schemas.enable": schemas, **decimals, **nulls}
        for schemas in ("true", "false")
        for decimals in ({}, {"decimal.format": "BASE64"}, {"decimal.format": "numeric"})
        for nulls in ({}, {REPLACE: "true"}, {REPLACE: "false", "schemas.cache.size": "10"})
    ]
    for schema, value in values():
        yield from (case(in_a_row(schema, value), write=each) for each in writers)
        yield from (case(in_a_row(schema, value), read=each) for each in writers[:3])
        for writer in EXACT, {"type": STRING}, {"type": BYTES}, None:
            yield case(pair(schema, value), write=writer)
    texts = b"", b"null", b"1", b'"a"', b"{", b'{"id":1}', b'{"payload":1}', b"\xff", b"\0\0\0\0\1"
    texts += b'\xef\xbb\xbf{"a":1}', b' {"a":1,"a":2}\n', b"1 2", b"NaN", b"1e400", "ü둘".encode()
    texts += b'{"payload":1,"schema":{"type":"int8"}}', b'{"schema":{"type":"int8"},"payload":300}'
    texts += b'{"schema":{"type":"x"},"payload":1}', b'{"schema":null,"payload":1,"more":2}'
    texts += b"12345678901234567890123", b"0.12345678901234567890123"
    encodings = "UTF-8", "UTF8", "ISO-8859-1", "US-ASCII", "windows-1252", "UTF-16", "UTF-16BE", "x"
    strings = [{"type": STRING, "converter.encoding": each} for each in encodings]
    for text in *texts, None:
        for reader in writers[2], writers[11], {"type": BYTES}, {"type": STRING}, *strings:
            yield case(text, read=reader)
    for text, writer in product(("a", "ü", "둘"), strings):
        yield case(pair(TEXT, text), write=writer)


def field_transforms():
    both = [
        *(("ExtractField", {"field": name}) for name in ("id", "n", "absent", "a.b")),
        *(("InsertField", {f"{part}_field": "f" + end}) for end in ("", "!", "?")
          for part in ("topic", "partition", "offset", "timestamp")),
        *(("InsertField", {"static_field": name, "static_value": "v"}) for name in ("s!", "id")),
        ("InsertField", {"static_field": "s", "static_value": ""}),
        ("ReplaceField", {"include": "name,id,absent"}),
        ("ReplaceField", {"exclude": "id", "include": "id,n"}),
        ("ReplaceField", {"exclude": "absent", "renames": "id:key,n:m"}),
        ("ReplaceField", {"renames": "id:n,n:id"}),
        ("ReplaceField", {"renames": "id:name"}),
        ("ReplaceField", {"whitelist": "id"}),
        ("ReplaceField", {"blacklist": "id"}),
        ("Cast", {"spec": "id:string, n : INT64,absent:int8"}),
        ("TimestampConverter", {"field": "absent", "target_type": "unix"}),
    ]  # fmt: skip
    for row, is_sink in product(ROWS, (True, False)):
        for (kind, settings), nulls in product(both, (None, "true", "false")):
            settings = settings | {REPLACE: nulls}
            yield case(row, step(f"{kind}$Value", **settings), key=ROWS[0], is_sink=is_sink)
            if is_sink and nulls == "false":
                yield case(ROWS[0], step(f"{kind}$Key", **settings), key=row)
        yield case(row, step("HoistField$Value", field="line"), is_sink=is_sink)
        yield case(None, step("HoistField$Key", field="id"), key=row, is_sink=is_sink)
    keys = None, pair(None, {"id": 1}), pair(TEXT, "k")
    lists = "id", "n,id", "absent"
    for row, key, fields, nulls in product(ROWS, keys, lists, (None, "true", "false")):
        yield case(row, step("ValueToKey", fields=fields, **{REPLACE: nulls}), key=key)


def routers():
    regexes = r"(.*)\.(.*)", r"(.*?)\.(.*?)", r"(a|a\.b)(.c)?", r"(?<x>[^.]+)(x)?.*", "(?i)(A).*$"
    replacements = "$1", "p-$0", "$2-$1", "${x}$10", r"\$1", "$", "$9"
    for topic, regex, to in product(("a", "a.b", "a.b.c", "ba.b"), regexes, replacements):
        yield case(None, step("RegexRouter", regex=regex, replacement=to), topic=topic)


def casts():
    for (schema, value), kind in product(values(), TYPES):
        yield case(
            in_a_row(schema, value), step("Cast$Value", spec=f"f:{kind}", **{REPLACE: "true"})
        )
        yield case(None, step("Cast$Key", spec=kind), key=pair(schema, value))
    for spec in "", "f:bytes", "int8,f:int8", "a:b:int8", "f:int8,f:string":
        yield case(in_a_row(INT, 1), step("Cast$Value", spec=spec))


FORMATS = {
    "yyyy-MM-dd": ("2024-01-02", "2024-1-2", "2024-01-02T10:00", "2024-13-01", "24-01-02", "x", ""),
    "yyyy-MM-dd HH:mm:ss": ("2024-02-29 23:59:59", "2024-02-29 23:59:59.5", "1969-12-31 23:59:59"),
    "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'": ("2024-01-02T03:04:05.678Z", "2024-01-02T03:04:05.6Z"),
    "yyyy-MM-dd'T'HH:mm:ss.SSSSSS": ("2024-01-02T03:04:05.000678", "2024-01-02T03:04:05.678901"),
    "yyyy-MM-dd'T'HH:mm:ssXXX": ("2024-01-02T03:04:05+09:00", "2024-01-02T03:04:05Z"),
    "yyyy-MM-dd HH:mmX": ("2024-01-02 03:04-05", "2024-01-02 03:04+05:30"),
    "yyyyMMddHHmmssXX": ("20240102030405-0330",),
    "dd/MMM/yyyy:HH:mm:ss Z": ("02/Jan/2024:03:04:05 +0900", "02/JUNE/2024:03:04:05 GMT"),
    "EEE, d MMMM yyyy h:mm a z": (
        "Tue, 2 January 2024 12:04 am UTC",
        "Tue, 2 Jan 2024 1:04 PM PST",
    ),
    "EEEE M/d/yy ''hh 'o''clock'": ("Tuesday 1/2/24 '03 o'clock",),
    "HH:mm:ss": ("03:04:05",),
    "YYYY-ww": ("2024-01",),
    "yyyy 'open": ("2024 open",),
}


def timestamps():
    kind, times = "TimestampConverter$Value", [*TIMES, (INT, 5), (None, 1.5), (None, True)]
    times += product((LONG, None), (0, -1, -1_500, 1_700_000_000, 1_700_000_000_123, None))
    times += [(LONG | {"default": 5}, None), (TEXT, "2024-01-02"), (None, {"f": 1})]
    for (schema, value), target, precision in product(times, TARGETS, (None, *PRECISIONS)):
        settings = {"target_type": target, "unix_precision": precision, REPLACE: "true"}
        settings["format"] = "yyyy-MM-dd HH:mm:ss.SSS" if target == "string" else None
        if schema or target in ("string", "unix"):  # JSON has no time without a schema
            yield case(in_a_row(schema, value), step(kind, field="f", **settings))
            yield case(pair(schema, value), step(kind, **settings))
    for pattern, texts in FORMATS.items():
        for moment in 0, 1_704_164_645_006, 1_719_835_200_000:
            yield case(pair(LONG, moment), step(kind, target_type="string", format=pattern))
        for text, target in product(texts, TARGETS):
            yield case(pair(TEXT, text), step(kind, target_type=target, format=pattern))
    for target in "string", "date", None:
        yield case(pair(LONG, 0), step(kind, target_type=target))


def changes():
    row = struct("shop.public.t.Value", True, id=INT | {"optional": False}, n=INT | {"default": 5})
    source = struct("Source", connector=TEXT, db=TEXT, table=TEXT, ts_ms=LONG, lsn=LONG)
    source["fields"].append(TEXT | {"field": "snapshot", "default": "false"})
    block = struct("event.block", True, id=TEXT, total_order=LONG)
    parts = {"before": row, "after": row, "source": source, "transaction": block}
    schema = struct("shop.public.t.Envelope", **parts, op=TEXT | {"optional": False}, ts_ms=LONG)
    old, new = {"id": 1, "n": 2}, {"id": 1, "n": None}
    origin = {"connector": "postgresql", "db": "shop", "table": "t", "ts_ms": 3, "lsn": None}
    for op, before, after in [
        ("r", None, old), ("c", None, new), ("u", old, new), ("d", old, None), ("d", new, None),
        ("d", None, None), ("t", None, None),
    ]:  # fmt: skip
        transaction = {"id": "9", "total_order": 1} if op == "u" else None
        value = {"before": before, "after": after, "source": origin | {"snapshot": None}}
        value |= {"transaction": transaction, "op": op, "ts_ms": 4}
        yield pair(schema, value)
    yield from (
        pair(None, value | {"op": "c", "after": old}),
        pair(schema | {"name": "Log"}, value),
    )
    yield from (None, ROWS[0], pair(None, {"id": 1}), pair(TEXT, "heartbeat"))


def _unwraps(modes):
    lists = None, "op:kind", "op, table,lsn,source.ts_ms,ts_ms", "source.db:d,snapshot", "absent"
    lists += "transaction.id,total_order", "source.op", "a:b:c"
    added = [{"add_fields": each} for each in lists]
    added += [{"add_fields": "op,op:id", "add_fields_prefix": each} for each in ("", "_")]
    added += [{REPLACE: each} for each in ("true", "false")]
    for value, mode, more in product(changes(), modes, added):
        settings = {REPLACE: "false"} | mode | more if more != added[0] else mode
        yield case(value, step(UNWRAP, **settings), key=pair(INT, 1))


def unwraps():
    modes = None, "drop", "tombstone", "rewrite", "rewrite-with-tombstone"
    yield from _unwraps([{"delete_tombstone_handling_mode": each} for each in modes])


def older_unwraps():
    """The settings that Debezium has removed after 3.1."""
    pairs = list(product((None, "drop", "none", "rewrite"), (None, "true", "false")))[1:]
    modes = [{"delete_handling_mode": mode, "drop_tombstones": drops} for mode, drops in pairs]
    modes.append(modes[-1] | {"delete_tombstone_handling_mode": "tombstone"})
    yield from _unwraps(modes)


def files():
    texts = "a\nb\n", "a\r\nb\r\n", "a\rb\rc", "a\n\r\n\r\rb\n\rc\n", "a\nhalf", "\ufeffa\n", "\n\n"
    texts += "둘\x85\u2028\x0b\x0c\0\t \n", "x" * 300_000 + "\r\ny\n", "a\n\ufeffb\n"
    others = b"gr\xfcn\n", "a\n".encode("utf-16")
    return [{"file": latin(data)} for data in (*(each.encode() for each in texts), *others)]


KINDS = converters, field_transforms, routers, casts, timestamps, unwraps, files
