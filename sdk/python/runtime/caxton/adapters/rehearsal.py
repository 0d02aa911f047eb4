"""Runs the usual calls of openai and anthropic at a deployment, against fixed answers that never leave the interpreter.

A first call imports hundreds of modules and builds validators. Each new actor would otherwise do that in a turn so long that
the agent's next turns move to the slower thread for long turns, and would keep the result in its own image.
"""

import asyncio
import json
import sys
import time
from asyncio import events
from collections.abc import Callable, Coroutine
from contextlib import suppress
from importlib import import_module
from typing import Any

from ..loop import Loop
from ..upgrade.files import mentioned

_SCHEMA = {"type": "object", "properties": {}}
_QUESTION = {"model": "m", "messages": [{"role": "user", "content": "a"}]}


def rehearse() -> None:
    # The clock stands still only at a deployment. An actor that runs the top level itself would gain nothing.
    if time.time() > 1:
        return
    with suppress(ImportError):
        import_module("anyio._backends._asyncio")
    if "openai" in sys.modules:
        # A program that names neither API calls them through a framework.
        if "completions" in mentioned or "responses" not in mentioned:
            _run(_chat_completions)
        if "responses" in mentioned or "completions" not in mentioned:
            _run(_responses)
    if "anthropic" in sys.modules:
        _run(_messages)


def _run(calls: Callable[[], Coroutine[Any, Any, None]]) -> None:
    """Uses a loop of its own, so that tasks of the top level don't start. A failure only leaves the work to actors."""
    agents_loop, loop = asyncio.get_running_loop(), Loop(_refuse_timer)  # type: ignore[abstract, no-untyped-call]
    loop.set_exception_handler(lambda *_: None)  # type: ignore[no-untyped-call]
    events._set_running_loop(loop)
    try:
        task = asyncio.Task(calls(), loop=loop)
        loop.run_ready()
        task.cancel()
    finally:
        events._set_running_loop(agents_loop)


def _refuse_timer(context: object) -> None:
    raise RuntimeError("a deployment has no timers")


def _client(package: str, name: str, whole: Any, stream: list[dict[str, Any]]) -> Any:
    base = import_module(f"{package}._base_client")
    httpx = getattr(base, "httpx2", None) or base.httpx
    events_text = "".join(f"event: {event.get('type', '')}\ndata: {json.dumps(event)}\n\n" for event in stream)

    def answer(request: Any) -> Any:
        if json.loads(request.content).get("stream"):
            return httpx.Response(200, headers={"content-type": "text/event-stream"}, text=events_text)
        return httpx.Response(200, json=whole)

    http_client = httpx.AsyncClient(transport=httpx.MockTransport(answer))
    client = getattr(sys.modules[package], name)(api_key="none", http_client=http_client, max_retries=0)
    # The key is random. After a random number, each actor would run the top level again.
    client._idempotency_key = str
    return client


async def _chat_completions() -> None:
    call = {"index": 0, "id": "t", "type": "function", "function": {"name": "f", "arguments": "{}"}}
    message = {"role": "assistant", "content": "a", "tool_calls": [call]}
    head = {"id": "c", "created": 0, "model": "m", "usage": {"prompt_tokens": 0, "completion_tokens": 0, "total_tokens": 0}}
    choice = {"index": 0, "finish_reason": "stop"}
    whole = {**head, "object": "chat.completion", "choices": [{**choice, "message": message}]}
    chunk = {**head, "object": "chat.completion.chunk", "choices": [{**choice, "delta": message}]}
    completions = _client("openai", "AsyncOpenAI", whole, [chunk]).chat.completions
    tools = [{"type": "function", "function": {"name": "f", "parameters": _SCHEMA}}]
    completion = await completions.create(**_QUESTION, tools=tools)
    completion.model_dump()
    async for _ in await completions.create(model="m", messages=[completion.choices[0].message], tools=tools, stream=True):
        pass


async def _responses() -> None:
    text = {"type": "output_text", "text": "a", "annotations": []}
    message = {"type": "message", "id": "m", "role": "assistant", "status": "completed", "content": [text]}
    call = {"type": "function_call", "call_id": "t", "name": "f", "arguments": "{}"}
    whole = {"id": "r", "object": "response", "created_at": 0, "model": "m", "output": [message, call]}
    delta = {"type": "response.output_text.delta", "delta": "a"}
    responses = _client("openai", "AsyncOpenAI", whole, [delta, {"type": "response.completed", "response": whole}]).responses
    tools = [{"type": "function", "name": "f", "parameters": _SCHEMA}]
    await responses.create(model="m", input=_QUESTION["messages"], tools=tools)
    async for _ in await responses.create(model="m", input="a", stream=True):
        pass


async def _messages() -> None:
    text, call = {"type": "text", "text": "a"}, {"type": "tool_use", "id": "t", "name": "f", "input": {}}
    usage = {"input_tokens": 0, "output_tokens": 0}
    whole = {"id": "m", "type": "message", "role": "assistant", "model": "m", "content": [text, call], "usage": usage}
    stream: list[dict[str, Any]] = [
        {"type": "message_start", "message": {**whole, "content": []}},
        {"type": "content_block_start", "index": 0, "content_block": text},
        {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": "a"}},
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": usage},
        {"type": "message_stop"},
    ]
    messages = _client("anthropic", "AsyncAnthropic", whole, stream).messages
    tools = [{"name": "f", "input_schema": _SCHEMA}]
    answer = await messages.create(**_QUESTION, max_tokens=1, tools=tools)
    answer.model_dump()
    async with messages.stream(model="m", max_tokens=1, messages=[{"role": "assistant", "content": answer.content}]) as parts:
        await parts.until_done()
