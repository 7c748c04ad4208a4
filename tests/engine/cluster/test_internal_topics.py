"""An internal topic gets the replicas that its config asks for, or it is not created."""

import pytest

import minikafka as mk


def commit(sim):
    consumer = sim.consumer(group_id="billing", enable_auto_commit=False)
    consumer.assign([("orders", 0)])
    consumer.commit({("orders", 0): 0})


def init(sim):
    sim.producer(transactional_id="shop").init_transactions()


USES = pytest.mark.parametrize(
    ("use", "topic", "config"),
    [
        (commit, "__consumer_offsets", "offsets.topic.replication.factor"),
        (init, "__transaction_state", "transaction.state.log.replication.factor"),
    ],
)


def start(brokers, **configs):
    sim = mk.Simulator(1)
    if brokers == 1:
        sim.broker(**configs)
    else:
        sim.cluster(brokers, **configs)
    sim.admin().create_topics([mk.NewTopic("orders")])
    return sim


@USES
@pytest.mark.parametrize("brokers", [1, 2])
def test_too_few_brokers_leave_no_coordinator_and_the_error_says_why(use, topic, config, brokers):
    sim = start(brokers, **{config.replace(".", "_"): 3})
    with pytest.raises(mk.KafkaError, match=f"{config} is 3 .* brokers is {brokers}"):
        use(sim)
    warnings = sim.trace.of("topic_not_created")
    assert {event.what["topic"] for event in warnings} == {topic}
    assert len(warnings) <= brokers


@USES
def test_a_single_broker_needs_no_config(use, topic, config):
    sim = start(1)
    use(sim)
    assert sim.admin().describe_topics([topic])[topic].partitions[0].replicas == (1,)
