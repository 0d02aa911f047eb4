from caxton import Context, Message

# Each actor has its own variables. They survive crashes of the server, and new versions of this file.
greeted = 0


async def handle(message: Message, ctx: Context) -> str:
    global greeted
    greeted += 1
    return f"Hello {message.text}, you are number {greeted}."
