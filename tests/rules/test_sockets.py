"""A broker on real sockets follows replaced rules, and an unmodified client sees the result."""

from typing import Any

import confluent_kafka as confluent
import pytest

import minikafka as mk
from minikafka.engine.runtime.tcp import Driver
from minikafka.node import Closed
from minikafka.rules.broker import batch_verdict

TIMEOUT_S = 30
VALUES = [b"tea", b"milk", b"sugar", b"scone"]


def send(broker: Driver, values: list[bytes]) -> list[Any]:
    """Send each value in its own batch, and return the errors of the delivery reports."""
    producer = confluent.Producer({"bootstrap.servers": broker.address, "enable.idempotence": True})
    errors: list[Any] = []
    for value in values:
        producer.produce("t", value, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(TIMEOUT_S) == 0
    return errors


def read_all(broker: Driver) -> list[bytes | None]:
    configs = {"bootstrap.servers": broker.address, "group.id": "g", "enable.partition.eof": True}
    consumer = confluent.Consumer({**configs, "fetch.wait.max.ms": 10})
    try:
        consumer.assign([confluent.TopicPartition("t", 0, 0)])
        values = []
        while (message := consumer.poll(TIMEOUT_S)) is not None and not message.error():
            values.append(message.value())
        return values
    finally:
        consumer.close()


def any_retry_is_new(*arguments: Any) -> str:
    verdict = batch_verdict(*arguments)
    return "new" if verdict == "duplicate" else verdict


def lose_second_response(broker: Driver) -> None:
    """Break the connection after the second batch is written, so that the producer retries."""
    node: Any = broker.node
    respond, produced = node.respond, []

    def respond_or_close(now: int, request: Any, *rest: Any) -> None:
        if request.body.NAME == "Produce":
            produced.append(request)
            if len(produced) == 2:
                node.outbox.append(Closed(request.channel, "reset"))
                return
        respond(now, request, *rest)

    node.respond = respond_or_close


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("rules", "expected"),
    [({}, VALUES), ({"batch_verdict": any_retry_is_new}, [*VALUES[:2], *VALUES[1:]])],
    ids=["our rule", "wrong rule"],
)
def test_batch_verdict_keeps_a_retry_of_librdkafka_out_of_the_log(
    rules: Any, expected: list[bytes]
) -> None:
    with mk.local_broker(rules=rules) as broker:
        with mk.Admin(broker.address) as admin:
            admin.create_topics([mk.NewTopic("t")])
        lose_second_response(broker)
        assert send(broker, VALUES) == [None] * len(VALUES)
        assert read_all(broker) == expected


def wait_until_stopped(broker: Driver) -> None:
    with pytest.raises(mk.RuleError):
        broker.wait(lambda: False, TIMEOUT_S * 1_000)


@pytest.mark.parametrize("client_fails", [False, True])
def test_a_rule_error_in_a_request_stops_the_broker_and_leaves_the_block(
    client_fails: bool, capfd: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    with (
        pytest.raises(mk.RuleError, match=r"the rule acknowledges\(acks=-1, .* returned 'yes'"),
        mk.local_broker(rules={"acknowledges": lambda *_: "yes"}) as broker,
    ):
        producer = confluent.Producer({"bootstrap.servers": broker.address})
        producer.produce("t", b"tea")
        wait_until_stopped(broker)
        del producer
        if client_fails:
            raise TimeoutError("the record was not delivered")
    assert "the rule acknowledges(acks=-1" in capfd.readouterr().err + caplog.text


def test_a_rule_error_in_a_timer_stops_the_broker_too() -> None:
    rules = {"retention_reason": lambda *_: 1 / 0}
    configs = {"log_retention_check_interval_ms": 10, "log_initial_task_delay_ms": 10}
    with (
        pytest.raises(mk.RuleError, match=r"the rule retention_reason\(.* ZeroDivisionError"),
        mk.local_broker(rules=rules, **configs) as broker,
    ):
        producer = confluent.Producer({"bootstrap.servers": broker.address})
        producer.produce("t", b"tea")
        wait_until_stopped(broker)
