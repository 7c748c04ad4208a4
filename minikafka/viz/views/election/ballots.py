"""The voters of a run and their requests to each other, as election.js draws them.

The roles, timers and faults come from voters.py. A response does not say why a vote was refused,
so each request also has those facts about its voter that can be the reason.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple, NotRequired, TypedDict

from minikafka.node import MS, Request
from minikafka.simulator.account.history import ABSENT
from minikafka.trace import Event
from minikafka.viz.kit.run import Missing, Run, counted, left_out
from minikafka.viz.kit.trace_index import LIFE, METADATA_TOPIC, UP, api_of, exchange_of
from minikafka.viz.views.election.voters import Cut, Role, Voters
from minikafka.viz.views.replica_logs.partition import HARMS

MOST_VOTERS = 5
AFTERMATH_US = 500_000
"""How long the scene goes on after an election, so that the winner can announce itself."""
USUAL_TIMEOUT_US = 2_000_000
"""If the timeout is unknown, this value only decides how many earlier messages are read."""
CHANGES = (*LIFE, "cut", "healed", "quorum_role")
APIS = ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch")
NO_ELECTION = "There is no election in this span. Choose a wider one, or kill the leader."

Route = TypedDict("Route", {"from": str, "to": str})


class Ballot(Route, total=False):
    """A Raft request with its response: for a vote, or to announce a term's beginning or end.

    Times are in µs since the run began. A key is missing if its event has not happened. `answered`
    and the keys after `known` are only for votes and pre-votes.
    """

    title: str  # "Pre-vote", or one of APIS
    sent: int
    arrived: int  # when the request reached the voter
    answered: int  # when the voter sent its response
    known: int  # when the response reached the sender
    is_granted: bool
    later_term: int  # the voter's term, if it is after the candidate's
    voted_for: str | None  # who has the voter's vote in the candidate's term; not for a pre-vote
    is_behind: bool  # whether the candidate's log is behind the voter's


class Scene(TypedDict):
    """What election.js draws. Times are in µs since the run began."""

    controllers: list[str]  # the voters; `Voters` describes the next six columns
    quorum: dict[str, list[Role]]
    life: dict[str, list[tuple[int, int]]]
    harms: dict[str, list[tuple[int, str]]]
    timeouts: dict[str, list[tuple[int, int, int]]]
    cuts: list[Cut]
    heard: dict[str, list[int]]
    fetch_timeout_us: int | None  # None if the voters' config is unknown
    faults: list[tuple[int, str, str]]  # a time, a voter, and what has happened to it
    requests: list[Ballot]
    since: int  # the start of the election
    until: int  # the voters' last change
    end: int  # of the picture
    last_since: NotRequired[int]  # the start of the last election, if the whole run is drawn
    is_fast: bool  # whether fast.failover.enable is set
    timers: dict[str, list[tuple[int, int]]]
    """For each voter: when it has set a random timer, and when that is due. A tiny one has none."""
    logs: dict[str, list[tuple[int, int, int]]]
    """For each voter's metadata log: a time, its end offset, and the term of its last record."""
    reigns: list[tuple[int, int, str]]
    """From when, until when, and who has led. It is empty if the run has no other election."""


class Turn(NamedTuple):
    """A voter, and the time in µs at which it has taken a role such as leader."""

    time: int
    voter: str


class Span(NamedTuple):
    """When an election begins and ends, and how many other elections the run has.

    Times are in µs since the run began. The picture goes on for up to AFTERMATH_US after `until`.
    """

    since: int  # the start of the election
    until: int  # the voters' last change
    others: int = 0  # without the election that starts the cluster


class Quorum:
    """Finds and describes the elections among the voters of one cluster.

    It takes the cluster in which a role has changed last. Raises Missing unless that cluster has 2
    to 5 voters.
    """

    def __init__(self, run: Run) -> None:
        self.run = run
        hosts = run.sim.cluster_hosts() if run.is_whole else []  # those that acts can name
        self.past = Voters(run.history, hosts[0].cluster if hosts else None)
        self.voters = self.past.names
        count = len(self.voters)
        if not 2 <= count <= MOST_VOTERS:
            raise Missing(
                f"This view needs 2 to {MOST_VOTERS} voters, and this run has {count or 'none'}. "
                "Start three with sim.cluster(brokers=3, controllers=3)."
            )
        self.observers = len(run.servers(self.past.cluster)) - count  # the brokers without a vote

        # The engine and a tiny Kafka keep their configs in different places. A bare trace has none.
        node = next((it.node for it in run.sim.cluster_hosts() if it.name in self.voters), None)
        config = getattr(node, "config", None)
        of_quorum = getattr(getattr(node, "quorum", None), "config", config)
        timeout_ms = getattr(of_quorum, "controller_quorum_fetch_timeout_ms", None)
        self.timeout_us: int | None = None if timeout_ms is None else timeout_ms * MS
        self.is_fast = bool(getattr(config, "fast_failover_enable", None))

    def draw(self, span: Span) -> Scene:
        """The data that election.js draws for a span: the voters' states, and their requests."""
        past = self.past
        end = min(span.until + AFTERMATH_US, self.run.until)
        near = range(span.since - 2 * (self.timeout_us or USUAL_TIMEOUT_US), end + 1)
        faults = past.events(*HARMS, "timeouts_moved")
        ballots = _Ballots(self.run, self.voters).by_exchange.values()
        return Scene(
            controllers=self.voters,
            quorum=past.roles,
            life=past.lives,
            harms=past.harms,
            timeouts=past.timeouts,
            cuts=past.cuts(),
            heard=past.contacts(near),
            fetch_timeout_us=self.timeout_us,
            faults=[(time, node, what.get("how", kind)) for time, node, kind, _, what in faults],
            requests=[ballot for ballot in ballots if ballot["sent"] in near],
            since=span.since,
            until=span.until,
            end=end,
            is_fast=self.is_fast,
            timers={name: self._timers(name, near) for name in self.voters},
            logs={name: self._log(name, near) for name in self.voters},
            reigns=list(self._reigns()) if span.others else [],
        )

    def _timers(self, voter: str, near: range) -> list[tuple[int, int]]:
        return [
            (time, time + what["in_us"])
            for time, node, _, _, what in self.run.history.index.calls("election_timer")
            if node == voter and time in near
        ]

    def _log(self, voter: str, near: range) -> list[tuple[int, int, int]]:
        """The changes of a voter's metadata log. Of earlier ones, each term keeps only its last."""
        history = self.run.history
        log = history.partition_at((METADATA_TOPIC, 0)).logs.get(voter)
        changes: list[tuple[int, int, int]] = []
        for moment, end in log.end if log else ():
            time = history.time_of(moment)
            last = log and log.batch_with(end - 1, moment)
            term = last.epoch if last else 0
            if time < near.start and changes and changes[-1][2] == term:
                changes.pop()
            if time < near.stop and end != ABSENT:
                changes.append((time, end, term))
        return changes

    def notes(self, span: Span) -> Iterator[str]:
        if span.others:
            yield left_out(election=span.others)
            yield "Choose one with until_ms=."
        if self.observers:
            yield f"The cluster also has {counted(self.observers, 'broker')} without a vote."

    def last_election(self) -> Span:
        """The span of the run's last election, which may still be undecided.

        A voter that asks for votes in vain counts only if no leader was ever replaced. Raises
        Missing if the chosen part of the run has no election.
        """
        run = self.run
        all_wins = self._becoming("Leader")
        wins = [win for win in all_wins if win.time <= run.until]
        won, winner = wins[-1] if wins else (-1, self.voters[0])
        asks = [time for time, _ in self._becoming("Prospective") if run.since <= time <= run.until]
        faults = list(self._fault_times())

        # Is the last win the end of the last election, or has another one begun since?
        has_ended = self._has_ended(winner, won)
        last_ask = max(asks, default=0)
        is_challenged = len(wins) == 1 and any(won < time <= last_ask for time in faults)
        is_undecided = has_ended or is_challenged or won < run.since
        if is_undecided:
            previous_win = won
            until = run.until
        else:
            previous_win = wins[-2].time if len(wins) > 1 else -1
            until = won

        # The election begins with the first fault, resignation or pre-vote after the previous win.
        resignations = [time for time, _ in self._becoming("Resigned") if time >= run.since]
        starts = [time for time in faults + resignations + asks if previous_win < time <= until]
        has_begun = starts and (has_ended or asks)
        if is_undecided and not has_begun:
            raise Missing(NO_ELECTION)
        since = min(starts, default=run.since)

        # The picture goes on until the voters' last change.
        for _, event in run.events(*CHANGES):
            if event.node in self.voters:
                until = max(until, event.time)
        others = sum(is_undecided or win.time != won for win in all_wins[1:])
        return Span(since, until, others)

    def _has_ended(self, winner: str, won: int) -> bool:
        """Whether the leader that was elected at the time `won` is down or has changed its role."""
        until = self.run.until
        is_up = False
        for time, life in self.past.lives[winner]:
            if time <= until:
                is_up = life == UP
        if not is_up:
            return True
        return any(won < time <= until for time, *_ in self.past.roles[winner])

    def _reigns(self) -> Iterator[tuple[int, int, str]]:
        """From when and until when each elected controller has led the quorum, with its name.

        A winner leads until it fails, takes another role, or is replaced.
        """
        until = self.run.until
        wins = [win for win in self._becoming("Leader") if win.time <= until]
        ends = {}
        for voter in self.voters:
            failures = [time for time, life in self.past.lives[voter] if life != UP]
            ends[voter] = sorted(failures + [time for time, *_ in self.past.roles[voter]])
        for (won, voter), successor in pairwise([*wins, Turn(until, "")]):
            later = bisect_right(ends[voter], won)
            yield won, min([successor.time, *ends[voter][later : later + 1]]), voter

    def _becoming(self, wanted: str) -> list[Turn]:
        """When each voter has taken the role `wanted`, in order of time."""
        turns = []
        for voter in self.voters:
            for time, role, *_ in self.past.roles[voter]:
                if role == wanted:
                    turns.append(Turn(time, voter))
        return sorted(turns)

    def _fault_times(self) -> Iterator[int]:
        """The times of the voters' faults in the chosen span. A cut counts only between voters."""
        for _, event in self.run.events(*HARMS):
            other = event.what.get("to", event.node)
            if self._are_voters(event.node, other):
                yield event.time

    def _are_voters(self, *names: str) -> bool:
        return set(names).issubset(self.voters)


class _Ballots:
    """Collects the voters' election requests from a trace, and follows each to its response."""

    def __init__(self, run: Run, voters: list[str]) -> None:
        self.by_exchange: dict[object, Ballot] = {}
        self._history = run.history
        self._questions: dict[object, Any] = {}  # by exchange
        self._votes: dict[tuple[str, int], str] = {}  # by voter and term
        for moment, event in run.history.index.events("quorum_role", *APIS):
            _, node, kind, _, what = event
            if node not in voters:
                continue
            if kind == "quorum_role" and what["role"] == "Candidate":
                self._votes[node, what["epoch"]] = node
            elif kind in ("sent", "delivered"):
                self._on_message(moment, event)

    def _on_message(self, moment: int, event: Event) -> None:
        message = event.what
        key = exchange_of(message)
        is_request = isinstance(message, Request)
        if event.kind == "delivered":
            ballot = self.by_exchange[key]
            if is_request:
                ballot.setdefault("arrived", event.time)
            else:
                ballot.setdefault("known", event.time)
        elif is_request:
            self._questions[key] = _entry(event)
            is_pre_vote = getattr(self._questions[key], "pre_vote", None)
            self.by_exchange[key] = {
                "title": "Pre-vote" if is_pre_vote else api_of(message),
                "from": event.node,
                "to": message.channel.server.partition(":")[0],
                "sent": event.time,
            }
        elif api_of(message) == "Vote" and _entry(event):
            self._on_vote(moment, event, self.by_exchange[key], self._questions[key])

    def _on_vote(self, moment: int, event: Event, ballot: Ballot, question: Any) -> None:
        """Add a voter's answer to a `Ballot`, with the facts that could explain a refusal."""
        voter = event.node
        answer = _entry(event)
        term = question.replica_epoch
        ballot["answered"] = event.time
        ballot["is_granted"] = answer.vote_granted
        if answer.leader_epoch > term:
            ballot["later_term"] = answer.leader_epoch
        if not question.pre_vote:
            if answer.vote_granted:
                self._votes[voter, term] = ballot["from"]
            ballot["voted_for"] = self._votes.get((voter, term))
        log = self._history.partition_at((METADATA_TOPIC, 0)).logs[voter]
        last = log.batch_with(log.end.at(moment) - 1, moment)
        if last is not None:
            candidates_end = (question.last_offset_epoch, question.last_offset)
            ballot["is_behind"] = candidates_end < (last.epoch, last.end)


def _entry(event: Event) -> Any:
    """A message's entry for the metadata log. A response with a general error has none."""
    topics = event.what.body.topics
    return topics[0].partitions[0] if topics else None
