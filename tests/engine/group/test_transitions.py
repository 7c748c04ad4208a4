"""The group state table matches the code, the documentation and the figure."""

from __future__ import annotations

import re
from pathlib import Path

from figures import consumer_group_figures, group_states
from minikafka.engine.group.classic_states import ERROR_CODES, TRANSITIONS, State
from minikafka.viz.render.static import svg

FIGURE = Path(__file__).parents[3] / "figures/group-states.svg"


def test_the_drawing_in_the_docstring_has_the_same_transitions() -> None:
    drawn = set()
    for line in (State.__doc__ or "").splitlines():
        words = re.findall(r"\w+|◄?─+►?", line)
        for source, arrow, target in zip(words, words[1:], words[2:], strict=False):
            if arrow.endswith("►"):
                drawn.add((State(source), State(target)))
            elif arrow.startswith("◄"):
                drawn.add((State(target), State(source)))
    assert drawn == TRANSITIONS.keys()


def test_the_figure_is_drawn_from_the_table() -> None:
    figure = FIGURE.read_text(encoding="utf-8")
    assert figure == svg(group_states()), "run `make figures`"
    for (source, target), reason in TRANSITIONS.items():
        assert f"{source.value} → {target.value}" in figure
        assert reason.replace("'", "&#x27;") in figure


def test_the_figures_of_the_consumer_protocol_are_drawn_from_its_tables() -> None:
    for name, drawn in consumer_group_figures().items():
        assert FIGURE.with_name(name).read_text(encoding="utf-8") == drawn, "run `make figures`"


def test_requests_of_members_have_an_answer_in_each_state_with_members() -> None:
    assert ERROR_CODES.keys() == set(State) - {State.EMPTY, State.DEAD}
