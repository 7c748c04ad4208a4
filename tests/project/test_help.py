"""Help where people ask for it: docstrings, the lists of configs, Tab, and the API reference."""

import ast
import builtins
import inspect
import pydoc
import re
import subprocess
import sys
import textwrap
from contextlib import suppress
from functools import cached_property
from importlib import import_module

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import configs
from pages import reference

import minikafka as mk
from minikafka import lab, viz
from minikafka.engine.broker.settings import cluster_file
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.raft.config import QuorumConfig

PUBLIC = reference.public_names()
ADDRESS = "127.0.0.1:9092"
"""The examples name this broker. The test gives them one of its own."""


def function_of(member):
    if isinstance(member, property):
        return member.fget
    return (
        member.func if isinstance(member, cached_property) else getattr(member, "__func__", member)
    )


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("minikafka")


def methods_of(owner):
    """Each public method and property, with its docstring or that of one of our base classes."""
    found = {}
    for base in filter(is_ours, owner.__mro__[::-1]):
        for name, member in vars(base).items():
            function = function_of(member)
            if not name.startswith("_") and inspect.isfunction(function) and is_ours(function):
                found[name] = function.__doc__ or found.get(name)
    return found


def own_docstring(module, name, value):
    """`dataclass` and `NamedTuple` write the signature into `__doc__`, which does not count."""
    if not callable(value):
        return reference.constant_doc(module, name)
    return None if (value.__doc__ or "").startswith(f"{name}(") else value.__doc__


def docstrings():
    for module, members in PUBLIC.items():
        for name, value in members.items():
            yield module, name, inspect.cleandoc(own_docstring(module, name, value) or "")
            for method, text in methods_of(value).items() if inspect.isclass(value) else ():
                yield module, f"{name}.{method}", inspect.cleandoc(text or "")


def example_in(text):
    """The indented block that follows the first paragraph, or ""."""
    found = re.match(r"(?:\S.*\n)+\n((?:    .*\n|\n)+)", f"{text}\n")
    return textwrap.dedent(found[1]) if found else ""


DOCSTRINGS = {f"{module}.{name}": (module, text) for module, name, text in docstrings()}
EXPORTED = [f"{module}.{name}" for module in reference.MODULES for name in PUBLIC[module]]
EXAMPLES = {
    name: code
    for name, (module, text) in DOCSTRINGS.items()
    if module != "minikafka.rules"  # tests/rules runs theirs as doctests
    and (name in EXPORTED or name.startswith("minikafka.Simulator."))
    and (code := example_in(text))
}


def namespace_for(name):
    module = import_module(DOCSTRINGS[name][0])
    names = () if module is mk else reference.exported_by(module)
    return {"__name__": "example", "mk": mk, **{each: getattr(module, each) for each in names}}


def test_every_public_name_has_a_docstring_that_says_more_than_the_name():
    def words(text):
        return set(re.findall(r"[A-Z]?[a-z]+", text.lower())) - {"a", "an", "the"}

    poor = [name for name, (_, text) in DOCSTRINGS.items() if len(words(text) - words(name)) < 2]
    assert DOCSTRINGS and not poor


def test_no_docstring_only_points_at_its_module():
    assert not [name for name, (_, text) in DOCSTRINGS.items() if "module docstring" in text]


def test_the_examples_use_only_names_that_exist():
    for name, code in EXAMPLES.items():
        nodes = [*ast.walk(ast.parse(code, name))]
        names = [node for node in nodes if isinstance(node, ast.Name)]
        known = {*namespace_for(name), *vars(builtins)}
        known |= {node.id for node in names if isinstance(node.ctx, ast.Store)}
        known |= {getattr(node, field, None) for node in nodes for field in ("name", "arg")}
        assert {node.id for node in names} <= known, name
        assert set(re.findall(r"\bmk\.(\w+)", code)) <= {*mk.__all__}, name


@pytest.fixture(scope="module")
def address():
    with mk.local_broker() as broker:
        with mk.Producer(broker.address) as producer:
            producer.send("orders", b"tea")
        yield broker.address


@pytest.mark.real_time
@pytest.mark.parametrize("name", EXAMPLES)
def test_an_example_runs_and_has_the_results_in_its_comments(name, address, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    code, namespace = EXAMPLES[name].replace(ADDRESS, address), namespace_for(name)
    for node in ast.parse(code).body:
        if not isinstance(node, ast.Expr):
            exec(compile(ast.Module([node], []), name, "exec"), namespace)
            continue
        result = eval(compile(ast.Expression(node.value), name, "eval"), namespace)
        comment = code.split("\n")[node.end_lineno - 1].partition("  # ")[2]
        with suppress(SyntaxError, ValueError):  # the comment is prose
            assert result == ast.literal_eval(comment)


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("name", "address"), [("local_broker", "broker.address"), ("lab.real_brokers", "address")]
)
@pytest.mark.parametrize("ending", ["stack.close()", ""])
def test_the_help_shows_how_to_keep_a_broker_for_several_cells(name, address, ending):
    _, text = DOCSTRINGS[f"minikafka.{name}"]
    cells = [
        "import minikafka as mk; from minikafka.lab import real_brokers",
        example_in(text[text.index("several cells") :]),
        f"with mk.Producer({address}) as shop: print(shop.send('orders', b'tea').result().offset)",
        ending,
    ]
    command = [sys.executable, "-c", "\n".join(cells)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (done.stdout, done.stderr, done.returncode) == ("0\n", "", 0)


SIM = mk.Simulator()
CONFIGURED = {
    "mk.Producer": [ProducerConfig],
    "mk.Consumer": [ConsumerConfig],
    "mk.Admin": [AdminConfig],
    "mk.local_broker": [BrokerConfig],
    "sim.producer": [ProducerConfig],
    "sim.consumer": [ConsumerConfig],
    "sim.admin": [AdminConfig],
    "sim.broker": [BrokerConfig],
    "sim.cluster": [BrokerConfig, QuorumConfig],
}


def help_of(value):
    return pydoc.plain(pydoc.render_doc(value))


def entries_in(text, keys):
    """The configs that a text lists with their default and their meaning."""
    flat = "".join(text.replace("|", " ").split())
    entries = {key.snake: f"{key.snake}={key.default!r}{key.meaning}" for key in keys}
    return {name for name, entry in entries.items() if "".join(entry.split()) in flat}


def assert_lists_configs(name, text):
    keys = [key for config in CONFIGURED[name] for key in config.TABLE]
    assert len(entries_in(text, keys)) == (3 if "admin" in name.lower() else 12)
    rest = "".join(map(help_of, re.findall(r'configs: help\("(.*)"\)', text)))
    assert entries_in(rest, keys) == {key.snake for key in keys}


@pytest.mark.parametrize("name", CONFIGURED)
def test_help_lists_the_main_configs_and_says_how_to_get_all(name):
    assert_lists_configs(name, help_of(eval(name, {"mk": mk, "sim": SIM})))


@pytest.mark.parametrize("name", CONFIGURED)
def test_a_signature_has_the_configs_that_work_or_a_brokers_main_ones(name):
    parameters = inspect.signature(eval(name, {"mk": mk, "sim": SIM})).parameters
    keys = [key for config in CONFIGURED[name] for key in config.TABLE if key.has_effect]
    keys = [key for key in keys if key.snake not in ("bootstrap_servers", "node_id")]
    offered = [key for key in keys if key.snake in parameters]
    assert len(offered) == (12 if BrokerConfig in CONFIGURED[name] else len(keys))
    assert all(parameters[key.snake].default == key.default for key in offered)
    assert [*parameters][-1] == "configs" and "ssl_keystore_password" not in parameters


@pytest.mark.parametrize("kind", ["Producer", "Consumer", "Admin"])
def test_the_simulator_offers_the_keywords_of_a_clients_class(kind):
    of_class = inspect.signature(getattr(mk, kind)).parameters
    of_method = inspect.signature(getattr(SIM, kind.lower())).parameters
    assert of_class.keys() - of_method.keys() <= {"bootstrap_servers", "world", "rules"}


@pytest.mark.parametrize(
    ("owner", "entry"),
    [(mk.NewTopic, "'local.retention.ms': -2"), (SIM.broker, "log_preallocate=False")],
)
def test_help_spells_a_config_as_it_is_passed_and_says_if_it_has_no_effect(owner, entry):
    text = help_of(re.search(r'help\("(.*)"\)', owner.__doc__)[1])
    assert re.search(rf"{entry}\n.* has no effect", text)


def test_a_subpackage_that_is_not_imported_yet_gets_a_hint(monkeypatch):
    monkeypatch.delitem(sys.modules, "minikafka.lab")
    with pytest.raises(AttributeError, match="from minikafka import lab"):
        mk.__getattr__("lab")


def objects_by_usual_names():
    async def idle(app):
        pass

    sim = mk.Simulator()
    return {
        "sim": sim,
        r"leader|machine|host|server|brokers\[\w\]": sim.broker(),
        "producer|shop": sim.producer(),
        "consumer|billing": sim.consumer(),
        r"admin|admin\(\)": sim.admin(),
        "process|program|a": sim.process(idle),
        r"sim\.network": sim.network,
    }


def test_nothing_hides_names_from_tab():
    for owner in objects_by_usual_names().values():
        assert dir(owner) == sorted(object.__dir__(owner))


@pytest.mark.parametrize("module", [mk, lab])
def test_help_opens_with_one_screen(module):
    assert len(module.__doc__.splitlines()) <= 30


def test_the_help_of_lab_names_all_that_it_offers():
    assert {*lab.__all__} <= {*re.findall(r"\w+", lab.__doc__)}


@pytest.mark.parametrize("module", [mk, viz, lab])
def test_dir_has_the_names_that_load_on_first_use(module):
    assert {*module.__all__} <= {*dir(module)}


ASK_IPYTHON = """
from IPython.core.completer import provisionalcompleter
from IPython.core.interactiveshell import InteractiveShell

shell = InteractiveShell.instance()
shell.run_cell("import minikafka as mk; from minikafka import lab, viz; sim = mk.Simulator()")
for shell.Completer.use_jedi in True, False:
    for name in "mk", "lab", "viz":
        with provisionalcompleter():
            found = shell.Completer.completions(f"{name}.", len(name) + 1)
            offered = {each.text.rpartition(".")[2] for each in found}
        assert {*shell.user_ns[name].__all__} <= offered, (name, offered)
shell.Completer.use_jedi = True
calls = {
    "sim.producer(": "linger_ms=",
    "sim.consumer(": "group_id=",
    "sim.cluster(": "min_insync_replicas=",
    "mk.Producer('a', ": "linger_ms=",
}
own_cell = "import minikafka as mk; sim = mk.Simulator(seed=7); "
for before in "", own_cell, "def story(sim: mk.Simulator):\\n    ":
    for call, config in calls.items():
        typed = before + call + config[:4]
        with provisionalcompleter():
            found = shell.Completer.completions(typed, len(typed))
            assert config in [each.text for each in found], typed
for name in %r:
    print("\\0", shell.object_inspect_text(name))
"""


@pytest.mark.release
def test_ipython_completes_the_names_and_shows_the_configs(tmp_path, monkeypatch):
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path))
    monkeypatch.setenv("PYTHONUTF8", "1")
    command = [sys.executable, "-c", ASK_IPYTHON % [*CONFIGURED]]
    output = subprocess.check_output(command, encoding="utf-8")
    for name, text in zip(CONFIGURED, output.split("\0")[1:], strict=True):
        assert_lists_configs(name, text)


@pytest.mark.slow
def test_it_works_without_docstrings():
    code = """
import minikafka as mk, minikafka.connect, minikafka.streams, minikafka.testing, minikafka.tiny
[getattr(mk, name) for name in mk.__all__]
sim = mk.Simulator()
sim.cluster()
sim.producer().send("orders", b"tea").result()
"""
    subprocess.run([sys.executable, "-OO", "-B", "-c", code], check=True)


def test_the_reference_has_one_heading_for_each_name_and_link():
    text = reference.api()
    headings = re.findall(r"^### (.*)", text, re.MULTILINE)
    assert len(headings) == len(set(headings))
    assert {"KStream", "Worker", "run_broker", "tiny.Producer", "high_watermark"} <= {*headings}
    anchors = {each.replace(" ", "-") for each in headings}
    assert set(re.findall(r"\]\(#(.*?)\)", text)) == anchors
    assert " at 0x" not in text


def test_a_signature_in_the_reference_has_no_unexplained_parameter_of_the_machinery():
    machinery = "world|runner|builder|is_rekeyed|want_old|is_built_in|make|get_count|plugins"
    sections = dict(re.findall(r"(?ms)^### (.*?)\n(.*?)(?=^##|^<h4|\Z)", reference.api()))
    assert sections.keys() >= reference.HANDED_OUT and "world=None" in sections["Producer"]
    for name, text in sections.items():
        signature, _, prose = text.partition("```python\n")[2].partition("```")
        for parameter in re.findall(rf"\b({machinery})[=,)]", signature):
            assert re.search(rf"`{parameter}`|{parameter} = ", prose), (
                f"{name} does not explain {parameter}"
            )


def test_the_reference_links_to_a_list_wherever_help_lists_configs():
    listing = {
        name.removeprefix(f"{module}.")
        for name, (module, text) in DOCSTRINGS.items()
        if reference.CONFIGS_HEADING in text
    }
    assert listing == {name for names in reference.CONFIGS.values() for name in names}


def test_the_page_of_configs_is_fresh():
    assert configs.PAGE.read_text(encoding="utf-8") == configs.page(), "run `make configs`"


def test_the_page_of_configs_has_every_config_with_its_default():
    page, classes = configs.page(), [configs.Config]
    for each in classes:
        classes += [it for it in each.__subclasses__() if it.__module__.startswith("minikafka")]
    assert not [key.name for each in classes for key in each.TABLE if f"`{key.name}`" not in page]
    assert not [name for name in cluster_file.USED if f"**`{name}`**" not in page]
    assert "**`linger.ms`** = `5`" in page and "**`retention.ms`** = `604800000`" in page
