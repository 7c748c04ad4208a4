"""An *act* is a fault or a repair at a given time. This file reads and writes acts.

      in words                                              in the short form
      11 s: kill broker-3                                   11000k3
      11.8 s: cut the link between broker-1 and broker-2    11800c1-2
      3 s: kill shout-1                                     3000k@shout-1
      4 s: kill the leader of orders-0                      4000k=orders-0

An act can name a program (programs/process.py), or a partition's leader at that time. stories.py
carries acts out.

docs/experiments.md#faults-in-words has the usual phrases. These are the others:

- `drop message 812`, `duplicate message 812`, `delay message 812 by 500 ms`: the number is that of
  its `sent` event. The messages behind it on its connection are dropped or delayed too.
- `align the election timers`, `spread the election timers`: controllers stand for election
  together, or in turn. `expire the timer of controller-2` makes one ask for pre-votes now.
- `cut off the rack of broker-2`, `reconnect the rack of broker-2`.
- `send a record`, `send a record to partition 1`: a producer called `you` sends it with `acks=all`.
- `set min.insync.replicas to 2`, for all topics.
- `let feed create 3 partitions`, only at 0 s.

The acts for timers, records and `min.insync.replicas` work only with the engine's brokers.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from difflib import get_close_matches
from urllib.parse import quote, unquote

from minikafka.simulator.hardware import MAX_SLOWDOWN

LETTERS = {
    "kill": "k",
    "power": "p",
    "pause": "z",
    "isolate": "i",
    "cut": "c",
    "cut-one-way": "o",
    "slow": "s",
    "mend": "m",
    "lose": "l",
    "delay": "d",
    "repeat": "r",
    "align": "a",
    "spread": "t",
    "expire": "e",
    "cut-rack": "b",
    "mend-rack": "u",
    "send": "w",
    "min-isr": "n",
    "stop": "x",
    "widen": "y",
    "close": "q",
    "wait": "h",
    "slow-disk": "f",
    "slow-processor": "g",
    "replace-disk": "j",
}
"""The acts and their letters in the short form. "close" is a node's clean shutdown, and "stop" is a
program's SIGTERM. A search uses "wait", and the search of a script also "stop" and "widen"."""
LONGEST_WAIT_MS = 180_000
"""How long the "wait" acts of one run may take together. It also bounds the runs of a search."""
WORDS = {
    "kill": ["kill {one}"],
    "power": ["power off {one}"],
    "close": ["stop {one}"],
    "pause": ["pause {one}"],
    "isolate": ["isolate {one}", "cut off {one}"],
    "cut": ["cut the link between {one} and {two}"],
    "cut-one-way": ["cut the link from {one} to {two}"],
    "slow": ["slow down the link between {one} and {two}", "slow down {one}"],
    "slow-disk": ["slow down the disk of {one} by a factor of {amount}"],
    "slow-processor": [
        "slow down the processor of {one} by a factor of {amount}",
        "slow down the cpu of {one} by a factor of {amount}",
    ],
    "replace-disk": ["replace the disk of {one}"],
    "mend": [
        "repair {one}",
        "restart {one}",
        "resume {one}",
        "reconnect {one}",
        "repair the link between {one} and {two}",
    ],
    "lose": ["drop message {number}"],
    "delay": ["delay message {number} by {amount} ms"],
    "repeat": ["duplicate message {number}"],
    "align": ["align the election timers"],
    "spread": ["spread the election timers"],
    "expire": ["expire the timer of {one}"],
    "cut-rack": ["cut off the rack of {one}"],
    "mend-rack": ["reconnect the rack of {one}"],
    "send": ["send a record to partition {number}", "send a record"],
    "min-isr": ["set min.insync.replicas to {number}"],
    "stop": ["send SIGTERM to {one}"],
    "widen": ["let feed create {number} partitions"],
    "wait": ["let {number} ms pass"],
}
"""How a reader writes each act after its time, as in "5 s: kill broker-3"."""
_NODE, _NUMBER = r"(?:broker|controller|node)[- ](\d{1,9})", r"(\d{1,12})"
_BLANKS = {"one": _NODE, "two": _NODE, "number": _NUMBER, "amount": _NUMBER}
FOR_ALL = ("align", "spread")
FOR_LINKS = ("cut", "cut-one-way", "slow")
FOR_MESSAGES = ("lose", "delay", "repeat")
FOR_TOPICS = ("send", "min-isr")
FOR_PROGRAMS = ("kill", "stop", "pause", "isolate", "mend")
WITHOUT_NODES = (*FOR_ALL, *FOR_MESSAGES, *FOR_TOPICS, "widen", "wait")
QUORUM = "__cluster_metadata-0"
"""The partition whose leader is the active controller."""
SLOWDOWNS = ("slow-disk", "slow-processor")
FOR_LEADERS = (
    *("kill", "power", "close", "pause", "isolate", "slow", "mend"),
    *(*SLOWDOWNS, "replace-disk"),
)
FOR_RACKS = ("cut-rack", "mend-rack")
FOR_THE_ENGINE = ("expire", *FOR_ALL, *FOR_TOPICS)
"""These reach into a node, so they do not work on one from `sim.server`."""
_WHAT = {letter: what for what, letter in LETTERS.items()}
_ACT = re.compile(r"(\d{1,12})([a-z])(\d{0,12})(?:-(\d{1,12}))?")
_PROGRAM_ACT = re.compile(r"(\d{1,12})([kx][1-9]\d{0,11}|[kxzim])@([\w%-]+)")
_LEADER_ACT = re.compile(r"(\d{1,12})([fg][1-9]\d{0,11}|[kpqzismj])=([\w%-]+-\d{1,9})")
_PARTITION = r"([\w.-]+-\d{1,9})"
_PROGRAM = r"(?:(?:program|process) (.+?)|(?!(?:broker|controller|node)-)(\w+-\d+))"
"""A name that a program has by default, such as shout-1, needs no word before it."""


@dataclass(frozen=True, order=True)
class Act:
    """A fault or a repair at a given time.

    `broker` and `other` store the numbers of the short form, whatever they mean. To read one, use
    the property with its meaning, which is None for other acts:

        5000c1-2         nodes     (1, 2)        5000w1           partition   1
        5000d812-500     message   812           5000n2           value       2
                         delay_ms  500           5000k2@shout-1   step        2
        5000f3-100       factor    100
    """

    at_ms: int
    what: str
    broker: int = 0
    other: int = 0
    program: str = ""
    leader_of: str = ""
    """A partition, such as "orders-0". A repair applies to the leaders that such acts have hit."""
    roles: tuple[str, ...] = field(default=(), compare=False, repr=False)
    """What its words call each of its nodes: "broker", "controller" or "node"."""

    def __str__(self) -> str:
        letter = LETTERS.get(self.what, self.what)
        if self.leader_of:
            return f"{self.at_ms}{letter}{self.factor or ''}={quoted(self.leader_of)}"
        if self.program:
            return f"{self.at_ms}{letter}{self.broker or ''}@{quoted(self.program)}"
        broker = "" if self.what in FOR_ALL and not self.broker else self.broker
        return f"{self.at_ms}{letter}{broker}{f'-{self.other}' * bool(self.other)}"

    @classmethod
    def parse(cls, text: str) -> Act:
        """Read "5 s: kill broker-3", or its short form "5000k3". Raises ValueError."""
        if found := _PROGRAM_ACT.fullmatch(text):
            step = int(found[2][1:] or 0)
            return cls(int(found[1]), _WHAT[found[2][0]], step, program=unquote(found[3]))
        if found := _LEADER_ACT.fullmatch(text):
            factor = int(found[2][1:] or 0)
            act = cls(int(found[1]), _WHAT[found[2][0]], 0, factor, leader_of=unquote(found[3]))
        elif not (found := _ACT.fullmatch(text)):
            act = _parse_words(text)
        elif (what := _WHAT.get(found[2])) and (found[3] or what in FOR_ALL):
            act = cls(int(found[1]), what, int(found[3] or 0), int(found[4] or 0))
        else:
            raise ValueError(f"{text!r} is not an act; 11000k3 kills broker 3 at 11000 ms")
        if act.what == "stop" and not act.program:
            raise ValueError(
                f"{text!r} is not an act; only a program can get SIGTERM, so write "
                f"'stop broker-{act.broker}'"
            )
        if act.what == "widen" and (act.at_ms or not 0 < act.broker <= 100):
            raise ValueError(f"{text!r} is not an act; it needs 0 s, and 1 to 100 partitions")
        if act.what == "delay" and not act.delay_ms:
            raise ValueError(f"{text!r} needs a delay in ms, such as {act}-1000")
        if act.factor is not None and not 1 <= act.factor <= MAX_SLOWDOWN:
            raise ValueError(f"{text!r} is not an act; the factor must be 1 to {MAX_SLOWDOWN:,}")
        if act.what in FOR_LINKS and act.nodes and act.broker == act.other:
            raise ValueError(f"{text!r} is not an act; a link needs two different nodes")
        if act.value is not None and not 0 < act.value < 1 << 31:
            raise ValueError(f"{text!r} is not an act; min.insync.replicas counts from 1")
        return act

    @property
    def nodes(self) -> tuple[int, ...]:
        """The ids of the nodes that this act names."""
        if self.program or self.leader_of or self.what in WITHOUT_NODES:
            return ()
        is_link = (self.other and self.factor is None) or self.what in ("cut", "cut-one-way")
        return (self.broker, self.other) if is_link else (self.broker,)

    @property
    def message(self) -> int | None:
        """The number of the message's "sent" event in the trace."""
        return self.broker if self.what in FOR_MESSAGES else None

    @property
    def delay_ms(self) -> int | None:
        """How much later a delayed message arrives."""
        return self.other if self.what == "delay" else None

    @property
    def factor(self) -> int | None:
        """How many times as long a slow disk or processor takes."""
        return self.other if self.what in SLOWDOWNS else None

    @property
    def wait_ms(self) -> int:
        """How long this act keeps the story waiting."""
        return self.broker if self.what == "wait" else 0

    @property
    def partition(self) -> int | None:
        """The partition to which a record is sent."""
        return self.broker if self.what == "send" else None

    @property
    def value(self) -> int | None:
        """The new value of a config."""
        return self.broker if self.what == "min-isr" else None

    @property
    def step(self) -> int | None:
        """The step of a program at which a kill or a signal strikes (programs/process.py)."""
        return self.broker if self.program and self.broker else None

    @property
    def words(self) -> str:
        """A description, such as "kill broker 3"."""
        fitting = [each for each in WORDS[self.what] if ("{two}" in each) == bool(self.other)]
        roles = *self.roles, "broker", "broker"
        one, two = f"{roles[0]} {self.broker}", f"{roles[1]} {self.other}"
        if self.leader_of:
            one = _the_leader(self.what, self.leader_of)
        if self.program:
            one = self.program
            one = one if re.fullmatch(_PROGRAM, one) and " " not in one else f"program {one}"
            one += f" at step {self.step}" if self.step else ""
        words = (fitting or WORDS[self.what])[0]
        return words.format(one=one, two=two, number=self.broker, amount=self.other)

    @property
    def spelled(self) -> str:
        """The act as a reader writes it, such as "5 s: kill broker-3"."""
        seconds = f"{self.at_ms // 1_000}.{self.at_ms % 1_000:03}".rstrip("0").rstrip(".")
        words = (
            self.words
            if self.program
            else re.sub(r"(broker|controller|node) (?=\d)", r"\1-", self.words)
        )
        return f"{seconds} s: {words}"


def _parse_words(text: str) -> Act:
    """Read an act such as "5 s: kill broker-3". Raises ValueError."""
    when, _, words = " ".join(text.lower().split()).partition(":")
    time = re.fullmatch(r"(\d{1,9}(?:\.\d+)?) ?(s|ms) ?", when)
    if time is None:
        raise ValueError(f"{text!r} is not an act; begin with its time, as in '5 s: kill broker-3'")
    at_ms = round(float(time[1]) * (1_000 if time[2] == "s" else 1))
    examples = []
    for what, wordings in WORDS.items():
        for wording in wordings:
            name = "consumer-1" if what == "stop" else "broker-1"
            examples.append(wording.format(one=name, two="broker-2", number=1, amount=500))
            if found := re.fullmatch(wording.format_map(_BLANKS), words.strip()):
                one, two, *_ = *map(int, found.groups()), 0, 0
                roles = re.findall(r"(broker|controller|node)[- ]\d", words)
                return Act(at_ms, what, one, two, roles=tuple(roles))
    written = text.partition(":")[2].strip()  # a name keeps its case
    of_leader = re.sub("(?i)active controller", f"leader of {QUORUM}", written)
    for what in FOR_LEADERS:
        for wording in _wordings_for_one(what):
            for name in "orders-0", QUORUM:
                examples.append(wording.format(one=_the_leader(what, name), amount=500))
            pattern = wording.format(one=_the_leader(what, _PARTITION), amount=_NUMBER)
            if found := re.fullmatch(pattern, of_leader, re.IGNORECASE):
                partition, factor, *_ = *found.groups(), 0
                return Act(at_ms, what, other=int(factor), leader_of=str(partition))
    for what in FOR_PROGRAMS:
        for wording in _wordings_for_one(what):
            pattern = wording.format(one=_PROGRAM)
            pattern += r"(?: at step ([1-9]\d{0,11}))?" if what in ("kill", "stop") else "()"
            if found := re.fullmatch(pattern, written, re.IGNORECASE):
                return Act(at_ms, what, int(found[3] or 0), program=found[1] or found[2])
    beginning = re.sub(r"\d+", "1", words.strip())
    completions = [each for each in examples if each.startswith(f"{beginning} ")]
    nearest = completions or get_close_matches(words.strip(), examples, 1, cutoff=0.5)
    hint = f"the nearest is {nearest[0]!r}" if nearest else f"there are: {'; '.join(examples)}"
    verb = "send SIGTERM to" if words.split()[:1] == ["stop"] else "kill"
    raise ValueError(f"{text!r} is not an act; {hint}; for a program, write '{verb} program NAME'")


def _wordings_for_one(what: str) -> list[str]:
    return [each for each in WORDS[what] if "{two}" not in each]


def _the_leader(what: str, partition: str) -> str:
    """By the time of a repair, another broker usually leads."""
    role = "active controller" if partition == QUORUM else f"leader of {partition}"
    return f"the former {role}" if what == "mend" else f"the {role}"


def _checked(act: str | Act) -> Act:
    parsed = Act.parse(str(act))
    return act if isinstance(act, Act) and act == parsed else parsed  # the short form has no roles


def parse_acts(acts: Iterable[str | Act]) -> tuple[Act, ...]:
    """Check acts, and sort them by time. Raises ValueError."""
    if isinstance(acts, str):
        raise ValueError(f"acts must be a list, such as [{acts!r}]")
    parsed = [_checked(act) for act in acts]
    if sum(act.wait_ms for act in parsed) > LONGEST_WAIT_MS:
        raise ValueError(f"the acts of one run can let at most {LONGEST_WAIT_MS} ms pass")
    return tuple(sorted(parsed, key=lambda act: act.at_ms))


def quoted(text: str) -> str:
    """A name in the short form, which allows only letters, digits, "_", "-" and "%"."""
    return quote(text, safe="").replace(".", "%2E").replace("~", "%7E")
