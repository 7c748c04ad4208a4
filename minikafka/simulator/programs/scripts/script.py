"""`mk.script`: a program that runs a Python file."""

from __future__ import annotations

import linecache
import os
from collections.abc import Mapping
from importlib.util import decode_source
from pathlib import Path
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
    """Make a program of a Python script that uses kafka-python or aiokafka. The simulator runs it.

        from pathlib import Path

        Path("hello.py").write_text("import sys, time; time.sleep(60); print(sys.argv[1])")
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.process(mk.script("hello.py", "tea"))
        sim.run(61_000)

    `mk.script("-m", "billing")` runs a module or a package, as `python -m billing` does.
    `address` is what the script calls Kafka, such as "kafka:9092"; separate several with commas.
    `env` adds environment variables. `modules` has fake modules by the name that the script
    imports, such as `{"requests": fake}`. They survive a restart, and its own modules begin afresh.

    confluent-kafka cannot run in the simulator; docs/test-your-service.md shows how to test it on a
    real broker. Raises FileNotFoundError, SyntaxError for the script's own, and ImportError if the
    module is missing or kafka-python is too old.

    A script differs from a real process in these points:

    - `socket.create_connection` to Kafka's address succeeds while any broker runs, but carries no
      data. Other checks of that port are refused.
    - A wait inside the operating system ends after 3 s, in an error with its line: `input`, a pipe,
      a queue of `multiprocessing`, `selectors`, or a real lock. On Windows and outside the main
      thread, only a message names the line. You also get only a message for many shorter waits, or
      if the wait is inside a library's import or another real thread is busy. A wait in C code that
      holds the GIL is not seen. A fake module must not hold a real lock while it sleeps.
    - The calls in a script's own modules are compiled with a hook. It shows in postponed
      annotations, as `__stand_ins__.call`.
    - The line at a kill is that of the thread with the latest step, which may be an unrelated one.
    - If a script signals itself, the handler runs in the sender's thread. If it exits there, the
      script ends at once, as with `os._exit`. SIGINT raises no `KeyboardInterrupt`, and
      `signal.alarm` never fires.
    - An exit flushes what `open` has returned, but closes no wrapper such as a `GzipFile`. Close it
      yourself.
    - Other settings of the process, such as the locale and the umask, stay as the script leaves
      them.
    - At an exit, the `finally` blocks of daemon threads and of unfinished tasks begin, unlike in a
      real process.
    - A thread that ends inside a `try` with a bare `except` is never freed, so a long search of
      such a script needs more memory.
    - This is no sandbox. It does not see an earlier connection, or the sockets of a C library such
      as a database driver.
    - `from time import sleep` gets virtual time in your own modules, but not in an installed
      package that was imported earlier.
    - While the service runs, other threads of your process see the simulated wall clock and
      `random` too.
    - It is never killed at a file's `write`, `flush` or `close`, at a library's call of a fake
      module, or in a transaction of the story's own SQLite connection. Add a `time.sleep` there.
    - A kill discards its latest requests, unless they have `acks=0`. At a call inside a fake
      module's `with` block, it gives that block a `ConnectionError`, so that it can roll back.

    An installed package of pure Python counts as the script's own if it has the script, imports a
    Kafka client, or was installed with `pip install .`. To share such a package, Django or
    `prometheus_client` with the test, pass it in `modules`. Django is also shared if the test has
    configured it. Any other library is imported once, and would keep the first run's fake modules,
    so replace the package that your own code imports.
    """
    with needs("mk.script", "lab"):
        from minikafka.simulator.programs.scripts import clients
        from minikafka.simulator.programs.scripts.environment import Command
        from minikafka.simulator.programs.scripts.fake_modules import compile_with_steps
        from minikafka.simulator.programs.scripts.main import Main
        from minikafka.simulator.programs.scripts.packages import find_main

    env, modules = {**(env or {})}, {**(modules or {})}
    for text in (*arguments, address, *env, *env.values(), *modules):
        if not isinstance(text, str):
            raise TypeError(f"arguments, the address, env and module names are text, not {text!r}")
    addresses = [each.strip() for each in address.split(",")]
    addresses = [each if ":" in each else f"{each}:9092" for each in addresses]
    addresses += [each.replace(*names) for each in addresses for names in (LOCAL, LOCAL[::-1])]
    if path != "-m":
        file, module = Path(path).resolve(), ""
        folder, name = file.parent, file.stem
    elif arguments:
        folder, name = Path.cwd(), arguments[0].rpartition(".")[2]
        file, module = find_main(arguments[0], folder)
        arguments = arguments[1:]
    else:
        raise ValueError('-m needs the name of a module, as in mk.script("-m", "billing")')
    source = _read(file)
    compile_with_steps(source, str(file))  # a syntax error shows at once
    linecache.checkcache(str(file))
    clients.load()
    main = Main(Command(file, source, module, folder, arguments, env, modules), addresses)
    vars(main)["__name__"] = name
    return AsyncioProgram(main)


def _read(file: Path) -> bytes:
    if file.is_dir():
        raise IsADirectoryError(f'{file} is a folder; try mk.script("-m", "{file.name}")')
    source = file.read_bytes()
    try:
        decode_source(source)  # it knows Python's encodings, and a byte-order mark
    except (UnicodeDecodeError, SyntaxError) as error:
        raise SyntaxError(f"Python cannot read {file}: {error}. Save it as UTF-8") from None
    return source
