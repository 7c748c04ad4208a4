"""Runs nodes in virtual time, with a simulated network, simulated disks and faults.

simulator.py is the interface, and clock.py runs the events. The other files beside them are the
simulated world, and the folders build on it:

account/    what has happened in a run: each record's fate, the logs, the groups
programs/   a user's code as a simulated process
listening/  real clients that join a simulated cluster
replay/     playing a story with faults
"""
