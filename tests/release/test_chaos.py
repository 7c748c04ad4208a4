"""The fault search reaches the code, and it finds the bugs of the past."""

import json
import subprocess
import sys

import pytest

from tests.chaos.chaos_command import play
from tests.chaos.schedules import (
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
    ("name", "step", "first"),
    [
        ("frozen_isr", "orders min.insync.replicas=1", 5605),
        ("replaced_broker", " replace ", 13),
        ("removed_voter", " remove-voter ", 349),
        ("old_subscription", " subscribe ", 49),
        ("missing_log", " lose-log ", 168),
        ("unnoticed_gap", " lose-old-segment ", 193),
        ("both_give_up", " compete ", 25),
        ("cleared_eligible", " stop-all ", 1702),
        ("unchecked_indexes", " lose-indexes ", 3088),
        ("forgotten_marker", " kill-committing ", 3027),
        ("epoch_not_raised", "-clerk ", 3003),
        ("lost_index_entry", " kill @transactions ", 3012),
        ("forgotten_vote", " @controller ", 1),
        ("hasty_coordinator", " @coordinator ", 1),
        ("shared_partition", " join ", 4),
        ("late_truncation", " 4700 cut-one-way ", 5620),
        ("stale_eligible", "orders min.insync.replicas=1", 28),
        ("late_proposal", " replay ", 5711),
        ("late_marker", " replay ", 5751),
        ("late_commit", " consumer-1 @coordinator for 9000", 6403),
        ("missed_topic", " create later", 5907),
        ("endless_commits", " join consumer-2 classic", 5801),
        ("truncated_voters", " 2100 remove-voter ", 5809),
        ("trusted_after_kill", " kill ", 5902),
        ("silent_stop", " stop ", 3),
    ],
)
def test_the_search_finds(name, step, first):
    """`first` is a seed that has found the bug. After a change of the engine, a later one may.

    To save time, this skips the seeds that lack the step that the bug needs.
    """
    for seed in range(first, first + 2_000):
        has_step = step in schedule_text({}, invent_swarm(seed)[1])
        if has_step and (failure := play_with(name, seed)[1]):
            print(f"{name}: seed {seed}: {failure}")
            assert play(seed, True) == (seed, None)
            return
    pytest.fail(f"no seed finds {name}")
