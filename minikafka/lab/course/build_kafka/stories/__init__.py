"""The stories that judge a learner's functions, in a file for each notebook (judging.py)."""
