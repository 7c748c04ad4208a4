"""Port selection for test servers."""

from random import Random

from minikafka.bench import servers


def test_a_port_is_not_returned_twice(monkeypatch):
    monkeypatch.setattr(servers, "Random", lambda: Random(1))
    assert servers.free_port() != servers.free_port()
