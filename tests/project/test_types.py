"""The package ships py.typed, so the examples of the manual and of `help` pass mypy and pyright.

Both run with their default settings, as in a user's project.
"""

import ast
import json
import re
import subprocess
import sys
import textwrap

import pytest

from tests.interop.calls import installed_for_node, needs
from tests.project.test_help import DOCSTRINGS, namespace_for
from tests.project.test_manual import PAGES, ROOT, blocks_of

SEPARATE_FILES = "teaching", "testing", "test-your-service"
"""Each block of these pages is a file. The blocks of any other page are one program."""

CONTEXT = {
    "class-cluster": "me: dict[str, str] = {}\n",
    "teaching": "from minikafka.lab import check\n",
}
"""What a page's prose, or an earlier cell of its notebook, defines."""

OTHER_FILES = {
    "ledger": "def add(order): ...",  # the reader's own module
    "sizes": "class Sizes:\n    def __init__(self, sim=None): ...",  # the teacher's own view
    "calls_in_prose": """
import minikafka as mk

sim = mk.Simulator()
sim.hardware = mk.Hardware(flush_us=10_000)
sim.cluster()
for client in sim.producer({"linger.ms": 0}), sim.consumer(), sim.admin():
    sim.cut(client, sim.leader_of("orders"))
    sim.isolate(client.host)
    client.host.pause()
    client.host.resume()
    client.host.kill()
    print(client.host.name, client.host.alive)
sim.heal("broker-1")
print(sim.trace.calls)
with mk.local_broker(trace=True) as broker:
    print(broker.trace.of("append"), broker.node)
    configs = {"cleanup.policy": "compact", "segment.ms": 1_000}
    mk.Admin(broker.address).alter_configs({("topic", "orders"): configs})
    mk.Consumer(broker.address).commit({("orders", 0): 1})
""",
}

MISTAKES = """
import minikafka as mk
sim = mk.Simulator()
sim.producer().host.kil()
sim.trace.off("append")
sim.cut(1, "broker-1")
with mk.local_broker() as broker:
    broker.address.port
"""
"""Annotations that accept everything would pass the examples too."""
WRONG_LINES = {("mistakes", line) for line in (4, 5, 6, 8)}


def programs():
    for page in "README", "ARCHITECTURE", *PAGES:
        text = PAGES.get(page) or (ROOT / f"{page}.md").read_text(encoding="utf-8")
        blocks = [each.text for each in blocks_of(page, text) if each.language == "python"]
        for number, code in enumerate(blocks if page in SEPARATE_FILES else ["".join(blocks)]):
            yield f"{page}_{number}", CONTEXT.get(page, "") + code
    for name, (module, text) in DOCSTRINGS.items():
        blocks = map(textwrap.dedent, re.findall(r"\n\n((?:    .*\n|\n)+)", f"{text}\n"))
        if module != "minikafka.rules" and (code := "".join(filter(is_python, blocks))):
            names = namespace_for(name).keys() - {"__name__", "mk"}
            imports = "".join(f"from {module} import {each}\n" for each in sorted(names))
            yield name, f"import minikafka as mk\n{imports}{code}"
    yield from OTHER_FILES.items()
    yield "mistakes", MISTAKES


def is_python(text):
    """Other indented blocks are tables, output or lists of configs."""
    try:
        return any(isinstance(node, ast.Call) for node in ast.walk(ast.parse(text)))
    except SyntaxError:
        return False


@pytest.fixture
def folder(tmp_path):
    files = {re.sub(r"\W", "_", name): code for name, code in programs() if code}
    assert {"README_0", "python_0", "testing_1", "minikafka_Simulator"} <= files.keys()
    for name, code in files.items():
        assert not re.search(r"# *(type|pyright): *ignore", code), name
        (tmp_path / f"{name}.py").write_text(code, encoding="utf-8")
    return tmp_path


def assert_only_the_mistakes(command, folder):
    done = subprocess.run(command, cwd=folder, capture_output=True, encoding="utf-8")
    found = re.findall(r"(\w+)\.py:(\d+)[:\d -]+error:", done.stdout)
    assert {(name, int(line)) for name, line in found} == WRONG_LINES, done.stdout + done.stderr


@pytest.mark.slow
def test_mypy_accepts_the_examples(folder, monkeypatch):
    monkeypatch.setenv("MYPYPATH", str(ROOT))
    options = ["--config-file=", "--follow-imports=silent"]
    options += ["--disable-error-code=import-untyped"]  # such as aiokafka
    assert_only_the_mistakes([sys.executable, "-m", "mypy", *options, "."], folder)


@pytest.mark.release
@pytest.mark.real_time
def test_pyright_accepts_the_examples(folder):
    needs("node", "npm")
    settings = {"typeCheckingMode": "standard", "extraPaths": [str(ROOT)]}
    (folder / "pyrightconfig.json").write_text(json.dumps(settings), encoding="utf-8")
    pyright = installed_for_node(ROOT / "tools/javascript") / "pyright/index.js"
    assert_only_the_mistakes(["node", pyright, "--pythonpath", sys.executable], folder)
