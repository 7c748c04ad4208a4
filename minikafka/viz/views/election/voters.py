"""What has happened to the voters of a quorum during a whole run, read from its account.

      roles   broker-1   0 Unattached   1.3 s Candidate, term 1   1.4 s Follower, term 1
      lives   broker-1   0 UP           3 s DOWN

Each row begins with the time in µs from which it is valid, so election.state.js finds the state at
any time with a binary search.
"""

from __future__ import annotations

from collections import defaultdict

from minikafka.node import Request, Response
from minikafka.simulator.account.history import History, cluster_of
from minikafka.trace import Event
from minikafka.viz.kit.link_changes import together
from minikafka.viz.kit.trace_index import LIFE, UP, exchange_of, harm_of, is_quorum_fetch

type Role = tuple[int, str, int, int]
"""A time, a role such as "Follower", the term, and the id of the leader or -1."""
type Cut = tuple[int, int, str, str]
"""Since when, until when, and from which voter to which. A cut that lasts ends after the run."""


class Voters:
    """The voters of a `cluster`, or else of the one in which a role has changed last.

    Each column is by voter.
    """

    def __init__(self, history: History, cluster: str | None) -> None:
        self._history = history
        roles = self._read_roles()
        latest = max(roles, key=lambda name: roles[name][-1][0], default="")
        self.cluster = cluster_of(latest) if cluster is None else cluster
        self.names = sorted(name for name in roles if cluster_of(name) == self.cluster)
        self.roles = {name: roles[name] for name in self.names}

        self.lives: dict[str, list[tuple[int, int]]] = {name: [] for name in self.names}
        """When a voter has become UP, DOWN or PAUSED."""
        self.harms: dict[str, list[tuple[int, str]]] = {name: [] for name in self.names}
        """Why it has stopped running, such as "killed"."""
        for event in self.events(*LIFE):
            life = LIFE[event.kind]
            self.lives[event.node].append((event.time, life))
            if life != UP:
                self.harms[event.node].append((event.time, harm_of(event)))

        self.timeouts: dict[str, list[tuple[int, int, int]]] = {name: [] for name in self.names}
        """From when its timer expires only at regular times, and their distance and offset."""
        for time, node, _, _, what in self.events("timeouts_moved"):
            self.timeouts[node].append((time, what["every_us"], what["offset_us"]))

    def events(self, *kinds: str) -> list[Event]:
        """The voters' events of these kinds."""
        found = self._history.index.events(*kinds)
        return [event for _, event in found if event.node in self.roles]

    def cuts(self) -> list[Cut]:
        """The cut links between voters. Cuts that begin or end together get the same time."""
        trace = self._history.trace
        changes = [each for each in self.events("cut", "healed") if each.what["to"] in self.roles]
        cuts: list[Cut] = []
        lasting: dict[tuple[str, str], list[int]] = defaultdict(list)  # places in `cuts`
        for _, (time, node, kind, _, what) in together(trace, enumerate(changes)):
            link = node, what["to"]
            if kind == "cut":
                lasting[link].append(len(cuts))
                cuts.append((time, trace.now + 1, *link))
            else:
                for place in lasting.pop(link, ()):
                    cuts[place] = (cuts[place][0], time, *link)
        return cuts

    def contacts(self, span: range) -> dict[str, list[int]]:
        """The times in a span at which a voter has had a response from its leader.

        A key such as "broker-1<broker-2" has the times at which broker 2's fetches have reached
        broker 1. A response that refuses a fetch is no contact.
        """
        heard: dict[str, list[int]] = defaultdict(list)
        fetches = set()
        for time, node, _, _, message in self.events("delivered"):
            if isinstance(message, Request) and is_quorum_fetch(message.body):
                if message.channel.client in self.roles:
                    fetches.add(exchange_of(message))
                    heard[f"{node}<{message.channel.client}"].append(time)
            elif isinstance(message, Response) and exchange_of(message) in fetches:
                topics = message.body.responses
                if not any(each.error_code for topic in topics for each in topic.partitions):
                    heard[node].append(time)
        return {name: [time for time in times if time in span] for name, times in heard.items()}

    def _read_roles(self) -> dict[str, list[Role]]:
        """A voter that restarts keeps its term, but has no role until it takes one."""
        roles: dict[str, list[Role]] = {}
        for _, (time, node, kind, _, what) in self._history.index.events("quorum_role", "started"):
            rows = roles.get(node)
            if kind == "started":
                if rows:
                    rows.append((time, "Unattached", rows[-1][2], -1))
            elif rows or what["role"] != "Observer":
                row = time, what["role"], what["epoch"], what["leader"]
                if not rows or rows[-1][1:] != row[1:]:
                    roles.setdefault(node, []).append(row)
        return roles
