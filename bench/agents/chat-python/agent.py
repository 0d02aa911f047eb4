from openai import AsyncOpenAI

client = AsyncOpenAI(base_url="http://model.invalid/v1", api_key="none")
history = []


async def chat(messages, text):
    messages.append({"role": "user", "content": text})
    completion = await client.chat.completions.create(model="m", messages=messages)
    content = completion.choices[0].message.content
    messages.append({"role": "assistant", "content": content})
    return content


async def handle(message, ctx):
    return await chat(history, message.text)
