"""Every API, in every version and on each listener, gets Apache Kafka's verdict.

Both servers start from the same properties, with SASL PLAIN on both listeners. There is a user for
each set of permissions in permissions.py.
"""

import subprocess
import sys
import time
from contextlib import ExitStack

import pytest

import minikafka as mk
from bench.servers import ApacheKafka, Unavailable, free_port
from minikafka.engine.broker.api_table import APIS
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import REQUESTS

from .judge import Peer, comparable
from .permissions import BROKER, CASES, COMMITS, CONTROLLER, FILTER, build, named, topics
from .secured import AUTHORIZER, acl
from .talk import batch_of

PATTERN = ["READ GROUP patterns", "DESCRIBE TOPIC t"]
PERMISSIONS = [*(each for case in CASES for each in case.permissions), PATTERN]
USERS = {each: f"u{n}" for n, each in enumerate(dict.fromkeys(map(tuple, PERMISSIONS)))}
JAAS = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" '
    'password="pw" ' + " ".join(f'user_{name}="pw"' for name in ["admin", *USERS.values()]) + ";"
)
CODES = "error_code", "partition_error_code", "topic_config_error_code"
KEYS = "name", "topic", "topic_name", "group_id", "transactional_id", "resource_name", "key"


class Secured(ApacheKafka):
    """Its plain listener only shows when it has started."""

    def __init__(self, directory):
        super().__init__(directory)
        self.addresses = {
            BROKER: f"127.0.0.1:{free_port()}",
            CONTROLLER: f"127.0.0.1:{self.controller_port}",
        }
        advertised = f"PLAINTEXT://{self.address},USERS://{self.addresses[BROKER]}"
        self.configs = {
            "listeners": f"{advertised},CONTROLLER://{self.addresses[CONTROLLER]}",
            "advertised.listeners": advertised,
            "listener.security.protocol.map": (
                "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"
            ),
            "inter.broker.listener.name": "USERS",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.users.plain.sasl.jaas.config": JAAS,
            "listener.name.controller.plain.sasl.jaas.config": JAAS,
            "authorizer.class.name": AUTHORIZER,
            "super.users": "User:admin",
            "connection.failed.authentication.delay.ms": "0",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "1",
            "group.consumer.session.timeout.ms": "900000",
            "group.consumer.max.session.timeout.ms": "900000",
        }
        self.ids, self._peers = {}, {}

    def peer(self, user, listener):
        if (user, listener) not in self._peers:
            peer = self._peers[user, listener] = Peer(self.addresses[listener])
            peer.ask(REQUESTS[17]("PLAIN"), 1)
            assert not peer.ask(REQUESTS[36](f"\0{user}\0pw".encode()), 2).error_code
        return self._peers[user, listener]

    def ask(
        self, api, version, until=lambda response: True, user="admin", listener=BROKER, **fields
    ):
        """Repeat a request until its response has no error and satisfies `until`."""
        body, deadline = build(REQUESTS[api], fields, version, self.ids), time.monotonic() + 60
        while True:
            response = self.peer(user, listener).ask(body, version)
            if not any(errors(response, self)) and until(response):
                return response
            assert time.monotonic() < deadline, response
            time.sleep(0.05)

    def prepare(self):
        wanted = named("t", "u", "old", "older", num_partitions=1, replication_factor=1)
        self.ids = {each.name: each.topic_id for each in self.ask(19, 7, topics=wanted).topics}
        self.ask(10, 3, key="g")
        self.ask(8, 8, group_id="g", topics=COMMITS[:2])
        self.ask(10, 3, key="x", key_type=1)
        producer = self.ask(22, 4, transactional_id="x", transaction_timeout_ms=900_000)
        self.ask(
            24, 3, v3_and_below_transactional_id="x", v3_and_below_producer_id=producer.producer_id,
            v3_and_below_producer_epoch=producer.producer_epoch,
            v3_and_below_topics=topics(["t", "u"], partitions=[0]),
        )  # fmt: skip
        assert self.assigned("admin", "c", subscribed_topic_names=["t", "u"]) == ["t", "u"]
        acls = [acl(user, each) for sentences, user in USERS.items() for each in sentences]
        self.ask(30, 3, creations=[*acls, acl("nobody", "READ TOPIC last")])
        last = {**FILTER, "resource_name_filter": "last"}
        self.ask(29, 3, lambda response: response.resources, **last)

    def assigned(self, user, group_id, **subscription):
        """Join a consumer group, and return the topics of the first assignment that has any."""
        response = self.ask(
            68, 1, lambda it: it.assignment and it.assignment.topic_partitions, user,
            group_id=group_id, member_id="m", rebalance_timeout_ms=900_000, topic_partitions=[],
            **subscription,
        )  # fmt: skip
        ids = [each.topic_id for each in response.assignment.topic_partitions]
        return [name for name, topic_id in self.ids.items() if topic_id in ids]

    def close(self):
        for peer in self._peers.values():
            peer.socket.close()
        self.kill()


class Ours(Secured):
    name = "minikafka"

    def _format(self):
        self.directory.mkdir(parents=True, exist_ok=True)
        self._properties.write_text(self.properties(), encoding="utf-8")
        command = self.command("storage", "format", f"--cluster-id={self.cluster_id}")
        subprocess.run(command, check=True, capture_output=True)

    def command(self, *words):
        return [
            sys.executable,
            "-m",
            "minikafka",
            *(words or ["broker"]),
            f"--config={self._properties}",
        ]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with ExitStack() as stack:
        both = [kind(tmp_path_factory.mktemp("secured")) for kind in (Ours, Secured)]
        for server in both:
            stack.callback(server.close)
            try:
                server.start()
            except Unavailable as error:
                pytest.skip(str(error))
            server.prepare()
        yield both


def parts(part, server, path=()):
    """Each struct of a response, with the names that lead to it. An error hides what is below."""
    topic_id = getattr(part, "topic_id", None)
    by_id = [name for name, known in server.ids.items() if known == topic_id]
    path += tuple([getattr(part, key) for key in KEYS if getattr(part, key, None)] + by_id)[:1]
    yield path, part
    for field in () if getattr(part, "error_code", 0) else part.FIELDS:
        if isinstance(values := getattr(part, field.name), list):
            for each in values:
                if hasattr(each, "FIELDS"):
                    yield from parts(each, server, path)


def errors(response, server):
    for path, part in parts(response, server):
        for name in CODES:
            if code := getattr(part, name, 0):
                yield path, ErrorCode.of(code).name


def verdict(case, response, server):
    """The denials, the reported permissions, and what the response reveals."""
    denials = [each for each in errors(response, server) if "AUTHORIZATION" in each[1]]
    operations = [
        (path, getattr(part, field.name))
        for path, part in parts(response, server)
        for field in part.FIELDS
        if field.name.endswith("authorized_operations") and getattr(part, field.name) >= 0
    ]
    return sorted(denials), sorted(operations), case.shows(response)


def versions_of(case):
    low, high = APIS[case.key].versions
    return [version for version in range(low, high + 1) if version in case.versions]


def test_every_served_api_has_a_case_for_each_of_its_listeners():
    served = {(key, BROKER) for key, api in APIS.items() if api.on_broker}
    served |= {(key, CONTROLLER) for key, api in APIS.items() if api.on_controller}
    served.remove((76, BROKER))  # Kafka has share groups, whereas minikafka refuses everybody
    assert {(case.key, each) for case in CASES for each in case.listeners} == served


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_the_verdicts_are_those_of_apache_kafka(servers, case):
    verdicts, differences = {}, []
    for permissions in dict.fromkeys(map(tuple, case.permissions)):
        for listener in case.listeners:
            for version in versions_of(case):
                found = []
                for server in servers:
                    peer = server.peer(USERS[permissions], listener)
                    response = peer.ask(case.request(version, server.ids), version)
                    found.append(verdict(case, response, server))
                ours, kafka = found
                verdicts[permissions, listener, version] = ours
                if ours != kafka:
                    differences.append(f"{permissions} {listener} v{version}\n{ours}\n{kafka}")
    assert not differences, "\n".join(differences)
    for (permissions, *where), found in verdicts.items():
        if list(permissions) in case.partial:
            assert found != verdicts[tuple(case.needs), *where], "a permission is not required"


def is_answered(server, listener, case):
    peer, version = Peer(server.addresses[listener]), versions_of(case)[-1]
    with peer.socket:
        try:
            peer.ask(case.request(version, server.ids), version)
        except AssertionError, ConnectionError:  # the server has closed the connection
            return False
    return True


@pytest.mark.parametrize("listener", [BROKER, CONTROLLER])
def test_without_a_login_only_the_requests_that_begin_one_are_answered(servers, listener):
    cases = [case for case in CASES if listener in case.listeners]
    for server in servers:
        answered = [case.name for case in cases if is_answered(server, listener, case)]
        assert answered == ["SaslHandshake", "ApiVersions"], server.name


def test_a_pattern_finds_only_the_topics_that_the_member_may_describe(servers):
    for server in servers:
        user = USERS[tuple(PATTERN)]
        assert server.assigned(user, "patterns", subscribed_topic_regex="t|u") == ["t"]


def test_acls_are_validated_listed_and_deleted_alike(servers):
    sentences = (
        "READ TOPIC ab",
        "READ TOPIC ab…",
        "WRITE TOPIC a…",
        "DENY ALL TOPIC *",
        "READ GROUP ab",
    )
    good = {
        f.name: getattr(acl("z", "READ TOPIC z"), f.name) for f in acl("z", "ALL CLUSTER").FIELDS
    }
    changes = [
        *({"resource_name": ""}, {"resource_type": 4}, {"principal": "z"}, {"host": "10.0.0.1"}),
        *({"resource_type": 7}, {"operation": 15}, {"principal": "Group:z"}, {}, {}),
    ]
    filters = [
        {
            **FILTER,
            "principal_filter": "User:z",
            "resource_name_filter": name,
            "pattern_type_filter": pattern,
            **other,
        }
        for name in (None, "ab", "abc", "*")
        for pattern in (1, 2, 3, 4)
        for other in (
            *({}, {"resource_type_filter": 1}, {"operation": 3}, {"operation": 2}),
            *({"permission_type": 2}, {"host_filter": "*"}),
        )
    ]

    def run(server):
        def ask(key, **fields):
            return server.peer("admin", CONTROLLER).ask(build(REQUESTS[key], fields, 3, {}), 3)

        creations = [{**good, **each} for each in changes] + [acl("z", each) for each in sentences]
        yield [each.error_code for each in ask(30, creations=creations).results]
        last = {**FILTER, "resource_type_filter": 3, "resource_name_filter": "ab"}
        server.ask(29, 3, lambda response: response.resources, listener=CONTROLLER, **last)
        for wanted in filters:
            found = ask(29, **wanted).resources
            yield sorted(
                f"{e.resource_type} {e.resource_name} {e.pattern_type} {a}"
                for e in found
                for a in e.acls
            )
        for result in ask(31, filters=filters[::-7]).filter_results:
            yield sorted(str(comparable(each)) for each in result.matching_acls)

    ours, kafka = (list(run(server)) for server in servers)
    assert ours == kafka


def test_the_documented_differences(servers):
    """minikafka is stricter about another user's fetch session, and about a transactional id."""
    reader, writer = USERS[("READ TOPIC t",)], USERS[("WRITE TOPIC t",)]
    data = topics(["t"], partition_data=[{"records": batch_of(b"x")}])
    produce = build(REQUESTS[0], {"acks": 1, "transactional_id": "x", "topic_data": data}, 9, {})
    found = []
    for server in servers:
        latest = server.ask(2, 7, topics=topics(["t"], partitions=[{"timestamp": -1}]))
        end = {"fetch_offset": latest.topics[0].partitions[0].offset}  # offset 0 may be deleted
        session = server.ask(1, 12, session_epoch=0, topics=topics(["t"], partitions=[end]))
        fetch = REQUESTS[1](session_id=session.session_id, session_epoch=1)
        responses = (
            server.peer(reader, BROKER).ask(fetch, 12),
            server.peer(writer, BROKER).ask(produce, 9),
        )
        found.append([code for each in responses for _, code in errors(each, server)])
    assert found == [["FETCH_SESSION_ID_NOT_FOUND", "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"], []]


def test_our_clients_name_what_either_server_denies(servers):
    login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
    login |= {"sasl_username": USERS[("WRITE TOPIC t",)], "sasl_password": "pw"}
    for address in [server.addresses[BROKER] for server in servers]:
        with mk.Producer(address, **login) as producer:
            producer.send("t", b"x").result()
            with pytest.raises(mk.KafkaError, match="TOPIC_AUTHORIZATION_FAILED: topic u"):
                producer.send("u", b"x").result()
        for protocol in "classic", "consumer":
            with mk.Consumer(address, group_id="g", group_protocol=protocol, **login) as consumer:
                consumer.subscribe(["t"])
                with pytest.raises(mk.KafkaError, match=r"GROUP_AUTHORIZATION_FAILED: .* group g"):
                    consumer.poll(30_000)
