"""A secured cluster in the simulator: ACLs in the metadata log, and forwarded principals."""

import pytest

import minikafka as mk
from minikafka.engine.client.waiting import finish
from minikafka.simulator.simulator import Deadlock
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import REQUESTS
from minikafka.wire.messages.create_acls import CreateAclsRequest
from minikafka.wire.messages.create_topics import CreateTopicsRequest
from minikafka.wire.messages.delete_acls import DeleteAclsFilter, DeleteAclsRequest
from minikafka.wire.messages.envelope import EnvelopeRequest
from tests.engine.broker.permissions import build, envelope, named
from tests.engine.broker.secured import AUTHORIZER, acl
from tests.engine.broker.test_request_path import ask

pytestmark = pytest.mark.slow

JAAS = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" '
    'password="pw" user_node="pw" user_teacher="pw" user_alice="pw" user_bob="pw";'
)
SECURED = {
    "listeners": "SASL_PLAINTEXT://:9092",
    "listener_security_protocol_map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "sasl_enabled_mechanisms": "PLAIN",
    "sasl_mechanism_inter_broker_protocol": "PLAIN",
    "sasl_mechanism_controller_protocol": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": JAAS,
    "listener.name.controller.plain.sasl.jaas.config": JAAS,
    "authorizer_class_name": AUTHORIZER,
    "super_users": "User:node;User:teacher",
    "group_initial_rebalance_delay_ms": 0,
    "offsets_topic_num_partitions": 2,
    "transaction_state_log_num_partitions": 2,
}


def login(user):
    return {
        "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN",
        "sasl_username": user, "sasl_password": "pw",
    }  # fmt: skip


class School:
    def __init__(self, controllers=3, seed=1, **configs):
        self.sim = mk.Simulator(seed, bytes_on_wire=True)
        self.hosts = self.sim.cluster(3, controllers, **SECURED | configs)
        self.teacher = self.sim.admin(**login("teacher"))
        self.teacher.create_topics([mk.NewTopic("news", 3, 3)])

    @property
    def controller(self):
        return next(each for each in self.hosts if each.alive and each.node.is_controller)

    def ask(self, body, node_id=1):
        response = finish(self.teacher._call(node_id, body, lambda response: response))
        self.sim.run(100)
        return response

    def allow(self, user, *sentences, host="*"):
        response = self.ask(CreateAclsRequest([acl(user, each, host) for each in sentences]))
        assert [each.error_code for each in response.results] == [0] * len(sentences)

    def revoke(self, user):
        every = DeleteAclsFilter(1, None, 1, f"User:{user}", None, 1, 1)
        assert self.ask(DeleteAclsRequest([every])).filter_results[0].matching_acls

    def writers(self):
        """The users who can write to news, which has a leader on each broker. All must agree."""
        allowed = {}
        for user in "alice", "bob":
            with self.sim.producer(**login(user), enable_idempotence=False) as producer:
                allowed[user] = {succeeds(write, producer, index) for index in range(3)}
            assert len(allowed[user]) == 1
        return [user for user, verdicts in allowed.items() if True in verdicts]


def write(producer, partition):
    producer.send("news", b"hello", partition=partition).result()


def succeeds(call, *arguments):
    try:
        call(*arguments)
    except mk.KafkaError as error:
        if error.code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            raise
        return False
    return True


@pytest.mark.parametrize("controllers", [0, 3])
def test_acls_survive_a_failover_and_a_restart_of_all_nodes(controllers):
    school = School(controllers)
    school.allow("alice", "WRITE TOPIC news")
    school.allow("bob", "DESCRIBE TOPIC news")
    former = school.controller
    former.kill()
    school.sim.run(3_000)
    assert school.writers() == ["alice"]
    former.restart()
    school.sim.run(3_000)
    school.allow("bob", "WRITE TOPIC n…")
    school.revoke("alice")
    for host in school.hosts:
        host.kill()
    for host in school.hosts:
        host.restart()
    school.sim.run(15_000)
    assert school.writers() == ["bob"]
    partitions = school.controller.node.image.topics["news"].partitions.values()
    assert [len(each.isr) for each in partitions] == [3, 3, 3]


def test_a_running_broker_forgets_its_answers_when_it_loads_a_snapshot():
    school = School(metadata_log_max_record_bytes_between_snapshots=1_000)
    school.allow("alice", "WRITE TOPIC news")
    school.allow("*", "DESCRIBE TOPIC news")
    assert school.writers() == ["alice"]
    behind, controllers = school.hosts[2], school.hosts[3:]
    for each in controllers:
        school.sim.cut(behind.name, each.name)
    school.revoke("alice")
    school.allow("bob", "WRITE TOPIC news")
    for number in range(20):
        school.allow("nobody", *(f"READ TOPIC t{number}-{each}" for each in range(5)))
    assert school.controller.node.quorum.log.start_offset > behind.node.quorum.log.end_offset
    school.sim.heal()
    school.sim.run(15_000)
    school.teacher.elect_leaders()
    school.sim.run(1_000)
    assert 3 in [each.leader for each in behind.node.image.topics["news"].partitions.values()]
    assert school.writers() == ["bob"]
    behind.kill()
    behind.restart()
    school.sim.run(5_000)
    school.teacher.elect_leaders()
    assert school.writers() == ["bob"]


def test_the_controller_judges_a_forwarded_request_by_its_principal_and_host():
    school = School()
    school.allow("alice", "CREATE TOPIC alice-…", host="laptop")
    attempts = [("alice", "laptop", "alice-1"), ("alice", "phone", "alice-2")]
    attempts += [("alice", "laptop", "bob-1"), ("bob", "laptop", "alice-3")]
    for user, host, topic in attempts:
        with school.sim.admin(**login(user), client_id=host) as admin:
            assert succeeds(admin.create_topics, [mk.NewTopic(topic)]) == (topic == "alice-1")
    denied = [(e.node, *e.what.values()) for e in school.sim.trace.of("denied")]
    assert denied[0] == (
        school.controller.name, "User:alice", "CREATE", "TOPIC:alice-2", "phone", "CreateTopics",
    )  # fmt: skip


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_user_with_a_prefix_needs_no_permission_for_the_internal_topics(protocol):
    school = School()
    school.allow(
        "alice", *(f"ALL {kind} alice-…" for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID"))
    )
    consumer = school.sim.consumer(
        **login("alice"), group_id="alice-readers", group_protocol=protocol,
        auto_offset_reset="earliest", isolation_level="read_committed",
    )  # fmt: skip
    producer = school.sim.producer(**login("alice"), transactional_id="alice-writer")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("alice-new", b"tea")  # creates the topic
    producer.commit_transaction()
    consumer.subscribe(["alice-new"])
    assert [record.value for record in consumer.poll(20_000)] == [b"tea"]
    consumer.commit()
    assert list(school.sim.admin(**login("alice")).list_topics()) == ["alice-new"]
    assert not list(school.sim.trace.of("denied"))


def test_a_request_that_is_partly_denied_is_decided_again_by_the_next_controller():
    school = School(controllers=0)
    school.allow("alice", "CREATE TOPIC mine")
    former = school.controller
    admin = school.sim.admin(**login("alice"))
    admin.list_topics()
    for each in school.hosts:
        if each is not former:
            school.sim.cut(former.name, each.name)
    school.sim.call_later(6_000, school.sim.heal)
    body = build(
        CreateTopicsRequest,
        {
            "topics": named("mine", "yours", num_partitions=1, replication_factor=1),
            "timeout_ms": 25_000,
        },
        7,
        {},
    )
    response = finish(admin._call(former.node.static.node_id, body, lambda response: response))
    assert {each.name: each.error_code for each in response.topics} == {
        "mine": ErrorCode.NONE,
        "yours": ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    }


def test_nodes_that_are_not_super_users_say_why_they_cannot_join():
    sim = mk.Simulator(1)
    with pytest.raises(Deadlock):
        sim.cluster(1, 1, **SECURED | {"super_users": "", "allow_everyone_if_no_acl_found": False})
    problems = [event.what["why"] for event in sim.trace.of("join_problem")]
    assert len(problems) == 1 and "add its principal to super.users" in problems[0]
    assert {event.what["principal"] for event in sim.trace.of("denied")} == {"User:node"}
    assert sim._delivered / (sim.now / 1e6) < 100, "the broker repeats its request too often"


def test_a_controller_admits_only_super_users_until_it_knows_the_acls():
    school = School(allow_everyone_if_no_acl_found=True)
    controllers = school.hosts[3:]

    def code():
        body = REQUESTS[52]()  # an empty Vote from ANONYMOUS, as on a plain controller listener
        controllers[0].node.authenticator = None
        return ask(controllers[0].node, school.sim.now, 9093, body).body.error_code

    assert code() != ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    for each in controllers:
        each.kill()
    controllers[0].restart()
    school.sim.run(1_000)
    assert code() == ErrorCode.CLUSTER_AUTHORIZATION_FAILED


def test_a_broker_that_loses_its_permission_tells_its_clients_and_its_log():
    school = School()
    school.allow("node", "CLUSTER_ACTION CLUSTER")
    for each in school.hosts[3:]:
        each.node.access.authorizer.super_users = ("User:teacher",)  # the ACL is now needed
    school.revoke("node")
    school.sim.run(6_000)
    (result,) = school.ask(CreateAclsRequest([acl("bob", "READ TOPIC t")])).results
    assert result.error_code == ErrorCode.UNKNOWN_SERVER_ERROR
    assert "CLUSTER_ACTION" in result.error_message
    assert any("CLUSTER_ACTION" in e.what["why"] for e in school.sim.trace.of("join_problem"))


def test_an_envelope_without_a_principal_is_refused():
    sim = mk.Simulator(1)
    (host,) = sim.cluster(1)
    body = EnvelopeRequest(**envelope("bob") | {"request_principal": None})
    response = ask(host.node, sim.now, 9093, body).body
    assert response.error_code == ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE


def test_a_brokers_own_envelope_has_an_ip_address():
    """Apache Kafka's controller refuses any other, and the internal topic would never exist."""
    sim = mk.Simulator(1)
    sim.cluster(3, 1)
    sim.producer(transactional_id="till").init_transactions()
    bodies = [getattr(event.what, "body", None) for event in sim.trace.of("sent")]
    hosts = {each.client_host_address for each in bodies if type(each) is EnvelopeRequest}
    assert hosts == {bytes([127, 0, 0, 1])}
