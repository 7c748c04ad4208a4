"""A built-in story that shortens a timeout says so in its picture."""

import re
from functools import partial

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka import tiny, viz
from minikafka.engine.client.node import ClientNode
from minikafka.lab.museum import EXHIBITS
from minikafka.simulator.machine import SimulatedHost
from minikafka.viz.kit.shortened_timeouts import SHORTENED
from minikafka.viz.theatre.stories import STORIES
from tests.viz.views.test_view import VIEWS

PICTURES = {each.__name__: each for each in (*VIEWS, viz.GroupView)}
PICTURES["tiny Failover"] = partial(viz.Failover, kafka=tiny)
PICTURES |= {name: partial(viz.Theatre, name) for name in STORIES}
PICTURES["two"] = partial(viz.TwoTheatres, STORIES["failover"], {}, {})
PICTURES["KIP-848"] = partial(viz.GroupView, [], protocols="KIP-848", seconds=1)
PICTURES |= {name: lambda it=it: it.play().theatre() for name, it in EXHIBITS.items()}
PICTURES["an exhibit's story"] = partial(viz.Theatre, EXHIBITS["the last replica standing"].story)
TIMEOUT = re.compile(r"(?!.*_min_).*(timeout|max_poll_interval|lag_time_max|max_wait)_ms")


def shorter_than_default(config):
    for name in filter(TIMEOUT.fullmatch, dir(config)):
        value, usual = getattr(config, name), getattr(type(config)(), name)
        if value != usual and value < usual:
            yield name.replace("_", "."), value, usual


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize("name", PICTURES)
def test_the_picture_names_each_timeout_that_a_node_has_shortened(name, monkeypatch):
    found = set()

    def boot(self, original=SimulatedHost._boot):
        original(self)
        found.update(shorter_than_default(getattr(self.node, "config", None)))

    def make_client(self, config, *more, original=ClientNode.__init__):
        original(self, config, *more)
        found.update(shorter_than_default(config))

    monkeypatch.setattr(ClientNode, "__init__", make_client)
    monkeypatch.setattr(SimulatedHost, "_boot", boot)
    picture = PICTURES[name]()
    if name in ("Groups", "GroupView"):  # they call it session.timeout.ms for both protocols
        found = {each for each in found if not each[0].startswith("group.consumer.")}
    still = " ".join(re.findall(r">([^<]*)</text>", picture.svg()))
    live = picture.settings
    if isinstance(picture, viz.Theatre):  # each of its views has its own line
        live = picture.runs["sides"][0]["views"]["brokers"]["settings"]
    for words in live, still:
        assert (SHORTENED in words) == bool(found)
        for config, value, usual in found:
            if config == "fetch.max.wait.ms":  # a slider sets it
                assert f"{config} (Kafka: {usual} ms)" in words
            else:
                assert f"{config} is {value // 1_000} s (Kafka: {usual // 1_000} s)" in words


@pytest.mark.slow
def test_a_timeout_that_the_reader_has_chosen_is_not_called_shortened():
    view = viz.GroupView([], protocols="eager", seconds=1, configs={"session.timeout.ms": 45_000})
    assert "session.timeout.ms" not in view.settings.partition(SHORTENED)[2]


@pytest.mark.slow
def test_a_view_of_any_run_with_faults_compares_its_timeouts_with_kafkas():
    view = viz.Failover(EXHIBITS["the last replica standing"].play().theatre().sim)
    assert "broker.session.timeout.ms = 9 s," in view.settings
    assert "request.timeout.ms = 1 s (Kafka: 30 s)" in view.settings
