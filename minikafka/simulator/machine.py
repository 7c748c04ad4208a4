"""A simulated machine. It runs one node, one turn at a time, and can crash.

The hardware model determines how long a turn takes. Messages that arrive meanwhile wait, and the
next turn handles them together. A `crash` loses in-memory state and all unflushed data. `restart`
starts a new node on the remaining files.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from minikafka.engine.runtime.loop import Loop
from minikafka.node import NEVER, Channel, Closed, Message, Node, Request, Response
from minikafka.ruleset import OUR_RULES
from minikafka.simulator.disk import FlushFailed, Killed, MemoryFiles
from minikafka.simulator.event_limit import spend
from minikafka.simulator.hardware import MAX_SLOWDOWN, slowed
from minikafka.simulator.leaders import NO_METADATA, newest_metadata
from minikafka.simulator.listening.lock import Hold, exclusive, exclusively, is_beside, locked
from minikafka.simulator.network import message_bytes
from minikafka.simulator.programs.loop_guard import LoopGuard, is_own, longest_timeout_ms
from minikafka.simulator.programs.real_sleep import IN_CALLBACK
from minikafka.support.numeric import plain
from minikafka.trace import NO_CAUSE, warn_caller

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.simulator.arrivals import Arrivals
    from minikafka.simulator.dry_run import Answer

type Simulator = Any  # its file imports this one

STARVED_US = 3_000_000
"""How long a scheduled function may hold up another client's blocking call without a warning."""


class _Entered:
    """The context manager for `entered`. It runs a turn after the block has changed the node."""

    __slots__ = ("_host", "_turn")

    def __init__(self, host: SimulatedHost, turn: bool) -> None:
        self._host = host
        self._turn = turn

    def __enter__(self) -> int:
        return self._host._acquire(is_send=False)

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        try:
            if kind is None and self._turn:
                self._host._take_turn()
        finally:
            if self._host._holds:
                self._host._release()


class SimulatedHost:
    """A simulated machine that runs one node, such as the client behind `producer.host`.

    It holds the node and its disk, and tracks how long the node is busy.
    """

    _process: str | None = None
    """The process to which this client belongs."""
    cluster = ""
    """The name of the cluster to which this server belongs."""
    _has_power = True
    """False from a `crash` until the restart. Meanwhile, `channels` has the ends that wait."""
    _closing: Node | None = None
    """The node, while its clean shutdown is in progress."""
    _after_close: Callable[[], None] | None = None
    """A restart that waits for the end of that shutdown."""

    def __init__(
        self,
        sim: Simulator,
        make: Callable[[], Node],
        address: str | None,
        files: MemoryFiles | None,
    ) -> None:
        self.address = address
        self.files = files
        self.alive = False
        self.is_paused = False
        self._calling = False
        self._holds: list[Hold] = []
        self._departing = 0, 0  # heap numbers (after, last] of the current turn's messages
        self._sim = sim
        self._make = make
        self._report: Callable[[BaseException], None] = sim._failures.add_from_callback
        """Takes the exception of a callback."""
        self.hardware = self._own_hardware = sim.hardware
        self._slowdowns = {"processor": 1.0, "disk": 1.0}
        self._busy_until = 0  # outgoing messages leave at this time
        self._wake = NEVER  # when the node wants the next poll
        self._armed = NEVER  # the earliest poll in the heap
        self._arrived: list[tuple[Message, int]] = []  # messages that arrived while it was busy
        self._channels: dict[Channel, None] = {}  # open channels; a dict preserves order
        self.node: Node
        self._boot()

    def __repr__(self) -> str:
        state = ", paused" if self.is_paused else "" if self.alive else ", down"
        return f"SimulatedHost({self.node.name}{state})"

    # --- lifecycle ---------------------------------------------------------------
    def _boot(self) -> None:
        """Create a new node, and start it on the current contents of the disk."""
        sim = self._sim
        node = self._make()
        if node is getattr(self, "node", None):
            raise ValueError(
                f"{node.name} cannot restart, because it would keep all its memory. Create a new "
                "client, or give sim.server a function that makes a new node each time"
            )
        self.node = node
        if node.rules is OUR_RULES:
            node.rules = sim.rules
        self.name = node.name
        self._guard = LoopGuard(sim, node.name)
        if sim.trace is not None and is_own(node):
            sim.trace.add_report(node.name, "own_node", {})
        sim._longest_timeout_ms = max(sim._longest_timeout_ms, longest_timeout_ms(node))
        self._place = self._process or node.name
        """Its name in the network. The clients of a process share their links."""
        if self._process:
            sim.network._places[node.name] = self._process
        self._compressed_bytes = 0  # the part of `node.compressed_bytes` already charged for
        sim._starts[node.name] += 1
        node.random = sim.random_for(f"{node.name}/{sim._starts[node.name]}")
        node.trace = sim.trace
        node._calendar = sim._calendar
        if self.files is not None:
            node.files = self.files
        self._loop = Loop(node, sim.trace)
        self.alive = True
        self._busy_until = sim.now
        sim._record(node.name, "started", {"process": self._process} if self._process else {})
        self._has_power = True
        self._close_channels("connection reset")
        self._call(node.start)
        self._take_turn()

    def _call(self, method: Callable[[int], None]) -> None:
        """Call a method of the node outside of a turn."""
        try:
            method(self._sim.now)
        except (Killed, FlushFailed) as fault:
            self._on_disk_fault(fault)
        except KeyboardInterrupt:
            self._sim._is_interrupted = True
            raise
        if self.files is not None:
            self.files.write_out()

    def _on_disk_fault(self, fault: BaseException) -> None:
        """End the process in the middle of its work. A real one exits on a disk error, too."""
        if isinstance(fault, OSError) and self.files is not None:
            self.files.kill_after(None)
            self.node.on_disk_error()
        self._die("killed", {"error": str(fault)} if isinstance(fault, OSError) else {})

    @locked
    def crash(self, *, torn: bool = False) -> None:
        """Simulate a power failure, which loses in-memory state and unflushed data.

        The machine goes silent. Unlike after `kill`, it neither resets nor refuses connections
        until `restart`, so its peers have to wait for their timeouts.

        Work in progress is cut short: its messages are not sent, although its flushed writes may be
        on disk. With `torn=True`, a random part of the unflushed data survives.
        """
        self._has_power = False
        self._die("crashed", {"torn": torn})
        if self.files is not None:
            now = self._sim.now
            self.files.crash(self._sim.random_for(f"{self.name}/torn/{now}") if torn else None)

    @locked
    def kill(self) -> None:
        """Kill the process, as SIGKILL does. All its writes survive, even unflushed ones."""
        self._die("killed", {})

    def _die(self, how: str, fields: dict[str, Any]) -> None:
        sim = self._sim
        if sim.now < self._busy_until:
            sim._withdraw(*self._departing)
        sim._record(self.name, how, fields)
        self.alive = self.is_paused = False
        self._closing = None
        self._wake = NEVER
        self._arrived.clear()
        if self._has_power:
            self._close_channels("connection reset")

    def _close_channels(self, reason: str) -> None:
        for channel in list(self._channels):
            self._sim._close(channel, by=self, reason=reason)

    @locked
    def pause(self) -> None:
        """Suspend the node, as SIGSTOP does. Connections stay open, and incoming messages wait."""
        if self.alive and not self.is_paused:
            self._sim._record(self.name, "paused", {})
            self.is_paused = True

    @locked
    def resume(self) -> None:
        """Resume the node after `pause`. Its clock includes the time that it was paused."""
        if self.is_paused:
            self._sim._record(self.name, "resumed", {})
            self.is_paused = False
            self._take_turn()

    @locked
    def restart(self) -> None:
        """Restart the node from the data on its disk, after `kill`, `crash` or `close`.

        If a clean shutdown is still in progress, this returns immediately, and the node starts when
        the shutdown finishes.
        """
        if self._closing:
            self._after_close = self._boot
        elif self.alive:
            raise ValueError(f"{self.name} is running")
        else:
            self._boot()

    @locked
    def close(self) -> None:
        """Shut the node down cleanly: hand over its roles, then close its files and connections.

        This blocks until the node has stopped, unless you call it from a program (see
        `Simulator.process`), where blocking is not allowed. In that case:

        - A broker that has partitions to hand over stays `alive` until the handover is complete.
        - Any other broker or controller stops immediately. An active controller announces its
          resignation only on connections that are already open, so the other voters may have to
          wait for their fetch timeout.
        """
        sim, node = self._sim, self.node
        self._begin_close()
        if self._closing is not node:
            return
        if sim._running is None or is_beside(sim):
            sim.run_until(lambda: self._closing is not node or not node.is_leaving)
            self._end_close(node)
        elif getattr(node, "has_resigned", False):
            self._end_close(node)

    def _begin_close(self) -> None:
        """Begin a clean shutdown, which ends by itself."""
        if not self.alive:
            return
        node = self.node
        self.is_paused = False
        self._after_close = None
        if self._closing is None:
            self._closing = node
            node.prepare_stop(self._sim.now)
        self._take_turn()
        if not node.is_leaving:
            self._end_close(node)

    def _end_close(self, node: Node) -> None:
        """Stop this node, unless it has ended already. A restart may have replaced it since."""
        if self._closing is node:
            self._call(node.stop)
        if self._closing is not node:  # a disk fault can end it in `stop`
            return
        self._sim._record(self.name, "stopped", {})
        self.alive = self.is_paused = False
        self._closing = None
        self._wake = NEVER
        self._close_channels("peer stopped")
        if self._after_close is not None:
            self._after_close()

    # --- Host --------------------------------------------------------------------
    def entered(self, turn: bool = True) -> _Entered:
        """Return a context manager for modifying the node directly. The node runs afterwards."""
        spend()  # a loop around poll(timeout_ms=0) causes no events
        return _Entered(self, turn)

    def _acquire(self, is_send: bool = True) -> int:
        """Start a new chain of causes in the trace. Only a listener makes a real lock necessary."""
        sim = self._sim
        if sim._listener is not None:
            self._holds.append(Hold(sim))
        elif is_send:
            self._guard.on_send()
        if sim.trace is not None and not self._calling:
            sim.trace.cause = NO_CAUSE  # but a callback keeps the event that triggered it
        return int(sim.now)

    def _release(self) -> None:
        if self._holds:
            self._holds.pop().release()

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        """Advance time until `done()` is true. Returns False on a timeout."""
        sim = self._sim
        if is_beside(sim):
            return bool(exclusively(sim.run_until, done, timeout_ms))
        outer, called_at, sim._blocked = sim._blocked, sim._called_at, self.name
        began = sim.now
        try:
            is_done = sim.run_until(done, timeout_ms)
        finally:
            sim._blocked, sim._called_at = outer, called_at
        if outer is not None:
            sim._nested.append((self.name, began, sim.now))
        if outer is not None and sim.now - called_at > STARVED_US and sim._warns_of_nesting:
            sim._warns_of_nesting = False
            warn_caller(
                f"a blocking call of {outer} has stood still for {(sim.now - called_at) / 1e6:.0f} "
                f"s, because a scheduled function is blocking in {self.name}. To run loops side by "
                "side, write each as `async def program(app)` and call sim.process(program)"
            )
        return bool(is_done)

    @property
    def _arriving(self) -> Arrivals | None:
        return None if is_beside(self._sim) else self._sim._arriving

    def _monotonic_us(self) -> int:
        sim = self._sim
        return int(sim.now if sim._listener is None else exclusively(lambda: sim.now))

    def _is_calling(self) -> bool:
        return self._calling and not is_beside(self._sim)

    # --- turns -------------------------------------------------------------------
    def _deliver(self, message: Any, cause: int) -> None:
        """Deliver a message, or its bytes. It waits if the node is busy."""
        if not self.alive:
            return
        if type(message) is tuple:
            data, path, to_server = message
            message = path.codec.decode(data, to_server)
        if type(message) is Closed:
            self._channels.pop(message.channel, None)
        elif message.channel not in self._channels:
            return  # this end closed the connection while the message was in flight
        sim = self._sim
        sim._delivered += 1
        if sim.trace is not None:
            sim.trace.cause = cause
            kind = "closed" if type(message) is Closed else "delivered"
            if type(message) is Response and message.body is None:
                kind = "left"
            cause = sim.trace.add(self.name, kind, message)
        self._arrived.append((message, cause))
        if sim.now < self._busy_until:
            self._arm(self._busy_until)
        elif not self.is_paused:
            self._take_turn()

    def _due(self) -> None:
        """Handle a poll from the heap, unless it has been superseded."""
        if self._armed > self._sim.now:
            return
        self._armed = NEVER
        if not self.alive or self.is_paused:
            return
        if self._busy_until > self._sim.now:
            self._arm(self._busy_until)
        elif self._arrived:
            self._take_turn()
        elif self._wake <= self._sim.now:
            self._sim._fired += 1
            self._timer()
        else:
            self._arm(self._wake)

    def _timer(self) -> None:
        """Run a turn for a timer. If it changes nothing, it does not appear in the trace."""
        trace = self._sim.trace
        if trace is not None:
            trace.expected = self.name, "timer"
        self._take_turn()
        if trace is not None:
            trace.expected = None

    def _take_turn(self) -> None:
        """Let a running node handle new messages and changes made by the program."""
        if not self.alive or self.is_paused:
            return
        try:
            self._turn()
        except KeyboardInterrupt:  # a call such as `send` runs a turn outside of `run_until`
            self._sim._is_interrupted = True
            raise
        if self.node.calls and self.alive and not self._calling:
            self._make_calls()
        if (node := self._closing) and not node.is_leaving:
            self._sim._push(self._sim.now, partial(self._end_close, node), None, NO_CAUSE)

    def _turn(self) -> None:
        sim, node, leaving = self._sim, self.node, self._loop.leaving
        hardware, now = self.hardware, sim.now
        arrived = self._arrived
        if arrived:
            self._arrived = []
        try:
            wake = self._wake = self._loop.turn(now, arrived)
        except (Killed, FlushFailed) as fault:
            self._on_disk_fault(fault)
            return
        # A program may call its client while the client is busy. The new turn then starts later.
        begins = self._busy_until if self._busy_until > now else now
        busy_us = len(arrived) * hardware.request_us
        files = self.files
        if files is not None:
            busy_us += files.busy_us
            files.busy_us = 0.0
            if files.queued:
                files.write_out()
        if node.compressed_bytes != self._compressed_bytes:
            size_bytes = node.compressed_bytes - self._compressed_bytes
            self._compressed_bytes += size_bytes
            rate = hardware.compress_bytes_per_us.get(node.compression_type, inf)
            busy_us += size_bytes / rate
        if leaving:
            sizes = [message_bytes(message) for message, _ in leaving]
            busy_us += sum(sizes) / hardware.cpu_bytes_per_us
        self._busy_until = busy_until = begins + int(busy_us) if busy_us else begins
        first = sim._pushed
        if leaving:
            for index, (message, sent) in enumerate(leaving):
                sim._send(self, message, sent, sizes[index])
            leaving.clear()
        if now < busy_until:
            self._departing = first, sim._pushed
        if wake < self._armed:
            self._arm(wake if wake > busy_until else busy_until)

    def _make_calls(self) -> None:
        """Run the application's callbacks. A callback may cause a turn, but callbacks never nest.

        An interrupted callback is not repeated. The remaining ones run after the next turn.
        """
        self._calling = True
        try:
            with self._sim._watching_sleep(refusal=IN_CALLBACK):
                while self.node.calls:
                    self.node.calls.pop(0)()
        finally:
            self._calling = False

    def _arm(self, time: int) -> None:
        if time < self._armed:
            self._armed = time
            self._sim._push(time, self._due, None, NO_CAUSE)


class ProcessHost(SimulatedHost):
    """A client of a process. Each of its turns may end the program's wait."""

    def __init__(
        self, sim: Simulator, node: Node, process: str, on_turn: Callable[[], None]
    ) -> None:
        self._process, self._on_turn = process, on_turn
        super().__init__(sim, lambda: node, None, None)

    def _take_turn(self) -> None:
        super()._take_turn()
        self._on_turn()

    def _finish_sending(self, requests: list[Request]) -> None:
        """Let the current turn's messages and these requests leave, although the process ends."""
        sim = self._sim
        self._departing = 0, 0
        self._busy_until = max(self._busy_until, sim.now)
        for request in requests:
            sent = NO_CAUSE if sim.trace is None else sim.trace.add(self.name, "sent", request)
            sim._send(self, request, sent, message_bytes(request))


class SimulatedBroker(SimulatedHost):
    """The simulated machine of a broker or controller.

    `name`, `node_id` and `address` identify it, and `node` is the broker itself. To inject faults:

    - `kill` kills the process, `crash` cuts the power, and `close` shuts down cleanly. After any of
      these, `restart` starts the node again.
    - `pause` suspends the process until `resume`.
    - `slow_down` makes the processor or the disk slower, and `replace_disk` erases all data.
    """

    node: Broker
    files: MemoryFiles
    _earlier_metadata = NO_METADATA
    """What its former nodes knew, because a new one needs time to learn what is committed."""

    def _boot(self) -> None:
        has_run_on_this_disk = hasattr(self, "node") and self.files.list()
        self._earlier_metadata = newest_metadata([self]) if has_run_on_this_disk else NO_METADATA
        super()._boot()

    @locked
    def slow_down(self, part: str, factor: float) -> None:
        """Make the machine's "processor" or its "disk" take `factor` times as long for its work.

            sim = mk.Simulator(seed=7)
            broker = sim.broker()
            broker.slow_down("processor", 1_000)  # 20 ms for each message, instead of 0.02 ms
            broker.slow_down("processor", 1)  # the normal speed again

        The factor applies to the costs in `Hardware`, and lasts across restarts. The network links
        keep their speed. A simulated broker does one thing at a time, so a slow write or flush
        delays all its requests. Reads cost no disk time.
        """
        factor = plain(factor)
        if part not in [*self._slowdowns]:
            raise ValueError(f"part must be 'processor' or 'disk', not {part!r}")
        if type(factor) not in (int, float) or not 1 <= factor <= MAX_SLOWDOWN:
            raise ValueError(f"factor must be a number from 1 to {MAX_SLOWDOWN:,}, not {factor!r}")
        if factor != self._slowdowns[part]:
            self._sim._record(self.name, "slowdown", {"part": part, "factor": factor})
            self._slowdowns[part] = factor
            self.hardware = self.files.hardware = slowed(self._own_hardware, **self._slowdowns)

    @locked
    def replace_disk(self) -> None:
        """Cut the power, and replace the disk with an empty one that is formatted for this node.

        A node that was running starts again immediately, and any other stays down until `restart`.
        The node keeps its id, and copies its partitions back from their leaders. Records that no
        other replica has are lost. A controller also forgets its votes and its metadata.

        Raises ValueError unless most controllers still have the metadata afterwards, because a
        quorum of empty controllers would start a new history that no other node can follow.
        """
        if problem := self._why_its_disk_is_needed():
            raise ValueError(f"cannot replace the disk of {self.name}: {problem}")
        was_running = self.alive
        self._has_power = False
        self._die("crashed", {"torn": False, "disk_replaced": True})
        self.files = MemoryFiles(self.hardware)
        self.slow_down("disk", 1)
        if was_running:
            self._boot()

    def _why_its_disk_is_needed(self) -> str:
        hosts = self._sim.cluster_hosts(self.cluster)
        if not self._is_engine or len(hosts) == 1:
            return ""
        voter_ids = self.node.quorum.voters.by_id
        others = [each for each in hosts if each is not self and each.node_id in voter_ids]
        intact = [each for each in others if each.files.list() and each.node.quorum.log.end_offset]
        if self.node_id in voter_ids and 2 * len(intact) <= len(voter_ids):
            return (
                f"it is a controller, and only {len(intact)} of {len(voter_ids)} would still have "
                "the cluster's metadata. Use at least three controllers, and let each catch up "
                "before you replace the next disk"
            )
        return ""

    if not TYPE_CHECKING:  # type checkers must still report a name that does not exist

        def __getattr__(self, name):
            if name == "stop":
                raise AttributeError(f"{self.name} has no `stop`; `close` shuts it down cleanly")
            return self.__getattribute__(name)  # which raises Python's own error

    @property
    def node_id(self) -> int:
        """The Kafka node id, such as 2 for broker-2."""
        return int(self.name.rpartition("-")[2])

    @property
    def _is_engine(self) -> bool:
        """Whether `node` is the engine's broker. Otherwise it has come from `sim.server`."""
        from minikafka.engine.broker.broker import Broker

        return isinstance(self.node, Broker)

    @exclusive
    def statistics(self) -> Any:
        """Return a snapshot of the broker's state, including the offsets of its partitions."""
        return self.node.statistics()

    @exclusive
    def ask(self, frame: bytes) -> Answer:
        """Return how the broker would respond to raw request bytes, without affecting it.

        `frame` holds one or more request frames, each with its size prefix. They are sent to a
        temporary broker that runs on a copy of this machine's disk.
        """
        from minikafka.engine.broker.broker import Broker
        from minikafka.simulator.dry_run import ask

        broker = Broker(self.node.static, self._sim.rules)
        return ask(broker, self.files.copy(), self._sim.now, frame)
