"""Exercises for chapter 14, Streams. They run the reader's topology in the test driver."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from minikafka.lab.course.exercises.verdict import Judge, Verdict, accepted, not_yet
from minikafka.streams import KStream, KTable, StreamsBuilder, TimeWindows, TopologyTestDriver

JSON: dict[str, Any] = {"key_serde": "json", "value_serde": "json"}


def _table(driver: TopologyTestDriver) -> dict[Any, Any]:
    rows = {repr(result.key): result.value for result in driver.read("out")}
    return {key: value for key, value in rows.items() if value}


def _spending(answer: Callable[[KStream], KTable]) -> Verdict:
    """14.1: the sum of each customer's orders."""
    builder = StreamsBuilder()
    table = answer(builder.stream("orders", **JSON))
    if not isinstance(table, KTable):
        return not_yet("return a table. count, reduce and aggregate each return one.")
    table.to_stream().to("out", **JSON)
    driver = TopologyTestDriver(builder)
    for number, (customer, won) in enumerate([("kim", 5), ("lee", 7), ("kim", 30)]):
        driver.pipe("orders", {"customer": customer, "won": won}, number)
    if (found := _table(driver)) != {"'kim'": 35, "'lee'": 7}:
        rows = ", ".join(f"{key}: {value}" for key, value in found.items())
        return not_yet(f"kim has paid 5 and 30, and lee 7, but your table has {rows or 'no rows'}.")
    return accepted("group_by sends all orders of a customer to one task, which adds them up.")


def _residents(answer: Callable[[StreamsBuilder], KTable]) -> Verdict:
    """14.2: how many people live in each city, although they move."""
    builder = StreamsBuilder()
    table = answer(builder)
    if not isinstance(table, KTable):
        return not_yet("return a table.")
    table.to_stream().to("out", **JSON)
    driver = TopologyTestDriver(builder)
    for person, city in ("kim", "Seoul"), ("lee", "Seoul"), ("kim", "Busan"):
        driver.pipe("homes", city, person)
    if (found := _table(driver)) != {"'Seoul'": 1, "'Busan'": 1}:
        seoul = found.get("'Seoul'", 0)
        return not_yet(f"kim has moved to Busan, and lee has stayed, but Seoul counts {seoul}.")
    return accepted("a table knows a row's old value, so its aggregate can subtract it.")


def _grace(answer: Any) -> Verdict:
    """14.3: the smallest grace for which no record is late."""
    if type(answer) is not int or answer < 0:
        return not_yet("enter a number of milliseconds.")

    def late(grace_ms: int) -> int:
        builder = StreamsBuilder()
        builder.stream("in").group_by_key().windowed_by(TimeWindows(10_000, None, grace_ms)).count()
        driver = TopologyTestDriver(builder)
        for seconds in 3, 14, 2, 26, 19:
            driver.pipe("in", b"", b"key", timestamp_ms=seconds * 1_000)
        return driver.statistics().late

    if late(answer):
        return not_yet(
            "a record is still late. A window closes when stream time reaches the limit."
        )
    if not late(answer - 1):
        return not_yet("no record is late, but less grace would do. Only the window's end counts.")
    return accepted("at stream time 26 s, the window that ends at 20 s must still be open.")


EXERCISES: dict[str, Judge] = {"14.1": _spending, "14.2": _residents, "14.3": _grace}
