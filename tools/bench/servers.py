"""Runs a minikafka or Apache Kafka broker as a separate process.

    with Minikafka(directory) as server:        with ApacheKafka(directory) as server:
        server.address     "127.0.0.1:40123"        (the same)
        server.kill(); server.start()               SIGKILL, then a restart at the same address

Both are controlled only through sockets and signals, so any test or benchmark can run against
either. Running a test against Apache Kafka shows whether the test itself is right.

Apache Kafka's published jars are downloaded once with Maven (see `pom.xml` in this folder) into
`~/.cache/minikafka`. MINIKAFKA_KAFKA_LIBS names a directory of jars to use instead. `python -m
bench.servers` fetches them ahead of time. If Java or Maven is missing, the class raises
`Unavailable` with the reason.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import TracebackType
from typing import IO

from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.launch.ports import free_port as free_port
from minikafka.engine.launch.ports import free_ports as free_ports
from minikafka.engine.launch.processes import READY_WITHIN_S as READY_WITHIN_S
from minikafka.engine.launch.processes import ServerProcess, start_together
from minikafka.engine.properties import properties_text
from minikafka.engine.security.config import PROTOCOLS
from minikafka.wire.types import uuid_text

KAFKA_VERSION = "4.4.0"
OUR_LEVELS = "--release-version=4.3"
"""Makes Kafka's storage tool use feature levels that our nodes support."""

LIGHT = "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"
"""JVM options for tests: a fast start, at the cost of peak speed."""
FAST = (
    *("-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"),
    *("-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent"),
    "-Djava.awt.headless=true",
)
"""JVM options for benchmarks, as in Kafka's start script (kafka-server-start.sh)."""

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "minikafka"
CLASSES = CACHE / f"kafka-{KAFKA_VERSION}.jsa"


class Unavailable(Exception):
    """This machine cannot run the server. The message says what is missing."""


class Server(ServerProcess):
    """One broker process that owns `directory`. Subclasses define how it is started."""

    def __init__(self, directory: Path, **configs: str) -> None:
        super().__init__(directory / "output.txt")
        self.directory = directory
        self.configs = {key.replace("_", "."): value for key, value in configs.items()}
        self.port = free_port()
        self.ready_s = 0.0

    @property
    def address(self) -> str:
        """The value for a client's `bootstrap.servers`."""
        return f"127.0.0.1:{self.port}"

    @property
    def data(self) -> Path:
        """The directory that holds the partitions."""
        return self.directory / "data"

    def add_listener(self, protocol: str) -> str:
        """Before the first start, add a listener with this name, and return its address."""
        address = f"127.0.0.1:{free_port()}"
        others = self.configs.get("listeners", f"PLAINTEXT://{self.address}")
        self.configs["listeners"] = f"{others},{protocol}://{address}"
        return address

    def command(self) -> list[str]:
        """The command line of the broker process."""
        raise NotImplementedError

    def _spawn(self, output: IO[bytes] | None) -> subprocess.Popen[bytes]:
        self._spawned_at = time.monotonic()
        return subprocess.Popen(
            self.command(), stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )

    def start(self) -> None:
        """Start the process and wait until it responds; `ready_s` records how long that took."""
        self.directory.mkdir(parents=True, exist_ok=True)
        start_together([self])
        self.ready_s = time.monotonic() - self._spawned_at

    def output(self) -> str:
        """Everything the process has printed."""
        return (self.directory / "output.txt").read_text(encoding="utf-8", errors="replace")

    def stop(self) -> None:
        """Stop the process cleanly (SIGTERM)."""
        if self.process is not None:
            self.process.terminate()
            try:
                self.process.wait(READY_WITHIN_S)
            finally:
                self.kill()

    def pause(self) -> None:
        """Freeze the process (SIGSTOP), as heavy swapping would. Its connections stay open."""
        os.kill(self.pid, signal.SIGSTOP)

    def go_on(self) -> None:
        """Resume the process (SIGCONT)."""
        os.kill(self.pid, signal.SIGCONT)

    def rss_bytes(self, peak: bool = False) -> int:
        """Resident memory of the process, now or at its peak, from /proc (Linux)."""
        status = Path(f"/proc/{self.pid}/status").read_text(encoding="utf-8")
        found = re.search(("VmHWM" if peak else "VmRSS") + r":\s+(\d+) kB", status)
        return int(found[1]) * 1024 if found else 0

    def is_ready(self) -> bool:
        """Whether a Metadata request (v1, no topics) returns at least one broker."""
        request = struct.pack(">hhihi", 3, 1, 1, -1, 0)
        try:
            with socket.create_connection(("127.0.0.1", self.port), timeout=5) as connection:
                connection.sendall(struct.pack(">i", len(request)) + request)
                response = connection.recv(12)
        except OSError:
            return False
        return len(response) == 12 and struct.unpack(">iii", response)[2] > 0

    def __enter__(self) -> Server:
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.stop()


class Minikafka(Server):
    """Our broker, started with the command that a user would type."""

    log_level = "INFO"

    def command(self) -> list[str]:
        configs = {"group.initial.rebalance.delay.ms": "0", **self.configs}
        settings = [f"--set={key}={value}" for key, value in configs.items()]
        if "listeners" in configs:
            file = self.directory / "server.properties"
            file.write_text(properties_text(configs), encoding="utf-8")
            settings = ["--config", str(file)]
        else:
            settings += ["--listen", self.address]
        return [
            *(sys.executable, "-m", "minikafka", "broker", "--node-id", "1"),
            *("--data", str(self.data), *settings),
            *("--log-level", self.log_level),
        ]


class Tiny(Server):
    """One of `brokers` tiny brokers, whose ports follow each other from `first_port` on."""

    name = "tiny"

    def __init__(
        self, directory: Path, node: int = 1, brokers: int = 1, first_port: int = 0
    ) -> None:
        super().__init__(directory)
        first_port = first_port or self.port
        self.port = first_port + node - 1
        self._options = f"--node={node}", f"--brokers={brokers}", f"--port={first_port}"

    def command(self) -> list[str]:
        return [sys.executable, "-m", "minikafka.tiny", f"--data={self.data}", *self._options]


class ApacheKafka(Server):
    """Apache Kafka with broker and controller in one process (KRaft, combined mode)."""

    name = "Apache Kafka"
    format_options: Sequence[str] = ()

    def __init__(self, directory: Path, *, jvm: Sequence[str] = LIGHT, **configs: str) -> None:
        super().__init__(directory, **configs)
        self.jvm = jvm
        self.controller_port = free_port()

    def launch(self) -> None:
        if not self.data.exists():
            self._format()
        super().launch()

    def command(self) -> list[str]:
        return java("kafka.Kafka", str(self._properties), options=self.jvm)

    @property
    def _properties(self) -> Path:
        return self.directory / "server.properties"

    def _format(self) -> None:
        """Write the configs, and have Kafka's own tool prepare the directory."""
        self._properties.write_text(self.properties(), encoding="utf-8")
        config = str(self._properties)
        # One argument, because an id that begins with a dash would be parsed as an option.
        cluster = f"--cluster-id={self.cluster_id}"
        run_tool("kafka.tools.StorageTool", "format", cluster, "-c", config, *self.format_options)

    def properties(self) -> str:
        """The contents of the node's server.properties."""
        listeners = self.configs.get("listeners", f"PLAINTEXT://{self.address}")
        protocols = [f"{name}:{name}" for name in PROTOCOLS]
        properties = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "controller.quorum.voters": f"1@127.0.0.1:{self.controller_port}",
            "controller.listener.names": "CONTROLLER",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": ",".join(["CONTROLLER:PLAINTEXT", *protocols]),
            "log.dirs": str(self.data),
            # One node cannot keep three replicas of Kafka's internal topics.
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "group.initial.rebalance.delay.ms": "0",  # avoids a 3 s wait for each new group
            **self.configs,
        }
        if "CONTROLLER://" not in listeners:
            listeners += f",CONTROLLER://127.0.0.1:{self.controller_port}"
        return properties_text({**properties, "listeners": listeners})

    @property
    def cluster_id(self) -> str:
        """A new id on each access. It is only needed once, to format the directory."""
        return uuid_text(uuid.uuid4().bytes)


@contextmanager
def side_by_side(beside_apache: bool = True) -> Iterator[dict[str, Server]]:
    """Start our broker, and optionally Apache Kafka, in a temporary directory."""
    with tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place, ExitStack() as stack:
        ours = Minikafka(Path(place, "minikafka"))
        ours.log_level = "WARN"  # the same level as Apache Kafka: see `java`
        servers: dict[str, Server] = {"minikafka": ours}
        if beside_apache:
            servers["apache"] = ApacheKafka(Path(place, "apache"), jvm=FAST)
        for server in servers.values():
            stack.enter_context(server)
        yield servers


@contextmanager
def topic(server: Server, name: str, partition_count: int = 1) -> Iterator[str]:
    """Create a topic for the duration of a `with` block."""
    with Admin(server.address) as admin:
        admin.create_topics([NewTopic(name, partition_count)])
        yield name
        admin.delete_topics([name])


def run_tool(name: str, *arguments: str, stdin: str = "") -> str:
    """Run one of Apache Kafka's command-line tools by its class name, with `stdin` as input.

    Returns its output, including standard error, where the tools report problems.
    """
    done = subprocess.run(
        java(name, *arguments, options=["-Xmx256m", "-XX:TieredStopAtLevel=1"]),
        input=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if done.returncode != 0:
        raise RuntimeError(f"{name} failed ({done.returncode}):\n{done.stdout}")
    return done.stdout


def java(
    main_class: str, *arguments: str, options: Sequence[str], jars: Sequence[Path] = ()
) -> list[str]:
    """The command line that runs a class from Apache Kafka's jars, logging warnings only.

    `jars` are further directories for the class path.
    """
    path = os.pathsep.join(f"{each}/*" for each in (kafka_libraries(), *jars))
    classes: tuple[str, ...] = ()
    if CLASSES.exists():  # the JVM silently ignores an archive from another JVM or other jars
        classes = f"-XX:SharedArchiveFile={CLASSES}", "-Xlog:cds*=off"
    logging = "-Dorg.apache.logging.log4j.level=WARN"
    return ["java", *classes, *options, logging, "-cp", path, main_class, *arguments]


def keep_classes() -> None:
    """Start a broker once, and archive the classes that its JVM has loaded.

    This halves the cost of later startups (the JVM's application class-data sharing).
    """
    kafka_libraries()
    if CLASSES.exists():
        return
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=CACHE) as own:
        new = Path(own, "classes")
        with ApacheKafka(Path(own, "broker"), jvm=[*LIGHT, f"-XX:ArchiveClassesAtExit={new}"]):
            pass  # the JVM writes the archive when it exits
        new.replace(CLASSES)


def kafka_libraries() -> Path:
    """The directory with Apache Kafka's jars; fetched with Maven the first time."""
    if shutil.which("java") is None:
        raise Unavailable("Apache Kafka needs Java 17 or newer, but `java` was not found")
    if named := os.environ.get("MINIKAFKA_KAFKA_LIBS"):
        return Path(named)
    libraries = CACHE / f"kafka-{KAFKA_VERSION}"
    if not libraries.exists():
        fetch_jars(Path(__file__).with_name("pom.xml"), libraries)
    return libraries


def fetch_jars(pom: Path, libraries: Path) -> None:
    """Download the dependencies of a Maven project into a new directory."""
    if shutil.which("mvn") is None:
        raise Unavailable("Apache Kafka's jars are fetched with Maven, but `mvn` was not found")
    libraries.parent.mkdir(parents=True, exist_ok=True)
    # Download into a private directory first, because two test processes may fetch at the same
    # time.
    with tempfile.TemporaryDirectory(dir=libraries.parent) as own:
        goal = "dependency:copy-dependencies"
        done = subprocess.run(
            ["mvn", "-q", "-B", "-f", str(pom), goal, f"-DoutputDirectory={own}/libs"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if done.returncode != 0:
            raise Unavailable(f"Maven could not fetch Apache Kafka's jars:\n{done.stdout[-2000:]}")
        if not libraries.exists():
            Path(own, "libs").rename(libraries)


if __name__ == "__main__":
    keep_classes()
    print(kafka_libraries())
