"""The committed figures: `python tools/figures.py` redraws figures/*.svg.

The README's pictures, the theatre, the log strip and the space-time diagram show simulated runs.
The charts show stored measurements (drawings/, bench/trade_chart.py). The visual language shows
every symbol once, for LANGUAGE.md. The files do not depend on the clock or on fonts, so a test can
draw them again and compare the bytes. Only preview.png, for links to the website, needs Chromium.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from drawings import language, libraries, linger, readme, speed, theatre, tuning
from drawings.moving import moving_svg
from drawings.states import state_diagram

from bench import trade_chart
from bench.charts import stored
from bench.chromium import chromium, executable, png_of_svg
from minikafka.engine.admin import NewTopic
from minikafka.engine.group import consumer, reconciliation
from minikafka.engine.group.classic_states import TRANSITIONS
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.viz.comparisons.log_strip import LogStrip
from minikafka.viz.instruments.space_time.messages import Journeys, journeys
from minikafka.viz.instruments.space_time.widget import space_time_svg
from minikafka.viz.render.javascript import still
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import MARGIN, svg
from minikafka.viz.render.theme import DARK, LIGHT

MINUTE_MS = 60_000
WIDTH = 860
FRAMES = 90


def a_day_of_orders() -> Simulator:
    """A topic with two partitions, two readers, and an hour of retention."""
    sim = Simulator(seed=7)
    sim.broker()
    configs = {
        "segment.ms": str(30 * MINUTE_MS),
        "retention.ms": str(60 * MINUTE_MS),
        "index.interval.bytes": "80",
    }
    sim.admin().create_topics([NewTopic("orders", partitions=2, configs=configs)])
    producer = sim.producer(client_id="till")
    readers = [
        sim.consumer(client_id=n, auto_offset_reset="earliest") for n in ("billing", "audit")
    ]
    for reader in readers:
        reader.assign([("orders", 0), ("orders", 1)])
    customers = (b"bob", b"carol", b"alice", b"frank", b"bob")
    for quarter in range(9):
        for guest in range(2 + quarter % 3):
            drink = (b"tea", b"coffee", b"water", b"milk")[(quarter + guest) % 4]
            producer.send("orders", drink, key=customers[(quarter + guest) % 5])
        producer.flush()
        readers[0].poll(timeout_ms=1_000)
        if quarter == 5:
            readers[1].poll(timeout_ms=1_000)
        sim.run(15 * MINUTE_MS)
    return sim


def a_lost_acknowledgement() -> Journeys:
    """A produce response is lost. The producer retries, and the broker writes no duplicate."""
    sim = Simulator(seed=7)
    sim.broker()
    sim.admin().create_topics([NewTopic("orders")])
    till = sim.producer(client_id="till", linger_ms=2, reconnect_backoff_ms=4, retry_backoff_ms=4)
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
    billing.assign([("orders", 0)])
    till.send("orders", b"tea").result()
    billing.poll(timeout_ms=1_000)
    billing.poll(timeout_ms=1)
    slow = Link(latency_us=3_000)  # so that messages visibly travel
    for client in ("till", "billing"):
        sim.network.set_link(client, "broker-1", slow)
        sim.network.set_link("broker-1", client, slow)
    began = sim.now
    for order in (b"tea", b"water", b"scone"):
        till.send("orders", order, key=b"bob")
    sim.network.set_link("broker-1", "till", Link(latency_us=3_000, loss=1.0))
    sim.call_later(9, lambda: sim.network.set_link("broker-1", "till", slow))
    sim.run(16)
    billing.poll(timeout_ms=5)
    sim.run(24)
    assert sim.trace is not None
    return journeys(sim.trace, since_us=began, until_us=sim.now)


def as_it_happens(story: Journeys) -> list[Picture]:
    """FRAMES evenly spaced moments of the lost acknowledgement, each with a caption."""
    story_json, pictures = story.to_json(), []
    for frame in range(FRAMES + 1):
        time = round(story.end * frame / FRAMES)
        picture = still("space_time", story=story_json, time=time, width=WIDTH - 2 * MARGIN)
        words = [words for since, words in sentences(story) if since <= time][-1]
        picture.text(0, picture.height + 26, words, "ink", 14, bold=1)
        picture.height += 30
        pictures.append(picture)
    return pictures


def sentences(story: Journeys) -> list[tuple[int, str]]:
    """The captions for the lost acknowledgement, each with the time at which it appears."""
    messages = (message for message in story.messages if message.api not in story.chatter)
    produce, ack, answer, fetch, again, known = messages
    halfway = ack.sent + (answer.arrived - answer.sent) * 62 // 100  # where its line ends
    return [
        (0, "A producer fills a batch. A consumer’s Fetch waits at the broker for new records."),
        (produce.sent, "Three records leave in one Produce request."),
        (
            produce.arrived,
            "They are written and committed, and the waiting Fetch gets them at once.",
        ),
        (halfway, "The producer’s acknowledgement is lost. It cannot tell if the write worked."),
        (fetch.sent, "The consumer fetches from offset 4. The producer is still waiting."),
        (again.sent, "The producer sends the same batch again."),
        (again.arrived, "The broker recognises the sequence number and skips the duplicate."),
        (known.arrived, "The retry is acknowledged with the original offset, 1."),
    ]


def group_states() -> Picture:
    """The group states in the classic protocol."""
    label = "The states of a consumer group and the transitions between them"
    return state_diagram(TRANSITIONS, WIDTH - 2 * MARGIN, label)


def consumer_group_figures() -> dict[str, str]:
    """The states of a group and of a member in the consumer protocol, by file name."""
    width, label = WIDTH - 2 * MARGIN, "The states of a {} in the consumer protocol"
    pictures = {
        "group": state_diagram(consumer.TRANSITIONS, width, label.format("group")),
        "member": state_diagram(reconciliation.TRANSITIONS, width, label.format("member")),
    }
    return {
        f"consumer-{name}-states{suffix}.svg": svg(picture, tokens)
        for name, picture in pictures.items()
        for suffix, tokens in (("", LIGHT), ("-dark", DARK))
    }


def readme_figures() -> dict[str, str]:
    """The film of a failover, its still for reduced motion, the real client and the cluster."""
    losing = readme.failover("1", "With acks=1, kill the leader.")
    surviving = readme.failover('"all"', 'Run it again with acks="all".')
    retried = readme.real_client(WIDTH - 2 * MARGIN)
    cluster = readme.cluster(WIDTH - 2 * MARGIN)
    found = {"failover-still.svg": svg(losing[-1], LIGHT)}
    for suffix, tokens in ("", LIGHT), ("-dark", DARK):
        found[f"failover{suffix}.svg"] = moving_svg(losing + surviving, hold_ms=500, tokens=tokens)
        found[f"real-client{suffix}.svg"] = svg(retried, tokens)
        found[f"cluster{suffix}.svg"] = svg(cluster, tokens)
    return found


def figures() -> dict[str, str]:
    """All figures, by file name."""
    lost = a_lost_acknowledgement()
    last = len(lost.messages) - 1
    logs = LogStrip(a_day_of_orders())
    strip = still(logs.files, width=WIDTH - 2 * MARGIN, **logs._shown)
    pictures = as_it_happens(lost)
    symbols = language.picture(WIDTH - 2 * MARGIN)
    faster = speed.chart(stored(speed.NAME), WIDTH - 2 * MARGIN)
    clients = libraries.chart(stored(libraries.NAME), WIDTH - 2 * MARGIN)
    tuned = tuning.chart(stored(tuning.NAME), WIDTH - 2 * MARGIN)
    traded = trade_chart.chart(stored(trade_chart.NAME), WIDTH - 2 * MARGIN)
    swept = linger.chart(WIDTH - 2 * MARGIN)
    states = group_states()
    failover = theatre.failover(WIDTH - 2 * MARGIN)
    return {
        "clients.svg": svg(clients, LIGHT),
        "clients-dark.svg": svg(clients, DARK),
        **consumer_group_figures(),
        **readme_figures(),
        "group-states.svg": svg(states, LIGHT),
        "group-states-dark.svg": svg(states, DARK),
        "linger.svg": svg(swept, LIGHT),
        "linger-dark.svg": svg(swept, DARK),
        "lost-acknowledgement.svg": moving_svg(pictures, tokens=LIGHT),
        "lost-acknowledgement-dark.svg": moving_svg(pictures, tokens=DARK),
        "log-strip.svg": svg(strip, LIGHT),
        "log-strip-dark.svg": svg(strip, DARK),
        "space-time.svg": space_time_svg(lost, width=WIDTH, selected=last, tokens=LIGHT),
        "speed.svg": svg(faster, LIGHT),
        "speed-dark.svg": svg(faster, DARK),
        "theatre.svg": moving_svg(failover, tokens=LIGHT),
        "theatre-dark.svg": moving_svg(failover, tokens=DARK),
        "theatre-still.svg": svg(failover[-1], LIGHT),
        "trade.svg": svg(traded, LIGHT),
        "trade-dark.svg": svg(traded, DARK),
        "tuning.svg": svg(tuned, LIGHT),
        "tuning-dark.svg": svg(tuned, DARK),
        "visual-language.svg": svg(symbols, LIGHT),
        "visual-language-dark.svg": svg(symbols, DARK),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--into", type=Path, default=Path("figures"), help="folder to write to")
    folder = parser.parse_args().into
    folder.mkdir(exist_ok=True)
    for name, drawn in figures().items():
        (folder / name).write_text(drawn, encoding="utf-8")
        print(folder / name)
    if executable():  # a shared link cannot show SVG
        with chromium() as browser:
            (folder / "preview.png").write_bytes(png_of_svg(browser, svg(readme.preview(), LIGHT)))


if __name__ == "__main__":
    main()
