/** An agent whose jobs are cancelled, the server that it calls, and the tests that hold for each SDK with promises. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { WaitKind } from "../../src/gen/caxton/v1/actor.ts";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { type KitNode, manifestOf } from "../web/kit-node.ts";
import { until } from "./until.ts";

/** Like the SDKs of model providers, it retries each failed call, and ignores the name of the error. */
const PACKAGE = `
export async function call(url, delayMs) {
  for (let attempt = 1; ; attempt++) {
    try { return await fetch(url); } catch (cause) {
      if (attempt === 3) throw new Error("Connection error.", { cause });
      await new Promise((resolve) => setTimeout(resolve, delayMs));
    }
  }
}`;

/** A message is `verb name argument`. The actor with the key `name` keeps the notes of the job. */
const TYPESCRIPT = `
import { TerminalError } from "caxton";
import { call } from "model";
const notes = [];
export async function onMessage({ text, headers }, ctx) {
  const [verb, name, argument, key, ...keys] = text.split(" ");
  const at = (key) => "default/" + ctx.agent + "/" + key;
  const url = (path) => ctx.config("server") + "/" + path + "/" + name;
  const note = (text) => ctx.ask(at(name), "note - " + text);
  const below = (level, options) => ctx.ask(at(key ?? name + level), ["chain", name, level, ...keys].join(" "), { timeoutMs: 1e9, ...options });
  if (verb === "note") return void notes.push(argument + Object.keys(headers));
  if (verb === "notes") return notes;
  if (verb === "fail") throw new Error("broken at " + Date.now());
  if (verb === "chain") {
    try { await (argument === "0" ? fetch(url("hang")) : below(argument - 1)); }
    finally {
      await note("asked" + argument);
      await fetch(url("undo" + argument), { method: "POST" });
      ctx.send(at(name), "note - sent" + argument);
    }
  }
  if (verb === "waits") {
    const waits = [fetch(url("hang")), ctx.sleep(1e9), ctx.event("e", { timeoutMs: 1e9 }).message];
    const results = await Promise.allSettled(waits);
    const later = await Promise.allSettled([fetch(url("late")), ctx.sleep(1), note("late")]);
    const all = [...results, ...later].every(({ reason }) => reason === ctx.signal.reason);
    return all && ctx.signal.reason.code + " " + ctx.signal.reason.name;
  }
  if (verb === "stream") {
    const reader = (await fetch(url("endless"))).body.getReader();
    const { value } = await reader.read();
    try { await Promise.all([fetch(url("hang")), ctx.sleep(1e9)]); } catch { return value; }
  }
  if (verb === "ignore") {
    try { await fetch(url("hang")); } catch { await ctx.sleep(1e9); }
  }
  if (verb === "insist") {
    const nap = () => new Promise((resolve) => setTimeout(resolve, 10));
    const insist = async () => {
      await ctx.sleep(1e9).catch(() => {});
      await nap();
      notes.push(await fetch(url("late")).then(() => "called", ({ code }) => code));
    };
    try { await fetch(url("hang")); } finally { await insist(); }
  }
  if (verb === "botch") {
    try { await fetch(url("hang")); } catch (cause) {
      ctx.send(at(name), "note - sent");
      if (argument === "long") for (let i = 0; i < 1e6; i++);
      throw argument === "terminal" ? new TerminalError("botched") : new Error("botched", { cause });
    }
  }
  if (verb === "parallel") {
    const step = async (path) => {
      try { await fetch(url("hang")); } catch (error) {
        if ((await fetch(url(path))).status !== 200) throw new Error("botched " + path);
        await note(path);
        throw error;
      }
    };
    const steps = Promise.all([step("gate-a"), step("gate-b")]);
    return argument === "partial" ? steps.catch(() => "partial") : steps;
  }
  if (verb === "beside") {
    const refund = async () => { await fetch(url("gate")); await fetch(url("undo")); await note("refunded"); };
    await Promise.all([ctx.shield(refund), fetch(url("hang"))]);
    return "shipped";
  }
  if (verb === "handled") {
    const refund = (path) => fetch(url(path)).then(() => { if (path === "first") throw new Error("botched"); });
    await Promise.allSettled([fetch(url("hang"))]);
    try { await ctx.shield(() => refund("first")); } catch { await refund("second"); }
    await ctx.shield(() => refund("first")).catch(() => refund("second"));
    ctx.signal.throwIfAborted();
  }
  if (verb === "sibling") {
    const work = () => (argument === "package" ? call(url("hang"), 1) : fetch(url("hang")));
    await Promise.all([work().catch(() => note("undone").then(() => { throw new Error("botched"); })), ctx.sleep(1e9)]);
  }
  if (verb === "branch") {
    const step = async () => { try { await fetch(url("hang")); } finally { await ctx.ask("default/absent/x", ""); } };
    await Promise.all([step(), ctx.sleep(1e9)]);
  }
  if (verb === "twice") await Promise.all([fetch(url("hang")), fetch(url("hang"))]).catch(async (error) => { await note("undone"); throw error; });
  if (verb === "polling") {
    void (async () => { for (;;) await Promise.allSettled([fetch(url("poll")), new Promise((resolve) => setTimeout(resolve, 20))]); })();
    await fetch(url("hang"));
  }
  if (verb === "settled") {
    const steps = [fetch(url("hang")), ctx.sleep(1e9)];
    try { await Promise.all(steps); } catch (error) {
      await Promise.allSettled(steps);
      await note("undone");
      throw error;
    }
  }
  if (verb === "limited") {
    // Like a limiter, it runs each job in the chain of the one before.
    const jobs = [() => fetch(url("hang"))];
    const work = async () => { for (const job of jobs) await job().catch(() => ctx.signal); };
    const limit = (job) => new Promise((resolve, reject) => jobs.push(() => Promise.resolve().then(job).then(resolve, reject)));
    void work();
    try { await ctx.sleep(1e9); } finally { await limit(() => note("undone")); }
  }
  if (verb === "wrap") {
    const work = () => call(url("hang"), 1);
    if (argument === "earlier") {
      try { JSON.parse("{"); } catch { await note("undone"); }
      await work();
    }
    if (argument === "catch") try { await work(); } catch (error) { await note("undone"); throw error; }
    if (argument === "finally") try { await work(); } finally { await note("undone"); }
    if (argument === "callback") await work().finally(() => note("undone"));
  }
  if (verb === "spoil") {
    const pay = async () => { await fetch(url("hang")); throw new Error("botched"); };
    if (argument === "running") await ctx.shield(pay);
    if (argument === "asking") await ctx.shield(() => ctx.ask(at(name), "spoil " + name + " receiver"));
    if (argument === "receiver") await fetch(url("hang")).then(() => { throw new TerminalError("botched"); });
    if (argument === "rethrown") try { await ctx.shield(pay); } catch (error) { await note("undone"); throw error; }
    if (argument === "before") try { await ctx.shield(() => JSON.parse("botched")); } finally { await fetch(url("hang")); }
  }
  if (verb === "leave") {
    const attempt = (code) => Promise.resolve().then(code).then(() => notes.push("done"), () => notes.push("refused"));
    const leave = async () => {
      let body;
      const upload = fetch(url("late"), { method: "POST", body: new ReadableStream({ start: (given) => (body = given) }), duplex: "half" });
      await ctx.sleep(1e9).catch(() => {});
      body.close();
      await Promise.all([
        () => upload,
        () => fetch(url("late"), { signal: AbortSignal.timeout(1e9) }),
        () => note("late"),
        () => ctx.send(at(name), "note - late"),
        () => ctx.state.put("late", ""),
        () => ctx.sleep(1),
      ].map(attempt));
      await new Promise((resolve) => (AbortSignal.timeout(1).onabort = resolve));
      await new Promise((resolve) => setTimeout(resolve, 1));
      await attempt(() => fetch(url("late")));
    };
    try { await fetch(url("hang")); } finally {
      void leave();
      await (argument === "throws" ? Promise.reject(new Error("botched")) : ctx.sleep(1e9));
    }
  }
  if (["shield", "saga", "release", "second"].includes(verb)) {
    const pay = async () => { await fetch(url("hang")); await note("paid"); };
    if (verb === "shield") await ctx.shield(pay);
    else if (verb === "release") try { await ctx.sleep(1); } finally { await pay(); }
    else if (verb === "second") await ctx.sleep(1).finally(pay);
    else try { throw new Error("failed"); } catch { await pay(); }
    await fetch(url("late"));
  }
  if (verb === "abandon") {
    const controller = new AbortController();
    const asked = below(0, { signal: controller.signal, cancel: argument !== "keep" });
    await fetch(url("gate"));
    controller.abort();
    if (argument === "uncaught") await asked;
    return asked.catch(() => "abandoned");
  }
  if (verb === "retry") await Promise.all([call(url("hang"), 1), call(url("hang"), 200).catch(() => note("ended"))]);
  if (verb === "callback") await fetch(url("hang")).catch(() => note("caught")).finally(async () => { await note("one"); await note("two"); });
  if (verb === "tagged") {
    const tag = ([text]) => note(text);
    try { await fetch(url("hang")); } finally { await tag\`tagged\`; }
  }
  if (verb === "delegate") {
    async function* undo() { await note("one"); yield; await note("two"); }
    async function* work() {
      try { await fetch(url("hang")); } finally {
        try { yield; } catch { await note("thrown"); }
        yield* undo();
        await note("three");
      }
    }
    const steps = work();
    await steps.next();
    await note("refused").catch(() => {});
    await steps.throw(new Error());
    await note("refused").catch(() => {});
    await steps.next();
  }
  if (verb === "resume") {
    const steps = (function* () { try { throw 1; } catch { yield 1; yield 2; } })();
    steps.next();
    try { await fetch(url("hang")); } finally { steps.next(); await note("resumed"); }
  }
  if (verb === "leak") {
    const parse = async () => { try { JSON.parse("{"); } catch { await note("caught"); } };
    const steps = async () => { try { JSON.parse("{"); } catch { for await (const text of (0, ["a", "b"])) await note(text); } };
    const nested = async () => { try { JSON.parse("{"); } catch { for await (const text of await await ["c"]) await note(text); } };
    await parse();
    await steps();
    await nested();
    await fetch(url("hang"));
  }
}`;

const PYTHON = `
import asyncio, caxton, contextlib, time

notes = []

async def handle(message, ctx):
    verb, name, argument = [*message.text.split(), "", ""][:3]
    at = lambda key: f"default/{ctx.agent}/{key}"
    fetch = lambda path, **options: ctx.fetch(f"{ctx.config('server')}/{path}/{name}", **options)
    note = lambda text: ctx.ask(at(name), f"note - {text}")
    below = lambda level, **options: ctx.ask(at(f"{name}{level}"), f"chain {name} {level}", timeout=None, **options)
    if verb == "note":
        notes.append(argument + "".join(message.headers))
    if verb == "notes":
        return notes
    if verb == "fail":
        raise ValueError(f"broken at {time.time()}")
    if verb == "chain":
        try:
            await (fetch("hang") if argument == "0" else below(int(argument) - 1))
        finally:
            await note(f"asked{argument}")
            await fetch(f"undo{argument}", method="POST")
            ctx.send(at(name), f"note - sent{argument}")
    if verb == "waits":
        waits = [asyncio.ensure_future(each) for each in (fetch("hang"), ctx.sleep(1e6), ctx.event("e", timeout=None).message, asyncio.Event().wait())]
        try:
            await asyncio.gather(*waits, return_exceptions=True)
            await fetch("late")
        except asyncio.CancelledError:
            return ctx.cancelled and all(each.cancelled() for each in waits) and "MESSAGE_CANCELLED AbortError"
    if verb == "stream":
        parts = (await fetch("endless", stream=True)).parts()
        first = await anext(parts) or await anext(parts)
        try:
            await asyncio.gather(fetch("hang"), anext(parts))
        except asyncio.CancelledError:
            return first
    if verb == "ignore":
        try:
            await fetch("hang")
        except asyncio.CancelledError:
            await ctx.sleep(1e6)
    if verb == "botch":
        try:
            await fetch("hang")
        finally:
            ctx.send(at(name), "note - sent")
            for _ in range(1_000_000 if argument == "long" else 0):
                pass
            raise (caxton.TerminalError if argument == "terminal" else ValueError)("botched")
    if verb == "parallel":
        async def book(path):
            try:
                await fetch("hang")
            except asyncio.CancelledError:
                if (await fetch(path)).status != 200:
                    raise ValueError(f"botched {path}")
                await note(path)
                raise
        try:
            await asyncio.gather(book("gate-a"), book("gate-b"))
        except asyncio.CancelledError:
            if argument != "partial":
                raise
            return "partial"
    if verb in ("shield", "saga", "release", "second", "last", "nested", "standard"):
        async def pay():
            await fetch("hang")
            await note("paid")
        if verb == "shield":
            with ctx.shield():
                await pay()
        elif verb == "standard":
            await asyncio.shield(pay())
        elif verb == "release":
            try:
                await ctx.sleep(0.001)
            finally:
                await pay()
        elif verb in ("second", "last", "nested"):
            async def insist():
                for _ in range(2):
                    with contextlib.suppress(Exception):
                        await ctx.ask("default/absent/x", "")
                await pay()
            try:
                if verb == "second":
                    raise ValueError
            except ValueError:
                await insist()
            finally:
                if verb == "last":
                    await insist()
            try:
                if verb == "nested":
                    raise ValueError
            except ValueError as error:
                with contextlib.suppress(KeyError):
                    try:
                        await insist()
                    except KeyError:
                        pass
        else:
            try:
                raise ValueError
            except ValueError:
                await asyncio.gather(pay())
        await fetch("late")
    if verb == "limited":
        jobs = asyncio.Queue()
        async def work():
            await fetch("hang")
            await jobs.get()
            await note("undone")
            jobs.task_done()
        worker = asyncio.create_task(work())
        async def step():
            try:
                raise ValueError
            except ValueError:
                jobs.put_nowait(1)
                await jobs.join()
        await asyncio.gather(step())
    if verb == "sibling":
        async def steps():
            try:
                yield
            finally:
                await note("undone")
                raise ValueError("botched")
        async for _ in steps():
            await fetch("hang")
    if verb == "line":
        async with asyncio.Lock(): await fetch("hang")
    if verb == "beside":
        async def refund():
            with ctx.shield():
                await fetch("gate")
                await fetch("undo")
                await note("refunded")
        async def ship():
            await fetch("hang")
        if argument == "gather":
            await asyncio.gather(refund(), ship())
        else:
            async with asyncio.TaskGroup() as group:
                group.create_task(refund())
                group.create_task(ship())
        return "shipped"
    if verb == "enter":
        @contextlib.asynccontextmanager
        async def entered(path):
            yield await fetch(path)
        try:
            async with entered("hang"):
                await note("entered")
        finally:
            async with entered("undo"):
                await note("left")
    if verb == "leak":
        try:
            raise ValueError
        except ValueError:
            with contextlib.suppress(Exception):
                await ctx.ask("default/absent/x", "")
        await fetch("hang")
    if verb in ("after", "loop"):
        async def insist():
            with contextlib.suppress(Exception):
                await ctx.ask("default/absent/x", "")
            await fetch("hang")
        async def after():
            try:
                return int("none")
            except ValueError:
                pass
            await insist()
        async def steps():
            yield
        async def loop():
            with contextlib.suppress(ValueError):
                int("0")
            async for _ in steps():
                pass
            await insist()
        await (after() if verb == "after" else loop())
    if verb == "abandon":
        asked = below(0, cancel=argument != "keep")
        await fetch("gate")
        asked.cancel()
        if argument == "uncaught":
            raise ValueError
        return "abandoned"
    if verb == "group":
        async def step(text):
            try:
                await fetch("hang")
            finally:
                await note(f"{text}1")
                await note(f"{text}2")
        stray = asyncio.create_task(step("stray"))
        async with asyncio.TaskGroup() as group:
            group.create_task(step("a"))
            group.create_task(step("b"))
`;

const FILES = {
  typescript: { "index.ts": TYPESCRIPT, "node_modules/model/index.js": PACKAGE },
  python: { "agent.py": PYTHON },
};

/** The bundler turns each `await` of this program into a `yield`. */
export const WITH_ASYNC_HOOKS = {
  ...FILES.typescript,
  "index.ts": `import { AsyncLocalStorage } from "node:async_hooks"; new AsyncLocalStorage(); ${TYPESCRIPT}`,
};

export const CANCELLED = { code: "MESSAGE_CANCELLED" };

/** Stands for a model. It answers `/hang` and `/gate` only when a test says so, and never ends `/endless`. */
class JobServer {
  url = "";
  readonly #calls = new Map<string, ServerResponse[]>();
  readonly #server = createServer((request, response) => {
    const path = request.url!.slice(1);
    this.#calls.set(path, [...this.calls(path), response]);
    if (path.startsWith("endless")) response.write("first");
    else if (!/^(hang|gate)/.test(path)) response.end();
  });

  async start(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  calls(path: string): ServerResponse[] {
    return this.#calls.get(path) ?? [];
  }

  async called(path: string, times = 1): Promise<ServerResponse> {
    await until(() => this.calls(path).length >= times);
    return this.calls(path).at(-1)!;
  }

  closed(path: string): Promise<void> {
    return until(() => this.calls(path).every(({ closed }) => closed));
  }
}

export class Jobs {
  readonly server = new JobServer();
  readonly #node: { readonly client: CaxtonClient };
  readonly language: keyof typeof FILES;

  constructor(node: { readonly client: CaxtonClient }, language: keyof typeof FILES) {
    this.#node = node;
    this.language = language;
  }

  async deploy(
    agent: string,
    spec: object = {},
    files: Record<string, string> = FILES[this.language],
  ): Promise<void> {
    const { url } = this.server;
    const own = { config: { server: url }, egress: [{ host: url, idempotent: true }], ...spec };
    const value = { language: this.language, files };
    const manifest = manifestOf(agent, own);
    await this.#node.client.deploy({ manifest, source: { $case: "bundle", value } });
  }

  /** Starts a job at the actor `NAME-lead`, with the id NAME. Resolves with its reply or its error. */
  start(text: string, agent = "job"): Promise<unknown> {
    const id = text.split(" ")[1]!;
    const asked = this.#node.client.ask(`default/${agent}/${id}-lead`, text, { id });
    return asked.then(
      (reply) => reply.text,
      (error: unknown) => error,
    );
  }

  async cancel(id: string, agent = "job"): Promise<CancelOutcome> {
    const receiver = `default/${agent}/${id}-lead`;
    return (await this.#node.client.messages.cancelMessage({ receiver, id })).outcome;
  }

  /** Cancels the job when it waits for the model. Resolves with its reply or its error. */
  async cancelled(text: string, agent = "job", calls = 1): Promise<unknown> {
    const name = text.split(" ")[1]!;
    const result = this.start(text, agent);
    await this.server.called(`hang/${name}`, calls);
    expect(await this.cancel(name, agent)).toBe(CancelOutcome.STOPPING);
    return result;
  }

  async notes(name: string, agent = "job"): Promise<string[]> {
    return (await this.#node.client.ask(`default/${agent}/${name}`, "notes")).json<string[]>();
  }

  /** Expects each level of a `chain` to have compensated once, and the model's connection to be closed. */
  async expectUndone(name: string, levels: number, agent = "job"): Promise<void> {
    const all = Array.from({ length: levels }, (_, level) => [`asked${level}`, `sent${level}`]);
    await until(async () => (await this.notes(name, agent)).length >= 2 * levels);
    expect((await this.notes(name, agent)).sort()).toEqual(all.flat().sort());
    await this.server.closed(`hang/${name}`);
  }

  async logOf(name: string): Promise<string> {
    const lines = this.#node.client.agents.streamAgentLog({ namespace: "default", name });
    return JSON.stringify(await Array.fromAsync(lines));
  }

  async deadLetters(agent = "job"): Promise<string[]> {
    const request = { namespace: "default", agent };
    const { deadLetters } = await this.#node.client.deadLetters.listDeadLetters(request);
    return deadLetters.map(({ code, message }) => `${code} ${message!.id}`);
  }
}

/** The agent `job` must be deployed. */
export function testCancellation(node: KitNode, jobs: Jobs): void {
  const { server } = jobs;

  test("a cancellation follows three levels of asks, and each level compensates once", async () => {
    expect(await jobs.cancelled("chain deep 2")).toMatchObject(CANCELLED);
    await jobs.expectUndone("deep", 3);
    const calls = ["hang", "undo0", "undo1", "undo2"].map((path) => server.calls(`${path}/deep`));
    expect(calls.map(({ length }) => length)).toEqual([1, 1, 1, 1]);
    expect(await jobs.cancel("deep")).toBe(CancelOutcome.FINISHED);
    expect(await jobs.deadLetters()).toEqual([]);
  });

  test("all waits end, and the handler makes no further call", async () => {
    expect(await jobs.cancelled("waits all")).toBe("MESSAGE_CANCELLED AbortError");
    const { waits } = await node.client.actors.getActor({ address: "default/job/all-lead" });
    expect([server.calls("late/all"), await jobs.notes("all")]).toEqual([[], []]);
    expect(waits.filter(({ kind }) => !kind.endsWith("HTTP"))).toEqual([]);
  });

  test("a response that is arriving is closed, and the handler can reply with what it has", async () => {
    expect(await jobs.cancelled("stream partial")).toBe("first");
    await server.closed("endless/partial");
  });

  test("an error during the compensation undoes nothing, and leaves a dead letter", async () => {
    await jobs.deploy("botching");
    const failure = { ...CANCELLED, message: expect.stringContaining("botched") as string };
    expect(await jobs.cancelled("botch spoilt", "botching")).toMatchObject(failure);
    await node.crash();
    await expect.poll(() => jobs.notes("spoilt", "botching")).toEqual(["sent"]);
    expect(await jobs.notes("spoilt-lead", "botching")).toEqual([]);
    expect(await jobs.deadLetters("botching")).toEqual(["MESSAGE_CANCELLED spoilt"]);
    expect(await jobs.start("botch spoilt", "botching")).toMatchObject(failure);
    expect(await jobs.cancelled("botch refused terminal", "botching")).toMatchObject(failure);
    expect(await jobs.deadLetters("botching")).toContain("MESSAGE_CANCELLED refused");
  });

  test("a compensation that fails in a long turn is reported too, also in the history", async () => {
    await jobs.deploy("slow");
    const failure = { ...CANCELLED, message: expect.stringContaining("botched") as string };
    expect(await jobs.cancelled("botch long long", "slow")).toMatchObject(failure);
    await expect.poll(() => jobs.notes("long", "slow")).toEqual(["sent"]);
    expect(await jobs.deadLetters("slow")).toEqual(["MESSAGE_CANCELLED long"]);
    const errors: string[] = [];
    const steps = node.client.history.streamActorHistory({ address: "default/slow/long-lead" });
    for await (const { step } of steps) if (step?.code) errors.push(`${step.code}: ${step.reason}`);
    expect(errors).toEqual([
      expect.stringMatching(/^MESSAGE_CANCELLED: the compensation .* has failed: .*botched/s),
    ]);
  });

  test.for([
    ["both", [200, 200], undefined],
    ["partial", [200, 200], undefined],
    ["first", [400, 200], "botched gate-a"],
    ["last", [200, 400], "botched gate-b"],
    ["each", [400, 400], "botched gate-a"],
    ["partial", [200, 400], "botched gate-b"],
    ["hanging", [200], "Unfinished: an HTTP call to 127.0.0.1:"],
  ] as const)(
    "a handler ends with the last of its parallel compensations (%s, %j)",
    async ([how, statuses, failure]) => {
      const [name, agent] = [`${how}${statuses.join("")}`, how === "hanging" ? "parallel" : "job"];
      if (how === "hanging") await jobs.deploy(agent, { cancelGraceMs: 3000 });
      const result = jobs.cancelled(`parallel ${name} ${how}`, agent, 2);
      const address = `default/${agent}/${name}-lead`;
      const gates = ["gate-a", "gate-b"];
      const calls = await Promise.all(gates.map((gate) => server.called(`${gate}/${name}`)));
      calls[0]!.writeHead(statuses[0]).end();
      if (statuses[0] === 200 && how !== "hanging")
        await until(async () => (await jobs.notes(name, agent)).length > 0);
      // The first branch has its last answer when only the call of the second one is left.
      await until(async () => {
        const { waits } = await node.client.actors.getActor({ address });
        return waits.filter(({ kind }) => kind !== WaitKind.HANDLER).length <= 1;
      });
      if (statuses[1] !== undefined) calls[1]!.writeHead(statuses[1]).end();
      if (failure === undefined && how === "partial") expect(await result).toBe("partial");
      else
        expect(await result).toMatchObject({
          ...CANCELLED,
          message: expect.stringContaining(failure ?? ""),
        });
      if (how !== "hanging")
        expect(await jobs.notes(name)).toEqual(gates.filter((_, i) => statuses[i] === 200));
      const letters = await jobs.deadLetters(agent);
      if (how === "each")
        await expect
          .poll(() => jobs.logOf(agent))
          .toMatch(/a compensation failed.*botched gate-b/s);
      expect(letters.includes(`${CANCELLED.code} ${name}`)).toBe(failure !== undefined);
    },
  );

  test.each(jobs.language === "python" ? ["gather", "group"] : ["gather"])(
    "shielded code finishes beside work that is cancelled, and the handler does not succeed (%s)",
    async (how) => {
      const gate = server.called(`gate/${how}`);
      const result = jobs.start(`beside ${how} ${how}`);
      await Promise.all([gate, server.called(`hang/${how}`)]);
      await jobs.cancel(how);
      await server.closed(`hang/${how}`);
      (await gate).end();
      expect(await result).toMatchObject(CANCELLED);
      expect(await jobs.notes(how)).toEqual(["refunded"]);
    },
  );

  test.for([
    ["begins after its handler has thrown", "sibling late", "botched"],
    ["begins after the retries of a package", "sibling retried package", "botched"],
    [
      "waits for a job that is not shielded",
      "limited limited",
      "the compensation (has awaited|was cancelled)",
    ],
  ] as const)("a compensation that %s and fails leaves a dead letter", async ([, text, reason]) => {
    const name = `${text.split(" ")[1]}-undo`;
    const result = await jobs.cancelled(text.replace(/ \w+/, ` ${name}`));
    expect(result).toMatchObject({ ...CANCELLED, message: expect.stringMatching(reason) });
    expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} ${name}`);
  });

  const verbs = ["shield", "saga", "release", "second"];
  if (jobs.language === "python") verbs.push("last", "nested", "standard");
  test.each(verbs)("%s: shielded code that is running finishes", async (verb) => {
    const result = jobs.start(`${verb} ${verb}`);
    const call = await server.called(`hang/${verb}`);
    expect(await jobs.cancel(verb)).toBe(CancelOutcome.STOPPING);
    expect(await jobs.cancel(verb)).toBe(CancelOutcome.STOPPING);
    call.end();
    expect(await result).toMatchObject(CANCELLED);
    expect([await jobs.notes(verb), server.calls(`late/${verb}`)]).toEqual([["paid"], []]);
  });

  test("a handler that goes on is ended after its grace period, and leaves a dead letter", async () => {
    await jobs.deploy("stubborn", { cancelGraceMs: 100 });
    expect(await jobs.cancelled("ignore deaf", "stubborn")).toMatchObject({
      ...CANCELLED,
      message: expect.stringContaining("spec.cancelGraceMs") as string,
    });
    expect(await jobs.deadLetters("stubborn")).toEqual(["MESSAGE_CANCELLED deaf"]);
    expect(await jobs.notes("deaf-lead", "stubborn")).toEqual([]);
  });

  test.each(["caught", "uncaught"])(
    "an ask with `cancel` cancels its receiver when it is given up (%s)",
    async (name) => {
      await jobs.deploy("leaving", { attemptsMax: 1 });
      const result = jobs.start(`abandon ${name} ${name}`, "leaving");
      await server.called(`hang/${name}`);
      (await server.called(`gate/${name}`)).end();
      expect(await result).toEqual(name === "caught" ? "abandoned" : expect.any(Error));
      await jobs.expectUndone(name, 1, "leaving");
    },
  );

  test("without `cancel`, the receiver of an abandoned ask goes on", async () => {
    const result = jobs.start("abandon kept keep");
    const call = await server.called("hang/kept");
    (await server.called("gate/kept")).end();
    expect(await result).toBe("abandoned");
    const { actors } = node.client;
    const lead = { address: "default/job/kept-lead" };
    await until(async () => (await actors.getActor(lead)).waits.length === 0);
    expect([await jobs.notes("kept"), call.closed]).toEqual([[], false]);
    call.end();
    await jobs.expectUndone("kept", 1);
  });

  test("a crash right after the cancellation loses and repeats no compensation", async () => {
    void jobs.start("chain crash 2");
    await server.called("hang/crash");
    await jobs.cancel("crash");
    await node.crash();
    await jobs.expectUndone("crash", 3);
    expect(await jobs.start("chain crash 2")).toMatchObject(CANCELLED);
  });
}
