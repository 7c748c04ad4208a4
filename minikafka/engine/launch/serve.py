"""Runs a broker on real sockets, for the command line, tests and notebooks."""

from __future__ import annotations

import gc
import os
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from random import Random
from threading import Thread
from typing import TYPE_CHECKING, Any, cast

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import WILDCARDS, Endpoint, check_unsecured
from minikafka.engine.broker.settings.security import ListenerConfig
from minikafka.engine.broker.storage.identity import check_alone
from minikafka.engine.config_help import lists_configs
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.runtime.accepting import CannotListen, own_name, written
from minikafka.engine.runtime.driver_log import log_event
from minikafka.engine.runtime.logins import Gate
from minikafka.engine.runtime.system import YOUNG_OBJECTS, on_stop_signals, raise_descriptor_limit
from minikafka.engine.runtime.tcp import Driver
from minikafka.node import WorldStopped
from minikafka.ruleset import RuleError, Rules, RuleSet
from minikafka.support.loggers import Level, Loggers
from minikafka.trace import Trace

if TYPE_CHECKING:
    from minikafka.engine.broker.member import Member
    from minikafka.engine.broker.settings.cluster_file import Membership

OTHER_DESCRIPTORS = 24
"""Descriptors other than log files and connections: standard streams, listeners, the poller, …"""
FIND_CONTROLLER_MS = 5_000
"""Long enough for an election, if a majority of the controllers is running."""


def run_broker(
    config: BrokerConfig,
    listen: str | None,
    data: str,
    on_ready: Callable[[str], None],
    log_level: Level = Level.INFO,
    metrics: str | None = None,
    membership: Membership | None = None,
    is_attached: bool = False,
    on_metrics: Callable[[str], None] = lambda address: None,
) -> None:
    """Run a broker or cluster node in this thread until a stop signal, such as Ctrl-C.

    `listen` ("host:port") overrides the configured listeners. `on_ready` receives the addresses
    once the broker is ready, which for a cluster's broker means that it has joined the cluster.
    `metrics` ("host:port") is the address for Prometheus (metrics.py). `on_metrics` receives it
    first, with the actual port.
    With `is_attached`, the broker also stops when standard input is closed.

    Raises CannotListen, an OSError, if an address is unavailable. Raises another OSError if the
    directory is unusable (BlockingIOError: another broker is using it), or if the disk fails later.
    """
    if listen is not None:
        check_unsecured(",".join(config.listeners), config.listener_security_protocol_map, "listen")
        config = config.replace(
            listeners=(f"PLAINTEXT://{listen}",), given=config.given | {"listeners"}
        )
    driver = broker_driver(config, data, None, membership)
    broker = driver.node
    assert isinstance(broker, Broker)
    broker.loggers = Loggers(log_level)
    on_stop_signals(lambda *_: driver.stop())
    # Python runs the handler above only between bytecodes. A signal that arrives just before
    # the loop starts waiting would be handled after the wait, so the signal must wake the loop.
    signal.set_wakeup_fd(driver.wakeup_fd, warn_on_full_buffer=False)
    with ExitStack() as cleanup:
        if metrics is not None:
            from minikafka.engine.launch.metrics import (
                serve_metrics,  # takes 60 ms, and is rarely needed
            )

            host, _, port = metrics.rpartition(":")
            try:
                actual_port, end = serve_metrics(driver, broker, host.strip("[]"), int(port))
            except OSError as error:
                raise CannotListen(metrics, error) from error
            cleanup.callback(end)
            on_metrics(_reachable(f"{host}:{actual_port}"))
        cleanup.callback(signal.set_wakeup_fd, -1)
        driver.start()
        if is_attached:
            Thread(target=_stop_at_end_of_input, args=(driver,), daemon=True).start()
        # Once glibc has freed a block this large, it keeps smaller ones for reuse (see mallopt).
        # Otherwise each large frame gets new pages from the kernel, with a page fault for each.
        bytes(4 << 20)
        gc.collect()
        gc.freeze()  # these objects live as long as the broker, so the collector can skip them
        gc.set_threshold(YOUNG_OBJECTS)
        report = partial(on_ready, ", ".join(map(_reachable, broker.advertised_at)))
        if type(broker) is not Broker and membership is not None and membership.is_broker:
            Thread(target=_report_when_joined, args=(driver, report), daemon=True).start()
        else:
            report()
        driver.run()


def _report_when_joined(driver: Driver, report: Callable[[], None]) -> None:
    """Wait until a cluster's broker serves clients, which takes about 9 s after a kill.

    A node that finds no active controller is reported anyway, because whoever waits for the report
    may be about to start the other controllers.
    """
    member = cast("Member", driver.node)
    with suppress(WorldStopped):
        if driver.wait(lambda: member.quorum.is_caught_up, FIND_CONTROLLER_MS):
            driver.wait(lambda: member.is_serving, None)
        report()


@contextmanager
@lists_configs(BrokerConfig)
def local_broker(*, trace: bool = False, rules: Rules = None, **configs: Any) -> Iterator[Driver]:
    """Run a real broker in a background thread, on a free port with a temporary data directory.

        with mk.local_broker(num_partitions=3) as broker:
            with mk.Producer(broker.address) as producer:
                producer.send("orders", b"tea")

    `broker.address` is the `"host:port"` to connect to, and `broker.node` is the `Broker` itself.

    - `configs`: broker configs, as in server.properties but in snake case. If you set `log_dirs`,
      the broker uses that directory instead of a temporary one, and does not delete it.
    - `trace`: if true, the broker's events are recorded in `broker.trace`.
    - `rules`: replacements, by name, for functions in `minikafka.rules`, which make Kafka's
      decisions. If a replacement causes a `RuleError`, the broker logs the error and stops, and the
      error is raised at the end of the `with` block.

    A `with` block cannot span notebook cells. To keep a broker running for several cells:

        from contextlib import ExitStack

        stack = ExitStack()
        broker = stack.enter_context(mk.local_broker())

    Call `stack.close()` in a later cell to stop it.
    """
    from tempfile import TemporaryDirectory  # takes 5 ms, and other brokers do not need it

    if TYPE_CHECKING:
        BrokerConfig(**configs)  # for Tab (config_help.py)
    config, rules = local_config(configs), RuleSet.of(rules)
    with TemporaryDirectory(prefix="minikafka-", ignore_cleanup_errors=True) as data:
        directory = config.log_dirs[0] if "log.dirs" in config.given else data
        driver = broker_driver(config, directory, Trace() if trace else None, rules=rules)
        try:
            with running_in_thread(driver):
                yield driver
        finally:
            if isinstance(driver.failure, RuleError):  # also the cause of any client's timeout
                raise driver.failure


@contextmanager
def running_in_thread(driver: Driver) -> Iterator[None]:
    """Run a driver from `broker_driver` during a `with` block, and then close it and its files."""
    with closing(cast(RealFiles, driver.node.files)), closing(driver):
        driver.start()
        driver.run_in_thread()
        yield


def local_config(arguments: Mapping[str, object]) -> BrokerConfig:
    """The config for a broker that a program starts. By default, it listens on a free port."""
    from minikafka.engine.broker.settings.file import config_of

    return config_of(arguments, {"node.id": 1, "listeners": "PLAINTEXT://127.0.0.1:0"})


def broker_driver(
    config: BrokerConfig,
    data: str,
    trace: Trace | None,
    membership: Membership | None = None,
    variant: Callable[..., Broker] | None = None,
    rules: Rules = None,
) -> Driver:
    """A driver that listens but has not started. `variant` is a subclass of Broker or Member."""
    descriptors = raise_descriptor_limit() - OTHER_DESCRIPTORS
    open_limit = min(8192, descriptors // 2)
    files = RealFiles(data, open_limit)
    with ExitStack() as on_failure:
        on_failure.callback(files.close)  # the caller may try again with this directory
        files.lock()
        if membership is None:
            check_alone(files, config.node_id)
        else:
            membership = _claim(files, config, membership)
        if membership is None:
            broker: Any = (variant or Broker)(config, rules)
            listeners = config.every_listener
        else:
            from minikafka.engine.broker.member import (
                Member,  # takes 30 ms, and only clusters need it
            )

            broker = (variant or Member)(config, membership, rules)
            controller_listeners = [each for each in membership.listeners if membership.is_broker]
            listeners = (*config.every_listener, *controller_listeners)
        gates = [_gate(config.of_listener(listener.name)) for listener in listeners]
        driver = Driver(broker, files, trace)
        driver.network.acceptor.process_limit = descriptors - open_limit
        for listener, gate in zip(listeners, gates, strict=True):
            address = driver.listen(*listener.endpoint, gate)
            broker.secure(listener.name, address)
            host, port = listener.advertised
            advertised = Endpoint(host or own_name(), port or int(address.rpartition(":")[2]))
            if listener in config.every_listener:
                broker.advertised_at[address] = advertised
            if membership is not None:
                broker.listen(listener.name, address, advertised)
        on_failure.pop_all()
    broker.advertised = broker.advertised_at[driver.address or ""]
    return driver


def _gate(config: ListenerConfig) -> Gate | None:
    """What the driver has to require at a listener. Raises ConfigError."""
    config.check()
    context = None
    if config.uses_tls:
        from minikafka.engine.runtime.certificates import server_context  # `ssl` loads slowly

        context = server_context(config, config.ssl_client_auth)
    max_bytes = config.sasl_server_max_receive_size if config.uses_sasl else None
    return Gate(context, max_bytes) if context or max_bytes else None


def _claim(files: RealFiles, config: BrokerConfig, membership: Membership) -> Membership | None:
    """Format an empty directory for this node (`format.claim`)."""
    from minikafka.engine.broker.storage.format import claim
    from minikafka.engine.broker.storage.identity import WrongDirectory
    from minikafka.engine.launch.cluster_id import cluster_id_of

    def fetch_cluster_id(servers: Sequence[str]) -> str:
        def warn(why: str) -> None:
            log_event(f"broker-{node_id}", "join_problem", {"why": why})

        listener = config.of_listener(membership.controller_listener)
        return cluster_id_of(servers, warn, listener.for_connecting(to_controller=True))

    node_id, random = config.node_id, Random(os.urandom(16))
    claimed = claim(files, node_id, membership, random, time.time_ns() // 1_000, fetch_cluster_id)
    if claimed is None and not membership.is_alone:
        setting = f"controller.quorum.{'voters' if membership.voters else 'bootstrap.servers'}"
        raise WrongDirectory(
            f"a stand-alone broker has used this directory, so it cannot join the cluster of "
            f"{setting}; choose an empty directory, or make this one the first node of a new "
            "cluster with `minikafka storage convert`"
        )
    return claimed


def _stop_at_end_of_input(driver: Driver) -> None:
    """Stop when standard input closes, which happens no matter how the parent process exits."""
    while os.read(0, 1 << 16):
        pass
    driver.stop()


def _reachable(address: str) -> str:
    """Turn a listening address into one that clients can connect to."""
    host, port = Endpoint.parse(address)
    return written(own_name() if host in WILDCARDS else host, port)
