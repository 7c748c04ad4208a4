"""`make soak`: an hour of the tests that are too long for `make test-all`, and a table of results.

    python tools/soak.py                 an hour
    python tools/soak.py --minutes 10    another budget
    python tools/soak.py --full          every case, and the seeds that the tests list: hours
    python tools/soak.py -k chaos        a selection; the other arguments are pytest's

The soak runs the files in tests/soak, and the tests marked `soak` in other files. Each file is
called a *part*, and soak_lane.py divides the time between the parts. Every test runs at least once,
and further cases run while time remains. A skipped test, as for a missing tool, fails the run.

The final table shows how many cases were left out. The soak also prints the seeds that each search
ran, and a command to reproduce each failure.

Results are saved in build/soak as they arrive. The next run continues with the cases that have not
passed, and uses new seeds, except that a failed search repeats its seeds until they pass. Changing
a source file, an installed package or a MINIKAFKA_ variable starts the soak from the beginning.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import random
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from importlib.metadata import distributions
from pathlib import Path

from pytest import ExitCode
from soak_results import (
    LEFT_OUT,
    failures,
    lines_of,
    minutes,
    output_of,
    part_of,
    seed_ranges,
    stored_results,
    table,
)

FOLDERS = "minikafka", "tests", "tools", "notebooks", "docs", "figures"
SOURCES = *FOLDERS, "conftest.py", "README.md", "pyproject.toml", "requirements.lock"
REAL_LANES = "long", "samples"
SIMULATED_LANES = "simulated", "searches"
"""No real timeout matters in these, so they run at a lower priority."""
LANES = *REAL_LANES, *SIMULATED_LANES
"""These run at the same time, after the lane "alone"."""
USUAL = ExitCode.OK, ExitCode.TESTS_FAILED, ExitCode.NO_TESTS_COLLECTED
PATIENCE_S, FULL_PATIENCE_S = 1_200, 7_200
"""A test that takes longer fails. One at the lower priority gets the whole budget on top."""
SEED_COUNT = 1_000_000
"""The size of a run's range of seeds. No search comes to its end."""


class Soak:
    """One run, in the project of the current directory."""

    def __init__(self, budget_s: float | None, arguments: Sequence[str]) -> None:
        self.budget_s = budget_s
        self.arguments = arguments
        self.began = time.time()
        self.first_seed = random.randrange(1, 2_000) * SEED_COUNT
        self.folder = Path("build", "soak", fingerprint()).resolve()

    def run(self) -> bool:
        """Run the lanes, and print the results. Returns whether all is well."""
        self.folder.mkdir(parents=True, exist_ok=True)
        print(f"The tests' output goes to {self.folder}. Ctrl-C stops, and `make soak` continues.")
        if self.budget_s is not None:
            print(f"The budget is {minutes(self.budget_s)}. Searches begin at {self.first_seed}.")
        signal.signal(signal.SIGINT, lambda *_: None)  # the lanes get Ctrl-C too, and clean up
        codes = {"alone": self.run_lane("alone")}
        if codes["alone"] in USUAL:  # not after Ctrl-C
            with ThreadPoolExecutor(len(LANES)) as pool:
                codes.update(zip(LANES, pool.map(self.run_lane, LANES), strict=True))
        tests = [test for lane in codes for test in self.selected(lane)]
        results = stored_results(self.folder)
        found = [results[test] for test in sorted(tests) if test in results]
        print(*seed_ranges(found), "", *table(tests, results), *failures(found), sep="\n")
        print(f"This run took {minutes(time.time() - self.began)}.")
        outcomes = {each.outcome for each in found}
        if LEFT_OUT in outcomes:
            print(
                "Some cases did not fit into the budget. Another `make soak` continues with them."
            )
        for part in sorted({part_of(each.test) for each in found if each.outcome == "skipped"}):
            print(
                f"The soak is incomplete: {output_of(self.folder, part)} says why a test skipped."
            )
        # Python also exits with TESTS_FAILED's code when it crashes.
        usual = {*USUAL} if "failed" in outcomes else {*USUAL} - {ExitCode.TESTS_FAILED}
        unusual = [lane for lane, code in codes.items() if code not in usual]
        for lane in unusual:
            log = lines_of(self.folder / f"{lane}.log")
            print(f"The lane {lane!r} ended early:", *log[-10:], sep="\n")
        is_complete = len(found) == len(tests) and not unusual
        return is_complete and "passed" in outcomes and outcomes <= {"passed", LEFT_OUT}

    def selected(self, lane: str) -> list[str]:
        return lines_of(self.folder / f"{lane}.selected")

    def run_lane(self, lane: str) -> int:
        """Returns pytest's exit code. Time that is left at the end goes to the cases left out."""
        for ending in "selected", "log":
            (self.folder / f"{lane}.{ending}").unlink(missing_ok=True)
        code = self.run_pytest(lane)
        while code in USUAL and self.has_time() and self.has_left_out(lane):
            code = self.run_pytest(lane, "--soak-left-out")
        return code

    def has_time(self) -> bool:
        return self.budget_s is not None and time.time() < self.began + 0.9 * self.budget_s

    def has_left_out(self, lane: str) -> bool:
        results = stored_results(self.folder)
        return any(results[t].outcome == LEFT_OUT for t in self.selected(lane) if t in results)

    def run_pytest(self, lane: str, *options: str) -> int:
        settings = tomllib.loads(Path("pyproject.toml").read_text("utf-8"))["tool"]["pytest"]
        hidden = [name for name in settings["ini_options"]["norecursedirs"] if name != "soak"]
        command = [sys.executable, "-m", "pytest", "-p", "soak_lane", "-m", "soak", *options]
        command += [f"--soak={self.folder / lane}", "-o", f"norecursedirs={' '.join(hidden)}"]
        if self.budget_s is None:
            command += [f"--timeout={FULL_PATIENCE_S}"]
        else:
            command += [f"--soak-began={self.began}", f"--soak-budget={self.budget_s}"]
            command += [f"--seeds={self.first_seed}:{self.first_seed + SEED_COUNT}"]
            command += [f"--timeout={PATIENCE_S + self.budget_s * (lane in SIMULATED_LANES)}"]
        if lane in SIMULATED_LANES:
            # One worker takes the tests in their order, which the shares rely on.
            workers = "auto" if self.budget_s is None else "1"
            command = ["nice", "-n", "5", *command, "-n", workers, "--maxschedchunk", "1"]
        with (self.folder / f"{lane}.log").open("ab") as log:
            # pytest's own report goes to the log. The plug-in reports progress on standard error.
            return subprocess.call(
                [*command, *self.arguments], stdin=subprocess.DEVNULL, stdout=log
            )


def fingerprint() -> str:
    """A name for the code as it is now, committed or not, and for what it runs with."""
    packages = sorted(f"{each.name} {each.version}" for each in distributions())
    variables = sorted(each for each in os.environ.items() if each[0].startswith("MINIKAFKA_"))
    digest = hashlib.sha256(repr((sys.version, packages, variables)).encode())
    for path in sorted(path for name in SOURCES for path in [Path(name), *Path(name).rglob("*")]):
        if path.is_file() and not any(part.startswith((".", "__pycache__")) for part in path.parts):
            digest.update(path.as_posix().encode() + path.read_bytes())
    return digest.hexdigest()[:12]


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter, allow_abbrev=False
    )
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--minutes", type=float, default=60)
    length.add_argument("--full", action="store_true")
    options, arguments = parser.parse_known_args()
    if not 0 <= options.minutes < float("inf"):
        parser.error("--minutes must be 0 or more")
    return 0 if Soak(None if options.full else 60 * options.minutes, arguments).run() else 1


if __name__ == "__main__":
    sys.exit(main())
