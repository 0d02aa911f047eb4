async def app(scope, receive, send):
    raise RuntimeError("the handler has not let this request pass")


def handle(message, ctx):
    return "refused"
