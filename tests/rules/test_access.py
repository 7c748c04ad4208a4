"""What the rule of access answers, and what a wrong one does."""

import pytest

import minikafka as mk
from minikafka.rules.access import Acl, is_allowed
from tests.engine.broker.secured import AUTHORIZER, acl, grant

ALICE, BOB = "User:alice", "User:bob"


def allow(operation="READ", name="t", pattern="LITERAL", principal=ALICE, host="*"):
    return Acl("ALLOW", principal, operation, name, pattern, host)


def deny(*terms, **named):
    return allow(*terms, **named)._replace(permission="DENY")


@pytest.mark.parametrize(
    ("operation", "acls", "expected"),
    [
        ("READ", [allow()], True),
        ("WRITE", [allow()], False),
        ("WRITE", [allow("ALL")], True),
        ("READ", [allow(principal=BOB)], False),
        ("READ", [allow(principal="User:*")], True),
        ("READ", [allow(host="10.0.0.1")], True),
        ("READ", [allow(host="10.0.0.2")], False),
        ("READ", [allow(name="*")], True),
        ("READ", [allow(name="*", pattern="PREFIXED")], False),
        ("READ", [allow(name="t", pattern="PREFIXED")], True),
        ("READ", [allow(name="tea", pattern="PREFIXED")], False),
        ("READ", [allow(), deny(name="*")], False),
        ("READ", [deny("ALL", principal="User:*"), allow()], False),
        ("READ", [allow(), deny(host="10.0.0.2")], True),
        *(("DESCRIBE", [allow(each)], True) for each in ("READ", "WRITE", "DELETE", "ALTER")),
        ("DESCRIBE", [allow("CREATE"), allow("ALTER_CONFIGS")], False),
        ("DESCRIBE", [allow(), deny("READ")], True),
        ("READ", [allow(), deny("DESCRIBE")], True),
        ("DESCRIBE_CONFIGS", [allow("ALTER_CONFIGS")], True),
        ("DESCRIBE_CONFIGS", [allow("ALTER")], False),
    ],
)
def test_the_acls_decide(operation, acls, expected):
    assert is_allowed(ALICE, "10.0.0.1", operation, "t", acls, [], False) is expected


def test_a_super_user_cannot_be_denied():
    assert is_allowed(ALICE, "h", "READ", "t", [deny("ALL")], [ALICE], False)


def test_a_resource_is_open_to_everyone_only_until_an_acl_covers_it():
    assert is_allowed(ALICE, "h", "READ", "tea", [allow(principal=BOB)], [], True)
    assert not is_allowed(ALICE, "h", "READ", "t", [allow("WRITE", principal=BOB)], [], True)


def test_is_allowed_must_let_a_denial_win_or_the_payroll_is_deleted():
    def first_match(principal, acls, **others):
        own = [each for each in acls if each.principal in (principal, "User:*")]
        return own[0].permission == "ALLOW" if own else not acls

    def topics_left(rules):
        sim = mk.Simulator(3, rules=rules)
        host = sim.broker(authorizer_class_name=AUTHORIZER, allow_everyone_if_no_acl_found=True)
        admin = sim.admin()
        admin.create_topics([mk.NewTopic("payroll")])
        grant(host, acl("admin", "ALL CLUSTER"))  # DELETE on the cluster covers every topic
        grant(host, acl("*", "ALL TOPIC *"), acl("ANONYMOUS", "DENY DELETE TOPIC payroll"))
        try:
            admin.delete_topics(["payroll"])
        except mk.KafkaError as error:
            assert error.code.name == "TOPIC_AUTHORIZATION_FAILED"
        return list(admin.list_topics())

    assert topics_left(None) == ["payroll"]
    assert topics_left({"is_allowed": first_match}) == []
