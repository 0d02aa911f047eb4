"""A board on which everybody sees the same notes."""

import asyncio

from caxton import Close, Response, Socket

notes = []
writers = set()


def on_open(socket: Socket, ctx):
    name = socket.request.headers["http-query"]
    if name == "stranger":
        return Response("members only", status=403)
    socket.data = {"name": name}
    socket.send({"notes": notes, "present": sorted(one.data["name"] for one in ctx.sockets.list())})
    ctx.sockets.broadcast(f"{name} has come", exclude=socket)


async def on_socket_message(socket, message, ctx):
    if message.content_type == "application/octet-stream":
        socket.send(message.content[::-1])
    elif message.text == "order" and not notes:
        await asyncio.sleep(0.001)
        raise RuntimeError("the board is empty")
    elif message.text == "bye":
        socket.close(4001, "as you wish")
    elif message.text == "end":
        socket.close(4001, "the end")
        ctx.send(ctx.self, "")
        ctx.destroy()
    else:
        notes.append(message.text)
        writers.add(socket)
        ctx.sockets.broadcast(f"first {len(notes)} {socket.data['name']}: {message.text}")


def on_close(socket, close: Close, ctx):
    ctx.sockets.broadcast(f"{socket.data['name']} has left with {close.code}")
    raise ValueError("must not bring the socket back")


async def app(scope, receive, send):
    """Has no lifespan, and says so as ASGI allows."""
    assert scope["type"] == "http"
    names = sorted(socket.data["name"] for socket in writers)
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": " ".join(names).encode()})


def handle(message, ctx):
    return {"keys": ctx.state.list(), "sockets": len(ctx.sockets.list())}
