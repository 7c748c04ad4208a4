"""SIGTERM reaches a script as it reaches a real process."""

import pytest

from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.replay.stories import begin

from .test_script import notes_of, run  # noqa: F401

# ruff: noqa: F811

WAITS = {
    "sleep": "time.sleep(60)",
    "event": "threading.Event().wait(60)",
    "asyncio": "import asyncio; asyncio.run(asyncio.sleep(60))",
}


def stopped(run, handler, body, ms=1_000):
    process = run(f"import signal\nsignal.signal(signal.SIGTERM, {handler})\n{body}", 50_000)
    process.stop()
    process.sim.run(ms)
    return process


@pytest.mark.parametrize("wait", WAITS.values(), ids=WAITS)
def test_the_handler_runs_in_the_main_thread_and_the_wait_continues(run, wait):
    handler = "lambda *_: notes.add((threading.current_thread().name, round(time.time())))"
    process = stopped(run, handler, f"{wait}\nnotes.add(round(time.time()))", 20_000)
    assert notes_of(process) == [("MainThread", 50), 60]


@pytest.mark.parametrize("wait", WAITS.values(), ids=WAITS)
@pytest.mark.parametrize("handler", ["lambda *_: sys.exit(143)", "signal.default_int_handler"])
def test_a_handler_that_raises_runs_the_finally_blocks(run, wait, handler):
    process = stopped(run, handler, f"try: {wait}\nfinally: time.sleep(0.1); notes.add('bye')")
    assert notes_of(process) == ["bye"]


def test_an_exit_in_a_callback_of_asyncio_lets_the_tasks_clean_up(run):
    body = """import asyncio
async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, sys.exit)
    try: await asyncio.sleep(60)
    finally: await asyncio.sleep(0.1); notes.add("bye")
asyncio.run(main())"""
    assert notes_of(stopped(run, "signal.SIG_DFL", body)) == ["bye"]


def test_without_a_handler_it_dies_at_once(run):
    process = stopped(run, "signal.SIG_DFL", "try: time.sleep(60)\nfinally: notes.add(1)", 0)
    assert (process.state, process.notes) == ("killed", [])


def test_it_is_killed_after_the_grace_period_and_a_repair_waits_for_that(run):
    process = stopped(run, "signal.SIG_IGN", "notes.add(round(time.time())); time.sleep(999)")
    begin(process.sim, Act(0, "mend", program=process.name))
    process.sim.run(90_000)
    assert (process.notes, len(process._killed_at), process.state) == ([0, 80], 1, "running")


@pytest.mark.slow
def test_the_grace_period_spares_the_next_start(run):
    process = stopped(run, "lambda *_: sys.exit()", "time.sleep(999)")
    process.restart()
    process.sim.run(60_000)
    assert process.alive


@pytest.mark.parametrize(
    "text",
    [
        "1 s: send SIGTERM to a-1",
        "1 s: send SIGTERM to a-1 at step 3",
        "0 s: let feed create 3 partitions",
    ],
)
def test_the_acts_of_a_script_have_a_token(text):
    assert Act.parse(str(Act.parse(text))).spelled == text


@pytest.mark.parametrize("text", ["1 s: send SIGTERM to broker-1", "5x1", "5y3", "0y0"])
def test_an_act_without_effect_is_refused(text):
    with pytest.raises(ValueError, match="is not an act"):
        Act.parse(text)
