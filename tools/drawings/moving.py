"""Animated SVG that plays in an <img>, without a script.

    pictures of successive moments ─► shapes, each with the frames that it is in ─► one SVG

    frame      0  1  2  3 …                 each shape is written once;
    lane       █  █  █  █  …                SMIL shows and hides it:
    arrow      .  █  .  .  …                <animate attributeName="visibility" …>
    arrow      .  .  █  .  …

Every frame is a still picture of a real run; nothing is interpolated. The last frame is held
longer. Viewers without animation show it, and so do systems that are set to reduced motion.
Chromium does not pass that setting to an <img>, so a page should offer a still figure with
<picture> and `media="(prefers-reduced-motion: reduce)"`.
"""

from __future__ import annotations

from collections.abc import Sequence
from difflib import SequenceMatcher
from itertools import groupby

from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import document, element
from minikafka.viz.render.theme import LIGHT

FRAME_MS = 100
# Overrides the animation. The picture still plays if a host removes this style.
REDUCED_MOTION_STYLE = (
    "<style>@media (prefers-reduced-motion:reduce){"
    ".c{visibility:hidden!important}.s{visibility:visible!important}}</style>"
)


def moving_svg(
    pictures: Sequence[Picture], *, hold_ms: int = 3_000, tokens: dict[str, str] = LIGHT
) -> str:
    """Loop through pictures of the same size. The last one is held for `hold_ms`."""
    frames = [[element(shape, tokens) for shape in picture.shapes] for picture in pictures]
    total_ms = (len(frames) - 1) * FRAME_MS + hold_ms
    lines = [REDUCED_MOTION_STYLE]
    for when, shapes in groupby(_merged(frames), key=lambda shape: shape[1]):
        drawn = [text for text, _ in shapes]
        lines += drawn if all(when) else [_switched(when, total_ms), *drawn, "</g>"]
    return document(pictures[-1], lines, tokens)


def _merged(frames: list[list[str]]) -> list[tuple[str, list[bool]]]:
    """All shapes, each with the frames that show it, in the painting order of every frame.

    If two frames paint the same shapes in different orders, a shape is written again.
    """
    order: list[tuple[str, list[bool]]] = []
    for number, frame in enumerate(frames):
        matcher = SequenceMatcher(None, [text for text, _ in order], frame, autojunk=False)
        for kind, start, end, first, last in reversed(matcher.get_opcodes()):
            if kind == "equal":
                shown = order[start:end]
            else:
                shown = order[end:end] = [(new, [False] * len(frames)) for new in frame[first:last]]
            for _, when in shown:
                when[number] = True
    return order


def _switched(when: list[bool], total_ms: int) -> str:
    """The start of a group that is visible only in some frames."""
    changes = [0, *(i for i in range(1, len(when)) if when[i] != when[i - 1])]
    words = ["visible" if when[i] else "hidden" for i in changes]
    times = [f"{i * FRAME_MS / total_ms:.4f}".rstrip("0").rstrip(".") for i in changes]
    return (
        f'<g visibility="{"visible" if when[-1] else "hidden"}" class="{"s" if when[-1] else "c"}">'
        f'<animate attributeName="visibility" calcMode="discrete" repeatCount="indefinite" '
        f'dur="{total_ms / 1000}s" keyTimes="{";".join(times)}" values="{";".join(words)}"/>'
    )
