"""With only the core installed, whatever needs an extra names the `pip install` that brings it."""

import os
import re
import socket
import subprocess
import sys
import venv
from importlib.metadata import distribution
from pathlib import Path

import pytest

from minikafka import viz

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
CORE = (
    *("fastcrc", "cramjam", "click", "lazy-loader", "psutil", "rich", "webencodings"),
    *("markdown-it-py", "mdurl", "packaging", "pygments"),
)
"""The dependencies, and theirs."""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Runs the Python of a new environment that has links to the core's packages, and no others."""
    if sys.platform == "win32":
        pytest.skip("needs symbolic links")
    folder = tmp_path_factory.mktemp("core")
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/*/site-packages")
    (packages / "minikafka").symlink_to(ROOT / "minikafka")
    for each in map(distribution, CORE):
        for name in {path.parts[0] for path in each.files} - {"..", "__pycache__"}:
            (packages / name).symlink_to(each.locate_file(name))
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}

    def run(*arguments):
        command = [folder / "bin/python", *arguments]
        return subprocess.run(
            command, cwd=folder, env=environment, capture_output=True, text=True, timeout=300
        )

    return run


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("command", "extra"),
    [
        ("lab", "lab"),
        ("rehearse snapshot.json --open broker-1", "lab"),
        ("rest -b SERVER --listen 127.0.0.1:0", "rest"),
        ("watch -b SERVER --listen 127.0.0.1:0", "rest"),
        ("connect -b SERVER --listen 127.0.0.1:0", "connect"),
        ("broker --listen 127.0.0.1:0 --metrics 127.0.0.1:0 --data data", "metrics"),
        ("cluster --metrics-port 29404 --data cluster", "metrics"),
    ],
)
def test_a_command_names_its_extra_in_one_line(run, command, extra):
    with socket.create_server(("127.0.0.1", 0)) as server:  # no command should get as far as this
        words = command.replace("SERVER", f"127.0.0.1:{server.getsockname()[1]}").split()
        done = run("-m", "minikafka", *words)
    assert done.returncode == 1
    assert re.fullmatch(rf'minikafka: .*pip install "\.\[{extra}\]".*\n', done.stderr)


PRELUDE = """
import minikafka as mk
from minikafka import connect, lab, testing, viz

async def main(bootstrap_servers): ...

def shop(sim, acks=1):
    sim.broker()
    sim.producer(acks=acks).send("orders", b"tea")
    sim.run(100)

def simulate(program):
    sim = mk.Simulator()
    sim.broker()
    sim.process(program)
    sim.run(100)
"""
CALLS = {
    **{f"viz.{name}": "lab" for name in viz.__all__ if name != "picture"},
    "from minikafka.viz import Theatre": "lab",
    "import minikafka.viz.render.plots": "lab",
    "lab.LiveChart(print)": "lab",
    "lab.fault_buttons(mk.Simulator())": "lab",
    "from minikafka.viz.render import theme; theme.plotly_template()": "lab",
    "lab.Progress()": "lab",
    "lab.predict('01.a', 'Which?')": "lab",
    "lab.reveal('01.a', 1)": "lab",
    "lab.check('15.2', main)": "lab",
    "lab.search(shop, workers=2)": "lab",
    "lab.sweep(shop, {'acks': [1]}, seeds=1).figure()": "lab",
    "simulate(mk.asyncio_program(main))": "lab",
    "mk.script('consumer.py')": "lab",
    "lab.search(lambda sim: (shop(sim), sim.process(mk.asyncio_program(main)), sim.run(9)))": "lab",
    "testing.run_broker(tls=True).__enter__()": "tls",
}


def test_a_public_name_names_its_extra(run):
    program = f"""{PRELUDE}
for call in {[*CALLS]}:
    try:
        exec(call)
        print("no error")
    except ImportError as error:
        print(error)
"""
    done = run("-c", program)
    assert done.returncode == 0, done.stderr
    for (call, extra), line in zip(CALLS.items(), done.stdout.splitlines(), strict=True):
        assert re.fullmatch(rf'.* needs? [\w-]+: run pip install "\.\[{extra}\]" .*', line), call


@pytest.mark.parametrize(
    ("extra", "config"),
    [
        (
            "connect",
            {"connector.class": "SqlSink", "connection.url": "jdbc:sqlite:a.db", "topics": "t"},
        ),
        (
            "postgres",
            {"connector.class": "PostgresSource", "topic.prefix": "shop"}
            | {f"database.{name}": "shop" for name in ("user", "dbname")}
            | {"database.hostname": "127.0.0.1"},
        ),
    ],
)
def test_a_connector_names_its_extra_in_its_status(run, extra, config):
    program = f"""{PRELUDE}
sim, worker = mk.Simulator(), connect.Worker({{"a": {config}}})
sim.broker()
sim.process(worker)
sim.run(10_000)
print(worker.connectors.status("a")["tasks"][0]["trace"])
"""
    done = run("-c", program)
    assert f'pip install ".[{extra}]"' in done.stdout, done.stderr


def test_everything_else_loads_and_has_help(run):
    program = """
import pydoc
from importlib import import_module

for name in "", ".viz", ".lab", ".streams", ".connect", ".testing", ".tiny", ".rules":
    module = import_module(f"minikafka{name}")
    pydoc.render_doc(module)
    if name != ".viz":
        exec(f"from minikafka{name} import *")
"""
    done = run("-c", program)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(("package", "version"), [("ipywidgets", "7.7.1"), ("traitlets", "5.7.1")])
def test_with_an_old_package_a_simulator_prints_its_line_and_a_view_says_why(package, version):
    program = f"""{PRELUDE}
import pydoc
import {package}

{package}.__version__ = "{version}"
shop(sim := mk.Simulator())
assert sim._repr_mimebundle_() == {{"text/plain": repr(sim)}}
pydoc.render_doc(viz)
print("all but the view works")
viz.Offsets
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stdout == "all but the view works\n", done.stderr
    assert f'with {package} {version}: run pip install "{package}>=' in done.stderr
