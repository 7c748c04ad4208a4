"""`minikafka mirror` to and from Apache Kafka, while the mirror and both brokers are killed."""

import subprocess
import sys
import time
from random import Random

import confluent_kafka
import pytest

import minikafka as mk
from bench.servers import ApacheKafka, Minikafka, Unavailable
from tests.connect.test_mirror import content, offsets, read, require_no_skip, require_same

pytestmark = pytest.mark.real_time

ROUNDS, PER_ROUND, PARTITIONS = 10, 6_000, 3
VICTIMS = {3: 0, 6: 1}
"""The rounds that also kill a broker: 0 is the source, 1 the target."""


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    ours = Minikafka(tmp_path_factory.mktemp("ours"), group_initial_rebalance_delay_ms="0")
    try:
        with ours, ApacheKafka(tmp_path_factory.mktemp("apache")) as apache:
            yield ours, apache
    except Unavailable as error:
        pytest.skip(str(error))


def write(address, topic, numbers):
    with mk.Producer(address) as producer:
        for n in numbers:
            value = None if n % 50 == 0 else b"%d" % n * 20
            headers = [("n", b"%d" % n), ("없음", None)]
            time_ms = int(time.time() * 1_000) - n % 1_000
            producer.send(topic, value, b"%d" % (n % 97), headers=headers, timestamp_ms=time_ms)


def copied_count(address, topic):
    with mk.Admin(address) as admin, mk.Consumer(address) as consumer:
        if topic not in admin.list_topics():
            return 0
        return sum(consumer.end_offsets(consumer.partitions_for(topic)).values())


@pytest.mark.parametrize("topic", ["to-apache", "from-apache"])
def test_records_and_a_group_arrive(servers, topic):
    source, target = pair = servers if topic == "to-apache" else servers[::-1]
    command = [sys.executable, "-m", "minikafka", "mirror", source.address, target.address]
    command += ["--topics", topic, *(["--aliases", "A", "B"] if topic == "from-apache" else [])]
    copy, random = f"A.{topic}" if topic == "from-apache" else topic, Random(1)
    with mk.Admin(source.address) as admin:
        admin.create_topics(mk.NewTopic(topic, PARTITIONS, configs={"retention.ms": -1}))
    for round in range(ROUNDS):
        write(source.address, topic, range(round * PER_ROUND, (round + 1) * PER_ROUND))
        before, deadline = copied_count(target.address, copy), time.monotonic() + 120
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                while copied_count(target.address, copy) == before:
                    assert time.monotonic() < deadline and process.poll() is None
                    time.sleep(0.05)
                if round in VICTIMS:
                    pair[VICTIMS[round]].kill()
                    pair[VICTIMS[round]].start()
                time.sleep(random.choice([0, 0, 0.3, 1.5]))
                assert process.poll() is None
            finally:
                process.kill()

    places = {(topic, number): 4_000 * (number + 1) for number in range(PARTITIONS)}
    with mk.Admin(source.address) as admin:
        admin.alter_consumer_group_offsets(topic, places)
    subprocess.run([*command, "--until-end"], check=True, timeout=300)
    originals, copies = (
        read(mk.Consumer(source.address), topic),
        read(mk.Consumer(target.address), copy),
    )
    assert sum(map(len, originals)) == ROUNDS * PER_ROUND
    require_same(originals, copies)
    with mk.Admin(target.address) as admin:
        translated = offsets(admin, topic)
    for (_, number), offset in places.items():
        require_no_skip(originals[number], copies[number], offset, translated[copy, number])

    member = confluent_kafka.Consumer({"bootstrap.servers": target.address, "group.id": topic})
    member.subscribe([copy])
    firsts = {}
    while len(firsts) < PARTITIONS:
        record = member.poll(60)
        firsts.setdefault(record.partition(), record.offset())
    member.close()
    for (_, number), offset in places.items():
        assert content(copies[number][firsts[number]]) == content(originals[number][offset])
    print(f"{topic}: {sum(map(len, copies)) - ROUNDS * PER_ROUND} records were repeated")
