"""Run a test's own JavaScript function, which can use everything that a widget's modules export."""

import json
from typing import Any

import quickjs

from minikafka.viz.render.linker import linked, modules_of


def evaluated(widget: str, function: str, **arguments: Any) -> Any:
    names = {name for module in modules_of(widget).values() for name in module.exports}
    exports = "Object.assign({}, ...Object.values($modules))"
    call = f"JSON.stringify(({function})({json.dumps(arguments)}))"
    script = f"{{ const {{ {', '.join(names - {'default'})} }} = {exports}; {call} }}"
    return json.loads(quickjs.Context().eval(linked(widget) + script))
