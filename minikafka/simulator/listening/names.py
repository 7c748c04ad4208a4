"""Decides which node a real client is, although the wire has no field that says so.

A *visit* begins with each connection to the bootstrap port, and includes all connections to the
ports that the client is told there. A new visit is usually a new client. But a client that has lost
all its brokers comes to the bootstrap port again, and a cut of its links must still hold.

So a visit is given to an earlier client with the same client.id and library, if that one has no
working connection, and is not about to open one. This is a guess when several clients fit. The id
of a group member or of an idempotent producer is exact, so it corrects the guess later.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from typing import Any

from minikafka.node import MS, Request
from minikafka.record.batch import read_header
from minikafka.record.errors import RecordError
from minikafka.simulator.listening.client import OutsideClient

LONGEST_NAME = 100
RECONNECT_US = 2_000 * MS
"""How long a client may take to open its next connection."""


@dataclass(eq=False)
class Visit:
    client: OutsideClient
    is_settled: bool = False  # it has got a response on one of its own ports


class Names:
    """The outside clients of one simulator."""

    def __init__(self, sim: Any) -> None:
        self._sim = sim
        self._clients: dict[str, OutsideClient] = sim._outside_clients
        self._expected_until: dict[OutsideClient, int] = {}
        self._ended_at: dict[OutsideClient, int] = {}
        self._lost_at: dict[tuple[OutsideClient, str], int] = {}  # by the broker's address
        self._owners: dict[object, OutsideClient] = {}

    def welcome(self, request: Request) -> Visit:
        """Begin a visit, given its first request."""
        fields = "client_software_name", "client_software_version"
        identity = request.client_id or "", *(getattr(request.body, each, "") for each in fields)
        earlier = [each for each in self._clients.values() if each.identity == identity]
        away = [each for each in earlier if self._is_away(each)]
        if away:
            return Visit(max(away, key=lambda each: self._ended_at.get(each, 0)))
        name = identity[0][:LONGEST_NAME].replace(":", "_") or "client"  # a colon begins a port
        names = (name if number == 1 else f"{name}#{number}" for number in count(1))
        client = OutsideClient(
            next(each for each in names if each not in self._sim.starts), identity
        )
        client.host = self._sim.host(client)
        self._clients[client.name] = client
        return Visit(client)

    def _is_away(self, client: OutsideClient) -> bool:
        if any(each.is_answered or each.is_bootstrap for each in client.connections.values()):
            return False
        return bool(self._sim.now >= self._expected_until.get(client, 0))

    def note_end(self, visit: Visit, broker: str, *, is_lost: bool) -> None:
        """A working connection has ended. `is_lost` means that the client has not closed it."""
        client, now = visit.client, self._sim.now
        will_return = not visit.is_settled
        if is_lost:
            self._lost_at[client, broker] = now
            will_return = any(
                self._lost_at.get((client, host.address), -RECONNECT_US) <= now - RECONNECT_US
                for host in self._sim.broker_hosts()
                if host.alive
            )
        self._ended_at[client] = now
        self._expected_until[client] = now + RECONNECT_US if will_return else 0

    def recognise(self, visit: Visit, requests: Iterable[Request]) -> None:
        """Give a visit to the client that has used the same ids before."""
        for request in requests:
            for ident in _ids_in(request.body):
                key = visit.client.identity, ident
                visit.client = self._owners.setdefault(key, visit.client)

    def broker_for(self, client: OutsideClient) -> str:
        """The address that a client would end up with if it had tried all brokers."""
        cuts = self._sim.network.held

        def trouble(host: Any) -> tuple[bool, bool, int]:
            is_cut = (client.name, host.name) in cuts or (host.name, client.name) in cuts
            return is_cut or host.is_paused, not host.alive, sum(host.name in each for each in cuts)

        return str(min(self._sim.broker_hosts(), key=trouble).address)


def _ids_in(body: Any) -> Iterator[object]:
    if body.NAME in ("JoinGroup", "Heartbeat", "ConsumerGroupHeartbeat") and body.member_id:
        yield body.group_id, body.member_id
    for topic in body.topic_data if body.NAME == "Produce" else ():
        for partition in topic.partition_data:
            with suppress(RecordError):  # the broker will refuse it
                header = read_header(partition.records or b"")
                if header.producer_id >= 0:
                    yield header.producer_id, header.producer_epoch
