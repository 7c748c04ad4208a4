"""Stories for one broker's tasks, writes and reads."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from typing import Any

from minikafka.lab.course.build_kafka.judging import Job, Run, batch, stages, story
from minikafka.lab.course.build_kafka.stories.segments import SIZE, show_files, start_log
from minikafka.lab.course.helpers.diagrams import show_logs
from minikafka.node import NEVER
from minikafka.record.batch import read_header


def ends(job: Job) -> str:
    return "never ends" if job.took_ms is None else f"ends after {job.took_ms} ms"


@story("Tasks.poll", promise="A task runs when its time has come, and only until it returns.")
def polls(run: Run) -> None:
    """A task sleeps for 10 ms. `poll` is called with 5,000, and then with 15,000."""
    run.picture = None
    run.nodes.append(node := run.kafka.tasks.Tasks("broker-1"))
    node.spawn(node.sleep(10))
    wake = node.poll(5_000)
    assert node.now == 5_000, f"`self.now` is {node.now}"
    run.describe = lambda: f"the waits end at {[each.end for each in node.waiting.values()]}"
    assert wake == 15_000, f"the first call returns {wake}, but the task's sleep ends at 15000"
    node.poll(15_000)
    assert not node.waiting, "a task whose `end` is now must run, and then leave `waiting`"


@story("Tasks.poll", promise="The broker wakes when the first wait is over.")
def sleepers(run: Run) -> None:
    """Three tasks sleep for 30, 10 and 20 ms, and then return."""
    run.picture = None
    broker = run.start()
    jobs = [run.begin(broker.sleep(ms), 1) for ms in (30, 10, 20)]
    run.sim.run(100)
    for job, ms in zip(jobs, (30, 10, 20), strict=True):
        assert job.took_ms == ms, f"a sleep of {ms} ms {ends(job)}. Which time does `poll` return?"
    assert broker.poll(run.sim.now) >= NEVER, "with no task left, `poll` must return NEVER"


@story("Tasks.poll", promise="When `poll` returns, no task is ready.")
def chain(run: Run) -> None:
    """Task a waits for task b, which waits for task c, which sleeps for 10 ms."""
    run.picture = None
    broker, jobs = run.start(), dict[str, Job]()

    def has_ended(name: str) -> bool:
        return name in jobs and jobs[name].took_ms is not None

    jobs["a"] = run.begin(broker.wait(lambda: has_ended("b"), 50), 1)
    jobs["b"] = run.begin(broker.wait(lambda: has_ended("c"), 70), 1)
    jobs["c"] = run.begin(broker.sleep(10), 1)
    run.sim.run(100)
    for name, job in reversed(jobs.items()):
        assert job.took_ms == 10, f"task {name} is ready at 10 ms, but {ends(job)}. Look again"


@story("Tasks.poll", promise="When `poll` returns, no task is ready.")
def spawns(run: Run) -> None:
    """A task starts another one, and then sleeps. No task returns before that."""
    run.picture = None
    run.nodes.append(node := run.kafka.tasks.Tasks("broker-1"))

    async def parent() -> None:
        node.spawn(node.sleep(10))
        await node.sleep(30)

    node.spawn(parent())
    assert node.poll(0) == 10_000, (
        "the new task has not run. Look again after any task has run, even if it has not returned"
    )


@story("Tasks.poll", promise="A new task runs in the turn that has started it.")
def serves(run: Run) -> None:
    """A client writes a record. The broker's task for that request starts another task."""
    run.start()
    run.begin(run.hosts[1].node.create_topic("orders"), 1)
    outcome = run.produce(batch()).outcome
    assert outcome == "success", f"the client gets {outcome}. Does a new task run in this turn?"


def describe(partition: Any) -> str:
    end, mark = partition.log.end_offset, partition.high_watermark
    return f"the log ends at offset {end}, and the high watermark is {mark}"


def show_partition(run: Run) -> None:
    run.picture = lambda: show_logs(
        "The log at the end of the story", {"broker 1": run.partition()}
    )


@story("Partition.write", promise="A batch gets the next offsets and the epoch, and is committed.")
def writes(run: Run) -> None:
    """In leader epoch 2, a producer sends batches of 2, 3 and 1 records. The second has acks=1."""
    run.picture = None
    # Creating a topic would try the function on the metadata log first.
    state = run.kafka.broker.State("orders", 0, 1, replicas=[1], isr=[1], leader_epoch=2)
    broker = run.start()
    broker.topics["orders"] = {0: state}
    partition = broker.partitions["orders", 0] = run.kafka.broker.Partition(broker, state)
    run.describe = lambda: describe(partition)
    for count, wanted, acks in (2, 0, -1), (3, 2, 1), (1, 5, -1):
        job = run.wait(run.begin(partition.write(bytearray(batch(count)), acks, 2_000), 1), 10)
        case = f"after a write with acks={acks},"
        assert job.outcome in ("success", "no response"), f"{case} the producer gets {job.outcome}"
        offsets = [each.offset for each in run.records()]
        assert offsets == [*range(wanted + count)], (
            f"{case} the log has the offsets {offsets}, not 0 to {wanted + count - 1}"
        )
        epoch = partition.log.last_epoch
        assert epoch == 2, f"{case} the batch has the leader epoch {epoch} instead of 2"
        assert partition.high_watermark == len(offsets), f"{case} the batch is not committed"
        got = job.value if job.outcome == "success" else job.outcome
        assert got == wanted, f"{case} the producer gets {got} instead of the offset {wanted}"


@story("Partition.write", promise="A retry is written once, and gets its first offset again.")
def retries(run: Run) -> None:
    """A producer sends each of two batches twice. Then it sends the first again, with acks=1."""
    run.start()
    run.create()
    show_partition(run)
    for at, end, acks in (0, 2, -1), (0, 2, -1), (2, 4, -1), (2, 4, -1), (0, 4, 1):
        job = run.produce(batch(2, producer_id=9, producer_epoch=0, base_sequence=at), acks=acks)
        assert len(run.records()) <= end, f"the batch at offset {at} is in the log twice"
        got = job.part.base_offset if job.outcome == "success" else job.outcome
        assert got == at, f"for the batch at offset {at}, the producer gets {got}"


def start_slow(run: Run) -> None:
    """A partition that commits only when the story says so, as if it had slow followers."""
    run.start()
    run.create()
    run.partition().advance = lambda: None


def commit(run: Run, offset: int) -> None:
    with run.hosts[1].entered():
        run.partition().commit(offset)
    run.sim.run(10)


@story("Partition.write", promise="With acks=1, a write waits for no commit.")
def does_not_wait(run: Run) -> None:
    """The copies are slow. Two batches are written with acks=1, and the first is sent again."""
    start_slow(run)
    run.picture = None
    for at in 0, 2, 0:
        job = run.produce(batch(2, producer_id=9, producer_epoch=0, base_sequence=at), acks=1)
        got = job.part.base_offset if job.outcome == "success" else job.outcome
        assert got == at, f"a write with acks=1 gets {got} instead of the offset {at}"


@story("Partition.write", promise="With acks=-1, success means that the whole batch is committed.")
def waits(run: Run) -> None:
    """The copies are slow. A batch gets the offsets 2 and 3, and is sent again while it waits."""
    start_slow(run)
    show_partition(run)
    run.produce(batch(2), acks=1)
    jobs = [run.produce(batch(2, producer_id=9, producer_epoch=0, base_sequence=0)) for _ in "12"]
    commit(run, 3)
    for name, job in zip(("a write", "a retry"), jobs, strict=True):
        assert run.wait(job, 0).took_ms is None, (
            f"{name} with acks=-1 gets {job.outcome} while offset 3 is not committed. It must wait"
        )
    commit(run, 4)
    outcome = run.wait(jobs[0], 0).outcome
    assert outcome == "success", f"the batch is committed, but its producer has {outcome}"


@story("Partition.write", promise="A write gives up after `timeout_ms`, and its batch stays.")
def times_out(run: Run) -> None:
    """A write has acks=-1 and a timeout of 700 ms. Only the first of its records is committed."""
    start_slow(run)
    run.picture = None
    job = run.begin(run.partition().write(bytearray(batch(2)), -1, 700), 1)
    run.sim.run(300)
    commit(run, 1)
    run.wait(job)
    assert job.outcome == "REQUEST_TIMED_OUT", f"a batch is never committed, and gets {job.outcome}"
    assert job.took_ms in range(700, 720), f"a timeout of 700 ms takes {job.took_ms} ms"
    assert run.records(), "the batch is removed after the timeout, but other copies may have it"


@story("Partition.write", promise="A write waits only for its own batch.")
def overlaps(run: Run) -> None:
    """Writes with acks=-1 wait for slow copies. One is committed, and then two together."""
    start_slow(run)
    show_partition(run)
    first = run.produce(batch(2))
    second = run.produce(batch(2))
    commit(run, 2)
    assert run.wait(first, 0).outcome == "success", (
        f"the offsets 0 and 1 are committed, but their write has {first.outcome}. Does it wait "
        "for the log's end, which later writes move?"
    )
    run.produce(batch(2))
    commit(run, 6)
    assert run.wait(second, 0).outcome == "success", (
        f"the high watermark jumps to 6, but the write of the offsets 2 and 3 has {second.outcome}"
    )


@story("Partition.write", promise="A write waits only for its own batch.")
def retries_late(run: Run) -> None:
    """A batch is committed, and the next is not. Then the first is sent again."""
    start_slow(run)
    show_partition(run)
    first = batch(2, producer_id=9, producer_epoch=0, base_sequence=0)
    run.produce(first)
    commit(run, 2)
    run.produce(batch(2))
    outcome = run.produce(first).outcome
    assert outcome == "success", (
        f"the retry of a committed batch gets {outcome}. Does it wait for the log's end, instead "
        "of the end of its own batch?"
    )


@story("Partition.write", promise="A deposed leader raises NOT_LEADER_OR_FOLLOWER at once.")
def is_deposed(run: Run) -> None:
    """Twice, a write waits for slow copies, and the partition's state changes."""
    run.picture = None
    start_slow(run)
    for leader, change in ((1, "leads again in a new epoch"), (-1, "stops leading in this epoch")):
        job = run.produce(batch())
        run.appoint(leader, leader_epoch=1)
        outcome = run.wait(job, 10).outcome
        assert outcome == "NOT_LEADER_OR_FOLLOWER", (
            f"broker 1 {change}, and the write has {outcome}"
        )


@story("Partition.write", promise="A write goes on while its leader and the leader epoch stay.")
def keeps_leading(run: Run) -> None:
    """A write waits. `self.state` changes, but keeps its leader and its leader epoch. Then the
    batch is committed."""
    start_slow(run)
    run.picture = None
    job = run.produce(batch())
    run.appoint(1, leader_epoch=0, isr=[1, 2])
    run.sim.run(10)
    commit(run, 1)
    outcome = run.wait(job, 0).outcome
    assert outcome == "success", f"broker 1 is not deposed, but the write has {outcome}"


@story("Partition.write", promise="An acknowledged record is in the log.")
def is_replaced(run: Run) -> None:
    """A write waits at offset 0. Before it runs again, a new leader commits another record
    there."""
    start_slow(run)
    show_partition(run)
    job, partition = run.produce(batch()), run.partition()
    with run.hosts[1].entered():
        partition.become(replace(partition.state, leader=2, leader_epoch=1))
        partition.log.truncate(0)
        partition.log.append(batch(epoch=1))
        partition.commit(1)
    outcome = run.wait(job, 50).outcome
    assert outcome == "NOT_LEADER_OR_FOLLOWER", (
        f"the producer gets {outcome}, but its record is gone. The high watermark has passed "
        "another leader's record. After the wait, ask first whether this leader is deposed"
    )


@story("Log.read", promise="A read stays within both limits, but its first batch is whole.")
def reads(run: Run) -> None:
    """A log has the offsets 0 to 13 in batches of two records. Segments begin at 0, 6 and 12."""
    log = start_log(run, 7, log_segment_bytes=3 * SIZE).node.log
    for max_bytes, end, offset in product((9_999, 2 * SIZE, SIZE + 9, 1, 0), (14, 8, 4), range(15)):
        firsts = range(offset - offset % 2, end, 2) if max_bytes and offset < end else range(0)
        most = b"".join(batch(2, at) for at in firsts)[: max(max_bytes, SIZE)]
        least = min(len(most) // SIZE, 3 - offset // 2 % 3) * SIZE
        data, call = log.read(offset, end, max_bytes), f"read({offset}, {end}, {max_bytes})"
        assert isinstance(data, bytes), f"{call} returns a {type(data).__name__} instead of bytes"
        if most and len(data) >= SIZE:
            first = read_header(data).base_offset
            if first != firsts[0]:
                show_files(run, log, offset=offset)
            assert first == firsts[0], f"{call} begins with the batch at {first}, not {firsts[0]}"
        sizes = f"{call} has the length {len(data)}, and a batch has {SIZE} bytes"
        assert len(data) >= least, f"{sizes}. It must return {least} bytes or more"
        assert most.startswith(data), f"{sizes}. Only {len(most)} bytes may be read"
    show_files(run, log, offset=9)


@story("Log.read", promise="The first batch is whole, so a reader always advances.")
def large_batch(run: Run) -> None:
    """A small batch is followed by a large one, at offset 2."""
    log = start_log(run, 1).node.log
    log.append(large := batch(2, 2, size=99))
    got = len(log.read(2, 4, 1))
    assert got == len(large), f"read(2, 4, 1) returns {got} bytes, but that batch has {len(large)}"


@story("Log.read", promise="A response that is full gets no more bytes.")
def has_no_room(run: Run) -> None:
    """Another partition's large batch has used up more than the limit of a response."""
    got = len(start_log(run, 1).node.log.read(0, 2, -50))
    assert not got, f"read(0, 2, -50) returns {got} bytes, but the reader has no room for any"


stages(
    "Partition.write",
    ("append the batch", writes),
    ("do not append a retry", retries),
    ("wait as `acks` demands", does_not_wait, waits, overlaps, retries_late, times_out),
    ("give up when deposed", is_deposed, keeps_leading, is_replaced),
)
