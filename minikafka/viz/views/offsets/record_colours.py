"""The colours of the records in `Offsets`, and those marks that do not depend on a reader."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cache
from itertools import chain, repeat

from minikafka.simulator.account.history import NOT_YET, Batch, Partition
from minikafka.simulator.account.reads import Place
from minikafka.simulator.account.sends import Write
from minikafka.simulator.account.texts import text_of
from minikafka.viz.kit.run import Run
from minikafka.viz.views.offsets.duplicates import Sent
from minikafka.viz.views.offsets.logs import Stored, edges_of
from minikafka.viz.views.offsets.stripes import Look


class Paint:
    """Gives each record its colour, which stands for either its key or its transactional id."""

    def __init__(self, run: Run, partitions: list[Partition], equals: dict[Sent, Sent]) -> None:
        self._run = run
        self._equals: dict[Place, tuple[str, Sent | None]]
        self._equals = {(old.batch, old.offset): ("earlier", new) for new, old in equals.items()}
        self._equals |= {(new.batch, new.offset): ("equal", new) for new in equals}

        writes = [write for write in run.account.writes.all if write.partition in partitions]
        late = list(_overtaken(writes))
        self.late = {(it.kept[0], offset) for it in late for offset in it.offsets_in(it.kept[0])}
        self.edges: dict[Partition, set[int]] = defaultdict(set)
        """The offsets at which a mark begins or ends."""
        for write in [*late, *(write for write in writes if write.is_written_twice)]:
            for offsets in map(write.offsets_in, write.kept):
                self.edges[write.partition] |= {offsets.start, offsets.stop}
        facts: dict[Partition, list[tuple[object, int]]] = defaultdict(list)
        for new, old in equals.items():
            facts[old.write.partition].append(((old.batch, new.batch), old.offset))
            facts[new.write.partition].append(((new.batch, None), new.offset))
        for partition, own in facts.items():
            self.edges[partition] |= edges_of(own)

        self._letters: dict[bytes | None, str]
        self._letters = {key: chr(colour) for key, colour in run.colours.keys.items() if key}
        self._key_colours_in = cache(self._find_key_colours)
        self.kind, self.names = _legend(run, writes)
        if self.names.pop(0, None) and self.names:  # all without a colour of their own share 0
            self.names[0] = "others"

    def colour(self, batch: Batch | None, offset: int) -> int:
        if batch and self.kind == "transaction":
            return self._run.colours.of_transaction(batch.transaction)
        return ord(self._key_colours_in(batch)[offset - batch.base]) if batch and self.names else 0

    def key_colours(self, partition: Partition, moment: int) -> str:
        """The colour of each record in a log, for `stripes_of`. "" unless keys have colours."""
        if self.kind != "key" or not self.names:
            return ""
        log = partition.log_at(moment)
        end = log.end.at(moment)
        parts = []
        offset = 0
        while offset < end:
            batch = log.batch_with(offset, moment)
            parts.append(self._key_colours_in(batch)[offset - batch.base :] if batch else chr(0))
            offset += len(parts[-1])
        return "".join(parts)

    def _find_key_colours(self, batch: Batch) -> str:
        colours = [chr(0)] * (batch.end - batch.base)
        for write in self._run.account.writes.writes_in(batch):
            first = write.offsets_in(batch).start - batch.base
            letters = map(self._letters.get, write.keys, repeat(chr(0)))
            colours[first : first + write.count] = letters
        return "".join(colours)

    def look(self, records: Stored, moment: int) -> Look:
        """The first record's colour, with a mark for its state, or else for being a duplicate."""
        offsets, batch, state = records
        offset = offsets.start
        colour = self.colour(batch, offset)
        if state:
            return Look(colour, state)

        writes = self._run.account.writes.writes_in(batch) if batch else []
        twice = (write for write in writes if write.is_written_twice)
        copies = next((it.kept for it in twice if batch and offset in it.offsets_in(batch)), [])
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
    keys: Counter[bytes | None] = Counter()
    if run.colours.keys:
        keys.update(chain.from_iterable(write.keys for write in writes))
    del keys[None], keys[b""]
    has_repeated_key = any(keys[key] > 1 for key in run.colours.keys)
    states = {write.transaction for write in writes} - {""}
    if states - {"committed"} or (states and not has_repeated_key):
        producers = {batch.transaction for write in writes for batch in write.appends}
        names = {}
        for producer, name in run.colours.transactional_ids.items():
            if producer in producers:
                names[run.colours.of_transaction(producer)] = name
        return "transaction", names
    if has_repeated_key:
        examples = {run.colours.of_key(key): key for key in keys}
        return "key", {colour: text_of(key) or "" for colour, key in examples.items()}
    return "key", {}


def _overtaken(writes: list[Write]) -> Iterator[Write]:
    """The batches whose retry has reached the log after a later record of the same producer."""
    earliest: dict[tuple[str, Partition], int] = {}
    for write in reversed(writes):
        for batch in write.kept[:1]:
            route = (write.producer, write.partition)
            if batch.written <= earliest.get(route, NOT_YET):
                earliest[route] = batch.written
            elif len(write.attempts) > 1:  # two producers may share a name
                yield write
