"""Starts an HTTP server of minikafka, for earlier copies of chapter 13."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from tempfile import TemporaryFile
from typing import Any


@contextmanager
def http_server(*arguments: str) -> Iterator[Callable[..., Any]]:
    """Run `minikafka ARGUMENTS` on a free port of this machine during a `with` block.

    Yields `request(method, path, body=None)`, which sends and returns JSON.
    """
    command = [sys.executable, "-m", "minikafka", *arguments, "--listen", "127.0.0.1:0"]

    def request(method: str, path: str, body: object = None) -> Any:
        with closing(HTTPConnection(address, timeout=90)) as connection:
            headers = {"Content-Type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 400:
            raise RuntimeError(f"{method} {path} gave {response.status}: {text}")
        return json.loads(text or "null")

    with (
        TemporaryFile() as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            assert process.stdout is not None
            if not (ready := re.search(rb"http://(\S+)", process.stdout.readline())):
                log.seek(0)
                raise RuntimeError(log.read().decode(errors="replace"))
            address = ready[1].decode()
            yield request
        finally:
            process.terminate()
