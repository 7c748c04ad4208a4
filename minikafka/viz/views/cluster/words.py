"""The sentences of the `Cluster` view. Each describes a `Snapshot`, or the difference of two."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice

from minikafka.simulator.account.stall import Stall
from minikafka.support.escaping import escaped
from minikafka.viz.kit.reassignments import brokers_text
from minikafka.viz.kit.run import counted, duration, listed, paragraph
from minikafka.viz.kit.stall_words import stall_sentences
from minikafka.viz.views.cluster.snapshot import DEAD, FAULTS, Row, Snapshot

MOST_SENTENCES = 2
NO_MAJORITY = "controllers have no majority"
UNEVEN = 1.5  # the ratio between two brokers' numbers of leaders from which it is told
HAPPENS = {
    "killed": ("is killed", "are killed"),
    "crashed": ("loses power", "lose power"),
    "stopping": ("begins to shut down", "begin to shut down"),
    "stopped": ("shuts down", "shut down"),
    "paused": ("is paused", "are paused"),
    "cut off": ("is cut off from the cluster", "are cut off from the cluster"),
    "partly cut off": ("loses a link", "lose links"),
    "added": ("joins the cluster", "join the cluster"),
    "restarted": ("starts again", "start again"),
    "resumed": ("resumes", "resume"),
    "healed": ("can be reached again", "can be reached again"),
    "partly healed": ("regains a link", "regain links"),
}
"""What happens to one broker, and to several."""


def brokers(names: Iterable[str]) -> str:
    """Brokers, or else dedicated controllers, as in "brokers 1 and 2" or "5 controllers"."""
    return brokers_text([*set(names)])


def _subject(names: Iterable[str]) -> str:
    """The same at the start of a sentence. The name of a cluster stays as it is."""
    text = brokers(names)
    return text if "-" in text else text.capitalize()


def partitions(names: Iterable[str]) -> str:
    return listed(names, "partitions")


def _verb(subjects: Collection[object], one: str, several: str) -> str:
    return one if len(set(subjects)) == 1 else several


def _about(names: Collection[str], one: str, several: str) -> str:
    """A sentence whose subject is these brokers."""
    return f"{_subject(names)} {_verb(names, one, several)}."


def _first(sentences: Iterable[str]) -> str:
    return paragraph(*islice(dict.fromkeys(sentences), MOST_SENTENCES))


# --- one snapshot ---
def layout(snapshot: Snapshot) -> str:
    """How the partitions are spread over the brokers."""
    rows = snapshot.rows
    if not rows:
        return f"The cluster has {counted(len(snapshot.brokers), 'broker')}, and no topic."
    topics = [row.topic for row in rows]
    subject = _verb(topics, "The topic {} has", "The topics {} have").format(listed(topics))
    if len(set(topics)) > 3:
        subject = f"{len(set(topics))} topics have"
    sizes = {len(row.replicas) for row in rows}
    spread = f"{', each' * (len(rows) > 1)} on {counted(max(sizes), 'broker')}"
    return f"{subject} {counted(len(rows), 'partition')}{spread * (len(sizes) == 1)}."


def summary(
    snapshot: Snapshot,
    stalls: Collection[Stall] = (),
    added: Collection[str] = (),
    has_moved: bool = False,
) -> str:
    """What matters most in a snapshot that has all rows.

    Nothing reassures while there are `stalls`, whose own sentence goes before this. `added` names
    the new brokers that have never had a replica, and `has_moved` says that a reassignment has
    changed a row.
    """
    losses = [*islice(_losses(snapshot), 1)]
    is_fresh = snapshot.lost and any(row.has_diverged for row in snapshot.rows)
    harms = [*_harms(snapshot, is_calm=not stalls)]
    remarks = [*_remarks(snapshot, added, stalls)]
    placement = [] if harms else [*_shared_racks(snapshot), *_uneven_leaders(snapshot)]
    if stalls or harms or remarks:
        found = [*harms, *losses, *remarks] if snapshot.lost else [*harms, *remarks, *losses]
        found = [*(losses if is_fresh else ()), *found, *placement]
        if stalls:
            wait = _wait(snapshot, stalls)
            found = sorted(found, key=lambda it: _repeats(it, wait))[:1]
        return _first(found) or layout(snapshot)
    sentences = [layout(snapshot)]
    if has_moved:
        sentences = ["After the reassignment, all replicas are in sync."]
    elif any(len(row.replicas) > 1 for row in snapshot.rows):
        sentences.append("All replicas are in sync.")
    if spare := [name for name in snapshot.brokers if name not in _running(snapshot)]:
        what = "out of service, and without a replica here"
        sentences.append(_about(spare, f"is {what}", f"are {what}"))
    else:
        sentences += placement[:1]
    return paragraph(*losses, *sentences[len(losses) - MOST_SENTENCES :])


def present(snapshot: Snapshot, stalls: Collection[Stall]) -> str:
    """The caption of a live view, which has no line of its own for the leading wait."""
    wait, state = _wait(snapshot, stalls), summary(snapshot, stalls)
    return wait if _repeats(state, wait) else paragraph(wait, state)


def _wait(snapshot: Snapshot, stalls: Collection[Stall]) -> str:
    return escaped(paragraph(*stall_sentences(stalls, snapshot.time)[:1]))


def _repeats(sentence: str, wait: str) -> bool:
    return sentence.lower()[:-1] in wait.lower() or all(
        NO_MAJORITY in it for it in (sentence, wait)
    )


def _uneven_leaders(snapshot: Snapshot) -> Iterator[str]:
    """Only the brokers that could lead a partition are compared."""
    able = {name for row in snapshot.rows for name, it in row.replicas.items() if it.is_in_sync}
    counts = {name: snapshot.brokers[name].leaders for name in able & _running(snapshot)}
    least, most = min(counts.values(), default=0), max(counts.values(), default=0)
    if most - least > 1 and most > UNEVEN * least:
        busy, idle = ([name for name in counts if counts[name] == it] for it in (most, least))
        yield (
            f"The leaders are uneven: {brokers(busy)} {_verb(busy, 'leads', 'each lead')} "
            f"{most:,} partitions, and {brokers(idle)} {_verb(idle, 'leads', 'lead')} "
            f"{f'{least:,}' if least else 'none'}."
        )


def _shared_racks(snapshot: Snapshot) -> Iterator[str]:
    racks = {name: broker.rack for name, broker in snapshot.brokers.items()}
    if len(set(racks.values())) > 1 and all(racks.values()):
        copied = [row for row in snapshot.rows if len(row.replicas) > 1]
        if names := [row.name for row in copied if len({*map(racks.get, row.replicas)}) == 1]:
            has = _verb(names, "has all its", "each have all their")
            yield f"{partitions(names)} {has} replicas in one rack."


def _running(snapshot: Snapshot) -> set[str]:
    return {name for name, it in snapshot.brokers.items() if it.fault in ("", "partly cut off")}


def _losses(snapshot: Snapshot) -> Iterator[str]:
    if snapshot.lost:
        yield f"{counted(snapshot.lost, 'acknowledged record')} {_is(snapshot.lost)} lost."
    truncated = [(name, it.truncated) for row in snapshot.rows for name, it in row.replicas.items()]
    if total := sum(count for _, count in truncated):
        what = f"deleted {counted(total, 'record')} that a new leader lacked"
        yield _about([name for name, count in truncated if count], f"has {what}", f"have {what}")


def _no_majority(snapshot: Snapshot) -> Iterator[str]:
    """An only controller's fault is told by its name."""
    if snapshot.voters > 1 and not snapshot.has_majority:
        yield f"The {snapshot.voters} {NO_MAJORITY}, so no leader can be elected."


def _harms(snapshot: Snapshot, is_calm: bool) -> Iterator[str]:
    yield from _no_majority(snapshot)
    rows = snapshot.rows
    faults = {name: it.fault for name, it in snapshot.brokers.items() if it.fault and it.replicas}
    ahead = [(row, name) for row in rows for name, it in row.replicas.items() if it.shared < it.end]
    for row, name in ahead[:1]:
        own = row.replicas[name]
        has = "still acts as the leader of" if own.is_deposed else "has a replica of"
        extra = f"{counted(own.end - own.shared, 'record')} that {brokers([row.leader])} lacks"
        yield f"{_subject([name])} {has} {row.name}, with {extra}."
    orphans = [row for row in rows if not row.leader]
    yield from _no_leader(orphans, snapshot)
    for state, names in _by_state(snapshot.controllers).items():
        yield _about(names, f"is {state}", f"are {state}")
    # A leader that has lost only some links may well be doing its work.
    stuck = [row for row in rows if faults.get(row.leader) not in (None, "partly cut off")]
    refusing = [row.name for row in rows if row.is_under_min_isr]
    is_calm = is_calm and snapshot.has_majority and not (orphans or stuck or refusing)
    states = _by_state(faults).items()
    for state, names in sorted(states, key=lambda it: all(r.leader not in it[1] for r in stuck)):
        if led := [row.name for row in stuck if row.leader in names]:
            rest = f", and nobody has taken over {partitions(led)}"
        elif not is_calm or state == "partly cut off":
            rest = ""
        else:
            rest = ", but every partition has a leader"
        yield _about(names, f"is {state}{rest}", f"are {state}{rest}")
        yield from _refusal(refusing)  # `_first` drops the repetitions
    yield from _refusal(refusing)


def _no_leader(rows: list[Row], snapshot: Snapshot) -> Iterator[str]:
    """A broker that has not heard of the controller's decision goes on leading."""
    names = [row.name for row in rows]
    deposed = {name for row in rows for name, it in row.replicas.items() if it.is_deposed}
    if acting := [name for name in deposed if snapshot.brokers[name].fault != "paused"]:
        still = f"{brokers(acting)} still {_verb(acting, 'acts as one', 'act as leaders')}"
        yield f"The controller has left {partitions(names)} without a leader, but {still}."
    elif names:
        yield f"{partitions(names)} {_verb(names, 'has', 'have')} no leader."


def _refusal(names: list[str]) -> Iterator[str]:
    if names:
        has = _verb(names, "has", "have")
        yield f"{partitions(names)} {has} too few in-sync replicas for acks=all."


def _clients_of(row: Row) -> list[str]:
    return [*row.producers, row.reader.name] if row.reader else row.producers


def _by_state(faults: Mapping[str, str]) -> dict[str, list[str]]:
    nodes = defaultdict(list)
    for node, fault in faults.items():
        nodes["down" if fault in DEAD else fault].append(node)
    return nodes


def _remarks(snapshot: Snapshot, added: Collection[str], stalls: Iterable[Stall]) -> Iterator[str]:
    rows = snapshot.rows
    stuck = {stall.place for stall in stalls if stall.goal == "move"}
    if moving := [row.name for row in rows if row.moving_to and row.name not in stuck]:
        yield f"A reassignment of {partitions(moving)} is running."
    running = _running(snapshot)
    behind = [
        (name, row.name)
        for row in rows
        for name, it in row.replicas.items()
        if name in running and not (it.is_in_sync or name in row.adding)
    ]
    if behind:
        yield f"Out of sync: {_replicas(behind, 'on')}."
    if empty := [name for name in added if rows and name in running]:
        what = "joined, with none of these partitions: Kafka moves none by itself"
        yield _about(empty, f"has {what}", f"have {what}")
    readers = [(row.name, row.reader) for row in rows if row.reader and row.reader.group]
    if unread := [name for name, reader in readers if not reader.is_active]:
        yield f"Nobody reads {partitions(unread)} now."
    if idle := [member.name for member in snapshot.idle]:
        yield f"{listed(idle, 'consumers')} {_verb(idle, 'has', 'have')} no partition to read."


def _is(count: int) -> str:
    return "is" if count == 1 else "are"


def _grouped(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    """The words for some rows, with the brokers that these pairs join with exactly those rows."""
    rows_of = defaultdict(list)
    for broker, row in pairs:
        rows_of[broker].append(row)
    groups = defaultdict(list)
    for broker, rows in sorted(rows_of.items()):
        groups[partitions(rows)].append(broker)
    return groups


def _for_rows(pairs: Iterable[tuple[str, str]], one: str, several: str) -> Iterator[str]:
    for rows, names in _grouped(pairs).items():
        yield _about(names, f"{one} {rows}", f"{several} {rows}")


def _replicas(pairs: Collection[tuple[str, str]], preposition: str) -> str:
    """Replicas on their brokers, such as "orders-0 to broker 4, and orders-1 to broker 5"."""
    groups = _grouped(pairs)
    if len(groups) > MOST_SENTENCES:
        groups = {counted(len(pairs), "replica"): [name for name, _ in pairs]}
    return ", and ".join(f"{rows} {preposition} {brokers(it)}" for rows, it in groups.items())


# --- two snapshots ---
def changes(before: Snapshot, after: Snapshot) -> str:
    """What has changed, other than by the flow of records, or "" if nothing has."""
    pairs = _pairs(before, after)
    return _first(
        [
            *_broker_changes(before, after),
            *(_no_majority(after) if before.has_majority else ()),
            *_topic_changes(before, after),
            *_replica_changes(pairs, after),
            *_reader_changes(before, after, pairs),
        ]
    )


def _pairs(before: Snapshot, after: Snapshot) -> list[tuple[Row, Row]]:
    old = {row.name: row for row in before.rows}
    return [(old[row.name], row) for row in after.rows if row.name in old]


def _broker_changes(before: Snapshot, after: Snapshot) -> Iterator[str]:
    happenings = defaultdict(list)
    old_faults, faults = (
        dict.fromkeys([*before.controllers, *after.controllers], "")
        | it.controllers
        | {name: broker.fault.removeprefix("starting") for name, broker in it.brokers.items()}
        for it in (before, after)
    )
    cut, healed = (
        {end for link in set(one.cuts) - set(other.cuts) for end in link}
        for one, other in ((after, before), (before, after))
    )
    for name, fault in faults.items():
        old = old_faults.get(name)
        if old != fault and (kind := _happening(old, fault, name in cut, name in healed)):
            happenings[kind, name in after.brokers].append(name)
    for (kind, _), names in happenings.items():
        yield _about(names, *HAPPENS[kind])
    if happenings:
        return
    clients = {name for row in after.rows for name in _clients_of(row)}
    for ends, verb in (cut, "cut"), (healed, "repaired"):
        if names := sorted(clients & ends):
            yield f"Links of {listed(names, 'clients')} are {verb}."


def _happening(old: str | None, fault: str, is_cut: bool, is_healed: bool) -> str:
    """The key in HAPPENS for a node whose fault has changed, or "" if nothing has happened to it.

    Whether a node counts as partly cut off also depends on the links of the other nodes.
    """
    if old is None:
        return "added"
    if fault in (*FAULTS, "stopping"):
        return fault
    if old in FAULTS:
        return "resumed" if old == "paused" else "restarted"
    if is_cut and fault:
        return fault
    if is_healed:
        return "partly healed" if fault else "healed"
    return ""


def _topic_changes(before: Snapshot, after: Snapshot) -> Iterator[str]:
    for one, other, verb in (after, before, "created"), (before, after, "deleted"):
        known = {row.name for row in other.rows}
        if names := [row.name for row in one.rows if row.name not in known]:
            yield f"{partitions(names)} {_is(len(names))} {verb}."


def _replica_changes(pairs: list[tuple[Row, Row]], after: Snapshot) -> Iterator[str]:
    found: dict[str, list[tuple[str, str]]] = defaultdict(list)  # pairs of a broker and a row
    for old, new in pairs:
        if new.leader != old.leader:
            found["leads" if new.leader else "orphan"].append((new.leader, new.name))
        for name in old.replicas.keys() - new.replicas:
            found["abandons" if name in old.adding else "gives up"].append((name, new.name))
        for name, replica in new.replicas.items():
            if name not in old.replicas:
                found["gets"].append((name, new.name))
            elif replica.truncated > old.replicas[name].truncated:
                count = replica.truncated - old.replicas[name].truncated
                what = f"{counted(count, 'record')} of {new.name} that the leader lacks"
                yield f"{_subject([name])} deletes {what}."
            elif replica.is_in_sync != old.replicas[name].is_in_sync:
                found["in" if replica.is_in_sync else "out"].append((name, new.name))
    if found["gets"]:
        yield f"A reassignment adds {_replicas(found['gets'], 'to')}."
    if found["abandons"]:
        yield f"The move of {_replicas(found['abandons'], 'to')} is called off."
    if found["gives up"]:
        yield f"The reassignment removes {_replicas(found['gives up'], 'from')}."
    if orphans := [row for _, row in found["orphan"]]:
        yield f"The controller leaves {partitions(orphans)} without a leader."
    yield from _for_rows(found["leads"], "now leads", "now lead")
    stopping = [name for name, broker in after.brokers.items() if broker.fault == "stopping"]
    if behind := [name for name, _ in found["out"] if name not in stopping]:
        yield _about(behind, "falls out of sync", "fall out of sync")
    yield from _for_rows(found["in"], "is in sync for", "are in sync for")


def _reader_changes(
    before: Snapshot, after: Snapshot, pairs: list[tuple[Row, Row]]
) -> Iterator[str]:
    taken = defaultdict(list)
    given_up = defaultdict(list)
    for old, new in pairs:
        was, now = (
            it.reader.name if it.reader and it.reader.is_active else "" for it in (old, new)
        )
        if now and now != was:
            taken[now].append(new.name)
        elif was and not now:
            given_up[was].append(new.name)
    if given_up:
        unread = partitions(sorted(row for rows in given_up.values() for row in rows))
        stops = _verb(given_up, "stops", "stop")
        yield f"{listed(given_up, 'consumers')} {stops} reading {unread}."
    if len(taken) > MOST_SENTENCES:
        yield f"{listed(taken, 'consumers')} get partitions to read."
    else:
        yield from (f"{name} now reads {partitions(rows)}." for name, rows in taken.items())
    known = {*given_up, *(member.name for member in before.idle)}
    if idle := [member.name for member in after.idle if member.name not in known]:
        yield f"{listed(idle, 'consumers')} {_verb(idle, 'has', 'have')} no partition."


def _writes(written: Counter[str]) -> str:
    verb = _verb(written, "writes", "write")
    return f"{listed(written, 'producers')} {verb} {counted(written.total(), 'record')}"


def flow(before: Snapshot, after: Snapshot, written: Counter[str], reading: list[str]) -> str:
    """Who has written, copied and read between two snapshots. `written` counts by producer."""
    copying: list[str] = []
    filled: list[str] = []
    sources: list[str] = []
    is_stale = False
    for old, new in _pairs(before, after):
        for name in new.replicas.keys() & old.replicas:
            is_follower = name != new.leader and not new.replicas[name].is_deposed
            if new.replicas[name].end > old.replicas[name].end:
                (copying if is_follower else filled).append(name)
                sources += [new.leader] * is_follower
                is_stale |= new.replicas[name].is_deposed
    clauses = [_writes(written)] if written else []
    if written and not (copying or reading):
        return f"{_writes(written)} to the {'old ' * is_stale}leader{'s' * (len(filled) > 1)}."
    if copying and written:
        clauses.append("followers copy" if copying[1:] else "a follower copies")
    elif copying:
        source = _verb(sources, "from the leader", "from the leaders")
        clauses.append(_about(copying, f"copies {source}", f"copy {source}")[:-1])
    if reading:
        clauses.append(f"{listed(reading, 'consumers')} {_verb(reading, 'reads', 'read')}")
        if len(clauses) == len(reading) == 1:
            own = [(it.reader, it.leader) for it in after.rows if it.reader]
            others = [it.source for it, leader in own if it.name in reading and it.source != leader]
            clauses[-1] += f" from {brokers(others) if others else 'the leader'}"
    *others, last = clauses or [""]
    return last and f"{', '.join([*others, 'and ' * bool(others) + last])}."


def skipped(count: int) -> str:
    what = "one fault or repair" if count == 1 else f"{count} faults and repairs"
    return f"The replay skips {what}."


def wait(us: int, is_continued: bool, written: Counter[str]) -> str:
    """The time that passes before the brokers with a fault lose their roles.

    `written` counts the records that they take as leaders in that time.
    """
    sentence = f"The cluster takes {'another ' * is_continued}{duration(us)} to react."
    return f"{sentence} Meanwhile, {_writes(written)} to the old leader." if written else sentence
