"""Who still waits at the end of a run, and for what. It answers "why does my consumer get nothing?"

      kind          who           why
      run           a program     nobody has called `sim.run` since its start
      record        a producer    its records have no outcome yet
      rebalance     a consumer    its group has not given it partitions yet
      spare                       the other members have all partitions
      missing                     its topic or partition does not exist
      broker                      a leader is down, paused or cut off
      transaction                 it reads with read_committed, and a transaction is open
      unused                      it has not subscribed, not polled, or not fetched
      latest, commit, empty       it has got nothing, because it began where the log ended

A consumer that has read everything does not count as waiting. Neither does one whose reason the
trace does not show. A closed consumer counts only if nobody has got a record since its start.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from minikafka.node import MS
from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import Client, Clients, short_names
from minikafka.simulator.account.members import Group
from minikafka.simulator.account.sends import Send
from minikafka.simulator.history import Key, Partition

OBSTACLES = {
    "metadata": "the topic’s metadata",
    "memory": "room in buffer.memory",
    "leader": "a leader",
    "broker": "a broker that does not answer",
    "connection": "a connection",
    "producer id": "a producer id",
    "quota": "the end of a throttle",
    "requests in flight": "answers to earlier requests",
    "earlier batch": "an earlier batch",
}


class Wait(NamedTuple):
    who: str
    kind: str
    group: str | None
    topic: str | None
    sentence: str


class Reason(NamedTuple):
    kind: str
    words: str  # they follow the consumer's name
    topic: str | None = None


def waits_of(sim: Any) -> list[Wait]:
    """The waits of programs, then those of consumers, and then those of producers."""
    ending = Ending(sim)
    return [*ending.programs(), *ending.consumers(), *ending.producers()]


class Ending:
    """The end of a run."""

    def __init__(self, sim: Any) -> None:
        self._sim = sim
        self._account = account_of(sim.trace)
        self._last = self._account.last
        self._clients = Clients(self._account)
        self._names = short_names(self._account)
        self._last_reads = {read.consumer: read.moment for read in self._account.reads.all}
        self._last_read = max(self._last_reads.values(), default=-1)
        partitions = self._account.history.partitions
        self._partitions = {key: each for key, each in partitions.items() if _exists(each)}

    def _name(self, client: str) -> str:
        return self._names.get(client, client)

    def programs(self) -> Iterator[Wait]:
        for name, process in self._sim.processes.items():
            is_new = [strand.coroutine for strand in process._run._strands] == [None]
            if is_new and process.state == "running":
                sentence = f"The program {name} has not run yet. It waits for sim.run()."
                yield Wait(name, "run", None, None, sentence)

    # --- producers ---
    def producers(self) -> Iterator[Wait]:
        starts = (call for call in self._account.calls if "linger_ms" in call.what)
        lingers_ms = {call.node: call.what["linger_ms"] for call in starts}
        counts: Counter[tuple[str, str, str]] = Counter()
        for send in self._account.writes.sends:
            if words := self._state_of(send, lingers_ms.get(send.producer, 0)):
                counts[send.producer, send.topic, words] += 1
        for (who, topic, words), count in counts.items():
            records = "1 record" if count == 1 else f"{count:,} records"
            sentence = f"{self._name(who)} {words.format(records)}."
            yield Wait(who, "record", None, topic, sentence)

    def _state_of(self, send: Send, linger_ms: float) -> str:
        """The words for a record that waits, with a place for the number of such records."""
        write = send.write
        if write is None:
            if send.returned_us is not None:
                return ""
            obstacle = send.blocked_by
        elif write.outcome != "waiting":
            return ""
        elif write.attempts:
            return "still waits for the acknowledgement of {}"
        else:
            obstacle = write.waited_for or ""
            due_us = (write.sends[0].returned_us or 0) + linger_ms * MS
            if write.closed is None and self._sim.now < due_us:
                return "still holds {}, and waits for linger.ms or flush()"
        if obstacle in OBSTACLES:
            return "still holds {}, and waits for " + OBSTACLES[obstacle]
        return "still holds {}"

    # --- consumers ---
    def consumers(self) -> Iterator[Wait]:
        for who, client in self._clients.by_name.items():
            is_consumer = client.settings or client.group or client.starts
            if is_consumer and (reason := next(self._reasons(who, client), None)):
                name = self._name(who)
                if self._last_reads.get(who, client.began) < client.began:
                    name = f"The new {name}"  # an earlier one has read
                sentence = f"{name} {reason.words}."
                yield Wait(who, reason.kind, client.group, reason.topic, sentence)

    def _reasons(self, who: str, client: Client) -> Iterator[Reason]:
        """The first one is the answer, so each may assume that those before it do not apply."""
        began = 0 if who in self._names else client.began  # a restarted program is the same reader
        has_read = self._last_reads.get(who, -1) >= began
        is_active = who not in self._clients.outages
        if client.has_ended and self._last_read >= client.began:
            return
        if client.is_shared:  # only the member ids tell the two apart
            yield from self._held_up(who)
            return
        if not has_read:
            yield from self._missing(client)
        if is_active:
            yield from self._unused(client)
            yield from self._held_up(who)
            yield from self._without_partition(who, client)
            for key in self._keys_of(who, client):
                yield from self._blocked(who, client, key)
        if has_read:
            if is_active:
                yield from self._missing(client)
        elif client.starts:
            yield from self._began_at_end(client)
        elif client.has_polled or (client.group and not client.settings):
            yield from self._before_first_fetch(client)

    def _unused(self, client: Client) -> Iterator[Reason]:
        reports_polls = "group_protocol" in client.settings
        if not reports_polls or client.has_polled:
            return
        if client.topics is not None or client.assigned:
            yield Reason("unused", "has not called poll() yet")
        elif not client.has_asked:
            yield Reason("unused", "has no topic. It needs subscribe() or assign()")

    def _missing(self, client: Client) -> Iterator[Reason]:
        """A tiny broker reports no new topic, so the consumer must have been told so too."""
        verb = "waited" if client.has_ended else "waits"
        for topic in client.unknown:
            is_wanted = topic in _topics_of(client) or not (client.settings or client.starts)
            if is_wanted and (topic, 0) not in self._partitions:
                yield Reason("missing", f"{verb} for topic {topic}, which does not exist", topic)
        for topic, index in client.assigned or ():
            is_reported = topic in self._account.history.topics.values()
            if is_reported and (topic, index) not in self._partitions:
                yield Reason("missing", f"{verb} for {topic}-{index}, which does not exist", topic)

    def _held_up(self, who: str) -> Iterator[Reason]:
        """A rebalance waits for each member of the last generation."""
        joins = self._clients.joins
        for channel, request in joins.items():
            if channel.client != who:
                continue
            group = request.group_id
            coordinator = channel.server.partition(":")[0]
            yield from self._unreachable(who, coordinator)
            joined = {each.member_id for each in joins.values()}
            for member_id, other in self._clients.members[group].items():
                if member_id not in joined:
                    until = self._awaited(who, other, coordinator)
                    yield Reason("rebalance", f"waits for a rebalance of group {group}, {until}")
            if self._clients.group_states[group][-2:] == ["Empty", "PreparingRebalance"]:
                why = "because a new group waits for group.initial.rebalance.delay.ms"
                yield Reason("rebalance", f"has not joined group {group} yet, {why}")

    def _awaited(self, who: str, other: str, coordinator: str) -> str:
        if other == who:
            return "which an earlier consumer of that name holds up"
        if self._clients.outages.get(other) == "down":
            return f"until the session of {self._name(other)} expires"
        is_healthy = other not in self._clients.outages and not self._is_cut(other, coordinator)
        if is_healthy and self._clients.by_name[other].phase == "STABLE":
            return f"until {self._name(other)} calls poll() and joins again"
        return f"until {self._name(other)} joins again"

    def _group_of(self, who: str, client: Client) -> Group | None:
        group = self._account.groups.by_name.get(client.group or "")
        return group if group and group.has(who) else None

    def _without_partition(self, who: str, client: Client) -> Iterator[Reason]:
        group = self._group_of(who, client)
        is_settled = client.phase in ("", "STABLE")
        if group is None or not is_settled or group.owned_by(who, self._last):
            return
        owners = [owner.last for owner in group.owners.values()]
        shares = Counter(owner.name for owner in owners if owner.hold)
        for other, count in shares.items():
            granted = self._clients.by_name[other].granted
            is_dead = (other, "dead") in owners
            if is_dead or (granted is not None and granted < count):
                words = f"has no partition, while group {group.name} waits for {self._name(other)}"
                yield Reason("rebalance", words)
        members = sum(group.has(name) for name in group.states)
        if members > len(owners) == shares.total() > 0:
            why = f"because group {group.name} has more members than partitions"
            yield Reason("spare", f"has no partition, {why}")
        elif client.phase and group.states[who].last == "joining":
            words = f"has joined group {group.name}, but takes partitions only in poll()"
            yield Reason("rebalance", words)
        else:
            yield Reason("rebalance", f"has no partition in group {group.name}")

    def _keys_of(self, who: str, client: Client) -> list[Key]:
        """The partitions that it reads, or wants to read before it has ever had any."""
        if client.assigned is not None:
            return [key for key in client.assigned if key in self._partitions]
        if client.topics:
            return [key for key in self._partitions if key[0] in client.topics]
        keys = [key for key in client.offsets if key in self._partitions]
        if client.group is None:
            return keys
        group = self._group_of(who, client)
        owned = group.owned_by(who, self._last) if group else []
        return [key for key in keys if self._partitions[key].name in owned]

    def _blocked(self, who: str, client: Client, key: Key) -> Iterator[Reason]:
        partition = self._partitions[key]
        yield from self._unreachable(who, partition.leader.last, partition.topic)
        if who in self._account.reads.read_committed and key in client.offsets:
            log = partition.log_at(self._last)
            stable = log.stable_at(self._last)
            if stable <= client.offsets[key] < log.high_watermark.last:
                words = f"waits for the transaction at offset {stable} of {partition.name} to end"
                yield Reason("transaction", words, partition.topic)

    def _unreachable(self, who: str, broker: str, topic: str | None = None) -> Iterator[Reason]:
        if state := self._clients.outages.get(broker):
            yield Reason("broker", f"waits for {broker}, which is {state}", topic)
        elif self._is_cut(who, broker):
            yield Reason("broker", f"waits for {broker}, from which it is cut off", topic)

    def _is_cut(self, who: str, broker: str) -> bool:
        network = self._sim.network
        place = network.place(who)
        return (place, broker) in network.held or (broker, place) in network.held

    def _before_first_fetch(self, client: Client) -> Iterator[Reason]:
        if client.has_ended:
            yield Reason("unused", "ended before its first fetch")
        elif client.phase in ("JOINING", "SYNCING"):
            yield Reason("rebalance", f"is still joining group {client.group}")
        else:
            yield Reason("unused", "has not sent its first fetch yet")

    def _began_at_end(self, client: Client) -> Iterator[Reason]:
        """It applies only if no partition has a record that the consumer could have got."""
        reasons = []
        for key, (moment, offset) in client.starts.items():
            partition = self._partitions.get(key)
            if partition is None or self._has_record_from(partition, offset):
                return
            if client.offsets.get(key, offset) < offset:  # it has moved back
                return
            if offset == 0:
                continue
            if partition.commits[client.group or ""].at(moment) == offset:
                words = f"got nothing, because no record follows the commit of group {client.group}"
                reasons.append(Reason("commit", words, partition.topic))
            elif key in client.asked_ends and partition.log_at(moment).start.at(moment) < offset:
                words = "got nothing, because it began at the end of the log"
                if client.settings.get("auto_offset_reset") == "latest":
                    words += " (auto.offset.reset = latest)"
                reasons.append(Reason("latest", words, partition.topic))
        yield from reasons
        if not any(offset for _, offset in client.starts.values()):
            (topic, index), *others = client.starts
            subject = "its partitions are" if others else f"{topic}-{index} is"
            yield Reason("empty", f"got nothing, because {subject} empty", topic)

    def _has_record_from(self, partition: Partition, offset: int) -> bool:
        log = partition.log_at(self._last)
        batches = log.batches_at(self._last)
        return any(batch.end > offset and not batch.marker for batch in batches)


def _exists(partition: Partition) -> bool:
    return bool(partition.leader.last or partition.elected.last)


def _topics_of(client: Client) -> list[str]:
    return client.topics or [topic for topic, _ in client.assigned or ()]
