"""Kafka Connect's REST API. Each route calls a method of `Connectors` (connect/api.py).

Every request first reads the internal topics to their end. Any worker can therefore answer it, and
a client sees its own changes on all of them.

Differs: Connect's REST API answers invalid JSON with 400, where Kafka Connect answers 500. A
restart without `includeTasks` restarts the failed tasks, because a connector has no instance of its
own here.
Not done: /admin/loggers, and /connector-plugins for converters and transforms.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from functools import partial
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from minikafka.cli.web.server import HttpError, read_json, respond, serve
from minikafka.connect.api import Conflict, NotFound, checked
from minikafka.connect.plugins import names_of, type_of
from minikafka.connect.settings import texts
from minikafka.engine.config import ConfigKey, text_of
from minikafka.version import __version__

if TYPE_CHECKING:
    from minikafka.connect.worker import Worker
    from minikafka.engine.launch.credentials import Credentials
    from minikafka.engine.program import App

Handler = Callable[..., Awaitable[Any]]


async def worker_with_api(
    app: App,
    worker: Worker,
    listen: str,
    on_ready: Callable[[str], object],
    hosts: Collection[str] = (),
    credentials: Credentials | None = None,
) -> None:
    """Run a worker, and serve its API as soon as it is ready."""

    def on_listening(url: str) -> None:
        worker.worker_id = worker.worker_id or url.removeprefix("http://")
        on_ready(url)

    async def api(app: App) -> None:
        await serve(Api(worker).routes(), listen, on_listening, hosts, credentials)

    await worker(app, beside=api)


class Api:
    """A handler gets the request and the parts of its path. It returns JSON or a response."""

    def __init__(self, worker: Worker) -> None:
        self._plugins, self._connectors = worker.plugins, worker.connectors

    def routes(self) -> list[Route]:
        one = "/connectors/{name}"
        table: dict[str, dict[str, Handler]] = {
            "": {"GET": self.root},
            "/health": {"GET": self.health},
            "/connectors": {"GET": self.list_connectors, "POST": self.create},
            one: {"GET": self.info, "DELETE": self.delete},
            f"{one}/config": {"GET": self.config, "PUT": self.put, "PATCH": self.patch},
            f"{one}/status": {"GET": self.status},
            f"{one}/pause": {"PUT": partial(self.set_state, "PAUSED", 202)},
            f"{one}/resume": {"PUT": partial(self.set_state, "RUNNING", 202)},
            f"{one}/stop": {"PUT": partial(self.set_state, "STOPPED", 204)},
            f"{one}/restart": {"POST": self.restart},
            f"{one}/tasks": {"GET": self.tasks},
            f"{one}/tasks/{{task:int}}/status": {"GET": self.task_status},
            f"{one}/tasks/{{task:int}}/restart": {"POST": self.restart_task},
            f"{one}/topics": {"GET": self.topics},
            f"{one}/topics/reset": {"PUT": self.reset_topics},
            f"{one}/offsets": {"GET": self.offsets, "PATCH": self.alter, "DELETE": self.alter},
            "/connector-plugins": {"GET": self.plugins},
            "/connector-plugins/{name}/config": {"GET": self.definitions},
            "/connector-plugins/{name}/config/validate": {"PUT": self.validate},
        }
        return [
            Route(path + end, partial(self._handle, handlers), methods=list(handlers))
            for path, handlers in table.items()
            for end in (("", "/") if path else ("/",))  # many examples end with a slash
        ]

    async def _handle(self, handlers: dict[str, Handler], request: Request) -> Response:
        await self._connectors.store.catch_up()
        handler = handlers[request.method.replace("HEAD", "GET")]
        try:
            result = await handler(request, **request.path_params)
        except NotFound as error:
            raise HttpError(404, str(error)) from None
        except Conflict as error:
            raise HttpError(409, str(error)) from None
        except ValueError as error:
            raise HttpError(400, str(error)) from None
        return result if isinstance(result, Response) else respond(result)

    async def root(self, request: Request) -> Any:
        id = (await self._connectors.store.admin.describe_cluster()).cluster_id
        return {"version": __version__, "commit": "minikafka", "kafka_cluster_id": id}

    async def health(self, request: Request) -> Any:
        return {"status": "healthy", "message": "The worker is ready to handle requests."}

    async def list_connectors(self, request: Request) -> Any:
        connectors, asked = self._connectors, request.query_params.getlist("expand")
        views = {"status": connectors.status, "info": connectors.info}
        if not asked:
            return connectors.names()
        return {
            name: {kind: view(name) for kind, view in views.items() if kind in asked}
            for name in connectors.names()
        }

    async def create(self, request: Request) -> Any:
        body = await _object(request)
        if not body.keys() <= {"name", "config", "initial_state", "tasks", "type"}:
            raise HttpError(400, 'the body must be {"name": …, "config": {…}}')
        config = texts(body.get("config"))
        name: Any = body.get("name", config.get("name"))
        state = body.get("initial_state") or "RUNNING"
        return _created(request, await self._connectors.create(name, config, state))

    async def info(self, request: Request, name: str) -> Any:
        return self._connectors.info(name)

    async def delete(self, request: Request, name: str) -> Any:
        await self._connectors.delete(name)
        return Response(status_code=204)

    async def config(self, request: Request, name: str) -> Any:
        return self._connectors.info(name)["config"]

    async def put(self, request: Request, name: str) -> Any:
        config, is_new = checked(name, await _object(request)), name not in self._connectors.names()
        info = await self._connectors.put(name, config)
        return _created(request, info) if is_new else info

    async def patch(self, request: Request, name: str) -> Any:
        return await self._connectors.patch(name, await _object(request))

    async def status(self, request: Request, name: str) -> Any:
        return self._connectors.status(name)

    async def set_state(self, state: str, status: int, request: Request, name: str) -> Any:
        await self._connectors.set_state(name, state)
        return Response(status_code=status)

    async def restart(self, request: Request, name: str) -> Any:
        tasks, only_failed = (
            request.query_params.get(flag, "").lower() == "true"
            for flag in ("includeTasks", "onlyFailed")
        )
        status = await self._connectors.restart(name, only_failed=only_failed or not tasks)
        return respond(status, 202) if tasks or only_failed else Response(status_code=204)

    async def tasks(self, request: Request, name: str) -> Any:
        info = self._connectors.info(name)
        return [{"id": id, "config": info["config"]} for id in info["tasks"]]

    async def task_status(self, request: Request, name: str, task: int) -> Any:
        return self._connectors.task_status(name, task)

    async def restart_task(self, request: Request, name: str, task: int) -> Any:
        await self._connectors.restart(name, task)
        return Response(status_code=204)

    async def topics(self, request: Request, name: str) -> Any:
        return {name: {"topics": self._connectors.topics(name)}}

    async def reset_topics(self, request: Request, name: str) -> Any:
        await self._connectors.reset_topics(name)
        return Response(status_code=202)

    async def offsets(self, request: Request, name: str) -> Any:
        return {"offsets": await self._connectors.offsets(name)}

    async def alter(self, request: Request, name: str) -> Any:
        offsets = None
        if request.method == "PATCH" and not (offsets := (await _object(request)).get("offsets")):
            raise HttpError(400, 'the body must be {"offsets": [{"partition": …, "offset": …}]}')
        await self._connectors.alter_offsets(name, offsets)
        verb = "altered" if offsets else "reset"
        return {"message": f"The offsets for this connector have been {verb} successfully"}

    async def plugins(self, request: Request) -> Any:
        return [
            {"class": names_of(plugin)[0], "type": type_of(plugin), "version": __version__}
            for plugin in self._plugins.classes
        ]

    async def definitions(self, request: Request, name: str) -> Any:
        return [_definition(key) for key in self._plugins.find(name).Config.TABLE]

    async def validate(self, request: Request, name: str) -> Any:
        config = {"connector.class": name, **texts(await _object(request))}
        if (plugin := self._plugins.find(name)) is not self._plugins.find(
            config["connector.class"]
        ):
            raise HttpError(400, f"connector.class does not match {name} in the path")
        setup = self._connectors.setup(config)
        masked, keys = setup.passwords.masked(), setup.table.keys
        configs = [
            {
                "definition": _definition(keys[key]) if key in keys else None,
                "value": {
                    "name": key,
                    "value": masked.get(key) if key in keys else None,
                    "recommended_values": [],
                    "errors": [setup.errors[key]] if key in setup.errors else [],
                    "visible": True,
                },
            }
            for key in {**keys, **setup.errors}
        ]
        summary = {"name": names_of(plugin)[0], "error_count": len(setup.errors)}
        return {**summary, "groups": ["Common"], "configs": configs}


async def _object(request: Request) -> dict[str, Any]:
    if not isinstance(body := await read_json(request), dict):
        raise HttpError(400, "the body must be a JSON object")
    return body


def _created(request: Request, info: dict[str, Any]) -> Response:
    return respond(info, 201, {"Location": f"{request.base_url}connectors/{quote(info['name'])}"})


def _definition(key: ConfigKey) -> dict[str, Any]:
    return {
        "name": key.name,
        "type": key.type.name,
        "required": False,
        "default_value": None if key.default is None else text_of(key.default),
        "importance": key.importance.name,
        "documentation": key.meaning,
        "group": "Common",
        "display_name": key.name,
        "dependents": [],
    }
