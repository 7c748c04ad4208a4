"""The checks of chapter 11 refuse wrong answers with a useful hint."""

import pytest

from minikafka.lab import check, museum


@pytest.mark.slow
@pytest.mark.parametrize(
    ("acks", "min_isr", "idempotence", "hint"),
    [(1, 2, False, "lost"), ("all", 1, True, "lost"), ("all", 2, False, "written twice")],
)
def test_the_bakery_needs_each_setting(acks, min_isr, idempotence, hint):
    verdict = check("11.1", {"acks": acks, "min_isr": min_isr, "idempotence": idempotence})
    assert not verdict.is_accepted and hint in verdict.why


def test_the_bakery_is_not_safe_without_acknowledgements():
    assert not check("11.1", {"acks": 0, "min_isr": 2, "idempotence": False}).is_accepted


@pytest.mark.slow
def test_any_schedule_that_duplicates_a_record_is_accepted():
    assert check("11.2", museum.EXHIBITS["retries without sequence numbers"].acts).is_accepted
    assert "one or two acts" in check("11.2", []).why


def test_a_promise_must_hold_with_our_rules():
    def broken(sim):
        raise AssertionError("no tea")

    assert "fails with our rules too" in check("11.3", broken).why
