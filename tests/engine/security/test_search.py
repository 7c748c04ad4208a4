"""The fault search covers a secured cluster."""

import pytest

from minikafka.engine.broker import forwarding
from tests.chaos.chaos import Chaos
from tests.chaos.chaos_command import play
from tests.chaos.schedules import SECURITY_SEED

pytestmark = pytest.mark.slow

QUIET = {"security": "true", "tail.ms": "1000"}


@pytest.mark.sample(where=lambda seed: seed == SECURITY_SEED)
@pytest.mark.parametrize("seed", range(SECURITY_SEED, SECURITY_SEED + 2))
def test_a_seed_passes(seed):
    assert play(seed, True) == (seed, None)


def test_it_finds_a_rule_that_allows_everything():
    outcome = Chaos(1, [], setup=QUIET, rules={"is_allowed": lambda *arguments: True}).outcome()
    assert outcome.startswith("Access: the guest has written to orders")


def test_it_finds_an_envelope_that_loses_its_principal(monkeypatch):
    unwrap = forwarding.unwrap

    def as_the_broker(outer):
        inner = unwrap(outer)
        inner.channel.principal = outer.channel.principal
        return inner

    monkeypatch.setattr("minikafka.engine.broker.member.unwrap", as_the_broker)
    outcomes = (Chaos(seed, [], setup=QUIET).outcome() or "" for seed in range(5))
    assert any(each.startswith("Access: the guest has deleted") for each in outcomes)
