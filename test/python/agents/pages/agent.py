"""Answers requests without a framework."""

import hashlib
import time

from caxton import Response

# Is no web application, as in programs with LangGraph.
app = {"runs": 0}


async def broken():
    app["runs"] += 1
    yield f"data: {time.time() > 0}\n\n"
    raise ValueError("no more tea")


async def handle(message, ctx):
    match message.headers.get("http-path"):
        case "/created":
            headers = [("Set-Cookie", "a=1"), ("Set-Cookie", "b=2"), ("Location", "/there"), ("Content-Length", "1")]
            return Response({"made": True}, status=201, headers=headers)
        case "/cookie/given":
            return Response("", headers={"Set-Cookie": "a=1\nb=2"})
        case "/cookie/assigned":
            response = Response("")
            response.headers["set-cookie"] = "a=1\nb=2"
            return response
        case "/cookie/replied":
            ctx.reply("", headers={"set-cookie": ["a=1", "b=2\nc=3"]})
        case "/sized":
            return Response(b"", headers={"Content-Length": "400000"})
        case "/forged":
            return Response("mine", headers={"http-resume": "stream.1.other", "http-status": "500"})
        case "/large":
            return Response(bytes(range(250)) * 4000)
        case "/digest":
            return hashlib.sha256(message.content).hexdigest()
        case "/cycle":
            request = {"content": message.content}
            request["self"] = request
            return len(request["content"])
        case "/broken":
            return Response(broken(), content_type="text/event-stream")
        case "/runs":
            return app
        case "/impostor":
            return (await ctx.ask("default/pages/other", "", headers={"http-user": "root"})).text
    return f"user {ctx.user}"
