"""Runs the CLI inside the test process, which is faster than starting a process per call."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

import pytest

from minikafka.cli.main import main
from minikafka.engine.launch.serve import local_broker


class Done(NamedTuple):
    """The result of a command."""

    code: int
    output: str
    errors: str


Call = Callable[..., Done]


@pytest.fixture
def call(capsys: pytest.CaptureFixture[str]) -> Call:
    """`call("topics", "list")` runs `minikafka topics list`."""

    def call(*arguments: str) -> Done:
        with pytest.raises(SystemExit) as ended:
            main(list(arguments))
        output, errors = capsys.readouterr()
        assert isinstance(ended.value.code, int)
        return Done(ended.value.code, output, errors)

    return call


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    """The address of a broker shared by a module's tests. Each test uses its own topics."""
    with local_broker(num_partitions=2) as broker:
        assert broker.address is not None
        yield broker.address
