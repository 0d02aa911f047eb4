count = 0


async def handle(message, ctx):
    global count
    count += 1
    return str(count)
