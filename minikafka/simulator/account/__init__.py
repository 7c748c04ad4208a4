"""The one account of a run. Views, sweeps, verdicts and `sim.records()` take their facts from it.

      trace ─► history.py: logs, leaders, commits ─┬─► writes.py ─► fates.py ─┬─► tables.py
                                                   ├─► reads.py ──────────────┘
                                                   ├─► groups.py, clients.py ─► waits.py
                                                   └─► outages.py

These are the main files. totals.py counts the fates over time, and texts.py shortens values.
wait_words.py has the sentences of waits.py, and errors.py the errors that real clients have got.

Each part is read when somebody first asks for it, and is then shared, so nobody may change it.
"""

from __future__ import annotations

from functools import cached_property

from minikafka.simulator.account.entries import Entries
from minikafka.simulator.account.groups import Groups
from minikafka.simulator.account.history import History
from minikafka.simulator.account.reads import Reads
from minikafka.simulator.account.waits import Waits
from minikafka.simulator.account.writes import Writes
from minikafka.simulator.listening.lock import exclusive
from minikafka.trace import Trace


class Account(Entries):
    """What has happened in a run, up to the moment `last`."""

    @cached_property
    def writes(self) -> Writes:
        return Writes(self)

    @cached_property
    def groups(self) -> Groups:
        return Groups(self)

    @cached_property
    def reads(self) -> Reads:
        return Reads(self)

    @cached_property
    def waits(self) -> Waits:
        return Waits(self)


@exclusive
def account_of(trace: Trace, until: int | None = None) -> Account:
    """The account of a whole run, or up to a time in µs. It is kept until the run goes on."""
    account: Account | None = trace.account
    if account is None or not account.is_complete:
        account = Account(History(trace))
        trace.account = account
    return account if until is None else Account(account.history, until)
