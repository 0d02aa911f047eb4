"""The same as main.ts, for an agent in Python."""

import asyncio
import collections
import sys

sys.path[:0] = [sys.argv[1], f"{sys.argv[1]}/.venv/lib/python3/site-packages"]
from agent import chat


async def main():
    histories = collections.defaultdict(list)
    print("ready", flush=True)
    for line in sys.stdin:
        name, text = line.rstrip("\n").split(" ", 1)
        print(await chat(histories[name], text), flush=True)


asyncio.run(main())
