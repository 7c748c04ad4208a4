"""Runs an unmodified Python script, with kafka-python, as a simulated process.

      script.py         `mk.script`
      command.py        finds and reads the file
      main.py           each start runs it as `__main__`
      threads.py        its threads are greenlets, which the loop of ../aio/ runs in turn
      asyncio_run.py    `asyncio.run` in one of those threads
      fake_modules.py   each call of a fake module is a step
      modules.py        each start imports the user's own modules afresh
      packages.py       which installed packages are the user's own
      clients.py        kafka-python's sockets are pipes of that loop
      files.py          its files and SQLite databases, which end with it
      system.py         `os._exit`, servers, and other calls that must not reach the real system
      environment.py    its arguments, variables and logging, in place only while it runs
      private_names.py  what all this needs from the inside of Python and of libraries

Real threads would not do. The operating system decides their order, so no seed would repeat, and it
cannot stop one of them as SIGKILL does.
"""
