"""Port selection for test servers."""

from random import Random

from minikafka.engine.launch import ports


def test_a_port_is_not_returned_twice(monkeypatch):
    monkeypatch.setattr(ports, "Random", lambda: Random(1))
    assert ports.free_port() != ports.free_port()
