"""Follows a recipe of the manual as a reader would, but in a new directory and on free ports.

A `properties` block is saved under the name in its first line. Each line of an `sh` block is a
command. In a `console` block, a command follows `$`, and the lines below it must appear in its
output, where `…` stands for any text. A block with `until` loops is meant to be pasted, so it gets
no other help with waiting.
"""

import os
import re
import shlex
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random
from time import monotonic, sleep

import pytest

from bench.servers import LIGHT, Unavailable, java

SCRIPTS = {"kafka-storage.sh": "kafka.tools.StorageTool", "kafka-server-start.sh": "kafka.Kafka"}
ENVIRONMENT = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
TIMEOUT_S = 120
PORT = re.compile(r"(127\.0\.0\.1:|localhost:|port[ =])(\d+)")
DEFAULTS = [  # a command, the options that replace its default address, and that address
    ("broker", "--listen|--config", "--listen 127.0.0.1:9092"),
    ("cluster", "--base-port", "--base-port 9092"),
    ("rest", "--listen", "--listen 127.0.0.1:8082"),
    ("connect", "--listen", "--listen 127.0.0.1:8083"),
    ("watch", "--listen", "--listen 127.0.0.1:8090"),
    (r"(?!broker|cluster|storage|rehearse \w)\w+", " -b ", "-b 127.0.0.1:9092"),
]


def steps_of(language, text):
    """Each command, without its comment and `&`, and the output that is shown for it."""
    if language == "console":
        steps = [each.partition("\n")[::2] for each in re.split(r"(?m)^\$ ", text)[1:]]
    else:
        steps = [(line, "") for line in text.splitlines()]
    return [(re.sub(r" +(#.*|&)$", "", line), shown.strip()) for line, shown in steps]


def with_addresses(line):
    """The command with its default addresses written out, so that their ports can be replaced."""
    for command, options, default in DEFAULTS:
        if re.search(rf"(^|\| )minikafka {command}\b", line) and not re.search(options, line):
            line += f" {default}"
    return line


def free_range(count):
    """The first of some consecutive free ports, below those that the system hands out."""
    while True:
        first = Random().randrange(16_000, 18_900)
        with suppress(OSError):
            for port in range(first, first + count):
                socket.create_server(("127.0.0.1", port)).close()
            return first


class Reader(ExitStack):
    """`ports` maps the page's ports to those of servers that run already."""

    def __init__(self, folder, ports=()):
        super().__init__()
        self.folder = folder
        self.ports = dict(ports)
        self.next_port = free_range(100)
        self.servers = []
        self.is_pasted = False

    def follow(self, language, text):
        if language == "properties":
            name = text.splitlines()[0].removeprefix("# ")
            (self.folder / name).write_text(self.moved(text), encoding="utf-8")
            return
        self.is_pasted = "$ until " in text
        for line, shown in steps_of(language, text):
            is_node = re.match("minikafka broker|kafka-", line)  # nodes may need each other
            if not (is_node or self.is_pasted):
                for server in self.servers:
                    self.wait_for(*server)
            is_server = re.match("minikafka (broker|cluster|rest|connect|watch)|kafka-server", line)
            step = self.start if is_server else self.run
            step(self.moved(with_addresses(line)), self.moved(shown))

    def moved(self, text):
        for _, port in PORT.findall(text):
            if port not in self.ports:
                self.ports[port] = self.next_port
                self.next_port += 10  # a cluster takes the following ports too
        return PORT.sub(lambda found: f"{found[1]}{self.ports[found[2]]}", text)

    def popen(self, line, output):
        program, _, arguments = line.partition(" ")
        if program in SCRIPTS:
            try:
                line = shlex.join(java(SCRIPTS[program], *arguments.split(), options=LIGHT))
            except Unavailable as error:
                pytest.skip(str(error))
        elif program == "curl":
            line += " --fail-with-body --no-progress-meter --noproxy '*'"
        process = subprocess.Popen(
            ["sh", "-c", line], cwd=self.folder, env=ENVIRONMENT, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip
        self.enter_context(process)
        self.callback(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGKILL))
        return process

    def start(self, line, shown):
        log = self.folder / f"server-{len(self.servers)}.log"
        with log.open("wb") as output:
            process = self.popen(line, output)
        ready = "cluster ready" if "minikafka cluster" in line else " ready at "
        self.servers.append((process, log, "" if line.startswith("kafka-") else shown or ready))

    def wait_for(self, process, log, words):
        deadline = monotonic() + TIMEOUT_S
        while words not in (output := log.read_text(encoding="utf-8", errors="replace")):
            assert process.poll() is None and monotonic() < deadline, output
            sleep(0.05)
        assert process.poll() is None, output

    def run(self, line, shown):
        """A reader tries again while a result is on its way, or a broker is still joining."""
        is_patient = (shown or "--replication-factor" in line) and not self.is_pasted
        deadline = monotonic() + (TIMEOUT_S if is_patient else 0)
        pattern = ".*".join(map(re.escape, shown.split("…")))
        while True:
            process = self.popen(line, subprocess.PIPE)
            output, _ = process.communicate(timeout=TIMEOUT_S)
            has_weakness = line.startswith("minikafka rehearse") and "replication.factor" in output
            is_as_shown = not shown or re.search(f"(?m)^{pattern}$", output)
            if process.returncode == int(has_weakness) and is_as_shown:
                return
            assert monotonic() < deadline, f"{line}\n{output}"
            sleep(0.5)
