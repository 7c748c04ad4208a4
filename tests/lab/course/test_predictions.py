"""Predictions made before a run are saved, compared with the result, and optional."""

from __future__ import annotations

from pathlib import Path

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

from minikafka.lab import Progress, ask, check, predict, reveal
from minikafka.lab.course import progress
from minikafka.lab.course.predictions import DIFFERS

CHOICES = ["(0,1) and (0,2)", "(0,1) and (1,1)"]


@pytest.fixture(autouse=True)
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "progress.json"
    monkeypatch.setenv("MINIKAFKA_PROGRESS", str(path))
    return path


def test_what_was_predicted_is_said_beside_what_happened() -> None:
    predict("01.a", "Where?", CHOICES).answer = CHOICES[1]
    assert reveal("01.a", CHOICES[0]).text() == (
        f"You predicted {CHOICES[1]}. The answer: {CHOICES[0]}."
    )
    assert reveal("01.a", CHOICES[1]).text() == (f"You predicted {CHOICES[1]}. That is right.")


def test_the_answer_is_hidden_from_who_has_not_predicted() -> None:
    """This holds in every output format. The answer is only in the metadata, which viewers hide."""
    predict("01.a", "Where?", CHOICES)
    data, metadata = reveal("01.a", "forty-two")._repr_mimebundle_()
    assert "the cells above it to see the answer" in data["image/svg+xml"]
    assert "Hidden until you make a prediction." in data["text/plain"]
    assert "forty-two" not in str(data)
    assert metadata["minikafka"] == {"actual": "forty-two"}


def test_the_answer_stands_in_the_output_of_who_has_predicted() -> None:
    predict("01.a", "Where?", CHOICES).answer = CHOICES[1]
    data, _ = reveal("01.a", "forty-two")._repr_mimebundle_()
    assert "The answer: forty-two." in data["text/plain"]
    assert "forty-two" in data["image/svg+xml"]


def test_an_answer_is_there_again_after_a_restart() -> None:
    predict("01.a", "Where?", CHOICES).answer = CHOICES[1]
    assert predict("01.a", "Where?", CHOICES).answer == CHOICES[1]


def test_the_kernel_confirms_each_answer_that_it_has_saved() -> None:
    asked = predict("01.a", "Where?", CHOICES)
    assert asked.saved == ""
    asked.answer = CHOICES[1]
    assert asked.saved == predict("01.a", "Where?", CHOICES).saved == CHOICES[1]


def test_an_answer_that_is_no_choice_any_more_is_none() -> None:
    predict("01.a", "Where?", CHOICES).answer = CHOICES[1]
    assert predict("01.a", "Where?", ["here", "there"]).answer == ""


@pytest.mark.parametrize(
    ("answer", "actual", "within", "verdict"),
    [
        ("13", 13, 0, "That is right"),
        ("13 s", 13.0, 0, "That is right"),
        ("12", 13, 1, "close enough"),
        ("about 1,050,000 bytes", 1_051_000, 2_000, "close enough"),
        ("11", 13, 1, ". The answer: 13."),
        ("many", 13, 1, ". The answer: 13."),
        ("(0, 1)", (0, 1), 0, "That is right"),
        ("( 0,1 )", (0, 1), 0, "That is right"),
        ("Tea", "tea", 0, "That is right"),
        ("3 files", "30 files", 0, ". The answer: 30 files."),
        ("0.35", 0.3501, 0, ". The answer: 0.3501."),
        ("0.03125", 1 / 32, 0, "That is right"),
        ("0", 1e-10, 0, ". The answer: 0.0000000001."),
        ("5e-5", 0.00005, 0, "That is right"),
        ("0.3", 0.1 + 0.2, 0, "That is right"),
        ("0.35", 0.36, 0.01, "close enough"),
        (str(2**63), 2**63 - 1, 0, ". The answer: 9,223,372,036,854,775,807."),
        ("2,75", 2, 0, ". The answer: 2."),
        ("2,75", 2.75, 0, "That is right"),
        ("3 million", 3, 0, ". The answer: 3."),
        ("0,125", 0.125, 0, "That is right"),
        ("1,250", 1_250, 0, "That is right"),
        ("1 2", 12, 0, ". The answer: 12."),
        ("0,1,2", "0,1", 0, ". The answer: 0,1."),
        ("0.1", "0,1", 0, ". The answer: 0,1."),
        ("fewer than 3", 3, 0, ". The answer: 3."),
        ("3 or 4", 3, 0, ". The answer: 3."),
        ("3+", 3, 0, ". The answer: 3."),
        ("batch.size", "`batch.size`", 0, "That is right"),
        ("5", "`5`", 0, "That is right"),
        ("0.35", 0.358, 0.01, "close enough"),
        ("24 000", 24_000, 0, "That is right"),
        ("-1", -1, 0, "That is right"),
    ],
)
def test_text_is_compared_as_text_and_a_number_as_a_number(
    answer: str, actual: object, within: float, verdict: str
) -> None:
    predict("01.b", "How much?").answer = answer
    assert verdict in reveal("01.b", actual, within=within).text()


@pytest.mark.parametrize(
    ("choices", "actual", "right"),
    [
        ([1, 2, "more than 2", "2 dozen"], 2, "2"),
        (["0", "0,1", "0,1,2"], "0,1", "0,1"),
        (["orders", "Orders"], "Orders", "Orders"),
        ([0.00005, 0.0002, 0.2], 0.0002, "0.0002"),
        (["(0,1)", "(1,1)"], (0, 1), "(0,1)"),
        (["3 ms", "3 s"], 3, None),
    ],
)
def test_a_chosen_answer_is_compared_whole(choices, actual, right) -> None:
    asked = predict("01.b", "Which?", choices)
    assert len(set(asked.choices)) == len(choices)
    for choice in asked.choices:
        asked.answer = choice
        is_right = choice == right
        assert ("That is right" in reveal("01.b", actual).text()) == is_right
        assert f"1 prediction, {int(is_right)} right" in Progress().svg()


def test_an_accepted_exercise_is_noted_and_a_refused_one_is_not() -> None:
    check("00.1", (10, 4, ...))
    assert progress.done().exercises == []
    check("00.1", (10, 4, 6))
    check("00.1", (1, 1, 1))
    assert progress.done().exercises == ["00.1"]


def test_the_picture_shows_the_question_its_choices_and_the_answer() -> None:
    asked = predict("01.a", "Is `acks` 1 or all?", CHOICES)
    before = asked.svg()
    assert "Is acks 1 or all?" in before and all(choice in before for choice in CHOICES)
    asked.answer = CHOICES[0]
    assert asked.svg() != before
    assert "(x) (0,1) and (0,2)" in asked.text()


@pytest.mark.parametrize("within", [None, "5", -1, float("nan"), float("inf")])
def test_an_invalid_tolerance_is_refused_before_it_is_saved(within: float, file: Path) -> None:
    with pytest.raises(ValueError, match="within must be a number"):
        reveal("01.a", 3, within=within)
    assert not file.exists()


ALL_FOUR = ["tea", "cake", "soup", "pie"]


def test_a_card_has_the_answer_that_predict_has_stored():
    predict("00.audit", "How many?", [0, 1, 4]).answer = "1"
    assert ask("00.audit", ALL_FOUR).question.answer == "1"
    assert progress.done().predictions == {
        "00.audit": {"answer": "1", "actual": "4", "within": 0, "choices": ["0", "1", "4"]}
    }


def test_a_changed_run_is_named_and_never_makes_a_wrong_answer_right():
    assert ask("00.audit", ALL_FOUR).question.caption == ""
    changed = ask("00.audit", []).question
    assert (changed.actual, changed.caption) == ("4", DIFFERS)
    assert ask("04.careful", "16 records in 6 requests").question.caption == DIFFERS


def test_a_card_shows_a_value_as_text_and_only_in_its_fold():
    card = ask("00.audit", "<b>tea</b>")
    seen, _, folded = card._repr_html_().partition("<details>")
    assert "tea" not in seen + repr(card) and "&lt;b&gt;tea" in folded


def test_a_translated_card_shares_its_answer():
    korean = ask("00.audit", ALL_FOUR, language="ko").question
    korean.answer = "4"
    assert "레코드" in korean.title and "레코드" in korean.why
    assert ask("00.audit", ALL_FOUR).question.answer == "4"


@pytest.mark.parametrize("name", ["00.mine", "mine.a", "", 4])
def test_an_unknown_card_names_the_file(name, file):
    with pytest.raises(ValueError, match=r"cannot read the card .*chapter_\w*\.toml"):
        ask(name)
    assert not file.exists()


def test_progress_does_not_send_a_reader_back_to_a_chapter_that_they_left_out():
    progress.accept("04.2")
    assert "next up: exercise 04.1" in Progress(folded=True).text()


def test_a_pass_and_a_failure_differ_by_sign_and_colour():
    passed = check("00.1", (10, 4, 6))._repr_html_()
    failed = check("00.1", ("<i>", 4, 6))._repr_html_()
    assert "✓ accepted" in passed and "✗ not yet" in failed and "<i>" not in failed
    assert passed.partition(">")[0] != failed.partition(">")[0]
