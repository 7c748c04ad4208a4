"""Workers and the replay check run the code that the user sees, or they do not run."""

import asyncio
import importlib
import io
import json
import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from unittest import mock

import pytest

import minikafka as mk
from minikafka.lab import search, sweep
from minikafka.lab.experiments.worker_check import Differs, fingerprints, guarded

SERVICE = """
import abc, dataclasses, enum, functools, logging, re, typing
import the_driver

COUNT, WORDS, LIMITS = 1, {"a", "b", "c"}, {"cents": [1, 2]}
log, NAME = logging.getLogger("billing"), re.compile("[a-z]+")

class Kind(enum.Enum):
    TEA = 1

class Pair(typing.NamedTuple):
    left: int

@dataclasses.dataclass
class Settings(abc.ABC):
    extra: int = 0
    names: list = dataclasses.field(default_factory=list)

    @property
    def more(self):
        return self.extra

    @staticmethod
    def less():
        return 0

class Session:  # as in requests
    def __getstate__(self):
        return {}

    def post(self): ...

settings, session = Settings(), Session()

def save(value):
    the_driver.write(value)

def count():
    return COUNT + settings.more + Settings.less() + the_driver.EXTRA
"""
DRIVER = """
EXTRA = 0

class Client:
    def write(self, value):
        with open({path!r}, "a") as database:
            database.write(value)

client = Client()

def write(value):
    client.write(value)
"""
STAYS = "The runs stay in this process"


@pytest.fixture
def service(tmp_path, monkeypatch):
    """A module of the user's own. It writes to the file `real` through an installed package."""
    (packages := tmp_path / "site-packages").mkdir()
    (packages / "the_driver.py").write_text(DRIVER.format(path=str(tmp_path / "real")))
    (tmp_path / "the_service.py").write_text(SERVICE)
    monkeypatch.syspath_prepend(packages)
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("the_service")
    for name in "the_service", "the_driver":
        sys.modules.pop(name, None)


def shop(sim, acks=1):
    async def main(_):  # it imports in a program, whose errors do not end the story
        importlib.import_module("the_service").save("x")
        await asyncio.sleep(0)

    sim.broker()
    sim.process(mk.asyncio_program(main))
    sim.run(10)
    import the_service

    till = sim.producer(acks=acks)
    for _ in range(the_service.count()):
        till.send("orders", b"tea").result()
    sim.run(100)


def sent(workers):
    return [row["sent"] for row in sweep(shop, {"acks": [1]}, seeds=2, workers=workers)]


def edit(service):
    with open(service.__file__, "w") as file:
        file.write(SERVICE.replace("return COUNT", "return 5 + COUNT"))


@pytest.mark.slow
def test_an_unchanged_module_runs_in_other_processes(service, caplog):
    assert sent(2) == [1, 1] and STAYS not in caplog.text
    assert search(shop, seeds=1).doubt == ""


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "count", "name"),
    [
        (lambda it: setattr(it, "COUNT", 3), 3, "the_service.COUNT"),
        (lambda it: setattr(it.the_driver, "EXTRA", 2), 3, "the_driver.EXTRA"),
        (edit, 1, "the_service.count"),
    ],
)
def test_workers_agree_after_a_change(service, caplog, change, count, name):
    change(service)
    assert sent(1) == sent(2) == [count, count]
    assert f"{STAYS}: {name} " in caplog.text


@pytest.mark.release
@pytest.mark.slow
def test_a_search_agrees_and_blames_no_set_after_a_change(service):
    service.COUNT = 3
    found = search(shop, seeds=2, workers=1)
    assert repr(search(shop, seeds=2, workers=2)) == repr(found)
    assert found.doubt.startswith("It was not checked") and "the_service.COUNT" in found.doubt


@pytest.mark.release
def test_an_executor_that_has_the_old_module_is_not_used(service, caplog):
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        assert sent(pool) == [1, 1] and STAYS not in caplog.text
        service.COUNT = 3
        assert sent(pool) == [3, 3] and STAYS in caplog.text


@pytest.mark.sample(where=lambda target: target == "the_driver.write", every=3)
@pytest.mark.slow
@pytest.mark.parametrize("how", ["patch", "mock", "function"])
@pytest.mark.parametrize("target", ["the_service.save", "the_driver.write"])
def test_the_real_function_is_never_called(service, tmp_path, monkeypatch, caplog, how, target):
    patch = mock.patch(target)
    if how == "patch":
        patch.start()
    else:
        monkeypatch.setattr(target, mock.Mock() if how == "mock" else lambda value: None)
    try:
        assert repr(search(shop, seeds=2, workers=1)) == repr(search(shop, seeds=2, workers=2))
        assert sent(2) == [1, 1]
    finally:
        patch.stop()
    assert not (tmp_path / "real").exists() and f"{STAYS}: {target} " in caplog.text


@pytest.mark.parametrize(
    ("target", "substitute"),
    [
        ("the_driver.write", [].append),
        ("the_driver.write", mock.create_autospec(lambda value: None)),
        ("the_driver.Client.write", lambda *_: None),
        ("the_driver.client.write", mock.Mock()),
        ("json.dump", lambda *_: None),
    ],
)
@pytest.mark.slow
def test_a_substitute_in_a_library_is_found(service, monkeypatch, target, substitute):
    monkeypatch.setattr(target, substitute)
    with pytest.raises(Differs, match=".".join(target.split(".")[:2])):
        fingerprints(())


@pytest.mark.slow
def test_a_part_of_python_is_not_the_users_own(service):
    service.the_driver.Str = pytest.importorskip("xxlimited").Str  # not in stdlib_module_names
    assert fingerprints(())["the_driver"]["EXTRA"] == "0"


@pytest.mark.slow
def test_a_folder_may_have_packages_in_its_name(tmp_path, monkeypatch):
    (folder := tmp_path / "my-packages").mkdir()
    (folder / "the_shop.py").write_text("commits_first = False")
    monkeypatch.syspath_prepend(folder)
    importlib.import_module("the_shop")
    try:
        assert "commits_first" in fingerprints(())["the_shop"]
    finally:
        del sys.modules["the_shop"]


@pytest.mark.parametrize(("name", "fake"), [("Client", io.StringIO), ("write", json.dumps)])
@pytest.mark.slow
def test_a_fake_from_another_library_is_found(service, name, fake):
    setattr(service.the_driver, name, fake)  # as in `redis.Redis = fakeredis.FakeRedis`
    expected = {"the_driver": fingerprints(())["the_driver"]}
    del sys.modules["the_driver"]
    with pytest.raises(Differs, match=f"the_driver.{name}"), guarded(expected):
        importlib.import_module("the_driver")


@pytest.mark.slow
def test_a_patched_dict_is_found():
    with mock.patch.dict({"host": "real"}, host="fake"), pytest.raises(Differs, match="dict"):
        fingerprints(())
    fingerprints(())


@pytest.mark.slow
def test_any_active_patch_is_found():
    with mock.patch.object(json, "_default_encoder", None), pytest.raises(Differs, match="json"):
        fingerprints(())
    fingerprints(())


@pytest.mark.sample(where=lambda change: change.startswith(("WORDS", "settings", "count")), every=2)
@pytest.mark.parametrize(
    "change",
    [
        "WORDS.add('d')",
        "LIMITS['cents'].pop()",
        "settings.extra = 1",
        "Settings.less = staticmethod(lambda: 1)",
        "Settings.more = property(lambda self: 1)",
        "count.__defaults__ = (1,)",
        "NEW = 1",
        "session.post = lambda: None",
        "for _ in range(50): COUNT = frozenset({(1, COUNT), (2, COUNT)})",
        "del COUNT",
        "import sqlite3; COUNT = sqlite3.connect(':memory:'); COUNT.close()",
    ],
)
@pytest.mark.slow
def test_a_change_deep_in_a_module_is_found(service, change):
    exec(change, vars(service))
    expected = {"the_service": fingerprints(())["the_service"]}
    del sys.modules["the_service"]
    with pytest.raises(Differs, match="the_service"), guarded(expected):
        importlib.import_module("the_service")


@pytest.mark.slow
def test_a_worker_compares_libraries_once_and_own_modules_before_each_run(service):
    everything = fingerprints(())
    expected, compared = {name: everything[name] for name in ("the_service", "pytest")}, set()
    with guarded(expected, compared):
        service.NEW = 1
    assert compared == {"pytest"}
    with pytest.raises(Differs, match=r"the_service\.NEW"), guarded(expected, compared):
        pass
