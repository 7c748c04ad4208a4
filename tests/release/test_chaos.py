"""The fault search reaches the code, and it finds the bugs of the past."""

import json
import subprocess
import sys
from multiprocessing import get_context

import pytest

from tests.chaos.chaos_command import play
from tests.chaos.schedules import (
    HANDOVER_SEED,
    LAST_STANDING_SEED,
    MEMBERSHIP_SEED,
    REPLAY_SEED,
    SHORTAGE_SEED,
    TRANSACTION_SEED,
    invent_swarm,
    schedule_text,
)
from tests.engine.cluster import bugs

COVERAGE = sys.executable, "-m", "coverage"
COVERED = {"raft metadata controller": 85, "replica": 85, "group": 80, "log": 80}
PLAY = "from tests.chaos.chaos_command import play\nfor seed in {seeds}: play(seed, True)"


def percent_covered(folders, tmp_path):
    patterns = ",".join(f"*/minikafka/engine/{folder}/*" for folder in folders.split())
    files = [f"--include={patterns}", "--omit=*/dump.py,*/regex.py"]
    report = subprocess.check_output([*COVERAGE, "json", "-qo-", *files], cwd=tmp_path)
    return json.loads(report)["totals"]["percent_covered"]


def test_a_hundred_seeds_reach_most_lines(tmp_path):
    """It stops as soon as they have, because further seeds can only add lines."""
    packages = ",".join(f"minikafka.engine.{name}" for each in COVERED for name in each.split())
    for end in range(10, 101, 10):
        (tmp_path / "seeds.py").write_text(PLAY.format(seeds=range(end - 10, end)))
        run = [*COVERAGE, "run", "--append", f"--source={packages}", "seeds.py"]
        subprocess.run(run, cwd=tmp_path, check=True)
        percents = {folders: percent_covered(folders, tmp_path) for folders in COVERED}
        print(f"{end} seeds:", *(f"{name} {value:.1f} %" for name, value in percents.items()))
        if not (missed := [name for name, least in COVERED.items() if percents[name] < least]):
            break
    assert not missed


def play_with(name, seed):
    with pytest.MonkeyPatch.context() as patch:
        getattr(bugs, name)(patch)
        return play(seed, True)


@pytest.mark.parametrize(
    ("name", "step"),
    [
        ("frozen_isr", "orders min.insync.replicas=1"),
        ("replaced_broker", " replace "),
        ("removed_voter", " remove-voter "),
        ("old_subscription", " subscribe "),
        ("missing_log", " lose-log "),
        ("unnoticed_gap", " lose-old-segment "),
        ("both_give_up", " compete "),
        ("cleared_eligible", " stop-all "),
        ("unchecked_indexes", " lose-indexes "),
        ("forgotten_marker", " kill-committing "),
        ("epoch_not_raised", "-clerk "),
        ("lost_index_entry", " kill @transactions "),
        ("forgotten_vote", " @controller "),
        ("hasty_coordinator", " @coordinator "),
        ("shared_partition", " join "),
        ("late_truncation", " 4700 cut-one-way "),
        ("stale_eligible", "orders min.insync.replicas=1"),
        ("late_proposal", " replay "),
        ("late_marker", " replay "),
        ("late_commit", " consumer-1 @coordinator for 9000"),
        ("missed_topic", " create later"),
        ("endless_commits", " join consumer-2 classic"),
        ("truncated_voters", " 2100 remove-voter "),
        ("trusted_after_kill", " kill "),
        ("silent_stop", " stop "),
    ],
)
def test_the_search_finds(name, step):
    """To save time, this skips the seeds that lack the step that the bug needs."""
    is_for_clerks = any(word in step for word in ("commit", "clerk", "@transactions", "indexes"))
    firsts = {"frozen_isr": SHORTAGE_SEED, "late_truncation": HANDOVER_SEED}
    firsts |= dict.fromkeys(("late_proposal", "late_marker"), REPLAY_SEED)
    firsts |= dict.fromkeys(("late_commit", "missed_topic", "truncated_voters"), MEMBERSHIP_SEED)
    firsts["endless_commits"] = MEMBERSHIP_SEED
    firsts["trusted_after_kill"] = LAST_STANDING_SEED
    first = firsts.get(name, TRANSACTION_SEED if is_for_clerks else 0)
    seeds = [
        seed
        for seed in range(first, first + 2_000)
        if step in schedule_text({}, invent_swarm(seed)[1])
    ]
    with get_context("fork").Pool() as pool:
        runs = [pool.apply_async(play_with, (name, seed)) for seed in seeds]
        seed, failure = next((each for run in runs if (each := run.get())[1]), (None, None))
    print(f"{name}: seed {seed}: {failure}")
    assert failure is not None
    assert play(seed, True) == (seed, None)
