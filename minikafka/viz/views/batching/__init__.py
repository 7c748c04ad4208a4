"""The view `Batching`: a producer's batches. widget.py has its class, and batching.js draws it."""
