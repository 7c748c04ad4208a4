"""Invents the random faults of one seed of a search.

Each seed draws only a few kinds of fault. Rare combinations then happen often, because no other
fault gets in their way (Groce et al., *Swarm Testing*).
"""

from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple

LINK_FAULTS = ("cut", "cut-one-way", "slow")
NODE_FAULTS = ("kill", "power", "pause", "isolate", *LINK_FAULTS)
"""Each is the name of an act (simulator/replay/fault_phrases.py)."""
PROGRAM_FAULTS = ("kill", "kill", "kill", "pause", "isolate")


class Fault(NamedTuple):
    """A fault and its repair."""

    at_ms: int
    what: str
    target: str  # a node's id, or a role such as "@leader"
    other: str = ""  # the other end of a link
    for_ms: int = 0


class ProgramFault(Fault):
    """A fault whose target is a program of the story."""


def invent_faults(
    seed: int, nodes: Sequence[int], first_ms: int, last_ms: int, programs: Sequence[str] = ()
) -> list[Fault]:
    """Generate faults for a reader's cluster, of a few kinds, that are all over by `last_ms`.

    Only one node loses power, because Kafka promises nothing if several lose their data at once.
    If there are programs, half of the seeds spare the nodes.
    """
    random = Random(f"{seed}/faults")
    span_ms = last_ms - first_ms
    faults = list(_on_nodes(random, [*map(str, nodes)], span_ms))
    if programs:
        faults = random.choice(([], faults))
        faults += _on_programs(random, programs, span_ms)
    return sorted(fault._replace(at_ms=first_ms + fault.at_ms) for fault in faults)


def _on_nodes(random: Random, names: list[str], span_ms: int) -> Iterator[Fault]:
    kinds = ["kill", *random.sample(NODE_FAULTS, random.randint(1, 3))]
    roles = random.choice(([], ["@leader"], ["@leader", "@leader", "@controller"]))
    targets = names + roles * 2
    at_ms = random.uniform(0, 0.3) * span_ms
    unplugged = random.choice(names)
    for _ in range(random.randint(3, 9)):
        pause_ms = random.choice((0.005, 0.03, 0.1, 0.2)) * span_ms
        at_ms = (at_ms + pause_ms) % (0.8 * span_ms + 1)
        what = random.choice(kinds)
        target = unplugged if what == "power" else random.choice(targets)
        other = random.choice(names) if what in LINK_FAULTS else ""
        longest_ms = (span_ms - at_ms) * random.choice((0.05, 0.3, 1, 1))
        yield Fault(int(at_ms), what, target, other, int(longest_ms * random.random()))


def _on_programs(random: Random, programs: Sequence[str], span_ms: int) -> Iterator[Fault]:
    for _ in range(random.randint(2, 6)):
        at_ms = random.uniform(0, 0.8) * span_ms
        longest_ms = (span_ms - at_ms) * random.choice((0.05, 0.3, 1))
        for_ms = int(longest_ms * random.random())
        what = random.choice(PROGRAM_FAULTS)
        yield ProgramFault(int(at_ms), what, random.choice(programs), for_ms=for_ms)
