"""What the menu of faults offers: the nodes and the programs of a run, and the links' faults."""

from typing import TypedDict

from minikafka.simulator.account.clients import short_names
from minikafka.viz.kit.run import Run

STATES = {
    "started": "running", "resumed": "running", "paused": "paused",
    "killed": "down", "crashed": "down", "stopped": "down",
    "process_started": "running", "process_resumed": "running", "process_paused": "paused",
    "process_killed": "down", "process_failed": "down", "process_ended": "finished",
}  # fmt: skip
"""The state of a node or a program after each of these events."""
ENDS = {"cut": "healed", "slowed": "quickened"}
"""The events that begin and end a link's fault."""


class Target(TypedDict):
    """A node or a program. Times are in µs since the run began."""

    name: str
    role: str  # "broker", "controller" or "program"
    id: int | None  # of a node
    clients: list[str]  # the names under which pictures draw a program
    states: list[tuple[int, str]]


class Targets(TypedDict):
    all: list[Target]
    links: list[tuple[int, int, str, str, str]]
    """Each fault of a link: since when, until when, its first event, and its two ends."""


def targets_of(run: Run) -> Targets:
    targets: dict[str, Target] = {}
    for host in run.sim.cluster_hosts():
        role = "broker" if host.address else "controller"
        targets[host.name] = Target(
            name=host.name, role=role, id=host.node_id, clients=[], states=[]
        )
    for name in run.sim.processes:
        targets[name] = Target(name=name, role="program", id=None, clients=[], states=[])

    drawn_as = short_names(run.account)
    for client, program in run.account.programs.items():
        if program in targets:
            targets[program]["clients"] += [client, drawn_as.get(client, client)]
    for _, (time, name, kind, *_) in run.events(*STATES):
        if (target := targets.get(name)) and (target["id"] is None) == kind.startswith("process"):
            states = target["states"]
            if not (kind.endswith("resumed") and states[-1][1] != "paused"):
                states.append((time, STATES[kind]))
    return Targets(all=[*targets.values()], links=_faults_of_links(run, targets))


def _faults_of_links(run: Run, targets: dict[str, Target]) -> list[tuple[int, int, str, str, str]]:
    """An act cannot repair the link of a client outside a program, so those are left out."""
    faults = []
    lasting: dict[tuple[str, str, str], tuple[int, str]] = {}  # by the event that ends them
    for _, (time, name, kind, _, what) in run.events(*ENDS, *ENDS.values()):
        ends = name, what["to"]
        if kind in ENDS and targets.keys() >= {*ends}:
            lasting.setdefault((ENDS[kind], *ends), (time, kind))
        elif fault := lasting.pop((kind, *ends), None):
            faults.append((fault[0], time, fault[1], *ends))
    never = run.until + 1
    return faults + [(since, never, kind, a, b) for (_, a, b), (since, kind) in lasting.items()]
