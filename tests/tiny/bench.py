"""One tiny node, whose clock and peers are played by hand."""

from contextlib import contextmanager
from dataclasses import asdict

import minikafka as mk
from minikafka import tiny
from minikafka.node import MS, Channel, Closed, Request, Response
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import records_in
from minikafka.simulator.disk import MemoryFiles
from minikafka.tiny.broker import State
from minikafka.wire.messages.fetch import EpochEndOffset, FetchRequest, FetchResponse
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

E = mk.ErrorCode
T0 = ("t", 0)
COORDINATOR, REPLICATION, QUORUM, FAILOVER = tiny.PARTS


def batch(offset=0, epoch=0, count=1, value=b'["note", 0]', **producer):
    """The default value also suits an internal log."""
    builder = BatchBuilder(**producer)
    for _ in range(count):
        builder.append(0, None, value)
    return builder.build(offset, epoch)


def only(message):
    """The entry of a message that is about one partition."""
    (entry,) = partitions_of(message).values()
    return entry


def offsets(data):
    return [record.offset for record in records_in(data)]


class Reply:
    """`body` is None while the request waits."""

    body = None

    @property
    def entry(self):
        return only(self.body)


class Bench:
    """A world with one node. Its requests wait until the test, or one of `peers`, answers them."""

    def __init__(self):
        self.now = 0
        self.peers = {}  # by a request's class: a function of the broker's id and the request

    def host(self, node):
        self.node, self.requests, self.replies = node, [], {}
        node.start(self.now)
        return self

    @contextmanager
    def entered(self):
        yield self.now
        self.run()

    def wait(self, done, timeout_ms):
        end = self.now + round(timeout_ms * MS)
        while True:
            wakes_at = self.node.poll(self.now)
            if self.node.outbox:
                self.deliver(self.node.outbox.pop(0))
            elif done() or self.now == end:
                return bool(done())
            else:
                self.now = min(wakes_at, end)

    def run(self, ms=0):
        self.wait(lambda: False, ms)

    def close(self):
        self.peers.clear()

    def deliver(self, message):
        if isinstance(message, Closed):
            self.requests = [each for each in self.requests if each.channel is not message.channel]
        elif isinstance(message, Response):
            self.replies[message.channel].body = message.body
        elif peer := self.peers.get(type(message.body)):
            self.respond(message, peer(self.receiver(message), message.body))
        else:
            self.requests.append(message)

    def receiver(self, request):
        return int(request.channel.server.removeprefix("broker-").partition(":")[0])

    def respond(self, request, body):
        """A body of None closes the connection instead."""
        response = Response(request.channel, body, request.version, request.correlation_id)
        self.node.receive(self.now, Closed(request.channel, "lost") if body is None else response)

    def send(self, body):
        channel = Channel("test", "broker-1:9092")
        reply = self.replies[channel] = Reply()
        self.node.receive(self.now, Request(channel, body, 0, 0, "test"))
        self.run()
        return reply

    def open(self, kind, to=None):
        """The node's requests of this class that have no response yet."""
        found = [each for each in self.requests if isinstance(each.body, kind)]
        return [each for each in found if to in (None, self.receiver(each))]

    def asked(self, kind, to=None):
        """Let time pass until there is such a request, and return the oldest."""
        assert self.wait(lambda: self.open(kind, to), 5_000), f"no {kind.__name__} was sent"
        return self.open(kind, to)[0].body

    def answer(self, kind, body, to=None):
        """Respond to that request, and return it."""
        self.asked(kind, to)
        request = self.open(kind, to)[0]
        self.requests.remove(request)
        self.respond(request, body)
        self.run()
        return request.body


class BrokerBench(Bench):
    """A broker with these parts. The methods are about the partition `key`."""

    def __init__(self, *parts, key=T0, brokers=3, node_id=1, **configs):
        super().__init__()
        addresses = [f"broker-{number + 1}:9092" for number in range(brokers)]
        self.arguments = node_id, addresses, tiny.Config(**configs), parts
        self.key, self.files = key, MemoryFiles()
        self.restart()

    def restart(self):
        """Start again after a power failure."""
        self.files.crash(None)
        broker = tiny.Broker(*self.arguments)
        broker.files = self.files
        self.host(broker).run()

    @property
    def partition(self):
        return self.node.partitions[self.key]

    def become(self, leader=1, epoch=0, isr=(1, 2, 3), version=0):
        """The controller's decision arrives."""
        state = State(*self.key, leader, [1, 2, 3], list(isr), epoch, version)
        self.node.apply("partition", asdict(state))
        self.run()
        return self

    def produce(self, acks=-1, **fields):
        data = {self.key: {"records": batch(**fields)}}
        return self.send(with_partitions(ProduceRequest, data, acks=acks, timeout_ms=60_000))

    def fetch(self, reader, offset, last_epoch=None, epoch=None):
        """Unless the epochs are given, the reader knows the leader, and agrees with its log."""
        if last_epoch is None:
            last_epoch = self.partition.log.epoch_at(offset - 1) if offset > 0 else -1
        entry = {
            "fetch_offset": offset,
            "last_fetched_epoch": last_epoch,
            "current_leader_epoch": self.partition.state.leader_epoch if epoch is None else epoch,
            "partition_max_bytes": 10_000,
        }
        return self.send(with_partitions(FetchRequest, {self.key: entry}, replica_id=reader)).entry

    def give(self, *batches, leader=2, committed=0, diverging=(-1, -1), error=E.NONE):
        """Answer this follower's fetch, and return what it has asked for."""
        entry = {"records": b"".join(batches), "high_watermark": committed, "error_code": error}
        entry["diverging_epoch"] = EpochEndOffset(*diverging)
        response = with_partitions(FetchResponse, {self.key: entry})
        return only(self.answer(FetchRequest, response, to=leader))
