"""The fault search in a secured cluster (`security = true`).

      node      a super user; logs in to brokers and controllers with PLAIN
      app       the story's clients; they log in with SCRAM, and ACLs allow them everything
      guest     may only describe topics, and keeps trying to write to one and to delete it

No fault may make a broker refuse `app`, or let `guest` succeed.
"""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any

from minikafka.engine.admin.security import Acl
from minikafka.engine.broker.settings.config import AUTHORIZER
from minikafka.engine.security.config import jaas_text
from minikafka.lab.experiments.search.invariants import Violation
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import AuthenticationError, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.program import App

NODE = jaas_text("PLAIN", {"username": "node", "password": "node", "user_node": "node"})
CLUSTER: dict[str, Any] = {
    "listeners": "CLIENTS://:9092",
    "listener_security_protocol_map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    "sasl_enabled_mechanisms": "PLAIN,SCRAM-SHA-256",
    "sasl_mechanism_inter_broker_protocol": "PLAIN",
    "sasl_mechanism_controller_protocol": "PLAIN",
    "listener.name.clients.plain.sasl.jaas.config": NODE,
    "listener.name.controller.plain.sasl.jaas.config": NODE,
    "authorizer_class_name": AUTHORIZER,
    "super_users": "User:node",
}
ACLS = [
    Acl("User:app", "all", "cluster"),
    *(Acl("User:app", "all", kind, "*") for kind in ("topic", "group", "transactional_id")),
    Acl("User:guest", "describe", "topic", "*"),
]
PAUSE_MS = 700


def login(user: str) -> dict[str, Any]:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "PLAIN" if user == "node" else "SCRAM-SHA-256",
        "sasl_username": user,
        "sasl_password": user,
    }


class SecuredSimulator(Simulator):
    """Its clusters are secured, and its clients log in as `app` unless they name another user."""

    def cluster(self, *arguments: Any, **configs: Any) -> Any:
        hosts = super().cluster(*arguments, **CLUSTER | configs)
        with self.admin(**login("node")) as admin:
            admin.alter_user_scram_credentials({"app": "app", "guest": "guest"})
            admin.create_acls(ACLS)
        self.run(1_000)  # until every node has them
        return hosts

    def producer(self, *given: Any, **configs: Any) -> Any:
        return super().producer(*given, **login("app") | configs)

    def consumer(self, *given: Any, **configs: Any) -> Any:
        return super().consumer(*given, **login("app") | configs)

    def admin(self, *given: Any, **configs: Any) -> Any:
        return super().admin(*given, **login("app") | configs)

    def process(self, program: Any, name: str | None = None, cluster: str | None = None) -> Any:
        @wraps(program)
        async def logged_in(app: App) -> Any:
            app.configure(login("app"))
            return await program(app)

        return super().process(logged_in, name, cluster)

    def invite_guest(self, topic: str) -> None:
        def violate(what: str) -> None:
            def stop() -> None:
                raise Violation(f"Access: {what}")

            self.call_later(0, stop)  # an exception in a program would end only that program

        async def guest(app: App) -> None:
            app.configure(login("guest") | {"request_timeout_ms": 1_000})
            admin: Any = app.admin(default_api_timeout_ms=1_000)
            producer: Any = app.producer(
                enable_idempotence=False, linger_ms=0, delivery_timeout_ms=1_000, max_block_ms=1_000
            )

            async def write() -> None:
                await (await producer.send(topic, b"forbidden")).result()

            async def delete() -> None:
                await admin.delete_topics([topic])

            while True:
                for what, attempt in ("written to", write), ("deleted", delete):
                    try:
                        await attempt()
                    except AuthenticationError as error:
                        violate(f"a right password was refused: {error}")
                    except KafkaError:
                        continue
                    else:
                        violate(f"the guest has {what} {topic}")
                await app.sleep(PAUSE_MS)

        self.process(guest, "guest")
