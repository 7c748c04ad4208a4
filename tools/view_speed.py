"""Measure the views in JupyterLab: `python tools/view_speed.py [Offsets …]`.

Each control is used five times. The answer is the time from that to the frame after the sentence
or the picture has changed. The frames are those that the picture draws while it moves.

Then a view of a run with one broker is measured under a slider, from a key to the new picture.
"""

from __future__ import annotations

import sys
from statistics import median

from bench.chromium import chromium
from bench.lab import in_jupyterlab
from minikafka import viz

ROUNDS = 5
CONTROLS = ".mk-controls :is(button, input), .mk-picture svg[tabindex]"
REPLAY = ".mk-motion button:first-child"
LABEL = 'node => (node.labels?.[0] ?? node).innerText ?? "a key in the picture"'

# Returns the milliseconds, or null if nothing changes.
ANSWER = """control => new Promise(done => {
  const root = control.closest(".mk-first");
  const shown = () => root.querySelector(".mk-now").textContent
    + [...root.querySelectorAll("svg text, svg circle[r='3.5']")].map(node => node.outerHTML);
  const before = shown();
  const began = performance.now();
  if (control.matches("button")) control.click();
  else if (control.matches("input")) {
    control.value = (Number(control.value) + 1) % (Number(control.max) + 1);
    control.dispatchEvent(new Event("input"));
  } else control.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
  const look = () => {
    const ms = performance.now() - began;
    if (shown() !== before) done(ms);
    else if (ms > 3000) done(null);
    else requestAnimationFrame(look);
  };
  requestAnimationFrame(look);
})"""
FRAMES = """root => new Promise(done => {
  const gaps = [];
  let [time, progress] = [performance.now(), "0"];
  root.querySelector(".mk-motion button").click();
  requestAnimationFrame(function look(now) {
    if (root.dataset.progress !== progress) gaps.push(now - time);
    [time, progress] = [now, root.dataset.progress];
    if (progress !== "1") requestAnimationFrame(look);
    else done(1000 * gaps.length / gaps.reduce((sum, gap) => sum + gap));
  });
})"""
SHOP = """import minikafka as mk
from ipywidgets import IntSlider, interact
from minikafka.lab import LiveChart
from minikafka.viz import Batching
def shop(linger_ms):
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer = sim.producer(linger_ms=linger_ms)
    for number in range(12):
        producer.send("orders", b"order %d" % number)
        sim.run(3)
    producer.flush()
    return Batching(sim)
"""
SLIDE = """slider => new Promise(done => {
  const shown = () => [...document.querySelectorAll(".mk-first")].at(-1).textContent;
  const before = shown();
  const began = performance.now();
  slider.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight" }));
  const look = () => shown() !== before ? done(performance.now() - began) : setTimeout(look, 2);
  look();
})"""


def is_view(name: str) -> bool:
    module = getattr(viz, name).__module__
    return module.startswith("minikafka.viz.views") and name != "Overview"


def main(names: list[str]) -> None:
    with chromium() as browser:
        for name in names or filter(is_view, dir(viz)):
            with in_jupyterlab(browser, f"from minikafka.viz import {name}\n{name}()") as tab:
                tab.set_default_timeout(120_000)  # a film waits for its reader
                tab.wait_for_timeout(3_000)  # JupyterLab is still starting
                if tab.locator(REPLAY).get_attribute("aria-disabled") == "true":
                    tab.locator(".mk-controls button").last.click()  # now it has a motion
                    tab.locator(f"{REPLAY}[aria-disabled='false']").wait_for()
                    tab.locator(".mk-first[data-progress='1']").wait_for()
                print(f"{name}: {tab.locator('.mk-first').evaluate(FRAMES):.0f} frames a second")
                answers: dict[int, list[float]] = {}
                controls = tab.locator(CONTROLS).all()
                for _ in range(ROUNDS):
                    for number, control in enumerate(controls):
                        if tab.locator(REPLAY).inner_text() == "pause":
                            tab.locator(REPLAY).click()
                        if (ms := control.evaluate(ANSWER)) is not None:
                            answers.setdefault(number, []).append(ms)
                for number, times in sorted(answers.items()):
                    label = controls[number].evaluate(LABEL)
                    print(f"  {label:30} median {median(times):4.0f} ms, worst {max(times):4.0f}")
        for way in "LiveChart", "interact":
            with in_jupyterlab(browser, f"{SHOP}{way}(shop, linger_ms=IntSlider(5))") as tab:
                times = []
                for _ in range(3 * ROUNDS):
                    tab.wait_for_timeout(1_000)
                    times.append(tab.locator(".noUi-handle").evaluate(SLIDE))
                print(f"{way}: median {median(times):.0f} ms, worst {max(times):.0f}")


if __name__ == "__main__":
    main(sys.argv[1:])
