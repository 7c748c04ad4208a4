"""Each chart of experiments.ipynb shows what its text says, also after the changes it proposes."""

import json
import re
from collections import defaultdict
from math import inf
from pathlib import Path
from statistics import median

import pytest

import minikafka as mk
from minikafka.lab import sweep

pytestmark = pytest.mark.slow

NOTEBOOK = Path(__file__).parents[2] / "notebooks/experiments.ipynb"
CELLS = json.loads(NOTEBOOK.read_bytes())["cells"]
CODE = ["".join(cell["source"]) for cell in CELLS if cell["cell_type"] == "code"]
TEXT = "".join(line for cell in CELLS if cell["cell_type"] == "markdown" for line in cell["source"])


def code_of(story):
    (code,) = (each for each in CODE if f"def {story}(" in each)
    return code


def run(story, old="", new=""):
    """Run the cell of this story alone, and return its variables. `chart` is its last line."""
    code = code_of(story)
    if story in ("rebalance", "election"):  # the next cell draws its chart
        code += f"\n{CODE[CODE.index(code) + 1]}"
    assert old in code
    statements, _, last = code.replace(old, new).rpartition("\n")
    exec(f"{statements}\nchart = {last}", names := {"__name__": "cell"})
    layout = names["chart"].layout
    assert layout.title.text.endswith("?")
    notes = sum(note.text.count("•") for note in layout.annotations)
    assert notes <= (story in ("shop", "rebalance", "deploy"))
    return names


def curves(*cell):
    """The points of each curve in the chart, by its labels or by x."""
    return [dict(zip(each.x, each.y, strict=True)) for each in run(*cell)["chart"].data]


def batching(*change):
    """For the small and the large batches, the requests and the latency by linger.ms."""
    return [
        (dict(zip(it.text, it.x, strict=True)), dict(zip(it.text, it.y, strict=True)))
        for it in run("shop", *change)["chart"].data
    ]


def summary(values):
    return f"{median(values):.1f} ({min(values):.1f} to {max(values):.1f})"


@pytest.mark.release
def test_batching_buys_fewer_requests_and_costs_waiting():
    (requests, small_ms), (_, large_ms) = batching()
    assert 0.2 < requests["5"] / requests["0"] < 0.3 and small_ms["5"] <= small_ms["0"]
    assert large_ms["50"] - large_ms["5"] == pytest.approx(45, abs=1)
    assert small_ms["10"] == pytest.approx(large_ms["10"], abs=0.5) and small_ms["50"] < 30


def test_lingering_saves_few_requests_at_a_low_rate():
    (requests, _), _ = batching("arrivals(1,", "arrivals(0.01,")
    assert requests["5"] > 0.9 * requests["0"] and requests["50"] > 0.6 * requests["0"]


@pytest.mark.release
@pytest.mark.parametrize(("batch_size", "factor"), [("16_384", 5), ("1_000_000", 2)])
def test_acks_all_doubles_one_order_and_costs_a_burst_more(batch_size, factor):
    one, every = curves("burst", "16_384", batch_size)
    assert round(every[1] / one[1]) == 2 and round(every[10_000] / one[10_000]) == factor


@pytest.mark.release
def test_acks_all_waits_for_the_other_region():
    one, every = curves("burst", "one region", "two regions")
    assert one[1] < 2 and 70 < every[1] < 80


@pytest.mark.release
def test_compression_pays_while_the_link_is_slower_than_the_codec():
    none, gzip, zstd = curves("upload")
    assert 5 < gzip[10] / none[10] < 7 and 5 < zstd[10] / none[10] < 7
    assert [mbit for mbit in none if gzip[mbit] < none[mbit]] == [1_000, 3_000, 10_000]
    assert [mbit for mbit in none if zstd[mbit] < none[mbit]] == [3_000, 10_000]
    speeds = mk.Hardware().compress_bytes_per_us
    assert (speeds["gzip"], speeds["zstd"]) == (100, 250)


@pytest.mark.release
@pytest.mark.parametrize(
    "change",
    [(), ("sleep(20)", "sleep(200)"), ("max_poll_records=10", 'group_protocol="consumer"')],
    ids=["as printed", "slower work", "another protocol"],
)
def test_partitions_and_a_hot_key_limit_a_group(change):
    even, hot = curves("bill", *change)
    assert even[6] > 5 * even[1] and even[8] == pytest.approx(even[6], rel=0.01)
    assert even[5] < 1.2 * even[3]
    assert hot[1] < max(hot.values()) < 2 * hot[1]


@pytest.mark.release
def test_a_failover_takes_about_one_session():
    waits_s = defaultdict(list)
    for row in run("failover")["rows"]:
        waits_s[row["session_s"]].append(row["wait_s"])
    for session_s, values in waits_s.items():
        assert median(values) == pytest.approx(session_s, abs=1)
        assert f"\n| {session_s} | {summary(values)} |" in TEXT, "copy this into the table"


@pytest.mark.release
def test_a_hung_leader_costs_the_request_timeout():
    (waits_s,) = curves("failover", ".kill()", ".pause()")
    assert [*waits_s.values()] == pytest.approx([30] * 3, abs=1)


def rebalances(slow_ms):
    """The median wait by protocol and partition. The table must have the same figures."""
    waits_s = defaultdict(list)
    names = run("rebalance", "slow_ms=10_000", f"slow_ms={slow_ms}")
    assert [each.type for each in names["chart"].data] == ["bar", "bar"]
    for row in names["waits"]:
        waits_s[row["protocol"], row["partition"]].append(row["longest wait, s"])
    for (protocol, partition), values in waits_s.items():
        line = f"\n| {slow_ms:,} | {protocol} | {partition} | {summary(values)} |"
        assert line in TEXT or (slow_ms, partition) == (0, "stays"), "copy this into the table"
    return {key: median(values) for key, values in waits_s.items()}


@pytest.mark.release
def test_a_slow_member_stops_all_partitions_only_in_an_eager_rebalance():
    waits_s = rebalances(slow_ms=10_000)
    assert [key for key in waits_s if waits_s[key] < 0.5] == [
        ("cooperative", "stays"),
        ("KIP-848", "stays"),
    ]
    assert waits_s["cooperative", "moves"] > 10 > waits_s["eager", "moves"]
    assert waits_s["KIP-848", "moves"] < 5


@pytest.mark.release
def test_with_quick_members_eager_pauses_least():
    waits_s = rebalances(slow_ms=0)
    assert waits_s["eager", "moves"] < 0.1 < 1 < waits_s["KIP-848", "moves"]
    assert waits_s["cooperative", "moves"] > 1


@pytest.mark.parametrize("protocol", ["eager", "cooperative", "KIP-848"])
def test_the_new_member_takes_one_of_the_quick_members_two_partitions(protocol):
    """The story tells the partitions apart by their readers, which is right only then."""
    exec(code_of("rebalance").partition("\nsettings =")[0], names := {})
    names["rebalance"](sim := mk.Simulator(network="one region"), protocol, "moves")
    readers = defaultdict(set)
    for row in {row["record"]: row for row in reversed(sim.reads())}.values():  # first reads
        readers[row["partition"]].add(row["consumer"].partition("-")[0])
    assert sorted(map(sorted, readers.values())) == [["new", "quick"], ["quick"], ["slow"]]


def adapted(story, changes, **settings):
    """One run of a story in which each key of `changes` is replaced by its value."""
    code = re.split(r"\n(?:settings|ranges|rows) =", code_of(story))[0]
    for old, new in changes.items():
        assert old in code
        code = code.replace(old, new)
    exec(code, names := {})
    grid = {name: [value] for name, value in settings.items()}
    return sweep(names[story], grid, seeds=1, workers=1, network="one region")[0]


def test_orders_that_the_broker_refuses_do_not_look_fast():
    limit = {"replication_factor=3": 'replication_factor=3, configs={"max.message.bytes": "1000"}'}
    assert adapted("shop", limit, linger_ms=0, batch_size=16_384)["p99_ms"] == inf


def test_a_burst_that_fails_does_not_look_fast():
    changes = {"brokers=3": "brokers=3, message_max_bytes=150"}
    assert adapted("burst", changes, orders=10, acks="all")["burst_ms"] == inf


def test_an_upload_counts_only_the_orders_that_arrive():
    link = {"mbit_per_s": 100, "codec": "none"}
    every, none = (
        adapted("upload", {"sim.producer(": f"sim.producer(acks={acks}, "}, **link)["per_s"]
        for acks in (-1, 0)
    )
    assert none == pytest.approx(every, rel=0.1)
    assert (
        adapted("upload", {"brokers=3": "brokers=3, message_max_bytes=500"}, **link)["per_s"] == 0
    )


def test_a_group_that_repeats_its_orders_does_not_look_fast():
    group = {"consumers": 2, "hot_share": 0}
    healthy = adapted("bill", {}, **group)
    expelled = adapted("bill", {"max_poll_records=10": "max_poll_interval_ms=1_000"}, **group)
    assert expelled["orders per second"] < healthy["orders per second"] / 2


@pytest.mark.parametrize("acks", [0, 1, -1])
@pytest.mark.parametrize("replicas", [1, 2, 3])
def test_one_replica_never_fails_over(replicas, acks):
    changes = {'factor": 3': f'factor": {replicas}', "sim.producer()": f"sim.producer(acks={acks})"}
    wait_s = adapted("failover", changes, session_s=4)["wait_s"]
    assert wait_s == (inf if replicas == 1 else pytest.approx(4, abs=1.5))


def test_a_group_that_never_reads_some_orders_does_not_look_fast():
    changes = {'group_id="billing"': 'group_id="billing", max_poll_records=1'}
    row = adapted("rebalance", changes, protocol="cooperative", partition="stays")
    assert row["longest wait, s"] == inf


def deploys(*change):
    """The runs by the time that a member is down, and by its kind."""
    runs = defaultdict(list)
    for row in run("deploy", *change)["rows"]:
        runs[row["down_s"], row["membership"]].append(row)
    return runs


@pytest.mark.release
def test_static_members_avoid_rebalances_but_leave_their_partitions_unread():
    for (down_s, membership), rows in deploys().items():
        for row in rows:
            if membership == "dynamic":
                assert row["rebalances"] == 6 and row["no_reader_s"] < 3.1
            elif down_s < 20:
                assert row["rebalances"] == 0
                assert row["no_reader_s"] == pytest.approx(down_s, abs=1)
            else:
                assert row["rebalances"] == 6 and 17 < row["no_reader_s"] < 23.1
            assert row["read_again"] == 0


@pytest.mark.release
def test_killed_static_members_recover_sooner():
    runs = deploys("is_killed=False", "is_killed=True")
    assert all(row["no_reader_s"] < 5 for row in runs[4, "static"])
    assert all(row["no_reader_s"] > 17 for row in runs[4, "dynamic"])
    assert all(row["read_again"] > 0 for rows in runs.values() for row in rows)


def test_a_static_member_restarts_without_a_rebalance():
    dynamic, static = (
        adapted("deploy", {}, down_s=4, membership=it) for it in ("dynamic", "static")
    )
    assert (dynamic["rebalances"], static["rebalances"]) == (6, 0)


def elections(changes, ranges):
    """The times without a leader in the paper's ms, by the end of the range."""
    code = code_of("election")
    for old, new in (changes | {"[150, 155, 200, 300]": str(ranges)}).items():
        assert old in code
        code = code.replace(old, new)
    exec(code, names := {"__name__": "cell"})
    times_ms = defaultdict(list)
    for row in names["elections"]:
        times_ms[row["longest_ms"]].append(100 * row["no_quorum_s"])
    return times_ms


@pytest.mark.release
def test_an_election_needs_randomness():
    names = run("election")
    curves_ms = {each.name: each for each in names["chart"].data}
    assert max(curves_ms["150 to 150 ms"].y) == 0
    medians = {}
    for longest_ms in 155, 200, 300:
        runs = [it for it in names["elections"] if it["longest_ms"] == longest_ms]
        times = [100 * it["no_quorum_s"] for it in runs]
        medians[longest_ms] = median(times)
        ours = f"{median(times):,.0f} ({min(times):,.0f} to {max(times):,.0f})"
        assert f"| 150 to {longest_ms} | {ours} |" in TEXT, "copy this into the table"
        assert curves_ms[f"150 to {longest_ms} ms"].y[-1] == 1
    assert medians[200] < medians[300] < 287 < medians[155]


@pytest.mark.release
def test_a_narrow_range_is_enough_on_a_faster_network():
    faster = {"latency_us=70_000, jitter_us=10_000": "latency_us=7_000, jitter_us=1_000"}
    assert median(elections(faster, [155])[155]) < 200


@pytest.mark.release
def test_a_fixed_timeout_for_followers_costs_a_round():
    fixed = {"return 1_500 +": "return 1_500 if follows_leader else 1_500 +"}
    assert median(elections(fixed, [200])[200]) > 300
