"""The views say only what is true of a learner's Kafka, however its functions are written."""

import json

import pytest

import minikafka as mk
from minikafka import viz
from minikafka.lab import my_kafka, search
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka.kafka import Kafka, our_code, texts_with
from minikafka.lab.course.build_kafka.record_path import follow_record, whose_functions
from minikafka.lab.course.build_kafka.stories.failover import shop
from tests.viz.views.helpers import steps_of

from .attempts import ANSWERS
from .test_own_kafka import beginning_with
from .test_stories import verdict_of

pytestmark = pytest.mark.slow


def changed(name, right, other):
    assert right in our_code(name)
    return name, our_code(name).replace(right, other)


# --- searches ---
START = "    start = segment.position_of(offset)\n"
END = "    end = segment.position_of(end_offset)\n"
WALK = "    for position, header"
EXACT = "    if nearest.offset == offset:\n        return nearest.position\n"
PICK = "segment = self.segments[after - 1]"
TRY_EACH = "segment = next(it for it in self.segments if it.position_of(offset) < it.size_bytes)"
PEEK = "    self.file.read(self.index[-1].position, 1)\n"


def searches_with(name, code):
    """The sentence for each of the 23 records."""
    assert verdict_of(name, code).is_accepted
    view, sentences = viz.Segments(kafka=Kafka(texts_with({name: code}))), []
    for offset in range(23):
        view.offset = offset
        sentences.append(view.text())
        assert steps_of(view)
    return sentences


def test_segments_draws_the_search_for_the_offset_and_no_other():
    ours = searches_with("Log.read", our_code("Log.read"))
    assert "to record 17, and walks past 3 records to record 20" in ours[20]
    assert searches_with(*changed("Log.read", START + END, END + START)) == ours
    assert searches_with(*changed("Segment.position_of", WALK, EXACT + WALK)) == ours


def test_segments_says_why_it_cannot_draw_a_search():
    said = searches_with(*changed("Log.read", PICK, TRY_EACH))
    assert "walks past 3 records to record 8" in said[8]
    assert "record 20 in …0012.log. The picture cannot draw" in said[20]
    assert all(each.endswith("it reads other files too.") for each in said[12:])
    said = searches_with(*changed("Segment.position_of", WALK, PEEK + WALK))
    assert said[20].endswith("it does not walk from one record to the next.")


# --- events ---
EPOCH, CLOSE = "leader_epoch=self.last_epoch", 'self.close_batch(batch, reason="linger")'
ROLE = 'self.broker.emit("quorum_role"'
WRONG_EVENTS = {
    "Log.append": [
        (EPOCH, "leader_epoch=0", "has leader_epoch=0. It needs leader_epoch=1"),
        ("self.remember(header)\n    self.emit(", "self.emit(", "has leader_epoch=-1"),
        ("header.last_offset", "header.base_offset + 1", "has last_offset=3"),
    ],
    "Producer.seal": [
        (CLOSE, "batch.is_closed = True", "Use `close_batch`"),
        ('"linger"', '"full"', "has reason='full'. It needs reason='linger'"),
    ],
    "Raft.enter": [
        ("epoch=epoch, leader=leader)", "epoch=epoch)", "has no `leader`. It needs leader=2"),
        ("epoch, leader=leader)", "epoch, leader=self.state.leader)", "has leader=-1"),
        (ROLE, f'if role != "Unattached": {ROLE}', "has role='Prospective'"),
    ],
}


def with_wrong_event(name, right, wrong):
    _, code = changed(name, right, wrong)
    return code if "remember" not in right else f"{code}\n    self.remember(header)"


each_wrong_event = pytest.mark.parametrize(
    ("name", "right", "wrong", "words"),
    [(name, *each) for name, mistakes in WRONG_EVENTS.items() for each in mistakes],
)


@each_wrong_event
def test_a_wrong_event_is_refused(name, right, wrong, words):
    verdict = verdict_of(name, with_wrong_event(name, right, wrong))
    assert not verdict.is_accepted and words in verdict.why
    assert len(verdict.outputs()) == 1, "no picture can be drawn from such events"


def test_a_batch_that_opens_in_another_partition_is_refused():
    verdict = verdict_of(*changed("Producer.send", '"batch_opened", index', '"batch_opened", 0'))
    assert "has partition=0. It needs partition=1" in verdict.why


@each_wrong_event
def test_a_wrong_event_in_a_file_of_format_1_reaches_no_picture(
    name, right, wrong, words, progress_file
):
    stored = {name: with_wrong_event(name, right, wrong)}
    progress_file.write_text(json.dumps({"functions": stored}))
    kafka = my_kafka()
    assert not kafka.own and f"Your code for {name} stays stored" in kafka.warning
    assert progress.done().unfit == stored


# --- groups ---
def test_groups_dates_an_expulsion_when_the_coordinator_makes_it():
    (watch,) = ANSWERS["Group.watch"]
    kafka, times = Kafka(texts_with({"Group.watch": watch.strip()})), []
    view, leave = viz.Groups(kafka=kafka), kafka.coordinator.Group.leave

    async def noting(group, name):
        times.append(group.broker.now)
        await leave(group, name)

    kafka.coordinator.Group.leave = noting
    view.scene = "kill C"
    events = {event["kind"]: event["time"] for event in view.film["times"]["events"]}
    assert times == [pytest.approx(events["removed"], abs=500)]
    assert f"removed it after {(times[0] - events['killed']) / 1e6:.1f} s" in view.text()
    assert view.film["times"]["rebalances"][-1] > times[0] + 500_000, "it ends much later"


# --- whose code runs, and what it prints ---
def test_a_run_is_credited_only_with_the_functions_that_it_has_called(capsys):
    for name in "Log.append", "Log.recover_segment", "Tasks.poll", "Group.sync":
        progress.keep(name, our_code(name))
    kafka, unused = my_kafka(), my_kafka()
    viz.Segments(kafka=kafka)
    whose_functions(kafka, "B1")
    whose_functions(unused, "B1")
    assert capsys.readouterr().out.splitlines() == [
        "Your functions that ran: Log.append.",
        "Our functions that ran: Segment.position_of.",
        "This run did not call: Log.recover_segment.",
        "Yours from other lessons that ran: Tasks.poll.",
        "This run did not call: Log.append, Segment.position_of, Log.recover_segment.",
    ]


def test_a_run_warns_of_a_stored_function_that_it_cannot_use(capsys):
    progress.keep("Log.append", "def append(): pass")
    whose_functions(my_kafka(), "B5")
    assert "Your code for Log.append stays stored" in capsys.readouterr().out


@pytest.mark.parametrize(
    "run",
    [
        lambda kafka: viz.Segments(kafka=kafka).act("append"),
        lambda kafka: search(shop, {"kafka": kafka}, seeds=1, workers=1),
        follow_record,
    ],
    ids=["view", "search", "follow_record"],
)
def test_a_leftover_print_floods_no_long_run(run, capsys):
    progress.keep("Tasks.poll", beginning_with("print('here', end='!\\n')", "Tasks.poll"))
    run(kafka := my_kafka())
    printed = capsys.readouterr().out
    assert "here!" not in printed and printed.count("print, such as Tasks.poll.") == 1
    for _ in range(30):
        kafka.tasks.Tasks("mine").poll(0)
    assert capsys.readouterr().out == "here!\n" * 30, "the learner's own calls print everything"


@pytest.mark.parametrize(
    "line",
    [
        "print('here!')",
        "say = print; say('here!')",
        "from pprint import pprint; pprint('here!')",
        "import pprint; pprint.pp('here!')",
        "import sys; sys.stdout.write('here!')",
    ],
)
def test_a_leftover_print_floods_no_run_of_a_quiet_kafka(line, capsys):
    progress.keep("Tasks.poll", beginning_with(line, "Tasks.poll"))
    my_kafka(quiet=True).cluster(mk.Simulator(seed=7))
    (line,) = capsys.readouterr().out.splitlines()
    assert line.startswith("`quiet=True` hides what your functions print, such as Tasks.poll.")


def test_an_edited_file_may_print_while_it_loads(capsys):
    texts = my_kafka().texts
    Kafka(texts | {"raft": f"{texts['raft']}print('loaded')"})
    assert capsys.readouterr().out == "loaded\n"


def test_a_quiet_kafka_still_prints_to_a_file(tmp_path):
    line = f"with open({str(tmp_path / 'notes')!r}, 'w') as file: print('here!', file=file)"
    progress.keep("Tasks.poll", beginning_with(line, "Tasks.poll"))
    kafka = my_kafka(quiet=True)
    (tmp_path / "notes").unlink()  # the check of the stored function has written it
    kafka.tasks.Tasks("mine").poll(0)
    assert (tmp_path / "notes").read_text() == "here!\n"
