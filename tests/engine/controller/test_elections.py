"""Leader elections and the effects of partition changes, compared with Apache Kafka.

partition_changes.txt has cases in columns, and after the colon the record that
`PartitionChangeBuilder` of Apache Kafka 4.3.1 produced for each (see PartitionChanges.java).
"""

from __future__ import annotations

from pathlib import Path

from minikafka.engine.controller.elections import Conditions, Election, settle
from minikafka.engine.metadata.image import PartitionImage

CASES = Path(__file__).with_name("partition_changes.txt")
SHOWN = {
    "isr": "isr",
    "leader": "leader",
    "replicas": "replicas",
    "removing_replicas": "removing",
    "adding_replicas": "adding",
    "leader_recovery_state": "recovery",
    "eligible_leader_replicas": "elr",
    "last_known_elr": "last",
}


def ids(text: str) -> tuple[int, ...]:
    return () if text == "-" else tuple(map(int, text))


def text(value: int | list[int]) -> str:
    if isinstance(value, list):
        return "".join(map(str, value)) or "-"
    return "-" if value < 0 else str(value)


def answer(case: str) -> str:
    """Our result for a case, in the file's notation."""
    fields = case.split()
    leader, *lists, recovery = fields[:8]
    replicas, isr, removing, adding, eligible, last = map(ids, lists)
    old = PartitionImage(
        leader=-1 if leader == "-" else int(leader),
        replicas=replicas,
        isr=isr,
        leader_epoch=0,
        partition_epoch=0,
        removing_replicas=removing,
        adding_replicas=adding,
        leader_recovery_state=int(recovery),
        eligible_leader_replicas=eligible,
        last_known_elr=last,
    )
    alive, min_isr, elr, election, unclean = fields[8:13]
    rules = Conditions(
        can_lead=ids(alive).__contains__,
        min_isr=int(min_isr),
        has_elr=elr == "elr",
        election=Election(election),
        unclean=-1 if unclean == "-" else int(unclean),
    )
    wanted = map(ids, fields[13:])
    names = ("replicas", "isr", "removing_replicas", "adding_replicas")
    new = settle(old, old._replace(**dict(zip(names, wanted, strict=True))), rules)
    if new == old:
        return "nothing"
    record = old.change(bytes(16), 0, new)
    assert old.merge(record) == new
    said = {name: getattr(record, name) for name in SHOWN}
    unsaid = {"leader": -2, "leader_recovery_state": -1}
    return " ".join(
        f"{SHOWN[name]}={text(value)}" for name, value in said.items() if value != unsaid.get(name)
    )


def test_every_change_is_that_of_apache_kafka() -> None:
    lines = [line for line in CASES.read_text().splitlines() if not line.startswith("#")]
    assert len(lines) > 300
    ours = [f"{case} : {answer(case)}" for case in (line.split(" : ")[0] for line in lines)]
    assert ours == lines


def test_an_only_replica_leads_although_nobody_noted_it_as_the_last_leader() -> None:
    assert answer("- 1 - - - - - 0 1 1 elr online - 1 - - -") == "isr=1 leader=1 recovery=1"
    assert answer("- 12 - - - - - 0 12 1 elr online - 12 - - -") == "nothing"
