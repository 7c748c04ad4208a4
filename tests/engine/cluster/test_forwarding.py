"""A request that a broker forwards twice takes effect, and gets the second attempt's result."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.client.waiting import finish
from minikafka.node import Closed
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import (
    create_topics,
    delete_topics,
    update_features,
)

OK = ErrorCode.NONE


class World:
    """Controllers 4 to 6, and brokers 1 to 3. Broker 1 gets the requests."""

    def __init__(self, fault: str) -> None:
        self.fault = fault
        self.sim = mk.Simulator(1, trace=False)
        self.hosts: list[Any] = self.sim.cluster(3, 3)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("old", 2, 2)])
        self.sim.run(200)

    @property
    def controller(self) -> Any:
        return next(each for each in self.hosts if each.alive and each.node.is_controller)

    def ask(self, body: Any) -> Any:
        return finish(self.admin._call(1, body, lambda response: response))

    def ask_twice(self, body: Any) -> Any:
        """The controller decides, but its response never arrives."""
        host = self.controller

        def lose(now: int, request: Any, *rest: Any, **named: Any) -> None:
            outer = host.node._envelopes.pop(request.channel, None)
            if outer is None:
                type(host.node).respond(host.node, now, request, *rest, **named)
                return
            del host.node.respond
            if self.fault == "kill":
                self.sim.call_later(0, host.kill)
            else:
                host.node.outbox.append(Closed(outer.channel, "reset"))

        host.node.respond = lose
        response = self.ask(body)
        assert "respond" not in vars(host.node)
        return response


@pytest.fixture(params=["kill", "reset"])
def world(request: pytest.FixtureRequest) -> World:
    return World(request.param)


def codes(results: list[Any]) -> list[int]:
    return [each.error_code for each in results]


def creation(name: str) -> Any:
    return create_topics.CreateTopicsRequest([create_topics.CreatableTopic(name, 3, 2)])


def test_create_topics(world: World) -> None:
    assert codes(world.ask_twice(creation("new")).topics) == [ErrorCode.TOPIC_ALREADY_EXISTS]
    assert "new" in world.controller.node.image.topics


def test_delete_topics(world: World) -> None:
    body = delete_topics.DeleteTopicsRequest([delete_topics.DeleteTopicState("old")], [], 10_000)
    assert codes(world.ask_twice(body).responses) == [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    assert "old" not in world.controller.node.image.topics


def test_a_feature_update_can_be_repeated() -> None:
    upgrade = [update_features.FeatureUpdateKey("kraft.version", 1)]
    body = update_features.UpdateFeaturesRequest(feature_updates=upgrade)
    assert World("reset").ask_twice(body).error_code == OK


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_a_controller_is_deposed_before_it_learns_of_the_commit(is_forwarded: bool) -> None:
    sim = mk.Simulator(1, trace=False)
    hosts: list[Any] = sim.cluster(4)
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t")])
    sim.run(10)
    (controller,) = (each for each in hosts if each.node.is_controller)
    for host in hosts[:3]:
        if host is not controller:
            sim.cut(host.name, controller.name, both_ways=False)
    sim.call_later(3_500, sim.heal)
    body = delete_topics.DeleteTopicsRequest([delete_topics.DeleteTopicState("t")], [], 20_000)
    asked = 4 if is_forwarded else controller.node.static.node_id
    response = finish(admin._call(asked, body, lambda response: response))
    assert codes(response.responses) == [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]  # not NOT_CONTROLLER
    assert sim.now > 2_000_000
    assert not admin.list_topics()
