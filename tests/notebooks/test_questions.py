"""Each cell of questions.ipynb proves its answer, and each link of that page finds its section.

test_errors.py provokes the page's error messages, and tests/release/test_questions.py runs its
cells and its commands on Apache Kafka.
"""

import ast
import io
import json
import re
from contextlib import redirect_stdout
from functools import cache
from pathlib import Path

import pytest

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"


@cache
def text_of(file):
    """A notebook as Markdown, with its code cells in fences."""
    cells = json.loads((NOTEBOOKS / file).read_bytes())["cells"]
    forms = {"markdown": "{}", "code": "```python\n{}\n```"}
    return "\n\n".join(forms[it["cell_type"]].format("".join(it["source"])) for it in cells)


PAGE = text_of("questions.ipynb")
ANSWERS = dict(re.findall(r"(?ms)^### ([^\n]+\?)\n(.*?)(?=^##|\Z)", PAGE))
CELLS = {
    question: code
    for question, answer in ANSWERS.items()
    for code in re.findall(r"(?s)```python\n(.*?)\n```", answer)
}


def run(words, old="", new=""):
    """The lines that the cell of the question with these words prints, when it runs alone."""
    (code,) = (code for question, code in CELLS.items() if words in question)
    assert old in code
    with redirect_stdout(io.StringIO()) as printed:
        exec(code.replace(old, new), {})
    return printed.getvalue().splitlines()


def last_words(lines):
    return [line.split()[-1] for line in lines]


def anchor(heading):
    return heading.replace("`", "").replace(" ", "-")


def test_the_contents_list_every_question():
    contents, *themes = re.split(r"(?m)^## ", PAGE)
    expected = []
    for theme in themes:
        expected.append(f"<details><summary>{theme.splitlines()[0]}</summary>")
        expected += [f"- [{it}](#{anchor(it)})" for it in re.findall(r"(?m)^### (.+)", theme)]
        expected.append("</details>")
    listed = contents[contents.index("<details>") :]
    assert listed.split() == " ".join(expected).split(), "\n".join(["write this:", *expected])


def test_each_link_finds_its_section():
    links = re.findall(r"\]\(([\w.]*)#([^)]+)\)", PAGE)
    assert len(links) > 2 * len(ANSWERS) - len(CELLS) - 10
    for file, target in links:
        headings = re.findall(r"(?m)^#+ (.+)", text_of(file or "questions.ipynb"))
        assert target in map(anchor, headings), f"{file} has no such heading"


def test_an_answer_is_short_and_shows_where_to_see_it():
    assert len(CELLS) == PAGE.count("```python"), "give a question at most one cell"
    for question, answer in ANSWERS.items():
        paragraph = answer.strip().partition("\n\n")[0]
        assert 2 <= len(re.findall(r"[.?](?=\s)|[.:]$", paragraph)) <= 5, question
        assert question in CELLS or re.search(r"\]\(\w+\.ipynb|\| \[", answer), question
        assert len(CELLS.get(question, "").splitlines()) <= 15, question


def test_a_slow_record_blocks_its_partition_while_another_worker_is_idle():
    times, events = zip(*(line.split(" s: ") for line in run("job queue")), strict=True)
    assert events == ("A gets [b'wedding cake']", "B gets []", "A gets [b'tea']")
    assert int(times[2]) - int(times[0]) == 60


def test_a_large_message_meets_the_limit_of_the_producer_and_then_that_of_the_topic():
    first, second, third = run("large message")
    assert first.startswith("MESSAGE_TOO_LARGE") and "max.request.size" in first
    assert second.startswith("MESSAGE_TOO_LARGE") and "max.message.bytes" in second
    assert third == "stored at offset 0"


def test_the_first_polls_return_nothing_because_the_consumer_has_no_partition_yet():
    *early, last = run("not receiving")
    assert early and all(line.endswith("[], partitions assigned: 0") for line in early)
    assert last.endswith("[b'tea'], partitions assigned: 1")


def test_a_consumer_can_start_at_a_time_or_before_the_end():
    since, last = (ast.literal_eval(line.partition(": ")[2]) for line in run("timestamp"))
    assert since == [b"cake", b"jam"] and last == [b"jam"]


def test_seek_leaves_the_committed_offset_until_the_next_commit_lowers_it():
    assert last_words(run("seek")) == ["1", "3", "1"]


def test_assign_delivers_a_record_twice_in_one_group():
    assert last_words(run("subscribe and assign")) == ["1", "2"]


@pytest.mark.parametrize("by_key", [True, False])
def test_workers_keep_the_order_only_if_the_key_chooses_them(by_key):
    lines = run("more workers", "= True,", f"= {by_key},")
    orders = last_words(lines)
    assert len(orders) == 6 and len({line.split()[3] for line in lines}) == 3
    in_order = [
        orders.index(f"{key}-1") < orders.index(f"{key}-2") for key in ("ann", "bob", "kim")
    ]
    assert all(in_order) if by_key else not in_order[0]


def test_a_client_reaches_the_bootstrap_address_but_not_the_advertised_one():
    bootstrap, error = run("Docker")
    assert bootstrap.endswith("broker-1:9092") and "kafka:9092" in error
    assert run("Docker", "//kafka", "//broker-1")[1] == "stored at offset 0"


def test_a_typo_creates_a_topic_with_one_partition_and_one_replica():
    assert sorted(run("automatically")) == [
        "orders partitions: 6 replicas: 3",
        "ordres partitions: 1 replicas: 1",
    ]


def test_offsets_also_count_the_markers_of_transactions():
    assert run("count them") == ["by reading: 3", "by offsets: 6"]


def test_a_purged_topic_is_empty_and_its_offsets_continue():
    assert run("purge") == ["offset 3 b'bun'"]


def test_a_new_field_without_a_default_breaks_only_the_reading_of_old_records():
    read = [ast.literal_eval(line.partition(": ")[2]) for line in run("compatibility")]
    assert read == [[300, 450], ["EUR", "USD"], [None, "USD"]]
