"""What exists only so that the programs and the data of earlier releases keep working.

You need none of it to understand minikafka. If you move a module, add a line to old_paths.py.
"""
