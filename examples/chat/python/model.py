import json
import re
from collections.abc import AsyncIterator

from caxton import Context

INSTRUCTIONS = {"role": "system", "content": "Answer briefly, in plain text."}


def words_of(messages: list[dict[str, str]], ctx: Context) -> AsyncIterator[str]:
    """Yields the answer as the model writes it. The packages `openai` and `anthropic` work here too."""
    return from_model(messages, ctx) if ctx.config("model") else stand_in(messages, ctx)


async def from_model(messages: list[dict[str, str]], ctx: Context) -> AsyncIterator[str]:
    body = {"model": ctx.config("model"), "messages": [INSTRUCTIONS, *messages], "stream": True}
    response = await ctx.fetch(f"{ctx.config('url')}/chat/completions", method="POST", json=body, stream=True)
    if not response.ok:
        reason = "\n".join([line async for line in response.lines()])
        raise RuntimeError(f"status {response.status}: {reason}")
    async for line in response.lines():
        if line.startswith("data: {"):
            chunk = json.loads(line.removeprefix("data: "))
            if "error" in chunk:
                raise RuntimeError(chunk["error"]["message"])
            if chunk.get("choices") and (text := chunk["choices"][0]["delta"].get("content")):
                yield text


async def stand_in(messages: list[dict[str, str]], ctx: Context) -> AsyncIterator[str]:
    count = sum(said["role"] == "user" for said in messages)
    text = (
        f"That was your question number {count}. I only stand in for a model: agent.yaml says how to use a real one. "
        "Reload the page or kill the node while I write, and I go on."
    )
    for word in re.split(r"(?<= )", text):
        yield word
        await ctx.sleep(0.08)
