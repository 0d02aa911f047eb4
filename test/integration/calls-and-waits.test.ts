/** To which handler calls and waits belong, how they end, and what deployments and suspensions do to them. */
import { beforeAll, expect, test } from "vitest";
import { sendNoOf } from "../../src/actors/message/message-id.ts";
import {
  actorOf,
  ask,
  base,
  client,
  deploy,
  nextRequest,
  open,
  startWaitingAgent,
  testWaits,
} from "../support/waiting-agent.ts";

const code = `
const DAY_MS = 86_400_000;
let lock = Promise.resolve(), deadline, limit, kept, wake, version = VERSION;

/** Goes through each kind of await before it calls. */
async function speak(ctx, url) {
  await undefined;
  for await (const _ of [1, 2]) await { then: (resolve) => resolve() };
  return ctx.pipe(await fetch(url));
}

const verbs = {
  version: (ctx) => version + " " + ctx.state.getText("note"),
  async locked(ctx, url, then) {
    const before = lock;
    let release;
    lock = new Promise((resolve) => (release = resolve));
    await before;
    const text = await speak(ctx, url).finally(release);
    if (then === "fail") await ctx.sleep(0).then(() => Promise.reject(new Error("later")));
    return text;
  },
  worker(ctx, url) {
    const work = async () => {
      const done = await new Promise((resolve) => (wake = resolve));
      await fetch(url, { method: "POST" }).then(done, ({ code }) => ctx.state.put("note", code));
    };
    work();
  },
  async own(ctx, url) {
    wake(() => {});
    fetch(url, { method: "POST" }).then((response) => response.text()).catch(({ code }) => (kept = code));
    await ctx.sleep(1);
    throw new Error("declined");
  },
  kept: () => kept,
  job: () => new Promise((done) => wake(done)).then(() => Promise.reject(new Error("declined"))),
  async abort(ctx, url, how) {
    const ending = new AbortController();
    const response = await fetch(url, { signal: ending.signal });
    const reader = how === "stream" && response.body.getReader();
    if (reader) await reader.read();
    ending.abort(new Error("enough"));
    return (reader ? reader.read() : response.text()).then(() => "complete", ({ message }) => message);
  },
  async upload(ctx, url) {
    const signal = AbortSignal.timeout(1);
    return fetch(url, { method: "POST", body: new ReadableStream(), signal }).catch(({ name }) => name);
  },
  async bytewise(ctx, url) {
    const transform = (part, out) => part.forEach((byte) => out.enqueue(Uint8Array.of(byte)));
    return ctx.pipe(new Response((await fetch(url)).body.pipeThrough(new TransformStream({ transform }))));
  },
  async clone(ctx, url, redirect) {
    const { status, url: last, redirected, headers } = (await fetch(url, { redirect })).clone();
    return [status, last, redirected, headers.get("x-name")].join();
  },
  get: (ctx, url) => fetch(url).then((response) => response.text()).catch(({ code }) => code),
  post: (ctx, url) => fetch(url, { method: "POST" }).then((response) => response.text()).catch(({ code }) => code),
  raw: (ctx, ...line) => ctx.ask("caxton/http/raw", line.join(" ") + " HTTP/1.1\\r\\n\\r\\n").then(() => "", ({ code }) => code),
  async many(ctx, url) {
    for (let i = 0; i < 20; i++) await Promise.race([i, ctx.sleep(DAY_MS)]);
    for (let i = 0; i < 6; i++) {
      const ending = new AbortController(), { signal } = ending;
      const waits = [ctx.sleep(DAY_MS, { signal }), ctx.event("never", { timeoutMs: DAY_MS, signal }).message];
      const response = fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(DAY_MS)]) });
      await Promise.any([(await response).text(), ctx.sleep(DAY_MS)]);
      ending.abort();
      await Promise.allSettled(waits);
    }
    return "done";
  },
  async race(ctx, how, url) {
    if (how === "await") return (await Promise.race(new Map([[1, kept], [2, "late"]]).values())).text;
    for (let i = 0; i < 8; i++) {
      const { path, message } = ctx.event("objection", { timeoutMs: DAY_MS });
      if (how === "keep") kept = message;
      if (how === "listen") message.then(({ text }) => ctx.state.put("note", text));
      await Promise.race([message, fetch(url).then((response) => response.text())]);
      if (how !== "loop") return path;
    }
    return "done";
  },
  async release(ctx) {
    [deadline, limit] = [ctx.sleep(200), AbortSignal.timeout(200)];
    return Promise.race([deadline, "released"]);
  },
  again: async () => [await deadline.then(() => "slept"), limit.reason?.name].join(),
  event(ctx) {
    const { path, message } = ctx.event("approval", { timeoutMs: DAY_MS });
    message.then(({ text }) => ctx.state.put("note", text));
    return path;
  },
  sleep: (ctx) => void ctx.sleep(DAY_MS).then(() => ctx.state.put("note", "slept")),
};
export const onMessage = ({ text }, ctx) => verbs[text.split(" ")[0]](ctx, ...text.split(" ").slice(1));
export const exportState = () => 0, importState = () => {};
`;

const drop = ["lock", "deadline", "limit", "kept", "wake"];
beforeAll(() => startWaitingAgent({ language: "typescript", file: "index.ts", code, drop }));

test("behind a lock, a call belongs to the handler that has waited, and pipes to its client", async () => {
  const [anna, ben]: string[][] = [[], []];
  const first = ask("typescript/room", `locked ${base}/anna fail`, anna).catch(() => "failed");
  const ofAnna = await nextRequest();
  const second = ask("typescript/room", `locked ${base}/ben`, ben);
  await expect.poll(async () => (await actorOf("typescript/room")).turns).toBe(2);
  ofAnna.response.end("anna");
  expect(await first).toBe("failed");
  const { response } = await nextRequest();
  response.write("one ");
  await expect.poll(() => ben).toEqual(["one "]);
  response.end("two");
  expect([await second, anna, ben]).toEqual(["one two", ["anna"], ["one ", "two"]]);
});

test.each(["endless stream", "endless text", "short text"])(
  "a read after an abort rejects with its reason: %s",
  async (how) => {
    expect(await ask("typescript/aborts", `abort ${base}/${how}`)).toBe("enough");
  },
);

test("an abort ends a request that waits for its own body", async () => {
  expect(await ask("typescript/aborts", `upload ${base}/short`)).toBe("TimeoutError");
});

test("a stream of the program is piped while it arrives, in whole characters", async () => {
  const parts: string[] = [];
  const reply = ask("typescript/pipes", `bytewise ${base}/words`, parts);
  const { response } = await nextRequest();
  response.write("ä€");
  await expect.poll(() => parts).toEqual(["ä", "€"]);
  response.end("!");
  expect(await reply).toBe("ä€!");
});

test("a clone has the whole head of its response, also in Latin-1", async () => {
  const followed = ask("typescript/clones", `clone ${base}/old follow`);
  (await nextRequest()).response.writeHead(302, { location: "/new" }).end();
  (await nextRequest()).response.writeHead(999, { "x-name": "café" }).end();
  expect(await followed).toBe(`999,${base}/new,true,café`);
  const choices = ask("typescript/clones", `clone ${base}/old error`);
  (await nextRequest()).response.writeHead(300, { location: "/new" }).end();
  expect(await choices).toBe(`300,${base}/old,false,`);
});

test("a wait that was released ends in time when it is needed again", async () => {
  expect(await ask("typescript/late", "release")).toBe("released");
  expect(await actorOf("typescript/late")).toMatchObject({ timers: 0 });
  await expect.poll(() => ask("typescript/late", "again")).toBe("slept,TimeoutError");
});

test.each([
  ["POST", "OUTCOME_UNKNOWN"],
  ["PUT", "HTTP_CALL_FAILED"],
])("a %s that is cancelled after it has arrived fails with %s", async (method, code) => {
  const cancelled = ask("typescript/raw", `raw ${method} ${base}/held`);
  const key = (await nextRequest()).request.headers["idempotency-key"] as string;
  await ask("typescript/raw", `raw DELETE caxton:call/${sendNoOf(key)}`);
  expect(await cancelled).toBe(code);
});

test("the own call of a failed handler does not look interrupted, so it is not made again", async () => {
  await ask("typescript/own", `worker ${base}/short`);
  await expect(ask("typescript/own", `own ${base}/endless`)).rejects.toThrow("declined");
  await expect.poll(() => ask("typescript/own", "kept")).toBe("AGENT_FAILED");
});

testWaits("typescript");

test("requests that have not left wait while their agent is suspended, and follow its newest rules", async () => {
  const agent = { namespace: "default", name: "typescript" };
  // Makes the later deployment change only the rules, also if this test runs alone.
  await deploy(2);
  await client.send("default/typescript/first", `post ${base}/first`);
  const { response } = await nextRequest();
  await client.send("default/typescript/second", `post ${base}/second`);
  await expect.poll(async () => (await actorOf("typescript/second")).turns).toBe(1);
  await client.agents.suspendAgent({ ...agent, reason: "" });
  response.end();
  await expect.poll(async () => (await actorOf("typescript/first")).mailboxMessages).toBe(1);
  await deploy(2, { egress: [{ host: base, headers: { "x-rule": "new" } }] });
  expect(open).toEqual([]);
  await client.agents.resumeAgent(agent);
  const second = await nextRequest();
  expect(second.request).toMatchObject({ url: "/second", headers: { "x-rule": "new" } });
  second.response.end();
});

test("a bound job of a queue belongs to its own handler, and goes on when the one before fails", async () => {
  await deploy(
    3,
    {},
    `import { AsyncResource } from "node:async_hooks";
    const jobs = [];
    async function work() {
      for (; jobs.length > 0; jobs.shift()) await jobs[0]();
    }
    export async function onMessage({ text: url }, ctx) {
      const text = await new Promise((resolve, reject) => {
        const job = () => fetch(url).then((response) => response.text()).then(resolve, reject);
        if (jobs.push(AsyncResource.bind(job)) === 1) work();
      });
      if (text === "fail") await ctx.sleep(0).then(() => Promise.reject(new Error("later")));
      return text;
    }
    export const exportState = () => 0, importState = () => {};`,
  );
  const first = ask("typescript/queue", `${base}/anna`).catch(() => "failed");
  const ofAnna = await nextRequest();
  const second = ask("typescript/queue", `${base}/ben`);
  await expect.poll(async () => (await actorOf("typescript/queue")).turns).toBe(2);
  ofAnna.response.end("fail");
  expect(await first).toBe("failed");
  (await nextRequest()).response.end("ben");
  expect(await second).toBe("ben");
});
