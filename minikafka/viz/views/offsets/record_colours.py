"""The colours of the records in `Offsets`, and those marks that do not depend on a reader."""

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
    """Gives each record its colour, which stands for either its key or its transactional id."""

    def __init__(self, run: Run, partitions: list[Partition], equals: dict[Sent, Sent]) -> None:
        self._run = run
        self._equals: dict[Place, tuple[str, Sent | None]]
        self._equals = {(old.batch, old.offset): ("earlier", new) for new, old in equals.items()}
        self._equals |= {(new.batch, new.offset): ("equal", new) for new in equals}

        writes = [write for write in run.account.writes.all if write.partition in partitions]
        self.late = set(_overtaken(writes))
        self.kind, self.names = _legend(run, writes)
        if self.names.pop(0, None) and self.names:  # all without a colour of their own share 0
            self.names[0] = "others"

    def look(self, record: Stored, moment: int) -> Look:
        """A record's colour, with a mark for its state, or else for being a duplicate."""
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


def _legend(run: Run, writes: list[Write]) -> tuple[str, dict[int, str]]:
    """What the colours stand for ("key" or "transaction"), and the name for each colour.

    Transactions get the colours if one is open or aborted, or if no key repeats.
    """
    keys = Counter(bytes(send.key) for write in writes for send in write.sends if send.key)
    has_repeated_key = any(count > 1 and run.colours.of_key(key) for key, count in keys.items())
    states = {write.transaction for write in writes} - {""}
    if states - {"committed"} or (states and not has_repeated_key):
        producers = {batch.transaction for write in writes for batch in write.appends}
        names = {}
        for producer, name in run.colours.transactional_ids.items():
            if producer in producers:
                names[run.colours.of_transaction(producer)] = name
        return "transaction", names
    if has_repeated_key:
        return "key", {run.colours.of_key(key): text_of(key) or "" for key in keys}
    return "key", {}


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
