"""`real_process` runs a function of a cell, shows its output, and leaves no process behind."""

import signal
import time

import pytest

from minikafka.lab import real_process

pytestmark = pytest.mark.real_time


def test_the_cell_shows_the_output_and_the_error(capsys):
    with real_process(lambda order: print(order) or 1 / 0, "김밥") as child:
        assert child.wait(60) == 1
    printed = capsys.readouterr().out
    assert printed.startswith("김밥\n") and "ZeroDivisionError" in printed


def test_terminate_is_sigterm():
    with real_process(time.sleep, 600) as child:
        child.terminate()
        assert child.wait(60) == -signal.SIGTERM


def test_an_interrupted_cell_kills_its_process():
    with pytest.raises(KeyboardInterrupt), real_process(time.sleep, 600) as child:
        raise KeyboardInterrupt
    assert child.returncode == -signal.SIGKILL
