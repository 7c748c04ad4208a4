"""The committed figures match the code's output."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from figures import figures

pytestmark = pytest.mark.real_time

FOLDER = Path(__file__).parents[3] / "figures"


def without_the_wait(svg: str) -> str:
    """A real client retries in real time, so its wait varies by a second or two."""
    (seconds,) = {*re.findall(r"waited ([\d.]+) s", svg)}
    assert 9 < float(seconds) < 14
    return svg.replace(f"waited {seconds} s", "waited")


def test_figures_are_up_to_date() -> None:
    stored = {path.name: path.read_text(encoding="utf-8") for path in FOLDER.glob("*.svg")}
    drawn = figures()
    for name in "real-client.svg", "real-client-dark.svg":
        stored[name], drawn[name] = without_the_wait(stored[name]), without_the_wait(drawn[name])
    assert stored == drawn, "run `make figures`"
