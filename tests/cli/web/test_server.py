"""What all HTTP servers share."""

import asyncio
import socket
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
import requests
from starlette.routing import Route

from minikafka.cli.web.server import MAX_BODY_BYTES, HttpError, read_json, respond, serve
from minikafka.engine.config import ConfigError
from minikafka.engine.launch.credentials import VARIABLE, Credentials
from minikafka.engine.runtime.accepting import CannotListen

JSON = {"Content-Type": "application/json"}


async def echo(request):
    return respond(await read_json(request))


async def refuse(request):
    raise HttpError(40401, "없음")


@pytest.fixture(scope="module")
def url(in_thread):
    routes = [Route("/", echo, methods=["POST"]), Route("/refuse", refuse)]
    with in_thread(lambda on_ready: serve(routes, "127.0.0.1:0", on_ready, ["Proxy"])) as url:
        yield url


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({}, 200),
        ({"Host": "localhost:1", "Origin": "http://localhost:1"}, 200),
        ({"Host": "[::1]:1", "Sec-Fetch-Site": "same-origin"}, 200),
        ({"Host": "proxy"}, 200),
        ({"Content-Type": "application/vnd.kafka.json.v2+json; charset=utf-8"}, 200),
        ({"Host": "site.invalid:1", "Origin": "http://site.invalid:1"}, 403),
        ({"Host": "127.0.0.1.site.invalid"}, 403),
        ({"Origin": "http://127.0.0.1:1"}, 403),
        ({"Origin": "null"}, 403),
        ({"Sec-Fetch-Site": "cross-site"}, 403),
        ({"Content-Type": "text/plain; x=application/json"}, 415),
        ({"Content-Type": "application/x-www-form-urlencoded"}, 415),
        ({"Content-Type": None}, 415),
    ],
)
def test_requests_of_foreign_pages_are_refused(url, headers, status):
    assert requests.post(url, b"1", headers=JSON | headers).status_code == status


@pytest.mark.parametrize(
    "body",
    [b"{", b"\xff", b"[" * 100_000, b"[" * 200 + b"]" * 200, b"9" * 5_000, b"1e999", b"[NaN]",
     b'"\\ud800"', b'{"\\udc00":1}'],
    ids=lambda body: repr(body[:12]),
)  # fmt: skip
def test_bad_json_gets_400(url, body):
    response = requests.post(url, body, headers=JSON)
    assert response.status_code == response.json()["error_code"] == 400


def test_a_body_may_have_a_bom_but_not_pass_the_limit(url):
    assert requests.post(url, '\ufeff["둘"]\r\n'.encode(), headers=JSON).json() == ["둘"]
    assert requests.post(url, b" " * (MAX_BODY_BYTES + 1), headers=JSON).status_code == 413


def test_errors_have_one_shape(url):
    response = requests.get(f"{url}/refuse")
    assert (response.status_code, response.json()) == (
        404,
        {"error_code": 40401, "message": "없음"},
    )
    assert requests.get(f"{url}/x").json() == {"error_code": 404, "message": "Not Found: GET /x"}
    assert requests.get(url).json()["error_code"] == 405


def test_a_request_that_outlasts_the_stop_gets_503(in_thread, monkeypatch, caplog):
    monkeypatch.setattr("minikafka.cli.web.server.STOP_S", 0)
    started = Event()

    async def wait(request):
        started.set()
        await asyncio.sleep(60)

    with ThreadPoolExecutor() as pool:
        with in_thread(lambda on_ready: serve([Route("/", wait)], "127.0.0.1:0", on_ready)) as url:
            response = pool.submit(requests.get, url, timeout=60)
            assert started.wait(60)
        assert response.result().status_code == 503
    assert "Traceback" not in caplog.text


def test_a_busy_port_is_named():
    with socket.create_server(("127.0.0.1", 0)) as busy:
        address = f"127.0.0.1:{busy.getsockname()[1]}"
        with pytest.raises(CannotListen, match=address):
            asyncio.run(serve([], address, print))


def basic(text):
    return {"Authorization": "Basic " + b64encode(text.encode()).decode()}


def test_with_credentials_each_request_needs_them(in_thread):
    users = Credentials({"ann": "grün:1", "bob": "two"})
    routes = [Route("/", echo, methods=["POST"])]
    with in_thread(lambda on_ready: serve(routes, "127.0.0.1:0", on_ready, (), users)) as url:
        for right in "ann:grün:1", "bob:two":
            assert requests.post(url, json=1, headers=basic(right)).json() == 1
        wrong = [{}, basic("ann:two"), basic("bob:tw"), basic(":"), {"Authorization": "Basic é"}]
        for headers in wrong:
            response = requests.post(f"{url}/unknown", json=1, headers=headers)
            assert response.status_code == response.json()["error_code"] == 401
            assert response.headers["WWW-Authenticate"].startswith("Basic realm=")


@pytest.mark.parametrize("host", ["0.0.0.0", "[::]", "", "192.0.2.1", "127.0.0.1.site.invalid"])
def test_beyond_loopback_a_server_does_not_start_without_credentials(host, monkeypatch):
    def refuse_to_bind(*_):
        raise OSError(0, "this test binds nothing")

    monkeypatch.setattr("minikafka.cli.web.server.server_socket", refuse_to_bind)
    monkeypatch.delenv(VARIABLE, raising=False)
    with pytest.raises(ConfigError, match=f"needs a password: set .* {VARIABLE}"):
        asyncio.run(serve([], f"{host}:0", print))
    monkeypatch.setenv(VARIABLE, "ann:one")
    with pytest.raises(CannotListen, match="cannot listen"):
        asyncio.run(serve([], f"{host}:0", print))


@pytest.mark.parametrize("text", ["s3cret", ":s3cret", "s3cret:"])
def test_malformed_credentials_are_refused_and_not_shown(text, monkeypatch):
    monkeypatch.setenv(VARIABLE, text)
    with pytest.raises(ConfigError, match="must be USER:PASSWORD") as caught:
        Credentials()
    assert "s3cret" not in str(caught.value)
