"""FIDELITY.md: how minikafka differs from Apache Kafka, and which tests compare the two.

    python tools/fidelity.py            writes FIDELITY.md
    python tools/fidelity.py --check    exit code 1 if FIDELITY.md is out of date

The differences are the source lines that begin with `Not done:` or `Differs:`. The page shows such
a line without the text around it, so the line must name its subject. The tests are those that run
Apache Kafka, its tools or third-party clients.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from minikafka.engine.broker.api_table import APIS

ROOT = Path(__file__).parent.parent
MESSAGES = ROOT / "minikafka/wire/messages"
PAGE = ROOT / "docs/FIDELITY.md"
PARTS = {
    "Clients": "producer consumer client admin",
    "Records and protocol": "record wire",
    "Broker": "broker",
    "Log": "log disk",
    "Replication": "replica",
    "Quorum and controller": "raft metadata controller",
    "Groups and transactions": "coordinator group transaction",
    "Security": "security",
    "Streams": "streams",
    "Connect": "connect",
    "HTTP servers": "web",
    "Running a node": "runtime launch support .",
    "The tiny Kafka": "tiny",
}
"""The folders of each section; "." stands for the top-level modules."""
BY_SUBJECT = {
    "rules/access.py": "security",
    "rules/batching.py": "producer",
    "rules/broker.py": "broker",
    "rules/coordinator.py": "group",
    "rules/failover.py": "controller",
    "rules/fetcher.py": "consumer",
    "rules/partitions.py": "replica",
    "rules/raft.py": "raft",
    "rules/segments.py": "log",
    "rules/transactions.py": "transaction",
    "rules/__init__.py": ".",
    "engine/broker/access.py": "security",
    "engine/broker/active_controller.py": "controller",
    "engine/broker/registration.py": "controller",
    "engine/broker/settings/security.py": "security",
    "engine/runtime/certificates.py": "security",
    "engine/runtime/logins.py": "security",
}
"""The files that are listed with another folder, because their subject belongs there."""
NOT_IN_KAFKA = {"simulator", "watch", "testing", "viz", "lab", "cli", "compat"}
JUDGES = (
    "tests/interop/test_*.py",
    "tests/**/test_*against_apache_kafka.py",
    "tests/engine/security/test_logins.py",
    "tests/engine/security/test_other_clients.py",
)
TITLE = re.compile(r"(\w+) \((\d+)\): (.*)\n")
NOT_DONE = re.compile(
    r"(Not done|Differs): (.*?)(?=\s(?:Not done|Differs): |\n\s*\n|\Z)", re.DOTALL
)

HEAD = """# Differences from Apache Kafka

`make fidelity` writes this page from the code. Whatever is not listed here is meant to work as in
Apache Kafka 4.4.

The largest differences:

- There are no share groups, streams groups, tiered storage or ZooKeeper, and no Kerberos, OAuth or
  delegation tokens. confluent-kafka's `ShareConsumer` raises UNSUPPORTED_VERSION. The APIs 77 to
  79 and 83 to 93, which belong to those groups, are neither served nor decoded.
- A broker has one thread and one data directory. It has metrics for Prometheus instead of JMX.
- On real disks, a killed replica's log [is trusted](design.md#trusting-a-killed-brokers-log).
- Connect and Streams are Python libraries. They do not run Java's connectors or programs.

Below, *Not done* marks what minikafka lacks or does in a simpler way, and *Differs* marks other
behaviour. [CONFIGS.md](CONFIGS.md) marks the defaults that differ.

## New in Apache Kafka 4.4

minikafka has the request versions, feature levels and configs of Apache Kafka 4.3. The clients and
tools of 4.4 choose the older versions by themselves. These additions are not implemented:

| kind | new in 4.4 | in minikafka |
|---|---|---|
| request versions | ApiVersions 5, DeleteGroups 3, TxnOffsetCommit 6; StreamsGroupHeartbeat 1, StreamsGroupDescribe 1 | not advertised |
| APIs | StreamsGroupTopologyDescriptionUpdate (93), UnregisterController (94) | not advertised |
| feature levels | `metadata.version` 31 to 33, `share.version` 2 | A cluster with nodes of both kinds [stays at the levels of 4.3](command-line.md#mix-minikafka-and-apache-kafka). |
| broker configs | `errors.deadletterqueue.auto.create.topics.enable`, `errors.deadletterqueue.topic.name.prefix`, `group.streams.assignors`, `group.streams.rack.aware.assignment.tags`, `group.streams.topology.description.plugin.class`, `log.remote.copy.lag.bytes`, `log.remote.copy.lag.ms`, `max.decompressed.message.bytes`, `sasl.oauthbearer.allow.unverified.audience`, `sasl.oauthbearer.allow.unverified.issuer` | accepted and described, without effect |
| topic configs | `errors.deadletterqueue.group.enable`, `max.decompressed.message.bytes`, `remote.copy.lag.bytes`, `remote.copy.lag.ms` | refused as unknown |
| group configs | `errors.deadletterqueue.copy.record.enable`, `errors.deadletterqueue.topic.name`, `streams.assignor.name`, `streams.rack.aware.assignment.tags` | refused as unknown |
| client configs | `bootstrap.resolve.timeout.ms`, `metadata.cluster.check.enable`, `sasl.oauthbearer.allow.unverified.audience`, `sasl.oauthbearer.allow.unverified.issuer`; for producers, `buffer.memory.allocation.strategy`, `client.rack`, `partitioner.rack.aware` | unknown to the built-in clients |
| Connect worker configs | `internal.topics.automatic.creation.enable` | unknown |
"""  # noqa: E501


def modules() -> Iterator[tuple[str, Path]]:
    """All modules with their top folders."""
    package = ROOT / "minikafka"
    for path in sorted(package.rglob("*.py")):
        *folders, _ = (each for each in path.relative_to(package).parts if each != "engine")
        folder = "web" if "web" in folders else next(iter(folders), ".")
        yield BY_SUBJECT.get(path.relative_to(package).as_posix(), folder), path


def docstring(path: Path) -> str:
    return ast.get_docstring(ast.parse(path.read_text(encoding="utf-8"))) or ""


def gaps(text: str) -> str:
    """The `Not done:` and `Differs:` lines of a docstring, formatted as a table cell."""
    return "<br>".join(f"{kind}: {one_line(gap)}" for kind, gap in NOT_DONE.findall(text))


def apis() -> Iterator[str]:
    """A table row for each API, by its key: the file that declares it and the one that handles it.

    A broker advertises only APIs that it handles.
    """
    handlers = {
        int(path.name[1:3]): path
        for path in sorted((ROOT / "minikafka/engine/broker/apis").glob("k*.py"))
    }
    declared = {}
    for path in MESSAGES.glob("*.py"):
        title = TITLE.match(docstring(path))
        if title:
            declared[int(title[2])] = path, title[1], title[3]
    for key, (path, name, what) in sorted(declared.items()):
        text = docstring(path)
        handled = f"`{APIS[key].on_broker}`" if APIS[key].on_broker else "controllers"
        versions = re.search(r"Versions? (\S+)\.", text)
        assert versions is not None, f"{path} does not say which versions it has"
        if key in handlers:
            handled = f"`{handlers[key].relative_to(ROOT / 'minikafka').as_posix()}`"
            text += "\n\n" + docstring(handlers[key])
        kips = sorted(set(re.findall(r"KIP-(\d+)", text)), key=int)
        cells = [str(key), name, what.rstrip("."), versions[1], ", ".join(kips), handled]
        yield f"| {' | '.join(cells)} | {gaps(text)} |"


def first_sentence(path: Path) -> str:
    text = docstring(path).split("\n\n")[0]
    return re.split(r"(?<=[.:])\s", " ".join(text.split()), maxsplit=1)[0].rstrip(".:")


def differences() -> Iterator[str]:
    """A section for each part, with a table row for each file that differs."""
    unknown = {folder for folder, _ in modules()} - {
        *" ".join(PARTS.values()).split(),
        *NOT_IN_KAFKA,
    }
    assert not unknown, f"add {unknown} to PARTS or NOT_IN_KAFKA, or its files to BY_SUBJECT"
    for part, folders in PARTS.items():
        yield f"## {part}\n\n| file | difference |\n|---|---|"
        for folder, path in modules():
            if folder not in folders.split() or path.parent.name == "apis":
                continue
            text = docstring(path)
            if (missing := gaps(text)) and not TITLE.match(text):
                yield f"| `{path.relative_to(ROOT / 'minikafka').as_posix()}` | {missing} |"
        yield ""


def one_line(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|").rstrip(".")


def comparisons() -> Iterator[str]:
    """A table row for each test file that uses Apache Kafka or other clients."""
    for path in sorted({path for pattern in JUDGES for path in ROOT.glob(pattern)}):
        yield f"| `{path.relative_to(ROOT).as_posix()}` | {first_sentence(path)} |"


def page() -> str:
    parts = [
        HEAD,
        *differences(),
        "## APIs\n\n| key | API | purpose | versions | KIPs | handled by | difference |",
        "|---|---|---|---|---|---|---|",
        *apis(),
        "\n## Tests with Apache Kafka and other clients\n\n| file | what it compares |",
        "|---|---|",
        *comparisons(),
    ]
    return "\n".join(parts) + "\n"


def main() -> int:
    text = page()
    if "--check" in sys.argv[1:]:
        return int(not PAGE.exists() or PAGE.read_text(encoding="utf-8") != text)
    PAGE.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
