"""One table lists the APIs, and every request and response passes one function."""

from inspect import signature
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.broker.api_table import APIS, CONTROLLER, SAME
from minikafka.engine.broker.broker import Broker, import_handler
from minikafka.engine.metadata.image import LOGGER_RESOURCE
from minikafka.node import Channel, Request, Response
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import NODE_API_KEYS, REQUESTS
from minikafka.wire.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)


def test_each_row_matches_its_message_and_names_handlers_that_exist() -> None:
    assert list(APIS) == sorted(APIS)
    for key, api in APIS.items():
        assert (api.name, api.versions) == (REQUESTS[key].NAME, tuple(REQUESTS[key].VERSIONS))
        assert (api.on_broker is None) == (key in NODE_API_KEYS)
        assert api.on_controller or not api.is_forwarded
        for name in {api.on_broker, api.on_controller} - {None, SAME}:
            assert name is not None and callable(import_handler(name))


def test_the_controller_decides_every_request_that_the_table_gives_it() -> None:
    controller = mk.Simulator(1).broker().node.controller
    for key, api in APIS.items():
        try:
            _, response = controller.handle(REQUESTS[key](), 0)
        except KafkaError as error:
            is_known = "not a controller request" not in error.message
        else:
            is_known = type(response) is REQUESTS[key].RESPONSE
        assert is_known == (CONTROLLER in (api.on_broker, api.on_controller)), api.name


def test_a_handler_gets_the_parts_that_it_names() -> None:
    """mypy cannot check this, because the handlers are imported by name."""
    broker = mk.Simulator(1).broker().node
    for api in APIS.values():
        for name in {api.on_broker, api.on_controller} - {None, SAME}:
            names = list(signature(import_handler(str(name))).parameters)
            parts = names[: names.index("now")]
            if api.gets is None:
                assert parts in (["broker"], ["self"]), name
            else:
                assert list(api.gets(broker)) == [getattr(broker, part) for part in parts], name


def ask(node: Any, now: int, port: int, body: Any) -> Any:
    """Give a node a request, and return the message that it sends at once."""
    channel = Channel("test", f"{node.name}:{port}")
    node.receive(now, Request(channel, body, body.VERSIONS.max, 1, "test"))
    (message,) = [each for each in node.outbox if each.channel is channel]
    node.outbox.remove(message)
    return message


def test_quorum_requests_and_enveloped_requests_take_the_same_path(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    responses = []
    respond = Broker.respond

    def note(broker: Broker, now: int, request: Request, *rest: Any) -> None:
        respond(broker, now, request, *rest)
        responses.append(broker.outbox[-1])

    monkeypatch.setattr(Broker, "respond", note)
    sim = mk.Simulator(1)
    *_, controller = sim.cluster(brokers=2, controllers=1)
    sim.admin().create_topics([mk.NewTopic("t")])
    sent = [e.what for e in sim.trace if e.kind == "sent" and type(e.what) is Response]
    assert len(sent) > 10 and all(each in responses for each in sent)
    counted = {APIS[key].name for key in controller.node.request_counts}
    assert counted >= {"Fetch", "BrokerHeartbeat", "Envelope", "CreateTopics"}


def test_a_broker_that_is_not_the_controller_changes_and_counts_its_own_log_levels() -> None:
    sim = mk.Simulator(1)
    node = sim.cluster(brokers=1, controllers=1)[0].node
    sim.admin().describe_cluster()
    resource = AlterConfigsResource(LOGGER_RESOURCE, "1", [AlterableConfig("log", 0, "ERROR")])
    body = IncrementalAlterConfigsRequest([resource])
    assert ask(node, sim.now, 9092, body).body.responses[0].error_code == ErrorCode.NONE
    assert node.loggers.level("log").name == "ERROR" and node.request_counts[body.API_KEY] == 1
    twice = ask(node, sim.now, 9092, IncrementalAlterConfigsRequest([resource, resource]))
    assert twice.body.responses[0].error_code == ErrorCode.INVALID_REQUEST
