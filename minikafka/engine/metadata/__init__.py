"""What the metadata log says.

image.py    the state that results from all records so far
cluster.py  the queries on that state and on the configs that decisions are based on
"""
