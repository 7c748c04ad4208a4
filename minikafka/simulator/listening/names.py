"""Decides which node a real client is, although the wire has no field that says so.

A *visit* begins with each connection to the bootstrap port, and includes all connections to the
ports that the client is told there. A new visit is usually a new client. But a client that has lost
all its brokers comes to the bootstrap port again, and a cut of its links must still hold.

So a visit is given to an earlier client with the same client.id and library, if that one may be
returning. Linux shows which process has connected, so two running processes are never confused.
Within one process, and on other systems, it is a guess when several clients fit. The id of a group
member or of an idempotent producer is exact, so it corrects the guess later.
"""

from __future__ import annotations

import os
import socket
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any

from minikafka.node import MS, Request
from minikafka.record.batch import read_header
from minikafka.record.errors import RecordError
from minikafka.simulator.listening.client import OutsideClient

LONGEST_NAME = 100
RECONNECT_US = 2_000 * MS
"""How long a client may take to open its next connection."""
LONG_AGO = -RECONNECT_US


@dataclass(eq=False)
class Visit:
    client: OutsideClient
    began_at: int
    is_guess: bool  # it was given to an earlier client, and no id has confirmed that yet
    has_tried: bool = False  # to connect to one of its own ports
    is_settled: bool = False  # it has got a response there


@dataclass
class _Endings:
    """When the connections of one client have last ended."""

    last_at: int = LONG_AGO
    lost_at: dict[str, int] = field(default_factory=dict)  # by the broker's address
    unsettled_at: int = LONG_AGO
    """It has got its ports and closed the connection, so it is about to use them."""
    bootstrap_at: int = LONG_AGO
    """It had kept its bootstrap connection beside the others. Such a library, for example that of
    kcat, franz-go or kafkajs, opens it again even while the others work."""


class Names:
    """The outside clients of one simulator."""

    def __init__(self, sim: Any) -> None:
        self._sim = sim
        self._clients: dict[str, OutsideClient] = sim._outside_clients
        self._processes: dict[OutsideClient, int] = {}
        self._endings: dict[OutsideClient, _Endings] = defaultdict(_Endings)
        self._latest: dict[OutsideClient, Visit] = {}
        self._owners: dict[object, OutsideClient] = {}

    def welcome(self, request: Request, sock: socket.socket, *, may_wait: bool) -> Visit | None:
        """Begin a visit, given its first request. None means that the caller should ask again.

        When a cell runs again, its new client may connect just before the old one is closed.
        """
        fields = "client_software_name", "client_software_version"
        identity = request.client_id or "", *(getattr(request.body, each, "") for each in fields)
        earlier = [each for each in self._clients.values() if _are_alike(each.identity, identity)]
        process = _process_at(sock, [self._processes.get(each, 0) for each in earlier])

        def likelihood(client: OutsideClient) -> tuple[bool, bool, int]:
            is_same_process = self._processes.get(client) == process
            return is_same_process, not _is_working(client), self._endings[client].last_at

        fitting = [each for each in earlier if self._may_return(each, process)]
        if may_wait and not fitting and any(each.connections for each in earlier):
            return None
        client = max(fitting, key=likelihood) if fitting else self._add(identity)
        if process:
            self._processes[client] = process
        self._latest[client] = visit = Visit(client, self._sim.now, is_guess=bool(fitting))
        return visit

    def _add(self, identity: tuple[str, ...]) -> OutsideClient:
        name = identity[0][:LONGEST_NAME].replace(":", "_") or "client"  # a colon begins a port
        names = (name if number == 1 else f"{name}#{number}" for number in count(1))
        client = OutsideClient(
            next(each for each in names if each not in self._sim.starts), identity
        )
        client.host = self._sim.host(client)
        self._clients[client.name] = client
        return client

    def _may_return(self, client: OutsideClient, process: int) -> bool:
        """Whether a new bootstrap connection from this process can belong to this client."""
        endings, recently = self._endings[client], self._sim.now - RECONNECT_US
        own_process = self._processes.get(client)
        if process and own_process not in (process, None):  # a restarted program keeps its name
            return not client.connections and not any(_open_files(own_process))
        if any(each.is_bootstrap for each in client.connections.values()):
            return False
        if endings.bootstrap_at > (LONG_AGO if process else recently):
            return True
        if _is_working(client) or endings.unsettled_at > recently:
            return False
        latest = self._latest.get(client)
        if process and latest and not latest.has_tried:  # aiokafka waits for its first record
            return not latest.began_at <= endings.unsettled_at <= latest.began_at + RECONNECT_US
        # After a loss, a client first tries the other brokers that it knows.
        alive = {host.address for host in self._sim.broker_hosts() if host.alive}
        lost_at = endings.lost_at
        return alive <= lost_at.keys() or all(at <= recently for at in lost_at.values())

    def is_over(self, visit: Visit) -> bool:
        """Whether its client will not use its ports again. Some clients never ask for new ones."""
        process = self._processes.get(visit.client)
        has_exited = process is not None and not any(_open_files(process))
        return has_exited or self._latest[visit.client] is not visit

    def note_end(self, visit: Visit, connection: Any, broker: str, *, is_lost: bool) -> None:
        """A connection has ended. `is_lost` means that the client has not closed it."""
        endings, now = self._endings[visit.client], self._sim.now
        endings.last_at = now
        if connection.is_answered:
            endings.unsettled_at = LONG_AGO if visit.is_settled or is_lost else now
        if connection.is_bootstrap:  # it knows the brokers that are alive, unless this has failed
            unknown = [host for host in self._sim.broker_hosts() if is_lost or not host.alive]
            endings.lost_at = {host.address: LONG_AGO for host in unknown}
        elif is_lost:
            endings.lost_at[broker] = now
        was_kept = is_lost or now > visit.began_at + RECONNECT_US
        if connection.is_bootstrap and visit.is_settled and was_kept:
            endings.bootstrap_at = now

    def recognise(self, visit: Visit, requests: Iterable[Request]) -> None:
        """Give a visit to the client that has used the same ids before."""
        for request in requests:
            for ident in _ids_in(request.body):
                owner = self._owners.setdefault((request.client_id, ident), visit.client)
                visit.is_guess = False
                if owner is not visit.client:
                    self._exchange(visit, owner)

    def _exchange(self, visit: Visit, owner: OutsideClient) -> None:
        """Correct a visit. If another one was guessed to be its owner, the two were confused."""
        wrong, other, endings = visit.client, self._latest[owner], self._endings
        if other.is_guess and other.client is owner:
            other.client = wrong
            self._latest[wrong] = other
        endings[wrong], endings[owner] = endings[owner], endings[wrong]
        visit.client = owner
        self._latest[owner] = visit

    def broker_for(self, client: OutsideClient) -> str:
        """The address that a client would end up with if it had tried all brokers."""
        cuts = self._sim.network.held

        def trouble(host: Any) -> tuple[bool, bool, int]:
            is_cut = (client.name, host.name) in cuts or (host.name, client.name) in cuts
            return is_cut or host.is_paused, not host.alive, sum(host.name in each for each in cuts)

        return str(min(self._sim.broker_hosts(), key=trouble).address)


def _are_alike(one: tuple[str, ...], other: tuple[str, ...]) -> bool:
    """Only some first requests name their library. Those of franz-go do so when it returns."""
    return one == other or (one[0] == other[0] and not (one[1] and other[1]))


def _is_working(client: OutsideClient) -> bool:
    return any(each.is_answered for each in client.connections.values())


def _process_at(sock: socket.socket, likely: list[int]) -> int:
    """The id of the process at the other end, found as `ss -p` does. It is 0 if it is unknown."""
    with suppress(OSError):
        ports = [f":{port:04X}" for _, port in (sock.getpeername(), sock.getsockname())]
        for table in "tcp", "tcp6":  # Java uses an IPv6 socket for an IPv4 address
            for line in Path("/proc/net", table).read_text("ascii").splitlines():
                _, source, target, _, _, _, _, _, _, inode, *_ = line.split()
                if [source[-5:], target[-5:]] == ports and inode != "0":
                    newest = sorted(map(int, filter(str.isdecimal, os.listdir("/proc"))))[::-1]
                    every = dict.fromkeys([os.getpid(), *likely, *newest])
                    return next((id for id in every if f"socket:[{inode}]" in _open_files(id)), 0)
    return 0


def _open_files(process: int) -> Iterator[str]:
    """A process that has ended, or that belongs to another user, shows none."""
    with suppress(OSError):
        for number in os.listdir(f"/proc/{process}/fd"):
            with suppress(OSError):
                yield os.readlink(f"/proc/{process}/fd/{number}")


def _ids_in(body: Any) -> Iterator[object]:
    if body.NAME in ("JoinGroup", "Heartbeat", "ConsumerGroupHeartbeat") and body.member_id:
        yield body.group_id, body.member_id
    for topic in body.topic_data if body.NAME == "Produce" else ():
        for partition in topic.partition_data:
            with suppress(RecordError):  # the broker will refuse it
                header = read_header(partition.records or b"")
                if header.producer_id >= 0:
                    yield header.producer_id, header.producer_epoch
