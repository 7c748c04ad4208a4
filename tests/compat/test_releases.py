"""Each released version has its stored data, so that the other tests of this folder protect it.

The file `data-VERSION.tar.xz` is made by the code of that release, and never changes.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import minikafka as mk

HERE = Path(__file__).parent
STEPS = 'Follow "Make a release" in CONTRIBUTING.md.'


def released() -> list[str]:
    """The changelog's versions, the oldest first, without the one that is being prepared."""
    changelog = (HERE.parents[1] / "CHANGELOG.md").read_text(encoding="utf-8")
    versions = re.findall(r"^## (\d+\.\d+\.\d+)\b", changelog, re.MULTILINE)
    return [version for version in reversed(versions) if version != mk.__version__]


@pytest.mark.parametrize("version", released())
def test_a_released_version_has_its_stored_data(version: str) -> None:
    path = HERE / f"data-{version}.tar.xz"
    is_recorded = path.exists() and path.stat().st_size > 0
    assert is_recorded, f"tests/compat/{path.name} is missing or empty. {STEPS}"
