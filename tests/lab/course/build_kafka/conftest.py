import pytest

from minikafka.lab.course.build_kafka.lessons import _passes_today


@pytest.fixture(autouse=True)
def progress_file(tmp_path, monkeypatch):
    monkeypatch.setenv("MINIKAFKA_PROGRESS", str(tmp_path / "progress.json"))
    _passes_today.cache_clear()  # it remembers the functions of other progress files
    return tmp_path / "progress.json"
