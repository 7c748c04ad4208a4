"""Seven bugs from the history of Kafka and Raft. Each is a wrong rule that you can run again.

    exhibit = museum.EXHIBITS["no pre-vote"]
    exhibit                          what went wrong, the source, and the rule's code
    exhibit.play()                   its schedule with the wrong rule: the harm (search/search.py)
    exhibit.draw()                   the same, as a picture
    exhibit.play(rules={})           the same schedule with our rules: no harm
    exhibit.search()                 let the search find a schedule of its own

A rule restores the old decision inside today's engine. It is not the code of that time.

A search of these shops can lose records with our rules too, if one broker is killed and the other
loses power, as on Apache Kafka (docs/design.md#trusting-a-killed-brokers-log).

The last two exhibits have only their written schedule, so `search()` refuses them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from html import escape
from inspect import getsource
from itertools import count
from typing import Any

from minikafka import viz
from minikafka.engine.admin import NewTopic
from minikafka.lab.experiments.search.search import Finding, Trial, judge, search
from minikafka.rules import raft, transactions
from minikafka.ruleset import Rules
from minikafka.simulator.replay.fault_phrases import parse_acts
from minikafka.simulator.replay.stories import begin
from minikafka.simulator.simulator import Simulator
from minikafka.support.extras import needs
from minikafka.trace import Event
from minikafka.viz.kit.shortened_timeouts import shortens
from minikafka.viz.render import banners
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.end_txn import EndTxnRequest

LINK = "the link between broker-1 and broker-2"
PRODUCER: dict[str, Any] = {"request_timeout_ms": 1_000}
ADMIN: dict[str, Any] = {"default_api_timeout_ms": 1_000, **PRODUCER}


# --- the rules ---
def trust_only_committed(high_watermark: int, log_end_offset: int) -> int:
    return high_watermark


def compare_offsets(fetch_offset: int, last_epoch: int, epoch: int, end_offset: int) -> bool:
    return end_offset < fetch_offset


def one_step(leader_epoch: int, leader_end_offset: int, own_epoch: int, own_end_offset: int) -> int:
    return leader_end_offset


def no_pre_vote(granted: int, refused: int, voter_count: int, is_pre_vote: bool) -> bool | None:
    return is_pre_vote or raft.wins_election(granted, refused, voter_count, is_pre_vote)


def nobody_is_eligible(*given: object) -> list[int]:
    return []


def count_any_epoch(high_watermark: int, end_offsets: Sequence[int], epoch_start: int) -> int:
    return raft.committed_offset(high_watermark, end_offsets, epoch_start_offset=-1)


def always_new(*given: object) -> str:
    return "new"


def same_epoch(event: str, transaction_version: int) -> bool:
    return transactions.raises_epoch(event, transaction_version=1)


def trust_same_epoch(transaction_version: int, **others: Any) -> str | None:
    return transactions.marker_error(**others, transaction_version=1)


# --- the stories ---
def _open_shop(sim: Simulator, *tills: str) -> None:
    """Brokers 1 and 2 keep the orders, and each till sends ten a second with acks=all."""
    sim.cluster(brokers=2, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([NewTopic("orders", replication_factor=2)])
    numbers = count(1)

    def order(till: Any) -> None:
        till.send("orders", b"order %d" % next(numbers))

    for name in tills:
        # Otherwise `send` blocks while no broker can be reached, which also stops the other till.
        till = sim.producer(client_id=name, metadata_recovery_strategy="none", **PRODUCER)
        sim.arrivals(0.01, partial(order, till))


@shortens(PRODUCER)
def shop(sim: Simulator) -> None:
    _open_shop(sim, "till")
    sim.run(6_000)


@shortens(PRODUCER)
def kafka_shop(sim: Simulator) -> None:
    """The same shop, open long enough for two failovers."""
    _open_shop(sim, "till")
    sim.run(28_000)


@shortens(PRODUCER)
def restarting_follower(sim: Simulator) -> None:
    """An operator restarts a distant follower cleanly, which a search never does by itself."""
    steps = f"2 s: slow down {LINK}", "4.5 s: stop broker-2", "5.5 s: restart broker-2"
    for act in parse_acts(steps):
        sim.call_later(act.at_ms, partial(begin, sim, act))
    kafka_shop(sim)


@shortens(ADMIN)
def changing_leaders(sim: Simulator) -> None:
    """An operator moves the leadership to the other broker every 700 ms."""
    _open_shop(sim, "till", "kiosk")
    admin = sim.admin(**ADMIN)
    for replicas in [[2, 1], [1, 2]] * 4:
        sim.run(700)
        with suppress(KafkaError):
            admin.reassign_partitions({("orders", 0): replicas})
            admin.elect_leaders()


def steady_quorum(sim: Simulator) -> None:
    """The quorum's leader must stay as long as it and one follower work and reach each other."""
    hosts: list[Any] = sim.cluster(brokers=3)
    leader = next(host for host in hosts if host.node.is_controller)
    sim.admin().create_topics([NewTopic("orders", replication_factor=3)])
    assert sim.trace is not None
    if sim.run_until(lambda: not leader.node.is_controller, 12_000):
        faults = sim.trace.of("killed", "crashed", "paused", "cut", "slowed")
        harmed = [{event.node, event.what.get("to", event.node)} for event in faults]
        pairs = ({leader.name, host.name} for host in hosts if host is not leader)
        is_excused = all(any(ends <= pair for ends in harmed) for pair in pairs)
        assert is_excused, f"{leader.name} is deposed, although a majority has always reached it"


@shortens(ADMIN)
def figure_8(sim: Simulator) -> None:
    """Each fetch returns one batch, so this story can kill a leader between two of them."""
    hosts: list[Any] = sim.cluster(1, 3, controller_quorum_fetch_max_bytes=1)[1:]
    a, b, c = sorted(hosts, key=lambda host: not host.node.is_controller)
    admin = sim.admin(**ADMIN)
    admin.create_topics([NewTopic("orders")])
    sim.run(500)
    b.node.quorum.move_timeouts(lambda time: time + 60_000_000, sim.now)  # b only votes
    end = b.node.quorum.log_end_offset
    for other in b, c:
        sim.cut(a.name, other.name)
    with suppress(KafkaError):
        admin.create_topics([NewTopic("new")])  # only a has these records
    sim.run_until(lambda: b.node.quorum.epoch > a.node.quorum.epoch, 5_000)
    sim.cut(c.name, b.name, both_ways=False)  # c wins, and only c has its first record
    sim.run(3_000)
    c.kill()
    sim.heal(a.name, b.name)
    if sim.run_until(lambda: a.node.quorum.leader is not None, 20_000):
        followers = a.node.quorum.leader.followers
        sim.run_until(lambda: followers.of(b.node.quorum.me).end_offset > end, 5_000)
    a.kill()  # a majority has the old records, but not the first one of a's new epoch
    sim.heal(c.name)
    c.restart()
    sim.run(8_000)


@shortens(PRODUCER)
def delayed_end(sim: Simulator) -> None:
    """The network delays a commit. The producer repeats it, and begins its next transaction."""
    sim.broker(transaction_state_log_num_partitions=1)
    sim.admin().create_topics([NewTopic("ledger")])
    bank = sim.producer(client_id="bank", transactional_id="bank", **PRODUCER)
    trace = sim.trace
    assert trace is not None

    def delay_commit(number: int, event: Event) -> None:
        if event.kind == "sent" and isinstance(event.what.body, EndTxnRequest):
            trace.listeners.remove(delay_commit)
            sim.call_later(0, partial(sim.delay, number, 2_000))

    trace.listeners.append(delay_commit)
    with bank.transaction():
        bank.send("ledger", b"first transfer")
    bank.begin_transaction()
    for entry in b"debit", b"credit":
        bank.send("ledger", entry).result()
        sim.run(1_500)
    bank.abort_transaction()
    auditor = sim.consumer(isolation_level="read_committed", auto_offset_reset="earliest")
    auditor.assign([("ledger", 0)])
    seen = [record.value for record in auditor.poll(1_000)]
    assert b"debit" not in seen, "the debit of an aborted transfer is committed, without its credit"


@dataclass(frozen=True, repr=False)
class Exhibit:
    """A historical Kafka or Raft bug that you can reproduce.

    `rules` holds the buggy replacements for functions in `minikafka.rules`. The bug appears when
    the scenario function `story` runs with the faults in `acts` and seed 7.
    """

    name: str
    source: str
    about: str
    rules: Mapping[str, Callable[..., Any]]
    story: Callable[[Simulator], None]
    acts: Sequence[str] = ()  # without them, the story has its own faults
    view: str = "Failover"  # the one that shows the harm

    def play(self, rules: Rules = None) -> Finding:
        """Run the scenario with the buggy rules, and return a `Finding` that says what went wrong.

        Pass `rules` to use other rules instead, or `{}` for the correct, built-in ones.
        """
        return judge(self.story, rules=self.rules if rules is None else rules, acts=self.acts)

    def draw(self, rules: Rules = None) -> Any:
        """Like `play`, but return a widget with the bug's description, its effect and a diagram."""
        with needs("a picture", "lab"):
            from ipywidgets import HTML, VBox

        rules = self.rules if rules is None else rules
        trial = replace(Trial.of(self.story, None, rules, 7), acts=parse_acts(self.acts))
        sim, harm, _ = trial.play()
        sim.run(400)  # a story may end in the middle of an election
        verdict = (
            (banners.FAILED, "Harm:", harm.brief) if harm else (banners.PASSED, "No harm.", "")
        )
        about = f"<p style='line-height:1.5'>{escape(f'{self.about} ({self.source})')}</p>"
        view = getattr(viz, self.view)(sim, title=self.name)
        return VBox([HTML(about + banners.banner(*verdict)), view])

    def search(self, seeds: int = 500, **options: Any) -> Finding:
        """Search for faults that trigger the bug. `options` are passed to `lab.search`.

        Faults that also do harm with the correct rules are skipped, unless theirs is the last seed.
        """
        if not self.acts:
            raise ValueError(f"{self.name} has a written schedule, so use play()")
        options = {"rules": self.rules, **options}
        first = 0
        while True:
            found = search(self.story, seeds=range(first, seeds), **options)
            first = found.seed + 1
            if not (found and options["rules"]) or first == seeds:
                return found
            if not replace(found.trial, rules={}).play()[1]:
                return found

    def __repr__(self) -> str:
        return f"Exhibit({self.name}; {self.source})"

    def _repr_markdown_(self) -> str:
        parts = (f"# replaces {name}\n{getsource(each)}" for name, each in self.rules.items())
        code = "\n".join(parts)
        return f"**{self.name}** ({self.source}). {self.about}\n\n```python\n{code}```"


_EXHIBITS = [
    Exhibit(
        "retries without sequence numbers",
        "KIP-98, Kafka 0.11",
        "A broker could not tell a retry from a new batch. If a response was lost, it wrote the "
        "batch again.",
        {"batch_verdict": always_new},
        shop,
        [f"2 s: cut {LINK}", f"3.5 s: repair {LINK}"],
        view="Offsets",
    ),
    Exhibit(
        "truncation to the high watermark",
        "KIP-101, Kafka 0.11",
        "A follower that restarted cut its log at its own high watermark, which lags behind the "
        "leader's. If it became the leader before it had fetched again, committed records were "
        "lost. The election then looks like an unclean one, although the controller has chosen "
        "a replica that had every record.",
        {"offset_to_follow_from": trust_only_committed},
        restarting_follower,
        [
            "3.5 s: cut the link from broker-1 to broker-2",
            "5 s: kill broker-1",
            "16 s: restart broker-1",
        ],
    ),
    Exhibit(
        "one-step truncation",
        "KIP-279, Kafka 2.0",
        "A follower asked where its last epoch ends, and the leader answered only with an offset. "
        "If the leader had never seen that epoch, the follower kept records that differed from "
        "the leader's.",
        {"has_diverged": compare_offsets, "truncation_offset": one_step},
        changing_leaders,
        [f"1 s: cut {LINK}", f"2.4 s: repair {LINK}"],
    ),
    Exhibit(
        "the last replica standing",
        "KIP-966, the default for new clusters since Kafka 4.1",
        "Only the last member of the ISR could become the leader again. If it had lost unflushed "
        "records in a power failure, the other replicas deleted their copies too. Today, Kafka "
        "waits for an eligible replica. But a replica that was killed is no longer eligible when "
        "it returns, so Kafka can still lose records in this way.",
        {"eligible_replicas": nobody_is_eligible},
        kafka_shop,
        [
            "3 s: pause broker-2",
            "14 s: power off broker-1",
            "15 s: restart broker-1",
            "26 s: resume broker-2",
        ],
    ),
    Exhibit(
        "no pre-vote",
        "KIP-996, Kafka 4.0",
        "An isolated controller began one election after another. When it returned, its higher "
        "epoch deposed a leader that was working well.",
        {"wins_election": no_pre_vote},
        steady_quorum,
        ["3 s: isolate broker-3", "8 s: reconnect broker-3"],
        view="Election",
    ),
    Exhibit(
        "committing an older term by counting",
        "the Raft paper, figure 8",
        "A majority can have a record of an older term, and a later leader can still overwrite it. "
        "Here, node 4 copies such a record to node 2, calls it committed, and dies. Node 3 is "
        "elected, and overwrites it. The right rule leads to the same elections, but never calls "
        "that record committed.",
        {"committed_offset": count_any_epoch},
        figure_8,
        view="Election",
    ),
    Exhibit(
        "the delayed EndTxn",
        "KIP-890, Kafka 4.0; Jepsen's report on Bufstream",
        "All transactions of a producer had the same epoch. A commit that arrived late could not "
        "be told from that of the next transaction, and committed the part that was written so "
        "far. (EndTxn is the request that commits or aborts.)",
        {"raises_epoch": same_epoch, "marker_error": trust_same_epoch},
        delayed_end,
        view="Offsets",
    ),
]
EXHIBITS = {exhibit.name: exhibit for exhibit in _EXHIBITS}
