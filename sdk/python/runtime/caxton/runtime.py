"""Connects an agent to the host. The host calls the functions that `serve` registers."""

import asyncio
import gc
import importlib
import inspect
import json
import sys
from asyncio import events

import _caxton

from . import adapters, codes, handlers, standard
from .context import Context
from .failure import REFUSED, how_failed, release_reserve
from .message import Message
from .upgrade import files, initial
from .upgrade.initial_tasks import remember_tasks
from .upgrade.migrations import migrations_of
from .upgrade.receive import Import
from .upgrade.shapes import ABSENT

# Numbers of the functions that the host calls, as in src/actors/wasm/python/python-guest.ts.
_FAILED, _START, _DELIVER, _EXPORT_STATE, _IMPORT_STATE = 0, 3, 4, 5, 6

# First byte of an import whose exported state the host gives in parts.
_WITH_INSTRUCTIONS = 2
# As in src/actors/message/large-bodies.ts.
_BODY_DIGEST_BYTES = 32
# As in sdk/agent/runtime/large-bodies.ts.
_LARGE_REQUEST_BYTES = 256 * 1024

_agent = None
# Takes all messages of an agent that has an app or functions for sockets.
_dispatch = None
_migrations = {}


def _fail(error):
    release_reserve()
    how, reason = how_failed(error)
    (_caxton.refuse if how == REFUSED else _caxton.fail)(reason)


def _is_asgi(app: object) -> bool:
    """Whether the value takes (scope, receive, send). Agents have other values with the name app too."""
    function = app if inspect.isroutine(app) else type(app).__call__
    code = getattr(function, "__code__", None)
    names = () if code is None else code.co_varnames[: code.co_argcount]
    return [name.lstrip("_") for name in names[-3:]] == ["scope", "receive", "send"]


def _start(_):
    """Runs the top level of the agent's files. Each actor starts with a copy of the memory after it."""
    global _agent, _dispatch, _migrations
    _caxton.serve(_START, None)
    _agent = importlib.import_module(_entry)
    app = _agent.app if _is_asgi(getattr(_agent, "app", None)) else None
    has_room = any(callable(getattr(_agent, name, None)) for name in ("on_open", "on_socket_message", "on_close"))
    if app is not None or has_room:
        from .web.entry import dispatcher_of

        _dispatch = dispatcher_of(_agent, app, has_room)
    elif not callable(getattr(_agent, "handle", None)):
        hint = ", and its app is no ASGI application, such as one of FastAPI" if hasattr(_agent, "app") else ""
        raise TypeError(f"the agent has no function handle(message, ctx){hint}")
    for name in ("export_state", "import_state"):
        if asyncio.iscoroutinefunction(getattr(_agent, name, None)):
            raise TypeError(f"{name} must not be async")
    _migrations = migrations_of(_agent)
    adapters.after_top_level()
    initial.start(_agent.migrations if _migrations else ABSENT)
    remember_tasks()
    if app is not None:
        from .upgrade.startup.record import record_state

        record_state()
    # The collector would write to each object, so that an actor's image had most of the memory.
    gc.collect()
    gc.freeze()
    return 0


def _handle(message: Message, ctx: Context) -> object:
    handle = _dispatch or _agent.handle
    # A part of a large body has a performative without a code, and its request a digest as content. Few other messages have.
    data = message._bytes
    if (data[6] == codes.OTHER or data[20] == _BODY_DIGEST_BYTES) and "http-body" in message._web_headers:
        from .web.bodies import receive

        return receive(message, ctx, handle)
    # Frameworks keep their copies of earlier bodies in cycles, and the collector counts objects, not bytes.
    if len(data) > _LARGE_REQUEST_BYTES and "http-method" in message._web_headers:
        gc.collect()
    return handle(message, ctx)


def _deliver(data):
    standard.forget_seed()
    flags = data[4]
    if flags & (codes.REPLY | codes.FAILURE | codes.TIMER | codes.CANCEL):
        number = int.from_bytes(data[24:32], "little")
        if flags & codes.CANCEL:
            handlers.ended_by_host(number)
        elif flags & codes.TIMER:
            handlers.fired(number)
        else:
            handlers.answered(Message(data), number, flags & codes.FAILURE != 0)
    else:
        message = Message(data)
        handlers.begin(message, lambda handler: _handle(message, Context(handler)))
    return handlers.run()


# The last result of `export_state`.
_exported: list[object] = []


def _export_state(request):
    """docs/internals/storage-format.md describes the requests. Without one, the agent's own function exports."""
    asked = json.loads(request) if request else None
    if asked is None or asked["kind"] == "json":
        from .upgrade.hooks import packed

        if not hasattr(_agent, "export_state"):
            return None
        # The host asks for JSON after a result that only Python reads. A second call could find the state drained.
        if asked is None or not _exported:
            _exported[:] = [_agent.export_state()]
        return packed(_exported[0], asked is None)
    if asked["kind"] == "describe":
        return json.dumps({"migrations": [*_migrations]}).encode()
    from .upgrade.export import export_variables

    return export_variables([*_migrations], asked.get("isComplete", False))


def _import_state(data):
    request = json.loads(data[1:]) if data[0] == _WITH_INSTRUCTIONS else None
    if request is not None and request["kind"] == "variables":
        return Import(request, _migrations).run(_pull).encoded()
    from .upgrade.hooks import import_checked, unpacked

    if request is not None:
        return import_checked(_agent, request, _pull).encoded()
    if not hasattr(_agent, "import_state"):
        return 0
    _agent.import_state(unpacked(data, []))
    return 1


def _pull():
    return _caxton.config_get(b"\0carried")


_entry = sys.modules["_caxton_boot"].Program.entry
events._set_running_loop(handlers.loop)
sys.set_asyncgen_hooks(finalizer=handlers.finish_generator)
standard.install()
if "caxton.library" in sys.modules["_caxton_boot"].Program.modules:
    importlib.import_module("caxton.library").install()
adapters.install()
files.install(initial.add_late, initial.importing)
for number, function in (
    (_FAILED, _fail),
    (_START, _start),
    (_DELIVER, _deliver),
    (_EXPORT_STATE, _export_state),
    (_IMPORT_STATE, _import_state),
):
    _caxton.serve(number, function)
