"""What `group=` and `client=` leave in the pictures of `Offsets` and `Groups`."""

from __future__ import annotations

from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.run import check_choice, id_of


class Choice:
    """A consumer comes with its group's commits, and a producer with the logs that it has written.

    Raises ValueError for a name that the run does not have.
    """

    def __init__(self, logs: Logs, group: str | None, client: str | None) -> None:
        run = logs.run
        self._logs = logs
        self._group = group
        self.partitions = run.partitions
        self.readers = {name for cursors in logs.cursors.values() for name in cursors}
        groups = {name: logs.group_of(name, run.last) for name in {*logs.settings, *self.readers}}
        self.groups = {name for partition in run.partitions for name in partition.commits}
        configured = (settings.get("group_id") for settings in logs.settings.values())
        self.groups.update(filter(None, configured), run.account.groups.by_name)
        writes = run.account.writes.all
        clients = {*groups, *(write.producer for write in writes)}
        check_choice("group", group, self.groups)
        named = {name for name in clients if client in (name, logs.name(name))}
        if not named:  # in a program, a client's id is not its name
            starts = (call for call in run.trace.calls if call.kind == "configure")
            named = clients & {it.node for it in starts if id_of(it.node, it.what) == client}
        if not named:
            check_choice("client", client, map(logs.name, clients))

        members = {name for name in groups if groups[name] == group}
        if group is not None:
            self.groups = {group}
            self.readers &= members
            self.readers.update(it.consumer for it in run.account.reads.all if it.group == group)
        self.clients = named or (members if group else None)  # None stands for all
        written = {write.partition for write in writes if write.producer in named}
        if written and not named & self.readers:
            self.partitions = [each for each in run.partitions if each in written] or run.partitions
        elif named:
            self.readers &= named
            self.groups &= {groups.get(name) for name in named}

    def has(self, deed: Deed) -> bool:
        if deed.kind in ("read", "begin", "seek", "reset"):
            is_in = not self._group or self._logs.is_in(self._group, deed.who, deed.moment)
            return is_in and deed.who in self.readers
        return deed.kind != "commit" or deed.who in self.groups
