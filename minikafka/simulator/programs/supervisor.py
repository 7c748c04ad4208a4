"""Restarts a simulated process that has failed, as systemd or Kubernetes would."""

from __future__ import annotations

from minikafka.simulator.listening.lock import locked
from minikafka.simulator.programs.deaths import is_kafka_error
from minikafka.simulator.programs.process import Process
from minikafka.simulator.simulator import Simulator

RESTARTS, KAFKA_RESTARTS = 3, 30
"""The limits after other errors, and after Kafka's. Without one, a poison record never ends."""


@locked
def supervise(sim: Simulator, process: Process) -> list[BaseException]:
    """Restart a simulated process one second after each failure.

        async def greet(app):
            await app.producer().send("greetings", b"hello")

        sim = mk.Simulator(seed=7)
        sim.broker()
        errors = mk.supervise(sim, sim.process(greet))
        sim.run(5_000)

    Returns a list to which each of the process's errors is appended.

    The process is restarted up to 30 times after a KafkaError, and up to 3 times after other
    errors. A KafkaError does not count towards the limit if it happens while a broker or controller
    is down or paused, or while a network link is cut. After the last restart, the next error fails
    the run, as it would without a supervisor. A process that is killed, or that ends without an
    error, is not restarted.
    """
    if not isinstance(process, Process):
        raise TypeError(f"process must be the result of sim.process(…), not {process!r}")
    errors: list[BaseException] = []
    left = {"own": RESTARTS, "Kafka": KAFKA_RESTARTS}

    def on_exit() -> None:
        if (error := process.error) is None:
            return
        errors.append(error)
        kind = "Kafka" if is_kafka_error(error) else "own"
        is_excused = kind == "Kafka" and has_outage(sim)
        is_first = kind == "Kafka" and left[kind] == KAFKA_RESTARTS
        process._is_recovering = (is_excused or is_first) and left[kind] >= 0
        if not is_excused:
            left[kind] -= 1
        if left[kind] >= 0:
            process._run.is_restarting = True
            sim.call_later(1_000, lambda: process.error is error and process.restart())

    process._is_supervised = True
    process.on_exit(on_exit)
    return errors


def has_outage(sim: Simulator) -> bool:
    is_down = any(host.is_paused or not host.alive for host in sim._servers_by_address.values())
    return is_down or bool(sim.network._held)
