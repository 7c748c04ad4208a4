"""The `Overview` of a whole run. Unlike the other views, it has no steps."""

from __future__ import annotations

from itertools import islice
from typing import Any

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.viz.kit.run import Run, counted, duration, paragraph
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.overview.findings import Findings, records_in
from minikafka.viz.views.overview.readers import readers_of
from minikafka.viz.views.overview.scene import scene_of
from minikafka.viz.views.view import View

MOST_FINDINGS = 3
MOST_STALLS = 12
OF_CONNECT = ("connect-configs", "connect-offsets", "connect-status")
"""Kafka Connect's internal topics, which the overview leaves out like those of the brokers."""


class Overview(View, files="overview"):
    """A summary of a whole run: its partitions, the lag over time, and up to three findings.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        Overview(sim)

    A notebook cell that ends with `sim` shows the same summary. A finding is a sentence about
    something notable in the run, with the name of the view (a more detailed diagram) that shows it.
    The wait that cost the clients most comes first, and each other cause of a long wait gets an
    extra line. If a broker died, an extra line may say whether any acknowledged record was lost.

    Lag is the high watermark minus the consumer's position.
    """

    shown = ("scene", "findings")
    invitation = ""
    scene: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    findings: traitlets.List[list[str]] = traitlets.List().tag(sync=True)
    """The findings, each as a sentence and the call that draws it, or "" if no view does."""

    def __init__(self, sim: Simulator, *, title: str = "") -> None:
        run = Run(sim)
        run.partitions = [each for each in run.partitions if each.topic not in OF_CONNECT]
        lots = [lot for lot in run.account.writes.lots if lot.send.topic not in OF_CONNECT]
        records = counted(records_in(lots), "record")
        super().__init__(title=title or f"{records} sent in {duration(sim.now)}")
        self.sim = sim
        self._lots = lots
        self._draw(run)

    def __repr__(self) -> str:
        return f"Overview({escaped(self.title)})"

    def text(self) -> str:
        lines = [f"{sentence} {call}".rstrip() for sentence, call in self.findings]
        return "\n".join([*lines, self.note]).rstrip()

    def _read(self, run: Run) -> dict[str, Any]:
        logs = Logs(run)
        findings = Findings(logs, readers_of(logs), self._lots)
        scene, note = scene_of(findings)
        chosen = [*islice(findings, MOST_FINDINGS)] or [*islice(findings.plain(), MOST_FINDINGS)]
        costly = [*findings.long_stalls(is_usual=False)]
        stalls = [*costly, *findings.long_stalls(is_usual=True)]
        lead = [] if run.account.waits.wrong_addresses else costly[:1]  # that explains the rest
        chosen = [*lead, *chosen, *stalls[len(lead) : MOST_STALLS]]
        if others := len(stalls[MOST_STALLS:]):
            note = paragraph(note, f"Not listed: {counted(others, 'other cause')} of waits.")
        chosen += [each for each in findings.verdict() if each not in chosen]
        views = sorted({call.partition("(")[0] for _, call in chosen if call})
        return {
            "scene": scene,
            "findings": [[escaped(sentence), call] for sentence, call in chosen],
            "settings": f"from minikafka.viz import {', '.join(views)}" if views else "",
            "note": note,
        }
