"""What a secured listener does with single frames, and with bytes that arrive in odd ways."""

import socket
import ssl
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from random import Random

import pytest

import minikafka as mk
from minikafka.engine.broker.settings.listeners import Endpoint
from minikafka.engine.runtime import logins
from minikafka.node import MS, Channel, Request
from minikafka.wire.connection import ClientConnection, encode_request
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic
from minikafka.wire.messages.sasl_authenticate import SaslAuthenticateRequest
from minikafka.wire.messages.sasl_handshake import SaslHandshakeRequest
from tests.engine.security.conftest import USERS, addresses, client_configs, listener_configs

ALICE = f"\0alice\0{USERS['alice']}".encode()


class Line:
    def __init__(self, address, pem=None):
        self.sock = socket.create_connection(Endpoint.parse(address), 30)
        if pem is not None:
            context = ssl.create_default_context(cafile=pem.ca)
            context.load_cert_chain(pem.alice)
            self.sock = context.wrap_socket(self.sock, server_hostname="127.0.0.1")
        self.connection = ClientConnection(Channel("test", address))

    def frame(self, body, version):
        request = Request(self.connection.channel, body, version, 1, "test")
        return b"".join(self.connection.send(request))

    def response(self):
        """None if the broker closes the connection instead."""
        while (response := self.connection.next_response()) is None:
            try:
                data = self.sock.recv(1 << 16)
            except ConnectionError:
                return None
            if not data:
                return None
            self.connection.feed(data)
        return response.body

    def ask(self, body, version):
        self.sock.sendall(self.frame(body, version))
        return self.response()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.sock.close()


@pytest.fixture(params=["minikafka", pytest.param("apache", marks=pytest.mark.release)])
def listeners(request):
    if request.param == "apache":
        return request.getfixturevalue("apache")
    return addresses(request.getfixturevalue("secured"))


def test_after_version_0_of_the_handshake_tokens_have_no_header(listeners):
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        assert line.ask(SaslHandshakeRequest("PLAIN"), 0).error_code == 0
        line.sock.sendall(struct.pack(">i", len(ALICE)) + ALICE)
        assert line.sock.recv(4) == bytes(4)
        assert line.ask(MetadataRequest([]), 1).brokers
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        line.ask(SaslHandshakeRequest("PLAIN"), 0)
        line.sock.sendall(struct.pack(">i", 4) + b"\0a\0b")
        assert line.response() is None


@pytest.mark.parametrize(
    "token",
    [b"", b"\0alice\0", b"\0nobody\0", b"bob" + ALICE, ALICE + b"\0", b"\0alice\0\xff", ALICE[:-1]],
)
def test_a_bad_token_gets_an_error_and_no_second_attempt(listeners, token):
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        line.ask(SaslHandshakeRequest("PLAIN"), 1)
        assert line.ask(SaslAuthenticateRequest(token), 2).error_code == 58
        assert line.ask(SaslAuthenticateRequest(ALICE), 2) is None


def test_requests_out_of_order(listeners):
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        assert line.ask(SaslAuthenticateRequest(ALICE), 2) is None
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        refusal = line.ask(SaslHandshakeRequest("GSSAPI"), 1)
        assert (refusal.error_code, len(refusal.mechanisms)) == (33, 3)
        assert line.response() is None
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        line.ask(SaslHandshakeRequest("PLAIN"), 1)
        line.ask(SaslAuthenticateRequest(ALICE), 2)
        assert line.ask(SaslAuthenticateRequest(ALICE), 2).error_code == 34
    with Line(listeners["PLAINTEXT"]) as line:
        assert line.ask(SaslHandshakeRequest("PLAIN"), 1).error_code == 34


def test_requests_behind_a_failed_login_are_not_handled(secured):
    with Line(addresses(secured)["SASL_PLAINTEXT"]) as line:
        bodies = SaslHandshakeRequest("PLAIN"), SaslAuthenticateRequest(b"\0alice\0wrong")
        creation = MetadataRequest([MetadataRequestTopic(name="smuggled")])
        line.sock.sendall(b"".join(line.frame(body, 1) for body in (*bodies, *[creation] * 5)))
        while line.response() is not None:
            pass
    with secured.entered():
        assert "smuggled" not in secured.node.image.topics


def test_a_large_frame_is_refused_before_the_login(listeners):
    with Line(listeners["SASL_PLAINTEXT"]) as line:
        line.sock.sendall(struct.pack(">i", 524_289))
        assert line.response() is None


@pytest.mark.slow
def test_a_login_has_a_time_limit(pem, monkeypatch):
    monkeypatch.setattr(logins, "LOGIN_US", 1_500 * MS)
    with mk.local_broker(**listener_configs(pem)) as broker:
        at = addresses(broker)
        with (
            Line(at["SSL"], pem) as encrypted,
            Line(at["SASL_PLAINTEXT"]) as known,
            Line(at["SSL"]) as silent,
            Line(at["SASL_SSL"], pem) as chatty,
        ):
            known.ask(SaslHandshakeRequest("PLAIN"), 1)
            known.ask(SaslAuthenticateRequest(ALICE), 2)
            began = time.monotonic()
            # Python 3.15 can report one TLS socket's broken pipe again for the thread's next one.
            with ThreadPoolExecutor(1) as thread:
                while thread.submit(chatty.ask, ApiVersionsRequest(), 0).result() is not None:
                    assert time.monotonic() < began + 20
                    time.sleep(0.05)
            assert silent.response() is None
            assert known.ask(MetadataRequest([]), 1) and encrypted.ask(MetadataRequest([]), 1)


def test_many_pipelined_requests_wait_for_a_slow_reader(secured, pem):
    with Line(addresses(secured)["SSL"], pem) as line:
        count = 1_500  # their requests fit into the socket's buffers, so sending cannot block
        line.sock.sendall(b"".join(line.frame(ApiVersionsRequest(), 0) for _ in range(count)))
        assert all(line.response().api_keys for _ in range(count))


def test_a_handshake_may_arrive_a_few_bytes_at_a_time(secured, pem):
    context = ssl.create_default_context(cafile=pem.ca)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(Endpoint.parse(addresses(secured)["SASL_SSL"]), 30) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def until_done(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    while data := outgoing.read(7):
                        sock.sendall(data)
                        time.sleep(0.0005)
                    incoming.write(sock.recv(1 << 16))

        until_done(tls.do_handshake)
        request = Request(Channel("", ""), ApiVersionsRequest(), 0, 77, None)
        tls.write(b"".join(encode_request(request)))
        assert until_done(lambda: tls.read(8))[4:] == struct.pack(">i", 77)


@pytest.mark.slow
def test_large_requests_share_a_small_memory_budget(pem):
    configs = listener_configs(pem) | {"queued.max.request.bytes": 300_000}
    values = [Random(size).randbytes(size) for size in (70_000, 90_000, 250_000, 10, 900_000) * 4]
    with mk.local_broker(**configs) as broker:
        address, security = addresses(broker)["SSL"], client_configs(pem, "SSL")

        def write(topic):
            with mk.Producer(address, linger_ms=0, **security) as producer:
                for value in values:
                    producer.send(topic, value)

        threads = [threading.Thread(target=write, args=(f"t{n}",)) for n in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        large = {"max_partition_fetch_bytes": 50 << 20, "auto_offset_reset": "earliest"}
        with mk.Consumer(address, **large, **security) as consumer:
            consumer.assign([(f"t{n}", 0) for n in range(4)])
            found = []
            while len(found) < 4 * len(values):
                found += consumer.poll(1000)
        assert [each.value for each in sorted(found, key=lambda it: it.topic)] == values * 4
        assert broker.network._memory.budget.free_bytes == 300_000


def test_records_without_acknowledgement_arrive(secured, pem):
    address, security = addresses(secured)["SASL_SSL"], client_configs(pem, "SASL_SSL")
    with mk.Producer(address, acks=0, linger_ms=0, **security) as producer:
        for _ in range(20):
            producer.send("unacknowledged", bytes(500_000))

    def has_all():
        return secured.node.replicas.partition("unacknowledged", 0).log.log_end_offset == 20

    assert secured.wait(has_all, 30_000)


def test_a_login_needs_only_small_requests(secured):
    with Line(addresses(secured)["SASL_PLAINTEXT"]) as line:
        line.ask(SaslHandshakeRequest("SCRAM-SHA-256"), 1)
        assert line.ask(SaslAuthenticateRequest(b"n,,n=" + b"a" * logins.LOGIN_BYTES), 2) is None


def test_close_notify_ends_a_connection_after_its_responses(secured, pem):
    """asyncio, and therefore aiokafka, waits for the broker to close."""
    context = ssl.create_default_context(cafile=pem.ca)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(Endpoint.parse(addresses(secured)["SASL_SSL"]), 5) as sock:
        while not tls.version():
            with suppress(ssl.SSLWantReadError):
                tls.do_handshake()
            if not tls.version():
                sock.sendall(outgoing.read())
                incoming.write(sock.recv(1 << 16))
        request = Request(Channel("", ""), ApiVersionsRequest(), 0, 77, None)
        tls.write(b"".join(encode_request(request)))
        with suppress(ssl.SSLWantReadError):
            tls.unwrap()
        sock.sendall(outgoing.read())
        while data := sock.recv(1 << 16):
            incoming.write(data)
    assert tls.read(8)[4:] == struct.pack(">i", 77)


@pytest.mark.parametrize("alerts", ["15030300020100", "1503030002015a 15030300020100"])
def test_a_broker_that_shuts_down_in_a_handshake_has_not_refused_it(secured, pem, alerts):
    """Java sends "close notify", in TLS 1.3 after "user canceled"."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"

        def shut_down():
            with server, server.accept()[0] as sock:
                sock.recv(1 << 16)
                sock.sendall(bytes.fromhex(alerts))

        thread = threading.Thread(target=shut_down)
        thread.start()
        patience = {"default_api_timeout_ms": 300, "request_timeout_ms": 300}
        with (
            mk.Admin(address, **patience, **client_configs(pem, "SSL")) as admin,
            pytest.raises(mk.KafkaError, match="REQUEST_TIMED_OUT"),
        ):
            admin.list_topics()
        thread.join()
