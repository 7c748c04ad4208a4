"""How long a broker remembers a refused batch, and which batch counts as the next one."""

import minikafka as mk
from minikafka.broker.refusals import RETENTION_MS, Refusals
from minikafka.log.producers import LAST_SEQUENCE
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.log.helpers import batch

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
