"""Imports point one way. Those for type checkers and those inside functions count too."""

import ast
import re
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "minikafka"

LAYERS = """
    rules record support wire . wire/connection.py tiny
    engine/disk engine engine/log engine/raft engine/metadata engine/security
    engine/replica engine/controller engine/coordinator engine/group engine/transaction
    engine/runtime engine/client engine/producer engine/consumer engine/admin engine/watch
    engine/program.py streams connect connect/connectors engine/broker/settings
    engine/broker/storage engine/broker engine/broker/apis simulator engine/launch tiny/__main__.py
    __init__.py testing pytest_plugin.py viz lab/experiments lab/museum.py lab/course lab
    cli/web cli __main__.py
""".split()  # noqa: SIM905
"""The map in ARCHITECTURE.md. The dot stands for the other files at the top, such as node.py."""

LARGEST_CIRCLE = 3

BY_NAME = {
    "viz/__init__.py": "the widgets",
    "wire/messages/__init__.py": "the messages",
    "engine/broker/broker.py": "the handlers in apis/",
    "connect/plugins.py": "the connectors",
    "cli/main.py": "the commands",
    "lab/course/build_kafka/lessons.py": "the stories",
    "lab/course/build_kafka/diagnosis.py": "the file of tiny/ that has a function",
    "lab/course/helpers/optional_packages.py": "another package",
    "simulator/simulator.py": "the overview that a notebook shows",
    "simulator/programs/aio/environment.py": "other packages",
    "simulator/programs/scripts/clients.py": "other packages",
    "simulator/programs/scripts/modules.py": "the package around a fake module",
    "record/compression.py": "other packages",
}
"""The files that import modules by name, and what they load. The layers and circles leave these
imports out, although a handler, a message or a command imports the file that loads it."""

SHARED_BY_VIEWS = "kit", "views.view", "views.replica_logs"
BESIDES = {
    "views.batching": ["workload"],
    "views.fetching": ["workload"],
    "views.groups": ["views.offsets"],
    "views.overview": ["views.offsets", "notebook", "__init__"],
}
"""The other parts of viz/ that a view imports. A new view needs none."""


def name_of(path):
    parts = path.relative_to(PACKAGE.parent).with_suffix("").parts
    return ".".join(parts).removesuffix(".__init__")


FILES = {name_of(path): path for path in sorted(PACKAGE.rglob("*.py"))}


def imported_by(path):
    """The modules of the package that a file names in any import statement."""
    found = set()
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, f"{path} has a relative import"
            names = [f"{node.module}.{alias.name}" for alias in node.names]
            found |= {name if name in FILES else node.module for name in names}
    return {name for name in found if name.partition(".")[0] == "minikafka"}


@pytest.fixture(scope="module")
def imports():
    return {name: imported_by(path) for name, path in FILES.items()}


def layer_of(name):
    path = FILES[name].relative_to(PACKAGE)
    places = (each.as_posix() for each in (path, *path.parents))
    return LAYERS.index(next(each for each in places if each in LAYERS))


@pytest.mark.slow
def test_a_folder_imports_only_the_folders_before_it(imports):
    upwards = [
        f"{name} imports {other}"
        for name, others in imports.items()
        for other in sorted(others)
        if layer_of(other) > layer_of(name)
    ]
    assert not upwards, "\n".join(upwards)


@pytest.mark.slow
def test_no_view_needs_an_instrument_or_a_comparison(imports):
    reached = {name for name in imports if name.startswith("minikafka.viz.views.")}
    while new := {other for name in reached for other in imports[name]} - reached:
        reached |= new
    assert not [name for name in reached if re.match(r".*viz\.(instruments|comparisons)", name)]


@pytest.mark.slow
def test_a_view_takes_shared_code_only_from_the_kit(imports):
    def part_of(name):
        """Such as "kit" or "views.groups", or None outside viz/."""
        found = re.match(r"minikafka\.viz\b\.?((?:views\.)?\w*)", name)
        return found and (found[1] or "__init__")

    found = {
        (view, part)
        for name, others in imports.items()
        if (view := part_of(name)) and view.startswith("views.") and view != "views.view"
        for part in map(part_of, others)
        if part not in (None, view, *SHARED_BY_VIEWS)
    }
    assert found == {(view, part) for view, parts in BESIDES.items() for part in parts}


def test_only_the_listed_files_import_by_name():
    found = {
        path.relative_to(PACKAGE).as_posix()
        for path in FILES.values()
        if re.search(r"\b(import_module|__import__)\b", path.read_text(encoding="utf-8"))
    }
    assert found == BY_NAME.keys()


@pytest.mark.slow
def test_no_circle_has_more_than_three_files(imports):
    reached = {}
    for name in imports:
        seen, waiting = set(), [name]
        while waiting:
            new = imports[waiting.pop()] - seen
            seen |= new
            waiting += new
        reached[name] = seen
    circles = {" ".join(sorted(o for o in reached[name] if name in reached[o])) for name in imports}
    large = sorted(each for each in circles if len(each.split()) > LARGEST_CIRCLE)
    assert not large, "\n".join(large)
