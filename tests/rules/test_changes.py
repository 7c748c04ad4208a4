"""The quick tests notice each change that tools/mutate.py makes to a rule, or it means the same."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SAME = [
    # The total only grows, so no later batch fits either.
    "batches_in_request: break  →  continue",
    # An older epoch has been refused before.
    "batch_verdict: epoch == known_epoch  →  epoch <= known_epoch",
    "marker_error: epoch == known_epoch  →  epoch <= known_epoch",
    # The current generation does not get this far.
    "commit_error: since <= generation < current_generation"
    "  →  since <= generation <= current_generation",
    # If the two are equal, either is the answer.
    "high_watermark: committed > high_watermark  →  committed >= high_watermark",
    # The follower looks up an epoch that is no later than the leader's.
    "truncation_offset: own_epoch == leader_epoch  →  own_epoch >= leader_epoch",
]


@pytest.mark.release
@pytest.mark.slow
@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_each_change_that_survives_means_the_same():
    command = [sys.executable, "-X", "utf8", "tools/mutate.py"]
    command += [path.relative_to(ROOT) for path in ROOT.glob("minikafka/rules/*.py")]
    command += ["--tests", "tests/rules/test_answers.py", "tests/rules/test_ruleset.py"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8")
    survivors = [line.partition(" ")[2] for line in done.stdout.splitlines() if "→" in line]
    assert sorted(survivors) == sorted(SAME), done.stderr
