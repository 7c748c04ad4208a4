"""Which kills of consumers a view tells, and the sentences that say so.

A kill is the usual reason why records are read twice, but a seek or a rebalance does that too. So
the sentences state the kill, and never what it has caused.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Container

from minikafka.simulator.account import Account
from minikafka.simulator.account.kills import Kill, kills_in
from minikafka.simulator.account.reads import aligned

STOPPED = "stopped"
MOST_NAMES = 2


def kills_to_tell(
    account: Account,
    consumers: Collection[str],
    topics: set[str],
    chosen: Container[str] | None,
    before: int,
) -> list[Kill]:
    """The kills after the moment `before` that concern a picture of these consumers and topics.

    They include those of the other members of their groups, and of the topics' other subscribers,
    unless those are not `chosen`. A consumer's last earlier kill counts too, if records that it or
    its group had read are read again later.
    """
    groups = [it for it in account.groups.by_name.values() if it.states.keys() & consumers]
    others = {(who, name) for it in groups for who in it.states for name in (it.name, None)}
    subscribers = {
        report.node
        for report in account.calls_of("subscribed", "matched")
        if topics & {*(report.what["topics"] or ())}
    }
    kills = []
    for kill in kills_in(account):
        is_near = (kill.node, kill.group) in others or kill.node in subscribers
        if kill.node in consumers or (is_near and (chosen is None or kill.node in chosen)):
            kills.append(kill)
    earlier = {kill.node: kill for kill in kills if kill.moment <= before}
    had_read = defaultdict(set)
    latest: dict[object, int] = {}
    repeated = set()
    for read in aligned(account.reads.all) if earlier else ():
        record = read.group or read.consumer, read.partition, read.offsets.start
        own = earlier.get(read.consumer)
        if own and read.moment < own.moment:
            had_read[record].add(own)
        elif read.moment > before:
            repeated |= had_read[record]
            for kill in earlier.values() if read.group and record in latest else ():
                if kill.group == read.group and latest[record] < kill.moment:
                    repeated.add(kill)
        latest[record] = read.moment
    return [kill for kill in kills if kill.moment > before or kill in repeated]


def kills_text(kills: list[Kill], name_of: Callable[[str], str], before: int) -> str:
    """Such as "billing was killed twice, and restarted each time." """
    kills = list({kill.began: kill for kill in kills}.values())
    earlier = [kill for kill in kills if kill.moment <= before]
    sentences = []
    for subject, own in _by_subject(earlier, name_of).items():
        late = [kill for kill in own if kill.restart and kill.restart > before]
        so_far = [kill._replace(restart=None) if kill in late else kill for kill in own]
        sentences.append(f"Before this time, {subject} {_fate(so_far)}.")
        if late:
            sentences.append(f"{_some(len(late), len(own))} restarted in this time.")
    later = _by_subject([kill for kill in kills if kill.moment > before], name_of)
    return " ".join(sentences + [f"{subject} {_fate(own)}." for subject, own in later.items()])


def counted_kills(kills: list[Kill]) -> str:
    """Such as "was killed twice and lost power once"."""
    hows = [kill.how for kill in kills]
    if len(hows) == 1:
        return hows[0]
    return " and ".join(f"{how} {_times(hows.count(how))}" for how in dict.fromkeys(hows))


def _by_subject(kills: list[Kill], name_of: Callable[[str], str]) -> dict[str, list[Kill]]:
    by_name = defaultdict(list)
    for kill in kills:
        by_name[name_of(kill.victim)].append(kill)
    return {f"{len(by_name)} consumers": kills} if len(by_name) > MOST_NAMES else by_name


def _fate(kills: list[Kill]) -> str:
    """What has happened to one victim, or to several."""
    victims = len({kill.victim for kill in kills})
    if victims == 1:
        return counted_kills(kills) + _restarts(kills)
    if len(kills) > victims:
        return f"{counted_kills(kills).replace('was', 'were')} in all{_restarts(kills)}"
    hows = " or ".join(dict.fromkeys(kill.how.replace("was", "were") for kill in kills))
    count = sum(kill.restart is not None for kill in kills)
    return f"{hows}, and {_some(count, victims).lower()} restarted" if count else hows


def _some(count: int, total: int) -> str:
    return "It" if total == 1 else f"{'All' if count == total else count} of them"


def _restarts(kills: list[Kill]) -> str:
    count = sum(kill.restart is not None for kill in kills)
    if not count:
        return ""
    if len(kills) == 1:
        return " and restarted"
    return f", and restarted {'each time' if count == len(kills) else _times(count)}"


def _times(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")
