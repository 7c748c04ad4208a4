"""How long a broker remembers a refused batch, and which batch counts as the next one."""

import minikafka as mk
from minikafka.engine.broker.refusals import MAX_REFUSALS, RETENTION_MS, Refusals
from minikafka.engine.log.producers import LAST_SEQUENCE
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.engine.log.helpers import batch

TEMPORARY = KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS)
GAP = KafkaError(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)


def test_refusals_expire():
    sim = mk.Simulator(1, trace=False)
    refusals, producer = sim.broker().node.refusals, sim.producer()
    refusals.error_for("t", 0, batch(producer=(77, 0, 0)), TEMPORARY, sim.now)
    for wait_ms, count in (RETENTION_MS - 5_000, 1), (5_000, 0):
        sim.run(wait_ms)
        producer.send("t", b"v").result()
        assert len(refusals.codes) == count


def test_sequence_numbers_wrap_around():
    refusals = Refusals()
    refusals.error_for("t", 0, batch(producer=(77, 0, LAST_SEQUENCE)), TEMPORARY, 0)
    assert refusals.error_for("t", 0, batch(producer=(77, 0, 0)), GAP, 0).code == TEMPORARY.code


def test_each_refusal_expires_on_its_own_and_their_memory_is_bounded():
    refusals = Refusals()
    for second in range(300):
        refusals.error_for("t", 0, batch(producer=(second, 0, 0)), TEMPORARY, second * 1_000_000)
    assert len(refusals.codes) == RETENTION_MS // 1_000
    refusals, records = Refusals(), batch(producer=(77, 0, 0))
    refusals.error_for("t" * 30_000, 0, records, TEMPORARY, 0)
    assert not refusals.codes
    for index in range(MAX_REFUSALS + 50):
        refusals.error_for("t", index, records, TEMPORARY, 0)
    assert len(refusals.codes) == MAX_REFUSALS


def test_a_broker_remembers_only_internal_topics_that_it_could_not_create():
    sim = mk.Simulator(1, trace=False)
    member = sim.cluster(1, 1, default_replication_factor=3, offsets_topic_replication_factor=3)[
        0
    ].node
    for name in ("__consumer_offsets", *(f"t{number}" for number in range(100))):
        member.create_topic(sim.now, name)
    sim.run(1_000)
    assert (member._refused_topics, member.image.topics) == ({"__consumer_offsets"}, {})
