"""Each client prints what the tables under "Error messages" in questions.ipynb quote from it.

A row's first cell has lines like "Java, kcat: `one fragment`, `another … one`", and its second cell
begins with the cause in bold. `mistakes_by_cause` says how to provoke each cause. A label with a
digit names an older version, which is not installed.

All mistakes are made at once, in one process for each client, and the test waits for the fragments.
"""

import json
import re
import shutil
import subprocess
import sys
from contextlib import ExitStack
from itertools import cycle
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import LIGHT, ApacheKafka, free_port, java
from minikafka.engine.security.config import PROTOCOLS, jaas_text
from minikafka.testing.security import keystore_of
from tests.notebooks.at_work import NOTEBOOKS, apache_kafka
from tests.notebooks.mistakes import librdkafka_settings
from tests.waiting import wait_until

HERE = Path(__file__).parent
LIBRARIES = "Java", "confluent-kafka", "kafka-python", "aiokafka"
NO_NAME = f"{'k' * 64}:9092"  # too long for DNS, so no name server is asked
MOVED = "The partition has a new leader"


def section():
    cells = json.loads((NOTEBOOKS / "questions.ipynb").read_bytes())["cells"]
    page = "\n".join("".join(it["source"]) for it in cells if it["cell_type"] == "markdown")
    return page.split("## Error messages\n")[1].split("\n## ")[0]


def quotations():
    """The cause, the client and the text of each fragment."""
    found = []
    for row in re.findall(r"(?m)^\| (?!message \|).*", section()):
        messages, cause = re.match(r"\| (.*) \| \*\*(.*?)\.\*\*", row).groups()
        for line in messages.split("<br>"):
            label, fragments = re.fullmatch(r"([^`]+): (`.*`)", line).groups()
            if not re.search(r"\d", label):
                for client in label.replace("librdkafka", "confluent-kafka, kcat").split(", "):
                    found += [(cause, client, it) for it in re.findall("`(.*?)`", fragments)]
    return found


def mistakes_by_cause(at):
    """`at` has the address of each listener. mistakes.py describes a mistake."""

    def mistake(action, topic="sink", listener="PLAINTEXT", **configs):
        return {
            "action": action,
            "topic": topic,
            "size": 3,
            "bootstrap_servers": at[listener],
        } | configs

    def reader(action="read", topic="orders", listener="PLAINTEXT", **configs):
        configs = {"group_id": "{own}", "auto_offset_reset": "earliest"} | configs
        return mistake(action, topic, listener, **configs)

    brief = {"request_timeout_ms": 4000}
    expiring = brief | {"delivery_timeout_ms": 5000, "acks": "all"}
    impatient = {"bootstrap_timeout_ms": 4000}
    late = {"max_poll_interval_ms": 4000, "session_timeout_ms": 4000, "heartbeat_interval_ms": 500}
    login = {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN",
        "sasl_username": "alice",
        "sasl_password": "wrong",
        "sasl_jaas_config": jaas_text("PLAIN", {"username": "alice", "password": "wrong"}),
    }
    return {
        "No broker listens at the bootstrap address": [
            mistake("send", listener="closed", **impatient)
        ],
        "The client does not know the broker's host name": [
            mistake("send", listener="nameless"),
            mistake("send", listener="NAMELESS"),
        ],
        "The advertised address is unreachable": [
            mistake("send", listener="WRONG"),
            mistake("list", listener="WRONG", default_api_timeout_ms=5000, **brief),
        ],
        "The topic does not exist": [
            mistake("send", "missing", max_block_ms=4000, **brief),
            reader(topic="missing"),
        ],
        "There are fewer brokers than replicas": [mistake("create", "three")],
        "The record was not acknowledged in time": [mistake("send", "offline", "pair", **expiring)],
        "The record is too large": [mistake("send", size=2_000_000)],
        "The value was not serialized": [mistake("send_object")],
        "The producer's buffer is full": [
            mistake("flood", listener="WRONG", max_block_ms=10_000, buffer_memory=100_000)
        ],
        MOVED: [mistake("send", "moving", "pair")],
        "Too few replicas are in sync": [mistake("send", "weak", "pair", **expiring)],
        "A newer producer has the same transactional id": [
            mistake("fence", transactional_id="{own}")
        ],
        "The consumer polled too late": [reader("dawdle", enable_auto_commit="false", **late)],
        "The group has no coordinator": [reader(topic="weak", listener="pair")],
        "A record is not in the expected format": [reader("parse")],
        "The offset is not in the log": [reader("seek", auto_offset_reset="none")],
        "Two threads use one consumer": [reader("share")],
        "The client and the listener use different protocols": [
            mistake("send", listener="SASL_PLAINTEXT", **impatient),
            mistake("send", security_protocol="SSL", **impatient),
        ],
        "The client does not trust the broker's certificate": [
            mistake("send", listener="SSL", security_protocol="SSL")
        ],
        "The user name or password is wrong": [mistake("send", listener="SASL_PLAINTEXT", **login)],
        "No ACL allows the operation": [mistake("send", "secret"), reader(group_id="secret")],
    }


def tools_by_cause(at, server):
    """The class and the arguments of each script."""
    unformatted = server.directory / "unformatted.properties"
    unformatted.write_text(
        f"{server.properties()}\nlog.dirs={(server.directory / 'new').as_posix()}"
    )
    tools = "org.apache.kafka.tools"
    topics = f"{tools}.TopicCommand", "--list"
    impatient = server.directory / "impatient.properties"
    impatient.write_text("request.timeout.ms=3000\ndefault.api.timeout.ms=3000")
    return {
        ("No broker listens at the bootstrap address", "kafka-topics.sh"):
            [*topics, "--bootstrap-server", at["closed"], "--command-config", impatient],
        ("The client and the listener use different protocols", "kafka-topics.sh"):
            [*topics, "--bootstrap-server", at["SSL"]],
        ("The command is from an old tutorial", "kafka-topics.sh"):
            [*topics, "--zookeeper", at["closed"]],
        ("The command is from an old tutorial", "kafka-console-producer.sh"):
            [f"{tools}.ConsoleProducer", "--topic", "sink", "--broker-list", server.address],
        ("The data directory is not formatted", "kafka-server-start.sh"):
            ["kafka.Kafka", unformatted],
        ("The data directory belongs to another cluster id", "kafka-storage.sh"):
            ["kafka.tools.StorageTool", "format", f"--cluster-id={server.cluster_id}",
             "-c", server.directory / "server.properties"],
        ("The group still has members", "kafka-consumer-groups.sh"):
            [f"{tools}.consumer.group.ConsumerGroupCommand", "--bootstrap-server", server.address,
             "--group=active", "--topic=orders", "--reset-offsets", "--to-earliest", "--execute"],
    }  # fmt: skip


def kcat_command(configs, folder):
    action, topic = configs.pop("action"), configs.pop("topic")
    value = folder / configs["client.id"]
    value.write_text("x" * int(configs.pop("size")))
    modes = {
        "send": ["-P", "-t", topic, value],
        "read": ["-G", configs.pop("group.id", None), topic],
        "seek": ["-C", "-t", topic, "-o", "1000"],
    }
    settings = [f"-X{name}={text}" for name, text in librdkafka_settings(configs).items()]
    return ["kcat", "-b", configs["bootstrap.servers"], *settings, *modes[action]]


def broker_with_listeners(folder):
    """One broker that is not started yet, and its addresses.

    WRONG advertises a closed port, and NAMELESS a host that does not exist.
    """
    keystore = folder / "keystore.pem"
    keystore.write_bytes(keystore_of(pytest.importorskip("trustme").CA().issue_cert("127.0.0.1")))
    server = ApacheKafka(folder / "single")
    at = {it: server.add_listener(it) for it in ("SSL", "SASL_PLAINTEXT", "WRONG", "NAMELESS")}
    at |= {"PLAINTEXT": server.address, "closed": f"127.0.0.1:{free_port()}", "nameless": NO_NAME}
    protocols = [f"{it}:PLAINTEXT" for it in ("CONTROLLER", "WRONG", "NAMELESS")]
    protocols += [f"{it}:{it}" for it in PROTOCOLS]
    advertised = server.configs["listeners"].replace(at["WRONG"], at["closed"])
    users = jaas_text("PLAIN", {"user_alice": "right"})
    server.configs |= {
        "advertised.listeners": advertised.replace(at["NAMELESS"], NO_NAME),
        "listener.security.protocol.map": ",".join(protocols),
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": users,
        "sasl.enabled.mechanisms": "PLAIN",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(keystore),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "auto.create.topics.enable": "false",
        "group.min.session.timeout.ms": "1000",
        "offsets.topic.num.partitions": "1",
        "transaction.state.log.num.partitions": "1",
    }
    return server, at


class Outputs:
    """Runs programs until `stack` closes, and keeps what each printed for a cause."""

    def __init__(self, folder, stack):
        self.folder = folder
        self.stack = stack
        self.sources = {}  # (cause, client): pairs of a file and the tag of its relevant lines

    def run(self, command, client, tags):
        """`tags` has pairs of a cause and its tag."""
        path = self.folder / f"{client}-{len(list(self.folder.iterdir()))}.txt"
        with path.open("ab") as file:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        for cause, tag in tags:
            self.sources.setdefault((cause, client), []).append((path, tag))

    def printed(self, cause, client):
        """The lines that a client has printed for a cause."""
        return [
            line
            for path, tag in self.sources.get((cause, client), ())
            for line in path.read_text("utf-8", "replace").splitlines()
            if tag in line
        ]

    def lacking(self, quoted):
        """The quotations that were not printed yet."""

        def is_printed(cause, client, fragment):
            pattern = re.compile(".*".join(map(re.escape, fragment.split("…"))))
            return any(map(pattern.search, self.printed(cause, client)))

        return [it for it in quoted if not is_printed(*it)]


def mistakes_of(client, quoted, at):
    """The cause and the settings of each mistake for which the tables quote this client."""
    causes = {cause for cause, name, _ in quoted if name == client}
    for row, (cause, mistakes) in enumerate(mistakes_by_cause(at).items()):
        for number, mistake in enumerate(mistakes):
            if cause in causes and (mistake["action"] != "list" or client == "Java"):
                own = f"{client}-{row:02}-{number}"
                configs = mistake | {"client_id": own}
                yield (
                    cause,
                    {k.replace("_", "."): str(v).format(own=own) for k, v in configs.items()},
                )


@pytest.mark.release
@pytest.mark.real_time
def test_each_client_prints_what_the_tables_quote(tmp_path):
    for module in "confluent_kafka", "kafka", "aiokafka":
        pytest.importorskip(module)
    if not shutil.which("kcat"):
        pytest.skip("needs kcat")
    quoted = quotations()
    server, at = broker_with_listeners(tmp_path)
    with (
        apache_kafka(
            tmp_path / "pair", 2, controllers=1, offsets_topic_replication_factor=3
        ) as pair,
        server,
        ExitStack() as stack,
    ):
        at["pair"] = pair.nodes[1].address
        tools = tools_by_cause(at, server)
        assert {it[0] for it in quoted} == {*mistakes_by_cause(at), *(it[0] for it in tools)}
        with mk.Admin(server.address) as admin, mk.Producer(server.address) as shop:
            admin.create_topics([mk.NewTopic(name, 1) for name in ("orders", "sink", "secret")])
            admin.create_acls(mk.Acl("User:bob", "read", it, "secret") for it in ("topic", "group"))
            shop.send("orders", b"tea")
        admin = stack.enter_context(mk.Admin(at["pair"]))
        admin.create_topics(
            [
                mk.NewTopic("moving", replicas=[[1]]),
                mk.NewTopic("offline", replicas=[[2]]),
                mk.NewTopic("weak", replicas=[[1, 2]], configs={"min.insync.replicas": 2}),
            ]
        )

        outputs = Outputs(tmp_path, stack)
        for cause, broker in (
            ("The group has no coordinator", pair.nodes[1]),
            ("The client and the listener use different protocols", server),
        ):
            outputs.sources[cause, "broker"] = [(broker.log, "")]
        for client in LIBRARIES:
            mistakes = list(mistakes_of(client, quoted, at))
            texts = ["\n".join(map("=".join, configs.items())) for _, configs in mistakes]
            command = [sys.executable, HERE / "mistakes.py", client]
            if client == "Java":
                command = java(str(HERE / "Mistakes.java"), options=LIGHT)
            outputs.run([*command, *texts], client, [(c, it["client.id"]) for c, it in mistakes])

        leaders = cycle([2, 1])

        def move_the_leader():
            admin.reassign_partitions({mk.TopicPartition("moving", 0): [next(leaders)]})
            return outputs.lacking([it for it in quoted if it[0] == MOVED])

        wait_until(move_the_leader, lambda lacking: not lacking, within_s=120, pause_s=1)
        pair.nodes[2].stop()

        member = mk.Consumer(server.address, group_id="active", auto_offset_reset="earliest")
        stack.enter_context(member).subscribe(["orders"])
        wait_until(lambda: member.poll(500))
        for (cause, script), arguments in tools.items():
            heap = "-Xmx256m"  # as in kafka-run-class.sh
            outputs.run(java(*arguments, options=[*LIGHT, heap]), script, [(cause, "")])

        def run_kcat():
            """kcat exits after one attempt, so start it again for each fragment that is missing."""
            lacking = outputs.lacking(quoted)
            for cause, configs in mistakes_of("kcat", lacking, at):
                outputs.run(kcat_command(configs, tmp_path), "kcat", [(cause, "")])
            return [(*it, outputs.printed(*it[:2])[-1:]) for it in lacking]

        wait_until(run_kcat, lambda lacking: not lacking, within_s=120, pause_s=10)
