"""The driver for real sockets: a poller, a clock, and the loop that the simulator also uses.

          poller.poll ─► read frames ─► Loop.turn ─► files.write_out ─► send
            ▲                                                            │
            └────────────── until the node's next wake ◄─────────────────┘

One thread runs one node. A round reads from all connections, gives the messages to the node in one
turn, writes all appended data with one system call per file, and then sends the responses. Small
requests therefore share the cost of every system call. Nothing on this path is handed to another
thread, task or future.

The driver uses no framework, because two things need direct access to the sockets: fetched data is
sent with `sendfile` from the page cache to the socket without passing through Python, and a large
frame is received straight into the buffer that is written to the log. network.py has the sockets.

**Client threads.** A blocking call on a `Producer` or `Consumer` takes the driver's lock,
changes its node, and runs the turn itself; the driver's thread is woken only if it has something
new to wait for.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from random import Random, SystemRandom
from typing import Any

from minikafka.engine.runtime.clock import Clock
from minikafka.engine.runtime.driver_log import DriverLog, log_event
from minikafka.engine.runtime.interrupts import Interrupts
from minikafka.engine.runtime.logins import Gate
from minikafka.engine.runtime.loop import Loop
from minikafka.engine.runtime.network import SECOND_US, Network
from minikafka.engine.runtime.system import (
    monotonic,
)
from minikafka.engine.runtime.waiters import Waiters
from minikafka.files import Files
from minikafka.node import (
    BLOCKING_CALL,
    NEVER,
    Closed,
    Message,
    Node,
    WorldStopped,
)
from minikafka.ruleset import RuleError
from minikafka.support.annotations import MaybeNone
from minikafka.trace import NO_CAUSE, Trace

PROGRAM_THREAD: ContextVar[int | None] = ContextVar("program_thread", default=None)
"""In a program's task, the thread of its event loop, which must not block."""


class _Entered(Interrupts):
    """The context manager for `entered`: takes the lock, returns `now`, and ends with a turn.

    Signal handlers are deferred until the end of the block.
    """

    __slots__ = ("_driver", "_turn")

    def __init__(self, driver: Driver, turn: bool) -> None:
        Interrupts.__init__(self)
        self._driver = driver
        self._turn = turn

    def __enter__(self) -> int:
        try:
            self.hold()
            return self._driver._acquire()
        except BaseException:
            self.release()
            raise

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        try:
            if kind is None and self._turn:
                self._driver._take_turn()
        finally:
            self._driver._release()
            self.release()


class Driver:
    """Runs one node on real sockets and files. Implements `Host`."""

    def __init__(self, node: Node, files: Files | None, trace: Trace | None) -> None:
        """Raises ConfigError if the node's certificates cannot be loaded."""
        self.node = node
        self.trace: Trace | MaybeNone = trace
        self.address: str | MaybeNone = None  # until it listens
        self.has_started = False
        self._files = files
        self._clock = Clock()
        self._log = DriverLog(node, self._clock.now)
        self.network = Network(node, trace, self._log, self._now)
        self._loop = Loop(node, trace, self._failed)
        self._calling: int | None = None  # the thread that is running `node.calls`
        self._lock = threading.RLock()
        self._waiters = Waiters(self._lock)
        self._wake = NEVER
        self._stop = False
        self._ended = False
        self._release = self._lock.release
        self.wakeup_fd = self.network.wakeup_writer.fileno()
        """Writing to this descriptor wakes the loop."""
        self._thread: threading.Thread | None = None
        self.failure: BaseException | None = None
        self._has_raised_failure = False
        node.random = Random(os.urandom(16))
        node.entropy = SystemRandom()
        node.trace = trace
        node.clock_lead_us = self._clock.lead_us
        if node.served:  # only servers log their events
            node.journal = log_event
        if files is not None:
            node.files = files

    # --- lifecycle ---------------------------------------------------------------
    def listen(self, host: str, port: int, gate: Gate | None = None) -> str:
        """Add a listener, and return "host:port" with the actual port.

        An empty host means all interfaces. Raises CannotListen, an OSError.
        """
        address = self.network.listen(host, port, gate)
        self.address = self.address or address
        return address

    def start(self) -> None:
        """Start the node. Opening its files can be slow; connections are accepted afterwards."""
        now = self._now()
        self._record("started")
        self.node.start(now)
        self.network.open()
        self._turn(self._now(), [])
        self.has_started = True

    def run(self) -> None:
        """Run the node until `stop`, then stop it cleanly. Raises the node's error if it fails."""
        try:
            while not self._stop:
                self.run_round()
            with self._lock:
                if self.failure is None:
                    self.node.prepare_stop(self._now())
                    self._turn(self._now(), [])
            while self.failure is None and self.node.is_leaving:
                self.run_round()
            with self._lock:
                self.network.close_sockets()  # no peer should wait while many logs are closed
                self.node.stop(self._now())
                if self._files is not None:
                    self._files.write_out()
                self._record("stopped")
        except BaseException as failure:
            self.failure = failure
            if isinstance(failure, OSError):
                self.node.on_disk_error()
            raise
        finally:
            if isinstance(self.failure, RuleError):
                self._log.emit("failed", {"error": str(self.failure)})
            self._close_all()

    def run_in_thread(self) -> None:
        self._thread = threading.Thread(target=self._run_quietly, name=self.node.name, daemon=True)
        self._thread.start()

    @property
    def connection_count(self) -> int:
        return len(self.network.connections)

    def stop(self) -> None:
        """Ask the loop to stop, without waiting. Safe in any thread or signal handler."""
        self._stop = True
        self.network.wake()

    def close(self) -> None:
        self.stop()
        if sys.is_finalizing():
            return  # Python has frozen the thread, so it would never end
        thread = self._thread
        if thread is not None and thread is not threading.current_thread() and thread.is_alive():
            self._waiters.wait(lambda: self._ended, None)  # unlike `join`, this releases the lock
            thread.join()

    def _run_quietly(self) -> None:
        with suppress(BaseException):  # kept in `failure`, and `wait` raises it
            self.run()

    def _close_all(self) -> None:
        with self._lock:
            self._ended = True
            self.network.close()
            self._waiters.wake()

    # --- Host --------------------------------------------------------------------
    def entered(self, turn: bool = True) -> _Entered:
        return _Entered(self, turn)

    def _acquire(self) -> int:
        """Get exclusive access to the node until `unlock`. Raises WorldStopped."""
        try:
            self._lock.acquire()  # a pending interrupt is raised right after this call
            if self._ended or self._stop:
                self._require_running()
            if self.trace is None:
                return self._clock.now()
            if not self._is_calling():
                self.trace.cause = NO_CAUSE
            return self._now()
        except BaseException:
            with suppress(RuntimeError):  # the interrupt came before the lock was acquired
                self._lock.release()
            raise

    def _take_turn(self) -> None:
        """Run a turn after the caller has changed the node. The caller must hold the lock.

        A node cannot recover from a half-finished turn, so an exception here stops the driver,
        as it would in the driver's own thread.
        """
        network = self.network
        before = min(self._wake, network.housekeeping_at)
        try:
            self._turn(self._now(), [])
        except BaseException as failure:
            self.failure = failure
            self.stop()
            raise
        if min(self._wake, network.housekeeping_at) < before or self.node.calls or network.deferred:
            network.wake()

    def wait(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        def is_done() -> bool:
            if done():
                return True
            self._require_running()
            return False

        if PROGRAM_THREAD.get() == threading.get_ident():
            raise RuntimeError(BLOCKING_CALL)
        return self._waiters.wait(is_done, timeout_ms)

    def check(self, done: Callable[[], bool], waiter: Any) -> bool:
        """Like `wait`, but without blocking. `waiter.release()` is called after the next turn."""
        with self._lock:
            if done():
                return True
            self._require_running()
            self._waiters.waiting.append(waiter)
            return False

    def _monotonic_us(self) -> int:
        return int(monotonic() * SECOND_US)

    def _is_calling(self) -> bool:
        return self._calling == threading.get_ident()

    def _require_running(self) -> None:
        if self._ended or self._stop:
            if isinstance(self.failure, RuleError) and not self._has_raised_failure:
                self._has_raised_failure = True  # later calls, which clean up, get WorldStopped
                raise self.failure
            raise WorldStopped(f"{self.node.name} is closed") from self.failure

    # --- one round -----------------------------------------------------------------
    def run_round(self) -> None:
        """Wait for the sockets, and give the node a turn if it has something to do."""
        network = self.network
        ready = network.poller.poll(self._poll_timeout())
        with self._lock:
            now = self._now()
            arrived = network.receive(ready, now)
            if self.trace is not None and not arrived:
                self.trace.cause = NO_CAUSE
            if arrived or self._wake <= now:
                self._turn(now, arrived)
            elif network.touched:
                network.send_queued()
        if self.node.calls:
            self._make_calls()

    def _make_calls(self) -> None:
        """Run the application's callbacks: without the lock, and only in the driver's thread."""
        with self._lock:
            calls, self.node.calls = self.node.calls, []
        self._calling = threading.get_ident()
        try:
            for call in calls:
                call()
        finally:
            self._calling = None
        with self._lock:
            self._waiters.wake()

    def _poll_timeout(self) -> float | None:
        """How long to wait for sockets, in seconds. None means no limit."""
        network = self.network
        if network.backlog or network.deferred or self.node.calls:
            return 0.0
        wake = self._wake if self._wake < network.housekeeping_at else network.housekeeping_at
        if wake >= NEVER:
            return None
        left = wake - self._clock.now()
        return left / 1e6 if left > 0 else 0.0

    def _turn(self, now: int, arrived: list[tuple[Message, int]]) -> None:
        self._wake = self._loop.turn(now, arrived)
        if self._files is not None:
            self._files.write_out()
        network, leaving = self.network, self._loop.leaving
        if leaving:
            for message, _ in leaving:
                network.enqueue(message, now)
            leaving.clear()
        if network.touched:
            network.send_queued()
        if self._waiters.waiting:
            self._waiters.wake()

    def _failed(self, message: Message, error: Exception) -> None:
        """Handle a bug in the node by closing only the connection that triggered it."""
        if isinstance(error, OSError | RuleError):
            raise error  # a disk or a rule has failed, so the node cannot continue
        import traceback  # slow to import, and rarely needed

        last = traceback.extract_tb(error.__traceback__)[-1]
        text = "".join(traceback.format_exception(error))
        self._log.emit_rarely(
            "failed", where=f"{last.filename}:{last.lineno}", error=repr(error), trace=text
        )
        self.node.outbox.append(Closed(message.channel, f"internal error: {error}"))
        self.network.report_later(Closed(message.channel, f"internal error: {error}"))

    # --- the trace ---------------------------------------------------------------------
    def _now(self) -> int:
        now = self._clock.now()
        if self.trace is not None:
            self.trace.now = now
        return now

    def _record(self, kind: str) -> None:
        if self.trace is not None:
            self.trace.cause = NO_CAUSE
            self.trace.add(self.node.name, kind, {})
        if self.node.journal is not None:
            self._log.emit(kind, {})


class Sockets:
    """An environment that runs each client or server in its own thread, on real sockets.

        with mk.Producer("127.0.0.1:9092", world=mk.Sockets(trace=True)) as producer:
            producer.send("orders", b"tea").result()
        producer.host.trace.of("sent")

    Pass it as a client's `world` argument. With `trace=True`, each host records its events in its
    own `Trace`.
    """

    def __init__(self, *, trace: bool = False) -> None:
        self._trace = trace

    def host(self, node: Node, *, listen: str | None = None, files: Files | None = None) -> Driver:
        """Start `node` in its own thread, and return the driver that runs it.

        For a server, pass `listen` as `"host:port"`. This implements `World.host`.
        """
        driver = Driver(node, files, Trace() if self._trace else None)
        if listen is not None:
            host, _, port = listen.rpartition(":")
            driver.listen(host.strip("[]"), int(port))
        driver.start()
        driver.run_in_thread()
        return driver
