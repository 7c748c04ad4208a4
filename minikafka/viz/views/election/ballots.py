"""The voters of a run and their requests to each other, as election.js draws them.

The roles, timers and faults are columns of a `Scene`. A response does not say why a vote
was refused, so each request also has those facts about its voter that can be the reason.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple, TypedDict

from minikafka.node import MS, Request, Response
from minikafka.simulator.account.history import ABSENT, cluster_of
from minikafka.trace import NO_CAUSE, Event, Trace
from minikafka.viz.kit.link_changes import together
from minikafka.viz.kit.run import Missing, Run, counted, left_out
from minikafka.viz.kit.trace_index import (
    LIFE,
    METADATA_TOPIC,
    QUORUM_FETCH,
    UP,
    Index,
    api_of,
    exchange_of,
)
from minikafka.viz.scene.scene import Scene
from minikafka.viz.scene.scene import scene as scene_of
from minikafka.viz.views.replica_logs.partition import HARMS

MOST_VOTERS = 5
AFTERMATH_US = 500_000
"""How long the scene goes on after an election, so that the winner can announce itself."""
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


class Details(TypedDict):
    """What election.js needs beyond a `Scene`. Times are in µs since the run began."""

    faults: list[tuple[int, str, str]]  # a time, a voter, and what has happened to it
    requests: list[Ballot]
    since: int  # the start of the election
    until: int  # the voters' last change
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
        self.whole = _scene_of_quorum(run.trace, run.sim.now)

        roles = self.whole.quorum
        last_to_change = max(roles, key=lambda name: roles[name][-1][0], default="")
        cluster = cluster_of(last_to_change)
        self.voters = sorted(name for name in roles if cluster_of(name) == cluster)
        count = len(self.voters)
        if not 2 <= count <= MOST_VOTERS:
            raise Missing(
                f"This view needs 2 to {MOST_VOTERS} voters, and this run has {count or 'none'}. "
                "Start three with sim.cluster(brokers=3, controllers=3)."
            )
        hosts = run.sim.cluster_hosts(cluster)
        self.observers = len(hosts) - count  # how many brokers have no vote

        # The engine and a tiny Kafka keep their configs in different places.
        node = next(host.node for host in hosts if host.name in self.voters)
        raft = getattr(node, "quorum", None)
        config = getattr(raft, "config", node.config)
        timeout_ms = getattr(config, "controller_quorum_fetch_timeout_ms", 0)
        self.timeout_us = timeout_ms * MS or self.whole.fetch_timeout_us
        self.is_fast = bool(getattr(node.config, "fast_failover_enable", None))

    def draw(self, span: Span) -> tuple[Scene, Details]:
        """The data that election.js draws for a span: the voters' states, and their requests."""
        whole = self.whole
        end = min(span.until + AFTERMATH_US, self.run.until)
        near = range(span.since - 2 * self.timeout_us, end + 1)
        scene = Scene(
            controllers=self.voters,
            end=end,
            fetch_timeout_us=self.timeout_us,
            cuts=self._cuts(),
            harms=whole.harms,
            timeouts=whole.timeouts,
        )
        for name in self.voters:
            scene.quorum[name] = whole.quorum[name]
            scene.life[name] = whole.life[name]
        for name, times in whole.heard.items():
            scene.heard[name] = [time for time in times if time in near]

        faults = self._events(*HARMS, "timeouts_moved")
        ballots = _Ballots(self.run, self.voters).by_exchange.values()
        return scene, Details(
            faults=[(time, node, what.get("how", kind)) for time, node, kind, _, what in faults],
            requests=[ballot for ballot in ballots if ballot["sent"] in near],
            since=span.since,
            until=span.until,
            is_fast=self.is_fast,
            timers={name: self._timers(name, near) for name in self.voters},
            logs={name: self._log(name, near) for name in self.voters},
            reigns=list(self._reigns()) if span.others else [],
        )

    def _timers(self, voter: str, near: range) -> list[tuple[int, int]]:
        return [
            (time, time + what["in_us"])
            for time, node, kind, _, what in self.run.trace.reports
            if (node, kind) == (voter, "election_timer") and time in near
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

    def _cuts(self) -> list[list[Any]]:
        """The cut network links between voters, each as [since, until, from, to].

        Cuts that begin or end together get the same time.
        """
        events = [each for each in self._events("cut", "healed") if each.what["to"] in self.voters]
        joined = together(self.run.trace, enumerate(events))
        times = {old.time: new.time for old, (_, new) in zip(events, joined, strict=True)}
        return [
            [times[since], times.get(until, until), *link]
            for since, until, *link in self.whole.cuts
            if self._are_voters(*link)
        ]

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
        for time, life in self.whole.life[winner]:
            if time <= until:
                is_up = life == UP
        if not is_up:
            return True
        return any(won < time <= until for time, *_ in self.whole.quorum[winner])

    def _reigns(self) -> Iterator[tuple[int, int, str]]:
        """From when and until when each elected controller has led the quorum, with its name.

        A winner leads until it fails, takes another role, or is replaced.
        """
        until = self.run.until
        wins = [win for win in self._becoming("Leader") if win.time <= until]
        ends = {}
        for voter in self.voters:
            failures = [time for time, life in self.whole.life[voter] if life != UP]
            ends[voter] = sorted(failures + [time for time, *_ in self.whole.quorum[voter]])
        for (won, voter), successor in pairwise([*wins, Turn(until, "")]):
            later = bisect_right(ends[voter], won)
            yield won, min([successor.time, *ends[voter][later : later + 1]]), voter

    def _becoming(self, wanted: str) -> list[Turn]:
        """When each voter has taken the role `wanted`, in order of time."""
        turns = []
        for voter in self.voters:
            for time, role, *_ in self.whole.quorum[voter]:
                if role == wanted:
                    turns.append(Turn(time, voter))
        return sorted(turns)

    def _fault_times(self) -> Iterator[int]:
        """The times of the voters' faults in the chosen span. A cut counts only between voters."""
        for _, event in self.run.events(*HARMS):
            other = event.what.get("to", event.node)
            if self._are_voters(event.node, other):
                yield event.time

    def _events(self, *kinds: str) -> list[Event]:
        return [event for event in self.run.trace.of(*kinds) if event.node in self.voters]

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


def _scene_of_quorum(trace: Trace, now: int) -> Scene:
    """A scene with only the faults, and the voters' roles and fetches.

    A scene with the clients and the logs would take much longer. The events get new ids, so their
    causes are renumbered.
    """
    index = Index(trace)

    def matters(event: Event) -> bool:
        if isinstance(event.what, Request | Response):
            return index.kind_of(event.what) == QUORUM_FETCH
        return event.kind in (*CHANGES, "timeouts_moved")

    part = Trace()
    part.now = now
    new_ids: dict[int, int] = {}
    for ident, event in enumerate(trace):
        if matters(event):
            new_ids[ident] = len(part.events)
            part.events.append(event._replace(cause=new_ids.get(event.cause, NO_CAUSE)))
    return scene_of(part)


def _entry(event: Event) -> Any:
    """A message's entry for the metadata log. A response with a general error has none."""
    topics = event.what.body.topics
    return topics[0].partitions[0] if topics else None
