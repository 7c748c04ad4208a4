"""The README's examples run as they are written, and what it names exists."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from drawings import readme
from pages.front import PREVIEW
from pages.sources import CHAPTERS_OF

from minikafka.ruleset import NAMES

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "minikafka"
README = (ROOT / "README.md").read_text(encoding="utf-8")
ADDRESS = "127.0.0.1:9092"
TIMEOUT_S = 120


def block(containing: str) -> str:
    """The only code block that contains these words."""
    blocks = re.findall(r"^```\w+\n(.*?)^```", README, re.DOTALL | re.MULTILINE)
    [found] = [each for each in blocks if containing in each]
    return str(found)


def installed(line: str) -> list[str]:
    """A command of the README, with this environment in place of `.venv`."""
    program, *arguments = shlex.split(line)
    assert program.startswith(".venv/bin/"), "the README does not activate the environment"
    return [str(Path(sys.executable).with_name(Path(program).name)), *arguments]


def output_of(command: list[str], folder: Path, **variables: str) -> str:
    environment = os.environ | variables
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def save_and_run(code: str, program: str, folder: Path, *options: str) -> str:
    """Save an example under the name that the README gives it, and run the README's command."""
    [(line, name)] = re.findall(rf"`(\.venv/bin/{program} (\w+\.py))`", README)
    assert f"as `{name}`" in README
    (folder / name).write_text(code, encoding="utf-8")
    # The plug-ins of our own tests take seconds to load.
    return output_of([*installed(line), *options], folder, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")


@pytest.mark.parametrize(
    ("acks", "result"), [("1", "“cake” is lost"), ('"all"', "“cake” is acknowledged after a retry")]
)
def test_the_first_picture_shows_the_code_and_the_result_of_its_run(acks: str, result: str) -> None:
    code = readme.example("Failover(sim)").replace("acks=1", f"acks={acks}")
    assert result in readme.view_of(code).text()
    drawn = "".join(shape.text for shape in readme.listing(code).shapes)
    assert drawn.replace(" ", "") == "".join(code.split())


def test_each_figure_is_shown_on_a_page() -> None:
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/*.md"), *PACKAGE.rglob("*.md")]
    text = "".join(page.read_text(encoding="utf-8") for page in pages)
    shown = re.findall(r'(?:src|srcset)="[./]*figures/([^"]+)"', text)
    assert {*shown, PREVIEW} == {path.name for path in ROOT.glob("figures/[!.]*")}


@pytest.mark.sample(every=2)
@pytest.mark.real_time
@pytest.mark.parametrize("is_idempotent", [False, True])
def test_the_real_client_writes_twice_unless_it_is_idempotent(is_idempotent: bool) -> None:
    code = readme.example("Offsets(sim)")
    if is_idempotent:
        [remedy] = re.findall(r"Add `(.*?)` to `configs`", README)
        code = code.replace("configs = {", f"configs = {{{remedy}, ")
    retry = "" if is_idempotent else " A retry of shop wrote “cake” again."
    wait = r"shop waited [\d.]+ s to write to orders-0, because broker 1 was down\."
    assert re.fullmatch(rf"{wait} shop wrote 2 records\.{retry}", readme.view_of(code).text())


def test_the_animation_reaches_the_loss_within_five_seconds() -> None:
    film = (ROOT / "figures/failover.svg").read_text(encoding="utf-8")
    timings = r'dur="([\d.]+)s" keyTimes="0;([\d.]+)[^"]*" values="hidden;visible[^>]*>(.*?)</g>'
    groups = re.findall(timings, film, re.DOTALL)
    assert min(float(whole) * float(part) for whole, part, text in groups if "is lost" in text) < 5


@pytest.mark.real_time
def test_the_pytest_example_passes_with_the_plug_ins_that_are_installed_without_make(
    tmp_path: Path,
) -> None:
    """In a clone, pytest reads our pyproject.toml, which has options of some plug-ins."""
    for name in ("pyproject.toml", "conftest.py"):
        shutil.copy(ROOT / name, tmp_path)
    shutil.copytree(ROOT / "tools", tmp_path / "tools")
    [packages] = re.findall(r'pip install "\.\[lab\]" pytest(.*)', block("-m venv"))
    names = ["minikafka", *(each.removeprefix("pytest-") for each in packages.split())]
    options = [word for name in names for word in ("-p", name)]
    assert " 1 passed in " in save_and_run(block("def test_an_order"), "pytest", tmp_path, *options)


@pytest.fixture
def address(tmp_path: Path) -> Iterator[str]:
    """The README's broker, but on a free port."""
    command = [*installed(block("minikafka broker")), "--listen", "127.0.0.1:0", "--attached"]
    with subprocess.Popen(
        command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as broker:  # it stops when its standard input is closed
        assert broker.stdout is not None
        [listening] = re.findall(r"127\.0\.0\.1:\d+", broker.stdout.readline())
        yield listening


@pytest.mark.real_time
@pytest.mark.skipif(not shutil.which("kcat"), reason="kcat is not installed")
def test_kcat_reads_what_it_has_written(address: str, tmp_path: Path) -> None:
    lines = block("kcat -P")
    assert lines.count(ADDRESS) == lines.count("kcat")
    assert output_of(["sh", "-ec", lines.replace(ADDRESS, address)], tmp_path) == "tea\n"


def test_kcat_is_given_the_default_address_of_the_broker() -> None:
    words = output_of(installed(".venv/bin/minikafka broker --help"), ROOT).split()
    assert f"[default: {ADDRESS}]" in " ".join(words)


def test_the_make_targets_exist() -> None:
    targets = re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE)
    named = re.findall(r"(?:^|`)make ([\w-]+)", README, re.MULTILINE)
    assert {"lab", "test"} <= set(named) <= set(targets)


def test_the_picture_has_no_abbreviations() -> None:
    assert not re.search(r"\b(LEO|HW|ISR)\b", (ROOT / "figures/failover.svg").read_text("utf-8"))


def test_the_engine_calls_every_rule() -> None:
    source = "".join(path.read_text("utf-8") for path in (PACKAGE / "engine").rglob("*.py"))
    assert set(NAMES) <= set(re.findall(r"rules\.(\w+)", source))


def test_each_piece_has_its_chapter_its_view_and_its_file() -> None:
    row = r"\| \[(\d\d)\]\((\S+)\), \S+ \| `(\w+)` \| \[(\w+)\.py\]\((\S+)\) \|"
    pieces = re.findall(row, README)
    assert pieces
    for number, chapter, view, name, file in pieces:
        assert chapter.startswith(f"notebooks/{number}_") and number in CHAPTERS_OF[name]
        assert f"{view}(" in (ROOT / chapter).read_text(encoding="utf-8")
        assert file == f"minikafka/tiny/{name}.py"


def test_every_page_of_the_manual_is_linked() -> None:
    pages = [f"docs/{path.name}" for path in ROOT.glob("docs/*.md")]
    assert [page for page in pages if f"]({page})" not in README] == []


def test_a_picture_for_a_colour_scheme_has_no_second_condition() -> None:
    """When a reader chooses a theme, GitHub replaces the whole condition."""
    for page in ROOT / "README.md", *ROOT.glob("docs/*.md"):
        for media in re.findall(
            r'<source media="([^"]*color-scheme[^"]*)"', page.read_text("utf-8")
        ):
            assert " and " not in media, page.name
