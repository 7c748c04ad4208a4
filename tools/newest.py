"""`make newest`: find out which new version of a dependency breaks which tests.

    $ make newest ARGS="tests/interop"
    confluent-kafka 2.14.0 → 2.16.2 breaks:
        tests/interop/test_clients.py::test_…

The tests run in a separate environment with the newest version of every package. Tests that fail
there, but pass with the lock file, are run again, each time with one package reset to its locked
version.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

NEWEST = Path("build/newest")
CACHE = Path("build/newest-cache")


def main(tests: list[str]) -> int:
    (NEWEST / ".ready").unlink(missing_ok=True)  # or setup.sh would keep the last run's versions
    subprocess.run(["tools/setup.sh", str(NEWEST), "newest"], check=True)
    python = str(NEWEST / "bin" / "python")
    failed = failing(python, tests)
    if not failed:
        print("the newest versions break nothing")
        return 0
    if always := failing(sys.executable, again(failed)):
        print("these fail with the locked versions too:", *sorted(always), sep="\n    ")
    failed -= always
    if not failed:
        return 1
    for name, old, new in changed(python):
        install(python, f"{name}=={old}")
        fixed = failed - failing(python, again(failed))
        install(python, f"{name}=={new}")
        if fixed:
            print(f"{name} {old} → {new} breaks:", *sorted(fixed), sep="\n    ", flush=True)
        failed -= fixed
        if not failed:
            break
    else:
        print("broken by no single package:", *sorted(failed), sep="\n    ")
    return 1


def failing(python: str, tests: list[str]) -> set[str]:
    """Run these tests, or those of `make test-all`. Returns those that fail."""
    last = CACHE / "v" / "cache" / "lastfailed"  # where pytest keeps them
    last.unlink(missing_ok=True)
    options = ["--nbval", "-n2", "--dist=loadfile", "--no-loadscope-reorder", "-m", "not release"]
    options += ["-q", "--tb=short", "-o", f"cache_dir={CACHE}"]
    code = subprocess.call([python, "-m", "pytest", *options, *tests], stdout=sys.stderr)
    if code and not last.exists():
        sys.exit(f"pytest has ended with the exit code {code}, and has named no failed test")
    return set(json.loads(last.read_text())) if last.exists() else set()


def again(failed: set[str]) -> list[str]:
    """The pytest arguments that rerun these tests. A notebook cell needs its whole notebook."""
    return sorted({each.partition("::")[0] if ".ipynb" in each else each for each in failed})


def changed(python: str) -> list[tuple[str, str, str]]:
    """(name, locked version, newest version) for each package whose two versions differ."""
    listing = subprocess.check_output([python, "-m", "pip", "list", "--format=json"])
    newest = {canonicalize_name(each["name"]): each["version"] for each in json.loads(listing)}
    locked = Path("requirements.lock").read_text(encoding="utf-8").splitlines()
    return [
        (wanted.name, version, newest[canonicalize_name(wanted.name)])
        for line in locked
        if "==" in line
        and ((wanted := Requirement(line.rstrip(" \\"))).marker is None or wanted.marker.evaluate())
        and (version := str(wanted.specifier).removeprefix("=="))
        != newest.get(canonicalize_name(wanted.name), version)
    ]


def install(python: str, package: str) -> None:
    command = [python, "-m", "pip", "install", "--quiet", "--no-deps", package]
    subprocess.run(command, check=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
