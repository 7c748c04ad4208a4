"""Files as editors and shells save them."""

import pytest

from minikafka.support.text import read_text

TEXT = "eins\r\nGrüße\r\n"


@pytest.mark.parametrize(
    "data",
    [TEXT.encode(), *(f"\ufeff{TEXT}".encode(it) for it in ("utf-8", "utf-16-le", "utf-16-be"))],
)
def test_a_byte_order_mark_chooses_the_encoding(data, tmp_path):
    (path := tmp_path / "file").write_bytes(data)
    assert read_text(path) == TEXT


@pytest.mark.parametrize(
    ("data", "cause"),
    [
        (TEXT.encode("cp1252"), "line 2 is not valid UTF-8"),
        ("a\n서울".encode("cp949"), "line 2 is not valid UTF-8"),
        (TEXT.encode("utf-16")[:-1], "line 2 is not valid UTF-16"),
        ("tea".encode("utf-16-le"), "UTF-16 without a byte-order mark"),
        ("tea".encode("utf-32"), "NUL characters"),
    ],
)
def test_any_other_file_gets_an_error_with_its_name(data, cause, tmp_path):
    (path := tmp_path / "notes.txt").write_bytes(data)
    with pytest.raises(ValueError, match=f"notes.txt: .*{cause}"):
        read_text(path)
