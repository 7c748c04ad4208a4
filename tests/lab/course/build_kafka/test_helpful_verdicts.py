"""A verdict tells what has really happened, and gives nothing away before the first attempt."""

from dataclasses import replace

import pytest

from minikafka.lab.course.build_kafka.judging import judge
from minikafka.lab.course.build_kafka.kafka import Kafka, our_code, texts_with
from minikafka.lab.course.exercises.verdict import not_yet
from minikafka.viz.render import banners


def verdict_on(name, code):
    return judge(Kafka(texts_with({name: code})), name)


def advance_to(offset):
    return verdict_on("Replica.advance", f"def advance(self):\n    self.commit({offset})")


@pytest.mark.slow
def test_a_failure_at_the_start_is_not_blamed_on_the_story():
    ends = "each.end_offset for id, each in self.followers.items() if id in self.state.isr"
    why = advance_to(f"min([{ends}] or [self.log.end_offset] * len(self.followers))").why
    assert "`self` is the metadata log, and `self.followers` is `{}`" in why
    assert "The story: A single broker starts" in why and "broker 2" not in why


def test_a_failure_names_its_own_case():
    why = advance_to("0 // (len(self.state.isr) - 2) + min(5, self.log.end_offset)").why
    assert "ZeroDivisionError" in why and "The ISR is [1, 2], nobody is joining" in why


def test_a_pass_agrees_with_its_picture():
    verdict = verdict_on("Replica.advance", our_code("Replica.advance"))
    assert "must now be 5.)" in verdict.why and "high watermark 5" in repr(verdict.draw())


@pytest.mark.slow
def test_correct_stages_are_progress():
    ends = "each.end_offset for id, each in self.followers.items() if id in self.state.isr"
    verdict = advance_to(f"min([self.log.end_offset, *({ends})])")
    html = verdict._repr_html_()
    assert not verdict and "2 stages hold." in html and "Stage 3 is next" in html
    assert not any(part in html for part in banners.FAILED)
    assert all(part in advance_to("self.log.end_offset")._repr_html_() for part in banners.FAILED)


def test_code_is_shown_as_code_and_stays_text():
    assert "line <code>a &lt;b&gt; c</code> fails" in not_yet("line `a <b> c` fails")._repr_html_()


def test_an_untouched_exercise_shows_neither_hint_nor_picture():
    verdict = replace(not_yet("the answer is 4", draw=object), is_untouched=True)
    (shown,) = verdict.outputs()
    assert repr(shown).startswith("Your turn.")
    assert "the answer" not in repr(shown) + shown._repr_html_()
