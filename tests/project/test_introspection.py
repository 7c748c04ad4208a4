"""Mocks, and decorators that read signatures or annotations, work with the whole public API."""

import inspect
import typing
from dataclasses import asdict
from types import SimpleNamespace
from unittest import mock

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from pages import reference

import minikafka as mk
from minikafka import connect, streams
from tests.project.test_help import function_of, is_ours


def public_api():
    """Each public class and function, and each public member of such a class, by name."""
    modules = reference.public_names()
    modules["minikafka"] |= {each.__name__: each for each in reference.SIMULATED}
    for module, members in modules.items():
        for name, value in members.items():
            path = f"{module}.{name}".removeprefix("minikafka.")
            yield path, value
            for each in dir(value) if inspect.isclass(value) else ():
                member = inspect.getattr_static(value, each, None)
                is_public = each == "__init__" or not each.startswith("_")
                if is_public and is_ours(function_of(member)):
                    yield f"{path}.{each}", member


API = dict(public_api())

# --- patching ---------------------------------------------------------------------------------


def test_a_property_with_a_setter_has_the_deleter_that_undoes_a_patch():
    settable = {name: it for name, it in API.items() if isinstance(it, property) and it.fset}
    assert settable and [name for name, it in settable.items() if not it.fdel] == []


@pytest.mark.parametrize("kind", [mk.Hardware, SimpleNamespace])
def test_patched_hardware_reaches_only_the_machines_of_that_time(kind):
    sim = mk.Simulator(hardware=mk.Hardware(flush_us=77))
    with mock.patch.object(sim, "hardware", kind(**asdict(mk.Hardware(flush_us=9_000)))):
        slow = sim.broker()
    assert (slow.hardware.flush_us, sim.cluster(1, name="west")[0].hardware.flush_us) == (9_000, 77)


@pytest.mark.parametrize("wrong", [mk.Hardware, mk.Link(), "slow", 0])
def test_other_values_are_no_hardware(wrong):
    with pytest.raises(TypeError, match="must be a Hardware"):
        mk.Simulator().hardware = wrong


# --- signatures -------------------------------------------------------------------------------


def with_defaults(function, /, *arguments, **keywords):
    """Call a function as a decorator does that logs or caches its calls."""
    call = inspect.signature(function).bind(*arguments, **keywords)
    call.apply_defaults()
    return function(*call.args, **call.kwargs)


def plainly(function, /, *arguments, **keywords):
    return function(*arguments, **keywords)


def started(**configs):
    sim = mk.Simulator()
    sim.cluster(brokers=1, **configs)
    return sim


def config_of_local_broker(call):
    with call(mk.local_broker, log_retention_minutes=5) as broker:
        return broker.node.config


def config_of_streams(call):
    builder = streams.StreamsBuilder()
    builder.stream("orders").to("copies")
    return call(builder.program, "shop", processing_guarantee="exactly_once_v2").config


SERVERS = {"bootstrap.servers": "broker-1:9092", "client.id": "till"}
CALLS = {
    "Producer.__init__": lambda call: call(mk.Producer, SERVERS, world=started(), acks=1).config,
    "Consumer.__init__": lambda call: call(mk.Consumer, SERVERS, world=started()).config,
    "Admin.__init__": lambda call: call(mk.Admin, SERVERS, world=started()).config,
    "Simulator.producer": lambda call: call(started().producer, {"linger.ms": 9}, acks=1).config,
    "Simulator.consumer": lambda call: call(started().consumer).config,
    "Simulator.admin": lambda call: call(started().admin).config,
    "Simulator.broker": lambda call: call(mk.Simulator().broker).node.config,
    "Simulator.cluster": lambda call: call(mk.Simulator().cluster, 1)[0].node.config,
    "Simulator.add_broker": lambda call: call(started(num_partitions=4).add_broker).node.config,
    "streams.StreamsBuilder.program": config_of_streams,
    "connect.Worker.__init__": lambda call: vars(call(connect.Worker).settings),
}


def test_each_signature_with_added_configs_has_a_test():
    added = {name for name, it in API.items() if "__signature__" in getattr(it, "__dict__", ())}
    assert added == {*CALLS, "local_broker"}


@pytest.mark.parametrize(
    "result",
    [*CALLS.values(), pytest.param(config_of_local_broker, marks=pytest.mark.real_time)],
    ids=[*CALLS, "local_broker"],
)
def test_applied_defaults_change_nothing(result):
    assert result(with_defaults) == result(plainly)


def test_a_default_that_the_caller_has_given_still_counts():
    with pytest.raises(mk.ConfigError, match=r"enable\.idempotence = true"):
        with_defaults(started().producer, acks=1, enable_idempotence=True)


def test_a_decorator_can_read_and_change_an_applied_default():
    call = inspect.signature(started().producer).bind_partial()
    call.apply_defaults()
    assert call.arguments["linger_ms"] == 5
    call.arguments["linger_ms"] = 20
    call.apply_defaults()
    assert call.kwargs == {"cluster": None, "linger_ms": 20}


# --- annotations ------------------------------------------------------------------------------

UNRESOLVED = {
    # These name a class that is slow to import, or needs an extra.
    *("Simulator.listen", "RealFiles.in_background", "lab.Rows.figure"),
    *("lab.ask", "lab.predict", "lab.reveal", "lab.Finding.theatre"),
    # These name a class whose module imports theirs.
    *(f"SimulatedBroker{name}" for name in ("", ".ask")),
}


def test_the_annotations_can_be_evaluated():
    functions = {name: function_of(it) for name, it in API.items()}
    failing = set()
    for name, it in functions.items():
        try:
            if inspect.isclass(it) or inspect.isfunction(it):
                typing.get_type_hints(it)
        except NameError:
            failing.add(name)
        except TypeError as error:  # a widget's `traitlets.Dict` is generic only for type checkers
            assert inspect.isclass(it) and "traitlets" in str(error), name
    assert failing == UNRESOLVED
