"""asyncio without sockets, processes and threads. The runtime of agents has the event loop."""

from . import coroutines, events, exceptions, futures, locks, queues, tasks, taskgroups, timeouts
from .coroutines import *
from .events import *
from .exceptions import *
from .futures import *
from .locks import *
from .queues import *
from .tasks import *
from .taskgroups import *
from .timeouts import *

_PARTS = (coroutines, events, exceptions, futures, locks, queues, tasks, taskgroups, timeouts)
__all__ = [*(name for part in _PARTS for name in part.__all__), "run", "to_thread"]


def run(main, **options):
    raise RuntimeError("asyncio.run() is not there: write 'async def handle(message, ctx)' and await in it")


async def to_thread(function, /, *arguments, **options):
    """Calls the function at once, because there are no threads."""
    return function(*arguments, **options)


# Packages such as anyio extend classes of these parts. They are imported on demand, so that other agents don't grow.
_PARTS_BY_ENDING = {"Protocol": "protocols", "Transport": "transports", "Runner": "runners"}
_PARTS_BY_ENDING |= dict.fromkeys(("StreamReader", "StreamWriter", "StreamReaderProtocol"), "streams")


def __getattr__(name: str) -> object:
    from importlib import import_module

    if name == "subprocess":
        return import_module("asyncio.subprocess")
    for ending, part in reversed(_PARTS_BY_ENDING.items()):
        if name.endswith(ending):
            return getattr(import_module(f"asyncio.{part}"), name)
    raise AttributeError(f"module 'asyncio' has no attribute {name!r}")
