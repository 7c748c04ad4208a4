"""The examples in docs/ run as they are written, and every link to a page finds its heading.

The Python blocks of a page run as one program, which must print the indented block that follows
one of them. Its shell blocks run as recipes (cli/recipes.py). Any other block must be listed here.
"""

import re
import shutil
import subprocess
import sys
import textwrap
import tomllib
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import click
import pytest

from minikafka.cli.main import commands as cli
from tests.cli.recipes import Reader

ROOT = Path(__file__).parents[2]
PAGES = {path.stem: path.read_text(encoding="utf-8") for path in sorted(ROOT.glob("docs/*.md"))}

# The keys of these tables are a page, and words that occur in a block or in its opening fence.
ELSEWHERE = {
    ("test-your-service", "```python"): "simulator/programs/scripts/test_manual.py",
    ("test-your-service", "```text"): "simulator/programs/scripts/test_manual.py",
    ("connect", "worker.properties"): "connect/test_originals.py",
    ("connect", "shop.properties"): "connect/test_originals.py",
    ("listening", "port=19092"): "simulator/listening/test_manual.py",
    ("listening", "def test_"): "simulator/listening/test_manual.py",
    ("rest", "def read_all"): "cli/web/test_rest.py",
    ("class-cluster", "```python"): "cli/test_class_cluster.py",
    ("class-cluster", "minikafka cluster --data lesson"): "cli/test_class_cluster.py",
    ("class-cluster", "minikafka watch"): "cli/test_class_cluster.py",
    ("teaching", "```python"): "lab/course/test_own_chapter.py",
    ("teaching", "```toml"): "lab/course/test_own_chapter.py",
    ("teaching", "```js"): "lab/course/test_own_chapter.py",
    ("testing", "```python"): "testing/test_plugin.py",
}
NOT_RUN = {
    ("command-line", "docker run"): "it needs Docker, and the page says that it is not tested",
    ("performance", "make bench"): "it needs minutes on an idle machine",
    ("teaching", "-m http.server"): "Python's own server, for a site that takes minutes to build",
}

NEW_RECIPES = {
    "Start a cluster",
    "A cluster from properties files",
    "Connect from a container",
    "Change data capture",
    "Mirroring",
}
"""At these headings, the reader stops all servers, and begins in a new directory."""
BEFORE = {"real-clusters": "minikafka broker --data data\nminikafka topics create orders"}

PART = re.compile(
    r"^#+ (?P<heading>[^\n]*)"
    r"|^ *```(?P<language>\w*)\n(?P<fenced>.*?)^ *```$"
    r"|(?<=\n\n)(?P<indented>(?: {4}[^\n]*\n|\n(?= {4}))+)",
    re.MULTILINE | re.DOTALL,
)
CODE = re.compile(r"(`+)(?!`).*?(?<!`)\1(?!`)", re.DOTALL)
"""A link inside code is only an example."""


class Block(NamedTuple):
    page: str
    recipe: str
    language: str
    text: str

    def is_named_by(self, key):
        page, words = key
        return page == self.page and words in f"```{self.language}\n{self.text}"


def blocks_of(page, text):
    recipe = page
    for part in PART.finditer(text):
        if part["heading"]:
            recipe = part["heading"] if part["heading"] in NEW_RECIPES else recipe
        elif part["indented"]:
            language = "output" if text.endswith("```\n\n", 0, part.start()) else ""
            yield Block(page, recipe, language, textwrap.dedent(part["indented"]))
        else:
            yield Block(page, recipe, part["language"], textwrap.dedent(part["fenced"]))


BLOCKS = [block for page, text in PAGES.items() for block in blocks_of(page, text)]
PROGRAMS, RECIPES, UNKNOWN = defaultdict(list), defaultdict(list), []
for block in BLOCKS:
    if any(map(block.is_named_by, ELSEWHERE | NOT_RUN)):
        continue
    match block.language:
        case "python" | "output":
            PROGRAMS[block.page].append(block)
        case "sh" | "console" | "properties":
            RECIPES[block.recipe].append(block)
        case _:
            UNKNOWN.append(block)


def test_each_block_runs_or_has_a_reason():
    assert UNKNOWN == []
    for blocks in RECIPES.values():
        commands = "".join(each.text for each in blocks if each.language != "properties")
        for file in (each for each in blocks if each.language == "properties"):
            assert file.text.startswith("# ") and file.text.split()[1] in commands, file


def test_the_tables_name_blocks_and_tests_that_exist():
    for key in ELSEWHERE | NOT_RUN:
        assert any(block.is_named_by(key) for block in BLOCKS), key
    assert [name for name in ELSEWHERE.values() if not (ROOT / "tests" / name).exists()] == []
    assert RECIPES.keys() >= NEW_RECIPES


def words_of(output):
    """A line's number depends on how the reader has joined the blocks."""
    return re.sub(r"at line \d+", "at a line", " ".join(output.split()))


@pytest.mark.real_time
@pytest.mark.parametrize("page", PROGRAMS)
def test_the_python_of_a_page_prints_what_it_shows(page, tmp_path):
    code = "".join(each.text for each in PROGRAMS[page] if each.language != "output")
    (tmp_path / "page.py").write_text(code, encoding="utf-8")
    as_a_cell = "exec(compile(open('page.py', 'rb').read(), 'page.py', 'exec'))"
    done = subprocess.run(
        [sys.executable, "-c", as_a_cell],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=280,
    )
    assert (done.returncode, done.stderr) == (0, "")
    for shown in (each.text for each in PROGRAMS[page] if each.language == "output"):
        assert words_of(shown) in words_of(done.stdout), done.stdout


def follow(recipe, folder, ports=()):
    text = "".join(block.text for block in RECIPES[recipe])
    for program in ("sh", *re.findall(r"\b(curl|openssl) ", text)):
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")
    with Reader(folder, ports) as reader:
        reader.follow("sh", BEFORE.get(recipe, ""))
        for block in RECIPES[recipe]:
            reader.follow(block.language, block.text)


@pytest.mark.real_time
@pytest.mark.parametrize("recipe", [each for each in RECIPES if each != "Change data capture"])
def test_a_recipe_works(recipe, tmp_path):
    follow(recipe, tmp_path)


@pytest.mark.real_time
def test_the_recipe_for_change_data_capture(tmp_path):
    from tests.connect.databases import postgres_server

    with postgres_server() as server:
        database = server.database()
        database("CREATE TABLE users (id int PRIMARY KEY, name text)")
        database("INSERT INTO users VALUES (1, 'Ada')")
        follow("Change data capture", tmp_path, {"5432": server.port})


def rows_below(page, heading):
    """The cells of each row in the table of a section."""
    section = PAGES[page].partition(f"## {heading}\n")[2].partition("\n#")[0]
    return [line.split("|")[1:-1] for line in section.splitlines() if line.startswith("|")][2:]


def test_the_table_of_commands_names_every_command():
    """In "`topics list`, `create`", the second name is short for `topics create`."""
    named = set()
    for _, ours, _ in rows_below("command-line", "All commands"):
        first, *others = re.findall(r"`(.+?)`", ours)
        group = first.rpartition(" ")[0]
        named |= {first, *(f"{group} {each}".strip() for each in others)}
    existing = set()
    context = click.Context(cli)
    for name in cli.list_commands(context):
        command = cli.get_command(context, name)
        if isinstance(command, click.Group):
            existing |= {f"{name} {each}" for each in command.list_commands(context)}
        else:
            existing.add(name)
    assert named == existing


def test_the_table_of_extras_names_every_extra():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    named = {extra.strip(" `") for extra, _, _ in rows_below("platforms", "Extras")}
    assert named == {*project["optional-dependencies"]}


def anchors_of(path):
    """The names that GitHub gives to a page's headings. It numbers those that repeat."""
    headings = [part["heading"] for part in PART.finditer(path.read_text(encoding="utf-8"))]
    names = [re.sub(r"[^\w -]", "", each.lower()).replace(" ", "-") for each in headings if each]
    return {*names, *(f"{name}-{n}" for name in names for n in range(1, names.count(name)))}


def links():
    """Each link's source, its file and its anchor. Code names a page from the project's root."""
    for path in [
        *ROOT.glob("*.md"),
        *ROOT.glob("docs/*.md"),
        *ROOT.glob("minikafka/**/*.md"),
        *ROOT.glob("tests/**/*.md"),
    ]:
        text = CODE.sub("", path.read_text(encoding="utf-8"))
        for target in re.findall(r'(?:\]\(|src="|srcset=")([^)":]+)[)"]', text):
            name, _, anchor = target.partition("#")
            yield path, path.parent / (name or path.name), anchor
    for pattern in ("minikafka/**/*.py", "notebooks/src/**/*.py", "tools/**/*.py"):
        for path in ROOT.glob(pattern):
            text = path.read_text(encoding="utf-8")
            if ".md" in text:
                pages = r"(docs/[\w-]+\.md|\b[A-Z]+\.md(?=#))(?:#([\w-]+))?"
                yield from ((path, ROOT / name, anchor) for name, anchor in re.findall(pages, text))


def test_each_link_finds_its_file_and_its_heading():
    broken = [
        f"{source.relative_to(ROOT)}: {path.name}#{anchor}"
        for source, path, anchor in links()
        if not path.exists() or (anchor and path.suffix == ".md" and anchor not in anchors_of(path))
    ]
    assert broken == []
