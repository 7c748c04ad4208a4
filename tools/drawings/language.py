"""The figure in LANGUAGE.md. language.js draws it with the widgets' own functions."""

import json
from pathlib import Path

import quickjs

from minikafka.viz.render.javascript import picture_of
from minikafka.viz.render.linker import linked, read_module
from minikafka.viz.render.shapes import Picture

SOURCE = Path(__file__).with_suffix(".js")


def picture(width: int) -> Picture:
    call = f"JSON.stringify($modules.language.still({{ width: {width} }}))"
    script = linked("glyphs") + read_module(SOURCE).script + call
    return picture_of(json.loads(quickjs.Context().eval(script)))
