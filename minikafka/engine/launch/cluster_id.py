"""A broker with an empty directory asks the controllers for the cluster id before it starts.

      broker ── DescribeCluster ─► localhost:9093  (controller.quorum.bootstrap.servers)
             ◄── 4L6g3nShT-eMCtK--X86sw

It retries until a controller responds, because nodes may start in any order. This happens before
the node is created, so it is not part of the state machine.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial

from minikafka.engine.client.connections import NO_SECURITY
from minikafka.engine.client.peers import ConnectedPeers
from minikafka.engine.runtime.tcp import Sockets
from minikafka.engine.security.config import SecurityConfig
from minikafka.node import Closed, Message, Node
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse

CONTROLLERS = 2
"""The endpoint type for controllers. A broker rejects a request with this type."""
TIMEOUT_MS = 5_000
PAUSE_S = 0.2
NOTICE_AFTER_S = 3.0


class _Asker(Node):
    """Connects to the servers as the broker will."""

    def __init__(self, servers: Sequence[str], security: SecurityConfig) -> None:
        super().__init__("minikafka")
        self.peers = ConnectedPeers(self, servers.__getitem__, security)
        self.answers: dict[int, DescribeClusterResponse | KafkaError] = {}
        self.reasons: dict[str, str] = {}  # why each server's last connection has closed

    def ask(self, now: int, index: int) -> None:
        def then(now: int, answer: DescribeClusterResponse | KafkaError) -> None:
            self.answers[index] = answer

        self.answers.pop(index, None)
        body = DescribeClusterRequest(endpoint_type=CONTROLLERS)
        self.peers.send(now, index, body, then, "", TIMEOUT_MS)

    def receive(self, now: int, message: Message) -> None:
        if type(message) is Closed:
            server = message.channel.server
            self.reasons[server] = message.reason.removeprefix(f"cannot connect to {server}: ")
        self.peers.receive(now, message)

    def poll(self, now: int) -> int:
        return self.peers.poll(now)


def cluster_id_of(
    servers: Sequence[str], warn: Callable[[str], None], security: SecurityConfig = NO_SECURITY
) -> str:
    """Ask controllers for the cluster id. `warn` gets the reason for a long delay."""
    began, has_warned, asker = time.monotonic(), False, _Asker(servers, security)
    with closing(Sockets().host(asker)) as driver:
        while True:
            problems = []
            for index, server in enumerate(servers):
                with driver.entered() as now:
                    asker.ask(now, index)
                driver.wait(partial(asker.answers.__contains__, index), None)
                answer = asker.answers[index]
                if isinstance(answer, KafkaError):
                    problems.append(f"{server} ({asker.reasons.pop(server, answer.message)})")
                elif answer.error_code:
                    problems.append(f"{server} ({ErrorCode.of(answer.error_code).name})")
                else:
                    return answer.cluster_id
            if not has_warned and time.monotonic() > began + NOTICE_AFTER_S:
                has_warned = True
                warn(
                    "no controller is responding at controller.quorum.bootstrap.servers: "
                    + ", ".join(problems)
                )
            time.sleep(PAUSE_S)
