"""The groups of a run."""

from minikafka.simulator.account.entries import Entries


class Groups:
    def __init__(self, entries: Entries) -> None:
        self._entries = entries
