"""Compares `minikafka.streams` with Quix Streams and Kafka Streams, on one minikafka broker.

The input is one partition with 1,000 keys and JSON of about 100 bytes. "map" keeps half of the
records and changes them. "windows" counts each key in windows of 10 s, and writes every update.
"keys" counts each record under a key of its own, in SQLite.

A rate is input records per CPU second of the program, without the first fifth of its output. Java
gets ten times the records, so that its compiler can warm up. Memory is the peak resident size.

Both Python libraries use orjson. The records of "keys" also pass through a repartition topic.
"""

from __future__ import annotations

import json
import os
import re
import site
import subprocess
import tempfile
import time
import venv
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench.servers import (
    CACHE,
    KAFKA_VERSION,
    Server,
    Unavailable,
    fetch_jars,
    side_by_side,
    topic,
)
from bench.stopwatch import cpu_s
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer

JAVA = Path(__file__).parent / "streams_java"
PROGRAMS = Path(__file__).parent / "streams_programs.py"
QUIX = "quixstreams==3.28.1"
PATIENCE_S = 120

RUNS = [
    *((name, workload, 1) for workload in ("map", "windows") for name in ("minikafka", "quix")),
    *(("java", workload, 10) for workload in ("map", "windows")),
    ("minikafka", "windows", 10),
    *(("minikafka", "keys", times) for times in (1, 10)),
]
"""The library, the workload, and the size of the input."""


@dataclass(frozen=True, slots=True)
class Plan:
    records: int = 100_000
    beside_others: bool = True

    @property
    def runs(self) -> list[tuple[str, str, int]]:
        return [each for each in RUNS if self.beside_others or each[0] == "minikafka"]

    @property
    def step_count(self) -> int:
        return len(self.runs)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Raises Unavailable if Quix Streams or Kafka Streams cannot be fetched."""
    rows: list[dict[str, Any]] = []
    with side_by_side(False) as servers, tempfile.TemporaryDirectory() as place:
        server, commands = servers["minikafka"], _commands(plan, place)
        for times in 1, 10:
            _fill(server.address, f"orders-{times}", times * plan.records)
        for name, workload, times in plan.runs:
            arguments = [server.address, workload, f"orders-{times}", f"{place}/app-{len(rows)}"]
            count = times * plan.records
            with topic(server, "out"):
                outputs = count // 2 if workload == "map" else count
                per_s, peak_mb = _measure(server, [*commands[name], *arguments], outputs)
            row = {"library": name, "workload": workload, "records": count}
            rows.append(row | {"per_cpu_s": round(per_s * count / outputs), "peak_mb": peak_mb})
            advance()
    return {"rows": rows, "load": os.getloadavg()[0]}


def _commands(plan: Plan, place: str) -> dict[str, list[str]]:
    """Quix Streams gets a virtual environment, because it needs an older confluent-kafka."""
    folder = CACHE / QUIX.replace("==", "-")
    python = str(folder / "bin" / "python")
    if not (folder / "ready").exists():
        venv.create(folder, clear=True, with_pip=True)
        done = subprocess.run([python, "-m", "pip", "install", QUIX], capture_output=True)
        if done.returncode:
            raise Unavailable(f"pip could not install {QUIX}: {done.stderr[-500:]!r}")
        (folder / "ready").touch()
    # Both Python programs run there, and find minikafka after its own packages.
    paths = [str(Path(__file__).parents[2]), *site.getsitepackages()]
    code = f"import sys, runpy; sys.path += {paths!r}\n"
    code += f"runpy.run_path({str(PROGRAMS)!r}, run_name='__main__')"
    commands = {name: [python, "-P", "-c", code, name] for name in ("minikafka", "quix")}
    if plan.beside_others:
        jars = CACHE / f"kafka-streams-{KAFKA_VERSION}"
        if not jars.exists():
            fetch_jars(JAVA / "pom.xml", jars)
        subprocess.run(["javac", "-cp", f"{jars}/*", "-d", place, JAVA / "Bench.java"], check=True)
        commands["java"] = [
            "java",
            f"-Djava.io.tmpdir={place}",
            "-cp",
            f"{jars}/*:{place}",
            "Bench",
        ]
    return commands


def _fill(address: str, name: str, count: int) -> None:
    began_ms = int(time.time() * 1_000) - count
    with Producer(address, linger_ms=50, batch_size=100_000) as producer:
        for number in range(count):
            user = f"user-{number % 1_000}"
            order = {"id": number, "amount": number % 100, "user": user, "note": "x" * 40}
            data = json.dumps(order).encode()
            producer.send(name, data, user.encode(), timestamp_ms=began_ms + number, partition=0)


def _measure(server: Server, command: Sequence[str], outputs: int) -> tuple[float, int]:
    """Output records per CPU second, and the peak memory in MB."""
    with (
        tempfile.TemporaryFile() as log,
        Consumer(server.address) as consumer,
        subprocess.Popen(command, stdout=log, stderr=log) as process,
    ):
        try:
            first, written, changed_at = None, 0, time.monotonic()
            while written < outputs:
                if process.poll() is not None or time.monotonic() > changed_at + PATIENCE_S:
                    log.seek(0)
                    raise RuntimeError(
                        f"a program wrote {written} of {outputs}: {log.read()[-2000:]!r}"
                    )
                time.sleep(0.02)
                [end] = consumer.end_offsets([("out", 0)]).values()
                if end > written:
                    written, changed_at, used_s = end, time.monotonic(), cpu_s(process.pid)
                if first is None and outputs / 5 <= written < outputs:
                    first = written, used_s
            status = Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
        finally:
            process.kill()
    first = first or (0, 0.0)
    peak_kb = int(re.findall(r"VmHWM:\s+(\d+)", status)[0])
    return (written - first[0]) / (used_s - first[1]), round(peak_kb / 1_024)


def report(results: dict[str, Any]) -> str:
    line = "{library:10}{workload:8}{records:>10,} records{per_cpu_s:>9,} per CPU s{peak_mb:>6} MB"
    rows = [line.format(**row) for row in results["rows"]]
    return "\n".join([*rows, f"{os.cpu_count()} CPUs, load {results['load']:.1f} at the end"])
