"""An unmodified client uses each of our brokers on sockets. tests/interop has the other clients."""

from contextlib import closing
from functools import partial

import pytest
from confluent_kafka import Consumer, Producer

from bench.servers import Minikafka, Tiny

BROKERS = {"engine": partial(Minikafka, group_initial_rebalance_delay_ms="0"), "tiny": Tiny}


@pytest.mark.parametrize("kind", BROKERS)
def test_a_group_reads_what_was_written_and_continues_after_its_commit(kind, tmp_path):
    with BROKERS[kind](tmp_path) as broker:
        address = {"bootstrap.servers": broker.address}
        producer = Producer(address | {"enable.idempotence": True})
        for values in [b"tea", b"cake"], [b"soup"]:
            for value in values:
                producer.produce("orders", value, partition=0)
            assert producer.flush(60) == 0
            group = {"group.id": "billing", "auto.offset.reset": "earliest"}
            with closing(Consumer(address | group)) as consumer:  # closing commits
                consumer.subscribe(["orders"])
                assert [each.value() for each in consumer.consume(len(values), 60)] == values
