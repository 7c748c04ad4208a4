"""Chapter 22's checks accept every right plan, and its text says what its runs do."""

import re
from itertools import combinations, product

import pytest

from minikafka.lab import check
from minikafka.lab.course.exercises.chapter_22 import RECORDS
from tests.lab.course.exercises.test_broker_chapters import script, variables

pytestmark = pytest.mark.slow

BEFORE = [(1, 2), (2, 3), (3, 1)] * 2


def plan_of(lists):
    return {("orders", partition): replicas for partition, replicas in lists.items()}


def test_the_table_of_the_first_exercise_describes_its_cluster():
    assert f"| records | {' | '.join(map(str, RECORDS))} |" in script("22")
    assert f"| brokers | {' | '.join(f'{a}, {b}' for a, b in BEFORE)} |" in script("22")


def test_every_even_and_cheap_layout_is_accepted():
    right = []
    for lists in product(combinations([1, 2, 3, 5], 2), repeat=len(RECORDS)):
        replicas = [(n, broker) for n, each in enumerate(lists) for broker in each]
        held = [sum(RECORDS[n] for n, it in replicas if it == broker) for broker in (1, 2, 3, 5)]
        copied = sum(RECORDS[n] for n, broker in replicas if broker not in BEFORE[n])
        if max(held) <= 11 and copied <= 10:
            right.append(dict(enumerate(lists)))
    assert len(right) > 1
    for lists in right:
        assert check("22.1", plan_of(lists)), lists


@pytest.mark.parametrize(
    ("plan", "hint"),
    [
        (..., "a plan is a dict"),
        ({}, "holds 15 records, which is 4 too many"),
        (plan_of({0: [5, 2]}), "broker 2 holds 15 records"),
        (plan_of({0: [5, 3]}), "broker 3 holds 18 records"),
        (plan_of({0: [5]}), "orders-0 had 2 replicas, and now has 1"),
        (plan_of({0: [1, 2, 5]}), "orders-0 had 2 replicas, and now has 3"),
        (plan_of({0: [4, 2]}), "refuses your plan (the brokers are 1, 2, 3, 5)"),
        (plan_of({0: [5, 5]}), "refuses your plan"),
        (plan_of({6: [5, 2]}), "refuses your plan"),
        (plan_of({0: [5, 2], 1: [1, 3]}), "your plan copies 12 records"),
    ],
)
def test_a_wrong_plan_is_explained(plan, hint):
    verdict = check("22.1", plan)
    assert not verdict and hint in verdict.why


def planner(choose, internal=True):
    """An answer that gives a partition the list `choose(replicas, old, racks)`."""

    def plan_without(admin, old):
        racks = admin.describe_cluster().racks
        topics = admin.describe_topics(admin.list_topics(internal=internal))
        return {
            (name, each.partition): choose(each.replicas, old, racks)
            for name, topic in topics.items()
            for each in topic.partitions
        }

    return plan_without


def same_rack(replicas, old, racks):
    (new,) = (each for each in racks if racks[each] == racks[old] and each != old)
    return [new if each == old else each for each in replicas]


def one_of_each_rack(replicas, old, racks):
    return list({rack: broker for broker, rack in racks.items() if broker != old}.values())


def any_rack(replicas, old, racks):
    return [max({*racks} - {*replicas}) if each == old else each for each in replicas]


def always_broker_5(replicas, old, racks):
    return [5 if each == 2 else each for each in replicas]


def nobody(replicas, old, racks):
    return [each for each in replicas if each != old]


def moves_by_itself(admin, old):
    admin.reassign_partitions(plan := planner(same_rack)(admin, old))
    while admin.list_reassignments():
        pass
    return plan


@pytest.mark.parametrize("answer", [planner(same_rack), planner(one_of_each_rack), moves_by_itself])
def test_every_safe_retirement_is_accepted(answer):
    assert check("22.2", answer)


@pytest.mark.parametrize(
    ("answer", "hint"),
    [
        ({}, "pass the function itself"),
        (lambda admin, old: None, "a plan is a dict .* not None"),
        (lambda admin, old: {}, "when broker 2 retires, it still has"),
        (planner(same_rack, internal=False), r"still has \d of the replicas of __consumer_offsets"),
        (planner(any_rack), r"on brokers \d and \d, and both are in rack"),
        (planner(nobody), "had 3 replicas, and now has 2"),
        (planner(always_broker_5), "when broker 3 retires"),
    ],
)
def test_an_unsafe_retirement_is_explained(answer, hint):
    verdict = check("22.2", answer)
    assert not verdict and re.search(hint, verdict.why)


def test_a_verdict_draws_the_topic_that_it_names():
    pytest.importorskip("quickjs", reason="needs quickjs-ng for the picture")
    _, picture = check("22.1", plan_of({0: [5, 2]})).outputs()
    assert "broker 5" in picture.svg()
    _, picture = check("22.2", planner(same_rack, internal=False)).outputs()
    assert "__consumer_offsets" in picture.text()


STEPS = {
    "add": "1:12 2:23 3:31 1:12",
    "spread": "1:12 2:23 3:35 1:51",
    "three_copies": "1:123 2:235 3:351 5:512",
    "lose": "1:123 3:235 3:351 5:512",
    "replace": "1:163 6:635 3:351 5:516",
    "retire": "5:563 6:635 3:356 5:536",
}
"""The leader and the replicas of each partition after each of the chapter's steps."""


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("last", STEPS)
def test_each_step_ends_as_the_text_says_and_billing_reads_every_order(last):
    names = variables("22")
    steps = [names[name] for name in [*STEPS][: [*STEPS].index(last) + 1]]
    sim, _ = names["after"](*steps)
    partitions = sim.admin().describe_topics(["orders"])["orders"].partitions
    found = [f"{each.leader}:{''.join(map(str, each.replicas))}" for each in partitions]
    assert " ".join(found) == STEPS[last]
    assert len(sim.reads()) == len(sim.records()) == 4 * len(steps)


def test_three_replicas_stay_in_sync_while_a_broker_retires():
    names = variables("22")
    sizes = set()

    def look(sim):
        for topic in sim.active_controller().node.image.topics.values():
            sizes.update(len(each.isr) for each in topic.partitions.values())

    def watched(sim, admin):
        sim.arrivals(5, lambda: look(sim))
        names["retire"](sim, admin)

    sim, _ = names["after"](*(names[name] for name in [*STEPS][:-1]), watched)
    assert min(sizes) == 3
    assert sorted(sim.admin().describe_cluster(include_fenced=True).brokers) == [3, 5, 6]


def test_the_estimate_and_its_variant_are_those_of_the_text(capsys):
    (cell,) = (each for each in script("22").split("# %%") if "for_disk =" in each)
    exec(cell, names := {})
    assert (names["partitions"], names["for_disk"], names["for_network"]) == (42, 7, 3)
    assert "brokers: 8," in capsys.readouterr().out
    exec(cell.replace("days = 3, 2, 3", "days = 3, 6, 1"), names)
    assert (names["for_disk"], names["for_network"]) == (3, 6)
