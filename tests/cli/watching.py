"""What the tests of `minikafka watch` share with their long versions in tests/release."""

import re
import subprocess
import sys
from contextlib import contextmanager
from urllib.request import urlopen

import minikafka as mk
from tests.waiting import wait_until

MARKUP = '<img src=x onerror="document.title=1">'


@contextmanager
def watching(address):
    """Run `minikafka watch`, and yield the URL of its page."""
    command = [sys.executable, "-m", "minikafka", "watch", "-b", address, "--listen=127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process.stdout.readline().split()[-1]
        finally:
            process.terminate()


def scrape(url):
    """The metrics without labels."""
    with urlopen(url, timeout=30) as response:
        found = re.findall(r"^(\w+) (\S+)$", response.read().decode(), re.MULTILINE)
    return {name: float(value) for name, value in found}


def shows(page, *texts):
    """Wait until the picture's description has all these texts, and return it."""
    picture = page.locator(".mk-picture svg")
    return wait_until(
        lambda: picture.get_attribute("aria-label") or "",
        lambda said: all(text in said for text in texts),
    )


def kill_the_controller_under_a_page(cluster, page, look=lambda moment: None):
    """The page talks only to the active controller, which leads partitions and is then killed."""
    with mk.Admin(cluster.address) as admin, mk.Producer(cluster.address) as producer:
        admin.create_topics([mk.NewTopic("orders", 3, 3), mk.NewTopic("notes", 3, 1)])
        for number in range(30):
            producer.send("orders", b"tea", partition=number % 3)
        producer.flush()
        for group in (MARKUP, "billing"):
            admin.alter_consumer_group_offsets(group, {("orders", n): 4 for n in range(3)})
        active = admin.describe_quorum().leader
    member = mk.Consumer(
        cluster.address, group_id="billing", client_id="till", enable_auto_commit=False
    )
    with watching(cluster.nodes[active].address) as url:
        with member:
            member.subscribe(["orders"])
            wait_until(lambda: member.poll(timeout_ms=100))
            page.goto(url)
            healthy = "UnderReplicatedPartitions 0", f"active controller: {active}", "HW 10"
            shows(page, *healthy, "lag 18; till has orders-0 orders-1 orders-2", MARKUP)
            assert not page.locator("img").count()
            look("healthy")
        page.keyboard.press("Tab")
        page.keyboard.press(" ")  # pause, to come back here
        paused = page.get_by_label("Time").input_value()
        page.keyboard.press("End")

        cluster.nodes[active].kill()
        wait_until(lambda: shows(page), lambda said: f"broker {active}: leads" not in said)
        look("killed")
        failed = f"broker {active}: fenced", "OfflinePartitionsCount 1", "ActiveControllerCount 1"
        shows(page, *failed, "UnderReplicatedPartitions 6", "ConsumerLag 36")
        assert f"active controller: {active}" not in shows(page)
        look("failed")

        page.get_by_label("Filter by topic or group").fill("NOTES")
        said = wait_until(lambda: shows(page), lambda said: "orders" not in said)
        assert said.splitlines()[5].endswith("HW unknown, offline")
        page.get_by_label("Filter by topic or group").fill("")
        page.get_by_label("Time").evaluate(
            "(slider, at) => { slider.value = at; slider.dispatchEvent(new Event('input')) }",
            paused,
        )
        shows(page, *healthy)
    page.get_by_text("does not answer, so this picture is out of date").wait_for()
    look("stopped")
