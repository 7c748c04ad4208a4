"""Other people write the records, so `consume` must not let them steer a terminal."""

import os
import subprocess
import sys

import pytest

import minikafka as mk

VALUE = "\x1b[2J\x9b차\t\x07".encode() + b"\xff"


@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
def test_a_terminal_gets_escapes_and_a_pipe_gets_the_bytes():
    with mk.local_broker() as broker:
        with mk.Producer(broker.address) as producer:
            producer.send("t", VALUE)
        command = [sys.executable, "-m", "minikafka", "consume", "t", "-b", broker.address]
        command += ["--from", "beginning", "--count", "1"]
        assert subprocess.check_output(command) == VALUE + b"\n"
        screen, terminal = os.openpty()
        with open(screen, "rb", buffering=0) as shown, open(terminal, "wb") as output:
            subprocess.run(command, stdout=output, check=True)
            assert shown.read(1000).decode().strip() == "\\u001b[2J\\u009b차\t\\u0007\\xff"
