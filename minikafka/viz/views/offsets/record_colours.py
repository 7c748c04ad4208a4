"""What the records of `Offsets` look like before anybody reads them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from minikafka.simulator.account.history import NOT_YET, Partition
from minikafka.simulator.account.reads import Place
from minikafka.simulator.account.sends import Write
from minikafka.simulator.account.texts import text_of
from minikafka.viz.views.offsets.duplicates import Sent
from minikafka.viz.views.offsets.logs import Stored
from minikafka.viz.views.offsets.stripes import Look
from minikafka.viz.views.run import Run


class Paint:
    """A picture colours either keys or transactions. Keys that never repeat stay grey."""

    def __init__(self, run: Run, partitions: list[Partition], equals: dict[Sent, Sent]) -> None:
        self._run = run
        self._equals: dict[Place, tuple[str, Sent | None]]
        self._equals = {(old.batch, old.offset): ("earlier", new) for new, old in equals.items()}
        self._equals |= {(new.batch, new.offset): ("equal", new) for new in equals}
        self.names: dict[int, str] = {}  # of the colours
        writes = [each for each in run.account.writes.all if each.partition in partitions]
        keys = Counter(bytes(it.key) for each in writes for it in each.sends if it.key)
        has_keys = any(count > 1 and run.colours.of_key(key) for key, count in keys.items())
        results = {write.transaction for write in writes} - {""}
        self.kind = "key"
        if results - {"committed"} or (results and not has_keys):
            self.kind = "transaction"
            producers = {batch.transaction for write in writes for batch in write.appends}
            for producer, name in run.colours.transactional_ids.items():
                if producer in producers:
                    self.names[run.colours.of_transaction(producer)] = name
        elif has_keys:
            self.names = {run.colours.of_key(key): text_of(key) or "" for key in keys}
        if self.names.pop(0, None) and self.names:
            self.names[0] = "others"
        self.late = set(_overtaken(writes))

    def look(self, record: Stored, moment: int) -> Look:
        offset, batch, state = record
        send = self._run.account.writes.send_at(batch, offset)
        colour = 0
        if batch and self.kind == "transaction":
            colour = self._run.colours.of_transaction(batch.transaction)
        elif self.names and send:
            colour = self._run.colours.of_key(send.key or None)
        if state:
            return Look(colour, state)
        copies = send.write.kept if send and send.write and send.write.is_written_twice else []
        times = sum(copy.written <= moment for copy in copies)
        if times > 1:
            return Look(colour, "original" if batch is copies[0] else "copy", times=times)
        mark, later = self._equals.get((batch, offset), ("", None))
        if later and later.batch.written <= moment:
            return Look(colour, mark, times=2)
        return Look(colour)


def _overtaken(writes: list[Write]) -> Iterator[Place]:
    """The records whose retry has reached the log after a later record of the same producer."""
    earliest: dict[tuple[str, Partition], int] = {}
    for write in reversed(writes):
        for batch in write.kept[:1]:
            route = (write.producer, write.partition)
            if batch.written <= earliest.get(route, NOT_YET):
                earliest[route] = batch.written
            elif len(write.attempts) > 1:  # two producers may share a name
                yield from ((batch, offset) for offset in write.offsets_in(batch))
