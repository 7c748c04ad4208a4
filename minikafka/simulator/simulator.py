"""A seeded simulator of nodes, network and disks, in virtual time.

This file is the interface: it documents each call, and checks its arguments. The work is done in:

      clock.py          the heap of future events, and the loop that runs them; read this first
      transport.py      how a message gets onto that heap
      machine.py        one node, with its disk and its processor
      servers.py        starting brokers and clusters
      client_names.py   the names of clients
      cuts.py           network partitions

Events have one fixed order, and every random generator is derived from the seed and its owner's
name. The same seed therefore gives the same trace, byte for byte.

The public clients (`Producer`, `Consumer`, `Admin`) work as they do on sockets. A blocking call
advances virtual time until it can return:

      sim = Simulator(seed=7)
      sim.broker()
      producer = sim.producer(linger_ms=5)
      producer.send("t", b"hello").result()        # runs until the ack arrives
      sim.call_later(500, broker.crash)            # schedules a crash in 500 ms

With `bytes_on_wire=True`, each message is encoded when it leaves and decoded when it arrives, so a
run also tests the codec. By default, the objects are passed on, which is faster and changes neither
order nor decisions. In both modes, a message's travel time depends on the size of its records plus
a constant (network.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from importlib import import_module
from math import inf
from pathlib import Path as FilePath
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.admin import Admin
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.client.arguments import LONGEST_MS, function, milliseconds
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.client.facade import as_keywords
from minikafka.engine.config_help import lists_configs
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.producer import Producer
from minikafka.engine.program import Program, Servers, name_of
from minikafka.engine.raft.config import QuorumConfig
from minikafka.files import Files
from minikafka.node import (
    BLOCKING_CALL,
    MS,
    NEVER,
    Node,
)
from minikafka.ruleset import Rules, RuleSet
from minikafka.simulator import cuts, growth, leaders, targets
from minikafka.simulator.arrivals import Arrivals
from minikafka.simulator.client_names import ClientNames
from minikafka.simulator.clusters import (
    MAIN_CONFIGS,
    NodeLayout,
    numbered,
)
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.hardware import Hardware, Link
from minikafka.simulator.interrupts import INTERRUPTED
from minikafka.simulator.listening.lock import exclusive, exclusively, is_beside, locked
from minikafka.simulator.machine import SimulatedBroker, SimulatedHost
from minikafka.simulator.network import Network
from minikafka.simulator.programs.failures import Failures
from minikafka.simulator.programs.loop_guard import Deadlock as Deadlock
from minikafka.simulator.programs.loop_guard import Idleness
from minikafka.simulator.programs.process import Process
from minikafka.simulator.programs.real_sleep import SleepWatch, current_watch
from minikafka.simulator.servers import ServerMachines
from minikafka.simulator.snapshot import Snapshot
from minikafka.simulator.targets import Target
from minikafka.simulator.transport import Transport
from minikafka.support.annotations import MaybeNone
from minikafka.support.dates import Calendar
from minikafka.support.garbage import without_collections
from minikafka.support.numeric import int_if_whole, plain
from minikafka.trace import Trace

if TYPE_CHECKING:
    from minikafka.simulator.listening.listener import Listener


MAX_START_MS = 300_000
"""How long `cluster` waits. A fault that was scheduled earlier can keep a cluster from starting."""


class Copy(NamedTuple):
    """The result of `Simulator.cluster_like`.

    `hosts` holds the new cluster's machines, and `not_copied` lists what could not be copied.
    """

    hosts: list[SimulatedBroker]
    not_copied: Sequence[str]


def _checked(hardware: Hardware | None) -> Hardware:
    """A test may pass a mock, or another object with the fields of a `Hardware`."""
    if hardware is not None and (isinstance(hardware, type) or not hasattr(hardware, "flush_us")):
        raise TypeError(f"hardware must be a Hardware object, not {hardware!r}")
    return hardware or Hardware()


class Simulator(Transport):
    """A deterministic simulation of Kafka brokers, clients and their network, in virtual time.

        sim = mk.Simulator(seed=7)
        sim.cluster(brokers=3)
        sim.producer().send("orders", b"tea").result().offset  # 0
        sim.run(60_000)  # a minute of virtual time

    - Start brokers with `broker` or `cluster`, and extend a running cluster with `add_broker`.
    - Create clients with `producer`, `consumer` and `admin`. Run an application with `process`.
    - Advance time with `run` and `run_until`, which take milliseconds. The current time, `sim.now`,
      is in microseconds.
    - Inject faults with `leader_of(topic).kill()`, `client.host.kill()`, `isolate` and `cut`.
    - Inspect the run with `records` and `reads`, or end a notebook cell with `sim` for an overview.
    - Compare settings with `sweep` (`from minikafka.lab import sweep`). It runs a story: a function
      that takes a simulator and runs a scenario in it. For Tab completion inside a story, annotate
      the argument: `def story(sim: mk.Simulator)`.

    Arguments:

    - `seed`: determines all random choices, so the same seed reproduces the same run.
    - `bytes_on_wire`: encode and decode every message, instead of passing it as an object.
    - `trace`: record every event in `sim.trace`. If False, runs are faster and `sim.trace` is None.
    - `network`: the default `Link` between nodes, or a preset: "one rack", "one region" or "two
      regions". Change individual links with `sim.network.set_link`.
    - `hardware`: the processor and disk speeds of every machine, as a `Hardware`.
    - `rules`: replacements for rules, by name. Rules are the functions in `minikafka.rules` that
      make Kafka's decisions. The replacements apply to all brokers and clients in this simulator.
    """

    trace: Trace | MaybeNone
    _is_virtual = True
    """A simulation has no effect on the outside world, even at exit."""
    _listener: Any = None  # from `listen` until it has closed, and its error has been raised
    _must_repeat = False  # whether a story is being played
    _trusts_killed_logs = False  # as Kafka; a search for bugs also tests what real brokers do

    def __init__(
        self,
        seed: int = 0,
        *,
        bytes_on_wire: bool = False,
        trace: bool = True,
        network: Link | str | None = None,
        hardware: Hardware | None = None,
        rules: Rules = None,
    ) -> None:
        if not isinstance(network, Link | str | None):
            raise TypeError(
                f"network must be a Link, such as Link(latency_us=500), not {network!r}"
            )
        seed = int_if_whole(plain(seed))  # 7.0 would silently give another run than 7
        links = Network(seed, network or Link())
        super().__init__(links, Trace() if trace else None, bytes_on_wire)
        self.rules = RuleSet.of(rules)
        self.seed = seed
        self._hardware = _checked(hardware)
        self._servers = ServerMachines(self)
        self._clients = ClientNames(self)
        self._starts = links._starts
        """How many nodes have started under each name. Each of them draws its own random ids."""
        self._calendar = Calendar()
        links._name_of = partial(targets.name_of, self)
        links._ends_of = self._clients.ends_of

        # The user's code.
        self.processes: dict[str, Process] = {}
        self._running: object = None  # set while the code of a process runs, which must not block
        self._blocked: str | None = None  # the client of the innermost blocking call
        self._nested: list[tuple[str, int, int]] = []
        """The blocking calls that have kept others from returning: their client, start and end."""
        self._failures = Failures(self)
        self._missed_calls: dict[str, None] = {}
        """Why faults that the story has called for, such as a kill at a step, have not happened."""
        self._is_sleeping_in_call = False
        self._all_arrivals: list[Arrivals] = []

        # What notices its mistakes (programs/loop_guard.py).
        self._warns_of_nesting = True
        self._sends = 0  # the calls of `Producer.send`, which may cause no event yet
        self._longest_timeout_ms = 0.0  # that the user has set for any node
        self._idleness = Idleness()

        # The acts of a story (replay/).
        self._missed_acts: dict[object, str] = {}  # with the reasons
        self._invented_acts: Sequence[Any] = ()  # by a search, during the run
        self._visitors: dict[str, Any] = {}  # the clients that acts have started, by name

    def __repr__(self) -> str:
        return f"Simulator(seed {self.seed}, {self.now / MS:g} ms, {self.count} events)"

    def _repr_mimebundle_(self, **_: object) -> Any:
        """A notebook shows the overview. It is loaded by name, because viz/ is a later layer."""
        return import_module("minikafka.viz.views.overview.output").forms_of(self)

    def _ipython_display_(self) -> None:
        import_module("minikafka.viz.views.overview.output").display(self)

    @property
    def count(self) -> int:
        """The number of messages delivered and timers fired so far."""
        return self._delivered + self._fired

    @property
    def hardware(self) -> Hardware:
        """The `Hardware` for new machines. Set it before you start them, at the top of a story."""
        return self._hardware

    @hardware.setter
    @locked
    def hardware(self, hardware: Hardware) -> None:
        self._hardware = _checked(hardware)

    @hardware.deleter
    def hardware(self) -> None:  # `mock.patch.object` deletes it before it restores the old value
        del self._hardware

    # --- nodes ---------------------------------------------------------------------
    @exclusive
    def host(
        self, node: Node, *, listen: str | None = None, files: Files | None = None
    ) -> SimulatedHost:
        """Run a `Node` on a new simulated machine, and return the machine.

        A server needs a `listen` address such as "server:9092". `files` is the machine's disk, a
        `MemoryFiles`. This method implements `World.host`. For a broker that can crash and restart,
        use `server`.
        """
        disk = files if isinstance(files, MemoryFiles) else None
        if not isinstance(node, Node):
            raise TypeError(f"node must be a Node, not {node!r}; sim.producer() creates a client")
        if not isinstance(listen, str | None):
            raise TypeError(f"listen must be a string such as 'server:9092', not {listen!r}")
        if files is not None and disk is None:
            raise TypeError("the simulator needs a MemoryFiles, so that a crash can lose data")
        self._servers.require_free(listen)
        host = self._clients.start(node, lambda: SimulatedHost(self, lambda: node, listen, disk))
        if listen is not None:
            self._hosts[listen] = host
        return host

    @locked
    def server(self, make: Callable[[], Node], node_id: int = 1) -> SimulatedBroker:
        """Start your own broker implementation on an empty disk, and return its machine.

        `make` must return a new `Node`. It is called again at every restart, so only the data on
        disk survives. The broker is named broker-N, where N is `node_id`, and listens at
        "broker-N:9092".
        """
        if isinstance(make, Node) or not callable(make):
            raise TypeError(f"make must create a node, such as `lambda: MyNode()`, not {make!r}")
        node_id = plain(node_id)
        if type(node_id) is not int or node_id < 1:
            raise ValueError(f"node_id must be an integer of at least 1, not {node_id!r}")

        return self._servers.start_own(make, node_id)

    @locked
    @lists_configs(BrokerConfig)
    def broker(self, node_id: int = 1, **configs: Any) -> SimulatedBroker:
        """Start a stand-alone broker, and return its machine.

            sim = mk.Simulator(seed=7)
            broker = sim.broker(num_partitions=3)
            broker.crash()
            broker.restart()

        The broker is named broker-N, where N is `node_id`, and listens at "broker-N:9092".
        `configs` are Kafka's broker configs in snake case.

        A stand-alone broker is a whole cluster, so it cannot start beside other brokers. For
        brokers that share their topics, use `cluster` and `add_broker`. For a second cluster, use
        `cluster(brokers=1, name="west")`.
        """
        if TYPE_CHECKING:
            BrokerConfig(**configs)  # for Tab (config_help.py)
        if isinstance(node_id, dict):
            raise TypeError("the first argument is node_id; pass a dict as sim.broker(**configs)")
        return self._servers.start_stand_alone(node_id, configs)

    @locked
    @lists_configs(BrokerConfig, QuorumConfig, main=MAIN_CONFIGS)
    def cluster(
        self,
        brokers: int = 3,
        controllers: int = 0,
        racks: Sequence[str] = (),
        name: str = "",
        **configs: Any,
    ) -> list[SimulatedBroker]:
        """Start a cluster, wait until it is ready, and return its machines, brokers first.

            sim = mk.Simulator(seed=7)
            brokers = sim.cluster(brokers=3, default_replication_factor=3, min_insync_replicas=2)
            brokers[0].crash()

        - `brokers`: the number of brokers. Their node ids start at 1.
        - `controllers`: the number of dedicated controllers, whose ids follow the brokers' ids.
          With the default of 0, the first three brokers also act as controllers.
        - `racks`: the rack of each broker, in order of node id.
        - `name`: required for a second cluster. With `name="west"`, the nodes are named
          west-broker-1 and so on, and clients and processes connect to them with `cluster="west"`.
          By default, they connect to the first cluster.
        - `configs`: Kafka configs in snake case, applied to every node.

        The internal topics for consumer offsets and transaction state default to three replicas, or
        one per broker in a smaller cluster. A cluster can have at most 200 nodes.
        """
        if TYPE_CHECKING:
            BrokerConfig(**configs)  # for Tab (config_help.py)
            QuorumConfig(**configs)
        return self._start_cluster(numbered(*plain((brokers, controllers, racks))), name, configs)

    @locked
    @lists_configs(BrokerConfig, QuorumConfig, main=MAIN_CONFIGS)
    def add_broker(
        self, *, cluster: str | None = None, rack: str | None = None, **configs: Any
    ) -> SimulatedBroker:
        """Add a broker to a running cluster, and return its machine once it has registered.

            sim = mk.Simulator(seed=7)
            sim.cluster(brokers=3)
            sim.add_broker().name  # 'broker-4'

        The broker takes the next free node id, and is not a controller. As in Kafka, it stays empty
        until you create partitions or move some to it with `Admin.reassign_partitions`.

        `cluster` selects a cluster by name, and defaults to the first one. The broker inherits the
        configs that the cluster was started with, and `configs` override them.

        Registration requires a majority of the controllers. If it does not succeed within 60 s,
        this method raises KafkaError and no broker is added.
        """
        if TYPE_CHECKING:
            BrokerConfig(**configs)  # for Tab (config_help.py)
            QuorumConfig(**configs)
        host: SimulatedBroker = growth.add_broker(self, cluster, rack, configs)
        return host

    def cluster_like(
        self, source: Snapshot | Admin | FilePath | str, topics: Iterable[str] = (), name: str = ""
    ) -> Copy:
        """Start a cluster with the nodes, racks, topics, replicas and main configs of a real one.

        `source` is the real cluster's address, an `Admin` connected to it, a `Snapshot`, or the
        path of a snapshot file. The real cluster is never modified. Pass `topics` to copy only
        those topics.

        The result has the new machines in `hosts`, and lists what was left out in `not_copied`.
        """
        snapshot = Snapshot.of(source, topics)
        configs = {key.replace(".", "_"): value for key, value in snapshot.configs.items()}
        hosts = self._start_cluster(list(snapshot.nodes), name, configs)
        with self.admin(cluster=name, client_id=f"{name or 'the'}-copier") as admin:
            snapshot.create_topics(admin, self.run)
        return Copy(hosts, snapshot.not_copied)

    @locked
    def _start_cluster(
        self, nodes: Sequence[NodeLayout], name: str, configs: dict[str, Any]
    ) -> list[SimulatedBroker]:
        hosts = self._servers.start_cluster(nodes, name, configs)
        brokers = sum(node.is_broker for node in nodes)
        machines: list[Any] = hosts  # a machine that restarts has a new node
        if not self.run_until(
            lambda: all(len(each.node.image.live_brokers()) == brokers for each in machines),
            MAX_START_MS,
        ):
            raise Deadlock(f"the cluster has not started after {MAX_START_MS:,} ms")
        return hosts

    def address(self, cluster: str | None = None) -> str:
        """Return the `bootstrap.servers` value for the named cluster, by default the first one."""
        return self._servers.bootstrap_servers(cluster)

    def cluster_hosts(self, cluster: str | None = None) -> list[SimulatedBroker]:
        """Return a cluster's broker and controller machines, in the order they were added."""
        return [host for host in self._servers.of(cluster) if isinstance(host, SimulatedBroker)]

    def broker_hosts(self, cluster: str | None = None) -> list[SimulatedBroker]:
        """Return a cluster's broker machines: `cluster_hosts` without the dedicated controllers."""
        return [host for host in self.cluster_hosts(cluster) if host.address]

    @locked
    @lists_configs(
        ProducerConfig,
        keywords={"key_serializer": None, "value_serializer": None, "partitioner": None},
    )
    def producer(
        self, given: Servers | None = None, /, *, cluster: str | None = None, **configs: Any
    ) -> Producer:
        """Create a `Producer` in this simulation. Its blocking calls advance virtual time.

            sim = mk.Simulator(seed=7)
            sim.broker()
            producer = sim.producer(linger_ms=20)
            producer.send("orders", b"tea").result().offset  # 0

        Pass configs as keywords, or as a dict with Kafka's names:
        `sim.producer({"linger.ms": 20})`. The other keyword arguments of `Producer`, such as
        `value_serializer`, also work. `client_id` defaults to producer-1, producer-2 and so on.
        `cluster` selects a cluster by name, and defaults to the first one.

        To kill the producer as SIGKILL would, call `producer.host.kill()`.
        """
        if TYPE_CHECKING:
            Producer(world=self, **configs)  # for Tab (config_help.py)
        return Producer(world=self, **self._client_configs("producer", cluster, given, configs))

    @locked
    @lists_configs(
        ConsumerConfig,
        keywords={"key_deserializer": None, "value_deserializer": None, "consumer_timeout_ms": inf},
    )
    def consumer(
        self, given: Servers | None = None, /, *, cluster: str | None = None, **configs: Any
    ) -> Consumer:
        """Create a `Consumer` in this simulation. Its blocking calls advance virtual time.

            sim = mk.Simulator(seed=7)
            sim.broker()
            sim.producer().send("orders", b"tea").result()
            consumer = sim.consumer(group_id="billing", auto_offset_reset="earliest")
            consumer.subscribe("orders")
            [record.value for record in consumer.poll(10_000)]  # [b'tea']

        Pass configs as keywords, or as a dict with Kafka's names:
        `sim.consumer({"group.id": "billing"})`. The other keyword arguments of `Consumer`, such as
        `value_deserializer`, also work. `client_id` defaults to consumer-1, consumer-2 and so on.
        `cluster` selects a cluster by name, and defaults to the first one.

        `consumer.close()` leaves the group, whereas `consumer.host.kill()` kills the consumer
        without leaving. If several open consumers share the client id "a", their machines are named
        a, a#2, a#3 and so on.
        """
        if TYPE_CHECKING:
            Consumer(world=self, **configs)  # for Tab (config_help.py)
        return Consumer(world=self, **self._client_configs("consumer", cluster, given, configs))

    @locked
    @lists_configs(AdminConfig)
    def admin(
        self, given: Servers | None = None, /, *, cluster: str | None = None, **configs: Any
    ) -> Admin:
        """Create an `Admin` in this simulation. Its calls advance virtual time.

            sim = mk.Simulator(seed=7)
            sim.broker()
            sim.admin().create_topics([mk.NewTopic("orders", partitions=3)])

        `client_id` defaults to admin-1, admin-2 and so on. `cluster` selects a cluster by name, and
        defaults to the first one.
        """
        if TYPE_CHECKING:
            Admin(world=self, **configs)  # for Tab (config_help.py)
        return Admin(world=self, **self._client_configs("admin", cluster, given, configs))

    def _client_configs(
        self, kind: str, cluster: str | None, given: Servers | None, keywords: dict[str, Any]
    ) -> dict[str, Any]:
        """The keywords for a client's class: ours, unless the user has set them."""
        ours = {
            "client_id": self._clients.next_name(kind),
            "bootstrap_servers": self.address(cluster),
        }
        configs = as_keywords(kind, given, keywords)
        self._servers.check_reachable(configs.get("bootstrap_servers", ()))
        return ours | configs

    @locked
    def process(
        self, program: Program[Any], name: str | None = None, cluster: str | None = None
    ) -> Process:
        """Start a program as a simulated process, and return the `Process`.

        A program is an application written as `async def program(app)`. It runs whenever time
        advances. See `help(mk.App)` for an example.

        `name` defaults to the function's name followed by a number.
        """
        kind = name_of(program)
        name = self._clients.next_name(kind) if name is None else name
        if not isinstance(name, str) or not name or ":" in name:
            raise ValueError(f"name must be a string without a colon, such as 'a', not {name!r}")
        if name in self._starts:
            raise ValueError(f"the name {name!r} is already in use")
        self.processes[name] = Process(self, program, name, cluster)
        return self.processes[name]

    @exclusive
    def expect(self, *kinds: type[BaseException]) -> list[BaseException]:
        """Let programs and callbacks raise these kinds of exception without failing the run.

            async def doomed(app):
                raise ConnectionError("the database is down")

            sim = mk.Simulator(seed=7)
            sim.broker()
            errors = sim.expect(ConnectionError)
            sim.process(doomed)
            sim.run(1_000)
            len(errors)  # 1

        Returns a list to which each such exception is appended, so that a test can check that it
        has happened. The exception still ends its program. This also applies inside a story.
        """
        if not kinds or not all(
            isinstance(it, type) and issubclass(it, BaseException) for it in kinds
        ):
            raise TypeError(f"expect takes exception classes, such as ValueError, not {kinds!r}")
        return self._failures.expect(kinds)

    def listen(self, port: int = 0) -> Listener:
        """Let real Kafka clients, in any language, connect to the simulated brokers.

            sim = mk.Simulator(seed=7)
            leader, _, _ = sim.cluster(brokers=3)
            with sim.listen() as kafka:
                print(kafka.bootstrap_servers)  # such as 127.0.0.1:40123
                leader.kill()

        The simulator runs in real time while it listens. Without `with`, it listens until you call
        `close()` on the result, or call `listen` again. The default `port` of 0 picks a free port.
        Only clients on this machine can connect.

        Faults, tables and views (notebook diagrams) identify a real client by its `client.id`. A
        fault affects all clients that use that id within one process. docs/listening.md is the full
        guide.

        Restrictions:

        - An exception in the background, for example in a scheduled function, stops the listener.
          The next `run` or `close` raises it.
        - Never wait for a real client in a scheduled function: the cluster is frozen while that
          function runs.
        - Records produced after this call get real timestamps. Earlier records, records from
          `tiny.Producer`, and other times such as `app.now_ms` still count from 1970.
        - Programs made with `mk.script` or `mk.asyncio_program` cannot run while the simulator
          listens. Other programs run in a background thread, so they must open SQLite databases
          with `check_same_thread=False`.
        """
        from minikafka.simulator.listening.refusals import check_listen

        port = check_listen(self, port)
        from minikafka.simulator.listening.listener import Listener  # it needs sockets

        return Listener(self, port)

    def random_for(self, name: str) -> Random:
        """Return a random number generator that depends only on the simulator's seed and `name`."""
        return Random(f"{self.seed}/{name}")

    # --- faults ------------------------------------------------------------------------
    @exclusive
    def leader_of(
        self, topic: str, partition: int = 0, *, cluster: str | None = None
    ) -> SimulatedBroker:
        """Return the machine of the broker that leads a partition.

            sim = mk.Simulator(seed=7)
            sim.cluster(brokers=3)
            sim.admin().create_topics([mk.NewTopic("orders", replication_factor=3)])
            sim.leader_of("orders").kill()

        The result comes from the latest committed metadata, so a dead leader is still returned
        until the controller replaces it. This call does not advance time.

        Raises ValueError if the partition does not exist or has no leader.
        """
        self.address(cluster)  # raises an error if there is no such cluster
        host: SimulatedBroker = leaders.leader_of(self.cluster_hosts(cluster), topic, partition)
        return host

    @exclusive
    def active_controller(self, *, cluster: str | None = None) -> SimulatedBroker:
        """Return the machine of the active controller, which leads the KRaft quorum.

            sim = mk.Simulator(seed=7)
            sim.cluster(brokers=3)
            sim.active_controller().pause()

        The active controller chooses the partition leaders. This method returns the live quorum
        leader with the highest epoch, so a paused leader is still returned until another is
        elected. It does not advance time.

        Raises ValueError if the quorum has no leader, for example during an election. For that
        reason, wait for an election with `run`, not with a `run_until` condition that calls this
        method.
        """
        self.address(cluster)  # raises an error if there is no such cluster
        host: SimulatedBroker = leaders.active_controller(self.cluster_hosts(cluster))
        return host

    @exclusive
    def isolate(self, target: Target) -> None:
        """Partition a machine, client or process from the cluster until `heal` is called.

            sim = mk.Simulator(seed=7)
            sim.cluster(brokers=3)
            sim.isolate(sim.active_controller())

        `target` is the object or its name. A broker or controller is cut off from the other servers
        in its cluster, but clients can still reach it. A client or process is cut off from all
        brokers, along with any clients that share its network links (see `cut`).

        The network partition also applies to brokers that `add_broker` starts while it lasts.
        """
        cuts.isolate(self, target)

    @exclusive
    def cut(self, source: Target, target: Target, *, both_ways: bool = True) -> None:
        """Block all messages between two machines, clients or processes until `heal` is called.

        As with TCP, neither side is notified and connections stay open. Blocked messages arrive
        after `heal`, even if their sender has closed the connection by then. With
        `both_ways=False`, only messages from `source` to `target` are blocked.

        You can also pass names, such as "broker-1" or a `client.id`. An unknown name raises
        ValueError. While the simulator listens, you can name a real client that has yet to connect,
        and closing the listener raises that error if it never did.

        A `client.id` means every client with that id, including those that start during the fault.
        To choose one of them, pass the object, or its number, as in "a#1" or "a#2". Producers with
        the same id always share their links, and so do all clients of one simulated process.
        """
        cuts.cut(self, source, target, both_ways=both_ways)

    @exclusive
    def heal(self, source: Target | None = None, target: Target | None = None) -> None:
        """Heal network partitions created by `cut` and `isolate`.

        Pass two nodes to heal the links between them, one node to heal all of its links, or no
        arguments to heal the whole network.
        """
        cuts.heal(self, [each for each in (source, target) if each is not None])

    # --- time ------------------------------------------------------------------------
    @locked
    def run(self, ms: float) -> None:
        """Advance virtual time by `ms` milliseconds. During `listen`, this waits in real time."""
        self.run_until(None, milliseconds(ms, "ms"))

    @locked
    def call_later(self, delay_ms: float, call: Callable[[], object]) -> None:
        """Schedule `call` to run after `delay_ms` of virtual time.

        `call` may do anything, including block. However, no other blocking call can return until
        `call` does, so use `process` for loops. An exception in `call` propagates from the method
        that was advancing time.
        """
        function("call", call, "broker.crash")
        delay_ms = milliseconds(delay_ms, "delay_ms")
        if not 0 <= delay_ms < LONGEST_MS:
            raise ValueError(f"delay_ms must be at least 0 and no more than {LONGEST_MS:,}")
        self._push_call(self.now + int(delay_ms * MS), call)

    @locked
    def arrivals(
        self, per_ms: float, call: Callable[[], object], name: str | None = None
    ) -> Callable[[], None]:
        """Call `call` at random times from now on, `per_ms` times per millisecond on average.

        Each call models the arrival of an independent user. The arrivals are a Poisson process, so
        the intervals between them are exponentially distributed. `name` selects the random number
        generator (see `random_for`); by default, a new one is used.

        Returns a function that stops the arrivals. An exception in `call` also stops them.

        The calls run one at a time, so a call that blocks delays the following ones. For a delayed
        call, `max.block.ms` and the latencies in a sweep still count from the user's arrival, but
        `sim.now` is the time at which the call actually runs.
        """
        function("call", call, "buy")
        per_ms = plain(per_ms)
        if not isinstance(per_ms, int | float) or not 0 < per_ms < inf:
            raise ValueError(f"per_ms must be a positive number, not {per_ms!r}")
        random = self.random_for(name or self._clients.next_name("arrivals"))
        self._all_arrivals.append(Arrivals(self, per_ms, call, random))
        return self._all_arrivals[-1].stop

    @exclusive
    @without_collections()
    def records(self, *, text: bool = False) -> list[dict[str, Any]]:
        """Return one row per record sent, as a list of dicts that prints as a table.

            sim = mk.Simulator(seed=7)
            sim.broker()
            sim.producer().send("orders", b"tea").result()
            sim.records(text=True)[0]["value"]  # 'tea'

        Keys and values are bytes. With `text=True`, they are decoded as UTF-8, and invalid bytes
        are escaped. The columns are:

        - `record`: the row number.
        - `producer`, `topic`, `partition`, `offset`, `key`, `value`: the record's sender,
          destination and contents.
        - `fate`: the record's outcome: stored, written twice, lost, aborted, deleted, waiting,
          failed or dropped. docs/experiments.md#records-and-reads defines these.
        - `sent_ms`: when `send` was called.
        - `left_ms`: when the first request containing the record was sent.
        - `acknowledged_ms`: when the producer received the acknowledgement.
        - `latency_ms`: the time from `send` to the acknowledgement. With `arrivals`, it counts from
          the user's arrival.
        - `error`: the name of the error that the producer reported, or "". For a real client, it is
          the latest error from a broker, if the record was not acknowledged.
        - `left_because`: why the record's batch became ready to send, such as linger, full or
          flush.
        - `waited_for`: what delayed the batch longest after that, such as leader or connection.
        - `attempts`: how many requests contained the record.
        - `copies`: how many times the record appears in the log.
        - `ever_lost`: whether the record was ever missing from a leader after it was acknowledged.
        - `transaction`: open, committed or aborted, if the record was written in a transaction.

        None means that the event has not happened yet, or that a third-party client does not reveal
        the information. With kafka-python and aiokafka, a record appears only once it has been sent
        in a request. For a real client (see `listen`), `sent_ms` and `latency_ms` are based on the
        record's timestamp, if that is plausible.

        To load the rows into Polars, pass `infer_schema_length=None` if a column starts with 100
        Nones, or mixes numbers and text.
        """
        from minikafka.simulator.account.tables import as_text, records_table

        table = records_table(self._recorded_trace())
        return as_text(table) if text else table

    @exclusive
    @without_collections()
    def reads(self, *, text: bool = False) -> list[dict[str, Any]]:
        """Return one row per delivery of a record to a consumer, as a list of dicts.

        Keys and values are bytes. With `text=True`, they are strings, as in `records`. The columns
        are:

        - `record`: the record's row number in `records`.
        - `consumer`, `group`: the consumer that received the record, and its group.
        - `topic`, `partition`, `offset`, `key`, `value`: the record's position and contents.
        - `fetched_ms`: when the record reached the consumer.
        - `read_ms`: when `poll` returned the record.
        - `latency_ms`: the time from `send` to `read_ms`. With `arrivals`, it counts from the
          user's arrival.
        - `lag`: how many later offsets in the partition were readable when the record was read.
        """
        from minikafka.simulator.account.tables import as_text, reads_table

        table = reads_table(self._recorded_trace())
        return as_text(table) if text else table

    def _watching_sleep(
        self, function: object = None, refusal: str = ""
    ) -> AbstractContextManager[None]:
        """While the simulator listens, its time is real anyway."""
        watch = current_watch.get()
        if self._listener or (watch and watch.sim() is self and watch.refusal == refusal):
            return nullcontext()
        return SleepWatch(self, function, refusal)

    def _recorded_trace(self) -> Trace:
        if self.trace is None:
            raise ValueError(
                "this table needs a trace, so create the Simulator without trace=False"
            )
        return self.trace

    def run_until(self, done: Callable[[], bool] | None, timeout_ms: float | None = None) -> bool:
        """Advance time until `done()` is true, or until `timeout_ms` of virtual time has passed.

        Returns True if the condition was met, and False on a timeout. `done` may have side effects,
        because it is not called again after it returns True. If `done` is None, only the timeout
        applies.

        Raises Deadlock if there is no timeout and no events remain. Ctrl-C takes effect between
        events, so you can continue the simulation afterwards.
        """
        if self._running is not None and not is_beside(self):
            raise RuntimeError(BLOCKING_CALL)
        if self._is_interrupted:  # no Exception: a `finally` block would raise it instead
            raise KeyboardInterrupt(INTERRUPTED)
        if done is not None and not callable(done):
            function("done", done, "future.done")
        if timeout_ms is None or (timeout_ms := milliseconds(timeout_ms)) >= LONGEST_MS:
            timeout_us = NEVER
        elif timeout_ms >= 0:
            timeout_us = int(timeout_ms * MS)
        else:
            raise ValueError(f"time cannot run backwards: {timeout_ms} ms")
        if self._listener is not None:
            is_done = bool(self._listener._wait(done, timeout_us))
        else:
            is_done = self._run_to(NEVER if timeout_us == NEVER else self.now + timeout_us, done)
        if self._failures.open:
            exclusively(self._failures.raise_due, is_timeout=not is_done)
        return is_done
