import { assert, startNode, test } from "caxton/test";

const BOARD = "/agents/default/room/boards/plans";

test("shares notes and presence, and keeps the board after a crash", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  await node.deploy(".", { name: "room" });

  async function join(name: string) {
    const socket = await node.connect(`${BOARD}?name=${name}`);
    /** Skips messages of other types. */
    async function next<T = Record<string, unknown>>(type: string): Promise<T> {
      for (;;) {
        const message = (await socket.next()).json<T & { type: string }>();
        if (message.type === type) return message;
      }
    }
    const names = async () =>
      (await next<{ people: { name: string }[] }>("people")).people.map((one) => one.name).sort();
    return { socket, next, names };
  }

  const left = await join("Left");
  assert.deepEqual(await left.names(), ["Left"]);
  const right = await join("Right");
  assert.deepEqual(await left.names(), ["Left", "Right"]);

  await left.socket.send({ type: "add", id: "a", text: "Buy milk", x: 0.5, y: 7 });
  const note = { id: "a", text: "Buy milk", x: 0.5, y: 1 };
  assert.deepEqual((await right.next("note"))["note"], note);
  await right.socket.send({ type: "edit", id: "b", text: "Too late" });
  assert.equal((await right.next("refused"))["reason"], "This note was deleted.");

  right.socket.close();
  assert.deepEqual(await left.names(), ["Left"]);
  left.socket.close();

  await node.restart();
  const late = await join("Late");
  assert.deepEqual((await late.next("board"))["notes"], [note]);
  late.socket.close();
});
