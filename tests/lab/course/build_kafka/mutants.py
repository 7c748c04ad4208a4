"""Small changes of a function, each of which a learner might make by mistake."""

import ast

SWAPS = {
    ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt, ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq, ast.Is: ast.IsNot, ast.IsNot: ast.Is, ast.In: ast.NotIn, ast.NotIn: ast.In,
    ast.Add: ast.Sub, ast.Sub: ast.Add,
}  # fmt: skip
SIMPLE = ast.Expr, ast.Assign, ast.AugAssign, ast.Delete, ast.Raise, ast.Continue, ast.Return


def changes(node):
    """The code that may replace a node."""
    match node:
        case ast.Expr(value=ast.Constant()):
            return  # a docstring
        case ast.Compare(left, [op], [right]):
            yield ast.Compare(left, [SWAPS[type(op)]()], [right])
        case ast.BinOp(left, ast.Add() | ast.Sub() as op, right):
            yield from (ast.BinOp(left, SWAPS[type(op)](), right), left)
        case ast.BoolOp(op, values):
            for i in range(len(values)):
                rest = values[:i] + values[i + 1 :]
                yield ast.BoolOp(op, rest) if rest[1:] else rest[0]
        case ast.UnaryOp(ast.Not(), operand):
            yield operand
        case ast.Constant(bool(value)):
            yield ast.Constant(not value)
        case ast.Constant(0 | 1 as value):  # larger numbers are times, which may differ a little
            yield ast.Constant(value + 1)
        case ast.Call(ast.Name("min" | "max"), [one, other], []):
            yield from (one, other)
        case ast.IfExp(_, one, other):
            yield from (one, other)
        case ast.If(_, body, other) | ast.While(_, body, other):
            yield ast.If(ast.Constant(True), body, other)
        case ast.With(_, body):
            yield ast.If(ast.Constant(True), body, [])
    if isinstance(node, SIMPLE):
        yield ast.Pass()


def compiles(text):
    try:
        return bool(compile(text, "mutant", "exec"))
    except SyntaxError:
        return False


def mutants(code):
    """Yields a description of each change, and the code with it."""
    tree = ast.parse(code)
    for parent in [*ast.walk(tree)]:
        for field, value in ast.iter_fields(parent):
            if field in ("returns", "annotation"):
                continue
            for i, node in enumerate(value if isinstance(value, list) else [value]):
                for new in changes(node):
                    changed = [*value[:i], new, *value[i + 1 :]] if value is not node else new
                    setattr(parent, field, changed)
                    text = ast.unparse(ast.fix_missing_locations(tree))
                    setattr(parent, field, value)
                    if not compiles(text):  # a loop has gone, and left its `break`
                        continue
                    before, after = (ast.unparse(it).partition("\n")[0] for it in (node, new))
                    yield f"{before} -> {after}", text
