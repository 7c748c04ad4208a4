"""What all HTTP servers share: listening, JSON, errors, and a guard against foreign web pages.

    async def echo(request):
        return respond(await read_json(request))

    await serve([Route("/echo", echo, methods=["POST"])], "127.0.0.1:0", print)

Loopback alone does not protect a server, because any web page can make the user's browser send a
request to it. These requests are refused:

    the page's method                         its sign                        status
    fetch, or a form                          Origin names another site       403
    an image or a link                        Sec-Fetch-Site says so          403
    its own name resolves to this machine     Host is an unknown name         403
    a body that needs no CORS preflight       Content-Type is not JSON        415

Beyond loopback, a server starts only with credentials (launch/credentials.py).

Not done: TLS, and permissions per user, in all HTTP servers. Everybody who has a password may use
every route, and acts in Kafka as the server's own user.
"""

from __future__ import annotations

import asyncio
import json
import re
import socket
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from math import isfinite
from typing import Any

import uvicorn
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import BaseRoute
from starlette.types import Receive, Scope, Send

from minikafka.engine.launch.credentials import CHALLENGE, Credentials
from minikafka.engine.runtime.accepting import CannotListen, server_socket, written
from minikafka.wire.errors import KafkaError

MAX_BODY_BYTES = 8 << 20
MAX_DEPTH = 100
"""How deeply JSON may nest. Python's recursion limit is ten times higher."""
STOP_S = 3
"""How long running requests may continue when the server stops."""

_TOO_DEEP = f"it is nested more than {MAX_DEPTH} levels deep"
_JSON_TYPE = re.compile(r"application/([\w.-]+\+)?json")
_HOST = re.compile(r"(?:(?P<ip>[0-9.]+|\[[0-9a-f:.]+\])|(?P<name>[\w.-]+))(?::[0-9]+)?")


class HttpError(Exception):
    """Becomes {"error_code": …, "message": …}. The code's first three digits are the status."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(message)
        self.code = code


async def serve(
    routes: Sequence[BaseRoute],
    listen: str,
    on_ready: Callable[[str], object],
    hosts: Collection[str] = (),
    credentials: Credentials | None = None,
) -> None:
    """Serve until the task is cancelled. Call it when the routes are ready for requests.

    `on_ready` gets the server's URL. `hosts` are further names under which clients know the server.
    The default `credentials` are the environment's. Raises CannotListen or ConfigError.
    """
    host, _, port = listen.rpartition(":")
    host = host.strip("[]")
    credentials = credentials or Credentials()
    credentials.require_for(host)
    names = {name.lower() for name in ("localhost", socket.gethostname(), host, *hosts)}
    errors = (HttpError, HTTPException, KafkaError, ClientDisconnect, Exception)
    routed = Starlette(routes=routes, exception_handlers=dict.fromkeys(errors, _error_response))

    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        headers, refusal = Headers(scope=scope), None
        if reason := _why_foreign(headers, names):
            refusal = _failure(403, reason)
        elif not credentials.admit(headers.get("authorization", "")):
            refusal = _failure(401, "the user name or password is missing or wrong", CHALLENGE)
        try:
            await (refusal or routed)(scope, receive, send)
        except asyncio.CancelledError:  # uvicorn would log a traceback, and answer 500
            with suppress(RuntimeError):  # the response may have begun
                await _failure(503, "the server is stopping")(scope, receive, send)

    config = uvicorn.Config(
        guarded, ws="none", lifespan="off", log_config=None, timeout_graceful_shutdown=STOP_S
    )
    try:
        listener = server_socket(host, int(port))
    except (OSError, UnicodeError) as error:
        raise CannotListen(listen, error) from error
    with listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # connections inherit it
        on_ready(f"http://{written(host, listener.getsockname()[1])}")
        server = _Server(config)
        serving = asyncio.create_task(server.serve([listener]))
        try:
            await asyncio.shield(serving)
        finally:
            server.should_exit = True
            await serving


class _Server(uvicorn.Server):
    def capture_signals(self) -> AbstractContextManager[None]:  # type: ignore[override]
        """Leave signals to the caller, which has more to stop than this server."""
        return nullcontext()


def _why_foreign(headers: Headers, names: Collection[str]) -> str | None:
    host = headers.get("host", "localhost").lower()
    found = _HOST.fullmatch(host)
    if not found or not (found["ip"] or found["name"] in names):
        return f"this server is not known as {host}; add the name with --allow-host"
    is_own_origin = headers.get("origin", f"//{host}").lower().partition("//")[2] == host
    if not is_own_origin or headers.get("sec-fetch-site", "none") not in ("none", "same-origin"):
        return "requests from the web pages of other sites are refused"
    return None


def _error_response(request: Request, error: Exception) -> Response:
    match error:
        case HttpError():
            return _failure(error.code, str(error))
        case HTTPException():
            text = f"{error.detail}: {request.method} {request.url.path}"
            return _failure(error.status_code, text, error.headers)
        case KafkaError():
            return _failure(500, str(error))
    return _failure(500, "internal error; see the server's log")


def _failure(code: int, message: str, headers: Mapping[str, str] | None = None) -> Response:
    return respond({"error_code": code, "message": message}, int(str(code)[:3]), headers)


def respond(data: object, status: int = 200, headers: Mapping[str, str] | None = None) -> Response:
    """A response in JSON."""
    text = json.dumps(data, ensure_ascii=False, separators=(",", ":"))
    return Response(text.encode(errors="backslashreplace"), status, headers, "application/json")


def content_type(request: Request) -> str:
    """The request's Content-Type, without parameters such as the charset."""
    return request.headers.get("content-type", "").partition(";")[0].strip().lower()


async def read_json(request: Request, parse_float: Callable[[str], Any] = float) -> Any:
    """The request's body, or None if it is empty. Raises HttpError: 400, 413 or 415."""
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > MAX_BODY_BYTES:
            raise HttpError(413, f"the body is larger than the limit of {MAX_BODY_BYTES} bytes")
    if not body:
        return None
    if not _JSON_TYPE.fullmatch(content_type(request)):
        raise HttpError(415, "send the body with the header Content-Type: application/json")
    try:
        return parse_json(body.decode("utf-8-sig"), parse_float)
    except ValueError as error:
        raise HttpError(400, f"the body is not valid JSON: {error}") from None


def parse_json(text: str, parse_float: Callable[[str], Any] = float) -> Any:
    """Like `json.loads`, but raises ValueError for all that cannot be written as JSON again."""
    try:
        level = [result := json.loads(text, parse_float=parse_float)]
    except RecursionError:
        raise ValueError(_TOO_DEEP) from None
    for _ in range(MAX_DEPTH + 1):
        below: list[Any] = []
        for value in level:
            if isinstance(value, str):
                value.encode()  # fails for half of a surrogate pair
            elif isinstance(value, dict):
                below += [*value, *value.values()]
            elif isinstance(value, list):
                below += value
            elif isinstance(value, float) and not isfinite(value):
                raise ValueError("a number is too large, or is NaN")
        if not (level := below):
            return result
    raise ValueError(_TOO_DEEP)
