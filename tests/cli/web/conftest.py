import asyncio
import threading
from contextlib import contextmanager, suppress
from queue import Queue

import pytest


@pytest.fixture(scope="session")
def in_thread():
    """`with in_thread(start) as url:` runs the coroutine `start(on_ready)` during the block."""

    @contextmanager
    def running(start):
        ready = Queue()

        async def main():
            task = asyncio.current_task()
            with suppress(asyncio.CancelledError):
                await start(lambda url: ready.put((url, task)))

        thread = threading.Thread(target=asyncio.run, args=[main()])
        thread.start()
        url, task = ready.get(timeout=60)
        try:
            yield url
        finally:
            task.get_loop().call_soon_threadsafe(task.cancel)
            thread.join()

    return running
