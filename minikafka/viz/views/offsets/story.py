"""The steps of `Offsets`: who has written, read, moved and committed. offsets.js draws them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import zip_longest
from typing import NotRequired, TypedDict

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.kills import KILLS, Kill
from minikafka.viz.kit.kills import kills_to_tell
from minikafka.viz.kit.run import (
    Missing,
    Run,
    Texts,
    first_few,
    first_moment,
    left_out,
    moment_of,
    paragraph,
)
from minikafka.viz.kit.waiting import empty_text, untold_kills, waits_in, waits_text
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.duplicates import Sent, equals_in
from minikafka.viz.views.offsets.filters import Choice
from minikafka.viz.views.offsets.log_changes import deeds_of
from minikafka.viz.views.offsets.logs import (
    MOST_NAMED,
    MOST_PARTITIONS,
    Lane,
    Logs,
    choices_text,
    record_of,
)
from minikafka.viz.views.offsets.moves import Moves, State, Turn
from minikafka.viz.views.offsets.record_colours import Paint
from minikafka.viz.views.offsets.sentences import ROUTINE, Sentences
from minikafka.viz.views.offsets.series import pieces_of, series_of, tellings_of
from minikafka.viz.views.offsets.skew import keyless_text
from minikafka.viz.views.offsets.track import MOST_READERS, ReadRow, Track

MOST_IN_ORDER = 40  # records in the comparison of sending order and reading order
NOTABLE = (
    "lose", "miss", "drop", "repeat", "equal", "rekey", "delete", "compact",
    "reset", "alter", "seek", "grow", "commit", "begin",
)  # fmt: skip
"""The kinds of `Deed` that the summary of a run may mention, the most surprising first."""


class Step(TypedDict):
    """One picture of the replay, with its sentence."""

    sentence: str  # "" on the way to a later step, whose sentence tells this one too
    briefer: list[str]  # what replaces it in each briefer telling; empty if it always stays
    time: int  # in µs
    rows: list[ReadRow]  # one for each lane
    who: str  # the client or group that acts, if any
    kind: str  # a `Deed.kind`; "" if it has none or several. See also `Offsets._note_act`
    moment: int  # the id of the event after which the rows are taken
    turns: list[Turn]  # what leads to this picture; the moves of one turn play together


class Received(TypedDict):
    """A record in the comparison of sending order and reading order."""

    record: Texts
    colour: int
    sent: int  # its place in the order of sending, from 0
    reader: str
    lane: int  # an index into `Film.lanes`
    offset: int
    moment: int  # the id of the event at which it was read


class Film(TypedDict):
    """Everything that offsets.js draws."""

    lanes: list[Lane]  # one for each partition in the picture
    steps: list[Step]
    coloured: str  # what a record's colour stands for: "key" or "transaction"
    legend: list[list[int | str]]  # the number of each colour, and its key or transactional id
    order: list[Received]  # in the order of reading; empty unless that differs from sending
    key: NotRequired[int]  # a new one makes the built-in story play
    is_over: NotRequired[bool]  # the built-in story has no more orders


class Story:
    """Turns a run into the `film` that `Offsets` draws, and a `note` on what is left out.

    Raises Missing if the run has no log.
    """

    def __init__(
        self,
        run: Run,
        group: str | None = None,
        client: str | None = None,
        most_named: int = MOST_NAMED,
    ) -> None:
        self.run = run
        self.logs = Logs(run, most_named)
        self.choice = Choice(self.logs, group, client)
        self.partitions = self._existing_partitions()
        self.say = Sentences(self.logs, self.partitions)

        equals = equals_in(run.account)
        self.history: dict[Partition, list[Deed]] = {each: [] for each in self.partitions}
        self.deeds: list[Deed] = []  # only those in the chosen span
        self._collect_deeds(equals)
        self.notable = [deed for deed in reversed(self.deeds) if deed.kind in NOTABLE]
        self.notable.sort(key=lambda deed: NOTABLE.index(deed.kind))
        self.kills = self._kills(group)

        self.tracks = self._choose_tracks()
        self.paint = Paint(run, list(self.tracks), equals)
        self.order = self._order()
        self.moves = Moves(self.logs, self.tracks)
        self._shown = run.last  # the moment of the latest step; nothing leads to the first one

        self.film = Film(
            lanes=[self.logs.lane(partition) for partition in self.tracks],
            steps=list(self._steps()),
            coloured=self.paint.kind,
            legend=[[colour, name] for colour, name in self.paint.names.items()],
            order=self.order,
        )
        self.note = self._note()

    def _existing_partitions(self) -> list[Partition]:
        last = self.run.last
        existing = [each for each in self.choice.partitions if first_moment(each.leader) <= last]
        if not existing:
            raise Missing(empty_text(self.run, "logs", "This run has no log yet."))
        return existing

    def _collect_deeds(self, equals: Iterable[Sent]) -> None:
        deeds = [*deeds_of(self.logs, self.partitions, equals), *self.logs.cursors.deeds]
        for deed in sorted(filter(self.choice.has, deeds), key=moment_of):
            if deed.partition not in self.history or deed.moment > self.run.last:
                continue
            self.history[deed.partition].append(deed)
            if deed.moment > self.run.before:
                self.deeds.append(deed)

    def _kills(self, group: str | None) -> list[Kill]:
        run = self.run
        topics = {partition.topic for partition in self.partitions}
        consumers = self._consumers()
        kills = kills_to_tell(run.account, consumers, topics, self.choice.clients, run.before)
        if not group:
            return kills
        return [kill for kill in kills if self.logs.is_in(group, kill.node, kill.moment)]

    def _consumers(self) -> set[str]:
        """The consumers that read the chosen partitions, or whose programs write to them."""
        account = self.run.account
        writes = (write for write in account.writes.all if write.partition in self.history)
        programs = {account.programs.get(write.producer) for write in writes} - {None}
        readers = {who for partition in self.partitions for who in self.logs.cursors[partition]}
        readers &= self.choice.readers
        if self.choice.clients:
            return readers
        all_readers = {read.consumer for read in account.reads.all}
        return readers | {who for who in all_readers if account.programs.get(who) in programs}

    # --- steps ---
    def _steps(self) -> Iterator[Step]:
        last = self.run.last
        kills = [kill for kill in self.kills if kill.moment > self.run.before]
        series = series_of(self.deeds, kills, self.tracks)
        if series:
            first = series[0].deeds[0]
            yield self._step(self._moment_before(first), [], self.say.opening(first))
        keyless = keyless_text(self.run, self.partitions) if self.deeds else ""
        if len(self.deeds) == 1 and not self.kills:
            lesson = self.say.lesson(self.deeds[0])
            yield self._step(last, self.deeds, self._ending(paragraph(lesson, keyless)))
            return

        tellings = tellings_of(series)
        pieces = list(pieces_of(tellings[0]))
        for piece, following in zip_longest(pieces, pieces[1:]):
            deeds = [deed for each in piece.series for deed in each.deeds]
            if deeds[-1].kind in KILLS.values():  # a later picture might already show the restart
                moment = deeds[-1].moment
            elif following is None:
                moment = last
            else:
                moment = max(deeds[-1].moment, self._moment_before(following.series[0].deeds[0]))
            sentence, *briefer = (
                self.say.series(telling[piece.end]) if piece.end in telling else ""
                for telling in tellings
            )
            step = self._step(moment, deeds, sentence, is_mixed=len(piece.series) > 1)
            step["briefer"] = briefer
            yield step

        kills = untold_kills(self.kills, waits_in(self.run, "logs", self.choice.clients))
        summary = self.say.summary(self.deeds, self.notable, self.choice.readers, kills)
        if self.order and summary:
            summary += " The records were not read in the order of sending."
        yield self._step(last, [], self._ending(paragraph(summary, keyless)))

    def _moment_before(self, deed: Deed) -> int:
        """The last moment at which a write, a read or another `Deed` has no visible effect yet.

        A poll reports its new position a few events before its read.
        """
        events = self.run.trace.events
        moment = deed.moment
        while deed.kind == "read" and moment and events[moment].time == events[deed.moment].time:
            _, node, kind, _, what = events[moment]
            is_own = (node, kind) == (deed.who, "position") and what["offset"] >= deed.end
            if is_own and self.run.history.partition_of(what) is deed.partition:
                return moment - 1
            moment -= 1
        return deed.moment - 1

    def _step(self, moment: int, deeds: list[Deed], sentence: str, is_mixed: bool = False) -> Step:
        """The picture after some `Deed`s. It highlights their records, unless it `is_mixed`."""
        shown = [] if is_mixed else deeds
        happened = deeds[-1].moment if deeds else max(0, moment)
        turns = self.moves.of(deeds, self._shown, moment)
        self._shown = moment
        changes = [turn[0].time for turn in turns if isinstance(turn[0], State)]
        return Step(
            sentence=sentence,
            briefer=[],
            time=max(self.run.since, self.run.history.time_of(happened), *changes),
            rows=[track.row(moment, shown, self.paint) for track in self.tracks.values()],
            who=self.logs.name(shown[0].who) if shown else "",
            kind=shown[0].kind if shown else "",
            moment=moment,
            turns=turns,
        )

    def _order(self) -> list[Received]:
        """The records that a topic's only reader has got, unless they came in order of sending."""
        account = self.run.account
        reads = [read for read in account.reads.all if read.partition in self.tracks]
        reads = [read for read in reads if read.consumer in self.choice.readers and read.is_polled]
        if sum(len(read.offsets) for read in reads) > MOST_IN_ORDER:
            return []
        reads = [single for read in reads for single in read.singles()]
        found = (account.writes.send_at(read.batch, read.offsets.start) for read in reads)
        sends = [send for send in found if send]
        numbers = [*map(account.writes.in_order(sends).index, sends)]
        is_alone = len({(read.consumer, read.partition.topic) for read in reads}) == 1
        if not is_alone or len(set(numbers)) < len(reads) or numbers == sorted(numbers):
            return []
        return [
            Received(
                record=record_of(read.batch, read.offsets.start),
                colour=self.paint.colour(read.batch, read.offsets.start),
                sent=number,
                reader=self.logs.name(read.consumer),
                lane=list(self.tracks).index(read.partition),
                offset=read.offsets.start,
                moment=read.moment,
            )
            for read, number in zip(reads, numbers, strict=True)
        ]

    def _ending(self, said: str) -> str:
        """The last step's text: `said`, or else that nothing has happened, and who still waits."""
        if not said:
            if not self.run.has_span:
                return empty_text(self.run, "logs", "No record has reached the log.")
            said = "Nothing was written or read in this time."
        return paragraph(said, waits_text(self.run, "logs", self.choice.clients))

    def _note(self) -> str:
        tracks = self.tracks.values()
        hidden_readers = [name for track in tracks for name in track.all_readers[MOST_READERS:]]
        hidden_groups = [name for track in tracks for name in track.all_groups[MOST_READERS:]]
        return paragraph(
            choices_text("client", map(self.logs.name, hidden_readers)),
            choices_text("group", hidden_groups),
            left_out(partition=len(self.partitions) - len(self.tracks)),
            self.logs.note_on(self.choice.readers),
        )

    def _choose_tracks(self) -> dict[Partition, Track]:
        """The partitions to draw: first those with a loss, a seek or the like, then the longest."""
        wanted = [deed.partition for deed in self.notable if deed.kind not in ROUTINE]
        wanted += sorted(self.partitions, key=self.logs.ends.__getitem__, reverse=True)
        chosen = first_few(wanted, MOST_PARTITIONS)
        return {
            partition: Track(self.logs, partition, deeds, self.choice, self.kills)
            for partition, deeds in self.history.items()
            if partition in chosen
        }
