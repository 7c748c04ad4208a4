"""What learners may write, with a file for each notebook.

`MISTAKES` has a text in the folded answer, its replacement, and words of the verdict.
`ANSWERS` has right functions that differ from the folded answer.
`STEPS_BACK` takes the folded answer back, one stage at a time: with the replacements in its first
dict, the answer lacks its last stage, and so on.
"""

from importlib import import_module

from minikafka.lab.course.build_kafka import LESSONS

MISTAKES, ANSWERS, STEPS_BACK = {}, {}, {}
for lesson in LESSONS:
    attempts = import_module(f"{__name__}.{lesson}")
    MISTAKES |= attempts.MISTAKES
    ANSWERS |= attempts.ANSWERS
    STEPS_BACK |= getattr(attempts, "STEPS_BACK", {})  # B1 and B3 have no stages
