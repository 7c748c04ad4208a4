"""The widget for event time."""

from random import Random

import pytest

from minikafka.streams import StreamsBuilder, TimeWindows, TopologyTestDriver
from minikafka.viz import EventTime
from tests.viz.opened import Opened


@pytest.mark.parametrize("seed", range(30))
def test_it_counts_as_streams_does(seed):
    random = Random(seed)
    records = [(random.randrange(30), random.randrange(30)) for _ in range(12)]
    windows = TimeWindows(10, grace_ms=random.choice([0, 1, 5, 10]))
    builder = StreamsBuilder()
    counts = builder.stream("in").group_by_key().windowed_by(windows).count().to_stream()
    counts.map(lambda window, count: (window.start_ms, count)).to(
        "out", key_serde="json", value_serde="json"
    )
    driver, late = TopologyTestDriver(builder), []
    for index, (event_ms, _) in sorted(enumerate(records), key=lambda each: each[1][1]):
        driver.pipe("in", b"", b"k", timestamp_ms=event_ms)
        late += [chr(97 + index)] * (driver.statistics().late - len(late))
    final = {result.key: result.value for result in driver.read("out")}
    _, *lines, last = EventTime(records, windows).text().splitlines()
    assert last == f"late: {', '.join(late) or 'none'}"
    assert [int(line.split()[-2][:-1]) for line in lines] == [
        final.get(10 * n, 0) for n in range(len(lines))
    ]


def test_a_record_is_moved_until_it_is_too_late_and_grace_saves_it(browser, tmp_path):
    widget = EventTime([(8_000, 9_000), (12_000, 13_000)], TimeWindows(10_000))
    opened = Opened.of(browser, widget, tmp_path)
    now, mouse = opened.page.locator(".mk-now"), opened.page.mouse
    for _ in range(4):
        opened.widget.press("ArrowRight")
    assert "arrived at 13 s. It counts" in now.inner_text()
    box = opened.page.get_by_text("a", exact=True).bounding_box()
    mouse.move(box["x"] + 3, box["y"] + 8)
    mouse.down()
    mouse.move(box["x"] + 150, box["y"] + 8)
    mouse.up()
    assert "It is too late: b has closed its window" in now.inner_text()
    opened.page.get_by_role("slider").fill("3000")
    assert "It counts" in now.inner_text()
    opened.close()


def test_input_that_it_cannot_draw_is_refused():
    with pytest.raises(TypeError, match="tumbling"):
        EventTime([(0, 0)], TimeWindows(10, 5))
    with pytest.raises(ValueError, match="a time must be between 0 and 79"):
        EventTime([(0, 1_700_000_000_000)], TimeWindows(10))
