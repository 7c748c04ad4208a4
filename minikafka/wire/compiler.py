"""Generates encoders and decoders from message declarations.

Interpreting a declaration field by field would be slow: a fetch of ten partitions has 80 fields.
Instead, this module generates Python source when a message is first used, one function per message,
version and direction:

      def decode(b, p, end):                        # FetchRequest v12
          o0 = new(FetchRequest)
          o0.replica_state = default_…              # a field that this version lacks
          o0.replica_id, …, o0.session_epoch, n = unpack_iiibiiB(b, p)
          p += 25
          if n > 127 or not n:                      # a long or invalid length
              …
          p += 1
          c0 = n - 1
          if c0 * 3 > end - p:
              refuse_count('FetchRequest.topics', c0, end - p)
          a0 = o0.topics = []
          while c0:
              c0 -= 1
              …

The source is in `linecache`, so `inspect.getsource` prints it, tracebacks show its lines, and a
debugger can step through it.

Why it is fast: adjacent fixed-size fields are read with one `struct` call, which also reads
the length byte after them. Values are stored directly in the slots of an object created without
`__init__`. The end of the frame is checked once: a slice beyond the end is too short, but `p` still
advances.

Why it is safe: a length is checked before `p` advances. (An invalid null would move `p` *back*, and
an array of such strings would never end.) A count is compared with the remaining bytes and the
minimum element size. Memory use is therefore bounded by the bytes received, and nesting by the
declaration.

Not done: unknown tagged fields are skipped, not kept for re-encoding as Kafka does.
"""

from __future__ import annotations

import linecache
from collections.abc import Callable
from struct import Struct as Layout
from typing import TYPE_CHECKING, Any

from minikafka.wire.primitives import (
    LARGE_BYTES,
    MAX_LENGTH,
    MAX_STRING_BYTES,
    NOT_UTF_8,
    SHORT,
    STRING_LENGTH,
    UVARINT,
    Layouts,
    refuse_count,
    refuse_length,
    refuse_tag,
    refuse_value,
    skip_tags,
    uvarint,
    uvarint_within,
)
from minikafka.wire.types import (
    ArrayKind,
    Field,
    FixedKind,
    Kind,
    Part,
    Records,
    StructKind,
    VariableKind,
)

if TYPE_CHECKING:
    from minikafka.wire.schema import Struct


def append_records(parts: list[Part], out: list[bytes], records: Records) -> None:
    """Add records after `out`. Small ones are copied, and large ones become a separate part."""
    assert records is not None
    if len(records) > LARGE_BYTES:
        parts.append(b"".join(out))
        parts.append(records)
        out.clear()
    elif isinstance(records, (bytes, bytearray, memoryview)):
        out.append(records)  # type: ignore[arg-type]  # join takes any buffer
    else:
        out.append(records.read())


# ----------------------------------------------------------------- writing source


SMALL_UVARINT = "(b[p], p + 1) if b[p] < 128 else uvarint(b, p)"
"""Reads a varint, without a call if it has only one byte."""


class _Source:
    """The source of a function, and the names that it uses."""

    def __init__(self, version: int, flexible: bool, env: dict[str, Any]) -> None:
        self.version = version
        self.flexible = flexible
        self.env = env
        self.functions: dict[str, str] = {}  # other functions that it calls
        self.lines: list[str] = []
        self.indent = 0
        self.codes: list[str] = []  # the current run of fixed-size fields
        self.names: list[str] = []

    def __call__(self, line: str) -> None:
        self.lines.append("    " * self.indent + line)

    def block(self, opening: str) -> _Source:
        """`with self.block("if x:"):` indents the lines added inside the block."""
        self(opening)
        return self

    def __enter__(self) -> None:
        self.indent += 1

    def __exit__(self, *_: object) -> None:
        self.indent -= 1

    def fixed(self, code: str, name: str) -> None:
        """Add a fixed-size value to the run; `flush` writes the run as one struct call."""
        self.codes.append(code)
        self.names.append(name)

    def layout(self, verb: str) -> tuple[str, int]:
        """End the run. Returns the name of its `struct` function in the source, and its size."""
        codes = "".join(self.codes)
        name = f"{verb}_{codes}".replace("?", "z")
        layout = Layout(">" + codes)
        self.env[name] = layout.pack if verb == "pack" else layout.unpack_from
        self.codes, self.names = [], []
        return name, layout.size

    def default(self, cls: type[Struct], field: Field) -> str:
        """An expression for the field's default."""
        if field.is_fresh:
            return "[]"
        if isinstance(field.kind, StructKind) and field.default is not None:
            return self.bind(f"default_{cls.__name__}_{field.name}", field.default)
        return repr(field.default)

    def bind(self, name: str, value: Any) -> str:
        """Expose a value to the generated code. Returns `name`, or a new name if it is taken."""
        while self.env.setdefault(name, value) is not value:
            name += "_"
        return name

    def is_flexible(self, field: Field) -> bool:
        return self.flexible and field.compact

    def helper(self) -> _Source:
        """Start another function, which this one calls."""
        child = type(self)(self.version, self.flexible, self.env)
        child.functions = self.functions
        return child

    def text(self) -> str:
        return "\n".join(self.lines) + "\n"


class _Decoder(_Source):
    """Writes `decode(b, p, end) -> (message, next p)`.

    Names in the source: `o0` is the message, `o1` a nested struct, and so on. `a0` is a list in
    `o0`, and `c0` counts its unread elements. `n` is the length or count just read (plus one in the
    compact encoding), and `m` is the second byte of a two-byte length. After a compact length, `p`
    stays on its last byte, so the value ends at `p + n`.
    """

    def message(self, cls: type[Struct]) -> None:
        with self.block("def decode(b, p, end):"):
            if _has_records(cls):
                self("mv = memoryview(b)")
            self.struct(cls, 0)
            self.flush()
            self("return o0, p")

    def flush(self, stay: int = 0) -> None:
        """Read the run, and advance `p` to `stay` bytes before its end."""
        if self.codes:
            targets = ", ".join(self.names) + ("," if len(self.names) == 1 else "")
            name, size = self.layout("unpack")
            self(f"{targets} = {name}(b, p)")
            self(f"p += {size - stay}")

    def peek(self) -> None:
        """Read the run, and the next byte into `n`. `p` stays on that byte."""
        if self.codes:
            self.fixed("B", "n")
            self.flush(stay=1)
        else:
            self("n = b[p]")

    def struct(self, cls: type[Struct], depth: int) -> None:
        """Create `o<depth>` and fill all of its slots."""
        o = f"o{depth}"
        self(f"{o} = new({self.bind(cls.__name__, cls)})")
        plain, tagged = _fields(cls, self.version)
        for field in cls.FIELDS:
            if field not in plain:
                self(f"{o}.{field.name} = {self.default(cls, field)}")
        for field in plain:
            self.field(cls, field, f"{o}.{field.name}", depth)
        if self.flexible:
            self.flush()
            read = f"{self.tags(cls, tagged)}(b, p, end, {o})" if tagged else "skip_tags(b, p, end)"
            self(f"p = {read} if b[p] else p + 1")

    def tags(self, cls: type[Struct], tagged: list[Field]) -> str:
        """Tagged fields are rare, so a separate function reads them. Returns its name."""
        name = self.bind(f"tags_{cls.__name__}", cls)  # the function itself will replace it
        out = self.helper()
        assert isinstance(out, _Decoder)
        with out.block(f"def {name}(b, p, end, o):"):
            out(f"count, p = {SMALL_UVARINT}")
            with out.block("for _ in range(count):"):
                out(f"tag, p = {SMALL_UVARINT}")
                out(f"size, p = {SMALL_UVARINT}")
                out("stop = p + size")
                for position, field in enumerate(tagged):
                    with out.block(f"{'elif' if position else 'if'} tag == {field.tag}:"):
                        out.field(cls, field, f"o.{field.name}", 0)
                        out.flush()
                with out.block("else:"):
                    out("p = stop")
                with out.block("if p != stop or p > end:"):
                    out(f"refuse_tag({cls.__name__!r}, size)")
            out("return p")
        self.functions[name] = out.text()
        return name

    def field(self, cls: type[Struct], field: Field, target: str, depth: int) -> None:
        label = f"{cls.__name__}.{field.name}"
        nullable = self.version in field.nullable
        self.value(field.kind, target, label, depth, nullable, self.is_flexible(field))

    def value(
        self, kind: Kind, target: str, label: str, depth: int, nullable: bool, compact: bool
    ) -> None:
        """Read one value into `target`."""
        if isinstance(kind, FixedKind):
            self.fixed(kind.code, target)
        elif isinstance(kind, StructKind):
            self.nested(kind, target, label, depth, nullable)
        else:
            self.length(kind, label, nullable, compact)
            if not nullable:
                self.content(kind, target, label, depth, compact)
                return
            with self.block("if n:" if compact else "if n >= 0:"):
                self.content(kind, target, label, depth, compact)
            with self.block("else:"):
                self(f"{target} = None")
                if compact:
                    self("p += 1")

    def nested(self, kind: StructKind, target: str, label: str, depth: int, nullable: bool) -> None:
        """A struct. A nullable one begins with a byte: 1 if present, else -1 (0 in a tag)."""
        if not nullable:
            self.struct(kind.cls, depth + 1)
            self(f"{target} = o{depth + 1}")
            return
        self.fixed("b", "n")
        self.flush()
        with self.block("if n <= 0:"):
            self(f"{target} = None")
        with self.block("else:"):
            self.struct(kind.cls, depth + 1)
            self.flush()
            self(f"{target} = o{depth + 1}")

    def length(self, kind: Kind, label: str, nullable: bool, compact: bool) -> None:
        """Read a length into `n` and check it."""
        if not compact:
            self.fixed(kind.code if isinstance(kind, VariableKind) else "i", "n")
            self.flush()
            if not nullable:  # otherwise every negative length means null, as in Kafka
                with self.block("if n < 0:"):
                    self(f"refuse_length({label!r}, n)")
            return
        self.peek()
        is_string = isinstance(kind, VariableKind) and kind.name == "string"
        low, high = 0 if nullable else 1, MAX_STRING_BYTES + 1 if is_string else MAX_LENGTH
        with self.block("if n > 127:" if nullable else "if n > 127 or not n:"):
            with self.block("if n and 0 < (m := b[p + 1]) < 128:"):  # two bytes, without a call
                self("n += (m << 7) - 128")
                self("p += 1")
            with self.block("else:"):
                self(f"n, p = uvarint_within(b, p, {low}, {high}, {label!r})")

    def content(self, kind: Kind, target: str, label: str, depth: int, compact: bool) -> None:
        """Read the non-null value that follows the length."""
        if isinstance(kind, ArrayKind):
            if compact:
                self("p += 1")
            self(f"c{depth} = n - 1" if compact else f"c{depth} = n")
            self.array(kind.element, target, label, depth)
            return
        assert isinstance(kind, VariableKind)
        span = "p + 1 : (p := p + n)" if compact else "p : (p := p + n)"
        text = f"b[{span}].decode('utf-8', {NOT_UTF_8!r})"
        slices = {"string": text, "bytes": f"bytes(b[{span}])", "records": f"mv[{span}]"}
        self(f"{target} = {slices[kind.name]}")

    def array(self, element: Kind, target: str, label: str, depth: int) -> None:
        count, smallest = f"c{depth}", _smallest(element, self.version, self.flexible)
        with self.block(f"if {count} * {smallest} > end - p:"):
            self(f"refuse_count({label!r}, {count}, end - p)")
        if isinstance(element, FixedKind) and element.size < 16:
            many = f"many_{element.code}".replace("?", "z")
            self.env[many] = _many(element.code)
            self(f"{target} = list({many}[{count}].unpack_from(b, p))")
            self(f"p += {count} * {element.size}")
            return
        self(f"a{depth} = {target} = []")
        with self.block(f"while {count}:"):  # faster than a range for one element
            self(f"c{depth} -= 1")
            if isinstance(element, StructKind):
                self.struct(element.cls, depth + 1)
                item = f"o{depth + 1}"
            else:
                item = "x"
                self.value(element, item, label, depth + 1, False, self.flexible)
            self.flush()
            self(f"a{depth}.append({item})")


class _Encoder(_Source):
    """Writes `encode(message) -> parts`.

    `out` collects the small pieces of the current part; `s`, `r` and
    `a0` are the string, the records and the list being written.
    """

    def message(self, cls: type[Struct]) -> None:
        with self.block("def encode(o0):"):
            self("out = []")
            if _has_records(cls):
                self("parts = []")
            self.struct(cls, 0)
            self.flush()
            if _has_records(cls):
                with self.block("if out or not parts:"):
                    self('parts.append(b"".join(out))')
                self("return parts")
            else:
                self('return [b"".join(out)]')

    def flush(self) -> None:
        if self.codes == ["x"]:
            self(r'out.append(b"\0")')
            self.codes, self.names = [], []
        elif self.codes:
            values = ", ".join(name for name in self.names if name)
            name, _ = self.layout("pack")
            self(f"out.append({name}({values}))")

    def struct(self, cls: type[Struct], depth: int) -> None:
        o = f"o{depth}"
        plain, tagged = _fields(cls, self.version)
        for field in cls.FIELDS:
            if self.version not in field.versions and not field.ignorable:
                self.refuse(cls, field, f"{o}.{field.name}")
        for field in plain:
            self.field(cls, field, f"{o}.{field.name}", depth)
        if not self.flexible:
            return
        if not tagged:
            self.fixed("x", "")
            return
        self.flush()
        all_default = " and ".join(self.is_default(cls, f, f"{o}.{f.name}") for f in tagged)
        self(rf'out.append(b"\0" if {all_default} else {self.tags(cls, tagged)}({o}))')

    def refuse(self, cls: type[Struct], field: Field, value: str) -> None:
        """Reject a value that this version cannot hold."""
        with self.block(f"if not ({self.is_default(cls, field, value)}):"):
            self(f"refuse_value('{cls.__name__}.{field.name}', {value}, {self.version})")

    def is_default(self, cls: type[Struct], field: Field, value: str) -> str:
        """An expression that is true for the default.

        A default struct is one shared object, in which every field has its own default.
        """
        if field.default is None:
            return f"{value} is None"
        default = self.default(cls, field)
        if field.is_fresh:
            return f"({value} is not None and not {value})"
        if isinstance(field.kind, StructKind):
            # `Struct.__eq__` is slow, and a follower sets a tagged struct in every fetch.
            inner = field.kind.cls
            same = (self.is_default(inner, each, f"{value}.{each.name}") for each in inner.FIELDS)
            return f"({value} is {default} or {' and '.join([f'{value} is not None', *same])})"
        return f"{value} == {default}"

    def tags(self, cls: type[Struct], tagged: list[Field]) -> str:
        """The name of a function that writes the tagged fields that differ from their defaults."""
        name = self.bind(f"tags_{cls.__name__}", cls)
        out = self.helper()
        assert isinstance(out, _Encoder)
        with out.block(f"def {name}(o):"):
            out("tags = []")
            for field in sorted(tagged, key=lambda field: field.tag):
                value = f"o.{field.name}"
                with out.block(f"if not ({out.is_default(cls, field, value)}):"):
                    out("out = []")
                    out.field(cls, field, value, 0)
                    out.flush()
                    out('body = b"".join(out)')
                    if isinstance(field.kind, StructKind) and self.version in field.nullable:
                        out(rf'body = b"\0" if {value} is None else body')  # not -1 in a tag
                    out(f"tags.append(UVARINT[{field.tag}] + UVARINT[len(body)] + body)")
            out('return UVARINT[len(tags)] + b"".join(tags)')
        self.functions[name] = out.text()
        return name

    def field(self, cls: type[Struct], field: Field, value: str, depth: int) -> None:
        nullable = self.version in field.nullable
        if field.nullable.max >= 0 and not nullable:
            with self.block(f"if {value} is None:"):
                self(f"refuse_value('{cls.__name__}.{field.name}', None, {self.version})")
        self.value(field.kind, value, depth, nullable, self.is_flexible(field))

    def value(self, kind: Kind, value: str, depth: int, nullable: bool, compact: bool) -> None:
        if isinstance(kind, FixedKind):
            self.fixed(kind.code, value)
            return
        if not nullable:
            self.content(kind, value, depth, compact)
            return
        self.flush()
        with self.block(f"if {value} is None:"):
            self(f"out.append({_null(kind, compact)!r})")
        with self.block("else:"):
            if isinstance(kind, StructKind):
                self.fixed("b", "1")
            self.content(kind, value, depth, compact)
            self.flush()

    def content(self, kind: Kind, value: str, depth: int, compact: bool) -> None:
        """Write a value that is not null."""
        if isinstance(kind, StructKind):
            self(f"o{depth + 1} = {value}")
            self.struct(kind.cls, depth + 1)
        elif isinstance(kind, ArrayKind):
            self.array(kind.element, value, depth, compact)
        elif isinstance(kind, VariableKind):
            name = "r" if kind.name == "records" else "s"
            self(f"{name} = {value}.encode()" if kind.name == "string" else f"{name} = {value}")
            self.length(name, kind, compact)
            self("append_records(parts, out, r)" if kind.name == "records" else "out.append(s)")

    def length(self, name: str, kind: Kind, compact: bool) -> None:
        """Write the pending fixed-size values, followed by the length of `name`."""
        if not compact:
            self.fixed(kind.code if isinstance(kind, VariableKind) else "i", f"len({name})")
            self.flush()
            return
        self.flush()
        is_string = isinstance(kind, VariableKind) and kind.name == "string"
        table = "STRING_LENGTH" if is_string else "UVARINT"
        self(f"out.append(SHORT[n] if (n := len({name})) < 127 else {table}[n + 1])")

    def array(self, element: Kind, value: str, depth: int, compact: bool) -> None:
        a = f"a{depth}"
        self(f"{a} = {value}")
        self.length(a, ArrayKind(element), compact)
        if isinstance(element, FixedKind) and element.size < 16:
            many = f"many_{element.code}".replace("?", "z")
            self.env[many] = _many(element.code)
            self(f"out.append({many}[len({a})].pack(*{a}))")
            return
        is_struct = isinstance(element, StructKind)
        item = f"o{depth + 1}" if is_struct else "x"
        with self.block(f"for {item} in {a}:"):
            if isinstance(element, StructKind):
                self.struct(element.cls, depth + 1)
            else:
                self.value(element, item, depth + 1, False, self.flexible)
            self.flush()


# ------------------------------------------------------------------ the declaration


def _fields(cls: type[Struct], version: int) -> tuple[list[Field], list[Field]]:
    """The fields of this version: the ordinary ones, and the tagged ones."""
    present = [field for field in cls.FIELDS if version in field.versions]
    plain = [field for field in present if version not in field.tagged]
    return plain, [field for field in present if version in field.tagged]


def _has_records(cls: type[Struct]) -> bool:
    return any(_holds_records(field.kind) for field in cls.FIELDS)


def _holds_records(kind: Kind) -> bool:
    if isinstance(kind, ArrayKind):
        return _holds_records(kind.element)
    if isinstance(kind, StructKind):
        return _has_records(kind.cls)
    return isinstance(kind, VariableKind) and kind.name == "records"


def _smallest(kind: Kind, version: int, flexible: bool) -> int:
    """The minimum size of an array element, which limits the count."""
    if isinstance(kind, FixedKind):
        return kind.size
    if isinstance(kind, VariableKind):
        return 1 if flexible else Layout(kind.code).size
    if isinstance(kind, StructKind):
        plain, _ = _fields(kind.cls, version)
        sizes = [
            1 if version in field.nullable else _smallest(field.kind, version, flexible)
            for field in plain
        ]
        return max(1, sum(sizes) + flexible)
    return 1 if flexible else 4


def _null(kind: Kind, compact: bool) -> bytes:
    if isinstance(kind, StructKind):
        return b"\xff"
    if compact:
        return b"\0"
    return b"\xff\xff" if isinstance(kind, VariableKind) and kind.code == "h" else b"\xff" * 4


_MANY: dict[str, Layouts] = {}


def _many(code: str) -> Layouts:
    return _MANY.setdefault(code, Layouts(code))


# ---------------------------------------------------------------------- compiling

_CALLED: dict[str, Any] = {
    "SHORT": SHORT,
    "STRING_LENGTH": STRING_LENGTH,
    "UVARINT": UVARINT,
    "append_records": append_records,
    "new": object.__new__,
    "refuse_count": refuse_count,
    "refuse_length": refuse_length,
    "refuse_tag": refuse_tag,
    "refuse_value": refuse_value,
    "skip_tags": skip_tags,
    "uvarint": uvarint,
    "uvarint_within": uvarint_within,
}

Decode = Callable[[bytes | bytearray, int, int], tuple[Any, int]]
Encode = Callable[[Any], list[Part]]


def compile_decoder(cls: type[Struct], version: int, flexible: bool) -> Decode:
    """A function that reads `cls` in `version`: (buffer, position, end) -> (message, position).

    If the frame is too short, it raises IndexError or struct.error, or returns a position beyond
    the end. `schema.decode` turns all of these into one error.
    """
    source = _Decoder(version, flexible, dict(_CALLED))
    source.message(cls)
    function: Decode = _run(source, "decode", f"decode {cls.__name__} v{version}")
    return function


def compile_encoder(cls: type[Struct], version: int, flexible: bool) -> Encode:
    """A function that writes `cls` in `version`: message -> parts."""
    source = _Encoder(version, flexible, dict(_CALLED))
    source.message(cls)
    function: Encode = _run(source, "encode", f"encode {cls.__name__} v{version}")
    return function


def compile_constructor(cls: type[Struct]) -> Callable[..., None]:
    """A struct's `__init__(self, …)`, with all fields in order and their defaults.

    Keyword-only arguments would be slower: their defaults are in a dict.
    """
    source = _Source(0, False, {"FRESH": object()})
    arguments, assignments = [], []
    for field in cls.FIELDS:
        name = field.name
        default = "FRESH" if field.is_fresh else source.default(cls, field)
        arguments.append(f"{name}={default}")
        value = f"[] if {name} is FRESH else {name}" if field.is_fresh else name
        assignments.append(f"self.{name} = {value}")
    with source.block(f"def __init__({', '.join(['self', *arguments])}):"):
        for line in assignments or ["pass"]:
            source(line)
    function: Callable[..., None] = _run(source, "__init__", f"__init__ {cls.__name__}")
    return function


def _run(source: _Source, name: str, title: str) -> Any:
    """Execute the source and return its function. `inspect` can find the source."""
    text = "\n".join([*source.functions.values(), source.text()])
    filename = f"<minikafka {title}>"
    # A modification time of None keeps linecache.checkcache from looking for the file.
    linecache.cache[filename] = (len(text), None, text.splitlines(True), filename)
    exec(compile(text, filename, "exec"), source.env)
    return source.env[name]
