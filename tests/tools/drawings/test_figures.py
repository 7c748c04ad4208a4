"""The committed figures match the code's output."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from figures import figures

pytestmark = pytest.mark.real_time

FOLDER = Path(__file__).parents[3] / "figures"


def in_whole_seconds(svg):
    """A real client's wait is measured in real time, so its tenths of a second vary."""
    return re.sub(r"waited ([\d.]+) s", lambda found: f"waited {float(found[1]):.0f} s", svg)


def test_figures_are_up_to_date() -> None:
    stored = {path.name: path.read_text(encoding="utf-8") for path in FOLDER.glob("*.svg")}
    drawn = figures()
    for name in "real-client.svg", "real-client-dark.svg":
        stored[name], drawn[name] = in_whole_seconds(stored[name]), in_whole_seconds(drawn[name])
    assert stored == drawn, "run `make figures`"
