"""The workshop's slides as its stored notebook has them, and the edits that participants make."""

import json
import re
from pathlib import Path

NOTEBOOKS = Path(__file__).parents[3] / "notebooks"


def sources(name="workshop"):
    cells = json.loads((NOTEBOOKS / f"{name}.ipynb").read_bytes())["cells"]
    return [(cell["cell_type"], "".join(cell["source"])) for cell in cells]


def python_in(markdown):
    return re.findall(r"(?s)```python\n(.*?)\n```", markdown)


def tasks_in(cells):
    """Each task's code, and the lines of its answer."""
    return {
        found[1]: (code, python_in(cells[i + 1][1])[0])
        for i, (_, code) in enumerate(cells)
        if (found := re.search(r'check\("workshop\.(\w+)"', code))
    }


EDITIONS = {"en": sources(), "ko": sources("workshop.ko")}
CELLS = EDITIONS["en"]
TASKS = tasks_in(CELLS)

OPEN_TASK = CELLS[-3][1].replace(
    "# TODO: Read the orders, and fill in the totals.", python_in(CELLS[-2][1])[0]
)
"""The last slide's code, with its answer."""

REPLACED = {
    "key": ['    shop.send("orders", order)'],
    "group": ["members = [a]"],
    "kill": ['topic = mk.NewTopic("orders", replication_factor=1)'],
    "safe": [
        'configs = {"min.insync.replicas": 1}',
        'shop = sim.producer(client_id="shop", acks=1)',
    ],
}
"""What each answer tells participants to replace, unless that is the comment.

Two places get one line of the answer each.
"""

AUDIT = {"b = sim": 'reading["group_id"] = "audit"\nb = sim'}
RESTART = {"billed =": "leader.restart()\nsim.run(20_000)\nbilled ="}
"""The extras of tasks 4 and 5."""


def edited(code, edits):
    for old, new in edits.items():
        assert code.count(old) == 1, old
        code = code.replace(old, new)
    return code


def solved(task, language="en"):
    code, answer = tasks_in(EDITIONS[language])[task]
    places = REPLACED.get(task) or re.findall("# TODO: .*", code)
    lines = answer.splitlines() if len(places) > 1 else [answer]
    return edited(code, dict(zip(places, lines, strict=True)))
