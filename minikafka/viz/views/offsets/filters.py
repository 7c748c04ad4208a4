"""What `group=` and `client=` leave in the pictures of `Offsets` and `Groups`."""

from __future__ import annotations

from minikafka.viz.kit.run import check_choice, id_of
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.logs import Logs


class Choice:
    """The `partitions`, `readers` and `groups` that a view draws for `group=` and `client=`.

    A consumer comes with its group's commits, and a producer with the logs that it has written.
    Raises ValueError for a name that the run does not have.
    """

    def __init__(self, logs: Logs, group: str | None, client: str | None) -> None:
        run = logs.run
        self._logs = logs
        self._group = group

        # Begin with everything that the run has.
        self.partitions = run.partitions
        self.readers = {name for cursors in logs.cursors.values() for name in cursors}
        clients = {*logs.settings, *self.readers, *logs.members}
        group_of = {name: logs.group_of(name, run.last) for name in clients}
        self.groups = _all_groups(logs)
        check_choice("group", group, self.groups)
        writes = run.account.writes.all
        named = _clients_called(client, {*group_of, *(write.producer for write in writes)}, logs)

        # Keep what belongs to the group.
        members = {name for name in group_of if group_of[name] == group}
        if group is not None:
            self.groups = {group}
            self.readers &= members
            reads = run.account.reads.all
            self.readers.update(read.consumer for read in reads if read.group == group)

        # Keep what belongs to the client.
        written = {write.partition for write in writes if write.producer in named}
        if written and not named & self.readers:
            self.partitions = [each for each in run.partitions if each in written] or run.partitions
        elif named:
            self.readers &= named
            self.groups &= {group_of.get(name) for name in named}
        self.clients = named or (members if group else None)  # None stands for all

    def has(self, deed: Deed) -> bool:
        """Whether to show a `Deed`. Reads and commits count only for chosen readers and groups."""
        if deed.kind in ("read", "begin", "seek", "reset"):
            is_in = not self._group or self._logs.is_in(self._group, deed.who, deed.moment)
            return is_in and deed.who in self.readers
        return deed.kind != "commit" or deed.who in self.groups


def _all_groups(logs: Logs) -> set[str]:
    groups = {name for partition in logs.run.partitions for name in partition.commits}
    configured = (settings.get("group_id") for settings in logs.settings.values())
    groups.update(filter(None, configured), logs.run.account.groups.by_name)
    return groups


def _clients_called(name: str | None, clients: set[str], logs: Logs) -> set[str]:
    """The clients with this name, or else with this id. Raises ValueError for an unknown name."""
    named = {client for client in clients if name in (client, logs.name(client))}
    if not named:  # in a program, a client's id is not its name
        starts = logs.run.history.index.calls("configure")
        named = clients & {call.node for call in starts if id_of(call.node, call.what) == name}
    if not named:
        check_choice("client", name, map(logs.name, clients))
    return named
