"""A program is an `async def` function that runs in the simulator and on sockets alike.

      async def greet(app):
          producer = app.producer()
          await producer.send("greetings", b"hello")
          await producer.flush()

      sim.process(greet)                    # simulator/programs/process.py
      mk.run(greet, "127.0.0.1:9092")       # launch/running.py

A blocking call runs the simulator inside itself, so two blocking loops cannot take turns. A program
is suspended instead. Its clients are the usual ones, but every method that may wait returns an
awaitable (client/waiting.py). They all wait for one thing: a condition of a node, or a timeout.

Differs: in a program, a producer's `flush` raises the error of a record that has failed. In Java's
client and in minikafka's other producers, only that record's future reports it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import AsyncExitStack
from functools import partial
from math import inf
from random import Random
from typing import TYPE_CHECKING, Any, NoReturn, Protocol, Self

from minikafka.engine.admin import Admin
from minikafka.engine.client.arguments import function, milliseconds
from minikafka.engine.client.facade import Facade, as_keywords, given_configs, warn
from minikafka.engine.client.waiting import Awaited, waits
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.engine.producer.producer import INTERRUPTED_CLOSE_MS, Producer
from minikafka.node import Host, Node, World
from minikafka.ruleset import RuleError
from minikafka.support.numeric import plain

Servers = str | Sequence[str] | Mapping[str, Any]
"""A cluster's addresses, or a dict with `bootstrap.servers` and configs such as a password."""

UNCOMMITTED = "the program has ended without commit_transaction, so its transaction is aborted"


class Runner(World, Protocol):
    """Runs one program and its clients."""

    def now_ms(self) -> float: ...

    def wait(
        self, host: Any, done: Callable[[], bool], timeout_ms: float | None
    ) -> Awaitable[bool]:
        """Like `Host.wait`. Without a host, only the timeout applies."""

    def share(self) -> Awaitable[object]:
        """Called before each call. It lets others run if the program has not waited for long."""

    async def blocking[T](self, work: Callable[[], T]) -> T:
        """Call a function that blocks."""

    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> Callable[[], object]:
        """Run a coroutine beside the program. Returns a function that cancels it."""

    def on_child_error(self, child: Child, error: Exception) -> None:
        """A child has failed. A search or a sweep reports that, unless its parent checks."""

    def run_asyncio[T](self, main: Callable[[str], Awaitable[T]], servers: str) -> Awaitable[T]:
        """Call `main(servers)` in an event loop."""


class App:
    """The argument passed to a program, which provides its clients, clock and random numbers.

        async def greet(app):
            producer = app.producer()
            await producer.send("greetings", b"hello")
            await app.sleep(1_000)

        mk.run(greet, "127.0.0.1:9092")

    A program is an `async def` function that takes an `App`. Because `app` hides the differences
    between the simulator and real sockets, the same program runs on both.

    `mk.run` and `sim.process` create the `App`, and close its clients when the program ends.
    """

    def __init__(self, runner: Runner, servers: Servers, name: str, random: Random) -> None:
        self.name = name
        """The name of the process. It stays the same after a restart."""
        self.random = random
        """A random number generator. In the simulator, it is seeded from the simulator's seed, the
        process name and the number of restarts."""
        self._runner, self._servers = runner, servers
        self._clients: list[_Client] = []
        self._children: list[Child] = []
        self._counts: dict[str, int] = {}
        self._mistake: str | None = None  # about a call that was dropped without `await`

    def producer(self, given: Servers | None = None, /, **configs: Any) -> AsyncProducer:
        """Create a `Producer` for this program. Use `await` with any method that can block.

        See `help(mk.Producer)` for the configs.
        """
        if TYPE_CHECKING:
            Producer(world=None, **configs)  # for Tab (config_help.py)
        return self._client(AsyncProducer, "producer", given, configs)

    def consumer(self, given: Servers | None = None, /, **configs: Any) -> AsyncConsumer:
        """Create a `Consumer` for this program. Use `await` with any method that can block.

        See `help(mk.Consumer)` for the configs.
        """
        if TYPE_CHECKING:
            Consumer(world=None, **configs)  # for Tab (config_help.py)
        return self._client(AsyncConsumer, "consumer", given, configs)

    def admin(self, given: Servers | None = None, /, **configs: Any) -> AsyncAdmin:
        """Create an `Admin` client for this program. Use `await` with all its methods.

        See `help(mk.Admin)` for the configs.
        """
        if TYPE_CHECKING:
            Admin(world=None, **configs)  # for Tab (config_help.py)
        return self._client(AsyncAdmin, "admin", given, configs)

    def configure(self, configs: Mapping[str, Any]) -> None:
        """Set default configs, such as a password, for clients and child programs created later."""
        merged = given_configs(self._servers, {}), as_override(configs)
        self._servers = {k.replace("_", "."): v for each in merged for k, v in each.items()}

    @property
    def now_ms(self) -> float:
        """The current time in milliseconds, on the clock that is used for record timestamps."""
        return self._runner.now_ms()

    @property
    def alive(self) -> bool:
        """False once the simulator has killed this process.

        A killed program stops running, so only code outside the program can see False.
        """
        return hasattr(self, "_runner")

    def sleep(self, ms: float) -> Awaitable[None]:
        """Sleep for `ms` milliseconds. The program's clients keep running in the background."""

        async def sleep() -> None:
            await self._runner.wait(None, never, max(0, milliseconds(ms, "ms")))

        return self._call(partial(sleep))

    def blocking[T](self, work: Callable[..., T], /, *arguments: Any) -> Awaitable[T]:
        """Call a blocking function, such as a database query, and return its result.

        On real sockets, `work(*arguments)` runs in a thread. In the simulator, it takes no virtual
        time.
        """
        return self._call(partial(self._runner.blocking, partial(work, *arguments)))

    async def until(self, condition: Callable[[], object], timeout_ms: float = inf) -> bool:
        """Wait until `condition()` is true. Return True if it is, or False on a timeout.

        The condition is polled at intervals that grow from 1 ms to 100 ms.
        """
        deadline, pause_ms = self.now_ms + plain(timeout_ms), 1.0
        while not condition():
            if self.now_ms >= deadline:
                return False
            await self.sleep(max(1, min(pause_ms, deadline - self.now_ms)))
            pause_ms = min(pause_ms * 1.5, 100)
        return True

    def spawn(self, program: Program[Any]) -> Child:
        """Start another program in this process, and return a `Child` handle for it.

        The child gets its own `app` and clients. It runs concurrently with its parent, switching at
        each `await`, and is cancelled when the parent ends. To cancel it earlier, call
        `child.cancel()`, which raises an exception at the child's current `await`.

        To wait for the child, use `await app.until(lambda: not child.alive)`, and then read
        `child.result` or `child.error`. An exception in the child is not logged, and does not stop
        the parent.
        """
        name_of(program)
        app = App(self._runner, self._servers, self.name, self.random)
        app._counts = self._counts  # each client of the process gets its own name
        self._children = [each for each in self._children if each.alive] + [Child(app, program)]
        return self._children[-1]

    async def _end_children(self) -> None:
        for child in self._children:
            child.cancel()
        await self.until(lambda: not any(child.alive for child in self._children))

    def _client[C: _Client](
        self, kind: Callable[..., C], word: str, given: Servers | None, keywords: dict[str, Any]
    ) -> C:
        configs = as_keywords(word, given, keywords)
        self._counts[word] = number = self._counts.get(word, 0) + 1
        # A client of another cluster does not get this one's password.
        servers = configs.pop("bootstrap_servers", self._servers)
        world: World = self._runner
        if "client_id" not in configs:
            name = f"{self.name}-{word}-{number}"
            defaults = as_keywords(word, None, given_configs(servers, {}))
            configs["client_id"] = defaults.get("client_id") or name
            world = _Naming(self._runner, name)
        client = kind(servers, world=world, **as_override(configs))
        client._app = self
        self._clients = [each for each in self._clients if not each._closed] + [client]
        return client

    # --- for the clients and the runners ---
    def _call[T](self, start: partial[Coroutine[Any, Any, T]]) -> Awaitable[T]:
        """Wrap a call that must be awaited, to detect a missing `await`."""
        self._raise_mistake()
        return _Call(self, start)

    def _raise_mistake(self) -> None:
        mistake, self._mistake = self._mistake, None
        if mistake is not None:
            raise RuntimeError(mistake)

    async def _run[T](self, program: Program[T]) -> T:
        """Run the program, and then close its clients.

        If the program raises an exception, its consumers close without committing or calling
        rebalance callbacks, because it may not have finished processing its records.
        """
        try:
            started = program(self)
            if not isinstance(started, Awaitable):
                raise TypeError(f"define the program {name_of(program)} with `async def`")
            result = await started
            self._raise_mistake()
            await self._end_children()
            for client in self._clients:  # the output goes first, then the commits
                if isinstance(client, AsyncProducer) and not client._closed:
                    await client._finish_output()
            for client in sorted(self._clients, key=lambda each: not isinstance(each, Consumer)):
                await client.close()
            return result
        except GeneratorExit:  # nobody runs this coroutine any more, so it cannot wait
            raise
        except BaseException:
            self._mistake = None
            async with AsyncExitStack() as stack:  # continues after an exception
                for client in self._clients:
                    stack.push_async_callback(client._close_after_error)
                stack.push_async_callback(self._end_children)
            raise

    def _abandon(self) -> None:
        """Drop all references to the runner, because the program will never continue."""
        for client in self._clients:
            client._abandon()
        for child in self._children:
            child._abandon()
        del self._runner


type Program[T] = Callable[[App], Awaitable[T]]


class _Naming:
    """A runner that names a client's node, because a program's clients may share a `client.id`."""

    def __init__(self, runner: Runner, name: str) -> None:
        self._runner = runner
        self._name = name

    def host(self, node: Node, **options: Any) -> Host:
        node.name = self._name
        return self._runner.host(node, **options)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._runner, name)


class Child:
    """A handle for a program started with `App.spawn`.

    Once `alive` is False, the parent should check `result` or `error`.
    """

    def __init__(self, app: App, program: Program[Any]) -> None:
        self.alive = True
        self.result: Any = None
        self._error: Exception | None = None
        self._is_checked = False
        self._app = app
        self._cancel: Callable[[], object] | None = app._runner.spawn(self._run(program))

    @property
    def error(self) -> Exception | None:
        """The exception that ended the child, or None."""
        self._is_checked = not self.alive
        return self._error

    def cancel(self) -> None:
        """Cancel the child by raising an exception at its current `await`.

        The child's `finally` blocks still run.
        """
        cancel, self._cancel = self._cancel, None
        if cancel is not None:
            cancel()

    async def _run(self, program: Program[Any]) -> None:
        try:
            self.result = await self._app._run(program)
        except RuleError:
            raise
        except Exception as error:
            self._error = error
            if runner := getattr(self._app, "_runner", None):  # a killed program has none
                runner.on_child_error(self, error)
        finally:
            self.alive, self._cancel = False, None

    def _abandon(self) -> None:
        self._cancel = None
        self._app._abandon()


class AsyncioProgram:
    """The result of `asyncio_program`."""

    def __init__(self, main: Callable[[str], Awaitable[Any]]) -> None:
        self.main, self.__name__ = main, name_of(main)

    def __repr__(self) -> str:
        return f"asyncio_program({self.__name__})"

    async def __call__(self, app: App) -> Any:
        configs = {k.replace("_", "."): v for k, v in given_configs(app._servers, {}).items()}
        servers = configs.pop("bootstrap.servers")
        if configs:
            raise ValueError(f"an asyncio program gets only addresses, not {', '.join(configs)}")
        servers = servers if isinstance(servers, str) else ",".join(servers)
        return await app._runner.run_asyncio(self.main, servers)


def asyncio_program[T](main: Callable[[str], Awaitable[T]]) -> Program[T]:
    """Turn `async def main(bootstrap_servers)`, written for asyncio and aiokafka, into a program.

        import asyncio

        async def main(bootstrap_servers):
            await asyncio.sleep(60)

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.process(mk.asyncio_program(main))
        sim.run(61_000)

    Run the result with `sim.process` or `mk.run`. In the simulator, `main` gets a simulated event
    loop, clock and network (see docs/test-your-service.md).

    Compared with `mk.script`, it has the following limits in the simulator. Two of them affect
    `search`, which injects faults to find bugs.

    - It is never killed during `time.sleep` or an executor job. A search therefore misses bugs in
      which offsets are committed before such work finishes. FastStream can commit early in this way
      if a handler is not `async`.
    - It cannot start threads, so aiosqlite and kafka-python do not work. Neither does uvloop.
    - A search never sends it SIGTERM, and tests it on a topic with three partitions in only one
      run, which has no faults.
    """
    return AsyncioProgram(main)


def as_override(configs: Mapping[str, Any]) -> dict[str, Any]:
    """Prepare configs to replace others. An inherited `sasl.username` would beat a JAAS config."""
    has_jaas = configs.get("sasl.jaas.config") or configs.get("sasl_jaas_config")
    return {**dict.fromkeys(("sasl_username", "sasl_password") if has_jaas else ()), **configs}


def never() -> bool:
    """The condition of a wait that only its timeout ends."""
    return False


def name_of(program: object) -> str:
    """A program's default name. Raises TypeError if it is not a function."""
    if isinstance(program, Coroutine):
        program.close()  # or Python would add a warning to the error
    if isinstance(program, Mapping):  # the error must not show a password
        raise TypeError("program must be a function, not a dict: pass the configs after it")
    function("program", program, "shout")
    name: str = getattr(getattr(program, "func", program), "__name__", "")
    return name if name.isidentifier() else "program"


class _Call:
    """The result of a waiting method. Any use other than `await` is an error that says so."""

    __slots__ = ("_app", "_is_used", "_start")

    def __init__(self, app: App, start: partial[Any]) -> None:
        self._app, self._start, self._is_used = app, start, False

    def __await__(self) -> Generator[Any, None, Any]:
        self._is_used = True
        yield from self._app._runner.share().__await__()
        return (yield from self._start().__await__())

    def __del__(self) -> None:
        if not self._is_used:
            self._app._mistake = self._app._mistake or repr(self)

    def __repr__(self) -> str:
        return f"{name_of(self._start).lstrip('_')}(…) was not awaited: write `await` before it"

    def _refuse(self, *arguments: object) -> NoReturn:
        self._is_used = True
        raise TypeError(repr(self))

    __bool__ = __iter__ = __len__ = __getitem__ = _refuse

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"{name}: {self!r}")


class _Client(Awaited, Facade):
    """What the clients of a program have in common."""

    async def _block(self, done: Callable[[], bool], timeout_ms: float | None) -> bool:
        if self._app is None:
            return await super()._block(done, timeout_ms)
        return bool(await self._app._runner.wait(self._host, done, timeout_ms))

    async def _close_after_error(self) -> None:
        await self.close()

    def _abandon(self) -> None:
        self._disconnect()

    def _end(self, timeout_ms: float) -> str | None:
        self._app = None  # Python is exiting without its program, so the client has to block
        return super()._end(timeout_ms)

    def __enter__(self) -> NoReturn:
        raise TypeError("in a program, write `async with`; its end also closes its clients")

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        await (self.close() if kind is None else self._close_after_error())


class AsyncProducer(_Client, Producer):
    """A `Producer` in a program. Use `await` with `send`, `flush`, `future.result` and so on."""

    @waits
    async def send(self, *arguments: Any, **keywords: Any) -> Any:  # type: ignore[override]
        """Queue a record for sending, and return a future for its result. See `Producer.send`."""
        return await self._outcome(Producer.send(self, *arguments, **keywords))

    send_or_wait: Callable[..., Any] = Producer.send
    """A variant of `send` for tight loops, where awaiting every record would be slow. Returns the
    `DeliveryFuture` directly, or an awaitable for it if the call would block."""

    @waits
    async def flush(self, timeout_ms: float | None = None) -> None:
        """Flush like `Producer.flush`, but raise the first delivery error since the last flush.

        A program that commits its offsets after `flush` therefore never commits past a lost record.
        """
        await self._flush(timeout_ms)
        error, self._node.failure = self._node.failure, None
        if self.config.transactional_id is not None:  # an abort has settled earlier failures
            error = self._transactional.fatal or self._transactional.abortable
        if error is not None:
            raise error

    def send_only_while(self, condition: Callable[[], bool]) -> None:
        """Check `condition()` before each request, and fail all records once it is false.

        Use this in a program that holds a lease. After a process pause, the producer may resume
        before the program can notice that the lease has expired.

        For connections opened after this call, closing the connection also discards any requests
        that TCP has not sent yet.
        """
        self._node.resets_connections = self.config.acks != 0
        self._node.may_send = condition

    def begin_transaction(self) -> None:
        """Begin a transaction. This never blocks, so call it without `await`."""
        if self._app is not None:
            self._app._raise_mistake()  # or a missing `await` looks like a missing call
        super().begin_transaction()

    async def _finish_output(self) -> None:
        self._node.failure = None  # the program may have handled it
        if self.config.transactional_id is None:
            await self.flush()
        elif self._transactional.may_abort:
            warn(self.name, UNCOMMITTED)

    async def _close_after_error(self) -> None:
        await self.close(INTERRUPTED_CLOSE_MS)


class AsyncConsumer(_Client, Consumer):
    """A `Consumer` in a program. Use `await` with `poll`, `commit` and so on.

    Rebalance callbacks can be `async def` functions.
    """

    @waits
    async def poll(self, timeout_ms: float = 0) -> list[ConsumerRecord]:  # type: ignore[override]
        """Return the next records, like `Consumer.poll`.

        If there are none, this waits at least 1 ms, so that time advances in a polling loop.
        """
        return self._take(await self._poll(max(1, milliseconds(timeout_ms))))

    def __iter__(self) -> NoReturn:
        raise TypeError("in a program, write `for record in await consumer.poll(500):` in a loop")

    __aiter__ = __iter__

    async def _close_after_error(self) -> None:
        if not self._closed:
            await self._shut_down(INTERRUPTED_CLOSE_MS)


class AsyncAdmin(_Client, Admin):
    """An `Admin` client in a program. Use `await` with all its methods."""
