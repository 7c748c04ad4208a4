"""The theatre's figure in docs/widgets.md: the replay of that page's example."""

from __future__ import annotations

from minikafka.viz import Theatre
from minikafka.viz.render.javascript import run, still
from minikafka.viz.render.shapes import Picture

ACTS = ["5 s: kill broker-3", "17 s: restart broker-3"]
OPENING_US = 4_800_000
ONLY_CAPTION = {"settings": "", "note": ""}
FILM_MS_PER_FRAME = 400  # a frame stays for 100 ms, so things move faster than in the widget
FRAMES_PER_WORD = 2


def failover(width: int) -> list[Picture]:
    """The frames from just before the first act on. They all have the same height."""
    theatre = Theatre("failover", acts=ACTS)
    state = run(theatre.files, "stateOf", **theatre._shown) | ONLY_CAPTION
    steps = run("cluster", "filmOf", **state)["steps"]
    told = [index for index, step in enumerate(steps) if "sentence" in step]
    first = max(index for index in told if steps[index]["time"] <= OPENING_US)

    frames: list[Picture] = []
    for index, step in list(enumerate(steps))[first:]:
        count = round(step["ms"] / FILM_MS_PER_FRAME) if frames else 0
        for part in range(count):
            position = index - 1 + (part + 0.5) / count
            frames.append(still("cluster", width=width, position=position, **state))
        if index in told:
            rest = still("cluster", width=width, position=index, **state)
            frames += [rest] * (FRAMES_PER_WORD * len(step["sentence"].split()))

    height = max(frame.height for frame in frames)
    label = " ".join(steps[index]["sentence"] for index in told if index >= first)
    return [Picture(width, height, label, frame.shapes) for frame in frames]
