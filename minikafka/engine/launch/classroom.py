"""A cluster for a class: its listeners, its users and their permissions, and what to hand out.

      participants ── SCRAM ─► HOST:9092…        SASL_PLAINTEXT   student1, student2, …, teacher
      brokers ─────── PLAIN ─► 127.0.0.1:9098…   INTERNAL         node
      all nodes ───── PLAIN ─► 127.0.0.1:9095…   CONTROLLER       node

      DIR/class/passwords.properties    every password; the other files are made from it
      DIR/class/participants.txt        each participant's lines to paste
      DIR/class/teacher.properties      for --command-config

The nodes have a password too, because other people may have accounts on the teacher's machine. It
is in their config files, so it works before the cluster has any SCRAM user. `enrol` logs in with
it, and so the participants' credentials never cross the network.

Nothing is encrypted, because TLS would need a certificate on every laptop. SCRAM keeps the
passwords off the network, but whoever can see the traffic can read the records, and whoever can
change it can take over a connection.
"""

from __future__ import annotations

import os
import re
import secrets
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from minikafka.engine.config import ConfigError
from minikafka.engine.launch.node_config import HOST
from minikafka.engine.properties import properties_text, read_properties
from minikafka.engine.security.config import SASL_PLAINTEXT, jaas_text

SHARED = "class"
"""The name of the topic and of the group that everybody may use."""
NODE, TEACHER, STUDENT = "node", "teacher", "student"
PARTICIPANT = re.compile(f"{STUDENT}[0-9]+")
MECHANISM = "SCRAM-SHA-256"
NODE_LOGIN = "listener.name.internal.plain.sasl.jaas.config"
"""A node's config file that has this key belongs to a class."""

LETTERS = "abcdefghjkmnpqrstuvwxyz23456789"
"""No shell treats these specially, and no two look alike. Twelve of them make 59 bits."""
PASSWORD = re.compile("[A-Za-z0-9_-]+")
"""A password that the teacher has chosen must not need quotes either."""

QUOTAS = {
    "producer_byte_rate": 100_000,
    "consumer_byte_rate": 1_000_000,
    "controller_mutation_rate": 5,
}
"""The limits of each participant, so that one endless loop cannot take the brokers' whole time."""

HANDOUT = """\
{user}: your own topics, groups and transactional ids begin with {user}-
In a terminal, where your password is {password}
minikafka consume {shared} --group {shared} --set max.poll.interval.ms=15000 -b "{servers}" {login}
In Python:
import minikafka as mk; me = {configs}

"""
"""A rebalance waits for every member, by default for five minutes. Without the shorter interval,
one paused terminal would stop the whole class for that long."""


class Classroom:
    """The class whose cluster is in `data`. It keeps the users that it has had before.

    `ports` maps the brokers to their ports at `host`, and `inside` to their ports for each other.
    """

    def __init__(
        self, data: Path, size: int, host: str, ports: Mapping[int, int], inside: Mapping[int, int]
    ) -> None:
        self.folder = data / "class"
        self.handout = self.folder / "participants.txt"
        self.teacher_file = self.folder / "teacher.properties"
        self._passwords_file = self.folder / "passwords.properties"
        self._servers = ",".join(f"{host}:{port}" for port in ports.values())
        self._inside = inside
        users = [NODE, TEACHER, *(f"{STUDENT}{number}" for number in range(1, size + 1))]
        self._passwords = {user: new_password() for user in users}
        with suppress(FileNotFoundError):
            self._passwords |= read_passwords(self._passwords_file)
        self.participants = [user for user in self._passwords if user not in (NODE, TEACHER)]

    def node_configs(self, node: int) -> dict[str, str]:
        """The configs that secure a node, for `node_config.properties`."""
        from minikafka.engine.broker.settings.config import AUTHORIZER

        password = self._passwords[NODE]
        login = {"username": NODE, "password": password, f"user_{NODE}": password}
        names = SASL_PLAINTEXT, "INTERNAL", "CONTROLLER"
        configs = {
            "listener.security.protocol.map": ",".join(f"{n}:{SASL_PLAINTEXT}" for n in names),
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "authorizer.class.name": AUTHORIZER,
            "super.users": f"User:{NODE};User:{TEACHER}",
        }
        for name in ("internal", "controller"):
            configs[f"listener.name.{name}.sasl.enabled.mechanisms"] = "PLAIN"
            configs[f"listener.name.{name}.plain.sasl.jaas.config"] = jaas_text("PLAIN", login)
        if node in self._inside:
            configs["inter.broker.listener.name"] = "INTERNAL"
        return configs

    def write_files(self) -> None:
        write_private(self._passwords_file, properties_text(self._passwords))
        login = {"username": TEACHER, "password": self._passwords[TEACHER]}
        teacher = {
            "bootstrap.servers": self._servers,
            "security.protocol": SASL_PLAINTEXT,
            "sasl.mechanism": MECHANISM,
            "sasl.jaas.config": jaas_text(MECHANISM, login),  # Kafka's own tools read this too
        }
        write_private(self.teacher_file, properties_text(teacher))
        write_private(self.handout, "".join(map(self._lines_for, self.participants)))

    def _lines_for(self, user: str) -> str:
        """Only the addresses need quotes: in PowerShell, a comma would make a list."""
        configs = {"client.id": user, **self._login(user, MECHANISM)}  # `watch` shows the id
        # The command asks for the password, because other users can read its arguments.
        public = {key: text for key, text in configs.items() if key != "sasl.password"}
        return HANDOUT.format(
            user=user,
            password=self._passwords[user],
            shared=SHARED,
            servers=self._servers,
            login=" ".join(f"--command-property {key}={text}" for key, text in public.items()),
            configs={"bootstrap.servers": self._servers, **configs},
        )

    def _login(self, user: str, mechanism: str) -> dict[str, str]:
        return {
            "security.protocol": SASL_PLAINTEXT,
            "sasl.mechanism": mechanism,
            "sasl.username": user,
            "sasl.password": self._passwords[user],
        }

    def enrol(self) -> None:
        """Give the running cluster its users, their ACLs and quotas, and the shared topic."""
        from minikafka.engine.admin import Acl, Admin, NewTopic

        acls = [Acl("User:*", "read", "group", SHARED)]
        acls += [Acl("User:*", verb, "topic", SHARED) for verb in ("read", "write")]
        acls += [
            Acl(f"User:{user}", "all", kind, f"{user}-", "prefixed")  # "student1-" ≠ "student10"
            for user in self.participants
            for kind in ("topic", "group", "transactional_id")
        ]
        servers = ",".join(f"{HOST}:{port}" for port in self._inside.values())
        with Admin({"bootstrap.servers": servers, **self._login(NODE, "PLAIN")}) as admin:
            known = admin.describe_user_scram_credentials()
            former = dict.fromkeys(filter(PARTICIPANT.fullmatch, known))
            current = {user: self._passwords[user] for user in (TEACHER, *self.participants)}
            admin.alter_user_scram_credentials({**former, **current})  # None removes a user
            admin.create_acls(acls)
            limited = [each.entity for each in admin.describe_quotas()]
            for user in self.participants:
                if {"user": user} not in limited:  # the teacher may have changed the quota
                    admin.alter_quotas({"user": user}, QUOTAS)
            size = len(self.participants)  # one partition for each
            if SHARED not in admin.list_topics():
                admin.create_topics([NewTopic(SHARED, size)])
            elif len(admin.describe_topics([SHARED])[SHARED].partitions) < size:
                admin.create_partitions({SHARED: size})


def read_passwords(file: Path) -> dict[str, str]:
    """The teacher may have edited the file. Free names could overlap, like `ann-` and `ann-b-`."""
    try:
        passwords = read_properties(file.read_bytes())
    except ConfigError as error:
        raise ConfigError(f"{file}: {error}") from None
    for number, (user, password) in enumerate(passwords.items(), 1):
        if user not in (NODE, TEACHER) and not PARTICIPANT.fullmatch(user):
            raise ConfigError(f"{file}: user {number} needs a name such as {STUDENT}7")
        if not PASSWORD.fullmatch(password):
            raise ConfigError(
                f"{file}: the password of {user} must consist of A-Z, a-z, 0-9, - and _; "
                "delete its line to get a new one"
            )
    return passwords


def new_password() -> str:
    """A password such as "k7mq-2xvd-p9ae"."""
    return "-".join("".join(secrets.choice(LETTERS) for _ in range(4)) for _ in range(3))


def write_private(file: Path, text: str) -> None:
    """Write a file, and close it and its folder to other users. Windows ignores these modes."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.parent.chmod(0o700)
    draft = file.with_suffix(".new")
    draft.touch(0o600)
    draft.write_text(text, encoding="utf-8")
    os.replace(draft, file)  # a full disk must not cost the passwords
