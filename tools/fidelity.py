"""FIDELITY.md: how minikafka differs from Apache Kafka, and which tests compare the two.

    python tools/fidelity.py            writes FIDELITY.md
    python tools/fidelity.py --check    exit code 1 if FIDELITY.md is out of date

The differences are the source lines that begin with `Not done:`. The tests are those that run
Apache Kafka, its tools or third-party clients.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from minikafka.broker.api_table import APIS

ROOT = Path(__file__).parent.parent
MESSAGES = ROOT / "minikafka/wire/messages"
PAGE = ROOT / "FIDELITY.md"
FOLDERS = {
    "producer": "Producer",
    "consumer": "Consumer",
    "client": "All clients",
    "record": "Records",
    "wire": "Protocol",
    "broker": "Broker",
    "group": "Groups",
    "log": "Log",
    "replica": "Replication",
    "quorum": "Quorum and controller",
    "runtime": "Runtime",
    "admin": "Admin",
    "streams": "Streams",
    "connect": "Connect",
    "web": "HTTP servers",
    "": "Other modules",
}
JUDGES = ("tests/interop/test_*.py", "tests/*/test_*against_apache_kafka.py")
TITLE = re.compile(r"(\w+) \((\d+)\): (.*)\n")
NOT_DONE = re.compile(
    r"(Not done|Differs): (.*?)(?=\s(?:Not done|Differs): |\n\s*\n|\Z)", re.DOTALL
)

HEAD = """# Differences from Apache Kafka

`make fidelity` writes this page from the code. Whatever is not listed here is meant to work as in
Apache Kafka 4.3.

## What is missing or simpler

| part | file | difference |
|---|---|---|
"""


def modules(folder: str) -> Iterator[Path]:
    base = ROOT / "minikafka" / folder
    for path in sorted(base.glob("**/*.py") if folder else base.glob("*.py")):
        if path.name not in ("__main__.py", "__init__.py"):
            yield path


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
        int(path.name[1:3]): path for path in sorted((ROOT / "minikafka/broker/apis").glob("k*.py"))
    }
    declared = {}
    for path in MESSAGES.glob("*.py"):
        title = TITLE.match(docstring(path))
        if title:
            declared[int(title[2])] = path, title[1], title[3]
    for key, (path, name, what) in sorted(declared.items()):
        text = docstring(path)
        api = APIS.get(key)
        handled = "not supported"
        if api is not None:
            handled = f"`{api.on_broker}`" if api.on_broker else "controllers"
        versions = re.search(r"Versions? (\S+)\.", text)
        assert versions is not None, f"{path} does not say which versions it has"
        if key in handlers:
            handled = f"`{handlers[key].relative_to(ROOT / 'minikafka').as_posix()}`"
            text += "\n\n" + docstring(handlers[key])
        kips = sorted(set(re.findall(r"KIP-(\d+)", text)), key=int)
        cells = [str(key), name, what.rstrip("."), versions[1], handled, ", ".join(kips)]
        yield f"| {' | '.join(cells)} | {gaps(text)} |"


def first_sentence(path: Path) -> str:
    text = docstring(path).split("\n\n")[0]
    return re.split(r"(?<=[.:])\s", " ".join(text.split()), maxsplit=1)[0].rstrip(".:")


def differences() -> Iterator[str]:
    """A table row for each file that leaves something out."""
    for folder, part in FOLDERS.items():
        for path in modules(folder):
            text = docstring(path)
            missing = gaps(text)
            if missing and not TITLE.match(text) and path.parent.name != "apis":
                name = path.relative_to(ROOT / "minikafka").as_posix()
                yield f"| {part} | `{name}` | {missing} |"


def one_line(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|").rstrip(".")


def comparisons() -> Iterator[str]:
    """A table row for each test file that uses Apache Kafka or other clients."""
    for path in sorted({path for pattern in JUDGES for path in ROOT.glob(pattern)}):
        yield f"| `{path.relative_to(ROOT).as_posix()}` | {first_sentence(path)} |"


def page() -> str:
    parts = [
        HEAD + "\n".join(differences()),
        "\n## APIs\n\n| key | API | purpose | versions | handled by | KIPs | difference |",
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
