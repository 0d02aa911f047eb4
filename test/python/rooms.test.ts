/** A room in Python, with the client that browsers use. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type Close, connect } from "../../sdk/browser/caxton.ts";
import { until } from "../support/until.ts";
import { WebServer } from "./web-server.ts";

const server = new WebServer();

function join(board: string, name: string) {
  const received: (string | Uint8Array)[] = [];
  const closed = Promise.withResolvers<Close>();
  const room = connect(`${server.origin}/agents/default/board/${board}?${name}`, {
    onmessage: (data) => received.push(data),
    onreset: () => received.push("(reset)"),
    onclose: closed.resolve,
  });
  onTestFinished(() => room.close());
  const next = async (): Promise<string | Uint8Array> => {
    await until(() => received.length > 0);
    return received.shift()!;
  };
  return { room, next, closed: closed.promise };
}

async function pair(board: string) {
  const ada = join(board, "ada");
  expect(await ada.next()).toBe('{"notes":[],"present":["ada"]}');
  const grace = join(board, "grace");
  expect(await grace.next()).toBe('{"notes":[],"present":["ada","grace"]}');
  expect(await ada.next()).toBe("grace has come");
  return { ada, grace };
}

async function factsOf(board: string): Promise<unknown> {
  const to = `default/board/${board}`;
  return JSON.parse(await server.command("message", "ask", "--to", to, "--content", ""));
}

const logsOf = (board: string) => server.command("agent", "logs", "board", "--actor", board);

beforeAll(async () => {
  await server.start();
  await server.deploy("board/agent.py");
}, 120_000);

afterAll(() => server.dispose());

test("a room in Python sends to one socket and to all, and hides them from its state", async () => {
  const { ada, grace } = await pair("talk");
  await grace.room.send(Uint8Array.of(1, 2, 3));
  await grace.room.send("tea");
  expect(await grace.next()).toEqual(Uint8Array.of(3, 2, 1));
  expect([await ada.next(), await grace.next()]).toEqual(Array(2).fill("first 1 grace: tea"));
  expect(await factsOf("talk")).toEqual({ keys: [], sockets: 2 });
});

test("a room in Python closes a socket, and forgets it although on_close raises", async () => {
  const { ada, grace } = await pair("leave");
  await grace.room.send("bye");
  expect(await grace.closed).toEqual({ code: 4001, reason: "as you wish" });
  expect(await ada.next()).toBe("grace has left with 4001");
  expect(await factsOf("leave")).toEqual({ keys: [], sockets: 1 });
  await expect.poll(() => logsOf("leave")).toContain("on_close failed");
});

test("a room in Python runs no on_close for a socket of the destroyed actor before it", async () => {
  const ada = join("ended", "ada");
  await ada.room.send("end");
  expect(await ada.closed).toEqual({ code: 4001, reason: "the end" });
  const inspect = () => server.command("actor", "inspect", "default/board/ended", "-o", "json");
  await until(async () => /"stateKeys": ?0/.test(await inspect()));
  expect(await logsOf("ended")).not.toContain("on_close failed");
});

test("a room in Python runs a retried message that has failed after an await", async () => {
  const { ada, grace } = await pair("retry");
  await ada.room.send("order");
  const letterId = async () => /\b\d+-\d+\b/.exec(await server.command("dead-letter", "list"))?.[0];
  await expect.poll(letterId).toBeDefined();
  await grace.room.send("menu");
  expect(await ada.next()).toBe("first 1 grace: menu");
  await server.command("dead-letter", "retry", (await letterId())!);
  expect(await ada.next()).toBe("first 2 ada: order");
});

test("a room in Python refuses a connection with a Response", async () => {
  expect((await join("club", "stranger").closed).reason).toMatch(/^AGENT_REFUSED: .*403/);
  expect(await factsOf("club")).toEqual({ keys: [], sockets: 0 });
});

test("a room in Python keeps its sockets over a kill and a new version, and loses no message", async () => {
  const { ada, grace } = await pair("crash");
  await ada.room.send("before");
  const during = ada.room.send("during");
  await server.start();
  expect(await during).toBe(true);
  await server.deploy("board/agent.py", "second");
  await grace.room.send("after");
  for (const { next } of [ada, grace]) {
    expect([await next(), await next(), await next()]).toEqual([
      "first 1 ada: before",
      "first 2 ada: during",
      "second 3 grace: after",
    ]);
  }
  const writers = await fetch(`${server.origin}/agents/default/board/crash/writers`);
  expect(await writers.text()).toBe("ada grace");
});
