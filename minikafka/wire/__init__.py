"""Kafka's binary protocol, without sockets.

connection   a byte stream  <->  requests and responses
messages/    one class per message, for all versions
schema       turns a class into an encoder and a decoder
types        field types: integers, strings, arrays, tags
errors       error codes
"""
