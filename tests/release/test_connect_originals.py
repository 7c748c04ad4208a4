"""All cases of the comparison with the original converters and transforms, and random ones."""

from itertools import batched
from random import Random
from struct import unpack

import pytest

from tests.connect import cases, judge
from tests.connect.cases import LONG, TEXT, pair, step, typed
from tests.connect.judge import case


@pytest.mark.parametrize("kind", [*cases.KINDS, cases.older_unwraps])
def test_every_case(kind, tmp_path):
    print(kind.__name__, judge.check(kind(), tmp_path, is_older=kind is cases.older_unwraps))


def random_cases(random):
    number = random.randrange(-(1 << 63), 1 << 63) >> random.randrange(64)
    fraction = unpack("f", random.randbytes(3) + bytes([random.randrange(0x30, 0x48)]))[0]
    schema, value = random.choice(
        [(LONG, number), (TEXT, str(number)), (typed("double"), fraction), (None, -fraction)]
    )
    first, second = (step("Cast$Value", spec=f"f:{random.choice(cases.TYPES[:4])}") for _ in "12")
    yield case(cases.in_a_row(schema, value), first, second)
    yield case(pair(schema, value), step("Cast$Value", spec=random.choice(cases.TYPES)))
    kind, moment = "TimestampConverter$Value", random.randrange(-(10**13), 10**14)
    pattern = random.choice([each for each in cases.FORMATS if "yyyy" in each or each[0] == "H"])
    back = step(kind, target_type=random.choice(cases.TARGETS), format=pattern)
    back["unix.precision"] = random.choice(cases.PRECISIONS[:3])
    yield case(pair(LONG, moment), step(kind, target_type="string", format=pattern), back)
    lines = "".join(random.choices(["\n", "\r", "\r\n", "a", "둘"], k=20)) + "\n"
    yield {"file": judge.latin(lines.encode())}


@pytest.mark.search("seeds", [range(500)])
def test_random_cases(seeds, tmp_path_factory):
    for batch in batched(seeds, 1_000, strict=False):
        drawn = [each for seed in batch for each in random_cases(Random(seed))]
        print(judge.check(drawn, tmp_path_factory.mktemp("cases")))
