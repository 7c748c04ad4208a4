"""A simulated process: a program (program.py) and its clients, which stop and die together.

      a client's turn, or a timeout ─► heap ─► is the condition true? ─► run the program
                                                                         until it waits again

The program always continues from the heap, never inside a turn. Its own code takes no virtual time,
so a fault can strike only at an `await`. Each `await` that waits has two *steps*, its beginning and
its end. `kill_at_step` strikes at one of them, however little time lies between them.

**A killed program is never closed.** Closing a coroutine runs its `finally` blocks, which SIGKILL
does not. Python also closes a coroutine that is no longer referenced, so `_killed` keeps them all.
They are detached from their simulator first, so that it can be freed. A search closes them
after it has judged their run (`closing_programs`).
"""

from __future__ import annotations

import atexit
import gc
import io
import sys
import warnings
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from contextvars import ContextVar
from functools import partial
from signal import SIG_DFL, SIGTERM
from typing import Any

from minikafka.engine.client.arguments import function
from minikafka.engine.client.facade import warn
from minikafka.engine.program import App, AsyncioProgram, Child, Program, never
from minikafka.node import MS, NEVER, Node
from minikafka.ruleset import RuleError
from minikafka.simulator.interrupts import restore_signal_handlers, signal_handlers
from minikafka.simulator.listening.lock import locked, refuse_beside_listener
from minikafka.simulator.programs.aio import PATCHING, cancellation
from minikafka.simulator.programs.deaths import Death, is_in_users_code
from minikafka.simulator.programs.real_sleep import IN_CALLBACK, IN_PROGRAM, SleepWatch
from minikafka.simulator.programs.source_lines import Line, line_of_wait, summary_with_line
from minikafka.simulator.programs.sqlite_locks import Databases, opener
from minikafka.support.extras import MissingExtra
from minikafka.support.numeric import plain
from minikafka.trace import NO_CAUSE

CALLS_PER_MS = 1_000
"""After this many calls at one instant, a program waits for 1 ms. No loop can stop the clock."""

FOREIGN_AWAIT = (
    "a simulated program can await only its clients and `app.sleep(ms)`, not asyncio; "
    "call `app.spawn` to do two things at once, or use mk.asyncio_program"
)

IN_BACKGROUND = (
    "While a simulator listens, its programs run in the background. So open their databases with "
    "sqlite3.connect(…, check_same_thread=False)"
)

GRACE_MS = 30_000
"""How long a process may take to end after `stop`. This is Kubernetes' default."""

_killed: list[object] = []
_runs: ContextVar[list[_Run] | None] = ContextVar("runs", default=None)
"""The runs that have started inside `closing_programs`."""


@contextmanager
def closing_programs() -> Iterator[None]:
    """Close the programs that start in this block at its end, so that their memory is freed.

    Their `finally` blocks then begin, so nothing may look at their effects afterwards.
    """
    runs: list[_Run] = []
    token = _runs.set(runs)
    try:
        yield
    finally:
        _runs.reset(token)
        if runs:
            with muted():
                while runs:
                    runs.pop().close()
                gc.collect(1)  # a client warns when it is freed without being closed


@contextmanager
def muted() -> Iterator[None]:
    with PATCHING, warnings.catch_warnings(), redirect_stdout(io.StringIO()):
        warnings.simplefilter("ignore")
        yield


class Process:
    """A running program in the simulator, as returned by `Simulator.process`.

    A program is an application that the simulator can kill, pause and restart, usually an
    `async def program(app)`. When it ends, `result` holds its return value, or `error` holds the
    exception that it failed with. That exception also propagates from the call that advances time,
    so that it fails your test, unless you have called `Simulator.expect` or `supervise`.

    A fault for a program that has returned raises ValueError, because it could have no effect.
    """

    def __init__(self, sim: Any, program: Program[Any], name: str, cluster: str | None) -> None:
        self.name, self.program = name, program
        self.cluster = cluster
        self._sim = sim
        self._struck_at: list[str] = []
        """The program's line at each kill or stop at a step."""
        self._killed_at: list[Line | None] = []
        """Its line at each kill of any kind. None if no code of the user's was waiting."""
        self._stopped_at: list[Line | None] = []
        """Its line at each `stop` that has not killed it."""
        self._had_handler = False  # for SIGTERM, at any step
        self._deaths: list[Death] = []  # in all of its starts
        self._exit_calls: list[Callable[[], object]] = []
        self._is_supervised = False
        self._databases = Databases()
        self._start()

    def __repr__(self) -> str:
        return f"Process({self.name}, {self._run.state})"

    @property
    def state(self) -> str:
        """The current state: "running", "paused", "ended", "failed" or "killed"."""
        return self._run.state

    @property
    def alive(self) -> bool:
        """Whether the program is running or paused."""
        return self._run.state in ("running", "paused")

    @property
    def is_paused(self) -> bool:
        """Whether the process is paused, waiting for `resume`."""
        return self._run.state == "paused"

    @property
    def _has_run(self) -> bool:
        """Whether any of the program's code has run since its latest start."""
        return self._run.has_run

    @property
    def _uses_asyncio(self) -> bool:
        return isinstance(self.program, AsyncioProgram) or bool(self._run._asyncio_hosts)

    def _start(self) -> None:
        if isinstance(self.program, AsyncioProgram):
            refuse_beside_listener()
        self.result: Any = None
        self.error: BaseException | None = None
        self._is_recovering = False
        """Whether its supervisor is about to restart it, after a KafkaError that may not repeat."""
        self.is_stopped = False
        """Whether `stop` has asked the process to shut down since it started."""
        self._run = _Run(self._sim, self)

    @locked
    def kill(self) -> None:
        """Kill the process, as SIGKILL does. No more of its code runs, not even `finally` blocks.

        Its SQLite connections lose their open transactions and release their locks. If a program
        kills or pauses its own process, it stops at its next `await`.
        """
        self._require_not_ended("kill")
        if self.alive:
            self._killed_at.append(self._run.line())
            self._run.change("killed", "process_killed", "kill")
            if self._sim._running is not self._run:
                self._run.bury()
                self._run.exit()

    def _require_not_ended(self, fault: str) -> None:
        if self.state == "ended" and not self.is_stopped:
            problem = f"cannot {fault} {self.name}: it has already ended"
            if not self._sim._must_repeat:
                raise ValueError(problem)
            self._sim._missed_calls[problem] = None  # a search's faults may have delayed the story

    @locked
    def on_exit(self, call: Callable[[], object]) -> None:
        """Register `call` to run every time the process is killed, fails or ends.

        Use it to clean up resources that your test shares with the program, for example
        `process.on_exit(db.rollback)`.
        """
        function("call", call, "db.rollback")
        self._exit_calls.append(call)

    @locked
    def kill_at_step(self, number: int | None) -> None:
        """Kill the process at step `number`, counting from now. Pass None to cancel.

        A step is a point at which a kill can happen, such as the start or the end of an `await`
        that waits. The next step is number 1.

        If the kill happens at the start of an `await`, the requests that the program just made are
        not sent. However, `acks=0` requests that a client library has already written to its socket
        still arrive.

        It is an error if the program returns before that step, or if a story ends before it.
        """
        if number:
            self._require_not_ended("kill")
        self._run.aim(plain(number) or 0, stops=False)

    @locked
    def stop(self, step: int | None = None) -> None:
        """Ask the program to shut down, either now or at the given step (see `kill_at_step`).

        An `async def program(app)` is cancelled at its current `await`, as Ctrl-C does on sockets.
        Its `finally` blocks run, and its clients close: producers send what they have, and
        consumers leave their groups without committing.

        A program made with `mk.script` or `mk.asyncio_program` gets SIGTERM. If it has no handler
        for that signal, this is the same as `kill`.

        The program has 30 s to exit before it is killed. An exception in that time counts as a
        failure unless it is a KafkaError, or is raised inside kafka-python or aiokafka.
        """
        self._require_not_ended("stop")
        if step:
            self._run.aim(plain(step), stops=True)
        elif not self._can_shut_down:
            self.kill()
        elif self.alive:
            self._run.stop(self._run.line())

    @property
    def _can_shut_down(self) -> bool:
        return self._handles_sigterm or not self._uses_asyncio

    @property
    def _script(self) -> Any:
        """The `Main` (scripts/main.py) of a program from `mk.script`, and otherwise None."""
        main = getattr(self.program, "main", None)
        return main if getattr(main, "is_script", False) else None

    @property
    def _handles_sigterm(self) -> bool:
        """Whether the program has a handler for that signal, or ignores it."""
        return bool(self._run.signal_handlers.get(SIGTERM, SIG_DFL) != SIG_DFL)

    @property
    def _last_step(self) -> tuple[int, int]:
        """The millisecond of the latest step, and the number of steps in that millisecond."""
        return self._run.steps

    @property
    def _steps_in_this_ms(self) -> int:
        ms, count = self._run.steps
        return count if ms == self._sim.now // MS else 0

    @property
    def _has_threads(self) -> bool:
        """Whether the program has given work to an executor. No kill strikes inside that work."""
        return self._run.has_threads

    @locked
    def pause(self) -> None:
        """Suspend the program and its clients, as SIGSTOP does."""
        self._require_not_ended("pause")
        if self._run.state == "running":
            self._run.change("paused", "process_paused", "pause")

    @locked
    def resume(self) -> None:
        """Resume the program and its clients after `pause`."""
        if self.is_paused:
            self._run.change("running", "process_resumed", "resume")
            self._run.check_soon()

    @locked
    def restart(self) -> None:
        """Run the program again with new clients, after it has ended, failed or been killed."""
        if self.alive:
            raise ValueError(f"{self.name} is running")
        self._start()


class _Wait:
    """What a program awaits: `done()`, or the deadline. `run` is None after a kill."""

    def __init__(self, run: _Run, done: Callable[[], bool], deadline: int) -> None:
        self.run: _Run | None = run
        self.done, self.deadline = done, deadline

    def __await__(self) -> Generator[_Wait, bool, bool]:
        try:
            if self.run is not None and self.run.state == "dropped":
                raise GeneratorExit
            return (yield self)
        except GeneratorExit:  # Python frees the simulator, and `finally` blocks must not wait
            if self.run is not None:
                self.run.drop()
            raise


class _Strand:
    """The program or one of its children (`App.spawn`), and what it waits for."""

    def __init__(self, wait: _Wait, coroutine: Coroutine[Any, Any, Any] | None) -> None:
        self.wait = wait
        self.coroutine = coroutine  # the first step creates the program's own
        self.is_child = coroutine is not None
        self.has_started = self.must_cancel = False
        self.ends_with: tuple[type[BaseException], ...] = (StopIteration,)


class _Run:
    """One run of a program, from its start to its end. Implements `Runner`."""

    _is_virtual = True

    def __init__(self, sim: Any, process: Any) -> None:
        self.name, self.rules, self.state = process.name, sim.rules, "running"
        self._sim, self._process = sim, process
        self._servers = sim.address(process.cluster)
        sim._starts[self.name] += 1
        random = sim.random_for(f"{self.name}/program/{sim._starts[self.name]}")
        self._app = App(self, self._servers, self.name, random)
        self._sleep_watch = SleepWatch(sim, process.program, IN_PROGRAM)
        self.ended_at = NEVER
        self.is_restarting = False  # whether a supervisor has scheduled the next run
        self._hosts: list[Any] = []
        self._asyncio_hosts: list[Any] = []  # those among them that run an event loop
        self._main = _Strand(_Wait(self, never, sim.now), None)
        self._strands = [self._main]
        self.has_run = False
        self._is_checking = False  # whether a check is in the heap or in progress
        self._calls = self._calls_at = 0
        self.steps, self.steps_left = (0, 0), 0  # the latest ms with steps, and their count
        self.has_threads = self.stops_at_step = False
        self._aim = ""  # the problem if its step is never reached
        self.signal_handlers: dict[int, Any] = {}
        self._struck_line: Line | None = None
        self._main_task: Any = None  # of an asyncio program
        self._finalizers: list[Any] = []
        self._databases = process._databases
        self._remains = _killed
        if (runs := _runs.get()) is not None:
            self._remains = []
            runs.append(self)
        sim._record(self.name, "process_started", {"number": sim._starts[self.name]})
        self.check_soon()

    @property
    def is_stopped(self) -> bool:
        return bool(self._process.is_stopped)

    @property
    def is_latest(self) -> bool:
        return self._process._run is self

    def note_failure(self, error: BaseException, death: Death) -> None:
        self._sim._failures.add_from_process(error, death, self)

    def on_callback_error(self, error: BaseException) -> None:
        self._process._deaths.append(death := Death(self._sim.now, "callback", error))
        self.note_failure(error, death)

    # --- Runner ---
    def host(self, node: Node, **_: Any) -> Any:
        if not node.name.startswith(f"{self.name}-"):  # instances may share a client.id
            node.name = f"{self.name}-{node.name}"
        config = getattr(node, "config", None)
        self._sim._servers.check_reachable(getattr(config, "bootstrap_servers", ()))
        host = self._sim._clients.start_in_process(node, self.name, self.check_soon)
        host._report = self.on_callback_error
        self._hosts = [each for each in self._hosts if each.alive] + [host]
        if self.state != "running":  # the program has killed or paused its own process
            (host.pause if self.state == "paused" else host.kill)()
        return host

    def now_ms(self) -> float:
        return float(self._sim.now / MS)

    def wait(self, host: object, done: Callable[[], bool], timeout_ms: float | None) -> _Wait:
        deadline = NEVER if timeout_ms is None else self._sim.now + int(max(0, timeout_ms) * MS)
        return _Wait(self, done, deadline)

    def share(self) -> Any:
        self._calls = self._calls + 1 if self._calls_at == self._sim.now else 1
        self._calls_at = self._sim.now
        must_wait = self.state != "running" or self._calls > CALLS_PER_MS
        return self.wait(None, never, 1) if must_wait else _nothing()

    async def blocking(self, work: Callable[[], Any]) -> Any:
        return work()

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> Callable[[], None]:
        strand = _Strand(_Wait(self, never, self._sim.now), coroutine)
        self._strands.append(strand)
        self.check_soon()
        return partial(self._cancel, strand)

    def _cancel(self, strand: _Strand) -> None:
        strand.must_cancel = True
        self.check_soon()

    def on_child_error(self, child: Child, error: Exception) -> None:
        death = Death(self._sim.now, "child", error)
        death.is_unhandled = lambda: not child._is_checked
        if is_in_users_code(error):
            self._process._deaths.append(death)
            self.note_failure(error, death)

    def run_asyncio(self, main: Callable[[str], Awaitable[Any]], servers: str) -> Awaitable[Any]:
        from minikafka.simulator.programs.aio.node import start

        refuse_beside_listener()
        world, task, node = start(self, self._sim, main, servers)
        self._finalizers.append(weakref.finalize(node, world.close))  # with the simulator
        self._main_task = task
        world.loop.program.deaths = self._process._deaths
        world.loop.program.signal_handlers = self.signal_handlers
        self._asyncio_hosts.append(self.host(node))
        return _result(world, task, self.wait(None, partial(_has_ended, task), None))

    def refusals(self) -> dict[str, float]:
        """The round trip in seconds to each dead server that has power and can be reached."""
        network = self._sim.network
        found = {}
        for address, server in self._sim._servers_by_address.items():
            ways = (self.name, server._place), (server._place, self.name)
            if server._has_power and not server.alive and network._held.keys().isdisjoint(ways):
                found[address] = sum(network._latency_us(*way) for way in ways) / 1e6
        return found

    # --- steps ---
    def aim(self, step: int, *, stops: bool) -> None:
        """Strike at this step from now. 0 cancels that."""
        self.steps_left, self.stops_at_step = step, stops
        if not step:
            self._sim._missed_calls.pop(self._aim, None)
            return
        self._aim = (
            f"cannot {'stop' if stops else 'kill'} {self.name} at step {step}: it takes fewer "
            f"steps than that after {self.now_ms():g} ms"
        )
        self._sim._missed_calls[self._aim] = None

    def survives_step(self, coroutine: Any) -> bool:
        """Count a step. False means that the caller must kill the process."""
        self.steps = self._sim.now // MS, self._process._steps_in_this_ms + 1
        self.steps_left -= 1
        if self.signal_handlers and self._process._handles_sigterm:
            self._process._had_handler = True
        if self.steps_left:
            return True
        self._sim._missed_calls.pop(self._aim, None)
        line = line_of_wait(coroutine)
        self._process._struck_at.append(line.text if line else "")
        if self.stops_at_step and self._process._can_shut_down:
            self.stop(line)
            return True
        self._struck_line = line
        return False

    def stop(self, line: Line | None) -> None:
        process, was_stopped = self._process, self._process.is_stopped
        process.is_stopped = True
        process._stopped_at.append(line)
        signal = "SIGTERM" if process._handles_sigterm else "SIGINT"
        self._sim._record(self.name, "process_stopping", {"signal": signal})
        if process._handles_sigterm:
            self._main_task.get_loop().send_signal(SIGTERM)
            self._sim.call_later(0, self._hosts[0]._take_turn)
        elif not was_stopped:  # a second request must not interrupt the shutdown
            self._cancel(self._main)
        self._sim.call_later(GRACE_MS, self.kill)

    def line(self) -> Line | None:
        """Where a kill strikes: at its step, or else where the program's main function waits."""
        own = [each.coroutine for each in self._strands if not each.is_child]
        main = self._main_task.get_coro() if self._main_task else next(iter(own), None)
        return self._struck_line or line_of_wait(main)

    def kill(self) -> None:
        if self.state in ("running", "paused"):  # otherwise the process may have a later run
            self._process.kill()

    @contextmanager
    def stepping(self) -> Iterator[None]:
        """Code of the process runs in this block, but no strand does."""
        self._sim._running = self._app
        try:
            yield
        finally:
            self._sim._running = None

    def check_soon(self) -> None:
        if not self._is_checking:
            self._is_checking = True
            self._sim._push(self._sim.now, self._check, None, NO_CAUSE)

    def _check(self) -> None:
        """Continue the first strand whose wait is over. Its step schedules the next check."""
        try:
            ready = self._ready() if self.state == "running" else None
        finally:
            self._is_checking = False
        if ready is not None and self.state == "running":
            self._step(*ready) if self.survives_step(ready[0].coroutine) else self.kill()

    def _ready(self) -> tuple[_Strand, bool | BaseException] | None:
        for strand in self._strands:
            if strand.must_cancel and strand.has_started:
                strand.must_cancel = False
                error = cancellation()
                strand.ends_with = StopIteration, type(error)
                return strand, error
            try:
                if (answer := strand.wait.done()) or self._sim.now >= strand.wait.deadline:
                    return strand, answer
            except Exception as error:  # the call that waits raises it
                return strand, error
        return None

    def _step(self, strand: _Strand, answer: bool | BaseException | None) -> None:
        sim = self._sim
        if strand.coroutine is None:
            strand.coroutine = self._app._run(self._process.program)
            self.has_run = True
        if not strand.has_started:
            strand.has_started, answer = True, None
        sim._running, pushed = self, sim._pushed
        self._strands.remove(strand)
        token, handlers = opener.set(self._databases), signal_handlers()
        try:
            resume: Any = strand.coroutine.throw if isinstance(answer, BaseException) else None
            with self._sleep_watch:
                wait = (resume or strand.coroutine.send)(answer)
            while type(wait) is not _Wait:
                wait = strand.coroutine.throw(RuntimeError(FOREIGN_AWAIT))
        except strand.ends_with as end:
            if not strand.is_child:
                self._end(getattr(end, "value", None), None)
        except BaseException as error:
            if type(error) is RuntimeError and "running event loop" in str(error):
                error.add_note(FOREIGN_AWAIT)
            if sim._calendar.ahead_ms and "SQLite objects created in a thread" in str(error):
                error.add_note(IN_BACKGROUND)
            is_for_caller = isinstance(error, KeyboardInterrupt | RuleError | MissingExtra)
            self._end(None, error, is_for_caller)
            if is_for_caller:
                raise
        else:
            strand.wait = wait
            self._strands.append(strand)  # at the end, so that the strands take turns
            if self.state == "running" and not self.survives_step(strand.coroutine):
                sim._withdraw_requests(pushed)
                self.kill()
            if wait.deadline < NEVER and self.state != "killed":
                sim._push(wait.deadline, self.check_soon, None, NO_CAUSE)
        finally:
            sim._running = None
            opener.reset(token)
            restore_signal_handlers(handlers)
        if self._strands and self.state == "killed":
            self.bury()
        elif self._strands:
            self.check_soon()
        if self.state in ("killed", "failed", "ended"):
            self.exit()

    def _end(self, result: object, error: BaseException | None, is_raised: bool = False) -> None:
        if self.state == "killed":
            return
        sim, process, fields = self._sim, self._process, {}
        if isinstance(error, SystemExit) and not error.code:
            error = None
        death = None if error is None else Death(sim.now, "program", error)
        if error is not None and death and process.is_stopped and not death.is_own_bug:
            if isinstance(error, Exception):
                fields["error"] = summary_with_line(error)
            error = None
        process.result, process.error = result, error
        if error is None or death is None:
            self.change("ended", "process_ended", "kill", **fields)
            if self._aim in sim._missed_calls and not sim._must_repeat:
                sim._failures.add_mistake(ValueError(self._aim))
            return
        process._deaths.append(death)
        self.change("failed", "process_failed", "kill", error=repr(error))
        if not is_raised:
            self.note_failure(error, death)
        if (sim._failures.is_judged or process._is_supervised) and not death.is_expected:
            warn(self.name, f"the program has failed at {self.now_ms():g} ms", error)

    def change(self, state: str, event: str, method: str, **fields: str) -> None:
        """Enter a state, and call this method of each client's host."""
        self.state = state
        if method == "kill":
            self.ended_at = self._sim.now
            for host in self._asyncio_hosts:
                requests = host.node.last_requests(is_killed=state == "killed")
                if state != "killed" or host.node.uses_acks_0:
                    host._finish_sending(requests)
        self._sim._record(self.name, event, fields)
        if state == "ended" and not self.is_stopped:
            for host in self._asyncio_hosts:
                host.node.report_abandoned()
        for host in self._hosts:
            if host.alive:
                getattr(host, method)()

    def exit(self) -> None:
        """End what the program had open. None of its code runs any more."""
        self._databases.release()
        for call in self._process._exit_calls:
            with self._sim._watching_sleep(call, IN_CALLBACK):
                call()

    def bury(self) -> None:
        """Keep the coroutine of a killed program forever, but nothing that leads to the run."""
        for strand in self._strands:
            if strand.coroutine is not None and strand.has_started:
                self._remains.append(strand.coroutine)
            elif strand.coroutine is not None:
                strand.coroutine.close()
            strand.coroutine = strand.wait.run = None
        self._strands = []
        self._main_task = None
        self._app._abandon()
        while self._finalizers:
            self._finalizers.pop().detach()
        for host in self._hosts:
            host.node.trace = None

    def close(self) -> None:
        """End the program's coroutines, although it was killed or is still running."""
        if self._strands:
            self.drop()
            self.bury()
        for coroutine in self._remains:
            with suppress(BaseException):  # its clients are gone
                coroutine.close()  # type: ignore[attr-defined]
        self._remains = []
        while self._finalizers:  # a failed program's error leads to its node, so they never run
            self._finalizers.pop()()
        self._databases.release()

    def drop(self) -> None:
        """Silence the clients of a program whose simulator is being freed."""
        self.state = "dropped"
        for host in self._hosts:
            host.alive, host.node.trace = False, None


def _has_ended(task: Any) -> bool:
    return bool(task.done() or task.get_loop().program.fatal)


async def _result(world: Any, task: Any, wait: _Wait) -> Any:
    """The end of an asyncio program. This frame does not lead to the simulator after a kill."""
    try:
        await wait
        if world.loop.program.fatal:
            raise world.loop.program.fatal
        return task.result()
    finally:
        world.close()


async def _nothing() -> None:
    pass


@atexit.register
def _keep_killed() -> None:
    """Python frees `_killed` when it exits, unless it has a reference that is never released.

    The programs refer to global variables. Python still clears those of a module that is alive.
    """
    if _killed:
        import ctypes

        ctypes.pythonapi.Py_IncRef(ctypes.py_object([_killed, sys.modules.get("__main__")]))
