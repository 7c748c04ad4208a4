"""Bad input to `minikafka transactions` and to the admin's calls. See also interop/."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import minikafka as mk

from .conftest import Call


@pytest.fixture(scope="module")
def admin(address: str) -> Iterator[mk.Admin]:
    with mk.Admin(address) as admin, mk.Producer(address, transactional_id="till") as producer:
        admin.create_topics([mk.NewTopic("orders", 1)])
        producer.init_transactions()
        yield admin


@pytest.mark.parametrize(
    ("words", "code", "text"),
    [
        ("list", 0, "transactional id till  state Empty"),
        ("describe", 0, "start time ms none  partitions none"),
        ("describe tilll", 1, "there is no transaction tilll; did you mean till?"),
        ("abort other", 1, "`minikafka transactions list` lists them"),
        ("abort till", 1, "till has no open transaction"),
        ("abort", 2, "specify either an ID, or"),
        ("abort till --partition 0", 2, "specify either an ID, or"),
        ("abort --topic orders --partition 0", 2, "specify either an ID, or"),
        ("abort --topic orders --partition 3 --start-offset 0", 1, "has no partition 3"),
        ("abort --topic orders --partition 0 --start-offset 0", 1, "starts at offset 0"),
        ("list --topic ordres", 1, "did you mean orders?"),
    ],
)
def test_commands(
    admin: mk.Admin, address: str, call: Call, words: str, code: int, text: str
) -> None:
    done = call("transactions", *words.split(), "-b", address)
    assert done.code == code and text in done.output + done.errors
    assert list(admin.list_transactions()) == ["till"]


def test_calls(admin: mk.Admin) -> None:
    with pytest.raises(mk.KafkaError, match="there is no state 'Open'"):
        admin.list_transactions(states="Open")
    with pytest.raises(mk.KafkaError, match="INVALID_REGULAR_EXPRESSION"):
        admin.list_transactions(pattern="(")
    with pytest.raises(mk.KafkaError, match="other: There is no such transactional id"):
        admin.describe_transactions("other")
    with pytest.raises(mk.KafkaError, match="UNKNOWN_TOPIC_OR_PARTITION"):
        admin.describe_producers([("other", 0)])
    with pytest.raises(TypeError, match="transactional_id must be a str"):
        admin.force_terminate_transaction(["till"])
    with pytest.raises(ValueError, match="producer_epoch"):
        admin.abort_transaction(("orders", 0), 1, 1 << 15, 0)


def test_forcing_an_end_sends_the_request_timeout_as_javas_client_does() -> None:
    sim = mk.Simulator()
    sim.broker()
    admin = sim.admin(request_timeout_ms=7_000)
    admin.force_terminate_transaction("payroll")
    assert admin.describe_transactions(["payroll"])["payroll"].timeout_ms == 7_000
