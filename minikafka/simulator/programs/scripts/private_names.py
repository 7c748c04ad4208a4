"""The private names of Python and of libraries that the simulator reads or replaces.

Any release may drop one. Replacing it would then have no effect, and a script would hang or get a
wrong verdict. So `mk.script` checks this list first. Add each private name that you begin to use.
"""

import platform
import re
import sys
import warnings
from functools import reduce
from importlib.metadata import version
from typing import Any

PRIVATE_NAMES = {
    "_threading_local": "local RLock current_thread",
    "asyncio": "_get_running_loop _set_running_loop _enter_task _leave_task Handle._run",
    "concurrent.futures.thread": "_threads_queues _shutdown _global_shutdown_lock",
    "logging": "_handlerList _handlers _warnings_showwarning root._cache root.manager._disable",
    "multiprocessing.pool": "ThreadPool._setup_queues",
    "queue": "time",
    "selectors": "SelectSelector._fd_to_key",
    "sys": "_getframe _current_frames",
    "threading": "_allocate_lock _time Thread._ident Thread._target",
    "weakref": "finalize._registry",
    "aiokafka": "producer.message_accumulator.BatchBuilder.append",
    "aiokafka.producer.message_accumulator": "MessageAccumulator._txn_manager "
    "MessageAccumulator._batches",
    "kafka.producer.record_accumulator": "RecordAccumulator.append RecordAccumulator.config",
    "kafka": "producer.kafka.PRODUCER_CLIENT_ID_SEQUENCE producer.kafka.AtomicInteger",
    "kafka.producer": "KafkaProducer._closed",
    "kafka.net.selector": "Task NetworkSelector._closed NetworkSelector._pending_tasks",  # 3.0
    "kafka.net.backend": "abstract._BACKENDS",  # 3.1
    "kafka.net.backend.selector": "Task NetworkSelector._closed NetworkSelector._pending_tasks",
}
"""By module. A module that has not been imported is not installed, or is of another version."""

NEWEST_TESTED = {"kafka": "3.0.13", "aiokafka": "0.15.0"}


def check() -> None:
    """Raise ImportError for a missing name, and warn about a client that is newer than we know."""
    for module, names in PRIVATE_NAMES.items():
        for name in names.split():
            if sys.modules.get(module) and not _has(sys.modules[module], name):
                raise ImportError(
                    f"mk.script needs {module}.{name}, which {_release(module)} does not have; "
                    "upgrade minikafka, or use a version that docs/test-your-service.md lists"
                )
    for module, tested in NEWEST_TESTED.items():
        if sys.modules.get(module) and _numbers(_release(module)) > _numbers(tested):
            words = f"{_release(module)} is newer than {tested}, the last one tested with mk.script"
            warnings.warn(f"{words}; check a surprising verdict with that one", stacklevel=4)


def _has(module: Any, name: str) -> bool:
    """An attribute of an instance counts if an `__init__` of its class mentions it."""
    *path, last = name.split(".")
    owner = reduce(lambda found, part: getattr(found, part, None), path, module)
    codes = [getattr(kind.__init__, "__code__", None) for kind in getattr(owner, "__mro__", ())]
    return hasattr(owner, last) or any(code and last in code.co_names for code in codes)


def _release(module: str) -> str:
    package = module.partition(".")[0]
    if package in sys.stdlib_module_names:
        return f"Python {platform.python_version()}"
    number = getattr(sys.modules[package], "__version__", None) or version(package)
    name = "kafka-python" if package == "kafka" else package
    return f"{name} {number}"


def _numbers(text: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", text)[:3]]
