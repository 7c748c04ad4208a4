"""The course. Import the public names from `minikafka.lab`.

chapters.py    the chapters in their order
exercises/     `check`
scratch/       the lessons of *Build Kafka*
incidents/     the broken systems of chapter 16
predictions.py, progress.py          what a reader has answered and solved
copies.py, opening.py, source.py     the reader's copies of the chapters and of the code

The other files keep the cells of some chapters short.
"""

from functools import partial

from minikafka import moved

__getattr__ = partial(moved.attribute, __name__, "chapters")
