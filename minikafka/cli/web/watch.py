"""The server of `minikafka watch`.

GET /                              the page
GET /view?at_ms=…&text=…&rows=…    what it shows, as JSON; without `at_ms`, the present
"""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from minikafka.cli.web.server import HttpError, respond
from minikafka.engine.watch.watcher import ROWS, Watcher


def routes(watcher: Watcher, page: str) -> list[Route]:
    """The handlers block, so Starlette runs them in threads."""

    def view(request: Request) -> Response:
        query = request.query_params
        try:
            at_ms = int(query["at_ms"]) if query.get("at_ms") else None
            rows = int(query.get("rows", ROWS))
        except ValueError:
            raise HttpError(400, "at_ms and rows must be whole numbers") from None
        shown = watcher.view(at_ms, query.get("text", ""), rows)
        return respond(shown, headers={"Cache-Control": "no-store"})

    return [Route("/", lambda request: HTMLResponse(page)), Route("/view", view)]
