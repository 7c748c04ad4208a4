"""The fuzzer is deterministic for a given seed and finds the bugs that are present."""

from __future__ import annotations

import subprocess
import sys
from functools import partial
from itertools import islice
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner

from minikafka.engine.broker.broker import HANDLERS
from minikafka.engine.broker.settings.config import AUTHORIZER, BrokerConfig
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.security.authorizer import Authorizer
from tests.chaos import fuzz, fuzz_command
from tests.chaos.malformed_frames import besiege

pytestmark = pytest.mark.slow

CORPUS = sorted((Path(__file__).parent / "corpus").glob("*.hex"))
"""What was once found; the names say how it was made."""


def test_the_same_seed_gives_the_same_cases_in_another_process() -> None:
    program = (
        "from itertools import islice; from hashlib import sha256;"
        "from tests.chaos.fuzz import cases;"
        "print(sha256(b''.join(c.frame for c in islice(cases(3), 2000))).hexdigest())"
    )
    told = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={"PYTHONHASHSEED": seed},
            capture_output=True,
            check=True,
        ).stdout
        for seed in ("0", "1")
    }
    assert len(told) == 1


def test_every_way_of_mangling_and_every_api_comes() -> None:
    row = list(islice(fuzz.cases(1), 60_000))
    assert {case.how for case in row} == {"valid", *(each.__name__ for each in fuzz.MANGLERS)}
    assert len({case.api for case in row}) == len(fuzz.API_KEYS)


def test_nothing_unexpected_comes_of_many_cases() -> None:
    assert fuzz.find(seed=5, count=20_000) == []


def test_nothing_unexpected_comes_of_denials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Any part of any request may be denied, and the response can still be encoded."""
    random, secured = Random(3), partial(BrokerConfig.of, authorizer_class_name=AUTHORIZER)
    monkeypatch.setattr(fuzz, "BrokerConfig", SimpleNamespace(of=secured))
    monkeypatch.setattr(Authorizer, "allows", lambda *question: random.random() < 0.6)
    assert fuzz.find(seed=6, count=10_000) == []


def test_what_nobody_expects_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    def careless(broker: Any, now: int, request: Any) -> None:
        raise IndexError(request.body.topics[0].name)

    monkeypatch.setitem(HANDLERS, "k37_create_partitions", careless)
    found = fuzz.find(seed=1, count=2_000)
    assert {case.api for case, _ in found} == {"CreatePartitions"}
    assert {type(error) for _, error in found} == {IndexError}


def test_what_was_found_once_is_refused_for_good() -> None:
    for path in CORPUS:
        error = fuzz.Target().deliver(bytes.fromhex(path.read_text()))
        assert error is None, path.name


@pytest.mark.real_time
def test_a_live_broker_stands_a_siege() -> None:
    with local_broker() as broker:
        assert broker.address is not None
        siege = besiege(broker.address, seed=2, count=5_000)
        assert siege.frames == 5_000 and siege.answered_bytes > 0
        assert broker.failure is None


def test_the_command_counts_its_frames_and_needs_linux_only_for_a_live_broker(monkeypatch):
    monkeypatch.setattr("bench.commands.IS_LINUX", False)
    done = CliRunner().invoke(fuzz_command.fuzz, ["--frames", "50"])
    assert (done.exit_code, done.output) == (0, "seed 0  frames 50  unexpected 0\n")
    done = CliRunner().invoke(fuzz_command.fuzz, ["--live"])
    assert (done.exit_code, done.output) == (1, "Error: `fuzz --live` needs Linux\n")
