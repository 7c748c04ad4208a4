"""The promises of a failover: the old leader has stopped, and the new one has every record."""

from dataclasses import asdict

import pytest

from minikafka.tiny.broker import State
from minikafka.tiny.failover import LogEndRequest, LogEndResponse
from minikafka.tiny.partitions import KEY, ProposeRequest
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from minikafka.wire.messages.metadata import MetadataRequest
from minikafka.wire.topics import with_partitions

from .bench import FAILOVER, REPLICATION, T0, BrokerBench, E, batch


class Controller(BrokerBench):
    """It watches a partition on the brokers 2, 3 and 4."""

    def __init__(self, isr, leader=2, eligible=()):
        super().__init__(REPLICATION, FAILOVER, key=KEY, brokers=4, min_insync_replicas=2)
        self.beat(2, 3, 4)
        self.node.apply("partition", asdict(State(*T0, leader, [2, 3, 4], isr, 0, 0, [*eligible])))

    def become(self, leader=1, epoch=0, isr=(1, 2)):
        """The metadata log gets another state."""
        self.node.metadata.become(State(*KEY, leader, [1, 2], list(isr), epoch))
        return self

    def beat(self, *brokers, incarnation=1):
        for each in brokers:
            self.send(BrokerHeartbeatRequest(broker_id=each, broker_epoch=incarnation))

    def hear_only(self, *brokers, ms=9_500):
        for _ in range(2):
            self.beat(*brokers)
            self.run(ms / 2)

    def compare(self, ends):
        for replica, end in ends.items():
            asked = self.answer(LogEndRequest, LogEndResponse(end_offset=end), to=replica)
            assert asked.leader_epoch == self.state.leader_epoch
        return self.asked(ProposeRequest)

    @property
    def state(self):
        return self.node.topics["t"][0]


def test_a_leader_is_replaced_from_the_isr_and_only_after_its_whole_session():
    controller = Controller(isr=[2, 4])
    controller.hear_only(3, 4, ms=9_000)
    assert controller.state.leader == 2
    controller.run(250)
    assert controller.state == State(*T0, 4, [2, 3, 4], [4], 1, 1, eligible=[2])


def test_a_living_leader_stays_when_a_follower_dies():
    controller = Controller(isr=[2, 3, 4], leader=3)
    controller.hear_only(2, 3)
    assert controller.state == State(*T0, 3, [2, 3, 4], [2, 3], 0, 1)


def test_a_new_controller_gives_each_broker_its_whole_session():
    controller = Controller(isr=[2, 3])
    controller.become(leader=2, epoch=1).run(5_000)
    controller.become(epoch=2, isr=[1]).hear_only(3, 4, ms=8_500)
    assert controller.state.leader == 2


def test_no_decision_is_made_while_an_earlier_one_is_uncommitted():
    controller = Controller(isr=[2, 3]).become(isr=[1, 2])
    before = controller.partition.log.end_offset
    controller.beat(2, 3, incarnation=2)
    controller.run(12_000)
    assert controller.partition.log.end_offset == before + 2  # who is alive, and the partition


def test_if_the_isr_is_dead_nobody_leads_until_two_logs_can_be_compared():
    controller = Controller(isr=[2], eligible=[3])
    controller.hear_only(3, 4)
    assert controller.state == State(*T0, -1, [2, 3, 4], [2], 1, 1, eligible=[3])
    assert not controller.open(LogEndRequest)
    controller.beat(2)
    controller.send(controller.compare({2: 0, 3: 5}))
    assert (controller.state.leader, controller.state.isr) == (3, [3])


@pytest.mark.parametrize("returned", [2, 3])
def test_after_a_restart_in_the_isr_only_the_longest_logs_stay_in_it(returned):
    controller = Controller(isr=[2, 3, 4])
    controller.beat(returned, incarnation=2)
    assert (controller.state.leader, controller.state.leader_epoch) == (-1, 1)
    controller.send(controller.compare({2: 4, 3: 5, 4: 5}))
    assert controller.state == State(*T0, 3, [2, 3, 4], [3, 4], 2, 2)


def test_a_comparison_is_void_if_a_replica_restarts_meanwhile():
    controller = Controller(isr=[2, 3], leader=-1)
    controller.answer(LogEndRequest, LogEndResponse(end_offset=5), to=2)
    controller.beat(2, incarnation=2)
    controller.send(controller.compare({3: 5}))
    assert controller.state.leader == -1


def test_a_replica_that_cannot_tell_its_end_is_not_taken_for_empty():
    controller = Controller(isr=[2, 3], leader=-1)
    controller.answer(LogEndRequest, LogEndResponse(end_offset=5), to=2)
    controller.answer(LogEndRequest, LogEndResponse(E.UNKNOWN_LEADER_EPOCH), to=3)
    assert not controller.open(ProposeRequest)


def test_a_restart_outside_the_isr_voids_the_proposals_that_would_add_it():
    controller = Controller(isr=[2, 3])
    controller.beat(4, incarnation=2)
    assert (controller.state.leader, controller.state.partition_epoch) == (2, 1)


# --- a broker ---
def registered(leader=2):
    bench = BrokerBench(REPLICATION, FAILOVER, node_id=2)
    bench.node.apply("brokers", [(2, bench.asked(BrokerHeartbeatRequest).broker_epoch)])
    return bench.become(leader)


def grant_lease(bench, committed=0, error=E.NONE):
    bench.answer(BrokerHeartbeatRequest, BrokerHeartbeatResponse())
    entry = {"offset": committed, "error_code": error}
    bench.answer(ListOffsetsRequest, with_partitions(ListOffsetsResponse, {KEY: entry}))
    return bench


def serves(bench):
    return bench.produce(acks=1).entry.error_code == E.NONE


def test_a_lease_ends_seven_seconds_after_its_heartbeat_was_sent():
    bench = registered()
    bench.run(1_500)
    assert not serves(bench)
    grant_lease(bench).run(5_499)
    assert serves(bench)
    bench.run(1)
    assert not serves(bench)
    assert bench.send(MetadataRequest(topics=None)).body is None


def test_a_refused_heartbeat_is_no_lease():
    bench = registered()
    bench.answer(BrokerHeartbeatRequest, BrokerHeartbeatResponse(error_code=E.NOT_CONTROLLER))
    assert not serves(bench)
    assert not serves(grant_lease(bench, error=E.LEADER_NOT_AVAILABLE))


def test_a_lease_begins_when_the_broker_knows_all_decisions():
    bench = grant_lease(registered(), committed=1)
    bench.run(2_000)
    assert not serves(bench)
    grant_lease(bench, committed=1)
    bench.key = KEY
    bench.give(batch(), leader=1, committed=1)
    bench.key = T0
    assert serves(bench)


def test_a_broker_takes_no_role_that_was_meant_for_an_earlier_start():
    bench = BrokerBench(REPLICATION, FAILOVER, node_id=2)
    bench.node.apply("brokers", [(2, 77)])
    grant_lease(bench.become(leader=2))
    assert bench.produce(acks=1).entry.error_code == E.NOT_LEADER_OR_FOLLOWER
    bench.node.apply("brokers", [(2, bench.asked(BrokerHeartbeatRequest).broker_epoch)])
    assert not serves(bench)


def test_each_start_has_its_own_incarnation():
    bench = registered()
    bench.node.start(bench.now)  # a real start has other random numbers too
    bench.run()
    assert len({each.body.broker_epoch for each in bench.open(BrokerHeartbeatRequest)}) == 2


def test_a_follower_without_a_lease_does_not_fetch():
    bench = registered(leader=3)
    assert not bench.open(FetchRequest, to=3)
    assert grant_lease(bench).open(FetchRequest, to=3)


@pytest.mark.parametrize(("last_epoch", "end"), [(0, 2), (1, 1)], ids=["intact", "damaged"])
def test_a_replica_tells_its_end_only_while_its_log_cannot_grow(last_epoch, end):
    bench = grant_lease(registered(leader=3))
    bench.give(batch(0), batch(1, last_epoch), leader=3)
    request = LogEndRequest(*T0, leader_epoch=1)
    assert bench.send(request).body.error_code == E.UNKNOWN_LEADER_EPOCH
    assert bench.become(leader=-1, epoch=1).send(request).body.end_offset == end
    assert bench.become(epoch=2).send(request).body.error_code == E.UNKNOWN_LEADER_EPOCH
