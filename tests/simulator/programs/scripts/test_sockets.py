"""What happens to a script's connections when the script ends, or when its broker is dead."""

import asyncio
import time
from types import SimpleNamespace

import pytest
from aiokafka import AIOKafkaProducer

import minikafka as mk
from minikafka.simulator.programs.process import closing_programs

SENDING = """
from kafka import KafkaProducer
producer = KafkaProducer(acks=0, enable_idempotence=False)
for _ in range(3):
    producer.send("orders", b"tea")
    producer.flush()
for _ in range(5):  # `flush` may return before the sender's thread has written to the socket
    time.sleep(0)
"""
READING = """
from kafka import KafkaConsumer
next(KafkaConsumer("orders"))
"""


@pytest.fixture
def sim():
    with closing_programs():
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.admin().create_topics([mk.NewTopic("orders")])
        yield sim


@pytest.fixture
def start(sim, tmp_path):
    def started(text):
        path = tmp_path / "shop.py"
        path.write_text(f"import asyncio, os, socket, story, time\n{text}", encoding="utf-8")
        story = SimpleNamespace(sim=sim)
        story.process = sim.process(mk.script(path, modules={"story": story}), "shop")
        return story.process

    return started


def stored_count(sim):
    return sum(sim.consumer().end_offsets([("orders", 0)]).values())


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("ending", "state"),
    [
        ("producer.close()", "ended"),
        ("os._exit(0)", "ended"),
        ("1 / 0", "failed"),
        ("story.process.kill(); time.sleep(1)", "killed"),
        ("story.process.kill_at_step(1); time.sleep(1)", "killed"),
        ("story.sim.call_later(0, story.process.kill); time.sleep(1)", "killed"),
    ],
)
def test_what_a_script_has_written_arrives(sim, start, ending, state):
    process = start(SENDING + ending)
    sim.run(1_000)
    assert process.state == state
    assert stored_count(sim) == 3


@pytest.mark.parametrize("ending", ["return", "sleep", "kill"])
def test_what_an_asyncio_program_has_written_arrives(sim, ending):
    async def main(servers):
        async with AIOKafkaProducer(bootstrap_servers=servers, acks=0) as producer:
            await producer.send_and_wait("orders", b"tea")
        if ending == "kill":
            process.kill()
        elif ending == "sleep":
            time.sleep(0.1)

    process = sim.process(mk.asyncio_program(main))
    sim.run(1_000)
    assert stored_count(sim) == 1


def test_kafka_python_backs_off_from_a_dead_broker_and_finds_it_again(sim, start, caplog):
    process = start(READING)
    [broker] = sim.broker_hosts()
    sim.run(900)
    broker.kill()
    sim.run(1_000)
    assert 2 <= sum("Connection failed" in line for line in caplog.messages) <= 20
    broker.restart()
    sim.producer().send("orders", b"tea").result()
    sim.run(5_000)
    assert process.state == "ended"


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize("is_cut", [False, True])
def test_a_dead_brokers_port_is_closed_but_no_refusal_passes_a_cut(sim, start, is_cut):
    sim.broker_hosts()[0].kill()
    process = start("socket.create_connection(('localhost', 9092)).close()")
    if is_cut:
        sim.cut("shop", "broker-1")
    sim.run(10)
    assert isinstance(process.error, ConnectionRefusedError) is not is_cut


@pytest.mark.usefixtures("expected_failures")
def test_a_dead_broker_refuses_an_asyncio_program(sim):
    async def main(servers):
        await asyncio.open_connection("broker-1", 9092)

    sim.broker_hosts()[0].kill()
    process = sim.process(mk.asyncio_program(main))
    sim.run(10)
    assert isinstance(process.error, ConnectionRefusedError)
