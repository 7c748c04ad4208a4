"""A teacher and a class, as docs/class-cluster.md describes them. tests/release has more."""

import os
import re
import signal
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager
from pathlib import Path
from random import Random

import pytest

import minikafka as mk
from minikafka.engine.properties import read_properties
from tests.waiting import wait_until

from .watching import shows

PAGE = (Path(__file__).parents[2] / "docs/class-cluster.md").read_text(encoding="utf-8")
FEED, TRESPASS, JOIN = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
ENVIRONMENT = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
BASE = Random().randrange(10_000, 11_900, 10)
HOST = "127.0.0.2"

needs_linux = pytest.mark.skipif(sys.platform != "linux", reason="needs 127.0.0.2 and a terminal")


class Terminal:
    """A line that bash runs in a terminal. `text` is what the screen has shown."""

    def __init__(self, line, folder):
        self._screen, theirs = os.openpty()
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "bash", "-c", line],
            cwd=folder, env=ENVIRONMENT, stdin=theirs, stdout=theirs, stderr=theirs,
        )  # fmt: skip
        os.close(theirs)
        self.text = ""
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        try:
            while data := os.read(self._screen, 1 << 16):
                self.text += data.decode(errors="replace").replace("\r", "")
        except OSError:  # the last process has closed the terminal
            pass

    def type(self, text):
        os.write(self._screen, text.encode())

    def wait_for(self, pattern, count=1):
        """Wait until the screen has this many matches, and return them."""
        wait_until(lambda: self.text, lambda text: len(re.findall(pattern, text)) >= count, 180)
        return re.findall(pattern, self.text)

    def interrupt(self):
        """Press Ctrl-C, and return the exit code."""
        self.type("\x03")
        code = self.process.wait(120)
        self._reader.join(60)
        return code

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self._reader.join(60)
        os.close(self._screen)


@contextmanager
def lesson(folder, size, host=HOST, options=""):
    """The teacher's first terminal, when the cluster is ready."""
    line = f"minikafka cluster --data lesson --host {host} --class {size} --base-port {BASE}"
    with Terminal(f"{line} {options}", folder) as terminal:
        terminal.wait_for("Ctrl-C stops all")
        yield terminal
        assert terminal.interrupt() == 0, terminal.text


def handed_out(folder, start):
    """Each participant's line that begins with these words."""
    lines = (folder / "lesson/class/participants.txt").read_text().splitlines()
    return [line for line in lines if line.startswith(start)]


def logins(folder):
    """The value of `me` for each participant."""
    worlds = [(line, {}) for line in handed_out(folder, "import minikafka")]
    return [exec(line, world) or world["me"] for line, world in worlds]


def log_in(terminal, folder):
    """Answer the prompt of a participant's command, as the paragraph says."""
    (user,) = terminal.wait_for(r"Password for (\w+):")
    line = handed_out(folder, "In a terminal")[int(user.removeprefix("student")) - 1]
    terminal.type(f"{line.split()[-1]}\n")
    return terminal


def teacher(folder):
    return read_properties((folder / "lesson/class/teacher.properties").read_bytes())


def do_the_activity(folder, size, page, look=lambda moment: None):
    with lesson(folder, size) as cluster, ExitStack() as stack:

        def run(line):
            return stack.enter_context(Terminal(line, folder))

        def shares():
            """The partitions of each member on the page."""
            found = re.findall(r"(student\d+) has((?: class-\d+)+)", shows(page))
            return {user: owned.split() for user, owned in found}

        def await_members(count):
            def is_settled(found):
                return (len(found), sum(map(len, found.values()))) == (count, size)

            return wait_until(shares, is_settled, 180)

        def orders(screens):
            return [int(n) for each in screens for n in re.findall(r"order (\d+)\n", each.text)]

        def await_orders():
            """Every member gets an order that is newer than all so far, and none is missing."""
            newest = max(orders(everybody), default=0) + size
            for screen in members:
                wait_until(lambda at=screen: max(orders([at]), default=0) > newest)
            wait_until(lambda: set(range(newest)) - set(orders(everybody)), lambda lost: not lost)

        (projector,) = cluster.wait_for("minikafka watch .*")
        page.goto(run(f"{projector} --listen 127.0.0.1:0").wait_for(r"ready at (\S+)\n")[0])
        (folder / "feed.py").write_text(FEED)
        feed = run("python feed.py")
        first, *others = handed_out(folder, "minikafka consume")
        members = [log_in(run(first), folder)]
        assert list(await_members(1)) == ["student1"]
        look("1-alone")
        (folder / "join.py").write_text(f"{handed_out(folder, 'import minikafka')[1]}\n{JOIN}")
        members += map(run, ["python join.py", *others[1:]])
        for each in members[2:]:
            log_in(each, folder)
        everybody = list(members)
        await_members(size)
        await_orders()
        look("2-everybody")

        members.pop().interrupt()
        before = await_members(size - 1)
        look("3-one-has-left")

        (victim,) = re.findall(r"active controller: (\d)", shows(page, "active controller: "))
        cluster.type(f"kill {victim}\n")
        cluster.wait_for(f"broker {victim} was killed by SIGKILL; .* `start {victim}`")
        shows(page, f"broker {victim}: fenced", "OfflinePartitionsCount 0")
        await_orders()
        wait_until(shares, lambda found: found == before)
        look("4-killed")

        cluster.type(f"start {victim}\n")
        shows(page, f"broker {victim}: leads", "UnderReplicatedPartitions 0")
        with mk.Admin(teacher(folder)) as admin:
            admin.elect_leaders()
        await_orders()
        look("5-restarted")
        assert [each.text for each in (feed, *members) if each.process.poll() is not None] == []
        for each in members:
            each.interrupt()
    return cluster, everybody
