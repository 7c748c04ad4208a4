"""`minikafka produce` with real-world input files and lines that are not valid records."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Unavailable, kafka_libraries, run_tool

from .conftest import Call

Record = tuple[bytes | None, bytes | None]


def stored(address: str, topic: str) -> list[Record]:
    """Key and value of every record of a topic, by partition and offset."""
    with mk.Admin(address) as admin, mk.Consumer(address) as consumer:
        count = len(admin.describe_topics([topic])[topic].partitions)
        consumer.assign([(topic, partition) for partition in range(count)])
        consumer.seek_to_beginning()
        left = sum(consumer.end_offsets(consumer.assignment()).values())
        records: list[mk.ConsumerRecord] = []
        while len(records) < left:
            records += consumer.poll(1_000)
    records.sort(key=lambda record: (record.partition, record.offset))
    return [(record.key, record.value) for record in records]


@pytest.fixture
def topic(address: str, request: pytest.FixtureRequest) -> str:
    """A topic of the test's own, with one partition."""
    name = f"t{abs(hash(request.node.name))}"
    with mk.Admin(address) as admin:
        admin.create_topics([mk.NewTopic(name, 1)])
    return name


AS_KAFKA = {
    "Unix": (b"one\ntwo\n", [b"one", b"two"]),
    "Windows": (b"one\r\ntwo\r\n", [b"one", b"two"]),
    "old Mac": (b"one\rtwo\r", [b"one", b"two"]),
    "no newline at the end": (b"one\ntwo", [b"one", b"two"]),
    "empty lines": (b"one\n\ntwo\n\n", [b"one", b"", b"two", b""]),
    "mixed": (b"a\r\rb\n\rc\r\n\r\nd", [b"a", b"", b"b", b"", b"c", b"", b"d"]),
    "ends that only Unicode knows": (
        "a\u2028b\x85c\x0c\n".encode(),
        ["a\u2028b\x85c\x0c".encode()],
    ),
    "nothing": (b"", []),
}
"""Files with the values that Kafka's console producer sends for them."""

BETTER = {
    "UTF-8 with a mark": (b"\xef\xbb\xbffirst\nsecond\n", [b"first", b"second"]),
    "UTF-16, little end first": ("\ufeffGrüße\r\n둘\r\n".encode("utf-16-le"), ["Grüße", "둘"]),
    "UTF-16, big end first": ("\ufeffGrüße\r\n둘".encode("utf-16-be"), ["Grüße", "둘"]),
    "only a mark": (b"\xef\xbb\xbf", []),
}
"""Files that Kafka's console producer misreads."""


@pytest.mark.parametrize("case", [*AS_KAFKA, *BETTER])
def test_a_text_is_read_however_it_was_saved(
    case: str, call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    data, values = (AS_KAFKA | BETTER)[case]
    file = tmp_path / "lines.txt"
    file.write_bytes(data)
    assert call("produce", topic, str(file), "-b", address) == (0, "", "")
    wanted = [value.encode() if isinstance(value, str) else value for value in values]
    assert stored(address, topic) == [(None, value) for value in wanted]


def test_kafkas_console_producer_reads_the_same_lines(address: str, topic: str) -> None:
    try:
        kafka_libraries()
    except Unavailable as error:
        pytest.skip(str(error))
    at = ("--bootstrap-server", address, "--topic", topic)
    for case in ("mixed", "no newline at the end", "ends that only Unicode knows"):
        data, values = AS_KAFKA[case]
        before = len(stored(address, topic))
        run_tool("org.apache.kafka.tools.ConsoleProducer", *at, stdin=data.decode())
        assert [value for _, value in stored(address, topic)[before:]] == values


def test_bytes_that_are_no_text_pass_with_a_word_about_it(
    call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    file = tmp_path / "legacy.txt"
    file.write_bytes("eins\nGrüße\nfünf\n".encode("cp1252"))
    done = call("produce", topic, str(file), "-b", address)
    assert done.code == 0
    assert f"{file}: line 2: not UTF-8 text" in done.errors and done.errors.count("\n") == 1
    assert [value for _, value in stored(address, topic)] == [b"eins", b"Gr\xfc\xdfe", b"f\xfcnf"]


def test_binary_lines_end_with_a_newline_only(
    call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    file = tmp_path / "data"
    file.write_bytes(b"\xff\xfea\rb\0\r\n\xc3\n")
    assert call("produce", topic, str(file), "--binary", "-b", address) == (0, "", "")
    assert [value for _, value in stored(address, topic)] == [b"\xff\xfea\rb\0\r", b"\xc3"]


def test_keys_end_at_the_first_separator(
    call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    file = tmp_path / "orders.tsv"
    file.write_bytes(b"17\ttea\n18\tcoffee\twith milk\r\n\tno number\n19\t\n")
    assert call("produce", topic, str(file), "--key-separator", r"\t", "-b", address).code == 0
    assert stored(address, topic) == [
        (b"17", b"tea"),
        (b"18", b"coffee\twith milk"),
        (b"", b"no number"),
        (b"19", b""),
    ]


QUOTED = {
    "every field": (b'"table 4";"two teas"\n', True),
    "a key whose quotes do not end": (b'a;b\n"table; 4;two teas\n', True),
    "a value with quotes in it": (b'a;"the ""best"" tea"\n', True),
    "a value with the separator in it": (b'a;"tea; milk"\n', True),
    "a value of two lines": (b'a;"two\nb;teas"\n', True),
    "JSON": (b'a;"two teas"\nb;{"tea": ""}\nc;""\n', False),
    "inches": (b'a;5" pipe\n', False),
}
"""Files with a key and a value in each line, and whether a spreadsheet seems to have quoted any."""


@pytest.mark.parametrize("case", QUOTED)
def test_quotes_of_a_spreadsheet_are_sent_with_a_warning(
    case: str, call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    data, warned = QUOTED[case]
    file = tmp_path / "orders.csv"
    file.write_bytes(data)
    done = call("produce", topic, str(file), "--key-separator", ";", "-b", address)
    sent = b"".join(b"%s;%s\n" % record for record in stored(address, topic))
    assert (done.code, sent) == (0, data)
    assert ("quotation marks are sent as part of" in done.errors) == warned
    assert done.errors.count("\n") == warned


@pytest.mark.parametrize(
    ("data", "keys", "warning"),
    [
        (b"sep=,\na,1\n", [b"sep=", b"a"], "line 1: this looks like a spreadsheet's"),
        (b"a,1\n,,\n", [b"a", b""], "line 2: this looks like a spreadsheet's"),
    ],
)
def test_lines_without_data_cause_one_warning(data, keys, warning, call, address, topic, tmp_path):
    file = tmp_path / "orders.csv"
    file.write_bytes(data)
    done = call("produce", topic, str(file), "--key-separator", ",", "-b", address)
    assert (done.code, [key for key, _ in stored(address, topic)]) == (0, keys)
    assert warning in done.errors and done.errors.count("\n") == 1


WRONG = {
    "no separator": (
        b"k:1\nk:2\nOrders of Monday\nk:3\n",
        3,
        'separator ":" in "Orders of Monday"',
    ),
    "too long": (b"k:1\nk:" + b"x" * 5_000 + b"\n", 2, "longer than max.request.size = 2000"),
    "too long as a record": (b"k:1\nk:" + b"x" * 1_950 + b"\n", 2, "max.request.size is 2000"),
}


@pytest.mark.parametrize("case", WRONG)
def test_a_line_that_is_no_record_ends_it_and_is_named(
    case: str, call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    data, number, reason = WRONG[case]
    file = tmp_path / "wrong.txt"
    file.write_bytes(data)
    options = ("--key-separator", ":", "--set", "max.request.size=2000", "-b", address)
    done = call("produce", topic, str(file), *options)
    assert done.code == 1
    assert done.errors.startswith(f"minikafka: {file}: line {number}: ") and reason in done.errors
    sent = 1 if case == "too long as a record" else 0  # only the producer knows a record's size
    assert done.errors.endswith(f"; records sent: {sent}\n")
    assert len(stored(address, topic)) == sent


def test_a_record_that_the_broker_refuses_is_named(
    call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    with mk.Admin(address) as admin:
        admin.alter_configs({("topic", topic): {"max.message.bytes": 200}})
    file = tmp_path / "long.txt"
    file.write_bytes(b"short\n" + b"x" * 500 + b"\n")
    done = call("produce", topic, str(file), "-b", address)
    assert done.code == 1
    assert f"{file}: line 2: MESSAGE_TOO_LARGE" in done.errors and "records sent: 1" in done.errors


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        ("\ufeffone\n".encode("utf-16-le")[:-1], "truncated"),
        ("\ufeffone\n".encode("utf-32-le"), "UTF-32 is not supported"),
    ],
)
def test_a_file_that_only_begins_like_utf_16(
    data: bytes, cause: str, call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    file = tmp_path / "cut.txt"
    file.write_bytes(data)
    done = call("produce", topic, str(file), "-b", address)
    assert done.code == 1
    assert "utf-16" in done.errors and cause in done.errors
    assert stored(address, topic) == []


def test_a_partition_that_does_not_exist(
    call: Call, address: str, topic: str, tmp_path: Path
) -> None:
    file = tmp_path / "lines.txt"
    file.write_text("one\n")
    for command in (["produce", topic, str(file)], ["consume", topic, "--until-end"]):
        done = call(*command, "--partition", "3", "-b", address)
        assert done.code == 1
        assert done.errors == f"minikafka: topic {topic} has no partition 3; its last one is 0\n"


def test_a_topic_that_the_broker_does_not_create(call: Call, tmp_path: Path) -> None:
    from minikafka.engine.launch.serve import local_broker

    file = tmp_path / "lines.txt"
    file.write_text("one\n")
    with local_broker(auto_create_topics_enable=False) as broker:
        done = call("produce", "missing", str(file), "-b", str(broker.address))
    assert done.code == 1 and "there is no topic missing" in done.errors


def test_a_large_file_takes_no_memory(tmp_path: Path) -> None:
    """Lines are read one at a time, and even a file with no newline is not loaded whole."""
    import tracemalloc

    from minikafka.cli.text_files import binary_lines, text_lines

    file = tmp_path / "large"
    file.write_bytes(b"x" * 30_000_000)
    for lines in (text_lines, binary_lines):
        with file.open("rb") as opened:
            tracemalloc.start()
            assert len(next(lines(opened, 1_000_000))) == 1_000_001
            _, peak_bytes = tracemalloc.get_traced_memory()
            tracemalloc.stop()
        assert peak_bytes < 10_000_000


KEYED = '\n"Smith, J",tea\n\n  \n"say ""a,b""",x,y\n"a\\",b",z\n"C:\\a,b\\",w\n둘,\n\nlast,1'
MEANT = [
    (b"Smith, J", b"tea"),
    (b'say "a,b"', b"x,y"),
    (b'a\\",b', b"z"),
    (b"C:\\a,b\\", b"w"),
    ("둘".encode(), b""),
    (b"last", b"1"),
]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_keyed_file_is_read_as_meant(encoding, newline, call, address, topic, tmp_path):
    file = tmp_path / "orders.csv"
    file.write_text(KEYED, encoding, newline=newline)
    assert call("produce", topic, str(file), "--key-separator", ",", "-b", address) == (0, "", "")
    assert stored(address, topic) == MEANT


def test_a_keyed_pipe_is_read_as_meant_up_to_a_wrong_line(address, topic):
    command = [sys.executable, "-m", "minikafka", "produce", topic, "--key-separator", ","]
    data = f"{KEYED}\nno key\nlater,2\n".encode()
    done = subprocess.run([*command, "-b", address], input=data, capture_output=True, timeout=120)
    assert done.returncode == 1 and b"line 11: no key separator" in done.stderr
    assert stored(address, topic) == MEANT


def test_null_is_sent_and_shown_with_a_marker(call, address, topic, tmp_path):
    file = tmp_path / "orders.txt"
    lines = "a:NULL\nb:\nNULL:c\n:NULLS\n"
    file.write_text(lines)
    at = "--key-separator", ":", "-b", address
    marker = "--null-marker", "NULL"
    assert call("produce", topic, str(file), *marker, "--header", "h=NULL", *at).code == 0
    assert stored(address, topic) == [(b"a", None), (b"b", b""), (None, b"c"), (b"", b"NULLS")]
    consume = "consume", topic, "--until-end", *at
    assert call(*consume, *marker).output == lines
    assert call(*consume).output == "a:\nb:\n:c\n:NULLS\n"
    assert '"value": null, "headers": [["h", null]]' in call(*consume, "--json").output


def test_an_empty_null_marker_makes_empty_values_tombstones(call, address, topic, tmp_path):
    file = tmp_path / "orders.txt"
    file.write_text("a:\n")
    options = "--key-separator", ":", "--null-marker", "", "-b", address
    assert call("produce", topic, str(file), *options).code == 0
    assert stored(address, topic) == [(b"a", None)]
