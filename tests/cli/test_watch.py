"""The page of `minikafka watch`, the widget, and the metrics of `minikafka cluster`."""

import json
import subprocess
import sys
import threading
from random import Random
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest

import minikafka as mk
from bench.cluster_servers import Cluster
from minikafka.engine import alarms
from minikafka.viz.render.javascript import still
from tests.engine.watch.test_watcher import watched
from tests.waiting import wait_until

from .watching import kill_the_controller_under_a_page, scrape, shows, watching

pytest.importorskip("starlette", reason="needs the rest extra")


@pytest.mark.release
def test_the_page_goes_on_when_its_broker_is_killed(browser, tmp_path):
    page, errors = browser.new_page(), []
    page.on("pageerror", errors.append)
    with Cluster(tmp_path, offsets_topic_num_partitions="3") as cluster:
        kill_the_controller_under_a_page(cluster, page)
    assert not errors


VISIBLE_TEXTS = """() => {
  const bar = document.querySelector(".mk-bar").getBoundingClientRect();
  const isVisible = box => box.bottom <= bar.top && box.right <= innerWidth;
  const sizeOf = text =>
    parseFloat(getComputedStyle(text).fontSize) * (text.getScreenCTM?.().a ?? 1);
  return [...document.querySelectorAll(".mk-picture text, .mk-groups :is(b, span, p)")]
    .filter(text => isVisible(text.getBoundingClientRect()))
    .map(text => [text.textContent, sizeOf(text)]);
}"""


def class_view(view, size, present, is_rebalancing=False):
    """`view` with three brokers, and a class of `size` of whom `present` have joined."""
    partitions = [["class", index, 12] for index in range(size)]
    assigned = [] if is_rebalancing else partitions
    group = {
        "name": "class",
        "state": "PreparingRebalance" if is_rebalancing else "Stable",
        "epoch": None,
        "lag": 12 * size,
        "members": [[f"student{n + 1}", assigned[n::present]] for n in range(present)],
        "unowned": partitions if is_rebalancing else [],
    }
    rows = [[3, "class", index, 1, 0, [1, 2, 3], [1, 2, 3], 0, 12] for index in range(size)]
    return view | {
        "quorum": {"leader": 1, "epoch": 1, "voters": [[n, True] for n in (1, 2, 3)]},
        "brokers": [view["brokers"][0] | {"id": n} for n in (1, 2, 3)],
        "partitions": rows[:8],
        "partition_count": size,
        "groups": [group],
        "group_count": 1,
    }


@pytest.mark.release
def test_a_projector_shows_the_whole_class(browser):
    with mk.local_broker() as broker, watching(broker.address) as url:

        def real_view():
            with urlopen(f"{url}/view", timeout=30) as response:
                return json.load(response)

        view = wait_until(real_view, lambda view: view["brokers"])

        def project(shown, width, height):
            """The font size of each text that is visible without scrolling."""
            with browser.new_page(viewport={"width": width, "height": height}) as page:
                page.route("**/view?*", lambda route: route.fulfill(json=shown))
                page.goto(url)
                shows(page, "group class")
                assert page.evaluate("document.documentElement.scrollHeight") == height
                return dict(page.evaluate(VISIBLE_TEXTS))

        for size, present, is_rebalancing in [
            (20, 20, False),
            (1, 1, False),
            (20, 5, False),
            (20, 19, False),
            (20, 20, True),
            (20, 30, False),
            (30, 30, False),
            (30, 30, True),
        ]:
            shown = class_view(view, size, present, is_rebalancing)
            wanted = {"broker 1", "broker 2", "broker 3"}
            for name, owned in shown["groups"][0]["members"]:
                wanted |= {name, *(f"class-{index}" for _, index, _ in owned)}
            small = project(shown, 1280, 720)
            large = project(shown, 1920, 1080)
            assert wanted <= small.keys() & large.keys(), (size, present, is_rebalancing)
            assert round(small["student1"], 2) >= 13
            assert large["student1"] == pytest.approx(1.5 * small["student1"], rel=0.01)
        assert "and 5 more members" in project(class_view(view, 45, 45), 1280, 720)


def drawn_texts(view, width):
    pytest.importorskip("quickjs", reason="needs the lab extra")
    shapes = still("cluster_watch", view=view, width=width).shapes
    return [shape.text for shape in shapes if shape.text]


def test_the_picture_says_only_what_a_client_can_know():
    sim, hosts, watcher = watched(mk.NewTopic("orders", replicas=[[1, 2, 3]]))
    sim.producer().send("orders", b"tea").result()
    hosts[1].kill()
    sim.run(2_500)
    texts = drawn_texts(watcher.view(), 692)
    assert "no answer" in texts and texts.count("?") == 3
    sim.run(15_000)
    texts = drawn_texts(watcher.view(), 692)
    failed = {"fenced", "controller 1: silent", "out of sync", "under-replicated"}
    assert {*failed, "leader, epoch 1"} <= {*texts}
    assert (texts.count("?"), texts.count("1")) == (1, 2)
    hosts[2].kill()
    hosts[3].kill()
    sim.run(3_000)
    texts = drawn_texts(watcher.view(), 692)
    assert {"no active controller answers", "last known state"} <= {*texts}
    assert "killed" not in " ".join(texts)


@pytest.mark.parametrize("width", [300, 692, 1252])
def test_no_broker_or_replica_of_a_large_cluster_is_left_out(width):
    view = watched()[2].view()
    ids = range(1, 25)
    view["brokers"] = [view["brokers"][0] | {"id": n, "answers": n != 24} for n in ids]
    view["partitions"] = [
        [2, "orders", n, n + 1, 0, [n + 1, n + 9, n + 17], [n + 1, n + 9], 0, 1_234_567_890]
        for n in range(8)
    ]
    texts = drawn_texts(view, width)
    assert {"broker 24: no answer", "under-replicated", *(f"broker {n}" for n in ids)} <= {*texts}
    assert (texts.count("1,234,567,890"), texts.count("?")) == (16, 8)


def test_a_bad_query_is_explained():
    with mk.local_broker() as broker, watching(broker.address) as url:
        with pytest.raises(HTTPError) as caught:
            urlopen(f"{url}/view?rows=many", timeout=30)
        with caught.value as response:
            assert (response.code, b"whole numbers" in response.read()) == (400, True)


def test_the_widget_follows_the_cluster_until_it_is_closed():
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka.viz import ClusterWatch

    with mk.local_broker() as broker, mk.Admin(broker.address) as admin:
        widget = ClusterWatch(broker.address, filter="ord")
        admin.create_topics([mk.NewTopic("orders"), mk.NewTopic("notes")])
        wait_until(lambda: "orders-0: leader 1, ISR 1, HW 0" in widget.text())
        assert "notes" not in widget.svg()
        assert widget.alarms["ActiveControllerCount"] == 1
        widget.close()
        wait_until(lambda: repr(widget) not in [each.name for each in threading.enumerate()])
        widget.open()
        widget.query = {"at_ms": None, "text": "", "rows": 8}
        wait_until(lambda: "notes-0" in widget.text())
        widget.close()


def test_each_node_of_a_cluster_serves_the_alarms_of_its_role(tmp_path, call):
    pytest.importorskip("prometheus_client", reason="needs the metrics extra")
    first = Random().randrange(15_000, 15_900, 10)
    start = ["cluster", "--data", str(tmp_path), "--brokers=1", "--controllers=1", "--dedicated"]
    start += [f"--base-port={first}"]
    taken = call(*start, f"--metrics-port={first + 1}")
    assert taken.code == 2 and "choose another --metrics-port" in taken.errors
    command = [sys.executable, "-m", "minikafka", *start, f"--metrics-port={first + 2}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        try:
            lines = [running.stdout.readline() for _ in range(3)]
            broker, controller = (scrape(line.split()[-1]) for line in lines[:2])
        finally:
            running.terminate()
    assert broker["kafka_server_replicamanager_underreplicatedpartitions"] == 0
    assert broker["kafka_server_replicamanager_isrshrinks_total"] == 0
    assert controller["kafka_controller_kafkacontroller_activecontrollercount"] == 1
    assert controller["kafka_controller_controllerstats_uncleanleaderelections_total"] == 0
    assert alarms.OFFLINE.metric not in broker and alarms.UNDER_MIN_ISR.metric not in controller
