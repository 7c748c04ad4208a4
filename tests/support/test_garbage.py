import ast
import gc

from minikafka.support.garbage import parse


class Garbage:
    def __init__(self):
        self.itself = self

    def __del__(self):
        ast.parse("a + b")


def test_a_finalizer_that_parses_does_no_harm():
    gc.collect(0)
    Garbage()
    assert len(parse("a = [b(c)]\n" * 20_000).body) == 20_000
    assert gc.isenabled()
