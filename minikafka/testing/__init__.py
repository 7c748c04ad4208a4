"""A real broker for your project's tests. It works with any client and can inject faults.

    with run_broker() as kafka:
        kafka.fail_produce("NOT_ENOUGH_REPLICAS")
        Producer({"bootstrap.servers": kafka.bootstrap_servers}).produce(kafka.topic(), b"tea")

The pytest plugin (`pytest_plugin.py`) provides the broker as a fixture. See docs/testing.md for the
user guide.

The broker runs in a child process rather than a thread, because tests interfere with their own
process: they freeze its clock, replace its file system, block its sockets, fork it, and measure
coverage in its threads. This module only sends commands to the child's standard input:

    test process (this file)                     broker process (__main__.py, faults.py)
    [1, "start", []]                       ──►
                                           ◄──   [1, "ok", "127.0.0.1:40123"]
    [2, "create_topic", ["orders", 3]]     ──►
                                           ◄──   [2, "ok", null]
    (end of input)                         ──►   stops, and deletes its files

Standard input also closes if the test process is killed, so the broker never outlives the tests.
Commands cannot be sent over the network, and an ordinary broker does not import this package.

`stop` and `kill` also use a command to end the process, because Windows has no suitable signals. A
new process immediately takes over the files, so that they are still deleted at the end, and waits
for the "start" command.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import count
from shutil import rmtree
from tempfile import mkdtemp
from threading import RLock
from typing import TYPE_CHECKING, Any

import minikafka
from minikafka.engine.launch.child import start_child
from minikafka.support.numeric import plain
from minikafka.testing.security import Security

STOP = "stop"

NAMES = "minikafka-"
"""Programs under test have their own topics, which may have names such as topic-1."""

ERRORS = {error.__name__: error for error in (TypeError, ValueError, TimeoutError, OSError)}
"""The exceptions that the broker process passes on to the test."""

_with_faults: set[RunningBroker] = set()


class Fault:
    """An injected fault. Use `count` to check that it was triggered.

        with run_broker() as kafka, mk.Producer(kafka.bootstrap_servers) as producer:
            fault = kafka.fail_produce("NOT_ENOUGH_REPLICAS")
            producer.send(kafka.topic(), b"tea").result()  # the retry succeeds
            assert fault.count == 1

    Returned by the `RunningBroker` methods that affect future requests, such as `fail_produce`.
    """

    def __init__(self, name: str, get_count: Callable[[], int]) -> None:
        self._name = name
        self._get_count = get_count

    @property
    def count(self) -> int:
        """How many requests the fault has affected so far."""
        return self._get_count()

    def __repr__(self) -> str:
        return f"<fault {self._name}>"


class RunningBroker:
    """A running test broker or cluster, with methods to inject faults.

        def test_orders(minikafka):  # the pytest fixture is a RunningBroker
            with mk.Producer(minikafka.bootstrap_servers) as producer:
                assert producer.send(minikafka.topic(), b"tea").result().offset == 0

    Clients connect to `bootstrap_servers`, and `str()` returns the same address. Several fault
    methods share these arguments:

    - `api`: the name of a Kafka API, such as "Produce", "Fetch" or "OffsetCommit".
    - `client_id`: affect only clients with this `client.id`. By default, any client is affected.
    - `times`: how many matching requests to affect. With None, the fault lasts until `heal`.
    """

    def __init__(self, process: subprocess.Popen[str], security: Security | None = None) -> None:
        self._process = process
        self._security = security or Security(None, False, "")
        self._lock = RLock()  # tests may have threads
        self._numbers = count(1)
        self._command_id = 0
        self._is_stopped = False
        self.bootstrap_servers = ""

    def topic(self, partitions: int = 1) -> str:
        """Create a topic with a unique name, and return the name."""
        if not isinstance(plain(partitions), int):
            raise TypeError(
                f"partitions must be an int, not {partitions!r}; the topic gets a new name, "
                "which topic() returns"
            )
        name = f"{NAMES}topic-{next(self._numbers)}"
        self._call("create_topic", name, partitions)
        return name

    def group(self) -> str:
        """Return a unique consumer group name."""
        return f"{NAMES}group-{next(self._numbers)}"

    def client_configs(
        self, user: str | None = None, client: str = "minikafka", mechanism: str = "SCRAM-SHA-256"
    ) -> dict[str, Any]:
        """Return the configs that a client needs to connect as `user`, including the address.

        `client` selects the library whose config names are used: "minikafka", "confluent-kafka" or
        "kafka-python". If the broker has TLS but no `users`, you can pass any name as `user`, and
        get a client certificate for that name.
        """
        servers = "bootstrap.servers" if client == "confluent-kafka" else "bootstrap_servers"
        security = self._security.client_configs(user, client, mechanism)
        return {servers: self.bootstrap_servers, **security}

    @property
    def ca_file(self) -> str | None:
        """The path of the CA certificate (PEM) that clients must trust, or None without TLS."""
        return self._security.ca_file

    # --- faults that wait for a request -------------------------------------------------------
    def fail_produce(
        self,
        error: str | int,
        *,
        topic: str | None = None,
        client_id: str | None = None,
        times: int | None = 1,
    ) -> Fault:
        """Reject the next Produce request with a Kafka error, given by name or error code.

        The rejected records are not written. If you pass `topic`, only the records for that topic
        are rejected, and the others are written as usual.
        """
        return self._inject("fail_produce", error, topic, client_id, times)

    def delay_response(
        self, api: str, ms: float, *, client_id: str | None = None, times: int | None = 1
    ) -> Fault:
        """Handle the next matching request, but delay its response by `ms` milliseconds."""
        return self._inject("delay_response", api, ms, client_id, times)

    def lose_request(
        self, api: str, *, client_id: str | None = None, times: int | None = 1
    ) -> Fault:
        """Drop the next matching request without handling it, and close its connection."""
        return self._inject("lose_request", api, client_id, times)

    def lose_response(
        self, api: str, *, client_id: str | None = None, times: int | None = 1
    ) -> Fault:
        """Handle the next matching request, then break its connection instead of responding."""
        return self._inject("lose_response", api, client_id, times)

    def fence_producer(self, topic: str, *, client_id: str | None = None) -> Fault:
        """Fence the idempotent producers that have sent records to `topic`.

        All later batches from those producers are rejected with INVALID_PRODUCER_EPOCH. New
        producers are not affected. Raises ValueError if no producer matches.
        """
        return self._inject("fence_producer", topic, client_id)

    def heal(self) -> None:
        """Clear all injected faults, send delayed responses now, and restart a stopped broker."""
        _with_faults.discard(self)
        if self._is_stopped:
            self.restart()
        self._call("heal")

    # --- immediate faults ---------------------------------------------------------------------
    def break_connections(self, *, client_id: str | None = None) -> int:
        """Close client connections, and return how many were closed."""
        return int(self._call("break_connections", client_id))

    def end_session(self, group: str, *, client_id: str | None = None) -> None:
        """Remove members from a consumer group, as if their sessions had timed out.

        All members are removed, unless you pass `client_id`. Raises ValueError if no member
        matches.
        """
        self._call("end_session", group, client_id)

    def move_leader(self, topic: str, partition: int = 0) -> int:
        """Move a partition's leadership to the next replica, and return that broker's id.

        This requires a cluster. Raises ValueError if the partition has only one replica.
        """
        return int(self._call("move_leader", topic, partition))

    # --- outages ------------------------------------------------------------------------------
    def stop(self) -> None:
        """Shut down cleanly, and stay down until `restart`.

        In a cluster, all brokers stop. Injected faults are cleared.
        """
        self._leave(is_clean=True)

    def kill(self) -> None:
        """Like `stop`, but without a clean shutdown, so the broker must recover its logs."""
        self._leave(is_clean=False)

    def restart(self) -> None:
        """Restart the broker with the same address and data, and wait until it is ready.

        A running broker is stopped first. Raises OSError if another process has taken its port.
        """
        with self._lock:
            self.stop()
            self._is_stopped = False
            try:
                self._call("start")
            except OSError:
                self.kill()  # it may hold the directory and some of the ports
                raise

    def _missing(self, name: str) -> Any:
        """Explain the error in a test whose `minikafka` argument hides the imported package."""
        hint = ""
        if not name.startswith("_") and hasattr(minikafka, name):
            hint = (
                "; the fixture named minikafka hides the package here: "
                f"write `import minikafka as mk` and `mk.{name}`"
            )
        raise AttributeError(f"'RunningBroker' object has no attribute {name!r}{hint}")

    if not TYPE_CHECKING:  # a type checker would accept every name
        __getattr__ = _missing

    def __str__(self) -> str:
        return self.bootstrap_servers

    def __repr__(self) -> str:
        return f"<broker at {self}>"

    # --- the broker process -------------------------------------------------------------------
    def _inject(self, name: str, *arguments: object) -> Fault:
        _with_faults.add(self)
        number = self._call(name, *arguments)
        return Fault(name, lambda: self._call("count", number))

    def _leave(self, is_clean: bool) -> None:
        with self._lock:
            if not self._is_stopped:
                with self._process:  # waits for the end, which frees the ports and the directory
                    state = self._call("leave", is_clean)
                self._process, self._is_stopped = _start_process(state), True
                _with_faults.add(self)

    def _call(self, name: str, *arguments: object) -> Any:
        with self._lock:
            if self._is_stopped and name != "count":
                raise RuntimeError("the broker is stopped; call restart() first")
            self._command_id += 1
            _write(self._process, json.dumps([self._command_id, name, plain(arguments)]))
            return self._read_result()

    def _read_result(self) -> Any:
        """The result of the last command. Raises ERRORS, or RuntimeError if the process is gone."""
        assert self._process.stdout is not None
        for line in self._process.stdout:
            command_id, outcome, result = json.loads(line)
            if command_id != self._command_id:
                continue  # an earlier command was interrupted, by a test's timeout for instance
            if outcome in ERRORS:
                raise ERRORS[outcome](result)
            return result
        raise RuntimeError("the broker has stopped; its standard error may say why")


@contextmanager
def run_broker(
    *, users: Mapping[str, str] | None = None, tls: bool = False, **configs: object
) -> Iterator[RunningBroker]:
    """Run a broker for the duration of a `with` block, and yield a `RunningBroker`.

        with run_broker() as kafka, mk.Producer(kafka.bootstrap_servers) as producer:
            producer.send(kafka.topic(), b"tea")

    - `users`: a mapping of user names to passwords. If given, clients must authenticate with SASL
      PLAIN or SCRAM.
    - `tls`: whether to encrypt connections.
    - `configs`: broker configs as in server.properties, but in snake case, for example
      `run_broker(num_partitions=3)`.

    With `users` or `tls`, `RunningBroker.client_configs` returns the configs that a client needs.
    The broker's files are deleted at the end of the block, unless you pass `log_dirs`.

    `help(mk.local_broker)` lists the configs, and shows how to keep a broker running across several
    notebook cells.
    """
    with run_cluster(1, users=users, tls=tls, **configs) as broker:
        yield broker


@contextmanager
def run_cluster(
    brokers: int = 3,
    *,
    users: Mapping[str, str] | None = None,
    tls: bool = False,
    **configs: object,
) -> Iterator[RunningBroker]:
    """Run a cluster for the duration of a `with` block, and yield a `RunningBroker`.

        with run_cluster(brokers=3) as kafka:
            kafka.move_leader(kafka.topic())

    Topics default to three replicas, or one per broker in a smaller cluster. All brokers run in one
    child process. See `run_broker` for the other arguments.
    """
    # In a list, a path is one directory even if it contains a comma.
    configs = {name: [at] if isinstance(at, os.PathLike) else at for name, at in configs.items()}
    owner, directory = os.getpid(), mkdtemp(prefix="minikafka-") if tls else ""
    try:
        security = Security(users, tls, directory)
    except BaseException:
        rmtree(directory, ignore_errors=True)
        raise
    secured = [security.protocol, security.users, security.broker_configs()]
    state = [brokers, configs, os.getcwd(), secured, directory]
    broker = RunningBroker(_start_process(state), security)
    try:
        broker.bootstrap_servers = broker._call("start")
        yield broker
    finally:
        _with_faults.discard(broker)
        with broker._process, suppress(RuntimeError):
            if os.getpid() == owner:  # not in a process that a test has forked
                _write(broker._process, STOP)  # a forked process may hold the input open


def _start_process(state: list[object]) -> subprocess.Popen[str]:
    """Start a broker process with this `State`. It waits for commands."""
    # -P: a file in the project under test must not shadow a module of the same name.
    process = start_child("-P", "-m", "minikafka.testing", text=True)
    # The state may have passwords, and other users of the machine can see a command line.
    _write(process, json.dumps(plain(state), default=str))
    return process


def _write(process: subprocess.Popen[str], line: str) -> None:
    assert process.stdin is not None
    if process.stdin.closed:
        raise RuntimeError("the broker has stopped, because its `with` block has ended")
    with suppress(OSError):  # `_read_result` reports a broken pipe
        # Write unbuffered: closing a buffer would fail again, and hide why the broker exited.
        os.write(process.stdin.fileno(), f"{line}\n".encode())


def heal_all() -> None:
    """Clear the faults on all running brokers. The pytest plugin calls this after each test."""
    for broker in list(_with_faults):
        with suppress(RuntimeError, OSError):  # the next use of the broker reports these
            broker.heal()
