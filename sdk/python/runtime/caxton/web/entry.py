"""Gives each message to the agent's `app`, to its functions for sockets, or to `handle`."""

from collections.abc import Callable
from types import ModuleType
from typing import Any

from ..context import Context
from ..errors import TerminalError
from ..message import Message
from ..upgrade.shapes import note_app

Handle = Callable[[Message, Context], Any]


def is_request(message: Message) -> bool:
    headers = message._web_headers
    return "http-method" in headers and "http-socket-event" not in headers


def dispatcher_of(agent: ModuleType, app: Any, has_room: bool) -> Handle:
    """Returns the function that takes all messages. `app` is None if the agent has no application."""
    serve: Handle | None = None
    room: Handle | None = None
    if app is not None:
        from .asgi import Server

        serve = Server(app).serve
        note_app(app)
    if has_room:
        from .rooms import Room

        room = Room(agent).receive

    def dispatch(message: Message, ctx: Context) -> Any:
        is_socket = "http-socket-event" in message._web_headers
        if is_socket and room is not None:
            return room(message, ctx)
        has_handle = callable(getattr(agent, "handle", None))
        if is_request(message) and serve is not None and not (has_handle and ctx.config("caxton.requestsTo") == "handler"):
            return serve(message, ctx)
        if has_handle:
            return agent.handle(message, ctx)
        if is_socket:
            raise TerminalError(
                "This agent takes no WebSockets. Those of an ASGI app don't work, because each would keep a handler open: "
                "write on_open, on_socket_message and on_close beside it, as in docs/agents/python.md."
            )
        raise TerminalError("This agent takes only the requests of its routes. For other messages, write handle(message, ctx).")

    return dispatch
