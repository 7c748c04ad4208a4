"""The stories accept right functions, and refuse wrong ones with a sentence that helps."""

import json
import linecache
import re
from contextlib import closing
from functools import cache
from pathlib import Path
from textwrap import dedent

import pytest

from minikafka import viz
from minikafka.lab import check, my_kafka, search
from minikafka.lab.course.build_kafka import DECISIONS, IDS, TASKS, judging
from minikafka.lab.course.build_kafka.judging import STORIES, stages_of
from minikafka.lab.course.build_kafka.kafka import Kafka, definitions, our_code, texts_with
from minikafka.lab.course.build_kafka.lessons import judge
from minikafka.lab.course.build_kafka.stories.failover import shop
from minikafka.lab.course.chapters import LESSONS
from minikafka.lab.course.helpers.show_rule import PASTABLE
from tests.lab.course.build_kafka.attempts.raft import REPORTED

from .attempts import ANSWERS, MISTAKES, STEPS_BACK
from .attempts.simplest import SIMPLEST
from .mutants import mutants

pytestmark = pytest.mark.slow

NOTEBOOKS = Path(__file__).parents[4] / "notebooks"
FUNCTIONS = [name for exercise, name in TASKS.items() if exercise not in DECISIONS]
each_function = pytest.mark.parametrize("name", FUNCTIONS)


def run_cell(code):
    """The value of the last line, as in a notebook."""
    path, variables = f"<cell {hash(code)}>", {"check": check, "__name__": "__main__"}
    linecache.cache[path] = len(code), None, code.splitlines(keepends=True), path
    work, _, last = code.rstrip().rpartition("\n")
    exec(compile(work, path, "exec"), variables)
    return eval(last, variables)


def verdict_of(name, code):
    return judge(Kafka(texts_with({name: code})), name)


@cache
def cells_of(number):
    (lesson,) = (each for each in LESSONS if each.number == number)
    cells = json.loads((NOTEBOOKS / lesson.file).read_bytes())["cells"]
    return cells, ["".join(cell["source"]) for cell in cells]


def place_of(exercise):
    """The index of the learner's cell."""
    calls = f'check("{exercise}"', f'check("{TASKS[exercise]}"'
    (at,) = (i for i, text in enumerate(cells_of(exercise[:2])[1]) if any(c in text for c in calls))
    return at


def task_cells(exercise):
    """The texts of the learner's cell, of the hints, and of the folded answer."""
    cells, texts = cells_of(exercise[:2])
    at = place_of(exercise)
    shown = [each["data"]["text/markdown"] for each in cells[at + 2].get("outputs", ())]
    folded = "".join(shown[0]) if shown else texts[at + 2]
    return texts[at], texts[at + 1], re.search(r"<details>.*?```python\n(.*?)```", folded, re.S)[1]


def answer_of(name):
    (exercise,) = (each for each in TASKS if TASKS[each] == name)
    return task_cells(exercise)[2].removeprefix(PASTABLE).removeprefix("NOBODY = -1\n\n")


@pytest.mark.parametrize("exercise", TASKS)
def test_a_notebook_refuses_the_untouched_cell_and_accepts_the_answer(exercise):
    cell, hints, answer = task_cells(exercise)
    assert hints.count("<summary>Hint") >= 2 and "1. " in hints.rpartition("<summary>")[2]
    assert "still empty" in repr(run_cell(PASTABLE + cell))
    assert ".rules." not in answer, "the answer makes the decision itself"
    verdict = run_cell(answer + cell.splitlines()[-1])
    assert verdict.is_accepted and len(verdict.outputs()) == 2, verdict.why
    assert all(each.promise for each in STORIES[TASKS[exercise]])


def answers_in(file):
    text = Path(__file__).with_name(file).read_text(encoding="utf-8")
    lines, found = text.split("\n"), definitions(text)
    places = {name: (found[name].lineno - 1, found[name].end_lineno) for name in FUNCTIONS}
    return {name: dedent("\n".join(lines[start:end])) for name, (start, end) in places.items()}


@pytest.mark.sample(every=2)
@each_function
def test_another_answer_is_accepted(name):
    answer = answers_in("other_answers.py")[name]
    assert answer != our_code(name)
    verdict = verdict_of(name, answer)
    assert verdict.is_accepted, verdict.why


@pytest.mark.parametrize("file", ["earlier_answers.py", "other_answers.py"])
def test_the_functions_in_a_file_of_format_1_all_run(file, progress_file):
    progress_file.write_text(json.dumps({"functions": answers_in(file)}))
    kafka = my_kafka()
    assert kafka.own == tuple(FUNCTIONS) and "Your " not in repr(kafka)
    for name in FUNCTIONS:
        verdict = judge(kafka, name)
        assert verdict.is_accepted, verdict.why
    found = search(shop, {"kafka": kafka}, seeds=3, workers=1)
    assert not found, found


@pytest.mark.parametrize("name", TASKS.values())
def test_our_function_and_other_answers_are_accepted(name):
    others = ANSWERS.get(name, [])
    others = [others] if isinstance(others, str) else others
    assert others or IDS[name] not in DECISIONS
    for code in our_code(name), *others:
        verdict = verdict_of(name, code.strip())
        assert verdict.is_accepted, verdict.why


@pytest.mark.sample(every=8)
@pytest.mark.parametrize("name", TASKS.values())
def test_mistakes_are_refused(name):
    assert len(MISTAKES[name]) >= 3
    for right, wrong, words in MISTAKES[name]:
        assert right in answer_of(name)
        verdict = verdict_of(name, answer_of(name).replace(right, wrong, 1))
        assert not verdict.is_accepted and words in verdict.why and "The story: " in verdict.why
        assert verdict.draw is None or len(verdict.outputs()) == 2, "its picture can be drawn"


@pytest.mark.parametrize(
    ("name", "right", "wrong"),
    [
        ("Producer.linger", "now) / MS", "now) // MS"),
        ("Log.read", "segment.headers(start)", "segment.headers(0)"),
        ("Replica.copy", "self.truncate(offset)", "self.truncate(self.high_watermark)"),
        ("Replica.copy", "self.truncate(offset)", "self.truncate(theirs.end_offset)"),
        ("Raft.handle_vote", "pre_vote(candidate_log, own_log", "pre_vote((0, 0), (0, 0)"),
    ],
)
def test_a_mistake_that_rarely_shows_is_refused(name, right, wrong):
    assert right in our_code(name)
    assert not verdict_of(name, our_code(name).replace(right, wrong)).is_accepted


@pytest.mark.sample(every=8)
@pytest.mark.parametrize("name", [name for name in TASKS.values() if stages_of(name)])
def test_each_stage_can_hold_without_the_later_ones(name):
    code = answer_of(name)
    for missing, changes in zip(range(len(stages_of(name)), 1, -1), STEPS_BACK[name], strict=True):
        for old, new in changes.items():
            assert old in code
            code = code.replace(old, new)
        why = verdict_of(name, code).why
        assert why.count("✓ Stage") == missing - 1 and f"→ Stage {missing} is next" in why, why


@pytest.mark.sample(every=4)
@pytest.mark.parametrize("name", [name for name in TASKS.values() if stages_of(name)])
def test_the_simplest_version_passes_stage_1_and_an_idle_one_does_not(name):
    verdict = verdict_of(name, SIMPLEST[name].strip())
    assert verdict.stages_held, verdict.why
    idle = verdict_of(name, SIMPLEST[name].strip().partition("\n")[0] + " pass")
    assert not idle and not idle.stages_held


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("Partition.write", "self.broker.led(self.state.topic, self.state.index)"),
        ("Replica.advance", "self.broker.metadata.followers"),
    ],
)
def test_an_early_stage_has_a_whole_broker(name, line):
    """Stored functions may use more than the table of their task offers."""
    head, _, body = answer_of(name).partition(":\n")
    guard = "if self.state.topic == 'orders':"
    verdict = verdict_of(name, f"{head}:\n    {guard} {line}\n{body}")
    assert verdict, verdict.why


@pytest.mark.parametrize(
    ("name", "right", "wrong", "words"),
    [
        ("Producer.send", "key, value)", "value, key)", "promise: A record keeps its own key"),
        ("Consumer.poll", "self.block(", "(", "until its time is over"),
        ("Raft.campaign", ", leader=own_id", "", "without `leader=1`"),
        ("Raft.campaign", "leader=own_id)", "leader=own_id); self.enter('Resigned', 1)", "600 ms"),
    ],
)
def test_a_refusal_is_true_of_its_own_mistake(name, right, wrong, words):
    assert right in answer_of(name)
    assert words in verdict_of(name, answer_of(name).replace(right, wrong)).why


def test_a_follower_that_compares_only_epochs_is_refused():
    code = our_code("Replica.follow")
    code = code.replace(" is not state", ".leader_epoch != state.leader_epoch")
    code = code.replace(" is state", ".leader_epoch == state.leader_epoch")
    assert "The story: Broker 3 leaves the ISR" in verdict_of("Replica.follow", code).why


def test_a_picture_shows_who_has_sent_what():
    deaf = verdict_of("Group.watch", "async def watch(self, name): pass")
    assert all(f">{name}<" in deaf.outputs()[1].svg() for name in "AB")
    eager = our_code("Raft.handle_vote").replace("asked.replica_epoch < self.epoch or ", "")
    assert "granted" in verdict_of("Raft.handle_vote", eager).outputs()[1].svg()


def test_a_wrong_producer_is_drawn_by_batching():
    name = "Producer.linger"
    wrong_ones = (answer_of(name).replace(right, wrong, 1) for right, wrong, _ in MISTAKES[name])
    verdicts = (verdict_of(name, code) for code in wrong_ones)
    verdict = next(each for each in verdicts if each.draw)
    assert not verdict and isinstance(verdict.draw(), viz.Batching)


def test_an_election_without_a_winner_is_drawn():
    name = "Raft.ask_for_votes"
    never = (
        re.match(r".*?:\n", our_code(name))[0]
        + "    await self.broker.sleep(300)\n    return False"
    )
    elects = [each for each in STORIES[name] if each.play.__name__ == "elects"]
    verdict = judging.judge(Kafka(texts_with({name: never})), name, elects)
    assert not verdict and "Nobody has won yet." in verdict.draw().text()


def test_a_cluster_is_drawn_by_its_metadata_logs_until_it_has_a_topic():
    with closing(judging.Run(kafka := Kafka(texts_with({})))) as run:
        run.start(3, [kafka.Replication])
        assert "metadata logs" in repr(run.draw()) and "broker-3" in repr(run.draw())
        run.create(1, 3)
        assert isinstance(run.draw(), viz.Cluster)
        run.produce(judging.batch())
        run.hosts[2].kill()
        assert "Broker 2 was killed" in run.draw().text()


@pytest.mark.sample(where=lambda name: name in ("Log.append", "Group.watch"))
@each_function
@pytest.mark.parametrize("loop", ["while True: pass", "for _ in iter(int, 1): pass"])
def test_an_endless_loop_gets_a_verdict(name, loop):
    head = re.match(r".*?:\n", our_code(name))[0]
    assert f"Your function is at `{loop}`" in verdict_of(name, f"{head}    {loop}").why


@pytest.mark.release
def test_the_stories_catch_nine_of_ten_mutants():
    """Many of the others do not change what happens. Run it with `-s` to see them."""
    count, missed = 0, []
    for name in TASKS.values():
        for change, code in mutants(answer_of(name)):
            count += 1
            if verdict_of(name, code).is_accepted:
                missed.append(f"{name}: {change}")
    print(*missed, f"{count - len(missed)} of {count} are caught", sep="\n")
    assert len(missed) <= count / 10


@pytest.mark.parametrize("name", REPORTED)
def test_bugs_from_public_reports_are_refused(name):
    for right, wrong, words in REPORTED[name]:
        assert right in answer_of(name)
        verdict = verdict_of(name, answer_of(name).replace(right, wrong, 1))
        assert not verdict.is_accepted and words in verdict.why and "The promise: " in verdict.why
