"""The state of a cluster at each time of a run, as columns that views and instruments can draw.

trace ─► log_events.py ─► log_columns.py ─► scene.py ─► scene.state.js
"""
