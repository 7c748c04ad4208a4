"""Drives a producer whose records are letters. The test acts as the brokers.

b = Sending()
b.send("ab")                          one batch, which leaves at once if it may
b.flying == [("ab", 0, 0)]            the letters, epoch and sequence of each unanswered batch
b.reply("ab", NOT_ENOUGH_REPLICAS)    without an error, this acknowledges it
b.futures["b"].done()
"""

from __future__ import annotations

from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.future import DeliveryFuture
from minikafka.engine.producer.sender import SenderNode
from minikafka.node import MS, Request
from minikafka.record.records import decode
from minikafka.wire.messages.produce import ProduceRequest
from tests.engine.client.scripted import Bench, Cluster

from .test_producer import header_of, produced

BACKOFF_MS = 1_500
"""Longer than any wait before a retry."""


def batches_of(request: Request) -> list[tuple[str, int, int]]:
    found = []
    for data in request.body.topic_data[0].partition_data:
        header = header_of(request, data.index)
        letters = "".join(each.value.decode() for each in decode(data.records, 0, header))
        found.append((letters, header.producer_epoch, header.base_sequence))
    return found


class Sending(Bench):
    """Broker 1 leads t-0, and broker 2 leads t-1."""

    def __init__(self, kind: type[SenderNode] = SenderNode, **configs: object) -> None:
        config = ProducerConfig.of({"bootstrap_servers": "broker-1:9092", "linger_ms": 0} | configs)
        super().__init__(kind(config), Cluster({"t": 2}, {("t", 1): 2}, brokers=(1, 2)))
        self.futures: dict[str, DeliveryFuture] = {}
        self.node.metadata.want("t")
        self.connect()

    def send(self, *batches: str, partition: int = 0) -> None:
        for letters in batches:
            for letter in letters:
                record = self.now // MS, None, letter.encode(), ()
                placed = self.node.append(self.now, "t", partition, record)
                self.futures[letter] = DeliveryFuture(*placed)
            self.connect()

    def requests(self, kind: type = ProduceRequest) -> list[Request]:
        return [each for each in self.open if isinstance(each.body, kind)]

    @property
    def flying(self) -> list[tuple[str, int, int]]:
        return [batch for request in self.requests() for batch in batches_of(request)]

    def reply(self, letters: str, error: int = 0, offset: int = 40) -> None:
        (request,) = [each for each in self.requests() if batches_of(each)[0][0] == letters]
        self.answer(request, produced(request, error, offset))
        self.connect()

    def back_off(self) -> None:
        self.wait(BACKOFF_MS)
        self.connect()
