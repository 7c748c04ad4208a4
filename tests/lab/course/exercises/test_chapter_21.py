"""Chapter 21's checks name what is wrong, and its SCRAM cells give the same result in a browser."""

import hashlib
from dataclasses import replace

import pytest
from kernel.standins import pbkdf2_hmac

from minikafka.engine.admin import Acl
from minikafka.lab import check

TOPIC = Acl("User:kitchen", "read", "topic", "orders")
GROUP = Acl("User:kitchen", "read", "group", "cooks")
PREFIX = Acl("User:ann", "all", "topic", "ann-", "prefixed")
AUDIT = Acl("User:ann", "delete", "topic", "ann-audit", permission="deny")


@pytest.mark.parametrize(
    ("exercise", "answer", "hint"),
    [
        ("21.1", "carol", "not 'carol'"),
        ("21.2", TOPIC, "pass a list"),
        ("21.2", [GROUP], "kitchen cannot read orders"),
        ("21.2", [GROUP, Acl("User:kitchen", "all", "topic", "orders")], "also write to orders"),
        ("21.2", [GROUP, Acl("User:kitchen", "read", "topic", "*")], "also read orders-old"),
        ("21.2", [GROUP, Acl("User:*", "read", "topic", "orders")], "ann can also read"),
        ("21.2", [TOPIC, Acl("User:kitchen", "read", "group", "*")], "also use the group cooks-2"),
        ("21.2", [TOPIC, Acl("User:kitchen", "all", "group", "cooks")], "also delete the group"),
        ("21.2", [TOPIC, GROUP, Acl("User:kitchen", "alter", "cluster")], "not need the"),
        ("21.2", [TOPIC, GROUP, replace(TOPIC, operation="alter_configs")], "ALTER_CONFIGS on"),
        ("21.3", [PREFIX, AUDIT, Acl("User:ann", "read", "topic", "*")], "READ on the topic *"),
        ("21.3", [PREFIX, replace(AUDIT, pattern="prefixed")], "cannot delete ann-audit-draft"),
        ("21.3", [PREFIX], "also delete ann-audit"),
        (
            "21.3",
            [PREFIX, Acl("User:ann", "all", "topic", "ann-audit", "literal", "deny")],
            "write",
        ),
    ],
)
def test_a_wrong_answer_gets_its_hint(exercise, answer, hint):
    verdict = check(exercise, answer)
    assert not verdict.is_accepted and hint in verdict.why


@pytest.mark.parametrize("name", ["sha256", "sha512"])
def test_the_browser_hashes_a_password_as_openssl_does(name):
    arguments = name, b"green-tea", b"salt", 4096
    assert pbkdf2_hmac(*arguments) == hashlib.pbkdf2_hmac(*arguments)
