"""The same requests get the same answers from our transaction coordinator and from Kafka's."""

import re
import time

import pytest

from minikafka.wire import messages as m
from tests.engine.broker.conftest import judge as judge
from tests.engine.broker.judge import make_topic
from tests.waiting import wait_until

from .writer import Writer, name_of

WAITING = re.compile("CONCURRENT|COORDINATOR|NOT_ENOUGH")


def patiently(ask):
    """The first answer that is not a request to try again."""
    answers = []
    wait_until(lambda: answers.append(ask()) or not WAITING.search(str(answers[-1])))
    return answers[-1]


def settled(writer):
    wait_until(lambda: not writer.describe().startswith("Prepare"))
    return writer.describe()


def seen(writer):
    found = writer.fetch()
    aborted = [each.first_offset for each in found.aborted_transactions]
    end = m.list_offsets.ListOffsetsTopic(
        writer.topic, [m.list_offsets.ListOffsetsPartition(0, -1, -1)]
    )
    listed = writer.ask(m.list_offsets.ListOffsetsRequest(-1, 1, [end]), 7).topics[0].partitions[0]
    assert writer.fetch(isolation_level=0).aborted_transactions is None
    return found.high_watermark, found.last_stable_offset, listed.offset, aborted, writer.read()


def story(a, now):
    group = a.name
    yield "unknown id", patiently(a.find), patiently(a.describe), a.end(True), a.add(0)
    yield "timeouts", a.init(0), a.init(900_001)
    yield "init", patiently(a.init), a.describe()
    yield "nothing to commit", a.end(True)
    yield "not added", [a.produce(b"x", version=version, now=now) for version in (9, 11)]
    yield "no such partition", a.add(0, 7)
    if not a.is_new:
        yield "added", a.add(0, 1), a.describe()
    else:
        yield "overtaking", a.produce(b"x", sequence=1, now=now), a.describe()
    yield "open", a.produce(b"1", now=now), a.produce(b"1", 1, now=now), a.describe(), seen(a)
    find = m.find_coordinator.FindCoordinatorRequest(key=group)
    patiently(lambda: name_of(a.ask(find, 3).error_code))
    yield "no offset", patiently(lambda: a.offset(group))
    yield "group not added", [patiently(lambda v=v: a.commit_offset(group, 1, v)) for v in (3, 4)]
    yield "offset", a.is_new or a.add_group(group), a.commit_offset(group, 5), a.offset(group)
    yield "no member", a.commit_offset(group, 6, generation_id=3, member_id="nobody")
    late = a.copy()
    yield "commit", a.end(True), settled(a), seen(a), a.offset(group)
    yield "commit again", late.copy().end(True), late.copy().end(False), a.describe()
    yield "late batch", late.produce(b"x", now=now)
    yield "second", a.is_new or a.add(0), a.produce(b"2", now=now), seen(a)
    yield "its offset", a.is_new or a.add_group(group), a.commit_offset(group, 9)
    yield "abort", a.end(False), settled(a), seen(a), a.offset(group)
    yield "from the middle", a.read(1), a.read(a.fetch().high_watermark - 2)
    yield "abort again", a.end(False), settled(a), a.end(True)
    before = a.copy()
    yield "recover", a.init(), before.init(), before.epoch == a.epoch, a.describe()
    yield "third", a.is_new or a.add(0), a.produce(b"3", now=now)
    b = Writer(a.ask, a.name, a.topic, a.is_new)
    yield "successor", b.init(), settled(b), patiently(b.init), b.describe(), seen(b)
    yield (
        "zombie writes",
        a.produce(b"x", now=now),
        a.add(1),
        a.add(1, version=0),
        a.add_group(group),
    )
    yield "zombie ends", a.end(True), a.end(True, 1), a.commit_offset(group, 1)
    yield "zombie recovers", a.init(), a.init(version=3)
    b.producer_id += 1000
    yield "another producer id", b.add(0), b.end(True), b.init()
    listing = m.list_transactions.ListTransactionsRequest
    for filters in (
        {"state_filters": ["Empty", "Odd"], "transactional_id_pattern": a.name},
        {"state_filters": ["Ongoing"], "transactional_id_pattern": a.name},
        {"transactional_id_pattern": a.name[:3] + ".*é"},
        {"transactional_id_pattern": "("},
    ):
        found = a.ask(listing(**filters), 2)
        states = [
            (each.transactional_id, each.transaction_state) for each in found.transaction_states
        ]
        yield "list", name_of(found.error_code), found.unknown_state_filters, states


@pytest.mark.parametrize("protocol", ["old", "new"])
def test_both_coordinators_give_the_same_answers(judge, protocol):
    topic = make_topic(judge, f"transactions-{protocol}", 2)
    now = int(time.time() * 1e6)
    kafka, ours = (
        list(story(Writer(peer.ask, f"{protocol}: café", topic, protocol == "new"), now))
        for peer in judge.peers.values()
    )
    assert ours == kafka
