"""Regular expressions for topic names, in RE2's syntax, matched without backtracking.

      a(b|c)*        ─► [a] ─► ( ) ─► match          [a] reads a character
                               ▲ ├─► [b] ─┐          ( ) follows all its edges at once
                               │ └─► [c] ─┤
                               └──────────┘

A member can subscribe with an expression, and the broker matches it (KIP-848). Python's `re` tries
one path at a time, so `(a*)*b` and a 50-letter name would stall the broker for years. This
automaton follows all paths at once (Thompson's construction). A character costs at most one visit
to each state, and the number of states is limited. `select` also pauses regularly, so the broker
serves other requests in between. Kafka uses the RE2/J library for the same reason.

Topic names use only 65 different characters, so a character class is a small set.

Not done: in a pattern for topics, Unicode scripts other than Latin (`\\p{Greek}`), which no topic
name can match.
Not done: patterns with more than 10,000 characters or parts, or 50 levels of parentheses.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterable
from functools import lru_cache
from string import ascii_letters, ascii_lowercase, ascii_uppercase, digits, hexdigits
from typing import Any, NoReturn

from minikafka.wire.errors import ErrorCode, KafkaError

MAX_SIZE = 10_000
MAX_DEPTH = 50
MAX_REPEAT = 1_000
SLICE_STEPS = 10_000
"""`select` pauses after this many steps, which take a few milliseconds."""

WORD = ascii_letters + digits + "_"
ALPHABET = frozenset(WORD + ".-")
PERL_CLASSES = {"d": digits, "w": WORD, "s": ""}
POSIX_CLASSES = {
    "alnum": ascii_letters + digits, "alpha": ascii_letters, "digit": digits, "word": WORD,
    "lower": ascii_lowercase, "upper": ascii_uppercase, "xdigit": hexdigits, "punct": "._-",
    **dict.fromkeys(("ascii", "graph", "print"), WORD + ".-"),
    **dict.fromkeys(("blank", "cntrl", "space"), ""),
}  # fmt: skip
UNICODE_CLASSES = {
    "Any": WORD + ".-", "Latin": ascii_letters, "L": ascii_letters, "Ll": ascii_lowercase,
    "Lu": ascii_uppercase, "N": digits, "Nd": digits, "P": "._-", "Pc": "_", "Pd": "-", "Po": ".",
    **dict.fromkeys("CMSZ", ""),
}  # fmt: skip
ASSERTIONS = {"^": "^", "\\A": "^", "$": "$", "\\z": "$", "\\b": "b", "\\B": "B"}
CONTROLS = dict(zip("afnrtv", "\a\f\n\r\t\v", strict=True))
REPETITION = r"(?:([*+?])|\{([0-9]{1,9})(?:,([0-9]{0,9}))?\})\??"

Tree = tuple[Any, ...]
"""("read", characters), ("assert", kind), ("all", trees), ("any", trees), ("group", number, tree),
or ("repeat", tree, least, most, is_lazy), where `most` is None if there is no limit."""

MATCH = 0
"""The final state."""


class Regex:
    """A compiled expression. Raises KafkaError INVALID_REGULAR_EXPRESSION."""

    def __init__(
        self, text: str, alphabet: frozenset[str] = ALPHABET, captures: bool = False
    ) -> None:
        """`alphabet` has all characters of the names that will be matched."""
        # Each state has a character set or an assertion ("" for none), and its outgoing edges.
        self._states: list[tuple[frozenset[str] | str, list[int]]] = [(frozenset(), [])]
        self._size = 0
        self._marks: dict[int, int] = {}  # states where group n starts (2n) or ends (2n + 1)
        parser = _Parser(text, alphabet, captures)
        self._start = self._compile(parser.parse(), MATCH)
        self.group_names = parser.group_names

    def groups(self, name: str) -> list[str] | None:
        """The text of each group if the whole name matches. It needs `captures`.

        It tries the paths in Java's order, but visits a state only once at each position.
        """
        waiting, visited = [(self._start, 0, {0: 0, 1: len(name)})], set()
        while waiting:
            state, at, marks = waiting.pop()
            if (state, at) in visited:
                continue
            visited.add((state, at))
            if state == MATCH and at == len(name):
                starts = range(0, 2 * len(self.group_names), 2)
                return [name[marks.get(start, 0) : marks.get(start + 1, 0)] for start in starts]
            if state in self._marks:
                marks = {**marks, self._marks[state]: at}
            condition, edges = self._states[state]
            if isinstance(condition, str):
                if _assertions(name[at - 1 : at], name[at : at + 1])[condition]:
                    waiting += [(edge, at, marks) for edge in reversed(edges)]
            elif name[at : at + 1] in condition:
                waiting.append((edges[0], at + 1, marks))
        return None

    def select(self, names: Iterable[str]) -> Generator[None, None, list[str]]:
        """Return the names that match in full. Yields regularly to let other work run."""
        selected, steps = [], 0
        for name in names:
            active, before = [self._start], ""
            for character in (*name, ""):
                active, visited = self._step(active, before, character)
                before = character
                steps += len(visited) + 3  # a step also has a fixed cost
                if steps >= SLICE_STEPS:
                    steps = 0
                    yield
                if not character and MATCH in visited:
                    selected.append(name)
                if not active:
                    break
        return selected

    def _step(self, active: list[int], before: str, character: str) -> tuple[list[int], set[int]]:
        """Read a character ("" at the end). Returns the next states, and all visited states."""
        holds = _assertions(before, character)
        following: list[int] = []
        visited: set[int] = set()
        while active:
            state = active.pop()
            if state not in visited:
                visited.add(state)
                condition, edges = self._states[state]
                if isinstance(condition, str):
                    active += edges if holds[condition] else ()
                elif character in condition:
                    following += edges
        return following, visited

    def _compile(self, tree: Tree, then: int) -> int:
        """Add states that match `tree` and continue with state `then`. Returns the first one."""
        self._size += 1
        if self._size > MAX_SIZE:
            _refuse(f"it has more than {MAX_SIZE} parts when its repetitions are expanded")
        match tree:
            case "read" | "assert", condition:
                then = self._add(condition, [then])
            case "any", trees:
                then = self._add("", [self._compile(branch, then) for branch in trees])
            case "all", trees:
                for part in reversed(trees):
                    then = self._compile(part, then)
            case "group", number, body:
                end = self._add("", [then])
                then = self._add("", [self._compile(body, end)])
                self._marks |= {then: 2 * number, end: 2 * number + 1}
            case "repeat", body, least, most, is_lazy:
                end, place = then, int(is_lazy)  # the first edge is preferred
                if most is None:
                    then = self._add("", [end])
                    self._states[then][1].insert(place, self._compile(body, then))
                for _ in range(least, most or 0):
                    first = self._compile(body, then)
                    then = self._add("", [end, first] if is_lazy else [first, end])
                for _ in range(least):
                    then = self._compile(body, then)
        return then

    def _add(self, condition: frozenset[str] | str, edges: list[int]) -> int:
        self._states.append((condition, edges))
        return len(self._states) - 1


def _assertions(before: str, character: str) -> dict[str, bool]:
    """Which assertions hold between two characters."""
    is_boundary = (before in ("", ".", "-")) != (character in ("", ".", "-"))
    return {"": True, "^": not before, "$": not character, "b": is_boundary, "B": not is_boundary}


@lru_cache(maxsize=16)
def compile_regex(text: str) -> Regex:
    """Cached, because all members of a group usually send the same expression."""
    return Regex(text)


class _Parser:
    """A recursive descent parser. `re` only recognizes the tokens, with fixed patterns."""

    def __init__(self, text: str, alphabet: frozenset[str], captures: bool) -> None:
        self.alphabet, self.captures = alphabet, captures
        self.group_names = [""]  # by number; group 0 is the whole name
        self.text = text
        self.position = 0
        self.ignores_case = False

    def parse(self) -> Tree:
        if len(self.text) > MAX_SIZE:
            _refuse(f"it has more than {MAX_SIZE} characters")
        tree = self._alternatives(0)
        if self.position < len(self.text):
            self._fail("unexpected )")
        return tree

    def _take(self, token: str) -> re.Match[str] | None:
        found = re.compile(token, re.DOTALL).match(self.text, self.position)
        if found:
            self.position = found.end()
        return found

    def _alternatives(self, depth: int) -> Tree:
        if depth > MAX_DEPTH:
            self._fail(f"more than {MAX_DEPTH} levels of parentheses")
        trees = [self._sequence(depth)]
        while self._take(r"\|"):
            trees.append(self._sequence(depth))
        return "any", trees

    def _sequence(self, depth: int) -> Tree:
        trees: list[Tree] = []
        while not self._take(r"(?=[|)])|\Z"):
            if found := self._take(r"[\w-]+|\\Q(.*?)(?:\\E|\Z)"):
                literal = found[0] if found[1] is None else found[1]
                trees += [("read", self._set(character)) for character in literal]
            elif found := self._take(REPETITION):
                if not trees or trees[-1][0] == "repeat":
                    self._fail(f"{found[0]} has nothing to repeat")
                is_lazy = found[0][1:].endswith("?")
                trees[-1] = "repeat", trees[-1], *self._bounds(*found.groups()), is_lazy
            elif found := self._take(r"\(\?([imsU]*)(-[imsU]+)?\)"):
                self._set_flags(*found.groups(""))
            else:
                trees.append(self._atom(depth))
        return "all", trees

    def _bounds(self, sign: str | None, least: str, most: str | None) -> tuple[int, int | None]:
        if sign is not None:
            return int(sign == "+"), 1 if sign == "?" else None
        if not int(least) <= int(most or least) <= MAX_REPEAT:
            self._fail(f"repeat counts must be in ascending order and at most {MAX_REPEAT}")
        return int(least), None if most == "" else int(most or least)

    def _set_flags(self, on: str, off: str) -> None:
        """Only `i` matters: names have no line breaks, and only whole names match."""
        self.ignores_case = (self.ignores_case or "i" in on) and "i" not in off

    def _atom(self, depth: int) -> Tree:
        if found := self._take(r"\((?:(?!\?)|\?P?<\w+>|\?([imsU]*)(-[imsU]+)?:)"):
            outer_ignores_case = self.ignores_case
            self._set_flags(*found.groups(""))
            if self.captures and not found[0].endswith(":"):
                self.group_names.append(found[0].partition("<")[2][:-1])
                tree: Tree = "group", len(self.group_names) - 1, self._alternatives(depth + 1)
            else:
                tree = self._alternatives(depth + 1)
            self.ignores_case = outer_ignores_case
            return tree if self._take(r"\)") else self._fail("missing )")
        if found := self._take(r"\(\?.?"):
            self._fail(f"RE2 does not support {found[0]}")
        if found := self._take(r"[$^]|\\[AzbB]"):
            return "assert", ASSERTIONS[found[0]]
        if self._take(r"\."):
            return "read", self.alphabet
        if found := self._take(r"\[(\^?)"):
            characters = self._class_item()  # the first one may be ]
            while not self._take(r"\]"):
                characters |= self._class_item()
            return "read", self._set(characters, bool(found[1]))
        escaped = self._escaped_class()
        return "read", self._set(self._character()) if escaped is None else escaped

    def _class_item(self) -> frozenset[str]:
        if found := self._take(r"\[:(\^?)(\w*):\]"):
            return self._named(POSIX_CLASSES, found[2], bool(found[1]))
        if (escaped := self._escaped_class()) is not None:
            return escaped
        first = self._character()
        if not self._take(r"-(?!\])"):
            return self._set(first)
        last = self._character()
        if last < first:
            self._fail("the range is in descending order")
        return self._set(letter for letter in self.alphabet if first <= letter <= last)

    def _escaped_class(self) -> frozenset[str] | None:
        if found := self._take(r"\\([dswDSW])"):
            return self._named(PERL_CLASSES, found[1].lower(), found[1].isupper())
        if found := self._take(r"\\([pP])(?:(\w)|\{(\^?)(\w*)\})"):
            is_negated = (found[1] == "P") != bool(found[3])
            return self._named(UNICODE_CLASSES, found[2] or found[4], is_negated)
        return None

    def _named(self, classes: dict[str, str], name: str, is_negated: bool) -> frozenset[str]:
        if name not in classes:
            self._fail("unknown character class")
        return self._set(classes[name], is_negated)

    def _character(self) -> str:
        if found := self._take(r"[^\\]|\\[^0-9A-Za-z]"):
            return found[0][-1]
        if found := self._take(
            r"\\x(?:([0-9A-Fa-f]{2})|\{((?:10|0?[0-9A-Fa-f])[0-9A-Fa-f]{0,4})\})"
        ):
            return chr(int(found[1] or found[2], 16))
        if found := self._take(r"\\([0-7]{2,3}|0)"):
            return chr(int(found[1], 8))
        if found := self._take(r"\\([afnrtv])"):
            return CONTROLS[found[1]]
        found = self._take(r"\\.")
        return self._fail(f"RE2 does not support {found[0]}" if found else "unexpected end")

    def _set(self, characters: Iterable[str], is_negated: bool = False) -> frozenset[str]:
        text = "".join(self.alphabet.intersection(characters))
        found = frozenset(text + text.swapcase() if self.ignores_case else text)
        return self.alphabet - found if is_negated else found

    def _fail(self, reason: str) -> NoReturn:
        _refuse(f"{reason} (at position {self.position})")


def _refuse(reason: str) -> NoReturn:
    raise KafkaError(
        ErrorCode.INVALID_REGULAR_EXPRESSION, f"The regular expression is not valid: {reason}."
    )
