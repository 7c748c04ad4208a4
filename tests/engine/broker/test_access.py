"""Access control on one broker: what a comparison with Apache Kafka's verdicts cannot see."""

import time

import pytest

from minikafka.engine.broker.access import MAX_LOGGED
from minikafka.engine.broker.api_table import APIS
from minikafka.engine.controller.controller import NewTopic
from minikafka.engine.security.acls import Operation, PatternType, Permission, ResourceType
from minikafka.engine.security.authorizer import MAX_ANSWERS
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import REQUESTS, alter_client_quotas
from minikafka.wire.messages.create_acls import CreateAclsRequest
from minikafka.wire.messages.delete_acls import DeleteAclsFilter, DeleteAclsRequest
from minikafka.wire.messages.describe_acls import DescribeAclsRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic

from .secured import AUTHORIZER, acl
from .talk import Client, batch_of, fetch_request, produce_request, values_of

DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
SECURED = {"authorizer_class_name": AUTHORIZER, "super_users": "User:root; User:ANONYMOUS"}
EVERY = ResourceType.ANY, None, PatternType.ANY, None, None, Operation.ANY, Permission.ANY


@pytest.fixture
def broker(start):
    """The topics t and u. The client of `broker.ask` is a super user, unless another is given."""
    broker = start(**SECURED)
    broker.create("t"), broker.create("u")
    return broker


def user(name, host="10.0.0.1"):
    client = Client(f"{host}:4711")
    client.channel.principal = f"User:{name}"
    return client


def add(broker, *acls):
    results = broker.ask(CreateAclsRequest(list(acls)), 3).results
    assert [each.error_code for each in results] == [0] * len(acls)


def remove_all(broker):
    broker.ask(DeleteAclsRequest([DeleteAclsFilter(*EVERY)]), 3)


def write(broker, client, topic="t", size=3):
    return broker.ask(produce_request(batch_of(bytes(size)), topic), 9, client)


def write_error(broker, client, topic="t"):
    return write(broker, client, topic).responses[0].partition_responses[0].error_code


@pytest.mark.parametrize("key", APIS, ids=lambda key: APIS[key].name)
def test_each_row_says_what_it_requires_in_fields_that_exist(key):
    assert APIS[key].needs is not None
    for need in (*APIS[key].needs, *APIS[key].controller_needs):
        message = REQUESTS[key].RESPONSE if need.scope == "shown" else REQUESTS[key]
        if need.scope != "inside" and need.kind != ResourceType.CLUSTER:
            assert need.field in [field.name for field in message.FIELDS]


def test_without_an_authorizer_the_acl_requests_say_so(start):
    broker = start()
    results = [
        broker.ask(DescribeAclsRequest(*EVERY), 3),
        *broker.ask(CreateAclsRequest([acl("bob", "READ TOPIC t")]), 3).results,
        *broker.ask(DeleteAclsRequest([DeleteAclsFilter(*EVERY)]), 3).filter_results,
    ]
    assert [each.error_code for each in results] == [ErrorCode.SECURITY_DISABLED] * 3
    assert all("authorizer.class.name" in each.error_message for each in results)


def test_acls_take_effect_at_once_and_survive_a_crash(broker):
    assert write_error(broker, user("bob")) == DENIED
    add(broker, acl("bob", "WRITE TOPIC t"))
    assert write_error(broker, user("bob")) == 0
    broker.start(**SECURED)
    assert [write_error(broker, user(name)) for name in ("bob", "eve", "root")] == [0, DENIED, 0]
    remove_all(broker)
    assert write_error(broker, user("bob")) == DENIED


def test_an_acl_may_name_a_host_in_any_spelling(broker):
    add(broker, acl("bob", "WRITE TOPIC t", "10.0.0.1"))
    add(broker, acl("bob", "WRITE TOPIC t", "0:0:0:0:0:0:0:1"))
    hosts = "10.0.0.1", "[::ffff:10.0.0.1]", "[::1]", "10.0.0.2", "[::2]"
    assert [write_error(broker, user("bob", each)) for each in hosts] == [0, 0, 0, DENIED, DENIED]


@pytest.mark.parametrize("topics", [["u"], ["t", "u"]])
def test_a_denied_produce_without_acks_closes_the_connection(broker, topics):
    add(broker, acl("bob", "WRITE TOPIC t"))
    bob, request = user("bob"), produce_request(None, acks=0)
    request.topic_data = [produce_request(batch_of(b"x"), each).topic_data[0] for each in topics]
    broker.send(request, 9, bob)
    assert "denied" in bob.closed and not bob.answers
    ends = {each.topic: each.log_end_offset for each in broker.broker.statistics().partitions}
    assert ends == {"t": int("t" in topics), "u": 0}


def test_a_waiting_fetch_gets_no_record_after_its_acl_is_deleted(broker):
    add(broker, acl("bob", "READ TOPIC t"))
    bob = user("bob")
    session = broker.fetch((0, 0), client=bob, session_epoch=0).session_id
    broker.send(fetch_request(session_id=session, session_epoch=1, max_wait_ms=5_000), 12, bob)
    remove_all(broker)
    assert not bob.answers
    broker.produce(b"secret")
    (partition,) = bob.answers.pop().responses[0].partitions
    assert (partition.error_code, values_of(partition)) == (DENIED, [])


def test_a_session_on_an_unknown_id_does_not_read_the_topic_that_gets_it(broker):
    bob, records = user("bob"), broker.broker.plan_topic(NewTopic("new", 1, 1, [], {}))
    request = fetch_request((0, 0), topic_id=records[0].topic_id, session_epoch=0)
    first = broker.ask(request, 13, bob)
    broker.commit(records)
    broker.produce(b"secret", topic="new")
    second = broker.ask(fetch_request(session_id=first.session_id, session_epoch=1), 13, bob)
    codes = [each.responses[0].partitions[0].error_code for each in (first, second)]
    assert codes == [ErrorCode.UNKNOWN_TOPIC_ID, DENIED]


def test_a_user_can_neither_continue_nor_close_the_session_of_another(broker):
    add(broker, acl("*", "READ TOPIC t"))
    bob, eve = user("bob"), user("eve")
    session = broker.fetch((0, 0), client=bob, session_epoch=0).session_id
    taken = broker.fetch(client=eve, session_id=session, session_epoch=1)
    assert taken.error_code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    broker.fetch(client=eve, session_id=session, session_epoch=-1)
    assert broker.fetch(client=bob, session_id=session, session_epoch=1).error_code == 0


def test_a_denied_client_creates_no_topic(broker):
    add(broker, acl("bob", "DESCRIBE TOPIC *"), acl("bob", "CREATE TOPIC bob-…"))
    wanted = [MetadataRequestTopic(name=name) for name in ("bob-1", "new")]
    broker.ask(MetadataRequest(wanted), 12, user("bob"))
    broker.ask(FindCoordinatorRequest("g"), 3, user("bob"))
    assert list(broker.broker.image.topics) == ["t", "u", "bob-1"]


def test_a_denial_is_logged_but_cannot_flood_the_log(broker):
    for _ in range(3):
        write(broker, user("bob"))
    event = {"principal": "User:bob", "operation": "WRITE", "resource": "TOPIC:t"}
    assert broker.happened("denied") == [{**event, "host": "10.0.0.1", "api": "Produce"}]
    for number in range(100):
        broker.ask(HeartbeatRequest(f"{number}" * 9_000), 4, user("bob", f"10.0.1.{number}"))
    assert len(broker.happened("denied")) == MAX_LOGGED
    assert max(len(each["resource"]) for each in broker.happened("denied")) < 300
    write(broker, user("eve"))
    broker.pass_time(60_000)
    write(broker, user("bob"))
    assert [e["principal"] for e in broker.happened("denied")[-2:]] == ["User:eve", "User:bob"]


@pytest.mark.slow
def test_decisions_stay_cheap_and_small_with_ten_thousand_acls(broker):
    add(broker, *(acl(f"u{number}", f"READ TOPIC u{number}-…") for number in range(10_000)))
    authorizer, started = broker.broker.access.authorizer, time.process_time()
    allowed = [
        number
        for number in range(MAX_ANSWERS + 1)
        if authorizer.allows("User:u7", "h", Operation.READ, ResourceType.TOPIC, f"u{number}-x")
    ]
    assert allowed == [7] and len(authorizer._answers) <= MAX_ANSWERS
    assert time.process_time() - started < 10  # a search through all ACLs takes minutes


def test_each_user_has_a_quota_of_their_own(broker):
    add(broker, acl("*", "WRITE TOPIC t"))
    for name, rate in (None, 1_000), ("alice", 1_000_000):
        entity = [alter_client_quotas.EntityData("user", name)]
        entry = alter_client_quotas.EntryData(
            entity, [alter_client_quotas.OpData("producer_byte_rate", rate)]
        )
        broker.ask(alter_client_quotas.AlterClientQuotasRequest([entry]), 1)
    throttled = [
        write(broker, user(name), size=size).throttle_time_ms > 0
        for name, size in [("alice", 20_000), ("bob", 20_000), ("eve", 10), ("bob", 10)]
    ]
    assert throttled == [False, True, False, True]


def test_a_connection_that_the_broker_closes_leaves_no_request_behind(broker):
    add(broker, acl("bob", "WRITE TOPIC t"))
    bob, body = user("bob"), produce_request(b"not a batch", acks=0)
    body.topic_data += produce_request(batch_of(b"x"), "u").topic_data
    broker.send(body, 9, bob)
    assert bob.closed and not broker.broker.access._split
