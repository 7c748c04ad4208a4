"""Group members that send one request at a time to the coordinator in world.py.

A request returns the list of its responses, which is empty while it waits. An error is given by
its name, and an assignment as a set of partitions. The topic t has the partitions 0 and 1.
"""

from minikafka.engine.group.commits import Commit
from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.messages.consumer_group_heartbeat import TopicPartitions
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequestGroup, OffsetFetchRequestTopics
from minikafka.wire.messages.txn_offset_commit import TxnOffsetCommitRequest
from tests.engine.group.world import GROUP, World, consumer_times

SESSION_MS, REBALANCE_MS = 10_000, 6_000
OK, UNKNOWN, REJOIN = ["NONE"], ["UNKNOWN_MEMBER_ID"], ["REBALANCE_IN_PROGRESS"]
ILLEGAL, UNAVAILABLE = ["ILLEGAL_GENERATION"], ["COORDINATOR_NOT_AVAILABLE"]


class Responses(list):
    """`read` turns a successful response into a value that is easy to compare."""

    def __init__(self, read=lambda result: result):
        self.read = read

    def add(self, result):
        if isinstance(result, KafkaError):
            result = result.code
        self.append(result.name if isinstance(result, ErrorCode) else self.read(result))

    def reply(self, now, result):
        self.add(result)


def new_world(**configs):
    defaults = consumer_times(1000, SESSION_MS) | {"group_initial_rebalance_delay_ms": "0"}
    world = World(lambda kind, **fields: None, **defaults | configs)
    world.set_topic("t", 2)
    return world


def ask(world, operation):
    responses = Responses()
    world.ask(operation, responses.add)
    return responses


class Client:
    """Commits and fetches offsets. It is not a member."""

    def __init__(self, world, member_id="", epoch=-1, instance=None, group=GROUP):
        self.world = world
        self.id = member_id
        self.epoch = epoch  # or generation
        self.instance = instance
        self.group = group

    def at(self, epoch):
        """A copy of this client that believes in another epoch."""
        other = object.__new__(type(self))
        vars(other).update(vars(self), epoch=epoch)
        return other

    def _records(self, offsets, topic="t", **fields):
        topic_id = self.world.image.topics[topic].topic_id
        fields = {"commit_timestamp": self.world.now // MS, "topic_id": topic_id} | fields
        return [
            GroupRecord(OffsetCommitKey(self.group, topic, index), OffsetCommitValue(at, **fields))
            for index, at in offsets.items()
        ]

    def queue_commit(self, offsets, knows_epochs=True, **fields):
        """Send a commit without ending the broker's turn."""
        responses = Responses(lambda result: "NONE")
        request = OffsetCommitRequest(self.group, self.epoch, self.id, self.instance)
        commit = Commit(request, self._records(offsets, **fields), responses.reply, knows_epochs)
        self.world.groups.commits.add(commit, self.world.now)
        return responses

    def commit(self, offsets, **fields):
        responses = self.queue_commit(offsets, **fields)
        self.world.pass_time(0)
        return responses

    def commit_in_transaction(self, offsets, producer=(7, 0)):
        request = TxnOffsetCommitRequest(
            "tx", self.group, *producer, self.epoch, self.id, self.instance
        )
        records, now = self._records(offsets), self.world.now
        return ask(self.world, lambda shard: shard.commit_in_transaction(request, records, now))

    def fetch(self, topic="t", stable=False):
        """The offset or the error of each partition that has one."""

        def read(response):
            return {
                each.partition_index: (
                    each.error_code.name if each.error_code else each.committed_offset
                )
                for each in response.topics[0].partitions
                if each.error_code or each.committed_offset != -1
            }

        responses = Responses(read)
        topics = [OffsetFetchRequestTopics(name=topic, partition_indexes=[0, 1])]
        request = OffsetFetchRequestGroup(self.group, self.id, self.epoch, topics)
        self.world.groups.execute_all(
            self.world.now,
            [self.group],
            lambda shard, group: shard.fetch(request, stable),
            lambda now, results: responses.add(*results),
            lambda shard: shard.knows_committed and not stable,
        )
        return responses


class Classic(Client):
    """A member that uses JoinGroup and SyncGroup."""

    def __init__(self, world, name, instance=None):
        super().__init__(world, instance=instance)
        self.name = name
        self.joined = None  # its last JoinGroup response

    def join(self, owns=(), topics=("t",), **fields):
        """The response is the generation. A new member first asks for its id."""

        def read(response):
            self.joined = response
            self.id = response.member_id
            self.epoch = response.generation_id
            return self.epoch

        owned = [protocol.TopicPartitions("t", sorted(owns))]
        metadata = protocol.pack(protocol.ConsumerProtocolSubscription([*topics], None, owned))
        options = {"rebalance_ms": REBALANCE_MS, "metadata": metadata} | fields
        responses = Responses(read)
        self.world.join(self.name, self.id, responses.add, self.instance, **options)
        self.world.pass_time(0)
        return self.join(owns, topics, **fields) if responses == [-1] else responses

    def sync(self, shares=None):
        """A leader passes the partitions of each member."""

        def read(response):
            if not response.assignment:
                return set()
            found = protocol.unpack(protocol.ConsumerProtocolAssignment, response.assignment)
            return {index for each in found.assigned_partitions for index in each.partitions}

        def packed(share):
            topics = [protocol.TopicPartitions("t", sorted(share))]
            return protocol.pack(protocol.ConsumerProtocolAssignment(topics))

        responses = Responses(read)
        assignments = {member.id: packed(share) for member, share in (shares or {}).items()}
        self.world.sync(self.id, self.epoch, assignments, responses.add, self.instance)
        return responses

    def heartbeat(self):
        responses = Responses()
        self.world.heartbeat(self.id, self.epoch, responses.add, self.instance)
        return responses

    def leave(self):
        responses = Responses(lambda codes: codes[0].name)
        self.world.leave(self.id, responses.add, self.instance)
        return responses


def joined_pair(world, static=False, **fields):
    """Two classic members in generation 2, which has no assignment yet. The first one leads."""
    a, b = (Classic(world, name, name if static else None) for name in "ab")
    a.join(**fields)
    b.join(**fields)
    assert a.join(**fields) == [2]
    return a, b


def stable_pair(world, static=False, **fields):
    """The same, but a owns partition 0 and b owns partition 1."""
    a, b = joined_pair(world, static, **fields)
    assert (a.sync({a: {0}, b: {1}}), b.sync()) == ([{0}], [{1}])
    return a, b


class Consumer(Client):
    """A member that uses the consumer protocol. A response is what it may read from now on."""

    assigned = frozenset()

    def join(self, **fields):
        self.epoch = 0
        defaults = {"subscribed_topic_names": ["t"], "rebalance_timeout_ms": REBALANCE_MS}
        return self.heartbeat(owns=(), **defaults | fields)

    def heartbeat(self, owns=None, **fields):
        def read(response):
            self.epoch = response.member_epoch
            if response.assignment is not None:
                topics = response.assignment.topic_partitions
                self.assigned = {index for each in topics for index in each.partitions}
            return self.assigned

        if owns is not None:
            topic_id = self.world.image.topics["t"].topic_id
            fields["topic_partitions"] = [TopicPartitions(topic_id, sorted(owns))] if owns else []
        responses = Responses(read)
        self.world.consumer_heartbeat(
            self.id, self.epoch, responses.add, instance_id=self.instance, **fields
        )
        return responses

    def leave(self):
        return self.at(-1 if self.instance is None else -2).heartbeat()
