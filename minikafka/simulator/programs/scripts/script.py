"""`mk.script`: a program that runs a Python file."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from minikafka.engine.program import AsyncioProgram, Program
from minikafka.support.extras import needs

LOCAL = "localhost:", "127.0.0.1:"


def script(
    path: str | os.PathLike[str],
    *arguments: str,
    address: str = "localhost:9092",
    env: Mapping[str, str] | None = None,
    modules: Mapping[str, Any] | None = None,
) -> Program[None]:
    """Wrap a Python script that uses kafka-python or aiokafka, so that the simulator can run it.

        from pathlib import Path

        Path("hello.py").write_text("import sys, time; time.sleep(60); print(sys.argv[1])")
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.process(mk.script("hello.py", "tea"))
        sim.run(61_000)

    Returns a program: an application that you start with `sim.process`, and can then kill and
    restart. confluent-kafka cannot run in the simulator; docs/test-your-service.md shows how to
    test it against a real broker.

    - `path`: the script's file. To run a module or package as `python -m billing` does, use
      `mk.script("-m", "billing")`.
    - `arguments`: the script's command-line arguments.
    - `address`: the Kafka address that the script connects to, such as "kafka:9092". Separate
      several addresses with commas.
    - `env`: additional environment variables.
    - `modules`: fake modules, keyed by the name that the script imports, such as
      `{"requests": fake}`. Fake modules keep their state across restarts, whereas the script's own
      modules are imported afresh.

    Raises FileNotFoundError if the file does not exist, SyntaxError if the script has a syntax
    error, and ImportError if the module is missing or kafka-python is too old.

    An installed pure-Python package counts as the script's own if it contains the script, imports a
    Kafka client, or was installed with `pip install .`. Django and `prometheus_client` are also
    imported afresh. To share any of these with your test instead, pass it in `modules`. Django is
    also shared if the test has configured it. All other libraries are imported only once, and would
    hold on to the first run's fake modules. So fake the package that your own code imports, not a
    dependency of that package.

    A script differs from a real process in the following ways.

    Network and isolation:

    - `socket.create_connection` to the Kafka address succeeds as long as any broker is running, but
      the socket carries no data. Other ways of probing that port are refused.
    - The common database drivers that are written in C, such as psycopg, mysqlclient and pyodbc,
      cannot connect. To allow one, pass the real module: `modules={"psycopg": psycopg}`.
    - The simulator is not a sandbox. It does not intercept connections that were opened earlier, or
      the sockets of other C libraries, such as gRPC.
    - Some process-wide settings, such as the locale and the umask, are not restored after the
      script changes them.
    - Calls in the script's own modules are compiled with a hook, which is visible in postponed
      annotations as `__stand_ins__.call`.

    Time and blocking:

    - `from time import sleep` uses virtual time in your own modules, but not in an installed
      package that was imported earlier.
    - While the script is running, other threads in your process also see the simulated wall clock
      and `random`.
    - If the script blocks in the operating system for 3 s, it fails with an error that gives the
      line. Examples are `input`, a pipe, a `multiprocessing` queue, `selectors` and a real lock. A
      fake module must therefore not hold a real lock while it sleeps.
    - You get only a message instead of that error on Windows, outside the main thread, for many
      shorter waits, for a wait during a library's import, or if another real thread is busy. A wait
      in C code that holds the GIL is not detected.

    Kills, signals and exits:

    - A script is never killed at a file's `write`, `flush` or `close`, at a call from a library to
      a fake module, or during a transaction on an SQLite connection that your test opened. To allow
      a kill at such a point, add a `time.sleep` there.
    - A kill discards the script's latest requests, except those with `acks=0`.
    - If a kill happens at a call inside a fake module's `with` block, the context manager receives
      a `ConnectionError`, so that it can roll back.
    - The line reported for a kill comes from the thread that most recently reached a step (a point
      at which a kill can happen). That may be an unrelated thread.
    - If a script sends a signal to itself, the handler runs in the sending thread. If the handler
      exits there, the script ends immediately, as with `os._exit`. SIGINT does not raise
      `KeyboardInterrupt`, and `signal.alarm` never fires.
    - An exit flushes the files returned by `open`, but does not close wrappers such as `GzipFile`.
      Close those yourself.
    - At an exit, the `finally` blocks of daemon threads and unfinished tasks start to run, which
      they would not in a real process.
    - A thread that ends inside a `try` with a bare `except` is never freed, so a long `search` on
      such a script uses more memory.
    """
    with needs("mk.script", "lab"):
        from minikafka.simulator.programs.scripts import clients
        from minikafka.simulator.programs.scripts.command import Command
        from minikafka.simulator.programs.scripts.main import Main

    env, modules = {**(env or {})}, {**(modules or {})}
    for text in (*arguments, address, *env, *env.values(), *modules):
        if not isinstance(text, str):
            raise TypeError(f"arguments, the address, env and module names are text, not {text!r}")
    command = Command.of(path, arguments, env, modules)
    clients.load()
    main = Main(command, _spellings_of(address))
    vars(main)["__name__"] = command.name  # a process is named after its function
    return AsyncioProgram(main)


def _spellings_of(address: str) -> list[str]:
    """The addresses at which a script finds Kafka. localhost and 127.0.0.1 are the same host."""
    addresses = [each.strip() for each in address.split(",")]
    addresses = [each if ":" in each else f"{each}:9092" for each in addresses]
    return addresses + [each.replace(*pair) for each in addresses for pair in (LOCAL, LOCAL[::-1])]
