"""Stories for one broker's tasks, writes and reads."""

from __future__ import annotations

from itertools import product

from minikafka.lab.course.scratch.judging import Job, Run, batch, story
from minikafka.lab.course.scratch.stories.segments import SIZE, start_log
from minikafka.node import NEVER
from minikafka.record.batch import read_header


@story("Tasks.poll")
def polls(run: Run) -> None:
    """A task sleeps for 10 ms. `poll` is called with 5,000, and then with 15,000."""
    run.nodes.append(node := run.kafka.tasks.Tasks("broker-1"))
    node.spawn(node.sleep(10))
    wake = node.poll(5_000)
    assert node.now == 5_000, f"`self.now` is {node.now}"
    assert wake == 15_000, f"the first call returns {wake}. Do you store the task's new pair?"
    node.poll(15_000)
    assert not node.waiting, "a task whose `end` is now must run, and then leave `waiting`"


@story("Tasks.poll")
def sleepers(run: Run) -> None:
    """Three tasks sleep for 30, 10 and 20 ms, and then return."""
    broker = run.start()
    jobs = [run.begin(broker.sleep(ms), 1) for ms in (30, 10, 20)]
    run.sim.run(100)
    took = [job.took_ms for job in jobs]
    assert took == [30, 10, 20], f"the tasks end after {took} ms; None means never"
    assert broker.poll(run.sim.now) >= NEVER, "with no task left, `poll` must return NEVER"


@story("Tasks.poll")
def chain(run: Run) -> None:
    """Task a waits for task b, which waits for task c, which sleeps for 10 ms."""
    broker, jobs = run.start(), dict[str, Job]()

    def has_ended(name: str) -> bool:
        return name in jobs and jobs[name].took_ms is not None

    jobs["a"] = run.begin(broker.wait(lambda: has_ended("b"), 50), 1)
    jobs["b"] = run.begin(broker.wait(lambda: has_ended("c"), 70), 1)
    jobs["c"] = run.begin(broker.sleep(10), 1)
    run.sim.run(100)
    took = {name: job.took_ms for name, job in jobs.items()}
    assert {*took.values()} == {10}, f"all three can end in the turn at 10 ms, but end at {took}"


@story("Tasks.poll")
def serves(run: Run) -> None:
    """A client writes a record. The broker's task for that request starts another task."""
    run.start()
    run.begin(run.hosts[1].node.create_topic("orders"), 1)
    outcome = run.produce(batch()).outcome
    assert outcome == "success", f"the client gets {outcome}. Does a new task run in this turn?"


@story("Partition.write")
def writes(run: Run) -> None:
    """In leader epoch 1, a producer sends batches of 2, 3 and 1 records."""
    run.start()
    run.create()
    run.appoint(1)
    for count, wanted in ((2, 0), (3, 2), (1, 5)):
        job = run.produce(batch(count))
        assert job.outcome == "success", f"the producer gets {job.outcome}. Is the batch committed?"
        got = job.part.base_offset
        assert got == wanted, f"the producer is told the offset {got} instead of {wanted}"
    offsets, epoch = [each.offset for each in run.records()], run.partition().log.last_epoch
    assert offsets == [*range(6)], f"the log has the offsets {offsets}"
    assert epoch == 1, f"the last batch has the leader epoch {epoch}"


@story("Partition.write")
def retries(run: Run) -> None:
    """A producer numbers its records, and sends each of two batches twice."""
    run.start()
    run.create()
    for at in (0, 0, 2, 2):
        job = run.produce(batch(2, producer_id=9, producer_epoch=0, base_sequence=at))
        assert len(run.records()) == at + 2, f"the batch at offset {at} is in the log twice"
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


@story("Partition.write")
def waits(run: Run) -> None:
    """The partition has slow copies. Batches of two records are written with acks=1 and all."""
    start_slow(run)
    outcome = run.produce(batch(2), acks=1).outcome
    assert outcome == "success", f"acks=1 needs no commit, but gets {outcome}"
    jobs = [run.produce(batch(2, producer_id=9, producer_epoch=0, base_sequence=0)) for _ in "12"]
    commit(run, 3)
    for name, job in zip(("a write", "a retry"), jobs, strict=True):
        assert job.took_ms is None, f"{name} with acks=all is answered before 3 is committed"
    commit(run, 4)
    outcome = run.wait(jobs[0], 0).outcome
    assert outcome == "success", f"the batch is committed, but its producer has {outcome}"
    job = run.wait(run.produce(batch(2)))
    assert job.outcome == "REQUEST_TIMED_OUT", f"a batch is never committed, and gets {job.outcome}"
    assert job.took_ms in range(2_000, 2_020), f"a timeout of 2000 ms takes {job.took_ms} ms"


@story("Partition.write")
def is_deposed(run: Run) -> None:
    """Twice, a write waits for slow copies, and the partition's state changes."""
    start_slow(run)
    for leader, change in ((1, "leads again in a new epoch"), (-1, "stops leading in this epoch")):
        job = run.produce(batch())
        run.appoint(leader, leader_epoch=1)
        outcome = run.wait(job, 10).outcome
        assert outcome == "NOT_LEADER_OR_FOLLOWER", f"broker 1 {change}, but answers {outcome}"


@story("Log.read")
def reads(run: Run) -> None:
    """A log has the offsets 0 to 13 in batches of two records. Segments begin at 0, 6 and 12."""
    log = start_log(run, 7, log_segment_bytes=3 * SIZE).node.log
    for max_bytes, end, offset in product((9_999, 2 * SIZE, SIZE + 9, 1, 0), (14, 8, 4), range(15)):
        firsts = range(offset - offset % 2, end, 2) if max_bytes and offset < end else range(0)
        most = b"".join(batch(2, at) for at in firsts)[: max(max_bytes, SIZE)]
        least = min(len(most) // SIZE, 3 - offset // 2 % 3) * SIZE
        data, call = log.read(offset, end, max_bytes), f"read({offset}, {end}, {max_bytes})"
        assert isinstance(data, bytes), f"{call} returns {data!r} instead of bytes"
        if most and len(data) >= SIZE:
            first = read_header(data).base_offset
            assert first == firsts[0], f"{call} begins with the batch at {first}, not {firsts[0]}"
        sizes = f"{call} returns {len(data)} bytes, and a batch has {SIZE}"
        assert len(data) >= least, f"{sizes}. It must return {least} or more"
        assert most.startswith(data), f"{sizes}. Only {len(most)} bytes may be read"


@story("Log.read")
def large_batch(run: Run) -> None:
    """A small batch is followed by a large one, at offset 2."""
    log = start_log(run, 1).node.log
    log.append(large := batch(2, 2, size=99))
    got = len(log.read(2, 4, 1))
    assert got == len(large), f"read(2, 4, 1) returns {got} bytes, but that batch has {len(large)}"
