"""The request handlers. api_table.py says which one serves each API.

Every file has a function `handle(broker, now, request)`, which reads the request, calls the state
machine, and returns the response. It returns None if it has called `broker.respond` itself, or has
parked the request.
"""
