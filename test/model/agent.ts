/** The agent `list` of the test of features together. Each of its actors keeps the items that it has got. */

export const AGENT = { namespace: "default", name: "list" };
/** Key of the actor that has the WebSocket. */
export const ROOM = "room";

const route = { method: "GET", key: "{key}", public: true };
export const SPEC = {
  attemptsMax: 1,
  http: [
    // The close of a lost socket would be a turn at an unknown time.
    { ...route, path: "/socket/{key}", websocket: true, sockets: { resumeMs: 3_600_000 } },
    { ...route, path: "/{key}" },
  ],
};

/** Length to which spaces fill the messages and replies of a large item. It exceeds the default `effectsBytesMax`. */
const LARGE_BYTES = 530_000;

export const padded = (item: string): string =>
  item.padEnd(item.endsWith("large") ? LARGE_BYTES : 0);

export const addressOf = (key: string): string => `default/list/${key}`;
export const keyOf = (address: string): string => address.split("/")[2]!;
/** A fork of the room closes the sockets that it has inherited, at an unknown time. */
export const hasKnownTurns = (key: string): boolean => !key.startsWith(`${ROOM}-fork`);

/**
 * The list is in a variable and in the key-value state. Reading the latter wakes no actor. An item `KEY:REST` is passed on to
 * that actor. A flaky item fails after an `await` when the actor gets it for the first time. An endless item is added when it is
 * cancelled. A task's item is added as its program returns it.
 */
export const sourceOf = (version: number): string => `
const items = [];
const padded = (item, text = item) => (item.endsWith("large") ? text.padEnd(${LARGE_BYTES}) : text);
async function add(item, ctx) {
  const isFirstTry = item.startsWith("flaky") && !items.includes("tried " + item);
  items.push(isFirstTry ? "tried " + item : item);
  ctx.state.put("items", JSON.stringify(items));
  ctx.state.put("version", "${version}");
  ctx.sockets.broadcast({ item: items.at(-1) });
  const [key, rest] = item.split(":");
  if (rest !== undefined) ctx.send("default/list/" + key, padded(rest));
  if (!isFirstTry) return;
  await ctx.sleep(0);
  throw new Error("version ${version} has failed");
}
export async function onMessage(message, ctx) {
  const item = message.headers["x-item"] ?? message.text.trimEnd();
  if (item === "destroy") return ctx.destroy();
  if (item.startsWith("endless")) {
    try {
      await ctx.sleep(1e9);
    } finally {
      await ctx.sleep(0);
      await add(item, ctx);
    }
  } else if (item.startsWith("task")) {
    const result = await ctx.task("items", padded(item), { idempotencyKey: item });
    await add(result.text.trimEnd(), ctx);
  } else if (item !== "") await add(item, ctx);
  if (message.headers["x-item"] === undefined) return padded(item, JSON.stringify(items));
  const left = [...items];
  const pull = async (stream) => {
    await ctx.sleep(0);
    if (left.length === 0) stream.close();
    else stream.enqueue(new TextEncoder().encode(left.splice(0, 10).join("\\n") + "\\n"));
  };
  return new Response(new ReadableStream({ pull }));
}
export function onOpen(socket) {
  socket.send({ items });
}
export async function onSocketMessage(socket, message, ctx) {
  await add(message.text.trimEnd(), ctx);
}`;
