"""The further chapters' pictures show what their text says. nbval keeps the stored ones current."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

import minikafka as mk
from minikafka.lab import ask, museum, show_tables
from tests.lab.course.exercises.test_broker_chapters import script, variables

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"


def shown_by(chapter, code):
    """The stored text of the first cell that has this code, and the words of its drawings."""
    (path,) = NOTEBOOKS.glob(f"{chapter}_*.ipynb")
    cells = [it for it in json.loads(path.read_bytes())["cells"] if it["cell_type"] == "code"]
    parts = []
    for output in next(it for it in cells if code in "".join(it["source"]))["outputs"]:
        data = output.get("data", {})
        parts += ["".join(output.get("text") or data["text/plain"])]
        if "image/svg+xml" in data:
            parts += [" ".join(words_of("".join(data["image/svg+xml"])))]
    return "\n".join(parts)


def cell_of(chapter, code):
    (cell,) = (it for it in re.split(r"(?m)^# %%.*", script(chapter)) if code in it)
    return cell


def words_of(drawing):
    return [it.text for it in ElementTree.fromstring(drawing).iter() if it.tag.endswith("}text")]


@pytest.mark.parametrize(
    ("chapter", "code", "words"),
    [
        ("10", "A tombstone for jam", r"log: 4 jam=∅, .*\ntable: tea=.7, bun=.3"),
        ("10", "A tombstone for jam", "The tombstone at offset 4 deletes jam"),
        ("11", "def exhibit", "30 records are lost(?s:.*)its disk lost 32 records"),
        ("11", "def almost", "“tea 16” is lost"),
        ("11", "found.acts", r"isolate broker-3\n.*: let \d+ ms pass\n"),
        ("12", "def at_least_once", "2 records are equal to earlier ones"),
        (
            "12",
            "def audit",
            "committed: tea cake soup pie bun jam\n.*: tea cake soup pie bun pie bun jam",
        ),
        ("12", "def undecided", "auditor read 1 record. A transaction is still open"),
        ("12", "replacement =", "PRODUCER_FENCED\nThe auditor reads: tea soup cake\n"),
        ("13", "def kill_the_worker", "orders: 1 tea(; 2 soup){2}\nthe copy: 1 tea(; 2 soup){3}\n"),
        ("13", "UPSERT =", "the copy: 1 tea; 2 soup\n"),
        (
            "13",
            "5, 'bun'",
            "1 coffee; 3 soup; 4 pie; 5 bun; --- .* id > 5\n.*\n.*: 1 tea; 2 cake; 3 soup; 5 bun\n",
        ),
        ("13", "TABLE outbox", "shop's table: 1 coffee\n.*\na consumer's table: 1 coffee\n"),
        ("14", "Killed after 40", "second process: be 2; not 1; or 1; to 2"),
        ("14", "exactly_once_v2", "second process: be 2; not 1; or 1; to 2"),
        ("15", "def version_1", "billed dev-1, killed, billed dev-1"),
        ("15", "run(version_2, KILL)", "20 of 20.*\nNo harm"),
        ("15", "run(version_2, poison", "Crashes: 4(?s:.*)oops cho-2 no bill"),
        ("15", "run(version_3, poison", "No harm(?s:.*)oops dead letter.* null dead letter"),
        ("15", "run(version_4", "20 of 20.*\nNo harm"),
        ("15", "def hasty", "ann-1 bob-1 no receipt cho-1 dev-1"),
        ("15", "run(version_5", "20 of 20.*\nNo harm"),
        ("15", "def send_again", "the database is down.* dev-2 after dev-3"),
        ("15", "def version_6", "Crashes: 0.*\nNo harm"),
        ("15", "4.1 s: restart", r"bill: 9\.[5-9] s"),
        ("15", "def deploy", r"bill: 0\.[0-3] s.\nNo harm"),
        ("15", "group_instance_id", r"bill: 0\.[0-3] s.\nNo harm"),
        ("15", "new_schema=True, receipts", "20 of 20. Dead letters: 2. Crashes: 0.*\nNo harm"),
        ("20", "second.close()", "refused “soup”: too few replicas"),
        ("21", '"A login with PLAIN"', "read: user alice; password green-tea; topic orders"),
        ("21", '"A login with SCRAM"', r"read: user alice; password \?; topic orders; record two"),
        ("21", "PLAIN inside TLS", r"read: user \?; password \?; topic \?; record \?"),
        ("21", "eavesdropper.example", "certificate is not valid for '127.0.0.1'"),
        ("21", "TOPICS =", "alice: (.* written; ){2}salaries refused\n.*\nroot: (.* written){3}\n"),
        ("22", "A new broker joins", "Broker 5 has joined, .*Kafka moves no.* by itself"),
    ],
)
def test_a_stored_cell_shows_what_its_text_says(chapter, code, words):
    assert re.search(words, shown_by(chapter, code))


@pytest.mark.real_time
def test_the_opening_of_chapter_21_has_the_bytes_of_its_own_login():
    names = variables("21")
    assert names["login_request"] in names["overheard"](names["plain"], "shop")


@pytest.mark.release
@pytest.mark.slow
def test_the_loss_of_chapter_11_begins_when_the_controller_gives_up():
    for row in variables("11")["rows"]:
        if row["seconds"] != 8:  # that depends on the last heartbeat
            assert (row["lost"] > 0) == (row["seconds"] > 8)


def test_chapter_11_lists_each_bug_of_the_museum():
    assert re.findall(r"(?m)^# \| (.+?) \|", script("11"))[1:] == list(museum.EXHIBITS)


@pytest.mark.slow
def test_the_folded_join_of_chapter_14_bills_each_order_at_the_latest_price():
    names = dict(variables("14"))
    exec(re.search("(?s)```python(.*?)```", script("14").replace("\n# ", "\n"))[1], names)
    driver = names["TopologyTestDriver"](names["builder"])
    for topic, value in ("orders", 1), ("prices", 3), ("orders", 10), ("prices", 4), ("orders", 10):
        driver.pipe(topic, value, key="tea")
    assert [bill.value for bill in driver.read("bills")] == [30, 40]


@pytest.mark.real_time
@pytest.mark.parametrize("is_installed", [True, False])
def test_the_real_client_of_chapter_21_logs_in_or_is_skipped(is_installed, monkeypatch, capsys):
    pytest.importorskip("trustme")
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    names = dict(variables("21"))
    capsys.readouterr()
    if not is_installed:
        monkeypatch.setitem(sys.modules, "confluent_kafka", None)
    exec(cell_of("21", "ssl.ca.location"), names)
    assert capsys.readouterr().out.endswith("delivered\n" if is_installed else "It is skipped.\n")


@pytest.mark.slow
@pytest.mark.parametrize(("wait_ms", "is_refused"), [("1_000", True), ("20_000", False)])
def test_only_the_hasty_restart_of_chapter_20_makes_the_shop_wait(wait_ms, is_refused):
    code = cell_of("20", "second.close()").replace("run(1_000)", f"run({wait_ms})")
    exec(code, names := {"mk": mk})
    names["sim"].run(30_000)
    soup = names["sim"].records()[-1]
    assert soup["fate"] == "stored" and (soup["attempts"] > 1) == is_refused


CLAIMS_OF_20 = """
from itertools import groupby
assert sum(is_raised for is_raised, _ in groupby(map(bool, alarms))) == 3, alarms
assert chart.data[0].x[-1] > 8, "without the quota, it takes a fraction of a second"
"""


@pytest.mark.release
@pytest.mark.real_time
def test_the_real_cluster_of_chapter_20_does_what_its_text_says():
    """Its outputs differ from run to run, so nbval ignores them."""
    code = script("20").partition("# ## Exercises")[0]
    environment = os.environ | {"MINIKAFKA_PROGRESS": "", "PYTHONUTF8": "1"}
    done = subprocess.run(
        [sys.executable, "-"],
        input=code + CLAIMS_OF_20,
        env=environment,
        capture_output=True,
        encoding="utf-8",
    )
    assert done.returncode == 0, done.stderr
    counts = re.findall(r"\w+: (\d)\n\w+: (\d)\n\w+: (\d)", done.stdout)
    assert counts == [("3", "1", "1"), ("3", "0", "1")], done.stdout


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize("name", museum.EXHIBITS)
def test_an_exhibit_draws_the_harm_that_it_plays_and_none_when_it_is_fixed(name):
    exhibit = museum.EXHIBITS[name]
    (words, view), (mended, other) = exhibit.draw().children, exhibit.draw(rules={}).children
    assert exhibit.play().harm.brief in words.value and "No harm." in mended.value
    assert not view.missing and not other.missing
    assert (view.svg() == other.svg()) == ("the same elections" in exhibit.about)


def test_tables_keep_text_as_text_and_frame_the_marked_rows():
    tables = {"a & b": [{"id": 1, "item": "<b>"}, (), {"id": 2, "item": None}], "c": iter([])}
    diagram = show_tables("<i>", tables, arrows=["goes to"], marked=[{"id": 2, "item": None}])
    assert repr(diagram) == "<i>\na & b: 1 <b>; 2 None\nc: empty"
    assert (
        " ".join(words_of(diagram._repr_svg_())) == "<i> a & b id item 1 <b> 2 None goes to c empty"
    )
    frames = [it.attributes for it in diagram.picture.shapes if it.tag == "rect"]
    assert [it["stroke"] for it in frames] == ["edge", "ink"]


def test_tables_colour_six_keys_and_draw_a_note_as_a_line():
    tables = {"a": [(1, "tea"), "--- id > 1", (7, "jam")], "b": [(2, "pie"), (1, "bun")]}
    diagram = show_tables("T", tables, keys=range(1, 8))
    fills = [it.attributes["fill"] for it in diagram.picture.shapes if it.tag == "rect"]
    assert fills == ["who-1-soft", "raised", "who-2-soft", "who-1-soft"]
    assert "id > 1" in words_of(diagram._repr_svg_())


def test_a_card_draws_a_diagram_and_saves_it_as_an_image(monkeypatch):
    monkeypatch.setenv("MINIKAFKA_PROGRESS", "")
    card = ask("14.kill", show_tables("Counts", {"second process": [("be 4; not 2; or 2; to", 4)]}))
    assert "<svg" in card.children[1].value and not card.question.caption
    assert "<img" in card._repr_html_() and "<svg" not in card._repr_html_()
    assert ask("14.kill", show_tables("Counts", {"second process": []})).question.caption


@pytest.mark.parametrize(
    ("table", "words"),
    [
        ([{"id": 1, "item": "tea"}, {"item": "cake", "id": 2}], "1 tea; 2 cake"),
        ({"tea": 3, "cake": 5}, "tea 3; cake 5"),
        (["tea", b"cake", 7], "tea; b'cake'; 7"),
    ],
)
def test_a_table_may_be_a_dict_or_have_any_rows(table, words):
    assert repr(show_tables("T", {"a": table})) == f"T\na: {words}"


@pytest.mark.slow
@pytest.mark.parametrize(("after_s", "aborted"), [(3.2, 0), (3.337, 6)], ids=["unsent", "aborted"])
def test_an_early_kill_in_chapter_14_draws_only_what_is_in_the_topic(after_s, aborted):
    names = variables("14")
    program = names["word_count"].program("count", processing_guarantee="exactly_once_v2")
    diagram = names["count_and_kill"](program, after_s, "repartition", "")
    text = repr(diagram)
    assert "ink" not in [it.attributes.get("stroke") for it in diagram.picture.shapes], "a frame"
    assert text.count("from the first") == text.count("aborted") == aborted
    assert text.endswith("second process: be 2; not 1; or 1; to 2")


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "readers"), [("eager", ""), ("cooperative", "AA"), ("consumer", "AC")]
)
def test_who_reads_in_chapter_09_while_the_killed_member_still_counts(protocol, readers):
    names = variables("09")
    copy = names | {"Groups": lambda sim, title: sim}
    exec(cell_of("09", "def replaced").partition("LiveChart(")[0], copy)
    sim = copy["replaced"](protocol)
    late = [row for row in sim.reads() if row["read_ms"] > sim.now / 1_000 - 10_000]
    by_partition = {row["partition"]: row["consumer"][0] for row in late}
    assert "".join(sorted(by_partition.values())) == readers


@pytest.mark.slow
def test_a_lost_record_is_not_also_said_to_be_written_once():
    text = museum.EXHIBITS["truncation to the high watermark"].draw().children[1].text()
    assert "is lost: acknowledged" in text and "only once" not in text
