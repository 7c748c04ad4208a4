"""Stories for three brokers with replicas. Broker 1 is always the controller."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any

from minikafka.lab.course.build_kafka.judging import Run, batch, stages, story
from minikafka.lab.course.helpers.diagrams import show_logs
from minikafka.node import MS, NEVER
from minikafka.simulator.hardware import Link
from minikafka.wire.messages.fetch import PartitionData

SAME_LOG = "A follower's log becomes the same as the leader's."
WHOLE_ISR = "A record is committed only when the whole ISR has it."
KEEPS_UP = "A follower is in sync as long as it has recently caught up."


def start(run: Run, **configs: int) -> None:
    run.start(3, [run.kafka.Replication], **configs)
    create(run)
    run.sim.run(200)


def create(run: Run) -> None:
    run.picture = None  # there is no partition to draw yet
    run.create(1, 3)
    run.picture = partial(draw_logs, run)
    run.describe = lambda: describe(run)


def describe(run: Run) -> str:
    replicas = [run.partition(broker) for broker, host in run.hosts.items() if host.alive]
    leader = next(each for each in replicas if each.is_leader)
    ends = {broker: each.end_offset for broker, each in leader.followers.items()}
    return (
        f"the leader's log ends at {leader.log.end_offset}, and its high watermark is "
        f"{leader.high_watermark}. Its notes give the followers the `end_offset` {ends}"
    )


def draw_logs(run: Run) -> object:
    replicas = {broker: run.partition(broker) for broker in run.hosts}
    logs = {f"broker {key}{' (leader)' * it.is_leader}": it for key, it in replicas.items()}
    return show_logs("The three logs at the end of the story", logs)


def lone_replica(run: Run, leader: int, count: int = 0) -> Any:
    """Broker 1's replica, with `count` records. It has no tasks, so only its caller changes it."""
    if not run.hosts:
        run.start(1, [run.kafka.Replication], replica_lag_time_max_ms=500)
    broker = run.hosts[1].node
    state = run.kafka.broker.State("orders", 0, leader, replicas=[1, 2, 3], isr=[1, 2, 3])
    replica = run.kafka.partitions.Replica(broker, state)
    for offset in range(count):
        replica.log.append(batch(1, offset))
    if replica.is_leader:
        for follower in (2, 3):
            replica.followers[follower] = run.kafka.partitions.Follower(broker.now, broker.now)
    run.picture = None
    return replica


def expect_copies(run: Run, leader: int, *followers: int) -> None:
    wanted = run.records(leader)
    for follower in followers:
        got = run.records(follower)
        for own, theirs in zip(got, wanted, strict=False):
            assert (own.offset, own.value) == (theirs.offset, theirs.value), (
                f"at offset {theirs.offset}, broker {follower} differs from the leader. "
                "Which of its records can it be sure to share with the leader?"
            )
        assert len(got) == len(wanted), (
            f"broker {follower} has {len(got)} records, but the leader has {len(wanted)}"
        )


@story("Replica.copy", promise=SAME_LOG)
def keeps_order(run: Run) -> None:
    """One response has three batches, with the offsets 0 to 5."""
    replica = lone_replica(run, leader=2)
    replica.copy(PartitionData(records=batch(1, 0) + batch(3, 1) + batch(2, 4), high_watermark=0))
    got = ", ".join(str(each.offset) for each in run.records()) or "none"
    assert got == "0, 1, 2, 3, 4, 5", f"the offsets in the follower's file are {got}"
    assert replica.log.end_offset == 6, "the log does not end at 6. `append` takes one batch"


@story("Replica.copy", promise="A follower commits what the leader has committed.")
def follows_commits(run: Run) -> None:
    """A response has two records, and the high watermark 1. The next has no records, and 2."""
    replica = lone_replica(run, leader=2)
    for records, wanted in (batch() + batch(1, 1), 1), (b"", 2):
        replica.copy(PartitionData(records=records, high_watermark=wanted))
        got = replica.high_watermark
        assert got == wanted, f"the follower's high watermark must be {wanted}, but is {got}"


def expect_commits(run: Run, *cases: tuple[int, list[int], list[int], int, int, str]) -> Any:
    replica = lone_replica(run, leader=1, count=10)
    replica.followers[2].end_offset = 8
    replica.followers[3].end_offset = 5
    logs = {"broker 1 (leader)": replica, "broker 2": [0] * 8, "broker 3": [0] * 5}
    run.picture = partial(show_logs, "After your advance", logs)
    for before, isr, joining, min_isr, wanted, case in cases:
        replica.state = replace(replica.state, isr=list(isr))
        replica.high_watermark = before
        replica.joining = set(joining)
        replica.min_isr = min_isr
        run.situation = (
            f"The leader has 10 records, broker 2 has 8, and broker 3 has 5. The ISR is {isr}, "
            f"{f'broker {joining[0]}' if joining else 'nobody'} is joining, and `min_isr` is "
            f"{min_isr}. The high watermark was {before}, and must now be {wanted}."
        )
        replica.advance()
        assert replica.state.isr == isr, "your function changes the list `self.state.isr`"
        assert replica.joining == set(joining), "your function changes the set `self.joining`"
        got = replica.high_watermark
        assert got == wanted, f"{case}. The high watermark must be {wanted}, but is {got}"
    return replica


@story("Replica.advance", promise="The leader commits the records that the whole ISR has.")
def is_healthy(run: Run) -> None:
    """The leader has 10 records, broker 2 has 8, and broker 3 has 5. All three are in sync."""
    run.start(3, [run.kafka.Replication])  # so the metadata log has followers too
    expect_commits(run, (2, [1, 2, 3], [], 2, 5, "all three are in sync"))


@story("Replica.advance", promise="The leader commits the records that the whole ISR has.")
def commits(run: Run) -> None:
    """The leader has 10 records, broker 2 has 8, and broker 3 has 5. The ISR varies. At the end,
    the leader no longer knows how many broker 2 has."""
    replica = expect_commits(
        run,
        (2, [1, 2], [], 2, 8, "broker 3 is out of the ISR"),
        (2, [1], [], 1, 10, "the leader is alone in the ISR, and `min_isr` is 1"),
        (6, [1, 2, 3], [], 2, 6, "6 records were committed before"),
    )
    run.picture = None
    run.situation = "All three replicas are in sync, but broker 2 has not fetched yet."
    replica.high_watermark = 2
    replica.followers[2].end_offset = -1
    replica.advance()
    assert replica.high_watermark == 2, (
        "the high watermark moves while broker 2 has not fetched yet, and its `end_offset` is -1"
    )


@story("Replica.advance", promise="Each replica that may be elected has every committed record.")
def waits_for_a_joiner(run: Run) -> None:
    """The ISR is [1, 2], and the leader has asked the controller to add broker 3."""
    case = "the next leader may lack a record that you have committed"
    expect_commits(run, (2, [1, 2], [3], 2, 5, case))


@story("Replica.advance", promise="The leader commits only while the ISR is large enough.")
def needs_copies(run: Run) -> None:
    """Two records are committed. The ISR and `min_isr` vary."""
    expect_commits(
        run,
        (2, [1], [], 2, 2, "the leader is alone in the ISR, and `min_isr` is 2"),
        (2, [1], [2], 2, 2, "`min_isr` is 2, and the second replica is only `joining`"),
        (2, [1, 2, 3], [], 4, 5, "`min_isr` is 4, but all three replicas are in sync"),
    )


@story("Replica.belongs_in_isr", promise="A follower that keeps up stays, but no other does.")
def stays(run: Run) -> None:
    """The leader has 10 records, and 6 are committed. A follower may lag for 500 ms."""
    expect_members(
        run,
        (True, 6, 400, 0, 0, True, "caught up 400 ms ago"),
        (True, -1, 400, 400, 10, True, "has not yet fetched from a leader that began 400 ms ago"),
        (True, 9, 600, 0, 0, False, "still fetches, but last caught up 600 ms ago"),
    )


@story("Replica.belongs_in_isr", promise="A follower that keeps no order waiting stays in the ISR.")
def is_idle(run: Run) -> None:
    """The leader has 10 records, and gets no new ones. A follower may lag for 500 ms."""
    case = "has been silent for 5 s, but has the whole log"
    expect_members(run, (True, 10, 5_000, 5_000, 0, True, case))


@story("Replica.belongs_in_isr", promise="The ISR is as large as is safe.")
def joins(run: Run) -> None:
    """The leader has 10 records, and 6 are committed. Broker 3 wants to join."""
    expect_members(
        run,
        (False, 6, 5_000, 900, 0, True, "fetched 900 ms ago, and has all committed records"),
        (False, 5, 400, 0, 0, False, "lacks a committed record"),
        (False, 10, 1_100, 1_100, 0, False, "has the whole log, but has been silent for 1.1 s"),
    )


@story("Replica.belongs_in_isr", promise="To join, a follower needs all that may be committed.")
def joins_a_new_leader(run: Run) -> None:
    """The leader took over with 8 records, but its high watermark is still 6."""
    expect_members(
        run,
        (False, 7, 400, 0, 8, False, "has 7 records, and might lose an order as leader"),
        (False, 8, 400, 0, 8, True, "has 8 records, and would be a safe leader"),
    )


def expect_members(run: Run, *cases: tuple[bool, int, int, int, int, bool, str]) -> None:
    replica = lone_replica(run, leader=1, count=10)
    replica.high_watermark = 6
    with run.during("The leader, broker 1, asks about itself. It is not in `self.followers`."):
        assert replica.belongs_in_isr(1), "your function does not return True for the leader itself"
    for is_in, end, lag_ms, silence_ms, epoch_start, wanted, case in cases:
        replica.state = replace(replica.state, isr=[1, 2, 3] if is_in else [1, 2])
        replica.epoch_start = epoch_start
        follower = replica.followers[3]
        follower.end_offset = end
        follower.caught_up_at = replica.broker.now - lag_ms * MS
        follower.fetched_at = replica.broker.now - silence_ms * MS
        assert bool(replica.belongs_in_isr(3)) == wanted, (
            f"broker 3 is {'in' if is_in else 'out of'} the ISR. It {case}, so it must "
            f"{'' if wanted else 'not '}{'stay' if is_in else 'join'}"
        )


@story(
    "Replica.copy",
    "Replica.follow",
    "Replica.on_fetch",
    "Replica.advance",
    promise="A write reaches all replicas soon, and is then committed.",
)
def copies(run: Run) -> None:
    """Two batches are written with acks=all. Then the brokers are idle."""
    start(run)
    for _ in range(2):
        outcome = run.wait(run.produce(batch(2)), 20).outcome
        assert outcome == "success", f"after 30 ms, a write with acks=all has {outcome}"
        for follower in (2, 3):
            if len(run.records(follower)) < len(run.records(1)):
                run.broken_promise = WHOLE_ISR
                raise AssertionError(
                    f"the leader acknowledges a write that broker {follower} does not have yet"
                )
        expect_copies(run, 1, 2, 3)
    run.sim.run(100)
    mark = run.partition(2).high_watermark
    assert mark == 4, f"100 ms later, broker 2 still has the high watermark {mark} instead of 4"
    count = run.count("Fetch", 500, "broker-2")
    run.picture = None  # it would not show the idle fetches
    assert count <= 3, f"broker 2 sends {count} fetches in 500 idle ms. Each should wait that long"


@story(
    "Replica.copy",
    "Replica.on_fetch",
    "Replica.advance",
    "Replica.belongs_in_isr",
    promise=WHOLE_ISR,
)
def waits_for_the_leader(run: Run) -> None:
    """Broker 3 is paused, so a new record cannot be committed."""
    start(run)
    run.hosts[3].pause()
    run.wait(run.produce(batch()), 200)
    for broker in (1, 2):
        assert not run.partition(broker).high_watermark, f"broker {broker} commits it too early"


@story("Replica.copy", promise="A replica commits only records that it has.")
def catches_up(run: Run) -> None:
    """Broker 3 is out of the ISR and paused while three segments of two batches are written."""
    start(run, log_segment_bytes=2 * len(batch()))
    run.appoint(1, isr=[1, 2])
    run.sim.run(20)
    run.hosts[3].pause()
    for _ in range(6):
        run.produce(batch())
    run.hosts[3].resume()
    replica = run.partition(3)
    run.sim.run_until(lambda: replica.high_watermark > replica.log.end_offset, 200)
    assert replica.high_watermark <= replica.log.end_offset, (
        "broker 3 commits records that it lacks"
    )
    expect_copies(run, 1, 3)


@story("Replica.copy", "Replica.follow", promise=SAME_LOG)
def diverges(run: Run) -> None:
    """Three times, a new leader lacks the last two records of the old one, and appends others.
    In the third round, the new leader has no record of the old leader's last epoch. In the end,
    a broker leads whose damaged disk has lost a committed record."""
    start(run)
    for old, new, size in ((1, 2, 4), (2, 3, 5), (3, 1, 6)):
        replica = run.partition(old)
        epoch = replica.state.leader_epoch
        run.appoint(-1)
        run.sim.run(100)
        if new == 3:  # all have this record, but none knows it to be committed
            for log in (run.partition(each).log for each in run.hosts):
                log.append(batch(1, log.end_offset, epoch=epoch))
        end = replica.log.end_offset
        if new == 1:
            run.partition(new).log.append(batch(2, end, size, epoch))
        replica.log.append(batch(2, end, epoch=epoch + (new == 1)))
        run.appoint(new)
        run.sim.run(100)
        run.produce(batch(1, size=size), broker=new, acks=1)
        run.sim.run(700)
        expect_copies(run, new, 1, 2, 3)
        cut = [it.what["offset"] for it in run.trace.of("truncate") if it.what["topic"] == "orders"]
        assert cut[-1] == end, f"broker {old} truncates at {cut[-1]} instead of {end}"
    run.appoint(-1)
    run.sim.run(100)
    end = run.partition(2).log.end_offset - 1
    run.partition(2).truncate(end)
    run.appoint(2)
    run.sim.run(700)
    mark = run.partition(3).high_watermark
    assert mark <= end, (
        f"only {end} records are left, but broker 3's high watermark is still {mark}. As a leader, "
        "it would acknowledge the next record before anybody has copied it"
    )


@story("Replica.follow", promise="A follower keeps trying, with a pause after each error.")
def outage(run: Run) -> None:
    """For a second, the leader answers with errors, and for another it is down. After its restart,
    it gets a record."""
    start(run)
    run.hosts[1].node.serves_until = 0
    count = run.count("Fetch", 1_000, "broker-2")
    run.hosts[1].kill()
    count += run.count("Fetch", 1_000, "broker-2")
    run.picture = None
    assert count < 99, f"broker 2 sends {count} fetches in that time. Sleep after each error"
    run.picture = partial(draw_logs, run)
    run.hosts[1].restart()
    run.sim.run(300)
    run.wait(run.produce(batch()), 500)
    expect_copies(run, 1, 2, 3)


def start_with_a_slow_response(run: Run) -> None:
    """Broker 2 leads. Its response with a record needs 300 ms to reach broker 3."""
    start(run)
    run.appoint(2)
    run.sim.run(200)
    run.sim.network.set_link("broker-2", "broker-3", Link(latency_us=300_000))
    run.produce(batch(), broker=2, acks=1)


@story("Replica.follow", promise="Nothing from an old leader reaches the log.")
def changes_leader(run: Run) -> None:
    """Broker 2 leads, and its messages to broker 3 take 300 ms. It appends a record, but broker 3
    becomes the leader before that record arrives."""
    start_with_a_slow_response(run)
    run.appoint(3)
    run.sim.run_until(lambda: bool(run.records(3)), 1_000)
    assert not run.records(3), "broker 3 leads, but has copied a response to its last fetch"
    count = run.count("Fetch", 1_000, "broker-3")
    run.picture = None
    assert count <= 4, f"broker 3 leads, but still sends {count} fetches in a second"


@story("Replica.follow", promise="Nothing from an old leader reaches the log.")
def leads_again(run: Run) -> None:
    """Broker 2 leads, and its messages to broker 3 take 300 ms. It appends a record, and drops it
    as a follower. It leads again before that record arrives."""
    start_with_a_slow_response(run)
    run.appoint(1)
    run.sim.run(100)
    run.appoint(2)
    assert not run.sim.run_until(lambda: bool(run.records(3)), 500), (
        "broker 3 copies a response from an earlier epoch. The same broker can lead again, so "
        "compare the whole state"
    )


@story("Replica.follow", promise="Only one call fetches, so no record is copied twice.")
def changes_isr(run: Run) -> None:
    """Broker 3 leaves the ISR. The leader and its epoch stay the same. Then a record is written."""
    start(run)
    run.appoint(1, isr=[1, 2], leader_epoch=0)
    run.sim.run(50)
    run.produce(batch())
    run.sim.run(1_000)
    expect_copies(run, 1, 2, 3)


@story("Replica.follow", promise="A broker that may not serve does not fetch.")
def may_not_serve(run: Run) -> None:
    """Broker 3 may not serve for a while. A record is written."""
    start(run)
    run.hosts[3].node.serves_until = 0
    run.sim.run(600)
    run.wait(run.produce(batch()), 50)
    assert not run.records(3), "broker 3 fetches although `may_serve` is false"
    run.hosts[3].node.serves_until = NEVER
    run.sim.run(700)
    expect_copies(run, 1, 3)


def lag(run: Run, offsets: list[int], writes: int = 1) -> list[int]:
    """Every 100 ms, write, and fetch from the next offset as broker 3. Returns the ISR."""
    for offset in offsets:
        for _ in range(writes):
            run.produce(batch(), acks=1)
        entry = {"current_leader_epoch": 0, "last_fetched_epoch": 0 if offset else -1}
        run.fetch(offset, entry=entry, replica_id=3)
        run.sim.run(100)
    return list(run.partition().state.isr)


def start_without_fetches(run: Run) -> None:
    """Broker 3 copies only the metadata, so that the story can fetch in its place."""
    run.start(3, [run.kafka.Replication], replica_lag_time_max_ms=500)
    run.hosts[3].node.serves_until = 0
    create(run)
    run.picture = None  # it would show broker 3's real log, which stays empty


@story("Replica.on_fetch", promise="A follower that has the whole log is caught up now.")
def reaches_the_end(run: Run) -> None:
    """The leader has 10 records. Broker 2 fetches from offset 10, and broker 3 from offset 4."""
    start(run)
    run.produce(batch(10))
    run.sim.run(10)
    run.picture = None
    replica = run.partition()
    replica.broker.now += 100 * MS
    for broker, offset, words in (2, 10, "is not"), (3, 4, "is"):
        follower = replica.followers[broker]
        replica.on_fetch(follower, offset)
        assert (follower.caught_up_at == replica.broker.now) == (offset == 10), (
            f"broker {broker} has {offset} of 10 records, but its `caught_up_at` {words} `now`"
        )
        assert follower.fetched_at == replica.broker.now, "after a fetch, `fetched_at` is not `now`"


@story("Replica.on_fetch", promise=KEEPS_UP)
def is_one_behind(run: Run) -> None:
    """A record comes every 100 ms. Each time, broker 3 has what the leader had at its fetch
    before. A follower may lag for 500 ms."""
    start_without_fetches(run)
    assert 3 in lag(run, [*range(15)]), "broker 3 keeps up, but has to leave the ISR"
    mark = run.partition().high_watermark
    assert mark == 14, f"broker 3 has 14 of 15 records, but the high watermark is {mark}"
    assert 3 in lag(run, [*range(16, 36, 2)], 2), (
        "broker 3 has more than the leader had at its previous fetch, but is removed from the ISR"
    )


@story("Replica.on_fetch", "Replica.belongs_in_isr", promise=KEEPS_UP)
def falls_behind(run: Run) -> None:
    """A follower may lag for 500 ms. For a second, broker 3 copies only every other record in time.
    Two seconds later, it catches up."""
    start_without_fetches(run)
    assert 3 not in lag(run, [*range(10)], 2), (
        "broker 3 falls ever further behind, but stays in sync"
    )
    run.sim.run(2_000)
    assert 3 in lag(run, [20] * 4, 0), "broker 3 has all records, but does not return to the ISR"


@story("Replica.on_fetch", promise=KEEPS_UP)
def is_rare(run: Run) -> None:
    """A follower may lag for 500 ms. Broker 3 fetches every 440 ms, and each time a record follows.
    At first it has everything, and later only what the leader had at its fetch before."""
    start_without_fetches(run)
    for offset in (0, 1, 2, 3, 3, 4, 5):
        run.sim.run(335)
        is_complete = offset == run.partition().log.end_offset
        run.sim.call_later(10, lambda: run.produce(batch(), acks=1))
        lag(run, [offset], 0)
        changes = run.trace.of("isr_changed")
        assert not (changes and is_complete), "broker 3 always has everything, but leaves the ISR"
    assert changes, "broker 3 stays in sync, although it is up to 880 ms behind"


@story("Replica.on_fetch", promise=WHOLE_ISR)
def has_less(run: Run) -> None:
    """Broker 3 fetches from offset 2, and after a power failure from 1. Broker 2 is slower."""
    start_without_fetches(run)
    run.hosts[2].pause()
    lag(run, [2], writes=2)
    lag(run, [1], writes=0)
    run.hosts[2].resume()
    run.sim.run(50)
    mark = run.partition().high_watermark
    assert mark == 1, (
        f"the high watermark is {mark}, but broker 3 has 1 record. A follower's `end_offset` is "
        "that of its last fetch, even if it goes back"
    )


stages(
    "Replica.advance",
    ("commit what all replicas have", is_healthy),
    ("wait only for the ISR, whatever its size", commits, copies, waits_for_the_leader),
    ("stay safe while the ISR grows", waits_for_a_joiner),
    ("commit nothing with too few copies", needs_copies),
)
stages(
    "Replica.on_fetch",
    ("note how much the follower has", copies, waits_for_the_leader, has_less),
    ("note the time", reaches_the_end),
    ("be fair on a busy log", is_one_behind, falls_behind, is_rare),
)
stages(
    "Replica.belongs_in_isr",
    ("remove a follower that lags", stays, waits_for_the_leader),
    ("keep a follower that has everything", is_idle),
    ("decide who joins", joins, falls_behind),
    ("be careful as a new leader", joins_a_new_leader),
)
stages(
    "Replica.copy",
    ("append the batches", keeps_order),
    ("follow the high watermark", follows_commits, copies, waits_for_the_leader, catches_up),
    ("truncate where the logs diverge", diverges),
)
stages(
    "Replica.follow",
    ("keep fetching", copies),
    ("go on after an error", outage),
    ("stop when the state changes", changes_leader, leads_again, changes_isr, diverges),
    ("wait until the broker may serve", may_not_serve),
)
