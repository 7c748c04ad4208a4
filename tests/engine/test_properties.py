"""`.properties` files as java.util.Properties reads them, with Java itself as the reference."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path
from random import Random

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from minikafka.engine.config import ConfigError
from minikafka.engine.properties import properties_text, read_properties

READ = [
    ("a=1\nb: 2\nc 3\nd\t=\t4\ne", {"a": "1", "b": "2", "c": "3", "d": "4", "e": ""}),
    ("a==1\nb=:2\nc = = 3\nd := 4", {"a": "=1", "b": ":2", "c": "= 3", "d": "= 4"}),
    ("  # a=1\n\t! b=2\n\n \f\nc=#3", {"c": "#3"}),
    ("# kept in D:\\kafka\\\nnum.partitions=3", {"num.partitions": "3"}),
    ("a=1,\\\n   2,\\\r\n\t3\nb=4", {"a": "1,2,3", "b": "4"}),
    ("a=1\\\n# no comment\nb=2", {"a": "1# no comment", "b": "2"}),
    ("a=1\\\\\nb=2\\\\\\\n3", {"a": "1\\", "b": "2\\3"}),
    ("a=1\\\n\nb=2\\", {"a": "1", "b": "2"}),
    ("\\\n# a comment, as nothing has begun\na=1", {"a": "1"}),
    ("a=1\rb=2\r\nc=3", {"a": "1", "b": "2", "c": "3"}),
    ("a=1\fb=2\nc=\x0b\x85\u2028", {"a": "1\fb=2", "c": "\x0b\x85\u2028"}),
    ("listeners=PLAINTEXT\\://a\\:9092", {"listeners": "PLAINTEXT://a:9092"}),
    ("a\\ b\\=c\\:d=1", {"a b=c:d": "1"}),
    ("a=\\t\\n\\r\\f\\q\\u00FC\\ud83d\\ude00", {"a": "\t\n\r\fqü😀"}),
    ("a=1  \nb= 2\t", {"a": "1  ", "b": "2\t"}),
    ("a=1\na=2", {"a": "2"}),
    ("", {}),
]


@pytest.mark.parametrize(("text", "settings"), READ, ids=range(len(READ)))
def test_a_file_says_what_it_says_to_java(text: str, settings: dict[str, str]) -> None:
    assert read_properties(text) == settings


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-8", "cp1252", "latin-1"])
def test_an_editor_may_save_comments_in_any_encoding(encoding: str) -> None:
    text = "# Broker für das Büro\r\nnum.partitions=3\r\n"
    assert read_properties(text.encode(encoding)) == {"num.partitions": "3"}


@pytest.mark.parametrize(
    "data",
    [
        "a=größer".encode(),
        b"\xef\xbb\xbf" + "a=größer".encode(),
        b"\xff\xfe" + "a=größer".encode("utf-16-le"),
        b"\xfe\xff" + "a=größer".encode("utf-16-be"),
        b"a=gr\\u00f6\\u00dfer",
    ],
)
def test_a_value_may_have_any_character(data: bytes) -> None:
    assert read_properties(data) == {"a": "größer"}


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ("a=1\nb=Büro".encode("cp1252"), r"line 2 is not UTF-8: .*as \\uXXXX$"),
        ("a=1\nb=서울".encode("cp949"), r"line 2 is not UTF-8: .*as \\uXXXX$"),
        ("a=1\nb=2".encode("utf-16-le"), "UTF-16 without a byte-order mark"),
        (b"\xef\xbb\xbfa=1\nb=\xfc", "line 2 is not UTF-8"),
        ("a=1\nb=2".encode("utf-16")[:-1], "line 2 is not valid UTF-16"),
        (b"a=1\n =2", "line 2 has no key$"),
        (b"a=\\\n\\u12x4", r"line 1: \\u must be followed by four hexadecimal digits"),
        (b"a=\\ud83d", "line 1: .* unpaired surrogate"),
    ],
)
def test_what_cannot_be_known_is_refused_with_its_line(data: bytes, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        read_properties(data)


# Reads every file of a directory as Kafka does, from a stream of bytes.
JAVA = r"""
import java.io.*; import java.nio.charset.*; import java.nio.file.*; import java.util.*;

class ReadProperties {
    public static void main(String[] directory) throws IOException {
        PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        for (int number = 0; ; number++) {
            Path file = Path.of(directory[0], number + ".properties");
            if (!Files.exists(file)) break;
            Properties found = new Properties();
            try (InputStream in = Files.newInputStream(file)) {
                found.load(in);
                StringJoiner row = new StringJoiner(",", "{", "}");
                found.forEach((key, value) -> row.add(quoted(key) + ":" + quoted(value)));
                out.println(row);
            } catch (IllegalArgumentException malformed) {
                out.println("null");
            }
        }
        out.flush();
    }

    static String quoted(Object text) {
        StringBuilder codes = new StringBuilder();
        text.toString().chars().forEach(c -> codes.append(String.format("\\u%04x", c)));
        return "\"" + codes + "\"";
    }
}
"""
PIECES = [
    *"ab=: \t\f\n\r\\#!u",
    "\r\n",
    "\\\n",
    "\\\\",
    "\\u0041",
    "\\u00fC",
    "\x0b",
]


@pytest.mark.release
@pytest.mark.real_time
@pytest.mark.timeout(120)
def test_java_reads_the_same_from_thousands_of_files(tmp_path: Path) -> None:
    if shutil.which("java") is None:
        pytest.skip("needs Java, to compare with")
    random = Random(7)
    files = ["".join(random.choices(PIECES, k=random.randrange(30))) for _ in range(5000)]
    for number, text in enumerate(files):
        (tmp_path / f"{number}.properties").write_bytes(text.encode("latin-1"))
    program = tmp_path / "ReadProperties.java"
    program.write_text(JAVA)
    done = subprocess.run(["java", program, tmp_path], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    answers = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(answers) == len(files)
    read = 0
    for text, answer in zip(files, answers, strict=True):
        if answer is None:
            with pytest.raises(ConfigError):
                read_properties(text.encode("latin-1"))
        elif "" not in answer:  # a setting without a key is refused, or nothing at all
            assert read_properties(text.encode("latin-1")) == answer, repr(text)
            read += 1
    assert read > 1000


@pytest.mark.slow
@given(st.dictionaries(st.text(min_size=1), st.text()))
@example({"log.dirs": "C:\\Users\\민수 🍵\\tom", "#a b=c": " d\\"})
def test_what_we_write_is_ascii_and_is_read_back(settings: dict[str, str]) -> None:
    assert read_properties(properties_text(settings).encode("ascii")) == settings
