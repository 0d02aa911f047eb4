"""An agent of pydantic-ai with tools, which remembers its conversation."""

from pydantic_ai import Agent
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

agent = Agent(OpenAIChatModel("m", provider=OpenAIProvider(base_url="$URL/v1")), instructions="first")
history = []


@agent.tool_plain
def price(item: str) -> str:
    """Returns the price of an item."""
    return f"{item} costs 3"


async def handle(message, ctx):
    if message.text.endswith("streamed"):
        async with agent.run_stream(message.text, message_history=history) as result:
            text = "".join([words async for words in result.stream_text(delta=True)])
    else:
        result = await agent.run(message.text, message_history=history)
        text = result.output
    history.extend(result.new_messages())
    return [text, len(history)]
