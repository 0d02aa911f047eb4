/** A turn that exceeds a limit names the limit, the key to raise and the author's line. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { deployScript, LIMIT_CASES, LOW_LIMITS, placeOf } from "./limit-cases.ts";

const SOURCE = `import { work } from "deep";
const kept = [];
const nothing = () => undefined;
const hoard = () => { for (const all = []; ;) all.push(new Uint8Array(1 << 20)); }; // hoard
export async function onMessage({ text }, ctx) {
  if (text === "fuel") for (;;) nothing(); // fuel
  if (text === "state") ctx.state.put("key", "x".repeat(2000)); // state
  if (text === "message") ctx.send("default/script/b", "x".repeat(5000)); // message
  if (text === "effects") for (;;) ctx.emit("topic", "x".repeat(1000)); // effects
  if (text === "timers") for (;;) setTimeout(nothing, 1000); // timers
  if (text === "asks") for (;;) void ctx.ask("default/script/b", ""); // asks
  if (text === "memory") hoard();
  if (text === "package") await work(ctx); // package
  if (text === "wrapped" || text === "caught") {
    try { hoard(); } catch {}
    await ctx.sleep(1);
    if (text === "wrapped") throw new Error("Connection error." + " at".repeat(300) + Date.now());
  }
  if (text === "bug") throw new Error("a bug");
  if (text === "keep") kept.push(new Uint8Array(12 << 20));
  return "done";
}`;
const PACKAGE = `const spin = (depth) => { if (depth > 0) spin(depth - 1); else for (;;); };
const inner = async (ctx) => { await ctx.sleep(1); spin(50); };
const passed = async (ctx) => inner(ctx);
const bridged = (ctx) => new Promise((resolve) => passed(ctx).then((value) => resolve(value)));
export const work = async (ctx) => { await Promise.all([bridged(ctx).finally(() => 0)]); };`;
const FILES = { "index.ts": SOURCE, "node_modules/deep/index.js": PACKAGE };

let server: ServerProcess;
let client: CaxtonClient;

const reasonOf = (text: string, key = text): Promise<string> =>
  client
    .ask(`default/script/${key}`, text)
    .then(String, (error: unknown) => (error as Error).message);

beforeAll(async () => {
  server = await startServerProcess();
  client = connect({ endpoint: server.endpoint });
  await deployScript(client, "script", FILES, { ...LOW_LIMITS, memoryPagesMax: 256 });
});

afterAll(async () => {
  client.close();
  await server.dispose();
});

test.for(LIMIT_CASES)("a turn that exceeds its %s names the key and the line", async (row) => {
  const [text, key, mark = text] = row;
  const reason = await reasonOf(text);
  expect(reason).toContain(`(raise spec.limits.${key}`);
  expect(reason).toContain(`(${placeOf("index.ts", SOURCE, mark)}:`);
});

test("the line that awaits a package is named beside the package's own", async () => {
  const frames = (await reasonOf("package")).match(/at \w+ \(.*?:\d+/g);
  expect(frames).toEqual([
    `at onMessage (${placeOf("index.ts", SOURCE, "package")}`,
    "at spin (node_modules/deep/index.js:1",
  ]);
});

test("an error that hides the lack of memory follows it, even turns and attempts later", async () => {
  await deployScript(client, "retried", FILES, { memoryPagesMax: 256 }, { attemptsMax: 3 });
  await expect(client.ask("default/retried/a", "wrapped")).rejects.toThrow(
    /out of memory.*256 pages.*\n.*index.ts[^]*then: .*Connection error/,
  );
});

test("an anonymous caller of a route gets no call stack", async () => {
  const http = [{ method: "POST", path: "/run", public: true }];
  await deployScript(client, "public", FILES, LOW_LIMITS, { http });
  const url = `http://127.0.0.1:${server.restPort}/agents/default/public/run`;
  const answer = await (await fetch(url, { method: "POST", body: "message" })).text();
  expect(answer).toContain("MESSAGE_TOO_LARGE");
  expect(answer).not.toContain("index.ts");
});

test("a lack of memory that the program survives is logged, and blamed for no other handler", async () => {
  expect((await client.ask("default/script/caught", "caught")).text).toBe("done");
  expect(await reasonOf("bug", "caught")).not.toContain("memory");
  const logged = () => server.log().map((line) => JSON.stringify(line));
  await until(() => logged().some((line) => /script\/caught.*out of memory/.test(line)));
  expect(logged().find((line) => /script\/caught.*out of memory/.test(line))).toContain("index.ts");
});

test("the API counts and lists the actors near their memory limit, until it is raised", async () => {
  await deployScript(client, "keeper", FILES, { memoryPagesMax: 256 });
  await client.ask("default/keeper/large", "keep");
  await client.ask("default/keeper/small", "");
  const near = async () => {
    const { actors } = await client.actors.listActors({ agent: "keeper", nearMemoryLimit: true });
    const { agents } = await client.agents.getActivity({});
    const { actorsNearMemoryLimit } = agents.find(({ name }) => name === "keeper")!;
    return [actorsNearMemoryLimit, actors.map((actor) => [actor.address, actor.nearMemoryLimit])];
  };
  expect(await near()).toEqual([1, [["default/keeper/large", true]]]);
  await deployScript(client, "keeper", FILES, { memoryPagesMax: 512 });
  expect(await near()).toEqual([0, []]);
});
