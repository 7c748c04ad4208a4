"""Notebooks as pages: Markdown, links, and each kind of output."""

from __future__ import annotations

import importlib
import inspect
import json
import re
import sys
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("nbformat", reason="needs the lab extra")

from kernel.markup import code, markdown
from nbformat import read, v4, validate
from pages import reference, search
from pages.frame import Link, Place
from pages.outline import Section, outline
from pages.page import Site, start
from pages.sources import CHAPTERS_OF, add_sources, sources_of

from minikafka.lab import show_rule
from minikafka.lab.course.chapters import CHAPTERS, LESSONS


# --- Markdown ------------------------------------------------------------------------
def html(text: str) -> str:
    return markdown(text, lambda target: target)


def test_a_folded_answer_folds_with_its_code_coloured() -> None:
    found = html(
        "<details><summary>Answer</summary>\n\n```python\nx = 1\n```\n\nAs **said**.\n</details>"
    )
    assert found.startswith("<details><summary>Answer</summary>")
    assert '<span class="c-mi">1</span>' in found and "<strong>said</strong>" in found


def test_tables_and_headings_with_the_names_that_jupyterlab_gives() -> None:
    assert '<table tabindex="0">' in html("| a | b |\n|---|---|\n| 1 | 2 |")
    assert '<h2 id="A-broker-in-a-world">' in html("## A broker in a world")


def test_code_is_escaped_and_an_unknown_language_is_left_alone() -> None:
    assert "&lt;" in code("a < b") and "<b>" not in code("'<b>'")
    assert code("a < b", "no such language") == "a &lt; b"


# --- a page --------------------------------------------------------------------------
def page(tmp_path: Path, *cells: Any, **metadata: Any) -> str:
    notebook = v4.new_notebook(cells=list(cells), metadata=metadata)
    site = start(tmp_path / "site", tmp_path)
    site.add(Place("a.html", "A & B", before=Link("index.html", "Contents")), notebook)
    return (tmp_path / "site/a.html").read_text(encoding="utf-8")


def ran(*outputs: Any, source: str = "1") -> Any:
    return v4.new_code_cell(source, outputs=list(outputs), execution_count=1)


def shown(**data: Any) -> Any:
    return v4.new_output("display_data", data={k.replace("__", "/"): v for k, v in data.items()})


def test_a_cell_that_only_sends_a_script_to_jupyterlab_is_only_in_the_download(
    tmp_path: Path,
) -> None:
    script = shown(application__javascript="element.scrollIntoView()", text__plain="")
    text = page(tmp_path, ran(script, source="scroll"), ran(source="quiet"))
    assert text.count('<div class="cell"') == 1 and "quiet" in text
    assert "scrollIntoView" not in text and '<pre class="output"' not in text
    assert "scroll" in (tmp_path / "site/notebooks/a.ipynb").read_text(encoding="utf-8")


@pytest.mark.parametrize("can_run", [True, False])
def test_a_page_offers_to_run_only_if_some_cell_needs_no_sockets(
    tmp_path: Path, can_run: bool
) -> None:
    cells = [v4.new_code_cell("listen()", metadata={"tags": ["needs-sockets"]})]
    site = start(tmp_path / "site", tmp_path)
    site.frame.worker = "worker.js"
    site.add(Place("a.html", "A"), v4.new_notebook(cells=cells + [ran()] * can_run))
    text = (tmp_path / "site/a.html").read_text(encoding="utf-8")
    assert ('<button id="mk-run">' in text) == ('class="to-do"' in text) == can_run
    assert (">To run the code, use the command" in text) != can_run


def test_a_page_says_where_it_is_and_loads_nothing_that_it_does_not_show(tmp_path: Path) -> None:
    text = page(tmp_path, v4.new_markdown_cell("# Hello"))
    assert "<title>A &amp; B · minikafka</title>" in text and 'rel="prev" href="index.html"' in text
    assert "widget-" not in text
    assert text.count("<script") == 1


def test_links_lead_to_pages_and_files_come_along(tmp_path: Path) -> None:
    (tmp_path / "figure.svg").write_text("<svg/>")
    text = page(tmp_path, v4.new_markdown_cell(
        "[2](02_b.ipynb#Two) [there](https://kafka.apache.org) [here](#Hello) ![a](figure.svg)"
    ))  # fmt: skip
    assert 'href="02_b.html#Two"' in text and 'href="#Hello"' in text
    assert 'href="https://kafka.apache.org"' in text
    (copied,) = (tmp_path / "site/assets").glob("figure-*.svg")
    assert f'src="assets/{copied.name}"' in text


def test_a_rule_links_to_its_line_in_a_page(tmp_path: Path) -> None:
    rule = show_rule("rolls")
    link = f"[file](../minikafka/rules/segments.py#L{rule.line})"
    text = page(tmp_path, ran(shown(text__markdown=link)))
    assert f'href="minikafka-rules/segments.html#L{rule.line}"' in text
    add_sources(Site(tmp_path / "site", tmp_path))
    source = (tmp_path / "site/minikafka-rules/segments.html").read_text(encoding="utf-8")
    assert ">rolls<" in source.partition(f'id="L{rule.line}"')[2].splitlines()[0]


def test_a_page_lists_its_sections_and_describes_itself(tmp_path: Path) -> None:
    texts = '# Title\n\nSay "a" < b.', "## Break\n\n### Detail", "## Break"
    text = page(tmp_path, *map(v4.new_markdown_cell, texts))
    assert re.findall(r'<li><a href="a.html#(.*?)"', text) == ["Break", "Break-1"]
    assert '<h2 id="Break-1">' in text
    assert '"og:description" content="Say &quot;a&quot; &lt; b."' in text


def test_the_notebook_to_download_has_the_cells_and_no_outputs(tmp_path: Path) -> None:
    cell = ran(shown(text__plain="2"), source="1 + 1")
    cell.metadata["jupyter"] = {"source_hidden": True}
    text = page(tmp_path, v4.new_markdown_cell("# 카프카"), cell, widgets={})
    assert '<a href="notebooks/a.ipynb" download>' in text
    notebook = read(tmp_path / "site/notebooks/a.ipynb", as_version=4)
    validate(notebook)
    assert [each.source for each in notebook.cells] == ["# 카프카", "1 + 1"]
    assert notebook.cells[1].outputs == [] and notebook.cells[1].metadata == cell.metadata


def test_a_downloaded_notebook_links_to_the_published_site(tmp_path: Path) -> None:
    site = start(tmp_path / "site", tmp_path)
    site.frame.address = "https://example.org/course/"
    cell = v4.new_markdown_cell("[a](../glossary.ipynb#log) [b](#Here) [c](https://example.com)")
    site.add(Place("a.html", "A"), v4.new_notebook(cells=[cell]))
    [cell] = read(tmp_path / "site/notebooks/a.ipynb", as_version=4).cells
    assert cell.source == (
        "[a](https://example.org/course/glossary.html#log) [b](#Here) [c](https://example.com)"
    )


def test_the_search_has_a_folded_explanation() -> None:
    text = html("## One\n\n<details><summary>Avro</summary>\n\nFive bytes\n</details>")
    assert outline(text) == [Section(2, "One", "One", ["Avro", "Five bytes"])]


def test_the_search_has_the_text_and_the_code_but_no_answers() -> None:
    answer = "<details><summary>Answer</summary>\n\n### Secret\n\n42\n</details>"
    text = html(f"## One\n\nTwo\n`lines`\n\n{answer}\n\n```python\na = 1\nb = 2\n```")
    sections = outline(f'{text}<div class="outputs"><div></div><p>42</p></div><p>a<br>b</p>')
    assert sections == [Section(2, "One", "One", ["Two lines", "a = 1", "b = 2", "a\nb"])]


def test_a_page_is_found_by_its_topics_even_if_its_sections_repeat_the_chapters() -> None:
    sections = outline(html("# One\n\nFirst\n\n## Two\n\nSecond"))
    places = Place("manual-own-service.html", "A", topics=("pytest",)), Place("handout.html", "B")
    script = search.documents([(place, sections) for place in places])
    documents = json.loads(script.partition(" = ")[2].rstrip(";\n"))
    assert [(each["address"], each["topics"]) for each in documents] == [
        ("manual-own-service.html#One", ["own service", "pytest"]),
        ("manual-own-service.html#Two", []),
        ("handout.html#One", ["handout"]),
    ]


def test_the_search_has_each_common_question_and_each_error_but_not_their_list() -> None:
    table = "| error | fix |\n|---|---|\n| Go: Full, Late<br>C: No | Slow. Wait. |"
    also = "<!-- Also asked as: what\nfor; the reason -->"
    text = f"# All\n\nA list\n\n### Why, and how?\n\nSo.\n\n{also}\n\n## Error messages\n\n{table}"
    script = search.documents([(Place("questions.html", "All"), outline(html(text)))])
    documents = json.loads(script.partition(" = ")[2].rstrip(";\n"))
    assert [(each["headings"], each["blocks"]) for each in documents] == [
        (["Why, and how?", "Why", "how?"], ["So."]),
        (["Full", "Late", "No"], ["Go: Full, Late\nC: No\nSlow. Wait."]),
    ]
    assert documents[0]["wordings"] == ["what for", "the reason"]


def test_the_reference_shows_the_members_for_users_as_the_source_has_them(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Shop:
        def __init__(self, *, name: str = "", **configs: Any) -> None: ...
        def sell(self, *, name: str = "", **configs: Any) -> None: ...
        def buy(self) -> None: ...
        def _tidy(self) -> None: ...

    for_tab = inspect.signature(lambda *, name="", linger_ms=5, **configs: None)
    for value in (Shop, Shop.sell):
        monkeypatch.setattr(value, "__signature__", for_tab, raising=False)
    for method in (Shop.sell, Shop.buy, Shop._tidy):
        method.__module__ = "minikafka"
    names = {"minikafka": {"Shop": Shop}, "minikafka.tiny": {}}
    monkeypatch.setattr(reference, "public_names", lambda: names)
    monkeypatch.setattr(reference, "SIMULATED", ())
    _, shop, _ = outline(html(reference.api()))
    assert shop.members == ["Shop.sell", "Shop.buy"]
    short = "(*, name='', **configs)"
    assert shop.blocks == [f"Shop{short}", "Shop.sell", f"sell{short}", "Shop.buy", "buy()"]


def test_the_chapters_of_the_eight_pieces_link_to_their_files() -> None:
    for chapter in CHAPTERS[:10] + LESSONS:
        advice = f"add {chapter.number} to CHAPTERS_OF in tools/pages/sources.py"
        assert any(link.title.startswith("tiny/") for link in sources_of(chapter.number)), advice
    for lesson in LESSONS:
        assert lesson.number in CHAPTERS_OF[Path(lesson.file).stem.partition("_")[2]]


def test_a_link_to_nowhere_stops_the_building(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match=r"gone\.md"):
        page(tmp_path, v4.new_markdown_cell("[x](gone.md)"))


def test_an_exercise_says_that_it_needs_the_notebook(tmp_path: Path) -> None:
    said = shown(text__plain="not yet: the position is open")
    text = page(tmp_path, ran(said, source='check("00.1", ...)'), ran(said, source="recheck(1)"))
    assert text.count(">Solve this exercise in the notebook") == 1
    assert text.count("the position is open") == 2


def test_a_card_keeps_its_parts_in_the_box_that_hides_them(tmp_path: Path) -> None:
    box = {"_model_name": "VBoxModel", "_dom_classes": ["mk-card"]}
    states = {
        "card": box | {"children": ["IPY_MODEL_question", "IPY_MODEL_value"]},
        "question": {"_esm": "export default {}"},
        "value": {"_model_name": "HTMLModel", "value": "three"},
    }
    models = {name: {"state": state} for name, state in states.items()}
    cell = ran(shown(**{"application__vnd.jupyter.widget-view+json": {"model_id": "card"}}))
    widgets = {"application/vnd.jupyter.widget-state+json": {"state": models}}
    text = page(tmp_path, cell, widgets=widgets)
    assert '<div class="box mk-card"><div class="part"><div class="widget"' in text
    assert '</script></div><div class="part"><div class="output">three</div></div></div>' in text


def test_outputs_in_their_richest_form(tmp_path: Path) -> None:
    text = page(
        tmp_path,
        ran(
            v4.new_output("stream", name="stdout", text="\x1b[31m<red>\x1b[0m\n"),
            v4.new_output("error", ename="E", evalue="v", traceback=["Trace", "E: v"]),
            shown(text__plain="a <b>"),
            shown(**{"text__plain": "no", "image__svg+xml": "<svg id='kept'></svg>"}),
            shown(text__plain="a picture", image__png="AAAA\n"),
            shown(text__plain="no", text__markdown="**bold**"),
        ),
    )
    assert "&lt;red&gt;" in text and "\x1b" not in text
    assert "Trace\nE: v" in text and "a &lt;b&gt;" in text
    assert "<svg id='kept'>" in text and "<strong>bold</strong>" in text
    assert '<img alt="a picture" src="data:image/png;base64,AAAA">' in text
    assert ">no<" not in text


def test_what_pages_share_is_there_once(tmp_path: Path) -> None:
    state = {"_esm": "export default {}", "_css": ".a{}", "title": "</script>", "_view_name": "x"}
    widgets = {"application/vnd.jupyter.widget-state+json": {"state": {"m": {"state": state}}}}
    cell = ran(shown(**{"application__vnd.jupyter.widget-view+json": {"model_id": "m"}}))
    site = Site(tmp_path / "site", tmp_path)
    for name in ("a.html", "b.html"):
        notebook = v4.new_notebook(cells=[cell], metadata={"widgets": widgets})
        site.add(Place(name, name), notebook)
        text = (tmp_path / "site" / name).read_text(encoding="utf-8")
        assert text.count('<script src="assets/widget-') == 1
        assert text.count('{"title":"<\\/script>"}') == 1
    assert len(list((tmp_path / "site/assets").glob("widget-*.js"))) == 1


@pytest.mark.release
@pytest.mark.slow
def test_without_npm_the_pages_are_built_without_the_kernel(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delitem(sys.modules, "notebooks", raising=False)  # also a package of the tests
    website = importlib.import_module("website")
    monkeypatch.setattr(website, "run", lambda edition: edition.read())
    pages = ["index.html", "00_the_whole_game.html"]
    monkeypatch.setattr("kernel.build.CACHE", tmp_path / "cache")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert website.main(["--folder", str(tmp_path / "site")], only=pages) == 0
    assert capsys.readouterr().err.count("npm is not installed") == 2
    front = (tmp_path / "site/index.html").read_text(encoding="utf-8")
    assert 'id="mk-search"' not in front and "runs in your browser" not in front
    assert ">Repository<" not in front and '"og:image" content="assets/preview-' in front
    assert 'id="mk-run"' not in (tmp_path / "site/00_the_whole_game.html").read_text(
        encoding="utf-8"
    )
    assert not list((tmp_path / "cache").iterdir())


def test_a_folder_of_somebody_elses_is_not_emptied(tmp_path: Path) -> None:
    (tmp_path / "mine.txt").write_text("mine")
    with pytest.raises(FileExistsError, match="is not empty"):
        start(tmp_path, tmp_path)
    start(tmp_path / "site", tmp_path).asset("a.txt", "old")
    start(tmp_path / "site", tmp_path)
    assert not list((tmp_path / "site/assets").glob("a-*"))
