"""Passes the body of a request through another actor."""


async def handle(message, ctx):
    if "http-path" not in message.headers:
        return message.content
    return (await ctx.ask("default/relay/other", message.content, timeout=120)).content
