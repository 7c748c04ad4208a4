"""The theatre: a view of a story, with a menu of faults.

    story, acts ─► performance.py ─► a simulator ─► Cluster, Election, Failover ─► theatre.js
          ▲                                     └─► targets.py ─► theatre.menu.js ─┐
          └────────────────────────────── one more act ────────────────────────────┘

It draws nothing itself. Each click plays the story again from its start, and the seed makes that
run identical up to the new act. stage.py has what `Theatre` and `TwoTheatres` share.
"""
