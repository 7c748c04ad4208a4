"""Plays a story with acts. The theatre, the search and a sweep all use this.

      sim = play(shop, seed=7, acts=["11 s: kill broker-3"])

A *story* is a function that takes a simulator. An *act* is a fault or a repair (fault_phrases.py).
The same seed gives the same run, so a run with one more act is identical up to that act, and then
diverges.

An act happens to exactly what it names, or not at all. `begin` then notes why, and `check_acts`
raises that as an error. Only the faults that a search invents may miss. A repair of something that
is not broken has nothing to miss.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from inspect import signature
from itertools import product
from typing import Any

from minikafka.engine.admin import Admin
from minikafka.engine.broker.member import Member
from minikafka.engine.producer.producer import Producer
from minikafka.node import MS
from minikafka.ruleset import Rules
from minikafka.simulator.account.totals import Tally, partition_of
from minikafka.simulator.cuts import note_isolated
from minikafka.simulator.faults import disturb, expire_timer, harm, keep_timeouts, set_timeouts
from minikafka.simulator.hardware import Link
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.programs.process import Process
from minikafka.simulator.replay.fault_phrases import (
    FOR_RACKS,
    FOR_THE_ENGINE,
    FOR_TOPICS,
    QUORUM,
    Act,
    parse_acts,
)
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.create_topics import CreateTopicsRequest

Story = Callable[[Simulator], object]

SLOW = Link(latency_us=400_000, jitter_us=100_000)
NEED_A_PROCESS = "kill", "power", "close", "pause", "expire"
TOO_EARLY = "its target starts later"


class Reached(BaseException):
    """Stops a story at the requested moment. Not an Exception, which a story might catch."""


def stop() -> None:
    raise Reached


def play(
    story: Story,
    seed: int,
    acts: Iterable[str | Act] = (),
    at_ms: int | None = None,
    rules: Rules = None,
    network: Link | str | None = None,
) -> Simulator:
    """Play a story with these acts, to its end or to `at_ms`."""
    sim = Simulator(seed, network=network, rules=rules)
    for act in parse_acts(acts):
        sim.call_later(act.at_ms, partial(begin, sim, act))
    if at_ms is not None:
        sim.call_later(at_ms, stop)
    sim._must_repeat = True
    with suppress(Reached), sim._watching_sleep(story):
        story(sim)
    sim._must_repeat = False
    return sim


def with_settings(story: Callable[..., object], settings: Mapping[str, Any]) -> Story:
    """Raises ValueError if the story does not take these settings."""
    try:
        signature(story).bind(None, **settings)
    except TypeError as error:
        raise ValueError(f"the settings do not match the story: {error}") from None
    return partial(story, **settings)


def check_acts(acts: Iterable[Act], sim: Simulator, end_us: int | None = None) -> None:
    """Raise ValueError unless each act, and each fault that the story calls for, has happened.

    If harm has ended the story early, `end_us` is its usual end. The acts that it has not reached
    are then no mistake.
    """
    for act in acts:
        if act in sim._missed_acts:
            problem = mismatch(sim, act) if sim._missed_acts[act] == TOO_EARLY else ""
            problem = problem or sim._missed_acts[act]
            if problem != TOO_EARLY or act.what != "mend":
                raise ValueError(refusal(act, problem))
        if act.at_ms > (end_ms := max(sim.now, end_us or 0) // MS):
            raise ValueError(f"{act.spelled!r} is too late: the run ends at {end_ms} ms")
        if act.what == "widen" and not fed_topics(sim):
            raise ValueError(refusal(act, "feed creates no topic in this story"))
    if end_us is None:
        for problem in *sim._missed_calls, *_late_calls(sim):
            raise ValueError(problem)


def _late_calls(sim: Simulator) -> Iterator[str]:
    """The faults, such as `call_later(50_000, broker.kill)`, that were due after the end."""
    for time, _, call, *_ in sorted(sim._heap):
        owner, name = getattr(call, "__self__", None), getattr(call, "__name__", "")
        if isinstance(owner, SimulatedBroker | Process) and name in ("kill", "crash", "pause"):
            when = f"at {time // MS} ms: the run ends at {sim.now // MS} ms"
            yield f"cannot {name} {owner.name} {when}"


def refusal(act: Act, problem: str) -> str:
    if problem == TOO_EARLY:
        return f"{act.spelled!r} is too early: {problem}"
    return f"cannot {act.words}: {problem}"


def mismatch(sim: Simulator, act: Act) -> str:
    """Why an act does not suit this run's nodes, programs and topics, or "" if it does."""
    hosts = {host.node_id: host for host in sim.cluster_hosts()}
    if act.program and act.program not in sim.processes:
        return f"the programs are {sorted(sim.processes)}, the nodes {sorted(hosts)}"
    if not hosts.keys() >= {*act.nodes}:
        return f"the nodes are {sorted(hosts)}"
    for role, node in zip(act.roles, act.nodes, strict=False):
        if not _has_role(hosts[node], role):
            names = ", ".join(each.name for each in hosts.values() if _has_role(each, role))
            return f"node {node} is no {role}; the {role}s are {names}"
    if act.what in ("isolate", "slow") and not act.program and len(hosts) == 1:
        return "there is no other server. Pause it instead"
    if act.what in FOR_THE_ENGINE and not all(host._is_engine for host in hosts.values()):
        return "that works only with the engine's brokers"
    if act.what in FOR_RACKS and not rack_of(hosts[act.broker]):
        return "it has no rack; use sim.cluster(racks=[…])"
    if act.what in FOR_TOPICS and not _topics_for(sim, act):
        return "the run has no such topic or partition"
    if act.leader_of and not _leaders_for(sim, act):
        why = "no such act has hit its leader" if act.what == "mend" else "it has no leader"
        return f"{why} by {act.at_ms} ms"
    return ""


def _has_role(host: SimulatedBroker, role: str) -> bool:
    if role == "controller" and isinstance(host.node, Member):
        return host.node_id in host.node.quorum.voters.by_id or not host.address
    return role != "broker" or bool(host.address)


def _obstacle(sim: Simulator, act: Act) -> str:
    """Why an act cannot happen now, or "" if it can."""
    hosts = {host.node_id: host for host in sim.cluster_hosts()}
    if not (hosts.keys() >= {*act.nodes} and act.program in ("", *sim.processes)):
        return TOO_EARLY
    if problem := mismatch(sim, act):
        return problem
    if act.program:
        process = sim.processes[act.program]
        if (
            act.what != "mend"
            and not process.alive
            and (act.what != "isolate" or process.state == "ended")
        ):
            state = "been killed" if process.state == "killed" else process.state
            return f"it has already {state} by {act.at_ms} ms"
        return ""
    for host in _leaders_for(sim, act) if act.leader_of else map(hosts.__getitem__, act.nodes):
        if act.what in NEED_A_PROCESS and not host.alive:
            return f"{host.name} is already down at {act.at_ms} ms"
        if act.what == "replace-disk" and (problem := host._why_its_disk_is_needed()):
            return problem
    return ""


def fed_topics(sim: Simulator) -> list[str]:
    """The topics that `feed` has created."""
    assert sim.trace is not None
    sent = (event.what for event in sim.trace.of("sent"))
    requests = [it for it in sent if type(getattr(it, "body", None)) is CreateTopicsRequest]
    return [it.body.topics[0].name for it in requests if it.client_id == "feed"]


def begin(sim: Simulator, act: Act) -> None:
    """Carry out an act, or note why that is impossible."""
    if problem := _obstacle(sim, act):
        sim._missed_acts[act] = problem
        return
    hosts = {host.node_id: host for host in sim.cluster_hosts()}
    names = [hosts[node].name for node in act.nodes]
    others = [host.name for node, host in hosts.items() if node != act.broker]
    match act.what:
        case _ if act.program:
            _begin_on_program(sim, act)
        case _ if act.leader_of:
            _begin_on_leader(sim, act)
        case _ if act.message is not None:
            _begin_on_message(sim, act, act.message)
        case "align" | "spread":
            set_timeouts(sim, is_spread=act.what == "spread")
        case "kill" | "power" | "pause":
            harm(sim, act.what, hosts[act.broker])
        case _ if act.factor is not None:
            hosts[act.broker].slow_down(act.what.removeprefix("slow-"), act.factor)
        case "replace-disk":
            hosts[act.broker].replace_disk()
            keep_timeouts(sim, hosts[act.broker])
        case "close":
            hosts[act.broker].resume()
            hosts[act.broker]._begin_close()
        case "isolate":
            for name in others:
                sim.cut(names[0], name)
            note_isolated(sim, names[0])
        case "cut" | "cut-one-way":
            disturb(sim, act.what, *names)
        case "slow":
            for name in names[1:] or others:
                _set_links(sim, names[0], name, SLOW)
        case "widen":
            sim._record("story", "topic_widened", {"partitions": act.broker})
        case "wait":
            sim.run(act.wait_ms)  # the story's own call cannot return meanwhile
        case "expire":
            expire_timer(hosts[act.broker])
        case "cut-rack" | "mend-rack":
            for ends in _links_out_of(sim, rack_of(hosts[act.broker])):
                sim.cut(*ends) if act.what == "cut-rack" else _mend_link(sim, *ends)
        case "send" | "min-isr":
            _visit(sim, act)
        case "mend" if act.other:
            _mend_link(sim, *names)
        case "mend":
            for name in others:
                _mend_link(sim, names[0], name)
            for part in "processor", "disk":
                hosts[act.broker].slow_down(part, 1)
            hosts[act.broker].resume()
            _restart_node(sim, hosts[act.broker])


def _restart_node(sim: Simulator, host: SimulatedBroker) -> None:
    """Restart a node that is down, or that is shutting down once it has stopped."""
    if host._closing:
        host._after_close = partial(_restart_node, sim, host)
    elif not host.alive:
        host.restart()
        keep_timeouts(sim, host)


def _begin_on_leader(sim: Simulator, act: Act) -> None:
    for host in _leaders_for(sim, act):
        if act.what != "mend":
            sim._record(host.name, "targeted", {"leader_of": act.leader_of})
        begin(sim, Act(act.at_ms, act.what, host.node_id, act.other))


def _leaders_for(sim: Simulator, act: Act) -> list[SimulatedBroker]:
    """The latest leader at the time of an act. For a repair, those that such acts have hit."""
    assert sim.trace is not None
    until = act.at_ms * MS
    if act.what == "mend":
        hit = [each for each in sim.trace.of("targeted") if each.time <= until]
        names = [each.node for each in hit if each.what["leader_of"] == act.leader_of]
    elif act.leader_of == QUORUM:
        roles = [each for each in sim.trace.of("quorum_role") if each.time <= until]
        names = [each.node for each in roles if each.what["role"] == "Leader"][-1:]
    else:
        leaders = Tally(sim.trace).leaders
        if act.leader_of.startswith("__"):  # a tally leaves out Kafka's own topics
            leaders = [(it.time, partition_of(it.what), it.node) for it in sim.trace.of("leads")]
        names = [node for time, name, node in leaders if name == act.leader_of and time <= until]
        names = names[-1:]
    return [host for host in sim.cluster_hosts() if host.name in names]


def _begin_on_message(sim: Simulator, act: Act, message: int) -> None:
    sim._missed_acts[act] = f"that message is not in flight at {act.at_ms} ms"
    if sim.trace is not None and message >= len(sim.trace):
        # On a fast network, a message leaves and arrives in the same millisecond as the act.
        sim.trace.listeners.append(partial(_begin_when_sent, sim, act))
        return
    if act.delay_ms is not None:
        has_hit = sim.delay(message, act.delay_ms)
    else:
        has_hit = sim.lose(message) if act.what == "lose" else sim.repeat(message)
    if has_hit:
        del sim._missed_acts[act]


def _begin_on_program(sim: Simulator, act: Act) -> None:
    """A repair restarts a program, unless it has finished by itself."""
    process = sim.processes[act.program]
    has_no_signals = act.what == "stop" and not process._uses_asyncio  # so SIGTERM kills it
    match "kill" if has_no_signals else act.what:
        case "kill" if act.step:
            process.kill_at_step(act.step)
        case "kill":
            process.kill()
        case "stop":
            process.stop(act.step)
        case "pause":
            process.pause()
        case "isolate":
            for host in sim.broker_hosts():
                sim.cut(process.name, host.name)
            note_isolated(sim, process.name)
        case "mend":
            process._run.steps_left = 0  # unlike `kill_at_step(None)`, this counts as a miss
            sim.heal(process.name)
            process.resume()
            if process.state in ("killed", "failed"):
                process.restart()
            _restart_once_stopped(sim, process)


def _restart_once_stopped(sim: Simulator, process: Process) -> None:
    if process.is_stopped and process.alive:
        sim.call_later(100, partial(_restart_once_stopped, sim, process))
    elif process.is_stopped:
        process.restart()


def rack_of(host: SimulatedBroker) -> str | None:
    return host.node.static.broker_rack if host._is_engine else None


def _links_out_of(sim: Simulator, rack: str | None) -> Iterable[tuple[str, str]]:
    inside = [host.name for host in sim.cluster_hosts() if rack and rack_of(host) == rack]
    return product(inside, [host.name for host in sim.cluster_hosts() if host.name not in inside])


def _topics_for(sim: Simulator, act: Act) -> list[str]:
    """The names of the story's topics. For a record, only those that have its partition."""
    topics = {
        name: None
        for host in sim.broker_hosts()
        for name, topic in host.node.image.topics.items()
        if not name.startswith("__") and act.partition in (None, *topic.partitions)
    }
    return list(topics)


class _Operator(Admin):
    """Sends its requests without waiting for the responses, because an act must not block."""

    async def _call_all(self, requests: Iterable[Any], at_most: int | None = None) -> list[Any]:
        with self._entered() as now:
            for broker, body, read, topics in requests:
                self._node.add(broker, body, read, self._deadline(now), at_most, topics)
        return []


def _visit(sim: Simulator, act: Act) -> None:
    """Send a record or change a config, with a client of the reader's own."""
    topics = _topics_for(sim, act)
    name, kind = ("you", Producer) if act.what == "send" else ("operator", _Operator)
    if name not in sim._visitors:
        addresses = ",".join(str(host.address) for host in sim.broker_hosts())
        sim._visitors[name] = kind(addresses, world=sim, client_id=name)
    if act.what == "send":
        sim._visitors[name].send(topics[0], b"hello", partition=act.partition)
    else:
        configs = {"min.insync.replicas": act.value}
        sim._visitors[name].alter_configs({("topic", topic): configs for topic in topics})


def _begin_when_sent(sim: Simulator, act: Act, number: int, _: object) -> None:
    if number == act.message:
        sim.call_later(0, partial(begin, sim, act))


def _mend_link(sim: Simulator, one: str, two: str) -> None:
    sim.heal(one, two)
    if sim.network._latency_us(one, two) == SLOW.latency_us:
        _set_links(sim, one, two, sim.network.default_link(one, two))


def _set_links(sim: Simulator, one: str, two: str, link: Link) -> None:
    for ends in ((one, two), (two, one)):
        sim._record(ends[0], "slowed" if link is SLOW else "quickened", {"to": ends[1]})
        sim.network.set_link(*ends, link)
