"""`minikafka acls | users`: who can log in, and what each user may do.

$ minikafka users add alice
$ minikafka acls add --principal User:alice --producer --topic alice- --pattern prefixed
"""

from __future__ import annotations

import sys
from dataclasses import asdict
from itertools import product
from typing import TYPE_CHECKING, Any

import click

from minikafka.cli.common import Group, Server, as_json, bootstrap, in_words, show, warn
from minikafka.cli.connection_check import administer, require

if TYPE_CHECKING:
    from minikafka.engine.admin import Acl

RESOURCES = ("topic", "group", "transactional_id")
ROLES = {
    "producer": {
        "topic": ["write", "describe", "create"],
        "transactional_id": ["write", "describe"],
    },
    "consumer": {"topic": ["read", "describe"], "group": ["read"]},
}
"""The operations that --producer and --consumer stand for, as in kafka-acls."""
LONGEST_PASSWORD = 1 << 16


@click.group(cls=Group)
def acls() -> None:
    """List, add and remove ACLs."""


def selection(command: Any) -> Any:
    """Add the options that name principals and resources."""
    text = "The cluster itself."
    command = click.option("--cluster", is_flag=True, help=text)(command)
    for kind in reversed(RESOURCES):
        text = f'A {kind.replace("_", " ")}, or "*" for all; can be repeated.'
        option = f"--{kind.replace('_', '-')}"
        command = click.option(option, multiple=True, metavar="NAME", help=text)(command)
    text = 'Such as User:alice, or "User:*" for all users; can be repeated.'
    return click.option("--principal", multiple=True, metavar="User:NAME", help=text)(command)


def rights(command: Any) -> Any:
    """Add the options that say what the principals may do."""
    options = [
        click.option(
            "--operation",
            multiple=True,
            metavar="NAME",
            help="Such as read, write, describe or all; can be repeated.",
        ),
        click.option("--producer", is_flag=True, help="The operations that a producer needs."),
        click.option("--consumer", is_flag=True, help="The operations that a consumer needs."),
        click.option(
            "--pattern",
            type=click.Choice(["literal", "prefixed"], case_sensitive=False),
            default="literal",
            help="With prefixed, each NAME stands for all names that begin with it.",
        ),
        click.option("--deny", is_flag=True, help="Forbid the operations instead."),
        click.option("--host", default="*", metavar="IP", help="Only for clients at this address."),
    ]
    for option in reversed(options):
        command = option(command)
    return command


def resources(options: dict[str, Any]) -> list[tuple[str, str]]:
    named = [(kind, name) for kind in RESOURCES for name in options[kind]]
    return named + [("cluster", "")] * bool(options["cluster"])


def named_acls(options: dict[str, Any]) -> list[Acl]:
    """One ACL for each principal, resource and operation in the options."""
    from minikafka.engine.admin import Acl

    roles = [ROLES[role] for role in ROLES if options[role]]
    if not (options["principal"] and resources(options) and (roles or options["operation"])):
        raise click.UsageError(
            "specify --principal, a resource such as --topic, and --operation, --producer or "
            "--consumer"
        )
    if (roles and not options["topic"]) or (options["consumer"] and not options["group"]):
        raise click.UsageError("--producer needs --topic, and --consumer needs --topic and --group")
    permission, found = "deny" if options["deny"] else "allow", set()
    for principal, (kind, name) in product(options["principal"], resources(options)):
        if ":" not in principal:
            raise click.UsageError(f"a principal has a type: write User:{principal}")
        if not name and kind != "cluster":
            raise click.UsageError(f'--{kind.replace("_", "-")} needs a name, or "*" for all')
        words = [*options["operation"], *(word for role in roles for word in role.get(kind, ()))]
        if not words:
            raise click.UsageError(f"specify an --operation for the {kind.replace('_', ' ')}")
        how = "literal" if kind == "cluster" else options["pattern"], permission, options["host"]
        found |= {Acl(principal, word, kind, name, *how) for word in words}
    return sorted(found)


@acls.command("list")
@selection
@bootstrap
@as_json
def list_acls(server: Server, json_: bool, **options: Any) -> None:
    """Show all ACLs, or those for some principals or resources.

    A resource also selects the prefixes and wildcards that cover it.
    """
    chosen: list[tuple[str, str | None]] = [*resources(options)] or [("any", None)]
    found: set[Acl] = set()
    with administer(server) as admin:
        for principal, (kind, name) in product(options["principal"] or [None], chosen):
            found.update(admin.describe_acls(principal, "any", kind, name, "match"))
    show([asdict(acl) for acl in sorted(found)], json_)


@acls.command("add")
@selection
@rights
@bootstrap
@as_json
def add_acls(server: Server, json_: bool, **options: Any) -> None:
    """Add ACLs, and print them."""
    wanted = named_acls(options)
    with administer(server) as admin:
        admin.create_acls(wanted)
    show([asdict(acl) for acl in wanted], json_)


@acls.command("remove")
@selection
@rights
@bootstrap
@as_json
def remove_acls(server: Server, json_: bool, **options: Any) -> None:
    """Remove the ACLs that `add` adds with the same options, and print them."""
    wanted = named_acls(options)
    with administer(server) as admin:
        removed = admin.delete_acls(wanted)
    if not removed:
        raise click.ClickException("there is no such ACL; `minikafka acls list` lists them")
    show([asdict(acl) for acl in removed], json_)
    for acl in sorted({*wanted} - {*removed}):
        warn(f"there was no such ACL: {in_words(asdict(acl))}")


@click.group(cls=Group)
def users() -> None:
    """List, add and remove SCRAM users."""


@users.command("list")
@bootstrap
@as_json
def list_users(server: Server, json_: bool) -> None:
    """Show the users, with their mechanisms."""
    with administer(server) as admin:
        found = admin.describe_user_scram_credentials()
    show([{"user": user, "mechanisms": tuple(sorted(found[user]))} for user in found], json_)


@users.command("add")
@click.argument("user")
@bootstrap
def add_user(user: str, server: Server) -> None:
    """Add a user, or change a user's password.

    The command asks for the password, or reads it from the first line of standard input. It is
    valid for SCRAM-SHA-256 and SCRAM-SHA-512.
    """
    from minikafka.cli.text_files import text_lines
    from minikafka.engine.security.scram import MECHANISMS

    with administer(server) as admin:
        if sys.stdin.isatty():
            password = click.prompt("Password", hide_input=True, confirmation_prompt=True, err=True)
        else:
            password = next(text_lines(sys.stdin.buffer, LONGEST_PASSWORD), b"").decode()
        if not password or password != password.strip():  # clients trim their configs
            raise click.UsageError("the password must not be empty, or begin or end with a space")
        for mechanism in MECHANISMS:
            admin.alter_user_scram_credentials({user: password}, mechanism=mechanism)


@users.command("remove")
@click.argument("user")
@bootstrap
def remove_user(user: str, server: Server) -> None:
    """Remove a user's password. The user's ACLs and open connections stay."""
    with administer(server) as admin:
        found = admin.describe_user_scram_credentials()
        require("user", [user], found)
        for mechanism in found[user]:
            admin.alter_user_scram_credentials({user: None}, mechanism=mechanism)
