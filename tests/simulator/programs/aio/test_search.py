"""The search finds a service's window between work and commit, and says what it has checked."""

import asyncio
import gc
import logging
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import batched
from pathlib import Path

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

import minikafka as mk
from minikafka.lab import count_work, search, sweep, verify
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import play
from tests.simulator.programs.aio.services import SERVICES, billing, with_aiokafka

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::ResourceWarning"),
]
ROOT = Path(__file__).parents[4]
HARMS = {"commit, then work": "lost work", "work, then commit": "repeated work"}
CHECKED = "lost work, repeated work.\nNot checked: reordered work, kills between"
each_library = pytest.mark.parametrize("library", SERVICES)


def in_new_process(code, hash_seed):
    own = {"PYTHONHASHSEED": str(hash_seed), "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", code]
    return subprocess.run(command, env=os.environ | own, capture_output=True, text=True)


@pytest.mark.sample(where=lambda library, version: library == "aiokafka" and version[0] == "w")
@each_library
@pytest.mark.parametrize("version", HARMS)
def test_twenty_seeds_find_the_window(library, version):
    settings = {"library": library, "version": version}
    found = search(billing, settings, seeds=20, workers=1, network="one rack")
    assert found.harm.kind == HARMS[version] and not found.doubt, found
    is_killed = " at step " in found.acts[0]  # or else it was isolated until its group removed it
    assert is_killed == bool(re.search(r"was killed .*at line \d+: `await ", repr(found))), found
    failed = in_new_process(f"{found.pytest()}\ntest_no_harm()", hash_seed=3)
    assert f"AssertionError: {found.harm.brief}" in failed.stderr


@pytest.mark.sample(
    where=lambda seeds, version: len(seeds) == 2 and version == "transactional", every=3
)
@each_library
@pytest.mark.parametrize("version", ["idempotent", "transactional"])
@pytest.mark.search("seeds", [range(2), range(2, 12)])
def test_a_right_service_comes_to_no_harm(library, version, seeds):
    settings = {"library": library, "version": version}
    for batch in batched(seeds, 10, strict=False):
        found = search(billing, settings, seeds=batch, workers=1, network="one region")
        assert not found and not found.doubt, found
        assert CHECKED in found.tried or len(batch) == 1  # every other seed kills at a step


def test_nothing_is_repeated_after_a_former_leader_has_reset_aiokafkas_offset():
    story = partial(billing, library="aiokafka", version="transactional", flush_after=1_000)
    acts = "2.954 s: power off broker-1", "3.07 s: repair broker-1"
    trace = play(story, 398, acts, network="one region").trace
    answers = [line for line in trace.lines() if "FetchResponse" in line and "billing" in line]
    assert any('"error_code":1,' in line for line in answers), "no OFFSET_OUT_OF_RANGE"
    assert [each[-1]["repeated"] for each in trace.of("work_counted")] == [0]


@pytest.mark.release
@pytest.mark.parametrize("library", ["aiokafka", "FastStream"])
def test_another_process_gives_the_same_trace(library):
    code = f"""if True:
        import functools, hashlib
        from minikafka.simulator.replay.stories import play
        from tests.simulator.programs.aio.services import billing
        story = functools.partial(billing, library="{library}", version="transactional")
        acts = "3 s: kill broker-1", "4 s: kill program billing", "5 s: restart program billing"
        print(hashlib.sha256("".join(play(story, 7, acts).trace.lines()).encode()).hexdigest())
    """
    first, second = (in_new_process(code, hash_seed) for hash_seed in (1, 2))
    assert first.stdout == second.stdout != "" and first.stderr == ""


def backlog(sim):
    sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("orders")])
    billed = []
    sim.producer().send("orders", b"tea").result()
    sim.process(mk.asyncio_program(partial(with_aiokafka, "work, then commit", billed)))
    sim.run(10_000)
    count_work(sim, [b"tea"], billed)


@pytest.mark.release
def test_the_window_is_found_if_all_records_arrive_early():
    found = search(backlog, seeds=[3], workers=1)
    assert found and found.harm.kind == "repeated work", found


def test_a_search_says_that_it_does_not_strike_in_a_thread():
    program = mk.asyncio_program(lambda _: asyncio.to_thread(int))
    assert "work in a thread" in search(short, {"program": program}, seeds=1).tried


def test_threads_leave_the_output_as_it_was():
    before = sys.stdout
    with ThreadPoolExecutor(4) as pool:
        sweep(short, {"program": [mk.asyncio_program(read_with_aiokafka)]}, seeds=24, workers=pool)
    assert sys.stdout is before


async def send_letters(servers, order=sorted):
    async with AIOKafkaProducer(bootstrap_servers=servers, acks="all") as producer:
        for letter in order({*"abcdefghijklmnop"}):
            await producer.send_and_wait("orders", b"." * 999 * ord(letter))


def letters(sim, order=sorted):
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    sim.process(mk.asyncio_program(partial(send_letters, order=order)))
    sim.run(2_000)


def test_a_run_that_depends_on_a_set_is_reported():
    assert "does NOT repeat this run" in repr(search(letters, {"order": list}, seeds=1))


def test_a_sweep_measures_aiokafkas_producer():
    (row,) = sweep(letters, {"order": [sorted]}, seeds=1, network="one region")
    assert (row["sent"], row["acknowledged"], row["requests"], row["batch_records"]) == (
        16,
    ) * 3 + (1,)
    assert 1 < row["p50_ms"] < 5


@pytest.mark.parametrize("timestamp_ms", [None, 5])
def test_a_sweep_agrees_with_the_programs_own_clock(timestamp_ms):
    async def timed(latencies_ms, servers):
        async with AIOKafkaProducer(bootstrap_servers=servers) as producer:
            for _ in range(10):
                await asyncio.sleep(0.0333)
                began = asyncio.get_running_loop().time()
                await producer.send_and_wait("orders", b"tea", timestamp_ms=timestamp_ms)
                latencies_ms.append(1_000 * (asyncio.get_running_loop().time() - began))

    def story(sim, _):
        sim.broker()
        sim.admin().create_topics([mk.NewTopic("orders")])
        sim.process(mk.asyncio_program(partial(timed, latencies_ms := [])))
        sim.run(1_000)
        return {"slowest_ms": max(latencies_ms[1:])}

    (row,) = sweep(story, {"_": [0]}, seeds=1, network="one rack")
    assert row["p99_ms"] == pytest.approx(row["slowest_ms"], abs=0.01)


@pytest.mark.release
def test_the_theatre_plays_a_kill_at_a_step():
    act = Act.parse("3.329 s: kill program billing at step 2")
    assert Act.parse(str(act)) == Act.parse(act.spelled) == act and str(act) == "3329k2@billing"
    settings = {"library": "aiokafka", "version": "work, then commit"}
    theatre = search(billing, settings, seeds=[3], network="one region").theatre()
    assert theatre.sim.trace.of("work_counted")[0].what["repeated"] == 1
    assert "seed=3, network='one region'" in repr(theatre) and "billing" in theatre.svg()
    again = eval(repr(theatre), {"Theatre": type(theatre), "billing": billing}).sim
    assert again.trace.of("work_counted")[0].what["repeated"] == 1


def counted(sim, done, **options):
    sim.broker()
    return count_work(sim, range(5), done, **options)


def test_work_is_counted():
    done = [0, 1, 1, 3, 2, 9]
    assert counted(mk.Simulator(), done, key=lambda _: "all") == ([4], [1], [2], [9])
    assert counted(mk.Simulator(), lambda: done, key=lambda item: item % 2).reordered == []
    (row,) = sweep(counted, {"done": [done]}, seeds=1)
    assert (row["work_lost"], row["work_repeated"], row["work_reordered"]) == (1, 1, None)
    with pytest.raises(AssertionError, match=r"^4 was never done; 1 was done more than once; "):
        verify(counted, {"done": done})
    verify(counted, {"done": [0, 1, 1, 2, 3, 4], "may_repeat": True})
    with pytest.raises(TypeError, match="not a set"):  # it could not show a repeat
        counted(mk.Simulator(), {1})


async def read_with_aiokafka(servers):
    while True:
        with suppress(KafkaError):
            async with AIOKafkaConsumer("orders", bootstrap_servers=servers) as consumer:
                await consumer.getone()
        await asyncio.sleep(0.1)


async def read_with_our_client(app):
    consumer = app.consumer()
    consumer.assign([("orders", 0)])
    while True:
        await consumer.poll(500)


def short(sim, program):
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    sim.process(program)
    sim.run(300)


@pytest.mark.release
@pytest.mark.parametrize("program", [read_with_our_client, mk.asyncio_program(read_with_aiokafka)])
def test_a_search_keeps_no_killed_program(program, monkeypatch):
    monkeypatch.setattr("minikafka.lab.experiments.search.search.doubt", lambda trial: "")
    monkeypatch.setattr(logging.getLogger("aiokafka"), "propagate", False)  # pytest keeps records

    def objects_after(seeds):
        assert " kill" in search(short, {"program": program}, seeds=seeds, workers=1).tried
        gc.collect()
        gc.collect()
        return len(gc.get_objects())

    before = objects_after(10)
    assert objects_after(40) - before < 200
