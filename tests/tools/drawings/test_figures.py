"""The committed figures match the code's output."""

from __future__ import annotations

from pathlib import Path

import pytest

from figures import figures

pytestmark = pytest.mark.real_time

FOLDER = Path(__file__).parents[3] / "figures"


def test_figures_are_up_to_date() -> None:
    stored = {path.name: path.read_text(encoding="utf-8") for path in FOLDER.glob("*.svg")}
    assert stored == figures(), "run `make figures`"
