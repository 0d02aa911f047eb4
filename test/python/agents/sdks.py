"""Uses the packages as their manuals do. A message is the name of a function and its argument."""

import asyncio
import json
from dataclasses import dataclass
from datetime import date

import anthropic
import anyio
import httpx
import jsonschema
import openai
from anthropic import AsyncAnthropic
from caxton import is_interrupted
from openai import AsyncOpenAI
from pydantic import BaseModel, Field, ValidationError

API = "$URL"
gpt = AsyncOpenAI(base_url=f"{API}/v1")
claude = AsyncAnthropic(base_url=API)
web = httpx.AsyncClient(base_url=API, timeout=None, headers={"x-version": "first"})
late = None
kept = []


class Wish(BaseModel):
    item: str = Field(pattern=r"^\w+$")
    # NEW FIELD


@dataclass
class Basket:
    day: date
    wishes: dict[str, list[Wish]]


def asking(text):
    return {"model": "m", "max_tokens": 9, "messages": [{"role": "user", "content": text}]}


async def handle(message, ctx):
    name, _, text = message.text.partition(" ")
    try:
        return await globals()[f"do_{name}"](text, ctx)
    except (openai.APIError, anthropic.APIError, httpx.HTTPError) as error:
        if name == "denied":
            raise
        return {"error": type(error).__name__, "interrupted": is_interrupted(error)}


async def do_gpt(text, ctx):
    return [(await gpt.chat.completions.create(**asking(text))).choices[0].message.content]


async def do_claude(text, ctx):
    return [(await claude.messages.create(**asking(text))).content[0].text]


async def do_gpt_once(text, ctx):
    await gpt.with_options(base_url=f"{API}/once/v1").chat.completions.create(**asking(text))


async def do_claude_once(text, ctx):
    await claude.with_options(base_url=f"{API}/once").messages.create(**asking(text))


async def gpt_words(text):
    async for chunk in await gpt.chat.completions.create(**asking(text), stream=True):
        if chunk.choices[0].delta.content:
            yield chunk.choices[0].delta.content


async def claude_words(text):
    async with claude.messages.stream(**asking(text)) as stream:
        async for word in stream.text_stream:
            yield word


async def do_stream(text, ctx):
    words = []
    while True:
        try:
            async for word in (gpt_words if "gpt" in text else claude_words)(text):
                words.append(word)
                ctx.state.put(text, word)
            return words
        except Exception as error:
            if not is_interrupted(error):
                raise
            words.append("(again)")


async def do_gpt_tool(text, ctx):
    question = {**asking(text), "tools": [openai.pydantic_function_tool(Wish, name="price")]}
    async with gpt.chat.completions.stream(**question) as stream:
        answer = (await stream.get_final_completion()).choices[0].message
    (call,) = answer.tool_calls
    result = {"role": "tool", "tool_call_id": call.id, "content": f"{call.function.parsed_arguments.item} costs 3"}
    question["messages"] += [answer, result]
    return [(await gpt.chat.completions.create(**question)).choices[0].message.content]


async def do_claude_tool(text, ctx):
    question = {**asking(text), "tools": [{"name": "price", "input_schema": Wish.model_json_schema()}]}
    async with claude.messages.stream(**question) as stream:
        answer = await stream.get_final_message()
    (call,) = answer.content
    result = {"type": "tool_result", "tool_use_id": call.id, "content": f"{call.input['item']} costs 3"}
    question["messages"] += [{"role": "assistant", "content": answer.content}, {"role": "user", "content": [result]}]
    return [(await claude.messages.create(**question)).content[0].text]


async def do_blocking(text, ctx):
    calls = {
        "httpx": lambda: httpx.get(f"{API}/echo"),
        "openai": lambda: openai.OpenAI(base_url=API).chat.completions.create(**asking("a")),
        "anthropic": lambda: anthropic.Anthropic(base_url=API).messages.create(**asking("a")),
        "proxy": lambda: httpx.AsyncClient(proxy=API),
    }
    try:
        calls[text]()
    except (RuntimeError, ValueError) as error:
        return [str(error)]


async def do_validate(text, ctx):
    found = [error.validator for error in jsonschema.Draft202012Validator(Wish.model_json_schema()).iter_errors(json.loads(text))]
    try:
        basket = Basket(date(2030, 1, 2), {"today": [Wish.model_validate_json(text)]})
    except ValidationError as error:
        return found + [one["type"] for one in error.errors()]
    ctx.state.put("basket", basket)
    return [basket, ctx.state.get_json("basket")]


async def do_get(text, ctx):
    response = await web.get(text, follow_redirects=True)
    history = [one.status_code for one in response.history]
    return {"history": history, "reason": response.reason_phrase, "length": len(response.text), "start": response.text[:999]}


async def do_post(text, ctx):
    await web.post(text)


async def do_upload(text, ctx):
    async def chunks():
        for _ in range(3):
            yield b"x" * 200_000

    responses = await asyncio.gather(web.put("/echo", content=chunks()), web.post("/echo", files={"f": ("é.txt", b"tea")}))
    return [response.json() for response in responses]


async def do_impatient(text, ctx):
    await web.get(text, timeout=0.2)


async def do_leave(text, ctx):
    async with web.stream("GET", "/endless?unread"):
        pass
    with anyio.CancelScope() as scope:
        async with web.stream("GET", "/endless?cancelled") as response:
            async for _ in response.aiter_lines():
                scope.cancel()
    return [scope.cancelled_caught, await anyio.to_thread.run_sync(len, "tea")]


async def do_write(text, ctx):
    async with web.stream("GET", f"/endless?{text}") as response:
        return [line async for line in response.aiter_lines()]


async def do_denied(text, ctx):
    await gpt.with_options(base_url=f"{API}/forbidden", max_retries=0).chat.completions.create(**asking(text))


async def do_grouped(text, ctx):
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(web.post(text))
    except ExceptionGroup as error:
        return [is_interrupted(error)]


async def do_keep(text, ctx):
    global late
    late = AsyncAnthropic(base_url=API)
    kept.append(await gpt.chat.completions.parse(**asking(text), response_format=Wish))
    kept.append(await late.messages.create(**asking(text)))
    kept.append(await web.get("/login", follow_redirects=True))
    return await do_claude(text, ctx)


async def do_kept(text, ctx):
    parsed, message, response = kept
    again = await late.messages.create(**asking(text))
    headers = (await web.get("/echo")).json()["headers"]
    old = [parsed.choices[0].message.parsed, message.content[0].text, response.json()["method"]]
    return [*old, again.content[0].text, headers["cookie"], headers["x-version"]]
