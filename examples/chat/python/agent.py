import json
import re
from collections.abc import AsyncIterator
from pathlib import Path

from model import words_of

from caxton import Context, Message, Response, is_interrupted

PAGE = Path(__file__).with_name("page.html").read_text(encoding="utf-8")
MESSAGES_MAX = 40
QUESTION_LENGTH_MAX = 4000
ATTEMPTS_MAX = 3

# Each chat is an actor with its own variables. They survive crashes, and new versions of this file.
messages: list[dict[str, str]] = []
# Id of the response that is being written.
answering: str | None = None


async def handle(request: Message, ctx: Context) -> Response:
    path = re.sub(r"^/chats/[^/]+", "", request.headers.get("http-path", ""))
    match request.headers.get("http-method"), path:
        case "GET", "/":
            return Response(PAGE, content_type="text/html; charset=utf-8")
        case "GET", "/messages":
            return Response({"messages": messages, "isAnswering": answering is not None})
        case "POST", "/messages":
            return answer(request.text, ctx)
        case "GET", "/answer":
            return ctx.resume(answering) if answering else Response(status=204)
    return Response("There is nothing here.", status=404)


def answer(question: str, ctx: Context) -> Response:
    """Responds with server-sent events. The answer is finished and kept even if the browser leaves."""
    global answering
    if not question.strip() or len(question) > QUESTION_LENGTH_MAX:
        return Response(f"Write 1 to {QUESTION_LENGTH_MAX} characters.", status=400)
    if answering:
        return Response("Wait for the last answer.", status=409)
    del messages[:-MESSAGES_MAX]
    messages.append({"role": "user", "content": question})
    answering = ctx.stream_id
    return Response(generate(ctx), content_type="text/event-stream")


async def generate(ctx: Context) -> AsyncIterator[str]:
    global answering
    content = ""
    try:
        for attempt in range(1, ATTEMPTS_MAX + 1):
            try:
                async for text in words_of(messages, ctx):
                    content += text
                    yield event(text=text)
            except Exception as error:
                content = ""
                # A crash has cut the connection to the model, which can only begin again.
                if is_interrupted(error) and attempt < ATTEMPTS_MAX:
                    yield event(restart=True)
                    continue
                ctx.log.exception("the model has failed")
                yield event(error="The model has failed. 'caxton agent logs' says why.")
            return
    finally:
        # Also runs when the user has pressed Stop. The words so far are the answer then.
        if content:
            messages.append({"role": "assistant", "content": content})
        answering = None


def event(**fields: object) -> str:
    return f"data: {json.dumps(fields)}\n\n"
