"""The earlier import path of three views. Each view now has its own file."""

from minikafka.viz.views.batching.widget import Batching
from minikafka.viz.views.election.widget import Election
from minikafka.viz.views.offsets.widget import Offsets
from minikafka.viz.views.view import FirstView

__all__ = ["Batching", "Election", "FirstView", "Offsets"]
